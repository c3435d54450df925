/* Replacing segments. Seven batches fill a segment, so 30 make segments at 0, 7, 14, 21 and 28. */
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "storage/inspect/explain.h"
#include "storage/test/compacted_world.h"

#include <stdlib.h>

#define THIN (BIT(2) | BIT(3) | BIT(9) | BIT(15) | BIT(18))

static void fill(struct log_world *w)
{
    world_fill(w, 30);
    assert_int_equal(world_base(w, 3), 21);
    world_checkpoint(w);
}

static struct stele_swap *begin(struct log_world *w, int64_t base_offset, int64_t end_offset)
{
    struct stele_swap *swap = NULL;
    const struct stele_swap_range range = {.base_offset = base_offset, .end_offset = end_offset};
    assert_ok(stele_swap_begin(w->log, &range, &swap));
    return swap;
}

static void test_replaces_a_run_of_segments(void **state)
{
    struct log_world *w = *state;
    fill(w);
    assert_false(world_has(w, world_path(STELE_COMPACTION_FILE)));
    assert_int_equal(world_offsets(w), SPAN(0, 30)); /* the old files are open and mapped now */
    struct stele_swap *swap = begin(w, 0, 21);
    assert_ok(world_feed(w, swap, THIN));
    stele_swap_finish(swap, 0, 14);
    assert_ok(world_drive(swap));
    assert_true(world_has_only_known_names(w));
    assert_false(world_has(w, world_file(7, ".snapshot")));
    for (int round = 0; round < 4; round++) {
        assert_int_equal(stele_log_segment_count(w->log), 3);
        assert_int_equal(world_offsets(w), THIN | SPAN(21, 30));
        assert_int_equal(stele_log_compaction(w->log)->gaps_below, 21);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 14);
        assert_false(stele_log_has_lost_files(w->log));
        assert_int_equal(world_verify(w, true), 0);
        if (round == 1)
            world_reopen(w, 0, -1); /* the checkpoints are lost: everything is scanned */
        else
            world_restart(w, round == 1);
        world_check_untouched(w);
    }
    assert_int_equal(w->test.metrics.log_index_rebuilds, 0);
}

static void test_an_empty_segment_keeps_the_log_start(void **state)
{
    struct log_world *w = *state;
    struct stele_time_offset found;
    struct stele_slice slice;
    fill(w);
    world_clean(w, 0, 7, 0);
    world_clean(w, 7, 14, 0);
    world_clean(w, 14, 28, BIT(17));
    world_restart(w, true);
    world_check_untouched(w);
    assert_int_equal(stele_log_start_offset(w->log), 0);
    assert_int_equal(world_offsets(w), BIT(17) | SPAN(28, 30));
    for (int64_t offset = 0; offset < 29; offset++) {
        assert_ok(stele_log_offset_at(w->log, WORLD_TIME + offset, &found));
        assert_int_equal(found.offset, offset <= 17 ? 17 : 28);
        /* A cold read loads the segment that it will be served from. */
        assert_ok(stele_log_locate(w->log, offset, 100, &slice));
        assert_ptr_equal(slice.file, stele_log_segment(w->log, offset <= 17 ? 2 : 3)->file);
        stele_slice_release(&slice);
    }
}

static void test_a_slice_keeps_its_old_file(void **state)
{
    struct log_world *w = *state;
    struct stele_slice slice;
    struct stele_batch_header header;
    uint8_t bytes[128];
    fill(w);
    assert_ok(stele_log_read(w->log, &(struct stele_read){.offset = 1, .bound = 30, .max_bytes = 1, .min_one = true},
                             &slice));
    world_clean(w, 0, 21, THIN);
    assert_int_equal(world_offsets(w), THIN | SPAN(21, 30));
    assert_ok(stele_file_read(stele_cached_file_send(slice.file)->file, bytes, slice.bytes, slice.pos));
    assert_ok(stele_batch_check(bytes, slice.bytes, &header));
    assert_int_equal(header.base_offset, 1);
    stele_slice_release(&slice);
}

