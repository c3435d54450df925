/* States of a link: idle (conn NULL) -> connecting -> SASL, if any -> hello sent -> ready -> idle (closed; calls that
 * were sent fail with CLOSED, the others wait). Answers come in the order of the requests, so the first waiting call is
 * answered next, unless the response is of an UNORDERED API. A link stays ready while it re-authenticates, but sends no
 * call. */
#include "proto/link.h"

#include "base/check.h"
#include "base/guard.h"
#include "proto/frame.h"
#include "proto/link_login.h"
#include "proto/link_scout.h"
#include "proto/sasl_client.h"

#include <stdio.h>
#include <string.h>

enum {
    FRAME_BYTES_MAX = 1 << 30,
    ARENA_BYTES_MAX = 256 << 20,
    QUEUED_BYTES_MAX = 8 << 20, /* beyond it nothing more is handed to the net */
    STALL_MS = 1000,
    STALL_WAITS = 2,
    LATE_MS = 100,             /* a tick that comes this long after a deadline follows a pause of the application */
    LATE_TICKS_READY = 1,      /* to read what the tick before has written */
    LATE_TICKS_CONNECTING = 4, /* the name lookup, TCP and TLS make progress that the link does not see */
    SET_UP_FRAME_BYTES_MAX = 1 << 20, /* until the other side is known */
};

enum { GUARD_PAUSE_IS_NO_TIMEOUT = 2404, GUARD_NO_STALE_REQUEST = 2406, GUARD_NO_LATE_REQUEST = 3408 };
enum { GUARD_DEFERS_START_ERROR = 3417, GUARD_SENDS_AFTER_STALE_CALL = 3421 };
enum { GUARD_TIMES_EACH_SET_UP_STEP = 3453, GUARD_SET_UP_RESTARTS_ATTEMPT = 3454 };

/* Doubled with every attempt, 20 % more or less by chance so that many clients do not come at once. */
void stele_backoff_next(struct stele_backoff *backoff, struct stele_env *env, int64_t first_ms, int64_t most_ms)
{
    int64_t wait_ms = first_ms;
    for (int32_t i = 0; i < backoff->attempts && wait_ms < most_ms; i++)
        wait_ms *= 2;
    wait_ms = stele_min_i64(wait_ms, most_ms);
    wait_ms = wait_ms * 4 / 5 + (int64_t)(env->ops->random(env) % (uint64_t)(wait_ms * 2 / 5 + 1));
    backoff->attempts++;
    backoff->at_ms = stele_env_mono_ms(env) + wait_ms;
}

static const struct stele_conn_handler link_handler;

/* Every way into the link that can bring its deadline forward ends here. A timer that is early finds nothing to do. */
static void schedule(struct stele_link *link)
{
    if (link->group->wheel == NULL)
        return;
    const int64_t deadline_ms = stele_link_deadline(link);
    if (deadline_ms == INT64_MAX || (stele_timer_is_armed(&link->timer) && link->timer.deadline_ms <= deadline_ms))
        return;
    enum stele_err err = stele_timer_arm(link->group->wheel, &link->timer, deadline_ms);
    STELE_ASSERT(err == STELE_OK);
}

static void unschedule(struct stele_link *link)
{
    if (link->group->wheel != NULL)
        stele_timer_cancel(link->group->wheel, &link->timer);
}

static void drop_incoming(struct stele_link *link)
{
    stele_buf_unref(link->incoming);
    link->incoming = NULL;
    link->head_bytes = 0;
}

static void finish_call(struct stele_link *link, struct stele_call *call, enum stele_err err,
                        const struct stele_answer *answer)
{
    static const struct stele_answer none;
    stele_list_remove(&call->link);
    link->sent_count -= call->is_sent;
    stele_buf_unref(call->frame);
    stele_buf_unref(call->records);
    call->frame = call->records = NULL;
    call->done(call, err, answer != NULL ? answer : &none);
}

static struct stele_call *first_call(const struct stele_link *link)
{
    return stele_list_is_empty(&link->calls) ? NULL : STELE_CONTAINER_OF(link->calls.next, struct stele_call, link);
}

/* What was sent without waiting for an answer is done. */
static void finish_oneway(struct stele_link *link)
{
    struct stele_call *call = first_call(link);
    for (; call != NULL && call->is_sent && call->is_oneway; call = first_call(link))
        finish_call(link, call, STELE_OK, NULL);
}

static void note_activity(struct stele_link *link)
{
    link->active_ms = stele_env_mono_ms(link->group->env);
    link->active_waits = link->group->waits;
    link->late_ticks = 0;
}

