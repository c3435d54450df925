/* Nodes with little memory or few descriptors. */
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "storage/segment/file_cache.h"

#include <stdio.h>

enum { STREAM_MACHINE = 879, STREAM_LIMIT, STREAM_BUDGETS /* plus the number of the node */ };
enum {
    LIMIT_BYTES_MIN = 3 << 20, /* below it, the cleaner's buffers may never fit */
    LIMIT_BYTES_MAX = 8 << 20,
    STORED_BYTES = 2 << 20,
    CROWDED_BYTES_MIN = 512 << 10, /* of a machine whose metadata takes most or all of the pool's common part */
    CROWDED_BYTES_MAX = 2 << 20,
    ROOMY_BYTES_MIN = 3 << 20, /* of one on which the workload fits, if the metadata borrows */
    ROOMY_BYTES_MAX = 8 << 20,
    SCRIPT_BYTES = 1 << 30,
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

int64_t cluster_limits_draw_machine(const struct cluster_plan *plan)
{
    struct stele_prng prng;
    if (plan->frame.topic_count > 0)
        return SCRIPT_BYTES;
    stele_prng_init(&prng, plan->seed, STREAM_MACHINE);
    return sim_chance(&prng, 1, 3) ? CROWDED_BYTES_MIN + sim_draw_log(&prng, CROWDED_BYTES_MAX - CROWDED_BYTES_MIN)
                                   : ROOMY_BYTES_MIN + sim_draw_log(&prng, ROOMY_BYTES_MAX - ROOMY_BYTES_MIN);
}

static int fix_budgets(const char *const *names, size_t count, struct cluster_setting *out_settings)
{
    for (size_t i = 0; i < count; i++)
        out_settings[i] = cluster_setting_of(names[i], STORED_BYTES);
    return (int)count;
}

/* At the budget for a stored kind, docs/memory.md allows final refusals. So where the pool may be too small for the
 * workload's metadata and groups, those have fixed budgets, and crowd out the other kinds. On a machine without a
 * limit, the share of offsets can be too small as well. Consumers also work without sessions, and producers without
 * their state. */
int cluster_limits_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings)
{
    static const char *const crowding[] = {"memory.budget.metadata", "memory.budget.groups"};
    static const char *const outside[] = {"memory.budget.requests", "memory.budget.connections", "memory.budget.shares",
                                          "memory.budget.offsets"};
    const bool has_limit = cluster_frame_node_setting(&run->plan.frame, "memory.limit") != NULL;
    struct stele_prng prng;
    if (has_limit ? !run->plan.frame.is_strict : cluster_limits_draw_machine(&run->plan) > CROWDED_BYTES_MAX)
        return 0;
    int count = fix_budgets(crowding, STELE_ARRAY_LEN(crowding), out_settings);
    if (!has_limit)
        return count + fix_budgets(outside, STELE_ARRAY_LEN(outside), out_settings + count);
    stele_prng_init(&prng, run->plan.seed, STREAM_BUDGETS + (uint64_t)number);
    if (sim_chance(&prng, 1, 2))
        out_settings[count++] = cluster_setting_of("memory.budget.sessions", stele_prng_range(&prng, 1, 8000));
    if (sim_chance(&prng, 1, 2))
        out_settings[count++] = cluster_setting_of("memory.budget.producers", stele_prng_range(&prng, 1, 4000));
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
    const struct stele_budget *metadata = &mem->budgets[STELE_BUDGET_METADATA];
    if (metadata->fixed_bytes == 0 && metadata->whole_bytes > 0 && /* the scale is twice the share */
        stele_budget_used(mem, STELE_BUDGET_METADATA) > stele_budget_scale(mem, STELE_BUDGET_METADATA) / 2)
        cluster_reach(node->run, CLUSTER_POINT_BORROWED);
    if (mem->budgets[STELE_BUDGET_PRODUCERS].fixed_bytes == 0)
        note_budget(node, STELE_BUDGET_PRODUCERS, CLUSTER_POINT_POOL_EVICTION);
    if (mem->limit_bytes == 0)
        return;
    note_budget(node, STELE_BUDGET_REQUESTS, CLUSTER_POINT_REQUEST_BUDGET);
    note_budget(node, STELE_BUDGET_CONNECTIONS, CLUSTER_POINT_CONNECTION_BUDGET);
    note_budget(node, STELE_BUDGET_SESSIONS, CLUSTER_POINT_SESSION_BUDGET);
    if (stele_mem_room(mem) < LITTLE_ROOM_BYTES)
        cluster_reach(node->run, CLUSTER_POINT_NO_ROOM);
}
