/* The idempotent producer: whatever the way does, no record is in the log twice or out of order. */
#include "client/test/producer_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ONCE                                                                                                           \
    {                                                                                                                  \
        "enable.idempotence", "true"                                                                                   \
    }

#define IN_FLIGHT "max.in.flight.requests.per.connection"

struct once_case {
    const char *codec, *batch_bytes, *in_flight;
    int drops_before, drops_after, refusals, garbage;
    enum stele_err err, late_err;
};

static const struct once_case once_cases[] = {
    {"none", "16384", "5", 0, 0, 0, 0, STELE_OK, STELE_OK},
    {"none", "0", "5", 0, 0, 0, 0, STELE_OK, STELE_OK}, /* a batch a record */
    {"zstd", "500", "5", 0, 0, 0, 0, STELE_OK, STELE_OK},
    {"none", "300", "5", 2, 0, 0, 0, STELE_OK, STELE_OK}, /* requests lost with their connection */
    {"none", "300", "5", 0, 2, 0, 0, STELE_OK, STELE_OK}, /* answers lost with it */
    {"gzip", "300", "5", 1, 2, 3, 0, STELE_OK, STELE_OK},
    {"none", "300", "1", 2, 2, 0, 0, STELE_OK, STELE_OK},
    {"none", "300", "1000", 2, 2, 0, 0, STELE_OK, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 3, STELE_OK, STELE_OK}, /* answers replaced by noise */
    {"none", "300", "5", 0, 0, 0, 0, STELE_CORRUPT_MESSAGE, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_UNKNOWN_TOPIC_OR_PARTITION, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_LEADER_NOT_AVAILABLE, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_NOT_LEADER_OR_FOLLOWER, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_REQUEST_TIMED_OUT, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_NOT_ENOUGH_REPLICAS, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_NOT_CONTROLLER, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_KAFKA_STORAGE_ERROR, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_UNKNOWN_LEADER_EPOCH, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_FENCED_LEADER_EPOCH, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_THROTTLING_QUOTA_EXCEEDED, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_UNKNOWN_TOPIC_ID, STELE_OK},
    {"none", "300", "5", 0, 0, 0, 0, STELE_OK, STELE_REQUEST_TIMED_OUT}, /* written although it says so */
    {"none", "300", "5", 0, 0, 0, 0, STELE_OK, STELE_KAFKA_STORAGE_ERROR},
    {"none", "300", "5", 0, 1, 0, 0, STELE_NOT_ENOUGH_REPLICAS, STELE_NOT_LEADER_OR_FOLLOWER},
};

static void run_once(struct producer_world *world, const struct once_case *once, size_t chunk_max)
{
    enum { FIRST = 20, COUNT = 400 };
    const struct stele_setting settings[] = {ONCE,
                                             {"compression.type", once->codec},
                                             {"batch.size", once->batch_bytes},
                                             {"max.in.flight.requests.per.connection", once->in_flight},
                                             {NULL, NULL}};
    struct peer *peer = &world->peer;
    peer_deinit(peer);
    peer_init(peer);
    memset(&world->told, 0, sizeof(world->told));
    peer->partition_count = 2;
    peer->chunk_max = chunk_max;
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, FIRST); /* some go before, so that several are under way when it happens */
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    peer->drops_before = once->drops_before;
    peer->drops_after = once->drops_after;
    peer->refusals = once->refusals;
    peer->garbage = once->garbage;
    peer->produce_err_count = once->err == STELE_OK ? 0 : 3;
    peer->late_err_count = once->late_err == STELE_OK ? 0 : 3;
    for (int n = 0; n < 3; n++) {
        peer->produce_errs[n] = n == 1 ? STELE_OK : once->err;
        peer->late_errs[n] = once->late_err;
    }
    for (int at = FIRST; at < COUNT; at += 20)
        world_send(client, producer, at / 20 % 2, at, at + 20);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.count, COUNT);
    assert_int_equal(world->told.failed, 0);
    world_check_stored(world, COUNT);
    peer_check_once(peer, COUNT);
    assert_int_equal(peer->inits, 1);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Lost requests, lost answers, noise, and every error that may be tried again: each record is in the log once. */
