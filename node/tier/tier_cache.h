/* A data shard's reads of the bucket, and its cache of what they have loaded: footers of pieces, and chunks, which are
 * runs of their blocks. Only verified bytes enter it. A reader never waits in it: it asks, and asks again when
 * `changed` names its partition.
 *
 *  1. A read that lacks something takes a slot from a first-in, first-out queue. A tiny budget means one slot.
 *  2. The slot loads and holds the read's chunk and the footers that lead to it, until the reader has come back for
 *     them. So readers slow each other down, but do not discard each other's work.
 *  3. What no slot holds is an LRU cache. Read-ahead goes there, below two thirds of the budget and while no read is
 *     in the queue.
 *  4. The budget `remote` bounds the caches of all shards, with the chunks that connections are still sending. A
 *     shard's oldest read waits only while those chunks alone exceed it, so no block or footer is too large.
 *  5. No load starts that would leave less than an eighth of memory.limit for other requests. */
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
struct stele_tier_item;

/** The offsets that may be read from a chain of pieces. */
struct stele_tier_chain {
    struct stele_piece_owner owner;
    struct stele_piece_ref head;
    int64_t start_offset, end_offset;
};

/** Readers share a slot if they have the same purpose and target. */
enum stele_tier_purpose {
    STELE_TIER_FOR_HEAD, /* only its footer. Every slot holds its head, so a reader may need it before each request. */
    STELE_TIER_FOR_BLOCK,
    STELE_TIER_FOR_RECORDS,
    STELE_TIER_FOR_RECORDS_BUT_RESETS
};

/** The first block of a chain that meets `target`. */
struct stele_tier_want {
    enum stele_tier_purpose purpose;
    struct stele_piece_target target;
    /* How far a reader has raised the target's offset past chunks without records. When it asks again from its own
     * offset, the cache resumes where it had to wait. */
    int64_t passed_offsets;
    int64_t bytes;        /* about the size of a new chunk, if there is room for more than that block */
    int64_t window_bytes; /* not 0: a read-ahead, and how far to read ahead once the reader gets there */
};

/** As much as is known. It is valid until the shard's loop runs again, or until the next call but a read-ahead. */
struct stele_tier_place {
    int64_t offset;                          /* the target's, raised past what was ruled out */
    struct stele_piece_entry entry;          /* of the piece; zeroed: not known */
    const struct stele_piece_footer *footer; /* NULL: not loaded, or the piece has no batch */
    int64_t upload_ms;                       /* Unix time of the footer. All its batches were committed by then. */
    struct stele_tier_item *chunk;           /* NULL: not started, or no block meets the target */
    size_t first_block, block, end_block;    /* of the chunk; `block` meets the target */
    size_t pos;                              /* of that block in the chunk */
    int64_t bytes;                           /* of the chunk */
    int64_t window_bytes;                    /* how far to read ahead of the chunk; 0: it was not read ahead itself */
    struct stele_buf *buf;                   /* its bytes; NULL: not loaded */
};

/** That partition's readers should ask again. `call` is a GET that has ended, with the cause if it failed, or NULL. It
 * must not call into the cache. */
typedef void stele_tier_changed(struct stele_shard *shard, const struct stele_piece_owner *owner,
                                const struct stele_bucket_call *call);

/** The shard's cache, which the first call creates. NULL: no bucket, no memory, or the shard stops. */
struct stele_tier_cache *stele_tier_cache_of(struct stele_shard *shard, stele_tier_changed *changed);

/** The most that one reader should read ahead, in bytes. */
int64_t stele_tier_cache_window_max(const struct stele_tier_cache *cache);

/** NONE: no piece below the chain's end meets the target. */
enum stele_tier_outcome stele_tier_cache_get(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                             const struct stele_tier_want *want, struct stele_tier_place *out);

/** A reader has reached the end of this chunk, so it is the first to be evicted. It is invalid after the call. */
void stele_tier_cache_spend(struct stele_tier_cache *cache, struct stele_tier_item *chunk);

#endif
