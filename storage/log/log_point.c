#include "storage/log/log_point.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/files/point_file.h"
#include "storage/log/log_point_read.h"
#include "storage/log/log_struct.h"

#include <string.h>

enum { GUARD_POINTS_ALTERNATE = 2803 };

int64_t stele_log_point_due(const struct stele_log *log)
{
    return log->next_point.due_ms;
}

void stele_log__count_for_point(struct stele_log *log, int64_t bytes)
{
    struct stele_next_point *next = &log->next_point;
    next->bytes += bytes;
    if (next->due_ms != INT64_MAX || !stele_log__is_worth_a_point(log, next->bytes))
        return;
    /* Partitions that fill at the same rate must not all sync at the same time. */
    const int64_t half_ms = stele_min_i64(log->config.recovery_point_ms, INT32_MAX) / 2;
    next->due_ms =
        stele_env_mono_ms(log->env) + half_ms + stele_crc32c(0, log->name, strlen(log->name)) % (half_ms + 1);
}

static bool describe_index(struct stele_index *index, struct stele_stored_index *out)
{
    uint32_t crc = 0;
    if (stele_index_count(index, &out->count) != STELE_OK || stele_index_crc_at(index, out->count, &crc) != STELE_OK)
        return false;
    out->crc = crc;
    return true;
}

static bool describe(const struct stele_log *log, struct stele_segment *seg, struct stele_stored_point *out)
{
    *out = (struct stele_stored_point){.segment_base = seg->base_offset,
                                       .salvage_id = log->state.salvage_id,
                                       .offset = log->log_end_offset,
                                       .pos = seg->bytes,
                                       .last_pos = seg->last.pos,
                                       .last_crc = seg->last.crc,
                                       .last_epoch = stele_epoch_cache_epoch_at(&log->epochs, log->log_end_offset - 1),
                                       .sum_bytes = seg->sum.bytes,
                                       .sum_crc = seg->sum.crc,
                                       .max_timestamp = seg->max_timestamp,
                                       .offset_of_max_timestamp = seg->offset_of_max_timestamp,
                                       .bytes_since_entry = seg->bytes_since_entry,
                                       .txns = {seg->txns.count, stele_txn_index_crc(&seg->txns)},
                                       .txn_checked_from =
                                           seg->txns.undecided_end > 0 ? INT64_MAX : seg->txns.checked_from};
    return stele_segment_first_timestamp(seg, &out->first_timestamp) == STELE_OK &&
           describe_index(&seg->offsets, &out->offsets) && describe_index(&seg->times, &out->times);
}

static bool may_have_point(const struct stele_log *log, const struct stele_segment *seg)
{
    const bool is_known = seg->last.end == seg->bytes && seg->is_max_known && seg->txns.is_loaded;
    return is_known && stele_point_is_allowed(log, seg);
}

void stele_log__take_point(struct stele_log *log, struct stele_segment_sync *sync, struct stele_point_write *out)
{
    struct stele_segment *seg = stele_log__active(log);
    struct stele_stored_point point;
    uint8_t *snapshot = NULL;
    size_t count = 0;
    log->next_point.bytes = 0;
    log->next_point.due_ms = INT64_MAX;
    stele_log__touch(log);
    if (!may_have_point(log, seg) || stele_segment_sync_indexes(seg, sync) != STELE_OK || !describe(log, seg, &point) ||
        stele_producers_snapshot(log->producers, &snapshot, &count) != STELE_OK)
        return;
    out->count = STELE_POINT_HEADER_BYTES + count;
    out->bytes = stele_mem_raw(log->env->mem, STELE_MEM_LOG, out->count);
    if (out->bytes != NULL) {
        memcpy(out->bytes + STELE_POINT_HEADER_BYTES, snapshot, count);
        stele_point_file_encode(&point, out->bytes, out->count);
        out->slot = log->next_point.slot;
        log->next_point.slot = STELE_GUARD(GUARD_POINTS_ALTERNATE) ? 1 - out->slot : out->slot;
    }
    stele_mem_free(log->env->mem, snapshot);
}

void stele_log__write_point(struct stele_vfs *vfs, const char *dir, const struct stele_point_write *write)
{
    struct stele_file *file = NULL;
    if (write->bytes == NULL ||
        stele_vfs_open_in(vfs, dir, stele_point_file_name(write->slot),
                          STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_TRUNCATE, &file) != STELE_OK)
        return;
    const enum stele_err ignored = stele_file_write(file, write->bytes, write->count, 0);
    (void)ignored; /* invariant 1 */
    vfs->ops->close(file);
}
