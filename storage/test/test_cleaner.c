/* What a pass of the cleaner keeps and removes, and when a log is chosen. */
#include "storage/cleaner/clean_producers.h"
#include "storage/log/log_compaction.h"
#include "storage/log/producer_pool.h"
#include "storage/test/clean_world.h"

#include <string.h>

static void clean_to(struct clean_world *c, const char *text)
{
    assert_ok(clean_run(c));
    clean_expect(c, text);
    clean_check_files(c);
}

static void expect_choice(struct clean_world *c, bool should_clean, enum stele_clean_reason reason)
{
    struct stele_clean_choice choice = clean_choose(c);
    assert_string_equal(stele_clean_reason_name(choice.reason), stele_clean_reason_name(reason));
    assert_int_equal(choice.should_clean, should_clean);
}

static int64_t cleaned_offset(const struct clean_world *c)
{
    return stele_log_compaction(c->w.log)->cleaned_offset;
}

/* --- rewriting --- */

static void keeps_the_latest_record_of_each_key(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x ab ca | b.d a | a");
    clean_to(c, "0x 3c 5b 7d 8a 9a");
    assert_int_equal(cleaned_offset(c), 9);
    assert_int_equal(c->stats.records_removed, 4);
    assert_int_equal(c->stats.keyless_removed, 1);
    assert_int_equal(c->stats.keys, 5);
    assert_int_equal(c->stats.segments_replaced, 2);
    assert_int_equal(stele_log_segment_count(c->w.log), 2);
    assert_int_equal(c->stats.bytes_written, stele_log_segment(c->w.log, 0)->bytes);
    assert_int_equal(c->stats.bytes_read, 2 * c->stats.bytes_before);
    assert_int_equal(c->w.test.mem.mem.tag_bytes[STELE_MEM_CLEANER], 0);
    clean_write(c, "cd |");
    clean_to(c, "0x 5b 9a 10c 11d");
}

static void rewrites_every_codec_and_timestamp_type(void **state)
{
    struct clean_world *c = *state;
    for (int codec = 0; codec < STELE_CODEC_COUNT; codec++) {
        char records[] = {'z', (char)('a' + codec), 'z', (char)('K' + codec), 0};
        struct keyed_spec spec = {
            .records = records, .codec = (enum stele_codec)codec, .is_log_append_time = codec % 2};
        assert_ok(keyed_append(&c->model, c->w.log, &spec));
    }
    clean_seal(c);
    clean_to(c, "1a 3K 5b 7L 9c 11M 13d 15N 17e 18z 19O");
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    clean_to(c, "1a 5b 9c 13d 17e 18z");
}

static void rewrites_a_batch_larger_than_its_buffers(void **state)
{
    struct clean_world *c = *state;
    c->w.open.config.segment_bytes = 8 << 20;
    c->model.value_bytes_max = 250000;
    clean_configure(c);
    clean_write(c, "abcdefghijklmnopa |");
    assert_ok(clean_run(c));
    assert_true(c->stats.bytes_after > 1 << 20);
    clean_check(c);
    assert_int_equal(keyed_count(&c->model, "a"), 1);
}

static void keeps_the_batches_that_replicas_rebuild_their_state_from(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a a a ^ a 1:a 1:a 2:a a a . |");
    clean_to(c, "[0] [2] [3] [5] [6] 8a [9]");
    clean_write(c, "1:a |");
    clean_to(c, "[0] [2] [3] [6] 10a");
    c->w.open.config.producer_id_expiration_ms = 1;
    clean_configure(c);
    assert_int_equal(stele_log_expire_producers(c->w.log, INT64_MAX / 4 * 3), 2);
    assert_ok(clean_run(c));
    assert_int_equal(c->stats.bytes_before - c->stats.bytes_after, STELE_BATCH_HEADER_BYTES);
}

/* Otherwise a new replica would learn the sequence number of offset 1, and refuse the producer's next batch. */
static void keeps_the_last_batch_of_an_evicted_producer(void **state)
{
    struct clean_world *c = *state;
    struct stele_producer_pool pool;
    stele_producer_pool_init(&pool, &c->w.test.env);
    clean_write(c, "x 1:b 1:a a |");
    stele_log_join_pool(c->w.log, &pool);
    stele_producer_pool_evict(&pool);
    assert_true(stele_producers_is_empty(stele_log_producers(c->w.log)));
    clean_to(c, "0x 1b [2] 3a");
    world_drop(&c->w);
}

