/* ACLs that are not enforced, and what ACLs keep the doctor from seeing. A cluster must not look healthy only because
 * of that. */
#include "doctor/rules.h"
#include "proto/acl.h"
#include "proto/acls_off.h"

#include <string.h>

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

/* `otherwise`: the node did not report it. */
static const char *setting_or(const struct stele_doctor_node *node, const char *name, const char *otherwise)
{
    const struct stele_described_setting *setting = stele_survey_setting(node, name);
    return setting != NULL && setting->value != NULL ? setting->value : otherwise;
}

static bool takes_groups(const struct stele_doctor_node *node)
{
    return stele_survey_metric(node, "stele_oauth_groups_enabled") > 0;
}

static void check_authorizer(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    if (setting_or(node, "authorizer.class.name", "unknown")[0] != 0 ||
        strcmp(setting_or(node, "process.roles", ""), "controller") == 0)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "no_authorizer", STELE_SEVERITY_WARNING, node->id,
                           "Node %d does not enforce the stored ACLs", (int)node->id);
    stele_rule_cause(survey, finding, "It has no authorizer, so every client may do everything there.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Set authorizer.class.name and super.users on every node. Check the file before each restart.",
                   "steled --check --config FILE");
}

static void report_node_without_groups(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "oauth_no_groups", STELE_SEVERITY_WARNING, node->id,
                           "Node %d takes OAuth tokens without their groups", (int)node->id);
    stele_rule_cause(survey, finding, "No ACL for a group matches there, not even one that denies.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Set sasl.oauthbearer.groups.claim.name on every node. Check the file before each restart.",
                   "steled --check --config FILE");
}

/* False: no node splits a claim within the name of this ACL's group. */
static bool has_delimiter(const struct stele_survey *survey, const struct stele_acl_binding *acl)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node == NULL || !takes_groups(node))
            continue;
        const char *set = setting_or(node, "sasl.oauthbearer.groups.claim.delimiter", ",");
        const char *name = acl->principal + strlen(STELE_GROUP_PREFIX);
        if (name[strcspn(name, strcmp(set, "space") == 0 ? " " : set)] != 0)
            return true;
    }
    return false;
}

static void report_split_groups(struct stele_survey *survey, const struct stele_subjects *acls)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "group_delimiter", STELE_SEVERITY_WARNING, -1,
                           "The group of %s contains the delimiter", stele_rule_count(survey, acls->count, "ACL"));
    stele_rule_cause(survey, finding,
                     "A groups claim that is one string is split there, and such an ACL then denies and allows "
                     "nothing. Some providers send a string if the user has only one group.");
    stele_rule_subjects(survey, finding, acls);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Set sasl.oauthbearer.groups.claim.delimiter on every node to a character that no group has.",
                   "steled --check --config FILE");
}

static void report_idle_groups(struct stele_survey *survey, const struct stele_subjects *acls)
{
    bool has_groups = false;
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node != NULL && takes_groups(node))
            has_groups = true;
        else if (node != NULL && stele_survey_metric(node, "stele_oauth_key_set_age_us") > 0)
            report_node_without_groups(survey, node);
    }
    if (has_groups)
        return;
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
    struct stele_subjects split = {.count = 0};
    const char *first_reason = NULL;
    const bool has_acls = stored->acl_count > 0 ||
                          (stored->message != NULL &&
                           strncmp(stored->message, STELE_ACLS_STORED_BUT_OFF, strlen(STELE_ACLS_STORED_BUT_OFF)) == 0);
    for (size_t i = 0; i < survey->member_count && has_acls; i++) {
        if (survey->members[i].node != NULL)
            check_authorizer(survey, survey->members[i].node);
    }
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
        if (reason != NULL || !stele_principal_is_group(stored->acls[i].principal))
            continue;
        add_acl(survey, &groups, &stored->acls[i]);
        if (has_delimiter(survey, &stored->acls[i]))
            add_acl(survey, &split, &stored->acls[i]);
    }
    if (split.count > 0)
        report_split_groups(survey, &split);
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
