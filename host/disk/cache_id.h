/* The identity of the page cache behind the log directories.
 *
 * Unsynced data survives a process only while its file system stays mounted. A volume that is detached and attached
 * again loses that data without a reboot, so the kernel's boot id alone proves nothing. */
#ifndef STELE_HOST_CACHE_ID_H
#define STELE_HOST_CACHE_ID_H

#include "base/uuid.h"

/** Combines `boot_id` with the unique mount id of every directory in `log_dirs` (the value of log.dirs). Two equal,
 * nonzero results mean the same boot and the same mounts. Symbolic links are followed. A directory that does not exist
 * yet has the mount of its nearest existing ancestor.
 *
 * Returns zero, with the reason in `error`, when that cannot be proven: `boot_id` is zero, the kernel is older than
 * Linux 6.8, or a directory is unreadable, spans several mounts or is not on a known local file system. */
struct stele_uuid stele_cache_id(struct stele_uuid boot_id, const char *log_dirs, struct stele_error *error);

#endif
