/* ShareFetch and ShareAcknowledge. A share session belongs to its connection and serves one request at a time. It has a
 * seat for each partition that it fetches or in which it may hold records.
 *
 * A request submits the operations of its seats (node/share/share_op.h), and is answered when all are back. Those that
 * fetch wait at their partitions; the first that returns hurries the others. One of them, in turn, looks for records
 * before the others start, so that no partition is starved by one that is nearer. Closing is the same with operations
 * that leave, and needs no request. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/access/access_filters.h"
#include "node/access/quota_gate.h"
#include "node/api/services.h"
#include "node/core/table.h"
#include "node/metadata/share_config.h"
#include "node/share/share_op.h"

#include <string.h>

#undef uthash_malloc
#define uthash_malloc(bytes) stele_mem_raw(uthash_mem, STELE_MEM_SHARES, (bytes))

enum { SEATS_MAX = 10000, SESSIONS_MAX = 100 }; /* of a session, and of a connection */
/* Of a request. Other members have often loaded them already, and a small budget must not shut out the next member. */
enum { UNCHARGED_WINDOWS = 16 };
/* For which a fetch still waits if a partition fails again. A disk or a bucket takes longer to return than a leader. */
enum { REPEATED_ERROR_MS = 50, REPEATED_STORAGE_ERROR_MS = 1000 };

struct seat {
    UT_hash_handle hh;
    struct stele_share_session *session;
    struct stele_share_op op;
    bool is_fetched, has_failed;
    /* In the present request. */
    enum { SEAT_UNUSED, SEAT_READY, SEAT_AWAY, SEAT_BACK } state;
    const struct stele_share_partition *named; /* NULL: the request does not name it */
    enum stele_err denial;
};

struct share_call {
    struct stele_list link; /* in the session's, until it runs */
    struct stele_server_call *call;
    struct stele_share_session *session;
    struct stele_share_fetch_request request; /* also of a ShareAcknowledge, which fetches no records */
    bool is_fetch;
    struct stele_error error;
};

struct stele_share_session {
    struct stele_pending pending;
    struct stele_shard *shard;
    struct stele_session *connection; /* NULL: it has closed */
    struct stele_share_session *next; /* of the connection */
    struct seat *seats;
    struct stele_list calls;
    int32_t next_epoch; /* 0: it is not open */
    int32_t lock_ms;
    int64_t lock_offset; /* of the view that lock_ms came from */
    size_t turn;

    bool is_busy, is_wait_over;
    struct share_call *running; /* NULL also while it closes without a request */
    size_t away;                /* messages that have to come back */
    struct stele_share_allowance allowance;
    struct stele_timer timer;
    struct stele_task task;

    const char *member_id;
    char group_id[];
};

static void go_on(struct stele_share_session *session);

static struct seat *seat_of(struct stele_share_op *op)
{
    return STELE_CONTAINER_OF(op, struct seat, op);
}

static struct seat *find_seat(const struct stele_share_session *session, const struct stele_uuid *topic_id,
                              int32_t number)
{
    const struct stele_partition_key key = {*topic_id, number};
    struct seat *seat;
    HASH_FIND(hh, session->seats, &key, sizeof(key), seat);
    return seat;
}

static void clear_result(struct seat *seat)
{
    stele_buf_unref(seat->op.result.records);
    stele_mem_free(seat->session->shard->env->mem, seat->op.result.ranges);
    seat->op.result.records = NULL;
    seat->op.result.ranges = NULL;
}

static void free_seat(struct stele_share_session *session, struct seat *seat)
{
    struct stele_mem *uthash_mem = session->shard->env->mem;
    clear_result(seat);
    HASH_DELETE(hh, session->seats, seat);
    stele_mem_free(uthash_mem, seat);
}

/* The connection is gone when the node is freed. */
static void free_session(struct stele_pending *pending)
{
    struct stele_share_session *session = STELE_CONTAINER_OF(pending, struct stele_share_session, pending);
    if (session->connection != NULL && !session->shard->node->is_freeing) {
        struct stele_share_session **at = &session->connection->shares;
        while (*at != session)
            at = &(*at)->next;
        *at = session->next;
    }
    while (session->seats != NULL)
        free_seat(session, session->seats);
    stele_timer_cancel(session->shard->wheel, &session->timer);
    stele_pending_end(pending);
    stele_mem_free(session->shard->env->mem, session);
}

/* The response. */

