/* Life, offsets and the helpers that the parts of a log share. Invariants: log.h. */
#include "base/check.h"
#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/log/evicted.h"
#include "storage/log/log_struct.h"
#include "storage/log/producer_pool.h"

#include <string.h>

enum { FIRST_CAPACITY = 4 };

enum stele_err stele_log__new(const struct stele_log_open *open, struct stele_log **out_log)
{
    struct stele_mem *mem = open->env->mem;
    struct stele_log *log = stele_mem_alloc(mem, STELE_MEM_LOG, sizeof(*log));
    if (log == NULL)
        return STELE_NO_MEMORY;
    log->env = open->env;
    log->config = open->config;
    log->is_replicated = open->is_replicated;
    log->is_as_created = open->is_new && !open->config.preallocate;
    log->last_snapshot = -1;
    log->unsynced_snapshots_from = INT64_MAX;
    log->next_point.due_ms = log->unread_tail_from = INT64_MAX;
    log->state = STELE_LOG_STATE_NONE;
    log->lease = STELE_LEASE_NONE;
    log->compaction.state = STELE_COMPACTION_NONE;
    log->opened_point = open->recovery_point;
    log->last_flush_ms = stele_env_mono_ms(open->env);
    log->opened_ms = log->last_flush_ms;
    stele_epoch_cache_init(&log->epochs, mem);
    log->dir = stele_mem_string(mem, STELE_MEM_LOG, open->dir);
    log->name = stele_mem_string(mem, STELE_MEM_LOG, open->name);
    log->producers = stele_producers_new(mem, open->config.producer_id_expiration_ms);
    if (log->dir == NULL || log->name == NULL || log->producers == NULL) {
        stele_log_free(log);
        return STELE_NO_MEMORY;
    }
    stele_producers_evicted(log->producers)->is_tiered = open->config.remote_storage;
    stele_producers_on_high_watermark(log->producers, open->high_watermark);
    *out_log = log;
    return STELE_OK;
}

void stele_log_free(struct stele_log *log)
{
    if (log == NULL)
        return;
    struct stele_mem *mem = log->env->mem;
    STELE_ASSERT(!log->is_flushing && !log->is_writing_compaction && log->swap_end == 0);
    for (int i = 0; i < log->segment_count; i++)
        stele_segment_free(log->segments[i]);
    stele_mem_free(mem, log->segments);
    stele_epoch_cache_deinit(&log->epochs);
    stele_producers_free(log->producers);
    stele_mem_free(mem, log->compaction.segments);
    stele_mem_free(mem, log->unlinks);
    stele_mem_free(mem, log->damaged);
    stele_mem_free(mem, log->headers);
    stele_mem_free(mem, log->controls);
    stele_mem_free(mem, log->dir);
    stele_mem_free(mem, log->name);
    stele_mem_free(mem, log);
}

/* Room for one more element of `bytes`; the array grows by doubling. */
static enum stele_err grow(struct stele_log *log, void **inout_array, int *inout_capacity, int count, size_t bytes)
{
    if (count < *inout_capacity)
        return STELE_OK;
    int capacity = *inout_capacity == 0 ? FIRST_CAPACITY : *inout_capacity * 2;
    void *array = stele_mem_resize(log->env->mem, STELE_MEM_LOG, *inout_array, (size_t)capacity * bytes);
    if (array == NULL)
        return STELE_NO_MEMORY;
    *inout_array = array;
    *inout_capacity = capacity;
    return STELE_OK;
}

enum stele_err stele_log__reserve_segments(struct stele_log *log, int more)
{
    void *array = log->segments;
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && log->segment_count + more > log->segment_capacity)
        err = grow(log, &array, &log->segment_capacity, log->segment_capacity, sizeof(*log->segments));
    log->segments = array;
    return err;
}

enum stele_err stele_log__add_segment(struct stele_log *log, struct stele_segment *seg)
{
    STELE_ASSERT(log->segment_count == 0 || stele_log__active(log)->base_offset < seg->base_offset);
    enum stele_err err = stele_log__reserve_segments(log, 1);
    if (err == STELE_OK)
        log->segments[log->segment_count++] = seg;
    return err;
}

