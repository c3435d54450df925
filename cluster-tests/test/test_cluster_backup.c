/* The controller's uploads of metadata snapshots, on three whole nodes. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdlib.h>

static struct sim_bucket bucket;

static int set_up(void **state)
{
    static const int places[] = {1, 2};
    (void)state;
    begin_nodes(1, "remote.backup.enable", "true");
    cluster_nodes_set(&cluster, "remote.upload.interval.ms", "2000");
    sim_bucket_init(&bucket, &cluster.world);
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].bucket = &bucket;
    begin_topic(places, 2, "1");
    assert_ok(put(-1, 5));
    cluster_nodes_run(&cluster, 3 * SECOND_US);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cluster_nodes_stop(&cluster);
    sim_bucket_deinit(&bucket);
    end();
    return 0;
}

static struct stele_describe_backup_response describe(void)
{
    const struct stele_describe_backup_response response =
        ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_BACKUP})->body.describe_backup;
    assert_ok(response.err);
    assert_int_equal(response.topic_count, 1);
    return response;
}

static int snapshot_count(void)
{
    int count = 0;
    for (size_t i = 0; i < bucket.count; i++)
        count += strstr(bucket.objects[i].key, "/metadata/") != NULL;
    return count;
}

static void test_snapshots_follow_the_uploads(void **state)
{
    (void)state;
    assert_int_equal(describe().topics[0].end_offsets[0], 5);
    assert_ok(put(-1, 3));
    assert_int_equal(describe().topics[0].end_offsets[0], 5);
    cluster_nodes_run(&cluster, 2500000);
    assert_int_equal(describe().topics[0].end_offsets[0], 8);

    const int64_t puts = bucket.started[STELE_BUCKET_PUT];
    const int count = snapshot_count();
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_int_equal(bucket.started[STELE_BUCKET_PUT] - puts, 2 * 5); /* a claim and a snapshot */
    assert_int_equal(snapshot_count() - count, 5);
}

static void refuse_snapshots(struct sim_bucket *called, const struct stele_bucket_call *call)
{
    called->faults.refused_ops = strstr(call->key, "/metadata/") != NULL ? 1 << STELE_BUCKET_PUT : 0;
}

static void test_an_outage_claims_no_snapshot(void **state)
{
    (void)state;
    const int64_t offset = describe().snapshot_offset;
    bucket.called = refuse_snapshots;
    bucket.faults.cause = STELE_BUCKET_CLOCK;
    cluster_nodes_run(&cluster, 5 * SECOND_US);
    assert_int_equal(describe().cause, STELE_BUCKET_CLOCK);
    assert_int_equal(describe().snapshot_offset, offset);

    kill_node(controller, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 10 * SECOND_US);
    assert_false(describe().has_end_offsets);
    bucket.called = NULL;
    bucket.faults.refused_ops = 0;
    cluster_nodes_run(&cluster, 2 * SECOND_US);
    const struct stele_describe_backup_response response = describe();
    assert_true(response.has_end_offsets && response.snapshot_offset > offset && response.cause == STELE_BUCKET_OK);
    assert_int_equal(response.topics[0].end_offsets[0], 5);
}

/* The teardown stops the nodes cleanly. */
static void test_a_hanging_upload_does_not_delay_a_stop(void **state)
{
    (void)state;
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    cluster_nodes_run(&cluster, 3 * SECOND_US);
    assert_false(stele_list_is_empty(&bucket.calls));
}

static void test_a_node_is_freed_during_an_upload(void **state)
{
    test_a_hanging_upload_does_not_delay_a_stop(state);
    kill_node(controller, SIM_DEATH_KILL);
    bucket.faults.held_ops = 0;
    cluster_nodes_start(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_snapshots_follow_the_uploads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_outage_claims_no_snapshot, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_hanging_upload_does_not_delay_a_stop, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_node_is_freed_during_an_upload, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
