/* The rule of every native API. proto/api.def has the simple rules, and GUARD(stem) there is guard_<stem> here. A rule
 * returns whether the handler may run. If not, it has filled in the response or set `close_why`. */
#include "base/guard.h"
#include "node/access/access_filters.h"
#include "node/net/session.h"

#include <string.h>

static enum stele_err require_cluster(struct stele_server_call *call, enum stele_operation operation,
                                      const char **out_message)
{
    return stele_access_require(call, operation, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE, out_message);
}

static bool allows_cluster(struct stele_server_call *call, enum stele_operation operation)
{
    return stele_access_allows(call, operation, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE);
}

/* Fails the whole request unless the right is there. The response of `stem` has `err` and `message`. */
#define REQUIRE(stem, operation, type, name)                                                                           \
    ((call->response.body.stem.err = stele_access_require(call, STELE_OPERATION_##operation, STELE_RESOURCE_##type,    \
                                                          (name), &call->response.body.stem.message)) == STELE_OK)
#define REQUIRE_CLUSTER(stem, operation) REQUIRE(stem, operation, CLUSTER, STELE_CLUSTER_RESOURCE)
#define REQUIRE_GROUP(stem, operation) REQUIRE(stem, operation, GROUP, call->request.body.stem.group_id)
#define REQUIRE_TXN(stem, operation)                                                                                   \
    REQUIRE(stem, operation, TRANSACTIONAL_ID, call->request.body.stem.transactional_id)

static bool close_connection(struct stele_server_call *call, const char *why)
{
    call->close_why = why;
    call->has_no_answer = true;
    return false;
}

static bool with_filter(struct stele_server_call *call, void (*filter)(struct stele_server_call *call))
{
    call->access->filter = filter;
    return true;
}

/* Nodes. The responses between nodes feed state machines that know no denial, so the connection is closed instead. The
 * node's next Hello is told why. */

static bool require_cluster_action(struct stele_server_call *call)
{
    return require_cluster(call, STELE_OPERATION_CLUSTER_ACTION, NULL) == STELE_OK ||
           close_connection(call, "an inter-broker request without ClusterAction");
}

static bool guard_hello(struct stele_server_call *call)
{
    if (call->request.body.hello.role != STELE_ROLE_NODE || REQUIRE_CLUSTER(hello, CLUSTER_ACTION))
        return true;
    call->access->is_undecided = false; /* a node retries after any error */
    call->response.body.hello.node_id = STELE_NO_NODE;
    call->close_why = "it claimed to be a node without ClusterAction";
    return false;
}

/* A node acts for the principal that it names, or else for itself, and may then do everything. */
static bool take_forwarded(struct stele_server_call *call)
{
    const struct stele_request_header *header = &call->request.header;
    struct stele_access *access = call->access;
    if (!require_cluster_action(call))
        return false;
    access->is_super_user = true;
    if (header->forwarded_principal == NULL)
        return true;
    access->host = header->forwarded_host != NULL ? header->forwarded_host : "";
    if (STELE_GUARD(947))
        access->groups = (struct stele_principals){header->forwarded_groups, header->forwarded_group_count};
    if (header->forwarded_kafka_principal != NULL)
        stele_access_set_principal(call, header->forwarded_kafka_principal, header->forwarded_principal);
    else
        stele_access_set_principal(call, header->forwarded_principal, NULL);
    return true;
}

/* Items. A refused item is blanked, so its handler treats it as a topic that does not exist, whether or not it does. */

static bool reserve_items(struct stele_server_call *call, size_t count)
{
    struct stele_access *access = call->access;
    if (access->items == NULL)
        access->items = stele_arena_array(&call->arena, count, sizeof(*access->items));
    return access->items != NULL || close_connection(call, "out of memory");
}

