/* Replicas compact independently, and still agree on the latest value of every key. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"
#include "node/partition/replica_session.h"
#include "node/test/keyed_log.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DOOMED = 1, HOT = 2, FIRST_COLD = 10, COLD_KEYS = 40, SETTLE_US = 5 * SECOND_US };

static int32_t model[KEYED_KEYS], last_value;
static int32_t watched;
static int64_t unchecked_fetch_us;
static int refills, refused_truncations, refused_appends, incomplete_reports;

static struct sim_server *server(int32_t node_id)
{
    return &cluster.nodes[node_id - 1];
}

static void count_traces(struct sim_server *from, const struct stele_trace_event *event)
{
    (void)from;
    refills += event->kind == STELE_TRACE_REPLICA_REFILLS;
    refused_truncations += event->kind == STELE_TRACE_REPLICA_KEPT;
    incomplete_reports += event->kind == STELE_TRACE_REPLICA_INCOMPLETE;
    refused_appends += event->kind == STELE_TRACE_REPLICA_REFUSED;
}

/* others[0] leads. A fill takes many fetches. */
static void set_up(size_t replica_count)
{
    static const char *const settings[][2] = {
        {"cleanup.policy", "compact"},  {"segment.bytes", "1024"},          {"segment.ms", "500"},
        {"delete.retention.ms", "200"}, {"min.cleanable.dirty.ratio", "0"}, {"flush.messages", NULL}};
    const int replicas[] = {1, 2, 0};
    begin_nodes(1, "log.dirs", "a");
    cluster_nodes_set(&cluster, "log.cleaner.backoff.ms", "100");
    cluster_nodes_set(&cluster, "replica.fetch.max.bytes", "1024");
    begin_topic(replicas, replica_count, "1");
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++)
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", settings[i][0], settings[i][1]));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    memset(model, 0, sizeof(model));
    last_value = refills = refused_truncations = refused_appends = incomplete_reports = 0;
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        server(id)->traced = count_traces;
}

static enum stele_err send_record(int32_t node_id, int acks, int key, int32_t value)
{
    struct stele_buf *batch = keyed_batch(&cluster.process.mem, stele_env_wall_ms(&cluster.env.env), key, value);
    const struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = acks, .timeout_ms = 20000, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, node_id, &request);
    asked->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the record is acknowledged");
    assert_ok(asked->err);
    const enum stele_err err = asked->response.body.produce.results[0].err;
    cluster_ask_end(asked);
    return err;
}

static void write_key(int key)
{
    model[key] = ++last_value;
    assert_ok(send_record(partition()->leader_id, -1, key, model[key]));
}

static void delete_key(int key)
{
    model[key] = KEYED_DELETED;
    assert_ok(send_record(partition()->leader_id, -1, key, KEYED_DELETED));
}

/* Every second record will be removed. */
static void write_many(int first_key, int count)
{
    for (int i = 0; i < count; i++) {
        write_key(first_key + i);
        write_key(HOT);
    }
}

static struct keyed_view view_of(int32_t node_id)
{
    return keyed_view_of(&cluster.process.mem, server(node_id)->disk, replica(node_id)->log);
}

static const struct stele_compaction *state_of(int32_t node_id)
{
    return stele_log_compaction(replica(node_id)->log);
}

static int64_t end_of(int32_t node_id)
{
    return replica(node_id) != NULL ? stele_log_end_offset(replica(node_id)->log) : -1;
}

/* Every replica comes to hold the model's values and nothing else. */
static void expect_compacted(void)
{
    int live = 0;
    for (int key = 0; key < KEYED_KEYS; key++)
        live += model[key] != KEYED_DELETED;
    cluster_nodes_until(&cluster, is_whole, "every replica is in the ISR");
    cluster_nodes_run(&cluster, SETTLE_US);
    for (int32_t i = 0; i < partition()->replicas.count; i++) {
        const struct keyed_view view = view_of(partition()->replicas.ids[i]);
        assert_memory_equal(view.values, model, sizeof(model));
        assert_int_equal(view.records, live);
    }
    assert_int_equal(refused_truncations, 0);
}

