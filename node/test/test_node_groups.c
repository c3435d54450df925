/* The coordinator runtime and the group handlers on one node with two data shards. */
#include "coordinator/groups.h"
#include "node/coordinator/group_markers.h"
#include "node/core/txn_admission.h"
#include "node/node_struct.h"
#include "node/partition/internal_log.h"
#include "node/test/node_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OFFSETS STELE_OFFSETS_TOPIC_NAME
#define TXN_STATE STELE_TXN_TOPIC_NAME

static struct node_world *world;
static struct node_conn *conn;
static struct stele_uuid topic_id;

static struct stele_response take(struct node_conn *from)
{
    struct node_answer answer;
    node_conn_take(from, &answer);
    return answer.response;
}

static struct stele_response call(struct stele_request request)
{
    (void)node_conn_send(conn, &request, NULL, 0);
    return take(conn);
}

static struct stele_find_coordinator_response find(const char *group_id)
{
    return call((struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator.group_id = group_id})
        .body.find_coordinator;
}

static void send_commit(const char *group_id, int64_t offset)
{
    struct stele_commit_partition partition = {.topic = "t", .offset = offset, .leader_epoch = -1, .metadata = "m"};
    struct stele_request request = {
        .header.api = STELE_API_OFFSET_COMMIT,
        .body.offset_commit = {
            .group_id = group_id, .member_epoch = -1, .partitions = &partition, .partition_count = 1}};
    (void)node_conn_send(conn, &request, NULL, 0);
}

static enum stele_err commit(const char *group_id, int64_t offset)
{
    send_commit(group_id, offset);
    struct stele_offset_commit_response response = take(conn).body.offset_commit;
    return response.err != STELE_OK ? response.err : response.results[0].err;
}

static struct stele_request fetch_request(const char *group_id)
{
    static const struct stele_group_partition partition = {.topic = "t"};
    return (struct stele_request){
        .header.api = STELE_API_OFFSET_FETCH,
        .body.offset_fetch = {
            .group_id = group_id, .member_epoch = -1, .partitions = &partition, .partition_count = 1}};
}

static int64_t committed(const char *group_id)
{
    struct stele_offset_fetch_response response = call(fetch_request(group_id)).body.offset_fetch;
    assert_ok(response.err);
    return response.offsets[0].offset;
}

static struct stele_request describe_request(const char *group_id)
{
    return (struct stele_request){.header.api = STELE_API_DESCRIBE_GROUP,
                                  .body.describe_group = {.group_id = group_id, .with_lag = true}};
}

static struct stele_describe_group_response describe(const char *group_id)
{
    return call(describe_request(group_id)).body.describe_group;
}

static void send_group_heartbeat(struct node_conn *from, const char *group_id, const char *member_id, int32_t epoch,
                                 int32_t max_wait_ms)
{
    static const char *const topics[] = {"t"};
    struct stele_request request = {.header.api = STELE_API_GROUP_HEARTBEAT,
                                    .body.group_heartbeat = {.group_id = group_id,
                                                             .member_id = member_id,
                                                             .member_epoch = epoch,
                                                             .rebalance_timeout_ms = epoch == 0 ? 60000 : -1,
                                                             .has_subscription = epoch == 0,
                                                             .topics = topics,
                                                             .topic_count = epoch == 0,
                                                             .has_owned = epoch == 0,
                                                             .max_wait_ms = max_wait_ms}};
    (void)node_conn_send(from, &request, NULL, 0);
}

static void send_heartbeat(struct node_conn *from, const char *member_id, int32_t epoch, int32_t max_wait_ms)
{
    send_group_heartbeat(from, "g", member_id, epoch, max_wait_ms);
}

static struct stele_group_heartbeat_response heartbeat(const char *group_id, const char *member_id, int32_t epoch)
{
    send_group_heartbeat(conn, group_id, member_id, epoch, 0);
    return take(conn).body.group_heartbeat;
}

static int32_t join(struct node_conn *from, const char *member_id)
{
    send_heartbeat(from, member_id, 0, 0);
    struct stele_group_heartbeat_response response = take(from).body.group_heartbeat;
    assert_ok(response.err);
    return response.member_epoch;
}

static bool has_response(struct node_conn *from)
{
    node_world_run(world);
    return from->out_count > 0;
}

static void start(void)
{
    node_world_start(world);
    node_world_pass(world, 100);
    conn = node_world_greet(world, STELE_SHARD_DATA);
}

static void begin_without_groups(uint64_t seed)
{
    world = node_world_new(seed, 2);
    node_world_set(world, "offsets.topic.num.partitions", "3");
    node_world_set(world, "offsets.topic.segment.bytes", "1024");
    node_world_set(world, "group.consumer.assignment.interval.ms", "0");
    node_world_set(world, "log.flush.before.ack", "true");
    start();
    assert_ok(node_conn_create_topic(conn, "t", 2, &topic_id));
}

static void begin(uint64_t seed)
{
    begin_without_groups(seed);
    assert_ok(find("g").err);
    node_world_pass(world, 100);
}

