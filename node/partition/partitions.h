/* All partitions of one data shard together. Unless noted, call these on that shard. */
#ifndef STELE_NODE_PARTITION_PARTITIONS_H
#define STELE_NODE_PARTITION_PARTITIONS_H

#include "node/partition/partition.h"
#include "proto/api.h"
#include "storage/cleaner/cleaner.h"
#include "storage/dirs/log_dirs.h"

/** Sets up the partition layer's fields of a shard. Call it before stele_shard_init. */
void stele_partitions_init(struct stele_shard *shard);
/** When the node is freed, before the requests that hold walks are. */
void stele_partitions_abandon_walks(struct stele_shard *shard);
/** Frees every partition of the node without touching a file. No shard runs, and all sessions are freed. */
void stele_partitions_free(struct stele_node_context *node);
/** After stele_partitions_free, before stele_shard_deinit. */
void stele_partitions_deinit(struct stele_shard *shard);

/** Starts the shard's timers for retention, producer expiry and file checks. */
void stele_shard_begin_rounds(struct stele_shard *shard);
/** Takes over the shard's `next_nodes`, if there are any. */
void stele_shard_take_nodes(struct stele_shard *shard);
/** Stops fetchers and timers, and hurries what waits. */
void stele_partitions_stop(struct stele_shard *shard);
/** After stop: does nothing while work is still under way. Otherwise closes every log, and then continues the shard's
 * `stop_visit`. */
void stele_partitions_close(struct stele_shard *shard);
/** Takes the replicas of a failed log directory offline. */
void stele_partitions_fail_dir(struct stele_shard *shard, int dir);
/** A log directory became full or low on space, or has room again. */
void stele_partitions_space_changed(struct stele_shard *shard);

/** The checkpoint entries of the shard's logs. Free them with stele_log_points_free. NULL: no memory. */
STELE_MUST_CHECK struct stele_log_points *stele_partitions_points(struct stele_shard *shard, int *out_count);
/** Resets a checkpoint entry and sets its partition and directory. */
void stele_points_name(struct stele_log_points *points, const char *topic, int32_t number, int dir);
/** Sets the offsets of a checkpoint entry from an open log. */
void stele_points_take(struct stele_log_points *points, const struct stele_log *log);

/** A partition as metrics and DescribeLogDirs show it. The pointers are valid during the visit only. */
struct stele_partition_status {
    struct stele_partition_key key;
    const char *topic;
    int dir;
    enum stele_partition_life state;
    const struct stele_log *log; /* NULL: not open */
    bool is_damaged;
    int64_t produce_waiters, fetch_waiters;
    const struct stele_partition_state *assignment; /* as the metadata last said */
    const struct stele_leader *leader;              /* NULL: this replica does not lead */
    int32_t fetches_from;                           /* a node id, or STELE_NO_NODE */
    int64_t leader_end_offset;                      /* as that node last reported it; -1: not known */
    int copy_dir;                                   /* the log directory that it is being copied to; -1: none */
    int64_t copy_bytes, copy_end_offset;
    const struct stele_clean_choice *cleaning; /* as of the cleaner's last check; NULL: not open, or not compacted */
    bool is_cleaning, is_clean_queued, is_uncleanable;
    bool is_blocked;                     /* it leads and has an open transaction */
    struct stele_producer_entry blocker; /* the oldest one's producer */
    int64_t blocked_ms;                  /* and its age */
    bool has_tier;                       /* it is open, and tiered or backed up */
    struct stele_tier_status tier;
};
struct stele_active_producer stele_active_producer_of(const struct stele_producer_entry *entry);

/** Lives in the caller's memory, beside a visit (node/core/visit.h) that `waits` and is not parallel. */
struct stele_status_walk {
    struct stele_partition_walk walk;
    struct stele_visit *visit;
    void (*each)(void *arg, const struct stele_partition_status *status);
    void *arg;
};
/** Calls `each` for the shard's partitions, in slices, and then continues the visit. */
void stele_partitions_visit(struct stele_status_walk *walk, struct stele_visit *visit, struct stele_shard *shard,
                            void (*each)(void *arg, const struct stele_partition_status *status), void *arg);

#endif
