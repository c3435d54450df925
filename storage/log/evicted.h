/* Where a log has the last batches of the producers whose state was evicted, so that it can still tell their retries
 * from first attempts (log_retry.c). It takes a fixed amount of memory, however many producers there are.
 *
 * Invariants
 *  1. An evicted producer whose last batch was committed in the last STELE_RETRY_WINDOW_MS is in a span: its id is
 *     among the span's ids, and that batch ends among the span's offsets.
 *  2. Spans are in order of their ids, which do not overlap. A span may also cover ids that were never evicted.
 *  3. In a tiered log, 1 holds only for the batches from unseen_below on. The others are in the bucket, from which
 *     the leader adds their spans (node/partition/partition_recall.h).
 *
 * A producer snapshot stores each span as two entries after those of the producers. Their ids are the highest that
 * there are, their epoch and sequence are -1, and their timestamps are negative. So Kafka and older releases take them
 * for producers that have expired. last_offset and the complement of the timestamp hold the span's first offset and
 * id, and then its last. One more such entry before them holds unseen_below. */
#ifndef STELE_STORAGE_EVICTED_H
#define STELE_STORAGE_EVICTED_H

#include "storage/log/producer_state.h"

enum {
    STELE_RETRY_WINDOW_MS = 300000,
    STELE_EVICTED_SPANS_MAX = 32,
    STELE_EVICTED_SPAN_ENTRIES = 2,
    STELE_RETRY_SEARCHES_MAX = 64
};

struct stele_evicted_span {
    int64_t first_id, last_id, first_offset, last_offset;
};

/** How far the search for a retried batch has come. */
struct stele_retry_search {
    int64_t producer_id;
    int32_t sequence;
    int16_t epoch;
    int16_t passes;     /* since a later batch was met; at least 1 after the first */
    int64_t below;      /* the batch is not stored at or above this offset */
    int32_t later;      /* how many later batches of the producer were met */
    bool is_fenced;     /* one of them has a later epoch */
    int64_t expires_ms; /* monotonic; 0: the slot is free */
};

/** All zeros is an empty one. */
struct stele_evicted {
    struct stele_evicted_span *many; /* NULL until there are two spans, or if there was no memory */
    struct stele_evicted_span one;
    int count;
    bool is_tiered;                      /* the log is or was tiered; survives a clear */
    int64_t unseen_below;                /* the producer state began there, without a snapshot */
    int64_t window_offset;               /* the batches below it are older than the window */
    int64_t next_offset, next_ms;        /* what window_offset becomes at that monotonic time */
    struct stele_retry_search *searches; /* STELE_RETRY_SEARCHES_MAX of them; may be NULL */
};

void stele_evicted_clear(struct stele_evicted *evicted, struct stele_mem *mem);
/** Notes an evicted producer, or a span of them. It cannot fail: without memory, it merges spans. */
void stele_evicted_add(struct stele_evicted *evicted, struct stele_mem *mem, struct stele_evicted_span span);
/** Forgets what has left the window. It keeps more than it must if it is called rarely. */
void stele_evicted_age(struct stele_evicted *evicted, struct stele_mem *mem, int64_t now_ms, int64_t window_ms,
                       int64_t high_watermark);
/** NULL: the producer was not evicted. The span is valid until the next change. */
const struct stele_evicted_span *stele_evicted_find(const struct stele_evicted *evicted, int64_t producer_id);
/** Whether a tiered log may have recent batches that neither its producers nor the spans account for. */
bool stele_evicted_has_unseen(const struct stele_evicted *evicted);
/** The lowest offset of any span; INT64_MAX: there is none. */
int64_t stele_evicted_first_offset(const struct stele_evicted *evicted);

/** Replaces `*search` by the saved search for the same batch, if there is one, and frees its slot. */
void stele_evicted_resume(struct stele_evicted *evicted, struct stele_retry_search *search);
/** Saves an unfinished search for a few seconds, if there is a slot. One that is in use is never replaced, so searches
 * do not keep each other from finishing. */
void stele_evicted_suspend(struct stele_evicted *evicted, struct stele_mem *mem,
                           const struct stele_retry_search *search, int64_t now_ms);
/** Drops the saved searches of a producer, which is about to write above them. */
void stele_evicted_cancel(struct stele_evicted *evicted, int64_t producer_id);

/** How many entries a snapshot has after those of the producers. */
int stele_evicted_entry_count(const struct stele_evicted *evicted);
struct stele_producer_entry stele_evicted_entry(const struct stele_evicted *evicted, int index);
/** Whether a snapshot's entry is one of those. */
bool stele_evicted_is_entry(const struct stele_producer_entry *entry);
/** Takes such entries in their order. `partial` keeps the span between the calls, and starts as all zeros. */
void stele_evicted_load(struct stele_evicted *evicted, struct stele_mem *mem, const struct stele_producer_entry *entry,
                        struct stele_evicted_span *partial);

#endif
