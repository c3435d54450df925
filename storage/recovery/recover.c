/* Opens a log, in the steps of open_log. recover.h says where each part is, and recover_table.c has the decisions.
 *
 * Invariants
 *  1. Recovery may stop anywhere and start again: every step leaves files from which the next open draws the same
 *     conclusions. Names change before what they protect, and durably where a later write could be mixed with old
 *     bytes.
 *  2. The recovery point does not move because recovery read the data: that is not synced (KAFKA-10101).
 *  3. An I/O error never empties a segment. */
#include "storage/recovery/recover.h"

#include "base/check.h"
#include "base/guard.h"
#include "storage/files/resync.h"
#include "storage/log/log_journal.h"

enum { GUARD_SNAPSHOTS_GO_WITH_ALL_SEGMENTS = 3430 };

static enum stele_err resync_kind(const struct stele_recovery *rec, int64_t base_offset, enum stele_file_kind kind)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(base_offset, stele_file_suffix(kind), name);
    return stele_resync_file(rec->env, rec->open->dir, name);
}

/* After a failed sync, writes again all that a flush may have had to sync, before any of it is believed. That begins at
 * the segment before that of the recovery point (see check_before). */
static enum stele_err resync(struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->facts.files;
    int64_t point = rec->open->recovery_point;
    int at = files->count - 1;
    enum stele_err err = STELE_OK;
    if (!files->has_failed_sync)
        return STELE_OK;
    for (int i = 0; i < rec->facts.known.damage_count; i++) /* release 0.4 repaired in place */
        point = stele_min_i64(point, rec->facts.known.damage[i].first);
    while (at > 0 && files->segments[at].base_offset > point)
        at--;
    at = at > 0 ? at - 1 : 0;
    const int64_t from = files->count == 0 ? 0 : files->segments[at].base_offset;
    for (; at < files->count; at++) {
        for (unsigned kind = 0; kind <= STELE_FILE_TXNS && err == STELE_OK; kind++)
            err = resync_kind(rec, files->segments[at].base_offset, kind);
    }
    for (int i = 0; i < files->snapshot_count && err == STELE_OK; i++)
        err = files->snapshots[i] >= from ? resync_kind(rec, files->snapshots[i], STELE_FILE_SNAPSHOT) : STELE_OK;
    if (err == STELE_OK && (err = stele_resync_done(rec->env, rec->open->dir)) == STELE_OK)
        stele_trace(rec->env, STELE_TRACE_LOG_RESYNCED, rec->open->name, NULL, from, 0, 0);
    return stele_recovery_check(rec, err, NULL, "an earlier sync failed, and the unsynced data cannot be rewritten");
}

static enum stele_err open_segments(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    for (int i = 0; i < rec->facts.files.count; i++) {
        struct stele_segment *seg = NULL;
        int64_t base_offset = rec->facts.files.segments[i].base_offset;
        enum stele_err err = stele_segment_open(rec->env, NULL, log->dir, base_offset, &log->config, &seg);
        if (err == STELE_OK && (err = stele_log__add_segment(log, seg)) != STELE_OK)
            stele_segment_free(seg);
        if (err != STELE_OK)
            return stele_recovery_check(
                rec, err == STELE_TOO_LARGE ? STELE_CORRUPT : err, &(struct stele_segment){.base_offset = base_offset},
                err == STELE_TOO_LARGE ? "the file is larger than a segment can be" : "cannot open the segment");
    }
    return STELE_OK;
}

/* Gives the log its compaction state, its bounds and its epochs, as far as they are recorded. */
static enum stele_err take_recorded(struct stele_recovery *rec)
{
    struct stele_log_open *open = rec->open;
    const struct stele_found_files *files = &rec->facts.files;
    const struct stele_log_state *known = &rec->facts.known;
    /* A salvaged log may have other batches than the one that it replaces. */
    if (open->layout != NULL && known->salvage_id != 0 && known->salvage_id != open->layout->salvage_id &&
        STELE_GUARD(616))
        open->layout = NULL;
    stele_recovery_take_compaction(rec);
    rec->bounds = stele_recovery_end(&rec->facts, &rec->log->compaction);
    if (rec->log->compaction.generation == 0 && !rec->has_lost_state &&
        (open->imported_gaps_below > 0 || (files->count > 1 && files->segments[1].base_offset < known->first_roll)))
        rec->imported_below = rec->log->compaction.state.gaps_below = stele_import_gaps_below(rec);
    const enum stele_err err = stele_recovery_load_epochs(rec);
    return err == STELE_OK && open->layout == NULL ? stele_import_epoch_checksum(rec) : err;
}