static void test_jobs_notice_a_swap(void **state)
{
    struct log_world *w = *state;
    struct stele_log_doubt doubt;
    struct stele_time_query query = {.timestamp = WORLD_TIME + 4};
    bool waits = false;
    fill(w);
    world_flip(w, world_file(0, ".log"), world_pos(w, 1, 0) + 70);
    assert_ok(stele_log_doubt_begin(w->log, 1, &doubt));
    sim_disk_set_rates(w->disk, &(struct sim_disk_rates){.cold = 1000000});
    assert_ok(stele_log_time_step(w->log, &query, &waits));
    stele_log_time_work(&query);
    assert_ok(stele_log_time_step(w->log, &query, &waits));
    assert_true(waits); /* for the batch at offset 4 */
    world_clean(w, 0, 21, THIN);
    stele_log_doubt_work(&doubt);
    assert_int_equal(doubt.err, STELE_CORRUPT);
    assert_ok(stele_log_doubt_end(w->log, &doubt));
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    while (waits) {
        stele_log_time_work(&query);
        assert_ok(stele_log_time_step(w->log, &query, &waits));
    }
    assert_int_equal(query.found.offset, 9);
}

/* The flush that fails for want of room marks its segments again, and the swap has moved them. */
static void test_a_flush_across_a_swap(void **state)
{
    struct log_world *w = *state;
    struct stele_log_flush *flush = NULL;
    fill(w);
    world_append(w, 7, 1);
    assert_ok(stele_log_flush_begin(w->log, &flush));
    world_clean(w, 0, 21, THIN);
    sim_disk_break(w->disk, "*leader-epoch-checkpoint.tmp", 0, STELE_NO_SPACE, 0);
    stele_log_flush_end(w->log, flush, stele_log_flush_run(flush));
    assert_int_equal(stele_log_recovery_point(w->log), 30);
    for (int at = 0; at < 4; at++)
        assert_int_equal(stele_log_segment(w->log, at)->is_unsynced, world_base(w, at) >= 28);
}

static void test_refuses_what_it_cannot_replace(void **state)
{
    static const struct stele_swap_range ranges[] = {
        {1, 14}, {0, 15}, {7, 7}, {28, 35}, {35, 40},
    };
    struct log_world *w = *state;
    struct stele_swap *swap = NULL;
    fill(w);
    world_append(w, 10, 0); /* not synced */
    for (size_t i = 0; i < STELE_ARRAY_LEN(ranges); i++)
        assert_int_equal(stele_swap_begin(w->log, &ranges[i], &swap), STELE_INVALID_ARGUMENT);
    const uint64_t wrong[][2] = {{BIT(6), 0}, {BIT(14), 0}, {BIT(9), BIT(8)}, {BIT(9), BIT(9)}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(wrong); i++) {
        swap = begin(w, 7, 14);
        (void)world_feed(w, swap, wrong[i][0]);
        (void)world_feed(w, swap, wrong[i][1]);
        stele_swap_finish(swap, 0, 0);
        assert_int_equal(world_drive(swap), STELE_OFFSET_OUT_OF_RANGE);
    }
    assert_int_equal(world_offsets(w), SPAN(0, 40));
    assert_true(world_has_only_known_names(w));
    assert_false(world_has(w, world_path(STELE_COMPACTION_FILE)));
}

static void test_sources_stay_while_it_is_open(void **state)
{
    struct log_world *w = *state;
    struct stele_compaction_update *update = NULL;
    struct stele_swap *other = NULL;
    int deleted = 0;
    w->open.config.retention_bytes = 0;
    fill(w);
    struct stele_swap *swap = begin(w, 7, 28);
    assert_int_equal(stele_swap_begin(w->log, &(struct stele_swap_range){.end_offset = 7}, &other), STELE_EXISTS);
    assert_int_equal(stele_log_truncate(w->log, 27), STELE_EXISTS);
    assert_int_equal(stele_log_restart_at(w->log, 50), STELE_EXISTS);
    assert_int_equal(stele_log_close(w->log), STELE_EXISTS);
    assert_ok(stele_log_retain(w->log, &deleted));
    assert_int_equal(deleted, 0);
    assert_ok(stele_log_truncate(w->log, 28));
    assert_ok(world_feed(w, swap, BIT(9)));
    stele_swap_finish(swap, 0, 5);

    struct stele_compaction next = *stele_log_compaction(w->log);
    next.gaps_below = 100;
    assert_ok(stele_log_compaction_begin(w->log, &next, &update));
    assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
    stele_swap_work(swap);
    assert_int_equal(stele_swap_step(swap), STELE_SWAP_WAIT);
    stele_log_compaction_run(update);
    assert_ok(stele_log_compaction_end(w->log, update));
    assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
    assert_int_equal(stele_log_compaction_set(w->log, &next), STELE_EXISTS);
    assert_ok(world_drive(swap));
    assert_int_equal(stele_log_compaction(w->log)->gaps_below, 100);
    assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 5);
    world_append(w, 2, 0);
    world_checkpoint(w);
    world_restart(w, false);
    assert_int_equal(world_offsets(w), SPAN(0, 7) | BIT(9) | SPAN(28, 30));
}

