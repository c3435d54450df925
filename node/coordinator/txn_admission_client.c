#include "node/coordinator/txn_admission_client.h"

#include "coordinator/transactions.h"
#include "node/call/routed_call.h"
#include "node/coordinator/internal_topic.h"

#include <string.h>

enum { TIMEOUT_MS = 3000, PARTITIONS_MAX = 1000 }; /* the coordinator may hold it for 1 s, and commit for 2 s */

/* The admissions that share a request. */
struct query {
    struct stele_list admissions;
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

static bool wants_retry(struct stele_routed_call *call, const struct stele_response *response)
{
    const struct stele_txn_admit_response *admit = &response->body.txn_admit;
    /* A later verification could succeed for the next transaction. */
    const bool has_ended = admit->err == STELE_CONCURRENT_TRANSACTIONS && call->request.body.txn_admit.is_txn_v1;
    if (producer_error(admit->err) != STELE_NOT_ENOUGH_REPLICAS || has_ended)
        return false;
    (void)stele_error_set(&call->error, admit->err, "%s", admit->message);
    return true;
}

static void admitted(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct query *query = stele_routed_call_data(call);
    const struct stele_txn_admit_response failure = {.err = call->error.err, .message = call->error.text};
    const struct stele_txn_admit_response *admit = answer != NULL ? &answer->response->body.txn_admit : &failure;
    end_admissions(
        &query->admissions, admit->err, admit->message[0] != 0 ? admit->message : stele_err_text(admit->err),
        (struct stele_txn_ticket){.coordinator_epoch = admit->coordinator_epoch, .offset = admit->ticket_offset});
}

static bool is_same_producer(const struct stele_txn_admission *left, const struct stele_txn_admission *right)
{
    return left->producer_id == right->producer_id && left->producer_epoch == right->producer_epoch &&
           left->is_txn_v1 == right->is_txn_v1 && strcmp(left->transactional_id, right->transactional_id) == 0;
}

/* Takes over `admissions`, which are `count` of one producer. */
static void begin_query(struct stele_shard *shard, struct stele_list *admissions, size_t count)
{
    const struct stele_txn_admission *first = admission_at(admissions->next);
    const size_t id_bytes = strlen(first->transactional_id) + 1;
    struct stele_error error = {.err = STELE_NO_MEMORY, .text = "memory ran out"};
    struct stele_routed_call *call = NULL;
    const struct stele_metadata_topic *topic = NULL;
    struct query *query;
    if (stele_txn_id_check(first->transactional_id, &error) == STELE_OK &&
        (stele_txn_topic(shard, &topic, &error) == STELE_OK || error.err == STELE_NOT_COORDINATOR))
        call = stele_routed_call_new(shard, STELE_MEM_REQUEST,
                                     sizeof(*query) + count * sizeof(*query->partitions) + id_bytes);
    if (call == NULL) {
        end_admissions(admissions, error.err, error.text, (struct stele_txn_ticket){0});
        return;
    }
    query = stele_routed_call_data(call);
    const char *id = memcpy(&query->partitions[count], first->transactional_id, id_bytes);
    stele_list_push(admissions, &query->admissions);
    stele_list_remove(admissions);
    struct stele_txn_partition *partition = query->partitions;
    for (struct stele_list *at = query->admissions.next; at != &query->admissions; at = at->next)
        *partition++ = (struct stele_txn_partition){.topic_id = admission_at(at)->key.topic_id,
                                                    .partition = admission_at(at)->key.number};
    call->request.header.api = STELE_API_TXN_ADMIT;
    call->request.body.txn_admit = (struct stele_txn_admit_request){.transactional_id = id,
                                                                    .producer_id = first->producer_id,
                                                                    .producer_epoch = first->producer_epoch,
                                                                    .is_txn_v1 = first->is_txn_v1,
                                                                    .partitions = query->partitions,
                                                                    .partition_count = count};
    call->target =
        (struct stele_target){.kind = STELE_TARGET_COORDINATOR, .topic = STELE_INTERNAL_TRANSACTIONS, .key = id};
    call->lane = STELE_LANE_ADMISSION;
    call->timeout_ms = TIMEOUT_MS;
    call->wants_retry = wants_retry;
    call->done = admitted;
    stele_routed_call_send(call, NULL);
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
    while (!stele_list_is_empty(&all)) {
        const size_t count = take_producer(&all, &producer);
        begin_query(client->shard, &producer, count);
    }
}

void stele_admission_client_ask(struct stele_admission_client *client, struct stele_txn_admission *admission)
{
    if (stele_list_is_empty(&client->asked))
        client->shard->env->ops->post(client->shard->env, &client->task);
    stele_list_push(&client->asked, &admission->link);
}

void stele_admission_client_init(struct stele_admission_client *client, struct stele_shard *shard)
{
    *client = (struct stele_admission_client){.shard = shard, .task.run = send_asked};
    stele_list_init(&client->asked);
}
