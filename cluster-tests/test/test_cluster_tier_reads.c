/* Fetch and ListOffsets on a tiered partition whose records only the bucket has, 30 ms away. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdlib.h>
#include <string.h>

enum { DELAY_US = 30000, VALUE_BYTES = 60000, RECORDS = 100, LOCAL_RECORDS = 2, READERS = 24 };

static struct sim_bucket bucket;
static const char *transactional_id; /* of send_batch; NULL: its batches are only idempotent */
static int64_t timestamps[RECORDS + LOCAL_RECORDS];

static struct stele_partition *leader(void)
{
    return replica(partition()->leader_id);
}

static bool is_only_remote(struct cluster_nodes *nodes)
{
    (void)nodes;
    return stele_log_start_offset(leader()->log) == RECORDS;
}

static void set_topic(const char *name, const char *value)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", name, value));
}

static void write_records(int from, int to)
{
    for (int offset = from; offset < to; offset++) {
        cluster_nodes_run(&cluster, 2000);
        timestamps[offset] = stele_env_wall_ms(&cluster.env.env);
        assert_ok(put_sized(-1, 1, VALUE_BYTES));
    }
}

/* The bucket has RECORDS batches of one record, in several pieces. Later ones stay local. */
static void begin_tiered(size_t replica_count)
{
    static const int places[] = {1, 2};
    begin_nodes(1, "remote.upload.bytes", "2000000");
    cluster_nodes_set(&cluster, "remote.upload.interval.ms", "2000");
    cluster_nodes_set(&cluster, "log.retention.check.interval.ms", "200");
    sim_bucket_init(&bucket, &cluster.world);
    bucket.faults.delay_us = DELAY_US;
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].bucket = &bucket;
    begin_topic(places, replica_count, "1");
    set_topic("remote.storage.enable", "true");
    set_topic("local.retention.ms", "1000");
    write_records(0, RECORDS);
    cluster_nodes_until(&cluster, is_only_remote, "the local log is empty");
    set_topic("local.retention.ms", "86400000");
    bucket.faults.refused_ops = 1 << STELE_BUCKET_PUT;
    write_records(RECORDS, RECORDS + LOCAL_RECORDS);
}

static int tear_down(void **state)
{
    (void)state;
    cluster_nodes_stop(&cluster);
    sim_bucket_deinit(&bucket);
    transactional_id = NULL;
    end();
    return 0;
}

/* Fetch. */

struct reader {
    struct stele_fetch_partition parts[2];
    struct cluster_ask *ask;
    int64_t offset, sent_us;
};

/* With `also` not -1, the fetch has a second part at that offset. */
static void send_fetch(struct reader *reader, int32_t node_id, int64_t also, int32_t max_wait_ms)
{
    for (int i = 0; i < 2; i++)
        reader->parts[i] =
            (struct stele_fetch_partition){STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                           .fetch_offset = i == 0 ? reader->offset : also, .max_bytes = 500000};
    const struct stele_request request = {
        .header.api = STELE_API_FETCH,
        .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_wait_ms = max_wait_ms, .min_bytes = max_wait_ms > 0,
                       .max_bytes = 1 << 20, .partitions = reader->parts, .partition_count = also < 0 ? 1 : 2,
                       .cluster_id = "", .rack = "elsewhere"}};
    if (reader->ask != NULL)
        cluster_ask_end(reader->ask);
    reader->ask = cluster_nodes_send(&cluster, node_id, &request);
    reader->sent_us = cluster.world.now_us;
}

/* Advances the reader past the first part's records, and returns that part. */
static const struct stele_fetch_result *take_fetch(struct reader *reader)
{
    const struct stele_fetch_result *result = reader->ask->response.body.fetch.results;
    assert_ok(reader->ask->err);
    for (size_t pos = 0; pos + STELE_BATCH_PREFIX_BYTES <= result->records_bytes;) {
        const size_t bytes = (size_t)stele_batch_size(reader->ask->fetched + pos);
        struct stele_batch_header header;
        assert_ok(stele_batch_check(reader->ask->fetched + pos, bytes, &header));
        assert_int_equal(header.base_offset, reader->offset);
        assert_int_equal(header.max_timestamp, timestamps[reader->offset++]);
        pos += bytes;
    }
    return result;
}

