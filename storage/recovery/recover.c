/* Opening a log: what facts 8.2 to 8.5 ask, with the departures of the design: an I/O error never empties a segment,
 * and what is damaged below the recovery point or the high watermark is kept. docs/dev/architecture.md has the table
 * of what it finds against the manifest.
 *
 * Invariants
 *  1. Recovery may stop anywhere and start again: every step leaves files from which the next open draws the same
 *     conclusions. Names change before what they protect, and durably where a later write could be mixed with old
 *     bytes.
 *  2. The recovery point does not move because recovery read the data: that is not synced (KAFKA-10101).
 * Order: leftovers, segments, epochs, early segments whose indexes are missing, tail (scan, or a look at it after a
 * clean stop), end of the log, producer state. */
#include "storage/recovery/recover.h"

#include "base/check.h"
#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/files/resync.h"

#include <string.h>

enum stele_err stele_recovery_fail(struct stele_recovery *rec, enum stele_err err, const struct stele_segment *seg,
                                   const char *what)
{
    char name[STELE_SEGMENT_NAME_BYTES] = "";
    if (rec->has_error)
        return err;
    rec->has_error = true;
    if (seg != NULL)
        stele_segment_name(seg->base_offset, ".log", name);
    const char *way_out = err == STELE_CORRUPT || err == STELE_IO
                              ? "; check the disk, then restore the file or move the directory away to start without it"
                              : "";
    return stele_error_set(rec->error, err, "%s/%s: %s: %s%s", rec->open->dir, name, what, stele_err_text(err),
                           way_out);
}

/* The files of the segments from `first` on and their snapshots. */
static enum stele_err resync_segments(const struct stele_recovery *rec, int first)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};
    const struct stele_found_files *files = &rec->files;
    char name[STELE_SEGMENT_NAME_BYTES];
    enum stele_err err = STELE_OK;
    for (int at = first; at < files->count; at++) {
        for (size_t k = 0; k < STELE_ARRAY_LEN(suffixes) && err == STELE_OK; k++) {
            stele_segment_name(files->segments[at].base_offset, suffixes[k], name);
            err = stele_resync_file(rec->env, rec->open->dir, name);
        }
    }
    for (int i = 0; i < files->snapshot_count && err == STELE_OK; i++) {
        stele_segment_name(files->snapshots[i], ".snapshot", name);
        if (files->count == 0 || files->snapshots[i] >= files->segments[first].base_offset)
            err = stele_resync_file(rec->env, rec->open->dir, name);
    }
    return err;
}

/* Writes anew what a sync that failed left in doubt, before any of it is believed: all that a flush may have had to
 * sync, which is from the segment before that of the recovery point on (see check_before). */
static enum stele_err resync(struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->files;
    int64_t point = rec->open->recovery_point;
    int first = files->count > 0 ? files->count - 1 : 0;
    if (!files->has_failed_sync)
        return STELE_OK;
    for (int i = 0; i < rec->known.damage_count; i++) /* release 0.4 repaired in place */
        point = stele_min_i64(point, rec->known.damage[i].first);
    while (first > 0 && files->segments[first].base_offset > point)
        first--;
    first -= first > 0;
    enum stele_err err = resync_segments(rec, first);
    if (err == STELE_OK)
        err = stele_resync_done(rec->env, rec->open->dir);
    if (err != STELE_OK)
        return stele_recovery_fail(rec, err, NULL, "an earlier sync failed, and the unsynced data cannot be rewritten");
    stele_trace(rec->env, STELE_TRACE_LOG_RESYNCED, rec->open->name, NULL,
                files->count == 0 ? 0 : files->segments[first].base_offset, 0, 0);
    return STELE_OK;
}

static enum stele_err open_segments(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    for (int i = 0; i < rec->files.count; i++) {
        struct stele_segment *seg = NULL;
        int64_t base_offset = rec->files.segments[i].base_offset;
        enum stele_err err = stele_segment_open(rec->env, NULL, log->dir, base_offset, &log->config, &seg);
        if (err == STELE_OK) {
            err = stele_log__add_segment(log, seg);
            if (err != STELE_OK)
                stele_segment_free(seg);
        }
        if (err != STELE_OK)
            return stele_recovery_fail(
                rec, err == STELE_TOO_LARGE ? STELE_CORRUPT : err, &(struct stele_segment){.base_offset = base_offset},
                err == STELE_TOO_LARGE ? "the file is larger than a segment can be" : "cannot open the segment");
    }
    return STELE_OK;
}

