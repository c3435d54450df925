/* A producer that is created at once and writes to many topics. Topic "tN" has one partition, the peer's log N. */
#include "client/test/producer_world.h"

#include <stdio.h>
#include <string.h>

enum { SEEDS = 60, RECORDS = 400 };

static struct stele_client *client;
static struct stele_producer *producer;
static struct stele_delivery reports[RECORDS];
static int report_count;

static void describe_topic(const struct peer_node *node, struct stele_metadata_topic *topic)
{
    static struct stele_metadata_partition partitions[PEER_PARTITIONS];
    if (strcmp(topic->name, "secret") == 0)
        topic->err = STELE_TOPIC_AUTHORIZATION_FAILED;
    if (topic->name[0] != 't' || strlen(topic->name) != 2)
        return;
    const int log = topic->name[1] - '0';
    const struct peer_leader leader = node != NULL ? node->leaders[log] : (struct peer_leader){.node_id = 1};
    partitions[log] = (struct stele_metadata_partition){.leader_id = leader.node_id, .leader_epoch = leader.epoch};
    *topic = (struct stele_metadata_topic){.name = topic->name,
                                           .topic_id.bytes = {PEER_LOG_TOPIC, (uint8_t)log},
                                           .partitions = &partitions[log],
                                           .partition_count = 1};
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    assert_null(reports[delivery->tag].topic);
    reports[delivery->tag] = *delivery;
    report_count++;
}

static struct peer *start(int nodes, const struct stele_setting *settings)
{
    static struct peer peer;
    peer_init(&peer);
    peer.partition_count = PEER_PARTITIONS;
    peer.other_topic = describe_topic;
    if (nodes > 1)
        peer_cluster(&peer, nodes);
    memset(reports, 0, sizeof(reports));
    report_count = 0;
    client = peer_client(&peer, settings);
    producer = stele_producer_open(client, NULL, delivered, NULL, NULL);
    assert_non_null(producer);
    assert_int_equal(peer.connects, 0);
    return &peer;
}

static void stop(struct peer *peer)
{
    stele_producer_free(producer);
    stele_client_free(client);
    peer_deinit(peer);
}

static int send_to(const char *topic, int number)
{
    char value[16];
    struct stele_message message = STELE_MESSAGE_INIT;
    message.value = value;
    message.value_bytes = (size_t)snprintf(value, sizeof(value), "v%d", number);
    message.headers = &(struct stele_header){"copy", value, message.value_bytes};
    message.header_count = 1;
    return stele_producer_send_to(producer, topic, &message, (uint64_t)number).code;
}

static const char *topic_of(int number)
{
    static const char *const names[] = {"t2", "t0", "t3", "t1"};
    return names[number % 4];
}

static void send_spread(int from, int to)
{
    for (int i = from; i < to; i++) {
        int code = send_to(topic_of(i), i);
        assert_int_equal(code == STELE_NO_MEMORY ? send_to(topic_of(i), i) : code, 0);
    }
}

static void check_spread(struct peer *peer, int count)
{
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    for (int i = 0; i < count; i++) {
        assert_string_equal(reports[i].result.text, "");
        assert_string_equal(reports[i].topic, topic_of(i));
        assert_int_equal(reports[i].offset, i / 4);
    }
    peer_check_once(peer, count);
}

static void poll_for(int64_t ms)
{
    for (const int64_t until_ms = stele_client__now_ms(client) + ms; stele_client__now_ms(client) < until_ms;)
        (void)stele_client_poll(client, (int)(until_ms - stele_client__now_ms(client)));
}

static void test_topics_share_requests(void **state)
{
    (void)state;
    struct peer *peer = start(1, NULL);
    struct stele_producer_stats stats = {.failed_records = 99};
    send_spread(0, 40);
    for (int i = 0; i < 1000 && stele_producer_flush(producer, 0).code != 0; i++)
        assert_int_equal(stele_producer_status(producer).code, 0);
    assert_int_equal(report_count, 40);
    check_spread(peer, 40);
    assert_true(peer->inits == 1 && peer->metadatas == 1 && peer->produce_requests == 1);
    assert_int_equal(
        stele_producer_statistics(producer, &stats, offsetof(struct stele_producer_stats, failed_records)).code, 0);
    assert_true(stats.delivered_records == 40 && stats.failed_records == 99);
    assert_int_equal(stele_producer_statistics(producer, &stats, sizeof(stats)).code, 0);
    assert_true(stats.requests == 1 && stats.batches == 4 && stats.topics == 4 && stats.buffered_bytes == 0);
    stop(peer);
}

static void test_records_wait_during_an_outage(void **state)
{
    (void)state;
    struct peer *peer = start(1, (struct stele_setting[]){{"buffer.memory", "5000"}, {0}});
    int count = 0;
    peer->refusals = INT32_MAX;
    assert_int_equal(send_to("t0", RECORDS - 1), 0);
    poll_for(100000);
    while (send_to(topic_of(count), count) == 0)
        count++;
    assert_in_range(count, 8, 40);
    assert_int_equal(stele_producer_status(producer).code, STELE_UNREACHABLE);
    assert_int_equal(report_count, 0);
    poll_for(20001);
    assert_true(report_count == 1 && reports[RECORDS - 1].partition == -1 && !reports[RECORDS - 1].is_in_doubt);
    assert_non_null(strstr(reports[RECORDS - 1].result.text, "delivery.timeout.ms expired; last error: cannot get"));
    peer->refusals = 0;
    check_spread(peer, count);
    peer->is_mute = true;
    assert_int_equal(send_to("t1", count), 0);
    poll_for(3000);
    assert_non_null(strstr(stele_producer_status(producer).text, "cannot write to t1-0: no response"));
    stop(peer);
}

