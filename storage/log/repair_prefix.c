#include "storage/log/repair_prefix.h"

#include "base/check.h"
#include "storage/files/checkpoint.h"
#include "storage/log/log_struct.h"
#include "storage/segment/batch_order.h"

static int64_t least_end(const struct stele_log *log, int64_t peer_gaps_below)
{
    int64_t end = stele_max_i64(stele_log_compaction(log)->gaps_below, peer_gaps_below);
    for (int i = 0; i < log->damaged_count; i++)
        end = stele_max_i64(end, log->damaged[i].last_offset + 1);
    return stele_min_i64(end, log->log_end_offset);
}

/* A follower that has not truncated yet after an unclean election may serve records that this log does not have. The
 * epoch cache is exact only where the log is neither cleaned nor damaged. */
static void bound_epochs(struct stele_prefix *prefix, const struct stele_log *log)
{
    const int64_t end = prefix->end_offset;
    const int64_t gaps_below = stele_log_compaction(log)->gaps_below;
    if (end > gaps_below && !stele_log__is_damaged(log, end - 1))
        prefix->epoch_min = stele_epoch_cache_epoch_at(&log->epochs, end - 1);
    if (end >= gaps_below && end < log->log_end_offset)
        prefix->epoch_max = stele_epoch_cache_epoch_at(&log->epochs, end);
}

enum stele_err stele_prefix_begin(struct stele_prefix *prefix, struct stele_log *log, int64_t peer_gaps_below)
{
    STELE_ASSERT(log->damaged_count > 0);
    *prefix = (struct stele_prefix){.env = log->env,
                                    .dir = log->dir,
                                    .start_offset = log->log_start_offset,
                                    .end_offset = least_end(log, peer_gaps_below),
                                    .next_offset = log->log_start_offset,
                                    .last_epoch = -1,
                                    .epoch_min = -1,
                                    .epoch_max = -1};
    enum stele_err err = stele_log__usable(log);
    if (err == STELE_OK && stele_log__active(log)->base_offset < prefix->end_offset)
        err = stele_log_roll(log, STELE_REASON_DAMAGE);
    if (err != STELE_OK)
        return err;
    prefix->end_offset = log->segments[stele_log__floor(log, prefix->end_offset - 1) + 1]->base_offset;
    if (prefix->end_offset > log->recovery_point)
        return STELE_OFFSET_NOT_AVAILABLE;
    bound_epochs(prefix, log);
    const struct stele_swap_range range = {
        .base_offset = log->segments[0]->base_offset, .end_offset = prefix->end_offset, .is_repair = true};
    return stele_swap_begin(log, &range, &prefix->swap);
}

static bool follows(const struct stele_prefix *prefix, int64_t peer_gaps_below, const struct stele_batch_header *header)
{
    struct stele_batch_order order = {
        .next_offset = prefix->next_offset, .gaps_below = peer_gaps_below, .epoch = prefix->last_epoch};
    if (prefix->next_offset == prefix->start_offset) /* the log may start inside its first batch */
        order.next_offset = stele_min_i64(order.next_offset, header->base_offset);
    return stele_batch_place(&order, header) == STELE_BATCH_FOLLOWS &&
           stele_batch_last_offset(header) >= prefix->next_offset;
}

static bool fits(const struct stele_prefix *prefix, const struct stele_batch_header *header)
{
    const int64_t end = stele_batch_last_offset(header) + 1;
    const int32_t epoch = header->partition_leader_epoch;
    return (end < prefix->end_offset || (end == prefix->end_offset && epoch >= prefix->epoch_min)) &&
           (prefix->epoch_max < 0 || epoch <= prefix->epoch_max);
}

/* Checks the order of a response's whole batches, and returns the size of those that can be trusted. No CRC covers a
 * base offset: one that has grown looks like a gap until the next batch overlaps it. So the last of several batches
 * waits for the next response if it follows a gap. */
