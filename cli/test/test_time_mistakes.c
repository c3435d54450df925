/* Which numbers read as a time. */
#include "base/test/support.h"
#include "cli/common/time_mistakes.h"

#define NOW_MS INT64_C(1798290000000)

static void test_each_unit_is_recognized(void **state)
{
    static const char *const units[] = {"seconds", "milliseconds", "microseconds", "nanoseconds"};
    int64_t number = 1700000000;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(units); i++) {
        number *= i > 0 ? 1000 : 1;
        assert_string_equal(stele_time_guess(number, NOW_MS).unit, units[i]);
        assert_int_equal(stele_time_guess(number, NOW_MS).time_ms, 1700000000000);
    }
}

static void test_other_numbers_are_left_alone(void **state)
{
    static const int64_t numbers[] = {INT64_MIN,  -1,        0,          400,           999999999,
                                      1000000000, INT32_MAX, 9999999999, 1000000000000, INT64_MAX};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(numbers); i++) {
        assert_null(stele_time_guess(numbers[i], NOW_MS).unit);
        assert_int_equal(stele_time_guess(numbers[i], NOW_MS).time_ms, numbers[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_unit_is_recognized),
                                       cmocka_unit_test(test_other_numbers_are_left_alone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
