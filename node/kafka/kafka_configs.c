/* DescribeConfigs and ListConfigResources. */
#include "node/kafka/kafka_configs.h"

#include "node/core/settings.h"
#include "node/metadata/metadata_view.h"

#include <stdio.h>
#include <string.h>

enum { SOURCE_TOPIC = 1, SOURCE_BROKER = 2, SOURCE_ALL_BROKERS = 3, SOURCE_STATIC = 4, SOURCE_DEFAULT = 5 };
enum { TYPE_BOOLEAN = 1, TYPE_STRING = 2, TYPE_INT = 3, TYPE_LONG = 5, TYPE_DOUBLE = 6, TYPE_LIST = 7 };

#define NO_TIERS "there is no tiered storage"
static const struct fixed_config {
    const char *name, *value, *why;
    int8_t type;
} fixed_configs[] = {
    {"unclean.leader.election.enable", "false", "an unclean election needs the command stele partition elect --unclean",
     TYPE_BOOLEAN},
    {"remote.storage.enable", "false", NO_TIERS, TYPE_BOOLEAN},
    {"remote.log.copy.disable", "false", NO_TIERS, TYPE_BOOLEAN},
    {"remote.log.delete.on.disable", "false", NO_TIERS, TYPE_BOOLEAN},
    {"local.retention.ms", "-2", NO_TIERS, TYPE_LONG},
    {"local.retention.bytes", "-2", NO_TIERS, TYPE_LONG},
};

bool stele_kafka_is_fixed_config(const char *name, const char *value, struct stele_error *error)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(fixed_configs); i++) {
        const struct fixed_config *fixed = &fixed_configs[i];
        if (strcmp(fixed->name, name) != 0)
            continue;
        if (value != NULL && strcmp(value, fixed->value) != 0)
            (void)stele_error_set(error, STELE_INVALID_CONFIG, "%s can only be %s: %s", name, fixed->value, fixed->why);
        return true;
    }
    return false;
}

int8_t stele_kafka_config_source(enum stele_setting_origin origin)
{
    static const int8_t sources[] = {[STELE_SETTING_OF_DEFAULT] = SOURCE_DEFAULT,
                                     [STELE_SETTING_OF_START] = SOURCE_STATIC,
                                     [STELE_SETTING_OF_CLUSTER] = SOURCE_ALL_BROKERS,
                                     [STELE_SETTING_OF_NODE] = SOURCE_BROKER,
                                     [STELE_SETTING_OF_TOPIC] = SOURCE_TOPIC};
    return sources[origin];
}

enum stele_err stele_kafka_subject_kind(int8_t type, const char *name, enum stele_subject_kind *out_kind,
                                        struct stele_error *error)
{
    if (type != KAFKA_RESOURCE_TOPIC && type != KAFKA_RESOURCE_BROKER)
        return stele_error_set(error, STELE_INVALID_REQUEST,
                               "resource type %d has no configs: only topics and brokers have", type);
    *out_kind = type == KAFKA_RESOURCE_TOPIC ? STELE_SUBJECT_TOPIC
                : name[0] == 0               ? STELE_SUBJECT_CLUSTER
                                             : STELE_SUBJECT_NODE;
    return STELE_OK;
}

struct stele_server_call *stele_kafka_describe_resource(struct kafka_call *kafka, int8_t type, const char *name,
                                                        struct stele_error *error)
{
    enum stele_subject_kind kind = STELE_SUBJECT_TOPIC;
    struct stele_server_call *native = stele_kafka_subject_kind(type, name, &kind, error) == STELE_OK
                                           ? stele_subcall_new(kafka->call, STELE_API_DESCRIBE_SETTINGS)
                                           : NULL;
    if (native != NULL)
        native->request.body.describe_settings =
            (struct stele_describe_settings_request){.kind = kind, .subject = name};
    return native;
}

/* DescribeConfigs. */

struct description {
    struct stele_error error;
    struct stele_server_call *native;
};

static bool is_wanted(const struct kafka_describe_configs_request_resources *resource, const char *name)
{
    for (size_t i = 0; i < resource->configuration_keys_count; i++) {
        if (strcmp(resource->configuration_keys[i], name) == 0)
            return true;
    }
    return resource->configuration_keys_count == 0;
}

static int8_t type_of(const struct stele_setting_row *row)
{
    static const int8_t types[] = {
        [STELE_SETTING_INT] = TYPE_LONG,    [STELE_SETTING_BOOL] = TYPE_BOOLEAN, [STELE_SETTING_STRING] = TYPE_STRING,
        [STELE_SETTING_ENUM] = TYPE_STRING, [STELE_SETTING_LIST] = TYPE_LIST,    [STELE_SETTING_RATIO] = TYPE_DOUBLE};
    return (int8_t)(row->type == STELE_SETTING_INT && row->max <= INT32_MAX ? TYPE_INT : types[row->type]);
}

