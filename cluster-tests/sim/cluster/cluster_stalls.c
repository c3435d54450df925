#include "cluster-tests/sim/cluster/cluster_stalls.h"

#include "cluster-tests/sim/cluster/cluster_gray.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>

#define TOPIC "stalls"

enum { STREAM = 1450, PARTITIONS = 5, GROUPS = 4, PROBES = PARTITIONS + GROUPS, TXN_WRITERS = 3, MS = 1000 };
enum {
    PACE_MS = 40,
    GRAY_PACE_MS = 120,
    BOUND_MS = 3000,
    CONTROLLER_BOUND_MS = 5000,
    UNREACHABLE_BOUND_MS = 10000,
    HEALED_BOUND_MS = 500,
    LARGE_BYTES = 3000,
    HEALED_MS = 4000, /* longer than the network takes to deliver what waited */
    WHOLE_MS = 15000, /* a node with a flapping link stays out for 8 s */
    NO_BOUND_MS = 60000,
};

/* The writes to one partition, or the commits of one group. */
struct probe {
    struct cluster_stalls *stalls;
    struct stele_group_consumer *consumer; /* NULL: it writes */
    bool is_waiting;
    int64_t sent_us, acknowledged_us;
};

struct txn_writer {
    struct stele_transactor *transactor;
    struct stele_producer *producer;
};

struct cluster_stalls {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct stele_producer *producer;
    struct probe probes[PROBES];
    int probe_count; /* without the groups, if the run has none */
    int64_t pace_ms; /* between two requests of a probe */
    struct cluster_kafka kafka;
    struct sim_client txn_sim; /* runs once the script has named `transactions` */
    bool wants_transactions;
    bool wants_large_records;
    bool wants_new_ids; /* one for each transaction, so that each needs a producer id */
    int64_t txn_us;     /* when the latest transaction became visible; 0: none is expected */
    bool is_blocked[CLUSTER_NODES_MAX][CLUSTER_NODES_MAX];
    const char *fault, *phase;
    int64_t from_us, bound_ms, longest_us; /* of the phase */
    int controller, a, b;                  /* three different nodes, from 0 on */
};

static int64_t now_us(const struct cluster_stalls *stalls)
{
    return sim_world_now_us(&stalls->run->world);
}

static int64_t draw(struct cluster_stalls *stalls, int64_t least, int64_t most)
{
    return stele_prng_range(&stalls->prng, least, most);
}

/* The load */

static void probe_ended(struct probe *probe, int code)
{
    probe->is_waiting = false;
    if (code == 0)
        probe->acknowledged_us = now_us(probe->stalls);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    probe_ended(&((struct cluster_stalls *)arg)->probes[delivery->tag], delivery->result.code);
}

static void committed(void *arg, const struct stele_commit_report *report)
{
    probe_ended(arg, report->result.code);
}

static void drive_probe(struct cluster_stalls *stalls, int number)
{
    struct probe *probe = &stalls->probes[number];
    const int64_t waited_us = now_us(stalls) - stele_max_i64(probe->acknowledged_us, stalls->from_us);
    stalls->longest_us = stele_max_i64(stalls->longest_us, waited_us);
    if (waited_us > stalls->bound_ms * MS)
        sim_world_fail(&stalls->run->world, "L13: %s, %s: no %s %d for %lld ms", stalls->fault, stalls->phase,
                       probe->consumer != NULL ? "commit of group" : "write to partition", number,
                       (long long)stalls->bound_ms);
    if (probe->is_waiting || now_us(stalls) < probe->sent_us + stalls->pace_ms * MS)
        return;
    static const char value[LARGE_BYTES] = "x";
    const struct stele_message message = {.partition = number,
                                          .timestamp = -1,
                                          .value = value,
                                          .value_bytes = stalls->wants_large_records ? sizeof(value) : 1};
    const struct stele_topic_offset offset = {.topic = TOPIC, .offset = now_us(stalls)};
    probe->sent_us = now_us(stalls);
    probe->is_waiting = true;
    const struct stele_result result =
        probe->consumer != NULL ? stele_group_consumer_commit_async(probe->consumer, &offset, 1, committed, probe)
                                : stele_producer_send(stalls->producer, &message, (uint64_t)number);
    if (result.code != 0)
        sim_world_fail(&stalls->run->world, "L13: %s, %s: %s", stalls->fault, stalls->phase, result.text);
}

