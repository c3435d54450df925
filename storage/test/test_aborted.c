/* What read_committed readers are told when a transaction index, a marker or a snapshot is lost or corrupt. */
#include "storage/log/log_aborted.h"
#include "storage/log/log_scrub.h"
#include "storage/log/log_tiered.h"
#include "storage/test/clean_world.h"
#include "storage/test/compacted_world.h"

#include <stdlib.h>
#include <string.h>

/* Segments begin at 0, 4, 11 and 13. Transactions cross the first two borders. */
#define SCRIPT "x 3:a 3+ 3:b | 4:c 3- 3:d 3+ 3:e 3- 4:f | y 4- | z"
enum { MIDDLE = 4, INDEX_BYTES = 2 * STELE_TXN_ENTRY_BYTES };

enum life { CLEAN_STOP, CRASH, RUNNING, LIVES };

static int64_t rebuilds(const struct log_world *w)
{
    return w->test.traces[STELE_TRACE_TXN_INDEX_REBUILT];
}

static void commit_all(struct log_world *w)
{
    assert_ok(stele_log_flush(w->log));
    stele_log_set_high_watermark(w->log, stele_log_end_offset(w->log));
}

static void evict_all(struct log_world *w)
{
    for (int at = 0; at + 1 < stele_log_segment_count(w->log); at++) {
        struct stele_txn_index *index = &stele_log_segment(w->log, at)->txns;
        stele_txn_index_attach(index, NULL);
        stele_txn_index_retire(index);
        stele_txn_index_attach(index, w->cache);
    }
}

static void go_down(struct log_world *w, enum life life)
{
    if (life == CLEAN_STOP)
        world_stop(w);
    else if (life == RUNNING)
        evict_all(w);
}

static void come_up(struct log_world *w, enum life life)
{
    if (life == CLEAN_STOP)
        world_open(w);
    else if (life == CRASH)
        world_reopen(w, stele_log_checkpoint_point(w->log), stele_log_end_offset(w->log));
}

/* Whether a reader of the batch at `offset` is told that the producer's transaction was aborted. */
static enum stele_err ask(struct log_world *w, int64_t offset, int64_t producer_id, bool *out_is_aborted)
{
    const struct stele_read read = {.offset = offset, .bound = offset + 1, .max_bytes = 1, .min_one = true};
    struct stele_aborted_txn *txns = NULL;
    struct stele_slice slice;
    size_t count = 0;
    assert_ok(stele_log_read(w->log, &read, &slice));
    const enum stele_err err = stele_log_aborted(w->log, offset, &slice, &txns, &count);
    *out_is_aborted = false;
    for (size_t i = 0; i < count; i++)
        *out_is_aborted |= txns[i].producer_id == producer_id && txns[i].first_offset <= offset;
    stele_mem_free(w->test.env.mem, txns);
    stele_slice_release(&slice);
    return err;
}

static bool is_aborted(struct log_world *w, int64_t offset, int64_t producer_id)
{
    bool result = false;
    assert_ok(ask(w, offset, producer_id, &result));
    return result;
}

/* The faults below INDEX_BYTES flip a bit of that byte. */
enum { DELETED = INDEX_BYTES, EMPTIED, SHORTENED, TORN, FAULTS };

static void spoil(struct log_world *w, struct path path, int fault)
{
    if (fault < INDEX_BYTES)
        assert_ok(sim_disk_flip(w->disk, path.text, fault, (uint8_t)(1u << fault % 3)));
    else if (fault == DELETED)
        world_delete(w, path);
    else
        world_resize(w, path, fault == EMPTIED ? 0 : fault == SHORTENED ? STELE_TXN_ENTRY_BYTES : INDEX_BYTES - 1);
}

static void a_wrong_index_is_rebuilt_before_it_is_used(void **state)
{
    struct clean_world *c = *state;
    const struct path path = world_file(MIDDLE, ".txnindex");
    uint8_t before[INDEX_BYTES + 1], after[INDEX_BYTES + 1];
    clean_write(c, SCRIPT);
    commit_all(&c->w);
    assert_int_equal(sim_disk_peek(c->w.disk, path.text, before, sizeof(before), 0), INDEX_BYTES);
    for (int i = 0; i < FAULTS * LIVES; i++) {
        const enum life life = (enum life)(i / FAULTS);
        go_down(&c->w, life);
        spoil(&c->w, path, i % FAULTS);
        come_up(&c->w, life);
        clean_check(c);
        assert_int_equal(sim_disk_peek(c->w.disk, path.text, after, sizeof(after), 0), INDEX_BYTES);
        assert_memory_equal(before, after, INDEX_BYTES);
    }
    assert_true(rebuilds(&c->w) > FAULTS);
}

