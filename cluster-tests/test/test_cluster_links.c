/* What nodes do and report when the links between them are cut. Time is virtual. The gaps in writes are measured by
 * cluster-tests/sim/cluster/cluster_stalls.h. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <stdlib.h>

enum { NOTICED_US = 2900000 };

static const int LED_BY_OTHER[] = {1, 2, 0}, LED_BY_CONTROLLER[] = {0, 1, 2};

static void run_seconds(int seconds)
{
    cluster_nodes_run(&cluster, (int64_t)seconds * SECOND_US);
}

static int64_t reported_silent(int32_t by_id, int32_t node_id)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "stele_cluster_link_silent{node=\"%d\"}", (int)node_id);
    return metric(by_id, name);
}

static void test_an_idle_follower_leaves_and_returns(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    assert_ok(put(-1, 1));
    cut(others[0], others[1], true);
    cluster_nodes_run(&cluster, NOTICED_US);
    assert_true(lacks_second_other(&cluster));
    assert_int_equal(reported_silent(others[0], others[1]), 1);
    assert_int_equal(reported_silent(others[1], others[0]), 1);
    assert_int_equal(reported_silent(others[0], controller), 0);
    assert_int_equal(reported_silent(controller, others[1]), 0);
    cut(others[0], others[1], false);
    run_seconds(4);
    assert_true(is_whole(&cluster));
    assert_int_equal(reported_silent(others[0], others[1]), 0);
    end();
}

/* With a long wait for fetches, the follower keeps its connection, and has no reason of its own to name the
 * partition again. */
static void test_a_frozen_follower_of_an_idle_partition_returns(void **state)
{
    (void)state;
    begin_nodes(1, "replica.fetch.wait.max.ms", "10000");
    begin_topic(LED_BY_OTHER, 3, NULL);
    assert_ok(put(-1, 1));
    run_seconds(11);
    sim_process_pause(&cluster.nodes[others[1] - 1].process, (int64_t)4 * SECOND_US);
    run_seconds(3);
    assert_true(lacks_second_other(&cluster));
    run_seconds(4);
    assert_true(is_whole(&cluster));
    end();
}

