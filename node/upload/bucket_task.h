/* A sequence of calls to the bucket, one at a time, on one shard. It is pending work: a stop cancels it and waits. */
#ifndef STELE_NODE_UPLOAD_BUCKET_TASK_H
#define STELE_NODE_UPLOAD_BUCKET_TASK_H

#include "base/bucket.h"
#include "node/core/context.h"
#include "storage/piece/piece.h"

struct stele_bucket_task;
typedef void stele_bucket_step(struct stele_bucket_task *task);

/** The first member of a block of the shard's memory, which is freed after `done`. */
struct stele_bucket_task {
    struct stele_shard *shard;
    int64_t fork_id;
    struct stele_uuid cluster_id; /* in the keys of this cluster's pieces */
    struct stele_piece_owner owner;
    struct stele_bucket_call call; /* its cause and text are the task's result */
    bool is_cancelled;
    bool has_lost_footer; /* it failed because a footer is missing or corrupt */
    stele_bucket_step *done;
    void *arg;
    stele_bucket_step *release; /* frees what the rest of the block holds; may be NULL */

    struct stele_piece_ref head_ref; /* of the chain that it searches */
    struct stele_piece_footer *head; /* NULL: not read yet */
    stele_bucket_step *lost_head;    /* called once in place of the end, if that footer is lost; may be NULL */

    /* Private. */
    struct stele_piece_footer *leaf;
    struct stele_piece_ref loading;
    uint8_t *loaded;
    int64_t invalid_crc; /* of what the first read of `loading` returned; -1: it has not failed */
    int64_t marker_id;
    uint8_t marker;
    bool is_calling;
    stele_bucket_step *next, *after_load;
    struct stele_pending pending;
};

/** A zeroed block of `bytes`. The node must have a bucket, and the shard must not be stopped. NULL: no memory. */
STELE_MUST_CHECK struct stele_bucket_task *stele_bucket_task_new(struct stele_shard *shard,
                                                                 const struct stele_partition_key *key, size_t bytes);
/** Makes it end soon, with CANCELLED unless it was about to succeed. Never calls `done` itself. */
void stele_bucket_task_cancel(struct stele_bucket_task *task);

/* For its steps, each of which ends in one of these. */

/** Starts `call`. A failure ends the task. */
void stele_bucket_task_call(struct stele_bucket_task *task, stele_bucket_step *next);
/** Fails with NO_BUCKET unless the node's bucket is the cluster's (node/core/bucket_marker.h), and with
 * CANCELLED if the cluster has taken a new identity since the task began. */
void stele_bucket_task_check(struct stele_bucket_task *task, stele_bucket_step *next);
/** Ends it with the cause and the way out for a state other than SOLE. */
void stele_bucket_task_refuse(struct stele_bucket_task *task, enum stele_writer_state state);
/** Reads the head's footer, unless it has it. */
void stele_bucket_task_load_head(struct stele_bucket_task *task, stele_bucket_step *next);
/** Ends it with the cause that `call` has. */
void stele_bucket_task_end(struct stele_bucket_task *task);

/** Searches the chain, from the footer that it read last. DEEPER: it reads a footer, and `again` repeats the search
 * with the same `target`. */
enum stele_piece_step stele_bucket_task_find(struct stele_bucket_task *task, struct stele_piece_target *target,
                                             struct stele_piece_entry *out_entry, stele_bucket_step *again);

#endif
