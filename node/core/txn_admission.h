/* Before a leader appends a producer's first batch of a transaction, the transaction's coordinator must admit the
 * partition, so that it will get a marker. Partitions and group coordinators ask through
 * `stele_node_context.admit_transaction`. */
#ifndef STELE_NODE_CORE_TXN_ADMISSION_H
#define STELE_NODE_CORE_TXN_ADMISSION_H

#include "node/core/context.h"
#include "proto/txn_marker.h"

/** Lives in the caller's memory until `done`. That comes on `shard`, never from inside the call, after at most a few
 * seconds, and at once when the shard stops. It does not come when the node is freed. Admissions of one producer that
 * are asked in the same turn of the loop share a request. */
struct stele_txn_admission {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *shard;    /* a data shard */
    const char *transactional_id; /* borrowed */
    int64_t producer_id;
    int16_t producer_epoch;
    bool is_txn_v1; /* verify that the client has added the partition; otherwise add it */
    struct stele_partition_key key;
    void (*done)(struct stele_txn_admission *admission);

    /* The error for the producer: INVALID_PRODUCER_EPOCH (it is fenced), INVALID_PRODUCER_ID_MAPPING,
     * TRANSACTION_ABORTABLE (the partition was not added, or a limit refuses it), or
     * NOT_ENOUGH_REPLICAS for everything that a retry may cure. */
    struct stele_error error;
    struct stele_txn_ticket ticket; /* of a committed record in which the open transaction has the partition */

    struct stele_list link; /* private */
};

#endif
