/* Share groups on one node with two data shards: sessions, windows, their writes, and dead letters. */
#include "coordinator/share/letter_fault.h"
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/test/access_world.h"
#include "node/test/node_world_kafka.h"
#include "proto/record_batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LOCK_MS = 2000, LONG_MS = 60000 };

struct worker {
    struct node_conn *conn;
    const char *id;
    int32_t epoch, partition_count;
    const char *group_id;
};

static struct node_world *world;
static struct node_conn *admin;
static struct stele_uuid topic_id;
static struct node_answer answer;

#define ASK(conn, API, stem, ...)                                                                                      \
    access_ask((conn), (struct stele_request){.header.api = STELE_API_##API, .body.stem = {__VA_ARGS__}}).body.stem
#define CALL(conn, stem, key, version, ...)                                                                            \
    node_kafka_call((conn), KAFKA_##key, (version), &(union kafka_request){.stem = {__VA_ARGS__}}).stem

static void start(void)
{
    node_world_start(world);
    node_world_pass(world, 100);
    admin = node_world_greet(world, STELE_SHARD_DATA);
}

static enum stele_err set_start(int32_t partition, int64_t offset)
{
    const struct stele_offset_commit_response response =
        ASK(admin, OFFSET_COMMIT, offset_commit, .group_id = "g", .member_epoch = -1, .is_share = true,
            ONE(partitions, partition_count, commit_partition, .topic = "t", .partition = partition, .offset = offset));
    return response.err != STELE_OK ? response.err : response.results[0].err;
}

/* The group "g" starts at offset 0 of the first partition of "t". A write is committed only when a job has synced it.
 */
static void begin_with(uint64_t seed)
{
    world = node_world_new(seed, 2);
    node_world_set(world, "offsets.topic.num.partitions", "1");
    node_world_set(world, "transaction.state.log.num.partitions", "1");
    node_world_set(world, "log.flush.before.ack", "true");
    node_world_set(world, "group.share.record.lock.duration.ms", "2000");
    node_world_set(world, "group.share.delivery.count.limit", "2");
    start();
    assert_ok(node_conn_create_topic(admin, "t", 2, &topic_id));
    assert_ok(ASK(admin, FIND_COORDINATOR, find_coordinator, .group_id = "g").err);
    node_world_pass(world, 100);
    assert_ok(set_start(0, 0));
}

static int begin(void **state)
{
    (void)state;
    begin_with(1);
    assert_ok(set_start(1, 0));
    return 0;
}

static int end(void **state)
{
    (void)state;
    world->holds_jobs = false;
    assert_ok(node_world_stop(world));
    node_world_free(world);
    return 0;
}

static void put(int32_t partition, int count)
{
    const struct node_entry *entry =
        node_conn_put(admin, &topic_id, partition, &(struct node_shape){.count = count, .value_bytes = 16, .acks = -1});
    node_world_run(world);
    node_conn_take(admin, &answer);
    assert_ptr_equal(node_world_enter(world, admin, &answer), entry);
    assert_ok(entry->err);
}

static void configure(enum stele_subject_kind kind, const char *subject, const char *name, const char *value)
{
    assert_ok(ASK(admin, ALTER_SETTINGS, alter_settings, .kind = kind, .subject = subject,
                  ONE(settings, setting_count, altered_setting, name, value))
                  .err);
}

static struct worker worker_of(const char *id)
{
    return (struct worker){node_world_greet(world, STELE_SHARD_DATA + id[0] % 2), id, 0, 1, "g"};
}

static void send_fetch(struct worker *worker, int32_t max_records, int32_t max_wait_ms)
{
    const struct stele_share_partition partitions[] = {{.topic_id = topic_id}, {.topic_id = topic_id, .partition = 1}};
    struct stele_request request = {.header.api = STELE_API_SHARE_FETCH,
                                    .body.share_fetch = {.group_id = worker->group_id,
                                                         .member_id = worker->id,
                                                         .session_epoch = worker->epoch++,
                                                         .max_wait_ms = max_wait_ms,
                                                         .max_bytes = 1 << 20,
                                                         .max_records = max_records,
                                                         .is_record_limit = true,
                                                         .partitions = partitions,
                                                         .partition_count = (size_t)worker->partition_count}};
    (void)node_conn_send(worker->conn, &request, NULL, 0);
}

static const struct stele_share_result *take_fetch(struct worker *worker)
{
    node_conn_take(worker->conn, &answer);
    assert_ok(answer.response.body.share_fetch.err);
    return answer.response.body.share_fetch.results;
}

static const struct stele_share_result *fetch(struct worker *worker, int32_t max_records)
{
    send_fetch(worker, max_records, 0);
    return take_fetch(worker);
}

static void send_ack(struct worker *worker, int64_t first, int64_t last, uint8_t type)
{
    const struct stele_share_partition partition = {topic_id, 0, &(struct stele_share_ack){first, last, &type, 1, 0},
                                                    1};
    struct stele_request request = {
        .header.api = STELE_API_SHARE_ACKNOWLEDGE,
        .body.share_acknowledge = {worker->group_id, worker->id, worker->epoch++, &partition, 1}};
    (void)node_conn_send(worker->conn, &request, NULL, 0);
}

static enum stele_err take_ack(struct worker *worker)
{
    node_conn_take(worker->conn, &answer);
    const struct stele_share_acknowledge_response *response = &answer.response.body.share_acknowledge;
    return response->err != STELE_OK ? response->err : response->results[0].err;
}

static enum stele_err ack(struct worker *worker, int64_t first, int64_t last, uint8_t type)
{
    send_ack(worker, first, last, type);
    return take_ack(worker);
}

static bool has_response(const struct worker *worker)
{
    node_world_run(world);
    return worker->conn->out_count > 0;
}

#define assert_acquired(result, first, last, count)                                                                    \
    do {                                                                                                               \
        const struct stele_share_result *got = (result);                                                               \
        assert_ok(got->err);                                                                                           \
        assert_int_equal(got->acquired_count, 1);                                                                      \
        assert_int_equal(got->acquired->first_offset, first);                                                          \
        assert_int_equal(got->acquired->last_offset, last);                                                            \
        assert_int_equal(got->acquired->delivery_count, count);                                                        \
    } while (false)

static struct stele_group_offset describe(void)
{
    const struct stele_describe_group_response group = ASK(admin, DESCRIBE_GROUP, describe_group, "g", true);
    assert_true(group.err == STELE_OK && group.is_share && group.offsets[0].share_count == 1);
    return group.offsets[0];
}

static void test_workers_share_a_partition_and_accepts_survive_a_crash(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    put(0, 6);
    put(0, 4);
    assert_acquired(fetch(&a, 4), 0, 3, 1);
    assert_acquired(fetch(&b, 100), 4, 9, 1);
    assert_int_equal(answer.records_bytes, answer.response.body.share_fetch.results->records_bytes);
    assert_int_equal(ack(&b, 0, 0, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_ok(ack(&b, 4, 9, STELE_SHARE_ACCEPT));
    const struct stele_group_offset offset = describe();
    assert_int_equal(offset.lag_records, 4);
    assert_int_equal(offset.shares->acquired_records, 4);
    assert_string_equal(offset.shares->start_holder, "a");
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    a = worker_of("a");
    assert_acquired(fetch(&a, 100), 0, 3, 1);
    assert_ok(ack(&a, 0, 3, STELE_SHARE_ACCEPT));
    assert_int_equal(describe().offset, 10);
}

static void test_a_waiting_fetch_gets_new_released_and_expired_records(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    send_fetch(&a, 1, LONG_MS);
    assert_false(has_response(&a));
    put(0, 2);
    assert_acquired(take_fetch(&a), 0, 0, 1);
    assert_acquired(fetch(&b, 1), 1, 1, 1);
    send_fetch(&b, 1, LONG_MS);
    assert_false(has_response(&b));
    node_conn_drop(a.conn);
    assert_acquired(take_fetch(&b), 0, 0, 2);
    send_fetch(&b, 1, LONG_MS);
    node_world_pass(world, LOCK_MS + 10);
    assert_acquired(take_fetch(&b), 1, 1, 2);
    assert_int_equal(describe().offset, 1); /* the first has reached the delivery limit */
    send_fetch(&b, 1, LONG_MS);
    send_ack(&b, 1, 1, STELE_SHARE_ACCEPT);
    assert_int_equal(take_fetch(&b)->acquired_count, 0);
    assert_ok(take_ack(&b));
    node_conn_drop(b.conn);
    node_world_run(world);
    assert_int_equal(stele_budget_used(&world->mem.mem, STELE_BUDGET_SHARES), 0);
}

static void test_responses_wait_for_a_write_that_began_after_their_request(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    put(0, 3);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_acquired(fetch(&b, 1), 1, 1, 1);
    assert_ok(ack(&b, 1, 1, STELE_SHARE_ACCEPT));
    world->holds_jobs = true;
    send_ack(&a, 0, 0, STELE_SHARE_ACCEPT);
    assert_false(has_response(&a));
    send_fetch(&b, 1, 0);
    assert_false(has_response(&b));
    node_world_pass(world, LOCK_MS + 10);
    while (a.conn->out_count == 0) { /* one job at a time, and all that follows from it */
        world->holds_jobs = false;
        assert_true(node_world_step(world));
        world->holds_jobs = true;
        node_world_run(world);
    }
    assert_false(has_response(&b));
    world->holds_jobs = false;
    assert_ok(take_ack(&a));
    assert_acquired(take_fetch(&b), 2, 2, 1);
    assert_ok(ack(&b, 2, 2, STELE_SHARE_ACCEPT)); /* its lock began with the response */
}

static void test_a_new_session_notices_that_the_offset_was_set(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    put(0, 2);
    assert_acquired(fetch(&a, 2), 0, 1, 1);
    assert_ok(ack(&a, 0, 1, STELE_SHARE_ACCEPT));
    assert_ok(set_start(0, 1));
    send_fetch(&b, 2, LONG_MS);
    assert_int_equal(take_fetch(&b)->err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_acquired(fetch(&b, 2), 1, 1, 1);
    assert_ok(ack(&b, 1, 1, STELE_SHARE_ACCEPT));
    assert_ok(set_start(0, 0));
    node_world_pass(world, 6000); /* and so does one that was silent */
    send_fetch(&b, 2, LONG_MS);
    assert_int_equal(take_fetch(&b)->err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_acquired(fetch(&b, 2), 0, 1, 1);
}

static void test_records_that_a_closed_session_still_held_keep_their_deliveries(void **state)
{
    (void)state;
    put(0, 4);
    for (int i = 0; i < 4; i++) {
        struct worker a = worker_of("a");
        assert_acquired(fetch(&a, 10), i, 3, 1);
        a.epoch = STELE_SHARE_SESSION_CLOSE;
        assert_ok(ack(&a, i, i, STELE_SHARE_ACCEPT));
    }
}

static void test_waiting_workers_cause_no_write(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put(0, 1);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_ok(ack(&a, 0, 0, STELE_SHARE_ACCEPT));
    const int64_t written_ms = describe().commit_time_ms;
    for (int i = 0; i < 3; i++) {
        send_fetch(&a, 1, 8000);
        node_world_pass(world, 8010);
        assert_int_equal(take_fetch(&a)->acquired_count, 0);
    }
    assert_int_equal(describe().commit_time_ms, written_ms);
}

/* "a" holds the first half of a full window, and "b" the rest. */
static void block_window(struct worker *a, struct worker *b)
{
    configure(STELE_SUBJECT_GROUP, "g", "share.record.lock.duration.ms", "60000");
    configure(STELE_SUBJECT_GROUP, "g", "share.partition.max.record.locks", "100");
    put(0, 200);
    assert_acquired(fetch(a, 50), 0, 49, 1);
    assert_acquired(fetch(b, 50), 50, 99, 1);
}

static void test_a_fetch_that_holds_back_the_acknowledgements_of_a_full_window_ends_early(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    block_window(&a, &b);
    send_fetch(&b, 50, 500);
    send_fetch(&a, 50, 500);
    assert_false(has_response(&a));
    node_world_pass(world, 5);
    assert_true(has_response(&a));
    assert_false(has_response(&b));
    assert_int_equal(take_fetch(&a)->acquired_count, 0);
    assert_ok(ack(&a, 0, 49, STELE_SHARE_ACCEPT));
    assert_acquired(take_fetch(&b), 100, 149, 1);

    assert_ok(ack(&b, 50, 99, STELE_SHARE_ACCEPT));
    assert_acquired(fetch(&a, 50), 150, 199, 1);
    assert_ok(ack(&b, 100, 149, STELE_SHARE_ACCEPT));
    send_fetch(&a, 50, 500); /* it holds the first record again, but the window has room */
    node_world_pass(world, 490);
    assert_false(has_response(&a));
}

static void test_a_record_that_waits_for_its_retry_blocks_nothing(void **state)
{
    static const uint8_t type = STELE_SHARE_RELEASE;
    const struct stele_share_partition part = {topic_id, 0, &(struct stele_share_ack){0, 0, &type, 1, 60000}, 1};
    struct worker a = worker_of("a");
    (void)state;
    put(0, 1);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_ok(ASK(a.conn, SHARE_ACKNOWLEDGE, share_acknowledge, "g", a.id, a.epoch++, &part, 1).results->err);
    node_world_pass(world, 12000);
    for (int first = 1; first < 14000; first += 1999) {
        put(0, 1999);
        assert_acquired(fetch(&a, 1999), first, first + 1998, 1);
        const struct stele_share_progress *window = describe().shares;
        assert_true(window->start_offset == 0 && window->is_full && window->start_age_ms < 1000);
        send_fetch(&a, 1, 500); /* its acknowledgements would make room */
        node_world_pass(world, 100);
        assert_true(has_response(&a));
        assert_int_equal(take_fetch(&a)->acquired_count, 0);
        assert_ok(ack(&a, first, first + 1998, STELE_SHARE_ACCEPT));
    }
}

static void test_a_slow_worker_that_fetches_ahead_gets_few_early_responses(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    int early_count = 0;
    (void)state;
    block_window(&a, &b);
    for (const int64_t end_us = world->mono_us + 2000000; world->mono_us < end_us;) {
        const int64_t sent_us = world->mono_us;
        send_fetch(&a, 50, 500);
        while (!has_response(&a))
            node_world_pass(world, 1);
        assert_int_equal(take_fetch(&a)->acquired_count, 0);
        early_count += world->mono_us - sent_us < 499000;
        assert_true(early_count <= 10);
    }
    assert_true(early_count > 1);
}

static void keep_text(void *arg, struct stele_buf *text)
{
    *(char **)arg = stele_arena_string(&world->arena, (const char *)text->bytes, text->count);
    stele_buf_unref(text);
}

static const char *measure(void)
{
    char *text = NULL;
    node_world_pass(world, 11000);
    assert_ok(stele_node_metrics(world->node, keep_text, &text));
    node_world_run(world);
    return text;
}

static void join(const struct worker *worker)
{
    const char *topic = "t";
    assert_ok(CALL(node_world_connect(world, STELE_SHARD_DATA), share_group_heartbeat, SHARE_GROUP_HEARTBEAT, 1,
                   worker->group_id, worker->id, 0, NULL, &topic, 1)
                  .error_code);
}

static void test_a_group_has_metrics(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    join(&a);
    configure(STELE_SUBJECT_GROUP, "g", "share.record.lock.duration.ms", "60000");
    put(0, 10);
    assert_acquired(fetch(&a, 8), 0, 7, 1);
    assert_ok(ack(&a, 1, 2, STELE_SHARE_RELEASE));
    assert_ok(ack(&a, 3, 3, STELE_SHARE_REJECT));
    assert_ok(ack(&a, 4, 4, STELE_SHARE_ACCEPT));
    const char *text = measure();
    assert_non_null(strstr(text, "stele_group_lag_records{group=\"g\"} 8\n"));
    assert_non_null(strstr(text, "stele_share_group_acquired_records{group=\"g\"} 4\n"));
    assert_non_null(strstr(text, "stele_share_group_retry_records{group=\"g\"} 2\n"));
    assert_non_null(strstr(text, "stele_share_group_failed_total{group=\"g\"} 1\n"));
    assert_non_null(strstr(text, "stele_share_group_dead_letters_total{group=\"g\"} 0\n"));
    assert_non_null(strstr(text, "stele_share_group_blocking_seconds{group=\"g\"} 0.000000\n"));
    assert_null(strstr(text, "stele_share_group_blocking_offset{"));
}

static void test_the_metrics_name_the_record_that_blocks_a_window(void **state)
{
    static const char age[] = "stele_share_group_blocking_seconds{group=\"g\"} ";
    struct worker a = worker_of("a");
    (void)state;
    join(&a);
    configure(STELE_SUBJECT_GROUP, "g", "share.record.lock.duration.ms", "60000");
    configure(STELE_SUBJECT_GROUP, "g", "share.partition.max.record.locks", "100");
    put(0, 200);
    assert_acquired(fetch(&a, 7), 0, 6, 1);
    assert_ok(ack(&a, 0, 6, STELE_SHARE_ACCEPT));
    assert_acquired(fetch(&a, 200), 7, 106, 1);
    const char *text = measure();
    assert_non_null(strstr(text, "stele_share_group_blocking_offset{group=\"g\",partition=\"t-0\"} 7\n"));
    assert_non_null(strstr(text, age));
    assert_in_range(strtol(strstr(text, age) + strlen(age), NULL, 10), 1, 11);
}

/* One batch, with a record for each letter. */
static void put_keys(const char *keys, int32_t value_bytes)
{
    uint8_t *value = calloc(1, (size_t)value_bytes);
    assert_non_null(value);
    const struct stele_batch_options options = {.codec = STELE_CODEC_LZ4,
                                                .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = STELE_NO_PRODUCER_ID,
                                                .producer_epoch = -1,
                                                .base_sequence = STELE_NO_SEQUENCE};
    struct stele_batch_builder *builder = stele_batch_builder_new(&world->own.mem, &options);
    struct stele_buf *batch = NULL;
    struct stele_response response;
    for (const char *key = keys; *key != 0; key++)
        assert_ok(stele_batch_builder_add(
            builder, &(struct stele_record_in){world->wall_ms, key, value, 1, value_bytes, NULL, 0}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    const struct stele_produce_partition partition = {topic_id, 0, (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 1000, .partitions = &partition, .partition_count = 1}};
    assert_true(access_try(admin, request, batch, &response));
    assert_ok(response.body.produce.results->err);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
    free(value);
}

static void enable_compaction(void)
{
    configure(STELE_SUBJECT_TOPIC, "t", "cleanup.policy", "compact");
    configure(STELE_SUBJECT_TOPIC, "t", "segment.ms", "500");
    configure(STELE_SUBJECT_TOPIC, "t", "min.cleanable.dirty.ratio", "0");
}

static void test_offsets_that_compaction_took_from_a_batch_are_not_acquired(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    enable_compaction();
    configure(STELE_SUBJECT_GROUP, "g", "share.delivery.count.limit", "1");
    put_keys("xaxxbcxyy", 1); /* the offsets 1, 4, 5, 6 and 9 stay */
    put_keys("y", 1);
    node_world_pass(world, 40000);
    assert_acquired(fetch(&a, 1), 1, 1, 1);
    assert_acquired(fetch(&b, 2), 4, 5, 1);
    const struct stele_share_result *result = fetch(&a, 100);
    assert_int_equal(result->acquired_count, 2);
    assert_true(result->acquired[0].first_offset == 6 && result->acquired[0].last_offset == 6);
    assert_true(result->acquired[1].first_offset == 9 && result->acquired[1].last_offset == 9);
    node_conn_drop(a.conn);
    node_conn_drop(b.conn);
    node_world_run(world);
    assert_int_equal(describe().offset, 10);
    assert_int_equal(describe().shares->failed_records, 5);
}

static struct stele_mem_source real_source;
static int large_allocations;                   /* on a shard */
static size_t most_shard_bytes, most_job_bytes; /* of one allocation */

static void *count_large(void *ctx, void *block, size_t bytes)
{
    size_t *most = world->poster < world->shard_count ? &most_shard_bytes : &most_job_bytes;
    *most = bytes > *most ? bytes : *most;
    large_allocations += most == &most_shard_bytes && bytes >= 250000;
    return real_source.resize(ctx, block, bytes);
}

static void watch_allocations(void)
{
    real_source = world->mem.mem.source;
    world->mem.mem.source.resize = count_large;
    most_shard_bytes = most_job_bytes = 0;
    large_allocations = 0;
}

static void test_small_fetches_unpack_a_compacted_batch_once(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    enable_compaction();
    put_keys("xaxxbcx", 200000);
    put_keys("y", 1);
    node_world_pass(world, 40000);
    watch_allocations();
    assert_acquired(fetch(&a, 1), 1, 1, 1);
    assert_true(large_allocations > 0);
    large_allocations = 0;
    for (int64_t offset = 4; offset <= 6; offset++)
        assert_acquired(fetch(&a, 1), offset, offset, 1);
    assert_int_equal(large_allocations, 0);
}

static void test_a_turn_unpacks_little(void **state)
{
    static const char *const batches[] = {"aab", "ccd", "eef", "gghij"}; /* each loses its first offset */
    struct worker a = worker_of("a");
    (void)state;
    enable_compaction();
    for (size_t i = 0; i < STELE_ARRAY_LEN(batches); i++)
        put_keys(batches[i], 300000);
    node_world_pass(world, 40000);
    const struct stele_share_result *result = fetch(&a, 100);
    assert_int_equal(result->acquired_count, 2);
    assert_true(result->acquired[1].first_offset == 4 && result->acquired[1].last_offset == 5);
    assert_acquired(fetch(&a, 100), 7, 8, 1);
}

/* Its offsets 0, 2 and 8 are gaps, and the rest unpacks to 2.1 MB. */
static void put_large_compacted_batch(void)
{
    enable_compaction();
    put_keys("xaxbcdefxx", 300000);
    node_world_pass(world, 40000);
}

static void assert_large_batch_has_no_gaps(struct worker *worker)
{
    const struct stele_share_result *result = take_fetch(worker);
    assert_int_equal(result->acquired_count, 3);
    assert_true(result->acquired[0].first_offset == 1 && result->acquired[0].last_offset == 1);
    assert_true(result->acquired[1].first_offset == 3 && result->acquired[1].last_offset == 7);
    assert_true(result->acquired[2].first_offset == 9 && result->acquired[2].last_offset == 9);
}

static void test_a_job_finds_the_gaps_of_a_large_batch(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put_large_compacted_batch();
    watch_allocations();
    send_fetch(&a, 100, LONG_MS);
    assert_large_batch_has_no_gaps(&a);
    assert_in_range(most_job_bytes, 250000, 1 << 20);
    assert_in_range(most_shard_bytes, 1, 1 << 20);
}

static void start_group(const char *group_id)
{
    assert_ok(ASK(admin, OFFSET_COMMIT, offset_commit, .group_id = group_id, .member_epoch = -1, .is_share = true,
                  ONE(partitions, partition_count, commit_partition, .topic = "t"))
                  .err);
}

/* In two measurements of the lag. */
static int64_t count_idle_allocations(void)
{
    node_world_pass(world, 10000);
    const int64_t before = world->mem.mem.calls;
    node_world_pass(world, 20000);
    return world->mem.mem.calls - before;
}

static void test_idle_groups_are_measured_together(void **state)
{
    enum { GROUPS = 100 };
    char id[16];
    (void)state;
    put(0, 3);
    const int64_t of_one = count_idle_allocations();
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(id, sizeof(id), "idle%d", i);
        start_group(id);
    }
    assert_true(count_idle_allocations() < of_one + GROUPS / 2);
    assert_non_null(strstr(measure(), "stele_group_lag_records{group=\"idle99\"} 3\n"));
}

/* Runs a fetch until the shard has given up on the batch. The job that follows does not run. */
static void fetch_without_jobs(struct worker *worker, int32_t max_wait_ms)
{
    const int job_count = node_world_job_count(world);
    watch_allocations();
    send_fetch(worker, 100, max_wait_ms);
    while (large_allocations == 0)
        assert_true(node_world_step(world));
    world->mem.mem.source = real_source;
    world->holds_jobs = true;
    assert_true(node_world_job_count(world) > job_count);
}

static void test_groups_take_turns_with_the_job_for_large_batches(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    b.group_id = "h";
    start_group("h");
    put_large_compacted_batch();
    send_fetch(&a, 100, LONG_MS);
    send_fetch(&b, 100, LONG_MS);
    node_world_pass(world, 50);
    assert_large_batch_has_no_gaps(&a);
    assert_large_batch_has_no_gaps(&b);
}

static void test_a_group_that_waits_for_that_job_unpacks_nothing(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    b.group_id = "h";
    start_group("h");
    put_large_compacted_batch();
    fetch_without_jobs(&a, LONG_MS);
    world->held_lane = world->jobs[world->job_count - 1]->lane;
    world->holds_jobs = false;
    watch_allocations();
    send_fetch(&b, 100, LONG_MS);
    node_world_pass(world, 10);
    assert_true(large_allocations > 0);
    large_allocations = 0;
    node_world_pass(world, 200);
    assert_int_equal(large_allocations, 0);
    world->held_lane = NULL;
    node_world_pass(world, 50);
    assert_large_batch_has_no_gaps(&a);
    assert_large_batch_has_no_gaps(&b);
}

static void test_a_fetch_a_session_and_a_node_may_end_before_that_job(void **state)
{
    (void)state;
    put_large_compacted_batch();
    for (int i = 0; i < 2; i++) {
        struct worker a = worker_of("a");
        fetch_without_jobs(&a, 100);
        node_world_pass(world, 110);
        assert_true(has_response(&a));
        assert_int_equal(take_fetch(&a)->acquired_count, 0);
        node_conn_drop(a.conn);
        node_world_run(world);
        if (i == 1)
            node_world_crash(world, SIM_DISK_ADVERSARIAL);
        world->holds_jobs = false;
        if (i == 1)
            start();
        node_world_run(world);
        assert_int_equal(stele_budget_used(&world->mem.mem, STELE_BUDGET_SHARES), 0);
    }
}

static void test_a_compacted_batch_may_have_more_offsets_than_its_map(void **state)
{
    static char keys[5002];
    struct worker a = worker_of("a");
    (void)state;
    enable_compaction();
    memset(keys, 'x', sizeof(keys) - 1);
    keys[2047] = 'b';
    keys[2048] = 'c';
    keys[0] = 'a';
    put_keys(keys, 1);
    node_world_pass(world, 40000);
    const struct stele_share_result *result = fetch(&a, 100);
    assert_int_equal(result->acquired_count, 3);
    assert_true(result->acquired[0].first_offset == 0 && result->acquired[0].last_offset == 0);
    assert_true(result->acquired[1].first_offset == 2047 && result->acquired[1].last_offset == 2048);
    assert_true(result->acquired[2].first_offset == 5000 && result->acquired[2].last_offset == 5000);
}

static void test_the_window_follows_both_ends_of_the_log(void **state)
{
    /* Offsets 7 and 8 are finished. They were of epoch 0, and the log has lost them. */
    static const uint8_t window[] = {0, 0, 0, 0, 0, 0, 0, 2, 0x00, 4, 0x20};
    struct worker a = worker_of("a");
    (void)state;
    put(0, 5);
    put(0, 2);
    assert_ok(ASK(admin, DELETE_RECORDS, delete_records, .timeout_ms = 1000,
                  ONE(partitions, partition_count, delete_records_partition, topic_id, 0, -1, 3))
                  .results->err);
    assert_acquired(fetch(&a, 1), 3, 3, 1);
    node_conn_drop(a.conn);
    node_world_run(world);
    const int64_t version = ASK(admin, SHARE_STATE, share_state, .group_id = "g", .topic_id = topic_id).version;
    assert_ok(ASK(admin, SHARE_STATE, share_state, "g", topic_id, 0, 0, version, 1, 6, window, sizeof(window)).err);
    a = worker_of("a");
    assert_acquired(fetch(&a, 10), 6, 6, 1);
    put(0, 3);
    assert_acquired(fetch(&a, 10), 7, 9, 1);
    node_conn_drop(a.conn);
    node_world_run(world);
    assert_ok(set_start(0, 1000));
    a = worker_of("a");
    assert_int_equal(fetch(&a, 10)->acquired_count, 0);
    put(0, 1);
    assert_acquired(fetch(&a, 10), 10, 10, 1);
}

/* Raises the base offset of a batch of the first partition by 256, in its file. */
static void corrupt_base_offset(int64_t offset)
{
    const struct stele_partition_key key = {topic_id, 0};
    struct stele_log *log = stele_partition_find(stele_shard_of(&world->node->context, &topic_id, 0), &key)->log;
    struct stele_slice slice;
    assert_ok(stele_log_read(log, &(struct stele_read){offset, INT64_MAX, 1, true}, &slice));
    assert_true(stele_log_is_warm(log, offset)); /* so the log does not verify the headers */
    assert_ok(sim_disk_flip(world->disk, stele_cached_file_path(slice.file), slice.pos + 6, 1));
    stele_slice_release(&slice);
}

/* No CRC covers a base offset. */
static void test_a_corrupt_base_offset_finishes_no_record(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    for (int i = 0; i < 3; i++)
        put(0, 2);
    corrupt_base_offset(2);
    assert_acquired(fetch(&a, 100), 0, 1, 1);
    assert_ok(ack(&a, 0, 1, STELE_SHARE_ACCEPT));
    assert_int_equal(describe().offset, 2);
    assert_int_not_equal(fetch(&a, 100)->err, STELE_OK);
    assert_int_equal(describe().offset, 2);
}

static void test_a_read_that_begins_with_a_corrupt_base_offset_fails(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put(0, 2);
    corrupt_base_offset(0);
    assert_int_equal(fetch(&a, 100)->err, STELE_CORRUPT_MESSAGE);
    assert_int_equal(describe().offset, 0);
}

static void run_transaction(int64_t producer_id, int32_t epoch, bool is_commit)
{
    struct stele_buf *batch = node_world_batch(world, &(struct node_shape){.count = 2, .value_bytes = 16}, 0);
    struct stele_response response;
    node_batch_join_transaction(batch, producer_id, (int16_t)epoch, 0);
    assert_true(access_try(admin,
                           (struct stele_request){.header.api = STELE_API_PRODUCE,
                                                  .body.produce = {.acks = -1,
                                                                   .timeout_ms = 1000,
                                                                   .transactional_id = "x",
                                                                   ONE(partitions, partition_count, produce_partition,
                                                                       topic_id, 0, (uint32_t)batch->count)}},
                           batch, &response));
    stele_buf_unref(batch);
    assert_ok(response.body.produce.results->err);
    assert_true(ASK(admin, END_TXN, end_txn, "x", producer_id, epoch, is_commit, false, 1000).is_visible);
}

static void test_markers_and_aborted_records_are_finished_without_a_delivery(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    configure(STELE_SUBJECT_GROUP, "g", "share.isolation.level", "read_committed");
    assert_ok(ASK(admin, FIND_COORDINATOR, find_coordinator, .transactional_id = "x").err);
    node_world_pass(world, 100);
    const int64_t producer_id = ASK(admin, INIT_TRANSACTIONS, init_transactions, "x", 60000, -1, -1).producer_id;
    run_transaction(producer_id, 0, false);
    run_transaction(producer_id, 1, true);
    assert_acquired(fetch(&a, 100), 3, 4, 1);
    assert_ok(ack(&a, 3, 4, STELE_SHARE_ACCEPT));
    assert_int_equal(describe().offset, 6);
}

static void test_no_partition_is_starved(void **state)
{
    struct worker a = worker_of("a");
    int counts[2] = {0};
    (void)state;
    a.partition_count = 2;
    put(0, 20);
    put(1, 20);
    for (int i = 0; i < 10; i++) {
        const struct stele_share_result *results = fetch(&a, 1);
        assert_int_equal(results[0].acquired_count + results[1].acquired_count, 1);
        counts[results[1].acquired_count]++;
        assert_int_equal(counts[i % 2], i / 2 + 1);
    }
}

static void test_sessions_have_epochs_and_a_budget(void **state)
{
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    put(0, 1);
    assert_int_equal(ack(&a, 0, 0, STELE_SHARE_ACCEPT), STELE_INVALID_SHARE_SESSION_EPOCH);
    assert_int_equal(ack(&a, 0, 0, STELE_SHARE_ACCEPT), STELE_SHARE_SESSION_NOT_FOUND);
    a.epoch = 0;
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    a.epoch = 7;
    assert_int_equal(ack(&a, 0, 0, STELE_SHARE_ACCEPT), STELE_INVALID_SHARE_SESSION_EPOCH);
    a.epoch = 0;
    assert_int_equal(fetch(&a, 1)->acquired_count, 0);
    configure(STELE_SUBJECT_NODE, "", "memory.budget.shares", "1000");
    send_fetch(&b, 1, 100);
    assert_false(has_response(&b));
    node_world_pass(world, 110);
    node_conn_take(b.conn, &answer);
    assert_int_equal(answer.response.body.share_fetch.err, STELE_SHARE_SESSION_LIMIT_REACHED);
    a.epoch = STELE_SHARE_SESSION_CLOSE;
    assert_ok(ack(&a, 0, 0, STELE_SHARE_RELEASE));
    assert_int_equal(describe().shares->retry_records, 1);
    assert_int_equal(stele_budget_used(&world->mem.mem, STELE_BUDGET_SHARES), 0);
}

static void test_a_connection_that_holds_records_is_not_idle(void **state)
{
    (void)state;
    configure(STELE_SUBJECT_GROUP, "g", "share.record.lock.duration.ms", "30000");
    assert_ok(node_world_stop(world));
    node_world_set(world, "connections.max.idle.ms", "5000");
    start();
    struct worker a = worker_of("a");
    put(0, 1);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    node_world_pass(world, 20000);
    assert_false(a.conn->is_closed);
    assert_ok(ack(&a, 0, 0, STELE_SHARE_ACCEPT));
    node_world_pass(world, 31000);
    assert_true(a.conn->is_closed);
}

static void test_the_backlog_counts_added_partitions(void **state)
{
    (void)state;
    assert_ok(
        ASK(admin, CREATE_PARTITIONS, create_partitions, .name = "t", .partition_count = 4, .timeout_ms = LONG_MS).err);
    node_world_pass(world, 100);
    put(3, 7);
    const struct stele_describe_group_response group = ASK(admin, DESCRIBE_GROUP, describe_group, "g", true);
    assert_int_equal(group.offset_count, 4);
    assert_true(group.offsets[2].lag_records == 0 && group.offsets[3].lag_records == 7);
    assert_non_null(strstr(measure(), "stele_group_lag_records{group=\"g\"} 7\n"));
}

static void test_deleted_and_dropped_records_are_counted(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put(0, 10);
    assert_ok(ASK(admin, DELETE_RECORDS, delete_records, .timeout_ms = LONG_MS,
                  ONE(partitions, partition_count, delete_records_partition, topic_id, 0, -1, 6))
                  .results->err);
    send_fetch(&a, 1, LONG_MS);
    assert_acquired(take_fetch(&a), 6, 6, 1);
    assert_ok(ack(&a, 6, 6, STELE_SHARE_REJECT));
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    assert_true(describe().shares->lost_time_ms > 0);
    const char *text = measure();
    assert_non_null(strstr(text, "stele_share_group_deleted_total{group=\"g\"} 6\n"));
    assert_non_null(strstr(text, "stele_share_group_dropped_total{group=\"g\"} 1\n"));
}

static void test_a_hidden_dead_letter_topic_is_not_named(void **state)
{
    const struct access_world access = access_world_new(2, NULL, NULL);
    world = access.world;
    admin = access.admin;
    topic_id = access.topic_id;
    struct worker a = {access_greet(&access, "admin"), "a", 0, 1, "q"};
    struct node_conn *viewer = access_greet(&access, "viewer");
    assert_ok(ASK(admin, OFFSET_COMMIT, offset_commit, .group_id = "q", .member_epoch = -1, .is_share = true,
                  ONE(partitions, partition_count, commit_partition, .topic = "t"))
                  .err);
    configure(STELE_SUBJECT_GROUP, "q", "errors.deadletterqueue.topic.name", "dlq.secret");
    access_add(&access, access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP, "q"));
    access_add(&access, access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, "t"));
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_ok(ack(&a, 0, 0, STELE_SHARE_REJECT));
    node_world_pass(world, 100);
    const struct stele_share_progress *window = ASK(admin, DESCRIBE_GROUP, describe_group, "q", true).offsets->shares;
    assert_non_null(strstr(window->message, "dlq.secret does not exist"));
    for (int i = 0; i < 2; i++) {
        window = i == 0 ? ASK(viewer, DESCRIBE_GROUP, describe_group, "q", true).offsets->shares
                        : ASK(viewer, OFFSET_LAG, offset_lag, .share_group_id = "q",
                              ONE(partitions, partition_count, offset_lag_partition, .topic_id = topic_id))
                              .results->shares;
        assert_string_equal(window->message, STELE_LETTER_FAULT_TEXT);
        assert_true(window->letter_topic == NULL && window->letter_fault == 0);
    }
    (void)end(state);
}

static void test_a_window_that_is_worked_off_gives_its_memory_back(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put(0, 2001);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_ok(ack(&a, 0, 0, STELE_SHARE_ACCEPT));
    const int64_t small_bytes = stele_budget_used(&world->mem.mem, STELE_BUDGET_SHARES);
    assert_acquired(fetch(&a, 2000), 1, 2000, 1);
    assert_ok(ack(&a, 1, 1990, STELE_SHARE_ACCEPT));
    assert_int_equal(stele_budget_used(&world->mem.mem, STELE_BUDGET_SHARES), small_bytes);
    assert_ok(ack(&a, 1991, 2000, STELE_SHARE_ACCEPT));
}

static void test_stored_windows_are_loaded_only_within_the_budget(void **state)
{
    /* 2,000 offsets are available. */
    static const uint8_t window[] = {0, 0, 0, 0, 0, 0, 0, 0xa0, 0x1f, 0x00};
    struct worker a = worker_of("a"), b = worker_of("b");
    (void)state;
    b.group_id = "h";
    put(0, 2000);
    start_group("h");
    for (int i = 0; i < 2; i++) {
        struct worker *worker = i == 0 ? &a : &b;
        const char *group = worker->group_id;
        const int64_t version = ASK(admin, SHARE_STATE, share_state, group, topic_id, .partition = 0).version;
        assert_ok(
            ASK(admin, SHARE_STATE, share_state, group, topic_id, 0, 0, version, 1, 0, window, sizeof(window)).err);
        (void)fetch(worker, 0);
    }
    /* The sessions alone exceed the budget. */
    configure(STELE_SUBJECT_NODE, "", "memory.budget.shares", "1");
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    const struct stele_share_result *result = fetch(&b, 1);
    assert_int_equal(result->err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_non_null(strstr(result->message, "memory.budget.shares"));
    assert_acquired(fetch(&a, 1999), 1, 1999, 1);
    assert_ok(ack(&a, 0, 1999, STELE_SHARE_ACCEPT));
    assert_acquired(fetch(&b, 1), 0, 0, 1);
}

static void assert_retriable_at_the_budget(enum stele_err err, const char *message)
{
    assert_int_equal(err, STELE_NOT_LEADER_OR_FOLLOWER); /* which also tells a client that its locks have ended */
    assert_non_null(strstr(message, "memory.budget.offsets"));
}

static void test_workers_go_on_after_a_refusal_at_the_budget_for_offsets(void **state)
{
    enum { RECORDS = 400 };
    uint8_t types[RECORDS];
    (void)state;
    begin_with(1);
    struct worker a = worker_of("a"), b = worker_of("b");
    for (size_t i = 0; i < RECORDS; i++)
        types[i] = i % 2 == 0 ? STELE_SHARE_RELEASE : STELE_SHARE_ACCEPT;
    put(0, RECORDS);
    assert_acquired(fetch(&a, RECORDS), 0, RECORDS - 1, 1);
    configure(STELE_SUBJECT_NODE, "", "memory.budget.offsets", "1");
    const struct stele_share_partition part = {topic_id, 0,
                                               &(struct stele_share_ack){0, RECORDS - 1, types, RECORDS, 0}, 1};
    const struct stele_share_result *result =
        ASK(a.conn, SHARE_ACKNOWLEDGE, share_acknowledge, "g", a.id, a.epoch++, &part, 1).results;
    assert_retriable_at_the_budget(result->err, result->message);
    assert_acquired(fetch(&a, RECORDS), 0, RECORDS - 1, 1);
    assert_ok(ack(&a, 0, RECORDS - 1, STELE_SHARE_ACCEPT));

    b.partition_count = 2; /* the group has no offset for the second one */
    result = &fetch(&b, 1)[1];
    assert_retriable_at_the_budget(result->err, result->message);
    configure(STELE_SUBJECT_NODE, "", "memory.budget.offsets", NULL);
    assert_ok(fetch(&b, 1)[1].err);
}

static void test_an_offset_commit_of_any_version_finds_no_consumer_group(void **state)
{
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    struct kafka_offset_commit_request_topics topic = {
        .name = "t", KAFKA_ONE(partitions, offset_commit_request_partitions, .committed_offset = 1)};
    (void)state;
    for (int version = 2; version <= 9; version++) {
        for (int32_t generation = -1; generation <= 0; generation++)
            assert_int_equal(CALL(conn, offset_commit, OFFSET_COMMIT, version, .group_id = "g", .member_id = "",
                                  .generation_id_or_member_epoch = generation, .topics = &topic, .topics_count = 1)
                                 .topics->partitions->error_code,
                             STELE_GROUP_ID_NOT_FOUND);
    }
}

static void test_a_deleted_topic_ends_the_wait_but_does_not_make_its_worker_spin(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    send_fetch(&a, 1, LONG_MS);
    assert_false(has_response(&a));
    assert_ok(ASK(admin, DELETE_TOPIC, delete_topic, .name = "t", .timeout_ms = 1000).err);
    assert_int_not_equal(take_fetch(&a)->err, STELE_OK);
    send_fetch(&a, 1, LONG_MS);
    assert_false(has_response(&a));
    node_world_pass(world, 60);
    assert_int_equal(take_fetch(&a)->err, STELE_UNKNOWN_TOPIC_ID);
}

static void test_a_first_reset_waits_for_its_coordinator(void **state)
{
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    struct kafka_alter_share_group_offsets_request_topics topic = {
        "t", KAFKA_ONE(partitions, alter_share_group_offsets_request_partitions, 0, 2)};
    union kafka_response response;
    (void)state;
    configure(STELE_SUBJECT_CLUSTER, "", "offsets.topic.delete.enable", "true");
    assert_ok(ASK(admin, DELETE_TOPIC, delete_topic, .name = STELE_OFFSETS_TOPIC_NAME, .timeout_ms = 1000).err);
    node_kafka_send(conn, KAFKA_ALTER_SHARE_GROUP_OFFSETS, 0,
                    &(union kafka_request){.alter_share_group_offsets = {"g", &topic, 1}});
    assert_false(node_kafka_poll(conn, KAFKA_ALTER_SHARE_GROUP_OFFSETS, 0, &response));
    assert_ok(ASK(admin, FIND_COORDINATOR, find_coordinator, .group_id = "g").err);
    node_world_pass(world, 100);
    assert_true(node_kafka_poll(conn, KAFKA_ALTER_SHARE_GROUP_OFFSETS, 0, &response));
    assert_ok(response.alter_share_group_offsets.error_code);
    assert_int_equal(describe().offset, 2);
}

static void test_a_fetch_waits_for_its_quota(void **state)
{
    struct worker a = worker_of("a");
    (void)state;
    put(0, 100);
    assert_ok(ASK(admin, ALTER_QUOTA, alter_quota, "", NULL, -1, 1000, false).err);
    assert_acquired(fetch(&a, 1), 0, 0, 1);
    assert_true(answer.response.header.throttle_time_ms > 0);
    send_fetch(&a, 1, 0);
    node_world_pass(world, 200);
    assert_int_equal(take_fetch(&a)->acquired_count, 0);
}

static void assert_letter(struct stele_record_walker *walker, const char *offset, const char *count, const char *why)
{
    static const char *const keys[] = {"__dlq.errors.topic", "__dlq.errors.partition",      "__dlq.errors.offset",
                                       "__dlq.errors.group", "__dlq.errors.delivery.count", "__dlq.errors.message"};
    const char *const values[] = {"t", "0", offset, "g", count, why};
    struct stele_record record;
    struct stele_record_header header;
    size_t pos = 0;
    assert_ok(stele_record_next(walker, &record));
    assert_int_equal(node_record_value(&record), world->entries[0].value + strtol(offset, NULL, 10));
    for (size_t i = 0; i < STELE_ARRAY_LEN(values); i++) {
        assert_true(stele_record_header_next(&record, &pos, &header));
        assert_int_equal(header.key_bytes, strlen(keys[i]));
        assert_memory_equal(header.key, keys[i], strlen(keys[i]));
        assert_int_equal(header.value_bytes, strlen(values[i]));
        assert_memory_equal(header.value, values[i], strlen(values[i]));
    }
}

static void test_a_record_is_finished_only_after_its_dead_letter(void **state)
{
    struct worker a = worker_of("a");
    struct stele_uuid letters_id;
    struct stele_record_walker walker;
    (void)state;
    assert_ok(node_conn_create_topic(admin, "dlq.t", 1, &letters_id));
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "errors.deadletterqueue.group.enable", "true");
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.topic.name", "dlq.t");
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.copy.record.enable", "true");
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "errors.deadletterqueue.group.enable", "false");
    put(0, 2);
    assert_acquired(fetch(&a, 2), 0, 1, 1);
    assert_ok(ack(&a, 1, 1, STELE_SHARE_RELEASE));
    assert_acquired(fetch(&a, 2), 1, 1, 2);
    assert_ok(ack(&a, 0, 0, STELE_SHARE_REJECT));
    assert_ok(ack(&a, 1, 1, STELE_SHARE_RELEASE));
    assert_non_null(strstr(describe().shares->message, "errors.deadletterqueue.group.enable"));
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "max.message.bytes", "100");
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "errors.deadletterqueue.group.enable", "true");
    node_world_pass(world, 1000);
    assert_int_equal(describe().shares->archiving_records, 2);
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "max.message.bytes", "10000");
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
    a = worker_of("a");
    assert_int_equal(fetch(&a, 2)->acquired_count, 0);
    assert_int_equal(describe().offset, 2);
    assert_int_equal(describe().shares->dead_letters, 2);
    const struct stele_fetch_partition at = node_fetch_at(&letters_id, 0, 0);
    node_conn_send_fetch(admin, &(struct stele_fetch_request){STELE_FETCH_OF_CONSUMER, .max_bytes = 1 << 20,
                                                              .partitions = &at, .partition_count = 1});
    node_conn_take(admin, &answer);
    assert_ok(stele_record_walker_init(&walker, &world->own.mem, answer.records, answer.records_bytes, 1 << 20));
    assert_letter(&walker, "0", "1", "Offset rejected by client.");
    assert_letter(&walker, "1", "2", "Offset delivery count exceeded the threshold.");
    stele_record_walker_deinit(&walker);
}

/* The record at `offset` has 5000 bytes, and is rejected. */
static void reject_large(struct worker *worker, int64_t offset, enum stele_codec codec)
{
    node_conn_put(admin, &topic_id, 0,
                  &(struct node_shape){.count = 1, .value_bytes = 5000, .codec = codec, .acks = -1});
    node_world_run(world);
    node_conn_take(admin, &answer);
    assert_ok(node_world_enter(world, admin, &answer)->err);
    assert_acquired(fetch(worker, 1), offset, offset, 1);
    assert_ok(ack(worker, offset, offset, STELE_SHARE_REJECT));
    node_world_pass(world, 1000);
}

/* `omission` is a part of the header that says why the letter has no value. NULL: it has the value. */
static void assert_large_letter(const struct stele_uuid *letters_id, int64_t offset, const char *omission)
{
    static const char key[] = "__dlq.errors.copy.omitted";
    const struct stele_fetch_partition at = node_fetch_at(letters_id, 0, offset);
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_record_header header;
    char said[200] = "";
    assert_int_equal(describe().shares->dead_letters, offset + 1);
    node_conn_send_fetch(admin, &(struct stele_fetch_request){STELE_FETCH_OF_CONSUMER, .max_bytes = 1 << 20,
                                                              .partitions = &at, .partition_count = 1});
    node_conn_take(admin, &answer);
    assert_ok(stele_record_walker_init(&walker, &world->own.mem, answer.records, answer.records_bytes, 1 << 20));
    assert_ok(stele_record_next(&walker, &record));
    for (size_t pos = 0; stele_record_header_next(&record, &pos, &header);)
        if ((size_t)header.key_bytes == strlen(key) && memcmp(header.key, key, strlen(key)) == 0)
            (void)snprintf(said, sizeof(said), "%.*s", (int)header.value_bytes, (const char *)header.value);
    assert_true(omission == NULL ? record.value_bytes == 5000 : record.value == NULL);
    assert_true(omission == NULL ? said[0] == 0 : strstr(said, omission) != NULL);
    stele_record_walker_deinit(&walker);
}

static void test_a_large_letter_keeps_its_value_or_says_why_not(void **state)
{
    struct worker a = worker_of("a");
    struct stele_uuid letters_id;
    (void)state;
    assert_ok(node_conn_create_topic(admin, "dlq.t", 1, &letters_id));
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "errors.deadletterqueue.group.enable", "true");
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "max.message.bytes", "4900"); /* enough after gzip */
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.topic.name", "dlq.t");
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.copy.record.enable", "true");
    reject_large(&a, 0, STELE_CODEC_GZIP);
    assert_large_letter(&letters_id, 0, NULL);
    reject_large(&a, 1, STELE_CODEC_NONE);
    assert_large_letter(&letters_id, 1, "max.message.bytes");
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "max.message.bytes", "100"); /* too little even for the headers */
    reject_large(&a, 2, STELE_CODEC_NONE);
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "max.message.bytes", "10000");
    node_world_pass(world, 4000);
    assert_large_letter(&letters_id, 2, NULL);
    assert_int_equal(world->traces[STELE_TRACE_DEAD_LETTER_EMPTY], 1);
}

