/* Seeded runs of one group: consumers start, stop, crash, stall and commit, messages are lost and delayed, topics
 * change, and the coordinator reloads from a compacted log. In the later seeds, consumers also restart with the
 * classic protocol, so that the group is upgraded and downgraded.
 * A second model interleaves plain and transactional commits. */
#include "coordinator/test/classic_consumer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NATIVE_SEEDS = 200, SEEDS = 500, STEPS = 600, CLIENTS = 5, DELAYED = 4, TOPICS = 3, PARTITIONS = 8 };

static const char *const topic_names[TOPICS] = {"t0", "t1", "t2"};
static const char *const instance_ids[CLIENTS] = {"s0", "s1"};

struct client {
    union {
        struct consumer consumer;
        struct classic_consumer classic;
    };
    bool is_running, is_classic;
    bool is_stale;   /* it has rejoined after its removal, and has not given up its former partitions yet */
    bool is_removed; /* by the coordinator, and the client may not know */
};

/** A request that is in the network. Its response will not arrive. */
struct request {
    struct consumer sender;
    bool is_used, is_commit, is_excused;
    struct stele_set_item item;
    int64_t sent_at;
};

struct world {
    struct machine *machine;
    struct stele_prng prng;
    struct client clients[CLIENTS];
    struct request delayed[DELAYED];
    int64_t sequence;
    int32_t group_epoch;
    bool is_mixed, is_cooperative, was_classic, was_empty;
    size_t classic_percent; /* of the consumers that start now */
    struct {
        char id[CONSUMER_ID_BYTES];
        int64_t taken_at, offset;
    } partitions[TOPICS][PARTITIONS]; /* of the current topics: the latest owner, and the committed offset */
};

static struct world world;
static uint64_t seed, txn_seed;
static int upgrades, downgrades;

static size_t pick(size_t count)
{
    return stele_prng_below(&world.prng, count);
}

/** TOPICS: it was deleted. */
static size_t topic_of(const struct stele_set_item *item)
{
    for (size_t i = 0; i < world.machine->topic_count; i++)
        if (stele_uuid_equal(&world.machine->topics[i].topic_id, &item->topic_id))
            return (size_t)(world.machine->names[i][1] - '0');
    return TOPICS;
}

static void on_rebalanced(struct machine *machine, const struct stele_group_rebalance *rebalance)
{
    (void)machine;
    assert_string_not_equal(rebalance->cause, "stored state was inconsistent"); /* G5 */
    assert_true(world.is_mixed ||
                rebalance->group_epoch == stele_max_i64(world.group_epoch, rebalance->member_count > 0) + 1);
    world.group_epoch = rebalance->group_epoch;
    if (strstr(rebalance->cause, "expired") == NULL && strstr(rebalance->cause, "closed") == NULL)
        return;
    char id[CONSUMER_ID_BYTES];
    snprintf(id, sizeof id, "%.*s", (int)strcspn(rebalance->detail, ","), rebalance->detail);
    for (size_t i = 0; i < CLIENTS; i++)
        world.clients[i].is_removed |= strcmp(world.clients[i].consumer.id, id) == 0;
}

static void choose_subscription(struct client *client)
{
    struct consumer *consumer = &client->consumer;
    consumer->topic_count = 0;
    for (size_t t = 0; t < TOPICS; t++)
        if (pick(3) > 0)
            consumer->topics[consumer->topic_count++] = topic_names[t];
    consumer->pattern = pick(4) == 0 && !client->is_classic ? "t[12]" : NULL;
    consumer->assignor = pick(3) == 0 ? "range" : "uniform";
    consumer->is_full = true;
}

static void reconnect(struct consumer *consumer)
{
    if (pick(2) == 0)
        stele_groups_disconnected(world.machine->groups, consumer->connection_id, world.machine->now_ms);
    consumer->connection_id = ++world.sequence;
    consumer->is_full = true;
}

