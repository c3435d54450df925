/* Disks that hang or are slow, log directories that are offline or full, and when the others will be full.
 *
 * The forecast lets each replica grow at its partition's recent rate until retention holds its size. It leaves out
 * compacted topics, and it extends no rate beyond 100 times the period over which it was measured. */
#include "doctor/rules.h"

enum { EXTRAPOLATION_MAX = 100, DELETE_DELAY_MS = 60000, CHECK_INTERVAL_MS = 300000, SLOW_SYNC_MS = 500 };

static const int64_t warn_ms = 24 * STELE_HOUR_MS, critical_ms = STELE_HOUR_MS;

struct disk {
    struct stele_survey *survey;
    const struct stele_doctor_node *node;
    const struct stele_node_directory *directory;
    const struct stele_survey_replica **replicas;
    size_t replica_count;
    int64_t room_bytes; /* until the reserve is reached */
    int64_t check_ms;   /* log.retention.check.interval.ms */
};

/* One topic's part of a disk. */
struct share {
    const struct stele_survey_replica *largest;
    double bytes, growth_bytes, bytes_per_ms;
    size_t count;
};

static double lower(double a, double b)
{
    return a < b ? a : b;
}

static int64_t whole(double number)
{
    return number > 0 ? (int64_t)lower(number, 4e18) : 0;
}

static double growth_within(const struct disk *disk, const struct stele_survey_replica *replica, int64_t ms)
{
    const struct stele_replica_health *health = replica->health;
    const double rate = replica->bytes_per_ms;
    double growth = rate * lower((double)ms, (double)replica->measured_ms * (double)EXTRAPOLATION_MAX);
    if (health->is_compacted || !health->is_open)
        return 0;
    /* Retention deletes whole segments, at its next check and after a delay. */
    double slack = lower((double)health->segment_bytes, rate * (double)health->segment_ms) +
                   rate * ((double)disk->check_ms + (double)DELETE_DELAY_MS) - (double)health->bytes;
    const bool is_offloaded =
        health->tier_count > 0 && health->tiers->is_tiered && !stele_uploads_are_stuck(disk->survey, health);
    const int64_t retention_bytes = is_offloaded ? health->tiers->local_retention_bytes : health->retention_bytes;
    const int64_t retention_ms = is_offloaded ? health->tiers->local_retention_ms : health->retention_ms;
    if (health->is_deleting && retention_bytes >= 0)
        growth = lower(growth, (double)retention_bytes + slack);
    if (health->is_deleting && retention_ms >= 0)
        growth = lower(growth, rate * (double)retention_ms + slack);
    return growth > 0 ? growth : 0;
}

static bool is_full_within(const struct disk *disk, int64_t ms)
{
    double growth = 0;
    for (size_t i = 0; i < disk->replica_count; i++)
        growth += growth_within(disk, disk->replicas[i], ms);
    return growth > (double)disk->room_bytes;
}

/* -1: not within a day. */
static int64_t ms_until_full(const struct disk *disk)
{
    int64_t low = 0, high = warn_ms;
    if (!is_full_within(disk, high))
        return -1;
    while (high - low > 1000) {
        int64_t middle = low + (high - low) / 2;
        *(is_full_within(disk, middle) ? &high : &low) = middle;
    }
    return high;
}

/* The topic that grows most within `ms`, or with 0 the largest. */
static struct share top_share(const struct disk *disk, int64_t ms)
{
    struct share top = {.count = 0};
    for (size_t i = 0; i < disk->replica_count;) {
        const struct stele_survey_replica *replicas = disk->survey->replicas;
        size_t end = stele_survey_topic_end(disk->survey, (size_t)(disk->replicas[i] - replicas));
        struct share share = {.largest = disk->replicas[i]};
        for (; i < disk->replica_count && disk->replicas[i] < replicas + end; i++) {
            const struct stele_survey_replica *replica = disk->replicas[i];
            if (replica->health->bytes > share.largest->health->bytes)
                share.largest = replica;
            share.bytes += (double)replica->health->bytes;
            share.growth_bytes += growth_within(disk, replica, ms);
            share.bytes_per_ms += replica->bytes_per_ms;
            share.count++;
        }
        if (ms > 0 ? share.growth_bytes > top.growth_bytes : share.bytes > top.bytes)
            top = share;
    }
    return top;
}

