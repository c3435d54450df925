/* The producer state and the transaction indexes of a log that is being opened. */
#include "storage/recovery/recover.h"

#include "base/guard.h"

enum { GUARD_REPLAY_RECORDS_DELETED_DAMAGE = 3471 };

static enum stele_err read_control(struct stele_recovery *rec, const struct stele_scanned *batch,
                                   struct stele_control *out_control)
{
    const enum stele_err err = batch->batch == NULL
                                   ? STELE_CORRUPT
                                   : stele_log__read_control(rec->env, batch->batch, &batch->header, out_control);
    return err == STELE_OK || err == STELE_NO_MEMORY ? err : STELE_CORRUPT;
}

/* Entries that are right stay as they are: below the recovery point they are synced, and written anew they were not. */
static enum stele_err note_aborted(struct stele_segment_scan *scan, const struct stele_aborted_txn *aborted)
{
    struct stele_txn_index *txns = &scan->seg->txns;
    enum stele_err err = STELE_OK;
    if (scan->txn_count < txns->count) {
        const struct stele_aborted_txn *have = &txns->entries[scan->txn_count];
        if (have->producer_id == aborted->producer_id && have->first_offset == aborted->first_offset &&
            have->last_offset == aborted->last_offset && have->last_stable_offset == aborted->last_stable_offset) {
            scan->txn_count++;
            return STELE_OK;
        }
        err = stele_txn_index_truncate(txns, have->last_offset);
    }
    if (err == STELE_OK)
        err = stele_txn_index_append(txns, aborted);
    scan->is_txn_changed = true;
    scan->txn_count = txns->count;
    return err;
}

/* The transaction that an abort marker ended left no batch: in a compacted log they are gone, and only the index still
 * tells of it. */
static void keep_aborted(struct stele_segment_scan *scan, const struct stele_batch_header *marker)
{
    const struct stele_txn_index *txns = &scan->seg->txns;
    if (scan->seg->base_offset >= scan->rec->log->compaction.state.gaps_below || scan->txn_count == txns->count)
        return;
    const struct stele_aborted_txn *have = &txns->entries[scan->txn_count];
    if (have->last_offset == marker->base_offset && have->producer_id == marker->producer_id)
        scan->txn_count++;
}

enum stele_err stele_recovery_apply_batch(struct stele_recovery *rec, struct stele_producers *producers,
                                          const struct stele_scanned *batch, struct stele_segment_scan *scan)
{
    const struct stele_batch_header *header = &batch->header;
    int64_t next = stele_batch_last_offset(header) + 1;
    bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
    struct stele_control control;
    if (next <= stele_producers_map_end(producers))
        return STELE_OK;
    stele_log__pass_deleted(rec->log, producers, rec->start, header->base_offset);
    /* A control batch without a record is what compaction leaves of a marker. */
    if (is_control ? header->record_count > 0 : header->producer_id != STELE_NO_PRODUCER_ID) {
        struct stele_completed_txn txn;
        enum stele_err err = is_control ? read_control(rec, batch, &control) : STELE_OK;
        if (err == STELE_OK)
            err = stele_producers_reserve(producers, header->producer_id, 1);
        if (err != STELE_OK)
            return err;
        bool is_completed = stele_producers_apply(producers, header, is_control ? &control : NULL, &txn);
        if (!is_completed && is_control && control.type == STELE_CONTROL_ABORT && scan != NULL)
            keep_aborted(scan, header);
        if (is_completed && txn.is_aborted && scan != NULL) {
            struct stele_aborted_txn aborted = {.producer_id = txn.producer_id,
                                                .first_offset = txn.first_offset,
                                                .last_offset = txn.last_offset,
                                                .last_stable_offset = stele_producers_lso_after(producers, &txn)};
            err = note_aborted(scan, &aborted);
            if (err != STELE_OK)
                return err;
        }
    }
    stele_producers_set_map_end(producers, next);
    return STELE_OK;
}

enum stele_err stele_recovery_drop_snapshot(struct stele_recovery *rec, int index)
{
    rec->is_changed = true;
    return stele_recovery_check(rec, stele_found_files_drop_snapshot(&rec->facts.files, index), NULL,
                                "a producer snapshot cannot be deleted");
}

