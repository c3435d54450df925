/* What the controller does for mirrors, between two single nodes: definitions, polls, promotion and fail-back. */
#include "node/controller/mirror_states.h"
#include "node/mirror/definition/topic_configs.h"
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/test/keyed_log.h"
#include "node/test/node_world_kafka.h"
#include "node/test/world_pair.h"
#include "proto/acl.h"
#include "storage/log/log_compaction.h"

#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 2500, ALLOCATION_STRIDE = 13 };

#define PAIRS(...)                                                                                                     \
    (struct stele_setting_pair[]){__VA_ARGS__}, STELE_ARRAY_LEN(((struct stele_setting_pair[]){__VA_ARGS__}))
#define ONLY(name) .topics = (const char *[]){name}, .topic_count = 1
#define ACCEPT(name) .accepted = (const char *[]){name}, .accepted_count = 1
#define ACT(side, what, ...) act(side, (struct stele_alter_mirror_request){.action = STELE_MIRROR_##what, __VA_ARGS__})

static const struct stele_mirror_definition OF_OLD = {
    .name = "m", .bootstrap = "old:1", .topics = ".*", .groups = ".*"};
static const struct stele_mirror_definition OF_NEW = {
    .name = "m", .bootstrap = "new:1", .topics = ".*", .groups = ".*"};

struct test {
    struct world_pair *pair;
    struct pair_side *old, *new;
};

static struct test prepare(uint64_t seed)
{
    struct world_pair *pair = world_pair_new(seed);
    return (struct test){pair, &pair->sides[PAIR_OLD], &pair->sides[PAIR_NEW]};
}

static struct test start(struct test test)
{
    pair_side_start(test.old);
    pair_side_start(test.new);
    return test;
}

static struct stele_metadata_log *log_of(const struct pair_side *side)
{
    return &side->world->node->control.mlog;
}

static const struct stele_image_topic *topic_of(const struct pair_side *side, const char *name)
{
    return stele_image_topic_named(&log_of(side)->image, name);
}

static enum stele_mirror_state state_of(const struct pair_side *side, const char *name)
{
    assert_non_null(topic_of(side, name));
    return stele_image_mirror_state(topic_of(side, name));
}

/* "" without an override. */
static const char *config_of(const struct pair_side *side, const char *topic, const char *name)
{
    const struct stele_image_change *change = stele_image_setting(&topic_of(side, topic)->settings, name);
    return change != NULL ? change->value : "";
}

static void create_topic(struct pair_side *side, const char *name, int32_t partitions,
                         const struct stele_setting_pair *settings, size_t count)
{
    node_conn_send_create(side->conn, name, partitions, settings, count);
    assert_ok(pair_side_take(side).body.create_topic.err);
}

static void delete_topic(struct pair_side *side, const char *name)
{
    assert_ok(pair_side_ask(
                  side, (struct stele_request){.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = name})
                  .body.delete_topic.err);
}

static enum stele_err grow(struct pair_side *side, const char *name, int32_t count)
{
    return pair_side_ask(side, (struct stele_request){.header.api = STELE_API_CREATE_PARTITIONS,
                                                      .body.create_partitions = {name, .partition_count = count}})
        .body.create_partitions.err;
}

static enum stele_err set_config(struct pair_side *side, const char *topic, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {.name = name, .value = value};
    const struct stele_alter_settings_request body = {
        topic[0] != 0 ? STELE_SUBJECT_TOPIC : STELE_SUBJECT_CLUSTER, topic, &setting, 1, false, false};
    return pair_side_ask(side,
                         (struct stele_request){.header.api = STELE_API_ALTER_SETTINGS, .body.alter_settings = body})
        .body.alter_settings.err;
}

static enum stele_err produce(struct pair_side *side, const char *topic, int32_t partition)
{
    world_pair_pass(side->pair, 0); /* a client would retry until the leader has applied the metadata */
    (void)node_conn_put(side->conn, &topic_of(side, topic)->topic_id, partition,
                        &(struct node_shape){.count = 1, .value_bytes = 16, .acks = -1});
    return pair_side_take(side).body.produce.results[0].err;
}

static int64_t end_of(struct pair_side *side, const char *topic, int32_t partition)
{
    node_conn_send_list(side->conn, &topic_of(side, topic)->topic_id, partition, STELE_TIME_LATEST);
    const struct stele_list_offsets_result result = pair_side_take(side).body.list_offsets.results[0];
    assert_ok(result.err);
    return result.offset;
}

static void commit(struct pair_side *side, const char *topic, int64_t offset)
{
    const struct stele_commit_partition partition = {.topic = topic, .offset = offset, .leader_epoch = -1};
    assert_ok(pair_side_ask(side, (struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                                         .body.find_coordinator.group_id = "g"})
                  .body.find_coordinator.err);
    world_pair_pass(side->pair, 10);
    const struct stele_response response = pair_side_ask(
        side, (struct stele_request){
                  .header.api = STELE_API_OFFSET_COMMIT,
                  .body.offset_commit = {
                      .group_id = "g", .member_epoch = -1, .partitions = &partition, .partition_count = 1}});
    assert_ok(response.body.offset_commit.err);
    assert_ok(response.body.offset_commit.results[0].err);
}

static int64_t committed(struct pair_side *side)
{
    const struct stele_request request = {
        .header.api = STELE_API_OFFSET_FETCH,
        .body.offset_fetch = {.group_id = "g", .member_epoch = -1, .all_partitions = true}};
    world_pair_pass(side->pair, 1000); /* after a start, the coordinator loads */
    const struct stele_response response = pair_side_ask(side, request);
    assert_ok(response.body.offset_fetch.err);
    return response.body.offset_fetch.offset_count == 1 ? response.body.offset_fetch.offsets[0].offset : -1;
}

static void send_action(struct pair_side *side, struct stele_alter_mirror_request body)
{
    body.definition.name = body.definition.name != NULL ? body.definition.name : "m";
    (void)node_conn_send(
        side->conn, &(struct stele_request){.header.api = STELE_API_ALTER_MIRROR, .body.alter_mirror = body}, NULL, 0);
}

static struct stele_alter_mirror_response act(struct pair_side *side, struct stele_alter_mirror_request body)
{
    send_action(side, body);
    return pair_side_take(side).body.alter_mirror;
}

#define assert_contains(text, part)                                                                                    \
    do {                                                                                                               \
        if (strstr(text, part) == NULL)                                                                                \
            fail_msg("'%s' lacks '%s'", text, part);                                                                   \
    } while (0)

#define expect(response_, err_, part)                                                                                  \
    do {                                                                                                               \
        const struct stele_alter_mirror_response got = (response_);                                                    \
        if (got.err != STELE_##err_)                                                                                   \
            fail_msg("%s instead of " #err_ ": %s", stele_err_name(got.err), got.message);                             \
        assert_contains(got.message, part);                                                                            \
    } while (0)

/* Confirms whatever a dry run lists, which is at most one partition. */
static struct stele_alter_mirror_response truncate_listed(struct pair_side *side, const char *topic)
{
    const struct stele_alter_mirror_response plan = ACT(side, TRUNCATE, .validate_only = true);
    struct stele_mirror_loss loss = {.topic = topic};
    if (plan.partition_count > 0)
        loss = (struct stele_mirror_loss){topic, 0, plan.partitions[0].diverged_offset, plan.partitions[0].end_offset};
    return ACT(side, TRUNCATE, .losses = &loss, .loss_count = 1);
}

static struct stele_described_mirror describe(struct pair_side *side)
{
    const struct stele_response response = pair_side_ask(
        side, (struct stele_request){.header.api = STELE_API_DESCRIBE_MIRRORS, .body.describe_mirrors.name = "m"});
    assert_ok(response.body.describe_mirrors.err);
    return response.body.describe_mirrors.mirrors[0];
}

static enum stele_mirror_stop stop_of(struct pair_side *side)
{
    const struct stele_response response =
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_MIRROR_PROGRESS});
    assert_true(response.body.mirror_progress.partition_count > 0);
    return response.body.mirror_progress.partitions[0].stop;
}

/* The topics a and b, with two partitions each, are mirrored. a-0 has three records. */
static struct test start_mirrored(struct test test)
{
    (void)start(test);
    create_topic(test.old, "a", 2, NULL, 0);
    create_topic(test.old, "b", 2, NULL, 0);
    for (int i = 0; i < 3; i++)
        assert_ok(produce(test.old, "a", 0));
    expect(ACT(test.new, CREATE, .definition = OF_OLD), OK, "");
    world_pair_pass(test.pair, 600);
    assert_int_equal(end_of(test.new, "a", 0), 3);
    return test;
}

/* States. */

static bool report(struct stele_partition_state *state, int32_t sender, int32_t kind, int32_t leader_epoch,
                   int32_t source_epoch)
{
    return stele_mirror_state_report(
        state, sender,
        &(struct stele_altered_partition){.report = kind, .leader_epoch = leader_epoch, .source_epoch = source_epoch});
}

static void test_reports_are_fenced(void **unused)
{
    struct stele_partition_state state = {.leader_id = 1, .leader_epoch = 3, .start_offset = 9};
    (void)unused;
    stele_mirror_state_copy(&state, 100);
    assert_int_equal(state.leader_epoch, 116);
    assert_false(report(&state, 2, STELE_REPORT_SOURCE_EPOCH, 116, 200));
    assert_false(report(&state, 1, STELE_REPORT_SOURCE_EPOCH, 116, INT32_MAX));
    assert_false(report(&state, 1, STELE_REPORT_PROMOTED, 116, 0));
    assert_true(report(&state, 1, STELE_REPORT_SOURCE_EPOCH, 116, 200));
    assert_int_equal(state.leader_epoch, 216);

    stele_mirror_state_truncate(&state, 5);
    assert_true(state.unclean_epoch == 217 && state.mirror_offset == 5 && state.start_offset == 5);
    state.elr = (struct stele_node_set){{2}, 1};
    assert_true(report(&state, 1, STELE_REPORT_TRUNCATED, 217, 0));
    assert_int_equal(state.elr.count, 0); /* node 2 has not truncated */
    stele_mirror_state_truncate(&state, 2);
    assert_false(report(&state, 1, STELE_REPORT_TRUNCATED, 217, 0)); /* about the first truncation */
    assert_true(report(&state, 1, STELE_REPORT_TRUNCATED, 219, 0));

    assert_true(report(&state, 1, STELE_REPORT_SOURCE_EPOCH, 220, STELE_MIRROR_EPOCH_MAX));
    stele_mirror_state_promote(&state, UINT64_MAX, 7);
    assert_true(state.leader_epoch >= STELE_MIRROR_EPOCH_MAX + STELE_MIRROR_EPOCH_GAP);
    assert_true(report(&state, 1, STELE_REPORT_PROMOTED, state.leader_epoch, 0));
    assert_int_equal(state.mirror_state, STELE_MIRROR_NONE);
}

static void test_elections_keep_the_state(void **unused)
{
    struct stele_partition_state state = {.leader_id = 1, .replicas = {{1, 2}, 2}, .isr = {{1}, 1}};
    const struct stele_partition_view view = {
        .nodes = {{.node_id = 2, .is_active = true}, {.node_id = 3, .is_active = true}}, .count = 2, .min_isr = 1};
    const struct stele_partition_change changes[] = {{.mode = STELE_ELECT_ONLINE},
                                                     {.mode = STELE_ELECT_UNCLEAN, .unclean_leader_id = 2},
                                                     {.reassign = STELE_REASSIGN_START, .target = {{2, 3}, 2}}};
    struct stele_partition_outcome outcome;
    (void)unused;
    stele_mirror_state_copy(&state, 0);
    stele_mirror_state_truncate(&state, 5);
    for (size_t i = 0; i < STELE_ARRAY_LEN(changes); i++) {
        assert_ok(stele_partition_change(&state, &changes[i], &view, &outcome));
        state = outcome.next;
        assert_true(outcome.changed != 0 && state.mirror_state == STELE_MIRROR_TRUNCATING && state.mirror_offset == 5);
    }
}

