#include "base/test/support.h"
#include "replication/reach.h"

enum { LIMIT_MS = 2250, PROBE_MS = STELE_REACH_PROBE_MS };

#define UP STELE_REACH_UP
#define UNSTEADY STELE_REACH_UNSTEADY
#define ONE_WAY STELE_REACH_ONE_WAY
#define CLOSED STELE_REACH_CLOSED
#define LOSES STELE_REACH_LOSES_LARGE
#define SILENT STELE_REACH_SILENT
#define GONE STELE_REACH_GONE
#define BIT(event) (1U << STELE_REACH_##event)

static const unsigned FAILING_TEST = BIT(FETCH_FAILED) | BIT(TEST_OPENED) | BIT(PROMPT_PROBE);

static struct stele_reach_link machine;
static int64_t now_ms;

/* Feeds the events once per probe interval. */
static enum stele_reach run(unsigned events, int64_t ms)
{
    for (; ms > 0; ms -= PROBE_MS) {
        now_ms += PROBE_MS;
        for (enum stele_reach_event event = 0; event < STELE_REACH_EVENT_COUNT; event++) {
            if ((events >> event & 1) != 0)
                stele_reach_step(&machine, event, event <= STELE_REACH_SLOW_PROBE ? PROBE_MS : now_ms, now_ms);
        }
        stele_reach_step(&machine, STELE_REACH_TICK, 0, now_ms);
    }
    return machine.state;
}

static void begin_in(enum stele_reach state)
{
    stele_reach_init(&machine, LIMIT_MS, now_ms);
    if (state == UNSTEADY || state == LOSES || state == CLOSED)
        (void)run(state == CLOSED ? FAILING_TEST & ~BIT(TEST_OPENED) : FAILING_TEST, 5000);
    if (state == UNSTEADY)
        (void)run(BIT(TEST_PASSED), PROBE_MS);
    if (state == ONE_WAY || state == SILENT || state == GONE)
        (void)run(state == ONE_WAY ? BIT(FETCHED) : 0, state == SILENT ? 2500 : 4500);
    assert_int_equal(machine.state, state);
}

static void test_every_state_and_event(void **unused)
{
    /* The state after the event, and after 20 s of nothing but that event. */
    // clang-format off
    static const enum stele_reach expected[2][STELE_REACH_EVENT_COUNT][STELE_REACH_COUNT] = {{
        [STELE_REACH_TICK]         = {UP,      UNSTEADY, ONE_WAY, CLOSED,   LOSES,    SILENT,  GONE},
        [STELE_REACH_PAUSED]       = {UP,      UNSTEADY, ONE_WAY, CLOSED,   LOSES,    SILENT,  GONE},
        [STELE_REACH_PROMPT_PROBE] = {UP,      UNSTEADY, UP,      CLOSED,   LOSES,    UP,      UP},
        [STELE_REACH_SLOW_PROBE]   = {UP,      UNSTEADY, UP,      CLOSED,   LOSES,    UP,      UP},
        [STELE_REACH_FETCHED]      = {UP,      UNSTEADY, ONE_WAY, CLOSED,   LOSES,    UP,      ONE_WAY},
        [STELE_REACH_RECEIVED]     = {UP,      UNSTEADY, UP,      CLOSED,   LOSES,    SILENT,  SILENT},
        [STELE_REACH_REPLICATED]   = {UP,      UNSTEADY, ONE_WAY, CLOSED,   UNSTEADY, SILENT,  GONE},
        [STELE_REACH_FETCH_FAILED] = {UP,      UNSTEADY, ONE_WAY, CLOSED,   LOSES,    SILENT,  GONE},
        [STELE_REACH_TEST_OPENED]  = {UP,      UNSTEADY, ONE_WAY, CLOSED,   LOSES,    SILENT,  GONE},
        [STELE_REACH_TEST_PASSED]  = {UP,      UNSTEADY, UP,      UNSTEADY, UNSTEADY, UP,      UP},
    }, {
        [STELE_REACH_TICK]         = {GONE,    GONE,     GONE,    GONE,     GONE,     GONE,    GONE},
        [STELE_REACH_PAUSED]       = {UP,      UP,       ONE_WAY, CLOSED,   LOSES,    SILENT,  GONE},
        [STELE_REACH_PROMPT_PROBE] = {UP,      UP,       UP,      CLOSED,   LOSES,    UP,      UP},
        [STELE_REACH_SLOW_PROBE]   = {UP,      UP,       UP,      CLOSED,   LOSES,    UP,      UP},
        [STELE_REACH_FETCHED]      = {ONE_WAY, ONE_WAY,  ONE_WAY, CLOSED,   LOSES,    ONE_WAY, ONE_WAY},
        [STELE_REACH_RECEIVED]     = {SILENT,  SILENT,   SILENT,  GONE,     GONE,     SILENT,  SILENT},
        [STELE_REACH_REPLICATED]   = {GONE,    GONE,     GONE,    GONE,     GONE,     GONE,    GONE},
        [STELE_REACH_FETCH_FAILED] = {GONE,    GONE,     GONE,    GONE,     GONE,     GONE,    GONE},
        [STELE_REACH_TEST_OPENED]  = {GONE,    GONE,     GONE,    GONE,     GONE,     GONE,    GONE},
        [STELE_REACH_TEST_PASSED]  = {UP,      UP,       UP,      UP,       UP,       UP,      UP},
    }};
    // clang-format on
    (void)unused;
    for (enum stele_reach state = 0; state < STELE_REACH_COUNT; state++) {
        for (enum stele_reach_event event = 0; event < STELE_REACH_EVENT_COUNT; event++) {
            begin_in(state);
            for (int lasts = 0; lasts < 2; lasts++) {
                if (run(1U << event, lasts ? 20000 : PROBE_MS) != expected[lasts][event][state])
                    fail_msg("state %d, event %d, table %d: state %d", (int)state, (int)event, lasts,
                             (int)machine.state);
            }
        }
    }
}