static void a_batch_that_may_be_truncated_does_not_count_as_a_producers_last(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x 1:a 1:a a | 1:b");
    clean_to(c, "0x [2] 3a 4b");
    clean_to(c, "0x [2] 3a 4b");
    clean_seal(c);
    clean_to(c, "0x 3a 4b");
}

static void does_not_write_segments_that_would_not_change(void **state)
{
    struct clean_world *c = *state;
    c->model.value_bytes_max = 0;
    clean_write(c, "ab cd | ef gh | ij ki |");
    c->w.open.config.segment_bytes = 200;
    clean_configure(c);
    int64_t first_two = stele_log_segment(c->w.log, 0)->bytes + stele_log_segment(c->w.log, 1)->bytes;
    clean_to(c, "0a 1b 2c 3d 4e 5f 6g 7h 9j 10k 11i");
    assert_int_equal(c->stats.segments_skipped, 2);
    assert_int_equal(c->stats.bytes_written, c->stats.bytes_after - first_two);
    assert_true(c->stats.bytes_read < 2 * c->stats.bytes_before); /* they were read for the map alone */
    clean_write(c, "h |");
    clean_to(c, "0a 1b 2c 3d 4e 5f 6g 9j 10k 11i 12h");
    assert_int_equal(c->stats.segments_written, 1);
}

static void groups_segments_by_size_and_offset_range(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a | b | c |");
    assert_ok(keyed_append(&c->model, c->w.log, &(struct keyed_spec){.records = "b", .gap = INT32_MAX - 1}));
    clean_write(c, "| d | e |");
    clean_to(c, "0a 2c 2147483649b 2147483650d 2147483651e");
    assert_int_equal(stele_log_segment_count(c->w.log), 4);
    assert_int_equal(world_base(&c->w, 1), 3);
    assert_int_equal(world_base(&c->w, 2), 3 + (int64_t)INT32_MAX + 1);
    expect_choice(c, false, STELE_CLEAN_NOTHING_SEALED);
}

static void a_full_map_cleans_a_part_even_of_one_batch(void **state)
{
    struct clean_world *c = *state;
    c->options.map_bytes_max = 1;
    clean_write(c, "aabcdefgAhijklmnb |");
    clean_to(c, "1a 2b 3c 4d 5e 6f 7g 8A 9h 10i 11j 12k 13l 14m 15n 16b");
    assert_true(c->stats.is_map_full);
    assert_int_equal(cleaned_offset(c), 7);
    clean_to(c, "2b 3c 4d 5e 6f 7g 8A 9h 10i 11j 12k 13l 14m 15n 16b");
    assert_int_equal(cleaned_offset(c), 13);
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    clean_to(c, "3c 4d 5e 6f 7g 8A 9h 10i 11j 12k 13l 14m 15n 16b");
    assert_false(c->stats.is_map_full);
    assert_int_equal(cleaned_offset(c), 17);
}

static void a_job_ends_after_step_bytes(void **state)
{
    struct clean_world *c = *state;
    struct stele_clean_pass *pass = NULL;
    c->options.step_bytes = 300;
    for (int i = 0; i < 50; i++)
        clean_write(c, "a");
    clean_seal(c);
    assert_ok(clean_begin(c, &pass));
    for (int64_t read = 0; stele_cleaner_step(pass); stele_cleaner_work(pass)) {
        assert_true(stele_cleaner_stats(pass)->bytes_read - read < 300 + 150);
        read = stele_cleaner_stats(pass)->bytes_read;
    }
    assert_ok(stele_cleaner_end(pass, NULL));
    clean_expect(c, "[0] 49a");
}

/* --- tombstones --- */

static void a_lagging_reference_clock_shortens_no_horizon(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a Ab |");
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    c->reference_lag_ms = 600;
    clean_to(c, "0x 2A 3b");
    c->reference_lag_ms = 0;
    assert_int_equal(clean_choose(c).next_ms, c->w.test.wall_ms + CLEAN_RETENTION_MS);
}

