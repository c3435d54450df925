/* The memory budgets for groups and offsets: a greedy client is refused, and everyone else is served. */
#include "base/cursor.h"
#include "coordinator/test/classic_consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BUDGET = 1 << 20, WIDE = 20000, ATTEMPTS_MAX = 20000, SESSION_MAX_MS = RETENTION_MS };

static struct stele_group_ledgers ledgers;
static char filler[1 << 20];

static void set_budgets(struct machine *machine, int64_t bytes)
{
    stele_budget_set(&machine->memory.mem, STELE_BUDGET_GROUPS, bytes, 0);
    stele_budget_set(&machine->memory.mem, STELE_BUDGET_OFFSETS, bytes, 0);
}

static int setup(void **state)
{
    struct machine *machine = *state = machine_new();
    machine->config.ledgers = &ledgers;
    set_budgets(machine, BUDGET);
    machine_set_topic(machine, "t", 4);
    machine_set_topic(machine, "wide", WIDE);
    machine_set_topic(machine, "medium", 100);
    memset(filler, 'x', sizeof filler - 1);
    assert_ok(machine_load(machine));
    return 0;
}

static int teardown(void **state)
{
    static const struct stele_group_ledgers empty;
    machine_free(*state);
    assert_memory_equal(&ledgers, &empty, sizeof empty);
    return 0;
}

static const char *text_of(size_t bytes)
{
    return filler + sizeof filler - 1 - bytes;
}

static int64_t used(struct machine *machine, enum stele_budget_kind kind)
{
    return stele_budget_used(&machine->memory.mem, kind);
}

static const char *numbered(const char *prefix, int number)
{
    static char texts[4][48];
    static size_t next;
    char *text = texts[next++ % STELE_ARRAY_LEN(texts)];
    (void)snprintf(text, sizeof texts[0], "%s-%d", prefix, number);
    return text;
}

static enum stele_err commit(struct machine *machine, const char *group_id, const char *topic, int32_t partition,
                             size_t metadata_bytes)
{
    struct stele_offset_commit_response response =
        machine_commit(machine, group_id, "", -1,
                       (struct stele_commit_partition){topic, .partition = partition, .offset = 7,
                                                       .metadata = text_of(metadata_bytes)});
    assert_ok(response.err);
    if (response.results[0].err != STELE_OK)
        assert_non_null(strstr(response.results[0].message, "memory.budget."));
    return response.results[0].err;
}

/** Fills in a join of the new protocol, unless `request` has an epoch. */
static struct stele_group_heartbeat_response heartbeat(struct machine *machine,
                                                       struct stele_group_heartbeat_request request)
{
    struct stele_group_heartbeat_response response;
    request.member_id = request.member_id != NULL ? request.member_id : "m";
    request.has_subscription = !request.has_owned;
    request.rebalance_timeout_ms = REVOKE_MS;
    request.session_timeout_ms = SESSION_MAX_MS;
    assert_ok(stele_groups_heartbeat(machine->groups, machine_step(machine), &request, &response));
    if (response.err != STELE_OK)
        assert_non_null(strstr(response.message, "memory.budget.groups"));
    return response;
}

static struct stele_group_heartbeat_response join(struct machine *machine, const char *group_id, const char *member_id,
                                                  const char *topic)
{
    return heartbeat(machine, (struct stele_group_heartbeat_request){
                                  .group_id = group_id, .member_id = member_id, .topics = &topic, .topic_count = 1});
}

