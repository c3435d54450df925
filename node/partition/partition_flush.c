/* What a partition does beside its requests: flushes and write-back. */
#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/clean_queue.h"
#include "node/partition/partition_repair.h"
#include "node/partition/partition_struct.h"

enum { RETRY_MS = 100 };

static void flush_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, flush_job);
    partition->flush_err = stele_log_flush_run(partition->flush);
}

static void flush_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, flush_job);
    struct stele_log_flush *flush = partition->flush;
    partition->flush = NULL;
    bool again = partition->wants_flush || stele_log_flush_is_partial(flush);
    stele_log_flush_end(partition->log, flush, partition->flush_err);
    partition->shard->is_changed = true;
    partition->wants_flush = false;
    if (stele_log_is_failed(partition->log)) {
        stele_partition_fail(partition);
        stele_partition__truncate_go_on(partition);
    } else if (partition->flush_err != STELE_OK) { /* for want of room or memory */
        stele_partition__truncate_go_on(partition);
        stele_partition__try_later(partition, &partition->flush_timer, partition->flush_err);
    } else {
        stele_partition__truncate_go_on(partition);
        if (partition->wants_retention)
            stele_partition_retain(partition);
        if (again)
            stele_partition__flush(partition);
        stele_partition__advance(partition);
        stele_partition__arm_flush(partition);
        stele_clean_queue_flushed(partition);
    }
    stele_partition__job_done(partition);
}

void stele_partition__try_later(struct stele_partition *partition, struct stele_timer *timer, enum stele_err err)
{
    struct stele_shard *shard = partition->shard;
    if (shard->is_stopping)
        stele_partition__refuse_acks(partition, err);
    else
        stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + RETRY_MS);
}

void stele_partition_hurry(struct stele_partition *partition)
{
    stele_partition__cancel_cleaning(partition);
    if (partition->mover != NULL)
        stele_mover_hurry(partition->mover);
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    /* Whether the others will have it in time, nobody can say; who asked tries again where the lead goes. */
    if (partition->replica.replica_count > 1)
        stele_partition__refuse_acks(partition, STELE_NOT_LEADER_OR_FOLLOWER);
    if (stele_list_is_empty(&partition->acks) && stele_list_is_empty(&partition->written_acks))
        return;
    stele_partition__name(partition);
    stele_partition__flush(partition);
}

void stele_partition__flush(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    if (partition->flush != NULL || partition->is_held) {
        partition->wants_flush = true;
        return;
    }
    if (stele_log_recovery_point(partition->log) >= stele_log_end_offset(partition->log))
        return;
    enum stele_err err = stele_log_flush_begin(partition->log, &partition->flush);
    if (err == STELE_OK) {
        partition->flush_job = (struct stele_job){.work = flush_work, .done = flush_done, .lane = partition};
        partition->job_count++;
        partition->shard->env->ops->job(partition->shard->env, &partition->flush_job);
    } else if (stele_log_is_failed(partition->log)) {
        stele_partition_fail(partition);
    } else { /* no memory, or a full disk under the indexes */
        stele_partition__try_later(partition, &partition->flush_timer, err);
    }
}

static void flush_soon_arrived(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, flush_task);
    partition->is_flush_soon = false;
    stele_partition__flush(partition);
    stele_partition__job_done(partition);
}

void stele_partition__flush_soon(struct stele_partition *partition)
{
    struct stele_env *env = partition->shard->env;
    if (partition->is_flush_soon)
        return;
    if (partition->flush != NULL) {
        stele_partition__flush(partition);
        return;
    }
    partition->is_flush_soon = true;
    partition->job_count++; /* it must be there when the message comes */
    partition->flush_task.run = flush_soon_arrived;
    env->ops->post(env, &partition->flush_task);
}

bool stele_partition__await_flush(struct stele_partition *partition, int64_t end_offset)
{
    if (end_offset - stele_replica__view(partition).synced_offset < stele_log_config(partition->log)->flush_messages)
        return false;
    stele_partition__name(partition);
    if (partition->flush == NULL)
        stele_partition__flush_soon(partition);
    return true;
}

static void flush_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, flush_timer);
    stele_partition__flush(partition);
    stele_partition__arm_flush(partition);
}

void stele_partition__arm_flush(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN || stele_timer_is_armed(&partition->flush_timer))
        return;
    int64_t due_ms = stele_log_flush_due(partition->log);
    if (due_ms != INT64_MAX)
        stele_shard_arm(partition->shard, &partition->flush_timer, due_ms);
}

void stele_partition__job_done(struct stele_partition *partition)
{
    STELE_ASSERT(partition->job_count > 0);
    struct stele_shard *shard = partition->shard;
    partition->job_count--;
    stele_repair_job_ended(partition);
    stele_partition__fall_back_ended(partition);
    stele_partition__check_removed(partition);
    if (shard->is_stopping)
        stele_shard_check_stopped(shard);
}

/* Write-back. */

static void write_back_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, write_back_job);
    struct stele_file *file = partition->write_back_file;
    file->vfs->ops->sync_range(file, partition->write_back.pos, (int64_t)partition->write_back.bytes);
}

static void write_back_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, write_back_job);
    stele_slice_release(&partition->write_back);
    stele_partition__job_done(partition);
}

void stele_partition__write_back(struct stele_partition *partition)
{
    if (partition->write_back.file != NULL || partition->is_held ||
        !stele_log_take_write_back(partition->log, &partition->write_back, &partition->write_back_file))
        return; /* what comes while one runs is of the next */
    if (!stele_cached_file_may_hold(partition->write_back.file, STELE_HOLD_INTERNAL)) {
        stele_slice_release(&partition->write_back); /* only a hint: the kernel writes the range back later */
        return;
    }
    partition->write_back_job = (struct stele_job){.work = write_back_work, .done = write_back_done};
    partition->job_count++;
    partition->shard->env->ops->job(partition->shard->env, &partition->write_back_job);
}

void stele_partition__init_timers(struct stele_partition *partition)
{
    stele_timer_init(&partition->flush_timer, flush_fired);
    stele_partition__init_retention(partition);
}
