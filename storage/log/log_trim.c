/* What takes away: truncation, retention, delete-records, unlinking (facts 6 and 8.6). */
#include "base/check.h"
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/files/checkpoint.h"
#include "storage/files/deletion_mark.h"
#include "storage/files/resync.h"
#include "storage/log/log_point_read.h"
#include "storage/log/log_replay.h"
#include "storage/log/log_struct.h"
#include "storage/log/log_tiered.h"
#include "storage/log/log_warm.h"
#include "storage/log/retention.h"
#include "storage/segment/scan.h"

#include <stdio.h>
#include <string.h>

enum {
    GUARD_RESTART_KEEPS_END = 550,
    GUARD_TRUNCATION_VERIFIES_ITS_BATCH = 2002,
    GUARD_TRUNCATION_ENDS_LEASE = 3017,
    GUARD_FIRST_SEGMENT_GOES_LAST = 3407,
    GUARD_DAMAGE_AGES_WITH_NEXT_SEGMENT = 3475,
};

/* The newest snapshot at or below `offset`, and the ones above it, which a truncation makes wrong. */
struct snapshot_search {
    struct stele_log *log;
    int64_t target, best;
};

static enum stele_err see_name(void *arg, const char *name)
{
    struct snapshot_search *search = arg;
    const char *suffix;
    int64_t offset;
    if (!stele_segment_name_parse(name, &offset, &suffix) || strcmp(suffix, ".snapshot") != 0)
        return STELE_OK;
    if (offset <= search->target) {
        search->best = stele_max_i64(search->best, offset);
        return STELE_OK;
    }
    return stele_vfs_remove_in(search->log->env->vfs, search->log->dir, name);
}

/* The state is wrong without the batch at `pos`, so that becomes damage. */
static enum stele_err examine_skipped(void *arg, int at, int64_t pos)
{
    const enum stele_err err = STELE_GUARD(265) ? stele_log__examine(arg, at, pos, pos) : STELE_OK;
    return err == STELE_DAMAGED_RANGE ? STELE_OK : err;
}

/* The truncation has shortened the segment's sum. */
static void sum_batch(struct stele_segment *seg, const struct stele_scanned *batch)
{
    seg->last = stele_segment_last_of(batch->pos, &batch->header);
    stele_segment_sum_batch(seg, batch->pos, &batch->header);
}

/* A snapshot below the log start offset counts too: that offset may fall back after a crash. */
static enum stele_err begin_at_snapshot(struct stele_log *log, int64_t snapshot)
{
    int64_t from = log->segments[0]->base_offset;
    enum stele_err err = snapshot >= from ? stele_log__load_snapshot(log, log->producers, snapshot) : STELE_NOT_FOUND;
    if (err != STELE_OK && err != STELE_CORRUPT && err != STELE_NOT_FOUND)
        return err;
    if (err == STELE_OK && !stele_replay_is_snapshot_stale(log, log->producers, snapshot, log->log_start_offset))
        from = snapshot;
    else
        stele_producers_clear(log->producers, from);
    stele_producers_resume_epoch(log->producers, stele_epoch_cache_epoch_at(&log->epochs, from - 1));
    return STELE_OK;
}

/* This runs on the event loop, often just after a start that has read nothing below the stored recovery point. */
static enum stele_err rebuild_producers(struct stele_log *log, int64_t offset)
{
    struct snapshot_search search = {.log = log, .target = offset, .best = -1};
    struct stele_scan scan;
    enum stele_err err = log->env->vfs->ops->list(log->env->vfs, log->dir, see_name, &search);
    if (err != STELE_OK)
        return err;
    log->last_snapshot = search.best;
    stele_scan_init(&scan, log->env->mem);
    const int64_t pos = stele_point_load_latest(log, &scan);
    const struct stele_replay replay = {.log = log,
                                        .producers = log->producers,
                                        .scan = &scan,
                                        .start_offset = log->log_start_offset,
                                        .end_offset = offset,
                                        .on_skipped = examine_skipped,
                                        .on_batch = sum_batch,
                                        .arg = log};
    if (pos == 0)
        err = begin_at_snapshot(log, search.best);
    int at = pos > 0 ? log->segment_count - 1 : stele_log__floor(log, stele_producers_map_end(log->producers));
    if (err == STELE_OK)
        err = stele_replay_run(&replay, at, pos, &at);
    stele_scan_deinit(&scan);
    stele_producers_set_map_end(log->producers, offset); /* also after an error */
    stele_producers_on_high_watermark(log->producers, log->high_watermark);
    return err;
}

