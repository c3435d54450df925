/* A log tells a retry from a first attempt after the producer's state has been evicted. */
#include "storage/log/evicted.h"
#include "storage/log/log_tiered.h"
#include "storage/log/producer_pool.h"
#include "storage/test/clean_world.h"

#include <stdlib.h>

enum { FIRST_ATTEMPT = -1, LONG_GAP = 20000 };

static struct stele_producer_pool pool;
static int32_t leader_epoch;
static int16_t producer_epoch;

static void join(struct log_world *w)
{
    stele_log_join_pool(w->log, &pool);
}

static struct log_world *begin(void **state)
{
    struct log_world *w = *state;
    leader_epoch = producer_epoch = 0;
    w->open.config.segment_bytes = 1 << 18;
    w->open.config.index_interval_bytes = 4096;
    stele_producer_pool_init(&pool, &w->test.env);
    world_open(w);
    join(w);
    return w;
}

static enum stele_err attempt(struct log_world *w, int64_t producer_id, int32_t sequence, struct stele_appended *out)
{
    struct stele_batch_options options = world_options(producer_id, sequence, 0);
    options.producer_epoch = producer_epoch;
    struct stele_buf *buf = world_build(w, &options, stele_log_end_offset(w->log));
    const struct stele_append append = {
        .bytes = buf->bytes, .count = buf->count, .origin = STELE_ORIGIN_CLIENT, .leader_epoch = leader_epoch};
    const enum stele_err err = stele_log_append(w->log, &append, out);
    stele_buf_unref(buf);
    return err;
}

/* The offset of the original if the batch is a retry, otherwise FIRST_ATTEMPT. */
static int64_t put(struct log_world *w, int64_t producer_id, int32_t sequence)
{
    struct stele_appended appended;
    assert_ok(attempt(w, producer_id, sequence, &appended));
    return appended.is_duplicate ? appended.first_offset : FIRST_ATTEMPT;
}

static void evict_all(struct log_world *w)
{
    stele_log_set_high_watermark(w->log, stele_log_end_offset(w->log));
    while (pool.next_rank_ms != INT64_MAX)
        stele_producer_pool_evict(&pool);
    assert_true(stele_producers_is_empty(stele_log_producers(w->log)));
}

static void restart(struct log_world *w, bool is_clean)
{
    const int64_t end = stele_log_end_offset(w->log);
    if (is_clean) {
        world_stop(w);
        world_open(w);
    } else {
        assert_ok(stele_log_flush(w->log));
        world_reopen(w, end, end);
    }
    join(w);
}

static void retries_are_found_however_the_log_came_by_its_state(void **state)
{
    enum { RUNS, STOPS, CRASHES, TRUNCATES, WAYS, PRODUCERS = 100, BATCHES = 5 };
    struct log_world *w = begin(state);
    for (int way = 0; way < WAYS; way++) {
        const int64_t first = stele_log_end_offset(w->log), end = first + (int64_t)PRODUCERS * BATCHES;
        for (int i = 0; i < PRODUCERS * BATCHES; i++)
            assert_int_equal(put(w, i % PRODUCERS * 37 % 101, way * BATCHES + i / PRODUCERS), FIRST_ATTEMPT);
        evict_all(w);
        assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
        if (way == STOPS || way == CRASHES) {
            restart(w, way == STOPS);
        } else if (way == TRUNCATES) {
            world_append(w, 2, 0);
            assert_ok(stele_log_truncate(w->log, end + 1));
        }
        for (int i = 0; i < PRODUCERS * BATCHES; i++)
            assert_int_equal(put(w, i % PRODUCERS * 37 % 101, way * BATCHES + i / PRODUCERS), first + i);
        assert_true(stele_producers_is_empty(stele_log_producers(w->log)));
    }
}

