/* The configs of groups on one node, through Kafka's config APIs. */
#include "node/kafka/kafka_configs.h"
#include "node/metadata/share_config.h"
#include "node/node_struct.h"
#include "node/test/node_world_kafka.h"

#include <stdio.h>
#include <stdlib.h>

#define LOCK "share.record.lock.duration.ms"
#define LETTERS "errors.deadletterqueue.topic.name"

enum { SET, DELETE, APPEND, SOURCE_DEFAULT = 5, SOURCE_GROUP = 8 };

static struct node_world *world;
static struct node_conn *conn;

static int begin(void **state)
{
    (void)state;
    world = node_world_new(1, 2);
    node_world_start(world);
    conn = node_world_connect(world, STELE_SHARD_DATA);
    return 0;
}

static int end(void **state)
{
    (void)state;
    assert_ok(node_world_stop(world));
    node_world_free(world);
    return 0;
}

static int16_t change(int8_t type, const char *name, const char *config, int8_t operation, const char *value)
{
    struct kafka_incremental_alter_configs_request_configs one = {config, operation, value};
    struct kafka_incremental_alter_configs_request_resources resource = {type, name, &one, 1};
    union kafka_request request = {.incremental_alter_configs = {.resources = &resource, .resources_count = 1}};
    return node_kafka_call(conn, KAFKA_INCREMENTAL_ALTER_CONFIGS, 1, &request)
        .incremental_alter_configs.responses[0]
        .error_code;
}

static int16_t set(const char *group_id, const char *config, const char *value)
{
    return change(KAFKA_RESOURCE_GROUP, group_id, config, value != NULL ? SET : DELETE, value);
}

static void expect(int8_t type, const char *name, const char *config, const char *value, int8_t source)
{
    struct kafka_describe_configs_request_resources resource = {type, name, &config, 1};
    union kafka_request request = {.describe_configs = {.resources = &resource, .resources_count = 1}};
    const struct kafka_describe_configs_response_results result =
        node_kafka_call(conn, KAFKA_DESCRIBE_CONFIGS, 4, &request).describe_configs.results[0];
    assert_int_equal(result.configs_count, 1);
    assert_string_equal(result.configs[0].value, value);
    assert_int_equal(result.configs[0].config_source, source);
}

static struct stele_shard *shard(void)
{
    return &world->node->context.shards[STELE_SHARD_DATA];
}

static struct stele_share_config config_of(const char *group_id)
{
    struct stele_share_config config;
    stele_share_config_of(shard(), group_id, &config);
    return config;
}

static void test_configs_take_effect_and_survive_a_restart(void **state)
{
    (void)state;
    expect(KAFKA_RESOURCE_GROUP, "größe", LOCK, "30000", SOURCE_DEFAULT);
    assert_ok(set("größe", LOCK, "2s"));
    assert_ok(set("größe", "share.auto.offset.reset", "by_duration:PT1M"));
    assert_ok(set("größe", "share.isolation.level", "READ_COMMITTED"));
    assert_ok(set("größe", "share.renew.acknowledge.enable", "false"));
    assert_ok(set("größe", LETTERS, "dlq.jobs"));
    assert_ok(set("other", "consumer.session.timeout.ms", "7000"));
    assert_ok(set("other", "consumer.assignor.offload.enable", "false"));
    assert_ok(node_world_stop(world));
    node_world_start(world);
    conn = node_world_connect(world, STELE_SHARD_DATA);
    expect(KAFKA_RESOURCE_GROUP, "größe", LOCK, "2000", SOURCE_GROUP);
    const struct stele_share_config config = config_of("größe");
    assert_true(config.lock_ms == 2000 && config.isolation == STELE_READ_COMMITTED && !config.may_renew);
    assert_true(config.reset == STELE_SHARE_BY_DURATION && config.reset_age_ms == 60000);
    assert_string_equal(config.dead_letter_topic, "dlq.jobs");
    assert_true(config_of("other").lock_ms == 30000 && config_of("other").reset == STELE_SHARE_LATEST);
    assert_int_equal(stele_consumer_group_config_of(stele_shard_view(shard()), "other").session_timeout_ms, 7000);
    assert_ok(set("größe", LOCK, NULL));
    assert_int_equal(config_of("größe").lock_ms, 30000);

    int8_t type = KAFKA_RESOURCE_GROUP;
    union kafka_request request = {.list_config_resources = {.resource_types = &type, .resource_types_count = 1}};
    assert_int_equal(
        node_kafka_call(conn, KAFKA_LIST_CONFIG_RESOURCES, 1, &request).list_config_resources.config_resources_count,
        2);
    struct kafka_alter_configs_request_resources all = {KAFKA_RESOURCE_GROUP, "größe", NULL, 0};
    request = (union kafka_request){.alter_configs = {.resources = &all, .resources_count = 1}};
    assert_ok(node_kafka_call(conn, KAFKA_ALTER_CONFIGS, 2, &request).alter_configs.responses[0].error_code);
    assert_string_equal(config_of("größe").dead_letter_topic, "");
}

