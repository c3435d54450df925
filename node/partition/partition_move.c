/* Invariants and steps: partition_move.h. */
#include "node/partition/partition_move.h"

#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/partition_clean.h"
#include "node/partition/partition_struct.h"
#include "replication/guard.h"
#include "storage/recovery/set_aside.h"

#include <string.h>

enum {
    CHUNK_BYTES = 512 << 10,     /* of one job */
    UNSYNCED_BYTES_MAX = 1 << 20 /* that may be synced while the partition is held */
};
enum { GUARD_MOVE_CHECKS_RATE = 3150 };
enum { RETRY_MS = 100, FULL_MS = 1000, QUIET_MS = 2, HELD_MS_MAX = 3000, HELD_REST_MS = 5000 };

static struct stele_mover *mover_of(struct stele_job *job)
{
    return STELE_CONTAINER_OF(job, struct stele_mover, job);
}

static struct stele_shard *shard_of(const struct stele_mover *mover)
{
    return mover->partition->shard;
}

static void step(struct stele_mover *mover);

static void run(struct stele_mover *mover, void (*work)(struct stele_job *), void (*done)(struct stele_job *))
{
    struct stele_shard *shard = shard_of(mover);
    mover->job_err = STELE_OK;
    mover->config = *stele_log_config(mover->partition->log);
    mover->compaction = *stele_log_compaction(mover->partition->log);
    mover->job = (struct stele_job){.work = work, .done = done, .lane = mover};
    shard->env->ops->job(shard->env, &mover->job);
}

static void look_later(struct stele_mover *mover, int64_t after_ms)
{
    struct stele_shard *shard = shard_of(mover);
    stele_shard_arm(shard, &mover->timer, stele_env_mono_ms(shard->env) + after_ms);
}

/* Holding. */

static bool is_held(const struct stele_mover *mover)
{
    return stele_partition__is_held(mover->partition);
}

static void release(struct stele_mover *mover)
{
    if (is_held(mover))
        stele_partition__release(mover->partition);
}

/* The end. */

static void ended_home(struct stele_task *task)
{
    struct stele_mover *mover = STELE_CONTAINER_OF(task, struct stele_mover, task);
    mover->ended(mover, mover->err);
}

static void drop_memory(struct stele_mover *mover)
{
    struct stele_mem *mem = shard_of(mover)->env->mem;
    stele_log_free(mover->copy);
    stele_mem_free(mem, mover->bytes);
    stele_mem_free(mem, mover->producers);
    stele_mem_free(mem, mover->points.layout);
    mover->points.layout = NULL;
    mover->copy = NULL;
    mover->bytes = mover->producers = NULL;
    mover->capacity = 0;
}

static void end(struct stele_mover *mover, enum stele_err err)
{
    struct stele_partition *partition = mover->partition;
    struct stele_shard *shard = partition->shard;
    mover->err = err;
    stele_timer_cancel(shard->wheel, &mover->timer);
    drop_memory(mover);
    partition->mover = NULL;
    release(mover);
    mover->task.run = ended_home;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &mover->task);
    stele_partition__job_done(partition);
}

void stele_mover_drop(struct stele_mover *mover)
{
    stele_timer_cancel(shard_of(mover)->wheel, &mover->timer);
    stele_slice_release(&mover->slice);
    drop_memory(mover);
    mover->partition->mover = NULL;
}

/* Why it cannot go on; OK: it can. */
static enum stele_err why_over(const struct stele_mover *mover)
{
    const struct stele_partition *partition = mover->partition;
    if (mover->is_cancelled || partition->shard->is_stopping || partition->shard->is_closed)
        return STELE_CANCELLED;
    if (partition->state != STELE_PARTITION_OPEN || stele_partition__is_refetching(partition) ||
        stele_log_dirs_is_offline(partition->shard->node->log_dirs, mover->dir))
        return STELE_KAFKA_STORAGE_ERROR;
    return STELE_OK;
}

/* Jobs. Each is the only one that uses the copy. */

