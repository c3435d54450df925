/* The phases of a classic rebalance, and the responses that wait for them. */
#include "base/guard.h"
#include "coordinator/state/classic_state.h"

/** Of one member. A client that repeats a request may act on either response, so both get the result. */
enum { WAITERS_MAX = 4 };

struct kafka_bytes stele_classic_copy(struct stele_groups *groups, struct stele_arena *arena, struct kafka_bytes bytes)
{
    uint8_t *copy = bytes.count > 0 ? stele_coord_arena_alloc(groups, arena, bytes.count, 1) : NULL;
    if (copy == NULL)
        return (struct kafka_bytes){0};
    return (struct kafka_bytes){memcpy(copy, bytes.at, bytes.count), bytes.count};
}

static const char *copy_text(struct stele_groups *groups, struct stele_arena *arena, const char *text)
{
    if (text == NULL)
        return NULL;
    return (const char *)stele_classic_copy(groups, arena,
                                            (struct kafka_bytes){(const uint8_t *)text, strlen(text) + 1})
        .at;
}

void stele_classic_fill_join(struct stele_groups *groups, const struct classic_member *member, bool as_leader,
                             struct stele_arena *arena, struct kafka_join_group_response *response)
{
    const struct coord_classic *classic = member->group->classic;
    *response = (struct kafka_join_group_response){
        .generation_id = classic->generation,
        .protocol_type = copy_text(groups, arena, classic->protocol_type),
        .protocol_name = copy_text(groups, arena, classic->protocol),
        .leader = copy_text(groups, arena, classic->leader != NULL ? classic->leader->id : ""),
        .member_id = copy_text(groups, arena, member->id)};
    if (!as_leader)
        return;
    response->members = stele_coord_arena_alloc(groups, arena, HASH_COUNT(classic->members), sizeof *response->members);
    for (const struct classic_member *at = classic->members; at != NULL && response->members != NULL; at = at->hh.next)
        response->members[response->members_count++] = (struct kafka_join_group_response_members){
            .member_id = copy_text(groups, arena, at->id),
            .group_instance_id = copy_text(groups, arena, at->instance_id),
            .metadata = stele_classic_copy(groups, arena, stele_classic_metadata(at))};
}

void stele_classic_fill_sync(struct stele_groups *groups, const struct classic_member *member,
                             struct stele_arena *arena, struct kafka_sync_group_response *response)
{
    const struct coord_classic *classic = member->group->classic;
    *response = (struct kafka_sync_group_response){
        .protocol_type = copy_text(groups, arena, classic->protocol_type),
        .protocol_name = copy_text(groups, arena, classic->protocol),
        .assignment =
            stele_classic_copy(groups, arena, (struct kafka_bytes){member->assignment, member->assignment_bytes})};
}

static void respond_oldest(struct stele_groups *groups, struct classic_member *member, enum stele_err err)
{
    struct stele_group_waiter *waiter = STELE_CONTAINER_OF(member->waiters.next, struct stele_group_waiter, link);
    if (member->is_joining && err == STELE_OK)
        stele_classic_fill_join(groups, member, member == member->group->classic->leader, waiter->arena,
                                waiter->response);
    else if (member->is_joining)
        ((struct kafka_join_group_response *)waiter->response)->error_code = (int16_t)err;
    else if (err == STELE_OK)
        stele_classic_fill_sync(groups, member, waiter->arena, waiter->response);
    else
        ((struct kafka_sync_group_response *)waiter->response)->error_code = (int16_t)err;
    waiter->wait_offset = STELE_GUARD(63) ? member->group->membership_end_offset : 0;
    stele_list_remove(&waiter->link);
    groups->sink.wake(groups->sink.arg, waiter);
}

void stele_classic_hold(struct stele_groups *groups, struct classic_member *member, void *response)
{
    struct stele_group_waiter *waiter = groups->step->waiter;
    size_t count = 0;
    for (const struct stele_list *at = member->waiters.next; at != &member->waiters; at = at->next)
        count++;
    if (count == WAITERS_MAX)
        respond_oldest(groups, member, STELE_REBALANCE_IN_PROGRESS);
    waiter->arena = groups->step->arena;
    waiter->response = response;
    stele_list_push(&member->waiters, &waiter->link);
    stele_classic_touch(groups, member);
}