static void test_invalid_configs_are_refused(void **state)
{
    static const char *const invalid[][2] = {{LOCK, "999"},
                                             {LOCK, "2h"},
                                             {"share.auto.offset.reset", "none"},
                                             {"share.auto.offset.reset", "by_duration:1h"},
                                             {"share.delivery.count.limit", "0"},
                                             {"retention.ms", "1"},
                                             {"streams.num.standby.replicas", "1"},
                                             {LETTERS, "orders"},
                                             {LETTERS, "dlq.a b"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(invalid); i++)
        assert_int_equal(set("g", invalid[i][0], invalid[i][1]), STELE_INVALID_CONFIG);
    assert_int_equal(change(KAFKA_RESOURCE_GROUP, "g", LETTERS, APPEND, "dlq.a"), STELE_INVALID_CONFIG);
    assert_int_equal(set("", LOCK, "2000"), STELE_INVALID_REQUEST);
    assert_null(world->node->control.mlog.image.groups);
}

static void test_configs_wait_for_their_feature_level(void **state)
{
    (void)state;
    world->node->control.mlog.image.level = 6;
    assert_int_equal(set("g", LOCK, "2000"), STELE_UNSUPPORTED_VERSION);
    const char *value = "1000000";
    struct stele_error error;
    assert_int_equal(stele_node_setting_to_store(&world->arena, 6, false, "memory.budget.shares", &value, &error),
                     STELE_INVALID_CONFIG);
}

static void test_a_group_without_configs_is_forgotten_with_its_history(void **state)
{
    struct stele_image image;
    (void)state;
    stele_image_init(&image, world->node->context.mem);
    for (int i = 0; i < 2 * STELE_IMAGE_PAST_MAX; i++) {
        char id[16];
        (void)snprintf(id, sizeof(id), "g%d", i / 2);
        const struct stele_metadata_record record = {
            .kind = STELE_METADATA_SETTING,
            .u.setting = {
                .scope = STELE_SUBJECT_GROUP, .subject = id, .name = LOCK, .value = i % 2 == 0 ? "2000" : NULL}};
        assert_ok(stele_image__apply_setting(&image, &record, 1));
    }
    assert_int_equal(HASH_COUNT(image.groups), STELE_IMAGE_PAST_MAX / 2);
    stele_image_deinit(&image);
}

static bool takes_letters(void)
{
    return stele_share_letters_cause(shard(), "dlq.a", NULL, 0) == STELE_LETTERS_WORK;
}

static void test_a_topic_allows_dead_letters(void **state)
{
    static const char flag[] = "errors.deadletterqueue.group.enable";
    struct kafka_create_topics_request_topics topic = {.name = "dlq.a", .num_partitions = 1, .replication_factor = -1};
    union kafka_request request = {.create_topics = {.topics = &topic, .topics_count = 1}};
    (void)state;
    assert_ok(node_kafka_call(conn, KAFKA_CREATE_TOPICS, 7, &request).create_topics.topics[0].error_code);
    assert_false(takes_letters());
    assert_int_equal(change(KAFKA_RESOURCE_TOPIC, "dlq.a", flag, SET, "maybe"), STELE_INVALID_CONFIG);
    assert_ok(change(KAFKA_RESOURCE_TOPIC, "dlq.a", flag, SET, "TRUE"));
    expect(KAFKA_RESOURCE_TOPIC, "dlq.a", flag, "true", 1);
    assert_true(takes_letters());
    assert_ok(change(KAFKA_RESOURCE_TOPIC, "dlq.a", flag, DELETE, NULL));
    assert_false(takes_letters());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_configs_take_effect_and_survive_a_restart, begin, end),
        cmocka_unit_test_setup_teardown(test_invalid_configs_are_refused, begin, end),
        cmocka_unit_test_setup_teardown(test_configs_wait_for_their_feature_level, begin, end),
        cmocka_unit_test_setup_teardown(test_a_group_without_configs_is_forgotten_with_its_history, begin, end),
        cmocka_unit_test_setup_teardown(test_a_topic_allows_dead_letters, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