/* Whether the segment is the one that the manifest lists, as far as that shows without reading it. */
static bool is_as_recorded(const struct stele_recovery *rec, const struct stele_segment *seg)
{
    const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
    return entry != NULL && entry->end_offset <= rec->durable_end && entry->bytes == seg->bytes &&
           (entry->swap_crc == stele_log__swap_crc(rec->log, seg->base_offset) || !STELE_GUARD(615));
}

/* A salvaged log may have other batches than the one that it replaces. */
static void take_layout(struct stele_recovery *rec)
{
    struct stele_log_open *open = rec->open;
    const struct stele_log *log = rec->log;
    const int64_t salvage_id = rec->known.salvage_id;
    if (open->layout != NULL && salvage_id != 0 && salvage_id != open->layout->salvage_id && STELE_GUARD(616))
        open->layout = NULL;
    if (open->layout == NULL)
        return;
    rec->recorded_end = open->was_clean || !STELE_GUARD(617) ? open->layout->end_offset : open->layout->high_watermark;
    if (log->aside.count > 0)
        rec->recorded_end = stele_min_i64(rec->recorded_end, log->aside.first_offset);
    /* A swap raises the point too, but what it synced may have replaced the recorded batches after a power loss. */
    const int64_t synced =
        STELE_GUARD(826) ? stele_max_i64(stele_max_i64(open->recovery_point, open->high_watermark), open->written_end)
                         : INT64_MAX;
    rec->durable_end =
        open->was_clean ? rec->recorded_end : stele_min_i64(rec->recorded_end, stele_min_i64(rec->point, synced));
    /* A replica that can refetch then takes no committed batch for torn. */
    if (rec->may_lack_damage && open->is_replicated && STELE_GUARD(620))
        rec->point = stele_max_i64(rec->point, rec->recorded_end);
}

