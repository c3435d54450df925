/* The producer state and the transaction indexes of a log that is being opened. */
#include "storage/recovery/recover.h"

#include "base/guard.h"

enum { GUARD_EXAMINES_EVERY_SKIPPED_BATCH = 3474 };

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

enum stele_err stele_recovery_apply_batch(struct stele_segment_scan *scan, const struct stele_scanned *batch)
{
    struct stele_replayed done;
    stele_producers_enter_epoch(scan->producers, batch->header.partition_leader_epoch);
    const enum stele_err err = stele_replay_apply(scan->rec->log, scan->producers, scan->rec->start, batch, &done);
    if (err != STELE_OK || !done.is_abort_marker)
        return err;
    if (!done.has_ended_txn) {
        keep_aborted(scan, &batch->header);
        return STELE_OK;
    }
    const struct stele_aborted_txn aborted = {.producer_id = done.txn.producer_id,
                                              .first_offset = done.txn.first_offset,
                                              .last_offset = done.txn.last_offset,
                                              .last_stable_offset =
                                                  stele_producers_lso_after(scan->producers, &done.txn)};
    return note_aborted(scan, &aborted);
}

enum stele_err stele_recovery_drop_snapshot(struct stele_recovery *rec, int index)
{
    rec->is_changed = true;
    return stele_recovery_check(rec, stele_found_files_drop_snapshot(&rec->facts.files, index), NULL,
                                "a producer snapshot cannot be deleted");
}

/* The log cannot examine a batch before its offsets are settled. */
static enum stele_err note_skipped(void *arg, int at, int64_t pos)
{
    struct stele_recovery *rec = arg;
    if (rec->skipped_count > 0 && !STELE_GUARD(GUARD_EXAMINES_EVERY_SKIPPED_BATCH))
        return STELE_OK;
    if (rec->skipped_count == rec->skipped_capacity) {
        const size_t capacity = 2 * rec->skipped_capacity + 1;
        struct stele_skipped_batch *skipped =
            stele_mem_resize(rec->env->mem, STELE_MEM_LOG, rec->skipped, capacity * sizeof(*skipped));
        if (skipped == NULL)
            return STELE_NO_MEMORY;
        rec->skipped = skipped;
        rec->skipped_capacity = capacity;
    }
    rec->skipped[rec->skipped_count++] = (struct stele_skipped_batch){rec->log->segments[at]->base_offset, pos};
    return STELE_OK;
}

enum stele_err stele_recovery_examine_skipped(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const int known = log->damaged_count;
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < rec->skipped_count && err == STELE_OK && STELE_GUARD(265); i++) {
        const struct stele_skipped_batch *batch = &rec->skipped[i];
        const int at = stele_log__floor(log, batch->segment_base);
        if (log->segments[at]->base_offset == batch->segment_base)
            err = stele_log__examine(log, at, batch->pos, batch->pos);
        err = err == STELE_DAMAGED_RANGE ? STELE_OK : err;
    }
    for (int i = known; i < log->damaged_count; i++) {
        log->damaged[i].is_of_recovery = rec->report.found_damage = true;
        log->is_as_closed = false;
    }
    return err;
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
        if (err == STELE_OK && stele_replay_is_snapshot_stale(rec->log, producers, offset, rec->start))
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
    if (map_end >= target)
        return STELE_OK;
    const struct stele_replay replay = {.log = rec->log,
                                        .producers = producers,
                                        .scan = &rec->scan,
                                        .start_offset = rec->start,
                                        .end_offset = target,
                                        .imported_below = rec->imported_below,
                                        .on_skipped = note_skipped,
                                        .arg = rec};
    int at = stele_log__floor(rec->log, map_end);
    err = stele_replay_run(&replay, at, 0, &at);
    return err == STELE_OK ? STELE_OK : stele_recovery_check(rec, err, rec->log->segments[at], "it cannot be read");
}
