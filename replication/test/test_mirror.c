/* The machine of replication/mirror.h. */
#include "base/test/support.h"
#include "replication/mirror.h"

#include <stdlib.h>

enum { LOCAL_EPOCH = 50, HOUR_MS = 3600000 };

struct copying {
    struct stele_copy copy;
    struct stele_copy_log log;
    int64_t now_ms;
    int64_t source_start_offset, tombstone_horizon; /* of every response with no error */
    bool is_promoted_since;
};

/* Its epochs are 2 from offset 0, 4 from 40 and 6 from 70. */
static struct copying copying_to(int64_t end_offset)
{
    struct copying it = {.log = {.leader_epoch = LOCAL_EPOCH,
                                 .last_epoch = end_offset > 0 ? 6 : -1,
                                 .end_offset = end_offset,
                                 .batch_end_offset = end_offset,
                                 .delete_retention_ms = -1},
                         .now_ms = (int64_t)10 * HOUR_MS,
                         .tombstone_horizon = -1};
    stele_copy_init(&it.copy);
    return it;
}

static struct stele_epoch_end own_end(const struct copying *it, int32_t epoch)
{
    if (epoch >= 6)
        return (struct stele_epoch_end){6, it->log.end_offset};
    if (epoch >= 2)
        return epoch >= 4 ? (struct stele_epoch_end){4, 70} : (struct stele_epoch_end){2, 40};
    return (struct stele_epoch_end){epoch, epoch >= 0 ? 0 : -1};
}

static struct stele_copy_update respond(struct copying *it, struct stele_copy_response response,
                                        const struct stele_copy_batch *batches, size_t count)
{
    const struct stele_copy_ticket ticket = stele_copy_ticket(&it->copy, &it->log);
    response.now_ms = it->now_ms;
    response.tombstone_horizon = it->tombstone_horizon;
    response.is_promoted_since = it->is_promoted_since;
    if (!response.is_out_of_range)
        response.start_offset = it->source_start_offset;
    response.records = stele_copy_records_begin(&ticket);
    for (size_t i = 0; i < count && stele_copy_takes(&ticket, &it->log, &batches[i], &response.records);)
        i++;
    response.own_end = own_end(it, stele_copy_parting_epoch(&ticket, &response));
    const struct stele_copy_update update = stele_copy_step(&it->copy, &it->log, &response);
    if (update.action == STELE_COPY_APPEND) {
        it->log.end_offset = it->log.batch_end_offset = response.records.end_offset;
        it->log.last_epoch = response.records.last_epoch;
        stele_copy_heard(&it->copy, it->log.end_offset, response.high_watermark, it->now_ms);
    } else if (update.action == STELE_COPY_STORE_GAPS) {
        it->log.gaps_below = update.offset;
    } else if (update.action == STELE_COPY_RESTART) {
        it->log.start_offset = it->log.end_offset = it->log.batch_end_offset = update.offset;
    }
    return update;
}

#define GIVE(it, watermark, ...)                                                                                       \
    respond((it), (struct stele_copy_response){.high_watermark = (watermark), .diverging = {-1, -1}},                  \
            (const struct stele_copy_batch[]){__VA_ARGS__},                                                            \
            sizeof((const struct stele_copy_batch[]){__VA_ARGS__}) / sizeof(struct stele_copy_batch))

static struct stele_copy_update give_nothing(struct copying *it, int64_t high_watermark)
{
    return respond(it, (struct stele_copy_response){.high_watermark = high_watermark, .diverging = {-1, -1}}, NULL, 0);
}

static struct stele_copy_update diverge_at(struct copying *it, int32_t epoch, int64_t end_offset)
{
    return respond(it, (struct stele_copy_response){.high_watermark = 200, .diverging = {epoch, end_offset}}, NULL, 0);
}

static struct stele_copy_update out_of_range(struct copying *it, int64_t start_offset)
{
    const struct stele_copy_response response = {
        .is_out_of_range = true, .start_offset = start_offset, .diverging = {-1, -1}};
    return respond(it, response, NULL, 0);
}

