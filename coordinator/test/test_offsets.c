/* Committing, fetching, deleting and expiring offsets. With an argument, that guard is off. */
#include "base/guard.h"
#include "coordinator/test/consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int stele_mutation;

static struct stele_commit_partition at(const char *topic, int32_t partition, int64_t offset)
{
    return (struct stele_commit_partition){.topic = topic, .partition = partition, .offset = offset};
}

static void commit(struct machine *machine, const char *group_id, const char *topic, int64_t offset)
{
    struct stele_offset_commit_response response = machine_commit(machine, group_id, "", -1, at(topic, 0, offset));
    assert_ok(response.err);
    assert_ok(response.results[0].err);
}

static void expect_error(enum stele_err err, const char *message, enum stele_err expected, const char *words)
{
    assert_int_equal(err, expected);
    if (strstr(message, words) == NULL)
        fail_msg("'%s' lacks '%s'", message, words);
}

static struct stele_delete_group_response delete_group(struct machine *machine, const char *group_id)
{
    struct stele_delete_group_response response;
    assert_ok(stele_groups_delete(machine->groups, machine_step(machine),
                                  &(struct stele_delete_group_request){.group_id = group_id}, &response));
    return response;
}

static void test_groups_are_routed_as_in_kafka(void **state)
{
    (void)state;
    assert_int_equal(stele_group_partition("a", 50), 47);
    assert_int_equal(stele_group_partition("my-group", 50), 12);
    assert_int_equal(stele_group_partition("consumer-group-1", 50), 20);
    assert_int_equal(stele_group_partition("polygenelubricants", 50), 0); /* its hash is INT32_MIN */
    assert_int_equal(stele_group_partition("\xc3\xa9\xe2\x82\xac", INT32_MAX), 31 * 0xe9 + 0x20ac);
    assert_int_equal(stele_group_partition("\xf0\x9f\x98\x80", INT32_MAX), 31 * 0xd83d + 0xde00);
}

static void test_an_oversized_description_is_refused(void **state)
{
    enum { PARTITIONS = 13000 };
    struct machine *machine = *state;
    char metadata[4097] = {0};
    memset(metadata, 'm', sizeof metadata - 1);
    machine_set_topic(machine, "t", PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct stele_commit_partition partition = {"t", .partition = i, .offset = 7, .metadata = metadata};
        assert_ok(machine_commit(machine, "g", "", -1, partition).results[0].err);
    }
    struct stele_describe_group_response response = machine_describe(machine, "g");
    expect_error(response.err, response.message, STELE_INVALID_REQUEST, "more than");
    assert_int_equal(machine_offset(machine, "g", "t", PARTITIONS - 1), 7);
}

static void test_the_texts_of_members_count_towards_the_description(void **state)
{
    enum { PARTITIONS = 11000, MEMBERS = 3000 };
    struct machine *machine = *state;
    char metadata[4097] = {0}, pattern[1025] = {0};
    memset(metadata, 'm', sizeof metadata - 1);
    memset(pattern, 'p', sizeof pattern - 1);
    machine_set_topic(machine, "t", PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct stele_commit_partition partition = {"t", .partition = i, .offset = 7, .metadata = metadata};
        assert_ok(machine_commit(machine, "g", "", -1, partition).results[0].err);
    }
    assert_ok(machine_describe(machine, "g").err);
    for (int i = 0; i < MEMBERS; i++) {
        struct consumer member = consumer_of("", NULL);
        (void)snprintf(member.id, sizeof(member.id), "m%d", i);
        member.pattern = pattern;
        assert_ok(consumer_heartbeat(machine, &member).err);
    }
    assert_int_equal(machine_describe(machine, "g").err, STELE_INVALID_REQUEST);
}

