/* The brokers' pools of producer ids. Every id that a test gets must differ from all that it got before. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

enum { GIVEN_MAX = 16384 };

static int64_t given[GIVEN_MAX];
static int given_count;

static void begin_test(uint64_t seed)
{
    given_count = 0;
    begin_nodes(seed, NULL, NULL);
}

static void start_all(void)
{
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    cluster_nodes_run(&cluster, SECOND_US);
    controller = cluster_nodes_leader(&cluster);
    others[0] = controller % CLUSTER_NODES + 1;
    others[1] = others[0] % CLUSTER_NODES + 1;
}

static void note_given(int64_t producer_id)
{
    assert_true(producer_id >= 0 && given_count < GIVEN_MAX);
    for (int i = 0; i < given_count; i++) {
        if (given[i] == producer_id)
            fail_msg("producer id %lld is given twice", (long long)producer_id);
    }
    given[given_count++] = producer_id;
}

/* Asks a node for up to `most` ids, until the first error, and returns how many it gave. */
static int take_ids(int32_t node_id, int most)
{
    const struct stele_request request = {.header.api = STELE_API_INIT_PRODUCER_ID};
    struct cluster_ask *sent = cluster_nodes_send(&cluster, node_id, &request);
    int count = 0;
    for (;; (void)cluster_ask_send_next(sent, &request)) {
        cluster_nodes_until(&cluster, all_answered, "the node responds");
        assert_ok(sent->err);
        if (sent->response.body.init_producer_id.err != STELE_OK)
            break;
        note_given(sent->response.body.init_producer_id.producer_id);
        if (++count == most)
            break;
    }
    cluster_ask_end(sent);
    return count;
}

static void leave_alone(int32_t survivor, enum sim_death death)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (id != survivor)
            kill_node(id, death);
    }
    cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US);
}

static void test_a_broker_has_ids_whenever_the_quorum_is_lost(void **state)
{
    (void)state;
    for (int used = 0; used <= 1200; used += 600) {
        begin_test(1);
        start_all();
        assert_true(used == 0 || take_ids(others[0], used) == used);
        cluster_nodes_run(&cluster, SECOND_US);
        leave_alone(others[0], SIM_DEATH_KILL);
        assert_in_range(take_ids(others[0], GIVEN_MAX), STELE_POOL_IDS_LOW, 2000);
        const int32_t survivor = others[0];
        start_all();
        assert_int_equal(take_ids(survivor, 1), 1);
        end();
    }
}

/* Each round uses blocks that were fetched before a failure, while later controllers give out others. */
static void test_no_id_is_given_twice(void **state)
{
    static const enum sim_death deaths[] = {SIM_DEATH_KILL, SIM_DEATH_POWER_ORDERED, SIM_DEATH_POWER_ADVERSARIAL};
    (void)state;
    begin_test(2);
    for (int round = 0; round < 9; round++) {
        start_all();
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            assert_int_equal(take_ids(id, 150), 150);
        const int32_t survivor = round % 2 == 0 ? controller : others[0];
        leave_alone(survivor, deaths[round % 3]);
        assert_int_equal(take_ids(survivor, 20), 20);
        if (round % 4 == 1)
            kill_node(survivor, deaths[round % 3]);
        else if (round % 4 == 2)
            cluster_nodes_stop(&cluster);
        cluster_nodes_run(&cluster, SECOND_US);
    }
    end();
}

/* Clears wants_block, the last byte of the request, so that the controller gives one id as release 0.6 does. */
static void drop_wants_block(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    (void)arg;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_CLIENT, 0);
    if (!sent->is_answer && stele_request_decode(&arena, sent->message, sent->bytes, &request) == STELE_OK &&
        request.header.api == STELE_API_INIT_PRODUCER_ID && request.body.init_producer_id.wants_block) {
        uint8_t *last = (uint8_t *)(uintptr_t)(sent->message + sent->bytes - 1);
        assert_int_equal(*last, 1);
        *last = 0;
    }
    stele_arena_deinit(&arena);
}

static void begin_with_an_old_controller(void)
{
    begin_test(3);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = drop_wants_block});
    start_all();
}

static void test_an_old_controller_gives_single_ids(void **state)
{
    (void)state;
    begin_with_an_old_controller();
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_int_equal(take_ids(id, 200), 200);
    cluster_nodes_run(&cluster, SECOND_US);
    leave_alone(others[0], SIM_DEATH_KILL);
    assert_int_equal(take_ids(others[0], GIVEN_MAX), STELE_POOL_BLOCKS);
    end();
}

static void test_an_idle_broker_gets_a_block_after_the_controllers_upgrade(void **state)
{
    (void)state;
    begin_with_an_old_controller();
    const int32_t survivor = others[0];
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    kill_node(controller, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
    start_all();
    leave_alone(survivor, SIM_DEATH_KILL);
    assert_true(take_ids(survivor, GIVEN_MAX) >= STELE_POOL_IDS_LOW);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_broker_has_ids_whenever_the_quorum_is_lost),
        cmocka_unit_test(test_no_id_is_given_twice),
        cmocka_unit_test(test_an_old_controller_gives_single_ids),
        cmocka_unit_test(test_an_idle_broker_gets_a_block_after_the_controllers_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
