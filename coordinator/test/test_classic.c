/* The classic protocol: examples, a seeded model, and failing allocations. */
#include "base/cursor.h"
#include "coordinator/classic.h"
#include "coordinator/common/records.h"
#include "coordinator/test/consumer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 6, CLIENTS = 5, REBALANCE_MS = 20000, SEEDS = 100, PAYLOAD_BYTES = 64 };

struct client {
    const char *instance_id, *protocol_type, *protocols[2];
    int16_t version;
    char id[STELE_GROUP_ID_BYTES_MAX + 1];
    uint8_t subscription[9];
    int32_t generation, assigned_generation;
    unsigned partitions; /* a bit each */
    enum { UNJOINED, JOINING, JOINED, SYNCING, ASSIGNED } phase;
    enum stele_err err; /* of the last response */
    struct test_waiter waiter;
    int64_t wait_offset;
    struct stele_arena arena;
    struct kafka_join_group_response joined;
    struct kafka_sync_group_response synced;
};

static struct machine *machine;
static struct client clients[CLIENTS];
static struct client *const a = &clients[0], *const b = &clients[1], *const c = &clients[2];
static enum stele_err failure; /* of the machine */
static int64_t nonces;

static void restart(struct client *client)
{
    stele_list_remove(&client->waiter.waiter.link);
    client->id[0] = 0;
    client->phase = UNJOINED;
    client->partitions = 0;
}

