#include "node/mirror/actions/comparison.h"

#include "base/guard.h"
#include "node/mirror/actions/action_steps.h"
#include "node/mirror/differences/differences.h"
#include "node/mirror/inventory/local_offsets.h"
#include "node/mirror/poll/poller_offsets.h"

enum { PAUSE_MS = 400 };
enum {
    GUARD_A_SECOND_BROKER_CONFIRMS = 3437,
    GUARD_ONE_BROKER_OF_SEVERAL_IS_NOT_ENOUGH = 3438,
    GUARD_THE_TWO_BROKERS_DIFFER = 3439,
};

struct stele_mirror_comparison {
    struct stele_mirror_action_run *run;
    struct stele_shard *shard;
    struct stele_comparison_options options;
    struct stele_arena arena;
    stele_mirror_step *next;
    bool is_finishing;
    bool is_confirming; /* the first responder of `before` has shown no difference, so `now` is from the second */
    int64_t until_ms, wait_until_ms, round_ms; /* the last is when the round began */

    struct stele_bound_topics topics;
    struct stele_source_inventory before, now, *reading; /* `reading` was begun last */
    struct stele_local_offsets groups;
    struct stele_mirror_progress *progress;
};

static stele_mirror_step read_before, read_groups, judge, give_up_on_the_copy;

static int64_t now_ms(const struct stele_mirror_comparison *comparison)
{
    return stele_env_mono_ms(comparison->shard->env);
}

static void limit(const struct stele_mirror_comparison *comparison, stele_mirror_step *late)
{
    if (comparison->options.limit_ms > 0)
        stele_mirror_task_limit(&comparison->run->task, comparison->until_ms, late);
}

void stele_comparison_free(struct stele_mirror_comparison *comparison)
{
    if (comparison == NULL)
        return;
    stele_source_inventory_deinit(&comparison->before);
    stele_source_inventory_deinit(&comparison->now);
    stele_mirror_progress_free(comparison->progress);
    stele_local_offsets_deinit(&comparison->groups);
    stele_bound_topics_deinit(&comparison->topics);
    stele_arena_deinit(&comparison->arena);
    stele_mem_free(comparison->shard->env->mem, comparison);
}

static void hand_back(struct stele_mirror_comparison *comparison, bool has_memory)
{
    struct stele_mirror_task *task = &comparison->run->task;
    if (!has_memory)
        stele_mirror_task_fail_for_memory(task);
    if (stele_mirror_task_continues(task))
        comparison->next(task);
}

/* Reading. */

static void source_read(struct stele_mirror_task *task)
{
    struct stele_mirror_comparison *comparison = stele_action_of(task)->comparison;
    if (comparison->reading == &comparison->now)
        judge(task);
    else if (comparison->is_finishing)
        read_groups(task);
    else
        comparison->next(task);
}

static void give_up_on_the_source(struct stele_mirror_task *task)
{
    stele_source_inventory_give_up(stele_action_of(task)->comparison->reading);
    source_read(task);
}

static int32_t broker_for_now(const struct stele_mirror_comparison *comparison)
{
    const struct stele_source_inventory *before = &comparison->before;
    if (before->responder_count < STELE_INVENTORY_RESPONDERS || !STELE_GUARD(GUARD_THE_TWO_BROKERS_DIFFER))
        return STELE_SOURCE_ANY_BROKER;
    return before->responder_ids[comparison->is_confirming ? 1 : 0];
}

static void read_source(struct stele_mirror_comparison *comparison, struct stele_source_inventory *inventory)
{
    const struct stele_mirror_definition *definition = &comparison->run->task.definition;
    const bool is_last = inventory == &comparison->now;
    const int32_t broker_id = is_last ? broker_for_now(comparison) : STELE_SOURCE_ANY_BROKER;
    stele_source_inventory_deinit(inventory);
    *inventory = (struct stele_source_inventory){.task = &comparison->run->task,
                                                 .bound = &comparison->topics,
                                                 .broker_id = broker_id,
                                                 .reads_groups = definition->groups[0] != 0,
                                                 .reads_configs = is_last,
                                                 .reads_acls = is_last && definition->copies_acls,
                                                 .next = source_read};
    comparison->reading = inventory;
    limit(comparison, give_up_on_the_source);
    stele_source_inventory_begin(inventory);
}

static void read_before(struct stele_mirror_task *task)
{
    struct stele_mirror_comparison *comparison = stele_action_of(task)->comparison;
    comparison->is_confirming = false; /* the responders may change */
    read_source(comparison, &comparison->before);
}

