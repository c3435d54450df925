/* The node's life: what a failed directory or log, a loss of power or a stop leaves behind. */
#include "node/test/node_world.h"

#include <stdlib.h>
#include <string.h>

enum { SEEDS = 8 };

static int32_t produce_err(struct node_conn *conn, const struct stele_uuid *topic_id, int32_t partition)
{
    return node_conn_produce(conn, topic_id, partition)->err;
}

static bool exists(struct node_world *world, const char *path)
{
    struct stele_stat stat;
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    return vfs->ops->stat(vfs, path, &stat) == STELE_OK;
}

/* With a log directory down, what may lie there is offline and not made anew elsewhere; the rest serves, keeps its
 * marker, and all is there again when the directory is. */
static void directory_down(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 2);
    struct stele_uuid topic_id;
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    assert_int_equal(node_conn_create_topic(conn, "t", 2, &topic_id), STELE_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(produce_err(conn, &topic_id, 0), STELE_OK);
        assert_int_equal(produce_err(conn, &topic_id, 1), STELE_OK);
    }
    assert_ok(node_world_stop(world));
    /* The first is in a beside the metadata log or in b: each directory has one. */
    int down = exists(world, "b/t-0") ? 0 : 1, up = 1 - down;
    assert_true(exists(world, down == 0 ? "b/t-0" : "b/t-1"));
    sim_disk_break(world->disk, "*b/*", 0, STELE_IO, 0);
    sim_disk_break(world->disk, "*b", 0, STELE_IO, 0);
    node_world_start(world);
    conn = node_world_greet(world, 2);
    assert_int_equal(produce_err(conn, &topic_id, up), STELE_OK);
    assert_int_equal(produce_err(conn, &topic_id, down), STELE_KAFKA_STORAGE_ERROR);
    assert_false(exists(world, down == 0 ? "a/t-0" : "a/t-1"));
    assert_ok(node_world_stop(world));
    assert_true(exists(world, "a/.kafka_cleanshutdown"));
    sim_disk_heal(world->disk);
    node_world_start(world);
    conn = node_world_greet(world, 1);
    assert_int_equal(produce_err(conn, &topic_id, down), STELE_OK);
    assert_int_equal(node_world_check_partition(conn, &topic_id, down, false), 4);
    assert_int_equal(node_world_check_partition(conn, &topic_id, up, false), 4);
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

/* A log that cannot be opened takes its partition offline, not the node; what its checkpoints said of it is kept for
 * the next start. */
static void log_down(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 1);
    struct stele_uuid topic_id;
    node_world_set(world, "log.dirs", "a");
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    assert_int_equal(node_conn_create_topic(conn, "t", 2, &topic_id), STELE_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(produce_err(conn, &topic_id, 0), STELE_OK);
        assert_int_equal(produce_err(conn, &topic_id, 1), STELE_OK);
    }
    assert_ok(node_world_stop(world));
    sim_disk_break(world->disk, "*a/t-1/*.log", 0, STELE_IO, 0);
    node_world_start(world);
    conn = node_world_greet(world, 1);
    assert_int_equal(produce_err(conn, &topic_id, 1), STELE_KAFKA_STORAGE_ERROR);
    assert_int_equal(produce_err(conn, &topic_id, 0), STELE_OK);
    assert_ok(node_world_stop(world));
    sim_disk_heal(world->disk);
    uint8_t *text = NULL;
    size_t count = 0;
    assert_ok(stele_vfs_read_whole(sim_disk_vfs(world->disk), &world->own.mem, STELE_MEM_TOOL,
                                   "a/recovery-point-offset-checkpoint", 1000, &text, &count));
    assert_non_null(strstr((const char *)text, "t 1 3\n"));
    stele_mem_free(&world->own.mem, text);
    assert_false(exists(world, "a/.kafka_cleanshutdown"));
    node_world_start(world);
    conn = node_world_greet(world, 1);
    assert_int_equal(produce_err(conn, &topic_id, 1), STELE_OK);
    assert_int_equal(node_world_check_partition(conn, &topic_id, 1, false), 4);
    assert_int_equal(node_world_check_partition(conn, &topic_id, 0, false), 4);
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

