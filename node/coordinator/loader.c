#include "node/coordinator/loader.h"

#include "node/partition/internal_log.h"

enum { READ_BYTES = 1 << 20 };

static void read_next(struct stele_loader *loader);

static void end(struct stele_loader *loader, enum stele_err err)
{
    stele_internal_log_hold(loader->shard, &loader->key, false);
    loader->error.err = err;
    loader->done(loader);
}

static enum stele_err bad_batch(struct stele_loader *loader)
{
    loader->has_bad_batch = true;
    loader->bad_offset = loader->offset;
    return stele_error_set(&loader->error, STELE_CORRUPT, "the batch at offset %lld is corrupt",
                           (long long)loader->offset);
}

static enum stele_err replay_batch(struct stele_loader *loader, const uint8_t *bytes, size_t count)
{
    struct stele_record_walker walker;
    struct stele_record record = {.offset = loader->offset};
    enum stele_err err = stele_record_walker_init(&walker, loader->job.env->mem, bytes, count, INT32_MAX);
    if (err == STELE_OK) {
        while (err == STELE_OK && (err = stele_record_next(&walker, &record)) == STELE_OK)
            err = record.offset >= loader->offset ? loader->replay(loader->machine, &walker.header, &record) : STELE_OK;
        stele_record_walker_deinit(&walker);
    }
    if (err == STELE_END)
        return STELE_OK;
    return stele_error_set(&loader->error, err, "cannot load the record at offset %lld: %s", (long long)record.offset,
                           stele_err_text(err));
}

/* The last batch may be incomplete; the next read starts with it. */
static enum stele_err replay_batches(struct stele_loader *loader, const uint8_t *bytes, size_t count)
{
    size_t pos = 0;
    while (count - pos >= STELE_BATCH_HEADER_BYTES) {
        struct stele_batch_header header;
        int64_t size = stele_batch_size(bytes + pos);
        if (size > (int64_t)(count - pos))
            break;
        if (stele_batch_check(bytes + pos, (size_t)size, &header) != STELE_OK || header.last_offset_delta < 0)
            return bad_batch(loader);
        /* The CRC does not cover the base offset. */
        int64_t lowest = pos == 0 ? loader->offset - header.last_offset_delta : loader->offset;
        if (header.base_offset < lowest || header.base_offset > stele_max_i64(loader->offset, loader->gaps_below))
            return bad_batch(loader);
        enum stele_err err = replay_batch(loader, bytes + pos, (size_t)size);
        if (err != STELE_OK)
            return err;
        loader->offset = stele_batch_last_offset(&header) + 1;
        pos += (size_t)size;
    }
    return pos > 0 ? STELE_OK : bad_batch(loader);
}

static void replay_work(struct stele_job *job)
{
    struct stele_loader *loader = STELE_CONTAINER_OF(job, struct stele_loader, job);
    const struct stele_slice *slice = &loader->read.slice;
    uint8_t *bytes = stele_mem_raw(job->env->mem, STELE_MEM_COORDINATOR, slice->bytes);
    enum stele_err err =
        bytes == NULL ? STELE_NO_MEMORY : stele_file_read(loader->read.file, bytes, slice->bytes, slice->pos);
    if (err == STELE_OK)
        loader->error.err = replay_batches(loader, bytes, slice->bytes);
    else
        (void)stele_error_set(&loader->error, err, "cannot read offset %lld: %s", (long long)loader->offset,
                              stele_err_text(err));
    stele_mem_free(job->env->mem, bytes);
}

/* The cleaner waits for the load, but a truncation, a repair or a cancelled pass can still replace batches. A tombstone
 * could then be gone whose older value was already replayed. */
static bool is_overtaken(const struct stele_loader *loader, const struct stele_internal_log *log)
{
    return loader->is_cancelled || log->leader_epoch != loader->leader_epoch || log->rewrites != loader->rewrites;
}

static void replay_done(struct stele_job *job)
{
    struct stele_loader *loader = STELE_CONTAINER_OF(job, struct stele_loader, job);
    struct stele_internal_log log = stele_internal_log_of(loader->shard, &loader->key);
    stele_slice_release(&loader->read.slice);
    if (is_overtaken(loader, &log))
        end(loader, STELE_CANCELLED);
    else if (loader->error.err != STELE_OK)
        end(loader, loader->error.err);
    else
        read_next(loader);
}

static enum stele_err read_error(struct stele_loader *loader)
{
    const struct stele_read_op *read = &loader->read;
    if (read->op.err == STELE_DAMAGED_RANGE)
        return stele_error_set(&loader->error, read->op.err,
                               "offsets %lld to %lld are damaged and no replica has repaired them",
                               (long long)loader->offset, (long long)read->damaged_end_offset - 1);
    return stele_error_set(&loader->error, read->op.err, "cannot read offset %lld: %s", (long long)loader->offset,
                           stele_err_text(read->op.err));
}

static void read_ended(struct stele_task *task)
{
    struct stele_loader *loader = STELE_CONTAINER_OF(task, struct stele_loader, task);
    struct stele_internal_log log = stele_internal_log_of(loader->shard, &loader->key);
    bool is_over = is_overtaken(loader, &log);
    if (!is_over && loader->read.op.err == STELE_OK && loader->read.slice.bytes > 0) {
        loader->job = (struct stele_job){.work = replay_work, .done = replay_done};
        loader->shard->env->ops->job(loader->shard->env, &loader->job);
        return;
    }
    stele_slice_release(&loader->read.slice);
    bool is_rest_hidden = loader->offset < log.end_offset && log.end_offset > log.gaps_below; /* by a truncation */
    if (!is_over && loader->read.op.err != STELE_OK) {
        end(loader, read_error(loader));
    } else if (is_over || is_rest_hidden) {
        end(loader, STELE_CANCELLED);
    } else {
        loader->offset = log.end_offset;
        end(loader, STELE_OK);
    }
}

static void read_done(struct stele_op *op)
{
    struct stele_loader *loader = STELE_CONTAINER_OF(op, struct stele_loader, read.op);
    loader->task.run = read_ended;
    loader->shard->env->ops->post(loader->shard->env, &loader->task);
}

static void read_next(struct stele_loader *loader)
{
    loader->read = (struct stele_read_op){.op = {.home = loader->shard,
                                                 .origin = loader->origin,
                                                 .topic_id = loader->key.topic_id,
                                                 .number = loader->key.number,
                                                 .leader_epoch = loader->leader_epoch,
                                                 .run = stele_partition_read,
                                                 .done = read_done},
                                          .offset = loader->offset,
                                          .max_bytes = READ_BYTES,
                                          .listener = "",
                                          .rack = "",
                                          .last_fetched_epoch = -1,
                                          .doubted_offset = loader->has_bad_batch ? loader->bad_offset : -1,
                                          .is_of_repair = true};
    loader->has_bad_batch = false;
    stele_op_submit(&loader->read.op);
}

void stele_loader_begin(struct stele_loader *loader)
{
    struct stele_internal_log log = stele_internal_log_of(loader->shard, &loader->key);
    loader->is_cancelled = false;
    loader->error = (struct stele_error){.err = STELE_OK};
    loader->offset = log.start_offset;
    loader->rewrites = log.rewrites;
    loader->gaps_below = log.gaps_below;
    stele_internal_log_hold(loader->shard, &loader->key, true);
    read_next(loader);
}

void stele_loader_drop(struct stele_loader *loader)
{
    stele_list_remove(&loader->read.op.link);
    stele_slice_release(&loader->read.slice);
}
