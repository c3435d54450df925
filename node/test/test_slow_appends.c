/* When slow appends make a disk count as hung, and when they must not. */
#include "base/test/support.h"
#include "node/core/slow_appends.h"

#include <string.h>

enum { CHECK_MS = 1000, TIMEOUT_MS = 10000, SMALL = 1000, LARGE = 1 << 20 };

static struct stele_slow_appends appends;

static int reset(void **state)
{
    (void)state;
    memset(&appends, 0, sizeof(appends));
    return 0;
}

static void note(int count, size_t bytes, int64_t ms)
{
    for (int i = 0; i < count; i++)
        stele_slow_appends_note(&appends, bytes, ms * 1000);
}

/* Returns whether the disk was too slow after any of the seconds. */
static bool run(int seconds, int count, size_t bytes, int64_t ms)
{
    bool was_too_slow = false;
    for (int i = 0; i < seconds; i++) {
        note(count, bytes, ms);
        stele_slow_appends_check(&appends, CHECK_MS, TIMEOUT_MS);
        was_too_slow |= appends.is_too_slow;
    }
    return was_too_slow;
}

static void test_verdict_takes_one_period_and_ends_with_a_quick_append(void **state)
{
    (void)state;
    assert_false(run(7, 0, 0, 0));
    assert_false(run(9, 10, SMALL, 25));
    assert_true(appends.is_slow);
    assert_true(run(1, 10, SMALL, 25));
    (void)run(30, 1, SMALL, 13);
    assert_true(appends.is_too_slow);
    assert_false(run(1, 1, SMALL, 0));
    assert_false(appends.is_slow);
}

static void test_verdict_ends_without_appends(void **state)
{
    (void)state;
    assert_true(run(10, 10, SMALL, 50));
    (void)run(10, 0, 0, 0);
    assert_false(appends.is_too_slow || appends.is_slow);
}

static void test_one_quick_append_in_a_period_clears_the_rest(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        note(1, SMALL, 0);
        assert_false(run(10, 10, SMALL, 100));
    }
}

static void test_large_rare_or_half_as_slow_appends_are_no_hang(void **state)
{
    (void)state;
    assert_false(run(30, 10, LARGE, 100));
    assert_false(appends.is_slow);
    assert_false(run(30, 4, SMALL, 50));
    assert_false(run(30, 40, SMALL, 24));
    assert_true(appends.is_slow);
}

static void test_a_few_long_stalls_are_no_hang(void **state)
{
    (void)state;
    assert_false(run(1, 8, SMALL, 9000));
    assert_false(run(20, 0, 0, 0) || appends.is_slow);
    assert_false(run(4, 1, SMALL, 2000));
    assert_false(run(20, 0, 0, 0));
}

static void test_the_timeout_raises_the_limit_or_turns_it_off(void **state)
{
    (void)state;
    for (int i = 0; i < 200; i++) {
        note(10, SMALL, 50);
        stele_slow_appends_check(&appends, CHECK_MS, i < 100 ? 30000 : 0);
        assert_false(appends.is_too_slow);
    }
    assert_false(appends.is_slow);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_verdict_takes_one_period_and_ends_with_a_quick_append, reset),
        cmocka_unit_test_setup(test_verdict_ends_without_appends, reset),
        cmocka_unit_test_setup(test_one_quick_append_in_a_period_clears_the_rest, reset),
        cmocka_unit_test_setup(test_large_rare_or_half_as_slow_appends_are_no_hang, reset),
        cmocka_unit_test_setup(test_a_few_long_stalls_are_no_hang, reset),
        cmocka_unit_test_setup(test_the_timeout_raises_the_limit_or_turns_it_off, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
