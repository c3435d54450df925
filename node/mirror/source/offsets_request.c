#include "node/mirror/source/offsets_request.h"

bool stele_offsets_request_init(struct stele_offsets_request *list, struct stele_arena *arena, size_t topic_count,
                                size_t partition_count, int64_t timestamp)
{
    struct kafka_list_offsets_request *body = &list->request.list_offsets;
    *list = (struct stele_offsets_request){.request.list_offsets.replica_id = -1, .timestamp = timestamp};
    body->topics = stele_arena_array(arena, topic_count, sizeof(*body->topics));
    list->next = stele_arena_array(arena, partition_count, sizeof(*list->next));
    return body->topics != NULL && list->next != NULL;
}

void stele_offsets_request_add(struct stele_offsets_request *list, const char *name, int32_t number,
                               int32_t leader_epoch)
{
    struct kafka_list_offsets_request *body = &list->request.list_offsets;
    if (body->topics_count == 0 || body->topics[body->topics_count - 1].name != name)
        body->topics[body->topics_count++] =
            (struct kafka_list_offsets_request_topics){.name = name, .partitions = list->next};
    body->topics[body->topics_count - 1].partitions_count++;
    *list->next++ = (struct kafka_list_offsets_request_partitions){
        .partition_index = number, .current_leader_epoch = leader_epoch, .timestamp = list->timestamp};
}

bool stele_offsets_request_led(struct stele_offsets_request *list, struct stele_arena *arena,
                               const struct kafka_metadata_response *metadata, int32_t broker_id, int64_t timestamp,
                               bool (*wants)(void *arg, const struct kafka_metadata_response_topics *), void *arg)
{
    size_t count = 0;
    for (size_t i = 0; i < metadata->topics_count; i++) {
        const struct kafka_metadata_response_topics *topic = &metadata->topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++)
            count += topic->partitions[k].leader_id == broker_id;
    }
    if (!stele_offsets_request_init(list, arena, stele_min_size(count, metadata->topics_count), count, timestamp))
        return false;
    for (size_t i = 0; i < metadata->topics_count; i++) {
        const struct kafka_metadata_response_topics *topic = &metadata->topics[i];
        const size_t wanted = topic->name != NULL && wants(arg, topic) ? topic->partitions_count : 0;
        for (size_t k = 0; k < wanted; k++) {
            if (topic->partitions[k].leader_id == broker_id)
                stele_offsets_request_add(list, topic->name, topic->partitions[k].partition_index, -1);
        }
    }
    return true;
}
