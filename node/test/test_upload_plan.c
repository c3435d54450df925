/* The decisions of the uploader that its tests on a cluster do not reach. */
#include "base/test/support.h"
#include "node/upload/sweep.h"
#include "node/upload/upload_plan.h"

#include <stdlib.h>

static struct stele_log_config config;
static struct stele_tier_record tier;
static struct stele_uploaded_log local;
static const struct stele_upload_memory overdue = {.has_bucket = true, .is_overdue = true};

static struct stele_tier_piece piece(int32_t version, int64_t base_offset)
{
    return (struct stele_tier_piece){.leader_epoch = 5,
                                     .nonce = stele_upload_nonce(version, 0),
                                     .base_offset = base_offset,
                                     .end_offset = base_offset + 10,
                                     .data_bytes = 100,
                                     .footer_bytes = 1,
                                     .end_position = 10 * base_offset + 100,
                                     .timestamp = 1000};
}

/* The bucket has the offsets 10 to 39, and the local log 30 to 49. */
static int set_up(void **state)
{
    (void)state;
    stele_log_config_default(&config);
    config.remote_storage = true;
    tier = (struct stele_tier_record){.version = 9,
                                      .is_tiered = true,
                                      .start_offset = 10,
                                      .end_offset = 40,
                                      .head = piece(8, 30),
                                      .first = piece(6, 10)};
    local = (struct stele_uploaded_log){.tier = &tier,
                                        .config = &config,
                                        .start_offset = 30,
                                        .stable_offset = 50,
                                        .high_watermark = 50,
                                        .sealed_end = INT64_MAX,
                                        .truncated_end = -1,
                                        .expiry_ms = 2000,
                                        .lagged_offset = INT64_MAX};
    return 0;
}

static void test_an_open_transaction_is_not_uploaded(void **state)
{
    (void)state;
    local.stable_offset = 45;
    const struct stele_upload_plan plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.uploads && plan.from == 40 && plan.bound == 45);
    local.stable_offset = 40;
    assert_false(stele_upload_plan(&local, &overdue).is_waiting);
}

static void test_a_truncation_lowers_the_end_and_then_the_head(void **state)
{
    (void)state;
    local.truncated_end = local.start_offset = local.stable_offset = local.high_watermark = 25;
    struct stele_upload_plan plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.commits && plan.next.end_offset == 25 && stele_tier_is_valid(&plan.next));
    tier = plan.next;
    plan = stele_upload_plan(&local, &overdue);
    assert_true(!plan.commits && plan.seek == STELE_SEEK_NONE);

    local.truncated_end = -1;
    local.stable_offset = local.high_watermark = 30;
    plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.seek == STELE_SEEK_HEAD && plan.target.offset == 24 && !plan.uploads);
    const struct stele_tier_piece middle = piece(7, 20);
    tier = stele_upload_sought(&tier, plan.seek,
                               &(struct stele_piece_entry){.ref = stele_tier_piece_ref(&middle), .end_position = 300});
    plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.uploads && plan.from == 25);

    local.truncated_end = 5;
    plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.next.start_offset == 5 && plan.next.end_offset == 5 && !stele_tier_has_pieces(&plan.next));
}

static void test_retention_needs_a_trusted_clock_and_own_records(void **state)
{
    (void)state;
    config.retention_ms = 500;
    assert_int_equal(stele_upload_plan(&local, &overdue).seek, STELE_SEEK_FIRST);
    local.is_copy = true;
    assert_int_equal(stele_upload_plan(&local, &overdue).seek, STELE_SEEK_NONE);
    local.is_copy = false;
    local.expiry_ms = -1;
    assert_int_equal(stele_upload_plan(&local, &overdue).seek, STELE_SEEK_NONE);
}

static void test_a_changed_default_deletes_nothing(void **state)
{
    (void)state;
    config.remote_storage = false;
    const struct stele_upload_plan plan = stele_upload_plan(&local, &overdue);
    assert_true(!plan.commits && !plan.uploads);
}

/* Any commit stamps the record with the new leader epoch, after which no later leader looks for a divergence. */
static void test_a_divergence_is_committed_first(void **state)
{
    (void)state;
    config.remote_storage = tier.is_tiered = false;
    local.is_backed_up = local.has_diverged = true;
    struct stele_upload_plan plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.commits && plan.next.is_outdated);
    local.truncated_end = 35;
    plan = stele_upload_plan(&local, &overdue);
    assert_true(plan.commits && plan.next.is_outdated);
}

/* Commits the next record if the plan has one, and returns until when it keeps superseded objects. */
static int64_t kept_until_at(int64_t expiry_ms)
{
    local.expiry_ms = expiry_ms;
    struct stele_upload_plan plan = stele_upload_plan(&local, &overdue);
    if (plan.commits) {
        stele_upload_keep_superseded(&local, &plan.next);
        tier = plan.next;
    }
    assert_false(stele_upload_plan(&local, &overdue).commits);
    return tier.superseded_until_ms;
}

