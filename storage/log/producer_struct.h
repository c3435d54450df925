/* The inside of a log's producer state, shared by producer_state.c and producer_pool.c.
 *
 * Invariants
 *  1. Producers lie in a hash table by id. A producer's batches are all of its epoch, oldest first, at most 5.
 *  2. A producer is in the open list exactly when it has an open transaction; the list is in order of first offsets.
 *  3. done holds the transactions that ended at or above the high watermark, in order of their markers.
 *  4. In a pool, every other producer is in the uncommitted list, which is in order of offsets, or in an idle list of
 *     the pool. Outside a pool it is in no list. */
#ifndef STELE_STORAGE_PRODUCER_STRUCT_H
#define STELE_STORAGE_PRODUCER_STRUCT_H

#include "storage/log/evicted.h"
#include "storage/log/producer_pool.h"
#include "storage/log/producer_state.h"

#include <string.h>

/* uthash takes its memory from the table's owner, which is in scope as `producers`. */
#define uthash_malloc(bytes) stele_producers__alloc(producers, (bytes))
#define uthash_free(ptr, bytes) stele_producers__free(producers, (ptr), (bytes))
#define HASH_NONFATAL_OOM 1
#define uthash_nonfatal_oom(element) (has_no_memory = true)
#define uthash_bzero(ptr, bytes) memset((ptr), 0, (bytes))
#include <uthash.h>

enum { STELE_PRODUCER_BATCHES_MAX = 5 };

struct stele_producer_batch {
    int64_t last_offset, timestamp;
    int32_t last_sequence, offset_delta;
};

struct stele_known_producer {
    int64_t id;
    struct stele_producers *owner;
    int64_t first_timestamp, last_timestamp;
    int64_t txn_first_offset; /* -1: no open transaction */
    int64_t offset;           /* of its last batch or marker */
    union {
        int64_t rank_ms;       /* in an idle list: monotonic time at which it entered, plus the credit of its class */
        int64_t txn_timestamp; /* in the open list */
    };
    struct stele_producer_batch batches[STELE_PRODUCER_BATCHES_MAX];
    int32_t coordinator_epoch;
    enum stele_producer_class class;
    int16_t epoch;
    uint8_t batch_count;
    bool lacks_batches;  /* of its epoch, before the first of `batches`: a snapshot holds only one, or it was evicted */
    bool has_committed;  /* the last of its transactions that ended here. False if unknown: a snapshot does not say */
    bool is_new;         /* reserved, not yet applied */
    bool is_uncommitted; /* it is in that list, or in a pool and in the open list */
    bool is_pinned;      /* it is in a pool and in the open list */
    struct stele_list link;
    UT_hash_handle hh;
};

struct stele_producers {
    struct stele_mem *mem;
    int64_t expiration_ms;
    int64_t expired_through_ms; /* the highest timestamp that was found too old; INT64_MIN: none */
    struct stele_known_producer *table;
    struct stele_list open, uncommitted;
    struct stele_completed_txn *done;
    int done_count, done_capacity;
    int64_t map_end, high_watermark;
    int32_t leader_epoch;             /* the last that was entered or resumed; at least 0 */
    int64_t hidden_markers_end;       /* the offset of the loaded snapshot, if a marker came before it; otherwise 0 */
    struct stele_producer_pool *pool; /* NULL: none */
    int64_t bytes;                    /* with the tag PRODUCERS */
    int64_t uncommitted_count, open_count; /* in a pool; the second is a part of the first */
    struct stele_evicted evicted;
    int64_t shed;       /* evicted outside a pool */
    int64_t shed_floor; /* bytes up to which that is not tried again, because only open transactions were left */
};

/* producer_state.c */

void stele_producers__remove(struct stele_known_producer *producer);
/** Sorts the table in place, without memory, and returns its first producer. The order is no part of the state. */
struct stele_known_producer *stele_producers__sort(const struct stele_producers *producers,
                                                   int (*compare)(const struct stele_known_producer *a,
                                                                  const struct stele_known_producer *b));

/* producer_pool.c */

/** Zeroed memory that counts for the table and its pool. NULL: there is none. */
STELE_MUST_CHECK void *stele_producers__alloc(struct stele_producers *producers, size_t bytes);
void stele_producers__free(struct stele_producers *producers, void *block, size_t bytes);
/** Takes a producer out of whichever list it is in. */
void stele_producers__unlink(struct stele_known_producer *producer);
/** The producer, which has no open transaction, has written the log's last batch or is about to. */
void stele_producers__touch(struct stele_known_producer *producer);
/** The producer has entered the open list: it counts as uncommitted until it is unlinked. */
void stele_producers__protect(struct stele_known_producer *producer);
/** Whether, in a pool, its last batch is uncommitted, or was committed or loaded within both the retry window and the
 * expiration time. That goes by the monotonic clock, because a new batch may have old timestamps. */
bool stele_producers__may_retry(const struct stele_known_producer *producer);
/** Lets an idle log forget the evicted producers that can no longer retry. */
void stele_producers__age(struct stele_producers *producers);
/** The high watermark has changed. */
void stele_producers__commit(struct stele_producers *producers);
/** Before a producer is added: a table outside a pool limits itself. No reservation may be outstanding. */
void stele_producers__shed(struct stele_producers *producers);

#endif
