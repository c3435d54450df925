/* Nodes find the metadata quorum after voters of the original --peers list were replaced. */
#include "base/test/support.h"
#include "cluster-tests/test/cluster_nodes.h"

#include <stdio.h>
#include <string.h>

enum { SECOND_US = 1000000, SEEDS = 6, LAST_NODE = 7 };

#define ORIGINAL "n1:7835,n2:7835,n3:7835"
#define CURRENT "n4:7835,n5:7835,n6:7835"

static struct cluster_nodes nodes;
static struct sim_server added[LAST_NODE - CLUSTER_NODES];
static int32_t awaited;
static int warnings;

static struct sim_server *server_of(int32_t id)
{
    return id <= CLUSTER_NODES ? &nodes.nodes[id - 1] : &added[id - CLUSTER_NODES - 1];
}

static struct stele_controller *control_of(int32_t id)
{
    return &server_of(id)->node->control;
}

static void set(int32_t id, const char *name, const char *value)
{
    struct stele_error error = {.text = ""};
    assert_ok(stele_settings_set(server_of(id)->settings, name, value, "test", &error));
}

static void count_traces(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    warnings += event->kind == STELE_TRACE_QUORUM_NOT_FOUND;
}

/* Odd seeds write metadata snapshots. */
static void begin(uint64_t seed)
{
    cluster_nodes_init(&nodes, seed);
    memset(added, 0, sizeof(added));
    warnings = 0;
    for (int32_t id = CLUSTER_NODES + 1; id <= LAST_NODE; id++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "n%d", (int)id);
        sim_server_init(server_of(id), &nodes.world, name);
        server_of(id)->traced = count_traces;
        set(id, "node.id", name + 1);
    }
    for (int32_t id = 1; id <= LAST_NODE && seed % 2 == 1; id++)
        set(id, "metadata.log.max.record.bytes.between.snapshots", "2000");
    cluster_nodes_start(&nodes);
}

static bool is_down(struct cluster_nodes *unused)
{
    (void)unused;
    return server_of(awaited)->state == SIM_SERVER_DOWN;
}

static void stop_all(enum sim_death how)
{
    for (int32_t id = 1; id <= LAST_NODE; id++) {
        if (server_of(id)->state == SIM_SERVER_DOWN)
            continue;
        if (how == SIM_DEATH_STOPPED)
            sim_server_stop(server_of(id));
        else
            sim_server_die(server_of(id), how);
    }
    for (awaited = 1; awaited <= LAST_NODE; awaited++)
        cluster_nodes_until(&nodes, is_down, "the node is down");
}

static void kill_node(int32_t id)
{
    sim_server_die(server_of(id), SIM_DEATH_KILL);
    cluster_nodes_run(&nodes, 5 * SECOND_US);
}

static void end(void)
{
    stop_all(SIM_DEATH_STOPPED);
    for (size_t i = 0; i < STELE_ARRAY_LEN(added); i++)
        sim_server_deinit(&added[i]);
    cluster_nodes_deinit(&nodes);
}

static void start(int32_t id, const char *peers)
{
    set(id, "peers", peers);
    sim_server_start(server_of(id));
}

static bool is_unfenced(struct cluster_nodes *unused)
{
    (void)unused;
    return server_of(awaited)->state == SIM_SERVER_SERVING &&
           control_of(awaited)->broker.life.machine.state == STELE_LIFE_RUNNING;
}

/* Unfencing a node takes a leader and a commit by the majority. */
static void await_serving(int32_t id)
{
    awaited = id;
    cluster_nodes_until(&nodes, is_unfenced, "the node is registered and unfenced");
}

static bool is_answered(struct cluster_nodes *all)
{
    return all->asks[0].is_done;
}

static void alter_voters(int32_t via, enum stele_voter_change change, int32_t id)
{
    struct stele_request request = {.header.api = STELE_API_ALTER_VOTERS,
                                    .body.alter_voters = {.change = change, .node_id = id, .timeout_ms = 25000}};
    struct cluster_ask *ask = cluster_nodes_send(&nodes, 1, &request);
    (void)snprintf(ask->address, sizeof(ask->address), "%s", server_of(via)->address);
    cluster_nodes_until(&nodes, is_answered, "AlterVoters is answered");
    assert_ok(ask->err);
    assert_ok(ask->response.body.alter_voters.err);
    cluster_ask_end(ask);
    cluster_nodes_run(&nodes, 5 * SECOND_US);
}

static void add(int32_t id, const char *peers)
{
    start(id, peers);
    await_serving(id);
    alter_voters(id, STELE_VOTER_ADD, id);
}

static void retire_up_to(int32_t last)
{
    for (int32_t id = 1; id <= last; id++) {
        alter_voters(5, STELE_VOTER_REMOVE, id);
        kill_node(id);
    }
}

