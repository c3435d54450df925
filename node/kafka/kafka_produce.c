/* Produce. */
#include "node/api/services.h"
#include "node/kafka/kafka_deposed.h"
#include "node/kafka/kafka_misdirected.h"
#include "storage/log/validate.h"

enum { ZSTD_VERSION = 7, STORAGE_ERROR_VERSION = 4, ABORTABLE_VERSION = 11, TXN_V2_VERSION = 12 };
enum { REFUSAL_MEMORY_US = 1000000 };

/* The low byte of a batch's attributes; 0 if it has no header of the current format. */
static uint8_t attributes_of(const struct kafka_records *records)
{
    if (records->at == NULL || records->count < STELE_BATCH_HEADER_BYTES)
        return 0;
    return records->at[STELE_BATCH_POS_MAGIC] == STELE_BATCH_MAGIC ? records->at[STELE_BATCH_POS_ATTRIBUTES + 1] : 0;
}

/* What the version of the request forbids. The partition checks everything else. */
static bool is_refused(const struct kafka_call *kafka, const struct kafka_records *records)
{
    return kafka->header.version < ZSTD_VERSION &&
           (attributes_of(records) & STELE_BATCH_CODEC_MASK) == STELE_CODEC_ZSTD;
}

/* After a batch is refused, those that were sent behind it are out of sequence. librdkafka then starts a new epoch,
 * which can duplicate records, or fails for good if the refused batch had once been in doubt. So they get the first
 * batch's retriable error too. */

static uint64_t bit_of(const struct stele_produce_result *result)
{
    return UINT64_C(1) << ((result->topic_id.bytes[0] + (uint32_t)result->partition) % 64);
}

static bool is_recent(const struct stele_server_call *call)
{
    return call->came_us - call->session->refusals.last_us < REFUSAL_MEMORY_US;
}

static void note_refusal(struct stele_server_call *call, const struct stele_produce_result *result, int16_t code)
{
    struct stele_produce_refusals *refusals = &call->session->refusals;
    if (code == STELE_NOT_ENOUGH_REPLICAS || code == STELE_KAFKA_STORAGE_ERROR || code == STELE_NOT_LEADER_OR_FOLLOWER)
        *refusals =
            (struct stele_produce_refusals){.partitions = (is_recent(call) ? refusals->partitions : 0) | bit_of(result),
                                            .last_us = stele_env_mono_us(call->shard->env),
                                            .code = code};
}

static bool follows_refusal(const struct stele_server_call *call, const struct stele_produce_result *result)
{
    return is_recent(call) && (call->session->refusals.partitions & bit_of(result)) != 0;
}

static void fill_partition(struct kafka_call *kafka, const struct stele_produce_result *result,
                           struct kafka_produce_response_partition_responses *out)
{
    struct kafka_partition_error error =
        stele_kafka_partition_error(kafka->call->shard, &result->topic_id, result->partition, result->err,
                                    result->current_leader_id, result->current_leader_epoch);
    if (error.code == STELE_UNSUPPORTED_FOR_MESSAGE_FORMAT)
        error.code = STELE_INVALID_RECORD;
    if (error.code == STELE_TRANSACTION_ABORTABLE && kafka->header.version < ABORTABLE_VERSION)
        error.code = STELE_INVALID_TXN_STATE;
    if (result->err == STELE_OUT_OF_ORDER_SEQUENCE_NUMBER &&
        stele_kafka_may_be_deposed(kafka->call->shard, &result->topic_id, result->partition,
                                   result->current_leader_epoch))
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    /* librdkafka takes a timeout to mean that the batch may be stored, and fails for good if the next one is then out
     * of sequence. So a batch that was refused gets another retriable error. */
    if (error.code == STELE_REQUEST_TIMED_OUT && result->err != STELE_REQUEST_TIMED_OUT)
        error.code = STELE_KAFKA_STORAGE_ERROR;
    if (error.code == STELE_KAFKA_STORAGE_ERROR && kafka->header.version < STORAGE_ERROR_VERSION)
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    if (result->err != STELE_OUT_OF_ORDER_SEQUENCE_NUMBER)
        note_refusal(kafka->call, result, error.code);
    else if (follows_refusal(kafka->call, result))
        error.code = kafka->call->session->refusals.code;
    if (error.code == STELE_NOT_LEADER_OR_FOLLOWER)
        stele_kafka_note_misdirected(kafka->call->session, &result->topic_id, result->partition);
    out->index = result->partition;
    out->error_code = error.code;
    out->error_message = stele_kafka_message(result->message);
    out->base_offset = result->base_offset;
    out->log_append_time_ms = result->log_append_time_ms;
    out->log_start_offset = result->log_start_offset;
    out->current_leader = (struct kafka_produce_response_current_leader){error.leader_id, error.leader_epoch};
}

/* Clients fail these records as invalid, and the others of the batch with an error that allows sending them again. */
static bool fill_record_errors(struct kafka_call *kafka, const struct stele_refused_records *refused,
                               struct kafka_produce_response_partition_responses *out)
{
    if (refused->count == 0 || (out->error_code != STELE_INVALID_RECORD && out->error_code != STELE_INVALID_TIMESTAMP))
        return true;
    if (!KAFKA_ARRAY(kafka->arena, out->record_errors, refused->count))
        return false;
    for (size_t i = 0; i < refused->count; i++)
        out->record_errors[i].batch_index = refused->indexes[i];
    return true;
}

