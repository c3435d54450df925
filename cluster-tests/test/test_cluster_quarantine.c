/* A log with a hole never follows: it waits untouched for an intact leader, sets its segments aside, and gives each up
 * only for a synced replacement. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "cluster-tests/test/one_partition.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RECORDS = 5, SEGMENT_RECORDS = 3 * RECORDS, SEGMENTS = 6, END = SEGMENTS * SEGMENT_RECORDS };
enum { CHECKPOINT_US = 6 * SECOND_US };

static int32_t leader, victim;
static char dir[STELE_PATH_BYTES]; /* of the partition, the same on every node */
static int traced[STELE_TRACE_KIND_COUNT];

static struct sim_server *server(int32_t node_id)
{
    return &cluster.nodes[node_id - 1];
}

static char repaired_text[128];

static void count_traces(struct sim_server *from, const struct stele_trace_event *event)
{
    (void)from;
    traced[event->kind]++;
    if (event->kind == STELE_TRACE_REPLICA_REPAIRED)
        (void)stele_trace_text(event, repaired_text, sizeof(repaired_text));
}

static void watch(void)
{
    memset(traced, 0, sizeof(traced));
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        server(id)->traced = count_traces;
    leader = others[0];
    victim = others[1];
}

static void set_up_unrecorded(size_t replica_count)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(1, "log.dirs", "a");
    cluster_nodes_set(&cluster, "log.segment.bytes", "2000");
    begin_topic(replicas, replica_count, replica_count > 2 ? "2" : "1");
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    watch();
    (void)snprintf(dir, sizeof(dir), "%s", replica(leader)->path);
    for (int i = 0; i < END / RECORDS; i++)
        assert_ok(put_sized(-1, RECORDS, 100));
    assert_int_equal(stele_log_segment_count(replica(leader)->log), SEGMENTS);
}

static void set_up(size_t replica_count)
{
    set_up_unrecorded(replica_count);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
}

static struct stele_fetch_result fetch(int32_t node_id, int64_t offset, int64_t doubted_offset)
{
    struct stele_fetch_partition line = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                         .fetch_offset = offset, .max_bytes = 100};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_bytes = 100, .partitions = &line,
                                                         .partition_count = 1, .rack = "here"}};
    line.doubted_offset = doubted_offset;
    return cluster_nodes_ask(&cluster, node_id, &request)->body.fetch.results[0];
}

static void rot_unnoticed(int32_t node_id, int segment)
{
    char path[STELE_PATH_BYTES + 32];
    (void)snprintf(path, sizeof(path), "%s/%020d.log", dir, segment * SEGMENT_RECORDS);
    assert_ok(sim_disk_flip(server(node_id)->disk, path, 100, 0x10));
    sim_disk_evict(server(node_id)->disk);
}

/* A consumer reports the first batch of the segment. */
static void rot(int32_t node_id, int segment)
{
    rot_unnoticed(node_id, segment);
    (void)fetch(node_id, (int64_t)segment * SEGMENT_RECORDS, (int64_t)segment * SEGMENT_RECORDS);
}

static void note_aside(void *arg, const char *name)
{
    struct stele_aside_name parts;
    if (stele_aside_name_parse(name, &parts) && !parts.is_kept)
        *(unsigned *)arg |= 1U << (parts.base_offset / SEGMENT_RECORDS);
}

/* A bit for each segment that is set aside. */
static unsigned aside_of(int32_t node_id)
{
    unsigned segments = 0;
    sim_disk_peek_names(server(node_id)->disk, dir, note_aside, &segments);
    return segments;
}

static void count_kept(void *arg, const char *name)
{
    *(int *)arg += strstr(name, ".kept") != NULL;
}

static int kept_of(int32_t node_id)
{
    int count = 0;
    sim_disk_peek_names(server(node_id)->disk, dir, count_kept, &count);
    return count;
}

static bool has_set_aside(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) != NULL && replica(victim)->state == STELE_PARTITION_OPEN && aside_of(victim) != 0;
}

static bool is_healed(struct cluster_nodes *nodes)
{
    bool is_so = is_whole(nodes);
    for (int32_t i = 0; is_so && i < partition()->replicas.count; i++) {
        const int32_t id = partition()->replicas.ids[i];
        is_so =
            replica(id) != NULL && replica(id)->state == STELE_PARTITION_OPEN && !replica(id)->quarantine.is_damaged;
    }
    return is_so;
}

static void expect_healed(int64_t start_offset)
{
    cluster_nodes_until(&cluster, is_healed, "every replica is intact and in the ISR");
    for (int32_t i = 0; i < partition()->replicas.count; i++) {
        const int32_t id = partition()->replicas.ids[i];
        assert_int_equal(aside_of(id) + (unsigned)kept_of(id), 0);
        for (int64_t offset = start_offset; offset < END; offset += RECORDS) {
            struct cluster_log_place place = {.is_known = false};
            struct stele_batch_header header;
            assert_true(cluster_log_find(server(id)->disk, dir, &place, offset, &header));
            assert_int_equal(header.base_offset, offset);
        }
    }
    assert_ok(put(-1, 1));
}