/* What only a Kafka source sends. */
static void test_configs_of_kafka(void **unused)
{
    enum { OF_TOPIC = 1, OF_DEFAULT = 5 };
    struct kafka_describe_configs_response_configs configs[] = {
        {.name = "cleanup.policy", .value = "compact, delete", .config_source = OF_TOPIC},
        {.name = "retention.ms", .value = "604800000", .config_source = OF_DEFAULT},
        {.name = "retention.bytes", .value = "-2", .config_source = OF_TOPIC},
        {.name = "segment.bytes", .value = "14", .config_source = OF_TOPIC},
        {.name = "message.timestamp.difference.max.ms", .value = "5", .config_source = OF_TOPIC},
        {.name = "odd\033name", .config_source = OF_TOPIC},
        {.name = "delete.retention.ms", .value = "86400000", .config_source = OF_DEFAULT}};
    struct kafka_describe_configs_response_results source = {.configs = configs,
                                                             .configs_count = STELE_ARRAY_LEN(configs)};
    const char *const expected[STELE_COPIED_CONFIGS] = {[0] = "compact,delete", [2] = "-1", [11] = "5", [12] = "5"};
    struct node_world *world = node_world_new(1, 1);
    struct stele_config_defaults defaults;
    struct stele_copied_configs copied;
    struct stele_error error;
    (void)unused;
    stele_config_defaults_init(&defaults, world->settings);
    assert_ok(stele_copied_configs_read(&defaults, &source, &world->arena, &copied, &error));
    for (int at = 0; at < STELE_COPIED_CONFIGS; at++)
        assert_string_equal(copied.overrides[at] != NULL ? copied.overrides[at] : "",
                            expected[at] != NULL ? expected[at] : "");
    assert_int_equal(copied.ignored_count, 2);
    assert_string_equal(copied.ignored[0], "segment.bytes");
    assert_string_equal(copied.ignored[1], "odd?name");
    source.configs_count--;
    assert_int_equal(stele_copied_configs_read(&defaults, &source, &world->arena, &copied, &error),
                     STELE_INVALID_CONFIG);
    assert_contains(error.text, "delete.retention.ms");
    configs[0].value = "archive";
    assert_int_equal(stele_copied_configs_read(&defaults, &source, &world->arena, &copied, &error),
                     STELE_INVALID_CONFIG);
    assert_contains(error.text, "cleanup.policy 'archive'");
    node_world_free(world);
}

static void test_tier_configs_begin_as_the_sources(void **unused)
{
    enum { OF_TOPIC = 1, OF_DEFAULT = 5, ENABLE = STELE_FIRST_TIER_CONFIG };
    struct kafka_describe_configs_response_configs configs[] = {
        {.name = "remote.storage.enable", .value = "true", .config_source = OF_TOPIC},
        {.name = "local.retention.ms", .value = "3600000", .config_source = OF_TOPIC},
        {.name = "cleanup.policy", .value = "delete", .config_source = OF_DEFAULT},
        {.name = "retention.ms", .value = "604800000", .config_source = OF_DEFAULT},
        {.name = "retention.bytes", .value = "-1", .config_source = OF_DEFAULT},
        {.name = "delete.retention.ms", .value = "86400000", .config_source = OF_DEFAULT}};
    const struct kafka_describe_configs_response_results source = {.configs = configs,
                                                                   .configs_count = STELE_ARRAY_LEN(configs)};
    struct node_world *world = node_world_new(1, 1);
    struct stele_config_defaults defaults;
    struct stele_copied_configs copied;
    struct stele_error error;
    (void)unused;
    stele_config_defaults_init(&defaults, world->settings);
    assert_ok(stele_copied_configs_read(&defaults, &source, &world->arena, &copied, &error));
    assert_true(copied.overrides[ENABLE] == NULL && copied.ignored_count == 2);
    defaults.can_tier = true;
    assert_ok(stele_copied_configs_read(&defaults, &source, &world->arena, &copied, &error));
    assert_string_equal(copied.overrides[ENABLE], "true");
    assert_string_equal(copied.overrides[ENABLE + 1], "3600000");
    assert_int_equal(copied.ignored_count, 0);

    struct stele_image_change own = {.name = (char[]){"local.retention.ms"}, .value = (char[]){"5"}}, *owns = &own;
    const char *names = own.name, *values = own.value;
    const struct stele_image_topic topic = {
        .settings = {.names = &names, .values = &values, .changes = &owns, .count = 1}};
    assert_true(stele_copied_config_differs(&copied, ENABLE, &topic));
    assert_false(stele_copied_config_differs(&copied, ENABLE + 1, &topic));
    node_world_free(world);
}

/* Creating and polling. */

static void test_create_and_follow(void **unused)
{
    struct test test = prepare(1);
    (void)unused;
    node_world_set(test.old->world, "log.retention.ms", "-1");
    (void)start(test);
    create_topic(test.old, "a", 2, PAIRS({"segment.ms", "5000"}, {"flush.ms", "7"}));
    create_topic(test.old, "taken", 3, NULL, 0);
    create_topic(test.new, "taken", 1, NULL, 0);
    commit(test.old, "a", 0);

    int64_t offset = log_of(test.new)->applied_offset;
    const struct stele_alter_mirror_response plan = ACT(test.new, CREATE, .definition = OF_OLD, .validate_only = true);
    expect(plan, OK, "");
    assert_string_equal(plan.source_cluster_id, log_of(test.old)->image.cluster_id);
    assert_int_equal(plan.topic_count, 2);
    assert_true(plan.topics[0].err == STELE_OK && !plan.topics[0].is_bound && plan.topics[0].partition_count == 2);
    assert_int_equal(plan.topics[0].ignored_config_count, 1);
    assert_string_equal(plan.topics[0].ignored_configs[0], "flush.ms");
    assert_int_equal(plan.topics[1].err, STELE_TOPIC_ALREADY_EXISTS);
    assert_int_equal(log_of(test.new)->applied_offset, offset);

    assert_true(ACT(test.new, CREATE, .definition = OF_OLD).topics[0].is_bound);
    assert_int_equal(state_of(test.new, "a"), STELE_MIRROR_COPYING);
    assert_true(stele_mirror_shares_origin(&topic_of(test.new, "a")->topic_id, &topic_of(test.old, "a")->topic_id));
    assert_false(stele_uuid_equal(&topic_of(test.new, "a")->topic_id, &topic_of(test.old, "a")->topic_id));
    assert_string_equal(config_of(test.new, "a", "retention.ms"), "-1");
    assert_string_equal(config_of(test.new, "a", "segment.ms"), "5000");
    assert_int_equal(topic_of(test.new, "a")->settings.count, 2);
    assert_int_equal(ACT(test.new, CREATE, .definition = OF_OLD).warning_count, 1);

    world_pair_pass(test.pair, POLL_MS);
    offset = log_of(test.new)->applied_offset;
    world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
    assert_int_equal(log_of(test.new)->applied_offset, offset);
    assert_int_equal(committed(test.new), 0);
    const struct stele_described_mirror mirror = describe(test.new);
    assert_true(mirror.err == STELE_OK && mirror.poll_age_ms >= 0 && mirror.groups_copied == 1 &&
                mirror.topic_count == 2);
    assert_int_equal(mirror.topics[1].err, STELE_TOPIC_ALREADY_EXISTS);

    assert_int_equal(grow(test.new, "a", 3), STELE_POLICY_VIOLATION);
    assert_int_equal(set_config(test.new, "a", "retention.ms", NULL), STELE_POLICY_VIOLATION);
    assert_ok(set_config(test.new, "a", "retention.ms", "-1"));
    assert_ok(set_config(test.new, "a", "flush.ms", "9"));
    assert_ok(grow(test.old, "a", 4));
    assert_ok(set_config(test.old, "a", "segment.ms", NULL));
    assert_ok(set_config(test.old, "a", "retention.ms", "90000"));
    create_topic(test.old, "b", 1, NULL, 0);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(topic_of(test.new, "a")->partition_count, 4);
    assert_int_equal(topic_of(test.new, "a")->partitions[3].state.mirror_state, STELE_MIRROR_COPYING);
    assert_string_equal(config_of(test.new, "a", "retention.ms"), "90000");
    assert_string_equal(config_of(test.new, "a", "segment.ms"), "");
    assert_string_equal(config_of(test.new, "a", "flush.ms"), "9");
    assert_int_equal(state_of(test.new, "b"), STELE_MIRROR_COPYING);
    assert_true(topic_of(test.new, "taken")->binding == NULL && topic_of(test.new, "taken")->partition_count == 1);

    struct stele_mirror_definition second = OF_OLD;
    second.name = "second";
    assert_contains(ACT(test.new, CREATE, .definition = second, .validate_only = true).topics[0].message,
                    "mirror m copies");
    expect(ACT(test.new, CREATE, .definition = second), OK, "");
    expect(ACT(test.new, ADOPT, .definition = second, ONLY("a")), POLICY_VIOLATION, "mirror m copies");
    assert_string_equal(topic_of(test.new, "a")->binding->mirror, "m");
    world_pair_free(test.pair);
}

static void test_bad_definitions(void **unused)
{
    static const struct {
        struct stele_mirror_definition definition;
        enum stele_err err;
        const char *part;
    } cases[] = {
        {{.name = "a b", .bootstrap = "old:1", .topics = "a"}, STELE_INVALID_REQUEST, "invalid mirror name"},
        {{.bootstrap = "old:1,", .topics = "a"}, STELE_INVALID_REQUEST, "address 2"},
        {{.bootstrap = "u:secret@old:1", .topics = "a"}, STELE_INVALID_REQUEST, "address 1 of the source is not"},
        {{.bootstrap = "old:1"}, STELE_INVALID_REQUEST, "is empty"},
        {{.bootstrap = "old:1", .topics = "*"}, STELE_INVALID_REGULAR_EXPRESSION, "topics: "},
        {{.bootstrap = "old:1", .topics = "a", .groups = "("}, STELE_INVALID_REGULAR_EXPRESSION, "groups: "},
        {{.bootstrap = "old:1", .topics = "a", .client_config = "../x"}, STELE_INVALID_REQUEST, "without a directory"},
        {{.bootstrap = "old:1", .topics = "a", .bytes_per_s = -1}, STELE_INVALID_REQUEST, "negative"},
        {{.bootstrap = "old:1", .topics = "a", .replication_factor = 3}, STELE_INVALID_REPLICATION_FACTOR, "1 node"},
        {{.bootstrap = "nobody:1", .topics = "a"}, STELE_BROKER_NOT_AVAILABLE, "nobody:1"},
        {{.bootstrap = "new:1", .topics = "a"}, STELE_INVALID_CONFIG, "this cluster"},
    };
    struct test test = start(prepare(2));
    (void)unused;
    create_topic(test.old, "a", 1, NULL, 0);
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const struct stele_alter_mirror_response response = ACT(test.new, CREATE, .definition = cases[i].definition);
        assert_contains(response.message, cases[i].part);
        assert_int_equal(response.err, cases[i].err);
        assert_int_equal(log_of(test.new)->image.mirrors.count, 0);
    }
    expect(ACT(test.new, PROMOTE), RESOURCE_NOT_FOUND, "no mirror 'm'");
    char name[] = "a";
    struct stele_mirror_definition definition = {.name = name, .bootstrap = "old:1", .topics = "none"};
    for (; name[0] < 'a' + STELE_MIRRORS_MAX; name[0]++)
        assert_contains(ACT(test.new, CREATE, .definition = definition).warnings[0], "no topic");
    expect(ACT(test.new, CREATE, .definition = definition), POLICY_VIOLATION, "at most 16");
    name[0] = 'a';
    definition.topics = "other";
    expect(ACT(test.new, CREATE, .definition = definition), DUPLICATE_RESOURCE, "another definition");
    world_pair_free(test.pair);
}

