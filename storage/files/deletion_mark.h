/* The deletion mark: an empty file "stele-deleted-below=BASE" in a partition's directory. It says that the node itself
 * has deleted the segments below that base offset. A node leaves it if it unlinks their files before the manifest has
 * the deletion, so that stele-log-state is not the only record. It takes no block, so a full disk accepts it.
 *
 * The mark has no checksum. It never deletes a segment, and only keeps recovery from reporting missing ones. Kafka and
 * older releases ignore the name. */
#ifndef STELE_STORAGE_DELETION_MARK_H
#define STELE_STORAGE_DELETION_MARK_H

#include "base/env.h"

#define STELE_DELETION_MARK_PREFIX "stele-deleted-below="

/** The base offset in the name of a mark; 0 for any other name. */
int64_t stele_deletion_mark_parse(const char *name);
/** Creates or renames the mark, and syncs the directory. `first_base` > 0. Errors: those of the vfs. */
STELE_MUST_CHECK enum stele_err stele_deletion_mark_write(struct stele_vfs *vfs, const char *dir, int64_t first_base);
/** Unlinks one mark, without a sync. OK if it is missing. Errors: those of the vfs. */
STELE_MUST_CHECK enum stele_err stele_deletion_mark_remove(struct stele_vfs *vfs, const char *dir, int64_t first_base);

#endif
