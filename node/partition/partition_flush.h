/* Getting a partition onto the disk: its records (partition_flush.c) and its names (partition_name.c). Both raise
 * STELE_EVENT_SYNCED. */
#ifndef STELE_NODE_PARTITION_PARTITION_FLUSH_H
#define STELE_NODE_PARTITION_PARTITION_FLUSH_H

#include "node/partition/partition_checkpoint.h"
#include "storage/log/log.h"

struct stele_flush {
    struct stele_log_flush *running; /* NULL: none is */
    bool is_wanted;                  /* another one */
    enum stele_err err;
    struct stele_job job;
    struct stele_timer timer;       /* flush.ms, or another try */
    struct stele_timer point_timer; /* stele_log_point_due */
    struct stele_list close_link;   /* in its shard's `unclosed` */

    struct stele_job write_back_job;
    struct stele_slice write_back; /* with a file: the job runs */
    struct stele_file *write_back_file;
};

void stele_partition__init_flush(struct stele_partition *partition);
/** Asks for a flush. It starts when the partition settles, so the appends of this turn of the loop share it. */
void stele_partition__flush(struct stele_partition *partition);
/** Starts the flush that is wanted, unless one runs or the mover holds the log. */
void stele_partition__flush_if_wanted(struct stele_partition *partition);
/** Runs the flush that has begun in a job, and ends it. */
void stele_partition__run_flush(struct stele_partition *partition);
/** Ends the running flush. */
void stele_partition__end_flush(struct stele_partition *partition, enum stele_err err);
/** True if flush.messages or more records below `end_offset` are not synced, so that they must not be acknowledged yet.
 * Then it has asked for the sync. */
bool stele_partition__await_flush(struct stele_partition *partition, int64_t end_offset);
/** Arms the timers of flush.ms and of the next stored recovery point. */
void stele_partition__arm_flush(struct stele_partition *partition);
/** Starts write-back of what was appended, in a job, when there is enough of it. */
void stele_partition__write_back(struct stele_partition *partition);
/** When the shard stops: syncs what produces wait for, or refuses those that wait for other replicas. */
void stele_partition__hurry_acks(struct stele_partition *partition);

struct stele_names {
    bool are_synced;
    bool are_syncing, is_urgent; /* it is queued or in the job; in the queue of those that somebody waits for */
    bool is_id_written;          /* this life wrote partition.metadata, which need only be synced */
    bool is_only_checked;        /* the job reads that file first, and does nothing more unless it is corrupt */
    uint8_t checks;              /* counts the periodic checks of that file */
    struct stele_list link;
    enum stele_err err;
    struct stele_timer timer; /* another try */
    struct stele_checkpoint_ask record;
};

void stele_partition__init_names(struct stele_partition *partition);
/** Syncs the names of a new partition: at once when somebody waits for them, otherwise after those that do, and when no
 * log of its shard is being opened. */
void stele_partition__name(struct stele_partition *partition);
/** Writes partition.metadata again, which was removed or is corrupt. */
void stele_partition__name_again(struct stele_partition *partition);
/** Reads partition.metadata in a job, and writes it again if it is missing or corrupt. */
void stele_partition__check_name(struct stele_partition *partition);
/** No log of the shard is being opened any more. */
void stele_partition__name_others(struct stele_shard *shard);
/** Takes it out of the queue for that. */
void stele_partition__name_never(struct stele_partition *partition);
/** In a job: the partition's metadata file, and its entry in the log directory. Errors: as the vfs's. */
STELE_MUST_CHECK enum stele_err stele_partition__sync_names(struct stele_vfs *vfs,
                                                            const struct stele_partition *partition);
/** Arms `timer` for another try. A shard that stops does not wait for room, and what waits gets `err`. */
void stele_partition__try_later(struct stele_partition *partition, struct stele_timer *timer, enum stele_err err);

#endif
