/* AlterConfigs and IncrementalAlterConfigs. Replacing all configs, and appending to or subtracting from a list, read
 * the current values first. A change that another client makes in between can be overwritten. */
#include "node/core/settings.h"
#include "node/kafka/kafka_configs.h"

#include <string.h>

enum { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

struct alteration {
    struct kafka_incremental_alter_configs_request_resources resource;
    struct stele_error error; /* of a resource that was not passed on */
    struct stele_server_call *describe, *alter;
};

struct alterations {
    struct alteration *items;
    size_t count;
    bool replaces, validate_only;
};

static void respond(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    const struct alterations *all = kafka->state;
    struct kafka_alter_configs_response *whole = &kafka->response.alter_configs;
    struct kafka_incremental_alter_configs_response *incremental = &kafka->response.incremental_alter_configs;
    bool has_memory = all->replaces ? KAFKA_ARRAY(kafka->arena, whole->responses, all->count)
                                    : KAFKA_ARRAY(kafka->arena, incremental->responses, all->count);
    for (size_t i = 0; has_memory && i < all->count; i++) {
        const struct alteration *one = &all->items[i];
        const struct stele_alter_settings_response *native =
            one->alter != NULL ? &one->alter->response.body.alter_settings : NULL;
        int16_t code = stele_kafka_error(native != NULL ? native->err : one->error.err);
        const char *message = code == 0 ? NULL : native != NULL ? native->message : one->error.text;
        if (all->replaces)
            whole->responses[i] = (struct kafka_alter_configs_response_responses){
                code, message, one->resource.resource_type, one->resource.resource_name};
        else
            incremental->responses[i] = (struct kafka_incremental_alter_configs_response_responses){
                code, message, one->resource.resource_type, one->resource.resource_name};
    }
    stele_kafka_respond(kafka, has_memory);
}

/* Lists. */

static const char *next_item(const char **inout_at, size_t *out_bytes)
{
    const char *item = *inout_at + strspn(*inout_at, ", ");
    *out_bytes = strcspn(item, ", ");
    *inout_at = item + *out_bytes;
    return *out_bytes > 0 ? item : NULL;
}

static bool has_item(const char *list, const char *wanted, size_t wanted_bytes)
{
    size_t bytes = 0;
    for (const char *item = next_item(&list, &bytes); item != NULL; item = next_item(&list, &bytes)) {
        if (bytes == wanted_bytes && memcmp(item, wanted, bytes) == 0)
            return true;
    }
    return false;
}

/* Adds to `out` the items of `from` that `without` lacks. */
static void add_items(char *out, const char *from, const char *without)
{
    size_t used = strlen(out), bytes = 0;
    for (const char *item = next_item(&from, &bytes); item != NULL; item = next_item(&from, &bytes)) {
        if (has_item(without, item, bytes))
            continue;
        if (used > 0)
            out[used++] = ',';
        memcpy(out + used, item, bytes);
        used += bytes;
    }
}

static bool is_list(const struct alteration *one, const char *name)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const struct stele_setting_row *row =
        stele_settings_find(rows, count, name, one->resource.resource_type == KAFKA_RESOURCE_TOPIC, NULL);
    return row != NULL && (row->type == STELE_SETTING_LIST || strstr(name, ".throttled.replicas") != NULL);
}

/* NULL: `error` is set. */
static const char *edit_list(struct kafka_call *kafka, struct alteration *one,
                             const struct kafka_incremental_alter_configs_request_configs *config)
{
    const struct stele_describe_settings_response *described = &one->describe->response.body.describe_settings;
    const char *current = "";
    if (!is_list(one, config->name)) {
        (void)stele_error_set(&one->error, STELE_INVALID_CONFIG, "%.100s is not a list: set it instead", config->name);
        return NULL;
    }
    for (size_t i = 0; i < described->setting_count; i++) {
        if (strcmp(described->settings[i].name, config->name) == 0 && described->settings[i].value != NULL)
            current = described->settings[i].value;
    }
    char *edited = stele_arena_alloc(kafka->arena, strlen(current) + strlen(config->value) + 2);
    if (edited == NULL) {
        (void)stele_error_set(&one->error, STELE_NO_MEMORY, "memory ran out");
        return NULL;
    }
    add_items(edited, current, config->config_operation == OPERATION_SUBTRACT ? config->value : "");
    if (config->config_operation == OPERATION_APPEND)
        add_items(edited, config->value, current);
    return edited;
}

/* Changes. */

static size_t add_changes(struct kafka_call *kafka, struct alteration *one, bool replaces,
                          struct stele_altered_setting *out)
{
    size_t count = 0;
    for (size_t i = 0; i < one->resource.configs_count && one->error.err == STELE_OK; i++) {
        const struct kafka_incremental_alter_configs_request_configs *config = &one->resource.configs[i];
        const char *value = config->config_operation == OPERATION_DELETE ? NULL : config->value;
        if (config->config_operation < OPERATION_SET || config->config_operation > OPERATION_SUBTRACT ||
            (value == NULL && config->config_operation != OPERATION_DELETE && !replaces))
            (void)stele_error_set(&one->error, STELE_INVALID_REQUEST, "%.100s has no value or an unknown operation",
                                  config->name);
        else if (config->config_operation >= OPERATION_APPEND)
            out[count++] = (struct stele_altered_setting){config->name, edit_list(kafka, one, config)};
        else if (!stele_kafka_is_fixed_config(config->name, value, &one->error))
            out[count++] = (struct stele_altered_setting){config->name, value};
    }
    return count;
}

