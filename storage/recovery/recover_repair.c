/* The actions of recovery that change a segment, or record damage in one. Each is logged and goes into the history. */
#include "storage/recovery/recover.h"

#include "base/check.h"
#include "base/guard.h"

#include <string.h>

enum stele_err stele_recovery_check(struct stele_recovery *rec, enum stele_err err, const struct stele_segment *seg,
                                    const char *what)
{
    char name[STELE_SEGMENT_NAME_BYTES] = "";
    if (err == STELE_OK || rec->has_error)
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

void stele_recovery_note(struct stele_recovery *rec, const struct stele_recovery_row *row, enum stele_history_kind kind,
                         int64_t offset, int64_t bytes, enum stele_reason reason)
{
    struct stele_history_event event = {
        .wall_ms = stele_env_wall_ms(rec->env), .kind = kind, .offset = offset, .bytes = bytes, .reason = reason};
    memcpy(event.recovery_case, row->name, sizeof(row->name));
    stele_log__note_event(rec->log, &event);
}

enum stele_err stele_recovery_damage(struct stele_recovery *rec, const struct stele_recovery_row *row, int at,
                                     struct stele_damaged_range range)
{
    struct stele_log *log = rec->log;
    struct stele_segment *seg = log->segments[at];
    const int64_t first = range.first_offset, end = range.last_offset + 1;
    const int64_t bytes = stele_min_i64(range.end_pos, seg->bytes) - range.pos;
    /* Nobody can read below the log start offset, but later starts must know where the segment continues. */
    const bool is_passed = end <= rec->start;
    STELE_ASSERT(row->action == STELE_ACTION_DAMAGE || is_passed);
    if (is_passed && range.end_pos == INT64_MAX)
        return STELE_OK;
    range.first_offset = stele_max_i64(stele_log__gap_start(log, first), rec->start);
    range.segment_base = seg->base_offset;
    range.is_unreadable = rec->scan.has_met_unreadable && bytes > 0;
    range.is_of_recovery = true;
    if (!is_passed) {
        if (stele_log__add_damaged(log, &range) != STELE_OK)
            return STELE_NO_MEMORY;
        rec->report.found_damage = true;
        /* A range that reaches the next segment may have been in files of its own, which were younger than this one. */
        const int64_t next_ms =
            at + 1 < log->segment_count ? log->segments[at + 1]->mtime_ms : stele_env_wall_ms(rec->env);
        stele_segment_hides(seg, range.end_pos >= seg->bytes ? next_ms : -1);
    }
    (void)stele_log_state_add_damage(&log->state, first, end);
    if (stele_log_state_is_damaged(&rec->facts.known, first, end))
        return STELE_OK;
    const enum stele_reason reason = is_passed ? STELE_REASON_LOG_START : STELE_REASON_DAMAGE;
    if (!is_passed) {
        STELE_METRIC_ADD(rec->env->metrics, log_damaged_ranges, 1);
        stele_trace(rec->env, STELE_TRACE_LOG_DAMAGED, rec->open->name, stele_reason_text(reason), first, range.pos, 0);
    }
    stele_recovery_note(rec, row, STELE_HISTORY_DAMAGE, first, bytes, reason);
    return STELE_OK;
}

enum stele_err stele_recovery_settle_range(struct stele_recovery *rec, int at, struct stele_damaged_range range,
                                           const bool facts[STELE_FACTS_MAX])
{
    struct stele_log *log = rec->log;
    const int count = log->damaged_count;
    const struct stele_recovery_row *row =
        stele_recovery_case(&rec->facts.files, STELE_SITE_RANGE, facts, range.first_offset);
    const enum stele_err err =
        row->action == STELE_ACTION_DAMAGE ? stele_recovery_damage(rec, row, at, range) : STELE_OK;
    if (err != STELE_OK || log->damaged_count == count)
        return err;
    struct stele_damaged_range added = log->damaged[count];
    added.is_unreadable = false; /* valid batches would not disprove it */
    int kept = 0;
    for (int i = 0; i < count; i++) {
        if (log->damaged[i].first_offset < added.first_offset || log->damaged[i].last_offset > added.last_offset)
            log->damaged[kept++] = log->damaged[i];
    }
    log->damaged_count = kept + 1;
    for (; kept > 0 && log->damaged[kept - 1].first_offset > added.first_offset; kept--)
        log->damaged[kept] = log->damaged[kept - 1];
    log->damaged[kept] = added;
    return STELE_OK;
}

enum stele_err stele_recovery_delete(struct stele_recovery *rec, const struct stele_recovery_row *row, int at,
                                     enum stele_reason reason)
{
    struct stele_log *log = rec->log;
    struct stele_segment *seg = log->segments[at];
    int64_t base_offset = seg->base_offset, bytes = seg->bytes;
    STELE_ASSERT(row->action == STELE_ACTION_DELETE || row->action == STELE_ACTION_TRUNCATE);
    enum stele_err err = stele_segment_mark_deleted(seg);
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, seg, "it cannot be deleted");
    log->segment_count--;
    memmove(log->segments + at, log->segments + at + 1,
            (size_t)(log->segment_count - at) * sizeof(struct stele_segment *));
    stele_segment_free(seg);
    rec->is_changed = true;
    err = stele_segment_unlink_deleted(rec->env->vfs, rec->open->dir, base_offset);
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, NULL, "a segment cannot be deleted");
    rec->report.segments_deleted++;
    rec->report.bytes_cut += bytes;
    STELE_METRIC_ADD(rec->env->metrics, log_segments_deleted, 1);
    stele_trace(rec->env, STELE_TRACE_LOG_SEGMENT_DELETED, rec->open->name, stele_reason_text(reason), base_offset,
                bytes, 0);
    stele_recovery_note(rec, row, STELE_HISTORY_DELETE, base_offset, bytes, reason);
    return STELE_OK;
}

