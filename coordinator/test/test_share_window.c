/* The window of a share group: each rule by an example, and the guarantee against a model under random events. */
#include "base/test/support.h"
#include "coordinator/share/window.h"

#include <stdlib.h>
#include <string.h>

enum { A = 1, B = 2, LOCK_MS = 1000, RANGES = 64 };

static struct stele_test_mem memory;
static struct stele_share_window window;
static struct stele_acquired_records ranges[RANGES];
static struct stele_share_take take;

static int begin(void **state)
{
    (void)state;
    stele_test_mem_init(&memory);
    window = (struct stele_share_window){.mem = &memory.mem, .rules = {100, 5, true, false, false, false}};
    assert_ok(stele_share_window_load(&window, 0, NULL, 0));
    return 0;
}

static int end(void **state)
{
    (void)state;
    stele_share_window_check(&window);
    stele_share_window_clear(&window);
    stele_test_mem_check_empty(&memory);
    return 0;
}

static void begin_take(uint32_t holder, int32_t records, bool is_limit, int64_t now_ms)
{
    take = (struct stele_share_take){.holder = holder,
                                     .deadline_ms = now_ms + LOCK_MS,
                                     .records_left = records,
                                     .is_record_limit = is_limit,
                                     .ranges = ranges,
                                     .range_capacity = RANGES};
}

static int32_t acquire(uint32_t holder, int32_t records, int64_t first, int64_t last)
{
    begin_take(holder, records, true, 0);
    return stele_share_window_acquire(&window, &take, first, last, 7);
}

static enum stele_err ack(uint32_t holder, int64_t first, int64_t last, uint8_t type)
{
    const char *message = NULL;
    return stele_share_window_acknowledge(&window, holder, &(struct stele_share_ack){first, last, &type, 1, 0}, 1,
                                          LOCK_MS, LOCK_MS, &message);
}

static void reload(void)
{
    uint8_t *bytes = malloc(stele_share_window_bytes_max(&window));
    const size_t count = stele_share_window_store(&window, bytes);
    assert_ok(stele_share_window_load(&window, window.start_offset, bytes, count));
    free(bytes);
}

static void assert_range(size_t at, int64_t first, int64_t last, int32_t count)
{
    assert_true(at < take.range_count);
    assert_int_equal(ranges[at].first_offset, first);
    assert_int_equal(ranges[at].last_offset, last);
    assert_int_equal(ranges[at].delivery_count, count);
}

