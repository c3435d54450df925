/* Joining, leaving, handing over partitions, timeouts and waiters. */
#include "coordinator/test/consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void expect_cause(struct machine *machine, const char *cause, const char *detail)
{
    struct stele_describe_group_response group = machine_describe(machine, "g");
    assert_true(group.rebalance_count > 0);
    assert_string_equal(group.rebalances[group.rebalance_count - 1].cause, cause);
    assert_string_equal(group.rebalances[group.rebalance_count - 1].detail, detail);
}

static void expect_refusal(struct machine *machine, struct consumer consumer, enum stele_err err, const char *words)
{
    char *before = machine_dump(machine);
    int64_t end_offset = machine->end_offset;
    struct stele_group_heartbeat_response response = consumer_heartbeat(machine, &consumer);
    if (strstr(response.message, words) == NULL)
        fail_msg("'%s' lacks '%s'", response.message, words);
    assert_int_equal(response.err, err);
    char *after = machine_dump(machine);
    assert_string_equal(before, after);
    assert_int_equal(machine->end_offset, end_offset);
    free(before);
    free(after);
}

static void hold(struct machine *machine, struct consumer *consumer, struct test_waiter *waiter)
{
    struct stele_group_heartbeat_response response;
    assert_ok(consumer_send(machine, consumer, waiter, &response));
    assert_false(response.has_assignment);
    assert_false(stele_list_is_empty(&waiter->waiter.link));
}

static size_t member_count(struct machine *machine)
{
    return machine_describe(machine, "g").member_count;
}

/** a owns the four partitions of t, and b has just joined. */
static void start_handover(struct machine *machine, struct consumer *a, struct consumer *b)
{
    machine_set_topic(machine, "t", 4);
    *a = consumer_of("a", "t");
    *b = consumer_of("b", "t");
    consumers_settle(machine, a, 1);
    assert_int_equal(a->owned_count, 4);
    assert_ok(consumer_heartbeat(machine, b).err);
    assert_int_equal(b->assigned_count, 0);
}

static void test_a_partition_moves_only_after_its_owner_has_released_it(void **state)
{
    struct machine *machine = *state;
    struct consumer a, b;
    struct test_waiter waiter;
    start_handover(machine, &a, &b);
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_RECONCILING);
    hold(machine, &b, &waiter);

    consumer_heartbeat(machine, &a);
    assert_int_equal(a.assigned_count, 2);
    assert_int_equal(a.epoch, 2);
    a.has_new_owned = true; /* still all four */
    consumer_heartbeat(machine, &a);
    assert_int_equal(waiter.wakes, 0);

    machine_advance(machine, 70);
    consumer_apply(&a);
    consumer_heartbeat(machine, &a);
    assert_int_equal(a.epoch, 3);
    assert_int_equal(waiter.wakes, 1);
    struct stele_group_heartbeat_response response = consumer_heartbeat(machine, &b);
    assert_string_equal(response.assignment[0].topic, "t");
    assert_int_equal(b.assigned_count, 2);
    assert_int_equal(machine->step.wait_offset, machine->end_offset);

    struct stele_describe_group_response group = machine_describe(machine, "g");
    assert_int_equal(group.state, STELE_GROUP_STABLE);
    assert_int_equal(group.offset_count, 4);
    assert_int_equal(group.rebalance_count, 2);
    assert_int_equal(group.rebalances[1].duration_ms, 70);
    assert_int_equal(group.rebalances[1].member_count, 2);
    machine_reload(machine, NULL);
}

static void test_a_delayed_heartbeat_releases_nothing(void **state)
{
    struct machine *machine = *state;
    struct consumer a, b;
    start_handover(machine, &a, &b);
    consumer_heartbeat(machine, &a);

    /* Sent before a had any partition, on a connection that a has given up. */
    for (int32_t epoch = 0; epoch <= 2; epoch += 2) {
        struct consumer delayed = consumer_of("a", "t");
        delayed.epoch = epoch;
        delayed.is_full = true;
        delayed.connection_id = 77 + epoch;
        assert_int_equal(consumer_heartbeat(machine, &delayed).next_heartbeat_ms, 0);
        consumer_heartbeat(machine, &b);
        assert_int_equal(b.assigned_count, 0);
    }
}

