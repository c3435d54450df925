/* What a shard tells the checkpoints about its logs. */
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/partition/partitions.h"
#include "node/test/node_world.h"

/* A replica whose directory was lost is reopened with the old checkpoint's recovery point, in a directory whose name is
 * not synced yet. If the next checkpoint repeated that point, recovery would not scan the records fetched since. */
static void test_a_refilling_replica_does_not_keep_its_old_recovery_point(void **state)
{
    struct stele_uuid id;
    int count = 0;
    struct node_world *world = node_world_new(1, 1);
    (void)state;
    node_world_start(world);
    struct node_conn *conn = node_world_greet(world, 1);
    assert_ok(node_conn_create_topic(conn, "t", 1, &id));
    assert_ok(node_conn_produce(conn, &id, 0)->err);
    struct stele_partition *partition = stele_partition_next(&world->node->context, NULL);
    partition->names.are_synced = false;
    partition->open.recovery_point = 1000;

    struct stele_log_points *points = stele_partitions_points(partition->shard, &count);
    assert_int_equal(count, 1);
    assert_in_range(points->recovery_point, 0, stele_log_recovery_point(partition->log));
    assert_in_range(points->high_watermark, 0, points->recovery_point);
    stele_log_points_free(partition->shard->env->mem, points, count);
    node_world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_refilling_replica_does_not_keep_its_old_recovery_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