static void take_out(int32_t node_id)
{
    kill_node(node_id, SIM_DEATH_KILL);
    for (int i = 0; i < 3000 && !(is_led(&cluster) && !stele_node_set_has(&partition()->isr, node_id)); i++)
        cluster_nodes_run(&cluster, 10000);
    assert_false(stele_node_set_has(&partition()->isr, node_id));
}

static void reassign(const int32_t *replicas, size_t count)
{
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = replicas, .replica_count = count};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}};
    assert_ok(ask(&request)->body.reassign.results[0].err);
}

static void elect(enum stele_election_kind mode, int32_t expected)
{
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request request = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = mode, .partitions = &name, .partition_count = 1}};
    assert_ok(ask(&request)->body.elect_leaders.results[0].err);
    cluster_nodes_until(&cluster, is_led, "the elected replica leads");
    assert_int_equal(partition()->leader_id, expected);
}

static const struct stele_described_compaction *describe(int32_t node_id)
{
    const struct stele_describe_log_partition part = {.topic_id = topic_id};
    const struct stele_request request = {.header.api = STELE_API_DESCRIBE_LOG,
                                          .body.describe_log = {.partitions = &part, .partition_count = 1}};
    const struct stele_described_log *log = cluster_nodes_ask(&cluster, node_id, &request)->body.describe_log.logs;
    assert_ok(log->err);
    assert_int_equal(log->compaction_count, 1);
    return log->compactions;
}

/* The log has gaps throughout, and has lost a tombstone near its end. */
static void write_history(void)
{
    write_key(DOOMED);
    write_many(FIRST_COLD, COLD_KEYS);
    delete_key(DOOMED);
    write_key(HOT);
    expect_compacted();
}

static bool is_half_filled(struct cluster_nodes *nodes)
{
    (void)nodes;
    return end_of(watched) > 0 && end_of(watched) < state_of(watched)->tombstone_horizon;
}

static void run_until_half_filled(int32_t node_id)
{
    watched = node_id;
    for (int i = 0; i < 600000 && !is_half_filled(&cluster); i++)
        cluster_nodes_run(&cluster, 50);
    assert_true(is_half_filled(&cluster));
}

static void test_idle_replicas_remove_values_and_tombstones(void **unused)
{
    (void)unused;
    set_up(3);
    write_history();
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        assert_int_equal(metric(id, "stele_cleaner_removed_records_total"), COLD_KEYS + 2);
        assert_int_equal(metric(id, "stele_cleaner_removed_tombstones_total"), 1);
    }
    const int64_t passes = metric(others[0], "stele_cleaner_passes_total");
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_int_equal(metric(others[0], "stele_cleaner_passes_total"), passes);
    end();
}

static void test_absent_replica_holds_tombstones(void **unused)
{
    (void)unused;
    set_up(3);
    write_key(DOOMED);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    take_out(others[1]);
    const int64_t tombstone_offset = end_of(others[0]);
    delete_key(DOOMED);
    write_many(FIRST_COLD, 20);
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_int_equal(view_of(others[0]).tombstones, 1);
    assert_int_equal(view_of(controller).tombstones, 1);
    const struct stele_described_compaction *told = describe(others[0]);
    assert_string_equal(told->reason, "tombstones_held");
    assert_int_equal(told->held_tombstone_offset, tombstone_offset);
    assert_int_equal(told->holding_replica_count, 1);
    assert_int_equal(told->holding_replicas[0], others[1]);
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(refills, 0);
    assert_int_equal(describe(others[0])->holding_replica_count, 0);
    end();
}

static void test_new_replica_fills_through_a_power_loss_and_a_leader_change(void **unused)
{
    (void)unused;
    set_up(2);
    write_history();
    reassign((const int32_t[]){others[0], others[1], controller}, 3);
    run_until_half_filled(controller);
    kill_node(controller, SIM_DEATH_POWER_ADVERSARIAL);
    sim_server_start(server(controller));
    run_until_half_filled(controller);
    take_out(others[0]);
    cluster_nodes_start(&cluster);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    assert_int_equal(refills, 0);
    end();
}

static void lower_feature_level(struct sim_server *it)
{
    it->node->context.feature_level = STELE_FEATURE_COMPACTION - 1;
}

