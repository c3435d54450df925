/* Membership, rebalances and positions of a group consumer. */
#include "client/test/peer_group.h"

#include <string.h>

static const char *const topics[] = {"t", NULL};
#define MANUAL GROUP_SETTINGS({"enable.auto.commit", "false"})

static struct stele_result next(struct peer_group *group, int wait_ms)
{
    struct stele_record_view record;
    return stele_group_consumer_next(group->consumer, wait_ms, &record, NULL);
}

static void test_join_resume_and_leave(void **state)
{
    struct peer_group *group = *state;
    struct stele_topic_offset assigned[2];
    group_append(group, 1, 5);
    group->committed[1] = 3;
    group->assignment = 0x3;
    group_open(group, GROUP_SETTINGS({"group.remote.assignor", "range"}));
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    group_expect_record(group, 1, 3);
    group_expect(group, "join; owns 0 1; assigned 0@-1 1@3; ");
    assert_string_equal(group->subscription, "t/");
    assert_string_equal(group->assignor, "range");
    assert_int_equal(group->session_ms, 10000);
    assert_int_equal(group->rebalance_ms, 300000);
    assert_int_equal(stele_group_consumer_assignment(group->consumer, assigned, 2), 2);
    assert_int_equal(assigned[1].offset, 4);
    int64_t before_ms = group_now_ms(group);
    assert_int_equal(stele_group_consumer_close(group->consumer, -1).code, 0);
    group_expect(group, "revoked 0@0 1@4; commit 0@0 1@4; leave; ");
    assert_int_equal(group_now_ms(group), before_ms);
    assert_int_equal(stele_group_consumer_assignment(group->consumer, NULL, 0), 0);
}

static void test_a_member_continues_after_a_repair(void **state)
{
    struct peer_group *group = *state;
    group_append(group, 0, 3);
    group->committed[0] = 0;
    group->assignment = 0x1;
    group->peer.damaged_from = 0;
    group->peer.damaged_to = 3;
    group_open(group, MANUAL);
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(next(group, 60000).code, STELE_CORRUPT_MESSAGE);
    group->peer.damaged_to = 0;
    for (int64_t offset = 0; offset < 3; offset++)
        group_expect_record(group, 0, offset);
}

static void test_steady_state_and_changed_subscription(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group->heartbeat_count = group->full_count = 0;
    group_idle(group, 10000);
    assert_in_range(group->heartbeat_count, 99, 101); /* as next_heartbeat_ms says */
    assert_int_equal(group->full_count, 0);
    assert_int_equal(stele_group_consumer_subscribe_pattern(group->consumer, "t.*").code, 0);
    group_idle(group, 1);
    assert_string_equal(group->subscription, "/t.*");
    group_expect(group, "");
    assert_int_equal(stele_group_consumer_unsubscribe(group->consumer).code, 0);
    group_idle(group, 1000);
    group_expect(group, "revoked 0@0; leave; ");
    group->assignment = 0;
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    group_idle(group, 1000);
    group_expect(group, "join; assigned; ");
}

static void test_revocation_waits_for_the_application_and_the_commit(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x3);
    group_append(group, 0, 4);
    group_expect_record(group, 0, 0);
    group_assign(group, 0x6);
    group_poll(group, 2000);
    group_expect(group, "owns 0 1 2; "); /* 2 too, although the application has not seen it */
    group->commits = (struct group_script){{STELE_COORDINATOR_LOAD_IN_PROGRESS, STELE_COORDINATOR_LOAD_IN_PROGRESS}, 2};
    group_idle(group, 500);
    group_expect(group, "revoked 0@1; commit 0@1 1@0; owns 1 2; assigned 2@-1; ");
    group_expect_error(stele_group_consumer_seek(group->consumer, "t", 0, 0), STELE_NOT_FOUND, "t-0 is not assigned");
}

static void test_reconnects_during_a_revocation(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x3);
    group->commits.count = PEER_SCRIPT;
    for (int i = 0; i < PEER_SCRIPT; i++)
        group->commits.errs[i] = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    group_assign(group, 0x2);
    group_idle(group, 200);
    peer_drop(&group->peer);
    group_idle(group, 200);
    group_expect(group, "revoked 0@0; ");
    group_poll(group, 2000);
    group->heartbeats = (struct group_script){{STELE_NOT_COORDINATOR}, 1}; /* the one that reports the release */
    group_idle(group, 200);
    group_expect(group, "commit 0@0 1@0; owns 1; ");
}