static enum stele_err take_sums(struct stele_recovery *rec)
{
    const struct stele_log_layout *layout = rec->open->layout;
    enum stele_err err = STELE_OK;
    for (int at = 0; at < rec->log->segment_count && err == STELE_OK; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        if (!stele_recovery_is_as_recorded(rec, seg))
            continue;
        const struct stele_layout_segment *entry = stele_log_layout_find(layout, seg->base_offset);
        seg->sum = (struct stele_header_sum){.bytes = entry->sum_bytes, .crc = entry->sum_crc};
        for (int i = 0; i < entry->partial_count && err == STELE_OK; i++) {
            const struct stele_layout_sum *sum = &layout->partials[entry->first_partial + i];
            err = stele_partial_sums_push(&seg->partial_sums, rec->env->mem,
                                          &(struct stele_header_sum){sum->bytes, sum->crc});
        }
    }
    return err;
}

/* After the scan of sealed segment `at`: whether known damage in it has gone, as when a read error has passed. */
static bool has_healed(const struct stele_recovery *rec, int at)
{
    const struct stele_log *log = rec->log;
    const int64_t base_offset = log->segments[at]->base_offset;
    const struct stele_compacted_segment *listed = stele_compaction_file_find(&log->compaction, base_offset);
    if (base_offset < log->compaction.lost_below || (listed != NULL && listed->bytes >= 0))
        return false; /* stele_recovery_check_compaction has yet to find its ranges */
    for (int i = 0; i < rec->facts.known.damage_count; i++) {
        const int64_t first = stele_max_i64(rec->facts.known.damage[i].first, stele_max_i64(rec->start, base_offset));
        const int64_t end = stele_min_i64(rec->facts.known.damage[i].end, log->segments[at + 1]->base_offset);
        if (first < end && !stele_log_state_is_damaged(&log->state, first, end))
            return true;
    }
    return false;
}

static void note_rebuild(struct stele_recovery *rec, const struct stele_recovery_row *row,
                         const struct stele_segment *seg)
{
    const enum stele_reason reason =
        row->facts[STELE_SEGMENT_NO_INDEX] == '1' ? STELE_REASON_INDEX_MISSING : STELE_REASON_INDEX_WRONG;
    rec->report.indexes_rebuilt++;
    STELE_METRIC_ADD(rec->env->metrics, log_index_rebuilds, 1);
    stele_trace(rec->env, STELE_TRACE_LOG_INDEX_REBUILT, rec->open->name, stele_reason_text(reason), seg->base_offset,
                0, 0);
    stele_recovery_note(rec, row, STELE_HISTORY_REBUILD, seg->base_offset, seg->bytes, reason);
}

static enum stele_err sync_segment(struct stele_recovery *rec, struct stele_segment *seg)
{
    struct stele_segment_sync sync;
    enum stele_err err = stele_segment_sync_begin(seg, &sync);
    if (err == STELE_OK) {
        err = stele_segment_sync_run(&sync);
        stele_segment_sync_release(&sync);
    }
    return stele_recovery_check(rec, err, seg, "cannot sync the segment's rebuilt indexes");
}

/* Segments that the scan of the tail does not reach. No later flush will sync what is rebuilt here, so it is at once.
 * The scan of the tail begins earlier if a segment overlaps the next one. Left in place, the
 * overlap would cost records at a later start, when the replica is relied on again. It also does if damage has
 * gone, because the indexes and the later producer snapshots may have been written without those batches. */