static int setup(void **state)
{
    (void)state;
    machine = machine_new();
    machine_set_topic(machine, "t", PARTITIONS);
    failure = STELE_OK;
    for (struct client *client = clients; client < clients + CLIENTS; client++) {
        *client = (struct client){.protocol_type = "consumer",
                                  .protocols = {"range"},
                                  .version = 9,
                                  .subscription = {0, 0, 0, 0, 0, 1, 0, 1, 't'}};
        stele_list_init(&client->waiter.waiter.link);
        stele_arena_init(&client->arena, &machine->memory.mem, STELE_MEM_TOOL, 0);
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (struct client *client = clients; client < clients + CLIENTS; client++)
        stele_arena_deinit(&client->arena);
    machine_free(machine);
    return 0;
}

/** The group's last record. Its strings last until the next step. */
static struct stele_classic_value stored(void)
{
    struct stele_group_record record = {.type = STELE_GROUP_RECORD_UNKNOWN, .classic = {}};
    size_t i = machine->log_count;
    while (i > 0 && machine->log[i - 1].key[1] != STELE_GROUP_RECORD_CLASSIC)
        i--;
    if (i > 0) {
        const struct stored_record *last = &machine->log[i - 1];
        assert_ok(stele_group_record_read(&machine->arena, last->key, last->key_bytes, last->value, last->value_bytes,
                                          &record));
    }
    return record.classic;
}

static void take_error(struct client *client, int16_t code)
{
    client->err = (enum stele_err)code;
    if (code == STELE_UNKNOWN_MEMBER_ID || code == STELE_FENCED_INSTANCE_ID)
        restart(client);
    else if (code != 0)
        client->phase = UNJOINED;
}

static void take_assignment(struct client *client)
{
    struct stele_reader reader = stele_reader_of(client->synced.assignment.at, client->synced.assignment.count);
    (void)stele_read_bytes(&reader, sizeof client->subscription);
    client->partitions = 0;
    for (int32_t left = stele_read_i32(&reader); left > 0; left--)
        client->partitions |= 1U << stele_read_i32(&reader);
    assert_int_equal(stele_read_i32(&reader), client->generation);
    assert_true(stele_max_i64(client->wait_offset, client->waiter.waiter.wait_offset) > 0);
    client->assigned_generation = client->generation;
    client->phase = ASSIGNED;
}

/** Every client takes its response, if that is ready. */
static void deliver(void)
{
    for (struct client *client = clients; client < clients + CLIENTS && failure == STELE_OK; client++) {
        if (!stele_list_is_empty(&client->waiter.waiter.link))
            continue;
        if (client->phase == JOINING) {
            snprintf(client->id, sizeof client->id, "%s", client->joined.member_id);
            client->phase = JOINED;
            take_error(client, client->joined.error_code);
            if (client->err == STELE_OK)
                client->generation = client->joined.generation_id;
        } else if (client->phase == SYNCING) {
            take_error(client, client->synced.error_code);
            if (client->err == STELE_OK)
                take_assignment(client);
        }
    }
}

static void end_step(enum stele_err err)
{
    failure = err;
    assert_true(err == STELE_OK || (err == STELE_NO_MEMORY && machine->memory.has_failed));
    deliver();
}

static struct stele_group_step *step_of(struct client *client)
{
    struct stele_group_step *step = machine_step(machine);
    step->is_kafka = true;
    step->arena = &client->arena;
    step->waiter = &client->waiter.waiter;
    return step;
}

static void send_join(struct client *client)
{
    struct kafka_bytes metadata = {client->subscription, sizeof client->subscription};
    struct kafka_join_group_request_protocols protocols[] = {{client->protocols[0], metadata},
                                                             {client->protocols[1], metadata}};
    struct kafka_join_group_request request = {.group_id = "g",
                                               .session_timeout_ms = SESSION_MS,
                                               .rebalance_timeout_ms = REBALANCE_MS,
                                               .member_id = client->id,
                                               .group_instance_id = client->instance_id,
                                               .protocol_type = client->protocol_type,
                                               .protocols = protocols,
                                               .protocols_count = client->protocols[1] != NULL ? 2 : 1};
    struct stele_uuid nonce = {0};
    stele_put_i64(nonce.bytes, ++nonces);
    client->phase = JOINING;
    if (failure == STELE_OK)
        end_step(
            stele_groups_join(machine->groups, step_of(client), &request, client->version, &nonce, &client->joined));
}

static void join(struct client *client)
{
    send_join(client);
    if (client->phase == UNJOINED && client->err == STELE_MEMBER_ID_REQUIRED)
        send_join(client);
}

/** A leader deals out the partitions, and appends the generation to each assignment. */
static void send_sync(struct client *client)
{
    struct kafka_sync_group_request_assignments assignments[64];
    uint8_t payloads[STELE_ARRAY_LEN(assignments)][PAYLOAD_BYTES];
    size_t count = client->joined.members_count;
    if (failure != STELE_OK)
        return;
    assert_true(count <= STELE_ARRAY_LEN(assignments));
    for (size_t i = 0; i < count; i++) {
        struct stele_writer writer = stele_writer_of(payloads[i], PAYLOAD_BYTES);
        stele_write_bytes(&writer, client->subscription, sizeof client->subscription);
        stele_write_i32(&writer, (int32_t)((PARTITIONS + count - 1 - i) / count));
        for (size_t partition = i; partition < PARTITIONS; partition += count)
            stele_write_i32(&writer, (int32_t)partition);
        stele_write_i32(&writer, client->generation);
        assignments[i] = (struct kafka_sync_group_request_assignments){client->joined.members[i].member_id,
                                                                       {payloads[i], stele_writer_pos(&writer)}};
    }
    struct kafka_sync_group_request request = {.group_id = "g",
                                               .generation_id = client->generation,
                                               .member_id = client->id,
                                               .group_instance_id = client->instance_id,
                                               .assignments = assignments,
                                               .assignments_count = count};
    client->phase = SYNCING;
    enum stele_err err = stele_groups_sync(machine->groups, step_of(client), &request, &client->synced);
    client->wait_offset = machine->step.wait_offset;
    end_step(err);
}

static enum stele_err heartbeat(struct client *client)
{
    struct kafka_heartbeat_request request = {"g", client->generation, client->id, client->instance_id};
    struct kafka_heartbeat_response response;
    assert_ok(stele_groups_classic_heartbeat(machine->groups, step_of(client), &request, &response));
    take_error(client, response.error_code);
    return client->err;
}

static enum stele_err leave(const char *id, const char *instance_id)
{
    struct kafka_leave_group_request_members who = {id, instance_id, NULL};
    struct kafka_leave_group_request request = {.group_id = "g", .members = &who, .members_count = 1};
    struct kafka_leave_group_response response;
    if (failure == STELE_OK)
        end_step(stele_groups_leave(machine->groups, machine_step(machine), &request, &response));
    return failure != STELE_OK ? failure : (enum stele_err)response.members[0].error_code;
}

static enum stele_err commit(const struct client *client, int32_t generation)
{
    return machine_commit(machine, "g", client->id, generation,
                          (struct stele_commit_partition){.topic = "t", .offset = 7})
        .err;
}

static void advance(int64_t ms)
{
    machine_advance(machine, ms);
    deliver();
}

static void act(struct client *client)
{
    if (client->phase == UNJOINED)
        join(client);
    else if (client->phase == JOINED)
        send_sync(client);
    else if (client->phase == ASSIGNED)
        heartbeat(client);
}

/** Runs the first `count` clients until they are the group, and own each partition once. */
static void settle(int count)
{
    for (int round = 0;; round++) {
        assert_true(round < 400);
        unsigned sum = 0;
        int assigned = 0;
        for (int i = 0; i < count; i++)
            act(&clients[i]);
        struct stele_describe_group_response group = machine_describe(machine, "g");
        for (int i = 0; i < count; i++) {
            assigned += clients[i].phase == ASSIGNED && clients[i].generation == group.group_epoch;
            sum += clients[i].partitions;
        }
        for (int i = 0; i < count && assigned == count; i++)
            assigned -= heartbeat(&clients[i]) != STELE_OK;
        if (assigned == count && group.member_count == (size_t)count) {
            assert_int_equal(sum, (1U << PARTITIONS) - 1);
            return;
        }
        advance(250);
    }
}

static enum stele_group_state group_state(void)
{
    return machine_describe(machine, "g").state;
}

static void test_a_rebalance_goes_through_its_phases(void **state)
{
    (void)state;
    send_join(a);
    assert_int_equal(a->err, STELE_MEMBER_ID_REQUIRED);
    assert_int_equal(strlen(a->id), strlen("app-") + 36);
    settle(1);
    assert_int_equal(a->generation, 1);
    b->version = 3; /* it needs no id first */
    send_join(b);
    assert_int_equal(group_state(), STELE_GROUP_PREPARING_REBALANCE);
    assert_int_equal(heartbeat(a), STELE_REBALANCE_IN_PROGRESS);
    assert_ok(commit(a, 1));
    join(a);
    assert_string_equal(b->joined.leader, a->id);
    assert_int_equal(a->joined.members_count, 2);
    assert_int_equal(b->joined.members_count, 0);
    assert_int_equal(commit(a, 2), STELE_REBALANCE_IN_PROGRESS);
    send_sync(b);
    assert_int_equal(b->phase, SYNCING);
    send_sync(a);
    assert_int_equal(b->partitions, 0x2a);
    assert_int_equal(b->waiter.waiter.wait_offset, machine->end_offset);
    assert_int_equal(a->wait_offset, machine->end_offset);
    assert_int_equal(commit(a, 1), STELE_ILLEGAL_GENERATION);
    join(b); /* nothing has changed */
    assert_int_equal(b->generation, 2);
    b->generation = 1;
    send_sync(b);
    assert_int_equal(b->err, STELE_ILLEGAL_GENERATION);
    assert_int_equal(heartbeat(b), STELE_ILLEGAL_GENERATION);

    struct stele_describe_group_response group = machine_describe(machine, "g");
    assert_string_equal(group.protocol_type, "consumer");
    assert_string_equal(group.members[1].topics[0], "t");
    assert_int_equal(group.members[1].assignment[0].partitions[2], 5);
    assert_int_equal(group.offset_count, PARTITIONS);
    assert_int_equal(group.rebalance_count, 2);
    machine_reload(machine, NULL);
    assert_ok(heartbeat(a));
    assert_ok(commit(a, 2));
    join(a); /* the leader wants to assign anew */
    assert_int_equal(group_state(), STELE_GROUP_PREPARING_REBALANCE);
}

static void test_late_members_are_removed(void **state)
{
    (void)state;
    settle(3);
    join(a);
    for (int i = 0; i < 4; i++) { /* b sends heartbeats but does not rejoin, and c is silent */
        assert_int_equal(a->phase, JOINING);
        assert_int_equal(heartbeat(b), STELE_REBALANCE_IN_PROGRESS);
        assert_int_equal(machine_describe(machine, "g").member_count, i * REBALANCE_MS / 4 < SESSION_MS ? 3 : 2);
        advance(REBALANCE_MS / 4);
    }
    assert_int_equal(a->joined.members_count, 1);
    assert_int_equal(heartbeat(b), STELE_UNKNOWN_MEMBER_ID);
    for (int i = 0; i < 4; i++) { /* the leader never assigns */
        assert_ok(heartbeat(a));
        advance(REBALANCE_MS / 4);
    }
    assert_int_equal(group_state(), STELE_GROUP_EMPTY);
    machine_reload(machine, NULL);
}

static void test_the_first_rebalance_waits_for_more_members(void **state)
{
    (void)state;
    machine->config.classic_initial_delay_ms = 3000;
    assert_ok(machine_load(machine));
    join(a);
    advance(2999);
    join(b);
    advance(3000);
    assert_int_equal(a->phase, JOINING);
    advance(1);
    assert_int_equal(a->joined.members_count, 2);
}

static void test_a_static_member_returns_without_a_rebalance(void **state)
{
    (void)state;
    a->instance_id = c->instance_id = "one";
    settle(2);
    int32_t generation = a->generation;
    join(c);
    assert_true(c->joined.skip_assignment);
    machine_reload(machine, NULL);
    send_sync(c);
    assert_int_equal(c->partitions, a->partitions);
    assert_int_equal(commit(c, generation), STELE_OK);
    assert_int_equal(heartbeat(a), STELE_FENCED_INSTANCE_ID);
    a->version = 5;
    join(a);
    assert_string_equal(a->joined.leader, c->id);
    assert_ok(heartbeat(b));
    assert_int_equal(leave("", "two"), STELE_UNKNOWN_MEMBER_ID);
    assert_ok(leave("", "one"));
    assert_int_equal(heartbeat(b), STELE_REBALANCE_IN_PROGRESS);
}

static void test_a_generation_without_an_assignment_survives_a_load(void **state)
{
    (void)state;
    a->instance_id = "one";
    settle(2);
    int32_t generation = a->generation + 1;
    join(c);
    restart(a); /* it gets a new id during the rebalance */
    join(a);
    join(b);
    assert_int_equal(a->generation, generation);
    assert_int_equal(a->waiter.waiter.wait_offset, machine->end_offset);
    assert_ok(machine_load(machine));
    assert_ok(heartbeat(a));
    assert_int_equal(commit(b, generation), STELE_REBALANCE_IN_PROGRESS);
    settle(3);
    assert_int_equal(a->generation, generation);

    join(a);
    join(b);
    join(c);
    assert_ok(machine_load(machine));
    for (int i = 0; i < 4; i++) { /* the leader never assigns */
        assert_ok(heartbeat(a));
        advance(REBALANCE_MS / 8);
        assert_ok(heartbeat(b));
        assert_ok(heartbeat(c));
        advance(REBALANCE_MS / 8);
    }
    assert_int_equal(group_state(), STELE_GROUP_EMPTY);
}

static void test_members_vote_and_must_be_compatible(void **state)
{
    (void)state;
    machine->config.classic_members_max = 3;
    assert_ok(machine_load(machine));
    a->protocols[1] = b->protocols[0] = c->protocols[0] = "sticky";
    b->protocols[1] = c->protocols[1] = "range";
    settle(3);
    assert_string_equal(machine_describe(machine, "g").assignor, "sticky");
    struct client *other = &clients[3];
    join(other);
    assert_int_equal(other->err, STELE_GROUP_MAX_SIZE_REACHED);
    other->protocols[0] = "unknown";
    join(other);
    assert_int_equal(other->err, STELE_INCONSISTENT_GROUP_PROTOCOL);
    other->protocols[0] = "range";
    other->protocol_type = "connect";
    join(other);
    assert_int_equal(other->err, STELE_INCONSISTENT_GROUP_PROTOCOL);
    assert_ok(heartbeat(a));
}

static void test_below_level_6_only_an_empty_group_changes_protocol(void **state)
{
    (void)state;
    struct consumer native = consumer_of("native", "t");
    machine->has_old_nodes = true;
    assert_ok(machine_load(machine));
    settle(1);
    assert_ok(commit(a, 1));
    assert_int_equal(consumer_heartbeat(machine, &native).err, STELE_GROUP_ID_NOT_FOUND);
    assert_ok(leave(a->id, NULL));
    native = consumer_of("native", "t");
    assert_ok(consumer_heartbeat(machine, &native).err);
    machine_reload(machine, NULL);
    assert_null(machine_describe(machine, "g").protocol_type);
    join(b);
    assert_int_equal(b->err, STELE_INCONSISTENT_GROUP_PROTOCOL);
    assert_ok(leave("native", NULL));
    settle(2);
    machine_reload(machine, NULL);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 7);
}

