/* InitProducerId. A producer gets an id from this node's pool (node/broker/producer_id_pool.h). A pool gets a block
 * from the active controller. */
#include "base/guard.h"
#include "node/api/turn_call.h"

#include <string.h>

enum { BLOCK_IDS = 1000 };

static const char shutting_down[] = "the node is shutting down; retry when it is back";

static void set_error(struct stele_server_call *call, enum stele_err err, const char *message)
{
    const char *kept = stele_arena_string(&call->arena, message, strlen(message));
    call->response.body.init_producer_id = (struct stele_init_producer_id_response){
        .err = err, .message = kept != NULL ? kept : "", .producer_id = -1, .producer_epoch = -1};
}

/* A block, on the active controller */

static void block_done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    if (err != STELE_OK)
        set_error(turn_call->call, err, stele_metadata_log_why(err));
    stele_turn_call_home(turn_call);
}

/* The image has everything that was committed before, so the blocks of earlier controllers lie below. */
static void block_begin(struct stele_active_turn *turn)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    const int64_t first_id = turn_call->services->mlog->image.next_producer_id;
    const struct stele_metadata_record record = {.kind = STELE_METADATA_PRODUCER_IDS,
                                                 .u.producer_ids.next_producer_id = first_id + BLOCK_IDS};
    turn_call->call->response.body.init_producer_id =
        (struct stele_init_producer_id_response){.message = "", .producer_id = first_id, .block_size = BLOCK_IDS};
    const enum stele_err err = STELE_GUARD(1534) ? stele_active_add(turn, &record) : STELE_OK;
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    block_done(turn, err);
}

static void block_arrived(struct stele_turn_call *turn_call)
{
    if (turn_call->services->node->phase == STELE_PHASE_SERVING) {
        stele_turn_call_take(turn_call);
        return;
    }
    set_error(turn_call->call, STELE_NOT_CONTROLLER, shutting_down);
    stele_turn_call_home(turn_call);
}

static void give_block(struct stele_server_call *call)
{
    struct stele_turn_call *turn_call = stele_arena_alloc(&call->arena, sizeof(*turn_call));
    if (turn_call == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    turn_call->turn = (struct stele_active_turn){.begin = block_begin, .done = block_done};
    turn_call->arrived = block_arrived;
    stele_turn_call_begin(turn_call, call);
}

/* One id, on any node */

struct id_call {
    struct stele_task task;
    struct stele_producer_id_request request;
    struct stele_server_call *call;
    bool is_stranded;
};

/* Another node may have ids left, and clients keep asking the node that they are connected to. */
static void came_home(struct stele_task *task)
{
    const struct id_call *id_call = STELE_CONTAINER_OF(task, struct id_call, task);
    struct stele_server_call *call = id_call->call;
    if (id_call->is_stranded && !call->session->is_of_node && call->session->caller == NULL && STELE_GUARD(1537))
        call->close_why = "this node has no producer ids left, and reaches no controller";
    stele_server_call_done(call);
}

static void go_home(struct id_call *id_call)
{
    id_call->task.run = came_home;
    stele_shard_send(stele_services_of(id_call->call->session)->shard, id_call->call->shard, &id_call->task);
}

static void id_taken(struct stele_producer_id_request *request, const struct stele_error *error, int64_t producer_id)
{
    struct id_call *id_call = STELE_CONTAINER_OF(request, struct id_call, request);
    struct stele_server_call *call = id_call->call;
    if (error->err == STELE_OK) {
        call->response.body.init_producer_id =
            (struct stele_init_producer_id_response){.message = "", .producer_id = producer_id};
    } else {
        set_error(call, error->err, error->text);
        id_call->is_stranded = stele_producer_id_pool_is_stranded(&stele_services_of(call->session)->producer_ids);
    }
    go_home(id_call);
}

static void id_arrived(struct stele_task *task)
{
    struct id_call *id_call = STELE_CONTAINER_OF(task, struct id_call, task);
    struct stele_services *services = stele_services_of(id_call->call->session);
    if (services->node->phase == STELE_PHASE_SERVING) {
        stele_producer_id_pool_take(&services->producer_ids, &id_call->request);
        return;
    }
    set_error(id_call->call, STELE_NOT_CONTROLLER, shutting_down);
    go_home(id_call);
}

/* The request still waits only if the node is freed meanwhile. */
static void release(struct stele_server_call *call)
{
    struct id_call *id_call = call->state;
    stele_list_remove(&id_call->request.link);
}

static void give_id(struct stele_server_call *call)
{
    struct id_call *id_call = stele_arena_alloc(&call->arena, sizeof(*id_call));
    if (id_call == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *id_call = (struct id_call){.task.run = id_arrived, .request.done = id_taken, .call = call};
    stele_list_init(&id_call->request.link);
    call->state = id_call;
    call->release = release;
    stele_shard_send(call->shard, stele_services_of(call->session)->shard, &id_call->task);
}

void stele_handle_init_producer_id(struct stele_server_call *call)
{
    const struct stele_init_producer_id_request *request = &call->request.body.init_producer_id;
    if (request->transactional_id != NULL) {
        set_error(call, STELE_UNSUPPORTED_VERSION,
                  "InitProducerId takes no transactional id: send InitTransactions to the id's coordinator");
        stele_server_call_done(call);
    } else if (request->wants_block) {
        give_block(call);
    } else {
        give_id(call);
    }
}
