/* The causes and figures that cluster-tests/process/verdicts.py cannot hold still on real nodes. */
#include "base/bucket.h"
#include "base/test/support.h"
#include "verdict/letters.h"
#include "verdict/replicas.h"
#include "verdict/restore.h"

#define ON .url = "s3://logs", .is_enabled = true, .snapshot_offset = 5
#define KNOWN ON, .has_end_offsets = true

/* The log has the offsets 10 to 29. */
static void test_restore(void **state)
{
    static const struct {
        struct stele_describe_backup_response backup;
        struct stele_tier_status tier;
        int64_t saved_end;
        const char *state, *cause;
        int64_t lost_offsets;
    } cases[] = {
        {{KNOWN}, {.cause = 0}, 40, "current", "none", 0},
        {{KNOWN}, {.cause = 0}, 5, "behind", "waiting", 20},
        {{KNOWN}, {.cause = 0}, -1, "behind", "new_partition", 20},
        {{KNOWN}, {.superseded_end_offset = 9}, 29, "superseded", "log_lost_records", 1},
        {{KNOWN}, {.is_unverified = true}, 30, "unknown", "unverified", -1},
        {{KNOWN}, {.lost_end_offset = 15, .is_unverified = true}, 28, "failing", "objects_missing", 7},
        {{KNOWN, .is_unverified = true}, {.cause = 0}, 30, "unknown", "unverified", -1},
        {{KNOWN, .is_unchecked = true}, {.cause = 0}, 30, "unknown", "check_timed_out", -1},
        {{KNOWN, .hidden_count = 1}, {.cause = 0}, 30, "unknown", "hidden_topics", -1},
        {{KNOWN, .writer_state = STELE_WRITER_UNCLAIMED}, {.cause = 0}, 30, "unknown", "unclaimed", 0},
        {{KNOWN, .cause = STELE_BUCKET_NO_OBJECT}, {.cause = 0}, 30, "failing", "snapshot_lost", -1},
        {{ON}, {.cause = 0}, -1, "unknown", "no_snapshot", -1},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const struct stele_restore_partition partition = {true, 10, 30, &cases[i].tier, cases[i].saved_end};
        struct stele_restore_verdict verdict = stele_restore_judge_controller(&cases[i].backup);
        stele_restore_merge(&verdict, stele_restore_judge_partition(&cases[i].backup, &partition));
        assert_string_equal(stele_restore_cause_name(verdict.cause), cases[i].cause);
        assert_string_equal(stele_restore_state_name(stele_restore_cluster_state(verdict.cause)), cases[i].state);
        assert_int_equal(verdict.lost_offsets, cases[i].lost_offsets);
    }
    assert_int_equal(stele_restore_cluster_state(stele_restore_judge_controller(NULL).cause), STELE_RESTORE_UNKNOWN);
}

static void test_an_added_replica_hides_no_missing_one(void **state)
{
    static const int32_t ids[] = {1, 2, 3};
    struct stele_replicas_facts facts = {ids, ids + 1, ids + 2, 3, 2, 1, 0, true, false};
    (void)state;
    assert_string_equal(stele_replicas_judge(&facts).state, "under_replicated");
    facts.isr = ids;
    assert_string_equal(stele_replicas_judge(&facts).state, "reassigning");
    facts.is_leader_silent = true;
    assert_string_equal(stele_replicas_judge(&facts).state, "unknown");
}

static void test_what_cannot_be_told_is_unknown(void **state)
{
    struct stele_group_tally tally = {.is_share = true};
    (void)state;
    /* NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): a cause from a later release */
    assert_int_equal(stele_letters_judge((enum stele_letters_cause)15, &tally, true), STELE_LETTERS_UNCHECKED);
    for (int i = 0; i < 2; i++)
        stele_group_tally_add(&tally, &(struct stele_group_offset){.lag_records = INT64_MAX});
    assert_int_equal(stele_lag_judge(&tally), STELE_LAG_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_restore),
        cmocka_unit_test(test_an_added_replica_hides_no_missing_one),
        cmocka_unit_test(test_what_cannot_be_told_is_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
