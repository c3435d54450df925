#include "node/mirror/actions/action.h"

#include "node/mirror/actions/action_steps.h"
#include "node/mirror/actions/comparison.h"
#include "node/mirror/definition/definition.h"

#include <string.h>

/* As for a forwarded request. The response leaves a little earlier, so that it reaches the client in time. */
enum { TIMEOUT_MS_DEFAULT = 10000, TIMEOUT_MS_MAX = 600000, EARLY_MS_MAX = 500, EARLY_DIVISOR = 20 };

static void cancel_waits(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_cancel_check(run);
    stele_comparison_free(run->comparison);
    run->comparison = NULL;
    stele_timer_cancel(task->active->shard->wheel, &run->deadline);
    stele_poll_release(run->actions->pollers, &run->hold);
    stele_list_remove(&run->link);
    run->actions->count--;
}

/* A client would take the source's error codes for this cluster's: it would reconnect, or doubt its own rights. */
static enum stele_err code_of(const struct stele_mirror_task *task)
{
    if (!task->is_source_error)
        return task->error.err;
    return stele_err_class(task->error.err) == STELE_CLASS_FATAL ? STELE_INVALID_CONFIG : STELE_BROKER_NOT_AVAILABLE;
}

static void add_findings(struct stele_alter_mirror_response *response, const struct stele_findings *findings)
{
    response->is_compared = true;
    response->differences = findings->differences;
    response->difference_count = findings->difference_count;
    response->omissions = findings->omissions;
    response->omission_count = findings->omission_count;
    response->unlisted_differences = findings->unlisted_differences;
    response->unlisted_omissions = findings->unlisted_omissions;
    response->compared_offsets = findings->compared_offsets;
    response->moved_offsets = findings->moved_offsets;
}

static void ended(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (run->is_committed && task->error.err != STELE_OK) {
        stele_action_warn(
            run, stele_mirror_task_text(task, "the mirror exists, and creates its remaining topics by itself: %.400s",
                                        task->error.text));
        task->error = (struct stele_error){.err = STELE_OK};
        task->is_source_error = false;
    }
    struct stele_mirror_topic *topics = stele_mirror_task_array(task, run->chosen_count, sizeof(*topics));
    for (size_t i = 0; topics != NULL && i < run->chosen_count; i++) {
        const struct stele_image_topic *local = stele_action_local(run, &run->chosen[i]);
        topics[i] = run->chosen[i].shown;
        if (local != NULL)
            topics[i].state = stele_image_mirror_state(local);
    }
    if (run->response.source_cluster_id == NULL)
        run->response.source_cluster_id = task->mirror != NULL ? task->mirror->source_cluster_id : "";
    run->response = (struct stele_alter_mirror_response){.err = code_of(task),
                                                         .message = task->error.text,
                                                         .source_cluster_id = run->response.source_cluster_id,
                                                         .topics = topics,
                                                         .topic_count = topics != NULL ? run->chosen_count : 0,
                                                         .partitions = run->partitions,
                                                         .partition_count = run->partition_count,
                                                         .warnings = run->warnings,
                                                         .warning_count = run->warning_count,
                                                         .unmatched_items = run->unmatched.items,
                                                         .unmatched_item_count = run->unmatched.count,
                                                         .refused_groups = run->refused_groups,
                                                         .refused_group_count = run->refused_group_count};
    if (run->is_compared)
        add_findings(&run->response, &run->findings);
    run->done(run);
}

/* The last step of some actions. */

/* `list` NULL: it stops at the first. */
static bool has_awaited(const struct stele_mirror_action_run *run, struct stele_name_list *list)
{
    for (size_t i = 0; i < run->chosen_count; i++) {
        const struct stele_image_topic *topic = stele_action_local(run, &run->chosen[i]);
        for (int32_t number = 0; topic != NULL && number < topic->partition_count; number++) {
            if (topic->partitions[number].state.mirror_state != (int32_t)run->awaited)
                continue;
            if (list == NULL)
                return true;
            stele_name_list_add(list, topic->name, number);
        }
    }
    return list != NULL && list->count > 0;
}

void stele_action_await(struct stele_mirror_action_run *run, enum stele_mirror_state state)
{
    run->awaited = state;
    if (!has_awaited(run, NULL))
        stele_mirror_task_end(&run->task);
}

static void timed_out(struct stele_timer *timer)
{
    struct stele_mirror_action_run *run = STELE_CONTAINER_OF(timer, struct stele_mirror_action_run, deadline);
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list list = {.count = 0};
    struct stele_error error;
    if (run->awaited != STELE_MIRROR_NONE && has_awaited(run, &list))
        (void)stele_error_set(
            &error, STELE_REQUEST_TIMED_OUT,
            "the %s has begun, and is not finished for %s. A partition finishes by itself once it has a "
            "leader and min.insync.replicas in its ISR. Repeat the command to wait for that",
            run->awaited == STELE_MIRROR_PROMOTING ? "promotion" : "truncation", stele_name_list_text(task, &list));
    else
        (void)stele_error_set(&error, STELE_REQUEST_TIMED_OUT,
                              "the request timed out while the controller was %s; it is safe to repeat it",
                              task->doing);
    stele_mirror_task_abort(task, error.err, error.text);
}

