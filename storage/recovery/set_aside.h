/* Turns a damaged log into a valid short one, which its replica then refetches as an ordinary follower.
 *
 *   loop  stele_set_aside_plan, on the open log; then free the log (it need not be closed)
 *   job   stele_set_aside_run, then stele_log_open
 *   job   stele_set_aside_release, whenever the new log is synced up to stele_log_aside(log)->release_offset
 *   loop  stele_set_aside_released
 *
 * A segment that is set aside stays in the partition's directory as BASE.log.aside-COPY-END. COPY counts the set-asides
 * from 1, and the file has no offset at or above END. Its indexes are deleted. If the whole log is set aside, its
 * compaction state is kept as stele-compaction.aside-COPY. Kafka and older releases ignore these names, and delete them
 * with the partition, which release 0.4 would not do with a sub-directory.
 *
 * While such a segment exists, the checkpoints may still describe the old log. stele_log_open then believes none of
 * them above the lowest BASE, and ignores `was_clean`, `expected` and `must_exist`. So release or retire everything
 * before the replica is relied on again. */
#ifndef STELE_STORAGE_SET_ASIDE_H
#define STELE_STORAGE_SET_ASIDE_H

#include "storage/log/log.h"
#include "storage/segment/aside_name.h"

struct stele_set_aside {
    bool is_all;
    int64_t offset;     /* where the new log ends: the base of the first segment that goes, or the log start offset */
    int64_t end_offset; /* of the old log, or what it is known to have reached */
    int64_t committed_offset; /* only a leader whose log reaches it can replace the segments; INT64_MAX: none can */
};

/** Chooses the segments from the one with the first damage on. It chooses all if `wants_all`, if the log knows of no
 * damage, if that segment begins below gaps_below, or if files were lost or mixed. Also for a FAILED log. No I/O.
 * Without a log, fill in `is_all` and the two offsets from the checkpoints. */
struct stele_set_aside stele_set_aside_plan(const struct stele_log *log, bool wants_all);
/** Sets the segments aside without reading them (job; no log is open on `dir`). After a crash or an error, either
 * nothing has changed or the next stele_log_open completes it. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_set_aside_run(struct stele_env *env, const char *dir,
                                                    const struct stele_log_owner *owner,
                                                    const struct stele_set_aside *plan);

/** Deletes the set-aside segments whose END is at most `offset` (job; the log may be open and in use). Pass the larger
 * of the new log's recovery point and log start offset, or INT64_MAX once all committed records are synced. `*out_left`
 * is set on success. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_set_aside_release(struct stele_env *env, const char *dir, int64_t offset,
                                                        struct stele_log_aside *out_left);
/** Keeps the set-aside segments for the operator, by appending ".kept" to their names (job; the log may be open). For
 * a replica that leads before it has refetched them, once the checkpoints describe the new log. They then count only in
 * `bytes`, and no release deletes them. Otherwise as stele_set_aside_release. */
STELE_MUST_CHECK enum stele_err stele_set_aside_retire(struct stele_env *env, const char *dir,
                                                       struct stele_log_aside *out_left);
/** The highest `committed_offset` of the segments that are set aside, also after a restart; 0: not known. */
int64_t stele_set_aside_committed(const struct stele_log *log);
/** Tells the open log what a release has left. The end of the refetch goes into its history. */
void stele_set_aside_released(struct stele_log *log, const struct stele_log_aside *left);

#endif