static struct stele_log_open open_of(struct stele_mover *mover, const char *path, const char *name)
{
    return (struct stele_log_open){.env = shard_of(mover)->env,
                                   .dir = path,
                                   .name = name,
                                   .owner = mover->partition->open.owner,
                                   .config = mover->config,
                                   .high_watermark = -1};
}

static enum stele_err open_empty(struct stele_mover *mover, int64_t start_offset)
{
    struct stele_log_open open = open_of(mover, mover->copy_path, mover->copy_name);
    struct stele_recovery_report report;
    struct stele_error error;
    open.is_new = open.was_clean = true;
    open.log_start_offset = start_offset;
    return stele_log_open(&open, &mover->copy, &report, &error);
}

/* A copy of an earlier life: all of it is looked at, since no checkpoint knew it. What is not whole begins anew. */
static void resume_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    struct stele_log_open open = open_of(mover, mover->copy_path, mover->copy_name);
    struct stele_recovery_report report = {.found_damage = false};
    struct stele_error error;
    mover->job_err = stele_log_open(&open, &mover->copy, &report, &error);
    if (mover->job_err == STELE_OK && report.found_damage)
        mover->job_err = STELE_CORRUPT;
}

static void empty_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    stele_log_free(mover->copy);
    mover->copy = NULL;
    mover->job_err = stele_log_dirs_empty_copy(job->env, mover->copy_path);
}

static void cut_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    mover->job_err = stele_log_truncate(mover->copy, mover->from);
}

static void sync_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    mover->job_err = stele_log_flush(mover->copy);
}

/* The log may end in a gap, and its cleaned offset can be set only once the copy reaches it. */
static enum stele_err copy_compaction(struct stele_mover *mover)
{
    const struct stele_compaction *state = &mover->compaction;
    enum stele_err err = STELE_OK;
    if (stele_log_end_offset(mover->copy) < mover->from) {
        err = stele_log_compaction_set(mover->copy, state);
        if (err == STELE_OK)
            err = stele_log_skip_to(mover->copy, mover->from);
    }
    if (err == STELE_OK && memcmp(state, stele_log_compaction(mover->copy), sizeof(*state)) != 0)
        err = stele_log_compaction_set(mover->copy, state);
    return err;
}

static enum stele_err refuse_kept(void *arg, const char *name)
{
    struct stele_aside_name parts;
    (void)arg;
    return stele_aside_name_parse(name, &parts) && parts.is_kept ? STELE_EXISTS : STELE_OK;
}

enum stele_err stele_mover_check_source(struct stele_vfs *vfs, const char *path)
{
    return vfs->ops->list(vfs, path, refuse_kept, NULL);
}

static void close_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    mover->job_err = stele_mover_check_source(job->env->vfs, mover->partition->path);
    if (mover->job_err == STELE_OK)
        mover->job_err = copy_compaction(mover);
    if (mover->job_err == STELE_OK)
        mover->job_err =
            stele_log_close_copy(mover->copy, mover->points.log_start_offset, mover->producers, mover->producers_bytes);
    if (mover->job_err == STELE_OK && (mover->points.layout = stele_log_layout(mover->copy, INT64_MAX)) == NULL)
        mover->job_err = STELE_NO_MEMORY;
}

static void open_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    struct stele_log_open open = open_of(mover, mover->path, mover->partition->name);
    struct stele_recovery_report report;
    struct stele_error error;
    open.was_clean = true;
    open.recovery_point = mover->points.recovery_point;
    open.log_start_offset = mover->points.log_start_offset;
    open.high_watermark = mover->points.high_watermark;
    open.layout = mover->points.layout;
    mover->job_err = stele_log_open(&open, &mover->copy, &report, &error);
}

/* The batches of the range that end at or after `from`: the log may start inside the first one. `bad_offset` is where
 * the first one begins that does not check. */
