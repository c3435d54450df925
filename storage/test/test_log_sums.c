/* A read of a compacted range verifies the header sum, so it serves no batch at a wrong offset and no restored file. */
#include "storage/log/log_scrub.h"
#include "storage/test/compacted_world.h"

#include <stdlib.h>

#define FIRST world_file(0, ".log")
#define BACKUP ((struct path){"backup"})
#define KEPT (BIT(1) | BIT(5) | BIT(10))

enum { END = 24, STRIDE = 4, LARGE_BATCHES = 24000, LARGE_END = STRIDE * LARGE_BATCHES };

/* The segment at 0 ends at 14 and has the offsets of KEPT. BACKUP is what it was before. */
static void fill_cleaned(struct log_world *w)
{
    w->has_manifest = w->open.is_replicated = true;
    world_fill(w, END);
    world_checkpoint(w);
    world_copy(w, FIRST, BACKUP, 0);
    world_clean(w, 0, 14, KEPT);
    world_checkpoint(w);
}

/* Reads may fail, but none returns another batch than the next one that the cleaner has kept. */
static void expect_refusal(struct log_world *w)
{
    for (int64_t offset = 0; offset < 14; offset++) {
        int64_t found = -1, next = offset;
        while (next < 14 && (KEPT & BIT(next)) == 0)
            next++;
        const enum stele_err err = world_read(w, offset, &found);
        assert_true(err == STELE_DAMAGED_RANGE || (err == STELE_OK && found == next));
    }
    assert_true(stele_log_damage_offset(w->log) >= 0);
}

static void test_every_base_offset_in_a_gap(void **state)
{
    enum { STAYS_OPEN, STOP_BEFORE, CRASH_BEFORE, STOP_AFTER, SCAN_AFTER };
    (void)state;
    for (int n = 0; n < 5 * 3 * 15; n++) {
        const int way = n % 5, batch = n / 5 % 3, mask = n / 15 + 1;
        void *world = NULL;
        assert_int_equal(world_set_up(&world), 0);
        struct log_world *w = world;
        fill_cleaned(w);
        if (way == STOP_BEFORE || way == CRASH_BEFORE)
            world_restart(w, way == STOP_BEFORE);
        assert_int_equal(world_offsets(w), KEPT | SPAN(14, END));
        assert_ok(sim_disk_flip(w->disk, FIRST.text, batch * world_size(w, FIRST) / 3 + 7, (uint8_t)mask));
        if (way == STOP_AFTER)
            world_restart(w, true);
        if (way == SCAN_AFTER)
            world_reopen(w, 0, END);
        expect_refusal(w);
        world_restart(w, true);
        expect_refusal(w);
        assert_int_equal(world_tear_down(&world), 0);
    }
}

static void test_segment_that_the_manifest_lacks(void **state)
{
    struct log_world *w = *state;
    w->has_manifest = true;
    world_fill(w, END);
    world_checkpoint(w);
    world_restart(w, false);
    w->has_manifest = false;
    world_clean(w, 0, 14, KEPT);
    world_restart(w, false);
    assert_ok(sim_disk_flip(w->disk, FIRST.text, 7, 2));
    expect_refusal(w);
}

static void test_deleted_batch_is_no_damage(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    assert_ok(stele_log_set_start_offset(w->log, 4));
    assert_ok(sim_disk_flip(w->disk, FIRST.text, 7, 2));
    assert_int_equal(world_offsets(w), BIT(5) | BIT(10) | SPAN(14, END));
}

static void restore_and_read(struct log_world *w)
{
    int64_t ignored = -1;
    world_copy(w, BACKUP, FIRST, 0);
    assert_int_equal(world_read(w, 0, &ignored), STELE_OFFLINE);
    assert_true(stele_log_has_lost_files(w->log));
}

static void test_restored_segment(void **state)
{
    fill_cleaned(*state);
    restore_and_read(*state);
}

static void test_restored_segment_without_a_sum(void **state)
{
    fill_cleaned(*state);
    world_lose_manifest(*state);
    world_restart(*state, true);
    restore_and_read(*state);
}

/* The backup has the offsets 0 to 2. It has the size of the file, so the append notices nothing. */
static void test_restored_active_segment(void **state)
{
    struct log_world *w = *state;
    int64_t ignored = -1;
    w->open.is_replicated = true;
    world_fill(w, 3);
    world_copy(w, FIRST, BACKUP, 0);
    assert_ok(stele_log_truncate(w->log, 0));
    world_allow_gaps(w, 2);
    assert_ok(world_replicate(w, 2, 0));
    assert_ok(world_replicate(w, 3, 0));
    assert_ok(world_replicate(w, 4, 0));
    world_copy(w, BACKUP, FIRST, 0);
    assert_ok(world_replicate(w, 5, 0));
    assert_int_equal(world_read(w, 0, &ignored), STELE_DAMAGED_RANGE);
}