/* Outside the pool the replay limits itself, and does not evict the producers of other logs. */
static enum stele_err rebuild_outside_pool(struct stele_log *log, int64_t offset)
{
    struct stele_producer_pool *pool = stele_producers_leave(log->producers, log->log_start_offset);
    const enum stele_err err = rebuild_producers(log, offset);
    if (pool != NULL)
        stele_log_join_pool(log, pool);
    return err;
}

int64_t stele_log_point_after_cut(const struct stele_log *log, int64_t offset)
{
    if (log->segment_count == 0) /* it failed while it began anew */
        return stele_min_i64(log->checkpoint_point, offset);
    int at = stele_log__floor(log, offset);
    if (at > 0 && log->segments[at]->base_offset >= offset)
        at--; /* that one goes; this is appended to */
    int64_t base_offset = log->segments[at]->base_offset;
    return stele_min_i64(log->checkpoint_point, stele_min_i64(offset, base_offset));
}

static void lower_to(struct stele_log *log, int64_t offset)
{
    log->log_end_offset = offset;
    log->cut_count++;
    log->recovery_point = log->checkpoint_point = stele_log_point_after_cut(log, offset);
    log->log_start_offset = stele_min_i64(log->log_start_offset, offset);
    stele_log__count_for_point(log, stele_log__active(log)->bytes); /* the recovery point is at its base now */
    log->has_new_names = true;
    stele_epoch_cache_truncate_from_end(&log->epochs, offset);
}

/* If the file finds no space, its mark is enough. */
static enum stele_err sync_state(struct stele_log *log)
{
    const enum stele_err err = stele_log__write_state(log, true);
    return err == STELE_NO_SPACE && log->state.generation == 0 ? STELE_OK : err;
}

static enum stele_err sync_names(struct stele_log *log)
{
    return log->env->vfs->ops->sync_dir(log->env->vfs, log->dir);
}

static enum stele_err drop_truncated(struct stele_log *log, int at)
{
    const enum stele_reason reason = STELE_REASON_TRUNCATED;
    return stele_log__drop_segments(log, at, at + 1, &reason);
}

/* The old segments still take their space, so the new one may have to do without preallocation. */
static enum stele_err create_empty(struct stele_log *log, int64_t offset, struct stele_segment **out_seg)
{
    struct stele_log_config config = log->config;
    const enum stele_err err = stele_segment_create(log->env, log->cache, log->dir, offset, &config, out_seg);
    if (err != STELE_NO_SPACE || !config.preallocate)
        return err;
    config.preallocate = false;
    return stele_segment_create(log->env, log->cache, log->dir, offset, &config, out_seg);
}

/* No segment may outlive the first one: the log would start above records that nobody has deleted. */
static enum stele_err drop_from(struct stele_log *log, int64_t offset)
{
    enum stele_err err = STELE_OK;
    for (int last = log->segment_count - 1, at = last;
         at >= 0 && log->segments[at]->base_offset >= offset && err == STELE_OK; at--) {
        err = at == 0 && last > 0 && STELE_GUARD(GUARD_FIRST_SEGMENT_GOES_LAST) ? sync_names(log) : STELE_OK;
        if (err == STELE_OK)
            err = drop_truncated(log, at);
    }
    return err;
}

/* Leaves the last `kept` segments. Unless recovery would finish the deletion, each rename is durable before the next,
 * because recovery would truncate the log at a hole. */
