/* One replica loses files or unsynced data, and no committed record is lost with it. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <stdlib.h>

enum { BATCH_RECORDS = 5, VALUE_BYTES = 100, CHECKPOINT_US = 6 * SECOND_US };

static int32_t victim;
static char victim_dir[STELE_PATH_BYTES];
static struct sim_disk *backup;
static int64_t acknowledged;
static int incomplete_reports, refused_truncations, deleted_segments;

static struct sim_server *server(int32_t node_id)
{
    return &cluster.nodes[node_id - 1];
}

static void count_traces(struct sim_server *from, const struct stele_trace_event *event)
{
    incomplete_reports += event->kind == STELE_TRACE_REPLICA_INCOMPLETE && from == server(victim);
    refused_truncations += event->kind == STELE_TRACE_REPLICA_KEPT;
    deleted_segments += event->kind == STELE_TRACE_LOG_SEGMENT_DELETED;
}

static void produce(int batches)
{
    for (int i = 0; i < batches; i++)
        assert_ok(put_sized(-1, BATCH_RECORDS, VALUE_BYTES));
    acknowledged += (int64_t)batches * BATCH_RECORDS;
}

/* Six unsynced segments, and a backup of the victim from the middle of the third. others[0] leads. */
static void set_up(size_t replica_count, int victim_place)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(1, "log.dirs", "a");
    begin_topic(replicas, replica_count, replica_count > 2 ? "2" : "1");
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "segment.bytes", "2000"));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    victim = victim_place < 2 ? others[victim_place] : controller;
    acknowledged = incomplete_reports = refused_truncations = 0;
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        server(id)->traced = count_traces;
    (void)snprintf(victim_dir, sizeof(victim_dir), "%s", replica(victim)->path);
    produce(7);
    backup = sim_disk_copy(server(victim)->disk);
    produce(10);
    assert_int_equal(stele_log_segment_count(replica(victim)->log), 6);
}

static void tear_down(void)
{
    sim_disk_free(backup);
    end();
}

static void lose(enum sim_file_loss loss)
{
    assert_true(sim_lose_files(server(victim)->disk, victim_dir, loss, backup));
}

static void wait_until_down(int32_t node_id)
{
    for (int i = 0; i < 6000 && server(node_id)->state != SIM_SERVER_DOWN; i++)
        cluster_nodes_run(&cluster, 10000);
    assert_int_equal(server(node_id)->state, SIM_SERVER_DOWN);
}

static void stop_node(int32_t node_id)
{
    sim_server_stop(server(node_id));
    wait_until_down(node_id);
}

static void kill_all(enum sim_death death)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (server(id)->state != SIM_SERVER_DOWN)
            sim_server_die(server(id), death);
    }
    cluster_nodes_run(&cluster, 1000);
}

/* Reads the files, not the node's view of them. */
static bool holds_all(int32_t node_id)
{
    const struct stele_partition *it = replica(node_id);
    struct stele_batch_header header;
    for (int64_t offset = 0; it != NULL && offset < acknowledged; offset += BATCH_RECORDS) {
        struct cluster_log_place place = {.is_known = false};
        if (!cluster_log_find(server(node_id)->disk, it->path, &place, offset, &header) || header.base_offset != offset)
            return false;
    }
    return it != NULL && it->state == STELE_PARTITION_OPEN && stele_log_start_offset(it->log) == 0 &&
           stele_log_end_offset(it->log) == acknowledged;
}

static bool is_restored(struct cluster_nodes *nodes)
{
    bool is_so = is_whole(nodes);
    for (int32_t i = 0; is_so && i < partition()->replicas.count; i++)
        is_so = holds_all(partition()->replicas.ids[i]);
    return is_so;
}

static void expect_restored(void)
{
    cluster_nodes_until(&cluster, is_restored, "every replica is in the ISR and holds every record");
    produce(1);
}

/* Produces until the log has rolled. A produce that meets the loss must be retriable. */
static void produce_through_loss(void)
{
    enum stele_err err = STELE_OK;
    for (int i = 0; i < 2 && err == STELE_OK; i++) {
        err = put_sized(-1, BATCH_RECORDS, VALUE_BYTES);
        acknowledged += err == STELE_OK ? BATCH_RECORDS : 0;
    }
    /* A follower's loss starts a new leader epoch. The leader keeps the batch that was waiting for it. */
    const bool is_fenced = err == STELE_NOT_LEADER_OR_FOLLOWER && victim != others[0];
    acknowledged += is_fenced ? BATCH_RECORDS : 0;
    assert_true(err == STELE_OK || err == STELE_KAFKA_STORAGE_ERROR || is_fenced);
}

enum situation { IDLE, PRODUCING, NODE_STOPPED, ALL_STOPPED, ALL_KILLED, ALL_KILLED_LATER, SITUATION_COUNT };

static void run_loss(enum situation situation, enum sim_file_loss loss, int victim_place)
{
    print_message("situation %d, loss %d, victim %d\n", (int)situation, (int)loss, victim_place);
    set_up(3, victim_place);
    if (situation == ALL_KILLED_LATER)
        cluster_nodes_run(&cluster, CHECKPOINT_US);
    if (situation == ALL_KILLED || situation == ALL_KILLED_LATER)
        kill_all(SIM_DEATH_KILL);
    for (int32_t id = 1; id <= CLUSTER_NODES && situation == ALL_STOPPED; id++) {
        if (id != victim)
            stop_node(id);
    }
    if (situation == NODE_STOPPED || situation == ALL_STOPPED)
        stop_node(victim);
    lose(loss);
    if (situation == PRODUCING)
        produce_through_loss();
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(partition()->unclean_epoch, 0);
    assert_int_equal(refused_truncations, 0);
    if (loss != SIM_LOSS_OTHER_FILES && situation != ALL_KILLED)
        assert_true(incomplete_reports > 0);
    tear_down();
}

