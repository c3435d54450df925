/* What nodes do and report when the links between them are cut. Time is virtual. The gaps in writes are measured by
 * cluster-tests/sim/cluster/cluster_stalls.h. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_net_struct.h"
#include "cluster-tests/test/one_partition.h"
#include "node/core/route.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
static void test_an_isolated_leader_refuses_writes(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    cut(others[0], controller, true);
    cut(others[0], others[1], true);
    expect_writers_sent_away(others[0]);
    assert_int_equal(put_to(&topic_id, others[0], 1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER);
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

/* As TCP's backoff can after a cut, while other connections work again. */
static void hold_metadata(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_REQUEST, 1 << 20);
    if (!sent->is_answer && stele_request_decode(&arena, sent->message, sent->bytes, &request) == STELE_OK &&
        request.header.api == STELE_API_FETCH && stele_is_metadata_fetch(&request.body.fetch) &&
        request.body.fetch.replica_id == *(const int32_t *)arg)
        (void)sim_net_hold(&cluster.world, sent->connection, sent->to, (int64_t)20 * SECOND_US);
    stele_arena_deinit(&arena);
}

/* An acks=1 write would be lost, and as a coordinator it would report old offsets. */
static void test_an_unfenced_leader_stays_deposed_until_it_has_the_metadata(void **state)
{
    (void)state;
    for (int is_isolated = 0; is_isolated < 2; is_isolated++) {
        begin(1, LED_BY_OTHER, 3, NULL);
        sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = hold_metadata, .arg = &others[0]});
        cluster_nodes_run(&cluster, SECOND_US);
        const int32_t peers[] = {controller, others[1]};
        for (int i = 0; i <= is_isolated; i++)
            cut(others[0], peers[i], true);
        cluster_nodes_run(&cluster, NOTICED_US);
        assert_true(is_fenced(others[0]));
        for (int i = 0; i <= is_isolated; i++)
            cut(others[0], peers[i], false);
        for (int step = 0; step < 100 && is_fenced(others[0]); step++)
            cluster_nodes_run(&cluster, SECOND_US / 10);
        cluster_nodes_run(&cluster, SECOND_US);
        assert_false(is_fenced(others[0]));
        assert_int_equal(replica(others[0])->replica.role, STELE_REPLICA_LEADER);
        assert_int_equal(put_to(&topic_id, others[0], 1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER);
        assert_int_equal(replica(others[0])->replica.leader.standing, STELE_STANDING_DEPOSED);
        sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
        cluster_nodes_until(&cluster, is_whole, "it is back");
        end();
    }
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

static int host_of(int32_t node_id)
{
    return cluster.nodes[node_id - 1].nets[0].host;
}

/* Holds back what `from_id` sends on its present connections with `to_id`. New connections work. */
static void stall_connections(int32_t from_id, int32_t to_id, int seconds)
{
    for (int which = 0; which < 32; which++)
        assert_true(
            sim_net_stall(&cluster.world, host_of(from_id), host_of(to_id), which, (int64_t)seconds * SECOND_US));
}

static void test_the_late_end_of_an_abandoned_connection_fences_no_node(void **state)
{
    (void)state;
    begin(1, LED_BY_CONTROLLER, 3, NULL);
    stall_connections(others[0], controller, 25);
    run_seconds(24);
    assert_true(is_whole(&cluster));
    const int32_t epoch = partition()->partition_epoch;
    run_seconds(5);
    assert_int_equal(partition()->partition_epoch, epoch);
    end();
}

static void test_a_node_on_a_slow_link_may_reconnect(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    sim_net_delay(&cluster.world, host_of(others[0]), host_of(controller), 300000);
    sim_net_delay(&cluster.world, host_of(controller), host_of(others[0]), 300000);
    run_seconds(5);
    for (int which = 0; which < 32; which++)
        (void)sim_net_reset(&cluster.world, host_of(others[0]), host_of(controller), which);
    run_seconds(10);
    assert_int_equal(partition()->leader_id, others[0]);
    end();
}

