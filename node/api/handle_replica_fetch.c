/* A fetch of a follower, on the shard of its connection: what is asked of each data shard, the wait, the answer. The
 * parts of the session do the rest (node/partition/replica_session.h).
 *
 * States of a fetch: WAITING (behind another of its connection) -> ASKING (parts have it) -> answered.
 * In a stream also: ASKING -> (a response with has_more) ASKING -> replaced, without a further response. */
#include "base/check.h"
#include "node/api/services.h"
#include "node/partition/replica_session.h"

#include <string.h>

enum {
    /* After a small response, more records wait until everything is acknowledged or the pause is over. Small writes
     * then share responses: on a fast network as without a stream, on a slow one by the ms. */
    PAUSE_US = 750,
    STREAM_ARENA_BYTES_MAX = 4 << 20, /* a request whose responses have taken more gets its last one */
};

struct stele_replica_fetch {
    struct stele_list link; /* in the session's waiting ones */
    struct stele_replica_session *session;
    struct stele_server_call *call;
    struct stele_timer timer;
    int pending; /* parts that did not reply, hurries that did not come back */
    bool is_hurried;
    enum stele_err err;
    struct stele_replica_result *results;
    struct stele_fetch_result *out;
    size_t result_count;
};

static void begin_next(struct stele_replica_session *session);
static void ask_parts(struct stele_replica_fetch *fetch);

static int64_t window_of(const struct stele_replica_fetch *fetch)
{
    return stele_max_i64(fetch->call->request.body.fetch.stream_window_bytes, 0);
}

static bool is_overdue(const struct stele_replica_fetch *fetch)
{
    return stele_env_mono_ms(fetch->call->shard->env) >= fetch->session->respond_by_ms;
}

static void drop_results(struct stele_replica_fetch *fetch)
{
    for (size_t i = 0; i < fetch->result_count; i++) {
        struct stele_fetch_hold *hold = fetch->results[i].hold;
        if (hold == NULL)
            continue;
        hold->pending = NULL;
        stele_fetch_hold_unref(hold);
    }
    fetch->result_count = 0;
}

/* Only what was sent and what is to be sent is held. */
static void release(struct stele_server_call *call)
{
    struct stele_replica_fetch *fetch = call->state;
    stele_timer_cancel(call->shard->wheel, &fetch->timer);
    stele_list_remove(&fetch->link);
    drop_results(fetch);
    if (fetch->session->current == fetch)
        fetch->session->current = NULL; /* the node ends in the middle */
}

/* The answer. */

static void finish(struct stele_replica_fetch *fetch, enum stele_err err, const char *why)
{
    struct stele_replica_session *session = fetch->session;
    struct stele_server_call *call = fetch->call;
    stele_timer_cancel(call->shard->wheel, &fetch->timer);
    if (session->current == fetch)
        session->current = NULL;
    /* The parts read and wait on their own shards, so all of a long poll counts as its wait for records. */
    if (call->request.body.fetch.max_wait_ms > 0)
        call->stages.wait_us = stele_env_mono_us(call->shard->env) - call->came_us;
    if (!call->has_no_answer)
        session->respond_by_ms = 0;
    call->response.body.fetch.err = err;
    call->response.body.fetch.session_id = session->words.id;
    session->is_finishing = true; /* the call may take the connection with it */
    if (why != NULL)
        stele_server_call_fail(call, why);
    else
        stele_server_call_done(call);
    session->is_finishing = false;
    if (!session->is_over)
        begin_next(session);
    else if (!session->is_beginning)
        stele_replica_session_end(session);
}

static void fill(struct stele_fetch_result *out, const struct stele_replica_result *result)
{
    const struct stele_fetch_answer *answer = &result->answer;
    *out = (struct stele_fetch_result){STELE_FETCH_RESULT_PLAIN,
                                       .err = answer->err,
                                       .topic_id = result->key.topic_id,
                                       .partition = result->key.number,
                                       .high_watermark = answer->high_watermark,
                                       .last_stable_offset = -1,
                                       .log_start_offset = answer->log_start_offset,
                                       .current_leader_id = -1,
                                       .current_leader_epoch = -1};
    out->log_end_offset = answer->log_end_offset;
    out->gaps_below = answer->marks.gaps_below;
    out->tombstone_horizon = answer->marks.tombstone_horizon;
    out->all_cleaned_offset = answer->all_cleaned_offset;
    out->gap_end_offset = answer->gap_end_offset;
    out->epoch_end_offset = answer->marks.gaps_below > 0 ? answer->epoch_end_offset : 0;
    out->diverging_epoch = answer->diverging.epoch;
    out->diverging_end_offset = answer->diverging.end_offset;
    if (answer->err == STELE_NOT_LEADER_OR_FOLLOWER || answer->err == STELE_FENCED_LEADER_EPOCH) {
        out->current_leader_id = answer->leader_id;
        out->current_leader_epoch = answer->current_leader_epoch;
    }
}

