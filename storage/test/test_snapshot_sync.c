/* A crash leaves no torn producer snapshot that recovery would keep, and loses none whose batches are deleted.
 * Seven batches fill a segment. */
#include "storage/journal/journal.h"
#include "storage/log/log_journal.h"
#include "storage/log/log_recheck.h"
#include "storage/test/compacted_world.h"

enum { END = 16, PRODUCER = 5 };

static bool is_durable(struct log_world *w, int64_t offset)
{
    const struct path path = world_file(offset, ".snapshot");
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/")); /* the name of the partition's directory */
    return sim_disk_is_durable(w->disk, path.text, 0, world_size(w, path));
}

/* The recovery point is then the base offset of the empty active segment. */
static void flush_and_roll(struct log_world *w)
{
    world_fill(w, END);
    world_checkpoint(w);
    assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
    assert_false(is_durable(w, END));
}

static void delete_below(struct log_world *w, int64_t offset)
{
    int deleted = 0;
    stele_log_set_high_watermark(w->log, offset);
    assert_ok(stele_log_set_start_offset(w->log, offset));
    assert_ok(stele_log_retain(w->log, &deleted));
    assert_int_equal(world_base(w, 0), offset);
}

static void test_a_flush_after_compaction(void **state)
{
    struct log_world *w = *state;
    flush_and_roll(w);
    world_clean(w, 0, END, BIT(2) | BIT(15));
    world_append(w, 1, 0);
    world_checkpoint(w);
    assert_true(is_durable(w, END));
}

static void test_deletion_of_every_segment(void **state)
{
    struct log_world *w = *state;
    flush_and_roll(w);
    delete_below(w, END);
    assert_true(is_durable(w, END));
}

static void test_deletion_of_unsynced_segments(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 1);
    world_append(w, END - 1, 0);
    assert_false(is_durable(w, 14));
    delete_below(w, 14);
    assert_true(is_durable(w, 14));
}

static void test_deletion_after_a_kill(void **state)
{
    struct log_world *w = *state;
    flush_and_roll(w);
    w->open.recovery_point = END;
    world_restart(w, false);
    assert_false(is_durable(w, END));
    delete_below(w, END);
    assert_true(is_durable(w, END));
}

/* The flush has room for one segment, and syncs only the snapshot at 7. */
static void test_deletion_after_a_partial_flush(void **state)
{
    struct log_world *w = *state;
    struct stele_log_flush *flush = NULL;
    world_fill(w, 1);
    world_append(w, END - 1, 0);
    stele_file_cache_limit(w->cache, 4);
    assert_ok(stele_log_flush_begin(w->log, &flush));
    stele_log_flush_end(w->log, flush, stele_log_flush_run(flush));
    assert_false(is_durable(w, 14));
    delete_below(w, 14);
    assert_true(is_durable(w, 14));
}

static void test_deletion_after_a_failed_flush(void **state)
{
    struct log_world *w = *state;
    struct stele_log_flush *flush = NULL;
    flush_and_roll(w);
    assert_ok(stele_log_flush_begin(w->log, &flush));
    sim_disk_break(w->disk, "*.snapshot", SIM_DISK_BIT(SIM_DISK_OPEN), STELE_NO_MEMORY, 0); /* no descriptor */
    stele_log_flush_end(w->log, flush, stele_log_flush_run(flush));
    sim_disk_heal(w->disk);
    assert_false(is_durable(w, END));
    delete_below(w, END);
    assert_true(is_durable(w, END));
}

/* Returns the result of a deletion during which these calls fail for the snapshot. It must have deleted nothing. */
static enum stele_err delete_with_broken_snapshot(struct log_world *w, enum sim_disk_op op, enum stele_err err)
{
    int deleted = 0;
    assert_ok(stele_log_set_start_offset(w->log, END));
    sim_disk_break(w->disk, "*.snapshot", SIM_DISK_BIT(op), err, 0);
    const enum stele_err result = stele_log_retain(w->log, &deleted);
    sim_disk_heal(w->disk);
    assert_true(world_has(w, world_file(0, ".log")));
    return result;
}