/** With version 4 or later, this only asks for a member id. */
static struct kafka_join_group_response classic_join(struct machine *machine, const char *group_id, int16_t version,
                                                     struct kafka_bytes metadata)
{
    struct kafka_join_group_request_protocols protocol = {"range", metadata};
    struct kafka_join_group_request request = {.group_id = group_id,
                                               .session_timeout_ms = SESSION_MAX_MS,
                                               .member_id = "",
                                               .protocol_type = "consumer",
                                               .protocols = &protocol,
                                               .protocols_count = 1};
    struct kafka_join_group_response response;
    struct test_waiter waiter = {0};
    struct stele_uuid nonce = {0};
    stele_put_i64(nonce.bytes, ++machine->nonces);
    stele_list_init(&waiter.waiter.link);
    machine_step(machine)->waiter = &waiter.waiter;
    request.rebalance_timeout_ms = SESSION_MAX_MS;
    assert_ok(stele_groups_join(machine->groups, &machine->step, &request, version, &nonce, &response));
    if (response.error_code == STELE_MEMBER_ID_REQUIRED || !stele_list_is_empty(&waiter.waiter.link))
        response.error_code = 0;
    stele_list_remove(&waiter.waiter.link);
    return response;
}

static struct kafka_bytes bytes_of(size_t count)
{
    return (struct kafka_bytes){(const uint8_t *)filler, count};
}

/** A classic subscription to 200 topics that no other one names. */
static struct kafka_bytes many_topics(int number)
{
    static uint8_t bytes[8192];
    struct stele_writer writer = stele_writer_of(bytes, sizeof bytes);
    stele_write_i16(&writer, 0);
    stele_write_i32(&writer, 200);
    for (int i = 0; i < 200; i++) {
        const char *name = numbered("n", number * 200 + i);
        stele_write_i16(&writer, (int16_t)strlen(name));
        stele_write_bytes(&writer, name, strlen(name));
    }
    stele_write_i32(&writer, -1);
    return (struct kafka_bytes){bytes, stele_writer_pos(&writer)};
}

/* Each of these is the i-th request of a greedy client. */

static enum stele_err greedy_groups(struct machine *machine, int i)
{
    return join(machine, numbered("greedy", i), NULL, "t").err;
}

static enum stele_err greedy_members(struct machine *machine, int i)
{
    return join(machine, "greedy", numbered("m", i), "t").err;
}

static enum stele_err greedy_members_of_small_groups(struct machine *machine, int i)
{
    return join(machine, numbered("greedy", i % 50), numbered("m", i), "t").err;
}

static enum stele_err greedy_partitions(struct machine *machine, int i)
{
    return join(machine, numbered("greedy", i), NULL, "medium").err;
}

static enum stele_err greedy_subscription(struct machine *machine, int i)
{
    static char names[STELE_GROUP_TOPICS_MAX][16];
    static const char *topics[STELE_GROUP_TOPICS_MAX];
    size_t count = 100 * ((size_t)i + 1);
    for (size_t k = 0; k < count; k++) {
        (void)snprintf(names[k], sizeof names[k], "n%d", (int)k);
        topics[k] = names[k];
    }
    return heartbeat(
               machine,
               (struct stele_group_heartbeat_request){.group_id = "greedy", .topics = topics, .topic_count = count})
        .err;
}

static enum stele_err greedy_report(struct machine *machine, int i)
{
    static int32_t partitions[100000];
    const struct stele_topic_partitions owned = {.partitions = partitions, .partition_count = 500 * (size_t)i};
    for (int32_t k = 0; k < 500 * i; k++)
        partitions[k] = k;
    if (i == 0)
        return join(machine, "greedy", NULL, "t").err;
    return heartbeat(machine,
                     (struct stele_group_heartbeat_request){
                         .group_id = "greedy", .member_epoch = 2, .has_owned = true, .owned = &owned, .owned_count = 1})
        .err;
}

static enum stele_err greedy_patterns(struct machine *machine, int i)
{
    return heartbeat(machine, (struct stele_group_heartbeat_request){.group_id = numbered("greedy", i),
                                                                     .pattern = numbered("a{1000}", i)})
        .err;
}

static enum stele_err greedy_reports(struct machine *machine, int i)
{
    static int32_t partitions[4000];
    for (int32_t k = 0; k < (int32_t)STELE_ARRAY_LEN(partitions); k++)
        partitions[k] = k % 1000;
    const struct stele_topic_partitions owned = {.partitions = partitions,
                                                 .partition_count = STELE_ARRAY_LEN(partitions)};
    struct stele_group_heartbeat_response joined = join(machine, numbered("greedy", i), NULL, "t");
    return joined.err != STELE_OK
               ? joined.err
               : heartbeat(machine, (struct stele_group_heartbeat_request){.group_id = numbered("greedy", i),
                                                                           .member_epoch = joined.member_epoch,
                                                                           .has_owned = true,
                                                                           .owned = &owned,
                                                                           .owned_count = 1})
                     .err;
}

