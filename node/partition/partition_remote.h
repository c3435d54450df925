/* Reads and lookups by time below the local log, which node/tier/ serves from the bucket.
 *
 * A read never waits here, so the other partitions of its fetch do not either. Without its records it ends empty, and
 * if its fetch parks it, the end of a load wakes it. A lookup waits, but only for a few seconds, because it holds up
 * its connection. A failure of the bucket is KAFKA_STORAGE_ERROR, which clients retry, and never OFFSET_OUT_OF_RANGE.
 */
#ifndef STELE_NODE_PARTITION_PARTITION_REMOTE_H
#define STELE_NODE_PARTITION_PARTITION_REMOTE_H

#include "node/partition/operation.h"

/** A partition's last failed load. It is forgotten when the same load succeeds. */
struct stele_remote_failure {
    int64_t at_ms, log_due_ms; /* monotonic */
    enum stele_bucket_cause cause;
    int64_t pos;
    char key[STELE_BUCKET_KEY_BYTES], text[STELE_BUCKET_TEXT_BYTES];
};

struct stele_piece_footer;

struct stele_remote_part {
    struct stele_list lookups;            /* by op.link; they wait for a load */
    struct stele_timer timer;             /* armed while any does */
    struct stele_timer recall_timer;      /* partition_recall.h */
    int64_t load_count;                   /* loads that have ended */
    struct stele_remote_failure *failure; /* NULL: none */
    struct stele_tier_hints *hints;       /* NULL: none yet */
};

void stele_partition__init_remote(struct stele_partition *partition);
void stele_partition__free_remote(struct stele_partition *partition);

/** Remembers the times in a footer that is the head, or is about to become it. */
void stele_partition__note_head(struct stele_partition *partition, const struct stele_piece_footer *head);
/** The bucket has given up records, whose offsets others will take. */
void stele_partition__forget_hints(struct stele_partition *partition);
/** The status no longer reports a read that found no object. */
void stele_partition__forget_missed_read(struct stele_partition *partition);

/** Whether a read at `offset` is for the bucket. */
bool stele_partition__is_remote(const struct stele_partition *partition, int64_t offset);
/** Whether a follower cannot tell if an offset below its log is deleted or in the bucket: the log may start at the end
 * of a tier record that this node has not applied yet. */
bool stele_partition__may_be_remote(const struct stele_partition *partition, int64_t offset);
/** Gives the read records unless its offset is at `bound`, or sets its `remote_wait`. Errors: END (the bucket has no
 * record from there on, and the offset is raised to its end), KAFKA_STORAGE_ERROR. */
STELE_MUST_CHECK enum stele_err stele_partition__read_remote(struct stele_partition *partition,
                                                             struct stele_read_op *read, int64_t bound);

/** The footer of the head, valid for this turn of the loop. NULL: it is being loaded, or that has failed. */
const struct stele_piece_footer *stele_partition__head_footer(struct stele_partition *partition);
/** The `walk` of struct stele_older_batches, with the partition as `ctx`. */
enum stele_err stele_partition__walk_older(void *ctx, int64_t below,
                                           void (*see)(void *arg, const struct stele_batch_header *header), void *arg,
                                           int64_t *out_from);
/** Whether the partition leads, and has yet to learn from the bucket which producers wrote before its log. */
bool stele_partition__lacks_producers(const struct stele_partition *partition);
/** Whether a batch or marker of this producer must wait for that. If so, the recall is under way. */
bool stele_partition__awaits_recall(struct stele_partition *partition, int64_t producer_id);
/** Where the log may search for the first attempt of a client's batch. False: only in its segments. */
bool stele_partition__older_batches(struct stele_partition *partition, struct stele_older_batches *out_older);

/** Answers a lookup for the start or the end of a tier. False: it is for something else. */
bool stele_partition__list_tiers(const struct stele_partition *partition, struct stele_list_op *list);
/** Completes a lookup by time whose local result is in query.found. Calls `found` with the result of both tiers there,
 * or finishes the operation with an error. */
void stele_partition__list_remote(struct stele_partition *partition, struct stele_list_op *list,
                                  void (*found)(struct stele_op *op));
/** Repeats the waiting lookups. They end if the partition is not open. */
void stele_partition__retry_lookups(struct stele_partition *partition);

#endif
