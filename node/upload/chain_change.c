#include "node/upload/chain_change.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "base/sort.h"

#include <string.h>

enum {
    STEP_BYTES = 8 << 20,   /* of one job, so that syncs do not wait long for a thread */
    ABORTED_MAX = 32 << 10, /* a piece ends with the step that reaches this many aborted transactions */
    SYNC_POLL_MS = 5,
    FLUSHES_MAX = 3,
};

enum { GUARD_SYNC_BEFORE_BACKUP = 2900 };

static struct stele_chain_change *change_of(struct stele_bucket_task *task)
{
    return STELE_CONTAINER_OF(task, struct stele_chain_change, task);
}

static struct stele_mem *mem_of(const struct stele_chain_change *change)
{
    return change->task.shard->env->mem;
}

static void drop_piece(struct stele_bucket_task *task)
{
    struct stele_chain_change *change = change_of(task);
    stele_timer_cancel(task->shard->wheel, &change->sync_timer);
    stele_log_export_release(mem_of(change), &change->step);
    while (change->range_count > 0)
        stele_slice_release(&change->ranges[--change->range_count]);
    stele_piece_writer_free(change->writer);
    stele_mem_free(mem_of(change), change->aborted);
    stele_buf_unref(change->footer);
    change->writer = NULL;
    change->aborted = NULL;
    change->footer = NULL;
    change->aborted_count = 0;
    change->bytes = 0;
    change->crc = 0;
}

static void fail(struct stele_chain_change *change, enum stele_err err)
{
    struct stele_bucket_call *call = &change->task.call;
    if (err == STELE_OPERATION_NOT_ATTEMPTED)
        (void)stele_bucket_fail(call, STELE_BUCKET_CANCELLED, "the log has changed");
    else if (err == STELE_DAMAGED_RANGE || err == STELE_CORRUPT)
        (void)stele_bucket_fail(
            call, STELE_BUCKET_LOCAL,
            "the local log is corrupt from offset %lld on, and is not uploaded until it is repaired "
            "or those records are deleted",
            (long long)change->step.offset);
    else
        (void)stele_bucket_fail(call, STELE_BUCKET_LOCAL, "cannot read the local log for an upload: %s",
                                stele_err_text(err));
    stele_bucket_task_end(&change->task);
}

/* NULL: the plan is void, the task has ended, and `change` is freed. */
static struct stele_partition *find(struct stele_chain_change *change, struct stele_uploaded_log *out_log)
{
    struct stele_partition *partition = stele_uploaded_find(change->task.shard, &change->key);
    if (partition != NULL && !change->task.is_cancelled) {
        *out_log = stele_uploaded_log_of(partition);
        if (out_log->leader_epoch == change->leader_epoch && out_log->generation == change->generation &&
            out_log->tier->version == change->base_version)
            return partition;
    }
    fail(change, STELE_OPERATION_NOT_ATTEMPTED);
    return NULL;
}

/* Seeking. */

static void seek(struct stele_bucket_task *task)
{
    struct stele_chain_change *change = change_of(task);
    struct stele_piece_entry entry;
    const enum stele_piece_step step = stele_bucket_task_find(task, &change->plan.target, &entry, seek);
    if (step == STELE_PIECE_DEEPER)
        return;
    if (step == STELE_PIECE_NONE && change->plan.seek == STELE_SEEK_HEAD)
        (void)stele_bucket_fail(&task->call, STELE_BUCKET_CORRUPT, "no object has offset %lld",
                                (long long)change->next.end_offset - 1);
    else
        change->next = stele_upload_sought(&change->next, change->plan.seek, step == STELE_PIECE_FOUND ? &entry : NULL);
    stele_bucket_task_end(task);
}

/* Sending a piece. */

static void add_piece(struct stele_bucket_task *task)
{
    struct stele_chain_change *change = change_of(task);
    struct stele_uploaded_log log;
    if (find(change, &log) == NULL)
        return;
    STELE_ASSERT(change->has_put && task->head->ref.end_offset == change->step.offset);
    stele_upload_add(&log, &task->head->entries[task->head->entry_count - 1], &change->next);
    stele_bucket_task_end(task);
}