/* An error or a divergence ends the responses to a request, so that it is not repeated with every append. */
static bool may_go_on(const struct stele_replica_fetch *fetch)
{
    const struct stele_server_call *call = fetch->call;
    for (size_t i = 0; i < fetch->result_count; i++) {
        if (fetch->out[i].err != STELE_OK || fetch->out[i].diverging_epoch >= 0)
            return false;
    }
    return fetch->result_count > 0 && !call->is_hurried && call->request.body.fetch.session_epoch > 0 &&
           call->request.body.fetch.max_wait_ms > 0 && call->session->calls.next == &call->link &&
           call->arena.total_bytes < STREAM_ARENA_BYTES_MAX;
}

static void send_and_go_on(struct stele_replica_fetch *fetch)
{
    struct stele_replica_session *session = fetch->session;
    struct stele_server_call *call = fetch->call;
    call->response.body.fetch.session_id = session->words.id;
    if (!stele_server_call_send(call)) {
        finish(fetch, STELE_OK, "memory ran out");
        return;
    }
    const int64_t now_ms = stele_env_mono_ms(call->shard->env);
    for (int i = 0; i < session->part_count; i++) {
        struct stele_replica_question *question = &session->parts[i].question;
        question->line_count = question->forgotten_count = 0;
        question->haste = STELE_HASTE_NONE;
        question->is_window_full = false;
        question->paused_until_us = session->paused_until_us;
    }
    drop_results(fetch);
    call->response.body.fetch = (struct stele_fetch_response){.err = STELE_OK};
    call->piece_count = 0;
    call->piece_bytes = 0;
    fetch->is_hurried = false;
    session->respond_by_ms = now_ms + call->request.body.fetch.max_wait_ms;
    ask_parts(fetch);
}

static void answer_in_stream(struct stele_replica_fetch *fetch)
{
    struct stele_replica_session *session = fetch->session;
    struct stele_server_call *call = fetch->call;
    struct stele_fetch_response *response = &call->response.body.fetch;
    for (size_t i = 0; i < fetch->result_count; i++) {
        const struct stele_stream_place *place = &fetch->results[i].place;
        fetch->out[i].stream_fetch_offset = place->fetch_offset;
        fetch->out[i].stream_last_fetched_epoch = place->last_fetched_epoch;
        fetch->out[i].stream_next_offset = place->next_offset;
    }
    stele_stream_window_use(&session->window, fetch->result_count, call->piece_bytes);
    if (call->piece_count > 0)
        session->paused_until_us =
            call->piece_bytes < STELE_STREAM_SMALL_BYTES ? stele_env_mono_us(call->shard->env) + PAUSE_US : 0;
    const bool is_open = stele_stream_window_is_open(&session->window, window_of(fetch));
    STELE_METRIC_ADD(call->shard->env->metrics, replica_window_full, !is_open && call->piece_count > 0);
    response->is_streamed = true;
    response->stream_sent_bytes = session->window.sent_bytes;
    response->has_more = is_open && may_go_on(fetch);
    call->has_no_answer = fetch->result_count == 0 && call->request.body.fetch.session_epoch > 0 &&
                          !stele_list_is_empty(&session->waiting) && !is_overdue(fetch);
    if (response->has_more)
        send_and_go_on(fetch);
    else
        finish(fetch, STELE_OK, NULL);
}

