/* Nodes move to other addresses, join through one address, grow from a single node, and recover from one survivor. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "node/quorum/quorum_recovery.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ORIGINAL "n1:7835,n2:7835,n3:7835"

enum { RECORDS = 10 };

static const int everywhere[] = {0, 1, 2};
static const enum sim_death deaths[] = {SIM_DEATH_KILL, SIM_DEATH_POWER_ORDERED, SIM_DEATH_POWER_ADVERSARIAL};
static struct sim_server *awaited;
static int peer_warnings;

static struct sim_server *server_of(int32_t id)
{
    return &cluster.nodes[id - 1];
}

static struct stele_controller *control_of(int32_t id)
{
    return &server_of(id)->node->control;
}

static void set(struct sim_server *server, const char *name, const char *value)
{
    struct stele_error error = {.text = ""};
    assert_ok(stele_settings_set(server->settings, name, value, "test", &error));
}

static void start(int32_t id, const char *peers)
{
    set(server_of(id), "peers", peers);
    sim_server_start(server_of(id));
}

static void move(int32_t id, const char *host)
{
    (void)snprintf(server_of(id)->address, sizeof(server_of(id)->address), "%s:7835", host);
}

static bool is_down(struct cluster_nodes *unused)
{
    (void)unused;
    return awaited->state == SIM_SERVER_DOWN;
}

static void await_exit(struct sim_server *server)
{
    awaited = server;
    cluster_nodes_until(&cluster, is_down, "the node exits");
}

static void stop(int32_t id)
{
    sim_server_stop(server_of(id));
    await_exit(server_of(id));
}

static void kill_all(enum sim_death death)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (server_of(id)->state != SIM_SERVER_DOWN)
            sim_server_die(server_of(id), death);
    }
    cluster_nodes_run(&cluster, 1000);
}

static bool is_unfenced(struct cluster_nodes *unused)
{
    (void)unused;
    return awaited->state == SIM_SERVER_SERVING &&
           awaited->node->control.broker.life.machine.state == STELE_LIFE_RUNNING;
}

static void await_unfenced(int32_t id)
{
    awaited = server_of(id);
    cluster_nodes_until(&cluster, is_unfenced, "the node is registered and unfenced");
}

static void await_all(void)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        await_unfenced(id);
    cluster_nodes_until(&cluster, is_whole, "every replica is in the ISR");
}

static int64_t end_offset(int32_t id)
{
    return stele_log_end_offset(replica(id)->log);
}

static void begin_with_records(uint64_t seed)
{
    begin_nodes(seed, "metadata.log.max.record.bytes.between.snapshots", seed % 2 == 1 ? "1024" : "1000000");
    set(server_of(1), "log.flush.before.ack", "true");
    set(server_of(2), "log.flush.before.ack", "true");
    set(server_of(3), "log.flush.before.ack", "true");
    begin_topic(everywhere, 3, "2");
    assert_ok(put(-1, RECORDS));
}

/* No node is fenced again and again, as it would be by a controller that cannot connect to it. */
static void assert_settled(void)
{
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    const int32_t leader = cluster_nodes_leader(&cluster);
    const int64_t offset = control_of(leader)->mlog.applied_offset;
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(control_of(leader)->mlog.applied_offset, offset);
}

static void assert_survives_loss_of(int32_t id)
{
    kill_node(id, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    cluster_nodes_until(&cluster, is_led, "the partition has a leader");
    const int64_t before = end_offset(partition()->leader_id);
    assert_true(before >= RECORDS);
    assert_ok(put(-1, 1));
}

static void alter_voters(enum stele_voter_change change, int32_t id)
{
    const struct stele_request request = {.header.api = STELE_API_ALTER_VOTERS,
                                          .body.alter_voters = {.change = change, .node_id = id, .timeout_ms = 25000}};
    assert_ok(ask(&request)->body.alter_voters.err);
}

/* Nodes `first` and `second` start empty and join, vote, and take a replica each. */
static void grow_to_three(int32_t first, int32_t second, const char *peers)
{
    static const int32_t all[] = {1, 2, 3};
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = all, .replica_count = 3};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}};
    start(first, peers);
    start(second, peers);
    await_all();
    alter_voters(STELE_VOTER_ADD, first);
    alter_voters(STELE_VOTER_ADD, second);
    assert_ok(ask(&request)->body.reassign.results[0].err);
    cluster_nodes_until(&cluster, is_whole, "the new replicas are in the ISR");
    assert_int_equal(partition()->isr.count, 3);
}

/* Moving. */

