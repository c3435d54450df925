/* What is asked of a partition, from any shard. */
#ifndef STELE_NODE_OPERATION_H
#define STELE_NODE_OPERATION_H

#include "node/core/context.h"
#include "node/core/stages.h"
#include "node/tier/tier_time.h"
#include "proto/api.h"
#include "proto/txn_marker.h"
#include "storage/inspect/explain.h"
#include "storage/log/log_prune.h"
#include "storage/log/validate.h"

struct stele_fetch_watch;

/** What every operation has. It lives in its asker's memory and is handed over until `done` is called. */
struct stele_op {
    struct stele_task task;
    struct stele_list link;    /* in one of the partition's lists */
    struct stele_shard *home;  /* of the asker */
    struct stele_shard *shard; /* of the partition */
    const void *origin;        /* operations of one origin keep their order */
    struct stele_uuid topic_id;
    int32_t number;
    int32_t leader_epoch;              /* as the asker knows it; -1: not checked */
    bool is_for_any_state;             /* `run` is called also when the partition is not open */
    bool may_follow;                   /* and also where this node follows: a read of a consumer with a rack */
    bool waits_for_handover;           /* a produce with acks=1 */
    struct stele_partition *partition; /* set on its shard */
    void (*run)(struct stele_op *op);  /* on the partition's shard */
    void (*now)(struct stele_op *op);  /* when it had to wait for its turn; NULL: a job validates it */
    void (*done)(struct stele_op *op); /* on `home` */
    enum stele_err err;
    int32_t current_leader_id, current_leader_epoch; /* -1, or hints */
    int32_t served_epoch;                            /* the leader epoch in which it last ran; -1: it has not */
    int64_t sent_us;                                 /* monotonic, when it was submitted */
    struct stele_stages stages;
};

/** Cuts the log: everything from `offset` on goes. While it is under way nothing is appended and nobody reads beyond
 * the cut; when it ends no connection holds a byte of what was cut:
 *  1. Produces that wait for their durability beyond the cut are refused, a new generation of the partition begins.
 *  2. Every data shard closes the connections that hold a range of an older generation that the cut takes bytes of,
 * drops those that are not yet in an answer (NOT_LEADER_OR_FOLLOWER), and says so.
 *  3. The checkpoints are lowered and written, unless what they were told is low enough. They keep a start that is
 * kept.
 *  4. When no flush is under way the log is cut, and every waiting read is woken.
 * Errors: EXISTS (somebody else has exclusive use of the log), those of checkpoints and of stele_log_truncate,
 * and what operations get of a partition that is not open; the log is as it was then, unless it is offline. */
struct stele_truncate_op {
    struct stele_op op;
    int64_t offset;
    bool is_restart;    /* the log is to begin anew, empty, at `offset` */
    int64_t kept_start; /* above it: where the log starts again as soon as it has the batch around that; 0: nowhere */

    int64_t end_offset; /* of the log after it */

    /* the partition's */
    struct stele_log_cut cut;
    int64_t generation; /* ranges of older ones are looked at */
    bool waits_for_job;
};

struct stele_produce_op {
    struct stele_op op;
    uint8_t *bytes; /* in the frame; stamped in place */
    size_t count;
    int32_t acks;
    int32_t timeout_ms; /* for which it may wait for its durability; the record stays */
    /* A coordinator's batch for an internal topic. It is not validated, is appended also below min.insync.replicas, and
     * waits without a timeout. With `count` 0 nothing is appended, and it waits for the records that the log has. A
     * marker may use the disk reserve. */
    bool is_internal;
    bool ends_stall;              /* an internal batch that may use the reserve as a marker does */
    const char *transactional_id; /* borrowed; NULL: a transactional batch is refused. With one, acks 1 means all. */
    bool is_txn_v1;

    struct stele_appended appended;
    int64_t log_start_offset;
    enum stele_durability durability;
    bool is_new_producer; /* the partition had no state for the batch's producer */
    bool is_over_budget;  /* it was refused for memory (node/partition/producer_budget.h) */
    char *message;        /* what is wrong, or NULL; tag REQUEST, the asker frees */

