/* Setting segments aside, and the state file that recovery goes by. The log has offsets 0 to 23 in four segments. */
#include "storage/recovery/set_aside.h"
#include "storage/test/compacted_world.h"

#include <stdlib.h>
#include <string.h>

enum { END = 24 };

static void fill(struct log_world *w)
{
    w->open.is_replicated = true;
    world_fill(w, END);
    world_checkpoint(w);
    world_sync(w);
}

/* Reopens the log with one corrupt batch. */
static void corrupt(struct log_world *w, int64_t offset)
{
    const int64_t base = offset / 7 * 7;
    world_flip(w, world_file(base, ".log"), world_pos(w, offset, base) + 70);
    w->open.is_suspect = true;
    world_restart(w, false);
    w->open.is_suspect = false;
}

static void set_aside(struct log_world *w, bool wants_all)
{
    const struct stele_set_aside plan = stele_set_aside_plan(w->log, wants_all);
    world_drop(w);
    assert_ok(stele_set_aside_run(&w->test.env, WORLD_DIR, &w->open.owner, &plan));
    world_open(w);
}

static int release(struct log_world *w, int64_t offset)
{
    struct stele_log_aside left;
    assert_ok(stele_set_aside_release(&w->test.env, WORLD_DIR, offset, &left));
    stele_set_aside_released(w->log, &left);
    return stele_log_aside(w->log)->count;
}

static void refetch(struct log_world *w, int64_t end)
{
    while (stele_log_end_offset(w->log) < end)
        assert_ok(world_replicate(w, stele_log_end_offset(w->log), 0));
}

static void check_short(struct log_world *w, int64_t start, int64_t end)
{
    assert_int_equal(stele_log_start_offset(w->log), start);
    assert_int_equal(stele_log_end_offset(w->log), end);
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    world_check_readable(w, start, end);
}

static void test_refetch_from_the_first_damage(void **state)
{
    struct log_world *w = *state;
    fill(w);
    corrupt(w, 9);
    const int64_t bytes = stele_log_bytes(w->log);
    sim_disk_break(w->disk, "*07.log*", SIM_DISK_BIT(SIM_DISK_READ), STELE_IO, 0);
    w->open.was_clean = w->open.must_exist = true;
    set_aside(w, false);
    sim_disk_heal(w->disk);
    check_short(w, 0, 7);
    assert_int_equal(stele_log_aside(w->log)->bytes + stele_log_bytes(w->log), bytes);
    assert_int_equal(stele_log_aside(w->log)->end_offset, END);
    assert_int_equal(stele_log_aside(w->log)->release_offset, 14);
    assert_true(world_has(w, world_file(7, ".log.aside-1-14")));
    assert_int_equal(release(w, 13), 3);
    refetch(w, 16);
    assert_ok(stele_log_flush(w->log));
    assert_int_equal(release(w, 16), 2);

    /* The old checkpoints vouch for offset 17, which is torn. */
    refetch(w, 18);
    world_resize(w, world_file(14, ".log"), world_size(w, world_file(14, ".log")) - 5);
    world_restart(w, false);
    check_short(w, 0, 17);
    assert_int_equal(stele_log_aside(w->log)->count, 2);
    refetch(w, END);
    assert_int_equal(release(w, END), 0);
    assert_int_equal(world_history(w, STELE_HISTORY_CUT, STELE_REASON_SET_ASIDE), 1);
    assert_int_equal(world_history(w, STELE_HISTORY_REPAIR, STELE_REASON_REPAIRED), 1);
    assert_true(world_has_only_known_names(w));
}

static void test_second_set_aside_keeps_the_first_copy(void **state)
{
    struct log_world *w = *state;
    fill(w);
    corrupt(w, 9);
    set_aside(w, false);
    refetch(w, 12);
    set_aside(w, true);
    check_short(w, 0, 0);
    assert_true(world_has(w, world_file(7, ".log.aside-1-14")));
    assert_true(world_has(w, world_file(7, ".log.aside-2-12")));
    assert_int_equal(release(w, 12), 3);
}

