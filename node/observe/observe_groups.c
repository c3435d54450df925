/* What a node shows of the consumer groups and transactional ids that it coordinates. */
#include "node/coordinator/group_service.h"
#include "node/coordinator/txn_service.h"
#include "node/observe/observe.h"

#include <stdio.h>
#include <string.h>

static void take_lag(void *arg, const struct stele_group_lag *lag)
{
    struct stele_observation *observation = arg;
    size_t bytes = strlen(lag->group_id) + 1;
    if (observation->group_count >= observation->groups_max)
        return;
    const bool is_blocked = lag->blocking_topic != NULL;
    const size_t partition_bytes = is_blocked ? strlen(lag->blocking_topic) + sizeof("-2147483647") : 0;
    struct stele_group_view *group =
        stele_mem_alloc(observation->home->node->mem, STELE_MEM_NODE, sizeof(*group) + bytes + partition_bytes);
    if (group == NULL) {
        observation->err = STELE_NO_MEMORY;
        return;
    }
    memcpy(group->name, lag->group_id, bytes);
    group->lag_records = lag->offset_count > 0 ? lag->tally.records : -1;
    group->lag_us = lag->offset_count == 0 || lag->tally.age_ms < 0 ? -1 : lag->tally.age_ms * 1000;
    group->lag_state = stele_lag_state_name(stele_lag_judge(&lag->tally));
    group->uncommitted = lag->tally.is_share ? -1 : lag->tally.uncommitted_count;
    group->letters_cause = lag->tally.is_share ? stele_letters_words_of(lag->letters)->cause : NULL;
    group->acquired = lag->tally.is_share ? lag->acquired : -1;
    group->retry = lag->tally.is_share ? lag->retry : -1;
    group->archiving = lag->tally.is_share ? lag->tally.archiving : -1;
    group->failed = lag->tally.is_share ? lag->failed : -1;
    group->dead_letters = lag->tally.is_share ? lag->dead_letters : -1;
    group->dropped = lag->tally.is_share ? lag->tally.dropped : -1;
    group->deleted = lag->tally.is_share ? lag->tally.deleted : -1;
    group->blocking_us = lag->tally.is_share ? lag->blocking_ms * 1000 : -1;
    group->blocking_offset = is_blocked ? lag->blocking_offset : -1;
    group->blocking_partition = is_blocked ? group->name + bytes : "";
    if (is_blocked)
        (void)snprintf(group->name + bytes, partition_bytes, "%s-%d", lag->blocking_topic,
                       (int)lag->blocking_partition);
    group->next = observation->groups;
    observation->groups = group;
    observation->group_count++;
}

void stele_observe__groups(struct stele_observation *observation, const struct stele_shard *shard)
{
    struct stele_views *views = &observation->views;
    for (const struct stele_coordinator *at = stele_group_service_on(shard)->coordinators.table; at != NULL;
         at = at->hh.next) {
        if (!stele_coordinator_is_active(at)) {
            views->coordinators_loading++;
            continue;
        }
        struct stele_groups_counts counts = stele_groups_count(at->machine);
        views->coordinators_active++;
        views->groups += counts.groups;
        views->group_members += counts.members;
        views->group_offsets += counts.offsets;
    }
    stele_lag_monitor_visit(&stele_group_service_on(shard)->monitor, take_lag, observation);
}

void stele_observe__transactions(struct stele_observation *observation, const struct stele_shard *shard)
{
    for (const struct stele_coordinator *at = stele_txn_service_on(shard)->coordinators.table; at != NULL;
         at = at->hh.next) {
        if (!stele_coordinator_is_active(at))
            continue;
        struct stele_transactions_counts counts = stele_transactions_count(stele_txn_machine_of(at));
        observation->views.transactional_ids += counts.ids;
        observation->views.transactions_open += counts.open;
    }
}