static const struct stele_fetch_result *fetch(struct reader *reader, int64_t also, int32_t max_wait_ms)
{
    send_fetch(reader, partition()->leader_id, also, max_wait_ms);
    cluster_nodes_until(&cluster, all_answered, "the fetch is answered");
    return take_fetch(reader);
}

static int64_t waited_us(const struct reader *reader)
{
    return cluster.world.now_us - reader->sent_us;
}

static void test_a_consumer_sees_one_log(void **state)
{
    (void)state;
    struct reader reader = {.offset = 0};
    begin_tiered(1);
    const int64_t bytes_before = bucket.got_bytes;
    const struct stele_fetch_result *result = fetch(&reader, -1, 10000);
    assert_true(reader.offset > 0 && result->log_start_offset == 0);
    assert_in_range(waited_us(&reader), 3 * DELAY_US, 5 * DELAY_US);
    while (reader.offset < RECORDS + LOCAL_RECORDS) { /* without a long poll too, no response is empty */
        result = fetch(&reader, -1, 0);
        assert_true(result->err == STELE_OK && result->records_bytes > 0);
    }
    assert_in_range(bucket.got_bytes - bytes_before, RECORDS * VALUE_BYTES, RECORDS * (VALUE_BYTES + 500));
}

static void test_a_sequential_reader_is_read_ahead_of(void **state)
{
    (void)state;
    struct reader reader = {.offset = 0};
    begin_tiered(1);
    bucket.faults.delay_us = SECOND_US;
    (void)fetch(&reader, -1, 10000);
    const int64_t since_us = cluster.world.now_us;
    while (reader.offset < RECORDS)
        assert_ok(fetch(&reader, -1, 10000)->err);
    assert_in_range(cluster.world.now_us - since_us, 0, 4 * SECOND_US + SECOND_US / 2); /* 8 GETs in a row without */
}

static void test_a_hanging_bucket_delays_no_other_partition(void **state)
{
    (void)state;
    struct reader reader = {.offset = 0};
    begin_tiered(1);
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    const struct stele_fetch_result *results = fetch(&reader, RECORDS + 1, 10000);
    assert_true(results[0].err == STELE_OK && results[0].records_bytes == 0 && results[1].records_bytes > 0);
    assert_in_range(waited_us(&reader), 0, DELAY_US);

    send_fetch(&reader, partition()->leader_id, RECORDS + LOCAL_RECORDS, 10000);
    cluster_nodes_run(&cluster, SECOND_US);
    assert_ok(put(-1, 1));
    assert_true(take_fetch(&reader)[1].records_bytes > 0 && waited_us(&reader) < 2 * SECOND_US);

    struct sim_server *server = &cluster.nodes[partition()->leader_id - 1];
    send_fetch(&reader, partition()->leader_id, -1, 10000);
    cluster_nodes_run(&cluster, 10000);
    sim_server_stop(server);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    assert_true(server->state == SIM_SERVER_DOWN && server->is_stop_clean);
}

static void assert_fails(struct reader *reader, enum stele_bucket_cause cause)
{
    struct stele_tier_status status;
    const int64_t offset = reader->offset, gets = bucket.started_for_pieces[STELE_BUCKET_GET];
    for (int i = 0; i < 4; i++) {
        assert_int_equal(fetch(reader, -1, 1000)->err, STELE_KAFKA_STORAGE_ERROR);
        assert_true(waited_us(reader) >= SECOND_US - 2000); /* or the consumer would spin */
    }
    assert_int_equal(reader->offset, offset);
    assert_in_range(bucket.started_for_pieces[STELE_BUCKET_GET] - gets, 2, 10);
    assert_true(stele_partition__tier_status(leader(), &status));
    assert_int_equal(status.cause, cause);
}