static void start(struct client *client)
{
    char id[CONSUMER_ID_BYTES];
    snprintf(id, sizeof id, "m%" PRId64, ++world.sequence);
    *client = (struct client){.consumer = consumer_of(id, NULL), .is_running = true};
    client->consumer.instance_id = instance_ids[client - world.clients];
    client->consumer.connection_id = world.sequence;
    client->is_classic = world.is_mixed && pick(100) < world.classic_percent;
    if (client->is_classic) {
        classic_consumer_init(world.machine, &client->classic, NULL, world.is_cooperative);
        client->consumer.instance_id = instance_ids[client - world.clients];
        client->classic.join_version = client->consumer.instance_id == NULL && pick(4) == 0 ? 3 : 9;
    }
    choose_subscription(client);
}

static bool owns(struct client *client, const struct stele_set_item *item)
{
    const struct stele_partition_set owned = {client->consumer.owned, client->consumer.owned_count};
    if (client->is_classic && topic_of(item) == TOPICS) /* it cannot report a partition of a deleted topic */
        return false;
    return client->is_running && !client->is_removed && !client->is_stale && stele_partition_set_has(&owned, item);
}

static void check_owned(struct client *client)
{
    const struct consumer *consumer = &client->consumer;
    for (size_t i = 0; i < consumer->owned_count && !client->is_removed; i++) {
        const struct stele_set_item *item = &consumer->owned[i];
        for (struct client *other = world.clients; other < world.clients + CLIENTS; other++) {
            if (other != client && owns(other, item))
                fail_msg("G3: %s and %s own the same partition", consumer->id, other->consumer.id);
        }
        size_t t = topic_of(item);
        if (t < TOPICS && strcmp(world.partitions[t][item->partition].id, consumer->id) != 0) {
            memcpy(world.partitions[t][item->partition].id, consumer->id, sizeof consumer->id);
            world.partitions[t][item->partition].taken_at = ++world.sequence;
        }
    }
}

static void end_process(struct client *client)
{
    if (client->is_running && client->is_classic)
        classic_consumer_deinit(&client->classic);
    client->is_running = false;
}

static void poll_classic(struct client *client, bool is_response_lost)
{
    struct classic_consumer *classic = &client->classic;
    enum classic_phase phase = classic->phase;
    assert_ok(classic_consumer_poll(world.machine, classic));
    if (is_response_lost && phase != classic->phase)
        classic_consumer_give_up(classic);
    if (phase == CLASSIC_JOINING && classic->phase == CLASSIC_JOINED && client->is_removed) {
        client->is_removed = false;
        client->is_stale = true;
    } else if (phase == CLASSIC_SYNCED) {
        client->is_stale = false;
        check_owned(client);
    }
    /* G10 */
    assert_true(classic->err == STELE_OK || classic->err == STELE_REBALANCE_IN_PROGRESS ||
                classic->err == STELE_MEMBER_ID_REQUIRED || classic->err == STELE_UNKNOWN_MEMBER_ID ||
                classic->err == STELE_ILLEGAL_GENERATION || classic->err == STELE_NOT_COORDINATOR ||
                (classic->err == STELE_FENCED_INSTANCE_ID && client->consumer.instance_id != NULL));
    if (phase == CLASSIC_RUNNING && classic->err == STELE_ILLEGAL_GENERATION && !client->is_removed)
        fail_msg("G11: %s loses its partitions although it was not removed", client->consumer.id);
    if (classic->err == STELE_FENCED_INSTANCE_ID)
        end_process(client);
}

static void apply(struct client *client)
{
    if (client->is_classic) {
        poll_classic(client, false);
        return;
    }
    consumer_apply(&client->consumer);
    check_owned(client);
}

