/* Native errors as Kafka's clients expect them. */
#include "node/kafka/kafka_call.h"
#include "node/metadata/metadata_view.h"

int16_t stele_kafka_error(enum stele_err err)
{
    int16_t code = stele_err_wire(err);
    if (code == STELE_THROTTLING_QUOTA_EXCEEDED || code == STELE_BROKER_NOT_AVAILABLE)
        return STELE_REQUEST_TIMED_OUT;
    return code;
}

const char *stele_kafka_message(const char *message)
{
    return message != NULL && message[0] != 0 ? message : NULL;
}

struct stele_uuid stele_kafka_topic_id(const struct kafka_call *kafka, enum stele_operation operation, const char *name)
{
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(stele_shard_view(kafka->call->shard), name);
    if (topic != NULL)
        return topic->topic_id;
    bool is_denied = stele_access_require(kafka->call, operation, STELE_RESOURCE_TOPIC, name, NULL) != STELE_OK;
    return is_denied ? stele_denied_topic_id() : (struct stele_uuid){.bytes = {0}};
}

struct kafka_partition_error stele_kafka_partition_error(struct stele_shard *shard, const struct stele_uuid *topic_id,
                                                         int32_t number, enum stele_err err, int32_t leader_id,
                                                         int32_t leader_epoch)
{
    struct kafka_partition_error error = {stele_kafka_error(err), leader_id, leader_epoch};
    if (err == STELE_LEADER_NOT_AVAILABLE) /* Java's consumer takes it for fatal */
        error.code = STELE_NOT_LEADER_OR_FOLLOWER;
    if (err == STELE_UNKNOWN_TOPIC_ID) { /* natively: this node has no replica of it */
        const struct stele_metadata_topic *topic = stele_metadata_view_topic_of(stele_shard_view(shard), topic_id);
        if (topic == NULL || number < 0 || (size_t)number >= topic->partition_count)
            return (struct kafka_partition_error){STELE_UNKNOWN_TOPIC_OR_PARTITION, -1, -1};
        error = (struct kafka_partition_error){STELE_NOT_LEADER_OR_FOLLOWER, topic->partitions[number].leader_id,
                                               topic->partitions[number].leader_epoch};
    }
    /* A hint at this node would make a client retry without its back-off. */
    if (error.leader_id == STELE_NO_NODE || error.leader_id == shard->node->node_id)
        error.leader_id = error.leader_epoch = -1;
    return error;
}

void stele_kafka_add_hint(struct kafka_call *kafka, int32_t leader_id, struct stele_hints *hints)
{
    if (leader_id >= 0)
        stele_nodes_add_hint(kafka->call->shard->nodes, kafka->arena, kafka->call->session->listener->name, leader_id,
                             hints);
}
