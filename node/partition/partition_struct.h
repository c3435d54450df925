/* The inside of a partition, for the files of this folder only. Others use partition.h and operation.h. */
#ifndef STELE_NODE_PARTITION_PARTITION_STRUCT_H
#define STELE_NODE_PARTITION_PARTITION_STRUCT_H

#include "node/core/table.h"
#include "node/partition/operation.h"
#include "node/partition/partition.h"
#include "node/partition/partition_clean.h"
#include "node/partition/partition_move.h"
#include "node/partition/partition_replica.h"

/** A shard's part of step 2 of a truncation (node/partition/operation.h). */
struct stele_revoke {
    struct stele_task task;
    struct stele_truncate_op *truncate;
    struct stele_shard *shard;
};

struct stele_partition {
    UT_hash_handle hh;     /* in its shard's table */
    struct stele_list all; /* in the node's list */
    struct stele_partition_key key;
    struct stele_shard *shard;
    char *topic, *name, *path;
    bool is_internal; /* only a coordinator writes to it */
    int dir;
    enum stele_partition_life state;
    struct stele_log *log; /* NULL until open */
    struct stele_replica replica;

    struct stele_list queue;        /* produces not yet appended, and reads behind them */
    struct stele_list acks;         /* appended produces that wait for the in-sync replicas, in order */
    struct stele_list written_acks; /* those that wait for this one alone */
    struct stele_list trims;        /* deletions that wait for the other replicas */
    struct stele_list reads;        /* parked */
    int64_t generation;             /* grows with every truncation */
    struct stele_truncate_op *truncating;
    struct stele_revoke *revokes; /* one a data shard; made by the first truncation */
    int64_t visible_bytes;        /* appended since start and below the high watermark; only grows */

    /* flushing */
    struct stele_job flush_job;
    struct stele_log_flush *flush;
    enum stele_err flush_err;
    bool wants_flush;     /* again, after the one that runs */
    bool wants_retention; /* a retention check came during a flush or a compaction pass and is repeated after it */
    struct stele_task flush_task;
    bool is_flush_soon; /* it is on its way */
    struct stele_timer flush_timer;

    /* write-back */
    struct stele_job write_back_job;
    struct stele_slice write_back; /* a file: the job runs */
    struct stele_file *write_back_file;

    /* the names of a new partition */
    struct stele_list name_link; /* in one of its shard's two lists while it waits for its turn */
    enum stele_err name_err;
    bool is_named, is_naming, is_named_first;

    /* retention and unlinking */
    struct stele_timer retain_timer; /* a check ahead of the shard's next one */
    struct stele_timer unlink_timer;
    struct stele_job unlink_job;
    int64_t *unlink_bases;
    int unlink_count;
    enum stele_err unlink_err;

    int job_count; /* jobs under way that use this partition */

    struct stele_cleaning cleaning;

    /* moving to another log directory (partition_move.h) */
    struct stele_mover *mover; /* NULL: it does not */
    bool is_held;              /* the log and its files rest */
    bool is_falling_back;      /* its log is FAILED, and opened again when nothing uses it any more */
    int describe_count;        /* descriptions under way */

    /* a configuration on its way to it; the two flags are the control shard's */
    struct stele_task config_task;
    struct stele_log_config config;
    bool throttles[STELE_THROTTLE_SIDES]; /* with it */
    bool is_config_sent, is_config_old;
    bool is_leaving;                     /* the control shard's: it is being removed and gets nothing any more */
    struct stele_log_config next_config; /* the shard's: came while the log was being opened */
    bool has_next_config;

    /* opening; on the shard, but for the task that brings it there and back */
    struct stele_list opening_link;
    struct stele_task open_task;
    struct stele_job open_job;
    struct stele_log_open open;
    struct stele_log *opened;
    struct stele_error open_error;
    bool is_unmade, is_told;
    bool is_name_written;    /* its metadata file, by this life: it need only be synced */
    enum stele_err told_err; /* the control shard's: how the first try ended */
    struct stele_recovery_report report;
    void (*open_done)(void *arg, enum stele_err err); /* on the control shard */
    void *open_arg;

    /* lost records or files (node/partition/partition_integrity.h) */
    bool is_quarantined, has_lost_files;
    bool has_kept_cache;     /* of its setup, until the log is first used */
    int32_t closed_in_epoch; /* its leader epoch when the log was last closed */
    struct stele_task reopen_task;

