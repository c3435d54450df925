/* Verifies batches of an open log, and turns corrupt and unreadable ones into damaged ranges. A job only finds out
 * whether something is wrong. The event loop then reads that place again to measure it, because the log may have
 * changed. A base offset is checked against the batch before it, and a leader epoch against the epoch cache. */
#include "base/guard.h"
#include "storage/log/log_struct.h"
#include "storage/segment/batch_order.h"
#include "storage/segment/scan.h"

/* A job reads up to one buffer more than it verifies. */
enum { BUFFERS_PER_STEP = 8, BUFFER_BYTES_MIN = 4 << 10, BUFFER_BYTES_MAX = 128 << 10 };

bool stele_log__advance(void *arg, const struct stele_batch_header *header)
{
    struct stele_log_cursor *cursor = arg;
    const struct stele_batch_order order = {cursor->next_offset, cursor->gaps_below, -1};
    if (stele_batch_place(&order, header) != STELE_BATCH_FOLLOWS || stele_batch_last_offset(header) >= cursor->bound)
        return false;
    const int64_t offset = stele_batch_offset_near(header, cursor->epochs_from);
    if (STELE_GUARD(129) && stele_epoch_cache_contradicts(cursor->epochs, offset, header->partition_leader_epoch))
        return false;
    cursor->next_offset = stele_batch_last_offset(header) + 1;
    cursor->pos += STELE_BATCH_PREFIX_BYTES + header->length;
    return true;
}

enum stele_err stele_log__seek_before(struct stele_log *log, int at, int64_t pos, struct stele_log_cursor *cursor)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_offset_entry entry = {.offset = INT64_MAX};
    struct stele_batch_header header;
    int64_t ignored = 0;
    *cursor = (struct stele_log_cursor){.next_offset = seg->base_offset,
                                        .gaps_below = log->compaction.state.gaps_below,
                                        .bound = stele_log__bound(log, at),
                                        .epochs = &log->epochs,
                                        .epochs_from = stele_log__epochs_from(log)};
    if (pos <= 0)
        return STELE_OK;
    enum stele_err err = stele_offset_index_at_pos(&seg->offsets, pos, &entry);
    for (int64_t below = entry.offset; err == STELE_OK || err == STELE_END || err == STELE_CORRUPT;
         below = entry.offset) {
        err = stele_offset_index_lookup(&seg->offsets, stele_max_i64(below, 0) - 1, &entry, &ignored);
        if (err != STELE_OK || entry.pos <= 0 || entry.offset >= below)
            break;
        err = entry.pos < pos ? stele_segment_header_at(seg, entry.pos, &header, &ignored) : STELE_END;
        if (err == STELE_OK && stele_batch_last_offset(&header) == entry.offset) {
            cursor->pos = entry.pos;
            cursor->next_offset = header.base_offset;
            break;
        }
    }
    for (int i = 0; i < seg->joint_count; i++) {
        if (seg->joints[i].pos > cursor->pos && seg->joints[i].pos <= pos) {
            cursor->pos = seg->joints[i].pos;
            cursor->next_offset = seg->joints[i].offset;
        }
    }
    return err;
}

static bool header_before(const struct stele_log *log, int at, int64_t pos, int64_t offset,
                          struct stele_batch_header *out)
{
    int64_t end = 0, ignored = 0;
    if (pos == 0 && at == 0)
        return false;
    struct stele_segment *seg = log->segments[at - (pos == 0)];
    return stele_segment_end_before(seg, offset, &end) == STELE_OK && end > seg->base_offset &&
           stele_segment_find(seg, end - 1, &ignored, out) == STELE_OK;
}

bool stele_log__header_after(const struct stele_log *log, int at, int64_t pos, struct stele_batch_header *out)
{
    int64_t bytes = 0;
    enum stele_err err = stele_segment_header_at(log->segments[at], pos, out, &bytes);
    if (err == STELE_END && at + 1 < log->segment_count)
        err = stele_segment_header_at(log->segments[at + 1], 0, out, &bytes);
    return err == STELE_OK;
}

bool stele_log__may_have_fallen(const struct stele_log *log, int at, int64_t end_pos, int64_t overlapped_end)
{
    struct stele_batch_header next;
    return !stele_log__header_after(log, at, end_pos, &next) || next.base_offset >= overlapped_end;
}

/* Only in a log without other replicas. With them, several batches of another epoch may be a divergent history. */
void stele_log__tolerate_epoch(const struct stele_log *log, struct stele_epoch_cache *epochs, int at,
                               const struct stele_scanned *batch)
{
    const int64_t offset = batch->header.base_offset;
    const int32_t epoch = batch->header.partition_leader_epoch;
    struct stele_batch_header other;
    if (log->is_replicated || !stele_epoch_cache_contradicts(epochs, offset, epoch))
        return;
    if (stele_log__header_after(log, at, batch->pos + batch->bytes, &other))
        stele_epoch_cache_tolerate(epochs, offset, epoch, other.base_offset, other.partition_leader_epoch);
    if (header_before(log, at, batch->pos, offset, &other))
        stele_epoch_cache_tolerate(epochs, offset, epoch, other.base_offset, other.partition_leader_epoch);
}

