/* Invariants
 *  1. Answers leave in the order of their requests: only the head of `calls` is ever sent. A call of an
 *     UNORDERED API moves to the head when it is done.
 *  2. A frame's memory is taken after its lengths were checked against the limits.
 *  3. `refs` counts the connection, every call and every caller on the stack; the last one frees.
 * States: reading (paused == 0) <-> paused, -> cut (nothing is read any more) -> closed (conn == NULL). */
#include "node/net/session.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/guard.h"
#include "node/call/routed_call.h"
#include "node/core/context.h"
#include "node/core/route.h"
#include "node/net/connection_budget.h"
#include "node/net/login.h"
#include "node/net/request_budget.h"
#include "node/net/subcall.h"
#include "node/net/turn_away.h"
#include "node/partition/replica_session.h"

#include <stdio.h>
#include <string.h>

enum { GUARD_RESTARTS_AFTER_A_RESPONSE = 3414 };

enum {
    CALLS_MAX = 64,                  /* without an answer, of one connection */
    PEER_CALLS_MAX = 1024,           /* the same for another node, which has one for each waiting transaction */
    CALL_BYTES_MAX = 32 << 20,       /* of their frames and memory; a larger one is taken alone */
    QUEUED_BYTES_MAX = 8 << 20,      /* that the peer has not taken, before no more is read */
    STALL_MS = 60000,                /* without a byte of a frame that has begun, before the connection is closed */
    SILENT_MS = 3000,                /* without a byte, before a stranded node closes a Kafka connection */
    BACKLOG_MS = 5000,               /* after a pause, in which the requests that were sent during it are read */
    PIECE_BYTES = 256,               /* what a piece of a queued response takes beside its bytes */
    TLS_STAGED_BYTES = 128 << 10,    /* of file ranges that a TLS connection holds encrypted */
    ARENA_BYTES_MAX = 64 << 20,      /* of one request: message, answer, operations */
    HELLO_FRAME_BYTES_MAX = 1 << 20, /* of the first frame, from a stranger */
};

static void drop_frame(struct stele_session *session)
{
    stele_list_remove(&session->wait_link);
    stele_buf_unref(session->frame);
    session->frame = NULL;
    session->frame_bytes = session->got = 0;
    session->has_large_frame = false;
}

static void stop_reading(struct stele_session *session)
{
    session->paused |= STELE_PAUSE_STOP;
    stele_timer_cancel(session->shard->wheel, &session->idle_timer);
    stele_timer_cancel(session->shard->wheel, &session->lifetime_timer);
    stele_timer_cancel(session->shard->wheel, &session->quota_pause.timer);
    stele_connection_budget_leave(session);
    drop_frame(session);
}

void stele_session_unref(struct stele_session *session)
{
    STELE_ASSERT(session->refs > 0);
    if (--session->refs > 0)
        return;
    struct stele_shard *shard = session->shard;
    STELE_ASSERT(stele_list_is_empty(&session->calls) && session->conn == NULL);
    stop_reading(session);
    stele_replica_session_end(session->replica);
    if (session->protocol_state != NULL)
        session->free_protocol_state(session);
    stele_mem_free(shard->env->mem, session->kafka_history);
    stele_login_end(session);
    stele_identity_free(shard->env->mem, session->identity);
    stele_list_remove(&session->link);
    shard->session_count--;
    shard->consumer_count -= session->is_consumer;
    stele_mem_free(shard->env->mem, session);
    stele_shard_check_stopped(shard);
}

static void call_free(struct stele_server_call *call)
{
    struct stele_session *session = call->session;
    struct stele_mem *mem = call->shard->env->mem;
    stele_list_remove(&call->link);
    session->call_count--;
    if (call->release != NULL)
        call->release(call);
    stele_subcalls_free(call);
    session->call_bytes -= call->held_bytes;
    stele_buf_unref(call->encoded);
    stele_buf_unref(call->frame);
    stele_arena_deinit(&call->arena);
    stele_mem_free(mem, call);
    stele_session_unref(session);
}

static struct stele_server_call *first_call(struct stele_session *session)
{
    return STELE_CONTAINER_OF(session->calls.next, struct stele_server_call, link);
}

static bool has_room_for_call(const struct stele_session *session)
{
    const int calls_max = session->is_of_node && session->listener->accepts_peers ? PEER_CALLS_MAX : CALLS_MAX;
    return session->call_count < calls_max && session->call_bytes < CALL_BYTES_MAX &&
           (session->login == NULL || session->login->call == NULL);
}