static void heartbeat(struct client *client, bool is_response_lost)
{
    if (client->is_classic) {
        poll_classic(client, is_response_lost);
        return;
    }
    struct consumer *consumer = &client->consumer;
    struct stele_group_heartbeat_response response;
    assert_ok(consumer_send(world.machine, consumer, NULL, &response));
    if (is_response_lost) {
        reconnect(consumer);
    } else if (response.err == STELE_OK) {
        assert_in_range(response.member_epoch, stele_max_i64(consumer->epoch, 1), world.group_epoch);
        client->is_removed &= consumer->epoch != STELE_EPOCH_JOIN;
        assert_false(client->is_removed);
        consumer_receive(consumer, &response);
    } else if (response.err == STELE_UNKNOWN_MEMBER_ID || response.err == STELE_FENCED_MEMBER_EPOCH) {
        consumer->epoch = STELE_EPOCH_JOIN;
        consumer->owned_count = consumer->assigned_count = 0;
    } else if (response.err != STELE_COORDINATOR_LOAD_IN_PROGRESS) {
        assert_true(response.err == STELE_UNRELEASED_INSTANCE_ID || response.err == STELE_FENCED_INSTANCE_ID);
        client->is_running = false;
    }
}

static void deliver(struct request *request)
{
    request->is_used = false;
    if (!request->is_commit) {
        struct stele_group_heartbeat_response response;
        assert_ok(consumer_send(world.machine, &request->sender, NULL, &response));
        /* A delayed join of a static member can replace its successor. */
        for (struct client *client = world.clients; client < world.clients + CLIENTS; client++)
            client->is_removed |= response.err == STELE_OK && request->sender.instance_id != NULL &&
                                  client->consumer.instance_id == request->sender.instance_id &&
                                  strcmp(client->consumer.id, request->sender.id) != 0;
        return;
    }
    size_t t = topic_of(&request->item);
    if (t == TOPICS)
        return;
    int32_t p = request->item.partition;
    struct stele_offset_commit_response response = machine_commit(
        world.machine, "g", request->sender.id, request->sender.epoch,
        (struct stele_commit_partition){topic_names[t], request->item.topic_id, p, request->sent_at, -1, "m"});
    if (response.err != STELE_OK)
        return;
    assert_ok(response.results[0].err);
    assert_int_equal(world.machine->step.wait_offset, world.machine->end_offset);
    world.partitions[t][p].offset = request->sent_at;
    if (request->is_excused)
        return;
    if (strcmp(world.partitions[t][p].id, request->sender.id) != 0)
        fail_msg("G2: %s commits to %s-%d, which %s has taken", request->sender.id, topic_names[t], p,
                 world.partitions[t][p].id);
    if (world.partitions[t][p].taken_at > request->sent_at)
        fail_msg("G2: %s has lost and regained %s-%d since it sent the commit", request->sender.id, topic_names[t], p);
}

/** A member that has rejoined after its removal can commit a former partition in a classic group, as in Kafka, and in
 * any group if it has been granted that partition again. */
static bool is_excused(const struct client *client, const struct stele_set_item *item)
{
    if (!client->is_stale && !(client->is_classic && client->is_removed))
        return false;
    if (machine_describe(world.machine, "g").protocol_type != NULL)
        return true;
    for (struct client *other = world.clients; other < world.clients + CLIENTS; other++)
        if (owns(other, item))
            return false;
    return true;
}

static void send_request(struct client *client, bool is_commit, bool is_delayed)
{
    struct request request = {client->consumer, true, is_commit, .sent_at = ++world.sequence};
    if (is_commit ? client->consumer.owned_count == 0 : client->is_classic)
        return;
    if (is_commit)
        request.item = client->consumer.owned[pick(client->consumer.owned_count)];
    request.is_excused = is_commit && is_excused(client, &request.item);
    if (!is_delayed) {
        deliver(&request);
        return;
    }
    world.delayed[pick(DELAYED)] = request;
    reconnect(&client->consumer);
}

