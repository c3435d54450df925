/* Routed calls, visits of the shards and pending work, on three nodes. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "node/call/routed_call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MS_US = 1000 };

static struct outcome {
    int count;
    int64_t us; /* from the latest send */
    enum stele_err err;
    struct stele_response response; /* without its pointers */
    int32_t node_id;                /* of a DescribeLogDirs response */
} outcome;

static int64_t sent_us;
static struct stele_routed_calls calls;

static void begin_test(uint64_t seed)
{
    begin(seed, (const int[]){1, 2, 0}, 3, "1");
    outcome = (struct outcome){.count = 0};
    calls = (struct stele_routed_calls){.count = 0};
}

/* The test acts as that shard until `leave`. */
static struct stele_shard *enter(int32_t node_id, int index)
{
    struct sim_server *server = &cluster.nodes[node_id - 1];
    cluster.world.running = &server->envs[index];
    return &server->node->context.shards[index];
}

static void leave(void)
{
    cluster.world.running = NULL;
}

static void note(struct stele_routed_call *call, const struct stele_answer *answer)
{
    outcome.count++;
    outcome.us = cluster.world.now_us - sent_us;
    outcome.err = answer != NULL ? STELE_OK : call->error.err;
    if (answer == NULL)
        return;
    const struct stele_response *response = answer->response;
    outcome.response = *response;
    if (call->request.header.api == STELE_API_DESCRIBE_LOG_DIRS)
        outcome.node_id = response->body.describe_log_dirs.node_id;
    if (call->request.header.api == STELE_API_PRODUCE)
        outcome.err = response->body.produce.results[0].err;
    if (call->request.header.api == STELE_API_TXN_MARKERS)
        outcome.err = response->body.txn_markers.results[0].err;
}

/* Its response names the node that has served it. */
static struct stele_routed_call *new_call(int32_t from, int index, struct stele_target target)
{
    struct stele_routed_call *call = stele_routed_call_new(enter(from, index), STELE_MEM_REQUEST, 0);
    assert_non_null(call);
    call->request.header.api = STELE_API_DESCRIBE_LOG_DIRS;
    call->request.body.describe_log_dirs.node_id = -1;
    call->target = target;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = 1500;
    call->done = note;
    return call;
}

static void send_call(struct stele_routed_call *call)
{
    const int before = outcome.count;
    sent_us = cluster.world.now_us;
    stele_routed_call_send(call, &calls);
    leave();
    assert_int_equal(outcome.count, before);
}

static void await_calls(void)
{
    while (calls.count > 0)
        cluster_nodes_run(&cluster, MS_US);
}

static void run_call(struct stele_routed_call *call)
{
    const int before = outcome.count;
    send_call(call);
    await_calls();
    assert_int_equal(outcome.count, before + 1);
}

static struct stele_target node(int32_t node_id)
{
    return (struct stele_target){.node_id = node_id};
}

static struct stele_target leader(void)
{
    return (struct stele_target){.kind = STELE_TARGET_LEADER, .partition.topic_id = topic_id};
}

static void test_every_shard_reaches_every_node(void **state)
{
    (void)state;
    begin_test(1);
    for (int index = 0; index < cluster.nodes[0].node->context.shard_count; index++) {
        for (int32_t node_id = 1; node_id <= CLUSTER_NODES; node_id++) {
            run_call(new_call(1, index, node(node_id)));
            assert_ok(outcome.err);
            assert_int_equal(outcome.node_id, node_id);
        }
    }
    end();
}