static void set_response(struct share_call *share, const struct stele_share_fetch_response *response)
{
    if (share->is_fetch)
        share->call->response.body.share_fetch = *response;
    else
        share->call->response.body.share_acknowledge = (struct stele_share_acknowledge_response){
            response->err,          response->message, response->lock_timeout_ms, response->results,
            response->result_count, response->nodes,   response->node_count};
}

static void refuse(struct share_call *share)
{
    set_response(share, &(struct stele_share_fetch_response){.err = share->error.err, .message = share->error.text});
    stele_server_call_done(share->call);
}

static enum stele_err authorize(struct stele_server_call *call, const struct seat *seat)
{
    return call->access != NULL ? stele_access_require_id(call, STELE_OPERATION_READ, &seat->op.key.topic_id)
                                : STELE_OK;
}

/* False: no memory. */
static bool fill(struct share_call *share, struct seat *seat, struct stele_share_result *out)
{
    struct stele_server_call *call = share->call;
    struct stele_share_op_result *result = &seat->op.result;
    const char *message = stele_arena_string(&call->arena, result->message, strlen(result->message));
    *out = (struct stele_share_result){.err = result->err,
                                       .message = result->err != STELE_OK ? message : "",
                                       .topic_id = seat->op.key.topic_id,
                                       .partition = seat->op.key.number,
                                       .ack_err = result->ack_err,
                                       .ack_message =
                                           result->ack_message == result->message ? message : result->ack_message,
                                       .current_leader_id = result->leader_id,
                                       .current_leader_epoch = result->leader_epoch};
    if (seat->denial != STELE_OK) {
        out->err = seat->denial;
        out->ack_err = seat->named != NULL && seat->named->ack_count > 0 ? seat->denial : STELE_OK;
    } else if (result->records != NULL) { /* the ACLs may have changed during the wait */
        out->err = authorize(call, seat);
    }
    if (!share->is_fetch) {
        out->err = out->ack_err;
        out->message = out->ack_message;
    }
    if (result->records == NULL || out->err != STELE_OK)
        return message != NULL;
    struct stele_acquired_records *ranges = stele_arena_array(&call->arena, result->range_count, sizeof(*ranges));
    if (ranges == NULL)
        return false;
    out->acquired = memcpy(ranges, result->ranges, result->range_count * sizeof(*ranges));
    out->acquired_count = result->range_count;
    out->records_bytes = (uint32_t)result->records->count;
    call->pieces[call->piece_count++] = (struct stele_piece){
        .buf = stele_buf_ref(result->records), .at = result->records->bytes, .bytes = result->records->count};
    call->piece_bytes += result->records->count;
    return message != NULL;
}

static bool has_news(const struct seat *seat)
{
    return seat->named == NULL && seat->state == SEAT_BACK && seat->is_fetched &&
           (seat->denial != STELE_OK || seat->op.result.err != STELE_OK || seat->op.result.records != NULL);
}

static void respond(struct stele_share_session *session, struct share_call *share)
{
    struct stele_server_call *call = share->call;
    const struct stele_share_fetch_request *request = &share->request;
    struct stele_hints hints = {.count = 0};
    size_t capacity = request->partition_count, count = 0;
    for (const struct seat *seat = session->seats; seat != NULL; seat = seat->hh.next)
        capacity += has_news(seat);
    struct stele_share_result *results = stele_arena_array(&call->arena, capacity, sizeof(*results));
    call->pieces = stele_arena_array(&call->arena, capacity, sizeof(*call->pieces));
    bool has_memory = results != NULL && call->pieces != NULL;
    for (size_t i = 0; has_memory && i < request->partition_count; i++) {
        struct seat *seat = find_seat(session, &request->partitions[i].topic_id, request->partitions[i].partition);
        STELE_ASSERT(seat != NULL);
        has_memory = fill(share, seat, &results[count++]);
    }
    for (struct seat *seat = session->seats; has_memory && seat != NULL; seat = seat->hh.next)
        has_memory = !has_news(seat) || fill(share, seat, &results[count++]);
    if (!has_memory) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    for (size_t i = 0; i < count; i++)
        stele_nodes_add_hint(call->shard->nodes, &call->arena, call->session->listener->name,
                             results[i].current_leader_id, &hints);
    set_response(share,
                 &(struct stele_share_fetch_response){STELE_OK, "", session->lock_ms, results, count, hints.items,
                                                      hints.count, call->shard->cut_off_ms != 0, true});
    if (session->connection != NULL && (call->piece_count > 0 || request->partition_count > 0))
        session->connection->shares_held_ms =
            stele_max_i64(session->connection->shares_held_ms, stele_env_mono_ms(call->shard->env) + session->lock_ms);
    stele_quota_settle(call, call->piece_bytes);
    stele_server_call_charge(call, call->piece_bytes);
    stele_server_call_done(call);
}

