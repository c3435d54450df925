/* The leader's side of transactions: which batches may open one, and which markers may end one.
 *
 * Admissions and markers are ordered by their tickets (proto/txn_marker.h). A ticket is kept only while it can matter,
 * so the eviction or expiry of a producer loses none.
 *
 * Invariants
 *  1. A transaction opens only with an admission that is above every marker which arrived since it was requested, and
 *     not below the coordinator epoch in the log. An earlier marker of the same coordinator epoch needs no ticket,
 *     because the coordinator had sent it before it saw the request.
 *  2. A marker below the admission of the open transaction does not end it. A leader that inherited the transaction has
 *     no ticket and needs none, because a marker names the leader epoch that it was sent to.
 *  3. While a producer waits for an admission, all its batches wait in order. The admission counts as a job.
 *  4. A producer has a slot only while it waits, or while the transaction that this node admitted is open. */
#ifndef STELE_NODE_PARTITION_PARTITION_TXN_H
#define STELE_NODE_PARTITION_PARTITION_TXN_H

#include "node/partition/operation.h"

struct stele_txn_slot;

struct stele_txns {
    struct stele_txn_slot *slots; /* a table by producer id */
    int admission_count;          /* under way */
    int64_t marker_end_offset;    /* the log end offset after the leader took its last marker; 0: none */
    int64_t lead_ms;              /* monotonic; when this replica became the leader */
};

/** True: the producer of this validated batch waits for an admission, and the batch now waits behind it. */
bool stele_txns_join(struct stele_partition *partition, struct stele_produce_op *produce);

enum stele_txn_verdict {
    STELE_TXN_APPEND,      /* the log decides */
    STELE_TXN_OPEN,        /* the same, then call stele_txns_settle */
    STELE_TXN_ABORT_FIRST, /* as OPEN, but a transaction of an older epoch is open and must be aborted before */
    STELE_TXN_WAIT,        /* it returns to the head of the queue, with `is_admitted` or with `validate_err` */
    STELE_TXN_REFUSE       /* with `produce->error` */
};
/** What to do with a validated transactional batch that stele_txns_join did not take. */
enum stele_txn_verdict stele_txns_admit(struct stele_partition *partition, struct stele_produce_op *produce);

enum stele_marker_step {
    STELE_MARKER_APPEND,
    STELE_MARKER_ABORT_FIRST, /* the open transaction is older than the one that it commits */
    STELE_MARKER_SKIP         /* it is late or repeated */
};
/** What to do with a marker. Call stele_txns_settle after it is appended.
 * Errors: INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, INVALID_TXN_STATE. */
STELE_MUST_CHECK enum stele_err stele_txns_mark(struct stele_partition *partition,
                                                const struct stele_txn_marker *marker, enum stele_marker_step *out_step,
                                                struct stele_error *error);

/** Frees the producer's slot unless it is still needed. */
void stele_txns_settle(struct stele_partition *partition, int64_t producer_id);
/** The replica follows from now on: drops the tickets. Admissions under way are requested again or refused. */
void stele_txns_follow(struct stele_partition *partition);
/** Touches no operation. */
void stele_txns_free(struct stele_partition *partition);

/** The oldest open transaction of a leader, and for how many milliseconds it has been open. False: there is none. */
bool stele_txns_blocker(const struct stele_partition *partition, struct stele_producer_entry *out_entry,
                        int64_t *out_ms);
/** Asserts invariants 3 and 4 for the oldest slot, in constant time. */
void stele_txns_check(const struct stele_partition *partition);

#endif
