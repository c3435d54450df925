/* FORM from another node: the call goes to the control shard (node/quorum/formation.h) and comes back. */
#include "node/api/services.h"

#include <stdio.h>

struct form_call {
    struct stele_task task;
    struct stele_server_call *call;
    struct stele_form_texts texts;
};

static void home(struct stele_task *task)
{
    stele_server_call_done(STELE_CONTAINER_OF(task, struct form_call, task)->call);
}

static void arrived(struct stele_task *task)
{
    struct form_call *form = STELE_CONTAINER_OF(task, struct form_call, task);
    struct stele_server_call *call = form->call;
    struct stele_services *services = stele_services_of(call->session);
    stele_formation_respond(services->formation, &call->request.body.form, &form->texts, &call->response.body.form);
    task->run = home;
    stele_shard_send(services->shard, call->shard, task);
}

void stele_handle_form(struct stele_server_call *call)
{
    struct form_call *form = stele_arena_alloc(&call->arena, sizeof(*form));
    if (form == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    form->call = call;
    (void)snprintf(form->texts.where, sizeof(form->texts.where), "%s",
                   call->session->conn != NULL ? call->shard->net->ops->peer(call->session->conn) : "");
    form->task.run = arrived;
    stele_shard_send(call->shard, stele_services_of(call->session)->shard, &form->task);
}
