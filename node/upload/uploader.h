/* Uploads and deletes the objects of the partitions that a data shard leads. upload_plan.h decides; this schedules.
 *
 * Invariants
 *  1. A partition has one upload, seek or commit under way at a time, and beside it at most one sweep.
 *  2. A shard runs a bounded number of each. While the bucket fails it tries one at a time, with a backoff, so that an
 *     outage does not make it read the same records again and again.
 *  3. A partition without waiting records has no timer, but for its rare audits.
 *  4. An object is deleted only by a record that has been committed for remote.delete.delay.ms, and that is older than
 *     every snapshot of the backup's history.
 *  5. A draft's pieces are older than records that do not name them, so no such record is used for a sweep while the
 *     draft may still be committed. */
#ifndef STELE_NODE_UPLOAD_UPLOADER_H
#define STELE_NODE_UPLOAD_UPLOADER_H

#include "node/core/shard.h"

/** From this feature level on, a TierRecord tells later leaders that an audit has ended. Below it, each repeats it. */
enum { STELE_FEATURE_CHECKED_OFFSET = 9 };

/** Before any shard runs. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_uploader_new(struct stele_shard *shard);
enum stele_upload_signal {
    STELE_SIGNAL_SWEEP = 1,  /* more may be deleted */
    STELE_SIGNAL_UPLOAD = 2, /* upload what waits */
    STELE_SIGNAL_CHECK = 4,  /* look for missing pieces */
    STELE_SIGNAL_RETRY = 8,  /* end the backoff of failed uploads */
    STELE_SIGNAL_LOOK = 16,  /* an audit from before the start may be owed */
};
/** On the shard, with any of those. */
void stele_uploader_signal(struct stele_shard *shard, unsigned signals);
/** When the node is freed. The shard need not have one. */
void stele_uploader_free(struct stele_shard *shard);

#endif