static void a_wrong_index_differs_from_the_manifest(void **state)
{
    struct clean_world *c = *state;
    c->w.has_manifest = true;
    a_wrong_index_is_rebuilt_before_it_is_used(state);
}

static void a_restart_replays_no_recorded_segment(void **state)
{
    struct clean_world *c = *state;
    c->w.has_manifest = true;
    clean_write(c, SCRIPT " 3:g 3- 3:h 3+");
    for (int i = 0; i < 3; i++) {
        const enum life life = i == 1 ? CRASH : CLEAN_STOP;
        commit_all(&c->w);
        go_down(&c->w, life);
        come_up(&c->w, life);
        for (int at = 0; at < stele_log_segment_count(c->w.log); at++) {
            struct stele_txn_check *check =
                stele_txn_check_new(c->w.log, stele_log_segment(c->w.log, at)->base_offset, 1);
            int jobs = 0;
            for (; stele_txn_check_step(c->w.log, check); jobs++)
                (void)stele_txn_check_work(check);
            assert_ok(stele_txn_check_end(check));
            assert_int_equal(jobs, 1); /* which reads the index */
        }
        clean_check(c);
    }
}

static void a_restored_segment_shows_no_aborted_record(void **state)
{
    struct clean_world *c = *state;
    const struct path path = world_file(0, ".log");
    struct stele_file *file = NULL;
    uint8_t backup[1024];
    int64_t ignored = -1;
    world_stop(&c->w);
    c->w.open.is_replicated = true;
    world_open(&c->w);
    clean_write(c, "3:a 3:b 3- x |");
    commit_all(&c->w);
    const size_t count = sim_disk_peek(c->w.disk, path.text, backup, sizeof(backup), 0);
    assert_ok(clean_run(c));
    assert_ok(world_vfs(&c->w)->ops->open(world_vfs(&c->w), path.text, STELE_OPEN_WRITE, &file));
    assert_ok(stele_file_write(file, backup, count, 0));
    file->vfs->ops->close(file);
    assert_int_equal(world_read(&c->w, 0, &ignored), STELE_OFFLINE);
    assert_true(stele_log_has_lost_files(c->w.log));
}

static void right_indexes_are_left_alone(void **state)
{
    struct clean_world *c = *state;
    for (int round = 0; round < 12; round++) {
        for (int i = 0; i < 12; i++)
            assert_ok(keyed_append_random(&c->model, c->w.log));
        clean_seal(c);
        c->w.test.wall_ms += CLEAN_RETENTION_MS;
        const enum stele_err err = clean_run(c);
        assert_true(err == STELE_OK || err == STELE_END);
        go_down(&c->w, (enum life)(round % LIVES));
        come_up(&c->w, (enum life)(round % LIVES));
        clean_check(c);
    }
    assert_int_equal(rebuilds(&c->w), 0);
}

static void all_indexes_and_snapshots_are_lost(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, SCRIPT);
    world_stop(&c->w);
    world_delete(&c->w, world_file(MIDDLE, ".txnindex"));
    world_delete(&c->w, world_file(11, ".txnindex"));
    world_delete(&c->w, world_file(MIDDLE, ".snapshot"));
    world_flip(&c->w, world_file(11, ".snapshot"), 20);
    world_open(&c->w);
    assert_true(is_aborted(&c->w, 10, 4));
    clean_check(c);
    assert_int_equal(rebuilds(&c->w), 2);
}

static void the_active_segment_is_checked_while_it_grows(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a 3- 3:b 3+ 4:c");
    world_stop(&c->w);
    world_delete(&c->w, world_file(0, ".txnindex"));
    world_open(&c->w);
    struct stele_txn_check *check = stele_txn_check_new(c->w.log, 0, 1);
    while (stele_txn_check_step(c->w.log, check)) {
        clean_write(c, "3:d 3-");
        (void)stele_txn_check_work(check);
    }
    assert_ok(stele_txn_check_end(check));
    clean_write(c, "4-");
    clean_check(c);
    world_stop(&c->w);
    world_open(&c->w);
    clean_check(c);
    assert_int_equal(rebuilds(&c->w), 1);
}