static void test_a_member_that_never_took_a_partition_releases_it(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 2);
    struct consumer a = consumer_of("a", "t"), b = consumer_of("b", "t");
    consumer_heartbeat(machine, &a);
    consumer_heartbeat(machine, &b);
    assert_int_equal(consumer_heartbeat(machine, &a).next_heartbeat_ms, 0);
    assert_int_equal(consumer_heartbeat(machine, &a).next_heartbeat_ms, 2000);
    consumer_heartbeat(machine, &b);
    assert_int_equal(b.assigned_count, 1);
}

static void test_lost_responses_and_fenced_epochs(void **state)
{
    struct machine *machine = *state;
    struct consumer a, b, c = consumer_of("c", "other");
    struct stele_group_heartbeat_response lost;
    start_handover(machine, &a, &b);
    consumer_heartbeat(machine, &a);
    struct consumer zombie = a;
    consumer_apply(&a);
    assert_ok(consumer_send(machine, &a, NULL, &lost));
    consumer_heartbeat(machine, &c);
    assert_ok(consumer_send(machine, &a, NULL, &lost));
    assert_int_equal(lost.member_epoch, 4);
    machine_reload(machine, NULL);
    assert_true(consumer_heartbeat(machine, &a).has_assignment);
    assert_int_equal(a.epoch, 4);

    zombie.is_full = true;
    expect_refusal(machine, zombie, STELE_FENCED_MEMBER_EPOCH, "sent epoch 2 but has epoch 4");
    a.epoch = 5;
    expect_refusal(machine, a, STELE_FENCED_MEMBER_EPOCH, "rejoin");
    a.id[0] = 'x';
    expect_refusal(machine, a, STELE_UNKNOWN_MEMBER_ID, "no member x");
    a.group_id = "missing";
    expect_refusal(machine, a, STELE_UNKNOWN_MEMBER_ID, "rejoin");
}

/* A deposed coordinator cannot commit a record, so it cannot give out what its successor has given to another. */
static void test_partitions_are_granted_only_after_a_new_record(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", "t");
    machine_set_topic(machine, "t", 4);
    consumers_settle(machine, &a, 1);
    const int64_t end_offset = machine->end_offset;

    struct consumer reconnected = a, released = a, rejoined = a;
    reconnected.is_full = released.is_full = true;
    reconnected.connection_id++;
    assert_true(consumer_heartbeat(machine, &reconnected).has_assignment);
    assert_int_equal(machine->end_offset, end_offset);

    released.owned_count = 2;
    assert_true(consumer_heartbeat(machine, &released).has_assignment);
    assert_int_equal(machine->step.wait_offset, end_offset + 1);

    rejoined.epoch = 0;
    rejoined.owned_count = 0;
    assert_true(consumer_heartbeat(machine, &rejoined).has_assignment);
    assert_int_equal(machine->step.wait_offset, end_offset + 2);
    machine_reload(machine, NULL);
}

static void test_timeouts_remove_a_member(void **state)
{
    struct machine *machine = *state;
    struct consumer a, b;
    struct test_waiter waiter;
    start_handover(machine, &a, &b);
    consumer_heartbeat(machine, &a);
    machine_advance(machine, REVOKE_MS - 1);
    consumer_heartbeat(machine, &a);
    hold(machine, &b, &waiter);
    machine_advance(machine, 1);
    expect_cause(machine, "rebalance timeout expired", "a, client app on host");
    assert_int_equal(waiter.wakes, 1);
    consumers_settle(machine, &b, 1);
    assert_int_equal(b.owned_count, 4);

    machine_advance(machine, SESSION_MS - 1);
    machine_reload(machine, NULL); /* a new coordinator starts a new session */
    machine_advance(machine, SESSION_MS - 1);
    assert_int_equal(member_count(machine), 1);
    machine_advance(machine, 1);
    expect_cause(machine, "session expired", "b, client app on host");
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_EMPTY);

    a = consumer_of("a", "t");
    a.session_timeout_ms = 1500;
    assert_int_equal(consumer_heartbeat(machine, &a).heartbeat_interval_ms, 500);
    machine_reload(machine, NULL);
    machine_advance(machine, 1500);
    assert_int_equal(member_count(machine), 0);
}

