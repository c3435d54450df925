#include "node/coordinator/lag_monitor.h"

#include "base/guard.h"
#include "coordinator/groups.h"
#include "coordinator/groups/uncommitted.h"
#include "coordinator/share/backlog.h"
#include "node/metadata/share_config.h"

#include <string.h>

enum {
    OFFSETS_MAX = 200000,   /* in one slice */
    SLICE_ENTRIES = 5000,   /* groups and offsets; a slice has more only if one coordinator does */
    RETRY_MS = 100,         /* at most, while the slices of other shards have the memory */
    SKIPS_MAX = 16,         /* groups that are too large, before a measurement takes no further ones */
    BYTES_PER_OFFSET = 200, /* about, during a measurement */
};

struct collector {
    struct stele_lag_monitor *monitor;
    const struct stele_coordinator *coordinator;
    size_t groups_max, offsets_max, skip_count;
    int64_t unread_room; /* what the slice has left for partitions without a commit */
    bool is_full;        /* nothing more is taken */
    const char *skipped; /* the id of the latest group whose offsets did not fit */
};

/* The leaders are asked for their windows unless `group_id` is NULL. Without memory the window is left out. */
static void take_window(struct stele_lag_query *query, const char *group_id, const struct stele_share_progress *stored)
{
    struct stele_group_offset *offset = &query->offsets[query->count - 1];
    struct stele_share_progress *window = stele_arena_alloc(query->arena, sizeof(*window));
    if (window == NULL)
        return;
    *window = *stored;
    offset->shares = window;
    offset->share_count = 1;
    query->group_ids[query->count - 1] = group_id;
}

static void take_group(void *arg, const char *group_id)
{
    struct collector *collector = arg;
    struct stele_lag_report *report = &collector->monitor->next;
    const struct stele_groups *groups = collector->coordinator->machine;
    const char *copy = report->count < collector->groups_max && !collector->is_full
                           ? stele_arena_string(&report->arena, group_id, strlen(group_id))
                           : NULL;
    collector->is_full = copy == NULL;
    if (copy != NULL)
        report->groups[report->count++] = (struct stele_group_lag){
            .group_id = copy,
            .stored_in = collector->coordinator->key,
            .tally.uncommitted_count = (int64_t)stele_groups_count_uncommitted(groups, group_id),
            .has_members = stele_groups_has_members(groups, group_id)};
}

static void take_offset(void *arg, const char *group_id, const struct stele_group_offset *offset)
{
    struct collector *collector = arg;
    struct stele_lag_report *report = &collector->monitor->next;
    struct stele_lag_query *query = &collector->monitor->query;
    if (collector->is_full || (collector->skipped != NULL && strcmp(collector->skipped, group_id) == 0))
        return;
    if (report->count == collector->monitor->measured_count ||
        strcmp(report->groups[report->count - 1].group_id, group_id) != 0)
        take_group(collector, group_id);
    if (collector->is_full)
        return;
    const char *topic = query->count > 0 ? query->offsets[query->count - 1].topic : "";
    if (strcmp(topic, offset->topic) != 0)
        topic = stele_arena_string(query->arena, offset->topic, strlen(offset->topic));
    if (topic == NULL || query->count == collector->offsets_max) { /* a partial sum would understate the lag */
        query->count -= report->groups[--report->count].offset_count;
        collector->skipped = report->groups[report->count].group_id;
        collector->is_full =
            topic == NULL || query->count == collector->offsets_max || ++collector->skip_count > SKIPS_MAX;
        return;
    }
    query->offsets[query->count++] = (struct stele_group_offset){.topic = topic,
                                                                 .topic_id = offset->topic_id,
                                                                 .partition = offset->partition,
                                                                 .offset = offset->offset,
                                                                 .lag_records = -1,
                                                                 .lag_ms = -1};
    report->groups[report->count - 1].offset_count++;
    if (offset->share_count == 0)
        return;
    /* Asking for windows takes a request for each group and leader. The stored ones of an idle group are current. */
    const bool is_idle = !report->groups[report->count - 1].has_members && STELE_GUARD(1434);
    take_window(query, is_idle ? NULL : report->groups[report->count - 1].group_id, offset->shares);
}

