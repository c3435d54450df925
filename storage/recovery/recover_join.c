/* Scans segments in order, and settles what lies between the valid batches of one and the next.
 *
 * A truncation deletes the later segments first, durably and the last one first, and then the tail. So a crash in
 * between leaves a log that is truncated at the same place again, and no later write is mixed with old bytes. */
#include "storage/recovery/recover.h"

#include "base/guard.h"

enum {
    GUARD_RECORDS_DELETED_HOLE = 3406,
    GUARD_SNAPSHOT_AFTER_DELETED_HOLE = 3431,
    GUARD_REWRITTEN_SNAPSHOT_IS_SYNCED = 3436,
    GUARD_REBUILT_SNAPSHOT_IS_WRITTEN = 3478,
};

/* A truncation that did not become durable has left one of the two segments, and the newer epoch tells which. If they
 * hold committed records, files of two copies were mixed, and a replica that can refetch trusts none of them. */
static enum stele_err settle_overlap(struct stele_recovery *rec, int at, enum stele_recovery_action *out_action)
{
    struct stele_log *log = rec->log;
    struct stele_segment *seg = log->segments[at];
    struct stele_batch_header header = {.partition_leader_epoch = -1};
    int64_t bytes = 0;
    const enum stele_err err = stele_segment_header_at(seg, 0, &header, &bytes);
    if (err != STELE_OK && err != STELE_END && err != STELE_CORRUPT)
        return stele_recovery_check(rec, err, seg, "it cannot be read");
    const bool is_refetchable = rec->open->is_replicated && stele_recovery_is_below_point(rec, seg->base_offset);
    const bool facts[STELE_FACTS_MAX] = {[STELE_OVERLAP_IS_EMPTY] = err != STELE_OK,
                                         [STELE_OVERLAP_REFETCHABLE] = is_refetchable && STELE_GUARD(133),
                                         [STELE_OVERLAP_IS_OLDER] = rec->last_epoch > header.partition_leader_epoch,
                                         [STELE_OVERLAP_IS_NEWER] = header.partition_leader_epoch > rec->last_epoch,
                                         [STELE_OVERLAP_BELOW_POINT] = stele_recovery_is_below_point(rec, rec->end)};
    const struct stele_recovery_row *row =
        stele_recovery_case(&rec->facts.files, STELE_SITE_OVERLAP, facts, seg->base_offset);
    *out_action = row->action;
    if (row->action == STELE_ACTION_DELETE)
        return stele_recovery_delete(rec, row, at, STELE_REASON_AFTER_CUT);
    if (row->action == STELE_ACTION_TRUNCATE)
        return stele_recovery_truncate(rec, row, at - 1, seg->base_offset, -1);
    if (row->action == STELE_ACTION_FAIL)
        return stele_recovery_check(rec, STELE_CORRUPT, seg, "it begins before the segment before it ends");
    rec->is_mixed = true; /* the whole log becomes damage once its end is known */
    rec->last_epoch = -1;
    stele_producers_clear(log->producers, seg->base_offset);
    stele_epoch_cache_truncate_from_end(&log->epochs, stele_max_i64(seg->base_offset, rec->epochs_end));
    return STELE_OK;
}

/* The first offset that must exist after the valid batches. It lies past a recorded gap, also when a truncation into
 * that gap has shortened the file and not yet removed the later segments. */
static int64_t past_gap(const struct stele_segment_scan *scan, int64_t next_base)
{
    const struct stele_compacted_segment *gap =
        stele_compaction_file_gap(&scan->rec->log->compaction, scan->seg->base_offset, scan->expected, -1);
    return scan->is_main && gap != NULL && gap->next_offset <= next_base ? gap->next_offset : scan->expected;
}

