/* Flushing in three steps (facts 5.2): begin on the loop pins what is to be synced, run syncs in a job, end moves the
 * recovery point. */
#include "base/check.h"
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/files/checkpoint.h"
#include "storage/files/resync.h"
#include "storage/log/log_journal.h"
#include "storage/log/log_struct.h"

enum { GUARD_JOURNAL_TAKES_ONLY_BYTES = 3015, GUARD_SWAP_WAITS_FOR_LEASE = 3016 };
enum { GUARD_FIRST_SNAPSHOT_IS_SYNCED = 3427, GUARD_SNAPSHOT_NEEDS_FULL_FLUSH = 3428 };
enum { SEGMENT_FILES = 4, UNCACHED_SEGMENTS_MAX = 2 };

struct stele_log_flush {
    struct stele_env *env;
    char *dir; /* the log's: a log outlives its flush */
    int64_t target, begun_us;
    int64_t first_base, last_base; /* of the pinned segments; a swap may change their indexes in the log */
    int segment_count;
    struct stele_segment_sync *segments;
    int64_t *snapshots; /* at most one for each segment, and one for a close */
    int snapshot_count;
    char *epochs; /* text of the epoch file, when it changed */
    size_t epochs_bytes;
    int64_t epochs_checksum;
    struct stele_point_write point;
    struct stele_flushed flushed;
    struct stele_lease lease, wanted_lease; /* run turns the first, which is the log's, into the second */
    struct stele_journal_write write;
    bool has_new_names, sync_dir, is_partial, is_last;
    bool lacks_room; /* run: for the epoch file, or for a descriptor; no sync of data failed */
};

static void free_flush(struct stele_log_flush *flush)
{
    for (int i = 0; i < flush->segment_count; i++)
        stele_segment_sync_release(&flush->segments[i]);
    stele_mem_free(flush->env->mem, flush->segments);
    stele_mem_free(flush->env->mem, flush->snapshots);
    stele_mem_free(flush->env->mem, flush->epochs);
    stele_mem_free(flush->env->mem, flush->point.bytes);
    stele_mem_free(flush->env->mem, flush);
}

/* For the first segment of a flush. The unsynced one before it may have been compacted or deleted. */
static bool has_unsynced_snapshot(const struct stele_log *log, const struct stele_segment *seg)
{
    return log->unsynced_snapshots_from <= seg->base_offset && seg->base_offset <= log->last_snapshot &&
           STELE_GUARD(GUARD_FIRST_SNAPSHOT_IS_SYNCED);
}

static enum stele_err pin_segments(struct stele_log *log, struct stele_log_flush *flush, int segments_max)
{
    int first = stele_log__floor(log, log->recovery_point);
    /* A segment that was rolled while the last flush ran lies below the recovery point, its end not yet synced. */
    while (first > 0 && log->segments[first - 1]->is_unsynced)
        first--;
    size_t count = (size_t)(log->segment_count - first);
    flush->segments = stele_mem_array(log->env->mem, STELE_MEM_LOG, count, sizeof(*flush->segments));
    flush->snapshots = stele_mem_array(log->env->mem, STELE_MEM_LOG, count + 1, sizeof(*flush->snapshots));
    if (flush->segments == NULL || flush->snapshots == NULL)
        return STELE_NO_MEMORY;
    flush->has_new_names = log->has_new_names;
    flush->sync_dir = log->has_new_names || count > 1;
    flush->first_base = log->segments[first]->base_offset;
    for (int at = first; at < log->segment_count; at++) {
        if (at > first || has_unsynced_snapshot(log, log->segments[at]))
            flush->snapshots[flush->snapshot_count++] = log->segments[at]->base_offset;
        if (flush->segment_count == segments_max) {
            flush->target = log->segments[at]->base_offset;
            flush->is_partial = true;
            break;
        }
        /* Its first aborted transaction made the file. */
        flush->sync_dir = flush->sync_dir || log->segments[at]->txns.exists;
        enum stele_err err = stele_segment_sync_begin(log->segments[at], &flush->segments[flush->segment_count]);
        if (err != STELE_OK)
            return err;
        flush->segment_count++;
        flush->last_base = log->segments[at]->base_offset;
    }
    return STELE_OK;
}