static void assert_recovers(struct reader *reader)
{
    const int64_t offset = reader->offset;
    for (int i = 0; i < 6 && reader->offset == offset; i++)
        (void)fetch(reader, -1, 1000);
    assert_true(reader->offset > offset);
    cluster_nodes_run(&cluster, 25 * SECOND_US); /* the cache forgets */
    reader->offset = offset;
}

/* The marker sorts before or after all pieces. */
static struct sim_object *first_piece(void)
{
    return &bucket.objects[strstr(bucket.objects[0].key, ".log") == NULL];
}

static void test_failures_are_retriable_and_named(void **state)
{
    (void)state;
    struct reader reader = {.offset = 0};
    begin_tiered(1);
    bucket.faults.refused_ops = 0;
    cluster_nodes_run(&cluster, 60 * SECOND_US);
    bucket.faults.refused_ops = 1 << STELE_BUCKET_GET;
    bucket.faults.cause = STELE_BUCKET_DENIED;
    assert_fails(&reader, STELE_BUCKET_DENIED);
    bucket.faults.refused_ops = 0;
    assert_recovers(&reader);

    first_piece()->bytes[7] ^= 1; /* the base offset, which the batch's own CRC does not cover */
    assert_fails(&reader, STELE_BUCKET_CORRUPT);
    first_piece()->bytes[7] ^= 1;
    assert_recovers(&reader);

    sim_bucket_remove(&bucket, first_piece()->key);
    assert_fails(&reader, STELE_BUCKET_NO_OBJECT);
}

static void test_many_readers_share_the_budget(void **state)
{
    (void)state;
    enum { BUDGET = 2000000 };
    static struct reader readers[READERS];
    begin_tiered(1);
    struct stele_mem *mem = leader()->shard->env->mem;
    int64_t ends[READERS];
    stele_budget_set(mem, STELE_BUDGET_REMOTE, BUDGET, 0);
    for (int i = 0; i < READERS; i++) {
        readers[i] = (struct reader){.offset = i * (RECORDS - 10) / READERS};
        ends[i] = readers[i].offset + 10;
        send_fetch(&readers[i], partition()->leader_id, -1, 500);
    }
    for (const int64_t until_us = cluster.world.now_us + 3 * SECOND_US; !all_answered(&cluster);) {
        cluster_nodes_run(&cluster, 1000);
        assert_in_range(stele_budget_used(mem, STELE_BUDGET_REMOTE), 0, BUDGET * 3 / 2);
        assert_true(cluster.world.now_us < until_us);
        for (int i = 0; i < READERS; i++) {
            if (!readers[i].ask->is_done || readers[i].offset >= ends[i])
                continue;
            assert_ok(take_fetch(&readers[i])->err);
            if (readers[i].offset < ends[i])
                send_fetch(&readers[i], partition()->leader_id, -1, 500);
        }
    }
}

/* Its log starts at the end of an upload that it has not heard of. */
static void test_a_follower_that_lags_skips_nothing(void **state)
{
    (void)state;
    struct reader reader = {.offset = RECORDS - 1};
    begin_tiered(2);
    const int32_t follower = others[others[0] == partition()->leader_id];
    cluster_nodes_run(&cluster, 2 * SECOND_US);
    assert_ok(stele_log_set_start_offset(replica(follower)->log, RECORDS + 1));
    for (int i = 0; i < 2; i++) {
        send_fetch(&reader, follower, -1, 1000);
        cluster_nodes_until(&cluster, all_answered, "the fetch is answered");
        assert_int_equal(take_fetch(&reader)->err, i == 0 ? STELE_OK : STELE_OFFSET_NOT_AVAILABLE);
    }
}