static void fix_by_moving(const struct disk *disk, struct stele_finding *finding,
                          const struct stele_replica_health *replica)
{
    struct stele_survey *survey = disk->survey;
    const struct stele_node_status_response *status = disk->node->status;
    const struct stele_node_directory *best = disk->directory;
    for (size_t i = 0; i < status->directory_count; i++) {
        if (!status->directories[i].is_offline && status->directories[i].free_bytes > best->free_bytes)
            best = &status->directories[i];
    }
    /* Directories with about the same free space may share a file system. */
    if (((double)best->free_bytes - (double)disk->directory->free_bytes) / 2 <= (double)replica->bytes)
        return;
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Move a replica to the node's disk with the most free space.",
                   "partition move --node %d %s", (int)disk->node->id,
                   stele_rule_argument(survey, stele_rule_text(survey, "%s/%d=%s", replica->topic,
                                                               (int)replica->partition, best->path)));
}

/* A low estimate of the bytes behind the oldest segment. Retention deletes that segment only if retention.bytes is no
 * more than these. Nodes do not report each segment's size: the active one may be empty, the others may have rolled by
 * time, and the oldest may be from before segment.bytes was lowered. */
static double bytes_behind_oldest(const struct stele_replica_health *replica)
{
    const double bytes = (double)replica->bytes, limit = (double)replica->segment_bytes;
    if (replica->segments < 3)
        return 0;
    return lower((replica->segments - 2) * limit * 3 / 4, bytes - lower(limit, 2 * bytes / (replica->segments - 1)));
}

/* The size to keep of each partition: at most half of what fits, and so little that the oldest segment is deleted at
 * once or, on a disk that is only filling, before the room is used up. 0: no useful size does that. */
static int64_t bytes_to_keep(const struct disk *disk, const struct share *share, bool is_filling)
{
    const double overshoot =
        disk->directory->is_full ? 0 : share->bytes_per_ms * ((double)disk->check_ms + (double)DELETE_DELAY_MS);
    const double spare = ((double)disk->room_bytes - overshoot) / 2 / (double)share->count;
    const double budget = share->bytes / 2 / (double)share->count + spare;
    const double keep =
        lower(budget, bytes_behind_oldest(share->largest->health) + (is_filling && spare > 0 ? spare : 0));
    return keep < budget / 8 ? 0 : whole(keep);
}

static bool is_below(int64_t bytes, int64_t limit)
{
    return limit < 0 || bytes < limit;
}

/* A lower retention.bytes or a trim would empty the bucket too. */
static void fix_tiered(struct stele_survey *survey, struct stele_finding *finding,
                       const struct stele_replica_health *replica, int64_t keep)
{
    const bool is_stuck = stele_uploads_are_stuck(survey, replica);
    const int64_t present = replica->tiers->local_retention_bytes;
    if (is_stuck || present == 0) {
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       stele_rule_text(survey, "Topic %s keeps its segments until they are uploaded, so %s.",
                                       replica->topic, is_stuck ? "repair the bucket first" : "see what they wait for"),
                       "log explain %s", stele_rule_argument(survey, replica->topic));
        return;
    }
    keep = is_below(keep, present) ? keep : 0; /* 0 deletes the active segment too */
    stele_rule_fix(
        survey, finding, STELE_FIX_STELE,
        stele_rule_text(survey, "Keep only %s of each partition of %s locally. The bucket has the rest.",
                        keep > 0 ? stele_rule_size(survey, keep) : "the part that is not uploaded", replica->topic),
        "config set --topic %s local.retention.bytes=%lld", stele_rule_quote(survey, replica->topic), (long long)keep);
}