static void answer(struct stele_replica_fetch *fetch)
{
    struct stele_server_call *call = fetch->call;
    if (fetch->result_count > 0 && fetch->err == STELE_OK) {
        fetch->out = stele_arena_array(&call->arena, fetch->result_count, sizeof(*fetch->out));
        call->pieces = stele_arena_array(&call->arena, fetch->result_count, sizeof(*call->pieces));
        if (fetch->out == NULL || call->pieces == NULL)
            fetch->err = STELE_NO_MEMORY;
    }
    if (fetch->err != STELE_OK) {
        finish(fetch, STELE_OK, "memory ran out");
        return;
    }
    for (size_t i = 0; i < fetch->result_count; i++) {
        struct stele_fetch_hold *hold = fetch->results[i].hold;
        fill(&fetch->out[i], &fetch->results[i]);
        if (hold == NULL || hold->pending == NULL)
            continue;
        hold->pending = NULL;
        fetch->out[i].records_bytes = (uint32_t)hold->slice.bytes;
        call->pieces[call->piece_count++] =
            (struct stele_piece){.file = &hold->send, .pos = hold->slice.pos, .bytes = hold->slice.bytes};
        call->piece_bytes += hold->slice.bytes;
    }
    STELE_METRIC_ADD(call->shard->env->metrics, replication_sent, call->piece_bytes);
    call->response.body.fetch.results = fetch->out;
    call->response.body.fetch.result_count = fetch->result_count;
    if (window_of(fetch) > 0)
        answer_in_stream(fetch);
    else
        finish(fetch, STELE_OK, NULL);
}

/* Replies. */

static void revoked(struct stele_fetch_hold *hold)
{
    struct stele_replica_result *result = hold->arg;
    result->answer.err = STELE_NOT_LEADER_OR_FOLLOWER;
}

static void take_results(struct stele_replica_fetch *fetch, struct stele_replica_part *part)
{
    size_t count = part->result_count;
    part->result_count = 0;
    if (count == 0)
        return;
    struct stele_replica_result *all =
        stele_arena_array(&fetch->call->arena, fetch->result_count + count, sizeof(*all));
    if (all == NULL)
        fetch->err = STELE_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        struct stele_fetch_hold *hold = part->results[i].hold;
        if (hold != NULL)
            stele_fetch_hold_arrived(hold);
        if (hold != NULL && all == NULL)
            stele_fetch_hold_unref(hold);
    }
    if (all == NULL)
        return;
    if (fetch->result_count > 0)
        memcpy(all, fetch->results, fetch->result_count * sizeof(*all));
    memcpy(all + fetch->result_count, part->results, count * sizeof(*all));
    fetch->results = all;
    fetch->result_count += count;
    for (size_t i = 0; i < fetch->result_count; i++) {
        struct stele_fetch_hold *hold = all[i].hold;
        if (hold == NULL)
            continue;
        if (i >= fetch->result_count - count)
            hold->pending = &hold->slice;
        hold->revoked = revoked;
        hold->arg = &all[i];
    }
}

/* Of a fetch that waits no longer. */
static enum stele_replica_haste haste_of(const struct stele_replica_fetch *fetch)
{
    const bool is_replaced = window_of(fetch) > 0 && fetch->call->is_hurried && !is_overdue(fetch);
    return is_replaced ? STELE_HASTE_REPLACED : STELE_HASTE_RESPOND;
}

static void hurry_parts(struct stele_replica_fetch *fetch)
{
    struct stele_replica_session *session = fetch->session;
    fetch->is_hurried = true;
    for (int i = 0; i < session->part_count; i++) {
        struct stele_replica_part *part = &session->parts[i];
        if (!part->is_asked || part->hurry != STELE_HASTE_NONE)
            continue;
        fetch->pending++;
        stele_replica_part_hurry(part, haste_of(fetch));
    }
}

static void one_back(struct stele_replica_session *session)
{
    struct stele_replica_fetch *fetch = session->current;
    if (--fetch->pending == 0)
        answer(fetch);
}

static void replied(struct stele_replica_session *session, struct stele_replica_part *part)
{
    struct stele_replica_fetch *fetch = session->current;
    if (part->err != STELE_OK)
        fetch->err = part->err;
    take_results(fetch, part);
    hurry_parts(fetch);
    one_back(session);
}

static void hurried(struct stele_replica_session *session, struct stele_replica_part *part)
{
    (void)part;
    one_back(session);
}