static void stop(struct client *client)
{
    if (client->is_classic && client->consumer.instance_id == NULL && pick(4) > 0)
        assert_ok(classic_consumer_leave(world.machine, &client->classic));
    end_process(client);
    if (client->is_classic)
        return;
    if (pick(2) == 0) {
        reconnect(&client->consumer);
        return;
    }
    client->consumer.epoch = client->consumer.instance_id != NULL ? STELE_EPOCH_STATIC_LEAVE : STELE_EPOCH_LEAVE;
    consumer_heartbeat(world.machine, &client->consumer);
}

static void change_topic(size_t t)
{
    struct machine *machine = world.machine;
    const struct stele_metadata_topic *topic = machine_step(machine)->topics.find(machine, topic_names[t]);
    size_t count = topic != NULL ? topic->partition_count : 0;
    if (count > 0 && pick(3) == 0) {
        /* A classic assignment names its topics, so it must not be read after the next one has that name. */
        for (struct client *client = world.clients; client < world.clients + CLIENTS; client++)
            if (client->is_running && client->is_classic && client->classic.phase == CLASSIC_SYNCING)
                poll_classic(client, false);
        machine_delete_topic(machine, topic_names[t]);
        memset(world.partitions[t], 0, sizeof world.partitions[t]);
    } else {
        machine_set_topic(machine, topic_names[t], stele_min_size(count + 1 + pick(4), PARTITIONS));
    }
}

static void reload(void)
{
    struct stele_describe_group_response group = machine_describe(world.machine, "g");
    if (world.is_mixed && group.protocol_type != NULL) { /* a classic group does not store that it is rebalancing */
        machine_compact(world.machine, &world.prng);
        assert_ok(machine_load(world.machine));
    } else {
        machine_reload(world.machine, &world.prng);
    }
    for (size_t i = 0; i < CLIENTS; i++)
        reconnect(&world.clients[i].consumer);
    for (size_t t = 0; t < TOPICS; t++)
        for (int32_t p = 0; p < PARTITIONS; p++)
            assert_int_equal(machine_offset(world.machine, "g", topic_names[t], p),
                             world.partitions[t][p].offset > 0 ? world.partitions[t][p].offset : -1);
}

/** Classic members are removed only by timers, and a static one that misses a rebalance stays without its partitions.
 */
static void check_classic_members(bool has_time_passed)
{
    struct stele_describe_group_response group = machine_describe(world.machine, "g");
    bool is_classic = group.protocol_type != NULL;
    size_t classic_count = 0;
    for (size_t i = 0; i < group.member_count; i++)
        classic_count += (size_t)group.members[i].is_classic;
    upgrades += world.was_classic && !is_classic && classic_count > 0;
    downgrades += !world.was_classic && is_classic && group.member_count > 1;
    if (is_classic != world.was_classic && world.was_empty) /* its epochs begin again, as after a deletion */
        memset(world.delayed, 0, sizeof world.delayed);
    world.was_classic = is_classic;
    world.was_empty = group.member_count == 0;
    for (struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
        const struct consumer *consumer = &client->consumer;
        bool is_member = false;
        for (size_t i = 0; i < group.member_count; i++)
            is_member |= strcmp(group.members[i].member_id, consumer->id) == 0;
        if (!client->is_running || !client->is_classic)
            continue;
        const struct kafka_join_group_response *joined = &client->classic.joined;
        bool is_left_out = is_classic && consumer->instance_id != NULL &&
                           group.group_epoch > stele_max_i64(consumer->epoch, joined->generation_id);
        client->is_removed |= has_time_passed && (!is_member || is_left_out);
        if (!is_member && consumer->owned_count > 0 && !client->is_removed && !client->is_stale)
            fail_msg("G11: %s owns partitions and is no member any more", consumer->id);
    }
}

static void advance(int64_t ms)
{
    machine_advance(world.machine, ms);
    if (world.is_mixed)
        check_classic_members(true);
}