static enum stele_err drop_front(struct stele_log *log, int kept, bool is_recorded)
{
    enum stele_err err = STELE_OK;
    for (bool syncs = true; log->segment_count > kept && err == STELE_OK; syncs = !is_recorded) {
        err = syncs ? sync_names(log) : STELE_OK;
        if (err == STELE_OK)
            err = drop_truncated(log, 0);
    }
    return err;
}

/* The replica may be in the ISR, so the segments below `offset` stay until the new one exists. The state file names the
 * new segment beforehand. Recovery ignores that name while it finds no such segment, and then deletes the old ones. */
static enum stele_err replace_all(struct stele_log *log, int64_t offset)
{
    const bool exists = stele_log__active(log)->base_offset == offset && stele_log__active(log)->bytes == 0;
    struct stele_segment *seg = NULL;
    enum stele_err err = exists ? STELE_OK : drop_from(log, STELE_GUARD(GUARD_RESTART_KEEPS_END) ? offset : 0);
    if (err == STELE_OK && log->segment_count > 0 && (err = sync_names(log)) == STELE_OK) {
        log->state.first_base = offset;
        err = sync_state(log);
    }
    if (err != STELE_OK)
        return err;
    if (exists)
        return drop_front(log, 1, log->state.generation > 0);
    err = create_empty(log, offset, &seg);
    if (err == STELE_NO_SPACE) { /* as in retention, the other segments make room for the next attempt */
        err = drop_front(log, 1, false);
        return err == STELE_OK ? STELE_NO_SPACE : err;
    }
    if (err == STELE_OK)
        err = drop_front(log, 0, log->state.generation > 0);
    if (err == STELE_OK)
        err = stele_log__add_segment(log, seg);
    if (err != STELE_OK)
        stele_segment_free(seg);
    return err;
}

/* After a restart: every snapshot, and a deletion mark above the new first segment. */
static enum stele_err remove_outdated(void *arg, const char *name)
{
    struct stele_log *log = arg;
    const int64_t deleted_below = stele_deletion_mark_parse(name);
    if (deleted_below > log->segments[0]->base_offset && STELE_GUARD(1445))
        return stele_deletion_mark_remove(log->env->vfs, log->dir, deleted_below);
    return see_name(&(struct snapshot_search){.log = log, .target = -1, .best = -1}, name);
}

static enum stele_err end_lease(struct stele_log *log)
{
    const int64_t base_offset = STELE_GUARD(GUARD_TRUNCATION_ENDS_LEASE) ? log->lease.base_offset : -1;
    log->lease = STELE_LEASE_NONE; /* an error fails the log, and the next open finds the file */
    return base_offset < 0 ? STELE_OK : stele_lease_end(log->env->vfs, log->dir, base_offset);
}

enum stele_err stele_log_restart_at(struct stele_log *log, int64_t offset)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (log->is_flushing || log->is_writing_compaction || log->swap_end > 0)
        return STELE_EXISTS;
    stele_log__touch(log);
    stele_log__note(log, STELE_HISTORY_CUT, offset, stele_log_bytes(log), STELE_REASON_TRUNCATED);
    err = end_lease(log);
    /* Recovery must neither delete the new segment nor miss the old ones. */
    log->state.first_base = -1;
    if (err == STELE_OK && STELE_GUARD(121))
        err = sync_state(log);
    if (err == STELE_OK)
        err = stele_log__compaction_before_restart(log);
    if (err == STELE_OK)
        err = replace_all(log, offset);
    if (err == STELE_OK)
        err = log->env->vfs->ops->list(log->env->vfs, log->dir, remove_outdated, log);
    /* The recovery point is to be the new start: nothing from below it may come back. */
    if (err == STELE_OK)
        err = sync_names(log);
    if (err == STELE_OK)
        err = stele_log__compaction_after_restart(log);
    if (err == STELE_OK) {
        log->state.first_base = offset;
        log->state.cleaned_to = 0;
        (void)stele_log_state_keep_damage(&log->state, 0, 0);
        err = sync_state(log);
    }
    if (err != STELE_OK) {
        log->log_start_offset = stele_min_i64(log->log_start_offset, offset);
        log->recovery_point = log->checkpoint_point = log->log_start_offset;
        return stele_log__fail(log, err, "a restart of the log that failed");
    }
    stele_epoch_cache_clear(&log->epochs);
    stele_producers_clear(log->producers, offset);
    log->log_start_offset = log->log_end_offset = log->high_watermark = offset;
    log->cut_count++;
    log->recovery_point = log->checkpoint_point = offset;
    log->last_snapshot = -1;
    log->damaged_count = 0;
    log->has_new_names = true;
    STELE_METRIC_ADD(log->env->metrics, log_truncations, 1);
    stele_trace(log->env, STELE_TRACE_LOG_TRUNCATED, log->name, "the log restarts there", offset, 0, 0);
    return STELE_OK;
}