static enum stele_err check_order(struct stele_prefix prefix, int64_t peer_gaps_below, const uint8_t *bytes,
                                  size_t count, size_t *out_bytes)
{
    size_t at = 0;
    while (count - at >= STELE_BATCH_HEADER_BYTES) {
        struct stele_batch_header header;
        const int64_t size = stele_batch_size(bytes + at);
        if (size >= STELE_BATCH_HEADER_BYTES && (uint64_t)size > count - at)
            break; /* the response ends inside this batch */
        if (size < STELE_BATCH_HEADER_BYTES || stele_batch_header_read(bytes + at, (size_t)size, &header) != STELE_OK ||
            header.base_offset < 0 || header.base_offset > INT64_MAX - UINT32_MAX || header.last_offset_delta < 0)
            return STELE_CORRUPT_MESSAGE;
        if (!follows(&prefix, peer_gaps_below, &header))
            return STELE_OFFSET_OUT_OF_RANGE;
        *out_bytes = at > 0 && header.base_offset > prefix.next_offset ? at : at + (size_t)size;
        prefix.next_offset = stele_batch_last_offset(&header) + 1;
        prefix.last_epoch = header.partition_leader_epoch;
        at += (size_t)size;
    }
    return at > 0 ? STELE_OK : STELE_CORRUPT_MESSAGE;
}

enum stele_err stele_prefix_take(struct stele_prefix *prefix, int64_t peer_gaps_below, const uint8_t *bytes,
                                 size_t count, size_t *out_bytes)
{
    struct stele_prefix next = *prefix;
    size_t at = 0, trusted = 0;
    enum stele_err err = check_order(*prefix, peer_gaps_below, bytes, count, &trusted);
    if (err != STELE_OK)
        return err;
    while (at < trusted && !stele_prefix_is_complete(&next)) {
        struct stele_batch_header header;
        err = stele_batch_header_read(bytes + at, trusted - at, &header);
        STELE_ASSERT(err == STELE_OK);
        if (header.base_offset >= next.end_offset) { /* the peer has cleaned the rest away */
            next.next_offset = next.end_offset;
            break;
        }
        if (!fits(&next, &header))
            return STELE_OFFSET_OUT_OF_RANGE;
        next.next_offset = stele_batch_last_offset(&header) + 1;
        next.last_epoch = header.partition_leader_epoch;
        at += (size_t)stele_batch_size(bytes + at);
    }
    next.gaps_below = stele_max_i64(next.gaps_below, peer_gaps_below);
    next.copied_bytes += (int64_t)at;
    *prefix = next;
    *out_bytes = at;
    return STELE_OK;
}

bool stele_prefix_is_complete(const struct stele_prefix *prefix)
{
    return prefix->next_offset == prefix->end_offset;
}

/* The snapshots and epochs on disk may lack what the damage hid, and a crash may come before the log is reopened. The
 * swap syncs the directory before its commit. */
static enum stele_err request_rescan(const struct stele_prefix *prefix)
{
    struct stele_vfs *vfs = prefix->env->vfs;
    struct stele_file *file = NULL;
    char path[STELE_PATH_BYTES];
    enum stele_err err = stele_path_join(path, prefix->dir, STELE_RESCAN_FILE);
    if (err == STELE_OK)
        err = vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err == STELE_OK)
        vfs->ops->close(file);
    return err;
}

enum stele_err stele_prefix_write(const struct stele_prefix *prefix, const uint8_t *bytes, size_t count)
{
    enum stele_err err = count > 0 ? stele_swap_append(prefix->swap, bytes, count) : STELE_OK;
    return err == STELE_OK && stele_prefix_is_complete(prefix) ? request_rescan(prefix) : err;
}

enum stele_err stele_prefix_rescanned(const struct stele_log *log)
{
    struct stele_vfs *vfs = log->env->vfs;
    char path[STELE_PATH_BYTES], *text = NULL;
    size_t count = 0;
    enum stele_err err = stele_epoch_cache_text(&log->epochs, &text, &count);
    if (err == STELE_OK) /* its sync of the directory also covers the snapshots that the scan has replaced */
        err = stele_vfs_replace(vfs, log->dir, STELE_LEADER_EPOCH_FILE, text, count);
    stele_mem_free(log->env->mem, text);
    if (err == STELE_OK)
        err = stele_path_join(path, log->dir, STELE_RESCAN_FILE);
    if (err == STELE_OK)
        err = vfs->ops->unlink(vfs, path);
    return err == STELE_NO_SPACE ? STELE_OK : err; /* a full disk must not keep the log closed */
}