/* An older copy of the directory has shorter segments, and may have others that the swap would leave behind. */
static void shorten_a_source(struct log_world *w, int steps_before)
{
    fill(w);
    struct stele_swap *swap = begin(w, 0, 21);
    assert_ok(world_feed(w, swap, THIN));
    stele_swap_finish(swap, 0, 0);
    for (int i = 0; i < steps_before; i++) {
        assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
        stele_swap_work(swap);
    }
    world_resize(w, world_file(7, ".log"), world_pos(w, 9, 7));
    assert_int_equal(world_drive(swap), STELE_OFFLINE);
    assert_true(stele_log_has_lost_files(w->log));
}

static void test_source_lost_before_the_commit(void **state)
{
    shorten_a_source(*state, 1);
    assert_false(world_has(*state, world_path(STELE_COMPACTION_FILE)));
}

static void test_source_lost_during_the_commit(void **state)
{
    shorten_a_source(*state, 2);
}

/* Before each step and before each job, the swap is cancelled or is ended at once. */
static void test_giving_up_at_every_step(void **state)
{
    for (int i = 0; i < 14; i++) {
        struct log_world *w = *state;
        const int calls = i / 2;
        const bool cancels = i % 2 == 0, is_committed = calls >= 4;
        fill(w);
        struct stele_swap *swap = begin(w, 0, 21);
        assert_ok(world_feed(w, swap, THIN));
        stele_swap_finish(swap, 0, 0);
        for (int call = 0; call < calls; call++) {
            if (call % 2 == 0)
                assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
            else
                stele_swap_work(swap);
        }
        if (cancels) {
            stele_swap_cancel(swap);
            assert_int_equal(world_drive(swap), is_committed ? STELE_OK : STELE_CLOSED);
            assert_true(world_has_only_known_names(w));
        } else {
            assert_int_equal(stele_swap_end(swap), calls > 4 ? STELE_OK : STELE_CLOSED);
        }
        assert_int_equal(stele_log_is_failed(w->log), !cancels && calls == 4);
        world_restart(w, false);
        assert_int_equal(world_offsets(w), is_committed ? THIN | SPAN(21, 30) : SPAN(0, 30));
        assert_true(world_has_only_known_names(w));
        assert_int_equal(world_tear_down(state), 0);
        assert_int_equal(world_set_up(state), 0);
    }
}

/* --- faults --- */

struct scenario {
    const char *name;
    uint64_t before; /* what earlier swaps left of [0, 14) and [14, 21); all: there were none */
    struct stele_swap_range range;
    uint64_t kept;
};

static const struct scenario scenarios[] = {
    {"the first swap", SPAN(0, 21), {0, 21}, THIN},
    {"a merge of cleaned segments", THIN, {0, 28}, BIT(3) | BIT(18) | BIT(22)},
    {"a merge that leaves the first file as it is", THIN, {0, 21}, THIN &SPAN(0, 14)},
    {"a swap to nothing", THIN, {14, 28}, 0},
};

static void prepare(struct log_world *w, const struct scenario *scenario, uint64_t seed)
{
    world_init(w, sim_disk_new(seed));
    assert_ok(world_vfs(w)->ops->mkdir(world_vfs(w), WORLD_DIR));
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
    w->open.is_replicated = seed % 2 == 0;
    fill(w);
    if (scenario->before == SPAN(0, 21))
        return;
    world_clean(w, 0, 14, scenario->before);
    world_clean(w, 14, 21, scenario->before);
    world_checkpoint(w);
}

