/* What the checkpoints say of a partition (partition_points.c), and waiting for a round of them. */
#ifndef STELE_NODE_PARTITION_PARTITION_CHECKPOINT_H
#define STELE_NODE_PARTITION_PARTITION_CHECKPOINT_H

#include "node/core/context.h"
#include "storage/dirs/log_dirs.h"

struct stele_points {
    bool are_frozen; /* they are those of `partition->open`, whatever the log holds */
    /* The highest that a checkpoint may hold. They are lowered, durably, before the log is cut below them. */
    int64_t told_recovery_point, told_log_start, told_high_watermark;
    /* Where the log must reach when it is opened again after a failed restart, for which the others were lowered. */
    int64_t restart_end_offset;
    struct stele_log_layout *layout; /* owned: `partition->open.layout`, unless that is the one of the start */
};

/** The partition's entry for the next round. The caller frees its layout. False: no memory. */
STELE_MUST_CHECK bool stele_points_of(struct stele_partition *partition, struct stele_log_points *out_points);
/** Keeps the present entry of an open log in `partition->open`, where the next open finds it too. */
void stele_points_freeze(struct stele_partition *partition);
/** Takes `layout` for the next open. With NULL, that imports the log. */
void stele_points_keep_layout(struct stele_partition *partition, struct stele_log_layout *layout);
/** Notes that a checkpoint may hold these offsets. */
void stele_points_told(struct stele_partition *partition, const struct stele_log_points *points);
/** Whether no checkpoint names what the truncation under way removes; and notes that such a round was written. */
bool stele_points_are_lowered(const struct stele_partition *partition);
void stele_points_lowered(struct stele_partition *partition);

/** All zero at first. */
struct stele_checkpoint_ask {
    struct stele_partition *partition; /* NULL: it is not under way */
    void (*done)(struct stele_partition *partition, enum stele_err err);
    int dir;
    enum stele_err err, dir_err; /* of the whole round, and of the partition's log directory alone */
    struct stele_task task;
    struct stele_checkpoint_wait wait;
};

/** Calls `done` after a round that begins after this call. With NULL, it only requests a round, which may begin after a
 * pause. It counts as a job. */
void stele_checkpoint_ask(struct stele_checkpoint_ask *ask, struct stele_partition *partition,
                          void (*done)(struct stele_partition *partition, enum stele_err err));
/** At the end of the node. */
void stele_checkpoint_ask_drop(struct stele_checkpoint_ask *ask);

#endif
