/* Transactions on one data shard: the machines of coordinator/transactions.h on the
 * coordinator runtime, for the partitions of __transaction_state that belong to the shard. It also asks for the
 * admissions that the shard's partitions need. Unless noted, call these functions on that shard. */
#ifndef STELE_NODE_COORDINATOR_TXN_SERVICE_H
#define STELE_NODE_COORDINATOR_TXN_SERVICE_H

#include "node/coordinator/txn_admission_client.h"
#include "node/coordinator/txn_marker_sender.h"
#include "node/coordinator/txn_spare_ids.h"

struct stele_txn_service {
    struct stele_coordinators coordinators; /* see stele_txn_machine_of */
    struct stele_spare_ids spare;
    struct stele_list id_waiters; /* requests that are held until `spare` has an id, by `waiter.link` */

    /* Private. */
    struct stele_marker_sender sender;
    struct stele_admission_client admissions;
    struct stele_ledger *ledger;
};

/** Before any shard runs. `ledger` is shared by the node's shards. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_txn_service_new(struct stele_shard *shard, struct stele_ledger *ledger);
/** From any shard. NULL for the control shard. */
struct stele_txn_service *stele_txn_service_on(const struct stele_shard *shard);
/** When the node is freed, before its sessions and partitions are. */
void stele_txn_service_free(struct stele_shard *shard);

struct stele_txn_service *stele_txn_service_of(const struct stele_coordinator *coordinator);
/** The machine of an active coordinator. */
struct stele_transactions *stele_txn_machine_of(const struct stele_coordinator *coordinator);
/** The clocks, limits and topics for a step of that machine that runs now. */
struct stele_txn_step stele_txn_step_now(const struct stele_coordinator *coordinator, struct stele_arena *arena);

#endif