/* Moves the cursor from a bad batch to the first valid one after position `last_bad`, or to the end of the segment. */
static enum stele_err skip_damage(struct stele_log *log, int at, struct stele_scan *scan, int64_t last_bad,
                                  struct stele_log_cursor *cursor)
{
    struct stele_scanned batch;
    enum stele_err err = stele_scan_start(scan, scan->file, cursor->pos, scan->end);
    while (err == STELE_OK) {
        struct stele_log_cursor behind = {
            0, cursor->next_offset + 1, INT64_MAX, cursor->bound, cursor->epochs, cursor->epochs_from};
        err = stele_scan_next(scan, &batch);
        if (err == STELE_OK)
            stele_log__tolerate_epoch(log, &log->epochs, at, &batch);
        if (err == STELE_CORRUPT)
            err = stele_scan_resync(scan, behind.next_offset);
        else if (err == STELE_OK && batch.pos > last_bad && stele_log__advance(&behind, &batch.header))
            break;
    }
    if (err != STELE_OK && err != STELE_END)
        return err;
    cursor->pos = err == STELE_OK ? batch.pos : scan->end;
    cursor->next_offset = err == STELE_OK ? batch.header.base_offset : cursor->bound;
    return stele_scan_start(scan, scan->file, cursor->pos, scan->end);
}

/* Records the damage between two places, unless it is known or deleted. Errors: as stele_log__examine. */
static enum stele_err record(struct stele_log *log, struct stele_segment *seg, const struct stele_log_cursor *from,
                             const struct stele_log_cursor *to, bool is_unreadable)
{
    const struct stele_damaged_range range = {
        .first_offset = stele_max_i64(stele_log__gap_start(log, from->next_offset), log->log_start_offset),
        .last_offset = to->next_offset - 1,
        .segment_base = seg->base_offset,
        .pos = from->pos,
        .end_pos = to->pos,
        .is_unreadable = is_unreadable};
    enum stele_err err = stele_segment_add_joint(seg, to->next_offset, to->pos);
    if (err != STELE_OK || range.last_offset < range.first_offset ||
        (stele_log__is_damaged(log, range.first_offset) && stele_log__is_damaged(log, range.last_offset)))
        return err;
    err = stele_log__add_damaged(log, &range);
    if (err != STELE_OK)
        return err;
    stele_segment_hides(seg, -1);
    STELE_METRIC_ADD(log->env->metrics, log_damaged_ranges, 1);
    stele_trace(log->env, STELE_TRACE_LOG_ROTTED, log->name, stele_cached_file_path(seg->file), range.first_offset,
                range.last_offset, range.pos);
    stele_log__note(log, STELE_HISTORY_DAMAGE, from->next_offset, range.end_pos - range.pos, STELE_REASON_DAMAGE);
    (void)stele_log_state_add_damage(&log->state, range.first_offset, to->next_offset);
    return stele_log__write_state(log, true) == STELE_IO ? STELE_IO : STELE_DAMAGED_RANGE;
}

static enum stele_err examine(struct stele_log *log, int at, struct stele_scan *scan, struct stele_log_cursor cursor,
                              int64_t to)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_log_cursor before_gap = cursor; /* before the last batch if that left a gap, otherwise the cursor */
    struct stele_scanned batch;
    enum stele_err result = STELE_OK;
    while (cursor.pos <= to && cursor.pos < seg->bytes) {
        const struct stele_log_cursor before = cursor;
        enum stele_err err = stele_scan_next(scan, &batch);
        if (err == STELE_OK)
            stele_log__tolerate_epoch(log, &log->epochs, at, &batch);
        if (err == STELE_OK && stele_log__advance(&cursor, &batch.header)) {
            before_gap = batch.header.base_offset > before.next_offset ? before : cursor;
            continue;
        }
        /* After a gap, an overlap does not tell whether one base offset has grown or the next has fallen. */
        const bool overlaps = err == STELE_OK && batch.header.base_offset < cursor.next_offset;
        const bool are_both_suspect = overlaps && STELE_GUARD(863) &&
                                      stele_log__may_have_fallen(log, at, batch.pos + batch.bytes, cursor.next_offset);
        if (overlaps)
            cursor = before_gap;
        const struct stele_log_cursor from = cursor;
        if (err == STELE_OK || err == STELE_CORRUPT)
            err = skip_damage(log, at, scan, are_both_suspect ? before.pos : from.pos, &cursor);
        if (err == STELE_OK)
            err = record(log, seg, &from, &cursor, scan->has_met_unreadable);
        if (err != STELE_OK && err != STELE_DAMAGED_RANGE)
            return err;
        result = err == STELE_OK ? result : err;
        before_gap = cursor;
    }
    return result;
}