static void work(struct cluster_stalls *stalls, int64_t ms)
{
    for (const int64_t until_us = now_us(stalls) + ms * MS; now_us(stalls) < until_us;) {
        for (int i = 0; i < stalls->probe_count; i++)
            drive_probe(stalls, i);
        if (stalls->txn_us != 0 &&
            now_us(stalls) - stele_max_i64(stalls->txn_us, stalls->from_us) > stalls->bound_ms * MS)
            sim_world_fail(&stalls->run->world, "L13: %s, %s: no transaction for %lld ms", stalls->fault, stalls->phase,
                           (long long)stalls->bound_ms);
        (void)stele_client_poll(stalls->sim.client, PACE_MS / 2);
    }
}

static void begin_phase(struct cluster_stalls *stalls, const char *phase, int64_t bound_ms)
{
    sim_world_log(&stalls->run->world, "STALLS longest gap %lld ms (%s, %s); next: %s",
                  (long long)stalls->longest_us / MS, stalls->fault, stalls->phase, phase);
    stalls->phase = phase;
    stalls->bound_ms = bound_ms;
    stalls->from_us = now_us(stalls);
    stalls->longest_us = 0;
}

/* The cluster */

/* NULL: no node is the active controller. */
static const struct stele_metadata_log *controller_log(const struct cluster_stalls *stalls)
{
    const struct stele_metadata_log *found = NULL;
    for (int i = 0; i < stalls->run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&stalls->run->nodes[i]);
        if (mlog != NULL && mlog->quorum.role == STELE_QUORUM_LEADER &&
            (found == NULL || mlog->quorum.election.epoch > found->quorum.election.epoch))
            found = mlog;
    }
    return found;
}

static struct stele_partition_state state_of(const struct cluster_stalls *stalls, int partition)
{
    const struct stele_metadata_log *mlog = controller_log(stalls);
    if (mlog == NULL)
        sim_world_fail(&stalls->run->world, "L13: %s, %s: there is no controller", stalls->fault, stalls->phase);
    return stele_image_topic_named(&mlog->image, TOPIC)->partitions[partition].state;
}

static bool is_whole(const struct cluster_stalls *stalls)
{
    const struct stele_metadata_log *mlog = controller_log(stalls);
    for (const struct stele_image_topic *topic = mlog != NULL ? mlog->image.by_name : NULL; topic != NULL;
         topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct stele_partition_state *state = &topic->partitions[i].state;
            if (state->isr.count < state->replicas.count || state->leader_id != state->replicas.ids[0])
                return false;
        }
    }
    return mlog != NULL;
}

static void await_whole(struct cluster_stalls *stalls)
{
    for (int waited_ms = 0; !is_whole(stalls); waited_ms += PACE_MS) {
        if (waited_ms > WHOLE_MS)
            sim_world_fail(&stalls->run->world, "L13: after %s, a replica stays out of the ISR", stalls->fault);
        work(stalls, PACE_MS);
    }
}

static void choose_nodes(struct cluster_stalls *stalls)
{
    const int count = stalls->run->node_count, step = (int)draw(stalls, 1, count - 1);
    stalls->controller = controller_log(stalls)->quorum.self.node_id - 1;
    stalls->a = (stalls->controller + step) % count;
    stalls->b = (stalls->controller + step % (count - 1) + 1) % count;
    sim_world_log(&stalls->run->world, "STALLS %s: controller n%d, a n%d, b n%d", stalls->fault, stalls->controller + 1,
                  stalls->a + 1, stalls->b + 1);
}

enum direction { OUT = 1, IN = 2, BOTH = 3 };

static void cut(struct cluster_stalls *stalls, int a, int b, enum direction direction)
{
    for (unsigned way = OUT; way <= IN; way++) {
        const int from = way == OUT ? a : b, to = way == OUT ? b : a;
        if ((direction & way) != 0 && !stalls->is_blocked[from][to])
            sim_net_block(&stalls->run->world, from, to);
        stalls->is_blocked[from][to] |= (direction & way) != 0;
    }
}

