/* What a pass of the cleaner knows about producers and transactions. It is copied from the log, and then belongs to
 * the pass's jobs: the producers when the pass begins, the aborted transactions when it meets a transactional batch. */
#ifndef STELE_STORAGE_CLEAN_PRODUCERS_H
#define STELE_STORAGE_CLEAN_PRODUCERS_H

#include "storage/log/log_aborted.h"

struct stele_clean_producer {
    int64_t producer_id, last_offset; /* of its last data batch; -1: none in its present epoch */
    int16_t producer_epoch;
    /* A truncation or a power loss may still take its last batch. Then last_offset is that of its last batch in the
     * dirty range instead, and while none is known there, all its batches stay. */
    bool is_unsettled;
};

struct stele_clean_producers {
    struct stele_mem *mem;
    struct stele_clean_producer *known; /* by producer id */
    struct stele_aborted_txn *aborted;  /* after sort: by producer id, then offset */
    int64_t *open;                      /* ascending ids of the producers with data since their last marker */
    size_t known_count, aborted_count, open_count;
    size_t aborted_capacity, open_capacity;
    int64_t expired_through_ms; /* an unknown producer with a later timestamp may have been evicted */
    int64_t evicted_from;       /* a batch of one that ends at or above this offset may still be retried */
    int64_t end_offset;         /* of the pass: a segment's base */
    int64_t markers_end;        /* after the last marker of those in `aborted` that begin below end_offset */
    int64_t synced_end;         /* a power loss may take a marker from this offset on */
    int64_t copied_end;         /* `aborted` has the entries of the segments that begin below it */
    bool has_aborted;           /* it has all */
    bool is_sorted;
    struct stele_aborted_txn undecided; /* deleted offsets where transactions of any producer may have lost markers */
};

/** Copies the log's producers. Errors, with a text: NO_MEMORY. deinit is due in any case. */
STELE_MUST_CHECK enum stele_err stele_clean_producers_init(struct stele_clean_producers *producers,
                                                           struct stele_log *log, int64_t end_offset,
                                                           struct stele_error *error);
/** Copies the aborted transactions that begin below `end_offset`. Unless `*out_check_base` is -1, check that segment
 * and call it again. Errors: as stele_log_list_aborted. */
STELE_MUST_CHECK enum stele_err stele_clean_producers_copy_aborted(struct stele_clean_producers *producers,
                                                                   struct stele_log *log, int64_t *out_check_base);
void stele_clean_producers_deinit(struct stele_clean_producers *producers);
/** Due before stele_clean_producers_aborted; in a job, because there may be many. */
void stele_clean_producers_sort(struct stele_clean_producers *producers);

/** To be called for each batch that is read for the map. */
void stele_clean_producers_see(struct stele_clean_producers *producers, const struct stele_batch_header *header);

/** The aborted transaction to which this data batch or marker belongs, or NULL. A data batch in `undecided` counts as
 * aborted: without its marker, a replay would find its transaction open. */
const struct stele_aborted_txn *stele_clean_producers_aborted(const struct stele_clean_producers *producers,
                                                              const struct stele_batch_header *header);
/** Whether a replica needs this batch to rebuild its producer's epoch and sequence. */
bool stele_clean_producers_is_last(const struct stele_clean_producers *producers,
                                   const struct stele_batch_header *header);

/** Whether this data batch of the aborted `txn` is the one from which a replica learns that the transaction is open,
 * should a power loss take the marker. Ask before stele_clean_producers_set_open. */
bool stele_clean_producers_may_reopen(const struct stele_clean_producers *producers,
                                      const struct stele_aborted_txn *txn, const struct stele_batch_header *header);

/** Whether a transactional data batch of the producer was seen since its last marker. */
bool stele_clean_producers_is_open(const struct stele_clean_producers *producers, int64_t producer_id);
/** To be called for each transactional data batch (true) and each marker (false), in offset order. Errors: NO_MEMORY.
 */
STELE_MUST_CHECK enum stele_err stele_clean_producers_set_open(struct stele_clean_producers *producers,
                                                               int64_t producer_id, bool is_open);

#endif
