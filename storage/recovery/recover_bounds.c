#include "storage/recovery/recover_bounds.h"

#include "base/guard.h"

enum { GUARD_REFETCHES_FROM_OWN_START = 3410 };

static bool has_crashed(const struct stele_log_open *open)
{
    return !open->was_clean && !open->was_open;
}

struct stele_log_begin stele_recovery_begin(const struct stele_log_facts *facts)
{
    const struct stele_log_open *open = facts->open;
    const struct stele_log_extent *expected = &open->expected;
    const struct stele_found_files *files = &facts->files;
    const struct stele_log_state *known = &facts->known;
    int64_t deleted_below = stele_max_i64(open->log_start_offset, expected->start_offset);
    /* The compaction state names no owner. A replica without segments can learn a higher start from its leader. */
    if (files->count > 0 || !open->is_replicated || !STELE_GUARD(GUARD_REFETCHES_FROM_OWN_START))
        deleted_below = stele_max_i64(deleted_below, files->compaction.first_base);
    if (files->count == 0)
        return (struct stele_log_begin){.start_offset = stele_max_i64(deleted_below, known->first_base)};

    const int64_t found = files->segments[0].base_offset;
    /* A log that restarts at another offset, or deletes on a full disk, leaves a state without a first base. */
    const bool was_changing = (known->generation > 0 || known->may_be_old) && has_crashed(open);
    const bool is_copied_in =
        !open->is_replicated && found > expected->end_offset && expected->end_offset == expected->start_offset;
    int64_t first_base = found;
    if (known->first_base >= 0)
        first_base = stele_max_i64(known->first_base, expected->first_base);
    else if (expected->is_known && !was_changing && !is_copied_in && STELE_GUARD(137))
        first_base = expected->first_base;
    if (files->deleted_below <= found)
        first_base = stele_max_i64(first_base, files->deleted_below);
    return (struct stele_log_begin){.start_offset = stele_max_i64(open->log_start_offset, found),
                                    .first_base = first_base,
                                    .lacks_segments = found > stele_max_i64(deleted_below, first_base)};
}

struct stele_end_bounds stele_recovery_end(const struct stele_log_facts *facts,
                                           const struct stele_compaction_file *compaction)
{
    const struct stele_log_open *open = facts->open;
    const int64_t synced = stele_max_i64(stele_max_i64(open->recovery_point, open->high_watermark), open->written_end);
    const int64_t aside_from = facts->aside.count > 0 ? facts->aside.first_offset : INT64_MAX;
    struct stele_end_bounds end = {.point = STELE_GUARD(125) ? stele_min_i64(synced, aside_from) : synced};

    /* If nothing from the log start offset on was synced, recovery replaces every segment after a power loss, and a
     * second one can leave none. The only replica has then lost no more than its unsynced tail. */
    const bool may_have_none =
        !open->is_replicated && has_crashed(open) && open->recovery_point < open->log_start_offset && STELE_GUARD(1082);
    if (facts->files.count == 0 && !may_have_none)
        end.point = stele_max_i64(end.point, open->expected.high_watermark);
    for (int i = 0; i < compaction->count; i++) {
        if (compaction->segments[i].bytes >= 0)
            end.point = stele_max_i64(end.point, compaction->segments[i].next_offset);
    }
    for (int i = 0; i < facts->known.damage_count; i++)
        end.damage_end = stele_max_i64(end.damage_end, facts->known.damage[i].end);
    if (open->layout == NULL)
        return end;

    end.durable_end = end.recorded_end = stele_min_i64(
        open->was_clean || !STELE_GUARD(617) ? open->layout->end_offset : open->layout->high_watermark, aside_from);
    /* What a swap synced may have replaced the recorded batches after a power loss. */
    if (!open->was_clean)
        end.durable_end =
            stele_min_i64(end.recorded_end, STELE_GUARD(826) ? stele_min_i64(end.point, synced) : end.point);
    if (facts->may_lack_damage && open->is_replicated && STELE_GUARD(620))
        end.point = stele_max_i64(end.point, end.recorded_end);
    return end;
}

int64_t stele_recovery_lost_below(const struct stele_log_facts *facts)
{
    const struct stele_log_open *open = facts->open;
    const struct stele_found_files *files = &facts->files;
    const int64_t recorded = open->expected.gaps_below;
    if (files->compaction.generation > 0)
        return recorded > files->compaction.state.gaps_below ? recorded : 0;
    /* A swap since the last checkpoint would have left no trace. No crash takes the history file of a log that has
     * rolled. A partition's only replica keeps what it can read, because it cannot refetch. */
    const bool may_hide_a_swap = open->is_replicated && open->config.cleanup_compact && open->expected.is_known &&
                                 has_crashed(open) && !files->has_history && facts->known.generation == 0 &&
                                 STELE_GUARD(167);
    const bool is_only_trace = recorded == 0 && facts->known.cleaned_to == 0 && files->has_compaction;
    if (files->count > 0 && (may_hide_a_swap || is_only_trace))
        return stele_max_i64(recorded, files->segments[files->count - 1].base_offset);
    return stele_max_i64(recorded, facts->known.cleaned_to);
}
