/* Reads one segment, and finds which of its batches are valid and in place. A segment's indexes, epochs and
 * transactions are rebuilt only from those. */
#include "storage/recovery/recover.h"

#include "base/guard.h"
#include "storage/segment/batch_order.h"

bool stele_recovery_is_below_point(const struct stele_recovery *rec, int64_t offset)
{
    int64_t wanted = stele_max_i64(offset, rec->start); /* what the log's start passed is nobody's loss */
    return wanted < rec->bounds.point ||
           (STELE_GUARD(122) && stele_log_state_is_damaged(&rec->facts.known, wanted, wanted + 1));
}

/* No CRC covers a base offset. A corrupt one shows when what comes after the batch fits its true place. */
static bool has_moved(const struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    const struct stele_log *log = scan->rec->log;
    const int64_t end = scan->expected + batch->header.last_offset_delta + 1;
    struct stele_batch_header next;
    if (batch->header.base_offset == scan->expected)
        return false;
    if (stele_log__header_after(log, scan->at, batch->pos + batch->bytes, &next))
        return next.base_offset == end;
    return scan->at + 1 < log->segment_count ? log->segments[scan->at + 1]->base_offset == end
                                             : end >= scan->rec->bounds.point;
}

/* Like a gap, a batch with fewer records than offsets shows a cleaning whose state is lost. A partition's only replica
 * keeps it, because it cannot refetch. */
static bool is_unknown_cleaning(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    return rec->open->is_replicated && header->record_count <= header->last_offset_delta &&
           header->base_offset >= rec->log->compaction.state.gaps_below;
}

/* In a partition's only replica, the epochs go down where a node has appended to copied segments. A corrupt epoch hits
 * one batch, so an import wants the file of epochs or the next batch to confirm it. */
static bool may_go_down(const struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    const struct stele_recovery *rec = scan->rec;
    const struct stele_batch_header *header = &batch->header;
    struct stele_batch_header next;
    if (rec->open->is_replicated || scan->expected >= rec->bounds.point ||
        header->partition_leader_epoch >= scan->epoch)
        return false;
    return scan->expected < rec->epochs_end ||
           stele_epoch_cache_epoch_at(&rec->epoch_file, header->base_offset) == header->partition_leader_epoch ||
           (stele_log__header_after(rec->log, scan->at, batch->pos + batch->bytes, &next) &&
            next.partition_leader_epoch < scan->epoch);
}

/* What a batch must be to follow the last one. It must also be of no older epoch: bytes of an earlier life of the file,
 * before a truncation, may lie behind a lost write. */
static bool follows(const struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    struct stele_recovery *rec = scan->rec;
    const struct stele_batch_header *header = &batch->header;
    const struct stele_batch_order order = {.next_offset = scan->expected,
                                            .gaps_below = rec->log->compaction.state.gaps_below,
                                            .epoch = may_go_down(scan, batch) ? -1 : scan->epoch};
    const enum stele_batch_place place = stele_batch_place(&order, header);
    if (place == STELE_BATCH_FOLLOWS && scan->expected < rec->epochs_end)
        stele_log__tolerate_epoch(rec->log, &rec->epochs, scan->at, batch);
    /* In an import, nothing tells which of the two epochs is the corrupt one. */
    if (place == STELE_BATCH_OLDER_EPOCH && rec->open->is_replicated &&
        scan->expected > stele_max_i64(rec->epochs_end, rec->start) && scan->expected < rec->bounds.point &&
        STELE_GUARD(138))
        rec->is_mixed = true;
    return place == STELE_BATCH_FOLLOWS && !stele_recovery_has_wrong_epoch(rec, header) &&
           !is_unknown_cleaning(rec, header) && stele_batch_last_offset(header) - scan->seg->base_offset <= INT32_MAX;
}