/* Nothing examines a deleted batch later, so that is recorded at once, for stele_log__pass_deleted. */
static void note_skipped(struct stele_recovery *rec, const struct stele_replay_place *place, int64_t pos)
{
    if (place->next_offset < rec->start && STELE_GUARD(GUARD_REPLAY_RECORDS_DELETED_DAMAGE))
        (void)stele_log_state_add_damage(&rec->log->state, place->next_offset, place->next_offset + 1);
    if (rec->skipped_pos >= 0)
        return;
    rec->skipped_base = rec->log->segments[place->at]->base_offset;
    rec->skipped_pos = pos;
}

/* Applies the batches of one segment that lie in [map end, target). It goes on behind an invalid batch, and notes
 * where the first one is. */
static enum stele_err replay_segment(struct stele_recovery *rec, struct stele_producers *producers, int at,
                                     int64_t target)
{
    const struct stele_segment *seg = rec->log->segments[at];
    struct stele_replay_place place = {.at = at, .start_offset = rec->start, .next_offset = seg->base_offset};
    struct stele_file *file = NULL;
    struct stele_scanned batch;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    err = stele_scan_start(&rec->scan, file, 0, seg->bytes);
    while (err == STELE_OK) {
        const int64_t pos = rec->scan.pos;
        err = stele_segment_scan_next(seg, &rec->scan, &batch);
        if (err == STELE_CORRUPT) {
            place.has_skipped = true;
            note_skipped(rec, &place, rec->scan.pos);
            err = stele_scan_resync(&rec->scan, seg->base_offset);
            continue;
        }
        place.has_skipped |= err == STELE_OK && batch.pos != pos; /* known damage */
        if (err == STELE_OK && place.next_offset < target &&
            !stele_log__replay_advance(rec->log, &place, &batch.header)) {
            note_skipped(rec, &place, batch.pos);
            continue;
        }
        if (err != STELE_OK || batch.header.base_offset >= target)
            break;
        if (batch.header.base_offset >= stele_producers_map_end(producers))
            stele_log__replay_epoch(rec->log, producers, &batch.header);
        err = stele_recovery_apply_batch(rec, producers, &batch, NULL);
    }
    stele_cached_file_unpin(seg->file);
    return err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
}

/* Loads the newest good snapshot up to `target`; a bad one is deleted. Batches below the log start offset count too:
 * that offset may fall back, and the snapshots that are written from now on must know their transactions. */
static enum stele_err load_snapshot(struct stele_recovery *rec, struct stele_producers *producers, int64_t target)
{
    const bool counts_deleted = rec->log->segment_count > 0 && STELE_GUARD(267);
    const int64_t first = counts_deleted ? rec->log->segments[0]->base_offset : rec->start;
    for (int i = rec->facts.files.snapshot_count - 1; i >= 0; i--) {
        int64_t offset = rec->facts.files.snapshots[i];
        if (offset > target || offset < first || offset == 0) /* no producer has written before offset 0 */
            continue;
        enum stele_err err = stele_log__load_snapshot(rec->log, producers, offset);
        if (err == STELE_OK && stele_log__is_snapshot_stale(rec->log, producers, offset, rec->start))
            continue;
        if (err != STELE_CORRUPT && err != STELE_TOO_LARGE && err != STELE_NOT_FOUND)
            return err;
        stele_trace(rec->env, STELE_TRACE_LOG_SNAPSHOT_BAD, rec->open->name, stele_err_text(err), offset, 0, 0);
        if ((err = stele_recovery_drop_snapshot(rec, i)) != STELE_OK)
            return err;
    }
    stele_producers_clear(producers, first);
    return STELE_OK;
}

enum stele_err stele_recovery_state_at(struct stele_recovery *rec, struct stele_producers *producers, int64_t target)
{
    enum stele_err err = load_snapshot(rec, producers, target);
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, NULL, "a producer snapshot cannot be read");
    int64_t map_end = stele_producers_map_end(producers);
    stele_producers_resume_epoch(producers, stele_epoch_cache_epoch_at(&rec->log->epochs, map_end - 1));
    rec->is_close_due = map_end < target;
    for (int at = stele_log__floor(rec->log, map_end); at < rec->log->segment_count && map_end < target; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        if (seg->base_offset >= target)
            break;
        err = replay_segment(rec, producers, at, target);
        if (err != STELE_OK)
            return stele_recovery_check(rec, err, seg, "it cannot be read");
    }
    stele_log__pass_deleted(rec->log, producers, rec->start, target);
    stele_producers_set_map_end(producers, stele_max_i64(map_end, target));
    return STELE_OK;
}
