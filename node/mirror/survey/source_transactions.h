/* Asks the source's transaction coordinators about the transactions that are open in the copy. A coordinator
 * acknowledges a commit before it writes the markers, so the partitions alone do not show that it is committed. */
#ifndef STELE_NODE_MIRROR_SOURCE_TRANSACTIONS_H
#define STELE_NODE_MIRROR_SOURCE_TRANSACTIONS_H

#include "node/mirror/task/task.h"

enum stele_source_txn_state {
    STELE_SOURCE_TXN_UNKNOWN,    /* no broker lists the producer, or the mirror may not describe its transactional id */
    STELE_SOURCE_TXN_OTHER,      /* its coordinator has no commit marker left to write */
    STELE_SOURCE_TXN_COMMITTING, /* PrepareCommit */
};

/** A wait of a task that has a survey: sends ListTransactions to every broker, for the producers of the open
 * transactions of `partitions`. The task fails unless each broker responds without an error. */
void stele_source_transactions_read(struct stele_mirror_task *task, const struct stele_mirror_partition *partitions,
                                    size_t count, stele_mirror_step *next);
/** After that wait. */
enum stele_source_txn_state stele_source_transaction_state(const struct stele_mirror_task *task, int64_t producer_id);

#endif
