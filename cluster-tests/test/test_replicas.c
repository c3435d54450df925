/* Replication of one partition under load: what an acknowledgement means, truncation, and the follower's fetches. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

enum { SEEDS = 4, POWER_SEEDS = 32, IN_FLIGHT_MAX = 8, SEND_INTERVAL_US = 10000, SENT_MAX = 4096 };

/* One batch of one record, identified by its CRC. */
struct sent_batch {
    struct stele_produce_partition part;
    struct cluster_ask *ask; /* NULL once it has a result */
    int64_t offset;
    uint32_t crc;
    enum stele_durability durability; /* NONE unless acknowledged */
};

static struct sent_batch sent[SENT_MAX];
static int sent_count, acknowledged;
static int32_t leader; /* the last one that the controller named */

/* others[0] leads. Nothing is synced unless `flush_before_ack` is "true". */
static void set_up(uint64_t seed, size_t replica_count, const char *flush_before_ack)
{
    const int replicas[] = {1, 2, 0};
    const struct sim_disk_rates disk = {.cold = 50000, .short_read = 1000, .short_write = 1000};
    begin_nodes(seed, "log.flush.before.ack", flush_before_ack);
    cluster.world.job_us_max = 50000; /* slow syncs leave unsynced data for a power loss to take */
    for (int i = 0; i < CLUSTER_NODES; i++)
        sim_disk_set_rates(cluster.nodes[i].disk, &disk);
    begin_topic(replicas, replica_count, replica_count > 2 ? "2" : "1");
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    cluster_nodes_run(&cluster, SECOND_US);
    sent_count = acknowledged = 0;
    leader = others[0];
}

static struct sent_batch *send_batch(int32_t node_id)
{
    assert_true(sent_count < SENT_MAX);
    struct sent_batch *batch = &sent[sent_count++];
    struct stele_buf *records = batch_of(1, sent_count);
    struct stele_batch_header header;
    assert_ok(stele_batch_header_read(records->bytes, records->count, &header));
    *batch = (struct sent_batch){.part = {.topic_id = topic_id, .records_bytes = (uint32_t)records->count},
                                 .crc = header.crc};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 5000, .partitions = &batch->part, .partition_count = 1}};
    batch->ask = cluster_nodes_send(&cluster, node_id, &request);
    batch->ask->records = records;
    return batch;
}

/* Records the results that have arrived. Returns the number of requests still in flight. */
static int collect_results(void)
{
    int in_flight = 0;
    for (struct sent_batch *batch = sent; batch < sent + sent_count; batch++) {
        in_flight += batch->ask != NULL && !batch->ask->is_done;
        if (batch->ask == NULL || !batch->ask->is_done)
            continue;
        const struct stele_produce_result *result = batch->ask->response.body.produce.results;
        if (batch->ask->err == STELE_OK && result->err == STELE_OK) {
            batch->offset = result->base_offset;
            batch->durability = result->durability;
            acknowledged++;
        }
        cluster_ask_end(batch->ask);
        batch->ask = NULL;
    }
    return in_flight;
}

/* Produces with acks=all for `us`, and returns with requests in flight. */
static void produce_for(int64_t us)
{
    for (const int64_t end_us = cluster.world.now_us + us; cluster.world.now_us < end_us;) {
        if (partition() != NULL && partition()->leader_id != STELE_NO_NODE)
            leader = partition()->leader_id;
        if (collect_results() < IN_FLIGHT_MAX)
            (void)send_batch(leader);
        cluster_nodes_run(&cluster, SEND_INTERVAL_US);
    }
    (void)collect_results();
}

static void expect_durability(int first, enum stele_durability durability)
{
    int count = 0;
    for (int i = first; i < sent_count; i++) {
        assert_true(sent[i].durability == STELE_DURABILITY_NONE || sent[i].durability == durability);
        count += sent[i].durability != STELE_DURABILITY_NONE;
    }
    assert_true(count > 0);
}

static int64_t high_watermark(int32_t node_id)
{
    return stele_log_high_watermark(replica(node_id)->log);
}

