/* A share consumer's session with one node: fetches, acknowledgements and their responses. */
#include "client/share/share_internal.h"

#include "base/guard.h"

#include <stdio.h>

enum { GUARD_ABSENT_WORKER_FETCHES_NOTHING = 2513 };

/* Ending. */

void stele_share__end_session(struct share_session *session, enum stele_err err, const char *text)
{
    struct stele_share_consumer *consumer = session->consumer;
    if (session->must_drop)
        return;
    session->must_drop = true;
    session->err = err;
    (void)snprintf(session->failure, sizeof(session->failure), "%s", text);
    session->epoch = STELE_SHARE_SESSION_OPEN;
    session->ack_due_ms = INT64_MAX;
    stele_client__wait_before_retry(consumer->client, &session->backoff);
    stele_share__reroute(session, err);
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        if (delivery->session != session)
            continue;
        stele_share__acks_done(delivery, STELE_GUARD(1155) ? err : STELE_OK, text);
        stele_share__lose(delivery, err, text);
    }
    consumer->client->has_news = true;
}

static void drop_connection(struct share_session *session)
{
    session->must_drop = true; /* so that the link's callbacks do nothing */
    stele_link_cancel(&session->connection, &session->call);
    stele_link_cancel(&session->connection, &session->poke);
    stele_link_drop(&session->connection);
    session->is_calling = session->may_be_held = session->has_sent_acks = session->must_drop = false;
}

static void fail_session(struct share_session *session, enum stele_err err, const char *text)
{
    struct stele_share_consumer *consumer = session->consumer;
    const bool is_refusal = stele_sasl_is_refusal(err) || err == STELE_TLS_FAILED;
    if (text[0] == 0 && is_refusal)
        text = consumer->client->group.trouble;
    if (text[0] == 0 && err == STELE_UNSUPPORTED_VERSION)
        text = STELE_NO_SHARES_TEXT;
    if (!stele_client__may_retry(err) && !session->must_drop)
        consumer->notice = stele_client__result(err, text);
    stele_share__end_session(session, err, text);
}

/* Responses. */

struct results {
    const struct stele_share_result *items;
    size_t count;
    const struct stele_metadata_node *nodes;
    size_t node_count;
    int32_t lock_ms;
};

/* After NOT_LEADER_OR_FOLLOWER the node has dropped the partition's window. */
static void take_refusal(struct share_session *session, struct share_topic *topic,
                         const struct stele_share_result *result, enum stele_err err, const struct results *results)
{
    const struct stele_leader_hint hint = {.partition = result->partition,
                                           .node_id = result->current_leader_id,
                                           .epoch = result->current_leader_epoch,
                                           .nodes = results->nodes,
                                           .node_count = results->node_count};
    if (!stele_leaders__hint(&topic->leaders, &hint))
        stele_refresh__note(&topic->refresh, err);
    session->consumer->route_ms = 0;
    SHARE_EACH_DELIVERY(delivery, session->consumer)
    {
        if (err == STELE_NOT_LEADER_OR_FOLLOWER && delivery->session == session && delivery->topic == topic &&
            delivery->partition == result->partition)
            stele_share__lose(delivery, err, "");
    }
}

/* The request named the partitions with acknowledgements first, in the order of their deliveries. False: the response
 * does not. */
static bool take_acks(struct share_session *session, const struct results *results, bool is_fetch)
{
    size_t at = 0;
    SHARE_EACH_DELIVERY(delivery, session->consumer)
    {
        if (delivery->session != session || !delivery->is_sent)
            continue;
        const struct stele_share_result *result = at < results->count ? &results->items[at++] : NULL;
        if (result == NULL || result->partition != delivery->partition ||
            !stele_uuid_equal(&result->topic_id, &delivery->topic->topic_id))
            return false;
        const enum stele_err err = is_fetch ? result->ack_err : result->err;
        stele_share__set_lock(delivery, results->lock_ms);
        stele_share__acks_done(delivery, err, is_fetch ? result->ack_message : result->message);
        if (err != STELE_OK)
            take_refusal(session, delivery->topic, result, err, results);
    }
    return true;
}

static void take_fetch_error(struct share_session *session, struct share_topic *topic,
                             const struct stele_share_result *result, const struct results *results)
{
    struct stele_share_consumer *consumer = session->consumer;
    struct share_route *route = &topic->routes[result->partition];
    take_refusal(session, topic, result, result->err, results);
    if (route->session != session)
        return;
    route->err = result->err;
    topic->failed_partition = result->partition;
    (void)snprintf(topic->failure, sizeof(topic->failure), "%s", result->message);
    stele_client__wait_before_retry(consumer->client, &route->backoff);
    if (stele_client__may_retry(result->err) && result->err != STELE_CORRUPT_MESSAGE)
        return;
    consumer->notice =
        stele_client__failure(result->err, "%.200s-%d: %.290s", topic->name, result->partition,
                              result->message[0] != 0 ? result->message : STELE_CLIENT_ERR_TEXT(result->err, "Read"));
}

