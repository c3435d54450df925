#include "node/broker/producer_id_pool.h"

#include "base/guard.h"
#include "node/controller/cordon.h"
#include "node/core/context.h"

#include <string.h>

enum { RETRY_MS = 1000, TIMEOUT_MS = 30000 };

static void fetch(struct stele_producer_id_pool *pool);

static int64_t take_id(struct stele_producer_id_pool *pool)
{
    const int64_t producer_id = pool->blocks[0].next++;
    pool->id_count--;
    if (pool->blocks[0].next == pool->blocks[0].end)
        memmove(pool->blocks, pool->blocks + 1, (size_t)--pool->block_count * sizeof(*pool->blocks));
    return producer_id;
}

static struct stele_producer_id_request *next_waiting(struct stele_producer_id_pool *pool)
{
    struct stele_producer_id_request *request =
        STELE_CONTAINER_OF(pool->waiting.next, struct stele_producer_id_request, link);
    stele_list_remove(&request->link);
    return request;
}

static void refuse_waiting(struct stele_producer_id_pool *pool, enum stele_err err, const char *why)
{
    struct stele_error error;
    (void)stele_error_set(&error, err, "node %d has no producer ids left: %s", (int)pool->shard->node->node_id, why);
    while (!stele_list_is_empty(&pool->waiting)) {
        struct stele_producer_id_request *request = next_waiting(pool);
        request->done(request, &error, -1);
    }
}

static void serve_waiting(struct stele_producer_id_pool *pool)
{
    const struct stele_error none = {.text = ""};
    while (pool->id_count > 0 && !stele_list_is_empty(&pool->waiting)) {
        struct stele_producer_id_request *request = next_waiting(pool);
        request->done(request, &none, take_id(pool));
    }
    if (!stele_list_is_empty(&pool->waiting))
        fetch(pool);
    else
        stele_producer_id_pool_look(pool);
}

static void fetch_failed(struct stele_producer_id_pool *pool, enum stele_err err, const char *why)
{
    refuse_waiting(pool, err, why);
    if (!stele_shard_is_stopped(pool->shard))
        stele_shard_arm(pool->shard, &pool->pause, stele_env_mono_ms(pool->shard->env) + RETRY_MS);
}

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_producer_id_pool *pool = *(struct stele_producer_id_pool **)stele_routed_call_data(call);
    pool->is_fetching = false;
    if (answer == NULL) {
        fetch_failed(pool, STELE_NOT_CONTROLLER, call->error.text);
        return;
    }
    const struct stele_init_producer_id_response *response = &answer->response->body.init_producer_id;
    if (response->err != STELE_OK) {
        fetch_failed(pool, response->err, response->message);
        return;
    }
    const int64_t count = response->block_size > 0 ? response->block_size : STELE_GUARD(1535) ? 1 : STELE_POOL_IDS_LOW;
    pool->blocks[pool->block_count++] =
        (struct stele_producer_id_block){.next = response->producer_id, .end = response->producer_id + count};
    pool->id_count += count;
    pool->quorum_epoch = pool->mlog->quorum.election.epoch;
    serve_waiting(pool);
}

/* The pool has room for a block. */
static void fetch(struct stele_producer_id_pool *pool)
{
    if (pool->is_fetching)
        return;
    struct stele_routed_call *call =
        stele_routed_call_new(pool->shard, STELE_MEM_NODE, sizeof(struct stele_producer_id_pool *));
    if (call == NULL) {
        fetch_failed(pool, STELE_NO_MEMORY, "memory ran out");
        return;
    }
    *(struct stele_producer_id_pool **)stele_routed_call_data(call) = pool;
    call->request.header.api = STELE_API_INIT_PRODUCER_ID;
    call->request.body.init_producer_id =
        (struct stele_init_producer_id_request){.producer_id = -1, .producer_epoch = -1, .wants_block = true};
    call->target.node_id = pool->shard->node->node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    pool->is_fetching = true;
    stele_routed_call_send(call, NULL);
}

static bool serves_producers(const struct stele_producer_id_pool *pool)
{
    const struct stele_image_member *self = stele_image_member_of(&pool->mlog->image, pool->shard->node->node_id);
    return self == NULL || !stele_node_is_only_controller(self);
}

void stele_producer_id_pool_look(struct stele_producer_id_pool *pool)
{
    const struct stele_node_context *node = pool->shard->node;
    if (node->phase != STELE_PHASE_SERVING) {
        stele_timer_cancel(pool->shard->wheel, &pool->pause);
        return;
    }
    if (pool->id_count >= STELE_POOL_IDS_LOW || pool->is_fetching || stele_timer_is_armed(&pool->pause) ||
        !serves_producers(pool) || !STELE_GUARD(1533))
        return;
    /* The pool is full of an old controller's single ids, and its successor may give blocks. */
    if (pool->block_count == STELE_POOL_BLOCKS && pool->quorum_epoch != pool->mlog->quorum.election.epoch &&
        STELE_GUARD(1536))
        (void)take_id(pool);
    if (pool->block_count < STELE_POOL_BLOCKS)
        fetch(pool);
}

static void pause_ended(struct stele_timer *timer)
{
    stele_producer_id_pool_look(STELE_CONTAINER_OF(timer, struct stele_producer_id_pool, pause));
}

bool stele_producer_id_pool_is_stranded(const struct stele_producer_id_pool *pool)
{
    const struct stele_node_context *node = pool->shard->node;
    const struct stele_known_node *self = stele_nodes_find(pool->shard->nodes, node->node_id);
    return stele_quorum_loss_is_reported(&node->quorum_loss) ||
           (self != NULL && self->status.standing != STELE_STANDING_CONNECTED);
}

void stele_producer_id_pool_take(struct stele_producer_id_pool *pool, struct stele_producer_id_request *request)
{
    stele_list_push(&pool->waiting, &request->link);
    if (pool->id_count == 0 && stele_producer_id_pool_is_stranded(pool))
        refuse_waiting(pool, STELE_NOT_CONTROLLER,
                       "it reaches no controller; use another node, or see stele quorum status --local");
    else
        serve_waiting(pool);
}

void stele_producer_id_pool_init(struct stele_producer_id_pool *pool, const struct stele_metadata_log *mlog)
{
    *pool = (struct stele_producer_id_pool){.shard = mlog->shard, .mlog = mlog};
    stele_list_init(&pool->waiting);
    stele_timer_init(&pool->pause, pause_ended);
}

void stele_producer_id_pool_deinit(struct stele_producer_id_pool *pool)
{
    stele_timer_cancel(pool->shard->wheel, &pool->pause);
}
