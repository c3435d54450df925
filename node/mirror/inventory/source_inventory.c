/* The requests are sent one at a time, in the order of `go_on`. */
#include "node/mirror/inventory/source_inventory.h"

#include "node/mirror/source/offsets_request.h"

#include <stdio.h>
#include <string.h>

enum { ARENA_BYTES_MAX = 128 << 20, BATCH_GROUPS = 128, BATCH_TOPICS = 200 };
enum { KAFKA_RESOURCE_TOPIC = 2, KAFKA_DYNAMIC_TOPIC_CONFIG = 1 };
enum { KAFKA_RESOURCE_GROUP = 32, KAFKA_DYNAMIC_GROUP_CONFIG = 8 };

static void go_on(struct stele_source_inventory *inventory);

static struct stele_source_inventory *inventory_of(struct stele_source_call *call)
{
    return STELE_CONTAINER_OF(call, struct stele_source_inventory, call);
}

static void note_no_memory(struct stele_source_inventory *inventory)
{
    (void)stele_error_set(&inventory->error, STELE_NO_MEMORY, "out of memory");
}

static const char *keep_text(struct stele_source_inventory *inventory, const char *text)
{
    const char *kept = stele_arena_string(&inventory->arena, text, strlen(text));
    if (kept == NULL)
        note_no_memory(inventory);
    return kept;
}

/* `request` NULL: there was no memory for it. */
static void send_request(struct stele_source_inventory *inventory, struct stele_source_call call,
                         const union kafka_request *request)
{
    inventory->call = call;
    if (request != NULL && stele_source_call(inventory->task->source, &inventory->call, request) == STELE_OK)
        return;
    note_no_memory(inventory);
    stele_mirror_task_wake(inventory->task, inventory->next);
}

/* NULL: it is not compared. */
static struct stele_inventory_topic *find_topic(const struct stele_source_inventory *inventory, const char *name)
{
    const struct stele_bound_topic *bound = name != NULL ? stele_bound_topics_find(inventory->bound, name) : NULL;
    return bound != NULL ? &inventory->topics[bound - inventory->bound->items] : NULL;
}

static void note_topic_code(struct stele_source_inventory *inventory, struct stele_inventory_topic *topic, int16_t code,
                            const char *name)
{
    struct stele_error error;
    if (topic->problem != NULL)
        return;
    (void)stele_source_explain(inventory->task->source, inventory->call.api, code, name, &error);
    topic->problem = keep_text(inventory, error.text);
}

/* ACLs. */

static void acls_described(struct stele_source_call *call, const struct stele_error *error,
                           const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    const int16_t code = (int16_t)(error == NULL ? reply->response->describe_acls.error_code : 0);
    if (error != NULL)
        inventory->acls_error = *error;
    else if (code != 0 && code != STELE_SECURITY_DISABLED) /* a source without an authorizer has no ACLs */
        (void)stele_source_explain(inventory->task->source, call->api, code, "", &inventory->acls_error);
    else
        inventory->acls = reply->response->describe_acls;
    go_on(inventory);
}

static void describe_acls(struct stele_source_inventory *inventory)
{
    const union kafka_request request = {.describe_acls = {.resource_type_filter = STELE_RESOURCE_ANY,
                                                           .pattern_type_filter = STELE_PATTERN_ANY,
                                                           .operation = STELE_OPERATION_ANY,
                                                           .permission_type = STELE_PERMISSION_ANY}};
    inventory->has_asked_for_acls = true;
    send_request(inventory,
                 (struct stele_source_call){.api = STELE_SOURCE_DESCRIBE_ACLS,
                                            .broker_id = inventory->broker_id,
                                            .arena = &inventory->arena,
                                            .done = acls_described},
                 &request);
}

/* Configs. */

/* Before Kafka 3.6, one config stands for two. */
static bool stands_for(const char *name, const char *copied_name)
{
    return strcmp(name, "message.timestamp.difference.max.ms") == 0 &&
           (strcmp(copied_name, "message.timestamp.before.max.ms") == 0 ||
            strcmp(copied_name, "message.timestamp.after.max.ms") == 0);
}

