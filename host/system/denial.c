#include "host/system/denial.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* False: it is "/" or "." already. */
static bool go_up(char path[PATH_MAX])
{
    char *slash = strrchr(path, '/');
    if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0)
        return false;
    if (slash == NULL)
        memcpy(path, ".", 2);
    else
        slash[slash == path] = 0;
    return true;
}

static bool may_change(const char *path, const struct stat *status)
{
    return faccessat(AT_FDCWD, path, R_OK | W_OK | (S_ISDIR(status->st_mode) ? X_OK : 0), AT_EACCESS) == 0;
}

bool stele_denial_find(const char *path, int number, struct stele_denial *out_denial)
{
    char found[PATH_MAX], parent[PATH_MAX];
    struct stat status, above;
    if (number != EACCES && number != EPERM)
        return false;
    /* The file may be missing, or be in a directory that this user may not search. */
    (void)snprintf(found, sizeof(found), "%s", path);
    while (stat(found, &status) != 0) {
        if (!go_up(found))
            return false;
    }
    /* Renaming or deleting a file needs the right to change its directory. */
    memcpy(parent, found, strlen(found) + 1);
    const bool is_parent =
        may_change(found, &status) && go_up(parent) && stat(parent, &above) == 0 && !may_change(parent, &above);
    const struct stat *culprit = is_parent ? &above : &status;
    *out_denial =
        (struct stele_denial){.owner_id = culprit->st_uid, .mode = culprit->st_mode & 07777, .user_id = geteuid()};
    (void)snprintf(out_denial->path, sizeof(out_denial->path), "%.*s", STELE_DENIAL_PATH_BYTES - 1,
                   is_parent ? parent : found);
    return true;
}

static void put_denial(const struct stele_denial *denial, char *out_text, size_t bytes)
{
    (void)snprintf(out_text, bytes, "%s belongs to user %u and has mode %04o, and this process runs as user %u",
                   denial->path, (unsigned)denial->owner_id, (unsigned)denial->mode, (unsigned)denial->user_id);
}

const char *stele_denial_text(const struct stele_denial *denial, char out_text[STELE_FAILURE_TEXT_BYTES])
{
    put_denial(denial, out_text, STELE_FAILURE_TEXT_BYTES);
    return out_text;
}

const char *stele_file_failure_text(const char *path, int number, char out_text[STELE_FAILURE_TEXT_BYTES])
{
    char buffer[100];
    struct stele_denial denial;
    const bool is_denial = stele_denial_find(path, number, &denial);
    const size_t used = (size_t)snprintf(out_text, STELE_FAILURE_TEXT_BYTES, "%.60s%s",
                                         strerror_r(number, buffer, sizeof(buffer)), is_denial ? ": " : "");
    if (is_denial)
        put_denial(&denial, out_text + used, STELE_FAILURE_TEXT_BYTES - used);
    return out_text;
}