static void test_a_closed_connection_starts_the_grace_period(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 3);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("b", "t"), consumer_of("s", "t")};
    struct test_waiter waiter;
    all[0].connection_id = all[1].connection_id = all[2].connection_id = 5;
    all[2].instance_id = "static";
    consumers_settle(machine, all, 3);
    hold(machine, &all[1], &waiter);
    stele_groups_disconnected(machine->groups, 4, machine->now_ms);
    assert_int_equal(waiter.wakes, 0);
    stele_groups_disconnected(machine->groups, 5, machine->now_ms);
    assert_int_equal(waiter.wakes, 1);
    machine_advance(machine, GRACE_MS - 1);
    all[0].connection_id = 6;
    consumer_heartbeat(machine, &all[0]);
    assert_int_equal(machine_describe(machine, "g").group_epoch, 4);
    machine_advance(machine, GRACE_MS);
    expect_cause(machine, "connection closed", "b, client app on host");
    assert_int_equal(member_count(machine), 2);
}

static void test_waiters(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    struct consumer a = consumer_of("a", "t"), b = consumer_of("b", "t");
    struct test_waiter first, second;
    consumers_settle(machine, &a, 1);
    hold(machine, &a, &first);
    hold(machine, &a, &second);
    assert_int_equal(first.wakes, 1);
    consumer_heartbeat(machine, &b); /* a's target stays */
    assert_int_equal(second.wakes, 0);
    hold(machine, &b, &first);
    machine_set_topic(machine, "t", 2);
    machine_advance(machine, 0);
    assert_int_equal(first.wakes, 1);
    assert_int_equal(second.wakes, 0);
    machine_reload(machine, NULL);
    assert_int_equal(second.wakes, 0);
    assert_true(stele_list_is_empty(&second.waiter.link));
}

static void test_a_static_member_restarts_without_a_rebalance(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 4);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("first", "t")};
    struct consumer second = consumer_of("second", "t"), third = consumer_of("third", "t");
    all[1].instance_id = second.instance_id = third.instance_id = "static";
    consumers_settle(machine, all, 2);
    expect_refusal(machine, second, STELE_UNRELEASED_INSTANCE_ID, "stop that consumer");

    struct consumer leaving = all[1];
    leaving.epoch = STELE_EPOCH_STATIC_LEAVE;
    assert_ok(consumer_heartbeat(machine, &leaving).err);
    assert_int_equal(machine_describe(machine, "g").members[1].member_epoch, STELE_EPOCH_STATIC_LEAVE);
    expect_refusal(machine, all[1], STELE_FENCED_MEMBER_EPOCH, "rejoin");
    machine_reload(machine, NULL);
    consumers_settle(machine, &second, 1);
    assert_int_equal(second.owned_count, 2);
    assert_memory_equal(second.owned, all[1].owned, 2 * sizeof *second.owned);

    stele_groups_disconnected(machine->groups, second.connection_id, machine->now_ms);
    consumers_settle(machine, &third, 1);
    assert_memory_equal(third.owned, all[1].owned, 2 * sizeof *third.owned);
    expect_refusal(machine, second, STELE_FENCED_INSTANCE_ID, "belongs to member third");
    assert_int_equal(machine_describe(machine, "g").group_epoch, 3);
    machine_reload(machine, NULL);
}

