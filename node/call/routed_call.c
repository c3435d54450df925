/* A call is in one of three states: a handler of this node has it (`local`), its end is posted, or it polls. While it
 * polls it has a direct attempt, a relayed one, both or none. */
#include "node/call/routed_call.h"

#include "base/check.h"
#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/call/attempt.h"
#include "node/core/route.h"
#include "node/metadata/metadata_view.h"

enum { POLL_MS = 10, SILENCE_MS = 500 };
enum { GUARD_DEFERS_OTHER_CALLS = 3413 };

static void abandon_attempts(struct stele_routed_call *call)
{
    stele_attempt_abandon(call->direct);
    stele_attempt_abandon(call->relayed);
    call->direct = call->relayed = NULL;
}

static void release_local(struct stele_routed_call *call)
{
    if (call->local != NULL)
        call->shard->node->root->release_call(call->local);
    call->local = NULL;
    call->local_response = NULL;
}

static void leave_owner(struct stele_routed_call *call)
{
    if (call->owner == NULL)
        return;
    stele_list_remove(&call->owner_link);
    call->owner->count--;
    call->owner = NULL;
}

/* `answer` is NULL after a failure. The handler of one local call can end another, for instance if its append advances
 * the high watermark. */
static void finish(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_shard *shard = call->shard;
    if (call->is_sending ||
        (call->local != NULL && shard->routed_send_depth > 0 && STELE_GUARD(GUARD_DEFERS_OTHER_CALLS))) {
        call->is_posted = true;
        shard->env->ops->post(shard->env, &call->task);
        return;
    }
    leave_owner(call);
    abandon_attempts(call);
    stele_timer_cancel(shard->wheel, &call->timer);
    call->pending.stop = NULL;
    if (call->done != NULL)
        call->done(call, answer);
    release_local(call);
    stele_buf_unref(call->records);
    stele_pending_end(&call->pending);
    stele_mem_free(shard->env->mem, call);
}

static void finish_locally(struct stele_routed_call *call)
{
    const struct stele_answer answer = {.response = call->local_response};
    finish(call, answer.response != NULL ? &answer : NULL);
}

static void posted(struct stele_task *task)
{
    finish_locally(STELE_CONTAINER_OF(task, struct stele_routed_call, task));
}

static bool may_repeat(const struct stele_routed_call *call)
{
    return call->target.kind != STELE_TARGET_NODE && call->done != NULL && !stele_shard_is_stopped(call->shard) &&
           stele_env_mono_ms(call->shard->env) < call->deadline_ms;
}

/* `response` is NULL after a failure. */
static bool is_repeated(struct stele_routed_call *call, const struct stele_response *response)
{
    return may_repeat(call) && (response == NULL || (call->wants_retry != NULL && call->wants_retry(call, response)));
}

static void poll_soon(struct stele_routed_call *call)
{
    stele_shard_arm(call->shard, &call->timer,
                    stele_min_i64(stele_env_mono_ms(call->shard->env) + POLL_MS, call->deadline_ms));
}

void stele_routed_call_served(struct stele_routed_call *call, const struct stele_response *response, const char *why)
{
    stele_timer_cancel(call->shard->wheel, &call->timer);
    call->local_response = response;
    if (response == NULL)
        (void)stele_error_set(&call->error, STELE_CLOSED, "%s", why != NULL ? why : "the request has no response");
    if (is_repeated(call, response)) {
        release_local(call);
        poll_soon(call);
    } else {
        finish_locally(call);
    }
}

static void note_stop(struct stele_routed_call *call)
{
    (void)stele_error_set(&call->error, STELE_CANCELLED, "the node is shutting down");
}

static void attempt_ended(void *arg, struct stele_attempt *attempt, enum stele_err err,
                          const struct stele_answer *answer)
{
    struct stele_routed_call *call = arg;
    const bool is_direct = attempt == call->direct;
    *(is_direct ? &call->direct : &call->relayed) = NULL;
    if (err == STELE_OK && !answer->response->header.is_refused) {
        if (is_repeated(call, answer->response))
            abandon_attempts(call);
        else
            finish(call, answer);
        return;
    }
    if (stele_shard_is_stopped(call->shard))
        note_stop(call);
    else if (is_direct)
        (void)stele_error_set(&call->error, err != STELE_OK ? err : STELE_CLOSED, "node %d did not respond: %s",
                              (int)call->node_id, stele_err_text(err != STELE_OK ? err : STELE_CLOSED));
    if (call->direct == NULL && call->relayed == NULL && !may_repeat(call))
        finish(call, NULL);
}