static void assert_update(struct stele_copy_update update, enum stele_copy_action action, int64_t offset)
{
    assert_int_equal(update.action, action);
    assert_int_equal(update.offset, offset);
}

static void assert_asks(const struct copying *it, int64_t offset, int32_t epoch)
{
    assert_int_equal(stele_copy_ticket(&it->copy, &it->log).fetch_offset, offset);
    assert_int_equal(stele_copy_ticket(&it->copy, &it->log).last_fetched_epoch, epoch);
}

static void test_batches_wait_for_a_higher_local_epoch(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    assert_asks(&it, 100, 6);
    assert_update(GIVE(&it, 120, {100, 110, 7, 10}, {110, 120, LOCAL_EPOCH, 10}), STELE_COPY_APPEND, 0);
    assert_asks(&it, 110, 7);
    assert_update(GIVE(&it, 120, {110, 120, LOCAL_EPOCH, 10}), STELE_COPY_RAISE_EPOCH, 0);
    it.log.leader_epoch++;
    assert_update(GIVE(&it, 120, {110, 120, LOCAL_EPOCH, 10}), STELE_COPY_APPEND, 0);
}

static void test_a_low_high_watermark_is_no_divergence(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    for (int i = 0; i <= STELE_COPY_STRIKES; i++)
        assert_update(give_nothing(&it, 90), STELE_COPY_FETCH, 0);
    assert_int_equal(it.copy.stop, STELE_COPY_RUNS);
    assert_asks(&it, 100, 6);
}

static void test_one_write_covers_the_compacted_range(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    assert_update(GIVE(&it, 900, {100, 110, 6, 3}), STELE_COPY_STORE_GAPS, 900);
    assert_update(GIVE(&it, 900, {100, 110, 6, 3}), STELE_COPY_APPEND, 0);
    assert_update(GIVE(&it, 950, {300, 310, 6, 0}, {800, 960, 6, 160}), STELE_COPY_APPEND, 0);
    assert_update(GIVE(&it, 1000, {970, 980, 6, 10}), STELE_COPY_STORE_GAPS, 1000);
}

static void test_a_new_copy_begins_where_the_source_does(void **state)
{
    (void)state;
    struct copying it = copying_to(0);
    const struct stele_copy_update found = out_of_range(&it, 505);
    assert_int_equal(found.skipped_to - found.skipped_from, 0);
    assert_asks(&it, 505, -1);
    assert_update(GIVE(&it, 600, {500, 510, 3, 10}), STELE_COPY_RESTART, 500);
    assert_asks(&it, 505, -1);
    assert_update(GIVE(&it, 600, {500, 510, 3, 10}), STELE_COPY_APPEND, 0);
    assert_int_equal(it.copy.start_to_raise, 505);

    /* Consumers may have committed offsets in a gap at the source's start. */
    it = copying_to(0);
    (void)out_of_range(&it, 505);
    assert_update(GIVE(&it, 900, {700, 710, 3, 10}), STELE_COPY_RESTART, 505);
    assert_update(GIVE(&it, 900, {700, 710, 3, 10}), STELE_COPY_STORE_GAPS, 900);

    it = copying_to(0);
    (void)out_of_range(&it, 505);
    assert_update(give_nothing(&it, 505), STELE_COPY_RESTART, 505);
}

