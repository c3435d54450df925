/* The memory that one request, or one connection, can make a node take. */
#include "base/cursor.h"
#include "node/net/session.h"
#include "node/test/node_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ITEMS = 20000, MIB = 1 << 20, ALLOWANCE = MIB, HEAD_BYTES_MAX = 64 };

static struct node_world *world;
static struct stele_uuid topic_id;
static struct stele_mem_source source;
static int64_t base_bytes, peak_bytes;

static void *watch_resize(void *ctx, void *ptr, size_t bytes)
{
    peak_bytes = stele_max_i64(peak_bytes, world->mem.mem.total_bytes - base_bytes);
    return source.resize(ctx, ptr, bytes);
}

static void begin(void)
{
    world = node_world_new(1, 2);
    world->is_calm = true;
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, STELE_SHARD_DATA), "t", 100, &topic_id));
    source = world->mem.mem.source;
    world->mem.mem.source.resize = watch_resize;
    base_bytes = world->mem.mem.total_bytes;
    peak_bytes = 0;
}

/* The node still serves others. */
static void end(void)
{
    assert_ok(node_conn_produce(node_world_greet(world, STELE_SHARD_DATA), &topic_id, 0)->err);
    assert_ok(node_world_stop(world));
    world->mem.mem.source = source;
    node_world_free(world);
}

/* A request that is a head and one item many times, both in hexadecimal. A native head ends with the key of the body,
 * and a Kafka head before the count of the array. */
struct flood { /* NOLINT(clang-analyzer-optin.performance.Padding): the order of the table below */
    const char *name;
    bool is_kafka;
    const char *head, *item, *tail;
    int count;
    int times_max; /* the frame's size, above ALLOWANCE */
    bool is_served;
};

static size_t send_flood(struct node_conn *conn, const struct flood *flood)
{
    uint8_t item[HEAD_BYTES_MAX];
    const size_t item_bytes = stele_test_hex(flood->item, item, sizeof(item));
    const size_t body_bytes = item_bytes * (size_t)flood->count;
    uint8_t *frame = malloc(body_bytes + (size_t)4 * HEAD_BYTES_MAX);
    size_t at = flood->is_kafka ? 4 : 8;
    at += stele_test_hex(flood->head, frame + at, HEAD_BYTES_MAX);
    if (flood->is_kafka) {
        stele_put_u32(frame + at, (uint32_t)flood->count);
        at += 4;
    } else if (flood->head[0] != 0) {
        for (int shift = 0; shift < 28; shift += 7)
            frame[at++] = (uint8_t)((body_bytes >> shift & 0x7f) | (shift < 21 ? 0x80 : 0));
    }
    for (int i = 0; i < flood->count; i++, at += item_bytes)
        memcpy(frame + at, item, item_bytes);
    at += stele_test_hex(flood->tail, frame + at, HEAD_BYTES_MAX);
    stele_put_u32(frame, (uint32_t)at - 4);
    if (!flood->is_kafka)
        stele_put_u32(frame + 4, (uint32_t)at - 8);
    node_conn_bytes(conn, frame, at);
    free(frame);
    return at;
}

#define ID "0a1001010101010101010101010101010101"
#define KAFKA(key, version) key version "00000001ffff"
#define KAFKA_PRODUCE_HEAD KAFKA("0000", "0003") "ffff0001000003e8"
#define KAFKA_FETCH_HEAD KAFKA("0001", "0004") "ffffffff00000000000000000010000000"

