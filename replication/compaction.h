/* What replicas that compact independently must agree on. Pure functions for the leader and follower machines.
 *
 * Each log has three durable offsets:
 *   gaps_below         Records below it may have been removed, each in favour of a later record that is also below it.
 *   cleaned_offset     The log holds no record that a record below it supersedes.
 *   tombstone_horizon  Tombstones below it may have been removed. The log holds no record that they supersede.
 * A follower that copies a compacted range takes the first and the last from its leader, so both can be above its end.
 *
 * Invariants
 *  1. A follower accepts a gap only below the gaps_below that came with the batches.
 *  2. It stores the leader's offsets before it appends batches from below them.
 *  3. A replica removes tombstones only below the lowest cleaned_offset of all assigned replicas, dead ones included. A
 *     replica that was away therefore still finds every tombstone that it needs.
 *  4. Safety does not rest on those reports, which a wiped disk or a restored backup makes stale. A follower that ends
 *     below its leader's horizon goes on only if its own horizon is at least as high. Otherwise it may hold a value
 *     whose tombstone is gone, and it discards its log.
 *  5. A horizon above the log's end is a promise about records that are yet to come. It is lowered before records come
 *     from a leader that promises less, or from producers.
 *  6. An unclean election can lose the record in favour of which an older one was removed. A follower discards its
 *     log if it was compacted past the point up to which it agrees with the leader's. It also does if the leader's log
 *     was compacted past the end of the follower's last epoch: only then can an election since have chosen a log that
 *     ended below its own gaps_below. And it does if either log was compacted past the start of a transaction that
 *     is open in its own: the election may have lost the marker that compaction relied on. Otherwise it keeps its log,
 *     which may have the only intact copy of a batch.
 *  7. Only the truncation shows which transactions it opens again. A replica therefore checks its own log right after
 *     it, before it leads or a fetch can make it count as in sync.
 *  8. A follower needs a response for the checks of invariants 6 and 9. Until then its fetches say `may_discard`, and
 *     do not bring it into the ISR.
 *  9. Two leaders of a mirrored partition can copy the same offsets and epochs before and after the source compacts
 *     them, and a failover can lose the records in favour of which it did. A follower outside the ISR and the ELR
 *     therefore truncates the source's uncommitted records, if its log or a new leader's may have gaps among them. */
#ifndef STELE_REPLICATION_COMPACTION_H
#define STELE_REPLICATION_COMPACTION_H

#include "replication/fetch.h"

enum stele_refill_reason {
    STELE_REFILL_NONE,
    STELE_REFILL_TOMBSTONES, /* invariant 4 */
    STELE_REFILL_UNCLEAN     /* invariant 6 */
};

/** Whether a transaction is open that begins below `gaps_below`. Compaction stops at an open transaction, so after a
 * truncation this means that it relied on a marker which is gone. */
bool stele_compaction_lacks_marker(const struct stele_log_view *log, int64_t gaps_below);

/** Whether a follower must discard its log, of which it would keep what is below `kept_end`. `is_unclean`: it has not
 * agreed with a leader since an unclean election. */
enum stele_refill_reason stele_compaction_must_refill(const struct stele_log_view *log, int64_t kept_end,
                                                      const struct stele_fetch_answer *answer, bool is_unclean);

/** What a follower must have stored before it appends batches from a leader with these marks. */
struct stele_compaction_marks stele_compaction_marks_to_follow(const struct stele_log_view *log,
                                                               const struct stele_compaction_marks *leaders);
/** What a replica must have stored before it leads. */
struct stele_compaction_marks stele_compaction_marks_to_lead(const struct stele_log_view *log);

static inline bool stele_compaction_marks_equal(const struct stele_compaction_marks *a,
                                                const struct stele_compaction_marks *b)
{
    return a->gaps_below == b->gaps_below && a->tombstone_horizon == b->tombstone_horizon;
}

#endif