static enum stele_err check_batches(struct stele_mover *mover, size_t *out_first, size_t *out_end,
                                    int64_t *out_first_offset)
{
    size_t at = 0;
    bool has_first = false;
    mover->bad_offset = mover->from;
    while (at < mover->slice.bytes) {
        struct stele_batch_header header;
        size_t left = mover->slice.bytes - at;
        int64_t bytes = left < STELE_BATCH_HEADER_BYTES ? 0 : stele_batch_size(mover->bytes + at);
        if (bytes < STELE_BATCH_HEADER_BYTES || (uint64_t)bytes > left)
            break;
        if (stele_batch_check(mover->bytes + at, (size_t)bytes, &header) != STELE_OK ||
            !stele_copy_check_add(&mover->check, mover->slice.pos + (int64_t)at, &header))
            return STELE_CORRUPT_MESSAGE;
        if (!has_first && stele_batch_last_offset(&header) >= mover->from) {
            has_first = true;
            *out_first = at;
            *out_first_offset = header.base_offset;
        }
        mover->bad_offset = stele_max_i64(mover->bad_offset, stele_batch_last_offset(&header) + 1);
        at += (size_t)bytes;
    }
    *out_end = at;
    return has_first ? STELE_OK : STELE_CORRUPT_MESSAGE;
}

static enum stele_err append_all(struct stele_mover *mover, uint8_t *bytes, size_t count)
{
    enum stele_err err = STELE_OK;
    for (size_t at = 0; at < count && err == STELE_OK;) {
        struct stele_appended appended;
        struct stele_append in = {.bytes = bytes + at,
                                  .count = count - at,
                                  .origin = STELE_ORIGIN_REPLICATION,
                                  .leader_epoch = INT32_MAX,
                                  .is_checked = true};
        err = stele_log_append(mover->copy, &in, &appended);
        for (int i = 0; err == STELE_OK && i < appended.batches; i++) {
            size_t taken = (size_t)stele_batch_size(bytes + at);
            at += taken;
            mover->appended_bytes += taken;
        }
    }
    return err;
}

static void start_write_back(struct stele_mover *mover)
{
    struct stele_slice slice = {.file = NULL};
    struct stele_file *file = NULL;
    if (!stele_log_take_write_back(mover->copy, &slice, &file))
        return;
    file->vfs->ops->sync_range(file, slice.pos, (int64_t)slice.bytes);
    stele_slice_release(&slice);
}

static enum stele_err make_room(struct stele_mover *mover, struct stele_mem *mem)
{
    if (mover->capacity >= mover->slice.bytes)
        return STELE_OK;
    stele_mem_free(mem, mover->bytes);
    mover->bytes = stele_mem_raw(mem, STELE_MEM_LOG, mover->slice.bytes);
    mover->capacity = mover->bytes == NULL ? 0 : mover->slice.bytes;
    return mover->bytes == NULL ? STELE_NO_MEMORY : STELE_OK;
}

static void copy_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    size_t first = 0, count = 0;
    int64_t first_offset = -1;
    mover->appended_bytes = 0;
    mover->is_of_copy = false;
    enum stele_err err = make_room(mover, shard_of(mover)->env->mem);
    if (err == STELE_OK)
        err = stele_file_read(mover->file, mover->bytes, mover->slice.bytes, mover->slice.pos);
    if (err == STELE_OK)
        err = check_batches(mover, &first, &count, &first_offset);
    if (err == STELE_OK) {
        mover->is_of_copy = true;
        if (mover->copy == NULL)
            err = open_empty(mover, stele_min_i64(first_offset, mover->from));
        if (err == STELE_OK && mover->compaction.gaps_below > stele_log_compaction(mover->copy)->gaps_below)
            err = stele_log_compaction_set(mover->copy, &mover->compaction);
        if (err == STELE_OK)
            err = append_all(mover, mover->bytes + first, count - first);
        if (err == STELE_OK)
            start_write_back(mover);
    }
    mover->job_err = err;
}

/* What came of them, on the loop. */

/* Memory comes back; anything else ends the move. */
static bool is_settled(struct stele_mover *mover, const char *what)
{
    struct stele_partition *partition = mover->partition;
    if (mover->job_err == STELE_OK)
        return true;
    if (mover->job_err == STELE_NO_MEMORY && (mover->copy == NULL || !stele_log_is_failed(mover->copy)) &&
        why_over(mover) == STELE_OK) {
        look_later(mover, RETRY_MS);
        return false;
    }
    stele_trace(partition->shard->env, STELE_TRACE_MOVE_FAILED, partition->name, what, mover->job_err, mover->copy_end,
                0);
    end(mover, mover->job_err == STELE_NO_SPACE ? STELE_NO_SPACE : STELE_KAFKA_STORAGE_ERROR);
    return false;
}