static void test_once(void **state)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(once_cases); i++) {
        run_once(*state, &once_cases[i], 100);
        run_once(*state, &once_cases[i], 1 << 20);
    }
}

/* Random faults at random places, with many seeds. */
static void test_random_faults(void **state)
{
    enum { SEEDS = 150, COUNT = 300 };
    struct producer_world *world = *state;
    int duplicates = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        static const char *const batches[] = {"0", "100", "400", "16384"};
        const struct stele_setting settings[] = {ONCE, {"batch.size", batches[seed % 4]}, {NULL, NULL}};
        peer_deinit(&world->peer);
        peer_init(&world->peer);
        memset(&world->told, 0, sizeof(world->told));
        stele_prng_init(&world->peer.prng, seed, 3);
        world->peer.partition_count = 1 + (int32_t)(seed % 3);
        world->peer.chunk_max = 1 + (size_t)stele_prng_below(&world->peer.prng, 3000);
        struct stele_client *client = peer_client(&world->peer, NULL);
        struct stele_producer *producer = world_producer(world, client, settings);
        world->peer.fault_percent = 10;
        for (int at = 0; at < COUNT; at += 10) {
            world_send(client, producer, at / 10 % world->peer.partition_count, at, at + 10);
            (void)stele_client_poll(client, (int)stele_prng_below(&world->peer.prng, 10));
        }
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.failed, 0);
        world_check_stored(world, COUNT);
        peer_check_once(&world->peer, COUNT);
        duplicates += world->peer.duplicates;
        stele_producer_free(producer);
        stele_client_free(client);
    }
    assert_true(duplicates > SEEDS); /* it was put to the test */
}

/* A topic that is made anew while a batch is under way: its log knows no producer and takes any sequence, and still the
 * first batch that it gets is the oldest. */
