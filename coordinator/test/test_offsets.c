/* Committing, fetching, deleting and expiring offsets. */
#include "coordinator/test/classic_consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

    struct stele_offset_commit_request request = {"g", "", -1, NULL, partitions, STELE_ARRAY_LEN(partitions), 0, false};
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
    assert_ok(machine_commit(machine, "g", "a", 3, at("t", 0, 5)).err);

    struct stele_offset_commit_response response = machine_commit(machine, "g", "a", 4, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_STALE_MEMBER_EPOCH, "sent epoch 4 but has epoch 3");
    response = machine_commit(machine, "g", "gone", 3, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_UNKNOWN_MEMBER_ID, "rejoin");
    response = machine_commit(machine, "g", "", -1, at("t", 0, 6));
    expect_error(response.err, response.message, STELE_UNKNOWN_MEMBER_ID, "stop the consumers");
    struct stele_offset_commit_request request = {
        "g", "old", 3, "static", &(struct stele_commit_partition){.topic = "t"}, 1, 0, false};
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    expect_error(response.err, response.message, STELE_FENCED_INSTANCE_ID, "member b");
    assert_int_equal(response.result_count, 0);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);

    struct stele_offset_fetch_response fetched;
    assert_ok(stele_groups_fetch_offsets(
        machine->groups, machine_step(machine),
        &(struct stele_offset_fetch_request){.group_id = "g", .member_id = "a", .member_epoch = 2}, &fetched));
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
    assert_ok(machine_commit(machine, "g", "a", 2, at("t", kept, 5)).err);
    assert_int_equal(machine_commit(machine, "g", "a", 2, at("t", moved, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "b", 2, at("t", moved, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "a", 0, at("t", kept, 5)).err, STELE_STALE_MEMBER_EPOCH);
    assert_int_equal(machine_commit(machine, "g", "a", 2, at("t", 2, 5)).results[0].err,
                     STELE_UNKNOWN_TOPIC_OR_PARTITION);

    all[1].epoch = STELE_EPOCH_LEAVE;
    consumer_heartbeat(machine, &all[1]);
    consumers_settle(machine, all, 1);
    machine_reload(machine, NULL);
    struct stele_commit_partition both[] = {at("t", kept, 6), at("t", moved, 6)};
    struct stele_offset_commit_response response;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine),
                                  &(struct stele_offset_commit_request){"g", "a", 2, NULL, both, 2, 0, false},
                                  &response));
    assert_int_equal(response.err, STELE_STALE_MEMBER_EPOCH); /* it got one of them back later */
    assert_int_equal(machine_offset(machine, "g", "t", kept), 5);

    all[0].topic_count = 0;
    all[0].is_full = true;
    consumer_heartbeat(machine, &all[0]);
    machine_advance(machine, machine->config.assignment_interval_ms);
    consumer_heartbeat(machine, &all[0]);
    assert_int_equal(all[0].assigned_count, 0);
    machine_reload(machine, NULL);
    assert_ok(machine_commit(machine, "g", "a", 2, at("t", kept, 7)).err); /* it is still revoking it */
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
                                          &(struct stele_offset_delete_request){"g", partitions, 4, false}, &response));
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

enum member_kind { CONSUMER, STATIC_CLASSIC, SHARE, MEMBER_KINDS };
enum admin_request { DELETE_GROUP, DELETE_OFFSETS, RESET_OFFSETS, ADMIN_REQUESTS };

/** The member subscribes to "t", and has a session of SESSION_MS. */
static void add_member(struct machine *machine, enum member_kind kind, const char *group_id, const char *id)
{
    if (kind == STATIC_CLASSIC) {
        struct classic_consumer consumer;
        classic_consumer_init(machine, &consumer, "t", false);
        consumer.base.group_id = group_id;
        consumer.base.instance_id = id;
        for (int i = 0; i < 10 && consumer.phase != CLASSIC_RUNNING; i++)
            assert_ok(classic_consumer_poll(machine, &consumer));
        assert_int_equal(consumer.phase, CLASSIC_RUNNING);
        classic_consumer_deinit(&consumer);
    } else if (kind == CONSUMER) {
        struct consumer consumer = consumer_of(id, "t");
        consumer.group_id = group_id;
        assert_ok(consumer_heartbeat(machine, &consumer).err);
    } else {
        const struct stele_group_heartbeat_request request = {.group_id = group_id,
                                                              .member_id = id,
                                                              .has_subscription = true,
                                                              .topics = (const char *const[]){"t"},
                                                              .topic_count = 1,
                                                              .is_share = true};
        struct stele_group_heartbeat_response response;
        struct stele_group_step *step = machine_step(machine);
        step->session_timeout_ms = SESSION_MS;
        step->heartbeat_interval_ms = 1000;
        step->members_max = 8;
        assert_ok(stele_groups_share_heartbeat(machine->groups, step, &request, &response));
        assert_ok(response.err);
    }
}