static enum stele_err greedy_member_ids(struct machine *machine, int i)
{
    (void)i;
    return (enum stele_err)classic_join(machine, "greedy", 5, bytes_of(1)).error_code;
}

static enum stele_err greedy_classic_metadata(struct machine *machine, int i)
{
    return (enum stele_err)classic_join(machine, numbered("greedy", i), 3, bytes_of(30000)).error_code;
}

static enum stele_err greedy_classic_assignments(struct machine *machine, int i)
{
    char id[STELE_GROUP_ID_BYTES_MAX + 1];
    struct kafka_join_group_response joined = classic_join(machine, numbered("greedy", i), 3, bytes_of(1));
    if (joined.error_code != 0)
        return (enum stele_err)joined.error_code;
    (void)snprintf(id, sizeof id, "%s", joined.member_id);
    struct kafka_sync_group_request_assignments assignment = {id, bytes_of(30000)};
    struct kafka_sync_group_request request = {.group_id = numbered("greedy", i),
                                               .generation_id = joined.generation_id,
                                               .member_id = id,
                                               .assignments = &assignment,
                                               .assignments_count = 1};
    struct kafka_sync_group_response response;
    assert_ok(stele_groups_sync(machine->groups, machine_step(machine), &request, &response));
    return (enum stele_err)response.error_code;
}

static enum stele_err greedy_mixed_members(struct machine *machine, int i)
{
    return i == 0 ? join(machine, "greedy", NULL, "t").err
                  : (enum stele_err)classic_join(machine, "greedy", 3, many_topics(i)).error_code;
}

static enum stele_err greedy_upgrades(struct machine *machine, int i)
{
    enum stele_err err = (enum stele_err)classic_join(machine, numbered("greedy", i), 3, many_topics(i)).error_code;
    return err != STELE_OK ? err : join(machine, numbered("greedy", i), NULL, "t").err;
}

static enum stele_err greedy_committing_groups(struct machine *machine, int i)
{
    return commit(machine, numbered("greedy", i), "t", 0, 0);
}

static enum stele_err greedy_offsets(struct machine *machine, int i)
{
    return commit(machine, "greedy", "wide", i, 0);
}

static enum stele_err greedy_offset_metadata(struct machine *machine, int i)
{
    return commit(machine, "greedy", "wide", i % 1000, i < 1000 ? 0 : 4000);
}

/** Sends requests until 50 have been refused. */
static void be_greedy(struct machine *machine, enum stele_err (*request)(struct machine *machine, int i))
{
    machine->client_id = "greedy";
    for (int i = 0, refusals = 0; refusals < 50; i++) {
        assert_true(i < ATTEMPTS_MAX);
        enum stele_err err = request(machine, i);
        assert_true(err == STELE_OK || err == STELE_GROUP_MAX_SIZE_REACHED || err == STELE_COORDINATOR_NOT_AVAILABLE ||
                    err == STELE_INVALID_COMMIT_OFFSET_SIZE);
        refusals += err != STELE_OK;
    }
    machine->client_id = "app";
    assert_in_range(stele_max_i64(used(machine, STELE_BUDGET_GROUPS), used(machine, STELE_BUDGET_OFFSETS)), BUDGET / 5,
                    BUDGET / 100 * 80);
    assert_int_equal(machine->actions[STELE_BUDGET_GROUPS][STELE_BUDGET_REFUSED] +
                         machine->actions[STELE_BUDGET_OFFSETS][STELE_BUDGET_REFUSED],
                     50);
}

