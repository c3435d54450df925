/* Tiered and backed-up partitions whose calls to the bucket fail, by cause, uploads that lag without a failure,
 * missing objects, superseded backups, another writer, and a controller that cannot back the metadata up. */
#include "base/bucket.h"
#include "doctor/rules.h"
#include "verdict/restore.h"

enum { CAUSE_COUNT = STELE_BUCKET_UNCLAIMED + 1 };

/* A healthy upload begins one interval after its oldest record. */
static const int64_t lag_margin_ms = 5 * STELE_MINUTE_MS;

static const struct {
    const char *rule, *what, *remedy;
} causes[CAUSE_COUNT] = {
    [STELE_BUCKET_UNREACHABLE] = {"unreachable", "cannot reach the bucket",
                                  "Check the endpoint, and the network from the node to it."},
    [STELE_BUCKET_BUSY] = {"busy", "is throttled by the bucket",
                           "If it lasts, raise remote.upload.interval.ms, so that there are fewer requests."},
    [STELE_BUCKET_FULL] = {"full", "finds the bucket full",
                           "Give the bucket more space. To free some, first lower remote.backup.history.ms, for which "
                           "deleted records are kept, and then lower a retention or delete a topic."},
    [STELE_BUCKET_CREDENTIALS] = {"credentials", "has no valid credentials for the bucket",
                                  "Give the node valid credentials; its log names the source that it uses."},
    [STELE_BUCKET_CLOCK] = {"clock", "has a clock that the bucket refuses", "Correct the machine's clock."},
    [STELE_BUCKET_REGION] = {"region", "uses the wrong region for the bucket",
                             "Set AWS_REGION to the bucket's region, and restart the node."},
    [STELE_BUCKET_DENIED] = {"denied", "lacks a right on the bucket",
                             "Allow s3:PutObject, s3:GetObject, s3:DeleteObject and s3:ListBucket for the prefix."},
    [STELE_BUCKET_NO_BUCKET] = {"missing", "finds no bucket at remote.storage.url",
                                "Create or mount it, or correct remote.storage.url. If the right bucket has lost the "
                                "object that the cause names, create that with one byte or more."},
    [STELE_BUCKET_NO_OBJECT] =
        {"object_missing", "misses an object that someone has deleted",
         "Put it back, and remove any lifecycle rule that deletes objects under the prefix. 'stele backup now --check' "
         "finds what is missing, and makes the other records readable."},
    [STELE_BUCKET_SETUP] = {"setup", "is not set up for the bucket", "Correct what the cause names."},
    [STELE_BUCKET_LOCAL] = {"local", "cannot read its own log for an upload", "Correct what the cause names."},
    [STELE_BUCKET_CORRUPT] = {"object_corrupt", "finds an object corrupt", "Put a valid copy of the object back."},
    [STELE_BUCKET_OTHER] = {"error", "gets an unexpected response from the bucket", "Correct what the cause names."},
    [STELE_BUCKET_OTHER_WRITER] =
        {"other_writer", "finds another writer in the bucket",
         "Find out which copy of the cluster is to keep the id, and run stele backup resume."},
    [STELE_BUCKET_UNCLAIMED] =
        {"unclaimed", "waits for the controller to check the bucket",
         "If it lasts, give the controller the same remote.storage.url and the right s3:ListBucket."},
};

struct affected {
    struct stele_subjects subjects;
    const struct stele_replica_health *first;
    int64_t waiting_bytes, waiting_ms;
    bool has_tiered;
};

static bool lags(const struct stele_tier_status *tier)
{
    return tier->waiting_ms > lag_margin_ms && tier->waiting_ms - lag_margin_ms > tier->interval_ms;
}

bool stele_uploads_are_stuck(const struct stele_survey *survey, const struct stele_replica_health *replica)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_survey_replica *other =
            stele_survey_replica(survey, replica->topic, replica->partition, survey->members[i].id);
        const struct stele_tier_status *tier =
            other != NULL && other->health->tier_count > 0 ? other->health->tiers : NULL;
        if (tier != NULL && (lags(tier) || (tier->cause != 0 && tier->waiting_ms > 0)))
            return true;
    }
    return false;
}

static void add(struct stele_survey *survey, struct affected *to, const struct stele_replica_health *replica)
{
    const struct stele_tier_status *tier = replica->tiers;
    if (stele_subjects_add(survey, &to->subjects, replica->topic, replica->partition))
        to->first = replica;
    to->waiting_bytes += stele_min_i64(stele_max_i64(tier->waiting_bytes, 0), INT64_MAX - to->waiting_bytes);
    to->waiting_ms = stele_max_i64(to->waiting_ms, tier->waiting_ms);
    to->has_tiered = to->has_tiered || tier->is_tiered;
}

