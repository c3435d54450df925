#include "node/broker/forward.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/core/route.h"

#include <stdio.h>
#include <string.h>

enum {
    GRACE_MS = 500,  /* the controller answers at the time-out; that has a way to go */
    REFUSED_MS = 50, /* until the next try */
    APPLY_MS = 5000, /* for the image to hold what was done */
    CHECK_MS = 200,  /* between two checks of a connection on which a request waits */
    STOP_MS = 1000
};

static const char nothing_done[] = "the request was not forwarded: no active controller was reachable in time; try "
                                   "again, or see stele quorum status --local";
static const char not_known[] =
    "the controller did not respond, so the request may have been applied; check before you try again";
static const char stopping[] = "the request was rejected: the node is shutting down; use another node";

static int64_t now_ms_of(const struct stele_forward *forward)
{
    return stele_env_mono_ms(forward->active->shard->env);
}

static bool is_change(const struct stele_forward_ask *ask)
{
    return (stele_route_of(ask->request).flags & STELE_ROUTE_CHANGES) != 0;
}

static int64_t time_out_ms(const struct stele_forward_ask *ask)
{
    enum { DEFAULT_MS = 10000, MAX_MS = 600000 };
    int64_t ms = stele_route_of(ask->request).timeout_ms;
    return ms > 0 ? stele_min_i64(ms, MAX_MS) : DEFAULT_MS;
}

bool stele_forward_is_controller(const struct stele_forward *forward)
{
    return forward->active->node->phase == STELE_PHASE_SERVING && forward->active->is_active;
}

/* Ends. */

static void finish(struct stele_forward_ask *ask, enum stele_forward_end how)
{
    stele_list_remove(&ask->link);
    ask->forward->count--;
    ask->forward = NULL;
    ask->done(ask, how);
}

static void finish_with(struct stele_forward_ask *ask, enum stele_err err, const char *message)
{
    stele_response_set_error(ask->response, ask->request->header.api, err, message);
    finish(ask, STELE_FORWARD_ANSWERED);
}

static void wait_again(struct stele_forward_ask *ask)
{
    struct stele_forward *forward = ask->forward;
    ask->on = NULL;
    if (forward->is_stopping) {
        finish_with(ask, STELE_NOT_CONTROLLER, stopping);
        return;
    }
    stele_list_push(&forward->waiting, &ask->link);
}

/* What it leaves may be done or not. */
static void lost(struct stele_forward_ask *ask)
{
    if (is_change(ask))
        finish_with(ask, STELE_REQUEST_TIMED_OUT, not_known);
    else
        wait_again(ask);
}

static void answered(struct stele_forward_ask *ask, const struct stele_answer *answer)
{
    struct stele_forward *forward = ask->forward;
    int64_t now_ms = now_ms_of(forward);
    if (answer->response->header.is_refused) {
        forward->retry_ms = now_ms + REFUSED_MS;
        wait_again(ask);
        return;
    }
    size_t bytes = (size_t)(answer->records - answer->frame->bytes);
    if (stele_response_decode(ask->arena, answer->frame->bytes, bytes, ask->response) != STELE_OK) {
        finish(ask, STELE_FORWARD_NO_MEMORY); /* the link could decode it */
        return;
    }
    if (stele_response_error(ask->response, ask->request->header.api) ==
        STELE_NOT_CONTROLLER) { /* it lost that in the middle */
        forward->retry_ms = now_ms + REFUSED_MS;
        lost(ask);
        return;
    }
    ask->apply_offset = ask->response->header.metadata_offset;
    ask->response->header.metadata_offset = 0;
    if (!is_change(ask) || ask->apply_offset <= forward->active->mlog->applied_offset) {
        finish(ask, STELE_FORWARD_ANSWERED);
        return;
    }
    ask->deadline_ms = now_ms + APPLY_MS;
    stele_list_push(&forward->applying, &ask->link);
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_forward_ask *ask = STELE_CONTAINER_OF(call, struct stele_forward_ask, call);
    struct stele_forward *forward = ask->forward;
    ask->on->ask = NULL;
    ask->on = NULL;
    if (err == STELE_OK)
        answered(ask, answer);
    else if (call->is_sent)
        lost(ask);
    else
        wait_again(ask);
    stele_forward_look(forward);
}

/* Sending. */

static int32_t leader_of(const struct stele_forward *forward)
{
    const struct stele_metadata_log *mlog = forward->active->mlog;
    return mlog->is_running ? mlog->quorum.election.leader_id : STELE_NO_NODE;
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    struct stele_forward_link *of = STELE_CONTAINER_OF(link, struct stele_forward_link, link);
    const struct stele_peer *peer = stele_peers_find(of->forward->active->peers, of->node_id);
    STELE_ASSERT(peer != NULL);
    link->node_id = of->node_id;
    memcpy(out_address, peer->address, sizeof(peer->address));
}

