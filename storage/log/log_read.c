/* Reads (facts 5.3). */
#include "base/check.h"
#include "base/guard.h"
#include "storage/log/log_struct.h"

enum { GUARD_EMPTY_READ_IS_VERIFIED = 3448 };

enum {
    LOAD_BYTES = 256 << 10,
    WARM_MS = 1000, /* so long what was written is not written back yet, and stays in the page cache */
};

/* Where from `pos` on the next damage that is known of this segment begins, or its end. */
static int64_t sound_bytes(const struct stele_log *log, const struct stele_segment *seg, int64_t pos)
{
    int64_t bytes = seg->bytes;
    for (int i = 0; i < log->damaged_count; i++) {
        if (log->damaged[i].segment_base == seg->base_offset && log->damaged[i].end_pos > pos)
            bytes = stele_min_i64(bytes, log->damaged[i].pos);
    }
    return bytes;
}

/* Where in this segment a reader at position `from` and bounded by `bound` must stop. */
static enum stele_err end_of_reading(struct stele_log *log, int at, int64_t from, int64_t bound, int64_t *out_pos)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_batch_header header;
    int64_t sound = sound_bytes(log, seg, from), pos = sound;
    if (at + 1 < log->segment_count ? bound >= log->segments[at + 1]->base_offset : bound >= log->log_end_offset) {
        *out_pos = pos;
        return STELE_OK;
    }
    /* A bound inside a batch hides the whole batch. */
    enum stele_err err =
        stele_segment_find_recent(seg, bound, &pos, &header) ? STELE_OK : stele_segment_find(seg, bound, &pos, &header);
    if (err != STELE_OK && err != STELE_END && err != STELE_CORRUPT)
        return err;
    /* Damage on the way to the bound: `pos` is where it begins. */
    *out_pos = stele_min_i64(pos, sound);
    return STELE_OK;
}

struct header_walk {
    struct stele_log_cursor cursor;
    int64_t certain_pos; /* the cursor's, or that of the last batch if it left a gap */
    bool has_txns;
};

/* A base offset that has grown looks like a legal gap, until the next batch overlaps it. */
static bool follow_header(void *arg, const struct stele_batch_header *header)
{
    struct header_walk *walk = arg;
    const struct stele_log_cursor before = walk->cursor;
    walk->has_txns = walk->has_txns || (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0;
    if (!stele_log__advance(&walk->cursor, header))
        return false;
    walk->certain_pos = header->base_offset > before.next_offset ? before.pos : walk->cursor.pos;
    return true;
}

/* Lowers `*inout_bytes` to the batches whose headers follow each other. That the first one is right shows only by what
 * comes after it, unless the place was examined. Errors: CORRUPT (that is in doubt), IO, NO_MEMORY. */
static enum stele_err check_headers(struct stele_log *log, int at, const struct stele_read *read,
                                    const struct stele_slice *slice, bool is_examined, int64_t *inout_bytes)
{
    struct stele_segment *seg = log->segments[at];
    struct header_walk walk = {.certain_pos = slice->pos};
    walk.cursor = (struct stele_log_cursor){
        .pos = slice->pos,
        .next_offset = stele_min_i64(slice->base_offset, stele_max_i64(read->offset, seg->base_offset)),
        .gaps_below = log->compaction.state.gaps_below,
        .bound = stele_log__bound(log, at),
        .epochs = &log->epochs,
        .epochs_from = stele_log__epochs_from(log)};
    const int64_t second = slice->pos + slice->first_bytes;
    const int64_t end = stele_max_i64(slice->pos + *inout_bytes, second + !is_examined);
    int64_t pos = slice->pos;
    enum stele_err err =
        stele_segment_walk(seg, &pos, stele_min_i64(end, sound_bytes(log, seg, pos)), follow_header, &walk);
    log->has_txns = log->has_txns || (walk.has_txns && STELE_GUARD(264));
    if (err == STELE_CORRUPT)
        pos = stele_min_i64(pos, walk.certain_pos);
    if (err == STELE_OK && second == seg->bytes &&
        walk.cursor.bound > stele_max_i64(walk.cursor.next_offset, walk.cursor.gaps_below))
        err = STELE_CORRUPT;
    if (err != STELE_CORRUPT || pos < second + !is_examined)
        return err;
    *inout_bytes = stele_min_i64(*inout_bytes, pos - slice->pos);
    return STELE_OK;
}

/* Callers take an empty slice for a gap up to the bound, so the header that reaches the bound must be right. */
static enum stele_err check_at_bound(struct stele_log *log, int at, const struct stele_read *read, int64_t pos,
                                     const struct stele_batch_header *header, bool is_examined)
{
    const struct stele_slice slice = {
        .pos = pos, .base_offset = header->base_offset, .first_bytes = header->length + STELE_BATCH_PREFIX_BYTES};
    int64_t bytes = 0;
    return check_headers(log, at, read, &slice, is_examined, &bytes);
}

static enum stele_err make_slice(struct stele_log *log, int at, const struct stele_read *read, int64_t pos,
                                 const struct stele_batch_header *header, bool is_examined, struct stele_slice *out)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_slice slice = {.pos = pos, .base_offset = header->base_offset, .bound = read->bound};
    struct stele_file *file = NULL;
    int64_t end = 0, first = (int64_t)header->length + STELE_BATCH_PREFIX_BYTES;
    enum stele_err err = end_of_reading(log, at, pos, read->bound, &end);
    if (err != STELE_OK)
        return err;
    if (pos >= sound_bytes(log, seg, pos)) /* the batch after a gap that holds the offset */
        return STELE_DAMAGED_RANGE;
    if (end - pos < first && STELE_GUARD(GUARD_EMPTY_READ_IS_VERIFIED)) {
        if (stele_batch_last_offset(header) < read->bound) /* the search for the bound stopped at a corrupt header */
            end = stele_min_i64(pos + first, sound_bytes(log, seg, pos));
        err = check_at_bound(log, at, read, pos, header, is_examined);
        if (err != STELE_OK)
            return err;
    }
    int64_t wanted = (int64_t)stele_min_size(read->max_bytes, INT32_MAX);
    if (wanted < first && read->min_one)
        wanted = first;
    int64_t bytes = stele_min_i64(end - pos, wanted);
    if (bytes < first) {
        slice.is_first_too_large = end - pos >= first;
        bytes = 0;
    }
    if (bytes > 0) {
        const int64_t unchecked = bytes;
        slice.first_bytes = (int32_t)first;
        if (STELE_GUARD(130) && !stele_log_is_warm(log, read->offset))
            err = check_headers(log, at, read, &slice, is_examined, &bytes);
        if (err == STELE_OK)
            err = stele_cached_file_pin(seg->file, &file);
        if (err != STELE_OK)
            return err;
        slice.file = seg->file;
        slice.bytes = (size_t)bytes;
        slice.readable_end = (int32_t)(bytes < unchecked ? pos + bytes : end);
        slice.has_more =
            bytes < unchecked || (at + 1 < log->segment_count && log->segments[at + 1]->base_offset < read->bound);
        STELE_METRIC_ADD(log->env->metrics, log_read_bytes, bytes);
    }
    *out = slice;
    return STELE_OK;
}

