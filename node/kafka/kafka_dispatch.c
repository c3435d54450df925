/* Decodes a Kafka request and calls its handler. ApiVersions is here too, because it lists the handlers. */
#include "node/api/services.h"
#include "node/core/context.h"
#include "node/kafka/kafka_release.h"
#include "node/kafka/kafka_reply.h"
#include "node/metadata/metadata_replay.h"
#include "node/metadata/metadata_view.h"
#include "node/net/turn_away.h"
#include "storage/files/checkpoint.h"

static const int16_t served_keys[] = {
#define KAFKA_HANDLER(name, stem) KAFKA_##name,
#include "node/kafka/kafka_handlers.def"
#undef KAFKA_HANDLER
};

/* NULL: the API has no handler. */
static const struct kafka_api *served_api(int16_t key)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(served_keys); i++) {
        if (served_keys[i] == key)
            return stele_kafka_api(key);
    }
    return NULL;
}

/* Lists those of Kafka's features that the cluster serves. Clients act only on transaction.version, which selects the
 * second transaction protocol; the others are for tools. A client takes the features of the highest epoch that it has
 * seen. Below level 6 they change only with the level, and older nodes use that as the epoch. */
static bool fill_features(struct kafka_call *kafka)
{
    struct kafka_api_versions_response *response = &kafka->response.api_versions;
    const struct stele_node_context *node = kafka->call->shard->node;
    const struct stele_metadata_view *view = stele_shard_view(kafka->call->shard);
    const int16_t level = (int16_t)node->feature_level;
    const bool has_transactions = level >= STELE_FEATURE_TRANSACTIONS;
    const int16_t off = kafka->header.version < 4 ? 1 : 0; /* 0 would break those clients (KAFKA-17011) */
    const struct {
        const char *name;
        int16_t min, max, finalized;
        bool is_listed;
    } features[] = {
        {"stele.feature.level", 1, STELE_METADATA_LEVEL, level, true},
        {"transaction.version", off, 2, 2, has_transactions && node->limits.announces_txn_v2},
        {"metadata.version", KAFKA_METADATA_VERSION, KAFKA_METADATA_VERSION, KAFKA_METADATA_VERSION, true},
        {"group.version", off, 1, 1, level >= STELE_FEATURE_GROUPS},
        {"share.version", off, 1, 1, level >= STELE_FEATURE_SHARE_GROUPS},
    };
    size_t count = 0;
    if (!KAFKA_ARRAY(kafka->arena, response->supported_features, STELE_ARRAY_LEN(features)) ||
        !KAFKA_ARRAY(kafka->arena, response->finalized_features, STELE_ARRAY_LEN(features)))
        return false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(features); i++) {
        if (!features[i].is_listed)
            continue;
        response->supported_features[count] =
            (struct kafka_api_versions_response_supported_features){features[i].name, features[i].min, features[i].max};
        response->finalized_features[count++] = (struct kafka_api_versions_response_finalized_features){
            features[i].name, features[i].finalized, features[i].finalized};
    }
    response->supported_features_count = response->finalized_features_count = count;
    response->finalized_features_epoch = level + (has_transactions && view != NULL ? view->offset : 0);
    return true;
}

void stele_kafka_api_versions(struct kafka_call *kafka)
{
    struct kafka_api_versions_response *response = &kafka->response.api_versions;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->api_keys, STELE_ARRAY_LEN(served_keys));
    for (size_t i = 0; has_memory && i < STELE_ARRAY_LEN(served_keys); i++) {
        const struct kafka_api *api = stele_kafka_api(served_keys[i]);
        /* Like Kafka, claim Produce v0: without it, librdkafka before 2.11.1 does not compress (KAFKA-18659). */
        response->api_keys[i] = (struct kafka_api_versions_response_api_keys){
            .api_key = api->key,
            .min_version = (int16_t)(api->key == KAFKA_PRODUCE ? 0 : api->version_min),
            .max_version = api->version_max};
    }
    stele_kafka_respond(kafka, has_memory && fill_features(kafka));
}