/* With nothing asked of anybody it is answered when its time is over. */
static void come_to_an_end(struct stele_replica_fetch *fetch)
{
    if (fetch->session->current != fetch)
        return; /* its turn is not yet: call->is_hurried says so */
    if (fetch->pending == 0)
        answer(fetch);
    else if (!fetch->is_hurried)
        hurry_parts(fetch);
}

static void timer_fired(struct stele_timer *timer)
{
    come_to_an_end(STELE_CONTAINER_OF(timer, struct stele_replica_fetch, timer));
}

static void hurry(struct stele_server_call *call)
{
    come_to_an_end(call->state);
}

/* Questions. */

static int part_of(const struct stele_replica_session *session, const struct stele_uuid *topic_id, int32_t number)
{
    return stele_shard_of(session->home->node, topic_id, number)->index - STELE_SHARD_DATA;
}

static bool share_out(struct stele_replica_fetch *fetch)
{
    const struct stele_fetch_request *request = &fetch->call->request.body.fetch;
    struct stele_replica_session *session = fetch->session;
    struct stele_arena *arena = &fetch->call->arena;
    for (size_t i = 0; i < request->partition_count; i++)
        session->parts[part_of(session, &request->partitions[i].topic_id, request->partitions[i].partition)]
            .question.line_count++;
    for (size_t i = 0; i < request->forgotten_count; i++)
        session->parts[part_of(session, &request->forgotten[i].topic_id, request->forgotten[i].partition)]
            .question.forgotten_count++;
    for (int i = 0; i < session->part_count; i++) {
        struct stele_replica_question *question = &session->parts[i].question;
        question->lines = stele_arena_array(arena, question->line_count, sizeof(const void *));
        question->forgotten = stele_arena_array(arena, question->forgotten_count, sizeof(const void *));
        if (question->lines == NULL || question->forgotten == NULL)
            return false;
        question->line_count = question->forgotten_count = 0;
    }
    for (size_t i = 0; i < request->partition_count; i++) {
        const struct stele_fetch_partition *line = &request->partitions[i];
        struct stele_replica_question *question =
            &session->parts[part_of(session, &line->topic_id, line->partition)].question;
        question->lines[question->line_count++] = line;
    }
    for (size_t i = 0; i < request->forgotten_count; i++) {
        const struct stele_forgotten_partition *one = &request->forgotten[i];
        struct stele_replica_question *question =
            &session->parts[part_of(session, &one->topic_id, one->partition)].question;
        question->forgotten[question->forgotten_count++] = one;
    }
    return true;
}

static void ask_parts(struct stele_replica_fetch *fetch)
{
    struct stele_replica_session *session = fetch->session;
    for (int i = 0; i < session->part_count; i++) {
        struct stele_replica_part *part = &session->parts[i];
        if (part->entry_count == 0 && part->question.line_count == 0)
            continue;
        fetch->pending++;
        stele_replica_part_ask(part);
    }
    stele_shard_arm(fetch->call->shard, &fetch->timer, session->respond_by_ms);
}

static void ask(struct stele_replica_fetch *fetch, enum stele_fetch_session_kind kind)
{
    struct stele_replica_session *session = fetch->session;
    struct stele_server_call *call = fetch->call;
    const struct stele_fetch_request *request = &call->request.body.fetch;
    const bool is_full = kind != STELE_SESSION_INCREMENTAL;
    if (is_full)
        session->window = (struct stele_stream_window){.sent_bytes = 0};
    stele_stream_window_ack(&session->window, request->stream_acked_bytes);
    if (session->window.acked_bytes == session->window.sent_bytes)
        session->paused_until_us = 0;
    if (session->respond_by_ms == 0) /* otherwise it replaces a request, and must not put the response off */
        session->respond_by_ms = stele_env_mono_ms(call->shard->env) + stele_max_i64(request->max_wait_ms, 0);
    enum stele_replica_haste haste = call->is_hurried ? haste_of(fetch) : STELE_HASTE_NONE;
    if (is_full || request->max_wait_ms <= 0)
        haste = STELE_HASTE_RESPOND;
    for (int i = 0; i < session->part_count; i++) {
        session->parts[i].question = (struct stele_replica_question){
            .node_id = request->replica_id,
            .node_epoch = request->replica_epoch,
            .drops_all = is_full,
            .is_full = is_full,
            .haste = haste,
            .bytes_max = stele_min_i64(request->max_bytes, call->shard->node->limits.fetch_bytes_max),
            .wait_ms = request->max_wait_ms,
            .window_bytes = window_of(fetch),
            .paused_until_us = session->paused_until_us,
            .is_window_full = window_of(fetch) > 0 && !stele_stream_window_is_open(&session->window, window_of(fetch))};
    }
    if (!share_out(fetch)) {
        finish(fetch, STELE_OK, "memory ran out");
        return;
    }
    ask_parts(fetch);
    if (fetch->pending == 0 && (call->is_hurried || is_full))
        answer(fetch);
}