/* STELE_NO_NODE: `error` says why there is none. */
static int32_t locate(struct stele_routed_call *call)
{
    const struct stele_target *target = &call->target;
    if (target->kind == STELE_TARGET_NODE)
        return target->node_id;
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    const bool is_leader = target->kind == STELE_TARGET_LEADER;
    const enum stele_err err = is_leader ? STELE_LEADER_NOT_AVAILABLE : STELE_COORDINATOR_NOT_AVAILABLE;
    const char *name = is_leader ? "the topic" : stele_internal_kind(target->topic)->name;
    const struct stele_metadata_topic *topic = view == NULL ? NULL
                                               : is_leader
                                                   ? stele_metadata_view_topic_of(view, &target->partition.topic_id)
                                                   : stele_metadata_view_topic(view, name);
    if (topic == NULL || topic->partition_count == 0 || (!is_leader && !topic->is_internal)) {
        (void)stele_error_set(&call->error, err, "%s does not exist", name);
        return STELE_NO_NODE;
    }
    const int32_t number =
        is_leader ? target->partition.number : stele_group_partition(target->key, (int32_t)topic->partition_count);
    if ((size_t)number < topic->partition_count && topic->partitions[number].leader_id != STELE_NO_NODE)
        return topic->partitions[number].leader_id;
    (void)stele_error_set(&call->error, err, "%s-%d has no leader", topic->name, (int)number);
    return STELE_NO_NODE;
}

/* The node's probes also cover connections that have had no request since the cut. */
static bool is_silent(const struct stele_routed_call *call)
{
    return stele_attempt_silence_ms(call->direct) >= SILENCE_MS ||
           stele_nodes_is_silent(call->shard->nodes, call->node_id);
}

/* A node that the controller cannot reach is fenced, so no other relay is needed. An older release would run the
 * request itself. */
static void relay_if_silent(struct stele_routed_call *call)
{
    const struct stele_node_context *node = call->shard->node;
    if (call->is_direct || call->has_relayed || call->relayed != NULL || !STELE_GUARD(570) || !is_silent(call) ||
        (node->feature_level < STELE_FEATURE_RELAY && STELE_GUARD(572)) ||
        !stele_route_may_relay(stele_route_of(&call->request)))
        return;
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    const int32_t via_id = view != NULL ? view->controller_id : STELE_NO_NODE;
    if (via_id != STELE_NO_NODE && via_id != node->node_id && via_id != call->node_id)
        call->has_relayed = stele_attempt_begin(call, via_id, attempt_ended, &call->relayed) == STELE_OK;
}

static void serve_locally(struct stele_routed_call *call)
{
    stele_shard_arm(call->shard, &call->timer, call->deadline_ms);
    if (!call->shard->node->root->serve_call(call))
        stele_routed_call_served(call, NULL, "memory ran out");
}

/* A node that is cut off from the controller has no relay, and does not learn who takes over
 * from a coordinator that is silent, or from its own after that has refused. */
static bool is_hopeless(const struct stele_routed_call *call)
{
    const struct stele_shard *shard = call->shard;
    const struct stele_known_node *self = stele_nodes_find(shard->nodes, shard->node->node_id);
    return call->target.kind == STELE_TARGET_COORDINATOR && self != NULL &&
           self->status.standing != STELE_STANDING_CONNECTED && STELE_GUARD(884) &&
           (stele_nodes_is_silent(shard->nodes, call->node_id) ||
            (call->node_id == shard->node->node_id && call->error.err != STELE_OK));
}