/* How many segments a flush may pin. One log takes at most half of the room. */
static int segments_allowed(const struct stele_log *log)
{
    if (log->cache == NULL)
        return UNCACHED_SEGMENTS_MAX;
    return (stele_file_cache_room(log->cache) / SEGMENT_FILES + 1) / 2;
}

static void mark_unsynced(struct stele_log *log, const struct stele_log_flush *flush, bool is_unsynced)
{
    const int last = stele_log__floor(log, flush->last_base);
    for (int at = stele_log__floor(log, flush->first_base); at <= last; at++)
        log->segments[at]->is_unsynced = is_unsynced;
}

static enum stele_err begin(struct stele_log *log, int segments_max, struct stele_log_flush **out_flush)
{
    enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK)
        return err;
    if (log->is_flushing)
        return STELE_EXISTS;
    if (segments_max <= 0)
        return STELE_NO_MEMORY;
    struct stele_log_flush *flush = stele_mem_alloc(log->env->mem, STELE_MEM_LOG, sizeof(*flush));
    if (flush == NULL)
        return STELE_NO_MEMORY;
    *flush = (struct stele_log_flush){
        .env = log->env, .dir = log->dir, .target = log->log_end_offset, .begun_us = stele_env_mono_us(log->env)};
    err = pin_segments(log, flush, segments_max);
    if (err == STELE_OK && log->epochs.is_dirty)
        err = stele_epoch_cache_text(&log->epochs, &flush->epochs, &flush->epochs_bytes);
    if (err != STELE_OK) {
        free_flush(flush);
        if (err == STELE_NO_MEMORY || err == STELE_NO_SPACE)
            return err;
        return stele_log__fail(log, err, "a flush that could not write an index");
    }
    if (flush->epochs != NULL && log->epochs.count > 0)
        flush->epochs_checksum = stele_epoch_cache_checksum(&log->epochs);
    if (!flush->is_partial && log->next_point.due_ms <= flush->begun_us / 1000)
        stele_log__take_point(log, &flush->segments[flush->segment_count - 1], &flush->point);
    const struct stele_segment *active = stele_log__active(log);
    flush->flushed = (struct stele_flushed){log->appended_bytes, active->bytes, active->txns.count};
    flush->lease = log->lease;
    flush->wanted_lease = STELE_LEASE_NONE;
    log->epochs.is_dirty = false;
    mark_unsynced(log, flush, false);
    log->has_new_names = false;
    log->unsynced_snapshots_from = flush->is_partial ? flush->target + 1 : INT64_MAX;
    log->is_flushing = true;
    *out_flush = flush;
    return STELE_OK;
}

enum stele_err stele_log_flush_begin(struct stele_log *log, struct stele_log_flush **out_flush)
{
    return begin(log, segments_allowed(log), out_flush);
}

enum stele_err stele_log__begin_last_flush(struct stele_log *log, struct stele_log_flush **out_flush)
{
    if (log->next_point.due_ms != INT64_MAX)
        log->next_point.due_ms = 0;
    log->has_new_names = true;
    const enum stele_err err = begin(log, (int)stele_max_i64(segments_allowed(log), 1), out_flush);
    if (err != STELE_OK)
        return err;
    (*out_flush)->is_last = true;
    if (STELE_GUARD(390))
        (*out_flush)->snapshots[(*out_flush)->snapshot_count++] = log->log_end_offset;
    return STELE_OK;
}

bool stele_log_flush_is_partial(const struct stele_log_flush *flush)
{
    return flush->is_partial;
}

bool stele_log_flush_is_small(const struct stele_log *log)
{
    const int64_t bytes = log->appended_bytes - log->flushed.appended_bytes;
    return bytes > 0 && bytes <= STELE_JOURNAL_WRITE_BYTES_MAX;
}

bool stele_log_has_stale_lease(const struct stele_log *log)
{
    return log->lease.base_offset >= 0 && log->lease.base_offset != stele_log__active(log)->base_offset;
}

int64_t stele_log_swappable_end(const struct stele_log *log)
{
    return log->lease.base_offset >= 0 && STELE_GUARD(GUARD_SWAP_WAITS_FOR_LEASE)
               ? stele_min_i64(log->recovery_point, log->lease.base_offset)
               : log->recovery_point;
}

static bool holds_lease(const struct stele_log *log)
{
    return log->lease.id != 0 && !stele_log_has_stale_lease(log);
}