static void test_a_controller_that_hears_nothing_is_fenced_despite_its_fetch(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) { /* its first fetch must happen to go to the new controller */
        begin_nodes(seed, "broker.session.timeout.ms", "40000");
        begin_topic(LED_BY_CONTROLLER, 3, NULL);
        for (int i = 0; i < 2; i++)
            sim_net_block(&cluster.world, host_of(others[i]), host_of(controller));
        run_seconds(11);
        assert_true(is_fenced(controller));
        for (int i = 0; i < 2; i++)
            sim_net_free(&cluster.world, host_of(others[i]), host_of(controller));
        end();
    }
}

/* As in a large cluster: the node does not vote, and busy peers have all of the controller's slots. */
static void take_peer_slot(int32_t node_id)
{
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_VOTERS,
        .body.alter_voters = {.change = STELE_VOTER_REMOVE, .node_id = node_id, .timeout_ms = 25000}};
    struct stele_peers *peers = &cluster_nodes_control(&cluster, controller)->peers;
    assert_ok(ask(&request)->body.alter_voters.err);
    run_seconds(5);
    for (int32_t id = 100; stele_peers_find(peers, node_id) != NULL; id++) {
        stele_peers_learn_leader(peers, id, "other:7835");
        stele_peers_find(peers, id)->is_closed_queued = true;
    }
}

static void check_deaf_leader(bool is_probed)
{
    for (int phase = 0; phase < 16; phase++) { /* of the heartbeats */
        begin(1, LED_BY_OTHER, 3, "1");
        if (!is_probed)
            take_peer_slot(others[0]);
        cluster_nodes_run(&cluster, (int64_t)(16 + phase) * SECOND_US / 8);
        assert_ok(put(-1, 1));
        sim_net_block(&cluster.world, host_of(controller), host_of(others[0]));
        sim_net_block(&cluster.world, host_of(others[1]), host_of(others[0]));
        run_seconds(is_probed ? 4 : 13);
        assert_true(is_led(&cluster) && partition()->leader_id != others[0]);
        sim_net_free(&cluster.world, host_of(controller), host_of(others[0]));
        sim_net_free(&cluster.world, host_of(others[1]), host_of(others[0]));
        end();
    }
}

static void test_a_leader_that_hears_nothing_leaves_a_successor(void **state)
{
    (void)state;
    check_deaf_leader(true);
}

static void test_an_unprobed_leader_that_hears_nothing_leaves_a_successor(void **state)
{
    (void)state;
    check_deaf_leader(false);
}

static void test_an_unprobed_leader_drops_its_last_follower(void **state)
{
    (void)state;
    begin(1, (const int[]){1, 2}, 2, "1");
    take_peer_slot(others[0]);
    sim_net_block(&cluster.world, host_of(others[1]), host_of(others[0]));
    assert_ok(put(1, 1));
    run_seconds(5);
    assert_int_equal(partition()->isr.count, 1);
    assert_int_equal(partition()->leader_id, others[0]);
    sim_net_free(&cluster.world, host_of(others[1]), host_of(others[0]));
    end();
}

static void begin_with_default_lag(const int *replicas, size_t count, const char *min_isr)
{
    begin_nodes(1, "replica.lag.time.max.ms", "30000");
    begin_topic(replicas, count, min_isr);
}

static void lose_large(int32_t from_id, bool is_on)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (id != from_id)
            sim_net_lose_large(&cluster.world, host_of(from_id), host_of(id), is_on);
    }
}

static int led_by(const char *name, int32_t node_id)
{
    const struct stele_image_topic *topic =
        stele_image_topic_named(&cluster_nodes_control(&cluster, controller)->broker.mlog->image, name);
    int count = 0;
    for (int32_t i = 0; i < topic->partition_count; i++)
        count += topic->partitions[i].state.leader_id == node_id;
    return count;
}

/* With automatic placement. Returns how many of its partitions the node leads. */
static int create_led_by(const char *name, int32_t replication_factor, int32_t node_id)
{
    const struct stele_request request = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {
            .name = name, .partition_count = 6, .replication_factor = replication_factor, .timeout_ms = 10000}};
    assert_ok(ask(&request)->body.create_topic.err);
    return led_by(name, node_id);
}

