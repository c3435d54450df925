/* Compares an open log with what was recorded of it, and with its files. */
#include "base/check.h"
#include "base/guard.h"
#include "storage/log/log_struct.h"
#include "storage/segment/aside_name.h"

#include <stdio.h>
#include <string.h>

struct stele_log_extent stele_log_extent(const struct stele_log *log, int64_t offset_max)
{
    struct stele_log_extent extent = {.is_known = true, .epoch = -1};
    extent.end_offset = stele_min_i64(log->log_end_offset, offset_max);
    extent.high_watermark = stele_min_i64(log->high_watermark, extent.end_offset);
    extent.start_offset = extent.first_base = stele_min_i64(log->log_start_offset, extent.high_watermark);
    if (log->segment_count > 0)
        extent.first_base = stele_min_i64(extent.first_base, log->segments[0]->base_offset);
    if (extent.high_watermark > extent.start_offset && log->damaged_count == 0)
        extent.epoch = stele_epoch_cache_epoch_at(&log->epochs, extent.high_watermark - 1);
    const struct stele_compaction *state = &log->compaction.state;
    const int64_t gaps_below = stele_min_i64(state->gaps_below, extent.high_watermark);
    if (stele_log__has_compaction_file(log) && gaps_below > extent.start_offset)
        extent.gaps_below = gaps_below;
    extent.cleaned_offset = stele_min_i64(state->cleaned_offset, extent.high_watermark);
    return extent;
}

uint32_t stele_log__swap_crc(const struct stele_log *log, int64_t base_offset)
{
    const struct stele_compacted_segment *entry = stele_compaction_file_find(&log->compaction, base_offset);
    return entry == NULL ? 0 : entry->file_crc;
}

/* A segment without gaps needs none: each of its base offsets follows from the batch before. */
static int recorded_partials(const struct stele_log *log, const struct stele_segment *seg)
{
    return seg->base_offset < log->compaction.state.gaps_below ? seg->partial_sums.count : 0;
}

/* Above the high watermark, an open log may be truncated without an update of the manifest. */
struct stele_log_layout *stele_log_layout(const struct stele_log *log, int64_t offset_max)
{
    const struct stele_log_extent extent = stele_log_extent(log, offset_max);
    const int64_t end = log->is_closed || !STELE_GUARD(612) ? extent.end_offset : extent.high_watermark;
    int epoch_count = log->epochs.count, segment_count = log->segment_count, partial_count = 0;
    while (epoch_count > 0 && log->epochs.entries[epoch_count - 1].start_offset >= end)
        epoch_count--;
    while (segment_count > 0 && stele_log__bound(log, segment_count - 1) > end)
        segment_count--;
    for (int at = 0; at < segment_count; at++)
        partial_count += recorded_partials(log, log->segments[at]);
    struct stele_log_layout *layout = stele_log_layout_new(log->env->mem, epoch_count, segment_count, partial_count);
    if (layout == NULL)
        return NULL;
    layout->high_watermark = extent.high_watermark;
    layout->end_offset = end;
    layout->salvage_id = log->state.salvage_id;
    for (int i = 0; i < epoch_count; i++)
        layout->epochs[i] =
            (struct stele_layout_epoch){log->epochs.entries[i].start_offset, log->epochs.entries[i].epoch};
    for (int at = 0, next = 0; at < segment_count; at++) {
        const struct stele_segment *seg = log->segments[at];
        layout->segments[at] = (struct stele_layout_segment){
            .base_offset = seg->base_offset,
            .end_offset = stele_max_i64(stele_log__bound(log, at), seg->base_offset),
            .bytes = (int32_t)seg->bytes,
            .sum_bytes = seg->sum.bytes,
            .sum_crc = seg->sum.crc,
            .swap_crc = stele_log__swap_crc(log, seg->base_offset),
            .txn_crc = stele_txn_index_crc(&seg->txns),
            .txn_checked_from = seg->txns.undecided_end > 0 ? INT64_MAX : seg->txns.checked_from,
            .txn_stable_offset = seg->txns.stable_offset,
            .first_partial = next,
            .partial_count = recorded_partials(log, seg),
            .has_summary =
                seg->is_max_known && seg->is_first_known && seg->hidden_timestamp < 0 && seg->joint_count == 0,
            .max_timestamp_delta = (int32_t)(seg->offset_of_max_timestamp - seg->base_offset),
            .first_timestamp = seg->first_timestamp,
            .max_timestamp = seg->max_timestamp};
        for (int i = 0; i < layout->segments[at].partial_count; i++)
            layout->partials[next++] =
                (struct stele_layout_sum){seg->partial_sums.items[i].bytes, seg->partial_sums.items[i].crc};
    }
    return layout;
}

