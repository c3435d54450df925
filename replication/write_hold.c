#include "replication/write_hold.h"

#include "base/check.h"
#include "base/guard.h"
#include "replication/leader_isr.h"

enum { GUARD_SUCCESSOR_CATCHES_UP = 2750, GUARD_REMOVED_LEADER_HOLDS = 2751, GUARD_ISOLATED_REFUSES_ACKS_1 = 2752 };

int32_t stele_handover_wait_ms(int64_t session_ms)
{
    return (int32_t)stele_min_i64(session_ms / 3, STELE_HANDOVER_WAIT_MS_MAX);
}

int64_t stele_write_hold_begin(struct stele_leader *leader, int64_t now_ms, int32_t wait_ms)
{
    const int64_t until_ms = now_ms + 2 * (int64_t)wait_ms;
    STELE_ASSERT(leader->is_leading);
    leader->hold.requested_until_ms = stele_max_i64(leader->hold.requested_until_ms, until_ms);
    return until_ms;
}

void stele_write_hold_cancel(struct stele_leader *leader, int64_t token)
{
    if (leader->hold.requested_until_ms == token)
        leader->hold.requested_until_ms = 0;
}

int64_t stele_write_hold_end_ms(const struct stele_leader *leader)
{
    return stele_max_i64(leader->hold.requested_until_ms, leader->hold.expand_until_ms);
}

bool stele_write_hold_is_drained(const struct stele_leader *leader, int32_t successor_id)
{
    const int64_t offset = stele_max_i64(leader->hold.acked_offset, leader->epoch_start_offset);
    for (int32_t i = 0; i < leader->replicas.count && offset > leader->high_watermark; i++) {
        const struct stele_leader_replica *replica = &leader->followers[i];
        const int32_t node_id = leader->replicas.ids[i];
        const bool may_succeed = successor_id != STELE_NO_NODE ? node_id == successor_id
                                                               : stele_leader_is_in_sync(leader, node_id) &&
                                                                     !stele_reach_is_silent(replica->status.link);
        if (may_succeed && node_id != leader->node_id && stele_leader__counted(leader, replica) < offset &&
            STELE_GUARD(GUARD_SUCCESSOR_CATCHES_UP))
            return false;
    }
    return true;
}

bool stele_write_hold_admits_joiner(struct stele_leader *leader, int32_t node_id)
{
    struct stele_write_hold *hold = &leader->hold;
    const int64_t wait_ms = leader->settings.handover_wait_ms;
    if (!hold->is_removed || !STELE_GUARD(GUARD_REMOVED_LEADER_HOLDS))
        return true;
    if (stele_write_hold_is_drained(leader, node_id) && stele_write_hold_is_drained(leader, STELE_NO_NODE)) {
        hold->expand_until_ms = leader->now_ms + 2 * wait_ms;
        return true;
    }
    if (hold->expand_until_ms == 0 || leader->now_ms >= hold->expand_until_ms + 2 * wait_ms)
        hold->expand_until_ms = leader->now_ms + wait_ms;
    return false;
}

/* Below min.insync.replicas, a replica outside the ISR can be elected from the ELR. */
static bool misses_eligible_replica(const struct stele_leader *leader)
{
    if (leader->standing != STELE_STANDING_ISOLATED || leader->isr.count >= stele_leader_min_isr(leader))
        return false;
    for (int32_t i = 0; i < leader->replicas.count; i++) {
        if (leader->followers[i].status.is_active && stele_reach_is_silent(leader->followers[i].status.link))
            return true;
    }
    return false;
}

bool stele_write_hold_may_be_replaced(const struct stele_leader *leader)
{
    return (stele_leader_is_stranded(leader) || misses_eligible_replica(leader)) &&
           STELE_GUARD(GUARD_ISOLATED_REFUSES_ACKS_1);
}
