/* Certificates that expire, cannot be reloaded or are rejected. The findings belong to the check of the nodes. */
#include "doctor/rules.h"

#define EXPIRY_WARNING_MS (STELE_HOUR_MS * 24 * 14)

static void fix_certificate(struct stele_survey *survey, struct stele_finding *finding, int32_t node_id)
{
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey, "Replace the file of ssl.keystore.location on node %d. It needs no restart.",
                                   (int)node_id),
                   "mv NEW_KEYSTORE KEYSTORE");
}

static void check_expiry(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    const int64_t expiry_ms = stele_survey_metric(node, "stele_tls_certificate_expiry_timestamp_us") / 1000;
    const int64_t now_ms = stele_max_i64(node->hello->wall_ms, 0);
    if (expiry_ms <= 0 || expiry_ms - now_ms > EXPIRY_WARNING_MS)
        return;
    const int64_t left_ms = expiry_ms - now_ms;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_NODES, "certificate_expires",
        left_ms <= STELE_HOUR_MS ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING, node->id,
        "A TLS certificate of node %d %s", (int)node->id,
        left_ms > 0 ? stele_rule_text(survey, "expires in %s", stele_rule_span(survey, left_ms)) : "has expired");
    stele_rule_cause(survey, finding,
                     "Once it or its CA has expired, new connections to that listener fail. The node's log has the "
                     "date for each listener.");
    fix_certificate(survey, finding, node->id);
}

static void check_reload(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    if (stele_survey_metric(node, "stele_tls_reload_failed") <= 0)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "tls_reload_failed", STELE_SEVERITY_WARNING, node->id,
                           "Node %d refuses its changed TLS files", (int)node->id);
    stele_rule_cause(survey, finding,
                     "Its log says why. It uses the previous certificates, which a restart would lose.");
    fix_certificate(survey, finding, node->id);
}

static void report_failure(struct stele_survey *survey, const struct stele_member *member)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "tls_failed", STELE_SEVERITY_CRITICAL, member->id,
                           "The TLS handshake with node %d fails", (int)member->id);
    stele_rule_cause(survey, finding, "%s %s.", member->address, stele_rule_failure(survey, member->endpoint));
    fix_certificate(survey, finding, member->id);
}

void stele_check_tls(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_member *member = &survey->members[i];
        if (member->endpoint != NULL && member->endpoint->tls_failure != NULL)
            report_failure(survey, member);
        if (member->node == NULL)
            continue;
        check_expiry(survey, member->node);
        check_reload(survey, member->node);
    }
}
