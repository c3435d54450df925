/* A follower that has set segments aside (quarantine.h) deletes them as its new log replaces them.
 *
 * Invariants
 *  1. A set-aside segment is deleted only when the new log is synced past it, or past the end of the leader's log.
 *  2. Only a follower deletes one. Records that the replica takes from producers replace nothing.
 *  3. The last one goes when the replica has caught up and the checkpoints describe the new log. Until then its fetches
 *     say that it is damaged, which keeps it out of the ISR: recovery would not notice a loss of its files. */
#ifndef STELE_NODE_PARTITION_REFETCH_H
#define STELE_NODE_PARTITION_REFETCH_H

#include "base/timing_wheel.h"
#include "storage/log/log.h"

struct stele_partition;

struct stele_refetch {
    int64_t first_offset; /* where it began, for the node's log */
    struct stele_timer timer;
    struct stele_job job;
    int64_t release_offset; /* of the release that is under way; -1: none is */
    struct stele_log_aside left;
    enum stele_err err;
};

void stele_refetch_init(struct stele_partition *partition);
/** Releases what is due. Call it when a follower's log was appended to or synced. O(1) without a refetch. */
void stele_refetch_look(struct stele_partition *partition);
/** The replica begins to lead: warns if it has not refetched everything. */
void stele_refetch_interrupted(const struct stele_partition *partition);

#endif