static void heal(struct cluster_stalls *stalls)
{
    for (int i = 0; i < CLUSTER_NODES_MAX * CLUSTER_NODES_MAX; i++) {
        const int from = i / CLUSTER_NODES_MAX, to = i % CLUSTER_NODES_MAX;
        if (stalls->is_blocked[from][to])
            sim_net_free(&stalls->run->world, from, to);
        stalls->is_blocked[from][to] = false;
    }
}

static void hold_and_heal(struct cluster_stalls *stalls, int64_t bound_ms, int64_t ms)
{
    begin_phase(stalls, "while it lasts", bound_ms);
    work(stalls, ms);
    heal(stalls);
    begin_phase(stalls, "after it", HEALED_BOUND_MS);
    work(stalls, HEALED_MS);
}

/* The sum over the partitions of the topic. */
static int64_t epochs(const struct cluster_stalls *stalls, bool of_leaders)
{
    int64_t sum = 0;
    for (int i = 0; i < PARTITIONS; i++)
        sum += of_leaders ? state_of(stalls, i).leader_epoch : state_of(stalls, i).partition_epoch;
    return sum;
}

static void check_changes(const struct cluster_stalls *stalls, const char *what, int64_t count, int64_t most)
{
    if (count > most)
        sim_world_fail(&stalls->run->world, "L13: %s: %lld changes of %s; at most %lld are needed", stalls->fault,
                       (long long)count, what, (long long)most);
}

/* The faults */

static void cut_link(struct cluster_stalls *stalls)
{
    const int64_t before = epochs(stalls, true);
    cut(stalls, stalls->a, stalls->b, (enum direction)draw(stalls, OUT, BOTH));
    hold_and_heal(stalls, BOUND_MS, draw(stalls, 5000, 9000));
    check_changes(stalls, "leaders", epochs(stalls, true) - before, 0);
}

static void log_delivery(void *arg, const struct stele_delivery *delivery)
{
    sim_world_log(&((struct cluster_stalls *)arg)->run->world, "STALLS partition %d of the transaction: error %d",
                  (int)delivery->partition, delivery->result.code);
}

static void run_transaction(struct cluster_stalls *stalls, struct stele_transactor *transactor,
                            struct stele_producer *producer)
{
    struct stele_txn_result result = stele_transactor_begin(transactor);
    for (int i = 0; i < PARTITIONS && result.code == 0; i++) {
        const struct stele_message message = {.partition = i, .timestamp = -1, .value = "t", .value_bytes = 1};
        result.code = stele_producer_send(producer, &message, 0).code;
    }
    if (result.code == 0)
        result = stele_transactor_commit(transactor, STELE_COMMIT_UNTIL_VISIBLE, NO_BOUND_MS);
    if (result.code != 0 || !result.is_visible)
        sim_world_fail(&stalls->run->world, "L13: %s, %s: a transaction is not visible: error %d %s", stalls->fault,
                       stalls->phase, result.code, result.text);
}

static void close_writer(struct txn_writer *writer)
{
    stele_producer_free(writer->producer);
    stele_transactor_free(writer->transactor);
    *writer = (struct txn_writer){.transactor = NULL};
}

static void open_writer(struct cluster_stalls *stalls, struct txn_writer *writer, int number)
{
    char id[24];
    (void)snprintf(id, sizeof(id), "stalls-%d", number);
    close_writer(writer);
    writer->transactor = stele_transactor_new(stalls->txn_sim.client, id, NULL, NULL);
    if (writer->transactor != NULL)
        writer->producer = stele_transactor_producer_new(writer->transactor, TOPIC, NULL, log_delivery, stalls, NULL);
    if (writer->producer == NULL || stele_transactor_init(writer->transactor, NO_BOUND_MS).code != 0)
        sim_world_fail(&stalls->run->world, "L13: %s, %s: a transactor cannot start", stalls->fault, stalls->phase);
}