static void test_missing_rights(void **unused)
{
    static const enum stele_operation operations[] = {STELE_OPERATION_DESCRIBE, STELE_OPERATION_READ,
                                                      STELE_OPERATION_DESCRIBE_CONFIGS};
    static const char *const messages[] = {"Read", "DescribeConfigs", ""};
    struct test test = start(prepare(3));
    (void)unused;
    create_topic(test.old, "a", 1, NULL, 0);
    pair_side_stop(test.old);
    node_world_set(test.old->world, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_world_set(test.old->world, "allow.everyone.if.no.acl.found", "true");
    pair_side_start(test.old);
    for (size_t i = 0; i < STELE_ARRAY_LEN(operations); i++) {
        const struct stele_acl_binding acl = {
            STELE_RESOURCE_TOPIC, "a", STELE_PATTERN_LITERAL, "User:*", "*", operations[i], STELE_PERMISSION_ALLOW};
        assert_ok(pair_side_ask(test.old, (struct stele_request){.header.api = STELE_API_CREATE_ACLS,
                                                                 .body.create_acls = {&acl, 1}})
                      .body.create_acls.err);
        const struct stele_alter_mirror_response response = ACT(test.new, CREATE, .definition = OF_OLD);
        assert_contains(response.message, messages[i]);
        assert_int_equal(response.err, messages[i][0] != 0 ? STELE_INVALID_CONFIG : STELE_OK);
    }
    world_pair_free(test.pair);
}

static void test_budget(void **unused)
{
    struct test test = start(prepare(4));
    (void)unused;
    create_topic(test.old, "large", 120, NULL, 0);
    create_topic(test.old, "small", 1, NULL, 0);
    assert_ok(set_config(test.new, "", "memory.budget.metadata", "1048576"));
    const struct stele_alter_mirror_response response = ACT(test.new, CREATE, .definition = OF_OLD);
    assert_contains(response.topics[0].message, "memory.budget.metadata");
    assert_true(topic_of(test.new, "large") == NULL && topic_of(test.new, "small") != NULL);
    const struct stele_alter_mirror_response refusal = ACT(test.new, PROMOTE);
    expect(refusal, POLICY_VIOLATION, "1 difference");
    assert_string_equal(refusal.differences[0].name, "topic:large");
    assert_contains(refusal.differences[0].text, "memory.budget.metadata");
    expect(ACT(test.new, PROMOTE, ONLY("small")), OK, "");
    world_pair_free(test.pair);
}

static void test_silent_source(void **unused)
{
    struct test test = start_mirrored(prepare(5));
    struct stele_uuid id;
    (void)unused;
    test.old->is_silent = true;
    world_pair_pass(test.pair, POLL_MS);
    send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE, .timeout_ms = 1000});
    world_pair_pass(test.pair, 10);
    assert_ok(node_conn_create_topic(node_world_greet(test.new->world, STELE_SHARD_DATA), "local", 1, &id));
    expect(pair_side_take(test.new).body.alter_mirror, REQUEST_TIMED_OUT, "reading the source's topics");
    world_pair_pass(test.pair, 11000);
    assert_int_not_equal(describe(test.new).err, STELE_OK);

    const char *const paused[] = {"is_paused"}, *const name[] = {"name"};
    expect(ACT(test.new, ALTER, .changed = name, .changed_count = 1), INVALID_REQUEST, "no field 'name'");
    expect(ACT(test.new, ALTER, .definition.is_paused = true, .changed = paused, .changed_count = 1), OK, "");
    expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, "is paused");
    expect(ACT(test.new, ALTER, .changed = paused, .changed_count = 1), OK, "");
    assert_string_equal(describe(test.new).definition.topics, ".*");

    send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
    world_pair_pass(test.pair, 10);
    pair_side_stop(test.new); /* neither the poll nor the action delays it */
    world_pair_free(test.pair);
}

static void test_deleted_and_recreated(void **unused)
{
    struct test test = start_mirrored(prepare(6));
    (void)unused;
    delete_topic(test.old, "a");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(describe(test.new).topics[0].err, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    create_topic(test.old, "a", 5, PAIRS({"retention.ms", "1"}));
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(describe(test.new).topics[0].err, STELE_UNKNOWN_TOPIC_ID);
    assert_true(topic_of(test.new, "a")->partition_count == 2 && topic_of(test.new, "a")->settings.count == 0);
    assert_int_equal(end_of(test.new, "a", 0), 3);
    expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, "created another");
    delete_topic(test.new, "a");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(topic_of(test.new, "a")->partition_count, 5);
    assert_ok(describe(test.new).topics[0].err);
    world_pair_free(test.pair);
}

static void test_caught_up_is_renewed(void **unused)
{
    struct test test = start_mirrored(prepare(7));
    (void)unused;
    create_topic(test.old, "c", 1, PAIRS({"cleanup.policy", "compact"}, {"delete.retention.ms", "40000"}));
    world_pair_pass(test.pair, POLL_MS);
    const int64_t offset = log_of(test.new)->applied_offset;
    world_pair_pass(test.pair, 20000);
    assert_in_range(log_of(test.new)->applied_offset - offset, 2, 4);
    assert_in_range(test.new->world->wall_ms - topic_of(test.new, "c")->binding->caught_up_ms, 0, 9000);
    test.new->holds_fetches = true;
    const int64_t held_ms = test.new->world->wall_ms;
    world_pair_pass(test.pair, 20000);
    assert_true(topic_of(test.new, "c")->binding->caught_up_ms <= held_ms);
    world_pair_free(test.pair);
}

static void test_accept_gaps(void **unused)
{
    struct test test = start_mirrored(prepare(12));
    (void)unused;
    assert_int_equal(ACT(test.new, ACCEPT_GAPS).partition_count, 0);
    test.new->holds_fetches = true;
    world_pair_pass(test.pair, 11000); /* the fetch that was waiting times out */
    assert_ok(set_config(test.old, "a", "segment.ms", "100"));
    for (int i = 0; i < 3; i++) {
        world_pair_pass(test.pair, 200);
        assert_ok(produce(test.old, "a", 0));
    }
    assert_ok(set_config(test.old, "a", "cleanup.policy", "compact")); /* which removes records without a key */
    assert_ok(set_config(test.old, "a", "delete.retention.ms", "1000"));
    world_pair_pass(test.pair, 20000);
    test.new->holds_fetches = false;
    world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
    assert_int_equal(ACT(test.new, ACCEPT_GAPS, .validate_only = true).partition_count, 1);
    world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
    assert_int_equal(stop_of(test.new), STELE_MIRROR_TOMBSTONES_MISSED); /* no poll has vouched for it */
    assert_int_equal(ACT(test.new, ACCEPT_GAPS, ONLY("b")).partition_count, 0);
    assert_int_equal(ACT(test.new, ACCEPT_GAPS).partition_count, 1);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(end_of(test.new, "a", 0), 6);
    world_pair_free(test.pair);
}

/* Promotion. */

static void test_promote_refusals(void **unused)
{
    struct test test = start_mirrored(prepare(8));
    (void)unused;
    send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
    world_pair_pass(test.pair, 300);
    assert_ok(produce(test.old, "b", 1));
    expect(pair_side_take(test.new).body.alter_mirror, POLICY_VIOLATION, "still grows in b-1;");

    send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
    world_pair_pass(test.pair, 300);
    create_topic(test.old, "late", 1, NULL, 0);
    expect(pair_side_take(test.new).body.alter_mirror, POLICY_VIOLATION, "late-0");

    world_pair_pass(test.pair, 600);
    test.new->holds_fetches = true;
    assert_ok(produce(test.old, "a", 1));
    const struct stele_alter_mirror_response response = ACT(test.new, PROMOTE);
    expect(response, POLICY_VIOLATION, "lags by 1 offsets in a-1;");
    assert_true(response.partitions[1].high_watermark == 0 && response.partitions[1].source_end_offset == 1);
    expect(ACT(test.new, PROMOTE, ONLY("other")), RESOURCE_NOT_FOUND, "does not copy other");
    expect(ACT(test.new, DELETE), POLICY_VIOLATION, "still copies a, b, late");
    test.new->holds_fetches = false;
    expect(ACT(test.new, PROMOTE, .validate_only = true), OK, "");
    assert_int_equal(state_of(test.new, "a"), STELE_MIRROR_COPYING);
    assert_false(describe(test.new).is_promoted);
    world_pair_free(test.pair);
}

static void test_promote(void **unused)
{
    struct test test = prepare(9);
    (void)unused;
    node_world_set(test.new->world, "mirror.poll.interval.ms", "60000");
    node_world_set(test.new->world, "metadata.log.max.record.bytes.between.snapshots", "1024");
    (void)start_mirrored(test);
    expect(ACT(test.new, PROMOTE, ONLY("b")), OK, "");
    assert_true(state_of(test.new, "b") == STELE_MIRROR_NONE && state_of(test.new, "a") == STELE_MIRROR_COPYING);
    assert_ok(produce(test.new, "b", 0));
    assert_ok(grow(test.old, "b", 3));
    assert_ok(set_config(test.old, "b", "retention.ms", "1"));
    pair_side_stop(test.new); /* it polls when it starts */
    pair_side_start(test.new);
    world_pair_pass(test.pair, 100);
    assert_true(topic_of(test.new, "b")->partition_count == 2 && topic_of(test.new, "b")->settings.count == 0);
    delete_topic(test.new, "b");
    create_topic(test.new, "fills-a-snapshot", 40, NULL, 0);
    pair_side_stop(test.new);
    pair_side_start(test.new);
    world_pair_pass(test.pair, 600);
    assert_null(topic_of(test.new, "b"));

    /* No poll sees these. */
    commit(test.old, "a", 2);
    assert_ok(grow(test.old, "a", 3));
    assert_ok(produce(test.old, "a", 2));
    const int32_t epoch = topic_of(test.new, "a")->partitions[0].state.leader_epoch;
    expect(ACT(test.new, PROMOTE, ACCEPT("topic:fills-a-snapshot")), OK, "");
    assert_int_equal(state_of(test.new, "a"), STELE_MIRROR_NONE);
    assert_true(topic_of(test.new, "a")->partitions[0].state.leader_epoch > epoch + STELE_MIRROR_EPOCH_GAP);
    assert_int_equal(committed(test.new), 2);
    assert_true(end_of(test.new, "a", 2) >= 1);
    assert_ok(produce(test.new, "a", 0));
    assert_ok(grow(test.new, "a", 4));

    pair_side_kill(test.old);
    expect(ACT(test.new, PROMOTE), OK, "");
    expect(ACT(test.new, CREATE, .definition = OF_OLD), DUPLICATE_RESOURCE, "is promoted");
    expect(ACT(test.new, DELETE), OK, "");
    assert_true(topic_of(test.new, "a")->binding == NULL && log_of(test.new)->image.retired == NULL);
    world_pair_free(test.pair);
}

static void test_a_promoted_mirror_creates_no_topic(void **unused)
{
    struct test test = start_mirrored(prepare(10));
    (void)unused;
    expect(ACT(test.new, PROMOTE), OK, "");
    expect(ACT(test.new, ADOPT, ONLY("b")), OK, ""); /* so that it still polls */
    create_topic(test.old, "c", 1, NULL, 0);
    world_pair_pass(test.pair, POLL_MS);
    assert_in_range(describe(test.new).poll_age_ms, 0, POLL_MS);
    assert_null(topic_of(test.new, "c"));
    world_pair_free(test.pair);
}

