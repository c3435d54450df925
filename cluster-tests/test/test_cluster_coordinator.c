/* The coordinator runtime on three nodes: failover, too few replicas, and lag across nodes. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

static const int places[] = {0, 1, 2};
static struct stele_commit_partition committing = {.topic = "t", .leader_epoch = -1};
static const struct stele_request commit_request = {
    .header.api = STELE_API_OFFSET_COMMIT,
    .body.offset_commit = {.group_id = "g", .member_epoch = -1, .partitions = &committing, .partition_count = 1}};
static const struct stele_request describe_request = {.header.api = STELE_API_DESCRIBE_GROUP,
                                                      .body.describe_group = {.group_id = "g", .with_lag = true}};
static int32_t coordinator;

struct outcome {
    enum stele_err err;
    char message[STELE_ERROR_TEXT_BYTES];
    struct stele_group_offset offset; /* without its strings */
    int32_t node_id, member_epoch;
};

static struct outcome call(int32_t node_id, const struct stele_request *request)
{
    struct cluster_ask *asked = cluster_nodes_send(&cluster, node_id, request);
    const struct stele_response *response = &asked->response;
    struct outcome outcome = {.offset.offset = -1};
    const char *message = NULL;
    cluster_nodes_until(&cluster, all_answered, "the request is answered");
    assert_ok(asked->err);
    if (request->header.api == STELE_API_OFFSET_COMMIT) {
        outcome.err = response->body.offset_commit.err;
        message = response->body.offset_commit.message;
    } else if (request->header.api == STELE_API_FIND_COORDINATOR) {
        outcome.err = response->body.find_coordinator.err;
        outcome.node_id = response->body.find_coordinator.node_id;
        message = response->body.find_coordinator.message;
    } else if (request->header.api == STELE_API_GROUP_HEARTBEAT) {
        outcome.err = response->body.group_heartbeat.err;
        outcome.member_epoch = response->body.group_heartbeat.member_epoch;
        message = response->body.group_heartbeat.message;
    } else {
        outcome.err = response->body.describe_group.err;
        message = response->body.describe_group.message;
        if (response->body.describe_group.offset_count > 0)
            outcome.offset = response->body.describe_group.offsets[0];
    }
    (void)snprintf(outcome.message, sizeof(outcome.message), "%s", message);
    cluster_ask_end(asked);
    return outcome;
}

static struct outcome commit(int64_t offset)
{
    committing.offset = offset;
    return call(coordinator, &commit_request);
}

static struct outcome find(int32_t node_id)
{
    return call(node_id, &(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                                 .body.find_coordinator.group_id = "g"});
}

static bool has_coordinator(struct cluster_nodes *nodes)
{
    int32_t node_id = cluster_nodes_leader(nodes);
    struct outcome found = node_id > 0 ? find(node_id) : (struct outcome){.err = STELE_NOT_CONTROLLER};
    if (found.err != STELE_OK || cluster_nodes_control(nodes, found.node_id) == NULL)
        return false;
    coordinator = found.node_id;
    enum stele_err err = call(coordinator, &describe_request).err;
    return err == STELE_OK || err == STELE_GROUP_ID_NOT_FOUND;
}

static void begin_group(uint64_t seed)
{
    begin_nodes(seed, "offsets.topic.num.partitions", "1");
    begin_topic(places, 3, NULL);
    cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
}

static int32_t next_node(int32_t node_id)
{
    return node_id % CLUSTER_NODES + 1;
}

/* Right after a commit, the followers' high watermarks are still behind it. */
static void test_an_acknowledged_commit_survives_the_coordinator(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        begin_group(seed);
        assert_int_equal(call(next_node(coordinator), &commit_request).err, STELE_NOT_COORDINATOR);
        for (int64_t offset = 1; offset <= 3; offset++) {
            assert_ok(commit(offset).err);
            kill_node(coordinator, SIM_DEATH_KILL);
            cluster_nodes_until(&cluster, has_coordinator, "another node coordinates");
            assert_int_equal(call(coordinator, &describe_request).offset.offset, offset);
            cluster_nodes_start(&cluster);
            cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
            cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
        }
        end();
    }
}