/* Where only what is synced is visible, a node that was killed shows what it showed before from its first answer on. */
static void visible_at_once(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 1);
    struct node_answer answer;
    struct stele_uuid topic_id;
    node_world_set(world, "log.flush.before.ack", "true");
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    assert_ok(node_conn_create_topic(conn, "t", 1, &topic_id));
    for (int i = 0; i < 3; i++)
        assert_int_equal(node_conn_produce(conn, &topic_id, 0)->durability, STELE_DURABILITY_SYNCED);
    node_world_crash(world, SIM_DISK_KILL);
    assert_ok(node_world_begin(world));
    while (!world->is_ready)
        assert_true(node_world_step(world));
    world->holds_jobs = true; /* no sync comes to its help */
    conn = node_world_greet(world, 1);
    node_conn_send_list(conn, &topic_id, 0, STELE_TIME_LATEST);
    node_conn_take(conn, &answer);
    assert_int_equal(answer.response.body.list_offsets.results[0].offset, 3);
    world->holds_jobs = false;
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static void test_visible_at_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++)
        visible_at_once(seed);
}

/* Where only what is synced is visible, no reader sees a record before the names that it lies under are synced too. */
static void visible_under_names(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 2);
    struct node_answer answer;
    struct stele_uuid topic_id;
    struct node_shape shape = {.count = 1, .value_bytes = 20, .acks = -1};
    node_world_set(world, "log.flush.before.ack", "true");
    node_world_set(world, "log.dirs", "a");
    node_world_start(world);
    struct node_conn *writer = node_world_greet(world, 1), *reader = node_world_greet(world, 2);
    world->holds_jobs = true;
    node_conn_send_create(writer, "t", 1, NULL, 0);
    while (!node_conn_poll(writer, &answer)) {
        if (!node_world_step(world)) /* the making itself is a job */
            world->holds_jobs = false;
    }
    topic_id = answer.response.body.create_topic.topic_id;
    (void)node_conn_put(writer, &topic_id, 0, &shape);
    struct stele_fetch_partition part = node_fetch_at(&topic_id, 0, 0);
    struct stele_fetch_request fetch = {.replica_id = -1,
                                        .max_wait_ms = 500,
                                        .min_bytes = 1,
                                        .max_bytes = 1000,
                                        .partitions = &part,
                                        .partition_count = 1};
    node_conn_send_fetch(reader, &fetch);
    world->holds_jobs = false;
    while (!node_conn_poll(reader, &answer))
        assert_true(node_world_step(world));
    assert_true(answer.records_bytes > 0);
    assert_true(sim_disk_is_durable(world->disk, "a/t-0/00000000000000000000.log", 0, (int64_t)answer.records_bytes));
    node_world_free(world);
}

static void test_visible_under_names(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++)
        visible_under_names(seed);
}

/* Acknowledged with flush.before.ack means on the disk: a loss of power keeps it, also when the node was killed in
 * between, so that the names of a young partition were seen at a start but never synced. */
static void flush_before_ack(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 2);
    struct stele_uuid topic_id;
    node_world_set(world, "log.flush.before.ack", "true");
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    node_conn_send_create(conn, "t", 3, NULL, 0);
    for (uint64_t i = 0; i < 1 + seed / 2; i++)
        (void)node_world_step(world);
    node_world_crash(world, SIM_DISK_KILL);
    node_world_start(world);
    conn = node_world_greet(world, 2);
    enum stele_err err = node_conn_create_topic(conn, "t", 3, &topic_id);
    if (err == STELE_TOPIC_ALREADY_EXISTS) {
        struct node_answer answer;
        struct stele_request request = {.header.api = STELE_API_METADATA, .body.metadata = {.all_topics = true}};
        (void)node_conn_send(conn, &request, NULL, 0);
        node_conn_take(conn, &answer);
        assert_int_equal(answer.response.body.metadata.topic_count, 1);
        topic_id = answer.response.body.metadata.topics[0].topic_id;
    } else {
        assert_int_equal(err, STELE_OK);
    }
    for (int i = 0; i < 6; i++)
        assert_int_equal(node_conn_produce(conn, &topic_id, i % 3)->durability, STELE_DURABILITY_SYNCED);
    node_world_crash(world, SIM_DISK_ADVERSARIAL);
    node_world_start(world);
    conn = node_world_greet(world, 1);
    for (int i = 0; i < 3; i++)
        assert_int_equal(node_world_check_partition(conn, &topic_id, i, true), 2);
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static void each_seed(void (*test)(uint64_t seed), uint64_t count)
{
    for (uint64_t seed = 0; seed < count; seed++)
        test(seed);
}

static void test_directory_down(void **state)
{
    (void)state;
    each_seed(directory_down, SEEDS);
}

static void test_log_down(void **state)
{
    (void)state;
    each_seed(log_down, SEEDS);
}

static void test_flush_before_ack(void **state)
{
    (void)state;
    each_seed(flush_before_ack, 80);
}