static void tell_client(const struct stele_link *link, enum stele_err why, const char *text)
{
    struct stele_link_client *client = link->group->client;
    if (client == NULL)
        return;
    client->has_progressed = true;
    client->changed(client, link, why, text);
}

static void start_timeout(struct stele_link *link, struct stele_call *call)
{
    int64_t deadline_ms = stele_env_mono_ms(link->group->env) + link->group->request_timeout_ms;
    stele_link_set_deadline(link, call, stele_min_i64(call->deadline_ms, deadline_ms));
}

static void forget_connection(struct stele_link *link)
{
    link->conn = NULL;
    link->is_ready = link->is_relogin_due = link->awaits_token = link->has_sent_oneway = false;
    link->late_ticks = 0;
    link->relogin_ms = INT64_MAX;
    link->failure = STELE_OK;
    link->queued_bytes = 0;
    stele_link_scout__end(link);
    drop_incoming(link);
    stele_link_login__end(link);
    if (link->hello.frame != NULL) {
        stele_list_remove(&link->hello.link);
        stele_buf_unref(link->hello.frame);
        link->hello.frame = NULL;
        link->sent_count -= link->hello.is_sent;
    }
}

/* Those of now only: `done` may start others. */
static void reject_waiting(struct stele_link *link, enum stele_err why)
{
    const uint64_t end = link->group->next_correlation_id;
    link->rejections = 0;
    for (struct stele_call *call = first_call(link); call != NULL && call->correlation_id < end;
         call = first_call(link))
        finish_call(link, call, why, NULL);
}

/* The connection is gone: what was sent has an unknown fate, what was not waits for the next one. A call learns only
 * that, in a class that may be tried again; why is kept for the text of whoever gives up. */
static void link_down_with(struct stele_link *link, enum stele_err why, const char *text)
{
    struct stele_link_group *group = link->group;
    enum stele_err err = why == STELE_REQUEST_TIMED_OUT ? why : STELE_CLOSED;
    if (why != STELE_CANCELLED) {
        (void)snprintf(group->trouble, sizeof(group->trouble), "%.150s: %.350s", link->address, text);
        group->is_trouble_refusal = why < STELE_IO && why != STELE_REQUEST_TIMED_OUT;
    }
    link->refusal = group->rejections_max > 0 && stele_sasl_is_refusal(why) ? why : STELE_OK;
    tell_client(link, why, text);
    forget_connection(link);
    stele_backoff_next(&link->backoff, group->env, group->backoff_ms, group->backoff_max_ms);
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        if (STELE_CONTAINER_OF(at, struct stele_call, link)->may_queue)
            start_timeout(link, STELE_CONTAINER_OF(at, struct stele_call, link));
    }
    /* Those of now only: `done` may start others. If it cancels one, that ends the rest. */
    for (int32_t count = link->sent_count; count > 0 && link->sent_count > 0; count--) {
        struct stele_call *call = first_call(link);
        STELE_ASSERT(call != NULL);
        STELE_ASSERT(call->is_sent);
        finish_call(link, call, err, NULL);
    }
    if (group->rejections_max > 0 &&
        (stele_sasl_is_refusal(why) || (why == STELE_TLS_FAILED && ++link->rejections >= group->rejections_max)))
        reject_waiting(link, why);
    schedule(link);
    if (link->changed != NULL && link->start_error == STELE_OK)
        link->changed(link, why);
}

/* The net has ended the connection or could not start it, and may know more than the error code says. */
static void conn_ended(struct stele_link *link, enum stele_err why)
{
    struct stele_net *net = link->group->net;
    const char *text = net->ops->failure != NULL ? net->ops->failure(net, link->conn, why) : NULL;
    if (stele_link_login__is_large(link))
        text = "the node closed the connection; a token above 16 KiB may need a larger sasl.server.max.receive.size";
    link_down_with(link, why, text != NULL ? text : stele_err_text(why));
}

/* A client's request that has failed must not arrive after its retry and the requests behind that. Oneway calls were
 * reported as sent and have no retry, so their bytes must still leave. Nodes expect late requests from each other. */
static void close_connection(struct stele_link *link)
{
    const struct stele_net_ops *ops = link->group->net->ops;
    if (link->group->client != NULL && link->is_ready && !link->has_sent_oneway && ops->discard_output != NULL &&
        STELE_GUARD(GUARD_NO_LATE_REQUEST))
        ops->discard_output(link->conn);
    ops->close(link->conn, false);
}