static bool is_stranger(const struct stele_session *session)
{
    return session->login != NULL && session->identity == NULL;
}

/* Only the last call can still wait: each earlier one was hurried when the next one came. */
static struct stele_server_call *waiting_call(struct stele_session *session)
{
    if (stele_list_is_empty(&session->calls))
        return NULL;
    struct stele_server_call *last = STELE_CONTAINER_OF(session->calls.prev, struct stele_server_call, link);
    return !last->is_done && !last->is_hurried && !last->is_patient ? last : NULL;
}

static void hurry(struct stele_server_call *call)
{
    call->is_hurried = true;
    if (call->hurry != NULL)
        call->hurry(call);
}

static void lifetime_fired(struct stele_timer *timer)
{
    struct stele_server_call *call = waiting_call(STELE_CONTAINER_OF(timer, struct stele_session, lifetime_timer));
    if (call != NULL && (call->is_fetch || call->request.header.api == STELE_API_FETCH) && STELE_GUARD(936))
        hurry(call);
}

void stele_session_watch_lifetime(struct stele_session *session)
{
    stele_timer_cancel(session->shard->wheel, &session->lifetime_timer);
    if (session->identity != NULL && session->identity->ends_ms != 0 && session->conn != NULL)
        stele_shard_arm(session->shard, &session->lifetime_timer, session->identity->ends_ms);
}

/* The connection is gone or goes now. Calls under way end by themselves. */
static void forget_conn(struct stele_session *session, const char *why)
{
    struct stele_shard *shard = session->shard;
    session->conn = NULL;
    stop_reading(session);
    stele_trace(shard->env, STELE_TRACE_CONN_CLOSED, NULL, why, session->id, 0, 0);
    if (session->life_node_id != STELE_NO_NODE)
        session->service->heartbeats_closed(session);
    if (session->has_group_members && !shard->is_stopping)
        session->service->members_closed(session);
    if (session->shares != NULL)
        session->service->shares_closed(session);
    struct stele_list *at = session->calls.next;
    while (at != &session->calls) { /* nobody waits for the answers: parked ones end now, done ones go */
        struct stele_server_call *call = STELE_CONTAINER_OF(at, struct stele_server_call, link);
        at = at->next;
        if (call->is_done)
            call_free(call);
        else
            call->is_hurried = true;
    }
    for (at = session->calls.next; at != &session->calls;) {
        struct stele_server_call *call = STELE_CONTAINER_OF(at, struct stele_server_call, link);
        at = at->next;
        if (call->hurry != NULL)
            call->hurry(call);
    }
}

static void close_conn(struct stele_session *session, const char *why, bool flush)
{
    if (session->conn == NULL)
        return;
    session->shard->net->ops->close(session->conn, flush && stele_request_budget_may_linger(session));
    forget_conn(session, why);
    stele_session_unref(session); /* the connection's */
}

/* Reads nothing any more; closes when the answers under way are sent. */
static void cut(struct stele_session *session, const char *why)
{
    if (session->is_cut)
        return;
    session->is_cut = true;
    session->close_why = why;
    session->paused |= STELE_PAUSE_STOP;
    drop_frame(session);
    struct stele_list *at = session->calls.next;
    while (at != &session->calls) {
        struct stele_server_call *call = STELE_CONTAINER_OF(at, struct stele_server_call, link);
        at = at->next;
        if (!call->is_done && !call->is_hurried) {
            hurry(call);
            if (STELE_GUARD(GUARD_RESTARTS_AFTER_A_RESPONSE))
                at = session->calls.next; /* its response may have released the later ones, and freed their calls */
        }
    }
    if (stele_list_is_empty(&session->calls))
        close_conn(session, why, true);
}

static bool expects_bytes(const struct stele_session *session)
{
    return session->frame != NULL && (session->paused & STELE_PAUSE_MEMORY) == 0;
}

void stele_session_resume(struct stele_session *session, unsigned reasons)
{
    if ((session->paused & reasons & (STELE_PAUSE_MEMORY | STELE_PAUSE_QUOTA)) != 0)
        session->backlog_until_ms = stele_env_mono_ms(session->shard->env) + BACKLOG_MS;
    session->paused &= ~reasons;
    if ((session->paused == 0 || expects_bytes(session)) && session->is_waiting && session->conn != NULL) {
        session->is_waiting = false;
        session->shard->net->ops->resume(session->conn);
    }
}