static void test_retired_segments_stay_and_checkpoints_count_again(void **state)
{
    struct log_world *w = *state;
    struct stele_log_aside left;
    fill(w);
    corrupt(w, 9);
    set_aside(w, false);
    refetch(w, 12);
    world_checkpoint(w);
    assert_ok(stele_set_aside_retire(&w->test.env, WORLD_DIR, &left));
    assert_true(left.count == 0 && left.bytes > 0);
    corrupt(w, 11);
    world_check_damaged(w, 11, 11);
    set_aside(w, false);
    assert_int_equal(release(w, INT64_MAX), 0);
    assert_true(world_has(w, world_file(7, ".log.aside-1-14.kept")));
}

static void test_cleaned_log_goes_whole(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_clean(w, 0, 7, BIT(6));
    world_clean(w, 7, 14, SPAN(7, 14));
    world_checkpoint(w);
    world_flip(w, world_file(7, ".log"), 70);
    w->open.is_suspect = true;
    world_restart(w, false);
    set_aside(w, false);
    check_short(w, 0, 0);
    assert_int_equal(stele_log_compaction(w->log)->gaps_below, 0);
    assert_int_equal(stele_log_epochs(w->log)->count, 0);
    assert_true(world_has(w, world_path("stele-compaction.aside-1")));
    assert_int_equal(release(w, INT64_MAX), 0);
    assert_true(world_has_only_known_names(w));
}

static void test_lost_files_take_the_whole_log(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_delete(w, world_file(14, ".log"));
    world_restart(w, false);
    assert_true(stele_set_aside_plan(w->log, false).is_all);

    world_drop(w);
    for (int i = 0; i < 4; i++) {
        if (i != 2)
            world_delete(w, world_file(7 * i, ".log"));
    }
    assert_ok(stele_set_aside_run(&w->test.env, WORLD_DIR, &w->open.owner,
                                  &(struct stele_set_aside){.is_all = true, .offset = 3, .end_offset = END}));
    w->open.must_exist = true;
    world_open(w);
    check_short(w, 3, 3);
    assert_int_equal(stele_log_aside(w->log)->end_offset, END);
}

/* Runs `work` on copies of `w` with a crash at each call in turn, and `check` on what the next open finds. A copy's
 * log is open if that of `w` is. */
static void crash_everywhere(struct log_world *w, void (*work)(struct log_world *w), void (*check)(struct log_world *w))
{
    bool has_struck = true;
    for (int64_t at = 1; has_struck; at++) {
        for (int round = 0; round < 6; round++) {
            struct log_world copy;
            world_init(&copy, sim_disk_copy(w->disk));
            copy.open = w->open;
            copy.open.env = &copy.test.env;
            if (w->log != NULL)
                world_open(&copy);
            sim_disk_seed(copy.disk, (uint64_t)(at * 6 + round));
            sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
            work(&copy);
            has_struck = sim_disk_has_struck(copy.disk);
            world_drop(&copy);
            sim_disk_crash(copy.disk, (enum sim_disk_crash_mode)stele_min_i64(round, SIM_DISK_ADVERSARIAL));
            world_open(&copy);
            check(&copy);
            world_deinit(&copy);
        }
    }
}

static void try_set_aside(struct log_world *w)
{
    const struct stele_set_aside plan = stele_set_aside_plan(w->log, false);
    world_drop(w);
    if (stele_set_aside_run(&w->test.env, WORLD_DIR, &w->open.owner, &plan) == STELE_OK)
        assert_true(stele_log_open(&w->open, &w->log, &w->report, &w->error) == STELE_OK ||
                    sim_disk_has_struck(w->disk));
}