static void drop_link_with(struct stele_link *link, enum stele_err why, const char *text)
{
    if (link->conn != NULL && !link->group->is_net_gone)
        close_connection(link);
    link_down_with(link, why, text);
}

static void drop_link(struct stele_link *link, enum stele_err why)
{
    drop_link_with(link, why, stele_err_text(why));
}

static enum stele_err send_call(struct stele_link *link, struct stele_call *call)
{
    struct stele_piece pieces[2] = {{.buf = call->frame, .at = call->frame->bytes, .bytes = call->frame->count}};
    int count = 1;
    if (call->records != NULL)
        pieces[count++] =
            (struct stele_piece){.buf = call->records, .at = call->records->bytes, .bytes = call->records->count};
    if (call->may_queue)
        start_timeout(link, call);
    call->is_sent = true;
    link->sent_count++;
    link->has_sent_oneway = link->has_sent_oneway || call->is_oneway;
    link->group->has_queued = true;
    for (int i = 0; i < count; i++)
        link->queued_bytes += pieces[i].bytes;
    return link->group->net->ops->send(link->conn, pieces, count);
}

/* -1: not one of ours. */
static int api_index(int32_t api)
{
    switch (api) {
#define STELE_API(key, name, ...)                                                                                      \
    case key:                                                                                                          \
        return STELE_API_INDEX_##name;
#include "proto/api.def"
#undef STELE_API
    default:
        return -1;
    }
}

/* Whoever names no apis is taken to serve all. */
static void take_apis(struct stele_link *link, const struct stele_hello_response *hello)
{
    memset(link->is_unserved, hello->api_count > 0 && link->group->looks_at_apis, sizeof(link->is_unserved));
    for (size_t i = 0; i < hello->api_count; i++) {
        const int index = api_index(hello->apis[i].api);
        if (index >= 0 && hello->apis[i].version_min <= 1)
            link->is_unserved[index] = false;
    }
    link->may_refuse = memchr(link->is_unserved, true, sizeof(link->is_unserved)) != NULL;
}

static bool is_served(const struct stele_link *link, const struct stele_call *call)
{
    const int index = api_index((int32_t)call->api);
    return call->is_sent || !link->is_ready || (index >= 0 && !link->is_unserved[index]);
}

static void send_waiting(struct stele_link *link)
{
    int32_t sent_max = link->group->in_flight_max;
    for (struct stele_list *at = link->calls.next; at != &link->calls && link->is_ready && link->failure == STELE_OK;
         at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        if (call->is_sent || !is_served(link, call))
            continue;
        if (link->sent_count >= sent_max || link->queued_bytes > QUEUED_BYTES_MAX || link->login != NULL ||
            link->awaits_token)
            break;
        if (call->send_by_ms != 0 && stele_env_mono_ms(link->group->env) >= call->send_by_ms &&
            STELE_GUARD(GUARD_NO_STALE_REQUEST)) {
            stele_link_set_deadline(link, call, stele_env_mono_ms(link->group->env));
            break;
        }
        link->is_relogin_due =
            STELE_GUARD(953) && link->relogin_ms < INT64_MAX && stele_env_mono_ms(link->group->env) >= link->relogin_ms;
        if (link->is_relogin_due)
            break;
        link->failure = send_call(link, call);
    }
    schedule(link);
}

/* A set-up takes up to six round trips, so a timeout that suits one would never let a distant node be reached. */
static void finish_set_up_step(struct stele_link *link)
{
    const int64_t now_ms = stele_env_mono_ms(link->group->env);
    if (link->group->client != NULL && STELE_GUARD(GUARD_TIMES_EACH_SET_UP_STEP))
        link->set_up_ms = stele_max_i64(link->set_up_ms, now_ms + link->group->set_up_timeout_ms);
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        const int64_t delay_ms = stele_min_i64(now_ms + call->attempt_ms - call->deadline_ms, call->spare_ms);
        if (delay_ms > 0 && STELE_GUARD(GUARD_SET_UP_RESTARTS_ATTEMPT)) {
            call->deadline_ms += delay_ms;
            call->spare_ms -= (int32_t)delay_ms;
        }
    }
}

