/* Names that an identity provider can give to its tokens, although they belong to someone else. The findings belong to
 * the check of the nodes. Nodes usually have the same settings, so each is reported once. */
#include "doctor/rules.h"

#define CHECK_FILE "steled --check --config FILE"

/* NULL: no node has that metric above 0. */
static const struct stele_doctor_node *first_with(const struct stele_survey *survey, const char *metric)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node != NULL && stele_survey_metric(node, metric) > 0)
            return node;
    }
    return NULL;
}

static void check_issuers(struct stele_survey *survey)
{
    const struct stele_doctor_node *node = first_with(survey, "stele_oauth_listeners_sharing_names");
    if (node == NULL)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "oauth_shared_names", STELE_SEVERITY_WARNING, node->id,
                           "Two OAuth issuers share their user and group names on node %d", (int)node->id);
    stele_rule_cause(
        survey, finding,
        "ACLs do not know a token's issuer, so each provider can give its users the rights of the other's.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Give each issuer its own listener.name.NAME.sasl.oauthbearer.principal.prefix on every node, and "
                   "use it in that issuer's ACLs. Check the file before each restart.",
                   CHECK_FILE);
}

static void check_super_users(struct stele_survey *survey)
{
    static const char metric[] = "stele_oauth_nameable_super_users";
    const struct stele_doctor_node *node = first_with(survey, metric);
    if (node == NULL)
        return;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_NODES, "oauth_super_users", STELE_SEVERITY_WARNING, node->id,
        "An OAuth token can name %s of node %d",
        stele_rule_count(survey, (size_t)stele_survey_metric(node, metric), "super user"), (int)node->id);
    stele_rule_cause(survey, finding,
                     "Whoever gets a name in super.users from the identity provider may do everything.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   "Replace those entries by ACLs, move their users to sasl.credentials.file, or set "
                   "sasl.oauthbearer.principal.prefix, on every node. Check the file before each restart.",
                   CHECK_FILE);
}

void stele_check_token_names(struct stele_survey *survey)
{
    check_issuers(survey);
    check_super_users(survey);
}