static enum stele_err settle_break(const struct stele_segment_scan *scan)
{
    struct stele_recovery *rec = scan->rec;
    const int64_t next_base = stele_recovery_next_base(rec, scan->at, INT64_MAX), wanted = past_gap(scan, next_base);
    const bool is_last = scan->at + 1 == rec->log->segment_count, is_invalid = scan->bad_pos >= 0;
    const bool facts[STELE_FACTS_MAX] = {
        [STELE_BREAK_INVALID] = is_invalid,
        [STELE_BREAK_MISSING] = is_invalid ? wanted < next_base
                                           : !is_last && scan->expected < next_base &&
                                                 !stele_recovery_is_gap(rec, scan->at, scan->expected),
        [STELE_BREAK_BELOW_START] = next_base <= rec->start,
        [STELE_BREAK_BELOW_POINT] = !scan->is_main || stele_recovery_is_below_point(rec, wanted),
        [STELE_BREAK_UNREADABLE] = rec->scan.has_met_unreadable};
    const struct stele_recovery_row *row =
        stele_recovery_case(&rec->facts.files, STELE_SITE_BREAK, facts, scan->expected);
    const struct stele_damaged_range range = {.first_offset = scan->expected,
                                              .last_offset = next_base - 1,
                                              .pos = is_invalid ? scan->bad_pos : scan->seg->bytes,
                                              .end_pos = INT64_MAX};
    /* A later open may have lost the log start offset, and must not take this hole for a lost tail. */
    if (facts[STELE_BREAK_MISSING] && facts[STELE_BREAK_BELOW_START] && STELE_GUARD(GUARD_RECORDS_DELETED_HOLE))
        (void)stele_log_state_add_damage(&rec->log->state, scan->expected, next_base);
    if (row->action == STELE_ACTION_DAMAGE && is_last)
        rec->damage_pos = scan->bad_pos; /* the site END knows how far it reaches */
    else if (row->action == STELE_ACTION_DAMAGE)
        return stele_recovery_damage(rec, row, scan->at, range);
    if (row->action == STELE_ACTION_UNPAD) /* preallocated zeros, or an old tail that a roll has not removed durably */
        return stele_recovery_truncate(rec, row, scan->at, scan->expected, scan->bad_pos);
    if (row->action != STELE_ACTION_TRUNCATE)
        return STELE_OK;
    rec->report.cut_offset = scan->expected;
    rec->report.is_cut_at_gap = is_invalid && scan->gap_pos == scan->bad_pos;
    const enum stele_err err = stele_recovery_delete_from(rec, row, scan->at + 1, STELE_REASON_AFTER_CUT);
    return err == STELE_OK && is_invalid ? stele_recovery_truncate(rec, row, scan->at, scan->expected, scan->bad_pos)
                                         : err;
}

/* `*out_is_void`: the segment's end was stale, so what was derived from it is too. */
static enum stele_err scan_main(struct stele_recovery *rec, int at, const struct stele_stored_point *from,
                                bool *out_is_void)
{
    struct stele_log *log = rec->log;
    struct stele_segment_scan scan = {
        .rec = rec, .seg = log->segments[at], .at = at, .producers = log->producers, .is_main = true, .from = from};
    enum stele_err err = stele_recovery_scan(&scan);
    if (err != STELE_OK)
        return err;
    STELE_METRIC_ADD(rec->env->metrics, log_recoveries, 1);
    rec->end = scan.expected;
    rec->known_end = stele_max_i64(rec->known_end, rec->end);
    scan.seg->txns.checked_from =
        from == NULL ? scan.seg->base_offset : stele_min_i64(from->txn_checked_from, from->offset);
    scan.seg->txns.stable_offset = at + 1 < log->segment_count ? stele_log__stable_at(log, rec->end) : 0;
    while (stele_recovery_next_base(rec, at, INT64_MAX) < rec->end) {
        enum stele_recovery_action action = STELE_ACTION_FAIL;
        err = settle_overlap(rec, at + 1, &action);
        *out_is_void = action == STELE_ACTION_TRUNCATE;
        if (err != STELE_OK || action != STELE_ACTION_DELETE)
            return err;
    }
    return settle_break(&scan);
}

