/* InitProducerId: an id for an idempotent producer, from the active controller. */
#include "node/api/services.h"

struct asking {
    struct stele_task task;
    struct stele_producer_id_request request;
    struct stele_server_call *call;
};

static void home(struct stele_task *task)
{
    stele_server_call_done(STELE_CONTAINER_OF(task, struct asking, task)->call);
}

static void answer(struct asking *asking, enum stele_err err, const char *message, int64_t producer_id)
{
    struct stele_server_call *call = asking->call;
    call->response.body.init_producer_id = (struct stele_init_producer_id_response){
        .err = err, .message = message, .producer_id = producer_id, .producer_epoch = err == STELE_OK ? 0 : -1};
    asking->task.run = home;
    stele_shard_send(&call->shard->node->shards[STELE_SHARD_CONTROL], call->shard, &asking->task);
}

static void taken(struct stele_producer_id_request *request, enum stele_err err, int64_t producer_id)
{
    answer(STELE_CONTAINER_OF(request, struct asking, request), err, err == STELE_OK ? "" : stele_metadata_log_why(err),
           producer_id);
}

static void arrived(struct stele_task *task)
{
    struct asking *asking = STELE_CONTAINER_OF(task, struct asking, task);
    struct stele_services *services = stele_services_of(asking->call->session);
    if (services->node->phase != STELE_PHASE_SERVING) {
        answer(asking, STELE_NOT_CONTROLLER, "the node is shutting down; retry when it is back", -1);
        return;
    }
    asking->request.done = taken;
    stele_producer_ids_take(&services->producer_ids, &asking->request);
}

/* Only when the node ends in the middle does it still ask. */
static void release(struct stele_server_call *call)
{
    struct asking *asking = call->state;
    stele_list_remove(&asking->request.link);
}

void stele_handle_init_producer_id(struct stele_server_call *call)
{
    struct asking *asking = stele_arena_alloc(&call->arena, sizeof(*asking));
    if (asking == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    asking->call = call;
    stele_list_init(&asking->request.link);
    call->state = asking;
    call->release = release;
    if (call->request.body.init_producer_id.transactional_id != NULL) {
        call->response.body.init_producer_id = (struct stele_init_producer_id_response){
            .err = STELE_UNSUPPORTED_VERSION,
            .message = "InitProducerId takes no transactional id: send InitTransactions to the id's coordinator",
            .producer_id = -1,
            .producer_epoch = -1};
        stele_server_call_done(call);
        return;
    }
    asking->task.run = arrived;
    stele_shard_send(call->shard, &call->shard->node->shards[STELE_SHARD_CONTROL], &asking->task);
}