static void begin_anew(struct stele_mover *mover);

static void emptied(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    if (!is_settled(mover, "the future replica could not be emptied"))
        return;
    mover->is_begun = true;
    mover->cut_offset = INT64_MAX;
    mover->copy_end = mover->synced_end = -1;
    mover->unsynced_bytes = mover->copied_bytes = 0;
    step(mover);
}

static void begin_anew(struct stele_mover *mover)
{
    run(mover, empty_work, emptied);
}

static void resumed(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    const struct stele_log *log = mover->partition->log;
    if (mover->job_err == STELE_CORRUPT) {
        begin_anew(mover);
        return;
    }
    if (!is_settled(mover, "the future replica could not be opened"))
        return;
    if (why_over(mover) != STELE_OK) {
        step(mover);
        return;
    }
    int64_t common = stele_log_common_end(log, mover->copy);
    mover->copy_end = stele_log_end_offset(mover->copy);
    mover->copied_bytes = stele_log_bytes(mover->copy);
    /* The log may have been cleaned or rebuilt since: the copy could hold a value whose tombstone is gone. */
    bool is_stale = STELE_GUARD(50) &&
                    (stele_log_compaction(log)->gaps_below > 0 || stele_log_compaction(mover->copy)->gaps_below > 0);
    if (is_stale || common < stele_log_start_offset(log) ||
        stele_log_start_offset(mover->copy) > stele_log_start_offset(log)) {
        begin_anew(mover);
        return;
    }
    mover->is_begun = true;
    if (common < mover->copy_end)
        stele_mover_cut(mover, common, false);
    mover->synced_end = stele_min_i64(common, mover->copy_end);
    step(mover);
}

static void cut(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    if (!is_settled(mover, "the future replica could not be truncated"))
        return;
    if (mover->cut_offset >= mover->from) /* otherwise there was another one */
        mover->cut_offset = INT64_MAX;
    mover->copy_end = stele_log_end_offset(mover->copy);
    mover->synced_end = stele_min_i64(mover->synced_end, mover->copy_end);
    step(mover);
}

static void synced(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    if (!is_settled(mover, "the future replica could not be synced"))
        return;
    mover->synced_end = mover->copy_end;
    mover->unsynced_bytes = 0;
    step(mover);
}

static struct stele_pace pace_of(const struct stele_shard *shard)
{
    return (struct stele_pace){.bytes_per_s = shard->node->limits.move_bytes_per_s,
                               .now_us = stele_env_mono_us(shard->env)};
}

static void report_corruption(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    if (!mover->check.has_wrong_sum) {
        stele_partition_doubt(partition, mover->bad_offset);
    } else if (partition->state == STELE_PARTITION_OPEN &&
               (partition->owner.holder == STELE_HOLDER_NONE || is_held(mover))) {
        stele_copy_check_reject(&mover->check, partition->log);
        stele_partition__check_log(partition);
    }
}

static void copied(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    struct stele_partition *partition = mover->partition;
    if (!mover->is_of_copy && mover->job_err == STELE_IO && mover->generation == partition->generation)
        stele_partition__unreadable(partition, &mover->slice);
    stele_slice_release(&mover->slice);
    mover->file = NULL;
    if (mover->copy != NULL)
        mover->copy_end = stele_log_end_offset(mover->copy);
    mover->unsynced_bytes += (int64_t)mover->appended_bytes;
    mover->copied_bytes += (int64_t)mover->appended_bytes;
    stele_log_dirs_take(partition->shard->node->log_dirs, mover->dir, (int64_t)mover->appended_bytes);
    STELE_METRIC_ADD(partition->shard->env->metrics, move_bytes, (int64_t)mover->appended_bytes);
    if (!mover->is_of_copy && mover->generation != partition->generation)
        mover->job_err = STELE_OK; /* it was cut while it was read */
    if (!mover->is_of_copy && mover->job_err == STELE_CORRUPT_MESSAGE)
        report_corruption(mover);
    if (!is_settled(mover, mover->is_of_copy ? "the future replica could not be written" : "the log could not be read"))
        return;
    if (!is_held(mover))
        mover->turn = stele_limiter_charge(&partition->shard->node->move_limiter, pace_of(partition->shard),
                                           (int64_t)mover->appended_bytes);
    step(mover);
}

