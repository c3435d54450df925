/* Fetch. Whatever replica id it names, it is a consumer's: nodes replicate in the native protocol. */
#include "base/guard.h"
#include "base/sort.h"
#include "node/api/consumer_session.h"
#include "node/kafka/kafka_deposed.h"
#include "node/kafka/kafka_misdirected.h"
#include "node/kafka/kafka_refetch.h"
#include "node/metadata/metadata_view.h"
#include "proto/record_batch.h"

#include <string.h>

enum { GUARD_SERVING_FOLLOWER_IS_IN_SYNC = 3200 };
enum { EMPTY_BATCH_VERSION = 5, STORAGE_ERROR_VERSION = 6, FOLLOWER_VERSION = 11, BY_ID_VERSION = 13 };

static int by_first_offset(const void *left, const void *right)
{
    const struct kafka_fetch_response_aborted_transactions *a = left, *b = right;
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

static bool is_by_id(const struct kafka_call *kafka)
{
    return kafka->header.version >= BY_ID_VERSION;
}

static bool is_same_topic(const struct stele_fetch_target *a, const struct stele_fetch_target *b)
{
    return stele_uuid_equal(&a->topic_id, &b->topic_id) && (a->topic == b->topic || strcmp(a->topic, b->topic) == 0);
}

/* A deposed leader would say this of an offset that its successor has. One that is told a newer epoch knows better, but
 * a client may have had its metadata from the deposed leader. */
static bool is_doubtful(const struct stele_fetch_target *target, const struct stele_fetch_result *result)
{
    const struct stele_fetch_position *position = &target->position;
    return result->err == STELE_OFFSET_OUT_OF_RANGE && position->fetch_offset > result->high_watermark &&
           (position->current_leader_epoch < 0 || position->last_fetched_epoch > position->current_leader_epoch);
}

static struct kafka_partition_error error_of(const struct kafka_call *kafka, const struct stele_fetch_target *target,
                                             const struct stele_fetch_result *result)
{
    struct kafka_partition_error error =
        stele_kafka_partition_error(kafka->call->shard, &result->topic_id, result->partition, result->err,
                                    result->current_leader_id, result->current_leader_epoch);
    if (is_by_id(kafka) && stele_uuid_is_zero(&result->topic_id))
        error.code = STELE_UNKNOWN_TOPIC_ID;
    if (is_doubtful(target, result) && stele_kafka_may_be_deposed(kafka->call->shard, &result->topic_id,
                                                                  result->partition, result->current_leader_epoch))
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    /* The client may take this follower for the leader, which alone knows the partition's range. */
    if (target->may_follow && (error.code == STELE_OFFSET_OUT_OF_RANGE || error.code == STELE_OFFSET_NOT_AVAILABLE))
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    /* Java's consumer takes these for fatal. */
    if (error.code == STELE_REQUEST_TIMED_OUT ||
        (error.code == STELE_KAFKA_STORAGE_ERROR && kafka->header.version < STORAGE_ERROR_VERSION))
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    return error;
}

static bool fill_partition(struct kafka_call *kafka, const struct stele_fetch_target *target,
                           const struct stele_fetch_result *result, struct kafka_fetch_response_partitions *out)
{
    struct kafka_partition_error error = error_of(kafka, target, result);
    bool is_good = error.code == 0;
    if (error.code == STELE_NOT_LEADER_OR_FOLLOWER)
        stele_kafka_note_misdirected(kafka->call->session, &result->topic_id, result->partition);
    stele_kafka_defaults(KAFKA_TYPE_OF(out), out);
    out->partition_index = result->partition;
    out->error_code = error.code;
    out->high_watermark = is_good ? result->high_watermark : -1;
    out->last_stable_offset = is_good ? result->last_stable_offset : -1;
    out->log_start_offset = is_good ? result->log_start_offset : -1;
    out->diverging_epoch =
        (struct kafka_fetch_response_diverging_epoch){result->diverging_epoch, result->diverging_end_offset};
    out->current_leader = (struct kafka_fetch_response_current_leader){error.leader_id, error.leader_epoch};
    out->preferred_read_replica = result->preferred_read_replica;
    if (result->records_bytes > 0 && stele_fetch_is_of_mirror(kafka->header.client_id))
        out->tombstone_horizon = result->tombstone_horizon;
    if (!is_good || kafka->request.fetch.isolation_level == 0)
        return true;
    if (!KAFKA_ARRAY(kafka->arena, out->aborted_transactions, result->aborted_count))
        return false;
    for (size_t i = 0; i < result->aborted_count; i++)
        out->aborted_transactions[i] = (struct kafka_fetch_response_aborted_transactions){
            result->aborted[i].producer_id, result->aborted[i].first_offset};
    /* The log lists them by marker, but KafkaJS delivers aborted records unless they are in this order. */
    stele_sort(out->aborted_transactions, result->aborted_count, sizeof(*out->aborted_transactions), by_first_offset);
    return true;
}

static bool fill_endpoints(struct kafka_call *kafka, const struct stele_hints *hints)
{
    struct kafka_fetch_response *response = &kafka->response.fetch;
    if (hints->count > 0 && !KAFKA_ARRAY(kafka->arena, response->node_endpoints, hints->count))
        return false;
    for (size_t i = 0; i < hints->count; i++)
        response->node_endpoints[i] = (struct kafka_fetch_response_node_endpoints){
            hints->items[i].node_id, hints->items[i].host, hints->items[i].port,
            stele_kafka_message(hints->items[i].rack)};
    return true;
}

/* Takes the result's pieces from `piece` on, and returns the next. kafka-python 2.0.2, which sends version 4,
 * crashes at the empty batch that may end a compacted log. That version does without it, and so stays below the end. */
static const struct stele_piece *take_records(const struct kafka_call *kafka, const struct stele_fetch_result *result,
                                              const struct stele_piece *piece, struct kafka_records *out)
{
    *out = (struct kafka_records){.at = out->at, .piece = result->records_bytes > 0 ? piece : NULL};
    for (; out->count < result->records_bytes; piece++)
        out->count += piece->bytes;
    if (out->count == STELE_BATCH_HEADER_BYTES && kafka->header.version < EMPTY_BATCH_VERSION)
        *out = (struct kafka_records){.at = out->at};
    if (out->piece != NULL && out->piece->file == NULL && out->piece->buf == NULL) /* the stand-in of log_prune.h */
        *out = (struct kafka_records){.at = out->piece->at, .count = out->count};
    return piece;
}

/* The native response has the pieces of its results in their order. Neighbours of one topic share an entry. */
static bool fill_response(struct kafka_call *kafka, const struct stele_server_call *native)
{
    const struct stele_fetch_plan *plan = kafka->state;
    const struct stele_fetch_result *results = native->response.body.fetch.results;
    const struct stele_piece *piece = native->pieces;
    const struct stele_fetch_target *previous = NULL;
    struct kafka_fetch_response *response = &kafka->response.fetch;
    struct kafka_fetch_response_partitions *out = stele_arena_array(kafka->arena, plan->count, sizeof(*out));
    struct stele_hints hints = {.count = 0};
    response->throttle_time_ms = native->response.header.throttle_time_ms;
    response->session_id = plan->session_id;
    response->responses = stele_arena_array(kafka->arena, plan->count, sizeof(*response->responses));
    if (out == NULL || response->responses == NULL)
        return false;
    for (size_t i = 0; i < plan->count; i++) {
        const struct stele_fetch_target *target = &plan->targets[i];
        if (!fill_partition(kafka, target, &results[i], out))
            return false;
        piece = take_records(kafka, &results[i], piece, &out->records);
        if (out->records.piece != NULL)
            stele_kafka_refetch_note(native->session, &native->request.body.fetch.partitions[i]);
        if (!target->has_news)
            continue;
        if (previous == NULL || !is_same_topic(previous, target))
            response->responses[response->responses_count++] = (struct kafka_fetch_response_responses){
                .topic = target->topic, .topic_id = target->topic_id, .partitions = out};
        response->responses[response->responses_count - 1].partitions_count++;
        stele_kafka_add_hint(kafka, out->current_leader.leader_id, &hints);
        previous = target;
        out++;
    }
    return fill_endpoints(kafka, &hints);
}

static bool has_records(const struct stele_fetch_response *response)
{
    for (size_t i = 0; i < response->result_count; i++) {
        if (response->results[i].records_bytes > 0)
            return true;
    }
    return false;
}

/* An incremental response leaves out idle partitions, so the client must first send a full request. */
static void send_away(struct kafka_call *kafka)
{
    const struct stele_fetch_plan *plan = kafka->state;
    struct kafka_fetch_response *response = &kafka->response.fetch;
    if (plan->is_incremental) {
        response->error_code = STELE_FETCH_SESSION_ID_NOT_FOUND;
        response->session_id = 0;
        response->responses_count = 0;
        return;
    }
    const struct stele_fetch_result *result = stele_subcall_next(kafka->call, NULL)->response.body.fetch.results;
    for (size_t i = 0; i < response->responses_count; i++) {
        for (size_t k = 0; k < response->responses[i].partitions_count; k++, result++) {
            struct kafka_fetch_response_partitions *out = &response->responses[i].partitions[k];
            if (out->error_code == 0 &&
                stele_kafka_misses_isr_member(kafka->call->shard, &result->topic_id, result->partition)) {
                out->error_code = STELE_NOT_LEADER_OR_FOLLOWER;
                out->high_watermark = out->last_stable_offset = out->log_start_offset = -1;
                out->current_leader = (struct kafka_fetch_response_current_leader){-1, -1};
            }
        }
    }
}

static void respond(struct kafka_call *kafka)
{
    const struct stele_server_call *native = stele_subcall_next(kafka->call, NULL);
    const struct stele_fetch_plan *plan = kafka->state;
    const bool has_memory = fill_response(kafka, native);
    if (has_memory && stele_kafka_should_send_consumer_away(
                          kafka->call->session, has_records(&native->response.body.fetch), plan->is_incremental))
        send_away(kafka);
    stele_kafka_respond(kafka, has_memory);
}

static void fetched(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct stele_fetch_plan *plan = kafka->state;
    const struct stele_fetch_result *results = stele_subcall_next(call, NULL)->response.body.fetch.results;
    for (size_t i = 0; i < plan->count; i++) {
        if (is_doubtful(&plan->targets[i], &results[i])) {
            stele_kafka_wait_for_deposal(kafka, respond);
            return;
        }
    }
    respond(kafka);
}

/* Only ids of the view pass, so the metadata log cannot be named. */
static struct stele_uuid resolve(const struct kafka_call *kafka, const struct stele_fetch_target *target)
{
    struct stele_shard *shard = kafka->call->shard;
    if (!is_by_id(kafka))
        return stele_kafka_topic_id(kafka, STELE_OPERATION_READ, target->topic);
    bool is_known = stele_metadata_view_topic_of(stele_shard_view(shard), &target->topic_id) != NULL;
    return is_known ? target->topic_id : (struct stele_uuid){.bytes = {0}};
}

static enum stele_isolation isolation_of(const struct kafka_fetch_request *request)
{
    return request->isolation_level != 0 ? STELE_READ_COMMITTED : STELE_READ_UNCOMMITTED;
}

/* In Kafka, any follower serves a consumer without a rack. Such a consumer may have missed a leader change, and only an
 * error makes it leave a follower that falls behind. So each fetch checks the ISR, which an idle partition of a fetch
 * session would not. A mirror needs the leader's high watermark. */
static bool may_follow_without_rack(const struct kafka_call *kafka)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    return kafka->header.version >= FOLLOWER_VERSION && request->rack_id[0] == 0 && request->session_epoch < 0 &&
           !stele_fetch_is_of_mirror(kafka->header.client_id) && stele_shard_follows_controller(kafka->call->shard);
}