/* The log is the old or the new one, and the new one if the swap said so. */
static bool check_outcome(struct log_world *w, const struct scenario *scenario, enum stele_err err)
{
    const uint64_t old = scenario->before | SPAN(21, 30);
    const uint64_t new = (old & ~SPAN(scenario->range.base_offset, scenario->range.end_offset)) | scenario->kept;
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    const uint64_t found = world_offsets(w);
    if (found != new && (found != old || err == STELE_OK))
        fail_msg("%s: the log holds %llx", scenario->name, (unsigned long long)found);
    assert_false(stele_log_has_lost_files(w->log));
    return found == new;
}

/* Recovery is interrupted too, one call later each time, until it gets through. */
static void recover_with_crashes(struct log_world *w, enum sim_disk_crash_mode mode, int64_t stride)
{
    for (int64_t at = 1 + stride / 2;; at += stride) {
        sim_disk_arm(w->disk, at, &(struct sim_disk_fault){.is_crash = true});
        const enum stele_err err = stele_log_open(&w->open, &w->log, &w->report, &w->error);
        const bool has_struck = sim_disk_has_struck(w->disk);
        assert_true(err == STELE_OK || has_struck);
        world_drop(w);
        sim_disk_crash(w->disk, mode);
        if (!has_struck)
            break;
    }
    world_open(w);
}

static void test_crash_at_every_call(void **state)
{
    static const enum sim_disk_crash_mode modes[] = {SIM_DISK_KILL, SIM_DISK_ORDERED, SIM_DISK_ADVERSARIAL,
                                                     SIM_DISK_ADVERSARIAL, SIM_DISK_ADVERSARIAL};
    struct log_world world, *w = &world;
    uint64_t seed = 0;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(scenarios) * STELE_ARRAY_LEN(modes); i++) {
        const struct scenario *scenario = &scenarios[i / STELE_ARRAY_LEN(modes)];
        const enum sim_disk_crash_mode mode = modes[i % STELE_ARRAY_LEN(modes)];
        int outcomes[2] = {0, 0};
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            prepare(w, scenario, ++seed);
            sim_disk_arm(w->disk, at, &(struct sim_disk_fault){.is_crash = true});
            const enum stele_err err = world_swap(w, &scenario->range, scenario->kept);
            has_struck = sim_disk_has_struck(w->disk);
            world_drop(w);
            sim_disk_crash(w->disk, mode);
            assert_int_equal(world_verify(w, true), 0);
            if (seed % 3 == 0)
                recover_with_crashes(w, SIM_DISK_ADVERSARIAL, 3 + (int64_t)(seed % 7));
            else
                world_open(w);
            outcomes[check_outcome(w, scenario, err)] += has_struck;
            assert_true(world_has_only_known_names(w));
            world_deinit(w);
        }
        assert_true(outcomes[0] > 20 && outcomes[1] > 10);
    }
}

static void test_every_call_and_allocation_fails(void **state)
{
    struct log_world world, *w = &world;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(scenarios) * WORLD_FAULTS; i++) {
        const struct scenario *scenario = &scenarios[i / WORLD_FAULTS];
        const struct world_fault *fault = &world_faults[i % WORLD_FAULTS];
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            prepare(w, scenario, (uint64_t)at);
            world_arm(w, fault, at);
            enum stele_err err = world_swap(w, &scenario->range, scenario->kept);
            has_struck = world_has_struck(w, fault);
            world_disarm(w);
            assert_true(err == STELE_OK || has_struck);
            if (!stele_log_is_failed(w->log)) {
                assert_int_equal(check_outcome(w, scenario, err), err == STELE_OK);
                if (err != STELE_OK && at % 2 == 0)
                    assert_ok(err = world_swap(w, &scenario->range, scenario->kept));
            }
            const bool is_unchanged = err != STELE_OK && !stele_log_is_failed(w->log);
            world_drop(w);
            sim_disk_crash(w->disk, fault->crash);
            world_open(w);
            const bool is_new = check_outcome(w, scenario, err);
            if (is_new && is_unchanged && scenario->kept != (THIN & SPAN(0, 14)))
                fail_msg("%s, %s: a swap that failed took effect", scenario->name, fault->name);
            world_deinit(w);
        }
    }
}

