/* A small Kafka request cannot make a node hold much memory, whatever it names and however often, and a request
 * for everything in a cluster holds memory in proportion to its bytes and those of its response. */
#include "node/kafka/kafka_configs.h"
#include "node/test/node_world_kafka.h"

#include <stdio.h>
#include <string.h>

enum { COUNT = 4000, PARTITIONS = 100, FIXED_BYTES = 512 << 10, TIMES_FRAME = 160 };

/* "t" is a topic, a group with large commit metadata, a transactional id, and a resource with configs. */
enum shape {
    SAME_NAME,       /* "t", COUNT times */
    SHORT_NAMES,     /* COUNT names of two bytes that do not exist and are no legal topic names */
    SAME_PARTITION,  /* t-0, COUNT times */
    MANY_PARTITIONS, /* COUNT partitions of "t" */
    LONGEST_NAME,    /* COUNT partitions of a name of 249 bytes */
    OVERLONG_NAME,   /* COUNT partitions of a name of 20,000 bytes */
    SHAPE_COUNT
};

static struct node_world *world;
static const char *names[COUNT];
static int32_t numbers[COUNT];
static size_t name_count, number_count;
static struct stele_mem_source source;
static int64_t peak_bytes, peak_request_bytes, producer_id;

static void *watch(void *ctx, void *ptr, size_t bytes)
{
    peak_bytes = stele_max_i64(peak_bytes, world->mem.mem.total_bytes);
    peak_request_bytes = stele_max_i64(peak_request_bytes, world->mem.mem.tag_bytes[STELE_MEM_REQUEST]);
    return source.resize(ctx, ptr, bytes);
}

static void set_shape(enum shape shape)
{
    static char texts[COUNT][3], long_name[20001];
    memset(long_name, 'n', sizeof(long_name) - 1);
    long_name[249] = shape == LONGEST_NAME ? 0 : 'n';
    name_count = shape <= SHORT_NAMES ? COUNT : 1;
    number_count = shape <= SHORT_NAMES ? 1 : COUNT;
    for (int i = 0; i < COUNT; i++) {
        memcpy(texts[i], (uint8_t[]){(uint8_t)(0x80 + i / 64), (uint8_t)('0' + i % 64)}, 2);
        names[i] = shape == SHORT_NAMES ? texts[i] : shape >= LONGEST_NAME ? long_name : "t";
        numbers[i] = shape == SAME_PARTITION ? 0 : i;
    }
}

/* Allocates the array, and runs the statements for each `it` in it, with its index `at`. */
#define FILL(array, count, it, at, ...)                                                                                \
    do {                                                                                                               \
        assert_true(KAFKA_ARRAY(&world->arena, array, (count)));                                                       \
        for (size_t at = 0; (at) < (count); (at)++) {                                                                  \
            __typeof__(array)(it) = &(array)[at];                                                                      \
            __VA_ARGS__;                                                                                               \
        }                                                                                                              \
    } while (0)
#define NAMED(array, field, ...) FILL(array, name_count, one, i, one->field = names[i]; __VA_ARGS__)
#define NUMBERED(array, field) FILL(array, number_count, part, k, part->field = numbers[k])
#define NAMES(array) ((array) = names, array##_count = name_count)
#define NUMBERS(array) ((array) = numbers, array##_count = number_count)

