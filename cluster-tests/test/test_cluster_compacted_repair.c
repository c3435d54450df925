/* Repair and moves of compacted logs: every key keeps its latest value, and no deleted key returns. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"
#include "proto/record_batch.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_KEYS = 30, KEYS = FIRST_KEYS + 12, VALUE_BYTES = 200, SEGMENT_BYTES_MAX = 1 << 14, SEGMENTS_MAX = 64 };
enum { CHECKPOINT_US = 6 * SECOND_US };

static uint8_t latest[KEYS]; /* the first byte of each key's value; 0: deleted */
static int64_t last_tombstone;
static int32_t victim;
static char victim_dir[STELE_PATH_BYTES];
static int traced[STELE_TRACE_KIND_COUNT]; /* by the victim */

static struct sim_server *server(int32_t node_id)
{
    return &cluster.nodes[node_id - 1];
}

static const struct stele_compaction *state_of(int32_t node_id)
{
    return stele_log_compaction(replica(node_id)->log);
}

static void count_traces(struct sim_server *from, const struct stele_trace_event *event)
{
    traced[event->kind] += from == server(victim);
}

/* Writing. */

static void put_key(int key, int version)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = -1,
                                                .producer_epoch = -1,
                                                .base_sequence = -1};
    const uint8_t value[VALUE_BYTES] = {(uint8_t)version}, key_byte = (uint8_t)key;
    const struct stele_record_in record = {.timestamp = stele_env_wall_ms(&cluster.env.env),
                                           .key = &key_byte,
                                           .key_bytes = 1,
                                           .value = version > 0 ? value : NULL,
                                           .value_bytes = version > 0 ? VALUE_BYTES : 0};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_non_null(builder);
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 3000, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    asked->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the record is acknowledged");
    assert_ok(asked->err);
    assert_ok(asked->response.body.produce.results[0].err);
    latest[key] = value[0];
    if (version == 0)
        last_tombstone = asked->response.body.produce.results[0].base_offset;
    cluster_ask_end(asked);
}

static void set_node(int32_t node_id, const char *name, const char *value)
{
    char subject[16];
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    assert_ok(alter(STELE_SUBJECT_NODE, subject, name, value));
}

static void let_clean(int32_t node_id)
{
    set_node(node_id, "log.cleaner.threads", "1");
}

/* Nothing is cleaned yet. A third of the first keys is deleted and a third updated, all in sealed segments. others[0]
 * leads; the victim follows, unless it is the only replica. */
static bool is_victim_open(struct cluster_nodes *unused)
{
    (void)unused;
    return replica(victim) != NULL;
}

static void set_up(size_t replica_count)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(1, "log.cleaner.threads", "0");
    cluster_nodes_set(&cluster, "log.cleaner.backoff.ms", "100");
    cluster_nodes_set(&cluster, "log.cleanup.policy", "compact");
    cluster_nodes_set(&cluster, "log.cleaner.min.cleanable.ratio", "0.01");
    cluster_nodes_set(&cluster, "log.cleaner.delete.retention.ms", "100");
    cluster_nodes_set(&cluster, "log.segment.bytes", "2000");
    begin_topic(replicas, replica_count, replica_count > 2 ? "2" : "1");
    victim = others[replica_count > 1];
    cluster_nodes_until(&cluster, is_victim_open, "the replica is open");
    memset(traced, 0, sizeof(traced));
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        server(id)->traced = count_traces;
    (void)snprintf(victim_dir, sizeof(victim_dir), "%s", replica(victim)->path);
    for (int key = 0; key < FIRST_KEYS; key++)
        put_key(key, 1);
    for (int key = 0; key < FIRST_KEYS; key++) {
        if (key % 3 != 1)
            put_key(key, key % 3);
    }
    for (int key = FIRST_KEYS; key < KEYS; key++)
        put_key(key, 1);
}

/* What the files hold. */

struct content {
    uint8_t values[KEYS];
    int records, tombstones, temporary_files;
    int64_t bases[SEGMENTS_MAX];
    int segments;
};