static enum stele_err write_snapshot(struct stele_recovery *rec, int64_t base_offset)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    /* After lost deleted batches, the producer state may have an open transaction whose marker was among them. */
    if (STELE_GUARD(GUARD_SNAPSHOT_AFTER_DELETED_HOLE))
        stele_replay_pass_deleted(rec->log, rec->log->producers, rec->start, base_offset);
    const enum stele_err err = stele_log__write_snapshot(rec->log, base_offset);
    if (err != STELE_OK || base_offset >= rec->bounds.point || !STELE_GUARD(GUARD_REWRITTEN_SNAPSHOT_IS_SYNCED))
        return err;
    /* A later start may begin after this snapshot, and would not notice that a power loss has torn it. */
    stele_segment_name(base_offset, ".snapshot", name);
    return stele_log__sync_name(rec->env->vfs, rec->open->dir, name);
}

/* Sets the producer state to that at the scan's first segment. If the snapshot there was torn or missing, it is written
 * again, because retention may delete the batches that have just stood in for it. */
static enum stele_err begin_producers(struct stele_recovery *rec, int64_t base_offset)
{
    enum stele_err err = stele_recovery_state_at(rec, rec->log->producers, base_offset);
    if (err != STELE_OK || !rec->is_close_due || !STELE_GUARD(GUARD_REBUILT_SNAPSHOT_IS_WRITTEN))
        return err;
    err = write_snapshot(rec, base_offset);
    return err == STELE_NO_SPACE ? STELE_OK : err; /* a full disk must not keep the log closed */
}

static enum stele_err scan_segments(struct stele_recovery *rec, int first, bool *out_is_void)
{
    struct stele_log *log = rec->log;
    const int64_t base_offset = log->segments[first]->base_offset;
    struct stele_stored_point point;
    enum stele_err err = stele_recovery_resume(rec, first, &point);
    if (err == STELE_OK && point.pos == 0)
        err = begin_producers(rec, base_offset);
    rec->report.resumed_offset = point.offset;
    stele_epoch_cache_truncate_from_end(&log->epochs, stele_max_i64(base_offset, rec->epochs_end));
    rec->last_epoch = first == 0 ? -1 : stele_epoch_cache_epoch_at(&log->epochs, base_offset - 1);
    *out_is_void = false;
    for (int at = first; at < log->segment_count && err == STELE_OK && !*out_is_void; at++) {
        if (at > first)
            err = write_snapshot(rec, log->segments[at]->base_offset);
        if (err == STELE_OK)
            err = scan_main(rec, at, at == first && point.pos > 0 ? &point : NULL, out_is_void);
    }
    return err;
}

enum stele_err stele_recovery_scan_from(struct stele_recovery *rec, int first)
{
    struct stele_log *log = rec->log;
    const struct stele_found_files *files = &rec->facts.files;
    const int damaged_count = log->damaged_count;
    enum stele_err err = STELE_OK;
    /* Later snapshots may tell of batches that did not survive. */
    for (int i = files->snapshot_count - 1;
         i >= 0 && files->snapshots[i] > log->segments[first]->base_offset && err == STELE_OK; i--)
        err = stele_recovery_drop_snapshot(rec, i);
    for (bool is_void = true; is_void && err == STELE_OK;) {
        log->damaged_count = damaged_count;
        err = scan_segments(rec, first, &is_void);
    }
    for (int at = first; at < log->segment_count - 1 && err == STELE_OK; at++)
        err = stele_recovery_check(rec, stele_segment_seal(log->segments[at]), log->segments[at],
                                   "its indexes cannot be written");
    return err;
}

enum stele_err stele_recovery_scan_one(struct stele_recovery *rec, int at, bool rebuilds)
{
    struct stele_segment_scan scan = {.rec = rec, .seg = rec->log->segments[at], .at = at};
    enum stele_err err = STELE_OK;
    if (rebuilds) {
        scan.producers = stele_producers_new(rec->env->mem, rec->log->config.producer_id_expiration_ms);
        err = scan.producers == NULL ? STELE_NO_MEMORY
                                     : stele_recovery_state_at(rec, scan.producers, scan.seg->base_offset);
    }
    if (err == STELE_OK)
        err = stele_recovery_scan(&scan);
    stele_producers_free(scan.producers);
    if (err == STELE_OK)
        err = settle_break(&scan);
    return err == STELE_OK && rebuilds ? stele_segment_seal(scan.seg) : err;
}