static void check_before_or_after(struct log_world *w)
{
    const struct stele_log_aside *aside = stele_log_aside(w->log);
    if (aside->count == 0) {
        assert_int_equal(stele_log_end_offset(w->log), END);
        assert_int_equal(world_refused(w), BIT(9));
        return;
    }
    check_short(w, 0, aside->first_offset);
    assert_int_equal(aside->count, 4 - aside->first_offset / 7);
    assert_int_equal(aside->end_offset, END);
}

static void test_crash_in_a_set_aside(void **state)
{
    struct log_world *w = *state;
    fill(w);
    corrupt(w, 9);
    world_sync(w);
    crash_everywhere(w, try_set_aside, check_before_or_after);
    world_allow_gaps(w, 10);
    assert_true(stele_set_aside_plan(w->log, false).is_all);
    crash_everywhere(w, try_set_aside, check_before_or_after);
}

static void try_release(struct log_world *w)
{
    struct stele_log_aside left;
    assert_true(stele_set_aside_release(&w->test.env, WORLD_DIR, 22, &left) == STELE_OK ||
                sim_disk_has_struck(w->disk));
}

static void check_refetching(struct log_world *w)
{
    check_short(w, 0, 22);
    assert_true(world_has(w, world_file(21, ".log.aside-1-24")));
}

static void test_crash_in_a_release(void **state)
{
    struct log_world *w = *state;
    fill(w);
    set_aside(w, true);
    refetch(w, 22);
    world_sync(w);
    crash_everywhere(w, try_release, check_refetching);
}

/* A full disk can keep the first open from recording the damage, and the set-aside from beginning. */
static void test_suspect_log_is_scanned_after_a_clean_stop(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_restart(w, true);
    world_flip(w, world_file(7, ".log"), world_pos(w, 9, 7) + 70);
    w->open.is_suspect = true;
    w->open.suspect_offset = 7;
    world_restart(w, true);
    assert_int_equal(stele_log_damage_offset(w->log), 9);
}

static void test_crash_in_the_open_of_a_log_without_segments(void **state)
{
    struct log_world *w = *state;
    bool has_struck = true;
    world_fill(w, 5);
    world_checkpoint(w);
    world_drop(w);
    world_delete(w, world_file(0, ".log"));
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    world_sync(w);
    w->open.was_clean = w->open.must_exist = false;
    w->open.expected = (struct stele_log_extent){.is_known = false}; /* it would tell where the log began */
    for (int64_t at = 1; has_struck; at++) {
        for (int round = 0; round < 12; round++) {
            struct log_world copy;
            world_init(&copy, sim_disk_copy(w->disk));
            copy.open = w->open;
            copy.open.env = &copy.test.env;
            sim_disk_seed(copy.disk, (uint64_t)(at * 12 + round));
            sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
            const enum stele_err err = stele_log_open(&copy.open, &copy.log, &copy.report, &copy.error);
            has_struck = sim_disk_has_struck(copy.disk);
            assert_true(err == STELE_OK || has_struck);
            world_drop(&copy);
            sim_disk_crash(copy.disk, SIM_DISK_ADVERSARIAL);
            world_open(&copy);
            assert_int_equal(stele_log_start_offset(copy.log), 0);
            assert_int_equal(stele_log_damage_offset(copy.log), 0);
            world_deinit(&copy);
        }
    }
}

/* The state file. */

static void retain(struct log_world *w, int64_t bytes)
{
    struct stele_log_config config = w->open.config;
    int deleted = 0;
    config.retention_bytes = bytes;
    stele_log_set_config(w->log, &config);
    assert_true(stele_log_retain(w->log, &deleted) == STELE_OK || sim_disk_has_struck(w->disk));
}

static void try_retention(struct log_world *w)
{
    retain(w, 100);
}

static void check_no_hole(struct log_world *w)
{
    check_short(w, stele_log_start_offset(w->log), END);
}