/* One, two or all nodes move. Only when all do must they be given the new addresses. */
static void test_nodes_move(void **state)
{
    static const char *const hosts[] = {"m1", "m2", "m3"};
    static const char *const lists[] = {"m1:7835,n2:7835,n3:7835", "n3:7835,m2:7835,m1:7835",
                                        "m1:7835,m2:7835,m3:7835"};
    (void)state;
    for (uint64_t seed = 0; seed < 12; seed++) {
        const int32_t moved = 1 + (int32_t)(seed % 3);
        const char *list = moved == 3 || seed >= 6 ? lists[moved - 1] : ORIGINAL;
        begin_with_records(seed);
        for (int32_t id = 1; id <= moved; id++) {
            kill_node(id, deaths[seed / 3 % 2]);
            move(id, hosts[id - 1]);
        }
        for (int32_t id = 1; id <= moved; id++)
            start(id, list);
        await_all();
        assert_settled();
        kill_all(SIM_DEATH_KILL); /* the new addresses are durable */
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            start(id, "");
        await_all();
        assert_survives_loss_of(3);
        end();
    }
}

/* The node that stays has the longer log, so it must be elected by one that it cannot reach at first. */
static void test_moved_voter_makes_the_majority(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2; seed++) {
        begin_with_records(seed);
        kill_node(others[0], deaths[seed]);
        assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "log.retention.ms", "123456789"));
        kill_node(others[1], deaths[seed]);
        cluster_nodes_run(&cluster, 10 * SECOND_US);
        move(others[0], "moved");
        start(others[0], "");
        await_unfenced(others[0]);
        assert_int_equal(cluster_nodes_leader(&cluster), controller);
        end();
    }
}

/* Every old address answers, but with another node. */
static void test_nodes_exchange_addresses(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2; seed++) {
        begin_with_records(seed);
        kill_all(SIM_DEATH_KILL);
        move(1, "n2");
        move(2, "n3");
        move(3, "n1");
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            start(id, ORIGINAL);
        await_all();
        assert_settled();
        assert_survives_loss_of(cluster_nodes_leader(&cluster));
        end();
    }
}

/* A node's advertised name may be one that only clients resolve. Its address in --peers still works. */
static void test_advertised_address_is_unreachable(void **state)
{
    (void)state;
    cluster_nodes_init(&cluster, 1);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        start(id, ORIGINAL);
        while (server_of(id)->node == NULL)
            assert_true(sim_world_step(&cluster.world));
        stele_node_set_advertised(server_of(id)->node, "outside", 7835 + id);
    }
    cluster_nodes_until(&cluster, all_registered, "all are unfenced");
    assert_settled();
    kill_node(cluster_nodes_leader(&cluster), SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_not_equal(cluster_nodes_leader(&cluster), 0);
    assert_settled();
    end();
}

/* The copy is as new as the disk, and the two processes start together. */
static void test_one_of_two_copies_exits(void **state)
{
    static struct sim_server copy;
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        const bool is_late = seed % 4 >= 2;
        begin_with_records(seed);
        stop(3);
        sim_server_init(&copy, &cluster.world, "copy");
        sim_server_restore(&copy, sim_disk_copy(server_of(3)->disk));
        set(&copy, "node.id", "3");
        set(&copy, "log.dirs", "a,b");
        start(3, ORIGINAL);
        if (is_late)
            await_all();
        sim_server_start(&copy);
        cluster_nodes_run(&cluster, 40 * SECOND_US);
        assert_true((copy.state == SIM_SERVER_DOWN) != (server_of(3)->state == SIM_SERVER_DOWN));
        assert_true(!is_late || copy.state == SIM_SERVER_DOWN);
        if (partition()->isr.count != 3)
            assert_int_equal(partition()->isr.count, 3);
        if (copy.state != SIM_SERVER_DOWN)
            sim_server_die(&copy, SIM_DEATH_KILL);
        await_exit(&copy);
        sim_server_deinit(&copy);
        end();
    }
}

/* During an election, a copy of a voter's disk could otherwise cast that voter's vote a second time. */
static void test_reachable_voter_keeps_its_address(void **state)
{
    (void)state;
    begin_with_records(0);
    struct stele_controller *voter = control_of(others[0]);
    const struct stele_peer *peer = stele_peers_find(&voter->peers, others[1]);
    sim_server_die(server_of(controller), SIM_DEATH_KILL);
    while (voter->mlog.quorum.has_heard_leader)
        assert_true(sim_world_step(&cluster.world));
    stele_peers_learn_voter(&voter->peers, &control_of(others[1])->mlog.quorum.self, "copy:7835");
    assert_string_equal(peer->address, server_of(others[1])->address);
    end();
}