/* Runs a promotion, and interrupts it after `steps` movements of its last phase. False: it had ended. */
static bool interrupt_promotion(struct test *test, int steps, bool is_kill)
{
    struct node_answer answer;
    send_action(test->new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
    world_pair_pass(test->pair, 990);
    for (; steps > 0; steps--) {
        if (node_conn_poll(test->new->conn, &answer))
            return false;
        if (!world_pair_step(test->pair))
            (void)world_pair_advance(test->pair, 1000);
    }
    (is_kill ? pair_side_kill : pair_side_stop)(test->new);
    pair_side_start(test->new);
    return true;
}

static void test_an_interrupted_promotion_is_repeated(void **unused)
{
    bool is_interrupted = true, was_promoting = false;
    (void)unused;
    for (int steps = 1; is_interrupted; steps += 13) {
        struct test test = start_mirrored(prepare((uint64_t)steps));
        commit(test.old, "a", 2);
        is_interrupted = interrupt_promotion(&test, steps, steps % 2 == 1);
        was_promoting = was_promoting || state_of(test.new, "a") == STELE_MIRROR_PROMOTING;
        expect(ACT(test.new, PROMOTE), OK, "");
        assert_true(state_of(test.new, "a") == STELE_MIRROR_NONE && state_of(test.new, "b") == STELE_MIRROR_NONE);
        assert_ok(produce(test.new, "a", 0));
        assert_int_equal(committed(test.new), 2);
        world_pair_free(test.pair);
    }
    assert_true(was_promoting);
}

static void records_written(struct stele_metadata_change *change, enum stele_err err)
{
    (void)change;
    assert_ok(err);
}

/* The only replica of its partitions is on a node that never comes. It is bound to the side's mirror, if any. */
static void add_leaderless_topic(struct pair_side *side, const char *name, int32_t count)
{
    static const int32_t replica[] = {2};
    const struct stele_uuid id = {{(uint8_t)name[0], 1}};
    struct stele_metadata_record *records = stele_arena_array(&side->world->arena, (size_t)count + 2, sizeof(*records));
    assert_non_null(records);
    records[0] =
        (struct stele_metadata_record){.kind = STELE_METADATA_TOPIC, .u.topic = {.name = name, .topic_id = id}};
    const bool is_bound = log_of(side)->image.mirrors.count > 0;
    records[1] = (struct stele_metadata_record){.kind = STELE_METADATA_MIRRORED_TOPIC,
                                                .u.mirrored_topic = {id, "m", .source_topic_id = id}};
    for (int32_t number = 0; number < count; number++)
        records[number + 1 + is_bound] = (struct stele_metadata_record){
            .kind = STELE_METADATA_PARTITION,
            .u.partition = {.topic_id = id,
                            .partition = number,
                            .leader_id = STELE_NO_NODE,
                            .replicas = replica,
                            .replica_count = 1,
                            .mirror_state = is_bound ? STELE_MIRROR_COPYING : STELE_MIRROR_NONE}};
    struct stele_metadata_change change = {.records = records, .count = count + 1 + is_bound, .done = records_written};
    side->world->poster = STELE_SHARD_CONTROL;
    stele_metadata_log_change(log_of(side), &change);
    node_world_run(side->world);
}

/* Of partition 0. */
static void write_state(struct pair_side *side, const char *topic, const struct stele_partition_state *state)
{
    const struct stele_metadata_record record =
        stele_partition_record(STELE_FEATURE_REPLICA_EVIDENCE, &topic_of(side, topic)->topic_id, 0, state);
    struct stele_metadata_change change = {.records = &record, .count = 1, .done = records_written};
    side->world->poster = STELE_SHARD_CONTROL;
    stele_metadata_log_change(log_of(side), &change);
    node_world_run(side->world);
}

/* The broker that responds may be the one that is cut off, and the other may have the topic. */
static void test_one_broker_of_two_does_not_stop_a_copy(void **unused)
{
    (void)unused;
    for (int is_recreated = 0; is_recreated < 2; is_recreated++) {
        struct test test = start_mirrored(prepare(44));
        delete_topic(test.old, "b");
        delete_topic(test.new, "b");
        delete_topic(test.old, "a");
        if (is_recreated)
            create_topic(test.old, "a", 2, NULL, 0);
        for (int i = 0; i < 8; i++) {
            pair_side_write_second_node(test.old, false);
            world_pair_pass(test.pair, 1000);
            assert_in_range(stop_of(test.new), STELE_MIRROR_RUNNING, STELE_MIRROR_DIVERGED - 1);
            assert_ok(describe(test.new).topics[0].err);
        }
        pair_side_write_second_node(test.old, true);
        world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
        assert_int_equal(stop_of(test.new), is_recreated ? STELE_MIRROR_SOURCE_RECREATED : STELE_MIRROR_SOURCE_DELETED);
        assert_contains(describe(test.new).topics[0].message, "the source has deleted the topic");
        world_pair_free(test.pair);
    }
}

/* Runs until the only action waits between its two surveys, or until it copies the offsets or has ended. */
static void run_promotion_until(struct test *test, bool is_checked)
{
    const struct stele_list *running = &test->new->world->node->control.services.mirror_actions.running;
    while (!stele_list_is_empty(running)) {
        const struct stele_mirror_action_run *run =
            STELE_CONTAINER_OF(running->next, struct stele_mirror_action_run, link);
        if (is_checked ? run->task.part != NULL : run->first_survey != NULL)
            return;
        if (!world_pair_step(test->pair))
            (void)world_pair_advance(test->pair, 1000);
    }
}

/* The truncation begins before or after the check of the lag, and ends while the offsets are copied. */
static void test_a_promotion_notices_lost_records(void **unused)
{
    enum { EARLY_TRUNCATION, LATE_TRUNCATION, UNCLEAN_ELECTION, CLEAN_ELECTION, CASES };
    (void)unused;
    for (int kind = 0; kind < CASES; kind++) {
        struct test test = start_mirrored(prepare(15));
        struct stele_partition_state state = topic_of(test.new, "a")->partitions[0].state;
        if (kind <= LATE_TRUNCATION) {
            stele_mirror_state_truncate(&state, 1);
        } else {
            state.partition_epoch++;
            state.leader_epoch++;
            state.unclean_epoch = kind == UNCLEAN_ELECTION ? state.leader_epoch : state.unclean_epoch;
        }
        send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
        world_pair_pass(test.pair, 10);
        run_promotion_until(&test, kind != EARLY_TRUNCATION);
        test.new->holds_fetches = true;
        write_state(test.new, "a", &state);
        run_promotion_until(&test, true);
        test.old->is_silent = true;
        world_pair_pass(test.pair, 1000);
        assert_int_equal(state_of(test.new, "a"), STELE_MIRROR_COPYING);
        test.old->is_silent = false;
        if (kind == CLEAN_ELECTION)
            expect(pair_side_take(test.new).body.alter_mirror, OK, "");
        else
            expect(pair_side_take(test.new).body.alter_mirror, POLICY_VIOLATION, "a-0");
        assert_int_equal(state_of(test.new, "b"), kind == CLEAN_ELECTION ? STELE_MIRROR_NONE : STELE_MIRROR_COPYING);
        world_pair_free(test.pair);
    }
}

static void test_many_partitions_without_a_leader(void **unused)
{
    struct test test = start_mirrored(prepare(14));
    (void)unused;
    pair_side_kill(test.old);
    add_leaderless_topic(test.new, "x", 10000);
    add_leaderless_topic(test.new, "y", 10000);
    add_leaderless_topic(test.new, "z", 10000);
    const struct stele_alter_mirror_response response = ACT(test.new, FAILOVER, .timeout_ms = 3000);
    expect(response, REQUEST_TIMED_OUT, "not finished for x-0, x-1, x-2, x-3, x-4 and 29995 more");
    assert_int_equal(response.partition_count, 30004);
    assert_string_equal(response.partitions[30003].message, "the partition has no leader");
    assert_int_equal(state_of(test.new, "z"), STELE_MIRROR_PROMOTING);
    assert_ok(produce(test.new, "a", 0));
    world_pair_free(test.pair);
}

static void test_failover_and_back(void **unused)
{
    struct test test = start_mirrored(prepare(11));
    (void)unused;
    create_topic(test.new, "unrelated", 1, NULL, 0);
    create_topic(test.old, "unrelated", 1, NULL, 0);
    assert_contains(ACT(test.old, ADOPT, .definition = OF_NEW, .validate_only = true).warnings[0],
                    "not seem to have promoted a, b");
    test.new->holds_fetches = true;
    assert_ok(produce(test.old, "a", 0));
    assert_ok(produce(test.old, "a", 0));
    pair_side_kill(test.old);
    test.new->holds_fetches = false;
    const struct stele_alter_mirror_response failover = ACT(test.new, FAILOVER);
    expect(failover, OK, "");
    assert_true(failover.partition_count == 4 && failover.partitions[0].end_offset == 3);
    for (int i = 0; i < 5; i++)
        assert_ok(produce(test.new, "a", 0));
    assert_ok(grow(test.new, "b", 3));

    pair_side_start(test.old);
    const struct stele_alter_mirror_response plan = ACT(test.old, ADOPT, .definition = OF_NEW, .validate_only = true);
    expect(plan, OK, "");
    assert_true(plan.partition_count == 4 && plan.warning_count == 0 && log_of(test.old)->image.mirrors.count == 0);
    assert_true(plan.partitions[0].diverged_offset == 3 && plan.partitions[0].end_offset == 5);
    assert_int_equal(plan.partitions[1].diverged_offset, -1);
    assert_int_equal(plan.topics[2].err, STELE_TOPIC_ALREADY_EXISTS);
    expect(ACT(test.old, ADOPT, .definition = OF_NEW, ONLY("unrelated")), POLICY_VIOLATION, "not a copy");

    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    assert_int_not_equal(produce(test.old, "a", 0), STELE_OK);
    assert_ok(produce(test.old, "unrelated", 0));
    assert_true(topic_of(test.old, "a")->binding->adoption_offset > 0);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(stop_of(test.old), STELE_MIRROR_DIVERGED);
    expect(ACT(test.old, PROMOTE), POLICY_VIOLATION, "has stopped for a-0:");
    assert_int_equal(ACT(test.old, TRUNCATE, .validate_only = true).partitions[0].diverged_offset, 3);
    static const struct stele_mirror_loss less[] = {{"a", 0, 4, 5}, {"a", 0, 3, 4}, {"a", 1, 3, 5}, {"b", 0, 3, 5}};
    expect(ACT(test.old, TRUNCATE), POLICY_VIOLATION, "a-0 would give up offsets that were not confirmed");
    for (size_t i = 0; i < STELE_ARRAY_LEN(less); i++)
        expect(ACT(test.old, TRUNCATE, .losses = &less[i], .loss_count = 1), POLICY_VIOLATION, "not confirmed");
    assert_int_equal(end_of(test.old, "a", 0), 5);

    assert_int_equal(truncate_listed(test.old, "a").partition_count, 1);
    const struct stele_image *image = &log_of(test.old)->image;
    const size_t last = image->lost_count - 1; /* the others are of the kill */
    assert_true(last == 5 && image->lost[last].first_offset == 3 && image->lost[last].end_offset == 5);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(end_of(test.old, "a", 0), end_of(test.new, "a", 0));
    assert_int_equal(topic_of(test.old, "b")->partition_count, 3);
    assert_int_equal(truncate_listed(test.old, "a").partition_count, 0);
    expect(ACT(test.old, PROMOTE, ACCEPT("topic:unrelated")), OK, "");
    assert_ok(produce(test.old, "a", 0));
    world_pair_free(test.pair);
}

/* Runs an action in which one allocation fails, and then repeats it. False: it took fewer allocations. */
static bool act_without_memory(struct pair_side *side, struct stele_alter_mirror_request body, int64_t allocation)
{
    struct node_answer answer;
    stele_test_mem_fail(&side->world->mem, allocation, false);
    send_action(side, body);
    while (side->conn->is_up && !node_conn_poll(side->conn, &answer)) {
        if (!world_pair_step(side->pair))
            (void)world_pair_advance(side->pair, 1000);
    }
    const bool has_failed = side->world->mem.has_failed;
    stele_test_mem_fail(&side->world->mem, 0, false);
    world_pair_pass(side->pair, POLL_MS);
    side->conn = node_world_greet(side->world, STELE_SHARD_DATA);
    expect(act(side, body), OK, "");
    return has_failed;
}

static void test_no_memory(void **unused)
{
    bool has_failed = true;
    (void)unused;
    for (int64_t allocation = 1; has_failed; allocation += ALLOCATION_STRIDE) {
        struct test test = start(prepare(13));
        create_topic(test.old, "a", 1, PAIRS({"retention.ms", "-1"}));
        commit(test.old, "a", 0);
        has_failed =
            act_without_memory(test.new, (struct stele_alter_mirror_request){.definition = OF_OLD}, allocation);
        assert_string_equal(config_of(test.new, "a", "retention.ms"), "-1");
        has_failed |= act_without_memory(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE},
                                         allocation);
        assert_int_equal(committed(test.new), 0);
        has_failed |= act_without_memory(test.old,
                                         (struct stele_alter_mirror_request){
                                             .action = STELE_MIRROR_ADOPT, .definition = OF_NEW, .validate_only = true},
                                         allocation);
        world_pair_free(test.pair);
    }
}

/* The records. Each case has the one partition t-0. */

static struct stele_partition *partition_of(const struct pair_side *side)
{
    const struct stele_partition_key key = {.topic_id = topic_of(side, "t")->topic_id};
    struct stele_partition *partition =
        stele_partition_find(stele_shard_of(&side->world->node->context, &key.topic_id, 0), &key);
    stele_partition_check(partition);
    return partition;
}

static struct stele_produce_result send_batch(struct pair_side *side, struct stele_buf *batch, const char *txn_id)
{
    const struct stele_produce_partition part = {topic_of(side, "t")->topic_id, 0, (uint32_t)batch->count};
    struct stele_request request = {.header.api = STELE_API_PRODUCE,
                                    .body.produce = {-1, 5000, &part, 1, txn_id, false}};
    world_pair_pass(side->pair, 0);
    (void)node_conn_send(side->conn, &request, batch->bytes, batch->count);
    stele_buf_unref(batch);
    return pair_side_take(side).body.produce.results[0];
}

static struct stele_produce_result put(struct pair_side *side, struct node_shape shape)
{
    return send_batch(side, node_world_batch(side->world, &shape, 1), shape.is_transactional ? "id" : NULL);
}

