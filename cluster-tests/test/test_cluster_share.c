/* A share group on three nodes: records that only the bucket has, a leader whose metadata lags, and an unclean
 * election. */
#include "base/test/support.h"
#include "cluster-tests/test/uploaded_partition.h"
#include "proto/record_batch.h"

#include <stdlib.h>
#include <string.h>

enum { DELAY_US = 30000, OLD_RECORDS = 20, RECORDS = 40, PAUSE_MS = 100000, WAIT_MS = 5000, VALUE_BYTES = 300 };

static struct cluster_ask *worker; /* its connection; NULL: it has none */
static int32_t session_epoch;
static char group_id[2];

static void configure(const char *name, const char *value)
{
    assert_ok(alter(STELE_SUBJECT_GROUP, group_id, name, value));
}

/* Chooses a group that has this coordinator, and joins it. */
static void create_group(int32_t node_id)
{
    const char *topic = "t";
    const struct stele_request find = {.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator.group_id = group_id};
    const struct stele_request join = {.header.api = STELE_API_GROUP_HEARTBEAT,
                                       .body.group_heartbeat = {.group_id = group_id,
                                                                .member_id = "m",
                                                                .is_share = true,
                                                                .has_subscription = true,
                                                                .topics = &topic,
                                                                .topic_count = 1}};
    for (group_id[0] = 'a'; ask(&find)->body.find_coordinator.node_id != node_id; group_id[0]++)
        assert_true(group_id[0] < 'p');
    run_ms(1000);
    assert_ok(cluster_nodes_ask(&cluster, node_id, &join)->body.group_heartbeat.err);
}

static void disconnect(void)
{
    if (worker != NULL)
        cluster_ask_end(worker);
    worker = NULL;
    session_epoch = 0;
}

static int tear_down(void **state)
{
    (void)state;
    disconnect();
    cluster_nodes_stop(&cluster);
    sim_bucket_deinit(&bucket);
    end();
    return 0;
}

static void send_request(const struct stele_request *request)
{
    worker = worker != NULL ? cluster_ask_send_next(worker, request)
                            : cluster_nodes_send(&cluster, partition()->leader_id, request);
}

static void send_fetch(int32_t max_records, int32_t max_wait_ms)
{
    static struct stele_share_partition part;
    part = (struct stele_share_partition){.topic_id = topic_id};
    send_request(&(struct stele_request){.header.api = STELE_API_SHARE_FETCH,
                                         .body.share_fetch = {.group_id = group_id,
                                                              .member_id = "m",
                                                              .session_epoch = session_epoch++,
                                                              .max_wait_ms = max_wait_ms,
                                                              .max_bytes = 1 << 20,
                                                              .max_records = max_records,
                                                              .is_record_limit = true,
                                                              .partitions = &part,
                                                              .partition_count = 1}});
}

static const struct stele_share_result *take_fetch(void)
{
    cluster_nodes_until(&cluster, all_answered, "the fetch has its response");
    assert_ok(worker->err);
    assert_ok(worker->response.body.share_fetch.err);
    return worker->response.body.share_fetch.results;
}

static const struct stele_share_result *fetch(int32_t max_records, int32_t max_wait_ms)
{
    send_fetch(max_records, max_wait_ms);
    return take_fetch();
}

static void acknowledge(int64_t first, int64_t last, uint8_t type)
{
    const struct stele_share_partition part = {topic_id, 0, &(struct stele_share_ack){first, last, &type, 1, 0}, 1};
    send_request(&(struct stele_request){.header.api = STELE_API_SHARE_ACKNOWLEDGE,
                                         .body.share_acknowledge = {group_id, "m", session_epoch++, &part, 1}});
    cluster_nodes_until(&cluster, all_answered, "the acknowledgement has its response");
    assert_ok(worker->response.body.share_acknowledge.err);
    assert_ok(worker->response.body.share_acknowledge.results->err);
}

