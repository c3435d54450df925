/* Has a topic's newest records and the groups' commits backed up before its deletion, so that it can be undone.
 *
 * The active controller reads the leaders' log ends, requests an upload, and waits until a snapshot reaches those ends.
 * Producers may go on, so it then reads the ends again to count what is left. No failure prevents the deletion.
 * Everything runs on the control shard. */
#ifndef STELE_NODE_BACKUP_DELETION_UPLOAD_H
#define STELE_NODE_BACKUP_DELETION_UPLOAD_H

#include "node/backup/snapshot_uploader.h"
#include "node/call/routed_call.h"

enum { STELE_DELETION_TIMEOUT_MS = 15000 }; /* limits the wait for an upload if the request has no timeout */

struct stele_deletion_upload {
    /* Results. */
    struct stele_uuid topic_id; /* zero: there was nothing to wait for */
    bool is_in_backup;
    int64_t unsaved_offsets; /* -1: not known */
    char reason[360];        /* why the backup may lack records or commits; empty if it lacks none */

    /* Private. */
    const struct stele_snapshot_uploader *uploader;
    void (*done)(struct stele_deletion_upload *upload);
    struct stele_deleted_log *logs; /* the topic's partitions, and then those of __consumer_offsets */
    int32_t log_count, partition_count;
    struct stele_routed_calls calls;
    struct stele_timer timer;
    int64_t until_ms, call_timeout_ms;
    int64_t repeat_ms; /* when to request the upload again; 0: it was not requested */
};

/** `upload` is zeroed, and `came_ms` is the monotonic time of the request's arrival. `done` is called once, perhaps
 * inside this call, within half of the request's timeout and 12.5 s. */
void stele_deletion_upload_begin(struct stele_deletion_upload *upload, const struct stele_snapshot_uploader *uploader,
                                 const struct stele_delete_topic_request *request, int64_t came_ms,
                                 void (*done)(struct stele_deletion_upload *upload));
/** After the deletion: logs what the backup lacks, if anything. */
void stele_deletion_upload_report(const struct stele_deletion_upload *upload, const char *topic);
/** When the node is freed. It does nothing before `begin` or after `done`, and may then be called on any shard. */
void stele_deletion_upload_drop(struct stele_deletion_upload *upload);

#endif
