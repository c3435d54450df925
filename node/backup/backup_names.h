/* The names in a backup. Beside its pieces (storage/piece/piece.h), a cluster stores snapshots of its metadata, in the
 * format of node/metadata/metadata_snapshot.h. A snapshot names the head of every partition's chain, so it is all that
 * a restore must find. The keys sort by age, and HOME is that of stele_bucket_home:
 *
 *   HOME/metadata/OFFSET-EPOCH.checkpoint                                 up to feature level 7
 *   HOME/metadata/gGENERATION-OFFSET-EPOCH-TIME-RANDOM[-d].checkpoint     from level 8 on
 *
 * Every dated snapshot can be restored (snapshot_history.h). Of the others, only the cluster's newest can. */
#ifndef STELE_NODE_BACKUP_BACKUP_NAMES_H
#define STELE_NODE_BACKUP_BACKUP_NAMES_H

#include "base/bucket.h"
#include "node/metadata/metadata_snapshot.h"

enum { STELE_BACKUP_SNAPSHOTS_KEPT = 3 }; /* below feature level 8 */

/** What the key of a snapshot says. */
struct stele_backup_point {
    struct stele_metadata_point at;
    bool is_dated;         /* the rest is 0 otherwise */
    bool follows_deletion; /* since the snapshot before, a topic, records, a setting, a user or an ACL may have gone */
    int32_t generation;    /* as in BackupRecord: the offsets of two generations cannot be compared */
    uint32_t random;
    int64_t time_ms; /* Unix time at which it was taken; 0 to STELE_BACKUP_TIME_MS_MAX */
};

#define STELE_BACKUP_TIME_MS_MAX INT64_C(9999999999999)

/** With `point` NULL, the prefix of all the cluster's snapshots. */
void stele_backup_snapshot_key(const char *home, const struct stele_backup_point *point,
                               char out_key[STELE_BUCKET_KEY_BYTES]);
/** False unless stele_backup_snapshot_key gives `key`. */
STELE_MUST_CHECK bool stele_backup_snapshot_key_parse(const char *home, const char *key,
                                                      struct stele_backup_point *out_point);

/** The id of a cluster that is restored from the snapshot of `old_id` that ends at `offset`. Its first half is derived
 * from those two, so a listing shows which cluster continues which. The derivation must never change. It differs from
 * that of a quorum recovery, because the old nodes must keep running beside a rehearsal. */
struct stele_uuid stele_backup_restored_id(const struct stele_uuid *old_id, int64_t offset, uint64_t random);
/** Whether `id` was restored from that snapshot, or with `offset` -1 from any snapshot of `old_id`. */
bool stele_backup_is_restored_from(const struct stele_uuid *id, const struct stele_uuid *old_id, int64_t offset);

#endif
