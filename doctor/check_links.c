/* Links between two nodes that both run, of which one does not reach the other. */
#include "doctor/rules.h"

#include <stdio.h>

static bool reports_silent(const struct stele_member *from, const struct stele_member *to)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "stele_cluster_link_silent{node=\"%d\"}", (int)to->id);
    return stele_survey_metric(from->node, name) == 1;
}

static bool serves(const struct stele_member *member)
{
    return member->node != NULL && member->node->err == STELE_OK && !member->node->hello->is_starting;
}

static void report_cut(struct stele_survey *survey, const struct stele_member *from, const struct stele_member *to)
{
    const int from_id = (int)from->id, to_id = (int)to->id;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "link_cut", STELE_SEVERITY_WARNING, from->id,
                           "The link between node %d and node %d is cut", from_id, to_id);
    stele_rule_cause(survey, finding,
                     "Both run, but %s. Each is left out of the ISR of the other's partitions, and a node that is cut "
                     "from the controller is fenced.",
                     reports_silent(to, from)
                         ? "neither gets a response from the other"
                         : stele_rule_text(survey, "node %d gets no response from node %d", from_id, to_id));
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "On node %d, try the peer listener of node %d; the event link_silent in the log has "
                                   "its address. Check firewalls and routes in both directions.",
                                   from_id, to_id),
                   "stele -b HOST:PORT cluster status");
}

/* Whether two or more nodes, and most of the others, do not reach it. */
static bool is_unreachable(const struct stele_survey *survey, const struct stele_member *to)
{
    size_t others = 0, reports = 0;
    for (size_t i = 0; i < survey->member_count && serves(to); i++) {
        const struct stele_member *from = &survey->members[i];
        if (from != to && serves(from)) {
            others++;
            reports += reports_silent(from, to);
        }
    }
    return reports >= 2 && reports > others / 2;
}

static void report_unreachable(struct stele_survey *survey, const struct stele_member *member)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "link_cut", STELE_SEVERITY_WARNING, member->id,
                           "Most other nodes do not reach node %d", (int)member->id);
    stele_rule_cause(survey, finding,
                     "It runs, but their connections to it fail, or its large packets are lost. Other replicas take "
                     "over its partitions, and it is left out of their ISRs.");
    stele_rule_fix(
        survey, finding, STELE_FIX_ON_NODE,
        stele_rule_text(survey,
                        "Check the firewall and the routes of node %d, and compare its MTU with that of the "
                        "other nodes. The events link_silent and link_unusable in their logs say what fails.",
                        (int)member->id),
        "ip link show");
}

void stele_check_links(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (is_unreachable(survey, &survey->members[i])) {
            report_unreachable(survey, &survey->members[i]);
            continue;
        }
        for (size_t k = i + 1; k < survey->member_count; k++) {
            const struct stele_member *a = &survey->members[i], *b = &survey->members[k];
            if (!serves(a) || !serves(b) || is_unreachable(survey, b))
                continue;
            if (reports_silent(a, b))
                report_cut(survey, a, b);
            else if (reports_silent(b, a))
                report_cut(survey, b, a);
        }
    }
}
