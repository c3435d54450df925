/* Notices that a shard did not run: its process was frozen, or a write to a disk blocked. Its partitions may have got
 * other leaders meanwhile, and the messages that waited for it prove nothing. */
#ifndef STELE_NODE_PARTITION_PAUSE_WATCH_H
#define STELE_NODE_PARTITION_PAUSE_WATCH_H

#include "node/core/shard.h"

/** For a data shard, before any shard runs. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_pause_watch_new(struct stele_shard *shard);
/** Does nothing if the shard has none. */
void stele_pause_watch_free(struct stele_shard *shard);
/** Call when `shard->nodes` has changed. The watch runs while there are other nodes, and keeps `shard->view` at most
 * half a second old. */
void stele_pause_watch_update(struct stele_shard *shard);
/** Whether a pause ended so recently that the link monitor may not have found this node isolated or deposed yet. */
bool stele_pause_watch_is_recent(struct stele_shard *shard, int64_t now_ms);

#endif
