#include "node/coordinator/txn_admission_client.h"

#include "coordinator/groups.h"
#include "node/coordinator/internal_topic.h"
#include "node/coordinator/txn_request.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum {
    DEADLINE_MS = 2000, /* after which no attempt starts */
    POLL_MS = 10,       /* between attempts, and between looks at the metadata during one */
    PARTITIONS_MAX = 1000
};

enum query_state { QUERY_WAITING, QUERY_REMOTE, QUERY_DIRECT };

/* The admissions that share a request. */
struct query {
    struct stele_list link;
    struct stele_admission_client *client;
    struct stele_list admissions;
    enum query_state state;
    int64_t deadline_ms;
    struct stele_timer timer;
    struct stele_error error; /* of the last attempt */

    struct stele_request request;
    struct stele_link *peer; /* REMOTE */
    struct stele_call call;
    struct stele_txn_request direct; /* DIRECT */
    struct stele_response response;
    struct stele_arena arena;

    struct stele_txn_partition partitions[]; /* then the transactional id */
};

static struct stele_txn_admission *admission_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_txn_admission, link);
}

static enum stele_err producer_error(enum stele_err err)
{
    if (err == STELE_PRODUCER_FENCED || err == STELE_INVALID_PRODUCER_EPOCH)
        return STELE_INVALID_PRODUCER_EPOCH;
    if (err == STELE_INVALID_PRODUCER_ID_MAPPING || err == STELE_INVALID_REQUEST)
        return STELE_INVALID_PRODUCER_ID_MAPPING;
    if (err == STELE_TRANSACTION_ABORTABLE || err == STELE_INVALID_TXN_STATE || err == STELE_POLICY_VIOLATION)
        return STELE_TRANSACTION_ABORTABLE;
    /* Also UNSUPPORTED_VERSION: a node's metadata may not have reached the cluster's feature level yet. */
    return err == STELE_OK ? err : STELE_NOT_ENOUGH_REPLICAS;
}

static void end_admissions(struct stele_list *admissions, enum stele_err err, const char *why,
                           struct stele_txn_ticket ticket)
{
    while (!stele_list_is_empty(admissions)) {
        struct stele_txn_admission *admission = admission_at(admissions->next);
        stele_list_remove(&admission->link);
        admission->ticket = ticket;
        admission->error.err = STELE_OK;
        if (err != STELE_OK)
            (void)stele_error_set(&admission->error, producer_error(err), "%s%.400s",
                                  producer_error(err) == STELE_NOT_ENOUGH_REPLICAS
                                      ? "the transaction's coordinator has not admitted the partition yet: "
                                      : "",
                                  why);
        admission->done(admission);
    }
}

static void refuse_for_stop(struct stele_list *admissions)
{
    end_admissions(admissions, STELE_CLOSED, "the node is shutting down", (struct stele_txn_ticket){0});
}

static void query_free(struct query *query)
{
    struct stele_shard *shard = query->client->shard;
    stele_list_remove(&query->link);
    stele_timer_cancel(shard->wheel, &query->timer);
    stele_arena_deinit(&query->arena);
    stele_mem_free(shard->env->mem, query);
}

static void poll_soon(struct query *query)
{
    struct stele_shard *shard = query->client->shard;
    stele_shard_arm(shard, &query->timer, stele_env_mono_ms(shard->env) + POLL_MS);
}

/* `why` may be the query's own text. The query may be gone afterwards. */
static void attempt_ended(struct query *query, enum stele_err err, const char *why, struct stele_txn_ticket ticket)
{
    struct stele_shard *shard = query->client->shard;
    query->state = QUERY_WAITING;
    /* A later verification could succeed for the next transaction. */
    const bool has_ended = err == STELE_CONCURRENT_TRANSACTIONS && query->request.body.txn_admit.is_txn_v1;
    if (producer_error(err) == STELE_NOT_ENOUGH_REPLICAS && !has_ended && !query->client->is_stopped &&
        stele_env_mono_ms(shard->env) < query->deadline_ms) {
        poll_soon(query);
        return;
    }
    end_admissions(&query->admissions, err, why[0] != 0 ? why : stele_err_text(err), ticket);
    query_free(query);
}

static void attempt_failed(struct query *query, enum stele_err err, const char *why)
{
    attempt_ended(query, err, why, (struct stele_txn_ticket){0});
}

