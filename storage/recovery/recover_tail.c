/* Gathers the facts of a synced segment from its files' sizes, its indexes and its last batches. */
#include "storage/recovery/recover.h"

#include "base/guard.h"
#include "storage/segment/batch_order.h"

bool stele_recovery_is_as_recorded(const struct stele_recovery *rec, const struct stele_segment *seg)
{
    const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
    return entry != NULL && entry->end_offset <= rec->bounds.durable_end && entry->bytes == seg->bytes &&
           (entry->swap_crc == stele_log__swap_crc(rec->log, seg->base_offset) || !STELE_GUARD(615));
}

/* Reads from the batch of the last index entry on. CORRUPT: an entry or a batch is not what it should be, or entries
 * are missing (restarts of Kafka leave gaps of more than one interval, but not of many). */
static enum stele_err read_tail(struct stele_recovery *rec, struct stele_segment *seg,
                                const struct stele_offset_entry *entry, const struct stele_time_entry *time)
{
    struct stele_scanned batch;
    struct stele_file *file = NULL;
    bool is_first = true, has_no_time = time->timestamp == -1 && time->offset == seg->base_offset;
    bool is_time_sound =
        has_no_time || (time->timestamp >= 0 && time->offset >= seg->base_offset && time->offset < entry->offset);
    int64_t end = seg->base_offset;
    if (seg->bytes == 0 && entry->pos == 0 && is_time_sound) {
        rec->end = end;
        return STELE_OK;
    }
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    err = entry->pos > seg->bytes ? STELE_CORRUPT : stele_scan_start(&rec->scan, file, entry->pos, seg->bytes);
    while (err == STELE_OK) {
        err = stele_scan_next(&rec->scan, &batch);
        if (err != STELE_OK)
            break;
        int64_t last = stele_batch_last_offset(&batch.header);
        const struct stele_batch_order order = {end, rec->log->compaction.state.gaps_below, -1};
        const bool is_placed = is_first && entry->pos > 0
                                   ? last == entry->offset
                                   : stele_batch_place(&order, &batch.header) == STELE_BATCH_FOLLOWS;
        if (!is_placed || stele_recovery_has_wrong_epoch(rec, &batch.header) ||
            (batch.pos - entry->pos > 4 * rec->log->config.index_interval_bytes &&
             !stele_offset_index_is_full(&seg->offsets)))
            err = STELE_CORRUPT;
        if (err == STELE_OK && rec->is_tail_unindexed)
            err = stele_segment_index_batch(seg, &rec->log->config, batch.pos, batch.bytes, &batch.header);
        is_time_sound = is_time_sound || (last == time->offset && batch.header.max_timestamp == time->timestamp);
        seg->last = stele_segment_last_of(batch.pos, &batch.header);
        is_first = false;
        end = last + 1;
        rec->last_epoch = batch.header.partition_leader_epoch;
    }
    stele_cached_file_unpin(seg->file);
    /* An entry at the end of the file names a batch that is not there. */
    if (err == STELE_END && ((is_first && entry->pos > 0) || !is_time_sound))
        err = STELE_CORRUPT;
    if (err != STELE_END)
        return err;
    rec->end = end;
    return STELE_OK;
}

/* CORRUPT: it does not rise above the one before, as when a cut of an older, longer index was lost. */
static enum stele_err last_time_entry(struct stele_segment *seg, struct stele_time_entry *out_entry)
{
    struct stele_time_entry before;
    int64_t count = 0;
    enum stele_err err = stele_time_index_last(&seg->times, out_entry);
    if (err == STELE_OK)
        err = stele_index_count(&seg->times, &count);
    if (err != STELE_OK || count < 2)
        return err;
    err = stele_time_index_entry(&seg->times, count - 2, &before);
    if (err == STELE_OK && (before.timestamp >= out_entry->timestamp || before.offset > out_entry->offset))
        err = STELE_CORRUPT;
    return err;
}

enum stele_err stele_recovery_read_tail(struct stele_recovery *rec, int at, bool *out_is_valid)
{
    struct stele_segment *seg = rec->log->segments[at];
    struct stele_offset_entry entry;
    struct stele_time_entry time;
    int64_t compared = 0;
    rec->last_epoch = -1;
    enum stele_err err = stele_offset_index_lookup(&seg->offsets, INT64_MAX, &entry, &compared);
    if (err == STELE_OK)
        err = last_time_entry(seg, &time);
    if (err == STELE_OK)
        err = read_tail(rec, seg, &entry, &time);
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_recovery_check(rec, err, seg, "it cannot be read");
    if (err == STELE_OK)
        seg->bytes_since_entry = seg->bytes - entry.pos;
    *out_is_valid = err == STELE_OK;
    return STELE_OK;
}

enum stele_err stele_recovery_overlaps(struct stele_recovery *rec, int at, bool *out_overlaps)
{
    struct stele_segment *seg = rec->log->segments[at];
    struct stele_batch_header header;
    int64_t pos = 0;
    *out_overlaps = false;
    if (!rec->open->is_replicated)
        return STELE_OK;
    enum stele_err err = stele_segment_find(seg, rec->log->segments[at + 1]->base_offset, &pos, &header);
    stele_segment_attach(seg, NULL);
    *out_overlaps = err == STELE_OK;
    return err == STELE_OK || err == STELE_END || err == STELE_CORRUPT
               ? STELE_OK
               : stele_recovery_check(rec, err, seg, "it cannot be read");
}