/* A partition that is not measured may have records. */
static void take_unread(void *arg, const char *group_id, const struct stele_group_offset *offset)
{
    struct collector *collector = arg;
    struct stele_lag_report *report = &collector->monitor->next;
    if (collector->unread_room-- > 0)
        take_offset(collector, group_id, offset);
    else if (!collector->is_full)
        report->groups[report->count - 1].tally.uncommitted_count++;
}

static void take_committed(void *arg, const char *group_id, const struct stele_group_offset *offset)
{
    struct collector *collector = arg;
    const size_t group_count = collector->monitor->next.count;
    take_offset(collector, group_id, offset);
    if (collector->monitor->next.count > group_count)
        (void)stele_groups_visit_unread(collector->coordinator->machine, group_id, take_unread, collector);
}

static int64_t add_capped(int64_t sum, int64_t more)
{
    return __builtin_add_overflow(sum, more, &sum) ? INT64_MAX : sum;
}

static void add_lag(struct stele_group_lag *group, const struct stele_group_offset *offset)
{
    if (offset->offset < 0 && offset->is_caught_up) /* unread, but empty */
        return;
    stele_group_tally_add(&group->tally, offset);
    if (offset->share_count == 0)
        return;
    group->tally.is_share = true;
    group->acquired += offset->shares->acquired_records;
    group->retry += offset->shares->retry_records;
    group->failed = add_capped(group->failed, offset->shares->failed_records);
    group->dead_letters = add_capped(group->dead_letters, offset->shares->dead_letters);
}

/* Without memory the record is not named. */
static void note_blocking(struct stele_lag_report *report, struct stele_group_lag *group,
                          const struct stele_group_offset *offsets)
{
    const struct stele_group_offset *worst = NULL;
    for (const struct stele_group_offset *at = offsets; at < offsets + group->offset_count; at++) {
        if (at->share_count > 0 && at->shares->is_full &&
            (worst == NULL || at->shares->start_age_ms > worst->shares->start_age_ms))
            worst = at;
    }
    if (worst == NULL)
        return;
    group->blocking_topic = stele_arena_string(&report->arena, worst->topic, strlen(worst->topic));
    group->blocking_partition = worst->partition;
    group->blocking_offset = worst->shares->start_offset;
    group->blocking_ms = stele_min_i64(stele_max_i64(worst->shares->start_age_ms, 0), INT64_MAX / 1000);
}

static void judge_letters(struct stele_shard *shard, struct stele_group_lag *group,
                          const struct stele_group_offset *offsets)
{
    struct stele_share_config config;
    stele_share_config_of(shard, group->group_id, &config);
    const enum stele_letters_cause of_topic =
        stele_share_letters_cause(shard, config.dead_letter_topic, offsets, group->offset_count);
    group->letters = stele_letters_judge(of_topic, &group->tally, group->has_members);
}

static void init_arena(const struct stele_lag_monitor *monitor, struct stele_arena *arena)
{
    stele_arena_init(arena, monitor->coordinators->shard->env->mem, STELE_MEM_COORDINATOR, 0);
}

/* The active coordinator of the lowest partition from `number` on; NULL: there is none. */
static const struct stele_coordinator *coordinator_from(const struct stele_lag_monitor *monitor, int32_t number)
{
    const struct stele_coordinator *lowest = NULL;
    for (const struct stele_coordinator *at = monitor->coordinators->table; at != NULL; at = at->hh.next) {
        if (stele_coordinator_is_active(at) && at->key.number >= number &&
            (lowest == NULL || at->key.number < lowest->key.number))
            lowest = at;
    }
    return lowest;
}

