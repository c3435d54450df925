#include "node/controller/unfit_nodes.h"

#include "base/guard.h"
#include "node/controller/active_partitions.h"
#include "node/core/context.h"

enum {
    GUARD_UNFIT_LEADER_YIELDS = 1583,
    GUARD_ELR_TAKES_OVER = 2706,
    GUARD_NEEDED_NODE_IS_NOT_FENCED = 2707,
};

enum { VACATE_SESSIONS = 8 }; /* between two handovers to the ELR; one that fails costs up to a session timeout */

static int32_t count_reports(struct stele_registry *registry, int32_t node_id)
{
    int32_t count = 0;
    for (int32_t i = 0; i < registry->count; i++) {
        const int32_t from_id = stele_registry_at(registry, i)->node_id;
        count += stele_node_set_has(&stele_registry_evidence(registry, from_id)->unreached, node_id);
    }
    return count;
}

bool stele_unfit_gather(struct stele_active *active)
{
    struct stele_registry *registry = &active->registry;
    bool is_any_unfit = false;
    for (int32_t i = 0; i < registry->count; i++) {
        const struct stele_node_registration *node = stele_registry_at(registry, i);
        struct stele_node_evidence *evidence = stele_registry_evidence(registry, node->node_id);
        if (node->feature_min != STELE_FEATURE_DEDICATED_CONTROLLER)
            evidence->unreached = stele_link_monitor_reported_by(active->links, node->node_id);
        evidence->has_left_isrs &= stele_registry_disks(registry, node->node_id).is_hung;
    }
    for (int32_t i = 0; i < registry->count; i++) {
        const struct stele_node_registration *node = stele_registry_at(registry, i);
        struct stele_node_evidence *evidence = stele_registry_evidence(registry, node->node_id);
        const bool was_unreachable = evidence->is_unreachable;
        evidence->is_unreachable =
            !node->is_fenced && stele_link_monitor_is_unreachable_for_most(active->links, node->node_id);
        if (node->is_fenced)
            continue;
        if (evidence->is_unreachable != was_unreachable)
            stele_trace(active->shard->env, was_unreachable ? STELE_TRACE_NODE_REACHABLE : STELE_TRACE_NODE_UNREACHABLE,
                        NULL, NULL, node->node_id, node->node_epoch, 0);
        is_any_unfit |= !stele_fitness_is_electable(stele_registry_fitness(registry, node->node_id, NULL)) ||
                        count_reports(registry, node->node_id) > 1;
    }
    return is_any_unfit;
}

static bool is_unfenced_sender(const struct stele_active *active, const struct stele_heartbeat *heartbeat)
{
    const struct stele_node_registration *node = stele_registry_find(&active->registry, heartbeat->node_id);
    return active->registry.is_active && node != NULL && node->node_epoch == heartbeat->node_epoch && !node->is_fenced;
}

void stele_unfit_note_heartbeat(struct stele_active *active, const struct stele_heartbeat *heartbeat)
{
    const struct stele_node_registration *node = stele_registry_find(&active->registry, heartbeat->node_id);
    if (!active->registry.is_active || node == NULL || node->node_epoch != heartbeat->node_epoch)
        return;
    struct stele_reach_progress *progress = &stele_registry_evidence(&active->registry, node->node_id)->metadata;
    const bool was_stale = progress->is_stale;
    stele_reach_note_progress(progress, heartbeat->metadata_offset, active->mlog->applied_offset - 1,
                              stele_reach_limit_ms(active->registry.settings.session_ms),
                              stele_env_mono_ms(active->shard->env));
    if (progress->is_stale && !was_stale && !node->is_fenced)
        stele_trace(active->shard->env, STELE_TRACE_NODE_STALE, NULL, NULL, node->node_id, progress->offset, 0);
}

static void set_fitness(struct stele_partition_view *view, int32_t node_id, enum stele_fitness fitness)
{
    for (int32_t i = 0; i < view->count; i++) {
        if (view->nodes[i].node_id == node_id)
            view->nodes[i].fitness = fitness;
    }
}

static bool can_spare(const struct stele_partition_state *state, const struct stele_partition_view *view,
                      int32_t node_id)
{
    return stele_partition_fitter(state, view, node_id, &state->isr).count >=
           stele_partition_min_isr(view->min_isr, state);
}