static void end(void)
{
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static struct stele_metadata_topic offsets_topic(void)
{
    static const char *const name = OFFSETS;
    return call((struct stele_request){.header.api = STELE_API_METADATA,
                                       .body.metadata = {.topics = &name, .topic_count = 1}})
        .body.metadata.topics[0];
}

static enum stele_err delete_offsets_topic(void)
{
    return call((struct stele_request){.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = OFFSETS})
        .body.delete_topic.err;
}

static enum stele_err alter(enum stele_subject_kind kind, const char *subject, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {name, value};
    return call(
               (struct stele_request){
                   .header.api = STELE_API_ALTER_SETTINGS,
                   .body.alter_settings = {.kind = kind, .subject = subject, .settings = &setting, .setting_count = 1}})
        .body.alter_settings.err;
}

static void test_first_use_creates_a_protected_topic(void **state)
{
    (void)state;
    struct stele_uuid id;
    begin_without_groups(1);
    assert_int_equal(node_conn_create_topic(conn, OFFSETS, 1, &id), STELE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(find("").err, STELE_INVALID_GROUP_ID);
    assert_int_equal(commit("g", 1), STELE_NOT_COORDINATOR);
    assert_int_equal(offsets_topic().err, STELE_UNKNOWN_TOPIC_OR_PARTITION);

    assert_int_equal(find("g").partition, 'g' % 3);
    struct stele_metadata_topic topic = offsets_topic();
    assert_true(topic.is_internal);
    assert_int_equal(topic.partition_count, 3);
    assert_int_equal(node_conn_produce(conn, &topic.topic_id, 0)->err, STELE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(call((struct stele_request){.header.api = STELE_API_CREATE_PARTITIONS,
                                                 .body.create_partitions = {.name = OFFSETS, .partition_count = 4}})
                         .body.create_partitions.err,
                     STELE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, OFFSETS, "cleanup.policy", NULL), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, OFFSETS, "cleanup.policy", "compact,delete"), STELE_INVALID_CONFIG);
    assert_int_equal(delete_offsets_topic(), STELE_INVALID_TOPIC_EXCEPTION);
    assert_ok(commit("g", 1));

    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "offsets.topic.delete.enable", "true"));
    assert_ok(delete_offsets_topic());
    assert_ok(find("g").err);
    node_world_pass(world, 100);
    assert_int_equal(committed("g"), -1);
    end();
}

static void test_old_level_and_a_users_topic_of_the_name(void **state)
{
    (void)state;
    struct stele_uuid id;
    begin_without_groups(2);
    world->node->control.mlog.image.level = 3;
    assert_ok(node_conn_create_topic(conn, OFFSETS, 1, &id));
    assert_int_equal(find("g").err, STELE_UNSUPPORTED_VERSION);
    assert_non_null(strstr(find("g").message, "stele cluster level 4"));

    assert_ok(call((struct stele_request){.header.api = STELE_API_UPDATE_LEVEL, .body.update_level.level = 4})
                  .body.update_level.err);
    assert_non_null(strstr(find("g").message, "a user created a topic of that name"));
    assert_int_equal(commit("g", 1), STELE_INVALID_TOPIC_EXCEPTION);
    assert_ok(node_conn_produce(conn, &id, 0)->err);
    assert_int_equal(node_world_check_partition(conn, &id, 0, false), 1);
    assert_ok(delete_offsets_topic());
    assert_ok(find("g").err);
    end();
}

static struct stele_request find_txn_request(const char *id)
{
    return (struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                  .body.find_coordinator.transactional_id = id};
}

static struct stele_find_coordinator_response find_txn(const char *id)
{
    return call(find_txn_request(id)).body.find_coordinator;
}

static enum stele_err delete_txn_topic(void)
{
    return call((struct stele_request){.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = TXN_STATE})
        .body.delete_topic.err;
}

static const char *txn_topic_setting(const char *name)
{
    const struct stele_describe_settings_response response =
        call((struct stele_request){.header.api = STELE_API_DESCRIBE_SETTINGS,
                                    .body.describe_settings = {.kind = STELE_SUBJECT_TOPIC, .subject = TXN_STATE}})
            .body.describe_settings;
    for (size_t i = 0; i < response.setting_count; i++)
        if (strcmp(response.settings[i].name, name) == 0)
            return response.settings[i].value;
    return "";
}

static void test_the_first_producers_create_a_protected_transaction_topic(void **state)
{
    (void)state;
    struct stele_uuid id;
    static char long_id[INT16_MAX + 2];
    begin_without_groups(1);
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "transaction.state.log.num.partitions", "4"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "transaction.state.log.segment.bytes", "2048"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "transaction.state.log.replication.factor", "3"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "unclean.leader.election.enable", "true"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "offsets.topic.delete.enable", "true"));
    assert_int_equal(node_conn_create_topic(conn, TXN_STATE, 1, &id), STELE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(find_txn("").err, STELE_INVALID_REQUEST);
    assert_int_equal(find_txn("\xff").err, STELE_INVALID_REQUEST);
    assert_int_equal(find_txn(memset(long_id, 'x', sizeof(long_id) - 1)).err, STELE_INVALID_REQUEST);
    assert_non_null(strstr(find_txn("a").message, "transaction.state.log.replication.factor"));

    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "transaction.state.log.replication.factor", NULL));
    struct node_conn *other = node_world_greet(world, STELE_SHARD_DATA);
    struct stele_request request = find_txn_request("b");
    (void)node_conn_send(other, &request, NULL, 0);
    assert_int_equal(find_txn("c").partition, 'c' % 4);
    assert_int_equal(take(other).body.find_coordinator.partition, 'b' % 4);
    assert_int_equal(offsets_topic().err, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_string_equal(txn_topic_setting("cleanup.policy"), "compact");
    assert_string_equal(txn_topic_setting("segment.bytes"), "2048");
    assert_string_equal(txn_topic_setting("unclean.leader.election.enable"), "false");
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, TXN_STATE, "cleanup.policy", "delete"), STELE_INVALID_CONFIG);
    assert_int_equal(delete_txn_topic(), STELE_INVALID_TOPIC_EXCEPTION);
    end();
}

