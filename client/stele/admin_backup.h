/* libstele: backups. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_BACKUP_H
#define STELE_STELE_ADMIN_BACKUP_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Backups. They need feature level 7.
 *
 * To wait for a backup as `stele backup now` does:
 *  1. Read the end of each partition with stele_topic_offsets.
 *  2. Call stele_backup_alter with STELE_ALTER_BACKUP_UPLOAD, keep its metadata offset, and repeat it every 5 seconds.
 *  3. Call stele_backup_describe until has_end_offsets is true, snapshot_offset is above the first metadata offset, and
 *     end_offsets have reached the ends. */

struct stele_backup_topic {
    const char *name;
    size_t partition_count;
    const int64_t *end_offsets; /* by partition: where a restore would end its log; -1: the backup lacks it */
};

struct stele_backup_description {
    const char *cluster_id;
    const char *url, *endpoint, *region; /* the controller's remote.storage.*; empty if not set */
    bool is_enabled;                     /* remote.backup.enable */
    int64_t interval_ms;
    int64_t snapshot_offset, snapshot_ms; /* of the newest metadata snapshot in the bucket; -1: there is none */
    bool has_end_offsets;                 /* false until a new controller has uploaded a snapshot */
    const char *cause, *failure;          /* why the last upload of a snapshot failed: "ok" and "" if it did not */
    int32_t hidden_count;                 /* topics that the user may not describe */
    size_t topic_count;
    const struct stele_backup_topic *const *topics; /* in the order of their names */
    const char *bucket_id; /* the first name in the keys of its snapshots: cluster_id, until it takes a new identity */
    /* "sole": no copy of this cluster is known to use the bucket. "unclaimed": the controller has yet to check, so
     * nothing is uploaded or deleted. "contested": a copy has used it, so nothing is deleted. "stopped": it has writes
     * that this cluster does not know, so nothing is uploaded or deleted. */
    const char *writer_state;
    int64_t other_writer_ms; /* when the other writer was first seen to write; -1: none, or not known */
    int64_t history_ms;      /* for how long earlier states stay restorable; 0 below feature level 8 */
    int64_t oldest_ms;       /* the time of the oldest snapshot; -1: not known */
    bool is_unchecked;       /* the bucket did not respond in time to the controller's check of the newest snapshot */
    bool is_unverified;      /* a leader has found objects missing, and the others have yet to look */
};

/** What the controller has uploaded. Needs Describe on the cluster. */
STELE_EXPORT struct stele_result stele_backup_describe(struct stele_client *client,
                                                       struct stele_backup_description **out_backup);
STELE_EXPORT void stele_backup_description_free(struct stele_backup_description *backup);

enum stele_backup_change {
    STELE_ALTER_BACKUP_UPLOAD = 0,            /* the leaders upload what waits, and snapshots follow for 10 seconds */
    STELE_ALTER_BACKUP_CHECK = 1,             /* the same, and they look for missing objects; also without a backup */
    STELE_ALTER_BACKUP_OTHER_WRITER_GONE = 2, /* ends "contested" or "stopped"; the other's objects go in time */
    STELE_ALTER_BACKUP_NEW_IDENTITY = 3,      /* continues under a new bucket_id, and leaves the old objects alone */
};

/** Returns when the work has begun; stele_backup_describe shows its progress. A snapshot_offset above
 * *out_metadata_offset, which may be NULL, has all metadata from before the call. The last two changes are not sent
 * again after a lost response. Needs Alter on the cluster, and feature level 8. */
STELE_EXPORT struct stele_result stele_backup_alter(struct stele_client *client, enum stele_backup_change change,
                                                    int64_t *out_metadata_offset);

#ifdef __cplusplus
}
#endif

#endif
