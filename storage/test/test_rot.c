/* Bit rot at rest in one file of a log: damage is named as narrowly as can be, all other records stay, and what carries
 * no checksum is held against what does. */
#include "storage/files/checkpoint.h"
#include "storage/log/log_recheck.h"
#include "storage/log/log_scrub.h"
#include "storage/recovery/set_aside.h"
#include "storage/test/log_world.h"

#include <stdlib.h>
#include <string.h>

enum { RECORDS = 30, MANY = 60 };

static int set_up(void **state)
{
    const int result = world_set_up(state);
    ((struct log_world *)*state)->has_manifest = true;
    return result;
}

/* On a copy of the world's disk. */
static void begin_copy(struct log_world *copy, struct log_world *w)
{
    world_init(copy, sim_disk_copy(w->disk));
    copy->has_manifest = w->has_manifest;
    if (w->layout != NULL)
        copy->layout = stele_log_layout_copy(copy->test.env.mem, w->layout);
}

static void flip_bit(struct log_world *w, struct path path, int64_t bit)
{
    assert_ok(sim_disk_flip(w->disk, path.text, bit / 8, (uint8_t)(1u << bit % 8)));
}

static void check_all_but(struct log_world *w, int64_t damaged, int64_t end)
{
    world_check_readable(w, 0, damaged);
    world_check_damaged(w, damaged, damaged);
    world_check_readable(w, damaged + 1, end);
}

/* Every bit of a batch below the recovery point that its checksum covers: this batch is damaged and no other, for later
 * starts too, clean ones and ones with a later recovery point. The log goes on, and a truncation behind keeps all. */
static void test_every_bit_of_a_batch(void **state)
{
    struct log_world *w = *state;
    world_fill(w, RECORDS);
    int64_t base_offset = world_base(w, 1), bad = base_offset + 2;
    int64_t from = world_pos(w, bad, base_offset), end = world_pos(w, bad + 1, base_offset);
    world_drop(w);
    for (int64_t bit = from * 8; bit < end * 8; bit++) {
        int64_t at = bit / 8 - from;
        struct log_world copy;
        if (at < STELE_BATCH_POS_LENGTH || (at >= STELE_BATCH_POS_EPOCH && at < STELE_BATCH_POS_MAGIC))
            continue; /* base offset and epoch: not covered */
        begin_copy(&copy, w);
        flip_bit(&copy, world_file(base_offset, ".log"), bit);
        world_reopen(&copy, bad + 1, RECORDS);
        assert_int_equal(stele_log_end_offset(copy.log), RECORDS);
        check_all_but(&copy, bad, RECORDS);
        world_append(&copy, 2, 0);
        world_stop(&copy);
        world_open(&copy);
        check_all_but(&copy, bad, RECORDS + 2);
        world_reopen(&copy, RECORDS + 2, RECORDS + 2);
        check_all_but(&copy, bad, RECORDS + 2);
        assert_ok(stele_log_truncate(copy.log, bad + 2));
        check_all_but(&copy, bad, bad + 2);
        assert_int_equal(copy.test.metrics.log_damaged_ranges, 1);
        world_deinit(&copy);
    }
}

static enum stele_err scrub_first_batch(struct log_world *w)
{
    struct stele_log_scrub step = {.end_offset = 1, .max_bytes = 1};
    const enum stele_err err = stele_log_scrub_begin(w->log, &step);
    if (err != STELE_OK)
        return err;
    stele_log_scrub_work(&step);
    return stele_log_scrub_end(w->log, &step);
}

/* A partition's only replica cannot refetch, so it keeps serving the segments that it knows. */
static void test_segment_files_of_another_copy(void **state)
{
    struct log_world *w = *state;
    world_fill(w, RECORDS);
    world_stop(w);
    for (int is_replicated = 0; is_replicated < 2; is_replicated++) {
        struct log_world copy;
        begin_copy(&copy, w);
        copy.open.is_replicated = is_replicated;
        world_reopen(&copy, RECORDS, RECORDS);
        world_write(&copy, world_file(1, ".log.deleted"), "x", 1, 0);
        world_write(&copy, world_file(1, ".snapshot"), "x", 1, 0);
        world_resize(&copy, world_file(world_last_base(&copy), ".log"), WORLD_SEGMENT_BYTES + 1); /* preallocated */
        assert_ok(scrub_first_batch(&copy));
        assert_false(stele_log_has_lost_files(copy.log));
        world_resize(&copy, world_file(0, ".log"), WORLD_SEGMENT_BYTES + 1);
        assert_int_equal(stele_log_has_lost_segment(copy.log, 0), is_replicated);
        world_write(&copy, world_file(1, ".log"), "x", 1, 0);
        assert_int_equal(scrub_first_batch(&copy), is_replicated ? STELE_OFFLINE : STELE_OK);
        world_deinit(&copy);
    }
}

/* A backup that was taken during a refetch is copied into the directory of an open log. */
static void test_set_aside_segment_of_another_copy(void **state)
{
    struct log_world *w = *state;
    struct stele_log_aside left;
    w->open.is_replicated = true;
    world_fill(w, RECORDS);
    world_write(w, world_file(0, ".log.aside-1-7.kept"), "x", 1, 0);
    world_write(w, world_file(0, ".log.aside-1-7.saved"), "x", 1, 0);
    assert_ok(scrub_first_batch(w));
    world_write(w, world_file(7, ".log.aside-2-14"), "x", 1, 0);
    assert_int_equal(scrub_first_batch(w), STELE_OFFLINE);
    assert_true(stele_log_has_lost_files(w->log));
    world_reopen(w, RECORDS, RECORDS);
    assert_int_equal(stele_log_aside(w->log)->count, 1);
    assert_ok(scrub_first_batch(w));
    assert_ok(stele_set_aside_release(&w->test.env, WORLD_DIR, INT64_MAX, &left));
    stele_set_aside_released(w->log, &left);
    assert_ok(scrub_first_batch(w));
    world_check_readable(w, 0, RECORDS);
}

static void fill_one_segment(struct log_world *w)
{
    w->open.config.segment_bytes = 4000;
    world_open(w);
    world_append(w, RECORDS, 0);
    assert_ok(stele_log_flush(w->log));
    assert_int_equal(stele_log_segment_count(w->log), 1);
}

/* An active segment's indexes are in memory, so the loss of their files must not cost the replica its place. */
static void test_removed_indexes_of_the_active_segment(void **state)
{
    struct log_world *w = *state;
    w->open.config.index_interval_bytes = 1;
    fill_one_segment(w);
    world_stop(w);
    const int64_t bytes = world_size(w, world_file(0, ".index"));
    assert_true(bytes > 0);
    world_open(w);
    world_delete(w, world_file(0, ".index"));
    world_delete(w, world_file(0, ".timeindex"));
    assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
    assert_int_equal(world_size(w, world_file(0, ".index")), bytes);
    world_stop(w);
    world_open(w);
    world_check_readable(w, 0, RECORDS);
    assert_int_equal(w->test.metrics.log_index_rebuilds, 0);
}

/* A sector that takes the ends of several batches: the log goes on with the next whole one. */
static void test_a_sector_of_batches(void **state)
{
    struct log_world *w = *state;
    fill_one_segment(w);
    int64_t from = world_pos(w, 3, 0) + 50, end = world_pos(w, 9, 0) + 10;
    world_drop(w);
    for (int64_t pos = from; pos < end; pos++)
        assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos, 0x55));
    world_reopen(w, RECORDS, RECORDS);
    world_check_readable(w, 0, 3);
    world_check_damaged(w, 3, 9);
    world_check_readable(w, 10, RECORDS);
    int64_t base_offset = -1;
    assert_int_equal(stele_log_damaged(w->log, 0)->end_pos, world_pos(w, 10, 0));
    assert_ok(stele_log_truncate(w->log, 12));
    world_append(w, 5, 1);
    world_check_readable(w, 10, 17);
    assert_ok(stele_log_truncate(w->log, 3));
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    world_append(w, 3, 2);
    world_check_readable(w, 0, 6);
    world_reopen(w, 3, 3);
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    assert_ok(world_read(w, 5, &base_offset));
}

/* Rot that no start has seen, of headers in two places: a reader behind it, far from any entry of the index or where
 * every batch has one, is not refused. */
