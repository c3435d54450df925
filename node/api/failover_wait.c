#include "node/api/failover_wait.h"

#include "node/core/context.h"
#include "node/metadata/metadata_view.h"

enum { POLL_MS = 10 };

struct wait {
    struct stele_timer timer;
    struct stele_server_call *call;
    void (*handle)(struct stele_server_call *call);
    int64_t end_ms; /* later losses do not extend the wait */
};

static bool is_failover_expected(struct stele_shard *shard, int64_t now_ms)
{
    for (int i = STELE_SHARD_DATA; i < shard->node->shard_count; i++) {
        const struct stele_replica_fetchers *fetchers = &shard->node->shards[i].fetchers;
        const int64_t lost_ms = fetchers->lost_ms;
        if (lost_ms == 0 || now_ms - lost_ms >= STELE_FAILOVER_WAIT_MS)
            continue;
        const struct stele_known_node *lost = stele_nodes_find(stele_shard_view(shard)->nodes, fetchers->lost_node_id);
        if (lost != NULL && lost->status.is_active)
            return true;
    }
    return false;
}

static void release(struct stele_server_call *call)
{
    struct wait *wait = call->state;
    stele_timer_cancel(call->shard->wheel, &wait->timer);
}

static void end_wait(struct stele_server_call *call)
{
    const struct wait *wait = call->state;
    release(call);
    call->state = NULL;
    call->hurry = call->release = NULL;
    call->stages.wait_us = stele_env_mono_us(call->shard->env) - call->came_us;
    wait->handle(call);
}

static void timer_fired(struct stele_timer *timer)
{
    const struct wait *wait = STELE_CONTAINER_OF(timer, struct wait, timer);
    struct stele_shard *shard = wait->call->shard;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    if (now_ms < wait->end_ms && is_failover_expected(shard, now_ms))
        stele_shard_arm(shard, timer, now_ms + POLL_MS);
    else
        end_wait(wait->call);
}

void stele_failover_wait(struct stele_server_call *call, void (*handle)(struct stele_server_call *call))
{
    const int64_t now_ms = stele_env_mono_ms(call->shard->env);
    const bool waits = !call->is_hurried && is_failover_expected(call->shard, now_ms);
    struct wait *wait = waits ? stele_arena_alloc(&call->arena, sizeof(*wait)) : NULL;
    if (wait == NULL) {
        handle(call);
        return;
    }
    *wait = (struct wait){.call = call, .handle = handle, .end_ms = now_ms + STELE_FAILOVER_WAIT_MS};
    call->state = wait;
    call->hurry = end_wait;
    call->release = release;
    stele_timer_init(&wait->timer, timer_fired);
    stele_shard_arm(call->shard, &wait->timer, now_ms + POLL_MS);
}