/* This may happen on all replicas at once, so none may fail for it. */
static void a_removed_index_fails_no_append_or_truncation(void **state)
{
    struct clean_world *c = *state;
    const struct path path = world_file(0, ".txnindex");
    clean_write(c, "3:a 3-");
    for (int truncates = 0; truncates < 2; truncates++) {
        world_reopen(&c->w, 0, 0); /* the entries are in memory, and the file is not open */
        world_delete(&c->w, path);
        if (truncates)
            assert_ok(stele_log_truncate(c->w.log, 2));
        else
            clean_write(c, "3:b 3-");
        assert_ok(stele_log_flush(c->w.log));
        assert_int_equal(world_size(&c->w, path), (2 - truncates) * STELE_TXN_ENTRY_BYTES);
        assert_true(is_aborted(&c->w, 0, 3));
    }
}

static void the_cleaner_does_not_believe_a_lost_index(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a | 3:a | 3- y |");
    world_stop(&c->w);
    world_delete(&c->w, world_file(3, ".txnindex"));
    world_open(&c->w);
    assert_ok(clean_run(c));
    clean_check(c);
    assert_int_equal(keyed_count(&c->model, "a"), 1);
    assert_non_null(strstr(keyed_text(&c->model), "1a"));
}

static void the_scrubber_is_told_which_indexes_to_check(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, SCRIPT);
    world_delete(&c->w, world_file(MIDDLE, ".txnindex"));
    struct stele_log_scrub scrub = {.end_offset = stele_log_end_offset(c->w.log), .max_bytes = 100};
    while (scrub.offset < scrub.end_offset) {
        assert_ok(stele_log_scrub_begin(c->w.log, &scrub));
        stele_log_scrub_work(&scrub);
        assert_ok(stele_log_scrub_end(c->w.log, &scrub));
        struct stele_txn_check *check = stele_txn_check_new(c->w.log, scrub.check_base, 100);
        while (scrub.check_base >= 0 && stele_txn_check_step(c->w.log, check))
            (void)stele_txn_check_work(check);
        assert_ok(stele_txn_check_end(check));
    }
    assert_int_equal(rebuilds(&c->w), 1);
    assert_int_equal(world_size(&c->w, world_file(MIDDLE, ".txnindex")), INDEX_BYTES);
}

/* Without the marker at 2, the commit at 4 would seem to end the transaction of offset 1. */
static void records_before_a_corrupt_marker_are_withheld(void **state)
{
    struct clean_world *c = *state;
    int64_t first = 0, end = 0;
    bool ignored;
    clean_write(c, "x 3:a 3- 3:b 3+ 3:c 3-");
    commit_all(&c->w);
    world_corrupt_batch(&c->w, 0, 2);
    come_up(&c->w, CRASH);
    assert_false(is_aborted(&c->w, 0, 3));
    assert_int_equal(ask(&c->w, 1, 3, &ignored), STELE_DAMAGED_RANGE);
    assert_true(stele_log_undecided(c->w.log, 0, &first, &end));
    assert_true(first == 1 && end == 3);
    assert_false(is_aborted(&c->w, 3, 3));
    assert_true(is_aborted(&c->w, 5, 3));
}

static void a_corrupt_first_batch_hides_no_abort(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a 3+ 3:b 3:c | 3-");
    world_corrupt_batch(&c->w, 0, 2);
    world_stop(&c->w);
    world_open(&c->w);
    assert_false(is_aborted(&c->w, 0, 3));
    assert_true(is_aborted(&c->w, 3, 3));
    assert_int_equal(stele_log_damage_offset(c->w.log), 2);
}

static void a_start_does_not_replay_past_corruption_unnoticed(void **state)
{
    struct clean_world *c = *state;
    c->w.open.config.index_interval_bytes = 1;
    clean_configure(c);
    clean_write(c, "x 3:a 3+ y 4:b z z z z | z");
    commit_all(&c->w);
    world_corrupt_batch(&c->w, 0, 3);
    world_stop(&c->w);
    world_delete(&c->w, world_file(9, ".snapshot"));
    world_delete(&c->w, world_file(10, ".snapshot"));
    world_open(&c->w);
    assert_int_equal(stele_log_damage_offset(c->w.log), 3);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 4);
}

static void a_truncation_does_not_replay_past_corruption_unnoticed(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x 3:a 3+ y 4:b z 4+ z");
    world_corrupt_batch(&c->w, 0, 3);
    assert_ok(stele_log_truncate(c->w.log, 6));
    stele_log_set_high_watermark(c->w.log, 6);
    assert_int_equal(stele_log_damage_offset(c->w.log), 3);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 4);
}

