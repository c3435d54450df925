/* Commits of a group consumer: automatic, synchronous, pipelined, and without membership. */
#include "client/test/peer_group.h"

#include <string.h>

#define MANUAL GROUP_SETTINGS({"enable.auto.commit", "false"})

static void commit_async(struct peer_group *group, int32_t partition, int64_t offset)
{
    struct stele_topic_offset wanted = {"t", partition, offset, NULL};
    assert_int_equal(stele_group_consumer_commit_async(group->consumer, &wanted, 1, group_commit_logged, group).code,
                     0);
}

static struct stele_result commit(struct peer_group *group, int32_t partition, int64_t offset)
{
    return stele_group_consumer_commit(group->consumer, &(struct stele_topic_offset){"t", partition, offset, NULL}, 1);
}

static void test_automatic_commits_cover_only_finished_records(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x1);
    stele_group_consumer_on_auto_commit(group->consumer, group_commit_logged, group);
    group_append(group, 0, 3);
    group_expect_record(group, 0, 0);
    group_poll(group, 6000); /* the application is still working on record 0 */
    group_expect(group, "");
    group_expect_record(group, 0, 1);
    group_poll(group, 10);
    group_expect(group, "commit 0@1; done 0; ");
    group_expect_record(group, 0, 2);
    group->commits = (struct group_script){{STELE_INVALID_COMMIT_OFFSET_SIZE}, 1};
    group_idle(group, 60000);
    group_expect(group, "done 28; commit 0@3; done 0; "); /* and none for an unchanged position */
}

static void test_free_commits_nothing(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x1);
    group_append(group, 0, 1);
    group_expect_record(group, 0, 0);
    stele_group_consumer_free(group->consumer);
    group->consumer = NULL;
    group_poll(group, 20000);
    group_expect(group, "");
}

static void test_metadata_and_errors_per_partition(void **state)
{
    struct peer_group *group = *state;
    struct stele_committed_offsets *found = NULL;
    const struct stele_topic_offset offsets[] = {
        {"t", 0, 7, "note"}, {"t", 2, 8, NULL}, {"t", 1, 9, "longer than the thirty-one bytes that fit"}};
    group_join(group, MANUAL, 0x3);
    assert_int_equal(stele_group_consumer_commit_async(group->consumer, offsets, 3, group_commit_logged, group).code,
                     0);
    assert_int_equal(stele_group_consumer_committed(group->consumer, NULL, 0, &found).code, 0);
    group_expect(group, "commit 0@7; done 0 113 12; ");
    assert_int_equal(found->offsets[0]->offset, 7);
    assert_string_equal(found->offsets[0]->metadata, "note");
    assert_int_equal(found->offsets[1]->offset, -1);
    stele_committed_offsets_free(found);
    group_expect_error(stele_group_consumer_commit(group->consumer, &offsets[2], 1), 12, "t-1: the node's words");
    group_expect_error(commit(group, 0, -1), STELE_INVALID_ARGUMENT, "negative");
}

static void test_a_retry_keeps_the_order(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group->commits = (struct group_script){{STELE_OK, STELE_COORDINATOR_LOAD_IN_PROGRESS}, 2};
    for (int offset = 1; offset <= 3; offset++)
        commit_async(group, 0, offset);
    group_poll(group, 100);
    group_expect(group, "commit 0@1; commit 0@3; done 0; commit 0@2; commit 0@3; done 0; done 0; ");
}

static void test_a_stale_epoch_is_retried(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_assign(group, 0x1);
    int64_t before_ms = group_now_ms(group);
    assert_int_equal(commit(group, 0, 5).code, 0);
    assert_in_range(group_now_ms(group) - before_ms, 0, 20);
    group_expect(group, "commit 0@5; ");
}

static void regain(struct peer_group *group, const struct stele_rebalance *event)
{
    if (event->kind == STELE_REBALANCE_ASSIGNED)
        group->in_rebalance = NULL;
    else
        commit_async(group, 0, 6);
}

