/* The object CLUSTER_ID/bucket-ID tells the cluster's bucket from any other that a node may have been given: an empty
 * mount point, or another prefix. Only its existence counts, so an operator can create it.
 *
 * Invariants
 *  1. A controller writes it only until the first BackupRecord is committed (node/backup/bucket_round.h).
 *     That record has its id. Each controller chooses another, so one that is deposed before the commit marks nothing.
 *  2. A piece is committed, a snapshot uploaded, a sweep finished and a footer given up only after a read of it. */
#ifndef STELE_NODE_CORE_BUCKET_MARKER_H
#define STELE_NODE_CORE_BUCKET_MARKER_H

#include "base/bucket.h"
#include "node/core/context.h"

/** The snapshot_offset of the BackupRecord that follows the marker's upload, and names no snapshot. */
enum { STELE_MARKER_ONLY_OFFSET = 1 };

/** The GET that looks for the marker, without `done`. `byte` must last as long as the call. */
struct stele_bucket_call stele_bucket_marker_read(const struct stele_node_context *node, int64_t id, uint8_t *byte);
/** The PUT that creates it, without `done`. */
struct stele_bucket_call stele_bucket_marker_write(const struct stele_node_context *node, int64_t id);
/** After that GET: turns NO_OBJECT into NO_BUCKET, with the way out. */
void stele_bucket_marker_explain(const struct stele_node_context *node, struct stele_bucket_call *call);

#endif