static void test_transactions_need_level_6_and_spare_a_users_topic(void **state)
{
    (void)state;
    struct stele_uuid id;
    begin_without_groups(2);
    world->node->control.mlog.image.level = 5;
    assert_ok(node_conn_create_topic(conn, TXN_STATE, 1, &id));
    assert_int_equal(find_txn("a").err, STELE_UNSUPPORTED_VERSION);
    assert_non_null(strstr(find_txn("a").message, "stele cluster level 6"));

    assert_ok(call((struct stele_request){.header.api = STELE_API_UPDATE_LEVEL, .body.update_level.level = 6})
                  .body.update_level.err);
    assert_non_null(strstr(find_txn("a").message, "stele topic delete " TXN_STATE));
    assert_ok(node_conn_produce(conn, &id, 0)->err);
    assert_int_equal(node_world_check_partition(conn, &id, 0, false), 1);
    assert_ok(delete_txn_topic());
    assert_ok(find_txn("a").err);
    end();
}

static void test_a_pattern_that_release_0_4_refuses_needs_level_6(void **state)
{
    (void)state;
    struct stele_request request = {.header.api = STELE_API_GROUP_HEARTBEAT,
                                    .body.group_heartbeat = {.group_id = "g",
                                                             .member_id = "a",
                                                             .rebalance_timeout_ms = 60000,
                                                             .has_subscription = true,
                                                             .pattern = "[\\w-.]+"}};
    begin(2);
    world->node->context.feature_level = 5;
    assert_non_null(strstr(call(request).body.group_heartbeat.message, "stele cluster level 6"));
    world->node->context.feature_level = 6;
    assert_int_equal(call(request).body.group_heartbeat.assignment_count, 1);
    end();
}

static void test_nothing_is_served_while_loading(void **state)
{
    (void)state;
    int refusals = 0;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        begin(seed);
        for (int64_t offset = 1; offset <= 60; offset++) /* several segments, so several jobs */
            assert_ok(commit("g", offset));
        node_world_crash(world, SIM_DISK_ADVERSARIAL);
        node_world_start_until_ready(world);
        world->holds_jobs = true;
        conn = node_world_greet(world, STELE_SHARD_DATA);
        node_world_pass(world, 100);
        struct stele_offset_fetch_response response = call(fetch_request("g")).body.offset_fetch;
        refusals += response.err == STELE_COORDINATOR_LOAD_IN_PROGRESS;
        assert_true(response.err == STELE_COORDINATOR_LOAD_IN_PROGRESS || response.offsets[0].offset == 60);
        world->holds_jobs = false;
        node_world_pass(world, 100);
        assert_int_equal(committed("g"), 60);
        end();
    }
    assert_true(refusals > 0);
}

static void test_a_commit_and_a_read_of_it_wait_for_the_high_watermark(void **state)
{
    (void)state;
    begin(3);
    struct node_conn *reader = node_world_greet(world, STELE_SHARD_DATA + 1);
    struct stele_request fetch = fetch_request("g");
    world->holds_jobs = true; /* with flush.before.ack the high watermark follows the syncs */
    send_commit("g", 7);
    assert_false(has_response(conn));
    (void)node_conn_send(reader, &fetch, NULL, 0);
    assert_false(has_response(reader));
    world->holds_jobs = false;
    assert_ok(take(conn).body.offset_commit.err);
    assert_int_equal(take(reader).body.offset_fetch.offsets[0].offset, 7);

    world->holds_jobs = true;
    send_commit("g", 8);
    node_world_pass(world, 5100);
    assert_int_equal(take(conn).body.offset_commit.err, STELE_COORDINATOR_NOT_AVAILABLE);
    world->holds_jobs = false;
    assert_int_equal(committed("g"), 8);
    end();
}

static void test_a_held_heartbeat_ends_for_news_a_request_or_its_time(void **state)
{
    (void)state;
    for (int shard = STELE_SHARD_DATA; shard < STELE_SHARD_DATA + 2; shard++) {
        begin(4);
        struct node_conn *member = node_world_greet(world, shard);
        struct stele_request fetch = fetch_request("g");
        int32_t epoch = join(member, "a");
        send_heartbeat(member, "a", epoch, 3000);
        node_world_pass(world, 2900);
        assert_false(has_response(member));
        node_world_pass(world, 200);
        assert_int_equal(take(member).body.group_heartbeat.next_heartbeat_ms, 0);

        send_heartbeat(member, "a", epoch, 3000);
        assert_false(has_response(member));
        (void)node_conn_send(member, &fetch, NULL, 0);
        assert_int_equal(take(member).body.group_heartbeat.next_heartbeat_ms, 100);
        assert_ok(take(member).body.offset_fetch.err);

        send_heartbeat(member, "a", epoch, 3000);
        assert_false(has_response(member));
        assert_ok(call((struct stele_request){.header.api = STELE_API_CREATE_PARTITIONS,
                                              .body.create_partitions = {.name = "t", .partition_count = 3}})
                      .body.create_partitions.err);
        node_world_pass(world, 10);
        assert_int_equal(take(member).body.group_heartbeat.next_heartbeat_ms, 0);
        send_heartbeat(member, "a", epoch, 3000);
        assert_int_equal(take(member).body.group_heartbeat.assignment[0].partition_count, 3);
        end();
    }
}