static void test_a_static_member_keeps_its_place_after_a_load(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 4);
    struct consumer holder = consumer_of("holder", "t"), native = consumer_of("native", "t");
    holder.instance_id = native.instance_id = "static";
    struct consumer kafka = native;
    kafka.is_kafka = true;
    consumers_settle(machine, &holder, 1);
    machine_reload(machine, NULL);
    expect_refusal(machine, kafka, STELE_UNRELEASED_INSTANCE_ID, "stop that consumer");
    expect_refusal(machine, native, STELE_COORDINATOR_LOAD_IN_PROGRESS, "retry");
    assert_ok(consumer_heartbeat(machine, &holder).err);
    expect_refusal(machine, native, STELE_UNRELEASED_INSTANCE_ID, "stop that consumer");

    machine_reload(machine, NULL); /* this time the holder has crashed */
    machine_advance(machine, SESSION_MS / 2 - 1);
    expect_refusal(machine, native, STELE_COORDINATOR_LOAD_IN_PROGRESS, "retry");
    machine_advance(machine, 1);
    expect_refusal(machine, kafka, STELE_UNRELEASED_INSTANCE_ID, "stop that consumer");
    consumers_settle(machine, &native, 1);
    assert_int_equal(native.owned_count, 4);
    assert_int_equal(native.epoch, holder.epoch);
}

/* A read-only coordinator does not tick, so a join can come before the holder is removed. */
static void test_an_expired_session_releases_the_instance_id(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 4);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("b", "t"), consumer_of("c", "t")};
    for (size_t i = 0; i < 3; i++) {
        all[i].instance_id = "static";
        all[i].is_kafka = true;
    }
    consumers_settle(machine, all, 1);
    for (size_t i = 1; i < 3; i++) {
        machine->now_ms += SESSION_MS - 1;
        expect_refusal(machine, all[i], STELE_UNRELEASED_INSTANCE_ID, "stop that consumer");
        machine->now_ms++;
        consumers_settle(machine, &all[i], 1);
        assert_int_equal(all[i].owned_count, 4);
        machine_reload(machine, NULL);
    }
}

static void test_an_absent_static_member_holds_up_no_rebalance(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 4);
    struct consumer absent = consumer_of("s", "t"), a = consumer_of("a", "t");
    absent.instance_id = "static";
    consumers_settle(machine, &absent, 1);
    absent.epoch = STELE_EPOCH_STATIC_LEAVE;
    consumer_heartbeat(machine, &absent);
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 2);
    machine_advance(machine, SESSION_MS - 1);
    consumer_heartbeat(machine, &a);
    machine_advance(machine, 1);
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 4);
}

static void test_a_pattern_can_name_an_internal_topic(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", "missing");
    a.pattern = ".*(?:" STELE_OFFSETS_TOPIC_NAME ").*";
    machine_set_topic(machine, STELE_OFFSETS_TOPIC_NAME, 2)->is_internal = true;
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 2);
}