static void move_batch(struct log_world *w, int64_t offset, int64_t base_offset)
{
    struct stele_segment *seg = stele_log_segment(w->log, 0);
    struct stele_batch_header header;
    int64_t pos = 0;
    assert_ok(stele_segment_find(seg, offset, &pos, &header));
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + 7, (uint8_t)(offset ^ base_offset)));
}

/* The batch at 3 claims another offset. A replay that believed it would miss the marker at 4, or take it too early. */
static void replay_past_a_moved_batch(struct clean_world *c, int64_t base_offset, bool truncates)
{
    c->w.open.config.index_interval_bytes = 1;
    clean_configure(c);
    clean_write(c, truncates ? "x x 3:a y 3+ z z z z z" : "x x 3:a y 3+ z z z z | z");
    if (truncates) {
        move_batch(&c->w, 3, base_offset);
        assert_ok(stele_log_truncate(c->w.log, 9));
    } else {
        commit_all(&c->w);
        move_batch(&c->w, 3, base_offset);
        world_stop(&c->w);
        world_delete(&c->w, world_file(9, ".snapshot"));
        world_delete(&c->w, world_file(10, ".snapshot"));
        world_open(&c->w);
    }
    stele_log_set_high_watermark(c->w.log, 9);
    assert_int_equal(stele_log_damage_offset(c->w.log), 3);
    assert_true(stele_log_last_stable_offset(c->w.log) >= 9);
}

static void a_start_notices_a_base_offset_past_the_end(void **state)
{
    replay_past_a_moved_batch(*state, 100, false);
}

static void a_start_notices_a_raised_base_offset(void **state)
{
    replay_past_a_moved_batch(*state, 6, false);
}

static void a_start_notices_a_lowered_base_offset(void **state)
{
    replay_past_a_moved_batch(*state, 1, false);
}

static void a_truncation_notices_a_base_offset_past_the_end(void **state)
{
    replay_past_a_moved_batch(*state, 100, true);
}

static void a_truncation_notices_a_raised_base_offset(void **state)
{
    replay_past_a_moved_batch(*state, 6, true);
}

/* The log start offset is checkpointed only now and then. */
static void a_deleted_transaction_stays_aborted_when_the_start_falls_back(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a x x x");
    stele_log_set_high_watermark(c->w.log, 3);
    assert_ok(stele_log_set_start_offset(c->w.log, 2));
    assert_ok(stele_log_truncate(c->w.log, 3));
    keyed_adopt(&c->model, c->w.log);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 2);
    clean_write(c, "| 3- |");
    come_up(&c->w, CRASH);
    assert_true(is_aborted(&c->w, 0, 3));
}

static void a_deleted_transaction_does_not_block_a_follower(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a 4:b 3:c x x");
    stele_log_set_high_watermark(c->w.log, 5);
    stele_log_set_following(c->w.log, true);
    assert_ok(stele_log_set_start_offset(c->w.log, 2));
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 2);
    assert_ok(stele_log_set_start_offset(c->w.log, 3));
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 5);
    stele_log_set_following(c->w.log, false);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 3);
}

static void a_start_remembers_the_producers_of_deleted_records(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a x | x");
    c->w.open.log_start_offset = 2;
    world_reopen(&c->w, 0, 3);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 2);
    clean_write(c, "3- |");
    c->w.open.log_start_offset = 0;
    come_up(&c->w, CRASH);
    assert_true(is_aborted(&c->w, 0, 3));
}

static void a_corrupt_marker_among_deleted_records_blocks_nobody(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "3:a 3+ x x x");
    world_corrupt_batch(&c->w, 0, 1);
    c->w.open.log_start_offset = 2;
    world_reopen(&c->w, 0, 5);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 5);
    assert_ok(stele_log_truncate(c->w.log, 4));
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 4);
}

/* A power loss can empty a segment below the log start offset, and the snapshot behind it. A tiered log must then look
 * for those producers in the bucket. */
static void lose_deleted_segment(struct clean_world *c, const char *script, int64_t end_offset)
{
    clean_write(c, script);
    world_resize(&c->w, world_file(1, ".log"), 0);
    world_resize(&c->w, world_file(3, ".snapshot"), 0);
    c->w.open.log_start_offset = 3;
    world_reopen(&c->w, 0, end_offset);
    assert_int_equal(stele_producers_applied_from(stele_log_producers(c->w.log)), 3);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), end_offset);
}

