#include "node/net/subcall.h"

#include "node/net/session.h"

enum { RUNNING_MAX = 16 };

struct stele_server_call *stele_subcall_new(struct stele_server_call *parent, enum stele_api api)
{
    struct stele_subcalls *all = &parent->subcalls;
    struct stele_mem *mem = parent->shard->env->mem;
    struct stele_server_call *call = stele_mem_alloc(mem, STELE_MEM_REQUEST, sizeof(*call));
    if (call == NULL) {
        all->failure = "memory ran out";
        return NULL;
    }
    call->parent = parent;
    call->session = parent->session;
    call->shard = parent->shard;
    call->frame = parent->frame;
    call->came_us = parent->came_us;
    call->request.header =
        (struct stele_request_header){.api = api, .version = 1, .client_id = parent->request.header.client_id};
    call->response.header.api = api;
    stele_arena_init(&call->arena, mem, STELE_MEM_REQUEST, parent->arena.bytes_max);
    stele_list_init(&call->subcalls.list);
    stele_list_push(&all->list, &call->link);
    return call;
}

struct stele_server_call *stele_subcall_next(struct stele_server_call *parent, struct stele_server_call *previous)
{
    struct stele_list *next = previous != NULL ? previous->link.next : parent->subcalls.list.next;
    return next != &parent->subcalls.list ? STELE_CONTAINER_OF(next, struct stele_server_call, link) : NULL;
}

/* The parent may be gone afterwards. */
static void pump(struct stele_server_call *parent)
{
    struct stele_subcalls *all = &parent->subcalls;
    if (all->is_pumping)
        return;
    all->is_pumping = true;
    while (all->running < RUNNING_MAX && all->failure == NULL && stele_subcall_next(parent, all->last_run) != NULL) {
        all->last_run = stele_subcall_next(parent, all->last_run);
        all->last_run->is_hurried = parent->is_hurried;
        all->running++;
        parent->session->service->serve(all->last_run);
    }
    all->is_pumping = false;
    if (all->running > 0)
        return;
    parent->hurry = NULL;
    if (all->failure != NULL)
        stele_server_call_fail(parent, all->failure);
    else
        all->then(parent);
}

static void hurry(struct stele_server_call *parent)
{
    struct stele_subcalls *all = &parent->subcalls;
    bool was_pumping = all->is_pumping;
    all->is_pumping = true;
    for (struct stele_server_call *at = stele_subcall_next(parent, NULL); at != NULL;
         at = stele_subcall_next(parent, at)) {
        at->is_hurried = true;
        if (at->hurry != NULL)
            at->hurry(at);
    }
    all->is_pumping = was_pumping;
    pump(parent);
}

void stele_subcalls_run(struct stele_server_call *parent, void (*then)(struct stele_server_call *parent))
{
    parent->subcalls.then = then;
    parent->hurry = hurry;
    pump(parent);
}

void stele_subcall_ended(struct stele_server_call *subcall)
{
    struct stele_server_call *parent = subcall->parent;
    parent->session->service->responded(subcall);
    if (subcall->close_why != NULL)
        parent->subcalls.failure = subcall->close_why;
    else if (stele_server_call_is_too_large(parent))
        parent->subcalls.failure = "a request needs more memory than there is for one";
    parent->subcalls.running--;
    pump(parent);
}

void stele_subcall_free(struct stele_server_call *subcall)
{
    struct stele_subcalls *all = &subcall->parent->subcalls;
    struct stele_list *previous = subcall->link.prev;
    if (all->last_run == subcall)
        all->last_run = previous != &all->list ? STELE_CONTAINER_OF(previous, struct stele_server_call, link) : NULL;
    stele_list_remove(&subcall->link);
    if (subcall->release != NULL)
        subcall->release(subcall);
    stele_subcalls_free(subcall);
    for (struct stele_server_call *at = subcall->parent; at != NULL; at = at->parent)
        at->held_bytes -= subcall->held_bytes;
    subcall->session->call_bytes -= subcall->held_bytes;
    stele_arena_deinit(&subcall->arena);
    stele_mem_free(subcall->parent->shard->env->mem, subcall);
}

void stele_subcalls_free(struct stele_server_call *parent)
{
    for (struct stele_server_call *call = stele_subcall_next(parent, NULL); call != NULL;
         call = stele_subcall_next(parent, NULL))
        stele_subcall_free(call);
}
