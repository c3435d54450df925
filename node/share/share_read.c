/* Finds the records for a taker: reads the log from the window's first available offset, walks the batches, and keeps
 * those from which it acquired something.
 *
 * The bytes are copied, because every header decides what is finished without a delivery, and so needs its batch's CRC
 * verified. No CRC covers the base offset, so that must follow the previous batch. Only offsets that the walk has
 * passed count as gaps; an empty read says nothing, unless it has raised its offset. While the bucket has not delivered
 * the records, the watch fires at the end of a load. */
#include "base/check.h"
#include "base/guard.h"
#include "node/partition/fetch_watch.h"
#include "node/share/share_partition.h"
#include "proto/record_stream.h"
#include "storage/segment/batch_order.h"

#include <string.h>

enum {
    FIRST_READ_BYTES = 1 << 20,
    READ_BYTES_MIN = 16 << 10,
    READ_BYTES_MAX = 4 << 20,
    RANGES_MAX = 256,
    POLL_MS = 20, /* while committed records cannot be read yet or the mapper is busy, for which no watch fires */
};

struct walk {
    struct share_partition *partition;
    struct stele_share_take take;
    struct stele_buf *buf;
    size_t kept_bytes; /* the batches to send, moved to the front */
    int64_t kept_offsets;
    int64_t bytes_left;
    int64_t unpacked_bytes;
    const uint8_t *unmapped; /* NULL, or the batch in `buf` at which it ended because only a job can map it */
    bool has_records;        /* the fetch has some */
    int64_t offset;          /* all before it have been passed */
};

struct stele_read_op stele_share_read_op(struct share_partition *partition, int64_t offset, size_t max_bytes,
                                         void (*done)(struct stele_op *op))
{
    return (struct stele_read_op){.op = {.home = partition->shard,
                                         .origin = partition,
                                         .topic_id = partition->key.topic_id,
                                         .number = partition->key.number,
                                         .leader_epoch = partition->leader_epoch,
                                         .run = stele_partition_read,
                                         .done = done},
                                  .offset = offset,
                                  .max_bytes = max_bytes,
                                  .is_of_consumer = true,
                                  .listener = "",
                                  .rack = "",
                                  .last_fetched_epoch = -1,
                                  .doubted_offset = -1,
                                  .diverging = {STELE_EPOCH_NONE, STELE_OFFSET_NONE}};
}

enum stele_err stele_share_read_copy(const struct stele_read_op *read, struct stele_buf **out_bytes)
{
    struct stele_buf *buf = stele_buf_new(read->op.home->env->mem, STELE_MEM_REQUEST, read->slice.bytes);
    if (buf == NULL)
        return STELE_NO_MEMORY;
    buf->count = read->slice.bytes;
    if (read->remote != NULL) {
        memcpy(buf->bytes, read->remote->bytes + read->slice.pos, buf->count);
    } else if (read->file == NULL || stele_file_read(read->file, buf->bytes, buf->count, read->slice.pos) != STELE_OK) {
        stele_buf_unref(buf);
        return STELE_KAFKA_STORAGE_ERROR;
    }
    *out_bytes = buf;
    return STELE_OK;
}

void stele_share_read_release(struct stele_mem *mem, struct stele_read_op *read)
{
    stele_slice_release(&read->slice);
    stele_mem_free(mem, read->aborted);
    stele_mem_free(mem, read->prune);
    stele_buf_unref(read->remote);
    read->remote = NULL;
    read->aborted = NULL;
    read->prune = NULL;
}