/* False: no change of the settings helps. */
static bool fix_by_retention(struct stele_survey *survey, struct stele_finding *finding,
                             const struct stele_replica_health *replica, int64_t keep, bool is_filling)
{
    const bool lowers_retention = is_below(keep, replica->retention_bytes);
    const int64_t retained = lowers_retention ? keep : replica->retention_bytes;
    const int64_t segment_bytes = stele_max_i64(retained / 4, 2 * STELE_MIB);
    const bool lowers_segments = segment_bytes < replica->segment_bytes;
    /* Smaller segments alone free nothing until more is written. */
    if (keep == 0 || !(lowers_retention || (lowers_segments && is_filling)))
        return false;
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                   stele_rule_text(survey, "Keep only %s of each partition of %s.", stele_rule_size(survey, retained),
                                   replica->topic),
                   "config set --topic %s%s%s", stele_rule_quote(survey, replica->topic),
                   lowers_retention ? stele_rule_text(survey, " retention.bytes=%lld", (long long)keep) : "",
                   lowers_segments ? stele_rule_text(survey, " segment.bytes=%lld", (long long)segment_bytes) : "");
    return true;
}

/* Whether deleting `bytes` is worth the records: at least 1 MiB, and a tenth of what is missing to end the finding or,
 * on a disk that is filling, of the room that is left. */
static bool frees_enough(const struct disk *disk, double bytes, bool is_filling)
{
    const struct stele_node_directory *directory = disk->directory;
    const double wanted = (double)directory->reserve_bytes * (directory->is_full ? 1 : 2);
    const double missing = is_filling ? (double)disk->room_bytes : wanted - (double)directory->free_bytes;
    return bytes >= (double)STELE_MIB && bytes >= missing / 10;
}

static void fix_by_deleting(const struct disk *disk, struct stele_finding *finding, const struct share *share,
                            bool is_filling)
{
    struct stele_survey *survey = disk->survey;
    const struct stele_replica_health *replica = share->largest->health;
    if (!replica->is_deleting || replica->is_compacted)
        return;
    const struct stele_described_topic *topic = stele_survey_topic(survey, replica->topic);
    const int64_t keep = bytes_to_keep(disk, share, is_filling);
    if (replica->tier_count > 0 && replica->tiers->is_tiered) {
        fix_tiered(survey, finding, replica, keep);
    } else if (topic != NULL && topic->mirror != NULL) { /* it refuses both of the other commands */
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       stele_rule_text(survey,
                                       "Topic %s is mirrored, and has its source's retention. Lower that at the "
                                       "source, or exclude the topic and delete it here.",
                                       replica->topic),
                       "mirror status %s", stele_rule_argument(survey, topic->mirror));
    } else {
        const bool has_retention = (is_filling || frees_enough(disk, share->bytes, false)) &&
                                   fix_by_retention(survey, finding, replica, keep, is_filling);
        if (!frees_enough(disk, (double)replica->bytes, is_filling))
            return;
        const char *partition = stele_rule_text(survey, "%s/%d", replica->topic, (int)replica->partition);
        stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                       stele_rule_text(survey, "%s all records of %s, on every replica.",
                                       has_retention ? "If that frees too little, delete" : "Delete", partition),
                       "topic trim --before end %s", stele_rule_argument(survey, partition));
    }
}

static void add_fixes(const struct disk *disk, struct stele_finding *finding, const struct share *share,
                      bool is_filling)
{
    struct stele_survey *survey = disk->survey;
    stele_rule_subject(survey, finding, disk->directory->path);
    if (share->count > 0)
        fix_by_moving(disk, finding, share->largest->health);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Enlarge this file system of node %d, or delete other programs' files from it. The "
                                   "node needs no restart.",
                                   (int)disk->node->id),
                   "df -h %s", stele_rule_argument(survey, disk->directory->path));
    if (share->count > 0)
        fix_by_deleting(disk, finding, share, is_filling);
}