/* The ids take turns, so that transactions meet every coordinator. */
static void transact(struct sim_client *sim)
{
    struct cluster_stalls *stalls = sim->arg;
    struct txn_writer writers[TXN_WRITERS] = {{.transactor = NULL}};
    sim->client = cluster_client_new(stalls->run, sim, &stalls->prng, "30000");
    for (int count = 0; stalls->wants_transactions; count++) {
        struct txn_writer *writer = &writers[count % TXN_WRITERS];
        if (writer->transactor == NULL || stalls->wants_new_ids)
            open_writer(stalls, writer, count);
        run_transaction(stalls, writer->transactor, writer->producer);
        sim_world_log(&stalls->run->world, "STALLS transaction %d is visible", count);
        stalls->txn_us = now_us(stalls);
        sim_client_pause(sim, (int64_t)PACE_MS * MS);
    }
    for (int i = 0; i < TXN_WRITERS; i++)
        close_writer(&writers[i]);
    stele_client_free(sim->client);
    sim->client = NULL;
    stalls->txn_us = 0;
}

/* Not a fault: it adds transactions to the load of the later ones. */
static void start_transactions(struct cluster_stalls *stalls)
{
    stalls->wants_transactions = true;
    stalls->txn_sim = (struct sim_client){.arg = stalls, .script = transact};
    sim_client_start(&stalls->txn_sim, &stalls->run->world, "stalls-txn", 0);
    begin_phase(stalls, "the first transaction", BOUND_MS);
    const int64_t since_us = stalls->txn_us = now_us(stalls);
    while (stalls->txn_us == since_us)
        work(stalls, PACE_MS);
}

static void stop_transactions(struct cluster_stalls *stalls)
{
    stalls->wants_transactions = false;
    while (stalls->txn_us != 0)
        work(stalls, PACE_MS);
}

static void cut_link_each_way(struct cluster_stalls *stalls)
{
    stalls->wants_new_ids = true;
    for (unsigned way = OUT; way <= BOTH; way++) {
        work(stalls, draw(stalls, 2000, 3000));
        cut(stalls, stalls->a, stalls->b, (enum direction)way);
        hold_and_heal(stalls, BOUND_MS, draw(stalls, 6000, 9000));
        await_whole(stalls);
    }
    stalls->wants_new_ids = false;
}

static bool gets_kafka_metadata(struct cluster_stalls *stalls, bool reconnects)
{
    const union kafka_request request = {.metadata = {.topics = NULL}};
    union kafka_response response;
    struct stele_arena arena;
    if (reconnects && !cluster_kafka_connect(&stalls->kafka, stalls->run->nodes[stalls->a].server.address, BOUND_MS))
        return false;
    stele_arena_init(&arena, &stalls->run->mem, STELE_MEM_SIM, 0);
    const bool is_served =
        cluster_kafka_call(&stalls->kafka, &arena, KAFKA_METADATA, 12, &request, BOUND_MS, &response);
    stele_arena_deinit(&arena);
    return is_served;
}

static void cut_controller_link(struct cluster_stalls *stalls)
{
    bool is_right = gets_kafka_metadata(stalls, true);
    cut(stalls, stalls->a, stalls->controller, (enum direction)draw(stalls, OUT, BOTH));
    begin_phase(stalls, "at first", BOUND_MS);
    work(stalls, BOUND_MS + PACE_MS);
    is_right = is_right && gets_kafka_metadata(stalls, false) && gets_kafka_metadata(stalls, true);
    work(stalls, BOUND_MS);
    if (!is_right || !gets_kafka_metadata(stalls, true))
        sim_world_fail(&stalls->run->world,
                       "L13: a node that reaches a peer must respond to Metadata on old and new connections");
    cluster_kafka_close(&stalls->kafka);
    hold_and_heal(stalls, BOUND_MS, draw(stalls, 1000, 3000));
}

static void isolate_node(struct cluster_stalls *stalls, int node, int64_t bound_ms)
{
    const enum direction direction = (enum direction)draw(stalls, OUT, BOTH);
    for (int other = 0; other < stalls->run->node_count; other++) {
        if (other != node)
            cut(stalls, node, other, direction);
    }
    hold_and_heal(stalls, bound_ms, bound_ms + draw(stalls, 2000, 11000));
}

static void isolate(struct cluster_stalls *stalls)
{
    isolate_node(stalls, stalls->a, BOUND_MS);
}

static void isolate_controller(struct cluster_stalls *stalls)
{
    isolate_node(stalls, stalls->controller, CONTROLLER_BOUND_MS);
}

