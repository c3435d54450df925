/* Classic consumers in the group of cluster_groups.h, if the run sets group.consumer.migration.policy. They speak
 * Kafka's wire protocol, and neither read nor commit. The libstele members stop from time to time, so that the group is
 * downgraded and upgraded again. The classic members leave when the other clients stop. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_MIXED_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_MIXED_H

#include "cluster-tests/sim/cluster/cluster_groups.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"

enum { CLUSTER_MIXED_MEMBERS = 3 };

struct cluster_mixed_member {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct cluster_kafka kafka;
    struct stele_arena arena;
    char id[CLUSTER_MEMBER_ID_BYTES];
    bool needs_join;
    int32_t generation;
    uint32_t holds;           /* the partitions that it consumes: CLUSTER_PARTITIONS_MAX bits for each topic, */
    int32_t holds_generation; /* by the assignment of this generation, */
    int64_t assigned_us;      /* which it asked for then */
    bool has_stray_join;      /* a JoinGroup with this id may still arrive */
    bool was_removed;         /* the newest coordinator has lacked it since it asked for its assignment */
};

struct cluster_mixed {
    struct cluster_mixed_member members[CLUSTER_MIXED_MEMBERS];
    bool is_cooperative;
};

/** Sets run->groups->mixed if the run has such members. */
void cluster_mixed_start(struct cluster *run);
/** Whether the libstele members should be stopped now. */
bool cluster_mixed_is_classic_time(const struct cluster *run);
bool cluster_mixed_has_stopped(const struct cluster *run);
void cluster_mixed_free(struct cluster *run);

#endif
