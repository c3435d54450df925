/* Loading a producer snapshot. Kafka's format names no log, so a valid file can be of an earlier topic with the same
 * name, or of records that were truncated since. */
#include "base/guard.h"
#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

enum { GUARD_SNAPSHOT_IS_OF_THIS_LOG = 3461 };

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
