/* Operations on their partition's shard: their arrival, the lists in which they wait, and their way home. */
#ifndef STELE_NODE_PARTITION_PARTITION_WAITERS_H
#define STELE_NODE_PARTITION_PARTITION_WAITERS_H

#include "node/partition/fetch_watch.h"
#include "node/partition/operation.h"

struct stele_waiters {
    struct stele_list queue;        /* produces not yet appended, and operations behind them */
    struct stele_list acks;         /* appended produces that wait for the in-sync replicas, in order */
    struct stele_list written_acks; /* those that wait for this replica alone */
    struct stele_list trims;        /* deletions that wait for the other replicas */
    struct stele_list handovers;    /* node/partition/partition_handover.h, as the timer */
    struct stele_timer handover_timer;
    struct stele_list reads;      /* parked */
    struct stele_watches watches; /* of fetch sessions */
    int64_t visible_bytes;        /* appended since the start and below the high watermark; only grows */
    int describe_count;           /* descriptions whose job runs */
};

static inline struct stele_op *stele_op__at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_op, link);
}

/** OK when the partition is open and this node leads in the epoch that the operation names, or follows where the
 * operation allows it. Otherwise an error, with hints. */
STELE_MUST_CHECK enum stele_err stele_op__check(struct stele_op *op);
/** The partition begins with an operation: its stage queue ends. */
void stele_op__begin(struct stele_op *op);
/** Sends the operation to its home shard. If that is this shard, `done` runs inside, and may start, end and free other
 * operations of the partition. So a loop that keeps its position in a list uses the next two functions instead. */
void stele_op__finish(struct stele_op *op, enum stele_err err);
/** Moves the operation from its list to the caller's list `ended`, with its result. No callback runs inside. */
void stele_op__collect(struct stele_op *op, enum stele_err err, struct stele_list *ended);
/** Finishes the collected operations in order. */
void stele_op__finish_all(struct stele_list *ended);
/** Finishes the operation with OK, always by a message, so that `done` does not run in the middle of an append. */
void stele_op__post(struct stele_op *op);
/** A produce leaves the list and the timer in which it waits for its answer. */
void stele_op__leave_acks(struct stele_produce_op *produce);

/** True when produces of the same origin are not yet appended: then `now` is called after them. */
bool stele_partition__wait_turn(struct stele_op *op, void (*now)(struct stele_op *op));
/** The same, also while the mover holds the log. */
bool stele_partition__wait_release(struct stele_op *op, void (*now)(struct stele_op *op));
/** Runs what is at the head of the queue, up to a produce that is still being validated or is held. */
void stele_partition__drain(struct stele_partition *partition);
/** Makes `handover_timer` fire by `due_ms`; INT64_MAX does nothing. It is armed while a handover or a write waits. */
void stele_partition__arm_handover(struct stele_partition *partition, int64_t due_ms);
/** Refuses the produces that wait for their durability and reach `offset`. */
void stele_partition__refuse_beyond(struct stele_partition *partition, int64_t offset);
/** Answers the produces and deletions that wait with an error: they may be there after the next start. */
void stele_partition__refuse_acks(struct stele_partition *partition, enum stele_err err);
/** Answers the deletions that every replica has made, or that this node can no longer answer as the leader. */
void stele_partition__look_at_trims(struct stele_partition *partition);
/** Wakes the parked reads that have enough or wait in vain; or all of them. Likewise for the watches. */
void stele_partition__wake_reads(struct stele_partition *partition);
void stele_partition__wake_all_reads(struct stele_partition *partition);

/** Runs a cold job when there is room under the shard's budget (partition_read.c). It counts as a job. */
void stele_partition__run_cold(struct stele_partition *partition, struct stele_cold *cold);
void stele_partition__cold_ended(struct stele_cold *cold);

#endif