/* The follower's connections work again three seconds before those to it. */
static void test_a_short_cut_makes_no_node_unreachable(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    sim_net_firewall(&cluster.world, host_of(others[1]), true);
    cut(others[0], others[1], true);
    cluster_nodes_run(&cluster, NOTICED_US);
    cut(others[0], others[1], false);
    for (int i = 0; i < 30; i++) {
        assert_ok(put(-1, 1));
        cluster_nodes_run(&cluster, SECOND_US / 10);
    }
    assert_int_equal(reported_silent(others[0], others[1]), 0);
    sim_net_firewall(&cluster.world, host_of(others[1]), false);
    end();
}

/* The node fetches all the time, so it is not silent, and stays in the ISR. */
static void test_a_node_that_accepts_no_connections_gets_no_new_partition(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_CONTROLLER, 3, NULL);
    sim_net_firewall(&cluster.world, host_of(others[1]), true);
    for (int i = 0; i < 30; i++) {
        assert_ok(put(-1, 1));
        cluster_nodes_run(&cluster, SECOND_US / 4);
    }
    run_seconds(10);
    assert_true(is_whole(&cluster));
    assert_false(is_fenced(others[1]));
    assert_int_equal(reported_silent(controller, others[1]), 1);
    assert_int_equal(create_led_by("single", 1, others[1]), 0);
    assert_int_equal(create_led_by("triple", 3, others[1]), 0);
    sim_net_firewall(&cluster.world, host_of(others[1]), false);
    run_seconds(6);
    assert_int_equal(create_led_by("later", 3, others[1]), 2);
    end();
}

static char link_warning[512]; /* the last one */

static void note_link_warning(struct sim_server *from, const struct stele_trace_event *event)
{
    (void)from;
    if (event->kind == STELE_TRACE_LINK_UNUSABLE)
        (void)stele_trace_text(event, link_warning, sizeof(link_warning));
}

static void watch_link_warnings(int32_t node_id)
{
    link_warning[0] = 0;
    cluster.nodes[node_id - 1].traced = note_link_warning;
}

static void write_for(int seconds)
{
    for (int i = 0; i < 2 * seconds; i++) {
        assert_ok(put_sized(1, 1, 20000));
        cluster_nodes_run(&cluster, SECOND_US / 2);
    }
}