/* `topic` may be NULL. */
static bool is_in_sync_follower(const struct stele_shard *shard, const struct stele_metadata_topic *topic,
                                int32_t number)
{
    if (topic == NULL || number < 0 || (size_t)number >= topic->partition_count)
        return false;
    const struct stele_metadata_partition *partition = &topic->partitions[number];
    for (size_t i = 0; partition->leader_id != shard->node->node_id && i < partition->isr_count; i++) {
        if (partition->isr[i] == shard->node->node_id)
            return stele_kafka_reaches_node(shard, partition->leader_id);
    }
    return false;
}

static void allow_following(struct stele_shard *shard, const struct stele_fetch_partition *partitions,
                            struct stele_fetch_plan *plan)
{
    const struct stele_metadata_view *view = stele_shard_view(shard);
    const struct stele_metadata_topic *topic = NULL;
    for (size_t i = 0; i < plan->count; i++) {
        if (topic == NULL || !stele_uuid_equal(&topic->topic_id, &partitions[i].topic_id))
            topic = stele_metadata_view_topic_of(view, &partitions[i].topic_id);
        plan->targets[i].may_follow = is_in_sync_follower(shard, topic, partitions[i].partition) ||
                                      !STELE_GUARD(GUARD_SERVING_FOLLOWER_IS_IN_SYNC);
    }
}