bool stele_log_is_warm(const struct stele_log *log, int64_t offset)
{
    const struct stele_segment_recent *recent = stele_segment_recent(stele_log__active(log), offset);
    int64_t age_ms = recent == NULL ? -1 : stele_env_wall_ms(log->env) - recent->wall_ms;
    return age_ms >= 0 && age_ms < WARM_MS;
}

bool stele_log_could_hold(const struct stele_log *log, int64_t offset, enum stele_hold hold)
{
    return stele_log__usable(log) != STELE_OK || offset < log->log_start_offset || offset >= log->log_end_offset ||
           stele_cached_file_could_hold(log->segments[stele_log__first_to_read(log, offset)]->file, hold);
}

enum stele_err stele_log_locate(struct stele_log *log, int64_t offset, size_t max_bytes, struct stele_slice *out_slice)
{
    struct stele_segment_range range = {.bytes = 0};
    enum stele_err err = stele_log__usable(log);
    *out_slice = (struct stele_slice){.file = NULL};
    if (err != STELE_OK || offset < log->log_start_offset || offset >= log->log_end_offset)
        return err;
    struct stele_segment *seg = log->segments[stele_log__first_to_read(log, offset)];
    err = stele_segment_range_of(seg, offset, (int64_t)stele_min_size(max_bytes, INT32_MAX), &range);
    if (err == STELE_OK) {
        stele_log__widen_to_sums(log, seg, offset, &range);
        err = stele_log__pin_range(seg, &range, out_slice);
    }
    return stele_log__settle_read(log, err);
}

enum stele_err stele_slice_load(struct stele_mem *mem, struct stele_file *file, int64_t pos, int64_t bytes)
{
    uint8_t *scratch = stele_mem_raw(mem, STELE_MEM_LOG, LOAD_BYTES);
    enum stele_err err = STELE_OK;
    if (scratch == NULL)
        return STELE_NO_MEMORY;
    for (int64_t end = pos + bytes; pos < end && err == STELE_OK; pos += LOAD_BYTES)
        err = stele_file_read(file, scratch, (size_t)stele_min_i64(end - pos, LOAD_BYTES), pos);
    stele_mem_free(mem, scratch);
    return err;
}