static void sent(struct stele_bucket_task *task)
{
    STELE_METRIC_ADD(task->shard->env->metrics, tier_uploads, 1);
    STELE_METRIC_ADD(task->shard->env->metrics, tier_uploaded_bytes, change_of(task)->bytes);
    if (STELE_GUARD(1283)) /* a mount may have gone meanwhile */
        stele_bucket_task_check(task, add_piece);
    else
        add_piece(task);
}

static int by_marker(const void *a, const void *b)
{
    const struct stele_aborted_txn *x = a, *y = b;
    return (x->last_offset > y->last_offset) - (x->last_offset < y->last_offset);
}

/* Several steps list a transaction that overlaps them all. */
static void sort_aborted(struct stele_chain_change *change)
{
    size_t kept = 0;
    stele_sort(change->aborted, change->aborted_count, sizeof(*change->aborted), by_marker);
    for (size_t i = 0; i < change->aborted_count; i++) {
        if (kept == 0 || by_marker(&change->aborted[kept - 1], &change->aborted[i]) != 0)
            change->aborted[kept++] = change->aborted[i];
    }
    change->aborted_count = kept;
}

/* The new footer replaces the head's, and so is known to be readable before it is sent. */
static enum stele_err make_footer(struct stele_chain_change *change, struct stele_piece_ref *out_ref)
{
    struct stele_bucket_task *task = &change->task;
    struct stele_piece_footer *footer = NULL;
    sort_aborted(change);
    const struct stele_piece_ending ending = {.end_offset = change->step.offset,
                                              .previous = task->head,
                                              .start_offset = change->next.start_offset,
                                              .aborted = change->aborted,
                                              .aborted_count = change->aborted_count,
                                              .now_ms =
                                                  stele_node_clock(task->shard->node, task->shard->env).timestamp_ms};
    enum stele_err err = stele_piece_writer_finish(change->writer, &ending, &change->footer, out_ref);
    if (err == STELE_OK)
        err = stele_piece_footer_read(mem_of(change), STELE_MEM_REPLICATION, &task->owner, out_ref,
                                      change->footer->bytes, change->footer->count, &footer);
    if (err != STELE_OK)
        return err;
    stele_mem_free(mem_of(change), task->head);
    task->head = footer;
    return STELE_OK;
}

static void send_piece(struct stele_chain_change *change)
{
    struct stele_bucket_task *task = &change->task;
    struct stele_piece_ref ref;
    STELE_ASSERT(!change->has_put); /* an upload is one piece */
    const enum stele_err err = make_footer(change, &ref);
    if (err != STELE_OK) {
        fail(change, err);
        return;
    }
    for (int i = 0; i < change->range_count; i++) {
        const struct stele_slice *range = &change->ranges[i];
        change->parts[i] = (struct stele_bucket_part){
            .file = stele_cached_file_send(range->file)->file, .pos = range->pos, .count = range->bytes};
    }
    change->parts[change->range_count] =
        (struct stele_bucket_part){.bytes = change->footer->bytes, .count = change->footer->count};
    task->call = (struct stele_bucket_call){
        .op = STELE_BUCKET_PUT,
        .put = {.parts = change->parts,
                .part_count = change->range_count + 1,
                .has_crc = STELE_GUARD(1202),
                .crc = stele_crc32c(change->crc, change->footer->bytes, change->footer->count)}};
    stele_piece_key(&task->owner, &ref, task->call.key);
    change->has_put = true;
    stele_bucket_task_call(task, sent);
}

/* Reading a piece. */

static enum stele_err take(void *arg, const uint8_t *bytes, size_t count)
{
    struct stele_chain_change *change = arg;
    change->crc = stele_crc32c(change->crc, bytes, count);
    return stele_piece_writer_add(change->writer, bytes, count);
}