/** The number of records from `from` on with that key type, and a value of that version. */
static size_t count_stored(size_t from, int16_t type, int16_t version)
{
    size_t count = 0;
    for (const struct stored_record *record = machine->log + from; record < machine->log + machine->log_count; record++)
        count += stele_get_i16(record->key) == type && record->value != NULL && stele_get_i16(record->value) == version;
    return count;
}

static void test_from_level_6_on_the_record_has_kafkas_version(void **state)
{
    (void)state;
    machine->has_old_nodes = true;
    assert_ok(machine_load(machine));
    settle(2);
    size_t from = machine->log_count;
    assert_int_equal(count_stored(0, STELE_GROUP_RECORD_CLASSIC, 4), from);

    machine->has_old_nodes = false;
    settle(3);
    machine->has_old_nodes = true; /* the next coordinator has not learned of the level yet */
    assert_ok(machine_load(machine));
    advance(SESSION_MS);
    assert_int_equal(count_stored(from, STELE_GROUP_RECORD_CLASSIC, 3), 3);
    assert_int_equal(count_stored(from, STELE_GROUP_RECORD_CLASSIC, 4), 0);
    machine_reload(machine, NULL);
    assert_string_equal(machine_describe(machine, "g").rebalances[0].cause, "session expired");
    advance(2 * CHECK_MS);
    machine_compact(machine, NULL);
    assert_int_equal(machine->log_count, 0);
}

