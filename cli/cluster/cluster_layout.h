/* Where a cluster's replicas are now, a plan to change that, and the reassignments that the plan needs. */
#ifndef STELE_CLI_CLUSTER_LAYOUT_H
#define STELE_CLI_CLUSTER_LAYOUT_H

#include "cli/cluster/replica_plan.h"
#include "cli/common/document.h"
#include "cli/common/options.h"

struct stele_layout {
    struct stele_cluster_description *cluster;
    struct stele_topic_descriptions *topics;
    struct stele_plan plan;                                /* its nodes are those of `cluster`, in the same order */
    struct stele_plan_node *nodes_before;                  /* as plan.nodes, before any change */
    const struct stele_partition_description **partitions; /* as plan.partitions, before any change */
    /* Set by stele_layout_list_moves. */
    struct stele_partition_wish *targets;
    struct stele_partition_expectation *expectations; /* for each target, what the plan saw */
    int64_t *bytes;                                   /* for each target, what its new replicas have to copy */
    size_t move_count;
};

/* The functions return an exit code, and have reported an error. */

/** Describes the cluster. Online nodes take replicas unless they are cordoned. Fails while a reassignment is in
 * progress. Call stele_layout_free in either case. */
int stele_layout_read(const struct stele_cli *cli, struct stele_client *client, struct stele_layout *out_layout);
void stele_layout_free(struct stele_layout *layout);
/** Lists the partitions that the plan has changed, in `layout` and as "moves" in the document. Fails if one of them has
 * no leader to copy from. */
int stele_layout_list_moves(const struct stele_cli *cli, struct stele_layout *layout, struct stele_document *document);
/** Warns on standard error if the plan puts partitions into fewer racks. */
void stele_layout_warn_of_racks(const struct stele_cli *cli, const struct stele_layout *layout);
/** Adds "nodes" to the document: each node's replicas and preferred leaders, before and after. */
void stele_layout_list_nodes(const struct stele_layout *layout, struct stele_document *document);
/** Prints both lists as tables. */
void stele_layout_view(const struct stele_cli *cli, const struct stele_document *document);
/** Whether the node had a replica before any change. */
bool stele_layout_has_replica(const struct stele_layout *layout, int32_t node_id);
/** Writes "TOPIC/PARTITION" of one of plan.partitions. */
void stele_layout_name(const struct stele_layout *layout, const struct stele_plan_partition *partition, char *out_text,
                       size_t capacity);

#endif