/* No checksum covers a base offset, and one that has grown looks like a legal gap. In a segment that is sealed and
 * synced, such a batch shows by overlapping what follows it, unless that one has fallen. Errors: CORRUPT (it does), IO.
 */
static enum stele_err check_after_gap(struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    const struct stele_log *log = scan->rec->log;
    const int64_t last_offset = stele_batch_last_offset(&batch->header);
    struct stele_batch_header next;
    int64_t bytes = 0;
    if (batch->header.base_offset == scan->expected || scan->at + 1 == log->segment_count)
        return STELE_OK;
    const int64_t bound = log->segments[scan->at + 1]->base_offset;
    if (bound > scan->rec->open->recovery_point &&
        stele_compaction_file_find(&log->compaction, scan->seg->base_offset) == NULL)
        return STELE_OK;
    if (last_offset >= bound)
        return STELE_CORRUPT;
    const enum stele_err err = stele_segment_header_at(scan->seg, batch->pos + batch->bytes, &next, &bytes);
    if (err != STELE_OK)
        return err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
    if (next.base_offset < scan->expected || next.base_offset > last_offset)
        return STELE_OK;
    scan->suspect_end = batch->pos + batch->bytes;
    if (stele_log__may_have_fallen(log, scan->at, scan->suspect_end + bytes, last_offset + 1))
        scan->suspect_end += bytes;
    return STELE_CORRUPT;
}

static enum stele_err take_batch(struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    struct stele_recovery *rec = scan->rec;
    const struct stele_batch_header *header = &batch->header;
    enum stele_err err = follows(scan, batch) ? check_after_gap(scan, batch) : STELE_CORRUPT;
    if (err == STELE_OK && scan->is_main &&
        (rec->open->layout == NULL ||
         stele_log_state_is_damaged(&rec->facts.known, header->base_offset, header->base_offset + 1)))
        err = stele_import_confirm_epoch(rec, scan->at, batch);
    if (err == STELE_CORRUPT && (header->base_offset == scan->expected || has_moved(scan, batch))) {
        scan->skipped_bytes = batch->bytes;
        scan->skipped_end = scan->expected + header->last_offset_delta + 1;
    }
    if (err == STELE_CORRUPT && header->base_offset > scan->expected &&
        header->partition_leader_epoch >= rec->last_epoch)
        scan->gap_pos = batch->pos;
    /* No crash tears records out of a batch and leaves its CRC valid. Any sealed segment may have been cleaned too. */
    if (header->base_offset == scan->expected && is_unknown_cleaning(rec, header) && STELE_GUARD(166))
        rec->bounds.point = stele_max_i64(rec->bounds.point,
                                          stele_max_i64(scan->skipped_end, stele_log__active(rec->log)->base_offset));
    if (err != STELE_OK)
        return err;
    if (scan->producers != NULL)
        err = stele_recovery_apply_batch(scan, batch);
    if (err == STELE_OK && scan->producers != NULL)
        err = stele_segment_index_batch(scan->seg, &rec->log->config, batch->pos, batch->bytes, header);
    if (err == STELE_INVALID_ARGUMENT)
        err = STELE_OK; /* an entry that does not fit is left out: the index is a hint */
    if (err == STELE_OK && scan->is_main)
        err = stele_recovery_take_epoch(rec, header, scan->at == 0 && batch->pos == 0);
    if (err != STELE_OK)
        return err;
    stele_header_sum_add(&scan->sum, batch->pos, header);
    scan->has_wrong_sum = scan->has_wrong_sum || stele_header_sum_differs(&scan->sum, &scan->seg->sum);
    if (!scan->has_wrong_sum)
        stele_segment_extend_sum(scan->seg, &scan->sum);
    if (scan->is_main)
        rec->last_epoch = header->partition_leader_epoch;
    scan->epoch = header->partition_leader_epoch;
    scan->expected = stele_batch_last_offset(header) + 1;
    return STELE_OK;
}

