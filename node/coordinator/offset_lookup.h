/* Serves OffsetLag: finds the high watermark of partitions that this node leads, and the time of the first record
 * to consume at an offset. Markers, aborted records and compacted gaps are passed over. It visits the data shards in
 * turn and reads one partition at a time, so its memory does not grow with the request. */
#ifndef STELE_NODE_COORDINATOR_OFFSET_LOOKUP_H
#define STELE_NODE_COORDINATOR_OFFSET_LOOKUP_H

#include "node/partition/operation.h"

enum { STELE_OFFSET_LOOKUP_MAX = 10000 }; /* partitions in one request */

/** Lives in the caller's memory until `done`. */
struct stele_offset_lookup {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    const struct stele_offset_lag_partition *partitions;
    struct stele_offset_lag_result *results; /* one per partition */
    size_t count;
    void (*done)(struct stele_offset_lookup *lookup); /* on `home`, never from inside begin */

    /* Private. */
    struct stele_shard *shard;
    size_t next;
    struct stele_lookup_position { /* in the partition `next` */
        int64_t offset;            /* no record is left between the requested offset and this one */
        int reads;
        bool checks_aborts; /* the batch there is of a transaction that has ended */
    } at;
    bool is_submitting, is_reading;
    struct stele_read_op read;
    struct stele_task task;
};

void stele_offset_lookup_begin(struct stele_offset_lookup *lookup);
/** When the node is freed. Also safe on a lookup that has ended or never began. */
void stele_offset_lookup_drop(struct stele_offset_lookup *lookup);

#endif
