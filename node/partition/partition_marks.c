/* A replica's compaction state as replication sees and changes it (replication/compaction.h). */
#include "node/partition/partition_struct.h"
#include "node/partition/replica_fetcher.h"
#include "storage/log/log_compaction.h"

void stele_replica__view_compaction(const struct stele_partition *partition, struct stele_log_view *view)
{
    const struct stele_compaction *state = stele_log_compaction(partition->log);
    view->marks =
        (struct stele_compaction_marks){.gaps_below = state->gaps_below, .tombstone_horizon = state->tombstone_horizon};
    view->cleaned_offset = stele_max_i64(state->cleaned_offset, state->tombstone_horizon);
}

int64_t stele_replica__all_cleaned_offset(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    if (replica->role == STELE_REPLICA_LEADER)
        return replica->leader.all_cleaned_offset;
    return replica->role == STELE_REPLICA_FOLLOWER ? replica->follower.all_cleaned_offset : 0;
}

void stele_replica__cleaned(struct stele_partition *partition)
{
    if (partition->replica.cut != STELE_CUT_NONE)
        stele_replica__released(partition);
    else if (partition->replica.role == STELE_REPLICA_LEADER)
        stele_replica__synced(partition);
    else
        stele_replica_fetcher_touch(partition);
}

static void store_work(struct stele_job *job)
{
    stele_log_compaction_run(STELE_CONTAINER_OF(job, struct stele_replica, marks_job)->marks_update);
}

static enum stele_err end_update(struct stele_partition *partition)
{
    const enum stele_err err = stele_log_compaction_end(partition->log, partition->replica.marks_update);
    partition->replica.marks_update = NULL;
    return err;
}

static void store_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, replica.marks_job);
    const enum stele_err err = end_update(partition);
    partition->shard->is_changed = true;
    if (partition->state == STELE_PARTITION_OPEN && stele_log_is_failed(partition->log))
        stele_partition_fail(partition);
    stele_replica__cut_ended(partition, err);
    stele_partition__job_done(partition);
}

void stele_replica__store_marks(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_env *env = partition->shard->env;
    struct stele_compaction state = *stele_log_compaction(partition->log);
    state.gaps_below = replica->marks_to_store.gaps_below;
    state.tombstone_horizon = replica->marks_to_store.tombstone_horizon;
    const enum stele_err err =
        partition->is_held ? STELE_EXISTS : stele_log_compaction_begin(partition->log, &state, &replica->marks_update);
    if (err != STELE_OK) {
        stele_replica__cut_ended(partition, err);
        return;
    }
    partition->job_count++;
    replica->marks_job = (struct stele_job){.work = store_work, .done = store_done};
    env->ops->job(env, &replica->marks_job);
}

void stele_replica__drop_marks(struct stele_partition *partition)
{
    if (partition->replica.marks_update != NULL)
        (void)end_update(partition);
}
