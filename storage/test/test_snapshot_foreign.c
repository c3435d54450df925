/* A valid producer snapshot that is of another log, such as an earlier topic with the same name, is not used. */
#include "storage/log/log_aborted.h"
#include "storage/test/log_world.h"

/* Seven batches fill a segment. */
enum { ROLL = 7, END = 10, OURS = 1, THEIRS = 2 };

static int64_t ignored_snapshots(const struct log_world *w)
{
    return w->test.traces[STELE_TRACE_LOG_SNAPSHOT_BAD];
}

/* Copies the snapshot at `offset` of a log that ends in one open transaction. Its last batch differs from that of
 * fill() only in the sequence number (OURS), or only in the producer id (THEIRS). */
static void copy_foreign(struct log_world *w, int64_t offset, int64_t producer_id)
{
    const struct path path = world_file(offset, ".snapshot");
    uint8_t bytes[STELE_SNAPSHOT_HEADER_BYTES + STELE_SNAPSHOT_ENTRY_BYTES];
    const int first_offset = producer_id == OURS ? 1 : 4;
    void *state = NULL;
    assert_int_equal(world_set_up(&state), 0);
    struct log_world *earlier = state;
    world_open(earlier);
    world_append(earlier, first_offset, 0);
    for (int sequence = 0; sequence < END - first_offset; sequence++)
        world_append_txn(earlier, producer_id, sequence);
    world_stop(earlier);
    assert_int_equal(sim_disk_peek(earlier->disk, path.text, bytes, sizeof(bytes), 0), sizeof(bytes));
    assert_int_equal(world_tear_down(&state), 0);
    world_resize(w, path, 0);
    world_write(w, path, bytes, sizeof(bytes), 0);
}

/* A transaction at the offsets 3 to 7 is aborted at 8, and another begins at 9. */
static void fill(struct log_world *w)
{
    world_open(w);
    world_append(w, 3, 0);
    for (int sequence = 0; sequence < 5; sequence++)
        world_append_txn(w, OURS, sequence);
    world_append_abort(w, OURS);
    world_append_txn(w, OURS, 5);
    assert_int_equal(world_last_base(w), ROLL);
    assert_ok(stele_log_flush(w->log));
}

static void expect_only_open(struct log_world *w, int64_t first_offset)
{
    const struct stele_producers *producers = stele_log_producers(w->log);
    assert_int_equal(stele_producers_count(producers), 1);
    assert_int_equal(stele_producers_get(producers, OURS).txn_first_offset, first_offset);
}

static void test_after_a_clean_stop(void **state)
{
    struct log_world *w = *state;
    fill(w);
    stele_log_set_high_watermark(w->log, END);
    for (int64_t producer_id = OURS; producer_id <= THEIRS; producer_id++) {
        const int64_t before = ignored_snapshots(w);
        world_stop(w);
        copy_foreign(w, END, producer_id);
        world_open(w);
        expect_only_open(w, END - 1);
        assert_int_equal(ignored_snapshots(w), before + 1);
    }
}

static void test_after_a_crash(void **state)
{
    struct log_world *w = *state;
    fill(w);
    copy_foreign(w, ROLL, THEIRS);
    world_reopen(w, ROLL, END);
    expect_only_open(w, END - 1);
}

static void test_in_a_truncation(void **state)
{
    struct log_world *w = *state;
    fill(w);
    copy_foreign(w, ROLL, THEIRS);
    assert_ok(stele_log_truncate(w->log, ROLL + 1));
    expect_only_open(w, 3);
}

static void test_in_a_check_of_a_transaction_index(void **state)
{
    struct log_world *w = *state;
    fill(w);
    stele_log_set_high_watermark(w->log, END);
    world_stop(w);
    copy_foreign(w, ROLL, OURS);
    world_lose_manifest(w);
    world_open(w);
    struct stele_txn_check *check = stele_txn_check_new(w->log, ROLL, 1 << 20);
    while (stele_txn_check_step(w->log, check))
        (void)stele_txn_check_work(check);
    assert_false(stele_txn_check_has_rebuilt(check));
    assert_ok(stele_txn_check_end(check));
    const struct stele_txn_index *index = &stele_log_segment(w->log, 1)->txns;
    assert_int_equal(index->count, 1);
    assert_int_equal(index->entries[0].first_offset, 3);
}

/* Without the snapshot, a replay would not know what the corrupt batch did. */
static void test_a_corrupt_batch_contradicts_no_snapshot(void **state)
{
    enum { PRODUCER_ID_POS = 50 };
    struct log_world *w = *state;
    world_open(w);
    world_append(w, 1, 0);
    world_append_txn(w, OURS, 0);
    world_append(w, END - 2, 0);
    assert_ok(stele_log_flush(w->log));
    world_flip(w, world_file(0, ".log"), world_pos(w, 1, 0) + PRODUCER_ID_POS);
    world_reopen(w, ROLL, END);
    expect_only_open(w, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_after_a_clean_stop, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_after_a_crash, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_in_a_truncation, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_in_a_check_of_a_transaction_index, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_corrupt_batch_contradicts_no_snapshot, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