static enum stele_err administer(struct machine *machine, enum admin_request which, bool is_share)
{
    if (which == DELETE_GROUP)
        return delete_group(machine, "g").err;
    if (which == DELETE_OFFSETS) {
        const struct stele_offset_delete_request request = {"g", &(struct stele_group_partition){"t", 0}, 1, is_share};
        struct stele_offset_delete_response response;
        assert_ok(stele_groups_delete_offsets(machine->groups, machine_step(machine), &request, &response));
        return response.err != STELE_OK ? response.err : response.results[0].err;
    }
    const struct stele_commit_partition partition = at("t", 0, 5);
    const struct stele_offset_commit_request request = {
        .group_id = "g", .member_epoch = -1, .partitions = &partition, .partition_count = 1, .is_share = is_share};
    struct stele_offset_commit_response response;
    assert_ok(stele_groups_commit(machine->groups, machine_step(machine), &request, &response));
    return response.err != STELE_OK ? response.err : response.results[0].err;
}

static void test_an_expired_member_blocks_nothing_before_the_tick(void **state)
{
    (void)state;
    for (enum member_kind kind = 0; kind < MEMBER_KINDS; kind++) {
        for (enum admin_request which = 0; which < ADMIN_REQUESTS; which++) {
            struct machine *machine = machine_new();
            machine_set_topic(machine, "t", 1);
            add_member(machine, kind, "g", "a");
            add_member(machine, CONSUMER, "other", "b");
            machine->now_ms += SESSION_MS - 1;
            assert_int_not_equal(administer(machine, which, kind == SHARE), STELE_OK);
            machine->now_ms++;
            assert_ok(administer(machine, which, kind == SHARE));
            assert_int_equal(machine->step.wait_offset, machine->end_offset);
            assert_int_equal(stele_groups_count(machine->groups).members, 1);
            assert_true(stele_groups_deadline(machine->groups) <= machine->now_ms);
            machine_advance(machine, 0);
            assert_int_equal(stele_groups_count(machine->groups).members, 0);
            machine_reload(machine, NULL);
            machine_free(machine);
        }
    }
}

static void test_a_deletion_expires_only_members_whose_time_is_up(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    add_member(machine, CONSUMER, "g", "a");
    add_member(machine, CONSUMER, "g", "b");
    machine->now_ms++;
    add_member(machine, CONSUMER, "g", "c");
    machine->now_ms += SESSION_MS - 1;
    const struct stele_delete_group_response deleted = delete_group(machine, "g");
    expect_error(deleted.err, deleted.message, STELE_NON_EMPTY_GROUP, "has members (1)");
    assert_int_equal(machine->step.wait_offset, machine->end_offset);
    machine_reload(machine, NULL);
}

