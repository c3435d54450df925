/* Opens a partition's log in a job, and opens it again while the node runs. */
#ifndef STELE_NODE_PARTITION_PARTITION_OPEN_H
#define STELE_NODE_PARTITION_PARTITION_OPEN_H

#include "node/partition/partition.h"
#include "node/partition/scrub_skipped.h"
#include "storage/recovery/set_aside.h"

struct stele_opening {
    struct stele_list link;   /* in its shard's queue */
    struct stele_timer timer; /* another try, for want of room or memory, or because files changed */
    uint32_t error_crc;       /* of the last try's error text */
    int repeats;              /* of that error in a row */
    struct stele_job job;
    bool is_told;           /* the control shard knows how the first try ended */
    bool was_denied;        /* see stele_partition_was_denied; constant once the partition is offline */
    bool is_unmade;         /* there was no room for its directory yet */
    bool has_lost_files;    /* the job restores its directory first */
    bool has_kept_cache;    /* of its setup, until the log is first used */
    bool has_lost_manifest; /* the same */
    bool has_other_leader;  /* as the job was queued */
    bool sets_aside;        /* the job does, by `aside` */
    struct stele_set_aside aside;

    /* the job's results */
    struct stele_log *log;
    struct stele_error error;
    struct stele_recovery_report report;
    struct stele_skipped_range skipped;
};

/** On the control shard: prepares the first open, and sends the partition to its shard for it. */
void stele_partition__begin_opening(struct stele_partition *partition, const struct stele_partition_setup *setup);
/** Takes it out of the queue and stops further tries. */
void stele_partition__stop_opening(struct stele_partition *partition);
/** Of a DRAINING or QUARANTINED partition that nothing uses: takes the next step towards OPEN, if one is due. */
void stele_partition__resume(struct stele_partition *partition);

#endif
