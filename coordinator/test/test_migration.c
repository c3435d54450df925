/* Changing a live group's protocol: examples and failing allocations. test_model.c has the seeded runs. */
#include "coordinator/test/classic_consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 6, APPS = 3 };

/** An application runs a consumer of one protocol at a time. */
struct app {
    enum { STOPPED, CLASSIC, MODERN } protocol;
    const char *instance_id;
    union {
        struct consumer consumer;
        struct classic_consumer classic;
    };
};

static struct machine *machine;
static struct app apps[APPS];
static struct app *const a = &apps[0], *const b = &apps[1], *const c = &apps[2];
static bool is_cooperative;
static bool reloads;           /* after each request of the first rounds */
static enum stele_err failure; /* of the machine */

static int setup(void **state)
{
    (void)state;
    machine = machine_new();
    machine_set_topic(machine, "t", PARTITIONS);
    memset(apps, 0, sizeof apps);
    is_cooperative = true;
    reloads = false;
    failure = STELE_OK;
    return 0;
}

static void crash(struct app *app)
{
    if (app->protocol == CLASSIC)
        classic_consumer_deinit(&app->classic);
    app->protocol = STOPPED;
}

static int teardown(void **state)
{
    (void)state;
    for (struct app *app = apps; app < apps + APPS; app++)
        crash(app);
    machine_free(machine);
    return 0;
}

static void start_classic(struct app *app)
{
    classic_consumer_init(machine, &app->classic, "t", is_cooperative);
    app->consumer.instance_id = app->instance_id;
    app->protocol = CLASSIC;
}

static void start_modern(struct app *app)
{
    char id[32];
    snprintf(id, sizeof id, "m%d", (int)++machine->nonces);
    app->consumer = consumer_of(id, "t");
    app->consumer.instance_id = app->instance_id;
    app->protocol = MODERN;
}

static unsigned partitions_of(const struct app *app)
{
    unsigned partitions = 0;
    for (size_t i = 0; app->protocol != STOPPED && i < app->consumer.owned_count; i++)
        partitions |= 1U << app->consumer.owned[i].partition;
    return partitions;
}

/** One step of a consumer that must not be fenced. No partition may have two owners afterwards. */
static void poll(struct app *app)
{
    if (failure != STELE_OK || app->protocol == STOPPED)
        return;
    if (app->protocol == CLASSIC) {
        bool has_partitions = app->consumer.owned_count > 0;
        failure = classic_consumer_poll(machine, &app->classic);
        assert_int_not_equal(app->classic.err, STELE_ILLEGAL_GENERATION);
        assert_false(app->classic.err == STELE_UNKNOWN_MEMBER_ID && has_partitions);
    } else {
        struct stele_group_heartbeat_response response;
        failure = consumer_send(machine, &app->consumer, NULL, &response);
        if (failure != STELE_OK)
            return;
        assert_ok(response.err);
        consumer_receive(&app->consumer, &response);
        consumer_apply(&app->consumer);
    }
    for (const struct app *other = apps; other < apps + APPS; other++)
        assert_true(other == app || (partitions_of(other) & partitions_of(app)) == 0);
}

static void poll_until(struct app *app, enum classic_phase phase)
{
    for (int i = 0; app->classic.phase != phase; i++) {
        assert_true(i < 20);
        poll(app);
    }
}

static struct stele_describe_group_response describe(void)
{
    return machine_describe(machine, "g");
}

static bool is_classic_group(void)
{
    return describe().protocol_type != NULL;
}

static void run(int rounds)
{
    for (int round = 0; round < rounds && failure == STELE_OK; round++) {
        for (struct app *app = apps; app < apps + APPS; app++) {
            poll(app);
            if (!reloads || round >= 12)
                continue;
            if (is_classic_group()) /* it does not store that it is rebalancing */
                assert_ok(machine_load(machine));
            else
                machine_reload(machine, NULL);
            for (struct app *other = apps; other < apps + APPS; other++)
                other->consumer.has_new_owned = true;
        }
        if (failure == STELE_OK)
            failure = stele_groups_tick(machine->groups, machine_step(machine));
    }
}

/** No time passes, so nothing depends on a timeout. */
static void settle(void)
{
    run(40);
    assert_ok(failure);
    int running = (a->protocol != STOPPED) + (b->protocol != STOPPED) + (c->protocol != STOPPED);
    assert_int_equal(describe().state, STELE_GROUP_STABLE);
    assert_int_equal(describe().member_count, running);
    for (const struct app *app = apps; app < apps + APPS; app++)
        assert_true(app->protocol == STOPPED || (int)app->consumer.owned_count * running == PARTITIONS);
}