static void start_classic(struct machine *machine, struct classic_consumer *consumer, const char *group_id)
{
    classic_consumer_init(machine, consumer, "t", true);
    consumer->base.group_id = group_id;
    for (int i = 0; i < 10 && consumer->phase != CLASSIC_RUNNING; i++)
        assert_ok(classic_consumer_poll(machine, consumer));
    assert_int_equal(consumer->base.owned_count, 4);
}

static void commit_as(struct machine *machine, const struct consumer *consumer, int32_t partition)
{
    struct stele_offset_commit_response response =
        machine_commit(machine, consumer->group_id, consumer->id, consumer->epoch,
                       (struct stele_commit_partition){"t", .partition = partition, .offset = 7});
    assert_ok(response.err);
    assert_ok(response.results[0].err);
}

static void test_a_greedy_client_of_each_kind_leaves_room_for_others(void **state)
{
    enum stele_err (*const kinds[])(struct machine *, int) = {greedy_groups,
                                                              greedy_members,
                                                              greedy_members_of_small_groups,
                                                              greedy_partitions,
                                                              greedy_subscription,
                                                              greedy_patterns,
                                                              greedy_report,
                                                              greedy_reports,
                                                              greedy_member_ids,
                                                              greedy_classic_metadata,
                                                              greedy_classic_assignments,
                                                              greedy_mixed_members,
                                                              greedy_upgrades,
                                                              greedy_committing_groups,
                                                              greedy_offsets,
                                                              greedy_offset_metadata};
    for (size_t i = 0; i < STELE_ARRAY_LEN(kinds); i++) {
        setup(state);
        struct machine *machine = *state;
        struct consumer members[] = {consumer_of("a", "t"), consumer_of("b", "t")};
        struct classic_consumer classic;
        consumers_settle(machine, members, 1);
        be_greedy(machine, kinds[i]);

        consumers_settle(machine, members, 2);
        assert_int_equal(members[1].owned_count, 2);
        commit_as(machine, &members[1], members[1].owned[0].partition);
        start_classic(machine, &classic, "new");
        commit_as(machine, &classic.base, 0);
        classic_consumer_deinit(&classic);
        teardown(state);
    }
}

static void test_a_client_with_many_ids_leaves_room_for_other_hosts(void **state)
{
    struct machine *machine = *state;
    enum stele_err err = STELE_OK;
    machine->client_host = "greedy";
    for (int i = 0; err == STELE_OK && i < ATTEMPTS_MAX; i++) {
        machine->client_id = numbered("consumer", i);
        err = greedy_groups(machine, i);
    }
    assert_int_equal(err, STELE_GROUP_MAX_SIZE_REACHED);
    machine->client_host = "host";
    assert_ok(join(machine, "g", NULL, "medium").err);
}

static void test_churn_leaves_room_for_another_application_with_the_same_client_id(void **state)
{
    struct machine *machine = *state;
    be_greedy(machine, greedy_committing_groups);
    machine->client_id = "greedy";
    assert_int_equal(commit(machine, "greedy-fe3a", "t", 0, 0), STELE_INVALID_COMMIT_OFFSET_SIZE);
    for (int32_t partition = 0; partition < 4; partition++)
        assert_ok(commit(machine, "billing", "t", partition, 0));
}

static void test_one_client_may_borrow_most_of_the_pool(void **state)
{
    enum { WHOLE = 4 << 20 };
    struct machine *machine = *state;
    int32_t count = 0;
    for (enum stele_budget_kind kind = 0; kind < STELE_BUDGET_COUNT; kind++)
        stele_budget_set(&machine->memory.mem, kind, 0, WHOLE);
    machine->client_id = "greedy";
    while (commit(machine, numbered("greedy", count / 100), "medium", count % 100, 0) == STELE_OK)
        assert_true(++count < ATTEMPTS_MAX);
    assert_in_range(used(machine, STELE_BUDGET_OFFSETS), WHOLE / 100 * 35, WHOLE / 100 * 40);
    for (count = 0; greedy_partitions(machine, count) == STELE_OK;)
        assert_true(++count < ATTEMPTS_MAX);
    assert_in_range(ledgers.groups.total_bytes, WHOLE / 100 * 4, WHOLE / 100 * 8);
    machine->client_id = "app";
    assert_ok(join(machine, "g", NULL, "t").err);
    assert_ok(commit(machine, "h", "t", 0, 0));
}