static const char *consequence_of(struct stele_survey *survey, const struct affected *affected)
{
    if (affected->waiting_ms <= 0)
        return "";
    return stele_rule_text(survey, " About %s have waited for up to %s. %s",
                           stele_rule_size(survey, affected->waiting_bytes),
                           stele_rule_span(survey, affected->waiting_ms),
                           affected->has_tiered ? "They stay on the local disks, whatever the local retention."
                                                : "A restore would lose them.");
}

static void fix_by_looking(struct stele_survey *survey, struct stele_finding *finding, const struct affected *affected,
                           const char *remedy)
{
    const char *name = stele_rule_text(survey, "%s/%d", affected->first->topic, (int)affected->first->partition);
    stele_rule_subjects(survey, finding, &affected->subjects);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, stele_rule_text(survey, "%s This shows the progress.", remedy),
                   "log explain %s", stele_rule_argument(survey, name));
}

static void report_failure(struct stele_survey *survey, int32_t node_id, int cause, const struct affected *affected)
{
    const bool is_lost = affected->has_tiered && (cause == STELE_BUCKET_NO_OBJECT || cause == STELE_BUCKET_CORRUPT);
    const bool is_critical = is_lost || cause == STELE_BUCKET_OTHER_WRITER;
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_BUCKET, causes[cause].rule,
                                                       is_critical ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING,
                                                       node_id, "Node %d %s, in %s", (int)node_id, causes[cause].what,
                                                       stele_rule_count(survey, affected->subjects.count, "partition"));
    stele_rule_cause(survey, finding, "The last failure: %s.%s",
                     stele_rule_prose(survey, affected->first->tiers->message), consequence_of(survey, affected));
    fix_by_looking(survey, finding, affected, causes[cause].remedy);
}

static void report_lag(struct stele_survey *survey, int32_t node_id, const struct affected *affected)
{
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_BUCKET, "upload_lags", STELE_SEVERITY_WARNING, node_id, "The uploads of node %d lag in %s",
        (int)node_id, stele_rule_count(survey, affected->subjects.count, "partition"));
    stele_rule_cause(survey, finding,
                     "No request has failed, so the bucket takes records more slowly than they come, or an older "
                     "backlog is being uploaded.%s",
                     consequence_of(survey, affected));
    fix_by_looking(
        survey, finding, affected,
        "Unless the backlog shrinks, give the node more bandwidth, or spread the writes over more partitions.");
}

static void report_superseded(struct stele_survey *survey, int32_t node_id, const struct affected *affected)
{
    const struct stele_replica_health *first = affected->first;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_BUCKET, "backup_superseded", STELE_SEVERITY_WARNING, node_id,
                           "Records that were backed up are lost in %s that node %d leads",
                           stele_rule_count(survey, affected->subjects.count, "partition"), (int)node_id);
    stele_rule_cause(survey, finding,
                     "A leader lacked them, as after an unclean election, and its log has replaced the backup. The log "
                     "of %s/%d ended at offset %lld, and its backup at offset %lld.",
                     stele_rule_prose(survey, first->topic), (int)first->partition,
                     (long long)first->tiers->superseded_offset, (long long)first->tiers->superseded_end_offset);
    stele_rule_subjects(survey, finding, &affected->subjects);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "If you need the records, read the old objects with stele dump. This shows how long they are kept; "
                   "the warning ends then.",
                   "backup status");
}

/* `is_gone`: the leader's disk lacks some of their records too. */
static void report_missing(struct stele_survey *survey, int32_t node_id, const struct affected *affected, bool is_gone)
{
    const struct stele_replica_health *first = affected->first;
    const struct stele_missing_range range = stele_restore_missing_range(first->tiers);
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_BUCKET, "object_missing", is_gone ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING,
        node_id, "The bucket lacks objects of %s that node %d leads",
        stele_rule_count(survey, affected->subjects.count, "partition"), (int)node_id);
    stele_rule_cause(survey, finding, "Someone has deleted them, in %s/%d between the offsets %lld and %lld. %s",
                     stele_rule_prose(survey, first->topic), (int)first->partition, (long long)range.offset,
                     (long long)range.end_offset - 1,
                     is_gone ? "The leader's disk no longer has all their records, so consumers cannot read those."
                             : "The leader's disk has their records, and it uploads them again. Until then a restore "
                               "would lack them.");
    fix_by_looking(survey, finding, affected,
                   is_gone ? "Put the objects back, or give up their records with stele topic trim. Remove any "
                             "lifecycle rule that deletes objects under the prefix."
                           : "Remove any lifecycle rule that deletes objects under the prefix.");
}

static bool has_other_writer(const struct stele_survey *survey)
{
    const struct stele_describe_backup_response *backup = survey->facts->backup;
    return backup != NULL && survey->facts->quorum != NULL &&
           (backup->writer_state >= STELE_WRITER_CONTESTED || backup->cause == STELE_BUCKET_OTHER_WRITER);
}

