/* Collects what the leaders of mirrored partitions know: from this node's data shards, or from all nodes by
 * MirrorProgress requests. It may be used on any shard, and `done` runs on that shard. */
#ifndef STELE_NODE_MIRROR_MIRROR_PROGRESS_H
#define STELE_NODE_MIRROR_MIRROR_PROGRESS_H

#include "node/core/context.h"
#include "proto/api.h"

struct stele_mirror_progress;

enum stele_progress_scope {
    STELE_PROGRESS_NODE,   /* the partitions that this node leads */
    STELE_PROGRESS_CLUSTER /* and those of every node that is not fenced; it takes at most about 2 s */
};

/** Starts to collect the partitions of mirror `name` ("": of all) that are not in MIRROR_NONE. `done` is called once,
 * never from inside this call, unless the collection is freed before. NULL: no memory. */
STELE_MUST_CHECK struct stele_mirror_progress *stele_mirror_progress_start(struct stele_shard *shard, const char *name,
                                                                           enum stele_progress_scope scope,
                                                                           void (*done)(void *arg), void *arg);
/** From `done` on: the partitions, sorted by topic and number, valid until the collection is freed. A partition is
 * missing if it has no leader or its leader did not respond. Of two leaders, the one with the higher epoch counts.
 * Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_progress_result(const struct stele_mirror_progress *progress,
                                                             struct stele_mirror_partition **out_partitions,
                                                             size_t *out_count);
/** From `done` on: one of those partitions, or NULL. */
const struct stele_mirror_partition *stele_mirror_progress_find(const struct stele_mirror_progress *progress,
                                                                const char *topic, int32_t partition);
/** At any time, also from `done` and while the node is freed; with STELE_PROGRESS_NODE only then. NULL is fine. */
void stele_mirror_progress_free(struct stele_mirror_progress *progress);

#endif