static void test_a_closed_connection_removes_its_member_unless_it_reconnects(void **state)
{
    (void)state;
    begin(5);
    struct node_conn *member = node_world_greet(world, STELE_SHARD_DATA + 1);
    int32_t epoch = join(member, "a");
    send_heartbeat(member, "a", epoch, 3000);
    node_world_run(world);
    node_conn_drop(member);
    node_world_pass(world, 900);
    member = node_world_greet(world, STELE_SHARD_DATA);
    send_heartbeat(member, "a", epoch, 0);
    assert_ok(take(member).body.group_heartbeat.err);
    node_world_pass(world, 3000);
    assert_int_equal(describe("g").member_count, 1);
    assert_int_equal(describe("g").group_epoch, epoch);

    node_conn_drop(member);
    node_world_pass(world, 1100);
    assert_int_equal(describe("g").state, STELE_GROUP_EMPTY);
    end();
}

/* The groups "g", "j" and "m" are in one partition. */

static void keep_heartbeating(int32_t epoch, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        assert_ok(heartbeat("g", "a", epoch).err);
        assert_int_equal(committed("g"), 5);
        node_world_pass(world, 1000);
    }
}

static void expect_no_reload(void)
{
    assert_int_equal(world->traces[STELE_TRACE_COORDINATOR_FAILED], 0);
    assert_int_equal(world->traces[STELE_TRACE_COORDINATOR_LOADED], 3);
}

static void test_a_full_disk_stops_only_the_requests_that_write(void **state)
{
    (void)state;
    begin(8);
    assert_ok(commit("g", 5));
    int32_t epoch = join(conn, "a");
    assert_ok(heartbeat("j", "silent", 0).err);
    sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk));

    /* The first write finds out that the disk is full. Its group waits, and shows nothing of it. */
    struct node_conn *writer = node_world_greet(world, STELE_SHARD_DATA + 1);
    struct stele_request fetch = fetch_request("m");
    send_commit("m", 9);
    (void)node_conn_send(conn, &fetch, NULL, 0);
    assert_false(has_response(conn));
    send_group_heartbeat(writer, "g", "b", 0, 0);
    struct stele_group_heartbeat_response refused = take(writer).body.group_heartbeat;
    assert_int_equal(refused.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(refused.message, "disk is full"));
    node_world_pass(world, 5100);
    assert_int_equal(take(conn).body.offset_commit.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(take(conn).body.offset_fetch.err, STELE_COORDINATOR_NOT_AVAILABLE);

    keep_heartbeating(epoch, 20); /* past the session of the silent member */
    assert_int_equal(describe("j").member_count, 1);
    sim_disk_set_quota(world->disk, INT64_MAX / 2);
    keep_heartbeating(epoch, 35);
    assert_int_equal(describe("j").member_count, 0);
    assert_int_equal(describe("g").member_count, 1);
    assert_int_equal(committed("m"), 9);
    expect_no_reload();
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    assert_int_equal(committed("m"), 9);
    end();
}

