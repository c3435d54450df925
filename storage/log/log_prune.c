#include "storage/log/log_prune.h"

#include "base/guard.h"
#include "storage/log/log_struct.h"
#include "storage/segment/batch_order.h"

enum {
    WINDOW_BYTES = 16 << 10,
    SMALL_BATCH_BYTES = 2 << 10, /* after a larger batch, only the next header is read */
    SKIPPED_BYTES_MAX = 1 << 20, /* by one job */
};

static bool may_have_reset(const struct stele_log *log, int64_t offset, int64_t end_offset)
{
    for (int i = log->epochs.count - 1; i >= 0 && log->epochs.entries[i].epoch >= STELE_PROMOTION_EPOCH_GAP; i--) {
        const struct stele_epoch_entry *entry = &log->epochs.entries[i];
        if (entry->start_offset < end_offset && !entry->has_data)
            return STELE_GUARD(433);
        if (entry->start_offset <= offset)
            break;
    }
    return false;
}

enum stele_err stele_log_prune_begin(struct stele_log *log, const struct stele_read *read,
                                     const struct stele_slice *slice, bool hides_resets, struct stele_log_prune **out)
{
    *out = NULL;
    if (slice->bytes == 0)
        return STELE_OK;
    const int at = stele_log__floor(log, stele_max_i64(slice->base_offset, read->offset));
    const struct stele_segment *seg = log->segments[at];
    const int64_t end_offset = stele_min_i64(stele_log__bound(log, at), read->bound);
    if (slice->base_offset >= log->compaction.state.gaps_below &&
        !(hides_resets && may_have_reset(log, read->offset, end_offset)))
        return STELE_OK;
    const int64_t slice_end = slice->pos + (int64_t)slice->bytes;
    if (slice->base_offset >= read->offset && slice->pos >= seg->dense_pos && slice_end <= seg->dense_end)
        return STELE_OK;
    *out = stele_mem_raw(log->env->mem, STELE_MEM_REQUEST, sizeof(**out));
    if (*out == NULL)
        return STELE_NO_MEMORY;
    **out = (struct stele_log_prune){.next_offset = -1,
                                     .hides_resets = hides_resets,
                                     .data_offset = -1,
                                     .mem = log->env->mem,
                                     .file = stele_cached_file_send(slice->file)->file,
                                     .offset = read->offset,
                                     .end_offset = end_offset,
                                     .cut_count = log->cut_count,
                                     .pos = slice->pos,
                                     .slice_end = slice_end,
                                     .readable_end = slice->readable_end};
    return STELE_OK;
}

struct header_walk {
    struct stele_log_prune *prune;
    struct stele_batch_header header;
    int64_t pos, bytes;  /* of the batch of `header` */
    int64_t next_offset; /* after that batch */
    int64_t window_pos, window_end;
    uint8_t window[WINDOW_BYTES];
};

/* Whether the consumer is not to see the batch, wherever its offset is. */
static bool is_hidden(const struct header_walk *walk)
{
    return walk->header.record_count == 0 || (walk->prune->hides_resets && stele_batch_is_reset(&walk->header));
}

/* One flipped bit makes a data batch look like a control batch. */
static enum stele_err check_reset(struct header_walk *walk)
{
    uint8_t bytes[STELE_MARKER_BYTES];
    const enum stele_err err = stele_file_read(walk->prune->file, bytes, sizeof(bytes), walk->pos);
    if (err != STELE_OK)
        return err == STELE_END ? STELE_CORRUPT : err;
    return stele_batch_check(bytes, sizeof(bytes), &walk->header) == STELE_OK ? STELE_OK : STELE_CORRUPT;
}

/* Errors: END (after the last readable batch), CORRUPT, IO. */
static enum stele_err next_header(struct header_walk *walk)
{
    struct stele_log_prune *prune = walk->prune;
    struct stele_batch_header *header = &walk->header;
    walk->pos += walk->bytes;
    const int64_t left = prune->readable_end - walk->pos;
    if (left < STELE_BATCH_HEADER_BYTES)
        return left == 0 ? STELE_END : STELE_CORRUPT;
    if (walk->pos + STELE_BATCH_HEADER_BYTES > walk->window_end) {
        const bool is_small = walk->bytes > 0 && walk->bytes <= SMALL_BATCH_BYTES;
        const int64_t count = is_small ? stele_min_i64(left, WINDOW_BYTES) : STELE_BATCH_HEADER_BYTES;
        const enum stele_err err = stele_file_read(prune->file, walk->window, (size_t)count, walk->pos);
        if (err != STELE_OK)
            return err == STELE_END ? STELE_CORRUPT : err;
        walk->window_pos = walk->pos;
        walk->window_end = walk->pos + count;
    }
    const uint8_t *at = walk->window + (walk->pos - walk->window_pos);
    walk->bytes = stele_batch_size(at);
    if (stele_batch_header_read(at, STELE_BATCH_HEADER_BYTES, header) != STELE_OK ||
        walk->bytes < STELE_BATCH_HEADER_BYTES || walk->bytes > left || header->magic != STELE_BATCH_MAGIC ||
        header->last_offset_delta < 0 || header->base_offset < walk->next_offset ||
        header->base_offset >= prune->end_offset - header->last_offset_delta)
        return STELE_CORRUPT;
    /* The consumer will not see an empty batch, so its CRC is verified here. */
    if (header->record_count == 0 && stele_batch_check(at, STELE_BATCH_HEADER_BYTES, header) != STELE_OK)
        return STELE_CORRUPT;
    walk->next_offset = stele_batch_last_offset(header) + 1;
    if ((header->attributes & STELE_BATCH_CONTROL) == 0 && header->record_count > 0) {
        prune->data_offset = walk->next_offset - 1;
        prune->data_epoch = header->partition_leader_epoch;
    }
    return stele_batch_is_reset(header) ? check_reset(walk) : STELE_OK;
}