static void begin(struct stele_replica_fetch *fetch)
{
    struct stele_replica_session *session = fetch->session;
    const struct stele_fetch_request *request = &fetch->call->request.body.fetch;
    enum stele_fetch_session_kind kind;
    session->current = fetch;
    if (fetch->call->session->conn == NULL) { /* nobody would hear of what it moves */
        finish(fetch, STELE_OK, NULL);
        return;
    }
    session->last_id = session->last_id == INT32_MAX ? 1 : session->last_id + 1;
    enum stele_err err = stele_fetch_session_begin(&session->words, request->session_id, request->session_epoch,
                                                   session->last_id, &kind);
    if (err != STELE_OK)
        finish(fetch, err, NULL);
    else
        ask(fetch, kind);
}

static void begin_next(struct stele_replica_session *session)
{
    if (session->current != NULL || stele_list_is_empty(&session->waiting) || session->is_beginning)
        return;
    session->is_beginning = true; /* one that ends at once comes here again */
    while (session->current == NULL && !stele_list_is_empty(&session->waiting)) {
        struct stele_replica_fetch *fetch = STELE_CONTAINER_OF(session->waiting.next, struct stele_replica_fetch, link);
        stele_list_remove(&fetch->link);
        begin(fetch);
    }
    session->is_beginning = false;
    if (session->is_over)
        stele_replica_session_end(session);
}

/* A follower also renews a streamed fetch when its own logs change. That does not show that responses reach it. */
static void note_fetch(const struct stele_server_call *call, const struct stele_replica_session *session)
{
    const struct stele_fetch_request *request = &call->request.body.fetch;
    const int64_t now_ms = stele_env_mono_ms(call->shard->env);
    const int64_t acked_bytes =
        session != NULL ? stele_max_i64(request->stream_acked_bytes, 0) - session->window.acked_bytes : 0;
    if (session == NULL || request->stream_window_bytes == 0 || acked_bytes > 0 ||
        request->partition_count + request->forgotten_count == 0)
        stele_nodes_note_work(call->shard->nodes, request->replica_id, STELE_WORK_FETCHED, now_ms);
    if (acked_bytes >= STELE_REACH_LARGE_BYTES)
        stele_nodes_note_work(call->shard->nodes, request->replica_id, STELE_WORK_DELIVERED_LARGE, now_ms);
}

void stele_handle_replica_fetch(struct stele_server_call *call)
{
    static const struct stele_replica_session_owner owner = {.replied = replied, .hurried = hurried};
    const struct stele_fetch_request *request = &call->request.body.fetch;
    struct stele_session *connection = call->session;
    struct stele_replica_fetch *fetch = stele_arena_alloc(&call->arena, sizeof(*fetch));
    if (!connection->is_of_node) {
        stele_server_call_fail(call, "a replica fetch from a client, or on a client listener");
        return;
    }
    if (request->cluster_id[0] != 0 && strcmp(request->cluster_id, call->shard->node->cluster_id) != 0) {
        call->response.body.fetch.err = STELE_INCONSISTENT_CLUSTER_ID;
        stele_server_call_done(call);
        return;
    }
    note_fetch(call, connection->replica);
    if (connection->replica == NULL)
        connection->replica = stele_replica_session_new(call->shard, connection->id);
    if (fetch == NULL || connection->replica == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    connection->replica->owner = &owner;
    fetch->session = connection->replica;
    fetch->call = call;
    stele_timer_init(&fetch->timer, timer_fired);
    stele_list_push(&fetch->session->waiting, &fetch->link);
    call->state = fetch;
    call->release = release;
    call->hurry = hurry;
    begin_next(fetch->session);
}
