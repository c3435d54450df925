/* What the simulator's checkers read from the files of a log. */
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "storage/files/log_state.h"
#include "storage/test/log_world.h"

#include <stdlib.h>

static const struct stele_uuid topic_id = {{1}};

/* -1: no deleted segment has the offset. */
static int32_t deleted_epoch(struct log_world *w, int64_t offset)
{
    struct stele_batch_header header;
    size_t count = 0;
    uint8_t *bytes = cluster_log_deleted_batch(w->disk, WORLD_DIR, offset, &header, &count);
    if (bytes == NULL)
        return -1;
    assert_ok(stele_batch_check(bytes, count, &header));
    assert_int_equal(header.base_offset, offset);
    free(bytes);
    return header.partition_leader_epoch;
}

static void test_a_deleted_batch_is_not_confused_with_a_truncated_one(void **state)
{
    struct log_world *w = *state;
    world_open(w);
    world_append(w, 3, 1);
    assert_ok(stele_log_roll(w->log, STELE_REASON_GAP));
    world_append(w, 2, 1);
    assert_int_equal(deleted_epoch(w, 4), -1);
    assert_ok(stele_log_truncate(w->log, 2));
    assert_int_equal(deleted_epoch(w, 2), -1);
    world_append(w, 3, 2);
    assert_ok(stele_log_restart_at(w->log, 5));
    assert_int_equal(deleted_epoch(w, 4), 2);
    assert_int_equal(deleted_epoch(w, 5), -1);
}

static int64_t durable_start(struct log_world *w, int32_t partition)
{
    return cluster_log_durable_start(w->disk, w->test.env.mem, "./" WORLD_DIR, &topic_id, partition);
}

static void test_only_a_synced_start_offset_is_durable(void **state)
{
    struct log_world *w = *state;
    struct stele_vfs *vfs = world_vfs(w);
    struct stele_log_state log_state = STELE_LOG_STATE_NONE;
    assert_ok(vfs->ops->sync_dir(vfs, "."));
    log_state.first_base = 7;
    assert_ok(stele_log_state_write(vfs, WORLD_DIR, &log_state, false));
    assert_int_equal(durable_start(w, 0), 0);
    assert_ok(stele_log_state_write(vfs, WORLD_DIR, &log_state, true));
    assert_int_equal(durable_start(w, 0), 7);

    struct stele_manifest_entry entry = {
        .topic = "t", .topic_id = topic_id, .log_start_offset = 9, .high_watermark = 20};
    struct stele_manifest manifest = {.mem = w->test.env.mem, .generation = 1, .entries = &entry, .count = 1};
    struct stele_manifest_files files = {.first = 0};
    assert_ok(stele_manifest_write(&manifest, vfs, ".", &files));
    assert_int_equal(durable_start(w, 0), 9);
    assert_int_equal(durable_start(w, 1), 7);
    entry.log_start_offset = 12;
    manifest.generation++;
    sim_disk_arm(w->disk, 1, &(struct sim_disk_fault){.ops = SIM_DISK_BIT(SIM_DISK_SYNC), .is_crash = true});
    assert_int_equal(stele_manifest_write(&manifest, vfs, ".", &files), STELE_IO);
    assert_int_equal(durable_start(w, 0), 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_deleted_batch_is_not_confused_with_a_truncated_one, world_set_up,
                                        world_tear_down),
        cmocka_unit_test_setup_teardown(test_only_a_synced_start_offset_is_durable, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