/* Sound batches behind damage say how far the offsets went. */
static enum stele_err learn_known_end(struct stele_segment_scan *scan, int64_t *out_end)
{
    struct stele_scan *reader = &scan->rec->scan;
    struct stele_scanned batch;
    int64_t end = stele_max_i64(scan->expected, scan->skipped_end);
    for (;;) {
        enum stele_err err = stele_scan_next(reader, &batch);
        if (err == STELE_CORRUPT && stele_scan_skip(reader))
            continue;
        if (err == STELE_END || err == STELE_CORRUPT)
            break;
        if (err != STELE_OK)
            return err;
        int64_t next = stele_batch_last_offset(&batch.header) + 1;
        if (batch.header.base_offset >= end && next - scan->seg->base_offset <= INT32_MAX)
            end = next;
    }
    *out_end = end;
    return STELE_OK;
}

/* The site BREAK within a segment, if the next valid batch begins at `offset`. */
static const struct stele_recovery_row *decide_within(const struct stele_segment_scan *scan, int64_t offset, bool logs)
{
    const struct stele_recovery *rec = scan->rec;
    const bool facts[STELE_FACTS_MAX] = {[STELE_BREAK_INVALID] = true,
                                         [STELE_BREAK_MISSING] = true,
                                         [STELE_BREAK_BELOW_START] = offset <= rec->start,
                                         [STELE_BREAK_BELOW_POINT] = stele_recovery_is_below_point(rec, scan->expected),
                                         [STELE_BREAK_UNREADABLE] = rec->scan.has_met_unreadable};
    return logs ? stele_recovery_case(&rec->facts.files, STELE_SITE_BREAK, facts, scan->expected)
                : stele_recovery_decide(STELE_SITE_BREAK, facts);
}

static bool may_go_on_at(const struct stele_segment_scan *scan, int64_t offset)
{
    return decide_within(scan, offset, false)->action != STELE_ACTION_TRUNCATE;
}

/* The first sound batch behind scan->bad_pos that may follow what was read. END: none. */
static enum stele_err find_behind(struct stele_segment_scan *scan, struct stele_scanned *out_batch)
{
    struct stele_recovery *rec = scan->rec;
    int64_t bound = stele_recovery_next_base(rec, scan->at, INT64_MAX);
    if (bound <= scan->expected || !may_go_on_at(scan, scan->expected + 1))
        return STELE_END;
    rec->scan.pos = scan->bad_pos + scan->skipped_bytes; /* a batch that checked, but for its place, was passed */
    enum stele_err err = stele_scan_resync(&rec->scan, scan->expected + 1);
    if (err == STELE_OK)
        err = stele_scan_next(&rec->scan, out_batch);
    while (err == STELE_OK && out_batch->pos < scan->suspect_end && STELE_GUARD(864)) {
        err = stele_scan_next(&rec->scan, out_batch);
        if (err == STELE_CORRUPT || (err == STELE_OK && out_batch->header.base_offset <= scan->expected))
            err = STELE_END;
    }
    if (err != STELE_OK)
        return err;
    const struct stele_batch_header *header = &out_batch->header;
    bool is_older = header->partition_leader_epoch >= 0 && header->partition_leader_epoch < rec->last_epoch;
    bool is_away = header->base_offset >= bound || !may_go_on_at(scan, header->base_offset);
    return is_away || (scan->is_main && is_older) ? STELE_END : STELE_OK;
}

/* Goes on behind what did not check, where that is damage and what lies behind is known to belong there. CORRUPT: there
 * is nothing to go on with. */