static void test_the_log_restarts_when_the_source_deletes_ahead(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    (void)out_of_range(&it, 105); /* inside the next batch, so nothing is missing */
    assert_update(GIVE(&it, 900, {100, 110, 6, 10}), STELE_COPY_APPEND, 0);
    assert_int_equal(it.copy.start_to_raise, 105);

    it = copying_to(100);
    const struct stele_copy_update found = out_of_range(&it, 155);
    assert_int_equal(found.skipped_to - found.skipped_from, 55);
    assert_update(GIVE(&it, 900, {150, 160, 6, 10}), STELE_COPY_RESTART, 150);
    assert_update(GIVE(&it, 900, {150, 160, 6, 10}), STELE_COPY_APPEND, 0);
    assert_int_equal(it.copy.start_to_raise, 155);
    (void)out_of_range(&it, 900);
    assert_update(give_nothing(&it, 900), STELE_COPY_RESTART, 900);
    assert_int_equal(it.copy.skipped_records, 55 + 740);

    it = copying_to(100);
    it.is_promoted_since = true;
    assert_update(out_of_range(&it, 155), STELE_COPY_STOP, 0);
    assert_true(it.copy.stop == STELE_COPY_DIVERGED && it.copy.diverged_offset == 0);
}

static void test_the_start_follows_a_source_that_agrees(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    it.source_start_offset = 40;
    (void)give_nothing(&it, 100);
    assert_int_equal(it.copy.start_to_raise, 40);
    it.source_start_offset = 115; /* it rose during the fetch */
    (void)GIVE(&it, 120, {100, 110, 6, 10});
    assert_int_equal(it.copy.start_to_raise, 110);

    it = copying_to(100);
    it.source_start_offset = 95;
    assert_update(diverge_at(&it, 6, 90), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.start_to_raise, 0);

    it = copying_to(100); /* on a full disk */
    stele_copy_follow_start(&it.copy, &it.log, &(struct stele_copy_response){.start_offset = 95, .diverging = {6, 90}});
    assert_int_equal(it.copy.start_to_raise, 0);
    stele_copy_follow_start(&it.copy, &it.log,
                            &(struct stele_copy_response){.is_out_of_range = true, .start_offset = 500});
    assert_int_equal(it.copy.start_to_raise, 100);
}

/* It has the first batch of 900 offsets, and delete.retention.ms has passed since. */
static struct copying slow_first_copy(int64_t tombstone_horizon)
{
    struct copying it = copying_to(0);
    it.log.delete_retention_ms = 100;
    it.log.gaps_below = 1000;
    it.tombstone_horizon = tombstone_horizon;
    assert_update(GIVE(&it, 900, {0, 10, 6, 9}), STELE_COPY_APPEND, 0);
    it.now_ms += HOUR_MS;
    return it;
}

static void test_the_source_vouches_for_a_slow_first_copy(void **state)
{
    (void)state;
    struct copying it = slow_first_copy(-1);
    assert_update(GIVE(&it, 900, {20, 30, 6, 9}), STELE_COPY_APPEND, 0);
    assert_update(GIVE(&it, 901, {40, 50, 6, 9}), STELE_COPY_STOP, 0);

    it = slow_first_copy(300);
    assert_update(GIVE(&it, 950, {400, 410, 6, 9}), STELE_COPY_APPEND, 0);
    it.tombstone_horizon = 410;
    assert_update(GIVE(&it, 950, {420, 430, 6, 9}), STELE_COPY_APPEND, 0);
    it.tombstone_horizon = 431;
    assert_update(GIVE(&it, 900, {440, 450, 6, 9}), STELE_COPY_STOP, 0);
}

static void test_the_source_vouches_for_a_fail_back(void **state)
{
    (void)state;
    for (int64_t horizon = 99; horizon <= 101; horizon++) {
        struct copying it = copying_to(100);
        it.log.delete_retention_ms = HOUR_MS;
        it.log.gaps_below = 900;
        it.is_promoted_since = true;
        it.tombstone_horizon = horizon == 99 ? -1 : horizon;
        (void)stele_copy_vouched(&it.copy, 0, false); /* by an earlier promotion */
        assert_update(GIVE(&it, 900, {110, 120, 7, 10}), horizon == 100 ? STELE_COPY_APPEND : STELE_COPY_STOP, 0);
    }
}