static void test_follower_writes_no_state_below_the_feature_level(void **unused)
{
    (void)unused;
    set_up(2);
    write_history();
    server(controller)->stepped = lower_feature_level;
    reassign((const int32_t[]){others[0], others[1], controller}, 3);
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_true(refused_appends > 0);
    assert_int_equal(end_of(controller), 0);
    assert_int_equal(state_of(controller)->gaps_below, 0);
    server(controller)->stepped = NULL;
    server(controller)->node->context.feature_level = STELE_FEATURE_COMPACTION;
    expect_compacted();
    end();
}

static void test_wiped_replica_fills_while_the_leader_cleans(void **unused)
{
    (void)unused;
    set_up(3);
    write_history();
    take_out(others[1]);
    sim_server_wipe(server(others[1]));
    sim_server_start(server(others[1]));
    run_until_half_filled(others[1]);
    cut(others[0], others[1], true);
    delete_key(FIRST_COLD); /* it has just copied the value */
    write_many(FIRST_COLD + 1, 20);
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_int_equal(view_of(others[0]).tombstones, 1);
    cut(others[0], others[1], false);
    expect_compacted();
    assert_int_equal(refills, 0);
    end();
}

static void test_restored_replica_does_not_bring_a_key_back(void **unused)
{
    (void)unused;
    set_up(3);
    write_key(DOOMED);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    take_out(others[1]);
    struct sim_disk *backup = sim_disk_copy(server(others[1])->disk);
    cluster_nodes_start(&cluster);
    delete_key(DOOMED);
    write_many(FIRST_COLD, 20);
    expect_compacted();
    take_out(others[1]);
    assert_true(sim_lose_files(server(others[1])->disk, replica(others[0])->path, SIM_LOSS_OLDER_COPY, backup));
    sim_disk_free(backup);
    cluster_nodes_start(&cluster);
    expect_compacted();
    end();
}

/* The node misses both its removal and its return, so it still has its directory. */
static void test_replica_assigned_again_does_not_bring_a_key_back(void **unused)
{
    (void)unused;
    set_up(3);
    write_key(DOOMED);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    take_out(others[1]);
    reassign((const int32_t[]){others[0], controller}, 2);
    cluster_nodes_until(&cluster, is_whole, "the replica is removed");
    delete_key(DOOMED);
    write_many(FIRST_COLD, 20);
    expect_compacted();
    reassign((const int32_t[]){others[0], controller, others[1]}, 3);
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(refills, 1);
    assert_int_equal(metric(others[1], "stele_compacted_replica_refills_total"), 1);
    end();
}

static void test_replica_that_is_behind_survives_a_power_loss_of_the_others(void **unused)
{
    (void)unused;
    set_up(3);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    take_out(others[1]);
    write_many(FIRST_COLD, 20);
    cluster_nodes_run(&cluster, SETTLE_US);
    kill_node(others[0], SIM_DEATH_POWER_ORDERED);
    kill_node(controller, SIM_DEATH_POWER_ORDERED);
    sim_server_start(server(others[0]));
    sim_server_start(server(controller));
    for (int i = 0; i < 3000 && !(is_led(&cluster) && partition()->unclean_epoch > 0); i++)
        cluster_nodes_run(&cluster, 10000);
    assert_true(partition()->unclean_epoch > 0);
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(refills, 0);
    end();
}

/* With flush.before.ack a power loss leaves a replica eligible, so it has to notice that its gaps are not a torn tail.
 */
static void test_lost_compaction_state_is_noticed_without_a_checkpoint(void **unused)
{
    (void)unused;
    set_up(3);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
    cluster_nodes_run(&cluster, SETTLE_US); /* a checkpoint has the empty log */
    write_many(FIRST_COLD, 20);
    cluster_nodes_run(&cluster, SECOND_US);
    assert_true(state_of(others[1])->gaps_below > 0);
    assert_int_equal(replica(others[1])->points.told_high_watermark, 0);
    kill_node(others[1], SIM_DEATH_POWER_ORDERED);
    assert_true(sim_lose_files(server(others[1])->disk, replica(others[0])->path, SIM_LOSS_OTHER_FILES, NULL));
    cluster_nodes_until(&cluster, lacks_second_other, "the node is fenced");
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(incomplete_reports, 1);
    end();
}

