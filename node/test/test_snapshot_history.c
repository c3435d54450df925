/* Which snapshots stay, and which claims are another writer's. */
#include "base/test/support.h"
#include "node/backup/snapshot_history.h"
#include "node/core/bucket_claim.h"

#include <stdlib.h>
#include <string.h>

enum { ROUND_MS = 30000, HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS, ENTRIES_MAX = 400 };

static struct stele_history_entry entries[ENTRIES_MAX];
static size_t count;
static struct stele_history_rule rule;

static int set_up(void **state)
{
    (void)state;
    count = 0;
    rule = (struct stele_history_rule){.has_history = true, .is_backed_up = true, .history_ms = DAY_MS};
    return 0;
}

/* A round at that time, whose snapshot has that number as its offset. */
static void run_round(int64_t time_ms, int64_t offset, bool follows_deletion)
{
    size_t kept = 0;
    assert_true(count < ENTRIES_MAX);
    entries[count++] = (struct stele_history_entry){.point = {.at.end_offset = offset,
                                                              .is_dated = true,
                                                              .follows_deletion = follows_deletion,
                                                              .generation = rule.generation,
                                                              .time_ms = time_ms},
                                                    .modified_ms = time_ms};
    rule.now_ms = rule.now_ms < 0 ? -1 : time_ms;
    rule.history_offset = stele_history_thin(&rule, entries, count);
    for (size_t i = 0; i < count; i++) {
        if (entries[i].is_kept)
            entries[kept++] = entries[i];
    }
    count = kept;
}

static bool has_offset(int64_t offset)
{
    for (size_t i = 0; i < count; i++) {
        if (entries[i].point.at.end_offset == offset)
            return true;
    }
    return false;
}

static void test_thinning_keeps_the_snapshot_before_a_deletion(void **state)
{
    enum { DELETED = 3001, ROUNDS = 5000 };
    (void)state;
    for (int64_t round = 2; round <= ROUNDS; round++)
        run_round(round * ROUND_MS, round, round == DELETED);
    assert_true(has_offset(DELETED - 1) && has_offset(DELETED) && !has_offset(DELETED - 2));
    assert_in_range(count, 128, 256);
    assert_in_range(rule.now_ms - entries[0].point.time_ms, DAY_MS, DAY_MS + DAY_MS / 8);
    assert_int_equal(rule.history_offset, entries[0].point.at.end_offset);
    for (size_t i = 1; i < count; i++) {
        const int64_t earlier_ms = entries[i - 1].point.time_ms;
        assert_in_range(entries[i].point.time_ms - earlier_ms, ROUND_MS, ROUND_MS + (rule.now_ms - earlier_ms) / 8);
    }
}

static void test_snapshots_from_a_time_without_a_history_are_deleted(void **state)
{
    (void)state;
    run_round(1000, 10, false);
    rule.history_offset = 0;
    run_round(2000, 20, false);
    assert_true(count == 1 && rule.history_offset == 20);
}

static void test_a_wrong_clock_expires_nothing_early(void **state)
{
    (void)state;
    run_round(10LL * DAY_MS, 10, false);
    run_round(1000, 20, false); /* the clock is far behind for one round */
    run_round(10LL * DAY_MS + HOUR_MS, 30, false);
    assert_true(count == 3 && rule.history_offset == 10);
    rule.now_ms = -1;
    run_round(20LL * DAY_MS, 40, false);
    assert_int_equal(count, 4);
}

static void test_nothing_is_swept_while_another_generation_stays(void **state)
{
    (void)state;
    run_round(1000, 500, false);
    rule.generation = 7;
    rule.history_offset = STELE_HISTORY_KEEPS_ALL;
    run_round(2000, 20, true);
    assert_true(count == 2 && rule.history_offset == STELE_HISTORY_KEEPS_ALL);
    run_round(2000 + DAY_MS, 30, false);
    assert_true(count == 2 && rule.history_offset == 20);
}

static void test_keys_sort_by_generation_and_then_by_offset(void **state)
{
    static const struct stele_backup_point points[] = {
        {.at = {900, 3}},
        {.at = {10, 1}, .is_dated = true, .time_ms = 5, .random = UINT32_MAX, .follows_deletion = true},
        {.at = {900, 1}, .is_dated = true, .time_ms = 4},
        {.at = {20, 1}, .is_dated = true, .generation = 2, .time_ms = STELE_BACKUP_TIME_MS_MAX}};
    char previous[STELE_BUCKET_KEY_BYTES] = "", key[STELE_BUCKET_KEY_BYTES];
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(points); i++) {
        struct stele_backup_point read = {.time_ms = -1};
        stele_backup_snapshot_key("home", &points[i], key);
        assert_true(strcmp(previous, key) < 0 && stele_backup_snapshot_key_parse("home", key, &read));
        assert_true(read.time_ms == points[i].time_ms && read.follows_deletion == points[i].follows_deletion);
        memcpy(previous, key, sizeof(key));
    }
}

static int64_t claim(int64_t number, int64_t random)
{
    return number << 32 | random;
}

static enum stele_writer_state judge(int64_t highest, int64_t second, int64_t notice)
{
    const struct stele_claim_listing listing = {.highest = {{.value = highest}, {.value = second}},
                                                .notice.value = notice};
    return stele_claim_judge(&listing, claim(9, 5), 4);
}

static void test_a_claim_is_foreign_unless_it_is_known_or_older(void **state)
{
    (void)state;
    assert_int_equal(judge(0, 0, 0), STELE_WRITER_SOLE);
    assert_int_equal(judge(claim(9, 5), claim(8, 6), claim(3, 1)), STELE_WRITER_SOLE);
    assert_int_equal(judge(claim(9, 5), claim(8, 6), claim(4, 1)), STELE_WRITER_CONTESTED);
    assert_int_equal(judge(claim(9, 5), claim(9, 4), 0), STELE_WRITER_STOPPED);
    assert_int_equal(judge(claim(9, 6), claim(9, 5), 0), STELE_WRITER_STOPPED);
    assert_int_equal(judge(claim(10, 0), 0, claim(4, 1)), STELE_WRITER_STOPPED);
}

static void test_a_claim_that_was_not_stored_keeps_its_number(void **state)
{
    const struct stele_backup_record record = {.claim = claim(9, 5), .claim_epoch = 2};
    const struct stele_claim_listing listing = {.first_count = 0};
    (void)state;
    assert_int_equal(stele_claim_decide(&record, &listing, 2, false, 1).claim, claim(9, 5));
    assert_int_equal(stele_claim_decide(&record, &listing, 2, true, 1).claim, claim(10, 1));
    assert_int_equal(stele_claim_decide(&record, &listing, 3, false, 1).claim, claim(10, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_thinning_keeps_the_snapshot_before_a_deletion, set_up),
        cmocka_unit_test_setup(test_snapshots_from_a_time_without_a_history_are_deleted, set_up),
        cmocka_unit_test_setup(test_a_wrong_clock_expires_nothing_early, set_up),
        cmocka_unit_test_setup(test_nothing_is_swept_while_another_generation_stays, set_up),
        cmocka_unit_test_setup(test_keys_sort_by_generation_and_then_by_offset, set_up),
        cmocka_unit_test_setup(test_a_claim_is_foreign_unless_it_is_known_or_older, set_up),
        cmocka_unit_test_setup(test_a_claim_that_was_not_stored_keeps_its_number, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
