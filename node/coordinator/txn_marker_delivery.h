/* Delivers one transaction's marker to partitions that this node leads. A marker for __consumer_offsets goes through
 * the group coordinator, and any other straight to its partition. */
#ifndef STELE_NODE_COORDINATOR_TXN_MARKER_DELIVERY_H
#define STELE_NODE_COORDINATOR_TXN_MARKER_DELIVERY_H

#include "node/core/shard.h"
#include "proto/api.h"
#include "proto/txn_marker.h"

enum { STELE_MARKER_PARTITIONS_MAX = 1000 }; /* in one delivery, and so in one TxnMarkers request */

/** Lives in the caller's memory, as the arrays do, until it is dropped. */
struct stele_marker_delivery {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    struct stele_txn_marker marker;
    int32_t timeout_ms;
    const struct stele_marker_partition *partitions;
    struct stele_marker_result *results; /* one for each partition, with the errors of struct stele_marker_op */
    size_t count;
    void (*done)(struct stele_marker_delivery *delivery); /* on `home`; perhaps from inside begin */

    /* Private. */
    struct stele_marker_part *parts;
    size_t pending;
};

/** The memory that a delivery to `count` partitions takes. */
size_t stele_marker_delivery_bytes(size_t count);
/** On `home`. Without memory, every result is COORDINATOR_NOT_AVAILABLE. */
void stele_marker_delivery_begin(struct stele_marker_delivery *delivery);
/** After `done`: why the partition at `index` refused the marker. Valid until the delivery is dropped. */
const char *stele_marker_delivery_message(const struct stele_marker_delivery *delivery, size_t index);
/** After `done`, or when the node is freed, once the coordinators of all shards are. A zeroed delivery is fine. */
void stele_marker_delivery_drop(struct stele_marker_delivery *delivery);

#endif