static void elect_uncleanly(int32_t node_id)
{
    cluster_nodes_until(&cluster, is_leaderless, "nobody leads");
    cluster_nodes_run(&cluster, 12 * SECOND_US);
    elect(STELE_ELECTION_UNCLEAN, node_id);
}

static void test_unclean_election_restores_the_older_values(void **unused)
{
    int32_t surviving[KEYED_KEYS];
    (void)unused;
    set_up(2);
    write_many(FIRST_COLD, 10);
    expect_compacted();
    memcpy(surviving, model, sizeof(model));
    take_out(others[1]);
    write_many(FIRST_COLD, 10);
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_int_equal(view_of(others[0]).records, 11); /* the values that the other replica has are gone here */
    kill_node(others[0], SIM_DEATH_KILL);
    sim_server_start(server(others[1]));
    elect_uncleanly(others[1]);
    memcpy(model, surviving, sizeof(model));
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(refills, 1);
    end();
}

/* Runs after each event of the leader. `watched` is the first replica. */
static void watch_unchecked_fetch(struct sim_server *it)
{
    const struct stele_partition *follower = replica(watched);
    const struct stele_leader *leader = &replica(others[1])->replica.leader;
    (void)it;
    if (follower == NULL || leader->followers[0].end_offset != end_of(others[1]))
        return;
    const struct stele_log_view log = stele_replica__view(follower);
    if (!stele_follower_may_have_diverged(&follower->replica.follower, &log))
        return;
    assert_false(leader->followers[0].has_fetched);
    if (unchecked_fetch_us == 0)
        unchecked_fetch_us = cluster.world.now_us;
}

/* S89 through the protocol. Both logs are equal, so the first fetch is at the leader's log end offset. */
static void test_follower_joins_only_after_it_has_checked_its_log(void **unused)
{
    (void)unused;
    set_up(2);
    write_many(FIRST_COLD, 10);
    expect_compacted();
    take_out(others[1]);
    kill_node(others[0], SIM_DEATH_KILL);
    sim_server_start(server(others[1]));
    elect_uncleanly(others[1]);
    watched = others[0];
    server(others[1])->stepped = watch_unchecked_fetch;
    sim_server_start(server(watched));
    cluster_nodes_until(&cluster, is_whole, "the follower joins the ISR");
    server(others[1])->stepped = NULL;
    assert_true(unchecked_fetch_us > 0);
    assert_in_range(cluster.world.now_us - unchecked_fetch_us, 0,
                    SECOND_US / 4); /* the leader did not hold the fetch */
    assert_int_equal(refills, 0);
    end();
}

static void test_half_filled_replica_is_elected(void **unused)
{
    (void)unused;
    set_up(2);
    write_history();
    take_out(others[1]);
    assert_true(sim_lose_files(server(others[1])->disk, replica(others[0])->path, SIM_LOSS_DIRECTORY, NULL));
    sim_server_start(server(others[1]));
    run_until_half_filled(others[1]);
    cut(others[0], others[1], true);
    kill_node(others[0], SIM_DEATH_KILL);
    elect_uncleanly(others[1]);
    assert_true(end_of(others[1]) < state_of(others[1])->gaps_below);
    assert_int_equal(state_of(others[1])->tombstone_horizon, end_of(others[1]));
    memcpy(model, view_of(others[1]).values, sizeof(model));
    cut(others[0], others[1], false);
    cluster_nodes_start(&cluster);
    delete_key(FIRST_COLD);
    write_many(FIRST_COLD + 1, 5);
    expect_compacted();
    end();
}

/* The new leader has filled from a compacted log, so it knows the epochs only from the batches that were left. */
static void test_filled_leader_truncates_an_uncommitted_tail(void **unused)
{
    (void)unused;
    set_up(3);
    write_many(FIRST_COLD, 3);
    cut(others[0], others[1], true);
    cut(others[0], controller, true);
    for (int i = 0; i < 3; i++)
        assert_ok(send_record(others[0], 1, DOOMED, 1000));
    take_out(others[0]);
    cut(others[0], others[1], false);
    cut(others[0], controller, false);
    for (int i = 0; i < 20; i++)
        write_key(HOT);
    cluster_nodes_run(&cluster, SETTLE_US);
    const int32_t leader = partition()->leader_id, filled = leader == controller ? others[1] : controller;
    assert_true(sim_lose_files(server(filled)->disk, replica(filled)->path, SIM_LOSS_DIRECTORY, NULL));
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_true(stele_node_set_has(&partition()->isr, filled));
    reassign((const int32_t[]){filled, leader, others[0]}, 3);
    elect(STELE_ELECTION_PREFERRED, filled);
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(refills, 0);
    end();
}