static enum stele_err keep_step(struct stele_chain_change *change)
{
    struct stele_log_export *step = &change->step;
    struct stele_slice *last = change->range_count > 0 ? &change->ranges[change->range_count - 1] : NULL;
    if (step->aborted.count > 0) {
        const size_t count = change->aborted_count + step->aborted.count;
        struct stele_aborted_txn *all =
            stele_mem_resize(mem_of(change), STELE_MEM_REPLICATION, change->aborted, count * sizeof(*all));
        if (all == NULL)
            return STELE_NO_MEMORY;
        memcpy(all + change->aborted_count, step->aborted.txns, step->aborted.count * sizeof(*all));
        change->aborted = all;
        change->aborted_count = count;
    }
    change->bytes += (int64_t)step->slice.bytes;
    if (last != NULL && last->file == step->slice.file && last->pos + (int64_t)last->bytes == step->slice.pos) {
        last->bytes += step->slice.bytes;
    } else {
        STELE_ASSERT(change->range_count < STELE_PIECE_RANGES_MAX);
        change->ranges[change->range_count++] = step->slice;
        step->slice.file = NULL;
    }
    return STELE_OK;
}

static void read_on(struct stele_chain_change *change);

static void read_work(struct stele_job *job)
{
    stele_log_export_work(&STELE_CONTAINER_OF(job, struct stele_chain_change, job)->step);
}

static void read_done(struct stele_job *job)
{
    struct stele_chain_change *change = STELE_CONTAINER_OF(job, struct stele_chain_change, job);
    enum stele_err err = stele_uploaded_export_end(change->reading, &change->step);
    if (err == STELE_OK)
        err = keep_step(change);
    stele_log_export_release(mem_of(change), &change->step);
    if (err == STELE_OK)
        read_on(change);
    else
        fail(change, err);
}

static void read_on(struct stele_chain_change *change)
{
    struct stele_env *env = change->task.shard->env;
    struct stele_log_export *step = &change->step;
    struct stele_uploaded_log log;
    struct stele_partition *partition = find(change, &log);
    if (partition == NULL)
        return;
    change->reading = partition;
    if (step->offset >= step->bound || change->bytes >= log.config->upload_bytes ||
        change->range_count == STELE_PIECE_RANGES_MAX || change->aborted_count >= ABORTED_MAX) {
        send_piece(change);
        return;
    }
    step->max_bytes = (size_t)stele_min_i64(log.config->upload_bytes - change->bytes, STEP_BYTES);
    const enum stele_err err = stele_upload_may_go_on(&log, &change->next, step->offset)
                                   ? stele_uploaded_export_begin(change->reading, step)
                                   : STELE_OPERATION_NOT_ATTEMPTED;
    if (err == STELE_OK) {
        change->job = (struct stele_job){.work = read_work, .done = read_done};
        env->ops->job(env, &change->job);
    } else if (err == STELE_END || change->bytes > 0) { /* the next piece meets the obstacle again */
        stele_log_export_release(env->mem, step);
        send_piece(change);
    } else {
        fail(change, err);
    }
}

static void begin_piece(struct stele_bucket_task *task)
{
    struct stele_chain_change *change = change_of(task);
    struct stele_uploaded_log log;
    const enum stele_writer_state state = task->shard->node->writer_state;
    if ((state == STELE_WRITER_UNCLAIMED || state == STELE_WRITER_STOPPED) && STELE_GUARD(1647)) {
        stele_bucket_task_refuse(task, state); /* after a call, so that a failure of the bucket shows its own cause */
        return;
    }
    if (find(change, &log) == NULL)
        return;
    STELE_ASSERT((task->head != NULL) == stele_tier_has_pieces(&change->next));
    STELE_ASSERT(task->head == NULL || task->head->ref.end_offset == change->next.end_offset); /* no gap in a chain */
    const struct stele_piece_plan plan = {.cluster_id = task->cluster_id,
                                          .owner = task->owner,
                                          .leader_epoch = change->leader_epoch,
                                          .nonce = stele_upload_nonce(change->base_version, (*change->serial)++),
                                          .base_offset = change->next.end_offset};
    change->step =
        (struct stele_log_export){.offset = plan.base_offset, .bound = change->plan.bound, .take = take, .arg = change};
    if (change->next.is_tiered && !change->plan.is_new_chain && log.start_offset > plan.base_offset) {
        /* The record went back with a recovered quorum, or an earlier leader missed a deletion. */
        stele_trace(task->shard->env, STELE_TRACE_TIER_GAP, log.name, NULL, plan.base_offset, log.start_offset, 0);
        change->step.offset = log.start_offset;
    }
    change->writer = stele_piece_writer_new(mem_of(change), STELE_MEM_REPLICATION, &plan);
    if (change->writer != NULL &&
        (task->head == NULL || stele_piece_writer_follow(change->writer, task->head) == STELE_OK))
        read_on(change);
    else
        fail(change, STELE_NO_MEMORY);
}

