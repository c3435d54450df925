/* Replication throttles that no reassignment uses. They slow a replica that has to catch up later. */
#include "doctor/rules.h"

#define LEADER_LIST "leader.replication.throttled.replicas"
#define FOLLOWER_LIST "follower.replication.throttled.replicas"

static bool has_list(const struct stele_described_topic *topic, const char *name)
{
    const char *list = stele_survey_override(topic, name);
    return list != NULL && list[0] != 0;
}

static bool is_reassigned(const struct stele_described_topic *topic)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].adding_count + topic->partitions[i].removing_count > 0)
            return true;
    }
    return false;
}

void stele_check_throttles(struct stele_survey *survey)
{
    struct stele_subjects topics = {.count = 0};
    if (survey->facts->quorum == NULL)
        return; /* the ISR check reports that the metadata is stale */
    for (size_t i = 0; i < survey->topic_count; i++) {
        const struct stele_described_topic *topic = survey->topics[i];
        if (is_reassigned(topic))
            return; /* its command removes the lists of all its topics at the end */
        if (!has_list(topic, LEADER_LIST) && !has_list(topic, FOLLOWER_LIST))
            continue;
        stele_subjects_add(survey, &topics, topic->name, -1);
    }
    if (topics.count == 0)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ISR, "unused_throttle", STELE_SEVERITY_INFO, -1,
                           "A replication throttle is set on %s, but no reassignment runs",
                           stele_rule_count(survey, topics.count, "topic"));
    stele_rule_subjects(survey, finding, &topics);
    stele_rule_cause(survey, finding,
                     "A killed command may have left it. A listed replica that falls behind catches up only at the "
                     "throttled rate.");
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Unless you want the throttle, remove it from each topic.",
                   "config unset --topic %s " LEADER_LIST " " FOLLOWER_LIST, stele_rule_quote(survey, topics.names[0]));
}