enum { FIRST_EXTRA_ID = 100, NEW_LEADER_ID = 200 };

/* As BeginQuorumEpoch does. An event of the replaced peer would be overwritten in the queue, and never leave it. */
static void learn_new_leader(struct stele_metadata_log *mlog, struct stele_quorum_input *input)
{
    (void)input;
    stele_peers_learn_leader(&control_of(others[0])->peers, NEW_LEADER_ID, "new:7835");
    assert_true(stele_list_is_empty(&mlog->inputs));
}

static void ignore_answer(struct stele_quorum_input *input, const struct stele_quorum_answer *answer)
{
    (void)input;
    (void)answer;
}

static void test_a_connected_peer_is_replaced_during_a_quorum_step(void **state)
{
    struct stele_quorum_input input = {
        .event.kind = STELE_QUORUM_TIMER, .prepare = learn_new_leader, .done = ignore_answer};
    struct stele_call probe = {.done = NULL};
    (void)state;
    begin_with_records(0);
    struct stele_controller *voter = control_of(others[0]);
    for (int32_t id = FIRST_EXTRA_ID; voter->peers.count < (int)STELE_ARRAY_LEN(voter->peers.items); id++)
        stele_peers_learn_leader(&voter->peers, id, server_of(others[1])->address);
    struct stele_peer *peer = stele_peers_find(&voter->peers, FIRST_EXTRA_ID);
    stele_list_init(&probe.link);
    assert_ok(stele_peers_call(peer, &probe, &(struct stele_request){.header.api = STELE_API_DESCRIBE_QUORUM}));
    stele_link_cancel(&peer->control, &probe);
    assert_non_null(peer->control.conn);

    stele_list_init(&input.link);
    stele_metadata_log_feed(&voter->mlog, &input);
    assert_int_equal(peer->node_id, NEW_LEADER_ID);
    end();
}

/* Joining. */

static void count_peer_warnings(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    peer_warnings += event->kind == STELE_TRACE_PEER_REFUSED || event->kind == STELE_TRACE_PEER_REFUSES;
}

/* Node 1 has an empty disk. Node 2 is not a voter, and is at node 1's position in most of the lists. */
static void test_joins_through_any_address(void **state)
{
    static const char *const lists[] = {"n2:7835", "n2:7835,gone:7835", "n2:7835,n1:7835,n3:7835", "n3:7835"};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        begin_with_records(i);
        alter_voters(STELE_VOTER_REMOVE, 1);
        cluster_nodes_run(&cluster, 5 * SECOND_US);
        alter_voters(STELE_VOTER_REMOVE, 2);
        kill_node(1, SIM_DEATH_KILL);
        cluster_nodes_run(&cluster, 5 * SECOND_US);
        sim_server_wipe(server_of(1));
        peer_warnings = 0;
        server_of(1)->traced = count_peer_warnings;
        start(1, lists[i]);
        await_unfenced(1);
        assert_string_equal(server_of(1)->node->context.cluster_id, server_of(3)->node->context.cluster_id);
        assert_int_equal(peer_warnings, 0);
        end();
    }
}

static void test_list_of_itself_forms_a_cluster(void **state)
{
    (void)state;
    cluster_nodes_init(&cluster, 1);
    start(1, "n1:7835");
    while (server_of(1)->node == NULL)
        assert_true(sim_world_step(&cluster.world));
    stele_node_set_advertised(server_of(1)->node, "another-name", 7835);
    await_unfenced(1);
    end();
}

/* An id that the operator did not set may be an accident, and the node's replicas would count as lost. */
static void test_empty_node_takes_an_id_at_a_new_address(void **state)
{
    (void)state;
    begin_with_records(0);
    kill_node(1, SIM_DEATH_KILL);
    sim_server_wipe(server_of(1));
    move(1, "m1");
    stele_settings_unset(server_of(1)->settings, "node.id");
    start(1, "m1:7835,n2:7835");
    cluster_nodes_run(&cluster, 15 * SECOND_US);
    assert_int_equal(control_of(1)->formation.file.stage, STELE_FORM_EMPTY);
    kill_node(1, SIM_DEATH_KILL);
    set(server_of(1), "node.id", "1");
    start(1, "m1:7835,n2:7835");
    await_all();
    alter_voters(STELE_VOTER_READMIT, 1);
    assert_survives_loss_of(2);
    end();
}

/* Growing. */

static bool has_leader(struct cluster_nodes *nodes)
{
    return cluster_nodes_leader(nodes) != 0;
}