/* --- repair, history --- */

/* Release 0.4 replaced a damaged prefix by a swap, with a mark that the epochs and the producers are to be rebuilt. */
static void test_an_old_repair_is_completed(void **state)
{
    static const char line[] = "1 damage 2 84 DAMAGE\n";
    struct log_world *w = *state;
    struct stele_swap *swap = NULL;
    fill(w);
    assert_ok(stele_swap_begin(w->log, &(struct stele_swap_range){0, 21}, &swap));
    assert_ok(world_feed(w, swap, SPAN(3, 20)));
    stele_swap_finish(swap, 0, 0);
    for (int job = 0; job < 2; job++) {
        assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
        stele_swap_work(swap);
    }
    assert_int_equal(stele_swap_end(swap), STELE_CLOSED);
    world_write(w, world_path("stele-rescan"), "", 0, 0);
    world_write(w, world_path(STELE_HISTORY_FILE), line, sizeof(line) - 1,
                world_size(w, world_path(STELE_HISTORY_FILE)));
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    world_restart(w, false);
    assert_int_equal(world_offsets(w), SPAN(3, 20) | SPAN(21, 30));
    assert_true(world_has_only_known_names(w));
    world_restart(w, true);
    assert_int_equal(w->report.segments_scanned, 0);
}

static void feed_transaction(struct log_world *w, struct stele_swap *swap)
{
    const struct stele_batch_options options = world_options(7, 0, STELE_BATCH_TRANSACTIONAL);
    struct stele_buf *bufs[] = {world_build(w, &options, 2), world_build_abort(w, 7)};
    for (int i = 0; i < 2; i++) {
        stele_batch_stamp(bufs[i]->bytes, i == 0 ? 2 : 9, 0);
        assert_ok(stele_swap_append(swap, bufs[i]->bytes, bufs[i]->count));
        stele_buf_unref(bufs[i]);
    }
}

static size_t aborted_count(struct log_world *w)
{
    struct stele_slice slice;
    struct stele_aborted_txn *txns = NULL;
    size_t count = 0;
    assert_ok(stele_log_read(w->log, &(struct stele_read){.bound = 30, .max_bytes = 1000}, &slice));
    assert_ok(stele_log_aborted(w->log, 0, &slice, &txns, &count));
    assert_true(count == 0 || (txns[0].producer_id == 7 && txns[0].first_offset == 2 && txns[0].last_offset == 9));
    stele_mem_free(w->test.env.mem, txns);
    stele_slice_release(&slice);
    return count;
}

/* The cleaner names them, and recovery rebuilds them after an interrupted swap. */
static void test_aborted_transactions(void **state)
{
    struct log_world *w = *state;
    struct stele_swap *swap = NULL;
    fill(w);
    for (int round = 0; round < 2; round++) {
        assert_ok(stele_swap_begin(w->log, &(struct stele_swap_range){0, 14}, &swap));
        feed_transaction(w, swap);
        assert_ok(stele_swap_add_aborted(swap, &(struct stele_aborted_txn){7, 2, 9, 10}));
        stele_swap_finish(swap, 0, 0);
        for (int job = 0; job < 2 && round == 1; job++) {
            assert_int_equal(stele_swap_step(swap), STELE_SWAP_WORK);
            stele_swap_work(swap);
        }
        assert_int_equal(round == 1 ? stele_swap_end(swap) : world_drive(swap), round == 1 ? STELE_CLOSED : STELE_OK);
        assert_true(round == 1 || aborted_count(w) == 1);
        world_restart(w, false);
        assert_int_equal(aborted_count(w), 1);
        world_clean(w, 0, 14, BIT(1));
        assert_int_equal(aborted_count(w), 0);
    }
}