/** A static classic member stops without a word. */
static void stop(struct app *app)
{
    struct stele_group_heartbeat_response response;
    app->consumer.epoch = app->instance_id != NULL ? STELE_EPOCH_STATIC_LEAVE : STELE_EPOCH_LEAVE;
    if (failure == STELE_OK && app->protocol == MODERN)
        failure = consumer_send(machine, &app->consumer, NULL, &response);
    else if (failure == STELE_OK && app->instance_id == NULL)
        failure = classic_consumer_leave(machine, &app->classic);
    crash(app);
}

static enum stele_err commit(const struct app *app, int32_t partition, int64_t offset)
{
    return machine_commit(machine, "g", app->consumer.id, app->consumer.epoch,
                          (struct stele_commit_partition){.topic = "t", .partition = partition, .offset = offset})
        .err;
}

static void commit_all(int64_t offset)
{
    for (const struct app *app = apps; app < apps + APPS; app++)
        for (size_t i = 0; i < app->consumer.owned_count; i++)
            assert_ok(commit(app, app->consumer.owned[i].partition, offset));
}

static void expect_members(size_t classic_count)
{
    struct stele_describe_group_response group = describe();
    size_t count = 0;
    for (size_t i = 0; i < group.member_count; i++) {
        count += (size_t)group.members[i].is_classic;
        assert_string_equal(group.members[i].topics[0], "t");
        assert_int_equal(group.members[i].assignment[0].partition_count, PARTITIONS / APPS);
    }
    assert_int_equal(count, classic_count);
    struct stele_list_groups_response list;
    assert_ok(stele_groups_list(machine->groups, machine_step(machine), &list));
    assert_int_equal(list.groups[0].protocol_type != NULL, classic_count == APPS);
    assert_int_equal(stele_groups_count(machine->groups).members, APPS);
}

static void test_a_rolling_restart_changes_the_protocol_and_back(void **state)
{
    for (int variant = 0; variant < 8; variant++) {
        setup(state);
        is_cooperative = (variant & 1) != 0;
        reloads = (variant & 2) != 0;
        for (size_t i = 0; i < APPS; i++) {
            apps[i].instance_id = (variant & 4) != 0 ? &"abc"[i] : NULL;
            start_classic(&apps[i]);
        }
        settle();
        for (int restart = 0; restart < 2 * APPS; restart++) {
            struct app *app = &apps[restart % APPS];
            unsigned before = partitions_of(app);
            commit_all(restart);
            stop(app);
            if (app->instance_id == NULL)
                run(restart); /* the successor finds the others in different phases */
            (restart < APPS ? start_modern : start_classic)(app);
            settle();
            expect_members((size_t)abs(restart + 1 - APPS));
            assert_true(app->instance_id == NULL || restart == 2 * APPS - 1 || partitions_of(app) == before);
            assert_int_equal(machine_offset(machine, "g", "t", restart), restart);
        }
        assert_string_equal(describe().rebalances[0].cause, "protocol changed");
        assert_string_equal(describe().assignor, a->classic.protocol);
        machine_reload(machine, NULL);
        teardown(state);
    }
}

static void test_an_upgrade_leaves_an_eager_member_its_partitions(void **state)
{
    (void)state;
    is_cooperative = false;
    start_classic(a);
    settle();
    start_modern(b);
    poll(b);
    poll(b);
    assert_int_equal(partitions_of(b), 0);
    assert_ok(commit(a, 5, 7));
    poll(a);
    assert_int_equal(a->classic.err, STELE_REBALANCE_IN_PROGRESS);
    poll(a); /* one JoinGroup releases them */
    poll(b);
    assert_int_equal(b->consumer.owned_count, PARTITIONS / 2);
    assert_int_equal(commit(a, b->consumer.owned[0].partition, 8), STELE_ILLEGAL_GENERATION);
}

static void test_an_upgrade_waits_for_partitions_that_are_being_revoked(void **state)
{
    (void)state;
    start_classic(a);
    settle();
    start_classic(b);
    poll_until(b, CLASSIC_JOINING);
    poll(b);
    poll(b);
    poll_until(a, CLASSIC_SYNCED); /* half of what it consumes is in no assignment now */
    assert_int_equal(a->consumer.assigned_count, PARTITIONS / 2);
    machine_reload(machine, NULL);
    start_modern(c);
    poll(c);
    for (int i = 0; i < 20; i++) {
        poll(b);
        poll(c);
    }
    assert_int_equal(a->consumer.owned_count, PARTITIONS);
    settle();
}

/** `b` is to get partitions that the cooperative `a` has. */
static void begin_handover(void)
{
    start_classic(a);
    settle();
    start_modern(b);
    poll(b);
    poll_until(a, CLASSIC_SYNCED);
}

static void test_a_cooperative_member_releases_only_what_it_has_revoked(void **state)
{
    (void)state;
    begin_handover();
    poll(b);
    assert_int_equal(partitions_of(b), 0);
    for (int32_t partition = 0; partition < PARTITIONS; partition++)
        assert_ok(commit(a, partition, 7));
    settle();
}

