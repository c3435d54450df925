/* Logs with gaps: where they are legal, and that no lost file passes for one. Seven batches fill a segment. */
#include "base/crc32c.h"
#include "base/cursor.h"
#include "storage/test/compacted_world.h"

#include <stdlib.h>

#define STATE world_path(STELE_COMPACTION_FILE)
#define BACKUP ((struct path){"backup"})
#define THIN (BIT(2) | BIT(5) | BIT(15) | BIT(18) | BIT(23) | BIT(27))
#define FOLLOWED (UINT64_C(0x5555555554) | SPAN(40, 44))

static void renew(void **state)
{
    assert_int_equal(world_tear_down(state), 0);
    assert_int_equal(world_set_up(state), 0);
}

/* Cleaned segments at 0, 14 and 21, then two others at 28 and 35. */
static void fill_cleaned(struct log_world *w)
{
    world_fill(w, 37);
    world_clean(w, 0, 14, THIN);
    world_clean(w, 14, 21, THIN);
    world_clean(w, 21, 28, THIN);
    struct stele_compaction state = *stele_log_compaction(w->log);
    state.cleaned_offset = 28;
    state.tombstone_horizon = 20;
    assert_ok(stele_log_compaction_set(w->log, &state));
    world_checkpoint(w);
}

/* A follower with every other offset from 2 to 40, in segments at 0, 15, 29 and 42. It has never cleaned. */
static void fill_follower(struct log_world *w)
{
    w->open.is_replicated = true;
    world_open(w);
    world_allow_gaps(w, 40);
    for (int64_t offset = 0; offset < 64; offset++) {
        if ((FOLLOWED & BIT(offset)) != 0)
            assert_ok(world_replicate(w, offset, 0));
    }
    assert_true(world_base(w, 1) == 15 && world_base(w, 2) == 29 && world_base(w, 3) == 42);
    world_checkpoint(w);
}

/* --- appends --- */

