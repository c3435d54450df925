/* A classic group in the log, where one record holds a whole generation. */
#include "base/guard.h"
#include "coordinator/state/classic_state.h"

struct coord_classic *stele_classic_new(struct stele_groups *groups, struct coord_group *group)
{
    struct coord_classic *classic = stele_coord_alloc(groups, 1, sizeof *classic);
    if (classic == NULL)
        return NULL;
    classic->group = group;
    stele_coord_timer_init(groups, group, &classic->timer, stele_classic_timer_expired);
    group->records |= COORD_HAS(CLASSIC);
    group->type = stele_classic_group_type();
    return group->classic = classic;
}

void stele_classic_clear(struct stele_groups *groups, struct coord_group *group)
{
    struct coord_classic *classic = group->classic;
    if (classic == NULL)
        return;
    while (classic->members != NULL)
        stele_classic_member_free(groups, classic->members);
    while (classic->pending != NULL)
        stele_classic_member_free(groups, classic->pending);
    stele_coord_timer_set(&classic->timer, INT64_MAX);
    stele_mem_free(groups->mem, classic->protocol_type);
    stele_mem_free(groups->mem, classic->protocol);
    stele_mem_free(groups->mem, classic);
    group->classic = NULL;
    group->type = stele_consumer_group_type();
    group->records &= ~COORD_HAS(CLASSIC);
}

void stele_classic_emit_tombstones(struct stele_groups *groups, struct coord_group *group)
{
    struct stele_group_record tombstone = {.type = STELE_GROUP_RECORD_CLASSIC, .is_tombstone = true};
    stele_coord_emit(groups, group, &tombstone);
    tombstone.type = STELE_GROUP_RECORD_CLASSIC_NOTE;
    if (groups->has_notes)
        stele_coord_emit(groups, group, &tombstone);
}

void stele_classic_erase(struct stele_groups *groups, struct coord_group *group)
{
    if (group->classic == NULL)
        return;
    stele_classic_emit_tombstones(groups, group);
    stele_classic_clear(groups, group);
    stele_coord_history_trim(groups, group, 0);
}

struct coord_classic *stele_classic_adopt(struct stele_groups *groups, struct coord_group *group)
{
    if (group->classic != NULL)
        return group->classic;
    group->type->erase(groups, group);
    /* The record says that the group is in use, so that a load does not expire its offsets. */
    if (stele_classic_new(groups, group) != NULL)
        stele_classic_emit(groups, group->classic);
    return group->classic;
}

void stele_classic_emit(struct stele_groups *groups, struct coord_classic *classic)
{
    struct coord_group *group = classic->group;
    struct stele_classic_member_value *members =
        stele_coord_arena_alloc(groups, &groups->scratch, HASH_COUNT(classic->members), sizeof *members);
    if (coord_has_failed(groups))
        return;
    group->idle_since_ms = groups->step->wall_ms;
    group->is_time_untrusted = !groups->step->is_wall_trusted;
    bool is_unassigned = classic->state == STELE_GROUP_COMPLETING_REBALANCE;
    struct stele_group_record record = {.type = STELE_GROUP_RECORD_CLASSIC,
                                        .classic = {.protocol_type = coord_text(classic->protocol_type),
                                                    .generation = classic->generation,
                                                    .protocol = classic->protocol,
                                                    .leader = classic->leader != NULL ? classic->leader->id : NULL,
                                                    .time_ms = group->idle_since_ms,
                                                    .is_time_untrusted = group->is_time_untrusted,
                                                    .is_unassigned = is_unassigned,
                                                    .has_note = groups->has_notes,
                                                    .members = members}};
    if (group->history_count > 0) {
        const struct coord_rebalance *last = STELE_CONTAINER_OF(group->history.prev, struct coord_rebalance, link);
        record.classic.rebalance_time_ms = last->entry.time_ms;
        record.classic.cause = last->entry.cause;
        record.classic.detail = last->entry.detail;
    }
    for (const struct classic_member *member = classic->members; member != NULL; member = member->hh.next)
        members[record.classic.member_count++] = (struct stele_classic_member_value){
            .id = member->id,
            .instance_id = member->instance_id,
            .client_id = member->client_id,
            .client_host = member->client_host,
            .rebalance_timeout_ms = member->rebalance_timeout_ms,
            .session_timeout_ms = member->session_timeout_ms,
            .metadata = stele_classic_metadata(member),
            .assignment = {member->assignment, is_unassigned ? 0 : member->assignment_bytes}};
    stele_coord_emit(groups, group, &record);
    record.type = STELE_GROUP_RECORD_CLASSIC_NOTE;
    if (record.classic.has_note)
        stele_coord_emit(groups, group, &record);
}