static void test_a_fenced_member_rejoins_after_the_application_knows(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x1);
    group->heartbeats = (struct group_script){{STELE_UNKNOWN_MEMBER_ID}, 1};
    group_poll(group, 2000);
    group_expect(group, "");
    group_idle(group, 200);
    group_expect(group, "lost 0@0; join; owns 0; assigned 0@-1; ");
}

static void test_no_records_while_a_response_is_overdue(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_append(group, 0, 3);
    group_expect_record(group, 0, 0);
    group->peer.is_mute = true;
    group_poll(group, 2500); /* a quarter of the session, for which a heartbeat may be held */
    group_expect_record(group, 0, 1);
    group_poll(group, GROUP_GRACE_MS + 200);
    group_idle(group, 0);
}

static void test_a_partition_that_was_never_seen_is_released_at_once(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_assign(group, 0x3);
    group_poll(group, 200);
    group_assign(group, 0x1);
    group_poll(group, 200);
    group_idle(group, 200);
    group_expect(group, "owns 0 1; owns 0; ");
}

static void commit_and_seek(struct peer_group *group, const struct stele_rebalance *event)
{
    struct stele_group_consumer *consumer = group->consumer;
    group_expect_error(next(group, 0), STELE_INVALID_ARGUMENT, "a callback cannot");
    group_expect_error(stele_group_consumer_close(consumer, 0), STELE_INVALID_ARGUMENT, "a callback cannot");
    if (event->kind == STELE_REBALANCE_ASSIGNED)
        assert_int_equal(stele_group_consumer_seek_time(consumer, "t", event->partitions[0].partition, 777).code, 0);
    else if (event->kind == STELE_REBALANCE_REVOKED)
        assert_int_equal(stele_group_consumer_commit(consumer, NULL, 0).code, 0);
    else
        group_expect_error(stele_group_consumer_commit(consumer, NULL, 0), STELE_FENCED_MEMBER_EPOCH, "not a member");
}

static void test_callbacks_commit_and_seek(void **state)
{
    struct peer_group *group = *state;
    group_join(group, GROUP_SETTINGS({"enable.auto.commit", "false"}, {"auto.offset.reset", "none"}), 0);
    group->in_rebalance = commit_and_seek;
    group->peer.by_time = 2;
    group_append(group, 0, 3);
    group_append(group, 1, 3);
    group_assign(group, 0x1);
    group_expect_record(group, 0, 2);
    assert_int_equal(group->peer.last_time, 777);
    group_assign(group, 0x2);
    group_expect_record(group, 1, 2);
    group_expect(group, "owns 0; assigned 0@-1; revoked 0@3; owns 0 1; commit 0@3; owns 1; assigned 1@-1; ");
    group->heartbeats = (struct group_script){{STELE_FENCED_MEMBER_EPOCH}, 1};
    group_expect_record(group, 1, 2);
    group_expect(group, "lost 1@3; join; owns 1; assigned 1@-1; ");
    assert_string_equal(group->reason, "the node's words");
}

static void test_start_without_an_offset(void **state)
{
    struct peer_group *group = *state;
    group_append(group, 0, 3);
    group->committed[0] = 1;
    group->committed_topic_id.bytes[0]++; /* of a deleted topic with that name */
    group_join(group, GROUP_SETTINGS({"auto.offset.reset", "latest"}), 0x1);
    assert_int_equal(stele_group_consumer_position(group->consumer, "t", 0), 3);
    group_free(group);

    group_join(group, GROUP_SETTINGS({"auto.offset.reset", "none"}), 0);
    group_assign(group, 0x1);
    group_expect_error(next(group, 1000), STELE_OFFSET_OUT_OF_RANGE, "no committed offset");
    group_expect_error(next(group, 1000), STELE_OFFSET_OUT_OF_RANGE, "no committed offset");
    assert_int_equal(stele_group_consumer_seek(group->consumer, "t", 0, STELE_OFFSET_EARLIEST).code, 0);
    group_expect_record(group, 0, 0);
}

static void note_reset(void *arg, const struct stele_reset *reset)
{
    assert_string_equal(reset->topic, "t");
    assert_int_equal(reset->reason, STELE_RESET_TRUNCATED);
    *(int64_t *)arg = reset->old_offset;
}

