/* The active controller asks nodes what their replicas of some partitions hold: for an election with an empty ISR
 * (node/controller/active_recovery.h). Each node is asked by DESCRIBE_LOG for all of its replicas. */
#ifndef STELE_NODE_LOG_INQUIRY_H
#define STELE_NODE_LOG_INQUIRY_H

#include "base/arena.h"
#include "node/call/routed_call.h"
#include "replication/log_choice.h"

struct stele_active;

/** What one replica said. */
struct stele_asked_log {
    bool is_there;                /* it answered, and its log is open */
    int64_t node_epoch;           /* the life of the node that was asked */
    int32_t leader_epoch;         /* the latest that the replica knew */
    struct stele_replica_log log; /* its epochs are in the inquiry's arena */
};

struct stele_asked_partition {
    struct stele_uuid topic_id;
    int32_t number, partition_epoch;
    struct stele_node_set nodes;                     /* who is asked; those that are not registered do not answer */
    struct stele_asked_log logs[STELE_REPLICAS_MAX]; /* of each of them */
};

/** Lives in its asker's memory until `done`. */
struct stele_log_inquiry {
    struct stele_active *active;
    struct stele_arena *arena; /* the asker's; gets what the answers hold */
    struct stele_asked_partition *partitions;
    size_t count;
    void (*done)(struct stele_log_inquiry *inquiry); /* perhaps from inside begin */

    struct stele_routed_calls calls; /* the rest is node/controller/log_inquiry.c's */
    bool has_no_memory;              /* some of the answers are missing for it */
};

/** Before begin: asks for all replicas of a partition. `partitions` must have room for one more, zeroed. */
void stele_log_inquiry_add(struct stele_log_inquiry *inquiry, const struct stele_uuid *topic_id, int32_t number,
                           const struct stele_partition_state *state);
/** On the control shard of the active controller. */
void stele_log_inquiry_begin(struct stele_log_inquiry *inquiry);
/** At any time: `done` is not called. Also for one that has ended, or never began (zeros). */
void stele_log_inquiry_drop(struct stele_log_inquiry *inquiry);

#endif