static bool has_no_records(const struct stele_read_op *read, const struct stele_batch_header *header)
{
    if (((header->attributes & STELE_BATCH_CONTROL) != 0 && STELE_GUARD(1112)) || header->record_count == 0 ||
        read->is_empty_tail)
        return true;
    for (size_t i = 0; (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0 && i < read->aborted_count; i++) {
        const struct stele_aborted_txn *txn = &read->aborted[i];
        if (txn->producer_id == header->producer_id && txn->first_offset <= header->base_offset &&
            header->base_offset <= txn->last_offset && STELE_GUARD(1113))
            return true;
    }
    return false;
}

/* Marks the records from the map's `first` on. False: they cannot be decoded within the stream's limits. */
static bool mark_records(struct share_record_map *map, struct stele_record_stream *stream)
{
    struct stele_record_head record;
    enum stele_err err = stele_record_stream_next(stream, &record);
    while (err == STELE_OK && record.offset < map->first)
        err = stele_record_stream_next(stream, &record);
    map->start = err == STELE_OK ? record.offset : stele_batch_last_offset(&stream->walker.header) + 1;
    memset(map->bits, 0, sizeof(map->bits));
    for (; err == STELE_OK; err = stele_record_stream_next(stream, &record)) {
        if (record.offset < map->start)
            return false;
        const int64_t bit = record.offset - map->start;
        if (bit >= SHARE_MAP_OFFSETS)
            return true;
        map->bits[bit / 8] |= (uint8_t)(1 << bit % 8);
    }
    return err == STELE_END;
}

/* Where the records cannot be decoded, all offsets count as records, and the worker reports the gaps. */
static void map_work(struct stele_job *job)
{
    const struct share_mapper *mapper = STELE_CONTAINER_OF(job, struct share_mapper, job);
    struct share_record_map *map = &mapper->partition->map;
    struct stele_record_stream stream;
    stele_record_stream_init(&stream, mapper->buf->mem, mapper->batch, STELE_STREAM_UNLIMITED);
    if (!STELE_GUARD(1432) || !mark_records(map, &stream)) {
        map->start = map->first;
        memset(map->bits, 0xff, sizeof(map->bits));
    }
    map->is_set = true;
    stele_record_stream_deinit(&stream);
}

static void map_done(struct stele_job *job)
{
    struct share_mapper *mapper = STELE_CONTAINER_OF(job, struct share_mapper, job);
    STELE_ASSERT(mapper->partition->map.is_set);
    stele_share_turn_soon(mapper->partition);
    stele_buf_unref(mapper->buf);
    mapper->buf = NULL;
    mapper->partition = NULL;
}

/* The takers wait as for new records, and a later read finds the map. A partition that waits for the mapper holds no
 * bytes. */
static void map_later(const struct walk *walk)
{
    struct share_partition *partition = walk->partition;
    struct share_mapper *mapper = partition->mapper;
    if (mapper->partition != NULL) {
        partition->awaits_mapper = true;
        partition->dry_offset = partition->map.first;
        partition->poll_ms = stele_env_mono_ms(partition->shard->env) + POLL_MS;
        return;
    }
    *mapper = (struct share_mapper){.job = {.work = map_work, .done = map_done},
                                    .partition = partition,
                                    .buf = stele_buf_ref(walk->buf),
                                    .batch = walk->unmapped};
    stele_share_start_job(partition, &mapper->job);
}

/* Makes the partition's map cover `first`. False: this turn has unpacked enough, or the batch needs a job. */
static bool map_records(struct walk *walk, const struct stele_batch_header *header, const uint8_t *batch, int64_t first)
{
    struct share_record_map *map = &walk->partition->map;
    struct stele_record_stream stream;
    if (map->is_set && map->base_offset == header->base_offset && map->crc == header->crc && first >= map->first &&
        first - map->start < SHARE_MAP_OFFSETS && STELE_GUARD(1409))
        return true;
    if (walk->unpacked_bytes >= SHARE_SHARD_UNPACKED_BYTES && STELE_GUARD(1410))
        return false;
    *map = (struct share_record_map){.crc = header->crc, .base_offset = header->base_offset, .first = first};
    stele_record_stream_init(&stream, walk->buf->mem, batch,
                             (struct stele_stream_limits){SHARE_SHARD_UNPACKED_BYTES, SHARE_SHARD_UNPACKED_BYTES});
    map->is_set = mark_records(map, &stream);
    walk->unpacked_bytes += stele_max_i64(stream.unpacked_bytes, stele_batch_size(batch) - STELE_BATCH_HEADER_BYTES);
    walk->unmapped = map->is_set ? NULL : batch;
    stele_record_stream_deinit(&stream);
    return map->is_set;
}

static bool is_record(const struct share_record_map *map, int64_t offset)
{
    const int64_t bit = offset - map->start;
    STELE_ASSERT(map->is_set && offset >= map->first && bit < SHARE_MAP_OFFSETS);
    return bit >= 0 && (map->bits[bit / 8] >> bit % 8 & 1) != 0;
}

/* Returns how many. The gaps that compaction has left in the batch are finished here, because a worker that fails would
 * turn them into failed records. */
static int32_t acquire(struct walk *walk, const struct stele_batch_header *header, const uint8_t *batch, int64_t first)
{
    struct stele_share_window *window = &walk->partition->window;
    const struct share_record_map *map = &walk->partition->map;
    const int64_t last = stele_batch_last_offset(header);
    const int32_t epoch = header->partition_leader_epoch;
    if (header->record_count > last - header->base_offset || !STELE_GUARD(1408))
        return stele_share_window_acquire(window, &walk->take, first, last, epoch);
    int32_t acquired = 0;
    while (!walk->take.is_over &&
           (first = stele_share_window_next_open(window, first, last + 1)) <= stele_min_i64(last, window->end_offset)) {
        if (!map_records(walk, header, batch, first)) {
            walk->take.is_over = true;
            break;
        }
        const bool has_records = is_record(map, first);
        int64_t end = stele_min_i64(stele_max_i64(first + 1, map->start), last + 1);
        while (end <= last && end - map->start < SHARE_MAP_OFFSETS && is_record(map, end) == has_records)
            end++;
        if (has_records)
            acquired += stele_share_window_acquire(window, &walk->take, first, end - 1, epoch);
        else
            stele_share_window_skip(window, first, end, epoch);
        first = end;
    }
    return acquired;
}

/* False: the walk ends. */
static bool pass_batch(struct walk *walk, const struct stele_batch_header *header, size_t pos, size_t bytes)
{
    struct stele_share_window *window = &walk->partition->window;
    const int64_t first = stele_max_i64(walk->offset, header->base_offset), last = stele_batch_last_offset(header);
    if (last < first)
        return true;
    if (first > walk->offset)
        stele_share_window_skip(window, walk->offset, first, -1);
    if (first > window->end_offset)
        return false;
    if (has_no_records(&walk->partition->read, header)) {
        stele_share_window_skip(window, first, last + 1, header->partition_leader_epoch);
    } else if (walk->take.is_over || (walk->has_records && (int64_t)bytes > walk->bytes_left)) {
        return false;
    } else if (acquire(walk, header, walk->buf->bytes + pos, first) > 0) {
        memmove(walk->buf->bytes + walk->kept_bytes, walk->buf->bytes + pos, bytes);
        walk->kept_bytes += bytes;
        walk->kept_offsets += last - header->base_offset + 1;
        walk->bytes_left -= (int64_t)bytes;
        walk->has_records = true;
    }
    walk->offset = last + 1;
    return walk->offset <= window->end_offset;
}

/* Errors: CORRUPT_MESSAGE. */
static enum stele_err walk_batches(struct walk *walk)
{
    const struct stele_buf *buf = walk->buf;
    const struct stele_read_op *read = &walk->partition->read;
    struct stele_batch_order order = {.next_offset = read->slice.base_offset,
                                      .gaps_below = read->remote != NULL ? INT64_MAX : read->gaps_below,
                                      .epoch = -1};
    for (size_t pos = 0, bytes; buf->count - pos >= STELE_BATCH_HEADER_BYTES; pos += bytes) {
        struct stele_batch_header header;
        bytes = (size_t)stele_batch_size(buf->bytes + pos);
        if (bytes > buf->count - pos && pos > 0) /* the slice ends inside it */
            break;
        if (bytes > buf->count - pos || stele_batch_check(buf->bytes + pos, bytes, &header) != STELE_OK ||
            (stele_batch_place(&order, &header) != STELE_BATCH_FOLLOWS && STELE_GUARD(1507))) {
            walk->partition->doubted_offset = walk->offset;
            return STELE_CORRUPT_MESSAGE;
        }
        order.next_offset = stele_batch_last_offset(&header) + 1;
        if (!pass_batch(walk, &header, pos, bytes))
            break;
    }
    return STELE_OK;
}

/* A response holds its buffer until the client has taken it. */
static struct stele_buf *shrink(struct stele_buf *buf, size_t bytes)
{
    struct stele_buf *small = bytes < buf->count / 2 ? stele_buf_new(buf->mem, STELE_MEM_REQUEST, bytes) : NULL;
    if (small != NULL) {
        memcpy(small->bytes, buf->bytes, bytes);
        stele_buf_unref(buf);
        buf = small;
    }
    buf->count = bytes;
    return buf;
}

static void hand_over(struct walk *walk, struct stele_share_op *op)
{
    struct share_partition *partition = walk->partition;
    STELE_ASSERT(op->result.records == NULL && walk->kept_offsets > 0 && walk->kept_bytes <= walk->buf->count);
    op->result.records = shrink(walk->buf, walk->kept_bytes);
    op->result.ranges = walk->take.ranges;
    op->result.range_count = walk->take.range_count;
    op->allowance->bytes = walk->bytes_left;
    op->allowance->has_records = true;
    walk->buf = NULL;
    walk->take.ranges = NULL;
    partition->record_bytes = (int64_t)walk->kept_bytes / walk->kept_offsets + 1;
    if (op->result.ranges[0].first_offset < op->fresh_offset && STELE_GUARD(1114)) {
        op->awaited_write = op->next_write;
        partition->is_dirty |= op->next_write > partition->writes_sent;
    }
    /* While the write waits for a coordinator, the records would reach the delivery limit without a delivery. */
    if (op->awaited_write > partition->writes_committed && STELE_GUARD(1123))
        stele_share_window_relock(&partition->window, op->result.ranges, op->result.range_count, INT64_MAX);
}

static enum stele_err serve(struct share_partition *partition, struct stele_share_op *op)
{
    STELE_ASSERT(partition->state == SHARE_ACTIVE && op->is_taking && op->partition == partition);
    STELE_ASSERT(!share_is_mapping(partition)); /* the job would own the map */
    struct stele_env *env = partition->shard->env;
    struct stele_share_allowance *allowance = op->allowance;
    const int32_t records = atomic_exchange(&allowance->records, 0);
    struct walk walk = {.partition = partition,
                        .take = {.holder = op->holder,
                                 .deadline_ms = stele_env_mono_ms(env) + partition->config.lock_ms,
                                 .records_left = records,
                                 .is_record_limit = allowance->is_record_limit,
                                 .range_capacity = (size_t)stele_min_i64(2 * (int64_t)records + 16, RANGES_MAX)},
                        .bytes_left = allowance->bytes,
                        .has_records = allowance->has_records,
                        .offset = partition->read_offset};
    walk.take.ranges = stele_mem_raw(env->mem, STELE_MEM_REQUEST, walk.take.range_capacity * sizeof(*walk.take.ranges));
    enum stele_err err =
        walk.take.ranges != NULL ? stele_share_read_copy(&partition->read, &walk.buf) : STELE_NO_MEMORY;
    if (err == STELE_KAFKA_STORAGE_ERROR)
        partition->doubted_offset = partition->read_offset;
    if (err == STELE_OK)
        err = walk_batches(&walk);
    const bool has_acquired = walk.take.range_count > 0;
    if (has_acquired)
        hand_over(&walk, op);
    else if (walk.unmapped != NULL)
        map_later(&walk);
    allowance->records += (int32_t)stele_max_i64(walk.take.records_left, 0);
    stele_buf_unref(walk.buf);
    stele_mem_free(env->mem, walk.take.ranges);
    if (has_acquired || (err == STELE_OK && walk.unmapped == NULL &&
                         stele_share_window_next(&partition->window) == partition->read_offset))
        stele_share_end_take(op);
    return has_acquired ? STELE_OK : err;
}

/* Follows a log that has lost records at either end. False: the read found nothing of the kind. */
static bool follow_log(struct share_partition *partition)
{
    const struct stele_read_op *read = &partition->read;
    struct stele_share_window *window = &partition->window;
    if (read->op.err == STELE_OK && read->diverging.epoch >= 0) {
        stele_share_window_truncate(window, read->diverging.end_offset);
        window->last_epoch = -1;
    } else if (read->op.err == STELE_OFFSET_OUT_OF_RANGE && partition->read_offset < read->log_start_offset) {
        stele_share_window_skip_deleted(window, read->log_start_offset);
        if (partition->state == SHARE_VERIFYING)
            partition->state = SHARE_ACTIVE;
    } else if (read->op.err == STELE_OFFSET_OUT_OF_RANGE && partition->read_offset > read->high_watermark) {
        stele_share_window_truncate(window, read->high_watermark);
    } else {
        return false;
    }
    return true;
}

static void take_empty_read(struct share_partition *partition)
{
    const struct stele_read_op *read = &partition->read;
    const int64_t bound = read->isolation == STELE_READ_COMMITTED ? read->last_stable_offset : read->high_watermark;
    stele_share_window_skip(&partition->window, partition->read_offset, read->offset, -1);
    partition->dry_offset = partition->read_offset;
    if (read->offset < bound && read->remote_wait == 0)
        partition->poll_ms = stele_env_mono_ms(partition->shard->env) + POLL_MS;
}

const char *stele_share_read_failure(const struct stele_read_op *read)
{
    return read->remote_wait > 0 ? "cannot read the records from the bucket; for the cause, run: stele doctor" : "";
}

static void take_read(struct share_partition *partition)
{
    const struct stele_read_op *read = &partition->read;
    enum stele_err err = read->op.err;
    STELE_ASSERT(share_is_loaded(partition) && partition->read_offset <= partition->window.end_offset);
    if (follow_log(partition))
        return;
    if (partition->state == SHARE_VERIFYING && (err == STELE_OK || err == STELE_DAMAGED_RANGE)) {
        partition->state = SHARE_ACTIVE;
        return;
    }
    if (err == STELE_OK && read->slice.bytes == 0) {
        take_empty_read(partition);
    } else if (err == STELE_OK && !stele_list_is_empty(&partition->takers)) {
        err = serve(partition, share_op_at(partition->takers.next));
    }
    while (err != STELE_OK && !stele_list_is_empty(&partition->takers)) {
        stele_share_refuse(share_op_at(partition->takers.next), err, stele_share_read_failure(read));
        stele_share_end_take(share_op_at(partition->takers.next));
    }
}

static void read_done(struct stele_op *op)
{
    struct share_partition *partition = STELE_CONTAINER_OF(op, struct share_partition, read.op);
    STELE_ASSERT(partition->is_reading);
    partition->is_reading = false;
    partition->watch->awaits_load =
        (partition->read.remote_wait > 0 && STELE_GUARD(1220)) || partition->letters != NULL;
    if (partition->read_resets == partition->resets && stele_share_check_leader(partition))
        take_read(partition);
    stele_share_read_release(partition->shard->env->mem, &partition->read);
    stele_share_turn_soon(partition);
}

void stele_share_postpone_poll(struct share_partition *partition, int64_t now_ms)
{
    if (partition->awaits_mapper && partition->mapper->partition != NULL && STELE_GUARD(1435))
        partition->poll_ms = now_ms + POLL_MS;
}

bool stele_share_may_read(const struct share_partition *partition)
{
    const int64_t offset = stele_share_window_next(&partition->window);
    return offset >= 0 && !share_is_mapping(partition) &&
           (!partition->is_watching || offset < partition->dry_offset ||
            stele_env_mono_ms(partition->shard->env) >= partition->poll_ms);
}

static size_t wanted_bytes(const struct share_partition *partition, struct stele_share_allowance *allowance)
{
    const int64_t records = stele_min_i64(allowance->records, partition->window.rules.locks_max);
    const int64_t bytes =
        partition->record_bytes > 0 ? partition->record_bytes * (records + records / 4) : FIRST_READ_BYTES;
    return (size_t)stele_max_i64(stele_min_i64(stele_min_i64(bytes + READ_BYTES_MIN, READ_BYTES_MAX), allowance->bytes),
                                 1);
}

void stele_share_read(struct share_partition *partition)
{
    STELE_ASSERT(share_is_loaded(partition) && !partition->is_reading && !stele_list_is_empty(&partition->takers));
    const struct stele_share_window *window = &partition->window;
    const bool verifies = partition->state == SHARE_VERIFYING;
    struct stele_read_op *read = &partition->read;
    partition->read_offset = verifies ? window->end_offset : stele_share_window_next(window);
    if (partition->read_offset < 0) /* another shard has just used up the budget */
        partition->read_offset = window->end_offset;
    *read = stele_share_read_op(partition, partition->read_offset,
                                verifies ? 1 : wanted_bytes(partition, share_op_at(partition->takers.next)->allowance),
                                read_done);
    read->isolation = verifies ? STELE_READ_UNCOMMITTED : partition->config.isolation;
    read->last_fetched_epoch =
        partition->read_offset == window->end_offset && STELE_GUARD(1222) ? window->last_epoch : -1;
    read->doubted_offset = partition->doubted_offset;
    read->skips_remote = verifies;
    read->watch = partition->watch;
    partition->watch->awaits_load = true;
    partition->doubted_offset = -1;
    partition->dry_offset = partition->poll_ms = INT64_MAX;
    partition->is_reading = partition->is_watching = true;
    partition->awaits_mapper = false;
    partition->read_resets = partition->resets;
    stele_op_submit(&read->op);
}
