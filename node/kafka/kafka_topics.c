/* CreateTopics, DeleteTopics, CreatePartitions and DeleteRecords. */
#include "node/kafka/kafka_configs.h"

enum { CREATED_CONFIGS_VERSION = 5 };

/* CreateTopics: one subcall per topic, and then one per created topic that reads its settings. */

struct creation {
    struct stele_error error; /* of a topic that was not passed on */
    struct stele_server_call *create, *describe;
};

static bool fill_configs(struct kafka_call *kafka, const struct creation *creation,
                         struct kafka_create_topics_response_topics *out)
{
    const struct stele_create_topic_request *request = &creation->create->request.body.create_topic;
    const struct stele_describe_settings_response *described =
        creation->describe != NULL ? &creation->describe->response.body.describe_settings : NULL;
    if (!KAFKA_ARRAY(kafka->arena, out->configs, described != NULL ? described->setting_count : request->setting_count))
        return false;
    for (size_t i = 0; i < out->configs_count; i++) {
        out->configs[i].name = described != NULL ? described->settings[i].name : request->settings[i].name;
        out->configs[i].value = described != NULL ? described->settings[i].value : request->settings[i].value;
        out->configs[i].config_source =
            stele_kafka_config_source(described != NULL ? described->settings[i].origin : STELE_SETTING_OF_TOPIC);
    }
    return true;
}

static void respond_created(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_create_topics_request *request = &kafka->request.create_topics;
    struct kafka_create_topics_response *response = &kafka->response.create_topics;
    const struct creation *creation = kafka->state;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->topics, request->topics_count);
    for (size_t i = 0; has_memory && i < request->topics_count; i++, creation++) {
        struct kafka_create_topics_response_topics *out = &response->topics[i];
        const struct stele_create_topic_response *native =
            creation->create != NULL ? &creation->create->response.body.create_topic : NULL;
        out->name = request->topics[i].name;
        out->error_code = stele_kafka_error(native != NULL ? native->err : creation->error.err);
        out->error_message = stele_kafka_message(native != NULL ? native->message : creation->error.text);
        if (native == NULL || native->err != STELE_OK)
            continue;
        out->topic_id = native->topic_id;
        out->num_partitions = native->partition_count;
        out->replication_factor = (int16_t)native->replication_factor;
        has_memory = fill_configs(kafka, creation, out);
    }
    stele_kafka_respond(kafka, has_memory);
}

static void describe_created(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_create_topics_request *request = &kafka->request.create_topics;
    struct creation *creations = kafka->state;
    bool wants_configs = kafka->header.version >= CREATED_CONFIGS_VERSION && !request->validate_only &&
                         request->topics_count <= STELE_SUBCALLS_MAX / 2;
    for (size_t i = 0; wants_configs && i < request->topics_count; i++) {
        if (creations[i].create == NULL || creations[i].create->response.body.create_topic.err != STELE_OK)
            continue;
        creations[i].describe = stele_subcall_new(call, STELE_API_DESCRIBE_SETTINGS);
        if (creations[i].describe != NULL)
            creations[i].describe->request.body.describe_settings = (struct stele_describe_settings_request){
                .kind = STELE_SUBJECT_TOPIC, .subject = request->topics[i].name};
    }
    stele_subcalls_run(call, respond_created);
}