static void take_configs(struct stele_source_inventory *inventory, struct stele_inventory_topic *topic,
                         const struct kafka_describe_configs_response_results *result)
{
    char others[STELE_ERROR_TEXT_BYTES] = "", shown[100];
    for (size_t i = 0; i < result->configs_count; i++) {
        const struct kafka_describe_configs_response_configs *config = &result->configs[i];
        bool is_copied = false;
        for (int at = 0; at < STELE_COPIED_CONFIGS && config->value != NULL; at++) {
            const char *name = stele_copied_config_name(at);
            if (strcmp(config->name, name) != 0 && (!stands_for(config->name, name) || topic->configs[at] != NULL))
                continue;
            topic->configs[at] = keep_text(inventory, config->value);
            is_copied = true;
        }
        const size_t bytes = strlen(others);
        if (!is_copied && config->config_source == KAFKA_DYNAMIC_TOPIC_CONFIG)
            (void)snprintf(others + bytes, sizeof(others) - bytes, "%s%s", bytes > 0 ? ", " : "",
                           stele_source_printable(config->name, shown, sizeof(shown)));
    }
    topic->other_configs = others[0] != 0 ? keep_text(inventory, others) : NULL;
    topic->has_configs = true;
}

static void configs_described(struct stele_source_call *call, const struct stele_error *error,
                              const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    if (error != NULL)
        inventory->error = *error;
    for (size_t i = 0; error == NULL && i < reply->response->describe_configs.results_count; i++) {
        const struct kafka_describe_configs_response_results *result = &reply->response->describe_configs.results[i];
        struct stele_inventory_topic *topic = find_topic(inventory, result->resource_name);
        if (topic != NULL && result->error_code != 0)
            note_topic_code(inventory, topic, result->error_code, result->resource_name);
        else if (topic != NULL)
            take_configs(inventory, topic, result);
    }
    go_on(inventory);
}

static void describe_configs(struct stele_source_inventory *inventory)
{
    struct kafka_describe_configs_request_resources resources[BATCH_TOPICS];
    size_t count = 0;
    while (inventory->next_config < inventory->bound->count && count < BATCH_TOPICS)
        resources[count++] = (struct kafka_describe_configs_request_resources){
            .resource_type = KAFKA_RESOURCE_TOPIC,
            .resource_name = inventory->bound->items[inventory->next_config++].local->topic.name};
    send_request(inventory,
                 (struct stele_source_call){.api = STELE_SOURCE_DESCRIBE_CONFIGS,
                                            .broker_id = inventory->broker_id,
                                            .done = configs_described},
                 &(union kafka_request){.describe_configs = {.resources = resources, .resources_count = count}});
}

/* The configs of groups. */

static void take_group_configs(struct stele_source_inventory *inventory,
                               const struct kafka_describe_configs_response_results *result)
{
    for (size_t i = 0; i < result->configs_count && inventory->error.err == STELE_OK; i++) {
        const struct kafka_describe_configs_response_configs *config = &result->configs[i];
        if (config->config_source != KAFKA_DYNAMIC_GROUP_CONFIG || config->value == NULL)
            continue;
        struct stele_inventory_group_config *kept = stele_arena_array(&inventory->arena, 1, sizeof(*kept));
        if (kept == NULL) {
            note_no_memory(inventory);
            return;
        }
        *kept = (struct stele_inventory_group_config){.next = inventory->group_configs,
                                                      .group_id = keep_text(inventory, result->resource_name),
                                                      .name = keep_text(inventory, config->name),
                                                      .value = keep_text(inventory, config->value)};
        inventory->group_configs = kept;
    }
}

static void note_unread_group(struct stele_source_inventory *inventory,
                              const struct kafka_describe_configs_response_results *result)
{
    struct stele_inventory_unread_group *kept = stele_arena_array(&inventory->arena, 1, sizeof(*kept));
    if (kept == NULL) {
        note_no_memory(inventory);
        return;
    }
    *kept = (struct stele_inventory_unread_group){.next = inventory->unread_groups,
                                                  .group_id = keep_text(inventory, result->resource_name),
                                                  .error_code = result->error_code};
    inventory->unread_groups = kept;
}

static void group_configs_described(struct stele_source_call *call, const struct stele_error *error,
                                    const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    if (error != NULL)
        inventory->error = *error;
    for (size_t i = 0; error == NULL && i < reply->response->describe_configs.results_count; i++) {
        const struct kafka_describe_configs_response_results *result = &reply->response->describe_configs.results[i];
        if (result->error_code == 0)
            take_group_configs(inventory, result);
        else if (result->error_code != STELE_INVALID_REQUEST) /* Kafka 3 has no group configs; no empty id has any */
            note_unread_group(inventory, result);
    }
    go_on(inventory);
}

/* Moves on to the next group whose configs are read. False: there is none. */
static bool seek_group_configs(struct stele_source_inventory *inventory)
{
    for (; inventory->next_group_config < inventory->groups.group_count; inventory->next_group_config++) {
        const struct stele_inventory_group *group = &inventory->groups.groups[inventory->next_group_config];
        if (group->count > 0 || group->is_share)
            return true;
    }
    return false;
}