/** Skips a repeated member, which only a damaged record has. */
static void replay_member(struct stele_groups *groups, struct coord_group *group, const char *protocol,
                          const struct stele_classic_member_value *value)
{
    if (stele_classic_find(group, value->id) != NULL || stele_classic_find_instance(group, value->instance_id) != NULL)
        return;
    struct classic_member *member = stele_classic_add(groups, group, value->id, value->instance_id, false);
    if (member == NULL)
        return;
    member->session_timeout_ms = value->session_timeout_ms;
    member->rebalance_timeout_ms = value->rebalance_timeout_ms;
    stele_coord_set_text(groups, &member->client_id, value->client_id);
    stele_coord_set_text(groups, &member->client_host, value->client_host);
    stele_classic_set_choices(groups, group, &member->choices,
                              &(struct kafka_join_group_request_protocols){protocol, value->metadata}, 1);
    stele_classic_set_assignment(groups, member, value->assignment);
}

/** Takes what Kafka's fields do not hold. It describes the generation that has just been replayed. */
static void replay_note(struct stele_groups *groups, struct coord_group *group, const struct stele_classic_value *value)
{
    struct coord_classic *classic = group->classic;
    if (classic == NULL || classic->generation != value->generation)
        return;
    if (classic->members != NULL)
        classic->state = value->is_unassigned ? STELE_GROUP_COMPLETING_REBALANCE : STELE_GROUP_STABLE;
    group->is_time_untrusted = value->is_time_untrusted;
    struct coord_rebalance *last =
        group->history_count > 0 ? STELE_CONTAINER_OF(group->history.prev, struct coord_rebalance, link) : NULL;
    if (last != NULL && last->entry.group_epoch == value->generation) {
        if (value->cause == NULL)
            return;
        stele_list_remove(&last->link);
        stele_mem_free(groups->mem, last);
        group->history_count--;
    }
    if (value->generation > 0)
        stele_coord_history_add(groups, group,
                                &(struct stele_epoch_value){.epoch = value->generation,
                                                            .time_ms = value->rebalance_time_ms != 0
                                                                           ? value->rebalance_time_ms
                                                                           : group->idle_since_ms,
                                                            .cause = value->cause,
                                                            .detail = value->detail,
                                                            .member_count = (int32_t)HASH_COUNT(classic->members)});
}

static void replay_generation(struct stele_groups *groups, struct coord_group *group,
                              const struct stele_group_record *record, int64_t timestamp_ms)
{
    const struct stele_classic_value *value = &record->classic;
    int32_t previous = group->classic != NULL ? group->classic->generation : INT32_MAX;
    stele_classic_clear(groups, group);
    if (record->is_tombstone || value->generation < previous) /* the group was deleted, or had the other protocol */
        stele_coord_history_trim(groups, group, 0);
    struct coord_classic *classic = record->is_tombstone ? NULL : stele_classic_new(groups, group);
    if (classic == NULL)
        return;
    const char *protocol = value->member_count > 0 ? coord_text(value->protocol) : NULL;
    classic->generation = value->generation;
    stele_coord_set_text(groups, &classic->protocol_type, value->protocol_type);
    stele_coord_set_text(groups, &classic->protocol, protocol);
    for (size_t i = 0; i < value->member_count; i++)
        replay_member(groups, group, protocol, &value->members[i]);
    classic->leader = stele_classic_find(group, value->leader);
    group->idle_since_ms = value->time_ms > 0 ? value->time_ms : timestamp_ms;
    replay_note(groups, group, value);
}

void stele_classic_replay(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                          int64_t timestamp_ms)
{
    if (record->type == STELE_GROUP_RECORD_CLASSIC) {
        replay_generation(groups, group, record, timestamp_ms);
    } else if (!record->is_tombstone) {
        groups->has_notes = true;
        replay_note(groups, group, &record->classic);
    }
}

void stele_classic_restore(struct stele_groups *groups, struct coord_group *group)
{
    /* Only a log that lost records has both protocols. */
    if (group->members != NULL || group->records != COORD_HAS(CLASSIC))
        stele_classic_erase(groups, group);
    if (group->classic == NULL)
        return;
    for (struct classic_member *member = group->classic->members; member != NULL; member = member->hh.next)
        stele_classic_touch(groups, member);
    if (group->classic->state == STELE_GROUP_COMPLETING_REBALANCE)
        stele_classic_await_syncs(groups, group->classic);
    /* The generation was a consumer group's epoch. Its assignment may be incomplete, and nobody watches the topics. */
    if (group->classic->state == STELE_GROUP_STABLE && group->classic->leader == NULL && STELE_GUARD(85))
        stele_classic_prepare(groups, group->classic, COORD_PROTOCOL_CHANGED, NULL);
}
