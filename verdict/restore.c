#include "verdict/restore.h"

#include "base/bucket.h"

static const struct {
    enum stele_restore_state state;
    const char *name, *text;
} causes[STELE_RESTORE_CAUSES] = {
    [STELE_RESTORE_NO_CAUSE] = {STELE_RESTORE_CURRENT, "none", "the backup has every record"},
    [STELE_RESTORE_WAITING] = {STELE_RESTORE_BEHIND, "waiting", "records wait for the next upload"},
    [STELE_RESTORE_NEW_PARTITION] = {STELE_RESTORE_MISSING, "new_partition",
                                     "a partition is newer than the last snapshot"},
    [STELE_RESTORE_LOG_LOST_RECORDS] = {STELE_RESTORE_SUPERSEDED, "log_lost_records",
                                        "a leader lacked records that were backed up"},
    [STELE_RESTORE_HIDDEN_TOPICS] = {STELE_RESTORE_UNKNOWN, "hidden_topics", "you may not describe every topic"},
    [STELE_RESTORE_NO_LEADER] = {STELE_RESTORE_UNKNOWN, "no_leader",
                                 "a partition is offline, or its leader does not respond"},
    [STELE_RESTORE_UNVERIFIED] = {STELE_RESTORE_UNKNOWN, "unverified",
                                  "the bucket may have lost objects, and the audit has not ended"},
    [STELE_RESTORE_UNCLAIMED] = {STELE_RESTORE_UNKNOWN, "unclaimed",
                                 "the controller has yet to check the bucket for another writer"},
    [STELE_RESTORE_NO_SNAPSHOT] = {STELE_RESTORE_UNKNOWN, "no_snapshot",
                                   "this controller has not uploaded a snapshot yet"},
    [STELE_RESTORE_CHECK_TIMED_OUT] = {STELE_RESTORE_UNKNOWN, "check_timed_out",
                                       "the bucket did not respond to the controller in time"},
    [STELE_RESTORE_NO_CONTROLLER] = {STELE_RESTORE_UNKNOWN, "no_controller",
                                     "the controller did not describe the backup"},
    [STELE_RESTORE_UPLOAD_FAILS] = {STELE_RESTORE_FAILING, "upload_fails", "a leader's requests to the bucket fail"},
    [STELE_RESTORE_OBJECTS_MISSING] = {STELE_RESTORE_FAILING, "objects_missing", "the bucket lacks objects"},
    [STELE_RESTORE_SNAPSHOT_LOST] = {STELE_RESTORE_FAILING, "snapshot_lost",
                                     "a restore would not find the newest snapshot"},
    [STELE_RESTORE_SNAPSHOT_FAILS] = {STELE_RESTORE_FAILING, "snapshot_fails",
                                      "the controller's requests to the bucket fail"},
    [STELE_RESTORE_OTHER_WRITER] = {STELE_RESTORE_FAILING, "other_writer", "the bucket has another writer"},
    [STELE_RESTORE_NOT_ENABLED] = {STELE_RESTORE_OFF, "not_enabled", "the cluster has no backup"},
};

struct stele_missing_range stele_restore_missing_range(const struct stele_tier_status *tier)
{
    if (tier == NULL || tier->lost_end_offset <= 0)
        return (struct stele_missing_range){.end_offset = 0};
    const int64_t offset = stele_max_i64(tier->lost_offset, tier->start_offset);
    return (struct stele_missing_range){.offset = offset,
                                        .end_offset = tier->lost_end_offset,
                                        .is_on_disk = !tier->is_tiered || offset >= tier->local_start_offset};
}

static bool is_loss(int32_t cause)
{
    return cause == STELE_BUCKET_NO_OBJECT || cause == STELE_BUCKET_CORRUPT;
}

static enum stele_restore_cause cause_of_controller(const struct stele_describe_backup_response *backup)
{
    if (!backup->is_enabled || backup->url[0] == 0)
        return STELE_RESTORE_NOT_ENABLED;
    if (backup->writer_state >= STELE_WRITER_CONTESTED || backup->cause == STELE_BUCKET_OTHER_WRITER)
        return STELE_RESTORE_OTHER_WRITER;
    if (backup->cause != STELE_BUCKET_OK)
        return is_loss(backup->cause) ? STELE_RESTORE_SNAPSHOT_LOST : STELE_RESTORE_SNAPSHOT_FAILS;
    if (backup->is_unchecked)
        return STELE_RESTORE_CHECK_TIMED_OUT;
    if (backup->snapshot_offset <= 0 || !backup->has_end_offsets)
        return STELE_RESTORE_NO_SNAPSHOT;
    if (backup->writer_state != STELE_WRITER_SOLE)
        return STELE_RESTORE_UNCLAIMED;
    if (backup->is_unverified)
        return STELE_RESTORE_UNVERIFIED;
    return backup->hidden_count > 0 ? STELE_RESTORE_HIDDEN_TOPICS : STELE_RESTORE_NO_CAUSE;
}

