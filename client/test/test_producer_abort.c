/* A producer that is aborted at its first failure reports exactly what is in the log. */
#include "client/test/producer_world.h"

#include <stdio.h>

enum { RECORDS = 300, SEEDS = 150 };

static bool is_stored(struct peer *peer, int32_t partition, int number)
{
    char value[32];
    (void)snprintf(value, sizeof(value), "v%d", number);
    for (int64_t offset = 0; offset < peer->logs[partition].end_offset; offset++) {
        if (peer_has(peer, partition, offset, value))
            return true;
    }
    return false;
}

/* Returns the number of records that the producer took. */
static int send_until_refused(struct producer_world *world, struct stele_client *client, int fault_at)
{
    struct peer *peer = &world->peer;
    for (int i = 0; i < RECORDS; i++) {
        char value[32];
        int bytes = snprintf(value, sizeof(value), "v%d", i);
        struct stele_message message = {
            .partition = i % peer->partition_count, .timestamp = -1, .value = value, .value_bytes = (size_t)bytes};
        if (i == fault_at) {
            peer->produce_errs[0] = STELE_INVALID_RECORD;
            peer->produce_err_count = 1;
        }
        struct stele_result result = stele_producer_send(world->told.aborts, &message, (uint64_t)i);
        if (result.code != 0) {
            assert_true(result.code == STELE_CANCELLED && !result.is_retriable);
            return i;
        }
        if (stele_prng_below(&peer->prng, 20) == 0)
            (void)stele_client_poll(client, 1);
    }
    return RECORDS;
}

static void test_outcomes_are_exact(void **state)
{
    int doubts = 0, cancelled = 0;
    for (int seed = 0; seed < SEEDS; seed++) {
        const struct stele_setting settings[] = {
            {"batch.size", "100"}, {"linger.ms", "0"}, {"acks", seed % 5 == 0 ? "1" : "all"}, {NULL, NULL}};
        assert_int_equal(producer_world_set_up(state), 0);
        struct producer_world *world = *state;
        struct peer *peer = &world->peer;
        bool has_gap[PEER_PARTITIONS] = {false};
        stele_prng_init(&peer->prng, (uint64_t)seed, 0);
        peer->partition_count = 3;
        struct stele_client *client = peer_client(peer, NULL);
        world->told.aborts = world_producer(world, client, settings);
        peer->chunk_max = 64;
        peer->fault_percent = seed % 2 == 0 ? 0 : 10;
        int sent = send_until_refused(world, client, seed);
        assert_int_equal(stele_producer_flush(world->told.aborts, -1).code, 0);
        assert_int_equal(world->told.count, sent);
        world_check_stored(world, sent);
        for (int i = 0; i < sent; i++) {
            int32_t partition = world->told.partitions[i];
            bool has_failed = world->told.offsets[i] < 0;
            if (has_failed && !world->told.is_in_doubt[i])
                assert_false(is_stored(peer, partition, i));
            if (peer->fault_percent == 0) /* each partition has a prefix of its records, and no doubt */
                assert_false(world->told.is_in_doubt[i] || (has_gap[partition] && !has_failed));
            has_gap[partition] = has_gap[partition] || has_failed;
            doubts += world->told.is_in_doubt[i];
        }
        cancelled += world->told.last_failure.code == STELE_CANCELLED;
        stele_producer_free(world->told.aborts);
        stele_client_free(client);
        assert_int_equal(producer_world_tear_down(state), 0);
    }
    assert_true(doubts > 0 && cancelled > 0);
}

static void test_abort_gives_up_on_a_silent_node(void **state)
{
    struct producer_world *world = *state;
    struct stele_client *client = peer_client(&world->peer, NULL);
    struct stele_producer *producer = world_producer(world, client, NULL);
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    world->peer.is_mute = true;
    world_send(client, producer, 0, 1, 2);
    assert_int_equal(stele_producer_flush(producer, 100).code, STELE_REQUEST_TIMED_OUT);
    world_send(client, producer, 0, 2, 3);
    stele_producer_abort(producer, 10);
    assert_int_equal(stele_producer_flush(producer, 100).code, 0);
    assert_int_equal(world->told.failed, 2);
    assert_true(world->told.is_in_doubt[1] && !world->told.is_in_doubt[2]);
    stele_producer_free(producer);
    stele_client_free(client);
}

static void test_a_mirrored_topic_leaves_no_doubt(void **state)
{
    struct producer_world *world = *state;
    struct stele_client *client = peer_client(&world->peer, NULL);
    struct stele_producer *producer = world_producer(world, client, NULL);
    world->peer.produce_errs[world->peer.produce_err_count++] = STELE_POLICY_VIOLATION;
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 1);
    assert_false(world->told.is_in_doubt[0]);
    stele_producer_free(producer);
    stele_client_free(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_outcomes_are_exact),
                                       cmocka_unit_test_setup_teardown(test_abort_gives_up_on_a_silent_node,
                                                                       producer_world_set_up, producer_world_tear_down),
                                       cmocka_unit_test_setup_teardown(test_a_mirrored_topic_leaves_no_doubt,
                                                                       producer_world_set_up,
                                                                       producer_world_tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