static void test_every_loss(void **unused)
{
    (void)unused;
    for (int i = 0; i < (int)SITUATION_COUNT * SIM_LOSS_COUNT * CLUSTER_NODES; i += (int)stele_test_stride(1))
        run_loss((enum situation)(i % SITUATION_COUNT), (enum sim_file_loss)(i / SITUATION_COUNT % SIM_LOSS_COUNT),
                 i / ((int)SITUATION_COUNT * SIM_LOSS_COUNT));
}

/* Leaves the victim and the controller as the only replicas with the last records. */
static void leave_one_behind(void)
{
    stop_node(others[1]);
    produce(1);
}

static void expect_wait_for_controller(void)
{
    sim_server_start(server(victim));
    sim_server_start(server(others[1]));
    cluster_nodes_run(&cluster, (int64_t)30 * SECOND_US);
    assert_true(is_leaderless(&cluster));
    cluster_nodes_start(&cluster);
}

/* With the only complete replica absent there is no log to compare with: the victim must notice by itself. */
static void test_waits_for_the_complete_replica(void **unused)
{
    (void)unused;
    for (int loss = 0; loss < SIM_LOSS_COUNT; loss++) {
        if (loss == SIM_LOSS_OTHER_FILES)
            continue;
        set_up(3, 0);
        leave_one_behind();
        if (loss > SIM_LOSS_ALL_SEGMENTS) /* a log without segments needs no checkpoint to be noticed */
            cluster_nodes_run(&cluster, CHECKPOINT_US);
        kill_all(SIM_DEATH_KILL);
        lose((enum sim_file_loss)loss);
        expect_wait_for_controller();
        expect_restored();
        tear_down();
    }
}

/* No checkpoint covers the hole, but a killed process cannot have left one before its last segment. */
static void test_notices_a_hole_after_the_checkpoint(void **unused)
{
    (void)unused;
    const enum sim_file_loss losses[] = {SIM_LOSS_MIDDLE_SEGMENT, SIM_LOSS_MIDDLE_HALVED};
    for (size_t i = 0; i < STELE_ARRAY_LEN(losses); i++) {
        set_up(3, 0);
        leave_one_behind();
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        produce(30); /* the middle of the log is now past the checkpoint */
        kill_all(SIM_DEATH_KILL);
        lose(losses[i]);
        expect_wait_for_controller();
        expect_restored();
        assert_int_equal(incomplete_reports, 1);
        tear_down();
    }
}

/* Both ISR members come back on new mounts, and only the victim has really lost its tail. */
static void test_recovers_when_all_members_are_back(void **unused)
{
    (void)unused;
    set_up(3, 0);
    leave_one_behind();
    kill_all(SIM_DEATH_KILL);
    lose(SIM_LOSS_LAST_HALVED);
    server(victim)->mounts++;
    server(controller)->mounts++;
    expect_wait_for_controller();
    expect_restored();
    assert_true(partition()->unclean_epoch > 0);
    tear_down();
}

/* The victim is rolled back before its first checkpoint, so it notices nothing and leads. The follower is the last
 * guard. */
static void test_follower_keeps_committed_records(void **unused)
{
    (void)unused;
    set_up(2, 0);
    cluster_nodes_run(&cluster, SECOND_US);
    stop_node(others[1]);
    kill_node(victim, SIM_DEATH_KILL);
    lose(SIM_LOSS_OLDER_COPY);
    sim_server_start(server(victim));
    cluster_nodes_until(&cluster, is_led, "the victim leads");
    assert_true(stele_log_end_offset(replica(victim)->log) < acknowledged);
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(refused_truncations, 1);
    tear_down();
}

/* A former leader outside the ELR wins because its log is longer. It has synced that log, so a power loss costs
 * nobody its place. */
static void test_synced_replica_replaces_an_elr_member(void **unused)
{
    (void)unused;
    set_up(2, 0);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    cut(victim, others[1], true);
    assert_ok(put_sized(1, BATCH_RECORDS, VALUE_BYTES));
    kill_node(victim, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    assert_int_equal(partition()->leader_id, others[1]);
    kill_node(others[1], SIM_DEATH_KILL);
    sim_server_start(server(victim));
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    cut(victim, others[1], false);
    sim_server_start(server(others[1]));
    for (int i = 0; i < 1000000 && partition()->leader_id == STELE_NO_NODE; i++)
        cluster_nodes_run(&cluster, 10);
    assert_int_equal(partition()->leader_id, victim);
    kill_all(SIM_DEATH_POWER_ORDERED);
    acknowledged += BATCH_RECORDS;
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(partition()->unclean_epoch, 0);
    tear_down();
}

/* The same, but the records that make its log longer are not synced. They are not committed either. */
static void test_unsynced_tail_costs_no_elr_member_its_place(void **unused)
{
    static const char segments[] = "*/t-0/*.log";
    (void)unused;
    set_up(2, 0);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    cut(victim, others[1], true);
    cut(victim, controller, true);
    sim_disk_break(server(victim)->disk, segments, SIM_DISK_BIT(SIM_DISK_SYNC), STELE_OK, 60 * SECOND_US);
    (void)put_sized(1, 1, 1);
    assert_int_equal(partition()->leader_id, others[1]);
    kill_node(others[1], SIM_DEATH_KILL);
    cut(victim, controller, false);
    cluster_nodes_run(&cluster, 2 * SECOND_US);
    cut(victim, others[1], false);
    sim_server_start(server(others[1]));
    for (int i = 0; i < 1000000 && partition()->leader_id == STELE_NO_NODE; i++)
        cluster_nodes_run(&cluster, 10);
    assert_int_equal(partition()->leader_id, victim);
    assert_int_equal(stele_log_recovery_point(replica(victim)->log), acknowledged);
    kill_all(SIM_DEATH_POWER_ORDERED);
    sim_disk_mend(server(victim)->disk, segments);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "both replicas are in the ISR");
    assert_int_equal(partition()->unclean_epoch, 0);
    assert_true(stele_log_end_offset(replica(victim)->log) >= acknowledged);
    tear_down();
}