/* Reads the last batch of a segment that ends before `offset`, checksum and all. END or CORRUPT: it is not there. */
static enum stele_err check_last(struct stele_log *log, struct stele_segment *seg, int64_t offset)
{
    struct stele_batch_header header;
    struct stele_scan scan;
    struct stele_scanned batch;
    struct stele_file *file = NULL;
    int64_t pos = 0;
    enum stele_err err = stele_segment_find(seg, offset - 1, &pos, &header);
    if (err == STELE_OK)
        err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    stele_scan_init(&scan, log->env->mem);
    err = stele_scan_start(&scan, file, pos, seg->bytes);
    if (err == STELE_OK)
        err = stele_scan_next(&scan, &batch);
    stele_scan_deinit(&scan);
    stele_cached_file_unpin(seg->file);
    return err;
}

/* Where the batch before `offset` is damaged or missing, the log goes on in a segment of its own: no segment has a hole
 * within, behind which a start would not know what it finds (may_go_on_at of recovery). */
static enum stele_err roll_behind_hole(struct stele_log *log, int64_t offset, bool is_damaged)
{
    struct stele_segment *seg = stele_log__active(log);
    if (offset == seg->base_offset)
        return STELE_OK;
    enum stele_err err = is_damaged ? STELE_END : check_last(log, seg, offset);
    return err == STELE_END || err == STELE_CORRUPT ? stele_log_roll(log, STELE_REASON_DAMAGE) : err;
}

static enum stele_err note_cut(struct stele_log *log, int64_t offset)
{
    struct stele_batch_header header;
    int at = stele_log__floor(log, offset);
    int64_t pos = 0, bytes = 0;
    enum stele_err err = stele_segment_find(log->segments[at], offset, &pos, &header);
    if (err != STELE_OK && err != STELE_END && err != STELE_CORRUPT)
        return err;
    for (int i = at; i < log->segment_count; i++)
        bytes += log->segments[i]->bytes;
    stele_log__note(log, STELE_HISTORY_CUT, offset, bytes - pos, STELE_REASON_TRUNCATED);
    return STELE_OK;
}

/* What is appended next may be of the size of what was cut, byte for byte behind it. A loss of power that took the
 * first new batches and kept others would leave old ones under them, which check and follow, and of which no leader
 * would ever hear: so the cut is durable before anything is appended, names and all. */
static enum stele_err sync_cut(struct stele_log *log, bool has_dropped, bool has_cut)
{
    const enum stele_err err = has_dropped ? sync_names(log) : STELE_OK;
    return err == STELE_OK && has_cut ? stele_log__sync_file(log, stele_log__active(log)->file) : err;
}

static enum stele_err cut_files(struct stele_log *log, int64_t offset)
{
    enum stele_reason reason = STELE_REASON_TRUNCATED;
    int count = log->segment_count;
    enum stele_err err = STELE_OK;
    /* A compacted segment must not become the active one: the segment that begins at `offset` is emptied instead. */
    const bool keeps_base = offset <= stele_max_i64(log->compaction.state.gaps_below, log->swap_end);
    const int64_t dropped_from = keeps_base ? offset + 1 : offset;
    while (log->segment_count > 1 && stele_log__active(log)->base_offset >= dropped_from && err == STELE_OK)
        err = stele_log__drop_segments(log, log->segment_count - 1, log->segment_count, &reason);
    struct stele_segment *seg = stele_log__active(log);
    int64_t before = seg->bytes;
    if (err == STELE_OK)
        err = stele_segment_truncate(seg, offset);
    return err == STELE_OK ? sync_cut(log, log->segment_count < count, seg->bytes < before) : err;
}

