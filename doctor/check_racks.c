/* Partitions whose replicas are all in one rack, although another could take one. They are part of the isr check. As in
 * the controller's placement, the nodes without a rack count as one rack. */
#include "doctor/rules.h"

#include <string.h>

/* The rack of all its replicas. NULL: it has several, or that is not known, or it has only one replica. */
static const char *only_rack(const struct stele_survey *survey, const struct stele_described_partition *partition)
{
    const char *rack = NULL;
    for (size_t i = 0; i < partition->replica_count && partition->replica_count > 1; i++) {
        const struct stele_member *member = stele_survey_member(survey, partition->replicas[i]);
        if (member == NULL || member->registration == NULL ||
            (rack != NULL && strcmp(rack, member->registration->rack) != 0))
            return NULL;
        rack = member->registration->rack;
    }
    return rack;
}

static bool has_other_rack(const struct stele_describe_cluster_response *cluster, const char *rack)
{
    for (size_t i = 0; i < cluster->node_count; i++) {
        if (!cluster->nodes[i].is_cordoned && strcmp(cluster->nodes[i].rack, rack) != 0)
            return true;
    }
    return false;
}

void stele_check_racks(struct stele_survey *survey)
{
    struct stele_subjects partitions = {.count = 0};
    const char *first_rack = NULL;
    if (survey->facts->quorum == NULL || survey->facts->cluster == NULL)
        return; /* the ISR check reports that the metadata is stale */
    for (size_t i = 0; i < survey->topic_count; i++) {
        const struct stele_described_topic *topic = survey->topics[i];
        for (size_t k = 0; k < topic->partition_count; k++) {
            const char *rack = only_rack(survey, &topic->partitions[k]);
            if (rack != NULL && has_other_rack(survey->facts->cluster, rack) &&
                stele_subjects_add(survey, &partitions, topic->name, topic->partitions[k].partition))
                first_rack = rack;
        }
    }
    if (first_rack == NULL)
        return;
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_ISR, "single_rack", STELE_SEVERITY_WARNING,
                                                       -1, "One rack holds all replicas of %s",
                                                       stele_rule_count(survey, partitions.count, "partition"));
    stele_rule_subjects(survey, finding, &partitions);
    stele_rule_cause(survey, finding,
                     "%s is only %s, and goes offline if those nodes fail together. Replicas do not move by themselves "
                     "when racks are added or changed.",
                     partitions.names[0],
                     first_rack[0] != 0 ? stele_rule_text(survey, "in rack %s", first_rack)
                                        : "on nodes without a broker.rack");
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Spread the replicas over the racks.", "cluster rebalance");
}