static void read_behind_unseen_damage(struct log_world *w, int index_interval_bytes)
{
    w->open.config.index_interval_bytes = index_interval_bytes;
    fill_one_segment(w);
    static const int64_t bad[] = {11, 4};
    int64_t ignored = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(bad); i++) {
        int64_t pos = world_pos(w, bad[i], 0);
        for (int k = 0; k < 40; k++)
            assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + k, 0xff));
    }
    world_check_readable(w, 15, 17);
    assert_int_equal(world_read(w, 11, &ignored), STELE_DAMAGED_RANGE);
    world_check_readable(w, 5, 11);
    assert_int_equal(world_read(w, 4, &ignored), STELE_DAMAGED_RANGE);
    world_check_readable(w, 0, 4);
    world_check_readable(w, 12, RECORDS);
    world_reopen(w, RECORDS, RECORDS);
    assert_int_equal(stele_log_damaged_count(w->log), 2);
    world_check_readable(w, 5, 11);
    world_check_readable(w, 12, RECORDS);
}

/* A last offset that rotted and claims what later batches hold: a reader gets them, and a truncation among them keeps
 * those before it. */
static void test_last_offset_that_claims_more(void **state)
{
    struct log_world *w = *state;
    int64_t base_offset = -1;
    w->open.config.index_interval_bytes = 3000; /* no entry behind it */
    fill_one_segment(w);
    int64_t pos = world_pos(w, 4, 0), bytes = world_pos(w, 20, 0);
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + STELE_BATCH_POS_ATTRIBUTES + 4, 1));
    assert_ok(world_read(w, 5, &base_offset));
    assert_int_equal(base_offset, 5);
    world_check_readable(w, 0, 4);
    world_check_readable(w, 5, RECORDS);
    assert_ok(stele_log_truncate(w->log, 20));
    assert_int_equal(world_size(w, world_file(0, ".log")), bytes);
    world_append(w, 2, 1);
    world_check_readable(w, 5, 22);
}

/* A size that rotted and leads to the beginning of a later batch: none is passed over. */
static void test_size_that_leads_over_batches(void **state)
{
    struct log_world *w = *state;
    w->open.config.index_interval_bytes = 3000;
    fill_one_segment(w);
    int64_t pos = world_pos(w, 4, 0), length = world_pos(w, 8, 0) - pos - STELE_BATCH_PREFIX_BYTES, base_offset = -1;
    uint8_t bytes[4] = {0, 0, (uint8_t)(length >> 8), (uint8_t)length};
    world_write(w, world_file(0, ".log"), bytes, sizeof(bytes), pos + STELE_BATCH_POS_LENGTH);
    assert_ok(world_read(w, 6, &base_offset));
    assert_int_equal(base_offset, 6);
    world_check_readable(w, 5, RECORDS);
}

static void test_reads_behind_unseen_damage(void **state)
{
    read_behind_unseen_damage(*state, 3000);
}

static void test_reads_behind_unseen_damage_with_entries(void **state)
{
    read_behind_unseen_damage(*state, 0);
}

/* A last offset that rotted: the batch that claims others does not stand for them. */
static void test_last_offset_that_claims_others(void **state)
{
    struct log_world *w = *state;
    w->open.config.index_interval_bytes = 3000;
    fill_one_segment(w);
    for (int64_t bad = 4; bad < 20; bad += 11)
        assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, world_pos(w, bad, 0) + 26, 0x62));
    world_check_readable(w, 5, 15);
    world_check_readable(w, 16, RECORDS);
    world_check_readable(w, 0, 4);
}

/* Rot that no start has seen: a truncation in its segment does not take the sound batches behind it along. */
static void test_truncation_behind_unseen_damage(void **state)
{
    struct log_world *w = *state;
    w->open.config.index_interval_bytes = 3000; /* no entry behind it */
    fill_one_segment(w);
    int64_t pos = world_pos(w, 4, 0), bytes = world_pos(w, 20, 0), ignored = 0;
    for (int i = 0; i < 40; i++)
        assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + i, 0xff));
    assert_int_equal(world_read(w, 4, &ignored), STELE_DAMAGED_RANGE);
    assert_ok(stele_log_truncate(w->log, 20));
    assert_int_equal(world_size(w, world_file(0, ".log")), bytes);
    assert_int_equal(stele_log_end_offset(w->log), 20);
    world_append(w, 2, 1);
    world_check_readable(w, 20, 22);
    world_reopen(w, 20, 20);
    check_all_but(w, 4, 22);
    assert_ok(stele_log_truncate(w->log, 4)); /* at the damage: nothing behind it is wanted */
    assert_int_equal(world_size(w, world_file(0, ".log")), pos);
}

/* Rot that no start has seen, in two places: a truncation to the second takes what rotted there along, so that no
 * reader of the batches between gets it. */
static void truncate_to_second_damage(struct log_world *w, int index_interval_bytes)
{
    w->open.config.index_interval_bytes = index_interval_bytes;
    fill_one_segment(w);
    int64_t first = world_pos(w, 4, 0), second = world_pos(w, 20, 0), end = world_size(w, world_file(0, ".log"));
    for (int64_t pos = first; pos < end; pos = pos + 1 == first + 40 ? second : pos + 1)
        assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos, 0xff));
    assert_ok(stele_log_truncate(w->log, 20));
    assert_int_equal(world_size(w, world_file(0, ".log")), second);
    world_check_readable(w, 5, 20);
    world_append(w, 2, 1);
    world_check_readable(w, 20, 22);
    assert_ok(stele_log_flush(w->log));
    world_reopen(w, 22, 22);
    check_all_but(w, 4, 22);
}

static void test_truncation_to_second_damage(void **state)
{
    truncate_to_second_damage(*state, 3000);
}

static void test_truncation_to_second_damage_with_entries(void **state)
{
    truncate_to_second_damage(*state, 0);
}

/* Rot below the log's start, in a segment that a restart of the log or a truncation to its first offset began: it takes
 * nothing of what is alive along, though no flush has reached that. */
static void rot_below_start(struct log_world *w, bool is_restart)
{
    enum { BASE = 50, START = 55, END = 60 };
    w->open.config.segment_bytes = 4000;
    world_open(w);
    world_append(w, RECORDS, 0);
    assert_ok(stele_log_restart_at(w->log, BASE));
    world_append(w, END - BASE, 1);
    if (!is_restart) {
        assert_ok(stele_log_restart_at(w->log, BASE));
        world_append(w, END - BASE + 1, 2);
        assert_ok(stele_log_truncate(w->log, BASE));
        world_append(w, END - BASE, 3);
    }
    assert_ok(sim_disk_flip(w->disk, world_file(BASE, ".log").text, world_pos(w, START, BASE) - 1, 1));
    w->open.log_start_offset = START;
    world_reopen(w, BASE, START);
    assert_int_equal(stele_log_end_offset(w->log), END);
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    world_check_readable(w, START, END);
}

static void test_rot_below_the_start_after_a_restart(void **state)
{
    rot_below_start(*state, true);
}

static void test_rot_below_the_start_after_a_truncation_to_nothing(void **state)
{
    rot_below_start(*state, false);
}

/* Rot of the batch before a truncation, which no start has seen: what is appended from there on is not lost with it
 * when the process dies before the next flush. */
static void test_truncation_right_behind_unseen_damage(void **state)
{
    struct log_world *w = *state;
    fill_one_segment(w);
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, world_pos(w, 20, 0) - 1, 1));
    assert_ok(stele_log_truncate(w->log, 20));
    world_append(w, 2, 1);
    world_reopen(w, stele_log_checkpoint_point(w->log), 22);
    assert_int_equal(stele_log_end_offset(w->log), 22);
    check_all_but(w, 19, 22);
}

/* A copy of what a clean stop left, open. */
static void begin_open_copy(struct log_world *copy, struct log_world *w)
{
    begin_copy(copy, w);
    copy->open.config = w->open.config;
    copy->open.was_clean = true;
    copy->open.recovery_point = copy->open.high_watermark = RECORDS;
    world_open(copy);
}

/* Looks at the batch of an offset because somebody could not use it. */
static enum stele_err doubt(struct log_world *w, int64_t offset)
{
    struct stele_log_doubt doubt;
    enum stele_err err = stele_log_doubt_begin(w->log, offset, &doubt);
    if (err != STELE_OK)
        return err;
    stele_log_doubt_work(&doubt);
    return stele_log_doubt_end(w->log, &doubt);
}

static void check_known(struct log_world *w, int64_t bad)
{
    w->report.found_damage = true; /* after the start */
    check_all_but(w, bad, RECORDS);
}

/* Every bit of a batch that rots while the log is open. Whether a read of it still gets bytes or not, in doubt they are
 * looked at, and it is damaged from then on, it and no other, here and at later starts. A doubt of what is sound
 * changes nothing. */