static void freeze_node(struct cluster_stalls *stalls, int node, int64_t bound_ms)
{
    const int64_t ms = bound_ms + draw(stalls, 2000, 6000);
    sim_process_pause(&stalls->run->nodes[node].server.process, ms * MS);
    hold_and_heal(stalls, bound_ms, ms);
}

static void freeze(struct cluster_stalls *stalls)
{
    freeze_node(stalls, stalls->a, BOUND_MS);
}

static void freeze_controller(struct cluster_stalls *stalls)
{
    freeze_node(stalls, stalls->controller, CONTROLLER_BOUND_MS);
}

/* As a firewall that forgets its state: new connections work. */
static void silence_connections(struct cluster_stalls *stalls)
{
    while (sim_net_silence(&stalls->run->world, stalls->a, stalls->b, 0, false)) {
    }
    hold_and_heal(stalls, BOUND_MS, 5000);
}

static void forget_connections(struct cluster_stalls *stalls)
{
    work(stalls, draw(stalls, 2000, 3000));
    for (int a = 0; a < stalls->run->node_count; a++) {
        for (int b = 0; b < a; b++) {
            while (sim_net_silence(&stalls->run->world, a, b, 0, false)) {
            }
        }
    }
    hold_and_heal(stalls, BOUND_MS, 5000);
}

/* A partition without a replica on the controller. */
static int partition_apart(struct cluster_stalls *stalls)
{
    for (int i = 0; i < PARTITIONS; i++) {
        const struct stele_partition_state state = state_of(stalls, i);
        if (!stele_node_set_has(&state.replicas, stalls->controller + 1))
            return i;
    }
    sim_world_fail(&stalls->run->world, "%s needs five nodes", stalls->fault);
}

/* The second cut may come after the ISR has shrunk, so that only one member is left to take over. */
static void cut_leader_from_followers(struct cluster_stalls *stalls)
{
    const struct stele_node_set replicas = state_of(stalls, partition_apart(stalls)).replicas;
    cut(stalls, replicas.ids[0] - 1, replicas.ids[1] - 1, BOTH);
    begin_phase(stalls, "the first cut", BOUND_MS);
    work(stalls, draw(stalls, 0, 1) * 4000);
    cut(stalls, replicas.ids[0] - 1, replicas.ids[2] - 1, BOTH);
    hold_and_heal(stalls, BOUND_MS, 6000);
}

/* Two faults, so writes stop. The leader must not hand over to a follower that is gone. */
static void freeze_followers(struct cluster_stalls *stalls)
{
    const int partition = partition_apart(stalls);
    const struct stele_partition_state before = state_of(stalls, partition);
    for (int i = 1; i < before.replicas.count; i++)
        sim_process_pause(&stalls->run->nodes[before.replicas.ids[i] - 1].server.process, (int64_t)5000 * MS);
    begin_phase(stalls, "while it lasts", NO_BOUND_MS);
    work(stalls, 4900);
    check_changes(stalls, "leaders", state_of(stalls, partition).leader_epoch - before.leader_epoch, 0);
    work(stalls, HEALED_MS);
}

/* The first return is taken for a healing, so the second cut costs as much as the first. The others cost nothing. */
static void flap(struct cluster_stalls *stalls, int other, int64_t leader_changes)
{
    int64_t before = epochs(stalls, true);
    for (int round = 0; round < 5; round++) {
        if (round == 2) {
            check_changes(stalls, "leaders", epochs(stalls, true) - before, leader_changes);
            before = epochs(stalls, true);
        }
        cut(stalls, stalls->a, other, BOTH);
        begin_phase(stalls, "a cut", round < 2 ? BOUND_MS : HEALED_BOUND_MS);
        work(stalls, 3500);
        heal(stalls);
        work(stalls, draw(stalls, 3000, 4000));
    }
    check_changes(stalls, "leaders", epochs(stalls, true) - before, 0);
}

static void flap_link(struct cluster_stalls *stalls)
{
    flap(stalls, stalls->b, 0);
}

static void flap_controller_link(struct cluster_stalls *stalls)
{
    flap(stalls, stalls->controller, (int64_t)3 * PARTITIONS);
}

