/* The advertised and bootstrap addresses, as a client on the doctor's machine sees them. */
#include "base/address.h"
#include "doctor/rules.h"

#include <string.h>

static bool is_of_cluster(const struct stele_survey *survey, const struct stele_doctor_endpoint *endpoint)
{
    const char *ours = survey->facts->cluster_id;
    return endpoint->err == STELE_OK &&
           (ours == NULL || endpoint->cluster_id[0] == 0 || strcmp(endpoint->cluster_id, ours) == 0);
}

static bool is_loopback(const char *address)
{
    char host[STELE_HOST_BYTES];
    int32_t port = 0;
    return stele_address_split(address, host, &port) == STELE_OK && stele_host_is_loopback(host);
}

/* The value lists all of the node's listeners, so that it can replace the present one. */
static void fix_advertised(struct stele_survey *survey, struct stele_finding *finding,
                           const struct stele_member *member, const char *address)
{
    const char *value = stele_rule_text(survey, "advertised.listeners=%s://%s", survey->facts->listener, address);
    for (size_t i = 0; i < member->registration->listener_count; i++) {
        const struct stele_listener_address *listener = &member->registration->listeners[i];
        char other[STELE_ADDRESS_BYTES];
        if (strcmp(listener->name, survey->facts->listener) == 0 || strlen(listener->host) >= STELE_HOST_BYTES)
            continue;
        stele_address_join(listener->host, listener->port, other);
        value = stele_rule_text(survey, "%s,%s://%s", value, listener->name, other);
    }
    stele_rule_fix_restart(
        survey, finding, member->id,
        stele_rule_text(survey, "Restart node %d with an address that clients can reach.", (int)member->id),
        stele_rule_text(survey, "--set %s", stele_rule_quote(survey, value)));
}

static void report_unreachable(struct stele_survey *survey, const struct stele_member *member)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ADDRESSES, "unreachable", STELE_SEVERITY_CRITICAL, member->id,
                           "Clients on this machine cannot reach node %d at its advertised address", (int)member->id);
    const char *evidence = member->node != NULL
                               ? stele_rule_text(survey, "The node responds at %s.", member->node->address)
                               : "The quorum heard from it a moment ago. It may be restarting or have just stopped, so "
                                 "run the doctor again. "
                                 "If this lasts, the address is wrong or blocked.";
    stele_rule_cause(survey, finding, "Node %d advertises %s://%s, which %s. %s", (int)member->id,
                     survey->facts->listener, member->address, stele_rule_failure(survey, member->endpoint), evidence);
    stele_rule_subject(survey, finding, member->address);
    if (member->node == NULL && !member->endpoint->was_accepted && stele_link_is_unreachable(survey, member))
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                       "The other nodes do not reach it either. If this lasts and the address is right, open its port "
                       "in the firewall.",
                       "nft list ruleset");
    fix_advertised(survey, finding, member, member->node != NULL ? member->node->address : "HOST:PORT");
}

static void report_loopback(struct stele_survey *survey, const struct stele_member *member)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ADDRESSES, "loopback", STELE_SEVERITY_WARNING, member->id,
                           "Clients on other machines cannot use node %d", (int)member->id);
    stele_rule_cause(survey, finding, "It responds at %s but advertises the loopback address %s.",
                     member->node->address, member->address);
    stele_rule_subject(survey, finding, member->address);
    fix_advertised(survey, finding, member, member->node->address);
}

static void report_no_listener(struct stele_survey *survey, const struct stele_member *member)
{
    const char *name = survey->facts->listener;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ADDRESSES, "no_listener", STELE_SEVERITY_CRITICAL, member->id,
                           "Clients of the listener %s get no address for node %d", name, (int)member->id);
    stele_rule_cause(survey, finding, "The node has no listener of that name, so they cannot reach what it leads.");
    stele_rule_fix_restart(
        survey, finding, member->id, stele_rule_text(survey, "Restart node %d with that listener.", (int)member->id),
        stele_rule_text(
            survey, "--set %s",
            stele_rule_quote(survey, stele_rule_text(survey, "listeners=USUAL_LISTENERS,%s://HOST:PORT", name))));
}