/* A truncation removes the first batch that claims to reach `offset`, and all later ones. If that batch's header is
 * corrupt, those include records below `offset`. This records such batches as damage, which the search then skips. It
 * looks at the segment that will be the last, also if `offset` is the base of the next. */
static enum stele_err verify_first_removed(struct stele_log *log, int64_t offset)
{
    if (offset <= log->segments[0]->base_offset || !STELE_GUARD(GUARD_TRUNCATION_VERIFIES_ITS_BATCH))
        return STELE_OK;
    const int at = stele_log__floor(log, offset - 1);
    for (int64_t verified = -1, pos = 0;; verified = pos) {
        struct stele_batch_header header;
        enum stele_err err = stele_segment_find(log->segments[at], offset, &pos, &header);
        if (err != STELE_OK && err != STELE_CORRUPT)
            return err == STELE_END ? STELE_OK : err;
        if (pos <= verified)
            return STELE_OK;
        err = stele_log__examine(log, at, pos, pos);
        if (err != STELE_OK && err != STELE_DAMAGED_RANGE)
            return err;
    }
}

static void trace_cut(const struct stele_log *log, int64_t offset, int64_t end_offset)
{
    char why[200];
    (void)snprintf(
        why, sizeof(why), "%s: it diverges there from the log that it follows; offsets removed: %lld, up to %lld",
        stele_reason_text(STELE_REASON_TRUNCATED), (long long)(end_offset - offset), (long long)end_offset - 1);
    stele_trace(log->env, STELE_TRACE_LOG_TRUNCATED, log->name, why, offset, end_offset, 0);
}

static enum stele_err cut(struct stele_log *log, int64_t offset)
{
    const int64_t end_offset = log->log_end_offset;
    bool ends_in_gap = false;
    enum stele_err err = end_lease(log);
    if (err == STELE_OK)
        err = verify_first_removed(log, offset);
    if (err == STELE_OK)
        err = stele_log__compaction_before_cut(log, offset, &ends_in_gap);
    if (err == STELE_OK && log->state.first_base > log->segments[0]->base_offset) { /* a deletion failed */
        log->state.first_base = -1;
        err = sync_state(log);
    }
    if (err == STELE_OK)
        err = note_cut(log, offset);
    if (err == STELE_OK)
        err = cut_files(log, offset);
    if (err == STELE_OK && stele_log_state_keep_damage(&log->state, 0, offset))
        err = sync_state(log);
    if (err != STELE_OK)
        return err;
    lower_to(log, offset);
    log->high_watermark = stele_min_i64(log->high_watermark, offset);
    const struct stele_segment *seg = stele_log__active(log);
    bool is_damaged = false; /* what is left of the active segment */
    int kept = 0;
    for (int i = 0; i < log->damaged_count; i++) {
        is_damaged = is_damaged || (log->damaged[i].segment_base == seg->base_offset &&
                                    log->damaged[i].pos < seg->bytes && log->damaged[i].end_pos >= seg->bytes);
        if (log->damaged[i].first_offset >= offset)
            continue;
        log->damaged[kept] = log->damaged[i];
        log->damaged[kept].last_offset = stele_min_i64(log->damaged[i].last_offset, offset - 1);
        kept++;
    }
    log->damaged_count = kept;
    err = rebuild_outside_pool(log, offset);
    if (err == STELE_OK)
        err = ends_in_gap ? stele_log_roll(log, STELE_REASON_GAP) : roll_behind_hole(log, offset, is_damaged);
    if (err == STELE_OK)
        err = stele_log__compaction_after_cut(log, offset);
    STELE_METRIC_ADD(log->env->metrics, log_truncations, 1);
    trace_cut(log, offset, end_offset);
    return err;
}

