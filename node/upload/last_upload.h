/* Before a backed-up node stops, it has the cluster upload what waits, and goes on serving until a snapshot has the
 * records of its replicas. It also waits for those that it follows, so that nodes which stop together keep their quorum
 * until all are done. remote.backup.shutdown.max.wait.ms bounds the wait. It runs on the control shard. */
#ifndef STELE_NODE_UPLOAD_LAST_UPLOAD_H
#define STELE_NODE_UPLOAD_LAST_UPLOAD_H

#include "node/call/routed_call.h"
#include "node/core/visit.h"
#include "node/quorum/metadata_log.h"

/** The fields are private. */
struct stele_last_upload {
    const struct stele_metadata_log *mlog;
    void (*done)(struct stele_last_upload *upload);
    struct stele_visit visit;
    struct stele_timer timer, deadline;
    struct stele_routed_calls calls;
    bool is_first, has_ended;
    int64_t unsaved_count;
    int64_t requested_offset; /* of the controller's response; 0: none yet */
};

void stele_last_upload_init(struct stele_last_upload *upload, struct stele_metadata_log *mlog,
                            void (*done)(struct stele_last_upload *upload));
/** Once. Calls `done` once, inside this call if there is nothing to wait for. */
void stele_last_upload_begin(struct stele_last_upload *upload);
/** On a data shard that takes no more records: warns of those that the backup lacks. */
void stele_last_upload_report(struct stele_shard *shard);
/** When the node is freed. */
void stele_last_upload_deinit(struct stele_last_upload *upload);

#endif