static void test_a_node_stops_with_records_that_wait_for_room(void **state)
{
    (void)state;
    begin(9);
    assert_ok(commit("g", 5));
    sim_disk_break(world->disk, "*" OFFSETS "*", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    send_commit("g", 6);
    assert_false(has_response(conn));
    sim_disk_mend(world->disk, "*" OFFSETS "*");
    assert_ok(node_world_stop(world));
    start();
    assert_int_equal(committed("g"), 5);
    end();
}

enum { WIDE = 40 }; /* partitions of the topic "wide" */

/* Commits `count` offsets, which go round the partitions of "wide". */
static struct stele_offset_commit_response commit_wide(const char *group_id, size_t count, size_t metadata_bytes)
{
    struct stele_commit_partition *partitions = stele_arena_array(&world->arena, count, sizeof(*partitions));
    char *metadata = memset(stele_arena_alloc(&world->arena, metadata_bytes + 1), 'm', metadata_bytes);
    for (size_t i = 0; i < count; i++)
        partitions[i] = (struct stele_commit_partition){
            .topic = "wide", .partition = (int32_t)(i % WIDE), .offset = 1, .leader_epoch = -1, .metadata = metadata};
    return call((struct stele_request){.header.api = STELE_API_OFFSET_COMMIT,
                                       .body.offset_commit = {.group_id = group_id,
                                                              .member_epoch = -1,
                                                              .partitions = partitions,
                                                              .partition_count = count}})
        .body.offset_commit;
}

static void test_a_batch_or_response_beyond_the_memory_limit_spares_other_groups(void **state)
{
    (void)state;
    enum { REPEATS = 2000 };
    static struct stele_group_partition repeats[REPEATS];
    char long_id[STELE_GROUP_ID_BYTES_MAX + 1] = {0};
    struct stele_uuid id;
    begin(10);
    assert_ok(node_conn_create_topic(conn, "wide", WIDE, &id));
    assert_ok(commit("g", 5));
    int32_t epoch = join(conn, "a");
    assert_ok(commit_wide("j", WIDE, 4000).err);
    world->mem.mem.limit_bytes = world->mem.mem.total_bytes + (5 << 20);

    for (size_t i = 0; i < REPEATS; i++)
        repeats[i] = (struct stele_group_partition){.topic = "wide"};
    struct stele_request fetch = fetch_request("j");
    fetch.body.offset_fetch.partitions = repeats;
    fetch.body.offset_fetch.partition_count = REPEATS;
    struct stele_offset_fetch_response response = call(fetch).body.offset_fetch;
    assert_int_equal(response.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(response.message, "memory.limit"));

    /* Each record repeats the group id. */
    assert_ok(commit_wide(memset(long_id, 'x', sizeof(long_id) - 1), 7000, 0).err);
    keep_heartbeating(epoch, 2);
    expect_no_reload();
    end();
}

static void test_offsets_beyond_the_memory_limit_are_loaded_listed_and_deleted(void **state)
{
    (void)state;
    enum { GROUPS = 80, LIMIT = 4 << 20 };
    struct stele_budget_client clients[STELE_BUDGET_CLIENTS];
    struct stele_uuid id;
    char group_id[16];
    begin(11);
    assert_ok(node_conn_create_topic(conn, "wide", WIDE, &id));
    assert_ok(commit("g", 5));
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(group_id, sizeof(group_id), "old-%d", i);
        assert_ok(commit_wide(group_id, WIDE, 4000).results[WIDE - 1].err);
    }
    assert_ok(node_world_stop(world));
    node_world_set(world, "memory.limit", "4194304");
    stele_node_limit_memory(world->settings, &world->mem.mem);
    start();
    assert_true(stele_budget_used(&world->mem.mem, STELE_BUDGET_OFFSETS) > (int64_t)3 * LIMIT);

    assert_ok(commit("g", 6));
    struct stele_group_partition_result refused = commit_wide("new", 1, 0).results[0];
    assert_int_equal(refused.err, STELE_INVALID_COMMIT_OFFSET_SIZE);
    assert_non_null(strstr(refused.message, "memory.budget.offsets"));
    assert_int_equal(stele_budget_clients(&world->shards[0].env, STELE_BUDGET_OFFSETS, clients), 1);
    assert_non_null(strstr(clients[0].text, "User:ANONYMOUS"));
    assert_int_equal(call((struct stele_request){.header.api = STELE_API_LIST_GROUPS}).body.list_groups.group_count,
                     GROUPS + 1);
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(group_id, sizeof(group_id), "old-%d", i);
        assert_ok(
            call((struct stele_request){.header.api = STELE_API_DELETE_GROUP, .body.delete_group.group_id = group_id})
                .body.delete_group.err);
    }
    assert_ok(commit("new", 1));
    end();
}

static struct stele_list_groups_response list_slice(int32_t slice, int32_t slice_count)
{
    return call((struct stele_request){.header.api = STELE_API_LIST_GROUPS,
                                       .body.list_groups = {.slice = slice, .slice_count = slice_count}})
        .body.list_groups;
}

static void test_many_groups_are_listed_in_slices(void **state)
{
    (void)state;
    enum { GROUPS = 250, PARTITIONS = 50 };
    char group_id[16];
    begin_without_groups(12);
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "offsets.topic.num.partitions", "50"));
    assert_ok(find("g").err);
    node_world_pass(world, 100);
    /* A node judges the size of its list by its largest partition. */
    for (int i = 0, count = 0; count < GROUPS; i++) {
        (void)snprintf(group_id, sizeof(group_id), "%d", i);
        if (stele_group_partition(group_id, PARTITIONS) != 0)
            continue;
        assert_ok(commit(group_id, 1));
        count++;
    }
    assert_int_equal(list_slice(0, 0).group_count, GROUPS);
    struct stele_list_groups_response whole = list_slice(0, 1);
    assert_int_equal(whole.needed_slice_count, 2);
    assert_int_equal(whole.group_count + whole.partition_count, 0);
    size_t total = 0;
    for (int32_t i = 0; i < whole.needed_slice_count; i++) {
        struct stele_list_groups_response slice = list_slice(i, whole.needed_slice_count);
        assert_int_equal(slice.partition_count, PARTITIONS);
        assert_in_range(slice.group_count, GROUPS / 3, 2 * GROUPS / 3);
        total += slice.group_count;
    }
    assert_int_equal(total, GROUPS);
    end();
}

static void keep_text(void *arg, struct stele_buf *text)
{
    char **out = arg;
    *out = stele_arena_string(&world->arena, (const char *)text->bytes, text->count);
    stele_buf_unref(text);
}

static void test_a_group_has_its_own_assignment_interval(void **state)
{
    (void)state;
    begin(6);
    assert_ok(alter(STELE_SUBJECT_GROUP, "g", "consumer.assignment.interval.ms", "3000"));
    (void)join(conn, "a");
    (void)join(conn, "b");
    node_world_pass(world, 2900);
    assert_int_equal(describe("g").state, STELE_GROUP_ASSIGNING);
    node_world_pass(world, 200);
    assert_int_not_equal(describe("g").state, STELE_GROUP_ASSIGNING);
    end();
}

