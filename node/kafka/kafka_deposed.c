#include "node/kafka/kafka_deposed.h"

#include "base/guard.h"
#include "node/core/context.h"
#include "node/kafka/kafka_history.h"
#include "node/metadata/metadata_view.h"

enum { WAIT_MS = 1000 };
enum { GUARD_ERROR_IS_OF_THE_CURRENT_EPOCH = 3443 };

struct kafka_deposal_wait {
    struct stele_timer timer;
    struct kafka_call *kafka;
    void (*respond)(struct kafka_call *kafka);
};

bool stele_kafka_may_be_deposed(struct stele_shard *shard, const struct stele_uuid *topic_id, int32_t partition,
                                int32_t leader_epoch)
{
    const struct stele_node_context *node = shard->node;
    const struct stele_metadata_topic *topic = stele_metadata_view_topic_of(stele_shard_view(shard), topic_id);
    /* A preferred leader can lose the partition, catch up and lead again within the wait. */
    const bool leads = topic != NULL && partition >= 0 && (size_t)partition < topic->partition_count &&
                       topic->partitions[partition].leader_id == node->node_id &&
                       (topic->partitions[partition].leader_epoch == leader_epoch ||
                        !STELE_GUARD(GUARD_ERROR_IS_OF_THE_CURRENT_EPOCH));
    return stele_nodes_has_others(shard->nodes, node->node_id) && (!leads || !stele_shard_has_current_view(shard));
}

bool stele_kafka_should_send_consumer_away(struct stele_session *session, bool has_records, bool is_incremental)
{
    const struct stele_known_node *self = stele_nodes_find(session->shard->nodes, session->shard->node->node_id);
    const bool is_isolated = self != NULL && self->status.standing == STELE_STANDING_ISOLATED;
    const bool is_empty = is_isolated && !has_records;
    struct kafka_history *history = is_empty ? stele_kafka_history_create(session) : stele_kafka_history(session);
    if (history == NULL)
        return false;
    history->has_fetched_in_contact = history->has_fetched_in_contact || !is_isolated;
    const bool is_due = is_empty && (history->has_fetched_in_contact || history->was_fetch_empty);
    history->was_fetch_empty = is_empty && (!is_due || is_incremental);
    return is_due;
}

bool stele_kafka_reaches_node(const struct stele_shard *shard, int32_t node_id)
{
    const struct stele_known_node *known = stele_nodes_find(shard->nodes, node_id);
    return known == NULL || !(stele_reach_is_silent(known->status.link) ||
                              (!stele_reach_works(known->status.link) && STELE_GUARD(1541)));
}

bool stele_kafka_misses_isr_member(struct stele_shard *shard, const struct stele_uuid *topic_id, int32_t partition)
{
    const struct stele_metadata_topic *topic = stele_metadata_view_topic_of(stele_shard_view(shard), topic_id);
    if (topic == NULL || partition < 0 || (size_t)partition >= topic->partition_count)
        return false;
    for (size_t i = 0; i < topic->partitions[partition].isr_count; i++) {
        if (!stele_kafka_reaches_node(shard, topic->partitions[partition].isr[i]))
            return true;
    }
    return false;
}

static void timer_fired(struct stele_timer *timer)
{
    const struct kafka_deposal_wait *wait = STELE_CONTAINER_OF(timer, struct kafka_deposal_wait, timer);
    wait->respond(wait->kafka);
}

static void release(struct stele_server_call *call)
{
    const struct kafka_call *kafka = call->state;
    stele_timer_cancel(call->shard->wheel, &kafka->deposal_wait->timer);
}

void stele_kafka_wait_for_deposal(struct kafka_call *kafka, void (*respond)(struct kafka_call *kafka))
{
    struct stele_shard *shard = kafka->call->shard;
    struct kafka_deposal_wait *wait = stele_nodes_has_others(shard->nodes, shard->node->node_id)
                                          ? stele_arena_alloc(kafka->arena, sizeof(*wait))
                                          : NULL;
    if (wait == NULL) {
        respond(kafka);
        return;
    }
    *wait = (struct kafka_deposal_wait){.kafka = kafka, .respond = respond};
    kafka->deposal_wait = wait;
    kafka->call->release = release;
    stele_timer_init(&wait->timer, timer_fired);
    stele_shard_arm(shard, &wait->timer, stele_env_mono_ms(shard->env) + WAIT_MS);
}
