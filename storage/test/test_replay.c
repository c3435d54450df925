/* A start and a truncation rebuild the same producer state when batches are corrupt or missing. */
#include "storage/test/clean_world.h"

enum { DELETED_TXN_PRODUCER = 3 };

static void delete_if_present(struct log_world *w, int64_t base_offset, const char *suffix)
{
    if (world_has(w, world_file(base_offset, suffix)))
        world_delete(w, world_file(base_offset, suffix));
}

static void delete_snapshots(struct log_world *w, int64_t end_offset)
{
    for (int64_t offset = 0; offset <= end_offset; offset++)
        delete_if_present(w, offset, ".snapshot");
}

static void commit_all(struct log_world *w)
{
    assert_ok(stele_log_flush(w->log));
    stele_log_set_high_watermark(w->log, stele_log_end_offset(w->log));
}

/* The start replays the whole log, and does not scan it. */
static void replay_by_start(struct log_world *w, int64_t start_offset)
{
    const int64_t end_offset = stele_log_end_offset(w->log);
    world_stop(w);
    delete_snapshots(w, end_offset);
    w->open.log_start_offset = start_offset;
    world_open(w);
    commit_all(w);
}

/* Removes the last batch. */
static void replay_by_truncation(struct log_world *w, int64_t start_offset)
{
    const int64_t end_offset = stele_log_end_offset(w->log);
    stele_log_set_high_watermark(w->log, end_offset - 1);
    assert_ok(stele_log_set_start_offset(w->log, start_offset));
    delete_snapshots(w, end_offset);
    assert_ok(stele_log_truncate(w->log, end_offset - 1));
    commit_all(w);
}

typedef void replay_fn(struct log_world *w, int64_t start_offset);

static void check_corruption_after_a_deleted_one(struct clean_world *c, replay_fn *replay)
{
    c->w.open.config.index_interval_bytes = 1;
    clean_configure(c);
    clean_write(c, "x y y 3:a 3+ z z z z | z z");
    world_corrupt_batch(&c->w, 0, 4);
    world_corrupt_batch(&c->w, 0, 1);
    replay(&c->w, 3);
    assert_int_equal(stele_log_damage_offset(c->w.log), 4);
}

static void test_a_start_notices_corruption_after_a_deleted_one(void **state)
{
    check_corruption_after_a_deleted_one(*state, replay_by_start);
}

static void test_a_truncation_notices_corruption_after_a_deleted_one(void **state)
{
    check_corruption_after_a_deleted_one(*state, replay_by_truncation);
}

/* The log start offset may fall back, so the transaction at 2 must be known. That at 0 has lost its marker. */
static void check_deleted_batches_after_a_corrupt_one(struct clean_world *c, replay_fn *replay)
{
    c->w.open.config.index_interval_bytes = 1;
    clean_configure(c);
    clean_write(c, "4:b 4+ 3:a x z z z z | z z");
    world_corrupt_batch(&c->w, 0, 1);
    replay(&c->w, 4);
    const struct stele_producers *producers = stele_log_producers(c->w.log);
    assert_int_equal(stele_producers_applied_from(producers), 2);
    assert_true(stele_producers_has(producers, DELETED_TXN_PRODUCER));
    assert_int_equal(stele_log_damaged_count(c->w.log), 0);
}

static void test_a_start_applies_deleted_batches_after_a_corrupt_one(void **state)
{
    check_deleted_batches_after_a_corrupt_one(*state, replay_by_start);
}

static void test_a_truncation_applies_deleted_batches_after_a_corrupt_one(void **state)
{
    check_deleted_batches_after_a_corrupt_one(*state, replay_by_truncation);
}

/* The segment at 1 had the marker. The cleaner has been there, so a gap alone is no sign of a loss. */
static void lose_a_cleaned_segment(struct clean_world *c)
{
    clean_write(c, "3:a | 3+ x | y z | y z");
    world_allow_gaps(&c->w, 5);
    world_stop(&c->w);
    static const char *const suffixes[] = {".log", ".index", ".timeindex"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(suffixes); i++)
        delete_if_present(&c->w, 1, suffixes[i]);
    c->w.open.log_start_offset = 3;
}

