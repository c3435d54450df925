/* A loss of committed records that any replica knows of reaches the controller's log and DescribeCluster, once. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

enum { SYNCED = 10, COMMITTED = 17, MANIFEST_US = 6 * SECOND_US };

static char election_text[256];
static struct stele_trace_event report;
static int report_count;
static int64_t synced_bytes;

static void watch(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    if (event->kind == STELE_TRACE_LEADER_RECOVERED)
        (void)snprintf(election_text, sizeof(election_text), "%s", event->text);
    if (event->kind == STELE_TRACE_LOSS_REPORTED) {
        report = *event;
        report_count++;
    }
}

/* Every replica has synced the first records. */
static void begin_synced(const int *replicas, size_t count, const char *min_isr)
{
    begin(1, replicas, count, min_isr);
    election_text[0] = 0;
    report_count = 0;
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].traced = watch;
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", "1"));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_ok(put(-1, SYNCED));
    synced_bytes = stele_log_bytes(replica(others[0])->log);
}

/* The rest is committed, and only the manifests have reached the disks since. */
static void commit_unsynced(void)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", "1000"));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_ok(put(-1, COMMITTED - SYNCED));
    cluster_nodes_run(&cluster, MANIFEST_US);
}

static void restart(void)
{
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "all replicas are in sync");
    cluster_nodes_run(&cluster, SECOND_US);
}

/* Returns the number of losses whose range is known. Each must be that of the records after SYNCED. */
static int count_known_losses(void)
{
    const struct stele_describe_cluster_response *described =
        &ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER})->body.describe_cluster;
    int count = 0;
    for (size_t i = 0; i < described->loss_count; i++) {
        if (described->losses[i].end_offset < 0)
            continue;
        assert_int_equal(described->losses[i].first_offset, SYNCED);
        assert_int_equal(described->losses[i].end_offset, COMMITTED);
        count++;
    }
    return count;
}

static void expect_report_of(int32_t node_id)
{
    assert_int_equal(count_known_losses(), 1);
    assert_int_equal(report_count, 1);
    assert_int_equal(report.a, SYNCED);
    assert_int_equal(report.b, COMMITTED - 1);
    assert_int_equal(report.c, node_id);
}

/* The simulated disk keeps a random part of what was not synced, so that is removed too. */
static void lose_power(int32_t node_id)
{
    char path[STELE_PATH_BYTES];
    assert_ok(stele_path_join(path, replica(node_id)->path, "00000000000000000000.log"));
    kill_node(node_id, SIM_DEATH_POWER_ORDERED);
    sim_shorten_file(cluster.nodes[node_id - 1].disk, path, synced_bytes);
}

static void test_all_replicas_lose_power(void **state)
{
    (void)state;
    const int replicas[] = {0, 1, 2};
    begin_synced(replicas, 3, "2");
    commit_unsynced();
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        lose_power(id);
    restart();
    assert_string_equal(election_text, "records from offset 10 up to 16 are lost; those below 17 were committed");
    assert_int_equal(count_known_losses(), 1);
    assert_int_equal(report_count, 0);
    end();
}

static void test_one_replica_loses_power(void **state)
{
    (void)state;
    const int replicas[] = {1, 2, 0};
    begin_synced(replicas, 3, "2");
    commit_unsynced();
    lose_power(others[0]);
    restart();
    assert_int_equal(count_known_losses(), 0);
    end();
}

static void test_the_only_replica_is_killed_and_then_loses_power(void **state)
{
    (void)state;
    const int replicas[] = {1};
    begin_synced(replicas, 1, "1");
    kill_node(others[0], SIM_DEATH_KILL);
    restart();
    assert_int_equal(
        ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER})->body.describe_cluster.loss_count, 0);
    commit_unsynced();
    lose_power(others[0]);
    restart();
    expect_report_of(others[0]);
    cluster_nodes_run(&cluster, MANIFEST_US);
    kill_node(others[0], SIM_DEATH_KILL);
    restart();
    expect_report_of(others[0]);
    end();
}

static void test_a_replica_returns_after_a_forced_election(void **state)
{
    (void)state;
    const int replicas[] = {1, 2};
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request force = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    begin_synced(replicas, 2, "1");
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower is out");
    commit_unsynced();
    kill_node(others[0], SIM_DEATH_KILL);
    sim_server_start(&cluster.nodes[others[1] - 1]);
    cluster_nodes_run(&cluster, 12 * SECOND_US);
    assert_ok(ask(&force)->body.elect_leaders.results[0].err);
    assert_int_equal(count_known_losses(), 0);
    restart();
    expect_report_of(others[0]);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_replicas_lose_power),
        cmocka_unit_test(test_one_replica_loses_power),
        cmocka_unit_test(test_the_only_replica_is_killed_and_then_loses_power),
        cmocka_unit_test(test_a_replica_returns_after_a_forced_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
