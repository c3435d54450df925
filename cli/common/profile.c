#include "cli/common/profile.h"

#include "base/properties.h"
#include "cli/common/options.h"
#include "client/core/client_internal.h"
#include "client/core/setting_names.h"
#include "host/client/foreign_properties.h"
#include "host/client/jaas.h"
#include "host/remote/registry_client.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define JAAS "sasl.jaas.config"

enum { FILE_BYTES_MAX = 64 << 10 };

static const char too_many[] = "the profile has too many properties";

/* The values live as long as the process. */
static char values[2 * FILE_BYTES_MAX];
static size_t values_used;

struct stele_registry_properties *stele_cli_registry_properties(void)
{
    static struct stele_registry_properties properties;
    return &properties;
}

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool handles_records(const struct stele_cli *cli)
{
    return strcmp(cli->command->name, "produce") == 0 || strcmp(cli->command->name, "consume") == 0;
}

static bool is_secret(const char *name)
{
    return ends_with(name, "password") || ends_with(name, "client.secret") || strcmp(name, JAAS) == 0 ||
           strcmp(name, "ssl.keystore.key") == 0 || strcmp(name, "ssl.key.pem") == 0 ||
           ends_with(name, "basic.auth.user.info") || ends_with(name, "bearer.auth.token");
}

static void find_file(const char *name, char out_path[PATH_MAX])
{
    const char *base = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    if (strchr(name, '/') != NULL || ends_with(name, ".properties"))
        (void)snprintf(out_path, PATH_MAX, "%s", name);
    else if (base != NULL && base[0] == '/')
        (void)snprintf(out_path, PATH_MAX, "%s/stele/%s.properties", base, name);
    else
        (void)snprintf(out_path, PATH_MAX, "%s/.config/stele/%s.properties", home != NULL ? home : "", name);
}

/* A relative file name is taken from the profile's directory. NULL: no room. */
static char *keep_value(const char *path, const char *name, const char *value)
{
    const char *slash = strrchr(path, '/');
    const bool is_file = ends_with(name, ".location") || ends_with(name, ".file");
    const int directory_bytes =
        is_file && slash != NULL && value[0] != '/' && value[0] != 0 ? (int)(slash + 1 - path) : 0;
    size_t count = strlen(value);
    while (count > 0 && !ends_with(name, "password") && (value[count - 1] == ' ' || value[count - 1] == '\t'))
        count--;
    char *kept = values + values_used;
    const int bytes =
        snprintf(kept, sizeof(values) - values_used, "%.*s%.*s", directory_bytes, path, (int)count, value);
    if (bytes < 0 || (size_t)bytes >= sizeof(values) - values_used)
        return NULL;
    values_used += (size_t)bytes + 1;
    return kept;
}

/* These return why the property is not taken, or NULL. */

static const char *add_property(struct stele_cli *cli, const char *path, const char *name, const char *value)
{
    char *kept = keep_value(path, name, value);
    if (kept == NULL || cli->property_count == STELE_CLI_LIST_MAX)
        return too_many;
    if (strcmp(name, "ssl.enabled.protocols") == 0)
        stele_foreign_tls_versions(kept);
    cli->properties[cli->property_count++] = (struct stele_cli_property){.name = name, .value = kept};
    return NULL;
}

struct jaas_reading {
    struct stele_cli *cli;
    const char *path;
};

static const char *take_jaas_option(void *arg, const char *name, const char *value)
{
    const struct jaas_reading *reading = arg;
    return add_property(reading->cli, reading->path, name, value);
}

/* The library reads files, so the text goes into one that exists only in this process's memory, until its end. */
static const char *take_pem(struct stele_cli *cli, const char *path, const char *name, const char *text)
{
    char pem[2 * STELE_PROPERTY_VALUE_BYTES], location[32];
    if (!stele_foreign_pem(text, pem, sizeof(pem)))
        return "the value must be PEM text from -----BEGIN to -----END; end each line but the last with a backslash";
    const int fd = memfd_create(name, MFD_CLOEXEC);
    if (fd < 0 || write(fd, pem, strlen(pem)) != (ssize_t)strlen(pem))
        return "cannot keep the text in memory; put it into a file, and name that in ssl.*.location";
    (void)snprintf(location, sizeof(location), "/proc/self/fd/%d", fd);
    return add_property(cli, path, name, location);
}

