#include "node/partition/refetch.h"

#include "node/partition/partition_struct.h"
#include "replication/guard.h"

#include <stdio.h>

enum { RETRY_MS = 500 };
enum { NONE = -1, KEEP = -2 }; /* in place of a release offset */

static void release_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, refetch.job);
    struct stele_refetch *refetch = &partition->refetch;
    refetch->err = refetch->release_offset == KEEP
                       ? stele_set_aside_retire(job->env, partition->path, &refetch->left)
                       : stele_set_aside_release(job->env, partition->path, refetch->release_offset, &refetch->left);
}

static void end_release(struct stele_partition *partition, enum stele_err err)
{
    struct stele_shard *shard = partition->shard;
    partition->refetch.release_offset = NONE;
    if (err == STELE_OK)
        stele_refetch_look(partition);
    else if (partition->state == STELE_PARTITION_OPEN)
        stele_shard_arm(shard, &partition->refetch.timer, stele_env_mono_ms(shard->env) + RETRY_MS);
}

static void finish(struct stele_partition *partition, const struct stele_log_aside *last)
{
    struct stele_refetch *refetch = &partition->refetch;
    struct stele_env *env = partition->shard->env;
    if (refetch->release_offset == KEEP) {
        stele_trace(env, STELE_TRACE_REPLICA_UNREPAIRED, partition->name,
                    "the leader's log may lack them; this replica's old segments stay in its directory as *.kept: "
                    "save or delete them",
                    last->first_offset, last->end_offset - 1, 0);
    } else {
        char source[24] = "an earlier leader"; /* it has restarted since, and was elected */
        if (refetch->source_id != STELE_NO_NODE)
            (void)snprintf(source, sizeof(source), "node %d", (int)refetch->source_id);
        STELE_METRIC_ADD(env->metrics, repaired_ranges, 1);
        stele_trace(env, STELE_TRACE_REPLICA_REPAIRED, partition->name, source, refetch->first_offset,
                    last->end_offset - 1, refetch->source_id);
    }
    refetch->keeps = false;
    stele_partition__raise(partition, STELE_EVENT_RELEASED); /* its next fetch tells the leader */
}

static void release_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, refetch.job);
    struct stele_refetch *refetch = &partition->refetch;
    const struct stele_log_aside before = *stele_log_aside(partition->log);
    if (refetch->err == STELE_OK)
        stele_set_aside_released(partition->log, &refetch->left);
    else
        stele_trace(partition->shard->env, STELE_TRACE_LOG_UNLINK_FAILED, partition->name, stele_err_text(refetch->err),
                    0, 0, 0);
    if (!stele_partition__is_refetching(partition))
        finish(partition, &before);
    end_release(partition, refetch->err);
    stele_partition__job_done(partition);
}

static void release(struct stele_partition *partition)
{
    partition->refetch.job = (struct stele_job){.work = release_work, .done = release_done};
    stele_partition__run(partition, &partition->refetch.job);
}

static void checkpointed(struct stele_partition *partition, enum stele_err err)
{
    const enum stele_err dir_err = partition->refetch.checkpoint.dir_err;
    (void)err; /* the round may have failed for another log directory */
    if (dir_err == STELE_OK && partition->state == STELE_PARTITION_OPEN)
        release(partition);
    else
        end_release(partition, dir_err);
}

/* Where the log ends that this replica refetches, or had refetched when it was elected. */
static int64_t source_end(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    return stele_replica__leads(partition) ? replica->leader.epoch_start_offset : replica->leader_end_offset;
}

/* Of a leader, or a follower that agrees with its leader. Returns the offset to release by, KEEP, or NONE. */
static int64_t choose(struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    const struct stele_log_aside *aside = stele_log_aside(partition->log);
    const struct stele_log_view log = stele_replica__view(partition);
    const int64_t synced = STELE_GUARD(143) ? stele_max_i64(log.synced_offset, log.start_offset) : INT64_MAX;
    const int64_t last = stele_min_i64(aside->end_offset, source_end(partition));
    const bool has_caught_up =
        stele_replica__leads(partition) || log.end_offset >= stele_max_i64(last, replica->leader_high_watermark);
    const int64_t needed = has_caught_up ? last : aside->release_offset;
    if (!has_caught_up && needed >= aside->end_offset)
        return NONE;
    if (synced < needed) {
        if (log.end_offset >= needed && partition->flush.running == NULL)
            stele_partition__flush(partition);
        return NONE;
    }
    if (!has_caught_up || (last < aside->end_offset && aside->release_offset <= last))
        return stele_min_i64(synced, aside->end_offset - 1);
    /* The leader at the time of the set-aside had all committed records, and so has each that was elected cleanly. */
    const bool may_lack = stele_set_aside_committed(partition->log) == 0 && replica->state.unclean_epoch > 0;
    return last < aside->end_offset && may_lack ? KEEP : INT64_MAX;
}

void stele_refetch_look(struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    struct stele_refetch *refetch = &partition->refetch;
    if (!stele_partition__is_refetching(partition) || partition->state != STELE_PARTITION_OPEN)
        return;
    const bool agrees = stele_replica__follows(partition) && replica->follower.has_agreed;
    const bool leads = stele_replica__leads(partition);
    if (agrees)
        refetch->source_id = replica->leader_id;
    if ((leads && source_end(partition) < stele_log_aside(partition->log)->end_offset) ||
        ((leads || agrees) && source_end(partition) < stele_set_aside_committed(partition->log)))
        refetch->keeps = STELE_GUARD(145);
    if ((!agrees && !leads && !refetch->keeps) || refetch->release_offset != NONE ||
        stele_timer_is_armed(&refetch->timer) || partition->shard->is_stopping)
        return;
    refetch->release_offset = refetch->keeps ? KEEP : choose(partition);
    if (refetch->release_offset == KEEP || refetch->release_offset == INT64_MAX)
        stele_checkpoint_ask(&refetch->checkpoint, partition, checkpointed);
    else if (refetch->release_offset != NONE)
        release(partition);
}

static void timer_fired(struct stele_timer *timer)
{
    stele_refetch_look(STELE_CONTAINER_OF(timer, struct stele_partition, refetch.timer));
}

void stele_refetch_init(struct stele_partition *partition)
{
    partition->refetch.release_offset = NONE;
    partition->refetch.source_id = STELE_NO_NODE;
    stele_timer_init(&partition->refetch.timer, timer_fired);
}
