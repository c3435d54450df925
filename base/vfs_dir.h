/* The operations of vfs.h on the file `name` in the directory `dir`. Errors: those of the operation, and TOO_LARGE if
 * the path does not fit STELE_PATH_BYTES. */
#ifndef STELE_BASE_VFS_DIR_H
#define STELE_BASE_VFS_DIR_H

#include "base/vfs.h"

STELE_MUST_CHECK enum stele_err stele_vfs_open_in(struct stele_vfs *vfs, const char *dir, const char *name,
                                                  unsigned flags, struct stele_file **out_file);
STELE_MUST_CHECK enum stele_err stele_vfs_stat_in(struct stele_vfs *vfs, const char *dir, const char *name,
                                                  struct stele_stat *out_stat);
/** A missing file is no error. */
enum stele_err stele_vfs_remove_in(struct stele_vfs *vfs, const char *dir, const char *name);
STELE_MUST_CHECK enum stele_err stele_vfs_rename_in(struct stele_vfs *vfs, const char *dir, const char *name,
                                                    const char *new_name);

#endif
