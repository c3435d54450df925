/* The requests of kafka-share-groups: ShareGroupDescribe, and Describe-, Alter- and DeleteShareGroupOffsets. */
#include "coordinator/classic.h"
#include "node/kafka/kafka_groups.h"
#include "node/kafka/kafka_items.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

#define NO_SHARE_GROUP "the group is not a share group"

static bool add_describe(struct kafka_call *kafka, struct kafka_item *item, const char *group_id, bool with_lag)
{
    struct stele_request *native = stele_kafka_item_request(kafka, item, STELE_API_DESCRIBE_GROUP);
    if (native != NULL)
        native->body.describe_group = (struct stele_describe_group_request){group_id, with_lag};
    return native != NULL;
}

/* Zero if it does not exist. */
static struct stele_uuid topic_id_of(const struct kafka_call *kafka, const char *name)
{
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(stele_shard_view(kafka->call->shard), name);
    return topic != NULL && stele_access_allows(kafka->call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, name)
               ? topic->topic_id
               : (struct stele_uuid){.bytes = {0}};
}

/* ShareGroupDescribe. */

static bool fill_member(struct stele_arena *arena, const struct stele_group_member *in,
                        struct kafka_share_group_describe_response_members *out)
{
    *out = (struct kafka_share_group_describe_response_members){.member_id = in->member_id,
                                                                .rack_id = in->rack,
                                                                .member_epoch = in->member_epoch,
                                                                .client_id = in->client_id,
                                                                .client_host =
                                                                    stele_kafka_client_host(arena, in->client_host),
                                                                .subscribed_topic_names = in->topics,
                                                                .subscribed_topic_names_count = in->topic_count};
    if (out->client_host == NULL || !KAFKA_ARRAY(arena, out->assignment.topic_partitions, in->assignment_count))
        return false;
    out->assignment.topic_partitions_count = 0;
    for (size_t i = 0; i < in->assignment_count; i++) {
        const struct stele_topic_partitions *topic = &in->assignment[i];
        if (topic->topic[0] != 0) /* it is not deleted */
            out->assignment.topic_partitions[out->assignment.topic_partitions_count++] =
                (struct kafka_share_group_describe_response_topic_partitions){
                    topic->topic_id, topic->topic, topic->partitions, topic->partition_count};
    }
    return true;
}

static bool describe_group(struct kafka_call *kafka, struct kafka_item *item)
{
    struct kafka_share_group_describe_response_groups *out = &kafka->response.share_group_describe.groups[item->at];
    out->group_id = kafka->request.share_group_describe.group_ids[item->at];
    if (item->subcall_count == 0)
        return add_describe(kafka, item, out->group_id, false);
    const struct stele_describe_group_response *in = &item->subcalls[0]->response.body.describe_group;
    if (in->err != STELE_OK || !in->is_share)
        return stele_kafka_item_error(kafka, in->err != STELE_OK ? in->err : STELE_GROUP_ID_NOT_FOUND,
                                      in->err != STELE_OK ? in->message : NO_SHARE_GROUP, &out->error_code,
                                      &out->error_message);
    out->group_state = stele_group_state_name(in->state);
    out->group_epoch = in->group_epoch;
    out->assignment_epoch = in->assignment_epoch;
    out->assignor_name = in->assignor;
    if (kafka->request.share_group_describe.include_authorized_operations)
        out->authorized_operations = stele_access_operations(kafka->call, STELE_RESOURCE_GROUP, out->group_id);
    bool has_memory = KAFKA_ARRAY(kafka->arena, out->members, in->member_count);
    for (size_t i = 0; has_memory && i < in->member_count; i++)
        has_memory = fill_member(kafka->arena, &in->members[i], &out->members[i]);
    return has_memory;
}

void stele_kafka_share_group_describe(struct kafka_call *kafka)
{
    struct kafka_share_group_describe_request *request = &kafka->request.share_group_describe;
    if (!stele_kafka_check_read_count(kafka, request->group_ids_count))
        return;
    bool has_memory = KAFKA_MERGE(kafka->arena, request->group_ids, stele_kafka_name_key, NULL) &&
                      KAFKA_ARRAY(kafka->arena, kafka->response.share_group_describe.groups, request->group_ids_count);
    KAFKA_SERVE_ARRAY(kafka, has_memory, kafka->response.share_group_describe.groups, describe_group);
}