static void test_topic_made_anew(void **state)
{
    enum { FIRST = 10, COUNT = 40 };
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {
        ONCE, {"batch.size", "0"}, {"linger.ms", "0"}, {"metadata.max.age.ms", "1000"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, FIRST);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    memset(peer->topic_id.bytes, 0x77, sizeof(peer->topic_id.bytes));
    peer->checks_topic_id = peer->holds_produces = true;
    peer_forget_producers(peer, 0, true);
    world_send(client, producer, 0, FIRST, FIRST + 1); /* for the old topic */
    int metadatas = peer->metadatas;
    for (int n = 0; n < 100 || peer->metadatas == metadatas; n++) {
        peer->env.mono_us += 20000;
        (void)stele_client_poll(client, 0);
    }
    world_send(client, producer, 0, FIRST + 1, COUNT); /* for the new one */
    for (int n = 0; n < 20; n++)
        (void)stele_client_poll(client, 0);
    peer->holds_produces = false;
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    peer_check_once(peer, COUNT);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* A node that was started anew while nothing was under way, and does not know the producer any more: the first batch is
 * refused for a moment, and none behind it may overtake it. */
static void test_forgotten_while_idle(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {ONCE, {"batch.size", "0"}, {"linger.ms", "0"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, 3);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    peer_forget_producers(peer, 0, true);
    peer_drop(peer);
    for (int n = 0; n < 100; n++)
        (void)stele_client_poll(client, 10);
    peer->produce_errs[0] = STELE_NOT_ENOUGH_REPLICAS;
    peer->produce_err_count = 1;
    world_send(client, producer, 0, 3, 20);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    assert_int_equal(peer->produce_err_count, 0);
    peer_check_once(peer, 20);
    stele_producer_free(producer);
    stele_client_free(client);
}

enum state_loss { TOPIC_RECREATED, NODE_RESTARTED, LEADER_REELECTED };

static void send_by_name(struct stele_producer *producer, int32_t partition, int from, int to)
{
    for (int i = from; i < to; i++) {
        char value[32];
        (void)snprintf(value, sizeof(value), "v%d", i);
        const struct stele_message message = {
            .partition = partition, .timestamp = -1, .value = value, .value_bytes = strlen(value)};
        assert_int_equal(stele_producer_send_to(producer, "t", &message, (uint64_t)i).code, 0);
    }
}

/* Partition 1 fills the connection, so the requests of partition 0 are unsent when its log loses the producer's state.
 * The node then refuses the first of them. */
static void check_order_of_unsent(struct producer_world *world, enum state_loss loss)
{
    enum { WINDOW = 5, UNSENT_FROM = 2 + WINDOW, COUNT = UNSENT_FROM + 10 };
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {
        ONCE, {"batch.size", "0"}, {"linger.ms", "0"}, {"metadata.max.age.ms", "1000"}, {NULL, NULL}};
    const struct stele_setting client_settings[] = {{IN_FLIGHT, "5"}, {NULL, NULL}};
    peer->partition_count = 2;
    peer_cluster(peer, 2);
    peer_move(peer, 1, 1);
    struct stele_client *client = peer_client(peer, client_settings);
    struct stele_producer *producer = stele_producer_open(client, settings, world_delivered, &world->told, NULL);
    send_by_name(producer, 0, 0, 1);
    send_by_name(producer, 1, 1, 2);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    peer->checks_topic_id = peer->holds_produces = true;
    send_by_name(producer, 1, 2, UNSENT_FROM);
    world_background(peer, client, 10);
    send_by_name(producer, 0, UNSENT_FROM, COUNT);
    world_background(peer, client, 10);

    peer_forget_producers(peer, 0, true);
    if (loss == TOPIC_RECREATED) {
        memset(peer->topic_id.bytes, 0x77, sizeof(peer->topic_id.bytes));
    } else if (loss == NODE_RESTARTED) {
        peer_drop(peer);
        peer->produce_errs[peer->produce_err_count++] = STELE_NOT_ENOUGH_REPLICAS;
    } else {
        peer_move(peer, 0, 1);
        peer->produce_err_count = WINDOW;
        peer->produce_errs[peer->produce_err_count++] = STELE_NOT_ENOUGH_REPLICAS;
    }
    world_background(peer, client, 3000);
    peer->holds_produces = false;
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    assert_int_equal(peer->produce_err_count, 0);
    peer_check_once(peer, COUNT);
    stele_producer_free(producer);
    stele_client_free(client);
}

static void test_unsent_batches_keep_their_order_in_a_recreated_topic(void **state)
{
    check_order_of_unsent(*state, TOPIC_RECREATED);
}

static void test_unsent_batches_keep_their_order_after_a_restart(void **state)
{
    check_order_of_unsent(*state, NODE_RESTARTED);
}

static void test_unsent_batches_keep_their_order_in_a_new_leader_epoch(void **state)
{
    check_order_of_unsent(*state, LEADER_REELECTED);
}

/* Five batches of a partition may be under way, or as many as the connection; but one before the first answer, since a
 * log that knows nothing of a producer takes any sequence; and without idempotence as many as were set, or else one. */
static void test_window(void **state)
{
    static const struct {
        const char *once, *in_flight;
        int first, later;
    } windows[] = {{"true", "5", 1, 5},  {"true", "3", 1, 3},  {"true", "100", 1, 5},
                   {"false", "7", 1, 7}, {"false", "1", 1, 1}, {"false", NULL, 1, 1}};
    struct producer_world *world = *state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(windows); i++) {
        const struct stele_setting client_settings[] = {
            {"request.timeout.ms", "600"},
            {windows[i].in_flight != NULL ? IN_FLIGHT : NULL, windows[i].in_flight},
            {NULL, NULL}};
        const struct stele_setting settings[] = {
            {"enable.idempotence", windows[i].once}, {"batch.size", "0"}, {NULL, NULL}};
        struct peer *peer = &world->peer;
        peer_deinit(peer);
        peer_init(peer);
        memset(&world->told, 0, sizeof(world->told));
        struct stele_client *client = peer_client(peer, client_settings);
        struct stele_producer *producer = world_producer(world, client, settings);
        peer->is_mute = true;
        world_send(client, producer, 0, 0, 10);
        peer->is_mute = false;
        while (world->told.count == 0) { /* its first connection heard nothing, the second one does */
            (void)stele_client_poll(client, 1);
            if (peer->produces == 0)
                assert_true(peer->produce_requests <= windows[i].first);
        }
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        peer->is_mute = true;
        peer->produce_requests = 0;
        world_send(client, producer, 0, 10, 20);
        for (int n = 0; n < 50; n++)
            (void)stele_client_poll(client, 1);
        assert_int_equal(peer->produce_requests, windows[i].later);
        peer->is_mute = false;
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.failed, 0);
        peer_check_once(peer, 20);
        stele_producer_free(producer);
        stele_client_free(client);
    }
}

static struct stele_producer *pipelined(struct producer_world *world, const char *acks, const char *retries,
                                        struct stele_client **out_client)
{
    const struct stele_setting settings[] = {{"enable.idempotence", "false"},
                                             {IN_FLIGHT, "64"},
                                             {"acks", acks},
                                             {"retries", retries},
                                             {"batch.size", "0"},
                                             {"linger.ms", "0"},
                                             {NULL, NULL}};
    peer_deinit(&world->peer);
    peer_init(&world->peer);
    memset(&world->told, 0, sizeof(world->told));
    *out_client = peer_client(&world->peer, settings);
    return world_producer(world, *out_client, NULL);
}

/* Records 0 to count - 1 are in partition 0, one in a batch, and none is stored before all earlier ones are. Returns
 * the number of duplicates. */
static int64_t check_first_copies(struct peer *peer, int count)
{
    int next = 0;
    for (int64_t offset = 0; offset < peer->logs[0].end_offset; offset++) {
        char value[16];
        int number = next;
        for (; number >= 0; number--) {
            (void)snprintf(value, sizeof(value), "v%d", number);
            if (peer_has(peer, 0, offset, value))
                break;
        }
        if (number < 0)
            fail_msg("the record at offset %lld has overtaken record %d", (long long)offset, next);
        next += number == next;
    }
    assert_int_equal(next, count);
    return peer->logs[0].end_offset - count;
}

/* The same for the last copy of each record, which is the one that compaction keeps. */
static void check_last_copies(struct peer *peer, int count)
{
    int next = count - 1;
    for (int64_t offset = peer->logs[0].end_offset - 1; offset >= 0; offset--) {
        char value[16];
        int number = next < 0 ? 0 : next;
        for (; number < count; number++) {
            (void)snprintf(value, sizeof(value), "v%d", number);
            if (peer_has(peer, 0, offset, value))
                break;
        }
        if (number == count)
            fail_msg("the record at offset %lld follows the last copy of record %d", (long long)offset, next);
        next -= number == next;
    }
    assert_int_equal(next, -1);
}

/* Without idempotence a retry may duplicate, but nothing overtakes it, also with more batches in flight than a log
 * remembers. */
static void test_pipelined_order(void **state)
{
    enum { SEEDS = 40, COUNT = 120 };
    struct producer_world *world = *state;
    int64_t duplicates = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct stele_client *client;
        struct stele_producer *producer = pipelined(world, seed % 2 == 0 ? "all" : "1", "1000", &client);
        stele_prng_init(&world->peer.prng, seed, 3);
        world->peer.chunk_max = 1 + (size_t)stele_prng_below(&world->peer.prng, 3000);
        world->peer.fault_percent = 5;
        for (int at = 0; at < COUNT; at += 30) {
            if (seed % 4 >= 2) { /* one of the next batches fails after it was stored */
                const int late = (int)stele_prng_below(&world->peer.prng, PEER_SCRIPT);
                for (int n = 0; n <= late; n++)
                    world->peer.late_errs[n] = n == late ? STELE_REQUEST_TIMED_OUT : STELE_OK;
                world->peer.late_err_count = late + 1;
            }
            world_send(client, producer, 0, at, at + 30);
            (void)stele_client_poll(client, (int)stele_prng_below(&world->peer.prng, 10));
        }
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.failed, 0);
        world_check_stored(world, COUNT);
        duplicates += check_first_copies(&world->peer, COUNT);
        check_last_copies(&world->peer, COUNT);
        stele_producer_free(producer);
        stele_client_free(client);
    }
    assert_true(duplicates > SEEDS);
}

