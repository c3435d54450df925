#include "base/test/support.h"
#include "proto/record_batch.h"
#include "storage/piece/piece.h"

#include <stdlib.h>
#include <string.h>

enum { PIECES_MAX = 200, OBJECT_BYTES_MAX = 8192, NOW_MS = 5000000 };

struct object {
    struct stele_piece_ref ref;
    struct stele_piece_footer *footer;
    int64_t max_timestamp, end_position;
    size_t count;
    uint8_t bytes[OBJECT_BYTES_MAX];
};

static const struct stele_piece_owner owner = {.topic_id = {.bytes = {1, 2, 3}}, .partition = 7};
static struct stele_test_mem mem;
static struct stele_prng prng;
static struct object objects[PIECES_MAX];

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&mem);
    stele_prng_init(&prng, 1, 1);
    memset(objects, 0, sizeof(objects));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < PIECES_MAX; i++)
        stele_mem_free(&mem.mem, objects[i].footer);
    stele_test_mem_check_empty(&mem);
    return 0;
}

/* Appends a batch of two records. */
static void add_batch(struct object *object, int64_t offset, int64_t timestamp)
{
    const struct stele_batch_options options = {
        .base_offset = offset, .partition_leader_epoch = 2, .producer_id = -1, .producer_epoch = -1};
    const struct stele_record_in record = {.timestamp = timestamp, .value = "value", .value_bytes = 5};
    struct stele_batch_builder *builder = stele_batch_builder_new(&mem.mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    memcpy(object->bytes + object->count, batch->bytes, batch->count);
    object->count += batch->count;
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
}

static enum stele_err read_footer(const struct object *object, const struct stele_piece_ref *ref,
                                  struct stele_piece_footer **out)
{
    return stele_piece_footer_read(&mem.mem, STELE_MEM_LOG, &owner, ref, object->bytes + object->ref.data_bytes,
                                   (size_t)object->ref.footer_bytes, out);
}

/* Feeds the object's batches to a writer in random parts, and appends the footer. */
static enum stele_err seal(struct object *object, int64_t base_offset, const struct stele_piece_ending *ending)
{
    const struct stele_piece_plan plan = {.cluster_id = {.bytes = {9}},
                                          .owner = owner,
                                          .leader_epoch = 3,
                                          .nonce = stele_prng_u64(&prng),
                                          .base_offset = base_offset,
                                          .block_bytes = 150,
                                          .fanout = 3};
    struct stele_piece_writer *writer = stele_piece_writer_new(&mem.mem, STELE_MEM_LOG, &plan);
    struct stele_buf *footer = NULL;
    enum stele_err err = writer != NULL ? STELE_OK : STELE_NO_MEMORY;
    for (size_t pos = 0, part = 0; pos < object->count && err == STELE_OK; pos += part) {
        part = stele_min_size((size_t)stele_prng_range(&prng, 1, 200), object->count - pos);
        err = stele_piece_writer_add(writer, object->bytes + pos, part);
    }
    if (err == STELE_OK)
        err = stele_piece_writer_finish(writer, ending, &footer, &object->ref);
    stele_piece_writer_free(writer);
    if (err != STELE_OK)
        return err;
    assert_true(object->count + footer->count <= OBJECT_BYTES_MAX);
    memcpy(object->bytes + object->count, footer->bytes, footer->count);
    stele_buf_unref(footer);
    return read_footer(object, &object->ref, &object->footer);
}

/* Offsets 100 to 119 in ten batches and five blocks. */
static struct object *sample(void)
{
    for (int64_t offset = 100; offset < 120; offset += 2)
        add_batch(&objects[0], offset, 1000 + offset);
    return &objects[0];
}

static const struct stele_piece_ending sample_ending = {.end_offset = 120, .now_ms = NOW_MS};

static void keys_have_one_spelling(void **state)
{
    (void)state;
    const struct stele_piece_ref ref = {.leader_epoch = 12, .nonce = 0xfedcba9876543210, .base_offset = 345};
    const char *const bad[] = {"", "AAAAAAAAAAAAAAAAAAAAAA/metadata/1",
                               "AAAAAAAAAAAAAAAAAAAAAA/AQIDAAAAAAAAAAAAAAAAAA/7/12-fedcba9876543210/345.log",
                               "AAAAAAAAAAAAAAAAAAAAAA/AQIDAAAAAAAAAAAAAAAAAA/7/"};
    struct stele_piece_owner parsed_owner;
    struct stele_piece_ref parsed;
    char key[STELE_PIECE_KEY_BYTES];
    stele_piece_key(&owner, &ref, key);
    assert_string_equal(
        key, "AAAAAAAAAAAAAAAAAAAAAA/AQIDAAAAAAAAAAAAAAAAAA/7/0000000012-fedcba9876543210/00000000000000000345.log");
    assert_true(stele_piece_key_parse(key, &parsed_owner, &parsed));
    assert_true(stele_piece_is_same(&ref, &parsed) && parsed_owner.partition == 7);
    for (size_t i = 0; i < STELE_ARRAY_LEN(bad); i++)
        assert_false(stele_piece_key_parse(bad[i], &parsed_owner, &parsed));
    const struct stele_piece_owner last = {.partition = INT32_MAX};
    stele_piece_key(&last, &(struct stele_piece_ref){.leader_epoch = INT32_MAX, .base_offset = INT64_MAX}, key);
    assert_true(stele_piece_key_parse(key, &parsed_owner, &parsed) && parsed.base_offset == INT64_MAX);
}

static void a_footer_indexes_blocks_and_aborts(void **state)
{
    (void)state;
    const struct stele_aborted_txn aborted[] = {{1, 90, 99, 0}, {2, 95, 101, 0}, {3, 120, 125, 0}, {4, 119, 130, 0}};
    const struct stele_piece_ending ending = {.end_offset = 120, .aborted = aborted, .aborted_count = 4};
    struct object *object = sample();
    struct stele_batch_header header;
    assert_ok(seal(object, 101, &ending));
    const struct stele_piece_footer *footer = object->footer;
    assert_int_equal(footer->block_count, 5);
    assert_int_equal(footer->last_epoch, 2);
    for (int64_t offset = 101; offset < 120; offset++)
        assert_int_equal(stele_piece_block_at(footer, offset), (offset - 100) / 4);
    assert_int_equal(footer->blocks[1].max_timestamp, 1106);
    assert_int_equal(stele_piece_block_end(footer, 4), 120);
    assert_true(footer->aborted_count == 2 && footer->aborted[0].producer_id == 2 &&
                footer->aborted[1].producer_id == 4);
    assert_ok(stele_piece_blocks_check(footer, 0, object->bytes, object->count));
    assert_int_equal(stele_piece_blocks_check(footer, 0, object->bytes, object->count - 1), STELE_CORRUPT);
    assert_ok(stele_batch_check(object->bytes + object->count, (size_t)object->ref.footer_bytes, &header));
    assert_true(header.base_offset == 120 && header.attributes == STELE_BATCH_CONTROL);
}

static void every_wrong_bit_is_found(void **state)
{
    (void)state;
    struct object *object = sample();
    struct stele_piece_footer *footer = NULL;
    assert_ok(seal(object, 100, &sample_ending));
    for (size_t bit = 0; bit < 8 * (object->count + (size_t)object->ref.footer_bytes); bit++) {
        object->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_equal(bit / 8 < object->count
                             ? stele_piece_blocks_check(object->footer, 0, object->bytes, object->count)
                             : read_footer(object, &object->ref, &footer),
                         STELE_CORRUPT);
        object->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

static void the_footer_of_another_piece_is_refused(void **state)
{
    (void)state;
    struct object *object = sample();
    struct stele_piece_footer *footer = NULL;
    assert_ok(seal(object, 100, &sample_ending));
    struct stele_piece_ref other = object->ref;
    other.nonce++;
    assert_int_equal(read_footer(object, &other, &footer), STELE_CORRUPT);
    other = object->ref;
    other.end_offset++;
    assert_int_equal(read_footer(object, &other, &footer), STELE_CORRUPT);
    assert_int_equal(stele_piece_footer_read(&mem.mem, STELE_MEM_LOG, &(struct stele_piece_owner){.partition = 7},
                                             &object->ref, object->bytes + object->count,
                                             (size_t)object->ref.footer_bytes, &footer),
                     STELE_CORRUPT);
}

static void a_corrupt_batch_is_not_uploaded(void **state)
{
    (void)state;
    struct object *object = sample();
    object->bytes[object->count - 2] ^= 1;
    assert_int_equal(seal(object, 100, &sample_ending), STELE_CORRUPT);
    object->bytes[object->count - 2] ^= 1;
    assert_int_equal(seal(object, 102, &sample_ending), STELE_CORRUPT); /* the first batch is outside */
    assert_int_equal(seal(object, 100, &(struct stele_piece_ending){.end_offset = 119}), STELE_CORRUPT);
    object->count--;
    assert_int_equal(seal(object, 100, &sample_ending), STELE_CORRUPT);
    object->count++;
    add_batch(object, 119, 1);
    assert_int_equal(seal(object, 100, &(struct stele_piece_ending){.end_offset = 130}), STELE_CORRUPT);
}

static void a_chain_continues_from_a_lowered_end(void **state)
{
    (void)state;
    struct object *object = sample();
    struct stele_piece_footer *lowered = NULL;
    assert_ok(seal(object, 100, &sample_ending));
    struct stele_piece_ref ref = object->ref;
    ref.end_offset = 106;
    assert_ok(read_footer(object, &ref, &lowered));
    assert_true(lowered->block_count == 2 && stele_piece_block_end(lowered, 1) == 106);
    assert_ok(stele_piece_blocks_check(lowered, 0, object->bytes, (size_t)object->footer->blocks[2].pos));
    add_batch(&objects[1], 106, 1);
    assert_int_equal(
        seal(&objects[1], 106, &(struct stele_piece_ending){.end_offset = 108, .previous = object->footer}),
        STELE_INVALID_ARGUMENT);
    assert_ok(seal(&objects[1], 106, &(struct stele_piece_ending){.end_offset = 108, .previous = lowered}));
    assert_int_equal(objects[1].footer->entries[0].ref.end_offset, 106);
    stele_mem_free(&mem.mem, lowered);
}

/* Returns the index of the piece, or -1. It may read no piece below `first`. */
static int search(int first, int count, struct stele_piece_target target)
{
    const struct stele_piece_footer *head = objects[count - 1].footer, *footer = head;
    for (int steps = 0; steps < 20; steps++) {
        struct stele_piece_entry entry;
        const enum stele_piece_step step = stele_piece_find(footer, &target, &entry);
        if (step == STELE_PIECE_NONE && footer == head)
            return -1;
        int at = first;
        while (step != STELE_PIECE_NONE && at < count && !stele_piece_is_same(&objects[at].ref, &entry.ref))
            at++;
        assert_true(at < count);
        if (step == STELE_PIECE_FOUND)
            return at;
        footer = step == STELE_PIECE_DEEPER ? objects[at].footer : head;
    }
    fail();
    return -1;
}

static void check_searches(int first, int count)
{
    const struct object *head = &objects[count - 1];
    for (int i = 0; i < 40; i++) {
        const struct stele_piece_target target = {
            .offset = stele_prng_range(&prng, objects[first].ref.base_offset, head->ref.end_offset),
            .has_timestamp = i % 4 == 1,
            .timestamp = stele_prng_range(&prng, 0, 10 * count + 200),
            .retention_timestamp = i % 4 == 2 ? stele_prng_range(&prng, 1, 10 * count + 200) : 0,
            .position = i % 4 == 3 ? stele_prng_range(&prng, 0, head->end_position + 1) : 0};
        int expected = -1;
        for (int at = count - 1; at >= first; at--) {
            const struct object *object = &objects[at];
            if (object->ref.end_offset > target.offset && object->end_position >= target.position &&
                (!target.has_timestamp || object->max_timestamp >= target.timestamp) &&
                (object->max_timestamp < 0 ? NOW_MS : object->max_timestamp) >= target.retention_timestamp)
                expected = at;
        }
        assert_int_equal(search(first, count, target), expected);
    }
}

/* With gaps, empty pieces, timestamps out of order, and a start that rises. */
static void searches_agree_with_a_scan(void **state)
{
    (void)state;
    int first = 0;
    int64_t offset = 0, position = 0;
    for (int count = 0; count < PIECES_MAX; count++) {
        struct object *object = &objects[count];
        const int64_t base_offset = offset + stele_prng_range(&prng, 0, 1);
        offset = base_offset;
        object->max_timestamp = -1;
        for (int64_t left = stele_prng_range(&prng, 0, 9); left > 0; left--, offset += 3) {
            const int64_t timestamp = 10 * count + stele_prng_range(&prng, 0, 200);
            object->max_timestamp = stele_max_i64(object->max_timestamp, timestamp);
            add_batch(object, offset, timestamp);
        }
        object->end_position = position += (int64_t)object->count;
        first += first < count && stele_prng_chance(&prng, 1, 4);
        const struct stele_piece_ending ending = {.end_offset = ++offset,
                                                  .previous = count > 0 ? objects[count - 1].footer : NULL,
                                                  .start_offset = objects[first].ref.base_offset,
                                                  .now_ms = NOW_MS};
        assert_ok(seal(object, base_offset, &ending));
        assert_in_range(object->footer->entry_count, 1, 11);
        check_searches(first, count + 1);
    }
}

static void survives_every_failing_allocation(void **state)
{
    (void)state;
    struct object *object = sample();
    int64_t at = 0;
    do {
        stele_test_mem_fail(&mem, ++at, false);
        mem.has_failed = false;
        const enum stele_err err = seal(object, 100, &sample_ending);
        assert_int_equal(err, mem.has_failed ? STELE_NO_MEMORY : STELE_OK);
    } while (mem.has_failed);
    assert_true(at > 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(keys_have_one_spelling),          TEST(a_footer_indexes_blocks_and_aborts),
        TEST(every_wrong_bit_is_found),        TEST(the_footer_of_another_piece_is_refused),
        TEST(a_corrupt_batch_is_not_uploaded), TEST(a_chain_continues_from_a_lowered_end),
        TEST(searches_agree_with_a_scan),      TEST(survives_every_failing_allocation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