static void measured(struct stele_lag_query *query)
{
    struct stele_lag_monitor *monitor = STELE_CONTAINER_OF(query, struct stele_lag_monitor, query);
    const struct stele_group_offset *offset = query->offsets;
    for (size_t i = monitor->measured_count; i < monitor->next.count; i++) {
        struct stele_group_lag *group = &monitor->next.groups[i];
        note_blocking(&monitor->next, group, offset);
        for (size_t k = 0; k < group->offset_count; k++)
            add_lag(group, &offset[k]);
        if (group->tally.is_share)
            judge_letters(monitor->coordinators->shard, group, offset);
        offset += group->offset_count;
    }
    struct stele_shard *shard = monitor->coordinators->shard;
    monitor->measured_count = monitor->next.count;
    stele_arena_deinit(&monitor->scratch);
    init_arena(monitor, &monitor->scratch);
    shard->claims[STELE_CLAIM_LAG_OFFSETS] = 0;
    if (monitor->next.count < monitor->groups_max && coordinator_from(monitor, monitor->next_partition) != NULL) {
        stele_shard_arm(shard, &monitor->slice_timer, 0);
        return;
    }
    stele_arena_deinit(&monitor->last.arena);
    monitor->last = monitor->next;
    monitor->next = (struct stele_lag_report){.count = 0};
    init_arena(monitor, &monitor->next.arena);
}

/* The slices of all shards together take no more memory than the scale of the budget for offsets. */
static int64_t offsets_max(const struct stele_shard *shard)
{
    int64_t limit = stele_budget_scale(shard->env->mem, STELE_BUDGET_OFFSETS);
    return limit > 0 ? limit / BYTES_PER_OFFSET : INT64_MAX;
}

/* Returns the offsets of the next slice, which ends before the partition `*out_end`. It needs `*out_committed` for all
 * but the unread partitions. */
static int64_t plan_slice(const struct stele_lag_monitor *monitor, int64_t most, int32_t *out_end,
                          int64_t *out_committed)
{
    int64_t groups = 0, offsets = 0;
    *out_end = monitor->next_partition;
    *out_committed = 0;
    for (const struct stele_coordinator *at; (at = coordinator_from(monitor, *out_end)) != NULL;) {
        const struct stele_groups_counts counts = stele_groups_count(at->machine);
        const int64_t committed = counts.offsets + (int64_t)stele_groups_count_added(at->machine);
        const int64_t more = committed + stele_min_i64((int64_t)stele_groups_count_unread(at->machine), SLICE_ENTRIES);
        if (groups > 0 && (groups + counts.groups + offsets + more > SLICE_ENTRIES || offsets + more > most))
            break;
        groups += counts.groups;
        offsets += more;
        *out_committed += committed;
        *out_end = at->key.number + 1;
    }
    return stele_min_i64(offsets, stele_min_i64(most, OFFSETS_MAX));
}

