/* Nodes with little memory or few descriptors. */
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "storage/segment/file_cache.h"

#include <stdio.h>
#include <stdlib.h>

enum { STREAM_LIMIT = 880, STREAM_BUDGETS /* plus the number of the node */ };
enum {
    LIMIT_BYTES_MIN = 3 << 20, /* below it, the cleaner's buffers may never fit */
    LIMIT_BYTES_MAX = 8 << 20,
    STORED_BYTES = 2 << 20,
    SHARE_PARTITION_BYTES = 8 << 10, /* a small window, and its place in the session of each worker */
    LITTLE_ROOM_BYTES = 64 << 10
};

void cluster_limits_draw_memory(struct cluster_plan *plan)
{
    struct cluster_frame *frame = &plan->frame;
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_LIMIT);
    if (frame->is_strict && sim_chance(&prng, 1, 4) && cluster_frame_node_setting(frame, "memory.limit") == NULL &&
        frame->node_setting_count < CLUSTER_SETTINGS_MAX)
        frame->nodes[frame->node_setting_count++] = cluster_setting_of(
            "memory.limit", LIMIT_BYTES_MIN + sim_draw_log(&prng, LIMIT_BYTES_MAX - LIMIT_BYTES_MIN));
}

/* One node may come to lead all partitions, and a share session that does not fit is refused for as long as the others
 * stay. Returns the budget that this needs, or 0 if the default has room: 4 % of half of such a small limit. */
static int64_t raised_share_budget(const struct cluster *run)
{
    const int64_t limit = strtoll(cluster_frame_node_setting(&run->plan.frame, "memory.limit"), NULL, 10);
    const int64_t needed = (int64_t)CLUSTER_TOPICS_MAX * CLUSTER_PARTITIONS_MAX * SHARE_PARTITION_BYTES;
    return limit >= LIMIT_BYTES_MIN && limit / 2 / 100 * 4 < needed ? needed : 0;
}

/* At the budget for a stored kind, docs/memory.md allows final refusals, so those have room for the workload.
 * Consumers also work without sessions, and producers without their state. */
int cluster_limits_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings)
{
    static const char *const stored[] = {"memory.budget.metadata", "memory.budget.groups", "memory.budget.offsets",
                                         "memory.budget.transactions"};
    struct stele_prng prng;
    int count = 0;
    if (!run->plan.frame.is_strict || cluster_frame_node_setting(&run->plan.frame, "memory.limit") == NULL)
        return 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(stored); i++)
        out_settings[count++] = cluster_setting_of(stored[i], STORED_BYTES);
    const int64_t share_bytes = raised_share_budget(run);
    if (share_bytes > 0)
        out_settings[count++] = cluster_setting_of("memory.budget.shares", share_bytes);
    stele_prng_init(&prng, run->plan.seed, STREAM_BUDGETS + (uint64_t)number);
    if (sim_chance(&prng, 1, 2))
        out_settings[count++] = cluster_setting_of("memory.budget.sessions", stele_prng_range(&prng, 1, 8000));
    out_settings[count++] = cluster_setting_of(
        "memory.budget.producers", sim_chance(&prng, 1, 2) ? stele_prng_range(&prng, 1, 4000) : STORED_BYTES);
    return count;
}

/* The node's counts begin at 0 in each life. */
static void note_budget(struct cluster_node *node, enum stele_budget_kind kind, enum cluster_point point)
{
    int64_t actions = 0;
    for (int i = 0; i < STELE_BUDGET_ACTIONS; i++)
        actions += node->server.process.mem.budgets[kind].actions[i];
    if (actions > node->budget_actions[kind])
        cluster_reach(node->run, point);
    node->budget_actions[kind] = actions;
}

void cluster_limits_note(struct cluster_node *node)
{
    const struct stele_mem *mem = &node->server.process.mem;
    const int files = node->server.file_limit;
    for (int i = STELE_SHARD_DATA; i < node->server.shard_count && files > 0; i++) {
        const int pinned = files - stele_file_cache_room(node->server.node->context.shards[i].cache);
        if (pinned >= files / 4 * STELE_HOLD_CONSUMER) /* consumers are refused from there on */
            cluster_reach(node->run, CLUSTER_POINT_FILES_PINNED);
    }
    if (mem->limit_bytes == 0)
        return;
    note_budget(node, STELE_BUDGET_REQUESTS, CLUSTER_POINT_REQUEST_BUDGET);
    note_budget(node, STELE_BUDGET_CONNECTIONS, CLUSTER_POINT_CONNECTION_BUDGET);
    note_budget(node, STELE_BUDGET_SESSIONS, CLUSTER_POINT_SESSION_BUDGET);
    if (stele_mem_room(mem) < LITTLE_ROOM_BYTES)
        cluster_reach(node->run, CLUSTER_POINT_NO_ROOM);
}