/* This is also how OffsetForLeaderEpoch is answered. The epoch index knows only the local log. */
static void test_an_epoch_of_the_bucket_is_no_divergence(void **state)
{
    (void)state;
    struct reader reader = {.offset = 10};
    begin_tiered(2);
    const int32_t old_epoch = partition()->leader_epoch;
    kill_node(partition()->leader_id, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    bucket.faults.refused_ops = 0;
    set_topic("local.retention.ms", "1000");
    assert_ok(put(-1, 1));
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_true(stele_epoch_cache_epoch_at(stele_log_epochs(leader()->log), RECORDS - 1) != old_epoch);
    send_fetch(&reader, partition()->leader_id, INT64_MAX, 1000);
    reader.parts[0].last_fetched_epoch = reader.parts[1].last_fetched_epoch = old_epoch;
    cluster_nodes_until(&cluster, all_answered, "the fetch is answered");
    const struct stele_fetch_result *results = take_fetch(&reader);
    assert_true(results[0].err == STELE_OK && results[0].diverging_epoch < 0);
    assert_true(results[1].diverging_epoch == old_epoch && results[1].diverging_end_offset >= RECORDS + LOCAL_RECORDS);
}

/* ListOffsets. */

static struct stele_list_offsets_result list(int64_t timestamp)
{
    const struct stele_list_offsets_partition part = {
        .topic_id = topic_id, .current_leader_epoch = -1, .timestamp = timestamp};
    const struct stele_request request = {
        .header.api = STELE_API_LIST_OFFSETS,
        .body.list_offsets = {.replica_id = -1, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    cluster_nodes_until(&cluster, all_answered, "the offset is listed");
    assert_ok(asked->err);
    const struct stele_list_offsets_result result = asked->response.body.list_offsets.results[0];
    cluster_ask_end(asked);
    return result;
}

static void test_offsets_of_both_tiers(void **state)
{
    (void)state;
    begin_tiered(1);
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    assert_int_equal(list(STELE_TIME_EARLIEST).offset, 0);
    assert_int_equal(list(STELE_TIME_EARLIEST_LOCAL).offset, RECORDS);
    assert_int_equal(list(STELE_TIME_LATEST_TIERED).offset, RECORDS - 1);
    assert_int_equal(list(STELE_TIME_LATEST_TIERED).leader_epoch, partition()->leader_epoch);
    assert_int_equal(list(STELE_TIME_EARLIEST_PENDING).offset, RECORDS);
    assert_int_equal(list(STELE_TIME_LATEST).offset, RECORDS + LOCAL_RECORDS);
    assert_int_equal(list(timestamps[RECORDS]).offset, RECORDS);
    assert_int_equal(list(STELE_TIME_MAX_TIMESTAMP).offset, RECORDS + LOCAL_RECORDS - 1);
    assert_int_equal(list(timestamps[RECORDS - 1]).err, STELE_KAFKA_STORAGE_ERROR);
    const int64_t since_us = cluster.world.now_us;
    assert_int_equal(list(timestamps[3]).err, STELE_KAFKA_STORAGE_ERROR);
    assert_in_range(cluster.world.now_us - since_us, SECOND_US, 6 * SECOND_US);
    bucket.faults.held_ops = 0;
    for (int offset = 0; offset < RECORDS + LOCAL_RECORDS; offset += offset < RECORDS - 13 ? 13 : 1)
        assert_int_equal(list(timestamps[offset]).offset, offset);
    assert_int_equal(list(timestamps[RECORDS + LOCAL_RECORDS - 1] + 1).offset, -1);
    assert_int_equal(list(STELE_TIME_MAX_TIMESTAMP).offset, RECORDS + LOCAL_RECORDS - 1);
}

/* Retries. */

enum { NEW_PRODUCER = 6, PRODUCER = 7, ONE_SHOT = 9, STRADDLER = 11, HOUR_MS = 3600000 };

static struct stele_produce_result send_batch(int64_t producer_id, int32_t sequence, int64_t timestamp)
{
    static const uint8_t value[VALUE_BYTES];
    const struct stele_batch_options options = {.partition_leader_epoch = -1,
                                                .attributes = transactional_id != NULL ? STELE_BATCH_TRANSACTIONAL : 0,
                                                .producer_id = producer_id,
                                                .base_sequence = sequence};
    const struct stele_record_in record = {.timestamp = timestamp, .value = value, .value_bytes = sizeof(value)};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_non_null(builder);
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {.header.api = STELE_API_PRODUCE,
                                          .body.produce = {.acks = -1,
                                                           .timeout_ms = 3000,
                                                           .partitions = &part,
                                                           .partition_count = 1,
                                                           .transactional_id = transactional_id,
                                                           .is_txn_v1 = transactional_id != NULL}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    asked->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the batch is answered");
    assert_ok(asked->err);
    const struct stele_produce_result result = asked->response.body.produce.results[0];
    cluster_ask_end(asked);
    return result;
}

static struct stele_produce_result retry_batch(int64_t producer_id, int32_t sequence, int64_t timestamp)
{
    struct stele_produce_result result = send_batch(producer_id, sequence, timestamp);
    for (int i = 0; i < 20 && result.err == STELE_NOT_ENOUGH_REPLICAS; i++) {
        cluster_nodes_run(&cluster, 100000);
        result = send_batch(producer_id, sequence, timestamp);
    }
    return result;
}

static void restart_nodes(void)
{
    cluster_nodes_stop(&cluster);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the partition is back");
    cluster_nodes_run(&cluster, 2 * SECOND_US);
}

/* Three pieces follow the first records: STRADDLER's first batch is in the last, and the other producers are in the one
 * before it, with timestamps of an hour earlier. Returns the offset of PRODUCER's first batch. */
static int64_t upload_producers(int64_t now_ms)
{
    bucket.faults.refused_ops = 0;
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    for (int32_t sequence = 0; sequence < 3; sequence++)
        assert_ok(send_batch(PRODUCER, sequence, now_ms - HOUR_MS).err);
    assert_ok(send_batch(ONE_SHOT, 0, now_ms - HOUR_MS).err);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    assert_ok(send_batch(STRADDLER, 0, now_ms).err);
    set_topic("local.retention.ms", "1000");
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    assert_int_equal(stele_log_start_offset(leader()->log), stele_log_end_offset(leader()->log));
    return RECORDS + LOCAL_RECORDS;
}

static void move_replica(void)
{
    const int32_t target = partition()->leader_id % CLUSTER_NODES + 1;
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = &target, .replica_count = 1};
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}})
                  ->body.reassign.results[0]
                  .err);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(partition()->leader_id, target);
}

