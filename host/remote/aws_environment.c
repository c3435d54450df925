#include "host/remote/aws_environment.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20 };

const char *stele_aws_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* NULL in the commercial regions and in GovCloud. */
static const char *own_domain(const char *region)
{
    static const char *const domains[][2] = {{"cn-", "amazonaws.com.cn"},    {"eusc-", "amazonaws.eu"},
                                             {"us-iso-", "c2s.ic.gov"},      {"us-isob-", "sc2s.sgov.gov"},
                                             {"us-isof-", "csp.hci.ic.gov"}, {"eu-isoe-", "cloud.adc-e.uk"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(domains); i++) {
        if (strncmp(region, domains[i][0], strlen(domains[i][0])) == 0)
            return domains[i][1];
    }
    return NULL;
}

void stele_aws_host(const char *service, const char *region, struct stele_aws_variant variant, char *out_host,
                    size_t bytes)
{
    const bool is_s3 = strcmp(service, "s3") == 0;
    const char *domain = own_domain(region);
    if (domain == NULL)
        domain = !is_s3 && variant.is_dual_stack ? "api.aws" : "amazonaws.com";
    /* GovCloud's ordinary host for STS is its FIPS host. */
    const bool names_fips = variant.is_fips && (is_s3 || variant.is_dual_stack || strncmp(region, "us-gov-", 7) != 0);
    (void)snprintf(out_host, bytes, "%s%s%s.%s.%s", service, names_fips ? "-fips" : "",
                   is_s3 && variant.is_dual_stack ? ".dualstack" : "", region, domain);
}

/* Returns an errno value. */
static int read_all(struct stele_mem *mem, int fd, struct stele_buf **out_text)
{
    struct stat file;
    if (fstat(fd, &file) != 0)
        return errno;
    if (file.st_size > FILE_BYTES_MAX)
        return EFBIG;
    struct stele_buf *text = stele_buf_new(mem, STELE_MEM_HOST, (size_t)file.st_size + 1);
    if (text == NULL)
        return ENOMEM;
    text->is_secret = true;
    const ssize_t count = read(fd, text->bytes, (size_t)file.st_size);
    if (count < 0) {
        const int number = errno;
        stele_buf_unref(text);
        return number;
    }
    for (text->count = (size_t)count; text->count > 0 && text->bytes[text->count - 1] <= ' ';)
        text->count--;
    text->bytes[text->count] = '\0';
    *out_text = text;
    return 0;
}

struct stele_buf *stele_aws_file_read(struct stele_mem *mem, const char *path)
{
    struct stele_buf *text = NULL;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return NULL;
    const int number = read_all(mem, fd, &text);
    (void)close(fd);
    errno = number;
    return text;
}

/* Windows PowerShell writes UTF-16 with a byte order mark. A character that is not ASCII becomes the byte 0xff. */
static bool narrow_utf16(struct stele_buf *text)
{
    uint8_t *bytes = text->bytes;
    if (text->count < 2 || (memcmp(bytes, "\xff\xfe", 2) != 0 && memcmp(bytes, "\xfe\xff", 2) != 0))
        return false;
    const size_t low = bytes[0] == 0xfe;
    size_t count = 0;
    for (size_t at = 2; at < text->count; at += 2) /* the final NUL completes a trimmed unit */
        bytes[count++] = bytes[at + 1 - low] == 0 && bytes[at + low] < 0x80 ? bytes[at + low] : 0xff;
    memset(bytes + count, 0, text->count - count);
    text->count = count;
    return true;
}

struct stele_buf *stele_aws_shared_file_read(struct stele_mem *mem, const char *variable, const char *name,
                                             bool *out_is_plain)
{
    const char *named = stele_aws_variable(variable), *home = stele_aws_variable("HOME");
    const bool is_at_home = named == NULL || strncmp(named, "~/", 2) == 0;
    char path[PATH_MAX];
    *out_is_plain = false;
    errno = ENOENT;
    if (is_at_home && (home == NULL || (size_t)snprintf(path, sizeof(path), named != NULL ? "%s/%s" : "%s/.aws/%s",
                                                        home, named != NULL ? named + 2 : name) >= sizeof(path)))
        return NULL;
    struct stele_buf *text = stele_aws_file_read(mem, is_at_home ? path : named);
    *out_is_plain = text != NULL && !narrow_utf16(text) && (named == NULL || !is_at_home);
    return text;
}