static void end_request(struct stele_share_session *session)
{
    struct share_call *share = session->running;
    stele_timer_cancel(session->shard->wheel, &session->timer);
    session->running = NULL;
    if (share != NULL && share->error.err != STELE_OK)
        refuse(share);
    else if (share != NULL)
        respond(session, share);
    for (struct seat *seat = session->seats, *next; seat != NULL; seat = next) {
        next = seat->hh.next;
        clear_result(seat);
        seat->state = SEAT_UNUSED;
        seat->named = NULL;
        if (!seat->is_fetched && seat->op.partition == NULL)
            free_seat(session, seat);
    }
    session->is_busy = false;
    go_on(session);
}

/* Waiting. */

static void came_back(struct stele_share_session *session)
{
    if (--session->away == 0 && session->is_wait_over)
        end_request(session);
}

static void task_came_back(struct stele_task *task)
{
    came_back(STELE_CONTAINER_OF(task, struct stele_share_session, task));
}

static void op_hurried(struct stele_share_op *op)
{
    came_back(seat_of(op)->session);
}

/* The request ends from a later message. */
static void end_wait(struct stele_share_session *session)
{
    if (session->is_wait_over)
        return;
    session->is_wait_over = true;
    for (struct seat *seat = session->seats; seat != NULL; seat = seat->hh.next) {
        if (seat->state == SEAT_AWAY && seat->op.allowance != NULL) {
            session->away++;
            stele_share_op_hurry(&seat->op);
        }
    }
    if (session->away > 0)
        return;
    session->away++;
    session->shard->env->ops->post(session->shard->env, &session->task);
}

static void timer_fired(struct stele_timer *timer)
{
    end_wait(STELE_CONTAINER_OF(timer, struct stele_share_session, timer));
}

static void hurry(struct stele_server_call *call)
{
    struct share_call *share = call->state;
    if (share->session->running == share)
        end_wait(share->session);
}

static void op_done(struct stele_share_op *op)
{
    struct seat *seat = seat_of(op);
    struct stele_share_session *session = seat->session;
    const bool had_failed = seat->has_failed;
    const int64_t pause_ms =
        op->result.err == STELE_KAFKA_STORAGE_ERROR ? REPEATED_STORAGE_ERROR_MS : REPEATED_ERROR_MS;
    seat->state = SEAT_BACK;
    seat->has_failed = op->result.err != STELE_OK || seat->denial != STELE_OK;
    if (had_failed && seat->has_failed && op->result.ack_err == STELE_OK && !session->is_wait_over)
        stele_shard_arm(session->shard, &session->timer,
                        stele_min_i64(session->timer.deadline_ms, stele_env_mono_ms(session->shard->env) + pause_ms));
    else if (op->allowance != NULL || op->result.ack_err != STELE_OK || seat->has_failed)
        end_wait(session);
    came_back(session);
}

static void submit(struct seat *seat, void (*tried)(struct stele_share_op *op))
{
    seat->state = SEAT_AWAY;
    seat->session->away++;
    seat->op.is_hurried = seat->session->is_wait_over;
    seat->op.tried = tried;
    stele_share_op_submit(&seat->op);
}

/* From `first` on, and round. */
static void submit_ready(struct stele_share_session *session, struct seat *first)
{
    for (struct seat *seat = first; seat != NULL;) {
        if (seat->state == SEAT_READY)
            submit(seat, NULL);
        seat = seat->hh.next != NULL ? seat->hh.next : session->seats;
        seat = seat != first ? seat : NULL;
    }
}

static void first_tried(struct stele_share_op *op)
{
    submit_ready(seat_of(op)->session, seat_of(op));
}

