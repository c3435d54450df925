#include "node/partition/refetch.h"

#include "node/partition/partition_struct.h"
#include "node/partition/replica_fetcher.h"
#include "replication/guard.h"

enum { RETRY_MS = 500 };

static void release_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, refetch.job);
    struct stele_refetch *refetch = &partition->refetch;
    refetch->err = stele_set_aside_release(job->env, partition->path, refetch->release_offset, &refetch->left);
}

static void end_release(struct stele_partition *partition, enum stele_err err)
{
    struct stele_shard *shard = partition->shard;
    partition->refetch.release_offset = -1;
    if (err == STELE_OK)
        stele_refetch_look(partition);
    else if (partition->state == STELE_PARTITION_OPEN)
        stele_shard_arm(shard, &partition->refetch.timer, stele_env_mono_ms(shard->env) + RETRY_MS);
}

static void release_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, refetch.job);
    struct stele_refetch *refetch = &partition->refetch;
    struct stele_env *env = partition->shard->env;
    const int64_t end_offset = stele_log_aside(partition->log)->end_offset;
    if (refetch->err == STELE_OK)
        stele_set_aside_released(partition->log, &refetch->left);
    else
        stele_trace(env, STELE_TRACE_LOG_UNLINK_FAILED, partition->name, stele_err_text(refetch->err), 0, 0, 0);
    if (!stele_partition__is_refetching(partition)) {
        STELE_METRIC_ADD(env->metrics, repaired_ranges, 1);
        stele_trace(env, STELE_TRACE_REPLICA_REPAIRED, partition->name, NULL, refetch->first_offset, end_offset - 1,
                    partition->replica.leader_id);
        stele_replica_fetcher_touch(partition);
    }
    end_release(partition, refetch->err);
    stele_partition__job_done(partition);
}

static void release(struct stele_partition *partition)
{
    struct stele_env *env = partition->shard->env;
    partition->job_count++;
    partition->refetch.job = (struct stele_job){.work = release_work, .done = release_done};
    env->ops->job(env, &partition->refetch.job);
}

static bool may_release(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_OPEN && partition->replica.role == STELE_REPLICA_FOLLOWER &&
           partition->replica.follower.has_agreed && !partition->shard->is_stopping;
}

static void checkpointed(struct stele_partition *partition, enum stele_err err)
{
    if (err == STELE_OK && may_release(partition))
        release(partition);
    else
        end_release(partition, err);
}

void stele_refetch_look(struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    struct stele_refetch *refetch = &partition->refetch;
    if (!stele_partition__is_refetching(partition) || !may_release(partition) || refetch->release_offset >= 0 ||
        stele_timer_is_armed(&refetch->timer))
        return;
    const struct stele_log_aside *aside = stele_log_aside(partition->log);
    const struct stele_log_view log = stele_replica__view(partition);
    const int64_t synced = STELE_GUARD(143) ? stele_max_i64(log.synced_offset, log.start_offset) : INT64_MAX;
    const int64_t last = stele_min_i64(aside->end_offset, replica->leader_end_offset);
    const bool has_caught_up = log.end_offset >= stele_max_i64(last, replica->leader_high_watermark);
    const int64_t needed = has_caught_up ? last : aside->release_offset;
    if (!has_caught_up && needed >= aside->end_offset)
        return;
    if (synced < needed) {
        if (log.end_offset >= needed && partition->flush == NULL)
            stele_partition__flush_soon(partition);
    } else if (!has_caught_up) {
        refetch->release_offset = stele_min_i64(synced, aside->end_offset - 1);
        release(partition);
    } else {
        refetch->release_offset = INT64_MAX;
        if (!stele_partition__checkpoint(partition, checkpointed))
            end_release(partition, STELE_EXISTS);
    }
}

void stele_refetch_interrupted(const struct stele_partition *partition)
{
    const int64_t end_offset = stele_log_end_offset(partition->log), had = stele_log_aside(partition->log)->end_offset;
    if (end_offset < had)
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_UNREPAIRED, partition->name,
                    "it was elected before it had refetched them; while it leads, its old segments stay in its "
                    "directory as *.aside-*: save or delete them",
                    end_offset, had - 1, 0);
}

static void timer_fired(struct stele_timer *timer)
{
    stele_refetch_look(STELE_CONTAINER_OF(timer, struct stele_partition, refetch.timer));
}

void stele_refetch_init(struct stele_partition *partition)
{
    partition->refetch.release_offset = -1;
    stele_timer_init(&partition->refetch.timer, timer_fired);
}