static enum stele_err settle_sealed(struct stele_recovery *rec)
{
    for (int at = 0; at < rec->first; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        const struct stele_recovery_row *row = NULL;
        const int damaged_count = rec->log->damaged_count;
        bool overlaps = false;
        enum stele_err err = stele_recovery_look_at(rec, at, &row);
        if (err != STELE_OK)
            return err;
        const bool rebuilds = row->action == STELE_ACTION_REBUILD;
        if (rebuilds)
            err = stele_recovery_check(rec, stele_leftovers_mark_rebuild(&rec->facts.files, at), seg,
                                       "cannot begin to rebuild the segment's indexes");
        if (err == STELE_OK && row->action != STELE_ACTION_KEEP)
            err = stele_recovery_scan_one(rec, at, rebuilds);
        if (err == STELE_OK && rebuilds)
            err = sync_segment(rec, seg);
        if (err == STELE_OK)
            err = stele_recovery_overlaps(rec, at, &overlaps);
        if (err != STELE_OK)
            return err;
        stele_txn_index_retire(&seg->txns);
        if (overlaps || has_healed(rec, at)) {
            rec->first = at;
            rec->is_clean = false;
            rec->log->damaged_count = damaged_count; /* the scan finds this segment's damage again */
        }
        rec->is_changed |= rebuilds;
        if (rebuilds)
            note_rebuild(rec, row, seg);
    }
    return STELE_OK;
}

/* After a clean stop, the last segment is scanned only if it contradicts that stop. */
static enum stele_err settle_tail(struct stele_recovery *rec)
{
    const struct stele_recovery_row *row = NULL;
    const int last = rec->log->segment_count - 1;
    if (last < 0 || !rec->is_clean)
        return last < 0 ? STELE_OK : stele_recovery_scan_from(rec, rec->first);
    enum stele_err err = stele_recovery_look_at(rec, last, &row);
    if (err != STELE_OK || row->action == STELE_ACTION_KEEP)
        return err == STELE_OK ? stele_recovery_state_at(rec, rec->log->producers, rec->end) : err;
    rec->is_clean = false;
    err = stele_recovery_scan_from(rec, last);
    const bool is_intact = !rec->report.found_damage && rec->damage_pos < 0 && rec->report.cut_offset < 0;
    if (err == STELE_OK && is_intact && row->facts[STELE_SEGMENT_UNLISTED] != '1') /* so its indexes were wrong */
        note_rebuild(rec, row, rec->log->segments[last]);
    return err;
}

/* The segment before the first unsynced one is on the disk as it was sealed (see stele_log_checkpoint_point). If it
 * does not look so, because of damage or another writer, it is scanned too. */
static enum stele_err check_before(struct stele_recovery *rec, int *inout_first)
{
    const int before = *inout_first - 1;
    const int64_t base_offset = rec->log->segments[*inout_first]->base_offset;
    bool is_valid = false;
    const enum stele_err err = stele_recovery_read_tail(rec, before, &is_valid);
    if (!is_valid || rec->end > base_offset ||
        (rec->end < base_offset && !stele_recovery_is_gap(rec, before, rec->end)))
        *inout_first = before;
    return err;
}

static enum stele_err choose_first(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    rec->end = rec->start;
    rec->is_clean = open->was_clean && !(STELE_GUARD(150) && open->is_suspect) && !rec->facts.files.needs_rescan;
    if (log->segment_count == 0)
        return STELE_OK;
    int first = open->was_clean ? log->segment_count - 1 : stele_log__floor(log, open->recovery_point);
    if (open->is_suspect)
        first = (int)stele_min_i64(first, stele_log__floor(log, open->suspect_offset));
    if (rec->facts.files.needs_rescan)
        first = 0;
    /* No flush ever reached it: its name may be the page cache's alone, and a later one must not outlive it. */
    if (!open->was_clean && open->recovery_point <= log->segments[0]->base_offset) {
        log->is_first_unnamed = (open->is_unnamed || open->layout != NULL) && log->segment_count == 1;
        rec->is_changed = rec->is_changed || !log->is_first_unnamed;
    }
    enum stele_err err = open->was_clean || first == 0 ? STELE_OK : check_before(rec, &first);
    if (err == STELE_OK && open->layout == NULL)
        err = stele_import_epochs(rec, log->segments[first]->base_offset);
    /* Only a scan tells the epochs from there on. */
    rec->first = (int)stele_min_i64(first, stele_log__floor(log, stele_max_i64(rec->epochs_end, rec->start)));
    rec->is_clean = rec->is_clean && rec->first == first;
    rec->last_epoch = -1;
    return err;
}