/* It aborts the open transaction, if there is one. */
static struct stele_init_transactions_response init_transactions(struct pair_side *side)
{
    const struct stele_request find = {.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator = {.transactional_id = "id"}};
    assert_ok(pair_side_ask(side, find).body.find_coordinator.err);
    world_pair_pass(side->pair, 100);
    return pair_side_ask(side, (struct stele_request){.header.api = STELE_API_INIT_TRANSACTIONS,
                                                      .body.init_transactions = {"id", 900000, -1, -1}})
        .body.init_transactions;
}

static int64_t open_transaction(struct pair_side *side)
{
    const struct stele_init_transactions_response init = init_transactions(side);
    assert_ok(init.err);
    struct stele_buf *batch = keyed_batch(&side->world->own.mem, side->world->wall_ms, 9, 1);
    node_batch_join_transaction(batch, init.producer_id, (int16_t)init.producer_epoch, 0);
    assert_ok(send_batch(side, batch, "id").err);
    return init.producer_id;
}

static struct stele_delete_records_result trim(struct pair_side *side, int64_t offset)
{
    const struct stele_delete_records_partition part = {topic_of(side, "t")->topic_id, 0, -1, offset};
    return pair_side_ask(side, (struct stele_request){.header.api = STELE_API_DELETE_RECORDS,
                                                      .body.delete_records = {&part, 1, 5000}})
        .body.delete_records.results[0];
}

static struct stele_mirror_partition progress_of(struct pair_side *side)
{
    const struct stele_response response =
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_MIRROR_PROGRESS});
    assert_int_equal(response.body.mirror_progress.partition_count, 1);
    return response.body.mirror_progress.partitions[0];
}

static void steer(struct test *test, bool is_paused, int64_t bytes_per_s)
{
    expect(ACT(test->new, ALTER, .definition = {.is_paused = is_paused, .bytes_per_s = bytes_per_s},
               .changed = (const char *[]){"is_paused", "bytes_per_s"}, .changed_count = 2),
           OK, "");
    world_pair_pass(test->pair, 1000);
}

static struct test start_with_topic(uint64_t seed, const struct stele_setting_pair *settings, size_t count)
{
    struct test test = prepare(seed);
    node_world_set(test.old->world, "transaction.state.log.num.partitions", "1");
    node_world_set(test.old->world, "log.cleaner.backoff.ms", "100");
    node_world_set(test.new->world, "log.cleaner.backoff.ms", "100");
    (void)start(test);
    create_topic(test.old, "t", 1, settings, count);
    return test;
}

static void begin_copy(struct test *test)
{
    expect(ACT(test->new, CREATE, .definition = OF_OLD), OK, "");
    world_pair_pass(test->pair, 1000);
}

static void assert_range(const struct pair_side *side, int64_t start_offset, int64_t end_offset)
{
    assert_int_equal(stele_log_start_offset(partition_of(side)->log), start_offset);
    assert_int_equal(stele_log_high_watermark(partition_of(side)->log), end_offset);
}

static void promote_at(struct test *test, int32_t feature_level)
{
    log_of(test->new)->image.level = feature_level;
    expect(ACT(test->new, FAILOVER), OK, "");
}

static void test_the_source_deletes_records(void **unused)
{
    struct test test = start_with_topic(20, NULL, 0);
    const struct node_shape ten = {.count = 10};
    (void)unused;
    assert_ok(put(test.old, ten).err);
    assert_ok(put(test.old, ten).err);
    assert_ok(trim(test.old, 15).err);
    begin_copy(&test);
    assert_range(test.new, 15, 20);
    assert_int_equal(stele_log_compaction(partition_of(test.new)->log)->gaps_below, 0);
    assert_contains(trim(test.new, 16).message, "`stele mirror promote m`");
    assert_contains(put(test.new, ten).message, "`stele mirror promote m`");

    for (int64_t start_offset = 35; start_offset <= 60; start_offset += 25) { /* inside a batch, then at the end */
        steer(&test, true, 0);
        assert_ok(put(test.old, ten).err);
        assert_ok(put(test.old, ten).err);
        assert_ok(trim(test.old, start_offset).err);
        assert_int_equal(progress_of(test.new).stop, STELE_MIRROR_PAUSED);
        steer(&test, false, 0);
        assert_range(test.new, start_offset, end_of(test.old, "t", 0));
    }
    assert_int_equal(progress_of(test.new).skipped_records, 15 + 20);
    pair_side_kill(test.new);
    pair_side_start(test.new);
    (void)open_transaction(test.old);
    world_pair_pass(test.pair, 1000);
    assert_range(test.new, 60, 61);

    steer(&test, true, 0);
    assert_ok(put(test.old, ten).err);
    assert_ok(put(test.old, ten).err);
    assert_ok(trim(test.old, 71).err);
    steer(&test, false, 0);
    assert_range(test.new, 71, 81);
    assert_int_equal(progress_of(test.new).transaction_count, 0);
    world_pair_free(test.pair);
}

static void write_keys(struct test *test, int32_t value)
{
    for (int i = 0; i < 12; i++) {
        struct node_world *world = test->old->world;
        assert_ok(send_batch(test->old, keyed_batch(&world->own.mem, world->wall_ms, i % 3, value), NULL).err);
    }
    world_pair_pass(test->pair, 3000);
    assert_true(stele_log_compaction(partition_of(test->old)->log)->gaps_below > end_of(test->old, "t", 0) - 8);
}

static void test_a_compacted_topic(void **unused)
{
    struct test test =
        start_with_topic(21, PAIRS({"cleanup.policy", "compact"}, {"segment.bytes", "1024"},
                                   {"min.cleanable.dirty.ratio", "0.01"}, {"delete.retention.ms", "2000"}));
    (void)unused;
    write_keys(&test, 1);
    begin_copy(&test);
    assert_range(test.new, 0, 12);
    assert_int_equal(stele_log_compaction(partition_of(test.new)->log)->gaps_below, 12);
    pair_side_kill(test.new);
    write_keys(&test, 2);
    pair_side_start(test.new);
    world_pair_pass(test.pair, 1000);
    assert_int_equal(progress_of(test.new).stop, STELE_MIRROR_TOMBSTONES_MISSED);
    assert_range(test.new, 0, 12);
    expect(ACT(test.new, ACCEPT_GAPS), OK, "");
    world_pair_pass(test.pair, 1000);
    assert_range(test.new, 0, 24);
    assert_int_equal(
        keyed_view_of(&test.new->world->own.mem, test.new->world->disk, partition_of(test.new)->log).values[2], 2);
    world_pair_free(test.pair);
}

/* Writes a tombstone, and more records until the cleaner has removed it. */
static void lose_a_tombstone(struct test *test)
{
    const int64_t end_offset = end_of(test->old, "t", 0);
    struct node_world *world = test->old->world;
    assert_ok(send_batch(test->old, keyed_batch(&world->own.mem, world->wall_ms, 7, KEYED_DELETED), NULL).err);
    write_keys(test, 1);
    write_keys(test, 1);
    assert_true(stele_log_compaction(partition_of(test->old)->log)->tombstone_horizon > end_offset);
}

static void fail_back_compacted(int32_t feature_level, int64_t promotion_offsets)
{
    struct test test = start_with_topic(
        24, PAIRS({"cleanup.policy", "compact"}, {"segment.bytes", "1024"}, {"min.cleanable.dirty.ratio", "0.01"}));
    struct test back = {test.pair, test.new, test.old};
    write_keys(&test, 1);
    begin_copy(&test);
    promote_at(&test, feature_level);
    write_keys(&back, 2);
    assert_ok(set_config(test.old, "", "mirror.poll.interval.ms", "60000"));
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, 1000);
    assert_range(test.old, 0, 24 + promotion_offsets);

    /* The metadata has no caught_up_ms yet for the next leader. */
    assert_int_equal(topic_of(test.old, "t")->binding->caught_up_ms, 0);
    pair_side_stop(test.old);
    write_keys(&back, 3);
    pair_side_start(test.old);
    world_pair_pass(test.pair, 1000);
    assert_range(test.old, 0, 36 + promotion_offsets);
    world_pair_free(test.pair);
}

static void test_a_compacted_topic_fails_back(void **unused)
{
    (void)unused;
    fail_back_compacted(7, 0);
    fail_back_compacted(6, 1);
}

static void test_a_truncated_promotion_vouches_for_nothing(void **unused)
{
    struct test test =
        start_with_topic(26, PAIRS({"cleanup.policy", "compact"}, {"segment.bytes", "1024"},
                                   {"min.cleanable.dirty.ratio", "0.01"}, {"delete.retention.ms", "2000"}));
    (void)unused;
    write_keys(&test, 1);
    begin_copy(&test);
    pair_side_kill(test.new);
    lose_a_tombstone(&test);
    pair_side_start(test.new);
    promote_at(&test, 6);
    expect(ACT(test.new, DELETE), OK, "");
    expect(ACT(test.new, ADOPT, .definition = OF_OLD), OK, "");
    world_pair_pass(test.pair, 300);
    assert_int_equal(truncate_listed(test.new, "t").partition_count, 1);
    world_pair_pass(test.pair, 1000);
    assert_int_equal(progress_of(test.new).stop, STELE_MIRROR_TOMBSTONES_MISSED);
    assert_range(test.new, 0, 12);
    world_pair_free(test.pair);
}

/* The old source writes a marker when it returns. If the other side has deleted those offsets, the copy begins anew. */
static void test_a_late_marker_vouches_for_nothing(void **unused)
{
    (void)unused;
    for (int is_trimmed = 1; is_trimmed >= 0; is_trimmed--) {
        struct test test =
            start_with_topic(27, PAIRS({"cleanup.policy", "compact,delete"}, {"segment.bytes", "1024"},
                                       {"min.cleanable.dirty.ratio", "0.01"}, {"delete.retention.ms", "2000"}));
        struct test back = {test.pair, test.new, test.old};
        (void)open_transaction(test.old);
        begin_copy(&test);
        pair_side_kill(test.old);
        expect(ACT(test.new, FAILOVER), OK, "");
        lose_a_tombstone(&back);
        if (is_trimmed)
            assert_ok(trim(test.new, 10).err);
        pair_side_start(test.old);
        struct stele_partition_state elected = topic_of(test.old, "t")->partitions[0].state;
        elected.leader_epoch++; /* as in a cluster of several nodes */
        elected.partition_epoch++;
        write_state(test.old, "t", &elected);
        (void)init_transactions(test.old);
        world_pair_pass(test.pair, 100);
        assert_range(test.old, 0, 2);
        expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
        world_pair_pass(test.pair, 300);
        expect(truncate_listed(test.old, "t"), OK, "");
        world_pair_pass(test.pair, 1000);
        assert_int_equal(progress_of(test.old).stop,
                         is_trimmed ? STELE_MIRROR_RUNNING : STELE_MIRROR_TOMBSTONES_MISSED);
        assert_int_equal(stele_log_start_offset(partition_of(test.old)->log), is_trimmed ? 10 : 0);
        world_pair_free(test.pair);
    }
}

static struct stele_end_txn_response end_transaction(struct pair_side *side, int64_t producer_id, bool is_commit,
                                                     bool is_v1)
{
    const struct stele_request end = {
        .header.api = STELE_API_END_TXN,
        .body.end_txn = {
            .transactional_id = "id", .producer_id = producer_id, .is_commit = is_commit, .is_txn_v1 = is_v1}};
    return pair_side_ask(side, end).body.end_txn;
}

/* Until min.insync.replicas is 1 again, t-0 takes no record and no marker. */
static void shrink_below_min_isr(struct pair_side *side)
{
    assert_ok(set_config(side, "t", "min.insync.replicas", "2"));
    struct stele_partition_state state = topic_of(side, "t")->partitions[0].state;
    state.replicas = (struct stele_node_set){{state.leader_id, 2}, 2}; /* that node never comes */
    state.partition_epoch++;
    write_state(side, "t", &state);
    world_pair_pass(side->pair, 100);
}

static void test_a_promotion_waits_for_a_commit_marker(void **unused)
{
    struct test test = start_with_topic(48, NULL, 0);
    (void)unused;
    const int64_t producer_id = open_transaction(test.old);
    begin_copy(&test);
    assert_contains(ACT(test.new, PROMOTE, .validate_only = true).warnings[0], "stop their producers");
    shrink_below_min_isr(test.old);
    assert_ok(end_transaction(test.old, producer_id, true, false).err);
    expect(ACT(test.new, PROMOTE, .validate_only = true), POLICY_VIOLATION, "has not written its marker to t-0");
    expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, "has not written its marker to t-0");
    assert_ok(set_config(test.old, "t", "min.insync.replicas", "1"));
    world_pair_pass(test.pair, 10000);
    const struct stele_alter_mirror_response response = ACT(test.new, PROMOTE);
    expect(response, OK, "");
    assert_true(response.partitions[0].transaction_count == 0 && response.partitions[0].end_offset == 2);
    world_pair_free(test.pair);
}

