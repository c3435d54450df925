/* Checks that segment files still exist at their size, and restores partition.metadata. No request would notice the
 * loss of a file that is idle. The files are looked at in one job for each log directory, so a hung disk delays neither
 * the event loop nor the checks of another disk. */
#ifndef STELE_NODE_PARTITION_FILE_CHECK_H
#define STELE_NODE_PARTITION_FILE_CHECK_H

#include "node/core/shard.h"

enum { STELE_FILE_CHECK_MS = 1000 };

/** Begins to check the shard's next few segments. Call it every STELE_FILE_CHECK_MS. Without memory it skips them. */
void stele_file_check_tick(struct stele_shard *shard);
/** For a node that is freed while jobs are pending. */
void stele_file_checks_free(struct stele_shard *shard);

#endif