enum stele_err stele_log__examine(struct stele_log *log, int at, int64_t from, int64_t to)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_log_cursor cursor;
    struct stele_file *file = NULL;
    struct stele_scan scan;
    enum stele_err err = stele_log__seek_before(log, at, from, &cursor);
    if (err == STELE_OK)
        err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return stele_log__settle_read(log, err);
    stele_scan_init(&scan, log->env->mem);
    scan.background_bytes = BUFFER_BYTES_MAX;
    err = stele_scan_start(&scan, file, cursor.pos, seg->bytes);
    if (err == STELE_OK)
        err = examine(log, at, &scan, cursor, to);
    stele_scan_deinit(&scan);
    stele_cached_file_unpin(seg->file);
    return stele_log__settle_read(log, err);
}

void stele_log_slice_unreadable(struct stele_log *log, const struct stele_slice *slice)
{
    for (int at = 0; at < log->segment_count && stele_log__usable(log) == STELE_OK; at++) {
        if (log->segments[at]->file == slice->file)
            (void)stele_log__examine(log, at, slice->pos, slice->pos + (int64_t)slice->bytes - 1);
    }
}

bool stele_log_ends_within_one_batch(struct stele_log *log, int64_t offset)
{
    if (stele_log__usable(log) != STELE_OK)
        return false;
    const int64_t from = stele_max_i64(offset, log->log_start_offset);
    int batches = 0;
    for (int at = stele_log__floor(log, from); at < log->segment_count && batches <= 1; at++) {
        struct stele_segment *seg = log->segments[at];
        struct stele_batch_header header;
        int64_t pos = 0, bytes = 0;
        enum stele_err err = stele_segment_find(seg, stele_max_i64(from, seg->base_offset), &pos, &header);
        if (err == STELE_OK)
            err = stele_segment_header_at(seg, pos, &header, &bytes);
        if (err == STELE_OK)
            batches += pos + bytes < seg->bytes ? 2 : 1;
        else if (err != STELE_END)
            return false;
    }
    return batches <= 1;
}

void stele_log_reject_last_epoch(struct stele_log *log)
{
    if (stele_log__usable(log) != STELE_OK || log->epochs.count == 0)
        return;
    struct stele_log_cursor from = {.next_offset = log->epochs.entries[log->epochs.count - 1].start_offset};
    if (from.next_offset >= log->log_end_offset) {
        stele_epoch_cache_truncate_from_end(&log->epochs, log->log_end_offset);
        return;
    }
    const int at = stele_log__floor(log, from.next_offset);
    struct stele_segment *seg = log->segments[at];
    const struct stele_log_cursor to = {.pos = seg->bytes, .next_offset = stele_log__bound(log, at)};
    struct stele_batch_header header;
    enum stele_err err = stele_segment_find(seg, from.next_offset, &from.pos, &header);
    from.pos = err == STELE_OK ? from.pos : 0;
    if (err == STELE_OK || err == STELE_END || err == STELE_CORRUPT)
        err = record(log, seg, &from, &to, false);
    (void)stele_log__settle_read(log, err);
}

void stele_log_reject_segment(struct stele_log *log, int64_t base_offset)
{
    if (stele_log__usable(log) != STELE_OK)
        return;
    const int at = stele_log__floor(log, base_offset);
    struct stele_segment *seg = log->segments[at];
    const struct stele_log_cursor from = {.next_offset = base_offset};
    const struct stele_log_cursor to = {.pos = seg->bytes, .next_offset = stele_log__bound(log, at)};
    if (seg->base_offset == base_offset)
        (void)stele_log__settle_read(log, record(log, seg, &from, &to, false));
}