static void test_doubt_of_every_bit(void **state)
{
    struct log_world *w = *state;
    world_fill(w, RECORDS);
    int64_t base_offset = world_base(w, 1), bad = base_offset + 2;
    int64_t from = world_pos(w, bad, base_offset), end = world_pos(w, bad + 1, base_offset);
    world_stop(w);
    for (int64_t bit = from * 8; bit < end * 8; bit++) {
        int64_t at = bit / 8 - from;
        struct log_world copy;
        bool is_uncovered = at < STELE_BATCH_POS_LENGTH || (at >= STELE_BATCH_POS_EPOCH && at < STELE_BATCH_POS_MAGIC);
        begin_open_copy(&copy, w);
        flip_bit(&copy, world_file(base_offset, ".log"), bit);
        for (int64_t offset = bad + 2; offset < RECORDS; offset++)
            assert_int_equal(doubt(&copy, offset), STELE_OK);
        assert_int_equal(stele_log_damage_offset(copy.log), -1);
        if (!is_uncovered) {
            assert_int_equal(doubt(&copy, bad), STELE_DAMAGED_RANGE);
            assert_int_equal(stele_log_damage_offset(copy.log), bad);
            assert_int_equal(stele_log_damage_offset(copy.log), bad);
            world_check_readable(&copy, 0, bad);
            world_check_readable(&copy, bad + 1, RECORDS);
            if (stele_log_damaged_count(copy.log) > 0) {
                check_known(&copy, bad);
                assert_int_equal(doubt(&copy, bad), STELE_END);
                assert_int_equal(copy.test.metrics.log_damaged_ranges, 1);
            }
            world_append(&copy, 2, 0);
            copy.open.is_suspect = true;
            copy.open.suspect_offset = bad;
            world_reopen(&copy, RECORDS, RECORDS);
            check_all_but(&copy, bad, RECORDS + 2);
            assert_int_equal(copy.test.metrics.log_damaged_ranges, 1);
        }
        world_deinit(&copy);
    }
}

/* What no checksum covers is told by the batches before: an offset or an epoch that falls. */
static void test_doubt_of_what_no_checksum_covers(void **state)
{
    static const struct {
        int64_t at; /* in the batch of offset 9 */
        uint8_t mask;
    } rots[] = {{7, 0x08}, {7, 0x01}, {STELE_BATCH_POS_EPOCH + 3, 2}};
    struct log_world *w = *state;
    w->open.config.segment_bytes = 4000;
    world_open(w);
    world_append(w, RECORDS, 3);
    assert_ok(stele_log_flush(w->log));
    world_stop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(rots); i++) {
        struct log_world copy;
        begin_open_copy(&copy, w);
        assert_ok(
            sim_disk_flip(copy.disk, world_file(0, ".log").text, world_pos(&copy, 9, 0) + rots[i].at, rots[i].mask));
        assert_int_equal(doubt(&copy, 9), STELE_DAMAGED_RANGE);
        assert_in_range(stele_log_damage_offset(copy.log), 8, 9);
        copy.open.is_suspect = true;
        copy.open.suspect_offset = stele_log_damage_offset(copy.log);
        world_reopen(&copy, RECORDS, RECORDS);
        check_all_but(&copy, 9, RECORDS);
        world_deinit(&copy);
    }
}

/* A replicated log whose first batch has the offsets 0 to 2, and five more batches. */
static void fill_with_long_batch(struct log_world *w)
{
    struct stele_batch_options options = world_options(STELE_NO_PRODUCER_ID, STELE_NO_SEQUENCE, 0);
    struct stele_batch_builder *builder = stele_batch_builder_new(w->test.env.mem, &options);
    struct stele_buf *batch = NULL;
    for (int i = 0; i < 3; i++)
        assert_ok(stele_batch_builder_add(builder, &(struct stele_record_in){.timestamp = WORLD_TIME}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    w->open.is_replicated = true;
    world_open(w);
    assert_ok(world_put(w, batch, STELE_ORIGIN_CLIENT, 3));
    world_append(w, 5, 3);
    assert_ok(stele_log_flush(w->log));
    stele_log_set_high_watermark(w->log, 8);
}

static void test_cleaned_batch_without_a_compaction_state(void **state)
{
    struct log_world *w = *state;
    uint8_t bytes[512];
    fill_with_long_batch(w);
    const size_t file_bytes = sim_disk_peek(w->disk, world_file(0, ".log").text, bytes, sizeof(bytes), 0);
    const size_t count = STELE_BATCH_PREFIX_BYTES + (size_t)stele_get_i32(bytes + STELE_BATCH_POS_LENGTH);
    assert_true(count < file_bytes);
    stele_put_i32(bytes + STELE_BATCH_HEADER_BYTES - 4, 2); /* the record count */
    stele_batch_restamp_time(bytes, count, 0, WORLD_TIME);
    world_drop(w);
    world_write(w, world_file(0, ".log"), bytes, count, 0);
    struct log_world copy;
    begin_copy(&copy, w);
    world_reopen(w, 0, 8);
    world_check_damaged(w, 0, 2);
    world_check_readable(w, 3, 8);

    /* It is no torn tail above the checkpoints either. */
    copy.open.is_replicated = true;
    world_reopen(&copy, 0, 0);
    assert_int_equal(stele_log_end_offset(copy.log), 8);
    world_check_damaged(&copy, 0, 2);
    world_deinit(&copy);
}

static void test_corrupt_epoch_around_the_log_start(void **state)
{
    struct log_world *w = *state;
    fill_with_long_batch(w);
    assert_ok(stele_log_set_start_offset(w->log, 1));
    assert_int_equal(doubt(w, 1), STELE_OK);
    flip_bit(w, world_file(0, ".log"), (STELE_BATCH_POS_EPOCH + 3) * 8);
    assert_int_equal(doubt(w, 1), STELE_DAMAGED_RANGE);
    assert_int_equal(stele_log_damage_offset(w->log), 1);
}

/* A cut, a deletion or a restart between question and answer: what was looked at is not there any more. */
static void test_doubt_of_what_is_gone(void **state)
{
    struct log_world *w = *state;
    struct stele_log_doubt doubt;
    fill_one_segment(w);
    int64_t pos = world_pos(w, 20, 0) - 1;
    assert_int_equal(stele_log_doubt_begin(w->log, RECORDS, &doubt), STELE_END);
    world_stop(w);
    for (int way = 0; way < 3; way++) {
        struct log_world copy;
        begin_open_copy(&copy, w);
        assert_ok(sim_disk_flip(copy.disk, world_file(0, ".log").text, pos, 1));
        assert_ok(stele_log_doubt_begin(copy.log, 19, &doubt));
        if (way == 0)
            assert_ok(stele_log_truncate(copy.log, 10));
        else if (way == 1)
            assert_ok(stele_log_set_start_offset(copy.log, 20));
        else
            assert_ok(stele_log_restart_at(copy.log, 50));
        stele_log_doubt_work(&doubt);
        assert_ok(stele_log_doubt_end(copy.log, &doubt));
        assert_int_equal(stele_log_damage_offset(copy.log), -1);
        if (way == 1)
            assert_int_equal(stele_log_doubt_begin(copy.log, 19, &doubt), STELE_END);
        world_deinit(&copy);
    }
}

/* Every call and allocation of a doubt fails once: it is not taken for sound, nor for damage that it is not, and asked
 * again it says what is so. */
static void test_doubt_that_fails(void **state)
{
    struct log_world *w = *state;
    fill_one_segment(w);
    int64_t pos = world_pos(w, 20, 0) - 1;
    world_stop(w);
    for (size_t i = 0; i < WORLD_FAULTS; i++) {
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            struct log_world copy;
            begin_open_copy(&copy, w);
            assert_ok(sim_disk_flip(copy.disk, world_file(0, ".log").text, pos, 1));
            world_arm(&copy, &world_faults[i], at);
            enum stele_err err = doubt(&copy, 19);
            has_struck = world_has_struck(&copy, &world_faults[i]);
            world_disarm(&copy);
            assert_true(err == STELE_DAMAGED_RANGE || has_struck);
            assert_true(err != STELE_OK && err != STELE_END);
            if (err != STELE_DAMAGED_RANGE && !stele_log_is_failed(copy.log)) {
                assert_int_equal(stele_log_damage_offset(copy.log), -1);
                assert_int_equal(doubt(&copy, 19), STELE_DAMAGED_RANGE);
            }
            if (!stele_log_is_failed(copy.log))
                check_known(&copy, 19);
            world_deinit(&copy);
        }
    }
}

static void fill_epochs(struct log_world *w)
{
    static const int32_t epochs[] = {0, 1, 1, 3, 12, 13, 13, 40, 40, 41};
    world_open(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(epochs); i++)
        world_append(w, 3, epochs[i]);
    assert_ok(stele_log_flush(w->log));
}

static void check_epochs(struct log_world *w, const int32_t *want)
{
    assert_int_equal(w->report.cut_offset, -1);
    assert_false(w->report.found_damage);
    world_check_readable(w, 0, RECORDS);
    for (int64_t offset = 0; offset < RECORDS; offset++)
        assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset), want[offset]);
}

