/* AlterPartition from another node: the call goes to the active controller on the control shard and comes back. */
#include "node/api/services.h"

struct alter_call {
    struct stele_task task;
    struct stele_server_call *call; /* its arena is ours until the task goes home */
    struct stele_partition_alter alter;
};

static void home(struct stele_task *task)
{
    stele_server_call_done(STELE_CONTAINER_OF(task, struct alter_call, task)->call);
}

static void answered(struct stele_partition_alter *alter)
{
    struct alter_call *asked = STELE_CONTAINER_OF(alter, struct alter_call, alter);
    struct stele_shard *shard = asked->call->shard;
    asked->call->response.body.alter_partition = alter->response;
    asked->task.run = home;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &asked->task);
}

static void arrived(struct stele_task *task)
{
    struct alter_call *asked = STELE_CONTAINER_OF(task, struct alter_call, task);
    stele_partition_alter_take(stele_services_of(asked->call->session)->active, &asked->alter);
}

/* Only when the node ends in the middle is it still under way. */
static void release(struct stele_server_call *call)
{
    struct alter_call *asked = call->state;
    stele_partition_alter_drop(&asked->alter);
}

void stele_handle_alter_partition(struct stele_server_call *call)
{
    struct alter_call *asked = stele_arena_alloc(&call->arena, sizeof(*asked));
    if (asked == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    asked->call = call;
    asked->alter.request = &call->request.body.alter_partition;
    asked->alter.arena = &call->arena;
    asked->alter.done = answered;
    call->state = asked;
    call->release = release;
    asked->task.run = arrived;
    stele_shard_send(call->shard, &call->shard->node->shards[STELE_SHARD_CONTROL], &asked->task);
}
