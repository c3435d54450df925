/* Asks the transaction's coordinator for admissions (node/core/txn_admission.h). Call these functions on the client's
 * data shard. */
#ifndef STELE_NODE_COORDINATOR_TXN_ADMISSION_CLIENT_H
#define STELE_NODE_COORDINATOR_TXN_ADMISSION_CLIENT_H

#include "node/core/txn_admission.h"

struct stele_admission_client {
    struct stele_shard *shard;
    struct stele_list asked; /* admissions of this turn of the loop; `task` is posted unless it is empty */
    struct stele_task task;
};

void stele_admission_client_init(struct stele_admission_client *client, struct stele_shard *shard);
void stele_admission_client_ask(struct stele_admission_client *client, struct stele_txn_admission *admission);

#endif