static enum stele_err take_sums(const struct stele_recovery *rec)
{
    const struct stele_log_layout *layout = rec->open->layout;
    enum stele_err err = STELE_OK;
    for (int at = 0; at < rec->log->segment_count && err == STELE_OK; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        if (!is_as_recorded(rec, seg))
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

/* One that a swap wrote after the manifest's last update is not damaged for that, but only a scan gives it its sums. */
static bool is_unexpected(const struct stele_recovery *rec, const struct stele_segment *seg)
{
    return rec->open->layout != NULL && !is_as_recorded(rec, seg) && STELE_GUARD(619);
}

/* True when segment `at` must be read again for its indexes: one is missing, or its transaction index cannot be
 * trusted. */
static enum stele_err needs_rebuild(struct stele_recovery *rec, int at, bool *out_needs, enum stele_reason *out_reason)
{
    const struct stele_found_segment *found = &rec->files.segments[at];
    enum stele_err err = STELE_OK;
    /* Also when it is there: an earlier start may have been stopped while it wrote it anew. */
    bool is_doubtful = found->was_being_deleted && !rec->open->was_clean;
    bool is_missing = !found->has_index || !found->has_time_index || is_doubtful;
    if (!is_missing && found->has_txn_index)
        err = stele_txn_index_load(&rec->log->segments[at]->txns);
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_recovery_fail(rec, err, rec->log->segments[at], "cannot read the segment's transaction index");
    *out_needs = is_missing || err == STELE_CORRUPT;
    *out_reason = is_missing ? STELE_REASON_INDEX_MISSING : STELE_REASON_INDEX_WRONG;
    return STELE_OK;
}

static bool has_hint_in(const struct stele_recovery *rec, int at)
{
    const struct stele_log *log = rec->log;
    int64_t next = at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : INT64_MAX;
    return stele_log_state_is_damaged(&rec->known, log->segments[at]->base_offset, next == INT64_MAX ? next : next + 1);
}

/* After the scan of sealed segment `at`: whether known damage in it has gone, as when a read error has passed. */
static bool has_healed(const struct stele_recovery *rec, int at)
{
    const struct stele_log *log = rec->log;
    const int64_t base_offset = log->segments[at]->base_offset;
    const struct stele_compacted_segment *listed = stele_compaction_file_find(&log->compaction, base_offset);
    if (base_offset < log->compaction.lost_below || (listed != NULL && listed->bytes >= 0))
        return false; /* stele_recovery_check_compaction has yet to find its ranges */
    for (int i = 0; i < rec->known.damage_count; i++) {
        const int64_t first = stele_max_i64(rec->known.damage[i].first, stele_max_i64(rec->start, base_offset));
        const int64_t end = stele_min_i64(rec->known.damage[i].end, log->segments[at + 1]->base_offset);
        if (first < end && !stele_log_state_is_damaged(&log->state, first, end))
            return true;
    }
    return false;
}

static void note_rebuild(struct stele_recovery *rec, const struct stele_segment *seg, enum stele_reason reason)
{
    rec->report.indexes_rebuilt++;
    STELE_METRIC_ADD(rec->env->metrics, log_index_rebuilds, 1);
    stele_trace(rec->env, STELE_TRACE_LOG_INDEX_REBUILT, rec->open->name, stele_reason_text(reason), seg->base_offset,
                0, 0);
    stele_log__note(rec->log, STELE_HISTORY_REBUILD, seg->base_offset, seg->bytes, reason);
}

static enum stele_err sync_segment(struct stele_recovery *rec, struct stele_segment *seg)
{
    struct stele_segment_sync sync;
    enum stele_err err = stele_segment_sync_begin(seg, &sync);
    if (err == STELE_OK) {
        err = stele_segment_sync_run(&sync);
        stele_segment_sync_release(&sync);
    }
    return err == STELE_OK ? err : stele_recovery_fail(rec, err, seg, "cannot sync the segment's rebuilt indexes");
}

/* Segments that the scan of the tail does not reach. No later flush will sync what is rebuilt here, so it is at once.
 * The scan of the tail begins earlier, at `*inout_first`, if a segment overlaps the next one. Left in place, the
 * overlap would cost records at a later start, when the replica is relied on again. It also does if damage has
 * gone, because the indexes and the later producer snapshots may have been written without those batches. */
static enum stele_err heal_sealed(struct stele_recovery *rec, int *inout_first, bool *inout_is_clean)
{
    for (int at = 0; at < *inout_first; at++) {
        struct stele_segment *seg = rec->log->segments[at];
        enum stele_reason reason;
        const int damaged_count = rec->log->damaged_count;
        bool needs = false, overlaps = false;
        enum stele_err err = needs_rebuild(rec, at, &needs, &reason);
        bool must_scan = needs || has_hint_in(rec, at) || is_unexpected(rec, seg);
        if (err == STELE_OK && !must_scan)
            err = stele_recovery_is_short(rec, at, &must_scan);
        if (err == STELE_OK && must_scan)
            err = stele_recovery_scan_one(rec, at, needs);
        if (err == STELE_OK && needs)
            err = sync_segment(rec, seg);
        if (err == STELE_OK)
            err = stele_recovery_overlaps(rec, at, &overlaps);
        if (err != STELE_OK)
            return err;
        stele_txn_index_retire(&seg->txns);
        if (overlaps || has_healed(rec, at)) {
            *inout_first = at;
            *inout_is_clean = false;
            rec->log->damaged_count = damaged_count; /* the scan finds this segment's damage again */
        }
        if (needs) {
            rec->is_changed = true;
            note_rebuild(rec, seg, reason);
        }
    }
    return STELE_OK;
}

/* The indexes of a segment this small have no entry but the closing one, so its batches tell more at less cost. */
static enum stele_err activate_last(struct stele_recovery *rec, struct stele_segment *seg)
{
    rec->is_tail_unindexed =
        is_as_recorded(rec, seg) ? seg->bytes <= rec->log->config.index_interval_bytes : seg->bytes == 0;
    if (!rec->is_tail_unindexed)
        return stele_segment_activate(seg);
    const enum stele_err err = stele_segment_restart_indexes(seg);
    seg->is_unsynced = false;
    return err;
}

/* After a clean stop: the tail is looked at, not scanned, unless it contradicts the stop. */
static enum stele_err load_clean(struct stele_recovery *rec, bool *out_is_clean)
{
    struct stele_log *log = rec->log;
    int last = log->segment_count - 1;
    enum stele_reason reason = STELE_REASON_INDEX_WRONG;
    bool is_sound = false, needs = false;
    enum stele_err err = needs_rebuild(rec, last, &needs, &reason);
    if (err == STELE_OK && !needs && !has_hint_in(rec, last)) {
        err = activate_last(rec, log->segments[last]);
        err = err == STELE_OK
                  ? stele_recovery_read_tail(rec, last, &is_sound)
                  : stele_recovery_fail(rec, err, log->segments[last], "cannot read the segment or its indexes");
    }
    if (err == STELE_OK && is_sound)
        err = stele_recovery_import_epochs(rec, rec->end);
    if (err != STELE_OK)
        return err;
    *out_is_clean = is_sound = is_sound && rec->end <= stele_max_i64(rec->epochs_end, rec->start);
    const struct stele_txn_index *txns = &log->segments[last]->txns;
    if (is_sound && stele_aborted_txn_find(txns->entries, txns->count, rec->end) < txns->count)
        *out_is_clean = is_sound = false; /* no later entry could follow one that is beyond the end */
    if (is_sound)
        return stele_recovery_state_at(rec, log->producers, rec->end);
    err = stele_recovery_scan_from(rec, last);
    if (err == STELE_OK && !rec->report.found_damage && !rec->ends_in_damage && rec->report.cut_offset < 0)
        note_rebuild(rec, log->segments[last], reason);
    return err;
}

static enum stele_err new_segment(struct stele_recovery *rec, int64_t base_offset)
{
    struct stele_segment *seg = NULL;
    enum stele_err err =
        rec->open->is_new ? STELE_OK : stele_segment_unlink_files(rec->env, rec->log->dir, base_offset);
    if (err == STELE_OK)
        err = stele_segment_create_only(rec->env, NULL, rec->log->dir, base_offset, &rec->log->config, &seg);
    if (err == STELE_OK) {
        err = stele_log__add_segment(rec->log, seg);
        if (err != STELE_OK)
            stele_segment_free(seg);
    }
    rec->end = base_offset;
    rec->is_changed = true;
    return err == STELE_OK ? err : stele_recovery_fail(rec, err, NULL, "a new segment cannot be created");
}

static enum stele_err roll_at(struct stele_recovery *rec, int64_t base_offset, enum stele_reason reason)
{
    struct stele_log *log = rec->log;
    struct stele_segment *last = stele_log__active(log);
    enum stele_err err = stele_segment_seal(last);
    if (err != STELE_OK)
        return stele_recovery_fail(rec, err, last, "cannot close the segment");
    /* A crash that kept only the new segment would hide the range before it. */
    if (STELE_GUARD(149) && rec->is_changed &&
        (err = rec->env->vfs->ops->sync_dir(rec->env->vfs, rec->open->dir)) != STELE_OK)
        return stele_recovery_fail(rec, err, NULL, "the directory cannot be synced");
    err = new_segment(rec, base_offset);
    if (err != STELE_OK)
        return err;
    if (reason == STELE_REASON_DAMAGE)
        STELE_METRIC_ADD(rec->env->metrics, log_rolls_damage, 1);
    else
        STELE_METRIC_ADD(rec->env->metrics, log_rolls_offset, 1);
    stele_trace(rec->env, STELE_TRACE_LOG_ROLLED, rec->open->name, stele_reason_text(reason), rec->end, 0, 0);
    stele_log__note(log, STELE_HISTORY_ROLL, rec->end, last->bytes, reason);
    log->state.first_roll = stele_min_i64(log->state.first_roll, rec->end);
    stele_log__pass_deleted(log, log->producers, rec->start, rec->end);
    err = stele_log__write_snapshot(log, rec->end);
    if (err == STELE_OK)
        stele_producers_set_map_end(log->producers, rec->end);
    return err;
}

/* The log ends before offsets that were acknowledged, or in damage: what is missing is a damaged range, and the log
 * goes on behind it, so that no offset is given out twice. */
static enum stele_err go_on_after_damage(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    int last = log->segment_count - 1;
    int64_t next = stele_max_i64(stele_max_i64(rec->known_end, rec->end), stele_max_i64(rec->point, rec->start));
    for (int i = 0; i < rec->known.damage_count; i++)
        next = stele_max_i64(next, rec->known.damage[i].end);
    struct stele_damaged_range range = {.first_offset = rec->end,
                                        .last_offset = next - 1,
                                        .pos = rec->ends_in_damage ? rec->damage_pos : log->segments[last]->bytes,
                                        .end_pos = INT64_MAX};
    STELE_ASSERT(next > rec->end);
    enum stele_err err = stele_recovery_damage(rec, last, &range);
    if (err != STELE_OK)
        return stele_recovery_fail(rec, err, log->segments[last], "cannot close the segment after its corrupt range");
    return roll_at(rec, range.last_offset + 1, STELE_REASON_DAMAGE);
}

static enum stele_err settle_end(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    enum stele_err err = STELE_OK;
    bool is_empty =
        log->segment_count == 0 && !rec->had_epochs && !rec->open->expected.is_known && log->compaction.count == 0;
    if (log->segment_count > 0 && rec->end < rec->open->log_start_offset && !rec->ends_in_damage) {
        err = stele_recovery_delete_from(rec, 0, STELE_REASON_LOG_START);
        if (err != STELE_OK)
            return err;
    }
    if (log->segment_count == 0) {
        bool was_changed = rec->is_changed;
        stele_epoch_cache_clear(&log->epochs);
        err = new_segment(rec, rec->start);
        if (err != STELE_OK)
            return err;
        log->is_first_unnamed = rec->open->is_new;
        if (log->is_first_unnamed) /* nothing can come back into the directory, and thousands may be made at a time */
            rec->is_changed = was_changed;
        stele_producers_clear(log->producers, rec->start);
    }
    const int64_t next_base = rec->ends_in_damage ? -1 : stele_recovery_next_base(rec);
    if (next_base >= 0)
        err = roll_at(rec, next_base, STELE_REASON_GAP);
    if (err == STELE_OK && (rec->ends_in_damage || (rec->end < rec->point && !is_empty)))
        err = go_on_after_damage(rec);
    return err;
}

/* Snapshots that belong to no segment and not to the end. */
static enum stele_err drop_stray_snapshots(struct stele_recovery *rec)
{
    const struct stele_log *log = rec->log;
    for (int i = rec->files.snapshot_count - 1; i >= 0; i--) {
        int64_t offset = rec->files.snapshots[i];
        int floor = stele_log__floor(rec->log, offset);
        if (offset == rec->end || log->segments[floor]->base_offset == offset)
            continue;
        enum stele_err err = stele_found_files_drop_snapshot(&rec->files, i);
        if (err != STELE_OK)
            return stele_recovery_fail(rec, err, NULL, "a producer snapshot cannot be deleted");
        rec->is_changed = true;
    }
    return STELE_OK;
}

/* A clean close left it so, and nothing was mended: the next one has nothing to do unless something changes. An index
 * of times that lacks its closing entry is sound, and is not as it was left. */
static bool is_as_closed(const struct stele_recovery *rec)
{
    struct stele_segment *active = stele_log__active(rec->log);
    struct stele_time_entry last;
    return !rec->is_changed && !rec->is_snapshot_behind && !rec->has_wrong_epoch_file && !rec->open->is_new &&
           (rec->is_tail_unindexed ||
            (stele_time_index_last(&active->times, &last) == STELE_OK && last.timestamp == active->max_timestamp));
}

static void settle_offsets(struct stele_recovery *rec, bool is_clean)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    int64_t wanted = open->high_watermark < 0 ? rec->start : open->high_watermark;
    log->log_start_offset = rec->start;
    log->log_end_offset = rec->end;
    log->high_watermark = stele_min_i64(stele_max_i64(wanted, rec->start), rec->end);
    log->recovery_point = is_clean ? rec->end : stele_min_i64(open->recovery_point, rec->end);
    stele_log__raise_checkpoint_point(log);
    log->last_snapshot = rec->files.snapshot_count == 0
                             ? log->last_snapshot
                             : stele_max_i64(log->last_snapshot, rec->files.snapshots[rec->files.snapshot_count - 1]);
    log->is_as_closed = is_clean && is_as_closed(rec);
    log->has_new_names = !log->is_as_closed;
    stele_log__pass_deleted(log, log->producers, rec->start, rec->end);
    stele_producers_resume_epoch(log->producers, stele_epoch_cache_latest(&log->epochs));
    stele_producers_on_log_start(log->producers, rec->start);
    stele_producers_on_high_watermark(log->producers, log->high_watermark);
}

/* The scan of the tail begins at segment `*inout_first`. The one before is on the disk as it was sealed (see
 * stele_log_checkpoint_point); when it does not look so, as another writer or damage may leave it, it is scanned too.
 */
static enum stele_err check_before(struct stele_recovery *rec, int *inout_first)
{
    bool is_sound = false;
    if (*inout_first == 0 || *inout_first >= rec->log->segment_count)
        return STELE_OK;
    enum stele_err err = stele_recovery_read_tail(rec, *inout_first - 1, &is_sound);
    int64_t base_offset = rec->log->segments[*inout_first]->base_offset;
    bool joins =
        rec->end == base_offset || (rec->end < base_offset && stele_recovery_is_gap(rec, *inout_first - 1, rec->end));
    if (err != STELE_OK || (is_sound && joins))
        return err;
    rec->last_epoch = -1;
    --*inout_first;
    return STELE_OK;
}

/* The sync of the directory for the epochs also covers the snapshots that the scan has replaced. */
static enum stele_err end_rescan(const struct stele_log *log)
{
    struct stele_vfs *vfs = log->env->vfs;
    char path[STELE_PATH_BYTES], *text = NULL;
    size_t count = 0;
    enum stele_err err = stele_epoch_cache_text(&log->epochs, &text, &count);
    if (err == STELE_OK)
        err = stele_vfs_replace(vfs, log->dir, STELE_LEADER_EPOCH_FILE, text, count);
    stele_mem_free(log->env->mem, text);
    if (err == STELE_OK)
        err = stele_path_join(path, log->dir, STELE_RESCAN_FILE);
    if (err == STELE_OK)
        err = vfs->ops->unlink(vfs, path);
    return err == STELE_NO_SPACE ? STELE_OK : err; /* a full disk must not keep the log closed */
}

/* The first segment that is scanned, or after a clean stop the one whose tail is read. */
static enum stele_err choose_first(struct stele_recovery *rec, int *out_first, bool *inout_is_clean)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    int first = open->was_clean ? log->segment_count - 1 : stele_log__floor(log, open->recovery_point);
    if (open->is_suspect)
        first = (int)stele_min_i64(first, stele_log__floor(log, open->suspect_offset));
    if (rec->files.needs_rescan)
        first = 0;
    /* No flush ever reached it: its name may be the page cache's alone, and a later one must not outlive it. */
    if (!open->was_clean && open->recovery_point <= log->segments[0]->base_offset) {
        log->is_first_unnamed = (open->is_unnamed || open->layout != NULL) && log->segment_count == 1;
        rec->is_changed = rec->is_changed || !log->is_first_unnamed;
    }
    enum stele_err err = open->was_clean ? STELE_OK : check_before(rec, &first);
    if (err == STELE_OK)
        err = stele_recovery_import_epochs(rec, log->segments[first]->base_offset);
    /* Only a scan tells the epochs from there on. */
    *out_first = (int)stele_min_i64(first, stele_log__floor(log, stele_max_i64(rec->epochs_end, rec->start)));
    *inout_is_clean = *inout_is_clean && *out_first == first;
    return err;
}

