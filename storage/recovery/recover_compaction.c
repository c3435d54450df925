/* Recovery of a compacted log: which gaps are legal, and whether the segments are those that the state file lists. */
#include "base/guard.h"
#include "storage/recovery/recover.h"

#include <string.h>

/* Where gaps are legal in a log without a state file. Two or more segments before the first roll here come from Kafka,
 * which may have compacted them. One of several replicas is taken so only if no node has ever had it. */
static int64_t imported_below(const struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    /* A loss of power can take the record of that roll together with the ends of segments, but not the history file:
     * see roll_to. */
    const bool is_foreign = !rec->files.has_history && !open->expected.is_known;
    if (open->imported_gaps_below > 0 || !open->config.cleanup_compact ||
        (open->is_replicated && !(is_foreign && open->was_clean && !rec->files.has_state)))
        return open->imported_gaps_below;
    if (rec->files.count < 2 || rec->files.segments[1].base_offset >= rec->known.first_roll)
        return 0;
    return is_foreign ? INT64_MAX : stele_min_i64(rec->known.first_roll, rec->point);
}

/* Whether a swap since the last checkpoint would have left no trace. No crash takes the history file of a log that has
 * rolled. A partition's only replica keeps what it can read, because it cannot refetch. */
static bool may_hide_a_swap(const struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    return open->is_replicated && open->config.cleanup_compact && open->expected.is_known && !open->was_clean &&
           !open->was_open && !rec->files.has_history && rec->known.generation == 0 && STELE_GUARD(167);
}

/* The offset below which the state file cannot be trusted; 0 if it can. */
static int64_t lost_below(const struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->files;
    const struct stele_compaction_file *file = &files->compaction;
    const int64_t known = rec->open->expected.gaps_below;
    if (file->generation > 0)
        return known > file->state.gaps_below ? known : 0;
    if (files->count > 0 &&
        (may_hide_a_swap(rec) || (known == 0 && rec->known.cleaned_to == 0 && files->has_compaction)))
        return stele_max_i64(known, files->segments[files->count - 1].base_offset);
    return stele_max_i64(known, rec->known.cleaned_to);
}

void stele_recovery_take_compaction(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    const int64_t start = stele_max_i64(rec->start, rec->files.count > 0 ? rec->files.segments[0].base_offset : 0);
    const int64_t lost = lost_below(rec);
    if (rec->files.compaction.generation > 0) {
        stele_log__compaction_adopt(rec->log, &rec->files.compaction);
        rec->files.compaction.count = 0;
    }
    if (lost > start) {
        stele_trace(rec->env, STELE_TRACE_CHECKPOINT_BAD, rec->open->name,
                    "the file " STELE_COMPACTION_FILE " is missing, corrupt or older than the log", 0, 0, 0);
        rec->has_lost_state = true;
        file->count = 0;
        file->lost_below = stele_max_i64(file->lost_below, lost);
        file->state.gaps_below = stele_max_i64(file->state.gaps_below, lost);
        file->state.cleaned_offset = 0;
        file->state.tombstones_due_ms = 0;
    } else if (file->generation == 0) {
        rec->imported_below = file->state.gaps_below = imported_below(rec);
    }
    /* A swap replaces only what is synced, whatever the checkpoints have recorded of that. */
    for (int i = 0; i < file->count; i++) {
        if (file->segments[i].bytes >= 0)
            rec->point = stele_max_i64(rec->point, file->segments[i].next_offset);
    }
}

bool stele_recovery_is_gap(const struct stele_recovery *rec, int at, int64_t end_offset)
{
    const struct stele_log *log = rec->log;
    const int64_t next_base = log->segments[at + 1]->base_offset;
    if (next_base <= rec->imported_below)
        return !stele_log_state_is_damaged(&rec->known, end_offset, end_offset + 1);
    return next_base <= log->compaction.lost_below || /* one range will cover all of it */
           stele_compaction_file_gap(&log->compaction, log->segments[at]->base_offset, end_offset, next_base) != NULL;
}

int64_t stele_recovery_next_base(const struct stele_recovery *rec)
{
    const struct stele_compaction_file *file = &rec->log->compaction;
    const int64_t base_offset = stele_log__active(rec->log)->base_offset;
    const struct stele_compacted_segment *entry = stele_compaction_file_find(file, base_offset);
    if (entry == NULL && rec->end < rec->point)
        entry = stele_compaction_file_gap(file, base_offset, rec->end, -1);
    return entry == NULL ? -1 : stele_max_i64(entry->next_offset, rec->end);
}

enum stele_err stele_recovery_cover(struct stele_recovery *rec, int at, const struct stele_damaged_range *range)
{
    struct stele_log *log = rec->log;
    const int count = log->damaged_count;
    const enum stele_err err = stele_recovery_damage(rec, at, range);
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
    if (err != STELE_CORRUPT)
        return err == STELE_OK ? err : stele_recovery_fail(rec, err, seg, "it cannot be read");
    const struct stele_damaged_range range = {.first_offset = entry->base_offset,
                                              .last_offset = entry->next_offset - 1,
                                              .pos = exists ? 0 : seg->bytes,
                                              .end_pos = INT64_MAX};
    return stele_recovery_cover(rec, at, &range);
}