static void test_deletion_waits_for_a_descriptor(void **state)
{
    struct log_world *w = *state;
    flush_and_roll(w);
    assert_int_equal(delete_with_broken_snapshot(w, SIM_DISK_OPEN, STELE_NO_MEMORY), STELE_NO_MEMORY);
    delete_below(w, END);
    assert_true(is_durable(w, END));
}

/* A second sync could succeed without writing anything. */
static void test_deletion_does_not_repeat_a_failed_sync(void **state)
{
    struct log_world *w = *state;
    flush_and_roll(w);
    assert_int_not_equal(delete_with_broken_snapshot(w, SIM_DISK_SYNC, STELE_NO_SPACE), STELE_OK);
    assert_true(stele_log_is_failed(w->log));
}

/* Fills a log up to END. The producer has written the last batch. */
static void fill_with_producer(struct log_world *w)
{
    const struct stele_batch_options options = world_options(PRODUCER, 0, 0);
    world_fill(w, END - 1);
    assert_ok(world_put(w, world_build(w, &options, END - 1), STELE_ORIGIN_CLIENT, 0));
    world_checkpoint(w);
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
}

static bool knows_producer_after_crash(struct log_world *w, enum sim_disk_crash_mode mode)
{
    world_drop(w);
    sim_disk_crash(w->disk, mode);
    w->open.log_start_offset = END;
    world_reopen(w, END, END);
    return stele_producers_has_sequence(stele_log_producers(w->log), PRODUCER);
}

/* Only the snapshot at END knows the producer, and a close writes the snapshot at END. */
static void check_crashes_in_close(bool changes_snapshot)
{
    bool has_struck = true;
    for (int at = 1; has_struck; at++) {
        for (enum sim_disk_crash_mode mode = SIM_DISK_KILL; mode <= SIM_DISK_ADVERSARIAL; mode++) {
            void *state = NULL;
            assert_int_equal(world_set_up(&state), 0);
            struct log_world *w = state;
            fill_with_producer(w);
            assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
            delete_below(w, END);
            if (changes_snapshot)
                assert_int_equal(stele_log_expire_producers(w->log, INT64_MAX), 1);
            sim_disk_arm(w->disk, at, &(struct sim_disk_fault){.is_crash = true});
            const enum stele_err closed = stele_log_close(w->log);
            has_struck = sim_disk_has_struck(w->disk);
            assert_true(has_struck || closed == STELE_OK);
            const bool is_known = knows_producer_after_crash(w, mode);
            assert_true(changes_snapshot ? has_struck || !is_known : is_known);
            assert_true(world_has(w, world_file(END, ".snapshot"))); /* recovery deletes a torn one */
            assert_true(world_has_only_known_names(w));
            assert_int_equal(world_tear_down(&state), 0);
        }
    }
}

static void test_a_crash_in_a_close_leaves_the_first_snapshot_whole(void **unused)
{
    (void)unused;
    check_crashes_in_close(false);
    check_crashes_in_close(true);
}

/* After a clean stop the recovery point is END. The roll writes that snapshot again, and a crash tears it. */
static void test_recovery_rewrites_the_one_where_its_scan_begins(void **state)
{
    struct log_world *w = *state;
    fill_with_producer(w);
    world_restart(w, true);
    assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
    world_drop(w);
    world_resize(w, world_file(END, ".snapshot"), 0);
    world_reopen(w, END, END);
    delete_below(w, END);
    assert_true(knows_producer_after_crash(w, SIM_DISK_ADVERSARIAL));
}