enum stele_err stele_log__verify_begin(struct stele_log *log, int at, struct stele_log_doubt *doubt)
{
    const struct stele_scrub_mark *mark = &log->scrub_mark;
    struct stele_segment *seg = log->segments[at];
    struct stele_segment_range range = {.pos = -1};
    doubt->segment_base = seg->base_offset;
    doubt->cut_count = log->cut_count;
    doubt->mem = log->env->mem;
    doubt->segment_sum = seg->sum;
    const struct stele_epoch_entry *epoch = stele_epoch_cache_entry_at(&log->epochs, doubt->offset);
    doubt->epoch = epoch == NULL ? (struct stele_epoch_entry){.epoch = -1} : *epoch;
    doubt->epoch.start_offset = doubt->offset;
    for (int i = log->epochs.count - 1; i >= 0 && log->epochs.entries[i].start_offset > doubt->offset; i--)
        doubt->end_offset = stele_min_i64(doubt->end_offset, log->epochs.entries[i].start_offset); /* one epoch a job */
    const bool is_marked = mark->pos > 0 && mark->offset == doubt->offset && mark->segment_base == seg->base_offset &&
                           mark->cut_count == log->cut_count;
    enum stele_err err = is_marked || doubt->offset <= seg->base_offset
                             ? STELE_OK
                             : stele_segment_range_of(seg, doubt->offset, 0, &range);
    for (int i = 0; i < seg->joint_count && err == STELE_OK; i++)
        range.pos = seg->joints[i].offset <= doubt->offset ? stele_max_i64(range.pos, seg->joints[i].pos) : range.pos;
    if (err == STELE_OK)
        err = stele_log__seek_before(log, at, is_marked ? 0 : range.pos + 1, &doubt->cursor);
    if (is_marked) {
        doubt->cursor.pos = mark->pos;
        doubt->cursor.next_offset = mark->offset;
    }
    range = (struct stele_segment_range){.pos = doubt->cursor.pos, .bytes = seg->bytes - doubt->cursor.pos};
    if (err == STELE_OK)
        err = stele_log__pin_range(seg, &range, &doubt->slice);
    if (err != STELE_OK || range.bytes <= 0)
        return err == STELE_OK ? STELE_END : stele_log__settle_read(log, err);
    doubt->file = stele_cached_file_send(doubt->slice.file)->file;
    return STELE_OK;
}

enum stele_err stele_log_doubt_begin(struct stele_log *log, int64_t offset, struct stele_log_doubt *out_doubt)
{
    const enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (offset < log->log_start_offset || offset >= log->log_end_offset || stele_log__is_damaged(log, offset))
        return STELE_END;
    const int at = stele_log__first_to_read(log, offset);
    offset = stele_max_i64(offset, log->segments[at]->base_offset);
    *out_doubt = (struct stele_log_doubt){.offset = offset, .end_offset = offset + 1, .max_bytes = INT64_MAX};
    return stele_log__verify_begin(log, at, out_doubt);
}

void stele_log_doubt_work(struct stele_log_doubt *doubt)
{
    const struct stele_epoch_cache epochs = {.entries = &doubt->epoch, .count = 1};
    struct stele_log_cursor *cursor = &doubt->cursor;
    struct stele_scan scan;
    struct stele_scanned batch;
    stele_scan_init(&scan, doubt->mem);
    scan.background_bytes =
        (size_t)stele_min_i64(stele_max_i64(doubt->max_bytes / BUFFERS_PER_STEP, BUFFER_BYTES_MIN), BUFFER_BYTES_MAX);
    cursor->epochs = &epochs;
    enum stele_err err = stele_scan_start(&scan, doubt->file, cursor->pos, cursor->pos + (int64_t)doubt->slice.bytes);
    while (err == STELE_OK && doubt->bytes < doubt->max_bytes && cursor->next_offset < doubt->end_offset) {
        err = stele_scan_next(&scan, &batch);
        if (err == STELE_OK && !stele_log__advance(cursor, &batch.header))
            err = STELE_CORRUPT;
        if (err == STELE_OK)
            stele_header_sum_add(&doubt->sum, batch.pos, &batch.header);
        doubt->has_wrong_sum = doubt->has_wrong_sum || stele_header_sum_differs(&doubt->sum, &doubt->segment_sum);
        if (err != STELE_OK || cursor->next_offset <= doubt->offset)
            continue;
        doubt->bytes += batch.bytes;
        doubt->has_txns = doubt->has_txns || (batch.header.attributes & STELE_BATCH_TRANSACTIONAL) != 0;
        if (doubt->see != NULL)
            err = doubt->see(doubt->see_arg, &batch);
    }
    cursor->epochs = NULL;
    stele_scan_deinit(&scan);
    doubt->err = err;
}

enum stele_err stele_log_doubt_end(struct stele_log *log, struct stele_log_doubt *doubt)
{
    stele_slice_release(&doubt->slice);
    if (doubt->err == STELE_OK || doubt->err == STELE_END || stele_log__usable(log) != STELE_OK ||
        doubt->cut_count != log->cut_count)
        return STELE_OK;
    const int at = stele_log__floor(log, doubt->segment_base);
    if (log->segments[at]->base_offset != doubt->segment_base)
        return STELE_OK; /* deleted meanwhile */
    return doubt->err == STELE_CORRUPT ? stele_log__examine(log, at, doubt->cursor.pos, doubt->cursor.pos)
                                       : stele_log__settle_read(log, doubt->err);
}