static void test_a_record_has_one_holder(void **state)
{
    (void)state;
    assert_int_equal(acquire(A, 4, 0, 9), 4);
    assert_int_equal(acquire(B, 100, 0, 9), 6);
    assert_range(0, 4, 9, 1);
    assert_int_equal(ack(B, 3, 4, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_ok(ack(B, 4, 9, STELE_SHARE_ACCEPT));
    assert_int_equal(window.start_offset, 0);
    assert_ok(ack(A, 0, 3, STELE_SHARE_ACCEPT));
    assert_int_equal(window.start_offset, 10);
    assert_int_equal(ack(A, 0, 3, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(acquire(A, 100, 0, 9), 0);
}

static void test_a_batch_is_taken_to_its_end_or_to_the_limit_of_the_window(void **state)
{
    (void)state;
    begin_take(A, 3, false, 0);
    assert_int_equal(stele_share_window_acquire(&window, &take, 0, 9, 0), 10);
    assert_int_equal(stele_share_window_acquire(&window, &take, 10, 19, 0), 0);
    assert_int_equal(acquire(B, 1000, 10, 499), 90);
    assert_int_equal(stele_share_window_next(&window), -1);
    assert_true(stele_share_window_progress(&window).is_full);
    assert_ok(ack(A, 0, 9, STELE_SHARE_ACCEPT));
    assert_int_equal(stele_share_window_next(&window), 100);
}

static void test_malformed_acknowledgements_change_nothing(void **state)
{
    static const uint8_t types[] = {1, 1, 5};
    const struct stele_share_ack bad[][2] = {
        {{0, 0, types, 1, 0}, {0, 1, types, 1, 0}}, {{0, 0, types, 1, 0}, {3, 2, types, 1, 0}},
        {{0, 0, types, 1, 0}, {1, 3, types, 2, 0}}, {{0, 0, types, 1, 0}, {1, 3, types, 3, 0}},
        {{0, 0, types, 1, 0}, {1, 1, types, 0, 0}}, {{-1, INT64_MAX, types, 2, 0}, {1, 1, types, 1, 0}}};
    const char *message = NULL;
    (void)state;
    assert_int_equal(acquire(A, 4, 0, 3), 4);
    for (size_t i = 0; i < STELE_ARRAY_LEN(bad); i++)
        assert_int_equal(stele_share_window_acknowledge(&window, A, bad[i], 2, 0, 0, &message), STELE_INVALID_REQUEST);
    assert_int_equal(ack(A, 0, INT64_MAX, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(window.counts[STELE_SHARE_ACQUIRED], 4);
}

static void test_locks_expire_unless_they_are_renewed(void **state)
{
    (void)state;
    assert_int_equal(acquire(A, 2, 0, 1), 2);
    assert_ok(ack(A, 1, 1, STELE_SHARE_RENEW));
    stele_share_window_expire(&window, LOCK_MS - 1);
    assert_int_equal(window.counts[STELE_SHARE_ACQUIRED], 2);
    stele_share_window_expire(&window, LOCK_MS);
    assert_int_equal(ack(A, 0, 0, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(window.deadline_ms, 2 * LOCK_MS);
    window.rules.may_renew = false;
    assert_int_equal(ack(A, 1, 1, STELE_SHARE_RENEW), STELE_INVALID_RECORD_STATE);
    assert_int_equal(acquire(B, 2, 0, 1), 1);
    assert_range(0, 0, 0, 2);
}

static void test_retries_shrink_and_end_at_the_delivery_limit(void **state)
{
    static const int32_t sizes[] = {16, 16, 16, 8, 1};
    (void)state;
    for (int32_t i = 0; i < 5; i++) {
        assert_int_equal(acquire(A, 100, 0, 15), sizes[i]);
        assert_range(0, 0, sizes[i] - 1, i + 1);
        stele_share_window_release(&window, A);
    }
    assert_int_equal(window.start_offset, 1);
    assert_int_equal(window.failed_records, 1);
}

static void test_a_record_waits_for_its_dead_letter(void **state)
{
    (void)state;
    window.rules.has_dead_letters = true;
    window.rules.delivery_limit = 1;
    assert_int_equal(acquire(A, 2, 0, 1), 2);
    assert_ok(ack(A, 0, 0, STELE_SHARE_REJECT));
    assert_ok(ack(A, 1, 1, STELE_SHARE_RELEASE));
    reload();
    assert_int_equal(window.start_offset, 0);
    assert_int_equal(stele_share_window_cell(&window, 0)->state, STELE_SHARE_REJECTED);
    assert_int_equal(stele_share_window_cell(&window, 1)->state, STELE_SHARE_EXHAUSTED);
    assert_int_equal(acquire(B, 2, 0, 1), 0);
    stele_share_window_archive(&window, 1, true);
    stele_share_window_archive(&window, 0, true);
    reload();
    assert_int_equal(window.start_offset, 2);
    assert_int_equal(window.dead_letters, 2);
}

static void test_held_records_are_available_after_a_load(void **state)
{
    (void)state;
    assert_int_equal(acquire(A, 6, 0, 5), 6);
    assert_ok(ack(A, 1, 2, STELE_SHARE_ACCEPT));
    assert_ok(ack(A, 3, 3, STELE_SHARE_RELEASE));
    reload();
    assert_int_equal(window.last_epoch, 7);
    assert_int_equal(acquire(B, 6, 0, 5), 4);
    assert_range(0, 0, 0, 1);
    assert_range(1, 3, 3, 2);
    assert_range(2, 4, 5, 1);
}

static void test_gaps_and_truncation(void **state)
{
    (void)state;
    stele_share_window_skip(&window, 0, INT64_C(1) << 40, -1);
    const int64_t base = window.start_offset;
    assert_int_equal(base, INT64_C(1) << 40);
    assert_int_equal(acquire(A, 1, base, base), 1);
    stele_share_window_skip(&window, base, base + 100000, 9);
    assert_int_equal(window.end_offset, base + STELE_SHARE_NARROW_SPAN);
    assert_int_equal(window.last_epoch, -1);
    stele_share_window_truncate(&window, base + 10);
    assert_ok(ack(A, base, base, STELE_SHARE_ACCEPT));
    assert_int_equal(window.start_offset, base + 10);
    stele_share_window_truncate(&window, 5);
    assert_int_equal(stele_share_window_next(&window), 5);
}

static void test_a_paused_record_waits_while_the_others_go_on(void **state)
{
    static const uint8_t type = STELE_SHARE_RELEASE;
    const struct stele_share_ack release = {0, 1, &type, 1, 500};
    const char *message = NULL;
    (void)state;
    assert_int_equal(acquire(A, 2, 0, 9), 2);
    assert_ok(stele_share_window_acknowledge(&window, A, &release, 1, 100, LOCK_MS, &message));
    assert_int_equal(stele_share_window_progress(&window).retry_records, 2);
    assert_int_equal(acquire(B, 1, 0, 9), 1);
    assert_range(0, 2, 2, 1);
    assert_ok(ack(B, 2, 2, STELE_SHARE_ACCEPT));
    stele_share_window_expire(&window, 599);
    assert_int_equal(stele_share_window_next(&window), 3);
    stele_share_window_expire(&window, 600);
    assert_int_equal(acquire(A, 2, 0, 9), 2);
    assert_range(0, 0, 1, 2);
    assert_ok(stele_share_window_acknowledge(&window, A, &release, 1, 700, LOCK_MS, &message));
    stele_share_window_check(&window);
    reload();
    assert_int_equal(acquire(A, 1, 0, 9), 1);
    assert_range(0, 0, 0, 3);
}

static void test_deleted_records_are_counted_and_stored_from_level_8_on(void **state)
{
    (void)state;
    assert_int_equal(acquire(A, 3, 0, 9), 3);
    assert_ok(ack(A, 1, 1, STELE_SHARE_ACCEPT));
    assert_ok(ack(A, 2, 2, STELE_SHARE_RELEASE));
    stele_share_window_skip_deleted(&window, 50); /* offset 0 is still running */
    assert_true(window.deleted_records == 48 && window.events.has_lost);
    window.rules.stores_losses = true;
    window.lost_time_ms = 1234;
    reload();
    assert_true(window.deleted_records == 48 && window.lost_time_ms == 1234);
    window.rules.stores_losses = false;
    reload();
    assert_int_equal(window.deleted_records, 0);
}

static void test_an_empty_window_gives_way_at_the_budget(void **state)
{
    (void)state;
    assert_int_equal(acquire(A, 1, 0, 9), 1);
    assert_ok(ack(A, 0, 0, STELE_SHARE_ACCEPT));
    stele_budget_set(&memory.mem, STELE_BUDGET_SHARES, 3000, 0);
    stele_share_window_shrink(&window);
    assert_int_equal(stele_budget_used(&memory.mem, STELE_BUDGET_SHARES), 0);
    assert_int_equal(acquire(A, 9, 1, 9), 9);
}

static void test_the_window_grows_only_within_its_budget(void **state)
{
    (void)state;
    window.rules.locks_max = STELE_SHARE_LOCKS_MAX;
    stele_budget_set(&memory.mem, STELE_BUDGET_SHARES, 15000, 0);
    assert_int_equal(acquire(A, 5000, 0, 4999), 256); /* 512 would leave too little for sessions */
    assert_int_equal(stele_share_window_next(&window), -1);
    stele_budget_set(&memory.mem, STELE_BUDGET_SHARES, 0, 0);
    stele_test_mem_fail(&memory, 1, false);
    assert_int_equal(acquire(B, 5000, 0, 4999), 0);
    assert_int_equal(acquire(B, 5000, 0, 4999), 5000 - 256);
}

/* Delivers the offsets below `end` in batches of 50, and accepts all but the first of each thousand. */
static void work_until(int64_t end)
{
    for (int64_t at = window.end_offset; at < end && acquire(A, 50, at, at + 49) == 50; at += 50)
        assert_ok(ack(A, at + (at % 1000 == 0), at + 49, STELE_SHARE_ACCEPT));
}

static void test_only_unfinished_records_fill_a_window(void **state)
{
    uint8_t bytes[1000];
    (void)state;
    work_until(40000);
    assert_int_equal(window.end_offset, STELE_SHARE_NARROW_SPAN);
    assert_int_equal(stele_share_window_next(&window), -1);
    assert_true(stele_share_window_store(&window, bytes) > 0 && bytes[0] == 0); /* release 0.7 reads it */
    window.rules.may_be_wide = true;
    work_until(40000);
    assert_int_equal(window.capacity, STELE_SHARE_FIRST_CAPACITY);
    assert_in_range(stele_share_window_store(&window, bytes), 1, 9 + 40 * 5);
    assert_int_equal(ack(A, 1000, 1001, STELE_SHARE_ACCEPT), STELE_INVALID_RECORD_STATE);
    reload();
    assert_int_equal(stele_share_window_progress(&window).finished_records, 40000 - 40);
    assert_int_equal(stele_share_window_next_open(&window, 1, 40000), 1000);
    assert_int_equal(acquire(B, 1000, 0, 49999), 100);
    assert_range(39, 39000, 39000, 1);
    assert_range(40, 40000, 40059, 1);
    assert_int_equal(stele_share_window_next(&window), -1);
}

static void test_the_stored_form_is_bounded(void **state)
{
    static const uint8_t too_many[] = {2, 0, 0, 0, 0, 0, 0, 0, 0, 0xa2, 0x9c, 0x01, 0}; /* 10,001 available */
    struct stele_share_progress progress;
    (void)state;
    assert_false(stele_share_stored_progress(0, too_many, sizeof(too_many), &progress));
    window.rules.may_be_wide = true;
    window.rules.locks_max = STELE_SHARE_LOCKS_MAX;
    while (acquire(A, 1, window.end_offset, window.end_offset) == 1)
        stele_share_window_skip(&window, window.end_offset, window.end_offset + 200000, 7);
    stele_share_window_skip(&window, window.end_offset, INT64_C(1) << 40, 7);
    assert_true(stele_share_window_bytes_max(&window) < 80 << 10);
    reload();
    assert_int_equal(window.cell_count, STELE_SHARE_LOCKS_MAX);
    assert_int_equal(window.end_offset, STELE_SHARE_WIDE_SPAN);
}

static void test_a_restored_wide_window_ends_with_the_log(void **state)
{
    static const int64_t ends[] = {-5, 0, 1, 2, 1000, 25500, 39999, 40000};
    uint8_t stored[1000], bytes[1000];
    (void)state;
    window.rules.may_be_wide = true;
    work_until(40000);
    const size_t count = stele_share_window_store(&window, stored);
    for (size_t i = 0; i < STELE_ARRAY_LEN(ends); i++) {
        memcpy(bytes, stored, count);
        assert_int_equal(stele_share_stored_reopen(bytes, count, ends[i]), ends[i] < 40000);
        assert_ok(stele_share_window_load(&window, 0, bytes, count));
        assert_int_equal(window.end_offset, stele_max_i64(ends[i], 0));
        assert_int_equal(window.cell_count, (ends[i] + 999) / 1000);
        assert_int_equal(window.last_epoch, ends[i] < 40000 ? -1 : 7);
    }
}

/* The model. Every seventh batch has no records. */

enum { RECORDS = 600, BATCH = 6, HOLDERS = 4 };

struct model_record {
    uint32_t holder; /* 0: none */
    int64_t deadline_ms;
    int32_t count;
    bool is_done;
};

static struct model_record model[RECORDS];

static bool is_gap(int64_t offset)
{
    return offset / BATCH % 7 == 3;
}

static void model_release(struct model_record *record)
{
    record->holder = 0;
    record->is_done = record->count >= window.rules.delivery_limit;
}

static void random_fetch(struct stele_prng *prng, uint32_t holder, int64_t now_ms)
{
    begin_take(holder, (int32_t)stele_prng_range(prng, 1, 30), stele_prng_chance(prng, 1, 2), now_ms);
    for (int64_t at = stele_share_window_next(&window); at >= 0 && at < RECORDS && at <= window.end_offset;) {
        const int64_t last = at / BATCH * BATCH + BATCH - 1;
        if (is_gap(at))
            stele_share_window_skip(&window, at, last + 1, 0);
        else
            (void)stele_share_window_acquire(&window, &take, at, last, 0);
        at = last + 1;
    }
    for (const struct stele_acquired_records *range = ranges; range < ranges + take.range_count; range++) {
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++) {
            struct model_record *record = &model[offset];
            assert_true(!is_gap(offset) && record->holder == 0 && !record->is_done);
            assert_int_equal(range->delivery_count, ++record->count);
            record->holder = holder;
            record->deadline_ms = take.deadline_ms;
        }
    }
}

static void random_ack(struct stele_prng *prng, uint32_t holder)
{
    const int64_t offset = stele_min_i64(window.start_offset + stele_prng_range(prng, 0, 20), RECORDS - 1);
    const uint8_t type = (uint8_t)stele_prng_range(prng, STELE_SHARE_ACCEPT, STELE_SHARE_REJECT);
    struct model_record *record = &model[offset];
    holder = record->holder != 0 && stele_prng_chance(prng, 7, 8) ? record->holder : holder;
    assert_int_equal(ack(holder, offset, offset, type),
                     record->holder == holder ? STELE_OK : STELE_INVALID_RECORD_STATE);
    if (record->holder != holder)
        return;
    model_release(record);
    record->is_done |= type != STELE_SHARE_RELEASE;
}

static void random_loss(struct stele_prng *prng, uint32_t holder, int64_t now_ms)
{
    const uint64_t kind = stele_prng_below(prng, 3);
    if (kind == 0)
        stele_share_window_release(&window, holder);
    else if (kind == 1)
        stele_share_window_expire(&window, now_ms);
    else
        reload();
    for (struct model_record *record = model; record < model + RECORDS; record++) {
        record->count -= kind == 2 && record->holder != 0;
        if (kind == 2)
            record->holder = 0;
        else if (record->holder != 0 && (kind == 0 ? record->holder == holder : record->deadline_ms <= now_ms))
            model_release(record);
    }
}

static void test_no_record_is_skipped_or_delivered_after_its_end(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct stele_prng prng;
        stele_prng_init(&prng, seed, 0);
        memset(model, 0, sizeof model);
        window.rules = (struct stele_share_rules){(int32_t)stele_prng_range(&prng, 5, 300),
                                                  (int32_t)stele_prng_range(&prng, 1, 10),
                                                  true,
                                                  false,
                                                  false,
                                                  false};
        assert_ok(stele_share_window_load(&window, 0, NULL, 0));
        for (int64_t now_ms = 0, checked = 0; window.start_offset < RECORDS; now_ms += 10) {
            const uint32_t holder = (uint32_t)stele_prng_range(&prng, 1, HOLDERS);
            const uint64_t event = stele_prng_below(&prng, 20);
            assert_true(now_ms < 10000000);
            if (event < 4)
                random_fetch(&prng, holder, now_ms);
            else if (event < 19)
                random_ack(&prng, holder);
            else
                random_loss(&prng, holder, now_ms);
            stele_share_window_check(&window);
            assert_true(window.cell_count <= window.rules.locks_max);
            for (; checked < window.start_offset; checked++)
                assert_true(model[checked].is_done || is_gap(checked));
        }
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_a_record_has_one_holder),
        TEST(test_a_batch_is_taken_to_its_end_or_to_the_limit_of_the_window),
        TEST(test_malformed_acknowledgements_change_nothing),
        TEST(test_locks_expire_unless_they_are_renewed),
        TEST(test_retries_shrink_and_end_at_the_delivery_limit),
        TEST(test_a_record_waits_for_its_dead_letter),
        TEST(test_held_records_are_available_after_a_load),
        TEST(test_gaps_and_truncation),
        TEST(test_a_paused_record_waits_while_the_others_go_on),
        TEST(test_deleted_records_are_counted_and_stored_from_level_8_on),
        TEST(test_an_empty_window_gives_way_at_the_budget),
        TEST(test_the_window_grows_only_within_its_budget),
        TEST(test_only_unfinished_records_fill_a_window),
        TEST(test_the_stored_form_is_bounded),
        TEST(test_a_restored_wide_window_ends_with_the_log),
        TEST(test_no_record_is_skipped_or_delivered_after_its_end),
    };
    return cmocka_run_group_tests_name("share_window", tests, NULL, NULL);
}
