#include "host/system/password_file.h"

#include "host/system/denial.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static enum stele_err refuse(const char *name, const char *why, struct stele_error *error)
{
    return stele_error_set(error, STELE_INVALID_CONFIG, "cannot read a password from %.300s: %s", name, why);
}

enum stele_err stele_password_read(int fd, const char *name, char out_password[STELE_PASSWORD_BYTES_MAX + 1],
                                   struct stele_error *error)
{
    char line[STELE_PASSWORD_BYTES_MAX + 3] = {0}; /* room for a CR, one byte too many, and the NUL */
    const char *problem = NULL;
    size_t count = 0;
    while (problem == NULL && count < sizeof(line) - 1) {
        const ssize_t got = read(fd, line + count, 1);
        if (got < 0 && errno != EINTR)
            problem = strerror(errno);
        if (got == 0 || line[count] == '\n')
            break;
        count += got > 0;
    }
    count -= count > 0 && line[count - 1] == '\r';
    line[count] = 0;
    if (problem == NULL)
        problem = strlen(line) < count ? "it contains a NUL byte" : stele_password_problem(line);
    if (problem == NULL)
        memcpy(out_password, line, count + 1);
    stele_wipe(line, sizeof(line));
    return problem == NULL ? STELE_OK : refuse(name, problem, error);
}

enum stele_err stele_password_read_file(const char *path, char out_password[STELE_PASSWORD_BYTES_MAX + 1],
                                        struct stele_error *error)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0)
        return refuse(path, stele_file_failure_text(path, errno, (char[STELE_FAILURE_TEXT_BYTES]){0}), error);
    enum stele_err err = stele_password_read(fd, path, out_password, error);
    close(fd);
    return err;
}
