/* A batch that a consumer or a follower could not use is looked at where it lies: by a job, one at a time, and after
 * one that was sound not at once again. Who reads a log finds so what rotted since a start read it. The same job
 * reads unreadable ranges again, since a read error may pass. */
#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/partition_struct.h"
#include "storage/log/log_recheck.h"

enum { PAUSE_MS = 1000, RECHECK_PAUSE_MS = 10000 };

static void work(struct stele_job *job)
{
    stele_log_doubt_work(&STELE_CONTAINER_OF(job, struct stele_partition, doubt.job)->doubt.batch);
}

static void done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, doubt.job);
    partition->doubt.is_running = false;
    partition->doubt.next_ms = stele_env_mono_ms(partition->shard->env) + PAUSE_MS;
    const enum stele_err err = stele_log_doubt_end(partition->log, &partition->doubt.batch);
    (void)err; /* the log knows */
    stele_partition__check_log(partition);
    stele_partition__job_done(partition);
}

void stele_partition_doubt(struct stele_partition *partition, int64_t offset)
{
    struct stele_shard *shard = partition->shard;
    struct stele_env *env = shard->env;
    if (partition->state != STELE_PARTITION_OPEN || partition->doubt.is_running || shard->is_stopping ||
        stele_env_mono_ms(env) < partition->doubt.next_ms)
        return;
    STELE_METRIC_ADD(env->metrics, log_doubts, 1);
    enum stele_err err = stele_log_doubt_begin(partition->log, offset, &partition->doubt.batch);
    if (err != STELE_OK) {
        stele_partition__check_log(partition);
        return;
    }
    partition->doubt.is_running = true;
    partition->doubt.job = (struct stele_job){.work = work, .done = done};
    stele_partition__run(partition, &partition->doubt.job);
}

static void recheck_work(struct stele_job *job)
{
    stele_log_recheck_work(&STELE_CONTAINER_OF(job, struct stele_partition, doubt.job)->doubt.batch);
}

static bool may_recheck(const struct stele_partition *partition)
{
    return (partition->state == STELE_PARTITION_OPEN || partition->state == STELE_PARTITION_QUARANTINED) &&
           stele_partition__has_hole(partition) && partition->owner.holder == STELE_HOLDER_NONE &&
           !partition->shard->is_stopping;
}

static void recheck_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, doubt.job);
    partition->doubt.is_running = false;
    if (!may_recheck(partition))
        stele_slice_release(&partition->doubt.batch.slice);
    else if (stele_log_recheck_end(partition->log, &partition->doubt.batch) == STELE_OK)
        partition->shard->is_changed = true;
    stele_partition__check_log(partition);
    stele_partition__job_done(partition);
}

void stele_partition_recheck(struct stele_partition *partition)
{
    struct stele_doubt *doubt = &partition->doubt;
    const int64_t now_ms = stele_env_mono_ms(partition->shard->env);
    if (doubt->is_running || now_ms < doubt->recheck_ms || !may_recheck(partition))
        return;
    if (stele_log_recheck_begin(partition->log, doubt->recheck_offset, &doubt->batch) != STELE_OK) {
        doubt->recheck_ms = now_ms + RECHECK_PAUSE_MS;
        doubt->recheck_offset = 0;
        stele_partition__check_log(partition);
        return;
    }
    doubt->recheck_offset = doubt->batch.offset + 1;
    doubt->is_running = true;
    doubt->job = (struct stele_job){.work = recheck_work, .done = recheck_done};
    stele_partition__run(partition, &doubt->job);
}