/* Why the controller's end offsets do not tell what a restore would have. */
static enum stele_restore_cause cause_of_offsets(const struct stele_describe_backup_response *backup)
{
    return backup == NULL                                    ? STELE_RESTORE_NO_CAUSE
           : backup->is_unchecked                            ? STELE_RESTORE_CHECK_TIMED_OUT
           : !backup->has_end_offsets                        ? STELE_RESTORE_NO_SNAPSHOT
           : backup->is_unverified || is_loss(backup->cause) ? STELE_RESTORE_UNVERIFIED
                                                             : STELE_RESTORE_NO_CAUSE;
}

struct stele_restore_verdict stele_restore_judge_controller(const struct stele_describe_backup_response *backup)
{
    if (backup == NULL)
        return (struct stele_restore_verdict){
            .cause = STELE_RESTORE_NO_CONTROLLER, .saved_offsets = -1, .lost_offsets = -1};
    const int64_t offsets = backup->hidden_count > 0 || cause_of_offsets(backup) != STELE_RESTORE_NO_CAUSE ? -1 : 0;
    return (struct stele_restore_verdict){.cause = cause_of_controller(backup),
                                          .failure = backup->cause != STELE_BUCKET_OK ? backup->failure : NULL,
                                          .saved_offsets = offsets,
                                          .lost_offsets = offsets};
}

static enum stele_restore_cause cause_of_tier(const struct stele_tier_status *tier)
{
    return tier == NULL                                        ? STELE_RESTORE_NO_CAUSE
           : tier->lost_end_offset > 0 || is_loss(tier->cause) ? STELE_RESTORE_OBJECTS_MISSING
           : tier->cause != STELE_BUCKET_OK                    ? STELE_RESTORE_UPLOAD_FAILS
           : tier->is_unverified                               ? STELE_RESTORE_UNVERIFIED
           : tier->superseded_end_offset > 0                   ? STELE_RESTORE_LOG_LOST_RECORDS
                                                               : STELE_RESTORE_NO_CAUSE;
}

static int64_t count_saved(const struct stele_restore_partition *partition)
{
    const struct stele_missing_range missing = stele_restore_missing_range(partition->tier);
    const int64_t start = partition->start_offset;
    const int64_t end = stele_min_i64(stele_max_i64(partition->saved_end, start), partition->end_offset);
    return end - start -
           stele_max_i64(stele_min_i64(missing.end_offset, end) - stele_max_i64(missing.offset, start), 0);
}

struct stele_restore_verdict stele_restore_judge_partition(const struct stele_describe_backup_response *backup,
                                                           const struct stele_restore_partition *partition)
{
    struct stele_restore_verdict verdict = {
        .cause = STELE_RESTORE_NO_LEADER, .partition_count = 1, .saved_offsets = -1, .lost_offsets = -1};
    if (!partition->has_leader || partition->start_offset < 0 || partition->end_offset < partition->start_offset)
        return verdict;
    const enum stele_restore_cause of_offsets = cause_of_offsets(backup), of_tier = cause_of_tier(partition->tier);
    verdict.cause = of_tier > of_offsets ? of_tier : of_offsets;
    if (partition->tier != NULL && partition->tier->cause != STELE_BUCKET_OK)
        verdict.failure = partition->tier->message;
    /* A leader that has found a loss gives a lower bound, even while the others still look. */
    if (causes[verdict.cause].state == STELE_RESTORE_UNKNOWN || (backup != NULL && !backup->has_end_offsets))
        return verdict;
    verdict.saved_offsets = count_saved(partition);
    verdict.lost_offsets = partition->end_offset - partition->start_offset - verdict.saved_offsets;
    if (verdict.cause == STELE_RESTORE_NO_CAUSE && partition->saved_end < 0)
        verdict.cause = STELE_RESTORE_NEW_PARTITION;
    else if (verdict.cause == STELE_RESTORE_NO_CAUSE && verdict.lost_offsets > 0)
        verdict.cause = STELE_RESTORE_WAITING;
    return verdict;
}

static int64_t add_known(int64_t sum, int64_t more)
{
    return sum < 0 || more < 0 || more > INT64_MAX - sum ? -1 : sum + more;
}

void stele_restore_merge(struct stele_restore_verdict *verdict, struct stele_restore_verdict part)
{
    if (part.cause > verdict->cause) {
        verdict->cause = part.cause;
        verdict->failure = part.failure;
        verdict->partition_count = 0;
    }
    verdict->partition_count += part.cause == verdict->cause ? part.partition_count : 0;
    verdict->saved_offsets = add_known(verdict->saved_offsets, part.saved_offsets);
    verdict->lost_offsets = add_known(verdict->lost_offsets, part.lost_offsets);
}

enum stele_restore_state stele_restore_topic_state(enum stele_restore_cause cause)
{
    return causes[cause].state;
}

enum stele_restore_state stele_restore_cluster_state(enum stele_restore_cause cause)
{
    return causes[cause].state == STELE_RESTORE_MISSING ? STELE_RESTORE_BEHIND : causes[cause].state;
}

const char *stele_restore_state_name(enum stele_restore_state state)
{
    static const char *const names[STELE_RESTORE_STATES] = {"current", "behind",  "missing", "superseded",
                                                            "unknown", "failing", "off"};
    return names[state];
}

const char *stele_restore_cause_name(enum stele_restore_cause cause)
{
    return causes[cause].name;
}

const char *stele_restore_cause_text(enum stele_restore_cause cause)
{
    return causes[cause].text;
}