static void sequences_and_epochs_are_checked_against_the_log(void **state)
{
    struct log_world *w = begin(state);
    struct stele_appended appended;
    assert_int_equal(put(w, 7, 0), FIRST_ATTEMPT);
    evict_all(w);
    assert_int_equal(put(w, 7, 1), FIRST_ATTEMPT);
    assert_int_equal(put(w, 7, 0), 0);
    evict_all(w);
    w->test.wall_ms = WORLD_TIME;
    assert_int_equal(attempt(w, 7, 3, &appended), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    w->test.wall_ms += w->open.config.producer_id_expiration_ms + 1000; /* the node may not trust this clock */
    assert_int_equal(attempt(w, 7, 3, &appended), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(stele_log_expire_producers(w->log, w->test.wall_ms), 0);
    assert_int_equal(put(w, 7, 3), FIRST_ATTEMPT);
    evict_all(w);
    assert_int_equal(attempt(w, 7, 2, &appended), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    producer_epoch = 1;
    assert_int_equal(put(w, 7, 0), FIRST_ATTEMPT);
    evict_all(w);
    producer_epoch = 0;
    assert_int_equal(attempt(w, 7, 4, &appended), STELE_INVALID_PRODUCER_EPOCH);
}

static enum stele_err attempt_txn(struct log_world *w, int64_t producer_id, int32_t sequence)
{
    const struct stele_batch_options options = world_options(producer_id, sequence, STELE_BATCH_TRANSACTIONAL);
    return world_put(w, world_build(w, &options, stele_log_end_offset(w->log)), STELE_ORIGIN_CLIENT, 0);
}

/* In the first transaction protocol, the marker of an empty transaction has the epoch of the earlier batches. */
static void test_a_marker_does_not_hide_an_evicted_producers_batches(void **state)
{
    enum { RUNS, STOPS, CRASHES, WAYS };
    struct log_world *w = begin(state);
    for (int way = 0; way < WAYS; way++) {
        const int64_t id = 10 + way;
        assert_ok(attempt_txn(w, id, 0));
        assert_ok(attempt_txn(w, id, 1));
        world_append_abort(w, id);
        evict_all(w);
        assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
        world_append_abort(w, id);
        const int64_t end = stele_log_end_offset(w->log);
        if (way != RUNS)
            restart(w, way == STOPS);
        assert_int_equal(attempt_txn(w, id, 0), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
        assert_int_equal(attempt_txn(w, id, 3), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
        assert_ok(attempt_txn(w, id, 2));
        assert_int_equal(stele_log_end_offset(w->log), end + 1);
        assert_int_equal(attempt_txn(w, id, 1), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
        world_append_abort(w, id);
    }
}

/* Producer 2 is in a span, but has never written. */
static void test_a_producer_with_only_a_marker_begins_at_sequence_zero(void **state)
{
    struct log_world *w = begin(state);
    world_append(w, 1, 0);
    stele_evicted_add(stele_log_evicted(w->log), w->test.env.mem, (struct stele_evicted_span){1, 3, 0, 0});
    world_append_abort(w, 2);
    assert_int_equal(attempt_txn(w, 2, 1), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_ok(attempt_txn(w, 2, 0));
    assert_false(stele_producers_may_be_evicted(stele_log_producers(w->log), 2));
}

static void a_corrupt_header_hides_no_first_attempt(void **state)
{
    struct log_world *w = begin(state);
    struct stele_appended appended;
    world_append(w, 2, 0);
    assert_int_equal(put(w, 7, 0), FIRST_ATTEMPT);
    world_append(w, 1, 0);
    evict_all(w);
    world_flip(w, world_file(0, ".log"), world_pos(w, 1, 0) + STELE_BATCH_POS_MAGIC);
    assert_int_equal(attempt(w, 7, 0, &appended), STELE_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(stele_log_damage_offset(w->log), 1);
    assert_int_equal(put(w, 7, 0), 2);
}

/* In a segment for each byte of the fields, the batch before the first attempt claims other offsets. */
static void a_corrupt_offset_hides_no_first_attempt(void **state)
{
    static const struct {
        int64_t pos, bytes;
    } fields[] = {{0, 8}, {STELE_BATCH_POS_ATTRIBUTES + 2, 4}}; /* the base offset and the last offset delta */
    struct log_world *w = begin(state);
    struct stele_appended appended;
    int64_t producer_id = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(fields); i++) {
        for (int64_t pos = fields[i].pos; pos < fields[i].pos + fields[i].bytes; pos++) {
            const int64_t base_offset = stele_log_end_offset(w->log);
            world_append(w, 1, 0);
            assert_int_equal(put(w, ++producer_id, 0), FIRST_ATTEMPT);
            world_append(w, 1, 0);
            evict_all(w);
            world_flip(w, world_file(base_offset, ".log"), pos);
            assert_int_equal(attempt(w, producer_id, 0, &appended), STELE_OPERATION_NOT_ATTEMPTED);
            assert_int_equal(put(w, producer_id, 0), base_offset + 1);
            assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
        }
    }
}

static void a_corrupt_producer_id_hides_no_first_attempt(void **state)
{
    struct log_world *w = begin(state);
    const struct stele_batch_options options = world_options(7, 0, 0);
    assert_ok(world_put(w, world_build(w, &options, 0), STELE_ORIGIN_CLIENT, 0));
    evict_all(w);
    world_flip(w, world_file(0, ".log"), STELE_BATCH_POS_PRODUCER_ID + 7);
    assert_int_equal(world_put(w, world_build(w, &options, 0), STELE_ORIGIN_CLIENT, 0), STELE_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(stele_log_damage_offset(w->log), 0);
}

/* There are more producers than spans, so 1 and 3 share one. */
static void a_long_search_goes_on_with_each_attempt(void **state)
{
    struct log_world *w = begin(state);
    struct stele_appended appended;
    assert_int_equal(put(w, 1, 0), FIRST_ATTEMPT);
    world_append(w, LONG_GAP, 0);
    assert_int_equal(put(w, 3, 0), FIRST_ATTEMPT);
    for (int64_t i = 1; i <= STELE_EVICTED_SPANS_MAX - 1; i++)
        assert_int_equal(put(w, i << 40, 0), FIRST_ATTEMPT);
    evict_all(w);
    assert_int_equal(put(w, 4, 0), FIRST_ATTEMPT);
    assert_int_equal(attempt(w, 1, 0, &appended), STELE_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(attempt(w, 2, 0, &appended), STELE_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(put(w, 1, 0), 0);

    /* The batch arrives from another leader while its search is suspended. */
    const int64_t offset = stele_log_end_offset(w->log);
    const struct stele_batch_options options = world_options(2, 0, 0);
    struct stele_buf *batch = world_build(w, &options, offset);
    stele_batch_stamp(batch->bytes, offset, 0);
    assert_ok(world_put(w, batch, STELE_ORIGIN_REPLICATION, 0));
    evict_all(w);
    assert_int_equal(put(w, 2, 0), offset);
}

static void evicted_producers_are_remembered_for_five_minutes(void **state)
{
    struct log_world *w = begin(state);
    for (int64_t id = 0; id < 20; id++) {
        assert_int_equal(put(w, id, 0), FIRST_ATTEMPT);
        evict_all(w);
        if (id >= 5)
            assert_int_equal(put(w, id - 5, 0), id - 5);
        w->test.mono_us += (STELE_RETRY_WINDOW_MS / 5 - 1) * INT64_C(1000);
    }
    assert_false(stele_producers_may_be_evicted(stele_log_producers(w->log), 0));
    for (int i = 0; i < 2; i++) {
        w->test.mono_us += STELE_RETRY_WINDOW_MS * INT64_C(1000);
        assert_int_equal(stele_log_expire_producers(w->log, 0), 0);
    }
    assert_int_equal(stele_producers_evicted_from(stele_log_producers(w->log)), INT64_MAX);
}

static void test_old_timestamps_do_not_end_the_retry_window(void **state)
{
    struct log_world *w = begin(state);
    assert_int_equal(put(w, 7, 0), FIRST_ATTEMPT);
    w->test.mono_us += STELE_RETRY_WINDOW_MS * INT64_C(1000);
    assert_int_equal(stele_log_expire_producers(w->log, INT64_MAX), 0); /* the batch is not committed yet */
    stele_log_set_high_watermark(w->log, 1);
    w->test.mono_us += (STELE_RETRY_WINDOW_MS - 1) * INT64_C(1000);
    assert_int_equal(stele_log_expire_producers(w->log, INT64_MAX), 0);
    assert_int_equal(put(w, 7, 0), 0);
    world_stop(w);
    world_open(w);
    join(w);
    stele_log_set_high_watermark(w->log, 1);
    assert_int_equal(stele_log_expire_producers(w->log, INT64_MAX), 0);
    assert_int_equal(put(w, 7, 0), 0);
    w->test.mono_us += STELE_RETRY_WINDOW_MS * INT64_C(1000);
    assert_int_equal(stele_log_expire_producers(w->log, INT64_MAX), 1);
}

static void a_promotion_forgets_the_evicted_producers_too(void **state)
{
    struct log_world *w = begin(state);
    assert_int_equal(put(w, 1, 0), FIRST_ATTEMPT);
    assert_int_equal(put(w, 2, 0), FIRST_ATTEMPT);
    assert_int_equal(put(w, 1, 1), FIRST_ATTEMPT);
    assert_int_equal(put(w, 5, 0), FIRST_ATTEMPT);
    evict_all(w);
    leader_epoch = STELE_PROMOTION_EPOCH_GAP;
    assert_ok(stele_log_begin_epoch(w->log, leader_epoch, 4));
    assert_int_equal(put(w, 5, 0), FIRST_ATTEMPT);
    assert_int_equal(put(w, 1, 0), FIRST_ATTEMPT);
    assert_int_equal(put(w, 3, 0), FIRST_ATTEMPT);
    for (int64_t i = 1; i <= STELE_EVICTED_SPANS_MAX - 1; i++)
        assert_int_equal(put(w, i << 40, 0), FIRST_ATTEMPT);
    evict_all(w);
    assert_true(stele_producers_may_be_evicted(stele_log_producers(w->log), 2));
    assert_int_equal(put(w, 2, 0), FIRST_ATTEMPT); /* all of these are in one index interval */
    assert_int_equal(put(w, 1, 0), 5);
    assert_int_equal(put(w, 1, 1), FIRST_ATTEMPT);
}

/* The log cannot tell whether a promotion lies just below its first batch. A tiered one must then read the bucket. */
static void test_forgotten_producers_are_noted_long_after_a_promotion(void **state)
{
    enum { STOPS, CRASHES, TRUNCATES, RESTARTS, WAYS };
    struct log_world *w = begin(state);
    leader_epoch = STELE_PROMOTION_EPOCH_GAP;
    for (int way = 0; way < WAYS; way++) {
        const int64_t id = 10 + way;
        assert_int_equal(put(w, id, 0), FIRST_ATTEMPT);
        const int64_t start = stele_log_end_offset(w->log) + (way == RESTARTS);
        assert_ok(way == RESTARTS ? stele_log_restart_at(w->log, start) : stele_log_roll(w->log, STELE_REASON_TIME));
        stele_log_set_high_watermark(w->log, start);
        assert_ok(stele_log_set_start_offset(w->log, start));
        w->open.log_start_offset = start;
        if (way == STOPS) {
            world_stop(w);
            world_open(w);
            join(w);
        }
        leader_epoch += way == RESTARTS ? STELE_PROMOTION_EPOCH_GAP : 0; /* it had stopped following before one */
        assert_int_equal(put(w, id, 1), FIRST_ATTEMPT);
        if (way == CRASHES) {
            assert_ok(stele_log_flush(w->log));
            world_reopen(w, start, start + 1);
            join(w);
        } else if (way == TRUNCATES) {
            assert_int_equal(put(w, id, 2), FIRST_ATTEMPT);
            assert_ok(stele_log_truncate(w->log, start + 1));
        }
        const struct stele_producers *producers = stele_log_producers(w->log);
        int64_t below = 0;
        assert_int_equal(stele_producers_applied_from(producers), start);
        assert_true(stele_producers_forgotten(producers, &(struct stele_batch_header){.producer_id = id}, &below) > 0);
        assert_int_equal(below, start);
    }
}

static void compaction_keeps_a_first_batch_that_may_be_retried(void **state)
{
    struct clean_world *c = *state;
    stele_producer_pool_init(&pool, &c->w.test.env);
    clean_write(c, "x 1:a a |");
    join(&c->w);
    stele_producer_pool_evict(&pool);
    assert_ok(clean_run(c));
    clean_expect(c, "0x [1] 2a");
    world_drop(&c->w);
}

static void spans_cover_every_producer_also_without_memory(void **state)
{
    enum { PRODUCERS = 2000 };
    (void)state;
    for (int has_memory = 0; has_memory < 2; has_memory++) {
        struct stele_test_mem test;
        struct stele_evicted evicted = {.count = 0};
        stele_test_mem_init(&test);
        stele_test_mem_fail(&test, !has_memory, true);
        for (int64_t i = 0; i < PRODUCERS; i++) {
            const int64_t id = i * 7919 % 1009;
            stele_evicted_add(&evicted, &test.mem, (struct stele_evicted_span){id, id, i, i});
        }
        assert_int_equal(evicted.count, has_memory ? STELE_EVICTED_SPANS_MAX : 1);
        for (int64_t i = 0; i < PRODUCERS; i++) {
            const struct stele_evicted_span *span = stele_evicted_find(&evicted, i * 7919 % 1009);
            assert_non_null(span);
            assert_in_range(i, span->first_offset, span->last_offset);
        }
        stele_evicted_clear(&evicted, &test.mem);
        stele_test_mem_check_empty(&test);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up, world_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(retries_are_found_however_the_log_came_by_its_state),
        TEST(sequences_and_epochs_are_checked_against_the_log),
        TEST(test_a_marker_does_not_hide_an_evicted_producers_batches),
        TEST(test_a_producer_with_only_a_marker_begins_at_sequence_zero),
        TEST(a_corrupt_header_hides_no_first_attempt),
        TEST(a_corrupt_offset_hides_no_first_attempt),
        TEST(a_corrupt_producer_id_hides_no_first_attempt),
        TEST(a_long_search_goes_on_with_each_attempt),
        TEST(evicted_producers_are_remembered_for_five_minutes),
        TEST(test_old_timestamps_do_not_end_the_retry_window),
        TEST(a_promotion_forgets_the_evicted_producers_too),
        TEST(test_forgotten_producers_are_noted_long_after_a_promotion),
        cmocka_unit_test_setup_teardown(compaction_keeps_a_first_batch_that_may_be_retried, clean_set_up,
                                        clean_tear_down),
        cmocka_unit_test(spans_cover_every_producer_also_without_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
