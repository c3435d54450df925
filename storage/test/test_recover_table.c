/* The table of recovery, for every combination of facts. */
#include "storage/recovery/recover_table.h"
#include "storage/test/log_world.h"

#include <string.h>

enum { COMBINATIONS = 1 << STELE_FACTS_MAX };

#define BIT(fact) (1U << (fact))

/* The facts that a file name, or a file without a checksum, can make true. */
static const unsigned unchecked[STELE_SITE_COUNT] = {
    [STELE_SITE_SWAP] = BIT(STELE_SWAP_CLEANED_BELOW),
    [STELE_SITE_FRONT] =
        BIT(STELE_FRONT_MARKED_DELETION) | BIT(STELE_FRONT_HAS_DELETED_FILES) | BIT(STELE_FRONT_LACKS_SEGMENTS),
    [STELE_SITE_SEGMENT] = BIT(STELE_SEGMENT_NO_INDEX) | BIT(STELE_SEGMENT_BAD_TXN_INDEX) | BIT(STELE_SEGMENT_BAD_TAIL),
    [STELE_SITE_POINT] = BIT(STELE_POINT_OTHER_INDEX),
    [STELE_SITE_OVERLAP] = BIT(STELE_OVERLAP_REFETCHABLE) | BIT(STELE_OVERLAP_BELOW_POINT),
    [STELE_SITE_BREAK] = BIT(STELE_BREAK_BELOW_START) | BIT(STELE_BREAK_BELOW_POINT),
    [STELE_SITE_END] = BIT(STELE_END_BELOW_IMPORTED_START) | BIT(STELE_END_BELOW_POINT),
};

static void spell(unsigned bits, bool out_facts[STELE_FACTS_MAX])
{
    for (int i = 0; i < STELE_FACTS_MAX; i++)
        out_facts[i] = (bits & BIT(i)) != 0;
}

static const struct stele_recovery_row *decide(int site, unsigned bits)
{
    bool facts[STELE_FACTS_MAX];
    spell(bits, facts);
    return stele_recovery_decide((enum stele_recovery_site)site, facts);
}

static bool deletes(const struct stele_recovery_row *row)
{
    return row->action >= STELE_ACTION_COMPLETE_SWAP;
}

static void test_exactly_one_row_applies(void **state)
{
    (void)state;
    for (int site = 0; site < STELE_SITE_COUNT; site++) {
        for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
            const struct stele_recovery_row *row;
            bool facts[STELE_FACTS_MAX];
            int count = 0;
            spell(bits, facts);
            for (size_t i = 0; (row = stele_recovery_row(i)) != NULL; i++)
                count += (int)row->site == site && stele_recovery_row_matches(row, facts);
            if (count != 1)
                fail_msg("%d rows apply to the facts %#x of site %d", count, bits, site);
        }
    }
}

static void test_names_are_unique_and_fit_the_history(void **state)
{
    const struct stele_recovery_row *row;
    (void)state;
    for (size_t i = 0; (row = stele_recovery_row(i)) != NULL; i++) {
        assert_in_range(strnlen(row->name, sizeof(row->name)), 1, sizeof(row->name) - 1);
        assert_int_equal(strspn(row->name, "abcdefghijklmnopqrstuvwxyz-"), strlen(row->name));
        assert_int_equal(strspn(row->facts, "01-"), strlen(row->facts));
        for (size_t k = 0; k < i; k++) {
            assert_string_not_equal(stele_recovery_row(k)->name, row->name);
            if (stele_recovery_row(k)->site == row->site)
                assert_int_equal(strlen(stele_recovery_row(k)->facts), strlen(row->facts));
        }
    }
}

/* Whatever deletes records does so too if those files say nothing. */
static void test_no_file_without_a_checksum_deletes_records(void **state)
{
    int deleting = 0;
    (void)state;
    for (int site = 0; site < STELE_SITE_COUNT; site++) {
        for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
            const struct stele_recovery_row *row = decide(site, bits);
            deleting += deletes(row);
            if (deletes(row) && decide(site, bits & ~unchecked[site]) != row)
                fail_msg("%s deletes records because of the facts %#x", row->name, bits & unchecked[site]);
        }
    }
    assert_true(deleting > 0);
}

static void test_nothing_below_the_point_is_truncated(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        const unsigned lost = BIT(STELE_BREAK_MISSING) | BIT(STELE_BREAK_BELOW_POINT);
        assert_false(deletes(decide(STELE_SITE_BREAK, bits | BIT(STELE_BREAK_BELOW_POINT))));
        assert_int_equal(decide(STELE_SITE_BREAK, (bits | lost) & ~BIT(STELE_BREAK_BELOW_START))->action,
                         STELE_ACTION_DAMAGE);
        assert_int_not_equal(decide(STELE_SITE_END, bits | BIT(STELE_END_BELOW_POINT))->action, STELE_ACTION_KEEP);
    }
}

static void keep_case(void *arg, const struct stele_history_event *event)
{
    memcpy(arg, event->recovery_case, sizeof(event->recovery_case));
}

static void test_the_log_and_the_history_name_the_row(void **state)
{
    struct log_world *w = *state;
    char name[STELE_RECOVERY_CASE_BYTES] = "";
    world_fill(w, 3);
    world_reopen(w, 0, 0);
    assert_int_equal(w->test.traces[STELE_TRACE_LOG_RECOVERY_CASE], 0);
    world_drop(w);
    world_resize(w, world_file(0, ".log"), world_size(w, world_file(0, ".log")) - 1);
    world_reopen(w, 0, 0);
    assert_int_equal(w->test.traces[STELE_TRACE_LOG_RECOVERY_CASE], 1);
    assert_ok(stele_history_read(&w->test.env, WORLD_DIR, keep_case, name));
    assert_string_equal(name, "torn-tail");
}

/* One wrong digit in Kafka's checkpoint puts the log start offset above every record. */
static void test_an_imported_start_deletes_no_segment(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 3);
    const int64_t bytes = stele_log_bytes(w->log);
    world_stop(w);
    world_lose_manifest(w);
    w->open.log_start_offset = 90;
    w->open.is_start_imported = true;
    for (int start = 0; start < 2; start++) {
        world_reopen(w, 3, 3);
        assert_int_equal(stele_log_end_offset(w->log), 90);
        assert_true(world_has(w, world_file(0, ".log.aside-1-3.kept")));
        assert_int_equal(world_size(w, world_file(0, ".log.aside-1-3.kept")), bytes);
        assert_int_equal(stele_log_aside(w->log)->bytes, bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_exactly_one_row_applies),
        cmocka_unit_test(test_names_are_unique_and_fit_the_history),
        cmocka_unit_test(test_no_file_without_a_checksum_deletes_records),
        cmocka_unit_test(test_nothing_below_the_point_is_truncated),
        cmocka_unit_test_setup_teardown(test_the_log_and_the_history_name_the_row, world_set_up, world_tear_down),
        cmocka_unit_test_setup_teardown(test_an_imported_start_deletes_no_segment, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