/* The committed leader epoch shows that offsets 3 and 4 now hold other records. */
static void test_truncation_behind_the_committed_offset(void **state)
{
    struct peer_group *group = *state;
    int64_t old_offset = -1;
    peer_cluster(&group->peer, 3);
    group_join(group, NULL, 0x1);
    group_append(group, 0, 3);
    group_append(group, 0, 2);
    for (int offset = 0; offset < 5; offset++)
        group_expect_record(group, 0, offset);
    assert_int_equal(stele_group_consumer_close(group->consumer, -1).code, 0);
    assert_int_equal(group->committed_epochs[0], 1);
    peer_truncate(&group->peer, 0, 3);
    peer_move(&group->peer, 0, 2);
    group_append(group, 0, 9);
    stele_group_consumer_on_reset(group->consumer, note_reset, &old_offset);
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    group_expect_record(group, 0, 3);
    assert_int_equal(old_offset, 5);
}

static void test_pause_survives_a_seek(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x3);
    group_append(group, 0, 5);
    group_expect_record(group, 0, 0);
    assert_int_equal(stele_group_consumer_pause(group->consumer, "t", 0).code, 0);
    assert_int_equal(stele_group_consumer_seek(group->consumer, "t", 0, 3).code, 0);
    group_idle(group, 2000);
    group_append(group, 1, 1);
    group_expect_record(group, 1, 0);
    assert_int_equal(stele_group_consumer_resume(group->consumer, "t", 0).code, 0);
    group_expect_record(group, 0, 3);
}

static void test_max_poll_interval(void **state)
{
    struct peer_group *group = *state;
    group_join(group, GROUP_SETTINGS({"max.poll.interval.ms", "20000"}, {"auto.commit.interval.ms", "900000"}), 0x1);
    group_idle(group, 100000); /* waiting inside next is polling */
    group_append(group, 0, 2);
    group_expect_record(group, 0, 0);
    group_poll(group, 19990);
    group_expect_record(group, 0, 1);
    group_expect(group, "");
    group_poll(group, 60000);
    group_expect(group, "leave; ");
    group_expect_record(group, 0, 0);
    group_expect(group, "lost 0@2; join; owns 0; assigned 0@-1; ");
    assert_non_null(strstr(group->reason, "max.poll.interval.ms"));
}

static void test_no_records_while_out_of_contact(void **state)
{
    struct peer_group *group = *state;
    peer_cluster(&group->peer, 3);
    group->coordinator_id = 3;
    group_join(group, MANUAL, 0x1);
    group_append(group, 0, 3);
    group_expect_record(group, 0, 0);
    peer_down(&group->peer, 3);
    group_poll(group, GROUP_GRACE_MS / 2);
    group_expect_record(group, 0, 1);
    group_poll(group, GROUP_GRACE_MS / 2);
    group_idle(group, 1000);
    group->coordinator_id = 2;
    int64_t before_ms = group_now_ms(group);
    group_expect_record(group, 0, 2);
    assert_in_range(group_now_ms(group) - before_ms, 0, 100);
    group_expect(group, "");

    peer_node(&group->peer, 2)->is_mute = true;
    group_idle(group, 9800);
    group_expect(group, "");
    group_idle(group, 300);
    group_expect(group, "lost 0@3; ");
    assert_non_null(strstr(group->reason, "session.timeout.ms"));
    group_expect_error(next(group, 60000), STELE_COORDINATOR_NOT_AVAILABLE, "cannot reach the group coordinator");
    group->coordinator_id = 1;
    group_expect_record(group, 0, 0);
}

/* One round trip is within the member's patience of 2 s, and the two that set up a connection are not. */
static void test_a_distant_coordinator_is_reached(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_view record;
    peer_cluster(&group->peer, 3);
    group->peer.round_trip_ms = 1200;
    group->coordinator_id = 3;
    group->assignment = 0x1;
    group_append(group, 0, 1);
    group_open(group, MANUAL);
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    assert_int_equal(stele_group_consumer_next(group->consumer, 60000, &record, NULL).code, 0);
    assert_int_equal(stele_group_consumer_commit(group->consumer, NULL, 0).code, 0);
    group_expect(group, "join; owns 0; assigned 0@-1; commit 0@1; ");
}

static void test_a_static_member_reads_on_without_its_connection(void **state)
{
    struct peer_group *group = *state;
    peer_cluster(&group->peer, 3);
    group->coordinator_id = 3;
    group_join(group, GROUP_SETTINGS({"group.instance.id", "a"}, {"enable.auto.commit", "false"}), 0x1);
    peer_down(&group->peer, 3);
    group_idle(group, 5000);
    group_append(group, 0, 1);
    group_expect_record(group, 0, 0);
    group->coordinator_id = 2;
    assert_int_equal(stele_group_consumer_close(group->consumer, -1).code, 0);
    group_expect(group, "revoked 0@1; leave-static; ");
}

