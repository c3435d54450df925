#include "node/partition/partition_checkpoint.h"

#include "base/check.h"
#include "node/partition/partition_struct.h"

static void written_home(struct stele_task *task)
{
    struct stele_checkpoint_ask *ask = STELE_CONTAINER_OF(task, struct stele_checkpoint_ask, task);
    struct stele_partition *partition = ask->partition;
    ask->partition = NULL;
    if (ask->done != NULL)
        ask->done(partition, ask->err);
    stele_partition__job_done(partition);
}

/* On the control shard, like the next function. */
static void written(struct stele_checkpoint_wait *wait, enum stele_err err)
{
    struct stele_checkpoint_ask *ask = STELE_CONTAINER_OF(wait, struct stele_checkpoint_ask, wait);
    struct stele_node_context *node = ask->partition->shard->node;
    ask->err = err;
    ask->dir_err = err != STELE_OK && wait->has_written ? stele_log_dirs_checkpoint_err(node->log_dirs, ask->dir) : err;
    ask->task.run = written_home;
    stele_shard_send(&node->shards[STELE_SHARD_CONTROL], ask->partition->shard, &ask->task);
}

static void ask_arrived(struct stele_task *task)
{
    struct stele_checkpoint_ask *ask = STELE_CONTAINER_OF(task, struct stele_checkpoint_ask, task);
    const struct stele_cluster_hooks *hooks = &ask->partition->shard->node->hooks;
    if (ask->done != NULL) {
        hooks->await_checkpoint(hooks->arg, &ask->wait);
    } else {
        hooks->checkpoint_soon(hooks->arg);
        written(&ask->wait, STELE_OK); /* the pause must not delay a removal or a stop */
    }
}

void stele_checkpoint_ask(struct stele_checkpoint_ask *ask, struct stele_partition *partition,
                          void (*done)(struct stele_partition *partition, enum stele_err err))
{
    struct stele_shard *shard = partition->shard;
    STELE_ASSERT(ask->partition == NULL);
    *ask = (struct stele_checkpoint_ask){
        .partition = partition, .done = done, .dir = partition->dir, .task.run = ask_arrived, .wait.done = written};
    stele_list_init(&ask->wait.link);
    stele_partition__job_begin(partition);
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &ask->task);
}

void stele_checkpoint_ask_drop(struct stele_checkpoint_ask *ask)
{
    if (ask->partition != NULL)
        stele_list_remove(&ask->wait.link);
}
