/* What the data shards ask of the control plane. A leader's wish for another in-sync set comes to the control shard,
 * and goes back answered, once, whatever happens to it on the way (replication/leader.h). */
#ifndef STELE_NODE_ISR_WISH_H
#define STELE_NODE_ISR_WISH_H

#include "node/partition/partition.h"
#include "replication/leader.h"

struct stele_isr_wish {
    struct stele_list link; /* in its shard's */
    struct stele_list held; /* for who answers it */
    struct stele_task task;
    struct stele_shard *shard; /* of the partition */
    struct stele_partition_key key;
    enum stele_replica_report report;           /* unless NONE, only the leader epoch of `change` counts */
    int32_t source_epoch;                       /* with REPORT_SOURCE_EPOCH */
    int64_t lost_first_offset, lost_end_offset; /* with REPORT_LOSS */
    struct stele_isr_change change;
    struct stele_isr_answer answer;
    struct stele_tier_record tier[]; /* one with REPORT_TIER */
};

/** On the control shard: sends it home. change_id is set here; the wish is not to be touched after this. */
void stele_isr_wish_answer(struct stele_isr_wish *wish, const struct stele_isr_answer *answer);

/* Between the files of the data plane. */

/** From the partition's shard. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_isr_wish_send(struct stele_partition *partition,
                                                    const struct stele_isr_change *change);
/** From the partition's shard. Does nothing while a report is in flight or memory is short: the caller repeats it until
 * the metadata changes. */
void stele_replica_report_send(struct stele_partition *partition, enum stele_replica_report report);
/** The same for REPORT_SOURCE_EPOCH. */
void stele_replica_report_epoch(struct stele_partition *partition, int32_t source_epoch);
/** The same for REPORT_TIER, which has a turn of its own. Wakes the uploader when the controller has responded. Errors:
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_replica_report_tier(struct stele_partition *partition,
                                                          const struct stele_tier_record *tier);
/** Sends a REPORT_LOSS, which is repeated until a controller responds. Does nothing if memory is short. */
void stele_replica_report_loss(struct stele_partition *partition, int32_t leader_epoch, int64_t first_offset,
                               int64_t end_offset);
/** At the end of the node. */
void stele_isr_wishes_free(struct stele_shard *shard);

#endif