static void test_a_replay_notes_lost_deleted_batches_at_its_end(void **state)
{
    lose_deleted_segment(*state, "3:a | 3+ x |", 3);
}

static void test_a_replay_notes_lost_deleted_batches_before_others(void **state)
{
    struct clean_world *c = *state;
    lose_deleted_segment(c, "3:a | 3+ x | y z", 5);
    world_delete(&c->w, world_file(3, ".snapshot")); /* which the start has written again */
    assert_ok(stele_log_truncate(c->w.log, 4));
    assert_int_equal(stele_producers_applied_from(stele_log_producers(c->w.log)), 3);
}

/* The second start takes the producers from the snapshot that the first one has written. */
static void test_a_lost_deleted_marker_blocks_nobody_after_another_crash(void **state)
{
    struct clean_world *c = *state;
    int deleted = 0;
    lose_deleted_segment(c, "3:a | 3+ x | y z", 5);
    assert_ok(stele_log_retain(c->w.log, &deleted));
    assert_int_equal(deleted, 2);
    world_reopen(&c->w, 4, 5);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 5);
}

/* The aborted transaction begins at 3, although the log has no marker for that at 0. */
static void test_verify_accepts_a_lost_deleted_marker(void **state)
{
    struct clean_world *c = *state;
    lose_deleted_segment(c, "3:a | 3+ x | 3:b 3-", 5);
    world_stop(&c->w);
    assert_int_equal(world_verify_from(&c->w, 3), 0);
}

/* Its snapshot at 7 says that the producers below 7 are unknown. */
static void test_verify_accepts_a_tiered_log_that_restarted(void **state)
{
    struct clean_world *c = *state;
    stele_log_set_tiered(c->w.log, true, 7);
    assert_ok(stele_log_restart_at(c->w.log, 7));
    world_stop(&c->w);
    assert_int_equal(world_verify(&c->w, true), 0);
}

/* The record at 1 has lost its marker. If it stayed, a replay of the cleaned log would find its transaction open. */
static void a_corrupt_marker_among_deleted_records_does_not_stop_the_cleaner(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "y 3:a 3+ x 4:b 4+ 4:b 4- x |");
    world_corrupt_batch(&c->w, 0, 2);
    world_stop(&c->w);
    c->w.open.log_start_offset = 4;
    world_open(&c->w);
    commit_all(&c->w);
    assert_ok(clean_run(c));
    assert_int_equal(c->stats.records_removed, 3); /* at 1, 3 and 6 */
    world_stop(&c->w);
    world_delete(&c->w, world_file(9, ".snapshot"));
    world_open(&c->w);
    commit_all(&c->w);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 9);
    assert_false(is_aborted(&c->w, 4, 4));
}

/* The snapshot at 2 has the transaction open, and its first segment is gone. */
static void a_corrupt_marker_that_the_cleaner_has_passed_blocks_nobody(void **state)
{
    struct clean_world *c = *state;
    int deleted = 0;
    clean_write(c, "y 3:a | z 3- x x x |");
    assert_ok(stele_log_set_start_offset(c->w.log, 5));
    assert_ok(stele_log_retain(c->w.log, &deleted));
    assert_int_equal(deleted, 1);
    world_corrupt_batch(&c->w, 0, 3);
    c->w.open.log_start_offset = 5;
    world_reopen(&c->w, 2, 7);
    commit_all(&c->w);
    assert_ok(clean_run(c));
    world_reopen(&c->w, 2, 7);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 7);
}

/* The cleaner has kept the transaction at 0, and its marker at 1. The next open finds both deleted. */
static void corrupt_a_cleaned_marker(struct clean_world *c)
{
    clean_write(c, "3:a 3+ y x x z |");
    assert_ok(clean_run(c));
    assert_true(stele_log_compaction(c->w.log)->gaps_below > 3);
    world_corrupt_batch(&c->w, 0, 1);
    c->w.open.log_start_offset = 3;
}

static void check_no_transaction_is_open(struct log_world *w)
{
    for (int life = 0; life < LIVES; life++) {
        commit_all(w);
        assert_int_equal(stele_log_last_stable_offset(w->log), stele_log_end_offset(w->log));
        assert_int_equal(stele_log_damaged_count(w->log), 0);
        go_down(w, (enum life)life);
        come_up(w, (enum life)life);
    }
}