static void restart(int32_t node_id, enum sim_death death)
{
    kill_node(node_id, death);
    cluster_nodes_start(&cluster);
}

static void kill_leader_and_force_election(void)
{
    kill_node(leader, SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_leaderless, "nobody leads");
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request request = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    assert_ok(ask(&request)->body.elect_leaders.results[0].err);
}

static void unlink_file(int32_t node_id, const char *in, const char *name)
{
    struct stele_vfs *vfs = sim_disk_vfs(server(node_id)->disk);
    char path[STELE_PATH_BYTES];
    assert_ok(stele_path_join(path, in, name));
    assert_ok(vfs->ops->unlink(vfs, path));
}

static void lose_manifest(int32_t node_id)
{
    unlink_file(node_id, "a", STELE_MANIFEST_FILE);
    unlink_file(node_id, "a", STELE_MANIFEST_COPY_FILE);
}

/* All but the replica checkpoint. */
static void lose_checkpoints(int32_t node_id)
{
    lose_manifest(node_id);
    unlink_file(node_id, "a", "replication-offset-checkpoint");
    unlink_file(node_id, "a", "recovery-point-offset-checkpoint");
}

static void throttle(const char *rate)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "follower.replication.throttled.replicas", "*"));
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "follower.replication.throttled.rate", rate));
}

static void test_refetches_from_the_damage_on(void **unused)
{
    (void)unused;
    for (int is_leader = 0; is_leader <= 1; is_leader++) {
        set_up(3);
        victim = is_leader ? leader : victim;
        const int64_t bytes = stele_log_segment(replica(victim)->log, 0)->bytes;
        rot(victim, 4);
        cluster_nodes_run(&cluster, SECOND_US);
        assert_int_not_equal(partition()->leader_id, victim);
        expect_healed(0);
        assert_int_equal(metric(victim, "stele_repaired_ranges_total"), 1);
        assert_int_equal(metric(victim, "stele_repaired_bytes_total"), 2 * bytes);
        end();
    }
}

static bool is_victim_out(struct cluster_nodes *nodes)
{
    return is_led(nodes) && !stele_node_set_has(&partition()->isr, victim);
}

static void trim(int64_t offset)
{
    const struct stele_delete_records_partition part = {
        .topic_id = topic_id, .current_leader_epoch = -1, .offset = offset};
    const struct stele_request request = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.partitions = &part, .partition_count = 1, .timeout_ms = 8000}};
    assert_ok(cluster_nodes_ask(&cluster, leader, &request)->body.delete_records.results[0].err);
}

/* The last batch is committed and above the recovery point. Without the replica checkpoint, only the leader can tell
 * that its epoch is corrupt. */
static void test_corrupt_last_epoch(void **unused)
{
    (void)unused;
    for (int is_recorded = 0; is_recorded <= 1; is_recorded++) {
        struct cluster_log_place place = {.is_known = false};
        struct stele_batch_header header;
        char path[STELE_PATH_BYTES + 32];
        set_up_unrecorded(3);
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", "1"));
        assert_ok(put(-1, 1));
        assert_ok(put(-1, 1));
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        kill_node(victim, SIM_DEATH_KILL);
        assert_true(cluster_log_find(server(victim)->disk, dir, &place, END + 1, &header));
        (void)snprintf(path, sizeof(path), "%s/%020lld.log", dir, (long long)place.segment_base);
        assert_ok(sim_disk_flip(server(victim)->disk, path, place.at + STELE_BATCH_POS_MAGIC - 1, 4));
        if (!is_recorded) {
            unlink_file(victim, "a", STELE_REPLICA_CHECKPOINT_FILE);
            lose_manifest(victim);
        }
        cluster_nodes_start(&cluster);
        assert_ok(put(-1, 1));
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        expect_healed(0);
        assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(replica(victim)->log), END + 1),
                         header.partition_leader_epoch);
        assert_int_equal(traced[STELE_TRACE_REPLICA_REPAIRED], 1);
        end();
    }
}

static void test_nothing_moves_without_an_intact_replica(void **unused)
{
    (void)unused;
    set_up(2);
    cut(leader, victim, true);
    rot(victim, 3);
    cluster_nodes_until(&cluster, is_victim_out, "the follower is out");
    rot(leader, 1);
    cut(leader, victim, false);
    for (int life = 0; life < 2; life++) {
        assert_ok(put(1, 1));
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        assert_int_equal(traced[STELE_TRACE_REPLICA_SET_ASIDE], 0);
        assert_int_equal(traced[STELE_TRACE_REPLICA_UNREPAIRED], life + 1);
        assert_int_equal(stele_log_end_offset(replica(victim)->log), END);
        assert_int_equal(metric(victim, "stele_damaged_partitions"), 1);
        assert_int_equal(fetch(leader, SEGMENT_RECORDS, -1).damaged_end_offset, SEGMENT_RECORDS + RECORDS);
        assert_true(fetch(leader, SEGMENT_RECORDS + RECORDS, -1).records_bytes > 0);
        kill_node(victim, SIM_DEATH_KILL);
        restart(leader, SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, is_led, "the last leader serves again");
        cluster_nodes_run(&cluster, SECOND_US);
        assert_int_equal(partition()->leader_id, leader);
    }
    trim(SEGMENT_RECORDS + RECORDS);
    expect_healed(SEGMENT_RECORDS + RECORDS);
    end();
}