static void test_a_job_builds_the_letters_of_a_large_batch(void **state)
{
    enum { VALUE_BYTES = 10 << 20 };
    struct worker a = worker_of("a");
    struct stele_uuid letters_id;
    struct stele_record_walker walker;
    struct stele_record record;
    (void)state;
    assert_ok(node_conn_create_topic(admin, "dlq.t", 1, &letters_id));
    configure(STELE_SUBJECT_NODE, "", "memory.limit", "134217728");
    configure(STELE_SUBJECT_TOPIC, "dlq.t", "errors.deadletterqueue.group.enable", "true");
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.topic.name", "dlq.t");
    configure(STELE_SUBJECT_GROUP, "g", "errors.deadletterqueue.copy.record.enable", "true");
    put_keys("abc", VALUE_BYTES);
    assert_acquired(fetch(&a, 3), 0, 2, 1);
    watch_allocations();
    assert_ok(ack(&a, 1, 1, STELE_SHARE_REJECT));
    node_world_pass(world, 100);
    assert_int_equal(describe().shares->dead_letters, 1);
    assert_in_range(most_shard_bytes, 1, 2 << 20);
    const struct stele_fetch_partition at = node_fetch_at(&letters_id, 0, 0);
    node_conn_send_fetch(admin, &(struct stele_fetch_request){STELE_FETCH_OF_CONSUMER, .max_bytes = 1 << 20,
                                                              .partitions = &at, .partition_count = 1});
    node_conn_take(admin, &answer);
    assert_ok(stele_record_walker_init(&walker, &world->own.mem, answer.records, answer.records_bytes, 16 << 20));
    assert_ok(stele_record_next(&walker, &record));
    assert_true(record.key[0] == 'b' && record.value_bytes == VALUE_BYTES);
    stele_record_walker_deinit(&walker);

    most_shard_bytes = 0; /* the node ends before the next job has run */
    send_ack(&a, 2, 2, STELE_SHARE_REJECT);
    while (most_shard_bytes < 1 << 20)
        assert_true(node_world_step(world));
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    start();
}