static void test_a_classic_member_is_told_when_its_partitions_are_free(void **state)
{
    (void)state;
    start_modern(a);
    settle();
    start_classic(b);
    poll_until(b, CLASSIC_RUNNING);
    poll(b);
    assert_ok(b->classic.err);
    assert_int_equal(partitions_of(b), 0);
    settle();
}

static void test_a_classic_member_gets_partitions_only_after_a_new_record(void **state)
{
    (void)state;
    is_cooperative = false;
    begin_handover();
    settle();
    a->consumer.is_full = true;
    poll_until(a, CLASSIC_JOINED);
    int64_t end_offset = machine->end_offset;
    poll(a);
    assert_true(machine->step.wait_offset > end_offset);
}

static void test_a_member_that_was_removed_cannot_commit_its_former_partitions(void **state)
{
    (void)state;
    begin_handover();
    settle();
    struct app zombie = *a;
    a->protocol = STOPPED;
    for (int ms = 0; ms <= SESSION_MS; ms += 1000) {
        machine_advance(machine, 1000);
        poll(b);
    }
    assert_int_equal(b->consumer.owned_count, PARTITIONS);
    *a = zombie;
    a->classic.phase = CLASSIC_UNJOINED;
    assert_ok(classic_consumer_poll(machine, &a->classic));
    assert_ok(classic_consumer_poll(machine, &a->classic));
    assert_int_equal(a->classic.phase, CLASSIC_JOINED);
    machine_reload(machine, NULL);
    zombie = *a;
    assert_int_equal(commit(&zombie, zombie.consumer.owned[0].partition, 7), STELE_ILLEGAL_GENERATION);
    while (a->classic.phase != CLASSIC_JOINING) /* it revokes them and rejoins */
        assert_ok(classic_consumer_poll(machine, &a->classic));
    assert_int_equal(commit(&zombie, zombie.consumer.owned[0].partition, 7), STELE_ILLEGAL_GENERATION);
}

static void test_a_classic_member_that_does_not_rejoin_is_removed(void **state)
{
    (void)state;
    start_classic(a);
    settle();
    start_modern(b);
    for (int ms = 0; ms < REVOKE_MS; ms += 1000) {
        poll(b);
        assert_ok(classic_consumer_heartbeat(machine, &a->classic));
        assert_int_equal(a->classic.err, STELE_REBALANCE_IN_PROGRESS);
        machine_advance(machine, 1000);
    }
    assert_int_equal(describe().member_count, 1);
    assert_string_equal(describe().rebalances[1].cause, "rebalance timeout expired");
}

static void test_a_downgrade_waits_until_the_members_have_one_epoch(void **state)
{
    (void)state;
    start_classic(a);
    start_classic(b);
    settle();
    start_modern(c);
    settle();
    machine_set_topic(machine, "t", PARTITIONS + APPS);
    machine_advance(machine, 0);
    poll_until(a, CLASSIC_JOINED); /* a has the epoch of this change, and b will have the next */
    poll_until(a, CLASSIC_RUNNING);
    stop(c);
    poll_until(b, CLASSIC_JOINED);
    poll(b);
    assert_false(is_classic_group());
    run(40);
    assert_true(is_classic_group());
    assert_int_equal(a->consumer.owned_count + b->consumer.owned_count, PARTITIONS + APPS);
}

static void test_a_downgraded_group_rebalances_after_a_load(void **state)
{
    (void)state;
    begin_handover();
    settle();
    stop(b);
    assert_true(is_classic_group());
    assert_ok(machine_load(machine));
    settle();
}

static void test_a_group_is_downgraded_after_a_session_has_expired(void **state)
{
    (void)state;
    begin_handover();
    settle();
    crash(b);
    for (int ms = 0; ms < SESSION_MS; ms += 1000) {
        poll(a);
        machine_advance(machine, 1000);
    }
    settle();
    assert_true(is_classic_group());
}

static void expect_no_upgrade(enum stele_err err, const char *words)
{
    struct consumer modern = consumer_of("modern", "t");
    int64_t end_offset = machine->end_offset;
    struct stele_group_heartbeat_response response = consumer_heartbeat(machine, &modern);
    if (strstr(response.message, words) == NULL)
        fail_msg("'%s' lacks '%s'", response.message, words);
    assert_int_equal(response.err, err);
    assert_int_equal(machine->end_offset, end_offset);
    settle();
}

static void restart_with(const char *protocol_type, const char *protocol, const char *user_data)
{
    stop(a);
    start_classic(a);
    a->classic.protocol_type = protocol_type;
    a->classic.protocol = protocol;
    a->classic.user_data = user_data;
    settle();
}

