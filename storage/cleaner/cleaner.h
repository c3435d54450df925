/* Log compaction: when to clean a log, and one pass of the cleaner over it.
 *
 * A pass maps the keys of the dirty range, rewrites the sealed segments up to the end of that range without the records
 * that a later record of the same key supersedes, and then raises the log's cleaned-through offset.
 *
 * Invariants
 *  1. The latest committed record of each key stays at its offset, unless it is a tombstone that invariant 2 releases.
 *  2. A tombstone is removed only when the delete horizon in its batch has passed on a trusted clock, and its offset is
 *     below both the caller's tombstone_horizon and the offset that an earlier, finished pass has cleaned through. The
 *     older values of its key are durably gone by then, so no crash between two swaps brings the key back.
 *  3. These batches stay, empty if need be: the last of each known producer, the first and last of each leader epoch,
 *     and the last of each segment that the cleaner writes.
 *  4. If the replacement of a segment does not fit on the disk, the pass goes on with the later segments, which may
 *     free the space. Such a pass is incomplete: it sets no delete horizon and does not raise the
 *     cleaned-through offset.
 *  5. A pass that fails or is cancelled leaves a valid log. Segments that it has already replaced stay replaced.
 *  6. The caller syncs an ABORT marker before the pass removes its records. If a power loss took the marker, a producer
 *     snapshot would reopen a transaction that the replicas which copy this log do not know, and so cannot abort.
 *     A caller that cannot wait for the sync uses stele_cleaner_set_synced. */
#ifndef STELE_STORAGE_CLEANER_H
#define STELE_STORAGE_CLEANER_H

#include "storage/log/log.h"

/** What the cleaner cannot learn from the log. */
struct stele_clean_input {
    int64_t wall_ms;           /* Unix time */
    bool is_clock_trusted;     /* false: no rule that depends on wall_ms applies */
    int64_t tombstone_horizon; /* every assigned replica has cleaned through this offset (exclusive) */
};

/* STELE_CLEAN_REASON(NAME, "name in JSON and metrics", "text") */
#define STELE_CLEAN_REASONS(R)                                                                                         \
    /* to clean */                                                                                                     \
    R(DIRTY_RATIO, "dirty_ratio", "the dirty ratio is above min.cleanable.dirty.ratio")                                \
    R(MAX_LAG, "max_compaction_lag", "a dirty record is older than max.compaction.lag.ms")                             \
    R(TOMBSTONES_DUE, "tombstones_due", "tombstones are older than delete.retention.ms")                               \
    /* not to clean */                                                                                                 \
    R(NOT_COMPACTED, "not_compacted", "cleanup.policy does not include compact")                                       \
    R(OFFLINE, "offline", "the log is offline or cannot be read")                                                      \
    R(DAMAGED, "damaged", "the cleaner does not pass a corrupt range; it waits for a repair")                          \
    R(NOTHING_SEALED, "nothing_sealed", "no sealed segment has dirty records; see segment.bytes and segment.ms")       \
    R(UNCOMMITTED, "uncommitted", "the next segment has uncommitted records or an open transaction")                   \
    R(UNFLUSHED, "unflushed", "the next segment is not flushed yet")                                                   \
    R(MIN_LAG, "min_compaction_lag", "dirty records are younger than min.compaction.lag.ms")                           \
    R(BELOW_RATIO, "below_dirty_ratio", "the dirty ratio is not above min.cleanable.dirty.ratio")                      \
    R(TOMBSTONES_RETAINED, "tombstones_retained", "tombstones are retained until delete.retention.ms has passed")      \
    R(TOMBSTONES_HELD, "tombstones_held", "tombstones are retained until every replica has cleaned past them")         \
    R(UNTRUSTED_CLOCK, "untrusted_clock", "the wall clock is not trusted")

enum stele_clean_reason {
#define R(name, label, text) STELE_CLEAN_##name,
    STELE_CLEAN_REASONS(R)
#undef R
        STELE_CLEAN_REASON_COUNT
};
const char *stele_clean_reason_name(enum stele_clean_reason reason);
const char *stele_clean_reason_text(enum stele_clean_reason reason);

struct stele_clean_choice {
    bool should_clean;
    enum stele_clean_reason reason;
    int64_t first_dirty_offset, first_uncleanable_offset; /* the cleanable dirty range */
    int64_t clean_bytes, dirty_bytes;                     /* of the segments before that range, and in it */
    int64_t uncleanable_bytes;                            /* of the segments after it, the active one included */
    int32_t dirty_permille;                               /* 1000 * dirty / (clean + dirty) */
    int64_t overdue_ms;                                   /* by which max.compaction.lag.ms is exceeded, or 0 */
    int64_t held_offset; /* the first tombstone that only tombstone_horizon keeps; -1: none */
    /* Unix time, later than wall_ms, at which time alone may change the choice; INT64_MAX: never. Also ask again after
     * a roll, a flush, a pass, a repair, or a change of the high watermark, the settings or the input. */
    int64_t next_ms;
};

