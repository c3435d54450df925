/* The files and descriptors that the metadata log keeps between two snapshots, and its import from them. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/test/one_partition.h"
#include "storage/files/checkpoint.h"
#include "storage/files/manifest.h"

#include <stdio.h>

static struct stele_metadata_log *metadata_log(void)
{
    return &cluster_nodes_control(&cluster, controller)->mlog;
}

/* On the controller, every change begins a segment, as if a week had passed. */
static void begin_rolling(void)
{
    begin(1, (const int[]){0, 1, 2}, 3, "2");
    struct stele_log_config config = *stele_log_config(metadata_log()->log);
    config.segment_ms = 1;
    stele_log_set_config(metadata_log()->log, &config);
    cluster_nodes_run(&cluster, SECOND_US);
}

static bool has_file(int64_t base_offset, const char *suffix)
{
    struct stele_vfs *vfs = sim_disk_vfs(cluster.nodes[controller - 1].disk);
    struct stele_stat found;
    char name[STELE_SEGMENT_NAME_BYTES], path[STELE_PATH_BYTES];
    stele_segment_name(base_offset, suffix, name);
    (void)snprintf(path, sizeof(path), "%.200s/%s", stele_log_dir(metadata_log()->log), name);
    return vfs->ops->stat(vfs, path, &found) == STELE_OK;
}

static void test_old_segments_do_not_stay_open(void **state)
{
    enum { CHANGES = 30, RESERVED_DESCRIPTORS = 16 };
    (void)state;
    begin_rolling();
    for (int i = 0; i < CHANGES; i++) {
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", i % 2 == 0 ? "2" : "3"));
        cluster_nodes_run(&cluster, SECOND_US / 10);
    }
    assert_true(stele_log_segment_count(metadata_log()->log) > CHANGES);
    assert_in_range(stele_file_cache_open_count(metadata_log()->shard->cache), 1, RESERVED_DESCRIPTORS);
    end();
}

static void test_a_truncated_segment_is_unlinked(void **state)
{
    const struct stele_altered_setting setting = {"flush.messages", "2"};
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_SETTINGS,
        .body.alter_settings = {.kind = STELE_SUBJECT_TOPIC, .subject = "t", .settings = &setting, .setting_count = 1}};
    (void)state;
    begin_rolling();
    const int64_t base_offset = stele_log_end_offset(metadata_log()->log);
    for (int i = 0; i < 2; i++)
        cut(controller, others[i], true);
    (void)cluster_nodes_send(&cluster, controller, &request);
    cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US);
    assert_true(has_file(base_offset, ".log"));
    for (int i = 0; i < 2; i++)
        cut(controller, others[i], false);
    cluster_nodes_run(&cluster, 15 * (int64_t)SECOND_US);
    assert_true(metadata_log()->applied_offset > base_offset);
    assert_false(has_file(base_offset, ".log" STELE_SEGMENT_DELETED));
    end();
}

/* Kills a follower of the metadata log, and removes its manifests. Returns the log's end offset. */
static int64_t begin_import(void)
{
    begin(1, (const int[]){0, 1, 2}, 3, "2");
    cluster_nodes_run(&cluster, 6 * (int64_t)SECOND_US);
    struct sim_server *node = &cluster.nodes[others[0] - 1];
    const int64_t end_offset = stele_log_end_offset(cluster_nodes_control(&cluster, others[0])->mlog.log);
    sim_server_die(node, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 1000);
    sim_shorten_file(node->disk, "a/" STELE_MANIFEST_FILE, -1);
    sim_shorten_file(node->disk, "a/" STELE_MANIFEST_COPY_FILE, -1);
    return end_offset;
}

static bool does_node_start(void)
{
    struct sim_server *node = &cluster.nodes[others[0] - 1];
    sim_server_start(node);
    cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US);
    return node->state == SIM_SERVER_SERVING;
}

static void test_one_corrupt_checkpoint_does_not_stop_an_import(void **state)
{
    static const char *const names[] = {STELE_RECOVERY_POINT_FILE, STELE_HIGH_WATERMARK_FILE, STELE_LOG_START_FILE};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        const int64_t end_offset = begin_import();
        checkpoint_metadata(others[0], names[i], end_offset + 800);
        assert_true(does_node_start());
        end();
    }
}

/* Both checkpoints say so, or the only one that is left. */
static void test_an_import_notices_a_lost_end(void **state)
{
    static const char *const removed[] = {NULL, "a/" STELE_RECOVERY_POINT_FILE, "a/" STELE_HIGH_WATERMARK_FILE};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(removed); i++) {
        const int64_t end_offset = begin_import();
        checkpoint_metadata(others[0], STELE_RECOVERY_POINT_FILE, end_offset + 1);
        checkpoint_metadata(others[0], STELE_HIGH_WATERMARK_FILE, end_offset + 1);
        if (removed[i] != NULL)
            sim_shorten_file(cluster.nodes[others[0] - 1].disk, removed[i], -1);
        assert_false(does_node_start());
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_old_segments_do_not_stay_open),
        cmocka_unit_test(test_a_truncated_segment_is_unlinked),
        cmocka_unit_test(test_one_corrupt_checkpoint_does_not_stop_an_import),
        cmocka_unit_test(test_an_import_notices_a_lost_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