/* The refetch meets damage that the leader did not know of, and no third replica exists. */
static void test_keeps_what_the_leader_cannot_replace(void **unused)
{
    (void)unused;
    set_up(2);
    rot_unnoticed(leader, 3);
    rot(victim, 1);
    for (int life = 0; life < 2; life++) {
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        assert_int_equal(stele_log_end_offset(replica(victim)->log), 3 * SEGMENT_RECORDS);
        assert_int_equal(aside_of(victim), 1 << 3 | 1 << 4 | 1 << 5);
        assert_int_equal(metric(victim, "stele_damaged_partitions"), 1);
        restart(victim, SIM_DEATH_POWER_ADVERSARIAL);
    }
    end();
}

static void test_releases_only_what_is_synced(void **unused)
{
    (void)unused;
    set_up(3);
    throttle("1000");
    rot(victim, 1);
    cluster_nodes_until(&cluster, has_set_aside, "it has set segments aside");
    for (int i = 0; aside_of(victim) != 0; i++) {
        const struct stele_log *log = replica(victim)->log;
        assert_true(i < 100000);
        for (int segment = 1; segment < SEGMENTS; segment++)
            assert_true((aside_of(victim) >> segment & 1) != 0 ||
                        stele_log_recovery_point(log) >= (int64_t)(segment + 1) * SEGMENT_RECORDS);
        cluster_nodes_run(&cluster, 2000);
    }
    assert_true(metric(victim, "stele_throttle_held_fetches_total") > 0);
    expect_healed(0);
    end();
}

/* While a set-aside segment exists, a start believes no checkpoint and would not notice a loss. */
static void test_stays_out_until_all_is_released(void **unused)
{
    (void)unused;
    set_up(3);
    sim_disk_break(server(victim)->disk, "*.aside-*", SIM_DISK_BIT(SIM_DISK_UNLINK), STELE_IO, 0);
    rot(victim, 1);
    cluster_nodes_run(&cluster, 3 * SECOND_US);
    assert_int_equal(stele_log_end_offset(replica(victim)->log), END);
    assert_true(is_victim_out(&cluster));
    sim_disk_mend(server(victim)->disk, "*.aside-*");
    expect_healed(0);
    end();
}

static void test_leader_dies_during_the_refetch(void **unused)
{
    (void)unused;
    set_up(3);
    throttle("100");
    rot(victim, 1);
    cluster_nodes_until(&cluster, has_set_aside, "it has set segments aside");
    restart(leader, SIM_DEATH_POWER_ADVERSARIAL);
    cluster_nodes_until(&cluster, is_led, "somebody leads");
    assert_int_not_equal(aside_of(victim), 0);
    throttle(NULL);
    expect_healed(0);
    end();
}

static void test_forced_leader_keeps_its_old_segments(void **unused)
{
    (void)unused;
    set_up(2);
    rot_unnoticed(leader, 3);
    rot(victim, 1);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    kill_leader_and_force_election();
    cluster_nodes_run(&cluster, SECOND_US);
    for (int i = 0; i < END / RECORDS; i++)
        assert_ok(put_sized(-1, RECORDS, 100));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "1"));
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    assert_int_equal(kept_of(victim), 3);
    assert_int_equal(metric(victim, "stele_damaged_partitions"), 0);
    end();
}

/* A leader that has not heard of the ISR change still counts what the replica acknowledged before its restart. */
static void test_waits_until_the_leader_stops_counting_it(void **unused)
{
    (void)unused;
    set_up(3);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "1"));
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    cut(leader, controller, true);
    kill_node(victim, SIM_DEATH_KILL);
    rot_unnoticed(victim, SEGMENTS - 1);
    sim_server_start(server(victim));
    for (int i = 0; traced[STELE_TRACE_REPLICA_SET_ASIDE] == 0; i++) {
        assert_true(i < 30000);
        cluster_nodes_run(&cluster, 1000);
    }
    assert_false(stele_node_set_has(&replica(replica(victim)->replica.state.leader_id)->replica.leader.isr, victim));
    cut(leader, controller, false);
    expect_healed(0);
    end();
}