/* One segment of about 2 MB, with every fourth offset. */

static void fill_large(struct log_world *w)
{
    w->has_manifest = true;
    w->open.config.segment_bytes = 4 << 20;
    w->open.config.segment_index_bytes = 1 << 20;
    world_open(w);
    world_allow_gaps(w, LARGE_END);
    for (int64_t offset = 0; offset < LARGE_END; offset += STRIDE)
        assert_ok(world_replicate(w, offset, 0));
    assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
    assert_int_equal(stele_log_segment_count(w->log), 2);
    world_checkpoint(w);
}

/* A read loads and verifies only the batches around it. The flipped one is far from the first and the last. */
static void expect_partial_sums(struct log_world *w, int64_t end)
{
    const int64_t offset = end / 2 / STRIDE * STRIDE;
    struct stele_batch_header header;
    struct stele_slice slice;
    int64_t found = -1, pos = 0;
    assert_ok(stele_segment_find(stele_log_segment(w->log, 0), offset, &pos, &header));
    assert_ok(stele_log_locate(w->log, offset, 1, &slice));
    assert_in_range(slice.bytes, STELE_PARTIAL_SUM_BYTES, 3 * STELE_PARTIAL_SUM_BYTES);
    assert_true(slice.pos > 0);
    stele_slice_release(&slice);
    assert_ok(world_read(w, offset, &found));
    assert_ok(sim_disk_flip(w->disk, FIRST.text, pos + 7, 1));
    world_check_readable(w, 0, 1);
    world_check_readable(w, end - STRIDE, end - STRIDE + 1);
    assert_int_equal(world_read(w, offset, &found), STELE_DAMAGED_RANGE);
}

static void test_partial_sums_of_appends(void **state)
{
    fill_large(*state);
    expect_partial_sums(*state, LARGE_END);
}

static void test_partial_sums_in_the_manifest(void **state)
{
    struct log_world *w = *state;
    struct stele_manifest parsed = {.mem = w->test.env.mem};
    uint8_t *bytes = NULL;
    size_t count = 0;
    fill_large(w);
    world_stop(w);
    struct stele_manifest_entry entry = {.topic = "t", .layout = w->layout};
    struct stele_manifest manifest = {.mem = parsed.mem, .generation = 1, .entries = &entry, .count = 1};
    assert_ok(stele_manifest_encode(&manifest, &bytes, &count));
    assert_ok(stele_manifest_parse(&parsed, bytes, count));
    stele_mem_free(parsed.mem, bytes);
    stele_mem_free(parsed.mem, w->layout);
    w->layout = stele_log_layout_copy(parsed.mem, parsed.entries[0].layout);
    stele_manifest_clear(&parsed);
    world_open(w);
    assert_int_equal(w->report.segments_scanned, 0);
    expect_partial_sums(w, LARGE_END);
}

static void test_partial_sums_of_a_scan(void **state)
{
    fill_large(*state);
    world_lose_manifest(*state);
    world_reopen(*state, 0, 0);
    expect_partial_sums(*state, LARGE_END);
}

static void test_partial_sums_of_the_scrubber(void **state)
{
    struct log_world *w = *state;
    fill_large(w);
    world_lose_manifest(w);
    world_restart(w, true);
    struct stele_log_scrub scrub = {.end_offset = stele_log_end_offset(w->log), .max_bytes = 16 << 10};
    while (stele_log_scrub_begin(w->log, &scrub) == STELE_OK) {
        stele_log_scrub_work(&scrub);
        assert_ok(stele_log_scrub_end(w->log, &scrub));
    }
    expect_partial_sums(w, LARGE_END);
}

static void test_partial_sums_after_a_truncation(void **state)
{
    struct log_world *w = *state;
    fill_large(w);
    assert_ok(stele_log_truncate(w->log, LARGE_END / 3 + 1));
    for (int64_t offset = LARGE_END / 3 + 2 * STRIDE; offset < LARGE_END; offset += STRIDE)
        assert_ok(world_replicate(w, offset, 0));
    expect_partial_sums(w, LARGE_END);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_base_offset_in_a_gap),
        TEST(test_segment_that_the_manifest_lacks),
        TEST(test_deleted_batch_is_no_damage),
        TEST(test_restored_segment),
        TEST(test_restored_segment_without_a_sum),
        TEST(test_restored_active_segment),
        TEST(test_partial_sums_of_appends),
        TEST(test_partial_sums_in_the_manifest),
        TEST(test_partial_sums_of_a_scan),
        TEST(test_partial_sums_of_the_scrubber),
        TEST(test_partial_sums_after_a_truncation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
