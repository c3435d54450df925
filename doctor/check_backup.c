/* Shows the verdict on the backup. check_uploads.c explains the failures. */
#include "doctor/rules.h"
#include "verdict/restore.h"

#include <string.h>

static struct stele_restore_partition facts_of(const struct stele_survey *survey,
                                               const struct stele_backed_up_topic *saved, size_t number)
{
    const struct stele_described_topic *topic = stele_survey_topic(survey, saved->name);
    const struct stele_survey_replica *leader =
        topic != NULL && number < topic->partition_count
            ? stele_survey_replica(survey, saved->name, (int32_t)number, topic->partitions[number].leader_id)
            : NULL;
    if (leader == NULL || !leader->health->is_open)
        return (struct stele_restore_partition){.has_leader = false};
    return (struct stele_restore_partition){.has_leader = true,
                                            .start_offset = leader->health->log_start_offset,
                                            .end_offset = leader->health->log_end_offset,
                                            .tier = leader->health->tier_count > 0 ? leader->health->tiers : NULL,
                                            .saved_end = saved->end_offsets[number]};
}

static bool is_enabled_anywhere(const struct stele_doctor_facts *facts)
{
    for (size_t i = 0; i < facts->node_count; i++) {
        const struct stele_described_setting *setting = stele_survey_setting(&facts->nodes[i], "remote.backup.enable");
        if (setting != NULL && setting->value != NULL && strcmp(setting->value, "true") == 0)
            return true;
    }
    return false;
}

void stele_check_backup(struct stele_survey *survey)
{
    const struct stele_describe_backup_response *backup = survey->facts->backup;
    if (backup == NULL && !is_enabled_anywhere(survey->facts))
        return;
    struct stele_restore_verdict verdict = stele_restore_judge_controller(backup);
    for (size_t i = 0; backup != NULL && i < backup->topic_count; i++) {
        for (size_t number = 0; number < backup->topics[i].end_offset_count; number++) {
            const struct stele_restore_partition facts = facts_of(survey, &backup->topics[i], number);
            stele_restore_merge(&verdict, stele_restore_judge_partition(backup, &facts));
        }
    }
    const enum stele_restore_state state = stele_restore_cluster_state(verdict.cause);
    if (state != STELE_RESTORE_CURRENT && state != STELE_RESTORE_OFF)
        stele_rule_verdict(survey, "backup", NULL, stele_restore_state_name(state),
                           stele_restore_cause_name(verdict.cause));
    if (verdict.cause == STELE_RESTORE_UNVERIFIED || verdict.cause == STELE_RESTORE_CHECK_TIMED_OUT) {
        struct stele_finding *finding =
            stele_rule_finding(survey, STELE_CHECK_BUCKET, "backup_unverified", STELE_SEVERITY_WARNING, -1,
                               "It is not known whether a restore would work");
        stele_rule_cause(survey, finding, "That is because %s.", stele_restore_cause_text(verdict.cause));
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "Wait until the backup can be restored.", "backup now");
    } else if (state == STELE_RESTORE_UNKNOWN) {
        stele_rule_skip(survey, STELE_CHECK_BUCKET, "whether a restore would work, because %s",
                        stele_restore_cause_text(verdict.cause));
    }
}