static void a_tombstone_goes_in_a_later_pass_after_its_horizon(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a Ab |");
    c->w.test.wall_ms += 5 * CLEAN_RETENTION_MS; /* the horizon counts from the first pass */
    clean_to(c, "0x 2A 3b");
    int64_t due_ms = c->w.test.wall_ms + CLEAN_RETENTION_MS;
    world_stop(&c->w);
    world_open(&c->w);
    expect_choice(c, false, STELE_CLEAN_TOMBSTONES_RETAINED);
    assert_int_equal(clean_choose(c).next_ms, due_ms);
    c->w.test.wall_ms = due_ms - 1;
    clean_to(c, "0x 2A 3b");
    assert_int_equal(c->stats.bytes_written, 0);
    assert_int_equal(clean_choose(c).next_ms, due_ms);
    c->w.test.wall_ms = due_ms;
    expect_choice(c, true, STELE_CLEAN_TOMBSTONES_DUE);
    clean_to(c, "0x 3b");
    assert_int_equal(c->stats.tombstones_removed, 1);
    assert_int_equal(stele_log_compaction(c->w.log)->tombstone_horizon, 4);
    expect_choice(c, false, STELE_CLEAN_NOTHING_SEALED);
    assert_int_equal(clean_choose(c).next_ms, INT64_MAX);
}

static void a_replica_that_is_behind_holds_tombstones(void **state)
{
    struct clean_world *c = *state;
    c->horizon = 1;
    clean_write(c, "x A B y |");
    clean_to(c, "0x 1A 2B 3y");
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    expect_choice(c, false, STELE_CLEAN_TOMBSTONES_HELD);
    assert_int_equal(clean_choose(c).held_offset, 1);
    clean_to(c, "0x 1A 2B 3y");
    assert_int_equal(stele_log_compaction(c->w.log)->tombstone_horizon, 0);
    c->horizon = 2;
    expect_choice(c, true, STELE_CLEAN_TOMBSTONES_DUE);
    clean_to(c, "0x 2B 3y");
    expect_choice(c, false, STELE_CLEAN_TOMBSTONES_HELD);
    assert_int_equal(clean_choose(c).held_offset, 2);
}

/* A follower copies tombstones with the leader's horizon, which may have passed before its own first pass. */
static void a_tombstone_outlives_the_pass_that_removes_its_values(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a | A y |");
    clean_to(c, "0x 2A 3y");
    struct stele_compaction uncleaned = *stele_log_compaction(c->w.log);
    uncleaned.cleaned_offset = 0;
    assert_ok(stele_log_compaction_set(c->w.log, &uncleaned));
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    clean_to(c, "0x 2A 3y");
    expect_choice(c, true, STELE_CLEAN_TOMBSTONES_DUE);
    clean_to(c, "0x 3y");
}

static void an_untrusted_clock_neither_sets_nor_passes_a_horizon(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a A y |");
    c->is_clock_trusted = false;
    expect_choice(c, true, STELE_CLEAN_DIRTY_RATIO);
    clean_to(c, "0x 2A 3y");
    expect_choice(c, false, STELE_CLEAN_UNTRUSTED_CLOCK);
    c->is_clock_trusted = true;
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    expect_choice(c, true, STELE_CLEAN_TOMBSTONES_DUE);
    clean_to(c, "0x 2A 3y");
    c->is_clock_trusted = false;
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    clean_to(c, "0x 2A 3y");
    c->is_clock_trusted = true;
    clean_to(c, "0x 3y");
}

static void a_tombstone_that_can_never_go_causes_no_pass(void **state)
{
    struct clean_world *c = *state;
    c->w.open.config.delete_retention_ms = INT64_MAX;
    clean_configure(c);
    clean_write(c, "A |");
    clean_to(c, "0A");
    assert_int_equal(clean_choose(c).next_ms, INT64_MAX);
    assert_ok(keyed_append(&c->model, c->w.log, &(struct keyed_spec){.records = "BCD", .codec = STELE_CODEC_LZ4}));
    clean_seal(c);
    struct stele_record_walker walker;
    uint8_t batch[1024];
    const struct stele_segment *seg = stele_log_segment(c->w.log, 1);
    struct stele_file *file = NULL;
    assert_ok(stele_cached_file_pin(seg->file, &file));
    assert_ok(stele_file_read(file, batch, (size_t)seg->bytes, 0));
    stele_cached_file_unpin(seg->file);
    assert_ok(stele_record_walker_init(&walker, c->w.test.env.mem, batch, (size_t)seg->bytes, SIZE_MAX));
    /* A horizon would make the batch too large for readers. */
    c->w.open.config.max_unpacked_bytes = (int64_t)stele_reader_left(&walker.reader);
    c->w.open.config.delete_retention_ms = INT32_MAX;
    stele_record_walker_deinit(&walker);
    clean_configure(c);
    clean_to(c, "0A 1B 2C 3D");
    c->w.test.wall_ms += 2 * (int64_t)INT32_MAX;
    assert_false(clean_choose(c).should_clean);
}