static void test_each_partition_of_a_commit_has_its_own_result(void **state)
{
    struct machine *machine = *state;
    char metadata[4098] = {0};
    memset(metadata, 'm', 4097);
    machine_set_topic(machine, "t", 11);
    struct stele_commit_partition partitions[] = {
        {"t", .partition = 10, .offset = 7, .leader_epoch = 3, .metadata = metadata + 1},
        {"t", .partition = 1, .metadata = metadata},
        at("t", 11, 1),
        at("t", -1, 1),
        at("missing", 0, 1),
        {"t", .topic_id = {{9}}},
        at("t", 0, -1),
        at("t", 2, 0),
    };
    static const enum stele_err errors[] = {STELE_OK,
                                            STELE_OFFSET_METADATA_TOO_LARGE,
                                            STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                            STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                            STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                            STELE_UNKNOWN_TOPIC_ID,
                                            STELE_OFFSET_OUT_OF_RANGE,
                                            STELE_OK};
    assert_int_not_equal(machine_commit(machine, "g", "", -1, partitions[1]).results[0].err, STELE_OK);
    assert_int_equal(machine_describe(machine, "g").err, STELE_GROUP_ID_NOT_FOUND);

    struct stele_offset_commit_request request = {"g", "", -1, NULL, partitions, STELE_ARRAY_LEN(partitions)};
    struct stele_offset_commit_response response;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    for (size_t i = 0; i < STELE_ARRAY_LEN(errors); i++) {
        assert_int_equal(response.results[i].err, errors[i]);
        assert_int_equal(response.results[i].partition, partitions[i].partition);
        assert_int_equal(response.results[i].message[0] == 0, errors[i] == STELE_OK);
    }
    assert_int_equal(machine->step.wait_offset, 2);

    machine_reload(machine, NULL);
    struct stele_offset_fetch_response fetched;
    assert_ok(stele_groups_fetch_offsets(
        machine->groups, machine_step(machine),
        &(struct stele_offset_fetch_request){.group_id = "g", .member_epoch = -1, .all_partitions = true}, &fetched));
    assert_int_equal(machine->step.wait_offset, 2);
    assert_int_equal(fetched.offset_count, 2);
    assert_int_equal(fetched.offsets[1].offset, 7);
    assert_int_equal(fetched.offsets[1].leader_epoch, 3);
    assert_int_equal(fetched.offsets[1].commit_time_ms, machine->wall_ms);
    assert_string_equal(fetched.offsets[1].metadata, metadata + 1);
    assert_int_equal(machine_offset(machine, "g", "t", 1), -1);
    assert_int_equal(machine_offset(machine, "unknown", "t", 1), -1);
}

static void test_only_a_current_member_commits_to_an_active_group(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 2);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("b", "t")};
    all[1].instance_id = "static";
    consumers_settle(machine, all, 2);
    assert_ok(machine_commit(machine, "g", "a", 2, at("t", 0, 5)).err);

    struct stele_offset_commit_response response = machine_commit(machine, "g", "a", 3, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_STALE_MEMBER_EPOCH, "sent epoch 3 but has epoch 2");
    response = machine_commit(machine, "g", "gone", 2, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_UNKNOWN_MEMBER_ID, "rejoin");
    response = machine_commit(machine, "g", "", -1, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_UNKNOWN_MEMBER_ID, "stop the consumers");
    struct stele_offset_commit_request request = {
        "g", "old", 2, "static", &(struct stele_commit_partition){.topic = "t"}, 1};
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    expect_error(response.err, response.message, STELE_FENCED_INSTANCE_ID, "member b");
    assert_int_equal(response.result_count, 0);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);

    struct stele_offset_fetch_response fetched;
    assert_ok(stele_groups_fetch_offsets(
        machine->groups, machine_step(machine),
        &(struct stele_offset_fetch_request){.group_id = "g", .member_id = "a", .member_epoch = 1}, &fetched));
    assert_int_equal(fetched.err, STELE_STALE_MEMBER_EPOCH);
}

