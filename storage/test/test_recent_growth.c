#include "storage/inspect/recent_growth.h"
#include "storage/test/log_world.h"

enum { MINUTE_MS = 60000, PERIOD_MS = 15 * MINUTE_MS };

static void pass(struct log_world *w, int64_t ms)
{
    w->test.mono_us += ms * 1000;
    w->test.wall_ms += ms;
}

static void expect(struct log_world *w, int64_t period_ms, int64_t bytes, int segments)
{
    const struct stele_log_growth growth = stele_log_recent_growth(w->log, PERIOD_MS);
    assert_int_equal(growth.period_ms, period_ms);
    assert_int_equal(growth.bytes, bytes);
    assert_int_equal(growth.segments, segments);
}

static void test_the_period_begins_at_the_latest_roll_that_is_old_enough(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 1);
    const int64_t batch_bytes = stele_log_bytes(w->log);
    pass(w, 600 * MINUTE_MS);
    expect(w, 600 * MINUTE_MS, batch_bytes, 0);
    for (int i = 0; i < 4; i++) {
        assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
        world_append(w, 2, 0);
        pass(w, 10 * MINUTE_MS);
    }
    expect(w, 20 * MINUTE_MS, 4 * batch_bytes, 2);

    w->test.wall_ms += 1000 * MINUTE_MS; /* after a step of the clock, only the monotonic one counts */
    expect(w, 640 * MINUTE_MS, 9 * batch_bytes, 4);
}

static void test_segments_from_before_the_open_are_no_growth(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 30);
    const int64_t batch_bytes = stele_log_bytes(w->log) / 30;
    assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
    world_append(w, 1, 0);
    world_stop(w);
    world_open(w);
    pass(w, 20 * MINUTE_MS);
    expect(w, 20 * MINUTE_MS, 0, 0);
    world_append(w, 2, 0);
    expect(w, 20 * MINUTE_MS, 2 * batch_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_period_begins_at_the_latest_roll_that_is_old_enough, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_segments_from_before_the_open_are_no_growth, world_set_up,
                                        world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