/* --- transactions --- */

static void aborted_records_supersede_nothing(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x ab 3:aB 4:c | 4:c 4+ 3:b | 3-");
    stele_log_set_high_watermark(c->w.log, stele_log_end_offset(c->w.log));
    clean_to(c, "0x 1a 2b 6c 7! [8] 9!");
}

static void an_unsynced_abort_keeps_the_first_batch_that_retention_left(void **state)
{
    struct clean_world *c = *state;
    struct stele_clean_pass *pass;
    int deleted;
    clean_write(c, "3:a | x 3:b 3:c y | 3-");
    stele_log_set_high_watermark(c->w.log, stele_log_end_offset(c->w.log));
    assert_ok(stele_log_set_start_offset(c->w.log, 1));
    assert_ok(stele_log_retain(c->w.log, &deleted));
    assert_int_equal(deleted, 1);
    assert_ok(clean_begin(c, &pass));
    stele_cleaner_set_synced(pass, stele_log_recovery_point(c->w.log));
    assert_int_equal(clean_finish(c, pass), STELE_NO_SPACE); /* the pass is incomplete */
    clean_expect(c, "1x 2b [3] 4y 5!");
}

/* A pass that skips a segment for lack of space does not see the marker of the producer's previous transaction. */
static void an_unsynced_abort_keeps_its_first_batch_after_an_unseen_marker(void **state)
{
    (void)state;
    int64_t producer_id = 3;
    const struct stele_clean_producers producers = {.open = &producer_id, .open_count = 1, .synced_end = 9};
    const struct stele_aborted_txn txn = {.producer_id = producer_id, .first_offset = 5, .last_offset = 9};
    struct stele_batch_header header = {.producer_id = producer_id, .base_offset = 5, .record_count = 1};
    assert_true(stele_clean_producers_may_reopen(&producers, &txn, &header));
    header.base_offset++;
    assert_false(stele_clean_producers_may_reopen(&producers, &txn, &header));
}

static void stops_at_an_open_transaction(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x a a | 3:a | a |");
    clean_to(c, "0x 2a 3a 4a");
    expect_choice(c, false, STELE_CLEAN_UNCOMMITTED);
}

static void a_marker_goes_after_its_data_and_its_horizon(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x 3:a 3+ 3:b 3- 3:c 3+ 3:d 3+ a y |");
    clean_to(c, "0x 2! 4! 5c 6! 7d 8! 9a 10y");
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    clean_to(c, "0x 2! 4! 5c 6! 7d 8! 9a 10y");
    c->w.test.wall_ms += CLEAN_RETENTION_MS;
    c->horizon = 9; /* this replica may still have 1a */
    clean_to(c, "0x 2! 4! 5c 6! 7d 8! 9a 10y");
    c->horizon = 11;
    clean_to(c, "0x 5c 6! 7d 8! 9a 10y");
}

static void indexes_aborts_beyond_a_full_map(void **state)
{
    struct clean_world *c = *state;
    c->options.map_bytes_max = 1;
    clean_write(c, "a abcdefg 3:a 3- 3:z 3+ |");
    clean_to(c, "[0] 1a 2b 3c 4d 5e 6f 7g 8a 9! 10z 11!");
    assert_true(c->stats.is_map_full);
}

/* --- choosing --- */

static void says_why_a_log_is_not_cleaned(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b");
    expect_choice(c, false, STELE_CLEAN_NOTHING_SEALED);
    assert_int_equal(clean_run(c), STELE_END);
    assert_non_null(strstr(c->w.error.text, "segment.ms"));
    assert_ok(stele_log_roll(c->w.log, STELE_REASON_TIME));
    expect_choice(c, false, STELE_CLEAN_UNCOMMITTED);
    stele_log_set_high_watermark(c->w.log, 2);
    expect_choice(c, false, STELE_CLEAN_UNFLUSHED);
    clean_seal(c);
    expect_choice(c, true, STELE_CLEAN_DIRTY_RATIO);
    assert_int_equal(clean_choose(c).dirty_permille, 1000);
    assert_int_equal(clean_choose(c).dirty_bytes, stele_log_bytes(c->w.log));
    assert_ok(clean_run(c));
    clean_write(c, "a | a");
    expect_choice(c, false, STELE_CLEAN_BELOW_RATIO);
    struct stele_clean_choice choice = clean_choose(c);
    assert_int_equal(choice.first_dirty_offset, 2);
    assert_int_equal(choice.first_uncleanable_offset, 3);
    assert_int_equal(choice.clean_bytes, stele_log_segment(c->w.log, 0)->bytes);
    assert_int_equal(choice.dirty_bytes, stele_log_segment(c->w.log, 1)->bytes);
    assert_int_equal(choice.uncleanable_bytes, stele_log_segment(c->w.log, 2)->bytes);
    c->w.open.config.cleanup_compact = false;
    clean_configure(c);
    expect_choice(c, false, STELE_CLEAN_NOT_COMPACTED);
    assert_int_equal(clean_run(c), STELE_END);
}

