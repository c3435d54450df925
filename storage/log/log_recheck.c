/* The job verifies the CRCs of the range. The event loop then checks the offsets and epochs, which no CRC covers,
 * against the log as it is by then. */
#include "storage/log/log_recheck.h"

#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

#include <string.h>

enum stele_err stele_log_recheck_begin(struct stele_log *log, int64_t offset, struct stele_log_doubt *out_doubt)
{
    const struct stele_damaged_range *range = NULL;
    enum stele_err err = stele_log__usable(log);
    for (int i = 0; i < log->damaged_count; i++) {
        const struct stele_damaged_range *other = &log->damaged[i];
        if (other->is_unreadable && other->first_offset >= offset &&
            (range == NULL || other->first_offset < range->first_offset))
            range = other;
    }
    if (err != STELE_OK || range == NULL)
        return err != STELE_OK ? err : STELE_END;
    struct stele_segment *seg = log->segments[stele_log__floor(log, range->segment_base)];
    const struct stele_segment_range bytes = {range->pos, stele_min_i64(range->end_pos, seg->bytes) - range->pos};
    if (seg->base_offset != range->segment_base || bytes.bytes <= 0)
        return STELE_END;
    *out_doubt = (struct stele_log_doubt){.offset = range->first_offset,
                                          .end_offset = range->last_offset + 1,
                                          .segment_base = seg->base_offset,
                                          .cut_count = log->cut_count,
                                          .mem = log->env->mem};
    err = stele_log__pin_range(seg, &bytes, &out_doubt->slice);
    if (err == STELE_OK)
        out_doubt->file = stele_cached_file_send(out_doubt->slice.file)->file;
    return stele_log__settle_read(log, err);
}

void stele_log_recheck_work(struct stele_log_doubt *doubt)
{
    const struct stele_slice *slice = &doubt->slice;
    struct stele_scanned batch;
    struct stele_scan scan;
    stele_scan_init(&scan, doubt->mem);
    /* Unlike a scan, this stops at the first failure, which can take a disk seconds. */
    enum stele_err err = stele_slice_load(doubt->mem, doubt->file, slice->pos, (int64_t)slice->bytes);
    if (err == STELE_OK)
        err = stele_scan_start(&scan, doubt->file, slice->pos, slice->pos + (int64_t)slice->bytes);
    else if (err == STELE_END)
        err = STELE_CORRUPT;
    while (err == STELE_OK)
        err = stele_scan_next(&scan, &batch);
    doubt->err = err == STELE_END ? STELE_OK : scan.has_met_unreadable ? STELE_IO : err;
    stele_scan_deinit(&scan);
}

struct recheck {
    struct stele_log *log;
    struct stele_damaged_range *range;
    struct stele_segment *seg;
    int64_t end_pos;
    struct stele_log_cursor cursor;
    bool has_producers;
    enum stele_err err; /* of apply_header */
};

/* Only recovery can put a transaction that it skipped into the producer state and the transaction indexes. */
static bool check_header(void *arg, const struct stele_batch_header *header)
{
    struct recheck *recheck = arg;
    const bool is_skipped = recheck->range->is_of_recovery && recheck->cursor.pos >= recheck->range->pos;
    recheck->has_producers = recheck->has_producers || (is_skipped && header->producer_id != STELE_NO_PRODUCER_ID);
    return !(is_skipped && (header->attributes & (STELE_BATCH_CONTROL | STELE_BATCH_TRANSACTIONAL)) != 0) &&
           stele_log__advance(&recheck->cursor, header);
}

/* Whether the batches fill the range. Errors: CORRUPT (they do not), IO, NO_MEMORY. */
static enum stele_err check_order(struct recheck *recheck)
{
    struct stele_log *log = recheck->log;
    struct stele_log_cursor *cursor = &recheck->cursor;
    const int64_t base_offset = recheck->seg->base_offset, end_offset = recheck->range->last_offset + 1;
    enum stele_err err = stele_log__seek_before(log, stele_log__floor(log, base_offset), recheck->range->pos, cursor);
    int64_t pos = cursor->pos;
    cursor->bound = end_offset;
    if (err == STELE_OK)
        err = stele_segment_walk(recheck->seg, &pos, recheck->end_pos, check_header, recheck);
    if (err != STELE_OK)
        return err == STELE_END ? STELE_CORRUPT : err;
    /* Behind a segment's last batch, files may be missing. */
    const bool may_end_in_gap =
        recheck->end_pos < recheck->seg->bytes
            ? end_offset <= cursor->gaps_below
            : stele_compaction_file_gap(&log->compaction, base_offset, cursor->next_offset, end_offset) != NULL;
    return pos == recheck->end_pos && (cursor->next_offset == end_offset || may_end_in_gap) ? STELE_OK : STELE_CORRUPT;
}