void stele_classic_respond(struct stele_groups *groups, struct classic_member *member, enum stele_err err)
{
    while (!stele_list_is_empty(&member->waiters))
        respond_oldest(groups, member, err);
    member->group->classic->joining_count -= member->is_joining;
    member->is_joining = member->is_syncing = false;
    stele_classic_touch(groups, member);
}

static int64_t rebalance_deadline(const struct stele_groups *groups, const struct coord_classic *classic)
{
    int64_t timeout_ms = 1;
    for (const struct classic_member *member = classic->members; member != NULL; member = member->hh.next)
        timeout_ms = stele_max_i64(timeout_ms, member->rebalance_timeout_ms);
    return groups->now_ms + timeout_ms;
}

/** It wraps, because a negative generation means "no member". */
static int32_t next_generation(const struct coord_classic *classic)
{
    return classic->generation < INT32_MAX ? classic->generation + 1 : 1;
}

static void delay(struct stele_groups *groups, struct coord_classic *classic)
{
    classic->has_grown = false;
    stele_coord_timer_set(&classic->timer, stele_min_i64(groups->now_ms + groups->config.classic_initial_delay_ms,
                                                         classic->delay_end_ms));
}

void stele_classic_prepare(struct stele_groups *groups, struct coord_classic *classic, const char *cause,
                           const struct classic_member *member)
{
    if (classic->state == STELE_GROUP_PREPARING_REBALANCE)
        return;
    for (struct classic_member *at = classic->members; at != NULL; at = at->hh.next) {
        if (at->is_syncing)
            stele_classic_respond(groups, at, STELE_REBALANCE_IN_PROGRESS);
        at->owes_sync = false;
    }
    classic->owed_sync_count = 0;
    classic->is_delaying = classic->state == STELE_GROUP_EMPTY && groups->config.classic_initial_delay_ms > 0;
    classic->state = STELE_GROUP_PREPARING_REBALANCE;
    classic->delay_end_ms = rebalance_deadline(groups, classic);
    if (classic->is_delaying)
        delay(groups, classic);
    else
        stele_coord_timer_set(&classic->timer, classic->delay_end_ms);

    char label[COORD_LABEL_BYTES] = "";
    if (member != NULL)
        stele_classic_label(member, label);
    struct coord_rebalance *rebalance =
        stele_coord_history_add(groups, classic->group,
                                &(struct stele_epoch_value){.epoch = next_generation(classic),
                                                            .time_ms = groups->step->wall_ms,
                                                            .cause = cause,
                                                            .detail = label,
                                                            .member_count = (int32_t)HASH_COUNT(classic->members)});
    if (rebalance != NULL)
        rebalance->start_ms = groups->now_ms;
}

static void raise_generation(struct stele_groups *groups, struct coord_classic *classic, enum stele_group_state state)
{
    struct coord_group *group = classic->group;
    classic->generation = next_generation(classic);
    classic->state = state;
    classic->is_delaying = false;
    stele_coord_set_text(groups, &classic->protocol, classic->members != NULL ? stele_classic_vote(classic) : NULL);
    if (coord_has_failed(groups))
        return;
    struct stele_group_rebalance *entry = &STELE_CONTAINER_OF(group->history.prev, struct coord_rebalance, link)->entry;
    entry->member_count = (int32_t)HASH_COUNT(classic->members);
    if (groups->sink.rebalanced != NULL)
        groups->sink.rebalanced(groups->sink.arg, group->id, entry);
}

static void become_empty(struct stele_groups *groups, struct coord_classic *classic)
{
    raise_generation(groups, classic, STELE_GROUP_EMPTY);
    stele_coord_timer_set(&classic->timer, INT64_MAX);
    if (STELE_GUARD(75))
        stele_classic_emit(groups, classic);
    stele_coord_note_progress(groups, classic->group);
}