enum stele_err stele_log_mark_salvaged(struct stele_log *log)
{
    log->state.salvage_id = (int64_t)(log->env->ops->random(log->env) >> 1) | 1;
    return stele_log__write_state(log, true);
}

bool stele_log_reaches(const struct stele_log *log, const struct stele_log_extent *extent)
{
    if (log->log_end_offset < extent->high_watermark)
        return false;
    return extent->high_watermark <= log->log_start_offset || extent->epoch < 0 ||
           stele_epoch_cache_epoch_at(&log->epochs, extent->high_watermark - 1) == extent->epoch;
}

struct stele_segment_probe stele_log_probe(const struct stele_log *log, int index)
{
    const struct stele_segment *seg = stele_log_segment(log, index);
    const struct stele_compacted_segment *entry = stele_compaction_file_find(&log->compaction, seg->base_offset);
    /* Otherwise nobody reads it, or its loss is known. */
    const bool is_read = entry != NULL && entry->next_offset > log->log_start_offset &&
                         !stele_log__is_damaged(log, entry->next_offset - 1);
    struct stele_segment_probe probe = {
        .bytes = seg->bytes,
        .mtime_ms = seg->mtime_ms,
        .may_be_longer = index + 1 == log->segment_count || !log->is_replicated || !STELE_GUARD(155),
        .swapped = is_read ? *entry : (struct stele_compacted_segment){.bytes = -1},
        .compaction_generation = index == 0 && !log->is_writing_compaction ? log->compaction.generation : 0};
    const char *name = strrchr(stele_cached_file_path(seg->file), '/') + 1;
    STELE_ASSERT(strlen(name) < sizeof(probe.name));
    memcpy(probe.name, name, strlen(name) + 1);
    return probe;
}

bool stele_segment_probe_fails(struct stele_env *env, const char *dir, const struct stele_segment_probe *probe)
{
    char path[STELE_PATH_BYTES];
    struct stele_stat stat;
    enum stele_err err = stele_path_join(path, dir, probe->name);
    if (err == STELE_OK)
        err = env->vfs->ops->stat(env->vfs, path, &stat);
    if (err == STELE_NOT_FOUND ||
        (err == STELE_OK && (stat.bytes < probe->bytes || (stat.bytes > probe->bytes && !probe->may_be_longer))))
        return true;
    /* Two cleans of the same keys often leave files of the same size, so another modification time counts too. */
    if (err == STELE_OK && probe->swapped.bytes >= 0 &&
        (stat.bytes != probe->bytes || stat.mtime_ms != probe->mtime_ms) &&
        stele_compacted_segment_check(env->vfs, path, &probe->swapped) == STELE_CORRUPT)
        return true;
    return probe->compaction_generation > 0 && stele_compaction_file_is_lost(env, dir, probe->compaction_generation);
}

bool stele_log_has_lost_segment(const struct stele_log *log, int index)
{
    const struct stele_segment_probe probe = stele_log_probe(log, index);
    return stele_segment_probe_fails(log->env, log->dir, &probe);
}