/* A batch is stored but fails, and those behind it are acknowledged. They go again only if it is stored again. */
static void test_batches_behind_a_duplicate(void **state)
{
    enum { FIRST = 20 };
    static const struct {
        enum stele_err err;
        int count;
        bool is_forgotten;
        int duplicates; /* the record after them may go with the retry, and be one too */
    } cases[] = {{STELE_NOT_LEADER_OR_FOLLOWER, 12, false, 13},
                 {STELE_REQUEST_TIMED_OUT, 6, false, 7},
                 {STELE_REQUEST_TIMED_OUT, 5, false, 0}, /* the log remembers it */
                 {STELE_REQUEST_TIMED_OUT, 5, true, 5}};
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const int end = FIRST + cases[i].count;
        struct stele_client *client;
        struct stele_producer *producer = pipelined(world, "all", "1000", &client);
        world_send(client, producer, 0, 0, FIRST);
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        peer->holds_produces = true;
        world_send(client, producer, 0, FIRST, end);
        for (int n = 0; n < 100; n++)
            (void)stele_client_poll(client, 1);
        peer->late_errs[0] = cases[i].err;
        peer->late_err_count = 1;
        peer->holds_produces = false;
        for (int n = 0; n < 20; n++) /* less than retry.backoff.ms */
            (void)stele_client_poll(client, 1);
        assert_int_equal(peer->logs[0].end_offset, end);
        assert_int_equal(world->told.count, FIRST);
        if (cases[i].is_forgotten)
            peer_forget_producers(peer, 0, true);
        world_send(client, producer, 0, end, end + 1);
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.count, end + 1);
        assert_int_equal(world->told.failed, 0);
        world_check_stored(world, end + 1);
        check_last_copies(peer, end + 1);
        assert_int_equal(check_first_copies(peer, end + 1), cases[i].duplicates);
        stele_producer_free(producer);
        stele_client_free(client);
    }
}