/* Its client may be waiting for the response to a request that cannot arrive, until its own timeout. That may be
 * the first request, which would show the protocol: KafkaJS can start a connection with a large Produce. */
static bool may_lose_requests(const struct stele_session *session)
{
    const struct stele_known_node *self = stele_nodes_find(session->shard->nodes, session->shard->node->node_id);
    return self != NULL && self->is_stranded && (session->is_kafka || (!session->has_spoken && STELE_GUARD(1630)));
}

static void check_silent_soon(struct stele_session *session)
{
    enum { CHECK_MS = 250 };
    const int64_t due_ms =
        stele_max_i64(session->active_ms + SILENT_MS, stele_env_mono_ms(session->shard->env) + CHECK_MS);
    if (may_lose_requests(session) && stele_timer_is_armed(&session->idle_timer) &&
        session->idle_timer.deadline_ms > due_ms)
        stele_shard_arm(session->shard, &session->idle_timer, due_ms);
}

void stele_sessions_check_silent(struct stele_shard *shard)
{
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions; at = at->next)
        check_silent_soon(STELE_CONTAINER_OF(at, struct stele_session, link));
}

static void idle_fired(struct stele_timer *timer)
{
    struct stele_session *session = STELE_CONTAINER_OF(timer, struct stele_session, idle_timer);
    struct stele_shard *shard = session->shard;
    const int64_t now_ms = stele_env_mono_ms(shard->env), stalled_ms = session->active_ms + STALL_MS;
    int64_t due_ms = session->active_ms + shard->node->limits.idle_ms;
    if (!stele_list_is_empty(&session->calls) || (session->paused & STELE_PAUSE_QUOTA) != 0)
        due_ms = now_ms + shard->node->limits.idle_ms;
    if (STELE_GUARD(1865)) /* closing it would release the records of running jobs */
        due_ms = stele_max_i64(due_ms, session->shares_held_ms);
    if (due_ms <= now_ms)
        close_conn(session, "it was idle for connections.max.idle.ms", false);
    else if (expects_bytes(session) && stalled_ms <= now_ms)
        close_conn(session, "it sent nothing for 60 s in the middle of a request", false);
    else if (may_lose_requests(session) && session->active_ms + SILENT_MS <= now_ms && session->paused == 0 &&
             stele_list_is_empty(&session->calls))
        close_conn(session, "it is silent, and most other nodes do not reach this node", false);
    else {
        stele_shard_arm(shard, timer, expects_bytes(session) ? stele_min_i64(due_ms, stalled_ms) : due_ms);
        check_silent_soon(session);
    }
}

/* Answers. */

static enum stele_err send_native_message(struct stele_session *session, struct stele_server_call *call,
                                          size_t *out_bytes)
{
    struct stele_buf *frame = NULL;
    struct stele_request_header *header = &call->request.header;
    call->response.header.api = header->api;
    call->response.header.version = header->version;
    call->response.header.correlation_id = header->correlation_id;
    call->response.header.metadata_offset = call->tells_offset ? *session->service->metadata_offset : 0;
    enum stele_err err = stele_response_encode(&call->arena, &call->response, call->piece_bytes, &frame);
    if (err == STELE_TOO_LARGE && call->piece_count == 0 &&
        stele_response_replace_by_error(&call->response, STELE_INVALID_REQUEST,
                                        "the response would exceed the native protocol's 16 MiB; narrow the request "
                                        "with a filter, or use a Kafka client"))
        err = stele_response_encode(&call->arena, &call->response, 0, &frame);
    if (err != STELE_OK)
        return err;
    struct stele_piece piece = {.buf = frame, .at = frame->bytes, .bytes = frame->count};
    *out_bytes = piece.bytes;
    err = session->shard->net->ops->send(session->conn, &piece, 1);
    stele_buf_unref(frame);
    return err;
}

