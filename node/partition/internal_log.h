/* What a coordinator needs to know about a partition of an internal topic. It reads and writes with the operations of
 * operation.h, and hears of leadership through stele_shard_partition_changed. */
#ifndef STELE_NODE_PARTITION_INTERNAL_LOG_H
#define STELE_NODE_PARTITION_INTERNAL_LOG_H

#include "node/core/shard.h"
#include "storage/log/producer_state.h"

struct stele_internal_log {
    int32_t leader_epoch;  /* -1: this node does not lead the partition, or is stranded; the rest is zero */
    int32_t unclean_epoch; /* no unclean election began a later leader epoch */
    int64_t start_offset, end_offset;
    int64_t gaps_below;    /* from here on offsets are consecutive */
    int64_t rewrites;      /* changes when stored batches are removed or replaced */
    bool is_under_min_isr; /* the high watermark stands still */
    bool is_disk_full;     /* this replica's, or that of a follower which min.insync.replicas needs */
};

/** On the partition's shard. */
struct stele_internal_log stele_internal_log_of(const struct stele_shard *shard, const struct stele_partition_key *key);

/** Whether this shard has the partition, and its topic has that name. */
bool stele_internal_log_is_of(const struct stele_shard *shard, const struct stele_partition_key *key,
                              const char *topic);

/** As stele_producers_get. A log that is not open knows no producer. */
struct stele_producer_entry stele_internal_log_producer(const struct stele_shard *shard,
                                                        const struct stele_partition_key *key, int64_t producer_id);

/** While a log is held, the cleaner replaces none of its segments. Does nothing if the partition is gone. */
void stele_internal_log_hold(struct stele_shard *shard, const struct stele_partition_key *key, bool is_held);

#endif