/* The leader deleted records and lost its tail. The follower that wins had not heard of the deletion. */
static void test_deleted_records_stay_deleted(void **unused)
{
    (void)unused;
    set_up(3, 0);
    leave_one_behind();
    const struct stele_delete_records_partition part = {.topic_id = topic_id, .offset = 75};
    const struct stele_request request = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.timeout_ms = 1000, .partitions = &part, .partition_count = 1}};
    cut(victim, controller, true);
    assert_int_equal(cluster_nodes_ask(&cluster, victim, &request)->body.delete_records.results[0].err,
                     STELE_REQUEST_TIMED_OUT);
    kill_all(SIM_DEATH_KILL);
    cut(victim, controller, false);
    lose(SIM_LOSS_LAST_SEGMENT);
    server(victim)->mounts++;
    server(controller)->mounts++;
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the partition has recovered");
    assert_int_equal(partition()->leader_id, controller);
    assert_int_equal(stele_log_start_offset(replica(controller)->log), 75);
    assert_int_equal(stele_log_end_offset(replica(controller)->log), acknowledged);
    tear_down();
}

static bool is_victim_open_again(struct cluster_nodes *nodes)
{
    (void)nodes;
    return incomplete_reports > 0 && replica(victim) != NULL && replica(victim)->state == STELE_PARTITION_OPEN;
}

/* The leader remembers the follower's last fetch, and must not take it back into the ISR on the strength of that. */
static void test_fetches_before_the_loss_are_fenced(void **unused)
{
    (void)unused;
    set_up(3, 1);
    const int32_t epoch = partition()->leader_epoch;
    lose(SIM_LOSS_ALL_FILES);
    cluster_nodes_until(&cluster, is_victim_open_again, "the follower has opened its log again");
    assert_true(replica(victim)->replica.state.leader_epoch > epoch);
    expect_restored();
    tear_down();
}

static bool does_victim_know_it_is_out(struct cluster_nodes *nodes)
{
    (void)nodes;
    return !stele_node_set_has(&replica(victim)->replica.state.isr, victim);
}

static bool has_victim_dropped_its_log(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) == NULL;
}

static bool is_victim_elected(struct cluster_nodes *nodes)
{
    (void)nodes;
    return partition() != NULL && partition()->leader_id == victim;
}

static bool has_victim_resigned(struct cluster_nodes *nodes)
{
    assert_true(replica(victim) == NULL || replica(victim)->replica.role != STELE_REPLICA_LEADER);
    return partition() != NULL && !is_victim_elected(nodes);
}

/* As the victim sent it before its loss. */
static void deliver_delayed_fetch(void)
{
    const struct stele_registry *registry = &cluster_nodes_control(&cluster, controller)->active.registry;
    const struct stele_fetch_partition at = {.topic_id = topic_id,
                                             .fetch_offset = acknowledged,
                                             .max_bytes = 1000,
                                             .current_leader_epoch = partition()->leader_epoch,
                                             .last_fetched_epoch = partition()->leader_epoch,
                                             .known_high_watermark = -1,
                                             .damaged_offset = -1,
                                             .doubted_offset = -1};
    const struct stele_request request = {
        .header.api = STELE_API_FETCH,
        .body.fetch = {.replica_id = victim,
                       .replica_epoch = stele_registry_find(registry, victim)->node_epoch,
                       .max_bytes = 1000,
                       .partitions = &at,
                       .partition_count = 1,
                       .session_epoch = -1,
                       .cluster_id = "",
                       .rack = ""}};
    cluster.group.role = STELE_ROLE_NODE;
    assert_ok(cluster_nodes_ask(&cluster, others[0], &request)->body.fetch.results->err);
    cluster.group.role = STELE_ROLE_CLIENT;
}

/* The victim is outside the ISR when it loses its last batch, which it does not know to be committed. It is back in the
 * ISR, and elected, before its report arrives. */
static void test_a_delayed_fetch_makes_no_incomplete_replica_lead(void **unused)
{
    (void)unused;
    set_up(3, 1);
    cut(victim, others[0], true);
    assert_int_equal(stele_log_high_watermark(replica(victim)->log), acknowledged - BATCH_RECORDS);
    cluster_nodes_until(&cluster, does_victim_know_it_is_out, "the victim has left the ISR");
    cut(victim, controller, true);
    lose(SIM_LOSS_LAST_HALVED);
    cluster_nodes_until(&cluster, has_victim_dropped_its_log, "the victim has noticed its loss");
    deliver_delayed_fetch();
    cluster_nodes_until(&cluster, is_whole, "the fetch has brought the victim back into the ISR");
    sim_server_stop(server(others[0]));
    cluster_nodes_until(&cluster, is_victim_elected, "the leader has handed over");
    cut(victim, controller, false);
    cut(victim, others[0], false);
    cluster_nodes_until(&cluster, has_victim_resigned, "the victim has resigned");
    wait_until_down(others[0]);
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(refused_truncations, 0);
    tear_down();
}

static int32_t epoch_in_files(int32_t node_id, int64_t offset)
{
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    assert_true(cluster_log_find(server(node_id)->disk, replica(node_id)->path, &place, offset, &header));
    return header.partition_leader_epoch;
}