/* False: no memory. */
static bool add_creation(struct kafka_call *kafka, const struct kafka_create_topics_request_topics *topic,
                         struct creation *creation)
{
    struct stele_setting_pair *settings = stele_arena_array(kafka->arena, topic->configs_count, sizeof(*settings));
    struct stele_assigned_partition *assignments =
        stele_arena_array(kafka->arena, topic->assignments_count, sizeof(*assignments));
    size_t setting_count = 0;
    if (settings == NULL || assignments == NULL)
        return false;
    for (size_t i = 0; i < topic->configs_count && creation->error.err == STELE_OK; i++) {
        if (!stele_kafka_is_fixed_config(topic->configs[i].name, topic->configs[i].value, &creation->error))
            settings[setting_count++] = (struct stele_setting_pair){topic->configs[i].name, topic->configs[i].value};
    }
    if (topic->assignments_count > 0 && (topic->num_partitions != -1 || topic->replication_factor != -1))
        (void)stele_error_set(&creation->error, STELE_INVALID_REQUEST,
                              "with a replica assignment, the partition count and replication factor must be -1");
    if (creation->error.err != STELE_OK)
        return true;
    for (size_t i = 0; i < topic->assignments_count; i++)
        assignments[i] = (struct stele_assigned_partition){.partition = topic->assignments[i].partition_index,
                                                           .replicas = topic->assignments[i].broker_ids,
                                                           .replica_count = topic->assignments[i].broker_ids_count};
    creation->create = stele_subcall_new(kafka->call, STELE_API_CREATE_TOPIC);
    if (creation->create != NULL)
        creation->create->request.body.create_topic =
            (struct stele_create_topic_request){.name = topic->name,
                                                .partition_count = topic->num_partitions,
                                                .replication_factor = topic->replication_factor,
                                                .settings = settings,
                                                .setting_count = setting_count,
                                                .timeout_ms = kafka->request.create_topics.timeout_ms,
                                                .validate_only = kafka->request.create_topics.validate_only,
                                                .assignments = assignments,
                                                .assignment_count = topic->assignments_count};
    return true;
}

void stele_kafka_create_topics(struct kafka_call *kafka)
{
    const struct kafka_create_topics_request *request = &kafka->request.create_topics;
    if (!stele_kafka_check_count(kafka, request->topics_count))
        return;
    struct creation *creations = stele_arena_array(kafka->arena, request->topics_count, sizeof(*creations));
    bool has_memory = creations != NULL;
    kafka->state = creations;
    for (size_t i = 0; has_memory && i < request->topics_count; i++)
        has_memory = add_creation(kafka, &request->topics[i], &creations[i]);
    if (has_memory)
        stele_subcalls_run(kafka->call, describe_created);
    else
        stele_kafka_respond(kafka, false);
}

/* DeleteTopics. */

static void respond_deleted(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_delete_topics_response *response = &kafka->response.delete_topics;
    struct stele_server_call *native = NULL;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->responses, (size_t)call->subcalls.count);
    for (size_t i = 0; has_memory && (native = stele_subcall_next(call, native)) != NULL; i++) {
        const struct stele_delete_topic_request *asked = &native->request.body.delete_topic;
        const struct stele_delete_topic_response *result = &native->response.body.delete_topic;
        bool is_by_id = !stele_uuid_is_zero(&asked->topic_id), is_deleted = result->err == STELE_OK;
        response->responses[i] =
            (struct kafka_delete_topics_response_responses){.name = is_deleted ? result->name
                                                                    : is_by_id ? NULL
                                                                               : asked->name,
                                                            .topic_id = is_deleted ? result->topic_id : asked->topic_id,
                                                            .error_code = stele_kafka_error(result->err),
                                                            .error_message = stele_kafka_message(result->message)};
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_delete_topics(struct kafka_call *kafka)
{
    const struct kafka_delete_topics_request *request = &kafka->request.delete_topics;
    for (size_t i = 0; i < request->topics_count + request->topic_names_count; i++) {
        struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_DELETE_TOPIC);
        if (native == NULL)
            break;
        struct stele_delete_topic_request *out = &native->request.body.delete_topic;
        out->timeout_ms = request->timeout_ms;
        out->name = request->topics_count > 0 ? request->topics[i].name : request->topic_names[i];
        out->name = out->name != NULL ? out->name : "";
        if (request->topics_count > 0)
            out->topic_id = request->topics[i].topic_id;
    }
    stele_subcalls_run(kafka->call, respond_deleted);
}

/* CreatePartitions. */

