/* With remote.backup.enable, the active controller uploads snapshots of the metadata: soon after a change, and once in
 * each remote.upload.interval.ms. A round puts the snapshot, commits a BackupRecord, and deletes the oldest snapshots.
 * With or without a backup, a cluster's first round puts the bucket's marker instead (node/core/bucket_marker.h).
 *
 * Invariants
 *  1. A BackupRecord is written only after its snapshot is in the bucket. Leaders wait for it before they delete the
 *     pieces that older snapshots name.
 *  2. A round deletes only snapshots that are older than its own, so a deposed controller harms nothing.
 * Everything runs on the control shard. */
#ifndef STELE_NODE_BACKUP_SNAPSHOT_UPLOADER_H
#define STELE_NODE_BACKUP_SNAPSHOT_UPLOADER_H

#include "base/bucket.h"
#include "node/controller/active.h"

/** The fields are private. */
struct stele_snapshot_uploader {
    struct stele_active *active;
    struct stele_timer timer;
    struct stele_backup_round *round;   /* under way; NULL: none */
    struct stele_backup_ends *uploaded; /* what this controller's last snapshot has; NULL: there is none yet */
    int64_t covered_offset;             /* the metadata below it needs no further snapshot */
    int64_t began_ms;                   /* of the last round, monotonic */
    int64_t backoff_ms;                 /* 0: its snapshot was committed */
    int64_t marker_id;                  /* which this controller tries to write; 0: none yet */
    enum stele_bucket_cause cause;      /* why it failed */
    char failure[STELE_BUCKET_TEXT_BYTES];
};

void stele_snapshot_uploader_init(struct stele_snapshot_uploader *uploader, struct stele_active *active);
void stele_snapshot_uploader_deinit(struct stele_snapshot_uploader *uploader);
/** The image, the settings, the controller or the node's phase may have changed. */
void stele_snapshot_uploader_look(struct stele_snapshot_uploader *uploader);

/** Fills the response, with memory of `arena`. Its topics are the image's, in one writable array. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_snapshot_uploader_describe(const struct stele_snapshot_uploader *uploader,
                                                                 struct stele_arena *arena,
                                                                 struct stele_describe_backup_response *out_response);

#endif