static void hello_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_link *link = STELE_CONTAINER_OF(call, struct stele_link, hello);
    STELE_ASSERT(err == STELE_OK); /* a link that goes down forgets its hello */
    const struct stele_hello_response *hello = &answer->response->body.hello;
    if (hello->err == STELE_OK && hello->is_cut_off && link->passed_over < link->passed_over_max) {
        link->passed_over++;
        drop_link_with(link, STELE_UNREACHABLE, "the node is cut off from the controller");
        return;
    }
    if (link->group->greeted != NULL)
        link->group->greeted(link, hello);
    if (hello->err == STELE_OK && link->node_id >= 0 && hello->node_id != link->node_id) {
        drop_link(link, STELE_UNREACHABLE);
        return;
    }
    if (hello->err == STELE_OK) {
        stele_link_scout__end(link);
        take_apis(link, hello);
        finish_set_up_step(link);
        link->is_ready = true;
        link->rejections = link->passed_over = 0;
        link->backoff = (struct stele_backoff){0};
        link->group->trouble[0] = 0;
        tell_client(link, STELE_OK, "");
        send_waiting(link);
        if (link->changed != NULL)
            link->changed(link, STELE_OK);
        return;
    }
    drop_link_with(link, hello->err, hello->message[0] != 0 ? hello->message : stele_err_text(hello->err));
}

static enum stele_err encode(struct stele_link_group *group, struct stele_call *call, struct stele_request *request,
                             size_t records_bytes)
{
    call->first_correlation_id = call->correlation_id = group->next_correlation_id++;
    call->api = request->header.api;
    call->is_sent = false;
    request->header.version = 1;
    request->header.correlation_id = call->correlation_id;
    if (request->header.client_id == NULL) /* a forwarded request keeps its own */
        request->header.client_id = group->client_id;
    enum stele_err err = stele_request_encode(&group->arena, request, records_bytes, &call->frame);
    stele_arena_reset(&group->arena);
    if (err == STELE_OK)
        call->frame->is_secret = call->api == STELE_API_SASL_AUTHENTICATE || call->api == STELE_API_CHECK_TOKEN;
    return err;
}

/* Its response follows those of the calls that were sent, so it gets at least their time. */
static void queue_first(struct stele_link *link)
{
    struct stele_list *at = link->calls.next;
    int64_t deadline_ms =
        link->is_ready ? stele_env_mono_ms(link->group->env) + link->group->request_timeout_ms : link->set_up_ms;
    for (; at != &link->calls && STELE_CONTAINER_OF(at, struct stele_call, link)->is_sent && STELE_GUARD(954);
         at = at->next)
        deadline_ms = stele_max_i64(deadline_ms, STELE_CONTAINER_OF(at, struct stele_call, link)->deadline_ms);
    stele_list_push(at, &link->hello.link);
    stele_link_set_deadline(link, &link->hello, deadline_ms);
}

/* Sends the hello or a SASL request, in front of the calls that wait. */
static void send_first(struct stele_link *link, struct stele_request *request, stele_call_done done)
{
    link->hello.done = done;
    if (!link->is_ready)
        finish_set_up_step(link);
    enum stele_err err = encode(link->group, &link->hello, request, 0);
    if (err == STELE_OK) {
        queue_first(link);
        err = send_call(link, &link->hello);
    }
    if (err != STELE_OK)
        drop_link(link, err);
}

static void say_hello(struct stele_link *link)
{
    static const struct stele_api_range apis[] = {
#define STELE_API(key, name, stem, version_min, version_max, ...) {(key), (version_min), (version_max)},
#include "proto/api.def"
#undef STELE_API
    };
    struct stele_request request = {.header.api = STELE_API_HELLO,
                                    .body.hello = {.software_name = link->group->software_name,
                                                   .software_version = STELE_VERSION,
                                                   .role = link->is_admin ? STELE_ROLE_ADMIN : link->group->role,
                                                   .node_id = link->group->node_id,
                                                   .cluster_id = link->group->cluster_id,
                                                   .apis = apis,
                                                   .api_count = STELE_ARRAY_LEN(apis)}};
    send_first(link, &request, hello_done);
}

static void log_in(struct stele_link *link, const struct stele_sasl_authenticate_response *response);

static void login_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    STELE_ASSERT(err == STELE_OK);
    log_in(STELE_CONTAINER_OF(call, struct stele_link, hello), &answer->response->body.sasl_authenticate);
}

static void log_in(struct stele_link *link, const struct stele_sasl_authenticate_response *response)
{
    struct stele_error error = {.text = ""};
    struct stele_request request;
    enum stele_err err = stele_link_login__next(link, response, &request, &error);
    if (err == STELE_OK) {
        send_first(link, &request, login_done);
    } else if (err == STELE_END) {
        stele_link_login__end(link);
        if (link->is_ready)
            send_waiting(link);
        else
            say_hello(link);
    } else if (!link->awaits_token) {
        drop_link_with(link, err, error.text);
    }
}

