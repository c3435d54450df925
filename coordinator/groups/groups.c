/* The machine: adding and deleting its groups, and its periodic work. */
#include "base/guard.h"
#include "coordinator/offsets/pending.h"
#include "coordinator/state/admission.h"

enum { TICK_WORK_MAX = 256 << 10, GROUP_VISIT_WORK = 16 };

const struct coord_group_type *stele_coord_group_type(size_t index)
{
    return index == 0 ? stele_classic_group_type() : stele_consumer_group_type();
}

struct stele_groups *stele_groups_new(struct stele_mem *mem, const struct stele_groups_config *config,
                                      const struct stele_groups_sink *sink)
{
    struct stele_groups *groups = stele_mem_alloc(mem, STELE_MEM_GROUPS, sizeof *groups);
    if (groups == NULL)
        return NULL;
    groups->mem = mem;
    groups->config = *config;
    groups->sink = *sink;
    groups->topics_version = INT64_MIN;
    stele_arena_init(&groups->scratch, mem, STELE_MEM_COORDINATOR, 0);
    stele_arena_init(&groups->lost, mem, STELE_MEM_COORDINATOR, 0);
    stele_list_init(&groups->topics_by_age);
    stele_list_init(&groups->idle_producers);
    stele_list_init(&groups->due);
    stele_list_init(&groups->sweeps);
    return groups;
}

void stele_groups_free(struct stele_groups *groups)
{
    if (groups == NULL)
        return;
    while (groups->groups != NULL)
        stele_coord_group_free(groups, groups->groups);
    stele_coord_producers_free(groups);
    stele_timing_wheel_free(groups->wheel);
    stele_arena_deinit(&groups->scratch);
    stele_mem_free(groups->mem, groups);
}

struct stele_groups_counts stele_groups_count(const struct stele_groups *groups)
{
    return (struct stele_groups_counts){HASH_COUNT(groups->groups), groups->member_count, groups->offset_count,
                                        HASH_COUNT(groups->producers)};
}

void stele_coord_follow_topics(struct stele_groups *groups, struct coord_group *group)
{
    if (group->seen_seq >= groups->changed_seq || !stele_coord_may_follow(groups, group))
        return;
    const uint64_t seen_seq = group->seen_seq;
    group->seen_seq = groups->seq;
    const struct coord_topic *changed = NULL;
    for (struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        struct coord_subscription *subscription = member->subscription;
        if (member->topics_hash != subscription->hash)
            changed = subscription->last_changed;
        group->topics_hash += subscription->hash - member->topics_hash;
        member->topics_hash = subscription->hash;
        groups->step_work++;
    }
    if (group->members == NULL || group->topics_hash == group->recorded_hash)
        return;
    /* Before the epoch record: the next coordinator finds those offsets, or else finds that the topics have changed. */
    if (group->is_share && STELE_GUARD(1370))
        stele_coord_start_new_partitions(groups, group, seen_seq);
    stele_coord_rebalance(groups, group, changed != NULL ? changed->change : "topics changed",
                          changed != NULL ? changed->name : "");
}

static void on_assignment_due(struct stele_groups *groups, struct coord_timer *timer)
{
    struct coord_group *group = STELE_CONTAINER_OF(timer, struct coord_group, assignment_timer);
    stele_coord_follow_topics(groups, group);
    stele_coord_assign(groups, group);
}

static void on_reservation_expired(struct stele_groups *groups, struct coord_timer *timer)
{
    struct coord_group *group = STELE_CONTAINER_OF(timer, struct coord_group, reservation_timer);
    if (stele_coord_expire_reservation(groups, group))
        stele_coord_group_delete(groups, group);
}

struct coord_group *stele_coord_group_add(struct stele_groups *groups, const char *id)
{
    size_t bytes = strlen(id);
    struct coord_group *group = stele_coord_alloc(groups, 1, sizeof *group + bytes + 1);
    if (group == NULL)
        return NULL;
    if (groups->groups == NULL)
        groups->next_expiry_ms = groups->now_ms + groups->config.retention_check_ms;
    memcpy(group->id, id, bytes + 1);
    HASH_ADD_KEYPTR(hh, groups->groups, group->id, (unsigned)bytes, group);
    if (group->hh.tbl == NULL) {
        stele_mem_free(groups->mem, group);
        return NULL;
    }
    group->type = stele_consumer_group_type();
    group->seen_seq = groups->seq;
    group->end_offset = group->membership_end_offset = groups->removal_end_offset;
    stele_coord_timer_init(groups, group, &group->assignment_timer, on_assignment_due);
    stele_coord_timer_init(groups, group, &group->reservation_timer, on_reservation_expired);
    stele_coord_accounts_open(groups, group);
    stele_list_init(&group->fetch_waiters);
    stele_list_init(&group->history);
    stele_list_init(&group->sweep_link);
    return group;
}

void stele_coord_group_free(struct stele_groups *groups, struct coord_group *group)
{
    for (size_t i = 0; i < COORD_GROUP_TYPES; i++)
        stele_coord_group_type(i)->clear(groups, group);
    while (!stele_list_is_empty(&group->fetch_waiters))
        stele_list_remove(group->fetch_waiters.next);
    while (group->unstable != NULL)
        stele_coord_unstable_free(groups, group->unstable);
    while (group->offsets != NULL)
        stele_coord_offsets_free(groups, group, group->offsets->topic, (int32_t)group->offsets->key.partition);
    stele_coord_history_trim(groups, group, 0);
    stele_coord_timer_set(&group->assignment_timer, INT64_MAX);
    stele_coord_accounts_close(groups, group);
    stele_list_remove(&group->sweep_link);
    if (groups->ticked == group)
        groups->ticked = NULL;
    HASH_DELETE(hh, groups->groups, group);
    stele_mem_free(groups->mem, group);
}

