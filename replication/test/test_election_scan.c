/* Scans for preferred leaders are bounded. */
#include "replication/election_scan.h"
#include "replication/test/partition_text.h"

/* A pass ends at its bounds and the next one goes on there; a round looks at every partition once (4.11.1). */
static void test_scan(void **state)
{
    (void)state;
    static const struct {
        int32_t elections_max, visits_max, passes;
    } cases[] = {{1000, 1000, 1}, {3, 1000, 4}, {1000, 4, 3}, {1, 1, 10}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct stele_election_scan scan;
        stele_election_scan_init(&scan, 500, cases[i].elections_max, cases[i].visits_max, 1000);
        assert_int_equal(scan.deadline_ms, 1500);
        int64_t now_ms = 1500, expected = 0;
        int32_t passes = 0;
        do {
            const int64_t first = expected;
            stele_election_scan_begin(&scan);
            int64_t position = 0;
            while ((position = stele_election_scan_next(&scan, 10, now_ms)) >= 0) {
                assert_int_equal(position, expected);
                expected++;
                stele_election_scan_elected(&scan);
            }
            assert_true(expected - first <= cases[i].elections_max);
            assert_true(expected - first <= cases[i].visits_max);
            passes++;
            now_ms = scan.deadline_ms;
        } while (scan.position != 0);
        assert_int_equal(expected, 10);
        assert_int_equal(passes, cases[i].passes);
        assert_int_equal(now_ms, 1500 + (passes - 1) * STELE_ELECTION_SCAN_AGAIN_MS + 500);
    }
}

/* Partitions may go between passes; hurrying starts a round over. */
static void test_scan_moves(void **state)
{
    (void)state;
    struct stele_election_scan scan;
    stele_election_scan_init(&scan, 500, 100, 2, 0);
    stele_election_scan_begin(&scan);
    assert_int_equal(stele_election_scan_next(&scan, 9, 0), 0);
    assert_int_equal(stele_election_scan_next(&scan, 9, 0), 1);
    assert_int_equal(stele_election_scan_next(&scan, 9, 0), -1);
    stele_election_scan_begin(&scan);
    assert_int_equal(stele_election_scan_next(&scan, 1, 10), -1);
    assert_int_equal(scan.deadline_ms, 510);
    stele_election_scan_begin(&scan);
    assert_int_equal(stele_election_scan_next(&scan, 9, 20), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_scan), cmocka_unit_test(test_scan_moves)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