static void fetch_and_accept_as_kafka(struct node_conn *conn, int version, int64_t offset)
{
    struct kafka_share_fetch_request_topics topic = {topic_id,
                                                     KAFKA_ONE(partitions, share_fetch_request_partitions, 0, NULL, 0)};
    const struct kafka_share_fetch_response_partitions *without_room =
        CALL(conn, share_fetch, SHARE_FETCH, version, .group_id = "g", .member_id = "m", .max_bytes = 0,
             .max_records = 1, .topics = &topic, .topics_count = 1)
            .responses->partitions;
    assert_ok(without_room->error_code);
    assert_int_equal(without_room->acquired_records_count, 0);
    assert_int_equal(without_room->current_leader.leader_id, 0);
    const struct kafka_share_fetch_response fetched =
        CALL(conn, share_fetch, SHARE_FETCH, version, .group_id = "g", .member_id = "m", .max_bytes = 1000,
             .max_records = 1, .topics = &topic, .topics_count = 1);
    assert_int_equal(fetched.acquisition_lock_timeout_ms, LOCK_MS);
    assert_int_equal(fetched.responses->partitions->acquired_records->last_offset, offset + 1);
    assert_int_equal(stele_get_i64(fetched.responses->partitions->records.at), offset);
    struct kafka_share_acknowledge_request_topics acked = {
        topic_id, KAFKA_ONE(partitions, share_acknowledge_request_partitions, 0,
                            KAFKA_ONE(acknowledgement_batches, share_acknowledge_request_acknowledgement_batches,
                                      offset, offset + 1, KAFKA_VALUE(acknowledge_types, int8_t, STELE_SHARE_ACCEPT)))};
    assert_ok(CALL(conn, share_acknowledge, SHARE_ACKNOWLEDGE, version, "g", "m", -1, false, &acked, 1)
                  .responses->partitions->error_code);
}