static void on_opened(void *arg, enum stele_err err)
{
    struct stele_link *link = arg;
    const struct stele_credentials *credentials = link->group->credentials;
    if (err != STELE_OK)
        conn_ended(link, err);
    else if (credentials != NULL && credentials->mechanism != STELE_SASL_NONE)
        log_in(link, NULL);
    else
        say_hello(link);
}

static void on_closed(void *arg, enum stele_err why)
{
    conn_ended(arg, why);
}

static void on_sent(void *arg, size_t queued_bytes)
{
    struct stele_link *link = arg;
    link->queued_bytes = queued_bytes;
    link->late_ticks = queued_bytes > 0 ? 0 : link->late_ticks; /* a large request takes several polls */
    send_waiting(link);
}

static void on_space(void *arg, uint8_t **out_at, size_t *out_bytes)
{
    struct stele_link *link = arg;
    if (link->incoming == NULL) {
        *out_at = link->head + link->head_bytes;
        *out_bytes = sizeof(link->head) - link->head_bytes;
        return;
    }
    *out_at = link->incoming->bytes + link->incoming->count;
    *out_bytes = link->incoming->capacity - link->incoming->count;
}

/* The flags of proto/api.def. Only one matters here. */
enum { PEER_ONLY = 0, EARLY = 0, HAS_RECORDS = 0, CHANGES = 0, UNORDERED = 1 };
enum { LEVEL_5 = 0, LEVEL_6 = 0, LEVEL_7 = 0, LEVEL_8 = 0 };
#define UNLESS(field, flags) 0
#define IF_METADATA_LOG(flags) 0

static bool is_unordered(enum stele_api api)
{
    static const uint8_t flags[STELE_API_COUNT] = {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits) (flag_bits),
#include "proto/api.def"
#undef STELE_API
    };
    const int index = api_index((int32_t)api);
    return index >= 0 && flags[index] == UNORDERED;
}

/* NULL: no call may get this response now. */
static struct stele_call *call_of(const struct stele_link *link, const struct stele_response_header *header)
{
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        if (header->correlation_id >= call->first_correlation_id && header->correlation_id <= call->correlation_id)
            return call->is_sent && call->api == header->api ? call : NULL;
        if (!is_unordered(header->api))
            break;
    }
    return NULL;
}

static void take_response(struct stele_link *link, struct stele_call *call, const struct stele_answer *answer)
{
    const struct stele_response *response = answer->response;
    if (call->responded == NULL || (response->header.correlation_id == call->correlation_id &&
                                    !(call->api == STELE_API_FETCH && response->body.fetch.has_more))) {
        finish_call(link, call, STELE_OK, answer);
        return;
    }
    call->deadline_ms = link->active_ms + link->group->request_timeout_ms;
    call->responded(call, STELE_OK, answer);
}

static void take_frame(struct stele_link *link)
{
    struct stele_link_group *group = link->group;
    struct stele_buf *frame = link->incoming;
    struct stele_response response;
    link->incoming = NULL;
    link->head_bytes = 0;
    enum stele_err err = stele_response_decode(&group->arena, frame->bytes, link->message_bytes, &response);
    if (group->client != NULL)
        group->client->has_progressed = true;
    finish_oneway(link);
    struct stele_call *call = err == STELE_OK ? call_of(link, &response.header) : NULL;
    if (err == STELE_OK && call == NULL)
        err = STELE_MALFORMED;
    if (err == STELE_OK) {
        /* The handler may start calls, which use the arena: the answer keeps its own. */
        struct stele_arena kept = group->arena;
        struct stele_answer answer = {.response = &response,
                                      .frame = frame,
                                      .records = frame->bytes + link->message_bytes,
                                      .records_bytes = frame->count - link->message_bytes};
        stele_arena_init(&group->arena, group->env->mem, group->tag, ARENA_BYTES_MAX);
        take_response(link, call, &answer);
        send_waiting(link);
        stele_arena_deinit(&group->arena);
        stele_arena_reset(&kept);
        group->arena = kept;
    } else {
        stele_arena_reset(&group->arena);
        drop_link(link, err);
    }
    stele_buf_unref(frame);
}

