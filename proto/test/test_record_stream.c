/* The record stream and the packer agree with the walker, in bounded memory. */
#include "base/test/support.h"
#include "proto/record_stream.h"

#include <stdlib.h>
#include <string.h>

enum { FIELD_BYTES_MAX = 600 << 10, HEADERS_MAX = 3 };

static struct stele_test_mem memory;
static struct stele_prng prng;
static uint8_t noise[FIELD_BYTES_MAX];

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&memory);
    stele_prng_init(&prng, 1, 0);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)(i % 251 == 0 ? stele_prng_u64(&prng) : i / 1000);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_test_mem_check_empty(&memory);
    return 0;
}

/* -1 for null; now and then longer than the stream's window. */
static int32_t draw_length(void)
{
    const uint64_t kind = stele_prng_u64(&prng) % 40;
    return kind < 5 ? -1 : (int32_t)(stele_prng_u64(&prng) % (kind == 5 ? FIELD_BYTES_MAX : kind < 20 ? 9000 : 20));
}

static struct stele_batch_builder *builder_of(enum stele_codec codec)
{
    const struct stele_batch_options options = {.codec = codec, .codec_level = STELE_CODEC_LEVEL_DEFAULT};
    struct stele_batch_builder *builder = stele_batch_builder_new(&memory.mem, &options);
    assert_non_null(builder);
    return builder;
}

static struct stele_buf *finish(struct stele_batch_builder *builder)
{
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    return batch;
}

static struct stele_buf *draw_batch(enum stele_codec codec, int count)
{
    struct stele_batch_builder *builder = builder_of(codec);
    for (int i = 0; i < count; i++) {
        struct stele_header_in headers[HEADERS_MAX];
        const int32_t key = draw_length(), value = draw_length();
        for (int h = 0; h < HEADERS_MAX; h++) {
            const int32_t length = draw_length();
            headers[h] = (struct stele_header_in){"name", length < 0 ? NULL : noise, 4, length < 0 ? 0 : length};
        }
        const struct stele_record_in record = {.timestamp = (int64_t)(stele_prng_u64(&prng) % 100000),
                                               .key = key < 0 ? NULL : noise,
                                               .key_bytes = key < 0 ? 0 : key,
                                               .value = value < 0 ? NULL : noise,
                                               .value_bytes = value < 0 ? 0 : value,
                                               .headers = headers,
                                               .header_count = i % (HEADERS_MAX + 1)};
        assert_ok(stele_batch_builder_add(builder, &record));
    }
    return finish(builder);
}

static void expect_heads(struct stele_record_stream *stream, struct stele_record_walker *walker)
{
    struct stele_record record;
    struct stele_record_head head;
    for (const uint8_t *start = walker->reader.at; stele_record_next(walker, &record) == STELE_OK;
         start = walker->reader.at) {
        assert_ok(stele_record_stream_next(stream, &head));
        assert_int_equal(head.offset, record.offset);
        assert_int_equal(head.timestamp, record.timestamp);
        assert_int_equal(head.has_value, record.value != NULL);
        assert_int_equal(head.key != NULL, record.key != NULL);
        assert_int_equal(head.key_bytes, record.key_bytes);
        assert_true(head.key == NULL || record.key == NULL ||
                    memcmp(head.key, record.key, (size_t)head.key_bytes) == 0);
        assert_int_equal(stele_record_head_bytes(&head, head.timestamp - walker->header.base_timestamp),
                         walker->reader.at - start);
    }
    assert_int_equal(stele_record_stream_next(stream, &head), STELE_END);
}

static void expect_copy(struct stele_record_stream *stream, const struct stele_reader *records, enum stele_codec codec)
{
    struct stele_record_head head;
    uint8_t *packed = NULL, *copy = NULL;
    size_t packed_bytes = 0, copy_bytes = 0;
    const struct stele_packer_options options = {.codec = codec,
                                                 .input_bytes = (size_t)(records->end - records->start)};
    struct stele_packer *packer = stele_packer_new(&memory.mem, &options);
    while (stele_record_stream_next(stream, &head) == STELE_OK)
        assert_ok(stele_record_stream_copy(stream, head.timestamp - stream->walker.header.base_timestamp, packer));
    assert_ok(stele_packer_finish(packer, &packed, &packed_bytes));
    assert_ok(stele_unpack(&memory.mem, codec, packed, packed_bytes, INT32_MAX, &copy, &copy_bytes));
    assert_int_equal(copy_bytes, options.input_bytes);
    assert_true(memcmp(copy, records->start, copy_bytes) == 0);
    stele_mem_free(&memory.mem, copy);
    stele_packer_free(packer);
}