/* `first` is the id in the first of `count` items, which are `item_bytes` apart. */
static bool check_ids(struct stele_server_call *call, enum stele_operation operation, const void *first, size_t count,
                      size_t item_bytes)
{
    struct stele_refused_item item = {.err = STELE_OK};
    const char *denial = NULL;
    for (size_t i = 0; i < count; i++) {
        struct stele_uuid *id = stele_access_writable((const uint8_t *)first + i * item_bytes);
        if (i == 0 || !stele_uuid_equal(id, &item.topic_id))
            item = (struct stele_refused_item){.err = stele_access_require_id(call, operation, id), .topic_id = *id};
        if (item.err == STELE_OK)
            continue;
        if (!reserve_items(call, count))
            return false;
        if (item.err == STELE_TOPIC_AUTHORIZATION_FAILED) {
            denial = denial != NULL ? denial : stele_access_message(call, operation, STELE_RESOURCE_TOPIC, NULL);
            item.message = denial;
        }
        call->access->items[i] = item;
        *id = (struct stele_uuid){.bytes = {0}};
    }
    return true;
}

/* The same for names. No topic has the empty name. Only the first texts name the topic, which bounds their memory. */
static bool check_names(struct stele_server_call *call, enum stele_operation operation, const void *first, size_t count,
                        size_t item_bytes)
{
    enum { TEXTS_MAX = 100 };
    struct stele_refused_item item = {.name = ""};
    int texts = 0;
    for (size_t i = 0; i < count; i++) {
        const char **name = stele_access_writable((const uint8_t *)first + i * item_bytes);
        if (*name != item.name && strcmp(*name, item.name) != 0) {
            item = (struct stele_refused_item){.name = *name, .message = ""};
            if (item.name[0] != 0)
                item.err = stele_access_require(call, operation, STELE_RESOURCE_TOPIC, item.name,
                                                texts < TEXTS_MAX ? &item.message : NULL);
            texts += item.err != STELE_OK;
        }
        if (item.err == STELE_OK)
            continue;
        if (!reserve_items(call, count))
            return false;
        call->access->items[i] = item;
        *name = "";
    }
    return true;
}