static const struct stele_partition *offsets_replica(int32_t node_id)
{
    struct stele_list *all = &cluster.nodes[node_id - 1].node->context.partitions;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_partition *it = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (strstr(it->path, STELE_OFFSETS_TOPIC_NAME) != NULL)
            return it;
    }
    fail_msg("node %d has no replica of " STELE_OFFSETS_TOPIC_NAME, node_id);
    return NULL;
}

/* The batch of the commit of offset 2 gets a wrong byte at `pos`. Nothing reads it until a coordinator loads. */
static void corrupt_last_commit(int32_t node_id, int64_t pos)
{
    struct sim_disk *disk = cluster.nodes[node_id - 1].disk;
    const char *dir = offsets_replica(node_id)->path;
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    char path[2 * STELE_PATH_BYTES];
    assert_true(cluster_log_find(disk, dir, &place, 1, &header));
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", dir, (long long)place.segment_base);
    assert_ok(sim_disk_flip(disk, path, place.at + pos, 1));
}

static void commit_twice(uint64_t seed)
{
    begin_group(seed);
    assert_ok(commit(1).err);
    assert_ok(commit(2).err);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
}

static void test_a_load_gets_a_corrupt_batch_from_another_replica(void **state)
{
    (void)state;
    /* In the records, and in the base offset, which the CRC does not cover. */
    static const int64_t positions[] = {STELE_BATCH_HEADER_BYTES + 20, 6};
    for (size_t i = 0; i < STELE_ARRAY_LEN(positions); i++) {
        commit_twice(i + 1);
        int32_t first = coordinator;
        corrupt_last_commit(next_node(first), positions[i]);
        corrupt_last_commit(next_node(next_node(first)), positions[i]);
        kill_node(first, SIM_DEATH_KILL);
        cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US);
        assert_true(metric(next_node(first), "stele_coordinator_failures_total") > 0 ||
                    metric(next_node(next_node(first)), "stele_coordinator_failures_total") > 0);
        assert_false(has_coordinator(&cluster)); /* nobody serves the older commit */

        cluster_nodes_start(&cluster);
        cluster_nodes_run(&cluster, 20 * (int64_t)SECOND_US);
        cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
        assert_int_equal(call(coordinator, &describe_request).offset.offset, 2);
        kill_node(first, SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, has_coordinator, "a repaired replica coordinates");
        assert_int_equal(call(coordinator, &describe_request).offset.offset, 2);
        cluster_nodes_start(&cluster);
        end();
    }
}

/* With this session timeout, the commit times out before the node finds the others silent. */
static void test_an_isolated_coordinator_acknowledges_nothing(void **state)
{
    (void)state;
    begin_nodes(1, "offsets.topic.num.partitions", "1");
    cluster_nodes_set(&cluster, "broker.session.timeout.ms", "60000");
    begin_topic(places, 3, NULL);
    cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
    assert_ok(commit(1).err);
    cut(coordinator, next_node(coordinator), true);
    cut(coordinator, next_node(next_node(coordinator)), true);
    struct outcome outcome = commit(2);
    assert_int_equal(outcome.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(outcome.message, "offsets.commit.timeout.ms"));
    assert_int_not_equal(call(coordinator, &describe_request).offset.offset, 2);
    cut(coordinator, next_node(coordinator), false);
    cut(coordinator, next_node(next_node(coordinator)), false);
    end();
}

static void test_an_isolated_coordinator_sends_its_clients_away(void **state)
{
    (void)state;
    begin_group(1);
    assert_ok(commit(1).err);
    cut(coordinator, next_node(coordinator), true);
    cut(coordinator, next_node(next_node(coordinator)), true);
    const int64_t cut_us = cluster.world.now_us;
    assert_int_equal(commit(2).err, STELE_NOT_COORDINATOR);
    assert_true(cluster.world.now_us - cut_us < 3 * (int64_t)SECOND_US);
    assert_int_equal(commit(3).err, STELE_NOT_COORDINATOR);
    cut(coordinator, next_node(coordinator), false);
    cut(coordinator, next_node(next_node(coordinator)), false);
    end();
}

