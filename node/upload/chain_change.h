/* Carries out a seek or an upload of upload_plan.h. Its result is the record to propose; it commits nothing itself.
 *
 * An upload is one piece. It reads the head's footer, passes the batches through the piece writer in jobs, and sends
 * the ranges of the segment files with the new footer. So its memory does not depend on the size of a piece.
 *
 * The records of a backup are synced first. Otherwise a power loss could take them from the log, which would then
 * supersede the backup. A tiered log needs no sync, because it continues at the bucket's end. */
#ifndef STELE_NODE_UPLOAD_CHAIN_CHANGE_H
#define STELE_NODE_UPLOAD_CHAIN_CHANGE_H

#include "node/upload/bucket_task.h"
#include "node/upload/upload_plan.h"

enum { STELE_PIECE_RANGES_MAX = 16 };

struct stele_chain_change {
    struct stele_bucket_task task; /* CANCELLED also means that the log has changed, and that a new plan is due */
    int32_t base_version;          /* of the record on which it builds */
    bool has_put;                  /* it has begun to upload an object */
    struct stele_tier_record next; /* after OK */

    /* Private. */
    struct stele_partition_key key;
    struct stele_upload_plan plan;
    int32_t leader_epoch;
    int64_t generation;
    uint32_t *serial;
    struct stele_timer sync_timer;
    int flush_count;                 /* that it has started */
    struct stele_partition *reading; /* while a job runs */
    struct stele_job job;
    struct stele_log_export step;
    struct stele_piece_writer *writer;
    struct stele_slice ranges[STELE_PIECE_RANGES_MAX];
    int range_count;
    int64_t bytes;
    uint32_t crc; /* of those bytes as they were verified; the PUT reads them again */
    struct stele_aborted_txn *aborted;
    size_t aborted_count;
    struct stele_buf *footer;
    struct stele_bucket_part parts[STELE_PIECE_RANGES_MAX + 1];
};

/** For the plan's seek if it has one, otherwise for its upload. `serial` numbers the partition's pieces, and must last
 * until the end. Set the task's `done`, then start it. NULL: no memory. */
STELE_MUST_CHECK struct stele_chain_change *
stele_chain_change_new(struct stele_shard *shard, const struct stele_partition_key *key,
                       const struct stele_uploaded_log *log, const struct stele_upload_plan *plan, uint32_t *serial);
/** It may end inside this call. */
void stele_chain_change_start(struct stele_chain_change *change);

#endif
