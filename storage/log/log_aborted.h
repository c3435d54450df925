/* The aborted transactions of a log, for read_committed readers and the cleaner.
 *
 * A .txnindex has no checksum, and a missing one looks like a segment without aborts. So a file is only a copy: entries
 * count when they were derived from the batches, by an append, by recovery or by a check: in this process, or in an
 * earlier one that left their CRC in the manifest. A check reads a segment in jobs, and replaces the file if that is
 * wrong. A log is checked only once it is known to have transactions.
 *
 * Invariants
 *  1. No entry is used whose marker is below its index's `checked_from`.
 *  2. A transaction that is open where a damaged range begins may have lost its marker there. Its records are withheld.
 *  3. A read needs the entries of one segment in memory. Of later segments it needs only what eviction keeps. */
#ifndef STELE_STORAGE_LOG_ABORTED_H
#define STELE_STORAGE_LOG_ABORTED_H

#include "storage/log/log.h"

/** Aborted transactions in the order of their markers, in memory of tag LOG that the caller frees. */
struct stele_aborted_list {
    struct stele_aborted_txn *txns;
    size_t count;
    int64_t check_base; /* unless -1, the list is empty and says nothing: check this segment, then ask again */
};

/** What a read_committed reader of `slice`, which was read at `offset`, needs. Reads no transaction index. Errors:
 * DAMAGED_RANGE (the slice reaches into stele_log_undecided), IO, OFFLINE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_list_aborted(struct stele_log *log, int64_t offset,
                                                       const struct stele_slice *slice, struct stele_aborted_list *out);
/** The same for all batches of the segment that holds `offset`. With `is_own`, only those whose markers are in that
 * segment. Without, only those whose markers are in later ones. A range of invariant 2 below the log start offset is no
 * error, because no refetch would end it. */
STELE_MUST_CHECK enum stele_err stele_log_segment_aborted(struct stele_log *log, int64_t offset, bool is_own,
                                                          struct stele_aborted_list *out);

/** The first range of invariant 2 that ends after `offset`, as far as checks have found them. It reaches to the end of
 * the damage. False: there is none. */
bool stele_log_undecided(const struct stele_log *log, int64_t offset, int64_t *out_first, int64_t *out_end);

/* A check of one segment: new, then step on the loop and work in a job while step returns true, then end. The log may
 * change in any way in between. If the entries are already known, it only reads the file and compares its CRC. */
struct stele_txn_check;
/** One job reads about `step_bytes`. NULL: no memory. */
STELE_MUST_CHECK struct stele_txn_check *stele_txn_check_new(struct stele_log *log, int64_t segment_base,
                                                             int64_t step_bytes);
/** May record damage, and blocks to replace a wrong file. */
bool stele_txn_check_step(struct stele_log *log, struct stele_txn_check *check);
/** Returns the bytes that it read. */
int64_t stele_txn_check_work(struct stele_txn_check *check);
/** Whether it has found a wrong file. */
bool stele_txn_check_has_rebuilt(const struct stele_txn_check *check);
/** Frees it, at any time when no job runs. NULL is fine. OK also if a truncation or a swap has voided it. Errors: IO,
 * OFFLINE, NO_MEMORY, NO_SPACE. */
enum stele_err stele_txn_check_end(struct stele_txn_check *check);

#endif
