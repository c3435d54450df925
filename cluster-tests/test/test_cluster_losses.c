/* A loss of committed records that any replica knows of reaches the controller's log and DescribeCluster, once. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"
#include "node/node_struct.h"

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

static struct stele_offset_lag_result lag_at(int64_t offset, int32_t leader_epoch)
{
    const struct stele_offset_lag_partition part = {
        .topic_id = topic_id, .offset = offset, .checks_epoch = true, .leader_epoch = leader_epoch};
    const struct stele_request request = {.header.api = STELE_API_OFFSET_LAG,
                                          .body.offset_lag = {.partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    cluster_nodes_until(&cluster, all_answered, "the lag is known");
    assert_ok(asked->err);
    const struct stele_offset_lag_result result = asked->response.body.offset_lag.results[0];
    cluster_ask_end(asked);
    assert_ok(result.err);
    return result;
}

static void test_an_offset_among_lost_records_has_diverged(void **state)
{
    (void)state;
    const int replicas[] = {1};
    begin_synced(replicas, 1, "1");
    commit_unsynced();
    const int32_t epoch = partition()->leader_epoch;
    assert_false(lag_at(COMMITTED, epoch).is_diverged);
    lose_power(others[0]);
    restart();
    for (int64_t end_offset = SYNCED; end_offset <= SYNCED + COMMITTED; end_offset += COMMITTED) {
        const struct stele_offset_lag_result result = lag_at(COMMITTED, epoch);
        assert_true(result.is_diverged && result.epoch_end_offset == SYNCED && result.high_watermark == end_offset);
        assert_false(lag_at(SYNCED, epoch).is_diverged);
        assert_ok(put(-1, COMMITTED));
    }
    assert_true(lag_at(COMMITTED, epoch).timestamp_ms >= 0);
    assert_false(lag_at(COMMITTED, partition()->leader_epoch).is_diverged);
    end();
}

static struct stele_disk_fault fault;

static size_t describe_fault(void *arg, int dir, const char *name, struct stele_arena *arena,
                             const struct stele_disk_fault **out_faults)
{
    (void)arg, (void)dir, (void)name, (void)arena;
    *out_faults = &fault;
    return 1;
}

static bool is_offline(struct cluster_nodes *nodes)
{
    (void)nodes;
    return partition() != NULL && partition()->offline.count > 0;
}

/* The node starts, cannot open the replica for that cause, and is killed. */
static void fail_to_open(enum stele_disk_cause cause)
{
    struct sim_server *server = &cluster.nodes[others[0] - 1];
    fault = (struct stele_disk_fault){.cause = (int32_t)cause, .path = ""};
    sim_disk_break(server->disk, "*/t-0/*.log", 0, STELE_IO, 0);
    sim_server_start(server);
    while (server->node == NULL)
        cluster_nodes_run(&cluster, 100);
    server->node->context.options.disk_faults = describe_fault;
    cluster_nodes_until(&cluster, is_offline, "the replica is offline");
    cluster_nodes_run(&cluster, MANIFEST_US);
    kill_node(others[0], SIM_DEATH_KILL);
    sim_disk_mend(server->disk, "*/t-0/*.log");
}

static void test_only_a_denied_replica_has_lost_nothing(void **state)
{
    (void)state;
    const int replicas[] = {1};
    for (int is_denied = 0; is_denied < 2; is_denied++) {
        begin_synced(replicas, 1, "1");
        kill_node(others[0], SIM_DEATH_KILL);
        fail_to_open(is_denied ? STELE_DISK_DENIED : STELE_DISK_FAILED);
        restart();
        assert_int_equal(stele_log_end_offset(replica(others[0])->log), SYNCED);
        assert_int_equal(
            ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER})->body.describe_cluster.loss_count,
            !is_denied);
        end();
    }
}

static void test_a_denial_hides_no_power_loss(void **state)
{
    (void)state;
    const int replicas[] = {1};
    begin_synced(replicas, 1, "1");
    commit_unsynced();
    lose_power(others[0]);
    fail_to_open(STELE_DISK_DENIED);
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
        cmocka_unit_test(test_an_offset_among_lost_records_has_diverged),
        cmocka_unit_test(test_only_a_denied_replica_has_lost_nothing),
        cmocka_unit_test(test_a_denial_hides_no_power_loss),
        cmocka_unit_test(test_a_replica_returns_after_a_forced_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