/* Copying. */

static bool copy_more(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    struct stele_log *log = partition->log;
    mover->from = mover->copy == NULL ? stele_log_start_offset(log) : mover->copy_end;
    struct stele_read read = {
        .offset = mover->from, .bound = stele_log_end_offset(log), .max_bytes = CHUNK_BYTES, .min_one = true};
    mover->slice = (struct stele_slice){.file = NULL};
    mover->job_err = stele_log_read(log, &read, &mover->slice);
    stele_partition__check_log(partition);
    if (mover->job_err != STELE_OK) {
        stele_slice_release(&mover->slice);
        (void)is_settled(mover, "the log has a corrupt range, or could not be read");
        return true;
    }
    if (mover->slice.bytes == 0)
        return false;
    mover->file = stele_cached_file_send(mover->slice.file)->file; /* pinned */
    mover->generation = partition->generation;
    stele_copy_check_begin(&mover->check, log, &mover->slice);
    run(mover, copy_work, copied);
    return true;
}

static void open_empty_work(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    mover->job_err = open_empty(mover, mover->from);
}

static void opened_empty(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    if (!is_settled(mover, "the future replica could not be created"))
        return;
    mover->copy_end = mover->synced_end = stele_log_end_offset(mover->copy);
    step(mover);
}

static void ready_home(struct stele_task *task)
{
    struct stele_mover *mover = STELE_CONTAINER_OF(task, struct stele_mover, task);
    mover->ready(mover);
}

static void closed(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    struct stele_shard *shard = shard_of(mover);
    if (mover->job_err == STELE_NO_MEMORY)
        mover->job_err = STELE_KAFKA_STORAGE_ERROR; /* half a close is not to be tried again */
    if (!is_settled(mover,
                    mover->job_err == STELE_EXISTS ? STELE_MOVER_KEPT_TEXT : "the future replica could not be closed"))
        return;
    if (why_over(mover) != STELE_OK) {
        step(mover);
        return;
    }
    /* As for any log (node/broker/broker_rounds.c), and no more than a cut at the high watermark would leave. */
    int64_t high_watermark = stele_log_high_watermark(mover->partition->log);
    mover->points.recovery_point = stele_log_checkpoint_point(mover->copy);
    if (mover->partition->replica.replica_count > 1)
        mover->points.recovery_point =
            stele_min_i64(mover->points.recovery_point, stele_log_point_after_cut(mover->copy, high_watermark));
    mover->points.high_watermark = mover->points.layout->high_watermark = high_watermark;
    mover->points.first_segment_base = stele_log_first_base(mover->copy);
    stele_log_free(mover->copy);
    mover->copy = NULL;
    mover->state = STELE_MOVER_SWAPPING;
    mover->task.run = ready_home;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &mover->task);
}

/* Nothing of the partition uses the log but who reads. */
static bool is_quiet(const struct stele_partition *partition)
{
    return partition->flush.running == NULL && partition->flush.write_back.file == NULL &&
           partition->retention.unlink_bases == NULL && partition->names.are_synced && !partition->names.are_syncing &&
           partition->waiters.describe_count == 0;
}

static void close_copy(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    mover->job_err =
        stele_producers_snapshot(stele_log_producers(partition->log), &mover->producers, &mover->producers_bytes);
    if (mover->job_err != STELE_OK) {
        release(mover);
        look_later(mover, RETRY_MS);
        return;
    }
    mover->points = (struct stele_log_points){.dir = mover->dir,
                                              .partition = partition->key.number,
                                              .topic_id = partition->key.topic_id,
                                              .log_start_offset = stele_log_start_offset(partition->log)};
    memcpy(mover->points.topic, partition->topic, strlen(partition->topic) + 1);
    mover->from = stele_log_end_offset(partition->log);
    run(mover, close_work, closed);
}