/* Clients need no address of a node that has no replicas and gets none, such as a dedicated controller. */
static bool may_lead(const struct stele_survey *survey, const struct stele_member *member)
{
    for (size_t i = 0; i < survey->topic_count; i++) {
        for (size_t k = 0; k < survey->topics[i]->partition_count; k++) {
            const struct stele_described_partition *partition = &survey->topics[i]->partitions[k];
            for (size_t at = 0; at < partition->replica_count; at++) {
                if (partition->replicas[at] == member->id)
                    return true;
            }
        }
    }
    return !member->registration->is_cordoned;
}

static void check_member(struct stele_survey *survey, const struct stele_member *member)
{
    const struct stele_doctor_endpoint *endpoint = member->endpoint;
    const bool has_listener = stele_doctor_advertised(survey->facts, member->registration) != NULL;
    if (!has_listener && !may_lead(survey, member))
        return;
    if (!has_listener)
        report_no_listener(survey, member);
    else if (endpoint == NULL)
        stele_rule_skip(survey, STELE_CHECK_ADDRESSES, "the address of node %d, which was not tried", (int)member->id);
    else if (endpoint->refusal != NULL || endpoint->err == STELE_CLOSED || stele_member_hangs(member))
        return; /* the limits check or the nodes check reports it */
    else if (!is_of_cluster(survey, endpoint) || endpoint->node_id != member->id)
        report_unreachable(survey, member);
    else if (member->node != NULL && is_loopback(member->address) && !is_loopback(member->node->address))
        report_loopback(survey, member);
}

static bool is_of_member(const struct stele_survey *survey, const struct stele_doctor_endpoint *endpoint)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        if (survey->members[i].endpoint == endpoint)
            return true;
    }
    return false;
}

static void check_bootstrap(struct stele_survey *survey, const struct stele_doctor_endpoint *endpoint)
{
    const char *working = "";
    /* Until the members are known, a silent address may be one of theirs. */
    if (is_of_cluster(survey, endpoint) || is_of_member(survey, endpoint) ||
        (survey->quorum == NULL && endpoint->err != STELE_OK))
        return;
    for (size_t i = 0; i < survey->member_count; i++) {
        if (survey->members[i].node != NULL)
            working = stele_rule_text(survey, "%s%s%s", working, working[0] != 0 ? "," : "",
                                      survey->members[i].node->address);
    }
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_ADDRESSES, "bootstrap", STELE_SEVERITY_WARNING, -1,
                           "The bootstrap address %s does not lead to this cluster", endpoint->address);
    stele_rule_cause(survey, finding, "It %s, and no node advertises it.", stele_rule_failure(survey, endpoint));
    stele_rule_subject(survey, finding, endpoint->address);
    finding->fixes[finding->fix_count++] = (struct stele_fix){
        .text = "Remove it from the clients' bootstrap lists, and from bootstrap.servers if you use a profile.",
        .command = stele_rule_text(survey, "export STELE_BOOTSTRAP=%s", stele_rule_quote(survey, working))};
}

void stele_check_addresses(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    if (facts->listener == NULL)
        stele_rule_skip(survey, STELE_CHECK_ADDRESSES, "the advertised addresses, because no node reported them");
    for (size_t i = 0; facts->listener != NULL && i < survey->member_count; i++) {
        const struct stele_member *member = &survey->members[i];
        if (member->registration != NULL && stele_member_is_up(member))
            check_member(survey, member);
    }
    for (size_t i = 0; i < facts->endpoint_count; i++) {
        if (facts->endpoints[i].is_bootstrap)
            check_bootstrap(survey, &facts->endpoints[i]);
    }
}
