/* Frozen and slow nodes, on virtual time, and what a consumer says of them. */
#include "client/test/producer_world.h"

#include "client/consumer/consumer_internal.h"

#include <string.h>

static const struct stele_setting no_linger[] = {{"linger.ms", "0"}, {NULL, NULL}};

static int set_up(void **state)
{
    int result = producer_world_set_up(state);
    struct producer_world *world = *state;
    peer_cluster(&world->peer, 3);
    world->peer.partition_count = 4;
    return result;
}

static struct producer_world *start_over(void **state)
{
    assert_int_equal(producer_world_tear_down(state), 0);
    assert_int_equal(set_up(state), 0);
    return *state;
}

static int64_t now_ms(const struct peer *peer)
{
    return peer->env.mono_us / 1000;
}

static void poll_for(struct peer *peer, struct stele_client *client, int64_t ms)
{
    for (int64_t until_ms = now_ms(peer) + ms; now_ms(peer) < until_ms;)
        (void)stele_client_poll(client, (int)(until_ms - now_ms(peer)));
}

static struct stele_client *client_at(struct peer *peer, const char *bootstrap)
{
    struct stele_client *client = NULL;
    struct stele_error error;
    assert_ok(stele_client__new(&peer->driver, bootstrap, no_linger, &client, &error));
    return client;
}

static struct stele_consumer *consumer_at(struct stele_client *client, int32_t partition,
                                          const struct stele_setting *settings)
{
    struct stele_consumer *consumer = stele_consumer_new(client, "t", settings, NULL);
    assert_non_null(consumer);
    assert_int_equal(stele_consumer_assign(consumer, partition, 0).code, 0);
    return consumer;
}

static void append(struct peer *peer, int32_t partition)
{
    struct stele_batch_options options = {.partition_leader_epoch = -1,
                                          .producer_id = STELE_NO_PRODUCER_ID,
                                          .producer_epoch = -1,
                                          .base_sequence = STELE_NO_SEQUENCE};
    peer_append(peer, partition, 1, &options);
}

static void expect_record(struct stele_consumer *consumer, int wait_ms, int64_t offset)
{
    struct stele_record_view record;
    assert_int_equal(stele_consumer_next(consumer, wait_ms, &record).code, 0);
    assert_int_equal(record.offset, offset);
}

static void expect_topics(struct stele_client *client)
{
    struct stele_topics *topics = NULL;
    assert_int_equal(stele_topic_list(client, &topics).code, 0);
    stele_topics_free(topics);
}

static void test_frozen_bootstrap(void **state)
{
    static const char *const lists[] = {"n1:1,n3:3", "n1:1,n2:2,n3:3", "n1:1,nobody:9,n3:3", "nobody:9,n1:1,n3:3"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        struct peer *peer = &start_over(state)->peer;
        struct stele_client *client = client_at(peer, lists[i]);
        int64_t from_ms = now_ms(peer);
        peer_node(peer, 1)->is_frozen = peer_node(peer, 2)->is_frozen = true;
        assert_int_equal(stele_topic_create(client, "t", 1, NULL).code, 0);
        assert_in_range(now_ms(peer) - from_ms, 250, 600);
        assert_int_equal(peer->creates, 1);
        stele_client_free(client);
    }
}

/* A call fails only when TLS has failed at every bootstrap address, even if a race has taken the good one's turn. */
static void test_rejecting_bootstrap(void **state)
{
    for (int good = 0; good < 2; good++) {
        struct peer *peer = &start_over(state)->peer;
        struct stele_client *client = client_at(peer, "n1:1,n2:2");
        peer_node(peer, 1)->rejects_from = 2; /* when the race has begun */
        peer_node(peer, 2)->rejects_from = good ? 0 : 3;
        assert_int_equal(stele_topic_create(client, "t", 1, NULL).code, good ? STELE_OK : STELE_TLS_FAILED);
        assert_int_equal(peer->creates, good);
        stele_client_free(client);
    }
}

