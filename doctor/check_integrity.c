/* Replicas whose segments are corrupt or unreadable, or cannot be compacted. They are part of the segments check. */
#include "doctor/rules.h"

#include <string.h>

struct affected {
    struct stele_subjects partitions;
    const struct stele_replica_health *first; /* of `partitions`; every fix is about it */
};

static void note(struct stele_survey *survey, struct affected *affected, const struct stele_replica_health *replica)
{
    if (stele_subjects_add(survey, &affected->partitions, replica->topic, replica->partition))
        affected->first = replica;
}

/* NULL: not known. */
static const struct stele_described_partition *partition_of(const struct stele_survey *survey,
                                                            const struct stele_replica_health *replica)
{
    const struct stele_described_topic *topic = stele_survey_topic(survey, replica->topic);
    if (topic == NULL || replica->partition < 0 || (size_t)replica->partition >= topic->partition_count)
        return NULL;
    return &topic->partitions[replica->partition];
}

/* Also a replica that did not report may be intact. One outside the ISR that is shorter than the damaged leader cannot
 * fetch past the damage. */
static bool may_have_intact_copy(const struct stele_survey *survey, const struct stele_replica_health *replica)
{
    const struct stele_described_partition *partition = partition_of(survey, replica);
    if (partition == NULL)
        return true;
    const struct stele_survey_replica *leader =
        stele_survey_replica(survey, replica->topic, replica->partition, partition->leader_id);
    const bool is_stuck = leader != NULL && leader->health->is_damaged && partition->isr_count == 1;
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct stele_survey_replica *copy =
            stele_survey_replica(survey, replica->topic, replica->partition, partition->replicas[i]);
        if (copy == NULL)
            return true;
        if (!copy->health->is_damaged && !(is_stuck && copy->health->log_end_offset < leader->health->log_end_offset))
            return true;
    }
    return false;
}

/* The node that gets the salvaged log. One that leads or may lead needs no unclean election afterwards. */
static int32_t salvaging_node(const struct stele_survey *survey, const struct stele_replica_health *replica)
{
    const struct stele_described_partition *partition = partition_of(survey, replica);
    if (partition->leader_id >= 0)
        return partition->leader_id;
    if (partition->elr_count > 0)
        return partition->elr[0];
    return partition->last_known_elr_count > 0 ? partition->last_known_elr[0] : partition->replicas[0];
}

static struct stele_finding *report(struct stele_survey *survey, const struct stele_doctor_node *node,
                                    const struct affected *affected, const char *rule, enum stele_severity severity,
                                    const char *problem)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_SEGMENTS, rule, severity, node->id, "Node %d %s %s", (int)node->id,
                           problem, stele_rule_count(survey, affected->partitions.count, "partition"));
    stele_rule_subjects(survey, finding, &affected->partitions);
    return finding;
}

static const char *first_name(struct stele_survey *survey, const struct affected *affected)
{
    return stele_rule_argument(survey, affected->partitions.names[0]);
}

static const char *log_dir(const struct stele_survey_replica *copy)
{
    const struct stele_node_directory *directory = stele_survey_directory(copy);
    return directory != NULL ? directory->path : "LOG_DIR";
}

/* "./" keeps a relative path from passing for an option. */
static const char *path_argument(struct stele_survey *survey, const char *dir, const char *name, const char *suffix)
{
    return stele_rule_quote(survey, stele_rule_text(survey, "%s%s/%s%s", dir[0] == '-' ? "./" : "", dir, name, suffix));
}