bool stele_log_has_lost_files(const struct stele_log *log)
{
    bool has_lost = log->has_lost_file;
    for (int i = log->segment_count - 1; i >= 0 && !has_lost; i--)
        has_lost = stele_log_has_lost_segment(log, i);
    return has_lost;
}

struct foreign_search {
    const struct stele_log *log;
    char name[96];
};

/* A backup that was taken during a refetch has set-aside segments. Nothing would delete them while the log is open, and
 * the next start would distrust its checkpoints for them. */
static bool is_unknown_aside(const struct stele_log *log, const char *name)
{
    struct stele_aside_name parts;
    return log->aside.count == 0 && stele_aside_name_parse(name, &parts) && !parts.is_kept && STELE_GUARD(823);
}

/* EXISTS ends the search. A file below the first segment holds deleted records, and the next open removes it. */
static enum stele_err find_foreign(void *arg, const char *name)
{
    struct foreign_search *search = arg;
    const char *suffix = NULL;
    int64_t base_offset = 0;
    if (is_unknown_aside(search->log, name)) {
        (void)snprintf(search->name, sizeof(search->name), "%s", name);
        return STELE_EXISTS;
    }
    if (!stele_segment_name_parse(name, &base_offset, &suffix) ||
        search->log->segments[stele_log__floor(search->log, base_offset)]->base_offset >= base_offset)
        return STELE_OK;
    stele_segment_name(base_offset, ".log", search->name);
    return strcmp(search->name, name) == 0 ? STELE_EXISTS : STELE_OK;
}

enum stele_err stele_log__check_names(struct stele_log *log)
{
    struct stele_vfs *vfs = log->env->vfs;
    struct foreign_search search = {.log = log};
    char what[sizeof(search.name) + 64];
    if (!log->is_replicated || !STELE_GUARD(156) ||
        vfs->ops->list(vfs, log->dir, find_foreign, &search) != STELE_EXISTS)
        return STELE_OK;
    (void)snprintf(what, sizeof(what), "finding %s, which the node did not create", search.name);
    return stele_log__fail(log, STELE_NOT_FOUND, what);
}

/* The size alone does not tell, because the file may be preallocated. */
static bool has_data_beyond_the_end(const struct stele_log *log)
{
    const struct stele_segment *seg = stele_log__active(log);
    const uint8_t zeros[STELE_BATCH_HEADER_BYTES] = {0};
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    struct stele_vfs *vfs = log->env->vfs;
    struct stele_file *file = NULL;
    size_t count = 0;
    if (vfs->ops->open(vfs, stele_cached_file_path(seg->file), STELE_OPEN_READ, &file) != STELE_OK)
        return false;
    const enum stele_err err = vfs->ops->pread(file, bytes, sizeof(bytes), seg->bytes, &count);
    vfs->ops->close(file);
    return err == STELE_OK && memcmp(bytes, zeros, count) != 0;
}

/* Both offsets say that superseded records are gone, which is not so in an older copy. Recovery tells such a copy by a
 * segment that a swap wrote, but a follower that has fetched a compacted range has none. */
static bool has_unverifiable_marks(const struct stele_log *log, const struct stele_compaction_file *file)
{
    for (int i = 0; i < file->count; i++) {
        if (file->segments[i].bytes >= 0 && file->segments[i].next_offset > log->log_start_offset)
            return false;
    }
    return file->state.gaps_below > log->log_start_offset &&
           (file->state.tombstone_horizon > 0 || file->state.cleaned_offset > 0);
}

enum stele_err stele_log__check_before_marks(struct stele_log *log, const struct stele_compaction_file *file)
{
    if (!log->is_replicated || !has_unverifiable_marks(log, file) || !STELE_GUARD(1440))
        return STELE_OK;
    if (stele_log_has_lost_files(log) || (STELE_GUARD(1441) && has_data_beyond_the_end(log)))
        return stele_log__fail(log, STELE_NOT_FOUND, "a segment was removed, shortened or replaced");
    return stele_log__check_names(log);
}