/* The response to a batch without a sequence comes after the producer id, so the log does not know the producer yet. */
static void test_pipelining_begins_with_one_batch(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client;
    struct stele_producer *producer = pipelined(world, "all", "1000", &client);
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(peer->inits, 0); /* nothing has had to wait */
    peer->holds_produces = true;
    world_send(client, producer, 0, 1, 20);
    for (int n = 0; n < 100; n++)
        (void)stele_client_poll(client, 1);
    assert_int_equal(peer->inits, 1);
    peer->produce_errs[0] = STELE_OK;
    peer->produce_errs[1] = STELE_NOT_ENOUGH_REPLICAS;
    peer->produce_err_count = 2;
    peer->holds_produces = false;
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(peer->produce_err_count, 0);
    peer_check_once(peer, 20);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Only the refused batch fails when there are no retries, and a producer that gets no id sends one batch at a time. */
static void test_pipelining_adds_no_failure(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    for (int has_id = 0; has_id < 2; has_id++) {
        struct stele_client *client;
        struct stele_producer *producer = pipelined(world, "all", "0", &client);
        peer->init_err = has_id ? STELE_OK : STELE_CLUSTER_AUTHORIZATION_FAILED;
        world_send(client, producer, 0, 0, 20);
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        (void)stele_client_poll(client, 5000);
        peer->produce_errs[0] = STELE_NOT_ENOUGH_REPLICAS;
        peer->produce_err_count = 1;
        world_send(client, producer, 0, 20, 60);
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.failed, 1);
        assert_int_equal(peer->inits, 1);
        assert_int_equal(peer->logs[0].producer_count, has_id);
        peer_check_once(peer, 59);
        stele_producer_free(producer);
        stele_client_free(client);
    }
}

static struct stele_producer *small_batches(struct producer_world *world, struct stele_client *client)
{
    const struct stele_setting settings[] = {ONCE, {"batch.size", "0"}, {"linger.ms", "0"}, {NULL, NULL}};
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, 3);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    return producer;
}

/* Batches whose answers were lost, and of which the log knows only the last: the others are told as failed, and never
 * sent again under a sequence that the log would take. */
