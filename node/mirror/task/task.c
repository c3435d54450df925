#include "node/mirror/task/task.h"

#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { ARENA_BYTES_MAX = 256 << 20 };

struct call {
    struct stele_list link;
    struct stele_source_call call;
    struct stele_mirror_task *task;
    stele_mirror_reply *reply; /* NULL: these two take the result */
    union kafka_response *out_response;
    struct stele_error *out_error;
};

struct inquiry {
    struct stele_log_inquiry inquiry;
    struct stele_mirror_task *task;
};

void stele_mirror_task_fail(struct stele_mirror_task *task, enum stele_err err, const char *format, ...)
{
    va_list arguments;
    if (task->error.err != STELE_OK)
        return;
    task->error.err = err;
    va_start(arguments, format);
    (void)vsnprintf(task->error.text, sizeof(task->error.text), format, arguments);
    va_end(arguments);
}

void stele_mirror_task_fail_for_memory(struct stele_mirror_task *task)
{
    stele_mirror_task_fail(task, STELE_NO_MEMORY, "memory ran out");
}

static void fail_by_source(struct stele_mirror_task *task, const struct stele_error *error)
{
    if (task->error.err != STELE_OK)
        return;
    task->error = *error;
    task->is_source_error = true;
}

void stele_mirror_task_fail_source(struct stele_mirror_task *task, enum stele_source_api api, int16_t error_code,
                                   const char *name)
{
    struct stele_error error;
    (void)stele_source_explain(task->source, api, error_code, name, &error);
    fail_by_source(task, &error);
}

void *stele_mirror_task_array(struct stele_mirror_task *task, size_t count, size_t bytes)
{
    void *array = stele_arena_array(&task->arena, count, bytes);
    if (array == NULL)
        stele_mirror_task_fail_for_memory(task);
    return array;
}

