/* The memory, the maps and the reads of a log do not grow with the data that it keeps. */
#include "storage/cleaner/cleaner.h"
#include "storage/log/log_scrub.h"
#include "storage/log/log_warm.h"
#include "storage/test/log_world.h"

#include <stdlib.h>

static int64_t reads(struct log_world *w)
{
    const struct sim_disk_stats *stats = sim_disk_stats(w->disk);
    return stats->calls[SIM_DISK_READ] + stats->calls[SIM_DISK_MAP];
}

static void fill_active(struct log_world *w, int count)
{
    w->open.config.segment_bytes = w->open.config.segment_index_bytes = 1 << 24;
    w->open.config.index_interval_bytes = 0;
    world_open(w);
    world_append(w, count, 0);
}

static void check_lookups(struct log_world *w)
{
    for (int64_t offset = stele_log_end_offset(w->log) - 1; offset >= 0; offset -= 97) {
        struct stele_time_offset found;
        world_check_readable(w, offset, offset + 1);
        assert_ok(stele_log_offset_at(w->log, WORLD_TIME + offset, &found));
        assert_int_equal(found.offset, offset);
    }
    assert_int_equal(stele_log_segment(w->log, 0)->max_timestamp, WORLD_TIME + stele_log_end_offset(w->log) - 1);
    assert_in_range(w->test.mem.mem.tag_bytes[STELE_MEM_INDEX], 0, 32 << 10);
}

static void test_only_the_tail_of_an_active_index_is_in_memory(void **state)
{
    struct log_world *w = *state;
    fill_active(w, 4000);
    for (int step = 0; step < 24; step++) {
        const int64_t end = stele_log_end_offset(w->log), spilled = stele_log_segment(w->log, 0)->offsets.spilled;
        check_lookups(w);
        assert_int_equal(stele_log_segment(w->log, 0)->offsets.count, end - 1);
        if (step % 6 == 0) {
            world_stop(w);
            world_open(w);
        } else if (step % 6 == 2) {
            world_reopen(w, 0, 0);
        } else if (step % 6 == 4) { /* around the first entry in memory */
            assert_ok(stele_log_truncate(w->log, spilled + step / 6));
        } else {
            world_append(w, (int)stele_prng_range(&w->test.prng, 1, 900), 0);
        }
    }
    assert_int_equal(w->test.traces[STELE_TRACE_LOG_INDEX_REBUILT], 0);
}

static void test_an_active_index_survives_the_loss_of_its_file(void **state)
{
    struct log_world *w = *state;
    fill_active(w, 3000);
    for (int i = 0; i < 12; i++) {
        const struct path path = world_file(0, i % 2 == 0 ? ".index" : ".timeindex");
        world_reopen(w, 0, 0);
        if (i % 4 < 2)
            world_delete(w, path);
        else
            world_resize(w, path, 240);
        if (i / 4 == 1)
            world_append(w, 600, 0);
        if (i / 4 == 2)
            assert_ok(stele_log_truncate(w->log, stele_log_end_offset(w->log) - 600));
        check_lookups(w);
    }
}

static void test_caches_share_one_limit_of_maps(void **state)
{
    enum { CACHES = 4, EACH = STELE_INDEX_MAPS_MAX + 100, RESERVED = STELE_INDEX_MAPS_MAX / 4 / CACHES };
    struct log_world *w = *state;
    struct stele_file_cache *caches[CACHES];
    struct stele_index *indexes = calloc((size_t)CACHES * EACH, sizeof(*indexes));
    const struct path path = world_file(0, ".index");
    int total = 0;
    assert_non_null(indexes);
    world_fill(w, 20);
    for (int c = 0; c < CACHES; c++) {
        int mapped = 0;
        caches[c] = stele_file_cache_new(&w->test.env, 1, INT64_MAX);
        stele_file_cache_share_maps(caches[c], caches[0], CACHES);
        for (int i = c * EACH; i < (c + 1) * EACH; i++) {
            struct stele_offset_entry entry;
            assert_ok(
                stele_index_open(&indexes[i], &w->test.env, caches[c], path.text, 0, STELE_OFFSET_ENTRY_BYTES, 0));
            assert_ok(stele_offset_index_entry(&indexes[i], 0, &entry));
        }
        for (int i = c * EACH; i < (c + 1) * EACH; i++)
            mapped += indexes[i].mapped != NULL;
        assert_true(c == 0 ? mapped > STELE_INDEX_MAPS_MAX * 3 / 4 : mapped == RESERVED);
        total += mapped;
    }
    assert_int_equal(total, STELE_INDEX_MAPS_MAX);
    for (int i = 0; i < CACHES * EACH; i++)
        stele_index_close(&indexes[i]);
    for (int c = 0; c < CACHES; c++)
        stele_file_cache_free(caches[c]);
    free(indexes);
}

static void check_periodic_tasks_read_nothing(struct log_world *w)
{
    const struct stele_clean_input input = {.wall_ms = WORLD_TIME + 1000, .is_clock_trusted = true};
    struct stele_log_scrub scrub = {.offset = world_base(w, 3), .end_offset = 100, .max_bytes = 1};
    int64_t before = reads(w);
    int deleted = 0;
    bool has_rolled = false;
    assert_ok(stele_log_roll_if_old(w->log, &has_rolled));
    assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FULL, input.wall_ms, &deleted));
    assert_int_equal(stele_cleaner_choose(w->log, &input).first_uncleanable_offset, world_last_base(w));
    stele_mem_free(w->test.env.mem, stele_log_layout(w->log, INT64_MAX));
    for (int step = 0; step < 2; step++) {
        assert_int_equal(stele_log_scrub_continues(w->log, scrub.offset), step == 1);
        assert_ok(stele_log_scrub_begin(w->log, &scrub));
        assert_int_equal(reads(w), before);
        stele_log_scrub_work(&scrub);
        before = reads(w);
        assert_ok(stele_log_scrub_end(w->log, &scrub));
    }
}