/* Lists the gaps between the imported segments, for the day that the log gets a state file. */
static enum stele_err list_imported_gaps(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    struct stele_compaction_file *file = &log->compaction;
    file->state.gaps_below = stele_min_i64(rec->imported_below, rec->end);
    file->segments = stele_mem_array(rec->env->mem, STELE_MEM_LOG, (size_t)log->segment_count, sizeof(*file->segments));
    if (file->segments == NULL)
        return STELE_NO_MEMORY;
    for (int at = 0; at + 1 < log->segment_count; at++) {
        struct stele_segment *seg = log->segments[at];
        const int64_t next_base = log->segments[at + 1]->base_offset;
        int64_t end_offset = next_base;
        if (next_base > rec->imported_below || stele_log__is_damaged(log, next_base - 1))
            continue;
        const enum stele_err err = stele_segment_end_before(seg, next_base, &end_offset);
        stele_segment_attach(seg, NULL); /* unmaps the index */
        if (err != STELE_OK && err != STELE_CORRUPT)
            return stele_recovery_fail(rec, err, seg, "it cannot be read");
        if (end_offset < next_base)
            file->segments[file->count++] = (struct stele_compacted_segment){
                .base_offset = seg->base_offset, .end_offset = end_offset, .next_offset = next_base, .bytes = -1};
    }
    return STELE_OK;
}

/* A tombstone horizon above the end vouches for records that a follower has copied into an empty log. If the log state
 * records a swap that the compaction state does not know, the segments are from a backup that was restored under the
 * running node. They may hold values whose tombstones the leader has removed. */
static bool is_horizon_of_another_log(const struct stele_recovery *rec)
{
    const struct stele_compaction_file *file = &rec->log->compaction;
    const int64_t start = stele_max_i64(rec->start, stele_log_first_base(rec->log));
    const bool knows_no_swap = file->count == 0 && file->state.cleaned_offset == 0 && file->lost_below == 0;
    return file->state.tombstone_horizon > rec->end && knows_no_swap && rec->known.cleaned_to > start &&
           rec->known.cleaned_to <= rec->end && STELE_GUARD(1422);
}

/* Without a crash, the node knows where the log ended. A copy that was never compacted shows only by its other end. */
static bool is_horizon_of_another_end(const struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    return rec->log->compaction.state.tombstone_horizon > rec->end && (open->was_clean || open->was_open) &&
           open->expected.is_known && open->expected.end_offset != rec->end && STELE_GUARD(1442);
}

/* The cleaner may have read records that a crash has taken since. Neither offset must come back when the log regrows.
 */
static enum stele_err lower_offsets(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    bool is_replaced = false;
    if (is_horizon_of_another_log(rec) || is_horizon_of_another_end(rec))
        file->state.tombstone_horizon = rec->end;
    else if (file->state.cleaned_offset <= rec->end)
        return STELE_OK;
    file->state.cleaned_offset = stele_min_i64(file->state.cleaned_offset, rec->end);
    file->generation++;
    file->state.tombstones_due_ms = 0;
    const enum stele_err err = stele_compaction_file_write(rec->env, rec->open->dir, file, &is_replaced);
    return err == STELE_OK
               ? err
               : stele_recovery_fail(rec, err, NULL, "the file " STELE_COMPACTION_FILE " cannot be written");
}

static enum stele_err store(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    bool is_replaced = false;
    file->generation++;
    const enum stele_err err = stele_compaction_file_write(rec->env, rec->open->dir, file, &is_replaced);
    if (err != STELE_OK && !is_replaced)
        file->generation--;
    return err;
}

enum stele_err stele_recovery_check_compaction(struct stele_recovery *rec)
{
    struct stele_compaction_file *file = &rec->log->compaction;
    enum stele_err err = STELE_OK;
    if (rec->imported_below > 0) {
        err = list_imported_gaps(rec);
        return err == STELE_OK && rec->open->is_replicated ? store(rec) : err; /* no later open takes it for Kafka's */
    }
    file->lost_below = stele_min_i64(file->lost_below, rec->end);
    /* No read can run into a prefix, so the range takes no bytes of a segment. */
    if (file->lost_below > rec->start)
        err = stele_recovery_cover(
            rec, stele_log__floor(rec->log, rec->start),
            &(struct stele_damaged_range){.first_offset = rec->start, .last_offset = file->lost_below - 1});
    for (int i = 0; i < file->count && err == STELE_OK; i++)
        err = check_listed(rec, &file->segments[i]);
    /* The evidence may be only in the memory of a running node. Without it, the next start would take the first gap for
     * a torn tail. A log on a full disk still opens. */
    if (err == STELE_OK && rec->has_lost_state && file->lost_below > rec->start)
        (void)store(rec);
    return err == STELE_OK ? lower_offsets(rec) : err;
}
