/* FindCoordinator. */
#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/coordinator/internal_topic.h"
#include "node/kafka/kafka_deposed.h"
#include "node/kafka/kafka_elsewhere.h"
#include "node/kafka/kafka_groups.h"
#include "node/kafka/kafka_items.h"
#include "node/kafka/kafka_peer_metadata.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { GUARD_COORDINATOR_FROM_PEER = 2760, GUARD_COORDINATOR_IS_SUCCESSOR = 2761 };
enum { LIBRDKAFKA_VERSION = 2 };
enum { CANDIDATE_MS = 3000 }; /* for which one likely successor is named */

/* The call's state if this node's metadata may be outdated: whom to name for each partition of the internal topic. */
struct leaders {
    int32_t count;
    int32_t ids[];
};

static struct stele_find_coordinator_response refusal(const struct kafka_call *kafka)
{
    int8_t key_type = kafka->request.find_coordinator.key_type;
    struct stele_find_coordinator_response response = {
        .err = STELE_UNSUPPORTED_VERSION, .node_id = -1, .host = "", .port = -1};
    if (key_type == KAFKA_KEY_SHARE) {
        response.message = "Stele has no share coordinator: a group's coordinator stores its share state";
    } else {
        response.err = STELE_INVALID_REQUEST;
        response.message = "the key type is not known";
    }
    return response;
}

/* The fields of the versions for one key are set too. */
static bool set_coordinator(struct kafka_call *kafka, const struct stele_find_coordinator_response *in,
                            struct kafka_find_coordinator_response_coordinators *out)
{
    struct kafka_find_coordinator_response *response = &kafka->response.find_coordinator;
    bool has_memory = stele_kafka_item_error(kafka, in->err, in->message, &out->error_code, &out->error_message);
    /* librdkafka, which sends these versions, retries every other error until its timeout. */
    if (kafka->request.find_coordinator.key_type == KAFKA_KEY_TRANSACTION &&
        kafka->header.version <= LIBRDKAFKA_VERSION && in->err != STELE_OK &&
        in->err != STELE_COORDINATOR_NOT_AVAILABLE)
        out->error_code = STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    response->node_id = out->node_id = in->node_id;
    response->host = out->host = stele_arena_string(kafka->arena, in->host, strlen(in->host));
    response->port = out->port = in->err == STELE_OK ? in->port : -1;
    response->error_code = out->error_code;
    response->error_message = out->error_message;
    return has_memory && out->host != NULL;
}

/* This node's own response has checked the key and the ACLs. */
static struct stele_find_coordinator_response corrected(const struct kafka_call *kafka,
                                                        const struct stele_server_call *own)
{
    const struct stele_find_coordinator_request *request = &own->request.body.find_coordinator;
    const struct stele_find_coordinator_response *response = &own->response.body.find_coordinator;
    const struct leaders *leaders = kafka->state;
    if (leaders == NULL || (response->err != STELE_OK && response->err != STELE_COORDINATOR_NOT_AVAILABLE))
        return *response;
    const char *key = request->transactional_id != NULL ? request->transactional_id : request->group_id;
    const int32_t node_id = leaders->ids[stele_group_partition(key, leaders->count)];
    if (node_id == response->node_id)
        return *response;
    const struct stele_known_node *node = stele_nodes_find(own->shard->nodes, node_id);
    const struct stele_known_listener *address =
        node != NULL ? stele_known_listener_of(node, kafka->call->session->listener->name) : NULL;
    if (address == NULL)
        return (struct stele_find_coordinator_response){
            .err = STELE_COORDINATOR_NOT_AVAILABLE,
            .message = "this node is cut off from the controller, and knows no coordinator",
            .node_id = -1,
            .host = ""};
    return (struct stele_find_coordinator_response){
        .message = "", .node_id = node_id, .host = address->host, .port = address->port};
}

