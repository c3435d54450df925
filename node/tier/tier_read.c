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

/* These two are of the chunk, or else of the piece. */
static int64_t begin_of(const struct stele_tier_place *place)
{
    return place->chunk != NULL ? place->footer->blocks[place->first_block].offset : place->entry.ref.base_offset;
}

static int64_t end_of(const struct stele_tier_place *place)
{
    return place->chunk != NULL ? stele_piece_block_end(place->footer, place->end_block - 1)
                                : place->entry.ref.end_offset;
}

/* False: no read-ahead can pass this place yet. */
static bool get_ahead(struct stele_tier_cache *cache, const struct stele_tier_chain *chain, int64_t offset,
                      int64_t bytes, int64_t window_bytes, struct stele_tier_place *out)
{
    const struct stele_tier_want want = {
        .purpose = STELE_TIER_FOR_BLOCK, .target.offset = offset, .bytes = bytes, .window_bytes = window_bytes};
    const enum stele_tier_outcome outcome = stele_tier_cache_get(cache, chain, &want, out);
    return (outcome == STELE_TIER_READY || outcome == STELE_TIER_WAITING) && end_of(out) > 0;
}

/* The window grows each time that a reader reaches what was read ahead for it. */
static void read_ahead(struct stele_tier_cache *cache, const struct stele_tier_chain *chain, int64_t offset,
                       int64_t window_bytes)
{
    const int64_t window_max = stele_tier_cache_window_max(cache);
    int64_t left = stele_min_i64(window_bytes, window_max);
    const int64_t next_window = stele_min_i64(left * WINDOW_GROWTH, window_max);
    const int64_t chunk_bytes = stele_min_i64(next_window / CHUNKS_PER_WINDOW, CHUNK_BYTES_MAX);
    struct stele_tier_place place;
    for (int step = 0;
         step < STEPS_AHEAD_MAX && left > 0 && get_ahead(cache, chain, offset, chunk_bytes, next_window, &place);
         step++) {
        offset = end_of(&place);
        left -= place.chunk != NULL ? place.bytes : place.entry.ref.data_bytes;
    }
}

static bool is_hidden(const struct stele_tier_read *read, const struct stele_batch_header *header)
{
    return header->record_count == 0 || (read->hides_resets && stele_batch_is_reset(header));
}

/* Chooses the batches of a ready chunk, and returns the offset after them. `out->bytes` is 0 if it has none. */
static int64_t choose_batches(const struct stele_tier_place *place, const struct stele_tier_read *read,
                              int64_t end_offset, struct stele_tier_records *out)
{
    const struct stele_buf *buf = place->buf;
    struct stele_batch_header header;
    int64_t next_offset = 0;
    *out = (struct stele_tier_records){.buf = NULL};
    for (size_t pos = place->pos; stele_batch_header_read(buf->bytes + pos, buf->count - pos, &header) == STELE_OK &&
                                  header.base_offset < end_offset;) {
        const size_t bytes = (size_t)header.length + STELE_BATCH_PREFIX_BYTES;
        const bool is_wanted = stele_batch_last_offset(&header) >= place->offset && !is_hidden(read, &header);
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
                                            const struct stele_tier_place *place, struct stele_tier_records *out)
{
    const int64_t chunk_end_offset = end_of(place), end_offset = stele_min_i64(chunk_end_offset, chain->end_offset);
    const int64_t next_offset = choose_batches(place, read, end_offset, out);
    if (out->bytes > 0 && read->wants_aborted && !list_aborted(mem, place->footer, place->offset, next_offset, out))
        return STELE_TIER_FAILED;
    if (out->bytes > 0)
        give_buffer(mem, place->buf, out);
    if (next_offset >= end_offset)
        stele_tier_cache_spend(cache, place->chunk);
    read_ahead(cache, chain, chunk_end_offset, stele_max_i64(place->window_bytes, FIRST_WINDOW_BYTES));
    return out->bytes > 0 ? STELE_TIER_READY : STELE_TIER_NONE;
}

enum stele_tier_outcome stele_tier_read(struct stele_tier_cache *cache, struct stele_mem *mem,
                                        const struct stele_tier_chain *chain, const struct stele_tier_read *read,
                                        struct stele_tier_records *out)
{
    struct stele_tier_want want = {.purpose =
                                       read->hides_resets ? STELE_TIER_FOR_RECORDS_BUT_RESETS : STELE_TIER_FOR_RECORDS,
                                   .target.offset = read->offset,
                                   .bytes = FIRST_CHUNK_BYTES};
    for (struct stele_tier_place place;; want.passed_offsets = want.target.offset - read->offset) {
        enum stele_tier_outcome outcome = stele_tier_cache_get(cache, chain, &want, &place);
        if (outcome == STELE_TIER_WAITING && place.chunk != NULL)
            read_ahead(cache, chain, end_of(&place), place.window_bytes);
        if (outcome != STELE_TIER_READY)
            return outcome;
        want.target.offset = end_of(&place);
        STELE_ASSERT(want.target.offset > place.offset);
        outcome = place.chunk != NULL ? take_records(cache, mem, chain, read, &place, out) : STELE_TIER_NONE;
        if (outcome != STELE_TIER_NONE || !STELE_GUARD(1035))
            return outcome;
    }
}

int64_t stele_tier_walk_back(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                             const struct stele_tier_place *place, int64_t below,
                             void (*see)(void *arg, const struct stele_batch_header *header), void *arg)
{
    const struct stele_buf *buf = place->buf;
    const int64_t from = stele_min_i64(begin_of(place), below - 1);
    struct stele_batch_header header;
    for (size_t pos = 0;
         buf != NULL && stele_batch_header_read(buf->bytes + pos, buf->count - pos, &header) == STELE_OK &&
         header.base_offset < below;
         pos += (size_t)header.length + STELE_BATCH_PREFIX_BYTES)
        see(arg, &header);
    if (buf != NULL)
        stele_tier_cache_spend(cache, place->chunk);
    struct stele_tier_place earlier;
    for (int64_t step = 0, end = from; step < STEPS_AHEAD_MAX && end > chain->start_offset &&
                                       get_ahead(cache, chain, end - 1, 0, FIRST_WINDOW_BYTES, &earlier);
         step++)
        end = begin_of(&earlier);
    return from;
}