static void test_crash_in_a_deletion(void **state)
{
    struct log_world *w = *state;
    fill(w);
    crash_everywhere(w, try_retention, check_no_hole);
}

static void append_history(struct log_world *w, const char *lines)
{
    const struct path path = world_path(STELE_HISTORY_FILE);
    world_write(w, path, lines, strlen(lines), world_size(w, path));
}

static void test_history_deletes_nothing(void **state)
{
    struct log_world *w = *state;
    fill(w);
    append_history(w, "1 delete 0 588 RETENTION_TIME 7\n1 delete 7 588 RETENTION_TIME 14\n");
    for (int i = 0; i < 2; i++) {
        world_restart(w, false);
        check_short(w, 0, END);
    }
}

static void test_single_replica_tells_a_loss_from_retention(void **state)
{
    struct log_world *w = *state;
    fill(w);
    w->open.is_replicated = false;
    sim_disk_set_quota(w->disk, 0);
    retain(w, 1300);
    sim_disk_heal(w->disk);
    assert_int_equal(stele_log_start_offset(w->log), 7);
    world_drop(w);
    world_delete(w, world_file(7, ".log"));
    world_open(w);
    world_check_damaged(w, 7, 13);
}

static void test_state_that_is_removed_under_an_open_log_returns(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    retain(w, 1300);
    world_drop(w);
    world_delete(w, world_file(7, ".log"));
    w->open.is_replicated = false;
    world_open(w);
    world_check_damaged(w, 7, 13);
}

/* The disk refuses even a write in place. Retention still frees it, and is still told from a lost first segment. */
static void test_first_offset_is_recorded_on_a_full_disk(void **state)
{
    struct log_world *w = *state;
    fill(w);
    sim_disk_break(w->disk, "*", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    retain(w, 1300);
    world_restart(w, false);
    check_short(w, 7, END);
    world_drop(w);
    sim_disk_heal(w->disk);
    assert_true(world_has(w, world_path(STELE_LOG_STATE_FILE ".first=7")));
    world_delete(w, world_file(7, ".log"));
    world_open(w);
    world_check_damaged(w, 7, 13);
    assert_false(world_has(w, world_path(STELE_LOG_STATE_FILE ".first=7")));
}

static void test_corrupt_state_does_not_hide_a_lost_first_segment(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_drop(w);
    world_flip(w, world_path(STELE_LOG_STATE_FILE), 20);
    world_flip(w, world_path(STELE_LOG_STATE_FILE), STELE_LOG_STATE_SLOT_BYTES + 20);
    world_delete(w, world_file(0, ".log"));
    world_open(w);
    world_check_damaged(w, 0, 6);
}

static void test_corrupt_state_loses_nothing(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE);
    fill(w);
    retain(w, 1300);
    world_checkpoint(w);
    corrupt(w, 16);
    w->open.recovery_point = w->open.high_watermark = 0;
    w->has_manifest = true;
    for (int i = 0; i < 5; i++) {
        if (i == 0 || i == 2)
            world_flip(w, path, 20);
        if (i == 1 || i == 2)
            world_flip(w, path, STELE_LOG_STATE_SLOT_BYTES + 20);
        if (i == 3)
            assert_ok(sim_disk_spoil(w->disk, path.text, 0, 1));
        if (i == 4)
            world_delete(w, path);
        world_restart(w, false);
        assert_int_equal(stele_log_end_offset(w->log), END);
        world_check_damaged(w, 16, 16);
    }
    world_delete(w, world_path(STELE_HISTORY_FILE));
    world_restart(w, false);
    world_check_damaged(w, 16, 16);
}

/* A power loss tears a slot of the state file and a batch that was committed, but not synced. */
static void test_torn_state_makes_no_damage_of_a_torn_tail(void **state)
{
    struct log_world *w = *state;
    fill(w);
    stele_log_set_high_watermark(w->log, END);
    world_flip(w, world_file(21, ".log"), world_pos(w, 22, 21) + 70);
    world_flip(w, world_path(STELE_LOG_STATE_FILE), 20);
    w->open.recovery_point = w->open.high_watermark = 0;
    w->has_manifest = true;
    world_restart(w, false);
    check_short(w, 0, 22);
}