static void on_received(void *arg, size_t count)
{
    struct stele_link *link = arg;
    struct stele_frame_header header;
    note_activity(link);
    link->heard_ms = link->active_ms;
    if (link->incoming != NULL) {
        struct stele_call *call = first_call(link);
        if (call != NULL && call->is_sent && call->may_trickle)
            call->deadline_ms = stele_max_i64(call->deadline_ms, link->active_ms + link->group->request_timeout_ms);
        link->incoming->count += count;
        if (link->incoming->count == link->incoming->capacity)
            take_frame(link);
        return;
    }
    link->head_bytes += count;
    if (!link->is_ready && stele_frame_is_tls_alert(link->head, link->head_bytes)) {
        drop_link_with(link, STELE_TLS_FAILED,
                       link->group->role == STELE_ROLE_NODE
                           ? "this port requires TLS; check inter.broker.listener.name and --peers"
                           : "this port requires TLS; set security.protocol=SSL or SASL_SSL, and ssl.ca.location");
        return;
    }
    if (link->head_bytes < sizeof(link->head))
        return;
    if (!link->is_ready && memcmp(link->head, "HTTP/", strlen("HTTP/")) == 0) {
        drop_link_with(link, STELE_INVALID_REQUEST,
                       "this is an HTTP port, such as a node's http.listener; use the port of its listeners, by "
                       "default 7835");
        return;
    }
    enum stele_err err =
        stele_frame_header_read(link->head, link->is_ready ? FRAME_BYTES_MAX : SET_UP_FRAME_BYTES_MAX, &header);
    if (err == STELE_OK) {
        link->message_bytes = header.message_bytes;
        link->incoming = stele_buf_new(link->group->env->mem, link->group->tag, header.frame_bytes - 4);
        err = link->incoming == NULL ? STELE_NO_MEMORY : STELE_OK;
    }
    if (err != STELE_OK)
        drop_link(link, err);
    else if (link->incoming->capacity == 0)
        take_frame(link);
}

static const struct stele_conn_handler link_handler = {
    .opened = on_opened, .space = on_space, .received = on_received, .sent = on_sent, .closed = on_closed};

static bool is_connecting(const struct stele_link *link)
{
    return link->conn != NULL && !link->is_ready;
}

static void start_connection(struct stele_link *link, int64_t now_ms)
{
    struct stele_net *net = link->group->net;
    link->set_up_ms = now_ms + link->group->set_up_timeout_ms;
    link->refusal = STELE_OK;
    stele_link_scout__arm(link, now_ms);
    enum stele_err err = net->ops->connect(net, link->address, &link_handler, link, &link->conn);
    if (err == STELE_OK)
        return;
    if (link->changed != NULL && STELE_GUARD(GUARD_DEFERS_START_ERROR))
        link->start_error = err;
    conn_ended(link, err);
}

static void report_start_error(struct stele_link *link)
{
    const enum stele_err err = link->start_error;
    link->start_error = STELE_OK;
    if (err != STELE_OK && link->changed != NULL)
        link->changed(link, err);
}

static void connect_when_needed(struct stele_link *link, int64_t now_ms)
{
    if (link->conn != NULL || link->start_error != STELE_OK || stele_list_is_empty(&link->calls) ||
        now_ms < link->backoff.at_ms)
        return;
    if (link->rejections > 0) /* every address gets its attempt, also one whose turn a scout has taken */
        link->address_at = link->own_address_at;
    link->next_address(link, link->address);
    link->own_address_at = link->address_at;
    start_connection(link, now_ms);
}

/* Only the hello was sent, so the owner need not know of the move. */
static void follow_scout(struct stele_link *link, int64_t now_ms)
{
    if (!is_connecting(link) || !stele_link_scout__tick(link, now_ms, link->address))
        return;
    link->group->net->ops->close(link->conn, false);
    forget_connection(link);
    start_connection(link, now_ms);
}

/* One at a time: `done` may start another. */
static void refuse_call(struct stele_link *link)
{
    for (struct stele_list *at = link->calls.next; at != &link->calls && link->may_refuse; at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        if (is_served(link, call))
            continue;
        finish_call(link, call, STELE_UNSUPPORTED_VERSION, NULL);
        return;
    }
    link->may_refuse = false;
}

/* The node is not to blame for the steps that nobody took while the application paused. */
static void excuse_pause(struct stele_link *link, int64_t now_ms)
{
    const int64_t until_ms = now_ms + stele_min_i64(STALL_MS, link->group->request_timeout_ms);
    int64_t first_ms = is_connecting(link) ? link->set_up_ms : INT64_MAX;
    if (link->conn == NULL || stele_min_i64(first_ms, link->due_ms) > now_ms - LATE_MS ||
        link->late_ticks >= (link->is_ready ? LATE_TICKS_READY : LATE_TICKS_CONNECTING))
        return;
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next)
        first_ms = stele_min_i64(first_ms, STELE_CONTAINER_OF(at, struct stele_call, link)->deadline_ms);
    if (first_ms > now_ms - LATE_MS)
        return;
    link->late_ticks++;
    link->set_up_ms = stele_max_i64(link->set_up_ms, until_ms);
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        call->deadline_ms = stele_max_i64(call->deadline_ms, until_ms);
    }
}

