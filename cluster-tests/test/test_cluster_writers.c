/* Copies of one cluster that use the same bucket. The three machines run one set of disks after the other. */
#include "base/test/support.h"
#include "cluster-tests/test/uploaded_partition.h"
#include "node/core/bucket_claim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct sim_disk *other_disks[CLUSTER_NODES];
static int64_t changes; /* PUTs and DELETEs of anything but a notice */
static int64_t deletions;

static void count_change(struct sim_bucket *changed, enum stele_bucket_op op, const struct sim_object *object)
{
    (void)changed;
    changes += strstr(object->key, "/writers/stopped-") == NULL;
    deletions += op == STELE_BUCKET_DELETE;
}

static void upload_batches(int count)
{
    for (int i = 0; i < count; i++) {
        put_batches(1);
        await_uploads();
    }
    run_ms(500);
}

static void copy_disks(void)
{
    for (int i = 0; i < CLUSTER_NODES; i++) {
        other_disks[i] = sim_disk_copy(cluster.nodes[i].disk);
        sim_disk_abandon(other_disks[i]);
    }
}

static void swap_disks(void)
{
    kill_all();
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct sim_disk *disk = other_disks[i];
        other_disks[i] = sim_disk_copy(cluster.nodes[i].disk);
        sim_server_restore(&cluster.nodes[i], disk);
    }
    run_ms(10); /* the calls that were sent arrive */
    changes = deletions = 0;
}

/* The disks are copied while the nodes run, at offset 4. The original goes on to offset 10, and then the copy runs. */
static void begin_with_copy(bool has_backup)
{
    begin_with_bucket(3);
    bucket.changing = count_change;
    set_topic("remote.storage.enable", "true");
    set_cluster("remote.backup.enable", has_backup ? "true" : "false");
    upload_batches(2);
    copy_disks();
    upload_batches(3);
    swap_disks();
}

static void end_with_copy(void)
{
    for (int i = 0; i < CLUSTER_NODES; i++)
        sim_disk_free(other_disks[i]);
    end_with_bucket();
}

static struct stele_describe_backup_response describe(void)
{
    return ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_BACKUP})->body.describe_backup;
}

static void expect_copy_changes_nothing(bool has_backup)
{
    begin_with_copy(has_backup);
    start_all();
    put_batches(4);
    assert_ok(trim(2).err);
    run_ms(15000);
    assert_int_equal(changes, 0);
    assert_true(describe().writer_state == STELE_WRITER_STOPPED && describe().cause == STELE_BUCKET_OTHER_WRITER);
    assert_int_equal(status().cause, STELE_BUCKET_OTHER_WRITER);
    assert_int_equal(alter_backup(STELE_BACKUP_CHECK), STELE_INVALID_REQUEST);
    assert_int_equal(count_objects("/writers/stopped-"), 1);

    swap_disks();
    start_all();
    assert_int_equal(chain_of(tier()).record_count, 10);
    end_with_copy();
}

static void test_a_copy_with_tiering_alone_changes_nothing(void **state)
{
    (void)state;
    expect_copy_changes_nothing(false);
}

static void test_a_copy_with_a_backup_changes_nothing(void **state)
{
    (void)state;
    expect_copy_changes_nothing(true);
}

/* The copy has records that were not uploaded, so its leader begins at once. */
static void test_no_upload_overtakes_the_reading_of_the_claims(void **state)
{
    (void)state;
    begin_with_copy(false);
    bucket.faults.held_ops = 1 << STELE_BUCKET_LIST;
    start_all();
    put_batches(1);
    run_ms(15000);
    assert_int_equal(changes, 0);
    assert_int_equal(status().cause, STELE_BUCKET_UNCLAIMED);
    end_with_copy();
}

static void test_the_original_keeps_what_a_stopped_copy_reads(void **state)
{
    (void)state;
    begin_with_copy(true);
    start_all();
    run_ms(1000);
    swap_disks();
    start_all();
    upload_batches(1);
    assert_ok(trim(10).err);
    run_ms(10000);
    assert_true(describe().writer_state == STELE_WRITER_CONTESTED && describe().topics[0].end_offsets[0] == 12);
    assert_int_equal(deletions, 0);

    assert_ok(alter_backup(STELE_BACKUP_OTHER_WRITER_GONE));
    expect_no_garbage();
    run_ms(5000);
    assert_true(describe().writer_state == STELE_WRITER_SOLE && describe().cause == STELE_BUCKET_OK);
    assert_in_range(count_objects("/writers/"), 1, 2);
    end_with_copy();
}