static void test_some_groups_cannot_be_upgraded(void **state)
{
    (void)state;
    start_classic(a);
    restart_with("connect", "sessioned", NULL);
    expect_no_upgrade(STELE_GROUP_ID_NOT_FOUND, "protocol type");
    restart_with("consumer", "stream", "tasks");
    expect_no_upgrade(STELE_GROUP_ID_NOT_FOUND, "user data");
    restart_with("consumer", "cooperative-sticky", "as librdkafka");
    machine->policy.may_upgrade = false;
    expect_no_upgrade(STELE_GROUP_ID_NOT_FOUND, "group.consumer.migration.policy");
    machine->policy.may_upgrade = machine->has_old_nodes = true;
    machine->config.members_max = 1;
    assert_ok(machine_load(machine));
    expect_no_upgrade(STELE_GROUP_ID_NOT_FOUND, "feature level");
    machine->has_old_nodes = false;
    expect_no_upgrade(STELE_GROUP_MAX_SIZE_REACHED, "group.consumer.max.size");
    machine->config.members_max = 2;
    assert_ok(machine_load(machine));
    start_modern(b);
    settle();
}

static enum stele_err try_join(const char *protocol_type, const char *protocol, const char *member_id)
{
    int64_t end_offset = machine->end_offset;
    start_classic(c);
    c->classic.protocol_type = protocol_type;
    c->classic.protocol = protocol;
    assert_true(strlen(member_id) < sizeof c->consumer.id);
    memmove(c->consumer.id, member_id, strlen(member_id) + 1);
    poll(c);
    crash(c);
    assert_int_equal(machine->end_offset, end_offset);
    return (enum stele_err)c->classic.joined.error_code;
}

static void test_some_members_cannot_join_a_consumer_group(void **state)
{
    (void)state;
    begin_handover();
    settle();
    const char *common = a->classic.protocol;
    assert_int_equal(try_join("consumer", common, ""), STELE_MEMBER_ID_REQUIRED);
    assert_int_equal(try_join("connect", common, ""), STELE_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(try_join("consumer", "range", ""), STELE_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(try_join("consumer", common, b->consumer.id), STELE_UNKNOWN_MEMBER_ID);
    assert_int_equal(try_join("consumer", common, "\xff"), STELE_UNKNOWN_MEMBER_ID);
    struct consumer impostor = consumer_of(a->consumer.id, "t");
    assert_int_equal(consumer_heartbeat(machine, &impostor).err, STELE_UNKNOWN_MEMBER_ID);
    machine->config.members_max = 2;
    machine_reload(machine, NULL);
    assert_int_equal(try_join("consumer", common, ""), STELE_GROUP_MAX_SIZE_REACHED);

    machine->policy.may_upgrade = machine->policy.may_downgrade = false;
    assert_int_equal(try_join("consumer", common, ""), STELE_INCONSISTENT_GROUP_PROTOCOL);
    stop(b); /* a member that is in the group stays, and the group is not downgraded */
    settle();
    assert_false(is_classic_group());
}

static void test_every_allocation_can_fail(void **state)
{
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at += stele_test_stride(1)) {
        setup(state);
        a->instance_id = "a";
        start_classic(a);
        start_classic(b);
        run(16);
        stele_test_mem_fail(&machine->memory, at, false);
        start_modern(c);
        run(6);
        stop(a);
        start_classic(a);
        run(8);
        if (failure == STELE_OK)
            failure = machine_load(machine);
        stop(c);
        has_failed = machine->memory.has_failed;
        assert_int_equal(failure, has_failed ? STELE_NO_MEMORY : STELE_OK);
        stele_test_mem_fail(&machine->memory, 0, false);
        assert_true(has_failed || is_classic_group());
        teardown(state);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_an_upgrade_leaves_an_eager_member_its_partitions),
        TEST(test_an_upgrade_waits_for_partitions_that_are_being_revoked),
        TEST(test_a_cooperative_member_releases_only_what_it_has_revoked),
        TEST(test_a_classic_member_is_told_when_its_partitions_are_free),
        TEST(test_a_classic_member_gets_partitions_only_after_a_new_record),
        TEST(test_a_member_that_was_removed_cannot_commit_its_former_partitions),
        TEST(test_a_classic_member_that_does_not_rejoin_is_removed),
        TEST(test_a_downgrade_waits_until_the_members_have_one_epoch),
        TEST(test_a_downgraded_group_rebalances_after_a_load),
        TEST(test_a_group_is_downgraded_after_a_session_has_expired),
        TEST(test_some_groups_cannot_be_upgraded),
        TEST(test_some_members_cannot_join_a_consumer_group),
        cmocka_unit_test(test_a_rolling_restart_changes_the_protocol_and_back),
        cmocka_unit_test(test_every_allocation_can_fail),
    };
    return cmocka_run_group_tests_name("migration", tests, NULL, NULL);
}