/* A sent call that is late closes the connection: its answer would be taken for the next one's. */
static void expire_calls(struct stele_link *link, int64_t now_ms)
{
    int64_t due_ms = INT64_MAX;
    if (is_connecting(link) && now_ms >= link->set_up_ms)
        drop_link(link, STELE_REQUEST_TIMED_OUT);
    if (now_ms < link->due_ms)
        return;
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        struct stele_call *call = STELE_CONTAINER_OF(at, struct stele_call, link);
        due_ms = stele_min_i64(due_ms, call->deadline_ms);
        if (call->deadline_ms > now_ms)
            continue;
        if (call->is_sent) {
            drop_link(link, STELE_REQUEST_TIMED_OUT);
        } else {
            finish_call(link, call, STELE_REQUEST_TIMED_OUT, NULL);
        }
        return;
    }
    link->due_ms = due_ms;
    if (STELE_GUARD(GUARD_SENDS_AFTER_STALE_CALL)) /* a call past its send_by_ms held up those behind it until now */
        send_waiting(link);
}

int64_t stele_link_deadline(const struct stele_link *link)
{
    const struct stele_call *first = first_call(link);
    int64_t deadline =
        link->failure != STELE_OK || link->start_error != STELE_OK || link->is_relogin_due ? 0 : INT64_MAX;
    if (is_connecting(link))
        deadline = stele_min_i64(deadline, stele_min_i64(link->set_up_ms, stele_link_scout__deadline(link)));
    if (first == NULL)
        return deadline;
    /* A oneway call behind one that waits is done after that one, not sooner. */
    if (link->may_refuse || link->refusal != STELE_OK || (first->is_sent && first->is_oneway))
        return 0;
    if (link->conn == NULL)
        deadline = stele_min_i64(deadline, link->backoff.at_ms);
    return stele_min_i64(deadline, link->due_ms);
}

int64_t stele_link_stall_ms(const struct stele_link *link, int64_t hold_ms)
{
    if (stele_list_is_empty(&link->calls))
        return INT64_MAX;
    int64_t stall_ms = link->active_ms + hold_ms + STALL_MS;
    if (link->group->waits - link->active_waits >= STALL_WAITS)
        return stall_ms;
    return stele_max_i64(stall_ms, stele_env_mono_ms(link->group->env) + 1);
}

void stele_link_set_deadline(struct stele_link *link, struct stele_call *call, int64_t deadline_ms)
{
    call->deadline_ms = deadline_ms;
    call->attempt_ms = call->spare_ms = 0;
    link->due_ms = stele_min_i64(link->due_ms, deadline_ms);
    schedule(link);
}

void stele_link_set_attempt(struct stele_link *link, struct stele_call *call, int64_t attempt_ms, int64_t until_ms)
{
    stele_link_set_deadline(link, call, stele_min_i64(stele_env_mono_ms(link->group->env) + attempt_ms, until_ms));
    call->attempt_ms = (int32_t)stele_min_i64(attempt_ms, INT32_MAX);
    call->spare_ms = (int32_t)stele_min_i64(until_ms - call->deadline_ms, INT32_MAX);
}

enum stele_err stele_link_call(struct stele_link *link, struct stele_call *call, struct stele_request *request,
                               struct stele_buf *records)
{
    struct stele_link_group *group = link->group;
    enum stele_err err = encode(group, call, request, records == NULL ? 0 : records->count);
    if (err != STELE_OK)
        return err;
    int64_t now_ms = stele_env_mono_ms(group->env);
    call->records = records == NULL ? NULL : stele_buf_ref(records);
    if (stele_list_is_empty(&link->calls)) {
        link->due_ms = INT64_MAX;
        note_activity(link);
    }
    stele_link_set_deadline(link, call, call->may_queue ? INT64_MAX : now_ms + group->request_timeout_ms);
    stele_list_push(&link->calls, &call->link);
    link->may_refuse = link->may_refuse || !is_served(link, call);
    connect_when_needed(link, now_ms);
    send_waiting(link);
    return STELE_OK;
}

