/* Gets a follower's log start offset into the checkpoint, so that it may be reported to the leader. */
#ifndef STELE_NODE_PARTITION_START_SYNC_H
#define STELE_NODE_PARTITION_START_SYNC_H

#include "node/core/context.h"
#include "storage/log/log.h"

/** All zero at first. */
struct stele_start_sync {
    int64_t synced_offset, pending_offset;
    int64_t retry_ms; /* monotonic; after a failed checkpoint, none is requested before */
    bool is_pending;
    int dir; /* the index of the log directory */
    enum stele_err err;
    struct stele_shard *shard;
    void (*done)(struct stele_start_sync *sync);
    struct stele_task task;
    struct stele_checkpoint_wait wait;
};

/** How many offsets below the log's start a power loss could bring back. */
int64_t stele_start_sync_lag(const struct stele_start_sync *sync, const struct stele_log *log);
/** Requests a checkpoint if the start needs one. Call it also after the start has fallen. True: `done` will run on
 * `shard`, and `sync` must live until then. If `err` is not OK by then, call this again at `retry_ms`. */
bool stele_start_sync_begin(struct stele_start_sync *sync, struct stele_shard *shard, const struct stele_log *log,
                            int dir, void (*done)(struct stele_start_sync *sync));

#endif
