/* Key sets of identity providers that a node cannot read. The findings belong to the check of the nodes. */
#include "doctor/rules.h"

static void check_keys(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    const bool is_empty = stele_survey_metric(node, "stele_oauth_key_sets_empty") > 0;
    const int64_t age_ms = stele_survey_metric(node, "stele_oauth_key_set_age_us") / 1000;
    const struct stele_described_setting *setting = stele_survey_setting(node, "sasl.oauthbearer.jwks.endpoint.url");
    const char *url = setting != NULL && setting->value != NULL ? setting->value : "";
    struct stele_finding *finding = NULL;
    if (is_empty) {
        finding = stele_rule_finding(survey, STELE_CHECK_NODES, "oauth_keys_missing", STELE_SEVERITY_CRITICAL, node->id,
                                     "Node %d has no keys to verify OAuth tokens", (int)node->id);
        stele_rule_cause(survey, finding,
                         "It cannot read the identity provider's key set, or the set has no usable key. Logins with "
                         "OAUTHBEARER fail.");
    } else if (stele_survey_metric(node, "stele_oauth_key_sets_failing") > 0) {
        finding =
            stele_rule_finding(survey, STELE_CHECK_NODES, "oauth_keys_old", STELE_SEVERITY_WARNING, node->id,
                               "The OAuth keys of node %d are %s old", (int)node->id, stele_rule_span(survey, age_ms));
        stele_rule_cause(survey, finding,
                         "It cannot read the identity provider's key set. Until it can, a new key is unknown and a "
                         "revoked one still works. A restart loses them once they are older than "
                         "sasl.oauthbearer.jwks.cache.max.age.ms, or if they are from a file.");
    } else {
        return;
    }
    stele_rule_fix(
        survey, finding, STELE_FIX_ON_NODE,
        stele_rule_text(survey, "The log of node %d says why. Try sasl.oauthbearer.jwks.endpoint.url from its machine.",
                        (int)node->id),
        "%s%s", url[0] != 0 ? "curl " : "grep jwks.endpoint.url FILE", /* a listener may have its own */
        url[0] != 0 ? stele_rule_argument(survey, url) : "");
}

void stele_check_oauth(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (survey->members[i].node != NULL)
            check_keys(survey, survey->members[i].node);
    }
    stele_check_token_names(survey);
}