/* False when the connection cannot go on. */
static bool send_answer(struct stele_session *session, struct stele_server_call *call)
{
    size_t bytes = 0;
    enum stele_err err = call->encoded == NULL ? send_native_message(session, call, &bytes) : STELE_OK;
    if (err == STELE_OK && call->piece_count > 0)
        err = session->shard->net->ops->send(session->conn, call->pieces, call->piece_count);
    if (session->queued_bytes == 0)
        session->unsent_since_ms = stele_env_mono_ms(session->shard->env);
    for (const struct stele_piece *piece = call->pieces; piece != NULL && piece < call->pieces + call->piece_count;
         piece++)
        session->unsent_memory += piece->buf != NULL && piece->buf != call->encoded ? piece->bytes : 0;
    session->unsent_memory += bytes + (call->encoded != NULL ? call->encoded->capacity : 0) +
                              (size_t)call->piece_count * PIECE_BYTES +
                              (session->listener->has_tls ? stele_min_size(call->piece_bytes, TLS_STAGED_BYTES) : 0);
    session->last_call_memory = call->is_produce ? 0 : call->held_bytes - call->frame->capacity + bytes;
    /* Counted here too: of a peer that takes nothing at all `sent` never hears. */
    session->queued_bytes += bytes + call->piece_bytes;
    STELE_METRIC_ADD(session->shard->env->metrics, sent_bytes, bytes + call->piece_bytes);
    if (session->queued_bytes >= QUEUED_BYTES_MAX)
        session->paused |= STELE_PAUSE_SENDS;
    return err == STELE_OK;
}

static void send_answers(struct stele_session *session)
{
    if (session->is_flushing)
        return; /* an answer ended while others are being sent: the loop below sees it */
    session->is_flushing = true;
    session->refs++;
    while (session->conn != NULL && !stele_list_is_empty(&session->calls) && first_call(session)->is_done) {
        struct stele_server_call *call = first_call(session);
        const char *close_why = call->close_why;
        if (!call->has_no_answer && !send_answer(session, call))
            close_why = call->close_why = "a response could not be encoded";
        else
            stele_turn_away_note_served(call);
        session->service->responded(call);
        if (call->request.header.api == STELE_API_HELLO && close_why == NULL)
            session->is_greeted = true;
        call_free(call);
        if (close_why != NULL)
            close_conn(session, close_why, true);
    }
    session->is_flushing = false;
    if (session->login != NULL)
        stele_login_check_turn(session);
    if (has_room_for_call(session))
        stele_session_resume(session, STELE_PAUSE_CALLS);
    if (session->is_cut && stele_list_is_empty(&session->calls))
        close_conn(session, session->close_why, true);
    stele_session_unref(session);
}

void stele_server_call_charge(struct stele_server_call *call, size_t more)
{
    struct stele_session *session = call->session;
    const size_t bytes = call->arena.total_bytes - call->charged_bytes + more;
    call->charged_bytes = call->arena.total_bytes;
    for (struct stele_server_call *at = call; at != NULL; at = at->parent)
        at->held_bytes += bytes;
    session->call_bytes += bytes;
    if (session->call_bytes >= CALL_BYTES_MAX)
        session->paused |= STELE_PAUSE_CALLS;
    const char *client_id = call->request.header.client_id;
    if (session->client_id[0] == 0 && client_id != NULL)
        memcpy(session->client_id, client_id, stele_min_size(strlen(client_id), sizeof(session->client_id) - 1));
    if (session->caller == NULL)
        stele_request_budget_watch(call->shard);
}

/* A call that failed closes its connection, so it waits for the responses before it. */
static bool may_overtake(const struct stele_server_call *call)
{
    return call->is_understood && !call->session->is_kafka && call->close_why == NULL &&
           (stele_route_of(&call->request).flags & STELE_ROUTE_UNORDERED) != 0;
}

void stele_server_call_done(struct stele_server_call *call)
{
    struct stele_session *session = call->session;
    STELE_ASSERT(!call->is_done);
    if (call->finish != NULL)
        call->finish(call);
    call->is_done = true;
    call->done_us = stele_env_mono_us(call->shard->env);
    call->hurry = NULL;
    stele_server_call_charge(call, call->encoded != NULL ? call->encoded->capacity : 0);
    if (call->parent != NULL) {
        stele_subcall_ended(call);
    } else if (session->caller != NULL) {
        stele_routed_call_served(session->caller, call->has_no_answer ? NULL : &call->response, call->close_why);
    } else if (session->conn == NULL) {
        call_free(call);
    } else if (first_call(session) == call) {
        send_answers(session);
    } else if (may_overtake(call)) {
        stele_list_remove(&call->link);
        stele_list_push(session->calls.next, &call->link);
        send_answers(session);
    }
}