/* Returns the last offset. Every batch has one record. */
static int64_t assert_delivers(const struct stele_share_result *result, int64_t first)
{
    struct stele_batch_header header;
    assert_ok(result->err);
    assert_int_equal(result->acquired_count, 1);
    assert_int_equal(result->acquired->first_offset, first);
    assert_int_equal(result->acquired->delivery_count, 1);
    assert_ok(stele_batch_check(worker->fetched, (size_t)stele_batch_size(worker->fetched), &header));
    assert_int_equal(header.base_offset, first);
    return result->acquired->last_offset;
}

static void accept_all(int64_t offset, int64_t end_offset)
{
    while (offset < end_offset) {
        const int64_t last = assert_delivers(fetch(7, WAIT_MS), offset);
        acknowledge(offset, last, STELE_SHARE_ACCEPT);
        offset = last + 1;
    }
}

static void put_records(int count)
{
    for (int i = 0; i < count; i++)
        assert_ok(put_sized(-1, 1, VALUE_BYTES));
}

/* The bucket. */

static bool is_only_remote(struct cluster_nodes *nodes)
{
    (void)nodes;
    return stele_log_start_offset(leader()->log) == RECORDS;
}

/* Only the bucket has RECORDS records, of which the first OLD_RECORDS are PAUSE_MS older. Two more are local. */
static void begin_tiered(const char *reset)
{
    begin_with_bucket(1);
    set_topic("remote.storage.enable", "true");
    set_topic("local.retention.ms", "1000");
    put_records(OLD_RECORDS);
    run_ms(PAUSE_MS);
    put_records(RECORDS - OLD_RECORDS);
    cluster_nodes_until(&cluster, is_only_remote, "the local log is empty");
    set_topic("local.retention.ms", "86400000");
    put_records(2);
    bucket.faults.delay_us = DELAY_US;
    create_group(controller);
    configure("share.auto.offset.reset", reset);
}

static void test_a_group_reads_the_bucket_and_then_the_local_log(void **state)
{
    (void)state;
    begin_tiered("earliest");
    const int64_t since_us = cluster.world.now_us;
    accept_all(0, RECORDS + 2);
    assert_in_range(cluster.world.now_us - since_us, DELAY_US, SECOND_US);
}

/* The worker hears of the outage, and does not spin. */
static void assert_outage(void)
{
    assert_int_equal(fetch(7, WAIT_MS)->err, STELE_KAFKA_STORAGE_ERROR);
    const int64_t since_us = cluster.world.now_us;
    for (int i = 0; i < 3; i++)
        assert_int_equal(fetch(7, WAIT_MS)->err, STELE_KAFKA_STORAGE_ERROR);
    assert_true(cluster.world.now_us - since_us > 2 * SECOND_US);
}

static const struct stele_share_result *fetch_after_outage(void)
{
    refuse(0, STELE_BUCKET_OK);
    const struct stele_share_result *result = fetch(1, WAIT_MS);
    for (int i = 0; i < 6 && result->err == STELE_KAFKA_STORAGE_ERROR; i++)
        result = fetch(1, WAIT_MS);
    return result;
}

static int64_t operation_count(void)
{
    int64_t count = 0;
    for (int i = 0; i < STELE_METRIC_BUCKETS; i++)
        count += leader()->shard->env->metrics->request_queue.buckets[i];
    return count;
}

static void test_an_outage_of_the_bucket_skips_nothing(void **state)
{
    (void)state;
    begin_tiered("earliest");
    bucket.faults.held_ops = 1 << STELE_BUCKET_GET;
    send_fetch(7, 2000);
    run_ms(500);
    const int64_t reads = operation_count();
    assert_int_equal(take_fetch()->acquired_count, 0);
    assert_int_equal(operation_count(), reads);
    bucket.faults.held_ops = 0;
    refuse(1 << STELE_BUCKET_GET, STELE_BUCKET_DENIED);
    run_ms(40000); /* the cache forgets */
    assert_outage();
    assert_non_null(strstr(worker->response.body.share_fetch.results->message, "bucket"));
    assert_delivers(fetch_after_outage(), 0);
    accept_all(1, RECORDS + 2);
}

