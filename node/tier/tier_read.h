/* Reads in the part of a log that only the bucket has. After WAITING, call again when the
 * cache reports a change. */
#ifndef STELE_NODE_TIER_TIER_READ_H
#define STELE_NODE_TIER_TIER_READ_H

#include "node/tier/tier_cache.h"
#include "storage/log/log.h"

struct stele_tier_read {
    int64_t offset;
    size_t max_bytes;   /* the first batch is returned whatever its size */
    bool hides_resets;  /* leave out a PRODUCER_RESET, as batches without records always are */
    bool wants_aborted; /* for read_committed */
};

struct stele_tier_records {
    struct stele_buf *buf; /* a reference that the caller owns */
    size_t pos, bytes;     /* whole batches in it */
    int32_t first_bytes;
    int64_t base_offset;               /* of the first batch */
    struct stele_aborted_txn *aborted; /* tag LOG; the caller frees it */
    size_t aborted_count;
};

/** `*out` is set with READY. NONE: the chain has no record from that offset on. */
enum stele_tier_outcome stele_tier_read(struct stele_tier_cache *cache, struct stele_mem *mem,
                                        const struct stele_tier_chain *chain, const struct stele_tier_read *read,
                                        struct stele_tier_records *out);

/** Shows `see` the batches of a ready place as far as they begin below `below`, and reads earlier blocks ahead. Returns
 * the offset from which those batches cover the chain. */
int64_t stele_tier_walk_back(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                             const struct stele_tier_place *place, int64_t below,
                             void (*see)(void *arg, const struct stele_batch_header *header), void *arg);

#endif
