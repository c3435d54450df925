/* How the clusters that have used one URL are related, and when one of them may be restored without the operator's
 * choice. Pure. */
#ifndef STELE_NODE_BACKUP_BACKUP_LINEAGE_H
#define STELE_NODE_BACKUP_BACKUP_LINEAGE_H

#include "node/backup/snapshot_load.h"
#include "node/core/bucket_claim.h"

struct stele_backup_cluster {
    char home[STELE_BUCKET_HOME_BYTES];
    struct stele_backup_snapshot newest;
    int64_t began_ms, claimed_ms; /* by the store's clock: its oldest snapshot, and its newest claim or 0 */
    bool has_dropped_records; /* it has records or topics that the chosen cluster, which continues it, has deleted */
};

/** The id from which that of a restored cluster is derived: `home` if it is a UUID, or else a hash of it. */
struct stele_uuid stele_lineage_id(const char *home);
/** Whether `cluster` was restored from any snapshot of `original`. */
bool stele_lineage_is_copy(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original);
/** Whether `cluster` was restored, with all topics, from the newest snapshot of `original`, which has claimed nothing
 * since the copy began. It may still be a rehearsal that the original did not outlive by a round. */
bool stele_lineage_continues(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original);
/** Whether `cluster` is `original` with a new identity. */
bool stele_lineage_is_fork(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original);
/** The index of the only cluster that no other continues; -1: there is none, or several. */
int stele_lineage_pick(const struct stele_backup_cluster *clusters, int count);
/** If all descend from one of them, the index of the cluster with the newest snapshot; otherwise -1. */
int stele_lineage_latest(const struct stele_backup_cluster *clusters, int count);

/** What one backup has and another lacks, apart from internal topics. */
struct stele_lineage_surplus {
    bool has_earlier; /* records that the other has deleted */
    bool has_later;   /* offsets that the other has not reached */
    bool has_topics;  /* even empty ones */
};

struct stele_lineage_surplus stele_lineage_surplus(const struct stele_image *image, const struct stele_image *other);

#endif