static void test_a_batch_without_an_epoch_continues_the_last(void **state)
{
    (void)state;
    for (int64_t end_offset = 0; end_offset <= 100; end_offset += 100) {
        const struct copying it = copying_to(end_offset);
        const struct stele_copy_ticket ticket = stele_copy_ticket(&it.copy, &it.log);
        struct stele_copy_records records = stele_copy_records_begin(&ticket);
        assert_int_equal(stele_copy_missing_epoch(&ticket, &it.log, &records), end_offset > 0 ? 6 : 0);
        assert_true(stele_copy_takes(&ticket, &it.log, &(struct stele_copy_batch){100, 110, 8, 10}, &records));
        assert_int_equal(stele_copy_missing_epoch(&ticket, &it.log, &records), 8);
    }
}

static void test_divergence_is_found_without_truncating(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    assert_update(diverge_at(&it, 6, 90), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.diverged_offset, 90);

    /* The source has epochs 5 and 3 in place of 6 and 4, and its epoch 2 ends earlier. */
    it = copying_to(100);
    assert_update(diverge_at(&it, 5, 95), STELE_COPY_FETCH, 0);
    assert_asks(&it, 70, 4);
    assert_update(diverge_at(&it, 3, 60), STELE_COPY_FETCH, 0);
    assert_asks(&it, 40, 2);
    assert_update(diverge_at(&it, 2, 30), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.stop, STELE_COPY_DIVERGED);
    assert_int_equal(it.copy.diverged_offset, 30);

    /* It stays stopped when the source deletes the evidence, and goes on if the source agrees after all. */
    assert_update(out_of_range(&it, 500), STELE_COPY_STOP, 0);
    assert_asks(&it, 100, 6);
    assert_update(GIVE(&it, 110, {100, 110, 6, 10}), STELE_COPY_APPEND, 0);
    assert_int_equal(it.copy.stop, STELE_COPY_RUNS);
}

static void test_divergence_that_the_source_cannot_name(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    for (int i = 1; i < STELE_COPY_STRIKES; i++)
        assert_update(out_of_range(&it, 0), STELE_COPY_RETRY, 0);
    assert_update(out_of_range(&it, 0), STELE_COPY_FETCH, 0);
    assert_asks(&it, 70, 4);
    assert_update(give_nothing(&it, 70), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.diverged_offset, 70);

    it = copying_to(100);
    assert_update(GIVE(&it, 200, {95, 105, 6, 10}), STELE_COPY_FETCH, 0);
    assert_update(GIVE(&it, 200, {70, 80, 4, 10}), STELE_COPY_STOP, 0);
    assert_int_equal(it.log.end_offset, 100);
}

static void test_a_log_cleaned_past_the_divergence_is_given_up_whole(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    it.log.start_offset = 10;
    it.log.gaps_below = 95;
    assert_update(diverge_at(&it, 6, 90), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.diverged_offset, 10);
}

static void test_a_log_cleaned_with_a_marker_that_goes_is_given_up_whole(void **state)
{
    struct stele_log_view log = {.start_offset = 10, .end_offset = 100, .marks.gaps_below = 80};
    (void)state;
    assert_int_equal(stele_copy_next_truncation(&log, 90), 90);
    log.end_offset = 90;
    log.open_count = 10; /* it begins where the cleaner has stopped */
    assert_int_equal(stele_copy_next_truncation(&log, 90), 90);
    log.open_count = 11;
    assert_int_equal(stele_copy_next_truncation(&log, 90), 10);
}