static void test_gaps_are_legal_only_below_the_bound(void **state)
{
    struct log_world *w = *state;
    w->open.config.cleanup_compact = true;
    world_fill(w, 2);
    assert_int_equal(world_replicate(w, 3, 0), STELE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(stele_log_skip_to(w->log, 3), STELE_OFFSET_OUT_OF_RANGE);
    world_allow_gaps(w, 10);
    world_allow_gaps(w, 4); /* it never falls */
    assert_int_equal(world_replicate(w, 11, 0), STELE_OFFSET_OUT_OF_RANGE);
    assert_ok(world_replicate(w, 10, 0));
    assert_int_equal(world_replicate(w, 10, 0), STELE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(world_replicate(w, 12, 0), STELE_OFFSET_OUT_OF_RANGE);
    assert_ok(world_replicate(w, 11, 0));
    w->open.config.cleanup_compact = false; /* the gaps stay legal */
    world_checkpoint(w);
    world_restart(w, false);
    world_check_untouched(w);
    assert_int_equal(world_offsets(w), SPAN(0, 2) | SPAN(10, 12));
}

static void test_a_log_that_starts_in_a_gap(void **state)
{
    struct log_world *w = *state;
    world_open(w);
    assert_ok(stele_log_restart_at(w->log, 5));
    world_allow_gaps(w, 30);
    assert_ok(world_replicate(w, 9, 3));
    assert_ok(world_replicate(w, 20, 6));
    for (int round = 0; round < 3; round++) {
        const struct stele_epoch_cache *epochs = stele_log_epochs(w->log);
        assert_int_equal(stele_log_start_offset(w->log), 5);
        assert_int_equal(world_offsets(w), BIT(9) | BIT(20));
        assert_int_equal(epochs->count, 2);
        assert_true(epochs->entries[0].epoch == 3 && epochs->entries[0].start_offset == 5);
        assert_true(epochs->entries[1].epoch == 6 && epochs->entries[1].start_offset == 20);
        world_restart(w, round == 1);
    }
    world_checkpoint(w);
    assert_ok(stele_log_set_start_offset(w->log, 12));
    w->open.log_start_offset = 12;
    world_restart(w, false);
    world_check_untouched(w);
    assert_int_equal(stele_log_start_offset(w->log), 12);
    assert_int_equal(world_offsets(w), BIT(20));
}

/* Offsets that were lost are no gap, and may have been of any epoch. */
static void test_an_epoch_does_not_reach_back_over_damage(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 5);
    world_checkpoint(w);
    world_drop(w);
    world_delete(w, world_file(0, ".log"));
    world_restart(w, false);
    assert_ok(world_replicate(w, 5, 3));
    assert_int_equal(stele_log_epochs(w->log)->count, 1);
    assert_int_equal(stele_log_epochs(w->log)->entries[0].start_offset, 5);
}

/* What compaction leaves of a producer's last batch still tells its sequence. */
static void test_an_empty_batch_keeps_producer_state(void **state)
{
    struct log_world *w = *state;
    struct stele_batch_options options = world_options(7, 4, 0);
    struct stele_time_offset found;
    world_open(w);
    world_allow_gaps(w, 10);
    struct stele_buf *buf = world_build(w, &options, 6);
    buf->count = STELE_BATCH_HEADER_BYTES;
    stele_put_i32(buf->bytes + 8, STELE_BATCH_HEADER_BYTES - STELE_BATCH_PREFIX_BYTES);
    stele_put_i32(buf->bytes + STELE_BATCH_HEADER_BYTES - 4, 0);
    stele_put_u32(buf->bytes + STELE_BATCH_POS_ATTRIBUTES - 4,
                  stele_crc32c(0, buf->bytes + STELE_BATCH_POS_ATTRIBUTES, buf->count - STELE_BATCH_POS_ATTRIBUTES));
    stele_batch_stamp(buf->bytes, 6, 0);
    assert_ok(world_put(w, buf, STELE_ORIGIN_REPLICATION, 0));
    assert_ok(world_replicate(w, 9, 0));
    world_restart(w, false);
    assert_ok(stele_log_offset_at(w->log, WORLD_TIME, &found));
    assert_int_equal(found.offset, 9);
    options.base_sequence = 6;
    assert_int_equal(world_put(w, world_build(w, &options, 10), STELE_ORIGIN_CLIENT, 0),
                     STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    options.base_sequence = 5;
    assert_ok(world_put(w, world_build(w, &options, 10), STELE_ORIGIN_CLIENT, 0));
}

static void test_a_gap_beyond_the_range_of_an_index(void **state)
{
    struct log_world *w = *state;
    const int64_t far = (int64_t)INT32_MAX * 3;
    int64_t found = -1;
    world_fill(w, 2);
    world_allow_gaps(w, 2 * far);
    assert_ok(world_replicate(w, far, 0));
    assert_ok(world_replicate(w, 2 * far, 0));
    world_checkpoint(w);
    world_restart(w, false);
    world_check_untouched(w);
    assert_int_equal(world_base(w, 1), far);
    assert_ok(world_read(w, 2, &found));
    assert_int_equal(found, far);
    assert_int_equal(world_verify(w, true), 0);
    world_drop(w);
    world_delete(w, world_file(far, ".log"));
    world_restart(w, false);
    assert_int_equal(world_read(w, far, &found), STELE_DAMAGED_RANGE);
}

/* --- reads --- */

static void test_a_read_in_a_gap_reads_only_headers(void **state)
{
    enum { VALUE_BYTES = 5 << 20 };
    struct log_world *w = *state;
    const struct stele_batch_options options = world_options(-1, -1, 0);
    struct stele_buf *buf = NULL;
    struct stele_slice slice;
    w->open.config.segment_bytes = 4 * VALUE_BYTES;
    world_fill(w, 2);
    world_allow_gaps(w, 10);
    void *value = calloc(1, VALUE_BYTES);
    struct stele_batch_builder *builder = stele_batch_builder_new(w->test.env.mem, &options);
    assert_ok(stele_batch_builder_add(builder, &(struct stele_record_in){.value = value, .value_bytes = VALUE_BYTES}));
    assert_ok(stele_batch_builder_finish(builder, &buf));
    stele_batch_builder_free(builder);
    free(value);
    stele_batch_stamp(buf->bytes, 10, 0);
    assert_ok(world_put(w, buf, STELE_ORIGIN_REPLICATION, 0));
    const int64_t reads = sim_disk_stats(w->disk)->calls[SIM_DISK_READ];
    assert_ok(stele_log_read(w->log, &(struct stele_read){.offset = 5, .bound = 11, .max_bytes = 1, .min_one = true},
                             &slice));
    assert_true(slice.base_offset == 10 && slice.bytes > VALUE_BYTES);
    stele_slice_release(&slice);
    assert_int_equal(sim_disk_stats(w->disk)->calls[SIM_DISK_READ] - reads,
                     4); /* one to find it, and three for headers */
    assert_int_equal(stele_log_damage_offset(w->log), -1);
}

/* A follower reports its fetch offset, which may lie in the gap before the bad batch. */
static void test_corruption_is_found_from_a_gap(void **state)
{
    for (int64_t offset = 6; offset <= 15; offset += 3) {
        struct log_world *w = *state;
        struct stele_log_doubt doubt;
        fill_cleaned(w);
        world_flip(w, world_file(14, ".log"), 70);
        assert_ok(stele_log_doubt_begin(w->log, offset, &doubt));
        stele_log_doubt_work(&doubt);
        assert_int_equal(stele_log_doubt_end(w->log, &doubt), STELE_DAMAGED_RANGE);
        assert_true(stele_log_damage_end(w->log, offset) == 18);
        world_restart(w, true);
        assert_int_equal(world_refused(w), SPAN(6, 18));
        renew(state);
    }
}

/* --- lost files --- */

enum loss { MISSING, EMPTIED, SHORTENED, LOSS_COUNT };

static void lose(struct log_world *w, int64_t base_offset, enum loss loss)
{
    const struct path path = world_file(base_offset, ".log");
    if (loss == MISSING)
        world_delete(w, path);
    else
        world_resize(w, path, loss == EMPTIED ? 0 : world_size(w, path) - 84); /* one whole batch */
}

/* The running check, verify and every later start all tell of it. */
static void check_loss(struct log_world *w, bool is_clean, uint64_t lost, uint64_t at_most)
{
    assert_true(stele_log_has_lost_files(w->log));
    world_drop(w);
    /* Verify reads no replica checkpoint, which alone tells that a follower's first segment is missing. */
    assert_true(world_verify(w, false) > 0 || !world_has(w, world_file(0, ".log")));
    for (int round = 0; round < 3; round++) {
        world_restart(w, is_clean != (round == 1));
        const uint64_t refused = world_refused(w);
        if ((refused & lost) != lost || (refused & ~at_most) != 0)
            fail_msg("refused %llx, lost %llx", (unsigned long long)refused, (unsigned long long)lost);
        assert_false(stele_log_has_lost_files(w->log));
        world_checkpoint(w);
    }
}

static void test_a_lost_cleaned_segment_is_damage(void **state)
{
    static const int64_t bases[] = {0, 14, 21, 28}, gaps[] = {0, 6, 19};
    for (int i = 0; i < 3 * LOSS_COUNT * 4; i++) {
        struct log_world *w = *state;
        const int at = i % 3, kind = i / 3 / LOSS_COUNT;
        w->open.is_replicated = kind >= 2;
        w->open.config.cleanup_compact = true;
        fill_cleaned(w);
        world_restart(w, true);
        lose(w, bases[at], (enum loss)(i / 3 % LOSS_COUNT));
        assert_true(world_verify(w, false) > 0);
        check_loss(w, kind % 2 == 0, SPAN(bases[at], bases[at + 1]), SPAN(gaps[at], bases[at + 1]));
        renew(state);
    }
}

static void test_a_lost_segment_of_a_follower_is_damage(void **state)
{
    static const int64_t bases[] = {0, 15, 29, 42};
    for (int i = 0; i < 3 * LOSS_COUNT * 2; i++) {
        struct log_world *w = *state;
        const int at = i % 3;
        const enum loss loss = (enum loss)(i / 3 % LOSS_COUNT);
        fill_follower(w);
        world_restart(w, true);
        assert_int_equal(world_offsets(w), FOLLOWED);
        assert_int_equal(world_verify(w, true), 0);
        lose(w, bases[at], loss);
        const uint64_t span = SPAN(bases[at], bases[at + 1]);
        check_loss(w, i >= 3 * LOSS_COUNT, loss == SHORTENED ? BIT(bases[at + 1] - 1) : span, span);
        renew(state);
    }
}

/* An older file may hold a value whose tombstone is gone. It may cover the same range, or have the same size. */
static void test_an_older_segment_is_damage(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct log_world *w = *state;
        const int64_t end_offset = i < 2 ? 14 : 21;
        fill_cleaned(w);
        world_copy(w, world_file(0, ".log"), BACKUP, 0);
        world_clean(w, 0, end_offset, i < 2 ? BIT(5) : BIT(5) | BIT(18));
        world_restart(w, true);
        world_restore(w, BACKUP, world_file(0, ".log"));
        assert_ok(world_vfs(w)->ops->set_mtime(world_vfs(w), world_file(0, ".log").text, 1));
        check_loss(w, i % 2 == 0, SPAN(0, end_offset), SPAN(0, end_offset));
        renew(state);
    }
}

static void test_a_touched_segment_is_not_lost(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    assert_ok(world_vfs(w)->ops->set_mtime(world_vfs(w), world_file(0, ".log").text, 1));
    assert_false(stele_log_has_lost_files(w->log));
}

static void test_a_lost_state_is_damage(void **state)
{
    enum { DELETED, CORRUPT, ROLLED_BACK, KINDS };
    for (int i = 0; i < KINDS * 4; i++) {
        struct log_world *w = *state;
        const bool is_follower = i / KINDS >= 2;
        const int64_t gaps_below = is_follower ? 40 : 28;
        w->open.config.cleanup_compact = true;
        world_open(w);
        world_allow_gaps(w, 1);
        world_copy(w, STATE, BACKUP, 0);
        world_drop(w);
        (is_follower ? fill_follower : fill_cleaned)(w);
        world_restart(w, true);
        if (i % KINDS == DELETED)
            world_delete(w, STATE);
        else if (i % KINDS == CORRUPT)
            world_resize(w, STATE, 20);
        else
            world_restore(w, BACKUP, STATE);
        check_loss(w, i / KINDS % 2 == 0, SPAN(0, gaps_below), SPAN(0, gaps_below));
        /* A later write of the state does not hide it, and deleting the records ends it. */
        world_allow_gaps(w, 50);
        world_restart(w, true);
        assert_int_equal(world_refused(w), SPAN(0, gaps_below));
        assert_ok(stele_log_set_start_offset(w->log, w->open.log_start_offset = gaps_below));
        world_restart(w, true);
        assert_int_equal(stele_log_damage_offset(w->log), -1);
        renew(state);
    }
}

/* A running node knew more than its checkpoint, and crashes before the next one. */
static void test_a_lost_state_stays_damage_after_a_crash(void **state)
{
    struct log_world *w = *state;
    fill_follower(w);
    world_restart(w, true);
    world_delete(w, STATE);
    world_restart(w, true);
    assert_int_equal(world_refused(w), SPAN(0, 40));
    w->open.expected = (struct stele_log_extent){.is_known = true, .epoch = -1};
    w->open.was_clean = false;
    world_reopen(w, 0, 0);
    assert_int_equal(world_refused(w), SPAN(0, 40));
    assert_int_equal(stele_log_end_offset(w->log), 44);
}

/* No checkpoint has recorded the last swap yet. */
static void test_a_state_lost_right_after_a_swap(void **state)
{
    for (int i = 0; i < 2; i++) {
        struct log_world *w = *state;
        world_fill(w, 30);
        world_checkpoint(w);
        world_clean(w, 0, 14, BIT(2) | BIT(5) | BIT(13));
        world_copy(w, STATE, BACKUP, 0);
        world_clean(w, 0, 14, BIT(5) | BIT(13));
        if (i == 0)
            world_delete(w, STATE);
        else
            world_restore(w, BACKUP, STATE);
        check_loss(w, false, SPAN(0, 14), SPAN(0, 14));
        renew(state);
    }
}

static void test_the_policy_excuses_no_loss(void **state)
{
    struct log_world *w = *state;
    w->open.config.cleanup_compact = true;
    world_fill(w, 30);
    world_checkpoint(w);
    lose(w, 7, MISSING);
    check_loss(w, false, SPAN(7, 14), SPAN(7, 14));
    assert_false(world_has(w, STATE));
}

/* Nothing was synced or checkpointed, and the history may be empty. That does not make it a log of Kafka's. */
static void test_a_torn_segment_is_no_gap(void **state)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct log_world *w = *state;
        assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
        w->open.config.cleanup_compact = true;
        world_open(w);
        world_append(w, 30, 0);
        world_drop(w);
        sim_disk_seed(w->disk, seed);
        sim_disk_crash(w->disk, SIM_DISK_ADVERSARIAL);
        world_open(w);
        assert_int_equal(world_offsets(w), SPAN(0, stele_log_end_offset(w->log)));
        renew(state);
    }
}