static struct stele_forward_link *idle_link(struct stele_forward *forward)
{
    for (int i = 0; i < STELE_FORWARD_LINKS; i++) {
        if (forward->links[i].ask == NULL)
            return &forward->links[i];
    }
    return NULL;
}

static void send_on(struct stele_forward_link *on, struct stele_forward_ask *ask, int32_t leader_id)
{
    if (on->link.conn != NULL && on->node_id != leader_id)
        stele_link_drop(&on->link);
    if (on->node_id != leader_id)
        on->link.backoff = (struct stele_backoff){0};
    on->node_id = leader_id;
    ask->call = (struct stele_call){.done = call_done};
    stele_list_remove(&ask->link);
    on->ask = ask;
    ask->on = on;
    struct stele_request copy = *ask->request; /* the link has a header of its own */
    /* Deletions that wait for uploads hold the links. Those behind them must not all wait as long again. */
    if (copy.header.api == STELE_API_DELETE_TOPIC &&
        ask->deadline_ms - now_ms_of(on->forward) < time_out_ms(ask) * 3 / 4)
        copy.body.delete_topic.skips_upload = true;
    enum stele_err err = stele_link_call(&on->link, &ask->call, &copy, NULL);
    if (err != STELE_OK) {
        on->ask = NULL;
        ask->on = NULL;
        finish_with(ask, err, stele_err_text(err));
        return;
    }
    stele_link_set_deadline(&on->link, &ask->call, ask->deadline_ms + GRACE_MS);
}

/* Takes back the requests that wait for a connection to a node that no longer leads. One that was sent gets a short
 * time for its response once another node leads, because the former leader may be frozen. */
static void take_back(struct stele_forward *forward, int32_t leader_id)
{
    for (int i = 0; i < STELE_FORWARD_LINKS; i++) {
        struct stele_forward_link *on = &forward->links[i];
        struct stele_forward_ask *ask = on->ask;
        if (ask == NULL || on->node_id == leader_id)
            continue;
        if (ask->call.is_sent) {
            if (leader_id != STELE_NO_NODE)
                stele_link_set_deadline(&on->link, &ask->call,
                                        stele_min_i64(ask->call.deadline_ms, now_ms_of(forward) + GRACE_MS));
            continue;
        }
        on->ask = NULL;
        stele_link_cancel(&on->link, &ask->call);
        stele_link_drop(&on->link);
        wait_again(ask);
    }
}

/* Also idle ones, so that no change is sent on a dead connection, and ends with an unknown outcome. */
static void check_links(struct stele_forward *forward)
{
    for (int i = 0; i < STELE_FORWARD_LINKS && STELE_GUARD(1559); i++)
        stele_peer_link_check(&forward->links[i].link);
}

static void finish_applied(struct stele_forward *forward, int64_t now_ms)
{
    struct stele_list *at = forward->applying.next;
    while (at != &forward->applying) {
        struct stele_forward_ask *ask = STELE_CONTAINER_OF(at, struct stele_forward_ask, link);
        at = at->next;
        if (ask->apply_offset <= forward->active->mlog->applied_offset || ask->deadline_ms <= now_ms)
            finish(ask, STELE_FORWARD_ANSWERED);
    }
}

static void finish_late(struct stele_forward *forward, int64_t now_ms)
{
    struct stele_list *at = forward->waiting.next;
    while (at != &forward->waiting) {
        struct stele_forward_ask *ask = STELE_CONTAINER_OF(at, struct stele_forward_ask, link);
        at = at->next;
        if (ask->deadline_ms <= now_ms)
            finish_with(ask, STELE_NOT_CONTROLLER, nothing_done);
    }
}

static void send_waiting(struct stele_forward *forward, int64_t now_ms)
{
    int32_t leader_id = leader_of(forward);
    while (!stele_list_is_empty(&forward->waiting)) {
        struct stele_forward_ask *ask = STELE_CONTAINER_OF(forward->waiting.next, struct stele_forward_ask, link);
        if (stele_forward_is_controller(forward)) {
            finish(ask, STELE_FORWARD_HERE);
            continue;
        }
        struct stele_forward_link *on = idle_link(forward);
        if (on == NULL || now_ms < forward->retry_ms || stele_peers_find(forward->active->peers, leader_id) == NULL)
            return;
        send_on(on, ask, leader_id);
    }
}