static enum stele_err recover(struct stele_recovery *rec, bool *out_is_clean)
{
    struct stele_log *log = rec->log;
    const struct stele_log_open *open = rec->open;
    int first = 0;
    bool is_clean = open->was_clean && !(STELE_GUARD(150) && open->is_suspect) && !rec->files.needs_rescan;
    if (log->segment_count > 0)
        rec->start = stele_max_i64(rec->start, log->segments[0]->base_offset);
    take_layout(rec);
    enum stele_err err = take_sums(rec);
    if (err == STELE_OK)
        err = stele_recovery_load_epochs(rec);
    if (err == STELE_OK && log->segment_count > 0)
        err = choose_first(rec, &first, &is_clean);
    rec->end = rec->start;
    rec->last_epoch = -1;
    if (err == STELE_OK)
        err = heal_sealed(rec, &first, &is_clean);
    if (err == STELE_OK && log->segment_count > 0)
        err = is_clean ? load_clean(rec, &is_clean) : stele_recovery_scan_from(rec, first);
    if (err == STELE_OK)
        err = settle_end(rec);
    if (err == STELE_OK)
        err = stele_recovery_check_compaction(rec);
    if (err == STELE_OK && rec->is_mixed && rec->end > rec->start) /* the range takes no bytes of a segment */
        err = stele_recovery_cover(
            rec, 0, &(struct stele_damaged_range){.first_offset = rec->start, .last_offset = rec->end - 1});
    if (err == STELE_OK)
        stele_recovery_settle_epochs(rec);
    if (err == STELE_OK)
        err = drop_stray_snapshots(rec);
    if (err == STELE_OK)
        err = stele_found_files_finish_deletions(&rec->files);
    if (err == STELE_OK)
        err = stele_recovery_store_state(rec);
    if (err == STELE_OK && rec->files.needs_rescan)
        err = end_rescan(log);
    if (err == STELE_OK && rec->is_changed) {
        err = rec->env->vfs->ops->sync_dir(rec->env->vfs, open->dir);
        log->is_first_unnamed = false;
    }
    if (err == STELE_OK)
        *out_is_clean = is_clean;
    return err == STELE_OK ? err : stele_recovery_fail(rec, err, NULL, "the log cannot be opened");
}