static void describe_group_configs(struct stele_source_inventory *inventory)
{
    struct kafka_describe_configs_request_resources resources[BATCH_GROUPS];
    size_t count = 0;
    while (count < BATCH_GROUPS && seek_group_configs(inventory))
        resources[count++] = (struct kafka_describe_configs_request_resources){
            .resource_type = KAFKA_RESOURCE_GROUP,
            .resource_name = inventory->groups.groups[inventory->next_group_config++].id};
    send_request(inventory,
                 (struct stele_source_call){.api = STELE_SOURCE_DESCRIBE_CONFIGS,
                                            .broker_id = inventory->broker_id,
                                            .done = group_configs_described},
                 &(union kafka_request){.describe_configs = {.resources = resources, .resources_count = count}});
}

/* The first and last offsets: two requests for each broker. */

static void take_listed(struct stele_source_inventory *inventory,
                        const struct kafka_list_offsets_response_topics *listed)
{
    struct stele_inventory_topic *topic = find_topic(inventory, listed->name);
    for (size_t i = 0; topic != NULL && i < listed->partitions_count; i++) {
        const struct stele_bound_topic *bound = &inventory->bound->items[topic - inventory->topics];
        const struct kafka_list_offsets_response_partitions *in = &listed->partitions[i];
        if (in->partition_index < 0 || (size_t)in->partition_index >= bound->local->topic.partition_count)
            continue;
        struct stele_inventory_log *log = &inventory->logs[bound->first + (size_t)in->partition_index];
        if (in->error_code != 0)
            note_topic_code(inventory, topic, in->error_code, listed->name);
        else
            *(inventory->next_listing % 2 == 1 ? &log->start_offset : &log->end_offset) = in->offset;
    }
}

static void offsets_listed(struct stele_source_call *call, const struct stele_error *error,
                           const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    for (size_t i = 0; error == NULL && i < reply->response->list_offsets.topics_count; i++)
        take_listed(inventory, &reply->response->list_offsets.topics[i]);
    if (error != NULL) /* the partitions of this broker stay unknown */
        inventory->next_listing += inventory->next_listing % 2;
    else if (inventory->next_listing % 2 == 0 && inventory->responder_count < STELE_INVENTORY_RESPONDERS)
        inventory->responder_ids[inventory->responder_count++] = call->broker_id;
    go_on(inventory);
}

static bool is_compared(void *inventory, const struct kafka_metadata_response_topics *remote)
{
    const struct stele_inventory_topic *topic = find_topic(inventory, remote->name);
    return topic != NULL && topic->remote == remote;
}

static void list_offsets(struct stele_source_inventory *inventory)
{
    const int32_t broker_id = inventory->metadata.brokers[inventory->next_listing / 2].node_id;
    const int64_t timestamp = inventory->next_listing++ % 2 == 0 ? STELE_SOURCE_EARLIEST : STELE_SOURCE_LATEST;
    struct stele_offsets_request list;
    const bool has_memory = stele_offsets_request_led(&list, &inventory->request_arena, &inventory->metadata, broker_id,
                                                      timestamp, is_compared, inventory);
    send_request(
        inventory,
        (struct stele_source_call){.api = STELE_SOURCE_LIST_OFFSETS, .broker_id = broker_id, .done = offsets_listed},
        has_memory ? &list.request : NULL);
}

/* Groups: each broker lists those that it coordinates, and is then asked for their offsets. */

static void note_group_code(struct stele_source_inventory *inventory, int16_t code, const char *group_id)
{
    struct stele_error error;
    (void)stele_source_explain(inventory->task->source, inventory->call.api, code, group_id != NULL ? group_id : "",
                               &error);
    stele_offset_inventory_fail(&inventory->groups, &error, group_id);
}

/* Among the groups whose offsets were requested last. */
static bool is_share_group(const struct stele_source_inventory *inventory, const char *group_id)
{
    for (size_t i = inventory->next_group - inventory->requested_groups; i < inventory->next_group; i++) {
        if (strcmp(inventory->listed.groups[i].group_id, group_id) == 0)
            return strcmp(inventory->listed.groups[i].protocol_type, "share") == 0;
    }
    return false;
}

