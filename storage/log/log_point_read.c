#include "storage/log/log_point_read.h"

#include "base/guard.h"
#include "storage/files/resync.h"
#include "storage/log/log_struct.h"

enum {
    GUARD_POINT_NEEDS_ITS_BATCH = 2805,
    GUARD_TRUNCATION_USES_POINT = 2808,
    GUARD_TRUNCATION_POINT_IS_COMMITTED = 2809
};
enum { FILE_BYTES_MAX = 1 << 30 };

bool stele_point_is_allowed(const struct stele_log *log, const struct stele_segment *seg)
{
    const bool is_intact = log->damaged_count == 0 && seg->joint_count == 0 && seg->hidden_timestamp < 0;
    return is_intact && seg->base_offset >= log->compaction.state.gaps_below &&
           stele_log__is_worth_a_point(log, seg->bytes);
}

enum stele_err stele_point_read(const struct stele_log *log, int slot, struct stele_found_point *out)
{
    char path[STELE_PATH_BYTES];
    int entries = 0;
    enum stele_err err = stele_path_join(path, log->dir, stele_point_file_name(slot));
    if (err == STELE_OK)
        err = stele_stored_read_whole(log->env->vfs, log->env->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX, &out->bytes,
                                      &out->count);
    if (err != STELE_OK || !stele_point_file_parse(out->bytes, out->count, &out->point))
        return err == STELE_NO_MEMORY ? err : STELE_CORRUPT;
    return stele_snapshot_check(out->bytes + STELE_POINT_HEADER_BYTES, out->count - STELE_POINT_HEADER_BYTES, &entries);
}

/* Logs that have a batch with the same offset and leader epoch have the same batches before it. */
enum stele_err stele_point_check_batch(const struct stele_stored_point *point, const struct stele_segment *seg,
                                       const struct stele_epoch_cache *epochs, struct stele_scan *scan)
{
    const struct stele_header_sum sum = {(int32_t)point->sum_bytes, (uint32_t)point->sum_crc};
    struct stele_file *file = NULL;
    struct stele_scanned batch;
    if (point->pos > seg->bytes || stele_header_sum_differs(&sum, &seg->sum))
        return STELE_CORRUPT;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    err = stele_scan_start(scan, file, point->last_pos, point->pos);
    if (err == STELE_OK)
        err = stele_scan_next(scan, &batch);
    stele_cached_file_unpin(seg->file);
    if (err != STELE_OK)
        return err;
    const bool is_same = batch.pos + batch.bytes == point->pos && batch.header.crc == point->last_crc &&
                         stele_batch_last_offset(&batch.header) + 1 == point->offset &&
                         batch.header.partition_leader_epoch == point->last_epoch &&
                         stele_epoch_cache_epoch_at(epochs, point->offset - 1) == point->last_epoch;
    return is_same || !STELE_GUARD(GUARD_POINT_NEEDS_ITS_BATCH) ? STELE_OK : STELE_CORRUPT;
}

enum stele_err stele_point_load(const struct stele_found_point *found, struct stele_log *log, struct stele_segment *seg)
{
    const struct stele_stored_point *point = &found->point;
    const enum stele_err err = stele_producers_load(log->producers, found->bytes + STELE_POINT_HEADER_BYTES,
                                                    found->count - STELE_POINT_HEADER_BYTES, point->offset);
    if (err != STELE_OK)
        return err;
    stele_producers_resume_epoch(log->producers, (int32_t)point->last_epoch);
    if (seg->sum.bytes < point->sum_bytes)
        seg->sum = (struct stele_header_sum){(int32_t)point->sum_bytes, (uint32_t)point->sum_crc};
    seg->last = (struct stele_segment_last){(int32_t)point->last_pos, (int32_t)point->pos, (uint32_t)point->last_crc};
    return STELE_OK;
}

/* A snapshot lacks the transactions that have ended, and those hold the last stable offset until their markers are
 * committed. */
static bool is_usable(const struct stele_log *log, const struct stele_stored_point *point)
{
    return point->segment_base == stele_log__active(log)->base_offset && point->salvage_id == log->state.salvage_id &&
           point->offset > log->log_start_offset &&
           (point->offset <= log->high_watermark || !STELE_GUARD(GUARD_TRUNCATION_POINT_IS_COMMITTED));
}

int64_t stele_point_load_latest(struct stele_log *log, struct stele_scan *scan)
{
    struct stele_segment *seg = stele_log__active(log);
    struct stele_found_point best = {.bytes = NULL};
    if (!stele_point_is_allowed(log, seg) || !STELE_GUARD(GUARD_TRUNCATION_USES_POINT))
        return 0;
    for (int slot = 0; slot < STELE_POINT_SLOTS; slot++) {
        struct stele_found_point found = {.bytes = NULL};
        const bool is_better = stele_point_read(log, slot, &found) == STELE_OK && found.point.pos > best.point.pos &&
                               is_usable(log, &found.point) &&
                               stele_point_check_batch(&found.point, seg, &log->epochs, scan) == STELE_OK;
        stele_mem_free(log->env->mem, is_better ? best.bytes : found.bytes);
        if (is_better)
            best = found;
    }
    const bool is_loaded = best.bytes != NULL && stele_point_load(&best, log, seg) == STELE_OK;
    stele_mem_free(log->env->mem, best.bytes);
    return is_loaded ? best.point.pos : 0;
}