static void begin_single(uint64_t seed)
{
    const struct stele_request request = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "t", .partition_count = 1, .replication_factor = -1, .timeout_ms = 10000}};
    begin_nodes(seed, "metadata.log.max.record.bytes.between.snapshots", seed % 2 == 1 ? "1024" : "1000000");
    set(server_of(1), "log.flush.before.ack", "true");
    start(1, "");
    cluster_nodes_until(&cluster, has_leader, "the single node serves");
    topic_id = ask(&request)->body.create_topic.topic_id;
    cluster_nodes_until(&cluster, is_led, "the partition has a leader");
    assert_ok(put(-1, RECORDS));
    assert_ok(alter(STELE_SUBJECT_NODE, "1", "min.insync.replicas", "2"));
    stop(1);
}

static const char *cluster_setting(const char *name)
{
    const struct stele_image_change *change = stele_image_setting(&control_of(2)->mlog.image.cluster, name);
    assert_non_null(change);
    return change->value;
}

static void test_single_node_grows(void **state)
{
    static const char *const lists[] = {ORIGINAL, "n1:7835"};
    (void)state;
    for (uint64_t seed = 0; seed < 4; seed++) {
        begin_single(seed);
        start(1, lists[seed / 2]);
        grow_to_three(2, 3, lists[seed / 2]);
        assert_string_equal(cluster_setting("log.flush.before.ack"), "true");
        assert_string_equal(cluster_setting("min.insync.replicas"), "2");
        assert_survives_loss_of(1);
        end();
    }
}

static void test_crash_during_growth(void **state)
{
    (void)state;
    begin_single(1);
    struct sim_disk *single = sim_disk_copy(server_of(1)->disk);
    for (int64_t at = 1, has_crashed = true; has_crashed; at += 3) {
        sim_server_restore(server_of(1), sim_disk_copy(single));
        sim_disk_arm(server_of(1)->disk, at, &(struct sim_disk_fault){.is_crash = true});
        start(1, "n1:7835");
        cluster_nodes_run(&cluster, SECOND_US);
        has_crashed = server_of(1)->state == SIM_SERVER_DOWN;
        kill_all(SIM_DEATH_KILL);
        sim_disk_crash(server_of(1)->disk, SIM_DISK_ADVERSARIAL);
        start(1, "n1:7835");
        await_unfenced(1);
        cluster_nodes_until(&cluster, is_led, "the partition has a leader");
        assert_int_equal(end_offset(1), RECORDS);
        kill_all(SIM_DEATH_KILL);
    }
    sim_disk_free(single);
    end();
}

static void test_single_node_does_not_grow_beside_a_cluster(void **state)
{
    (void)state;
    begin_single(0);
    set(server_of(2), "node.id", "1");
    start(2, "n2:7835");
    await_unfenced(2);
    start(1, "n1:7835,n2:7835");
    await_exit(server_of(1));
    stop(2);
    start(1, "");
    cluster_nodes_until(&cluster, is_led, "it serves as before");
    assert_false(server_of(1)->node->context.has_peers);
    assert_int_equal(end_offset(1), RECORDS);
    end();
}

/* Recovering. */

struct outcome {
    enum stele_err err;
    enum stele_recovery_stage stage;
    enum stele_survivor_copy copy;
};

static struct outcome recover(int32_t id)
{
    static const char *const paths[] = {"a", "b"};
    static struct stele_quorum_recovery recovery;
    struct stele_error error;
    cluster.env.env.vfs = sim_disk_vfs(server_of(id)->disk);
    struct outcome outcome = {.err = stele_quorum_recovery_open(&recovery, &cluster.env.env, paths, 2, &error)};
    outcome.stage = recovery.stage;
    if (outcome.err == STELE_OK && recovery.stage != STELE_RECOVERY_NOT_NEEDED) {
        outcome.copy = stele_quorum_recovery_copy(&recovery, stele_image_topic_named(&recovery.image, "t"), 0);
        outcome.err = stele_quorum_recovery_run(&recovery, &error);
    }
    assert_true(outcome.err == STELE_OK || error.text[0] != 0);
    stele_quorum_recovery_close(&recovery);
    cluster.env.env.vfs = NULL;
    return outcome;
}

static void assert_serves_alone(int32_t id, int64_t records)
{
    await_unfenced(id);
    cluster_nodes_until(&cluster, is_led, "the partition has a leader");
    assert_int_equal(partition()->leader_id, id);
    assert_int_equal(stele_log_high_watermark(replica(id)->log), records);
    assert_ok(put(-1, 1));
}