/* What is missing is a damaged range, and the log continues behind it, so that no offset is assigned twice. */
static enum stele_err roll_behind_damage(struct stele_recovery *rec, const struct stele_recovery_row *row)
{
    const struct stele_segment *last = stele_log__active(rec->log);
    const int64_t next = stele_max_i64(stele_max_i64(rec->known_end, rec->start),
                                       stele_max_i64(rec->bounds.point, rec->bounds.damage_end));
    const struct stele_damaged_range range = {.first_offset = rec->end,
                                              .last_offset = next - 1,
                                              .pos = rec->damage_pos >= 0 ? rec->damage_pos : last->bytes,
                                              .end_pos = INT64_MAX};
    STELE_ASSERT(next > rec->end);
    const enum stele_err err = stele_recovery_damage(rec, row, rec->log->segment_count - 1, range);
    return err == STELE_OK ? stele_recovery_roll(rec, row, next, STELE_REASON_DAMAGE)
                           : stele_recovery_check(rec, err, last, "cannot close the segment after its corrupt range");
}

static enum stele_err create_first(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const bool was_changed = rec->is_changed;
    const enum stele_err err = stele_recovery_create(rec, rec->start);
    log->is_first_unnamed = rec->open->is_new;
    if (log->is_first_unnamed) /* nothing can come back into the directory, and thousands may be created at a time */
        rec->is_changed = was_changed;
    stele_epoch_cache_clear(&log->epochs);
    stele_producers_clear(log->producers, rec->start);
    return err;
}

/* Removes every segment as the row says. The snapshots that the scan has written are unsynced, and `store` does not
 * know them, so they go first. */
static enum stele_err remove_all(struct stele_recovery *rec, const struct stele_recovery_row *row)
{
    struct stele_log *log = rec->log;
    enum stele_err err = STELE_OK;
    for (int at = 1; at < log->segment_count && err == STELE_OK; at++) {
        if (STELE_GUARD(GUARD_SNAPSHOTS_GO_WITH_ALL_SEGMENTS))
            err = stele_found_files_unlink_kind(&rec->facts.files, log->segments[at]->base_offset, STELE_FILE_SNAPSHOT);
    }
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, NULL, "a producer snapshot cannot be deleted");
    return row->action == STELE_ACTION_DELETE ? stele_recovery_delete_from(rec, row, 0, STELE_REASON_LOG_START)
                                              : stele_set_aside__keep(&rec->facts.files, log, rec->end);
}

/* Each action removes the fact that has led to it, so the loop ends. */
static enum stele_err settle_end(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    const bool is_unused =
        log->segment_count == 0 && !rec->had_epochs && !open->expected.is_known && log->compaction.count == 0;
    enum stele_err err = STELE_OK;
    for (bool has_rolled = false; err == STELE_OK;) {
        const int64_t listed_next = log->segment_count == 0 || has_rolled ? -1 : stele_recovery_listed_next(rec);
        const bool is_below_start = rec->end < open->log_start_offset;
        /* Empty segments are not worth keeping. */
        const bool is_imported =
            is_below_start && open->is_start_imported && stele_log_bytes(log) > 0 && STELE_GUARD(1931);
        const bool facts[STELE_FACTS_MAX] = {[STELE_END_IN_DAMAGE] = rec->damage_pos >= 0,
                                             [STELE_END_NO_SEGMENT] = log->segment_count == 0,
                                             [STELE_END_BELOW_START] = is_below_start && !is_imported,
                                             [STELE_END_BELOW_IMPORTED_START] = is_imported,
                                             [STELE_END_GAP_FOLLOWS] = listed_next >= 0,
                                             [STELE_END_BELOW_POINT] = rec->end < rec->bounds.point && !is_unused};
        const struct stele_recovery_row *row = stele_recovery_case(&rec->facts.files, STELE_SITE_END, facts, rec->end);
        has_rolled |= row->action == STELE_ACTION_ROLL;
        if (row->action == STELE_ACTION_DELETE || row->action == STELE_ACTION_SET_ASIDE)
            err = remove_all(rec, row);
        else if (row->action == STELE_ACTION_CREATE)
            err = create_first(rec);
        else if (row->action == STELE_ACTION_ROLL)
            err = stele_recovery_roll(rec, row, listed_next, STELE_REASON_GAP);
        else
            return row->action == STELE_ACTION_DAMAGE ? roll_behind_damage(rec, row) : STELE_OK;
    }
    return err;
}

static enum stele_err settle_ranges(struct stele_recovery *rec)
{
    const enum stele_err err =
        rec->imported_below > 0 ? stele_import_list_gaps(rec) : stele_recovery_check_compaction(rec);
    /* The range takes no bytes of a segment. */
    const struct stele_damaged_range all = {.first_offset = rec->start, .last_offset = rec->end - 1};
    const bool facts[STELE_FACTS_MAX] = {[STELE_RANGE_MIXED] = rec->is_mixed && rec->end > rec->start};
    return err == STELE_OK ? stele_recovery_settle_range(rec, 0, all, facts) : err;
}