/* Otherwise one power loss could tear both slots. */
static void test_unsynced_writes_spare_the_synced_state(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE);
    uint8_t before[2][STELE_LOG_STATE_SLOT_BYTES], after[2][STELE_LOG_STATE_SLOT_BYTES];
    struct stele_log_state stored;
    fill(w);
    world_drop(w);
    assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &stored));
    const int64_t synced = stored.generation % 2;
    assert_int_equal(sim_disk_peek(w->disk, path.text, before, sizeof(before), 0), sizeof(before));
    for (int i = 1; i <= 3; i++) {
        struct stele_log_state found;
        stored.cleaned_to = i;
        assert_ok(stele_log_state_write(world_vfs(w), WORLD_DIR, &stored, i == 3));
        assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &found));
        assert_int_equal(found.cleaned_to, i);
        assert_int_equal(sim_disk_peek(w->disk, path.text, after, sizeof(after), 0), sizeof(after));
        assert_memory_equal(after[synced], before[synced], sizeof(before[0]));
    }
}

/* A kill leaves the unsynced slot in the page cache, where the next run finds it. */
static void test_a_restart_spares_the_synced_state(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE);
    struct stele_log_state stored;
    fill(w);
    world_drop(w);
    assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &stored));
    for (int64_t first_base = 1; first_base <= 2; first_base++) { /* once in each slot */
        stored.first_base = first_base;
        assert_ok(stele_log_state_write(world_vfs(w), WORLD_DIR, &stored, true));
        const int64_t pos = stored.generation % 2 * STELE_LOG_STATE_SLOT_BYTES;
        uint8_t before[STELE_LOG_STATE_SLOT_BYTES], after[STELE_LOG_STATE_SLOT_BYTES];
        assert_int_equal(sim_disk_peek(w->disk, path.text, before, sizeof(before), pos), sizeof(before));
        for (int i = 1; i <= 3; i++) {
            stored.cleaned_to = i;
            assert_ok(stele_log_state_write(world_vfs(w), WORLD_DIR, &stored, false));
            assert_int_equal(sim_disk_peek(w->disk, path.text, after, sizeof(after), pos), sizeof(after));
            assert_memory_equal(after, before, sizeof(before));
            sim_disk_crash(w->disk, SIM_DISK_KILL);
            assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &stored));
            assert_int_equal(stored.cleaned_to, i);
            assert_int_equal(stored.first_base, first_base);
        }
    }
}

/* The kill comes between the write of a state and its sync. That state is the one that the open would write. */
static void test_an_unclean_open_syncs_the_state(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE);
    struct stele_log_state stored;
    fill(w);
    world_drop(w);
    assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &stored));
    stored.deleted_tail = (struct stele_offset_span){1, 2};
    sim_disk_arm(w->disk, 1, &(struct sim_disk_fault){.ops = SIM_DISK_BIT(SIM_DISK_SYNC), .is_crash = true});
    assert_int_equal(stele_log_state_write(world_vfs(w), WORLD_DIR, &stored, true), STELE_IO);
    sim_disk_crash(w->disk, SIM_DISK_KILL);
    assert_false(sim_disk_is_durable(w->disk, path.text, 0, world_size(w, path)));
    world_restart(w, false);
    assert_true(sim_disk_is_durable(w->disk, path.text, 0, world_size(w, path)));
}

