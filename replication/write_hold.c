#include "replication/write_hold.h"

#include "base/check.h"
#include "base/guard.h"
#include "replication/leader_isr.h"

enum { GUARD_SUCCESSOR_CATCHES_UP = 2750, GUARD_REMOVED_LEADER_HOLDS = 2751, GUARD_ISOLATED_REFUSES_ACKS_1 = 2752 };
enum {
    GUARD_STOP_NAMES_SUCCESSORS = 2770,
    GUARD_PAUSE_DELAYS_ACK = 2771,
    GUARD_SILENT_ISR_DELAYS_ACK = 2772,
    GUARD_SILENT_CONTROLLER_DELAYS_ACK = 2773
};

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

/* The followers in the maximal ISR, by whether they have the log up to an offset. */
struct tally {
    int32_t lagging, silent;        /* they do not */
    struct stele_node_set complete; /* they do, and may be elected */
};

static struct tally tally_isr(const struct stele_leader *leader, int64_t offset)
{
    struct tally tally = {.lagging = 0};
    for (int32_t i = 0; i < leader->replicas.count; i++) {
        const struct stele_leader_replica *replica = &leader->followers[i];
        const int32_t node_id = leader->replicas.ids[i];
        if (node_id == leader->node_id || !stele_leader_is_in_sync(leader, node_id))
            continue;
        if (stele_leader__counted(leader, replica) < offset) {
            tally.silent += stele_reach_is_silent(replica->status.link);
            tally.lagging += !stele_reach_is_silent(replica->status.link);
        } else if (stele_leader__is_eligible(replica) && stele_node_set_has(&leader->isr, node_id)) {
            tally.complete.ids[tally.complete.count++] = node_id;
        }
    }
    return tally;
}

static int64_t acked_offset(const struct stele_leader *leader)
{
    return stele_max_i64(leader->hold.acked_offset, leader->epoch_start_offset);
}

bool stele_write_hold_is_drained(const struct stele_leader *leader, int32_t successor_id)
{
    const int64_t offset = acked_offset(leader);
    if (offset <= leader->high_watermark || successor_id == leader->node_id || !STELE_GUARD(GUARD_SUCCESSOR_CATCHES_UP))
        return true;
    if (successor_id == STELE_NO_NODE) {
        const struct tally tally = tally_isr(leader, offset);
        return tally.lagging == 0 && (tally.silent == 0 || tally.complete.count == 0);
    }
    for (int32_t i = 0; i < leader->replicas.count; i++) {
        if (leader->replicas.ids[i] == successor_id)
            return stele_leader__counted(leader, &leader->followers[i]) >= offset;
    }
    return true;
}

bool stele_write_hold_name_successors(struct stele_leader *leader, int64_t now_ms)
{
    const struct tally tally = tally_isr(leader, acked_offset(leader));
    if (tally.complete.count == 0 || leader->isr_state != STELE_ISR_COMMITTED || now_ms < leader->handover_after_ms ||
        !STELE_GUARD(GUARD_STOP_NAMES_SUCCESSORS))
        return false;
    leader->now_ms = stele_max_i64(leader->now_ms, now_ms);
    stele_leader__request_successors(leader, &tally.complete);
    return true;
}

bool stele_write_hold_delays_ack(const struct stele_leader *leader, int64_t offset, enum stele_lead_doubt doubt)
{
    if (offset <= leader->high_watermark)
        return false;
    if (doubt == STELE_LEAD_DOUBT_PAUSED && STELE_GUARD(GUARD_PAUSE_DELAYS_ACK))
        return true;
    const struct tally tally = tally_isr(leader, offset);
    if (doubt == STELE_LEAD_DOUBT_CONTROLLER && tally.lagging > 0 && STELE_GUARD(GUARD_SILENT_CONTROLLER_DELAYS_ACK))
        return true;
    /* A silent member takes over if the other replicas can reach min.insync.replicas without this one. */
    return tally.silent > 0 && tally.complete.count == 0 && leader->replicas.count > stele_leader_min_isr(leader) &&
           STELE_GUARD(GUARD_SILENT_ISR_DELAYS_ACK);
}

bool stele_write_hold_admits_joiner(struct stele_leader *leader, int32_t node_id)
{
    struct stele_write_hold *hold = &leader->hold;
    const int64_t wait_ms = leader->settings.handover_wait_ms;
    if (!hold->is_removed || !STELE_GUARD(GUARD_REMOVED_LEADER_HOLDS))
        return true;
    if (stele_write_hold_is_drained(leader, node_id) &&
        (acked_offset(leader) <= leader->high_watermark || tally_isr(leader, acked_offset(leader)).lagging == 0)) {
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