/* The new replica copies only the local part. The retries have other timestamps than the first attempts. */
static void test_a_retry_is_found_in_the_bucket(void **state)
{
    (void)state;
    begin_tiered(1);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env), later_ms = now_ms + 20000;
    const int64_t first = upload_producers(now_ms);
    bucket.faults.refused_ops = SIM_BUCKET_ALL_OPS;
    assert_ok(send_batch(STRADDLER, 1, now_ms).err);
    move_replica();
    assert_int_equal(send_batch(ONE_SHOT, 0, later_ms).err, STELE_NOT_ENOUGH_REPLICAS);
    assert_int_equal(send_batch(STRADDLER, 0, later_ms).err, STELE_NOT_ENOUGH_REPLICAS);
    assert_ok(send_batch(STRADDLER, 2, now_ms).err);
    assert_ok(put(-1, 1));

    bucket.faults.refused_ops = 1 << STELE_BUCKET_PUT;
    restart_nodes();
    bucket.faults.refused_ops = SIM_BUCKET_ALL_OPS;
    cluster_nodes_run(&cluster, 25 * SECOND_US); /* the cache forgets */
    assert_ok(send_batch(NEW_PRODUCER, 0, now_ms - HOUR_MS).err);
    assert_int_equal(retry_batch(PRODUCER, 1, later_ms).err, STELE_NOT_ENOUGH_REPLICAS);
    bucket.faults.refused_ops = 1 << STELE_BUCKET_PUT;
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    const int64_t end = stele_log_end_offset(leader()->log);
    for (int32_t sequence = 1; sequence < 3; sequence++)
        assert_int_equal(retry_batch(PRODUCER, sequence, later_ms).base_offset, first + sequence);
    assert_int_equal(retry_batch(ONE_SHOT, 0, later_ms).base_offset, first + 3);
    assert_int_equal(retry_batch(STRADDLER, 0, later_ms).base_offset, first + 4);
    assert_int_equal(retry_batch(PRODUCER, 4, later_ms).err, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(retry_batch(PRODUCER, 3, later_ms).base_offset, end);
}