/* `share` is NULL if it closes without a request. Returns whether the seat fetches. */
static bool prepare_seat(struct seat *seat, struct share_call *share, bool fetches)
{
    struct stele_share_op *op = &seat->op;
    const bool is_closing = seat->session->next_epoch == 0;
    fetches = fetches && seat->is_fetched;
    if (!fetches && seat->named == NULL && seat->is_fetched)
        return false;
    seat->state = SEAT_READY;
    seat->denial = share != NULL && (fetches || seat->named != NULL) ? authorize(share->call, seat) : STELE_OK;
    op->acks = seat->named != NULL ? seat->named->acks : NULL;
    op->ack_count = seat->named != NULL && seat->denial == STELE_OK ? seat->named->ack_count : 0;
    op->allowance = fetches && seat->denial == STELE_OK ? &seat->session->allowance : NULL;
    op->leave = is_closing ? STELE_SHARE_LEAVE : seat->is_fetched ? STELE_SHARE_STAY : STELE_SHARE_LEAVE_IF_IDLE;
    op->leaves_unread = share != NULL && !share->call->session->is_kafka && seat->denial == STELE_OK;
    return op->allowance != NULL;
}

static void submit_all(struct stele_share_session *session, struct share_call *share, bool fetches)
{
    size_t fetch_count = 0;
    for (struct seat *seat = session->seats; seat != NULL; seat = seat->hh.next)
        fetch_count += prepare_seat(seat, share, fetches);
    struct seat *first = session->seats;
    if (fetch_count < 2 || !STELE_GUARD(1122)) {
        submit_ready(session, first);
        return;
    }
    for (size_t left = session->turn++ % fetch_count;
         first->state != SEAT_READY || first->op.allowance == NULL || left-- > 0;)
        first = first->hh.next;
    submit(first, first_tried);
}

/* A request's turn. */

static enum stele_err check_epoch(const struct stele_share_session *session, struct share_call *share)
{
    const struct stele_share_fetch_request *request = &share->request;
    if (request->session_epoch == STELE_SHARE_SESSION_OPEN)
        return STELE_OK;
    if (session == NULL || session->next_epoch == 0)
        return stele_error_set(&share->error, STELE_SHARE_SESSION_NOT_FOUND,
                               "this connection has no share session of the member; open one with epoch 0");
    if (request->session_epoch == session->next_epoch || request->session_epoch == STELE_SHARE_SESSION_CLOSE)
        return STELE_OK;
    return stele_error_set(&share->error, STELE_INVALID_SHARE_SESSION_EPOCH,
                           "the share session expects epoch %d, not %d; open it again with epoch 0",
                           session->next_epoch, request->session_epoch);
}

static enum stele_err check_room(const struct stele_share_session *session, struct share_call *share)
{
    struct stele_env *env = session->shard->env;
    char text[STELE_BUDGET_ERROR_BYTES], client[STELE_BUDGET_CLIENT_BYTES];
    size_t added = 0;
    for (size_t i = 0; i < share->request.partition_count; i++)
        added +=
            find_seat(session, &share->request.partitions[i].topic_id, share->request.partitions[i].partition) == NULL;
    if (HASH_COUNT(session->seats) + added > SEATS_MAX)
        return stele_error_set(&share->error, STELE_SHARE_SESSION_LIMIT_REACHED,
                               "a share session has at most %d partitions; start more members", SEATS_MAX);
    const size_t windows = added > UNCHARGED_WINDOWS ? added - UNCHARGED_WINDOWS : 0;
    if ((added == 0 && session->next_epoch != 0) ||
        stele_budget_has_room(env->mem, STELE_BUDGET_SHARES,
                              (int64_t)(added * sizeof(struct seat) + windows * STELE_SHARE_WINDOW_BYTES)))
        return STELE_OK;
    stele_budget_note(env, STELE_BUDGET_SHARES, STELE_BUDGET_REFUSED, 1, stele_server_call_client(share->call, client));
    return stele_error_set(&share->error, STELE_SHARE_SESSION_LIMIT_REACHED, "%s",
                           stele_budget_error(env->mem, STELE_BUDGET_SHARES, text));
}

/* NULL: no memory. */
static struct seat *add_seat(struct stele_share_session *session, const struct stele_share_partition *partition)
{
    struct stele_mem *uthash_mem = session->shard->env->mem;
    struct seat *seat = stele_mem_alloc(uthash_mem, STELE_MEM_SHARES, sizeof(*seat));
    if (seat == NULL)
        return NULL;
    seat->session = session;
    seat->op = (struct stele_share_op){.home = session->shard,
                                       .key = {partition->topic_id, partition->partition},
                                       .group_id = session->group_id,
                                       .member_id = session->member_id,
                                       .done = op_done,
                                       .hurried = op_hurried};
    HASH_ADD(hh, session->seats, op.key, sizeof(seat->op.key), seat);
    if (seat->hh.tbl != NULL)
        return seat;
    stele_mem_free(uthash_mem, seat);
    return NULL;
}