/* Every bit of the file of epochs, which has no checksum: after any stop it is right, or rebuilt. Where it says less
 * than it could, that is of the first epoch's beginning. */
static void test_every_bit_of_the_epochs(void **state)
{
    struct log_world *w = *state;
    int32_t want[RECORDS];
    fill_epochs(w);
    for (int64_t offset = 0; offset < RECORDS; offset++)
        want[offset] = stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset);
    world_drop(w);
    int64_t bytes = world_size(w, world_path(STELE_LEADER_EPOCH_FILE));
    for (int64_t bit = 0; bit < bytes * 8; bit++) {
        for (int64_t point = 5; point <= RECORDS; point += RECORDS - 5) {
            struct log_world copy;
            begin_copy(&copy, w);
            flip_bit(&copy, world_path(STELE_LEADER_EPOCH_FILE), bit);
            world_reopen(&copy, point, RECORDS);
            check_epochs(&copy, want);
            world_deinit(&copy);
        }
    }
    world_open(w);
    world_stop(w);
    for (int64_t bit = 0; bit < bytes * 8; bit++) {
        struct log_world copy;
        begin_copy(&copy, w);
        flip_bit(&copy, world_path(STELE_LEADER_EPOCH_FILE), bit);
        copy.open.was_clean = true;
        copy.open.recovery_point = copy.open.high_watermark = RECORDS;
        world_open(&copy);
        check_epochs(&copy, want);
        world_deinit(&copy);
    }
}

/* The file of epochs is gone, and a batch rotted where an epoch begins, in a segment that no scan reads: the epochs of
 * the batches behind it are found all the same. */
static void test_epochs_behind_rot(void **state)
{
    struct log_world *w = *state;
    int32_t want[RECORDS];
    fill_epochs(w);
    for (int64_t offset = 0; offset < RECORDS; offset++)
        want[offset] = stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset);
    int64_t pos = world_pos(w, 3, 0);
    assert_true(world_base(w, 1) > 5);
    world_drop(w);
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + STELE_BATCH_HEADER_BYTES, 1));
    world_delete(w, world_path(STELE_LEADER_EPOCH_FILE));
    world_reopen(w, RECORDS, RECORDS);
    for (int64_t offset = 4; offset < RECORDS; offset++)
        assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset), want[offset]);
}

/* Every bit of a history that tells of a deletion from the front: no start deletes what is alive. */
static void test_every_bit_of_the_history(void **state)
{
    struct log_world *w = *state;
    int deleted = 0;
    world_fill(w, MANY);
    int64_t start = world_base(w, 3), left = stele_log_bytes(w->log);
    for (int i = 0; i < 3; i++)
        left -= stele_log_segment(w->log, i)->bytes;
    stele_log_set_high_watermark(w->log, MANY);
    w->open.config.retention_bytes = left;
    stele_log_set_config(w->log, &w->open.config);
    assert_ok(stele_log_retain(w->log, &deleted));
    assert_int_equal(deleted, 3);
    assert_ok(stele_log_flush(w->log));
    world_drop(w);
    int64_t bytes = world_size(w, world_path(STELE_HISTORY_FILE));
    for (int64_t bit = 0; bit < bytes * 8; bit++) {
        struct log_world copy;
        begin_copy(&copy, w);
        flip_bit(&copy, world_path(STELE_HISTORY_FILE), bit);
        world_reopen(&copy, MANY, MANY);
        assert_int_equal(stele_log_start_offset(copy.log), start);
        world_check_readable(&copy, start, MANY);
        world_deinit(&copy);
    }
}

#define CASE(function) cmocka_unit_test_setup_teardown(function, set_up, world_tear_down)

static void scrub(struct log_world *w)
{
    struct stele_log_scrub step = {.end_offset = stele_log_end_offset(w->log), .max_bytes = 300};
    while (step.offset < step.end_offset) {
        enum stele_err err = stele_log_scrub_begin(w->log, &step);
        if (err == STELE_OK) {
            stele_log_scrub_work(&step);
            err = stele_log_scrub_end(w->log, &step);
        }
        assert_true(err == STELE_OK || err == STELE_END || err == STELE_DAMAGED_RANGE);
    }
}

/* Reads as a consumer does, in large slices, and checks that none holds the bytes [pos, end) of that file. */
static void consume(struct log_world *w, struct path path, int64_t pos, int64_t end)
{
    for (int64_t offset = 0; offset < RECORDS; offset++) {
        const struct stele_read read = {.offset = offset, .bound = RECORDS, .max_bytes = 1 << 20};
        struct stele_slice slice = {.file = NULL};
        enum stele_err err = stele_log_read(w->log, &read, &slice);
        if (err == STELE_OK && stele_slice_load(w->test.env.mem, stele_cached_file_send(slice.file)->file, slice.pos,
                                                (int64_t)slice.bytes) == STELE_IO) {
            stele_log_slice_unreadable(w->log, &slice);
            stele_slice_release(&slice);
            err = stele_log_read(w->log, &read, &slice);
        }
        assert_true(err == STELE_OK || err == STELE_DAMAGED_RANGE);
        if (err == STELE_OK && strcmp(stele_cached_file_path(slice.file), path.text) == 0)
            assert_true(slice.pos >= end || slice.pos + (int64_t)slice.bytes <= pos);
        stele_slice_release(&slice);
    }
}

enum finder { BY_READ, BY_SCRUB, BY_CLEAN_START, BY_RECOVERY, FINDER_COUNT };

/* After the fault: the log knows exactly [first, last] as damaged, also after restarts. */
static void find_and_check(struct log_world *w, enum finder finder, int64_t first, int64_t last)
{
    if (finder >= BY_CLEAN_START) {
        world_drop(w);
        w->open.was_clean = finder == BY_CLEAN_START;
        w->open.is_suspect = w->open.was_open = finder == BY_RECOVERY;
        world_open(w);
        w->open.is_suspect = w->open.was_open = false;
    }
    if (finder == BY_SCRUB || finder == BY_CLEAN_START)
        scrub(w);
    for (int round = 0; round < 3; round++) {
        w->report.found_damage = true;
        assert_int_equal(stele_log_end_offset(w->log), RECORDS);
        world_check_damaged(w, first, last);
        world_check_readable(w, 0, first);
        world_check_readable(w, last + 1, RECORDS);
        if (round == 0)
            world_stop(w);
        world_drop(w);
        w->open.was_clean = round == 0;
        world_open(w);
    }
}

/* No CRC covers these fields. The batches are first and last in a segment, in an epoch and in the log. */
static void test_corrupt_base_offset_or_epoch(void **state)
{
    static const struct {
        int at;
        uint8_t mask;
    } flips[] = {{7, 1}, {7, 2}, {7, 0x40}, {4, 1}, {1, 1}, {0, 0x80}, {15, 1}, {15, 2}, {15, 0x40}, {12, 0x80}};
    static const int64_t batches[] = {0, 6, 7, 9, 10, 12, 28, 29};
    struct log_world *w = *state;
    world_open(w);
    world_append(w, 10, 2);
    world_append(w, RECORDS - 10, 3);
    const int64_t bytes = world_pos(w, 1, 0);
    world_stop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(batches) * STELE_ARRAY_LEN(flips) * FINDER_COUNT; i++) {
        const enum finder finder = (enum finder)(i % FINDER_COUNT);
        const size_t flip = i / FINDER_COUNT % STELE_ARRAY_LEN(flips);
        const int64_t bad = batches[i / FINDER_COUNT / STELE_ARRAY_LEN(flips)], pos = bad % 7 * bytes;
        const struct path path = world_file(bad / 7 * 7, ".log");
        struct log_world copy;
        begin_open_copy(&copy, w);
        assert_ok(sim_disk_flip(copy.disk, path.text, pos + flips[flip].at, flips[flip].mask));
        if (finder == BY_READ)
            consume(&copy, path, pos, pos + bytes);
        find_and_check(&copy, finder, bad, bad);
        world_deinit(&copy);
    }
}

/* Without a manifest, nothing tells which of two epochs that are out of order is the corrupt one. */
static void test_import_with_epochs_out_of_order(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_fill(w, RECORDS);
    world_flip(w, world_file(7, ".log"), world_pos(w, 13, 7) + 15);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    world_lose_manifest(w);
    world_reopen(w, 0, RECORDS);
    world_check_damaged(w, 0, RECORDS - 1);
    assert_int_equal(w->report.bytes_cut, 0);
    assert_true(stele_set_aside_plan(w->log, false).is_all);
}