/** Changes nothing and is linear in the number of segments. With a compaction lag set, the first call reads the
 * timestamps of each dirty segment, as retention does. */
struct stele_clean_choice stele_cleaner_choose(const struct stele_log *log, const struct stele_clean_input *input);

struct stele_clean_options {
    int64_t map_bytes_max; /* budget of the offset map; a smaller one than a few keys need counts as that much */
    int64_t step_bytes;    /* a job ends after the batch with which it has read or unpacked this much */
    int32_t load_percent;  /* how full the map's tables get: clamped to 25..87; 0 means 87 */
    int64_t
        reserve_bytes;    /* a new segment leaves so much free, or half of what was free if that is less; 0: no check */
    int32_t room_divisor; /* under a memory limit, the map takes at most this fraction of the spare room; at least 2 */
    /* If it is inside the dirty range, the keys below it are not mapped, and the pass is incomplete. On a full disk,
     * this reaches the segments beyond a full map. */
    int64_t map_from;
    bool is_incomplete; /* the pass is only to free space, whatever it achieves */
};

/** Totals of a pass so far. */
struct stele_clean_stats {
    int64_t bytes_read, bytes_written; /* file I/O, for throttling: take the difference between two steps */
    int64_t first_dirty_offset;
    int64_t end_offset; /* what the pass cleans through (exclusive); known once the map is built */
    bool is_map_full;   /* so end_offset is below first_uncleanable_offset */
    int64_t keys, map_bytes;
    int64_t bytes_before, bytes_after; /* of the segments that are done, skipped ones included */
    int64_t records_removed;           /* for any reason, the next two included */
    int64_t tombstones_removed, keyless_removed;
    int segments_replaced, segments_written, segments_skipped;
    bool is_waiting;     /* for another write of the compaction state: the next work is empty, so delay it a little */
    int64_t markers_end; /* invariant 6: sync the log up to here before the next work; 0: no need */
    int64_t corrupt_offset; /* after CORRUPT: an offset for stele_log_doubt_begin; otherwise -1 */
};

/* A pass:  begin;  while (step) { work, in a job; }  end.  All but work run on the log's loop, never during work.
 * The caller may wait as long as it likes before a work or a step.
 *
 * Appends, rolls, flushes, reads, retention and changes of settings may go on during a pass. Before the log is
 * truncated, repaired, moved, closed or freed, cancel the pass and run it to its end. One pass at a time for a log. */
struct stele_clean_pass;

/** Starts a pass over what stele_cleaner_choose finds cleanable, whether or not it says should_clean.
 * Errors, with a text in `error`: END (no segment is cleanable), CORRUPT (a transaction index), IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_cleaner_begin(struct stele_log *log, const struct stele_clean_input *input,
                                                    const struct stele_clean_options *options,
                                                    struct stele_clean_pass **out_pass, struct stele_error *error);
/** Commits the last work and plans the next. True: work is due. False: the pass is over, and end is due. */
STELE_MUST_CHECK bool stele_cleaner_step(struct stele_clean_pass *pass);
/** From the next work on, an aborted transaction keeps its first batch whole if its marker is not below `end_offset`.
 * A pass that keeps such a batch is incomplete. `end_offset` never falls from one call to the next. */
void stele_cleaner_set_synced(struct stele_clean_pass *pass, int64_t end_offset);
/** Runs in a job. It does not touch the log object. */
void stele_cleaner_work(struct stele_clean_pass *pass);
/** May also be called during work. The remaining steps only finish a swap or delete temporary files. */
void stele_cleaner_cancel(struct stele_clean_pass *pass);
/** As of the last step; may also be called during work. */
const struct stele_clean_stats *stele_cleaner_stats(const struct stele_clean_pass *pass);
/** Frees the pass and returns its result, with a text in `error` (may be NULL) that names the file and the cause.
 * Called before step has returned false (never during work), it abandons the pass as a crash would; the log must then
 * be opened again before the next pass.
 * Errors: CANCELLED; NO_SPACE (also: the pass was incomplete), NO_MEMORY (try again later); CORRUPT (see
 * corrupt_offset); DAMAGED_RANGE (a reader found damage meanwhile); TOO_LARGE (a batch would exceed 2 GiB); IO, OFFLINE
 * (see stele_log_is_failed). */
STELE_MUST_CHECK enum stele_err stele_cleaner_end(struct stele_clean_pass *pass, struct stele_error *error);

#endif