    /* the partition's */
    struct stele_job job;
    struct stele_log_config config; /* what a job validates by */
    int64_t timestamp_ms;           /* the wall time that a job validates by */
    struct stele_validated validated;
    enum stele_err validate_err;
    struct stele_error error;
    struct stele_timer timer;
    struct stele_produce_wait wait;
    bool is_validated;
    bool is_marker;   /* it is part of a struct stele_marker_op */
    bool is_admitted; /* by the transaction coordinator, with `ticket` */
    struct stele_txn_ticket ticket;
    int64_t appended_us; /* monotonic */
};

/** Appends a transaction marker, and ends when it is acknowledged as with acks=all. A repeated or late marker appends
 * nothing and waits for the log end. Set `marker`, `produce.op` and `produce.timeout_ms`; the rest is zero. The asker
 * frees `produce.message`. Not for __consumer_offsets (node/coordinator/group_markers.h).
 * It is appended also below min.insync.replicas and may use the disk reserve. If the node is freed before `done`, the
 * asker cancels `produce.timer` unless its `fire` is NULL.
 * Errors: those of a produce, TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE (forced). */
struct stele_marker_op {
    struct stele_produce_op produce;
    struct stele_txn_marker marker;

    uint8_t bytes[STELE_MARKER_BYTES]; /* the partition's */
};

enum { STELE_HELD_PARTITIONS_MAX = 1024 }; /* of one HoldWrites request */

/** Holds acks=1 writes (replication/write_hold.h), and ends when the successor has caught up.
 * Errors: those of a partition that does not lead; REQUEST_TIMED_OUT, which ends the hold if a successor is named. */
struct stele_handover_op {
    struct stele_op op;
    int32_t successor_id; /* STELE_NO_NODE: any ISR member */
    int32_t wait_ms;

    int64_t deadline_ms, token; /* the partition's */
};

/** The `run` of a struct stele_handover_op. */
void stele_partition_prepare_handover(struct stele_op *op);

/** Lists the producers that a leader knows. Errors: those of a partition that does not lead, NO_MEMORY. */
struct stele_producers_op {
    struct stele_op op;
    bool only_open;            /* leave out producers without an open transaction */
    size_t max_count;          /* if there are more, those without an open transaction are left out first */
    struct stele_arena *arena; /* holds `producers`; used by nobody else until done */

    struct stele_active_producer *producers; /* sorted by id */
    size_t count;
    bool is_cut; /* `max_count` was too low, or 0 */
};

/** A job that reads what is not in the page cache. */
struct stele_cold {
    struct stele_list link; /* in its shard's, while the budget is used up */
    struct stele_job job;
    struct stele_partition *partition;
    int64_t bytes, asked_us;
};

struct stele_read_op {
    struct stele_op op;
    int64_t offset;
    size_t max_bytes;
    enum stele_isolation isolation;
    int32_t last_fetched_epoch; /* of the record before; -1: do not look whether it is there still */
    const char *listener;       /* by which the consumer came: where another replica is it is told by that */
    const char *rack;           /* of the consumer; "": none. With one a follower may be told, or be read from */
    int64_t doubted_offset;     /* where bytes from here did not check; -1: nowhere */
    bool is_of_repair; /* of a coordinator, or a node of release 0.4 that repairs its copy: from the leader of the epoch
                          it names it gets all that is in the log */
    bool is_of_consumer;     /* batches without records are passed over, which raises `offset`, or listed as holes */
    bool hides_resets;       /* with that, so is a PRODUCER_RESET */
    bool skips_remote;       /* below the local log it gets no records, but a `remote_wait` */
    enum stele_err load_err; /* of a job; here it fills padding, and a fetch holds one read for each partition */
    struct stele_fetch_watch *watch; /* borrowed; the read arms it. NULL: none */