enum stele_err stele_log_truncate(struct stele_log *log, int64_t offset)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (offset >= log->log_end_offset) {
        stele_epoch_cache_truncate_from_end(&log->epochs, log->log_end_offset);
        return STELE_OK;
    }
    if (offset < log->segments[0]->base_offset)
        return stele_log_restart_at(log, offset);
    stele_log__touch(log);
    if (log->is_flushing || log->is_writing_compaction || offset < log->swap_end)
        return STELE_EXISTS;
    int64_t point = stele_log_point_after_cut(log, offset);
    err = cut(log, offset);
    if (err == STELE_OK)
        return STELE_OK;
    log->log_start_offset = stele_min_i64(log->log_start_offset, offset);
    log->recovery_point = log->checkpoint_point = point;
    return stele_log__fail(log, err, "a truncation that failed");
}

enum stele_err stele_log_find_cut(struct stele_log *log, int64_t offset, struct stele_log_cut *out)
{
    struct stele_log_cut cut = {.offset = offset};
    struct stele_batch_header header;
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    const int at = stele_log__floor(log, offset);
    struct stele_segment *seg = log->segments[at];
    if (seg->base_offset < offset) {
        cut.file = seg->file;
        err = stele_segment_find(seg, offset, &cut.pos, &header);
        if (err != STELE_OK && err != STELE_END && err != STELE_CORRUPT)
            return stele_log__settle_read(log, err);
        /* Corruption on the way would lead the cut to another batch. */
        const enum stele_err found =
            log->is_replicated && STELE_GUARD(135) ? stele_log__examine(log, at, cut.pos, cut.pos) : STELE_OK;
        if (found != STELE_OK)
            return found;
        if (err == STELE_CORRUPT)
            cut.pos = 0; /* who knows: everything of that segment counts as cut */
    }
    *out = cut;
    return STELE_OK;
}

bool stele_slice_is_cut(const struct stele_slice *slice, const struct stele_log_cut *cut)
{
    if (slice->file == NULL || slice->bytes == 0)
        return false;
    return slice->base_offset >= cut->offset ||
           (slice->file == cut->file && slice->pos + (int64_t)slice->bytes > cut->pos);
}

enum stele_err stele_log_set_start_offset(struct stele_log *log, int64_t offset)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (offset > log->high_watermark || offset < 0)
        return STELE_OFFSET_OUT_OF_RANGE;
    if (offset <= log->log_start_offset)
        return STELE_OK;
    stele_log__touch(log);
    const int64_t old_start = log->log_start_offset;
    log->log_start_offset = offset; /* the recovery point stays: what is deleted is not synced by that */
    stele_log__note_deleted_tail(log, old_start);
    stele_epoch_cache_truncate_from_start(&log->epochs, offset);
    stele_producers_on_log_start(log->producers, offset);
    int kept = 0;
    for (int i = 0; i < log->damaged_count; i++) {
        if (log->damaged[i].last_offset >= offset)
            log->damaged[kept++] = log->damaged[i];
    }
    log->damaged_count = kept;
    return STELE_OK;
}

static enum stele_err delete_oldest(struct stele_log *log, int count, const enum stele_reason *reasons,
                                    int *out_deleted)
{
    enum stele_err err = STELE_OK, roll_err = STELE_OK;
    if (count == log->segment_count)
        roll_err = stele_log_roll(log, STELE_REASON_RETENTION_ALL);
    if (roll_err == STELE_NO_SPACE && count > 1)
        count--; /* the others make room for the next attempt */
    else if (roll_err != STELE_OK || count == log->segment_count)
        return roll_err;
    int64_t start = log->segments[count]->base_offset;
    if (start > log->log_start_offset)
        err = stele_log_set_start_offset(log, start);
    stele_log_read_deleted_tail(log);
    if (err == STELE_OK)
        err = stele_log__drop_segments(log, 0, count, reasons);
    if (err == STELE_OK)
        *out_deleted = count;
    return err == STELE_OK ? roll_err : err;
}

