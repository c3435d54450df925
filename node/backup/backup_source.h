/* Finds the newest metadata snapshot in a bucket, and loads it. It only reads.
 *
 * Several clusters may have used one URL. One whose last snapshot another was restored from is passed over, and so is a
 * restored one whose original went on for longer: a rehearsal. If more than one is left, the caller must choose. */
#ifndef STELE_NODE_BACKUP_BACKUP_SOURCE_H
#define STELE_NODE_BACKUP_BACKUP_SOURCE_H

#include "node/backup/backup_io.h"
#include "node/backup/backup_names.h"

enum { STELE_BACKUP_CLUSTERS_MAX = 100, STELE_BACKUP_SOURCE_LIST = 64 };

struct stele_backup_cluster {
    struct stele_uuid id;
    int count; /* at least 1 */
    struct stele_backup_snapshot {
        struct stele_backup_point point;
        int64_t bytes, modified_ms;
    } snapshots[STELE_BACKUP_SNAPSHOTS_KEPT]; /* the newest first */
};

struct stele_backup_source {
    /* The clusters that have a snapshot. Valid after INVALID_ARGUMENT too. */
    struct stele_backup_cluster clusters[STELE_BACKUP_CLUSTERS_MAX];
    int cluster_count;
    /* The result. */
    struct stele_uuid cluster_id;
    struct stele_metadata_point at;
    int64_t snapshot_ms; /* Unix time at which it was taken */
    int corrupt_count;   /* newer snapshots that could not be used */
    struct stele_image image;

    /* Private. */
    struct stele_backup_io *io;
    struct stele_backup_call call;
    struct stele_bucket_entry entries[STELE_BACKUP_SOURCE_LIST];
    char cursor[STELE_BUCKET_KEY_BYTES];
    struct stele_backup_cluster cluster; /* that is being listed or loaded */
    bool is_chosen;
    int misses, mismatches;
    uint8_t *bytes;
};

/** Has its result when `io` is no longer busy. `cluster_id` may be NULL. Errors in `io`: NOT_FOUND, INVALID_ARGUMENT
 * (there are several clusters), CORRUPT, UNSUPPORTED_VERSION, TOO_LARGE, NO_MEMORY. */
void stele_backup_source_open(struct stele_backup_source *source, struct stele_backup_io *io,
                              const struct stele_uuid *cluster_id);
void stele_backup_source_close(struct stele_backup_source *source);

#endif