/* Below the recovery point, recovery reads only a few headers. It must not make a corrupt one the truth. */
static void test_corrupt_epoch_is_not_adopted(void **state)
{
    static const struct {
        int64_t offset;
        uint8_t mask;
        bool has_file;
    } cases[] = {{0, 0x20, true}, {0, 0x20, false}, {9, 1, true}, {10, 2, true}};
    struct log_world *w = *state;
    world_open(w);
    world_append(w, 10, 2);
    world_append(w, RECORDS - 10, 6);
    const int64_t bytes = world_pos(w, 1, 0);
    world_stop(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const int64_t bad = cases[i].offset;
        struct log_world copy;
        begin_copy(&copy, w);
        copy.open.is_replicated = true;
        if (!cases[i].has_file)
            world_delete(&copy, world_path(STELE_LEADER_EPOCH_FILE));
        assert_ok(sim_disk_flip(copy.disk, world_file(bad / 7 * 7, ".log").text, bad % 7 * bytes + 15, cases[i].mask));
        world_reopen(&copy, RECORDS, RECORDS);
        scrub(&copy);
        assert_int_equal(stele_log_damage_offset(copy.log), bad);
        assert_int_equal(stele_log_damage_end(copy.log, bad), bad + 1);
        world_deinit(&copy);
    }
}

/* The manifest and the checksum of the epoch file are lost, and the flipped epoch is in order. The batch is in a sealed
 * segment, at the edge of one, or in the last one. */
static void test_import_doubts_a_single_epoch(void **state)
{
    static const struct {
        int64_t offset;
        uint8_t mask;
    } cases[] = {{0, 2}, {9, 1}, {9, 4}, {10, 4}, {13, 1}, {14, 1}, {RECORDS - 2, 8}, {RECORDS - 1, 1}};
    struct log_world *w = *state;
    world_open(w);
    world_append(w, 10, 2);
    world_append(w, 4, 6);
    world_append(w, RECORDS - 15, 7);
    world_append(w, 1, 16);
    const int64_t bytes = world_pos(w, 1, 0);
    world_stop(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(cases); i++) {
        const int64_t bad = cases[i / 2].offset;
        struct log_world copy;
        begin_copy(&copy, w);
        copy.open.is_replicated = true;
        world_lose_manifest(&copy);
        assert_ok(
            sim_disk_flip(copy.disk, world_file(bad / 7 * 7, ".log").text, bad % 7 * bytes + 15, cases[i / 2].mask));
        copy.open.was_clean = i % 2 == 1;
        copy.open.recovery_point = copy.open.high_watermark = RECORDS;
        world_open(&copy);
        assert_int_equal(stele_log_damage_offset(copy.log), bad);
        world_stop(&copy);
        world_open(&copy);
        assert_int_equal(stele_log_damage_offset(copy.log), bad);
        world_deinit(&copy);
    }
}

enum { TAIL_POINT = 5 };

/* Imports a copy of a killed log, with one flipped epoch and the recovery point and high watermark at TAIL_POINT. */
static void import_tail(struct log_world *copy, struct log_world *w, int64_t pos, int64_t bad, uint8_t mask)
{
    begin_copy(copy, w);
    copy->open.is_replicated = w->open.is_replicated;
    world_lose_manifest(copy);
    assert_ok(sim_disk_flip(copy->disk, world_file(bad / 7 * 7, ".log").text, pos + 15, mask));
    world_reopen(copy, TAIL_POINT, TAIL_POINT);
}

static void check_only_damage(struct log_world *w, int64_t bad)
{
    assert_int_equal(stele_log_end_offset(w->log), RECORDS);
    assert_int_equal(stele_log_damage_offset(w->log), bad);
    assert_int_equal(stele_log_damage_end(w->log, bad), bad + 1);
    assert_int_equal(stele_log_epochs(w->log)->count, 2);
    assert_int_equal(stele_log_epochs(w->log)->entries[1].start_offset, 10);
    assert_int_equal(stele_epoch_cache_latest(stele_log_epochs(w->log)), 6);
}

/* The flipped epoch is in order or too high. The first batch is the last one below the recovery point. */
static void test_import_doubts_an_epoch_above_the_recovery_point(void **state)
{
    static const struct {
        int64_t offset;
        uint8_t mask;
    } cases[] = {{TAIL_POINT - 1, 8}, {TAIL_POINT, 8}, {9, 1}, {9, 4}, {10, 4}, {10, 2}, {13, 1}, {RECORDS - 2, 8}};
    struct log_world *w = *state, copy;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 10, 2);
    world_append(w, RECORDS - 10, 6);
    const int64_t bytes = world_pos(w, 1, 0);
    assert_ok(stele_log_flush(w->log));
    world_drop(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const int64_t bad = cases[i].offset;
        import_tail(&copy, w, bad % 7 * bytes, bad, cases[i].mask);
        check_only_damage(&copy, bad);
        world_reopen(&copy, TAIL_POINT, TAIL_POINT);
        check_only_damage(&copy, bad);
        world_deinit(&copy);
    }
    /* Stele's file may lack the epoch of the last batch. */
    import_tail(&copy, w, (RECORDS - 1) % 7 * bytes, RECORDS - 1, 1);
    assert_int_equal(stele_log_damage_offset(copy.log), -1);
    assert_int_equal(stele_epoch_cache_latest(stele_log_epochs(copy.log)), 7);
    world_deinit(&copy);
    /* Kafka's does not. The only replica keeps the batches behind a corrupt epoch. */
    world_delete(w, world_path(STELE_HISTORY_FILE));
    for (int64_t bad = RECORDS - 1; bad >= RECORDS - 2; bad--) {
        w->open.is_replicated = bad == RECORDS - 1;
        import_tail(&copy, w, bad % 7 * bytes, bad, 1);
        check_only_damage(&copy, bad);
        world_reopen(&copy, TAIL_POINT, TAIL_POINT);
        check_only_damage(&copy, bad);
        world_deinit(&copy);
    }
}

/* The flipped epoch is in order, so only the manifest shows it. */
static void test_scan_compares_epochs_with_the_manifest(void **state)
{
    static const int64_t borders[] = {10, 14}; /* inside a segment, and between two */
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(borders); i++) {
        const int64_t border = borders[i / 2], bad = border - (int64_t)(i % 2);
        struct log_world w;
        begin_copy(&w, *state);
        w.open.is_replicated = true;
        world_open(&w);
        world_append(&w, (int)border, 2);
        world_append(&w, RECORDS - (int)border, 3);
        const int64_t bytes = world_pos(&w, 1, 0);
        world_stop(&w);
        world_delete(&w, world_path(STELE_LOG_STATE_FILE));
        assert_ok(sim_disk_flip(w.disk, world_file(bad / 7 * 7, ".log").text, bad % 7 * bytes + 15, 1));
        for (int round = 0; round < 2; round++) {
            w.open.is_suspect = w.open.was_open = round == 0;
            world_reopen(&w, RECORDS, RECORDS);
            assert_int_equal(stele_log_damage_offset(w.log), bad);
            assert_int_equal(stele_log_damage_end(w.log, bad), bad + 1);
            world_stop(&w);
        }
        world_deinit(&w);
    }
}

/* The epochs that start behind a corrupt base offset are known without their file. */
static void test_epochs_behind_a_moved_batch(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 10, 2);
    world_append(w, RECORDS - 10, 6);
    const int64_t pos = world_pos(w, 8, 7);
    world_stop(w);
    assert_ok(sim_disk_flip(w->disk, world_file(7, ".log").text, pos + 2, 4));
    world_delete(w, world_path(STELE_LEADER_EPOCH_FILE));
    world_reopen(w, RECORDS, RECORDS);
    assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), 10), 6);
    scrub(w);
    assert_int_equal(stele_log_damage_offset(w->log), 8);
}

/* A search for offset 9 stops at the batch of offset 8, whose base offset has grown. */
static void test_corrupt_base_offset_does_not_lead_a_cut(void **state)
{
    struct log_world *w = *state;
    struct stele_log_cut cut;
    w->open.is_replicated = true;
    world_fill(w, RECORDS);
    assert_ok(sim_disk_flip(w->disk, world_file(7, ".log").text, world_pos(w, 8, 7) + 2, 4));
    assert_ok(stele_log_find_cut(w->log, 20, &cut));
    assert_int_equal(stele_log_find_cut(w->log, 9, &cut), STELE_DAMAGED_RANGE);
    assert_int_equal(stele_log_damage_offset(w->log), 8);
    assert_ok(sim_disk_flip(w->disk, world_file(14, ".log").text, STELE_BATCH_POS_MAGIC, 1));
    assert_int_equal(stele_log_find_cut(w->log, 15, &cut), STELE_DAMAGED_RANGE);
}

