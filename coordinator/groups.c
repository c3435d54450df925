/* The machine, its table of groups, and its periodic work. */
#include "base/utf8.h"
#include "coordinator/admission.h"
#include "coordinator/pending.h"

enum { TICK_WORK_MAX = 256 << 10, GROUP_VISIT_WORK = 16 };

const struct coord_group_type *stele_coord_group_type(size_t index)
{
    return index == 0 ? stele_classic_group_type() : stele_consumer_group_type();
}

int32_t stele_group_partition(const char *group_id, int32_t partition_count)
{
    const uint8_t *bytes = (const uint8_t *)group_id;
    uint32_t hash = 0;
    for (size_t at = 0, count = strlen(group_id); at < count;) {
        bool is_valid;
        size_t length = stele_utf8_next(bytes + at, count - at, &is_valid);
        uint32_t point = length == 1 ? bytes[at] : bytes[at] & (0x7fU >> length);
        for (size_t i = 1; i < length; i++)
            point = point << 6 | (bytes[at + i] & 0x3fU);
        if (!is_valid)
            point = 0xfffd;
        if (point > 0xffff) { /* a surrogate pair */
            hash = 31 * hash + 0xd800 + ((point - 0x10000) >> 10);
            point = 0xdc00 + (point & 0x3ff);
        }
        hash = 31 * hash + point;
        at += length;
    }
    /* Kafka's absolute value, in which that of INT32_MIN is 0. */
    uint32_t magnitude = (hash > INT32_MAX ? 0 - hash : hash) & INT32_MAX;
    return (int32_t)magnitude % partition_count;
}

enum stele_err stele_group_id_check(const char *group_id, struct stele_error *error)
{
    return stele_coord_check_id("group id", group_id, STELE_INVALID_GROUP_ID, error);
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

struct coord_group *stele_coord_group_find(const struct stele_groups *groups, const char *id)
{
    struct coord_group *group;
    HASH_FIND_STR(groups->groups, coord_text(id), group);
    return group;
}

struct coord_group *stele_coord_group_require(const struct stele_groups *groups, const char *id,
                                              struct stele_error *error)
{
    if (stele_group_id_check(id, error) != STELE_OK)
        return NULL;
    struct coord_group *group = stele_coord_group_find(groups, id);
    if (group == NULL)
        stele_error_set(error, STELE_GROUP_ID_NOT_FOUND, "group %s does not exist; `stele group list` shows the groups",
                        id);
    return group;
}

enum stele_err stele_coord_check_room(const struct stele_groups *groups, const char *id, struct stele_error *error)
{
    if ((int64_t)HASH_COUNT(groups->groups) < groups->config.groups_max)
        return STELE_OK;
    return stele_error_set(error, STELE_GROUP_MAX_SIZE_REACHED,
                           "cannot create group %s: its partition of " STELE_OFFSETS_TOPIC_NAME
                           " has reached the limit of %d groups; delete unused groups or raise "
                           "group.coordinator.max.groups",
                           id, groups->config.groups_max);
}

static void on_assignment_due(struct stele_groups *groups, struct coord_timer *timer)
{
    struct coord_group *group = STELE_CONTAINER_OF(timer, struct coord_group, assignment_timer);
    stele_coord_follow_topics(groups, group);
    stele_coord_assign(groups, group);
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
    group->type->erase(groups, group);
    groups->removal_end_offset = groups->end_offset;
    stele_coord_group_free(groups, group);
}

int64_t stele_coord_group_end(const struct stele_groups *groups, const struct coord_group *group)
{
    return group != NULL ? group->end_offset : groups->removal_end_offset;
}

int64_t stele_coord_membership_end(const struct stele_groups *groups, const struct coord_group *group)
{
    return group != NULL ? group->membership_end_offset : groups->removal_end_offset;
}

enum stele_err stele_groups_delete(struct stele_groups *groups, struct stele_group_step *step,
                                   const struct stele_delete_group_request *request,
                                   struct stele_delete_group_response *out_response)
{
    *out_response = (struct stele_delete_group_response){.message = ""};
    if (!stele_coord_begin(groups, step))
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

void stele_coord_schedule_group_sweep(struct stele_groups *groups, struct coord_group *group, bool with_offsets)
{
    group->needs_offset_sweep |= with_offsets;
    if ((with_offsets || group->members != NULL) && stele_list_is_empty(&group->sweep_link))
        stele_list_push(&groups->sweeps, &group->sweep_link);
}

void stele_coord_schedule_sweep(struct stele_groups *groups, bool with_offsets)
{
    for (struct coord_group *group = groups->groups; group != NULL; group = group->hh.next)
        stele_coord_schedule_group_sweep(groups, group, with_offsets);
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
            struct coord_timer *timer = STELE_CONTAINER_OF(groups->due.next, struct coord_timer, due_link);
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
