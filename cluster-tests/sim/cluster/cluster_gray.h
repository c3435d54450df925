/* The seeds of --gray (L13). A seed draws the timeouts and min.insync.replicas, and has one fault, which
 * cluster_stalls.h injects. Consecutive seeds take the kinds of faults in turn. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_GRAY_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_GRAY_H

#include "cluster-tests/sim/cluster/cluster_run.h"

enum gray_outcome {
    GRAY_LEADERS_MOVE, /* each partition of the node gets another leader, once at most; no other does */
    GRAY_LEADERS_STAY,
    GRAY_ISRS_STAY, /* and the leaders */
};

struct gray_fault {
    const char *name;
    int node;         /* from 0 on */
    int64_t bound_ms; /* of a gap in writes; 0: writes may stop */
    int64_t lasts_ms;
    int64_t recovery_ms; /* from its end until writes are prompt again */
    enum gray_outcome outcome;
    bool needs_large_records;
    /* For cluster_gray_switch. */
    int64_t delay_ms;
    unsigned disk_ops;
    bool is_hit[CLUSTER_NODES_MAX][CLUSTER_NODES_MAX]; /* from, to */
    struct sim_net_rates rates;
};

void cluster_gray_plan(struct cluster_plan *plan, uint64_t seed);
/** The fault of the run's seed. `mlog` is the active controller's. */
struct gray_fault cluster_gray_draw(const struct cluster *run, const struct stele_metadata_log *mlog);
void cluster_gray_switch(struct cluster *run, const struct gray_fault *fault, bool is_on);

#endif
