#include "replication/test/partition_rules.h"

#include <string.h>

static bool may_lead(const struct stele_partition_state *state, int32_t id)
{
    return stele_node_set_has(&state->isr, id) || stele_node_set_has(&state->elr, id);
}

static bool is_unclean(const struct stele_partition_outcome *outcome)
{
    return (outcome->changed & (STELE_CHANGED_UNCLEAN | STELE_CHANGED_SOLE_REPLICA)) != 0;
}

static const char *state_violation(const struct stele_partition_state *state, const struct stele_partition_view *view)
{
    if (!stele_partition_state_is_sound(state))
        return "D13: the state is not valid";
    if (state->elr.count > 0 && state->isr.count >= stele_partition_min_isr(view->min_isr, state))
        return "D13: the ELR is not empty although the ISR is large enough";
    if (state->leader_id == STELE_NO_NODE && state->isr.count > 0)
        return "the partition has an ISR but no leader";
    for (int32_t i = 0; i < state->isr.count; i++) {
        const struct stele_replica_view *node = stele_partition_view_find(view, state->isr.ids[i]);
        if (node == NULL || !node->is_active || node->is_offline)
            return "D16: a fenced or offline replica is in the ISR";
    }
    return NULL;
}

static const char *epoch_violation(const struct stele_partition_state *before,
                                   const struct stele_partition_outcome *outcome)
{
    const struct stele_partition_state *after = &outcome->next;
    const bool starts_epoch = after->leader_id != before->leader_id || is_unclean(outcome) ||
                              !stele_node_set_is_subset(&before->replicas, &after->replicas);
    if (after->partition_epoch != before->partition_epoch + (outcome->changed != 0))
        return "D28: the partition epoch must grow by one with each change";
    if (after->leader_epoch != before->leader_epoch + starts_epoch)
        return "D29: the leader epoch must grow by one with an election or a removed replica, and only then";
    // NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): an unchanged state is a plain copy
    if (outcome->changed == 0 && memcmp(before, after, sizeof(*after)) != 0)
        return "the state changed without a record";
    return NULL;
}

/* Each member of the ISR and ELR holds a copy of all committed records. */
static const char *copies_violation(const struct stele_partition_state *before,
                                    const struct stele_partition_change *change, int32_t min_isr,
                                    const struct stele_partition_state *after)
{
    int32_t intact = 0;
    for (int32_t i = 0; i < before->replicas.count; i++) {
        const int32_t id = before->replicas.ids[i];
        intact += may_lead(before, id) && !stele_node_set_has(&change->lost_tail, id) &&
                  !stele_node_set_has(&change->offline, id);
    }
    for (int32_t i = 0; i < after->replicas.count; i++) {
        const int32_t id = after->replicas.ids[i];
        const bool has_copy = may_lead(before, id) || (change->has_isr && stele_node_set_has(&change->isr, id));
        const bool has_lost = stele_node_set_has(&change->lost_tail, id) || stele_node_set_has(&change->offline, id);
        if (may_lead(after, id) && (!has_copy || has_lost))
            return "D14, D15: a replica that may lack committed records is in the ISR or ELR";
    }
    const int32_t copies = after->isr.count + after->elr.count;
    if (!change->may_lose_isr && copies < intact && copies < stele_partition_min_isr(min_isr, after))
        return "the change leaves fewer than min.insync.replicas copies of the committed records";
    return NULL;
}

const char *partition_change_violation(const struct stele_partition_state *before,
                                       const struct stele_partition_change *change,
                                       const struct stele_partition_view *view,
                                       const struct stele_partition_outcome *outcome)
{
    const char *violation = state_violation(&outcome->next, view);
    if (violation == NULL)
        violation = epoch_violation(before, outcome);
    if (violation == NULL && !is_unclean(outcome))
        violation = copies_violation(before, change, view->min_isr, &outcome->next);
    return violation;
}