static void act(void)
{
    struct client *client = &world.clients[pick(CLIENTS)];
    struct request *delayed = &world.delayed[pick(DELAYED)];
    size_t action = pick(100);
    if (action < 10)
        advance((int64_t)pick(pick(8) == 0 ? SESSION_MS : 200));
    else if (action < 12)
        change_topic(pick(TOPICS));
    else if (action < 13)
        reload();
    else if (action < 19 && delayed->is_used)
        deliver(delayed);
    else if (!client->is_running)
        start(client);
    else if (action < 55)
        heartbeat(client, pick(8) == 0);
    else if (action < 80)
        apply(client);
    else if (action < 92)
        send_request(client, true, pick(3) == 0);
    else if (action < 96)
        send_request(client, false, true);
    else if (action < 98)
        choose_subscription(client);
    else
        stop(client);
}

static bool is_subscribed(const struct consumer *consumer, const char *topic)
{
    for (size_t i = 0; i < consumer->topic_count; i++)
        if (strcmp(consumer->topics[i], topic) == 0)
            return true;
    return consumer->pattern != NULL && topic[1] != '0';
}

static void heal(void)
{
    struct machine *machine = world.machine;
    for (int round = 0; round < (world.is_mixed ? 3 : 2) * SESSION_MS / 500 + 8; round++) {
        for (struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
            if (!client->is_running)
                start(client);
            client->consumer.is_full |= round == 0;
            heartbeat(client, false);
            for (int i = 0; i < (client->is_classic ? 5 : 1) && client->is_running; i++)
                apply(client);
        }
        advance(500);
    }
    bool are_all_classic = true;
    for (const struct client *client = world.clients; client < world.clients + CLIENTS; client++)
        are_all_classic &= client->is_classic;
    assert_int_equal(machine_describe(machine, "g").protocol_type != NULL, are_all_classic);
    assert_int_equal(machine_describe(machine, "g").state, STELE_GROUP_STABLE);
    assert_int_equal(stele_groups_count(machine->groups).members, CLIENTS);
    for (size_t t = 0; t < machine->topic_count; t++) {
        size_t owned = 0;
        bool is_wanted = false;
        for (const struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
            bool wants = is_subscribed(&client->consumer, machine->names[t]);
            is_wanted |= wants;
            for (size_t i = 0; i < client->consumer.owned_count; i++) {
                bool is_of_topic = stele_uuid_equal(&client->consumer.owned[i].topic_id, &machine->topics[t].topic_id);
                assert_true(wants || !is_of_topic);
                owned += is_of_topic;
            }
        }
        assert_int_equal(owned, is_wanted ? machine->topics[t].partition_count : 0);
    }
    reload();
}

static void test_seeds(void **state)
{
    (void)state;
    for (seed = 1; seed <= SEEDS; seed++) {
        world =
            (struct world){.machine = machine_new(), .is_mixed = seed > NATIVE_SEEDS, .is_cooperative = seed % 3 > 0};
        stele_prng_init(&world.prng, seed, 0);
        world.machine->rebalanced = on_rebalanced;
        world.machine->config.assignment_interval_ms = (int32_t)pick(2) * 150;
        world.machine->config.retention_check_ms = RETENTION_MS; /* the group is never deleted */
        assert_ok(machine_load(world.machine));
        change_topic(0);
        change_topic(1);
        for (int step = 0; step < (world.is_mixed ? 2 : 1) * STEPS; step++) {
            if (world.is_mixed && step % 200 == 0)
                world.classic_percent = pick(3) > 0 ? 90 + 10 * pick(2) : 30;
            act();
            if (world.is_mixed)
                check_classic_members(false);
        }
        heal();
        for (size_t i = 0; i < CLIENTS; i++)
            end_process(&world.clients[i]);
        machine_free(world.machine);
    }
    print_message("%d upgrades and %d downgrades\n", upgrades, downgrades);
    assert_true(upgrades > (SEEDS - NATIVE_SEEDS) / 2 && downgrades > (SEEDS - NATIVE_SEEDS) / 4);
}

/* Transactions. Each offset that is committed is its position in the run, so the highest that took effect must win. */