static void replace(int32_t count)
{
    for (int32_t id = 4; id < 4 + count; id++)
        add(id, ORIGINAL);
    retire_up_to(count);
}

/* With two or all three voters replaced, each pair starts after each kind of stop. */
static void test_any_majority_starts(void **state)
{
    static const enum sim_death deaths[] = {SIM_DEATH_STOPPED, SIM_DEATH_KILL, SIM_DEATH_POWER_ADVERSARIAL};
    static const char *const lists[] = {ORIGINAL, "", CURRENT};
    (void)state;
    for (uint64_t seed = 0; seed < 2 * SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        int32_t count = seed < SEEDS ? 3 : 2;
        begin(seed);
        replace(count);
        assert_int_equal(control_of(5)->mlog.snapshot_at.end_offset > 0, seed % 2);
        for (int32_t round = 0; round < 9; round++) {
            int32_t first = count + 1 + round % 3, second = count + 1 + (round + 1) % 3;
            stop_all(deaths[round / 3]);
            start(first, lists[seed % 3]);
            start(second, lists[seed % 3]);
            await_serving(first);
            await_serving(second);
        }
        end();
    }
}

/* Node 4 is needed for the majority, and its log names no other node that still exists. */
static void test_lagging_voter(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        begin(seed);
        add(4, ORIGINAL);
        kill_node(4);
        add(5, ORIGINAL);
        add(6, ORIGINAL);
        retire_up_to(3);
        stop_all(SIM_DEATH_KILL);
        start(4, ORIGINAL);
        start(6, ORIGINAL);
        await_serving(4);
        await_serving(6);
        end();
    }
}

static void test_observer_restarts(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        begin(seed);
        start(7, ORIGINAL);
        replace(3);
        stop_all(SIM_DEATH_POWER_ORDERED);
        start(5, ORIGINAL);
        start(7, ORIGINAL);
        cluster_nodes_run(&nodes, 5 * SECOND_US);
        /* Registrations are readable without a quorum too: 0.3 could add a voter without its address. */
        char address[STELE_ADDRESS_BYTES];
        assert_true(stele_formation_peer_address(&control_of(5)->formation, 7, address));
        assert_string_equal(address, "n7:7835");
        start(6, ORIGINAL);
        await_serving(7);
        end();
    }
}

/* An observer that missed the whole replacement warns, and one current address is enough to bring it back. */
static void test_lagging_observer(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        begin(seed);
        start(7, ORIGINAL);
        await_serving(7);
        kill_node(7);
        replace(3);
        start(7, ORIGINAL);
        cluster_nodes_run(&nodes, 15 * SECOND_US);
        assert_int_equal(warnings, 1);
        kill_node(7);
        start(7, server_of(4 + (int32_t)(seed % 3))->address);
        await_serving(7);
        end();
    }
}

static void test_join_with_current_nodes(void **state)
{
    static const char *const lists[] = {CURRENT, "n7:7835,n6:7835,n5:7835,n4:7835", "n1:7835,n5:7835"};
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        char stored[STELE_PEERS_TEXT_BYTES];
        begin(seed);
        replace(3);
        add(7, lists[seed % 3]);
        stele_peer_list_text(&control_of(7)->formation.file.peers, stored);
        assert_string_equal(stored, ORIGINAL);
        kill_node(5);
        sim_server_wipe(server_of(5));
        start(5, CURRENT);
        await_serving(5);
        alter_voters(7, STELE_VOTER_READMIT, 5);
        stop_all(SIM_DEATH_KILL);
        for (int32_t id = 5; id <= 7; id++)
            start(id, "");
        await_serving(7);
        end();
    }
}

/* The nodes of the list run, but the leader is none of them. */
static void test_join_through_observers(void **state)
{
    (void)state;
    begin(2);
    add(4, ORIGINAL);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        alter_voters(4, STELE_VOTER_REMOVE, id);
    add(5, ORIGINAL);
    end();
}

/* A slow disk keeps the node from registering for a while after it has fetched the whole log. */
static void test_voter_is_added_with_its_address(void **state)
{
    (void)state;
    begin(2);
    sim_disk_break(server_of(4)->disk, "*meta.properties*", SIM_DISK_BIT(SIM_DISK_SYNC), STELE_OK, SECOND_US);
    start(4, ORIGINAL);
    alter_voters(1, STELE_VOTER_ADD, 4);
    const struct stele_image *image = &control_of(1)->mlog.image;
    assert_int_equal(image->voter_count, 4);
    assert_string_equal(image->voters[3].host, "n4");
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_majority_starts),
        cmocka_unit_test(test_lagging_voter),
        cmocka_unit_test(test_observer_restarts),
        cmocka_unit_test(test_lagging_observer),
        cmocka_unit_test(test_join_with_current_nodes),
        cmocka_unit_test(test_join_through_observers),
        cmocka_unit_test(test_voter_is_added_with_its_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