static void respond_grown(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_create_partitions_response *response = &kafka->response.create_partitions;
    struct stele_server_call *native = NULL;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->results, (size_t)call->subcalls.count);
    for (size_t i = 0; has_memory && (native = stele_subcall_next(call, native)) != NULL; i++)
        response->results[i] = (struct kafka_create_partitions_response_results){
            .name = native->request.body.create_partitions.name,
            .error_code = stele_kafka_error(native->response.body.create_partitions.err),
            .error_message = stele_kafka_message(native->response.body.create_partitions.message)};
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_create_partitions(struct kafka_call *kafka)
{
    const struct kafka_create_partitions_request *request = &kafka->request.create_partitions;
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_create_partitions_request_topics *topic = &request->topics[i];
        struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_CREATE_PARTITIONS);
        if (native == NULL)
            break;
        struct stele_assigned_partition *assignments =
            stele_arena_array(kafka->arena, topic->assignments_count, sizeof(*assignments));
        if (assignments == NULL) {
            stele_kafka_respond(kafka, false);
            return;
        }
        int64_t first = stele_max_i64((int64_t)topic->count - (int64_t)topic->assignments_count, 0);
        for (size_t k = 0; k < topic->assignments_count; k++)
            assignments[k] = (struct stele_assigned_partition){.partition = (int32_t)(first + (int64_t)k),
                                                               .replicas = topic->assignments[k].broker_ids,
                                                               .replica_count = topic->assignments[k].broker_ids_count};
        native->request.body.create_partitions =
            (struct stele_create_partitions_request){.name = topic->name,
                                                     .partition_count = topic->count,
                                                     .timeout_ms = request->timeout_ms,
                                                     .validate_only = request->validate_only,
                                                     .assignments = assignments,
                                                     .assignment_count = topic->assignments_count};
    }
    stele_subcalls_run(kafka->call, respond_grown);
}

/* DeleteRecords. */

static void respond_trimmed(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_delete_records_request *request = &kafka->request.delete_records;
    struct kafka_delete_records_response *response = &kafka->response.delete_records;
    const struct stele_delete_records_result *result =
        stele_subcall_next(call, NULL)->response.body.delete_records.results;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->topics, request->topics_count);
    for (size_t i = 0; has_memory && i < request->topics_count; i++) {
        struct kafka_delete_records_response_topics *out = &response->topics[i];
        out->name = request->topics[i].name;
        has_memory = KAFKA_ARRAY(kafka->arena, out->partitions, request->topics[i].partitions_count);
        for (size_t k = 0; has_memory && k < out->partitions_count; k++, result++)
            out->partitions[k] = (struct kafka_delete_records_response_partitions){
                .partition_index = result->partition,
                .low_watermark = result->low_watermark,
                .error_code =
                    stele_kafka_partition_error(call->shard, &result->topic_id, result->partition, result->err, -1, -1)
                        .code};
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_delete_records(struct kafka_call *kafka)
{
    const struct kafka_delete_records_request *request = &kafka->request.delete_records;
    size_t count = 0, at = 0;
    for (size_t i = 0; i < request->topics_count; i++)
        count += request->topics[i].partitions_count;
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_DELETE_RECORDS);
    struct stele_delete_records_partition *partitions = stele_arena_array(kafka->arena, count, sizeof(*partitions));
    if (native == NULL || partitions == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_delete_records_request_topics *topic = &request->topics[i];
        struct stele_uuid topic_id = stele_kafka_topic_id(native->shard, topic->name);
        for (size_t k = 0; k < topic->partitions_count; k++)
            partitions[at++] =
                (struct stele_delete_records_partition){.topic_id = topic_id,
                                                        .partition = topic->partitions[k].partition_index,
                                                        .current_leader_epoch = -1,
                                                        .offset = topic->partitions[k].offset};
    }
    native->request.body.delete_records = (struct stele_delete_records_request){
        .partitions = partitions, .partition_count = count, .timeout_ms = request->timeout_ms};
    stele_subcalls_run(kafka->call, respond_trimmed);
}