    struct stele_task failed_task; /* tells the control plane that it is offline, once */
    bool is_failed_told;

    /* damage (node/partition/partition_repair.h) */
    struct stele_list repair_link; /* of its shard's that are to be repaired */
    int64_t repair_ms;             /* not before */
    int32_t repair_tries;
    bool is_damaged, is_suspended; /* its log is closed for it, or will be when nothing uses it any more */
    bool is_damage_sent, is_damage_heard, is_damage_told, is_unrepaired_told;
    bool sent_damage; /* the task's */
    struct stele_task damage_task;
    struct stele_log_doubt doubt; /* a batch that somebody could not use (node/partition/partition_doubt.c) */
    struct stele_job doubt_job;
    bool is_doubting;
    int64_t doubt_ms; /* not before */

    /* its part in the shard's scrubber pass (node/partition/scrubber.h) */
    struct stele_list scrub_link;
    int64_t scrub_offset, scrub_end; /* what is left to verify */
    int64_t scrub_head_end;          /* the pass began at this offset and verifies what precedes it last; 0: no */

    struct stele_task remove_task;
    enum stele_err remove_err; /* for what waits to be acknowledged */
    void (*removed)(struct stele_partition *partition, void *arg);
    void *remove_arg;

    struct stele_refused_batch { /* the first one of a new producer; node/partition/producer_budget.h */
        const void *origin;
        int64_t producer_id, until_ms;
        int32_t sequence;
    } refused_batches[8];
};

/** A range of it could not be read on its way into a socket: it is offline, as after any read that fails. */
void stele_partition_unreadable(struct stele_partition *partition);
/** NULL when the shard has none of that key. */
struct stele_partition *stele_partition_find(const struct stele_shard *shard, const struct stele_partition_key *key);
/** Somebody says that what came from here at this offset did not check: a job looks at it, where that is not under way.
 * What is bad is then known as damaged and repaired. Whoever says so is believed in nothing. */
void stele_partition_doubt(struct stele_partition *partition, int64_t offset);
/** The rounds. */
void stele_partition_retain(struct stele_partition *partition);
void stele_partition_expire(struct stele_partition *partition);

/** Takes it offline, answers what waits. A log that failed because it lost files is opened again instead. */
void stele_partition_fail(struct stele_partition *partition);

/** Stopping: what waits for a later moment is tried now, and answered with an error when that fails. */
void stele_partition_hurry(struct stele_partition *partition);
/** Stopping: true when nothing is under way any more, so that close may be called. */
bool stele_partition_is_idle(const struct stele_partition *partition);
/** Closes the log; it was clean when the state is CLOSED after it. */
void stele_partition_close(struct stele_partition *partition);

/** The partition begins with an operation: its stage queue ends. */
void stele_op__begin(struct stele_op *op);
/** The operation goes home. */
void stele_op__finish(struct stele_op *op, enum stele_err err);
/** The same, OK, always as a message: who waits is not called from the middle of an append. */
void stele_op__post(struct stele_op *op);
/** What operations on a partition in this state get; OK when it is open. */
enum stele_err stele_partition__state_error(const struct stele_partition *partition);
/** True when produces of the same origin are not yet appended: then `now` is called after them. */
bool stele_partition__wait_turn(struct stele_op *op, void (*now)(struct stele_op *op));
/** The same, also while the partition is held: what is to be done then would change the log, or lose it midway. */
bool stele_partition__wait_release(struct stele_op *op, void (*now)(struct stele_op *op));
/** It is not held any more: what waited for that goes on. */
void stele_partition__released(struct stele_partition *partition);
/** Runs a cold job when there is room under the shard's budget; and its end. It counts as a job of the partition. */
void stele_partition__run_cold(struct stele_partition *partition, struct stele_cold *cold);
void stele_partition__cold_ended(struct stele_cold *cold);
/** Wakes the parked reads that have enough, or that wait in vain. */
void stele_partition__wake_reads(struct stele_partition *partition);
/** Wakes them all. */
void stele_partition__wake_all_reads(struct stele_partition *partition);
/** Nobody reads or keeps from here on while a truncation is under way; INT64_MAX: none is. */
int64_t stele_partition__cut_offset(const struct stele_partition *partition);
/** Goes on with a truncation that waited for the end of a flush. */
void stele_partition__truncate_go_on(struct stele_partition *partition);
/** Refuses the produces that wait for their durability and reach beyond an offset. */
void stele_partition__refuse_beyond(struct stele_partition *partition, int64_t offset);
/** Answers the produces and deletions that wait with an error: they may be there after the next start. */
void stele_partition__refuse_acks(struct stele_partition *partition, enum stele_err err);
/** Arms `timer` for another try; one who stops does not wait for room, and what waits gets `err`. */
void stele_partition__try_later(struct stele_partition *partition, struct stele_timer *timer, enum stele_err err);
/** Starts a flush, or remembers to start one when the one under way has ended. */
void stele_partition__flush(struct stele_partition *partition);
/** The same as a message: what is appended in this turn of the loop shares one sync. */
void stele_partition__flush_soon(struct stele_partition *partition);
/** True if flush.messages or more records below `end_offset` are not synced, so that they must not be acknowledged yet.
 * Then a sync is running or scheduled, and stele_partition__advance follows it. Never calls back. */