/* DescribeShareGroupOffsets. A group that does not exist has no offsets. */

/* `in` is NULL if the group has nothing for the partition. */
static struct kafka_describe_share_group_offsets_response_partitions partition_of(int32_t number,
                                                                                  const struct stele_group_offset *in)
{
    if (in == NULL || in->offset < 0)
        return (struct kafka_describe_share_group_offsets_response_partitions){number, -1, 0, -1, 0, NULL};
    return (struct kafka_describe_share_group_offsets_response_partitions){
        number,
        in->offset,
        (int32_t)stele_max_i64(in->leader_epoch, 0),
        in->is_caught_up && in->offset >= 0 ? 0 : in->lag_records,
        0,
        NULL};
}

/* The offsets are sorted by topic and partition. */
static const struct stele_group_offset *find_offset(const struct stele_describe_group_response *group,
                                                    const char *topic, int32_t number)
{
    for (size_t low = 0, high = group->offset_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct stele_group_offset *offset = &group->offsets[middle];
        const int order = strcmp(topic, offset->topic);
        if (order == 0 && number == offset->partition)
            return offset;
        if (order < 0 || (order == 0 && number < offset->partition))
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

static bool fill_named(struct kafka_call *kafka, const struct kafka_describe_share_group_offsets_request_groups *asked,
                       const struct stele_describe_group_response *in,
                       struct kafka_describe_share_group_offsets_response_groups *out)
{
    bool has_memory = KAFKA_ARRAY(kafka->arena, out->topics, asked->topics_count);
    for (size_t i = 0; has_memory && i < asked->topics_count; i++) {
        struct kafka_describe_share_group_offsets_response_topics *topic = &out->topics[i];
        const char *name = topic->topic_name = asked->topics[i].topic_name;
        const enum stele_err denial =
            stele_access_require(kafka->call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, name, NULL);
        topic->topic_id = topic_id_of(kafka, name);
        has_memory = KAFKA_ARRAY(kafka->arena, topic->partitions, asked->topics[i].partitions_count);
        for (size_t k = 0; has_memory && k < topic->partitions_count; k++) {
            const int32_t number = asked->topics[i].partitions[k];
            topic->partitions[k] = partition_of(number, find_offset(in, name, number));
            topic->partitions[k].error_code = stele_kafka_error(denial);
        }
    }
    return has_memory;
}

static bool fill_all(struct stele_arena *arena, const struct stele_describe_group_response *in,
                     struct kafka_describe_share_group_offsets_response_groups *out)
{
    struct kafka_describe_share_group_offsets_response_partitions *partitions =
        stele_arena_array(arena, in->offset_count, sizeof(*partitions));
    out->topics = stele_arena_array(arena, in->offset_count, sizeof(*out->topics));
    if (partitions == NULL || out->topics == NULL)
        return false;
    for (size_t i = 0; i < in->offset_count; i++) {
        const struct stele_group_offset *offset = &in->offsets[i];
        if (i == 0 || strcmp(offset[-1].topic, offset->topic) != 0)
            out->topics[out->topics_count++] = (struct kafka_describe_share_group_offsets_response_topics){
                offset->topic, offset->topic_id, &partitions[i], 0};
        out->topics[out->topics_count - 1].partitions_count++;
        partitions[i] = partition_of(offset->partition, offset);
    }
    return true;
}

static bool describe_offsets(struct kafka_call *kafka, struct kafka_item *item)
{
    const struct kafka_describe_share_group_offsets_request_groups *asked =
        &kafka->request.describe_share_group_offsets.groups[item->at];
    struct kafka_describe_share_group_offsets_response_groups *out =
        &kafka->response.describe_share_group_offsets.groups[item->at];
    const struct stele_describe_group_response none = {.err = STELE_OK};
    out->group_id = asked->group_id;
    if (kafka->repeats[item->at].earlier > KAFKA_REPEATS_MAX)
        return stele_kafka_item_error(kafka, STELE_INVALID_REQUEST, "the request repeats the group too often",
                                      &out->error_code, &out->error_message);
    if (item->subcall_count == 0)
        return add_describe(kafka, item, asked->group_id, kafka->header.version >= 1);
    const struct stele_describe_group_response *in = &item->subcalls[0]->response.body.describe_group;
    if (in->err != STELE_OK && in->err != STELE_GROUP_ID_NOT_FOUND)
        return stele_kafka_item_error(kafka, in->err, in->message, &out->error_code, &out->error_message);
    in = in->err == STELE_OK && in->is_share ? in : &none;
    return asked->topics != NULL ? fill_named(kafka, asked, in, out) : fill_all(kafka->arena, in, out);
}

void stele_kafka_describe_share_group_offsets(struct kafka_call *kafka)
{
    const struct kafka_describe_share_group_offsets_request *request = &kafka->request.describe_share_group_offsets;
    if (!stele_kafka_check_read_count(kafka, request->groups_count))
        return;
    kafka->repeats = stele_kafka_find_repeats(kafka->arena, request->groups, request->groups_count,
                                              sizeof(*request->groups), stele_kafka_name_key);
    bool has_memory =
        kafka->repeats != NULL &&
        KAFKA_ARRAY(kafka->arena, kafka->response.describe_share_group_offsets.groups, request->groups_count);
    KAFKA_SERVE_ARRAY(kafka, has_memory, kafka->response.describe_share_group_offsets.groups, describe_offsets);
}

/* AlterShareGroupOffsets. It may be a cluster's first group request, and franz-go does not retry it. So it waits for a
 * moment while its coordinator starts. */

enum { START_POLL_MS = 10, START_POLLS_MAX = 500 };

struct start_wait {
    struct stele_timer timer;
    struct kafka_call *kafka;
    int polls;
};

static void cancel_wait(struct stele_server_call *call)
{
    struct start_wait *wait = ((struct kafka_call *)call->state)->state;
    stele_timer_cancel(call->shard->wheel, &wait->timer);
}

static void alter_again(struct stele_timer *timer)
{
    struct kafka_call *kafka = STELE_CONTAINER_OF(timer, struct start_wait, timer)->kafka;
    stele_subcall_free(stele_subcall_next(kafka->call, NULL));
    stele_kafka_alter_share_group_offsets(kafka);
}

/* False: the error stands. */
static bool wait_for_start(struct kafka_call *kafka, enum stele_err err)
{
    struct stele_shard *shard = kafka->call->shard;
    if (kafka->call->is_hurried ||
        !stele_kafka_is_starting(shard, kafka->request.alter_share_group_offsets.group_id, err))
        return false;
    struct start_wait *wait = kafka->state != NULL ? kafka->state : stele_arena_alloc(kafka->arena, sizeof(*wait));
    if (wait == NULL || wait->polls++ == START_POLLS_MAX)
        return false;
    wait->kafka = kafka;
    kafka->state = wait;
    kafka->call->release = cancel_wait;
    stele_timer_init(&wait->timer, alter_again);
    stele_shard_arm(shard, &wait->timer, stele_env_mono_ms(shard->env) + START_POLL_MS);
    return true;
}

static void altered(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_alter_share_group_offsets_request *request = &kafka->request.alter_share_group_offsets;
    struct kafka_alter_share_group_offsets_response *response = &kafka->response.alter_share_group_offsets;
    const struct stele_offset_commit_response *native = &stele_subcall_next(call, NULL)->response.body.offset_commit;
    if (wait_for_start(kafka, native->err))
        return;
    response->error_code = stele_kafka_error(native->err);
    response->error_message = stele_kafka_message(native->message);
    bool has_memory =
        KAFKA_ARRAY(kafka->arena, response->responses, native->err == STELE_OK ? request->topics_count : 0);
    for (size_t i = 0, at = 0; has_memory && i < response->responses_count; i++) {
        struct kafka_alter_share_group_offsets_response_responses *out = &response->responses[i];
        out->topic_name = request->topics[i].topic_name;
        out->topic_id = topic_id_of(kafka, out->topic_name);
        has_memory = KAFKA_ARRAY(kafka->arena, out->partitions, request->topics[i].partitions_count);
        for (size_t k = 0; has_memory && k < out->partitions_count; k++, at++)
            out->partitions[k] = (struct kafka_alter_share_group_offsets_response_partitions){
                native->results[at].partition, stele_kafka_error(native->results[at].err),
                stele_kafka_message(native->results[at].message)};
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_alter_share_group_offsets(struct kafka_call *kafka)
{
    const struct kafka_alter_share_group_offsets_request *request = &kafka->request.alter_share_group_offsets;
    size_t count = 0, at = 0;
    for (size_t i = 0; i < request->topics_count; i++) {
        if (!stele_kafka_count_partitions(kafka, request->topics[i].topic_name, request->topics[i].partitions_count,
                                          &count))
            return;
    }
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_OFFSET_COMMIT);
    struct stele_commit_partition *partitions =
        native != NULL ? stele_arena_array(&native->arena, count, sizeof(*partitions)) : NULL;
    if (partitions == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    for (size_t i = 0; i < request->topics_count; i++)
        for (size_t k = 0; k < request->topics[i].partitions_count; k++)
            partitions[at++] =
                (struct stele_commit_partition){.topic = request->topics[i].topic_name,
                                                .partition = request->topics[i].partitions[k].partition_index,
                                                .offset = request->topics[i].partitions[k].start_offset,
                                                .leader_epoch = -1,
                                                .metadata = ""};
    native->request.body.offset_commit = (struct stele_offset_commit_request){.group_id = request->group_id,
                                                                              .member_id = "",
                                                                              .member_epoch = -1,
                                                                              .partitions = partitions,
                                                                              .partition_count = count,
                                                                              .is_share = true};
    stele_subcalls_run(kafka->call, altered);
}

/* DeleteShareGroupOffsets. */

static void deleted(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_delete_share_group_offsets_request *request = &kafka->request.delete_share_group_offsets;
    struct kafka_delete_share_group_offsets_response *response = &kafka->response.delete_share_group_offsets;
    const struct stele_offset_delete_response *native = &stele_subcall_next(call, NULL)->response.body.offset_delete;
    response->error_code = stele_kafka_error(native->err);
    response->error_message = stele_kafka_message(native->message);
    const bool has_memory =
        KAFKA_ARRAY(kafka->arena, response->responses, native->err == STELE_OK ? request->topics_count : 0);
    for (size_t i = 0; has_memory && i < response->responses_count; i++)
        response->responses[i] = (struct kafka_delete_share_group_offsets_response_responses){
            request->topics[i].topic_name,
            native->results[i].err == STELE_OK ? topic_id_of(kafka, request->topics[i].topic_name)
                                               : (struct stele_uuid){.bytes = {0}},
            stele_kafka_error(native->results[i].err), stele_kafka_message(native->results[i].message)};
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_delete_share_group_offsets(struct kafka_call *kafka)
{
    struct kafka_delete_share_group_offsets_request *request = &kafka->request.delete_share_group_offsets;
    if (!stele_kafka_check_count(kafka, request->topics_count))
        return;
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_OFFSET_DELETE);
    struct stele_group_partition *topics = stele_arena_array(kafka->arena, request->topics_count, sizeof(*topics));
    if (native == NULL || topics == NULL || !KAFKA_MERGE(kafka->arena, request->topics, stele_kafka_name_key, NULL)) {
        stele_kafka_respond(kafka, false);
        return;
    }
    for (size_t i = 0; i < request->topics_count; i++)
        topics[i] = (struct stele_group_partition){request->topics[i].topic_name, -1};
    native->request.body.offset_delete = (struct stele_offset_delete_request){.group_id = request->group_id,
                                                                              .partitions = topics,
                                                                              .partition_count = request->topics_count,
                                                                              .is_share = true};
    stele_subcalls_run(kafka->call, deleted);
}