static void take_name(void *arg, const char *name)
{
    struct content *content = arg;
    const char *suffix = NULL;
    int64_t base_offset = 0;
    content->temporary_files += strstr(name, ".cleaned") != NULL || strstr(name, ".swap") != NULL;
    if (!stele_segment_name_parse(name, &base_offset, &suffix) || strcmp(suffix, ".log") != 0)
        return;
    assert_true(content->segments < SEGMENTS_MAX);
    int at = content->segments++;
    for (; at > 0 && content->bases[at - 1] > base_offset; at--)
        content->bases[at] = content->bases[at - 1];
    content->bases[at] = base_offset;
}

static struct content list_files(int32_t node_id, const char *dir)
{
    struct content content = {.segments = 0};
    sim_disk_peek_names(server(node_id)->disk, dir, take_name, &content);
    return content;
}

static void segment_path(const char *dir, int64_t base_offset, char out_path[STELE_PATH_BYTES])
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(base_offset, ".log", name);
    assert_ok(stele_path_join(out_path, dir, name));
}

static void replay(struct content *content, const uint8_t *batch, size_t bytes)
{
    struct stele_batch_header header;
    struct stele_record_walker walker;
    struct stele_record record;
    assert_ok(stele_batch_check(batch, bytes, &header));
    assert_ok(stele_record_walker_init(&walker, &cluster.process.mem, batch, bytes, bytes));
    while (stele_record_next(&walker, &record) == STELE_OK) {
        content->values[record.key[0]] = record.value != NULL ? record.value[0] : 0;
        content->records++;
        content->tombstones += record.value == NULL;
    }
    stele_record_walker_deinit(&walker);
}

static struct content read_files(int32_t node_id)
{
    static uint8_t bytes[SEGMENT_BYTES_MAX];
    struct content content = list_files(node_id, replica(node_id)->path);
    for (int i = 0; i < content.segments; i++) {
        char path[STELE_PATH_BYTES];
        segment_path(replica(node_id)->path, content.bases[i], path);
        const size_t count = sim_disk_peek(server(node_id)->disk, path, bytes, sizeof(bytes), 0);
        for (size_t at = 0; at < count; at += (size_t)stele_batch_size(bytes + at))
            replay(&content, bytes + at, (size_t)stele_batch_size(bytes + at));
    }
    return content;
}

static void expect_latest(int32_t node_id)
{
    const struct content content = read_files(node_id);
    assert_memory_equal(content.values, latest, KEYS);
}

/* Waiting. */

static int32_t awaited;

static bool has_cleaned(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(awaited) != NULL && state_of(awaited)->cleaned_offset > last_tombstone;
}

static bool has_no_tombstones(struct cluster_nodes *nodes)
{
    return has_cleaned(nodes) && replica(awaited)->owner.job_count == 0 && state_of(awaited)->tombstone_horizon > 0 &&
           read_files(awaited).tombstones == 0;
}

static void clean(int32_t node_id)
{
    let_clean(node_id);
    awaited = node_id;
    cluster_nodes_until(&cluster, has_cleaned, "the replica is cleaned");
}

static void remove_all_tombstones(void)
{
    for (int32_t i = 0; i < partition()->replicas.count; i++)
        let_clean(partition()->replicas.ids[i]);
    for (int32_t i = 0; i < partition()->replicas.count; i++) {
        awaited = partition()->replicas.ids[i];
        cluster_nodes_until(&cluster, has_no_tombstones, "the tombstones are removed");
    }
}

static bool is_refetching(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) != NULL && stele_log_aside(replica(victim)->log)->count > 0 &&
           stele_log_end_offset(replica(victim)->log) > 0;
}

static bool is_rebuilt(struct cluster_nodes *nodes)
{
    return traced[STELE_TRACE_REPLICA_REPAIRED] > 0 && is_whole(nodes) && replica(victim) != NULL &&
           replica(victim)->state == STELE_PARTITION_OPEN && !replica(victim)->quarantine.is_damaged;
}

