/* The one rule for which batch may follow which. Append, reads, recovery, verification and salvage all use it. */
#ifndef STELE_STORAGE_BATCH_ORDER_H
#define STELE_STORAGE_BATCH_ORDER_H

#include "proto/record_batch.h"

/** What precedes a batch. */
struct stele_batch_order {
    int64_t next_offset; /* after the previous batch, or the segment's base offset */
    int64_t gaps_below;  /* offsets below it may be missing */
    int32_t epoch;       /* leader epoch of the previous batch; -1: not known, or not to be checked */
};

enum stele_batch_place {
    STELE_BATCH_FOLLOWS,
    STELE_BATCH_OVERLAPS,   /* it starts below next_offset */
    STELE_BATCH_LEAVES_GAP, /* an offset at or above gaps_below is missing before it */
    STELE_BATCH_OLDER_EPOCH,
};

static inline enum stele_batch_place stele_batch_place(const struct stele_batch_order *order,
                                                       const struct stele_batch_header *header)
{
    if (header->base_offset < order->next_offset)
        return STELE_BATCH_OVERLAPS;
    if (header->base_offset > order->next_offset && header->base_offset > order->gaps_below)
        return STELE_BATCH_LEAVES_GAP;
    if (header->partition_leader_epoch >= 0 && header->partition_leader_epoch < order->epoch)
        return STELE_BATCH_OLDER_EPOCH;
    return STELE_BATCH_FOLLOWS;
}

/** In a topic's log, the only control batch without a producer is a promotion's PRODUCER_RESET. */
static inline bool stele_batch_is_reset(const struct stele_batch_header *header)
{
    return (header->attributes & STELE_BATCH_CONTROL) != 0 && header->producer_id == STELE_NO_PRODUCER_ID &&
           header->length + STELE_BATCH_PREFIX_BYTES == STELE_MARKER_BYTES;
}

/** The offset of the batch that is nearest to `offset`. */
static inline int64_t stele_batch_offset_near(const struct stele_batch_header *header, int64_t offset)
{
    return stele_max_i64(header->base_offset, stele_min_i64(offset, stele_batch_last_offset(header)));
}

#endif