static enum stele_err name_seats(struct stele_share_session *session, struct share_call *share)
{
    for (size_t i = 0; i < share->request.partition_count; i++) {
        const struct stele_share_partition *partition = &share->request.partitions[i];
        struct seat *seat = find_seat(session, &partition->topic_id, partition->partition);
        if (seat == NULL && (seat = add_seat(session, partition)) == NULL)
            return stele_error_set(&share->error, STELE_SHARE_SESSION_LIMIT_REACHED, "memory ran out");
        if (seat->named != NULL)
            return stele_error_set(&share->error, STELE_INVALID_REQUEST, "the request names a partition twice");
        seat->named = partition;
    }
    return STELE_OK;
}

static void update_session(struct stele_share_session *session, const struct share_call *share)
{
    const struct stele_share_fetch_request *request = &share->request;
    const int32_t epoch = request->session_epoch;
    session->next_epoch = epoch == STELE_SHARE_SESSION_CLOSE ? 0 : epoch == INT32_MAX ? 1 : epoch + 1;
    for (struct seat *seat = session->seats; seat != NULL; seat = seat->hh.next)
        seat->is_fetched = session->next_epoch != 0 && ((share->is_fetch && seat->named != NULL) ||
                                                        (seat->is_fetched && epoch != STELE_SHARE_SESSION_OPEN));
    for (size_t i = 0; i < request->forgotten_count; i++) {
        struct seat *seat = find_seat(session, &request->forgotten[i].topic_id, request->forgotten[i].partition);
        if (seat != NULL)
            seat->is_fetched = false;
    }
    const int64_t view_offset = stele_shard_view(session->shard)->offset;
    if (session->lock_offset != view_offset) {
        struct stele_share_config config;
        stele_share_config_of(session->shard, session->group_id, &config);
        session->lock_ms = config.lock_ms;
        session->lock_offset = view_offset;
    }
}

static void begin_request(struct stele_share_session *session, struct share_call *share)
{
    const struct stele_share_fetch_request *request = &share->request;
    struct stele_server_call *call = share->call;
    const bool is_admitted = check_epoch(session, share) == STELE_OK && check_room(session, share) == STELE_OK &&
                             name_seats(session, share) == STELE_OK;
    const bool fetches = is_admitted && request->max_records > 0 && session->connection != NULL &&
                         request->session_epoch != STELE_SHARE_SESSION_CLOSE && !stele_quota_is_exceeded(call);
    /* A client would repeat a refused request at once. */
    const bool waits = (fetches || share->error.err == STELE_SHARE_SESSION_LIMIT_REACHED) && request->max_wait_ms > 0 &&
                       !call->is_hurried;
    session->running = share;
    session->is_wait_over = false;
    session->allowance.records = request->max_records;
    session->allowance.bytes = stele_min_i64(request->max_bytes, call->shard->node->limits.fetch_bytes_max);
    session->allowance.has_records = false;
    session->allowance.is_record_limit = request->is_record_limit;
    if (waits)
        stele_shard_arm(session->shard, &session->timer, stele_env_mono_ms(session->shard->env) + request->max_wait_ms);
    else
        end_wait(session);
    if (is_admitted) {
        update_session(session, share);
        submit_all(session, share, fetches && request->max_bytes > 0);
    }
}

/* Starts the next request, or closes or frees the session if its time has come. */
static void go_on(struct stele_share_session *session)
{
    if (session->is_busy)
        return;
    if (!stele_list_is_empty(&session->calls)) {
        struct share_call *share = STELE_CONTAINER_OF(session->calls.next, struct share_call, link);
        stele_list_remove(&share->link);
        session->is_busy = true;
        begin_request(session, share);
    } else if (session->seats == NULL && (session->next_epoch == 0 || session->connection == NULL)) {
        free_session(&session->pending);
    } else if (session->connection == NULL && !stele_shard_is_stopped(session->shard)) {
        session->is_busy = session->is_wait_over = true;
        session->next_epoch = 0;
        for (struct seat *seat = session->seats; seat != NULL; seat = seat->hh.next)
            seat->is_fetched = false;
        submit_all(session, NULL, false);
    }
}

void stele_session_shares_closed(struct stele_session *connection)
{
    while (connection->shares != NULL) {
        struct stele_share_session *session = connection->shares;
        connection->shares = session->next;
        session->connection = NULL;
        session->allowance.records = 0;
        go_on(session);
    }
}

/* Arrival. */

