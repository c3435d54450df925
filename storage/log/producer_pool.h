/* The producers of all logs of one shard, in the order in which the budget for producers evicts them (base/budget.h).
 *
 * A producer enters that order when the high watermark passes its last batch, and leaves it with its next batch. So a
 * producer with an uncommitted batch or an open transaction is not evicted. The longest idle producer goes first, but
 * one that has written repeatedly counts as less idle than it is, so that a flood of short-lived producers evicts only
 * its own kind. The classes are derived from the batches, so every replica arrives at the same ones. The retry of an
 * evicted producer is still recognized (evicted.h). Open transactions are pinned in the budget.
 *
 * A log that is in no pool, as during recovery, limits itself: while the node exceeds its budget by the budget's scale,
 * the log evicts its own producers, by class and then by offset, down to a sixteenth of that scale. */
#ifndef STELE_STORAGE_PRODUCER_POOL_H
#define STELE_STORAGE_PRODUCER_POOL_H

#include "base/env.h"
#include "base/list.h"

struct stele_producers;

enum stele_producer_class {
    STELE_PRODUCER_ONE_SHOT, /* only its first batch was seen */
    STELE_PRODUCER_REPEATED, /* counts as 1 minute less idle */
    STELE_PRODUCER_STEADY,   /* the timestamps of its batches span a second; counts as 5 minutes less idle */
    STELE_PRODUCER_CLASSES
};

/** What an open transaction is taken to need in a partition beside its producer: the leader's slot, and table buckets.
 */
enum { STELE_OPEN_TXN_EXTRA_BYTES = 128 };

/** Belongs to its shard. Other shards may read the atomic fields. */
struct stele_producer_pool {
    struct stele_env *env;
    int64_t window_ms; /* STELE_RETRY_WINDOW_MS; the owner may change it before it adds a log */
    struct stele_list idle[STELE_PRODUCER_CLASSES]; /* longest idle first */
    int64_t added;                                  /* producers that entered; the owner may reset it */
    int64_t shed;                      /* evicted by logs while they were outside the pool; the owner may reset it */
    _Atomic int64_t bytes;             /* of its logs' producer state */
    _Atomic int64_t uncommitted_bytes; /* the part of `bytes` that waits for a high watermark or a marker */
    _Atomic int64_t open_count, open_bytes; /* the part of that which waits for a marker */
    _Atomic int64_t next_rank_ms;           /* of the next producer to evict, lowest first; INT64_MAX: there is none */
};

void stele_producer_pool_init(struct stele_producer_pool *pool, struct stele_env *env);
/** Evicts the next producer in O(1), amortized. next_rank_ms must not be INT64_MAX. */
void stele_producer_pool_evict(struct stele_producer_pool *pool);

/** Adds a log's producers, which count as having written just now. From here on the table belongs to the pool's shard.
 * Freeing the table takes it out again. */
void stele_producers_join(struct stele_producers *producers, struct stele_producer_pool *pool);
/** How many producers of a log in a pool have an open transaction. */
int64_t stele_producers_open_count(const struct stele_producers *producers);
/** How many of the others wait for the high watermark. */
int64_t stele_producers_waiting_count(const struct stele_producers *producers);
/** Lets the pool evict those too. */
void stele_producers_unprotect(struct stele_producers *producers);

#endif
