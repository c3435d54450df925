#include "storage/files/deletion_mark.h"

#include "storage/files/text_scan.h"

#include <stdio.h>
#include <string.h>

int64_t stele_deletion_mark_parse(const char *name)
{
    const size_t skipped = strlen(STELE_DELETION_MARK_PREFIX);
    int64_t first_base = 0;
    const bool is_mark = strncmp(name, STELE_DELETION_MARK_PREFIX, skipped) == 0 && name[skipped] >= '1' &&
                         stele_text_number(name + skipped, strlen(name) - skipped, &first_base);
    return is_mark ? first_base : 0;
}

static enum stele_err mark_path(const char *dir, int64_t first_base, char out_path[STELE_PATH_BYTES])
{
    char name[sizeof(STELE_DELETION_MARK_PREFIX) + 20];
    (void)snprintf(name, sizeof(name), STELE_DELETION_MARK_PREFIX "%lld", (long long)first_base);
    return stele_path_join(out_path, dir, name);
}

static enum stele_err find_highest(void *arg, const char *name)
{
    int64_t *highest = arg;
    *highest = stele_max_i64(*highest, stele_deletion_mark_parse(name));
    return STELE_OK;
}

enum stele_err stele_deletion_mark_write(struct stele_vfs *vfs, const char *dir, int64_t first_base)
{
    char path[STELE_PATH_BYTES], old_path[STELE_PATH_BYTES];
    struct stele_file *file = NULL;
    int64_t old_base = 0;
    enum stele_err err = vfs->ops->list(vfs, dir, find_highest, &old_base);
    if (err != STELE_OK || old_base == first_base)
        return err;
    if (mark_path(dir, first_base, path) != STELE_OK || mark_path(dir, old_base, old_path) != STELE_OK)
        return STELE_TOO_LARGE;
    err = old_base > 0 ? vfs->ops->rename(vfs, old_path, path)
                       : vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    if (file != NULL)
        vfs->ops->close(file);
    return vfs->ops->sync_dir(vfs, dir);
}

enum stele_err stele_deletion_mark_remove(struct stele_vfs *vfs, const char *dir, int64_t first_base)
{
    char path[STELE_PATH_BYTES];
    enum stele_err err = mark_path(dir, first_base, path);
    if (err == STELE_OK)
        err = vfs->ops->unlink(vfs, path);
    return err == STELE_NOT_FOUND ? STELE_OK : err;
}