void stele_log_flush_keep_lease(const struct stele_log *log, struct stele_log_flush *flush,
                                struct stele_journal *journal, bool takes)
{
    if (flush->is_partial)
        return;
    if (holds_lease(log))
        flush->wanted_lease = log->lease;
    else if (takes)
        flush->wanted_lease = stele_journal_new_lease(journal, flush->last_base);
}

/* With a transaction index, `sync_dir` is always set, but only a new entry can have created that file. */
static bool syncs_only_bytes(const struct stele_log *log, const struct stele_log_flush *flush)
{
    return !flush->has_new_names && flush->epochs == NULL && flush->point.bytes == NULL &&
           flush->segments[0].files[1] == NULL && flush->flushed.txn_count == log->flushed.txn_count &&
           (flush->snapshot_count == 0 || !STELE_GUARD(GUARD_SNAPSHOT_NEEDS_FULL_FLUSH));
}

struct stele_journal_write *stele_log_flush_as_write(const struct stele_log *log, struct stele_log_flush *flush)
{
    const int64_t count = flush->flushed.segment_bytes - log->flushed.segment_bytes;
    if (!holds_lease(log) || flush->first_base != log->lease.base_offset || count <= 0 ||
        (!syncs_only_bytes(log, flush) && STELE_GUARD(GUARD_JOURNAL_TAKES_ONLY_BYTES)))
        return NULL;
    flush->write = (struct stele_journal_write){.file = flush->segments[0].files[0],
                                                .dir = flush->dir,
                                                .lease_id = log->lease.id,
                                                .pos = (int32_t)log->flushed.segment_bytes,
                                                .count = (int32_t)count,
                                                .first_offset = log->recovery_point,
                                                .end_offset = flush->target};
    return &flush->write;
}

/* Runs after the syncs. A lease that cannot be written, or whose file is not as written, gets no further entries. */
static enum stele_err settle_lease(struct stele_log_flush *flush)
{
    struct stele_vfs *vfs = flush->env->vfs;
    struct stele_lease *lease = &flush->lease, stored;
    if (lease->id != 0 && lease->id == flush->wanted_lease.id) {
        if (stele_lease_read(vfs, flush->dir, &stored) != STELE_OK || stored.id != lease->id ||
            stored.journal_id != lease->journal_id)
            lease->id = 0;
        return STELE_OK;
    }
    lease->id = 0;
    const enum stele_err err = lease->base_offset < 0 ? STELE_OK : stele_lease_end(vfs, flush->dir, lease->base_offset);
    flush->lacks_room = err == STELE_NO_SPACE;
    if (err != STELE_OK)
        return err;
    *lease = flush->wanted_lease;
    if (lease->id != 0 && stele_lease_write(vfs, flush->dir, lease) != STELE_OK)
        lease->id = 0;
    return STELE_OK;
}

enum stele_err stele_log__sync_file(const struct stele_log *log, struct stele_cached_file *cached)
{
    struct stele_file *file = NULL;
    enum stele_err err = stele_cached_file_pin(cached, &file);
    if (err != STELE_OK)
        return err;
    err = stele_sync_marked(file, log->dir);
    stele_cached_file_unpin(cached);
    return err;
}

enum stele_err stele_log__sync_name(struct stele_vfs *vfs, const char *dir, const char *name)
{
    struct stele_file *file = NULL;
    enum stele_err err = stele_vfs_open_in(vfs, dir, name, STELE_OPEN_WRITE, &file);
    if (err != STELE_OK)
        return err;
    err = stele_sync_marked(file, dir);
    vfs->ops->close(file);
    return err == STELE_NO_MEMORY ? STELE_IO : err; /* a failed sync must not be retried */
}

static enum stele_err sync_snapshot(struct stele_env *env, const char *dir, int64_t offset)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(offset, ".snapshot", name);
    const enum stele_err err = stele_log__sync_name(env->vfs, dir, name);
    return err == STELE_NOT_FOUND ? STELE_OK : err; /* its segment was deleted meanwhile */
}