bool stele_log_ages_by_mtime(const struct stele_log *log)
{
    return stele_log__active(log)->max_timestamp < 0;
}

void stele_log_set_mtime(struct stele_log *log, int64_t wall_ms)
{
    char name[STELE_SEGMENT_NAME_BYTES], path[STELE_PATH_BYTES];
    struct stele_segment *seg = stele_log__active(log);
    seg->mtime_ms = wall_ms;
    stele_segment_name(seg->base_offset, ".log", name);
    if (stele_path_join(path, log->dir, name) == STELE_OK)
        (void)log->env->vfs->ops->set_mtime(log->env->vfs, path, wall_ms);
}

enum stele_err stele_log_retain(struct stele_log *log, int *out_deleted)
{
    return stele_log_retain_by(log, STELE_RETENTION_FULL, stele_env_wall_ms(log->env), out_deleted);
}

/* The segments as retention sees them. */
struct judgement {
    struct stele_log_config config;
    struct stele_retention_in in;
    struct stele_retention_segment *segments;
    enum stele_reason *reasons;
};

static bool ends_in_damage(const struct stele_log *log, int at)
{
    return at + 1 < log->segment_count && stele_log__is_damaged(log, log->segments[at + 1]->base_offset - 1) &&
           STELE_GUARD(GUARD_DAMAGE_AGES_WITH_NEXT_SEGMENT);
}

int64_t stele_log__timestamp_after_damage(const struct stele_log *log, int at)
{
    if (!ends_in_damage(log, at))
        return -1;
    while (++at < log->segment_count) {
        if (log->segments[at]->is_max_known && log->segments[at]->max_timestamp >= 0)
            return log->segments[at]->max_timestamp;
    }
    return -1;
}

/* What retention.ms compares for segment `at`. */
static enum stele_err keep_timestamp(struct stele_log *log, int at, int64_t *out_timestamp)
{
    int64_t own = -1, ignored = -1;
    enum stele_err err = stele_segment_keep_timestamp(log->segments[at], &own);
    if (err == STELE_OK && ends_in_damage(log, at))
        err = stele_segment_largest_timestamp(log->segments[at + 1], &ignored);
    if (err == STELE_OK)
        *out_timestamp = stele_max_i64(own, stele_log__timestamp_after_damage(log, at));
    return err;
}

/* Only the segments that retention.ms decides on get their timestamps, up to the first that stays. */
static enum stele_err summarize(struct stele_log *log, struct judgement *judgement)
{
    const struct stele_log_config *config = &judgement->config;
    struct stele_retention_segment *out = judgement->segments;
    int64_t oldest = 0;
    for (int i = 0; i < log->segment_count; i++)
        out[i] = (struct stele_retention_segment){log->segments[i]->base_offset, log->segments[i]->bytes, INT64_MAX};
    if (judgement->in.scope != STELE_RETENTION_FULL || !config->cleanup_delete || config->retention_ms < 0 ||
        __builtin_sub_overflow(judgement->in.wall_ms, config->retention_ms, &oldest))
        return STELE_OK;
    for (int i = stele_retention_decide(&judgement->in, judgement->reasons); i < log->segment_count; i++) {
        const enum stele_err err = keep_timestamp(log, i, &out[i].largest_timestamp);
        if (err != STELE_OK || out[i].largest_timestamp >= oldest)
            return err;
    }
    return STELE_OK;
}

/* `limits`: as for stele_log_expired_offset. Call end_judgement after an error too. */
static enum stele_err begin_judgement(struct stele_log *log, const struct stele_log_config *limits,
                                      enum stele_retention_scope scope, int64_t wall_ms, struct judgement *out)
{
    const size_t count = (size_t)log->segment_count;
    out->segments = stele_mem_array(log->env->mem, STELE_MEM_LOG, count, sizeof(*out->segments));
    out->reasons = stele_mem_array(log->env->mem, STELE_MEM_LOG, count, sizeof(*out->reasons));
    out->in = stele_log__retention_in(log, &out->config);
    out->in.segments = out->segments;
    out->in.wall_ms = wall_ms;
    out->in.scope = scope;
    if (limits != NULL) {
        out->config = *limits;
        out->in.not_uploaded = 0;
    }
    return out->segments == NULL || out->reasons == NULL ? STELE_NO_MEMORY : summarize(log, out);
}