static void expect_writers_sent_away(int32_t leader_id)
{
    const int64_t cut_us = cluster.world.now_us;
    run_seconds(2);
    assert_int_equal(put_to(&topic_id, leader_id, -1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER); /* which was waiting */
    assert_true(cluster.world.now_us - cut_us < NOTICED_US);
    assert_int_equal(put_to(&topic_id, leader_id, -1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER);
}

static void test_a_leader_learns_from_a_peer_that_it_is_fenced(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    cut(others[0], controller, true);
    expect_writers_sent_away(others[0]);
    assert_int_equal(put_to(&topic_id, others[0], 1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER);
    assert_ok(put(-1, 1));
    cut(others[0], controller, false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

/* For all that it knows, the others are down. */
static void test_an_isolated_leader_refuses_only_acks_all(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    cut(others[0], controller, true);
    cut(others[0], others[1], true);
    expect_writers_sent_away(others[0]);
    assert_ok(put_to(&topic_id, others[0], 1, 1, 10));
    cut(others[0], controller, false);
    cut(others[0], others[1], false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

static bool is_fenced(int32_t node_id)
{
    const struct stele_describe_cluster_response *described =
        &ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER})->body.describe_cluster;
    size_t at = 0;
    while (at < described->node_count && described->nodes[at].node_id != node_id)
        at++;
    return at < described->node_count && described->nodes[at].is_fenced;
}

static void test_a_node_that_hears_nothing_is_fenced_despite_its_heartbeat(void **state)
{
    (void)state;
    for (int phase = 0; phase < 16; phase++) { /* of the heartbeats, which are 2 s apart */
        begin(1, LED_BY_CONTROLLER, 3, NULL);
        cluster_nodes_run(&cluster, (int64_t)(16 + phase) * SECOND_US / 8);
        assert_ok(put(-1, 1)); /* a replica's fetch is a later contact than the last fetch of metadata */
        const int from = sim_net_host(&cluster.world, cluster.nodes[controller - 1].process.name);
        const int to = sim_net_host(&cluster.world, cluster.nodes[others[0] - 1].process.name);
        sim_net_block(&cluster.world, from, to);
        cluster_nodes_run(&cluster, NOTICED_US);
        assert_true(is_fenced(others[0]));
        sim_net_free(&cluster.world, from, to);
        cluster_nodes_until(&cluster, is_whole, "it is back");
        end();
    }
}

/* A fetch takes longer than a follower waits at first. */
static void test_a_distant_follower_is_not_silent(void **state)
{
    (void)state;
    begin_nodes(1, "replica.lag.time.max.ms", "30000");
    begin_topic(LED_BY_OTHER, 3, NULL);
    const int leader = sim_net_host(&cluster.world, cluster.nodes[others[0] - 1].process.name);
    const int follower = sim_net_host(&cluster.world, cluster.nodes[others[1] - 1].process.name);
    const int32_t epoch = partition()->partition_epoch;
    sim_net_delay(&cluster.world, leader, follower, 650000);
    sim_net_delay(&cluster.world, follower, leader, 650000);
    run_seconds(30);
    assert_int_equal(partition()->partition_epoch, epoch);
    assert_in_range(metric(others[1], "stele_replica_silent_connections_total"), 1, 2);
    end();
}

static void test_an_idle_cluster_replaces_no_connection(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    assert_ok(put(-1, 1));
    run_seconds(20);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_int_equal(metric(id, "stele_replica_silent_connections_total"), 0);
    end();
}

static struct stele_broker *first_other_broker(void)
{
    return &cluster.nodes[others[0] - 1].node->control.broker;
}

static bool awaits_isr_change(struct cluster_nodes *nodes)
{
    (void)nodes;
    return first_other_broker()->wishes.is_asking && first_other_broker()->wishes.call.is_sent;
}

static bool awaits_leave(struct cluster_nodes *nodes)
{
    const struct stele_node_life *life = &first_other_broker()->life.machine;
    (void)nodes;
    return life->state == STELE_LIFE_LEAVING && life->request_id != 0;
}

/* An AlterPartition and a heartbeat wait on one connection, and the node's time to leave is over. Freeing the node
 * cancels the first request, which fails the second. */
static void test_a_node_that_is_freed_does_not_go_on_with_its_stop(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    struct sim_server *server = &cluster.nodes[others[0] - 1];
    assert_ok(put(-1, 1));
    sim_net_delay(&cluster.world, cluster.nodes[controller - 1].nets[0].host, server->nets[0].host, SECOND_US / 10);
    cut(others[0], others[1], true);
    cluster_nodes_until(&cluster, awaits_isr_change, "it asks for a smaller ISR");
    sim_server_stop(server);
    cluster_nodes_until(&cluster, awaits_leave, "it asks to leave");
    sim_process_pause(&server->process, (int64_t)4 * SECOND_US);
    run_seconds(3);
    assert_true(awaits_isr_change(&cluster) && awaits_leave(&cluster));
    kill_node(others[0], SIM_DEATH_FAILED); /* which always frees the node */
    assert_int_equal(server->state, SIM_SERVER_DOWN);
    cut(others[0], others[1], false);
    cluster_nodes_start(&cluster);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_idle_follower_leaves_and_returns),
        cmocka_unit_test(test_a_frozen_follower_of_an_idle_partition_returns),
        cmocka_unit_test(test_a_leader_learns_from_a_peer_that_it_is_fenced),
        cmocka_unit_test(test_an_isolated_leader_refuses_only_acks_all),
        cmocka_unit_test(test_a_node_that_hears_nothing_is_fenced_despite_its_heartbeat),
        cmocka_unit_test(test_a_distant_follower_is_not_silent),
        cmocka_unit_test(test_an_idle_cluster_replaces_no_connection),
        cmocka_unit_test(test_a_node_that_is_freed_does_not_go_on_with_its_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
