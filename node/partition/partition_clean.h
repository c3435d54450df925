/* Compaction passes over a partition's log (storage/cleaner/cleaner.h), on its shard. node/partition/clean_queue.h
 * decides when they start.
 *
 * Invariants
 *  1. Cleaning yields to all other maintenance. A pass starts only while the partition is open, has no hole, and is
 *     neither being moved nor truncated.
 *  2. A pass has exclusive use of the log until it has deleted its temporary files (partition_owner.h).
 *  3. Retention deletes nothing during a swap, so a check that comes during a pass is repeated after it.
 *  4. While a coordinator loads the log, a pass takes no step unless it is cancelled, so no segment is replaced. */
#ifndef STELE_NODE_PARTITION_PARTITION_CLEAN_H
#define STELE_NODE_PARTITION_PARTITION_CLEAN_H

#include "base/timing_wheel.h"
#include "storage/cleaner/cleaner.h"

struct stele_arena;
struct stele_described_log;
struct stele_partition;

/** A partition's share of the cleaner. */
struct stele_cleaning {
    /* the queue's */
    struct stele_list link, due_link;
    struct stele_timer check_timer;
    struct stele_clean_choice choice; /* of the last check */
    bool awaits_flush;

    /* the running pass */
    struct stele_clean_pass *pass; /* NULL: none */
    struct stele_job job;
    struct stele_timer throttle_timer;
    bool is_cancelled;
    bool is_held, is_step_due; /* invariant 4; the step waits for that */
    int64_t began_us;
    int64_t counted_read, counted_written; /* bytes that are in the metrics */
    int64_t unpaid_bytes;                  /* for which the throttle has not made it wait yet */
    int64_t turn;                          /* of the node's clean_limiter */

    /* earlier passes since the node started */
    struct stele_clean_stats last;
    int64_t last_ms, last_duration_ms; /* Unix time of the end of the last one that finished; -1: none */
    int64_t retry_ms;                  /* monotonic; no pass starts before it */
    char *failure;                     /* the text of the last failure; may be NULL */
    bool lacked_memory;                /* that was its cause */
    int32_t failures;                  /* in a row */
    int64_t map_from;                  /* for the next pass (struct stele_clean_options) */
};

/** Why the node does not clean a log, whatever is in it. Both texts are constants. */
struct stele_clean_obstacle {
    const char *name; /* NULL: there is none */
    const char *text;
};

void stele_partition__init_cleaning(struct stele_partition *partition);
/** Before its log is freed. A running pass is abandoned, as by a crash. */
void stele_partition__free_cleaning(struct stele_partition *partition);

struct stele_clean_obstacle stele_partition__clean_obstacle(const struct stele_partition *partition);
/** Of an open partition. */
struct stele_clean_input stele_partition__clean_input(const struct stele_partition *partition);

/** Starts a pass of a partition without an obstacle. Its end, which may come within this call, is reported with
 * stele_clean_queue_ended. */
void stele_partition__clean(struct stele_partition *partition);
/** Makes a running pass end soon, always in a later turn of the loop. Does nothing if none runs. */
void stele_partition__cancel_cleaning(struct stele_partition *partition);

/** Begins or ends the hold of invariant 4. The pass goes on in a later turn of the loop. */
void stele_partition__hold_cleaning(struct stele_partition *partition, bool is_held);

/** Adds the compaction state of an open partition to its description. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_partition__describe_cleaning(const struct stele_partition *partition,
                                                                   struct stele_arena *arena,
                                                                   struct stele_described_log *out);

#endif
