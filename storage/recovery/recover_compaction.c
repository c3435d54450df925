/* Recovery of a compacted log: which gaps are legal, and whether the segments are those that the state file lists. */
#include "base/guard.h"
#include "storage/recovery/recover.h"

void stele_recovery_take_compaction(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction, *found = &rec->facts.files.compaction;
    const int64_t lost = stele_recovery_lost_below(&rec->facts);
    if (found->generation > 0) {
        stele_log__compaction_adopt(rec->log, found);
        found->count = 0;
    }
    rec->has_lost_state = lost > rec->start;
    if (!rec->has_lost_state)
        return;
    stele_trace(rec->env, STELE_TRACE_CHECKPOINT_BAD, rec->open->name,
                "the file " STELE_COMPACTION_FILE " is missing, corrupt or older than the log", 0, 0, 0);
    file->count = 0;
    file->lost_below = stele_max_i64(file->lost_below, lost);
    file->state.gaps_below = stele_max_i64(file->state.gaps_below, lost);
    file->state.cleaned_offset = 0;
    file->state.tombstones_due_ms = 0;
}

bool stele_recovery_is_gap(const struct stele_recovery *rec, int at, int64_t end_offset)
{
    const struct stele_log *log = rec->log;
    const int64_t next_base = log->segments[at + 1]->base_offset;
    if (next_base <= rec->imported_below)
        return !stele_log_state_is_damaged(&rec->facts.known, end_offset, end_offset + 1);
    return next_base <= log->compaction.lost_below || /* one range will cover all of it */
           stele_compaction_file_gap(&log->compaction, log->segments[at]->base_offset, end_offset, next_base) != NULL;
}

int64_t stele_recovery_listed_next(const struct stele_recovery *rec)
{
    const struct stele_compaction_file *file = &rec->log->compaction;
    const int64_t base_offset = stele_log__active(rec->log)->base_offset;
    const struct stele_compacted_segment *entry = stele_compaction_file_find(file, base_offset);
    if (entry == NULL && rec->end < rec->bounds.point)
        entry = stele_compaction_file_gap(file, base_offset, rec->end, -1);
    return entry == NULL ? -1 : stele_max_i64(entry->next_offset, rec->end);
}

static enum stele_err check_listed(struct stele_recovery *rec, const struct stele_compacted_segment *entry)
{
    const struct stele_log *log = rec->log;
    const int at = stele_log__floor(log, entry->base_offset);
    const struct stele_segment *seg = log->segments[at];
    const bool exists = seg->base_offset == entry->base_offset;
    if (entry->bytes < 0 || entry->next_offset <= stele_max_i64(rec->start, log->compaction.lost_below))
        return STELE_OK;
    const enum stele_err err =
        exists ? stele_compacted_segment_check(rec->env->vfs, stele_cached_file_path(seg->file), entry) : STELE_CORRUPT;
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_recovery_check(rec, err, seg, "it cannot be read");
    const struct stele_damaged_range range = {.first_offset = entry->base_offset,
                                              .last_offset = entry->next_offset - 1,
                                              .pos = exists ? 0 : seg->bytes,
                                              .end_pos = INT64_MAX};
    return stele_recovery_settle_range(rec, at, range,
                                       (const bool[STELE_FACTS_MAX]){[STELE_RANGE_NOT_LISTED] = err == STELE_CORRUPT});
}

enum stele_err stele_recovery_store_compaction(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    bool is_replaced = false;
    file->generation++;
    const enum stele_err err = stele_compaction_file_write(rec->env, rec->open->dir, file, &is_replaced);
    if (err != STELE_OK && !is_replaced)
        file->generation--;
    return err;
}

/* A tombstone horizon above the end vouches for records that a follower has fetched into an empty log. Segments that
 * were restored from a backup meanwhile may hold values whose tombstones the leader has removed. So the horizon stays
 * only if the log is known to be the one that was closed. */
static bool must_lower_horizon(const struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    const struct stele_compaction_file *file = &rec->log->compaction;
    const int64_t cleaned_to = rec->facts.known.cleaned_to;
    const bool is_closed = open->was_clean || open->was_open;
    const bool knows_no_swap = file->count == 0 && file->state.cleaned_offset == 0 && file->lost_below == 0;
    const bool facts[STELE_FACTS_MAX] = {[STELE_HORIZON_ABOVE_END] = file->state.tombstone_horizon > rec->end,
                                         [STELE_HORIZON_OTHER_END] =
                                             is_closed ? open->expected.is_known &&
                                                             open->expected.end_offset != rec->end && STELE_GUARD(1442)
                                                       : STELE_GUARD(1930),
                                         [STELE_HORIZON_OTHER_LOG] = knows_no_swap && cleaned_to > rec->start &&
                                                                     cleaned_to <= rec->end && STELE_GUARD(1422)};
    return stele_recovery_case(&rec->facts.files, STELE_SITE_HORIZON, facts, rec->end)->action == STELE_ACTION_LOWER;
}

enum stele_err stele_recovery_check_compaction(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    file->lost_below = stele_min_i64(file->lost_below, rec->end);
    const bool is_lost = file->lost_below > rec->start;
    /* No read can run into a prefix, so the range takes no bytes of a segment. */
    const struct stele_damaged_range lost = {.first_offset = rec->start, .last_offset = file->lost_below - 1};
    enum stele_err err = stele_recovery_settle_range(rec, stele_log__floor(rec->log, rec->start), lost,
                                                     (const bool[STELE_FACTS_MAX]){[STELE_RANGE_LOST_STATE] = is_lost});
    for (int i = 0; i < file->count && err == STELE_OK; i++)
        err = check_listed(rec, &file->segments[i]);
    if (err != STELE_OK)
        return err;
    /* The evidence may be only in the memory of a running node. Without it, the next start would take the first gap for
     * a torn tail. A log on a full disk still opens. */
    if (rec->has_lost_state && is_lost)
        (void)stele_recovery_store_compaction(rec);
    /* The cleaner may have read records that a crash has taken since. Neither offset may count when the log regrows. */
    if (must_lower_horizon(rec))
        file->state.tombstone_horizon = rec->end;
    else if (file->state.cleaned_offset <= rec->end)
        return STELE_OK;
    file->state.cleaned_offset = stele_min_i64(file->state.cleaned_offset, rec->end);
    file->state.tombstones_due_ms = 0;
    return stele_recovery_check(rec, stele_recovery_store_compaction(rec), NULL,
                                "the file " STELE_COMPACTION_FILE " cannot be written");
}
