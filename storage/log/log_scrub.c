#include "storage/log/log_scrub.h"

#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

/* A step reads up to one buffer more than it verifies. */
enum { BUFFERS_PER_STEP = 8, BUFFER_BYTES_MIN = 4 << 10, BUFFER_BYTES_MAX = 128 << 10 };

static enum stele_err skip_unreadable(struct stele_log *log, const struct stele_segment *seg,
                                      struct stele_log_scrub *scrub, int64_t offset, int64_t pos)
{
    stele_trace(log->env, STELE_TRACE_LOG_DAMAGED, log->name, stele_cached_file_path(seg->file), offset, pos, 0);
    scrub->offset = scrub->segment_end_offset;
    return STELE_IO;
}

/* Finds the position of scrub->offset, and what precedes it. Errors: as stele_log__find. */
static enum stele_err seek(struct stele_log *log, int at, struct stele_log_scrub *scrub, int64_t *out_pos)
{
    const struct stele_scrub_mark *mark = &log->scrub_mark;
    const int64_t base_offset = log->segments[at]->base_offset;
    struct stele_batch_header header;
    scrub->order = (struct stele_batch_order){
        .next_offset = base_offset, .gaps_below = log->compaction.state.gaps_below, .epoch = -1};
    *out_pos = 0;
    if (scrub->offset <= base_offset)
        return STELE_OK;
    if (mark->pos > 0 && mark->offset == scrub->offset && mark->segment_base == base_offset &&
        mark->cut_count == log->cut_count) {
        scrub->order.next_offset = mark->offset;
        scrub->order.epoch = mark->epoch;
        *out_pos = mark->pos;
        return STELE_OK;
    }
    const enum stele_err err = stele_log__find(log, at, scrub->offset, out_pos, &header);
    if (err == STELE_OK)
        scrub->order.next_offset = stele_min_i64(header.base_offset, scrub->offset);
    return err;
}

enum stele_err stele_log_scrub_begin(struct stele_log *log, struct stele_log_scrub *scrub)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    scrub->bytes = 0;
    scrub->offset = stele_max_i64(scrub->offset, log->log_start_offset);
    if (scrub->offset >= stele_min_i64(scrub->end_offset, log->log_end_offset)) {
        scrub->offset = stele_max_i64(scrub->offset, scrub->end_offset);
        return STELE_END;
    }
    if (stele_log__is_damaged(log, scrub->offset)) {
        scrub->offset = stele_log_damage_end(log, scrub->offset);
        return STELE_END;
    }
    const int at = stele_log__floor(log, scrub->offset);
    struct stele_segment *seg = log->segments[at];
    struct stele_segment_range range = {.pos = 0};
    scrub->segment_end_offset = at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : log->log_end_offset;
    scrub->doubt =
        (struct stele_log_doubt){.segment_base = seg->base_offset, .cut_count = log->cut_count, .mem = log->env->mem};
    err = seek(log, at, scrub, &range.pos);
    scrub->doubt.gaps_below = scrub->order.gaps_below;
    range.bytes = seg->bytes - range.pos;
    if (err == STELE_END || err == STELE_CORRUPT || (err == STELE_OK && range.bytes <= 0)) {
        const int64_t offset = scrub->offset;
        scrub->offset = scrub->segment_end_offset;
        return err == STELE_CORRUPT ? stele_log__report_damage(log, seg, offset, range.pos) : STELE_END;
    }
    if (err == STELE_OK)
        err = stele_log__pin_range(seg, &range, &scrub->doubt.slice);
    if (err == STELE_IO)
        return skip_unreadable(log, seg, scrub, scrub->offset, range.pos);
    if (err == STELE_OK)
        scrub->doubt.file = stele_cached_file_send(scrub->doubt.slice.file)->file;
    return stele_log__settle_read(log, err);
}