enum { TXN_SEEDS = 30, TXN_STEPS = 150, PRODUCERS = 3, KEYS = 8 };

struct model_offset {
    int64_t offset; /* 0: none */
    bool is_orphan, is_old;
};

struct model_producer {
    bool is_v1, is_open;
    struct stele_group_admission admission; /* of the open transaction, or else with the next epoch */
    struct stele_group_admission delayed;   /* none without `requested_ms` */
    bool has_delayed_ended;
    struct stele_txn_marker copy; /* of an earlier marker; none without a ticket */
};

static struct {
    struct model_producer producers[PRODUCERS];
    struct model_key {
        struct model_offset committed, pending[PRODUCERS];
    } keys[KEYS];
    int32_t coordinator_epoch;
} txns;

static const char *key_group(size_t key)
{
    return key / 4 == 0 ? "g" : "h";
}

static struct stele_commit_partition key_partition(size_t key)
{
    return (struct stele_commit_partition){topic_names[key / 2 % 2], .partition = (int32_t)(key % 2),
                                           .offset = ++world.sequence};
}

static void commit_plain(size_t key)
{
    assert_ok(machine_commit(world.machine, key_group(key), "", -1, key_partition(key)).results[0].err);
    txns.keys[key].committed = (struct model_offset){.offset = world.sequence};
}

static enum stele_err commit_admitted(struct stele_group_admission admission, size_t key)
{
    const struct stele_offset_commit_request request = {.group_id = key_group(key), .member_epoch = -1};
    enum stele_err err = machine_commit_pending(world.machine, admission, request, key_partition(key));
    if (err == STELE_OK)
        txns.keys[key].pending[admission.producer_id] = (struct model_offset){.offset = world.sequence};
    return err;
}

static struct stele_group_admission admit(struct model_producer *producer)
{
    if (!producer->is_open)
        producer->admission.ticket.offset = ++world.sequence;
    producer->is_open = true;
    producer->admission.ticket.coordinator_epoch = txns.coordinator_epoch;
    producer->admission.requested_ms = world.machine->now_ms;
    return producer->admission;
}

static void end_txn(struct model_producer *producer, bool is_commit)
{
    const int64_t id = producer->admission.producer_id;
    if (!producer->is_v1)
        producer->admission.producer_epoch++;
    const struct stele_txn_marker marker = {id, producer->admission.producer_epoch, is_commit, !producer->is_v1,
                                            .ticket = {txns.coordinator_epoch, ++world.sequence}};
    assert_ok(machine_mark(world.machine, marker));
    for (struct model_key *key = txns.keys; key < txns.keys + KEYS; key++) {
        if (is_commit && key->pending[id].offset > key->committed.offset)
            key->committed = key->pending[id];
        key->pending[id] = (struct model_offset){0};
    }
    producer->is_open = false;
    producer->has_delayed_ended = true;
    if (pick(2) == 0)
        producer->copy = marker;
}

static void delete_key(size_t key)
{
    const struct stele_commit_partition at = key_partition(key);
    const struct stele_offset_delete_request request = {
        key_group(key), &(struct stele_group_partition){at.topic, at.partition}, 1, false};
    struct stele_offset_delete_response response;
    assert_ok(stele_groups_delete_offsets(world.machine->groups, machine_step(world.machine), &request, &response));
    txns.keys[key] = (struct model_key){0};
}

static void delete_group_of(size_t key)
{
    struct stele_delete_group_response response;
    assert_ok(stele_groups_delete(world.machine->groups, machine_step(world.machine),
                                  &(struct stele_delete_group_request){.group_id = key_group(key)}, &response));
    memset(&txns.keys[key / 4 * 4], 0, 4 * sizeof txns.keys[0]);
}

static void recreate_topic(size_t t)
{
    machine_delete_topic(world.machine, topic_names[t]);
    machine_set_topic(world.machine, topic_names[t], 2);
    for (size_t key = 0; key < KEYS; key++) {
        txns.keys[key].committed.is_orphan |= key / 2 % 2 == t;
        for (size_t id = 0; id < PRODUCERS; id++)
            txns.keys[key].pending[id].is_orphan |= key / 2 % 2 == t;
    }
}