/* Errors: INVALID_RECORD (the response is not valid), NO_MEMORY. */
static enum stele_err take_records(struct share_session *session, const struct stele_answer *answer,
                                   const struct results *results)
{
    size_t used = 0;
    for (size_t i = 0; i < results->count; i++) {
        const struct stele_share_result *result = &results->items[i];
        struct share_topic *topic = stele_share__topic(session->consumer, &result->topic_id);
        if (topic == NULL || result->partition < 0 || result->partition >= topic->route_count ||
            result->records_bytes > answer->records_bytes - used ||
            (result->acquired_count > 0 && result->records_bytes == 0))
            return STELE_INVALID_RECORD;
        if (result->err != STELE_OK) {
            take_fetch_error(session, topic, result, results);
        } else if (topic->routes[result->partition].session == session) {
            topic->routes[result->partition].err = STELE_OK;
            topic->routes[result->partition].backoff.attempts = 0;
        }
        const enum stele_err err =
            result->acquired_count == 0
                ? STELE_OK
                : stele_share__deliver(session, topic, result, answer->frame, answer->records + used,
                                       answer->response->body.share_fetch.lock_timeout_ms);
        if (err != STELE_OK)
            return err;
        used += result->records_bytes;
    }
    return STELE_OK;
}

static void take_response(struct share_session *session, const struct stele_answer *answer, bool is_fetch)
{
    const struct stele_share_fetch_response *fetched = &answer->response->body.share_fetch;
    const struct stele_share_acknowledge_response *acked = &answer->response->body.share_acknowledge;
    const struct results results = is_fetch ? (struct results){fetched->results, fetched->result_count, fetched->nodes,
                                                               fetched->node_count, fetched->lock_timeout_ms}
                                            : (struct results){acked->results, acked->result_count, acked->nodes,
                                                               acked->node_count, acked->lock_timeout_ms};
    enum stele_err err = is_fetch ? fetched->err : acked->err;
    /* The node may have a successor without knowing it. */
    for (struct share_topic *topic = session->consumer->topics; is_fetch && fetched->is_cut_off && topic != NULL;
         topic = topic->next)
        stele_refresh__note(&topic->refresh, STELE_LEADER_NOT_AVAILABLE);
    if (err != STELE_OK) {
        fail_session(session, err, is_fetch ? fetched->message : acked->message);
        return;
    }
    session->has_pauses = is_fetch ? fetched->has_pauses : session->has_pauses;
    err = !take_acks(session, &results, is_fetch) ? STELE_INVALID_RECORD
          : is_fetch                              ? take_records(session, answer, &results)
                                                  : STELE_OK;
    if (err != STELE_OK) {
        fail_session(session, err, err == STELE_NO_MEMORY ? "" : "the node's response to a share request is not valid");
    } else if (session->epoch == STELE_SHARE_SESSION_CLOSE) {
        stele_share__end_session(session, STELE_CLOSED, "");
    } else {
        session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
        session->err = STELE_OK;
        session->backoff = (struct stele_backoff){0};
    }
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct share_session *session = STELE_CONTAINER_OF(call, struct share_session, call);
    session->is_calling = session->may_be_held = session->has_sent_acks = false;
    session->consumer->client->has_news = true;
    if (err != STELE_OK)
        fail_session(session, err, "");
    else if (!session->must_drop)
        take_response(session, answer, call->api == STELE_API_SHARE_FETCH);
}

/* Requests. */

struct request_parts {
    struct stele_arena arena;
    struct stele_share_partition *partitions;
    size_t count;
    bool are_routed_here; /* a fetch would add the others to the session */
};

static bool is_listed(const struct request_parts *parts, size_t count, const struct share_topic *topic,
                      int32_t partition)
{
    for (size_t i = 0; i < count; i++) {
        if (parts->partitions[i].partition == partition &&
            stele_uuid_equal(&parts->partitions[i].topic_id, &topic->topic_id))
            return true;
    }
    return false;
}

