/* Kafka's data APIs on one node with two data shards. */
#include "base/mem_cache.h"
#include "node/core/context.h"
#include "node/node_struct.h"
#include "node/test/node_world_kafka.h"

#include <string.h>

enum { PARTITIONS = 3, ALLOCATIONS_MAX = 19 };

static struct node_world *world;
static struct node_conn *conn;
static struct stele_uuid topic_id;

static void begin(uint64_t seed)
{
    world = node_world_new(seed, 2);
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, STELE_SHARD_DATA), "t", PARTITIONS, &topic_id));
    conn = node_world_connect(world, STELE_SHARD_DATA);
}

static void end(void)
{
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static void send_shape(struct node_conn *from, int version, const char *topic, int32_t partition, int16_t acks,
                       const struct node_shape *shape)
{
    struct stele_buf *batch = node_world_batch(world, shape, 0);
    struct kafka_produce_request_partition_data data = {partition, {.at = batch->bytes, .count = batch->count}};
    struct kafka_produce_request_topic_data topics = {topic, &data, 1};
    union kafka_request request = {
        .produce = {.acks = acks, .timeout_ms = 1000, .topic_data = &topics, .topic_data_count = 1}};
    node_kafka_send(from, KAFKA_PRODUCE, version, &request);
    stele_buf_unref(batch);
}

static void send_produce(struct node_conn *from, int version, const char *topic, int32_t partition, int16_t acks,
                         enum stele_codec codec)
{
    send_shape(from, version, topic, partition, acks,
               &(struct node_shape){.count = 2, .value_bytes = 20, .codec = codec});
}

static struct kafka_produce_response_partition_responses take_produce(struct node_conn *from, int version)
{
    union kafka_response response;
    assert_true(node_kafka_poll(from, KAFKA_PRODUCE, version, &response));
    return response.produce.responses[0].partition_responses[0];
}

static void produce(int32_t partition)
{
    struct node_conn *producer = node_world_connect(world, STELE_SHARD_DATA);
    send_produce(producer, 9, "t", partition, -1, STELE_CODEC_NONE);
    assert_ok(take_produce(producer, 9).error_code);
    node_conn_drop(producer);
}

/* Partitions `first` to `end` - 1 at `offset`. */
static union kafka_request fetch_of(int32_t session_id, int32_t epoch, int32_t first, int32_t end, int64_t offset)
{
    union kafka_request request;
    stele_kafka_defaults(KAFKA_TYPE_FETCH_REQUEST, &request);
    request.fetch.session_id = session_id;
    request.fetch.session_epoch = epoch;
    assert_true(KAFKA_ARRAY(&world->arena, request.fetch.topics, 1));
    struct kafka_fetch_request_topics *topic = request.fetch.topics;
    topic->topic = "t";
    topic->topic_id = topic_id;
    assert_true(KAFKA_ARRAY(&world->arena, topic->partitions, (size_t)(end - first)));
    for (int32_t i = 0; i < end - first; i++) {
        topic->partitions[i].partition = first + i;
        topic->partitions[i].fetch_offset = offset;
        topic->partitions[i].partition_max_bytes = 1 << 20;
    }
    return request;
}

static struct kafka_fetch_response fetch(int version, union kafka_request request)
{
    return node_kafka_call(conn, KAFKA_FETCH, version, &request).fetch;
}

static void test_a_newer_api_versions_gets_the_range_in_version_0(void **state)
{
    (void)state;
    uint8_t bytes[32];
    union kafka_response response;
    begin(1);
    conn->sent_id = 1;
    node_conn_bytes(conn, bytes, stele_test_hex("0000000c0012006300000001ffff0000", bytes, sizeof(bytes)));
    assert_true(node_kafka_poll(conn, KAFKA_API_VERSIONS, 0, &response));
    assert_int_equal(response.api_versions.error_code, STELE_UNSUPPORTED_VERSION);
    assert_int_equal(response.api_versions.api_keys_count, 1);
    int version = response.api_versions.api_keys[0].max_version;
    response = node_kafka_call(conn, KAFKA_API_VERSIONS, version, &(union kafka_request){.api_versions = {"a", "1"}});
    assert_ok(response.api_versions.error_code);
    assert_int_equal(response.api_versions.api_keys[0].min_version, 0);
    end();
}

static void test_every_version_produces_and_fetches(void **state)
{
    (void)state;
    int64_t end_offset = 0;
    begin(2);
    for (int version = 3; version <= stele_kafka_api(KAFKA_PRODUCE)->version_max; version++)
        send_produce(conn, version, "t", 1, 1, STELE_CODEC_NONE); /* pipelined */
    for (int version = 3; version <= stele_kafka_api(KAFKA_PRODUCE)->version_max; version++, end_offset += 2)
        assert_int_equal(take_produce(conn, version).base_offset, end_offset);
    for (int version = 4; version <= stele_kafka_api(KAFKA_FETCH)->version_max; version++) {
        struct kafka_fetch_response_responses topic = fetch(version, fetch_of(0, -1, 0, PARTITIONS, 0)).responses[0];
        struct stele_batch_header header;
        const struct kafka_records *records = &topic.partitions[1].records;
        assert_int_equal(topic.partitions_count, PARTITIONS);
        assert_non_null(topic.partitions[0].records.at); /* librdkafka refuses null */
        assert_int_equal(topic.partitions[1].high_watermark, end_offset);
        assert_ok(stele_batch_check(records->at, (size_t)stele_batch_size(records->at), &header));
    }
    end();
}

static void test_errors_are_per_partition(void **state)
{
    (void)state;
    begin(3);
    send_produce(conn, 9, "missing", 0, 1, STELE_CODEC_NONE);
    assert_int_equal(take_produce(conn, 9).error_code, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    send_produce(conn, 9, "t\300\200x", 0, 1, STELE_CODEC_NONE);
    assert_int_equal(take_produce(conn, 9).error_code, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    send_produce(conn, 9, "t", PARTITIONS, 1, STELE_CODEC_NONE);
    assert_int_equal(take_produce(conn, 9).error_code, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    send_produce(conn, 9, "t", 0, 2, STELE_CODEC_NONE);
    assert_int_equal(take_produce(conn, 9).error_code, STELE_INVALID_REQUIRED_ACKS);
    send_produce(conn, 6, "t", 0, 1, STELE_CODEC_ZSTD);
    assert_int_equal(take_produce(conn, 6).error_code, STELE_UNSUPPORTED_COMPRESSION_TYPE);
    assert_int_equal(fetch(12, fetch_of(0, -1, 0, 1, 0)).responses->partitions->high_watermark, 0);
    assert_int_equal(fetch(12, fetch_of(0, -1, 0, 1, 1)).responses->partitions->error_code, STELE_OFFSET_OUT_OF_RANGE);
    topic_id = stele_metadata_topic_id();
    assert_int_equal(fetch(13, fetch_of(0, -1, 0, 1, 0)).responses->partitions->error_code, STELE_UNKNOWN_TOPIC_ID);
    end();
}

static void test_a_refused_batch_names_its_invalid_records(void **state)
{
    (void)state;
    begin(3);
    struct kafka_create_topics_request_configs config = {"cleanup.policy", "compact"};
    struct kafka_create_topics_request_topics topic = {
        .name = "c", .num_partitions = 1, .replication_factor = 1, .configs = &config, .configs_count = 1};
    union kafka_request request = {.create_topics = {.topics = &topic, .topics_count = 1}};
    assert_ok(node_kafka_call(conn, KAFKA_CREATE_TOPICS, 7, &request).create_topics.topics[0].error_code);

    struct stele_batch_builder *builder = stele_batch_builder_new(
        &world->own.mem, &(struct stele_batch_options){.producer_id = -1, .producer_epoch = -1, .base_sequence = -1});
    struct stele_buf *batch = NULL;
    for (int i = 0; i < 100; i++)
        assert_ok(stele_batch_builder_add(builder, &(struct stele_record_in){.key = i % 2 == 0 ? "" : NULL}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    struct kafka_produce_request_partition_data data = {0, {.at = batch->bytes, .count = batch->count}};
    struct kafka_produce_request_topic_data topics[] = {{"t", &data, 1}, {"c", &data, 1}};
    request.produce = (struct kafka_produce_request){.acks = 1, .topic_data = topics, .topic_data_count = 2};
    struct kafka_produce_response response = node_kafka_call(conn, KAFKA_PRODUCE, 9, &request).produce;
    assert_int_equal(response.responses[0].partition_responses->record_errors_count, 0);
    const struct kafka_produce_response_partition_responses *refused = response.responses[1].partition_responses;
    assert_int_equal(refused->error_code, STELE_INVALID_RECORD);
    assert_int_equal(refused->record_errors_count, 32);
    for (int i = 0; i < 32; i++)
        assert_int_equal(refused->record_errors[i].batch_index, 2 * i + 1);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
    end();
}

static void test_acks_0_has_no_response_and_closes_on_an_error(void **state)
{
    (void)state;
    begin(4);
    send_produce(conn, 9, "t", 0, 0, STELE_CODEC_NONE);
    assert_int_equal(fetch(12, fetch_of(0, -1, 0, 1, 0)).responses->partitions->high_watermark, 2);
    send_produce(conn, 9, "missing", 0, 0, STELE_CODEC_NONE);
    node_world_run(world);
    assert_true(conn->is_closed);
    assert_int_equal(conn->out_count, 0);
    end();
}

static void test_a_fetch_session_sends_only_news(void **state)
{
    (void)state;
    for (int version = 12; version <= 13; version++) {
        union kafka_response response;
        begin(5);
        int32_t id = fetch(version, fetch_of(0, 0, 0, PARTITIONS, 0)).session_id;
        assert_int_not_equal(id, 0);
        assert_int_equal(fetch(version, fetch_of(id, 1, 0, 0, 0)).responses_count, 0);

        union kafka_request waiting = fetch_of(id, 2, 0, 0, 0);
        waiting.fetch.max_wait_ms = 500;
        waiting.fetch.min_bytes = 1;
        node_kafka_send(conn, KAFKA_FETCH, version, &waiting);
        assert_false(node_kafka_poll(conn, KAFKA_FETCH, version, &response));
        produce(0);
        assert_true(node_kafka_poll(conn, KAFKA_FETCH, version, &response));
        assert_int_equal(response.fetch.responses->partitions_count, 1);

        produce(2); /* partition 0 had its turn */
        struct kafka_fetch_response_responses topic = fetch(version, fetch_of(id, 3, 0, 0, 0)).responses[0];
        assert_int_equal(topic.partitions_count, 2);
        assert_int_equal(topic.partitions[0].partition_index, 2);

        union kafka_request forgetting = fetch_of(id, 4, 0, 1, 2);
        struct kafka_fetch_request_forgotten_topics_data forgotten = {"t", topic_id, &(int32_t){2}, 1};
        forgetting.fetch.forgotten_topics_data = &forgotten;
        forgetting.fetch.forgotten_topics_data_count = 1;
        assert_int_equal(fetch(version, forgetting).responses_count, 0);

        assert_int_equal(fetch(version, fetch_of(id, 4, 0, 0, 0)).error_code, STELE_INVALID_FETCH_SESSION_EPOCH);
        assert_int_equal(fetch(25 - version, fetch_of(id, 5, 0, 0, 0)).error_code, 106);
        assert_int_equal(fetch(version, fetch_of(id, -1, 0, 1, 0)).session_id, 0);
        assert_int_equal(fetch(version, fetch_of(id, 5, 0, 0, 0)).error_code, STELE_FETCH_SESSION_ID_NOT_FOUND);
        end();
    }
}

static int64_t queued_operations(void)
{
    int64_t count = 0;
    for (int i = 0; i < world->shard_count; i++) {
        for (int k = 0; k < STELE_METRIC_BUCKETS; k++)
            count += world->shards[i].metrics.request_queue.buckets[k];
    }
    return count;
}

static void test_a_fetch_session_follows_a_name_to_a_new_topic(void **state)
{
    enum { VERSION = 12 };
    struct stele_request deletion = {.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = "t"};
    struct node_answer answer;
    (void)state;
    begin(6);
    struct node_conn *admin = node_world_greet(world, STELE_SHARD_DATA);
    const int32_t id = fetch(VERSION, fetch_of(0, 0, 0, PARTITIONS, 0)).session_id;
    for (int32_t epoch = 1; epoch < 13; epoch += 3) {
        (void)node_conn_send(admin, &deletion, NULL, 0);
        node_conn_take(admin, &answer);
        assert_ok(node_conn_create_topic(admin, "t", PARTITIONS, &topic_id));
        (void)fetch(VERSION, fetch_of(id, epoch, 0, 0, 0));
        const int64_t before = queued_operations();
        assert_int_equal(fetch(VERSION, fetch_of(id, epoch + 1, 0, 0, 0)).responses_count, 0);
        produce(1);
        const struct kafka_fetch_response response = fetch(VERSION, fetch_of(id, epoch + 2, 0, 0, 0));
        assert_int_equal(queued_operations() - before, 2); /* the produce, and one read */
        assert_string_equal(response.responses->topic, "t");
        assert_int_equal(response.responses->partitions_count, 1);
        assert_int_not_equal(response.responses->partitions->records.count, 0);
    }
    end();
}

static void test_metadata_by_name_and_id(void **state)
{
    (void)state;
    begin(6);
    struct kafka_metadata_request_topics names[] = {{.name = "new"}, {.name = "bad name"}};
    struct kafka_metadata_request_topics ids[] = {{.topic_id = topic_id}, {.topic_id = {.bytes = {9}}}};
    union kafka_request request = {.metadata = {.topics = names, .topics_count = 2}};
    struct kafka_metadata_response response = node_kafka_call(conn, KAFKA_METADATA, 12, &request).metadata;
    assert_int_equal(response.topics[0].error_code, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(response.topics[1].error_code, STELE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(response.controller_id, response.brokers[0].node_id);
    assert_ok(node_kafka_call(conn, KAFKA_METADATA, 3, &request).metadata.topics[0].error_code); /* it creates */

    request.metadata.topics = ids;
    response = node_kafka_call(conn, KAFKA_METADATA, 12, &request).metadata;
    assert_string_equal(response.topics[0].name, "t");
    assert_int_equal(response.topics[1].error_code, STELE_UNKNOWN_TOPIC_ID);
    request.metadata.topics_count = 0;
    assert_int_equal(node_kafka_call(conn, KAFKA_METADATA, 0, &request).metadata.topics_count, 2);
    assert_int_equal(node_kafka_call(conn, KAFKA_METADATA, 1, &request).metadata.topics_count, 0);
    end();
}

static void test_offsets_by_time_and_epoch(void **state)
{
    (void)state;
    begin(7);
    produce(0);
    struct kafka_list_offsets_request_partitions times[] = {{0, -1, -1}, {0, -1, -4}, {0, -1, -5}, {0, -1, INT64_MAX}};
    struct kafka_list_offsets_request_topics by_time = {"t", times, 4};
    union kafka_request request = {.list_offsets = {.replica_id = -1, .topics = &by_time, .topics_count = 1}};
    const struct kafka_list_offsets_response_partitions *found =
        node_kafka_call(conn, KAFKA_LIST_OFFSETS, 8, &request).list_offsets.topics->partitions;
    assert_int_equal(found[0].offset, 2);
    assert_int_equal(found[1].offset, 0);
    assert_int_equal(found[2].error_code, STELE_UNSUPPORTED_VERSION);
    assert_int_equal(found[3].offset, -1);

    int32_t epoch = found[0].leader_epoch;
    times[3].timestamp = STELE_TIME_EARLIEST_PENDING;
    found = node_kafka_call(conn, KAFKA_LIST_OFFSETS, 10, &request).list_offsets.topics->partitions;
    assert_true(found[2].error_code == 0 && found[2].offset == -1); /* nothing is tiered */
    assert_int_equal(found[3].error_code, STELE_UNSUPPORTED_VERSION);
    found = node_kafka_call(conn, KAFKA_LIST_OFFSETS, 11, &request).list_offsets.topics->partitions;
    assert_true(found[3].error_code == 0 && found[3].offset == -1);

    struct kafka_offset_for_leader_epoch_request_partitions epochs[] = {
        {0, -1, epoch}, {0, -1, epoch + 1}, {0, epoch + 1, epoch}};
    struct kafka_offset_for_leader_epoch_request_topics by_epoch = {"t", epochs, 3};
    request = (union kafka_request){.offset_for_leader_epoch = {.topics = &by_epoch, .topics_count = 1}};
    const struct kafka_offset_for_leader_epoch_response_partitions *ends =
        node_kafka_call(conn, KAFKA_OFFSET_FOR_LEADER_EPOCH, 4, &request).offset_for_leader_epoch.topics->partitions;
    assert_int_equal(ends[0].end_offset, 2);
    assert_int_equal(ends[1].end_offset, -1);
    assert_ok(ends[1].error_code);
    assert_int_equal(ends[2].error_code, STELE_UNKNOWN_LEADER_EPOCH);
    end();
}

static void test_a_malformed_request_closes_only_its_connection(void **state)
{
    (void)state;
    static const char *const rows[] = {"0000000e0003000100000002ffff7fffffff", "0000000400030001", "7fffffff00030001",
                                       "0000000a0003006300000002ffff"};
    begin(8);
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        uint8_t bytes[32];
        struct node_conn *bad = node_world_connect(world, STELE_SHARD_DATA);
        send_produce(bad, 9, "t", 0, 1, STELE_CODEC_NONE);
        node_conn_bytes(bad, bytes, stele_test_hex(rows[i], bytes, sizeof(bytes)));
        assert_int_equal(take_produce(bad, 9).base_offset, 2 * i);
        assert_true(bad->is_closed);
    }
    end();
}

static void send_traffic(void)
{
    union kafka_request waiting = fetch_of(0, 0, 0, PARTITIONS, 0);
    struct kafka_metadata_request_topics name = {.name = "new"};
    struct node_conn *producer = node_world_connect(world, STELE_SHARD_DATA + 1);
    waiting.fetch.max_wait_ms = 500;
    waiting.fetch.min_bytes = 1;
    node_kafka_send(conn, KAFKA_FETCH, 12, &waiting);
    send_produce(producer, 9, "t", 0, -1, STELE_CODEC_NONE);
    node_kafka_send(producer, KAFKA_METADATA, 3,
                    &(union kafka_request){.metadata = {.topics = &name, .topics_count = 1}});
    node_kafka_send(producer, KAFKA_INIT_PRODUCER_ID, 4,
                    &(union kafka_request){.init_producer_id = {.producer_id = -1}});
}

/* The world fails the test if memory or files are left. */
static void test_a_crash_a_closed_connection_or_no_memory_at_any_step(void **state)
{
    (void)state;
    for (int n = 1; n <= 150; n++) {
        begin((uint64_t)n);
        send_traffic();
        for (int i = 0; i < n / 2 && node_world_step(world); i++)
            continue;
        if (n % 2 == 0) {
            node_world_crash(world, SIM_DISK_KILL);
            node_world_start(world);
        } else {
            node_conn_drop(conn);
        }
        node_world_run(world);
        conn = node_world_connect(world, STELE_SHARD_DATA);
        send_traffic();
        stele_test_mem_fail(&world->mem, n, false);
        node_world_pass(world, 1000);
        stele_test_mem_fail(&world->mem, 0, false);
        produce(1);
        end();
    }
}

/* Produces to partition 0 on a new `conn` while the n-th allocation fails. A refusal must not be REQUEST_TIMED_OUT,
 * which librdkafka takes to mean that the batch may be stored. */
static bool is_refused_without_allocation(int64_t n)
{
    union kafka_response response;
    conn = node_world_connect(world, STELE_SHARD_DATA);
    send_produce(conn, 9, "t", 0, -1, STELE_CODEC_GZIP);
    stele_test_mem_fail(&world->mem, n, false);
    const bool has_response = node_kafka_poll(conn, KAFKA_PRODUCE, 9, &response);
    stele_test_mem_fail(&world->mem, 0, false);
    if (!has_response || response.produce.responses[0].partition_responses[0].error_code == 0)
        return false;
    assert_int_equal(response.produce.responses[0].partition_responses[0].error_code, STELE_KAFKA_STORAGE_ERROR);
    return true;
}

static void test_a_batch_refused_for_a_shortage_is_reported_as_not_stored(void **state)
{
    (void)state;
    int refusals = 0;
    begin(1);
    for (int64_t n = 1; n <= ALLOCATIONS_MAX; n++)
        refusals += is_refused_without_allocation(n);
    assert_true(refusals > 0);
    end();
}

static int16_t produce_sequence(int32_t partition, int32_t sequence)
{
    send_shape(conn, 9, "t", partition, -1,
               &(struct node_shape){.count = 1, .value_bytes = 20, .producer_id = 7, .sequence = sequence});
    return take_produce(conn, 9).error_code;
}

static void test_batches_behind_a_refused_one_get_its_error(void **state)
{
    (void)state;
    begin(1);
    assert_ok(produce_sequence(0, 0));
    assert_ok(produce_sequence(1, 0));
    for (int64_t n = 1; !is_refused_without_allocation(n); n++)
        assert_in_range(n, 1, ALLOCATIONS_MAX);
    node_world_pass(world, 900);
    assert_int_equal(produce_sequence(1, 2), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(produce_sequence(0, 2), STELE_KAFKA_STORAGE_ERROR);
    node_world_pass(world, 200);
    assert_int_equal(produce_sequence(0, 2), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_ok(produce_sequence(0, 1));
    end();
}

static struct stele_mem_cache caches[NODE_WORLD_SHARDS_MAX];

static struct stele_mem_cache *shard_cache(struct stele_mem *mem)
{
    (void)mem;
    return world->poster < world->shard_count ? &caches[world->poster] : NULL;
}

/* On the connection's shard and on the other one. Once warm, every call of the allocator would fail. */
static void test_a_produce_allocates_nothing_once_warm(void **state)
{
    (void)state;
    enum { WARM = 3, ROUNDS = 30 };
    begin(1);
    world->mem.mem.thread_cache = shard_cache;
    for (int i = 0; i < world->shard_count; i++)
        stele_mem_cache_trim(&world->mem.mem, &caches[i], world->shard_count);
    for (int32_t round = 0; round < ROUNDS; round++) {
        if (round == WARM)
            stele_test_mem_fail(&world->mem, 1, true);
        for (int32_t partition = 0; partition < PARTITIONS; partition++)
            assert_ok(produce_sequence(partition, round));
    }
    assert_false(world->mem.has_failed);
    stele_test_mem_fail(&world->mem, 0, false);
    for (int i = 0; i < world->shard_count; i++)
        stele_mem_cache_clear(&world->mem.mem, &caches[i]);
    end();
}

static struct node_conn *after_api_versions(void)
{
    struct node_conn *fresh = node_world_connect(world, STELE_SHARD_DATA);
    assert_ok(node_kafka_call(fresh, KAFKA_API_VERSIONS, 0, &(union kafka_request){0}).api_versions.error_code);
    return fresh;
}

/* franz-go fails its records if a connection is closed in order before a response that follows ApiVersions. */
static void test_a_new_connection_is_reset_unless_it_is_refused(void **state)
{
    (void)state;
    begin(1);
    struct node_conn *greeted = after_api_versions(), *served = after_api_versions(), *refused = after_api_versions();
    (void)node_kafka_call(served, KAFKA_METADATA, 12, &(union kafka_request){0});
    send_produce(refused, 9, "t", 0, -1, STELE_CODEC_NONE);
    refused->in[refused->in_at + 7] = 99; /* the version */
    node_world_run(world);
    assert_true(refused->is_closed && refused->ends_in_order);

    struct node_conn *early = node_world_connect(world, STELE_SHARD_DATA);
    world->node->context.is_ready = false;
    node_kafka_send(early, KAFKA_METADATA, 12, &(union kafka_request){0});
    node_world_run(world);
    world->node->context.is_ready = true;
    assert_true(early->is_closed && !early->ends_in_order && early->out_count == 0);

    stele_session_stop(conn->arg);
    stele_session_stop(greeted->arg);
    stele_session_stop(served->arg);
    assert_true(conn->is_closed && !conn->ends_in_order);
    assert_true(greeted->is_closed && !greeted->ends_in_order);
    assert_true(served->is_closed && served->ends_in_order);
    end();
}

/* kafka-python 2.0 fails unless it has read the response to its version probe before the reset. */
static void test_a_version_probe_is_reset_only_after_its_response(void **state)
{
    (void)state;
    begin(1);
    struct node_conn *modern = node_world_connect(world, STELE_SHARD_DATA);
    world->node->context.is_ready = false;
    node_kafka_send(modern, KAFKA_API_VERSIONS, 2, &(union kafka_request){0});
    struct node_conn *probe = after_api_versions(), *stopped = after_api_versions();
    world->node->context.is_ready = true;
    assert_true(modern->is_closed && modern->out_count == 0);

    for (int i = 0; i < 2; i++) {
        node_kafka_send(probe, KAFKA_METADATA, 1, &(union kafka_request){0});
        node_kafka_send(stopped, KAFKA_METADATA, 1, &(union kafka_request){0});
    }
    node_world_pass(world, 100);
    assert_false(probe->is_closed || stopped->is_closed);
    stele_session_stop(stopped->arg);
    node_world_pass(world, 200);
    assert_true(stopped->is_closed && !stopped->ends_in_order);
    assert_true(probe->is_closed && !probe->ends_in_order && probe->out_count == 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_produce_allocates_nothing_once_warm),
        cmocka_unit_test(test_a_new_connection_is_reset_unless_it_is_refused),
        cmocka_unit_test(test_a_version_probe_is_reset_only_after_its_response),
        cmocka_unit_test(test_a_newer_api_versions_gets_the_range_in_version_0),
        cmocka_unit_test(test_every_version_produces_and_fetches),
        cmocka_unit_test(test_errors_are_per_partition),
        cmocka_unit_test(test_a_batch_refused_for_a_shortage_is_reported_as_not_stored),
        cmocka_unit_test(test_batches_behind_a_refused_one_get_its_error),
        cmocka_unit_test(test_a_refused_batch_names_its_invalid_records),
        cmocka_unit_test(test_acks_0_has_no_response_and_closes_on_an_error),
        cmocka_unit_test(test_a_fetch_session_sends_only_news),
        cmocka_unit_test(test_a_fetch_session_follows_a_name_to_a_new_topic),
        cmocka_unit_test(test_metadata_by_name_and_id),
        cmocka_unit_test(test_offsets_by_time_and_epoch),
        cmocka_unit_test(test_a_malformed_request_closes_only_its_connection),
        cmocka_unit_test(test_a_crash_a_closed_connection_or_no_memory_at_any_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