static void test_only_a_trusted_clock_dates_a_superseded_backup(void **state)
{
    (void)state;
    config.remote_storage = tier.is_tiered = false;
    config.retention_ms = 500;
    local.start_offset = tier.start_offset;
    local.is_backed_up = local.has_diverged = true;
    local.superseded_until_ms = STELE_SUPERSEDED_UNDATED;
    assert_int_equal(kept_until_at(-1), STELE_SUPERSEDED_UNDATED);
    local.has_diverged = false; /* as in the next leader */
    local.superseded_until_ms = 0;
    assert_int_equal(kept_until_at(5000), 5500);
    assert_int_equal(kept_until_at(-1), 5500);
    local.is_clock_ahead = true;
    assert_int_equal(kept_until_at(-1), STELE_SUPERSEDED_UNDATED);
    local.is_clock_ahead = false;
    tier.head.timestamp = 9000;
    assert_int_equal(kept_until_at(6000), 9500);
    assert_int_equal(kept_until_at(9499), 9500);
    assert_int_equal(kept_until_at(9500), 0);
}

static void test_a_timestamp_that_is_no_date_keeps_no_superseded_backup(void **state)
{
    (void)state;
    config.remote_storage = tier.is_tiered = false;
    config.retention_ms = 500;
    local.start_offset = tier.start_offset;
    local.is_backed_up = local.has_diverged = true;
    local.superseded_until_ms = STELE_SUPERSEDED_UNDATED;
    tier.head.timestamp = INT64_C(1800000000000000);
    assert_int_equal(kept_until_at(5000), 5500);
}

static void test_a_lost_draft_becomes_garbage_before_the_next_begins(void **state)
{
    (void)state;
    config.remote_storage = tier.is_tiered = false;
    local.is_backed_up = tier.is_outdated = true;
    local.start_offset = tier.start_offset;
    struct stele_tier_record draft = {
        .start_offset = 10, .end_offset = 20, .head = piece(9, 10), .first = piece(9, 10)};
    assert_true(stele_upload_keeps_draft(&local, &draft));
    struct stele_upload_plan plan = stele_upload_plan(&local, &(struct stele_upload_memory){.draft = &draft});
    assert_true(plan.uploads && plan.is_new_chain && plan.from == 20);
    local.tombstone_horizon = 21;
    assert_false(stele_upload_keeps_draft(&local, &draft));
    plan = stele_upload_plan(&local, &(struct stele_upload_memory){.has_lost_draft = true});
    assert_true(plan.commits && plan.next.is_outdated && plan.next.end_offset == 40);
}

static enum stele_object_fate fate_of(int32_t leader_epoch, int32_t base_version)
{
    const struct stele_piece_ref object = {.leader_epoch = leader_epoch, .nonce = stele_upload_nonce(base_version, 7)};
    return stele_upload_fate(&tier, 6, &object);
}

static void test_only_what_can_never_be_committed_is_garbage(void **state)
{
    (void)state;
    assert_int_equal(fate_of(5, 5), STELE_OBJECT_GARBAGE);
    assert_int_equal(fate_of(5, 9), STELE_OBJECT_IF_UNNAMED);
    assert_int_equal(fate_of(6, 8), STELE_OBJECT_IF_UNNAMED);
    assert_int_equal(fate_of(6, 9), STELE_OBJECT_OPEN);
    assert_int_equal(fate_of(7, 1), STELE_OBJECT_OPEN);
    tier.first.cluster_id.bytes[0] = 1; /* of the cluster from which this one was restored */
    assert_int_equal(fate_of(5, 5), STELE_OBJECT_IF_UNNAMED);
}

static void test_a_deletion_waits_for_the_next_metadata_backup(void **state)
{
    static struct stele_node_context node;
    (void)state;
    node.backup_offset = 70;
    assert_int_equal(stele_sweep_scope_of(&node, false, 70), STELE_SWEEP_ALL);
    assert_int_equal(stele_sweep_scope_of(&node, true, 70), STELE_SWEEP_NOTHING);
    node.backup_offset++;
    assert_int_equal(stele_sweep_scope_of(&node, true, 70), STELE_SWEEP_ALL);
}

static void test_a_backup_of_an_earlier_cluster_is_replaced(void **state)
{
    const struct stele_upload_memory memory = {.has_bucket = true, .is_inherited = true};
    (void)state;
    assert_false(stele_upload_plan(&local, &memory).is_new_chain);
    config.remote_storage = tier.is_tiered = false;
    local.is_backed_up = true;
    local.start_offset = tier.start_offset;
    assert_false(stele_upload_plan(&local, &overdue).is_new_chain);
    const struct stele_upload_plan plan = stele_upload_plan(&local, &memory);
    assert_true(plan.is_new_chain && plan.uploads && plan.from == tier.start_offset);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_open_transaction_is_not_uploaded, set_up),
        cmocka_unit_test_setup(test_a_truncation_lowers_the_end_and_then_the_head, set_up),
        cmocka_unit_test_setup(test_retention_needs_a_trusted_clock_and_own_records, set_up),
        cmocka_unit_test_setup(test_a_changed_default_deletes_nothing, set_up),
        cmocka_unit_test_setup(test_a_divergence_is_committed_first, set_up),
        cmocka_unit_test_setup(test_only_a_trusted_clock_dates_a_superseded_backup, set_up),
        cmocka_unit_test_setup(test_a_timestamp_that_is_no_date_keeps_no_superseded_backup, set_up),
        cmocka_unit_test_setup(test_a_lost_draft_becomes_garbage_before_the_next_begins, set_up),
        cmocka_unit_test_setup(test_only_what_can_never_be_committed_is_garbage, set_up),
        cmocka_unit_test_setup(test_a_deletion_waits_for_the_next_metadata_backup, set_up),
        cmocka_unit_test_setup(test_a_backup_of_an_earlier_cluster_is_replaced, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