/* Who asks is told the address of the listener by which he came, whichever shard serves him. */
static void test_listeners(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct node_world *world = node_world_new(seed, 2);
        struct stele_listeners listeners;
        struct stele_error error = {.text = ""};
        node_world_set(world, "listeners", "IN://10.0.0.1:1,OUT://:2,THIRD://[::1]:0");
        node_world_set(world, "advertised.listeners", "OUT://out.example:443");
        node_world_start(world);
        assert_ok(stele_listeners_read(world->settings, &listeners, &error));
        listeners.items[2].port = 3;
        stele_listeners_settle(&listeners, "machine");
        stele_node_set_listeners(world->node, &listeners);
        for (int shard = 1; shard <= 2; shard++) {
            static const struct {
                const char *host;
                int32_t port;
            } told[] = {{"10.0.0.1", 1}, {"out.example", 443}, {"::1", 3}};
            for (int i = 0; i < 3; i++) {
                struct stele_request request = {.header.api = STELE_API_METADATA,
                                                .body.metadata = {.all_topics = true}};
                struct node_answer answer;
                world->listener = i;
                struct node_conn *conn = node_world_greet(world, shard);
                (void)node_conn_send(conn, &request, NULL, 0);
                node_conn_take(conn, &answer);
                const struct stele_metadata_response *response = &answer.response.body.metadata;
                assert_int_equal(response->node_count, 1);
                assert_string_equal(response->nodes[0].host, told[i].host);
                assert_int_equal(response->nodes[0].port, told[i].port);
            }
        }
        assert_ok(node_world_stop(world));
        node_world_free(world);
    }
}

enum { CLOSED_LOGS = 40 };

static int64_t sync_count(const struct node_world *world)
{
    const struct sim_disk_stats *stats = sim_disk_stats(world->disk);
    return stats->calls[SIM_DISK_SYNC] + stats->calls[SIM_DISK_SYNC_DIR];
}

/* A node with one shard and a new topic, whose first `written` partitions have a record. */
static struct node_world *world_with_logs(int count, int written, struct stele_uuid *out_topic_id)
{
    struct node_world *world = node_world_new(1, 1);
    node_world_set(world, "log.dirs", "a");
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    assert_ok(node_conn_create_topic(conn, "t", count, out_topic_id));
    for (int i = 0; i < written; i++)
        assert_ok(produce_err(conn, out_topic_id, i));
    node_world_run(world);
    return world;
}

/* Also checks that the stop was clean and survives a power loss. */
static int64_t syncs_of_stop(int count, int written)
{
    struct stele_uuid topic_id;
    struct node_world *world = world_with_logs(count, written, &topic_id);
    const int64_t before = sync_count(world);
    assert_ok(node_world_stop(world));
    const int64_t syncs = sync_count(world) - before;
    assert_true(written == 0 || sim_disk_is_durable(world->disk, "a/t-0/00000000000000000001.snapshot", 0, 1));
    sim_disk_crash(world->disk, SIM_DISK_ADVERSARIAL);
    world->traces[STELE_TRACE_LOG_RECOVERED] = 0;
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    for (int i = 0; i < count; i++)
        assert_int_equal(node_world_check_partition(conn, &topic_id, i, false), i < written);
    assert_int_equal(world->traces[STELE_TRACE_LOG_RECOVERED], 0);
    node_world_free(world);
    return syncs;
}

static void test_stop_does_not_sync_unwritten_logs(void **state)
{
    (void)state;
    assert_int_equal(syncs_of_stop(CLOSED_LOGS, 0), syncs_of_stop(1, 0));
}

static void test_stop_syncs_six_times_per_written_log(void **state)
{
    (void)state;
    assert_int_equal(syncs_of_stop(CLOSED_LOGS, CLOSED_LOGS) - syncs_of_stop(1, 1), 6 * (CLOSED_LOGS - 1));
}

/* The marker waits for all of them, and a single failed sync withholds it. */
static void test_stop_closes_logs_in_parallel(void **state)
{
    (void)state;
    for (int fails = 0; fails <= 1; fails++) {
        struct stele_uuid topic_id;
        struct node_world *world = world_with_logs(CLOSED_LOGS, CLOSED_LOGS, &topic_id);
        if (fails)
            sim_disk_break(world->disk, "*t-30/*.log", SIM_DISK_BIT(SIM_DISK_SYNC), STELE_IO, 0);
        world->holds_free_jobs = true;
        stele_node_stop(world->node);
        node_world_run(world);
        assert_int_equal(node_world_job_count(world), 16);
        assert_false(exists(world, "a/.kafka_cleanshutdown"));
        world->holds_free_jobs = false;
        node_world_run(world);
        assert_true(world->is_stopped);
        assert_int_equal(exists(world, "a/.kafka_cleanshutdown"), !fails);
        node_world_free(world);
    }
}