static void reads_and_copies_what_the_walker_reads(void **state)
{
    (void)state;
    for (int round = 0; round < 6 * STELE_CODEC_COUNT; round++) {
        const enum stele_codec codec = (enum stele_codec)(round % STELE_CODEC_COUNT);
        struct stele_buf *batch = draw_batch(codec, 1 + round * round / 3);
        struct stele_record_walker walker;
        struct stele_record_stream stream;
        assert_ok(stele_record_walker_init(&walker, &memory.mem, batch->bytes, batch->count, INT32_MAX));
        stele_record_stream_init(&stream, &memory.mem, batch->bytes, STELE_STREAM_UNLIMITED);
        expect_heads(&stream, &walker);
        stele_record_stream_rewind(&stream);
        expect_copy(&stream, &walker.reader, codec);
        stele_record_stream_deinit(&stream);
        stele_record_walker_deinit(&walker);
        stele_buf_unref(batch);
    }
}

static enum stele_err stream_all(const uint8_t *batch, struct stele_stream_limits limits)
{
    struct stele_record_stream stream;
    struct stele_record_head head;
    enum stele_err err = STELE_OK;
    stele_record_stream_init(&stream, &memory.mem, batch, limits);
    while (err == STELE_OK)
        err = stele_record_stream_next(&stream, &head);
    stele_record_stream_deinit(&stream);
    return err;
}

/* A byte is changed near the end of a long value, or in the lengths of a long record. */
static void refuses_what_the_walker_refuses(void **state)
{
    (void)state;
    const struct stele_header_in headers[] = {{"a", "b", 1, 1}, {"c", NULL, 1, 0}};
    const struct stele_record_in in = {
        .key = "k", .key_bytes = 1, .value = noise, .value_bytes = 300 << 10, .headers = headers, .header_count = 2};
    struct stele_batch_builder *builder = builder_of(STELE_CODEC_NONE);
    assert_ok(stele_batch_builder_add(builder, &in));
    struct stele_buf *plain = finish(builder);
    uint8_t *records = plain->bytes + STELE_BATCH_HEADER_BYTES;
    const size_t bytes = plain->count - STELE_BATCH_HEADER_BYTES;
    int refusals = 0;
    for (size_t change = 0; change < (size_t)22 * 8; change++) {
        const size_t at = change / 8 < 11 ? change / 8 : bytes + 10 - change / 8;
        struct stele_buf *batch = NULL;
        struct stele_record_walker walker;
        struct stele_record record;
        records[at] ^= (uint8_t)(1 << change % 8);
        assert_ok(stele_compress(&memory.mem, STELE_CODEC_LZ4, STELE_CODEC_LEVEL_DEFAULT, records, bytes,
                                 STELE_BATCH_HEADER_BYTES, &batch));
        records[at] ^= (uint8_t)(1 << change % 8);
        memcpy(batch->bytes, plain->bytes, STELE_BATCH_HEADER_BYTES);
        stele_put_i32(batch->bytes + STELE_BATCH_POS_LENGTH, (int32_t)batch->count - STELE_BATCH_PREFIX_BYTES);
        stele_put_i16(batch->bytes + STELE_BATCH_POS_ATTRIBUTES, STELE_CODEC_LZ4);
        enum stele_err err = stele_record_walker_init(&walker, &memory.mem, batch->bytes, batch->count, INT32_MAX);
        while (err == STELE_OK)
            err = stele_record_next(&walker, &record);
        assert_int_equal(stream_all(batch->bytes, STELE_STREAM_UNLIMITED), err);
        refusals += err != STELE_END;
        stele_record_walker_deinit(&walker);
        stele_buf_unref(batch);
    }
    assert_in_range(refusals, 50, 150);
    stele_buf_unref(plain);
}

static void keeps_its_limits(void **state)
{
    enum { RECORDS = 20, KEY_BYTES = 400 << 10, RECORD_BYTES = KEY_BYTES + FIELD_BYTES_MAX };
    (void)state;
    for (int codec = STELE_CODEC_GZIP; codec < STELE_CODEC_COUNT; codec++) {
        struct stele_batch_builder *builder = builder_of((enum stele_codec)codec);
        const struct stele_record_in in = {
            .key = noise, .key_bytes = KEY_BYTES, .value = noise, .value_bytes = FIELD_BYTES_MAX};
        for (int i = 0; i < RECORDS; i++)
            assert_ok(stele_batch_builder_add(builder, &in));
        struct stele_buf *batch = finish(builder);
        memory.mem.limit_bytes = memory.mem.total_bytes + (4 << 20);
        assert_int_equal(stream_all(batch->bytes, STELE_STREAM_UNLIMITED), STELE_END);
        assert_int_equal(
            stream_all(batch->bytes, (struct stele_stream_limits){(int64_t)RECORDS * RECORD_BYTES, INT32_MAX}),
            STELE_TOO_LARGE);
        assert_int_equal(stream_all(batch->bytes, (struct stele_stream_limits){INT64_MAX, KEY_BYTES}), STELE_TOO_LARGE);
        memory.mem.limit_bytes = 0;
        stele_buf_unref(batch);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(reads_and_copies_what_the_walker_reads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refuses_what_the_walker_refuses, set_up, tear_down),
        cmocka_unit_test_setup_teardown(keeps_its_limits, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
