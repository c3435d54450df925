/* Transactions on one data shard (`stele_shard.transactions`): the machines of coordinator/transactions.h on the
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
STELE_MUST_CHECK enum stele_err stele_txn_service_new(struct stele_shard *shard, struct stele_ledger *ledger,
                                                      struct stele_id_source source);
/** Before the shard's peer client stops. */
void stele_txn_service_stop(struct stele_txn_service *service);
/** After stop. stele_shard_check_stopped is called when this may have become true. */
bool stele_txn_service_is_idle(const struct stele_txn_service *service);
/** When the node is freed: drops the coordinators, which may hold requests of other shards' services. */
void stele_txn_service_unload(struct stele_shard *shard);
/** After that, and the same for groups and peer clients, on all shards; before the sessions and partitions are freed.
 */
void stele_txn_service_free(struct stele_shard *shard);

struct stele_txn_service *stele_txn_service_of(const struct stele_coordinator *coordinator);
/** The machine of an active coordinator. */
struct stele_transactions *stele_txn_machine_of(const struct stele_coordinator *coordinator);
/** The clocks, limits and topics for a step of that machine that runs now. */
struct stele_txn_step stele_txn_step_now(const struct stele_coordinator *coordinator, struct stele_arena *arena);

#endif
