#include "takeover/file_settings.h"

#include "base/guard.h"

#include <string.h>

enum { TOPIC_REPLICAS, OFFSETS_REPLICAS, TRANSACTIONS_REPLICAS, KAFKA_INTERNAL_REPLICAS = 3 };

/* The plan's format depends on the order. */
static const char *const names[STELE_TAKEOVER_DEFAULTS] = {[TOPIC_REPLICAS] = "default.replication.factor",
                                                           [OFFSETS_REPLICAS] = "offsets.topic.replication.factor",
                                                           [TRANSACTIONS_REPLICAS] =
                                                               "transaction.state.log.replication.factor",
                                                           "num.partitions",
                                                           "offsets.topic.num.partitions",
                                                           "offsets.topic.segment.bytes",
                                                           "transaction.state.log.num.partitions",
                                                           "transaction.state.log.min.isr",
                                                           "transaction.state.log.segment.bytes"};

const char *stele_takeover_default_name(int index)
{
    return names[index];
}

static int32_t given(const struct stele_settings *settings, const char *name)
{
    return stele_settings_is_set(settings, name) ? (int32_t)stele_max_i64(stele_settings_int(settings, name), 0) : 0;
}

void stele_takeover_read_settings(struct stele_takeover_node *node, const struct stele_settings *settings)
{
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS; i++)
        node->defaults[i] = given(settings, names[i]);
    node->min_isr = given(settings, "min.insync.replicas");
    node->compacts = strstr(stele_settings_text(settings, "log.cleanup.policy"), "compact") != NULL;
    node->is_controller_only = strcmp(stele_settings_text(settings, "process.roles"), "controller") == 0;
    node->ignores_acls = stele_settings_text(settings, "authorizer.class.name")[0] == 0;
    node->denies_by_default = !node->ignores_acls && !stele_settings_bool(settings, "allow.everyone.if.no.acl.found");
    node->retention_ms = stele_settings_int(settings, "log.retention.ms");
    node->retention_bytes = stele_settings_int(settings, "log.retention.bytes");
}

static int count_brokers(struct kraft_state *kafka)
{
    int count = 0;
    KRAFT_EACH (entry, kafka, KRAFT_BROKER)
        count++;
    return count;
}

static bool are_all_combined(const struct takeover_plan *plan, struct kraft_state *kafka)
{
    bool are_all = count_brokers(kafka) == plan->voters.count;
    for (int32_t i = 0; i < plan->voters.count; i++)
        are_all = are_all && stele_kraft_state_broker(kafka, plan->voters.ids[i]) != NULL;
    return are_all;
}

/* The largest value in the files of the brokers, or of the dedicated controllers. */
static int32_t largest(const struct stele_takeover_node *nodes, int count, bool of_controllers, int index)
{
    int32_t value = 0;
    for (int i = 0; i < count; i++) {
        if (nodes[i].is_controller_only == of_controllers && nodes[i].defaults[index] > value)
            value = nodes[i].defaults[index];
    }
    return value;
}

static void plan_default(struct takeover_plan *plan, struct kraft_state *kafka, const struct stele_takeover_node *nodes,
                         int count, int index)
{
    const int32_t of_brokers = largest(nodes, count, false, index);
    const int stele_replicas = (int)stele_min_i64(plan->voters.count, KAFKA_INTERNAL_REPLICAS);
    const bool is_internal_factor = index == OFFSETS_REPLICAS || index == TRANSACTIONS_REPLICAS;
    if (stele_kraft_state_config(kafka, KRAFT_RESOURCE_BROKER, "", names[index]) != NULL)
        return;
    if (of_brokers > 0 && !are_all_combined(plan, kafka) && STELE_GUARD(1802))
        plan->defaults[index] = of_brokers;
    else if (of_brokers == 0 && is_internal_factor && stele_replicas < KAFKA_INTERNAL_REPLICAS &&
             count_brokers(kafka) >= KAFKA_INTERNAL_REPLICAS)
        plan->defaults[index] = KAFKA_INTERNAL_REPLICAS;
    else if (of_brokers == 0 && index == TOPIC_REPLICAS && stele_replicas > 1 &&
             largest(nodes, count, true, index) == 0)
        stele_takeover_report(kafka->run, STELE_TAKEOVER_NOTE,
                              "a new topic gets %d replicas, and got 1 in Kafka: set %s to choose another number",
                              stele_replicas, names[index]);
    if (plan->defaults[index] > 0)
        stele_takeover_report(kafka->run, STELE_TAKEOVER_KEPT,
                              "%s=%d of the brokers is stored for the whole cluster; change it with stele config set",
                              names[index], (int)plan->defaults[index]);
}