/* Makes the files beside the segments agree with the log. A snapshot belongs to a segment's base or to the end. */
static enum stele_err store(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const struct stele_found_files *files = &rec->facts.files;
    enum stele_err err = STELE_OK;
    stele_recovery_settle_epochs(rec);
    for (int i = files->snapshot_count - 1; i >= 0 && err == STELE_OK; i--) {
        const int64_t offset = files->snapshots[i];
        if (offset != rec->end && log->segments[stele_log__floor(log, offset)]->base_offset != offset)
            err = stele_recovery_drop_snapshot(rec, i);
    }
    if (err == STELE_OK)
        err = stele_leftovers_finish_deletions(files);
    if (err == STELE_OK)
        err = stele_recovery_store_state(rec);
    if (err == STELE_OK && files->needs_rescan)
        err = stele_import_end_rescan(rec);
    if (err != STELE_OK || !rec->is_changed)
        return err;
    log->is_first_unnamed = false;
    return stele_found_files_sync(files);
}

/* A clean close left it so, and nothing was mended: the next one has nothing to do unless something changes. An index
 * of times that lacks its closing entry is sound, and is not as it was left. */
static bool is_as_closed(const struct stele_recovery *rec)
{
    struct stele_segment *active = stele_log__active(rec->log);
    struct stele_time_entry last;
    return !rec->is_changed && !rec->is_close_due && !rec->open->is_new &&
           (rec->is_tail_unindexed ||
            (stele_time_index_last(&active->times, &last) == STELE_OK && last.timestamp == active->max_timestamp));
}

static enum stele_err settle_offsets(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    const struct stele_found_files *files = &rec->facts.files;
    int64_t wanted = open->high_watermark < 0 ? rec->start : open->high_watermark;
    log->log_start_offset = rec->start;
    log->log_end_offset = rec->end;
    log->high_watermark = stele_min_i64(stele_max_i64(wanted, rec->start), rec->end);
    /* The manifest has confirmed the stored point, and the next manifest must do so too. */
    const int64_t synced = stele_max_i64(open->recovery_point, rec->report.resumed_offset);
    log->recovery_point = rec->is_clean ? rec->end : stele_min_i64(synced, rec->end);
    stele_log__raise_checkpoint_point(log);
    if (files->snapshot_count > 0)
        log->last_snapshot = stele_max_i64(log->last_snapshot, files->snapshots[files->snapshot_count - 1]);
    log->is_as_closed = rec->is_clean && is_as_closed(rec);
    log->has_new_names = !log->is_as_closed;
    if (!rec->is_clean) /* a killed process may have left some in the page cache */
        log->unsynced_snapshots_from = 0;
    stele_replay_pass_deleted(log, log->producers, rec->start, rec->end);
    stele_producers_resume_epoch(log->producers, stele_epoch_cache_latest(&log->epochs));
    stele_producers_on_log_start(log->producers, rec->start);
    stele_producers_on_high_watermark(log->producers, log->high_watermark);
    return STELE_OK;
}

/* What an earlier run knew of a transaction index still holds if the segment and the entries are the same. */
static void take_recorded_txns(const struct stele_recovery *rec, int at)
{
    struct stele_segment *seg = rec->log->segments[at];
    const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
    if (!stele_recovery_is_as_recorded(rec, seg) || entry->txn_checked_from >= seg->txns.checked_from ||
        (entry->txn_crc != stele_txn_index_crc(&seg->txns) && STELE_GUARD(642)))
        return;
    seg->txns.checked_from = entry->txn_checked_from;
    seg->txns.stable_offset = at + 1 < rec->log->segment_count ? entry->txn_stable_offset : 0;
}

/* The scan has derived the entries of its segments, unless it has met damage, or has kept some without their batches.
 */
static enum stele_err settle_txns(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    for (int at = 0; at < log->segment_count; at++) {
        struct stele_txn_index *txns = &log->segments[at]->txns;
        log->has_txns = log->has_txns || txns->exists;
        if (log->damaged_count > 0 || txns->base_offset < log->compaction.state.gaps_below)
            stele_txn_index_distrust(txns);
        if (log->damaged_count == 0)
            take_recorded_txns(rec, at);
        if (at + 1 < log->segment_count)
            stele_txn_index_retire(txns);
        else
            txns->checked_from = stele_min_i64(txns->checked_from, log->log_end_offset);
    }
    return STELE_OK;
}

