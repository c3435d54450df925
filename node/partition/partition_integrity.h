/* Keeps a replica that has lost records or files from acting as a complete one. Runs on the partition's shard.
 *
 * Such a replica is quarantined: it stays OPENING, takes no role, keeps its checkpoints as they were, and reports
 * itself to the controller until the metadata shows it outside the ISR and the ELR. Then it opens and refills as a
 * follower. A partition's only replica opens at once, and readers get an error for the missing range. */
#ifndef STELE_NODE_PARTITION_INTEGRITY_H
#define STELE_NODE_PARTITION_INTEGRITY_H

#include "node/partition/partition_struct.h"

/** Whether the latest metadata counts on this replica to hold every committed record. */
bool stele_integrity_is_relied_on(const struct stele_partition *partition);
/** After the open job: compares `partition->opened` (NULL: no segment exists) with what the node recorded of it, and
 * quarantines the replica if it falls short. */
void stele_integrity_check_opened(struct stele_partition *partition);
/** Closes an OPEN log whose files were removed or shortened, and quarantines the replica. */
void stele_integrity_files_lost(struct stele_partition *partition);
/** Whether the replica must stay quarantined. If so, reports it; the caller asks again later. */
bool stele_integrity_must_wait(struct stele_partition *partition);
/** In the open job, after files were lost: creates the directory and partition.metadata if they are missing.
 * Errors: those of the vfs; INCONSISTENT_TOPIC_ID (the directory now belongs to another topic). */
STELE_MUST_CHECK enum stele_err stele_integrity_restore_directory(struct stele_partition *partition,
                                                                  struct stele_env *env);

/** The callback of a shard's `file_check_timer`, which it arms again. Checks that the next few segment files still
 * exist at their size: no request would notice the loss of one that is idle. */
void stele_integrity_check_files(struct stele_timer *timer);
enum { STELE_FILE_CHECK_MS = 1000 };

#endif