/* Kafka's metadata does not say how its files set the authorizer. */
static void check_authorizer(struct kraft_state *kafka, const struct stele_takeover_node *node)
{
    int acls = 0;
    KRAFT_EACH (entry, kafka, KRAFT_ACL)
        acls++;
    if (acls > 0 && node->ignores_acls && STELE_GUARD(1891))
        stele_takeover_report(kafka->run, STELE_TAKEOVER_LEFT_OUT,
                              "the enforcement of all ACLs on node %d, where every client could do everything: set "
                              "authorizer.class.name in its file, with Kafka's super.users and "
                              "allow.everyone.if.no.acl.found",
                              (int)node->node_id);
    else if (node->denies_by_default)
        stele_takeover_report(kafka->run, STELE_TAKEOVER_NOTE,
                              "node %d admits only super.users to %s. If Kafka ran without an authorizer or with "
                              "allow.everyone.if.no.acl.found=true, do the same in this file",
                              (int)node->node_id,
                              acls > 0 ? "a resource without an ACL" : "anything, because there are no ACLs");
}

void stele_takeover_plan_settings(struct takeover_plan *plan, struct kraft_state *kafka,
                                  const struct stele_takeover_node *nodes, int count)
{
    bool has_broker = false;
    plan->min_isr = 1;
    for (int i = 0; i < count; i++) {
        plan->min_isr = (int32_t)stele_max_i64(plan->min_isr, nodes[i].min_isr);
        has_broker = has_broker || !nodes[i].is_controller_only;
        check_authorizer(kafka, &nodes[i]);
    }
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS && has_broker; i++)
        plan_default(plan, kafka, nodes, count, i);
    if (!has_broker && !are_all_combined(plan, kafka))
        stele_takeover_report(kafka->run, STELE_TAKEOVER_NOTE,
                              "Stele takes num.partitions, default.replication.factor and the sizes of the internal "
                              "topics from the controllers: to keep the brokers' values, name a broker's file with "
                              "--config");
    for (int i = 0; i < count; i++) {
        if (!nodes[i].is_controller_only)
            stele_takeover_report_retention(kafka, &nodes[i]);
    }
}

void stele_takeover_check_defaults(const struct takeover_plan *plan, struct kraft_state *kafka,
                                   const struct stele_takeover_node *node)
{
    if (!kafka->run->is_rehearsal) /* which has just made the plan from this file */
        check_authorizer(kafka, node);
    if (stele_kraft_state_broker(kafka, node->node_id) == NULL)
        return;
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS; i++) {
        const bool is_overruled =
            plan->defaults[i] > 0 ? plan->defaults[i] != node->defaults[i] : !are_all_combined(plan, kafka);
        if (node->defaults[i] > 0 && is_overruled)
            stele_takeover_report(kafka->run, STELE_TAKEOVER_NOTE,
                                  "%s=%d of this broker is not in the plan, so new topics may not get it: once Stele "
                                  "runs, store it with stele config set --cluster",
                                  names[i], (int)node->defaults[i]);
    }
    if (stele_max_i64(node->min_isr, 1) < plan->min_isr &&
        stele_kraft_state_config(kafka, KRAFT_RESOURCE_BROKER, "", "min.insync.replicas") == NULL)
        stele_takeover_report(kafka->run, STELE_TAKEOVER_NOTE,
                              "min.insync.replicas rises from %d on this broker to the plan's %d",
                              (int)stele_max_i64(node->min_isr, 1), (int)plan->min_isr);
}

static const char *retention_of(struct kraft_state *kafka, int32_t node_id, const char *name, int64_t of_file)
{
    const struct kraft_entry *entry = stele_kraft_state_config(
        kafka, KRAFT_RESOURCE_BROKER, stele_takeover_text(kafka->run, "%d", (int)node_id), name);
    if (entry == NULL)
        entry = stele_kraft_state_config(kafka, KRAFT_RESOURCE_BROKER, "", name);
    return entry != NULL ? stele_takeover_text(kafka->run, "%s=%s (dynamic)", name, entry->record.value)
                         : stele_takeover_text(kafka->run, "%s=%lld (by this file)", name, (long long)of_file);
}

void stele_takeover_report_retention(struct kraft_state *kafka, const struct stele_takeover_node *node)
{
    stele_takeover_report(kafka->run, STELE_TAKEOVER_KEPT,
                          "on node %d, a topic without its own retention has %s and %s", (int)node->node_id,
                          retention_of(kafka, node->node_id, "log.retention.ms", node->retention_ms),
                          retention_of(kafka, node->node_id, "log.retention.bytes", node->retention_bytes));
}
