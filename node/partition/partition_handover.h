/* Carries out replication/write_hold.h on a partition. A held write stays at the head of the partition's queue, so
 * nothing overtakes it. */
#ifndef STELE_NODE_PARTITION_PARTITION_HANDOVER_H
#define STELE_NODE_PARTITION_PARTITION_HANDOVER_H

#include "node/partition/operation.h"

void stele_partition__init_handover(struct stele_partition *partition);
/** Call after each step of the leader machine. It appends nothing. */
void stele_partition__check_handover(struct stele_partition *partition);
/** Call when the partition is no longer open, or its shard stops. Nothing waits for a handover afterwards. */
void stele_partition__end_handover(struct stele_partition *partition);

#endif