static void test_periodic_tasks_decide_from_summaries(void **state)
{
    struct log_world *w = *state;
    int deleted = 0;
    w->open.config.retention_ms = 1000;
    w->open.config.cleanup_compact = true;
    w->open.config.min_compaction_lag_ms = 1;
    w->open.config.max_compaction_lag_ms = INT64_MAX / 4;
    world_fill(w, 100);
    world_stop(w);
    assert_ok(stele_log_open(&w->open, &w->log, &w->report, &w->error)); /* an import */
    stele_log_summarize(w->log);
    stele_log_attach(w->log, w->cache);
    check_periodic_tasks_read_nothing(w);
    w->has_manifest = true;
    world_stop(w);
    world_open(w);
    check_periodic_tasks_read_nothing(w);
    assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FULL, WORLD_TIME + 1000 + world_base(w, 3) - 1, &deleted));
    assert_int_equal(deleted, 2);
}

static void test_retention_stops_at_the_first_segment_that_stays(void **state)
{
    struct log_world *w = *state;
    int deleted = 0;
    w->open.config.retention_ms = 1000;
    world_fill(w, 100);
    world_stop(w);
    world_open(w);
    assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FULL, WORLD_TIME + 1000 + world_base(w, 2), &deleted));
    assert_int_equal(deleted, 2);
    assert_false(stele_log_segment(w->log, 1)->is_max_known);
}

static void test_a_follower_raises_its_start_without_a_read(void **state)
{
    struct log_world *w = *state;
    int deleted = 0;
    world_fill(w, 30);
    world_append_txn(w, 1, 0);
    world_append_abort(w, 1);
    stele_log_set_high_watermark(w->log, 32);
    stele_log_set_following(w->log, true);
    const int64_t before = reads(w);
    assert_ok(stele_log_set_start_offset(w->log, 31));
    assert_ok(stele_log_set_start_offset(w->log, 32));
    assert_int_equal(reads(w), before);
    assert_true(stele_log_has_unread_tail(w->log));
    assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FOLLOWER, 0, &deleted));
    assert_false(stele_log_has_unread_tail(w->log));
    assert_int_equal(stele_log_deleted_records_end(w->log), 30);
}

/* Returns whether the log has a history file afterwards. */
static bool warm(struct log_world *w, struct stele_log_place place)
{
    stele_log_place_warm(&w->test.env, ".", WORLD_DIR, &place);
    return world_has(w, world_path(STELE_HISTORY_FILE));
}

static void test_a_job_creates_the_history_for_a_deletion(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 100);
    world_stop(w);
    world_delete(w, world_path(STELE_HISTORY_FILE));
    world_open(w);
    assert_false(warm(w, stele_log_place_of(w->log, 0)));
    assert_false(warm(w, stele_log_place_before(w->log, world_base(w, 1) - 1)));
    assert_true(warm(w, stele_log_place_before(w->log, world_base(w, 1))));
    assert_int_equal(world_size(w, world_path(STELE_HISTORY_FILE)), 0);
}

/* -1: the first segment has no summary. */
static int64_t stored_timestamp(struct log_world *w)
{
    struct stele_manifest manifest = {.mem = w->test.env.mem};
    struct stele_manifest_files files;
    assert_ok(stele_manifest_read(&manifest, world_vfs(w), WORLD_DIR, &files));
    assert_int_equal(manifest.count, 1);
    const struct stele_layout_segment first = manifest.entries[0].layout->segments[0];
    stele_manifest_clear(&manifest);
    return first.has_summary ? first.max_timestamp : -1;
}

static void test_summaries_after_a_rollback(void **state)
{
    struct log_world *w = *state;
    struct stele_manifest_files files = {.first = 0};
    uint8_t *bytes = NULL;
    size_t count = 0;
    w->has_manifest = true;
    world_fill(w, 2000);
    const int64_t timestamp = WORLD_TIME + world_base(w, 1) - 1;
    world_stop(w);
    struct stele_manifest_entry entry = {.topic = "t", .layout = w->layout};
    struct stele_manifest manifest = {.mem = w->test.env.mem, .generation = 1, .entries = &entry, .count = 1};
    assert_ok(stele_manifest_write(&manifest, world_vfs(w), WORLD_DIR, &files));
    assert_int_equal(stored_timestamp(w), timestamp);

    manifest.generation++; /* release 0.7 overwrites only the entries */
    assert_ok(stele_manifest_encode(&manifest, &bytes, &count));
    count = stele_manifest_required_bytes(bytes);
    world_write(w, world_path(STELE_MANIFEST_FILE), bytes, count, 0);
    stele_mem_free(manifest.mem, bytes);
    assert_int_equal(stored_timestamp(w), -1);

    for (int copy = 0; copy < 2; copy++) /* the next upgrade finds a full disk */
        world_resize(w, world_path(stele_manifest_name(copy)), (int64_t)count);
    sim_disk_set_quota(w->disk, sim_disk_used_bytes(w->disk));
    assert_ok(stele_manifest_write(&manifest, world_vfs(w), WORLD_DIR, &files));
    assert_int_equal(stored_timestamp(w), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_the_tail_of_an_active_index_is_in_memory, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_an_active_index_survives_the_loss_of_its_file, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_caches_share_one_limit_of_maps, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_periodic_tasks_decide_from_summaries, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_retention_stops_at_the_first_segment_that_stays, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_follower_raises_its_start_without_a_read, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_a_job_creates_the_history_for_a_deletion, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_summaries_after_a_rollback, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