/* The kill comes between the rename of a synced file and the sync of the directory. */
static void test_an_unclean_open_syncs_the_names(void **state)
{
    static const char *const names[] = {STELE_LOG_STATE_FILE, STELE_COMPACTION_FILE};
    struct log_world *w = *state;
    struct stele_vfs *vfs = world_vfs(w);
    fill(w);
    world_allow_gaps(w, 7);
    assert_ok(vfs->ops->sync_dir(vfs, "/"));
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        const struct path path = world_path(names[i]), temporary = world_path("temporary");
        world_drop(w);
        assert_ok(vfs->ops->rename(vfs, path.text, temporary.text));
        world_sync(w);
        assert_ok(vfs->ops->rename(vfs, temporary.text, path.text));
        assert_false(sim_disk_is_durable(w->disk, path.text, 0, world_size(w, path)));
        world_restart(w, false);
        assert_true(sim_disk_is_durable(w->disk, path.text, 0, world_size(w, path)));
    }
}

static void test_an_unclean_open_needs_no_space_for_its_syncs(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_restart(w, false);
    world_drop(w);
    sim_disk_break(w->disk, "*", SIM_DISK_BIT(SIM_DISK_SYNC_DIR), STELE_NO_SPACE, 0);
    world_open(w);
    assert_int_equal(stele_log_end_offset(w->log), END);
    sim_disk_heal(w->disk);
}

static void test_either_slot_has_the_damage(void **state)
{
    struct log_world *w = *state;
    fill(w);
    corrupt(w, 16);
    for (int slot = 0; slot < 2; slot++) {
        struct stele_log_state found;
        world_flip(w, world_path(STELE_LOG_STATE_FILE), slot * STELE_LOG_STATE_SLOT_BYTES + 20);
        assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &found));
        assert_true(found.may_be_old && stele_log_state_is_damaged(&found, 16, 17));
        world_flip(w, world_path(STELE_LOG_STATE_FILE), slot * STELE_LOG_STATE_SLOT_BYTES + 20);
    }
}

static void test_restored_segment_across_the_first_offset_stays(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_drop(w);
    world_begin_deletion(w, 3);
    world_open(w);
    check_short(w, 0, END);
}

/* A power loss cuts off the end of a line, and the garbage behind it begins with a newline. */
static void test_torn_history_is_not_foreign(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_HISTORY_FILE);
    struct stele_file *file = NULL;
    fill(w);
    assert_ok(world_vfs(w)->ops->open(world_vfs(w), path.text, STELE_OPEN_WRITE, &file));
    assert_ok(stele_file_write(file, "\n?x", 3, world_size(w, path) - 3));
    world_vfs(w)->ops->close(file);
    assert_false(stele_history_is_foreign(&w->test.env, WORLD_DIR));
}

/* The history lacks a deletion: a power loss took its line, or release 0.4 found no space for it. */
static void test_foreign_history_invents_no_lost_segment(void **state)
{
    struct log_world *w = *state;
    struct stele_file *file = NULL;
    fill(w);
    retain(w, 1300);
    for (int has_gap = 0; has_gap <= 1; has_gap++) {
        world_drop(w);
        world_delete(w, world_path(STELE_HISTORY_FILE));
        assert_ok(stele_history_create(&w->test.env, WORLD_DIR));
        append_history(w, "1 roll 21 0 SIZE\n");
        if (has_gap) {
            world_delete(w, world_path(STELE_LOG_STATE_FILE));
            assert_ok(world_vfs(w)->ops->open(world_vfs(w), world_path("stele-history-gap").text,
                                              STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file));
            world_vfs(w)->ops->close(file);
        }
        world_open(w);
        check_short(w, 7, END);
    }
}

/* Release 0.4 does not update the state file. Here it restarts the log at a lower offset. */
static void test_state_is_stale_after_a_rollback(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_copy(w, world_file(0, ".log"), world_path("backup"), 0);
    retain(w, 1300);
    world_drop(w);
    world_copy(w, world_path("backup"), world_file(0, ".log"), 0);
    append_history(w, "1 cut 0 1428 TRUNCATED\n");
    for (int i = 0; i < 2; i++) {
        world_restart(w, false);
        check_short(w, 0, END);
    }
}