void stele_log_scrub_work(struct stele_log_scrub *scrub)
{
    struct stele_log_doubt *doubt = &scrub->doubt;
    struct stele_batch_order *order = &scrub->order;
    struct stele_scan scan;
    struct stele_scanned batch;
    stele_scan_init(&scan, doubt->mem);
    scan.background_bytes =
        (size_t)stele_min_i64(stele_max_i64(scrub->max_bytes / BUFFERS_PER_STEP, BUFFER_BYTES_MIN), BUFFER_BYTES_MAX);
    enum stele_err err =
        stele_scan_start(&scan, doubt->file, doubt->slice.pos, doubt->slice.pos + (int64_t)doubt->slice.bytes);
    while (err == STELE_OK && scrub->bytes < scrub->max_bytes && order->next_offset < scrub->end_offset) {
        err = stele_scan_next(&scan, &batch);
        if (err != STELE_OK)
            break;
        if (stele_batch_place(order, &batch.header) != STELE_BATCH_FOLLOWS ||
            stele_batch_last_offset(&batch.header) >= scrub->segment_end_offset) {
            err = STELE_CORRUPT;
            break;
        }
        order->next_offset = stele_batch_last_offset(&batch.header) + 1;
        order->epoch = batch.header.partition_leader_epoch;
        scrub->bytes += batch.bytes;
    }
    stele_scan_deinit(&scan);
    doubt->bad_pos = doubt->slice.pos + scrub->bytes;
    doubt->err = err == STELE_END ? STELE_OK : err;
}

/* The offset after the known damaged range in which the step stopped; 0: there is none. */
static int64_t known_damage_end(const struct stele_log *log, const struct stele_log_doubt *doubt)
{
    for (int i = 0; i < log->damaged_count; i++) {
        const struct stele_damaged_range *range = &log->damaged[i];
        if (range->segment_base == doubt->segment_base && range->pos <= doubt->bad_pos &&
            doubt->bad_pos < range->end_pos)
            return range->last_offset + 1;
    }
    return stele_log_damage_end(log, doubt->offset);
}

static enum stele_err take_corruption(struct stele_log *log, int at, struct stele_log_scrub *scrub)
{
    struct stele_log_doubt *doubt = &scrub->doubt;
    doubt->first_offset = scrub->order.next_offset;
    doubt->offset = stele_max_i64(doubt->first_offset, log->log_start_offset);
    if (doubt->offset >= scrub->segment_end_offset) { /* a corrupt base offset before it has taken its offsets */
        doubt->offset = scrub->segment_end_offset - 1;
        doubt->first_offset = -1;
    }
    const enum stele_err err = known_damage_end(log, doubt) > 0 ? STELE_OK : stele_log__note_damage(log, at, doubt);
    if (err == STELE_OK || err == STELE_DAMAGED_RANGE) {
        const int64_t end_offset = known_damage_end(log, doubt);
        scrub->offset = end_offset > scrub->offset ? end_offset : scrub->segment_end_offset;
    }
    return err;
}

enum stele_err stele_log_scrub_end(struct stele_log *log, struct stele_log_scrub *scrub)
{
    struct stele_log_doubt *doubt = &scrub->doubt;
    const int64_t end_pos = doubt->slice.pos + (int64_t)doubt->slice.bytes;
    stele_slice_release(&doubt->slice);
    const enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK || doubt->cut_count != log->cut_count)
        return err;
    const int at = stele_log__floor(log, doubt->segment_base);
    if (log->segments[at]->base_offset != doubt->segment_base || log->log_start_offset > scrub->offset)
        return STELE_OK; /* records were deleted meanwhile */
    if (doubt->err == STELE_CORRUPT)
        return take_corruption(log, at, scrub);
    if (doubt->err == STELE_IO)
        return skip_unreadable(log, log->segments[at], scrub, scrub->order.next_offset, doubt->bad_pos);
    if (doubt->err != STELE_OK)
        return stele_log__settle_read(log, doubt->err);
    scrub->offset = doubt->bad_pos == end_pos ? scrub->segment_end_offset : scrub->order.next_offset;
    log->scrub_mark = (struct stele_scrub_mark){.offset = scrub->order.next_offset,
                                                .segment_base = doubt->segment_base,
                                                .cut_count = log->cut_count,
                                                .pos = doubt->bad_pos,
                                                .epoch = scrub->order.epoch};
    return STELE_OK;
}