/* The survivor is the leader or a follower of the quorum. A second disaster is recovered like the first. */
static void test_recovers_from_one_survivor(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 6; seed++) {
        begin_with_records(seed);
        for (int32_t round = 0; round < 2; round++) {
            const int32_t id = 1 + (controller + (int32_t)seed + round) % 3, first = 1 + id % 3, second = 1 + first % 3;
            assert_int_equal(recover(id).err, STELE_LOCKED);
            kill_all(deaths[seed / 2]);
            sim_server_wipe(server_of(first));
            sim_server_wipe(server_of(second));
            assert_int_equal(recover(first).err, STELE_NOT_FOUND);
            const struct outcome outcome = recover(id);
            assert_ok(outcome.err);
            assert_int_equal(outcome.copy, STELE_COPY_IN_SYNC);
            assert_int_equal(recover(id).stage, STELE_RECOVERY_NOT_NEEDED);
            start(id, ORIGINAL);
            assert_serves_alone(id, RECORDS + round);
            grow_to_three(first, second, ORIGINAL);
            cluster_nodes_run(&cluster, SECOND_US);
        }
        assert_survives_loss_of(cluster_nodes_leader(&cluster));
        end();
    }
}

static void test_recovers_with_one_corrupt_checkpoint(void **state)
{
    static const char *const names[] = {STELE_RECOVERY_POINT_FILE, STELE_HIGH_WATERMARK_FILE, STELE_LOG_START_FILE};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        begin_with_records(0);
        cluster_nodes_run(&cluster, 6 * (int64_t)SECOND_US); /* for the checkpoints */
        const int64_t end_offset = stele_log_end_offset(control_of(1)->mlog.log);
        kill_all(SIM_DEATH_KILL);
        checkpoint_metadata(1, names[i], end_offset + 800);
        assert_ok(recover(1).err);
        start(1, ORIGINAL);
        assert_serves_alone(1, RECORDS);
        end();
    }
}

static void test_reports_what_the_survivor_lacks(void **state)
{
    (void)state;
    begin(0, everywhere + 1, 2, "1");
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "it leaves the ISR");
    assert_ok(put(-1, RECORDS));
    start(others[1], ORIGINAL);
    cut(others[0], others[1], true);
    await_unfenced(others[1]);
    kill_all(SIM_DEATH_KILL);
    assert_int_equal(recover(others[1]).copy, STELE_COPY_BEHIND);
    assert_int_equal(recover(controller).copy, STELE_COPY_MISSING);
    start(controller, ORIGINAL);
    assert_serves_alone(controller, 0);
    end();
}

static int64_t new_producer_id(void)
{
    const struct stele_request request = {.header.api = STELE_API_INIT_PRODUCER_ID};
    const struct stele_init_producer_id_response *response = &ask(&request)->body.init_producer_id;
    assert_ok(response->err);
    return response->producer_id;
}

/* The other two went on after the survivor stopped. They come back with a newer epoch and longer logs. */
static void test_old_nodes_are_fenced(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 4; seed++) {
        begin_with_records(seed);
        const int32_t id = controller;
        assert_survives_loss_of(id);
        assert_ok(put(-1, RECORDS));
        stop(others[0]); /* at its next start it takes a block of ids that the survivor does not know */
        start(others[0], ORIGINAL);
        await_unfenced(others[0]);
        cluster_nodes_run(&cluster, 5 * SECOND_US);
        const int64_t old_producer_id = control_of(others[0])->mlog.image.next_producer_id - 1;
        const int32_t old_leader_epoch = partition()->leader_epoch;
        kill_all(SIM_DEATH_KILL);
        assert_ok(recover(id).err);
        for (int i = 0; i < 2 && seed >= 2; i++) /* they have a quorum before it starts */
            start(others[i], ORIGINAL);
        cluster_nodes_run(&cluster, 10 * SECOND_US);
        start(id, ORIGINAL);
        for (int i = 0; i < 2 && seed < 2; i++)
            start(others[i], ORIGINAL);
        await_exit(server_of(others[0]));
        await_exit(server_of(others[1]));
        assert_serves_alone(id, RECORDS);
        assert_true(new_producer_id() > old_producer_id);
        assert_true(partition()->leader_epoch > old_leader_epoch);
        assert_null(stele_image_member_of(&control_of(id)->mlog.image, others[0]));
        end();
    }
}

static bool has_new_cluster_id(struct sim_disk *disk, const struct stele_uuid *old_id)
{
    struct stele_formation_file file;
    struct stele_error error;
    assert_ok(
        stele_formation_file_read(sim_disk_vfs(disk), &cluster.process.mem, "a/__cluster_metadata-0", &file, &error));
    return !stele_uuid_equal(&file.cluster_id, old_id);
}

