/* What a data shard has read from the bucket: footers of pieces, and chunks, which are runs of their blocks. Only
 * verified bytes enter it. A reader never waits in it: it asks, and asks again when `changed` names its partition.
 *
 * The budget `remote` bounds the caches of all shards, with the chunks that connections are still sending.
 *  1. Read-ahead starts only below two thirds of the budget, and only while no reader's load waits.
 *  2. A reader's load that finds no room waits in a queue. It evicts only what has been read or is stale, so many
 *     readers slow each other down but do not discard each other's work. When nothing is loading, it also evicts idle
 *     chunks that no reader waits for. So does every shard while the budget is exceeded.
 *  3. A shard that holds little may exceed the budget, so that other shards cannot starve it. So may the footer of
 *     a head that leads to cached chunks, when nothing else is loading. All shards together stay below one and a half
 *     times the budget, unless it is too small for one block and its footers.
 *  4. No load starts that would leave less than an eighth of memory.limit for other requests.
 *
 * A piece or chunk is valid until the shard's loop runs again, or until the next call that is not a read-ahead. */
#ifndef STELE_NODE_TIER_TIER_CACHE_H
#define STELE_NODE_TIER_TIER_CACHE_H

#include "base/bucket.h"
#include "node/core/shard.h"
#include "storage/piece/piece.h"

enum stele_tier_outcome {
    STELE_TIER_READY,
    STELE_TIER_WAITING, /* `changed` follows */
    STELE_TIER_FAILED,  /* a later request tries again */
    STELE_TIER_NONE     /* there is no such thing, or no room to read it ahead */
};

struct stele_tier_cache;
struct stele_cached_piece;

struct stele_tier_chunk {
    size_t first_block, end_block;
    struct stele_buf *buf; /* the bytes of those blocks; NULL unless it is ready */
    int64_t window_bytes;  /* how far to read ahead of it; 0: it was not read ahead itself */
};

/** A load for that partition has ended. `call` is its GET, with the cause if it failed; NULL if it was given up. It
 * must not call into the cache. */
typedef void stele_tier_changed(struct stele_shard *shard, const struct stele_piece_owner *owner,
                                const struct stele_bucket_call *call);

/** The shard's cache, which the first call creates. NULL: no bucket, no memory, or the shard stops. */
struct stele_tier_cache *stele_tier_cache_of(struct stele_shard *shard, stele_tier_changed *changed);

/** The most that one reader should read ahead, in bytes. */
int64_t stele_tier_cache_window_max(const struct stele_tier_cache *cache);

/* In the next two, `window_bytes` is 0 for what a reader needs now. Otherwise it is a read-ahead, and the value is how
 * far to read ahead once the reader gets there. */

/** `*out_piece` is set with READY. */
enum stele_tier_outcome stele_tier_cache_piece(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                                               const struct stele_piece_ref *ref, int64_t window_bytes,
                                               struct stele_cached_piece **out_piece);
/** The chunk with `block`. A new one begins there, and has at least that block and about `bytes`. `*out_chunk` is set
 * with READY and WAITING. */
enum stele_tier_outcome stele_tier_cache_chunk(struct stele_tier_cache *cache, struct stele_cached_piece *piece,
                                               size_t block, int64_t bytes, int64_t window_bytes,
                                               struct stele_tier_chunk **out_chunk);
const struct stele_piece_footer *stele_cached_piece_footer(const struct stele_cached_piece *piece);
/** Of a piece that is READY: the Unix time at which its footer was written. All its batches were committed by then. */
int64_t stele_cached_piece_upload_ms(const struct stele_cached_piece *piece);

/** Notes that a search from `head` led to `ref`, for as long as that piece is in the cache. */
void stele_tier_cache_remember(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                               const struct stele_piece_ref *head, const struct stele_piece_ref *ref);
/** Finds the piece with `offset` among those that were noted for `head` and whose footer is ready. */
bool stele_tier_cache_recall(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                             const struct stele_piece_ref *head, int64_t offset, struct stele_piece_ref *out_ref);

/** A reader has reached the end of this chunk, so it is the first to be evicted. It is invalid after the call. */
void stele_tier_cache_spend(struct stele_tier_cache *cache, struct stele_tier_chunk *chunk);

#endif
