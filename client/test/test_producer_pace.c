/* A producer whose application pauses, forks, calls it from callbacks, or sends on other threads. */
#include "client/core/calls.h"
#include "client/test/producer_world.h"

#include <string.h>

#define SETTINGS(...) ((struct stele_setting[]){__VA_ARGS__, {0}})

static struct producer_world *world;
static struct stele_client *client;
static struct stele_producer *producer;
static void (*after_delivery)(const struct stele_delivery *delivery);

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    assert_int_equal(client->holder.depth, 0);
    world_delivered(arg, delivery);
    if (after_delivery != NULL)
        after_delivery(delivery);
}

static void start(void **state, const struct stele_setting *settings)
{
    world = *state;
    world->peer.partition_count = PEER_PARTITIONS;
    after_delivery = NULL;
    client = peer_client(&world->peer, settings);
    producer = stele_producer_new(client, "t", NULL, delivered, &world->told, NULL);
    assert_non_null(producer);
}

static int tear_down(void **state)
{
    stele_producer_free(producer);
    stele_client_free(client);
    return producer_world_tear_down(state);
}

static void flush(void)
{
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
}

static void fail_next_batch(void)
{
    world->peer.produce_errs[0] = STELE_INVALID_RECORD;
    world->peer.produce_err_count = 1;
}

static void test_records_count_until_their_callback(void **state)
{
    struct stele_producer_stats stats;
    start(state, SETTINGS({"compression.type", "lz4"}, {"batch.size", "200"}));
    world_send(client, producer, 0, 0, 50);
    world_background(&world->peer, client, 2000);
    peer_check_once(&world->peer, 50);
    assert_int_equal(stele_producer_statistics(producer, &stats, sizeof(stats)).code, 0);
    assert_true(world->told.count == 0 && stats.pending_records == 50 && stats.buffered_bytes > 0);
    assert_int_equal(stele_client_poll(client, 0), 50);
    assert_int_equal(stele_producer_statistics(producer, &stats, sizeof(stats)).code, 0);
    assert_true(stats.pending_records == 0 && stats.buffered_bytes == 0);
}

/* The second record waits on the connection, and the third comes later. Neither expires meanwhile. */
static void test_nothing_follows_an_unreported_failure(void **state)
{
    start(state, SETTINGS({"max.in.flight.requests.per.connection", "1"}, {"delivery.timeout.ms", "5000"}));
    fail_next_batch();
    world_send(client, producer, 0, 0, 1);
    world_send(client, producer, 1, 1, 2);
    world_background(&world->peer, client, 1000);
    world_send(client, producer, 0, 2, 3);
    world_background(&world->peer, client, 10000);
    assert_int_equal(world->peer.produces, 1);
    assert_non_null(strstr(stele_producer_status(producer).text, "callback"));
    flush();
    assert_true(world->told.count == 3 && world->told.failed == 1);
}

static void test_a_pause_fails_no_record(void **state)
{
    start(state, SETTINGS({"batch.size", "100"}));
    world_send(client, producer, 0, 0, 500);
    for (int i = 0; i < 10; i++) {
        world_sleep(&world->peer, 500000);
        (void)stele_client_poll(client, 0);
    }
    flush();
    assert_int_equal(world->told.failed, 0);
    peer_check_once(&world->peer, 500);
}

static void test_a_pause_causes_no_duplicate(void **state)
{
    start(state, SETTINGS({"linger.ms", "0"}));
    world->peer.drops_after = 1;
    world_send(client, producer, 0, 0, 1);
    for (int i = 0; i < 1000 && world->peer.drops_after > 0; i++)
        (void)stele_client_poll(client, 1);
    world_sleep(&world->peer, 500000);
    peer_forget_producers(&world->peer, 0, true);
    const int code = stele_producer_flush(producer, 1000).code;
    (void)stele_producer_flush(producer, -1);
    peer_check_once(&world->peer, 1);
    assert_true(code == 0 && world->told.failed == 1 && world->told.is_in_doubt[0]);
}