/* The second segment has offsets 7 to 13. The truncation is inside it, or at the base of the next. */
static void truncate_after_rot(int64_t bad, int64_t bit, int64_t offset)
{
    struct log_world w;
    world_init(&w, sim_disk_new(1));
    assert_ok(world_vfs(&w)->ops->mkdir(world_vfs(&w), WORLD_DIR));
    w.open.is_replicated = bad % 2 == 0;
    world_fill(&w, RECORDS);
    assert_int_equal(world_base(&w, 2), 14);
    flip_bit(&w, world_file(7, ".log"), 8 * world_pos(&w, bad, 7) + bit);
    assert_ok(stele_log_truncate(w.log, offset));
    world_append(&w, 3, 5);
    assert_int_equal(world_read(&w, bad, &(int64_t){0}), STELE_DAMAGED_RANGE);
    world_check_readable(&w, 0, bad);
    world_check_readable(&w, bad + 1, offset + 3);
    world_deinit(&w);
}

static void test_truncation_keeps_the_batches_after_a_corrupt_header(void **state)
{
    static const int64_t bits[] = {2 * 8 + 2, 7 * 8 + 4, 26 * 8 + 4}; /* two of baseOffset, one of lastOffsetDelta */
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(bits); i++) {
        for (int64_t bad = 7; bad < 14; bad++) {
            for (int64_t offset = bad + 1; offset <= 14; offset++)
                truncate_after_rot(bad, bits[i], offset);
        }
    }
}

/* An unclean election gave committed offsets to new records, and the node is killed before its next checkpoint. */
static void test_checkpoint_from_before_an_unclean_election(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 10, 1);
    world_append(w, RECORDS - 10, 3);
    world_drop(w);
    w->has_manifest = false;
    w->layout->epoch_count = 1;
    w->open.expected = (struct stele_log_extent){.is_known = true, .high_watermark = 20, .end_offset = 20, .epoch = 1};
    for (w->open.unclean_epoch = 3; w->open.unclean_epoch < 6; w->open.unclean_epoch += 2) { /* then a second one */
        world_reopen(w, 0, 0);
        assert_int_equal(stele_log_end_offset(w->log), RECORDS);
        assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), 10), 3);
    }
    w->open.unclean_epoch = 0; /* without such an election, those batches are not the committed ones */
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_end_offset(w->log), 10);
}

/* Above the recovery point, every bit of the epoch of the batches that bound an epoch. */
static void test_corrupt_epoch_after_a_crash(void **state)
{
    static const int64_t batches[] = {0, 9, 10, 19, 20, RECORDS - 1};
    struct log_world *w = *state;
    world_open(w);
    for (int32_t epoch = 1; epoch < 4; epoch++)
        world_append(w, 10, 2 * epoch + 1);
    assert_ok(stele_log_flush(w->log));
    stele_log_set_high_watermark(w->log, RECORDS);
    const struct stele_log_extent committed = stele_log_extent(w->log, INT64_MAX);
    const int64_t bytes = world_pos(w, 1, 0);
    world_drop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(batches) * 32; i++) {
        const int64_t bad = batches[i / 32];
        struct log_world copy;
        begin_copy(&copy, w);
        copy.open.is_replicated = true;
        copy.open.expected = committed;
        flip_bit(&copy, world_file(bad / 7 * 7, ".log"), (bad % 7 * bytes + STELE_BATCH_POS_EPOCH) * 8 + (int)i % 32);
        world_reopen(&copy, 0, RECORDS);
        check_all_but(&copy, bad, RECORDS);
        world_deinit(&copy);
    }
}

/* The file of epochs is from before a truncation, so it must not count against the batches that came after it. */
static void test_outdated_epochs_are_no_damage(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 10, 1);
    world_append(w, 10, 3);
    assert_ok(stele_log_flush(w->log));
    assert_ok(stele_log_truncate(w->log, 10));
    world_append(w, RECORDS - 10, 2);
    stele_log_set_high_watermark(w->log, RECORDS);
    w->open.expected = stele_log_extent(w->log, INT64_MAX);
    world_reopen(w, 0, RECORDS);
    world_check_readable(w, 0, RECORDS);
}

static void test_restored_epochs_are_no_damage(void **state)
{
    static const char *const names[] = {"leader-epoch-checkpoint", STELE_LOG_STATE_FILE};
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 10, 1);
    assert_ok(stele_log_flush(w->log));
    world_copy(w, world_path(names[0]), world_path("0.saved"), 0);
    world_copy(w, world_path(names[1]), world_path("1.saved"), 0);
    world_append(w, RECORDS - 10, 3);
    assert_ok(stele_log_flush(w->log));
    world_drop(w);
    for (int i = 0; i < 2; i++) {
        world_resize(w, world_path(names[i]), 0);
        world_copy(w, world_path(i == 0 ? "0.saved" : "1.saved"), world_path(names[i]), 0);
    }
    world_reopen(w, RECORDS, RECORDS);
    assert_int_equal(doubt(w, 12), STELE_OK);
    world_check_readable(w, 0, RECORDS);
}

static void check_whole(struct log_world *w, bool is_scrubbed_first)
{
    if (is_scrubbed_first)
        scrub(w);
    for (int64_t offset = RECORDS - 1; offset >= 0; offset--)
        world_check_readable(w, offset, offset + 1);
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    assert_int_equal(stele_log_end_offset(w->log), RECORDS);
}

/* A node has appended to copied segments, and restarted for each epoch. A digit is the epoch of a batch. */
static void test_epochs_that_go_down(void **state)
{
    static const struct {
        const char *epochs, *file; /* the file as release 0.4 leaves it; NULL: this release wrote the log */
    } logs[] = {
        {"222222222200000111113333333333", NULL},          {"222222222200000111112222222222", NULL},
        {"222222220333333333333333333333", NULL},          {"200000000000000111113333333333", NULL},
        {"000022222311111111113333333333", NULL},          {"222222222200000111113333333333", "0\n2\n2 0\n3 20\n"},
        {"222222222222201222222222222222", "0\n1\n2 0\n"},
    };
    (void)state;
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(logs); i++) {
        const char *epochs = logs[i / 2].epochs, *file = logs[i / 2].file;
        void *world = NULL;
        assert_int_equal(set_up(&world), 0);
        struct log_world *w = world;
        world_open(w);
        for (int offset = 0; offset < RECORDS; offset++) {
            if (offset > 0 && epochs[offset] != epochs[offset - 1]) {
                world_stop(w);
                world_open(w);
            }
            world_append(w, 1, epochs[offset] - '0');
        }
        const int64_t bytes = world_pos(w, 1, 0);
        world_stop(w);
        if (file != NULL) {
            world_lose_manifest(w);
            w->has_manifest = true;
            world_delete(w, world_path(STELE_LOG_STATE_FILE));
            world_delete(w, world_path(STELE_LEADER_EPOCH_FILE));
            world_write(w, world_path(STELE_LEADER_EPOCH_FILE), file, strlen(file), 0);
        }
        for (int round = 0; round < 2; round++) {
            world_open(w);
            check_whole(w, i % 2 == 0);
            world_stop(w);
        }
        for (int64_t point = 0; point <= RECORDS; point += 5) {
            struct log_world copy;
            begin_copy(&copy, w);
            world_reopen(&copy, point, RECORDS);
            check_whole(&copy, i % 2 == 0);
            world_deinit(&copy);
        }
        assert_ok(sim_disk_flip(w->disk, world_file(14, ".log").text, 3 * bytes + STELE_BATCH_POS_EPOCH + 3, 0x40));
        world_open(w);
        find_and_check(w, i % 2 == 0 ? BY_SCRUB : BY_RECOVERY, 17, 17);
        assert_int_equal(world_tear_down(&world), 0);
    }
}

/* The file of epochs, with its checksum, is that of the empty log. */
static void test_segments_copied_into_a_closed_log(void **state)
{
    struct log_world *w = *state;
    const struct path segment = world_file(0, ".log"), kept = world_path("kept");
    w->open.config.segment_bytes = 4000;
    world_open(w);
    world_append(w, RECORDS, 2);
    world_copy(w, segment, kept, 0);
    assert_ok(stele_log_truncate(w->log, 0));
    assert_ok(stele_log_begin_epoch(w->log, 0, 0));
    const struct stele_log_extent empty = stele_log_extent(w->log, INT64_MAX);
    world_stop(w);
    world_copy(w, kept, segment, 0);
    for (int is_replicated = 0; is_replicated < 2; is_replicated++) {
        struct log_world copy;
        begin_copy(&copy, w);
        copy.open.was_clean = true;
        copy.open.is_replicated = is_replicated;
        copy.open.expected = empty;
        world_open(&copy);
        check_whole(&copy, true);
        world_deinit(&copy);
    }
}