const char *stele_mirror_task_text(struct stele_mirror_task *task, const char *format, ...)
{
    char text[STELE_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    const char *copy = stele_arena_string(&task->arena, text, strlen(text));
    if (copy == NULL)
        stele_mirror_task_fail_for_memory(task);
    return copy != NULL ? copy : "";
}

bool stele_mirror_task_owns(const struct stele_mirror_task *task, const struct stele_image_topic *topic)
{
    return topic != NULL && topic->binding != NULL && strcmp(topic->binding->mirror, task->definition.name) == 0;
}

/* Beginning and ending. */

void stele_mirror_task_set_part(struct stele_mirror_task *task, struct stele_task_part *part)
{
    if (task->part != NULL && task->part->deinit != NULL)
        task->part->deinit(task->part);
    task->part = part;
}

static void stop_waits(struct stele_mirror_task *task)
{
    stele_mirror_task_set_part(task, NULL);
    if (task->cancel != NULL)
        task->cancel(task);
    if (task->inquiry != NULL)
        stele_log_inquiry_drop(task->inquiry);
    task->inquiry = NULL;
    stele_timer_cancel(task->shard->wheel, &task->timer);
    while (!stele_list_is_empty(&task->calls)) {
        struct call *call = STELE_CONTAINER_OF(task->calls.next, struct call, link);
        stele_list_remove(&call->link);
        stele_source_cancel(&call->call);
    }
    stele_mirror_progress_free(task->progress);
    task->progress = NULL;
    stele_source_release(task->source);
    task->source = NULL;
}

void stele_mirror_task_end(struct stele_mirror_task *task)
{
    STELE_ASSERT(task->is_running && task->holds == 0);
    stop_waits(task);
    task->is_running = false;
    task->ended(task);
}

bool stele_mirror_task_continues(struct stele_mirror_task *task)
{
    if (task->error.err == STELE_OK)
        return true;
    stele_mirror_task_end(task);
    return false;
}

static void resume(struct stele_mirror_task *task)
{
    if (stele_mirror_task_continues(task))
        task->next(task);
}

static void woke(struct stele_timer *timer)
{
    struct stele_mirror_task *task = STELE_CONTAINER_OF(timer, struct stele_mirror_task, timer);
    if (stele_mirror_task_continues(task))
        task->timed(task);
}

void stele_mirror_task_limit(struct stele_mirror_task *task, int64_t until_ms, stele_mirror_step *late)
{
    task->timed = late;
    stele_shard_arm(task->shard, &task->timer, until_ms);
}

void stele_mirror_task_wake(struct stele_mirror_task *task, stele_mirror_step *next)
{
    stele_mirror_task_limit(task, stele_env_mono_ms(task->shard->env), next);
}

void stele_mirror_task_sleep(struct stele_mirror_task *task, int64_t ms, stele_mirror_step *next)
{
    if (stele_mirror_task_continues(task))
        stele_mirror_task_limit(task, stele_env_mono_ms(task->shard->env) + ms, next);
}

void stele_mirror_task_hold(struct stele_mirror_task *task, size_t count, stele_mirror_step *next)
{
    STELE_ASSERT(task->holds == 0 && count > 0);
    task->holds = count;
    task->next = next;
}

static void released(struct stele_task *message)
{
    struct stele_mirror_task *task = STELE_CONTAINER_OF(message, struct stele_mirror_task, release);
    task->holds = 0;
    resume(task);
}

/* The last hold ends in a message, because the caller may still use the task's arena. */
void stele_mirror_task_release(struct stele_mirror_task *task)
{
    STELE_ASSERT(task->holds > 0);
    if (task->holds > 1) {
        task->holds--;
        return;
    }
    task->release.run = released;
    task->shard->env->ops->post(task->shard->env, &task->release);
}

/* The task's earlier mirror may be freed, so a definition that was borrowed from it is replaced too. */
static void take_mirror(struct stele_mirror_task *task)
{
    struct stele_mirror *mirror = stele_mirrors_find(&stele_mirror_task_image(task)->mirrors, task->definition.name);
    if (mirror == NULL || mirror == task->mirror)
        return;
    const char *name = task->definition.name;
    stele_mirror_unref(task->mirror);
    task->mirror = stele_mirror_ref(mirror);
    task->definition = mirror->definition;
    task->definition.name = name;
}

void stele_mirror_task_begin_reading(struct stele_mirror_task *task, struct stele_shard *shard,
                                     struct stele_mirror *mirror, stele_mirror_step *ended)
{
    *task = (struct stele_mirror_task){.shard = shard, .doing = "starting", .is_running = true, .ended = ended};
    stele_arena_init(&task->arena, shard->env->mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_list_init(&task->calls);
    stele_timer_init(&task->timer, woke);
    if (mirror != NULL) {
        task->mirror = stele_mirror_ref(mirror);
        task->definition = mirror->definition;
    }
}

void stele_mirror_task_begin(struct stele_mirror_task *task, struct stele_active *active, const char *name,
                             stele_mirror_step *ended)
{
    stele_mirror_task_begin_reading(task, active->shard, NULL, ended);
    task->active = active;
    task->definition.name = name;
    take_mirror(task);
}

void stele_mirror_task_abort(struct stele_mirror_task *task, enum stele_err err, const char *message)
{
    if (!task->is_running)
        return;
    stele_mirror_task_fail(task, err, "%s", message);
    if (task->holds == 0)
        stele_mirror_task_end(task);
    else if (task->part != NULL && task->part->stop != NULL)
        task->part->stop(task->part);
}

void stele_mirror_task_drop(struct stele_mirror_task *task)
{
    if (task->shard == NULL)
        return;
    if (task->is_running) {
        stop_waits(task);
        stele_active_drop(&task->turn);
    }
    stele_mirror_unref(task->mirror);
    stele_arena_deinit(&task->arena);
    *task = (struct stele_mirror_task){.shard = NULL};
}

/* The source. */

static void call_done(struct stele_source_call *source_call, const struct stele_error *error,
                      const struct stele_source_reply *reply)
{
    struct call *call = STELE_CONTAINER_OF(source_call, struct call, call);
    struct stele_mirror_task *task = call->task;
    stele_list_remove(&call->link);
    task->frame = error == NULL ? reply->frame : NULL;
    if (error != NULL && call->reply == NULL)
        *call->out_error = *error;
    else if (error != NULL)
        fail_by_source(task, error);
    else if (call->reply == NULL)
        *call->out_response = *reply->response;
    else
        call->reply(task, reply->response);
    if (task->error.err != STELE_OK || stele_list_is_empty(&task->calls))
        resume(task);
}

struct stele_source *stele_mirror_task_source(struct stele_mirror_task *task)
{
    const struct stele_source_params params = {.bootstrap = task->definition.bootstrap,
                                               .client_config = task->definition.client_config,
                                               .cluster_id =
                                                   task->mirror != NULL ? task->mirror->source_cluster_id : "",
                                               .fetcher = ""};
    if (task->source == NULL)
        task->source = stele_source_acquire(task->shard, &params);
    if (task->source == NULL)
        stele_mirror_task_fail_for_memory(task);
    return task->source;
}

static void send_call(struct stele_mirror_task *task, struct call wanted, const union kafka_request *request)
{
    struct call *call = task->error.err == STELE_OK ? stele_mirror_task_array(task, 1, sizeof(*call)) : NULL;
    if (call == NULL || stele_mirror_task_source(task) == NULL)
        return;
    *call = wanted;
    call->task = task;
    call->call.done = call_done;
    const enum stele_err err = stele_source_call(task->source, &call->call, request);
    if (err == STELE_OK)
        stele_list_push(&task->calls, &call->link);
    else
        stele_mirror_task_fail(task, err, "cannot send a request to the source: %s", stele_err_text(err));
}

void stele_mirror_task_call(struct stele_mirror_task *task, enum stele_source_api api, int32_t broker_id,
                            const union kafka_request *request, stele_mirror_reply *reply)
{
    send_call(task, (struct call){.call = {.api = api, .broker_id = broker_id}, .reply = reply}, request);
}

void stele_mirror_task_read(struct stele_mirror_task *task, enum stele_source_api api,
                            const union kafka_request *request, struct stele_arena *arena,
                            union kafka_response *out_response, struct stele_error *out_error, stele_mirror_step *next)
{
    const struct stele_source_call call = {.api = api, .broker_id = STELE_SOURCE_ANY_BROKER, .arena = arena};
    send_call(task, (struct call){.call = call, .out_response = out_response, .out_error = out_error}, request);
    stele_mirror_task_await_calls(task, next);
}

void stele_mirror_task_await_calls(struct stele_mirror_task *task, stele_mirror_step *next)
{
    task->next = next;
    if (task->error.err != STELE_OK || stele_list_is_empty(&task->calls))
        resume(task);
}

/* The metadata log. */

static void turn_begins(struct stele_active_turn *turn)
{
    struct stele_mirror_task *task = STELE_CONTAINER_OF(turn, struct stele_mirror_task, turn);
    if (task->active->node->phase != STELE_PHASE_SERVING)
        stele_mirror_task_fail(task, STELE_NOT_CONTROLLER, "the node is shutting down; retry when it is back");
    if (stele_mirrors_find(&stele_mirror_task_image(task)->mirrors, task->definition.name) != task->mirror)
        stele_mirror_task_fail(task, STELE_OPERATION_NOT_ATTEMPTED,
                               "another request has changed mirror %s meanwhile; repeat this one",
                               task->definition.name);
    if (task->error.err == STELE_OK)
        task->work(task, turn);
    if (task->error.err != STELE_OK)
        turn->count = 0;
    stele_active_write(turn);
}

static void turn_done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_mirror_task *task = STELE_CONTAINER_OF(turn, struct stele_mirror_task, turn);
    task->holds--;
    if (task->error.err == STELE_OK && err != STELE_OK)
        stele_active_explain(task->active, turn, err, &task->error);
    if (task->error.err == STELE_OK && task->has_changed_mirror)
        take_mirror(task);
    resume(task);
}

void stele_mirror_task_write(struct stele_mirror_task *task,
                             void (*work)(struct stele_mirror_task *task, struct stele_active_turn *turn),
                             stele_mirror_step *next)
{
    if (!stele_mirror_task_continues(task))
        return;
    task->work = work;
    task->doing = "writing to the metadata log";
    stele_mirror_task_hold(task, 1, next);
    task->has_changed_mirror = false;
    task->turn = (struct stele_active_turn){.begin = turn_begins, .done = turn_done};
    stele_active_take(task->active, &task->turn);
}

void stele_mirror_task_add(struct stele_mirror_task *task, const struct stele_metadata_record *record)
{
    task->has_changed_mirror = task->has_changed_mirror || record->kind == STELE_METADATA_MIRROR;
    if (stele_active_add(&task->turn, record) != STELE_OK)
        stele_mirror_task_fail_for_memory(task);
}

void stele_mirror_task_add_partition(struct stele_mirror_task *task, const struct stele_uuid *topic_id, int32_t number,
                                     const struct stele_partition_state *state)
{
    if (stele_active_add_partition(&task->turn, topic_id, number, state) != STELE_OK)
        stele_mirror_task_fail_for_memory(task);
}

void stele_mirror_task_add_binding(struct stele_mirror_task *task, const struct stele_uuid *topic_id,
                                   struct stele_mirror_binding binding)
{
    struct stele_metadata_record record = stele_binding_record(topic_id, &binding);
    record.u.mirrored_topic.mirror = task->definition.name;
    stele_mirror_task_add(task, &record);
}

/* This cluster's nodes. */

const struct stele_mirror_partition *stele_mirror_task_progress_of(const struct stele_mirror_task *task,
                                                                   const struct stele_image_topic *topic,
                                                                   int32_t number)
{
    const struct stele_mirror_partition *partition = stele_mirror_progress_find(task->progress, topic->name, number);
    return partition != NULL && partition->leader_epoch == topic->partitions[number].state.leader_epoch ? partition
                                                                                                        : NULL;
}

static void collected(void *arg)
{
    struct stele_mirror_task *task = arg;
    struct stele_mirror_partition *partitions = NULL;
    size_t count = 0;
    if (stele_mirror_progress_result(task->collection, &partitions, &count) != STELE_OK)
        stele_mirror_task_fail_for_memory(task);
    stele_mirror_task_wake(task, task->next);
}

void stele_mirror_task_collect_into(struct stele_mirror_task *task, struct stele_mirror_progress **inout_progress,
                                    stele_mirror_step *next)
{
    if (!stele_mirror_task_continues(task))
        return;
    stele_mirror_progress_free(*inout_progress);
    task->next = next;
    task->collection = *inout_progress =
        stele_mirror_progress_start(task->shard, task->definition.name, STELE_PROGRESS_CLUSTER, collected, task);
    if (task->collection == NULL) {
        stele_mirror_task_fail_for_memory(task);
        stele_mirror_task_end(task);
    }
}

void stele_mirror_task_collect(struct stele_mirror_task *task, stele_mirror_step *next)
{
    task->collected_wall_ms = stele_env_wall_ms(task->shard->env);
    task->doing = "collecting the progress of the partitions";
    stele_mirror_task_collect_into(task, &task->progress, next);
}

static void inquired(struct stele_log_inquiry *inquiry)
{
    struct stele_mirror_task *task = STELE_CONTAINER_OF(inquiry, struct inquiry, inquiry)->task;
    task->inquiry = NULL;
    if (inquiry->has_no_memory)
        stele_mirror_task_fail_for_memory(task);
    stele_mirror_task_wake(task, task->next);
}

void stele_mirror_task_inquire(struct stele_mirror_task *task, struct stele_asked_partition *partitions, size_t count,
                               stele_mirror_step *next)
{
    struct inquiry *inquiry = stele_mirror_task_array(task, 1, sizeof(*inquiry));
    if (!stele_mirror_task_continues(task))
        return;
    *inquiry = (struct inquiry){.inquiry = {.active = task->active,
                                            .arena = &task->arena,
                                            .partitions = partitions,
                                            .count = count,
                                            .done = inquired},
                                .task = task};
    task->next = next;
    task->doing = "reading the leader epochs of the partitions";
    task->inquiry = &inquiry->inquiry;
    stele_log_inquiry_begin(task->inquiry);
}