static int32_t coordinator;
static int64_t txn_producer_id;

static bool has_producer_id(struct cluster_nodes *nodes)
{
    const struct stele_request request = {.header.api = STELE_API_INIT_TRANSACTIONS,
                                          .body.init_transactions = {.transactional_id = transactional_id,
                                                                     .transaction_timeout_ms = 60000,
                                                                     .producer_id = -1,
                                                                     .producer_epoch = -1}};
    coordinator = coordinator % CLUSTER_NODES + 1;
    const struct stele_init_transactions_response *response =
        &cluster_nodes_ask(nodes, coordinator, &request)->body.init_transactions;
    txn_producer_id = response->producer_id;
    return response->err == STELE_OK;
}

static void add_partition(void)
{
    const struct stele_group_partition part = {.topic = "t"};
    const struct stele_request request = {.header.api = STELE_API_ADD_PARTITIONS_TO_TXN,
                                          .body.add_partitions_to_txn = {.transactional_id = transactional_id,
                                                                         .producer_id = txn_producer_id,
                                                                         .partitions = &part,
                                                                         .partition_count = 1}};
    assert_ok(cluster_nodes_ask(&cluster, coordinator, &request)->body.add_partitions_to_txn.err);
}

static void abort_transaction(void)
{
    const struct stele_request request = {
        .header.api = STELE_API_END_TXN,
        .body.end_txn = {.transactional_id = transactional_id, .producer_id = txn_producer_id, .is_txn_v1 = true}};
    assert_ok(cluster_nodes_ask(&cluster, coordinator, &request)->body.end_txn.err);
}

/* Leaves an aborted transaction of two batches only in the bucket. Returns their timestamp. */
static int64_t begin_with_uploaded_transaction(void)
{
    begin_tiered(1);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env);
    transactional_id = "a";
    bucket.faults.refused_ops = 0;
    (void)ask(&(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                      .body.find_coordinator = {.group_id = "", .transactional_id = transactional_id}});
    cluster_nodes_until(&cluster, has_producer_id, "the producer has an id");
    add_partition();
    for (int32_t sequence = 0; sequence < 2; sequence++)
        assert_ok(send_batch(txn_producer_id, sequence, now_ms).err);
    abort_transaction();
    set_topic("local.retention.ms", "1000");
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    assert_int_equal(stele_log_start_offset(leader()->log), stele_log_end_offset(leader()->log));
    return now_ms;
}

/* In the first transaction protocol, the next transaction has the same epoch, so it admits the delayed batch. */
static void test_a_delayed_batch_of_an_uploaded_transaction_is_refused(void **state)
{
    (void)state;
    const int64_t now_ms = begin_with_uploaded_transaction();
    const int64_t end = stele_log_end_offset(leader()->log);
    move_replica();
    add_partition();
    assert_int_equal(retry_batch(txn_producer_id, 1, now_ms).err, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(retry_batch(txn_producer_id, 2, now_ms).base_offset, end);
}

/* The new replica copies only the marker of an empty transaction. */
static void test_a_marker_does_not_replace_the_recall(void **state)
{
    (void)state;
    const int64_t now_ms = begin_with_uploaded_transaction();
    const int64_t end = stele_log_end_offset(leader()->log) + 1;
    bucket.faults.refused_ops = 1 << STELE_BUCKET_PUT;
    move_replica(); /* a leader that knows the producer would skip the marker */
    add_partition();
    abort_transaction();
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    assert_int_equal(stele_log_end_offset(leader()->log), end);
    bucket.faults.refused_ops = SIM_BUCKET_ALL_OPS;
    move_replica();
    assert_true(stele_producers_has(stele_log_producers(leader()->log), txn_producer_id));
    add_partition();
    assert_int_equal(send_batch(txn_producer_id, 0, now_ms).err, STELE_NOT_ENOUGH_REPLICAS);
    bucket.faults.refused_ops = 1 << STELE_BUCKET_PUT;
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(retry_batch(txn_producer_id, 0, now_ms).err, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(retry_batch(txn_producer_id, 2, now_ms).base_offset, end);
}

static struct stele_produce_result await_batch(int64_t producer_id, int64_t timestamp)
{
    struct stele_produce_result result = {.err = STELE_NOT_ENOUGH_REPLICAS};
    for (int i = 0; i < 10 && result.err == STELE_NOT_ENOUGH_REPLICAS; i++)
        result = retry_batch(producer_id, 0, timestamp);
    assert_ok(result.err);
    return result;
}

/* More than 64 MiB follow the first attempt. An hour later, a new replica no longer needs the pieces before those. */
static void test_a_retry_is_found_behind_many_pieces(void **state)
{
    (void)state;
    begin_tiered(1);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env), first = upload_producers(now_ms);
    for (int i = 0; i < 71; i++)
        assert_ok(put_sized(-1, 16, VALUE_BYTES));
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(stele_log_start_offset(leader()->log), stele_log_end_offset(leader()->log));
    move_replica();
    assert_int_equal(await_batch(ONE_SHOT, now_ms).base_offset, first + 3);

    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].wall_skew_ms = cluster.nodes[i].process.wall_skew_ms = HOUR_MS;
    sim_bucket_remove(&bucket, first_piece()->key);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    move_replica();
    (void)await_batch(NEW_PRODUCER, now_ms);
}