static void test_reconnects_at_once(void **state)
{
    struct peer_group *group = *state;
    group_join(group, GROUP_SETTINGS({"reconnect.backoff.ms", "5000"}), 0x1);
    group->full_count = 0;
    peer_drop(&group->peer);
    group_idle(group, 1);
    assert_int_equal(group->full_count, 1);
    group_expect(group, "");
}

static void test_a_topic_without_a_name_is_requested_again(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0);
    group_append(group, 0, 1);
    group->hides_name = true;
    group_assign(group, 0x1);
    group->heartbeat_count = 0;
    group_idle(group, 2000);
    assert_in_range(group->heartbeat_count, 5, 25);
    group->hides_name = false;
    group_expect_record(group, 0, 0);
}

static void test_a_partition_is_assigned_before_the_node_knows_it(void **state)
{
    struct peer_group *group = *state;
    group->peer.partition_count = 1;
    group_join(group, MANUAL, 0x1);
    group_append(group, 3, 1);
    group_assign(group, 0x9);
    group_idle(group, 1000);
    group->peer.partition_count = 4;
    group_expect_record(group, 3, 0);
}

static void test_refusals_keep_their_code_and_message(void **state)
{
    static const enum stele_err errs[] = {STELE_INVALID_SESSION_TIMEOUT, STELE_GROUP_MAX_SIZE_REACHED,
                                          STELE_UNRELEASED_INSTANCE_ID, STELE_INVALID_REGULAR_EXPRESSION,
                                          STELE_FENCED_INSTANCE_ID};
    struct peer_group *group = *state;
    group_open(group, NULL);
    group->finds = (struct group_script){{STELE_UNSUPPORTED_VERSION}, 1};
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    group_expect_error(next(group, 1000), STELE_UNSUPPORTED_VERSION, "the node's words");
    for (size_t i = 0; i < STELE_ARRAY_LEN(errs); i++) {
        group->heartbeats = (struct group_script){{errs[i]}, 1};
        assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
        group_expect_error(next(group, 1000), errs[i], "the node's words");
        group_poll(group, 1000);
        assert_false(next(group, 1000).is_retriable);
        group_expect(group, "");
    }
    group->coordinator_id = -1;
    group->lasting_err = STELE_NOT_COORDINATOR;
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    struct stele_result result = next(group, 31000);
    assert_true(result.is_retriable);
    group_expect_error(result, STELE_COORDINATOR_NOT_AVAILABLE, "the node's words");
}

static void test_a_node_without_the_apis(void **state)
{
    struct peer_group *group = *state;
    struct stele_topic_offset offset = {"t", 0, 1, NULL};
    struct stele_group_listings *groups = NULL;
    group->peer.apis[0] = (struct stele_api_range){STELE_API_METADATA, 1, 1};
    group->peer.api_count = 1;
    group_open(group, NULL);
    int64_t before_ms = group_now_ms(group);
    group_expect_error(stele_group_consumer_commit(group->consumer, &offset, 1), 35, "stele cluster level 4");
    group_expect_error(stele_group_delete(group->client, "g"), 35, "stele cluster level 4");
    group_expect_error(stele_group_list(group->client, &groups), 35, "stele cluster level 4");
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, topics).code, 0);
    group_expect_error(next(group, 60000), 35, "stele cluster level 4");
    assert_in_range(group_now_ms(group) - before_ms, 0, 100);
}

static void test_bad_arguments(void **state)
{
    struct peer_group *group = *state;
    struct stele_result result;
    struct stele_topic_offset partition = {"t", 4, 0, NULL};
    group_open(group, NULL);
    struct stele_group_consumer *consumer = group->consumer;
    assert_null(stele_group_consumer_new(group->client, GROUP_SETTINGS({"group.id", ""}), &result));
    group_expect_error(result, STELE_INVALID_GROUP_ID, "group.id");
    assert_null(stele_group_consumer_new(group->client, GROUP_SETTINGS({"auto.offset.reset", "soon"}), &result));
    group_expect_error(result, STELE_INVALID_CONFIG, "auto.offset.reset=soon");
    group_expect_error(stele_group_consumer_subscribe(consumer, topics + 1), STELE_INVALID_ARGUMENT, "empty");
    group_expect_error(stele_group_consumer_subscribe_pattern(consumer, ""), STELE_INVALID_REGULAR_EXPRESSION, "empty");
    group_expect_error(stele_group_consumer_assign(consumer, &partition, 1), 3, "partitions 0 to 3");
    partition.partition = 0;
    assert_int_equal(stele_group_consumer_assign(consumer, &partition, 1).code, 0);
    group_expect_error(stele_group_consumer_seek(consumer, "t", 0, -9), STELE_INVALID_ARGUMENT, "-9");
    group_expect_error(stele_group_consumer_subscribe(consumer, topics), STELE_INVALID_ARGUMENT, "unsubscribe first");
    assert_int_equal(stele_group_consumer_unsubscribe(consumer).code, 0);
    assert_int_equal(stele_group_consumer_subscribe(consumer, topics).code, 0);
    group_expect_error(stele_group_consumer_assign(consumer, &partition, 1), STELE_INVALID_ARGUMENT,
                       "unsubscribe first");
}