static struct stele_routed_call *new_produce(int32_t from, int index, struct stele_produce_partition *part)
{
    struct stele_buf *batch = batch_of(2, 10);
    *part = (struct stele_produce_partition){.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    struct stele_routed_call *call = new_call(from, index, leader());
    call->request.header.api = STELE_API_PRODUCE;
    call->request.body.produce =
        (struct stele_produce_request){.acks = -1, .timeout_ms = 1000, .partitions = part, .partition_count = 1};
    call->records = batch;
    return call;
}

static void test_a_leader_takes_records_here_and_elsewhere(void **state)
{
    (void)state;
    begin_test(2);
    for (int32_t from = 1; from <= CLUSTER_NODES; from++) {
        struct stele_produce_partition part;
        run_call(new_produce(from, STELE_SHARD_DATA, &part));
        assert_ok(outcome.err);
    }
    assert_int_equal(stele_log_high_watermark(replica(others[0])->log), 2 * CLUSTER_NODES);
    end();
}

/* The first produce waits for a sync. The second arrives just as that ends, so its append acknowledges the first. */
static void test_no_call_ends_inside_the_send_of_another(void **state)
{
    struct stele_produce_partition parts[2];
    (void)state;
    begin_test(15);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
    assert_ok(put(-1, 1));
    const struct stele_log *log = replica(others[0])->log;
    const int index = replica(others[0])->shard->index;
    struct stele_routed_call *waiting = new_produce(others[0], index, &parts[0]);
    waiting->request.body.produce.acks = 1;
    send_call(waiting);
    while (outcome.count == 0 && stele_log_recovery_point(log) < stele_log_end_offset(log))
        assert_true(sim_world_step(&cluster.world));
    assert_int_equal(outcome.count, 0);
    assert_null(waiting->local_response);
    send_call(new_produce(others[0], index, &parts[1]));
    assert_non_null(waiting->local_response);
    await_calls();
    assert_int_equal(outcome.count, 2);
    end();
}

static void test_this_node_forwards_to_the_controller(void **state)
{
    (void)state;
    begin_test(3);
    for (int32_t from = 1; from <= CLUSTER_NODES; from++) {
        struct stele_routed_call *call = new_call(from, STELE_SHARD_DATA, node(from));
        call->request = (struct stele_request){
            .header.api = STELE_API_INIT_PRODUCER_ID,
            .body.init_producer_id = {.producer_id = -1, .producer_epoch = -1, .wants_block = true}};
        const int64_t before = from == 1 ? -1 : outcome.response.body.init_producer_id.producer_id;
        run_call(call);
        assert_ok(outcome.response.body.init_producer_id.err);
        assert_true(outcome.response.body.init_producer_id.producer_id > before);
    }
    end();
}

/* The old leader has the request on an open connection, and never responds. */
static void test_a_call_follows_a_move(void **state)
{
    (void)state;
    begin_test(4);
    run_call(new_call(others[1], STELE_SHARD_DATA, leader()));
    assert_int_equal(outcome.node_id, others[0]);
    cut(others[0], others[1], true);
    struct stele_routed_call *call = new_call(others[1], STELE_SHARD_DATA, leader());
    call->timeout_ms = 20000;
    send_call(call);
    cluster_nodes_run(&cluster, 10 * (int64_t)MS_US);
    kill_node(others[0], SIM_DEATH_KILL);
    while (partition()->leader_id == others[0])
        cluster_nodes_run(&cluster, MS_US);
    cluster_nodes_run(&cluster, 100 * (int64_t)MS_US);
    assert_int_equal(calls.count, 0);
    assert_ok(outcome.err);
    assert_int_equal(outcome.node_id, partition()->leader_id);
    cut(others[0], others[1], false);
    end();
}

static int refusals;

static bool refuse(struct stele_routed_call *call, const struct stele_response *response)
{
    (void)response;
    (void)stele_error_set(&call->error, STELE_NOT_LEADER_OR_FOLLOWER, "refused");
    return refusals-- > 0;
}

static void test_a_response_is_retried_until_the_deadline(void **state)
{
    (void)state;
    begin_test(5);
    for (int i = 0; i < 4; i++) {
        struct stele_routed_call *call = new_call(others[i % 2], STELE_SHARD_DATA, leader());
        call->wants_retry = refuse;
        refusals = i < 2 ? 3 : INT32_MAX;
        run_call(call);
        if (i < 2)
            assert_true(outcome.err == STELE_OK && refusals == -1);
        else
            assert_in_range(outcome.us, 1490 * MS_US, 1520 * MS_US);
    }
    end();
}

static void test_failures_name_their_cause(void **state)
{
    (void)state;
    begin_test(6);
    run_call(new_call(1, STELE_SHARD_DATA, (struct stele_target){.kind = STELE_TARGET_LEADER}));
    assert_int_equal(outcome.err, STELE_LEADER_NOT_AVAILABLE);
    run_call(new_call(1, STELE_SHARD_DATA, (struct stele_target){.kind = STELE_TARGET_COORDINATOR, .key = "g"}));
    assert_int_equal(outcome.err, STELE_COORDINATOR_NOT_AVAILABLE);
    struct stele_routed_call *call = new_call(1, STELE_SHARD_DATA, node(1));
    call->request = (struct stele_request){.header.api = STELE_API_TXN_MARKERS}; /* its handler fails at once */
    run_call(call);
    assert_int_equal(outcome.err, STELE_CLOSED);
    cut(others[0], others[1], true);
    run_call(new_call(others[0], STELE_SHARD_DATA, node(others[1])));
    assert_int_equal(outcome.err, STELE_REQUEST_TIMED_OUT);
    assert_in_range(outcome.us, 1490 * MS_US, 1520 * MS_US);
    cut(others[0], others[1], false);
    end();
}

/* `end` fails the test if memory is left behind. */
static void test_a_cancelled_call_disturbs_no_other(void **state)
{
    struct stele_routed_calls cancelled = {.count = 0};
    (void)state;
    begin_test(7);
    run_call(new_call(1, STELE_SHARD_DATA, node(2)));
    for (int32_t node_id = 1; node_id <= CLUSTER_NODES; node_id++) /* served here, sent, and waiting to connect */
        stele_routed_call_send(new_call(1, STELE_SHARD_DATA, node(node_id)), &cancelled);
    stele_routed_call_send(new_call(1, STELE_SHARD_DATA, node(2)), &calls);
    stele_routed_calls_cancel(&cancelled);
    leave();
    cluster_nodes_run(&cluster, 3 * (int64_t)SECOND_US);
    assert_int_equal(outcome.count, 2);
    assert_ok(outcome.err);
    end();
}

static void test_a_call_ends_with_its_node(void **state)
{
    (void)state;
    begin_test(8);
    int freed_count = 0; /* the simulator frees a killed node every other time */
    cut(others[0], others[1], true);
    for (int round = 0; round < 10; round++) {
        struct sim_server *server = &cluster.nodes[others[1] - 1];
        const int index = round % 2 == 0 ? STELE_SHARD_CONTROL : STELE_SHARD_DATA;
        struct stele_routed_call *call = new_call(others[1], index, node(others[0]));
        call->timeout_ms = 60000;
        outcome.count = 0;
        send_call(call);
        if (round < 2) {
            sim_server_stop(server);
        } else {
            send_call(new_call(others[1], index, node(others[1])));
            sim_server_die(server, SIM_DEATH_KILL);
        }
        while (server->state != SIM_SERVER_DOWN)
            cluster_nodes_run(&cluster, MS_US);
        assert_int_equal(outcome.count, round < 2);
        assert_true(round >= 2 || (outcome.err == STELE_CANCELLED && outcome.us < 10 * (int64_t)SECOND_US));
        freed_count += round >= 2 && calls.count == 0;
        calls.count = 0;
        cut(others[0], others[1], false);
        cluster_nodes_start(&cluster);
        cut(others[0], others[1], true);
    }
    assert_true(freed_count > 0);
    cut(others[0], others[1], false);
    end();
}

/* Relays. */

/* The topic does not exist, so UNKNOWN_TOPIC_ID shows that some node has run the request. */
static struct stele_routed_call *new_marker(int32_t from, int32_t to)
{
    static const struct stele_marker_partition part = {.topic_id.bytes = {1}};
    struct stele_routed_call *call = new_call(from, STELE_SHARD_DATA, node(to));
    call->request = (struct stele_request){.header.api = STELE_API_TXN_MARKERS,
                                           .body.txn_markers = {.partitions = &part, .partition_count = 1}};
    call->lane = STELE_LANE_MARKER;
    return call;
}

static int relayed_count;

static void count_relayed(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    (void)arg;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_CLIENT, 0);
    if (!sent->is_answer && stele_request_decode(&arena, sent->message, sent->bytes, &request) == STELE_OK)
        relayed_count += request.header.is_relayed;
    stele_arena_deinit(&arena);
}