/* A piece before the last 64 MiB is missing, so a leader that wanted to search it would take no new producer. */
static void test_future_timestamps_make_no_piece_recent(void **state)
{
    enum { EARLY = 70, LATE = 1250 };
    char key[STELE_BUCKET_KEY_BYTES] = "";
    (void)state;
    begin_tiered(1);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env), future_ms = now_ms + HOUR_MS * 9 / 10;
    (void)upload_producers(now_ms);
    for (int32_t sequence = 0; sequence < EARLY; sequence++)
        assert_ok(send_batch(NEW_PRODUCER, sequence, future_ms).err);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    for (size_t i = 0; i < bucket.count; i++) {
        if (strstr(bucket.objects[i].key, ".log") != NULL)
            memcpy(key, bucket.objects[i].key, sizeof(key));
    }
    for (int32_t sequence = EARLY; sequence < EARLY + LATE; sequence++)
        assert_ok(send_batch(NEW_PRODUCER, sequence, future_ms).err);
    set_topic("local.retention.bytes", "0");
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(stele_log_start_offset(leader()->log), stele_log_end_offset(leader()->log));
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].wall_skew_ms = cluster.nodes[i].process.wall_skew_ms = HOUR_MS / 3;
    sim_bucket_remove(&bucket, key);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    move_replica();
    (void)await_batch(NEW_PRODUCER + 100, now_ms);
}

static void restart_with_default(const char *value)
{
    cluster_nodes_set(&cluster, "log.remote.storage.enable", value);
    restart_nodes();
}

/* The topic stays tiered. The new replica restarts before it can read the bucket. */
static void test_a_retry_is_found_after_the_default_is_turned_off(void **state)
{
    (void)state;
    begin_tiered(1);
    restart_with_default("true");
    set_topic("remote.storage.enable", NULL);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env), first = upload_producers(now_ms);
    restart_with_default("false");
    bucket.faults.refused_ops = SIM_BUCKET_ALL_OPS;
    move_replica();
    assert_ok(send_batch(-1, -1, now_ms).err);
    restart_nodes();
    assert_int_equal(send_batch(ONE_SHOT, 0, now_ms).err, STELE_NOT_ENOUGH_REPLICAS);
    bucket.faults.refused_ops = 0;
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(retry_batch(ONE_SHOT, 0, now_ms).base_offset, first + 3);
}