static void test_recovery_needs_no_room_for_that_snapshot(void **state)
{
    struct log_world *w = *state;
    fill_with_producer(w);
    assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
    world_drop(w);
    world_resize(w, world_file(END, ".snapshot"), 0);
    sim_disk_break(w->disk, "*.snapshot", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    world_reopen(w, END, END);
    assert_true(stele_producers_has_sequence(stele_log_producers(w->log), PRODUCER));
}

/* Flushes the log, and returns whether a write to the journal could have replaced that flush. */
static bool flush_with_lease(struct log_world *w, struct stele_journal *journal)
{
    struct stele_log_flush *flush = NULL;
    assert_ok(stele_log_flush_begin(w->log, &flush));
    stele_log_flush_keep_lease(w->log, flush, journal, true);
    const bool fits_journal = stele_log_flush_as_write(w->log, flush) != NULL;
    stele_log_flush_end(w->log, flush, stele_log_flush_run(flush));
    return fits_journal;
}

/* A range that is readable again adds its producers to the snapshot of the empty active segment. */
static void test_a_rewritten_snapshot_needs_a_full_flush(void **state)
{
    struct log_world *w = *state;
    struct stele_journal journal = {.id = 1};
    struct stele_log_doubt doubt;
    const struct stele_batch_options options = world_options(5, 0, 0);
    world_fill(w, 7);
    assert_ok(world_put(w, world_build(w, &options, 7), STELE_ORIGIN_CLIENT, 0));
    world_append(w, END - 8, 0);
    assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
    assert_ok(sim_disk_spoil(w->disk, world_file(7, ".log").text, 0, WORLD_SEGMENT_BYTES));
    world_reopen(w, 0, END);
    world_check_damaged(w, 7, 13);
    world_checkpoint(w);
    assert_ok(sim_disk_spoil(w->disk, world_file(7, ".log").text, 0, 0));
    assert_false(flush_with_lease(w, &journal));
    assert_ok(stele_log_recheck_begin(w->log, 0, &doubt));
    stele_log_recheck_work(&doubt);
    assert_ok(stele_log_recheck_end(w->log, &doubt));
    assert_int_equal(world_last_base(w), END);
    world_append(w, 1, 0);
    assert_false(flush_with_lease(w, &journal));
    assert_true(is_durable(w, END));
    world_append(w, 1, 0);
    assert_true(flush_with_lease(w, &journal));
}

/* The scan begins in the first segment because that is suspect. The next start has no such reason. */
static void test_recovery_rewrites_one_below_the_recovery_point(void **state)
{
    struct log_world *w = *state;
    world_fill(w, END);
    world_checkpoint(w);
    w->open.is_suspect = true;
    world_restart(w, false);
    assert_int_equal(w->report.segments_scanned, 3);
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), WORLD_DIR));
    assert_true(is_durable(w, 7));
    assert_true(is_durable(w, 14));
}

static void test_an_empty_log_has_no_snapshot(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 1);
    assert_ok(stele_log_truncate(w->log, 0));
    world_stop(w);
    assert_false(world_has(w, world_file(0, ".snapshot")));
}

/* The scan writes the snapshots at 7 and 14 before it finds that the log ends below its start offset. */
static void check_recovery_below_the_start(struct log_world *w, bool is_imported)
{
    world_fill(w, END);
    w->open.log_start_offset = 90;
    w->open.is_start_imported = is_imported;
    world_reopen(w, 0, 0);
    assert_int_equal(world_base(w, 0), 90);
    assert_int_equal(stele_log_aside(w->log)->bytes > 0, is_imported);
    assert_false(world_has(w, world_file(7, ".snapshot")));
    assert_false(world_has(w, world_file(14, ".snapshot")));
}

static void test_recovery_deletes_every_segment(void **state)
{
    check_recovery_below_the_start(*state, false);
}

static void test_recovery_sets_every_segment_aside(void **state)
{
    check_recovery_below_the_start(*state, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_flush_after_compaction, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_of_every_segment, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_of_unsynced_segments, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_after_a_kill, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_after_a_partial_flush, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_after_a_failed_flush, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_waits_for_a_descriptor, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_deletion_does_not_repeat_a_failed_sync, world_set_up, world_tear_down),
        cmocka_unit_test(test_a_crash_in_a_close_leaves_the_first_snapshot_whole),
        cmocka_unit_test_setup_teardown(test_recovery_rewrites_the_one_where_its_scan_begins, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_recovery_needs_no_room_for_that_snapshot, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_rewritten_snapshot_needs_a_full_flush, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_recovery_rewrites_one_below_the_recovery_point, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_an_empty_log_has_no_snapshot, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_recovery_deletes_every_segment, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_recovery_sets_every_segment_aside, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