static struct stele_offset_delete_response delete_offset(const char *topic)
{
    struct stele_offset_delete_request request = {"g", &(struct stele_group_partition){topic, 0}, 1, false};
    struct stele_offset_delete_response response;
    assert_ok(stele_groups_delete_offsets(machine->groups, machine_step(machine), &request, &response));
    return response;
}

static void test_offsets_stay_while_there_are_members(void **state)
{
    (void)state;
    struct stele_delete_group_response deleted;
    machine_set_topic(machine, "u", 1);
    settle(1);
    assert_int_equal(delete_offset("t").results[0].err, STELE_GROUP_SUBSCRIBED_TO_TOPIC);
    assert_ok(delete_offset("u").results[0].err);
    assert_ok(commit(a, 1));
    assert_int_equal(commit(b, -1), STELE_UNKNOWN_MEMBER_ID);
    assert_ok(stele_groups_delete(machine->groups, machine_step(machine), &(struct stele_delete_group_request){"g"},
                                  &deleted));
    assert_int_equal(deleted.err, STELE_NON_EMPTY_GROUP);
    for (int ms = 0; ms < 2 * RETENTION_MS; ms += SESSION_MS / 2) {
        advance(SESSION_MS / 2);
        assert_ok(heartbeat(a));
    }
    assert_ok(leave(a->id, NULL));
    c->subscription[5] = 9; /* more topics than its bytes hold */
    join(c);
    const struct stele_offset_delete_response refused = delete_offset("u");
    assert_ok(refused.err);
    assert_int_equal(refused.results[0].err, STELE_GROUP_SUBSCRIBED_TO_TOPIC);
    assert_ok(leave(c->id, NULL));
    b->protocol_type = "connect";
    join(b);
    assert_int_equal(delete_offset("t").err, STELE_NON_EMPTY_GROUP);
    assert_ok(leave(b->id, NULL));
    machine_reload(machine, NULL);
    advance(RETENTION_MS - 1);
    assert_int_equal(machine_offset(machine, "g", "t", 0), 7);
    advance(CHECK_MS + 1);
    machine_reload(machine, NULL);
    assert_int_equal(stele_groups_count(machine->groups).groups, 0);
}