/* Above the checkpoints, recovery believes a raised epoch and truncates the log after that batch. */
static void test_raised_epoch_at_the_end_is_truncated(void **unused)
{
    char path[STELE_PATH_BYTES + 32];
    (void)unused;
    set_up_unrecorded(3);
    restart(leader, SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_whole, "all are in the ISR");
    assert_int_equal(partition()->leader_epoch, 1);
    assert_ok(put_sized(-1, RECORDS, 100));
    kill_node(leader, SIM_DEATH_KILL);
    (void)snprintf(path, sizeof(path), "%s/%020d.log", dir, END - SEGMENT_RECORDS);
    assert_ok(sim_disk_flip(server(leader)->disk, path, STELE_BATCH_POS_MAGIC - 1, 1));
    unlink_file(leader, "a", STELE_REPLICA_CHECKPOINT_FILE);
    lose_checkpoints(leader);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    expect_healed(0);
    assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(replica(leader)->log), END - SEGMENT_RECORDS), 0);
    assert_int_equal(traced[STELE_TRACE_REPLICA_SET_ASIDE], 0);
    end();
}

/* It has refetched everything, and is elected before it has deleted its old segments. */
static void elect_after_the_refetch(bool restarts)
{
    set_up(2);
    sim_disk_break(server(victim)->disk, "*.aside-*", SIM_DISK_BIT(SIM_DISK_UNLINK), STELE_IO, 0);
    rot(victim, 1);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    assert_int_equal(stele_log_end_offset(replica(victim)->log), END);
    if (restarts) {
        cut(leader, victim, true);
        restart(victim, SIM_DEATH_KILL);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
    }
    kill_leader_and_force_election();
    if (restarts)
        cut(leader, victim, false);
    sim_disk_heal(server(victim)->disk);
    cluster_nodes_start(&cluster);
    expect_healed(0);
    assert_int_equal(traced[STELE_TRACE_REPLICA_UNREPAIRED], 0);
    end();
}

static void test_leader_that_has_refetched_keeps_nothing(void **unused)
{
    (void)unused;
    char source[32];
    elect_after_the_refetch(false);
    (void)snprintf(source, sizeof(source), "fetched from node %d", (int)leader);
    assert_non_null(strstr(repaired_text, source));
    elect_after_the_refetch(true);
    assert_non_null(strstr(repaired_text, "fetched from an earlier leader"));
}

/* Both replicas lose the end of the log, and only the set-aside segments still have it. */
static void test_shorter_leader_replaces_nothing(void **unused)
{
    (void)unused;
    for (int restarts = 0; restarts <= 1; restarts++) {
        set_up(2);
        throttle("100");
        rot(victim, 1);
        cluster_nodes_until(&cluster, has_set_aside, "it has set segments aside");
        if (restarts)
            restart(victim, SIM_DEATH_KILL);
        kill_node(leader, SIM_DEATH_KILL);
        unlink_file(leader, dir, "00000000000000000075.log");
        unlink_file(leader, "a", STELE_REPLICA_CHECKPOINT_FILE);
        lose_checkpoints(leader);
        cluster_nodes_start(&cluster);
        throttle(NULL);
        cluster_nodes_until(&cluster, is_healed, "both are in the ISR");
        assert_int_equal(stele_log_end_offset(replica(leader)->log), END - SEGMENT_RECORDS);
        assert_true(kept_of(victim) > 0);
        assert_int_equal(traced[STELE_TRACE_REPLICA_UNREPAIRED], 1);
        end();
    }
}

/* The leader has lost the end of its log before the set-aside, in an unclean election, or unnoticed and then
 * appended other records at those offsets. */
static void test_leader_of_another_history_replaces_nothing(void **unused)
{
    (void)unused;
    for (int appended = 0; appended <= SEGMENT_RECORDS; appended += SEGMENT_RECORDS) {
        set_up(2);
        cut(leader, victim, true);
        rot(victim, 1);
        cluster_nodes_until(&cluster, is_victim_out, "the follower is out");
        kill_node(leader, SIM_DEATH_KILL);
        unlink_file(leader, dir, "00000000000000000075.log");
        if (appended > 0)
            unlink_file(leader, "a", STELE_REPLICA_CHECKPOINT_FILE);
        lose_checkpoints(leader);
        cluster_nodes_start(&cluster);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        if (appended == 0)
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "unclean.leader.election.enable", "true"));
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        for (int i = 0; i < appended / RECORDS; i++)
            assert_ok(put_sized(1, RECORDS, 100));
        assert_int_equal(stele_log_end_offset(replica(leader)->log), END - SEGMENT_RECORDS + appended);
        cut(leader, victim, false);
        cluster_nodes_until(&cluster, is_healed, "both are in the ISR");
        assert_true(kept_of(victim) > 0);
        end();
    }
}

static void test_crash_at_every_step(void **unused)
{
    (void)unused;
    bool has_struck = true;
    for (int64_t at = 1; has_struck; at += stele_test_stride(7)) {
        const struct sim_disk_fault fault = {.err = STELE_IO, .is_crash = true};
        set_up(3);
        rot(victim, 4);
        sim_disk_arm(server(victim)->disk, at, &fault);
        cluster_nodes_run(&cluster, SECOND_US / 2);
        has_struck = sim_disk_has_struck(server(victim)->disk);
        sim_disk_heal(server(victim)->disk);
        if (server(victim)->state != SIM_SERVER_DOWN)
            kill_node(victim, at % 2 == 0 ? SIM_DEATH_KILL : SIM_DEATH_POWER_ADVERSARIAL);
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_healed, "it is back");
        (void)fetch(victim, 4 * SEGMENT_RECORDS, 4 * SEGMENT_RECORDS); /* the crash may have come before it knew */
        cluster_nodes_run(&cluster, SECOND_US / 10);
        expect_healed(0);
        assert_int_equal(partition()->unclean_epoch, 0);
        end();
    }
}