static void test_only_a_new_group_needs_the_bucket_for_its_duration(void **state)
{
    (void)state;
    begin_tiered("by_duration:PT90S");
    refuse(1 << STELE_BUCKET_GET, STELE_BUCKET_DENIED);
    assert_outage();
    assert_delivers(fetch_after_outage(), OLD_RECORDS);
    acknowledge(OLD_RECORDS, OLD_RECORDS, STELE_SHARE_ACCEPT);
    accept_all(OLD_RECORDS + 1, RECORDS);
    disconnect();
    configure("share.auto.offset.reset", "by_duration:PT1H");
    run_ms(25000); /* the cache forgets */
    refuse(1 << STELE_BUCKET_GET, STELE_BUCKET_DENIED);
    accept_all(RECORDS, RECORDS + 2);
}

/* The worker holds record 0, which only the bucket has. Returns the id of the dead letter topic. */
static struct stele_uuid begin_with_letters(void)
{
    begin_tiered("earliest");
    const struct stele_assigned_partition assigned = {.replicas = &controller, .replica_count = 1};
    const struct stele_create_topic_response *created =
        &ask(&(struct stele_request){
                 .header.api = STELE_API_CREATE_TOPIC,
                 .body.create_topic = {.name = "dlq.t",
                                       .partition_count = 1,
                                       .replication_factor = -1,
                                       .settings =
                                           &(struct stele_setting_pair){"errors.deadletterqueue.group.enable", "true"},
                                       .setting_count = 1,
                                       .timeout_ms = 10000,
                                       .assignments = &assigned,
                                       .assignment_count = 1}})
             ->body.create_topic;
    assert_ok(created->err);
    const struct stele_uuid letters_id = created->topic_id;
    configure("errors.deadletterqueue.topic.name", "dlq.t");
    configure("errors.deadletterqueue.copy.record.enable", "true");
    assert_delivers(fetch(1, WAIT_MS), 0);
    run_ms(25000); /* the cache forgets */
    return letters_id;
}

static const struct stele_fetch_result *read_letters(struct stele_uuid letters_id)
{
    const struct stele_fetch_partition part = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = letters_id,
                                               .max_bytes = 1 << 20};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_bytes = 1 << 20,
                                                         .partitions = &part, .partition_count = 1, .cluster_id = "",
                                                         .rack = ""}};
    return ask(&request)->body.fetch.results;
}

static void assert_has_letter(struct stele_uuid letters_id)
{
    const struct stele_fetch_result *letters = read_letters(letters_id);
    assert_int_equal(letters->high_watermark, 1);
    assert_true(letters->records_bytes > VALUE_BYTES + 200); /* the value and the headers */
}

static void test_a_dead_letter_waits_for_its_record_from_the_bucket(void **state)
{
    (void)state;
    const struct stele_uuid letters_id = begin_with_letters();
    refuse(1 << STELE_BUCKET_GET, STELE_BUCKET_DENIED);
    acknowledge(0, 0, STELE_SHARE_REJECT);
    run_ms(5000);
    assert_int_equal(read_letters(letters_id)->high_watermark, 0);
    refuse(0, STELE_BUCKET_OK);
    run_ms(20000);
    assert_has_letter(letters_id);
}

/* A cache that is short of memory keeps a load for only a second. */
static void test_a_dead_letter_follows_a_slow_load_at_once(void **state)
{
    (void)state;
    const struct stele_uuid letters_id = begin_with_letters();
    bucket.faults.held_ops = 1 << STELE_BUCKET_GET;
    acknowledge(0, 0, STELE_SHARE_REJECT);
    run_ms(4000);
    assert_int_equal(read_letters(letters_id)->high_watermark, 0);
    bucket.faults.held_ops = 0;
    run_ms(1000);
    assert_has_letter(letters_id);
}

/* Metadata and elections. */