/* One delivery of each partition. What is left is due at once. */
static enum stele_err add_acks(struct share_session *session, struct request_parts *parts)
{
    size_t most = session->addition_count;
    SHARE_EACH_DELIVERY(delivery, session->consumer)
    {
        most += delivery->session == session;
    }
    parts->partitions = stele_arena_array(&parts->arena, most + 1, sizeof(*parts->partitions));
    if (parts->partitions == NULL)
        return STELE_NO_MEMORY;
    session->ack_due_ms = INT64_MAX;
    SHARE_EACH_DELIVERY(delivery, session->consumer)
    {
        if (delivery->session != session || delivery->queued_count == 0)
            continue;
        if (!is_listed(parts, parts->count, delivery->topic, delivery->partition) &&
            stele_share__send_acks(delivery, &parts->arena, &parts->partitions[parts->count++]) != STELE_OK)
            return STELE_NO_MEMORY;
        if (delivery->queued_count > 0)
            session->ack_due_ms = 0;
        parts->are_routed_here =
            parts->are_routed_here && delivery->topic->routes[delivery->partition].session == session;
    }
    return STELE_OK;
}

static void add_partitions(struct share_session *session, struct request_parts *parts)
{
    const size_t acked_count = parts->count;
    for (struct share_topic *topic = session->consumer->topics; topic != NULL; topic = topic->next) {
        for (int32_t i = 0; i < topic->route_count && session->addition_count > 0; i++) {
            if (topic->routes[i].session != session || topic->routes[i].is_added)
                continue;
            topic->routes[i].is_added = true;
            session->addition_count--;
            if (!is_listed(parts, acked_count, topic, i))
                parts->partitions[parts->count++] =
                    (struct stele_share_partition){.topic_id = topic->topic_id, .partition = i};
        }
    }
}

static struct stele_request fetch_request(struct share_session *session, struct request_parts *parts)
{
    const struct stele_share_consumer *consumer = session->consumer;
    const size_t forgotten_count = session->forgotten_count;
    add_partitions(session, parts);
    session->forgotten_count = 0;
    return (struct stele_request){.header.api = STELE_API_SHARE_FETCH,
                                  .body.share_fetch = {.group_id = consumer->group_id,
                                                       .member_id = consumer->member_id,
                                                       .session_epoch = session->epoch,
                                                       .max_wait_ms = consumer->max_wait_ms,
                                                       .max_bytes = consumer->max_bytes,
                                                       .max_records = consumer->max_records,
                                                       .is_record_limit = true,
                                                       .partitions = parts->partitions,
                                                       .partition_count = parts->count,
                                                       .forgotten = session->forgotten,
                                                       .forgotten_count = forgotten_count}};
}

static struct stele_request acknowledge_request(struct share_session *session, const struct request_parts *parts)
{
    const struct stele_share_consumer *consumer = session->consumer;
    if (consumer->is_closing && session->ack_due_ms == INT64_MAX)
        session->epoch = STELE_SHARE_SESSION_CLOSE;
    return (struct stele_request){.header.api = STELE_API_SHARE_ACKNOWLEDGE,
                                  .body.share_acknowledge = {.group_id = consumer->group_id,
                                                             .member_id = consumer->member_id,
                                                             .session_epoch = session->epoch,
                                                             .partitions = parts->partitions,
                                                             .partition_count = parts->count}};
}

static void send_request(struct share_session *session, bool may_fetch, int64_t now_ms)
{
    const struct stele_share_consumer *consumer = session->consumer;
    struct request_parts parts = {.are_routed_here = true};
    stele_arena_init(&parts.arena, consumer->client->env->mem, STELE_MEM_CLIENT, 0);
    enum stele_err err = add_acks(session, &parts);
    const bool is_fetch = may_fetch && parts.are_routed_here && session->ack_due_ms == INT64_MAX;
    const bool has_acks = parts.count > 0;
    if (err == STELE_OK && (is_fetch || has_acks || consumer->is_closing)) {
        struct stele_request request = is_fetch ? fetch_request(session, &parts) : acknowledge_request(session, &parts);
        session->call = (struct stele_call){.done = call_done, .may_trickle = true};
        stele_list_init(&session->call.link);
        err = stele_link_call(&session->connection, &session->call, &request, NULL);
        session->call.deadline_ms += is_fetch ? consumer->max_wait_ms : 0;
        session->is_calling = err == STELE_OK;
        session->may_be_held = is_fetch;
        session->has_sent_acks = has_acks;
        session->sent_ms = now_ms;
    }
    stele_arena_deinit(&parts.arena);
    if (err != STELE_OK)
        fail_session(session, err, "");
}

static void poke_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)call;
    (void)err;
    (void)answer;
}

/* Any request ends the wait of the fetch before it. Without memory, the wait runs out. */
static void poke(struct share_session *session)
{
    struct stele_request request = {.header.api = STELE_API_METADATA};
    session->may_be_held = false;
    session->poke = (struct stele_call){.done = poke_done};
    stele_list_init(&session->poke.link);
    if (stele_link_call(&session->connection, &session->poke, &request, NULL) == STELE_OK)
        session->poke.deadline_ms = session->call.deadline_ms;
}