static void advance(struct stele_routed_call *call)
{
    const int32_t node_id = locate(call);
    if (node_id != call->node_id && (STELE_GUARD(571) || call->direct == NULL)) {
        abandon_attempts(call);
        call->node_id = node_id;
    }
    if (is_hopeless(call)) {
        (void)stele_error_set(&call->error, STELE_COORDINATOR_NOT_AVAILABLE,
                              "this node is cut off from the controller, and finds no coordinator");
        finish(call, NULL);
        return;
    }
    if (call->node_id == call->shard->node->node_id) {
        serve_locally(call);
        return;
    }
    if (call->node_id != STELE_NO_NODE && call->direct == NULL && (call->is_sending || may_repeat(call))) {
        const enum stele_err err = stele_attempt_begin(call, call->node_id, attempt_ended, &call->direct);
        call->has_relayed = false;
        if (err != STELE_OK) {
            (void)stele_error_set(&call->error, err, "%s", stele_err_text(err));
            finish(call, NULL);
            return;
        }
    }
    if (call->direct != NULL)
        relay_if_silent(call);
    stele_attempt_check(call->direct);
    stele_attempt_check(call->relayed);
    poll_soon(call);
}

/* The call may be gone afterwards. */
static void give_up(struct stele_routed_call *call)
{
    if (call->is_posted)
        return;
    if (call->local != NULL)
        call->shard->node->root->hurry_call(call->local);
    else
        finish(call, NULL);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_routed_call *call = STELE_CONTAINER_OF(timer, struct stele_routed_call, timer);
    if (call->local == NULL && stele_env_mono_ms(call->shard->env) < call->deadline_ms) {
        advance(call);
        return;
    }
    if (call->local == NULL && (call->direct != NULL || call->error.err == STELE_OK))
        (void)stele_error_set(&call->error, STELE_REQUEST_TIMED_OUT, "node %d did not respond within %d ms",
                              (int)call->node_id, (int)call->timeout_ms);
    give_up(call);
}

static void stop(struct stele_pending *pending)
{
    struct stele_routed_call *call = STELE_CONTAINER_OF(pending, struct stele_routed_call, pending);
    if (call->local == NULL)
        note_stop(call);
    give_up(call);
}

static void drop(struct stele_pending *pending)
{
    struct stele_routed_call *call = STELE_CONTAINER_OF(pending, struct stele_routed_call, pending);
    call->done = NULL;
    finish(call, NULL);
}

struct stele_routed_call *stele_routed_call_new(struct stele_shard *shard, enum stele_mem_tag tag, size_t data_bytes)
{
    struct stele_routed_call *call = stele_mem_alloc(shard->env->mem, tag, sizeof(*call) + data_bytes);
    if (call != NULL)
        call->shard = shard;
    return call;
}

void stele_routed_call_send(struct stele_routed_call *call, struct stele_routed_calls *owner)
{
    struct stele_shard *shard = call->shard;
    STELE_ASSERT(call->done != NULL && call->timeout_ms > 0 && call->lane >= STELE_LANE_SHARED);
    STELE_ASSERT(!stele_route_of(&call->request).is_for_controller ||
                 (call->target.kind == STELE_TARGET_NODE && call->target.node_id == shard->node->node_id));
    call->owner = owner;
    if (owner != NULL && owner->count++ == 0)
        stele_list_init(&owner->list);
    if (owner != NULL)
        stele_list_push(&owner->list, &call->owner_link);
    call->deadline_ms = stele_env_mono_ms(shard->env) + call->timeout_ms;
    call->node_id = STELE_NO_NODE;
    call->task.run = posted;
    stele_timer_init(&call->timer, timer_fired);
    call->pending = (struct stele_pending){.stop = stop, .drop = drop, .is_awaited = true};
    stele_pending_add(shard, &call->pending);
    call->is_sending = true;
    shard->routed_send_depth++;
    if (stele_shard_is_stopped(shard))
        stop(&call->pending);
    else
        advance(call);
    shard->routed_send_depth--;
    call->is_sending = false;
}

void stele_routed_calls_expire(struct stele_routed_calls *owner)
{
    for (struct stele_list *at = owner->list.next; owner->count > 0 && at != &owner->list; at = at->next) {
        struct stele_routed_call *call = STELE_CONTAINER_OF(at, struct stele_routed_call, owner_link);
        call->deadline_ms = stele_env_mono_ms(call->shard->env);
        poll_soon(call);
    }
}

void stele_routed_calls_cancel(struct stele_routed_calls *owner)
{
    while (owner->count > 0) {
        struct stele_routed_call *call = STELE_CONTAINER_OF(owner->list.next, struct stele_routed_call, owner_link);
        leave_owner(call);
        call->done = NULL;
        if (!call->shard->node->is_freeing)
            give_up(call);
    }
}