/* False: there is no such request to send. */
static bool fill(int key, union kafka_request *out)
{
    switch (key) {
    case KAFKA_PRODUCE:
        out->produce.acks = 1;
        NAMED(out->produce.topic_data, name, NUMBERED(one->partition_data, index));
        return true;
    case KAFKA_FETCH:
        NAMED(out->fetch.topics, topic, NUMBERED(one->partitions, partition));
        return true;
    case KAFKA_LIST_OFFSETS:
        NAMED(out->list_offsets.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_METADATA:
        NAMED(out->metadata.topics, name, (void)0);
        return true;
    case KAFKA_OFFSET_COMMIT:
        out->offset_commit.group_id = "other";
        NAMED(out->offset_commit.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_OFFSET_FETCH:
        NAMED(out->offset_fetch.groups, group_id, one->topics = NULL);
        if (name_count == 1) {
            out->offset_fetch.groups->group_id = "t";
            NAMED(out->offset_fetch.groups->topics, name, NUMBERS(one->partition_indexes));
        }
        return true;
    case KAFKA_OFFSET_DELETE:
        out->offset_delete.group_id = "other";
        NAMED(out->offset_delete.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_ADD_PARTITIONS_TO_TXN:
        out->add_partitions_to_txn.v3_and_below_transactional_id = "t";
        out->add_partitions_to_txn.v3_and_below_producer_id = producer_id;
        NAMED(out->add_partitions_to_txn.v3_and_below_topics, name, NUMBERS(one->partitions));
        return true;
    case KAFKA_TXN_OFFSET_COMMIT:
        out->txn_offset_commit.transactional_id = "t";
        out->txn_offset_commit.producer_id = producer_id;
        out->txn_offset_commit.group_id = "other";
        NAMED(out->txn_offset_commit.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_WRITE_TXN_MARKERS:
        FILL(out->write_txn_markers.markers, 1, marker, m,
             NAMED(marker->topics, name, NUMBERS(one->partition_indexes)));
        return true;
    case KAFKA_DESCRIBE_PRODUCERS:
        NAMED(out->describe_producers.topics, name, NUMBERS(one->partition_indexes));
        return true;
    case KAFKA_DESCRIBE_TRANSACTIONS:
        NAMES(out->describe_transactions.transactional_ids);
        return true;
    case KAFKA_LIST_TRANSACTIONS:
        NAMES(out->list_transactions.state_filters);
        return true;
    case KAFKA_FIND_COORDINATOR:
        NAMES(out->find_coordinator.coordinator_keys);
        return true;
    case KAFKA_LEAVE_GROUP:
        out->leave_group.group_id = "t";
        NAMED(out->leave_group.members, member_id, (void)0);
        return true;
    case KAFKA_DESCRIBE_GROUPS:
        NAMES(out->describe_groups.groups);
        return true;
    case KAFKA_CONSUMER_GROUP_DESCRIBE:
        NAMES(out->consumer_group_describe.group_ids);
        return true;
    case KAFKA_DELETE_GROUPS:
        NAMES(out->delete_groups.groups_names);
        return strcmp(names[0], "t") != 0; /* the group is still needed */
    case KAFKA_CREATE_TOPICS:
        out->create_topics.validate_only = true;
        NAMED(out->create_topics.topics, name, one->num_partitions = one->replication_factor = 1);
        return true;
    case KAFKA_DELETE_TOPICS:
        NAMES(out->delete_topics.topic_names);
        return name_count > 1;
    case KAFKA_CREATE_PARTITIONS:
        NAMED(out->create_partitions.topics, name, (void)0);
        return true;
    case KAFKA_DELETE_RECORDS:
        NAMED(out->delete_records.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_OFFSET_FOR_LEADER_EPOCH:
        NAMED(out->offset_for_leader_epoch.topics, topic, NUMBERED(one->partitions, partition));
        return true;
    case KAFKA_DESCRIBE_CONFIGS:
        out->describe_configs.include_synonyms = out->describe_configs.include_documentation = true;
        NAMED(out->describe_configs.resources, resource_name, one->resource_type = KAFKA_RESOURCE_TOPIC);
        return true;
    case KAFKA_ALTER_CONFIGS:
        NAMED(out->alter_configs.resources, resource_name, one->resource_type = KAFKA_RESOURCE_TOPIC);
        return true;
    case KAFKA_INCREMENTAL_ALTER_CONFIGS:
        NAMED(out->incremental_alter_configs.resources, resource_name, one->resource_type = KAFKA_RESOURCE_TOPIC);
        return true;
    case KAFKA_ALTER_REPLICA_LOG_DIRS:
        FILL(out->alter_replica_log_dirs.dirs, 1, dir, d, NAMED(dir->topics, name, NUMBERS(one->partitions)));
        return true;
    case KAFKA_DESCRIBE_LOG_DIRS:
        NAMED(out->describe_log_dirs.topics, topic, NUMBERS(one->partitions));
        return true;
    case KAFKA_ELECT_LEADERS:
        NAMED(out->elect_leaders.topic_partitions, topic, NUMBERS(one->partitions));
        return true;
    case KAFKA_ALTER_PARTITION_REASSIGNMENTS:
        NAMED(out->alter_partition_reassignments.topics, name, NUMBERED(one->partitions, partition_index));
        return true;
    case KAFKA_LIST_PARTITION_REASSIGNMENTS:
        NAMED(out->list_partition_reassignments.topics, name, NUMBERS(one->partition_indexes));
        return true;
    case KAFKA_ALTER_CLIENT_QUOTAS:
        FILL(out->alter_client_quotas.entries, name_count, entry, i,
             FILL(entry->entity, 1, part, k, part->entity_type = "user"; part->entity_name = names[i]));
        return true;
    case KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS:
        NAMED(out->describe_user_scram_credentials.users, name, (void)0);
        return true;
    case KAFKA_ALTER_USER_SCRAM_CREDENTIALS:
        NAMED(out->alter_user_scram_credentials.deletions, name, one->mechanism = 1);
        return true;
    case KAFKA_DESCRIBE_QUORUM:
        NAMED(out->describe_quorum.topics, topic_name, NUMBERED(one->partitions, partition_index));
        if (name_count == 1)
            out->describe_quorum.topics->topic_name = "__cluster_metadata";
        return true;
    case KAFKA_DESCRIBE_TOPIC_PARTITIONS:
        NAMED(out->describe_topic_partitions.topics, name, (void)0);
        return true;
    default:
        return false;
    }
}

static void commit_much_metadata(struct node_conn *conn)
{
    static char metadata[4001];
    memset(metadata, 'm', sizeof(metadata) - 1);
    union kafka_request request = {.find_coordinator.key = "t"};
    assert_ok(node_kafka_call(conn, KAFKA_FIND_COORDINATOR, 0, &request).find_coordinator.error_code);
    node_world_pass(world, 100);
    struct kafka_offset_commit_request_topics topic = {
        "t", &(struct kafka_offset_commit_request_partitions){0, 1, -1, metadata}, 1};
    request = (union kafka_request){
        .offset_commit = {.group_id = "t", .generation_id_or_member_epoch = -1, .topics = &topic, .topics_count = 1}};
    assert_ok(node_kafka_call(conn, KAFKA_OFFSET_COMMIT, 8, &request).offset_commit.topics->partitions->error_code);
}

static void init_transactions(struct node_conn *conn)
{
    union kafka_request request = {.find_coordinator = {.key = "t", .key_type = 1}};
    assert_ok(node_kafka_call(conn, KAFKA_FIND_COORDINATOR, 1, &request).find_coordinator.error_code);
    node_world_pass(world, 100);
    request = (union kafka_request){.init_producer_id = {"t", 60000, -1, -1}};
    producer_id = node_kafka_call(conn, KAFKA_INIT_PRODUCER_ID, 5, &request).init_producer_id.producer_id;
    assert_true(producer_id >= 0);
}

static int begin(void **state)
{
    (void)state;
    struct stele_uuid topic_id;
    world = node_world_new(1, 1);
    source = world->mem.mem.source;
    world->mem.mem.source.resize = watch;
    node_world_set(world, "offsets.topic.num.partitions", "1");
    node_world_set(world, "transaction.state.log.num.partitions", "1");
    node_world_set(world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
    node_world_set(world, "super.users", "User:ANONYMOUS");
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, STELE_SHARD_DATA), "t", PARTITIONS, &topic_id));
    commit_much_metadata(node_world_connect(world, STELE_SHARD_DATA));
    init_transactions(node_world_connect(world, STELE_SHARD_DATA));
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_ok(node_world_stop(world));
    node_world_free(world);
    return 0;
}

/* Runs what has been sent. */
static bool is_bounded(struct node_conn *conn, int key, enum shape shape)
{
    int64_t frame_bytes = (int64_t)conn->in_count, before = world->mem.mem.total_bytes;
    peak_bytes = before;
    node_world_pass(world, 1);
    assert_true(conn->is_closed || conn->out_count > 0);
    conn->out_count = 0;
    bool is_small = peak_bytes - before <= FIXED_BYTES + TIMES_FRAME * frame_bytes;
    if (!is_small)
        print_error("API %d, shape %d: a request of %lld bytes took %lld\n", key, (int)shape, (long long)frame_bytes,
                    (long long)(peak_bytes - before));
    return is_small;
}

static void test_every_list_of_names(void **state)
{
    (void)state;
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    int failures = 0;
    for (enum shape shape = 0; shape < SHAPE_COUNT; shape++) {
        set_shape(shape);
        for (int16_t key = 0; key < INT8_MAX; key++) {
            const struct kafka_api *api = stele_kafka_api(key);
            union kafka_request request;
            if (api == NULL)
                continue;
            stele_kafka_defaults(api->request, &request);
            if (!fill(key, &request))
                continue;
            int version = key == KAFKA_FETCH           ? 12
                          : key == KAFKA_DELETE_TOPICS ? 5
                          : key == KAFKA_METADATA      ? 1
                                                       : api->version_max;
            node_kafka_send(conn, (enum kafka_api_key)key, version, &request);
            failures += !is_bounded(conn, key, shape);
            assert_true(!conn->is_closed || shape == OVERLONG_NAME || key == KAFKA_PRODUCE); /* it has no batches */
            if (conn->is_closed)
                conn = node_world_connect(world, STELE_SHARD_DATA);
        }
    }
    assert_int_equal(failures, 0);
}

static void test_a_native_request_that_repeats_a_topic(void **state)
{
    (void)state;
    struct node_conn *conn = node_world_greet(world, STELE_SHARD_DATA);
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_TOPIC,
                                    .body.describe_topic = {.topics = names, .topic_count = COUNT / 4}};
    set_shape(SAME_NAME);
    (void)node_conn_send(conn, &request, NULL, 0);
    assert_true(is_bounded(conn, -1, SAME_NAME));
}

/* Requests for everything. Each name is a topic, a group with an offset, a transactional id, a user and an ACL. */

enum { THINGS = 1000, SLACK_BYTES = 128 << 10 };

static struct stele_uuid topic_ids[THINGS];

/* False: there is no such request to send. */
static bool fill_for_everything(int key, union kafka_request *out)
{
    switch (key) {
    case KAFKA_PRODUCE: /* fill gives it no batches */
        return false;
    case KAFKA_LIST_TRANSACTIONS:
    case KAFKA_LIST_GROUPS:
    case KAFKA_LIST_CONFIG_RESOURCES:
    case KAFKA_DESCRIBE_CLIENT_QUOTAS:
        return true;
    case KAFKA_CREATE_ACLS:
        NAMED(out->create_acls.creations, resource_name,
              *one = (struct kafka_create_acls_request_creations){2, names[i], 3, "User:app", "*", 3, 3});
        return true;
    case KAFKA_DESCRIBE_ACLS:
        out->describe_acls = (struct kafka_describe_acls_request){1, NULL, 1, NULL, NULL, 1, 1};
        return true;
    case KAFKA_DELETE_ACLS:
        FILL(out->delete_acls.filters, 1, all, i,
             *all = (struct kafka_delete_acls_request_filters){1, NULL, 1, NULL, NULL, 1, 1});
        return true;
    default:
        if (!fill(key, out))
            return false;
        if (key == KAFKA_CREATE_TOPICS)
            out->create_topics.validate_only = false;
        if (key == KAFKA_DESCRIBE_CONFIGS)
            out->describe_configs.include_synonyms = out->describe_configs.include_documentation = false;
        return true;
    }
}

/* Runs what has been sent. */
static bool is_in_proportion(struct node_conn *conn, const char *protocol, int key, int times_max)
{
    const int64_t request_bytes = (int64_t)conn->in_count, before = world->mem.mem.tag_bytes[STELE_MEM_REQUEST];
    peak_request_bytes = before;
    for (int ms = 0; ms < 5000 && conn->out_count == 0; ms += 10)
        node_world_pass(world, 10);
    assert_true(!conn->is_closed && conn->out_count > 0);
    const int64_t bytes = request_bytes + (int64_t)conn->out_count, held = peak_request_bytes - before;
    print_message("%s API %d: %lld bytes in and %zu out held %lld, %lld times\n", protocol, key,
                  (long long)request_bytes, conn->out_count, (long long)held, (long long)(held / bytes));
    return held <= SLACK_BYTES + times_max * bytes;
}

static int kafka_times_max(int key)
{
    switch (key) {
    case KAFKA_CREATE_TOPICS:
    case KAFKA_DESCRIBE_CONFIGS:
        return 2;
    case KAFKA_FETCH: /* these two hold a read for each partition */
    case KAFKA_OFFSET_FOR_LEADER_EPOCH:
    case KAFKA_LIST_PARTITION_REASSIGNMENTS: /* its response is empty */
        return 20;
    case KAFKA_ALTER_CONFIGS: /* a batch reads all configs of its topics */
        return 24;
    default:
        return 10;
    }
}

static bool is_kafka_in_proportion(int key, union kafka_response *out_response)
{
    static struct node_conn *conn;
    const struct kafka_api *api = stele_kafka_api((int16_t)key);
    union kafka_request request;
    if (api == NULL)
        return true;
    stele_kafka_defaults(api->request, &request);
    if (!fill_for_everything(key, &request))
        return true;
    const int version = key == KAFKA_FETCH ? 12 : key == KAFKA_DELETE_TOPICS ? 5 : api->version_max;
    conn = conn != NULL ? conn : node_world_connect(world, STELE_SHARD_DATA);
    node_kafka_send(conn, (enum kafka_api_key)key, version, &request);
    const bool is_small = is_in_proportion(conn, "Kafka", key, kafka_times_max(key));
    assert_true(node_kafka_poll(conn, (enum kafka_api_key)key, version, out_response));
    return is_small;
}

static void add_groups_and_transactional_ids(void)
{
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    for (int i = 0; i < THINGS; i++) {
        struct kafka_offset_commit_request_topics topic = {
            names[i], &(struct kafka_offset_commit_request_partitions){0, 1, -1, ""}, 1};
        union kafka_request request = {
            .offset_commit = {
                .group_id = names[i], .generation_id_or_member_epoch = -1, .topics = &topic, .topics_count = 1}};
        assert_ok(node_kafka_call(conn, KAFKA_OFFSET_COMMIT, 8, &request).offset_commit.topics->partitions->error_code);
        request = (union kafka_request){.init_producer_id = {names[i], 60000, -1, -1}};
        assert_ok(node_kafka_call(conn, KAFKA_INIT_PRODUCER_ID, 5, &request).init_producer_id.error_code);
    }
}

#define NATIVE(name, stem, ...)                                                                                        \
    {                                                                                                                  \
        .header.api = STELE_API_##name, .body.stem = { __VA_ARGS__ }                                                   \
    }

static int count_native_outliers(void)
{
    static struct stele_fetch_partition fetched[THINGS];
    static struct stele_list_offsets_partition listed[THINGS];
    static struct stele_txn_partition produced[THINGS];
    static struct stele_describe_log_partition logs[THINGS];
    static struct stele_offset_lag_partition lags[THINGS];
    static struct stele_delete_records_partition trimmed[THINGS];
    for (int i = 0; i < THINGS; i++) {
        fetched[i] = node_fetch_at(&topic_ids[i], 0, 0);
        listed[i] = (struct stele_list_offsets_partition){topic_ids[i], 0, -1, -1};
        produced[i].topic_id = logs[i].topic_id = lags[i].topic_id = trimmed[i].topic_id = topic_ids[i];
    }
    const struct stele_acl_binding any = {.resource_type = 1, .pattern_type = 1, .operation = 1, .permission = 1};
    struct stele_request requests[] = {
        NATIVE(FETCH, fetch, STELE_FETCH_OF_CONSUMER, .max_wait_ms = 100, .min_bytes = 1, .max_bytes = 1 << 20,
               .partitions = fetched, .partition_count = THINGS),
        NATIVE(LIST_OFFSETS, list_offsets, .replica_id = -1, .partitions = listed, .partition_count = THINGS),
        NATIVE(METADATA, metadata, .all_topics = true),
        NATIVE(OFFSET_FETCH, offset_fetch, .group_id = "other", .member_epoch = -1, .all_partitions = true),
        NATIVE(LIST_GROUPS, list_groups, .state_count = 0),
        NATIVE(DELETE_RECORDS, delete_records, .partitions = trimmed, .partition_count = THINGS),
        NATIVE(DESCRIBE_ACLS, describe_acls, .filters = &any, .filter_count = 1),
        NATIVE(DESCRIBE_SETTINGS, describe_settings, .kind = STELE_SUBJECT_NODE, .with_doc = true),
        NATIVE(DESCRIBE_LOG_DIRS, describe_log_dirs, .node_id = -1),
        NATIVE(DESCRIBE_CLUSTER, describe_cluster, .is_local = true),
        NATIVE(DESCRIBE_PRODUCERS, describe_producers, .partitions = produced, .partition_count = THINGS),
        NATIVE(LIST_TRANSACTIONS, list_transactions, .min_duration_ms = -1),
        NATIVE(DESCRIBE_TOPIC, describe_topic, .all_topics = true),
        NATIVE(DESCRIBE_LOG, describe_log, .partitions = logs, .partition_count = THINGS, .with_segments = true),
        NATIVE(OFFSET_LAG, offset_lag, .partitions = lags, .partition_count = THINGS),
        NATIVE(REPLICA_HEALTH, replica_health, .recent_ms = 0),
        {.header.api = STELE_API_NODE_STATUS}};
    struct node_conn *conn = node_world_greet(world, STELE_SHARD_DATA);
    struct node_answer answer;
    int outliers = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(requests); i++) {
        (void)node_conn_send(conn, &requests[i], NULL, 0);
        outliers += !is_in_proportion(conn, "Native", (int)requests[i].header.api,
                                      requests[i].header.api == STELE_API_FETCH ? 24 : 18);
        assert_true(node_conn_poll(conn, &answer));
    }
    return outliers;
}

static void test_requests_for_everything(void **state)
{
    static const int last[] = {KAFKA_DELETE_ACLS, KAFKA_OFFSET_DELETE, KAFKA_DELETE_GROUPS, KAFKA_DELETE_TOPICS};
    static char texts[THINGS][24];
    union kafka_response response;
    (void)state;
    name_count = THINGS;
    number_count = 1;
    numbers[0] = 0;
    for (int i = 0; i < THINGS; i++) {
        (void)snprintf(texts[i], sizeof(texts[i]), "service.events.%d", i);
        names[i] = texts[i];
    }
    int outliers = !is_kafka_in_proportion(KAFKA_CREATE_TOPICS, &response);
    for (int i = 0; i < THINGS; i++) {
        assert_string_equal(response.create_topics.topics[i].name, names[i]);
        assert_true(response.create_topics.topics[i].configs_count > 0);
        topic_ids[i] = response.create_topics.topics[i].topic_id;
    }
    add_groups_and_transactional_ids();
    outliers += !is_kafka_in_proportion(KAFKA_CREATE_ACLS, &response);
    assert_ok(response.create_acls.results[0].error_code);
    for (int key = 0; key < INT8_MAX; key++) {
        bool is_done_apart = key == KAFKA_CREATE_TOPICS || key == KAFKA_CREATE_ACLS;
        for (size_t i = 0; i < STELE_ARRAY_LEN(last); i++)
            is_done_apart = is_done_apart || key == last[i];
        outliers += !is_done_apart && !is_kafka_in_proportion(key, &response);
    }
    outliers += count_native_outliers();
    for (size_t i = 0; i < STELE_ARRAY_LEN(last); i++)
        outliers += !is_kafka_in_proportion(last[i], &response);
    assert_int_equal(outliers, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_every_list_of_names, begin, end),
        cmocka_unit_test_setup_teardown(test_a_native_request_that_repeats_a_topic, begin, end),
        cmocka_unit_test_setup_teardown(test_requests_for_everything, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
