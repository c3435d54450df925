/* Descriptors, connections, shards and memory that are nearly used up. */
#include "base/budget.h"
#include "doctor/rules.h"

#include <string.h>

enum {
    NEAR_PERCENT = 80,
    SATURATED_PERCENT = 85,
    SHARDS_MAX = 64,          /* of num.network.threads */
    BUDGET_NEAR_PERCENT = 75, /* the controller refuses by an estimate, which can be a fifth above the use */
    MEMORY_NEAR_PERCENT = 70,
    MEMORY_PAUSE_PERCENT = 80 /* a node without memory budgets stops reading from clients */
};

static bool reaches(int64_t used, int64_t limit, int percent)
{
    return used >= 0 && limit > 0 && (double)used * 100 >= (double)limit * percent;
}

static enum stele_severity severity_of(int64_t used, int64_t limit, int percent)
{
    return reaches(used, limit, percent) ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING;
}

static long long doubled(int64_t limit)
{
    return 2 * stele_min_i64(limit, INT64_MAX / 2);
}

static void check_descriptors(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    int64_t used = stele_survey_metric(node, "stele_client_descriptors");
    int64_t share = stele_survey_metric(node, "stele_client_descriptors_limit");
    int64_t limit = stele_survey_metric(node, "stele_process_descriptors_limit");
    if (node->status != NULL && !stele_doctor_serves(node, STELE_API_REPLICA_HEALTH))
        stele_rule_skip(survey, STELE_CHECK_LIMITS,
                        "the descriptor limit of node %d, which runs release %s; upgrade it", (int)node->id,
                        node->hello->software_version);
    if (!reaches(used, share, NEAR_PERCENT))
        return;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_LIMITS, "descriptors", severity_of(used, share, 100), node->id,
        "Node %d uses %lld of its %lld descriptors for clients", (int)node->id, (long long)used, (long long)share);
    stele_rule_cause(survey, finding,
                     "That is their share of the limit of %lld open files. Further clients are refused.",
                     (long long)limit);
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                   stele_rule_text(survey,
                                   "Raise the limit of node %d; it applies within a second. Set LimitNOFILE too, for "
                                   "the next start.",
                                   (int)node->id),
                   "prlimit --pid %lld --nofile=%lld", (long long)stele_survey_metric(node, "stele_process_id"),
                   doubled(limit));
}

static void check_connections(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    const int64_t clients = stele_survey_metric(node, "stele_client_descriptors");
    const int64_t used = clients >= 0 ? clients : node->status->connection_count;
    const int64_t limit = stele_survey_number(node, "max.connections", 0);
    if (!reaches(used, limit, NEAR_PERCENT))
        return;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_LIMITS, "connections", severity_of(used, limit, 100), node->id,
        "Node %d has %lld of at most %lld connections", (int)node->id, (long long)used, (long long)limit);
    stele_rule_cause(survey, finding, "It closes new connections at max.connections.");
    stele_rule_fix_at(survey, finding, node, "Raise the limit.",
                      stele_rule_text(survey, "config set --node max.connections=%lld", doubled(limit)));
    if (used >= limit)
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "If the node refuses that too, give another node after -b.",
                       "config set --cluster max.connections=%lld", doubled(limit));
}

/* Whether `used` connections can fill an entry of max.connections.per.ip.overrides. */
static bool reaches_override(const struct stele_doctor_node *node, int64_t used)
{
    const struct stele_described_setting *setting = stele_survey_setting(node, "max.connections.per.ip.overrides");
    const char *at = setting != NULL && setting->value != NULL ? setting->value : "";
    while ((at = strchr(at, ':')) != NULL) {
        int64_t limit = 0;
        for (at += 1 + strspn(at + 1, " "); *at >= '0' && *at <= '9' && limit <= INT32_MAX; at++)
            limit = limit * 10 + (*at - '0');
        if (at[strcspn(at, ":,")] != ':' && reaches(used, limit, 100))
            return true;
    }
    return false;
}

/* A node does not report its connections by address, so this cannot tell whether one is still at its limit. */
static void check_addresses(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    const long long refused = stele_survey_metric(node, "stele_connections_over_max_per_ip_total");
    const long long used = stele_survey_metric(node, "stele_client_descriptors");
    const int64_t limit = stele_survey_number(node, "max.connections.per.ip", 0);
    const bool is_general = reaches(used, limit, 100), is_override = reaches_override(node, used);
    if (refused <= 0 || (!is_general && !is_override))
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_LIMITS, "connections_per_ip", STELE_SEVERITY_WARNING, node->id,
                           "Node %d has refused clients at max.connections.per.ip", (int)node->id);
    stele_rule_cause(survey, finding,
                     "Connections refused since its start: %lld. With %lld open, an address may still be at its limit. "
                     "The node's log has the addresses and the times.",
                     refused, used);
    if (is_general)
        stele_rule_fix_at(survey, finding, node, "Raise the limit, unless that client leaks connections.",
                          stele_rule_text(survey, "config set --node max.connections.per.ip=%lld", doubled(limit)));
    if (is_override)
        stele_rule_fix_at(survey, finding, node, "If the address has a limit of its own, raise it in this list.",
                          "config describe max.connections.per.ip.overrides");
}