static void measure_slice(struct stele_timer *timer)
{
    struct stele_lag_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_lag_monitor, slice_timer);
    struct stele_shard *shard = monitor->coordinators->shard;
    if (stele_shard_is_stopped(shard))
        return;
    int32_t end = 0;
    int64_t committed = 0;
    const int64_t most = offsets_max(shard), count = plan_slice(monitor, most, &end, &committed);
    shard->claims[STELE_CLAIM_LAG_OFFSETS] = count;
    if (stele_claims_of_others(shard, STELE_CLAIM_LAG_OFFSETS) > most - count) {
        const int64_t wait_ms = 1 + (int64_t)(shard->env->ops->random(shard->env) % RETRY_MS);
        shard->claims[STELE_CLAIM_LAG_OFFSETS] = 0;
        stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + wait_ms);
        return;
    }
    if (count > 0)
        stele_lag_monitor_start(monitor);
    struct collector collector = {.monitor = monitor,
                                  .groups_max = monitor->groups_max,
                                  .offsets_max = (size_t)count,
                                  .unread_room = count - committed};
    struct stele_lag_query *query = &monitor->query;
    *query = (struct stele_lag_query){.arena = &monitor->scratch, .done = measured};
    query->offsets = stele_arena_array(query->arena, collector.offsets_max, sizeof(*query->offsets));
    query->group_ids = stele_arena_array(query->arena, collector.offsets_max, sizeof(*query->group_ids));
    collector.is_full = query->offsets == NULL || query->group_ids == NULL || monitor->next.groups == NULL;
    while (monitor->next_partition < end) {
        collector.coordinator = coordinator_from(monitor, monitor->next_partition);
        monitor->next_partition = collector.coordinator->key.number + 1;
        if (!collector.is_full)
            stele_groups_visit_offsets(collector.coordinator->machine, take_committed, &collector);
        if (!collector.is_full)
            stele_groups_visit_without_offsets(collector.coordinator->machine, take_group, &collector);
    }
    stele_lag_measure(shard, query);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_lag_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_lag_monitor, timer);
    const bool is_measuring = monitor->query.calls.count > 0 || stele_timer_is_armed(&monitor->slice_timer);
    struct stele_groups_counts all = {.groups = 0};
    for (const struct stele_coordinator *at = monitor->coordinators->table; at != NULL; at = at->hh.next) {
        if (!stele_coordinator_is_active(at))
            continue;
        struct stele_groups_counts counts = stele_groups_count(at->machine);
        all.groups += counts.groups;
        all.members += counts.members;
        all.offsets += counts.offsets;
    }
    if (all.offsets > 0 || all.members > 0 || is_measuring)
        stele_lag_monitor_start(monitor);
    if (is_measuring)
        return;
    monitor->groups_max =
        (size_t)stele_min_i64(all.groups, monitor->coordinators->shard->node->limits.metrics_groups_max);
    monitor->next.groups = stele_arena_array(&monitor->next.arena, monitor->groups_max, sizeof(*monitor->next.groups));
    monitor->next_partition = 0;
    monitor->measured_count = 0;
    measure_slice(&monitor->slice_timer);
}

void stele_lag_monitor_start(struct stele_lag_monitor *monitor)
{
    struct stele_shard *shard = monitor->coordinators->shard;
    if (!stele_timer_is_armed(&monitor->timer) && shard->node->limits.metrics_groups_max > 0 &&
        !stele_shard_is_stopped(shard))
        stele_shard_arm(shard, &monitor->timer, stele_env_mono_ms(shard->env) + monitor->interval_ms);
}

void stele_lag_monitor_visit(const struct stele_lag_monitor *monitor,
                             void (*visit)(void *arg, const struct stele_group_lag *lag), void *arg)
{
    for (size_t i = 0; i < monitor->last.count; i++) {
        const struct stele_group_lag *lag = &monitor->last.groups[i];
        const struct stele_coordinator *coordinator = stele_coordinators_find(monitor->coordinators, &lag->stored_in);
        if (coordinator != NULL && stele_coordinator_is_active(coordinator))
            visit(arg, lag);
    }
}

void stele_lag_monitor_init(struct stele_lag_monitor *monitor, struct stele_coordinators *coordinators,
                            int64_t interval_ms)
{
    *monitor = (struct stele_lag_monitor){.coordinators = coordinators, .interval_ms = interval_ms};
    init_arena(monitor, &monitor->last.arena);
    init_arena(monitor, &monitor->next.arena);
    init_arena(monitor, &monitor->scratch);
    stele_timer_init(&monitor->timer, timer_fired);
    stele_timer_init(&monitor->slice_timer, measure_slice);
}

void stele_lag_monitor_deinit(struct stele_lag_monitor *monitor)
{
    stele_timer_cancel(monitor->coordinators->shard->wheel, &monitor->timer);
    stele_timer_cancel(monitor->coordinators->shard->wheel, &monitor->slice_timer);
    stele_lag_cancel(&monitor->query);
    stele_arena_deinit(&monitor->last.arena);
    stele_arena_deinit(&monitor->next.arena);
    stele_arena_deinit(&monitor->scratch);
}
