/* The file of --config. */
#include "base/guard.h"
#include "base/properties.h"
#include "host/config/config.h"
#include "host/system/denial.h"
#include "node/core/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { CONFIG_BYTES_MAX = 1 << 20 };

/* To its end, for a pipe has no size. -1: it is too large, or cannot be read. */
static ssize_t read_to_end(int fd, char *text)
{
    size_t count = 0;
    for (;;) {
        ssize_t got = read(fd, text + count, CONFIG_BYTES_MAX + 1 - count);
        if (got < 0 && errno == EINTR)
            continue;
        count += got > 0 ? (size_t)got : 0;
        if (count > CONFIG_BYTES_MAX)
            errno = EFBIG;
        if (got < 0 || count > CONFIG_BYTES_MAX)
            return -1;
        if (got == 0)
            return (ssize_t)count;
    }
}

bool stele_config__has_only_plain_escapes(const char *value)
{
    for (const char *at = strchr(value, '\\'); at != NULL; at = strchr(at + 2, '\\')) {
        bool is_unicode = at[1] == 'u' && strspn(at + 2, "0123456789abcdefABCDEF") >= 4;
        if (!is_unicode && (at[1] == 0 || strchr("\\:= #!", at[1]) == NULL))
            return false;
    }
    return true;
}

/* Release 0.3 read NAME=VALUE lines without escapes, and only log.dirs and broker.rack could make use of a backslash.
 * Such a file keeps its meaning, unless log.dirs has proper escapes and no directory of the literal name exists. */
static bool has_literal_backslashes(const char *text, size_t bytes)
{
    struct stele_properties reader;
    struct stele_property property;
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    bool has_any = false;
    stele_properties_init(&reader, text, bytes);
    reader.keeps_backslashes = true;
    while (stele_properties_next(&reader, &property)) {
        if (!property.has_equals || stele_settings_find(rows, count, property.name, false, NULL) == NULL)
            return false;
        if (strchr(property.value, '\\') == NULL)
            continue;
        bool is_literal = strcmp(property.name, "log.dirs") == 0
                              ? !stele_config__has_only_plain_escapes(property.value) ||
                                    stele_config__has_backslash_dir(property.value)
                              : strcmp(property.name, "broker.rack") == 0;
        if (!is_literal)
            return false;
        has_any = true;
    }
    return has_any;
}

/* Kafka trims values too. */
static void trim_end(char *text)
{
    for (size_t bytes = strlen(text); bytes > 0 && strchr(" \t\f", text[bytes - 1]) != NULL; bytes--)
        text[bytes - 1] = 0;
}

/* Kafka reads its file as Latin-1, and so do Java's clients. `again` is where the reader was before this property. */
static void read_jaas_as_kafka(struct stele_node_config *config, struct stele_properties again,
                               struct stele_property *property, const char *origin)
{
    const size_t bytes = strlen(property->name) + strlen(property->value);
    if (fnmatch("listener.name.?*.plain.sasl.jaas.config", property->name, 0) != 0 || !STELE_GUARD(1893))
        return;
    again.is_latin1 = true;
    if (stele_properties_next(&again, property) && strlen(property->name) + strlen(property->value) != bytes)
        stele_config_report(config, STELE_LEVEL_WARN, origin,
                            "%.150s: its UTF-8 is read as Latin-1, as in Kafka, so each byte is one character. Write "
                            "characters outside ASCII as a backslash and uXXXX, here and for Java clients",
                            property->name);
}

static void take_properties(struct stele_node_config *config, const char *path, const char *text, size_t bytes)
{
    struct stele_properties reader;
    struct stele_property property;
    stele_properties_init(&reader, text, bytes);
    reader.keeps_backslashes = has_literal_backslashes(text, bytes);
    reader.raw_prefix = "log.dir"; /* a directory must keep the bytes of its name, or its data would seem to be gone */
    config->keeps_backslashes |= reader.keeps_backslashes;
    for (struct stele_properties before = reader;
         config->errors <= STELE_CONFIG_ERRORS_MAX && stele_properties_next(&reader, &property); before = reader) {
        char origin[256];
        (void)snprintf(origin, sizeof(origin), "%.200s:%d", path, property.line);
        read_jaas_as_kafka(config, before, &property, origin);
        trim_end(property.value);
        if (property.fault != NULL) {
            stele_config_report(config, STELE_LEVEL_ERROR, origin, "%s", property.fault);
        } else if (property.drops_a_backslash) {
            stele_config_report(config, STELE_LEVEL_ERROR, origin,
                                "%.100s: a backslash before a letter or digit would be dropped: double it to keep it",
                                property.name);
        } else {
            stele_config_take(config, property.name, property.value, origin);
        }
        if (reader.keeps_backslashes && strchr(property.value, '\\') != NULL)
            stele_config_report(config, STELE_LEVEL_WARN, origin,
                                "%s: its backslashes are taken literally as in release 0.3, not as escapes",
                                property.name);
    }
}

void stele_config_read_file(struct stele_node_config *config, struct stele_mem *mem, const char *path)
{
    char *text = stele_mem_alloc(mem, STELE_MEM_HOST, CONFIG_BYTES_MAX + 1);
    if (text == NULL) {
        stele_config_report(config, STELE_LEVEL_ERROR, path, "out of memory");
        return;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t count = fd < 0 ? -1 : read_to_end(fd, text);
    if (count < 0)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%.300s cannot be read: %s", path,
                            stele_file_failure_text(path, errno, (char[STELE_FAILURE_TEXT_BYTES]){0}));
    else
        take_properties(config, path, text, (size_t)count);
    if (fd >= 0)
        close(fd);
    stele_mem_free(mem, text);
}