static void check_shards(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    const long long most = stele_survey_metric(node, "stele_shard_cpu_max_percent");
    const long long mean = stele_survey_metric(node, "stele_shard_cpu_mean_percent");
    const long long cpus = stele_survey_metric(node, "stele_process_cpus"), shards = node->status->shard_count;
    if (most < SATURATED_PERCENT)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_LIMITS, "shards", STELE_SEVERITY_WARNING, node->id,
                           "A data shard of node %d uses %lld%% of a CPU", (int)node->id, most);
    const long long wanted = stele_min_i64(doubled(shards), stele_min_i64(cpus, SHARDS_MAX));
    stele_rule_cause(survey, finding,
                     "A shard is one thread, so its requests wait. The node runs %s (num.network.threads) on %s, "
                     "at %lld%% on average.",
                     stele_rule_count(survey, (size_t)shards, "shard"), stele_rule_count(survey, (size_t)cpus, "CPU"),
                     mean);
    if (mean < most / 3 * 2)
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Other shards have room. Spread the load over more partitions and client connections.",
                       "topic alter TOPIC --partitions COUNT");
    else if (wanted > shards)
        stele_rule_fix_restart(survey, finding, node->id,
                               "Restart it with more shards. Give all nodes the same number.",
                               stele_rule_text(survey, "--set num.network.threads=%lld", wanted));
    else
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "Give it more CPUs, or add a node and move replicas there.",
                       "cluster rebalance");
}

static int64_t budget_metric(struct stele_survey *survey, const struct stele_doctor_node *node, const char *suffix,
                             enum stele_budget_kind kind)
{
    return stele_survey_metric(
        node, stele_rule_text(survey, "stele_memory_budget_%s{kind=\"%s\"}", suffix, stele_budget_name(kind)));
}

/* The clients that have lately caused evictions, refusals or pauses; "" if there are none. */
static const char *budget_clients(struct stele_survey *survey, const struct stele_doctor_node *node,
                                  enum stele_budget_kind kind)
{
    const char *prefix =
        stele_rule_text(survey, "stele_memory_budget_client_actions{kind=\"%s\",client=\"", stele_budget_name(kind));
    const size_t prefix_bytes = strlen(prefix), suffix_bytes = strlen("\"}");
    const char *list = "";
    for (size_t i = 0; i < node->status->metric_count; i++) {
        const struct stele_node_metric *metric = &node->status->metrics[i];
        const size_t bytes = strlen(metric->name);
        if (bytes < prefix_bytes + suffix_bytes || strncmp(metric->name, prefix, prefix_bytes) != 0)
            continue;
        const char *client =
            stele_rule_text(survey, "%.*s (%s)", (int)(bytes - prefix_bytes - suffix_bytes),
                            metric->name + prefix_bytes, stele_rule_count(survey, (size_t)metric->value, "time"));
        list = stele_rule_join(survey, list, client);
    }
    return list;
}

/* Releases before 0.6 do not report it. Their ledgers refuse the first client at 70 % of the budget. */
static int64_t fill_percent(struct stele_survey *survey, const struct stele_doctor_node *node,
                            enum stele_budget_kind kind, int64_t used, int64_t budget)
{
    const enum stele_budget_role role = stele_budget_role_of(kind);
    const int64_t reported = budget_metric(survey, node, "fill_percent", kind);
    const double open_percent = role == STELE_BUDGET_LEDGER ? 100 - STELE_BUDGET_RESERVE_PERCENT : 100;
    if (reported >= 0 || budget <= 0 || role == STELE_BUDGET_CACHE)
        return reported;
    return (int64_t)((double)stele_min_i64(used, budget) * 100 * 100 / open_percent / (double)budget);
}