static void test_the_largest_group_fits_in_one_batch(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", STELE_GROUP_OFFSETS_MAX + 1);
    struct stele_commit_partition *partitions = test_calloc(STELE_GROUP_OFFSETS_MAX + 1, sizeof *partitions);
    for (int32_t i = 0; i <= STELE_GROUP_OFFSETS_MAX; i++)
        partitions[i] = at("t", i, i);
    struct stele_offset_commit_request request = {"g", "", -1, NULL, partitions, STELE_GROUP_OFFSETS_MAX + 1, 0, false};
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

/* Offsets in a transaction. A ticket's offset is `ticket`, and its coordinator epoch is 1. */

static struct stele_group_admission admission_of(struct machine *machine, int64_t producer_id, int16_t epoch,
                                                 int64_t ticket)
{
    return (struct stele_group_admission){producer_id, epoch, {1, ticket}, ++machine->now_ms};
}

static enum stele_err commit_admitted(struct machine *machine, struct stele_group_admission admission,
                                      struct stele_commit_partition partition)
{
    return machine_commit_pending(machine, admission, (struct stele_offset_commit_request){"g", .member_epoch = -1},
                                  partition);
}

static enum stele_err pend(struct machine *machine, int64_t producer_id, int16_t epoch, int64_t ticket, int64_t offset)
{
    return commit_admitted(machine, admission_of(machine, producer_id, epoch, ticket), at("t", 0, offset));
}

static struct stele_txn_marker marker_of(int64_t producer_id, int16_t epoch, int64_t ticket, bool is_commit)
{
    return (struct stele_txn_marker){producer_id, epoch, is_commit, .ticket = {1, ticket}, .txn_first_offset = -1};
}

static int64_t stable(struct machine *machine)
{
    return machine_stable_offset(machine, "g", "t", 0);
}

static void expect_no_marker(struct machine *machine, struct stele_txn_marker marker, enum stele_err err)
{
    const int64_t end_offset = machine->end_offset;
    assert_int_equal(machine_mark(machine, marker), err);
    assert_int_equal(machine->end_offset, end_offset);
}

static void count_offset(void *count, const char *group_id, const struct stele_group_offset *offset)
{
    (void)group_id;
    (void)offset;
    ++*(int *)count;
}

static void test_a_stable_offset_needs_proof_of_leadership(void **state)
{
    struct machine *machine = *state;
    struct stele_offset_fetch_request request = {"g", "", -1, .all_partitions = true, .require_stable = true};
    struct stele_offset_fetch_response response;
    machine_set_topic(machine, "t", 1);
    commit(machine, "g", "t", 3);
    int64_t end_offset = machine->end_offset;
    assert_int_equal(stable(machine), 3);
    assert_int_equal(machine->end_offset, end_offset); /* the cluster has no transactions */

    machine_set_topic(machine, STELE_TXN_TOPIC_NAME, 1);
    assert_int_equal(stable(machine), 3);
    assert_int_equal(machine->end_offset, end_offset + 1);
    assert_int_equal(machine->step.wait_offset, machine->end_offset);
    assert_ok(machine_load(machine));
    assert_int_equal(stable(machine), 3);

    /* It knows of no transactional producer, but its successor may. */
    machine_step(machine)->is_read_only = true;
    assert_ok(stele_groups_fetch_offsets(machine->groups, &machine->step, &request, &response));
    assert_int_equal(response.err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(response.offset_count, 0);
}

static void test_a_pending_offset_shows_only_as_unstable(void **state)
{
    struct machine *machine = *state;
    struct stele_offset_fetch_request request = {"g", "", -1, .all_partitions = true, .require_stable = true};
    struct stele_offset_fetch_response response;
    struct test_waiter waiter = {0};
    int visited = 0;
    machine_set_topic(machine, "t", 3);
    assert_ok(pend(machine, 1, 0, 1, 5));
    assert_int_equal(machine_describe(machine, "g").offset_count, 0);
    stele_groups_visit_offsets(machine->groups, count_offset, &visited);
    assert_int_equal(visited, 0);
    assert_ok(machine_mark(machine, marker_of(1, 0, 2, false)));
    assert_int_equal(machine_describe(machine, "g").err, STELE_GROUP_ID_NOT_FOUND);

    commit(machine, "g", "t", 3);
    assert_ok(machine_commit(machine, "g", "", -1, at("t", 2, 4)).err);
    assert_ok(pend(machine, 1, 0, 3, 6));
    assert_ok(commit_admitted(machine, admission_of(machine, 1, 0, 3), at("t", 1, 7)));
    assert_ok(stele_groups_fetch_offsets(machine->groups, machine_step(machine), &request, &response));
    assert_int_equal(response.offset_count, 3);
    for (size_t i = 0; i < 3; i++)
        assert_true(response.offsets[i].is_unstable == (i < 2) && response.offsets[i].offset == (i < 2 ? -1 : 4));

    stele_list_init(&waiter.waiter.link);
    machine_step(machine)->waiter = &waiter.waiter;
    assert_ok(stele_groups_fetch_offsets(machine->groups, &machine->step, &request, &response));
    assert_int_equal(waiter.wakes, 0);
    assert_ok(machine_mark(machine, marker_of(1, 0, 4, true)));
    assert_int_equal(waiter.wakes, 1);
    assert_int_equal(stable(machine), 6);
    assert_int_equal(machine->step.wait_offset, machine->end_offset);
}

static void test_the_last_record_decides_and_a_pending_offset_prevents_expiry(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    assert_ok(pend(machine, 1, 0, 1, 10));
    commit(machine, "g", "t", 5);
    assert_ok(machine_mark(machine, marker_of(1, 0, 2, true)));
    assert_int_equal(stable(machine), 5);

    assert_ok(pend(machine, 1, 0, 3, 20));
    assert_ok(pend(machine, 2, 0, 4, 15));
    machine_advance(machine, RETENTION_MS + CHECK_MS);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 5);
    assert_ok(machine_mark(machine, marker_of(2, 0, 5, true)));
    assert_ok(machine_mark(machine, marker_of(1, 0, 6, true)));
    assert_int_equal(stable(machine), 15);
    machine_reload(machine, NULL);
    assert_int_equal(machine->log_count, 2);
}

static void test_a_late_commit_opens_no_transaction(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    struct stele_group_admission late = admission_of(machine, 1, 0, 1);
    assert_ok(machine_mark(machine, marker_of(1, 0, 2, false)));
    assert_int_equal(commit_admitted(machine, late, at("t", 0, 5)), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    machine_advance(machine, STELE_GROUP_PRODUCER_IDLE_MS);
    assert_int_equal(stele_groups_count(machine->groups).producers, 0);
    assert_int_equal(commit_admitted(machine, late, at("t", 0, 5)), STELE_COORDINATOR_LOAD_IN_PROGRESS);

    /* Only the log knows these epochs. */
    machine->producers[2] = (struct stele_group_producer){4, 2, -1};
    assert_int_equal(pend(machine, 2, 3, 9, 5), STELE_INVALID_PRODUCER_EPOCH);
    assert_int_equal(pend(machine, 2, 4, 9, 5), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    expect_no_marker(machine, marker_of(2, 4, 9, true), STELE_TRANSACTION_COORDINATOR_FENCED);
    machine->producers[2].coordinator_epoch = 1;
    expect_no_marker(machine, marker_of(2, 3, 9, true), STELE_INVALID_PRODUCER_EPOCH);
    assert_int_equal(stable(machine), -1);
}

static void test_a_late_marker_ends_no_transaction(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    assert_ok(machine_mark(machine, marker_of(1, 0, 2, true)));
    expect_no_marker(machine, marker_of(1, 0, 2, true), STELE_OK);
    assert_ok(pend(machine, 1, 0, 3, 5));
    machine_reload(machine, NULL);
    expect_no_marker(machine, marker_of(1, 0, 2, true), STELE_OK);
    struct stele_txn_marker raised = marker_of(1, 0, 4, true);
    raised.is_epoch_raised = true;
    expect_no_marker(machine, raised, STELE_OK);
    assert_int_equal(stable(machine), UNSTABLE);
}

static void test_hanging_transactions_are_aborted(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 2);
    assert_ok(pend(machine, 1, 0, 1, 5));
    assert_ok(commit_admitted(machine, admission_of(machine, 1, 1, 3), at("t", 1, 6)));
    assert_ok(machine_mark(machine, marker_of(1, 1, 4, true)));
    assert_int_equal(stable(machine), -1);
    assert_int_equal(machine_offset(machine, "g", "t", 1), 6);
    assert_ok(pend(machine, 1, 1, 5, 7));
    assert_ok(machine_mark(machine, marker_of(1, 3, 9, true)));
    assert_int_equal(stable(machine), -1);

    struct stele_txn_marker forced = {1, 3, .ticket = {99, 0}, .is_forced = true, .txn_first_offset = -1};
    expect_no_marker(machine, forced, STELE_INVALID_TXN_STATE);
    forced.txn_first_offset = machine->end_offset + 1;
    assert_ok(pend(machine, 1, 3, 10, 8));
    expect_no_marker(machine, forced, STELE_INVALID_TXN_STATE);
    forced.txn_first_offset--;
    forced.producer_epoch = 4;
    expect_no_marker(machine, forced, STELE_INVALID_TXN_STATE);
    forced.producer_epoch = 3;
    machine_reload(machine, NULL);
    assert_ok(machine_mark(machine, forced));
    assert_int_equal(stable(machine), -1);
    assert_int_equal(machine->hanging_aborts, 3);
    assert_ok(pend(machine, 1, 3, 11, 9)); /* the operator's epoch has not fenced the coordinator */
}

static void test_idle_producers_are_forgotten_once_the_log_knows_them(void **state)
{
    enum { FIRST = MACHINE_PRODUCERS, COUNT = 4 * STELE_GROUP_IDLE_PRODUCERS_MAX };
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    for (int64_t id = FIRST; id < FIRST + COUNT; id++) {
        assert_ok(machine_mark(machine, marker_of(id, 1, id, false)));
        machine->uncommitted_count++;
    }
    machine_advance(machine, STELE_GROUP_PRODUCER_IDLE_MS);
    assert_int_equal(pend(machine, FIRST, 0, 1, 5), STELE_INVALID_PRODUCER_EPOCH);
    machine->uncommitted_count = 0;
    assert_ok(machine_mark(machine, marker_of(1, 1, 1, false)));
    assert_int_equal(stele_groups_count(machine->groups).producers, STELE_GROUP_IDLE_PRODUCERS_MAX);
    assert_ok(pend(machine, 1, 1, 2, 5));
    machine_advance(machine, STELE_GROUP_PRODUCER_IDLE_MS);
    assert_int_equal(stele_groups_count(machine->groups).producers, 1);
    machine_reload(machine, NULL);
    assert_int_equal(stele_groups_count(machine->groups).producers, 1);
}

static enum stele_err pend_as(struct machine *machine, const char *member_id, int32_t epoch, const char *instance_id)
{
    return machine_commit_pending(
        machine, admission_of(machine, 1, 0, 1),
        (struct stele_offset_commit_request){"g", member_id, epoch, .instance_id = instance_id}, at("t", 0, 5));
}

static enum stele_err copy_offset(struct machine *machine, const char *group_id, int64_t offset)
{
    const struct stele_commit_partition partition = at("t", 0, offset);
    const struct stele_offset_commit_request request = {.group_id = group_id,
                                                        .member_id = "",
                                                        .member_epoch = -1,
                                                        .partitions = &partition,
                                                        .partition_count = 1,
                                                        .is_mirrored = 1};
    struct stele_offset_commit_response response;
    assert_int_equal(stele_groups_commit(machine->groups, machine_step(machine), &request, &response), STELE_OK);
    return response.err != STELE_OK ? response.err : response.results[0].err;
}

static void test_a_mirror_replaces_only_offsets_from_before_its_period(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", 1);
    commit(machine, "g", "t", 90);
    assert_int_equal(copy_offset(machine, "g", 50), STELE_OPERATION_NOT_ATTEMPTED);
    machine->mirroring = (struct stele_group_mirroring){.period = 7, .is_copying = true};
    assert_int_equal(copy_offset(machine, "g", 50), STELE_OK);
    assert_int_equal(copy_offset(machine, "g", 40), STELE_OK);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 40);

    const int64_t end_offset = machine->end_offset;
    assert_int_equal(copy_offset(machine, "g", 40), STELE_OK);
    assert_int_equal(machine->end_offset, end_offset);
    for (int i = 0; i < 4; i++) { /* it does not expire while the source has it */
        machine_advance(machine, RETENTION_MS / 2);
        assert_int_equal(machine_offset(machine, "g", "t", 0), 40);
        assert_int_equal(copy_offset(machine, "g", 40), STELE_OK);
    }

    struct consumer member = consumer_of("a", "t");
    consumers_settle(machine, &member, 1);
    assert_int_equal(copy_offset(machine, "g", 41), STELE_OK);
    assert_ok(machine_commit(machine, "g", "a", 2, at("t", 0, 45)).err);
    assert_int_equal(copy_offset(machine, "g", 60), STELE_POLICY_VIOLATION);
    machine_advance(machine, 2 * (int64_t)SESSION_MS);
    assert_int_equal(machine_describe(machine, "g").member_count, 0);
    machine_reload(machine, NULL);
    assert_int_equal(copy_offset(machine, "g", 60), STELE_POLICY_VIOLATION);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 45);
    machine->mirroring.period = 8;
    assert_int_equal(copy_offset(machine, "g", 30), STELE_OK);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 30);

    assert_int_equal(pend(machine, 1, 0, 1, 70), STELE_OK);
    assert_int_equal(copy_offset(machine, "g", 35), STELE_UNSTABLE_OFFSET_COMMIT);
    assert_int_equal(machine_mark(machine, marker_of(1, 0, 2, true)), STELE_OK);
    assert_int_equal(copy_offset(machine, "g", 35), STELE_POLICY_VIOLATION);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 70);
}