/* Whether the batch has a record from the consumer's offset on. True if that cannot be told. */
static bool has_records(const struct header_walk *walk)
{
    const struct stele_log_prune *prune = walk->prune;
    const struct stele_batch_header *header = &walk->header;
    if (is_hidden(walk))
        return false;
    if (header->record_count > prune->offset - header->base_offset)
        return true;
    const struct stele_segment_range range = {.pos = walk->pos, .bytes = walk->bytes};
    const struct stele_time_search search = {.timestamp = INT64_MIN + 1, .offset_min = prune->offset};
    struct stele_time_found found;
    return stele_segment_time_in_batch(prune->mem, prune->file, &range, &search, &found) != STELE_END;
}

static void write_stand_in(const struct stele_batch_header *reset, uint8_t out[STELE_BATCH_HEADER_BYTES])
{
    struct stele_batch_header header = *reset;
    header.length = STELE_BATCH_HEADER_BYTES - STELE_BATCH_PREFIX_BYTES;
    header.base_timestamp = STELE_NO_TIMESTAMP;
    header.record_count = 0;
    stele_batch_header_write(&header, out);
    stele_batch_restamp_time(out, STELE_BATCH_HEADER_BYTES, 0, header.max_timestamp);
}

/* No CRC covers an offset, so the end of a skipped batch counts only once the next header agrees with it. */
static enum stele_err skip_leading(struct header_walk *walk)
{
    struct stele_log_prune *prune = walk->prune;
    enum stele_err err;
    do {
        prune->last_base_offset = walk->header.base_offset;
        prune->next_offset = walk->next_offset;
        prune->has_stand_in = stele_batch_is_reset(&walk->header);
        if (prune->has_stand_in)
            write_stand_in(&walk->header, prune->stand_in);
        err = next_header(walk);
    } while (err == STELE_OK && is_hidden(walk) && walk->pos - prune->pos < SKIPPED_BYTES_MAX);
    return err;
}

/* False: there is no room for it. */
static bool add_hole(struct stele_log_prune *prune, int64_t pos, int64_t bytes)
{
    struct stele_segment_range *last = prune->hole_count > 0 ? &prune->holes[prune->hole_count - 1] : NULL;
    if (last != NULL && last->pos + last->bytes == pos) {
        last->bytes += bytes;
        return true;
    }
    if (prune->hole_count == STELE_PRUNE_HOLES_MAX)
        return false;
    prune->holes[prune->hole_count++] = (struct stele_segment_range){.pos = pos, .bytes = bytes};
    return true;
}

static enum stele_err find_holes(struct header_walk *walk)
{
    struct stele_log_prune *prune = walk->prune;
    enum stele_err err = STELE_OK;
    prune->dense =
        (struct stele_segment_range){.pos = walk->pos, .bytes = stele_batch_is_reset(&walk->header) ? 0 : walk->bytes};
    while (walk->pos + walk->bytes < prune->slice_end && (err = next_header(walk)) == STELE_OK) {
        if (is_hidden(walk)) {
            if (!add_hole(prune, walk->pos, walk->bytes))
                prune->slice_end = walk->pos;
            continue;
        }
        if (stele_batch_is_reset(&walk->header)) /* another consumer is not to see it */
            continue;
        if (prune->dense.pos + prune->dense.bytes < walk->pos)
            prune->dense = (struct stele_segment_range){.pos = walk->pos};
        prune->dense.bytes += walk->bytes;
    }
    return err;
}

void stele_log_prune_work(struct stele_log_prune *prune)
{
    struct header_walk walk = {.prune = prune, .pos = prune->pos};
    enum stele_err err = next_header(&walk);
    if (err == STELE_OK && walk.next_offset > prune->offset)
        err = has_records(&walk) ? find_holes(&walk) : skip_leading(&walk);
    if (err == STELE_OK || err == STELE_END)
        return;
    prune->has_failed = err == STELE_IO;
    prune->next_offset = -1;
    prune->hole_count = 0;
    prune->dense.bytes = 0;
}

void stele_log_prune_end(struct stele_log *log, const struct stele_log_prune *prune, struct stele_slice *slice)
{
    if (prune->slice_end < slice->pos + (int64_t)slice->bytes) {
        slice->bytes = (size_t)(prune->slice_end - slice->pos);
        slice->has_more = true;
    }
    if (prune->dense.bytes == 0 || prune->cut_count != log->cut_count || stele_log__usable(log) != STELE_OK)
        return;
    struct stele_epoch_entry *entry = stele_epoch_cache_entry_at(&log->epochs, prune->data_offset);
    if (entry != NULL && entry->epoch == prune->data_epoch)
        entry->has_data = true;
    struct stele_segment *seg = log->segments[stele_log__floor(log, stele_max_i64(slice->base_offset, prune->offset))];
    const int64_t pos = prune->dense.pos, end = pos + prune->dense.bytes;
    if (seg->file != slice->file) /* retention has deleted it */
        return;
    const bool touches = pos <= seg->dense_end && end >= seg->dense_pos;
    seg->dense_pos = (int32_t)(touches ? stele_min_i64(pos, seg->dense_pos) : pos);
    seg->dense_end = (int32_t)(touches ? stele_max_i64(end, seg->dense_end) : end);
}