/* Whichever allocation fails during the race, the call ends and nothing leaks. */
static void test_race_without_memory(void **state)
{
    for (int64_t n = 1; n < 60; n++) {
        struct peer *peer = &start_over(state)->peer;
        struct stele_client *client = client_at(peer, "n1:1,n2:2");
        peer_node(peer, 1)->is_frozen = true;
        stele_test_mem_fail(&peer->env.mem, n, false);
        assert_int_equal(stele_topic_create(client, "t", 1, NULL).code, 0);
        stele_client_free(client);
    }
}

/* The first connection outlasts its scouts, and is the one that is used. */
static void test_slow_bootstrap_is_kept(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = client_at(peer, "n1:1,n2:2");
    struct stele_consumer *consumer = consumer_at(client, 0, NULL);
    int connects = peer_node(peer, 1)->connects;
    peer_node(peer, 1)->is_frozen = true;
    append(peer, 0);
    poll_for(peer, client, 5000);
    assert_in_range(peer_node(peer, 1)->connects - connects, 1, 15);
    connects = peer_node(peer, 1)->connects;
    int64_t from_ms = now_ms(peer);
    peer_node(peer, 1)->is_frozen = false;
    expect_record(consumer, 1000, 0);
    assert_int_equal(now_ms(peer), from_ms);
    assert_int_equal(peer_node(peer, 1)->connects, connects);
    stele_consumer_free(consumer);
    stele_client_free(client);
}

/* Node 1 freezes under a producer and a consumer. It is their bootstrap node too. */
static void leave_frozen_leader(struct producer_world *world, const struct stele_setting *settings, int election_ms)
{
    struct peer *peer = &world->peer;
    struct stele_client *client = client_at(peer, "n1:1");
    struct stele_producer *producer = world_producer(world, client, settings);
    struct stele_consumer *consumer = consumer_at(client, 0, settings);
    world_send(client, producer, 0, 0, 1);
    expect_record(consumer, 1000, 0);
    poll_for(peer, client, 100);
    peer_node(peer, 1)->is_frozen = true;
    world_send(client, producer, 0, 1, 2);
    poll_for(peer, client, election_ms);
    peer_move(peer, 0, 2);
    int64_t from_ms = now_ms(peer);
    expect_record(consumer, 60000, 1);
    assert_int_equal(stele_producer_flush(producer, 60000).code, 0);
    assert_in_range(now_ms(peer) - from_ms, 0, 500);
    assert_int_equal(world->told.failed, 0);
    peer_check_once(peer, 2);
    stele_consumer_free(consumer);
    stele_producer_free(producer);
    stele_client_free(client);
}

static void test_frozen_leader(void **state)
{
    static const struct stele_setting settings[][2] = {
        {{NULL, NULL}}, {{"acks", "1"}}, {{"metadata.max.age.ms", "300"}}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++) {
        for (int election_ms = 2500; election_ms < 10000; election_ms += 730)
            leave_frozen_leader(start_over(state), settings[i], election_ms);
    }
}

