/* Kafka's group APIs on one node with two data shards. */
#include "node/core/context.h"
#include "node/net/session.h"
#include "node/test/node_world_kafka.h"

#include <stdio.h>
#include <string.h>

enum { SESSION_MS = 10000, ID_BYTES = 256 };

static struct node_world *world;
static struct node_conn *conn;
static struct stele_uuid topic_id;
static const char *policy = "bidirectional";

#define CALL(stem, key, version, ...)                                                                                  \
    node_kafka_call(conn, KAFKA_##key, (version), &(union kafka_request){.stem = {__VA_ARGS__}}).stem

static void begin(uint64_t seed)
{
    world = node_world_new(seed, 2);
    node_world_set(world, "offsets.topic.num.partitions", "3");
    node_world_set(world, "group.initial.rebalance.delay.ms", "0");
    node_world_set(world, "group.consumer.assignment.interval.ms", "0");
    node_world_set(world, "group.consumer.migration.policy", policy);
    node_world_set(world, "log.flush.before.ack", "true");
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, STELE_SHARD_DATA), "t", 2, &topic_id));
    conn = node_world_connect(world, STELE_SHARD_DATA + (int)(seed % 2));
    assert_int_equal(CALL(heartbeat, HEARTBEAT, 0, "g", 1, "m", NULL).error_code, STELE_NOT_COORDINATOR);
    assert_int_equal(CALL(offset_fetch, OFFSET_FETCH, 2, .group_id = "g").error_code,
                     STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_ok(CALL(find_coordinator, FIND_COORDINATOR, 0, .key = "g").error_code);
    node_world_pass(world, 100);
}