static void arm(struct stele_forward *forward)
{
    int64_t deadline_ms = stele_list_is_empty(&forward->waiting) || forward->retry_ms <= now_ms_of(forward)
                              ? INT64_MAX
                              : forward->retry_ms;
    const struct stele_list *const lists[] = {&forward->waiting, &forward->applying};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        for (struct stele_list *at = lists[i]->next; at != lists[i]; at = at->next)
            deadline_ms =
                stele_min_i64(deadline_ms, STELE_CONTAINER_OF(at, struct stele_forward_ask, link)->deadline_ms);
    }
    for (int i = 0; i < STELE_FORWARD_LINKS; i++) {
        if (forward->links[i].ask != NULL)
            deadline_ms = stele_min_i64(deadline_ms, now_ms_of(forward) + CHECK_MS);
    }
    if (deadline_ms == INT64_MAX)
        stele_timer_cancel(forward->active->shard->wheel, &forward->timer);
    else
        stele_shard_arm(forward->active->shard, &forward->timer, deadline_ms);
}

void stele_forward_look(struct stele_forward *forward)
{
    if (!forward->is_open || forward->is_looking || forward->active->node->is_freeing)
        return;
    forward->is_looking = true;
    int64_t now_ms = now_ms_of(forward);
    finish_applied(forward, now_ms);
    take_back(forward, leader_of(forward));
    finish_late(forward, now_ms);
    check_links(forward);
    send_waiting(forward, now_ms);
    forward->is_looking = false;
    arm(forward);
}

static void fired(struct stele_timer *timer)
{
    stele_forward_look(STELE_CONTAINER_OF(timer, struct stele_forward, timer));
}

static void link_changed(struct stele_link *link, enum stele_err err)
{
    (void)err;
    stele_forward_look(STELE_CONTAINER_OF(link, struct stele_forward_link, link)->forward);
}

void stele_forward_take(struct stele_forward *forward, struct stele_forward_ask *ask)
{
    STELE_ASSERT(forward->is_open && ask->forward == NULL);
    ask->forward = forward;
    forward->count++;
    ask->deadline_ms = now_ms_of(forward) + time_out_ms(ask);
    stele_list_init(&ask->link);
    if (forward->is_stopping) {
        finish_with(ask, STELE_NOT_CONTROLLER, stopping);
    } else if (stele_forward_is_controller(forward)) {
        finish(ask, STELE_FORWARD_HERE);
    } else if (forward->count > STELE_FORWARD_MAX) {
        finish_with(ask, STELE_THROTTLING_QUOTA_EXCEEDED,
                    "the request was rejected: too many requests are waiting for the controller; try again later");
    } else {
        stele_list_push(&forward->waiting, &ask->link);
        stele_forward_look(forward);
    }
}

void stele_forward_drop(struct stele_forward_ask *ask)
{
    if (ask->forward == NULL)
        return;
    struct stele_forward_link *on = ask->on;
    stele_list_remove(&ask->link);
    ask->forward->count--;
    ask->forward = NULL;
    if (on != NULL) {
        on->ask = NULL;
        stele_link_cancel(&on->link, &ask->call);
    }
}

/* Life. */

void stele_forward_open(struct stele_forward *forward, struct stele_active *active)
{
    *forward = (struct stele_forward){.active = active, .is_open = true};
    stele_list_init(&forward->waiting);
    stele_list_init(&forward->applying);
    stele_timer_init(&forward->timer, fired);
    for (int i = 0; i < STELE_FORWARD_LINKS; i++) {
        struct stele_forward_link *on = &forward->links[i];
        on->forward = forward;
        on->node_id = STELE_NO_NODE;
        stele_link_init(&on->link, stele_peer_lane(active->shard, STELE_LANE_FORWARD));
        on->link.next_address = next_address;
        on->link.changed = link_changed;
    }
}

void stele_forward_stop(struct stele_forward *forward)
{
    if (!forward->is_open || forward->is_stopping)
        return;
    int64_t until_ms = now_ms_of(forward) + STOP_MS;
    forward->is_stopping = forward->is_looking = true;
    take_back(forward, STELE_NO_NODE);
    forward->is_looking = false;
    for (int i = 0; i < STELE_FORWARD_LINKS; i++) {
        struct stele_forward_link *on = &forward->links[i];
        if (on->ask != NULL)
            stele_link_set_deadline(&on->link, &on->ask->call, stele_min_i64(on->ask->call.deadline_ms, until_ms));
    }
    while (!stele_list_is_empty(&forward->waiting))
        finish_with(STELE_CONTAINER_OF(forward->waiting.next, struct stele_forward_ask, link), STELE_NOT_CONTROLLER,
                    stopping);
    while (!stele_list_is_empty(&forward->applying))
        finish(STELE_CONTAINER_OF(forward->applying.next, struct stele_forward_ask, link), STELE_FORWARD_ANSWERED);
    arm(forward);
}

void stele_forward_end(struct stele_forward *forward)
{
    if (!forward->is_open)
        return;
    STELE_ASSERT(forward->count == 0);
    forward->is_open = false;
    for (int i = 0; i < STELE_FORWARD_LINKS; i++)
        stele_link_close(&forward->links[i].link);
    stele_timer_cancel(forward->active->shard->wheel, &forward->timer);
}
