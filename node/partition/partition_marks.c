/* Stores the compaction marks that a replica needs before it follows or leads (replication/compaction.h). */
#include "node/partition/partition_struct.h"
#include "storage/log/log_compaction.h"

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
    stele_partition__check_log(partition);
    stele_partition__release(partition);
    partition->replica.marks_stored(partition, err);
}

void stele_replica__store_marks(struct stele_partition *partition,
                                void (*done)(struct stele_partition *partition, enum stele_err err))
{
    struct stele_replica *replica = &partition->replica;
    struct stele_env *env = partition->shard->env;
    struct stele_compaction state = *stele_log_compaction(partition->log);
    state.gaps_below = replica->marks_to_store.gaps_below;
    state.tombstone_horizon = replica->marks_to_store.tombstone_horizon;
    if (!stele_partition__claim(partition, STELE_HOLDER_CUT, NULL)) {
        done(partition, STELE_EXISTS);
        return;
    }
    const enum stele_err err = stele_log_compaction_begin(partition->log, &state, &replica->marks_update);
    if (err != STELE_OK) {
        stele_partition__check_log(partition);
        stele_partition__release(partition);
        done(partition, err);
        return;
    }
    replica->marks_stored = done;
    replica->marks_job = (struct stele_job){.work = store_work, .done = store_done};
    env->ops->job(env, &replica->marks_job);
}

void stele_replica__drop_marks(struct stele_partition *partition)
{
    if (partition->replica.marks_update != NULL)
        (void)end_update(partition);
}