/* The source no longer lists the commit when it is asked, and the copy has not got the marker. */
static void test_a_promotion_notices_a_commit_after_the_lag_check(void **unused)
{
    struct test test = start_with_topic(49, NULL, 0);
    (void)unused;
    const int64_t producer_id = open_transaction(test.old);
    begin_copy(&test);
    send_action(test.new, (struct stele_alter_mirror_request){.action = STELE_MIRROR_PROMOTE});
    world_pair_pass(test.pair, 10);
    run_promotion_until(&test, true);
    test.old->is_silent = test.new->holds_fetches = true;
    assert_ok(end_transaction(test.old, producer_id, true, false).err);
    world_pair_pass(test.pair, 500);
    test.old->is_silent = false;
    expect(pair_side_take(test.new).body.alter_mirror, POLICY_VIOLATION, "still grows in t-0");
    world_pair_free(test.pair);
}

static void test_a_promotion_must_see_the_open_transactions(void **unused)
{
    struct test test = start_with_topic(50, NULL, 0);
    (void)unused;
    (void)open_transaction(test.old);
    pair_side_stop(test.old);
    node_world_set(test.old->world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
    node_world_set(test.old->world, "allow.everyone.if.no.acl.found", "true");
    pair_side_start(test.old);
    begin_copy(&test);
    for (int may_describe = 0; may_describe < 2; may_describe++) {
        const struct stele_acl_binding acl = {STELE_RESOURCE_TRANSACTIONAL_ID,
                                              "id",
                                              STELE_PATTERN_LITERAL,
                                              may_describe ? "User:*" : "User:other",
                                              "*",
                                              STELE_OPERATION_DESCRIBE,
                                              STELE_PERMISSION_ALLOW};
        assert_ok(pair_side_ask(test.old, (struct stele_request){.header.api = STELE_API_CREATE_ACLS,
                                                                 .body.create_acls = {&acl, 1}})
                      .body.create_acls.err);
        if (may_describe)
            expect(ACT(test.new, PROMOTE), OK, "");
        else
            expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, "Describe on its transactional id");
    }
    world_pair_free(test.pair);
}

/* Also after the next promotion, and the transaction cannot make that forgotten by adding a partition. */
static void test_a_fail_back_refuses_a_commit(void **unused)
{
    (void)unused;
    for (int is_v1 = 0; is_v1 < 2; is_v1++) {
        struct test test = start_with_topic(51, NULL, 0);
        begin_copy(&test);
        expect(ACT(test.new, FAILOVER), OK, "");
        create_topic(test.old, "local", 1, NULL, 0);
        const int64_t producer_id = open_transaction(test.old);
        const struct stele_request add = {
            .header.api = STELE_API_ADD_PARTITIONS_TO_TXN,
            .body.add_partitions_to_txn = {.transactional_id = "id",
                                           .producer_id = producer_id,
                                           .partitions = &(struct stele_group_partition){.topic = "local"},
                                           .partition_count = 1}};
        expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
        world_pair_pass(test.pair, 100);
        const struct stele_end_txn_response refusal = end_transaction(test.old, producer_id, true, is_v1);
        assert_int_equal(refusal.err, STELE_TRANSACTION_ABORTABLE);
        assert_contains(refusal.message, "a mirror has taken over t-0");
        expect(ACT(test.old, FAILOVER), OK, "");
        world_pair_pass(test.pair, 100);
        assert_int_equal(pair_side_ask(test.old, add).body.add_partitions_to_txn.err, STELE_TRANSACTION_ABORTABLE);
        assert_int_equal(end_transaction(test.old, producer_id, true, is_v1).err, STELE_TRANSACTION_ABORTABLE);
        assert_ok(end_transaction(test.old, producer_id, false, is_v1).err);
        world_pair_pass(test.pair, 100);

        const struct stele_init_transactions_response init = init_transactions(test.old);
        struct stele_buf *batch = keyed_batch(&test.old->world->own.mem, test.old->world->wall_ms, 9, 1);
        node_batch_join_transaction(batch, init.producer_id, (int16_t)init.producer_epoch, 0);
        assert_ok(send_batch(test.old, batch, "id").err);
        const struct stele_request next = {.header.api = STELE_API_END_TXN,
                                           .body.end_txn = {.transactional_id = "id",
                                                            .producer_id = init.producer_id,
                                                            .producer_epoch = init.producer_epoch,
                                                            .is_commit = true}};
        assert_ok(pair_side_ask(test.old, next).body.end_txn.err);
        world_pair_free(test.pair);
    }
}

/* It was decided before the adoption. */
static void test_a_dropped_commit_is_logged(void **unused)
{
    struct test test = start_with_topic(28, NULL, 0);
    const int64_t *warnings = &test.old->world->traces[STELE_TRACE_MIRROR_FAILED];
    (void)unused;
    begin_copy(&test);
    expect(ACT(test.new, FAILOVER), OK, "");
    const int64_t producer_id = open_transaction(test.old);
    shrink_below_min_isr(test.old);
    assert_ok(end_transaction(test.old, producer_id, true, false).err);
    assert_int_equal(*warnings, 0);
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, 5000);
    assert_int_equal(*warnings, 1);
    world_pair_free(test.pair);
}

static void test_two_mirrors_of_one_source(void **unused)
{
    struct test test = start_with_topic(29, NULL, 0);
    struct stele_mirror_definition idle = OF_OLD;
    (void)unused;
    begin_copy(&test);
    expect(ACT(test.new, ALTER, .definition.topics = "t", .changed = (const char *[]){"topics"}, .changed_count = 1),
           OK, "");
    create_topic(test.old, "idle", 1, NULL, 0);
    idle.name = idle.topics = "idle";
    expect(ACT(test.new, CREATE, .definition = idle), OK, "");
    world_pair_pass(test.pair, 1000);
    for (int64_t end_offset = 1; end_offset <= 5; end_offset++) {
        assert_ok(produce(test.old, "t", 0));
        world_pair_pass(test.pair, 20); /* far less than a long poll waits */
        assert_range(test.new, 0, end_offset);
    }
    world_pair_free(test.pair);
}

static void assert_copy_waits(struct test *test, int64_t end_offset, const char *cause)
{
    world_pair_pass(test->pair, 3000);
    assert_ok(produce(test->old, "t", 0));
    world_pair_pass(test->pair, 3000);
    const struct stele_mirror_partition progress = progress_of(test->new);
    assert_int_equal(progress.end_offset, end_offset);
    assert_int_equal(progress.stop, STELE_MIRROR_RETRYING);
    assert_contains(progress.message, cause);
}

static void test_a_copy_waits_for_room_and_replicas(void **unused)
{
    struct test test = prepare(30);
    struct sim_disk *disk = test.new->world->disk;
    (void)unused;
    node_world_set(test.new->world, "log.dir.reserve.bytes", "500000");
    (void)start(test);
    create_topic(test.old, "t", 1, NULL, 0);
    begin_copy(&test);
    sim_disk_set_quota(disk, sim_disk_used_bytes(disk) + 400000);
    assert_copy_waits(&test, 0, "disk is full");
    sim_disk_set_quota(disk, sim_disk_used_bytes(disk) + 50000000);
    world_pair_pass(test.pair, 5000);
    assert_range(test.new, 0, 1);

    shrink_below_min_isr(test.new);
    assert_copy_waits(&test, 1, "min.insync.replicas");
    assert_ok(set_config(test.new, "t", "min.insync.replicas", "1"));
    world_pair_pass(test.pair, 3000);
    assert_range(test.new, 0, 2);
    world_pair_free(test.pair);
}

static struct stele_epoch_end epoch_end_of(struct pair_side *side, int32_t epoch)
{
    struct stele_fetch_partition part = node_fetch_at(&topic_of(side, "t")->topic_id, 0, INT64_MAX);
    part.last_fetched_epoch = epoch;
    node_conn_send_fetch(
        side->conn, &(struct stele_fetch_request){STELE_FETCH_OF_CONSUMER, .partitions = &part, .partition_count = 1});
    const struct stele_fetch_result result = pair_side_take(side).body.fetch.results[0];
    return (struct stele_epoch_end){result.diverging_epoch, result.diverging_end_offset};
}

static void test_epochs_and_producers_across_a_promotion(void **unused)
{
    struct test test = start_with_topic(22, NULL, 0);
    const struct node_shape idempotent = {.count = 3, .producer_id = 77};
    (void)unused;
    assert_ok(put(test.old, idempotent).err);
    const int64_t producer_id = open_transaction(test.old);
    begin_copy(&test);
    assert_int_equal(progress_of(test.new).transactions[0].producer_id, producer_id);
    const int32_t source_epoch = partition_of(test.old)->replica.leader_epoch;
    const int32_t local_epoch = partition_of(test.new)->replica.leader_epoch;
    assert_int_equal(stele_epoch_cache_latest(stele_log_epochs(partition_of(test.new)->log)), source_epoch);
    for (int promoted = 0; promoted < 2; promoted++) {
        const struct stele_epoch_end end = epoch_end_of(test.new, local_epoch);
        assert_true(end.epoch == source_epoch && end.end_offset == 4);
        expect(ACT(test.new, FAILOVER), OK, "");
    }
    pair_side_kill(test.new);
    sim_disk_crash(test.new->world->disk, SIM_DISK_ADVERSARIAL);
    pair_side_start(test.new);
    assert_int_equal(stele_log_last_stable_offset(partition_of(test.new)->log), 5);
    assert_true(stele_producers_is_empty(stele_log_producers(partition_of(test.new)->log)));
    assert_int_equal(put(test.new, idempotent).base_offset, 5);
    assert_range(test.new, 0, 8);
    world_pair_free(test.pair);
}

/* The first batch that a Kafka consumer gets at the offset, and the bytes of all. */
static size_t consume_at(struct pair_side *side, int version, int64_t offset, struct stele_batch_header *out_first)
{
    struct node_conn *conn = node_world_connect(side->world, STELE_SHARD_DATA);
    struct kafka_fetch_request_partitions partition = {
        .current_leader_epoch = -1, .fetch_offset = offset, .last_fetched_epoch = -1, .partition_max_bytes = 1 << 20};
    struct kafka_fetch_request_topics topic = {.topic = "t", .partitions = &partition, .partitions_count = 1};
    union kafka_request request;
    union kafka_response response;
    stele_kafka_defaults(KAFKA_TYPE_FETCH_REQUEST, &request);
    request.fetch.topics = &topic;
    request.fetch.topics_count = 1;
    node_kafka_send(conn, KAFKA_FETCH, version, &request);
    world_pair_pass(side->pair, 100);
    assert_true(node_kafka_poll(conn, KAFKA_FETCH, version, &response));
    const struct kafka_fetch_response_partitions *got = &response.fetch.responses[0].partitions[0];
    assert_true(got->error_code == 0 && got->tombstone_horizon == -1);
    for (size_t at = 0; at < got->records.count; at += (size_t)stele_batch_size(got->records.at + at)) {
        struct stele_batch_header header;
        assert_ok(stele_batch_check(got->records.at + at, (size_t)stele_batch_size(got->records.at + at), &header));
        assert_int_equal(header.attributes & STELE_BATCH_CONTROL, 0);
        if (at == 0)
            *out_first = header;
    }
    return got->records.count;
}

static int64_t offset_at(struct pair_side *side, int64_t timestamp)
{
    node_conn_send_list(side->conn, &topic_of(side, "t")->topic_id, 0, timestamp);
    return pair_side_take(side).body.list_offsets.results[0].offset;
}

