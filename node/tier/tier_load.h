/* One ranged GET of a piece, and a job that verifies what it returns. */
#ifndef STELE_NODE_TIER_TIER_LOAD_H
#define STELE_NODE_TIER_TIER_LOAD_H

#include "base/bucket.h"
#include "node/core/shard.h"
#include "storage/piece/piece.h"

struct stele_tier_load {
    struct stele_piece_owner owner;
    struct stele_piece_ref ref;
    const struct stele_piece_footer *blocks_of; /* borrowed until `done`; NULL: load the footer */
    size_t first_block;
    int64_t bytes;
    void (*done)(struct stele_tier_load *load);
    void *arg;

    /* Results. The owner may take `buf` or `footer` and set it to NULL. */
    struct stele_bucket_call call; /* its cause is CORRUPT if the verification failed */
    struct stele_buf *buf;
    struct stele_piece_footer *footer;

    /* Private. */
    struct stele_shard *shard;
    struct stele_job job;
    bool is_verifying, has_ended;
};

/** Starts a copy of `wanted`, whose first fields are set, and takes over `buf`, which has room for its bytes. `done`
 * comes from a later turn. NULL: no memory, or `buf` is NULL. */
STELE_MUST_CHECK struct stele_tier_load *
stele_tier_load_start(struct stele_shard *shard, const struct stele_tier_load *wanted, struct stele_buf *buf);
/** Makes `done` come soon. */
void stele_tier_load_cancel(struct stele_tier_load *load);
/** In or after `done`, or when the node is freed. NULL is fine. */
void stele_tier_load_free(struct stele_tier_load *load);

#endif
