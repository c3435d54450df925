/* The fault budget of strict runs: what docs/durability.md promises to survive without an operator.
 *
 * Kills, stops, pauses, full disks, clocks, memory, descriptors and the network have no limit. A fault that can lose or
 * corrupt data hits a node only while all other nodes are intact, and in the ISR of every partition that they share
 * with it. Otherwise it waits. The node is intact again when it is back in every ISR, its files equal another
 * replica's, and it has no rot in records that only others have deleted. So nothing here depends on how a replica
 * recovers. Two more rules come from the same page:
 *
 *  - If all topics have flush.before.ack, any number of nodes may lose their page caches, unless files are damaged.
 *  - A loss that the node's last checkpoint does not reveal is covered only "if a complete replica is running". It
 *    happens only while the other nodes run undisturbed, and they stay so until the node is intact again. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_BUDGET_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_BUDGET_H

#include "cluster-tests/sim/cluster/cluster_book.h"
#include "cluster-tests/sim/cluster/cluster_plan.h"
#include "cluster-tests/sim/cluster/cluster_strict.h"

struct cluster_node;

enum cluster_harm {
    CLUSTER_HARM_NONE,
    CLUSTER_HARM_CACHE, /* what was not synced may be lost */
    CLUSTER_HARM_FILES  /* anything may be lost or corrupt */
};

/** What a node has not recovered from yet. */
struct cluster_injury {
    enum cluster_harm harm;
    int64_t until_us;     /* it lasts at least that long */
    int64_t restart_us;   /* a disk that has failed is replaced by a restart then */
    int64_t armed_starts; /* an armed crash may strike while the node has been started so many times; 0: none */
    bool needs_peers;     /* the other nodes must keep running */
    bool is_damaged[CLUSTER_TARGETS][CLUSTER_PARTITIONS_MAX]; /* by topic number, as in cluster_target */
};

struct cluster_budget {
    struct cluster_injury injuries[CLUSTER_NODES_MAX];
    struct cluster_line *waiting[CLUSTER_CLASS_COUNT]; /* the latest line of each class that had to wait */
    int turn;                                          /* the class that goes first */
    struct sim_event poll;
    struct cluster_topic internal[CLUSTER_TARGETS - CLUSTER_TOPICS_MAX]; /* as targets of faults */
};

void cluster_budget_begin(struct cluster *run);
/** The faults are over. */
void cluster_budget_end(struct cluster *run);
/** Strikes the line now, later or never. Outside strict runs: now. */
void cluster_budget_strike(struct cluster *run, struct cluster_line *line);
/** Whether a line waits for the budget. */
bool cluster_budget_has_waiting(const struct cluster *run);
/** Whether the node may come to this harm now; NULL: all nodes at once. Always true outside strict runs. */
bool cluster_budget_allows(struct cluster *run, const struct cluster_node *node, enum cluster_harm harm);
/** Notes the harm. */
void cluster_budget_spend(struct cluster_node *node, enum cluster_harm harm);
/** Whether the node may lose what its checkpoint does not reveal. */
bool cluster_budget_allows_hidden_loss(const struct cluster_node *node);
/** Notes that files of a replica were lost or corrupted. */
void cluster_budget_note_damage(struct cluster_node *node, const struct cluster_topic *topic, int number,
                                bool is_hidden);
/** The current topic of a number. In a strict run, enum cluster_internal names an internal topic if that exists. */
struct cluster_topic *cluster_target(struct cluster *run, int number);
static inline bool cluster_target_is_internal(const struct cluster_topic *topic)
{
    return topic->first >= CLUSTER_TOPICS_MAX;
}
/** Where the files of a partition are. */
struct cluster_strict_files cluster_target_files(const struct cluster_topic *topic, int number);

#endif