static void test_an_older_epoch_commits_the_partitions_owned_since(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 2);
    struct consumer all[] = {consumer_of("a", "t"), consumer_of("b", "t")};
    consumers_settle(machine, all, 1);
    consumers_settle(machine, all, 2);
    int32_t kept = all[0].owned[0].partition, moved = 1 - kept;
    assert_ok(machine_commit(machine, "g", "a", 1, at("t", kept, 5)).err);
    assert_int_equal(machine_commit(machine, "g", "a", 1, at("t", moved, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "b", 1, at("t", moved, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "a", 0, at("t", kept, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "a", 1, at("t", 2, 5)).results[0].err,
                     STELE_UNKNOWN_TOPIC_OR_PARTITION);

    all[1].epoch = STELE_EPOCH_LEAVE;
    consumer_heartbeat(machine, &all[1]);
    consumers_settle(machine, all, 1);
    machine_reload(machine, NULL);
    struct stele_commit_partition both[] = {at("t", kept, 6), at("t", moved, 6)};
    struct stele_offset_commit_response response;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine),
                                  &(struct stele_offset_commit_request){"g", "a", 1, NULL, both, 2}, &response));
    assert_int_equal(response.err, STELE_STALE_MEMBER_EPOCH); /* it got one of them back later */
    assert_int_equal(machine_offset(machine, "g", "t", kept), 5);

    all[0].topic_count = 0;
    all[0].is_full = true;
    consumer_heartbeat(machine, &all[0]);
    machine_advance(machine, machine->config.assignment_interval_ms);
    consumer_heartbeat(machine, &all[0]);
    assert_int_equal(all[0].assigned_count, 0);
    machine_reload(machine, NULL);
    assert_ok(machine_commit(machine, "g", "a", 1, at("t", kept, 7)).err); /* it is still revoking it */
}

static void test_metadata_with_nul_bytes(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    struct stele_commit_partition commit = {.topic = "t", .metadata = "\xc0\x80x\xc0\x80\xc0\x80"};
    assert_ok(machine_commit(machine, "g", "", -1, commit).results[0].err);
    const struct stored_record *stored = &machine->log[machine->log_count - 1];
    assert_memory_equal(stored->value + 14, "\5\0x\0\0", 5); /* after the version, offset and leader epoch */
    machine_reload(machine, NULL);
    for (int is_kafka = 0; is_kafka <= 1; is_kafka++) {
        struct stele_offset_fetch_response fetched;
        struct stele_group_step *step = machine_step(machine);
        step->is_kafka = is_kafka;
        assert_ok(stele_groups_fetch_offsets(machine->groups, step,
                                             &(struct stele_offset_fetch_request){"g", "", -1, .all_partitions = true},
                                             &fetched));
        assert_string_equal(fetched.offsets[0].metadata,
                            is_kafka ? commit.metadata : "\xef\xbf\xbdx\xef\xbf\xbd\xef\xbf\xbd");
    }
}

static void test_offsets_go_with_their_topic(void **state)
{
    struct machine *machine = *state;
    static const char *const names[] = {"deleted", "recreated", "during-failover", "kept"};
    for (size_t i = 0; i < 4; i++) {
        machine_set_topic(machine, names[i], 1);
        commit(machine, "g", names[i], 5);
    }
    machine_delete_topic(machine, "deleted");
    machine_delete_topic(machine, "recreated");
    machine_set_topic(machine, "recreated", 1);
    assert_int_equal(machine_offset(machine, "g", "recreated", 0), -1); /* even before the sweep */
    machine_advance(machine, 0);
    assert_int_equal(stele_groups_count(machine->groups).offsets, 2);
    machine_delete_topic(machine, "during-failover");
    assert_ok(machine_load(machine));
    machine_advance(machine, 0);
    machine_compact(machine, NULL);
    assert_int_equal(machine->log_count, 1);
    assert_int_equal(machine_offset(machine, "g", "kept", 0), 5);
}

static void test_a_coordinator_that_lags_keeps_the_offsets_of_a_new_topic(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "new", 1);
    machine_set_topic(machine, "short-lived", 1);
    commit(machine, "g", "new", 5);
    commit(machine, "g", "short-lived", 6);
    machine->topic_count = 0;
    machine->version = 0;
    assert_ok(machine_load(machine));
    machine_advance(machine, 2 * CHECK_MS);
    assert_int_equal(machine_offset(machine, "g", "new", 0), 5);

    machine->topic_count = 1; /* it never sees the other topic */
    machine->version = 3;
    machine_advance(machine, 0);
    assert_int_equal(machine_offset(machine, "g", "new", 0), 5);
    assert_int_equal(stele_groups_count(machine->groups).offsets, 1);
}