/* The backup ends with a batch that was truncated later. Filling only the gap behind it would keep that batch. */
static void test_older_file_with_truncated_records(void **unused)
{
    (void)unused;
    set_up(3, 0);
    produce(2);
    const int64_t offset = acknowledged;
    struct sim_disk *before = sim_disk_copy(server(victim)->disk);
    produce(1);
    kill_all(SIM_DEATH_KILL);
    sim_disk_free(backup);
    backup = sim_disk_copy(server(victim)->disk);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        assert_true(sim_lose_files(server(id)->disk, victim_dir, SIM_LOSS_OLDER_COPY, before));
        server(id)->mounts++;
    }
    sim_disk_free(before);
    acknowledged = offset;
    cluster_nodes_start(&cluster);
    expect_restored();
    produce(6);
    stop_node(victim);
    lose(SIM_LOSS_OLDER_FILES);
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_true(epoch_in_files(controller, offset) > epoch_in_files(controller, offset - 1));
    assert_int_equal(epoch_in_files(victim, offset), epoch_in_files(controller, offset));
    tear_down();
}

static bool is_led_by_victim(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == victim;
}

/* The follower's last leader epoch lies wholly in a segment that the victim loses. The victim is the only last known
 * member and wins the unclean election, without knowing that epoch. */
static void test_follower_keeps_an_epoch_that_the_leader_lost(void **unused)
{
    (void)unused;
    set_up(2, 0);
    produce(1);
    const int64_t first = acknowledged; /* a new segment starts here */
    stop_node(others[1]);
    stop_node(victim);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "both replicas are back");
    produce(2);
    const int64_t kept = acknowledged;
    assert_true(epoch_in_files(others[1], first) > epoch_in_files(others[1], first - 1));
    stop_node(others[1]);
    stop_node(victim);
    sim_server_start(server(victim));
    cluster_nodes_until(&cluster, is_led_by_victim, "the victim leads alone");
    produce(3);
    stop_node(victim);
    char path[STELE_PATH_BYTES + 32];
    struct stele_vfs *vfs = sim_disk_vfs(server(victim)->disk);
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", victim_dir, (long long)first);
    assert_ok(vfs->ops->unlink(vfs, path));
    (void)snprintf(path, sizeof(path), "%s/leader-epoch-checkpoint", victim_dir);
    assert_ok(vfs->ops->unlink(vfs, path));
    assert_ok(vfs->ops->unlink(vfs, "a/" STELE_CLEAN_SHUTDOWN_FILE));
    assert_ok(vfs->ops->unlink(vfs, "a/" STELE_MANIFEST_FILE)); /* it has the epochs too */
    assert_ok(vfs->ops->unlink(vfs, "a/" STELE_MANIFEST_COPY_FILE));
    server(victim)->mounts++;

    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_led_by_victim, "the damaged victim leads");
    assert_true(partition()->unclean_epoch > 0);
    cluster_nodes_run(&cluster, (int64_t)10 * SECOND_US);
    assert_int_equal(stele_log_damage_offset(replica(victim)->log), first);
    assert_int_equal(stele_log_end_offset(replica(others[1])->log), kept);
    tear_down();
}

/* The victim's hole is at the end of its log, so it cannot tell that the follower's last epoch began only after it. */
static int64_t elect_a_log_that_ends_in_a_hole(const char *cleanup_policy)
{
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request elect = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    const int64_t shared = acknowledged;
    stop_node(victim);
    cluster_nodes_until(&cluster, is_led, "the follower leads");
    produce(2);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "cleanup.policy", cleanup_policy)); /* only now: they have no keys */
    sim_server_die(server(others[1]), SIM_DEATH_KILL);
    lose(SIM_LOSS_LAST_HALVED);
    sim_server_start(server(victim));
    cluster_nodes_run(&cluster, (int64_t)20 * SECOND_US);
    assert_ok(ask(&elect)->body.elect_leaders.results[0].err);
    cluster_nodes_until(&cluster, is_led_by_victim, "the damaged victim leads");
    assert_int_equal(stele_log_damage_end(replica(victim)->log, shared - 1), shared);
    sim_server_start(server(others[1]));
    return shared;
}

static void test_diverged_follower_repairs_the_end_of_an_elected_log(void **unused)
{
    (void)unused;
    set_up(2, 0);
    acknowledged = elect_a_log_that_ends_in_a_hole("delete");
    expect_restored();
    tear_down();
}

/* A truncation could make it discard its log, and with it the only copy of the hole's records. */
static void test_diverged_follower_keeps_a_compacted_log(void **unused)
{
    (void)unused;
    set_up(2, 0);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "min.compaction.lag.ms", "3600000"));
    const int64_t shared = elect_a_log_that_ends_in_a_hole("compact");
    cluster_nodes_run(&cluster, (int64_t)20 * SECOND_US);
    assert_true(acknowledged > shared);
    assert_true(holds_all(others[1]));
    tear_down();
}

static struct stele_fetch_result fetch_in_rack(int32_t node_id, int64_t offset)
{
    const struct stele_fetch_partition line = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                               .fetch_offset = offset, .max_bytes = 100};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_bytes = 100, .partitions = &line,
                                                         .partition_count = 1, .rack = "here"}};
    return cluster_nodes_ask(&cluster, node_id, &request)->body.fetch.results[0];
}

/* The former leader returns and learns of the unclean election, but cannot reach its successor to truncate. */
static void test_follower_serves_no_records_that_an_election_gave_up(void **unused)
{
    (void)unused;
    set_up(2, 1);
    const int64_t kept = acknowledged;
    stop_node(victim);
    produce(3);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "unclean.leader.election.enable", "true"));
    cut(others[0], victim, true);
    sim_server_start(server(victim));
    cluster_nodes_until(&cluster, all_registered, "the victim is back, outside the ISR");
    stop_node(others[0]);
    cluster_nodes_until(&cluster, is_led_by_victim, "the victim wins an unclean election");
    sim_server_start(server(others[0]));
    cluster_nodes_run(&cluster, (int64_t)3 * SECOND_US);
    assert_int_equal(stele_log_high_watermark(replica(others[0])->log), acknowledged);
    assert_int_equal(fetch_in_rack(others[0], kept).err, STELE_OFFSET_NOT_AVAILABLE);

    cut(others[0], victim, false);
    cluster_nodes_until(&cluster, is_whole, "the former leader has truncated");
    const struct stele_fetch_result result = fetch_in_rack(others[0], 0);
    assert_ok(result.err);
    assert_int_equal(result.high_watermark, kept);
    tear_down();
}

