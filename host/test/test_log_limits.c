/* The rate limits of the log, on simulated time. */
#include "base/test/support.h"
#include "host/system/log_limits.h"

#include <stdio.h>
#include <string.h>

static struct stele_log_limits limits;

static int reset(void **state)
{
    (void)state;
    limits = (struct stele_log_limits){.lock = PTHREAD_MUTEX_INITIALIZER};
    return 0;
}

/* Returns how many of the events are admitted. A NULL subject or text differs for each event. */
static int flood(enum stele_trace_kind kind, const char *subject, const char *text, int count, int64_t now_ms)
{
    int admitted = 0;
    for (int i = 0; i < count; i++) {
        char number[16];
        (void)snprintf(number, sizeof(number), "%d", i);
        const struct stele_trace_event event = {
            .kind = kind, .subject = subject != NULL ? subject : number, .text = text != NULL ? text : number};
        admitted += stele_log_limits_admit(&limits, &event, now_ms);
    }
    return admitted;
}

static void test_every_kind_is_limited(void **state)
{
    (void)state;
    for (enum stele_trace_kind kind = 0; kind < STELE_TRACE_KIND_COUNT; kind++)
        assert_in_range(flood(kind, "orders-0", "a cause", 1000, 0), 1, 15);
    assert_in_range(flood(STELE_TRACE_LOG_DAMAGED, NULL, NULL, 200000, 0), 99000, 100000);
}

static void test_one_client_leaves_room_for_others(void **state)
{
    (void)state;
    assert_int_equal(flood(STELE_TRACE_CONN_REFUSED, "192.0.2.7:5000", "from my-app", 1000, 0), 1);
    assert_int_equal(flood(STELE_TRACE_CONN_REFUSED, "192.0.2.7:5001", "from another", 1, 0), 1);
    assert_int_equal(flood(STELE_TRACE_CONN_REFUSED, "192.0.2.8:5000", "from my-app", 1, 0), 1);
    assert_int_equal(flood(STELE_TRACE_CONN_REFUSED, "192.0.2.7:5002", "from my-app", 1000, 9999), 0);
    assert_int_equal(flood(STELE_TRACE_CONN_REFUSED, "192.0.2.7:5003", "from my-app", 1000, 10000), 1);
    assert_int_equal(limits.suppressed, 999 + 1000 + 999);
}

static void test_changing_text_is_limited_by_its_kind(void **state)
{
    (void)state;
    assert_int_equal(flood(STELE_TRACE_ACCESS_DENIED, NULL, NULL, 1000, 0), 15);
    assert_int_equal(flood(STELE_TRACE_ACCESS_DENIED, NULL, NULL, 1000, 10000), 5);
    assert_int_equal(flood(STELE_TRACE_ACCESS_DENIED, NULL, NULL, 1000, 3600000), 15);
    assert_int_equal(flood(STELE_TRACE_GROUP_REBALANCED, NULL, "a member joined", 5000, 0), 1000);
}

static void test_no_partition_is_lost_behind_a_flood(void **state)
{
    static const enum stele_trace_kind kinds[] = {STELE_TRACE_LOG_TRUNCATED, STELE_TRACE_LOG_DAMAGED,
                                                  STELE_TRACE_REPLICA_LOST, STELE_TRACE_LEADER_RECOVERED,
                                                  STELE_TRACE_LEADER_SOLE};
    (void)state;
    (void)flood(STELE_TRACE_CONN_REFUSED, NULL, NULL, 10000, 0);
    for (size_t i = 0; i < STELE_ARRAY_LEN(kinds); i++) {
        (void)flood(kinds[i], "orders-0", "a cause", 10000, 0);
        assert_int_equal(flood(kinds[i], NULL, "a cause", 20000, 0), 20000);
    }
    for (int node_id = 0; node_id < 100; node_id++) {
        const struct stele_trace_event fenced = {.kind = STELE_TRACE_NODE_FENCED, .text = "silent", .a = node_id};
        assert_true(stele_log_limits_admit(&limits, &fenced, 0));
    }
}

static void test_summary_follows_without_another_line(void **state)
{
    struct stele_log_summary summary;
    (void)state;
    (void)flood(STELE_TRACE_ACCESS_DENIED, "", "User:eve", 100, 500);
    assert_false(stele_log_limits_take_summary(&limits, 499 + STELE_LOG_SUMMARY_MS, &summary));
    assert_true(stele_log_limits_take_summary(&limits, 500 + STELE_LOG_SUMMARY_MS, &summary));
    assert_int_equal(summary.count, 99);
    assert_int_equal(summary.level, STELE_LEVEL_WARN);
    assert_string_equal(summary.sample, "denied: User:eve");
    assert_false(stele_log_limits_take_summary(&limits, INT64_MAX, &summary));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup(test_every_kind_is_limited, reset),
                                       cmocka_unit_test_setup(test_one_client_leaves_room_for_others, reset),
                                       cmocka_unit_test_setup(test_changing_text_is_limited_by_its_kind, reset),
                                       cmocka_unit_test_setup(test_no_partition_is_lost_behind_a_flood, reset),
                                       cmocka_unit_test_setup(test_summary_follows_without_another_line, reset)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