static void test_the_batch_size_splits_ranges_between_record_batches(void **state)
{
    static const int64_t starts[] = {0, 4, 9, 12, 13};
    static const int counts[] = {2, 2, 5, 3, 1};
    struct kafka_share_fetch_request_topics topic = {topic_id,
                                                     KAFKA_ONE(partitions, share_fetch_request_partitions, 0, NULL, 0)};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(counts); i++)
        put(0, counts[i]);
    const struct kafka_share_fetch_response_partitions *fetched =
        CALL(node_world_connect(world, STELE_SHARD_DATA), share_fetch, SHARE_FETCH, 1, .group_id = "g",
             .member_id = "m", .max_bytes = 100000, .max_records = 20, .batch_size = 3, .topics = &topic,
             .topics_count = 1)
            .responses->partitions;
    assert_int_equal(fetched->acquired_records_count, STELE_ARRAY_LEN(starts) - 1);
    for (size_t i = 0; i + 1 < STELE_ARRAY_LEN(starts); i++) {
        assert_int_equal(fetched->acquired_records[i].first_offset, starts[i]);
        assert_int_equal(fetched->acquired_records[i].last_offset, starts[i + 1] - 1);
    }
}

static void test_kafka_clients_and_tools(void **state)
{
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    const char *topic = "t", *group = "g";
    (void)state;
    for (int i = 0; i < 3; i++)
        put(0, 2);
    assert_int_equal(CALL(conn, share_group_heartbeat, SHARE_GROUP_HEARTBEAT, 1, "g", "m", 0, NULL, &topic, 1)
                         .assignment->topic_partitions->partitions_count,
                     2);
    fetch_and_accept_as_kafka(conn, 1, 0);
    fetch_and_accept_as_kafka(conn, 2, 2);
    assert_string_equal(CALL(conn, list_groups, LIST_GROUPS, 5, .states_filter = NULL).groups->group_type, "share");
    assert_string_equal(CALL(conn, share_group_describe, SHARE_GROUP_DESCRIBE, 1, &group, 1, false).groups->group_state,
                        "Stable");
    struct kafka_describe_share_group_offsets_request_groups asked = {"g", NULL, 0};
    const struct kafka_describe_share_group_offsets_response_partitions *described =
        CALL(conn, describe_share_group_offsets, DESCRIBE_SHARE_GROUP_OFFSETS, 1, &asked, 1).groups->topics->partitions;
    assert_int_equal(described->start_offset, 4);
    assert_int_equal(described->lag, 2);
    struct kafka_alter_share_group_offsets_request_topics altered = {
        "t", KAFKA_ONE(partitions, alter_share_group_offsets_request_partitions, 0, 2)};
    assert_int_equal(CALL(conn, alter_share_group_offsets, ALTER_SHARE_GROUP_OFFSETS, 0, "g", &altered, 1).error_code,
                     STELE_NON_EMPTY_GROUP);
    assert_ok(CALL(conn, share_group_heartbeat, SHARE_GROUP_HEARTBEAT, 1, "g", "m", -1, NULL, NULL, 0).error_code);
    assert_ok(CALL(conn, alter_share_group_offsets, ALTER_SHARE_GROUP_OFFSETS, 0, "g", &altered, 1).error_code);
    fetch_and_accept_as_kafka(conn, 2, 2);
    struct kafka_delete_share_group_offsets_request_topics deleted = {"t"};
    assert_ok(
        CALL(conn, delete_share_group_offsets, DELETE_SHARE_GROUP_OFFSETS, 0, "g", &deleted, 1).responses->error_code);
    assert_int_equal(
        CALL(conn, describe_share_group_offsets, DESCRIBE_SHARE_GROUP_OFFSETS, 1, &asked, 1).groups->topics_count, 0);
    struct worker a = worker_of("a"); /* it starts at the end now */
    assert_int_equal(fetch(&a, 10)->acquired_count, 0);
    put(0, 1);
    assert_acquired(fetch(&a, 10), 6, 6, 1);
}