/* The chain ends before the renames if offsets are missing, so the first fix loses nothing. */
static void fix_by_salvage(struct stele_survey *survey, struct stele_finding *finding,
                           const struct stele_survey_replica *own)
{
    const struct stele_replica_health *replica = own->health;
    const struct stele_described_partition *partition = partition_of(survey, replica);
    const char *name = stele_rule_text(survey, "%s-%d", replica->topic, (int)replica->partition);
    const char *live = path_argument(survey, log_dir(own), name, "");
    const char *salvaged = path_argument(survey, log_dir(own), name, ".salvaged");
    const char *copying = "", *inputs = live;
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct stele_survey_replica *copy =
            stele_survey_replica(survey, replica->topic, replica->partition, partition->replicas[i]);
        if (copy->node == own->node)
            continue;
        const char *address = copy->node->address, *port = strrchr(address, ':');
        const char *remote =
            stele_rule_text(survey, "%.*s:%s", port != NULL ? (int)(port - address) : 0, address, log_dir(copy));
        const char *local = stele_rule_text(survey, "salvage-%s.%d", name, (int)copy->node->id);
        copying =
            stele_rule_text(survey, "%smkdir %s && scp -rp %s %s %s && ", copying, stele_rule_quote(survey, local),
                            path_argument(survey, remote, name, ""),
                            path_argument(survey, remote, "*-offset-checkpoint", ""), stele_rule_quote(survey, local));
        /* A node of an older release has no manifest. */
        copying =
            stele_rule_text(survey, "%s{ scp -p %s %s || true; } && ", copying,
                            path_argument(survey, remote, "stele-manifest*", ""), stele_rule_quote(survey, local));
        inputs = stele_rule_text(survey, "%s %s", inputs, path_argument(survey, local, name, ""));
    }
    const char *renames = stele_rule_text(survey, "mv %s %s && mv %s %s && sync", live,
                                          path_argument(survey, log_dir(own), name, ".damaged"), salvaged, live);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Stop node %d, run this on its machine as its user, and start it again. Name any "
                                   "backup of %s as a further input of the salvage.",
                                   (int)own->node->id, name),
                   "%sstele log salvage %s --to %s && %s", copying, inputs, salvaged, renames);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE_LOSSY,
                   "If the salvage lists records as missing or left out, or ignores files, it stops before the "
                   "renames. To accept its log, run this before you start the node.",
                   "test -d %s && %s", salvaged, renames);
}

/* Only an open log has a leader and reports its cleanup.policy. Internal and mirrored topics refuse the change. */
static void fix_by_trimming(struct stele_survey *survey, struct stele_finding *finding, const struct affected *lost)
{
    const struct stele_replica_health *replica = lost->first;
    const struct stele_described_topic *topic = stele_survey_topic(survey, replica->topic);
    if (!replica->is_open || topic->is_internal || topic->mirror != NULL)
        return;
    const char *first_step = stele_rule_text(
        survey, "Set the cleanup.policy of %s to compact,delete and its retention.ms to -1. Then delete", topic->name);
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                   stele_rule_text(survey,
                                   "%s all records of %s up to the end of the range, which 'stele log explain' shows.",
                                   replica->is_deleting ? "Delete" : first_step, lost->partitions.names[0]),
                   "topic trim --before OFFSET %s", first_name(survey, lost));
}

#define IF_TIERED                                                                                                      \
    " If the topic is tiered, set its local.retention.bytes to 1 first: what the bucket has is then read from there."

static void report_lost(struct stele_survey *survey, const struct stele_doctor_node *node, const struct affected *lost)
{
    struct stele_finding *finding =
        report(survey, node, lost, "corrupt_everywhere", STELE_SEVERITY_CRITICAL, "has corrupt records in");
    stele_rule_cause(survey, finding,
                     "No replica is intact, so nothing is refetched, moved or deleted. Consumers fail at the corrupt "
                     "range, and acks=all writes can fail." IF_TIERED);
    fix_by_salvage(survey, finding, &(struct stele_survey_replica){.health = lost->first, .node = node});
    fix_by_trimming(survey, finding, lost);
}

/* Release 0.5 does not say so, but a damaged log without a byte has nothing that could be corrupt. */
static bool has_lost_files(const struct stele_replica_health *replica)
{
    return replica->has_lost_files || (replica->is_open && replica->bytes == 0);
}

static void report_missing(struct stele_survey *survey, const struct stele_doctor_node *node,
                           const struct affected *missing)
{
    struct stele_finding *finding =
        report(survey, node, missing, "files_missing", STELE_SEVERITY_CRITICAL, "is missing the files of");
    stele_rule_cause(survey, finding,
                     "A disk is not mounted, a directory is left out of log.dirs, or the files were deleted. No other "
                     "replica is intact, so consumers fail at the missing records." IF_TIERED);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Stop node %d and look for the disk. Mount it, or put its directory back into "
                                   "log.dirs, and start the node. First copy what was written under the mount point.",
                                   (int)node->id),
                   "lsblk --fs");
    fix_by_salvage(survey, finding, &(struct stele_survey_replica){.health = missing->first, .node = node});
    fix_by_trimming(survey, finding, missing);
}