/* False also if a replica's directory is not known. */
static bool is_full_everywhere(const struct stele_survey *survey, const char *topic,
                               const struct stele_described_partition *partition)
{
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct stele_survey_replica *replica =
            stele_survey_replica(survey, topic, partition->partition, partition->replicas[i]);
        const struct stele_node_directory *directory = replica != NULL ? stele_survey_directory(replica) : NULL;
        if (directory == NULL || !directory->is_full)
            return false;
    }
    return true;
}

/* Extends the summary and the cause if this disk is one of those that keep a group coordinator from writing. */
static void add_stopped_groups(const struct disk *disk, struct stele_finding *finding)
{
    struct stele_survey *survey = disk->survey;
    const struct stele_described_topic *topic = stele_survey_topic(survey, STELE_OFFSETS_TOPIC_NAME);
    size_t count = 0;
    bool is_here = false;
    for (size_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        if (!is_full_everywhere(survey, topic->name, &topic->partitions[i]))
            continue;
        const struct stele_survey_replica *replica =
            stele_survey_replica(survey, topic->name, topic->partitions[i].partition, disk->node->id);
        is_here = is_here || (replica != NULL && stele_survey_directory(replica) == disk->directory);
        count++;
    }
    if (!is_here)
        return;
    finding->summary = stele_rule_text(survey, "%s, so %sgroups cannot join or commit", finding->summary,
                                       count < topic->partition_count ? "some " : "");
    finding->cause =
        stele_rule_text(survey, "%s No replica has room in %s of %s. A consumer without a group can still read.",
                        finding->cause, stele_rule_count(survey, count, "partition"), topic->name);
}

static void report_space(const struct disk *disk)
{
    struct stele_survey *survey = disk->survey;
    const struct stele_node_directory *directory = disk->directory;
    const struct share share = top_share(disk, 0);
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_DISKS, directory->is_full ? "full" : "nearly_full",
        directory->is_full ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING, disk->node->id, "%s on node %d is %s",
        directory->path, (int)disk->node->id, directory->is_full ? "full and takes no records" : "nearly full");
    stele_rule_cause(
        survey, finding, "%s are free, and log.dir.reserve.bytes keeps %s back.%s%s",
        stele_rule_size(survey, directory->free_bytes), stele_rule_size(survey, directory->reserve_bytes),
        share.count == 0 ? ""
                         : stele_rule_text(survey, " The largest topic there is %s, with %s.",
                                           share.largest->health->topic, stele_rule_size(survey, whole(share.bytes))),
        directory->is_full && survey->member_count > 1 ? " Partitions with enough other replicas continue without it."
                                                       : "");
    add_stopped_groups(disk, finding);
    add_fixes(disk, finding, &share, false);
}

/* Advice about bytes cannot help here. */
static void report_refusal(const struct disk *disk, const struct stele_disk_fault *fault)
{
    struct stele_survey *survey = disk->survey;
    const struct stele_node_directory *directory = disk->directory;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_DISKS, "full", STELE_SEVERITY_CRITICAL, disk->node->id,
                           "%s on node %d is full and takes no %s", directory->path, (int)disk->node->id,
                           directory->is_full ? "records" : "new segments");
    const struct stele_replica_health *most = NULL;
    for (size_t i = 0; fault->cause == STELE_DISK_NO_INODES && i < disk->replica_count; i++) {
        if (most == NULL || disk->replicas[i]->health->segments > most->segments)
            most = disk->replicas[i]->health;
    }
    stele_rule_cause(survey, finding, "%s%s", stele_fault_cause(survey, fault),
                     most == NULL
                         ? ""
                         : stele_rule_text(survey, " The partition with the most segments there is %s/%d, with %d.",
                                           most->topic, (int)most->partition, (int)most->segments));
    add_stopped_groups(disk, finding);
    stele_rule_subject(survey, finding, directory->path);
    stele_fault_fix(survey, finding, disk->node->id, directory, fault);
}

