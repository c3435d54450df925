/* The inside of the uploader, for the files of this folder only. Times are monotonic. */
#ifndef STELE_NODE_UPLOAD_UPLOADER_STRUCT_H
#define STELE_NODE_UPLOAD_UPLOADER_STRUCT_H

#include "node/core/table.h"
#include "node/upload/chain_change.h"
#include "node/upload/sweep.h"

enum stele_upload_lane { STELE_LANE_CHANGES, STELE_LANE_SWEEPS, STELE_UPLOAD_LANES };

/** The tasks of one kind on a shard. */
struct stele_upload_queue {
    struct stele_list waiting; /* entries, oldest first */
    int running;
    int32_t backoff_ms; /* not 0 while the bucket fails */
    int64_t open_ms;    /* no task starts before */
    enum stele_bucket_cause cause;
    char text[STELE_BUCKET_TEXT_BYTES];
};

struct stele_uploader {
    struct stele_shard_service service;
    struct stele_shard *shard;
    struct stele_upload_entry *entries; /* a table by key */
    struct stele_upload_queue queues[STELE_UPLOAD_LANES];
    struct stele_timer timer; /* gives the waiting entries their turn */
};

/** A partition's place in a lane. */
struct stele_upload_turn {
    struct stele_list link;
    struct stele_bucket_task *task; /* NULL: none runs */
    bool is_granted;                /* during one look */
    int32_t backoff_ms;
    int64_t retry_ms;
    enum stele_bucket_cause cause; /* of the last attempt */
};

/** Finding and deleting a partition's garbage. */
struct stele_upload_garbage {
    bool wants_sweep, wants_audit; /* by a later record than that of `order` */
    int32_t orphan_version;        /* a record of this version makes a failed upload garbage; 0: none failed */
    uint64_t first_nonce;          /* of the last record seen */
    int64_t audit_ms, audit_gap_ms;
    bool has_order;
    int64_t ordered_ms;
    struct stele_sweep_order order;
    bool is_waiting;             /* for a change of the BackupRecord, which allows `order` */
    bool is_partial;             /* a sweep has spared objects because the bucket was full */
    int64_t check_ms;            /* when to look for missing pieces; INT64_MAX: not before the next audit */
    bool runs_order, runs_check; /* what the last task does: either or both */
    int64_t checking_offset;     /* the BackupRecord's check_offset when that task began */
    int64_t checked_offset;      /* the same, of the last check that ended in this leadership */
    bool has_loss;               /* `loss` is of the present chain */
    struct stele_chain_loss loss;
};

/** A new chain that is not committed yet: invariant 4 of upload_plan.h. */
struct stele_upload_draft {
    struct stele_tier_record chain; /* without pieces: there is none */
    int64_t generation;             /* of the log that it was read from */
    int32_t version;                /* no record below this version may judge its pieces */
    int32_t owed_pieces;            /* that it gets before the old chain's next turn */
};

/** One leadership of one partition. */
struct stele_upload_entry {
    UT_hash_handle hh;
    struct stele_partition_key key;
    struct stele_uploader *uploader;
    struct stele_timer timer;
    struct stele_upload_turn turns[STELE_UPLOAD_LANES];
    int32_t leader_epoch; /* -1: it has not looked yet */
    uint32_t serial;
    int32_t proposed_version; /* 0: none */
    int64_t propose_ms;       /* that version is not proposed again before */
    bool is_catching_up;      /* what the previous leader left is overdue */
    bool is_hurried;          /* BACKUP_UPLOAD came since the last look */
    int64_t hurried_offset;   /* the records below it are overdue */
    bool is_broken, prefers_upload;
    int64_t waiting_ms;           /* since when records have waited; 0: none do */
    int64_t mark_offset, mark_ms; /* the records from this offset on came after this time */
    int64_t change_began_ms, grace_ms;
    struct stele_upload_draft draft;
    struct stele_upload_garbage garbage;
};

static inline int64_t stele_upload__now(const struct stele_upload_entry *entry)
{
    return stele_env_mono_ms(entry->uploader->shard->env);
}

/* Turns (upload_turns.c). */

/** Has the entry looked at in a later turn of the loop. */
void stele_upload__wake(struct stele_upload_entry *entry);
/** Whether the entry may start a task now. Otherwise it is looked at again, at the latest at `*inout_look_ms`. */
bool stele_upload__take_turn(struct stele_upload_entry *entry, struct stele_partition *partition,
                             enum stele_upload_lane lane, int64_t *inout_look_ms);
/** After a turn was taken. `task` is NULL if there was no memory for it. */
void stele_upload__run(struct stele_upload_entry *entry, enum stele_upload_lane lane, struct stele_bucket_task *task,
                       stele_bucket_step *done);
/** From the task's `done`: notes its result, and wakes the entry. */
void stele_upload__end_turn(struct stele_upload_entry *entry, enum stele_upload_lane lane);
/** The entry has nothing to do in that lane. */
void stele_upload__leave(struct stele_upload_entry *entry, struct stele_partition *partition,
                         enum stele_upload_lane lane);
/** Shows a failure, or with STELE_BUCKET_OK its end, in the partition's status. */
void stele_upload__show(struct stele_upload_entry *entry, struct stele_partition *partition,
                        enum stele_upload_lane lane, enum stele_bucket_cause cause, const char *text);
/** The next entry whose turn has come in that lane. NULL: none, before `*inout_look_ms`. */
struct stele_upload_entry *stele_upload__next_turn(struct stele_uploader *uploader, enum stele_upload_lane lane,
                                                   int64_t *inout_look_ms);

/* Garbage (upload_garbage.c). */

/** At the start of a leadership. */
void stele_upload__begin_garbage(struct stele_upload_entry *entry, const struct stele_uploaded_log *log);
/** The chain may be another from now on, so what audits have found no longer counts. */
void stele_upload__forget_loss(struct stele_upload_entry *entry);
/** Returns when to look again. */
int64_t stele_upload__look_at_garbage(struct stele_upload_entry *entry, struct stele_partition *partition,
                                      const struct stele_uploaded_log *log);

#endif
