/* A group of Kafka's classic protocol, beside the group of cluster_groups.h. Its members speak Kafka's wire protocol
 * (cluster_classic.c). They commit offsets but read no records. cluster_groups_check.c follows their commits, and
 * cluster_classic_check.c has the rules of this protocol: G7 to G10 of docs/dev/invariants.md. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_CLASSIC_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_CLASSIC_H

#include "cluster-tests/sim/cluster/cluster_groups.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"

/* It has the same hash as CLUSTER_GROUP_ID, so both groups always have the same coordinator. */
#define CLUSTER_CLASSIC_ID "hSoup"

enum {
    CLUSTER_CLASSIC_MEMBERS_MAX = 4,
    CLUSTER_CLASSIC_INSTANCES = 2,
    CLUSTER_CLASSIC_BITS = CLUSTER_TOPICS_MAX * CLUSTER_PARTITIONS_MAX, /* of a set of partitions, topic by topic */
};

/** What the leader sends a member. */
struct cluster_assignment {
    int32_t generation;
    int32_t plan;               /* numbers the assignments that leaders have computed */
    uint32_t owner;             /* cluster_classic_key of the member */
    uint32_t granted, revoking; /* in one plan, each partition is in one set of one member */
};

/** What the checker knew when a request was sent. */
struct cluster_classic_mark {
    int64_t period; /* 0: the request did not go to the newest coordinator, or the rules were suspended */
    int32_t generation;
    int32_t joined_generation; /* the highest in any response to JoinGroup */
    bool is_replaced;          /* another member has the sender's instance id */
    int64_t static_joins;
};

struct cluster_classic_member {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct cluster_kafka kafka;
    struct stele_arena arena;
    int instance; /* -1: it is dynamic */
    bool is_twin; /* a second process with the instance id of the first member, until the faults end */

    bool is_running, needs_join;
    uint32_t known_partitions; /* of all topics, as bits */
    int node;                  /* that it takes for the coordinator */
    int16_t versions[KAFKA_SYNC_GROUP + 1];
    int32_t session_timeout_ms, rebalance_timeout_ms, request_timeout_ms;
    uint32_t subscription; /* changed to start a rebalance */
    char id[CLUSTER_MEMBER_ID_BYTES];
    int32_t generation, previous_generation; /* 0: none */
    bool has_stray_join;                     /* a JoinGroup with this id may count although it failed */
    uint32_t holds;                          /* the partitions that it consumes, */
    int32_t holds_generation;                /* by the assignment of this generation, */
    int64_t assigned_us;                     /* which it asked for then */
    struct cluster_classic_mark mark;        /* of its last request */
};

/** A generation as a coordinator had it. */
struct cluster_classic_snapshot {
    int32_t generation; /* 0 also if there is no such group */
    int32_t plan;       /* 0: it is not stable */
    uint32_t digest;    /* of the leader, the members and their assignments */
    int64_t end_offset; /* of the log then */
    int64_t load;       /* 0: not of the newest coordinator */

    uint32_t instance_digest; /* the same, with instance ids in place of the static members' ids */
    bool has_unseen_ids;      /* a static member's id was written that the checker has not seen */
};

/** Whether a load has found the generation as `known` has it. */
static inline bool cluster_classic_snapshot_matches(const struct cluster_classic_snapshot *loaded,
                                                    const struct cluster_classic_snapshot *known)
{
    return loaded->generation == known->generation && loaded->plan == known->plan &&
           (known->has_unseen_ids ? loaded->instance_digest == known->instance_digest
                                  : loaded->digest == known->digest);
}

/** What the checker last saw of a node's coordinator. */
struct cluster_classic_view {
    int32_t leader_epoch, generation;
    int state;
    int64_t load_began_ms, end_offset;
    uint32_t holders[CLUSTER_CLASSIC_INSTANCES]; /* hashes of the static members' ids; 0: none */
    struct cluster_classic_snapshot latest;
};

struct cluster_classic {
    struct cluster_classic_member members[CLUSTER_CLASSIC_MEMBERS_MAX + 1]; /* the twin comes last */
    int member_count;                                                       /* without the twin */
    bool is_cooperative;
    int64_t outage_from_us, outage_to_us; /* no member runs then */
    int32_t plan_count;

    struct cluster_classic_view views[CLUSTER_NODES_MAX];
    struct cluster_classic_snapshot *snapshots;
    int64_t snapshot_count, snapshot_capacity;
    int64_t durable_count;                              /* the last of so many snapshots is committed */
    int64_t loads;                                      /* of newest coordinators */
    int64_t period;                                     /* grows with each load, and when generations may start again */
    int64_t static_joins;                               /* counts the changes of the holders of instance ids */
    uint32_t newest_holders[CLUSTER_CLASSIC_INSTANCES]; /* the ids that were given out last */
    int32_t joined_generation, synced_generation, synced_plan; /* the highest that members were told of */
    uint32_t joined_leader;
};

void cluster_classic_start(struct cluster *run);
bool cluster_classic_has_stopped(const struct cluster *run);
void cluster_classic_free(struct cluster *run);
/** NULL for -1. */
const char *cluster_classic_instance_id(int instance);
/** Identifies a member by its id. The successors of a static member have the same key. */
uint32_t cluster_classic_key(const char *member_id);

/* cluster_classic_check.c */

struct stele_coordinator;
struct coord_group;

/** After an event of a node with an active coordinator. */
void cluster_classic_observe(struct cluster_node *node, const struct stele_coordinator *coordinator, bool is_newest);
/** G2 for a member's commit that the newest coordinator has just applied. */
void cluster_classic_check_commit(struct cluster *run, const struct coord_group *group, int life, int64_t serial);
/** Before a member sends a request. */
void cluster_classic_mark(struct cluster_classic_member *member);
/** Whether the newest coordinator, and no other, has handled the member's last request. */
bool cluster_classic_is_current(const struct cluster_classic_member *member);
/** The result of a SyncGroup, Heartbeat or OffsetCommit that was sent with `generation`. */
void cluster_classic_check_fencing(const struct cluster_classic_member *member, int32_t generation, enum stele_err err);
void cluster_classic_check_joined(const struct cluster_classic_member *member,
                                  const struct kafka_join_group_response *response);
/** Before the member takes the assignment, which is all zero if it got none. */
void cluster_classic_check_assigned(const struct cluster_classic_member *member,
                                    const struct cluster_assignment *assignment);
/** G6. If it does not hold yet, says why. */
bool cluster_classic_is_settled(struct cluster *run, char *out_why, size_t bytes);

#endif
