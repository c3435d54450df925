/* A step notices a group whose invariants are broken. */
#include "base/check.h"
#include "coordinator/state/classic_state.h"
#include "coordinator/test/classic_consumer.h"

#include <setjmp.h>
#include <stdlib.h>

static jmp_buf escape;
static const char *broken;
static bool is_expecting;

void stele_assert_fail(const char *condition, const char *file, int line)
{
    broken = condition;
    if (is_expecting)
        longjmp(escape, 1);
    fail_msg("%s:%d: %s", file, line, condition);
    abort();
}

/** A refused commit touches the group and changes nothing. */
static void expect_broken(struct machine *machine, const char *words)
{
    broken = "nothing";
    is_expecting = true;
    if (setjmp(escape) == 0) {
#ifdef STELE_DCHECKS
        (void)machine_commit(machine, "g", "stranger", 1, (struct stele_commit_partition){.topic = "t"});
#else
        stele_coord_group_check(stele_coord_group_find(machine->groups, "g"));
#endif
    }
    is_expecting = false;
    if (strstr(broken, words) == NULL)
        fail_msg("expected '%s', but the assertion that failed is '%s'", words, broken);
}

#define EXPECT_BROKEN(field, value, words)                                                                             \
    do {                                                                                                               \
        __typeof__(field) kept = (field);                                                                              \
        (field) = (value);                                                                                             \
        expect_broken(machine, words);                                                                                 \
        (field) = kept;                                                                                                \
    } while (0)

static void test_consumer_group(void **state)
{
    struct machine *machine = *state;
    struct consumer consumers[] = {consumer_of("a", "t"), consumer_of("b", "t")};
    machine_set_topic(machine, "t", 4);
    consumers_settle(machine, consumers, 2);
    struct coord_group *group = stele_coord_group_find(machine->groups, "g");
    struct coord_member *a = stele_coord_member_find(group, "a"), *b = stele_coord_member_find(group, "b");
    expect_broken(machine, "nothing");
    EXPECT_BROKEN(a->epoch, group->epoch + 1, "member->epoch <= group->epoch");
    EXPECT_BROKEN(group->assignment_epoch, group->epoch + 1, "assignment_epoch");
    EXPECT_BROKEN(group->unsettled_count, 1, "unsettled");
    EXPECT_BROKEN(group->slots->owner, group->slots->owner == a ? b : a, "stele_coord_owns");
    a->is_settled = false;
    EXPECT_BROKEN(a->revoking, b->assigned, "owners ==");
    EXPECT_BROKEN(a->target, b->target, "heir->target");
}

static void test_classic_group(void **state)
{
    struct machine *machine = *state;
    struct classic_consumer consumer;
    machine_set_topic(machine, "t", 4);
    classic_consumer_init(machine, &consumer, "t", false);
    for (int i = 0; i < 100 && consumer.phase != CLASSIC_RUNNING; i++) {
        assert_ok(classic_consumer_poll(machine, &consumer));
        machine_advance(machine, 100);
    }
    struct coord_classic *classic = stele_coord_group_find(machine->groups, "g")->classic;
    assert_int_equal(classic->state, STELE_GROUP_STABLE);
    expect_broken(machine, "nothing");
    EXPECT_BROKEN(classic->state, STELE_GROUP_EMPTY, "STELE_GROUP_EMPTY");
    EXPECT_BROKEN(classic->members->is_joining, true, "is_joining");
    EXPECT_BROKEN(classic->joining_count, 1, "joining_count");
    EXPECT_BROKEN(classic->group->protocols->supporters, 2, "supporters");
    stele_coord_timer_set(&classic->members->timer, INT64_MAX);
    expect_broken(machine, "member->timer");
    classic_consumer_deinit(&consumer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_consumer_group, machine_setup, machine_teardown),
        cmocka_unit_test_setup_teardown(test_classic_group, machine_setup, machine_teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