/* With other replicas, the same may be a segment of a divergent history. */
static void test_a_replica_tolerates_no_other_epochs(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, RECORDS, 3);
    const int64_t bytes = world_pos(w, 1, 0);
    world_stop(w);
    world_open(w);
    for (int64_t pos = 2 * bytes; pos < 4 * bytes; pos += bytes)
        assert_ok(sim_disk_flip(w->disk, world_file(7, ".log").text, pos + STELE_BATCH_POS_EPOCH + 3, 1));
    scrub(w);
    for (int round = 0; round < 2; round++) {
        assert_true(stele_log_damage_end(w->log, 9) > 0 && stele_log_damage_end(w->log, 10) > 0);
        world_reopen(w, RECORDS, RECORDS);
    }
}

/* After a crash, acknowledged records above the checkpoints may lie there. */
static void test_an_unreadable_end_keeps_the_only_replica_closed(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_file(0, ".log");
    fill_one_segment(w);
    const int64_t pos = world_pos(w, 13, 0), bytes = world_size(w, path);
    world_drop(w);
    assert_ok(sim_disk_spoil(w->disk, path.text, pos, bytes));
    for (int64_t point = 0; point <= 20; point += 10) {
        w->open.recovery_point = w->open.high_watermark = point;
        assert_int_equal(stele_log_open(&w->open, &w->log, &w->report, &w->error), STELE_IO);
        assert_non_null(strstr(w->error.text, path.text));
        assert_non_null(strstr(w->error.text, "stele log salvage"));
    }
    assert_ok(sim_disk_spoil(w->disk, path.text, 0, 0));
    world_reopen(w, 0, 0);
    world_check_readable(w, 0, RECORDS);

    /* A replica that can refetch opens. */
    assert_ok(sim_disk_spoil(w->disk, path.text, pos, bytes));
    w->open.is_replicated = true;
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_damaged_count(w->log), 1);
}

static void test_rejected_last_epoch(void **state)
{
    struct log_world *w = *state;
    fill_one_segment(w);
    world_append(w, 1, 64);
    stele_log_reject_last_epoch(w->log);
    w->report.found_damage = true;
    check_all_but(w, RECORDS, RECORDS + 1);

    /* A deleted batch is no damage. */
    world_append(w, 1, 128);
    stele_log_set_high_watermark(w->log, RECORDS + 2);
    assert_ok(stele_log_set_start_offset(w->log, RECORDS + 2));
    stele_log_reject_last_epoch(w->log);
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    assert_int_equal(stele_epoch_cache_latest(stele_log_epochs(w->log)), -1);
}

static void test_unreadable_sectors(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_file(0, ".log");
    fill_one_segment(w);
    const int64_t bytes = world_pos(w, 1, 0);
    world_stop(w);
    for (int64_t i = 0; i < (int64_t)5 * FINDER_COUNT; i++) {
        const int64_t pos = i / FINDER_COUNT * 512;
        struct log_world copy;
        begin_open_copy(&copy, w);
        assert_ok(sim_disk_spoil(copy.disk, path.text, pos, pos + 512));
        if (i % FINDER_COUNT == BY_READ)
            consume(&copy, path, pos, pos + 512);
        find_and_check(&copy, (enum finder)(i % FINDER_COUNT), pos / bytes,
                       stele_min_i64((pos + 511) / bytes, RECORDS - 1));
        world_append(&copy, 2, 0);
        world_check_readable(&copy, RECORDS, RECORDS + 2);
        world_deinit(&copy);
    }

    /* It is no torn tail, even above all checkpoints. */
    assert_ok(sim_disk_spoil(w->disk, path.text, 512, 1024));
    world_reopen(w, 0, 0);
    world_check_damaged(w, 512 / bytes, 1023 / bytes);
    assert_int_equal(stele_log_end_offset(w->log), RECORDS);
}

static void test_other_unreadable_files_are_rebuilt(void **state)
{
    struct log_world *w = *state;
    const struct path paths[] = {world_file(7, ".index"),
                                 world_file(28, ".index"),
                                 world_file(7, ".timeindex"),
                                 world_file(0, ".txnindex"),
                                 world_file(RECORDS, ".snapshot"),
                                 world_path(STELE_HISTORY_FILE),
                                 world_path(STELE_LEADER_EPOCH_FILE)};
    world_open(w);
    world_append_txn(w, 7, 0);
    world_append_abort(w, 7);
    world_append(w, RECORDS - 2, 1);
    world_stop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(paths); i++)
        assert_ok(sim_disk_spoil(w->disk, paths[i].text, 0, 1));
    world_open(w);
    world_check_readable(w, 0, RECORDS);
    assert_int_equal(stele_log_epochs(w->log)->count, 2);
    world_append(w, 8, 1);
    world_stop(w);
}

static void test_a_failed_disk_is_no_damage(void **state)
{
    struct log_world *w = *state;
    int64_t ignored = 0;
    world_fill(w, RECORDS);
    sim_disk_break(w->disk, "*", SIM_DISK_BIT(SIM_DISK_READ) | SIM_DISK_BIT(SIM_DISK_WRITE), STELE_IO, 0);
    assert_int_equal(world_read(w, 3, &ignored), STELE_IO);
    assert_true(stele_log_is_failed(w->log));
}

/* The length of the tail is unknown then, so a log that went on behind a hole would assign offsets twice. */
static void test_a_file_that_refuses_every_read_keeps_the_log_closed(void **state)
{
    struct log_world *w = *state;
    fill_one_segment(w);
    world_drop(w);
    sim_disk_break(w->disk, "*.log", SIM_DISK_BIT(SIM_DISK_READ), STELE_IO, 0);
    assert_int_equal(stele_log_open(&w->open, &w->log, &w->report, &w->error), STELE_IO);
    sim_disk_mend(w->disk, "*.log");
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_segment_count(w->log), 1);
    world_check_readable(w, 0, RECORDS);
}

static enum stele_err recheck(struct log_world *w)
{
    struct stele_log_doubt doubt;
    const enum stele_err err = stele_log_recheck_begin(w->log, 0, &doubt);
    if (err != STELE_OK)
        return err;
    stele_log_recheck_work(&doubt);
    return stele_log_recheck_end(w->log, &doubt);
}

static void set_readable(struct log_world *w, int64_t base_offset, bool is_readable)
{
    assert_ok(sim_disk_spoil(w->disk, world_file(base_offset, ".log").text, 0, is_readable ? 0 : WORLD_SEGMENT_BYTES));
}

static enum stele_err put_sequence(struct log_world *w, int32_t sequence)
{
    const struct stele_batch_options options = world_options(5, sequence, 0);
    return world_put(w, world_build(w, &options, stele_log_end_offset(w->log)), STELE_ORIGIN_CLIENT, 0);
}

/* The producer's last batch is in the segment that cannot be read for a while. */
static void test_a_read_error_that_passes(void **state)
{
    enum { FOUND_BY_RECOVERY = 1, RESTARTS = 2, CRASHES_AFTERWARDS = 4, WAYS = 8 };
    struct log_world *w = *state;
    world_open(w);
    for (int32_t sequence = 0; sequence < 10; sequence++)
        assert_ok(put_sequence(w, sequence));
    world_append(w, RECORDS - 10, 0);
    world_stop(w);
    for (int way = 0; way < WAYS; way++) {
        struct log_world copy;
        struct stele_log_state stored;
        struct stele_time_offset found;
        int64_t ignored = 0;
        begin_open_copy(&copy, w);
        set_readable(&copy, 7, false);
        if (way & FOUND_BY_RECOVERY)
            world_reopen(&copy, 0, RECORDS);
        assert_int_equal(world_read(&copy, 8, &ignored), STELE_DAMAGED_RANGE);
        assert_int_equal(recheck(&copy), STELE_DAMAGED_RANGE);
        set_readable(&copy, 7, true);
        if (way & RESTARTS) {
            world_stop(&copy);
            world_open(&copy);
        } else {
            assert_ok(recheck(&copy));
        }
        assert_int_equal(stele_log_damaged_count(copy.log), 0);
        assert_ok(stele_log_state_read(world_vfs(&copy), WORLD_DIR, &stored));
        assert_int_equal(stored.damage_count, 0);
        if (way & CRASHES_AFTERWARDS)
            world_reopen(&copy, RECORDS, RECORDS);
        world_check_readable(&copy, 0, RECORDS);
        assert_ok(stele_log_offset_at(copy.log, WORLD_TIME + 9, &found));
        assert_int_equal(found.offset, 9);
        assert_ok(put_sequence(&copy, 8));
        assert_ok(put_sequence(&copy, 9));
        assert_int_equal(stele_log_end_offset(copy.log), RECORDS);
        assert_ok(put_sequence(&copy, 10));
        assert_int_equal(stele_log_end_offset(copy.log), RECORDS + 1);
        world_deinit(&copy);
    }
}