static bool find(struct kafka_call *kafka, struct kafka_item *item)
{
    const struct kafka_find_coordinator_request *request = &kafka->request.find_coordinator;
    struct kafka_find_coordinator_response_coordinators *out = &kafka->response.find_coordinator.coordinators[item->at];
    out->key = request->coordinator_keys[item->at];
    if (request->key_type != KAFKA_KEY_GROUP && request->key_type != KAFKA_KEY_TRANSACTION) {
        const struct stele_find_coordinator_response refused = refusal(kafka);
        return set_coordinator(kafka, &refused, out);
    }
    if (item->subcall_count > 0) {
        const struct stele_find_coordinator_response found = corrected(kafka, item->subcalls[0]);
        return set_coordinator(kafka, &found, out);
    }
    struct stele_request *native = stele_kafka_item_request(kafka, item, STELE_API_FIND_COORDINATOR);
    if (native != NULL)
        native->body.find_coordinator = (struct stele_find_coordinator_request){
            .group_id = stele_kafka_offsets_group(out->key),
            .transactional_id = request->key_type == KAFKA_KEY_TRANSACTION ? out->key : NULL};
    return native != NULL;
}

/* A coordinator that is cut off from its followers serves nobody. The controller elects the first ISR member in the
 * order of the replicas; the others take turns in case that one is down. A wrong guess gets NOT_COORDINATOR. */
static int32_t likely_leader(const struct stele_shard *shard, const struct stele_metadata_partition *partition)
{
    struct stele_node_set missed = {.count = 0};
    if (shard->cut_off_ms == 0 || !stele_kafka_reaches_node(shard, partition->leader_id))
        return partition->leader_id;
    for (size_t i = 0; i < partition->replica_count; i++) {
        for (size_t k = 0; k < partition->isr_count; k++) {
            if (partition->isr[k] == partition->replicas[i] && !stele_kafka_reaches_node(shard, partition->isr[k]))
                missed.ids[missed.count++] = partition->isr[k];
        }
    }
    if (missed.count == 0 || !STELE_GUARD(GUARD_COORDINATOR_IS_SUCCESSOR))
        return partition->leader_id;
    return missed.ids[(stele_env_mono_ms(shard->env) - shard->cut_off_ms) / CANDIDATE_MS % missed.count];
}

static const char *internal_topic_name(const struct kafka_call *kafka)
{
    const bool is_txn = kafka->request.find_coordinator.key_type == KAFKA_KEY_TRANSACTION;
    return stele_internal_kind(is_txn ? STELE_INTERNAL_TRANSACTIONS : STELE_INTERNAL_OFFSETS)->name;
}

static void peer_responded(struct kafka_call *kafka, const struct stele_metadata_response *peer)
{
    struct stele_shard *shard = kafka->call->shard;
    const bool is_from_peer = peer != NULL && peer->topic_count == 1 && peer->topics[0].partition_count > 0 &&
                              STELE_GUARD(GUARD_COORDINATOR_FROM_PEER);
    const struct stele_metadata_topic *topic =
        is_from_peer ? peer->topics : stele_metadata_view_topic(stele_shard_view(shard), internal_topic_name(kafka));
    const size_t count = topic != NULL ? topic->partition_count : 0;
    if (!is_from_peer && stele_kafka_send_elsewhere(kafka))
        return;
    struct leaders *leaders =
        count > 0 ? stele_arena_alloc(kafka->arena, sizeof(*leaders) + count * sizeof(*leaders->ids)) : NULL;
    for (size_t i = 0; leaders != NULL && i < count; i++)
        leaders->ids[leaders->count++] =
            is_from_peer ? topic->partitions[i].leader_id : likely_leader(shard, &topic->partitions[i]);
    kafka->state = leaders;
    stele_kafka_serve_items(kafka, true, kafka->request.find_coordinator.coordinator_keys_count, find);
}

void stele_kafka_find_coordinator(struct kafka_call *kafka)
{
    struct kafka_find_coordinator_request *request = &kafka->request.find_coordinator;
    if (kafka->header.version < KAFKA_KEY_BATCH_VERSION) {
        request->coordinator_keys = &request->key;
        request->coordinator_keys_count = 1;
    }
    if (!stele_kafka_check_read_count(kafka, request->coordinator_keys_count))
        return;
    bool has_memory =
        KAFKA_MERGE(kafka->arena, request->coordinator_keys, stele_kafka_name_key, NULL) &&
        KAFKA_ARRAY(kafka->arena, kafka->response.find_coordinator.coordinators, request->coordinator_keys_count);
    const char *name = internal_topic_name(kafka);
    if (has_memory && stele_kafka_may_know_less(kafka))
        stele_kafka_get_peer_metadata(kafka, &(struct stele_metadata_request){.topics = &name, .topic_count = 1},
                                      peer_responded);
    else
        stele_kafka_serve_items(kafka, has_memory, request->coordinator_keys_count, find);
}