enum stele_err stele_log__add_damaged(struct stele_log *log, const struct stele_damaged_range *range)
{
    void *array = log->damaged;
    enum stele_err err = grow(log, &array, &log->damaged_capacity, log->damaged_count, sizeof(*log->damaged));
    log->damaged = array;
    if (err == STELE_OK)
        log->damaged[log->damaged_count++] = *range;
    return err;
}

void stele_log_attach(struct stele_log *log, struct stele_file_cache *cache)
{
    log->cache = cache;
    for (int i = 0; i < log->segment_count; i++)
        stele_segment_attach(log->segments[i], cache);
}

struct stele_segment *stele_log__active(const struct stele_log *log)
{
    STELE_ASSERT(log->segment_count > 0);
    return log->segments[log->segment_count - 1];
}

int stele_log__floor(const struct stele_log *log, int64_t offset)
{
    int low = 0, high = log->segment_count;
    while (low < high) {
        int middle = low + (high - low) / 2;
        if (log->segments[middle]->base_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? 0 : low - 1;
}

enum stele_err stele_log__fail(struct stele_log *log, enum stele_err err, const char *what)
{
    log->is_failed = true;
    if (err == STELE_NOT_FOUND || err == STELE_END) {
        log->has_lost_file = true;
        err = STELE_OFFLINE; /* clients retry this one */
    }
    stele_trace(log->env, STELE_TRACE_LOG_FAILED, log->dir, what, log->log_end_offset, 0, err);
    if (log->failed != NULL)
        log->failed(log->failed_arg);
    return err;
}

void stele_log_on_failure(struct stele_log *log, void (*failed)(void *arg), void *arg)
{
    log->failed = failed;
    log->failed_arg = arg;
}

enum stele_err stele_log__usable(const struct stele_log *log)
{
    return log->is_failed ? STELE_OFFLINE : log->is_closed ? STELE_CLOSED : STELE_OK;
}

enum stele_err stele_log__write_state(struct stele_log *log, bool syncs)
{
    return stele_log_state_write(log->env->vfs, log->dir, &log->state, syncs);
}

int64_t stele_log__bound(const struct stele_log *log, int at)
{
    return at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : log->log_end_offset;
}

void stele_log__note_event(struct stele_log *log, const struct stele_history_event *event)
{
    if (stele_history_append(log->env, log->dir, event) != STELE_OK)
        stele_trace(log->env, STELE_TRACE_CHECKPOINT_BAD, log->dir, "its history could not be written", 0, 0, 0);
}

void stele_log__note(struct stele_log *log, enum stele_history_kind kind, int64_t offset, int64_t bytes,
                     enum stele_reason reason)
{
    struct stele_history_event event = {
        .wall_ms = stele_env_wall_ms(log->env), .kind = kind, .offset = offset, .bytes = bytes, .reason = reason};
    stele_log__note_event(log, &event);
}

/* Renames may become durable in any order. Of segments deleted from the front a later one must not go for good while an
 * earlier one comes back: recovery would take the hole for a lost tail. So the new first base is synced first, and
 * recovery finishes the deletion. If even that finds no space, the disk must be freed all the same: `*out_one_by_one`.
 *
 * Before that the names as they are become durable: what a truncation took from the end must not be all that is left
 * when the front goes and a new end is lost. */
static enum stele_err record_first_base(struct stele_log *log, int64_t first_base, bool *out_one_by_one)
{
    enum stele_err err = log->has_new_names ? log->env->vfs->ops->sync_dir(log->env->vfs, log->dir) : STELE_OK;
    if (err != STELE_OK && err != STELE_NO_SPACE)
        return err;
    log->has_new_names = true;
    log->state.first_base = err == STELE_OK ? first_base : -1;
    (void)stele_log_state_keep_damage(&log->state, first_base, INT64_MAX);
    if (STELE_GUARD(120))
        err = stele_log__write_state(log, true);
    *out_one_by_one = err != STELE_OK || log->state.first_base < 0;
    return err == STELE_NO_SPACE && log->state.generation == 0 ? STELE_OK : err;
}

enum stele_err stele_log__drop_segments(struct stele_log *log, int from, int to, const enum stele_reason *reasons)
{
    int64_t due = stele_env_mono_ms(log->env) + stele_min_i64(log->config.file_delete_delay_ms, INT64_MAX / 4);
    bool one_by_one = false;
    stele_log__touch(log);
    const bool is_at_front = from == 0 && reasons[0] != STELE_REASON_TRUNCATED;
    enum stele_err err = is_at_front ? stele_log__sync_first_snapshot(log, log->segments[to]->base_offset) : STELE_OK;
    if (err == STELE_OK && is_at_front)
        err = record_first_base(log, log->segments[to]->base_offset, &one_by_one);
    int dropped = 0;
    for (int i = from; i < to && err == STELE_OK; i++, dropped++) {
        struct stele_segment *seg = log->segments[i];
        void *array = log->unlinks;
        err = grow(log, &array, &log->unlink_capacity, log->unlink_count, sizeof(*log->unlinks));
        log->unlinks = array;
        if (err == STELE_OK)
            err = stele_segment_mark_deleted(seg);
        if (err == STELE_OK)
            err = stele_log__condemn_snapshot(log, seg->base_offset);
        if (err == STELE_OK && one_by_one)
            err = log->env->vfs->ops->sync_dir(log->env->vfs, log->dir);
        if (err != STELE_OK)
            break;
        int64_t next = i + 1 < log->segment_count ? log->segments[i + 1]->base_offset : log->log_end_offset;
        log->unlinks[log->unlink_count++] = (struct stele_unlink_due){
            .base_offset = seg->base_offset, .next_offset = next, .bytes = seg->bytes, .due_ms = due};
        stele_log__note_event(log, &(struct stele_history_event){.wall_ms = stele_env_wall_ms(log->env),
                                                                 .kind = STELE_HISTORY_DELETE,
                                                                 .offset = seg->base_offset,
                                                                 .bytes = seg->bytes,
                                                                 .reason = reasons[i - from],
                                                                 .end_offset = is_at_front ? next : 0});
        STELE_METRIC_ADD(log->env->metrics, log_segments_deleted, 1);
        stele_trace(log->env, STELE_TRACE_LOG_SEGMENT_DELETED, log->name, stele_reason_text(reasons[i - from]),
                    seg->base_offset, seg->bytes, 0);
        stele_segment_free(seg);
    }
    memmove(log->segments + from, log->segments + from + dropped,
            (size_t)(log->segment_count - from - dropped) * sizeof(*log->segments));
    log->segment_count -= dropped;
    return err;
}

/* An epoch that begins at the end of the log need not be written: the next start would drop it. */
static bool is_durable_as_closed(const struct stele_log *log)
{
    const bool is_new_and_empty =
        log->is_as_created && !log->is_first_unnamed && log->log_end_offset == 0 && log->damaged_count == 0;
    return (log->is_as_closed || is_new_and_empty) && !stele_log__active(log)->is_index_rebuilt &&
           log->lease.base_offset < 0;
}

/* The clean-shutdown marker comes later: until then nothing depends on the order of these writes. All files are created
 * before the flush, so that one sync of the directory covers them. */
static enum stele_err write_for_close(struct stele_log *log, struct stele_log_flush **out_flush)
{
    enum stele_err err = stele_log__write_snapshot(log, log->log_end_offset);
    if (err == STELE_OK)
        err = stele_segment_seal(stele_log__active(log));
    if (err != STELE_OK)
        return err;
    if (log->state.generation == 0 && log->epochs.is_dirty && log->epochs.count > 0) {
        const enum stele_err ignored = stele_log__write_state(log, false);
        (void)ignored; /* as in stele_log_flush_end, which adds the checksum of the epochs */
    }
    return stele_log__begin_last_flush(log, out_flush);
}

static enum stele_err finish_close(struct stele_log *log, enum stele_err err)
{
    if (err != STELE_OK)
        return stele_log__fail(log, err, "a close that could not write or sync");
    log->recovery_point = log->checkpoint_point = log->log_end_offset; /* all files are synced, and nothing rolls now */
    log->is_closed = true;
    return STELE_OK;
}

enum stele_err stele_log_close_begin(struct stele_log *log, struct stele_log_flush **out_flush)
{
    *out_flush = NULL;
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (log->is_flushing || log->is_writing_compaction || log->swap_end > 0)
        return STELE_EXISTS;
    if (!is_durable_as_closed(log))
        err = write_for_close(log, out_flush);
    return *out_flush != NULL ? STELE_OK : finish_close(log, err);
}

enum stele_err stele_log_close_end(struct stele_log *log, struct stele_log_flush *flush, enum stele_err result)
{
    const bool has_more = stele_log_flush_is_partial(flush);
    stele_log_flush_end(log, flush, result);
    if (result == STELE_OK && log->is_failed)
        return STELE_IO;
    if (result == STELE_OK && has_more) {
        result = stele_log_flush(log);
        if (result == STELE_OK)
            result = log->env->vfs->ops->sync_dir(log->env->vfs, log->dir);
    }
    return finish_close(log, result);
}

enum stele_err stele_log_close(struct stele_log *log)
{
    struct stele_log_flush *flush = NULL;
    const enum stele_err err = stele_log_close_begin(log, &flush);
    return flush == NULL ? err : stele_log_close_end(log, flush, stele_log_flush_run(flush));
}

void stele_log_directory_synced(struct stele_log *log)
{
    log->is_first_unnamed = false;
}

enum stele_err stele_log__pin_range(struct stele_segment *seg, const struct stele_segment_range *range,
                                    struct stele_slice *out)
{
    struct stele_file *file = NULL;
    *out = (struct stele_slice){.file = NULL};
    if (range->bytes <= 0)
        return STELE_OK;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err == STELE_OK && !stele_cached_file_may_hold(seg->file, STELE_HOLD_INTERNAL)) {
        stele_cached_file_unpin(seg->file);
        return STELE_NO_MEMORY;
    }
    if (err == STELE_OK)
        *out = (struct stele_slice){.file = seg->file, .pos = range->pos, .bytes = (size_t)range->bytes};
    return err;
}

void stele_slice_release(struct stele_slice *slice)
{
    if (slice->file != NULL)
        stele_cached_file_unpin(slice->file);
    slice->file = NULL;
    slice->bytes = 0;
}

int stele_log__first_to_read(const struct stele_log *log, int64_t offset)
{
    int at = stele_log__floor(log, offset);
    for (; at + 1 < log->segment_count; at++) {
        const struct stele_compacted_segment *gap = stele_compaction_file_gap(
            &log->compaction, log->segments[at]->base_offset, -1, log->segments[at + 1]->base_offset);
        if (gap == NULL || stele_max_i64(offset, gap->base_offset) < gap->end_offset)
            break;
    }
    return at;
}

int64_t stele_log_damage_end(const struct stele_log *log, int64_t offset)
{
    for (int i = 0; i < log->damaged_count; i++) {
        if (offset >= log->damaged[i].first_offset && offset <= log->damaged[i].last_offset)
            return log->damaged[i].last_offset + 1;
    }
    return 0;
}

bool stele_log__is_damaged(const struct stele_log *log, int64_t offset)
{
    return stele_log_damage_end(log, offset) > 0;
}

/* What a lookup ran into: memory and space come back, files that cannot be read do not. */
enum stele_err stele_log__settle_read(struct stele_log *log, enum stele_err err)
{
    if (err == STELE_OK || err == STELE_DAMAGED_RANGE || err == STELE_NO_MEMORY || err == STELE_NO_SPACE)
        return err;
    if (log->is_failed)
        return err;
    return stele_log__fail(log, err == STELE_CORRUPT ? STELE_END : err, "a read that failed"); /* an open rebuilds it */
}

const char *stele_log_name(const struct stele_log *log)
{
    return log->name;
}

const char *stele_log_dir(const struct stele_log *log)
{
    return log->dir;
}

int64_t stele_log_start_offset(const struct stele_log *log)
{
    return log->log_start_offset;
}

int64_t stele_log_end_offset(const struct stele_log *log)
{
    return log->log_end_offset;
}

int64_t stele_log_high_watermark(const struct stele_log *log)
{
    return log->high_watermark;
}

void stele_log_set_following(struct stele_log *log, bool is_following)
{
    log->is_following = is_following;
}

int64_t stele_log_last_stable_offset(const struct stele_log *log)
{
    int64_t unstable =
        stele_producers_first_unstable_from(log->producers, log->is_following ? log->log_start_offset : 0);
    if (unstable < 0 || unstable > log->high_watermark)
        return log->high_watermark;
    return stele_max_i64(unstable, log->log_start_offset);
}

int64_t stele_log_recovery_point(const struct stele_log *log)
{
    return log->recovery_point;
}

int64_t stele_log_checkpoint_point(const struct stele_log *log)
{
    return log->checkpoint_point;
}

int64_t stele_log_bytes(const struct stele_log *log)
{
    int64_t bytes = 0;
    for (int i = 0; i < log->segment_count; i++)
        bytes += log->segments[i]->bytes;
    return bytes;
}

int stele_log_segment_count(const struct stele_log *log)
{
    return log->segment_count;
}

struct stele_segment *stele_log_segment(const struct stele_log *log, int index)
{
    STELE_ASSERT(index >= 0 && index < log->segment_count);
    return log->segments[index];
}

int64_t stele_log_first_base(const struct stele_log *log)
{
    return log->is_failed ? -1 : log->segments[0]->base_offset;
}

const struct stele_epoch_cache *stele_log_epochs(const struct stele_log *log)
{
    return &log->epochs;
}

const struct stele_producers *stele_log_producers(const struct stele_log *log)
{
    return log->producers;
}

void stele_log_join_pool(struct stele_log *log, struct stele_producer_pool *pool)
{
    stele_producers_on_high_watermark(log->producers, log->high_watermark);
    stele_producers_join(log->producers, pool);
}

void stele_log_unprotect_producers(struct stele_log *log)
{
    stele_producers_unprotect(log->producers);
}

const struct stele_log_config *stele_log_config(const struct stele_log *log)
{
    return &log->config;
}

void stele_log_set_config(struct stele_log *log, const struct stele_log_config *config)
{
    log->config = *config;
    stele_producers_set_expiration(log->producers, config->producer_id_expiration_ms);
    if (config->remote_storage) /* the tier record may follow later; see also stele_log_set_tiered */
        stele_producers_evicted(log->producers)->is_tiered = true;
}

bool stele_log_is_failed(const struct stele_log *log)
{
    return log->is_failed;
}

int64_t stele_log_cut_count(const struct stele_log *log)
{
    return log->cut_count;
}

void stele_log_set_high_watermark(struct stele_log *log, int64_t offset)
{
    int64_t bounded = stele_min_i64(offset, log->log_end_offset);
    if (bounded <= log->high_watermark)
        return;
    log->high_watermark = bounded;
    stele_producers_on_high_watermark(log->producers, bounded);
}

enum stele_err stele_log_begin_epoch(struct stele_log *log, int32_t epoch, int64_t offset)
{
    stele_producers_enter_epoch(log->producers, epoch);
    return stele_epoch_cache_assign(&log->epochs, epoch, offset);
}

const struct stele_log_aside *stele_log_aside(const struct stele_log *log)
{
    return &log->aside;
}

int stele_log_damaged_count(const struct stele_log *log)
{
    return log->damaged_count;
}

const struct stele_damaged_range *stele_log_damaged(const struct stele_log *log, int index)
{
    STELE_ASSERT(index >= 0 && index < log->damaged_count);
    return &log->damaged[index];
}

int64_t stele_log_damage_offset(const struct stele_log *log)
{
    int64_t offset = -1;
    for (int i = 0; i < log->damaged_count; i++) {
        int64_t first_offset = stele_max_i64(log->damaged[i].first_offset, log->log_start_offset);
        offset = offset < 0 ? first_offset : stele_min_i64(offset, first_offset);
    }
    return offset;
}

int stele_log_expire_producers(struct stele_log *log, int64_t wall_ms)
{
    return stele_producers_expire(log->producers, wall_ms);
}

void stele_log_check(const struct stele_log *log)
{
    if (log->is_failed)
        return; /* an operation that stopped half way; opening it again puts it right */
    STELE_ASSERT(log->segment_count > 0);
    STELE_ASSERT(log->log_start_offset >= 0);
    STELE_ASSERT(log->log_start_offset <= log->high_watermark);
    STELE_ASSERT(log->high_watermark <= log->log_end_offset);
    STELE_ASSERT(log->checkpoint_point <= log->recovery_point);
    STELE_ASSERT(log->recovery_point <= log->log_end_offset);
    STELE_ASSERT(log->compaction.state.cleaned_offset <= log->log_end_offset);
    STELE_ASSERT(stele_compaction_file_find(&log->compaction, stele_log__active(log)->base_offset) == NULL);
    STELE_ASSERT(stele_log__active(log)->base_offset <= log->log_end_offset);
    for (int i = 0; i < log->segment_count; i++) {
        stele_segment_check(log->segments[i]);
        STELE_ASSERT(i == 0 || log->segments[i - 1]->base_offset < log->segments[i]->base_offset);
    }
}