static void check_no_transaction_is_open(struct log_world *w)
{
    commit_all(w);
    assert_int_equal(stele_log_last_stable_offset(w->log), stele_log_end_offset(w->log));
    assert_int_equal(stele_log_damaged_count(w->log), 0);
}

static void test_a_start_takes_no_missing_deleted_segment_for_a_gap(void **state)
{
    struct clean_world *c = *state;
    lose_a_cleaned_segment(c);
    delete_snapshots(&c->w, 7);
    world_open(&c->w);
    check_no_transaction_is_open(&c->w);
}

static void test_a_truncation_takes_no_missing_deleted_segment_for_a_gap(void **state)
{
    struct clean_world *c = *state;
    lose_a_cleaned_segment(c);
    c->w.open.high_watermark = 6;
    world_open(&c->w);
    replay_by_truncation(&c->w, 3);
    check_no_transaction_is_open(&c->w);
}

/* A follower has skipped the offsets 3 and 4, which its leader had compacted away. */
static void check_a_gap_between_deleted_segments(struct clean_world *c, replay_fn *replay)
{
    clean_write(c, "3:a 3+ y");
    world_allow_gaps(&c->w, 5);
    assert_ok(stele_log_skip_to(c->w.log, 5));
    clean_write(c, "x z z z");
    replay(&c->w, 6);
    assert_int_equal(stele_producers_applied_from(stele_log_producers(c->w.log)), 0);
}

static void test_a_start_loses_no_producer_at_a_gap(void **state)
{
    check_a_gap_between_deleted_segments(*state, replay_by_start);
}

static void test_a_truncation_loses_no_producer_at_a_gap(void **state)
{
    check_a_gap_between_deleted_segments(*state, replay_by_truncation);
}

/* Gives the marker at `offset`, in the first segment, a negative key version and a CRC that matches. */
static void invalidate_marker(struct log_world *w, int64_t offset)
{
    enum { KEY_POS = STELE_BATCH_HEADER_BYTES + 5 };
    struct stele_batch_header header;
    uint8_t marker[STELE_MARKER_BYTES];
    int64_t pos = 0;
    assert_ok(stele_segment_find(stele_log_segment(w->log, 0), offset, &pos, &header));
    stele_marker_encode(marker, header.producer_id, header.producer_epoch,
                        &(struct stele_control){.type = STELE_CONTROL_COMMIT}, header.max_timestamp);
    stele_put_i16(marker + KEY_POS, -1);
    stele_batch_restamp_time(marker, sizeof(marker), header.attributes, header.max_timestamp);
    world_write(w, world_file(0, ".log"), marker + STELE_BATCH_POS_CRC, sizeof(marker) - STELE_BATCH_POS_CRC,
                pos + STELE_BATCH_POS_CRC);
}

/* Nobody knows how the transaction at 1 ended, so it stays open. The batches after its marker still count. */
static void check_an_invalid_marker(struct clean_world *c, replay_fn *replay)
{
    clean_write(c, "x 3:a 3+ 4:b 4+ | z z");
    invalidate_marker(&c->w, 2);
    replay(&c->w, 0);
    assert_true(stele_producers_has(stele_log_producers(c->w.log), 4));
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 1);
}

static void test_a_start_goes_on_after_an_invalid_marker(void **state)
{
    check_an_invalid_marker(*state, replay_by_start);
}

static void test_a_truncation_goes_on_after_an_invalid_marker(void **state)
{
    check_an_invalid_marker(*state, replay_by_truncation);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, clean_set_up, clean_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_a_start_notices_corruption_after_a_deleted_one),
        CASE(test_a_truncation_notices_corruption_after_a_deleted_one),
        CASE(test_a_start_applies_deleted_batches_after_a_corrupt_one),
        CASE(test_a_truncation_applies_deleted_batches_after_a_corrupt_one),
        CASE(test_a_start_takes_no_missing_deleted_segment_for_a_gap),
        CASE(test_a_truncation_takes_no_missing_deleted_segment_for_a_gap),
        CASE(test_a_start_loses_no_producer_at_a_gap),
        CASE(test_a_truncation_loses_no_producer_at_a_gap),
        CASE(test_a_start_goes_on_after_an_invalid_marker),
        CASE(test_a_truncation_goes_on_after_an_invalid_marker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