/* Removes the resource's own values that the first `count` changes do not name. */
static size_t add_removals(const struct stele_describe_settings_response *described, enum stele_subject_kind kind,
                           struct stele_altered_setting *out, size_t count)
{
    enum stele_setting_origin own = kind == STELE_SUBJECT_TOPIC  ? STELE_SETTING_OF_TOPIC
                                    : kind == STELE_SUBJECT_NODE ? STELE_SETTING_OF_NODE
                                                                 : STELE_SETTING_OF_CLUSTER;
    for (size_t i = 0; i < described->setting_count; i++) {
        bool stays = described->settings[i].origin != own;
        for (size_t k = 0; k < count && !stays; k++)
            stays = strcmp(out[k].name, described->settings[i].name) == 0;
        if (!stays)
            out[count++] = (struct stele_altered_setting){described->settings[i].name, NULL};
    }
    return count;
}

static void add_alter(struct kafka_call *kafka, const struct alterations *all, struct alteration *one)
{
    static const struct stele_describe_settings_response nothing = {.setting_count = 0};
    const struct stele_describe_settings_response *described =
        one->describe != NULL ? &one->describe->response.body.describe_settings : &nothing;
    enum stele_subject_kind kind = STELE_SUBJECT_TOPIC;
    if (stele_kafka_subject_kind(one->resource.resource_type, one->resource.resource_name, &kind, &one->error) !=
        STELE_OK)
        return;
    struct stele_altered_setting *changes =
        stele_arena_array(kafka->arena, one->resource.configs_count + described->setting_count, sizeof(*changes));
    if (described->err != STELE_OK || changes == NULL) {
        (void)stele_error_set(&one->error, changes != NULL ? described->err : STELE_NO_MEMORY, "%s",
                              changes != NULL ? described->message : "memory ran out");
        return;
    }
    size_t count = add_changes(kafka, one, all->replaces, changes);
    if (all->replaces)
        count = add_removals(described, kind, changes, count);
    one->alter = one->error.err == STELE_OK ? stele_subcall_new(kafka->call, STELE_API_ALTER_SETTINGS) : NULL;
    if (one->alter != NULL)
        one->alter->request.body.alter_settings =
            (struct stele_alter_settings_request){.kind = kind,
                                                  .subject = one->resource.resource_name,
                                                  .settings = changes,
                                                  .setting_count = count,
                                                  .validate_only = all->validate_only};
}

static void alter(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct alterations *all = kafka->state;
    for (size_t i = 0; i < all->count; i++)
        add_alter(kafka, all, &all->items[i]);
    stele_subcalls_run(call, respond);
}

static void describe(struct kafka_call *kafka, struct alterations *all)
{
    for (size_t i = 0; i < all->count; i++) {
        struct alteration *one = &all->items[i];
        bool needs_values = all->replaces;
        for (size_t k = 0; k < one->resource.configs_count; k++)
            needs_values = needs_values || one->resource.configs[k].config_operation >= OPERATION_APPEND;
        if (needs_values)
            one->describe = stele_kafka_describe_resource(kafka, one->resource.resource_type,
                                                          one->resource.resource_name, &one->error);
    }
    stele_subcalls_run(kafka->call, alter);
}

/* NULL: the call has ended. */
static struct alterations *begin(struct kafka_call *kafka, size_t count, bool replaces, bool validate_only)
{
    if (!stele_kafka_check_count(kafka, count))
        return NULL;
    struct alterations *all = stele_arena_alloc(kafka->arena, sizeof(*all));
    struct alteration *items = stele_arena_array(kafka->arena, count, sizeof(*items));
    if (all == NULL || items == NULL) {
        stele_kafka_respond(kafka, false);
        return NULL;
    }
    *all = (struct alterations){.items = items, .count = count, .replaces = replaces, .validate_only = validate_only};
    kafka->state = all;
    return all;
}

void stele_kafka_incremental_alter_configs(struct kafka_call *kafka)
{
    const struct kafka_incremental_alter_configs_request *request = &kafka->request.incremental_alter_configs;
    struct alterations *all = begin(kafka, request->resources_count, false, request->validate_only);
    if (all == NULL)
        return;
    for (size_t i = 0; i < all->count; i++)
        all->items[i].resource = request->resources[i];
    describe(kafka, all);
}

void stele_kafka_alter_configs(struct kafka_call *kafka)
{
    const struct kafka_alter_configs_request *request = &kafka->request.alter_configs;
    struct alterations *all = begin(kafka, request->resources_count, true, request->validate_only);
    if (all == NULL)
        return;
    for (size_t i = 0; i < all->count; i++) {
        const struct kafka_alter_configs_request_resources *in = &request->resources[i];
        struct kafka_incremental_alter_configs_request_resources *out = &all->items[i].resource;
        out->resource_type = in->resource_type;
        out->resource_name = in->resource_name;
        if (!KAFKA_ARRAY(kafka->arena, out->configs, in->configs_count)) {
            stele_kafka_respond(kafka, false);
            return;
        }
        for (size_t k = 0; k < in->configs_count; k++)
            out->configs[k] = (struct kafka_incremental_alter_configs_request_configs){
                in->configs[k].name, OPERATION_SET, in->configs[k].value};
    }
    describe(kafka, all);
}
