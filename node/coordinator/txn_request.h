/* A request about one transactional id, which runs as a step of its coordinator. One that meets a finishing transaction
 * is held until the markers are committed, so that the client need not sleep and retry. After about a second it gets
 * CONCURRENT_TRANSACTIONS, or COORDINATOR_LOAD_IN_PROGRESS if it is an InitTransactions. */
#ifndef STELE_NODE_COORDINATOR_TXN_REQUEST_H
#define STELE_NODE_COORDINATOR_TXN_REQUEST_H

#include "coordinator/transactions.h"
#include "node/coordinator/runtime.h"
#include "proto/codec.h"

/** Lives in the caller's memory, as what it points to does, until `done`. */
struct stele_txn_request {
    /* Set by the caller; the rest is zero. */
    const struct stele_request *in; /* InitTransactions, AddPartitionsToTxn, EndTxn, TxnAdmit or DescribeTransaction */
    struct stele_response *out;     /* its body is set, also for an error */
    struct stele_arena *arena;      /* for `out`; nobody else may use it until `done` */
    void (*done)(struct stele_txn_request *request); /* on the caller's shard; perhaps from inside submit */
    /* As in stele_txn_step; they may stay zero. */
    struct stele_payer payer;
    const char *client;
    int64_t connection_order;
    bool is_connection_alive;

    enum stele_txn_next next; /* of the last step; WATCH_CONNECTION comes after the moment has passed */
    struct stele_coordinator_request request;
    struct stele_txn_waiter waiter; /* private */
};

/** On any data shard, which is `home`. */
void stele_txn_request_submit(struct stele_txn_request *txn, struct stele_shard *home, const char *transactional_id);
/** On the coordinator's shard: what the request waited for has happened. */
void stele_txn_request_wake(struct stele_txn_waiter *waiter);

#endif
