/* ACLs that are not enforced, and what ACLs keep the doctor from seeing. A cluster must not look healthy only because
 * of that. */
#include "doctor/rules.h"
#include "proto/acl.h"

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

static const char *describe_acl(struct stele_survey *survey, const struct stele_acl_binding *acl)
{
    return stele_rule_text(survey, "(%s %s from %s: %s on %s %s%s)",
                           acl->permission == STELE_PERMISSION_DENY ? "deny" : "allow", acl->principal, acl->host,
                           stele_operation_name(acl->operation), stele_resource_type_name(acl->resource_type),
                           acl->pattern_type == STELE_PATTERN_PREFIXED ? "prefix " : "", acl->name);
}

static void add_acl(struct stele_survey *survey, struct stele_subjects *subjects, const struct stele_acl_binding *acl)
{
    stele_subjects_add(survey, subjects, subjects->count < STELE_SUBJECTS_MAX ? describe_acl(survey, acl) : "", -1);
}

static void report_unenforced(struct stele_survey *survey, const struct stele_subjects *acls, const char *first_reason)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "unenforced_acls", STELE_SEVERITY_WARNING, -1,
                           "%s can never match", stele_rule_count(survey, acls->count, "ACL"));
    stele_rule_cause(survey, finding, "Such an ACL denies nothing and allows nothing. For the first one, %s.",
                     first_reason);
    stele_rule_subjects(survey, finding, acls);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "List them with their reasons. Add ACLs that match, then remove these with acl remove --unenforced.",
                   "acl list --unenforced");
}

static void report_early_ranges(struct stele_survey *survey, const struct stele_subjects *acls)
{
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_NODES, "acl_ranges", STELE_SEVERITY_WARNING,
                                                       -1, "Nodes of release 0.5 ignore %s with an address range",
                                                       stele_rule_count(survey, acls->count, "ACL"));
    stele_rule_cause(survey, finding, "Only upgraded nodes match ranges, and feature level %d still admits older ones.",
                     (int)survey->facts->cluster->level);
    stele_rule_subjects(survey, finding, acls);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Upgrade every node, then raise the level.", "cluster level %d",
                   STELE_FEATURE_ACL_RANGES);
}

static void report_idle_groups(struct stele_survey *survey, const struct stele_subjects *acls)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node != NULL && stele_survey_metric(node, "stele_oauth_groups_enabled") > 0)
            return;
    }
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "group_acls", STELE_SEVERITY_WARNING, -1,
                           "%s for a group cannot match", stele_rule_count(survey, acls->count, "ACL"));
    stele_rule_cause(survey, finding, "Groups come from OAuth tokens, and no node takes them from a token.");
    stele_rule_subjects(survey, finding, acls);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "Set sasl.oauthbearer.groups.claim.name, or replace them by ACLs for users.", "acl list");
}

static void check_acls(struct stele_survey *survey, const struct stele_describe_acls_response *stored)
{
    struct stele_subjects unenforced = {.count = 0}, ranges = {.count = 0}, groups = {.count = 0};
    const char *first_reason = NULL;
    if (stored->err != STELE_OK && stored->err != STELE_SECURITY_DISABLED)
        stele_rule_skip(survey, STELE_CHECK_NODES, "the ACLs, which could not be listed: %s",
                        stele_err_text(stored->err));
    for (size_t i = 0; i < stored->acl_count; i++) {
        const char *reason = stele_acl_no_match_reason(&stored->acls[i]);
        first_reason = first_reason != NULL ? first_reason : reason;
        if (reason != NULL)
            add_acl(survey, &unenforced, &stored->acls[i]);
        else if (stele_acl_host_is_range(stored->acls[i].host))
            add_acl(survey, &ranges, &stored->acls[i]);
        if (reason == NULL && stele_principal_is_group(stored->acls[i].principal))
            add_acl(survey, &groups, &stored->acls[i]);
    }
    if (groups.count > 0)
        report_idle_groups(survey, &groups);
    if (unenforced.count > 0)
        report_unenforced(survey, &unenforced, first_reason);
    if (ranges.count > 0 && survey->facts->cluster != NULL && survey->facts->cluster->level < STELE_FEATURE_ACL_RANGES)
        report_early_ranges(survey, &ranges);
}

void stele_check_rights(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    if (facts->is_denied)
        report_denied(survey);
    else if (facts->topics != NULL && facts->topics->hidden_count > 0)
        report_hidden_topics(survey, (size_t)facts->topics->hidden_count);
    if (facts->acls != NULL && !facts->is_denied)
        check_acls(survey, facts->acls);
}