/* Release 0.4 was stopped while it wrote another replica's batches over a corrupt range above its checkpoints. */
static void test_an_old_splice_is_damage(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_flip(w, world_file(7, ".log"), world_pos(w, 10, 7) + 70);
    append_history(w, "1 damage 9 168 DAMAGE\n1 repair 9 11 DAMAGE\n");
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_end_offset(w->log), END);
    world_check_damaged(w, 10, 10);
}

/* Otherwise a first segment that is lost after a power loss would pass for deleted. */
static void test_state_is_durable_after_the_first_roll(void **state)
{
    struct log_world *w = *state;
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
    world_open(w);
    world_append(w, 8, 0);
    assert_true(sim_disk_is_durable(w->disk, world_path(STELE_LOG_STATE_FILE).text, 0, 1024));
}

static int64_t restart_offset;

/* As the caller of a restart does. */
static void lower_checkpoints(struct log_world *w)
{
    w->open.recovery_point = w->open.high_watermark = 0;
    w->open.expected = (struct stele_log_extent){.is_known = false};
}

static void try_restart(struct log_world *w)
{
    if (stele_log_restart_at(w->log, restart_offset) == STELE_OK)
        check_short(w, restart_offset, restart_offset);
    else
        assert_true(sim_disk_has_struck(w->disk));
}

static void check_old_or_restarted(struct log_world *w)
{
    const int64_t end = stele_log_end_offset(w->log);
    if (stele_log_start_offset(w->log) > 0) {
        check_short(w, restart_offset, restart_offset);
        return;
    }
    assert_in_range(end, stele_min_i64(restart_offset, END), END);
    check_short(w, 0, end);
}

/* A replica in the ISR restarts when its leader has deleted all the records that they share. */
static void test_a_restart_never_ends_the_log_below_its_offset(void **state)
{
    static const int64_t offsets[] = {3, 14, 17, END - 1, END, END + 6};
    struct log_world *w = *state;
    fill(w);
    lower_checkpoints(w);
    for (int round = 0; round < 2; round++) { /* the second has an empty active segment */
        for (size_t i = 0; i < STELE_ARRAY_LEN(offsets); i++) {
            restart_offset = offsets[i];
            crash_everywhere(w, try_restart, check_old_or_restarted);
        }
        assert_ok(stele_log_roll(w->log, STELE_REASON_GAP));
        assert_ok(stele_log_flush(w->log));
    }
}

static void check_no_new_start(struct log_world *w)
{
    const int64_t end = stele_log_end_offset(w->log);
    check_short(w, end > 14 ? 14 : restart_offset, end > 14 ? end : restart_offset);
}

/* A log that starts at any other offset would count as a replica of records that it never had. */
static void test_crash_in_a_restart(void **state)
{
    struct log_world *w = *state;
    int deleted = 0;
    fill(w);
    assert_ok(stele_log_set_start_offset(w->log, 14));
    assert_ok(stele_log_retain(w->log, &deleted));
    world_sync(w);
    lower_checkpoints(w);
    restart_offset = w->open.log_start_offset = 3;
    world_lose_manifest(w);
    crash_everywhere(w, try_restart, check_no_new_start);
}

/* Fails a restart at offset 35 when it creates its segment. */
static void fail_restart(struct log_world *w, enum stele_err err)
{
    fill(w);
    lower_checkpoints(w);
    sim_disk_break(w->disk, "*35.log", SIM_DISK_BIT(SIM_DISK_OPEN), err, 0);
    assert_int_equal(stele_log_restart_at(w->log, 35), err);
    sim_disk_heal(w->disk);
    world_drop(w);
}