static void test_unknown_fate(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = small_batches(world, client);
    int before = peer->produces;
    peer->chunk_max = 1; /* the answers are on their way for long */
    world_send(client, producer, 0, 3, 8);
    while (peer->produces < before + 5)
        (void)stele_client_poll(client, 1);
    assert_int_equal(peer->logs[0].end_offset, 8);
    int told = world->told.count;
    peer_forget_producers(peer, 0, false);
    peer->chunk_max = 1 << 20;
    peer_drop(peer);
    world_send(client, producer, 0, 8, 12);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.count, 12);
    assert_int_equal(world->told.failed, 8 - told - 1); /* the last one is known */
    assert_int_equal(world->told.last_failure.code, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_non_null(strstr(world->told.last_failure.text, "can no longer tell"));
    world_check_stored(world, 12);
    peer_check_once(peer, 12);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* A log that lost the end that it had acknowledged waits for an older sequence: the records to come go under a new
 * epoch, and none fails. */
static void test_lost_end(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = small_batches(world, client);
    peer->logs[0].producers[0].batch_count = 2;
    world_send(client, producer, 0, 3, 20);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    assert_int_equal(peer->logs[0].producers[0].epoch, 1);
    world_check_stored(world, 20);
    peer_check_once(peer, 20);
    assert_int_equal(peer->inits, 1);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* A log that knows the producer under a newer epoch, or a last epoch: a new producer id is asked for, also when that
 * fails at first. */
static void test_new_id(void **state)
{
    struct producer_world *world = *state;
    for (int is_last = 0; is_last < 2; is_last++) {
        struct peer *peer = &world->peer;
        peer_deinit(peer);
        peer_init(peer);
        memset(&world->told, 0, sizeof(world->told));
        struct stele_client *client = peer_client(peer, NULL);
        peer->init_epoch = is_last ? INT16_MAX : 0;
        struct stele_producer *producer = small_batches(world, client);
        peer->init_epoch = 0;
        if (is_last)
            peer->logs[0].producers[0].batch_count = 2;
        else
            peer->logs[0].producers[0].epoch = 7;
        peer->init_err = STELE_NOT_CONTROLLER;
        world_send(client, producer, 0, 3, 20);
        assert_int_equal(stele_producer_flush(producer, 5000).code, STELE_REQUEST_TIMED_OUT);
        assert_true(peer->inits >= 3 && peer->inits <= 12); /* with growing pauses */
        peer->init_err = STELE_OK;
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        assert_int_equal(world->told.failed, 0);
        assert_int_equal(peer->logs[0].producer_count, 2);
        world_check_stored(world, 20);
        peer_check_once(peer, 20);
        stele_producer_free(producer);
        stele_client_free(client);
    }
}

/* A batch that is refused for good leaves a gap in the sequences: those behind it are delivered all the same. */
static void test_gap(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = small_batches(world, client);
    peer->produce_errs[0] = STELE_INVALID_RECORD;
    peer->produce_err_count = 1;
    world_send(client, producer, 0, 3, 20);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 1);
    assert_int_equal(world->told.offsets[3], -1);
    assert_int_equal(peer->logs[0].end_offset, 19);
    assert_int_equal(peer->logs[0].producers[0].epoch, 1);
    world_check_stored(world, 20);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Records whose time ran out fail, in order; those sent later are delivered once. */
static void test_timeout_between(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {ONCE, {"delivery.timeout.ms", "2000"}, {"batch.size", "0"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, 3);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    peer->is_mute = true;
    world_send(client, producer, 0, 3, 20);
    int64_t began = peer->env.mono_us;
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_in_range(peer->env.mono_us - began, 2000000, 2100000);
    assert_int_equal(world->told.failed, 17);
    peer->is_mute = false;
    world_send(client, producer, 0, 20, 40);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 17);
    assert_int_equal(peer->logs[0].end_offset, 23);
    world_check_stored(world, 40);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* retries bounds the repetitions of a batch. */
static void test_retries(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {ONCE, {"retries", "2"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    for (int i = 0; i < 4; i++)
        peer->produce_errs[i] = STELE_NOT_ENOUGH_REPLICAS;
    peer->produce_err_count = 4;
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.last_failure.code, STELE_NOT_ENOUGH_REPLICAS);
    assert_int_equal(peer->produces, 3);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* A batch that expires between two attempts keeps the reason for the last one's failure. */
static void test_expiry_names_the_last_error(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {ONCE, {"delivery.timeout.ms", "200"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    for (int i = 0; i < 4; i++)
        peer->produce_errs[i] = STELE_KAFKA_STORAGE_ERROR;
    peer->produce_err_count = 4;
    world_send(client, producer, 0, 0, 1);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.last_failure.code, STELE_REQUEST_TIMED_OUT);
    assert_non_null(strstr(world->told.last_failure.text, stele_err_text(STELE_KAFKA_STORAGE_ERROR)));
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Halving a batch keeps its sequences, also when answers get lost. */
static void test_split_once(void **state)
{
    struct producer_world *world = *state;
    struct peer *peer = &world->peer;
    const struct stele_setting settings[] = {ONCE, {"compression.type", "lz4"}, {NULL, NULL}};
    struct stele_client *client = peer_client(peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    world_send(client, producer, 0, 0, 5);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    peer->batch_bytes_max = 300;
    peer->drops_after = 3;
    world_send(client, producer, 0, 5, 700);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    assert_true(peer->duplicates > 0);
    world_check_stored(world, 700);
    peer_check_once(peer, 700);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Every allocation may fail once: every record is there once all the same, or send or the constructor says so. */
static void test_memory_failures(void **state)
{
    struct producer_world *world = *state;
    const struct stele_setting settings[] = {ONCE, {"batch.size", "100"}, {NULL, NULL}};
    for (int64_t at = 1;; at++) {
        struct stele_result result;
        memset(&world->told, 0, sizeof(world->told));
        peer_deinit(&world->peer);
        peer_init(&world->peer);
        struct stele_client *client = peer_client(&world->peer, NULL);
        stele_test_mem_fail(&world->peer.env.mem, at, false);
        struct stele_producer *producer =
            stele_producer_new(client, "t", settings, world_delivered, &world->told, &result);
        if (producer != NULL) {
            world_send(client, producer, 0, 0, 5);
            assert_int_equal(stele_producer_flush(producer, -1).code, 0);
            world->peer.drops_after = 1;
            world->peer.logs[0].producers[0].epoch += 3; /* a new id too */
            world_send(client, producer, 0, 5, 30);
            assert_int_equal(stele_producer_flush(producer, -1).code, 0);
            assert_true(world->told.failed <= 5); /* what was under way when its connection went with the memory */
            assert_true(world->told.failed == 0 || strstr(world->told.last_failure.text, "can no longer tell") != NULL);
            world_check_stored(world, 30);
            peer_check_once(&world->peer, (int)world->peer.logs[0].end_offset);
        } else {
            assert_int_equal(result.code, STELE_NO_MEMORY);
        }
        bool has_failed = world->peer.env.mem.has_failed;
        stele_test_mem_fail(&world->peer.env.mem, 0, false);
        stele_producer_free(producer);
        stele_client_free(client);
        if (!has_failed) {
            assert_non_null(producer);
            assert_true(at > 50);
            break;
        }
    }
}

static const struct {
    struct stele_setting settings[3];
    const char *text; /* NULL: fine */
    bool is_once;
} settings_cases[] = {
    {{ONCE, {"acks", "1"}}, "enable.idempotence=true needs acks=all", false},
    {{ONCE, {"acks", "0"}}, "enable.idempotence=true needs acks=all", false},
    {{ONCE, {"retries", "0"}}, "enable.idempotence=true needs retries above 0", false},
    {{{"enable.idempotence", "yes"}}, "true or false", false},
    {{{"enable.idempotense", "true"}}, "enable.idempotence", false},
    {{{"compression.zstd.level", "23"}}, "-131072 and 22", false},
    {{{"compression.gzip.level", "0"}}, "-1 or 1 to 9", false},
    {{{"acks", NULL}}, "no value", false},
    {{ONCE, {"acks", "-1"}}, NULL, true},
    {{{"acks", "1"}}, NULL, false},
    {{{"retries", "0"}}, NULL, false},
    {{{"enable.idempotence", "false"}}, NULL, false},
    {{{"linger.ms", "0"}}, NULL, true},
};

/* Settings that exclude each other are refused with the way out; idempotence that nobody named gives way. */
static void test_settings(void **state)
{
    struct producer_world *world = *state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings_cases); i++) {
        struct stele_result result;
        struct stele_client *client = peer_client(&world->peer, NULL);
        int inits = world->peer.inits;
        struct stele_producer *producer =
            stele_producer_new(client, "t", settings_cases[i].settings, world_delivered, &world->told, &result);
        assert_int_equal(result.code, settings_cases[i].text == NULL ? STELE_OK : STELE_INVALID_CONFIG);
        if (settings_cases[i].text != NULL)
            assert_non_null(strstr(result.text, settings_cases[i].text));
        assert_int_equal(world->peer.inits - inits, settings_cases[i].is_once);
        stele_producer_free(producer);
        stele_client_free(client);
    }
}

/* A record above max.request.size is refused by send, with both sizes; a smaller one goes. */
static void test_request_size(void **state)
{
    struct producer_world *world = *state;
    const struct stele_setting settings[] = {ONCE, {"max.request.size", "1000"}, {NULL, NULL}};
    struct stele_client *client = peer_client(&world->peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    char large[1200] = "";
    struct stele_message message = {.value = large, .value_bytes = sizeof(large)};
    struct stele_result result = stele_producer_send(producer, &message, 0);
    assert_int_equal(result.code, STELE_MESSAGE_TOO_LARGE);
    assert_non_null(strstr(result.text, "max.request.size=1000"));
    message.value_bytes = 800;
    assert_int_equal(stele_producer_send(producer, &message, 0).code, 0);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(world->told.failed, 0);
    stele_producer_free(producer);
    stele_client_free(client);
}

/* Sending takes memory for a batch, never for a record: ten times the records in as many batches take as much. */
static void test_no_allocation_per_record(void **state)
{
    struct producer_world *world = *state;
    const struct stele_setting settings[] = {ONCE, {"batch.size", "60000"}, {NULL, NULL}};
    struct stele_client *client = peer_client(&world->peer, NULL);
    struct stele_producer *producer = world_producer(world, client, settings);
    int64_t calls[2];
    int tag = 0;
    for (int i = 0; i < 2; i++) {
        int64_t before = world->peer.env.mem.mem.calls;
        int count = i == 0 ? 200 : 2000;
        world_send(client, producer, 0, tag, tag + count);
        tag += count;
        assert_int_equal(stele_producer_flush(producer, -1).code, 0);
        calls[i] = world->peer.env.mem.mem.calls - before;
    }
    assert_true(calls[1] - calls[0] < 15); /* buffers that double */
    stele_producer_free(producer);
    stele_client_free(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_once, producer_world_set_up, producer_world_tear_down),
#define WORLD_TEST(test) cmocka_unit_test_setup_teardown(test, producer_world_set_up, producer_world_tear_down)
        WORLD_TEST(test_random_faults),
        WORLD_TEST(test_topic_made_anew),
        WORLD_TEST(test_forgotten_while_idle),
        WORLD_TEST(test_unsent_batches_keep_their_order_in_a_recreated_topic),
        WORLD_TEST(test_unsent_batches_keep_their_order_after_a_restart),
        WORLD_TEST(test_unsent_batches_keep_their_order_in_a_new_leader_epoch),
        WORLD_TEST(test_window),
        WORLD_TEST(test_pipelined_order),
        WORLD_TEST(test_batches_behind_a_duplicate),
        WORLD_TEST(test_pipelining_begins_with_one_batch),
        WORLD_TEST(test_pipelining_adds_no_failure),
        WORLD_TEST(test_unknown_fate),
        WORLD_TEST(test_lost_end),
        WORLD_TEST(test_new_id),
        WORLD_TEST(test_gap),
        WORLD_TEST(test_timeout_between),
        WORLD_TEST(test_retries),
        WORLD_TEST(test_expiry_names_the_last_error),
        WORLD_TEST(test_split_once),
        WORLD_TEST(test_memory_failures),
        WORLD_TEST(test_settings),
        WORLD_TEST(test_request_size),
        WORLD_TEST(test_no_allocation_per_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