static bool is_down(struct cluster_nodes *nodes)
{
    (void)nodes;
    return server(victim)->state == SIM_SERVER_DOWN;
}

static bool is_led_by_victim(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == victim;
}

static void stop_victim(void)
{
    sim_server_stop(server(victim));
    cluster_nodes_until(&cluster, is_down, "the node has stopped");
}

/* Also once it leads, and after every replica has cleaned again. */
static void expect_rebuilt(void)
{
    set_node(victim, "follower.replication.throttled.rate", NULL);
    cluster_nodes_until(&cluster, is_rebuilt, "the log is refetched");
    expect_latest(victim);
    if (partition()->leader_id == others[0]) {
        kill_node(others[0], SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, is_led_by_victim, "the rebuilt replica leads");
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_whole, "all are in sync");
    }
    put_key(1, 3);
    remove_all_tombstones();
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        expect_latest(id);
}

/* Damage. */

static void rot_segment(int32_t node_id, const char *dir, int index)
{
    char path[STELE_PATH_BYTES];
    segment_path(dir, list_files(node_id, dir).bases[index], path);
    assert_ok(sim_disk_flip(server(node_id)->disk, path, 30, 0x10)); /* in the first batch, under its CRC */
    sim_disk_evict(server(node_id)->disk);
}

static struct stele_fetch_result fetch(int32_t node_id, int64_t offset, int64_t doubted_offset)
{
    struct stele_fetch_partition line = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                         .fetch_offset = offset, .max_bytes = 1000};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_bytes = 1000,
                                                         .partitions = &line, .partition_count = 1, .rack = "here"}};
    line.doubted_offset = doubted_offset;
    struct cluster_ask *asked = cluster_nodes_send(&cluster, node_id, &request);
    cluster_nodes_until(&cluster, all_answered, "the fetch is answered");
    assert_ok(asked->err);
    const struct stele_fetch_result result = asked->response.body.fetch.results[0];
    cluster_ask_end(asked);
    return result;
}

/* A consumer reports the CRC mismatch. */
static void rot(void)
{
    const int64_t offset = list_files(victim, victim_dir).bases[1];
    rot_segment(victim, victim_dir, 1);
    (void)fetch(victim, offset, offset);
}

static void remove_first_segment(void)
{
    assert_true(sim_lose_files(server(victim)->disk, victim_dir, SIM_LOSS_FIRST_SEGMENT, NULL));
}

static void remove_middle_segment(void)
{
    kill_node(victim, SIM_DEATH_KILL);
    assert_true(sim_lose_files(server(victim)->disk, victim_dir, SIM_LOSS_MIDDLE_SEGMENT, NULL));
    cluster_nodes_start(&cluster);
}

static void remove_state(void)
{
    struct stele_vfs *vfs = sim_disk_vfs(server(victim)->disk);
    char path[STELE_PATH_BYTES];
    stop_victim();
    assert_ok(stele_path_join(path, victim_dir, STELE_COMPACTION_FILE));
    assert_ok(vfs->ops->unlink(vfs, path));
    cluster_nodes_start(&cluster);
}

static void (*const damages[])(void) = {rot, remove_first_segment, remove_middle_segment, remove_state};

static void test_tombstones_are_gone(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(damages); i++) {
        set_up(3);
        remove_all_tombstones();
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        damages[i]();
        cluster_nodes_until(&cluster, is_rebuilt, "the log is refetched");
        assert_true(state_of(victim)->tombstone_horizon > last_tombstone);
        expect_rebuilt();
        end();
    }
}

static void remove_from_victim(const char *dir, const char *name)
{
    char path[STELE_PATH_BYTES];
    assert_ok(stele_path_join(path, dir, name));
    sim_shorten_file(server(victim)->disk, path, -1);
}