/* The copy has all that the log has. */
static void caught_up(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    int64_t now_ms = stele_env_mono_ms(shard_of(mover)->env);
    if (mover->copy == NULL) {
        run(mover, open_empty_work, opened_empty);
    } else if (!is_held(mover)) {
        if (mover->unsynced_bytes > UNSYNCED_BYTES_MAX) {
            run(mover, sync_work, synced);
        } else if (stele_partition__claim(partition, STELE_HOLDER_MOVER, NULL)) {
            mover->held_ms = now_ms;
            step(mover);
        } else {
            look_later(mover, RETRY_MS);
        }
    } else if (is_quiet(partition)) {
        close_copy(mover);
    } else if (now_ms - mover->held_ms > HELD_MS_MAX) { /* others wait: another time */
        release(mover);
        look_later(mover, HELD_REST_MS);
    } else {
        look_later(mover, QUIET_MS);
    }
}

static void step(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    const int64_t wait_us =
        stele_limiter_wait_us(&partition->shard->node->move_limiter, pace_of(partition->shard), mover->turn);
    enum stele_err err = why_over(mover);
    if (partition->state == STELE_PARTITION_QUARANTINED)
        stele_trace(partition->shard->env, STELE_TRACE_MOVE_FAILED, partition->name,
                    "the replica is being repaired; request the move again afterwards", err, mover->copy_end, 0);
    if (err != STELE_OK) {
        end(mover, err);
        return;
    }
    if ((partition->owner.holder != STELE_HOLDER_NONE && !is_held(mover)) || partition->replica.cut != STELE_CUT_NONE) {
        release(mover);
        look_later(mover, RETRY_MS);
    } else if (!mover->is_begun) {
        run(mover, resume_work, resumed);
    } else if (mover->copy != NULL && (mover->cut_offset < stele_log_start_offset(mover->copy) ||
                                       mover->copy_end < stele_log_start_offset(partition->log))) {
        begin_anew(mover);
    } else if (mover->copy != NULL && mover->cut_offset < mover->copy_end) {
        mover->from = mover->cut_offset;
        run(mover, cut_work, cut);
    } else if (stele_log_dirs_is_full(shard_of(mover)->node->log_dirs, mover->dir)) {
        release(mover);
        look_later(mover, FULL_MS);
    } else if (wait_us > 0) {
        look_later(mover, STELE_GUARD(GUARD_MOVE_CHECKS_RATE)
                              ? stele_min_i64((wait_us + 999) / 1000, STELE_LIMITER_CHECK_MS)
                              : wait_us / 1000);
    } else {
        mover->cut_offset = INT64_MAX;
        if (!copy_more(mover))
            caught_up(mover);
    }
}

static void timer_fired(struct stele_timer *timer)
{
    step(STELE_CONTAINER_OF(timer, struct stele_mover, timer));
}

/* From without. */

static void began_home(struct stele_task *task)
{
    struct stele_mover *mover = STELE_CONTAINER_OF(task, struct stele_mover, begin_task);
    mover->began(mover, mover->begin_err);
}

static void begin_arrived(struct stele_task *task)
{
    struct stele_mover *mover = STELE_CONTAINER_OF(task, struct stele_mover, begin_task);
    struct stele_partition *partition = mover->partition;
    struct stele_shard *shard = partition->shard;
    STELE_ASSERT(partition->mover == NULL);
    mover->begin_err = why_over(mover);
    if (mover->begin_err == STELE_OK) {
        partition->mover = mover;
        stele_partition__job_begin(partition);
        stele_partition__cancel_cleaning(partition);
        look_later(mover, 0);
        stele_partition__raise(partition, STELE_EVENT_STATE);
    }
    mover->begin_task.run = began_home;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &mover->begin_task);
}

void stele_mover_begin(struct stele_mover *mover)
{
    struct stele_shard *shard = shard_of(mover);
    mover->state = STELE_MOVER_COPYING;
    mover->is_begun = !mover->is_resumed;
    mover->cut_offset = INT64_MAX;
    mover->copy_end = mover->synced_end = -1;
    stele_timer_init(&mover->timer, timer_fired);
    mover->begin_task.run = begin_arrived;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &mover->begin_task);
}