/* After a crash or an error at any call, the node is of the old cluster, refuses to start, or is recovered. */
static void test_interrupted_recovery(void **state)
{
    static const enum sim_disk_crash_mode modes[] = {SIM_DISK_KILL, SIM_DISK_ORDERED, SIM_DISK_ADVERSARIAL};
    (void)state;
    for (uint64_t round = 0; round < 4; round++) {
        const struct sim_disk_fault fault = {.is_crash = round < 3, .err = STELE_IO};
        int refusals = 0;
        begin_with_records(round);
        const struct stele_uuid old_id = control_of(1)->formation.file.cluster_id;
        if (round < 2)
            stop(1);
        kill_all(SIM_DEATH_KILL);
        struct sim_disk *survivor = sim_disk_copy(server_of(1)->disk);
        for (int64_t at = 1, has_struck = true; has_struck; at++) {
            sim_server_restore(server_of(1), sim_disk_copy(survivor));
            sim_disk_arm(server_of(1)->disk, at, &fault);
            const enum stele_err err = recover(1).err;
            has_struck = sim_disk_has_struck(server_of(1)->disk);
            assert_true(has_struck || err == STELE_OK);
            sim_disk_crash(server_of(1)->disk, modes[round % 3]);
            start(1, ORIGINAL);
            cluster_nodes_run(&cluster, SECOND_US);
            const enum sim_server_state reached = server_of(1)->state;
            refusals += reached == SIM_SERVER_DOWN;
            kill_all(SIM_DEATH_KILL);
            assert_int_equal(reached != SIM_SERVER_STARTING, has_new_cluster_id(server_of(1)->disk, &old_id));
            assert_true(err != STELE_OK || reached == SIM_SERVER_SERVING);
            assert_ok(recover(1).err);
            start(1, ORIGINAL);
            assert_serves_alone(1, RECORDS);
            kill_all(SIM_DEATH_KILL);
        }
        assert_true(refusals > 0);
        sim_disk_free(survivor);
        end();
    }
}

enum spoiling { FLIPPED, UNREADABLE, REMOVED, SPOILINGS };

static void spoil_snapshot(int32_t id, enum spoiling how)
{
    const struct stele_metadata_log *mlog = &control_of(id)->mlog;
    struct sim_disk *disk = server_of(id)->disk;
    char name[STELE_METADATA_SNAPSHOT_NAME_BYTES], path[STELE_PATH_BYTES];
    stele_metadata_snapshot_name(&mlog->snapshot_at, "", name);
    assert_ok(stele_path_join(path, stele_log_dir(mlog->log), name));
    if (how == FLIPPED)
        assert_ok(sim_disk_flip(disk, path, 100, 1));
    else if (how == UNREADABLE)
        assert_ok(sim_disk_spoil(disk, path, 100, 101));
    else
        assert_ok(sim_disk_vfs(disk)->ops->unlink(sim_disk_vfs(disk), path));
    sim_disk_evict(disk);
}

/* In every other round the leader can commit nothing until the node that needs the snapshot has caught up. From the
 * second round on, the leader has sent a sound snapshot before. */
static void test_leader_replaces_a_corrupt_snapshot(void **unused)
{
    (void)unused;
    begin_with_records(1);
    for (int round = 0; round < 2 * SPOILINGS; round++) {
        const int32_t leader = cluster_nodes_leader(&cluster), late = leader % 3 + 1, third = late % 3 + 1;
        const struct stele_metadata_log *mlog = &control_of(leader)->mlog;
        const int64_t late_end = stele_log_end_offset(control_of(late)->mlog.log);
        stop(late);
        for (int i = 0; stele_log_start_offset(mlog->log) <= late_end + 20; i++)
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.bytes", i % 2 == 0 ? "1000000" : "2000000"));
        cluster_nodes_run(&cluster, SECOND_US);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++) /* no regular snapshot comes to the rescue */
            if (id != late)
                control_of(id)->mlog.snapshot_bytes_max = INT64_MAX;
        spoil_snapshot(leader, (enum spoiling)(round / 2));
        if (round % 2 == 1)
            kill_node(third, SIM_DEATH_KILL);
        start(late, ORIGINAL);
        await_unfenced(late);
        assert_int_equal(cluster_nodes_leader(&cluster), leader);
        cluster_nodes_start(&cluster);
        await_all();
        control_of(leader)->mlog.snapshot_bytes_max = 1024;
    }
    kill_all(SIM_DEATH_POWER_ADVERSARIAL);
    cluster_nodes_start(&cluster);
    await_all();
    end();
}