static void read_now(struct stele_mirror_task *task)
{
    struct stele_mirror_comparison *comparison = stele_action_of(task)->comparison;
    read_source(comparison, &comparison->now);
}

static void collect(struct stele_mirror_task *task)
{
    struct stele_mirror_comparison *comparison = stele_action_of(task)->comparison;
    limit(comparison, give_up_on_the_copy);
    stele_mirror_task_collect_into(task, &comparison->progress, read_now);
}

static void groups_read(struct stele_local_offsets *reader)
{
    struct stele_mirror_comparison *comparison = STELE_CONTAINER_OF(reader, struct stele_mirror_comparison, groups);
    stele_mirror_task_wake(&comparison->run->task, collect);
}

static void read_groups(struct stele_mirror_task *task)
{
    struct stele_mirror_comparison *comparison = stele_action_of(task)->comparison;
    comparison->round_ms = now_ms(comparison);
    stele_local_offsets_deinit(&comparison->groups);
    comparison->groups =
        (struct stele_local_offsets){.home = comparison->shard, .bound = &comparison->topics, .done = groups_read};
    if (comparison->before.error.err != STELE_OK) {
        judge(task);
    } else if (comparison->before.reads_groups) {
        limit(comparison, give_up_on_the_copy);
        stele_local_offsets_begin(&comparison->groups);
    } else {
        collect(task);
    }
}

/* The result. */

/* Without the source, only the mirror's last poll can tell something. */
static void report_last_poll(struct stele_mirror_action_run *run, const struct stele_compared_sides *sides)
{
    const struct stele_acl_surplus *surplus = stele_poller_surplus(run->actions->pollers, run->task.definition.name);
    struct stele_described_mirror mirror;
    if (stele_mirror_pollers_describe(run->actions->pollers, run->task.mirror, &run->task.arena, &mirror) != STELE_OK) {
        run->findings.has_no_memory = true;
        return;
    }
    for (const struct stele_mirror_topic *at = mirror.topics; at < mirror.topics + mirror.topic_count; at++) {
        const bool is_chosen = sides->is_whole || stele_bound_topics_find(sides->topics, at->name) != NULL;
        if (is_chosen && (at->err != STELE_OK || !at->is_bound))
            stele_findings_differ(&run->findings,
                                  (struct stele_finding_place){.kind = "topic", .subject = at->name, .topic = at->name},
                                  "at the last poll: %s", at->err != STELE_OK ? at->message : "it was not copied yet");
    }
    if (mirror.refused_group_count > 0)
        stele_findings_differ(&run->findings, (struct stele_finding_place){.kind = "group", .subject = "refused"},
                              "at the last poll, the id of a group could not be stored here; see stele mirror status");
    stele_differences_of_unmatched(sides, mirror.unmatched_items, mirror.unmatched_item_count);
    if (surplus != NULL && run->task.definition.copies_acls)
        stele_differences_of_surplus(sides, surplus);
}

/* `error` says why the side `unread` could not be read. */
static void find_differences(struct stele_mirror_comparison *comparison, const char *unread,
                             const struct stele_error *error)
{
    struct stele_mirror_action_run *run = comparison->run;
    const struct stele_compared_sides sides = {.task = &run->task,
                                               .topics = &comparison->topics,
                                               .is_whole = run->request->topic_count == 0,
                                               .covers_promoted = comparison->options.covers_promoted,
                                               .before = &comparison->before,
                                               .now = &comparison->now,
                                               .groups = &comparison->groups.groups,
                                               .progress = comparison->progress,
                                               .findings = &run->findings};
    stele_findings_begin(&run->findings, comparison->shard->env->mem, run->request->accepted,
                         run->request->accepted_count);
    if (error->err == STELE_OK) {
        stele_differences_of_acls(&sides);
        stele_differences_of_groups(&sides);
        stele_differences_of_topics(&sides);
        return;
    }
    stele_findings_differ(&run->findings, (struct stele_finding_place){.kind = "unchecked", .subject = unread},
                          "topics, configs, log start offsets%s%s are not compared, because the %s cannot be "
                          "read: %s",
                          run->task.definition.groups[0] != 0 ? ", group offsets" : "",
                          run->task.definition.copies_acls ? ", ACLs" : "", unread, error->text);
    report_last_poll(run, &sides);
}

/* A broker that is cut off from its cluster still responds, but with old topics, configs and ACLs. So only a second
 * broker shows that there is no difference. True: it is to be read now. */
