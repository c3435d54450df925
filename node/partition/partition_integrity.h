/* Notices that a replica has lost records or files. What becomes of it then is in quarantine.h. */
#ifndef STELE_NODE_PARTITION_INTEGRITY_H
#define STELE_NODE_PARTITION_INTEGRITY_H

#include "node/partition/partition_struct.h"

/** Whether the latest metadata counts on this replica to hold every committed record. */
bool stele_integrity_is_relied_on(const struct stele_partition *partition);
/** For a log that was just imported: if its last committed record has another leader epoch than the replica checkpoint
 * says, it records that segment as damaged. */
void stele_integrity_check_imported_epoch(struct stele_partition *partition);
/** Compares a log that was just opened (NULL: no segment exists) with what the node recorded of it, and marks the
 * replica as incomplete if it falls short. */
void stele_integrity_check_opened(struct stele_partition *partition);
/** Call before the replica takes the role that its state gives it. If it is to lead without committed records that it
 * once held, it reports them to the controller as lost. */
void stele_integrity_settle_loss(struct stele_partition *partition);
/** Call before a follower truncates committed records from `offset` on. Reports them to the controller as lost, since
 * the replica may have been down during the unclean election. */
void stele_integrity_report_truncation(struct stele_partition *partition, int64_t offset);
/** Logs the first hole of the log. */
void stele_integrity_log_hole(const struct stele_partition *partition);
/** Marks a replica that lost files while it was open as incomplete. */
void stele_integrity_note_lost_files(struct stele_partition *partition);
/** In the open job: creates the directory and partition.metadata if they are missing.
 * Errors: those of the vfs; INCONSISTENT_TOPIC_ID (the directory now belongs to another topic). */
STELE_MUST_CHECK enum stele_err stele_integrity_restore_directory(struct stele_partition *partition,
                                                                  struct stele_env *env);
/** The same before the log is opened. If another node leads the partition, another topic's directory is first renamed
 * to *-stray. */
STELE_MUST_CHECK enum stele_err stele_integrity_prepare_directory(struct stele_partition *partition,
                                                                  struct stele_env *env);

#endif