static void test_a_restart_without_room_deletes_the_sealed_segments(void **state)
{
    struct log_world *w = *state;
    fail_restart(w, STELE_NO_SPACE);
    world_reopen(w, 0, 0);
    check_short(w, 21, END);
    assert_false(world_has(w, world_file(0, ".log.deleted")));
}

static void test_a_restart_needs_no_room_to_preallocate(void **state)
{
    struct log_world *w = *state;
    fill(w);
    struct stele_log_config config = *stele_log_config(w->log);
    config.preallocate = true;
    stele_log_set_config(w->log, &config);
    sim_disk_break(w->disk, "*.log", SIM_DISK_BIT(SIM_DISK_ALLOCATE), STELE_NO_SPACE, 0);
    assert_ok(stele_log_restart_at(w->log, 35));
    check_short(w, 35, 35);
}

static void try_open(struct log_world *w)
{
    assert_true(stele_log_open(&w->open, &w->log, &w->report, &w->error) == STELE_OK || sim_disk_has_struck(w->disk));
}

/* The log grows past the offset of a restart that never happened, and then loses one slot of its state file. */
static void check_either_slot_keeps_all(struct log_world *w)
{
    refetch(w, 40);
    world_drop(w);
    for (int64_t slot = 0; slot < 2; slot++) {
        struct log_world copy;
        world_init(&copy, sim_disk_copy(w->disk));
        world_flip(&copy, world_path(STELE_LOG_STATE_FILE), slot * STELE_LOG_STATE_SLOT_BYTES);
        world_reopen(&copy, 0, 0);
        check_short(&copy, 0, 40);
        world_deinit(&copy);
    }
}

static void test_an_abandoned_restart_deletes_nothing_later(void **state)
{
    struct log_world *w = *state;
    fail_restart(w, STELE_NO_MEMORY);
    w->open.was_clean = false;
    crash_everywhere(w, try_open, check_either_slot_keeps_all);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_refetch_from_the_first_damage),
        TEST(test_second_set_aside_keeps_the_first_copy),
        TEST(test_retired_segments_stay_and_checkpoints_count_again),
        TEST(test_cleaned_log_goes_whole),
        TEST(test_lost_files_take_the_whole_log),
        TEST(test_crash_in_a_set_aside),
        TEST(test_crash_in_a_release),
        TEST(test_suspect_log_is_scanned_after_a_clean_stop),
        TEST(test_crash_in_the_open_of_a_log_without_segments),
        TEST(test_crash_in_a_deletion),
        TEST(test_history_deletes_nothing),
        TEST(test_single_replica_tells_a_loss_from_retention),
        TEST(test_state_that_is_removed_under_an_open_log_returns),
        TEST(test_corrupt_state_loses_nothing),
        TEST(test_torn_state_makes_no_damage_of_a_torn_tail),
        TEST(test_unsynced_writes_spare_the_synced_state),
        TEST(test_a_restart_spares_the_synced_state),
        TEST(test_an_unclean_open_syncs_the_state),
        TEST(test_an_unclean_open_syncs_the_names),
        TEST(test_an_unclean_open_needs_no_space_for_its_syncs),
        TEST(test_either_slot_has_the_damage),
        TEST(test_state_is_stale_after_a_rollback),
        TEST(test_first_offset_is_recorded_on_a_full_disk),
        TEST(test_corrupt_state_does_not_hide_a_lost_first_segment),
        TEST(test_restored_segment_across_the_first_offset_stays),
        TEST(test_torn_history_is_not_foreign),
        TEST(test_foreign_history_invents_no_lost_segment),
        TEST(test_crash_in_a_restart),
        TEST(test_a_restart_never_ends_the_log_below_its_offset),
        TEST(test_a_restart_without_room_deletes_the_sealed_segments),
        TEST(test_a_restart_needs_no_room_to_preallocate),
        TEST(test_an_abandoned_restart_deletes_nothing_later),
        TEST(test_an_old_splice_is_damage),
        TEST(test_state_is_durable_after_the_first_roll),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