static void refill_with_segment_bytes(const char *bytes)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "segment.bytes", bytes));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    stop_node(victim);
    lose(SIM_LOSS_DIRECTORY);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_restored, "the victim has refilled");
}

/* The backup holds offsets 0 to 99 in one segment. The live segment from 90 on begins in an older epoch than the backup
 * ends with, and goes further. Files of two copies are not trusted, so the replica fetches all again. */
static void test_older_files_overlap_the_segments(void **unused)
{
    (void)unused;
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        set_up(3, 1);
        produce(2);
        stop_node(others[0]);
        cluster_nodes_start(&cluster);
        expect_restored();
        refill_with_segment_bytes("100000");
        sim_disk_free(backup);
        backup = sim_disk_copy(server(victim)->disk);
        produce(1);
        refill_with_segment_bytes("2000");
        produce(7);
        stop_node(victim);
        if (is_killed) {
            cluster_nodes_start(&cluster);
            kill_node(victim, SIM_DEATH_KILL);
        }
        lose(SIM_LOSS_OLDER_FILES);
        incomplete_reports = 0;
        cluster_nodes_start(&cluster);
        expect_restored();
        assert_int_equal(stele_log_bytes(replica(victim)->log), stele_log_bytes(replica(controller)->log));
        assert_true(incomplete_reports > 0);
        tear_down();
    }
}

static bool is_victim_damaged(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) != NULL && replica(victim)->quarantine.is_damaged;
}

static bool has_fault_struck(struct cluster_nodes *nodes)
{
    (void)nodes;
    return sim_disk_has_struck(server(victim)->disk) || server(victim)->state == SIM_SERVER_DOWN;
}

/* A refetch writes far below the old recovery point. If a sync fails or never runs, only the page cache has the
 * batches. */
static void test_interrupted_repair_becomes_durable(void **unused)
{
    (void)unused;
    for (int i = 0; i < 10; i++) {
        const struct sim_disk_fault fault = {.ops = SIM_DISK_BIT(SIM_DISK_SYNC), .err = STELE_IO, .is_crash = i % 2};
        char path[STELE_PATH_BYTES + 32];
        print_message("sync %d, crash %d\n", i / 2 + 1, (int)fault.is_crash);
        set_up(3, 1);
        stop_node(victim);
        lose(SIM_LOSS_FIRST_EMPTIED);
        sim_server_start(server(victim));
        cluster_nodes_until(&cluster, is_victim_damaged, "the loss is found");
        sim_disk_arm(server(victim)->disk, i / 2 + 1, &fault);
        cluster_nodes_until(&cluster, has_fault_struck, "a sync is interrupted");
        if (server(victim)->state != SIM_SERVER_DOWN)
            kill_node(victim, SIM_DEATH_KILL);
        cluster_nodes_start(&cluster);
        expect_restored();
        (void)snprintf(path, sizeof(path), "%s/%020d.log", victim_dir, 0);
        assert_true(
            sim_disk_is_durable(server(victim)->disk, path, 0, stele_log_segment(replica(victim)->log, 0)->bytes));
        tear_down();
    }
}

/* Kafka's checkpoints name a partition without its topic id. */
static void test_new_topic_ignores_checkpoints_of_a_removed_directory(void **unused)
{
    (void)unused;
    const int replicas[] = {1, 2, 0};
    set_up(3, 0);
    const struct stele_delete_records_partition part = {.topic_id = topic_id, .offset = 80};
    const struct stele_request trim = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.timeout_ms = 3000, .partitions = &part, .partition_count = 1}};
    const struct stele_request delete = {.header.api = STELE_API_DELETE_TOPIC,
                                         .body.delete_topic = {.name = "t", .timeout_ms = 3000}};
    assert_ok(cluster_nodes_ask(&cluster, victim, &trim)->body.delete_records.results[0].err);
    lose(SIM_LOSS_DIRECTORY);
    assert_ok(ask(&delete)->body.delete_topic.err);
    begin_topic(replicas, 3, "2");
    acknowledged = 0;
    produce(1);
    kill_node(victim, SIM_DEATH_KILL);
    deleted_segments = 0;
    cluster_nodes_start(&cluster);
    assert_int_equal(deleted_segments, 0);
    expect_restored();
    tear_down();
}

static bool has_damage(struct cluster_nodes *nodes)
{
    return is_led(nodes) && stele_log_damaged_count(replica(victim)->log) > 0;
}

/* Without another copy the lost range is an error for readers, and its offsets are not assigned again. */
static void test_only_replica(void **unused)
{
    static const int64_t ranges[SIM_LOSS_COUNT][2] = {{0, 84},  {0, 84}, {0, 84},  {0, 0},   {0, 14},  {45, 59},
                                                      {75, 84}, {0, 14}, {50, 59}, {80, 84}, {35, 84}, {35, 44}};
    static const enum situation situations[] = {IDLE, NODE_STOPPED, ALL_KILLED_LATER};
    (void)unused;
    for (int i = 0; i < SIM_LOSS_COUNT * 3; i++) {
        const enum sim_file_loss loss = (enum sim_file_loss)(i / 3);
        const enum situation situation = situations[i % 3];
        if (loss == SIM_LOSS_FIRST_SEGMENT && situation == ALL_KILLED_LATER)
            continue; /* it looks like retention: docs/corruption.md */
        print_message("situation %d, loss %d\n", (int)situation, (int)loss);
        set_up(1, 0);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        if (situation == NODE_STOPPED)
            stop_node(victim);
        else if (situation == ALL_KILLED_LATER)
            kill_all(SIM_DEATH_KILL);
        lose(loss);
        cluster_nodes_start(&cluster);
        if (loss == SIM_LOSS_OTHER_FILES) {
            expect_restored();
        } else {
            cluster_nodes_until(&cluster, has_damage, "the loss is found");
            assert_int_equal(stele_log_damage_offset(replica(victim)->log), ranges[loss][0]);
            assert_int_equal(stele_log_damage_end(replica(victim)->log, ranges[loss][0]), ranges[loss][1] + 1);
            produce(1);
        }
        assert_int_equal(stele_log_end_offset(replica(victim)->log), acknowledged);
        tear_down();
    }
}

