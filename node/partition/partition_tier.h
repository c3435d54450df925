/* What a partition knows of its records in the bucket. The uploader (node/upload/) works through uploaded_log.h.
 *
 * Invariants
 *  1. The record arrives with the partition's state, so a leader knows every record of earlier leader epochs.
 *  2. In a tiered partition the log start offset is only the local one. It passes the record's end offset only when a
 *     record deletes what lies between: a deletion of both tiers is committed first, and applied locally afterwards.
 *  3. A replica leads a tiered partition only with a log that continues the bucket's. Otherwise it restarts, empty, at
 *     the record's end offset. A backup never changes the log: it is replaced instead.
 *  4. A tiered log is not compacted, because the bucket would keep the values of keys whose tombstones have gone. */
#ifndef STELE_NODE_PARTITION_PARTITION_TIER_H
#define STELE_NODE_PARTITION_PARTITION_TIER_H

#include "node/metadata/metadata_tiers.h"
#include "node/partition/partition.h"

/** What belongs to one leadership. */
struct stele_tier_lead {
    int32_t proposed_version, proposed_epoch; /* of the last record that it sent to the controller; 0: none */
    bool proposes_tier;                       /* that record has is_tiered */
    bool has_diverged;                        /* the backup has records that the log has lost */
    bool is_watched;                          /* the uploader waits for the last stable offset to move */
    int64_t wanted_start;                     /* the records below it are to be deleted from both tiers */
    int64_t trimmed_offset;                   /* of the last DeleteRecords */
    int64_t waiting_ms;                       /* monotonic, since when an upload has been pending; 0: none is */
    int64_t tombstones_held_ms;               /* see stele_uploaded_hold_tombstones */
    int64_t superseded_offset;                /* with the next, for the record that outdates the backup */
    int64_t superseded_until_ms;              /* 0: its objects need not be kept */
    int64_t checked_offset;                   /* as in TierRecord, of this leader's last audit */
    int32_t cause;                            /* of the uploader's last failure; 0: none */
    char *failure;                            /* NULL: none, or there was no memory */
};

struct stele_tier_part {
    const struct stele_tier_record *record; /* holds a reference; NULL: none. Read it with stele_partition__tier. */
    struct stele_tier_lead lead;
    int64_t stop_offset;     /* a stopping node waits until the backup has the records below it */
    int64_t repaired_offset; /* the snapshots up to this metadata offset name missing objects; 0: none do */
    bool is_reporting;       /* a record is on its way to the controller */
    enum stele_err refusal;  /* of the last report */
};

/** Never NULL. Valid until the partition's next state arrives. */
const struct stele_tier_record *stele_partition__tier(const struct stele_partition *partition);
/** The log start offset of both tiers, which clients see. From there to the local one, reads go to the bucket. */
int64_t stele_partition__start_offset(const struct stele_partition *partition);

/** Takes over the reference. */
void stele_partition__take_tier(struct stele_partition *partition, const struct stele_tier_record *record);
/** Ends what belongs to a leadership. */
void stele_partition__resign_tier(struct stele_partition *partition);
void stele_partition__free_tier(struct stele_partition *partition);
/** Has the uploader look at the partition in a later turn of the loop, if it leads and has anything to do there. */
void stele_partition__wake_uploader(struct stele_partition *partition);

bool stele_partition__wants_uploads(const struct stele_partition *partition);
bool stele_partition__is_backed_up(const struct stele_partition *partition);
/** Of a leader: whether no audit has ended since the cluster last asked for one. */
bool stele_partition__owes_audit(const struct stele_partition *partition, int64_t check_offset);
/** Whether a record that this leader proposed may still arrive. */
bool stele_partition__is_proposing(const struct stele_partition *partition);
/** Whether a deletion of records must be committed in a tier record first. */
bool stele_partition__is_tiered(const struct stele_partition *partition);
/** Tells the log whether it is tiered, and what retention may delete. */
void stele_partition__hold_tier(struct stele_partition *partition);
/** Of a leader: deletes the records below `offset`, which is at most the high watermark. A tiered partition does that
 * later. Errors: those of stele_log_set_start_offset. */
STELE_MUST_CHECK enum stele_err stele_partition__delete_to(struct stele_partition *partition, int64_t offset);
/** Of a leader: where its local log is to start for the deletions so far, at most the high watermark. */
int64_t stele_partition__deleted_offset(const struct stele_partition *partition);

/** Whether the log lacks records that the bucket has, or has others there. `state` is the one to lead with. */
bool stele_partition__diverges_from_tier(const struct stele_partition *partition,
                                         const struct stele_partition_state *state);
/** Of a backup that diverges: has it replaced and its objects kept, and warns. */
void stele_partition__outdate_backup(struct stele_partition *partition);
/** In a mirror's TRUNCATING state: the offset from which the bucket must give up its records too. */
int64_t stele_partition__truncated_tier_end(const struct stele_partition *partition);

/** False: it is neither tiered nor backed up. The message is borrowed for this turn of the loop. */
bool stele_partition__tier_status(const struct stele_partition *partition, struct stele_tier_status *out_status);

#endif