static void begin_local(size_t replica_count)
{
    begin_with_bucket(replica_count);
    set_topic("segment.bytes", "1000000"); /* a fetch ends with its segment */
}

static int host_of(int32_t node_id)
{
    return sim_net_host(&cluster.world, cluster.nodes[node_id - 1].process.name);
}

static void test_a_first_worker_sees_the_config_that_was_just_set(void **state)
{
    (void)state;
    begin_local(1);
    put_records(3);
    create_group(others[1]);
    sim_net_delay(&cluster.world, host_of(controller), host_of(others[0]), 100000);
    configure("share.auto.offset.reset", "earliest");
    assert_int_equal(assert_delivers(fetch(7, WAIT_MS), 0), 2);
}

static void test_a_start_that_waits_for_the_controller_skips_no_new_record(void **state)
{
    (void)state;
    begin_local(1);
    put_records(3);
    create_group(others[1]);
    sim_net_delay(&cluster.world, host_of(controller), host_of(others[0]), 100000);
    send_fetch(7, WAIT_MS);
    run_ms(50);
    put_records(1);
    assert_delivers(take_fetch(), 3);
}

/* Adds one record in a transaction that stays open. Returns the request that commits it. */
static struct stele_request open_transaction(int32_t *out_coordinator)
{
    const struct stele_request find = {.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator.transactional_id = "x"};
    const struct stele_request init = {.header.api = STELE_API_INIT_TRANSACTIONS,
                                       .body.init_transactions = {"x", 60000, -1, -1}};
    *out_coordinator = ask(&find)->body.find_coordinator.node_id;
    run_ms(1000);
    const struct stele_init_transactions_response producer =
        cluster_nodes_ask(&cluster, *out_coordinator, &init)->body.init_transactions;
    assert_ok(producer.err);
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .attributes = STELE_BATCH_TRANSACTIONAL,
                                                .producer_id = producer.producer_id,
                                                .producer_epoch = (int16_t)producer.producer_epoch};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(
        builder,
        &(struct stele_record_in){.timestamp = stele_env_wall_ms(&cluster.env.env), .value = "v", .value_bytes = 1}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    const struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request produce = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {
            .acks = -1, .timeout_ms = WAIT_MS, .partitions = &part, .partition_count = 1, .transactional_id = "x"}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &produce);
    asked->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the record has its response");
    assert_ok(asked->response.body.produce.results->err);
    cluster_ask_end(asked);
    return (struct stele_request){.header.api = STELE_API_END_TXN,
                                  .body.end_txn = {.transactional_id = "x",
                                                   .producer_id = producer.producer_id,
                                                   .producer_epoch = producer.producer_epoch,
                                                   .is_commit = true}};
}

/* Offset 3 is in a transaction that is open when the group starts, and its marker has offset 4. The leader learns of
 * the isolation level only after the first fetch. Returns the first offset that is delivered. */
static int64_t first_delivered(const char *reset, const char *old_level, const char *level)
{
    int32_t coordinator;
    begin_local(1);
    put_records(3);
    create_group(others[1]);
    configure("share.auto.offset.reset", reset);
    configure("share.isolation.level", old_level);
    const struct stele_request commit = open_transaction(&coordinator);
    run_ms(2000);
    sim_net_delay(&cluster.world, host_of(controller), host_of(others[0]), 100000);
    configure("share.isolation.level", level);
    assert_int_equal(fetch(1, 1000)->acquired_count, 0);
    assert_ok(cluster_nodes_ask(&cluster, coordinator, &commit)->body.end_txn.err);
    run_ms(1000);
    put_records(1);
    const struct stele_share_result *result = fetch(1, WAIT_MS);
    assert_int_equal(result->acquired_count, 1);
    return result->acquired->first_offset;
}

static void test_a_group_that_just_became_read_committed_skips_no_open_transaction(void **state)
{
    assert_int_equal(first_delivered("latest", "read_uncommitted", "read_committed"), 3);
    (void)tear_down(state);
    assert_int_equal(first_delivered("by_duration:PT1S", "read_uncommitted", "read_committed"), 3);
    (void)tear_down(state);
    assert_int_equal(first_delivered("latest", "read_committed", "read_uncommitted"), 5);
}