/* Directories. */

static void test_killed_while_created_is_not_lost(void **unused)
{
    (void)unused;
    set_up(3);
    sim_disk_break(server(victim)->disk, "*u-0/*.log", SIM_DISK_BIT(SIM_DISK_OPEN), STELE_NO_SPACE, 0);
    const struct stele_assigned_partition assigned = {
        .partition = 0, .replicas = (const int32_t[]){leader, victim, controller}, .replica_count = 3};
    const struct stele_request request = {.header.api = STELE_API_CREATE_TOPIC,
                                          .body.create_topic = {.name = "u",
                                                                .partition_count = 1,
                                                                .replication_factor = -1,
                                                                .assignments = &assigned,
                                                                .assignment_count = 1,
                                                                .timeout_ms = 3000}};
    assert_ok(ask(&request)->body.create_topic.err);
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(metric(victim, "stele_partitions_opening"), 1);
    kill_node(victim, SIM_DEATH_KILL);
    sim_disk_mend(server(victim)->disk, "*u-0/*.log");
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_healed, "all are in sync");
    assert_int_equal(traced[STELE_TRACE_REPLICA_INCOMPLETE], 0);
    end();
}

static void remove_id_at_recovery(struct sim_server *from, const struct stele_trace_event *event)
{
    if (event->kind == STELE_TRACE_LOG_RECOVERED && strcmp(event->subject, "t-0") == 0 && traced[event->kind]++ == 0)
        unlink_file(leader, dir, STELE_PARTITION_METADATA_FILE);
    (void)from;
}

static void expect_id(void)
{
    struct stele_uuid found;
    assert_ok(stele_partition_metadata_read(sim_disk_vfs(server(leader)->disk), &cluster.process.mem, dir, &found));
    assert_true(stele_uuid_equal(&found, &topic_id));
}

static void test_id_lost_after_the_listing_is_restored(void **unused)
{
    (void)unused;
    set_up(1);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "1"));
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    server(leader)->traced = remove_id_at_recovery;
    restart(leader, SIM_DEATH_KILL);
    expect_healed(0);
    assert_true(traced[STELE_TRACE_LOG_RECOVERED] > 0);
    expect_id();
    end();
}

static void test_id_lost_under_an_open_log_is_restored(void **unused)
{
    (void)unused;
    set_up(3);
    unlink_file(leader, dir, STELE_PARTITION_METADATA_FILE);
    cluster_nodes_run(&cluster, 2 * SECOND_US);
    expect_id();
    assert_int_equal(partition()->leader_id, leader);
    end();
}

/* Leaves a valid file whose id has one other character. */
static void corrupt_id(int32_t node_id)
{
    struct stele_uuid other = topic_id;
    other.bytes[9] ^= 4;
    assert_ok(stele_partition_metadata_write(sim_disk_vfs(server(node_id)->disk), dir, &other, true));
}

static void test_id_corrupted_under_an_open_log_is_restored(void **unused)
{
    (void)unused;
    set_up(3);
    corrupt_id(leader);
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    expect_id();
    assert_ok(stele_vfs_replace(sim_disk_vfs(server(leader)->disk), dir, STELE_PARTITION_METADATA_FILE, "vers", 4));
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    expect_id();
    assert_int_equal(partition()->leader_id, leader);
    end();
}

static void write_id_of_another_topic(int32_t node_id)
{
    const struct stele_uuid other = {{1, 2, 3, 4, 5, 6, 7, 8}};
    assert_ok(stele_partition_metadata_write(sim_disk_vfs(server(node_id)->disk), dir, &other, true));
}

/* Otherwise the next start would take the replica for that other topic's. */
static void test_id_of_another_topic_under_an_open_log_is_replaced(void **unused)
{
    (void)unused;
    for (size_t replicas = 1; replicas <= 3; replicas += 2) {
        set_up(replicas);
        write_id_of_another_topic(leader);
        cluster_nodes_run(&cluster, 30 * SECOND_US);
        expect_id();
        expect_healed(0);
        end();
    }
}

static void test_slow_read_of_the_id_delays_no_produce(void **unused)
{
    (void)unused;
    set_up(3);
    corrupt_id(leader);
    sim_disk_break(server(leader)->disk, "*/t-0/partition.metadata", SIM_DISK_BIT(SIM_DISK_READ), STELE_OK,
                   2 * SECOND_US);
    for (int i = 0; i < 40; i++) {
        const int64_t began_us = cluster.world.now_us;
        assert_ok(put(1, 1));
        assert_true(cluster.world.now_us - began_us < SECOND_US);
        cluster_nodes_run(&cluster, SECOND_US / 2);
    }
    sim_disk_mend(server(leader)->disk, "*/t-0/partition.metadata");
    expect_id();
    end();
}

