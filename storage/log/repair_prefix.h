/* Replaces the first segments of a damaged log with the records of one other replica.
 *
 * Replicas compact independently, so a cleaned range cannot be patched: a less cleaned peer would restore a value whose
 * tombstone is gone here, and a more cleaned peer would omit a tombstone whose value is still here. The copy therefore
 * runs from the log start offset to a segment boundary at or above the damage and both replicas' gaps_below.
 *
 * The copy is a swap (storage/log/swap.h), so the log keeps all its records until the new ones are durable. The caller
 * alternates take and write until the copy is complete, finishes or cancels `swap`, and steps it to its end. After a
 * commit it reopens the log, which rebuilds the leader epochs and the producer state. */
#ifndef STELE_STORAGE_REPAIR_PREFIX_H
#define STELE_STORAGE_REPAIR_PREFIX_H

#include "storage/log/swap.h"

/** An empty file that makes the next recovery scan the whole log. Recovery removes it. */
#define STELE_RESCAN_FILE "stele-rescan"

struct stele_prefix {
    struct stele_swap *swap;
    struct stele_env *env;
    const char *dir; /* the log's */

    int64_t start_offset; /* the log start offset when the copy began */
    int64_t end_offset;   /* base of the first segment that is kept */
    int64_t next_offset;  /* to be fetched next; end_offset when the copy is complete */
    int64_t gaps_below;   /* the peer's highest so far: the records that supersede the missing ones are below it */
    int32_t last_epoch;   /* of the last batch taken; -1: none */
    int32_t epoch_min;    /* of a batch that ends at end_offset; -1: not known */
    int32_t epoch_max;    /* of any batch; -1: not known */
    int64_t copied_bytes;
};

/** Begins the copy for a log with at least one damaged range. Rolls the log if no segment starts late enough. Errors:
 * OFFSET_NOT_AVAILABLE (flush the log, then call again), those of stele_log_roll and stele_swap_begin. The offsets in
 * `prefix` are set in any case. */
STELE_MUST_CHECK enum stele_err stele_prefix_begin(struct stele_prefix *prefix, struct stele_log *log,
                                                   int64_t peer_gaps_below);

/** Takes the response to a fetch at next_offset, and advances next_offset. The first `*out_bytes` are to be written;
 * that is none if the peer has no more batches below end_offset. Errors, with nothing taken: CORRUPT_MESSAGE (no valid
 * header, or no whole batch), OFFSET_OUT_OF_RANGE (offsets or epochs do not match this log). */
STELE_MUST_CHECK enum stele_err stele_prefix_take(struct stele_prefix *prefix, int64_t peer_gaps_below,
                                                  const uint8_t *bytes, size_t count, size_t *out_bytes);
bool stele_prefix_is_complete(const struct stele_prefix *prefix);
/** Writes what was taken (job). Call it after every take. Errors: those of stele_swap_append. */
STELE_MUST_CHECK enum stele_err stele_prefix_write(const struct stele_prefix *prefix, const uint8_t *bytes,
                                                   size_t count);
/** For recovery, after it has scanned the whole log: writes the leader epochs, then removes STELE_RESCAN_FILE. Errors:
 * IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_prefix_rescanned(const struct stele_log *log);

#endif
