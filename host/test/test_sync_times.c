/* The median of a file system's latest syncs. */
#include "base/test/support.h"
#include "host/disk/sync_times.h"

enum { SECOND_US = 1000000 };

static void add(dev_t device, int count, int64_t took_us)
{
    for (int i = 0; i < count; i++)
        stele_sync_times_add(device, 10 * SECOND_US - took_us, 10 * SECOND_US);
}

static void test_only_recent_and_repeated_slow_syncs_count(void **state)
{
    (void)state;
    add(1, 5, 100);
    add(1, 2, 700000);
    assert_int_equal(stele_sync_times_median_us(1, 11 * SECOND_US), 100);
    add(1, 1, 700000);
    assert_int_equal(stele_sync_times_median_us(1, 11 * SECOND_US), 700000);
    assert_int_equal(stele_sync_times_median_us(2, 11 * SECOND_US), 0);
    assert_int_equal(stele_sync_times_median_us(1, 311 * SECOND_US), 0);
    add(1, 3, 200);
    assert_int_equal(stele_sync_times_median_us(1, 11 * SECOND_US), 200);
    for (dev_t device = 2; device <= 65; device++)
        add(device, 3, 300);
    assert_int_equal(stele_sync_times_median_us(64, 11 * SECOND_US), 300);
    assert_int_equal(stele_sync_times_median_us(65, 11 * SECOND_US), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_recent_and_repeated_slow_syncs_count)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