static struct cluster_ask *producer_ask;
static int64_t delivered_us, acknowledged_us;

static void note_time(struct cluster_ask *asked)
{
    *(asked == producer_ask ? &acknowledged_us : &delivered_us) = cluster.world.now_us;
}

/* A write of the window would take SLOW_US, as the coordinator is another node. */
static void test_a_waiting_worker_gets_a_record_as_soon_as_its_producer_is_acknowledged(void **state)
{
    enum { SLOW_US = 100000, JITTER_US = 1000 };
    (void)state;
    begin_local(2);
    create_group(controller);
    send_fetch(1, WAIT_MS);
    run_ms(1000);
    sim_net_delay(&cluster.world, host_of(others[0]), host_of(controller), SLOW_US);
    struct stele_buf *batch = batch_of(1, VALUE_BYTES);
    const struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    producer_ask = cluster_nodes_send(
        &cluster, others[0],
        &(struct stele_request){
            .header.api = STELE_API_PRODUCE,
            .body.produce = {.acks = -1, .timeout_ms = WAIT_MS, .partitions = &part, .partition_count = 1}});
    producer_ask->records = batch;
    producer_ask->done = worker->done = note_time;
    const int64_t sent_us = cluster.world.now_us;
    assert_delivers(take_fetch(), 0);
    cluster_ask_end(producer_ask);
    print_message("acknowledged after %d us, delivered after %d us\n", (int)(acknowledged_us - sent_us),
                  (int)(delivered_us - sent_us));
    assert_in_range(acknowledged_us, sent_us, sent_us + SLOW_US / 2);
    assert_in_range(delivered_us, sent_us, acknowledged_us + JITTER_US);
}

static void test_an_unclean_election_truncates_the_window(void **state)
{
    (void)state;
    begin_local(2);
    set_topic("unclean.leader.election.enable", "true");
    create_group(controller);
    configure("share.auto.offset.reset", "earliest");
    put_records(3);
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower leaves the ISR");
    run_ms(5000);
    put_records(3);
    assert_int_equal(assert_delivers(fetch(7, WAIT_MS), 0), 5);
    acknowledge(0, 0, STELE_SHARE_ACCEPT);
    acknowledge(2, 5, STELE_SHARE_ACCEPT);
    kill_node(others[0], SIM_DEATH_KILL);
    disconnect();
    sim_server_start(&cluster.nodes[others[1] - 1]);
    run_ms(40000);
    assert_true(is_led(&cluster) && partition()->leader_id == others[1] && partition()->unclean_epoch > 0);
    put_records(4); /* other records at the offsets 3 to 5, and one more */
    const struct stele_share_result *result = fetch(7, WAIT_MS);
    assert_ok(result->err);
    assert_int_equal(result->acquired_count, 2);
    assert_true(result->acquired[0].first_offset == 1 && result->acquired[0].last_offset == 1);
    assert_true(result->acquired[1].first_offset == 3 && result->acquired[1].last_offset == 6);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_group_reads_the_bucket_and_then_the_local_log),
        TEST(test_an_outage_of_the_bucket_skips_nothing),
        TEST(test_only_a_new_group_needs_the_bucket_for_its_duration),
        TEST(test_a_dead_letter_waits_for_its_record_from_the_bucket),
        TEST(test_a_dead_letter_follows_a_slow_load_at_once),
        TEST(test_a_first_worker_sees_the_config_that_was_just_set),
        TEST(test_a_start_that_waits_for_the_controller_skips_no_new_record),
        TEST(test_a_group_that_just_became_read_committed_skips_no_open_transaction),
        TEST(test_a_waiting_worker_gets_a_record_as_soon_as_its_producer_is_acknowledged),
        TEST(test_an_unclean_election_truncates_the_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