static void test_a_read_error_that_hid_real_damage(void **state)
{
    enum { RECORD, BASE_OFFSET, EPOCH, NEXT_SEGMENT, NEXT_COMPACTED_SEGMENT, KINDS };
    static const int64_t flips[] = {70, 7, STELE_BATCH_POS_EPOCH + 3};
    struct log_world *w = *state;
    world_fill(w, RECORDS);
    const int64_t pos = world_pos(w, 9, 7);
    world_stop(w);
    for (int kind = 0; kind < KINDS; kind++) {
        struct log_world copy;
        begin_open_copy(&copy, w);
        if (kind == NEXT_COMPACTED_SEGMENT)
            world_allow_gaps(&copy, RECORDS);
        world_drop(&copy);
        if (kind < NEXT_SEGMENT)
            world_flip(&copy, world_file(7, ".log"), pos + flips[kind]);
        else
            world_delete(&copy, world_file(14, ".log"));
        set_readable(&copy, 7, false);
        world_reopen(&copy, RECORDS, RECORDS);
        set_readable(&copy, 7, true);
        assert_int_equal(recheck(&copy), STELE_DAMAGED_RANGE);
        world_check_damaged(&copy, 7, kind < NEXT_SEGMENT ? 13 : 20);
        if (kind == RECORD) /* it is not read a third time */
            assert_int_equal(recheck(&copy), STELE_END);
        world_deinit(&copy);
    }
}

/* An import without a checksum of the epochs. A scan could not tell that offset 1 has the corrupt one. */
static void test_corrupt_base_offset_does_not_discard_the_epochs(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    w->open.config.index_interval_bytes = WORLD_SEGMENT_BYTES; /* no index entry exposes the base offset */
    world_open(w);
    world_append(w, 4, 2);
    world_append(w, 6, 3);
    world_append(w, RECORDS - 10, 6);
    const int64_t epoch_pos = world_pos(w, 1, 0) + STELE_BATCH_POS_EPOCH + 3, base_pos = world_pos(w, 9, 7);
    world_stop(w);
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, epoch_pos, 1));
    assert_ok(sim_disk_flip(w->disk, world_file(7, ".log").text, base_pos, 4));
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    world_lose_manifest(w);
    world_reopen(w, RECORDS, RECORDS);
    assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), 1), 2);
    scrub(w);
    assert_int_equal(stele_log_damage_offset(w->log), 1);
}

/* A backup has put a segment with other boundaries over the log. */
static void test_mixed_copies_damage_the_whole_log(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_fill(w, RECORDS);
    world_stop(w);
    world_copy(w, world_file(14, ".log"), world_file(7, ".log"), world_size(w, world_file(7, ".log")));
    for (int round = 0; round < 2; round++) {
        world_drop(w);
        world_open(w);
        world_check_damaged(w, 0, RECORDS - 1);
        assert_int_equal(w->report.bytes_cut, 0);
        assert_true(stele_set_aside_plan(w->log, false).is_all);
    }
}

/* The backup's second segment ends with offsets 12 and 13 of epoch 1. They were truncated and written again in epoch 2,
 * so the restored segment fits exactly. */
static void restore_truncated_records(struct log_world *w, size_t file_count)
{
    const struct path files[] = {world_file(7, ".log"), world_path("leader-epoch-checkpoint"),
                                 world_path(STELE_LOG_STATE_FILE)};
    const struct path saved[] = {world_path("0.saved"), world_path("1.saved"), world_path("2.saved")};
    w->open.is_replicated = true;
    world_open(w);
    world_append(w, 15, 1);
    assert_ok(stele_log_flush(w->log));
    for (size_t i = 0; i < file_count; i++)
        world_copy(w, files[i], saved[i], 0);
    assert_ok(stele_log_truncate(w->log, 12));
    world_append(w, RECORDS - 12, 2);
    assert_int_equal(world_base(w, 2), 14);
    world_stop(w);
    for (size_t i = 0; i < file_count; i++) {
        world_resize(w, files[i], 0);
        world_copy(w, saved[i], files[i], 0);
    }
    for (int round = 0; round < 2; round++) {
        world_drop(w);
        world_open(w);
        assert_true(stele_log_damage_end(w->log, 12) > 0 && stele_log_damage_end(w->log, 13) > 0);
    }
}

static void test_restored_segment_that_fits(void **state)
{
    restore_truncated_records(*state, 1);
}

static void test_restored_segment_that_fits_with_its_epochs(void **state)
{
    restore_truncated_records(*state, 3);
}

/* The node crashed, so its checkpoint may be older than a deletion. Only the state file could tell. */
static void test_first_segment_lost_with_the_state_file(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_fill(w, RECORDS);
    stele_log_set_high_watermark(w->log, RECORDS);
    w->open.expected = stele_log_extent(w->log, INT64_MAX);
    world_drop(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    world_delete(w, world_path(STELE_HISTORY_FILE));
    world_delete(w, world_file(0, ".log"));
    for (int round = 0; round < 2; round++) {
        world_reopen(w, RECORDS, RECORDS);
        assert_int_equal(stele_log_start_offset(w->log), 0);
        world_check_damaged(w, 0, 6);
    }
}

/* A hole at the end keeps its offsets when the checkpoints have been lowered and the roll behind it is lost. */
static void test_known_hole_at_the_end_keeps_its_size(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 26);
    world_resize(w, world_file(21, ".log"), world_pos(w, 22, 21) + 30);
    world_reopen(w, 0, 26);
    world_drop(w);
    world_delete(w, world_file(26, ".log"));
    world_reopen(w, 0, 0);
    world_check_damaged(w, 22, 25);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_every_bit_of_a_batch),
        CASE(test_doubt_of_every_bit),
        CASE(test_corrupt_base_offset_or_epoch),
        CASE(test_import_with_epochs_out_of_order),
        CASE(test_corrupt_epoch_after_a_crash),
        CASE(test_epochs_behind_a_moved_batch),
        CASE(test_corrupt_base_offset_does_not_lead_a_cut),
        cmocka_unit_test(test_truncation_keeps_the_batches_after_a_corrupt_header),
        CASE(test_checkpoint_from_before_an_unclean_election),
        CASE(test_corrupt_epoch_is_not_adopted),
        CASE(test_import_doubts_a_single_epoch),
        CASE(test_import_doubts_an_epoch_above_the_recovery_point),
        CASE(test_scan_compares_epochs_with_the_manifest),
        CASE(test_outdated_epochs_are_no_damage),
        CASE(test_restored_epochs_are_no_damage),
        cmocka_unit_test(test_epochs_that_go_down),
        CASE(test_segments_copied_into_a_closed_log),
        CASE(test_a_replica_tolerates_no_other_epochs),
        CASE(test_an_unreadable_end_keeps_the_only_replica_closed),
        CASE(test_rejected_last_epoch),
        CASE(test_unreadable_sectors),
        CASE(test_other_unreadable_files_are_rebuilt),
        CASE(test_a_failed_disk_is_no_damage),
        CASE(test_a_file_that_refuses_every_read_keeps_the_log_closed),
        CASE(test_a_read_error_that_passes),
        CASE(test_a_read_error_that_hid_real_damage),
        CASE(test_mixed_copies_damage_the_whole_log),
        CASE(test_segment_files_of_another_copy),
        CASE(test_set_aside_segment_of_another_copy),
        CASE(test_restored_segment_that_fits),
        CASE(test_restored_segment_that_fits_with_its_epochs),
        CASE(test_first_segment_lost_with_the_state_file),
        CASE(test_corrupt_base_offset_does_not_discard_the_epochs),
        CASE(test_known_hole_at_the_end_keeps_its_size),
        CASE(test_doubt_of_what_no_checksum_covers),
        CASE(test_cleaned_batch_without_a_compaction_state),
        CASE(test_corrupt_epoch_around_the_log_start),
        CASE(test_doubt_of_what_is_gone),
        CASE(test_doubt_that_fails),
        CASE(test_removed_indexes_of_the_active_segment),
        CASE(test_a_sector_of_batches),
        CASE(test_last_offset_that_claims_more),
        CASE(test_size_that_leads_over_batches),
        CASE(test_reads_behind_unseen_damage),
        CASE(test_last_offset_that_claims_others),
        CASE(test_reads_behind_unseen_damage_with_entries),
        CASE(test_truncation_behind_unseen_damage),
        CASE(test_rot_below_the_start_after_a_restart),
        CASE(test_rot_below_the_start_after_a_truncation_to_nothing),
        CASE(test_truncation_to_second_damage),
        CASE(test_truncation_to_second_damage_with_entries),
        CASE(test_truncation_right_behind_unseen_damage),
        CASE(test_every_bit_of_the_epochs),
        CASE(test_epochs_behind_rot),
        CASE(test_every_bit_of_the_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