static enum stele_err resume(struct stele_segment_scan *scan, struct stele_file *file)
{
    struct stele_recovery *rec = scan->rec;
    struct stele_scanned batch;
    enum stele_err err = find_behind(scan, &batch);
    if (err == STELE_END) {
        err = stele_scan_start(&rec->scan, file, scan->bad_pos + scan->skipped_bytes, scan->seg->bytes);
        return err == STELE_OK ? STELE_CORRUPT : err;
    }
    if (err != STELE_OK)
        return err;
    struct stele_damaged_range range = {.first_offset = scan->expected,
                                        .last_offset = batch.header.base_offset - 1,
                                        .pos = scan->bad_pos,
                                        .end_pos = batch.pos};
    err = stele_recovery_damage(rec, decide_within(scan, batch.header.base_offset, true), scan->at, range);
    if (err == STELE_OK)
        err = stele_segment_add_joint(scan->seg, batch.header.base_offset, batch.pos);
    if (err != STELE_OK)
        return err;
    scan->bad_pos = -1;
    scan->skipped_bytes = scan->skipped_end = 0;
    scan->expected = batch.header.base_offset;
    return stele_scan_start(&rec->scan, file, batch.pos, scan->seg->bytes);
}

/* Whether unreadable bytes after the last valid batch may hold offsets that nothing else tells of. A checkpoint has the
 * log end offset only if the log was closed. */
static bool is_end_unknown(const struct stele_segment_scan *scan)
{
    const struct stele_log_open *open = scan->rec->open;
    const int64_t closed_end =
        open->was_clean || open->was_open ? stele_max_i64(open->recovery_point, open->expected.end_offset) : -1;
    const int64_t point = stele_max_i64(open->recovery_point, open->written_end);
    return !open->is_replicated && scan->rec->scan.unreadable_end > scan->bad_pos &&
           (closed_end <= scan->expected || closed_end > point);
}

static int64_t first_pos(const struct stele_segment_scan *scan)
{
    return scan->from == NULL ? 0 : scan->from->pos;
}

static enum stele_err read_batches(struct stele_segment_scan *scan, struct stele_file *file)
{
    struct stele_recovery *rec = scan->rec;
    struct stele_scanned batch;
    enum stele_err err = stele_scan_start(&rec->scan, file, first_pos(scan), scan->seg->bytes);
    while (err == STELE_OK) {
        err = stele_scan_next(&rec->scan, &batch);
        if (err == STELE_CORRUPT)
            scan->bad_pos = rec->scan.pos;
        if (err == STELE_OK)
            err = take_batch(scan, &batch);
        if (err == STELE_CORRUPT && scan->bad_pos < 0)
            scan->bad_pos = batch.pos;
        /* Nobody knows what an unreadable sector held, so it is never cut as a torn tail. */
        if (STELE_GUARD(132) && err == STELE_CORRUPT && rec->scan.has_met_unreadable && scan->expected >= rec->start)
            rec->bounds.point = stele_max_i64(rec->bounds.point, scan->expected + 1);
        if (err == STELE_CORRUPT)
            err = resume(scan, file);
    }
    if (err == STELE_CORRUPT && scan->is_main && scan->at == rec->log->segment_count - 1) {
        err = learn_known_end(scan, &rec->known_end);
        const bool facts[STELE_FACTS_MAX] = {[STELE_END_UNKNOWN] = err == STELE_OK && is_end_unknown(scan)};
        if (stele_recovery_case(&rec->facts.files, STELE_SITE_END, facts, scan->expected)->action == STELE_ACTION_FAIL)
            return stele_recovery_check(rec, STELE_IO, scan->seg,
                                        "its end is unreadable, so the log end offset is unknown ('stele log salvage' "
                                        "copies the readable batches)");
    }
    return err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
}

/* A transaction index that changed, with its name: the other indexes, which this segment may have been read for, must
 * not be there for good without it. */
static enum stele_err sync_txns(struct stele_recovery *rec, struct stele_segment *seg)
{
    enum stele_err err = stele_txn_index_write(&seg->txns);
    if (err == STELE_OK && seg->txns.exists)
        err = stele_log__sync_file(rec->log, seg->txns.file);
    return err == STELE_OK ? stele_found_files_sync(&rec->facts.files) : err;
}