static void test_offsets_expire_only_after_the_group_has_been_empty(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    struct consumer a = consumer_of("a", "t");
    a.session_timeout_ms = 10 * RETENTION_MS;
    consumers_settle(machine, &a, 1);
    machine_commit(machine, "g", "a", a.epoch, at("t", 0, 5));
    commit(machine, "simple", "t", 6);
    machine_advance(machine, RETENTION_MS - 1);
    assert_int_equal(machine_offset(machine, "simple", "t", 0), 6);
    machine_advance(machine, RETENTION_MS);
    assert_int_equal(machine_describe(machine, "simple").err, STELE_GROUP_ID_NOT_FOUND);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);

    a.epoch = STELE_EPOCH_LEAVE;
    consumer_heartbeat(machine, &a);
    machine_advance(machine, RETENTION_MS / 2);
    machine_reload(machine, NULL);
    machine_advance(machine, RETENTION_MS / 2 - 1);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);
    machine_advance(machine, 1);
    machine_compact(machine, NULL);
    assert_int_equal(machine->log_count, 0);
    assert_int_equal(stele_groups_deadline(machine->groups), INT64_MAX);
}

static void test_a_wrong_clock_expires_nothing(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    commit(machine, "g", "t", 5);
    machine->is_wall_trusted = false;
    machine->wall_ms += 100 * RETENTION_MS;
    machine_advance(machine, CHECK_MS);
    machine->wall_ms -= 200 * RETENTION_MS;
    commit(machine, "h", "t", 6);
    machine->wall_ms += 100 * RETENTION_MS;
    machine->is_wall_trusted = true;
    machine_reload(machine, NULL);
    machine_advance(machine, CHECK_MS);
    assert_int_equal(stele_groups_count(machine->groups).offsets, 2);
    machine_advance(machine, RETENTION_MS);
    assert_int_equal(stele_groups_count(machine->groups).offsets, 0);
}

static void test_deleting_offsets_and_groups(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    machine_set_topic(machine, "u", 2);
    commit(machine, "g", "t", 5);
    commit(machine, "g", "u", 6);
    struct consumer a = consumer_of("a", NULL);
    a.pattern = "t.*";
    consumers_settle(machine, &a, 1);

    const struct stele_group_partition partitions[] = {{"t", 0}, {"u", 0}, {"u", 1}, {"u", 2}};
    struct stele_offset_delete_response response;
    assert_ok(stele_groups_delete_offsets(machine->groups, machine_step(machine),
                                          &(struct stele_offset_delete_request){"g", partitions, 4}, &response));
    expect_error(response.results[0].err, response.results[0].message, STELE_GROUP_SUBSCRIBED_TO_TOPIC, "stop");
    assert_ok(response.results[1].err);
    assert_ok(response.results[2].err);
    assert_int_equal(response.results[3].err, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);
    assert_int_equal(machine_offset(machine, "g", "u", 0), -1);
    machine_reload(machine, NULL);

    struct stele_delete_group_response deleted = delete_group(machine, "g");
    expect_error(deleted.err, deleted.message, STELE_NON_EMPTY_GROUP, "stop its consumers");
    a.epoch = STELE_EPOCH_LEAVE;
    consumer_heartbeat(machine, &a);
    assert_ok(delete_group(machine, "g").err);
    assert_int_equal(machine->step.wait_offset, machine->end_offset);
    deleted = delete_group(machine, "g");
    expect_error(deleted.err, deleted.message, STELE_GROUP_ID_NOT_FOUND, "stele group list");
    assert_int_equal(machine->step.wait_offset, machine->end_offset); /* the deletion may yet be lost */
    machine_compact(machine, NULL);
    assert_int_equal(machine->log_count, 0);
}

