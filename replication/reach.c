#include "replication/reach.h"

#include "base/check.h"
#include "replication/guard.h"
#include "replication/types.h"

enum {
    GUARD_FLAPPING_IS_UNSTEADY = 668,
    GUARD_PAUSE_IS_NOT_COUNTED = 669,
    GUARD_SLOW_PROBES_FAIL_NO_TEST = 2700,
    GUARD_RECEIVED_BYTES_COUNT = 2701,
    GUARD_REPLICATION_PASSES_TEST = 2702,
};

enum {
    LIMIT_MS_MIN = 2000,
    FLAP_MS = 60000,
    STEADY_MS = 8000,
    /* A follower's patience with a fetch, two rounds of probes, and the election of another controller. */
    HANDOVER_STEPS_MS = 5000,
};

// clang-format off
static const struct stele_reach_rule link_rules[STELE_REACH_COUNT] = {
    /*                           in the ISR                       reported  metadata  preferred */
    [STELE_REACH_UP]          = {STELE_REACH_ISR_BY_LAG,          false,    true,     true},
    [STELE_REACH_UNSTEADY]    = {STELE_REACH_ISR_JOINS_IF_NEEDED, false,    true,     false},
    [STELE_REACH_ONE_WAY]     = {STELE_REACH_ISR_WHILE_PROMPT,    true,     true,     true},
    [STELE_REACH_CLOSED]      = {STELE_REACH_ISR_LAST_RESORT,     true,     true,     false},
    [STELE_REACH_LOSES_LARGE] = {STELE_REACH_ISR_LAST_RESORT,     true,     false,    false},
    [STELE_REACH_SILENT]      = {STELE_REACH_ISR_LEAVES,          false,    false,    false},
    /* A firewall may keep a dedicated controller from connecting to brokers that work. */
    [STELE_REACH_GONE]        = {STELE_REACH_ISR_LEAVES,          true,     false,    true},
};

static const struct {
    bool is_electable, yields_to_fit, yields_to_slow_disk;
} fitness_rules[STELE_FITNESS_COUNT] = {
    /*                           electable  yields to FIT  to DISK_SLOW */
    [STELE_FIT]               = {true,      false,         false},
    [STELE_FIT_DISK_SLOW]     = {true,      false,         false},
    [STELE_UNFIT_STALE]       = {false,     false,         false}, /* it would not learn of its successor */
    [STELE_UNFIT_UNAWARE]     = {false,     true,          true},
    [STELE_UNFIT_DISK_HUNG]   = {false,     true,          false},
    [STELE_UNFIT_UNREACHABLE] = {false,     true,          true},
};
// clang-format on

const struct stele_reach_rule *stele_reach_rule(enum stele_reach link)
{
    STELE_DCHECK(link < STELE_REACH_COUNT);
    return &link_rules[link];
}

bool stele_reach_is_silent(enum stele_reach link)
{
    return link == STELE_REACH_SILENT || link == STELE_REACH_GONE;
}

bool stele_reach_works(enum stele_reach link)
{
    return link == STELE_REACH_UP || link == STELE_REACH_UNSTEADY;
}

bool stele_fitness_is_electable(enum stele_fitness fitness)
{
    return fitness_rules[fitness].is_electable;
}

bool stele_fitness_yields(enum stele_fitness leader, enum stele_fitness successor)
{
    return (successor == STELE_FIT && fitness_rules[leader].yields_to_fit) ||
           (successor == STELE_FIT_DISK_SLOW && fitness_rules[leader].yields_to_slow_disk);
}

int64_t stele_reach_limit_ms(int64_t session_ms)
{
    return stele_max_i64(LIMIT_MS_MIN, session_ms / 4);
}

int64_t stele_reach_handover_ms(int64_t session_ms, int64_t fetch_wait_ms)
{
    return fetch_wait_ms + 2 * stele_reach_limit_ms(session_ms) + HANDOVER_STEPS_MS;
}

void stele_reach_init(struct stele_reach_link *link, int64_t limit_ms, int64_t now_ms)
{
    STELE_ASSERT(limit_ms >= LIMIT_MS_MIN);
    *link = (struct stele_reach_link){.limit_ms = limit_ms,
                                      .contact_ms = now_ms,
                                      .received_ms = now_ms,
                                      .returned_ms = INT64_MIN,
                                      .steady_ms = INT64_MIN};
}

int64_t stele_reach_probe_timeout_ms(const struct stele_reach_link *link)
{
    return link->is_slow ? 2 * link->limit_ms : link->limit_ms;
}

/* Leaves time for a second probe, on a new connection. */
static int64_t one_way_ms(const struct stele_reach_link *link)
{
    return link->received_ms + 2 * stele_reach_probe_timeout_ms(link);
}

/* To the nearest probe. */
static bool has_failed_test(const struct stele_reach_link *link)
{
    return link->tested_ms + STELE_REACH_PROBE_MS / 2 >= 2 * link->limit_ms;
}

static enum stele_reach judge(const struct stele_reach_link *link, int64_t now_ms)
{
    const bool is_unanswered = now_ms >= one_way_ms(link), is_steady = now_ms >= link->steady_ms;
    if (now_ms >= link->contact_ms + link->limit_ms)
        return is_unanswered || has_failed_test(link) ? STELE_REACH_GONE : STELE_REACH_SILENT;
    if (has_failed_test(link))
        return link->test == STELE_REACH_TEST_CONNECTED ? STELE_REACH_LOSES_LARGE : STELE_REACH_CLOSED;
    if (is_unanswered)
        return is_steady ? STELE_REACH_ONE_WAY : STELE_REACH_CLOSED;
    return is_steady ? STELE_REACH_UP : STELE_REACH_UNSTEADY;
}

