/* Share groups at a partition's leader. Each group that has a member here has a window (coordinator/share/window.h) on
 * the partition's shard. A share session reaches it through one operation for each partition, which it submits again
 * for every request.
 *
 * Guarantees
 *  1. Acknowledgements succeed only when the group's coordinator has committed a window that has them.
 *  2. A record that was in the log when the operation arrived is returned only after a write that began later has been
 *     committed. A deposed leader cannot write, so it delivers nothing that was accepted before the fetch was sent.
 *  3. After any failure to load or store, and with each leader epoch, the window is loaded anew. Its locks end then.
 *  4. No record is finished before its dead letter is committed. A letter may be written twice.
 *  5. A loaded window without operations, locks, pauses and dead letters has no timer. One without a session is
 *     freed. */
#ifndef STELE_NODE_SHARE_SHARE_OP_H
#define STELE_NODE_SHARE_SHARE_OP_H

#include "base/buf.h"
#include "node/core/context.h"

enum { STELE_SHARE_TEXT_BYTES = 256 };
/** About what the first session in a partition makes the node hold. */
enum { STELE_SHARE_WINDOW_BYTES = 4096 };

/** What one fetch may still acquire. Its operations share it, on any shards. */
struct stele_share_allowance {
    _Atomic int32_t records; /* an operation takes all while it acquires, and puts back the rest */
    _Atomic int64_t bytes;
    _Atomic bool has_records; /* false: the next batch may exceed `bytes` */
    bool is_record_limit;
};

enum stele_share_leave {
    STELE_SHARE_STAY,
    STELE_SHARE_LEAVE_IF_IDLE, /* if it holds no record */
    STELE_SHARE_LEAVE          /* and release its records */
};

struct stele_share_op_result {
    /* Of the fetch and of the acknowledgements: those of a partition that does not lead, NO_MEMORY, and for the first
     * also those of a read and GROUP_ID_NOT_FOUND. */
    enum stele_err err, ack_err;
    const char *ack_message;               /* a constant, or `message` */
    int32_t leader_id, leader_epoch;       /* -1, or hints */
    struct stele_buf *records;             /* the asker's reference; NULL: none */
    struct stele_acquired_records *ranges; /* tag REQUEST; the asker frees */
    size_t range_count;
    char message[STELE_SHARE_TEXT_BYTES];
};

/** A holder of records. It is zeroed at first, and may be freed when it is at home and `partition` is NULL. */
struct stele_share_op {
    /* Constant. */
    struct stele_shard *home;
    struct stele_partition_key key;
    const char *group_id, *member_id;

    /* Set for each submission. */
    const struct stele_share_ack *acks;
    size_t ack_count;
    struct stele_share_allowance *allowance; /* NULL: it fetches nothing */
    bool is_hurried;                         /* it looks for records once, and does not wait for any */
    enum stele_share_leave leave;
    bool leaves_unread; /* with STELE_SHARE_LEAVE: no application has seen the records that it still holds */
    /* All on `home`, from a message. `tried` may be NULL; it comes before `done`, once it has looked for records. */
    void (*tried)(struct stele_share_op *op);
    void (*done)(struct stele_share_op *op);
    void (*hurried)(struct stele_share_op *op);

    struct stele_share_op_result result;

    /* The partition's shard owns the rest. */
    struct share_partition *partition;
    struct stele_list holder_link, link;
    struct stele_task task, tried_task, hurry_task;
    uint32_t holder;
    bool is_taking, has_tried;
    int64_t arrived_ms, finished_ms;  /* monotonic, when it last came here and when it last went home */
    int64_t fresh_offset;             /* the log end offset when it arrived */
    int64_t next_write;               /* the first that began after it arrived */
    int64_t ack_write, awaited_write; /* that has its acknowledgements, and that it waits for; 0: none */
};

/** On `home`. */
void stele_share_op_submit(struct stele_share_op *op);
/** On `home`, at most once before `done`: ends its wait for records. `hurried` comes in any case, and the operation is
 * at home when both that and `done` have come. */
void stele_share_op_hurry(struct stele_share_op *op);

/** Before any shard runs. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_share_service_new(struct stele_shard *shard);
/** When the node is freed, after the shard's pending work is dropped. */
void stele_share_service_free(struct stele_shard *shard);
/** On the partition's shard: the group's window, in `arena`. NULL: it is not in memory, or there is no memory. */
const struct stele_share_progress *stele_share_progress_of(struct stele_shard *shard, const char *group_id,
                                                           const struct stele_partition_key *key,
                                                           struct stele_arena *arena);

#endif
