/* Keeps the producer state of a node within memory.budget.producers.
 *
 * Each shard orders its own producers (storage/log/producer_pool.h) and publishes the rank of the next one to evict.
 * The shard with the lowest rank evicts, and hands over to another when that one's rank is lower.
 *
 * Two kinds of producers are not evicted, so a leader limits them instead. Those with uncommitted batches drain by
 * themselves, so new producers wait for them. Open transactions may need further partitions to end, so nobody waits for
 * them: when they fill the budget, a transaction that needs more must abort. */
#ifndef STELE_NODE_PARTITION_PRODUCER_BUDGET_H
#define STELE_NODE_PARTITION_PRODUCER_BUDGET_H

#include "node/core/context.h"

struct stele_batch_header;
struct stele_produce_op;

/** The first batch of a new producer that a partition refused. */
struct stele_refused_batch {
    const void *origin;
    int64_t producer_id, until_ms;
    int32_t sequence;
    bool is_over_budget;
};
enum { STELE_REFUSED_BATCHES = 8 };

/** On any shard: evicts, here or by a message to another shard, until the node is within the budget. `cause` is copied
 * for stele_budget_note. Costs O(1) within the budget. */
void stele_producer_budget_enforce(struct stele_shard *shard, const char *cause);
/** The same after an open partition has learned producers from its files or from its leader. */
void stele_producer_budget_replayed(struct stele_partition *partition);
/** Whether a leader may accept a batch of a producer that it does not know. Such a producer may begin at any
 * sequence, so after a refusal the batches that it has sent behind that one are refused too. Sets
 * `produce->is_over_budget`. */
bool stele_producer_budget_admits(struct stele_partition *partition, struct stele_produce_op *produce);
/** Remembers a refused batch for that. */
void stele_producer_hold_behind(const struct stele_produce_op *produce, const struct stele_batch_header *header);
/** Due for every refused batch, validated or not. A leader remembers it if the producer is not known and will send the
 * batch again after `err`. */
void stele_producer_note_refusal(const struct stele_produce_op *produce, enum stele_err err);
/** Forgets it when the producer's batch has been accepted. */
void stele_producer_note_accepted(struct stele_partition *partition, const struct stele_produce_op *produce);
/** Whether a leader may open another transaction in the partition. */
bool stele_producer_budget_admits_txn(const struct stele_partition *partition);

#endif
