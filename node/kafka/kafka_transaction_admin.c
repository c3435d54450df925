/* The APIs behind kafka-transactions: ListTransactions, DescribeTransactions, DescribeProducers and WriteTxnMarkers. */
#include "node/kafka/kafka_groups.h"
#include "node/kafka/kafka_items.h"
#include "node/metadata/metadata_view.h"
#include "storage/files/checkpoint.h"

#include <string.h>

enum { STATE_COUNT = STELE_TXN_COMPLETE_ABORT + 1 };

/* By enum stele_txn_state. Kafka knows the last two as filters, but no id is ever in such a state here. */
static const char *const state_names[] = {"Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
                                          "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};

/* ListTransactions. */

static void listed(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_list_transactions_response *response = &kafka->response.list_transactions;
    const struct stele_list_transactions_response *native =
        &stele_subcall_next(call, NULL)->response.body.list_transactions;
    enum stele_err err = native->err;
    if (err == STELE_UNSUPPORTED_VERSION || err == STELE_INVALID_TOPIC_EXCEPTION)
        err = STELE_OK; /* the cluster cannot have transactions yet, so the list is empty */
    else if (err == STELE_OK && stele_kafka_is_loading(call->shard, STELE_TXN_TOPIC_NAME, native->partition_count))
        err = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    response->error_code = stele_kafka_error(err);
    const bool has_memory =
        KAFKA_ARRAY(kafka->arena, response->transaction_states, err == STELE_OK ? native->transaction_count : 0);
    for (size_t i = 0; has_memory && i < response->transaction_states_count; i++) {
        const struct stele_listed_transaction *in = &native->transactions[i];
        response->transaction_states[i] = (struct kafka_list_transactions_response_transaction_states){
            in->transactional_id, in->producer_id, state_names[in->state]};
    }
    stele_kafka_respond(kafka, has_memory);
}

/* Puts the states that the request names into `out_states`, each once, and the other names into the response.
 * `unknown` has room for all of them. */
static size_t take_states(struct kafka_call *kafka, int32_t out_states[STATE_COUNT], const char **unknown)
{
    const struct kafka_list_transactions_request *request = &kafka->request.list_transactions;
    struct kafka_list_transactions_response *response = &kafka->response.list_transactions;
    bool is_named[STATE_COUNT] = {false};
    size_t count = 0;
    response->unknown_state_filters = unknown;
    for (size_t i = 0; i < request->state_filters_count; i++) {
        size_t state = 0;
        while (state < STELE_ARRAY_LEN(state_names) && strcmp(state_names[state], request->state_filters[i]) != 0)
            state++;
        if (state == STELE_ARRAY_LEN(state_names))
            unknown[response->unknown_state_filters_count++] = request->state_filters[i];
        if (state < STATE_COUNT && !is_named[state]) {
            is_named[state] = true;
            out_states[count++] = (int32_t)state;
        }
    }
    return count;
}

void stele_kafka_list_transactions(struct kafka_call *kafka)
{
    const struct kafka_list_transactions_request *request = &kafka->request.list_transactions;
    int32_t *states = stele_arena_array(kafka->arena, STATE_COUNT, sizeof(*states));
    const char **unknown = stele_arena_array(kafka->arena, request->state_filters_count, sizeof(*unknown));
    const bool has_memory = states != NULL && unknown != NULL;
    const size_t state_count = has_memory ? take_states(kafka, states, unknown) : 0;
    if (!has_memory || (state_count == 0 && request->state_filters_count > 0)) {
        stele_kafka_respond(kafka, has_memory);
        return;
    }
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_LIST_TRANSACTIONS);
    if (native != NULL)
        native->request.body.list_transactions = (struct stele_list_transactions_request){
            .states = states,
            .state_count = state_count,
            .producer_ids = request->producer_id_filters,
            .producer_id_count = request->producer_id_filters_count,
            .min_duration_ms = request->duration_filter < 0 ? -1 : request->duration_filter,
            .pattern = request->transactional_id_pattern != NULL ? request->transactional_id_pattern : ""};
    stele_subcalls_run(kafka->call, listed);
}

/* DescribeTransactions. */

static bool describe_transaction(struct kafka_call *kafka, struct kafka_item *item)
{
    struct kafka_describe_transactions_response_transaction_states *out =
        &kafka->response.describe_transactions.transaction_states[item->at];
    out->transactional_id = kafka->request.describe_transactions.transactional_ids[item->at];
    if (item->subcall_count == 0) {
        struct stele_request *native = stele_kafka_item_request(kafka, item, STELE_API_DESCRIBE_TRANSACTION);
        if (native != NULL)
            native->body.describe_transaction.transactional_id = out->transactional_id;
        return native != NULL;
    }
    const struct stele_describe_transaction_response *in = &item->subcalls[0]->response.body.describe_transaction;
    out->error_code = stele_kafka_error(in->err);
    if (in->err != STELE_OK)
        return true;
    out->transaction_state = state_names[in->state];
    out->transaction_timeout_ms = in->timeout_ms;
    out->transaction_start_time_ms = in->start_time_ms;
    out->producer_id = in->producer_id;
    out->producer_epoch = (int16_t)in->producer_epoch;
    if (!KAFKA_ARRAY(kafka->arena, out->topics, in->topic_count))
        return false;
    for (size_t i = 0; i < in->topic_count; i++)
        out->topics[i] = (struct kafka_describe_transactions_response_topics){
            in->topics[i].topic, in->topics[i].partitions, in->topics[i].partition_count};
    return true;
}