/* What an earlier run knew of a transaction index still holds if the segment and the entries are the same. */
static void take_recorded_txns(const struct stele_recovery *rec, int at)
{
    struct stele_segment *seg = rec->log->segments[at];
    const struct stele_layout_segment *entry = stele_log_layout_find(rec->open->layout, seg->base_offset);
    if (!is_as_recorded(rec, seg) || entry->txn_checked_from >= seg->txns.checked_from ||
        (entry->txn_crc != stele_txn_index_crc(&seg->txns) && STELE_GUARD(642)))
        return;
    seg->txns.checked_from = entry->txn_checked_from;
    seg->txns.stable_offset = at + 1 < rec->log->segment_count ? entry->txn_stable_offset : 0;
}

/* The scan has derived the entries of its segments, unless it has met damage, or has kept some without their batches.
 */
static void settle_txns(const struct stele_recovery *rec)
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
}

/* Producer state that has skipped a batch is wrong, so that batch must be known as damage. */
static enum stele_err examine_skipped(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    const int at = stele_log__floor(log, rec->skipped_base), known = log->damaged_count;
    if (rec->skipped_pos < 0 || log->segments[at]->base_offset != rec->skipped_base || !STELE_GUARD(265))
        return STELE_OK;
    const enum stele_err err = stele_log__examine(log, at, rec->skipped_pos, rec->skipped_pos);
    for (int i = known; i < log->damaged_count; i++) {
        log->damaged[i].is_of_recovery = rec->report.found_damage = true;
        log->is_as_closed = false;
    }
    return err == STELE_DAMAGED_RANGE ? STELE_OK : err;
}