/* Another member may have committed a later offset between the two ownerships. */
static void test_no_retry_across_a_loss(void **state)
{
    struct peer_group *group = *state;
    peer_cluster(&group->peer, 3);
    group_join(group, MANUAL, 0x1);
    group->commits.count = PEER_SCRIPT;
    for (int i = 0; i < PEER_SCRIPT; i++)
        group->commits.errs[i] = STELE_STALE_MEMBER_EPOCH;
    group->heartbeats = (struct group_script){{STELE_UNKNOWN_MEMBER_ID}, 1};
    group->in_rebalance = regain;
    commit_async(group, 0, 5);
    group_idle(group, 5000);
    assert_null(group->in_rebalance);
    assert_null(strstr(group->log, "commit"));
    assert_null(strstr(group->log, "done 0"));
    assert_non_null(strstr(group->log, "done 11"));
}

static void test_commits_follow_the_coordinator(void **state)
{
    struct peer_group *group = *state;
    peer_cluster(&group->peer, 3);
    group_join(group, MANUAL, 0x2);
    peer_down(&group->peer, 1); /* which is also the only bootstrap address */
    commit_async(group, 1, 5);
    group_poll(group, 300);
    group->coordinator_id = 2;
    group_poll(group, 80);
    group_expect(group, "commit 1@5; done 0; ");

    peer_node(&group->peer, 2)->is_mute = true;
    group->coordinator_id = 3;
    int64_t before_ms = group_now_ms(group);
    assert_int_equal(commit(group, 1, 6).code, 0);
    assert_in_range(group_now_ms(group) - before_ms, 0, 5000);
}

static void test_timeouts(void **state)
{
    struct peer_group *group = *state;
    group_open(group, GROUP_SETTINGS({"request.timeout.ms", "3000"}));
    group->lasting_err = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    int64_t before_ms = group_now_ms(group);
    group_expect_error(commit(group, 0, 1), STELE_COORDINATOR_LOAD_IN_PROGRESS, "the node's words");
    assert_int_equal(group_now_ms(group) - before_ms, 3000);

    group->lasting_err = STELE_OK;
    assert_int_equal(commit(group, 0, 1).code, 0);
    commit_async(group, 0, 2);
    group->peer.env.mono_us += 60000000; /* time outside of the library does not count */
    group_poll(group, 10);
    group_expect(group, "outsider-commit 0@1; outsider-commit 0@2; done 0; ");

    group->peer.is_mute = true;
    commit_async(group, 0, 3);
    before_ms = group_now_ms(group);
    group_expect_error(stele_group_consumer_close(group->consumer, 700), STELE_REQUEST_TIMED_OUT, "1 commits");
    assert_in_range(group_now_ms(group) - before_ms, 700, 750);
    group_expect(group, "done 7; ");
}

static void test_without_membership(void **state)
{
    struct peer_group *group = *state;
    struct stele_topic_offset partitions[] = {{"t", 0, STELE_OFFSET_COMMITTED, NULL},
                                              {"t", 1, STELE_OFFSET_LATEST, NULL}};
    group->committed[0] = 1;
    group_append(group, 0, 3);
    group_append(group, 1, 3);
    group_open(group, NULL);
    assert_int_equal(stele_group_consumer_assign(group->consumer, partitions, 2).code, 0);
    group_expect_record(group, 0, 1);
    assert_int_equal(stele_group_consumer_assign(group->consumer, partitions, 1).code, 0);
    group_expect_record(group, 0, 2);
    assert_int_equal(stele_group_consumer_close(group->consumer, -1).code, 0);
    group_expect(group, "outsider-commit 0@2 1@3; outsider-commit 0@3; ");
    assert_int_equal(group->heartbeat_count, 0);
    group->commits = (struct group_script){{STELE_UNKNOWN_MEMBER_ID}, 1};
    group_expect_error(commit(group, 0, 1), STELE_UNKNOWN_MEMBER_ID, "the node's words");
}