static void test_lag_is_described_and_exported(void **state)
{
    (void)state;
    char *text = NULL;
    begin(6);
    for (int i = 0; i < 5; i++) {
        assert_ok(node_conn_produce(conn, &topic_id, 0)->err);
        node_world_pass(world, 1000);
    }
    assert_ok(commit("a \"b\"\n", 2));
    assert_ok(commit("done", 5));
    struct stele_group_offset offset = describe("a \"b\"\n").offsets[0];
    assert_int_equal(offset.high_watermark, 5);
    assert_int_equal(offset.lag_records, 3);
    assert_int_equal(offset.lag_ms, 3000);
    assert_int_equal(describe("done").offsets[0].lag_ms, 0);

    node_world_pass(world, 11000);
    assert_ok(stele_node_metrics(world->node, keep_text, &text));
    node_world_run(world);
    assert_non_null(strstr(text, "stele_group_lag_records{group=\"a \\\"b\\\"\\n\"} 3\n"));
    assert_non_null(strstr(text, "stele_group_lag_seconds{group=\"done\"} 0.000000\n"));
    assert_non_null(strstr(text, "\nstele_groups 2\n"));

    struct stele_list_groups_response list =
        call((struct stele_request){.header.api = STELE_API_LIST_GROUPS}).body.list_groups;
    assert_int_equal(list.group_count, 2);
    assert_int_equal(list.partition_count, 3);
    assert_int_equal(list.total_partitions, 3);
    end();
}

/* Offsets in a transaction, with a transaction coordinator that admits whatever the test says. */

static struct {
    struct stele_task task;
    struct stele_txn_admission *admission;
    enum stele_err err;
    int64_t ticket_offset;
    int count;
    bool is_v1; /* of the next request only */
    bool is_held;
} admitter;

static struct stele_group_marker marker;

static void admission_done(struct stele_task *task)
{
    (void)task;
    admitter.admission->done(admitter.admission);
}

/* Each ticket is one higher than the last. */
static void admit(struct stele_txn_admission *admission)
{
    admission->error.err = admitter.err;
    admission->ticket = (struct stele_txn_ticket){1, admitter.ticket_offset++};
    admitter.admission = admission;
    admitter.count++;
    admitter.task.run = admission_done;
    if (!admitter.is_held)
        admission->shard->env->ops->post(admission->shard->env, &admitter.task);
}

static void send_pending(int16_t epoch, int64_t ticket_offset, int64_t offset)
{
    const struct stele_commit_partition partition = {.topic = "t", .offset = offset, .leader_epoch = -1};
    struct stele_request request = {.header.api = STELE_API_TXN_OFFSET_COMMIT,
                                    .body.txn_offset_commit = {.transactional_id = "x",
                                                               .producer_id = 7,
                                                               .producer_epoch = epoch,
                                                               .is_txn_v1 = admitter.is_v1,
                                                               .group_id = "g",
                                                               .member_epoch = -1,
                                                               .partitions = &partition,
                                                               .partition_count = 1}};
    world->node->context.admit_transaction = admit;
    admitter.ticket_offset = ticket_offset;
    admitter.count = 0;
    admitter.is_v1 = false;
    (void)node_conn_send(conn, &request, NULL, 0);
}

static enum stele_err pend(int16_t epoch, int64_t ticket_offset, int64_t offset)
{
    send_pending(epoch, ticket_offset, offset);
    struct stele_txn_offset_commit_response response = take(conn).body.txn_offset_commit;
    return response.err != STELE_OK ? response.err : response.results[0].err;
}

static void marked(struct stele_group_marker *done)
{
    done->done = NULL;
}

static void prepare_marker(int16_t epoch, int64_t ticket_offset, bool is_commit)
{
    marker = (struct stele_group_marker){.home = &world->node->context.shards[STELE_SHARD_DATA],
                                         .key = {offsets_topic().topic_id, stele_group_partition("g", 3)},
                                         .leader_epoch = -1,
                                         .marker = {7, epoch, is_commit, .ticket = {1, ticket_offset}},
                                         .done = marked};
}

static void submit_marker(void)
{
    world->poster = STELE_SHARD_DATA;
    stele_group_marker_submit(&marker);
}

static enum stele_err mark(int16_t epoch, int64_t ticket_offset, bool is_commit)
{
    prepare_marker(epoch, ticket_offset, is_commit);
    submit_marker();
    node_world_run(world);
    assert_true(marker.done == NULL);
    return marker.err;
}