void stele_coord_group_free_if_unstored(struct stele_groups *groups, struct coord_group *group)
{
    if (group->records == 0 && group->members == NULL && !coord_has_offsets(group))
        stele_coord_group_free(groups, group);
}

void stele_coord_group_delete(struct stele_groups *groups, struct coord_group *group)
{
    while (group->offsets != NULL)
        stele_coord_offsets_delete(groups, group, group->offsets->topic, (int32_t)group->offsets->key.partition);
    while (group->unstable != NULL)
        stele_coord_offsets_delete(groups, group, group->unstable->topic, (int32_t)group->unstable->key.partition);
    /* When Kafka loads an offset, it creates a classic group for it, which only this tombstone removes. */
    if (group->records == 0 && group->classic == NULL && group->needs_tombstone && STELE_GUARD(1372))
        stele_coord_emit(groups, group,
                         &(struct stele_group_record){.type = STELE_GROUP_RECORD_CLASSIC, .is_tombstone = true});
    group->type->erase(groups, group);
    groups->removal_end_offset = groups->end_offset;
    stele_coord_group_free(groups, group);
}

static struct coord_timer *timer_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct coord_timer, due_link);
}

void stele_coord_expire_members(struct stele_groups *groups, const char *group_id)
{
    const struct coord_group *group = stele_coord_group_find(groups, group_id);
    if (group == NULL || stele_coord_member_count(group) == 0 || groups->wheel == NULL ||
        stele_groups_deadline(groups) > groups->now_ms || !STELE_GUARD(1460))
        return;
    stele_timing_wheel_advance(groups->wheel, groups->now_ms);
    struct stele_list own;
    stele_list_init(&own);
    for (struct stele_list *at = groups->due.next; at != &groups->due;) {
        struct coord_timer *timer = timer_at(at);
        at = at->next;
        if (timer->group == group && timer != &group->assignment_timer && timer != &group->reservation_timer) {
            stele_list_remove(&timer->due_link);
            stele_list_push(&own, &timer->due_link);
        }
    }
    while (!stele_list_is_empty(&own)) {
        struct coord_timer *timer = timer_at(own.next);
        stele_list_remove(&timer->due_link);
        if (!coord_has_failed(groups) && groups->step_work < TICK_WORK_MAX)
            timer->expire(groups, timer);
        else
            stele_list_push(&groups->due, &timer->due_link);
    }
}

enum stele_err stele_groups_delete(struct stele_groups *groups, struct stele_group_step *step,
                                   const struct stele_delete_group_request *request,
                                   struct stele_delete_group_response *out_response)
{
    *out_response = (struct stele_delete_group_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    stele_coord_expire_members(groups, request->group_id);
    if (coord_has_failed(groups))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    struct coord_group *group = stele_coord_group_require(groups, request->group_id, &error);
    if (group != NULL && stele_coord_member_count(group) > 0) {
        stele_error_set(&error, STELE_NON_EMPTY_GROUP,
                        "cannot delete group %s while it has members (%zu); stop its consumers first. A static member "
                        "stays until its session timeout",
                        group->id, stele_coord_member_count(group));
    } else if (group != NULL) {
        stele_coord_group_delete(groups, group);
        group = NULL;
    }
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    coord_check(groups, group);
    return stele_coord_end(groups, stele_coord_group_end(groups, group));
}

int64_t stele_groups_deadline(const struct stele_groups *groups)
{
    const int64_t producers_ms = stele_coord_producers_deadline(groups);
    if (!groups->is_loaded || groups->groups == NULL)
        return producers_ms;
    if (!stele_list_is_empty(&groups->due) || !stele_list_is_empty(&groups->sweeps))
        return groups->now_ms;
    return stele_min_i64(stele_min_i64(groups->next_expiry_ms, producers_ms),
                         groups->wheel != NULL ? stele_timing_wheel_next(groups->wheel) : INT64_MAX);
}

static void sweep(struct stele_groups *groups, struct coord_group *group)
{
    stele_list_remove(&group->sweep_link);
    groups->step_work += GROUP_VISIT_WORK;
    stele_coord_follow_topics(groups, group);
    if (group->needs_offset_sweep) {
        group->needs_offset_sweep = false;
        stele_coord_sweep_offsets(groups, group);
    }
}

enum stele_err stele_groups_tick(struct stele_groups *groups, struct stele_group_step *step)
{
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    stele_coord_producers_expire(groups);
    if (step->now_ms >= groups->next_expiry_ms) {
        groups->next_expiry_ms = step->now_ms + groups->config.retention_check_ms;
        stele_coord_schedule_sweep(groups, true);
    }
    while (!coord_has_failed(groups) && groups->step_work < TICK_WORK_MAX) {
        /* The assignor of a group runs after all its members that were due together have been removed. */
        if (stele_list_is_empty(&groups->due) && groups->wheel != NULL)
            stele_timing_wheel_advance(groups->wheel, step->now_ms);
        if (!stele_list_is_empty(&groups->due)) {
            struct coord_timer *timer = timer_at(groups->due.next);
            stele_list_remove(&timer->due_link);
            groups->ticked = timer->group;
            timer->expire(groups, timer);
        } else if (!stele_list_is_empty(&groups->sweeps)) {
            groups->ticked = STELE_CONTAINER_OF(groups->sweeps.next, struct coord_group, sweep_link);
            sweep(groups, groups->ticked);
        } else {
            break;
        }
        coord_check(groups, groups->ticked);
    }
    return stele_coord_end(groups, groups->end_offset);
}