static void report_filling(const struct disk *disk, int64_t ms)
{
    struct stele_survey *survey = disk->survey;
    const struct share share = top_share(disk, ms);
    if (share.count == 0)
        return;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_DISKS, "filling", ms <= critical_ms ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING,
        disk->node->id, "%s on node %d will be full in %s", disk->directory->path, (int)disk->node->id,
        stele_rule_span(survey, ms));
    finding->weight = -ms;
    stele_rule_cause(survey, finding,
                     "%s are left above the reserve. Topic %s grows most there, by %s per second over the last %s, and "
                     "retention does not stop it in time if the writes go on at that average.",
                     stele_rule_size(survey, disk->room_bytes), share.largest->health->topic,
                     stele_rule_size(survey, whole(share.bytes_per_ms * 1000)),
                     stele_rule_span(survey, share.largest->measured_ms));
    add_fixes(disk, finding, &share, true);
}

static void report_offline(const struct disk *disk)
{
    struct stele_survey *survey = disk->survey;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_DISKS, "offline", STELE_SEVERITY_CRITICAL, disk->node->id,
                           "%s on node %d is offline", disk->directory->path, (int)disk->node->id);
    const struct stele_disk_fault *fault = stele_fault_of_directory(disk->directory);
    stele_rule_cause(survey, finding, "%s The node serves none of the %s.",
                     fault != NULL ? stele_fault_cause(survey, fault)
                                   : "A disk operation failed; the node's log names it.",
                     stele_rule_count(survey, (size_t)stele_max_i64(disk->directory->partition_count, 0), "replica"));
    stele_rule_subject(survey, finding, disk->directory->path);
    if (fault != NULL)
        stele_fault_fix(survey, finding, disk->node->id, disk->directory, fault);
    else
        stele_rule_fix_restart(
            survey, finding, disk->node->id,
            survey->member_count > 1
                ? "Repair or replace the disk and restart the node. It refills its replicas from the others."
                : "Repair the disk and restart the node. No other node has its records, so copy them before you "
                  "replace it.",
            "");
}

bool stele_disk_hangs(const struct stele_doctor_node *node)
{
    for (size_t i = 0; node != NULL && node->cluster != NULL && i < node->cluster->node_count; i++) {
        if (node->cluster->nodes[i].node_id == node->id)
            return node->cluster->nodes[i].is_disk_hung;
    }
    return false;
}

static void report_hung(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_DISKS, "hung", STELE_SEVERITY_CRITICAL,
                                                       node->id, "A disk of node %d hangs", (int)node->id);
    stele_rule_cause(survey, finding,
                     "For log.dir.io.timeout.ms, an operation has not returned or every small write has been slow. "
                     "So the node gives up the partitions that a healthy replica can lead. It rejoins when the disk "
                     "responds.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey, "Look for I/O errors and blocked tasks on node %d.", (int)node->id),
                   "dmesg --level=err,warn");
}

static void check_sync_time(const struct disk *disk)
{
    struct stele_survey *survey = disk->survey;
    const char *path = disk->directory->path;
    const int id = (int)disk->node->id;
    const int64_t ms =
        stele_survey_metric(disk->node, stele_rule_text(survey, "stele_directory_sync_us{directory=\"%s\"}", path)) /
        1000;
    if (ms < SLOW_SYNC_MS || disk->directory->is_offline)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_DISKS, "slow", STELE_SEVERITY_WARNING, id,
                           "%s on node %d is slow: a sync takes %lld ms", path, id, (long long)ms);
    finding->weight = ms;
    stele_rule_subject(survey, finding, path);
    stele_rule_cause(
        survey, finding,
        "That is the median of its last five syncs. Metadata changes and writes with flush.before.ack wait "
        "for one sync, and the election of a controller for seven.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "On node %d, look for other users of the disk, spent burst credits or a failing "
                                   "device. Raise the volume's IOPS, or move to a faster one.",
                                   id),
                   "iostat -dx 1 5");
}