static bool has_converged(struct cluster_nodes *nodes)
{
    bool is_so = all_answered(nodes) && is_whole(nodes);
    for (int32_t i = 0; is_so && i < partition()->replicas.count; i++) {
        const struct stele_partition *it = replica(partition()->replicas.ids[i]);
        is_so = it != NULL && stele_log_end_offset(it->log) == high_watermark(partition()->leader_id);
    }
    return is_so;
}

static struct stele_batch_header batch_on_disk(int32_t node_id, struct cluster_log_place *place, int64_t offset)
{
    struct stele_batch_header header = {.crc = 0};
    assert_true(cluster_log_find(cluster.nodes[node_id - 1].disk, replica(node_id)->path, place, offset, &header));
    assert_int_equal(header.base_offset, offset);
    return header;
}

/* Starts all nodes. Their logs must become equal and hold every batch that was acknowledged with `kept` or higher. */
static void verify_and_end(enum stele_durability kept)
{
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, has_converged, "all replicas are in the ISR and end at the high watermark");
    (void)collect_results();
    leader = partition()->leader_id;
    for (int32_t i = 0; i < partition()->replicas.count; i++) {
        const int32_t id = partition()->replicas.ids[i];
        struct cluster_log_place place = {.is_known = false}, leader_place = {.is_known = false};
        for (int64_t offset = 0; offset < high_watermark(leader); offset++)
            assert_int_equal(batch_on_disk(id, &place, offset).crc, batch_on_disk(leader, &leader_place, offset).crc);
    }
    for (int i = 0; i < sent_count; i++) {
        struct cluster_log_place place = {.is_known = false};
        if (sent[i].durability >= kept)
            assert_int_equal(batch_on_disk(leader, &place, sent[i].offset).crc, sent[i].crc);
    }
    end();
}

/* Cuts the power right after the next acknowledgement. Then min.insync.replicas disks must hold each batch that was
 * acknowledged as SYNCED. */
static void lose_all_power(void)
{
    char paths[CLUSTER_NODES][STELE_PATH_BYTES];
    for (const struct cluster_ask *last = send_batch(leader)->ask; !last->is_done;)
        assert_true(sim_world_step(&cluster.world));
    for (int i = 0; i < CLUSTER_NODES; i++) {
        (void)snprintf(paths[i], sizeof(paths[i]), "%s", replica(i + 1)->path);
        sim_server_die(&cluster.nodes[i], i % 2 ? SIM_DEATH_POWER_ORDERED : SIM_DEATH_POWER_ADVERSARIAL);
    }
    cluster_nodes_run(&cluster, SECOND_US);
    (void)collect_results();
    for (const struct sent_batch *batch = sent; batch < sent + sent_count; batch++) {
        int copies = 0;
        for (int i = 0; i < CLUSTER_NODES; i++) {
            struct cluster_log_place place = {.is_known = false};
            struct stele_batch_header header;
            copies += cluster_log_find(cluster.nodes[i].disk, paths[i], &place, batch->offset, &header) &&
                      header.crc == batch->crc;
        }
        assert_true(batch->durability != STELE_DURABILITY_SYNCED || copies >= 2);
    }
}

/* While dead followers are still in the ISR, nothing is acknowledged and the high watermark stands still. One returning
 * follower is enough to continue. */
static void test_followers_commit(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        set_up(seed, 3, "false");
        produce_for(SECOND_US);
        kill_node(controller, SIM_DEATH_KILL); /* no quorum is left to change the ISR */
        kill_node(others[1], SIM_DEATH_KILL);
        const int64_t replicated = stele_log_end_offset(replica(leader)->log);
        produce_for(SECOND_US / 2);
        const int before = acknowledged;
        produce_for(3 * SECOND_US);
        assert_int_equal(acknowledged, before);
        assert_true(stele_log_end_offset(replica(leader)->log) > replicated);
        assert_true(high_watermark(leader) <= replicated);
        sim_server_start(&cluster.nodes[others[1] - 1]);
        for (int i = 0; i < 30 && acknowledged == before; i++)
            produce_for(SECOND_US);
        assert_true(acknowledged > before);
        expect_durability(0, STELE_DURABILITY_REPLICATED);
        verify_and_end(STELE_DURABILITY_REPLICATED);
    }
}

static int truncations;