/* An API whose `partitions` begin with a topic id. */
#define CHECK_IDS(stem, operation)                                                                                     \
    (check_ids(call, (operation), call->request.body.stem.partitions, call->request.body.stem.partition_count,         \
               sizeof(*call->request.body.stem.partitions)) &&                                                         \
     with_filter(call, stele_filter_##stem))
#define DEFINE_GUARD_OF_IDS(stem, operation, item)                                                                     \
    _Static_assert(offsetof(struct stele_##item, topic_id) == 0, "check_ids reads the first field");                   \
    static bool guard_##stem(struct stele_server_call *call)                                                           \
    {                                                                                                                  \
        return CHECK_IDS(stem, STELE_OPERATION_##operation);                                                           \
    }

/* An API whose `partitions` begin with a topic name. */
#define CHECK_NAMES(stem, operation)                                                                                   \
    check_names(call, STELE_OPERATION_##operation, call->request.body.stem.partitions,                                 \
                call->request.body.stem.partition_count, sizeof(*call->request.body.stem.partitions))
_Static_assert(offsetof(struct stele_fetch_partition, topic_id) == 0 &&
                   offsetof(struct stele_produce_partition, topic_id) == 0 &&
                   offsetof(struct stele_offset_lag_partition, topic_id) == 0 &&
                   offsetof(struct stele_commit_partition, topic) == 0 &&
                   offsetof(struct stele_group_partition, topic) == 0,
               "check_ids and check_names read the first field");

/* Topics. */

DEFINE_GUARD_OF_IDS(list_offsets, DESCRIBE, list_offsets_partition)
DEFINE_GUARD_OF_IDS(delete_records, DELETE, delete_records_partition)
DEFINE_GUARD_OF_IDS(describe_log, DESCRIBE, describe_log_partition)

static bool guard_offset_lag(struct stele_server_call *call)
{
    struct stele_offset_lag_request *request = &call->request.body.offset_lag;
    if (request->share_group_id != NULL && stele_access_require(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP,
                                                                request->share_group_id, NULL) != STELE_OK)
        request->share_group_id = NULL;
    return CHECK_IDS(offset_lag, STELE_OPERATION_DESCRIBE);
}

static bool guard_produce(struct stele_server_call *call)
{
    const struct stele_produce_request *request = &call->request.body.produce;
    struct stele_refused_item item = {.err = STELE_OK};
    if (request->transactional_id != NULL)
        item.err = stele_access_require(call, STELE_OPERATION_WRITE, STELE_RESOURCE_TRANSACTIONAL_ID,
                                        request->transactional_id, &item.message);
    if (item.err == STELE_OK)
        return CHECK_IDS(produce, STELE_OPERATION_WRITE);
    if (!reserve_items(call, request->partition_count))
        return false;
    for (size_t i = 0; i < request->partition_count; i++) {
        struct stele_uuid *id = stele_access_writable(&request->partitions[i].topic_id);
        item.topic_id = *id;
        call->access->items[i] = item;
        *id = (struct stele_uuid){.bytes = {0}};
    }
    return with_filter(call, stele_filter_produce);
}

static bool guard_fetch(struct stele_server_call *call)
{
    const struct stele_fetch_request *request = &call->request.body.fetch;
    if (request->replica_id >= 0 || request->replica_id == STELE_REPAIRING_NODE || stele_is_metadata_fetch(request))
        return require_cluster_action(call);
    return CHECK_IDS(fetch, stele_access_fetch_operation(request));
}

static bool guard_metadata(struct stele_server_call *call)
{
    const struct stele_metadata_request *request = &call->request.body.metadata;
    const size_t count = request->all_topics ? 0 : request->topic_count;
    const bool creates = count > 0 && request->allow_auto_topic_creation;
    if (!check_names(call, STELE_OPERATION_DESCRIBE, request->topics, count, sizeof(*request->topics)) ||
        (creates && !reserve_items(call, count)))
        return false;
    const bool may_create_all = creates && allows_cluster(call, STELE_OPERATION_CREATE);
    for (size_t i = 0; creates && i < count; i++)
        call->access->items[i].may_create =
            call->access->items[i].err == STELE_OK &&
            (may_create_all ||
             stele_access_allows(call, STELE_OPERATION_CREATE, STELE_RESOURCE_TOPIC, request->topics[i]));
    return with_filter(call, stele_filter_metadata);
}

static bool guard_describe_topic(struct stele_server_call *call)
{
    const struct stele_describe_topic_request *request = &call->request.body.describe_topic;
    return check_names(call, STELE_OPERATION_DESCRIBE, request->topics, request->all_topics ? 0 : request->topic_count,
                       sizeof(*request->topics)) &&
           with_filter(call, stele_filter_describe_topic);
}

static bool guard_create_topic(struct stele_server_call *call)
{
    const struct stele_create_topic_request *request = &call->request.body.create_topic;
    if (request->is_internal != 0)
        return REQUIRE_CLUSTER(create_topic, CLUSTER_ACTION);
    return allows_cluster(call, STELE_OPERATION_CREATE) || REQUIRE(create_topic, CREATE, TOPIC, request->name);
}

static bool guard_delete_topic(struct stele_server_call *call)
{
    const struct stele_delete_topic_request *request = &call->request.body.delete_topic;
    struct stele_delete_topic_response *response = &call->response.body.delete_topic;
    if (allows_cluster(call, STELE_OPERATION_DELETE))
        return true;
    if (request->name[0] != 0 || stele_uuid_is_zero(&request->topic_id))
        return REQUIRE(delete_topic, DELETE, TOPIC, request->name);
    response->err = stele_access_require_id(call, STELE_OPERATION_DELETE, &request->topic_id);
    if (response->err == STELE_TOPIC_AUTHORIZATION_FAILED)
        response->message = stele_access_message(call, STELE_OPERATION_DELETE, STELE_RESOURCE_TOPIC, NULL);
    return response->err == STELE_OK;
}

static bool guard_create_partitions(struct stele_server_call *call)
{
    return REQUIRE(create_partitions, ALTER, TOPIC, call->request.body.create_partitions.name);
}

static bool guard_init_producer_id(struct stele_server_call *call)
{
    struct stele_init_producer_id_response *response = &call->response.body.init_producer_id;
    if (call->request.body.init_producer_id.wants_block && STELE_GUARD(1538))
        return require_cluster_action(call);
    if (stele_access_allows_any_topic(call, STELE_OPERATION_WRITE))
        return true;
    enum stele_err err = require_cluster(call, STELE_OPERATION_IDEMPOTENT_WRITE, NULL);
    if (err != STELE_OK)
        *response = (struct stele_init_producer_id_response){
            .err = err,
            .message = stele_access_message(call, STELE_OPERATION_WRITE, STELE_RESOURCE_TOPIC, NULL),
            .producer_id = -1,
            .producer_epoch = -1};
    return err == STELE_OK;
}

/* Transactions. */

DEFINE_GUARD_OF_IDS(describe_producers, READ, txn_partition)

static bool guard_init_transactions(struct stele_server_call *call)
{
    call->response.body.init_transactions =
        (struct stele_init_transactions_response){.producer_id = -1, .producer_epoch = -1};
    return REQUIRE_TXN(init_transactions, WRITE);
}

/* Results for a request whose handler does not run. NULL: the call has failed. */
static struct stele_group_partition_result *new_results(struct stele_server_call *call, size_t count)
{
    struct stele_group_partition_result *results = stele_arena_array(&call->arena, count, sizeof(*results));
    if (results == NULL)
        (void)close_connection(call, "out of memory");
    return results;
}

static struct stele_group_partition_result result_of(const struct stele_refused_item *item, const char *topic,
                                                     int32_t partition)
{
    if (item->err == STELE_OK)
        return (struct stele_group_partition_result){
            .err = STELE_OPERATION_NOT_ATTEMPTED, .message = "", .topic = topic, .partition = partition};
    return (struct stele_group_partition_result){
        .err = item->err, .message = item->message, .topic = item->name, .partition = partition};
}

/* If one partition is denied, none is added. */
static bool guard_add_partitions_to_txn(struct stele_server_call *call)
{
    const struct stele_add_partitions_to_txn_request *request = &call->request.body.add_partitions_to_txn;
    if (!REQUIRE_TXN(add_partitions_to_txn, WRITE) ||
        (request->group_id != NULL && !REQUIRE_GROUP(add_partitions_to_txn, READ)) ||
        !CHECK_NAMES(add_partitions_to_txn, WRITE))
        return false;
    if (call->access->items == NULL)
        return true;
    struct stele_group_partition_result *results = new_results(call, request->partition_count);
    if (results == NULL)
        return false;
    for (size_t i = 0; i < request->partition_count; i++)
        results[i] = result_of(&call->access->items[i], request->partitions[i].topic, request->partitions[i].partition);
    call->response.body.add_partitions_to_txn =
        (struct stele_add_partitions_to_txn_response){.err = STELE_OPERATION_NOT_ATTEMPTED,
                                                      .message = "a topic is denied, so no partition was added",
                                                      .results = results,
                                                      .result_count = request->partition_count};
    return false;
}

static bool guard_end_txn(struct stele_server_call *call)
{
    call->response.body.end_txn = (struct stele_end_txn_response){.producer_id = -1, .producer_epoch = -1};
    return REQUIRE_TXN(end_txn, WRITE);
}

/* If every partition is denied, the handler does not run, because it would begin a transaction. */
static bool guard_txn_offset_commit(struct stele_server_call *call)
{
    const struct stele_txn_offset_commit_request *request = &call->request.body.txn_offset_commit;
    if (!REQUIRE_TXN(txn_offset_commit, WRITE) || !REQUIRE_GROUP(txn_offset_commit, READ) ||
        !CHECK_NAMES(txn_offset_commit, READ))
        return false;
    const struct stele_refused_item *items = call->access->items;
    bool is_all_denied = items != NULL;
    for (size_t i = 0; is_all_denied && i < request->partition_count; i++)
        is_all_denied = items[i].err != STELE_OK;
    if (!is_all_denied)
        return with_filter(call, stele_filter_txn_offset_commit);
    struct stele_group_partition_result *results = new_results(call, request->partition_count);
    if (results == NULL)
        return false;
    for (size_t i = 0; i < request->partition_count; i++)
        results[i] = result_of(&items[i], "", request->partitions[i].partition);
    call->response.body.txn_offset_commit = (struct stele_txn_offset_commit_response){
        .message = "", .results = results, .result_count = request->partition_count};
    return false;
}

static bool guard_describe_transaction(struct stele_server_call *call)
{
    call->response.body.describe_transaction = (struct stele_describe_transaction_response){
        .producer_id = -1, .producer_epoch = -1, .start_time_ms = -1, .open_ms = -1};
    return REQUIRE_TXN(describe_transaction, DESCRIBE) && with_filter(call, stele_filter_describe_transaction);
}

static bool guard_list_transactions(struct stele_server_call *call)
{
    return with_filter(call, stele_filter_list_transactions);
}

static bool guard_abort_hanging_txn(struct stele_server_call *call)
{
    return allows_cluster(call, STELE_OPERATION_CLUSTER_ACTION) || REQUIRE_CLUSTER(abort_hanging_txn, ALTER);
}

/* Groups. */

static bool guard_find_coordinator(struct stele_server_call *call)
{
    struct stele_find_coordinator_response *response = &call->response.body.find_coordinator;
    *response = (struct stele_find_coordinator_response){.node_id = STELE_NO_NODE, .host = "", .partition = -1};
    if (call->request.body.find_coordinator.transactional_id != NULL)
        return REQUIRE_TXN(find_coordinator, DESCRIBE);
    return REQUIRE_GROUP(find_coordinator, DESCRIBE);
}

static bool guard_group_heartbeat(struct stele_server_call *call)
{
    const struct stele_group_heartbeat_request *request = &call->request.body.group_heartbeat;
    bool is_allowed = REQUIRE_GROUP(group_heartbeat, READ);
    for (size_t i = 0;
         is_allowed && request->has_subscription && request->member_epoch >= 0 && i < request->topic_count; i++)
        is_allowed = REQUIRE(group_heartbeat, DESCRIBE, TOPIC, request->topics[i]);
    return is_allowed;
}

static bool guard_offset_commit(struct stele_server_call *call)
{
    if (call->request.body.offset_commit.is_mirrored != 0 && !REQUIRE_CLUSTER(offset_commit, CLUSTER_ACTION))
        return false;
    return REQUIRE_GROUP(offset_commit, READ) && CHECK_NAMES(offset_commit, READ) &&
           with_filter(call, stele_filter_offset_commit);
}

static bool guard_offset_fetch(struct stele_server_call *call)
{
    return REQUIRE_GROUP(offset_fetch, DESCRIBE) &&
           (call->request.body.offset_fetch.all_partitions || CHECK_NAMES(offset_fetch, DESCRIBE)) &&
           with_filter(call, stele_filter_offset_fetch);
}

static bool guard_offset_delete(struct stele_server_call *call)
{
    return REQUIRE_GROUP(offset_delete, DELETE) && CHECK_NAMES(offset_delete, READ) &&
           with_filter(call, stele_filter_offset_delete);
}

static bool guard_delete_group(struct stele_server_call *call)
{
    return REQUIRE_GROUP(delete_group, DELETE);
}

static bool guard_list_groups(struct stele_server_call *call)
{
    return with_filter(call, stele_filter_list_groups);
}

static bool guard_describe_group(struct stele_server_call *call)
{
    return REQUIRE_GROUP(describe_group, DESCRIBE) && with_filter(call, stele_filter_describe_group);
}

/* The handler checks the topics, because a share session has more than its request names. */
static bool guard_share_fetch(struct stele_server_call *call)
{
    return REQUIRE_GROUP(share_fetch, READ);
}

static bool guard_share_acknowledge(struct stele_server_call *call)
{
    return REQUIRE_GROUP(share_acknowledge, READ);
}

/* Settings and nodes. */

static bool guard_describe_settings(struct stele_server_call *call)
{
    const struct stele_describe_settings_request *request = &call->request.body.describe_settings;
    if (request->kind == STELE_SUBJECT_TOPIC)
        return REQUIRE(describe_settings, DESCRIBE_CONFIGS, TOPIC, request->subject);
    if (request->kind == STELE_SUBJECT_GROUP)
        return REQUIRE(describe_settings, DESCRIBE_CONFIGS, GROUP, request->subject);
    return REQUIRE_CLUSTER(describe_settings, DESCRIBE_CONFIGS) && with_filter(call, stele_filter_describe_settings);
}

static bool guard_alter_settings(struct stele_server_call *call)
{
    const struct stele_alter_settings_request *request = &call->request.body.alter_settings;
    if (request->kind == STELE_SUBJECT_TOPIC)
        return REQUIRE(alter_settings, ALTER_CONFIGS, TOPIC, request->subject);
    if (request->kind == STELE_SUBJECT_GROUP)
        return REQUIRE(alter_settings, ALTER_CONFIGS, GROUP, request->subject);
    return REQUIRE_CLUSTER(alter_settings, ALTER_CONFIGS) && with_filter(call, stele_filter_alter_settings);
}

static bool guard_describe_log_dirs(struct stele_server_call *call)
{
    return REQUIRE_CLUSTER(describe_log_dirs, DESCRIBE) && with_filter(call, stele_filter_describe_log_dirs);
}

static bool guard_replica_health(struct stele_server_call *call)
{
    return REQUIRE_CLUSTER(replica_health, DESCRIBE) && with_filter(call, stele_filter_replica_health);
}

static bool guard_node_status(struct stele_server_call *call)
{
    return REQUIRE_CLUSTER(node_status, DESCRIBE) && with_filter(call, stele_filter_node_status);
}

static bool guard_alter_log_dirs(struct stele_server_call *call)
{
    const struct stele_alter_log_dirs_request *request = &call->request.body.alter_log_dirs;
    const char *message = NULL;
    enum stele_err err = require_cluster(call, STELE_OPERATION_ALTER, &message);
    if (err == STELE_OK)
        return true;
    struct stele_alter_log_dirs_result *results =
        stele_arena_array(&call->arena, request->replica_count, sizeof(*results));
    if (results == NULL)
        return close_connection(call, "out of memory");
    for (size_t i = 0; i < request->replica_count; i++)
        results[i] = (struct stele_alter_log_dirs_result){.err = err,
                                                          .message = message,
                                                          .topic = request->replicas[i].topic,
                                                          .partition = request->replicas[i].partition};
    call->response.body.alter_log_dirs =
        (struct stele_alter_log_dirs_response){.results = results, .result_count = request->replica_count};
    return false;
}

/* Mirrors. A user with Alter on the cluster can read the source, and could grant itself any right. Its listings are
 * complete, because it verifies and promotes by them. */

static bool guard_describe_mirrors(struct stele_server_call *call)
{
    return REQUIRE_CLUSTER(describe_mirrors, DESCRIBE) &&
           (allows_cluster(call, STELE_OPERATION_ALTER) || with_filter(call, stele_filter_describe_mirrors));
}

static bool guard_mirror_progress(struct stele_server_call *call)
{
    return REQUIRE_CLUSTER(mirror_progress, DESCRIBE) &&
           (allows_cluster(call, STELE_OPERATION_ALTER) || with_filter(call, stele_filter_mirror_progress));
}

/* The table. */

#define RULE_OPEN true
#define RULE_PEER require_cluster_action(call)
#define RULE_CLUSTER(operation)                                                                                        \
    (response->err = require_cluster(call, STELE_OPERATION_##operation, &response->message)) == STELE_OK
#define RULE_GUARD(stem) guard_##stem(call)

static bool apply_rule(struct stele_server_call *call)
{
    switch (call->request.header.api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, ...)                                                \
    case STELE_API_##name: {                                                                                           \
        struct stele_##stem##_response *response = &call->response.body.stem;                                          \
        (void)response;                                                                                                \
        return RULE_##rule;                                                                                            \
    }
#include "proto/api.def"
#undef STELE_API
    }
    return close_connection(call, "unsupported API");
}

bool stele_access_guard(struct stele_server_call *call)
{
    if (!stele_access_begin(call))
        return false;
    const bool is_of_node = call->session->is_of_node || call->request.header.forwarded_principal != NULL;
    if ((!is_of_node || take_forwarded(call)) && (call->access->is_super_user || apply_rule(call)))
        return true;
    stele_server_call_done(call);
    return false;
}