/* Whether valid batches hold exactly the offsets of the manifest's entry, in another number of bytes. */
static bool is_of_another_log(const struct stele_segment_scan *scan)
{
    const struct stele_segment *seg = scan->seg;
    const struct stele_layout_segment *entry = stele_log_layout_find(scan->rec->open->layout, seg->base_offset);
    return entry != NULL && entry->end_offset <= scan->rec->bounds.durable_end && entry->sum_bytes == entry->bytes &&
           entry->swap_crc == stele_log__swap_crc(scan->rec->log, seg->base_offset) &&
           entry->end_offset == scan->expected && scan->bad_pos < 0 && seg->joint_count == 0 &&
           seg->bytes != entry->bytes && STELE_GUARD(1934);
}

/* If the batches are valid but not those that were recorded, any of them may be the wrong one. */
static enum stele_err settle_sum(const struct stele_segment_scan *scan)
{
    const struct stele_segment *seg = scan->seg;
    const struct stele_damaged_range range = {.first_offset = seg->base_offset,
                                              .last_offset =
                                                  stele_recovery_next_base(scan->rec, scan->at, scan->expected) - 1,
                                              .end_pos = seg->bytes};
    const bool facts[STELE_FACTS_MAX] = {[STELE_RANGE_NOT_LISTED] = is_of_another_log(scan),
                                         [STELE_RANGE_WRONG_SUM] = scan->has_wrong_sum && STELE_GUARD(618)};
    return seg->base_offset < scan->rec->start ? STELE_OK
                                               : stele_recovery_settle_range(scan->rec, scan->at, range, facts);
}

enum stele_err stele_recovery_scan(struct stele_segment_scan *scan)
{
    struct stele_recovery *rec = scan->rec;
    struct stele_segment *seg = scan->seg;
    struct stele_file *file = NULL;
    enum stele_err err = STELE_OK;
    scan->expected = seg->base_offset;
    scan->bad_pos = scan->gap_pos = -1;
    scan->epoch = scan->is_main ? rec->last_epoch : -1;
    rec->scan.has_met_unreadable = false;
    rec->scan.unreadable_end = 0;
    seg->joint_count = 0;
    if (scan->from != NULL) {
        scan->expected = scan->from->offset;
        scan->epoch = rec->last_epoch = (int32_t)scan->from->last_epoch;
        scan->sum = (struct stele_header_sum){(int32_t)scan->from->sum_bytes, (uint32_t)scan->from->sum_crc};
        scan->txn_count = (int)scan->from->txns.count;
    } else if (scan->producers != NULL) {
        err = stele_segment_restart_indexes(seg);
    }
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, seg, "its indexes cannot be rebuilt");
    if (seg->bytes > 0) { /* of thousands of partitions most may be empty */
        err = stele_cached_file_pin(seg->file, &file);
        if (err == STELE_OK) {
            err = read_batches(scan, file);
            stele_cached_file_unpin(seg->file);
        }
    }
    if (err == STELE_OK)
        err = settle_sum(scan);
    if (err == STELE_OK && scan->producers != NULL && scan->txn_count < seg->txns.count) {
        scan->is_txn_changed = true;
        err = stele_txn_index_truncate(&seg->txns, seg->txns.entries[scan->txn_count].last_offset);
    }
    scan->is_txn_changed = scan->is_txn_changed || seg->txns.is_replace_due;
    /* What lies below the recovery point must be as durable as it was. */
    if (err == STELE_OK && scan->is_txn_changed && seg->base_offset < rec->open->recovery_point)
        err = sync_txns(rec, seg);
    rec->is_changed = rec->is_changed || scan->is_txn_changed;
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, seg, "it cannot be read or its indexes cannot be written");
    rec->report.segments_scanned++;
    rec->report.bytes_scanned += seg->bytes - first_pos(scan);
    return STELE_OK;
}