static void test_a_retry_that_waits_for_its_connection_causes_no_duplicate(void **state)
{
    start(state, SETTINGS({"linger.ms", "0"}));
    const struct stele_link *link = &client->any.links[STELE_FOR_PRODUCE];
    world->peer.drops_after = 1;
    world_send(client, producer, 0, 0, 1);
    for (int i = 0; world->peer.drops_after > 0 || link->hello.frame == NULL; i++) {
        assert_true(i < 1000);
        (void)stele_client_poll(client, 1);
    }
    world_sleep(&world->peer, 500000);
    peer_forget_producers(&world->peer, 0, true);
    for (int i = 0; i < 5; i++) /* a host reads and writes before the first tick */
        world->peer.driver.wait(&world->peer.driver, 0);
    (void)stele_producer_flush(producer, -1);
    peer_check_once(&world->peer, 1);
    assert_true(world->told.failed == 1 && world->told.is_in_doubt[0]);
}

static void test_an_outage_fails_records_despite_pauses(void **state)
{
    start(state, NULL);
    world->peer.refusals = INT32_MAX;
    world_send(client, producer, 0, 0, 1);
    for (int i = 0; i < 34; i++) {
        world_sleep(&world->peer, 12000);
        (void)stele_client_poll(client, 0);
    }
    assert_int_equal(world->told.last_failure.code, STELE_REQUEST_TIMED_OUT);
}

static void resend_and_flush(const struct stele_delivery *delivery)
{
    if (delivery->tag != 0)
        return;
    assert_int_equal(stele_producer_pending(producer), 0);
    world_send(client, producer, 0, 1, 2);
    flush();
    assert_true(world->told.count == 1 && peer_has(&world->peer, 0, 0, "v1"));
    fail_next_batch();
    world_send(client, producer, 1, 2, 4);
    assert_non_null(strstr(stele_producer_flush(producer, -1).text, "outside of a callback"));
    stele_producer_free(producer); /* which is refused */
}

static void test_a_nested_flush_waits_for_outcomes(void **state)
{
    start(state, SETTINGS({"batch.size", "0"}));
    after_delivery = resend_and_flush;
    fail_next_batch();
    world_send(client, producer, 0, 0, 1);
    flush();
    assert_true(world->told.count == 4 && world->told.failed == 2);
}

static void (*peer_wait)(struct stele_client_driver *driver, int64_t until_ms);
static int sent;

/* Other threads get the lock during a wait. */
static void wait_and_send(struct stele_client_driver *driver, int64_t until_ms)
{
    peer_wait(driver, until_ms);
    assert_true(sent < 1000);
    world_send(client, producer, sent % PEER_PARTITIONS, sent, sent + 1);
    sent++;
}

static void test_a_flush_ends_while_others_send(void **state)
{
    start(state, SETTINGS({"batch.size", "120"}));
    sent = 40;
    world_send(client, producer, 0, 0, sent);
    peer_wait = world->peer.driver.wait;
    world->peer.driver.wait = wait_and_send;
    flush();
    assert_true(world->told.next_tag[0] >= 40 && stele_producer_pending(producer) > 0);
}

static void test_a_forked_copy_gets_a_new_producer_id(void **state)
{
    start(state, SETTINGS({"compression.type", "snappy"}));
    world_send(client, producer, 0, 0, 1);
    flush();
    world->peer.is_mute = true;
    world_send(client, producer, 0, 1, 2);
    world_background(&world->peer, client, 100);
    world_send(client, producer, 0, 2, 3);
    stele_client__lose_to_fork(client);
    world->peer.is_mute = false;
    world_send(client, producer, 0, 3, 4);
    flush();
    assert_true(world->told.failed == 2 && world->told.is_in_doubt[1] && world->told.is_in_doubt[2]);
    assert_true(world->told.offsets[3] == 1 && world->peer.logs[0].producer_count == 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, producer_world_set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_records_count_until_their_callback),
        TEST(test_nothing_follows_an_unreported_failure),
        TEST(test_a_pause_fails_no_record),
        TEST(test_a_pause_causes_no_duplicate),
        TEST(test_a_retry_that_waits_for_its_connection_causes_no_duplicate),
        TEST(test_an_outage_fails_records_despite_pauses),
        TEST(test_a_nested_flush_waits_for_outcomes),
        TEST(test_a_flush_ends_while_others_send),
        TEST(test_a_forked_copy_gets_a_new_producer_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
