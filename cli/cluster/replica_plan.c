#include "cli/cluster/replica_plan.h"

#include <stdlib.h>
#include <string.h>

static struct stele_plan_node *find_node(const struct stele_plan *plan, int32_t id)
{
    for (size_t i = 0; i < plan->node_count; i++) {
        if (plan->nodes[i].id == id)
            return &plan->nodes[i];
    }
    return NULL;
}

/* The position of the node's replica; replica_count if it has none. */
static size_t position_of(const struct stele_plan_partition *partition, int32_t id)
{
    size_t at = 0;
    while (at < partition->replica_count && partition->replicas[at] != id)
        at++;
    return at;
}

static bool holds(const struct stele_plan_node *node, const struct stele_plan_partition *partition)
{
    return position_of(partition, node->id) < partition->replica_count;
}

static bool has_room(const struct stele_plan_node *node)
{
    return node->takes_replicas && !node->is_full;
}

static int32_t *topic_replicas(const struct stele_plan *plan, const struct stele_plan_partition *partition,
                               const struct stele_plan_node *node)
{
    return &plan->by_topic[partition->topic * plan->node_count + (size_t)(node - plan->nodes)];
}

static void count_replica(struct stele_plan *plan, const struct stele_plan_partition *partition, size_t at, int32_t by)
{
    struct stele_plan_node *node = find_node(plan, partition->replicas[at]);
    if (node == NULL)
        return;
    node->replicas += by;
    node->leaders += at == 0 ? by : 0;
    *topic_replicas(plan, partition, node) += by;
}

/* `at` may be replica_count, which adds a replica. */
static void put(struct stele_plan *plan, struct stele_plan_partition *partition, size_t at, int32_t id)
{
    if (at < partition->replica_count)
        count_replica(plan, partition, at, -1);
    else
        partition->replica_count++;
    partition->replicas[at] = id;
    count_replica(plan, partition, at, 1);
}

bool stele_plan_init(struct stele_plan *plan)
{
    plan->by_topic = calloc(plan->topic_count * plan->node_count + 1, sizeof(*plan->by_topic));
    if (plan->by_topic == NULL)
        return false;
    for (size_t i = 0; i < plan->node_count; i++)
        plan->nodes[i].replicas = plan->nodes[i].leaders = 0;
    for (size_t i = 0; i < plan->partition_count; i++) {
        for (size_t at = 0; at < plan->partitions[i].replica_count; at++)
            count_replica(plan, &plan->partitions[i], at, 1);
    }
    return true;
}

void stele_plan_deinit(struct stele_plan *plan)
{
    free(plan->by_topic);
    plan->by_topic = NULL;
}

/* How many replicas, other than the one at `except`, are in the rack. */
static int in_rack(const struct stele_plan *plan, const struct stele_plan_partition *partition, size_t except,
                   const char *rack)
{
    int count = 0;
    for (size_t at = 0; at < partition->replica_count; at++) {
        const struct stele_plan_node *node = find_node(plan, partition->replicas[at]);
        count += at != except && node != NULL && strcmp(node->rack, rack) == 0;
    }
    return count;
}

size_t stele_plan_rack_count(const struct stele_plan *plan, const int32_t *replicas, size_t count)
{
    size_t racks = 0;
    for (size_t i = 0; i < count; i++) {
        const struct stele_plan_node *node = find_node(plan, replicas[i]);
        bool is_first = node != NULL;
        for (size_t k = 0; k < i && is_first; k++) {
            const struct stele_plan_node *earlier = find_node(plan, replicas[k]);
            is_first = earlier == NULL || strcmp(earlier->rack, node->rack) != 0;
        }
        racks += is_first;
    }
    return racks;
}

static bool is_better_node(const struct stele_plan *plan, const struct stele_plan_partition *partition, size_t at,
                           const struct stele_plan_node *node, const struct stele_plan_node *than)
{
    const int neighbours = in_rack(plan, partition, at, node->rack) - in_rack(plan, partition, at, than->rack);
    if (neighbours != 0)
        return neighbours < 0;
    if (node->replicas != than->replicas)
        return node->replicas < than->replicas;
    return *topic_replicas(plan, partition, node) < *topic_replicas(plan, partition, than);
}

/* The best free node for the replica at `at`; NULL: there is none. */
static const struct stele_plan_node *best_node(const struct stele_plan *plan,
                                               const struct stele_plan_partition *partition, size_t at)
{
    const struct stele_plan_node *best = NULL;
    for (size_t i = 0; i < plan->node_count && at < STELE_PLAN_REPLICAS_MAX; i++) {
        const struct stele_plan_node *node = &plan->nodes[i];
        if (has_room(node) && !holds(node, partition) &&
            (best == NULL || is_better_node(plan, partition, at, node, best)))
            best = node;
    }
    return best;
}

/* False if there is no free node. */
static bool fill(struct stele_plan *plan, struct stele_plan_partition *partition, size_t at)
{
    const struct stele_plan_node *best = best_node(plan, partition, at);
    if (best != NULL)
        put(plan, partition, at, best->id);
    return best != NULL;
}