bool stele_server_call_send(struct stele_server_call *call)
{
    STELE_ASSERT(!call->is_done && call->session->conn != NULL && first_call(call->session) == call);
    const bool is_sent = send_answer(call->session, call);
    stele_server_call_charge(call, 0);
    return is_sent;
}

void stele_server_call_fail(struct stele_server_call *call, const char *why)
{
    call->close_why = why;
    call->has_no_answer = true;
    stele_server_call_done(call);
}

const char *stele_server_call_host(struct stele_server_call *call)
{
    const char *peer = call->session->conn != NULL ? call->shard->net->ops->peer(call->session->conn) : "";
    const char *colon = strrchr(peer, ':');
    return stele_arena_string(&call->arena, peer, colon != NULL ? (size_t)(colon - peer) : strlen(peer));
}

const char *stele_server_call_principal(struct stele_server_call *call)
{
    const struct stele_identity *identity = call->session->identity;
    return identity != NULL ? identity->principal : STELE_PRINCIPAL_ANONYMOUS;
}

static const char *describe_client(const struct stele_session *session, const char *client_id,
                                   char out[STELE_BUDGET_CLIENT_BYTES])
{
    const char *peer = session->conn != NULL ? session->shard->net->ops->peer(session->conn) : "";
    const char *colon = strrchr(peer, ':');
    const size_t host_bytes = colon != NULL ? (size_t)(colon - peer) : strlen(peer);
    char name[42] = "a new or unnamed client"; /* the id is unknown until a request has been read */
    if (client_id[0] != 0)
        (void)snprintf(name, sizeof(name), "client '%.32s'", client_id);
    (void)snprintf(out, STELE_BUDGET_CLIENT_BYTES, "%s of %.36s at %.*s", name,
                   session->identity != NULL ? session->identity->principal : STELE_PRINCIPAL_ANONYMOUS,
                   (int)stele_min_size(host_bytes, 41), peer);
    return out;
}

const char *stele_session_client(const struct stele_session *session, char out[STELE_BUDGET_CLIENT_BYTES])
{
    return describe_client(session, session->client_id, out);
}

const char *stele_server_call_client(struct stele_server_call *call, char out[STELE_BUDGET_CLIENT_BYTES])
{
    const char *client_id = call->request.header.client_id;
    return describe_client(call->session, client_id != NULL ? client_id : "", out);
}

/* Requests. */

void stele_session_note_refusal(struct stele_session *session, const char *why)
{
    struct stele_shard *shard = session->shard;
    STELE_METRIC_ADD(shard->env->metrics, connections_refused, 1);
    if (is_stranger(session))
        stele_login_log(shard, session->conn, why);
    else if (session->conn != NULL)
        stele_trace(shard->env, STELE_TRACE_CONN_REFUSED, shard->net->ops->peer(session->conn), why, session->id, 0, 0);
}

static void refuse(struct stele_session *session, const char *what)
{
    stele_turn_away_for_good(session);
    stele_session_note_refusal(session, what);
    cut(session, what);
}

static void refuse_for_memory(struct stele_session *session)
{
    stele_session_note_refusal(session, "memory ran out");
    cut(session, "memory ran out");
}

/* For a client of another protocol, before its connection is closed. Without memory, nothing is sent. */
static void send_text(struct stele_session *session, const char *text)
{
    struct stele_buf *buf = stele_buf_new(session->shard->env->mem, STELE_MEM_CONNECTION, strlen(text));
    if (buf == NULL)
        return;
    buf->count = buf->capacity;
    const struct stele_piece piece = {.buf = buf, .at = memcpy(buf->bytes, text, buf->count), .bytes = buf->count};
    (void)session->shard->net->ops->send(session->conn, &piece, 1);
    stele_buf_unref(buf);
}

/* The unread request can turn the close into a reset, so the client needs the body's length. */
static void explain_to_http_client(struct stele_session *session)
{
    static const char body[] = "This port is for Kafka's and Stele's clients, not for HTTP. The web console, /metrics "
                               "and /healthz are on the port of the setting http.listener.\n";
    char response[sizeof(body) + 128];
    (void)snprintf(response, sizeof(response),
                   "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: %zu\r\n\r\n%s",
                   sizeof(body) - 1, body);
    send_text(session, response);
}

