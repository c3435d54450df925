/* Transaction markers for __consumer_offsets. They pass through the group coordinator, which is the only writer of its
 * partition and applies or drops the transaction's pending offsets. */
#ifndef STELE_NODE_COORDINATOR_GROUP_MARKERS_H
#define STELE_NODE_COORDINATOR_GROUP_MARKERS_H

#include "node/coordinator/runtime.h"
#include "proto/txn_marker.h"

/** Lives in the caller's memory until `done`, which comes on `home`, perhaps from inside submit, within
 * `timeout_ms` and offsets.commit.timeout.ms. */
struct stele_group_marker {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    struct stele_partition_key key;
    int32_t leader_epoch; /* -1: not checked */
    int32_t timeout_ms;
    struct stele_txn_marker marker;
    void (*done)(struct stele_group_marker *marker);

    /* As for struct stele_marker_op, or an error of struct stele_coordinator_request. */
    enum stele_err err;

    struct stele_coordinator_request request; /* private */
};

void stele_group_marker_submit(struct stele_group_marker *marker);

#endif