static void begin_relay_test(uint64_t seed)
{
    begin_test(seed);
    relayed_count = 0;
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = count_relayed});
    run_call(new_marker(others[0], others[1]));
    assert_int_equal(relayed_count, 0);
    cut(others[0], others[1], true);
}

static void test_only_a_silent_link_is_bypassed(void **state)
{
    (void)state;
    begin_relay_test(9);
    for (int i = 0; i < 20; i++) { /* longer than the direct connection lasts */
        run_call(new_marker(others[0], others[1]));
        assert_int_equal(outcome.err, STELE_UNKNOWN_TOPIC_ID);
        assert_true(outcome.us < (i == 0 ? 600 : 50) * (int64_t)MS_US);
        cluster_nodes_run(&cluster, SECOND_US / 2);
    }
    cut(others[0], others[1], false);
    run_call(new_marker(others[0], others[1])); /* it makes the link connect again */
    cluster_nodes_run(&cluster, 3 * (int64_t)SECOND_US);
    run_call(new_marker(others[0], others[1]));
    cluster_nodes_run(&cluster, SECOND_US);
    relayed_count = 0;
    run_call(new_marker(others[0], others[1]));
    assert_int_equal(outcome.err, STELE_UNKNOWN_TOPIC_ID);
    assert_int_equal(relayed_count, 0);
    end();
}