/* The synonyms are the value in force and the default. */
static bool fill_config(struct kafka_call *kafka, const struct stele_described_setting *setting, bool is_of_topic,
                        struct kafka_describe_configs_response_configs *out)
{
    const struct kafka_describe_configs_request *request = &kafka->request.describe_configs;
    int row_count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&row_count);
    const struct stele_setting_row *row = stele_settings_find(rows, row_count, setting->name, is_of_topic, NULL);
    out->name = setting->name;
    out->value = setting->value;
    out->read_only = !setting->is_dynamic;
    out->config_source = stele_kafka_config_source(setting->origin);
    out->config_type = type_of(row);
    out->documentation = request->include_documentation ? row->doc : NULL;
    if (!request->include_synonyms)
        return true;
    bool has_other_default = setting->origin != STELE_SETTING_OF_DEFAULT && setting->default_value != NULL;
    if (!KAFKA_ARRAY(kafka->arena, out->synonyms, has_other_default ? 2 : 1))
        return false;
    out->synonyms[0] = (struct kafka_describe_configs_response_synonyms){
        setting->origin == STELE_SETTING_OF_TOPIC ? setting->name : row->name, setting->value, out->config_source};
    if (has_other_default)
        out->synonyms[1] =
            (struct kafka_describe_configs_response_synonyms){row->name, setting->default_value, SOURCE_DEFAULT};
    return true;
}

static bool fill_result(struct kafka_call *kafka, const struct kafka_describe_configs_request_resources *resource,
                        const struct description *description, struct kafka_describe_configs_response_results *out)
{
    const struct stele_describe_settings_response *native =
        description->native != NULL ? &description->native->response.body.describe_settings : NULL;
    bool is_of_topic = resource->resource_type == KAFKA_RESOURCE_TOPIC;
    size_t count = 0;
    out->resource_type = resource->resource_type;
    out->resource_name = resource->resource_name;
    out->error_code = stele_kafka_error(native != NULL ? native->err : description->error.err);
    out->error_message = stele_kafka_message(native != NULL ? native->message : description->error.text);
    if (native == NULL || native->err != STELE_OK)
        return true;
    if (!KAFKA_ARRAY(kafka->arena, out->configs, native->setting_count + STELE_ARRAY_LEN(fixed_configs)))
        return false;
    for (size_t i = 0; i < native->setting_count; i++) {
        if (is_wanted(resource, native->settings[i].name) &&
            !fill_config(kafka, &native->settings[i], is_of_topic, &out->configs[count++]))
            return false;
    }
    for (size_t i = 0; is_of_topic && i < STELE_ARRAY_LEN(fixed_configs); i++) {
        const struct fixed_config *fixed = &fixed_configs[i];
        if (is_wanted(resource, fixed->name))
            out->configs[count++] = (struct kafka_describe_configs_response_configs){.name = fixed->name,
                                                                                     .value = fixed->value,
                                                                                     .config_source = SOURCE_DEFAULT,
                                                                                     .config_type = fixed->type};
    }
    out->configs_count = count;
    return true;
}

static void respond_described(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct kafka_describe_configs_request *request = &kafka->request.describe_configs;
    struct kafka_describe_configs_response *response = &kafka->response.describe_configs;
    const struct description *descriptions = kafka->state;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->results, request->resources_count);
    for (size_t i = 0; has_memory && i < request->resources_count; i++)
        has_memory = fill_result(kafka, &request->resources[i], &descriptions[i], &response->results[i]);
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_describe_configs(struct kafka_call *kafka)
{
    const struct kafka_describe_configs_request *request = &kafka->request.describe_configs;
    if (!stele_kafka_check_count(kafka, request->resources_count))
        return;
    struct description *descriptions = stele_arena_array(kafka->arena, request->resources_count, sizeof(*descriptions));
    if (descriptions == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    kafka->state = descriptions;
    for (size_t i = 0; i < request->resources_count; i++)
        descriptions[i].native = stele_kafka_describe_resource(
            kafka, request->resources[i].resource_type, request->resources[i].resource_name, &descriptions[i].error);
    stele_subcalls_run(kafka->call, respond_described);
}

/* ListConfigResources. Version 0 lists client metrics subscriptions, of which there are none. */

static bool lists(const struct kafka_call *kafka, int8_t type)
{
    const struct kafka_list_config_resources_request *request = &kafka->request.list_config_resources;
    return kafka->header.version > 0 && (request->resource_types_count == 0 ||
                                         memchr(request->resource_types, type, request->resource_types_count) != NULL);
}

void stele_kafka_list_config_resources(struct kafka_call *kafka)
{
    enum { ID_BYTES = 12 };
    struct kafka_list_config_resources_response *response = &kafka->response.list_config_resources;
    const struct stele_metadata_view *view = stele_shard_view(kafka->call->shard);
    size_t topic_count = lists(kafka, KAFKA_RESOURCE_TOPIC) ? view->topic_count : 0;
    size_t node_count = lists(kafka, KAFKA_RESOURCE_BROKER) ? (size_t)stele_max_i64(view->nodes->count, 1) : 0;
    char *ids = stele_arena_array(kafka->arena, node_count, ID_BYTES);
    bool has_memory = ids != NULL && KAFKA_ARRAY(kafka->arena, response->config_resources, topic_count + node_count);
    struct kafka_list_config_resources_response_config_resources *out = response->config_resources;
    for (size_t i = 0; has_memory && i < topic_count; i++, out++) {
        out->resource_name = view->topics[i]->topic.name;
        out->resource_type = KAFKA_RESOURCE_TOPIC;
    }
    for (size_t i = 0; has_memory && i < node_count; i++, out++) {
        int32_t id = view->nodes->count > 0 ? view->nodes->items[i].status.node_id : kafka->call->shard->node->node_id;
        (void)snprintf(ids + i * ID_BYTES, ID_BYTES, "%d", (int)id);
        out->resource_name = ids + i * ID_BYTES;
        out->resource_type = KAFKA_RESOURCE_BROKER;
    }
    stele_kafka_respond(kafka, has_memory);
}
