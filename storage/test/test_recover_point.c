/* A start after a crash resumes at a stored recovery point, and only at one that still describes the log. */
#include "storage/files/point_file.h"
#include "storage/log/log_point.h"
#include "storage/test/log_world.h"

enum { POINT = 23, INTERVAL_MS = 60000 };

static void store_point(struct log_world *w)
{
    assert_in_range(stele_log_point_due(w->log), 0, w->test.mono_us / 1000 + INTERVAL_MS);
    w->test.mono_us += (int64_t)INTERVAL_MS * 1000;
    assert_ok(stele_log_flush(w->log));
    assert_int_equal(stele_log_point_due(w->log), INT64_MAX);
}

/* At the point, one transaction is aborted and one is open. */
static int set_up(void **state)
{
    (void)world_set_up(state);
    struct log_world *w = *state;
    w->has_manifest = true;
    w->open.config.segment_bytes = 1 << 20;
    w->open.config.recovery_point_bytes = 500;
    w->open.config.recovery_point_ms = INTERVAL_MS;
    world_fill(w, 10);
    world_append_txn(w, 1, 0);
    world_append_abort(w, 1);
    world_append_txn(w, 2, 0);
    world_append(w, 10, 0);
    store_point(w);
    return 0;
}

/* The manifest of a replicated log keeps the recovery point at the segment's base. */
static void crash(struct log_world *w, int64_t high_watermark, int64_t resumed_offset)
{
    world_reopen(w, 0, high_watermark);
    assert_int_equal(w->report.resumed_offset, resumed_offset);
}

static void check_standing(struct log_world *w, const struct world_standing *before)
{
    struct world_standing after;
    world_stand(w, &after);
    assert_true(world_is_same(before, &after));
    world_leave(w, &after);
    world_check_readable(w, 13, POINT);
}

static void test_only_the_tail_is_scanned(void **state)
{
    struct log_world *w = *state;
    struct world_standing before;
    const int64_t synced_bytes = stele_log_bytes(w->log);
    world_append_abort(w, 2);
    world_append(w, 3, 1);
    assert_int_equal(stele_log_point_due(w->log), INT64_MAX);
    stele_log_set_high_watermark(w->log, POINT);
    world_stand(w, &before);
    const struct stele_segment was = *stele_log_segment(w->log, 0);
    for (int i = 0; i < 2; i++) {
        crash(w, stele_log_recovery_point(w->log), POINT);
        const struct stele_segment *seg = stele_log_segment(w->log, 0);
        assert_int_equal(w->report.bytes_scanned, was.bytes - synced_bytes);
        assert_memory_equal(&seg->sum, &was.sum, sizeof(was.sum));
        assert_int_equal(seg->offsets.count, was.offsets.count);
        assert_int_equal(seg->times.count, was.times.count);
        assert_int_equal(seg->first_timestamp, was.first_timestamp);
        assert_int_equal(seg->max_timestamp, was.max_timestamp);
        assert_int_equal(seg->txns.entries[1].first_offset, 12);
        check_standing(w, &before);
    }
    world_leave(w, &before);
}

static void test_a_close_stores_a_point(void **state)
{
    struct log_world *w = *state;
    world_append(w, 10, 0);
    world_stop(w);
    world_open(w);
    assert_int_equal(stele_log_point_due(w->log), INT64_MAX);
    crash(w, POINT + 10, POINT + 10);
    assert_int_equal(w->report.bytes_scanned, 0);
}

static void test_an_idle_log_of_an_older_release_gets_a_point(void **state)
{
    struct log_world *w = *state;
    world_stop(w);
    world_delete(w, world_path(stele_point_file_name(0)));
    world_open(w);
    store_point(w);
    crash(w, POINT, POINT);
}

static void test_the_previous_point_counts_until_the_manifest_follows(void **state)
{
    struct log_world *w = *state;
    for (int i = 0; i < 2; i++) {
        world_append(w, 10, 0);
        store_point(w);
        crash(w, POINT + 9, POINT);
    }
    crash(w, POINT + 20, POINT + 20);
    world_lose_manifest(w);
    crash(w, POINT + 20, 0);
}