static void test_no_kafka_consumer_gets_the_reset_batch(void **unused)
{
    struct test test = start_with_topic(28, NULL, 0);
    const struct node_shape idempotent = {.count = 1, .producer_id = 77};
    struct stele_batch_header first = {.base_offset = -1};
    (void)unused;
    assert_ok(put(test.old, idempotent).err);
    const size_t batch_bytes = consume_at(test.old, 12, 0, &first);
    begin_copy(&test);
    const int64_t before_ms = test.new->world->wall_ms;
    promote_at(&test, 6);
    assert_range(test.new, 0, 2);
    assert_int_equal(consume_at(test.new, 12, 0, &first), batch_bytes);
    assert_int_equal(consume_at(test.new, 12, 1, &first), STELE_BATCH_HEADER_BYTES);
    assert_true(first.base_offset == 1 && first.last_offset_delta == 0 && first.record_count == 0);
    assert_int_equal(consume_at(test.new, 4, 1, &first), 0);
    assert_int_equal(offset_at(test.new, before_ms), -1);
    assert_int_equal(offset_at(test.new, STELE_TIME_MAX_TIMESTAMP), 0);

    assert_int_equal(put(test.new, idempotent).base_offset, 2);
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, 1000);
    assert_int_equal(stele_log_bytes(partition_of(test.old)->log), stele_log_bytes(partition_of(test.new)->log));
    for (int i = 0; i < 4; i++) { /* the second time, the log remembers what it has read */
        struct pair_side *side = i < 2 ? test.new : test.old;
        assert_int_equal(consume_at(side, 12, 0, &first), 2 * batch_bytes);
        assert_int_equal(consume_at(side, 4, 1, &first), batch_bytes);
        assert_true(first.base_offset == 2 && offset_at(side, before_ms) == 2);
    }
    world_pair_free(test.pair);
}

static void test_a_full_standby_follows_the_start_of_the_source(void **unused)
{
    struct test test = prepare(31);
    struct sim_disk *disk = test.new->world->disk;
    (void)unused;
    node_world_set(test.new->world, "log.dir.reserve.bytes", "500000");
    (void)start(test);
    create_topic(test.old, "t", 1, NULL, 0);
    assert_ok(put(test.old, (struct node_shape){.count = 10}).err);
    begin_copy(&test);
    assert_ok(trim(test.old, 4).err);
    world_pair_pass(test.pair, 1000);
    assert_range(test.new, 4, 10);

    sim_disk_set_quota(disk, sim_disk_used_bytes(disk) + 400000);
    assert_copy_waits(&test, 10, "disk is full");
    assert_ok(trim(test.old, 11).err);
    world_pair_pass(test.pair, 15000);
    assert_range(test.new, 10, 10);
    assert_int_equal(stele_log_bytes(partition_of(test.new)->log), 0);
    world_pair_free(test.pair);
}

static void test_batches_without_a_leader_epoch_are_copied(void **unused)
{
    struct test test = start_with_topic(32, NULL, 0);
    const struct node_shape three = {.count = 3};
    struct stele_buf *batch = node_world_batch(test.old->world, &three, 1);
    struct stele_appended appended;
    (void)unused;
    world_pair_pass(test.pair, 100);
    stele_batch_stamp(batch->bytes, 0, -1);
    assert_ok(stele_log_append(
        partition_of(test.old)->log,
        &(struct stele_append){batch->bytes, batch->count, STELE_ORIGIN_REPLICATION, 0, false, NULL}, &appended));
    stele_buf_unref(batch);
    pair_side_stop(test.old);
    pair_side_start(test.old);
    begin_copy(&test);
    assert_range(test.new, 0, 3);
    assert_int_equal(stele_epoch_cache_latest(stele_log_epochs(partition_of(test.new)->log)), 0);
    assert_ok(put(test.old, three).err);
    world_pair_pass(test.pair, 1000);
    assert_range(test.new, 0, 6);
    world_pair_free(test.pair);
}

static void keep_text(void *arg, struct stele_buf *text)
{
    char **out = arg;
    *out = strndup((const char *)text->bytes, text->count);
    stele_buf_unref(text);
}

static void test_a_throttled_copy_knows_its_lag(void **unused)
{
    struct test test = start_with_topic(23, NULL, 0);
    const struct node_shape large = {.count = 1, .value_bytes = 10000};
    (void)unused;
    begin_copy(&test);
    assert_int_equal(progress_of(test.new).lag_ms, 0);
    steer(&test, false, 1000);
    for (int i = 0; i < 3; i++)
        assert_ok(put(test.old, large).err);
    world_pair_pass(test.pair, 3000);
    const struct stele_mirror_partition behind = progress_of(test.new);
    assert_true(behind.stop == STELE_MIRROR_RUNNING && behind.high_watermark == 1 && behind.source_end_offset == 3);
    assert_true(behind.lag_ms >= 2500 && behind.lag_bytes > 20000);
    char *text = NULL;
    assert_ok(stele_node_metrics(test.new->world->node, keep_text, &text));
    node_world_run(test.new->world);
    assert_contains(text, "stele_mirror_partitions{mirror=\"m\"} 1\n");
    assert_contains(text, "stele_mirror_stopped_partitions{mirror=\"m\"} 0\n");
    assert_contains(text, "stele_mirror_lag_records{mirror=\"m\"} 2\n");
    assert_contains(text, "stele_mirror_lag_seconds{mirror=\"m\"} 3");
    free(text);
    world_pair_pass(test.pair, 8000);
    assert_range(test.new, 0, 2);
    steer(&test, false, 0);
    assert_range(test.new, 0, 3);
    pair_side_kill(test.old);
    world_pair_pass(test.pair, 1000);
    assert_true(progress_of(test.new).stop == STELE_MIRROR_RETRYING && progress_of(test.new).lag_ms >= 1000);
    world_pair_free(test.pair);
}

/* Group offsets and ACLs. */

static int64_t offsets_written(struct pair_side *side)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < topic_of(side, STELE_OFFSETS_TOPIC_NAME)->partition_count; i++)
        sum += end_of(side, STELE_OFFSETS_TOPIC_NAME, i);
    return sum;
}

static void test_offsets_are_clamped_and_written_once(void **unused)
{
    struct test test = start_mirrored(prepare(20));
    (void)unused;
    commit(test.old, "a", 5);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(committed(test.new), 3);
    for (int i = 0; i < 4; i++)
        assert_ok(produce(test.old, "a", 0));
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(committed(test.new), 5);
    const int64_t written = offsets_written(test.new);
    pair_side_kill(test.new);
    pair_side_start(test.new);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(describe(test.new).groups_copied, 1);
    assert_int_equal(offsets_written(test.new), written);

    const struct stele_describe_mirror_source_response source =
        pair_side_ask(test.new, (struct stele_request){.header.api = STELE_API_DESCRIBE_MIRROR_SOURCE,
                                                       .body.describe_mirror_source = {.name = "m", ONLY("a")}})
            .body.describe_mirror_source;
    assert_true(source.partition_count == 2 && source.partitions[0].end_offset == 7 && source.offset_count == 1);
    assert_int_equal(source.offsets[0].offset, 5);

    delete_topic(test.old, "a");
    create_topic(test.old, "a", 2, NULL, 0);
    commit(test.old, "a", 0);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(committed(test.new), 5);
    assert_int_equal(pair_side_ask(test.new, (struct stele_request){.header.api = STELE_API_FETCH_MIRROR_SOURCE,
                                                                    .body.fetch_mirror_source = {"m", "a", 0, 0, 1}})
                         .body.fetch_mirror_source.err,
                     STELE_INCONSISTENT_TOPIC_ID);
    world_pair_free(test.pair);
}

static void test_local_offsets_stay_until_the_next_adoption(void **unused)
{
    struct test test = start_mirrored(prepare(21));
    (void)unused;
    commit(test.new, "a", 1);
    commit(test.old, "a", 3);
    pair_side_kill(test.new);
    pair_side_start(test.new);
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(describe(test.new).groups_skipped, 1);
    expect(ACT(test.new, PROMOTE, ACCEPT("group:g")), OK, "");
    assert_int_equal(committed(test.new), 1);

    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, POLL_MS);
    expect(ACT(test.old, PROMOTE), OK, "");
    assert_int_equal(committed(test.old), 1);

    commit(test.old, "a", 2);
    expect(ACT(test.new, DELETE), OK, "");
    expect(ACT(test.new, ADOPT, .definition = OF_OLD), OK, "");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(committed(test.new), 2);
    world_pair_free(test.pair);
}

static struct test prepare_with_acls(uint64_t seed)
{
    struct test test = prepare(seed);
    for (int i = 0; i < PAIR_SIDES; i++) {
        struct node_world *world = test.pair->sides[i].world;
        node_world_set(world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
        node_world_set(world, "super.users", "User:ANONYMOUS");
        node_world_set(world, "offsets.topic.num.partitions", "2");
    }
    return test;
}

static void add_acl(struct pair_side *side, const char *principal)
{
    const struct stele_acl_binding acl = {
        STELE_RESOURCE_TOPIC, "a", STELE_PATTERN_PREFIXED, principal, "*", STELE_OPERATION_READ, STELE_PERMISSION_DENY};
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}})
            .body.create_acls.err);
}

static struct stele_alter_mirror_request alter_acls(bool copies_acls)
{
    static const char *const changed[] = {"copies_acls"};
    return (struct stele_alter_mirror_request){.action = STELE_MIRROR_ALTER,
                                               .definition = {.copies_acls = copies_acls},
                                               .changed = changed,
                                               .changed_count = 1};
}

static void test_acls_are_added_on_request(void **unused)
{
    struct test test = start_mirrored(prepare_with_acls(22));
    const struct stele_security_table *acls = &log_of(test.new)->image.security.tables.acls;
    (void)unused;
    add_acl(test.old, "User:both");
    add_acl(test.old, "User:old");
    add_acl(test.new, "User:both");
    add_acl(test.new, "User:new");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(acls->count, 2);
    expect(act(test.new, alter_acls(true)), OK, "");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(acls->count, 3);
    assert_int_equal(
        stele_acl_compare(&acls->entries[2]->acl, &log_of(test.old)->image.security.tables.acls.entries[1]->acl), 0);
    const int64_t offset = log_of(test.new)->applied_offset;
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(log_of(test.new)->applied_offset, offset);
    world_pair_free(test.pair);
}

static void test_a_promotion_names_the_groups_that_keep_their_offsets(void **unused)
{
    struct test test = start_mirrored(prepare(40));
    const struct stele_group_partition partition = {.topic = "a"};
    const struct stele_request forget = {.header.api = STELE_API_OFFSET_DELETE,
                                         .body.offset_delete = {"g", &partition, 1, false}};
    (void)unused;
    commit(test.new, "a", 1);
    commit(test.old, "a", 3);
    const struct stele_alter_mirror_response plan = ACT(test.new, PROMOTE, .validate_only = true);
    assert_int_equal(plan.warning_count, 1);
    assert_contains(plan.warnings[0], "instead of the source's: g.");
    assert_ok(pair_side_ask(test.new, forget).body.offset_delete.results[0].err);
    assert_int_equal(ACT(test.new, PROMOTE).warning_count, 0);
    assert_int_equal(committed(test.new), 3);
    world_pair_free(test.pair);
}

/* Commits an offset for t-0 in a transaction that stays open for 20 seconds. */
static void commit_in_transaction(struct pair_side *side, int64_t offset)
{
    const struct stele_commit_partition partition = {.topic = "t", .offset = offset, .leader_epoch = -1};
    const struct stele_request find = {.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator = {.transactional_id = "id"}};
    assert_ok(pair_side_ask(side, find).body.find_coordinator.err);
    world_pair_pass(side->pair, 100);
    const struct stele_init_transactions_response init =
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_INIT_TRANSACTIONS,
                                                   .body.init_transactions = {"id", 20000, -1, -1}})
            .body.init_transactions;
    const struct stele_request request = {.header.api = STELE_API_TXN_OFFSET_COMMIT,
                                          .body.txn_offset_commit = {.transactional_id = "id",
                                                                     .producer_id = init.producer_id,
                                                                     .producer_epoch = init.producer_epoch,
                                                                     .group_id = "g",
                                                                     .member_epoch = -1,
                                                                     .partitions = &partition,
                                                                     .partition_count = 1}};
    const struct stele_txn_offset_commit_response response = pair_side_ask(side, request).body.txn_offset_commit;
    assert_ok(response.err);
    assert_ok(response.results[0].err);
}

static void promote_during_a_transaction(bool is_at_source, const char *words)
{
    struct test test = start_with_topic(41, NULL, 0);
    create_topic(test.old, "other", 1, NULL, 0);
    assert_ok(produce(test.old, "t", 0));
    commit(test.old, "t", 0);
    begin_copy(&test);
    assert_int_equal(committed(test.new), 0);
    commit_in_transaction(is_at_source ? test.old : test.new, 1);
    expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, words);
    expect(ACT(test.new, PROMOTE, ONLY("other")), OK, "");
    world_pair_pass(test.pair, 35000);
    expect(ACT(test.new, PROMOTE), OK, "");
    world_pair_free(test.pair);
}