/* Kafka leaves neither a state nor a history. The first swap lists the gaps that it left. */
static void test_an_imported_log(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    world_stop(w);
    world_delete(w, STATE);
    world_delete(w, world_path(STELE_HISTORY_FILE));
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    w->open.expected = (struct stele_log_extent){.is_known = false};
    w->open.config.cleanup_compact = true;
    for (int round = 0; round < 2; round++) {
        world_restart(w, round == 0);
        world_check_untouched(w);
        world_append(w, 7, 0);
        world_checkpoint(w);
    }
    assert_false(world_has(w, STATE));
    world_clean(w, 28, 35, BIT(30));
    w->open.config.cleanup_compact = false;
    world_reopen(w, 0, 51);
    world_check_untouched(w);
    assert_int_equal(world_offsets(w), THIN | BIT(30) | SPAN(35, 51));
}

/* --- truncation, restart, retention --- */

static void test_truncation_to_every_offset(void **state)
{
    for (int64_t i = 0; i < 2 * 37; i++) {
        struct log_world *w = *state;
        const int64_t offset = i / 2;
        const bool is_follower = i % 2 == 1;
        (is_follower ? fill_follower : fill_cleaned)(w);
        const uint64_t kept = world_offsets(w) & SPAN(0, offset);
        const struct stele_compaction before = *stele_log_compaction(w->log);
        assert_ok(stele_log_truncate(w->log, offset));
        for (int round = 0; round < 2; round++) {
            const struct stele_compaction *after = stele_log_compaction(w->log);
            assert_int_equal(stele_log_end_offset(w->log), offset + 15 * round);
            assert_int_equal(world_offsets(w), kept | SPAN(offset, offset + 15 * round));
            assert_int_equal(after->cleaned_offset, stele_min_i64(before.cleaned_offset, offset));
            assert_int_equal(after->gaps_below, before.gaps_below);
            /* A crash lowers a horizon that is above the end. */
            assert_int_equal(after->tombstone_horizon,
                             stele_min_i64(before.tombstone_horizon, round == 0 ? INT64_MAX : offset));
            world_checkpoint(w);
            world_restart(w, false);
            world_check_untouched(w);
            world_restart(w, true);
            world_check_untouched(w);
            assert_int_equal(world_verify(w, true), 0);
            if (round == 0)
                world_append(w, 15, 0);
        }
        renew(state);
    }
}