static void lose_records_of_the_id(int32_t node_id)
{
    kill_node(node_id, SIM_DEATH_KILL);
    corrupt_id(node_id);
    assert_ok(stele_manifest_remove(sim_disk_vfs(server(node_id)->disk), "a"));
    unlink_file(node_id, "a", STELE_REPLICA_CHECKPOINT_FILE);
}

static void test_corrupt_id_without_a_manifest_is_recognised(void **unused)
{
    (void)unused;
    set_up(3);
    lose_records_of_the_id(leader);
    cluster_nodes_start(&cluster);
    expect_healed(0);
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    expect_id();
    end();
}

static void set_up_empty(void)
{
    begin_nodes(1, "log.dirs", "a");
    begin_topic((const int[]){1, 2, 0}, 3, "2");
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    watch();
}

static void test_crash_does_not_sync_recorded_names_again(void **unused)
{
    (void)unused;
    set_up_empty();
    kill_node(victim, SIM_DEATH_KILL);
    sim_disk_break(server(victim)->disk, "a/t-0*", SIM_DISK_BIT(SIM_DISK_SYNC) | SIM_DISK_BIT(SIM_DISK_SYNC_DIR),
                   STELE_IO, 0);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, 2 * CHECKPOINT_US);
    assert_true(is_whole(&cluster));
    assert_int_equal(traced[STELE_TRACE_LOG_FAILED], 0);
    sim_disk_heal(server(victim)->disk);
    end();
}

/* The replica is recorded, but its partition.metadata cannot be written again. */
static void test_manifest_does_not_vouch_for_unsynced_names(void **unused)
{
    struct stele_manifest manifest = {.mem = &cluster.process.mem};
    struct stele_manifest_files files;
    (void)unused;
    set_up_empty();
    kill_node(victim, SIM_DEATH_KILL);
    unlink_file(victim, "a/t-0", STELE_PARTITION_METADATA_FILE);
    sim_disk_break(server(victim)->disk, "a/t-0/" STELE_PARTITION_METADATA_FILE ".tmp", 0, STELE_NO_SPACE, 0);
    cluster_nodes_start(&cluster);
    cluster_nodes_run(&cluster, 2 * CHECKPOINT_US);
    kill_node(victim, SIM_DEATH_KILL);
    assert_ok(stele_manifest_read(&manifest, sim_disk_vfs(server(victim)->disk), "a", &files));
    const int64_t high_watermark = stele_manifest_find(&manifest, "t", 0)->high_watermark;
    stele_manifest_clear(&manifest);
    assert_int_equal(high_watermark, -1);
    sim_disk_heal(server(victim)->disk);
    cluster_nodes_start(&cluster);
    end();
}

static void test_last_copy_without_an_id_is_kept(void **unused)
{
    (void)unused;
    set_up_unrecorded(1);
    kill_node(leader, SIM_DEATH_KILL);
    unlink_file(leader, dir, STELE_PARTITION_METADATA_FILE);
    cluster_nodes_start(&cluster);
    expect_healed(0);
    expect_id();
    end();
}

static void count_stray(void *arg, const char *name)
{
    *(int *)arg += strstr(name, "-stray") != NULL;
}

static int strays_of(int32_t node_id)
{
    int count = 0;
    sim_disk_peek_names(server(node_id)->disk, "a", count_stray, &count);
    return count;
}

/* Each round needs another name for the stray directory. */
static void test_id_of_another_topic_beside_damage_needs_no_operator(void **unused)
{
    enum { CORRUPT_BATCH, LOST_SEGMENT, RESTART, SECOND_RESTART, ROUNDS };
    (void)unused;
    set_up(3);
    for (int round = 0; round < ROUNDS; round++) {
        if (round >= RESTART)
            kill_node(victim, SIM_DEATH_KILL);
        write_id_of_another_topic(victim);
        if (round == CORRUPT_BATCH)
            rot(victim, 2);
        else if (round == LOST_SEGMENT)
            unlink_file(victim, dir, "00000000000000000000.log");
        else
            cluster_nodes_start(&cluster);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        expect_healed(0);
        assert_int_equal(strays_of(victim), round + 1);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
    }
    end();
}

/* A full disk delays the rename. After any other error, the replica is offline until a restart. */
static void test_failed_rename_to_stray_changes_nothing(void **unused)
{
    (void)unused;
    for (int is_full = 0; is_full <= 1; is_full++) {
        set_up(3);
        struct sim_disk *disk = server(victim)->disk;
        sim_disk_break(disk, dir, SIM_DISK_BIT(SIM_DISK_RENAME), is_full ? STELE_NO_SPACE : STELE_IO, 0);
        write_id_of_another_topic(victim);
        rot(victim, 2);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        assert_true(is_victim_out(&cluster));
        assert_null(replica(victim));
        assert_int_equal(strays_of(victim), 0);
        assert_int_equal(aside_of(victim), 0);
        sim_disk_mend(disk, dir);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        assert_int_equal(is_victim_out(&cluster), !is_full);
        if (!is_full)
            restart(victim, SIM_DEATH_KILL);
        expect_healed(0);
        assert_int_equal(strays_of(victim), 1);
        end();
    }
}

