#include "node/tier/tier_read.h"

#include "base/check.h"
#include "base/guard.h"
#include "storage/segment/batch_order.h"

#include <string.h>

enum {
    FIRST_CHUNK_BYTES = 1 << 20,
    CHUNK_BYTES_MAX = 4 << 20,
    FIRST_WINDOW_BYTES = 2 << 20,
    WINDOW_GROWTH = 4,
    CHUNKS_PER_WINDOW = 8,
    STEPS_AHEAD_MAX = 24, /* chunks and small pieces */
};

enum stele_tier_outcome stele_tier_locate(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                          struct stele_piece_target *target, int64_t window_bytes,
                                          struct stele_piece_entry *out_entry)
{
    struct stele_piece_ref ref = chain->head;
    target->offset = stele_max_i64(target->offset, chain->start_offset);
    while (target->offset < stele_min_i64(chain->end_offset, chain->head.end_offset)) {
        struct stele_cached_piece *piece = NULL;
        const enum stele_tier_outcome outcome =
            stele_tier_cache_piece(cache, &chain->owner, &ref, window_bytes, &piece);
        if (outcome != STELE_TIER_READY)
            return outcome;
        const enum stele_piece_step step = stele_piece_find(stele_cached_piece_footer(piece), target, out_entry);
        if (step == STELE_PIECE_FOUND)
            return target->offset < chain->end_offset ? STELE_TIER_READY : STELE_TIER_NONE;
        ref = step == STELE_PIECE_DEEPER ? out_entry->ref : chain->head;
    }
    return STELE_TIER_NONE;
}

/* The chunk that serves an offset. */
struct place {
    struct stele_piece_entry entry;   /* only its ref is valid */
    struct stele_cached_piece *piece; /* NULL: its footer is not ready */
    struct stele_tier_chunk *chunk;   /* NULL: none was started, or the piece has no batch */
    int64_t end_offset;               /* of the chunk, or else of the piece; 0: the piece is not known yet */
    int64_t bytes;
};

static enum stele_tier_outcome find_place(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                          int64_t offset, int64_t chunk_bytes, int64_t window_bytes, struct place *out)
{
    struct stele_piece_target target = {.offset = offset};
    struct stele_cached_piece *piece = NULL;
    struct stele_tier_chunk *chunk = NULL;
    *out = (struct place){.piece = NULL};
    enum stele_tier_outcome outcome = stele_tier_locate(cache, chain, &target, window_bytes, &out->entry);
    /* The footers on the way may have been evicted, and wait for room that only reading this piece can free. */
    if (outcome == STELE_TIER_WAITING && window_bytes == 0 && STELE_GUARD(1340) &&
        stele_tier_cache_recall(cache, &chain->owner, &chain->head, target.offset, &out->entry.ref))
        outcome = STELE_TIER_READY;
    if (outcome != STELE_TIER_READY)
        return outcome;
    out->end_offset = out->entry.ref.end_offset;
    out->bytes = out->entry.ref.data_bytes;
    if (out->bytes == 0)
        return STELE_TIER_READY;
    outcome = stele_tier_cache_piece(cache, &chain->owner, &out->entry.ref, window_bytes, &piece);
    stele_tier_cache_remember(cache, &chain->owner, &chain->head, &out->entry.ref);
    if (outcome != STELE_TIER_READY)
        return outcome;
    const struct stele_piece_footer *footer = stele_cached_piece_footer(piece);
    outcome =
        stele_tier_cache_chunk(cache, piece, stele_piece_block_at(footer, offset), chunk_bytes, window_bytes, &chunk);
    if (outcome != STELE_TIER_READY && outcome != STELE_TIER_WAITING)
        return outcome;
    const struct stele_piece_block *last = &footer->blocks[chunk->end_block - 1];
    STELE_ASSERT(outcome == STELE_TIER_WAITING || chunk->buf != NULL);
    out->piece = piece;
    out->chunk = chunk;
    out->end_offset = stele_piece_block_end(footer, chunk->end_block - 1);
    out->bytes = last->pos + last->bytes - footer->blocks[chunk->first_block].pos;
    return outcome;
}