static void test_beyond_the_budget_a_loaded_group_restarts_rebalances_and_commits(void **state)
{
    struct machine *machine = *state;
    struct consumer members[] = {consumer_of("a", "t"), consumer_of("b", "t")};
    struct classic_consumer classic;
    members[0].pattern = members[1].pattern = "new-.*";
    consumers_settle(machine, members, 2);
    start_classic(machine, &classic, "classic");
    commit_as(machine, &classic.base, 0);
    assert_ok(commit(machine, "idle", "t", 0, 100));
    set_budgets(machine, 100);
    machine_reload(machine, NULL);
    machine_advance(machine, 0);

    assert_int_equal(join(machine, "new", NULL, "t").err, STELE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(join(machine, "g", "c", "t").err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(commit(machine, "idle", "t", 1, 0), STELE_INVALID_COMMIT_OFFSET_SIZE);
    assert_int_equal(commit(machine, "idle", "t", 0, 101), STELE_INVALID_COMMIT_OFFSET_SIZE);
    assert_ok(commit(machine, "idle", "t", 0, 100));
    assert_ok(commit(machine, "idle", "t", 0, 0));
    assert_ok(commit(machine, "idle", "t", 0, 32));

    members[0].epoch = STELE_EPOCH_LEAVE;
    consumer_heartbeat(machine, &members[0]);
    assert_ok(classic_consumer_leave(machine, &classic));
    classic_consumer_deinit(&classic);
    machine_set_topic(machine, "new-topic", 2);
    machine_advance(machine, SESSION_MS / 2);
    members[0] = consumer_of("restarted", "t");
    members[0].pattern = members[1].pattern;
    consumers_settle(machine, members, 2);
    assert_int_equal(members[0].owned_count, 3);
    start_classic(machine, &classic, "classic");
    commit_as(machine, &classic.base, 0);
    classic_consumer_deinit(&classic);
}

static void test_abandoned_groups_beyond_the_budget_do_not_shut_out_an_idle_one(void **state)
{
    struct machine *machine = *state;
    struct consumer member = consumer_of("a", "t");
    set_budgets(machine, 0);
    assert_ok(commit(machine, "g", "t", 0, 0));
    for (int i = 0; i < 5000; i++)
        assert_ok(greedy_committing_groups(machine, i));
    set_budgets(machine, BUDGET);
    assert_ok(machine_load(machine));
    machine_advance(machine, 0);
    assert_int_equal(join(machine, "new", NULL, "t").err, STELE_GROUP_MAX_SIZE_REACHED);
    consumers_settle(machine, &member, 1);
    commit_as(machine, &member, 1);

    int64_t loaded = used(machine, STELE_BUDGET_GROUPS);
    for (int i = 0; i < 1000; i++) {
        machine->client_host = numbered("host", i);
        (void)greedy_groups(machine, i);
    }
    assert_in_range(used(machine, STELE_BUDGET_GROUPS) - loaded, BUDGET / 10, BUDGET / 2);
}

static void test_an_assignment_that_outgrows_the_budget_waits(void **state)
{
    struct machine *machine = *state;
    assert_int_equal(join(machine, "g", NULL, "wide").err, STELE_GROUP_MAX_SIZE_REACHED);
    assert_ok(join(machine, "g", NULL, "t").err);
    machine_set_topic(machine, "t", WIDE);
    machine_advance(machine, 20000);
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_ASSIGNING);
    assert_int_equal(machine_describe(machine, "g").members[0].assignment[0].partition_count, 4);
    assert_in_range(machine->actions[STELE_BUDGET_GROUPS][STELE_BUDGET_REFUSED], 2, 10);
    set_budgets(machine, (int64_t)16 * BUDGET);
    machine_advance(machine, 5000);
    assert_int_equal(machine_describe(machine, "g").members[0].target[0].partition_count, WIDE);
}

static void restart(struct machine *machine, struct consumer *consumer, const char *id)
{
    const char *pattern = consumer->pattern;
    consumer->epoch = STELE_EPOCH_LEAVE;
    assert_ok(consumer_heartbeat(machine, consumer).err);
    machine_advance(machine, 100);
    *consumer = consumer_of(id, "t");
    consumer->pattern = pattern;
}

/** For a group that stays Assigning. Returns how many partitions the consumers own. */
static size_t run_for(struct machine *machine, struct consumer *consumers, size_t count, int seconds)
{
    size_t owned_count = 0;
    for (int second = 0; second < seconds; second++) {
        machine_advance(machine, 1000);
        owned_count = 0;
        for (size_t i = 0; i < count; i++) {
            assert_ok(consumer_heartbeat(machine, &consumers[i]).err);
            consumer_apply(&consumers[i]);
            owned_count += consumers[i].owned_count;
        }
    }
    return owned_count;
}

static void test_a_group_that_may_not_grow_restarts_and_fails_over(void **state)
{
    enum { MORE_PARTITIONS, MORE_PARTITIONS_AND_A_LOAD, MATCHING_TOPIC, OTHER_TOPICS, KINDS };
    for (int kind = 0; kind < KINDS; kind++) {
        setup(state);
        struct machine *machine = *state;
        struct consumer members[] = {consumer_of("a", "t"), consumer_of("b", "t")};
        members[0].pattern = members[1].pattern = kind >= MATCHING_TOPIC ? "new" : NULL;
        consumers_settle(machine, members, 2);
        set_budgets(machine, 100);
        machine_set_topic(machine, kind >= MATCHING_TOPIC ? "new" : "t", kind >= MATCHING_TOPIC ? 56 : 60);
        for (int i = 0; kind == OTHER_TOPICS && i < 500; i++)
            machine_set_topic(machine, numbered("other", i), 1);
        assert_int_equal(run_for(machine, members, 2, 2), 4);
        if (kind == MORE_PARTITIONS_AND_A_LOAD)
            machine_reload(machine, NULL);
        machine_advance(machine, 0);

        restart(machine, &members[0], "c");
        assert_int_equal(run_for(machine, members, 2, 4), 4);
        assert_int_equal(members[0].owned_count, 2);
        assert_int_equal(run_for(machine, members, 1, SESSION_MS / 1000 + 3), 4); /* b has crashed */
        restart(machine, &members[0], "d");                                       /* the group is empty meanwhile */
        assert_int_equal(run_for(machine, members, 1, 2), 4);

        const int64_t end_offset = machine->end_offset;
        assert_int_equal(run_for(machine, members, 1, 20), 4);
        assert_int_equal(machine->end_offset, end_offset);
        assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_ASSIGNING);
        set_budgets(machine, BUDGET);
        machine_advance(machine, 5000);
        consumers_settle(machine, members, 1);
        assert_int_equal(members[0].owned_count, 60);
        teardown(state);
    }
}