static void end_judgement(struct stele_log *log, struct judgement *judgement)
{
    stele_mem_free(log->env->mem, judgement->segments);
    stele_mem_free(log->env->mem, judgement->reasons);
}

/* `expires_committed`: as stele_log_retain_committed. */
static enum stele_err retain(struct stele_log *log, enum stele_retention_scope scope, int64_t wall_ms,
                             bool expires_committed, int *out_deleted)
{
    struct judgement judgement;
    enum stele_err err = stele_log__usable(log);
    *out_deleted = 0;
    if (err != STELE_OK || log->is_flushing || log->swap_end > 0)
        return err;
    err = begin_judgement(log, NULL, scope, wall_ms, &judgement);
    if (err == STELE_OK) {
        const struct stele_retention_in *in = &judgement.in;
        const int gone = stele_retention_decide(in, judgement.reasons);
        const bool raises_start = expires_committed && stele_retention_waits_for_watermark(in);
        const int64_t uploaded = in->log_end_offset - (STELE_GUARD(994) ? in->not_uploaded : 0);
        if (gone > 0)
            err = delete_oldest(log, gone, judgement.reasons, out_deleted);
        if (err == STELE_OK && raises_start)
            err = stele_log_set_start_offset(log, stele_min_i64(log->high_watermark, uploaded));
    }
    end_judgement(log, &judgement);
    if (err == STELE_OK || err == STELE_NO_MEMORY || err == STELE_NO_SPACE || log->is_failed)
        return err;
    return stele_log__fail(log, err, "a deletion that failed");
}

int64_t stele_log_expired_offset(struct stele_log *log, const struct stele_log_config *limits,
                                 enum stele_retention_scope scope, int64_t wall_ms)
{
    struct judgement judgement;
    int64_t offset = log->log_start_offset;
    if (stele_log__usable(log) != STELE_OK)
        return offset;
    if (begin_judgement(log, limits, scope, wall_ms, &judgement) == STELE_OK) {
        const int gone = stele_retention_decide(&judgement.in, judgement.reasons);
        offset = gone < log->segment_count ? log->segments[gone]->base_offset : log->log_end_offset;
    }
    end_judgement(log, &judgement);
    return stele_max_i64(offset, log->log_start_offset);
}

enum stele_err stele_log_retain_by(struct stele_log *log, enum stele_retention_scope scope, int64_t wall_ms,
                                   int *out_deleted)
{
    return retain(log, scope, wall_ms, false, out_deleted);
}

enum stele_err stele_log_retain_committed(struct stele_log *log, enum stele_retention_scope scope, int64_t wall_ms,
                                          int *out_deleted)
{
    return retain(log, scope, wall_ms, true, out_deleted);
}

int64_t stele_log_unlink_due(const struct stele_log *log)
{
    return log->unlink_count == 0 ? INT64_MAX : log->unlinks[0].due_ms;
}

enum stele_err stele_log_take_due(struct stele_log *log, int64_t mono_ms, int64_t **out_bases, int *out_count)
{
    int due = 0;
    while (due < log->unlink_count && log->unlinks[due].due_ms <= mono_ms)
        due++;
    int64_t *bases = stele_mem_array(log->env->mem, STELE_MEM_LOG, (size_t)due, sizeof(*bases));
    if (bases == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < due; i++)
        bases[i] = log->unlinks[i].base_offset;
    if (due > 0)
        memmove(log->unlinks, log->unlinks + due, (size_t)(log->unlink_count - due) * sizeof(*log->unlinks));
    log->unlink_count -= due;
    *out_bases = bases;
    *out_count = due;
    return STELE_OK;
}