void stele_kafka_describe_transactions(struct kafka_call *kafka)
{
    struct kafka_describe_transactions_request *request = &kafka->request.describe_transactions;
    if (!stele_kafka_check_read_count(kafka, request->transactional_ids_count))
        return;
    const bool has_memory = KAFKA_MERGE(kafka->arena, request->transactional_ids, stele_kafka_name_key, NULL) &&
                            KAFKA_ARRAY(kafka->arena, kafka->response.describe_transactions.transaction_states,
                                        request->transactional_ids_count);
    KAFKA_SERVE_ARRAY(kafka, has_memory, kafka->response.describe_transactions.transaction_states,
                      describe_transaction);
}

/* DescribeProducers. `kafka->state` has one of these for each partition of the request. */

struct described_partition {
    const char *topic;
    struct kafka_describe_producers_response_partitions *out;
};

static struct kafka_key described_key(const void *item)
{
    const struct described_partition *partition = item;
    return (struct kafka_key){.name = partition->topic, .number = partition->out->partition_index};
}

static bool fill_producers(struct kafka_call *kafka, const struct stele_partition_producers *in,
                           struct kafka_describe_producers_response_partitions *out)
{
    out->error_code =
        stele_kafka_partition_error(kafka->call->shard, &in->topic_id, out->partition_index, in->err, -1, -1).code;
    if (!KAFKA_ARRAY(kafka->arena, out->active_producers, in->producer_count))
        return false;
    for (size_t i = 0; i < in->producer_count; i++) {
        const struct stele_active_producer *producer = &in->producers[i];
        out->active_producers[i] = (struct kafka_describe_producers_response_active_producers){
            .producer_id = producer->producer_id,
            .producer_epoch = producer->producer_epoch,
            .last_sequence = producer->last_sequence,
            .last_timestamp = producer->last_timestamp_ms,
            .coordinator_epoch = producer->coordinator_epoch,
            .current_txn_start_offset = producer->txn_first_offset};
    }
    return true;
}

static bool describe_partition(struct kafka_call *kafka, struct kafka_item *item)
{
    const struct described_partition *partition = (const struct described_partition *)kafka->state + item->at;
    if (item->subcall_count > 0)
        return fill_producers(kafka, item->subcalls[0]->response.body.describe_producers.results, partition->out);
    if (!stele_topic_name_is_legal(partition->topic))
        partition->out->error_code = STELE_INVALID_TOPIC_EXCEPTION;
    else if (kafka->repeats[item->at].earlier > KAFKA_REPEATS_MAX)
        partition->out->error_code = STELE_INVALID_REQUEST;
    if (partition->out->error_code != 0)
        return true;
    struct stele_request *native = stele_kafka_item_request(kafka, item, STELE_API_DESCRIBE_PRODUCERS);
    struct stele_txn_partition *wanted =
        native != NULL ? stele_arena_alloc(&item->subcalls[0]->arena, sizeof(*wanted)) : NULL;
    if (wanted == NULL)
        return false;
    wanted->topic_id = stele_kafka_topic_id(kafka, STELE_OPERATION_READ, partition->topic);
    wanted->partition = partition->out->partition_index;
    native->body.describe_producers =
        (struct stele_describe_producers_request){.partitions = wanted, .partition_count = 1};
    return true;
}

void stele_kafka_describe_producers(struct kafka_call *kafka)
{
    const struct kafka_describe_producers_request *request = &kafka->request.describe_producers;
    struct kafka_describe_producers_response *response = &kafka->response.describe_producers;
    size_t count = 0, at = 0;
    for (size_t i = 0; i < request->topics_count; i++) {
        if (!stele_kafka_count_partitions(kafka, request->topics[i].name, request->topics[i].partition_indexes_count,
                                          &count))
            return;
    }
    struct described_partition *partitions = stele_arena_array(kafka->arena, count, sizeof(*partitions));
    bool has_memory = partitions != NULL && KAFKA_ARRAY(kafka->arena, response->topics, request->topics_count);
    for (size_t i = 0; has_memory && i < request->topics_count; i++) {
        struct kafka_describe_producers_response_topics *out = &response->topics[i];
        out->name = request->topics[i].name;
        has_memory = KAFKA_ARRAY(kafka->arena, out->partitions, request->topics[i].partition_indexes_count);
        for (size_t k = 0; has_memory && k < out->partitions_count; k++) {
            out->partitions[k].partition_index = request->topics[i].partition_indexes[k];
            partitions[at++] = (struct described_partition){out->name, &out->partitions[k]};
        }
    }
    kafka->state = partitions;
    if (has_memory)
        kafka->repeats = stele_kafka_find_repeats(kafka->arena, partitions, count, sizeof(*partitions), described_key);
    stele_kafka_serve_items(kafka, kafka->repeats != NULL, count, describe_partition);
}

