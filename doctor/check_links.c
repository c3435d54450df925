/* Links between two nodes that both run, of which one does not reach the other. */
#include "doctor/rules.h"

#include <stdio.h>

enum { RETURNED_MS = 10000 }; /* for so long after a start, the other nodes' silence may be from the downtime */

static bool reports_silent(const struct stele_member *from, const struct stele_member *to)
{
    char name[64];
    if (to->node != NULL && to->node->status != NULL && to->node->status->uptime_ms < RETURNED_MS)
        return false;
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
    if (reports_silent(to, from))
        stele_rule_cause(survey, finding,
                         "Both run, but neither gets a response from the other. Each is left out of the ISR of the "
                         "other's partitions, and a node that is cut from the controller is fenced.");
    else
        stele_rule_cause(survey, finding, "Both run, but node %d gets no response from node %d. %s", from_id, to_id,
                         stele_member_is_only_controller(from)
                             ? "As the controller, it cannot compare that node's logs or learn of its faulty links."
                             : "It cannot replicate the partitions that this node leads.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "On node %d, try the peer listener of node %d; the event link_silent in the log has "
                                   "its address. Check firewalls and routes in both directions.",
                                   from_id, to_id),
                   "stele -b HOST:PORT cluster status");
}

static bool is_missed_by(const struct stele_survey *survey, const struct stele_member *to, size_t reports_min)
{
    size_t others = 0, reports = 0, brokers = 0, broker_reports = 0;
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_member *from = &survey->members[i];
        if (from != to && serves(from)) {
            others++;
            reports += reports_silent(from, to);
            brokers += !stele_member_is_only_controller(from);
            broker_reports += !stele_member_is_only_controller(from) && reports_silent(from, to);
        }
    }
    return reports >= reports_min && reports > others / 2 && (brokers == 0 || broker_reports > brokers / 2);
}

bool stele_link_is_missed(const struct stele_survey *survey, const struct stele_member *member)
{
    return is_missed_by(survey, member, 1);
}

bool stele_link_is_unreachable(const struct stele_survey *survey, const struct stele_member *member)
{
    const struct stele_doctor_node *node = member->node;
    const bool is_starting_or_stopping =
        node != NULL && (node->hello->is_starting || (node->err != STELE_OK && node->err != STELE_REQUEST_TIMED_OUT));
    return stele_member_is_up(member) && !is_starting_or_stopping && is_missed_by(survey, member, 2);
}

/* What the doctor's own connection adds to the other nodes' reports. NULL: nothing. */
static const char *own_evidence(const struct stele_member *member)
{
    const struct stele_doctor_endpoint *endpoint = member->endpoint;
    if (member->node != NULL ? member->node->err != STELE_OK : stele_member_hangs(member))
        return "It accepts the doctor's connection, which then stalls. So its large packets are probably lost, as with "
               "a wrong MTU.";
    if (member->node == NULL && endpoint != NULL && !endpoint->was_accepted)
        return "It reached the others a moment ago, but the doctor cannot connect to it either. It may be restarting. "
               "If this lasts, a firewall probably closes "
               "its port, or it advertises a wrong address.";
    return NULL;
}

static void report_unreachable(struct stele_survey *survey, const struct stele_member *member)
{
    const char *evidence = own_evidence(member);
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_NODES, "link_cut", evidence != NULL ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING,
        member->id, "Most other nodes do not reach node %d", (int)member->id);
    stele_rule_cause(survey, finding, "%s A partition that it leads moves if a healthy follower is in the ISR or ELR.",
                     evidence != NULL ? evidence
                                      : "It runs, but their connections to it fail, or its large packets are lost.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Check the firewall and the routes of node %d, and compare its MTU with that of the "
                                   "other nodes. The warnings about it in their logs say what fails.",
                                   (int)member->id),
                   "ip link show");
    if (evidence != NULL && (member->node != NULL || stele_member_hangs(member)))
        stele_rule_fix_restart(survey, finding, member->id,
                               "If the network is in order, an event loop is blocked. Check the disks and restart it.",
                               "");
}

/* It reaches none of two or more nodes, which all reach it and are not unreachable themselves. */
static bool cannot_connect_out(const struct stele_survey *survey, const struct stele_member *member)
{
    size_t others = 0;
    for (size_t i = 0; i < survey->member_count && serves(member); i++) {
        const struct stele_member *other = &survey->members[i];
        if (other == member || !serves(other))
            continue;
        if (!reports_silent(member, other) || reports_silent(other, member) || stele_link_is_unreachable(survey, other))
            return false;
        others++;
    }
    return others > 1;
}

static void report_outbound(struct stele_survey *survey, const struct stele_member *member)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_NODES, "link_cut", STELE_SEVERITY_WARNING, member->id,
                           "Node %d cannot connect to any other node", (int)member->id);
    stele_rule_cause(survey, finding,
                     "They all reach it, so its outbound connections are probably blocked. It can "
                     "neither probe them nor replicate their partitions.");
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Check the outbound firewall rules and the DNS of node %d, and try another node's "
                                   "peer listener from there.",
                                   (int)member->id),
                   "stele -b HOST:PORT cluster status");
}

void stele_check_links(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (stele_link_is_unreachable(survey, &survey->members[i])) {
            report_unreachable(survey, &survey->members[i]);
            continue;
        }
        if (cannot_connect_out(survey, &survey->members[i])) {
            report_outbound(survey, &survey->members[i]);
            continue;
        }
        for (size_t k = i + 1; k < survey->member_count; k++) {
            const struct stele_member *a = &survey->members[i], *b = &survey->members[k];
            if (!serves(a) || !serves(b) || stele_link_is_unreachable(survey, b) || cannot_connect_out(survey, b))
                continue;
            if (reports_silent(a, b))
                report_cut(survey, a, b);
            else if (reports_silent(b, a))
                report_cut(survey, b, a);
        }
    }
}