/* No call has used the link before, so only the probes know of the cut. */
static void test_a_link_that_is_cut_one_way_is_bypassed_at_once(void **state)
{
    char names[2][16];
    (void)state;
    begin_test(14);
    assert_ok(put(-1, 1));
    for (int i = 0; i < 2; i++)
        (void)snprintf(names[i], sizeof(names[i]), "n%d", (int)others[i]);
    const int from = sim_net_host(&cluster.world, names[0]), to = sim_net_host(&cluster.world, names[1]);
    sim_net_block(&cluster.world, from, to);
    cluster_nodes_run(&cluster, 2500 * (int64_t)MS_US);
    run_call(new_marker(others[0], others[1]));
    assert_int_equal(outcome.err, STELE_UNKNOWN_TOPIC_ID);
    assert_true(outcome.us < 50 * (int64_t)MS_US);
    sim_net_free(&cluster.world, from, to);
    end();
}

static void lower_level(struct sim_server *server)
{
    server->node->context.feature_level = STELE_FEATURE_RELAY - 1;
}

static void test_nothing_is_relayed_below_the_level(void **state)
{
    (void)state;
    begin_relay_test(10);
    cluster.nodes[others[0] - 1].stepped = lower_level;
    run_call(new_marker(others[0], others[1]));
    assert_int_equal(outcome.err, STELE_REQUEST_TIMED_OUT);
    assert_int_equal(relayed_count, 0);
    cluster.nodes[others[0] - 1].stepped = NULL;
    cut(others[0], others[1], false);
    end();
}

static void test_a_relay_refuses_what_it_cannot_pass_on(void **state)
{
    struct stele_request request = {.header = {.api = STELE_API_TXN_ADMIT, .is_relayed = true, .relay_node_id = 99},
                                    .body.txn_admit.transactional_id = "a"};
    (void)state;
    begin_test(11);
    assert_true(ask(&request)->header.is_refused);
    request.header.relay_node_id = controller;
    assert_true(ask(&request)->header.is_refused);
    request = (struct stele_request){
        .header = {.api = STELE_API_DESCRIBE_LOG_DIRS, .is_relayed = true, .relay_node_id = others[0]}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, controller, &request);
    cluster_nodes_until(&cluster, all_answered, "the request has ended");
    assert_int_equal(asked->err, STELE_CLOSED);
    cluster_ask_end(asked);
    end();
}

