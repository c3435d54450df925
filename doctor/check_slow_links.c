/* Links that work, but limit replication. Overload looks the same, so the operator decides whether a leader moves. */
#include "doctor/rules.h"

#include <stdio.h>

static bool reports_slow(const struct stele_member *follower, int32_t leader_id)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "stele_cluster_link_slow{node=\"%d\"}", (int)leader_id);
    return follower != NULL && follower->node != NULL && stele_survey_metric(follower->node, name) == 1;
}

bool stele_link_is_slow(const struct stele_survey *survey, int32_t leader_id)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (reports_slow(&survey->members[i], leader_id))
            return true;
    }
    return false;
}

/* An ISR member whose own followers do not find it slow; -1: none. A reassignment in progress must not be replaced. */
static int32_t successor_of(const struct stele_survey *survey, const struct stele_described_partition *partition)
{
    for (size_t i = 0; i < partition->isr_count && partition->adding_count + partition->removing_count == 0; i++) {
        if (!stele_link_is_slow(survey, partition->isr[i]))
            return partition->isr[i];
    }
    return -1;
}

static void advise_move(struct stele_survey *survey, struct stele_finding *finding, const char *topic,
                        const struct stele_described_partition *partition)
{
    const int32_t successor_id = successor_of(survey, partition);
    if (successor_id < 0)
        return;
    const char *name = stele_rule_text(survey, "%s/%d", topic, (int)partition->partition);
    const char *plan = stele_rule_text(survey, "%s=%d", name, (int)successor_id);
    for (size_t i = 0; i < partition->replica_count; i++) {
        if (partition->replicas[i] != successor_id)
            plan = stele_rule_text(survey, "%s,%d", plan, (int)partition->replicas[i]);
    }
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "If the leader's end is the slow one, give each partition another leader. Pause acks=1 producers "
                   "first: the election is refused until the successor has their records.",
                   "partition reassign %s && %s partition elect %s", stele_rule_argument(survey, plan), survey->stele,
                   stele_rule_argument(survey, name));
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE_LOSSY,
                   stele_rule_text(survey,
                                   "Stop node %d until its network is repaired. Records written with acks=1 that its "
                                   "successor lacks are lost.",
                                   (int)partition->leader_id),
                   "systemctl stop stele");
}

static bool is_affected(const struct stele_survey *survey, const struct stele_described_partition *partition)
{
    for (size_t i = 0; i < partition->replica_count; i++) {
        if (reports_slow(stele_survey_member(survey, partition->replicas[i]), partition->leader_id))
            return true;
    }
    return false;
}

static void report_slow(struct stele_survey *survey, int32_t leader_id)
{
    struct stele_subjects subjects = {.count = 0};
    const struct stele_described_partition *first = NULL;
    const char *first_topic = NULL, *followers = "";
    for (size_t i = 0; i < survey->member_count; i++) {
        if (reports_slow(&survey->members[i], leader_id))
            followers =
                stele_rule_join(survey, followers, stele_rule_text(survey, "node %d", (int)survey->members[i].id));
    }
    for (size_t i = 0; i < survey->topic_count; i++) {
        const struct stele_described_topic *topic = survey->topics[i];
        for (size_t k = 0; k < topic->partition_count; k++) {
            const struct stele_described_partition *partition = &topic->partitions[k];
            if (partition->leader_id == leader_id && is_affected(survey, partition) &&
                stele_subjects_add(survey, &subjects, topic->name, partition->partition)) {
                first = partition;
                first_topic = topic->name;
            }
        }
    }
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "link_slow", STELE_SEVERITY_WARNING, leader_id,
                           "The network from node %d to %s is slow", (int)leader_id, followers);
    stele_rule_subjects(survey, finding, &subjects);
    stele_rule_cause(survey, finding,
                     "The link is saturated, so followers lag and acks=all writes wait. No leader moves by itself, "
                     "because too much load looks the same. A follower's log has the rate.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Look for rate limits, packet loss and other traffic at both ends, or write less.", "tc -s qdisc");
    if (first != NULL)
        advise_move(survey, finding, first_topic, first);
}

void stele_check_slow_links(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (stele_member_is_up(&survey->members[i]) && stele_link_is_slow(survey, survey->members[i].id))
            report_slow(survey, survey->members[i].id);
    }
}