/** A load schedules a sweep. */
static void sweep(bool passes_retention)
{
    machine_reload(world.machine, &world.prng);
    machine_advance(world.machine, passes_retention ? RETENTION_MS + CHECK_MS : 0);
    for (struct model_key *key = txns.keys; key < txns.keys + KEYS; key++) {
        bool has_pending = false;
        key->committed.is_old |= passes_retention;
        for (size_t id = 0; id < PRODUCERS; id++) {
            key->pending[id].is_old |= passes_retention;
            has_pending |= key->pending[id].offset > 0;
        }
        if (key->committed.is_old && !has_pending)
            key->committed = (struct model_offset){0};
    }
}

static void act_in_txns(void)
{
    struct model_producer *producer = &txns.producers[pick(PRODUCERS)];
    const size_t action = pick(100), key = pick(2) == 0 ? 0 : pick(KEYS);
    if (action < 12) {
        commit_plain(key);
    } else if (action < 45) {
        assert_ok(commit_admitted(admit(producer), key));
    } else if (action < 65) {
        end_txn(producer, pick(3) > 0);
    } else if (action < 72) {
        producer->delayed = admit(producer);
        producer->has_delayed_ended = false;
    } else if (action < 79 && producer->delayed.requested_ms > 0) {
        if (commit_admitted(producer->delayed, key) == STELE_OK && producer->has_delayed_ended)
            fail_msg("a late commit is accepted after its transaction's marker");
    } else if (action < 87 && producer->copy.ticket.offset > 0) {
        (void)machine_mark(world.machine, producer->copy);
    } else if (action < 89) {
        txns.coordinator_epoch++;
    } else if (action < 92) {
        delete_key(key);
    } else if (action < 93) {
        delete_group_of(key);
    } else if (action < 95) {
        recreate_topic(pick(2));
    } else {
        sweep(pick(2) == 0);
    }
}

static void check_keys(void)
{
    for (size_t i = 0; i < KEYS; i++) {
        const struct model_key *key = &txns.keys[i];
        const struct stele_commit_partition at = key_partition(i);
        const int64_t offset = key->committed.offset > 0 && !key->committed.is_orphan ? key->committed.offset : -1;
        bool is_unstable = false;
        for (size_t id = 0; id < PRODUCERS; id++)
            is_unstable |= key->pending[id].offset > 0 && !key->pending[id].is_orphan;
        assert_int_equal(machine_offset(world.machine, key_group(i), at.topic, at.partition), offset);
        assert_int_equal(machine_stable_offset(world.machine, key_group(i), at.topic, at.partition),
                         is_unstable ? UNSTABLE : offset);
    }
}

/* Odd seeds compact and reload after every step. */
static void test_transaction_seeds(void **state)
{
    (void)state;
    for (txn_seed = 1; txn_seed <= TXN_SEEDS; txn_seed++) {
        world = (struct world){.machine = machine_new()};
        memset(&txns, 0, sizeof txns);
        stele_prng_init(&world.prng, txn_seed, 0);
        machine_set_topic(world.machine, topic_names[0], 2);
        machine_set_topic(world.machine, topic_names[1], 2);
        for (int64_t id = 0; id < PRODUCERS; id++)
            txns.producers[id] = (struct model_producer){.is_v1 = pick(2) == 0, .admission.producer_id = id};
        for (int step = 0; step < TXN_STEPS; step++) {
            world.machine->now_ms++;
            act_in_txns();
            check_keys();
            if (txn_seed % 2 == 1) {
                machine_reload(world.machine, &world.prng);
                check_keys();
            }
        }
        assert_int_equal(world.machine->hanging_aborts, 0);
        machine_free(world.machine);
    }
}