static void test_gaps_stop_a_copy_that_was_behind_for_too_long(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    it.log.delete_retention_ms = HOUR_MS;
    it.log.gaps_below = 900;
    assert_false(stele_copy_vouched(&it.copy, it.now_ms - HOUR_MS, false));
    assert_update(GIVE(&it, 900, {110, 120, 6, 10}), STELE_COPY_APPEND, 0);
    it.now_ms++;
    assert_update(GIVE(&it, 900, {120, 130, 6, 10}), STELE_COPY_APPEND, 0);
    assert_update(GIVE(&it, 900, {130, 140, 6, 9}), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.stop, STELE_COPY_TOMBSTONES_MISSED);
    assert_update(give_nothing(&it, 900), STELE_COPY_FETCH, 0);
    assert_false(stele_copy_vouched(&it.copy, it.now_ms - HOUR_MS - 1, true)); /* a late renewal is no consent */
    assert_int_equal(it.copy.stop, STELE_COPY_TOMBSTONES_MISSED);
    assert_true(stele_copy_vouched(&it.copy, it.now_ms, true));
    it.now_ms += (int64_t)2 * HOUR_MS;
    assert_update(GIVE(&it, 950, {130, 140, 6, 9}, {890, 900, 6, 1}), STELE_COPY_APPEND, 0);
    assert_update(GIVE(&it, 950, {910, 920, 6, 10}), STELE_COPY_STOP, 0);
}

static void test_a_steady_lag_is_measured_by_marks(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    const int64_t first_ms = it.now_ms;
    (void)GIVE(&it, 120, {100, 110, 6, 10});
    assert_true(it.copy.caught_up_ms == INT64_MIN);
    it.now_ms += 100;
    (void)GIVE(&it, 130, {110, 120, 6, 10});
    assert_int_equal(it.copy.caught_up_ms, first_ms);
}

static void test_bad_batches_stop_the_copy_after_retries(void **state)
{
    (void)state;
    struct copying it = copying_to(100);
    assert_update(GIVE(&it, 200, {164, 174, 6, 10}, {110, 120, 6, 10}), STELE_COPY_RETRY, 0);
    assert_update(GIVE(&it, 200, {100, 110, 6, 11}), STELE_COPY_RETRY, 0);
    assert_update(GIVE(&it, 200, {100, 110, -2, 10}), STELE_COPY_STOP, 0);
    assert_int_equal(it.copy.stop, STELE_COPY_BAD_BATCH);
    assert_int_equal(it.log.end_offset, 100);
}

static void test_a_truncation_waits_for_the_isr(void **state)
{
    (void)state;
    struct stele_leader leader = {.node_id = 1,
                                  .log.end_offset = 90,
                                  .replicas = {{1, 2, 3}, 3},
                                  .isr = {{1, 2}, 2},
                                  .followers[1].end_offset = 100};
    assert_false(stele_copy_has_isr_truncated(&leader)); /* that is what it had in the epoch before */
    leader.followers[1] = (struct stele_leader_replica){.has_fetched = true, .end_offset = 0};
    assert_false(stele_copy_has_isr_truncated(&leader)); /* it refills */
    leader.followers[1].end_offset = 90;
    assert_true(stele_copy_has_isr_truncated(&leader));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_batches_wait_for_a_higher_local_epoch),
        cmocka_unit_test(test_a_low_high_watermark_is_no_divergence),
        cmocka_unit_test(test_one_write_covers_the_compacted_range),
        cmocka_unit_test(test_a_new_copy_begins_where_the_source_does),
        cmocka_unit_test(test_the_log_restarts_when_the_source_deletes_ahead),
        cmocka_unit_test(test_the_start_follows_a_source_that_agrees),
        cmocka_unit_test(test_the_source_vouches_for_a_slow_first_copy),
        cmocka_unit_test(test_the_source_vouches_for_a_fail_back),
        cmocka_unit_test(test_a_batch_without_an_epoch_continues_the_last),
        cmocka_unit_test(test_divergence_is_found_without_truncating),
        cmocka_unit_test(test_divergence_that_the_source_cannot_name),
        cmocka_unit_test(test_a_log_cleaned_past_the_divergence_is_given_up_whole),
        cmocka_unit_test(test_a_log_cleaned_with_a_marker_that_goes_is_given_up_whole),
        cmocka_unit_test(test_gaps_stop_a_copy_that_was_behind_for_too_long),
        cmocka_unit_test(test_a_truncation_waits_for_the_isr),
        cmocka_unit_test(test_a_steady_lag_is_measured_by_marks),
        cmocka_unit_test(test_bad_batches_stop_the_copy_after_retries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