/** An accepted commit comes from a stored member of the stored generation, so a failover cannot undo its ownership. */
static void check_commit(const struct client *client)
{
    if (client->partitions == 0 || commit(client, client->assigned_generation) != STELE_OK)
        return;
    struct stele_classic_value value = stored();
    size_t i = 0;
    while (i < value.member_count && strcmp(value.members[i].id, client->id) != 0)
        i++;
    assert_true(i < value.member_count);
    assert_int_equal(value.generation, client->assigned_generation);
}

static void run_seed(uint64_t seed)
{
    struct stele_prng prng;
    stele_prng_init(&prng, seed, 0);
    machine->config.classic_initial_delay_ms = seed % 2 == 0 ? 0 : 1000;
    machine->has_old_nodes = seed % 3 == 0;
    assert_ok(machine_load(machine));
    a->instance_id = "one";
    b->instance_id = "two";
    b->version = 5;
    c->version = 2;
    for (int i = 0; i < 400; i++) {
        machine->has_old_nodes &= seed % 6 != 0 || i < 200;
        struct client *client = &clients[stele_prng_below(&prng, CLIENTS)];
        uint64_t choice = stele_prng_below(&prng, 100);
        if (choice < 70) {
            act(client);
        } else if (choice < 82) {
            check_commit(client);
        } else if (choice < 93) {
            advance(stele_prng_range(&prng, 0, choice == 82 ? REBALANCE_MS : 1000));
        } else if (choice < 95) {
            restart(client);
        } else if (choice < 97) {
            (void)leave(client->id, client->instance_id);
        } else if (choice < 98 && client->phase == ASSIGNED) {
            client->subscription[1] ^= 1;
            join(client);
        } else {
            machine_compact(machine, &prng);
            assert_ok(machine_load(machine));
            deliver();
        }
    }
    settle(CLIENTS);
    machine_reload(machine, &prng);
    advance(SESSION_MS);
    assert_int_equal(stele_groups_count(machine->groups).members, 0);
}

