/* The entries of log.dirs: what they hold, and which would create a directory with an unintended name. */
#include "host/config/config.h"
#include "host/disk/dir_list.h"
#include "storage/files/checkpoint.h"
#include "storage/files/takeover_names.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool stele_config__has_backslash_dir(const char *dirs)
{
    char path[PATH_MAX];
    while (stele_dir_list_next(&dirs, path)) {
        if (strchr(path, '\\') != NULL && (access(path, F_OK) == 0 || errno == EACCES))
            return true;
    }
    return false;
}

static bool holds_files(const char *path)
{
    DIR *dir = opendir(path);
    bool holds = false;
    if (dir == NULL)
        return false;
    for (const struct dirent *entry; !holds && (entry = readdir(dir)) != NULL;)
        holds = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
    (void)closedir(dir);
    return holds;
}

bool stele_config__holds_data(const char *path)
{
    char inside[PATH_MAX + 32];
    (void)snprintf(inside, sizeof(inside), "%s/" STELE_META_PROPERTIES_FILE, path);
    if (access(inside, F_OK) == 0)
        return true;
    (void)snprintf(inside, sizeof(inside), "%s/__cluster_metadata-0", path);
    return holds_files(inside);
}

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* The cause and the way out; NULL if the name looks intended. */
static const char *mistake_in(const char *path)
{
    if (path[0] == '"' || path[0] == '\'' || begins_with(path, "\u201c") || begins_with(path, "\u2018"))
        return "quotes would be part of the name: leave them out";
    if (path[0] == '~')
        return "~ is not expanded to a home directory: write the full path";
    if (strstr(path, " #") != NULL || strstr(path, "\t#") != NULL)
        return "the comment would be part of the name: put it on a line of its own";
    if (path[0] == '$' || strstr(path, "${") != NULL)
        return "variables are not expanded: write the full path";
    if (strstr(path, ";/") != NULL || strstr(path, " /") != NULL)
        return "this would be one directory: separate directories with commas";
    for (const char *at = path; *at != 0; at++) {
        if ((unsigned char)*at < ' ')
            return "the name holds a control character: if it comes from a backslash, double that";
    }
    return NULL;
}

static bool is_listed(const char *list, const char *path)
{
    char other[PATH_MAX];
    while (stele_dir_list_next(&list, other)) {
        if (strcmp(other, path) == 0)
            return true;
    }
    return false;
}

static bool is_in_takeover(const char *path)
{
    char inside[PATH_MAX + 32];
    (void)snprintf(inside, sizeof(inside), "%s/" STELE_TAKEOVER_STAGE_FILE, path);
    return access(inside, F_OK) == 0;
}

static size_t bytes_without_last_slashes(const char *path)
{
    size_t bytes = strlen(path);
    while (bytes > 1 && path[bytes - 1] == '/')
        bytes--;
    return bytes;
}

static void check_metadata_dir(struct stele_node_config *config)
{
    const char *at = stele_settings_text(config->settings, "log.dirs"), *dir = config->metadata_dir;
    const size_t bytes = bytes_without_last_slashes(dir);
    char first[PATH_MAX];
    if (bytes > 0 && stele_dir_list_next(&at, first) &&
        (bytes != bytes_without_last_slashes(first) || strncmp(dir, first, bytes) != 0))
        stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                            "metadata.log.dir can only be the first of log.dirs, which holds the metadata log: put "
                            "%.300s first in log.dirs",
                            dir);
}

void stele_config__check_dirs(struct stele_node_config *config)
{
    const char *at = stele_settings_text(config->settings, "log.dirs");
    const char *origin = stele_config__origin(config, "log.dirs");
    char path[PATH_MAX];
    if (at[strspn(at, " ,")] == 0)
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "log.dirs (--data) names no directory: write a path, or several with commas between");
    check_metadata_dir(config);
    /* A new disk may follow the one whose name shows that backslashes are meant literally. */
    bool doubts_backslashes = config->keeps_backslashes && !stele_config__has_backslash_dir(at);
    while (stele_dir_list_next(&at, path)) {
        const char *mistake = mistake_in(path);
        if (is_listed(at, path))
            stele_config_report(config, STELE_LEVEL_ERROR, origin, "log.dirs names %.300s twice", path);
        if (!config->is_check && is_in_takeover(path))
            stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                                "a stele takeover command was interrupted in %.300s: run it again", path);
        if (mistake == NULL && doubts_backslashes && strchr(path, '\\') != NULL)
            mistake = "a backslash begins an escape or continues the line: double it to keep it in the name";
        if (mistake != NULL && holds_files(path))
            stele_config_report(
                config, STELE_LEVEL_WARN, origin,
                "log.dirs: using the directory with the literal name %.300s, because it already holds data", path);
        else if (mistake != NULL)
            stele_config_report(config, STELE_LEVEL_ERROR, origin, "log.dirs: cannot use %.300s: %s", path, mistake);
    }
}
