/* AlterMirror and DescribeMirrors: the call goes to the control shard of the active controller, and comes back. */
#include "base/guard.h"
#include "node/access/access.h"
#include "node/api/services.h"
#include "node/mirror/definition/definition.h"

#include <string.h>

struct mirror_call {
    struct stele_task task;
    struct stele_server_call *call; /* its arena is the control shard's until the task goes home */
    struct stele_services *services;
    struct stele_mirror_action_run run;
    struct stele_error error;
    bool has_no_memory;
};

static bool may_describe(struct stele_server_call *call, const struct stele_mirror_finding *finding)
{
    return (finding->topic[0] == 0 ||
            stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, finding->topic)) &&
           (finding->group_id == NULL ||
            stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP, finding->group_id));
}

/* A hidden difference stays in the list, so that it still counts. Alter on the cluster allows to list the ACLs. */
static void hide_findings(struct stele_server_call *call, struct stele_findings *findings)
{
    size_t count = 0;
    for (size_t i = 0; i < findings->difference_count; i++) {
        struct stele_mirror_finding *finding = &findings->differences[i];
        if (!may_describe(call, finding) && STELE_GUARD(414))
            *finding = (struct stele_mirror_finding){
                .kind = finding->kind,
                .name = "",
                .topic = "",
                .partition = -1,
                .text = "a topic or group differs that you may not describe; repeat the command as a user who may",
                .is_accepted = finding->is_accepted};
    }
    for (size_t i = 0; i < findings->omission_count; i++) {
        if (may_describe(call, &findings->omissions[i]))
            findings->omissions[count++] = findings->omissions[i];
    }
    call->response.body.alter_mirror.omission_count = count;
}

static void came_home(struct stele_task *task)
{
    struct mirror_call *state = STELE_CONTAINER_OF(task, struct mirror_call, task);
    if (state->run.is_compared)
        hide_findings(state->call, &state->run.findings);
    if (state->has_no_memory)
        stele_server_call_fail(state->call, "memory ran out");
    else
        stele_server_call_done(state->call);
}

static void go_home(struct mirror_call *state)
{
    state->task.run = came_home;
    stele_shard_send(state->services->shard, state->call->shard, &state->task);
}

static void release(struct stele_server_call *call)
{
    stele_mirror_action_drop(&((struct mirror_call *)call->state)->run);
}

static void go_there(struct stele_server_call *call, void (*arrived)(struct stele_task *task))
{
    struct mirror_call *state = stele_arena_alloc(&call->arena, sizeof(*state));
    if (state == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    state->task.run = arrived;
    state->call = call;
    state->services = stele_services_of(call->session);
    call->state = state;
    call->release = release;
    stele_shard_send(call->shard, state->services->shard, &state->task);
}

static void action_done(struct stele_mirror_action_run *run)
{
    struct mirror_call *state = STELE_CONTAINER_OF(run, struct mirror_call, run);
    state->call->response.body.alter_mirror = run->response;
    go_home(state);
}

static void alter_arrived(struct stele_task *task)
{
    struct mirror_call *state = STELE_CONTAINER_OF(task, struct mirror_call, task);
    state->run.request = &state->call->request.body.alter_mirror;
    state->run.done = action_done;
    stele_mirror_action_begin(&state->services->mirror_actions, &state->run);
}

void stele_handle_alter_mirror(struct stele_server_call *call)
{
    go_there(call, alter_arrived);
}

static void describe_arrived(struct stele_task *task)
{
    struct mirror_call *state = STELE_CONTAINER_OF(task, struct mirror_call, task);
    struct stele_server_call *call = state->call;
    const struct stele_mirrors *mirrors = &state->services->mlog->image.mirrors;
    const char *name = call->request.body.describe_mirrors.name;
    struct stele_described_mirror *described = stele_arena_array(&call->arena, mirrors->count, sizeof(*described));
    size_t count = 0;
    state->has_no_memory = described == NULL;
    for (size_t i = 0; i < mirrors->count && !state->has_no_memory; i++) {
        if (name[0] == 0 || strcmp(name, mirrors->all[i]->definition.name) == 0)
            state->has_no_memory = stele_mirror_pollers_describe(&state->services->mirror_pollers, mirrors->all[i],
                                                                 &call->arena, &described[count++]) != STELE_OK;
    }
    if (name[0] != 0 && count == 0 && stele_mirror_name_check(name, &state->error) == STELE_OK)
        (void)stele_error_set(&state->error, STELE_RESOURCE_NOT_FOUND, "there is no mirror '%s'", name);
    call->response.body.describe_mirrors = (struct stele_describe_mirrors_response){
        .err = state->error.err, .message = state->error.text, .mirrors = described, .mirror_count = count};
    go_home(state);
}

void stele_handle_describe_mirrors(struct stele_server_call *call)
{
    go_there(call, describe_arrived);
}