static void test_last_copy_with_the_id_of_another_topic_stays_in_place(void **unused)
{
    (void)unused;
    for (size_t replicas = 1; replicas <= 2; replicas++) {
        set_up(replicas);
        if (replicas > 1) {
            kill_node(victim, SIM_DEATH_KILL);
            cluster_nodes_run(&cluster, CHECKPOINT_US);
        }
        write_id_of_another_topic(leader);
        unlink_file(leader, dir, "00000000000000000000.log");
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        assert_true(is_leaderless(&cluster));
        assert_int_equal(strays_of(leader), 0);
        cluster_nodes_start(&cluster);
        end();
    }
}

static void recreate_topic(void)
{
    const int32_t ids[] = {1, 2, 3};
    struct stele_assigned_partition assigned = {.replicas = ids, .replica_count = 3};
    const struct stele_request remove = {.header.api = STELE_API_DELETE_TOPIC,
                                         .body.delete_topic = {.name = "t", .timeout_ms = 10000}};
    const struct stele_request create = {.header.api = STELE_API_CREATE_TOPIC,
                                         .body.create_topic = {.name = "t",
                                                               .partition_count = 1,
                                                               .replication_factor = -1,
                                                               .timeout_ms = 10000,
                                                               .assignments = &assigned,
                                                               .assignment_count = 1}};
    assert_ok(ask(&remove)->body.delete_topic.err);
    topic_id = ask(&create)->body.create_topic.topic_id;
}

static void test_corrupt_id_of_a_topic_that_was_recreated_twice(void **unused)
{
    (void)unused;
    set_up(3);
    lose_records_of_the_id(victim);
    cluster_nodes_run(&cluster, SECOND_US);
    recreate_topic();
    recreate_topic();
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_healed, "every replica is in the ISR");
    assert_int_equal(stele_log_end_offset(replica(victim)->log), 0);
    end();
}

static void test_directory_of_an_unknown_topic_makes_room(void **unused)
{
    (void)unused;
    set_up(3);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "1"));
    cluster_nodes_run(&cluster, 70 * SECOND_US); /* until the recovery point is checkpointed */
    kill_node(victim, SIM_DEATH_KILL);
    unlink_file(victim, dir, STELE_PARTITION_METADATA_FILE);
    cluster_nodes_run(&cluster, SECOND_US);
    recreate_topic();
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_healed, "every replica is in the ISR");
    assert_int_equal(stele_log_end_offset(replica(victim)->log), 0);
    restart(victim, SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_healed, "every replica is in the ISR");
    assert_int_equal(strays_of(victim), 1);
    end();
}

/* Stops the node and leaves t-0 without an id in both of its log directories. The one in `a` has the records. */
static void leave_two_without_an_id(int32_t node_id)
{
    cluster_nodes_set(&cluster, "log.dirs", "a,b");
    restart(node_id, SIM_DEATH_KILL);
    expect_healed(0);
    kill_node(node_id, SIM_DEATH_KILL);
    unlink_file(node_id, dir, STELE_PARTITION_METADATA_FILE);
    struct stele_vfs *vfs = sim_disk_vfs(server(node_id)->disk);
    assert_ok(vfs->ops->mkdir(vfs, "b/t-0"));
}

static void test_two_directories_without_an_id_make_room(void **unused)
{
    int stray_count = 0;
    (void)unused;
    set_up(3);
    leave_two_without_an_id(victim);
    cluster_nodes_start(&cluster);
    expect_healed(END);
    assert_int_equal(stele_log_start_offset(replica(victim)->log), 0);
    sim_disk_peek_names(server(victim)->disk, "a", count_stray, &stray_count);
    sim_disk_peek_names(server(victim)->disk, "b", count_stray, &stray_count);
    assert_int_equal(stray_count, 2);
    end();
}

static void start_with_offline_replica(int32_t node_id)
{
    sim_server_start(server(node_id));
    cluster_nodes_run(&cluster, 2 * CHECKPOINT_US);
    assert_non_null(cluster_nodes_control(&cluster, node_id));
    assert_null(replica(node_id));
    assert_int_equal(traced[STELE_TRACE_LOG_FAILED], 1);
    assert_false(stele_node_set_has(&partition()->isr, node_id));
}

static void count_markers(void *arg, const char *name)
{
    *(int *)arg += strcmp(name, STELE_CLEAN_SHUTDOWN_FILE) == 0;
}