static const char *take_named(struct stele_cli *cli, const char *path, const char *name, const char *value,
                              const char **out_bootstrap)
{
    if (strcmp(name, JAAS) == 0)
        return stele_jaas_read(value, take_jaas_option, &(struct jaas_reading){cli, path});
    if (stele_client__is_bootstrap_name(name)) {
        char *list = keep_value(path, name, value);
        if (list == NULL)
            return too_many;
        stele_foreign_addresses(list);
        *out_bootstrap = list;
        return NULL;
    }
    const char *known = stele_client__setting_name(name);
    return known != NULL ? add_property(cli, path, known, value) : "not a client property; stele -X list shows them";
}

static const char *take_property(struct stele_cli *cli, const char *path, const struct stele_property *property,
                                 const char **out_bootstrap)
{
    if (property->fault != NULL)
        return property->fault;
    const char **of_registry = stele_registry_property(stele_cli_registry_properties(), property->name);
    if (of_registry != NULL) {
        *of_registry = keep_value(path, property->name, property->value);
        return *of_registry != NULL ? NULL : too_many;
    }
    const struct stele_foreign_property *foreign = stele_foreign_property_find(property->name, property->value);
    if (foreign != NULL && foreign->use == STELE_FOREIGN_IGNORED) {
        if (foreign->text != NULL && handles_records(cli))
            (void)stele_cli_fail(cli, STELE_CLI_FAILED, "warning: %s:%d: %s is ignored: %s", path, property->line,
                                 property->name, foreign->text);
        return NULL;
    }
    if (property->drops_a_backslash)
        return "a backslash before a letter or digit would be dropped: double it to keep it";
    if (foreign == NULL)
        return take_named(cli, path, property->name, property->value, out_bootstrap);
    return foreign->use == STELE_FOREIGN_PEM ? take_pem(cli, path, foreign->text, property->value) : foreign->text;
}

static int take_properties(struct stele_cli *cli, const char *path, const char *text, size_t bytes, bool is_private)
{
    struct stele_properties reader;
    struct stele_property property;
    const char *bootstrap = cli->bootstrap;
    int status = STELE_CLI_DONE;
    stele_properties_init(&reader, text, bytes);
    while (stele_properties_next(&reader, &property)) {
        const char *problem = take_property(cli, path, &property, &bootstrap);
        /* A line without a dot or a value may be a password that has slipped onto a line of its own. */
        const bool shows_name = property.value[0] != 0 && strchr(property.name, '.') != NULL;
        if (problem != NULL)
            status = stele_cli_fail(cli, STELE_CLI_FAILED, "%s:%d: %s%s%s", path, property.line,
                                    shows_name ? property.name : "", shows_name ? ": " : "", problem);
        else if (!is_private && is_secret(property.name))
            (void)stele_cli_fail(cli, STELE_CLI_FAILED,
                                 "warning: other users can read the password in %s; run: chmod 600 %s", path, path);
    }
    if (cli->bootstrap == stele_cli_default_bootstrap()) /* no -b */
        cli->bootstrap = bootstrap;
    return status;
}

int stele_cli_read_profile(struct stele_cli *cli)
{
    static char text[FILE_BYTES_MAX + 1];
    const char *name = cli->profile != NULL ? cli->profile : getenv("STELE_PROFILE");
    char path[PATH_MAX];
    struct stat about = {0};
    if (name == NULL || name[0] == 0)
        return STELE_CLI_DONE;
    find_file(name, path);
    FILE *file = fopen(path, "re");
    const size_t bytes = file != NULL ? fread(text, 1, sizeof(text), file) : 0;
    const int failure = file == NULL || ferror(file) || fstat(fileno(file), &about) != 0 ? errno : 0;
    if (file != NULL)
        (void)fclose(file);
    if (failure != 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "cannot read the profile %s: %s", path, strerror(failure));
    if (bytes > FILE_BYTES_MAX)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the profile %s is larger than 64 KiB", path);
    return take_properties(cli, path, text, bytes, (about.st_mode & (S_IRGRP | S_IROTH)) == 0);
}
