/* Creates, grows or deletes a topic at the active controller, then waits until this node's replicas of it are open, or
 * their directories are renamed. Other nodes do the same when they apply the records. Runs on the control shard. */
#ifndef STELE_NODE_BROKER_TOPIC_CHANGE_H
#define STELE_NODE_BROKER_TOPIC_CHANGE_H

#include "node/broker/broker.h"
#include "node/controller/topic_ops.h"

/** Lives in the caller's memory until `done`, or until it is dropped. */
struct stele_topic_change {
    bool is_removal;
    union { /* the request and its result; `active` and `done` are set here */
        struct stele_topic_make make;
        struct stele_topic_remove remove;
    };
    int32_t timeout_ms; /* bounds the wait for a slow disk, after the change is committed; 0: no bound */
    void (*done)(struct stele_topic_change *change); /* never from inside begin */
    bool is_unopened; /* result: the change is committed, and the error is that of opening a new partition */

    /* Private; zero before begin. */
    struct stele_broker *broker;
    struct stele_reconcile_wait wait;
};

void stele_topic_change_begin(struct stele_topic_change *change, struct stele_broker *broker);
/** When the node is freed: `done` is not called. Also safe on a change that has ended or never began. */
void stele_topic_change_drop(struct stele_topic_change *change);

#endif
