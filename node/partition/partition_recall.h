/* A tiered log that has restarted, to copy only the local part or at the bucket's end, does not know the producers
 * whose batches are only in the bucket. When it leads, it recalls them from there, once and in the background.
 *
 * Invariants
 *  1. Until then it takes no batch or marker of a producer whose sequence it does not know. Nothing else waits.
 *  2. So a transaction that is open in the head's footer, and whose producer it does not know, has lost its marker. The
 *     leader appends the one that the footer implies.
 *  3. Afterwards those producers count as evicted (storage/log/evicted.h), and no other one depends on the bucket. */
#ifndef STELE_NODE_PARTITION_PARTITION_RECALL_H
#define STELE_NODE_PARTITION_PARTITION_RECALL_H

#include "node/partition/partition.h"

/** The recall begins when remote.recall_timer is armed. */
void stele_partition__init_recall(struct stele_partition *partition);

#endif
