#include "base/test/support.h"
#include "host/system/fd_budget.h"

static int64_t total(const struct stele_fd_needs *needs, int64_t limit)
{
    struct stele_fd_budget budget = stele_fd_budget(needs, limit);
    assert_true(budget.shard_files >= 16 && budget.shard_pending > 0 && budget.clients >= 16 && budget.peers > 0);
    assert_int_equal(budget.http > 0, needs->has_http);
    return (int64_t)needs->data_shards * (budget.shard_files + budget.shard_pending) + budget.clients +
           2 * (int64_t)budget.peers + budget.http + budget.console;
}

static void test_every_limit_leaves_the_same_reserve(void **state)
{
    (void)state;
    for (int shards = 1; shards <= 64; shards++) {
        struct stele_fd_needs needs = {.open_at_start = 4,
                                       .data_shards = shards,
                                       .job_threads = 8,
                                       .log_dirs = 2,
                                       .open_files_max = shards % 3 == 0 ? 1000000 : 512,
                                       .has_http = shards % 2 == 0,
                                       .has_console = shards % 4 == 0};
        int64_t minimum = stele_fd_minimum(&needs), reserve = minimum - total(&needs, minimum);
        assert_true(reserve > 5 * (shards + 1) + needs.job_threads);
        assert_int_equal(total(&needs, 3), total(&needs, minimum));
        for (int64_t limit = minimum; limit <= INT32_MAX; limit += limit / 7)
            assert_int_equal(limit - total(&needs, limit), reserve);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_limit_leaves_the_same_reserve)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
