/* Serves `stele_shard.admit_transaction` (node/core/txn_admission.h): asks the transaction's coordinator, directly if
 * it is on this node, and follows it when it moves. Call these functions on the client's data shard. */
#ifndef STELE_NODE_COORDINATOR_TXN_ADMISSION_CLIENT_H
#define STELE_NODE_COORDINATOR_TXN_ADMISSION_CLIENT_H

#include "node/core/txn_admission.h"

struct stele_admission_client {
    struct stele_shard *shard;
    struct stele_list asked;   /* admissions of this turn of the loop */
    struct stele_list queries; /* one for each request to a coordinator */
    struct stele_task task;
    bool is_posted, is_stopped;
};

void stele_admission_client_init(struct stele_admission_client *client, struct stele_shard *shard);
void stele_admission_client_ask(struct stele_admission_client *client, struct stele_txn_admission *admission);
/** Ends every admission, and cancels the calls to other nodes. */
void stele_admission_client_stop(struct stele_admission_client *client);
/** After stop. stele_shard_check_stopped is called when this may have become true. */
bool stele_admission_client_is_idle(const struct stele_admission_client *client);
/** When the node is freed, once the peer clients and coordinators of all shards are. No admission is touched. */
void stele_admission_client_deinit(struct stele_admission_client *client);

#endif
