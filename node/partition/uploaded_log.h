/* How the uploader (node/upload/) reads a partition that this node leads, and commits what it has done. Everything runs
 * on the partition's shard. The uploader hears of changes as the service of stele_upload_service_kind. */
#ifndef STELE_NODE_PARTITION_UPLOADED_LOG_H
#define STELE_NODE_PARTITION_UPLOADED_LOG_H

#include "node/core/context.h"
#include "node/metadata/metadata_tiers.h"
#include "storage/log/log_export.h"

/** Identifies the uploader among a shard's services. */
extern const char stele_upload_service_kind;

/** As superseded_until_ms: the objects are kept, and a leader with a trusted clock has yet to say for how long. */
#define STELE_SUPERSEDED_UNDATED INT64_MAX

/** The pointers are borrowed for this turn of the loop. */
struct stele_uploaded_log {
    const char *name;
    const struct stele_tier_record *tier; /* never NULL */
    const struct stele_log_config *config;
    int32_t leader_epoch;
    int64_t generation; /* grows when records that were read may be gone */
    bool is_busy;       /* its records cannot be read at the moment */
    bool is_new_leader; /* its high watermark may be below the previous leader's */
    bool is_proposing;  /* a proposed record may still arrive; nothing else can be proposed */
    bool is_backed_up;  /* remote.backup.enable covers it */
    bool has_diverged;  /* the backup has records that the log has lost */
    bool is_copy;       /* a mirror copies it, so the source decides retention */

    int64_t superseded_offset, superseded_until_ms; /* for the record of a divergence; 0: no objects are to be kept */

    int64_t start_offset, stable_offset, high_watermark, end_offset; /* of the local log */
    int64_t bytes;                                                   /* of the local log */
    int64_t waiting_bytes;       /* an estimate for its part from tier->end_offset to stable_offset */
    int64_t least_waiting_bytes; /* a lower bound for that part, by which retention may delete */
    int64_t gaps_below, tombstone_horizon;
    int64_t sealed_end;        /* of the segment that holds tier->end_offset; INT64_MAX: it is the active one */
    int64_t truncated_end;     /* a mirror's truncation gives up the records from here on; -1: there is none */
    int64_t wanted_start;      /* DeleteRecords or a mirror's source has deleted the records below it */
    int64_t trimmed_offset;    /* the same, also for a log that is not tiered */
    int64_t expiry_ms;         /* the wall time for retention.ms; -1: the clock is not trusted */
    bool is_clock_ahead;       /* of the reference time, and no majority of the voters says which of the two is right */
    int64_t checked_offset;    /* for the next record */
    int64_t owed_check_offset; /* the BackupRecord's check_offset if no audit has ended for it; otherwise 0 */

    /* Only for a tiered log. Below each of these, whole segments ... */
    int64_t expired_offset; /* ... have passed the retention of both tiers; only while the bucket has no piece */
    int64_t surplus_offset; /* ... have passed the local retention */
    int64_t lagged_offset;  /* ... have passed remote.copy.lag.*; INT64_MAX: there is no such delay */
};

/** Valid for this turn of the loop. NULL: this node does not lead it. */
struct stele_partition *stele_uploaded_find(const struct stele_shard *shard, const struct stele_partition_key *key);
/** Whether this node leads it, and it has a record or is to be uploaded. */
bool stele_uploaded_is_wanted(const struct stele_shard *shard, const struct stele_partition_key *key);
struct stele_uploaded_log stele_uploaded_log_of(struct stele_partition *partition);
/** The leader epoch of the record before `offset`; -1: not known. */
int32_t stele_uploaded_epoch_before(const struct stele_partition *partition, int64_t offset);

/** Sends the record that follows the partition's present one to the controller. The uploader is woken when it has
 * arrived or was refused. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_uploaded_propose(struct stele_partition *partition,
                                                       const struct stele_tier_record *next);
/** With a proposal: the footer that it names as the head. It is not kept. */
void stele_uploaded_note_head(struct stele_partition *partition, const struct stele_piece_footer *head);
/** An audit has found every piece. */
void stele_uploaded_note_whole(struct stele_partition *partition);
/** An audit for that check_offset has ended, and the record has what it found. */
void stele_uploaded_note_checked(struct stele_partition *partition, int64_t check_offset);
enum stele_uploaded_sync { STELE_UPLOADED_SYNCED, STELE_UPLOADED_SYNCING, STELE_UPLOADED_SYNC_STARTED };
/** Whether the records below `offset` are on the disk. If not, it starts a flush unless one is under way. */
enum stele_uploaded_sync stele_uploaded_sync(struct stele_partition *partition, int64_t offset);
/** Has the uploader woken when the high watermark moves. */
void stele_uploaded_watch(struct stele_partition *partition);
/** Until then (monotonic), the leader's compaction removes no further tombstones, which would void a new chain. */
void stele_uploaded_hold_tombstones(struct stele_partition *partition, int64_t until_ms);
/** What the partition's status shows: since when records wait (monotonic; 0: none do), and the last failure. */
void stele_uploaded_set_waiting(struct stele_partition *partition, int64_t since_ms);
void stele_uploaded_set_failure(struct stele_partition *partition, int32_t cause, const char *text);

/** The shard's replicas, led or not, whose records are not all in the newest snapshot. */
struct stele_unsaved {
    int64_t count;
    const char *name; /* of one of them, borrowed for this turn of the loop */
};
/** With `is_first`, judges by the records that they have now. Otherwise by those at the last such call. */
struct stele_unsaved stele_uploaded_count_unsaved(struct stele_shard *shard, bool is_first);

/** A step of storage/log/log_export.h, unless the log is busy. After OK the partition stays until the step has ended.
 * OPERATION_NOT_ATTEMPTED, from either, means to try again in a moment. */
STELE_MUST_CHECK enum stele_err stele_uploaded_export_begin(struct stele_partition *partition,
                                                            struct stele_log_export *step);
STELE_MUST_CHECK enum stele_err stele_uploaded_export_end(struct stele_partition *partition,
                                                          struct stele_log_export *step);

#endif