static void count_truncations(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    truncations += event->kind == STELE_TRACE_LOG_TRUNCATED && strstr(event->subject, "t-0") != NULL;
}

/* KIP-101 and KIP-279: two replicas take turns to lead alone, and each appends records that the other never gets. The
 * final follower needs several rounds of truncation. */
static void test_divergence(void **state)
{
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request elect = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        set_up(seed, 2, "false");
        assert_ok(put(-1, 1));
        kill_node(others[1], SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, lacks_second_other, "the follower leaves the ISR");
        assert_ok(put(1, 1));
        for (int round = 0; round < 4; round++) {
            kill_node(others[round % 2], SIM_DEATH_KILL);
            sim_server_start(&cluster.nodes[others[1 - round % 2] - 1]);
            cluster_nodes_run(&cluster, 20 * SECOND_US);
            assert_ok(ask(&elect)->body.elect_leaders.results[0].err);
            cluster_nodes_until(&cluster, is_led, "the other replica leads");
            assert_ok(put(1, 1));
        }
        truncations = 0;
        cluster.nodes[others[1] - 1].traced = count_truncations;
        verify_and_end(STELE_DURABILITY_REPLICATED);
        assert_true(truncations >= 2);
    }
}

/* With flush.before.ack every response says SYNCED, and acknowledged records survive a power loss on all nodes. */
static void test_blackout(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= POWER_SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        set_up(seed, 3, "true");
        produce_for((int64_t)seed * SEND_INTERVAL_US);
        lose_all_power();
        expect_durability(0, STELE_DURABILITY_SYNCED);
        verify_and_end(STELE_DURABILITY_SYNCED);
    }
}

static bool all_flush(void)
{
    bool is_so = true;
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        is_so = is_so && stele_log_config(replica(id)->log)->flush_before_ack;
    return is_so;
}

/* flush.before.ack is switched on under load and reaches one follower late. No replica leaves the ISR, later responses
 * say SYNCED, and a power loss on all nodes takes no record that was acknowledged as SYNCED, however soon it comes. */
static void test_switched_on(void **state)
{
    const struct stele_altered_setting setting = {"flush.before.ack", "true"};
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_SETTINGS,
        .body.alter_settings = {.kind = STELE_SUBJECT_TOPIC, .subject = "t", .settings = &setting, .setting_count = 1}};
    (void)state;
    for (uint64_t seed = 1; seed <= POWER_SEEDS; seed += (uint64_t)stele_test_stride(1)) {
        set_up(seed, 3, "false");
        produce_for(SECOND_US / 5);
        const int64_t committed = high_watermark(leader);
        const int32_t late = others[seed / 8 % 2];
        cut(controller, late, true);
        (void)cluster_nodes_send(&cluster, controller, &request);
        produce_for((int64_t)(seed % 4) * 40000);
        cut(controller, late, false);
        for (int i = 0; i < 300 && !all_flush(); i++)
            produce_for(SEND_INTERVAL_US);
        assert_true(all_flush());
        assert_true(high_watermark(leader) >= committed);
        const int first = sent_count;
        for (int i = 0; i < 200 && seed % 3 == 0; i++) {
            produce_for(SEND_INTERVAL_US);
            assert_int_equal(partition()->isr.count, CLUSTER_NODES);
        }
        if (seed % 3 == 0)
            expect_durability(first, STELE_DURABILITY_SYNCED);
        lose_all_power();
        verify_and_end(STELE_DURABILITY_SYNCED);
    }
}