/* `offset` < 0: a restart at 50. */
static bool crash_in_truncation(int64_t offset, int64_t at, uint64_t seed)
{
    struct log_world world, *w = &world;
    world_init(w, sim_disk_new(seed));
    assert_ok(world_vfs(w)->ops->mkdir(world_vfs(w), WORLD_DIR));
    assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
    fill_cleaned(w);
    w->open.high_watermark = stele_max_i64(offset, 0);
    w->open.recovery_point = stele_log_point_after_cut(w->log, w->open.high_watermark);
    w->open.expected = stele_log_extent(w->log, w->open.high_watermark);
    sim_disk_arm(w->disk, at, &(struct sim_disk_fault){.is_crash = true});
    const enum stele_err err = offset < 0 ? stele_log_restart_at(w->log, 50) : stele_log_truncate(w->log, offset);
    const bool has_struck = sim_disk_has_struck(w->disk);
    world_drop(w);
    sim_disk_crash(w->disk, (enum sim_disk_crash_mode)(seed % 3));
    world_open(w);
    const int64_t start = stele_log_start_offset(w->log), end = stele_log_end_offset(w->log);
    if (stele_log_damaged_count(w->log) > 0)
        fail_msg("truncation to %d, crash at call %d, seed %d: offsets %d to %d are damaged", (int)offset, (int)at,
                 (int)seed, (int)stele_log_damaged(w->log, 0)->first_offset,
                 (int)stele_log_damaged(w->log, 0)->last_offset);
    assert_true(err == STELE_OK ? end == (offset < 0 ? 50 : offset) : end >= offset);
    assert_true(0 <= start && start <= end && end < 64);
    assert_int_equal(world_offsets(w), (THIN | SPAN(28, 37)) & SPAN(start, end));
    assert_true(stele_log_compaction(w->log)->cleaned_offset <= (err == STELE_OK ? stele_max_i64(offset, 0) : end));
    assert_true(offset >= 0 || err != STELE_OK || stele_log_compaction(w->log)->gaps_below == 0);
    world_deinit(w);
    return has_struck;
}