static void test_deletions_free_the_budget_and_only_empty_groups_are_evicted(void **state)
{
    struct machine *machine = *state;
    struct stele_delete_group_response deleted;
    machine->config.retention_check_ms = RETENTION_MS;
    assert_ok(machine_load(machine));
    assert_ok(commit(machine, "idle", "t", 0, 0));
    be_greedy(machine, greedy_offsets);
    assert_ok(stele_groups_delete(machine->groups, machine_step(machine),
                                  &(struct stele_delete_group_request){.group_id = "greedy"}, &deleted));
    assert_in_range(used(machine, STELE_BUDGET_OFFSETS), 1, 1000);
    machine->client_id = "greedy";
    assert_ok(greedy_offsets(machine, WIDE - 1));

    /* Members that have left keep their room for a while, so they cannot be used to reserve it several times. */
    int count = 0;
    for (; greedy_partitions(machine, count) == STELE_OK; count++) {
        assert_true(count < 100);
        assert_ok(heartbeat(machine, (struct stele_group_heartbeat_request){.group_id = numbered("greedy", count),
                                                                            .member_epoch = STELE_EPOCH_LEAVE})
                      .err);
    }
    machine_advance(machine, STELE_GROUP_RESERVATION_MS);
    int64_t evicted = machine->actions[STELE_BUDGET_GROUPS][STELE_BUDGET_EVICTED];
    assert_in_range(evicted, 1, count);
    assert_int_equal(stele_groups_count(machine->groups).groups, 2 + count - evicted);
    assert_ok(greedy_partitions(machine, count));
    assert_int_equal(machine_offset(machine, "idle", "t", 0), 7);
    machine_reload(machine, NULL);
}