static void test_a_rolled_back_cluster_goes_on_when_the_other_is_gone(void **state)
{
    (void)state;
    begin_with_copy(true);
    start_all();
    run_ms(1000);
    set_cluster("remote.backup.history.ms", "20000");
    const size_t pieces = piece_count();
    assert_ok(alter_backup(STELE_BACKUP_OTHER_WRITER_GONE));
    upload_batches(1);
    assert_true(describe().writer_state == STELE_WRITER_SOLE && describe().topics[0].end_offsets[0] == 6);
    run_ms(10000);
    assert_int_equal(piece_count(), pieces + 1); /* the other's snapshots can still be restored */
    run_ms(15000);
    expect_no_garbage();
    assert_int_equal(count_objects("/metadata/g0000000000-"), 0);

    swap_disks(); /* it was not gone */
    start_all();
    run_ms(5000);
    assert_true(describe().writer_state == STELE_WRITER_STOPPED && changes == 0);
    end_with_copy();
}

static void test_a_new_identity_leaves_the_old_objects_alone(void **state)
{
    (void)state;
    char old_home[STELE_BUCKET_HOME_BYTES];
    begin_with_copy(true);
    start_all();
    run_ms(1000);
    (void)snprintf(old_home, sizeof(old_home), "%s", describe().bucket_id);
    const size_t old_count = count_objects(old_home);
    assert_ok(alter_backup(STELE_BACKUP_NEW_IDENTITY));
    upload_batches(2);
    assert_int_equal(chain_of(tier()).record_count, 8);
    assert_ok(trim(6).err);
    kill_all();
    start_all();
    run_ms(10000);
    assert_true(describe().writer_state == STELE_WRITER_SOLE && describe().topics[0].end_offsets[0] == 8);
    assert_string_not_equal(describe().bucket_id, old_home);
    assert_int_equal(count_objects(old_home), old_count);
    assert_int_equal(piece_count(), 5 + 1);
    end_with_copy();
}

/* Another writer begins between two rounds of the controller. */
static void test_a_sweep_reads_the_claims_itself(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_topic("remote.storage.enable", "true");
    upload_batches(2);
    set_cluster("remote.upload.interval.ms", "3600000");
    const struct stele_claim foreign = {.value = backup_record()->claim + (INT64_C(1) << 32)};
    struct stele_bucket_call call = stele_claim_write(describe().bucket_id, &foreign);
    sim_bucket_execute(&bucket, &call);
    assert_ok(trim(4).err);
    run_ms(10000);
    assert_true(backup_record()->writer_state == STELE_WRITER_SOLE && piece_count() == 2);
    end_with_bucket();
}

static void test_restarts_and_failovers_are_no_other_writer(void **state)
{
    (void)state;
    begin_with_bucket(3);
    set_topic("remote.storage.enable", "true");
    bucket.faults = (struct sim_bucket_faults){
        .delay_us = 20000, .lost_responses = 200, .repeats = 300, .repeat_us = 3000000, .short_pages = 300};
    for (int round = 0; round < 8; round++) {
        put_batches(1);
        run_ms(30 * round);
        if (round % 4 == 3)
            kill_all();
        else
            kill_node(cluster_nodes_leader(&cluster), SIM_DEATH_POWER_ADVERSARIAL);
        start_all();
    }
    bucket.faults = (struct sim_bucket_faults){.delay_us = 1000};
    await_uploads();
    run_ms(5000);
    assert_true(describe().writer_state == STELE_WRITER_SOLE && count_objects("/writers/") <= 2);
    end_with_bucket();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_copy_with_tiering_alone_changes_nothing),
        cmocka_unit_test(test_a_copy_with_a_backup_changes_nothing),
        cmocka_unit_test(test_no_upload_overtakes_the_reading_of_the_claims),
        cmocka_unit_test(test_the_original_keeps_what_a_stopped_copy_reads),
        cmocka_unit_test(test_a_rolled_back_cluster_goes_on_when_the_other_is_gone),
        cmocka_unit_test(test_a_new_identity_leaves_the_old_objects_alone),
        cmocka_unit_test(test_a_sweep_reads_the_claims_itself),
        cmocka_unit_test(test_restarts_and_failovers_are_no_other_writer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