bool stele_link_may_renew(const struct stele_link *link, const struct stele_call *call)
{
    return call->is_sent && link->failure == STELE_OK && link->queued_bytes <= QUEUED_BYTES_MAX &&
           link->active_ms < link->relogin_ms;
}

enum stele_err stele_link_renew(struct stele_link *link, struct stele_call *call, struct stele_request *request)
{
    STELE_ASSERT(stele_link_may_renew(link, call) && call->responded != NULL && call->records == NULL);
    STELE_ASSERT(link->calls.next == &call->link && link->calls.prev == &call->link);
    struct stele_call next = {.frame = NULL};
    enum stele_err err = encode(link->group, &next, request, 0);
    if (err != STELE_OK)
        return err;
    stele_buf_unref(call->frame);
    call->frame = next.frame;
    call->correlation_id = next.correlation_id;
    link->sent_count--;
    link->failure = send_call(link, call);
    schedule(link);
    return STELE_OK;
}

void stele_link_cancel(struct stele_link *link, struct stele_call *call)
{
    if (call->frame == NULL)
        return;
    bool was_sent = call->is_sent;
    stele_list_remove(&call->link);
    stele_buf_unref(call->frame);
    stele_buf_unref(call->records);
    call->frame = call->records = NULL;
    if (was_sent) {
        link->sent_count--;
        drop_link(link, STELE_CANCELLED);
    }
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_link *link = STELE_CONTAINER_OF(timer, struct stele_link, timer);
    stele_link_tick(link, stele_env_mono_ms(link->group->env));
    schedule(link);
}

void stele_link_init(struct stele_link *link, struct stele_link_group *group)
{
    link->group = group;
    link->node_id = -1;
    link->relogin_ms = INT64_MAX;
    stele_list_init(&link->calls);
    stele_list_init(&link->hello.link);
    stele_timer_init(&link->timer, timer_fired);
}

void stele_link_close(struct stele_link *link)
{
    stele_link_drop(link);
    STELE_ASSERT(stele_list_is_empty(&link->calls));
    unschedule(link);
}

static void forget_call(struct stele_call *call)
{
    stele_list_remove(&call->link);
    stele_buf_unref(call->frame);
    stele_buf_unref(call->records);
    call->frame = call->records = NULL;
}

void stele_link_abandon(struct stele_link *link)
{
    STELE_ASSERT(link->scout == NULL);
    unschedule(link);
    link->conn = NULL;
    link->sent_count = 0;
    drop_incoming(link);
    stele_link_login__end(link);
    for (struct stele_call *call = first_call(link); call != NULL; call = first_call(link))
        forget_call(call); /* the hello too, which is in front */
}

void stele_link_drop(struct stele_link *link)
{
    link->start_error = STELE_OK;
    if (link->conn != NULL)
        drop_link(link, STELE_CANCELLED);
}

void stele_link_expire(struct stele_link *link, int64_t since_ms)
{
    if (!link->is_ready || link->failure != STELE_OK || link->heard_ms >= since_ms)
        return;
    link->failure = STELE_REQUEST_TIMED_OUT;
    schedule(link);
}

void stele_link_tick(struct stele_link *link, int64_t now_ms)
{
    report_start_error(link);
    if (link->failure != STELE_OK)
        drop_link(link, link->failure);
    const int32_t sent_count = link->sent_count;
    finish_oneway(link);
    if (link->sent_count < sent_count) /* no response will arrive to send those that wait */
        send_waiting(link);
    if (link->is_relogin_due || link->awaits_token) {
        link->is_relogin_due = false;
        log_in(link, NULL);
    }
    refuse_call(link);
    follow_scout(link, now_ms);
    if (link->group->client != NULL && STELE_GUARD(GUARD_PAUSE_IS_NO_TIMEOUT))
        excuse_pause(link, now_ms);
    expire_calls(link, now_ms);
    connect_when_needed(link, now_ms);
    if (link->refusal != STELE_OK)
        reject_waiting(link, link->refusal);
}

void stele_link_group_init(struct stele_link_group *group, struct stele_env *env, struct stele_net *net,
                           enum stele_mem_tag tag)
{
    *group = (struct stele_link_group){.env = env, .net = net, .tag = tag, .next_correlation_id = 1, .node_id = -1};
    stele_arena_init(&group->arena, env->mem, tag, ARENA_BYTES_MAX);
}

void stele_link_group_deinit(struct stele_link_group *group)
{
    stele_arena_deinit(&group->arena);
    stele_link_login__forget(group);
}