static void expect_three_replicas(const char *name, int32_t isr_count)
{
    const struct stele_image_topic *topic =
        stele_image_topic_named(&control_of(cluster_nodes_leader(&cluster))->mlog.image, name);
    assert_non_null(topic);
    for (int32_t number = 0; number < topic->partition_count; number++) {
        assert_int_equal(topic->partitions[number].state.replicas.count, 3);
        assert_int_equal(topic->partitions[number].state.isr.count, isr_count);
    }
}

static void create_internal_topics(int32_t isr_count)
{
    (void)ask(&(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR, .body.find_coordinator.group_id = "g"});
    (void)ask(&(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                      .body.find_coordinator = {.group_id = "", .transactional_id = "a"}});
    cluster_nodes_run(&cluster, SECOND_US);
    expect_three_replicas(STELE_OFFSETS_TOPIC_NAME, isr_count);
    expect_three_replicas(STELE_TXN_TOPIC_NAME, isr_count);
}

/* Only a node that leads a partition is recorded as shutting down. */
static void test_topics_are_created_while_a_node_is_stopped(void **state)
{
    const int replicas[] = {1, 0, 2};
    (void)state;
    begin(1, replicas, 3, "2");
    stop(others[0]);
    assert_true(stele_image_member_of(&control_of(controller)->mlog.image, others[0])->is_shutting_down);
    assert_ok(
        ask(&(struct stele_request){.header.api = STELE_API_CREATE_TOPIC,
                                    .body.create_topic = {.name = "u", .partition_count = 3, .replication_factor = -1}})
            ->body.create_topic.err);
    expect_three_replicas("u", 2);
    create_internal_topics(2);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    expect_three_replicas(STELE_TXN_TOPIC_NAME, 3);
    end();
}

static void test_internal_topics_get_three_replicas_while_a_voter_is_removed(void **state)
{
    (void)state;
    begin(1, everywhere, 3, "2");
    alter_voters(STELE_VOTER_REMOVE, others[0]);
    create_internal_topics(3);
    assert_ok(
        ask(&(struct stele_request){.header.api = STELE_API_CREATE_TOPIC,
                                    .body.create_topic = {.name = "u", .partition_count = 3, .replication_factor = -1}})
            ->body.create_topic.err);
    expect_three_replicas("u", 3);
    end();
}

static bool is_readmitting(struct cluster_nodes *unused)
{
    (void)unused;
    return stele_quorum_voters(&control_of(controller)->mlog.quorum)->count == 2;
}

static enum stele_err create_during_readmission(void)
{
    kill_node(others[0], SIM_DEATH_KILL);
    sim_server_wipe(server_of(others[0]));
    start(others[0], ORIGINAL);
    await_all();
    /* The other voter's delay keeps the removal of the old disk from committing before the topic is placed. */
    sim_net_delay(&cluster.world, sim_net_host(&cluster.world, server_of(others[1])->process.name),
                  sim_net_host(&cluster.world, server_of(controller)->process.name), SECOND_US / 10);
    (void)cluster_nodes_send(
        &cluster, controller,
        &(struct stele_request){.header.api = STELE_API_ALTER_VOTERS,
                                .body.alter_voters = {.change = STELE_VOTER_READMIT, .node_id = others[0]}});
    cluster_nodes_until(&cluster, is_readmitting, "the old disk is removed");
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "u", .partition_count = 3, .replication_factor = -1}};
    return ask(&create)->body.create_topic.err;
}

static void test_topics_get_three_replicas_during_a_readmission(void **state)
{
    (void)state;
    begin(1, everywhere, 3, "2");
    assert_ok(create_during_readmission());
    expect_three_replicas("u", 3);
    end();
}

static void test_a_readmission_does_not_lower_the_default_beside_a_cordon(void **state)
{
    char subject[16];
    (void)state;
    begin(1, everywhere, 3, "2");
    (void)snprintf(subject, sizeof(subject), "%d", (int)others[1]);
    assert_ok(alter(STELE_SUBJECT_NODE, subject, "cordoned.log.dirs", "*"));
    assert_int_equal(create_during_readmission(), STELE_INVALID_REPLICATION_FACTOR);
    end();
}

static void hold_registration(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_REQUEST, 1 << 20);
    if (!sent->is_answer && stele_request_decode(&arena, sent->message, sent->bytes, &request) == STELE_OK &&
        request.header.api == STELE_API_REGISTER_NODE)
        *(bool *)arg = sim_net_hold(&cluster.world, sent->connection, sent->from, SECOND_US);
    stele_arena_deinit(&arena);
}

