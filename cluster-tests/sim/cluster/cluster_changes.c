/* Changes that the operator makes to a cluster while it has faults. */
#include "cluster-tests/sim/cluster/cluster_tiers.h"

#include <stdio.h>
#include <string.h>

enum { RETRY_US = 500000 };

static bool is_done(struct cluster_operator *self, const struct stele_result *result, const char *call, int64_t value)
{
    sim_world_log(&self->run->world, "%s: %s %lld: %s", self->sim.process.name, call, (long long)value,
                  result->code == 0 ? "done" : result->text);
    return cluster_call_is_done(self->run, &self->sim, result, call);
}

/* Whether a running node has the setting for the cluster. */
static bool is_set(const struct cluster *run, const char *name)
{
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && stele_image_setting(&mlog->image.cluster, name) != NULL)
            return true;
    }
    return false;
}

/* The feature level. */

/* The controller refuses while a voter has not registered. L1 bounds the time for which the operator retries. */
void cluster_change_level(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster *run = self->run;
    for (;;) {
        const struct stele_result result = stele_cluster_set_level(self->sim.client, (int32_t)fault->arg);
        if (result.code != (int)STELE_FEATURE_UPDATE_FAILED && is_done(self, &result, "level", fault->arg)) {
            run->level = (int32_t)fault->arg;
            cluster_reach(run, CLUSTER_POINT_LEVEL_RAISED);
            cluster_tiers_enable(self);
            return;
        }
        sim_client_pause(&self->sim, RETRY_US);
    }
}

void cluster_changes_check(struct cluster *run)
{
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && run->level > 0 && mlog->image.level != run->level)
            sim_world_fail(&run->world, "n%d is at feature level %d, but level %d was acknowledged", i + 1,
                           (int)mlog->image.level, (int)run->level);
    }
}

/* Throttles. */

static const char leader_rate[] = "leader.replication.throttled.rate";
static const char follower_rate[] = "follower.replication.throttled.rate";

/* NULL removes a rate. */
static bool set_rates(struct cluster_operator *self, const char *leader, const char *follower, int64_t rate)
{
    const struct stele_setting settings[] = {{leader_rate, leader}, {follower_rate, follower}, {NULL, NULL}};
    const struct stele_result result = stele_config_alter(self->sim.client, STELE_CONFIG_CLUSTER, "", settings, false);
    return is_done(self, &result, "throttled rate", rate);
}

/* The lists stay, so more and more topics are throttled whenever there is a rate. */
void cluster_change_throttle(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster *run = self->run;
    const struct cluster_topic *topic = cluster_target(run, fault->a);
    const int64_t sides = stele_prng_range(&self->prng, 1, 3);
    char list[64] = "", rate[24];
    for (int i = 0; fault->b >= 0 && i < run->node_count; i++)
        (void)snprintf(list + strlen(list), sizeof(list) - strlen(list), "%s%d:%d", i == 0 ? "" : ",",
                       fault->b % topic->partition_count, i + 1);
    const struct stele_setting settings[] = {{"leader.replication.throttled.replicas", fault->b >= 0 ? list : "*"},
                                             {"follower.replication.throttled.replicas", fault->b >= 0 ? list : "*"},
                                             {NULL, NULL}};
    const struct stele_result result =
        stele_config_alter(self->sim.client, STELE_CONFIG_TOPIC, topic->name, settings, false);
    (void)is_done(self, &result, "throttled replicas of topic", fault->a);
    (void)snprintf(rate, sizeof(rate), "%lld", (long long)fault->arg);
    (void)set_rates(self, (sides & 1) != 0 ? rate : NULL, (sides & 2) != 0 ? rate : NULL, fault->arg);
}

void cluster_change_unthrottle(struct cluster_operator *self)
{
    if (is_set(self->run, leader_rate) || is_set(self->run, follower_rate))
        (void)set_rates(self, NULL, NULL, -1);
}

/* Memory. */

/* The budgets for requests and connections are then often smaller than the clients need, as under a larger workload. */
static bool set_memory_limit(struct cluster_operator *self, int64_t bytes)
{
    struct stele_setting settings[] = {
        {"memory.limit", NULL}, {"memory.budget.requests", NULL}, {"memory.budget.connections", NULL}, {NULL, NULL}};
    char values[3][24];
    for (size_t i = 0; i < STELE_ARRAY_LEN(values) && bytes > 0; i++) {
        const int64_t value = i == 0 ? bytes : stele_prng_range(&self->prng, 10000, 100000);
        (void)snprintf(values[i], sizeof(values[i]), "%lld", (long long)value);
        settings[i].value = i == 0 || sim_chance(&self->prng, 1, 2) ? values[i] : NULL;
    }
    const struct stele_result result = stele_config_alter(self->sim.client, STELE_CONFIG_CLUSTER, "", settings, false);
    return is_done(self, &result, settings[0].name, bytes);
}

void cluster_change_memory_limit(struct cluster_operator *self, int64_t bytes)
{
    if (bytes > 0 || is_set(self->run, "memory.limit"))
        (void)set_memory_limit(self, bytes);
}

/* This does not ask is_set: a node that is starting, or has yet to apply a late request, does not show the setting. */
void cluster_changes_remove_limits(struct cluster_operator *self)
{
    while (cluster_plan_has(&self->run->plan, CLUSTER_THROTTLE) && !set_rates(self, NULL, NULL, -1))
        sim_client_pause(&self->sim, RETRY_US);
    while (cluster_plan_has(&self->run->plan, CLUSTER_MEMORY_LIMIT) && !set_memory_limit(self, 0))
        sim_client_pause(&self->sim, RETRY_US);
}

/* Partitions. The checker and the clients learn of a new one when the first node has applied it. */

void cluster_change_partitions(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster *run = self->run;
    struct cluster_topic *topic = &run->book.topics[fault->a % run->book.topic_count];
    const int count = topic->partition_count + 1;
    if (cluster_plan_has(&run->plan, CLUSTER_DELETE_TOPIC))
        sim_world_fail(&run->world, "SCRIPT: add-partition cannot be combined with delete-topic");
    if (cluster_skip(run, CLUSTER_SKIP_NO_GROWTH, !topic->is_seen || count > CLUSTER_PARTITIONS_MAX))
        return;
    const bool is_repeated = topic->partitions_requested == count;
    topic->partitions_requested = count;
    const struct stele_result result = stele_topic_grow(self->sim.client, topic->name, count);
    if (result.code == (int)STELE_INVALID_REPLICATION_FACTOR) /* too few nodes are there at the moment */
        return;
    if (result.code == (int)STELE_INVALID_PARTITIONS && is_repeated)
        return;
    if (is_done(self, &result, "partitions", count) && topic->partition_count < count)
        sim_world_fail(&run->world, "K20: a new partition of %s is acknowledged, and no node has it", topic->name);
}