static void test_crash_at_every_call_of_a_truncation(void **state)
{
    static const int64_t offsets[] = {-1, 4, 10, 14, 16, 20, 28};
    uint64_t seed = 0;
    (void)state;
    for (size_t i = 0; i < 3 * STELE_ARRAY_LEN(offsets); i++) {
        for (int64_t at = 1; crash_in_truncation(offsets[i / 3], at, ++seed);)
            at++;
    }
}

/* The history's rolls name segments that a swap has merged since. */
static void test_retention_of_cleaned_segments(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct log_world *w = *state;
        int deleted = 0;
        w->open.is_replicated = i % 2 == 0;
        w->open.config.cleanup_compact = true;
        w->open.config.cleanup_delete = false;
        w->open.config.retention_ms = 1000;
        fill_cleaned(w);
        assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FULL, WORLD_TIME + 1010, &deleted));
        assert_int_equal(deleted, 0);
        w->open.config.cleanup_delete = true;
        stele_log_set_config(w->log, &w->open.config);
        assert_ok(stele_log_retain_by(w->log, STELE_RETENTION_FULL, WORLD_TIME + 1010, &deleted));
        assert_int_equal(deleted, 1);
        if (i >= 2)
            world_allow_gaps(w, 29); /* the state no longer lists the segment */
        world_restart(w, false);
        world_check_untouched(w);
        assert_int_equal(stele_log_start_offset(w->log), 14);
        assert_int_equal(world_offsets(w), (THIN | SPAN(28, 37)) & ~SPAN(0, 14));
        assert_int_equal(world_verify(w, true), 0);
        renew(state);
    }
}