static bool needs_second_broker(struct stele_mirror_comparison *comparison, int64_t next_end_ms)
{
    struct stele_findings *findings = &comparison->run->findings;
    const bool has_responded = comparison->before.responder_count == STELE_INVENTORY_RESPONDERS;
    if (findings->unaccepted_count > 0 || comparison->is_confirming || comparison->now.error.err != STELE_OK ||
        comparison->before.error.err != STELE_OK || comparison->before.metadata.brokers_count == 1)
        return false;
    if (has_responded && (comparison->options.limit_ms == 0 || next_end_ms <= comparison->until_ms))
        return STELE_GUARD(GUARD_A_SECOND_BROKER_CONFIRMS);
    if (STELE_GUARD(GUARD_ONE_BROKER_OF_SEVERAL_IS_NOT_ENOUGH))
        stele_findings_differ(findings, (struct stele_finding_place){.kind = "unchecked", .subject = "brokers"},
                              "only one of the source's brokers was compared, because %s; if it is cut off from its "
                              "cluster, its topics, configs and ACLs may be old",
                              has_responded ? "there was no time for another" : "no other responds");
    return false;
}

static void judge(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_mirror_comparison *comparison = run->comparison;
    const struct stele_source_inventory *before = &comparison->before, *now = &comparison->now;
    const struct stele_error *error = before->error.err != STELE_OK ? &before->error : &now->error;
    const int64_t next_end_ms = 2 * now_ms(comparison) - comparison->round_ms + PAUSE_MS;
    find_differences(comparison, "source", error);
    if (!run->findings.has_no_memory && needs_second_broker(comparison, next_end_ms)) {
        comparison->is_confirming = true;
        read_now(task);
        return;
    }
    const bool has_memory = !run->findings.has_no_memory && error->err != STELE_NO_MEMORY;
    if (has_memory && run->findings.may_pass && !run->task.definition.is_paused &&
        next_end_ms <= comparison->wait_until_ms) {
        const bool keeps_before =
            before->groups.error.err == STELE_OK && before->coordinators_digest == now->coordinators_digest;
        stele_mirror_task_sleep(task, PAUSE_MS, keeps_before ? read_groups : read_before);
        return;
    }
    run->is_compared = has_memory;
    hand_back(comparison, has_memory);
}

static void give_up_on_the_copy(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_mirror_comparison *comparison = run->comparison;
    struct stele_error error;
    stele_local_offsets_stop(&comparison->groups);
    stele_mirror_progress_free(comparison->progress);
    comparison->progress = NULL;
    (void)stele_error_set(&error, STELE_REQUEST_TIMED_OUT, "a node of this cluster did not respond in time");
    find_differences(comparison, "copy", &error);
    run->is_compared = !run->findings.has_no_memory;
    hand_back(comparison, run->is_compared);
}

static void prepare(struct stele_mirror_comparison *comparison)
{
    struct stele_mirror_task *task = &comparison->run->task;
    const struct stele_alter_mirror_request *request = comparison->run->request;
    struct stele_error error;
    stele_arena_init(&comparison->arena, comparison->shard->env->mem, STELE_MEM_MIRRORS, 0);
    comparison->until_ms = now_ms(comparison) + comparison->options.limit_ms;
    if (stele_mirror_task_source(task) != NULL &&
        stele_bound_topics_of(&comparison->topics, task, &comparison->arena, request->topics, request->topic_count,
                              &error) != STELE_OK)
        stele_mirror_task_fail(task, error.err, "%s", error.text);
}

void stele_comparison_begin(struct stele_mirror_action_run *run, struct stele_comparison_options options,
                            stele_mirror_step *next)
{
    struct stele_mirror_task *task = &run->task;
    struct stele_shard *shard = task->active->shard;
    run->comparison = stele_mem_alloc(shard->env->mem, STELE_MEM_MIRRORS, sizeof(*run->comparison));
    if (run->comparison != NULL) {
        *run->comparison =
            (struct stele_mirror_comparison){.run = run, .shard = shard, .options = options, .next = next};
        prepare(run->comparison);
    } else {
        stele_mirror_task_fail_for_memory(task);
    }
    task->doing = "comparing the copy with the source";
    if (stele_mirror_task_continues(task))
        read_before(task);
}

void stele_comparison_finish(struct stele_mirror_action_run *run, stele_mirror_step *next)
{
    struct stele_mirror_comparison *comparison = run->comparison;
    if (!stele_mirror_task_continues(&run->task))
        return;
    run->task.doing = "comparing the copy with the source";
    comparison->next = next;
    comparison->is_finishing = true;
    comparison->wait_until_ms = now_ms(comparison) + comparison->options.wait_ms;
    read_groups(&run->task);
}