/* A leader that pauses and is not replaced keeps its connections, and gets no batch twice. Then the queries stop. */
static void test_slow_leader_is_kept(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = client_at(peer, "n2:2");
    struct stele_producer *producer = world_producer(world, client, NULL);
    struct stele_consumer *consumer = consumer_at(client, 0, NULL);
    world_send(client, producer, 0, 0, 1);
    expect_record(consumer, 1000, 0);
    peer_node(peer, 1)->is_frozen = true;
    world_send(client, producer, 0, 1, 2);
    poll_for(peer, client, 8000);
    assert_in_range(peer->metadatas, 10, 70);
    peer_node(peer, 1)->is_frozen = false;
    expect_record(consumer, 1000, 1);
    poll_for(peer, client, 1000);
    assert_int_equal(peer->produce_requests, 2);
    int metadatas = peer->metadatas;
    poll_for(peer, client, 10000);
    assert_int_equal(peer->metadatas, metadatas);
    stele_consumer_free(consumer);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* On a slow link, a fetch that was sent again after each timeout would never end. */
static void test_slow_fetch_response_is_awaited(void **state)
{
    static const struct stele_setting settings[] = {{"request.timeout.ms", "1000"}, {NULL, NULL}};
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct peer_node *leader = peer_node(peer, 1);
    struct stele_client *client = peer_client(peer, settings);
    struct stele_consumer *consumer = consumer_at(client, 0, NULL);
    struct stele_record_view record;
    int turns = 0;
    append(peer, 0);
    expect_record(consumer, 1000, 0);
    leader->holds_answers = true;
    for (int i = 0; i < 4; i++)
        append(peer, 0);
    do {
        assert_true(++turns < 100);
        leader->answer_bytes_let = 20;
    } while (stele_consumer_next(consumer, 400, &record).code != 0);
    assert_int_equal(record.offset, 1);
    assert_true(turns > 10);
    stele_consumer_free(consumer);
    stele_client_free(client);
}

/* The node takes 600 ms for each of four partitions. Waiting for its turn does not use up a request's timeout. */
static void test_long_queue(void **state)
{
    static const struct stele_setting settings[] = {{"linger.ms", "0"},
                                                    {"request.timeout.ms", "1000"},
                                                    {"max.in.flight.requests.per.connection", "1"},
                                                    {"retries", "0"},
                                                    {NULL, NULL}};
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    peer_cluster(peer, 1);
    struct stele_client *client = peer_client(peer, settings);
    struct stele_producer *producer = world_producer(world, client, NULL);
    peer_node(peer, 1)->holds_produces = true;
    for (int32_t p = 0; p < 4; p++)
        world_send(client, producer, p, p, p + 1);
    for (int32_t p = 0; p < 4; p++) {
        poll_for(peer, client, 600);
        peer_node(peer, 1)->produces_let = 1;
    }
    assert_int_equal(stele_producer_flush(producer, 1000).code, 0);
    assert_int_equal(world->told.failed, 0);
    peer_check_once(peer, 4);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Time that the application spends elsewhere is no stall. */
static void test_rare_polls(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = client_at(peer, "n1:1");
    struct stele_producer *producer = world_producer(world, client, NULL);
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, 1000).code, 0);
    int metadatas = peer->metadatas;
    for (int i = 1; i < 10; i++) {
        world_send(client, producer, 0, i, i + 1);
        (void)stele_client_poll(client, 0);
        peer->env.mono_us += 5000000;
    }
    assert_int_equal(stele_producer_flush(producer, 1000).code, 0);
    assert_int_equal(peer->metadatas, metadatas);
    stele_producer_free(producer);
    stele_client_free(client);
}

static void test_frozen_replica(void **state)
{
    static const struct stele_setting rack[] = {{"client.rack", "r3"}, {NULL, NULL}};
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct stele_client *client = client_at(peer, "n1:1");
    struct stele_consumer *consumer = consumer_at(client, 0, rack);
    peer->replica_id = 3;
    append(peer, 0);
    expect_record(consumer, 1000, 0);
    peer_node(peer, 3)->is_frozen = true;
    append(peer, 0);
    expect_record(consumer, 2000, 1);
    stele_consumer_free(consumer);
    stele_client_free(client);
}

/* One request per leader finds the first offsets, and a frozen leader holds up only its own partitions. */
static void test_offsets_at_frozen_leader(void **state)
{
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct stele_client *client = client_at(peer, "n2:2");
    peer_move(peer, 2, 2);
    peer_move(peer, 3, 2);
    struct stele_consumer *consumer = stele_consumer_new(client, "t", NULL, NULL);
    peer_node(peer, 1)->is_frozen = true;
    for (int32_t p = 0; p < 4; p++)
        stele_consumer__start_at_time(consumer, p, STELE_TIME_EARLIEST);
    append(peer, 3);
    expect_record(consumer, 100, 0);
    assert_int_equal(peer_node(peer, 2)->lists, 1);
    poll_for(peer, client, 3000);
    peer_move(peer, 0, 3);
    append(peer, 0);
    expect_record(consumer, 500, 0);
    stele_consumer_free(consumer);
    stele_client_free(client);
}