static void test_the_maximum_lag_rolls_an_idle_log(void **state)
{
    struct log_world *w = *state;
    bool has_rolled = false;
    w->test.wall_ms = WORLD_TIME;
    w->open.config.max_compaction_lag_ms = 500;
    world_fill(w, 1);
    w->test.wall_ms += 501;
    for (int round = 0; round < 2; round++) {
        w->open.config.cleanup_compact = round == 1;
        stele_log_set_config(w->log, &w->open.config);
        assert_ok(stele_log_roll_if_old(w->log, &has_rolled));
        assert_int_equal(has_rolled, round == 1);
    }
}

static void test_a_timestamp_in_the_future_delays_no_roll(void **state)
{
    struct log_world *w = *state;
    bool has_rolled = false;
    w->test.wall_ms = WORLD_TIME - 86400000;
    w->open.config.max_compaction_lag_ms = 500;
    w->open.config.cleanup_compact = true;
    world_fill(w, 1);
    for (int round = 0; round < 2; round++, w->test.wall_ms += 501) {
        assert_ok(stele_log_roll_if_old(w->log, &has_rolled));
        assert_int_equal(has_rolled, round == 1);
    }
}

static void test_a_failed_write_leaves_the_old_or_the_new_state(void **state)
{
    for (int i = 0; i < WORLD_FAULTS; i++) {
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            struct log_world *w = *state;
            assert_ok(world_vfs(w)->ops->sync_dir(world_vfs(w), "/"));
            fill_cleaned(w);
            struct stele_compaction next = *stele_log_compaction(w->log);
            next.gaps_below = 45;
            world_arm(w, &world_faults[i], at);
            enum stele_err err = stele_log_compaction_set(w->log, &next);
            assert_int_equal(stele_log_compaction(w->log)->gaps_below, err == STELE_OK ? 45 : 28);
            const bool is_set = err == STELE_OK;
            if (is_set)
                err = stele_log_skip_to(w->log, 45);
            has_struck = world_has_struck(w, &world_faults[i]);
            assert_true(err == STELE_OK || has_struck);
            assert_true(err == STELE_OK || stele_log_is_failed(w->log) == (err == STELE_IO));
            world_disarm(w);
            world_drop(w);
            sim_disk_crash(w->disk, world_faults[i].crash);
            world_open(w);
            const int64_t gaps_below = stele_log_compaction(w->log)->gaps_below;
            assert_true(gaps_below == 45 || (gaps_below == 28 && !is_set));
            assert_int_equal(world_offsets(w), THIN | SPAN(28, 37));
            renew(state);
        }
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gaps_are_legal_only_below_the_bound),
        TEST(test_a_log_that_starts_in_a_gap),
        TEST(test_an_epoch_does_not_reach_back_over_damage),
        TEST(test_an_empty_batch_keeps_producer_state),
        TEST(test_a_gap_beyond_the_range_of_an_index),
        TEST(test_a_read_in_a_gap_reads_only_headers),
        TEST(test_corruption_is_found_from_a_gap),
        TEST(test_a_lost_cleaned_segment_is_damage),
        TEST(test_a_lost_segment_of_a_follower_is_damage),
        TEST(test_an_older_segment_is_damage),
        TEST(test_a_touched_segment_is_not_lost),
        TEST(test_a_lost_state_is_damage),
        TEST(test_a_lost_state_stays_damage_after_a_crash),
        TEST(test_a_state_lost_right_after_a_swap),
        TEST(test_the_policy_excuses_no_loss),
        TEST(test_a_torn_segment_is_no_gap),
        TEST(test_an_imported_log),
        TEST(test_truncation_to_every_offset),
        cmocka_unit_test(test_crash_at_every_call_of_a_truncation),
        TEST(test_retention_of_cleaned_segments),
        TEST(test_the_maximum_lag_rolls_an_idle_log),
        TEST(test_a_timestamp_in_the_future_delays_no_roll),
        TEST(test_a_failed_write_leaves_the_old_or_the_new_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