static void take_group(struct stele_source_inventory *inventory, const struct kafka_offset_fetch_response_groups *group)
{
    if (group->error_code != 0 && group->error_code != STELE_GROUP_ID_NOT_FOUND) /* deleted, or a share group */
        note_group_code(inventory, group->error_code, group->group_id);
    stele_offset_inventory_add_group(&inventory->groups, group->group_id, false);
    if (inventory->groups.error.err == STELE_OK && group->topics_count == 0)
        inventory->groups.groups[inventory->groups.group_count - 1].is_share =
            is_share_group(inventory, group->group_id);
    for (size_t i = 0; i < group->topics_count; i++) {
        const struct kafka_offset_fetch_response_groups_topics *topic = &group->topics[i];
        for (size_t k = 0; k < topic->partitions_count && find_topic(inventory, topic->name) != NULL; k++) {
            const struct kafka_offset_fetch_response_groups_topics_partitions *in = &topic->partitions[k];
            if (in->error_code == 0)
                stele_offset_inventory_add(&inventory->groups, topic->name, in->partition_index, in->committed_offset,
                                           in->metadata);
            else if (in->error_code != STELE_UNKNOWN_TOPIC_OR_PARTITION)
                note_group_code(inventory, in->error_code, group->group_id);
        }
    }
}

static void offsets_fetched(struct stele_source_call *call, const struct stele_error *error,
                            const struct stele_source_reply *reply)
{
    static const struct stele_error incomplete = {.err = STELE_MALFORMED,
                                                  .text = "its OffsetFetch response does not have every group"};
    struct stele_source_inventory *inventory = inventory_of(call);
    if (error == NULL && reply->response->offset_fetch.groups_count != inventory->requested_groups)
        error = &incomplete;
    if (error != NULL)
        stele_offset_inventory_fail(&inventory->groups, error, NULL);
    for (size_t i = 0; error == NULL && i < inventory->requested_groups; i++)
        take_group(inventory, &reply->response->offset_fetch.groups[i]);
    go_on(inventory);
}

static void fetch_offsets(struct stele_source_inventory *inventory)
{
    struct kafka_offset_fetch_request_groups groups[BATCH_GROUPS];
    size_t count = 0;
    while (inventory->next_group < inventory->listed.groups_count && count < BATCH_GROUPS)
        groups[count++] = (struct kafka_offset_fetch_request_groups){
            .group_id = inventory->listed.groups[inventory->next_group++].group_id, .member_epoch = -1};
    inventory->requested_groups = count;
    send_request(inventory,
                 (struct stele_source_call){
                     .api = STELE_SOURCE_OFFSET_FETCH, .broker_id = inventory->call.broker_id, .done = offsets_fetched},
                 &(union kafka_request){.offset_fetch = {.groups = groups, .groups_count = count}});
}

static void groups_listed(struct stele_source_call *call, const struct stele_error *error,
                          const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    if (error != NULL)
        stele_offset_inventory_fail(&inventory->groups, error, NULL);
    else if (reply->response->list_groups.error_code != 0)
        note_group_code(inventory, reply->response->list_groups.error_code, NULL);
    else
        inventory->listed = reply->response->list_groups;
    go_on(inventory);
}

static void list_groups(struct stele_source_inventory *inventory)
{
    union kafka_request request;
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_LIST_GROUPS)->request, &request);
    stele_arena_reset(&inventory->list_arena);
    inventory->listed.groups_count = inventory->next_group = 0;
    send_request(inventory,
                 (struct stele_source_call){.api = STELE_SOURCE_LIST_GROUPS,
                                            .broker_id = inventory->metadata.brokers[inventory->next_broker++].node_id,
                                            .arena = &inventory->list_arena,
                                            .done = groups_listed},
                 &request);
}

/* No broker lists the groups of a partition without a leader. */
static void check_coordinators(struct stele_source_inventory *inventory,
                               const struct kafka_metadata_response_topics *topic)
{
    struct stele_error error;
    for (size_t i = 0; i < topic->partitions_count; i++) {
        size_t at = 0;
        while (at < inventory->metadata.brokers_count &&
               inventory->metadata.brokers[at].node_id != topic->partitions[i].leader_id)
            at++;
        inventory->coordinators_digest += (uint64_t)topic->partitions[i].leader_epoch; /* epochs only rise */
        if (at < inventory->metadata.brokers_count)
            continue;
        (void)stele_error_set(&error, STELE_COORDINATOR_NOT_AVAILABLE, "its %s-%d has no leader", topic->name,
                              (int)topic->partitions[i].partition_index);
        stele_offset_inventory_fail(&inventory->groups, &error, NULL);
    }
}

/* The order of the requests. */