/* A follower's response to a produce names the leader, its epoch and its address. */
static void test_hints(void **state)
{
    (void)state;
    set_up(1, 3, "false");
    kill_node(others[0], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_led, "another replica leads");
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(partition()->leader_id, others[1]);
    const struct stele_produce_response *response = &send_batch(controller)->ask->response.body.produce;
    cluster_nodes_until(&cluster, all_answered, "the follower responds");
    assert_int_equal(response->results[0].err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(response->results[0].current_leader_id, others[1]);
    assert_int_equal(response->results[0].current_leader_epoch, 1);
    assert_int_equal(response->node_count, 1);
    assert_int_equal(response->nodes[0].node_id, others[1]);
    char address[STELE_ADDRESS_BYTES];
    (void)snprintf(address, sizeof(address), "%s:%d", response->nodes[0].host, (int)response->nodes[0].port);
    assert_string_equal(address, cluster.nodes[others[1] - 1].address);
    end();
}

/* A rolling restart under load stops every node cleanly and loses no acknowledged record. */
static void test_rolling(void **state)
{
    (void)state;
    set_up(3, 3, "false");
    produce_for(SECOND_US);
    for (struct sim_server *server = cluster.nodes; server < cluster.nodes + CLUSTER_NODES; server++) {
        const int before = acknowledged;
        sim_server_stop(server);
        produce_for(3 * SECOND_US);
        assert_int_equal(server->state, SIM_SERVER_DOWN);
        assert_true(server->is_stop_clean);
        sim_server_start(server);
        produce_for(3 * SECOND_US);
        assert_true(acknowledged > before);
    }
    verify_and_end(STELE_DURABILITY_REPLICATED);
}

/* The size of the first allocation of a fetcher's list of forgotten partitions. */
enum { FORGOTTEN_BYTES = 16 * sizeof(struct stele_forgotten_partition) };
static int failed_allocations;
static struct stele_mem_source real_memory;

static void *fail_forgotten_list(void *ctx, void *ptr, size_t bytes)
{
    (void)ctx;
    if (ptr != NULL || bytes <= FORGOTTEN_BYTES || bytes > FORGOTTEN_BYTES + 16)
        return real_memory.resize(real_memory.ctx, ptr, bytes);
    failed_allocations++;
    return NULL;
}

/* In a new epoch of the same leader, a follower removes the partition from its fetch session and adds it again. If it
 * has no memory for the removal, it must not send the removal later: the partition would leave the session for good. */
static void test_forgets_before_it_asks(void **state)
{
    (void)state;
    set_up(1, 3, "false");
    struct stele_mem *mem = &cluster.nodes[others[1] - 1].process.mem;
    real_memory = mem->source;
    mem->source = (struct stele_mem_source){.resize = fail_forgotten_list};
    /* Removing a replica starts a new leader epoch. */
    const struct stele_reassigned_partition target = {.topic = "t", .replicas = others, .replica_count = 2};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &target, .partition_count = 1}};
    assert_ok(ask(&request)->body.reassign.results[0].err);
    cluster_nodes_run(&cluster, SECOND_US);
    assert_true(failed_allocations > 0);
    mem->source = real_memory;
    cluster_nodes_run(&cluster, SECOND_US);
    assert_ok(put(-1, 1));
    verify_and_end(STELE_DURABILITY_REPLICATED);
}

static void hold_after_append(struct sim_server *server)
{
    struct stele_partition *follower = replica(others[1]);
    if (stele_log_end_offset(follower->log) > 0) {
        follower->owner.holder = STELE_HOLDER_MOVER;
        server->stepped = NULL;
    }
}

/* The last high watermark arrives in a response of its own. A follower that cannot apply it then, as at the end of a
 * move between log directories, must get it again although nothing more is produced. */
static void test_watermark_that_was_not_taken(void **state)
{
    (void)state;
    int missed = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        set_up(seed, 3, "false");
        cluster.nodes[others[1] - 1].stepped = hold_after_append;
        (void)send_batch(leader);
        cluster_nodes_run(&cluster, 2 * SECOND_US); /* longer than replica.fetch.wait.max.ms */
        missed += high_watermark(others[1]) < high_watermark(leader);
        replica(others[1])->owner.holder = STELE_HOLDER_NONE;
        cluster_nodes_run(&cluster, 3 * SECOND_US);
        assert_int_equal(high_watermark(others[1]), 1);
        verify_and_end(STELE_DURABILITY_REPLICATED);
    }
    assert_true(missed > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_followers_commit),
        cmocka_unit_test(test_divergence),
        cmocka_unit_test(test_blackout),
        cmocka_unit_test(test_switched_on),
        cmocka_unit_test(test_hints),
        cmocka_unit_test(test_rolling),
        cmocka_unit_test(test_forgets_before_it_asks),
        cmocka_unit_test(test_watermark_that_was_not_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