static void test_a_scan_takes_no_corrupt_deleted_marker_for_a_gap(void **state)
{
    struct clean_world *c = *state;
    corrupt_a_cleaned_marker(c);
    world_reopen(&c->w, 0, 6);
    check_no_transaction_is_open(&c->w);
}

static void test_a_replay_takes_no_corrupt_deleted_marker_for_a_gap(void **state)
{
    struct clean_world *c = *state;
    corrupt_a_cleaned_marker(c);
    world_stop(&c->w);
    world_delete(&c->w, world_file(6, ".snapshot"));
    c->w.open.log_start_offset = 3;
    world_open(&c->w);
    check_no_transaction_is_open(&c->w);
}

static void a_replica_begins_inside_a_transaction(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    assert_ok(stele_log_restart_at(w->log, 10));
    world_append(w, 1, 0);
    world_append_txn(w, 3, 5);
    assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
    for (int life = 0; life < LIVES; life++) {
        commit_all(w);
        go_down(w, (enum life)life);
        come_up(w, (enum life)life);
        assert_int_equal(stele_log_last_stable_offset(w->log), 11);
    }
    world_append_abort(w, 4); /* all its records were deleted */
    world_append_abort(w, 3);
    for (int life = 0; life < LIVES; life++) {
        commit_all(w);
        go_down(w, (enum life)life);
        come_up(w, (enum life)life);
        assert_int_equal(stele_log_last_stable_offset(w->log), 14);
        assert_true(is_aborted(w, 11, 3));
    }
    assert_int_equal(rebuilds(w), 0);
}

/* The snapshot at 4 has the transaction open, and the cleaner removes its marker. */
static void remove_a_marker(struct clean_world *c)
{
    clean_write(c, "x y 3:a z | 3+ a w |");
    c->w.open.config.segment_bytes = 1; /* merges nothing */
    clean_configure(c);
    for (int pass = 0; pass < 5; pass++) {
        c->w.test.wall_ms += 2 * CLEAN_RETENTION_MS;
        (void)stele_log_expire_producers(c->w.log, INT64_MAX);
        assert_ok(clean_run(c));
    }
    assert_true(stele_log_compaction(c->w.log)->tombstone_horizon > 4);
}

static void a_removed_marker_leaves_no_transaction_open(void **state)
{
    struct clean_world *c = *state;
    remove_a_marker(c);
    world_stop(&c->w);
    world_delete(&c->w, world_file(7, ".snapshot"));
    world_open(&c->w);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 7);
}

static void a_truncation_into_a_cleaned_segment_reopens_no_transaction(void **state)
{
    struct clean_world *c = *state;
    remove_a_marker(c);
    assert_ok(stele_log_truncate(c->w.log, 6));
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 6);
}

/* As after a repair has set the later segments aside. */
static void a_cleaned_last_segment_reopens_no_transaction(void **state)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".snapshot"};
    struct clean_world *c = *state;
    remove_a_marker(c);
    world_stop(&c->w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(suffixes); i++)
        world_delete(&c->w, world_file(7, suffixes[i]));
    world_open(&c->w);
    assert_int_equal(stele_log_last_stable_offset(c->w.log), 7);
}

/* The COMMIT marker at 3 is above the high watermark, so the transaction's record must not replace the one at 0. */
static void the_cleaner_waits_for_a_marker_before_a_snapshot(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a x 3:a | 3+");
    world_stop(&c->w);
    c->w.open.high_watermark = 3;
    world_open(&c->w);
    assert_int_equal(clean_choose(c).first_uncleanable_offset, 0);
    stele_log_set_high_watermark(c->w.log, 4);
    assert_ok(clean_run(c));
    clean_check(c);
    assert_int_equal(keyed_count(&c->model, "a"), 1);
}

/* One leader has kept an empty batch and its marker, and the next one has removed both. */
static void an_empty_batch_opens_no_transaction(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct stele_producers *producers = stele_producers_new(w->test.env.mem, INT64_MAX);
    const struct stele_batch_header empty = {.producer_id = 3, .attributes = STELE_BATCH_TRANSACTIONAL};
    struct stele_completed_txn ignored;
    assert_ok(stele_producers_reserve(producers, 3, 1));
    assert_false(stele_producers_apply(producers, &empty, NULL, &ignored));
    assert_int_equal(stele_producers_first_unstable(producers), -1);
    assert_true(stele_producers_has(producers, 3));
    stele_producers_free(producers);
}

