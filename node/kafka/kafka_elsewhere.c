#include "node/kafka/kafka_elsewhere.h"

#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/coordinator/internal_topic.h"
#include "node/kafka/kafka_deposed.h"
#include "node/kafka/kafka_groups.h"
#include "node/metadata/metadata_view.h"

enum {
    AFTER_FIRST_MS = 150, /* for which a connection still counts as new */
    BEHIND_MS = 2000,     /* longer than the pause between two fetches of metadata that fail */
};

static bool may_have_moved(const struct stele_shard *shard, const struct stele_metadata_partition *partition)
{
    for (size_t i = 0; i < partition->isr_count; i++) {
        if (!stele_kafka_reaches_node(shard, partition->isr[i]) && STELE_GUARD(1531))
            return true;
    }
    return partition->leader_id == STELE_NO_NODE;
}

/* `topic` may be NULL. */
static bool topic_may_be_outdated(const struct stele_shard *shard, const struct stele_metadata_topic *topic)
{
    for (size_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        if (may_have_moved(shard, &topic->partitions[i]))
            return true;
    }
    return topic == NULL;
}

static bool reaches_another_node(const struct stele_shard *shard)
{
    for (int i = 0; i < shard->nodes->count; i++) {
        const struct stele_node_status *status = &shard->nodes->items[i].status;
        if (status->node_id != shard->node->node_id && status->is_active &&
            stele_kafka_reaches_node(shard, status->node_id))
            return true;
    }
    return false;
}

static bool metadata_may_be_outdated(const struct kafka_call *kafka)
{
    const struct kafka_metadata_request *request = &kafka->request.metadata;
    struct stele_shard *shard = kafka->call->shard;
    const struct stele_metadata_view *view = stele_shard_view(shard);
    if (stele_kafka_wants_all_topics(kafka)) {
        for (size_t i = 0; i < view->topic_count; i++) {
            if (topic_may_be_outdated(shard, &view->topics[i]->topic))
                return true;
        }
        return false;
    }
    for (size_t i = 0; i < request->topics_count; i++) {
        if (topic_may_be_outdated(shard, stele_kafka_requested_topic(view, &request->topics[i])))
            return true;
    }
    /* librdkafka opens a connection with a request for no topic, and then opens no other while it has this one. */
    return request->topics_count == 0 && !reaches_another_node(shard);
}

static bool coordinator_may_have_moved(const struct kafka_call *kafka)
{
    const struct kafka_find_coordinator_request *request = &kafka->request.find_coordinator;
    const bool is_txn = request->key_type == KAFKA_KEY_TRANSACTION;
    const bool is_batch = kafka->header.version >= KAFKA_KEY_BATCH_VERSION;
    const char *const *keys = is_batch ? request->coordinator_keys : &request->key;
    const size_t count = is_batch ? request->coordinator_keys_count : 1;
    struct stele_shard *shard = kafka->call->shard;
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error = {.text = ""};
    const enum stele_err err =
        stele_internal_topic(shard, is_txn ? STELE_INTERNAL_TRANSACTIONS : STELE_INTERNAL_OFFSETS, &topic, &error);
    for (size_t i = 0; err == STELE_OK && i < count; i++) {
        const char *key = is_txn ? keys[i] : stele_kafka_offsets_group(keys[i]);
        if (may_have_moved(shard, &topic->partitions[stele_group_partition(key, (int32_t)topic->partition_count)]))
            return true;
    }
    return err != STELE_OK;
}

bool stele_kafka_may_know_less(const struct kafka_call *kafka)
{
    const struct stele_shard *shard = kafka->call->shard;
    const struct stele_known_node *self = stele_nodes_find(shard->nodes, shard->node->node_id);
    const int64_t behind_ms = shard->node->behind_ms;
    if (behind_ms != 0 && stele_env_mono_ms(shard->env) < behind_ms + BEHIND_MS && STELE_GUARD(1540))
        return true;
    if (self == NULL || self->status.standing == STELE_STANDING_CONNECTED)
        return false;
    if (self->status.standing == STELE_STANDING_DEPOSED || !STELE_GUARD(1530))
        return true;
    return kafka->header.api_key == KAFKA_METADATA ? metadata_may_be_outdated(kafka)
                                                   : coordinator_may_have_moved(kafka);
}

bool stele_kafka_should_ask_elsewhere(const struct kafka_call *kafka)
{
    struct stele_session *session = kafka->call->session;
    const bool is_metadata = kafka->header.api_key == KAFKA_METADATA;
    if (!is_metadata && kafka->header.api_key != KAFKA_FIND_COORDINATOR)
        return false;
    const int64_t now_ms = stele_env_mono_ms(kafka->call->shard->env);
    session->new_until_ms = stele_min_i64(session->new_until_ms, now_ms + AFTER_FIRST_MS);
    if (!stele_kafka_may_know_less(kafka))
        return false;
    /* Even a new connection gets no coordinator that may have moved: librdkafka would keep coming back to it. */
    if (!is_metadata || now_ms > session->new_until_ms)
        return true;
    if (stele_timer_is_armed(&session->idle_timer))
        stele_shard_arm(session->shard, &session->idle_timer, session->new_until_ms + 1);
    return false;
}