static void test_a_refused_topic_fails_alone(void **state)
{
    (void)state;
    struct peer *peer = start(3, NULL);
    const struct stele_message beyond = {.partition = 1, .timestamp = -1};
    assert_true(send_to("later", 8) == 0 && send_to("secret", 9) == 0);
    assert_int_equal(stele_producer_send_to(producer, "t0", &beyond, 10).code, 0);
    send_spread(0, 8);
    assert_int_equal(stele_producer_flush(producer, 5000).code, 0);
    check_spread(peer, 8);
    assert_int_equal(reports[8].result.code, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(reports[9].result.code, STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(reports[10].result.code, STELE_NOT_FOUND);
    peer->topic = "later";
    for (int32_t log = 0; log < PEER_PARTITIONS; log++)
        peer_forget_producers(peer, log, true);
    assert_int_equal(send_to("later", 11), 0);
    assert_int_equal(stele_producer_flush(producer, 5000).code, 0);
    assert_int_equal(reports[11].offset, 2);
    stop(peer);
}

static void test_a_refused_producer_id_fails_records(void **state)
{
    (void)state;
    struct peer *peer = start(1, NULL);
    peer->init_err = STELE_CLUSTER_AUTHORIZATION_FAILED;
    assert_int_equal(send_to("t0", 4), 0);
    assert_int_equal(stele_producer_flush(producer, 5000).code, 0);
    assert_int_equal(reports[4].result.code, STELE_CLUSTER_AUTHORIZATION_FAILED);
    peer->init_err = STELE_OK;
    send_spread(0, 4);
    check_spread(peer, 4);
    stop(peer);
}

static void test_idle_topics_cause_no_requests(void **state)
{
    (void)state;
    struct peer *peer = start(3, NULL);
    send_spread(0, 8);
    poll_for(700000);
    const int metadatas = peer->metadatas;
    peer_move(peer, 0, 2);
    poll_for(3600000);
    assert_int_equal(peer->metadatas, metadatas);
    send_spread(8, 16);
    check_spread(peer, 16);
    assert_int_equal(peer->strays, 0);
    stop(peer);
}

static void test_once_and_in_order_under_faults(void **state)
{
    (void)state;
    for (int seed = 0; seed < SEEDS; seed++) {
        struct peer *peer =
            start(2, (struct stele_setting[]){{"batch.size", "200"},
                                              {"linger.ms", "0"},
                                              {"max.in.flight.requests.per.connection", seed % 2 == 0 ? "2" : "5"},
                                              {0}});
        stele_prng_init(&peer->prng, (uint64_t)seed, 0);
        peer->chunk_max = 256;
        peer->fault_percent = 10;
        for (int i = 0; i < RECORDS; i++) {
            send_spread(i, i + 1);
            if (stele_prng_below(&peer->prng, 3) == 0)
                (void)stele_client_poll(client, 50);
            if (stele_prng_below(&peer->prng, 30) == 0)
                peer_move(peer, i % PEER_PARTITIONS, 1 + (int32_t)stele_prng_below(&peer->prng, 2));
        }
        check_spread(peer, RECORDS);
        stop(peer);
    }
}

static void test_memory_failures(void **state)
{
    (void)state;
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at++) {
        struct peer *peer =
            start(1, (struct stele_setting[]){{"batch.size", "130"}, {"compression.type", "snappy"}, {0}});
        stele_test_mem_fail(&peer->env.mem, at, false);
        send_spread(0, 12);
        poll_for(20);
        send_spread(12, 24);
        check_spread(peer, 24);
        has_failed = peer->env.mem.has_failed;
        stop(peer);
    }
}

static void test_wrong_arguments_and_abort(void **state)
{
    (void)state;
    struct peer *peer = start(1, NULL);
    struct stele_message message = STELE_MESSAGE_INIT;
    assert_int_equal(stele_producer_send(producer, &message, 0).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_producer_send_to(producer, "t0", NULL, 0).code, STELE_INVALID_ARGUMENT);
    message.header_count = 1;
    assert_int_equal(stele_producer_send_to(producer, "t0", &message, 0).code, STELE_INVALID_ARGUMENT);
    assert_true(send_to(NULL, 0) == STELE_INVALID_ARGUMENT && send_to("", 0) == STELE_INVALID_ARGUMENT);
    assert_null(stele_producer_new(client, NULL, NULL, NULL, NULL, NULL));
    send_spread(0, 1);
    stele_producer_abort(producer, -1);
    assert_int_equal(stele_producer_flush(producer, 0).code, 0);
    assert_true(reports[0].result.code == STELE_CANCELLED && stele_producer_status(producer).code == STELE_CANCELLED);
    stop(peer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_topics_share_requests),
        cmocka_unit_test(test_records_wait_during_an_outage),
        cmocka_unit_test(test_a_refused_topic_fails_alone),
        cmocka_unit_test(test_a_refused_producer_id_fails_records),
        cmocka_unit_test(test_idle_topics_cause_no_requests),
        cmocka_unit_test(test_once_and_in_order_under_faults),
        cmocka_unit_test(test_memory_failures),
        cmocka_unit_test(test_wrong_arguments_and_abort),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