void stele_mirror_actions_look(struct stele_mirror_actions *actions)
{
    const struct stele_active *active = actions->pollers->active;
    for (struct stele_list *at = actions->running.next; at != &actions->running;) {
        struct stele_mirror_action_run *run = STELE_CONTAINER_OF(at, struct stele_mirror_action_run, link);
        at = at->next;
        if (!active->is_active || active->node->phase != STELE_PHASE_SERVING)
            stele_mirror_task_abort(
                &run->task, STELE_NOT_CONTROLLER,
                "the active controller has changed or is shutting down; it is safe to repeat the request");
        else if (run->awaited != STELE_MIRROR_NONE)
            stele_action_await(run, run->awaited);
    }
}

/* The first step. */

static void dispatch(struct stele_mirror_task *task)
{
    static stele_mirror_step *const steps[] = {
        [STELE_MIRROR_CREATE] = stele_action_create,     [STELE_MIRROR_ALTER] = stele_action_alter,
        [STELE_MIRROR_DELETE] = stele_action_delete,     [STELE_MIRROR_PROMOTE] = stele_action_promote,
        [STELE_MIRROR_FAILOVER] = stele_action_failover, [STELE_MIRROR_TRUNCATE] = stele_action_truncate,
        [STELE_MIRROR_ADOPT] = stele_action_adopt,       [STELE_MIRROR_ACCEPT_GAPS] = stele_action_accept_gaps};
    const struct stele_mirror_action_run *run = stele_action_of(task);
    const struct stele_alter_mirror_request *request = run->request;
    const enum stele_mirror_action action = request->action;
    const bool defines =
        action == STELE_MIRROR_CREATE || (action == STELE_MIRROR_ADOPT && request->definition.bootstrap[0] != 0);
    const bool takes_topics =
        action != STELE_MIRROR_CREATE && action != STELE_MIRROR_ALTER && action != STELE_MIRROR_DELETE;
    struct stele_error error;
    if (!task->active->is_active || task->active->node->phase != STELE_PHASE_SERVING)
        stele_mirror_task_fail(task, STELE_NOT_CONTROLLER,
                               "this node is not the active controller, or is shutting down");
    else if (stele_mirror_name_check(request->definition.name, &error) != STELE_OK)
        stele_mirror_task_fail(task, error.err, "%s", error.text);
    else if ((size_t)action >= STELE_ARRAY_LEN(steps))
        stele_mirror_task_fail(task, STELE_INVALID_REQUEST, "there is no action %d on mirrors", (int)action);
    else if (task->mirror == NULL && !defines)
        stele_mirror_task_fail(task, STELE_RESOURCE_NOT_FOUND, "there is no mirror '%s'", request->definition.name);
    else if (request->topic_count > 0 && !takes_topics)
        stele_mirror_task_fail(task, STELE_INVALID_REQUEST,
                               "this action applies to a whole mirror, and takes no list of topics");
    else if (request->topic_count > STELE_MIRROR_NAMED_TOPICS_MAX)
        stele_mirror_task_fail(task, STELE_INVALID_REQUEST,
                               "a request names at most %d topics; without any it applies to all",
                               STELE_MIRROR_NAMED_TOPICS_MAX);
    else if (request->accepted_count > STELE_FINDINGS_MAX)
        stele_mirror_task_fail(task, STELE_INVALID_REQUEST, "a request accepts at most %d names; KIND:* accepts a kind",
                               STELE_FINDINGS_MAX);
    else if (run->actions->count > STELE_MIRROR_ACTIONS_MAX)
        stele_mirror_task_fail(task, STELE_THROTTLING_QUOTA_EXCEEDED,
                               "%d changes of mirrors are under way; retry when one has ended",
                               STELE_MIRROR_ACTIONS_MAX);
    if (stele_mirror_task_continues(task))
        steps[action](task);
}

void stele_mirror_action_begin(struct stele_mirror_actions *actions, struct stele_mirror_action_run *run)
{
    struct stele_active *active = actions->pollers->active;
    int64_t ms =
        run->request->timeout_ms > 0 ? stele_min_i64(run->request->timeout_ms, TIMEOUT_MS_MAX) : TIMEOUT_MS_DEFAULT;
    ms -= stele_min_i64(ms / EARLY_DIVISOR, EARLY_MS_MAX);
    run->actions = actions;
    run->timeout_ms = ms;
    actions->count++;
    stele_list_push(&actions->running, &run->link);
    stele_timer_init(&run->deadline, timed_out);
    stele_shard_arm(active->shard, &run->deadline, stele_env_mono_ms(active->shard->env) + ms);
    stele_mirror_task_begin(&run->task, active, run->request->definition.name, ended);
    run->task.cancel = cancel_waits;
    dispatch(&run->task);
}

void stele_mirror_action_drop(struct stele_mirror_action_run *run)
{
    stele_mirror_task_drop(&run->task);
    stele_findings_deinit(&run->findings);
}

void stele_mirror_actions_init(struct stele_mirror_actions *actions, struct stele_mirror_pollers *pollers)
{
    *actions = (struct stele_mirror_actions){.pollers = pollers};
    stele_list_init(&actions->running);
}
