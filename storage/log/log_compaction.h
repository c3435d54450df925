/* The durable compaction state of an open log (storage/files/compaction_file.h).
 *
 * stele_log_append accepts a gap before a batch only if the batch's base offset is at most gaps_below, so a follower
 * raises it first. Truncation lowers cleaned_offset durably and keeps the other offsets. stele_log_restart_at resets
 * all of them. A state file that is missing, corrupt or rolled back makes the log below gaps_below a damaged range.
 *
 * One write of the state runs at a time. While it runs, truncation, restart and close return EXISTS. */
#ifndef STELE_STORAGE_LOG_COMPACTION_H
#define STELE_STORAGE_LOG_COMPACTION_H

#include "storage/files/compaction_file.h"
#include "storage/log/log.h"

/** The state as last written; STELE_COMPACTION_NONE without a file. For a log that Kafka compacted, gaps_below is set
 * without a file. Valid as long as the log; also of a FAILED log. */
const struct stele_compaction *stele_log_compaction(const struct stele_log *log);

/** A write of the state in three steps: begin on the loop, run in a job, end on the loop. */
struct stele_compaction_update;
/** Takes all fields of `state`, so copy the current state and change it in the same event. gaps_below never falls, and
 * cleaned_offset is capped at the log end offset. Errors: EXISTS (another write or a swap's commit is under way),
 * OFFLINE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_compaction_begin(struct stele_log *log, const struct stele_compaction *state,
                                                           struct stele_compaction_update **out_update);
void stele_log_compaction_run(struct stele_compaction_update *update);
/** Frees the update. On success the log has the new state. Errors: NO_SPACE and NO_MEMORY (try again), CLOSED (run was
 * not called), IO (the log is now FAILED). */
STELE_MUST_CHECK enum stele_err stele_log_compaction_end(struct stele_log *log, struct stele_compaction_update *update);
/** The three steps in one call, for a log that a job owns. */
STELE_MUST_CHECK enum stele_err stele_log_compaction_set(struct stele_log *log, const struct stele_compaction *state);

/** Where the recorded gap begins in which the log ends; the log end offset if it ends with a batch. */
int64_t stele_log_trailing_gap_start(const struct stele_log *log);
/** Moves the log end offset up to `offset` over a gap that no batch follows yet, as after a source log was truncated
 * into a gap. Rolls a segment and syncs the state, so it blocks. Errors: OFFSET_OUT_OF_RANGE (above gaps_below), those
 * of begin and end. */
STELE_MUST_CHECK enum stele_err stele_log_skip_to(struct stele_log *log, int64_t offset);

#endif
