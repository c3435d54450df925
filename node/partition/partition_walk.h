/* Visits the partitions of a data shard in slices, so that the shard serves requests in between. A slice ends after
 * STELE_WALK_SLICE partitions or about a millisecond, and the next one runs in the next turn of the loop. The struct is
 * in node/core/shard.h. Call these functions on the shard.
 *
 * Invariants
 *  1. A partition that is on the shard from a walk's beginning to its end is visited exactly once. One that is added
 *     meanwhile may be visited, and one that is removed is not visited afterwards.
 *  2. A walk continues while the shard stops, unless its owner cancels it. Freeing the node cancels every walk. */
#ifndef STELE_NODE_PARTITION_PARTITION_WALK_H
#define STELE_NODE_PARTITION_PARTITION_WALK_H

#include "node/core/shard.h"

enum { STELE_WALK_SLICE = 64 };

/** Runs the first slice, and so perhaps `done`, inside this call. Does nothing if the walk is under way. */
void stele_partition_walk_begin(struct stele_partition_walk *walk, struct stele_shard *shard);
/** `done` is not called. A walk that is not under way, or is zeroed, is fine. It may be called from `each`. */
void stele_partition_walk_cancel(struct stele_partition_walk *walk);

/** Before a partition leaves its shard's table. */
void stele_partition_walks_skip(const struct stele_partition *partition);
void stele_partition_walks_cancel(struct stele_shard *shard);

#endif
