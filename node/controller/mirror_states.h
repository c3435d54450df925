/* How the controller changes the mirror state of a partition. These functions are pure, and need no view of the nodes.
 *
 *   NONE -> COPYING -> PROMOTING -> NONE        COPYING -> TRUNCATING -> COPYING
 *
 * Invariants
 *  1. Every change raises the leader epoch, so a report from before it has no effect after it.
 *  2. Copying never raises the leader epoch far above STELE_MIRROR_EPOCH_MAX, so a promotion cannot overflow it.
 *  3. The leader epoch jumps both into and out of PROMOTING. A log forgets its idle producers at each jump, so the
 *     second one removes those whose transactions the promotion has aborted. */
#ifndef STELE_NODE_CONTROLLER_MIRROR_STATES_H
#define STELE_NODE_CONTROLLER_MIRROR_STATES_H

#include "proto/api.h"
#include "replication/types.h"
#include "storage/log/epoch_cache.h"

enum {
    /* The leader epoch is set this far above the source's, so that few of the source's elections need a record here. */
    STELE_MIRROR_EPOCH_MARGIN = 16,
    /* A promotion skips at least this many epochs, which the source may still use for other records. */
    STELE_MIRROR_EPOCH_GAP = STELE_PROMOTION_EPOCH_GAP,
    STELE_MIRROR_EPOCH_MAX = INT32_MAX - (1 << 26),
};

/** NONE -> COPYING, of a new or an adopted partition. Neither epoch may be above STELE_MIRROR_EPOCH_MAX; a negative
 * `source_epoch` is not known. */
void stele_mirror_state_copy(struct stele_partition_state *state, int32_t source_epoch);
/** COPYING -> TRUNCATING. The new leader epoch counts as unclean, so that followers give up committed records. */
void stele_mirror_state_truncate(struct stele_partition_state *state, int64_t offset);
/** COPYING -> PROMOTING. `random` keeps two copies of one source from choosing the same epochs. `end_offset` is the
 * source's end if it has no records but the copied ones and aborts its open transactions; -1: not known. The state
 * keeps it in `mirror_offset`, plus one, which older releases ignore. */
void stele_mirror_state_promote(struct stele_partition_state *state, uint64_t random, int64_t end_offset);
/** That `end_offset`. -1: the partition is not promoted, or an older release has promoted it. */
int64_t stele_mirror_state_promoted_end(const struct stele_partition_state *state);

bool stele_is_mirror_report(int32_t report);
/** Applies a report from node `sender_id`, of which nothing is trusted. False: it is stale or invalid, and the state is
 * unchanged. */
bool stele_mirror_state_report(struct stele_partition_state *state, int32_t sender_id,
                               const struct stele_altered_partition *report);

#endif
