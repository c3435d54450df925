/* What ACLs keep the doctor from seeing. A cluster must not look healthy only because of that. */
#include "doctor/rules.h"

static void report_denied(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    const char *warning = NULL;
    for (size_t i = 0; i < facts->node_count && warning == NULL; i++)
        warning = facts->nodes[i].hello->quorum_warning;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_NODES, "not_authorized", warning != NULL ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING,
        -1, "This user may not describe the cluster, so the checks did not run");
    stele_rule_cause(survey, finding, "The doctor needs Describe on the cluster.%s%s",
                     warning != NULL ? " A node reports: " : "", warning != NULL ? warning : "");
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Run it as an administrator, or let one grant the right.",
                   "acl add --allow USER --operation Describe --cluster");
}

static void report_hidden_topics(struct stele_survey *survey, size_t count)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ISR, "hidden_topics", STELE_SEVERITY_WARNING, -1,
                           "The checks leave out %s", stele_rule_count(survey, count, "topic"));
    stele_rule_cause(survey, finding, "The doctor needs Describe on every topic.");
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Run it as an administrator, or let one grant the right.",
                   "acl add --allow USER --operation Describe --topic '*'");
}

void stele_check_rights(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    if (facts->is_denied)
        report_denied(survey);
    else if (facts->topics != NULL && facts->topics->hidden_count > 0)
        report_hidden_topics(survey, (size_t)facts->topics->hidden_count);
}