static void test_a_transaction_names_a_current_member_or_none(void **state)
{
    struct machine *machine = *state;
    struct consumer a = consumer_of("a", "t");
    machine_set_topic(machine, "t", 1);
    assert_int_equal(pend_as(machine, "a", 1, NULL), STELE_ILLEGAL_GENERATION);
    consumers_settle(machine, &a, 1);
    assert_int_equal(pend_as(machine, "b", a.epoch, NULL), STELE_UNKNOWN_MEMBER_ID);
    assert_int_equal(pend_as(machine, "", -1, "static"), STELE_UNKNOWN_MEMBER_ID);
    assert_int_equal(pend_as(machine, "a", a.epoch + 1, NULL), STELE_ILLEGAL_GENERATION);
    assert_int_equal(stable(machine), -1);
    assert_ok(pend_as(machine, "a", a.epoch, NULL));
    assert_ok(pend_as(machine, "", -1, NULL));

    const int32_t earlier = a.epoch;
    machine_set_topic(machine, "t", 2);
    machine_advance(machine, 0);
    consumers_settle(machine, &a, 1);
    assert_true(a.epoch > earlier);
    assert_ok(pend_as(machine, "a", earlier, NULL));
}

static void test_a_transaction_commits_while_a_classic_group_rebalances(void **state)
{
    struct machine *machine = *state;
    struct classic_consumer a;
    machine_set_topic(machine, "t", 1);
    classic_consumer_init(machine, &a, "t", false);
    while (a.phase != CLASSIC_JOINED)
        assert_ok(classic_consumer_poll(machine, &a));
    const int32_t generation = a.joined.generation_id;
    assert_int_equal(machine_commit(machine, "g", a.base.id, generation, at("t", 0, 1)).err,
                     STELE_REBALANCE_IN_PROGRESS);
    assert_int_equal(pend_as(machine, a.base.id, generation - 1, NULL), STELE_ILLEGAL_GENERATION);
    assert_int_equal(pend_as(machine, "b", generation, NULL), STELE_UNKNOWN_MEMBER_ID);
    assert_ok(pend_as(machine, a.base.id, generation, NULL));
    assert_ok(pend_as(machine, "", -1, NULL));
    classic_consumer_deinit(&a);
}