static void test_batches_that_were_fetched_again_are_scanned(void **state)
{
    struct log_world *w = *state;
    const int64_t pos = stele_log_bytes(w->log) - world_pos(w, 5, 0);
    assert_ok(stele_log_truncate(w->log, 15));
    world_append(w, POINT - 15, 0);
    world_drop(w);
    world_flip(w, world_file(0, ".log"), pos + 70); /* as a power loss may */
    crash(w, 15, 0);
    assert_int_equal(stele_log_end_offset(w->log), POINT - 5);
}

/* As after a rollback to a release that keeps no points, or after Kafka has run. */
static void test_a_point_of_another_history_is_ignored(void **state)
{
    struct log_world *w = *state;
    assert_ok(stele_log_truncate(w->log, 15));
    world_append(w, POINT, 1);
    assert_ok(stele_log_flush(w->log));
    crash(w, POINT, 0);
    world_check_readable(w, 13, POINT);
}

static void test_a_damaged_point_or_index_costs_only_a_scan(void **state)
{
    struct log_world *w = *state;
    const struct path paths[] = {world_path(stele_point_file_name(0)), world_file(0, ".index"),
                                 world_file(0, ".timeindex"), world_file(0, ".txnindex")};
    struct world_standing before;
    stele_log_set_high_watermark(w->log, POINT);
    world_stand(w, &before);
    for (size_t i = 0; i < 3 * STELE_ARRAY_LEN(paths); i++) {
        const struct path path = paths[i / 3];
        world_drop(w);
        if (i % 3 == 0)
            world_delete(w, path);
        else if (i % 3 == 1)
            world_resize(w, path, world_size(w, path) - 1);
        else
            world_flip(w, path, world_size(w, path) - 1);
        crash(w, POINT, 0);
        check_standing(w, &before);
        store_point(w);
        crash(w, POINT, POINT);
    }
    world_leave(w, &before);
}

static void test_a_segment_that_ends_before_the_point_is_damaged(void **state)
{
    struct log_world *w = *state;
    const int64_t pos = world_pos(w, 5, 0);
    world_drop(w);
    world_resize(w, world_file(0, ".log"), pos);
    crash(w, POINT, 0);
    world_check_damaged(w, 5, POINT - 1);
}

static void test_corruption_below_the_point_is_found_later_and_stays_known(void **state)
{
    struct log_world *w = *state;
    struct stele_log_doubt doubt;
    world_flip(w, world_file(0, ".log"), world_pos(w, 5, 0) + 70);
    crash(w, POINT, POINT);
    assert_ok(stele_log_doubt_begin(w->log, 5, &doubt));
    stele_log_doubt_work(&doubt);
    assert_int_equal(stele_log_doubt_end(w->log, &doubt), STELE_DAMAGED_RANGE);
    crash(w, POINT, 0);
    world_check_damaged(w, 5, 5);
    assert_int_equal(stele_log_end_offset(w->log), POINT);
}

static void test_a_failure_in_recovery_loses_nothing(void **state)
{
    struct log_world *w = *state;
    struct world_standing before;
    world_append_abort(w, 2);
    world_sync(w);
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
    crash(w, POINT, POINT);
    world_stand(w, &before);
    for (int i = 0; i < WORLD_FAULTS; i++) {
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            stele_log_free(w->log);
            w->log = NULL;
            world_arm(w, &world_faults[i], at);
            if (stele_log_open(&w->open, &w->log, &w->report, &w->error) == STELE_OK)
                stele_log_free(w->log);
            has_struck = world_has_struck(w, &world_faults[i]);
            world_disarm(w);
            sim_disk_crash(w->disk, world_faults[i].crash);
            world_open(w);
            check_standing(w, &before);
        }
    }
    world_leave(w, &before);
}

static const struct stele_vfs_ops *disk_ops;
static size_t bytes_read;

static enum stele_err count_read(struct stele_file *file, void *bytes, size_t count, int64_t pos, size_t *out_count)
{
    bytes_read += count;
    return disk_ops->pread(file, bytes, count, pos, out_count);
}

