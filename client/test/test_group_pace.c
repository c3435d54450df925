/* Consumers whose application pauses, is woken, or makes mistakes. */
#include "client/core/calls.h"
#include "client/test/peer_group.h"

#define MANUAL GROUP_SETTINGS({"enable.auto.commit", "false"})

/* Only the I/O thread works. It must be able to sleep most of the time. */
static void stay_away(struct peer_group *group, int ms)
{
    int busy_turns = 0;
    for (int i = 0; i < ms / 10; i++) {
        const int64_t due_ms = stele_client__background_turn(group->client);
        busy_turns += due_ms <= group_now_ms(group);
        group->peer.env.mono_us += 10000;
    }
    assert_true(busy_turns < ms / 100);
}

static void commit_async(struct peer_group *group, int64_t offset)
{
    const struct stele_topic_offset wanted = {"t", 0, offset, NULL};
    assert_int_equal(stele_group_consumer_commit_async(group->consumer, &wanted, 1, group_commit_logged, group).code,
                     0);
}

static void test_commits_follow_slow_work(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_append(group, 0, 100);
    for (int i = 0; i < 50; i++) {
        group_expect_record(group, 0, i);
        group->peer.env.mono_us += 100000;
        commit_async(group, i + 1);
    }
    assert_in_range(group->committed[0], 45, 50);
}

static void test_a_commit_outlasts_a_pause_before_its_first_attempt(void **state)
{
    struct peer_group *group = *state;
    group_open(group, MANUAL);
    commit_async(group, 1);
    group->peer.env.mono_us += 125000000;
    group_poll(group, 3000);
    group_expect(group, "outsider-commit 0@1; done 0; ");
}

static void test_a_plain_next_runs_queued_callbacks(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_view record;
    group_join(group, NULL, 0x1);
    group_append(group, 1, 9);
    struct stele_consumer *plain = stele_consumer_new(group->client, "t", NULL, NULL);
    assert_int_equal(stele_consumer_assign(plain, 1, 0).code, 0);
    assert_int_equal(stele_consumer_next(plain, 1000, &record).code, 0);
    commit_async(group, 7);
    group_assign(group, 0x3);
    stay_away(group, 8000); /* with a rebalance and an automatic commit due */
    assert_int_equal(group->committed[0], 7);
    assert_memory_equal(record.value, "r0", 2);
    group->log[0] = 0;
    assert_int_equal(stele_consumer_next(plain, 0, &record).code, 0);
    group_expect(group, "done 0; ");
    stele_consumer_free(plain);
}

static void misuse_then_seek(void *arg, const struct stele_reset *reset)
{
    struct peer_group *group = arg;
    struct stele_record_view record;
    group_expect_error(stele_group_consumer_next(group->consumer, 0, &record, NULL), STELE_INVALID_ARGUMENT,
                       "callback");
    stele_group_consumer_free(group->consumer); /* refused */
    assert_int_equal(stele_group_consumer_seek(group->consumer, "t", 0, reset->new_offset + 2).code, 0);
}

static void test_only_next_resets_a_position(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_append(group, 0, 5);
    stele_group_consumer_on_reset(group->consumer, misuse_then_seek, group);
    assert_int_equal(stele_group_consumer_seek(group->consumer, "t", 0, 99).code, 0);
    stay_away(group, 3000);
    group_poll(group, 100);
    assert_int_equal(stele_group_consumer_position(group->consumer, "t", 0), 99);
    group_expect_record(group, 0, 2);
}

static void wake(void *arg, const struct stele_commit_report *report)
{
    (void)report;
    stele_client_wake(arg);
}

static void test_a_wake_up_ends_commit_and_next(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_view record;
    group_join(group, MANUAL, 0x1);
    group->commits = (struct group_script){{STELE_OK, STELE_COORDINATOR_LOAD_IN_PROGRESS}, 2};
    assert_int_equal(stele_group_consumer_commit_async(group->consumer, NULL, 0, wake, group->client).code, 0);
    assert_int_equal(
        stele_group_consumer_commit(group->consumer, &(struct stele_topic_offset){"t", 0, 3, NULL}, 1).code,
        STELE_CANCELLED);
    assert_int_equal(stele_group_consumer_next(group->consumer, 1000, &record, NULL).code, STELE_CANCELLED);
    group_idle(group, 2000);
    assert_int_equal(group->committed[0], 3);
}

static void test_a_fork_does_not_repeat_commits(void **state)
{
    struct peer_group *group = *state;
    group_open(group, MANUAL);
    commit_async(group, 1);
    stele_client__lose_to_fork(group->client);
    group_poll(group, 3000);
    group_expect(group, "done 7; ");
}

static void test_wrong_arguments(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_view record;
    group_open(group, NULL);
    struct stele_consumer *plain = stele_consumer_new(group->client, "t", NULL, NULL);
    stele_consumer_pause(plain, -1);
    stele_consumer_resume(plain, 99);
    stele_consumer_unassign(NULL, 0);
    assert_null(stele_consumer_new(group->client, NULL, NULL, NULL));
    assert_null(stele_group_consumer_new(NULL, NULL, NULL));
    assert_int_equal(stele_consumer_next(plain, 0, NULL).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_consumer_next(NULL, 0, &record).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_group_consumer_next(NULL, 0, &record, NULL).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_group_consumer_assign(group->consumer, NULL, 1).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_group_consumer_unsubscribe(NULL).code, STELE_INVALID_ARGUMENT);
    stele_consumer_free(plain);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_commits_follow_slow_work),
        GROUP_TEST(test_a_commit_outlasts_a_pause_before_its_first_attempt),
        GROUP_TEST(test_a_plain_next_runs_queued_callbacks),
        GROUP_TEST(test_only_next_resets_a_position),
        GROUP_TEST(test_a_wake_up_ends_commit_and_next),
        GROUP_TEST(test_a_fork_does_not_repeat_commits),
        GROUP_TEST(test_wrong_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