/* A node gets the CPU for a moment now and then, while connections wait for retransmissions. */
static void starve(struct cluster_stalls *stalls)
{
    struct sim_world *world = &stalls->run->world;
    const int64_t before = epochs(stalls, false);
    begin_phase(stalls, "while it lasts", NO_BOUND_MS);
    for (int round = 0; round < 20; round++) {
        const int64_t ms = draw(stalls, 100, 700);
        sim_process_pause(&stalls->run->nodes[stalls->a].server.process, ms * MS);
        (void)sim_net_stall(world, stalls->a, stalls->b, draw(stalls, 0, 99), draw(stalls, 200, 1400) * MS);
        (void)sim_net_stall(world, stalls->b, stalls->a, draw(stalls, 0, 99), draw(stalls, 200, 1400) * MS);
        work(stalls, ms + draw(stalls, 60, 100));
    }
    work(stalls, HEALED_MS);
    check_changes(stalls, "the ISR", epochs(stalls, false) - before, 0);
}

/* As when the host of their virtual machines stops. */
static void freeze_all(struct cluster_stalls *stalls)
{
    const int64_t before = epochs(stalls, false);
    begin_phase(stalls, "while it lasts", NO_BOUND_MS);
    for (int node = 0; node < stalls->run->node_count; node++)
        sim_process_pause(&stalls->run->nodes[node].server.process, draw(stalls, 3000, 3100) * MS);
    work(stalls, 3000 + HEALED_MS);
    check_changes(stalls, "the ISR", epochs(stalls, false) - before, 0);
}

/* The scenario's preferred elections, one a second, must not give the node its partitions back. */
static void expect_handover(struct cluster_stalls *stalls, int node)
{
    const int64_t before = epochs(stalls, true);
    begin_phase(stalls, "at first", UNREACHABLE_BOUND_MS);
    work(stalls, UNREACHABLE_BOUND_MS + PACE_MS);
    begin_phase(stalls, "after the handover", HEALED_BOUND_MS);
    work(stalls, 5000);
    int64_t preferred = 0;
    for (int i = 0; i < PARTITIONS; i++) {
        preferred += state_of(stalls, i).replicas.ids[0] == node + 1;
        if (state_of(stalls, i).leader_id == node + 1)
            sim_world_fail(&stalls->run->world, "L13: %s: the node still leads partition %d", stalls->fault, i);
    }
    check_changes(stalls, "leaders", epochs(stalls, true) - before, preferred);
}

static void firewall(struct cluster_stalls *stalls)
{
    sim_net_firewall(&stalls->run->world, stalls->a, true);
    expect_handover(stalls, stalls->a);
    sim_net_firewall(&stalls->run->world, stalls->a, false);
}

static void lose_large(struct cluster_stalls *stalls, int node, enum direction direction, bool is_on)
{
    for (int other = 0; other < stalls->run->node_count; other++) {
        if (other != node)
            sim_net_lose_large(&stalls->run->world, node, other, is_on);
        if (other != node && direction == BOTH)
            sim_net_lose_large(&stalls->run->world, other, node, is_on);
    }
    stalls->wants_large_records = is_on;
}

static void black_hole(struct cluster_stalls *stalls, int node, enum direction direction)
{
    lose_large(stalls, node, direction, true);
    expect_handover(stalls, node);
    lose_large(stalls, node, direction, false);
}

static void mtu(struct cluster_stalls *stalls)
{
    black_hole(stalls, stalls->a, OUT);
}

static void mtu_both_ways(struct cluster_stalls *stalls)
{
    black_hole(stalls, stalls->a, BOTH);
}

static void mtu_controller(struct cluster_stalls *stalls)
{
    black_hole(stalls, stalls->controller, draw(stalls, 0, 1) == 0 ? OUT : BOTH);
}

/* Every node gets the CPU only now and then, and connections stall until followers replace them. */
static void overload(struct cluster_stalls *stalls)
{
    struct sim_world *world = &stalls->run->world;
    const int64_t before = epochs(stalls, true);
    const int count = stalls->run->node_count;
    stalls->wants_large_records = true;
    begin_phase(stalls, "while it lasts", NO_BOUND_MS);
    for (int round = 0; round < 30; round++) {
        for (int node = 0; node < count; node++)
            sim_process_pause(&stalls->run->nodes[node].server.process, draw(stalls, 100, 500) * MS);
        (void)sim_net_stall(world, stalls->a, stalls->b, draw(stalls, 0, 99), draw(stalls, 1000, 2500) * MS);
        (void)sim_net_stall(world, stalls->b, stalls->a, draw(stalls, 0, 99), draw(stalls, 1000, 2500) * MS);
        work(stalls, 600);
    }
    work(stalls, HEALED_MS);
    stalls->wants_large_records = false;
    check_changes(stalls, "leaders", epochs(stalls, true) - before, 0);
}