/* A response that is not TLS tells the client at once that retrying is useless. */
static void refuse_tls(struct stele_session *session)
{
    static const char why[] =
        "a TLS hello came to a plaintext listener; the client needs another port, or security.protocol=PLAINTEXT";
    struct stele_shard *shard = session->shard;
    send_text(session, "This port is plaintext, not TLS.\n");
    STELE_METRIC_ADD(shard->env->metrics, connections_refused, 1);
    stele_trace(shard->env, STELE_TRACE_TLS_FAILED, shard->net->ops->peer(session->conn), why, 0, 0, 0);
    stele_turn_away_for_good(session);
    cut(session, why);
}

static uint32_t frame_bytes_max(const struct stele_session *session)
{
    const struct stele_node_context *node = session->shard->node;
    return is_stranger(session) ? node->login.frame_bytes_max : node->limits.frame_bytes_max;
}

static void refuse_large(struct stele_session *session)
{
    refuse(session, is_stranger(session) ? "a frame larger than sasl.server.max.receive.size"
                                         : "a frame larger than socket.request.max.bytes");
}

/* The second half of a Kafka frame's header is the start of the request. */
enum { KAFKA_LENGTH_BYTES = 4, KAFKA_READ_BYTES = STELE_FRAME_HEADER_BYTES - KAFKA_LENGTH_BYTES };

static void whole_frame(struct stele_session *session);

/* False: no memory. */
static bool allocate_frame(struct stele_session *session, struct stele_frame_grant grant)
{
    const bool is_new = session->frame == NULL;
    if (!is_new && grant.capacity == session->frame->capacity)
        return true;
    struct stele_buf *frame = is_new ? stele_buf_new(session->shard->env->mem, grant.tag, grant.capacity)
                                     : stele_buf_grow(session->frame, grant.tag, grant.capacity);
    if (frame == NULL)
        return false;
    session->frame = frame;
    if (is_new) {
        frame->is_secret = session->login != NULL;
        session->has_large_frame = grant.tag == STELE_MEM_LARGE_REQUEST;
        session->got = session->is_kafka ? KAFKA_READ_BYTES : 0;
        memcpy(frame->bytes, session->header + KAFKA_LENGTH_BYTES, session->got);
    }
    return true;
}

/* Makes room for the next bytes of the frame or dispatches it, or pauses or refuses the connection. */
static void extend_frame(struct stele_session *session)
{
    struct stele_shard *shard = session->shard;
    stele_request_budget_check(session);
    if (session->frame_bytes == 0) /* it was closed */
        return;
    const struct stele_frame_grant grant = stele_request_budget_grant(session);
    if (grant.verdict == STELE_FRAME_WAITS) {
        session->paused |= STELE_PAUSE_MEMORY;
    } else if (grant.verdict == STELE_FRAME_NEVER) {
        refuse(session, "a request is too large for memory.limit; raise it, or lower the client's max.request.size");
    } else if (!allocate_frame(session, grant)) {
        refuse_for_memory(session);
    } else {
        session->active_ms = stele_env_mono_ms(shard->env);
        if (session->idle_timer.deadline_ms > session->active_ms + STALL_MS)
            stele_shard_arm(shard, &session->idle_timer, session->active_ms + STALL_MS);
        if ((session->paused & STELE_PAUSE_MEMORY) != 0)
            stele_session_resume(session, STELE_PAUSE_MEMORY);
        if (session->got == session->frame_bytes)
            whole_frame(session);
    }
    stele_request_budget_watch(shard);
}

void stele_session_retry_frame(struct stele_session *session)
{
    session->refs++;
    extend_frame(session);
    stele_session_unref(session);
}

static void expect_frame(struct stele_session *session, size_t bytes)
{
    session->frame_bytes = bytes;
    session->frame_began_ms = session->active_ms;
    extend_frame(session);
}

static void begin_kafka_frame(struct stele_session *session)
{
    uint32_t bytes = stele_get_u32(session->header);
    const bool is_token = session->login != NULL && session->login->is_raw;
    if (bytes > frame_bytes_max(session))
        refuse_large(session);
    else if (bytes < (is_token ? (uint32_t)KAFKA_READ_BYTES : (uint32_t)STELE_KAFKA_FRAME_BYTES_MIN))
        refuse(session, "a Kafka request that is shorter than its header");
    else
        expect_frame(session, bytes);
}