static bool is_refetching(const struct stele_survey *survey, const struct stele_doctor_node *node,
                          const struct stele_replica_health *replica)
{
    const struct stele_described_partition *partition = partition_of(survey, replica);
    return replica->is_open && partition != NULL && partition->leader_id >= 0 && partition->leader_id != node->id;
}

/* `explained` is one of the replicas whose cause the node knows; its `health` is NULL if there is none. */
static void report_offline(struct stele_survey *survey, const struct stele_doctor_node *node,
                           const struct affected *offline, struct stele_survey_replica explained)
{
    struct stele_finding *finding =
        report(survey, node, offline, "offline", STELE_SEVERITY_WARNING, "cannot serve its replicas of");
    if (explained.health != NULL) {
        const struct stele_disk_fault *fault = stele_fault_of_replica(&explained);
        stele_rule_cause(
            survey, finding, "%s%s", stele_fault_cause(survey, fault),
            offline->partitions.count > 1 ? " The node's log has the cause for each of the other partitions." : "");
        stele_fault_fix(survey, finding, node->id, stele_survey_directory(&explained), fault);
        return;
    }
    stele_rule_cause(survey, finding,
                     "Their files cannot be read or written, are in two log directories, or are those of a deleted "
                     "topic. The node's log names the files.");
    stele_rule_fix_restart(
        survey, finding, node->id,
        "Check the disk and the files' owner, or move the directory away that the log names. Then restart the node.",
        "");
}

static void report_node(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    struct affected lost = {.first = NULL}, missing = lost, corrupt = lost, refetching = lost, offline = lost,
                    uncleanable = lost;
    struct stele_survey_replica explained = {.node = node};
    for (size_t i = 0; i < node->replicas->replica_count; i++) {
        const struct stele_replica_health *replica = &node->replicas->replicas[i];
        const struct stele_survey_replica own = {.health = replica, .node = node};
        const struct stele_node_directory *directory = stele_survey_directory(&own);
        const bool is_offline = replica->is_offline && (directory == NULL || !directory->is_offline);
        if (is_offline && explained.health == NULL && stele_fault_of_replica(&own) != NULL)
            explained = own;
        if (replica->is_damaged && may_have_intact_copy(survey, replica))
            note(survey, is_refetching(survey, node, replica) ? &refetching : &corrupt, replica);
        else if (replica->is_damaged && salvaging_node(survey, replica) == node->id)
            note(survey, has_lost_files(replica) ? &missing : &lost, replica);
        else if (is_offline)
            note(survey, &offline, replica);
        else if (replica->is_uncleanable)
            note(survey, &uncleanable, replica);
    }
    if (lost.first != NULL)
        report_lost(survey, node, &lost);
    if (missing.first != NULL)
        report_missing(survey, node, &missing);
    if (corrupt.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &corrupt, "corrupt", STELE_SEVERITY_WARNING, "has corrupt records in");
        stele_rule_cause(survey, finding,
                         "A batch is corrupt or unreadable, or a file is missing; the node's log names it. The replica "
                         "is quarantined, with its files untouched, until an intact replica leads.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Make sure that the other replicas run. The node then refetches its copy by itself.",
                       "topic describe --under-replicated");
    }
    if (refetching.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &refetching, "refetching", STELE_SEVERITY_WARNING, "is refetching");
        stele_rule_cause(survey, finding,
                         "It has set damaged segments aside, and rejoins the ISR when it has caught up.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Check the node's disk, and watch the lag. A replication throttle slows the refetch.",
                       "topic describe --under-replicated");
    }
    if (offline.first != NULL)
        report_offline(survey, node, &offline, explained);
    if (uncleanable.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &uncleanable, "compaction_fails", STELE_SEVERITY_WARNING, "fails to compact");
        stele_rule_cause(survey, finding, "Their last pass failed, typically for lack of disk space or memory.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Remove the cause that this command or the node's log shows. The cleaner retries by itself.",
                       "log explain %s", first_name(survey, &uncleanable));
    }
}

void stele_check_integrity(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->facts->node_count; i++) {
        if (survey->facts->nodes[i].replicas != NULL)
            report_node(survey, &survey->facts->nodes[i]);
    }
}