/* The application's own loop is told when to call next, and a plain poll does not spin meanwhile. */
static void test_deadline_for_an_own_loop(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_idle(group, 10);
    assert_true(stele_client__deadline(group->client) > group_now_ms(group));
    group_assign(group, 0);
    group_poll(group, 1000);
    assert_int_equal(stele_client__deadline(group->client), 0);
    group_idle(group, 10);
    assert_true(stele_client__deadline(group->client) > group_now_ms(group));
}

/* Reads partitions 0 and 1, and after a rebalance 2. Returns the result of close. */
static struct stele_result read_through_a_rebalance(struct peer_group *group)
{
    int64_t expected[3] = {0};
    for (int count = 0; count < 9;) {
        struct stele_record_view record;
        struct stele_result result = stele_group_consumer_next(group->consumer, 20000, &record, NULL);
        if (result.code == STELE_NO_MEMORY)
            continue;
        assert_int_equal(result.code, 0);
        assert_int_equal(record.offset, expected[record.partition]++);
        if (++count == 6)
            group_assign(group, 0x6);
    }
    assert_int_equal(group->committed[0], 3);
    return stele_group_consumer_close(group->consumer, -1);
}

static void test_memory_failures(void **state)
{
    struct peer_group *group = *state;
    struct stele_test_mem *mem = &group->peer.env.mem;
    peer_cluster(&group->peer, 3);
    group->coordinator_id = 2;
    for (int32_t p = 0; p < 3; p++)
        group_append(group, p, 3);
    for (int64_t at = 1;; at += stele_test_stride(1)) {
        struct stele_result result;
        group->assignment = 0x3;
        group->committed[0] = group->committed[1] = group->committed[2] = -1;
        group->client = peer_client(&group->peer, GROUP_SETTINGS({"group.id", "g"}, {"auto.offset.reset", "earliest"}));
        stele_test_mem_fail(mem, at, false);
        group->consumer = stele_group_consumer_new(group->client, NULL, &result);
        if (result.code == 0)
            result = stele_group_consumer_subscribe(group->consumer, topics);
        if (result.code == 0)
            result = read_through_a_rebalance(group);
        assert_true(result.code == STELE_NO_MEMORY || (result.code == 0 && group->committed[2] == 3));
        bool has_failed = mem->has_failed;
        stele_test_mem_fail(mem, 0, false);
        group_free(group);
        stele_test_mem_check_empty(mem);
        if (!has_failed) {
            assert_true(at > 100);
            break;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_join_resume_and_leave),
        GROUP_TEST(test_a_member_continues_after_a_repair),
        GROUP_TEST(test_steady_state_and_changed_subscription),
        GROUP_TEST(test_revocation_waits_for_the_application_and_the_commit),
        GROUP_TEST(test_reconnects_during_a_revocation),
        GROUP_TEST(test_a_fenced_member_rejoins_after_the_application_knows),
        GROUP_TEST(test_no_records_while_a_response_is_overdue),
        GROUP_TEST(test_a_partition_that_was_never_seen_is_released_at_once),
        GROUP_TEST(test_callbacks_commit_and_seek),
        GROUP_TEST(test_start_without_an_offset),
        GROUP_TEST(test_truncation_behind_the_committed_offset),
        GROUP_TEST(test_pause_survives_a_seek),
        GROUP_TEST(test_max_poll_interval),
        GROUP_TEST(test_no_records_while_out_of_contact),
        GROUP_TEST(test_a_distant_coordinator_is_reached),
        GROUP_TEST(test_a_static_member_reads_on_without_its_connection),
        GROUP_TEST(test_reconnects_at_once),
        GROUP_TEST(test_a_topic_without_a_name_is_requested_again),
        GROUP_TEST(test_a_partition_is_assigned_before_the_node_knows_it),
        GROUP_TEST(test_refusals_keep_their_code_and_message),
        GROUP_TEST(test_a_node_without_the_apis),
        GROUP_TEST(test_bad_arguments),
        GROUP_TEST(test_deadline_for_an_own_loop),
        GROUP_TEST(test_memory_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