static void tick(struct stele_reach_link *link, int64_t now_ms)
{
    const bool was_silent = stele_reach_is_silent(link->state), is_silent = stele_reach_is_silent(judge(link, now_ms));
    const bool flaps =
        is_silent && !was_silent && link->returned_ms > now_ms - FLAP_MS && STELE_GUARD(GUARD_FLAPPING_IS_UNSTEADY);
    if (was_silent && !is_silent) {
        /* After a short cut, a fetch may get through seconds before a probe. Only once, because the link to a node
         * that fetches now and then would never be one-way. */
        if (link->state == STELE_REACH_SILENT && link->received_ms > link->returned_ms)
            link->received_ms = now_ms;
        link->returned_ms = now_ms;
    }
    if (flaps || has_failed_test(link))
        link->steady_ms = INT64_MAX;
    else if (link->steady_ms == INT64_MAX && !is_silent)
        link->steady_ms = now_ms + STEADY_MS;
    link->state = judge(link, now_ms);
}

static void excuse_pause(struct stele_reach_link *link, int64_t pause_ms, int64_t now_ms)
{
    if (!stele_reach_is_silent(link->state))
        link->contact_ms = stele_min_i64(link->contact_ms + pause_ms, now_ms);
    if (!link_rules[link->state].is_reported)
        link->received_ms = stele_min_i64(link->received_ms + pause_ms, now_ms);
}

static void take_probe(struct stele_reach_link *link, bool is_slow, int64_t since_ms, int64_t now_ms)
{
    link->contact_ms = link->received_ms = now_ms;
    link->is_slow = is_slow;
    if (link->test == STELE_REACH_TEST_NONE || has_failed_test(link))
        return;
    if (!is_slow || !STELE_GUARD(GUARD_SLOW_PROBES_FAIL_NO_TEST))
        link->tested_ms += stele_min_i64(since_ms, 2 * (int64_t)STELE_REACH_PROBE_MS);
}

static void end_test(struct stele_reach_link *link)
{
    link->test = STELE_REACH_TEST_NONE;
    link->tested_ms = 0;
}

void stele_reach_step(struct stele_reach_link *link, enum stele_reach_event event, int64_t ms, int64_t now_ms)
{
    switch (event) {
    case STELE_REACH_TICK:
        tick(link, now_ms);
        break;
    case STELE_REACH_PAUSED:
        if (STELE_GUARD(GUARD_PAUSE_IS_NOT_COUNTED))
            excuse_pause(link, ms, now_ms);
        break;
    case STELE_REACH_PROMPT_PROBE:
    case STELE_REACH_SLOW_PROBE:
        take_probe(link, event == STELE_REACH_SLOW_PROBE, ms, now_ms);
        break;
    case STELE_REACH_FETCHED:
        link->contact_ms = stele_max_i64(link->contact_ms, ms);
        break;
    case STELE_REACH_RECEIVED:
        if (STELE_GUARD(GUARD_RECEIVED_BYTES_COUNT))
            link->received_ms = stele_max_i64(link->received_ms, ms);
        break;
    case STELE_REACH_REPLICATED:
        if (link->test == STELE_REACH_TEST_CONNECTED && ms > now_ms - link->tested_ms &&
            STELE_GUARD(GUARD_REPLICATION_PASSES_TEST))
            end_test(link);
        break;
    case STELE_REACH_FETCH_FAILED:
        if (link->test == STELE_REACH_TEST_NONE)
            link->test = STELE_REACH_TEST_CONNECTING;
        break;
    case STELE_REACH_TEST_OPENED:
        if (link->test != STELE_REACH_TEST_NONE && !has_failed_test(link)) /* a port that opens is no wrong MTU */
            link->test = STELE_REACH_TEST_CONNECTED;
        break;
    case STELE_REACH_TEST_PASSED:
        link->contact_ms = link->received_ms = now_ms;
        end_test(link);
        break;
    case STELE_REACH_EVENT_COUNT:
        STELE_ASSERT(false);
    }
    STELE_ASSERT(link->test != STELE_REACH_TEST_NONE || link->tested_ms == 0);
}

int64_t stele_reach_deadline(const struct stele_reach_link *link, int64_t now_ms)
{
    const int64_t times[] = {now_ms, link->contact_ms + link->limit_ms, one_way_ms(link), link->steady_ms};
    int64_t deadline_ms = INT64_MAX;
    for (size_t i = 0; i < STELE_ARRAY_LEN(times); i++) {
        if (times[i] >= now_ms && times[i] < deadline_ms && judge(link, times[i]) != link->state)
            deadline_ms = times[i];
    }
    return deadline_ms;
}

void stele_reach_note_progress(struct stele_reach_progress *progress, int64_t offset, int64_t controller_offset,
                               int64_t limit_ms, int64_t now_ms)
{
    if (offset >= controller_offset)
        progress->due_ms = 0;
    else if (offset > progress->offset || progress->due_ms == 0)
        progress->due_ms = now_ms + limit_ms;
    progress->offset = stele_max_i64(progress->offset, offset);
    progress->is_stale = progress->due_ms != 0 && now_ms >= progress->due_ms;
}