static void test_topics_and_patterns_are_followed(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", "named");
    a.pattern = "named|log-[0-9]+|__.*";
    machine_set_topic(machine, "log-1", 1);
    machine_set_topic(machine, "log-1x", 1);
    machine_set_topic(machine, "xlog-1", 1);
    machine_set_topic(machine, STELE_OFFSETS_TOPIC_NAME, 1)->is_internal = true;
    static const struct {
        const char *topic, *cause;
        size_t partitions, owned;
    } changes[] = {{"log-2", "topic created", 2, 3},    {"named", "topic created", 4, 7},
                   {"log-1", "partitions added", 3, 9}, {"log-2", "topic deleted", 0, 7},
                   {"log-2", "topic created", 1, 8},    {"named", "topic deleted", 0, 4}};
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 1);
    for (size_t i = 0; i < STELE_ARRAY_LEN(changes); i++) {
        if (changes[i].partitions > 0)
            machine_set_topic(machine, changes[i].topic, changes[i].partitions);
        else
            machine_delete_topic(machine, changes[i].topic);
        machine_advance(machine, 0);
        expect_cause(machine, changes[i].cause, changes[i].topic);
        consumers_settle(machine, &a, 1);
        assert_int_equal(a.owned_count, changes[i].owned);
    }

    /* Neither an unrelated topic nor a new coordinator causes a rebalance. */
    int64_t end_offset = machine->end_offset;
    machine_set_topic(machine, "unrelated", 1);
    machine_advance(machine, 0);
    machine_reload(machine, NULL);
    consumers_settle(machine, &a, 1);
    assert_int_equal(machine->end_offset, end_offset);

    machine_set_topic(machine, "log-3", 1); /* while there is no coordinator */
    assert_ok(machine_load(machine));
    machine_advance(machine, 0);
    expect_cause(machine, "topics changed", "");

    a.pattern = NULL;
    a.topics[0] = "unrelated";
    a.is_full = true;
    consumer_heartbeat(machine, &a);
    expect_cause(machine, "subscription changed", "a, client app on host");
    assert_string_equal(machine_describe(machine, "g").members[0].revoking[0].topic, "log-1");
}

static void test_the_assignor_waits_for_its_interval(void **state)
{
    struct machine *machine = *state;
    machine->config.assignment_interval_ms = 100;
    assert_ok(machine_load(machine));
    machine_set_topic(machine, "t", 6);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("b", "t"), consumer_of("c", "t")};
    all[1].assignor = "range";
    for (size_t i = 0; i < 3; i++)
        consumer_heartbeat(machine, &all[i]);
    machine_advance(machine, 99);
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_ASSIGNING);
    machine_advance(machine, 1);
    assert_int_equal(machine_describe(machine, "g").assignment_epoch, 4);
    consumers_settle(machine, all, 3);
    assert_string_equal(machine_describe(machine, "g").assignor, "range");
    assert_int_equal(all[1].owned[0].partition, 2);
    assert_int_equal(all[1].owned[1].partition, 3);
}

static void test_bad_requests_are_refused(void **state)
{
    struct machine *machine = *state;
    machine->config.members_max = machine->config.groups_max = 1;
    assert_ok(machine_load(machine));
    machine_set_topic(machine, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", 1);
    const struct consumer good = consumer_of("a", "t");
    char long_text[2000];
    memset(long_text, 'x', sizeof long_text - 1);
    long_text[sizeof long_text - 1] = 0;
    struct consumer bad;
#define REFUSED(field, value, err, words) (bad = good, bad.field = (value), expect_refusal(machine, bad, err, words))
    REFUSED(group_id, "", STELE_INVALID_GROUP_ID, "use 1 to 255");
    REFUSED(group_id, long_text, STELE_INVALID_GROUP_ID, "1999 bytes");
    REFUSED(group_id, "a\xff", STELE_INVALID_GROUP_ID, "UTF-8");
    REFUSED(id[0], 0, STELE_INVALID_REQUEST, "member id");
    REFUSED(instance_id, "", STELE_INVALID_REQUEST, "group.instance.id");
    REFUSED(epoch, -3, STELE_INVALID_REQUEST, "epoch -3");
    REFUSED(owned_count, 1, STELE_INVALID_REQUEST, "no owned");
    REFUSED(session_timeout_ms, 999, STELE_INVALID_SESSION_TIMEOUT, "min.session.timeout.ms");
    REFUSED(assignor, "sticky", STELE_UNSUPPORTED_ASSIGNOR, "uniform or range");
    REFUSED(topics[0], long_text, STELE_INVALID_TOPIC_EXCEPTION, "1 to 249");
    static char long_pattern[INT16_MAX + 2];
    memset(long_pattern, 'a', sizeof long_pattern - 1);
    REFUSED(pattern, "(a", STELE_INVALID_REGULAR_EXPRESSION, "parenthesis");
    REFUSED(pattern, "(a)\\1", STELE_INVALID_REGULAR_EXPRESSION, "backreference");
    REFUSED(pattern, long_pattern, STELE_INVALID_REGULAR_EXPRESSION, "limit is 32767");
    REFUSED(pattern, "((ab){400}){350}", STELE_INVALID_REGULAR_EXPRESSION, "too complex");
    REFUSED(pattern, "(?!b)(.*a*){90}", STELE_INVALID_REGULAR_EXPRESSION, "simplify");
    bad = good;
    assert_ok(consumer_heartbeat(machine, &bad).err);
    REFUSED(id[0], 'b', STELE_GROUP_MAX_SIZE_REACHED, "group.consumer.max.size");
    REFUSED(group_id, "h", STELE_GROUP_MAX_SIZE_REACHED, "group.coordinator.max.groups");
    REFUSED(instance_id, "late", STELE_INVALID_REQUEST, "new member id");
}

static void test_the_work_of_a_pattern_with_a_lookahead_is_limited(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", NULL);
    a.pattern = "(?!b)(.*){45}";
    machine_set_topic(machine, "t", 1);
    consumers_settle(machine, &a, 1);

    /* A topic that the pattern cannot be matched against is skipped, also by the next coordinator. */
    char name[250] = {0};
    machine_set_topic(machine, memset(name, 'a', sizeof name - 1), 1);
    assert_ok(machine_load(machine));
    a.is_full = true;
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 1);
}