enum stele_err stele_log_flush_run(struct stele_log_flush *flush)
{
    struct stele_vfs *vfs = flush->env->vfs;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < flush->segment_count && err == STELE_OK; i++)
        err = stele_segment_sync_run(&flush->segments[i]);
    if (err != STELE_OK)
        return err;
    for (int i = 0; i < flush->snapshot_count && err == STELE_OK; i++)
        err = sync_snapshot(flush->env, flush->dir, flush->snapshots[i]);
    if (err == STELE_OK && flush->epochs != NULL) {
        err = stele_vfs_replace(vfs, flush->dir, STELE_LEADER_EPOCH_FILE, flush->epochs, flush->epochs_bytes);
        flush->lacks_room = err == STELE_NO_SPACE;
    }
    if (err == STELE_OK && flush->sync_dir && flush->epochs == NULL) /* replacing the epochs has synced it */
        err = vfs->ops->sync_dir(vfs, flush->dir);
    if (err == STELE_OK)
        err = settle_lease(flush);
    if (err == STELE_OK)
        stele_log__write_point(vfs, flush->dir, &flush->point);
    flush->lacks_room = flush->lacks_room || err == STELE_NO_MEMORY;
    return err;
}

/* A start after a crash reads the segment of the point and all later ones. A segment's indexes are written when it is
 * sealed and synced by the flush after that, so until then the point must stay inside it: the recovery point itself may
 * become the base of a new segment, at once or after a cut; the offset before it cannot. */
void stele_log__raise_checkpoint_point(struct stele_log *log)
{
    int64_t point = log->recovery_point;
    int at = stele_log__floor(log, point);
    STELE_ASSERT(!log->is_flushing); /* the segments of a flush that runs are not marked, nor synced */
    if (point > log->segments[at]->base_offset)
        point--;
    for (; at > 0 && log->segments[at - 1]->is_unsynced; at--)
        point = log->segments[at]->base_offset - 1;
    log->checkpoint_point = stele_max_i64(log->checkpoint_point, point);
}

void stele_log_flush_end(struct stele_log *log, struct stele_log_flush *flush, enum stele_err result)
{
    STELE_ASSERT(log->is_flushing);
    log->is_flushing = false;
    log->lease = flush->lease;
    if (result == STELE_OK && flush->sync_dir)
        log->is_first_unnamed = false;
    int64_t now_us = stele_env_mono_us(log->env);
    log->last_flush_ms = now_us / 1000;
    STELE_METRIC_ADD(log->env->metrics, log_flushes, 1);
    STELE_METRIC_OBSERVE(log->env->metrics, flush_time, now_us - flush->begun_us);
    if (result == STELE_OK) {
        log->flushed = flush->flushed;
        /* A truncation meanwhile took the end back. */
        log->recovery_point = stele_max_i64(log->recovery_point, stele_min_i64(flush->target, log->log_end_offset));
        stele_log__raise_checkpoint_point(log);
        if (flush->epochs_checksum != 0 && flush->epochs_checksum != log->state.epochs_checksum) {
            stele_log__touch(log);
            log->state.epochs_checksum = flush->epochs_checksum;
            /* Without it recovery compares the epochs with the batches. But a close on a failing disk is not clean. */
            if (stele_log__write_state(log, false) == STELE_IO && flush->is_last)
                (void)stele_log__fail(log, STELE_IO, "a close that could not write the log's state");
        }
    } else if (flush->lacks_room) { /* the old file is there still, and no sync failed but that of its successor */
        log->epochs.is_dirty = true;
        mark_unsynced(log, flush, true);
        log->unsynced_snapshots_from = stele_min_i64(log->unsynced_snapshots_from, flush->first_base);
        log->has_new_names = log->has_new_names || flush->sync_dir;
    } else {
        (void)stele_log__fail(log, result, "a sync that failed");
    }
    free_flush(flush);
}

enum stele_err stele_log_flush(struct stele_log *log)
{
    enum stele_err err = STELE_OK;
    for (bool has_more = true; has_more && err == STELE_OK;) {
        struct stele_log_flush *flush = NULL;
        err = begin(log, (int)stele_max_i64(segments_allowed(log), 1), &flush);
        if (err != STELE_OK)
            return err;
        has_more = flush->is_partial;
        err = stele_log_flush_run(flush);
        stele_log_flush_end(log, flush, err);
    }
    return err;
}

int64_t stele_log_flush_due(const struct stele_log *log)
{
    int64_t due;
    if (log->is_failed || log->is_flushing || log->recovery_point >= log->log_end_offset)
        return INT64_MAX;
    return __builtin_add_overflow(log->last_flush_ms, log->config.flush_ms, &due) ? INT64_MAX : due;
}