static void check_journal(const struct disk *disk)
{
    struct stele_survey *survey = disk->survey;
    const char *path = disk->directory->path;
    const char *metric = stele_rule_text(survey, "stele_directory_journal_bypassed{directory=\"%s\"}", path);
    const int id = (int)disk->node->id;
    if (stele_survey_metric(disk->node, metric) <= 0 || disk->directory->is_offline)
        return;
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_DISKS, "journal", STELE_SEVERITY_INFO, id,
                                                       "The journal of %s on node %d was full or unusable", path, id);
    stele_rule_subject(survey, finding, path);
    stele_rule_cause(survey, finding,
                     "Each partition then syncs its own segment. Synced writes are as durable as before, but slower.");
    stele_rule_fix(
        survey, finding, STELE_FIX_ON_NODE,
        stele_rule_text(survey,
                        "Look for the cause in node %d's log. If there is none, the journal was full: restart "
                        "the node if a replica is offline, and otherwise raise log.journal.bytes.",
                        id),
        "journalctl -u stele --grep stele-journal");
}

static void check_kafka_before(const struct disk *disk)
{
    struct stele_survey *survey = disk->survey;
    const char *path = disk->directory->path;
    const char *metric = stele_rule_text(survey, "stele_directory_kafka_before{directory=\"%s\"}", path);
    const int id = (int)disk->node->id;
    if (stele_survey_metric(disk->node, metric) <= 0)
        return;
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_DISKS, "kafka_before", STELE_SEVERITY_INFO,
                                                       id, "%s on node %d still holds Kafka's files", path, id);
    stele_rule_subject(survey, finding, path);
    stele_rule_cause(survey, finding,
                     "They are in kafka-before, for the way back. Retention and compaction free none of their space.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey, "To stay on Stele, run this on node %d. It ends the way back to Kafka.", id),
                   "stele takeover finish --config server.properties");
}

static void check_disk(struct disk *disk)
{
    const struct stele_survey *survey = disk->survey;
    const struct stele_node_directory *directory = disk->directory;
    for (size_t i = 0; i < survey->replica_count; i++) {
        if (stele_survey_directory(&survey->replicas[i]) == directory)
            disk->replicas[disk->replica_count++] = &survey->replicas[i];
    }
    disk->room_bytes = whole((double)directory->free_bytes - (double)directory->reserve_bytes);
    int64_t ms = directory->is_offline || directory->is_full || directory->free_bytes < 0 ? -1 : ms_until_full(disk);
    const struct stele_disk_fault *refusal = stele_fault_of_space(directory);
    check_sync_time(disk);
    check_journal(disk);
    check_kafka_before(disk);
    if (directory->is_offline)
        report_offline(disk);
    else if (refusal != NULL && (directory->is_full || refusal->cause == STELE_DISK_NO_INODES))
        report_refusal(disk, refusal);
    else if (ms >= 0)
        report_filling(disk, ms);
    else if (directory->is_full || (directory->free_bytes >= 0 && disk->room_bytes < directory->reserve_bytes))
        report_space(disk);
}

void stele_check_disks(struct stele_survey *survey)
{
    const struct stele_survey_replica **replicas =
        stele_survey_array(survey, survey->replica_count, sizeof(const struct stele_survey_replica *));
    stele_rule_skip_without_replicas(survey, STELE_CHECK_DISKS, "the time until the disks are full");
    for (size_t i = 0; replicas != NULL && i < survey->facts->node_count; i++) {
        const struct stele_doctor_node *node = &survey->facts->nodes[i];
        int64_t check_ms = stele_survey_number(node, "log.retention.check.interval.ms", CHECK_INTERVAL_MS);
        if (stele_disk_hangs(node))
            report_hung(survey, node);
        for (size_t k = 0; node->status != NULL && k < node->status->directory_count; k++)
            check_disk(&(struct disk){.survey = survey,
                                      .node = node,
                                      .directory = &node->status->directories[k],
                                      .replicas = replicas,
                                      .check_ms = stele_min_i64(check_ms, INT64_MAX / 2)});
    }
}
