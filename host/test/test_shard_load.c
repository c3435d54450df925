#include "base/test/support.h"
#include "host/system/shard_load.h"

static void test_the_default_is_capped(void **state)
{
    (void)state;
    assert_int_equal(stele_default_data_shards(2), 2);
    assert_int_equal(stele_default_data_shards(192), 8);
}

static int64_t percent_after(struct stele_shard_load *load, int seconds, int64_t busy_percent)
{
    for (int i = 0; i < seconds; i++)
        stele_shard_load_sample(load, load->mono_us + 1000000, load->cpu_us + busy_percent * 10000);
    return load->ppm / 10000;
}

static void test_only_a_lasting_load_counts(void **state)
{
    struct stele_shard_load load = {.mono_us = 0};
    (void)state;
    assert_in_range(percent_after(&load, 10, 100), 20, 35);
    assert_in_range(percent_after(&load, 55, 100), 85, 100);
    assert_in_range(percent_after(&load, 300, 40), 39, 41);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_default_is_capped),
                                       cmocka_unit_test(test_only_a_lasting_load_counts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