/* A read that starts in a gap must not skip a damaged range on its way to the next batch. */
static bool passes_damage(const struct stele_log *log, int64_t from, int64_t to)
{
    for (int i = 0; i < log->damaged_count; i++) {
        if (log->damaged[i].first_offset > from && log->damaged[i].first_offset < to)
            return true;
    }
    return false;
}

/* Errors: END (the segment has no batch from the offset on), CORRUPT (something is wrong at *out_pos or just after it),
 * DAMAGED_RANGE, IO, NO_MEMORY. */
static enum stele_err read_segment(struct stele_log *log, int at, const struct stele_read *read, bool is_examined,
                                   int64_t *out_pos, struct stele_slice *out_slice)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_batch_header header;
    enum stele_err err = STELE_OK;
    if (!stele_segment_find_recent(seg, read->offset, out_pos, &header))
        err = seg->bytes == 0 ? STELE_END : stele_segment_find(seg, read->offset, out_pos, &header);
    if (err == STELE_END && !is_examined && seg->bytes > 0 &&
        stele_log__bound(log, at) > log->compaction.state.gaps_below)
        return STELE_CORRUPT;
    if (err == STELE_OK && passes_damage(log, read->offset, header.base_offset))
        return STELE_DAMAGED_RANGE;
    return err == STELE_OK ? make_slice(log, at, read, *out_pos, &header, is_examined, out_slice) : err;
}

/* Examines from where the lookup began, since a corrupt length may have led it over batches, then reads again. */
static enum stele_err read_examined(struct stele_log *log, int at, const struct stele_read *read, int64_t pos,
                                    struct stele_slice *out_slice)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_segment_range range;
    struct stele_batch_header header;
    int64_t bytes = 0;
    enum stele_err err = stele_segment_range_of(seg, read->offset, 0, &range);
    if (err == STELE_OK && stele_segment_header_at(seg, pos, &header, &bytes) != STELE_OK)
        bytes = 0;
    if (err == STELE_OK)
        err = stele_log__examine(log, at, stele_min_i64(range.pos, pos),
                                 stele_max_i64(pos + bytes, range.pos + range.bytes));
    if (err != STELE_OK && err != STELE_DAMAGED_RANGE)
        return err;
    err = stele_log__is_damaged(log, read->offset) ? STELE_CORRUPT : read_segment(log, at, read, true, &pos, out_slice);
    return err == STELE_CORRUPT ? STELE_DAMAGED_RANGE : err;
}

/* A read that has found no batch in a segment counts too, because a corrupt base offset may have hidden one. `found` is
 * OK or END, and is also the result unless the check fails. */
static enum stele_err check_found(struct stele_log *log, int at, const struct stele_read *read, enum stele_err found,
                                  struct stele_slice *slice)
{
    const int64_t bytes = log->segments[at]->bytes, from = found == STELE_END ? bytes : slice->pos;
    if (found == STELE_END ? at < stele_log__first_to_read(log, read->offset) : slice->is_first_too_large)
        return found;
    const int64_t to = stele_min_i64(from + stele_max_i64((int64_t)slice->bytes, 1), bytes);
    const enum stele_err err = stele_log__check_sums(log, at, read->offset, from, to);
    if (err == STELE_OK)
        return found;
    stele_slice_release(slice);
    return stele_log__settle_read(log, err);
}

enum stele_err stele_log_read(struct stele_log *log, const struct stele_read *read, struct stele_slice *out_slice)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (read->offset < log->log_start_offset || read->offset > log->log_end_offset)
        return STELE_OFFSET_OUT_OF_RANGE;
    if (stele_log__is_damaged(log, read->offset))
        return STELE_DAMAGED_RANGE;
    *out_slice = (struct stele_slice){.base_offset = read->offset};
    if (read->offset >= read->bound || read->max_bytes == 0)
        return STELE_OK;
    for (int at = stele_log__floor(log, read->offset); at < log->segment_count; at++) {
        int64_t pos = 0;
        if (log->segments[at]->base_offset >= read->bound)
            break;
        err = read_segment(log, at, read, false, &pos, out_slice);
        if (err == STELE_CORRUPT)
            err = read_examined(log, at, read, pos, out_slice);
        if (err == STELE_OK || err == STELE_END)
            err = check_found(log, at, read, err, out_slice);
        if (err != STELE_END)
            return stele_log__settle_read(log, err);
    }
    return passes_damage(log, read->offset, read->bound) ? STELE_DAMAGED_RANGE : STELE_OK;
}