/* The group has yet to start in the second partition. False: it came to its end before the disturbance. */
static bool disturb_at(int steps, int kind)
{
    begin_with((uint64_t)steps);
    struct worker a = worker_of("a"), b = worker_of("b");
    a.partition_count = b.partition_count = 2;
    put(0, 4);
    if (kind == 0)
        stele_test_mem_fail(&world->mem, steps + 1, false);
    send_fetch(&a, 4, 0);
    send_ack(&a, 0, 1, STELE_SHARE_ACCEPT);
    send_fetch(&b, 4, LONG_MS);
    bool is_disturbed = true;
    for (int i = 0; kind != 0 && i < steps && is_disturbed; i++)
        is_disturbed = node_world_step(world);
    if (kind == 0) {
        node_world_pass(world, 100);
        is_disturbed = world->mem.has_failed;
        stele_test_mem_fail(&world->mem, 0, false);
    }
    if (kind == 1)
        node_conn_drop(a.conn);
    if (kind == 2)
        node_world_crash(world, SIM_DISK_ADVERSARIAL);
    else
        assert_ok(node_world_stop(world));
    node_world_free(world);
    return is_disturbed;
}

static void test_a_failed_allocation_a_close_a_crash_or_a_stop_at_any_step_leaks_nothing(void **state)
{
    (void)state;
    for (int kind = 0; kind < 4; kind++) {
        int steps = 0;
        while (disturb_at(steps, kind))
            steps += (int)stele_test_stride(kind == 0 ? 1 : 2);
        assert_true(steps > 10);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_workers_share_a_partition_and_accepts_survive_a_crash),
        TEST(test_a_waiting_fetch_gets_new_released_and_expired_records),
        TEST(test_responses_wait_for_a_write_that_began_after_their_request),
        TEST(test_a_new_session_notices_that_the_offset_was_set),
        TEST(test_records_that_a_closed_session_still_held_keep_their_deliveries),
        TEST(test_waiting_workers_cause_no_write),
        TEST(test_a_fetch_that_holds_back_the_acknowledgements_of_a_full_window_ends_early),
        TEST(test_a_record_that_waits_for_its_retry_blocks_nothing),
        TEST(test_a_slow_worker_that_fetches_ahead_gets_few_early_responses),
        TEST(test_a_group_has_metrics),
        TEST(test_idle_groups_are_measured_together),
        TEST(test_the_metrics_name_the_record_that_blocks_a_window),
        TEST(test_offsets_that_compaction_took_from_a_batch_are_not_acquired),
        TEST(test_small_fetches_unpack_a_compacted_batch_once),
        TEST(test_a_turn_unpacks_little),
        TEST(test_a_job_finds_the_gaps_of_a_large_batch),
        TEST(test_groups_take_turns_with_the_job_for_large_batches),
        TEST(test_a_group_that_waits_for_that_job_unpacks_nothing),
        TEST(test_a_fetch_a_session_and_a_node_may_end_before_that_job),
        TEST(test_a_compacted_batch_may_have_more_offsets_than_its_map),
        TEST(test_the_window_follows_both_ends_of_the_log),
        TEST(test_a_corrupt_base_offset_finishes_no_record),
        TEST(test_a_read_that_begins_with_a_corrupt_base_offset_fails),
        TEST(test_markers_and_aborted_records_are_finished_without_a_delivery),
        TEST(test_no_partition_is_starved),
        TEST(test_sessions_have_epochs_and_a_budget),
        TEST(test_a_window_that_is_worked_off_gives_its_memory_back),
        TEST(test_stored_windows_are_loaded_only_within_the_budget),
        cmocka_unit_test_teardown(test_workers_go_on_after_a_refusal_at_the_budget_for_offsets, end),
        TEST(test_an_offset_commit_of_any_version_finds_no_consumer_group),
        TEST(test_a_deleted_topic_ends_the_wait_but_does_not_make_its_worker_spin),
        TEST(test_a_first_reset_waits_for_its_coordinator),
        TEST(test_a_fetch_waits_for_its_quota),
        TEST(test_a_record_is_finished_only_after_its_dead_letter),
        TEST(test_a_large_letter_keeps_its_value_or_says_why_not),
        TEST(test_a_job_builds_the_letters_of_a_large_batch),
        TEST(test_a_connection_that_holds_records_is_not_idle),
        TEST(test_the_backlog_counts_added_partitions),
        TEST(test_deleted_and_dropped_records_are_counted),
        cmocka_unit_test(test_a_hidden_dead_letter_topic_is_not_named),
        TEST(test_the_batch_size_splits_ranges_between_record_batches),
        TEST(test_kafka_clients_and_tools),
        cmocka_unit_test(test_a_failed_allocation_a_close_a_crash_or_a_stop_at_any_step_leaks_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