static void begin_frame(struct stele_session *session)
{
    if (!session->has_spoken)
        session->is_kafka = stele_frame_is_kafka(session->header);
    if (session->is_kafka) {
        begin_kafka_frame(session);
        return;
    }
    uint32_t bytes_max = session->is_greeted || session->call_count > 0
                             ? frame_bytes_max(session)
                             : (uint32_t)stele_min_i64(HELLO_FRAME_BYTES_MAX, frame_bytes_max(session));
    enum stele_err err = stele_frame_header_read(session->header, bytes_max, &session->frame_header);
    if (err != STELE_OK) {
        const char *guess = stele_frame_guess(session->header, sizeof(session->header));
        if (!session->has_spoken && guess != NULL && strstr(guess, "HTTP") != NULL)
            explain_to_http_client(session);
        if (!session->has_spoken && stele_frame_is_tls(session->header, sizeof(session->header)))
            refuse_tls(session);
        else if (guess != NULL)
            refuse(session, guess);
        else if (err == STELE_TOO_LARGE)
            refuse_large(session);
        else
            refuse(session, "bytes that are no frame of this protocol");
        return;
    }
    size_t bytes = session->frame_header.frame_bytes - 4;
    if (bytes == 0) {
        refuse(session, "an empty frame");
        return;
    }
    expect_frame(session, bytes);
}

static struct stele_server_call *call_new(struct stele_session *session)
{
    struct stele_mem *mem = session->shard->env->mem;
    struct stele_server_call *call = stele_mem_alloc(mem, STELE_MEM_REQUEST, sizeof(*call));
    if (call == NULL)
        return NULL;
    struct stele_buf *frame = session->frame;
    frame->count = frame->capacity;
    call->session = session;
    call->shard = session->shard;
    call->came_us = stele_env_mono_us(session->shard->env);
    call->frame = frame;
    call->records = frame->bytes + session->frame_header.message_bytes;
    call->records_bytes = frame->count - session->frame_header.message_bytes;
    stele_arena_init(&call->arena, mem, STELE_MEM_REQUEST, ARENA_BYTES_MAX);
    stele_list_init(&call->subcalls.list);
    stele_list_push(&session->calls, &call->link);
    session->call_count++;
    call->held_bytes = frame->capacity;
    session->call_bytes += call->held_bytes;
    session->refs++;
    session->frame = NULL;
    drop_frame(session);
    return call;
}

static void whole_frame(struct stele_session *session)
{
    struct stele_server_call *before = waiting_call(session);
    struct stele_server_call *call = call_new(session);
    if (call == NULL) {
        refuse_for_memory(session);
        return;
    }
    session->has_spoken = true;
    stele_connection_budget_touch(session);
    if (!has_room_for_call(session) || is_stranger(session))
        session->paused |= STELE_PAUSE_CALLS;
    if (before != NULL)
        hurry(before);
    if ((session->listener->has_tls || session->listener->has_sasl) && !session->service->admit(call))
        return;
    (session->is_kafka ? session->service->dispatch_kafka : session->service->dispatch)(call);
}

static void session_space(void *arg, uint8_t **out_at, size_t *out_bytes)
{
    struct stele_session *session = arg;
    *out_bytes = 0;
    /* A frame that has begun is read to its end, whatever pauses new ones. */
    bool is_inside = expects_bytes(session);
    if (session->paused != 0 && !is_inside) {
        session->is_waiting = true;
        return;
    }
    if (session->frame == NULL) {
        *out_at = session->header + session->got;
        *out_bytes = sizeof(session->header) - session->got;
    } else {
        *out_at = session->frame->bytes + session->got;
        *out_bytes = session->frame->capacity - session->got;
    }
}

static void session_received(void *arg, size_t count)
{
    struct stele_session *session = arg;
    session->refs++;
    session->active_ms = stele_env_mono_ms(session->shard->env);
    session->got += count;
    STELE_METRIC_ADD(session->shard->env->metrics, received_bytes, count);
    if (session->frame == NULL) {
        STELE_ASSERT(session->got <= sizeof(session->header));
        if (session->got == sizeof(session->header))
            begin_frame(session);
    } else {
        STELE_ASSERT(session->got <= session->frame->capacity);
        if (session->got == session->frame->capacity)
            extend_frame(session);
    }
    stele_session_unref(session);
}