static void test_below_min_isr_commits_are_refused_and_reads_work(void **state)
{
    (void)state;
    begin_group(2);
    assert_ok(commit(1).err);
    assert_ok(alter(STELE_SUBJECT_TOPIC, STELE_OFFSETS_TOPIC_NAME, "min.insync.replicas", "3"));
    kill_node(coordinator == others[0] ? others[1] : others[0], SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
    struct outcome outcome = commit(2);
    assert_int_equal(outcome.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(outcome.message, "min.insync.replicas"));

    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
    assert_int_equal(call(coordinator, &describe_request).offset.offset, 1);
    assert_ok(commit(3).err);
    end();
}

/* A static member, because each request comes over a connection of its own. */
static struct outcome heartbeat(const char *member_id, int32_t epoch)
{
    static const char *const topics[] = {"t"};
    return call(coordinator, &(struct stele_request){.header.api = STELE_API_GROUP_HEARTBEAT,
                                                     .body.group_heartbeat = {.group_id = "members",
                                                                              .member_id = member_id,
                                                                              .instance_id = member_id,
                                                                              .member_epoch = epoch,
                                                                              .rebalance_timeout_ms = 60000,
                                                                              .session_timeout_ms = 10000,
                                                                              .has_subscription = true,
                                                                              .topics = topics,
                                                                              .topic_count = 1}});
}

static void test_below_min_isr_a_member_outlasts_a_newcomer_and_a_silent_member(void **state)
{
    (void)state;
    begin_group(2);
    assert_ok(alter(STELE_SUBJECT_TOPIC, STELE_OFFSETS_TOPIC_NAME, "min.insync.replicas", "3"));
    struct outcome member = heartbeat("a", 0);
    assert_ok(heartbeat("silent", 0).err);
    cluster_nodes_run(&cluster, SECOND_US);
    member = heartbeat("a", member.member_epoch);
    kill_node(coordinator == others[0] ? others[1] : others[0], SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    struct outcome newcomer = heartbeat("b", 0);
    assert_int_equal(newcomer.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(newcomer.message, "min.insync.replicas"));
    for (int i = 0; i < 10; i++) {
        assert_ok(heartbeat("a", member.member_epoch).err);
        cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    }

    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
    assert_true(heartbeat("a", member.member_epoch).member_epoch > member.member_epoch);
    assert_int_equal(heartbeat("silent", member.member_epoch).err, STELE_UNKNOWN_MEMBER_ID);
    end();
}

static void test_the_topic_gets_no_fewer_replicas_than_configured(void **state)
{
    (void)state;
    begin_nodes(3, "offsets.topic.replication.factor", "4");
    begin_topic(places, 3, NULL);
    struct outcome outcome = find(others[0]);
    assert_int_equal(outcome.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(outcome.message, "offsets.topic.replication.factor"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "offsets.topic.replication.factor", "3"));
    cluster_nodes_until(&cluster, has_coordinator, "the group has a coordinator");
    end();
}

static void test_lag_comes_from_the_partitions_leader(void **state)
{
    (void)state;
    int remote_count = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        begin_group(seed);
        remote_count += coordinator != partition()->leader_id;
        assert_ok(put(-1, 10));
        assert_ok(commit(4).err);
        cluster_nodes_run(&cluster, 3 * (int64_t)SECOND_US);
        struct stele_group_offset offset = call(coordinator, &describe_request).offset;
        assert_int_equal(offset.lag_records, 6);
        assert_in_range(offset.lag_ms, 3000, 3500);
        if (coordinator != partition()->leader_id) {
            cut(coordinator, partition()->leader_id, true);
            offset = call(coordinator, &describe_request).offset;
            assert_int_equal(offset.offset, 4);
            assert_int_equal(offset.lag_records, -1);
            cut(coordinator, partition()->leader_id, false);
        }
        end();
    }
    assert_true(remote_count > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_acknowledged_commit_survives_the_coordinator),
        cmocka_unit_test(test_a_load_gets_a_corrupt_batch_from_another_replica),
        cmocka_unit_test(test_an_isolated_coordinator_acknowledges_nothing),
        cmocka_unit_test(test_an_isolated_coordinator_sends_its_clients_away),
        cmocka_unit_test(test_below_min_isr_commits_are_refused_and_reads_work),
        cmocka_unit_test(test_below_min_isr_a_member_outlasts_a_newcomer_and_a_silent_member),
        cmocka_unit_test(test_the_topic_gets_no_fewer_replicas_than_configured),
        cmocka_unit_test(test_lag_comes_from_the_partitions_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
