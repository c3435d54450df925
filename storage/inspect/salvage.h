/* Builds one valid log from several damaged copies of a partition, offline: `stele log salvage`.
 *
 * It reads the inputs once to find their valid batches, chooses a source for each offset, and appends those batches to
 * a new log. Memory grows with the number of segments, epochs and damaged places, not with the size of the log.
 *
 * Invariants
 *  1. No input is changed. The output appears, synced, by one rename, or not at all.
 *  2. All batches are of one history: that of the copy with the highest leader epoch, unless only another one has
 *     committed records beyond the point where they diverge. A copy is used only as far as it provably shares it.
 *  3. No CRC covers a base offset or a leader epoch, so a batch counts only if a neighbour or another file confirms
 *     both. The exception is a last batch of a new epoch above the recovery point, whose offsets no other copy has.
 *  4. No batch comes from a copy that may hold a value whose tombstone another source has removed.
 *  5. Records that a replica has deleted from the front stay deleted.
 *  6. Missing offsets become a gap, as compaction leaves it, and are never assigned again.
 *  7. A transaction that is open at a gap may have lost its marker there, and would end with its producer's next one.
 *     So the gap's first offsets get ABORT markers, for as many of those transactions as it has offsets. */
#ifndef STELE_STORAGE_SALVAGE_H
#define STELE_STORAGE_SALVAGE_H

#include "base/env.h"

/* Appended to the output's name while it is being written. */
#define STELE_SALVAGE_SUFFIX ".salvaging"

enum stele_salvage_kind {
    STELE_SALVAGE_COPIED,
    STELE_SALVAGE_MISSING,
    STELE_SALVAGE_DIVERGED, /* valid batches that were left out for invariant 2 */
    STELE_SALVAGE_STALE,    /* the same for invariant 4; reported only where the offsets are missing */
};

struct stele_salvage_range {
    enum stele_salvage_kind kind;
    int64_t first_offset, last_offset;
    const char *dir; /* NULL for MISSING; borrowed until the call returns */
};

/** Files of an input whose offsets are not used, so that invariant 5 cannot rely on them. */
enum stele_salvage_ignored {
    STELE_SALVAGE_FOREIGN_STATE,    /* the state file is another partition's */
    STELE_SALVAGE_FOREIGN_MANIFEST, /* the manifest has another topic id; the checkpoints are ignored with it */
    STELE_SALVAGE_CONFLICTING_IDS,  /* all of those: the two ids differ, and no input has a partition.metadata */
};

struct stele_salvage_options {
    const char *const *inputs; /* partition directories, without a trailing slash */
    int input_count;           /* at least 1 */
    const char *output;        /* must not exist; NULL: only report */
    /* Called before anything is written. The COPIED and MISSING ranges ascend, and cover the log. */
    void (*found)(void *arg, const struct stele_salvage_range *range);
    void (*progress)(void *arg, const char *dir, int64_t bytes_read);             /* may be NULL */
    void (*ignored)(void *arg, const char *dir, enum stele_salvage_ignored what); /* may be NULL */
    void *arg;
};

struct stele_salvage_report {
    int64_t start_offset, end_offset;
    int64_t high_watermark; /* the highest that a checkpoint beside an input has for this history; -1: none */
    int64_t missing_offsets;
    int64_t aborted_txns, undecided_txns; /* open at a gap, with and without room for a marker; 0 without an output */
    bool is_compacted;                    /* an input was compacted */
};

/** Missing offsets are no error. Errors, with the cause and the way out in `error`: NOT_FOUND (an input does not exist
 * or has no segment), EXISTS, INVALID_ARGUMENT (the output is inside an input), LOCKED (a node runs on the log
 * directory), INCONSISTENT_TOPIC_ID (copies of different partitions), CORRUPT (an input changed meanwhile), IO,
 * NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_salvage(struct stele_env *env, const struct stele_salvage_options *options,
                                              struct stele_salvage_report *out_report, struct stele_error *error);

#endif