static void test_a_controller_that_cannot_connect_out_leaves_the_isr(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    assert_int_equal(create_led_by("spread", 3, controller), 2);
    run_seconds(2);
    watch_link_warnings(controller);
    for (int i = 0; i < 2; i++)
        sim_net_close_port(&cluster.world, host_of(controller), host_of(others[i]), true);
    write_for(7);
    assert_false(stele_node_set_has(&partition()->isr, controller));
    assert_ok(put(-1, 1));
    assert_non_null(strstr(link_warning, "this node cannot connect to any other node"));
    run_seconds(15);
    assert_int_equal(partition()->leader_id, others[0]);
    assert_int_equal(led_by("spread", controller), 2);
    for (int i = 0; i < 2; i++)
        sim_net_close_port(&cluster.world, host_of(controller), host_of(others[i]), false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

/* The only follower stays for the time of a handover. */
static void test_a_follower_that_cannot_connect_to_its_leader_leaves_the_isr(void **state)
{
    (void)state;
    for (size_t replicas = 2; replicas <= 3; replicas++) {
        begin_with_default_lag(LED_BY_OTHER, replicas, "1");
        assert_ok(put(-1, 1));
        sim_net_close_port(&cluster.world, host_of(others[1]), host_of(others[0]), true);
        write_for(7);
        assert_int_equal(partition()->isr.count, 2);
        write_for(4);
        assert_false(stele_node_set_has(&partition()->isr, others[1]));
        assert_int_equal(partition()->leader_id, others[0]);
        assert_ok(put(-1, 1));
        sim_net_close_port(&cluster.world, host_of(others[1]), host_of(others[0]), false);
        cluster_nodes_until(&cluster, is_whole, "it is back");
        end();
    }
}

static void test_a_slow_link_is_reported_and_moves_no_leader(void **state)
{
    (void)state;
    char name[64];
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    (void)snprintf(name, sizeof(name), "stele_cluster_link_slow{node=\"%d\"}", (int)others[0]);
    watch_link_warnings(others[1]);
    write_for(12);
    assert_int_equal(metric(others[1], name), 0);

    struct sim_net_rates rates = cluster.world.net->rates;
    rates.pipe_bytes_min = rates.pipe_bytes_max = 3000; /* for new connections */
    sim_net_set_rates(&cluster.world, &rates);
    sim_net_close_port(&cluster.world, host_of(others[1]), host_of(others[0]), true);
    sim_net_close_port(&cluster.world, host_of(others[1]), host_of(others[0]), false);
    sim_net_delay(&cluster.world, host_of(others[0]), host_of(others[1]), SECOND_US / 5);
    write_for(15);
    assert_int_equal(metric(others[1], name), 1);
    assert_int_equal(metric(controller, name), 0);
    assert_non_null(strstr(link_warning, "the link from it is slow"));
    assert_int_equal(partition()->leader_id, others[0]);

    sim_net_delay(&cluster.world, host_of(others[0]), host_of(others[1]), 0);
    run_seconds(22);
    assert_int_equal(metric(others[1], name), 0);
    end();
}

static void test_an_election_of_all_partitions_names_an_unfit_preferred_leader(void **state)
{
    (void)state;
    const struct stele_request elect = {.header.api = STELE_API_ELECT_LEADERS, .body.elect_leaders.timeout_ms = 10000};
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    sim_net_firewall(&cluster.world, host_of(others[0]), true);
    run_seconds(25);
    assert_true(is_whole(&cluster));
    const struct stele_elect_leaders_response *response = &ask(&elect)->body.elect_leaders;
    assert_int_equal(response->result_count, 1);
    assert_int_equal(response->results[0].err, STELE_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_int_not_equal(partition()->leader_id, others[0]);
    sim_net_firewall(&cluster.world, host_of(others[0]), false);
    run_seconds(10);
    assert_ok(ask(&elect)->body.elect_leaders.err);
    assert_int_equal(partition()->leader_id, others[0]);
    end();
}

/* Only one node fetches from the leader, so the controller has to test the leader on its word. */
static void test_a_leader_that_loses_large_packets_hands_over_to_its_only_follower(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 2, "1");
    lose_large(others[0], true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(10);
    assert_int_equal(partition()->leader_id, others[1]);
    assert_ok(put_sized(-1, 1, 3000));
    lose_large(others[0], false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

/* The followers have lagged for too long before the controller knows that the leader is unreachable. */
static void test_an_unreachable_leader_hands_over_despite_a_short_lag_time(void **state)
{
    (void)state;
    for (int phase = 0; phase < 12; phase++) { /* of the leader's check for lagging followers */
        begin_nodes(1, "replica.lag.time.max.ms", "3000");
        begin_topic(phase % 2 == 0 ? LED_BY_OTHER : LED_BY_CONTROLLER, 3, phase % 4 < 2 ? NULL : "1");
        cluster_nodes_run(&cluster, (int64_t)(16 + phase) * SECOND_US / 8);
        assert_ok(put(-1, 1));
        const int32_t leader_id = partition()->leader_id;
        lose_large(leader_id, true); /* only so that the followers lack a record */
        assert_ok(put_sized(1, 1, 3000));
        sim_net_firewall(&cluster.world, host_of(leader_id), true);
        lose_large(leader_id, false);
        run_seconds(10);
        assert_int_not_equal(partition()->leader_id, leader_id);
        assert_ok(put(-1, 1));
        sim_net_firewall(&cluster.world, host_of(leader_id), false);
        cluster_nodes_until(&cluster, is_whole, "it is back");
        end();
    }
}

static void test_the_handover_time_follows_the_session_timeout(void **state)
{
    (void)state;
    begin_nodes(1, "replica.lag.time.max.ms", "10000");
    cluster_nodes_set(&cluster, "broker.session.timeout.ms", "45000");
    begin_topic(LED_BY_OTHER, 3, "1");
    lose_large(others[0], true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(28);
    assert_int_not_equal(partition()->leader_id, others[0]);
    assert_ok(put_sized(-1, 1, 3000));
    lose_large(others[0], false);
    end();
}

/* The lag time is over before the followers notice that their fetches fail. */
static void test_an_unreachable_leader_hands_over_to_the_elr(void **state)
{
    (void)state;
    begin_nodes(1, "replica.fetch.wait.max.ms", "2000");
    begin_topic(LED_BY_OTHER, 3, NULL);
    run_seconds(15);
    assert_ok(put(-1, 1));
    lose_large(others[0], true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(3);
    assert_int_equal(partition()->elr.count, 2);
    sim_net_firewall(&cluster.world, host_of(others[0]), true); /* so that no new fetch brings them back */
    lose_large(others[0], false);
    run_seconds(9);
    assert_int_not_equal(partition()->leader_id, others[0]);
    assert_ok(put_sized(-1, 1, 3000));
    assert_int_equal(replica(partition()->leader_id)->replica.leader.high_watermark, 2);
    sim_net_firewall(&cluster.world, host_of(others[0]), false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

static void test_dedicated_controllers_alone_make_no_broker_unreachable(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 1, NULL);
    const int32_t broker = others[0], dedicated[] = {controller, others[1]};
    cluster_nodes_set(&cluster, "controller.listener.names", "PLAINTEXT");
    for (int i = 0; i < 2; i++) {
        struct stele_error error;
        kill_node(dedicated[i], SIM_DEATH_KILL);
        assert_ok(stele_settings_set(cluster.nodes[dedicated[i] - 1].settings, "process.roles", "controller", "test",
                                     &error));
        sim_net_close_port(&cluster.world, host_of(dedicated[i]), host_of(broker), true);
    }
    cluster_nodes_start(&cluster);
    run_seconds(30);
    for (int i = 0; i < 2; i++) {
        const struct stele_link_monitor *links = &cluster_nodes_control(&cluster, dedicated[i])->broker.links;
        assert_false(is_fenced(dedicated[i]) || is_fenced(broker));
        assert_int_equal(stele_link_monitor_reported_by(links, dedicated[i]).count, 1);
        assert_false(stele_link_monitor_is_unreachable_for_most(links, broker));
    }
    end();
}

/* The first topic's records are too large for the node to fetch. Its heartbeats are small. */
static void test_a_node_that_gets_no_metadata_gets_no_leadership(void **state)
{
    (void)state;
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "wide", .partition_count = 40, .replication_factor = 3, .timeout_ms = 100}};
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    sim_net_lose_large(&cluster.world, host_of(controller), host_of(others[0]), true);
    (void)ask(&create);
    run_seconds(8);
    assert_false(is_fenced(others[0]));
    assert_int_equal(partition()->leader_id, others[0]); /* of this leadership it knows */
    assert_int_equal(led_by("wide", others[0]), 0);
    assert_int_equal(create_led_by("during", 1, others[0]), 0);
    sim_net_lose_large(&cluster.world, host_of(controller), host_of(others[0]), false);
    run_seconds(8);
    assert_int_equal(create_led_by("later", 3, others[0]), 2);
    end();
}

/* The new topic's records are too large for the old leader to fetch, so it does not learn of the handover. */
static void test_a_leader_that_gets_no_large_packets_sends_writers_away(void **state)
{
    (void)state;
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "wide", .partition_count = 40, .replication_factor = 1, .timeout_ms = 100}};
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    lose_large(others[0], true);
    sim_net_lose_large(&cluster.world, host_of(controller), host_of(others[0]), true);
    (void)ask(&create);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(10);
    assert_int_not_equal(partition()->leader_id, others[0]);
    assert_int_equal(replica(others[0])->replica.role, STELE_REPLICA_LEADER);
    assert_int_equal(put_to(&topic_id, others[0], -1, 1, 10), STELE_NOT_LEADER_OR_FOLLOWER);
    lose_large(others[0], false);
    sim_net_lose_large(&cluster.world, host_of(controller), host_of(others[0]), false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

static void lose_large_to(int32_t to_id, bool is_on)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (id != to_id)
            sim_net_lose_large(&cluster.world, host_of(id), host_of(to_id), is_on);
    }
}

/* So many partitions that fetches and changes of ISRs need large packets. */
static void begin_wide(void)
{
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "wide", .partition_count = 150, .replication_factor = 3, .timeout_ms = 10000}};
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    assert_ok(ask(&create)->body.create_topic.err);
    assert_ok(put(-1, 1));
    run_seconds(2);
}

static int32_t quorum_epoch(void)
{
    return cluster_nodes_control(&cluster, others[0])->broker.mlog->quorum.election.epoch;
}

static void test_a_controller_that_gets_no_large_packets_resigns(void **state)
{
    (void)state;
    begin_wide();
    const int32_t epoch = quorum_epoch();
    lose_large_to(controller, true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(10);
    assert_int_equal(quorum_epoch(), epoch + 1);
    assert_false(stele_node_set_has(&partition()->isr, controller));
    assert_ok(put_sized(-1, 1, 3000));
    run_seconds(15);
    assert_int_equal(quorum_epoch(), epoch + 1);
    lose_large_to(controller, false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

static void test_the_controller_stays_if_no_node_gets_large_packets(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        lose_large(id, true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(15);
    const int32_t epoch = quorum_epoch();
    run_seconds(25);
    assert_int_equal(quorum_epoch(), epoch);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        lose_large(id, false);
    end();
}

/* The kernel goes on retransmitting what was sent on a connection that the follower has closed. */
static void test_a_late_fetch_of_an_abandoned_connection_leaves_no_lag(void **state)
{
    (void)state;
    begin(1, LED_BY_OTHER, 3, NULL);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL)); /* so that the next request acknowledges */
    assert_ok(put(-1, 1));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    stall_connections(others[1], others[0], 10);
    assert_ok(put(1, 1));
    run_seconds(7);
    assert_ok(put(-1, 1));
    run_seconds(30);
    assert_true(is_whole(&cluster));
    const struct stele_leader *leader = &replica(others[0])->replica.leader;
    assert_int_equal(leader->replicas.ids[1], others[1]);
    assert_int_equal(leader->followers[1].end_offset, 3);
    end();
}

/* Neither node is to blame. */
static void test_large_packets_lost_on_one_link_move_no_leader(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    const int32_t epoch = partition()->leader_epoch;
    sim_net_lose_large(&cluster.world, host_of(others[0]), host_of(others[1]), true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(10);
    assert_true(lacks_second_other(&cluster));
    assert_int_equal(partition()->leader_epoch, epoch);
    assert_ok(put_sized(-1, 1, 3000));
    sim_net_lose_large(&cluster.world, host_of(others[0]), host_of(others[1]), false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    end();
}

/* A follower waits twice as long after each connection that it replaces. */
static void test_a_follower_is_impatient_again_after_a_black_hole(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    sim_net_lose_large(&cluster.world, host_of(others[0]), host_of(others[1]), true);
    assert_ok(put_sized(1, 1, 3000));
    run_seconds(14);
    sim_net_lose_large(&cluster.world, host_of(others[0]), host_of(others[1]), false);
    cluster_nodes_until(&cluster, is_whole, "it is back");
    const int64_t replaced = metric(others[1], "stele_replica_silent_connections_total");
    stall_connections(others[0], others[1], 10);
    run_seconds(3);
    assert_int_equal(metric(others[1], "stele_replica_silent_connections_total"), replaced + 1);
    end();
}

/* Both followers stop advancing and replace their connections, but the network works. */
static void test_slow_followers_move_no_leader(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
    assert_ok(put(-1, 1));
    const int32_t epoch = partition()->leader_epoch, followers[] = {others[1], controller};
    for (int i = 0; i < 2; i++)
        sim_disk_break(cluster.nodes[followers[i] - 1].disk, "*t-0*", SIM_DISK_BIT(SIM_DISK_SYNC), STELE_OK,
                       (int64_t)6 * SECOND_US);
    for (int round = 0; round < 4; round++) {
        const int64_t high_watermark = replica(others[0])->replica.leader.high_watermark;
        stall_connections(others[0], others[1], 2);
        stall_connections(others[0], controller, 1);
        assert_ok(put_sized(1, 1, 3000));
        run_seconds(5);
        assert_int_equal(replica(others[0])->replica.leader.high_watermark, high_watermark);
        run_seconds(10);
        assert_int_equal(partition()->leader_epoch, epoch);
    }
    assert_true(metric(others[1], "stele_replica_silent_connections_total") > 0);
    end();
}

static void test_a_throttled_follower_moves_no_leader(void **state)
{
    (void)state;
    begin_nodes(1, "replica.fetch.max.bytes", "60500");
    begin_topic(LED_BY_OTHER, 2, "1");
    const int32_t epoch = partition()->leader_epoch;
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "leader.replication.throttled.rate", "1"));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "leader.replication.throttled.replicas", "*"));
    cut(others[0], others[1], true);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower leaves the ISR");
    for (int i = 0; i < 20; i++)
        assert_ok(put_sized(-1, 1, 60000));
    cut(others[0], others[1], false);
    for (int i = 0; i < 20; i++) {
        assert_ok(put_sized(-1, 1, 3000));
        run_seconds(1);
    }
    assert_true(lacks_second_other(&cluster));
    assert_int_equal(partition()->leader_epoch, epoch);
    assert_int_equal(reported_silent(others[1], others[0]), 0);
    end();
}

static void test_a_pause_of_all_nodes_makes_none_unreachable(void **state)
{
    (void)state;
    begin_with_default_lag(LED_BY_OTHER, 3, NULL);
    assert_ok(put(-1, 1));
    const struct stele_link_monitor *links = &cluster_nodes_control(&cluster, controller)->broker.links;
    const int64_t changes = links->changes;
    for (int i = 0; i < CLUSTER_NODES; i++)
        sim_process_pause(&cluster.nodes[i].process, (int64_t)5 * SECOND_US);
    run_seconds(10);
    assert_int_equal(links->changes, changes);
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
        cmocka_unit_test(test_an_isolated_leader_refuses_writes),
        cmocka_unit_test(test_an_unfenced_leader_stays_deposed_until_it_has_the_metadata),
        cmocka_unit_test(test_a_node_that_hears_nothing_is_fenced_despite_its_heartbeat),
        cmocka_unit_test(test_a_distant_follower_is_not_silent),
        cmocka_unit_test(test_an_idle_cluster_replaces_no_connection),
        cmocka_unit_test(test_the_late_end_of_an_abandoned_connection_fences_no_node),
        cmocka_unit_test(test_a_node_on_a_slow_link_may_reconnect),
        cmocka_unit_test(test_a_controller_that_hears_nothing_is_fenced_despite_its_fetch),
        cmocka_unit_test(test_a_leader_that_hears_nothing_leaves_a_successor),
        cmocka_unit_test(test_an_unprobed_leader_that_hears_nothing_leaves_a_successor),
        cmocka_unit_test(test_an_unprobed_leader_drops_its_last_follower),
        cmocka_unit_test(test_a_node_that_accepts_no_connections_gets_no_new_partition),
        cmocka_unit_test(test_a_controller_that_cannot_connect_out_leaves_the_isr),
        cmocka_unit_test(test_a_follower_that_cannot_connect_to_its_leader_leaves_the_isr),
        cmocka_unit_test(test_a_slow_link_is_reported_and_moves_no_leader),
        cmocka_unit_test(test_an_election_of_all_partitions_names_an_unfit_preferred_leader),
        cmocka_unit_test(test_a_leader_that_loses_large_packets_hands_over_to_its_only_follower),
        cmocka_unit_test(test_an_unreachable_leader_hands_over_despite_a_short_lag_time),
        cmocka_unit_test(test_the_handover_time_follows_the_session_timeout),
        cmocka_unit_test(test_an_unreachable_leader_hands_over_to_the_elr),
        cmocka_unit_test(test_dedicated_controllers_alone_make_no_broker_unreachable),
        cmocka_unit_test(test_a_node_that_gets_no_metadata_gets_no_leadership),
        cmocka_unit_test(test_a_leader_that_gets_no_large_packets_sends_writers_away),
        cmocka_unit_test(test_a_controller_that_gets_no_large_packets_resigns),
        cmocka_unit_test(test_the_controller_stays_if_no_node_gets_large_packets),
        cmocka_unit_test(test_a_late_fetch_of_an_abandoned_connection_leaves_no_lag),
        cmocka_unit_test(test_large_packets_lost_on_one_link_move_no_leader),
        cmocka_unit_test(test_a_follower_is_impatient_again_after_a_black_hole),
        cmocka_unit_test(test_a_short_cut_makes_no_node_unreachable),
        cmocka_unit_test(test_slow_followers_move_no_leader),
        cmocka_unit_test(test_a_throttled_follower_moves_no_leader),
        cmocka_unit_test(test_a_pause_of_all_nodes_makes_none_unreachable),
        cmocka_unit_test(test_a_node_that_is_freed_does_not_go_on_with_its_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
