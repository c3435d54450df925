#include "node/mirror/survey/source_transactions.h"

#include "base/sort.h"
#include "node/mirror/survey/survey.h"

#include <stdlib.h>
#include <string.h>

struct stele_txn_inquiry {
    int64_t *producer_ids;               /* sorted, each once */
    enum stele_source_txn_state *states; /* of those */
    size_t count;
    int32_t broker_ids[STELE_SOURCE_BROKERS_MAX];
    size_t broker_count;
    stele_mirror_step *next;
};

static int compare_ids(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

/* NULL: the inquiry is not about that producer. */
static enum stele_source_txn_state *state_of(const struct stele_txn_inquiry *inquiry, int64_t producer_id)
{
    const int64_t *at = bsearch(&producer_id, inquiry->producer_ids, inquiry->count, sizeof(*at), compare_ids);
    return at != NULL ? &inquiry->states[at - inquiry->producer_ids] : NULL;
}

enum stele_source_txn_state stele_source_transaction_state(const struct stele_mirror_task *task, int64_t producer_id)
{
    const enum stele_source_txn_state *state = state_of(task->survey->transactions, producer_id);
    return state != NULL ? *state : STELE_SOURCE_TXN_UNKNOWN;
}

/* A former coordinator may list an older state, so any broker that lists a commit decides. */
static void take_states(struct stele_mirror_task *task, const union kafka_response *response)
{
    const struct kafka_list_transactions_response *body = &response->list_transactions;
    if (body->error_code != 0)
        stele_mirror_task_fail_source(task, STELE_SOURCE_LIST_TRANSACTIONS, body->error_code,
                                      "the list of its transactions; repeat the command");
    for (size_t i = 0; i < body->transaction_states_count; i++) {
        const struct kafka_list_transactions_response_transaction_states *listed = &body->transaction_states[i];
        enum stele_source_txn_state *state = state_of(task->survey->transactions, listed->producer_id);
        if (state != NULL && *state != STELE_SOURCE_TXN_COMMITTING)
            *state = strcmp(listed->transaction_state, "PrepareCommit") == 0 ? STELE_SOURCE_TXN_COMMITTING
                                                                             : STELE_SOURCE_TXN_OTHER;
    }
}

static void list_transactions(struct stele_mirror_task *task)
{
    const struct stele_txn_inquiry *inquiry = task->survey->transactions;
    union kafka_request request;
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_LIST_TRANSACTIONS)->request, &request);
    request.list_transactions.producer_id_filters = inquiry->producer_ids;
    request.list_transactions.producer_id_filters_count = inquiry->count;
    for (size_t i = 0; i < inquiry->broker_count; i++)
        stele_mirror_task_call(task, STELE_SOURCE_LIST_TRANSACTIONS, inquiry->broker_ids[i], &request, take_states);
    stele_mirror_task_await_calls(task, inquiry->next);
}

static void take_brokers(struct stele_mirror_task *task, const union kafka_response *response)
{
    struct stele_txn_inquiry *inquiry = task->survey->transactions;
    inquiry->broker_count = stele_min_size(response->metadata.brokers_count, STELE_SOURCE_BROKERS_MAX);
    for (size_t i = 0; i < inquiry->broker_count; i++)
        inquiry->broker_ids[i] = response->metadata.brokers[i].node_id;
}

void stele_source_transactions_read(struct stele_mirror_task *task, const struct stele_mirror_partition *partitions,
                                    size_t count, stele_mirror_step *next)
{
    struct kafka_metadata_request_topics none;
    const union kafka_request request = {.metadata.topics = &none}; /* NULL would mean all topics */
    size_t total = 0;
    for (size_t i = 0; i < count; i++)
        total += partitions[i].transaction_count;
    struct stele_txn_inquiry *inquiry = stele_mirror_task_array(task, 1, sizeof(*inquiry));
    int64_t *ids = stele_mirror_task_array(task, total, sizeof(*ids));
    enum stele_source_txn_state *states = stele_mirror_task_array(task, total, sizeof(*states));
    if (!stele_mirror_task_continues(task))
        return;
    for (size_t i = 0, at = 0; i < count; i++) {
        for (size_t k = 0; k < partitions[i].transaction_count; k++)
            ids[at++] = partitions[i].transactions[k].producer_id;
    }
    stele_sort(ids, total, sizeof(*ids), compare_ids);
    *inquiry = (struct stele_txn_inquiry){.producer_ids = ids, .states = states, .next = next};
    for (size_t i = 0; i < total; i++) {
        if (inquiry->count == 0 || ids[inquiry->count - 1] != ids[i])
            ids[inquiry->count++] = ids[i];
    }
    task->survey->transactions = inquiry;
    task->doing = "reading the source's transactions";
    stele_mirror_task_call(task, STELE_SOURCE_METADATA, STELE_SOURCE_ANY_BROKER, &request, take_brokers);
    stele_mirror_task_await_calls(task, list_transactions);
}