/* WriteTxnMarkers, as an admin client sends it to abort a hanging transaction. Only a coordinator may commit, and
 * coordinators use the native protocol. `kafka->state` has one of these for each partition of the request. */

struct marked_partition {
    const struct kafka_write_txn_markers_request_markers *marker;
    const char *topic;
    struct kafka_write_txn_markers_response_partitions *out;
};

static int16_t abort_error(struct kafka_call *kafka, const struct stele_server_call *native)
{
    const struct stele_abort_hanging_txn_request *request = &native->request.body.abort_hanging_txn;
    enum stele_err err = native->response.body.abort_hanging_txn.err;
    if (err == STELE_COORDINATOR_LOAD_IN_PROGRESS || err == STELE_COORDINATOR_NOT_AVAILABLE ||
        err == STELE_NOT_COORDINATOR) /* of a partition of __consumer_offsets */
        err = STELE_NOT_LEADER_OR_FOLLOWER;
    return stele_kafka_partition_error(kafka->call->shard, &request->topic_id, request->partition, err, -1, -1).code;
}

static bool mark_partition(struct kafka_call *kafka, struct kafka_item *item)
{
    const struct marked_partition *partition = (const struct marked_partition *)kafka->state + item->at;
    const struct kafka_write_txn_markers_request_markers *marker = partition->marker;
    if (item->subcall_count > 0) {
        partition->out->error_code = abort_error(kafka, item->subcalls[0]);
        return true;
    }
    if (marker->transaction_result) {
        partition->out->error_code = STELE_INVALID_REQUEST;
        return true;
    }
    const struct stele_metadata_topic *topic =
        stele_metadata_view_topic(stele_shard_view(kafka->call->shard), partition->topic);
    struct stele_request *native = stele_kafka_item_request(kafka, item, STELE_API_ABORT_HANGING_TXN);
    if (native != NULL)
        native->body.abort_hanging_txn = (struct stele_abort_hanging_txn_request){
            .topic_id = topic != NULL ? topic->topic_id : (struct stele_uuid){.bytes = {0}},
            .partition = partition->out->partition_index,
            .producer_id = marker->producer_id,
            .producer_epoch = marker->producer_epoch,
            .coordinator_epoch = marker->coordinator_epoch,
            .txn_first_offset = -1};
    return native != NULL;
}

/* Shapes the marker's part of the response, and adds its partitions at `*inout_next`. False: no memory. */
static bool take_marker(struct stele_arena *arena, const struct kafka_write_txn_markers_request_markers *marker,
                        struct kafka_write_txn_markers_response_markers *out, struct marked_partition **inout_next)
{
    out->producer_id = marker->producer_id;
    bool has_memory = KAFKA_ARRAY(arena, out->topics, marker->topics_count);
    for (size_t i = 0; has_memory && i < marker->topics_count; i++) {
        struct kafka_write_txn_markers_response_topics *topic = &out->topics[i];
        topic->name = marker->topics[i].name;
        has_memory = KAFKA_ARRAY(arena, topic->partitions, marker->topics[i].partition_indexes_count);
        for (size_t k = 0; has_memory && k < topic->partitions_count; k++) {
            topic->partitions[k].partition_index = marker->topics[i].partition_indexes[k];
            *(*inout_next)++ = (struct marked_partition){marker, topic->name, &topic->partitions[k]};
        }
    }
    return has_memory;
}

void stele_kafka_write_txn_markers(struct kafka_call *kafka)
{
    const struct kafka_write_txn_markers_request *request = &kafka->request.write_txn_markers;
    struct kafka_write_txn_markers_response *response = &kafka->response.write_txn_markers;
    size_t count = 0;
    for (size_t i = 0; i < request->markers_count; i++) {
        for (size_t k = 0; k < request->markers[i].topics_count; k++) {
            const struct kafka_write_txn_markers_request_topics *topic = &request->markers[i].topics[k];
            if (!stele_kafka_count_partitions(kafka, topic->name, topic->partition_indexes_count, &count))
                return;
        }
    }
    if (!stele_kafka_check_count(kafka, count))
        return;
    struct marked_partition *next = stele_arena_array(kafka->arena, count, sizeof(*next));
    kafka->state = next;
    bool has_memory = next != NULL && KAFKA_ARRAY(kafka->arena, response->markers, request->markers_count);
    for (size_t i = 0; has_memory && i < request->markers_count; i++)
        has_memory = take_marker(kafka->arena, &request->markers[i], &response->markers[i], &next);
    stele_kafka_serve_items(kafka, has_memory, count, mark_partition);
}