static void test_follower_reaches_the_end_of_a_log_that_ends_in_a_gap(void **unused)
{
    (void)unused;
    set_up(2);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    take_out(others[1]);
    struct stele_log *log = replica(others[0])->log;
    struct stele_compaction state = *stele_log_compaction(log);
    state.gaps_below = stele_log_end_offset(log) + 5;
    assert_ok(stele_log_compaction_set(log, &state));
    assert_ok(stele_log_skip_to(log, state.gaps_below));
    stele_partition__advance(replica(others[0]));
    cluster_nodes_start(&cluster);
    expect_compacted();
    assert_int_equal(end_of(others[1]), state.gaps_below);
    write_key(HOT);
    expect_compacted();
    end();
}

static void test_consumer_reaches_the_end_of_a_log_that_ends_in_a_gap(void **unused)
{
    (void)unused;
    set_up(2);
    write_many(FIRST_COLD, 5);
    expect_compacted();
    struct stele_log *log = replica(others[0])->log;
    struct stele_compaction state = *stele_log_compaction(log);
    const int64_t first = stele_log_end_offset(log);
    state.gaps_below = first + 5;
    assert_ok(stele_log_compaction_set(log, &state));
    assert_ok(stele_log_skip_to(log, state.gaps_below));
    stele_partition__advance(replica(others[0]));
    stele_replica_watchers_wake(replica(others[0]));
    expect_compacted();
    for (int64_t offset = first; offset <= state.gaps_below; offset++) {
        const struct stele_fetch_partition at = {.topic_id = topic_id,
                                                 .current_leader_epoch = -1,
                                                 .last_fetched_epoch = -1,
                                                 .fetch_offset = offset,
                                                 .max_bytes = 1000};
        const struct stele_request request = {.header.api = STELE_API_FETCH,
                                              .body.fetch = {.replica_id = -1,
                                                             .max_bytes = 1000,
                                                             .partitions = &at,
                                                             .partition_count = 1,
                                                             .cluster_id = "",
                                                             .replica_epoch = -1,
                                                             .session_epoch = -1,
                                                             .rack = ""}};
        const struct stele_fetch_result *result = cluster_nodes_ask(&cluster, others[0], &request)->body.fetch.results;
        assert_ok(result->err);
        assert_int_equal(result->high_watermark, state.gaps_below);
        assert_int_equal(result->records_bytes, offset < state.gaps_below ? STELE_BATCH_HEADER_BYTES : 0);
    }
    end();
}

/* No checksum covers a base offset, and below gaps_below one that has grown looks like a gap. */
static void test_corrupt_base_offset_is_not_copied_as_a_gap(void **unused)
{
    (void)unused;
    for (int index = 0; index < 6; index++) {
        uint8_t bytes[1024];
        size_t pos = 0;
        set_up(2);
        write_history();
        const struct stele_segment *segment = stele_log_segment(replica(others[0])->log, 1);
        const char *path = stele_cached_file_path(segment->file);
        const size_t count = sim_disk_peek(server(others[0])->disk, path, bytes, sizeof(bytes), 0);
        for (int i = 0; i < index; i++)
            pos += (size_t)stele_batch_size(bytes + pos);
        assert_true(pos < count && bytes[pos + 7] < 32);
        assert_ok(sim_disk_flip(server(others[0])->disk, path, (int64_t)pos + 7, 32));
        reassign((const int32_t[]){others[0], others[1], controller}, 3);
        expect_compacted();
        end();
    }
}

