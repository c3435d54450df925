/* When the controller fences a node that is silent and closes no connection. All times are simulated. */
#include "base/test/support.h"
#include "cluster-tests/test/cluster_nodes.h"

enum { MS_US = 1000, SEEDS = 8 };

static struct cluster_nodes nodes;
static int fencings[CLUSTER_NODES + 1]; /* by node id */

static void count_fencings(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    if (event->kind == STELE_TRACE_NODE_FENCED)
        fencings[event->a]++;
}

/* Returns the controller. The seed also chooses the phase of the heartbeats. */
static int32_t begin(uint64_t seed, const char *session_ms)
{
    cluster_nodes_init(&nodes, seed);
    cluster_nodes_set(&nodes, "broker.session.timeout.ms", session_ms);
    cluster_nodes_start(&nodes);
    for (int i = 0; i < CLUSTER_NODES; i++) {
        nodes.nodes[i].traced = count_fencings;
        fencings[i + 1] = 0;
    }
    cluster_nodes_run(&nodes, (int64_t)(3000 + seed * 270) * MS_US);
    return cluster_nodes_leader(&nodes);
}

static int32_t next_to(int32_t node_id)
{
    return node_id % CLUSTER_NODES + 1;
}

static void freeze(int32_t node_id, int64_t ms)
{
    sim_process_pause(&nodes.nodes[node_id - 1].process, ms * MS_US);
}

/* Waits until every freeze is over, and checks that only `fenced_id` (0: no node) was fenced. */
static void end(int32_t fenced_id)
{
    cluster_nodes_run(&nodes, (int64_t)30000 * MS_US);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_int_equal(fencings[id], id == fenced_id);
    cluster_nodes_start(&nodes);
    cluster_nodes_deinit(&nodes);
}

static void test_a_frozen_node_is_fenced_after_a_quarter_of_its_session(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000");
        const int32_t frozen = seed < SEEDS ? next_to(controller) : controller;
        freeze(frozen, 20000); /* A frozen controller must first be replaced, without a split vote. */
        cluster_nodes_run(&nodes, (int64_t)2600 * MS_US);
        assert_int_equal(fencings[frozen], 1);
        end(frozen);
    }
}

static void test_a_short_freeze_fences_no_node(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000");
        freeze(seed < SEEDS ? next_to(controller) : controller, 1400);
        end(0);
    }
}

static void test_a_longer_session_tolerates_a_longer_freeze(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        const int32_t controller = begin(seed, "60000");
        freeze(seed < SEEDS ? next_to(controller) : controller, 12000);
        end(0);
    }
}

/* As on a machine that stalls: the controller stops while its probe is in flight, and is the first to run again. */
static void test_the_controller_does_not_count_its_own_stall(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000");
        freeze(next_to(controller), 2700);
        cluster_nodes_run(&nodes, (int64_t)1000 * MS_US);
        freeze(controller, 1400);
        end(0);
    }
}

/* The controller is the first to run again, and no heartbeat waits for it. */
static void test_a_stall_of_all_nodes_ends_no_session(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000");
        const int64_t stall_ms = seed < SEEDS ? 8500 : 20000;
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            freeze(id, id == controller ? stall_ms : stall_ms + 50);
        end(0);
    }
}

static void test_a_stall_does_not_delay_the_fencing_of_a_dead_node(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000"), dead = next_to(controller);
        freeze(controller, 20000);
        freeze(next_to(dead), 20000);
        sim_server_die(&nodes.nodes[dead - 1], SIM_DEATH_KILL);
        cluster_nodes_run(&nodes, (int64_t)21000 * MS_US);
        assert_int_equal(fencings[dead], 1);
        end(dead);
    }
}

/* One connection between the controller and a node drops everything; the others work. */
static void test_one_silent_connection_fences_no_node(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const int32_t controller = begin(seed, "9000");
        const int from = sim_net_host(&nodes.world, nodes.nodes[controller - 1].process.name);
        const int to = sim_net_host(&nodes.world, nodes.nodes[next_to(controller) - 1].process.name);
        assert_true(sim_net_silence(&nodes.world, from, to, (int64_t)seed, false));
        end(0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_frozen_node_is_fenced_after_a_quarter_of_its_session),
        cmocka_unit_test(test_a_short_freeze_fences_no_node),
        cmocka_unit_test(test_a_longer_session_tolerates_a_longer_freeze),
        cmocka_unit_test(test_the_controller_does_not_count_its_own_stall),
        cmocka_unit_test(test_a_stall_of_all_nodes_ends_no_session),
        cmocka_unit_test(test_a_stall_does_not_delay_the_fencing_of_a_dead_node),
        cmocka_unit_test(test_one_silent_connection_fences_no_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