static void end(void)
{
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static void send_join(struct node_conn *from, int version, const char *member_id)
{
    struct kafka_join_group_request_protocols protocol = {"range", {(const uint8_t *)"meta", 4}};
    union kafka_request request = {.join_group = {.group_id = "g",
                                                  .session_timeout_ms = SESSION_MS,
                                                  .rebalance_timeout_ms = SESSION_MS,
                                                  .member_id = member_id,
                                                  .protocol_type = "connect",
                                                  .protocols = &protocol,
                                                  .protocols_count = 1}};
    node_kafka_send(from, KAFKA_JOIN_GROUP, version, &request);
}

static union kafka_response take(struct node_conn *from, enum kafka_api_key key, int version)
{
    union kafka_response response;
    assert_true(node_kafka_poll(from, key, version, &response));
    return response;
}

static bool has_response(struct node_conn *from)
{
    node_world_run(world);
    return from->out_count > 0;
}

/* Returns the generation. */
static int32_t join_alone(int version, char out_id[ID_BYTES])
{
    send_join(conn, version, "");
    struct kafka_join_group_response joined = take(conn, KAFKA_JOIN_GROUP, version).join_group;
    if (version >= 4) {
        assert_int_equal(joined.error_code, STELE_MEMBER_ID_REQUIRED);
        send_join(conn, version, joined.member_id);
        joined = take(conn, KAFKA_JOIN_GROUP, version).join_group;
    }
    assert_ok(joined.error_code);
    assert_string_equal(joined.leader, joined.member_id);
    assert_memory_equal(joined.members[0].metadata.at, "meta", 4);
    snprintf(out_id, ID_BYTES, "%s", joined.member_id);
    return joined.generation_id;
}

static void send_sync(struct node_conn *from, int version, int32_t generation, const char *id, const char *assignee)
{
    struct kafka_sync_group_request_assignments assignment = {assignee, {(const uint8_t *)"work", 4}};
    union kafka_request request = {.sync_group = {.group_id = "g",
                                                  .generation_id = generation,
                                                  .member_id = id,
                                                  .assignments = &assignment,
                                                  .assignments_count = assignee != NULL}};
    node_kafka_send(from, KAFKA_SYNC_GROUP, version, &request);
}

static int16_t commit(int version, const char *id, int32_t generation, const char *metadata)
{
    struct kafka_offset_commit_request_partitions partition = {1, 42, 3, metadata};
    struct kafka_offset_commit_request_topics topic = {"t", &partition, 1};
    return CALL(offset_commit, OFFSET_COMMIT, version, .group_id = "g", .generation_id_or_member_epoch = generation,
                .member_id = id, .topics = &topic, .topics_count = 1)
        .topics[0]
        .partitions[0]
        .error_code;
}

static int capped(enum kafka_api_key key, int version)
{
    return (int)stele_min_i64(version, stele_kafka_api((int16_t)key)->version_max);
}

static void test_a_classic_member_in_every_version(void **state)
{
    (void)state;
    static const char *const groups[] = {"g", "missing", ""};
    char id[ID_BYTES];
    begin(1);
    for (int version = 0; version <= stele_kafka_api(KAFKA_JOIN_GROUP)->version_max; version++) {
        int32_t generation = join_alone(version, id);
        send_sync(conn, capped(KAFKA_SYNC_GROUP, version), generation, id, id);
        assert_memory_equal(take(conn, KAFKA_SYNC_GROUP, capped(KAFKA_SYNC_GROUP, version)).sync_group.assignment.at,
                            "work", 4);
        assert_ok(CALL(heartbeat, HEARTBEAT, capped(KAFKA_HEARTBEAT, version), "g", generation, id, NULL).error_code);
        assert_ok(commit(version < 2 ? 2 : version, id, generation, NULL));
        assert_int_equal(commit(version < 2 ? 2 : version, id, generation + 1, NULL), STELE_ILLEGAL_GENERATION);
        struct kafka_describe_groups_response_groups *described =
            CALL(describe_groups, DESCRIBE_GROUPS, capped(KAFKA_DESCRIBE_GROUPS, version), groups, 3, false).groups;
        assert_string_equal(described[0].group_state, "Stable");
        assert_memory_equal(described[0].members[0].member_assignment.at, "work", 4);
        assert_string_equal(described[1].group_state, "Dead");
        assert_int_equal(described[1].error_code, version >= 6 ? STELE_GROUP_ID_NOT_FOUND : 0);
        assert_int_equal(described[2].error_code, described[1].error_code);
        assert_string_equal(
            CALL(list_groups, LIST_GROUPS, capped(KAFKA_LIST_GROUPS, version), 0).groups[0].protocol_type, "connect");
        assert_int_equal(CALL(delete_groups, DELETE_GROUPS, 2, groups, 1).results[0].error_code, STELE_NON_EMPTY_GROUP);
        struct kafka_leave_group_request_members who = {.member_id = id};
        assert_ok(CALL(leave_group, LEAVE_GROUP, capped(KAFKA_LEAVE_GROUP, version), "g", id, &who, 1).error_code);
        assert_ok(CALL(delete_groups, DELETE_GROUPS, 2, groups, 1).results[0].error_code);
    }
    end();
}

static void test_joins_are_held_and_assignments_wait_for_the_log(void **state)
{
    (void)state;
    char leader[ID_BYTES], follower[ID_BYTES];
    for (uint64_t seed = 2; seed < 6; seed++) {
        begin(seed);
        struct node_conn *other = node_world_connect(world, STELE_SHARD_DATA);
        join_alone(2, leader);
        send_join(other, 2, "");
        node_kafka_send(other, KAFKA_API_VERSIONS, 0, &(union kafka_request){0});
        assert_false(has_response(other));
        send_join(conn, 2, leader);
        assert_int_equal(take(conn, KAFKA_JOIN_GROUP, 2).join_group.members_count, 2);
        snprintf(follower, sizeof(follower), "%s", take(other, KAFKA_JOIN_GROUP, 2).join_group.member_id);
        take(other, KAFKA_API_VERSIONS, 0);
        send_sync(other, 3, 2, follower, NULL);
        assert_false(has_response(other));
        world->holds_jobs = true; /* with flush.before.ack the high watermark follows the syncs */
        send_sync(conn, 3, 2, leader, follower);
        assert_false(has_response(conn) || has_response(other));
        world->holds_jobs = false;
        assert_int_equal(take(conn, KAFKA_SYNC_GROUP, 3).sync_group.assignment.count, 0);
        assert_int_equal(take(other, KAFKA_SYNC_GROUP, 3).sync_group.assignment.count, 4);

        node_world_crash(world, SIM_DISK_ADVERSARIAL);
        node_world_start(world);
        node_world_pass(world, 200);
        conn = node_world_connect(world, STELE_SHARD_DATA);
        other = node_world_connect(world, STELE_SHARD_DATA + 1);
        assert_ok(commit(7, follower, 2, ""));
        send_join(other, 2, leader);
        assert_false(has_response(other));
        node_conn_drop(other); /* it still counts as joined */
        node_world_pass(world, SESSION_MS / 2);
        send_join(conn, 2, follower);
        assert_string_equal(take(conn, KAFKA_JOIN_GROUP, 2).join_group.leader, leader);
        send_sync(conn, 3, 3, follower, NULL);
        assert_false(has_response(conn));
        end(); /* with a request that is held */
    }
}

static void test_a_loading_coordinator_sends_errors_that_clients_retry(void **state)
{
    (void)state;
    char id[ID_BYTES];
    int loading = 0;
    for (uint64_t seed = 10; seed < 16; seed++) {
        begin(seed);
        int32_t generation = join_alone(0, id);
        send_sync(conn, 0, generation, id, id);
        assert_ok(take(conn, KAFKA_SYNC_GROUP, 0).sync_group.error_code);
        node_world_crash(world, SIM_DISK_ADVERSARIAL);
        node_world_start_until_ready(world);
        world->holds_jobs = true;
        node_world_pass(world, 100);
        conn = node_world_connect(world, STELE_SHARD_DATA);
        if (CALL(list_groups, LIST_GROUPS, 0, 0).error_code == STELE_COORDINATOR_LOAD_IN_PROGRESS &&
            CALL(offset_fetch, OFFSET_FETCH, 2, .group_id = "g").error_code == STELE_COORDINATOR_LOAD_IN_PROGRESS) {
            loading++;
            assert_ok(CALL(heartbeat, HEARTBEAT, 0, "g", generation, id, NULL).error_code);
            send_sync(conn, 0, generation, id, id);
            assert_int_equal(take(conn, KAFKA_SYNC_GROUP, 0).sync_group.error_code, STELE_REBALANCE_IN_PROGRESS);
            send_join(conn, 0, id);
            assert_int_equal(take(conn, KAFKA_JOIN_GROUP, 0).join_group.error_code, STELE_COORDINATOR_LOAD_IN_PROGRESS);
        }
        world->holds_jobs = false;
        end();
    }
    assert_true(loading > 0);
}

/* The wait ends when the coordinator has loaded, after two seconds, or when the node stops or is freed. */
static void test_a_new_member_waits_for_a_starting_coordinator(void **state)
{
    (void)state;
    int waited[4] = {0};
    for (uint64_t seed = 10; seed < 34; seed++) {
        char id[ID_BYTES];
        begin(seed);
        const int32_t generation = join_alone(0, id);
        send_sync(conn, 0, generation, id, id);
        assert_ok(take(conn, KAFKA_SYNC_GROUP, 0).sync_group.error_code);
        node_world_crash(world, SIM_DISK_ADVERSARIAL);
        node_world_start_until_ready(world);
        world->holds_jobs = true;
        node_world_pass(world, 100);
        conn = node_world_connect(world, STELE_SHARD_DATA);
        if (CALL(offset_fetch, OFFSET_FETCH, 2, .group_id = "g").error_code == STELE_COORDINATOR_LOAD_IN_PROGRESS) {
            waited[seed % 4]++;
            send_join(conn, 4, "");
            node_world_pass(world, 100);
            assert_false(has_response(conn));
            if (seed % 4 < 2) {
                world->holds_jobs = seed % 4 == 1;
                node_world_pass(world, 3000);
                assert_int_equal(take(conn, KAFKA_JOIN_GROUP, 4).join_group.error_code,
                                 seed % 4 == 0 ? STELE_MEMBER_ID_REQUIRED : STELE_COORDINATOR_LOAD_IN_PROGRESS);
            } else if (seed % 4 == 3) {
                node_world_crash(world, SIM_DISK_KILL);
                world->holds_jobs = false;
                node_world_start(world);
            }
        }
        world->holds_jobs = false;
        end();
    }
    assert_true(waited[0] > 0 && waited[1] > 0 && waited[2] > 0 && waited[3] > 0);
}

/* The joins wait because __consumer_offsets does not exist. Each holds up a response that is ready. */
static void test_a_closing_connection_answers_the_requests_behind_a_waiting_join(void **state)
{
    (void)state;
    for (int stops = 0; stops < 2; stops++) {
        world = node_world_new(1, 2);
        node_world_start(world);
        conn = node_world_connect(world, STELE_SHARD_DATA);
        for (int i = 0; i < 2; i++) {
            send_join(conn, 4, "");
            node_kafka_send(conn, KAFKA_API_VERSIONS, 0, &(union kafka_request){0});
        }
        assert_false(has_response(conn));
        if (stops)
            stele_session_stop(conn->arg);
        else
            node_conn_bytes(conn, (const uint8_t[8]){0x7f}, 8); /* the header of an oversized request */
        for (int i = 0; i < 2; i++) {
            assert_int_equal(take(conn, KAFKA_JOIN_GROUP, 4).join_group.error_code, STELE_NOT_COORDINATOR);
            assert_ok(take(conn, KAFKA_API_VERSIONS, 0).api_versions.error_code);
        }
        assert_true(conn->is_closed);
        end();
    }
}

static void test_offsets_in_every_version(void **state)
{
    (void)state;
    static const char metadata[] = "a\xc0\x80z"; /* a NUL byte */
    static const int32_t numbers[] = {0, 1};
    struct kafka_offset_fetch_request_topics topic = {"t", numbers, 2};
    char long_id[ID_BYTES + 1] = {0};
    memset(long_id, 'g', ID_BYTES);
    begin(6);
    assert_int_equal(commit(8, "m", 1, ""), STELE_ILLEGAL_GENERATION);
    assert_int_equal(commit(9, "m", 1, ""), STELE_GROUP_ID_NOT_FOUND);
    assert_ok(commit(8, "", -1, metadata));
    for (int version = 1; version < 8; version++) {
        struct kafka_offset_fetch_response_partitions *partitions =
            CALL(offset_fetch, OFFSET_FETCH, version, .group_id = "g", .topics = &topic, .topics_count = 1)
                .topics[0]
                .partitions;
        assert_int_equal(partitions[0].committed_offset, -1);
        assert_int_equal(partitions[1].committed_offset, 42);
        assert_string_equal(partitions[1].metadata, metadata);
    }
    assert_int_equal(CALL(offset_fetch, OFFSET_FETCH, 2, .group_id = "g").topics[0].partitions_count, 1);
    assert_int_equal(CALL(offset_fetch, OFFSET_FETCH, 2, .group_id = "g", .topics = &topic).topics_count, 0);
    assert_int_equal(CALL(offset_fetch, OFFSET_FETCH, 1, .group_id = long_id, .topics = &topic, .topics_count = 1)
                         .topics[0]
                         .partitions[1]
                         .error_code,
                     STELE_INVALID_GROUP_ID);
    struct kafka_offset_fetch_request_groups groups[] = {{.group_id = "h", .member_epoch = -1},
                                                         {.group_id = "g", .member_epoch = -1}};
    struct kafka_offset_fetch_response batch = CALL(offset_fetch, OFFSET_FETCH, 9, .groups = groups, .groups_count = 2);
    assert_int_equal(batch.groups[0].topics_count, 0);
    assert_int_equal(batch.groups[1].topics[0].partitions[0].committed_leader_epoch, 3);
    struct kafka_offset_delete_request_topics doomed = {"t", &(struct kafka_offset_delete_request_partitions){1}, 1};
    assert_ok(CALL(offset_delete, OFFSET_DELETE, 0, "g", &doomed, 1).topics[0].partitions[0].error_code);
    assert_int_equal(CALL(offset_delete, OFFSET_DELETE, 0, "g", &doomed, 1).error_code, STELE_GROUP_ID_NOT_FOUND);
    end();
}

static void test_the_empty_group_id_has_offsets_and_no_members(void **state)
{
    (void)state;
    struct kafka_offset_commit_request_partitions offset = {1, 7, -1, NULL};
    struct kafka_offset_commit_request_topics topic = {"t", &offset, 1};
    begin(6);
    assert_ok(CALL(find_coordinator, FIND_COORDINATOR, 2, .key = "").error_code);
    assert_ok(
        CALL(offset_commit, OFFSET_COMMIT, 4, .generation_id_or_member_epoch = -1, .topics = &topic, .topics_count = 1)
            .topics[0]
            .partitions[0]
            .error_code);
    assert_int_equal(CALL(offset_fetch, OFFSET_FETCH, 4, .group_id = "").topics[0].partitions[0].committed_offset, 7);
    assert_int_equal(CALL(heartbeat, HEARTBEAT, 0, "", 1, "m", NULL).error_code, STELE_INVALID_GROUP_ID);
    const char *id = "";
    const struct kafka_describe_groups_response_groups *group =
        CALL(describe_groups, DESCRIBE_GROUPS, 6, &id, 1, false).groups;
    assert_string_equal(group->group_id, "");
    assert_string_equal(group->group_state, "Empty");
    assert_ok(CALL(delete_groups, DELETE_GROUPS, 2, &id, 1).results->error_code);
    assert_int_equal(CALL(delete_groups, DELETE_GROUPS, 2, &id, 1).results->error_code, STELE_GROUP_ID_NOT_FOUND);
    end();
}

static void test_an_oversized_fetch_leaves_the_coordinator_loaded(void **state)
{
    (void)state;
    static char metadata[4097];
    static int32_t numbers[20000];
    struct kafka_offset_fetch_request_topics topic = {"t", numbers, STELE_ARRAY_LEN(numbers)};
    memset(metadata, 'm', sizeof(metadata) - 1);
    for (size_t i = 0; i < STELE_ARRAY_LEN(numbers); i++)
        numbers[i] = 1;
    begin(7);
    assert_ok(commit(8, "", -1, metadata));
    assert_int_equal(
        CALL(offset_fetch, OFFSET_FETCH, 7, .group_id = "g", .topics = &topic, .topics_count = 1).error_code,
        STELE_INVALID_REQUEST);
    assert_ok(commit(8, "", -1, ""));
    end();
}

static void test_a_consumer_group_member_outlives_its_connection(void **state)
{
    (void)state;
    static const char *const topics[] = {"t"}, *const groups[] = {"g"}, *const types[] = {"Classic"};
    char id[ID_BYTES];
    begin(8);
    struct kafka_consumer_group_heartbeat_response joined =
        CALL(consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 0, .group_id = "g", .rebalance_timeout_ms = 1000,
             .subscribed_topic_names = topics, .subscribed_topic_names_count = 1);
    assert_int_equal(joined.assignment->topic_partitions[0].partitions_count, 2);
    snprintf(id, sizeof(id), "%s", joined.member_id);
    node_conn_drop(conn);
    node_world_pass(world, 5000);
    conn = node_world_connect(world, STELE_SHARD_DATA);
    assert_ok(CALL(consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 1, .group_id = "g", .member_id = id,
                   .member_epoch = joined.member_epoch, .rebalance_timeout_ms = -1, .subscribed_topic_regex = "u.*")
                  .error_code);
    struct kafka_consumer_group_describe_response_members member =
        CALL(consumer_group_describe, CONSUMER_GROUP_DESCRIBE, 1, groups, 1, false).groups[0].members[0];
    assert_int_equal(member.subscribed_topic_names_count, 1);
    assert_string_equal(member.subscribed_topic_regex, "u.*");
    assert_int_equal(commit(9, id, member.member_epoch + 1, ""), STELE_STALE_MEMBER_EPOCH);
    assert_ok(commit(9, id, member.member_epoch, ""));
    assert_string_equal(CALL(list_groups, LIST_GROUPS, 5, 0).groups[0].group_type, "consumer");
    assert_int_equal(CALL(list_groups, LIST_GROUPS, 5, .types_filter = types, .types_filter_count = 1).groups_count, 0);
    end();
}

static int32_t subscribe(const char *id, int32_t epoch, const char *const *topics, size_t count)
{
    const struct kafka_consumer_group_heartbeat_response response = CALL(
        consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 1, .group_id = "g", .member_id = id, .member_epoch = epoch,
        .rebalance_timeout_ms = 60000, .subscribed_topic_names = topics, .subscribed_topic_names_count = count);
    assert_ok(response.error_code);
    return response.member_epoch;
}

/* The member keeps all of "u", and is revoking half of "t" and all of "v". */
static void test_a_member_is_described_with_what_it_is_revoking(void **state)
{
    (void)state;
    static const char *const topics[] = {"t", "u", "v"}, *const groups[] = {"g"};
    static const int32_t numbers[] = {0, 1};
    for (uint64_t seed = 1; seed <= 6; seed++) { /* the order of the topic ids varies */
        struct stele_uuid id;
        begin(seed);
        for (size_t i = 1; i < 3; i++)
            assert_ok(node_conn_create_topic(node_world_greet(world, STELE_SHARD_DATA), topics[i], 2, &id));
        const int32_t epoch = subscribe("a", 0, topics, 3);
        assert_ok(CALL(consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 1, .group_id = "g", .member_id = "b",
                       .rebalance_timeout_ms = 60000, .subscribed_topic_names = topics,
                       .subscribed_topic_names_count = 1, .server_assignor = "range")
                      .error_code);
        assert_int_equal(subscribe("a", epoch, topics, 2), epoch);
        const struct kafka_consumer_group_describe_response_members *member =
            CALL(consumer_group_describe, CONSUMER_GROUP_DESCRIBE, 1, groups, 1, false).groups->members;
        assert_int_equal(member->target_assignment.topic_partitions_count, 2);
        assert_int_equal(member->assignment.topic_partitions_count, 3);
        for (size_t i = 0; i < 3; i++) {
            assert_int_equal(member->assignment.topic_partitions[i].partitions_count, 2);
            assert_memory_equal(member->assignment.topic_partitions[i].partitions, numbers, sizeof(numbers));
        }
        end();
    }
}

static void test_a_classic_member_gets_its_id_before_its_subscription_is_read(void **state)
{
    (void)state;
    const char *topic = "t";
    struct kafka_join_group_request_protocols protocol = {.name = "range"};
    begin(1);
    (void)subscribe("a", 0, &topic, 1);
    const struct kafka_join_group_response first =
        CALL(join_group, JOIN_GROUP, 5, "g", SESSION_MS, SESSION_MS, "", NULL, "consumer", &protocol, 1, NULL);
    assert_int_equal(first.error_code, STELE_MEMBER_ID_REQUIRED);
    assert_int_equal(CALL(join_group, JOIN_GROUP, 5, "g", SESSION_MS, SESSION_MS, first.member_id, NULL, "consumer",
                          &protocol, 1, NULL)
                         .error_code,
                     STELE_INCONSISTENT_GROUP_PROTOCOL);
    end();
}

/* The member "other" is dynamic, and the rest share one instance id. */
static enum stele_err static_heartbeat(struct node_conn *native, const char *id, int32_t epoch)
{
    static const char *const topics[] = {"t"};
    const char *instance_id = strcmp(id, "other") != 0 ? "static" : NULL;
    if (native == NULL)
        return (enum stele_err)CALL(consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 1, .group_id = "g",
                                    .member_id = id, .member_epoch = epoch, .instance_id = instance_id,
                                    .rebalance_timeout_ms = 60000, .subscribed_topic_names = topics,
                                    .subscribed_topic_names_count = 1)
            .error_code;
    struct stele_request request = {.header.api = STELE_API_GROUP_HEARTBEAT,
                                    .body.group_heartbeat = {.group_id = "g",
                                                             .member_id = id,
                                                             .member_epoch = epoch,
                                                             .instance_id = instance_id,
                                                             .rebalance_timeout_ms = 60000,
                                                             .has_subscription = true,
                                                             .topics = topics,
                                                             .topic_count = 1}};
    struct node_answer answer;
    (void)node_conn_send(native, &request, NULL, 0);
    node_conn_take(native, &answer);
    return answer.response.body.group_heartbeat.err;
}

static void test_a_static_member_restarts_while_the_disk_is_full(void **state)
{
    (void)state;
    struct kafka_offset_commit_request_partitions partition = {1, 42, 3, ""};
    struct kafka_offset_commit_request_topics topic = {"t", &partition, 1};
    const union kafka_request write = {.offset_commit = {.group_id = "j", /* in the partition of "g" */
                                                         .generation_id_or_member_epoch = -1,
                                                         .member_id = "",
                                                         .topics = &topic,
                                                         .topics_count = 1}};
    for (int is_native = 0; is_native <= 1; is_native++) {
        begin(10);
        struct node_conn *native = is_native ? node_world_greet(world, STELE_SHARD_DATA) : NULL;
        assert_ok(static_heartbeat(native, "old", STELE_EPOCH_JOIN));
        assert_ok(static_heartbeat(native, "other", STELE_EPOCH_JOIN));
        sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk));
        node_kafka_send(node_world_connect(world, STELE_SHARD_DATA), KAFKA_OFFSET_COMMIT, 8, &write);
        node_world_pass(world, 100);

        assert_int_equal(static_heartbeat(native, "old", STELE_EPOCH_STATIC_LEAVE), STELE_COORDINATOR_NOT_AVAILABLE);
        assert_int_equal(static_heartbeat(native, "new", STELE_EPOCH_JOIN), STELE_COORDINATOR_NOT_AVAILABLE);
        assert_ok(static_heartbeat(native, "other", 3)); /* it waits for no record */
        sim_disk_set_quota(world->disk, INT64_MAX / 2);
        enum stele_err err = STELE_COORDINATOR_NOT_AVAILABLE;
        for (int i = 0; i < 80 && err == STELE_COORDINATOR_NOT_AVAILABLE; i++) {
            node_world_pass(world, 100);
            err = static_heartbeat(native, "new", STELE_EPOCH_JOIN);
        }
        assert_ok(err);
        assert_int_equal(static_heartbeat(native, "old", 2), STELE_FENCED_INSTANCE_ID);
        end();
    }
}

