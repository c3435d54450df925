/* The request time that nodes report, on virtual time. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

static int64_t count_above_100_ms(int32_t node_id)
{
    int64_t below = metric(node_id, "stele_request_us_bucket{le=\"100000\"}");
    int64_t bounded = metric(node_id, "stele_request_us_bucket{le=\"10000000\"}");
    assert_true(below > 0);
    return bounded - below;
}

/* The followers of the partition and of the metadata log wait hundreds of milliseconds in every fetch. */
static void test_idle_followers_add_no_latency(void **state)
{
    static const int places[] = {0, 1, 2};
    (void)state;
    begin(1, places, 3, NULL);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    int64_t slow = count_above_100_ms(controller), all = metric(controller, "stele_request_us_count");
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_true(metric(controller, "stele_request_us_count") > all + 40);
    assert_int_equal(count_above_100_ms(controller), slow);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_idle_followers_add_no_latency)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
