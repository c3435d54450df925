/* How long the cluster is without a controller when disks are slow or nodes stall. All times are simulated. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdlib.h>

enum { MS_US = 1000, SEEDS = 6 };

static void set_sync_ms(int32_t node_id, int64_t ms)
{
    struct sim_disk *disk = cluster.nodes[node_id - 1].disk;
    sim_disk_mend(disk, "*");
    if (ms > 0)
        sim_disk_break(disk, "*", SIM_DISK_BIT(SIM_DISK_SYNC) | SIM_DISK_BIT(SIM_DISK_SYNC_DIR), STELE_OK, ms * MS_US);
}

static void set_all_sync_ms(int64_t ms)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        set_sync_ms(id, ms);
}

static void freeze(int32_t node_id, int64_t ms)
{
    sim_process_pause(&cluster.nodes[node_id - 1].process, ms * MS_US);
}

/* The controller also leads the partition. The seed chooses the phase of the fetches. */
static void begin_with(uint64_t seed, const char *name, const char *value)
{
    const int replicas[] = {0, 1, 2};
    begin_nodes(seed, name, value);
    begin_topic(replicas, 3, "2");
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    cluster_nodes_run(&cluster, (int64_t)(3000 + seed * 170) * MS_US);
}

static void finish(void)
{
    set_all_sync_ms(0);
    cluster_nodes_run(&cluster, 15 * SECOND_US);
    cluster_nodes_start(&cluster);
    end();
}

static int32_t epoch_of(int32_t node_id)
{
    return cluster_nodes_control(&cluster, node_id)->mlog.quorum.election.epoch;
}

static int32_t successor_of(int32_t old_id)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        const struct stele_controller *control = cluster_nodes_control(&cluster, id);
        if (id != old_id && control != NULL && stele_metadata_log_is_active(&control->mlog))
            return id;
    }
    return 0;
}

static int64_t ms_until_replaced(int32_t old_id)
{
    int64_t ms = 0;
    for (; ms < 60000 && successor_of(old_id) == 0; ms += 50)
        cluster_nodes_run(&cluster, 50 * MS_US);
    return ms;
}

static bool has_new_leader(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id != controller;
}

/* The successor stays, and moves the partition that the killed controller led. */
static void expect_failover(int64_t limit_ms)
{
    kill_node(controller, SIM_DEATH_KILL);
    assert_in_range(ms_until_replaced(controller), 0, limit_ms);
    const int32_t successor = successor_of(controller), epoch = epoch_of(successor);
    cluster_nodes_until(&cluster, has_new_leader, "another node leads the partition");
    cluster_nodes_run(&cluster, 20 * SECOND_US);
    assert_int_equal(epoch_of(successor), epoch);
    assert_ok(put(-1, 1));
}

/* An election takes seven syncs one after another: two for the votes, two for the leader's state, and three for the
 * first record of the epoch. */
static void test_all_disks_are_slow(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        const int64_t sync_ms = seed < SEEDS ? 700 : 2000;
        begin_with(seed, NULL, NULL);
        set_all_sync_ms(sync_ms);
        expect_failover(7 * sync_ms + 500);
        finish();
    }
}

static void test_only_one_survivor_is_slow(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        begin_with(seed, NULL, NULL);
        set_sync_ms(others[seed % 2], seed < SEEDS ? 700 : 2000);
        expect_failover(15000);
        finish();
    }
}

static void test_timeouts_shrink_again(void **state)
{
    (void)state;
    begin_with(1, NULL, NULL);
    set_all_sync_ms(2000);
    expect_failover(15000);
    set_all_sync_ms(0);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the node is back");
    const int32_t frozen = cluster_nodes_leader(&cluster);
    freeze(frozen, 10000);
    assert_in_range(ms_until_replaced(frozen), 0, 2500);
    finish();
}

static void test_slow_syncs_depose_no_controller(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 3; seed++) {
        begin_with(seed, NULL, NULL);
        const int32_t epoch = epoch_of(controller);
        set_all_sync_ms(2500);
        for (int i = 0; i < 4; i++)
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.ms", i % 2 == 0 ? "86400000" : NULL));
        assert_int_equal(epoch_of(controller), epoch);
        finish();
    }
}

/* As on an overloaded machine: all timeouts have passed when the nodes run again. */
static void test_a_stall_of_all_nodes_deposes_no_controller(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_with(seed, NULL, NULL);
        const int32_t epoch = epoch_of(controller);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            freeze(id, id == controller ? 4200 : 4000);
        cluster_nodes_run(&cluster, 10 * SECOND_US);
        assert_int_equal(epoch_of(controller), epoch);
        finish();
    }
}

static void test_writes_resume_after_a_silent_controller(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 2 * (uint64_t)SEEDS; seed++) {
        begin_with(seed, NULL, NULL);
        const int64_t began_us = sim_world_now_us(&cluster.world);
        if (seed < SEEDS)
            freeze(controller, 10000);
        for (int i = 0; i < 2 && seed >= SEEDS; i++)
            cut(controller, others[i], true);
        assert_in_range(ms_until_replaced(controller), 0, 2500);
        cluster_nodes_run(&cluster, SECOND_US);
        const struct stele_image *image = &cluster_nodes_control(&cluster, successor_of(controller))->mlog.image;
        assert_ok(put_to(&topic_id, stele_image_topic_named(image, "t")->partitions[0].state.leader_id, -1, 1, 10));
        assert_in_range(sim_world_now_us(&cluster.world) - began_us, 0, 5 * SECOND_US);
        for (int i = 0; i < 2 && seed >= SEEDS; i++)
            cut(controller, others[i], false);
        finish();
    }
}

static void test_the_fetch_timeout_is_a_setting(void **state)
{
    (void)state;
    for (int64_t timeout_ms = 400; timeout_ms <= 6400; timeout_ms *= 16) {
        begin_with(1, "controller.quorum.fetch.timeout.ms", timeout_ms == 400 ? "400" : "6400");
        assert_int_equal(cluster_nodes_leader(&cluster), controller);
        freeze(controller, 10000);
        const int64_t ms = ms_until_replaced(controller);
        assert_in_range(ms, timeout_ms - stele_min_i64(timeout_ms / 2, 600), timeout_ms + 400);
        finish();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_disks_are_slow),
        cmocka_unit_test(test_only_one_survivor_is_slow),
        cmocka_unit_test(test_timeouts_shrink_again),
        cmocka_unit_test(test_slow_syncs_depose_no_controller),
        cmocka_unit_test(test_a_stall_of_all_nodes_deposes_no_controller),
        cmocka_unit_test(test_writes_resume_after_a_silent_controller),
        cmocka_unit_test(test_the_fetch_timeout_is_a_setting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