/* The window grows each time that a reader reaches what was read ahead for it. */
static void read_ahead(struct stele_tier_cache *cache, const struct stele_tier_chain *chain, int64_t offset,
                       int64_t window_bytes)
{
    const int64_t window_max = stele_tier_cache_window_max(cache);
    int64_t left = stele_min_i64(window_bytes, window_max);
    const int64_t next_window = stele_min_i64(left * WINDOW_GROWTH, window_max);
    const int64_t chunk_bytes = stele_min_i64(next_window / CHUNKS_PER_WINDOW, CHUNK_BYTES_MAX);
    for (int step = 0; step < STEPS_AHEAD_MAX && left > 0; step++) {
        struct place place;
        const enum stele_tier_outcome outcome = find_place(cache, chain, offset, chunk_bytes, next_window, &place);
        if ((outcome != STELE_TIER_READY && outcome != STELE_TIER_WAITING) || place.end_offset == 0)
            return;
        offset = place.end_offset;
        left -= place.bytes;
    }
}

static bool is_hidden(const struct stele_tier_read *read, const struct stele_batch_header *header)
{
    return header->record_count == 0 || (read->hides_resets && stele_batch_is_reset(header));
}

/* Chooses the batches of a ready chunk, and returns the offset after them. `out->bytes` is 0 if it has none. */
static int64_t choose_batches(const struct place *place, const struct stele_tier_read *read, int64_t end_offset,
                              struct stele_tier_records *out)
{
    const struct stele_piece_footer *footer = stele_cached_piece_footer(place->piece);
    const struct stele_buf *buf = place->chunk->buf;
    const size_t block = stele_piece_block_at(footer, read->offset);
    STELE_ASSERT(place->chunk->first_block <= block && block < place->chunk->end_block);
    const int64_t block_pos = footer->blocks[block].pos;
    struct stele_batch_header header;
    int64_t next_offset = 0;
    *out = (struct stele_tier_records){.buf = NULL};
    for (size_t pos = (size_t)(block_pos - footer->blocks[place->chunk->first_block].pos);
         stele_batch_header_read(buf->bytes + pos, buf->count - pos, &header) == STELE_OK &&
         header.base_offset < end_offset;) {
        const size_t bytes = (size_t)header.length + STELE_BATCH_PREFIX_BYTES;
        const bool is_wanted = stele_batch_last_offset(&header) >= read->offset && !is_hidden(read, &header);
        if (out->bytes > 0 && (!is_wanted || out->bytes + bytes > read->max_bytes))
            return next_offset;
        if (is_wanted && out->bytes == 0)
            *out = (struct stele_tier_records){
                .pos = pos, .first_bytes = (int32_t)bytes, .base_offset = header.base_offset};
        out->bytes += is_wanted ? bytes : 0;
        next_offset = stele_batch_last_offset(&header) + 1;
        pos += bytes;
    }
    return stele_max_i64(next_offset, end_offset);
}

static bool list_aborted(struct stele_mem *mem, const struct stele_piece_footer *footer, int64_t offset,
                         int64_t end_offset, struct stele_tier_records *out)
{
    const size_t first = (size_t)stele_aborted_txn_find(footer->aborted, (int)footer->aborted_count, offset);
    size_t count = 0;
    for (size_t i = first; i < footer->aborted_count; i++)
        count += footer->aborted[i].first_offset < end_offset;
    if (count == 0 || !STELE_GUARD(1034))
        return true;
    out->aborted = stele_mem_array(mem, STELE_MEM_LOG, count, sizeof(*out->aborted));
    for (size_t i = first; out->aborted != NULL && out->aborted_count < count; i++) {
        if (footer->aborted[i].first_offset < end_offset)
            out->aborted[out->aborted_count++] = footer->aborted[i];
    }
    return out->aborted != NULL;
}

static bool has_room(const struct stele_mem *mem, enum stele_budget_kind kind, size_t bytes, int free_percent)
{
    return stele_budget_has_room(mem, kind, (int64_t)bytes + stele_budget_limit(mem, kind) / 100 * free_percent);
}

/* A response that its client does not read keeps its buffer. When memory is short it gets a copy, which counts as a
 * request, so that stalled consumers do not hold the whole budget. */
