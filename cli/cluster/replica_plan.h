/* Plans which nodes hold the replicas of existing partitions. Pure computation on the caller's arrays.
 *
 * A plan never lowers a partition's number of replicas. It lowers the number of racks that a partition spans only when
 * a node is drained and no other rack has room. Nodes without a rack count as one rack. */
#ifndef STELE_CLI_REPLICA_PLAN_H
#define STELE_CLI_REPLICA_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STELE_PLAN_REPLICAS_MAX = 16 }; /* as many as a partition can have */

struct stele_plan_node {
    int32_t id;
    const char *rack; /* "": none */
    bool takes_replicas;
    bool is_full;              /* it keeps or gives up replicas and leaderships, and gets no more */
    int32_t replicas, leaders; /* set by the plan: its replicas, and how many of them are preferred leaders */
};

struct stele_plan_partition {
    size_t topic; /* below stele_plan.topic_count */
    int64_t bytes;
    size_t replica_count;
    int32_t replicas[STELE_PLAN_REPLICAS_MAX]; /* the preferred leader first; changed by the plan */
};

/** The caller sets and owns all but `by_topic`. A replica may be on a node that is not in `nodes`. */
struct stele_plan {
    struct stele_plan_node *nodes;
    struct stele_plan_partition *partitions;
    size_t node_count, partition_count, topic_count;
    int32_t *by_topic; /* replicas for each topic and node */
};

/** Counts the replicas of each node. False if memory ran out. Call stele_plan_deinit in either case. */
bool stele_plan_init(struct stele_plan *plan);
void stele_plan_deinit(struct stele_plan *plan);

/** Replaces every replica on the node. Returns NULL, or the first partition that no other node can take. */
const struct stele_plan_partition *stele_plan_drain(struct stele_plan *plan, int32_t node_id);
/** Adds replicas until each partition has `replica_count`. Returns NULL, or the first for which nodes are lacking. */
const struct stele_plan_partition *stele_plan_grow(struct stele_plan *plan, size_t replica_count);
/** Spreads each partition over the racks as evenly as the nodes with room allow. Without undoing that, it then evens
 * out the replica counts of the nodes that take replicas, and their counts of preferred leaders. For this it prefers
 * the topics that are spread least evenly, and among those the smallest partitions. */
void stele_plan_balance(struct stele_plan *plan);
/** In how many racks these nodes are. One that is not in `nodes` does not count. */
size_t stele_plan_rack_count(const struct stele_plan *plan, const int32_t *replicas, size_t count);

#endif