/* Leaves two voters and two brokers. The third node is stopped. */
static void begin_with_removed_node(void)
{
    begin_nodes(1, NULL, NULL);
    begin_topic((const int[]){0, 2}, 2, "1");
    stop(others[0]);
    alter_voters(STELE_VOTER_REMOVE, others[0]);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_UNREGISTER_NODE,
                                          .body.unregister_node = {.node_id = others[0]}})
                  ->body.unregister_node.err);
}

static const struct stele_image_topic *offsets_topic_after_first_use(void)
{
    (void)ask(&(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR, .body.find_coordinator.group_id = "g"});
    cluster_nodes_run(&cluster, SECOND_US / 10);
    return stele_image_topic_named(&control_of(controller)->mlog.image, STELE_OFFSETS_TOPIC_NAME);
}

static void test_internal_topics_wait_for_a_removed_voter_that_is_starting(void **state)
{
    static bool is_held;
    (void)state;
    begin_with_removed_node();
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = hold_registration, .arg = &is_held});
    start(others[0], ORIGINAL);
    cluster_nodes_run(&cluster, SECOND_US / 2);
    assert_true(is_held);
    assert_null(offsets_topic_after_first_use());
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    await_unfenced(others[0]);
    create_internal_topics(3);
    end();
}

/* Two voters and two brokers, but three nodes. */
static void test_topics_wait_for_an_unregistered_voter_while_another_is_removed(void **state)
{
    static bool is_held;
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "u", .partition_count = 3, .replication_factor = -1}};
    (void)state;
    begin_with_removed_node();
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = hold_registration, .arg = &is_held});
    start(others[0], ORIGINAL);
    cluster_nodes_run(&cluster, SECOND_US / 2);
    alter_voters(STELE_VOTER_ADD, others[0]);
    alter_voters(STELE_VOTER_REMOVE, others[1]);
    assert_true(is_held);
    assert_null(stele_image_member_of(&control_of(controller)->mlog.image, others[0]));
    assert_null(offsets_topic_after_first_use());
    assert_int_equal(ask(&create)->body.create_topic.err, STELE_BROKER_NOT_AVAILABLE);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    await_unfenced(others[0]);
    create_internal_topics(3);
    assert_ok(ask(&create)->body.create_topic.err);
    expect_three_replicas("u", 3);
    end();
}

static void test_internal_topics_do_not_wait_for_a_node_that_has_left(void **state)
{
    (void)state;
    begin_with_removed_node();
    const struct stele_image_topic *topic = offsets_topic_after_first_use();
    assert_non_null(topic);
    assert_int_equal(topic->partitions[0].state.replicas.count, 2);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nodes_move),
        cmocka_unit_test(test_moved_voter_makes_the_majority),
        cmocka_unit_test(test_nodes_exchange_addresses),
        cmocka_unit_test(test_advertised_address_is_unreachable),
        cmocka_unit_test(test_one_of_two_copies_exits),
        cmocka_unit_test(test_reachable_voter_keeps_its_address),
        cmocka_unit_test(test_a_connected_peer_is_replaced_during_a_quorum_step),
        cmocka_unit_test(test_leader_replaces_a_corrupt_snapshot),
        cmocka_unit_test(test_joins_through_any_address),
        cmocka_unit_test(test_list_of_itself_forms_a_cluster),
        cmocka_unit_test(test_empty_node_takes_an_id_at_a_new_address),
        cmocka_unit_test(test_single_node_grows),
        cmocka_unit_test(test_crash_during_growth),
        cmocka_unit_test(test_single_node_does_not_grow_beside_a_cluster),
        cmocka_unit_test(test_recovers_from_one_survivor),
        cmocka_unit_test(test_recovers_with_one_corrupt_checkpoint),
        cmocka_unit_test(test_reports_what_the_survivor_lacks),
        cmocka_unit_test(test_old_nodes_are_fenced),
        cmocka_unit_test(test_interrupted_recovery),
        cmocka_unit_test(test_topics_are_created_while_a_node_is_stopped),
        cmocka_unit_test(test_internal_topics_get_three_replicas_while_a_voter_is_removed),
        cmocka_unit_test(test_topics_get_three_replicas_during_a_readmission),
        cmocka_unit_test(test_a_readmission_does_not_lower_the_default_beside_a_cordon),
        cmocka_unit_test(test_internal_topics_wait_for_a_removed_voter_that_is_starting),
        cmocka_unit_test(test_topics_wait_for_an_unregistered_voter_while_another_is_removed),
        cmocka_unit_test(test_internal_topics_do_not_wait_for_a_node_that_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