static bool has_recovered(const struct cluster_stalls *stalls)
{
    for (int i = 0; i < stalls->probe_count; i++) {
        if (stalls->probes[i].acknowledged_us < now_us(stalls) - (int64_t)HEALED_BOUND_MS * MS)
            return false;
    }
    return is_whole(stalls);
}

/* A handover to the ELR takes two leader epochs. */
static void check_outcome(const struct cluster_stalls *stalls, const struct gray_fault *fault,
                          const struct stele_partition_state *before)
{
    for (int i = 0; i < PARTITIONS; i++) {
        const struct stele_partition_state state = state_of(stalls, i);
        const bool is_hit = fault->outcome == GRAY_LEADERS_MOVE && stele_node_set_has(&state.replicas, fault->node + 1);
        const bool may_move = is_hit && before[i].leader_id == fault->node + 1;
        check_changes(stalls, "a leader", state.leader_id != before[i].leader_id, may_move);
        check_changes(stalls, "a leader epoch", state.leader_epoch - before[i].leader_epoch, is_hit + may_move);
        if (fault->outcome == GRAY_ISRS_STAY)
            check_changes(stalls, "an ISR", state.partition_epoch - before[i].partition_epoch, 0);
    }
}

static void gray(struct cluster_stalls *stalls)
{
    await_whole(stalls);
    const struct gray_fault fault = cluster_gray_draw(stalls->run, controller_log(stalls));
    struct stele_partition_state before[PARTITIONS];
    for (int i = 0; i < PARTITIONS; i++)
        before[i] = state_of(stalls, i);
    sim_world_log(&stalls->run->world, "STALLS %s at n%d: delay %lld ms, bound %lld ms", fault.name, fault.node + 1,
                  (long long)fault.delay_ms, (long long)fault.bound_ms);
    stalls->fault = fault.name;
    stalls->wants_large_records = fault.needs_large_records;
    cluster_gray_switch(stalls->run, &fault, true);
    begin_phase(stalls, "while it lasts", fault.bound_ms > 0 ? fault.bound_ms : fault.lasts_ms + NO_BOUND_MS);
    work(stalls, fault.lasts_ms);
    check_outcome(stalls, &fault, before);
    cluster_gray_switch(stalls->run, &fault, false);
    stalls->wants_large_records = false;
    begin_phase(stalls, "after it", fault.recovery_ms);
    while (!has_recovered(stalls) && now_us(stalls) < stalls->from_us + fault.recovery_ms * MS)
        work(stalls, PACE_MS);
    await_whole(stalls);
}

static const struct {
    const char *name;
    void (*run)(struct cluster_stalls *stalls);
} faults[] = {
    {"transactions", start_transactions},
    {"link", cut_link},
    {"link-each-way", cut_link_each_way},
    {"controller-link", cut_controller_link},
    {"isolate", isolate},
    {"isolate-controller", isolate_controller},
    {"freeze", freeze},
    {"freeze-controller", freeze_controller},
    {"silent-connections", silence_connections},
    {"leader-links", cut_leader_from_followers},
    {"freeze-followers", freeze_followers},
    {"flap", flap_link},
    {"flap-controller", flap_controller_link},
    {"starve", starve},
    {"freeze-all", freeze_all},
    {"firewall", firewall},
    {"mtu", mtu},
    {"mtu-both-ways", mtu_both_ways},
    {"mtu-controller", mtu_controller},
    {"overload", overload},
    {"forgotten-connections", forget_connections},
    {"gray", gray},
};

uint32_t cluster_stall_gray(void)
{
    size_t bit = 0;
    while (faults[bit].run != gray)
        bit++;
    return UINT32_C(1) << bit;
}

const char *cluster_stall_name(int bit)
{
    return bit < (int)STELE_ARRAY_LEN(faults) ? faults[bit].name : NULL;
}

/* The client */