/* The admission has a ticket of the next transaction, which has the same epoch. */
static void test_offsets_of_an_aborted_transaction_do_not_join_the_next(void **state)
{
    (void)state;
    begin(24);
    assert_ok(commit("g", 1));
    admitter.is_v1 = admitter.is_held = true;
    prepare_marker(0, 2, false);
    send_pending(0, 3, 5);
    node_world_run(world);
    submit_marker();
    node_world_run(world);
    assert_true(marker.done == NULL && marker.err == STELE_OK);
    admitter.is_held = false;
    admitter.admission->shard->env->ops->post(admitter.admission->shard->env, &admitter.task);
    assert_int_equal(take(conn).body.txn_offset_commit.err, STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_ok(mark(0, 4, true));
    assert_int_equal(committed("g"), 1);
    admitter.is_v1 = true;
    assert_ok(pend(0, 5, 6)); /* in the same millisecond as the marker before it */
    end();
}

static struct node_conn *send_stable_fetch(int shard)
{
    struct node_conn *reader = node_world_greet(world, shard);
    struct stele_request fetch = fetch_request("g");
    fetch.body.offset_fetch.require_stable = true;
    (void)node_conn_send(reader, &fetch, NULL, 0);
    return reader;
}

static void test_a_stable_fetch_waits_for_the_committed_marker(void **state)
{
    (void)state;
    for (int shard = STELE_SHARD_DATA; shard < STELE_SHARD_DATA + 2; shard++) {
        begin(20);
        assert_ok(commit("g", 1));
        assert_ok(pend(0, 1, 5));
        assert_int_equal(committed("g"), 1);
        assert_int_equal(describe("g").offsets[0].offset, 1);
        struct node_conn *reader = send_stable_fetch(shard);
        node_world_pass(world, 450);
        assert_false(has_response(reader));
        node_world_pass(world, 100);
        assert_true(take(reader).body.offset_fetch.offsets[0].is_unstable);

        struct stele_request next = fetch_request("g");
        reader = send_stable_fetch(shard);
        assert_false(has_response(reader));
        (void)node_conn_send(reader, &next, NULL, 0);
        assert_true(take(reader).body.offset_fetch.offsets[0].is_unstable);

        reader = send_stable_fetch(shard);
        assert_false(has_response(reader));
        prepare_marker(1, 2, true);
        world->holds_jobs = true;
        submit_marker();
        node_world_pass(world, 1000);
        assert_false(has_response(reader) || marker.done == NULL);
        world->holds_jobs = false;
        assert_int_equal(take(reader).body.offset_fetch.offsets[0].offset, 5);
        assert_true(marker.done == NULL && marker.err == STELE_OK);
        expect_no_reload();
        end();
    }
}

static void test_transactions_are_loaded_with_their_outcome_and_epochs(void **state)
{
    (void)state;
    begin(21);
    assert_ok(pend(0, 1, 5));
    assert_ok(mark(1, 2, true));
    assert_ok(pend(1, 3, 6));
    assert_ok(mark(2, 4, false));
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    assert_int_equal(pend(1, 9, 7), STELE_INVALID_PRODUCER_EPOCH);
    assert_int_equal(mark(1, 9, true), STELE_INVALID_PRODUCER_EPOCH);
    assert_ok(pend(2, 10, 8));
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    assert_ok(mark(2, 4, false));
    assert_int_equal(committed("g"), 5);
    assert_ok(mark(3, 11, true));
    assert_int_equal(committed("g"), 8);

    assert_ok(pend(3, 12, 9));
    assert_ok(pend(4, 13, 10));
    assert_int_equal(world->traces[STELE_TRACE_TXN_HANGING_ABORTED], 1);
    prepare_marker(5, 14, true);
    marker.leader_epoch = 1000;
    submit_marker();
    node_world_run(world);
    assert_int_equal(marker.err, STELE_UNKNOWN_LEADER_EPOCH);
    assert_int_equal(committed("g"), 8);
    assert_int_equal(world->traces[STELE_TRACE_COORDINATOR_FAILED], 0);
    end();
}

static void test_the_cleaner_does_not_change_the_outcome_of_transactions(void **state)
{
    enum { ROUNDS = 40 };
    (void)state;
    begin(24);
    for (int epoch = 0; epoch < ROUNDS; epoch++) {
        assert_ok(pend((int16_t)epoch, 2 * epoch + 1, epoch));
        assert_ok(mark((int16_t)(epoch + 1), 2 * epoch + 2, epoch < ROUNDS / 4));
    }
    assert_ok(pend(ROUNDS, 100, 100));
    node_world_pass(world, 60000);
    const struct stele_shard *shard = stele_shard_of(&world->node->context, &marker.key.topic_id, marker.key.number);
    assert_true(stele_internal_log_of(shard, &marker.key).gaps_below > ROUNDS);
    assert_ok(node_world_stop(world));
    start();
    assert_int_equal(committed("g"), ROUNDS / 4 - 1);
    assert_ok(mark(ROUNDS + 1, 101, true));
    assert_int_equal(committed("g"), 100);
    end();
}

static void test_an_outdated_or_failed_admission_is_retriable(void **state)
{
    (void)state;
    begin(22);
    assert_ok(mark(0, 10, false));
    assert_int_equal(pend(0, 1, 5), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_ok(pend(0, 10, 5));
    assert_int_equal(admitter.count, 2);
    assert_int_equal(pend(-1, 20, 5), STELE_INVALID_REQUEST);
    admitter.err = STELE_NOT_ENOUGH_REPLICAS;
    assert_int_equal(pend(0, 20, 5), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    admitter.err = STELE_TRANSACTION_ABORTABLE;
    assert_int_equal(pend(0, 20, 5), STELE_TRANSACTION_ABORTABLE);
    admitter.err = STELE_OK;
    end();
}

static void test_a_marker_uses_the_reserve_of_a_full_disk(void **state)
{
    (void)state;
    begin(23);
    assert_ok(pend(0, 1, 5));
    prepare_marker(1, 2, true);
    sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk));
    sim_disk_break(world->disk, "*" OFFSETS "*", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    submit_marker();
    node_world_pass(world, 1000);
    assert_true(marker.done != NULL);
    sim_disk_mend(world->disk, "*" OFFSETS "*");
    sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk) + 8192);
    node_world_pass(world, 300);
    assert_true(marker.done == NULL && marker.err == STELE_OK);
    assert_int_equal(commit("g", 6), STELE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(committed("g"), 5);
    expect_no_reload();
    sim_disk_set_quota(world->disk, INT64_MAX / 2);
    end();
}

static void send_traffic(void)
{
    struct stele_request requests[] = {describe_request("h"), {.header.api = STELE_API_LIST_GROUPS}};
    struct node_conn *member = node_world_greet(world, STELE_SHARD_DATA + 1);
    struct node_conn *leaver = node_world_greet(world, STELE_SHARD_DATA + 1);
    assert_ok(commit("h", 1));
    assert_ok(pend(0, 1, 5));
    prepare_marker(0, 2, true);
    (void)send_stable_fetch(STELE_SHARD_DATA + 1);
    (void)join(leaver, "b");
    send_heartbeat(member, "a", join(member, "a"), 3000);
    node_conn_drop(leaver);
    submit_marker();
    send_commit("h", 2);
    send_pending(1, 3, 6);
    for (size_t i = 0; i < STELE_ARRAY_LEN(requests); i++)
        (void)node_conn_send(conn, &requests[i], NULL, 0);
}

/* node_world_crash and node_world_stop fail the test if memory or files are left. */
static void test_stop_or_crash_at_any_step(void **state)
{
    (void)state;
    for (int steps = 0; steps < 120; steps++) {
        begin((uint64_t)steps);
        send_traffic();
        for (int i = 0; i < steps / 2 && node_world_step(world); i++)
            continue;
        if (steps % 2 == 0)
            node_world_crash(world, SIM_DISK_ADVERSARIAL);
        else
            assert_ok(node_world_stop(world));
        node_world_start(world);
        node_world_jump(world, 100);
        for (int i = 0; i < steps / 4 && node_world_step(world); i++) /* into the load */
            continue;
        node_world_crash(world, SIM_DISK_ADVERSARIAL);
        start();
        assert_in_range(committed("h"), 1, 2);
        end();
    }
}

static void test_every_allocation_may_fail(void **state)
{
    (void)state;
    bool has_failed = true;
    for (int n = 1; has_failed; n++) {
        begin(7);
        send_traffic();
        stele_test_mem_fail(&world->mem, n, false);
        node_world_pass(world, 1200);
        has_failed = world->mem.has_failed;
        stele_test_mem_fail(&world->mem, 0, false);
        node_world_pass(world, 1000);
        conn = node_world_greet(world, STELE_SHARD_DATA);
        assert_in_range(committed("h"), 1, 2);
        assert_ok(commit("h", 3));
        assert_int_equal(committed("h"), 3);
        end();
    }
}

static void test_a_waiting_record_does_not_hold_up_a_marker(void **state)
{
    (void)state;
    begin(23);
    assert_ok(pend(0, 1, 5));
    prepare_marker(1, 2, true);
    sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk));
    sim_disk_break(world->disk, "*" OFFSETS "*", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    send_commit("g", 9);
    assert_false(has_response(conn));
    sim_disk_mend(world->disk, "*" OFFSETS "*");
    sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk) + 8192);
    submit_marker();
    node_world_pass(world, 600);
    assert_true(marker.done == NULL && marker.err == STELE_OK);
    assert_ok(take(conn).body.offset_commit.err);
    assert_int_equal(committed("g"), 9);
    sim_disk_set_quota(world->disk, INT64_MAX / 2);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_first_use_creates_a_protected_topic),
        cmocka_unit_test(test_old_level_and_a_users_topic_of_the_name),
        cmocka_unit_test(test_the_first_producers_create_a_protected_transaction_topic),
        cmocka_unit_test(test_transactions_need_level_6_and_spare_a_users_topic),
        cmocka_unit_test(test_a_pattern_that_release_0_4_refuses_needs_level_6),
        cmocka_unit_test(test_nothing_is_served_while_loading),
        cmocka_unit_test(test_a_commit_and_a_read_of_it_wait_for_the_high_watermark),
        cmocka_unit_test(test_a_held_heartbeat_ends_for_news_a_request_or_its_time),
        cmocka_unit_test(test_a_closed_connection_removes_its_member_unless_it_reconnects),
        cmocka_unit_test(test_a_full_disk_stops_only_the_requests_that_write),
        cmocka_unit_test(test_a_node_stops_with_records_that_wait_for_room),
        cmocka_unit_test(test_a_batch_or_response_beyond_the_memory_limit_spares_other_groups),
        cmocka_unit_test(test_offsets_beyond_the_memory_limit_are_loaded_listed_and_deleted),
        cmocka_unit_test(test_many_groups_are_listed_in_slices),
        cmocka_unit_test(test_a_group_has_its_own_assignment_interval),
        cmocka_unit_test(test_lag_is_described_and_exported),
        cmocka_unit_test(test_offsets_of_an_aborted_transaction_do_not_join_the_next),
        cmocka_unit_test(test_a_stable_fetch_waits_for_the_committed_marker),
        cmocka_unit_test(test_transactions_are_loaded_with_their_outcome_and_epochs),
        cmocka_unit_test(test_the_cleaner_does_not_change_the_outcome_of_transactions),
        cmocka_unit_test(test_an_outdated_or_failed_admission_is_retriable),
        cmocka_unit_test(test_a_marker_uses_the_reserve_of_a_full_disk),
        cmocka_unit_test(test_stop_or_crash_at_any_step),
        cmocka_unit_test(test_every_allocation_may_fail),
        cmocka_unit_test(test_a_waiting_record_does_not_hold_up_a_marker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