static void obeys_the_compaction_lags(void **state)
{
    struct clean_world *c = *state;
    struct keyed_spec spec = {.records = "aa", .is_log_append_time = true};
    c->w.open.config.min_compaction_lag_ms = 1000;
    c->w.open.config.max_compaction_lag_ms = 5000;
    c->w.open.config.min_cleanable_dirty_percent = 100;
    clean_configure(c);
    assert_ok(keyed_append(&c->model, c->w.log, &spec));
    clean_seal(c);
    expect_choice(c, false, STELE_CLEAN_MIN_LAG);
    assert_int_equal(clean_choose(c).next_ms, WORLD_TIME + 1000);
    c->w.test.wall_ms = WORLD_TIME + 1000;
    expect_choice(c, false, STELE_CLEAN_BELOW_RATIO);
    assert_int_equal(clean_choose(c).next_ms, WORLD_TIME + 5000);
    c->w.test.wall_ms = WORLD_TIME + 5007;
    assert_ok(keyed_append(&c->model, c->w.log, &spec));
    clean_seal(c);
    c->is_clock_trusted = false;
    expect_choice(c, false, STELE_CLEAN_UNTRUSTED_CLOCK);
    c->is_clock_trusted = true;
    expect_choice(c, true, STELE_CLEAN_MAX_LAG);
    assert_int_equal(clean_choose(c).overdue_ms, 7);
    clean_to(c, "1a 2a 3a");
    expect_choice(c, false, STELE_CLEAN_MIN_LAG);
}

static void a_timestamp_in_the_future_delays_no_cleaning(void **state)
{
    struct clean_world *c = *state;
    c->w.open.config.max_compaction_lag_ms = 5000;
    c->w.open.config.min_cleanable_dirty_percent = 100;
    clean_configure(c);
    assert_ok(keyed_append(&c->model, c->w.log, &(struct keyed_spec){.records = "aa", .is_log_append_time = true}));
    clean_seal(c);
    expect_choice(c, false, STELE_CLEAN_BELOW_RATIO);
    c->w.test.wall_ms = WORLD_TIME - 86400000; /* the clock is corrected */
    expect_choice(c, true, STELE_CLEAN_MAX_LAG);
}

/* --- random logs --- */

/* Appends, flushes, reads and retention go on between the jobs. */
static void run_among_other_work(struct clean_world *c, struct stele_prng *prng)
{
    struct stele_clean_pass *pass = NULL;
    int deleted = 0;
    enum stele_err err = clean_begin(c, &pass);
    if (err == STELE_END)
        return;
    assert_ok(err);
    bool is_cancelled = false;
    for (; stele_cleaner_step(pass); stele_cleaner_work(pass)) {
        uint64_t draw = stele_prng_below(prng, 300);
        if (draw < 10)
            assert_ok(keyed_append_random(&c->model, c->w.log));
        else if (draw < 13)
            assert_ok(stele_log_retain(c->w.log, &deleted));
        else if (draw < 15)
            clean_seal(c);
        else if (draw == 15)
            stele_cleaner_cancel(pass);
        is_cancelled |= draw == 15;
    }
    err = stele_cleaner_end(pass, &c->w.error);
    if (err != STELE_OK && !(is_cancelled && err == STELE_CANCELLED))
        fail_msg("%s", c->w.error.text);
}