static bool apply_header(void *arg, const struct stele_batch_header *header)
{
    struct recheck *recheck = arg;
    const int64_t epochs_since =
        (int64_t)stele_epoch_cache_latest(&recheck->log->epochs) - header->partition_leader_epoch;
    recheck->err = check_header(recheck, header) ? STELE_OK : STELE_CORRUPT;
    if (recheck->err == STELE_OK && epochs_since < STELE_PROMOTION_EPOCH_GAP) /* or its producer is forgotten */
        recheck->err = stele_producers_apply_late(recheck->log->producers, header);
    return recheck->err == STELE_OK;
}

/* A start after a crash takes the producers from the snapshot at a segment's base, so that needs a new one. */
static enum stele_err add_producers(struct recheck *recheck)
{
    struct stele_log *log = recheck->log;
    int64_t pos = recheck->range->pos;
    recheck->cursor.pos = pos;
    recheck->cursor.next_offset = recheck->seg->base_offset;
    recheck->cursor.gaps_below = INT64_MAX; /* the order has been checked */
    const enum stele_err err = stele_segment_walk(recheck->seg, &pos, recheck->end_pos, apply_header, recheck);
    stele_producers_on_high_watermark(log->producers, log->high_watermark);
    if (err != STELE_OK || recheck->seg == stele_log__active(log))
        return recheck->err != STELE_OK ? recheck->err : err;
    return stele_log__active(log)->bytes == 0 ? stele_log__write_snapshot(log, log->log_end_offset)
                                              : stele_log_roll(log, STELE_REASON_DAMAGE);
}

static bool is_damaged_elsewhere(const struct recheck *recheck, int64_t first, int64_t end)
{
    for (int i = 0; i < recheck->log->damaged_count; i++) {
        const struct stele_damaged_range *other = &recheck->log->damaged[i];
        if (other != recheck->range && other->first_offset < end && other->last_offset >= first)
            return true;
    }
    return false;
}

/* An entry of the state file may stand for several ranges, and goes with the last of them. */
static enum stele_err forget(struct recheck *recheck)
{
    struct stele_log *log = recheck->log;
    struct stele_log_state *state = &log->state;
    const struct stele_log_state before = *state;
    const struct stele_damaged_range range = *recheck->range;
    (void)stele_log_state_keep_damage(state, 0, 0);
    for (int i = 0; i < before.damage_count; i++) {
        const struct stele_offset_span span = before.damage[i];
        if (span.end <= range.first_offset || span.first > range.last_offset ||
            is_damaged_elsewhere(recheck, span.first, span.end))
            state->damage[state->damage_count++] = span;
    }
    const enum stele_err err = stele_log__write_state(log, true);
    if (err != STELE_OK && !(err == STELE_NO_SPACE && state->generation == 0)) {
        state->damage_count = before.damage_count;
        memcpy(state->damage, before.damage, sizeof(state->damage));
        return err;
    }
    const struct stele_damaged_range *end = log->damaged + log->damaged_count--;
    memmove(recheck->range, recheck->range + 1, (size_t)(end - recheck->range - 1) * sizeof(range));
    stele_log__distrust_txns(log); /* checks have skipped the range */
    stele_trace(log->env, STELE_TRACE_LOG_READABLE, log->name, stele_cached_file_path(recheck->seg->file),
                range.first_offset, range.last_offset, 0);
    return STELE_OK;
}

static enum stele_err restore(struct recheck *recheck)
{
    struct stele_segment *seg = recheck->seg;
    const int64_t hidden_timestamp = seg->hidden_timestamp;
    stele_log__touch(recheck->log);
    enum stele_err err =
        recheck->range->is_of_recovery || seg->is_index_rebuilt ? stele_segment_heal_indexes(seg) : STELE_OK;
    seg->hidden_timestamp = stele_max_i64(seg->hidden_timestamp, hidden_timestamp); /* it may have other damage */
    if (err == STELE_OK && recheck->has_producers)
        err = add_producers(recheck);
    return err == STELE_OK ? forget(recheck) : err;
}

enum stele_err stele_log_recheck_end(struct stele_log *log, struct stele_log_doubt *doubt)
{
    struct recheck recheck = {.log = log, .end_pos = doubt->slice.pos + (int64_t)doubt->slice.bytes};
    for (int i = 0; i < log->damaged_count && doubt->cut_count == log->cut_count; i++) {
        struct stele_damaged_range *range = &log->damaged[i];
        if (range->is_unreadable && range->segment_base == doubt->segment_base && range->pos == doubt->slice.pos &&
            range->last_offset + 1 == doubt->end_offset)
            recheck.range = range;
    }
    stele_slice_release(&doubt->slice);
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    recheck.seg = log->segments[stele_log__floor(log, doubt->segment_base)];
    if (recheck.range == NULL || recheck.seg->base_offset != doubt->segment_base)
        return STELE_DAMAGED_RANGE;
    recheck.range->is_unreadable = doubt->err != STELE_CORRUPT;
    if (doubt->err != STELE_OK)
        return STELE_DAMAGED_RANGE;
    err = check_order(&recheck);
    if (err == STELE_OK)
        err = restore(&recheck);
    return err == STELE_CORRUPT ? STELE_DAMAGED_RANGE : stele_log__settle_read(log, err);
}