static void test_seeds(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        setup(state);
        run_seed(seed);
        teardown(state);
    }
}

static void read_and_load(void)
{
    struct stele_describe_group_response described;
    struct kafka_describe_groups_response_groups classic;
    if (failure == STELE_OK)
        end_step(stele_groups_describe(machine->groups, machine_step(machine),
                                       &(struct stele_describe_group_request){.group_id = "g"}, &described));
    if (failure == STELE_OK)
        end_step(stele_groups_describe_classic(machine->groups, machine_step(machine), "g", &classic));
    if (failure == STELE_OK)
        end_step(machine_load(machine));
}

static void test_every_allocation_can_fail(void **state)
{
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at += stele_test_stride(1)) {
        setup(state);
        a->instance_id = c->instance_id = "one";
        a->protocols[1] = "sticky";
        stele_test_mem_fail(&machine->memory, at, false);
        join(a);
        join(b);
        join(a);
        send_sync(b);
        send_sync(a);
        join(c);
        read_and_load();
        (void)leave(b->id, NULL);
        join(c);
        struct stele_group_step *step = machine_step(machine);
        step->now_ms += SESSION_MS;
        if (failure == STELE_OK)
            end_step(stele_groups_tick(machine->groups, step));
        has_failed = machine->memory.has_failed;
        assert_int_equal(failure, has_failed ? STELE_NO_MEMORY : STELE_OK);
        stele_test_mem_fail(&machine->memory, 0, false);
        assert_ok(machine_load(machine));
        teardown(state);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_rebalance_goes_through_its_phases),
        TEST(test_late_members_are_removed),
        TEST(test_the_first_rebalance_waits_for_more_members),
        TEST(test_a_static_member_returns_without_a_rebalance),
        TEST(test_members_vote_and_must_be_compatible),
        TEST(test_below_level_6_only_an_empty_group_changes_protocol),
        TEST(test_from_level_6_on_the_record_has_kafkas_version),
        TEST(test_offsets_stay_while_there_are_members),
        cmocka_unit_test(test_seeds),
        TEST(test_a_generation_without_an_assignment_survives_a_load),
        cmocka_unit_test(test_every_allocation_can_fail),
    };
    return cmocka_run_group_tests_name("classic", tests, NULL, NULL);
}