static int64_t check_base_at(struct log_world *w, int64_t offset, size_t want_count)
{
    const struct stele_read read = {.offset = offset, .bound = offset + 1, .max_bytes = 1, .min_one = true};
    struct stele_aborted_list list;
    struct stele_slice slice;
    assert_ok(stele_log_read(w->log, &read, &slice));
    assert_ok(stele_log_list_aborted(w->log, offset, &slice, &list));
    assert_int_equal(list.count, want_count);
    stele_mem_free(w->test.env.mem, list.txns);
    stele_slice_release(&slice);
    return list.check_base;
}

static void a_log_without_transactions_is_never_checked(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a 1:b | c");
    world_stop(&c->w);
    world_open(&c->w);
    for (int64_t offset = 0; offset < 3; offset++)
        assert_int_equal(check_base_at(&c->w, offset, 0), -1);
}

static void a_read_needs_few_indexes(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, SCRIPT " 3:g");
    world_stop(&c->w);
    world_open(&c->w);
    clean_write(c, "3:h 3-");
    assert_int_equal(check_base_at(&c->w, 15, 1), -1); /* a reader at the end needs no check */
    assert_true(is_aborted(&c->w, 3, 3));
    assert_int_equal(stele_log_segment(c->w.log, 2)->txns.checked_from, INT64_MAX);
    evict_all(&c->w);
    assert_int_equal(check_base_at(&c->w, 3, 1), -1); /* from what the eviction of the next index has kept */
    assert_int_equal(check_base_at(&c->w, 8, 0), MIDDLE);
}

static void a_cleaned_segment_is_not_replayed(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, SCRIPT " |");
    c->w.open.config.segment_bytes = 1; /* merges nothing */
    clean_configure(c);
    world_stop(&c->w);
    world_open(&c->w);
    assert_ok(clean_run(c));
    assert_true(stele_log_cut_count(c->w.log) > 1);
    for (int at = 0; at < 3; at++) {
        const int64_t base_offset = stele_log_segment(c->w.log, at)->base_offset;
        struct stele_txn_check *check = stele_txn_check_new(c->w.log, base_offset, 1);
        int jobs = 0;
        for (; stele_txn_check_step(c->w.log, check); jobs++)
            (void)stele_txn_check_work(check);
        assert_ok(stele_txn_check_end(check));
        assert_int_equal(jobs, 1); /* which reads the index */
    }
    clean_check(c);
    evict_all(&c->w);
    world_delete(&c->w, world_file(MIDDLE, ".txnindex"));
    clean_check(c);
}

static void loaded_indexes_stay_within_their_budget(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct stele_map_budget *budget = stele_file_cache_txn_indexes(w->cache);
    budget->bytes_max = 300;
    for (int32_t i = 0; i < 40; i++) {
        world_append_txn(w, 3, i);
        world_append_abort(w, 3);
        if (i % 4 == 3)
            assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
    }
    for (int64_t offset = 0; offset < 80; offset += 2) {
        int64_t bytes = 0;
        assert_true(is_aborted(w, offset, 3));
        for (int at = 0; at < stele_log_segment_count(w->log); at++)
            bytes += stele_log_segment(w->log, at)->txns.capacity * (int64_t)sizeof(struct stele_aborted_txn);
        assert_true(bytes == budget->bytes && bytes <= budget->bytes_max);
    }
}