/** Returns the milliseconds until the group's patterns are matched. */
static int finish_matching(struct machine *machine, struct consumer *consumer, size_t assigned_count)
{
    int ms = 0;
    for (; stele_groups_deadline(machine->groups) <= machine->now_ms + 100; ms++) {
        assert_ok(consumer_heartbeat(machine, consumer).err);
        assert_true(consumer->assigned_count == assigned_count || consumer->assigned_count == 10);
        machine_advance(machine, 1);
    }
    return ms;
}

static void test_a_pattern_is_matched_in_bounded_steps(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", NULL);
    char name[250];
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "%0240d", i);
        machine_set_topic(machine, name, 1);
    }
    a.pattern = "(.*){20}99";
    assert_ok(consumer_heartbeat(machine, &a).err);
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_ASSIGNING);
    for (int i = 0; i < 90; i++) { /* one of these is where the matching has stopped */
        snprintf(name, sizeof name, "%0240d", i);
        machine_delete_topic(machine, name);
        machine_set_topic(machine, name, 1);
    }
    assert_in_range(finish_matching(machine, &a, 0), 500, 1000);
    consumers_settle(machine, &a, 1);
    assert_int_equal(a.owned_count, 10);

    /* The next coordinator takes nothing away while it matches. */
    int32_t epoch = machine_describe(machine, "g").group_epoch;
    assert_ok(machine_load(machine));
    assert_in_range(finish_matching(machine, &a, 10), 500, 1000);
    assert_int_equal(machine_describe(machine, "g").group_epoch, epoch);
}

#define COSTLY_PATTERN "((.*){1000}){2}" /* 6,000 steps per byte */

static void add_long_names(struct machine *machine, int count)
{
    char name[64];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "%046d", i);
        machine_set_topic(machine, name, 1);
    }
}

static struct consumer consumer_with_pattern(const char *group_id, const char *pattern)
{
    struct consumer consumer = consumer_of(group_id, NULL);
    consumer.group_id = group_id;
    consumer.pattern = pattern;
    return consumer;
}

