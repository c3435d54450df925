/* Crash-safe replacement of a run of sealed segments, for the cleaner.
 *
 *   loop  stele_swap_begin
 *   jobs  stele_swap_append and stele_swap_add_aborted, any number of times
 *   loop  stele_swap_finish or stele_swap_cancel
 *   then  stele_swap_step on the loop and stele_swap_work in a job, until step returns DONE
 *   loop  stele_swap_end
 *
 * The new files are written as *.cleaned, synced, and renamed to *.swap. The write of the compaction state that lists
 * them is the commit: recovery completes the swap after it, and discards the files before it. The loop then renames
 * the old files to *.deleted and the new ones into place, and a last job unlinks the old ones. A slice of an old file
 * stays readable until it is released.
 *
 * A log has one swap at a time, and one job of a swap runs at a time. From begin to end, retention deletes nothing, and
 * a truncation below `end_offset`, a restart and a close return EXISTS. So the source segments stay as they are. Other
 * calls are unaffected. Replicas derive leader epochs from batches, so keep the first and the last batch of each epoch,
 * if only as empty batches. */
#ifndef STELE_STORAGE_SWAP_H
#define STELE_STORAGE_SWAP_H

#include "storage/log/log_compaction.h"

struct stele_swap;

/** The loop renames five files for each source, so the cleaner merges no more than these at a time. */
enum { STELE_SWAP_SOURCES_MAX = 256 };

struct stele_swap_range {
    int64_t base_offset; /* of the first source segment */
    int64_t end_offset;  /* base of the segment after the last source; at most the recovery point */
};

/** Touches no file. Errors: EXISTS (the log has a swap), INVALID_ARGUMENT (the range is not as described above),
 * DAMAGED_RANGE (it holds damage), OFFLINE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_swap_begin(struct stele_log *log, const struct stele_swap_range *range,
                                                 struct stele_swap **out_swap);

/** Writes whole batches, ascending and inside the range, and indexes them (job). A further segment is started only
 * where one cannot hold them. After an error the swap can only be cancelled. Errors: CORRUPT_MESSAGE,
 * OFFSET_OUT_OF_RANGE (wrong order, or outside the range), IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_swap_append(struct stele_swap *swap, const uint8_t *batches, size_t count);
/** Adds an aborted transaction (job), in the order of the markers. Call it once its marker has been appended. Errors:
 * INVALID_ARGUMENT (wrong order), IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_swap_add_aborted(struct stele_swap *swap, const struct stele_aborted_txn *txn);

/** All batches are appended; none is fine too. The commit raises gaps_below to `end_offset`, and both offsets of the
 * state to the values given here (0: no change). */
void stele_swap_finish(struct stele_swap *swap, int64_t gaps_below, int64_t tombstone_horizon);
/** Gives the swap up, at any time when none of its jobs runs. No effect once it is committed. */
void stele_swap_cancel(struct stele_swap *swap);

enum stele_swap_next {
    STELE_SWAP_WORK, /* run stele_swap_work in a job, then step again */
    STELE_SWAP_WAIT, /* another write of the compaction state is under way: step again after it */
    STELE_SWAP_DONE, /* call stele_swap_end */
};
enum stele_swap_next stele_swap_step(struct stele_swap *swap);
void stele_swap_work(struct stele_swap *swap);

/** Frees the swap. OK: the log has the new segments. It may also be called before DONE if no job runs; recovery then
 * deals with the files, and a log whose swap was committed but not installed is FAILED. Errors, with the log unchanged:
 * CLOSED (cancelled), DAMAGED_RANGE (found meanwhile), those of append. Ask stele_log_is_failed after any error. */
STELE_MUST_CHECK enum stele_err stele_swap_end(struct stele_swap *swap);

#endif