static void take_response(struct query *query, const struct stele_txn_admit_response *response)
{
    attempt_ended(
        query, response->err, response->message,
        (struct stele_txn_ticket){.coordinator_epoch = response->coordinator_epoch, .offset = response->ticket_offset});
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct query *query = STELE_CONTAINER_OF(call, struct query, call);
    if (err == STELE_OK)
        take_response(query, &answer->response->body.txn_admit);
    else
        attempt_failed(query, err, "");
}

static void direct_done(struct stele_txn_request *request)
{
    struct query *query = STELE_CONTAINER_OF(request, struct query, direct);
    struct stele_shard *shard = query->client->shard;
    take_response(query, &query->response.body.txn_admit);
    stele_shard_check_stopped(shard);
}

/* STELE_NO_NODE: `query->error` says why there is none. */
static int32_t find_coordinator(struct query *query)
{
    const char *id = query->request.body.txn_admit.transactional_id;
    const struct stele_metadata_topic *topic = NULL;
    if (stele_txn_topic(query->client->shard, &topic, &query->error) != STELE_OK)
        return STELE_NO_NODE;
    const int32_t number = stele_group_partition(id, (int32_t)topic->partition_count);
    if (topic->partitions[number].leader_id == STELE_NO_NODE)
        (void)stele_error_set(&query->error, STELE_COORDINATOR_NOT_AVAILABLE, "%s-%d has no leader", topic->name,
                              (int)number);
    return topic->partitions[number].leader_id;
}

static void attempt(struct query *query, int32_t node_id)
{
    struct stele_shard *shard = query->client->shard;
    if (node_id == STELE_NO_NODE) {
        attempt_failed(query, query->error.err, query->error.text);
    } else if (node_id == shard->node->node_id) {
        query->state = QUERY_DIRECT;
        stele_arena_reset(&query->arena);
        query->direct = (struct stele_txn_request){
            .in = &query->request, .out = &query->response, .arena = &query->arena, .done = direct_done};
        stele_txn_request_submit(&query->direct, shard, query->request.body.txn_admit.transactional_id);
    } else {
        query->peer = stele_peer_lane_link(shard, STELE_LANE_ADMISSION, node_id);
        query->call = (struct stele_call){.done = call_done};
        if (query->peer == NULL || stele_link_call(query->peer, &query->call, &query->request, NULL) != STELE_OK) {
            attempt_failed(query, STELE_NO_MEMORY, "");
            return;
        }
        query->state = QUERY_REMOTE;
        poll_soon(query);
    }
}

/* A coordinator that is dead or frozen never responds, so the call is taken back when the metadata names another. */
static void timer_fired(struct stele_timer *timer)
{
    struct query *query = STELE_CONTAINER_OF(timer, struct query, timer);
    const int32_t node_id = find_coordinator(query);
    if (query->state == QUERY_WAITING) {
        attempt(query, node_id);
    } else if (node_id != query->peer->node_id) {
        stele_link_cancel(query->peer, &query->call);
        query->state = QUERY_WAITING;
        attempt(query, node_id);
    } else if (!query->call.is_sent && stele_env_mono_ms(query->client->shard->env) >= query->deadline_ms) {
        stele_link_cancel(query->peer, &query->call);
        (void)stele_error_set(&query->error, STELE_UNREACHABLE, "node %d is unreachable", (int)node_id);
        attempt_failed(query, query->error.err, query->error.text);
    } else {
        poll_soon(query);
    }
}

static bool is_same_producer(const struct stele_txn_admission *left, const struct stele_txn_admission *right)
{
    return left->producer_id == right->producer_id && left->producer_epoch == right->producer_epoch &&
           left->is_txn_v1 == right->is_txn_v1 && strcmp(left->transactional_id, right->transactional_id) == 0;
}

