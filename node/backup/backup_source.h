/* Finds a metadata snapshot in a bucket, and loads it. It only reads.
 *
 * Several clusters may have used one URL. Without a home, it takes one only if the choice makes no difference: that
 * cluster continues all others, and has exactly their records. Nothing in the bucket tells a rehearsal from a
 * replacement, or a rollback from a mistake. */
#ifndef STELE_NODE_BACKUP_BACKUP_SOURCE_H
#define STELE_NODE_BACKUP_BACKUP_SOURCE_H

#include "node/backup/backup_lineage.h"

enum { STELE_BACKUP_CLUSTERS_MAX = 100, STELE_BACKUP_SOURCE_LIST = 500 };
enum { STELE_BACKUP_AT_NEWEST = 0, STELE_BACKUP_AT_OLDEST = -1 };

/** Zeroed, it is the newest snapshot of the only cluster that can be meant. */
struct stele_backup_choice {
    const char *home;   /* borrowed; as of stele_bucket_home. NULL: it is searched for. */
    bool must_find;     /* `home` counts only if the search meets it */
    bool only_inspects; /* where a restore would need a home, it takes stele_lineage_latest */
    int64_t at_ms;      /* the newest snapshot at or before this Unix time, or a STELE_BACKUP_AT_ value */
};

struct stele_backup_source {
    /* What the search has met; none without a search. Valid after an error too, like the next group. */
    struct stele_backup_cluster clusters[STELE_BACKUP_CLUSTERS_MAX];
    int cluster_count;
    bool needs_home; /* a restore would not take this cluster without its home */

    char home[STELE_BUCKET_HOME_BYTES];
    struct stele_backup_snapshot *snapshots; /* of that home, the oldest first */
    int snapshot_count;
    int oldest; /* of those, the first that can be restored by its time */

    /* The result. */
    int chosen; /* in `snapshots` */
    struct stele_metadata_point at;
    int64_t snapshot_ms; /* Unix time at which it was taken */
    int corrupt_count;   /* snapshots that would have come first, but could not be used */
    bool has_notice;     /* two copies of the cluster have written (node/core/bucket_claim.h) */
    struct stele_image image;

    /* Private. */
    struct stele_backup_io *io;
    struct stele_backup_choice choice;
    struct stele_backup_call call;
    struct stele_bucket_entry entries[STELE_BACKUP_SOURCE_LIST];
    char cursor[STELE_BUCKET_KEY_BYTES];
    struct stele_snapshot_load load;
    struct stele_image other; /* of the cluster that is compared */
    int picked, compared;     /* in `clusters`; `picked` is -1 once no comparison is due */
    int misses;
};

/** Has its result when `io` is no longer busy. `choice` may be NULL. Errors in `io`: NOT_FOUND, INVALID_ARGUMENT (the
 * caller must choose a cluster), OFFSET_OUT_OF_RANGE (no snapshot is that old), CORRUPT, UNSUPPORTED_VERSION,
 * NO_MEMORY. */
void stele_backup_source_open(struct stele_backup_source *source, struct stele_backup_io *io,
                              const struct stele_backup_choice *choice);
/** The first snapshot after the chosen one that is the last before a possible deletion; -1: there is none. */
int stele_backup_source_before_deletion(const struct stele_backup_source *source);
void stele_backup_source_close(struct stele_backup_source *source);

#endif