static void test_a_restarted_node_takes_new_producers_without_the_bucket(void **state)
{
    (void)state;
    begin_tiered(1);
    const int64_t now_ms = stele_env_wall_ms(&cluster.env.env), first = upload_producers(now_ms);
    bucket.faults.refused_ops = SIM_BUCKET_ALL_OPS;
    restart_nodes();
    assert_ok(send_batch(NEW_PRODUCER, 0, now_ms - HOUR_MS).err);
    assert_int_equal(send_batch(ONE_SHOT, 0, now_ms).base_offset, first + 3);
}

static struct stele_offset_lag_result lag_at(int64_t offset)
{
    const struct stele_offset_lag_partition part = {.topic_id = topic_id, .offset = offset};
    const struct stele_request request = {.header.api = STELE_API_OFFSET_LAG,
                                          .body.offset_lag = {.partitions = &part, .partition_count = 1}};
    const int64_t since_us = cluster.world.now_us;
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    cluster_nodes_until(&cluster, all_answered, "the lag is known");
    assert_ok(asked->err);
    const struct stele_offset_lag_result result = asked->response.body.offset_lag.results[0];
    cluster_ask_end(asked);
    assert_true(result.err == STELE_OK && !result.is_caught_up && result.high_watermark == RECORDS + LOCAL_RECORDS);
    assert_in_range(cluster.world.now_us - since_us, 0, 3 * SECOND_US / 2);
    return result;
}

static void test_the_lag_of_an_offset_in_the_bucket(void **state)
{
    (void)state;
    begin_tiered(1);
    assert_int_equal(lag_at(41).timestamp_ms, timestamps[41]);
    assert_int_equal(lag_at(RECORDS - 1).timestamp_ms, timestamps[RECORDS - 1]);
    cluster_nodes_run(&cluster, 25 * SECOND_US); /* the cache forgets */
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    assert_int_equal(lag_at(41).timestamp_ms, timestamps[41]);
    assert_int_equal(lag_at(7).timestamp_ms, -1);
    assert_int_equal(lag_at(RECORDS).timestamp_ms, timestamps[RECORDS]);
    bucket.faults.held_ops = 0;
}

/* The simulator fails if the freed node still holds the block. */
static void test_a_node_ends_while_it_searches_a_block_for_the_lag(void **state)
{
    (void)state;
    begin_tiered(1);
    assert_int_equal(lag_at(41).timestamp_ms, timestamps[41]);
    const int32_t node_id = partition()->leader_id;
    const struct stele_partition *searcher = leader();
    const struct stele_offset_lag_partition part = {.topic_id = topic_id, .offset = 42};
    const struct stele_request request = {.header.api = STELE_API_OFFSET_LAG,
                                          .body.offset_lag = {.partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, node_id, &request);
    while (searcher->owner.job_count == 0 && !asked->is_done)
        assert_true(sim_world_step(&cluster.world));
    assert_false(asked->is_done);
    kill_node(node_id, SIM_DEATH_FAILED);
    cluster_nodes_until(&cluster, all_answered, "the connection is closed");
    assert_int_not_equal(asked->err, STELE_OK);
    cluster_ask_end(asked);
    cluster_nodes_start(&cluster);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_consumer_sees_one_log),
        TEST(test_a_sequential_reader_is_read_ahead_of),
        TEST(test_a_hanging_bucket_delays_no_other_partition),
        TEST(test_failures_are_retriable_and_named),
        TEST(test_many_readers_share_the_budget),
        TEST(test_a_follower_that_lags_skips_nothing),
        TEST(test_an_epoch_of_the_bucket_is_no_divergence),
        TEST(test_offsets_of_both_tiers),
        TEST(test_a_retry_is_found_in_the_bucket),
        TEST(test_a_delayed_batch_of_an_uploaded_transaction_is_refused),
        TEST(test_a_marker_does_not_replace_the_recall),
        TEST(test_a_retry_is_found_behind_many_pieces),
        TEST(test_future_timestamps_make_no_piece_recent),
        TEST(test_a_retry_is_found_after_the_default_is_turned_off),
        TEST(test_a_restarted_node_takes_new_producers_without_the_bucket),
        TEST(test_the_lag_of_an_offset_in_the_bucket),
        TEST(test_a_node_ends_while_it_searches_a_block_for_the_lag),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