bool stele_unfit_is_needed(const struct stele_active *active, const struct stele_heartbeat *heartbeat)
{
    if (!heartbeat->disks.is_hung || !is_unfenced_sender(active, heartbeat) ||
        !STELE_GUARD(GUARD_NEEDED_NODE_IS_NOT_FENCED))
        return false;
    for (const struct stele_image_topic *topic = active->mlog->image.by_name; topic != NULL;
         topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct stele_partition_state *state = &topic->partitions[number].state;
            struct stele_partition_view view;
            if (!topic->partitions[number].is_known || !stele_node_set_has(&state->isr, heartbeat->node_id))
                continue;
            stele_active_view(active, topic, state, NULL, NULL, &view);
            set_fitness(&view, heartbeat->node_id, STELE_UNFIT_DISK_HUNG);
            if (!can_spare(state, &view, heartbeat->node_id))
                return true;
        }
    }
    return active->registry.count == 1;
}

static bool must_leave_isrs(struct stele_registry *registry, int32_t node_id)
{
    return stele_registry_disks(registry, node_id).is_hung &&
           !stele_registry_evidence(registry, node_id)->has_left_isrs;
}

static enum stele_fitness leader_fitness(struct stele_registry *registry, const struct stele_image_partition *partition)
{
    const int32_t leader_id = partition->state.leader_id;
    const enum stele_fitness fitness = stele_registry_fitness(registry, leader_id, &partition->state.replicas);
    const bool is_unaware = fitness == STELE_UNFIT_STALE &&
                            stele_registry_evidence(registry, leader_id)->metadata.offset < partition->elected_offset;
    return is_unaware ? STELE_UNFIT_UNAWARE : fitness;
}

bool stele_unfit_plan(struct stele_active *active, const struct stele_image_topic *topic, int32_t number,
                      struct stele_partition_change *change)
{
    struct stele_image_partition *partition = stele_image_partition_of(topic, number);
    if (partition == NULL || partition->state.leader_id == STELE_NO_NODE || !STELE_GUARD(GUARD_UNFIT_LEADER_YIELDS))
        return false;
    const struct stele_partition_state *state = &partition->state;
    const enum stele_fitness fitness = leader_fitness(&active->registry, partition);
    struct stele_node_set hung = {.count = 0};
    for (int32_t i = 0; i < state->isr.count; i++) {
        if (must_leave_isrs(&active->registry, state->isr.ids[i]))
            hung.ids[hung.count++] = state->isr.ids[i];
    }
    if (hung.count == 0 && !stele_fitness_yields(fitness, STELE_FIT))
        return false;

    struct stele_partition_view view;
    stele_active_view(active, topic, state, NULL, NULL, &view);
    set_fitness(&view, state->leader_id, fitness);
    change->successors = stele_partition_fitter(state, &view, state->leader_id, &state->isr);
    change->isr = state->isr;
    for (int32_t i = 0; i < hung.count; i++) {
        if (can_spare(state, &view, hung.ids[i]))
            stele_node_set_remove(&change->isr, hung.ids[i]);
    }
    const int64_t now_ms = stele_env_mono_ms(active->shard->env);
    if (change->successors.count == 0 && now_ms >= partition->vacate_after_ms &&
        stele_partition_fitter(state, &view, state->leader_id, &state->elr).count > 0 &&
        STELE_GUARD(GUARD_ELR_TAKES_OVER)) {
        change->isr.count = 0;
        partition->vacate_after_ms = now_ms + VACATE_SESSIONS * active->registry.settings.session_ms;
    }
    change->has_isr = change->fences_fetches = change->isr.count < state->isr.count;
    return change->has_isr || change->successors.count > 0;
}

void stele_unfit_end_pass(struct stele_active *active)
{
    struct stele_registry *registry = &active->registry;
    for (int32_t i = 0; i < registry->count; i++) {
        const int32_t node_id = stele_registry_at(registry, i)->node_id;
        stele_registry_evidence(registry, node_id)->has_left_isrs = stele_registry_disks(registry, node_id).is_hung;
    }
}
