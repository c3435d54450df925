/* A log on its data shard, and the operations on it: where requests meet storage.
 *
 * Invariants
 *  1. A partition belongs to one data shard. Other data shards send it operations (node/partition/operation.h). The
 * control shard holds the opaque handle of this header.
 *  2. Produces are appended in the order of their arrival, also when one is validated in a job. A read of a connection
 * waits for the produces that the same connection sent before. Only a producer that waits for its transaction
 * coordinator is overtaken.
 *  3. Who leads, how far readers see (the high watermark) and when a produce is answered, the machines of replication
 * say (node/partition/partition_replica.h). Of one replica: the end offset; with flush.before.ack the recovery point,
 * so that nobody reads what a crash may take back.
 *  4. A produce is acknowledged after its directory's names are synced; what lies under a name that is not, counts as
 * not synced.
 * States and their changes: partition_owner.h. */
#ifndef STELE_NODE_PARTITION_H
#define STELE_NODE_PARTITION_H

#include "node/core/context.h"
#include "storage/log/log.h"

struct stele_tier_record;

enum stele_partition_life {
    STELE_PARTITION_OPENING, /* it has no log: a job opens it, or it waits for room or memory */
    STELE_PARTITION_OPEN,
    STELE_PARTITION_DRAINING,    /* its log lost files or was left half cut, and is dropped when nothing uses it */
    STELE_PARTITION_QUARANTINED, /* node/partition/quarantine.h */
    STELE_PARTITION_OFFLINE,     /* from here on, it does not serve again in this life of the node */
    STELE_PARTITION_CLOSED,
    STELE_PARTITION_REMOVED
};

/** What the control shard knows when it has a partition opened. */
struct stele_partition_setup {
    const char *topic;
    bool is_internal; /* of the topic */
    struct stele_partition_key key;
    struct stele_partition_state state;
    const struct stele_tier_record *tier; /* the image's; NULL: none */
    int dir;
    const char *path;        /* "" : it lies on a directory that is offline */
    const char *why_offline; /* NULL: it is to be opened */
    bool is_made;            /* its directory was made just now */
    bool is_unmade;          /* there was no room for its directory yet */
    bool is_new;             /* its names are perhaps not synced yet */
    struct stele_log_config config;
    bool throttles[STELE_THROTTLE_SIDES];
    bool was_clean;
    int64_t recovery_point, log_start_offset, high_watermark; /* of the checkpoints */
    bool must_exist;                                          /* this node had created its log before it started */
    bool has_kept_cache;                   /* the page cache has survived since `expected` was recorded */
    bool has_lost_manifest;                /* of its log directory; `expected` may still be known */
    struct stele_log_extent expected;      /* of the manifest */
    const struct stele_log_layout *layout; /* the same; it outlives the partition. NULL: none */
};

/** On the control shard: makes the object and hands it to its shard, which opens the log in a job; then open_done on
 * the control shard. The partition belongs to the shard from then on, also when its log did not open (OFFLINE; OPENING
 * when there was no room or memory: it is tried again until there is).
 * Errors: NO_MEMORY (open_done is not called). */
STELE_MUST_CHECK enum stele_err stele_partition_open(struct stele_node_context *node,
                                                     const struct stele_partition_setup *setup,
                                                     void (*open_done)(void *arg, enum stele_err err), void *arg,
                                                     struct stele_partition **out_partition);
/** On the control shard, when no opening of it is waited for: takes it from its shard, which answers what waits for it
 * and drops its log when nothing uses it any more; then `removed`, on the control shard, which frees
 * it. Ranges that are being sent stay good. No file is touched. What was written and waits to be acknowledged gets
 * `err`: UNKNOWN_TOPIC_ID where the topic is gone, and its records with it; else NOT_LEADER_OR_FOLLOWER, for others may
 * have them: a client that took them for not written would send them again as new. Settings and states that come later
 * are dropped. */
void stele_partition_remove(struct stele_partition *partition, enum stele_err err,
                            void (*removed)(struct stele_partition *partition, void *arg), void *arg);
/** Drops it without touching a file. */
void stele_partition_free(struct stele_partition *partition);

/** On the control shard: gives the partition a configuration. One that is on its way is followed by what holds then. */
void stele_partition_send_config(struct stele_partition *partition, const struct stele_log_config *config,
                                 const bool throttles[STELE_THROTTLE_SIDES]);
/** On the control shard: what the metadata log says of it. `tier` is the image's, or NULL. The latest wins. */
void stele_partition_send_state(struct stele_partition *partition, const struct stele_partition_state *state,
                                const struct stele_tier_record *tier);

/** Borrowed; constant for the life of the partition. */
const struct stele_partition_key *stele_partition_key_of(const struct stele_partition *partition);
const char *stele_partition_topic(const struct stele_partition *partition);
/** The index of its log directory. The control shard must not call these two while the replica is being moved. */
int stele_partition_dir(const struct stele_partition *partition);
/** False: the replica is on a log directory that was offline when the node started. */
bool stele_partition_has_dir(const struct stele_partition *partition);
/** Of a partition that is offline: whether it was never open, because the node may not use its files. */
bool stele_partition_was_denied(const struct stele_partition *partition);
/** On the control shard: iterates over the node's partitions, oldest first. NULL starts and ends the iteration. */
struct stele_partition *stele_partition_next(struct stele_node_context *node, const struct stele_partition *previous);

#endif