static void check_budget(struct stele_survey *survey, const struct stele_doctor_node *node, enum stele_budget_kind kind)
{
    const int64_t used = budget_metric(survey, node, "used_bytes", kind),
                  budget = budget_metric(survey, node, "bytes", kind);
    const char *name = stele_budget_name(kind), *clients = budget_clients(survey, node, kind);
    const bool is_stored = stele_budget_role_of(kind) >= STELE_BUDGET_STORED;
    const bool is_near = fill_percent(survey, node, kind, used, budget) >= BUDGET_NEAR_PERCENT;
    if (clients[0] == 0 && !(is_stored && is_near))
        return;
    const bool is_over = !is_near && !reaches(used, budget, BUDGET_NEAR_PERCENT);
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_LIMITS, "memory_budget", STELE_SEVERITY_WARNING, node->id,
        "Node %d %s short of memory for %s: it %s %s of %s", (int)node->id, is_over ? "was recently" : "is", name,
        is_over ? "now uses" : "uses", stele_rule_size(survey, used), stele_rule_size(survey, budget));
    stele_rule_cause(survey, finding, "%s the budget, %s.%s%s%s",
                     stele_budget_role_of(kind) == STELE_BUDGET_LEDGER ? "Near" : "At", stele_budget_effect(kind),
                     clients[0] != 0 ? " In the last five minutes this concerned " : "", clients,
                     clients[0] != 0 ? "." : "");
    const char *setting = stele_rule_text(survey, "memory.budget.%s", name);
    const int64_t limit = stele_survey_number(node, "memory.limit", 0);
    /* An explicit budget would take the kind out of the pool, and the node beyond its limit. */
    if (is_stored && limit > 0 && stele_survey_number(node, setting, 0) == 0)
        stele_rule_fix_at(survey, finding, node,
                          "Fix the client and delete what it has left, or raise the limit if there is memory for it.",
                          stele_rule_text(survey, "config set --node memory.limit=%lld", doubled(limit)));
    else
        stele_rule_fix_at(
            survey, finding, node, "Fix the client, or raise the budget if memory.limit has room for it.",
            stele_rule_text(survey, "config set --node %s=%lld", setting, doubled(stele_max_i64(budget, used))));
}

static void check_memory(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    int64_t used = node->status->memory_bytes, limit = node->status->memory_limit_bytes;
    if (!reaches(used, limit, MEMORY_NEAR_PERCENT))
        return;
    const bool has_budgets = budget_metric(survey, node, "bytes", STELE_BUDGET_REQUESTS) >= 0;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_LIMITS, "memory", severity_of(used, limit, has_budgets ? 100 : MEMORY_PAUSE_PERCENT),
        node->id, "Node %d uses %s of the %s that its memory limit allows", (int)node->id,
        stele_rule_size(survey, used), stele_rule_size(survey, limit));
    if (has_budgets)
        stele_rule_cause(survey, finding,
                         "It keeps stored state even above that limit, and the kernel may then end it. "
                         "stele_memory_budget_used_bytes shows what takes the memory.");
    else
        stele_rule_cause(survey, finding, "At %d%% of that limit its release stops reading from clients.",
                         MEMORY_PAUSE_PERCENT);
    stele_rule_fix_at(survey, finding, node, "Raise the limit, if the machine or container has the memory.",
                      stele_rule_text(survey, "config set --node memory.limit=%lld",
                                      doubled(stele_max_i64(stele_survey_number(node, "memory.limit", 0), limit))));
}

/* A node refuses the doctor if its address may have no connections, and up to release 0.7 at any limit. */
static void check_refusal(struct stele_survey *survey, const struct stele_member *member)
{
    const struct stele_doctor_endpoint *endpoint = member->endpoint;
    if (endpoint == NULL || !stele_member_is_up(member) || (endpoint->refusal == NULL && endpoint->err != STELE_CLOSED))
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_LIMITS, "refuses_clients", STELE_SEVERITY_CRITICAL, member->id,
                           "Node %d runs but takes no new clients", (int)member->id);
    stele_rule_cause(survey, finding, "%s %s.%s", member->address, stele_rule_failure(survey, endpoint),
                     endpoint->refusal != NULL ? ""
                                               : " The node is at max.connections or max.connections.per.ip (its log "
                                                 "says which), or a proxy at that address does not reach it.");
    if (endpoint->refusal != NULL)
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                       stele_rule_text(survey, "Raise the descriptor limit of node %d.", (int)member->id),
                       "prlimit --pid PID --nofile=LIMIT");
    else
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "Raise the limit through another node.",
                       "config set --cluster max.connections=LIMIT max.connections.per.ip=LIMIT");
}

void stele_check_limits(struct stele_survey *survey)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        check_refusal(survey, &survey->members[i]);
        if (node == NULL || node->status == NULL)
            continue;
        check_descriptors(survey, node);
        check_connections(survey, node);
        check_addresses(survey, node);
        check_shards(survey, node);
        check_memory(survey, node);
        for (enum stele_budget_kind kind = 0; kind < STELE_BUDGET_COUNT; kind++)
            check_budget(survey, node, kind);
    }
}
