#include "node/partition/partition_owner.h"

#include "base/check.h"
#include "node/partition/partition_struct.h"

enum stele_err stele_partition__state_error(const struct stele_partition *partition)
{
    switch (partition->state) {
    case STELE_PARTITION_OPENING:
    case STELE_PARTITION_DRAINING:
    case STELE_PARTITION_QUARANTINED:
        return STELE_LEADER_NOT_AVAILABLE;
    case STELE_PARTITION_OPEN:
        return STELE_OK;
    case STELE_PARTITION_OFFLINE:
        return STELE_KAFKA_STORAGE_ERROR;
    case STELE_PARTITION_CLOSED:
        return STELE_NOT_LEADER_OR_FOLLOWER;
    case STELE_PARTITION_REMOVED:
        return STELE_UNKNOWN_TOPIC_ID;
    }
    return STELE_UNKNOWN_SERVER_ERROR;
}

void stele_partition__raise(struct stele_partition *partition, enum stele_partition_event event)
{
    struct stele_env *env = partition->shard->env;
    const bool is_posted = partition->owner.events != 0;
    partition->owner.events |= STELE_EVENT_DUE | (unsigned)event;
    if (!is_posted)
        env->ops->post(env, &partition->owner.settle_task);
}

/* Use. */

void stele_partition__job_begin(struct stele_partition *partition)
{
    partition->owner.job_count++;
}

void stele_partition__job_done(struct stele_partition *partition)
{
    STELE_ASSERT(partition->owner.job_count > 0);
    if (--partition->owner.job_count == 0 && partition->state != STELE_PARTITION_CLOSED &&
        (partition->state != STELE_PARTITION_OPEN || partition->shard->is_stopping))
        stele_partition__raise(partition, STELE_EVENT_DUE);
}

void stele_partition__run(struct stele_partition *partition, struct stele_job *job)
{
    stele_partition__job_begin(partition);
    partition->shard->env->ops->job(partition->shard->env, job);
}

bool stele_partition_is_idle(const struct stele_partition *partition)
{
    const struct stele_waiters *waiters = &partition->waiters;
    return partition->owner.job_count == 0 && partition->owner.events == 0 && stele_list_is_empty(&waiters->queue) &&
           stele_list_is_empty(&waiters->acks) && stele_list_is_empty(&waiters->written_acks) &&
           stele_list_is_empty(&waiters->trims);
}

static void preempt(struct stele_partition *partition)
{
    if (partition->owner.yield != NULL)
        partition->owner.yield(partition);
}

bool stele_partition__claim(struct stele_partition *partition, enum stele_log_holder holder,
                            void (*yield)(struct stele_partition *partition))
{
    if (partition->owner.holder != STELE_HOLDER_NONE) {
        preempt(partition);
        return false;
    }
    partition->owner.holder = holder;
    partition->owner.yield = yield;
    stele_partition__job_begin(partition);
    return true;
}

void stele_partition__release(struct stele_partition *partition)
{
    STELE_ASSERT(partition->owner.holder != STELE_HOLDER_NONE);
    partition->owner.holder = STELE_HOLDER_NONE;
    partition->owner.yield = NULL;
    stele_partition__raise(partition, STELE_EVENT_RELEASED);
    stele_partition__job_done(partition);
}

/* States. */

/* The partition is still there: a removed one is freed by a task that goes the same way later. */
static void failed_arrived(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, owner.failed_task);
    const struct stele_cluster_hooks *hooks = &partition->shard->node->hooks;
    if (hooks->partition_failed != NULL)
        hooks->partition_failed(hooks->arg, partition);
}

void stele_partition__set_state(struct stele_partition *partition, enum stele_partition_life state)
{
    struct stele_shard *shard = partition->shard;
    STELE_ASSERT(partition->state < STELE_PARTITION_OFFLINE || state == STELE_PARTITION_REMOVED);
    if (partition->state == STELE_PARTITION_OPEN && state < STELE_PARTITION_OFFLINE)
        stele_points_freeze(partition);
    partition->state = state;
    if (state == STELE_PARTITION_OPEN) {
        partition->points.are_frozen = false;
    } else if (state == STELE_PARTITION_OFFLINE) {
        shard->node->dirs[partition->dir].has_failed_log = true;
        partition->owner.failed_task.run = failed_arrived;
        stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &partition->owner.failed_task);
    }
    preempt(partition);
    if (state != STELE_PARTITION_CLOSED) /* its shard runs nothing any more */
        stele_partition__raise(partition, STELE_EVENT_STATE);
}

void stele_partition__files_lost(struct stele_partition *partition)
{
    const int64_t end_offset = stele_log_end_offset(partition->log);
    stele_partition__set_state(partition, STELE_PARTITION_DRAINING);
    partition->opening.has_lost_files = true;
    /* Recovery must not truncate below what a checkpoint on disk may vouch for. */
    const int64_t vouched = stele_max_i64(partition->points.told_high_watermark, partition->points.told_recovery_point);
    partition->open.written_end = !partition->names.are_synced ? partition->open.expected.high_watermark
                                  : partition->replica.state.replicas.count == 1 ? end_offset
                                                                                 : stele_min_i64(vouched, end_offset);
}

void stele_partition_fail(struct stele_partition *partition)
{
    if (partition->state >= STELE_PARTITION_OFFLINE)
        return;
    if (partition->log != NULL && !stele_partition__is_held(partition) &&
        !stele_log_dirs_is_offline(partition->shard->node->log_dirs, partition->dir) &&
        stele_log_has_lost_files(partition->log))
        stele_partition__files_lost(partition);
    else
        stele_partition__set_state(partition, STELE_PARTITION_OFFLINE);
}

void stele_partition__check_log(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN && partition->state != STELE_PARTITION_QUARANTINED)
        return;
    if (stele_log_is_failed(partition->log)) {
        stele_partition_fail(partition);
    } else if (stele_partition__has_hole(partition) != partition->owner.has_hole) {
        partition->owner.has_hole = !partition->owner.has_hole;
        preempt(partition);
        stele_partition__raise(partition, STELE_EVENT_STATE);
    }
}

static void log_failed(void *arg)
{
    struct stele_partition *partition = arg;
    if (partition->state == STELE_PARTITION_OPEN || partition->state == STELE_PARTITION_QUARANTINED)
        stele_partition__raise(partition, STELE_EVENT_FAILED);
}

void stele_partition__take_log(struct stele_partition *partition, struct stele_log *log)
{
    partition->log = log;
    if (log == NULL)
        return;
    stele_log_attach(log, partition->shard->cache);
    stele_log_on_failure(log, log_failed, partition);
    stele_log_set_following(log, partition->replica.role == STELE_REPLICA_FOLLOWER);
}

void stele_partition__unreadable(struct stele_partition *partition, const struct stele_slice *slice)
{
    if (partition->state != STELE_PARTITION_OPEN || stele_partition__is_held(partition))
        return;
    stele_log_slice_unreadable(partition->log, slice);
    stele_partition__check_log(partition);
}