static bool add_native(struct kafka_call *kafka, struct stele_fetch_plan *plan)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_FETCH);
    struct stele_fetch_partition *partitions = stele_arena_array(kafka->arena, plan->count, sizeof(*partitions));
    if (native == NULL || partitions == NULL)
        return false;
    for (size_t i = 0; i < plan->count; i++) {
        const struct stele_fetch_target *target = &plan->targets[i];
        struct stele_fetch_partition *out = &partitions[i];
        const struct stele_uuid topic_id =
            i > 0 && is_same_topic(target - 1, target) ? out[-1].topic_id : resolve(kafka, target);
        *out = stele_fetch_target_partition(target, &topic_id);
        if (stele_kafka_is_refetch(native->session, out))
            out->doubted_offset = out->fetch_offset;
    }
    if (may_follow_without_rack(kafka))
        allow_following(kafka->call->shard, partitions, plan);
    native->fetch_plan = plan;
    native->request.body.fetch = (struct stele_fetch_request){STELE_FETCH_OF_CONSUMER,
                                                              .max_wait_ms = request->max_wait_ms,
                                                              .min_bytes = request->min_bytes,
                                                              .max_bytes = request->max_bytes,
                                                              .isolation = isolation_of(request),
                                                              .partitions = partitions,
                                                              .partition_count = plan->count,
                                                              .cluster_id = "",
                                                              .rack = request->rack_id};
    return true;
}

