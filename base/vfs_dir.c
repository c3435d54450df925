#include "base/vfs_dir.h"

enum stele_err stele_vfs_open_in(struct stele_vfs *vfs, const char *dir, const char *name, unsigned flags,
                                 struct stele_file **out_file)
{
    char path[STELE_PATH_BYTES];
    const enum stele_err err = stele_path_join(path, dir, name);
    return err == STELE_OK ? vfs->ops->open(vfs, path, flags, out_file) : err;
}

enum stele_err stele_vfs_stat_in(struct stele_vfs *vfs, const char *dir, const char *name, struct stele_stat *out_stat)
{
    char path[STELE_PATH_BYTES];
    const enum stele_err err = stele_path_join(path, dir, name);
    return err == STELE_OK ? vfs->ops->stat(vfs, path, out_stat) : err;
}

enum stele_err stele_vfs_remove_in(struct stele_vfs *vfs, const char *dir, const char *name)
{
    char path[STELE_PATH_BYTES];
    enum stele_err err = stele_path_join(path, dir, name);
    if (err == STELE_OK)
        err = vfs->ops->unlink(vfs, path);
    return err == STELE_NOT_FOUND ? STELE_OK : err;
}

enum stele_err stele_vfs_rename_in(struct stele_vfs *vfs, const char *dir, const char *name, const char *new_name)
{
    char from[STELE_PATH_BYTES], to[STELE_PATH_BYTES];
    enum stele_err err = stele_path_join(from, dir, name);
    if (err == STELE_OK)
        err = stele_path_join(to, dir, new_name);
    return err == STELE_OK ? vfs->ops->rename(vfs, from, to) : err;
}