static void a_reset_clears_the_producers_also_on_replay(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    const struct stele_control reset = {.type = STELE_CONTROL_PRODUCER_RESET};
    const struct stele_batch_options first = world_options(3, 0, 0);
    struct stele_appended appended;
    uint8_t bytes[2 * STELE_MARKER_BYTES];
    assert_ok(world_put(w, world_build(w, &first, 0), STELE_ORIGIN_CLIENT, 0));
    world_append_txn(w, 4, 0);
    world_append_abort(w, 4);
    /* As on a follower, one append has the reset and a batch of a producer that was known before it. */
    const int64_t reset_offset = stele_log_end_offset(w->log);
    stele_marker_encode(bytes, STELE_NO_PRODUCER_ID, -1, &reset, 1);
    stele_batch_stamp(bytes, reset_offset, 9);
    stele_marker_encode(bytes + STELE_MARKER_BYTES, 4, 7, &(struct stele_control){STELE_CONTROL_ABORT, 0}, 1);
    stele_batch_stamp(bytes + STELE_MARKER_BYTES, reset_offset + 1, 9);
    const struct stele_append both = {
        .bytes = bytes, .count = sizeof(bytes), .origin = STELE_ORIGIN_REPLICATION, .leader_epoch = 9};
    assert_ok(stele_log_append(w->log, &both, &appended));
    const enum life lives[] = {CRASH, CLEAN_STOP, RUNNING};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lives); i++) {
        const int64_t end_offset = stele_log_end_offset(w->log);
        assert_false(stele_producers_has(stele_log_producers(w->log), 3));
        assert_int_equal(stele_producers_get(stele_log_producers(w->log), 4).producer_epoch, 7);
        assert_ok(world_put(w, world_build(w, &first, end_offset), STELE_ORIGIN_CLIENT, 9));
        assert_true(stele_log_end_offset(w->log) > end_offset); /* it is no duplicate */
        assert_ok(stele_log_truncate(w->log, end_offset));
        assert_false(stele_producers_has(stele_log_producers(w->log), 3));
        commit_all(w);
        go_down(w, lives[i]);
        if (lives[i] == CRASH)
            world_reopen(w, 0, 0);
        else
            come_up(w, lives[i]);
        assert_true(is_aborted(w, reset_offset - 2, 4));
    }
    assert_ok(stele_log_truncate(w->log, reset_offset));
    assert_true(stele_producers_has(stele_log_producers(w->log), 3));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, clean_set_up, clean_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_wrong_index_is_rebuilt_before_it_is_used),
        CASE(a_wrong_index_differs_from_the_manifest),
        CASE(a_restart_replays_no_recorded_segment),
        CASE(a_restored_segment_shows_no_aborted_record),
        CASE(right_indexes_are_left_alone),
        CASE(all_indexes_and_snapshots_are_lost),
        CASE(the_active_segment_is_checked_while_it_grows),
        CASE(a_removed_index_fails_no_append_or_truncation),
        CASE(the_cleaner_does_not_believe_a_lost_index),
        CASE(the_scrubber_is_told_which_indexes_to_check),
        CASE(records_before_a_corrupt_marker_are_withheld),
        CASE(a_corrupt_first_batch_hides_no_abort),
        CASE(a_start_does_not_replay_past_corruption_unnoticed),
        CASE(a_truncation_does_not_replay_past_corruption_unnoticed),
        CASE(a_start_notices_a_base_offset_past_the_end),
        CASE(a_start_notices_a_raised_base_offset),
        CASE(a_start_notices_a_lowered_base_offset),
        CASE(a_truncation_notices_a_base_offset_past_the_end),
        CASE(a_truncation_notices_a_raised_base_offset),
        CASE(a_deleted_transaction_stays_aborted_when_the_start_falls_back),
        CASE(a_deleted_transaction_does_not_block_a_follower),
        CASE(a_start_remembers_the_producers_of_deleted_records),
        CASE(a_corrupt_marker_among_deleted_records_blocks_nobody),
        CASE(test_a_replay_notes_lost_deleted_batches_at_its_end),
        CASE(test_a_replay_notes_lost_deleted_batches_before_others),
        CASE(test_a_lost_deleted_marker_blocks_nobody_after_another_crash),
        CASE(test_verify_accepts_a_lost_deleted_marker),
        CASE(test_verify_accepts_a_tiered_log_that_restarted),
        CASE(a_corrupt_marker_that_the_cleaner_has_passed_blocks_nobody),
        CASE(a_corrupt_marker_among_deleted_records_does_not_stop_the_cleaner),
        CASE(test_a_scan_takes_no_corrupt_deleted_marker_for_a_gap),
        CASE(test_a_replay_takes_no_corrupt_deleted_marker_for_a_gap),
        CASE(a_replica_begins_inside_a_transaction),
        CASE(a_removed_marker_leaves_no_transaction_open),
        CASE(a_truncation_into_a_cleaned_segment_reopens_no_transaction),
        CASE(a_cleaned_last_segment_reopens_no_transaction),
        CASE(the_cleaner_waits_for_a_marker_before_a_snapshot),
        CASE(an_empty_batch_opens_no_transaction),
        CASE(a_log_without_transactions_is_never_checked),
        CASE(a_read_needs_few_indexes),
        CASE(a_cleaned_segment_is_not_replayed),
        CASE(a_reset_clears_the_producers_also_on_replay),
        CASE(loaded_indexes_stay_within_their_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