static void test_histories_do_not_fill_the_budget(void **state)
{
    struct machine *machine = *state;
    machine->client_id = text_of(STELE_GROUP_ID_BYTES_MAX);
    for (int round = 0; round < STELE_GROUP_HISTORY_MAX; round++)
        for (int i = 0; i < 100; i++)
            assert_ok(join(machine, numbered("greedy", i), NULL, round % 2 == 0 ? "t" : "u").err);
    assert_true(used(machine, STELE_BUDGET_GROUPS) < (int64_t)BUDGET / 100 * 80);
}

static enum stele_err pend(struct machine *machine, int64_t producer_id, const char *group_id, int32_t partition)
{
    return machine_commit_pending(machine, (struct stele_group_admission){producer_id, 0, {1, 1}, ++machine->now_ms},
                                  (struct stele_offset_commit_request){group_id, .member_epoch = -1},
                                  (struct stele_commit_partition){"wide", .partition = partition, .offset = 8});
}

static void test_pending_offsets_count_and_their_markers_are_never_refused(void **state)
{
    struct machine *machine = *state;
    int32_t count = 0;
    assert_ok(commit(machine, "steady", "wide", 0, 0));
    while (count < WIDE && pend(machine, 1, "greedy", count) == STELE_OK)
        count++;
    assert_in_range(used(machine, STELE_BUDGET_OFFSETS), BUDGET / 2, BUDGET);
    assert_int_equal(pend(machine, 1, "greedy", count), STELE_INVALID_COMMIT_OFFSET_SIZE); /* its own are the cause */

    /* Beyond the budget, only an offset that exists advances, and only up to a quarter more. */
    set_budgets(machine, used(machine, STELE_BUDGET_OFFSETS) * 9 / 10);
    assert_int_equal(pend(machine, 2, "greedy", count), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_ok(pend(machine, 2, "steady", 0));
    assert_int_equal(pend(machine, 2, "greedy", count), STELE_INVALID_COMMIT_OFFSET_SIZE); /* 1 may wait for it */
    assert_int_equal(pend(machine, 3, "steady", 0), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    set_budgets(machine, 1024);
    for (int64_t id = 1; id <= 2; id++)
        assert_ok(machine_mark(machine, (struct stele_txn_marker){id, 0, true, .ticket = {1, 2}}));
    assert_int_equal(stele_groups_count(machine->groups).offsets, count + 1);
    assert_int_equal(pend(machine, 3, "steady", 0), STELE_INVALID_COMMIT_OFFSET_SIZE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_greedy_client_of_each_kind_leaves_room_for_others),
        TEST(test_a_client_with_many_ids_leaves_room_for_other_hosts),
        TEST(test_churn_leaves_room_for_another_application_with_the_same_client_id),
        TEST(test_one_client_may_borrow_most_of_the_pool),
        TEST(test_beyond_the_budget_a_loaded_group_restarts_rebalances_and_commits),
        TEST(test_abandoned_groups_beyond_the_budget_do_not_shut_out_an_idle_one),
        TEST(test_an_assignment_that_outgrows_the_budget_waits),
        cmocka_unit_test(test_a_group_that_may_not_grow_restarts_and_fails_over),
        TEST(test_deletions_free_the_budget_and_only_empty_groups_are_evicted),
        TEST(test_histories_do_not_fill_the_budget),
        TEST(test_pending_offsets_count_and_their_markers_are_never_refused),
    };
    return cmocka_run_group_tests_name("budgets", tests, NULL, NULL);
}
