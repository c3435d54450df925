/* A partition from its creation to its end. This is the top of the folder: it settles the owner's events, and takes the
 * control shard's messages (partition_mailbox.c). */
#ifndef STELE_NODE_PARTITION_PARTITION_LIFE_H
#define STELE_NODE_PARTITION_PARTITION_LIFE_H

#include "node/partition/partition.h"

/** Messages between the control shard and the partition's. What a task carries belongs to whoever has the task; the
 * flags are the control shard's. */
struct stele_mailbox {
    struct stele_task open_task;
    enum stele_err open_err; /* of the first try */
    void (*open_done)(void *arg, enum stele_err err);
    void *open_arg;

    struct stele_task state_task;
    struct stele_partition_state state, next_state;
    const struct stele_tier_record *tier, *next_tier; /* each holds a reference */
    bool is_state_sent, has_next_state;

    struct stele_task config_task;
    struct stele_log_config config;
    bool throttles[STELE_THROTTLE_SIDES];
    bool is_config_sent, is_config_old;

    struct stele_task remove_task;
    enum stele_err remove_err; /* for what waits to be acknowledged */
    bool is_leaving;           /* it is being removed and gets nothing any more */
    void (*removed)(struct stele_partition *partition, void *arg);
    void *remove_arg;
};

/** Stopping: what waits for a later moment is tried now, and answered with an error when that fails. */
void stele_partition_hurry(struct stele_partition *partition);
/** Closes an idle partition and queues its log for stele_partition_close_logs. Unless the log is closed cleanly, its
 * log directory gets no clean-shutdown marker. */
void stele_partition_close(struct stele_partition *partition);
/** Closes the queued logs, several at a time, and then continues the shard's `stop_visit`. */
void stele_partition_close_logs(struct stele_shard *shard);

/** Asserts these invariants in constant time. They hold between any two events of the partition's shard.
 *  1. It has a log when OPEN or DRAINING, and none when OPENING. Its checkpoints follow the log when it is OPEN, and
 *     are frozen while it may become so again.
 *  2. Unless the log has failed, log start offset <= high watermark <= log end offset (D8).
 *  3. The holder of the log is who runs on it: a pass, a cut or the mover. It counts as a job, as a flush does.
 *  4. Once its events are settled, a partition that is not OPEN has no role, no fetch and nobody who waits for an
 *     acknowledgement. One that is OPEN has no failed log, and starts a wanted flush unless another runs or it is held.
 *  5. It leads exactly if the last state that it took names it, in that epoch, and never shows readers less than its
 *     machine has committed. Only a follower is in a fetcher.
 *  6. A log with a hole does not follow, except while it is about to lead or the mover holds it.
 *  7. An incomplete replica is not OPEN. One with segments set aside is not moved, and counts as damaged.
 *  8. Those of partition_txn.h. */
void stele_partition_check(const struct stele_partition *partition);

#endif