void stele_classic_await_syncs(struct stele_groups *groups, struct coord_classic *classic)
{
    for (struct classic_member *member = classic->members; member != NULL; member = member->hh.next)
        member->owes_sync = true;
    classic->owed_sync_count = HASH_COUNT(classic->members);
    stele_coord_timer_set(&classic->timer, rebalance_deadline(groups, classic));
}

/** Some member has rejoined. */
static void begin_generation(struct stele_groups *groups, struct coord_classic *classic)
{
    for (struct classic_member *at = classic->members;
         at != NULL && (classic->leader == NULL || !classic->leader->is_joining); at = at->hh.next)
        classic->leader = at;
    raise_generation(groups, classic, STELE_GROUP_COMPLETING_REBALANCE);
    /* Kafka stores only stable generations. Its next coordinator can then use this number again, and fences a static
     * member that got its id in this rebalance, which is fatal to the consumer. */
    if (STELE_GUARD(73))
        stele_classic_emit(groups, classic);
    for (struct classic_member *member = classic->members; member != NULL; member = member->hh.next) {
        member->is_new = false;
        stele_classic_respond(groups, member, STELE_OK);
    }
    groups->step_work += classic->group->classic_bytes;
    stele_classic_await_syncs(groups, classic);
}

void stele_classic_advance(struct stele_groups *groups, struct coord_classic *classic)
{
    if (classic->state != STELE_GROUP_PREPARING_REBALANCE || coord_has_failed(groups))
        return;
    bool have_all_joined =
        STELE_GUARD(62) ? classic->joining_count == HASH_COUNT(classic->members) : classic->joining_count > 0;
    if (classic->members == NULL)
        become_empty(groups, classic);
    else if (have_all_joined && classic->pending == NULL && !classic->is_delaying)
        begin_generation(groups, classic);
}

void stele_classic_stabilize(struct stele_groups *groups, struct coord_classic *classic)
{
    classic->state = STELE_GROUP_STABLE;
    if (STELE_GUARD(74))
        stele_classic_emit(groups, classic);
    stele_coord_note_progress(groups, classic->group);
    for (struct classic_member *member = classic->members; member != NULL; member = member->hh.next)
        if (member->is_syncing)
            stele_classic_respond(groups, member, STELE_OK);
}

void stele_classic_remove(struct stele_groups *groups, struct classic_member *member, const char *cause)
{
    stele_classic_respond(groups, member, STELE_UNKNOWN_MEMBER_ID);
    if (!member->is_pending)
        stele_classic_prepare(groups, member->group->classic, cause, member);
    stele_classic_member_free(groups, member);
}

/** A static member that has not rejoined keeps its place in the next generation. */
static void end_joining(struct stele_groups *groups, struct coord_classic *classic)
{
    classic->is_delaying = false;
    for (struct classic_member *member = classic->members, *next; member != NULL; member = next) {
        next = member->hh.next;
        if (!member->is_joining && member->instance_id == NULL)
            stele_classic_member_free(groups, member);
    }
    if (classic->members == NULL)
        become_empty(groups, classic);
    else if (classic->joining_count > 0)
        begin_generation(groups, classic);
    else
        stele_coord_timer_set(&classic->timer, rebalance_deadline(groups, classic));
}

static void end_syncing(struct stele_groups *groups, struct coord_classic *classic)
{
    struct classic_member **late = stele_coord_arena_alloc(groups, &groups->scratch, HASH_COUNT(classic->members),
                                                           sizeof(struct classic_member *));
    size_t count = 0;
    for (struct classic_member *member = classic->members; late != NULL && member != NULL; member = member->hh.next)
        if (member->owes_sync)
            late[count++] = member;
    for (size_t i = 0; i < count; i++)
        stele_classic_remove(groups, late[i], "rebalance timeout expired");
    stele_classic_advance(groups, classic);
}

void stele_classic_timer_expired(struct stele_groups *groups, struct coord_timer *timer)
{
    struct coord_classic *classic = STELE_CONTAINER_OF(timer, struct coord_classic, timer);
    if (classic->state != STELE_GROUP_PREPARING_REBALANCE)
        end_syncing(groups, classic);
    else if (classic->is_delaying && classic->has_grown && groups->now_ms < classic->delay_end_ms)
        delay(groups, classic);
    else
        end_joining(groups, classic);
}
