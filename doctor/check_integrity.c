/* Replicas whose segments are corrupt or unreadable, or cannot be compacted. They are part of the segments check. */
#include "doctor/rules.h"

struct affected {
    struct stele_subjects partitions;
    const struct stele_replica_health *first;
};

static void note(struct stele_survey *survey, struct affected *affected, const struct stele_replica_health *replica)
{
    if (affected->first == NULL)
        affected->first = replica;
    stele_subjects_add(survey, &affected->partitions, replica->topic, replica->partition);
}

/* Also a replica that did not report may be intact. */
static bool may_have_intact_copy(const struct stele_survey *survey, const struct stele_replica_health *replica)
{
    const struct stele_described_topic *topic = stele_survey_topic(survey, replica->topic);
    if (topic == NULL || replica->partition < 0 || (size_t)replica->partition >= topic->partition_count)
        return true;
    const struct stele_described_partition *partition = &topic->partitions[replica->partition];
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct stele_survey_replica *copy =
            stele_survey_replica(survey, replica->topic, replica->partition, partition->replicas[i]);
        if (copy == NULL || !copy->health->is_damaged)
            return true;
    }
    return false;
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

static void report_node(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    struct affected lost = {.first = NULL}, corrupt = lost, offline = lost, uncleanable = lost;
    for (size_t i = 0; i < node->replicas->replica_count; i++) {
        const struct stele_replica_health *replica = &node->replicas->replicas[i];
        const struct stele_node_directory *directory =
            stele_survey_directory(&(struct stele_survey_replica){.health = replica, .node = node});
        if (replica->is_damaged)
            note(survey, may_have_intact_copy(survey, replica) ? &corrupt : &lost, replica);
        else if (replica->is_offline && (directory == NULL || !directory->is_offline))
            note(survey, &offline, replica);
        else if (replica->is_uncleanable)
            note(survey, &uncleanable, replica);
    }
    if (lost.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &lost, "corrupt_everywhere", STELE_SEVERITY_CRITICAL, "has corrupt records in");
        stele_rule_cause(survey, finding, "No replica is intact, so consumers may fail at the corrupt range.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Find the range and its segment. Stop the node and restore that file from a backup.",
                       "log explain %s", first_name(survey, &lost));
        stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                       lost.first->is_deleting
                           ? "Delete all records up to the end of the range."
                           : "Set the topic's cleanup.policy to compact,delete and its retention.ms to -1. Then delete "
                             "all records up to the end of the range.",
                       "topic trim --before OFFSET %s", first_name(survey, &lost));
    }
    if (corrupt.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &corrupt, "corrupt", STELE_SEVERITY_WARNING, "has corrupt records in");
        stele_rule_cause(survey, finding, "A batch fails its CRC or a segment is missing; the node's log names it.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Make sure that the other replicas run. The node then repairs its copy from them.",
                       "topic describe --under-replicated");
    }
    if (offline.first != NULL) {
        struct stele_finding *finding =
            report(survey, node, &offline, "offline", STELE_SEVERITY_WARNING, "cannot serve its replicas of");
        stele_rule_cause(survey, finding, "Reading or writing their files failed; the node's log names the files.");
        stele_rule_fix_restart(survey, finding, node->id, "Check the disk, and restart the node.", "");
    }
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