/* Both replicas stop, the leader last, and the victim returns alone with a hole. */
static void return_with_a_hole(int victim_place)
{
    set_up(2, victim_place);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "unclean.leader.election.enable", victim_place == 1 ? "true" : "false"));
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    stop_node(others[1]);
    stop_node(others[0]);
    lose(SIM_LOSS_MIDDLE_HALVED);
    sim_server_start(server(victim));
    cluster_nodes_run(&cluster, (int64_t)20 * SECOND_US);
}

static void test_only_an_operator_elects_a_follower_with_a_hole(void **unused)
{
    (void)unused;
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request request = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    return_with_a_hole(1);
    assert_true(is_leaderless(&cluster));
    assert_int_equal(partition()->last_leader_id, others[0]);
    assert_ok(ask(&request)->body.elect_leaders.results[0].err);
    assert_int_equal(partition()->leader_id, victim);
    cluster_nodes_start(&cluster);
    expect_restored();
    tear_down();
}

static void test_last_leader_with_a_hole_leads_again(void **unused)
{
    (void)unused;
    return_with_a_hole(0);
    assert_int_equal(partition()->leader_id, victim);
    assert_int_equal(partition()->unclean_epoch, 0);
    cluster_nodes_start(&cluster);
    expect_restored();
    tear_down();
}

/* The trim ends inside a segment, so only a checkpoint records it. The node that acknowledged it does not return. */
static void test_acknowledged_trim_survives_a_power_loss(void **unused)
{
    (void)unused;
    static const int64_t offsets[] = {5, 47, 85};
    for (size_t i = 0; i < STELE_ARRAY_LEN(offsets); i++) {
        set_up(3, 0);
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        const struct stele_delete_records_partition part = {.topic_id = topic_id, .offset = offsets[i]};
        const struct stele_request request = {
            .header.api = STELE_API_DELETE_RECORDS,
            .body.delete_records = {.timeout_ms = 1000, .partitions = &part, .partition_count = 1}};
        if (i == 1) { /* a follower cannot write the checkpoint at first */
            static const char pattern[] = "*log-start-offset-checkpoint*";
            sim_disk_break(server(others[1])->disk, pattern, SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
            assert_int_equal(cluster_nodes_ask(&cluster, victim, &request)->body.delete_records.results[0].err,
                             STELE_REQUEST_TIMED_OUT);
            sim_disk_mend(server(others[1])->disk, pattern);
        }
        assert_ok(cluster_nodes_ask(&cluster, victim, &request)->body.delete_records.results[0].err);
        kill_all(SIM_DEATH_POWER_ADVERSARIAL);
        sim_server_start(server(controller));
        sim_server_start(server(others[1]));
        cluster_nodes_run(&cluster, (int64_t)20 * SECOND_US);
        assert_int_equal(stele_log_start_offset(replica(controller)->log), part.offset);
        assert_int_equal(stele_log_start_offset(replica(others[1])->log), part.offset);
        tear_down();
    }
}

struct loss_in_open {
    int calls_left; /* of the disk, while the replica opens */
    enum sim_file_loss loss;
};

static void lose_in_open(void *arg, int64_t us)
{
    struct loss_in_open *pending = arg;
    const struct stele_list *all = &server(victim)->node->context.partitions;
    (void)us;
    if (!stele_list_is_empty(all) &&
        STELE_CONTAINER_OF(all->next, struct stele_partition, all)->state == STELE_PARTITION_OPENING &&
        --pending->calls_left == 0)
        (void)sim_lose_files(server(victim)->disk, victim_dir, pending->loss, backup);
}

/* A removal goes on while the node opens the log again because of it. */
static void test_files_change_during_an_open(void **unused)
{
    (void)unused;
    static const enum sim_file_loss losses[] = {SIM_LOSS_DIRECTORY, SIM_LOSS_MIDDLE_SEGMENT, SIM_LOSS_FIRST_EMPTIED,
                                                SIM_LOSS_OTHER_FILES, SIM_LOSS_OLDER_COPY};
    struct loss_in_open pending = {.calls_left = 0};
    for (int call = 1; pending.calls_left <= 0; call += 3) {
        set_up(3, 1);
        pending = (struct loss_in_open){.calls_left = call, .loss = losses[(size_t)call % STELE_ARRAY_LEN(losses)]};
        print_message("call %d, loss %d\n", call, (int)pending.loss);
        sim_disk_set_hooks(server(victim)->disk, &(struct sim_disk_hooks){.arg = &pending, .charge = lose_in_open});
        sim_disk_set_rates(server(victim)->disk, &(struct sim_disk_rates){.call_us_min = 1, .call_us_max = 1});
        lose(SIM_LOSS_LAST_SEGMENT);
        cluster_nodes_run(&cluster, 3 * SECOND_US);
        expect_restored();
        sim_disk_heal(server(victim)->disk);
        tear_down();
    }
}

static void restart_only_replica(const char *log_dirs)
{
    assert_ok(stele_settings_set(server(victim)->settings, "log.dirs", log_dirs, "test", NULL));
    server(victim)->mounts++;
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "the node is back");
    cluster_nodes_until(&cluster, is_led, "the replica leads");
}

static void test_clean_stop_outlasts_a_change_of_directories(void **unused)
{
    (void)unused;
    static const char *const steps[] = {"a,b", "a,c,b", "a,b", "a"};
    set_up(1, 0);
    for (size_t i = 0; i < STELE_ARRAY_LEN(steps); i++) {
        stop_node(victim);
        restart_only_replica(steps[i]);
        assert_int_equal(partition()->unclean_epoch, 0);
    }
    expect_restored();
    tear_down();
}