/* Every file that tells of the cleaning is gone, so only the gaps themselves do. An intact log is left alone. */
static void test_state_is_lost_with_the_manifests(void **unused)
{
    (void)unused;
    for (int i = 0; i < 4; i++) {
        const bool is_lost = i % 2 == 1, has_older_checkpoint = i >= 2;
        set_up(3);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        struct sim_disk *before = sim_disk_copy(server(victim)->disk);
        remove_all_tombstones();
        stop_victim();
        const char dir[] = {victim_dir[0], 0};
        remove_from_victim(dir, STELE_MANIFEST_FILE);
        remove_from_victim(dir, STELE_MANIFEST_COPY_FILE);
        if (has_older_checkpoint)
            sim_restore_file(server(victim)->disk, "a/" STELE_REPLICA_CHECKPOINT_FILE, before);
        else
            remove_from_victim("a", STELE_REPLICA_CHECKPOINT_FILE);
        sim_disk_free(before);
        if (is_lost) {
            remove_from_victim(victim_dir, STELE_COMPACTION_FILE);
            remove_from_victim(victim_dir, STELE_LOG_STATE_FILE);
        }
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_whole, "the victim is back in the ISR");
        assert_int_equal(traced[STELE_TRACE_REPLICA_INCOMPLETE] > 0, is_lost);
        assert_true(state_of(victim)->tombstone_horizon > last_tombstone);
        expect_latest(victim);
        end();
    }
}

static void test_peer_is_less_cleaned(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(damages); i++) {
        set_up(3);
        clean(victim);
        set_node(victim, "log.cleaner.threads", "0");
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        damages[i]();
        cluster_nodes_until(&cluster, is_rebuilt, "the log is refetched");
        assert_int_equal(read_files(victim).records, read_files(others[0]).records);
        assert_int_equal(state_of(victim)->cleaned_offset, 0);
        expect_rebuilt();
        end();
    }
}

static void test_peer_is_more_cleaned(void **unused)
{
    (void)unused;
    for (size_t i = 0; damages[i] != remove_state; i++) {
        set_up(3);
        clean(others[0]);
        cluster_nodes_run(&cluster, CHECKPOINT_US);
        damages[i]();
        cluster_nodes_until(&cluster, is_rebuilt, "the log is refetched");
        assert_true(state_of(victim)->gaps_below >= state_of(others[0])->gaps_below);
        expect_rebuilt();
        end();
    }
}

static void test_damage_above_the_gaps_keeps_the_cleaned_range(void **unused)
{
    (void)unused;
    set_up(3);
    remove_all_tombstones();
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    const struct content files = list_files(victim, victim_dir);
    const int64_t offset = files.bases[files.segments - 1];
    rot_segment(victim, victim_dir, files.segments - 1);
    (void)fetch(victim, offset, offset);
    cluster_nodes_until(&cluster, is_rebuilt, "the last segment is refetched");
    assert_in_range(metric(victim, "stele_repaired_bytes_total"), 1, 2000);
    expect_latest(victim);
    end();
}

static void throttle(const char *rate)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "follower.replication.throttled.replicas", "*"));
    set_node(victim, "follower.replication.throttled.rate", rate);
}

/* The victim has cleaned, the others have not. It has refetched their first segment, and the throttle holds it back. */
static void stall_in_the_copy(void)
{
    set_up(3);
    clean(victim);
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    throttle("200");
    rot();
    cluster_nodes_until(&cluster, is_refetching, "the refetch has begun");
    assert_false(stele_node_set_has(&partition()->isr, victim));
}

static void test_peers_clean_during_the_copy(void **unused)
{
    (void)unused;
    stall_in_the_copy();
    clean(controller);
    clean(others[0]);
    assert_int_equal(traced[STELE_TRACE_REPLICA_REPAIRED], 0);
    expect_rebuilt();
    end();
}

static void test_leader_changes_during_the_copy(void **unused)
{
    (void)unused;
    stall_in_the_copy();
    kill_node(others[0], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_led, "another replica leads");
    assert_int_equal(partition()->leader_id, controller);
    cluster_nodes_start(&cluster);
    expect_rebuilt();
    end();
}

static void test_node_ends_during_the_copy(void **unused)
{
    (void)unused;
    for (int is_clean = 0; is_clean <= 1; is_clean++) {
        stall_in_the_copy();
        if (is_clean) {
            stop_victim();
            assert_true(server(victim)->is_stop_clean);
        } else {
            kill_node(victim, SIM_DEATH_POWER_ADVERSARIAL);
        }
        cluster_nodes_start(&cluster);
        expect_rebuilt();
        end();
    }
}

