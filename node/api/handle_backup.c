/* DescribeBackup and AlterBackup: the call goes to the control shard of the active controller, and comes back. */
#include "node/access/access.h"
#include "node/api/turn_call.h"

#include <string.h>

struct backup_call {
    struct stele_task task;
    struct stele_marker_waiter waiter;
    struct stele_server_call *call; /* its arena is the control shard's until the task goes home */
    struct stele_services *services;
    enum stele_err err;
};

static void hide_topics(struct stele_server_call *call)
{
    struct stele_describe_backup_response *response = &call->response.body.describe_backup;
    struct stele_backed_up_topic *topics = (void *)(uintptr_t)response->topics;
    size_t count = 0;
    for (size_t i = 0; i < response->topic_count; i++) {
        if (stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, topics[i].name))
            topics[count++] = topics[i];
    }
    response->hidden_count = (int32_t)(response->topic_count - count);
    response->topic_count = count;
}

static void came_home(struct stele_task *task)
{
    struct backup_call *state = STELE_CONTAINER_OF(task, struct backup_call, task);
    if (state->err != STELE_OK) {
        stele_server_call_fail(state->call, "memory ran out");
        return;
    }
    hide_topics(state->call);
    stele_server_call_done(state->call);
}

static void describe(struct stele_marker_waiter *waiter)
{
    struct backup_call *state = STELE_CONTAINER_OF(waiter, struct backup_call, waiter);
    struct stele_server_call *call = state->call;
    state->err = stele_snapshot_uploader_describe(&state->services->snapshot_uploader, &call->arena,
                                                  &call->response.body.describe_backup);
    state->task.run = came_home;
    stele_shard_send(state->services->shard, call->shard, &state->task);
}

static void arrived(struct stele_task *task)
{
    struct backup_call *state = STELE_CONTAINER_OF(task, struct backup_call, task);
    state->waiter.done = describe;
    stele_snapshot_uploader_check(&state->services->snapshot_uploader, &state->waiter);
}

void stele_handle_describe_backup(struct stele_server_call *call)
{
    struct backup_call *state = stele_arena_alloc(&call->arena, sizeof(*state));
    if (state == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *state = (struct backup_call){.task.run = arrived, .call = call, .services = stele_services_of(call->session)};
    stele_shard_send(call->shard, state->services->shard, &state->task);
}

static void respond(struct stele_turn_call *turn_call, enum stele_err err, const char *message)
{
    struct stele_server_call *call = turn_call->call;
    const char *copy = stele_arena_string(&call->arena, message, strlen(message));
    call->response.body.alter_backup.err = err;
    call->response.body.alter_backup.message = copy != NULL ? copy : "";
    stele_turn_call_home(turn_call);
}

static void begin(struct stele_active_turn *turn)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    struct stele_server_call *call = turn_call->call;
    struct stele_metadata_record record = {.kind = STELE_METADATA_BACKUP};
    struct stele_error error = {.text = ""};
    enum stele_err err = stele_snapshot_uploader_alter(
        &turn_call->services->snapshot_uploader, call->request.body.alter_backup.action, &record.u.backup, &error);
    call->response.body.alter_backup.metadata_offset = turn_call->services->mlog->applied_offset;
    if (err == STELE_OK)
        err = stele_active_add(turn, &record);
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    respond(turn_call, err, error.text[0] != 0 ? error.text : stele_metadata_log_why(err));
}

static void done(struct stele_active_turn *turn, enum stele_err err)
{
    respond(stele_turn_call_of(turn), err, err == STELE_OK ? "" : stele_metadata_log_why(err));
}

void stele_handle_alter_backup(struct stele_server_call *call)
{
    struct stele_turn_call *turn_call = stele_arena_alloc(&call->arena, sizeof(*turn_call));
    if (turn_call == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    turn_call->turn = (struct stele_active_turn){.begin = begin, .done = done};
    stele_turn_call_begin(turn_call, call);
}