static enum stele_err open_log(struct stele_recovery *rec)
{
    bool is_clean = false;
    enum stele_err err = rec->open->is_new ? STELE_OK : stele_found_files_load(&rec->files, rec->error);
    if (err != STELE_OK)
        return err;
    err = stele_log__new(rec->open, &rec->log);
    if (err == STELE_OK)
        err = stele_recovery_settle_front(rec);
    if (err == STELE_OK)
        err = resync(rec);
    if (err == STELE_OK) {
        stele_recovery_take_compaction(rec);
        err = open_segments(rec);
    }
    if (err == STELE_OK)
        err = recover(rec, &is_clean);
    if (err != STELE_OK)
        return stele_recovery_fail(rec, err, NULL, "the log cannot be opened");
    settle_offsets(rec, is_clean);
    err = examine_skipped(rec);
    if (err != STELE_OK)
        return stele_recovery_fail(rec, err, NULL, "the log cannot be opened");
    settle_txns(rec);
    stele_log_check(rec->log);
    return STELE_OK;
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
        .start = open->log_start_offset,
        .point = stele_max_i64(stele_max_i64(open->recovery_point, open->high_watermark), open->written_end),
        .last_epoch = -1,
        .skipped_pos = -1,
        .known = STELE_LOG_STATE_NONE,
    };
    stele_found_files_init(&rec.files, open->env, open->dir);
    stele_epoch_cache_init(&rec.epochs, open->env->mem);
    stele_epoch_cache_init(&rec.epoch_file, open->env->mem);
    stele_scan_init(&rec.scan, open->env->mem);
    enum stele_err err = open_log(&rec);
    stele_epoch_cache_deinit(&rec.epochs);
    stele_epoch_cache_deinit(&rec.epoch_file);
    stele_scan_deinit(&rec.scan);
    stele_found_files_deinit(&rec.files);
    if (err != STELE_OK) {
        stele_log_free(rec.log);
        return err;
    }
    if (!copy.was_clean)
        stele_trace(open->env, STELE_TRACE_LOG_RECOVERED, open->name, NULL, rec.log->recovery_point,
                    rec.report.bytes_scanned, rec.report.bytes_cut);
    stele_trace(open->env, STELE_TRACE_LOG_OPENED, open->name, NULL, rec.log->log_start_offset, rec.log->log_end_offset,
                0);
    *out_log = rec.log;
    *out_report = rec.report;
    return STELE_OK;
}
