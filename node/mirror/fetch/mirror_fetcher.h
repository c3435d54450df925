/* Copies the records of the mirrored partitions that a data shard leads. It keeps one incremental fetch session
 * (KIP-227) with each broker of each source, so a partition costs time only when it has records or an error. Batches go
 * from the response's buffer into the log. Everything here runs on that shard. */
#ifndef STELE_NODE_MIRROR_MIRROR_FETCHER_H
#define STELE_NODE_MIRROR_MIRROR_FETCHER_H

#include "node/core/shard.h"
#include "proto/api.h"

/** Adds the shard's service, which ends every fetch when the shard stops. The first data shard comes first.
 * Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_fetchers_new(struct stele_shard *shard);
/** Before stele_sources_free. Also for a shard that has none. */
void stele_mirror_fetchers_free(struct stele_shard *shard);

/** Calls `each` for every partition of mirror `name` ("": of all) that this shard leads and that is not in MIRROR_NONE.
 * Its texts are borrowed for the call. Messages and open transactions are put into `arena`, and left out if that is
 * NULL. `behind_ms` is `lag_ms`, or the age of the leadership if that is not known. False: no memory. */
bool stele_mirror_fetchers_visit(struct stele_shard *shard, const char *name, struct stele_arena *arena,
                                 void (*each)(void *arg, const struct stele_mirror_partition *partition,
                                              int64_t behind_ms),
                                 void *arg);

#endif