static bool is_removed(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) == NULL && list_files(victim, victim_dir).segments == 0;
}

static void test_topic_is_deleted_during_the_copy(void **unused)
{
    (void)unused;
    stall_in_the_copy();
    const struct stele_request request = {.header.api = STELE_API_DELETE_TOPIC,
                                          .body.delete_topic = {.name = "t", .timeout_ms = 10000}};
    assert_ok(ask(&request)->body.delete_topic.err);
    cluster_nodes_until(&cluster, is_removed, "the replica is removed");
    assert_int_equal(traced[STELE_TRACE_REPLICA_REPAIRED], 0);
    end();
}

/* Nobody has noticed that the leader's first segment is corrupt too. */
static void test_peer_is_damaged_too(void **unused)
{
    (void)unused;
    set_up(3);
    remove_all_tombstones();
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    rot_segment(others[0], replica(others[0])->path, 0);
    rot();
    cluster_nodes_until(&cluster, is_rebuilt, "both are refetched from the third replica");
    expect_latest(victim);
    expect_latest(others[0]);
    end();
}

static bool is_damaged(struct cluster_nodes *nodes)
{
    return is_led(nodes) && replica(victim)->quarantine.is_damaged;
}

static void test_only_replica_names_the_range(void **unused)
{
    (void)unused;
    set_up(1);
    remove_all_tombstones();
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    const struct content files = list_files(victim, victim_dir);
    const int lost = files.segments / 2;
    assert_true(files.bases[lost + 1] <= state_of(victim)->gaps_below);
    remove_middle_segment();
    cluster_nodes_until(&cluster, is_damaged, "the loss is found");
    const struct stele_fetch_result result = fetch(victim, files.bases[lost], -1);
    assert_int_equal(result.err, STELE_CORRUPT_MESSAGE);
    assert_int_equal(result.damaged_end_offset, files.bases[lost + 1]);
    assert_true(fetch(victim, result.damaged_end_offset, -1).records_bytes > 0);
    end();
}

/* Moves. */

static int target_dir;

static enum stele_err request_move(void)
{
    target_dir = 1 - replica(victim)->dir;
    const struct stele_moved_replica moved = {.topic = "t", .directory = target_dir == 0 ? "a" : "b"};
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_LOG_DIRS,
        .body.alter_log_dirs = {.node_id = victim, .replicas = &moved, .replica_count = 1}};
    return cluster_nodes_ask(&cluster, victim, &request)->body.alter_log_dirs.results[0].err;
}

static void begin_move(void)
{
    assert_ok(request_move());
}

static bool has_moved(struct cluster_nodes *nodes)
{
    return is_whole(nodes) && replica(victim) != NULL && replica(victim)->dir == target_dir &&
           replica(victim)->mover == NULL;
}

static bool has_copied_values(struct cluster_nodes *nodes)
{
    (void)nodes;
    const struct stele_mover *mover = replica(victim)->mover;
    return mover != NULL && mover->copy_end > 0;
}

/* The state arrives with the log, also for a start after a crash that comes before the next checkpoint. */
static void test_move_over_gaps(void **unused)
{
    (void)unused;
    set_up(3);
    remove_all_tombstones();
    cluster_nodes_run(&cluster, CHECKPOINT_US);
    set_node(victim, "log.cleaner.threads", "0");
    const struct stele_compaction before = *state_of(victim);
    begin_move();
    for (int life = 0; life < 2; life++) {
        cluster_nodes_until(&cluster, has_moved, "the replica has moved");
        assert_memory_equal(state_of(victim), &before, sizeof(before));
        assert_int_equal(stele_log_start_offset(replica(victim)->log), 0);
        expect_latest(victim);
        kill_node(victim, SIM_DEATH_KILL);
        cluster_nodes_start(&cluster);
    }
    assert_int_equal(traced[STELE_TRACE_REPLICA_INCOMPLETE], 0);
    end();
}