static enum stele_err native_heartbeat(struct node_conn *native, int32_t epoch)
{
    static const char *const topics[] = {"t"};
    struct stele_request request = {.header.api = STELE_API_GROUP_HEARTBEAT};
    request.body.group_heartbeat = (struct stele_group_heartbeat_request){.group_id = "g",
                                                                          .member_id = "native",
                                                                          .member_epoch = epoch,
                                                                          .rebalance_timeout_ms = 1000,
                                                                          .has_subscription = true,
                                                                          .topics = topics,
                                                                          .topic_count = 1,
                                                                          .pattern = ""};
    struct node_answer answer;
    (void)node_conn_send(native, &request, NULL, 0);
    node_conn_take(native, &answer);
    return answer.response.body.group_heartbeat.err;
}

static void test_the_policy_decides_whether_a_live_group_changes_its_protocol(void **state)
{
    (void)state;
    static const char *const policies[] = {"disabled", "Downgrade", "upgrade", "bidirectional"}, *const groups[] = {
                                                                                                     "g"};
    static const uint8_t subscription[] = {0, 0, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 0};
    struct kafka_join_group_request_protocols protocol = {"range", {subscription, sizeof(subscription)}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(policies); i++) {
        bool may_upgrade = i >= 2, may_downgrade = i % 2 == 1;
        policy = policies[i];
        begin(9);
        struct node_conn *native = node_world_greet(world, STELE_SHARD_DATA);
        assert_ok(
            CALL(join_group, JOIN_GROUP, 5, "g", SESSION_MS, SESSION_MS, "", "one", "consumer", &protocol, 1, NULL)
                .error_code);
        assert_int_equal(native_heartbeat(native, STELE_EPOCH_JOIN), may_upgrade ? STELE_OK : STELE_GROUP_ID_NOT_FOUND);
        if (may_upgrade) {
            const struct kafka_consumer_group_describe_response_members *members =
                CALL(consumer_group_describe, CONSUMER_GROUP_DESCRIBE, 1, groups, 1, false).groups[0].members;
            assert_int_equal(members[0].member_type, 1);
            assert_int_equal(members[1].member_type, 0);
            assert_ok(
                CALL(join_group, JOIN_GROUP, 5, "g", SESSION_MS, SESSION_MS, "", "one", "consumer", &protocol, 1, NULL)
                    .error_code);
            assert_ok(native_heartbeat(native, STELE_EPOCH_LEAVE));
            assert_string_equal(CALL(list_groups, LIST_GROUPS, 5, 0).groups[0].group_type,
                                may_downgrade ? "classic" : "consumer");
        }
        end();
    }
}