static void test_costly_patterns_share_a_limited_time_and_take_turns(void **state)
{
    enum { NAMES = 20, NAME_WORK = 47 * 6000 };
    struct machine *machines[] = {*state, machine_new()};
    struct consumer all[2];
    int done_ms[2] = {0};
    machines[1]->config.pacer = machines[0]->config.pacer;
    assert_ok(machine_load(machines[1]));
    for (size_t i = 0; i < 2; i++) {
        add_long_names(machines[i], NAMES);
        all[i] = consumer_with_pattern("g", COSTLY_PATTERN);
        assert_ok(consumer_heartbeat(machines[i], &all[i]).err);
    }
    for (int ms = 1; ms < 1000; ms++) {
        for (int i = 0; i < 5; i++) /* these gain it nothing */
            assert_ok(consumer_heartbeat(machines[0], &all[0]).err);
        for (size_t i = 0; i < 2; i++) {
            machine_advance(machines[i], 1);
            if (done_ms[i] == 0 && machine_describe(machines[i], "g").state != STELE_GROUP_ASSIGNING)
                done_ms[i] = ms;
        }
    }
    const int both_ms = (2 * NAMES * NAME_WORK - STELE_PACER_BURST_WORK) / STELE_PACER_WORK_PER_MS;
    for (size_t i = 0; i < 2; i++) {
        assert_in_range(done_ms[i], both_ms * 2 / 3, both_ms + 50);
        consumers_settle(machines[i], &all[i], 1);
        assert_int_equal(all[i].owned_count, NAMES);
    }
    machine_free(machines[1]);
}

static void test_a_flood_of_costly_patterns_holds_up_no_cheap_one(void **state)
{
    enum { FLOOD_MS = 100 };
    struct machine *machine = *state;
    struct consumer costly = consumer_with_pattern("costly", COSTLY_PATTERN), cheap = consumer_with_pattern("g", "0*7");
    add_long_names(machine, 500);
    assert_ok(consumer_heartbeat(machine, &costly).err);
    for (int ms = 0; ms < FLOOD_MS; ms++) {
        struct consumer passing = consumer_with_pattern("passing", COSTLY_PATTERN "x");
        assert_ok(consumer_heartbeat(machine, &passing).err);
        passing.epoch = STELE_EPOCH_LEAVE;
        assert_ok(consumer_heartbeat(machine, &passing).err);
        if (ms == FLOOD_MS - 20)
            assert_ok(consumer_heartbeat(machine, &cheap).err);
        machine_advance(machine, 1);
    }
    assert_int_equal(machine_describe(machine, "g").members[0].target_count, 1);
    assert_int_equal(machine_describe(machine, "costly").state, STELE_GROUP_ASSIGNING);
    for (size_t i = 0; i < STELE_PACER_LANES; i++)
        assert_true(machine->pacer.lanes[i].busy_until - machine->now_ms * STELE_PACER_WORK_PER_MS <=
                    STELE_PACER_BURST_WORK + 2 * STELE_PACER_TURN_WORK);
}

static void test_the_history_is_bounded_and_reloaded(void **state)
{
    struct machine *machine = *state;
    for (int i = 0; i < STELE_GROUP_HISTORY_MAX; i++) {
        struct consumer a = consumer_of("a", "t");
        consumer_heartbeat(machine, &a);
        a.epoch = STELE_EPOCH_LEAVE;
        assert_int_equal(consumer_heartbeat(machine, &a).member_epoch, STELE_EPOCH_LEAVE);
    }
    assert_ok(machine_load(machine));
    struct stele_describe_group_response group = machine_describe(machine, "g");
    assert_int_equal(group.rebalance_count, STELE_GROUP_HISTORY_MAX);
    assert_int_equal(group.rebalances[0].group_epoch, STELE_GROUP_HISTORY_MAX + 2);
    assert_string_equal(group.rebalances[0].cause, "member joined");
    machine_reload(machine, NULL);
    assert_int_equal(machine_describe(machine, "g").rebalance_count, 1);
    expect_cause(machine, "member left", "a, client app on host");
}