/* As after a truncation into a gap. */
static void test_move_of_a_log_that_ends_in_a_gap(void **unused)
{
    (void)unused;
    set_up(1);
    struct stele_compaction state = *state_of(victim);
    state.gaps_below = stele_log_end_offset(replica(victim)->log) + 5;
    assert_ok(stele_log_compaction_set(replica(victim)->log, &state));
    assert_ok(stele_log_skip_to(replica(victim)->log, state.gaps_below));
    begin_move();
    cluster_nodes_until(&cluster, has_moved, "the replica has moved");
    assert_int_equal(stele_log_end_offset(replica(victim)->log), state.gaps_below);
    expect_latest(victim);
    end();
}

static void test_no_move_during_a_repair(void **unused)
{
    (void)unused;
    stall_in_the_copy();
    assert_int_equal(request_move(), STELE_KAFKA_STORAGE_ERROR);
    throttle(NULL);
    cluster_nodes_until(&cluster, is_rebuilt, "the log is refetched");
    begin_move();
    cluster_nodes_until(&cluster, has_moved, "the replica has moved");
    expect_latest(victim);
    end();
}

/* The copy has the first values, and not yet their tombstones. */
static void stall_in_a_move(void)
{
    set_up(1);
    if (replica(victim)->dir == 1) { /* so that the copy is not in the directory of the metadata log */
        begin_move();
        cluster_nodes_until(&cluster, has_moved, "the replica has moved");
    }
    set_node(victim, "replica.alter.log.dirs.io.max.bytes.per.second", "20");
    begin_move();
    cluster_nodes_until(&cluster, has_copied_values, "the copy has begun");
    assert_true(replica(victim)->mover->copy_end < FIRST_KEYS);
}

static void test_no_cleaning_during_a_move(void **unused)
{
    (void)unused;
    stall_in_a_move();
    let_clean(victim);
    cluster_nodes_run(&cluster, 50 * SECOND_US);
    assert_non_null(replica(victim)->mover);
    assert_int_equal(state_of(victim)->gaps_below, 0);
    set_node(victim, "replica.alter.log.dirs.io.max.bytes.per.second", NULL);
    cluster_nodes_until(&cluster, has_moved, "the replica has moved");
    remove_all_tombstones();
    expect_latest(victim);
    end();
}

/* The log is cleaned while the directory with the unfinished copy is offline. */
static void test_stale_copy_is_not_resumed(void **unused)
{
    (void)unused;
    stall_in_a_move();
    stop_victim();
    sim_disk_break(server(victim)->disk, "b*", 0, STELE_IO, 0);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_led, "it leads again");
    remove_all_tombstones();
    set_node(victim, "replica.alter.log.dirs.io.max.bytes.per.second", NULL);
    stop_victim();
    sim_disk_mend(server(victim)->disk, "b*");
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, has_moved, "the replica has moved");
    expect_latest(victim);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tombstones_are_gone),
        cmocka_unit_test(test_state_is_lost_with_the_manifests),
        cmocka_unit_test(test_peer_is_less_cleaned),
        cmocka_unit_test(test_peer_is_more_cleaned),
        cmocka_unit_test(test_damage_above_the_gaps_keeps_the_cleaned_range),
        cmocka_unit_test(test_peers_clean_during_the_copy),
        cmocka_unit_test(test_leader_changes_during_the_copy),
        cmocka_unit_test(test_node_ends_during_the_copy),
        cmocka_unit_test(test_topic_is_deleted_during_the_copy),
        cmocka_unit_test(test_peer_is_damaged_too),
        cmocka_unit_test(test_only_replica_names_the_range),
        cmocka_unit_test(test_move_over_gaps),
        cmocka_unit_test(test_move_of_a_log_that_ends_in_a_gap),
        cmocka_unit_test(test_no_move_during_a_repair),
        cmocka_unit_test(test_no_cleaning_during_a_move),
        cmocka_unit_test(test_stale_copy_is_not_resumed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