bool stele_partition__await_flush(struct stele_partition *partition, int64_t end_offset);
/** Starts write-back of what was appended, in a job, when there is enough of it. */
void stele_partition__write_back(struct stele_partition *partition);
/** The node's wall clock, checked against the voters' clocks. */
struct stele_clock_reading stele_partition__clock(const struct stele_partition *partition);
/** The retention rules that this replica may apply, given its role and the clock. */
enum stele_retention_scope stele_partition__retention_scope(const struct stele_partition *partition,
                                                            struct stele_clock_reading clock);
/** After an append: keeps a wrong clock from ageing a segment that retention judges by its modification time. */
void stele_partition__correct_mtime(struct stele_partition *partition);
/** Checks retention within a second, and repeats that while this replica's disk or a follower's is full. */
void stele_partition__retain_soon(struct stele_partition *partition);
/** Its log directory may have become full or low on space, or has room again. */
void stele_partition__space_changed(struct stele_partition *partition);
/** Arms the timer of flush.ms. */
void stele_partition__arm_flush(struct stele_partition *partition);
/** Arms the timer of unlinking. */
void stele_partition__arm_unlink(struct stele_partition *partition);
/** Its log is to be closed and opened again: OPENING, and nobody uses the log any more when it is idle. What the
 * checkpoints say until then is what a start would go by. `written_end`: of struct stele_log_open. */
void stele_partition__suspend(struct stele_partition *partition, int64_t written_end);
/** That log goes, the partition being idle. */
void stele_partition__drop_log(struct stele_partition *partition);
/** Want of memory or room left its log FAILED: it is opened again, as often as it takes, as after a crash. */
void stele_partition__fall_back(struct stele_partition *partition);
/** A job of the partition has ended: when it was the last one that used such a log, that goes, and the next is opened.
 */
void stele_partition__fall_back_ended(struct stele_partition *partition);
/** Opens a log for which there was no room or memory. */
void stele_partition__open_again(struct stele_partition *partition);
/** Syncs the names of a new partition: at once when somebody waits for them, otherwise after those that do, and when no
 * log of its shard is being opened. */
void stele_partition__name(struct stele_partition *partition);
/** No log of the shard is being opened any more. */
void stele_partition__name_others(struct stele_shard *shard);
/** Takes it out of the queue for that. */
void stele_partition__name_never(struct stele_partition *partition);
/** In a job: the partition's metadata file, and its entry in the log directory. Errors: as the vfs's. */
STELE_MUST_CHECK enum stele_err stele_partition__sync_names(struct stele_vfs *vfs,
                                                            const struct stele_partition *partition);
/** Something of the log moved: tells the machine, starts the sync that is waited for, looks at what waits. */
void stele_partition__advance(struct stele_partition *partition);
/** Produces, deletions and parked reads are looked at again. */
void stele_partition__look(struct stele_partition *partition);
/** Deletions alone. */
void stele_partition__look_at_trims(struct stele_partition *partition);
/** A job of the partition has ended. */
void stele_partition__job_done(struct stele_partition *partition);
/** Gives a removed partition back when nothing is under way any more; it may be gone after this. */
void stele_partition__check_removed(struct stele_partition *partition);
/** Makes the timers. */
void stele_partition__init_timers(struct stele_partition *partition);
void stele_partition__init_retention(struct stele_partition *partition);

/** Empties a shard's table; the partitions live on in the node's list. */
void stele_partition_forget_all(struct stele_shard *shard);

#endif
