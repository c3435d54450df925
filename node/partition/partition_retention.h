/* Deletes a partition's expired segments, and unlinks their files later. It raises STELE_EVENT_TRIMMED. */
#ifndef STELE_NODE_PARTITION_PARTITION_RETENTION_H
#define STELE_NODE_PARTITION_PARTITION_RETENTION_H

#include "node/core/context.h"
#include "storage/log/log_warm.h"
#include "storage/log/retention.h"

struct stele_retention {
    struct stele_timer timer; /* a check ahead of the shard's next one */
    struct stele_job warm_job;
    const char *warm_log_dir; /* NULL: that job does not run */
    struct stele_log_place warm_place;
    struct stele_timer unlink_timer;
    struct stele_job unlink_job;
    int64_t *unlink_bases; /* NULL: the job does not run */
    int64_t unlink_mark;   /* the deletion mark that the running job leaves first; 0: none */
    int unlink_count;
    enum stele_err unlink_err, mark_err;
    bool is_due; /* a check came during a flush or a compaction pass, and is repeated after it */
};

void stele_partition__init_retention(struct stele_partition *partition);
void stele_partition_retain(struct stele_partition *partition);
/** The periodic check. If segments have expired, a job first reads what their deletion will look at. */
void stele_partition_check_retention(struct stele_partition *partition);
/** Repeats a check that a flush or a compaction pass held up, once that has ended. */
void stele_partition__retain_if_due(struct stele_partition *partition);
/** Checks retention within a second, and repeats that while this replica's disk or a follower's is full. */
void stele_partition__retain_soon(struct stele_partition *partition);
void stele_partition__arm_unlink(struct stele_partition *partition);
/** Drops the producers that have expired. */
void stele_partition_expire(struct stele_partition *partition);
/** The retention rules that this replica may apply, given its role and the clock. */
enum stele_retention_scope stele_partition__retention_scope(const struct stele_partition *partition,
                                                            struct stele_clock_reading clock);
/** After an append: keeps a wrong clock from ageing a segment that retention judges by its modification time. */
void stele_partition__correct_mtime(struct stele_partition *partition);
/** Of a leader: the log start offset of an in-sync follower, if an earlier leader raised it above this log's; otherwise
 * -1. The next retention check deletes up to it. */
int64_t stele_partition__missed_deletion(const struct stele_partition *partition);

#endif