static void test_duplicate_is_offline_until_one_is_moved_away(void **unused)
{
    int marker_count = 0;
    (void)unused;
    set_up(3);
    cluster_nodes_set(&cluster, "log.dirs", "a,b");
    restart(victim, SIM_DEATH_KILL);
    expect_healed(0);
    kill_node(victim, SIM_DEATH_KILL);
    struct stele_vfs *vfs = sim_disk_vfs(server(victim)->disk);
    assert_ok(vfs->ops->mkdir(vfs, "b/t-0"));
    assert_ok(stele_partition_metadata_write(vfs, "b/t-0", &topic_id, true));
    start_with_offline_replica(victim);
    assert_int_equal(traced[STELE_TRACE_PARTITION_DUPLICATE], 1);
    assert_ok(put(-1, 1));
    sim_server_stop(server(victim));
    cluster_nodes_run(&cluster, 60 * SECOND_US);
    assert_null(cluster_nodes_control(&cluster, victim));
    sim_disk_peek_names(server(victim)->disk, "b", count_markers, &marker_count);
    assert_int_equal(marker_count, 0);
    vfs = sim_disk_vfs(server(victim)->disk);
    assert_ok(vfs->ops->rename(vfs, "b/t-0", "away"));
    cluster_nodes_start(&cluster);
    expect_healed(0);
    assert_int_equal(traced[STELE_TRACE_REPLICA_INCOMPLETE], 0);
    end();
}

static void test_unreadable_id_without_a_manifest_is_offline(void **unused)
{
    (void)unused;
    set_up(1);
    kill_node(leader, SIM_DEATH_KILL);
    assert_ok(stele_manifest_remove(sim_disk_vfs(server(leader)->disk), "a"));
    sim_disk_break(server(leader)->disk, "a/t-0/" STELE_PARTITION_METADATA_FILE, 0, STELE_IO, 0);
    start_with_offline_replica(leader);
    sim_disk_heal(server(leader)->disk);
    restart(leader, SIM_DEATH_KILL);
    expect_healed(0);
    end();
}

static void test_operator_chooses_between_two_last_copies(void **unused)
{
    (void)unused;
    set_up(1);
    leave_two_without_an_id(leader);
    start_with_offline_replica(leader);
    kill_node(leader, SIM_DEATH_KILL);
    struct stele_vfs *vfs = sim_disk_vfs(server(leader)->disk);
    assert_ok(vfs->ops->rename(vfs, "b/t-0", "away"));
    cluster_nodes_start(&cluster);
    expect_healed(0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refetches_from_the_damage_on),
        cmocka_unit_test(test_corrupt_last_epoch),
        cmocka_unit_test(test_nothing_moves_without_an_intact_replica),
        cmocka_unit_test(test_keeps_what_the_leader_cannot_replace),
        cmocka_unit_test(test_releases_only_what_is_synced),
        cmocka_unit_test(test_stays_out_until_all_is_released),
        cmocka_unit_test(test_leader_dies_during_the_refetch),
        cmocka_unit_test(test_forced_leader_keeps_its_old_segments),
        cmocka_unit_test(test_waits_until_the_leader_stops_counting_it),
        cmocka_unit_test(test_raised_epoch_at_the_end_is_truncated),
        cmocka_unit_test(test_leader_that_has_refetched_keeps_nothing),
        cmocka_unit_test(test_shorter_leader_replaces_nothing),
        cmocka_unit_test(test_leader_of_another_history_replaces_nothing),
        cmocka_unit_test(test_killed_while_created_is_not_lost),
        cmocka_unit_test(test_id_lost_after_the_listing_is_restored),
        cmocka_unit_test(test_id_lost_under_an_open_log_is_restored),
        cmocka_unit_test(test_crash_does_not_sync_recorded_names_again),
        cmocka_unit_test(test_manifest_does_not_vouch_for_unsynced_names),
        cmocka_unit_test(test_id_corrupted_under_an_open_log_is_restored),
        cmocka_unit_test(test_id_of_another_topic_under_an_open_log_is_replaced),
        cmocka_unit_test(test_id_of_another_topic_beside_damage_needs_no_operator),
        cmocka_unit_test(test_failed_rename_to_stray_changes_nothing),
        cmocka_unit_test(test_last_copy_with_the_id_of_another_topic_stays_in_place),
        cmocka_unit_test(test_slow_read_of_the_id_delays_no_produce),
        cmocka_unit_test(test_corrupt_id_without_a_manifest_is_recognised),
        cmocka_unit_test(test_last_copy_without_an_id_is_kept),
        cmocka_unit_test(test_corrupt_id_of_a_topic_that_was_recreated_twice),
        cmocka_unit_test(test_directory_of_an_unknown_topic_makes_room),
        cmocka_unit_test(test_two_directories_without_an_id_make_room),
        cmocka_unit_test(test_duplicate_is_offline_until_one_is_moved_away),
        cmocka_unit_test(test_unreadable_id_without_a_manifest_is_offline),
        cmocka_unit_test(test_operator_chooses_between_two_last_copies),
        cmocka_unit_test(test_crash_at_every_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
