/* One round of the active controller with the bucket. A cluster's first round puts the marker
 * (node/core/bucket_marker.h). Every later one reads it, and then:
 *
 *   lists the claims, commits the next one and puts it            node/core/bucket_claim.h
 *   puts a snapshot of the metadata, with remote.backup.enable    backup_names.h
 *   deletes the snapshots that the history no longer needs        snapshot_history.h
 *   commits what the bucket now has, and deletes the old claims
 *
 * Invariants
 *  1. A BackupRecord names a snapshot only after its upload, and a history_offset only after the older snapshots are
 *     deleted. Leaders wait for these before they delete pieces.
 *  2. A round deletes no snapshot that is newer than its own, so a deposed controller harms nothing.
 *  3. A full bucket takes no snapshot, but the history goes on expiring, so that deletions can make room.
 *  4. After any sign of lost objects, a new check_offset makes every leader audit its partitions.
 * Everything runs on the control shard. */
#ifndef STELE_NODE_BACKUP_BUCKET_ROUND_H
#define STELE_NODE_BACKUP_BUCKET_ROUND_H

#include "base/bucket.h"
#include "node/backup/broker_defaults.h"

/** What a controller's rounds pass on to each other. Zeroed, it is that of a new controller. */
struct stele_round_memory {
    int64_t marker_id;                  /* which it tries to write; 0: none yet */
    int64_t stored_claim;               /* that it has put last */
    struct stele_backup_ends *uploaded; /* what its last snapshot has, which the owner frees; NULL: there is none */
    int64_t deletion_count;             /* of the image, at that snapshot */
    char uploaded_key[STELE_BUCKET_KEY_BYTES]; /* of that snapshot, like the next */
    int64_t uploaded_bytes;
    int64_t object_loss_count;          /* of the image, up to which it has asked all leaders for an audit */
    int64_t oldest_ms;                  /* Unix time of the oldest snapshot; 0: not known */
    int64_t full_since_ms, full_offset; /* monotonic, and the metadata's end then; an offset of 0: it is not full */
};

/** The bucket as the controller works with it. The owner sets the first fields. */
struct stele_bucket_rounds {
    struct stele_active *active;
    /* `has_committed`: it reached its last commit, although a later step or a deletion may have failed. */
    void (*ended)(struct stele_bucket_rounds *rounds, enum stele_bucket_cause cause, const char *text,
                  bool has_committed);
    struct stele_round_memory memory;
    struct stele_broker_defaults defaults;
    struct stele_bucket_round *round; /* under way; NULL: none */
    bool awaits_check;                /* that round has yet to read the marker, or the snapshot that it checks */
};

/** Whether this node is the active controller, and has any work with a bucket. */
bool stele_bucket_round_is_wanted(const struct stele_active *active);
bool stele_bucket_round_backs_up(const struct stele_active *active);
bool stele_bucket_round_needs_marker(const struct stele_active *active);

/** When it is wanted, and none is under way. `ended` may run inside this call. With `only_checks`, which needs a
 * marker, the round ends after it has read the marker and checked the size of this controller's last snapshot. */
void stele_bucket_round_begin(struct stele_bucket_rounds *rounds, bool only_checks);
/** Makes the round under way, if any, end soon. Never calls `ended` itself. */
void stele_bucket_round_cancel(struct stele_bucket_rounds *rounds);
/** When the node is freed. */
void stele_bucket_round_drop(struct stele_bucket_rounds *rounds);

#endif
