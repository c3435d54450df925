/* The Kafka codec's limits and edge cases. cluster-tests/kafka compares every version with Kafka's own classes. */
#include "base/check.h"
#include "base/test/support.h"
#include "proto/kafka/kafka_codec.h"

#include <string.h>

/* Metadata v9, correlation id 7, client id "c", with an unknown tag in the header: the topics "a\0b" and "t". */
#define METADATA_HEX                                                                                                   \
    "0003000900000007000163"                                                                                           \
    "010502aabb"                                                                                                       \
    "03"                                                                                                               \
    "0461006200"                                                                                                       \
    "027400"                                                                                                           \
    "01000000"

static struct stele_test_mem mem;
static struct stele_arena arena;
static struct kafka_header header;
static union kafka_request request;
static uint8_t bytes[256];

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&mem);
    stele_arena_init(&arena, &mem.mem, STELE_MEM_REQUEST, 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_arena_deinit(&arena);
    stele_test_mem_check_empty(&mem);
    return 0;
}

static enum stele_err decode(const char *hex)
{
    return stele_kafka_request_decode(&arena, bytes, stele_test_hex(hex, bytes, sizeof(bytes)), &header, &request);
}

static void test_a_nul_in_a_string_is_kept(void **state)
{
    (void)state;
    struct kafka_frame frame;
    assert_ok(decode(METADATA_HEX));
    assert_int_equal(header.correlation_id, 7);
    assert_string_equal(header.client_id, "c");
    assert_int_equal(request.metadata.topics_count, 2);
    assert_string_equal(request.metadata.topics[0].name, "a\300\200b");
    assert_true(request.metadata.allow_auto_topic_creation);

    assert_ok(stele_kafka_request_encode(&arena, &header, &request, &frame));
    size_t count = stele_test_hex("00000019"
                                  "0003000900000007000163"
                                  "00"
                                  "03"
                                  "0461006200"
                                  "027400"
                                  "01000000",
                                  bytes, sizeof(bytes));
    assert_int_equal(frame.bytes, count);
    assert_memory_equal(frame.buf->bytes, bytes, count);
    stele_buf_unref(frame.buf);
}

static void test_every_prefix_is_malformed(void **state)
{
    (void)state;
    size_t count = stele_test_hex(METADATA_HEX, bytes, sizeof(bytes));
    for (size_t prefix = 0; prefix < count; prefix++)
        assert_int_equal(stele_kafka_request_decode(&arena, bytes, prefix, &header, &request), STELE_MALFORMED);
}

static void test_null_is_allowed_by_version(void **state)
{
    (void)state;
    assert_int_equal(decode("0003000000000001ffff"
                            "ffffffff"),
                     STELE_MALFORMED);
    assert_ok(decode("0003000100000001ffff"
                     "ffffffff"));
    assert_null(request.metadata.topics);
    assert_string_equal(header.client_id, "");
    assert_ok(decode("0003000100000001ffff"
                     "00000000"));
    assert_non_null(request.metadata.topics);
}

static void test_an_unknown_version_leaves_the_header(void **state)
{
    (void)state;
    assert_int_equal(decode("0012006300000009ffff"), STELE_UNSUPPORTED_VERSION);
    assert_int_equal(header.api_key, KAFKA_API_VERSIONS);
    assert_int_equal(header.correlation_id, 9);
    assert_int_equal(decode("0000000200000009ffff"), STELE_UNSUPPORTED_VERSION);
}

static void test_counts_cannot_take_much_memory(void **state)
{
    (void)state;
    enum { BYTES = 100000 };
    static uint8_t large[BYTES];
    assert_int_equal(decode("0003000100000001ffff"
                            "7fffffff"),
                     STELE_MALFORMED);
    /* CreateTopics v5 that claims a topic for every byte that is left. */
    (void)stele_test_hex("0013000500000001ffff00"
                         "808d06",
                         large, sizeof(large));
    assert_int_equal(stele_kafka_request_decode(&arena, large, BYTES, &header, &request), STELE_MALFORMED);
    assert_true(arena.total_bytes <= (size_t)32 * BYTES);
}

static void test_records_are_spliced_in(void **state)
{
    (void)state;
    const struct stele_piece range = {.pos = 5, .bytes = 1000};
    struct kafka_header of = {.api_key = KAFKA_FETCH, .version = 12};
    union kafka_response response;
    struct kafka_frame frame;
    stele_kafka_defaults(KAFKA_TYPE_FETCH_RESPONSE, &response);
    STELE_ASSERT(KAFKA_ARRAY(&arena, response.fetch.responses, 1));
    STELE_ASSERT(KAFKA_ARRAY(&arena, response.fetch.responses->partitions, 3));
    response.fetch.responses->partitions[0].records.piece = response.fetch.responses->partitions[2].records.piece =
        &range;
    assert_ok(stele_kafka_response_encode(&arena, &of, &response, &frame));
    assert_int_equal(frame.piece_count, 5);
    assert_int_equal(frame.pieces[1].pos, 5);
    assert_int_equal(frame.bytes, frame.buf->count + 2000);
    assert_int_equal(frame.pieces[0].bytes + frame.pieces[2].bytes + frame.pieces[4].bytes, frame.buf->count);
    stele_buf_unref(frame.buf);
}

static void test_failures_of_memory_and_size(void **state)
{
    (void)state;
    static char name[INT16_MAX + 2];
    struct kafka_frame frame;
    stele_test_mem_fail(&mem, 1, false);
    assert_int_equal(decode(METADATA_HEX), STELE_NO_MEMORY);
    assert_ok(decode(METADATA_HEX));
    stele_test_mem_fail(&mem, 1, false);
    assert_int_equal(stele_kafka_request_encode(&arena, &header, &request, &frame), STELE_NO_MEMORY);
    request.metadata.topics[0].name = memset(name, 'x', sizeof(name) - 1);
    assert_int_equal(stele_kafka_request_encode(&arena, &header, &request, &frame), STELE_TOO_LARGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_nul_in_a_string_is_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_prefix_is_malformed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_null_is_allowed_by_version, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_unknown_version_leaves_the_header, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_counts_cannot_take_much_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_records_are_spliced_in, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_failures_of_memory_and_size, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