/* Without the node's own record of the replica, only the missing directory tells of the loss. */
static void test_directory_with_a_replica_is_not_retired(void **unused)
{
    (void)unused;
    begin(1, (const int[]){1}, 1, "1");
    victim = others[0];
    assert_string_equal(replica(victim)->path, "b/t-0");
    stop_node(victim);
    sim_shorten_file(server(victim)->disk, "a/" STELE_REPLICA_CHECKPOINT_FILE, -1);
    restart_only_replica("a,c");
    assert_true(partition()->unclean_epoch > 0);
    end();
}

static void test_clean_stop_outlasts_a_start_without_a_quorum(void **unused)
{
    (void)unused;
    set_up(1, 0);
    stop_node(victim);
    cut(victim, controller, true);
    cut(victim, others[1], true);
    sim_server_start(server(victim));
    cluster_nodes_run(&cluster, SECOND_US);
    stop_node(victim);
    cut(victim, controller, false);
    cut(victim, others[1], false);
    restart_only_replica("a");
    assert_int_equal(partition()->unclean_epoch, 0);
    expect_restored();
    tear_down();
}

/* meta.properties is lost well before the first periodic checkpoint of the start that found no manifest. */
static void test_lost_manifest_is_written_at_once(void **unused)
{
    (void)unused;
    set_up(3, 1);
    stop_node(victim);
    sim_shorten_file(server(victim)->disk, "a/" STELE_MANIFEST_FILE, 10);
    sim_shorten_file(server(victim)->disk, "a/" STELE_MANIFEST_COPY_FILE, -1);
    sim_server_start(server(victim));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(server(victim)->state, SIM_SERVER_SERVING);
    sim_server_die(server(victim), SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 1000);
    sim_shorten_file(server(victim)->disk, "a/" STELE_META_PROPERTIES_FILE, 10);
    sim_server_start(server(victim));
    expect_restored();
    tear_down();
}

static bool has_new_leader(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == others[1];
}

/* The leader has deleted every record, so a follower in the ISR restarts its log. It lowers its checkpoints for that.
 */
static void test_files_are_lost_during_a_failed_restart(void **unused)
{
    (void)unused;
    set_up(3, 2);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    const struct stele_delete_records_partition part = {.topic_id = topic_id, .offset = acknowledged};
    const struct stele_request request = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.timeout_ms = 600, .partitions = &part, .partition_count = 1}};
    cut(victim, others[0], true);
    assert_int_equal(cluster_nodes_ask(&cluster, others[0], &request)->body.delete_records.results[0].err,
                     STELE_REQUEST_TIMED_OUT);
    sim_disk_break(server(victim)->disk, "a/t-0/*", 1U << SIM_DISK_OPEN, STELE_NO_MEMORY, 0);
    kill_node(others[0], SIM_DEATH_KILL);
    const struct stele_partition *it = replica(victim);
    for (int i = 0; i < 20000 && !it->points.are_frozen; i++)
        cluster_nodes_run(&cluster, 1000);
    assert_true(it->points.are_frozen && has_new_leader(&cluster) && stele_node_set_has(&partition()->isr, victim));
    assert_int_equal(it->open.expected.high_watermark, 0);
    sim_disk_mend(server(victim)->disk, "a/t-0/*");
    lose(SIM_LOSS_ALL_FILES);
    cut(victim, others[0], false);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    cluster_nodes_until(&cluster, is_whole, "the partition has recovered");
    assert_true(incomplete_reports > 0);
    assert_int_equal(stele_log_end_offset(replica(victim)->log), acknowledged);
    tear_down();
}

static void remove_manifests(void)
{
    sim_shorten_file(server(victim)->disk, "a/" STELE_MANIFEST_FILE, -1);
    sim_shorten_file(server(victim)->disk, "a/" STELE_MANIFEST_COPY_FILE, -1);
}

/* Corrupts the victim's batch at `offset`, and returns the epoch that it had. Both epochs are below 256. */
static int32_t replace_epoch(int64_t offset, int32_t epoch)
{
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    struct sim_disk *disk = server(victim)->disk;
    char path[STELE_PATH_BYTES + 32];
    assert_true(cluster_log_find(disk, victim_dir, &place, offset, &header));
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", victim_dir, (long long)place.segment_base);
    const uint8_t mask = (uint8_t)(header.partition_leader_epoch ^ epoch);
    assert_ok(sim_disk_flip(disk, path, place.at + STELE_BATCH_POS_MAGIC - 1, mask));
    return header.partition_leader_epoch;
}

/* The follower's last batch claims the leader's next epoch, and only the replica checkpoint knows better. */
static void test_an_import_notices_a_raised_epoch(void **unused)
{
    (void)unused;
    set_up(3, 1);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    const int64_t last_base = acknowledged - BATCH_RECORDS;
    kill_node(victim, SIM_DEATH_KILL);
    stop_node(others[0]);
    sim_server_start(server(others[0]));
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    const int32_t epoch = partition()->leader_epoch;
    produce(1);

    const int32_t true_epoch = replace_epoch(last_base, epoch);
    assert_true(true_epoch < epoch);
    remove_manifests();
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(epoch_in_files(victim, last_base), true_epoch);
    tear_down();
}

/* A later batch has the true epoch, so the leader finds nothing to truncate. */
static void test_an_import_notices_a_lowered_epoch(void **unused)
{
    (void)unused;
    set_up(3, 1);
    const int32_t first_epoch = partition()->leader_epoch;
    stop_node(others[0]);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_restored, "the former leader is back");
    const int64_t base = acknowledged;
    produce(1);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    produce(1);
    kill_node(victim, SIM_DEATH_KILL);

    const int32_t true_epoch = replace_epoch(base, first_epoch);
    assert_true(true_epoch > first_epoch);
    remove_manifests();
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(epoch_in_files(victim, base), true_epoch);
    tear_down();
}