static void test_the_largest_group_fits_in_one_batch(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", STELE_GROUP_OFFSETS_MAX + 1);
    struct stele_commit_partition *partitions = test_calloc(STELE_GROUP_OFFSETS_MAX + 1, sizeof *partitions);
    for (int32_t i = 0; i <= STELE_GROUP_OFFSETS_MAX; i++)
        partitions[i] = at("t", i, i);
    struct stele_offset_commit_request request = {"g", "", -1, NULL, partitions, STELE_GROUP_OFFSETS_MAX + 1};
    struct stele_offset_commit_response response;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    expect_error(response.err, response.message, STELE_INVALID_COMMIT_OFFSET_SIZE, "split it");
    request.partition_count--;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    assert_int_equal(machine->end_offset, STELE_GROUP_OFFSETS_MAX);
    response = machine_commit(machine, "g", "", -1, partitions[STELE_GROUP_OFFSETS_MAX]);
    expect_error(response.results[0].err, response.results[0].message, STELE_INVALID_COMMIT_OFFSET_SIZE, "50000");
    commit(machine, "g", "t", 9);

    char metadata[1000] = {0};
    memset(metadata, 'm', sizeof metadata - 1);
    for (size_t i = 0; i < request.partition_count; i++)
        partitions[i].metadata = metadata;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    expect_error(response.err, response.message, STELE_INVALID_COMMIT_OFFSET_SIZE, "less metadata");
    test_free(partitions);
}

static void test_many_groups_expire_in_bounded_steps(void **state)
{
    enum { GROUPS = 10000 };
    struct machine *machine = *state;
    assert_true(machine->memory.mem.total_bytes < 1024);
    machine_set_topic(machine, "t", 1);
    for (int i = 0; i < GROUPS; i++) {
        char id[64];
        snprintf(id, sizeof id, "a-group-with-a-name-of-some-length-%d", i);
        commit(machine, id, "t", i);
    }
    assert_true(machine->memory.mem.total_bytes < GROUPS * 1500);
    machine->now_ms += RETENTION_MS;
    machine->wall_ms += RETENTION_MS;
    assert_ok(stele_groups_tick(machine->groups, machine_step(machine)));
    assert_in_range(stele_groups_count(machine->groups).groups, GROUPS / 2, GROUPS - 1000);
    assert_true(stele_groups_deadline(machine->groups) <= machine->now_ms);
    machine_advance(machine, 0);
    assert_int_equal(stele_groups_count(machine->groups).groups, 0);
}

static void test_an_error_of_the_sink_fails_the_step(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", "t");
    struct stele_group_heartbeat_response response;
    machine->emit_error = STELE_NO_SPACE;
    assert_int_equal(consumer_send(machine, &a, NULL, &response), STELE_NO_SPACE);
}

int main(int argc, char **argv)
{
    stele_mutation = argc > 1 ? (int)strtol(argv[1], NULL, 10) : 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_groups_are_routed_as_in_kafka),
        TEST(test_each_partition_of_a_commit_has_its_own_result),
        TEST(test_an_oversized_description_is_refused),
        TEST(test_the_texts_of_members_count_towards_the_description),
        TEST(test_only_a_current_member_commits_to_an_active_group),
        TEST(test_an_older_epoch_commits_the_partitions_owned_since),
        TEST(test_metadata_with_nul_bytes),
        TEST(test_offsets_go_with_their_topic),
        TEST(test_a_coordinator_that_lags_keeps_the_offsets_of_a_new_topic),
        TEST(test_offsets_expire_only_after_the_group_has_been_empty),
        TEST(test_a_wrong_clock_expires_nothing),
        TEST(test_deleting_offsets_and_groups),
        TEST(test_the_largest_group_fits_in_one_batch),
        TEST(test_many_groups_expire_in_bounded_steps),
        TEST(test_an_error_of_the_sink_fails_the_step),
    };
    return cmocka_run_group_tests_name("offsets", tests, NULL, NULL);
}