static void session_sent(void *arg, size_t queued_bytes)
{
    struct stele_session *session = arg;
    session->active_ms = stele_env_mono_ms(session->shard->env);
    /* A buffer is freed only when all of it has left. */
    session->unsent_memory =
        queued_bytes == 0
            ? 0
            : stele_min_size(session->unsent_memory, queued_bytes + session->last_call_memory + TLS_STAGED_BYTES);
    session->queued_bytes = queued_bytes;
    if (queued_bytes < QUEUED_BYTES_MAX)
        stele_session_resume(session, STELE_PAUSE_SENDS);
    else
        session->paused |= STELE_PAUSE_SENDS;
}

static void session_closed(void *arg, enum stele_err why)
{
    struct stele_session *session = arg;
    forget_conn(session, stele_err_text(why));
    stele_session_unref(session); /* the connection's */
}

static const struct stele_conn_handler session_handler = {
    .space = session_space,
    .is_space_exact = true,
    .received = session_received,
    .sent = session_sent,
    .closed = session_closed,
};

enum stele_err stele_session_new(struct stele_shard *shard, struct stele_service *service,
                                 const struct stele_listener *listener, struct stele_conn *conn,
                                 const struct stele_conn_handler **out_handler, void **out_arg)
{
    if (shard->is_stopping || shard->is_closed)
        return STELE_CLOSED;
    struct stele_session *session = stele_mem_alloc(shard->env->mem, STELE_MEM_CONNECTION, sizeof(*session));
    if (session == NULL)
        return STELE_NO_MEMORY;
    session->shard = shard;
    session->service = service;
    session->listener = listener;
    session->conn = conn;
    session->id = ++shard->last_session_id;
    session->order = ++shard->node->last_connection_order;
    session->refs = 1;
    session->life_node_id = STELE_NO_NODE;
    session->active_ms = stele_env_mono_ms(shard->env);
    session->opened_ms = session->active_ms;
    stele_list_init(&session->calls);
    stele_timer_init(&session->idle_timer, idle_fired);
    stele_timer_init(&session->lifetime_timer, lifetime_fired);
    stele_timer_init(&session->quota_pause.timer, NULL);
    stele_list_init(&session->wait_link);
    stele_list_init(&session->use_link);
    stele_connection_budget_touch(session);
    stele_list_push(&shard->sessions, &session->link);
    shard->session_count++;
    stele_shard_arm(shard, &session->idle_timer, session->active_ms + shard->node->limits.idle_ms);
    check_silent_soon(session);
    *out_handler = &session_handler;
    *out_arg = session;
    return STELE_OK;
}

void stele_session_leave(struct stele_session *session)
{
    STELE_ASSERT(session->conn != NULL && session->call_count == 1);
    session->conn = NULL;
    stop_reading(session);
    call_free(first_call(session));
    stele_session_unref(session); /* the connection's */
}

void stele_session_arrive(struct stele_session *session, const struct stele_frame_header *header,
                          struct stele_buf *frame)
{
    session->refs++;
    session->frame_header = *header;
    session->frame = frame;
    if (session->conn == NULL) {
        stele_buf_unref(frame);
        session->frame = NULL;
    } else {
        whole_frame(session);
        stele_session_resume(session, STELE_PAUSE_ARRIVAL);
    }
    stele_session_unref(session);
}

void stele_session_stop(struct stele_session *session)
{
    session->refs++;
    cut(session, "the node stops");
    stele_session_unref(session);
}

bool stele_session_drop(struct stele_shard *shard, int64_t id, const char *why)
{
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions; at = at->next) {
        struct stele_session *session = STELE_CONTAINER_OF(at, struct stele_session, link);
        if (session->id != id || session->conn == NULL)
            continue;
        close_conn(session, why, false);
        return true;
    }
    return false;
}

void stele_session_close(struct stele_session *session, const char *why)
{
    close_conn(session, why, false);
}

void stele_session_free(struct stele_session *session)
{
    session->shard->is_stopping = false;
    session->refs++;
    if (session->conn != NULL) {
        session->conn = NULL;
        session->refs--;
    }
    session->refs -= session->is_life_told; /* its task is never run */
    session->refs -= session->is_telling_members;
    while (!stele_list_is_empty(&session->calls))
        call_free(first_call(session));
    stele_session_unref(session);
}