static const struct flood floods[] = {
    {"a body that is merged again and again", false, "", "ca06023200", "", 4000, 64, false},
    {"unknown fields", false, "08061001ba06", "7800", "", ITEMS, 64, true},
    {"empty produce entries", false, "08001001a206", "1a00", "", ITEMS, 64, false},
    {"produce entries without a batch", false, "08001001a206", "1a12" ID, "", ITEMS, 64, false},
    {"empty fetch entries", false, "08021001aa06", "3200", "", ITEMS, 64, false},
    {"short fetch entries", false, "08021001aa06", "32021002", "", ITEMS, 64, false},
    {"the shortest real fetch entries", false, "08021001aa06", "3212" ID, "", ITEMS, 100, true},
    {"empty ListOffsets entries", false, "08041001b206", "1a00", "", ITEMS, 64, false},
    {"the shortest real ListOffsets entries", false, "08041001b206", "1a12" ID, "", ITEMS, 100, true},
    {"empty DeleteRecords entries", false, "082a1001da06", "0a00", "", ITEMS, 64, false},
    {"one-letter names of unknown topics", false, "08061001ba06", "120175", "", ITEMS, 100, true},
    {"Kafka: produce entries without a batch", true, KAFKA_PRODUCE_HEAD "00000001000174", "00000000ffffffff", "", ITEMS,
     64, false},
    {"Kafka: the shortest fetch entries", true, KAFKA_FETCH_HEAD "00000001000174", "00000000000000000000000000000001",
     "", ITEMS, 100, true},
    {"Kafka: the shortest ListOffsets entries", true, KAFKA("0002", "0001") "ffffffff00000001000174",
     "00000000ffffffffffffffff", "", ITEMS, 100, true},
    {"Kafka: one topic again and again", true, KAFKA("0003", "0001"), "000174", "", ITEMS, 64, true},
    {"one topic again and again", false, "08061001ba06", "120174", "", ITEMS, 64, false},
};

static void test_a_request_takes_a_bounded_multiple_of_its_frame(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(floods); i++) {
        const struct flood *flood = &floods[i];
        begin();
        struct node_conn *conn = (flood->is_kafka ? node_world_connect : node_world_greet)(world, STELE_SHARD_DATA);
        const int64_t bytes = (int64_t)send_flood(conn, flood);
        node_world_run(world);
        print_message("%s: %lld bytes took %lld, %lld times\n", flood->name, (long long)bytes, (long long)peak_bytes,
                      (long long)(peak_bytes / bytes));
        assert_in_range(peak_bytes, 0, ALLOWANCE + flood->times_max * bytes);
        assert_int_equal(conn->out_count > 0, flood->is_served);
        assert_int_equal(conn->is_closed, !flood->is_served);
        end();
    }
}

/* The test charges all but 1 KiB of the limit itself, and the description takes more than that. */
static void test_a_kafka_request_is_given_up_when_its_parts_hold_too_much(void **state)
{
    (void)state;
    const struct flood configs = {
        .is_kafka = true, .head = KAFKA("0020", "0001"), .item = "02000174ffffffff", .tail = "00", .count = 1};
    begin();
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    struct stele_session *session = conn->arg;
    (void)send_flood(conn, &configs);
    while (stele_list_is_empty(&session->calls))
        assert_true(node_world_step(world));
    stele_server_call_charge(STELE_CONTAINER_OF(session->calls.next, struct stele_server_call, link),
                             STELE_CALL_HELD_BYTES_MAX - 1024);
    node_world_run(world);
    assert_true(conn->is_closed);
    assert_int_equal(conn->out_count, 0);
    end();
}

/* Each fetch takes 8 MB, and all wait behind a produce. */
static void test_pipelined_requests_pause_the_connection_by_their_memory(void **state)
{
    (void)state;
    enum { FETCHES = 20 };
    const struct flood fetch = {.head = "08021001aa06", .item = "3212" ID, .tail = "", .count = 5000};
    const struct stele_altered_setting setting = {"flush.before.ack", "true"};
    struct stele_request request = {
        .header.api = STELE_API_ALTER_SETTINGS,
        .body.alter_settings = {.kind = STELE_SUBJECT_TOPIC, .subject = "t", .settings = &setting, .setting_count = 1}};
    struct node_answer answer;
    begin();
    struct node_conn *conn = node_world_greet(world, STELE_SHARD_DATA);
    (void)node_conn_send(conn, &request, NULL, 0);
    node_conn_take(conn, &answer);
    world->holds_jobs = true;
    (void)node_conn_put(conn, &topic_id, 0, &(struct node_shape){.acks = -1});
    for (int i = 0; i < FETCHES; i++)
        (void)send_flood(conn, &fetch);
    node_world_run(world);
    assert_int_equal(conn->out_count, 0);
    assert_in_range(peak_bytes, 0, 48 * MIB);
    world->holds_jobs = false;
    node_world_run(world);
    assert_int_equal(conn->in_count, 0);
    assert_false(conn->is_closed);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_takes_a_bounded_multiple_of_its_frame),
        cmocka_unit_test(test_pipelined_requests_pause_the_connection_by_their_memory),
        cmocka_unit_test(test_a_kafka_request_is_given_up_when_its_parts_hold_too_much),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