/* The manifest does not know the batch yet, and the leader has no records of the epoch that recovery adopts. */
static void test_corrupt_epoch_of_a_filling_replica_is_replaced(void **unused)
{
    enum { EPOCH_LOW_BYTE = 15 };
    uint8_t bytes[2048];
    char path[256];
    size_t pos = 0;
    (void)unused;
    set_up(3);
    write_history();
    take_out(others[0]);
    sim_server_start(server(others[0]));
    cluster_nodes_until(&cluster, is_whole, "the old leader is back");
    elect(STELE_ELECTION_PREFERRED, others[0]);
    take_out(others[1]);
    sim_server_wipe(server(others[1]));
    sim_server_start(server(others[1]));
    run_until_half_filled(others[1]);
    const struct stele_log *log = replica(others[1])->log;
    const struct stele_segment *segment = stele_log_segment(log, stele_log_segment_count(log) - 1);
    (void)snprintf(path, sizeof(path), "%s", stele_cached_file_path(segment->file));
    kill_node(others[1], SIM_DEATH_KILL);
    const size_t count = sim_disk_peek(server(others[1])->disk, path, bytes, sizeof(bytes), 0);
    while (pos + (size_t)stele_batch_size(bytes + pos) < count)
        pos += (size_t)stele_batch_size(bytes + pos);
    assert_true(bytes[pos + EPOCH_LOW_BYTE] == 0 && partition()->leader_epoch >= 2);
    assert_ok(sim_disk_flip(server(others[1])->disk, path, (int64_t)pos + EPOCH_LOW_BYTE, 1));
    sim_server_start(server(others[1]));
    expect_compacted();
    end();
}

static void set_threads(int32_t node_id, const char *count)
{
    const char subject[] = {(char)('0' + node_id), 0};
    assert_ok(alter(STELE_SUBJECT_NODE, subject, "log.cleaner.threads", count));
}

/* Its own old values fill the disk before it has copied the leader's compacted range. */
static void test_filling_replica_frees_its_full_disk(void **unused)
{
    enum { RESERVE_BYTES = 100000, ROOM_BYTES = 12000 };
    (void)unused;
    set_up(3);
    const int32_t full = others[1];
    set_threads(full, "0");
    for (int i = 0; i < 500; i++)
        write_key(HOT);
    take_out(full);
    write_many(FIRST_COLD, 4 * COLD_KEYS);
    cluster_nodes_run(&cluster, SETTLE_US);
    cluster_nodes_set(&cluster, "log.dir.reserve.bytes", "100000");
    sim_disk_commit_names(server(full)->disk);
    sim_disk_set_quota(server(full)->disk, sim_disk_used_bytes(server(full)->disk) + RESERVE_BYTES + ROOM_BYTES);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, SETTLE_US);
    assert_in_range(end_of(full), 501, state_of(full)->gaps_below - 1);
    set_threads(full, "1");
    expect_compacted();
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_idle_replicas_remove_values_and_tombstones),
        cmocka_unit_test(test_absent_replica_holds_tombstones),
        cmocka_unit_test(test_new_replica_fills_through_a_power_loss_and_a_leader_change),
        cmocka_unit_test(test_follower_writes_no_state_below_the_feature_level),
        cmocka_unit_test(test_wiped_replica_fills_while_the_leader_cleans),
        cmocka_unit_test(test_restored_replica_does_not_bring_a_key_back),
        cmocka_unit_test(test_replica_assigned_again_does_not_bring_a_key_back),
        cmocka_unit_test(test_lost_compaction_state_is_noticed_without_a_checkpoint),
        cmocka_unit_test(test_replica_that_is_behind_survives_a_power_loss_of_the_others),
        cmocka_unit_test(test_unclean_election_restores_the_older_values),
        cmocka_unit_test(test_follower_joins_only_after_it_has_checked_its_log),
        cmocka_unit_test(test_half_filled_replica_is_elected),
        cmocka_unit_test(test_filled_leader_truncates_an_uncommitted_tail),
        cmocka_unit_test(test_follower_reaches_the_end_of_a_log_that_ends_in_a_gap),
        cmocka_unit_test(test_consumer_reaches_the_end_of_a_log_that_ends_in_a_gap),
        cmocka_unit_test(test_filling_replica_frees_its_full_disk),
        cmocka_unit_test(test_corrupt_base_offset_is_not_copied_as_a_gap),
        cmocka_unit_test(test_corrupt_epoch_of_a_filling_replica_is_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
