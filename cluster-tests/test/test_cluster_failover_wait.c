/* Metadata requests that arrive just after a leader died (node/api/failover_wait.h). Time is virtual. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "node/api/failover_wait.h"

enum { NOTICE_US = 20000, SLACK_US = 100000 };

static const struct stele_request metadata = {.header.api = STELE_API_METADATA, .body.metadata.all_topics = true};

/* Returns the leader that was killed, once its followers have seen their connections close. */
static int32_t kill_leader(void)
{
    assert_ok(put(-1, 1));
    const int32_t leader = partition()->leader_id;
    kill_node(leader, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, NOTICE_US);
    return leader;
}

static int32_t leader_named_by(int32_t node_id, int64_t *out_took_us)
{
    const int64_t began_us = cluster.world.now_us;
    const struct stele_metadata_response *response = &cluster_nodes_ask(&cluster, node_id, &metadata)->body.metadata;
    *out_took_us = cluster.world.now_us - began_us;
    assert_int_equal(response->topic_count, 1);
    return response->topics[0].partitions[0].leader_id;
}

static void test_response_names_new_leader(void **state)
{
    static const int places[2][3] = {{1, 2, 0}, {0, 2, 1}}; /* the second leader is also the controller */
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(places); i++) {
        int64_t took_us;
        begin(1, places[i], 3, NULL);
        const int32_t killed = kill_leader();
        const int32_t named = leader_named_by(others[1], &took_us);
        assert_int_not_equal(named, killed);
        assert_in_range(named, 1, CLUSTER_NODES);
        assert_true(took_us < STELE_FAILOVER_WAIT_MS * 1000 - NOTICE_US);
        end();
    }
}

static void test_wait_is_bounded_without_election(void **state)
{
    static const int places[] = {1, 2, 0};
    int64_t took_us;
    (void)state;
    begin(1, places, 3, NULL);
    const int32_t killed = kill_leader();
    kill_node(controller, SIM_DEATH_KILL);
    assert_int_equal(leader_named_by(others[1], &took_us), killed);
    assert_in_range(took_us, STELE_FAILOVER_WAIT_MS * 1000 - SLACK_US, STELE_FAILOVER_WAIT_MS * 1000 + SLACK_US);
    for (int i = 0; i < 10; i++) { /* the follower keeps trying to connect meanwhile */
        assert_int_equal(leader_named_by(others[1], &took_us), killed);
        assert_true(took_us < SLACK_US);
        cluster_nodes_run(&cluster, SECOND_US / 5);
    }
    cluster_nodes_start(&cluster);
    end();
}

/* `end` checks that nothing is left of the call. */
static void test_client_leaves_or_node_dies_during_wait(void **state)
{
    static const int places[] = {1, 2, 0};
    (void)state;
    begin(1, places, 3, NULL);
    (void)kill_leader();
    kill_node(controller, SIM_DEATH_KILL);
    struct cluster_ask *leaves = cluster_nodes_send(&cluster, others[1], &metadata);
    struct cluster_ask *stays = cluster_nodes_send(&cluster, others[1], &metadata);
    cluster_nodes_run(&cluster, SLACK_US);
    assert_false(leaves->is_done || stays->is_done);
    cluster_ask_end(leaves);
    cluster_nodes_run(&cluster, SLACK_US);
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_start(&cluster);
    assert_int_equal(stays->err, STELE_CLOSED);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_response_names_new_leader),
        cmocka_unit_test(test_wait_is_bounded_without_election),
        cmocka_unit_test(test_client_leaves_or_node_dies_during_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