static void give_buffer(struct stele_mem *mem, struct stele_buf *chunk, struct stele_tier_records *out)
{
    STELE_ASSERT(out->pos + out->bytes <= chunk->count);
    STELE_ASSERT(out->bytes >= (size_t)out->first_bytes);
    if (!has_room(mem, STELE_BUDGET_REMOTE, 0, 33) && has_room(mem, STELE_BUDGET_REQUESTS, out->bytes, 50) &&
        STELE_GUARD(1041))
        out->buf = stele_buf_new(mem, STELE_MEM_REQUEST, out->bytes);
    if (out->buf == NULL) {
        out->buf = stele_buf_ref(chunk);
        return;
    }
    memcpy(out->buf->bytes, chunk->bytes + out->pos, out->bytes);
    out->buf->count = out->bytes;
    out->pos = 0;
}

/* NONE: the chunk has nothing for this read. */
static enum stele_tier_outcome take_records(struct stele_tier_cache *cache, struct stele_mem *mem,
                                            const struct stele_tier_chain *chain, const struct stele_tier_read *read,
                                            const struct place *place, struct stele_tier_records *out)
{
    const int64_t end_offset = stele_min_i64(place->end_offset, chain->end_offset);
    const int64_t next_offset = choose_batches(place, read, end_offset, out);
    const int64_t window_bytes = stele_max_i64(place->chunk->window_bytes, FIRST_WINDOW_BYTES);
    if (out->bytes > 0 && read->wants_aborted &&
        !list_aborted(mem, stele_cached_piece_footer(place->piece), read->offset, next_offset, out))
        return STELE_TIER_FAILED;
    if (out->bytes > 0)
        give_buffer(mem, place->chunk->buf, out);
    if (next_offset >= end_offset)
        stele_tier_cache_spend(cache, place->chunk);
    read_ahead(cache, chain, place->end_offset, window_bytes);
    return out->bytes > 0 ? STELE_TIER_READY : STELE_TIER_NONE;
}

enum stele_tier_outcome stele_tier_read(struct stele_tier_cache *cache, struct stele_mem *mem,
                                        const struct stele_tier_chain *chain, const struct stele_tier_read *read,
                                        struct stele_tier_records *out)
{
    for (struct stele_tier_read at = *read;;) {
        struct place place;
        enum stele_tier_outcome outcome = find_place(cache, chain, at.offset, FIRST_CHUNK_BYTES, 0, &place);
        if (outcome == STELE_TIER_WAITING && place.chunk != NULL)
            read_ahead(cache, chain, place.end_offset, place.chunk->window_bytes);
        if (outcome != STELE_TIER_READY)
            return outcome;
        outcome = place.chunk != NULL ? take_records(cache, mem, chain, &at, &place, out) : STELE_TIER_NONE;
        if (outcome != STELE_TIER_NONE || !STELE_GUARD(1035))
            return outcome;
        STELE_ASSERT(place.end_offset > at.offset);
        at.offset = place.end_offset;
    }
}

/* Of a place whose piece is known. */
static int64_t begin_of(const struct place *place)
{
    STELE_ASSERT(place->end_offset > 0);
    return place->chunk == NULL ? place->entry.ref.base_offset
                                : stele_cached_piece_footer(place->piece)->blocks[place->chunk->first_block].offset;
}

enum stele_tier_outcome stele_tier_walk_back(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                             int64_t floor, int64_t below,
                                             void (*see)(void *arg, const struct stele_batch_header *header), void *arg,
                                             int64_t *out_from)
{
    struct place place;
    struct stele_batch_header header;
    const enum stele_tier_outcome outcome = find_place(cache, chain, below - 1, 0, 0, &place);
    if (outcome == STELE_TIER_READY) {
        const struct stele_buf *buf = place.chunk != NULL ? place.chunk->buf : NULL;
        *out_from = stele_min_i64(begin_of(&place), below - 1);
        for (size_t pos = 0;
             buf != NULL && stele_batch_header_read(buf->bytes + pos, buf->count - pos, &header) == STELE_OK &&
             header.base_offset < below;
             pos += (size_t)header.length + STELE_BATCH_PREFIX_BYTES)
            see(arg, &header);
        if (buf != NULL)
            stele_tier_cache_spend(cache, place.chunk);
    }
    for (int step = 0; outcome == STELE_TIER_WAITING && step < STEPS_AHEAD_MAX && place.end_offset > 0; step++) {
        const int64_t offset = begin_of(&place) - 1;
        if (offset < floor || find_place(cache, chain, offset, 0, FIRST_WINDOW_BYTES, &place) == STELE_TIER_NONE)
            break;
    }
    return outcome;
}