    struct stele_slice slice; /* to be released on the partition's shard */
    struct stele_file *file;  /* of the slice */
    /* Unless NULL, the slice is a range of this buffer instead of a file: bytes from the bucket, or an empty tail. The
     * asker has a reference. */
    struct stele_buf *remote;
    /* Unless 0, it has no records because the bucket has not delivered them, with or without an error. If it is parked,
     * it wakes when the partition has seen this many loads. */
    int64_t remote_wait;
    int64_t generation; /* of the partition, when it was read */
    int64_t high_watermark, last_stable_offset, log_start_offset;
    int64_t gaps_below, tombstone_horizon; /* of the log when the slice was taken */
    struct stele_aborted_txn *aborted;     /* tag LOG, the asker frees */
    size_t aborted_count;
    struct stele_log_prune
        *prune; /* NULL, or it has holes of the slice, or with is_empty_tail a stand-in for it; the asker frees */
    int64_t seen_bytes; /* what readers could see of the log, ever, when it was read */
    int32_t last_epoch; /* of the log */
    bool was_following;
    bool is_empty_tail;         /* the slice is the last readable batch, and has no record from `offset` on */
    int64_t damaged_end_offset; /* with DAMAGED_RANGE: the first offset after it; 0: not known */
    /* Instead of records: where both logs agree at most, (-1, -1) for none; who should be read from, -1 for nobody. */
    struct stele_epoch_end diverging;
    int32_t read_replica;

    /* waiting for more */
    bool is_parked; /* the partition's */
    int64_t wake_at_bytes;
    struct stele_task cancel_task;
    void (*cancelled)(struct stele_read_op *read);

    struct stele_cold cold;
    int64_t verified_bound; /* a job has verified the CRCs of this read, up to this bound; 0: no */
};

struct stele_list_op {
    struct stele_op op;
    int64_t timestamp;
    enum stele_isolation isolation;
    int64_t offset;  /* only for stele_partition_date */
    int64_t wait_us; /* for the bucket; 0: a few seconds; -1: it is not read */
    struct stele_time_offset found;

    struct stele_time_query query;
    struct stele_tier_time remote;
    struct stele_cold cold;
};

struct stele_trim_op {
    struct stele_op op;
    int64_t offset;      /* the new start; -1: the high watermark */
    int32_t timeout_ms;  /* for which it may wait for the other replicas */
    const char *message; /* a constant, or `refusal`; NULL: none */
    char *refusal;       /* NULL, or of the tag REQUEST; the asker frees */
    int64_t low_watermark;
    int dir; /* whose checkpoints make it last */

    int64_t start_offset; /* the partition's, as the next */
    struct stele_timer timer;
};

struct stele_describe_op {
    struct stele_op op;
    struct stele_arena *arena; /* everything that `out` points to; used by nobody else until done */
    bool with_segments, with_stats, with_epochs;
    struct stele_described_log *out; /* all but its err and names; of a partition that is not there untouched */

    struct stele_log_explain explain;
    struct stele_job job;
};

/** A partition as its leader has it at this moment. */
struct stele_leadership {
    enum stele_err err;              /* OK, or what an operation gets where this node does not lead */
    int32_t leader_id, leader_epoch; /* with an error, -1 or hints */
    int64_t end_offset;
};
/** On the partition's shard. */
struct stele_leadership stele_partition_leadership(struct stele_shard *shard, const struct stele_partition_key *key);

/** Sends an operation to its partition: `run` there, then `done` here. `run` is one of those below. */
void stele_op_submit(struct stele_op *op);
void stele_partition_produce(struct stele_op *op); /* struct stele_produce_op */
void stele_partition_mark(struct stele_op *op);    /* struct stele_marker_op */
void stele_partition_read(struct stele_op *op);    /* struct stele_read_op */
void stele_partition_list(struct stele_op *op);    /* struct stele_list_op */
/* struct stele_list_op; finds the timestamp at an offset that only the bucket has */
void stele_partition_date(struct stele_op *op);
void stele_partition_trim(struct stele_op *op);      /* struct stele_trim_op; it lasts with the next checkpoints */
void stele_partition_truncate(struct stele_op *op);  /* struct stele_truncate_op */
void stele_partition_describe(struct stele_op *op);  /* struct stele_describe_op; for any state */
void stele_partition_producers(struct stele_op *op); /* struct stele_producers_op */

/** After a read: gives its slice back and waits until readers see wake_at_bytes, then `done`, always as a message. */
void stele_partition_park(struct stele_read_op *read);
/** Takes a parked read back: `cancelled` comes in any case, as a message, after a `done` that was already under way. */
void stele_partition_unpark(struct stele_read_op *read);

#endif