static void test_an_offset_fetch_from_an_earlier_assignment_is_ignored(void **state)
{
    struct peer_group *group = *state;
    struct stele_topic_offset partition = {"t", 0, STELE_OFFSET_COMMITTED, NULL};
    peer_cluster(&group->peer, 3);
    group->coordinator_id = 2;
    group_append(group, 0, 5);
    group_open(group, MANUAL);
    assert_int_equal(commit(group, 0, 1).code, 0);
    peer_node(&group->peer, 2)->holds_answers = true;
    assert_int_equal(stele_group_consumer_assign(group->consumer, &partition, 1).code, 0);
    group_idle(group, 10);
    assert_int_equal(stele_group_consumer_assign(group->consumer, NULL, 0).code, 0);
    commit_async(group, 0, 3);
    assert_int_equal(stele_group_consumer_assign(group->consumer, &partition, 1).code, 0);
    peer_node(&group->peer, 2)->holds_answers = false;
    group_expect_record(group, 0, 3);
}

struct counted {
    struct stele_group_consumer *consumer;
    int64_t count;
};

static void count_in_order(void *arg, const struct stele_commit_report *report)
{
    struct counted *counted = arg;
    assert_int_equal(report->result.code, 0);
    assert_int_equal(report->offsets[0].offset, counted->count++);
    assert_int_equal(stele_group_consumer_commit(counted->consumer, NULL, 0).code, STELE_INVALID_ARGUMENT);
}

static void test_many_commits_over_failing_connections(void **state)
{
    struct peer_group *group = *state;
    struct stele_topic_offset offset = {"t", 0, 0, NULL};
    group_open(group, NULL);
    struct counted counted = {.consumer = group->consumer};
    for (; offset.offset < 10000; offset.offset++)
        assert_int_equal(stele_group_consumer_commit_async(group->consumer, &offset, 1, count_in_order, &counted).code,
                         0);
    group_expect_error(stele_group_consumer_commit_async(group->consumer, &offset, 1, NULL, NULL), STELE_NO_MEMORY,
                       "10000 commits are pending");
    for (int round = 1; counted.count < 10000; round++) {
        (void)stele_client_poll(group->client, 100);
        if (round % 997 == 0)
            peer_drop(&group->peer);
        assert_true(group->committed[0] >= counted.count - 1);
    }
    assert_int_equal(group->committed[0], 9999);
}

static void test_memory_failures(void **state)
{
    struct peer_group *group = *state;
    struct stele_test_mem *mem = &group->peer.env.mem;
    struct stele_topic_offset offset = {"t", 0, 0, "note"};
    for (int64_t at = 1;; at++) {
        group_open(group, NULL);
        stele_test_mem_fail(mem, at, false);
        offset.offset = at;
        struct stele_result result = stele_group_consumer_assign(group->consumer, &offset, 1);
        if (result.code == 0)
            result = stele_group_consumer_commit(group->consumer, &offset, 1);
        assert_true(result.code == STELE_NO_MEMORY || (result.code == 0 && group->committed[0] == at));
        bool has_failed = mem->has_failed;
        stele_test_mem_fail(mem, 0, false);
        group_free(group);
        stele_test_mem_check_empty(mem);
        if (!has_failed) {
            assert_true(at > 30);
            break;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_automatic_commits_cover_only_finished_records),
        GROUP_TEST(test_free_commits_nothing),
        GROUP_TEST(test_metadata_and_errors_per_partition),
        GROUP_TEST(test_a_retry_keeps_the_order),
        GROUP_TEST(test_a_stale_epoch_is_retried),
        GROUP_TEST(test_no_retry_across_a_loss),
        GROUP_TEST(test_commits_follow_the_coordinator),
        GROUP_TEST(test_timeouts),
        GROUP_TEST(test_without_membership),
        GROUP_TEST(test_an_offset_fetch_from_an_earlier_assignment_is_ignored),
        GROUP_TEST(test_many_commits_over_failing_connections),
        GROUP_TEST(test_memory_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