/* False: no memory. */
static bool list_requested(struct kafka_call *kafka, struct stele_fetch_plan *plan)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    size_t count = 0;
    for (size_t i = 0; i < request->topics_count; i++)
        count += request->topics[i].partitions_count;
    plan->targets = stele_arena_array(kafka->arena, count, sizeof(*plan->targets));
    for (size_t i = 0; plan->targets != NULL && i < request->topics_count; i++) {
        const struct kafka_fetch_request_topics *topic = &request->topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++) {
            const struct kafka_fetch_request_partitions *in = &topic->partitions[k];
            plan->targets[plan->count++] =
                (struct stele_fetch_target){.topic = topic->topic,
                                            .topic_id = topic->topic_id,
                                            .partition = in->partition,
                                            .position = {in->fetch_offset, -1, in->partition_max_bytes,
                                                         in->current_leader_epoch, in->last_fetched_epoch}};
        }
    }
    return plan->targets != NULL;
}

/* Applies the request to the connection's session, and lists what to read. False: no memory. */
static bool make_plan(struct kafka_call *kafka, struct stele_fetch_plan *plan)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    const struct stele_session_request header = {request->session_id, request->session_epoch, is_by_id(kafka),
                                                 isolation_of(request), request->rack_id};
    if (!list_requested(kafka, plan))
        return false;
    stele_consumer_session_apply(kafka->call, &header, plan);
    if (!plan->is_incremental)
        return true;
    for (size_t i = 0; i < request->forgotten_topics_data_count; i++) {
        const struct kafka_fetch_request_forgotten_topics_data *topic = &request->forgotten_topics_data[i];
        struct stele_fetch_target target = {.topic = topic->topic, .topic_id = topic->topic_id};
        for (size_t k = 0; k < topic->partitions_count; k++) {
            target.partition = topic->partitions[k];
            stele_consumer_session_forget(plan, &target);
        }
    }
    return stele_consumer_session_list(plan, kafka->arena);
}

/* The shard of all requested partitions; NULL: there is none, or a topic is unknown. */
static struct stele_shard *common_shard(const struct kafka_call *kafka)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    const struct stele_metadata_view *view = stele_shard_view(kafka->call->shard);
    struct stele_shard *common = NULL;
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_fetch_request_topics *in = &request->topics[i];
        const struct stele_metadata_topic *topic = is_by_id(kafka) ? stele_metadata_view_topic_of(view, &in->topic_id)
                                                                   : stele_metadata_view_topic(view, in->topic);
        if (topic == NULL)
            return NULL;
        for (size_t k = 0; k < in->partitions_count; k++) {
            struct stele_shard *shard =
                stele_shard_of(kafka->call->shard->node, &topic->topic_id, in->partitions[k].partition);
            if (common != NULL && shard != common)
                return NULL;
            common = shard;
        }
    }
    return common;
}

void stele_kafka_fetch(struct kafka_call *kafka)
{
    /* Before the request opens a fetch session, which would keep the connection here. */
    if (!kafka->call->session->is_settled && kafka->call->session->protocol_state == NULL &&
        stele_session_depart_consumer(kafka->call, common_shard(kafka)))
        return;
    struct stele_fetch_plan *plan = stele_arena_alloc(kafka->arena, sizeof(*plan));
    kafka->state = plan;
    kafka->call->is_fetch = true;
    if (plan == NULL || !make_plan(kafka, plan) || (plan->error_code == 0 && !add_native(kafka, plan))) {
        stele_kafka_respond(kafka, false);
    } else if (plan->error_code != 0) {
        kafka->response.fetch.error_code = plan->error_code;
        stele_kafka_respond(kafka, true);
    } else {
        stele_subcalls_run(kafka->call, fetched);
    }
}