static bool fill_response(struct kafka_call *kafka, const struct stele_server_call *native)
{
    size_t at = 0;
    const struct kafka_produce_request *request = &kafka->request.produce;
    struct kafka_produce_response *response = &kafka->response.produce;
    struct stele_hints hints = {.count = 0};
    response->throttle_time_ms = native->response.header.throttle_time_ms;
    if (!KAFKA_ARRAY(kafka->arena, response->responses, request->topic_data_count))
        return false;
    for (size_t i = 0; i < request->topic_data_count; i++) {
        const struct kafka_produce_request_topic_data *topic = &request->topic_data[i];
        struct kafka_produce_response_responses *out = &response->responses[i];
        out->name = topic->name;
        if (!KAFKA_ARRAY(kafka->arena, out->partition_responses, topic->partition_data_count))
            return false;
        for (size_t k = 0; k < topic->partition_data_count; k++, at++) {
            fill_partition(kafka, &native->response.body.produce.results[at], &out->partition_responses[k]);
            if (!fill_record_errors(kafka, stele_produce_refused_records(native, at), &out->partition_responses[k]))
                return false;
            if (is_refused(kafka, &topic->partition_data[k].records)) {
                out->partition_responses[k].error_code = STELE_UNSUPPORTED_COMPRESSION_TYPE;
                out->partition_responses[k].error_message = NULL;
            }
            stele_kafka_add_hint(kafka, out->partition_responses[k].current_leader.leader_id, &hints);
        }
    }
    if (hints.count > 0 && !KAFKA_ARRAY(kafka->arena, response->node_endpoints, hints.count))
        return false;
    for (size_t i = 0; i < hints.count; i++)
        response->node_endpoints[i] = (struct kafka_produce_response_node_endpoints){
            hints.items[i].node_id, hints.items[i].host, hints.items[i].port, stele_kafka_message(hints.items[i].rack)};
    return true;
}

static void respond(struct kafka_call *kafka)
{
    stele_kafka_respond(kafka, fill_response(kafka, stele_subcall_next(kafka->call, NULL)));
}

static void produced(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    if (kafka->request.produce.acks == 0) { /* after an error the subcall has failed, which closes the connection */
        call->has_no_answer = true;
        stele_server_call_done(call);
        return;
    }
    const struct stele_produce_response *native = &stele_subcall_next(call, NULL)->response.body.produce;
    for (size_t i = 0; i < native->result_count; i++) {
        if (native->results[i].err == STELE_OUT_OF_ORDER_SEQUENCE_NUMBER &&
            !follows_refusal(call, &native->results[i])) {
            stele_kafka_wait_for_deposal(kafka, respond);
            return;
        }
    }
    respond(kafka);
}

static bool fill_request(struct kafka_call *kafka, struct stele_server_call *native)
{
    const struct kafka_produce_request *request = &kafka->request.produce;
    uint8_t *frame = kafka->call->frame->bytes;
    size_t count = 0, at = 0;
    bool is_transactional = false; /* as in Kafka, the id of a request without such a batch needs no right */
    for (size_t i = 0; i < request->topic_data_count; i++)
        count += request->topic_data[i].partition_data_count;
    struct stele_produce_partition *partitions = stele_arena_array(kafka->arena, count, sizeof(*partitions));
    native->batches = stele_arena_array(kafka->arena, count, sizeof(*native->batches));
    if (partitions == NULL || native->batches == NULL)
        return false;
    for (size_t i = 0; i < request->topic_data_count; i++) {
        const struct kafka_produce_request_topic_data *topic = &request->topic_data[i];
        struct stele_uuid topic_id = stele_kafka_topic_id(kafka, STELE_OPERATION_WRITE, topic->name);
        for (size_t k = 0; k < topic->partition_data_count; k++, at++) {
            const struct kafka_records *records = &topic->partition_data[k].records;
            bool is_sent = records->at != NULL && !is_refused(kafka, records); /* an empty batch fails */
            is_transactional = is_transactional || (attributes_of(records) & STELE_BATCH_TRANSACTIONAL) != 0;
            native->batches[at] = is_sent ? frame + (records->at - frame) : frame;
            partitions[at] = (struct stele_produce_partition){.topic_id = topic_id,
                                                              .partition = topic->partition_data[k].index,
                                                              .records_bytes = is_sent ? (uint32_t)records->count : 0};
        }
    }
    native->request.body.produce =
        (struct stele_produce_request){.acks = request->acks,
                                       .timeout_ms = request->timeout_ms,
                                       .partitions = partitions,
                                       .partition_count = count,
                                       .transactional_id = is_transactional ? request->transactional_id : NULL,
                                       .is_txn_v1 = kafka->header.version < TXN_V2_VERSION};
    return true;
}

void stele_kafka_produce(struct kafka_call *kafka)
{
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_PRODUCE);
    if (native == NULL || !fill_request(kafka, native))
        stele_kafka_respond(kafka, false);
    else if (!stele_session_depart(kafka->call, &native->request))
        stele_subcalls_run(kafka->call, produced);
}