static void test_logs_of_a_frozen_leader_cost_one_timeout(void **state)
{
    static const struct stele_setting settings[] = {{"request.timeout.ms", "2000"}, {NULL, NULL}};
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct stele_client *client = peer_client(peer, settings);
    struct stele_log_descriptions *logs = NULL;
    const int64_t from_ms = now_ms(peer);
    peer->listed_count = PEER_LISTED_MAX;
    for (int32_t partition = 0; partition < PEER_PARTITIONS; partition++)
        peer_move(peer, partition, 3);
    peer_node(peer, 3)->is_frozen = true;
    assert_int_equal(stele_topic_logs(client, "t", -1, 0, &logs).code, 0);
    assert_in_range(now_ms(peer) - from_ms, 2000, 3900);
    assert_int_equal(logs->log_count, PEER_LISTED_MAX);
    for (size_t i = 0; i < logs->log_count; i++)
        assert_int_equal(logs->logs[i]->code, STELE_REQUEST_TIMED_OUT);
    stele_log_descriptions_free(logs);
    stele_client_free(client);
}

/* The node that the client is connected to freezes between two calls. */
static void test_admin_call_leaves_frozen_node(void **state)
{
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct stele_client *client = client_at(peer, "n1:1,n2:2");
    expect_topics(client);
    peer_node(peer, 1)->is_frozen = true;
    int64_t from_ms = now_ms(peer);
    expect_topics(client);
    assert_in_range(now_ms(peer) - from_ms, 1000, 1500);
    stele_client_free(client);
}

static void expect_status(const struct stele_consumer *consumer, enum stele_err code, bool is_retriable,
                          const char *text)
{
    struct stele_result status = stele_consumer_status(consumer);
    assert_int_equal(status.code, code);
    assert_int_equal(status.is_retriable, is_retriable);
    assert_string_equal(status.text, text);
}

static void test_status(void **state)
{
    struct peer *peer = &((struct producer_world *)*state)->peer;
    struct stele_client *client = client_at(peer, "n1:1");
    struct stele_consumer *consumer = consumer_at(client, 1, NULL);
    assert_int_equal(stele_consumer_assign(consumer, 2, 0).code, 0);
    poll_for(peer, client, 3000);
    expect_status(consumer, STELE_OK, false, "");
    peer_node(peer, 2)->is_frozen = true;
    poll_for(peer, client, 2000);
    expect_status(consumer, STELE_UNREACHABLE, true, "cannot read t-1: no response from n2:2");
    peer_node(peer, 2)->is_frozen = false;
    for (int32_t id = 1; id <= 3; id++)
        peer_down(peer, id);
    poll_for(peer, client, 2000);
    expect_status(consumer, STELE_UNREACHABLE, true, "cannot read t-1 and 1 more partition: no response from n2:2");
    peer_node(peer, 1)->is_down = peer_node(peer, 3)->is_down = false;
    peer_move(peer, 1, -1);
    poll_for(peer, client, 5000);
    assert_int_equal(stele_consumer_status(consumer).code, STELE_LEADER_NOT_AVAILABLE);
    peer_move(peer, 1, 1);
    poll_for(peer, client, 3000);
    expect_status(consumer, STELE_OK, false, "");
    peer->topic = "another";
    memset(peer->topic_id.bytes, 0x77, sizeof(peer->topic_id.bytes));
    poll_for(peer, client, 6000);
    expect_status(consumer, STELE_UNKNOWN_TOPIC_OR_PARTITION, false, "topic 't' was deleted");
    stele_consumer_free(consumer);
    stele_client_free(client);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, producer_world_tear_down)
    const struct CMUnitTest tests[] = {
        CASE(test_frozen_bootstrap),
        CASE(test_rejecting_bootstrap),
        CASE(test_race_without_memory),
        CASE(test_slow_bootstrap_is_kept),
        CASE(test_frozen_leader),
        CASE(test_slow_leader_is_kept),
        CASE(test_slow_fetch_response_is_awaited),
        CASE(test_rare_polls),
        CASE(test_frozen_replica),
        CASE(test_offsets_at_frozen_leader),
        CASE(test_logs_of_a_frozen_leader_cost_one_timeout),
        CASE(test_admin_call_leaves_frozen_node),
        CASE(test_status),
        CASE(test_long_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
