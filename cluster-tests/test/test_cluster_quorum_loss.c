/* When a node reports a lost metadata quorum, and how often. */
#include "base/test/support.h"
#include "cluster-tests/test/cluster_nodes.h"

#include <string.h>

enum { SECOND_US = 1000000, SEEDS = 3 };

static struct cluster_nodes nodes;
static int losses, returns;

static void count_traces(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    losses += event->kind == STELE_TRACE_QUORUM_NOT_FOUND;
    returns += event->kind == STELE_TRACE_QUORUM_FOUND;
}

static void test_a_loss_is_logged_once_a_minute_and_an_election_is_not(void **state)
{
    char why[STELE_ERROR_TEXT_BYTES];
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        cluster_nodes_init(&nodes, seed);
        cluster_nodes_start(&nodes);
        int32_t first = cluster_nodes_leader(&nodes);
        struct sim_server *survivor = &nodes.nodes[first % CLUSTER_NODES];
        survivor->traced = count_traces;
        losses = returns = 0;
        sim_server_die(&nodes.nodes[first - 1], SIM_DEATH_KILL);
        cluster_nodes_run(&nodes, 10 * SECOND_US);
        assert_int_equal(losses + returns, 0);
        assert_true(stele_node_is_serving(survivor->node, why));

        sim_server_die(&nodes.nodes[(first + 1) % CLUSTER_NODES], SIM_DEATH_KILL);
        cluster_nodes_run(&nodes, 10 * SECOND_US);
        assert_int_equal(losses, 1);
        assert_false(stele_node_is_serving(survivor->node, why));
        assert_non_null(strstr(why, "do not respond, and a majority is 2 of 3"));
        cluster_nodes_run(&nodes, 120 * SECOND_US);
        assert_int_equal(losses, 3);
        assert_int_equal(returns, 0);

        cluster_nodes_start(&nodes);
        cluster_nodes_run(&nodes, SECOND_US);
        assert_int_equal(returns, 1);
        assert_true(stele_node_is_serving(survivor->node, why));
        cluster_nodes_deinit(&nodes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_loss_is_logged_once_a_minute_and_an_election_is_not)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