static void check_node(struct stele_survey *survey, int32_t node_id)
{
    struct affected failing[CAUSE_COUNT] = {{.first = NULL}}, lagging = {.first = NULL}, superseded = {.first = NULL};
    struct affected repairable = {.first = NULL}, gone = {.first = NULL};
    for (size_t i = 0; i < survey->replica_count; i++) {
        const struct stele_replica_health *replica = survey->replicas[i].health;
        if (survey->replicas[i].node->id != node_id || replica->tier_count == 0)
            continue;
        const int32_t cause = replica->tiers->cause;
        const bool is_leader = replica->tiers->local_start_offset >= 0;
        const struct stele_missing_range missing = stele_restore_missing_range(is_leader ? replica->tiers : NULL);
        const bool has_missing = missing.end_offset > 0;
        const bool has_own_finding = (cause == STELE_BUCKET_NO_OBJECT && has_missing) ||
                                     (cause == STELE_BUCKET_OTHER_WRITER && has_other_writer(survey));
        if (cause != 0 && !has_own_finding)
            add(survey,
                &failing[cause > 0 && cause < CAUSE_COUNT && causes[cause].rule != NULL ? cause : STELE_BUCKET_OTHER],
                replica);
        else if (cause == 0 && lags(replica->tiers))
            add(survey, &lagging, replica);
        if (has_missing)
            add(survey, missing.is_on_disk ? &repairable : &gone, replica);
        if (replica->tiers->superseded_end_offset > 0 && is_leader)
            add(survey, &superseded, replica);
    }
    for (int cause = 0; cause < CAUSE_COUNT; cause++) {
        if (failing[cause].first != NULL)
            report_failure(survey, node_id, cause, &failing[cause]);
    }
    if (gone.first != NULL)
        report_missing(survey, node_id, &gone, true);
    if (repairable.first != NULL)
        report_missing(survey, node_id, &repairable, false);
    if (lagging.first != NULL)
        report_lag(survey, node_id, &lagging);
    if (superseded.first != NULL)
        report_superseded(survey, node_id, &superseded);
}

static void report_first_write(struct stele_survey *survey, int32_t node_id, int cause, const char *failure)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_BUCKET, causes[cause].rule, STELE_SEVERITY_WARNING, node_id,
                           "The controller, node %d, %s", (int)node_id, causes[cause].what);
    stele_rule_cause(survey, finding,
                     "The last failure: %s. No node uploads before a new controller has reached the bucket, and "
                     "another writer would go unnoticed.",
                     stele_rule_prose(survey, failure));
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   stele_rule_text(survey, "%s Then check again.", causes[cause].remedy), "doctor");
}

static void check_snapshots(struct stele_survey *survey, const struct stele_describe_backup_response *backup)
{
    const int32_t node_id = survey->facts->quorum->leader_id;
    const bool is_known = backup->cause > 0 && backup->cause < CAUSE_COUNT && causes[backup->cause].rule != NULL;
    const int cause = backup->url[0] == 0 ? STELE_BUCKET_NO_BUCKET : is_known ? backup->cause : STELE_BUCKET_OTHER;
    if (backup->url[0] != 0 && backup->cause == 0)
        return;
    if (!backup->is_enabled) {
        report_first_write(survey, node_id, cause, backup->failure);
        return;
    }
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_BUCKET, "backup_fails", STELE_SEVERITY_WARNING, node_id,
                           "The backup is failing: the controller, node %d, %s", (int)node_id, causes[cause].what);
    stele_rule_cause(survey, finding, "The last failure: %s. A restore has only what the last metadata snapshot names.",
                     backup->url[0] != 0 ? stele_rule_prose(survey, backup->failure) : "the setting is empty");
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   stele_rule_text(survey, "%s This shows what a restore would lose.", causes[cause].remedy),
                   "backup status");
}

static void report_other_writer(struct stele_survey *survey, const struct stele_describe_backup_response *backup)
{
    const bool is_contested = backup->writer_state == STELE_WRITER_CONTESTED;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_BUCKET, "other_writer", STELE_SEVERITY_CRITICAL, survey->facts->quorum->leader_id, "%s",
        is_contested ? "A copy of this cluster has used its bucket"
                     : "The bucket has writes that this cluster does not know");
    stele_rule_cause(survey, finding, "The controller reports: %s. %s", stele_rule_prose(survey, backup->failure),
                     is_contested ? "Uploads continue, and the bucket grows."
                                  : "The backup grows old, and tiered topics fill the local disks.");
    if (!is_contested)
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "If the other copy is still in use, or you want to keep what it wrote, continue under a new id.",
                       "backup resume --new-identity");
    stele_rule_fix(
        survey, finding, STELE_FIX_STELE_LOSSY,
        "Only if no other copy will use this id again: keep it. The other copy's objects are deleted in time.",
        "backup resume --other-writer-gone");
}

void stele_check_uploads(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++)
        check_node(survey, survey->members[i].id);
    if (has_other_writer(survey))
        report_other_writer(survey, survey->facts->backup);
    else if (survey->facts->backup != NULL && survey->facts->quorum != NULL)
        check_snapshots(survey, survey->facts->backup);
}