static void open_probes(struct cluster_stalls *stalls)
{
    struct sim_client *sim = &stalls->sim;
    struct stele_result result;
    sim->client = cluster_client_new(stalls->run, sim, &stalls->prng, "30000");
    const struct cluster_frame *frame = &stalls->run->plan.frame;
    struct stele_setting topic_settings[CLUSTER_SETTINGS_MAX + 1] = {{NULL, NULL}};
    for (int i = 0; i < frame->topic_setting_count; i++)
        topic_settings[i] = (struct stele_setting){frame->topics[i].name, frame->topics[i].value};
    result = stele_topic_create_replicated(sim->client, TOPIC, PARTITIONS, 3, topic_settings);
    if (result.code == 0)
        stalls->producer = stele_producer_new(sim->client, TOPIC, NULL, delivered, stalls, &result);
    for (int i = 0; i < stalls->probe_count && result.code == 0; i++) {
        const char group[] = {'s', (char)('0' + i), 0};
        const struct stele_setting settings[] = {{"group.id", group}, {"enable.auto.commit", "false"}, {NULL, NULL}};
        stalls->probes[i].stalls = stalls;
        if (i >= PARTITIONS)
            stalls->probes[i].consumer = stele_group_consumer_new(sim->client, settings, &result);
    }
    if (result.code != 0)
        sim_world_fail(&stalls->run->world, "L13: the client cannot start: %s", result.text);
}

/* The strict checker does not know the topic's records, so the topic goes. */
static void close_probes(struct cluster_stalls *stalls)
{
    for (int i = PARTITIONS; i < stalls->probe_count; i++)
        stele_group_consumer_free(stalls->probes[i].consumer);
    stele_producer_free(stalls->producer);
    const struct stele_result result = stele_topic_delete(stalls->sim.client, TOPIC);
    if (result.code != 0)
        sim_world_fail(&stalls->run->world, "L13: the topic cannot be deleted: %s", result.text);
    stele_client_free(stalls->sim.client);
    stalls->sim.client = NULL;
}

static void script(struct sim_client *sim)
{
    struct cluster_stalls *stalls = sim->arg;
    open_probes(stalls);
    stalls->fault = stalls->phase = "the start";
    begin_phase(stalls, "the start", NO_BOUND_MS);
    work(stalls, 2000);
    for (size_t i = 0; i < STELE_ARRAY_LEN(faults); i++) {
        if ((stalls->run->plan.frame.stalls >> i & 1) == 0)
            continue;
        work(stalls, draw(stalls, 1000, 3000));
        begin_phase(stalls, "before it", HEALED_BOUND_MS);
        stalls->fault = faults[i].name;
        choose_nodes(stalls);
        faults[i].run(stalls);
        begin_phase(stalls, "until all replicas are back", HEALED_BOUND_MS);
        await_whole(stalls);
    }
    stop_transactions(stalls);
    close_probes(stalls);
}

void cluster_stalls_start(struct cluster *run)
{
    if (run->plan.frame.stalls == 0)
        return;
    struct cluster_stalls *stalls = run->stalls = sim_alloc(sizeof(*stalls));
    stalls->run = run;
    stalls->probe_count = cluster_plan_has_groups(&run->plan) ? PROBES : PARTITIONS;
    stalls->pace_ms = run->plan.frame.stalls == cluster_stall_gray() ? GRAY_PACE_MS : PACE_MS;
    stele_prng_init(&stalls->prng, run->plan.seed, STREAM);
    stalls->kafka.sim = &stalls->sim;
    stalls->sim.arg = stalls;
    stalls->sim.script = script;
    sim_client_start(&stalls->sim, &run->world, "stalls", (int64_t)8000 * MS);
}

bool cluster_stalls_are_over(const struct cluster *run)
{
    return run->stalls == NULL || run->stalls->sim.is_done;
}

void cluster_stalls_free(struct cluster *run)
{
    if (!cluster_stalls_are_over(run))
        sim_world_fail(&run->world, "L13: the run ends before its last fault; raise `lasts`");
    if (run->stalls != NULL)
        sim_client_deinit(&run->stalls->sim);
    if (run->stalls != NULL && run->stalls->txn_sim.is_done)
        sim_client_deinit(&run->stalls->txn_sim);
    free(run->stalls);
}
