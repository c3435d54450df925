#include "node/coordinator/txn_spare_ids.h"

#include "base/check.h"
#include "node/core/context.h"

#include <string.h>

enum { RETRY_MS = 50 };

static struct stele_shard *control_of(const struct stele_spare_ids *spare)
{
    return &spare->shard->node->shards[STELE_SHARD_CONTROL];
}

static void fetch_next(struct stele_task *task);

static void fetch_if_low(struct stele_spare_ids *spare)
{
    if (spare->count > STELE_SPARE_IDS_LOW || spare->is_fetching || spare->is_stopped ||
        stele_timer_is_armed(&spare->pause))
        return;
    spare->is_fetching = true;
    spare->fetch.count = 0;
    spare->fetch.task.run = fetch_next;
    stele_shard_send(spare->shard, control_of(spare), &spare->fetch.task);
}

static void came_home(struct stele_task *task)
{
    struct stele_spare_ids *spare = STELE_CONTAINER_OF(task, struct stele_spare_ids, fetch.task);
    spare->is_fetching = false;
    for (int i = 0; i < spare->fetch.count; i++)
        spare->ids[spare->count++] = spare->fetch.ids[i];
    if (spare->fetch.count < STELE_SPARE_IDS_FETCH && !spare->is_stopped)
        stele_shard_arm(spare->shard, &spare->pause, stele_env_mono_ms(spare->shard->env) + RETRY_MS);
    fetch_if_low(spare);
    spare->arrived(spare);
}

static void pause_ended(struct stele_timer *timer)
{
    struct stele_spare_ids *spare = STELE_CONTAINER_OF(timer, struct stele_spare_ids, pause);
    spare->arrived(spare);
}

/* On the control shard. */

static void fetched(struct stele_spare_ids *spare, enum stele_err err, int64_t producer_id)
{
    struct stele_id_fetch *fetch = &spare->fetch;
    if (err == STELE_OK)
        fetch->ids[fetch->count++] = producer_id;
    const bool is_over = err != STELE_OK || fetch->count == STELE_SPARE_IDS_FETCH;
    struct stele_env *env = is_over ? spare->shard->env : control_of(spare)->env;
    fetch->task.run = is_over ? came_home : fetch_next;
    env->ops->post(env, &fetch->task);
}

static void taken(struct stele_producer_id_request *request, enum stele_err err, int64_t producer_id)
{
    fetched(STELE_CONTAINER_OF(request, struct stele_spare_ids, fetch.local), err, producer_id);
}

static void forwarded(struct stele_forward_ask *ask, enum stele_forward_end how)
{
    struct stele_spare_ids *spare = STELE_CONTAINER_OF(ask, struct stele_spare_ids, fetch.ask);
    const struct stele_init_producer_id_response *response = &spare->fetch.response.body.init_producer_id;
    if (how == STELE_FORWARD_HERE)
        stele_producer_ids_take(spare->source.controller, &spare->fetch.local);
    else
        fetched(spare, how == STELE_FORWARD_ANSWERED ? response->err : STELE_NO_MEMORY, response->producer_id);
}

static void fetch_next(struct stele_task *task)
{
    struct stele_spare_ids *spare = STELE_CONTAINER_OF(task, struct stele_spare_ids, fetch.task);
    struct stele_id_fetch *fetch = &spare->fetch;
    const struct stele_node_context *node = spare->shard->node;
    if (node->phase != STELE_PHASE_SERVING) {
        fetched(spare, STELE_NOT_CONTROLLER, -1);
    } else if (!node->is_clustered) {
        stele_producer_ids_take(spare->source.controller, &fetch->local);
    } else {
        stele_arena_reset(&fetch->arena);
        fetch->ask = (struct stele_forward_ask){
            .request = &fetch->request, .response = &fetch->response, .arena = &fetch->arena, .done = forwarded};
        stele_forward_take(spare->source.forward, &fetch->ask);
    }
}

/* On the data shard. */

int64_t stele_spare_ids_peek(struct stele_spare_ids *spare)
{
    fetch_if_low(spare);
    return spare->count > 0 ? spare->ids[0] : -1;
}

void stele_spare_ids_pop(struct stele_spare_ids *spare)
{
    STELE_ASSERT(spare->count > 0);
    spare->count--;
    memmove(spare->ids, spare->ids + 1, (size_t)spare->count * sizeof(*spare->ids));
}

void stele_spare_ids_init(struct stele_spare_ids *spare, struct stele_shard *shard, struct stele_id_source source,
                          void (*arrived)(struct stele_spare_ids *spare))
{
    spare->shard = shard;
    spare->source = source;
    spare->arrived = arrived;
    spare->fetch.request = (struct stele_request){.header.api = STELE_API_INIT_PRODUCER_ID,
                                                  .body.init_producer_id = {.producer_id = -1, .producer_epoch = -1}};
    stele_timer_init(&spare->pause, pause_ended);
    spare->fetch.local.done = taken;
    stele_list_init(&spare->fetch.local.link);
    stele_arena_init(&spare->fetch.arena, shard->env->mem, STELE_MEM_COORDINATOR, 0);
}

void stele_spare_ids_stop(struct stele_spare_ids *spare)
{
    spare->is_stopped = true;
    stele_timer_cancel(spare->shard->wheel, &spare->pause);
}

void stele_spare_ids_deinit(struct stele_spare_ids *spare)
{
    stele_spare_ids_stop(spare);
    stele_forward_drop(&spare->fetch.ask);
    stele_list_remove(&spare->fetch.local.link);
    stele_arena_deinit(&spare->fetch.arena);
}