/** Runs one step of a fixed script. */
static enum stele_err run_script_step(struct machine *machine, struct consumer *consumers, int number)
{
    struct consumer *consumer = &consumers[number % 3];
    if (number == 12)
        machine_set_topic(machine, "t2", 40);
    if (number == 15) {
        stele_groups_disconnected(machine->groups, consumer->connection_id, machine->now_ms);
        snprintf(consumer->id, sizeof consumer->id, "restarted");
        consumer->epoch = 0;
        consumer->owned_count = 0;
    }
    if (number < 21) {
        struct stele_group_heartbeat_response response;
        enum stele_err err = consumer_send(machine, consumer, NULL, &response);
        if (err == STELE_OK) {
            assert_ok(response.err);
            consumer_receive(consumer, &response);
            consumer_apply(consumer);
        }
        return err;
    }
    struct stele_group_step *step = machine_step(machine);
    char metadata[2000] = {0};
    struct stele_commit_partition commit = {.topic = "t0", .metadata = memset(metadata, 'm', sizeof metadata - 1)};
    struct stele_offset_commit_response committed;
    struct stele_describe_group_response described;
    struct stele_offset_fetch_response fetched;
    struct stele_offset_delete_response deleted;
    struct stele_list_groups_response listed;
    switch (number) {
    case 21:
        return stele_groups_commit(machine->groups, step,
                                   &(struct stele_offset_commit_request){"h", "", -1, NULL, &commit, 1, 0, false},
                                   &committed);
    case 22:
        return stele_groups_describe(machine->groups, step, &(struct stele_describe_group_request){.group_id = "g"},
                                     &described);
    case 23:
        return stele_groups_fetch_offsets(
            machine->groups, step, &(struct stele_offset_fetch_request){"h", "", -1, .all_partitions = true}, &fetched);
    case 24:
        return stele_groups_list(machine->groups, step, &listed);
    case 25:
        return machine_load(machine);
    case 26:
        return stele_groups_delete_offsets(
            machine->groups, step,
            &(struct stele_offset_delete_request){"g", &(struct stele_group_partition){"t0", 0}, 1, false}, &deleted);
    default:
        step->now_ms = machine->now_ms += SESSION_MS;
        return stele_groups_tick(machine->groups, step);
    }
}

static void test_every_allocation_can_fail(void **state)
{
    (void)state;
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at += stele_test_stride(1)) {
        struct machine *machine = machine_new();
        struct consumer consumers[] = {consumer_of("a", "t0"), consumer_of("b", "t1"), consumer_of("c", NULL)};
        consumers[0].instance_id = "static";
        consumers[2].pattern = "t[0-9]";
        machine_set_topic(machine, "t0", 4);
        machine_set_topic(machine, "t1", 3);
        stele_test_mem_fail(&machine->memory, at, false);
        enum stele_err err = STELE_OK;
        for (int number = 0; number < 28 && err == STELE_OK; number++) {
            size_t log_count = machine->log_count;
            err = run_script_step(machine, consumers, number);
            while (err != STELE_OK && machine->log_count > log_count) /* a failed step's records are not appended */
                free(machine->log[--machine->log_count].key);
        }
        has_failed = machine->memory.has_failed;
        assert_int_equal(err, has_failed ? STELE_NO_MEMORY : STELE_OK);
        stele_test_mem_fail(&machine->memory, 0, false);
        int64_t end_offset = machine->end_offset;
        assert_ok(machine_load(machine));
        assert_int_equal(machine->end_offset, end_offset);
        machine_free(machine);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_seeds), cmocka_unit_test(test_transaction_seeds),
                                       cmocka_unit_test(test_every_allocation_can_fail)};
    int failures = cmocka_run_group_tests_name("model", tests, NULL, NULL);
    if (failures > 0 && (seed <= SEEDS || txn_seed <= TXN_SEEDS))
        printf("seed %" PRIu64 " failed\n", seed <= SEEDS ? seed : txn_seed);
    return failures;
}
