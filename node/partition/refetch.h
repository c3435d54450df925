/* A follower that has set segments aside (quarantine.h) deletes them as its new log replaces them.
 *
 * Invariants
 *  1. A set-aside segment is deleted only when the new log is synced past it, or past the end of a leader's log that
 *     has all that was committed.
 *  2. If the replica is elected before it has refetched them, or its leader may lack committed records, nothing can
 *     replace the segments that are left. The operator gets them (stele_set_aside_retire), and the refetch ends.
 *  3. The last one goes when the replica has caught up and the checkpoints describe the new log. Until then its fetches
 *     say that it is damaged, which keeps it out of the ISR: recovery would not notice a loss of its files. */
#ifndef STELE_NODE_PARTITION_REFETCH_H
#define STELE_NODE_PARTITION_REFETCH_H

#include "node/partition/partition_checkpoint.h"
#include "storage/log/log.h"

struct stele_partition;

struct stele_refetch {
    int64_t first_offset; /* where it began, for the node's log */
    int32_t source_id;    /* the leader that it last fetched from, likewise */
    bool keeps;           /* invariant 2 applies */
    struct stele_timer timer;
    struct stele_checkpoint_ask checkpoint;
    struct stele_job job;
    int64_t release_offset; /* of the release that is under way, or one of the values in refetch.c */
    struct stele_log_aside left;
    enum stele_err err;
};

void stele_refetch_init(struct stele_partition *partition);
/** Releases what is due. Call it when the log was appended to or synced, or the role changed. O(1) without a refetch.
 */
void stele_refetch_look(struct stele_partition *partition);

#endif
