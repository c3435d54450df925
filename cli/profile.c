#include "cli/profile.h"

#include "base/properties.h"
#include "cli/options.h"
#include "client/client_internal.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { FILE_BYTES_MAX = 64 << 10 };

/* The values live as long as the process. */
static char values[2 * FILE_BYTES_MAX];
static size_t values_used;

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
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
static const char *keep_value(const char *path, const struct stele_property *property)
{
    const char *slash = strrchr(path, '/'), *value = property->value;
    const bool is_file = ends_with(property->name, ".location") || ends_with(property->name, ".file");
    const int directory_bytes =
        is_file && slash != NULL && value[0] != '/' && value[0] != 0 ? (int)(slash + 1 - path) : 0;
    size_t count = strlen(value);
    while (count > 0 && !ends_with(property->name, "password") && (value[count - 1] == ' ' || value[count - 1] == '\t'))
        count--;
    char *kept = values + values_used;
    const int bytes =
        snprintf(kept, sizeof(values) - values_used, "%.*s%.*s", directory_bytes, path, (int)count, value);
    if (bytes < 0 || (size_t)bytes >= sizeof(values) - values_used)
        return NULL;
    values_used += (size_t)bytes + 1;
    return kept;
}

/* NULL: it was taken. */
static const char *take_property(struct stele_cli *cli, const char *path, const struct stele_property *property,
                                 const char **out_bootstrap)
{
    struct stele_error error = {.text = ""};
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    if (property->fault != NULL)
        return property->fault;
    const struct stele_setting_row *row = stele_settings_find(rows, count, property->name, false, &error);
    if (row == NULL && strcmp(property->name, "bootstrap.servers") != 0)
        return "not a client property; stele -X list shows them";
    const char *value = keep_value(path, property);
    if (value == NULL || cli->property_count == STELE_CLI_LIST_MAX)
        return "the profile has too many properties";
    if (row != NULL)
        cli->properties[cli->property_count++] = (struct stele_cli_property){.name = row->name, .value = value};
    else
        *out_bootstrap = value;
    return NULL;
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
        else if (!is_private && ends_with(property.name, "password"))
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