/* What a scan has found counts before the manifest's summary. */
static enum stele_err take_summaries(struct stele_recovery *rec)
{
    for (int at = 0; at < rec->log->segment_count; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
        if (!stele_recovery_is_as_recorded(rec, seg) || !entry->has_summary)
            continue;
        if (!seg->is_first_known)
            seg->first_timestamp = entry->first_timestamp;
        if (!seg->is_max_known) {
            seg->max_timestamp = entry->max_timestamp;
            seg->offset_of_max_timestamp = seg->base_offset + entry->max_timestamp_delta;
        }
        seg->is_first_known = seg->is_max_known = true;
    }
    return STELE_OK;
}

/* For `stele log explain`. */
static void note_lost_journal(struct stele_log *log)
{
    const struct stele_history_event event = {.wall_ms = stele_env_wall_ms(log->env),
                                              .kind = STELE_HISTORY_DAMAGE,
                                              .offset = stele_log_intact_end(log),
                                              .reason = STELE_REASON_DAMAGE,
                                              .recovery_case = "lost-journal"};
    stele_log__note_event(log, &event);
}

static enum stele_err open_log(struct stele_recovery *rec)
{
    typedef enum stele_err step(struct stele_recovery *);
    static step *const steps[] = {resync,      open_segments,  take_recorded,
                                  take_sums,   choose_first,   settle_sealed,
                                  settle_tail, settle_end,     settle_ranges,
                                  store,       settle_offsets, stele_recovery_examine_skipped,
                                  settle_txns, take_summaries, stele_recovery_plan_point};
    enum stele_err err = rec->open->is_new ? STELE_OK : stele_leftovers_settle(&rec->facts.files, rec->error);
    if (err != STELE_OK)
        return err;
    err = stele_log__new(rec->open, &rec->log);
    if (err == STELE_OK)
        err = stele_recovery_settle_front(rec);
    for (size_t i = 0; i < STELE_ARRAY_LEN(steps) && err == STELE_OK; i++)
        err = steps[i](rec);
    return stele_recovery_check(rec, err, NULL, "the log cannot be opened");
}

enum stele_err stele_log_open(const struct stele_log_open *open, struct stele_log **out_log,
                              struct stele_recovery_report *out_report, struct stele_error *error)
{
    struct stele_log_open copy = *open;
    struct stele_recovery rec = {
        .open = &copy,
        .env = open->env,
        .error = error,
        .report = {.cut_offset = -1},
        .facts = {.open = &copy,
                  .files = {.env = open->env,
                            .dir = open->dir,
                            .name = open->name,
                            .is_recorded = open->layout != NULL,
                            .is_first_open = !open->was_open},
                  .known = STELE_LOG_STATE_NONE},
        .damage_pos = -1,
        .last_epoch = -1,
    };
    stele_epoch_cache_init(&rec.epochs, open->env->mem);
    stele_epoch_cache_init(&rec.epoch_file, open->env->mem);
    stele_scan_init(&rec.scan, open->env->mem);
    enum stele_err err = open_log(&rec);
    rec.report.has_lost_journal = rec.facts.files.has_lost_journal;
    stele_epoch_cache_deinit(&rec.epochs);
    stele_epoch_cache_deinit(&rec.epoch_file);
    stele_scan_deinit(&rec.scan);
    stele_mem_free(open->env->mem, rec.skipped);
    stele_found_files_clear(&rec.facts.files);
    if (err != STELE_OK) {
        stele_log_free(rec.log);
        return err;
    }
    stele_segment_spill(stele_log__active(rec.log));
    stele_log_check(rec.log);
    if (rec.report.has_lost_journal && !open->was_open)
        note_lost_journal(rec.log);
    if (!copy.was_clean)
        stele_trace(open->env, STELE_TRACE_LOG_RECOVERED, open->name, NULL, rec.log->recovery_point,
                    rec.report.bytes_scanned, rec.report.bytes_cut);
    stele_trace(open->env, STELE_TRACE_LOG_OPENED, open->name, NULL, rec.log->log_start_offset, rec.log->log_end_offset,
                0);
    *out_log = rec.log;
    *out_report = rec.report;
    return STELE_OK;
}