/* In the layout of version 0, which every client can read. The client retries with a version from this range. */
static void refuse_api_versions(struct kafka_call *kafka)
{
    const struct kafka_api *api = stele_kafka_api(KAFKA_API_VERSIONS);
    struct kafka_api_versions_response_api_keys range = {api->key, api->version_min, api->version_max};
    kafka->header.version = 0;
    kafka->response.api_versions = (struct kafka_api_versions_response){
        .error_code = STELE_UNSUPPORTED_VERSION, .api_keys = &range, .api_keys_count = 1};
    stele_kafka_respond(kafka, true);
}

static void handle(struct kafka_call *kafka)
{
    kafka->call->session->has_produced |= kafka->header.api_key == KAFKA_PRODUCE;
    if (kafka->call->shard->node->access.is_on && !stele_access_begin(kafka->call))
        return;
    switch (kafka->header.api_key) {
#define KAFKA_HANDLER(name, stem)                                                                                      \
    case KAFKA_##name:                                                                                                 \
        stele_kafka_defaults(KAFKA_TYPE_##name##_RESPONSE, &kafka->response);                                          \
        stele_kafka_##stem(kafka);                                                                                     \
        return;
#include "node/kafka/kafka_handlers.def"
#undef KAFKA_HANDLER
    default:
        stele_kafka_refuse_unserved(kafka, NULL);
    }
}

struct held_call {
    struct stele_timer timer;
    struct stele_server_call *call;
};

static void release_held(struct stele_server_call *call)
{
    stele_timer_cancel(call->shard->wheel, &((struct held_call *)call->state)->timer);
}

static void hold_ended(struct stele_timer *timer)
{
    struct stele_server_call *call = STELE_CONTAINER_OF(timer, struct held_call, timer)->call;
    stele_server_call_fail(call, call->session->turned_away_why);
}

/* kafka-python drops a response if it reads the reset in the same turn. */
static void hold_and_fail(struct stele_server_call *call)
{
    enum { HOLD_MS = 250 };
    struct held_call *held = stele_arena_alloc(&call->arena, sizeof(*held));
    if (held == NULL) {
        stele_server_call_fail(call, call->session->turned_away_why);
        return;
    }
    held->call = call;
    call->state = held;
    call->release = release_held;
    stele_timer_init(&held->timer, hold_ended);
    stele_shard_arm(call->shard, &held->timer, stele_env_mono_ms(call->shard->env) + HOLD_MS);
}

void stele_kafka_dispatch(struct stele_server_call *call)
{
    const enum stele_admission admission = stele_turn_away_admit(call);
    if (admission == STELE_ADMISSION_FAIL_LATER) {
        hold_and_fail(call);
        return;
    }
    struct kafka_call *kafka = stele_arena_alloc(&call->arena, sizeof(*kafka));
    if (kafka == NULL || admission == STELE_ADMISSION_FAIL) {
        stele_server_call_fail(call, kafka == NULL ? "memory ran out" : call->session->turned_away_why);
        return;
    }
    kafka->call = call;
    kafka->arena = &call->arena;
    call->state = kafka;
    enum stele_err err = stele_kafka_request_decode(kafka->arena, call->frame->bytes, call->frame->count,
                                                    &kafka->header, &kafka->request);
    call->request.header.client_id = kafka->header.client_id;
    stele_server_call_charge(call, 0);
    if (err == STELE_OK && admission == STELE_ADMISSION_VERSIONS_ONLY)
        stele_kafka_api_versions(kafka);
    else if (err == STELE_OK)
        handle(kafka);
    else if (err == STELE_UNSUPPORTED_VERSION && kafka->header.api_key == KAFKA_API_VERSIONS)
        refuse_api_versions(kafka);
    else if (err == STELE_UNSUPPORTED_VERSION)
        stele_kafka_refuse_unserved(kafka, served_api(kafka->header.api_key));
    else
        stele_kafka_refuse(kafka, err == STELE_NO_MEMORY ? "a Kafka request needs more memory than there is for one"
                                                         : "a Kafka request that does not decode");
}
