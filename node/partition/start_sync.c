#include "node/partition/start_sync.h"

#include "storage/dirs/log_dirs.h"

enum { RETRY_MS = 500 };

/* Storage syncs the base of the first segment before it deletes one. */
int64_t stele_start_sync_lag(const struct stele_start_sync *sync, const struct stele_log *log)
{
    const int64_t synced_offset = stele_max_i64(sync->synced_offset, stele_log_first_base(log));
    return stele_max_i64(stele_log_start_offset(log) - synced_offset, 0);
}

static void written_home(struct stele_task *task)
{
    struct stele_start_sync *sync = STELE_CONTAINER_OF(task, struct stele_start_sync, task);
    sync->is_pending = false;
    if (sync->err == STELE_OK)
        sync->synced_offset = sync->pending_offset;
    else
        sync->retry_ms = stele_env_mono_ms(sync->shard->env) + RETRY_MS;
    sync->done(sync);
}

/* On the control shard, like the next function. A round covers all log directories, and can fail for another one. */
static void written(struct stele_checkpoint_wait *wait, enum stele_err err)
{
    struct stele_start_sync *sync = STELE_CONTAINER_OF(wait, struct stele_start_sync, wait);
    struct stele_node_context *node = sync->shard->node;
    sync->err = err != STELE_OK && wait->has_written ? stele_log_dirs_checkpoint_err(node->log_dirs, sync->dir) : err;
    sync->task.run = written_home;
    stele_shard_send(&node->shards[STELE_SHARD_CONTROL], sync->shard, &sync->task);
}

static void request_arrived(struct stele_task *task)
{
    struct stele_start_sync *sync = STELE_CONTAINER_OF(task, struct stele_start_sync, task);
    const struct stele_cluster_hooks *hooks = &sync->shard->node->hooks;
    sync->wait.done = written;
    hooks->await_checkpoint(hooks->arg, &sync->wait);
}

bool stele_start_sync_begin(struct stele_start_sync *sync, struct stele_shard *shard, const struct stele_log *log,
                            int dir, void (*done)(struct stele_start_sync *sync))
{
    const int64_t start_offset = stele_log_start_offset(log);
    sync->synced_offset = stele_min_i64(sync->synced_offset, start_offset);
    sync->pending_offset = stele_min_i64(sync->pending_offset, start_offset);
    if (sync->is_pending || stele_start_sync_lag(sync, log) == 0 || shard->is_stopping ||
        stele_env_mono_ms(shard->env) < sync->retry_ms)
        return false;
    sync->is_pending = true;
    sync->pending_offset = start_offset;
    sync->shard = shard;
    sync->dir = dir;
    sync->done = done;
    sync->task.run = request_arrived;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &sync->task);
    return true;
}
