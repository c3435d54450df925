/* Offsets that are committed in a transaction. They are pending until the producer's marker applies or drops them.
 *
 * Invariants
 *  1. Of the records of one partition that are not aborted, the last in the log decides, whatever the order of the
 *     markers. Compaction keeps that record, so it cannot change the result. A tombstone also drops pending offsets.
 *  2. A group's committed offsets and the partitions that have only pending ones are together at most
 *     STELE_GROUP_OFFSETS_MAX, so a marker is never refused for a limit.
 *  3. The machine knows a producer while its transaction is open, and until its last marker is committed. For any other
 *     producer, the log's producer state has the epochs.
 *  4. An admission that was requested after `forgotten_ms` is newer than every marker whose ticket is forgotten. The
 *     ticket of an open transaction is stored in its records. */
#ifndef STELE_COORDINATOR_PENDING_H
#define STELE_COORDINATOR_PENDING_H

#include "coordinator/state/state.h"

struct coord_producer {
    UT_hash_handle hh;
    int64_t id;
    struct stele_group_producer state;
    struct stele_txn_ticket admitted, marked; /* the highest of each kind */
    struct stele_list pending;
    int64_t pending_bytes; /* its part of stele_group_ledgers.pending_bytes */

    /* Without an open transaction. */
    struct stele_list idle_link;
    int64_t idle_since_ms;
    int64_t end_offset; /* after its last marker */
};

/** A partition for which a group has at least one pending offset. */
struct coord_unstable {
    UT_hash_handle hh;
    struct coord_offset_key key;
    struct coord_topic *topic;
    struct coord_group *group;
    struct stele_list pending; /* in the order of their records, and at most one per producer */
};

struct coord_pending {
    struct stele_list link, producer_link;
    struct coord_unstable *unstable;
    struct coord_producer *producer;
    bool is_superseded; /* a later record has taken effect */
    struct stele_offset_value value;
    char metadata[];
};

/* pending.c. None of these emits an offset. */

/** `group` and `topic` may be NULL. */
struct coord_unstable *stele_coord_unstable_find(const struct coord_group *group, const struct coord_topic *topic,
                                                 int32_t partition);
/** Whether a pending offset is of the topic that has the name now. `unstable` may be NULL. */
bool stele_coord_is_unstable(const struct stele_groups *groups, const struct coord_unstable *unstable);
/** Drops its pending offsets and frees it. NULL is fine. */
void stele_coord_unstable_free(struct stele_groups *groups, struct coord_unstable *unstable);
/** For a commit outside a transaction. NULL is fine. */
void stele_coord_supersede(struct coord_unstable *unstable);
/** Whether the budget and the limit for one partition allow the pending offset. Otherwise sets `error`. `group` is NULL
 * if the offset would be its first. */
enum stele_err stele_coord_admit_pending(struct stele_groups *groups, struct coord_group *group, const char *new_id,
                                         int64_t producer_id, const struct stele_commit_partition *commit,
                                         struct stele_error *error);
void stele_coord_pending_put(struct stele_groups *groups, struct coord_group *group, struct coord_producer *producer,
                             const struct stele_group_record *record);
/** Applies or drops the producer's pending offsets, and deletes the groups of which nothing is left. */
void stele_coord_pending_end(struct stele_groups *groups, struct coord_producer *producer, bool is_commit);

/* markers.c */

/** Opens or continues the producer's transaction with the record at `offset`. NULL: no memory. */
struct coord_producer *stele_coord_producer_write(struct stele_groups *groups, int64_t id, int16_t epoch,
                                                  struct stele_txn_ticket ticket, int64_t offset);
/** Forgets the producers that have been idle for too long, or that are too many. */
void stele_coord_producers_expire(struct stele_groups *groups);
/** Monotonic; INT64_MAX: no producer is idle. */
int64_t stele_coord_producers_deadline(const struct stele_groups *groups);
/** After the groups have been freed. */
void stele_coord_producers_free(struct stele_groups *groups);

#endif
