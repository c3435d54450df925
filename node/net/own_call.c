#include "node/net/own_call.h"

#include "node/call/routed_call.h"
#include "node/core/context.h"
#include "node/net/subcall.h"

struct own_call {
    struct stele_server_call call;
    struct stele_session session;
};

bool stele_own_call_serve(struct stele_service *service, struct stele_routed_call *caller)
{
    static const struct stele_listener no_listener = {.accepts_peers = true};
    struct stele_shard *shard = caller->shard;
    struct own_call *own = stele_mem_alloc(shard->env->mem, STELE_MEM_REQUEST, sizeof(*own));
    if (own == NULL)
        return false;
    struct stele_server_call *call = &own->call;
    own->session.shard = shard;
    own->session.service = service;
    own->session.listener = &no_listener;
    own->session.caller = caller;
    own->session.is_of_node = true;
    call->session = &own->session;
    call->shard = shard;
    call->came_us = stele_env_mono_us(shard->env);
    call->frame = caller->records;
    call->records = caller->records != NULL ? caller->records->bytes : NULL;
    call->records_bytes = caller->records != NULL ? caller->records->count : 0;
    call->request = caller->request;
    call->request.header.client_id = stele_peer_lane(shard, caller->lane)->client_id;
    call->response.header.api = caller->request.header.api;
    stele_arena_init(&call->arena, shard->env->mem, STELE_MEM_REQUEST, 0);
    stele_list_init(&call->subcalls.list);
    caller->local = call;
    service->serve(call);
    return true;
}

void stele_own_call_hurry(struct stele_server_call *call)
{
    if (call->is_hurried)
        return;
    call->is_hurried = true;
    if (call->hurry != NULL)
        call->hurry(call);
}

void stele_own_call_release(struct stele_server_call *call)
{
    if (call->release != NULL)
        call->release(call);
    stele_subcalls_free(call);
    stele_arena_deinit(&call->arena);
    stele_mem_free(call->shard->env->mem, call);
}