static void check_deadline(void)
{
    struct stele_reach_link copy = machine;
    const int64_t deadline_ms = stele_reach_deadline(&copy, now_ms);
    assert_true(deadline_ms > now_ms);
    assert_int_equal(deadline_ms == INT64_MAX, machine.state == GONE);
    if (deadline_ms == INT64_MAX)
        return;
    stele_reach_step(&copy, STELE_REACH_TICK, 0, deadline_ms - 1);
    assert_int_equal(copy.state, machine.state);
    stele_reach_step(&copy, STELE_REACH_TICK, 0, deadline_ms);
    assert_int_not_equal(copy.state, machine.state);
}

static void test_every_mix_of_events_has_exact_deadlines_and_heals(void **unused)
{
    (void)unused;
    for (enum stele_reach state = 0; state < STELE_REACH_COUNT; state++) {
        for (unsigned events = 0; events < 1U << STELE_REACH_EVENT_COUNT; events++) {
            begin_in(state);
            for (int round = 0; round < 24; round++) {
                (void)run(events, PROBE_MS);
                check_deadline();
            }
            assert_int_equal(run(BIT(PROMPT_PROBE) | BIT(TEST_PASSED), 8500), UP);
        }
    }
}

static void test_overload_is_no_fault(void **unused)
{
    const unsigned loads[] = {BIT(FETCH_FAILED) | BIT(TEST_OPENED) | BIT(SLOW_PROBE),
                              BIT(FETCH_FAILED) | BIT(FETCHED) | BIT(RECEIVED), FAILING_TEST | BIT(REPLICATED)};
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(loads); i++) {
        begin_in(UP);
        for (int round = 0; round < 100; round++)
            assert_int_equal(run(loads[i], PROBE_MS), UP);
    }
}

static void test_a_second_silence_makes_a_link_unsteady(void **unused)
{
    (void)unused;
    begin_in(SILENT);
    assert_int_equal(run(BIT(PROMPT_PROBE), 50000), UP);
    assert_int_equal(run(0, 2500), SILENT);
    assert_int_equal(run(BIT(PROMPT_PROBE), 8000), UNSTEADY);
    assert_int_equal(run(BIT(PROMPT_PROBE), 60000), UP);
    assert_int_equal(run(0, 2500), SILENT);
    assert_int_equal(run(BIT(PROMPT_PROBE), PROBE_MS), UP);
}

static void test_no_leadership_is_passed_on_or_taken_back(void **unused)
{
    (void)unused;
    for (enum stele_fitness leader = 0; leader < STELE_FITNESS_COUNT; leader++) {
        for (enum stele_fitness successor = 0; successor < STELE_FITNESS_COUNT; successor++) {
            if (stele_fitness_yields(leader, successor))
                assert_true(stele_fitness_is_electable(successor) && !stele_fitness_is_electable(leader));
        }
    }
    assert_true(stele_fitness_yields(STELE_UNFIT_DISK_HUNG, STELE_FIT));
    assert_false(stele_fitness_yields(STELE_UNFIT_DISK_HUNG, STELE_FIT_DISK_SLOW));
}

static void test_a_node_is_stale_only_while_it_is_behind_and_stands_still(void **unused)
{
    static const struct {
        int64_t offset, controller_offset;
        bool is_stale;
    } beats[] = {{5, 5, false}, {5, 5, false}, {5, 5, false}, {5, 9, false}, {5, 9, false},
                 {5, 9, true},  {6, 9, false}, {7, 9, false}, {8, 9, false}, {9, 9, false}};
    struct stele_reach_progress progress = {.offset = 0};
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(beats); i++) {
        stele_reach_note_progress(&progress, beats[i].offset, beats[i].controller_offset, LIMIT_MS, (int64_t)i * 2000);
        assert_int_equal(progress.is_stale, beats[i].is_stale);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_state_and_event),
        cmocka_unit_test(test_every_mix_of_events_has_exact_deadlines_and_heals),
        cmocka_unit_test(test_overload_is_no_fault),
        cmocka_unit_test(test_a_second_silence_makes_a_link_unsteady),
        cmocka_unit_test(test_no_leadership_is_passed_on_or_taken_back),
        cmocka_unit_test(test_a_node_is_stale_only_while_it_is_behind_and_stands_still),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