static void run_random_log(uint64_t seed)
{
    struct clean_world world, *c = &world;
    struct stele_prng prng;
    stele_prng_init(&prng, seed, 1);
    clean_world_init(c, seed);
    struct stele_log_config *config = &c->w.open.config;
    config->segment_bytes = stele_prng_range(&prng, 3000, 6000);
    config->min_cleanable_dirty_percent = 0;
    config->cleanup_delete = seed % 4 == 0;
    config->retention_bytes = 4000;
    clean_configure(c);
    c->model.keys = (int)stele_prng_range(&prng, 2, KEYED_KEYS);
    for (int round = 0; round < 12; round++) {
        for (int64_t i = stele_prng_range(&prng, 0, 30); i > 0; i--)
            assert_ok(keyed_append_random(&c->model, c->w.log));
        if (stele_prng_chance(&prng, 1, 10)) {
            struct keyed_spec spec = {.records = "a", .gap = stele_prng_chance(&prng, 1, 3) ? INT32_MAX : 5};
            assert_ok(keyed_append(&c->model, c->w.log, &spec));
        }
        clean_seal(c);
        c->w.test.wall_ms += stele_prng_range(&prng, 0, CLEAN_RETENTION_MS);
        c->is_clock_trusted = stele_prng_chance(&prng, 5, 6);
        c->horizon = stele_prng_range(&prng, 0, 2 * cleaned_offset(c));
        c->options.map_bytes_max = stele_prng_range(&prng, 1, 1500);
        c->options.step_bytes = stele_prng_range(&prng, 1, 3000);
        run_among_other_work(c, &prng);
        clean_check(c);
    }
    /* Left alone, the cleaner removes every tombstone and then stops. */
    assert_ok(keyed_end_all(&c->model, c->w.log));
    clean_seal(c);
    c->is_clock_trusted = true;
    c->horizon = INT64_MAX;
    for (int passes = 0; clean_choose(c).should_clean || clean_choose(c).next_ms < INT64_MAX; passes++) {
        assert_true(passes < 200);
        if (clean_choose(c).should_clean)
            assert_ok(clean_run(c));
        else
            c->w.test.wall_ms = clean_choose(c).next_ms;
    }
    world_stop(&c->w);
    clean_check_files(c);
    world_open(&c->w);
    clean_check(c);
    assert_int_equal(keyed_count(&c->model, "ABCDEFGHIJKLMNOPQRSTUVWXYZ."), 0);
    clean_world_deinit(c);
}

static void random_logs_satisfy_the_model(void **state)
{
    uint64_t *seed = *state;
    for (*seed = 1; *seed <= 150; ++*seed)
        run_random_log(*seed);
    *seed = 0;
}

int main(void)
{
    uint64_t seed = 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, clean_set_up, clean_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(keeps_the_latest_record_of_each_key),
        TEST(rewrites_every_codec_and_timestamp_type),
        TEST(rewrites_a_batch_larger_than_its_buffers),
        TEST(keeps_the_batches_that_replicas_rebuild_their_state_from),
        TEST(keeps_the_last_batch_of_an_evicted_producer),
        TEST(a_batch_that_may_be_truncated_does_not_count_as_a_producers_last),
        TEST(does_not_write_segments_that_would_not_change),
        TEST(groups_segments_by_size_and_offset_range),
        TEST(a_full_map_cleans_a_part_even_of_one_batch),
        TEST(a_job_ends_after_step_bytes),
        TEST(a_tombstone_goes_in_a_later_pass_after_its_horizon),
        TEST(a_lagging_reference_clock_shortens_no_horizon),
        TEST(a_replica_that_is_behind_holds_tombstones),
        TEST(a_tombstone_outlives_the_pass_that_removes_its_values),
        TEST(an_untrusted_clock_neither_sets_nor_passes_a_horizon),
        TEST(a_tombstone_that_can_never_go_causes_no_pass),
        TEST(aborted_records_supersede_nothing),
        TEST(an_unsynced_abort_keeps_the_first_batch_that_retention_left),
        TEST(an_unsynced_abort_keeps_its_first_batch_after_an_unseen_marker),
        TEST(stops_at_an_open_transaction),
        TEST(a_marker_goes_after_its_data_and_its_horizon),
        TEST(indexes_aborts_beyond_a_full_map),
        TEST(says_why_a_log_is_not_cleaned),
        TEST(obeys_the_compaction_lags),
        TEST(a_timestamp_in_the_future_delays_no_cleaning),
        cmocka_unit_test_prestate(random_logs_satisfy_the_model, &seed),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (seed != 0)
        print_error("the random log of seed %llu failed\n", (unsigned long long)seed);
    return failed;
}