/* Retention deletes and unlinks the only segment, and the node is killed before a checkpoint round. The log's state
 * file is lost too. The second round renames the deletion mark. */
static void lose_state_after_an_unlink(bool is_full)
{
    static const char *const paths[][2] = {
        {"a/t-0/00000000000000000000.log", "a/t-0/00000000000000000000.log.deleted"},
        {"a/t-0/00000000000000000001.log", "a/t-0/00000000000000000001.log.deleted"}};
    struct node_world *world = node_world_new(1, 1);
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    struct stele_uuid topic_id;
    node_world_set(world, "log.dirs", "a");
    node_world_set(world, "log.retention.check.interval.ms", "1000");
    node_world_set(world, "log.dir.reserve.bytes", "500000");
    node_world_set(world, "log.segment.delete.delay.ms", is_full ? "60000" : "0");
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, 1), "t", 1, &topic_id));
    for (int round = 0; round < 2; round++) {
        assert_int_equal(node_conn_produce(node_world_greet(world, 1), &topic_id, 0)->offset, round);
        assert_ok(node_world_stop(world));
        node_world_set(world, "log.retention.bytes", "0");
        sim_disk_set_quota(world->disk, is_full ? sim_disk_used_bytes(world->disk) + 400000 : -1);
        node_world_start(world);
        node_world_pass(world, 1500);
        assert_false(exists(world, paths[round][0]) || exists(world, paths[round][1]));
        node_world_crash(world, SIM_DISK_KILL);
        sim_disk_set_quota(world->disk, -1);
        assert_ok(vfs->ops->unlink(vfs, "a/t-0/stele-log-state"));
        node_world_set(world, "log.retention.bytes", "-1");
        node_world_start(world);
        assert_false(exists(world, paths[round][0])); /* recovery creates one for a lost segment */
    }
    assert_false(exists(world, "a/t-0/stele-deleted-below=1"));
    node_world_free(world);
}

static void test_an_early_unlink_is_no_damage_without_the_state_file(void **state)
{
    (void)state;
    lose_state_after_an_unlink(true);
    lose_state_after_an_unlink(false);
}

static void test_a_lone_controller_with_partitions_does_not_start(void **state)
{
    (void)state;
    struct node_world *alone = node_world_new(1, 1);
    struct stele_uuid topic_id;
    node_world_start(alone);
    assert_ok(node_conn_create_topic(node_world_greet(alone, 1), "t", 1, &topic_id));
    assert_ok(node_world_stop(alone));
    node_world_set(alone, "process.roles", "controller");
    assert_ok(node_world_begin(alone));
    node_world_run(alone);
    assert_true(alone->is_ready);
    assert_int_equal(alone->ready, STELE_INVALID_CONFIG);
    node_world_drop(alone);
    node_world_set(alone, "process.roles", "broker,controller");
    node_world_start(alone);
    node_world_free(alone);
}

static void test_a_corrupt_metadata_log_names_the_way_out(void **state)
{
    static const char path[] = "a/__cluster_metadata-0/00000000000000000000.log";
    struct node_world *world = node_world_new(1, 1);
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    struct stele_file *file = NULL;
    struct stele_uuid topic_id;
    int64_t bytes = 0;
    (void)state;
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, 1), "t", 1, &topic_id));
    assert_ok(node_world_stop(world));
    assert_ok(vfs->ops->open(vfs, path, STELE_OPEN_WRITE, &file));
    assert_ok(vfs->ops->size(file, &bytes));
    assert_ok(stele_file_write(file, "corrupt", 7, bytes / 2));
    vfs->ops->close(file);
    assert_ok(node_world_begin(world));
    node_world_run(world);
    assert_true(world->is_ready && world->ready != STELE_OK);
    assert_non_null(strstr(world->ready_error.text, "or 'stele backup restore'"));
    node_world_drop(world);
    node_world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_directory_down),
        cmocka_unit_test(test_log_down),
        cmocka_unit_test(test_visible_at_once),
        cmocka_unit_test(test_visible_under_names),
        cmocka_unit_test(test_flush_before_ack),
        cmocka_unit_test(test_listeners),
        cmocka_unit_test(test_a_corrupt_metadata_log_names_the_way_out),
        cmocka_unit_test(test_a_lone_controller_with_partitions_does_not_start),
        cmocka_unit_test(test_stop_does_not_sync_unwritten_logs),
        cmocka_unit_test(test_stop_syncs_six_times_per_written_log),
        cmocka_unit_test(test_stop_closes_logs_in_parallel),
        cmocka_unit_test(test_an_early_unlink_is_no_damage_without_the_state_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