/* Whether the valid batches end before the next segment begins. Reads at most one index interval. */
static enum stele_err look_at_sealed(struct stele_recovery *rec, int at, bool *out_is_short)
{
    struct stele_segment *seg = rec->log->segments[at];
    const int64_t next_base = rec->log->segments[at + 1]->base_offset;
    struct stele_batch_header header;
    int64_t pos = 0;
    *out_is_short = false;
    const struct stele_compaction_file *file = &rec->log->compaction;
    if (next_base <= stele_max_i64(rec->start, stele_max_i64(rec->imported_below, file->lost_below)))
        return STELE_OK;
    const struct stele_compacted_segment *listed = stele_compaction_file_find(file, seg->base_offset);
    if (listed != NULL && listed->next_offset == next_base)
        return STELE_OK; /* it is compared with its entry */
    enum stele_err err = stele_segment_find(seg, next_base - 1, &pos, &header);
    if (err == STELE_OK && rec->open->is_replicated && STELE_GUARD(139) && stele_recovery_has_wrong_epoch(rec, &header))
        err = STELE_CORRUPT; /* it may be from a backup, and end with records that were truncated since */
    if (err == STELE_END && stele_compaction_file_gap(file, seg->base_offset, -1, next_base) != NULL) {
        int64_t end_offset = 0;
        err = stele_segment_end_before(seg, next_base, &end_offset);
        if (err == STELE_OK && !stele_recovery_is_gap(rec, at, end_offset))
            err = STELE_END;
    }
    stele_segment_attach(seg, NULL); /* unmaps the index: no budget bounds the maps of a log that is being opened */
    *out_is_short = err == STELE_END || err == STELE_CORRUPT;
    return err == STELE_OK || *out_is_short ? STELE_OK : stele_recovery_check(rec, err, seg, "it cannot be read");
}

/* The indexes of a segment this small have no entry but the closing one, so its batches tell more at less cost. */
static enum stele_err activate_last(struct stele_recovery *rec, struct stele_segment *seg)
{
    rec->is_tail_unindexed =
        stele_recovery_is_as_recorded(rec, seg) ? seg->bytes <= rec->log->config.index_interval_bytes : seg->bytes == 0;
    if (!rec->is_tail_unindexed)
        return stele_segment_activate(seg);
    const enum stele_err err = stele_segment_restart_indexes(seg);
    seg->is_unsynced = false;
    return err;
}

/* After a clean stop. The metadata log can then have batches that the manifest lacks, because they were not committed.
 */
static enum stele_err look_at_last(struct stele_recovery *rec, int at, bool facts[STELE_FACTS_MAX])
{
    struct stele_segment *seg = rec->log->segments[at];
    bool is_valid = false;
    enum stele_err err =
        stele_recovery_check(rec, activate_last(rec, seg), seg, "cannot read the segment or its indexes");
    if (err == STELE_OK)
        err = stele_recovery_read_tail(rec, at, &is_valid);
    if (err == STELE_OK && is_valid && rec->open->layout == NULL)
        err = stele_import_epochs(rec, rec->end);
    const bool has_epochs = rec->end <= stele_max_i64(rec->epochs_end, rec->start);
    facts[STELE_SEGMENT_UNLISTED] = is_valid && !has_epochs && rec->open->layout != NULL;
    /* No later entry of the transaction index could follow one that is beyond the end. */
    facts[STELE_SEGMENT_BAD_TAIL] =
        !is_valid || !has_epochs ||
        stele_aborted_txn_find(seg->txns.entries, seg->txns.count, rec->end) < seg->txns.count;
    return err;
}

enum stele_err stele_recovery_look_at(struct stele_recovery *rec, int at, const struct stele_recovery_row **out_row)
{
    const struct stele_found_segment *found = &rec->facts.files.segments[at];
    struct stele_segment *seg = rec->log->segments[at];
    const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
    const bool is_last = at + 1 == rec->log->segment_count;
    const int64_t bound = is_last ? INT64_MAX : rec->log->segments[at + 1]->base_offset + 1;
    const bool is_deleted = !is_last && rec->log->segments[at + 1]->base_offset <= rec->start;
    bool facts[STELE_FACTS_MAX] = {
        /* An earlier start may have been stopped while it rebuilt the indexes (stele_leftovers_mark_rebuild). */
        [STELE_SEGMENT_NO_INDEX] = !found->has[STELE_FILE_INDEX] || !found->has[STELE_FILE_TIMES] ||
                                   (found->was_being_deleted && !rec->open->was_clean),
        [STELE_SEGMENT_KNOWN_DAMAGE] =
            !is_deleted && stele_log_state_is_damaged(&rec->facts.known, seg->base_offset, bound),
        /* One that a swap has written since is not damaged for that, but only a scan gives it its sums. */
        [STELE_SEGMENT_UNLISTED] =
            is_last ? entry != NULL && entry->bytes != seg->bytes
                    : rec->open->layout != NULL && !stele_recovery_is_as_recorded(rec, seg) && STELE_GUARD(619)};
    enum stele_err err =
        !facts[STELE_SEGMENT_NO_INDEX] && found->has[STELE_FILE_TXNS] ? stele_txn_index_load(&seg->txns) : STELE_OK;
    facts[STELE_SEGMENT_BAD_TXN_INDEX] = err == STELE_CORRUPT;
    err = stele_recovery_check(rec, err == STELE_CORRUPT ? STELE_OK : err, seg,
                               "cannot read the segment's transaction index");
    if (err == STELE_OK && stele_recovery_decide(STELE_SITE_SEGMENT, facts)->action == STELE_ACTION_KEEP)
        err = is_last ? look_at_last(rec, at, facts) : look_at_sealed(rec, at, &facts[STELE_SEGMENT_BAD_TAIL]);
    if (err == STELE_OK)
        *out_row = stele_recovery_case(&rec->facts.files, STELE_SITE_SEGMENT, facts, seg->base_offset);
    return err;
}