const struct stele_plan_partition *stele_plan_drain(struct stele_plan *plan, int32_t node_id)
{
    struct stele_plan_node *node = find_node(plan, node_id);
    if (node != NULL)
        node->takes_replicas = false;
    for (size_t i = 0; i < plan->partition_count; i++) {
        struct stele_plan_partition *partition = &plan->partitions[i];
        const size_t at = position_of(partition, node_id);
        if (at < partition->replica_count && !fill(plan, partition, at))
            return partition;
    }
    return NULL;
}

const struct stele_plan_partition *stele_plan_grow(struct stele_plan *plan, size_t replica_count)
{
    for (size_t i = 0; i < plan->partition_count; i++) {
        struct stele_plan_partition *partition = &plan->partitions[i];
        while (partition->replica_count < replica_count) {
            if (!fill(plan, partition, partition->replica_count))
                return partition;
        }
    }
    return NULL;
}

/* A cordoned node gives up a replica only if no other can. */
static bool gives_up_sooner(const struct stele_plan_node *node, const struct stele_plan_node *than)
{
    return node->takes_replicas != than->takes_replicas ? node->takes_replicas : node->replicas >= than->replicas;
}

/* Moves a replica from the partition's most crowded rack to one that has at least two fewer. False: none can take it.
 */
static bool spread_one(struct stele_plan *plan, struct stele_plan_partition *partition)
{
    const struct stele_plan_node *from = NULL;
    int most = 1;
    for (size_t at = 0; at < partition->replica_count; at++) {
        const struct stele_plan_node *node = find_node(plan, partition->replicas[at]);
        const int neighbours = node != NULL ? in_rack(plan, partition, at, node->rack) : 0;
        if (neighbours > most || (neighbours == most && (from == NULL || gives_up_sooner(node, from)))) {
            from = node;
            most = neighbours;
        }
    }
    if (from == NULL)
        return false;
    const size_t at = position_of(partition, from->id);
    const struct stele_plan_node *to = best_node(plan, partition, at);
    if (to == NULL || in_rack(plan, partition, at, to->rack) >= most)
        return false;
    put(plan, partition, at, to->id);
    return true;
}

/* False if no replica can go from the one node to the other. */
static bool move_one(struct stele_plan *plan, const struct stele_plan_node *from, const struct stele_plan_node *to)
{
    struct stele_plan_partition *best = NULL;
    int32_t best_skew = 0;
    for (size_t i = 0; i < plan->partition_count; i++) {
        struct stele_plan_partition *partition = &plan->partitions[i];
        const int32_t skew = *topic_replicas(plan, partition, from) - *topic_replicas(plan, partition, to);
        if (best != NULL && (skew < best_skew || (skew == best_skew && partition->bytes >= best->bytes)))
            continue;
        const size_t at = position_of(partition, from->id);
        if (at == partition->replica_count || holds(to, partition) ||
            in_rack(plan, partition, at, to->rack) > in_rack(plan, partition, at, from->rack))
            continue;
        best = partition;
        best_skew = skew;
    }
    if (best != NULL)
        put(plan, best, position_of(best, from->id), to->id);
    return best != NULL;
}

/* Tries the pairs of nodes by falling difference of their counts, so that a replica rarely moves twice. */
static bool move_between_extremes(struct stele_plan *plan)
{
    for (int32_t below = INT32_MAX, widest = 0;; below = widest, widest = 0) {
        for (size_t pair = 0; pair < plan->node_count * plan->node_count; pair++) {
            const struct stele_plan_node *from = &plan->nodes[pair / plan->node_count];
            const struct stele_plan_node *to = &plan->nodes[pair % plan->node_count];
            const int32_t difference = from->replicas - to->replicas;
            if (!from->takes_replicas || !has_room(to))
                continue;
            if (difference == below && move_one(plan, from, to))
                return true;
            if (difference < below && difference > widest)
                widest = difference;
        }
        if (widest < 2)
            return false;
    }
}

static bool hand_over_leadership(struct stele_plan *plan, struct stele_plan_partition *partition)
{
    const struct stele_plan_node *leader = find_node(plan, partition->replicas[0]), *best = NULL;
    for (size_t at = 1; at < partition->replica_count; at++) {
        const struct stele_plan_node *node = find_node(plan, partition->replicas[at]);
        if (node != NULL && has_room(node) && (best == NULL || node->leaders < best->leaders))
            best = node;
    }
    if (leader == NULL || best == NULL || leader->leaders - best->leaders < 2)
        return false;
    put(plan, partition, position_of(partition, best->id), leader->id);
    put(plan, partition, 0, best->id);
    return true;
}

/* Each step lowers a sum of squared counts, so every loop ends. */
void stele_plan_balance(struct stele_plan *plan)
{
    for (size_t i = 0; i < plan->partition_count; i++) {
        while (spread_one(plan, &plan->partitions[i]))
            continue;
    }
    while (move_between_extremes(plan))
        continue;
    for (bool is_changed = true; is_changed;) {
        is_changed = false;
        for (size_t i = 0; i < plan->partition_count; i++)
            is_changed = hand_over_leadership(plan, &plan->partitions[i]) || is_changed;
    }
}