static void test_a_log_that_lost_records_loads_with_one_owner_each(void **state)
{
    struct machine *machine = *state;
    struct consumer all[2];
    start_handover(machine, &all[0], &all[1]);
    consumers_settle(machine, all, 2);
    for (size_t first = 0; first < machine->log_count; first++) {
        for (size_t end = first + 1; end <= machine->log_count; end++) {
            struct machine *damaged = machine_new();
            machine_set_topic(damaged, "t", 4);
            for (size_t i = 0; i < machine->log_count; i++)
                if (i < first || i >= end)
                    machine_append(damaged, machine->log[i].key, machine->log[i].key_bytes, machine->log[i].value,
                                   machine->log[i].value_bytes);
            assert_ok(machine_load(damaged));
            machine_reload(damaged, NULL);
            struct consumer joined[] = {consumer_of("a", "t"), consumer_of("b", "t"), consumer_of("c", "t")};
            consumers_settle(damaged, joined, 3);
            assert_int_equal(joined[0].owned_count + joined[1].owned_count + joined[2].owned_count, 4);
            machine_free(damaged);
        }
    }
}

static void test_a_large_group_settles_with_few_records(void **state)
{
    enum { MEMBERS = 1000 };
    struct machine *machine = *state;
    machine->config.assignment_interval_ms = 100;
    assert_ok(machine_load(machine));
    struct consumer *all = test_calloc(MEMBERS + 1, sizeof *all);
    for (int i = 0; i <= MEMBERS; i++) {
        char id[16];
        snprintf(id, sizeof id, "m%d", i);
        all[i] = consumer_of(id, "t");
    }
    consumers_settle(machine, all, MEMBERS);
    machine_set_topic(machine, "t", 10 * MEMBERS);
    assert_true(consumers_settle(machine, all, MEMBERS) <= 3);
    for (int i = 0; i < MEMBERS; i++)
        assert_int_equal(all[i].owned_count, 10);

    /* One more member: its own 4 records, 2 epochs, a target and 2 steps for 9 donors, and an epoch for the rest. */
    int64_t end_offset = machine->end_offset;
    assert_true(consumers_settle(machine, all, MEMBERS + 1) <= 4);
    assert_int_equal(all[MEMBERS].owned_count, 9);
    assert_true(machine->end_offset - end_offset <= MEMBERS + 30);

    int64_t calls = machine->memory.mem.calls;
    end_offset = machine->end_offset;
    for (int i = 0; i < MEMBERS; i++)
        consumer_heartbeat(machine, &all[i]);
    assert_int_equal(machine->memory.mem.calls, calls);
    assert_int_equal(machine->end_offset, end_offset);
    test_free(all);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_partition_moves_only_after_its_owner_has_released_it),
        TEST(test_a_delayed_heartbeat_releases_nothing),
        TEST(test_a_member_that_never_took_a_partition_releases_it),
        TEST(test_lost_responses_and_fenced_epochs),
        TEST(test_partitions_are_granted_only_after_a_new_record),
        TEST(test_timeouts_remove_a_member),
        TEST(test_a_closed_connection_starts_the_grace_period),
        TEST(test_waiters),
        TEST(test_a_static_member_restarts_without_a_rebalance),
        TEST(test_a_static_member_keeps_its_place_after_a_load),
        TEST(test_an_expired_session_releases_the_instance_id),
        TEST(test_an_absent_static_member_holds_up_no_rebalance),
        TEST(test_a_pattern_can_name_an_internal_topic),
        TEST(test_topics_and_patterns_are_followed),
        TEST(test_the_assignor_waits_for_its_interval),
        TEST(test_bad_requests_are_refused),
        TEST(test_the_work_of_a_pattern_with_a_lookahead_is_limited),
        TEST(test_a_pattern_is_matched_in_bounded_steps),
        TEST(test_costly_patterns_share_a_limited_time_and_take_turns),
        TEST(test_a_flood_of_costly_patterns_holds_up_no_cheap_one),
        TEST(test_the_history_is_bounded_and_reloaded),
        TEST(test_a_log_that_lost_records_loads_with_one_owner_each),
        TEST(test_a_large_group_settles_with_few_records),
    };
    return cmocka_run_group_tests_name("membership", tests, NULL, NULL);
}