static void test_explain_shows_past_cleans(void **state)
{
    struct log_world *w = *state;
    struct stele_arena arena;
    struct stele_described_log out = {0};
    struct stele_log_explain explain = {.arena = &arena, .with_segments = true, .out = &out};
    bool waits = true;
    fill(w);
    world_clean(w, 0, 21, THIN);
    stele_arena_init(&arena, w->test.env.mem, STELE_MEM_TOOL, 1 << 20);
    while (waits) {
        assert_ok(stele_log_explain_step(w->log, &explain, &waits));
        if (waits)
            stele_log_explain_work(&explain);
    }
    assert_string_equal(out.events[out.event_count - 1].kind, "clean");
    assert_string_equal(out.events[out.event_count - 1].reason, "offsets 0 to 20 compacted: 1764 bytes became 420");
    stele_arena_deinit(&arena);
}

/* Neither a file nor a checkpoint tells of the swap, and its gap looks like what a power loss leaves. */
static void test_every_trace_of_a_swap_is_lost(void **state)
{
    struct log_world *w = *state;
    w->open.config.cleanup_compact = w->open.is_replicated = true;
    world_fill(w, 30);
    world_clean(w, 0, 14, BIT(0) | BIT(1));
    world_drop(w);
    world_delete(w, world_path(STELE_COMPACTION_FILE));
    world_delete(w, world_path(STELE_HISTORY_FILE));
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    w->open.expected = (struct stele_log_extent){.is_known = true, .epoch = -1};
    for (int round = 0; round < 2; round++) {
        world_reopen(w, 0, 0);
        assert_int_equal(stele_log_end_offset(w->log), 30);
        assert_int_equal(stele_log_damage_end(w->log, 0), 28);
    }
}

/* What a follower with an empty log stores before it copies a compacted range. */
static void store_horizon(struct log_world *w, int64_t offset)
{
    struct stele_compaction_file file = {.generation = 2, .state = STELE_COMPACTION_NONE};
    bool is_replaced = false;
    file.state.gaps_below = file.state.tombstone_horizon = offset;
    assert_ok(stele_compaction_file_write(stele_log_segment(w->log, 0)->env, WORLD_DIR, &file, &is_replaced));
    world_drop(w);
}

static void test_restored_segments_do_not_inherit_a_horizon(void **state)
{
    struct log_world *w = *state;
    w->open.config.cleanup_compact = w->open.is_replicated = true;
    fill(w);
    store_horizon(w, 40);
    w->open.was_open = true;
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 40); /* the same log, opened again */
    world_checkpoint(w);
    world_clean(w, 0, 14, BIT(0) | BIT(13));
    store_horizon(w, 40);
    for (int round = 0; round < 2; round++) {
        world_reopen(w, 0, 0);
        assert_int_equal(stele_log_end_offset(w->log), 30 + 20 * round);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 30);
        world_append(w, 20, 0);
        assert_ok(stele_log_flush(w->log));
        world_drop(w);
    }
}

static enum stele_err set_marks(struct log_world *w, int64_t horizon, int64_t cleaned_offset)
{
    struct stele_compaction state = *stele_log_compaction(w->log);
    state.gaps_below = state.tombstone_horizon = horizon;
    state.cleaned_offset = cleaned_offset;
    return stele_log_compaction_set(w->log, &state);
}

/* A follower has `count` records that were never compacted, and discards them. Returns its disk from before that. */
static struct sim_disk *back_up_and_discard(struct log_world *w, int count)
{
    w->open.config.cleanup_compact = w->open.is_replicated = true;
    sim_disk_allow_unwritten_read(w->disk, "*.log"); /* preallocated */
    world_fill(w, count);
    struct sim_disk *backup = sim_disk_copy(w->disk);
    assert_ok(stele_log_restart_at(w->log, 0));
    world_checkpoint(w);
    return backup;
}

enum marks_write { FIRST_MARKS, GAP, TRUNCATION, CLEANED_OFFSET, MARKS_WRITES };

static enum stele_err write_marks(struct log_world *w, enum marks_write write)
{
    return write == GAP          ? stele_log_skip_to(w->log, 35)
           : write == TRUNCATION ? stele_log_truncate(w->log, 1)
                                 : set_marks(w, 40, write == CLEANED_OFFSET ? 3 : 0);
}