static enum stele_err check_request(struct share_call *share)
{
    const struct stele_share_fetch_request *request = &share->request;
    struct stele_error *error = &share->error;
    const size_t member_bytes = strlen(request->member_id);
    if (share->call->shard->node->feature_level < STELE_FEATURE_SHARE_GROUPS)
        return stele_error_set(error, STELE_UNSUPPORTED_VERSION, STELE_SHARE_LEVEL_TEXT);
    if (stele_group_id_check(request->group_id, error) != STELE_OK)
        return error->err;
    if (member_bytes == 0 || member_bytes > STELE_GROUP_ID_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_REQUEST, "the member id has %zu bytes; use 1 to %d", member_bytes,
                               STELE_GROUP_ID_BYTES_MAX);
    if (request->session_epoch != STELE_SHARE_SESSION_OPEN)
        return STELE_OK;
    if (!share->is_fetch)
        return stele_error_set(error, STELE_INVALID_SHARE_SESSION_EPOCH, "only ShareFetch opens a share session");
    for (size_t i = 0; i < request->partition_count; i++)
        if (request->partitions[i].ack_count > 0)
            return stele_error_set(error, STELE_INVALID_REQUEST,
                                   "the request that opens a share session cannot acknowledge records");
    return STELE_OK;
}

/* Finds the member's session, or adds one that the request will open. NULL: `error` is set. */
static struct stele_share_session *require_session(struct share_call *share)
{
    const struct stele_share_fetch_request *request = &share->request;
    struct stele_session *connection = share->call->session;
    struct stele_shard *shard = share->call->shard;
    size_t count = 0;
    for (struct stele_share_session *at = connection->shares; at != NULL; at = at->next, count++)
        if (strcmp(at->group_id, request->group_id) == 0 && strcmp(at->member_id, request->member_id) == 0)
            return at;
    if (check_epoch(NULL, share) != STELE_OK)
        return NULL;
    const size_t group_bytes = strlen(request->group_id) + 1, member_bytes = strlen(request->member_id) + 1;
    struct stele_share_session *session =
        count < SESSIONS_MAX && connection->conn != NULL && !stele_shard_is_stopped(shard)
            ? stele_mem_alloc(shard->env->mem, STELE_MEM_SHARES, sizeof(*session) + group_bytes + member_bytes)
            : NULL;
    if (session == NULL) {
        (void)stele_error_set(&share->error, STELE_SHARE_SESSION_LIMIT_REACHED,
                              "the connection has %d share sessions, or the node is stopping or out of memory",
                              SESSIONS_MAX);
        return NULL;
    }
    memcpy(session->group_id, request->group_id, group_bytes);
    session->member_id = memcpy(session->group_id + group_bytes, request->member_id, member_bytes);
    session->shard = shard;
    session->connection = connection;
    session->next = connection->shares;
    session->lock_offset = INT64_MIN;
    session->task.run = task_came_back;
    session->pending.drop = free_session;
    stele_list_init(&session->calls);
    stele_timer_init(&session->timer, timer_fired);
    stele_pending_add(shard, &session->pending);
    connection->shares = session;
    connection->is_settled = true;
    return session;
}

static void release(struct stele_server_call *call)
{
    for (int i = 0; i < call->piece_count; i++)
        stele_buf_unref(call->pieces[i].buf);
}

static void handle(struct stele_server_call *call, const struct stele_share_fetch_request *request, bool is_fetch)
{
    struct share_call *share = stele_arena_alloc(&call->arena, sizeof(*share));
    if (share == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    share->call = call;
    share->request = *request;
    share->is_fetch = call->is_fetch = is_fetch;
    if (check_request(share) != STELE_OK || (share->session = require_session(share)) == NULL) {
        refuse(share);
        return;
    }
    call->state = share;
    call->hurry = hurry;
    call->release = release;
    stele_list_push(&share->session->calls, &share->link);
    go_on(share->session);
}

void stele_handle_share_fetch(struct stele_server_call *call)
{
    handle(call, &call->request.body.share_fetch, true);
}

void stele_handle_share_acknowledge(struct stele_server_call *call)
{
    const struct stele_share_acknowledge_request *request = &call->request.body.share_acknowledge;
    handle(call,
           &(struct stele_share_fetch_request){.group_id = request->group_id,
                                               .member_id = request->member_id,
                                               .session_epoch = request->session_epoch,
                                               .partitions = request->partitions,
                                               .partition_count = request->partition_count},
           false);
}
