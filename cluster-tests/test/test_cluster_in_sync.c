/* When a node reports that it is in sync, which lets a rolling restart go on to the next node. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <string.h>

enum { SEEDS = 3, BATCHES = 10, BATCH_BYTES = 50000 };

static char why[STELE_ERROR_TEXT_BYTES];

static bool is_in_sync(int32_t node_id)
{
    return stele_node_is_in_sync(cluster.nodes[node_id - 1].node, why);
}

static bool all_in_sync(struct cluster_nodes *nodes)
{
    (void)nodes;
    return is_in_sync(1) && is_in_sync(2) && is_in_sync(3);
}

static void assert_not_in_sync(int32_t node_id, const char *reason)
{
    assert_true(stele_node_is_serving(cluster.nodes[node_id - 1].node, why));
    assert_false(is_in_sync(node_id));
    assert_non_null(strstr(why, reason));
}

/* The partition is led by others[0]. Replicas that are out of its ISR get almost nothing. */
static void begin_throttled(uint64_t seed, size_t replica_count)
{
    const int replicas[] = {1, 0, 2};
    begin_nodes(seed, "replica.fetch.max.bytes", "50500");
    begin_topic(replicas, replica_count, "1");
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "leader.replication.throttled.rate", "1"));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "leader.replication.throttled.replicas", "*"));
    cluster_nodes_until(&cluster, all_in_sync, "all in sync");
}

static void write_batches(void)
{
    for (int i = 0; i < BATCHES; i++)
        assert_ok(put_sized(-1, 1, BATCH_BYTES));
}

static void test_a_restarted_node_is_in_sync_only_once_it_is_in_the_isr(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin_throttled(seed, 3);
        kill_node(others[1], SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, lacks_second_other, "a smaller ISR");
        write_batches();
        /* Its own metadata log still has it unfenced and in the ISR. */
        sim_server_start(&cluster.nodes[others[1] - 1]);
        for (int i = 0; i < 5000; i++) {
            cluster_nodes_run(&cluster, 1000);
            assert_false(cluster.nodes[others[1] - 1].node != NULL && is_in_sync(others[1]));
        }
        assert_not_in_sync(others[1], "is not in the ISR of 1 of its partitions");
        assert_true(is_in_sync(controller) && is_in_sync(others[0]));
        assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "leader.replication.throttled.rate", NULL));
        cluster_nodes_until(&cluster, all_in_sync, "all in sync");
        assert_int_equal(partition()->isr.count, 3);
        end();
    }
}

static void test_a_replica_that_a_reassignment_adds_does_not_count(void **state)
{
    (void)state;
    begin_throttled(1, 2);
    write_batches();
    const int32_t target[] = {others[0], controller, others[1]};
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = target, .replica_count = 3};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}};
    assert_ok(ask(&request)->body.reassign.err);
    cluster_nodes_run(&cluster, 2 * SECOND_US);
    assert_int_equal(partition()->adding.count, 1);
    assert_true(all_in_sync(&cluster));
    end();
}

static void test_a_node_with_a_new_disk_needs_its_vote(void **state)
{
    const int replicas[] = {1, 0, 2};
    (void)state;
    begin(1, replicas, 3, "1");
    kill_node(others[1], SIM_DEATH_POWER_ORDERED);
    cluster_nodes_until(&cluster, lacks_second_other, "a smaller ISR");
    sim_server_wipe(&cluster.nodes[others[1] - 1]);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "a full ISR");
    cluster_nodes_run(&cluster, SECOND_US);
    assert_not_in_sync(others[1], "stele quorum readmit");
    const struct stele_request request = {.header.api = STELE_API_ALTER_VOTERS,
                                          .body.alter_voters = {.change = STELE_VOTER_READMIT, .node_id = others[1]}};
    assert_ok(ask(&request)->body.alter_voters.err);
    cluster_nodes_until(&cluster, all_in_sync, "all in sync");
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restarted_node_is_in_sync_only_once_it_is_in_the_isr),
        cmocka_unit_test(test_a_replica_that_a_reassignment_adds_does_not_count),
        cmocka_unit_test(test_a_node_with_a_new_disk_needs_its_vote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
