#include "base/test/support.h"
#include "replication/clock_check.h"

static const int64_t true_ms = 1700000000000, day_ms = 86400000;

/* One voter. Skews are relative to true time. */
struct node {
    struct stele_clock_check check;
    int64_t now_ms, skew_ms;
    int silent_count, clockless_count;
    bool is_observer;
};

static struct stele_clock_reading read_clock(const struct node *node)
{
    return stele_clock_check_read(node->check.reference, true_ms + node->now_ms + node->skew_ms, node->now_ms);
}

/* The node hears `count` other voters whose clocks are right. */
static struct stele_clock_reading hear(struct node *node, int count)
{
    const int64_t bases_ms[] = {true_ms, true_ms};
    struct stele_clock_samples samples = {.now_ms = node->now_ms,
                                          .own_base_ms = true_ms + node->skew_ms,
                                          .is_voter = !node->is_observer,
                                          .bases_ms = bases_ms,
                                          .count = count,
                                          .silent_count = node->silent_count,
                                          .clockless_count = node->clockless_count};
    stele_clock_check_step(&node->check, &samples);
    return read_clock(node);
}

static void test_start_with_clock_behind(void **state)
{
    struct node node = {.skew_ms = -day_ms, .silent_count = 2};
    (void)state;
    assert_true(hear(&node, 0).is_pending);
    assert_false(read_clock(&node).is_trusted);
    node.silent_count = 1;
    assert_false(hear(&node, 1).is_trusted);
    assert_false(read_clock(&node).is_pending);
    assert_int_equal(read_clock(&node).timestamp_ms, true_ms);
}

static void test_step_between_exchanges(void **state)
{
    struct node node = {0};
    (void)state;
    assert_true(hear(&node, 2).is_trusted);
    node.skew_ms = STELE_CLOCK_TOLERANCE_MS;
    assert_true(read_clock(&node).is_trusted);
    assert_int_equal(read_clock(&node).expiry_ms, true_ms);
    node.skew_ms++;
    assert_false(read_clock(&node).is_trusted);
    assert_int_equal(read_clock(&node).timestamp_ms, true_ms);
    assert_false(hear(&node, 2).is_trusted);
    node.now_ms += day_ms;
    assert_false(hear(&node, 2).is_trusted);
}

static void test_observer_has_no_vote(void **state)
{
    struct node node = {.is_observer = true, .silent_count = 1};
    (void)state;
    assert_false(hear(&node, 1).is_trusted);
    assert_true(hear(&node, 2).is_trusted);
}

/* A one-node cluster, and the first node of a rolling upgrade. */
static void test_no_other_clock(void **state)
{
    (void)state;
    for (int clockless = 0; clockless <= 2; clockless += 2) {
        struct node node = {.clockless_count = clockless};
        assert_true(hear(&node, 0).is_trusted);
        node.now_ms += day_ms;
        node.skew_ms = -day_ms;
        assert_false(hear(&node, 0).is_trusted);
        assert_int_equal(read_clock(&node).timestamp_ms, true_ms + node.now_ms);
        node.skew_ms = 0;
        assert_true(hear(&node, 0).is_trusted);
        node.skew_ms = day_ms;
        assert_false(hear(&node, 0).is_trusted);
        node.now_ms += STELE_CLOCK_SETTLE_MS - 1;
        assert_false(hear(&node, 0).is_trusted);
        node.now_ms++;
        assert_true(hear(&node, 0).is_trusted);
    }
}

static void test_two_upgraded_voters_must_agree(void **state)
{
    struct node node = {.skew_ms = day_ms, .clockless_count = 1};
    (void)state;
    assert_false(hear(&node, 1).is_trusted);
    node.skew_ms = 0;
    assert_true(hear(&node, 1).is_trusted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_start_with_clock_behind),        cmocka_unit_test(test_step_between_exchanges),
        cmocka_unit_test(test_observer_has_no_vote),           cmocka_unit_test(test_no_other_clock),
        cmocka_unit_test(test_two_upgraded_voters_must_agree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
