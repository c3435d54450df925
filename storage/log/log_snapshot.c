/* The producer snapshots of a log.
 *
 * The snapshot at the first segment's base is the only record of the deleted batches. So it is synced before they go,
 * and never overwritten in place. Recovery can rebuild any other.
 *
 * Kafka's format names no log, so a valid file can be of an earlier topic with the same name, or of records that were
 * truncated since. */
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

#include <string.h>

enum {
    GUARD_NO_SNAPSHOT_AT_ZERO = 3429,
    GUARD_SNAPSHOT_IS_OF_THIS_LOG = 3461,
    GUARD_DELETION_SYNCS_SNAPSHOT = 3476,
    GUARD_FIRST_SNAPSHOT_IS_REPLACED = 3477,
};

static enum stele_err snapshot_path(const struct stele_log *log, int64_t offset, const char *suffix,
                                    char out_path[STELE_PATH_BYTES])
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(offset, suffix, name);
    return stele_path_join(out_path, log->dir, name);
}

static enum stele_err write_file(struct stele_vfs *vfs, const char *path, const void *bytes, size_t count)
{
    struct stele_file *file = NULL;
    enum stele_err err = vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_TRUNCATE, &file);
    if (err != STELE_OK)
        return err;
    err = stele_file_write(file, bytes, count, 0);
    vfs->ops->close(file);
    return err;
}

/* A replacement syncs twice on the event loop. It is rare, because the producer state at one offset seldom changes. */
static enum stele_err replace_file(const struct stele_log *log, const char *path, const void *bytes, size_t count)
{
    struct stele_env *env = log->env;
    uint8_t *old = NULL;
    size_t old_count = 0;
    const bool is_same =
        stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_LOG, path, count, &old, &old_count) == STELE_OK &&
        old_count == count && memcmp(old, bytes, count) == 0;
    stele_mem_free(env->mem, old);
    return is_same ? STELE_OK : stele_vfs_replace(env->vfs, log->dir, strrchr(path, '/') + 1, bytes, count);
}

enum stele_err stele_log__write_snapshot(struct stele_log *log, int64_t offset)
{
    char path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    if (offset == 0 && STELE_GUARD(GUARD_NO_SNAPSHOT_AT_ZERO)) /* recovery skips it, so a torn one would stay */
        return STELE_OK;
    enum stele_err err = snapshot_path(log, offset, ".snapshot", path);
    if (err == STELE_OK)
        err = stele_producers_snapshot(log->producers, &bytes, &count);
    if (err != STELE_OK)
        return err;
    stele_log__touch(log);
    log->unsynced_snapshots_from = stele_min_i64(log->unsynced_snapshots_from, offset);
    const bool is_first = offset == log->segments[0]->base_offset && STELE_GUARD(GUARD_FIRST_SNAPSHOT_IS_REPLACED);
    err = is_first ? replace_file(log, path, bytes, count) : write_file(log->env->vfs, path, bytes, count);
    stele_mem_free(log->env->mem, bytes);
    if (err == STELE_OK)
        log->last_snapshot = stele_max_i64(log->last_snapshot, offset);
    return err;
}

enum stele_err stele_log__sync_first_snapshot(struct stele_log *log, int64_t first_base)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    if (first_base < log->unsynced_snapshots_from || !STELE_GUARD(GUARD_DELETION_SYNCS_SNAPSHOT))
        return STELE_OK;
    stele_segment_name(first_base, ".snapshot", name);
    const enum stele_err err = stele_log__sync_name(log->env->vfs, log->dir, name);
    if (err == STELE_OK || err == STELE_NOT_FOUND)
        return STELE_OK;
    return err == STELE_NO_MEMORY ? err : stele_log__fail(log, err, "a sync that failed");
}

enum stele_err stele_log__condemn_snapshot(struct stele_log *log, int64_t base_offset)
{
    char path[STELE_PATH_BYTES], deleted[STELE_PATH_BYTES];
    enum stele_err err = snapshot_path(log, base_offset, ".snapshot", path);
    if (err == STELE_OK)
        err = snapshot_path(log, base_offset, ".snapshot.deleted", deleted);
    if (err == STELE_OK)
        err = log->env->vfs->ops->rename(log->env->vfs, path, deleted);
    return err == STELE_NOT_FOUND ? STELE_OK : err;
}

static void keep_newest(void *arg, const struct stele_producer_entry *entry)
{
    struct stele_producer_entry *newest = arg;
    if (entry->last_offset > newest->last_offset)
        *newest = *entry;
}

static bool is_batch_of(const struct stele_batch_header *header, const struct stele_producer_entry *entry)
{
    return header->producer_id == entry->producer_id && header->producer_epoch == entry->producer_epoch &&
           stele_batch_last_offset(header) == entry->last_offset &&
           (header->base_sequence < 0 ||
            stele_sequence_add(header->base_sequence, header->last_offset_delta) == entry->last_sequence);
}

static enum stele_err verify_batch(struct stele_segment *seg, int64_t pos)
{
    struct stele_file *file = NULL;
    struct stele_scan scan;
    struct stele_scanned batch;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    stele_scan_init(&scan, seg->env->mem);
    err = stele_scan_start(&scan, file, pos, seg->bytes);
    if (err == STELE_OK)
        err = stele_scan_next(&scan, &batch);
    stele_scan_deinit(&scan);
    stele_cached_file_unpin(seg->file);
    return err;
}

/* Logs that have the same batch of a producer at one offset have the same batches before it. */
enum stele_err stele_log__check_snapshot(const struct stele_log *log, const struct stele_producers *producers)
{
    struct stele_producer_entry newest = {.last_offset = -1};
    struct stele_batch_header header;
    int64_t pos = 0;
    stele_producers_visit(producers, false, keep_newest, &newest);
    if (log->segment_count == 0 || newest.last_offset < log->segments[0]->base_offset ||
        !STELE_GUARD(GUARD_SNAPSHOT_IS_OF_THIS_LOG))
        return STELE_OK;
    struct stele_segment *seg = log->segments[stele_log__floor(log, newest.last_offset)];
    enum stele_err err = stele_segment_find(seg, newest.last_offset, &pos, &header);
    if (err == STELE_OK && header.base_offset <= newest.last_offset && !is_batch_of(&header, &newest) &&
        (err = verify_batch(seg, pos)) == STELE_OK)
        return STELE_CORRUPT;
    return err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
}

enum stele_err stele_log__load_snapshot(const struct stele_log *log, struct stele_producers *producers, int64_t offset)
{
    char name[STELE_SEGMENT_NAME_BYTES], path[STELE_PATH_BYTES];
    stele_segment_name(offset, ".snapshot", name);
    enum stele_err err = stele_path_join(path, log->dir, name);
    if (err == STELE_OK)
        err = stele_producers_load_file(producers, log->env->vfs, path, offset);
    if (err == STELE_OK && (err = stele_log__check_snapshot(log, producers)) != STELE_OK)
        stele_producers_clear(producers, offset);
    return err;
}