/* Visits and pending work. */

static int visits[16], done_count;

static void count_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    (void)visit;
    assert_ptr_equal(&cluster.world.running->env, shard->env);
    visits[shard->index]++;
}

static void count_done(struct stele_visit *visit)
{
    assert_ptr_equal(&cluster.world.running->env, visit->home->env);
    done_count++;
}

static void test_a_visit_that_begins_again_comes_once_more(void **state)
{
    (void)state;
    begin_test(12);
    for (int is_parallel = 0; is_parallel < 2; is_parallel++) {
        struct stele_visit visit = {
            .home = enter(1, STELE_SHARD_DATA), .each = count_shard, .done = count_done, .with_control = !is_parallel};
        memset(visits, 0, sizeof(visits));
        done_count = 0;
        assert_ok(is_parallel ? stele_visit_make_parallel(&visit) : STELE_OK);
        for (int i = 0; i < 3; i++)
            stele_visit_begin(&visit);
        leave();
        assert_int_equal(visits[STELE_SHARD_DATA], 0);
        cluster_nodes_run(&cluster, SECOND_US);
        for (int i = 0; i < visit.home->node->shard_count; i++)
            assert_int_equal(visits[i], i == STELE_SHARD_CONTROL && is_parallel ? 0 : 2);
        assert_int_equal(done_count, 1);
        stele_visit_deinit(&visit);
    }
    end();
}

static struct stele_pending works[4];
static int stop_counts[4];

/* The first ends the second before that is told. */
static void stop_work(struct stele_pending *pending)
{
    stop_counts[pending - works]++;
    stele_pending_end(&works[1]);
}

static void test_a_stop_tells_all_work_and_waits_for_the_awaited(void **state)
{
    (void)state;
    begin_test(13);
    for (int index = STELE_SHARD_CONTROL; index <= STELE_SHARD_DATA; index++) {
        struct sim_server *server = &cluster.nodes[others[1] - 1];
        for (int i = 0; i < 4; i++) {
            works[i] = (struct stele_pending){.stop = stop_work, .is_awaited = i == 1 || i == 2};
            stop_counts[i] = 0;
            stele_pending_add(enter(others[1], index), &works[i]);
        }
        leave();
        sim_server_stop(server);
        cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
        assert_memory_equal(stop_counts, ((int[]){1, 0, 1, 1}), sizeof(stop_counts));
        assert_int_equal(server->state, SIM_SERVER_STOPPING);
        (void)enter(others[1], index);
        stele_pending_end(&works[2]);
        leave();
        cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
        assert_int_equal(server->state, SIM_SERVER_DOWN);
        cluster_nodes_start(&cluster);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_shard_reaches_every_node),
        cmocka_unit_test(test_a_leader_takes_records_here_and_elsewhere),
        cmocka_unit_test(test_no_call_ends_inside_the_send_of_another),
        cmocka_unit_test(test_this_node_forwards_to_the_controller),
        cmocka_unit_test(test_a_call_follows_a_move),
        cmocka_unit_test(test_a_response_is_retried_until_the_deadline),
        cmocka_unit_test(test_failures_name_their_cause),
        cmocka_unit_test(test_a_cancelled_call_disturbs_no_other),
        cmocka_unit_test(test_a_call_ends_with_its_node),
        cmocka_unit_test(test_only_a_silent_link_is_bypassed),
        cmocka_unit_test(test_a_link_that_is_cut_one_way_is_bypassed_at_once),
        cmocka_unit_test(test_nothing_is_relayed_below_the_level),
        cmocka_unit_test(test_a_relay_refuses_what_it_cannot_pass_on),
        cmocka_unit_test(test_a_visit_that_begins_again_comes_once_more),
        cmocka_unit_test(test_a_stop_tells_all_work_and_waits_for_the_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
