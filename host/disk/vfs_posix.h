/* base/vfs.h over the kernel's files. */
#ifndef STELE_HOST_VFS_POSIX_H
#define STELE_HOST_VFS_POSIX_H

#include "base/mem.h"
#include "base/vfs.h"

/** A vfs whose files take their memory from `mem`. NULL when out of memory. Thread safe. */
struct stele_vfs *stele_vfs_posix_new(struct stele_mem *mem);
void stele_vfs_posix_free(struct stele_vfs *vfs);

/** Calls `retry` on the calling thread whenever `path` cannot be opened because of EMFILE or ENFILE (`number`). It
 * returns true to try again, or false to fail with NO_MEMORY, which is also the result without a handler (NULL). Set it
 * while no other thread uses the vfs. */
void stele_vfs_posix_on_shortage(struct stele_vfs *vfs, bool (*retry)(void *arg, const char *path, int number),
                                 void *arg);
/** Calls `report` on the calling thread for every operation that the kernel fails, with a verb such as "write", the
 * path and the errno. Names that are missing or exist already, and shortages of descriptors, are not reported. Set it
 * while no other thread uses the vfs. */
void stele_vfs_posix_on_error(struct stele_vfs *vfs,
                              void (*report)(void *arg, const char *verb, const char *path, int number), void *arg);
/** The table of host/disk/dirty_files.h; borrowed. */
struct stele_dirty_files *stele_vfs_posix_dirty_files(struct stele_vfs *vfs);

#endif
