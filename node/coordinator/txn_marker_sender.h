/* Writes the markers of committed decisions: one TxnMarkers request for each transaction and leader. Call these
 * functions on the sender's data shard.
 *
 * Invariants
 *  1. A marker is sent again until its partition has committed it or its topic is known to be deleted.
 *  2. Each copy names the leader epoch, and only the response to the newest copy counts. So once a decision is
 * finished, no copy is under way to a later leader, which would not know the tickets that make a late copy harmless.
 *  3. Deliveries on this node take memory for each partition, so each pool has at most STELE_MARKER_POOL_PARTITIONS
 * under way. The decisions of a pool take turns, and neither wide nor failing ones delay the others. */
#ifndef STELE_NODE_COORDINATOR_TXN_MARKER_SENDER_H
#define STELE_NODE_COORDINATOR_TXN_MARKER_SENDER_H

#include "coordinator/transactions.h"
#include "node/coordinator/runtime.h"

enum { STELE_MARKER_PARTITIONS_MAX = 1000 }; /* in one TxnMarkers request */
enum { STELE_MARKER_POOL_PARTITIONS = 2000 };
enum { STELE_MARKER_POOL_SMALL, STELE_MARKER_POOL_WIDE, STELE_MARKER_POOL_FAILED, STELE_MARKER_POOLS };

struct stele_marker_pool {
    size_t partition_count;
    bool has_queue; /* a decision waits for room */
};

struct stele_marker_sender {
    struct stele_shard *shard;
    /* All markers of the decision are committed. Called from a task, and only for an active coordinator. */
    void (*finished)(struct stele_coordinator *coordinator, const struct stele_txn_decision *decision);

    struct stele_list sending, written; /* one job for each decision */
    struct stele_marker_pool pools[STELE_MARKER_POOLS];
    struct stele_timer timer;
    struct stele_task task;
    bool is_posted;
    int64_t quiet_until_ms; /* no delay is logged before */
};

void stele_marker_sender_init(struct stele_marker_sender *sender, struct stele_shard *shard,
                              void (*finished)(struct stele_coordinator *, const struct stele_txn_decision *));
/** Borrows `decision` until `finished` or forget. A partition that knows a newer coordinator makes `coordinator` load
 * again, once in each leader epoch. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_marker_sender_add(struct stele_marker_sender *sender,
                                                        struct stele_coordinator *coordinator,
                                                        const struct stele_txn_decision *decision);
/** Drops the decisions of a coordinator whose machine is destroyed. */
void stele_marker_sender_forget(struct stele_marker_sender *sender, const struct stele_coordinator *coordinator);
/** When the node is freed, after its coordinators. */
void stele_marker_sender_deinit(struct stele_marker_sender *sender);

#endif