/* The node crashes right after the write. With its marks, it would keep values whose tombstones are gone. */
static void replace_and_write(struct log_world *w, int count, enum marks_write write)
{
    struct sim_disk *backup = back_up_and_discard(w, count);
    if (write != FIRST_MARKS) {
        assert_ok(set_marks(w, 40, 0));
        assert_ok(world_replicate(w, 2, 0));
    }
    sim_replace_files(w->disk, WORLD_DIR, backup, WORLD_DIR);
    sim_disk_free(backup);
    const enum stele_err err = write_marks(w, write);
    const bool has_lost_files = stele_log_has_lost_files(w->log);
    world_reopen(w, 0, 0);
    assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 0);
    assert_int_equal(stele_log_compaction(w->log)->cleaned_offset, 0);
    assert_int_equal(stele_log_end_offset(w->log), count);
    assert_int_equal(err, STELE_OFFLINE);
    assert_true(has_lost_files);
}

static void test_marks_are_not_stored_in_a_replaced_directory(void **unused)
{
    (void)unused;
    for (int i = 0; i < 4 * MARKS_WRITES; i++) {
        void *state = NULL;
        assert_int_equal(world_set_up(&state), 0);
        struct log_world *w = state;
        w->open.config.preallocate = i % 4 >= 2;
        replace_and_write(w, i % 2 == 0 ? 5 : 30, (enum marks_write)(i / 4));
        assert_int_equal(world_tear_down(&state), 0);
    }
}

/* The copy has no compaction state, so the follower's own one stays. */
static void test_segments_that_are_copied_in_do_not_inherit_a_horizon(void **unused)
{
    (void)unused;
    for (int is_stopped = 0; is_stopped <= 1; is_stopped++) {
        void *state = NULL;
        assert_int_equal(world_set_up(&state), 0);
        struct log_world *w = state;
        struct sim_disk *backup = back_up_and_discard(w, 5);
        assert_ok(set_marks(w, 40, 0));
        w->open.was_open = !is_stopped;
        world_restart(w, is_stopped);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 40);
        world_drop(w);
        sim_restore_file(w->disk, world_file(0, ".log").text, backup);
        sim_disk_free(backup);
        world_restart(w, is_stopped);
        assert_int_equal(stele_log_end_offset(w->log), 5);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 5);
        assert_int_equal(world_tear_down(&state), 0);
    }
}

/* After a crash, nothing tells the copied segments from fetched ones. */
static void test_a_crash_ends_a_horizon_above_the_end(void **state)
{
    struct log_world *w = *state;
    struct sim_disk *backup = back_up_and_discard(w, 5);
    assert_ok(set_marks(w, 40, 0));
    world_drop(w);
    sim_restore_file(w->disk, world_file(0, ".log").text, backup);
    sim_disk_free(backup);
    for (int start = 0; start < 2; start++) {
        world_restart(w, start == 1);
        assert_int_equal(stele_log_end_offset(w->log), 5);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, 5);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_replaces_a_run_of_segments),
        TEST(test_an_empty_segment_keeps_the_log_start),
        TEST(test_a_slice_keeps_its_old_file),
        TEST(test_jobs_notice_a_swap),
        TEST(test_a_flush_across_a_swap),
        TEST(test_refuses_what_it_cannot_replace),
        TEST(test_sources_stay_while_it_is_open),
        TEST(test_giving_up_at_every_step),
        TEST(test_source_lost_before_the_commit),
        TEST(test_source_lost_during_the_commit),
        cmocka_unit_test(test_crash_at_every_call),
        cmocka_unit_test(test_every_call_and_allocation_fails),
        TEST(test_an_old_repair_is_completed),
        TEST(test_aborted_transactions),
        TEST(test_explain_shows_past_cleans),
        TEST(test_every_trace_of_a_swap_is_lost),
        TEST(test_restored_segments_do_not_inherit_a_horizon),
        TEST(test_a_crash_ends_a_horizon_above_the_end),
        cmocka_unit_test(test_marks_are_not_stored_in_a_replaced_directory),
        cmocka_unit_test(test_segments_that_are_copied_in_do_not_inherit_a_horizon),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
