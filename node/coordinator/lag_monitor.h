/* Measures the lag of a shard's groups every group.lag.interval.ms, so that a scrape of /metrics waits for no other
 * node. It runs only while the shard has offsets or members. Call these functions on that shard. */
#ifndef STELE_NODE_COORDINATOR_LAG_MONITOR_H
#define STELE_NODE_COORDINATOR_LAG_MONITOR_H

#include "node/coordinator/lag.h"
#include "node/coordinator/runtime.h"
#include "verdict/letters.h"

struct stele_group_lag {
    const char *group_id;
    struct stele_partition_key stored_in;
    size_t offset_count;
    struct stele_group_tally tally;
    /* The rest is for a share group. */
    bool has_members;
    enum stele_letters_cause letters;
    int64_t acquired, retry, failed, dead_letters; /* the sums over its windows */
    /* Of the full window whose first record has been unfinished for longest. */
    const char *blocking_topic; /* NULL: no window is full */
    int32_t blocking_partition;
    int64_t blocking_offset, blocking_ms;
};

struct stele_lag_report {
    struct stele_arena arena;
    struct stele_group_lag *groups;
    size_t count;
};

struct stele_lag_monitor {
    struct stele_coordinators *coordinators; /* their machines are struct stele_groups */
    int64_t interval_ms;
    struct stele_lag_report last, next;
    struct stele_arena scratch;
    struct stele_lag_query query;
    struct stele_timer timer;
    /* A measurement takes the coordinators in slices, in the order of their partitions. */
    struct stele_timer slice_timer;
    int32_t next_partition;
    size_t groups_max, measured_count; /* of `next`: its capacity, and the groups of the earlier slices */
};

/** Borrows the arguments. */
void stele_lag_monitor_init(struct stele_lag_monitor *monitor, struct stele_coordinators *coordinators,
                            int64_t interval_ms);
/** Call it when the shard may have got its first offsets. */
void stele_lag_monitor_start(struct stele_lag_monitor *monitor);
/** Visits the last measured groups that this shard still coordinates. */
void stele_lag_monitor_visit(const struct stele_lag_monitor *monitor,
                             void (*visit)(void *arg, const struct stele_group_lag *lag), void *arg);
void stele_lag_monitor_deinit(struct stele_lag_monitor *monitor);

#endif