static void begin_upload(struct stele_chain_change *change)
{
    if (stele_tier_has_pieces(&change->next))
        stele_bucket_task_load_head(&change->task, begin_piece);
    else if (STELE_GUARD(1284))
        stele_bucket_task_check(&change->task, begin_piece);
    else
        begin_piece(&change->task);
}

/* A disk that refuses the flush must not keep the other partitions from their turns. */
static void await_sync(struct stele_timer *timer)
{
    struct stele_chain_change *change = STELE_CONTAINER_OF(timer, struct stele_chain_change, sync_timer);
    struct stele_shard *shard = change->task.shard;
    struct stele_uploaded_log log;
    struct stele_partition *partition = find(change, &log);
    if (partition == NULL)
        return;
    if (log.is_busy) {
        fail(change, STELE_OPERATION_NOT_ATTEMPTED);
        return;
    }
    const enum stele_uploaded_sync sync = stele_uploaded_sync(partition, change->plan.bound);
    change->flush_count += sync == STELE_UPLOADED_SYNC_STARTED;
    if (sync == STELE_UPLOADED_SYNCED) {
        begin_upload(change);
    } else if (change->flush_count <= FLUSHES_MAX) {
        stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + SYNC_POLL_MS);
    } else {
        (void)stele_bucket_fail(&change->task.call, STELE_BUCKET_LOCAL,
                                "cannot sync the local log before its upload; free disk space, memory or descriptors");
        stele_bucket_task_end(&change->task);
    }
}

struct stele_chain_change *stele_chain_change_new(struct stele_shard *shard, const struct stele_partition_key *key,
                                                  const struct stele_uploaded_log *log,
                                                  const struct stele_upload_plan *plan, uint32_t *serial)
{
    STELE_ASSERT(!plan->commits && (plan->seek != STELE_SEEK_NONE ? stele_tier_has_pieces(log->tier) : plan->uploads));
    struct stele_bucket_task *task = stele_bucket_task_new(shard, key, sizeof(struct stele_chain_change));
    if (task == NULL)
        return NULL;
    struct stele_chain_change *change = change_of(task);
    change->key = *key;
    change->plan = *plan;
    change->base_version = log->tier->version;
    change->leader_epoch = log->leader_epoch;
    change->generation = log->generation;
    change->serial = serial;
    stele_timer_init(&change->sync_timer, await_sync);
    change->next = plan->seek != STELE_SEEK_NONE ? *log->tier : stele_upload_begun(log, plan);
    STELE_ASSERT(plan->seek != STELE_SEEK_NONE ||
                 (change->next.end_offset == plan->from && plan->bound <= log->stable_offset));
    task->release = drop_piece;
    task->head_ref = stele_tier_piece_ref(&change->next.head);
    if (plan->seek != STELE_SEEK_HEAD)
        task->head_ref.end_offset = change->next.end_offset;
    return change;
}

void stele_chain_change_start(struct stele_chain_change *change)
{
    if (change->plan.seek != STELE_SEEK_NONE)
        seek(&change->task);
    else if (!change->next.is_tiered && STELE_GUARD(GUARD_SYNC_BEFORE_BACKUP))
        await_sync(&change->sync_timer);
    else
        begin_upload(change);
}