static void test_pending_offsets_have_limits(void **state)
{
    struct machine *machine = *state;
    machine_set_topic(machine, "t", STELE_GROUP_OFFSETS_MAX + 1);
    for (int64_t id = 0; id < STELE_GROUP_PENDING_MAX; id++)
        assert_ok(pend(machine, id, 0, 1, 5));
    assert_int_equal(pend(machine, STELE_GROUP_PENDING_MAX, 0, 1, 5), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_ok(pend(machine, 1, 0, 1, 6));
    for (int32_t i = 1; i < STELE_GROUP_OFFSETS_MAX; i++)
        assert_ok(commit_admitted(machine, admission_of(machine, 1, 0, 1), at("t", i, 7)));
    const struct stele_commit_partition excess = at("t", STELE_GROUP_OFFSETS_MAX, 7);
    assert_int_equal(commit_admitted(machine, admission_of(machine, 1, 0, 1), excess),
                     STELE_INVALID_COMMIT_OFFSET_SIZE);
    assert_int_equal(machine_commit(machine, "g", "", -1, excess).results[0].err, STELE_INVALID_COMMIT_OFFSET_SIZE);
    assert_ok(machine_commit(machine, "g", "", -1, at("t", 1, 8)).results[0].err);
    assert_ok(machine_mark(machine, marker_of(1, 0, 2, true)));
    assert_int_equal(stele_groups_count(machine->groups).offsets, STELE_GROUP_OFFSETS_MAX);
}

int main(void)
{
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
        cmocka_unit_test(test_an_expired_member_blocks_nothing_before_the_tick),
        TEST(test_a_deletion_expires_only_members_whose_time_is_up),
        TEST(test_the_largest_group_fits_in_one_batch),
        TEST(test_many_groups_expire_in_bounded_steps),
        TEST(test_an_error_of_the_sink_fails_the_step),
        TEST(test_a_pending_offset_shows_only_as_unstable),
        TEST(test_a_stable_offset_needs_proof_of_leadership),
        TEST(test_the_last_record_decides_and_a_pending_offset_prevents_expiry),
        TEST(test_a_late_commit_opens_no_transaction),
        TEST(test_a_late_marker_ends_no_transaction),
        TEST(test_hanging_transactions_are_aborted),
        TEST(test_idle_producers_are_forgotten_once_the_log_knows_them),
        TEST(test_a_mirror_replaces_only_offsets_from_before_its_period),
        TEST(test_a_transaction_names_a_current_member_or_none),
        TEST(test_a_transaction_commits_while_a_classic_group_rebalances),
        TEST(test_pending_offsets_have_limits),
    };
    return cmocka_run_group_tests_name("offsets", tests, NULL, NULL);
}