static void go_on(struct stele_source_inventory *inventory)
{
    const bool reads_groups = inventory->reads_groups && inventory->groups.error.err == STELE_OK;
    stele_arena_reset(&inventory->request_arena);
    if (inventory->error.err != STELE_OK) {
        stele_mirror_task_wake(inventory->task, inventory->next);
    } else if (reads_groups && inventory->next_group < inventory->listed.groups_count) {
        fetch_offsets(inventory);
    } else if (reads_groups && inventory->next_broker < inventory->metadata.brokers_count) {
        list_groups(inventory);
    } else if (inventory->next_listing < 2 * inventory->metadata.brokers_count) {
        list_offsets(inventory);
    } else if (inventory->reads_configs && inventory->next_config < inventory->bound->count) {
        describe_configs(inventory);
    } else if (inventory->reads_configs && reads_groups && seek_group_configs(inventory)) {
        describe_group_configs(inventory);
    } else if (inventory->reads_acls && !inventory->has_asked_for_acls) {
        describe_acls(inventory);
    } else {
        stele_offset_inventory_sort(&inventory->groups);
        stele_mirror_task_wake(inventory->task, inventory->next);
    }
}

static void take_metadata(struct stele_source_inventory *inventory)
{
    for (size_t i = 0; i < inventory->metadata.topics_count; i++) {
        const struct kafka_metadata_response_topics *remote = &inventory->metadata.topics[i];
        struct stele_inventory_topic *topic = find_topic(inventory, remote->name);
        if (remote->name != NULL && strcmp(remote->name, STELE_OFFSETS_TOPIC_NAME) == 0)
            check_coordinators(inventory, remote);
        if (topic != NULL && remote->error_code != 0)
            note_topic_code(inventory, topic, remote->error_code, remote->name);
        else if (topic != NULL &&
                 stele_uuid_equal(&remote->topic_id,
                                  &inventory->bound->items[topic - inventory->topics].local->binding->source_topic_id))
            topic->remote = remote;
    }
    if (inventory->metadata.brokers_count == 0 || inventory->metadata.brokers_count > STELE_SOURCE_BROKERS_MAX)
        (void)stele_error_set(&inventory->error, STELE_BROKER_NOT_AVAILABLE, "it lists %zu brokers",
                              inventory->metadata.brokers_count);
}

static void described(struct stele_source_call *call, const struct stele_error *error,
                      const struct stele_source_reply *reply)
{
    struct stele_source_inventory *inventory = inventory_of(call);
    if (error != NULL) {
        inventory->error = *error;
    } else {
        inventory->metadata = reply->response->metadata;
        take_metadata(inventory);
    }
    go_on(inventory);
}

void stele_source_inventory_begin(struct stele_source_inventory *inventory)
{
    const struct stele_bound_topics *bound = inventory->bound;
    struct stele_mem *mem = inventory->task->shard->env->mem;
    stele_arena_init(&inventory->arena, mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_arena_init(&inventory->list_arena, mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_arena_init(&inventory->request_arena, mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_offset_inventory_init(&inventory->groups, mem, bound);
    inventory->topics = stele_arena_array(&inventory->arena, bound->count, sizeof(*inventory->topics));
    inventory->logs = stele_arena_array(&inventory->arena, bound->partition_count, sizeof(*inventory->logs));
    for (size_t i = 0; inventory->logs != NULL && i < bound->partition_count; i++)
        inventory->logs[i] = (struct stele_inventory_log){.start_offset = -1, .end_offset = -1};
    const union kafka_request all_topics = {.metadata.topics = NULL};
    send_request(inventory,
                 (struct stele_source_call){.api = STELE_SOURCE_METADATA,
                                            .broker_id = inventory->broker_id,
                                            .arena = &inventory->arena,
                                            .done = described},
                 inventory->topics != NULL && inventory->logs != NULL ? &all_topics : NULL);
}

void stele_source_inventory_give_up(struct stele_source_inventory *inventory)
{
    stele_source_cancel(&inventory->call);
    (void)stele_error_set(&inventory->error, STELE_REQUEST_TIMED_OUT, "it did not respond in time");
}

void stele_source_inventory_deinit(struct stele_source_inventory *inventory)
{
    if (inventory->task == NULL)
        return;
    stele_source_cancel(&inventory->call);
    stele_offset_inventory_deinit(&inventory->groups);
    stele_arena_deinit(&inventory->arena);
    stele_arena_deinit(&inventory->list_arena);
    stele_arena_deinit(&inventory->request_arena);
    *inventory = (struct stele_source_inventory){.task = NULL};
}