enum stele_err stele_recovery_delete_from(struct stele_recovery *rec, const struct stele_recovery_row *row, int from,
                                          enum stele_reason reason)
{
    enum stele_err err = STELE_OK;
    if (from >= rec->log->segment_count)
        return STELE_OK;
    while (rec->log->segment_count > from && err == STELE_OK)
        err = stele_recovery_delete(rec, row, rec->log->segment_count - 1, reason);
    if (err == STELE_OK)
        err = stele_found_files_sync(&rec->facts.files);
    return stele_recovery_check(rec, err, NULL, "the directory cannot be synced");
}

static enum stele_err truncate_file(struct stele_segment *seg, int64_t pos)
{
    struct stele_file *file = NULL;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    err = file->vfs->ops->truncate(file, pos);
    stele_cached_file_unpin(seg->file);
    seg->bytes = pos;
    stele_segment_truncate_sum(seg, pos);
    return err;
}

/* It is synced, so that no old byte can come back under a later write. */
enum stele_err stele_recovery_truncate(struct stele_recovery *rec, const struct stele_recovery_row *row, int at,
                                       int64_t offset, int64_t pos)
{
    struct stele_segment *seg = rec->log->segments[at];
    const enum stele_reason reason = pos < 0 ? STELE_REASON_TRUNCATED : STELE_REASON_TORN_TAIL;
    const int64_t bytes_before = seg->bytes;
    STELE_ASSERT(row->action == STELE_ACTION_TRUNCATE || row->action == STELE_ACTION_UNPAD);
    enum stele_err err = pos < 0 ? stele_segment_truncate(seg, offset) : truncate_file(seg, pos);
    if (err == STELE_OK)
        err = stele_log__sync_file(rec->log, seg->file);
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, seg,
                                    pos < 0 ? "its end, which the next segment replaces, cannot be truncated"
                                            : "its torn tail cannot be truncated");
    rec->report.bytes_cut += bytes_before - seg->bytes;
    STELE_METRIC_ADD(rec->env->metrics, log_cuts, 1);
    if (row->action == STELE_ACTION_TRUNCATE)
        stele_trace(rec->env, STELE_TRACE_LOG_TRUNCATED, rec->open->name, stele_reason_text(reason), offset, 0, 0);
    stele_recovery_note(rec, row, STELE_HISTORY_CUT, offset, bytes_before - seg->bytes, reason);
    return STELE_OK;
}

enum stele_err stele_recovery_create(struct stele_recovery *rec, int64_t base_offset)
{
    struct stele_segment *seg = NULL;
    enum stele_err err =
        rec->open->is_new ? STELE_OK : stele_segment_unlink_files(rec->env, rec->log->dir, base_offset);
    if (err == STELE_OK)
        err = stele_segment_create_only(rec->env, NULL, rec->log->dir, base_offset, &rec->log->config, &seg);
    if (err == STELE_OK && (err = stele_log__add_segment(rec->log, seg)) != STELE_OK)
        stele_segment_free(seg);
    rec->end = base_offset;
    rec->is_changed = true;
    return stele_recovery_check(rec, err, NULL, "a new segment cannot be created");
}

enum stele_err stele_recovery_roll(struct stele_recovery *rec, const struct stele_recovery_row *row,
                                   int64_t base_offset, enum stele_reason reason)
{
    struct stele_log *log = rec->log;
    struct stele_segment *last = stele_log__active(log);
    enum stele_err err = stele_segment_seal(last);
    if (err != STELE_OK)
        return stele_recovery_check(rec, err, last, "cannot close the segment");
    /* A crash that kept only the new segment would hide the range before it. */
    if (STELE_GUARD(149) && rec->is_changed && (err = stele_found_files_sync(&rec->facts.files)) != STELE_OK)
        return stele_recovery_check(rec, err, NULL, "the directory cannot be synced");
    err = stele_recovery_create(rec, base_offset);
    if (err != STELE_OK)
        return err;
    if (reason == STELE_REASON_DAMAGE)
        STELE_METRIC_ADD(rec->env->metrics, log_rolls_damage, 1);
    else
        STELE_METRIC_ADD(rec->env->metrics, log_rolls_offset, 1);
    stele_trace(rec->env, STELE_TRACE_LOG_ROLLED, rec->open->name, stele_reason_text(reason), rec->end, 0, 0);
    stele_recovery_note(rec, row, STELE_HISTORY_ROLL, rec->end, last->bytes, reason);
    log->state.first_roll = stele_min_i64(log->state.first_roll, rec->end);
    stele_replay_pass_deleted(log, log->producers, rec->start, rec->end);
    err = stele_log__write_snapshot(log, rec->end);
    if (err == STELE_OK)
        stele_producers_set_map_end(log->producers, rec->end);
    return err;
}