static void test_a_promotion_waits_for_offsets_in_a_transaction_here(void **unused)
{
    (void)unused;
    promote_during_a_transaction(false, "group g has offsets in an open transaction of this cluster");
}

static void test_a_promotion_waits_for_offsets_in_a_transaction_at_the_source(void **unused)
{
    (void)unused;
    promote_during_a_transaction(true, "group g has an offset for t-0 in an open transaction at the source");
}

static void test_a_promotion_needs_every_coordinator_of_the_source(void **unused)
{
    struct test test = start_mirrored(prepare(42));
    (void)unused;
    add_leaderless_topic(test.old, STELE_OFFSETS_TOPIC_NAME, 1);
    expect(ACT(test.new, PROMOTE), POLICY_VIOLATION, "__consumer_offsets-0 has no leader");
    world_pair_free(test.pair);
}

static struct stele_describe_mirror_source_response describe_source(struct pair_side *side)
{
    return pair_side_ask(side, (struct stele_request){.header.api = STELE_API_DESCRIBE_MIRROR_SOURCE,
                                                      .body.describe_mirror_source.name = "m"})
        .body.describe_mirror_source;
}

static void test_verify_is_told_what_the_mirror_cannot_see(void **unused)
{
    struct test test = start_mirrored(prepare(43));
    (void)unused;
    expect(ACT(test.new, PROMOTE), OK, "");
    create_topic(test.old, "late", 2, NULL, 0);
    const struct stele_describe_mirror_source_response source = describe_source(test.new);
    assert_int_equal(source.partition_count, 5);
    assert_string_equal(source.partitions[4].topic, "late");
    assert_int_equal(source.partitions[4].partition, -1);
    add_leaderless_topic(test.old, STELE_OFFSETS_TOPIC_NAME, 1);
    assert_contains(describe_source(test.new).message, "__consumer_offsets-0 has no leader");
    world_pair_free(test.pair);
}

/* world_pair_free fails the test if a node has leaked memory. */
static void test_fetched_records_of_the_source_are_freed(void **unused)
{
    struct test test = start_mirrored(prepare(44));
    const struct stele_request request = {.header.api = STELE_API_FETCH_MIRROR_SOURCE,
                                          .body.fetch_mirror_source = {"m", "a", 0, 0, 1 << 20}};
    (void)unused;
    assert_true(pair_side_ask(test.new, request).body.fetch_mirror_source.records_bytes > 0);
    world_pair_free(test.pair);
}

static void test_a_diverged_partition_keeps_its_offsets(void **unused)
{
    struct test test = start_mirrored(prepare(43));
    (void)unused;
    expect(ACT(test.new, FAILOVER), OK, "");
    for (int i = 0; i < 5; i++)
        assert_ok(produce(i < 2 ? test.old : test.new, "a", 0));
    commit(test.old, "a", 3);
    commit(test.new, "a", 6);
    test.old->holds_fetches = true;
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, POLL_MS);
    assert_int_equal(committed(test.old), 3);
    test.old->holds_fetches = false;
    world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
    assert_int_equal(stop_of(test.old), STELE_MIRROR_DIVERGED);
    assert_int_equal(committed(test.old), 3);
    expect(truncate_listed(test.old, "a"), OK, "");
    world_pair_pass(test.pair, (int64_t)2 * POLL_MS);
    assert_int_equal(committed(test.old), 6);
    world_pair_free(test.pair);
}

/* The other side has no offset that would replace the group's. */
static void test_a_truncation_lowers_group_offsets(void **unused)
{
    (void)unused;
    for (int64_t offset = 2; offset <= 5; offset += 3) {
        struct test test = prepare(45);
        node_world_set(test.old->world, "offsets.topic.num.partitions", offset == 5 ? "31" : "1");
        (void)start_mirrored(test);
        expect(ACT(test.new, FAILOVER), OK, "");
        for (int i = 0; i < 7; i++)
            assert_ok(produce(i < 2 ? test.old : test.new, "a", 0));
        commit(test.old, "a", offset);
        expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
        world_pair_pass(test.pair, 300);
        assert_int_equal(ACT(test.old, TRUNCATE, .validate_only = true).partition_count, 1);
        assert_int_equal(committed(test.old), offset);
        expect(truncate_listed(test.old, "a"), OK, "");
        pair_side_kill(test.old);
        pair_side_start(test.old);
        assert_int_equal(committed(test.old), stele_min_i64(offset, 3));
        world_pair_free(test.pair);
    }
}

static void test_a_truncation_waits_for_offsets_in_a_transaction(void **unused)
{
    struct test test = start_with_topic(46, NULL, 0);
    (void)unused;
    commit(test.old, "t", 0);
    begin_copy(&test);
    expect(ACT(test.new, FAILOVER), OK, "");
    assert_ok(produce(test.old, "t", 0));
    commit_in_transaction(test.old, 1);
    expect(ACT(test.old, ADOPT, .definition = OF_NEW), OK, "");
    world_pair_pass(test.pair, 300);
    expect(truncate_listed(test.old, "t"), POLICY_VIOLATION, "group g has an offset for t-0 in an open transaction");
    assert_range(test.old, 0, 1);
    world_pair_pass(test.pair, 35000);
    assert_int_equal(truncate_listed(test.old, "t").partition_count, 1);
    world_pair_free(test.pair);
}

static void test_only_a_node_commits_for_a_mirror(void **unused)
{
    struct test test = start(prepare(47));
    const struct stele_commit_partition partition = {.topic = "a", .leader_epoch = -1};
    const struct stele_acl_binding acl = {
        STELE_RESOURCE_CLUSTER,   "kafka-cluster",       STELE_PATTERN_LITERAL, "User:*", "*",
        STELE_OPERATION_DESCRIBE, STELE_PERMISSION_ALLOW};
    const struct stele_request lower = {
        .header.api = STELE_API_OFFSET_COMMIT,
        .body.offset_commit = {
            .group_id = "other", .member_epoch = -1, .partitions = &partition, .partition_count = 1, .is_mirrored = 2}};
    (void)unused;
    create_topic(test.old, "a", 1, NULL, 0);
    commit(test.old, "a", 1);
    pair_side_stop(test.old);
    node_world_set(test.old->world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
    node_world_set(test.old->world, "allow.everyone.if.no.acl.found", "true");
    pair_side_start(test.old);
    assert_ok(pair_side_ask(test.old,
                            (struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}})
                  .body.create_acls.err);
    assert_int_equal(pair_side_ask(test.old, lower).body.offset_commit.err, STELE_CLUSTER_AUTHORIZATION_FAILED);
    assert_int_equal(committed(test.old), 1);
    world_pair_free(test.pair);
}

/* The worlds check that nothing leaks. Each ending hits the first copy, with its turns and its commit, at another step.
 */
static void test_a_copy_of_offsets_and_acls_ends_at_any_step(void **unused)
{
    bool is_copied = false;
    (void)unused;
    for (int steps = 0; !is_copied; steps += 17) {
        struct test test = start_mirrored(prepare_with_acls(23));
        commit(test.old, "a", 2);
        add_acl(test.old, "User:old");
        expect(act(test.new, alter_acls(true)), OK, "");
        for (int i = 0; i < steps; i++) {
            if (!world_pair_step(test.pair))
                (void)world_pair_advance(test.pair, 1000);
        }
        is_copied = log_of(test.new)->image.security.tables.acls.count > 0;
        if (steps % 3 == 0) {
            expect(act(test.new, alter_acls(true)), OK, "");
            expect(ACT(test.new, PROMOTE), OK, "");
        } else {
            (steps % 3 == 1 ? pair_side_kill : pair_side_stop)(test.new);
            pair_side_start(test.new);
            world_pair_pass(test.pair, POLL_MS);
        }
        assert_int_equal(committed(test.new), 2);
        world_pair_free(test.pair);
    }
}

static void test_the_source_has_a_quota(void **unused)
{
    struct test test = start_with_topic(25, NULL, 0);
    const struct stele_request quota = {.header.api = STELE_API_ALTER_QUOTA,
                                        .body.alter_quota = {NULL, "", -1, 2000, false}};
    (void)unused;
    begin_copy(&test);
    assert_ok(pair_side_ask(test.old, quota).body.alter_quota.err);
    for (int i = 0; i < 3; i++)
        assert_ok(put(test.old, (struct node_shape){.count = 1, .value_bytes = 30000}).err);
    world_pair_pass(test.pair, 5000);
    const struct stele_mirror_partition behind = progress_of(test.new);
    assert_true(behind.stop == STELE_MIRROR_RUNNING && behind.high_watermark < 3 && behind.lag_ms > 0);
    world_pair_pass(test.pair, 60000);
    assert_range(test.new, 0, 3);
    world_pair_free(test.pair);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reports_are_fenced),
        cmocka_unit_test(test_elections_keep_the_state),
        cmocka_unit_test(test_configs_of_kafka),
        cmocka_unit_test(test_tier_configs_begin_as_the_sources),
        cmocka_unit_test(test_create_and_follow),
        cmocka_unit_test(test_bad_definitions),
        cmocka_unit_test(test_missing_rights),
        cmocka_unit_test(test_budget),
        cmocka_unit_test(test_silent_source),
        cmocka_unit_test(test_deleted_and_recreated),
        cmocka_unit_test(test_one_broker_of_two_does_not_stop_a_copy),
        cmocka_unit_test(test_caught_up_is_renewed),
        cmocka_unit_test(test_accept_gaps),
        cmocka_unit_test(test_promote_refusals),
        cmocka_unit_test(test_promote),
        cmocka_unit_test(test_a_promoted_mirror_creates_no_topic),
        cmocka_unit_test(test_an_interrupted_promotion_is_repeated),
        cmocka_unit_test(test_a_promotion_notices_lost_records),
        cmocka_unit_test(test_many_partitions_without_a_leader),
        cmocka_unit_test(test_failover_and_back),
        cmocka_unit_test(test_the_source_deletes_records),
        cmocka_unit_test(test_a_compacted_topic),
        cmocka_unit_test(test_a_compacted_topic_fails_back),
        cmocka_unit_test(test_a_truncated_promotion_vouches_for_nothing),
        cmocka_unit_test(test_a_late_marker_vouches_for_nothing),
        cmocka_unit_test(test_a_promotion_waits_for_a_commit_marker),
        cmocka_unit_test(test_a_promotion_notices_a_commit_after_the_lag_check),
        cmocka_unit_test(test_a_promotion_must_see_the_open_transactions),
        cmocka_unit_test(test_a_fail_back_refuses_a_commit),
        cmocka_unit_test(test_a_dropped_commit_is_logged),
        cmocka_unit_test(test_two_mirrors_of_one_source),
        cmocka_unit_test(test_a_copy_waits_for_room_and_replicas),
        cmocka_unit_test(test_epochs_and_producers_across_a_promotion),
        cmocka_unit_test(test_no_kafka_consumer_gets_the_reset_batch),
        cmocka_unit_test(test_a_full_standby_follows_the_start_of_the_source),
        cmocka_unit_test(test_batches_without_a_leader_epoch_are_copied),
        cmocka_unit_test(test_a_throttled_copy_knows_its_lag),
        cmocka_unit_test(test_the_source_has_a_quota),
        cmocka_unit_test(test_offsets_are_clamped_and_written_once),
        cmocka_unit_test(test_local_offsets_stay_until_the_next_adoption),
        cmocka_unit_test(test_a_promotion_names_the_groups_that_keep_their_offsets),
        cmocka_unit_test(test_a_promotion_waits_for_offsets_in_a_transaction_here),
        cmocka_unit_test(test_a_promotion_waits_for_offsets_in_a_transaction_at_the_source),
        cmocka_unit_test(test_a_promotion_needs_every_coordinator_of_the_source),
        cmocka_unit_test(test_verify_is_told_what_the_mirror_cannot_see),
        cmocka_unit_test(test_fetched_records_of_the_source_are_freed),
        cmocka_unit_test(test_a_diverged_partition_keeps_its_offsets),
        cmocka_unit_test(test_a_truncation_lowers_group_offsets),
        cmocka_unit_test(test_a_truncation_waits_for_offsets_in_a_transaction),
        cmocka_unit_test(test_only_a_node_commits_for_a_mirror),
        cmocka_unit_test(test_acls_are_added_on_request),
        cmocka_unit_test(test_a_copy_of_offsets_and_acls_ends_at_any_step),
        cmocka_unit_test(test_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
