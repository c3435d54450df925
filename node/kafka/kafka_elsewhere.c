#include "node/kafka/kafka_elsewhere.h"

#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/coordinator/internal_topic.h"
#include "node/kafka/kafka_deposed.h"
#include "node/kafka/kafka_groups.h"
#include "node/metadata/metadata_view.h"

enum { GUARD_SURVIVOR_KEEPS_CONSUMERS = 2758, GUARD_CLOSES_BECOME_RARE = 2759 };
enum {
    KEPT_MS_MIN = 1000, /* for which a connection that was opened during the fault stays open */
    KEPT_MS_MAX = 30000,
    CONSUMER_KEPT_MS_MAX = 300000,
    BEHIND_MS = 2000, /* longer than the pause between two fetches of metadata that fail */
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
    return false;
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

static bool is_close_due(const struct stele_session *session)
{
    const struct stele_shard *shard = session->shard;
    const int64_t age_ms = stele_env_mono_ms(shard->env) - session->opened_ms;
    if (shard->cut_off_ms == 0)
        return age_ms >= KEPT_MS_MAX;
    const int64_t late_ms = session->opened_ms - shard->cut_off_ms;
    /* The voters have probably crashed, but a firewall or a missing route looks the same. */
    if (shard->node->quorum_loss.is_majority_down && !session->has_produced &&
        STELE_GUARD(GUARD_SURVIVOR_KEEPS_CONSUMERS))
        return age_ms + stele_min_i64(late_ms, 0) >=
               stele_min_i64(stele_max_i64(late_ms / 2, KEPT_MS_MAX), CONSUMER_KEPT_MS_MAX);
    return late_ms < 0 || age_ms >= stele_min_i64(stele_max_i64(late_ms / 2, KEPT_MS_MIN), KEPT_MS_MAX) ||
           !STELE_GUARD(GUARD_CLOSES_BECOME_RARE);
}

bool stele_kafka_send_elsewhere(const struct kafka_call *kafka)
{
    if (!is_close_due(kafka->call->session) || !STELE_GUARD(674))
        return false;
    stele_server_call_fail(kafka->call, "this node is cut off from the controller, so its metadata is stale");
    return true;
}