/* Time. */

/* When the session needs a request other than a fetch. */
static int64_t ack_deadline(const struct share_session *session)
{
    const struct stele_share_consumer *consumer = session->consumer;
    if (consumer->is_closing && (session->epoch > 0 || session->is_calling))
        return 0;
    return consumer->committing_count > 0 && session->ack_due_ms != INT64_MAX ? 0 : session->ack_due_ms;
}

int64_t stele_share__fetch_due_ms(const struct share_session *session)
{
    const struct stele_share_consumer *consumer = session->consumer;
    const bool is_wanted = consumer->wants_records && session->route_count > 0 && !stele_share__has_waiting(consumer);
    return is_wanted && !session->is_calling ? session->backoff.at_ms : INT64_MAX;
}

/* Invariant 6. */
static int64_t fetch_deadline(const struct share_session *session)
{
    const struct stele_client_holder *holder = &session->consumer->client->holder;
    const bool is_worker = !holder->is_background && holder->thread == session->consumer->next_thread;
    return is_worker || !STELE_GUARD(GUARD_ABSENT_WORKER_FETCHES_NOTHING) ? stele_share__fetch_due_ms(session)
                                                                          : INT64_MAX;
}

static int64_t poke_deadline(const struct share_session *session)
{
    const struct stele_share_consumer *consumer = session->consumer;
    if (!session->may_be_held || session->poke.frame != NULL)
        return INT64_MAX;
    const bool is_outdated = session->forgotten_count > 0 || session->addition_count > 0;
    return is_outdated || (consumer->committing_count > 0 && session->has_sent_acks) ? 0 : ack_deadline(session);
}

int64_t stele_share__stall_ms(const struct share_session *session)
{
    return stele_link_stall_ms(&session->connection, session->may_be_held ? session->consumer->max_wait_ms : 0);
}

/* A frozen node that no longer leads anything of this session would keep its acknowledgements waiting. */
static bool is_abandoned(const struct share_session *session, int64_t now_ms)
{
    if (session->route_count > 0 || now_ms < stele_share__stall_ms(session))
        return false;
    SHARE_EACH_DELIVERY(delivery, session->consumer)
    {
        if (delivery->session == session && stele_share__leader(delivery->topic, delivery->partition) == session->node)
            return false;
    }
    return true;
}

void stele_share__tick_session(struct share_session *session, int64_t now_ms)
{
    if (!session->must_drop)
        stele_client__tick_link(session->node, &session->connection, now_ms);
    if (is_abandoned(session, now_ms))
        stele_share__end_session(session, STELE_NOT_LEADER_OR_FOLLOWER, "");
    if (session->must_drop)
        drop_connection(session);
    if (session->is_calling && now_ms >= poke_deadline(session))
        poke(session);
    const bool may_fetch = now_ms >= fetch_deadline(session);
    if (!session->is_calling && (may_fetch || now_ms >= ack_deadline(session)))
        send_request(session, may_fetch, now_ms);
}

int64_t stele_share__session_deadline(const struct share_session *session)
{
    if (session->must_drop)
        return 0;
    return stele_min_i64(stele_link_deadline(&session->connection),
                         session->is_calling ? poke_deadline(session)
                                             : stele_min_i64(fetch_deadline(session), ack_deadline(session)));
}

/* Life. */

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    stele_client__node_address(STELE_CONTAINER_OF(link, struct share_session, connection)->node, link, out_address);
}

static void connection_changed(struct stele_link *link, enum stele_err err)
{
    if (err != STELE_OK)
        fail_session(STELE_CONTAINER_OF(link, struct share_session, connection),
                     stele_sasl_is_refusal(err) || err == STELE_TLS_FAILED ? err : STELE_CLOSED, "");
}

struct share_session *stele_share__session(struct stele_share_consumer *consumer, struct stele_client_node *node)
{
    struct share_session *session = consumer->sessions;
    while (session != NULL && session->node != node)
        session = session->next;
    if (session != NULL)
        return session;
    session = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT, sizeof(*session));
    if (session == NULL)
        return NULL;
    session->next = consumer->sessions;
    session->consumer = consumer;
    session->node = node;
    session->ack_due_ms = INT64_MAX;
    stele_link_init(&session->connection, &consumer->client->group);
    session->connection.next_address = next_address;
    session->connection.changed = connection_changed;
    consumer->sessions = session;
    return session;
}

void stele_share__free_session(struct share_session *session)
{
    struct stele_mem *mem = session->consumer->client->env->mem;
    drop_connection(session);
    session->connection.changed = NULL;
    stele_link_close(&session->connection);
    stele_mem_free(mem, session->forgotten);
    stele_mem_free(mem, session);
}