/* Takes over `admissions`, which are `count` of one producer. */
static void begin_query(struct stele_admission_client *client, struct stele_list *admissions, size_t count)
{
    const struct stele_txn_admission *first = admission_at(admissions->next);
    struct stele_env *env = client->shard->env;
    struct stele_error error;
    struct query *query = NULL;
    const size_t id_bytes = strlen(first->transactional_id) + 1;
    if (stele_txn_id_check(first->transactional_id, &error) == STELE_OK) {
        query = stele_mem_alloc(env->mem, STELE_MEM_REQUEST,
                                sizeof(*query) + count * sizeof(*query->partitions) + id_bytes);
        if (query == NULL)
            (void)stele_error_set(&error, STELE_NO_MEMORY, "memory ran out");
    }
    if (query == NULL) {
        end_admissions(admissions, error.err, error.text, (struct stele_txn_ticket){0});
        return;
    }
    query->client = client;
    query->deadline_ms = stele_env_mono_ms(env) + DEADLINE_MS;
    query->request = (struct stele_request){
        .header.api = STELE_API_TXN_ADMIT,
        .body.txn_admit = {.transactional_id = memcpy(&query->partitions[count], first->transactional_id, id_bytes),
                           .producer_id = first->producer_id,
                           .producer_epoch = first->producer_epoch,
                           .is_txn_v1 = first->is_txn_v1,
                           .partitions = query->partitions,
                           .partition_count = count}};
    stele_list_init(&query->admissions);
    for (size_t i = 0; i < count; i++) {
        struct stele_txn_admission *admission = admission_at(admissions->next);
        query->partitions[i] =
            (struct stele_txn_partition){.topic_id = admission->key.topic_id, .partition = admission->key.number};
        stele_list_remove(&admission->link);
        stele_list_push(&query->admissions, &admission->link);
    }
    stele_timer_init(&query->timer, timer_fired);
    stele_arena_init(&query->arena, env->mem, STELE_MEM_REQUEST, 0);
    stele_list_push(&client->queries, &query->link);
    attempt(query, find_coordinator(query));
}

/* Moves the admissions of the first one's producer from `all` to `out`. Returns how many. */
static size_t take_producer(struct stele_list *all, struct stele_list *out)
{
    const struct stele_txn_admission *first = admission_at(all->next);
    size_t count = 0;
    stele_list_init(out);
    for (struct stele_list *at = all->next; at != all && count < PARTITIONS_MAX;) {
        struct stele_txn_admission *admission = admission_at(at);
        at = at->next;
        if (!is_same_producer(first, admission))
            continue;
        stele_list_remove(&admission->link);
        stele_list_push(out, &admission->link);
        count++;
    }
    return count;
}

/* An admission that is asked from inside a `done` waits for the next turn. */
static void send_asked(struct stele_task *task)
{
    struct stele_admission_client *client = STELE_CONTAINER_OF(task, struct stele_admission_client, task);
    struct stele_list all, producer;
    stele_list_push(&client->asked, &all);
    stele_list_remove(&client->asked);
    client->is_posted = false;
    if (client->is_stopped)
        refuse_for_stop(&all);
    while (!stele_list_is_empty(&all)) {
        const size_t count = take_producer(&all, &producer);
        begin_query(client, &producer, count);
    }
    stele_shard_check_stopped(client->shard);
}

void stele_admission_client_ask(struct stele_admission_client *client, struct stele_txn_admission *admission)
{
    stele_list_push(&client->asked, &admission->link);
    if (client->is_posted)
        return;
    client->is_posted = true;
    client->shard->env->ops->post(client->shard->env, &client->task);
}

void stele_admission_client_init(struct stele_admission_client *client, struct stele_shard *shard)
{
    *client = (struct stele_admission_client){.shard = shard, .task.run = send_asked};
    stele_list_init(&client->asked);
    stele_list_init(&client->queries);
}

/* Cancelling one call ends the others on its connection, so no position in the list is kept across it. */
void stele_admission_client_stop(struct stele_admission_client *client)
{
    struct stele_list all;
    client->is_stopped = true;
    stele_list_push(&client->queries, &all);
    stele_list_remove(&client->queries);
    while (!stele_list_is_empty(&all)) {
        struct query *query = STELE_CONTAINER_OF(all.next, struct query, link);
        stele_list_remove(&query->link);
        stele_list_push(&client->queries, &query->link);
        refuse_for_stop(&query->admissions);
        if (query->state == QUERY_REMOTE)
            stele_link_cancel(query->peer, &query->call);
        if (query->state != QUERY_DIRECT)
            query_free(query);
    }
}

bool stele_admission_client_is_idle(const struct stele_admission_client *client)
{
    return !client->is_posted && stele_list_is_empty(&client->queries);
}

void stele_admission_client_deinit(struct stele_admission_client *client)
{
    while (!stele_list_is_empty(&client->queries))
        query_free(STELE_CONTAINER_OF(client->queries.next, struct query, link));
}