bool stele_mover_points(struct stele_mover *mover, struct stele_log_points *out_points)
{
    *out_points = mover->points;
    out_points->layout = stele_log_layout_copy(shard_of(mover)->env->mem, mover->points.layout);
    return out_points->layout != NULL;
}

void stele_mover_cut(struct stele_mover *mover, int64_t offset, bool is_restart)
{
    mover->cut_offset = is_restart ? -1 : stele_min_i64(mover->cut_offset, offset);
}

void stele_mover_hurry(struct stele_mover *mover)
{
    if (!stele_timer_is_armed(&mover->timer)) /* a job runs, or the control shard has it */
        return;
    stele_timer_cancel(shard_of(mover)->wheel, &mover->timer);
    mover->timer.fire(&mover->timer);
}

/* The swap. */

static void open_again(struct stele_mover *mover);

/* The copy takes over. */
static void adopt(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    struct stele_log *before = partition->log;
    if (stele_log_succeed(mover->copy, before) != STELE_OK) {
        stele_log_free(mover->copy);
        mover->copy = NULL;
        look_later(mover, RETRY_MS);
        return;
    }
    stele_log_set_config(mover->copy, stele_log_config(before));
    stele_partition__take_log(partition, mover->copy);
    mover->copy = NULL;
    stele_log_free(before);
    stele_points_told(partition, &mover->points);
    partition->shard->is_changed = true;
    end(mover, STELE_OK);
}

static void opened(struct stele_job *job)
{
    struct stele_mover *mover = mover_of(job);
    struct stele_partition *partition = mover->partition;
    struct stele_shard *shard = partition->shard;
    bool is_short = mover->job_err == STELE_NO_MEMORY || mover->job_err == STELE_NO_SPACE;
    if (partition->state == STELE_PARTITION_OPEN && mover->job_err == STELE_OK) {
        adopt(mover);
        return;
    }
    if (partition->state == STELE_PARTITION_OPEN && is_short && !shard->is_stopping) {
        look_later(mover, RETRY_MS);
        return;
    }
    if (partition->state == STELE_PARTITION_OPEN) {
        stele_trace(shard->env, STELE_TRACE_LOG_FAILED, partition->name, "a future replica that could not be opened", 0,
                    0, 0);
        stele_partition_fail(partition);
    }
    end(mover, STELE_OK);
}

static void open_fired(struct stele_timer *timer)
{
    open_again(STELE_CONTAINER_OF(timer, struct stele_mover, timer));
}

static void open_again(struct stele_mover *mover)
{
    run(mover, open_work, opened);
}

/* The partition lies there from now on, also when it is offline meanwhile. */
static bool move_names(struct stele_mover *mover)
{
    struct stele_partition *partition = mover->partition;
    struct stele_mem *mem = partition->shard->env->mem;
    stele_partition__unpin_journal(partition);
    partition->dir = mover->dir;
    stele_mem_free(mem, partition->path);
    partition->path = mover->taken_path;
    mover->taken_path = NULL;
    partition->open.dir = partition->path;
    partition->open.recovery_point = mover->points.recovery_point;
    partition->open.log_start_offset = mover->points.log_start_offset;
    partition->open.high_watermark = mover->points.high_watermark;
    return partition->state == STELE_PARTITION_OPEN;
}

static void swap_arrived(struct stele_task *task)
{
    struct stele_mover *mover = STELE_CONTAINER_OF(task, struct stele_mover, task);
    if (!mover->is_moved) {
        end(mover, mover->err);
        return;
    }
    mover->state = STELE_MOVER_OPENING;
    stele_timer_init(&mover->timer, open_fired);
    if (move_names(mover))
        open_again(mover);
    else
        end(mover, STELE_OK);
}

void stele_mover_swapped(struct stele_mover *mover, bool is_moved, enum stele_err err)
{
    struct stele_shard *shard = shard_of(mover);
    mover->is_moved = is_moved;
    mover->err = err;
    mover->task.run = swap_arrived;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &mover->task);
}