/* The backup ends with a batch that was never committed, and that the next leader has replaced. */
static void back_up_an_abandoned_batch(void)
{
    set_up(3, 0);
    cut(victim, others[1], true);
    cut(victim, controller, true);
    assert_ok(put_sized(1, BATCH_RECORDS, VALUE_BYTES));
    kill_node(victim, SIM_DEATH_KILL);
    sim_disk_free(backup);
    backup = sim_disk_copy(server(victim)->disk);
    cut(victim, others[1], false);
    cut(victim, controller, false);
    cluster_nodes_until(&cluster, has_new_leader, "another node leads");
    cluster_nodes_start(&cluster);
    expect_restored();
    assert_int_equal(partition()->unclean_epoch, 0);
}

/* The checkpointed high watermark covers the abandoned batch, so the victim would refuse to truncate it. */
static void test_an_import_notices_an_abandoned_batch(void **unused)
{
    (void)unused;
    for (int restarts = 0; restarts < 2; restarts++) {
        back_up_an_abandoned_batch();
        const int64_t offset = acknowledged - BATCH_RECORDS;
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        stop_node(victim);
        lose(SIM_LOSS_OLDER_COPY);
        remove_manifests();
        if (restarts > 0) { /* before it can refill */
            cut(victim, partition()->leader_id, true);
            sim_server_start(server(victim));
            cluster_nodes_run(&cluster, CHECKPOINT_US);
            assert_true(is_victim_damaged(&cluster));
            stop_node(victim);
            cut(victim, partition()->leader_id, false);
        }
        cluster_nodes_start(&cluster);
        expect_restored();
        assert_int_equal(refused_truncations, 0);
        assert_true(epoch_in_files(victim, offset) > epoch_in_files(victim, offset - 1));
        tear_down();
    }
}

static void kill_all_and_lose_the_extents(void)
{
    set_up(3, 0);
    leave_one_behind();
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    kill_all(SIM_DEATH_KILL);
    remove_manifests();
    sim_shorten_file(server(victim)->disk, "a/" STELE_REPLICA_CHECKPOINT_FILE, 10);
}

/* The boot is the same, so the controller keeps the victim in the ELR unless the victim reports a loss. */
static void test_a_truncation_without_a_manifest_is_a_loss(void **unused)
{
    (void)unused;
    for (int kind = 0; kind < 3; kind++) {
        kill_all_and_lose_the_extents();
        if (kind == 0)
            lose(SIM_LOSS_MIDDLE_SEGMENT);
        else if (kind == 1)
            lose(SIM_LOSS_LAST_HALVED);
        else
            (void)replace_epoch(acknowledged - 2 * (int64_t)BATCH_RECORDS, 100);
        expect_wait_for_controller();
        expect_restored();
        tear_down();
    }
}

static void test_an_intact_log_without_a_manifest_leads(void **unused)
{
    (void)unused;
    kill_all_and_lose_the_extents();
    sim_server_start(server(victim));
    sim_server_start(server(others[1]));
    cluster_nodes_until(&cluster, is_led_by_victim, "the victim leads");
    assert_int_equal(incomplete_reports, 0);
    cluster_nodes_start(&cluster);
    expect_restored();
    tear_down();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_waits_for_the_complete_replica),
        cmocka_unit_test(test_notices_a_hole_after_the_checkpoint),
        cmocka_unit_test(test_recovers_when_all_members_are_back),
        cmocka_unit_test(test_follower_keeps_committed_records),
        cmocka_unit_test(test_follower_serves_no_records_that_an_election_gave_up),
        cmocka_unit_test(test_synced_replica_replaces_an_elr_member),
        cmocka_unit_test(test_unsynced_tail_costs_no_elr_member_its_place),
        cmocka_unit_test(test_deleted_records_stay_deleted),
        cmocka_unit_test(test_only_an_operator_elects_a_follower_with_a_hole),
        cmocka_unit_test(test_last_leader_with_a_hole_leads_again),
        cmocka_unit_test(test_acknowledged_trim_survives_a_power_loss),
        cmocka_unit_test(test_fetches_before_the_loss_are_fenced),
        cmocka_unit_test(test_a_delayed_fetch_makes_no_incomplete_replica_lead),
        cmocka_unit_test(test_older_file_with_truncated_records),
        cmocka_unit_test(test_follower_keeps_an_epoch_that_the_leader_lost),
        cmocka_unit_test(test_diverged_follower_repairs_the_end_of_an_elected_log),
        cmocka_unit_test(test_diverged_follower_keeps_a_compacted_log),
        cmocka_unit_test(test_older_files_overlap_the_segments),
        cmocka_unit_test(test_interrupted_repair_becomes_durable),
        cmocka_unit_test(test_new_topic_ignores_checkpoints_of_a_removed_directory),
        cmocka_unit_test(test_files_change_during_an_open),
        cmocka_unit_test(test_clean_stop_outlasts_a_change_of_directories),
        cmocka_unit_test(test_directory_with_a_replica_is_not_retired),
        cmocka_unit_test(test_clean_stop_outlasts_a_start_without_a_quorum),
        cmocka_unit_test(test_lost_manifest_is_written_at_once),
        cmocka_unit_test(test_files_are_lost_during_a_failed_restart),
        cmocka_unit_test(test_an_import_notices_a_raised_epoch),
        cmocka_unit_test(test_an_import_notices_a_lowered_epoch),
        cmocka_unit_test(test_an_import_notices_an_abandoned_batch),
        cmocka_unit_test(test_a_truncation_without_a_manifest_is_a_loss),
        cmocka_unit_test(test_an_intact_log_without_a_manifest_leads),
        cmocka_unit_test(test_only_replica),
        cmocka_unit_test(test_every_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