static void test_groups_beyond_one_response_are_described_by_the_next(void **state)
{
    static const uint8_t metadata[7 << 20];
    const char *groups[] = {"a", "b", "c", "d", "e", "f"};
    struct kafka_join_group_request_protocols protocol = {"range", {metadata, sizeof(metadata)}};
    (void)state;
    begin(1);
    for (size_t i = 0; i < STELE_ARRAY_LEN(groups); i++) {
        const struct kafka_join_group_response joined =
            CALL(join_group, JOIN_GROUP, 2, .group_id = groups[i], .session_timeout_ms = SESSION_MS,
                 .rebalance_timeout_ms = SESSION_MS, .member_id = "", .protocol_type = "connect",
                 .protocols = &protocol, .protocols_count = 1);
        assert_ok(CALL(sync_group, SYNC_GROUP, 1, .group_id = groups[i], .generation_id = joined.generation_id,
                       .member_id = joined.member_id)
                      .error_code);
    }
    const struct kafka_describe_groups_response_groups *described =
        CALL(describe_groups, DESCRIBE_GROUPS, 4, groups, STELE_ARRAY_LEN(groups), false).groups;
    assert_int_equal(described[0].members[0].member_metadata.count, sizeof(metadata));
    assert_int_equal(described[5].error_code, STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(CALL(describe_groups, DESCRIBE_GROUPS, 4, groups + 5, 1, false).groups[0].members_count, 1);
    end();
}

static void test_share_groups_have_no_coordinator(void **state)
{
    (void)state;
    char long_id[ID_BYTES + 1] = {0};
    const char *const keys[] = {"g", memset(long_id, 'g', ID_BYTES)};
    begin(9);
    struct kafka_find_coordinator_response found = CALL(find_coordinator, FIND_COORDINATOR, 4, NULL, 0, keys, 2);
    assert_ok(found.coordinators[0].error_code);
    assert_int_equal(found.coordinators[1].error_code, STELE_INVALID_GROUP_ID);
    assert_int_equal(CALL(find_coordinator, FIND_COORDINATOR, 6, NULL, 2, keys, 2).coordinators[1].error_code,
                     STELE_UNSUPPORTED_VERSION);
    end();
}

/* As in Kafka 4.4, so a monitor that sends only DescribeGroups, such as kafka_exporter, counts no member. */
static void test_describe_groups_does_not_show_a_consumer_group(void **state)
{
    const char *names[] = {"g"}, *topics[] = {"t"};
    (void)state;
    begin(1);
    assert_ok(CALL(consumer_group_heartbeat, CONSUMER_GROUP_HEARTBEAT, 1, .group_id = "g", .member_id = "m",
                   .rebalance_timeout_ms = 1000, .subscribed_topic_names = topics, .subscribed_topic_names_count = 1)
                  .error_code);
    for (int version = 0; version <= 6; version++) {
        const struct kafka_describe_groups_response_groups *group =
            CALL(describe_groups, DESCRIBE_GROUPS, version, names, 1, false).groups;
        assert_int_equal(group->error_code, version == 6 ? STELE_GROUP_ID_NOT_FOUND : 0);
        assert_string_equal(group->group_state, "Dead");
        assert_int_equal(group->members_count, 0);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_describe_groups_does_not_show_a_consumer_group),
        cmocka_unit_test(test_a_classic_member_in_every_version),
        cmocka_unit_test(test_joins_are_held_and_assignments_wait_for_the_log),
        cmocka_unit_test(test_a_loading_coordinator_sends_errors_that_clients_retry),
        cmocka_unit_test(test_a_new_member_waits_for_a_starting_coordinator),
        cmocka_unit_test(test_a_closing_connection_answers_the_requests_behind_a_waiting_join),
        cmocka_unit_test(test_offsets_in_every_version),
        cmocka_unit_test(test_the_empty_group_id_has_offsets_and_no_members),
        cmocka_unit_test(test_an_oversized_fetch_leaves_the_coordinator_loaded),
        cmocka_unit_test(test_a_consumer_group_member_outlives_its_connection),
        cmocka_unit_test(test_a_member_is_described_with_what_it_is_revoking),
        cmocka_unit_test(test_a_classic_member_gets_its_id_before_its_subscription_is_read),
        cmocka_unit_test(test_a_static_member_restarts_while_the_disk_is_full),
        cmocka_unit_test(test_the_policy_decides_whether_a_live_group_changes_its_protocol),
        cmocka_unit_test(test_groups_beyond_one_response_are_described_by_the_next),
        cmocka_unit_test(test_share_groups_have_no_coordinator),
    };
    return cmocka_run_group_tests_name("node_kafka_groups", tests, NULL, NULL);
}