static size_t bytes_read_to_truncate(struct log_world *w, int64_t offset)
{
    disk_ops = world_vfs(w)->ops;
    struct stele_vfs_ops ops = *disk_ops;
    ops.pread = count_read;
    bytes_read = 0;
    world_vfs(w)->ops = &ops;
    const enum stele_err err = stele_log_truncate(w->log, offset);
    world_vfs(w)->ops = disk_ops;
    assert_ok(err);
    return bytes_read;
}

/* A leader that was killed truncates its uncommitted tail as soon as it follows. */
static void test_a_truncation_replays_from_the_point(void **state)
{
    enum { LATER = POINT + 5000 };
    struct log_world *w = *state;
    w->open.config.segment_index_bytes = 1 << 20;
    crash(w, POINT, POINT);
    world_append(w, LATER - POINT, 0);
    store_point(w);
    stele_log_set_high_watermark(w->log, LATER);
    for (int kept = 0; kept < 2; kept++) {
        struct world_standing before;
        world_stand(w, &before);
        const struct stele_segment was = *stele_log_segment(w->log, 0);
        world_append_abort(w, 2);
        world_append_txn(w, 3, 0);
        crash(w, LATER, LATER);
        assert_in_range(bytes_read_to_truncate(w, LATER + kept), 1, was.bytes / 10);
        assert_memory_equal(&stele_log_segment(w->log, 0)->sum, &was.sum, sizeof(was.sum));
        assert_memory_equal(&stele_log_segment(w->log, 0)->last, &was.last, sizeof(was.last));
        check_standing(w, &before);
        world_leave(w, &before);
        world_append_txn(w, 2, 1 + kept);
    }
}

static void test_a_truncation_keeps_an_uncommitted_marker_unstable(void **state)
{
    struct log_world *w = *state;
    world_append(w, 1, 0);
    stele_log_set_high_watermark(w->log, 11);
    assert_ok(stele_log_truncate(w->log, POINT));
    assert_int_equal(stele_producers_first_unstable(stele_log_producers(w->log)), 10);
}

static void test_a_truncation_ignores_a_point_of_another_history(void **state)
{
    struct log_world *w = *state;
    assert_ok(stele_log_truncate(w->log, 12));
    world_append(w, POINT, 1);
    stele_log_set_high_watermark(w->log, POINT);
    assert_ok(stele_log_truncate(w->log, POINT));
    assert_false(stele_producers_has(stele_log_producers(w->log), 2));
}

/* The point has only each producer's last batch. */
static void test_a_retry_from_below_the_point_is_not_stored_twice(void **state)
{
    struct log_world *w = *state;
    for (int sequence = 1; sequence <= 10; sequence++)
        world_append_txn(w, 2, sequence);
    store_point(w);
    crash(w, POINT + 10, POINT + 10);
    for (int round = 0; round < 2; round++) {
        for (int sequence = 6; sequence <= 10; sequence++) {
            const struct stele_batch_options options = world_options(2, sequence, STELE_BATCH_TRANSACTIONAL);
            assert_ok(world_put(w, world_build(w, &options, POINT + sequence - 1), STELE_ORIGIN_CLIENT, 0));
        }
        assert_int_equal(stele_log_end_offset(w->log), POINT + 10);
        world_append(w, 1, 0);
        assert_ok(stele_log_truncate(w->log, POINT + 10));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_the_tail_is_scanned, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_close_stores_a_point, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_an_idle_log_of_an_older_release_gets_a_point, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_the_previous_point_counts_until_the_manifest_follows, set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_batches_that_were_fetched_again_are_scanned, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_point_of_another_history_is_ignored, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_damaged_point_or_index_costs_only_a_scan, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_segment_that_ends_before_the_point_is_damaged, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_corruption_below_the_point_is_found_later_and_stays_known, set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_failure_in_recovery_loses_nothing, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_truncation_replays_from_the_point, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_truncation_keeps_an_uncommitted_marker_unstable, set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_truncation_ignores_a_point_of_another_history, set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_retry_from_below_the_point_is_not_stored_twice, set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
