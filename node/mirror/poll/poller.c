#include "node/mirror/poll/poller.h"

#include "node/mirror/copiers/acl_copier.h"
#include "node/mirror/copiers/offset_copier.h"
#include "node/mirror/poll/caught_up.h"
#include "node/mirror/poll/poll_report.h"
#include "node/mirror/poll/poller_offsets.h"
#include "node/mirror/poll/topic_sync.h"

#include <stdio.h>
#include <string.h>

struct poller {
    struct stele_list link;
    struct stele_mirror_pollers *pollers;
    struct stele_mirror *mirror; /* a reference; NULL: it is freed when its poll has ended */
    char name[STELE_MIRROR_NAME_BYTES];
    struct stele_timer timer;
    struct stele_poll_report report;
    struct stele_offset_copier offsets;
    struct stele_acl_surplus surplus;

    /* The poll under way. */
    struct stele_mirror_task task;
    struct stele_error copy_error; /* of the offsets or the ACLs, after which the poll goes on */
    bool is_aborted;
};

static struct poller *poller_of(struct stele_mirror_task *task)
{
    return STELE_CONTAINER_OF(task, struct poller, task);
}

static struct stele_shard *shard_of(const struct poller *poller)
{
    return poller->pollers->active->shard;
}

static void poll_after(struct poller *poller, int64_t ms)
{
    stele_shard_arm(shard_of(poller), &poller->timer, stele_env_mono_ms(shard_of(poller)->env) + ms);
}

static void poller_free(struct poller *poller)
{
    stele_list_remove(&poller->link);
    stele_timer_cancel(shard_of(poller)->wheel, &poller->timer);
    stele_mirror_task_drop(&poller->task);
    stele_offset_copier_deinit(&poller->offsets, shard_of(poller)->env->mem);
    stele_poll_report_deinit(&poller->report);
    stele_acl_surplus_deinit(&poller->surplus);
    stele_mirror_unref(poller->mirror);
    stele_mem_free(shard_of(poller)->env->mem, poller);
}

/* A poll, from its last step to its first. */

static void note_result(struct poller *poller)
{
    struct stele_env *env = shard_of(poller)->env;
    struct stele_poll_report *report = &poller->report;
    const struct stele_error *error = poller->task.error.err != STELE_OK ? &poller->task.error : &poller->copy_error;
    if (error->err == STELE_OK)
        report->success_ms = stele_env_mono_ms(env);
    else
        STELE_METRIC_ADD(env->metrics, mirror_poll_errors, 1);
    if (error->err != report->error.err)
        stele_trace(env, error->err != STELE_OK ? STELE_TRACE_MIRROR_FAILED : STELE_TRACE_MIRROR_CHANGED, poller->name,
                    error->err != STELE_OK ? error->text : "the source is polled without an error again", 0, 0, 0);
    report->error = *error;
}

static void poll_ended(struct stele_mirror_task *task)
{
    struct poller *poller = poller_of(task);
    const int64_t pause_ms = stele_max_i64(stele_settings_int(task->active->node->settings, "mirror.poll.interval.ms"),
                                           task->survey != NULL ? (int64_t)task->survey->count : 0);
    if (!poller->is_aborted)
        note_result(poller);
    stele_mirror_task_drop(task);
    if (poller->mirror == NULL)
        poller_free(poller);
    else
        poll_after(poller, poller->is_aborted ? 0 : pause_ms);
}

static void offsets_copied(struct stele_mirror_task *task, const struct stele_offset_copy_result *result)
{
    struct poller *poller = poller_of(task);
    poller->copy_error = result->error;
    stele_poll_report_take_groups(&poller->report, task, result);
    if (task->definition.copies_acls)
        stele_acls_copy(task, &poller->surplus, &poller->copy_error, stele_mirror_task_end);
    else
        stele_mirror_task_end(task);
}

static void copy_offsets(struct stele_mirror_task *task)
{
    const struct stele_offset_copy copy = {
        .copier = &poller_of(task)->offsets, .groups = task->definition.groups, .done = offsets_copied};
    stele_offsets_copy(task, &copy);
}

static void topics_synced(struct stele_mirror_task *task)
{
    stele_poll_report_take_topics(&poller_of(task)->report, task);
    stele_caught_up_renew(task, copy_offsets);
}

static void sync_topics(struct stele_mirror_task *task)
{
    stele_topic_sync(task, false, topics_synced);
}

static bool is_held(const struct poller *poller)
{
    const struct stele_list *holds = &poller->pollers->holds;
    for (struct stele_list *at = holds->next; at != holds; at = at->next) {
        if (strcmp(STELE_CONTAINER_OF(at, struct stele_poll_hold, link)->name, poller->name) == 0)
            return true;
    }
    return false;
}

static bool needs_source(const struct poller *poller)
{
    const struct stele_image_topic *topic = poller->pollers->active->mlog->image.by_name;
    while (poller->mirror->is_promoted && topic != NULL &&
           !(stele_mirror_state_follows_source(stele_image_mirror_state(topic)) &&
             strcmp(topic->binding->mirror, poller->name) == 0))
        topic = topic->by_name.next;
    return !poller->mirror->definition.is_paused && (!poller->mirror->is_promoted || topic != NULL);
}

/* If it does not poll, it waits for the release or for a change of the mirror. */
static void begin_poll(struct stele_timer *timer)
{
    struct poller *poller = STELE_CONTAINER_OF(timer, struct poller, timer);
    if (is_held(poller))
        return;
    if (!needs_source(poller)) {
        poller->report.error = (struct stele_error){.err = STELE_OK};
        return;
    }
    poller->is_aborted = false;
    poller->copy_error = (struct stele_error){.err = STELE_OK};
    stele_mirror_task_begin(&poller->task, poller->pollers->active, poller->name, poll_ended);
    stele_survey_read(&poller->task, (struct stele_survey_options){.adopts = false}, sync_topics);
}

/* The pollers. */

/* Polls anew as soon as it can, or frees a poller without a mirror. */
static void restart(struct poller *poller)
{
    poller->is_aborted = true;
    if (poller->task.is_running)
        stele_mirror_task_abort(&poller->task, STELE_CANCELLED, "the poll was cancelled");
    else if (poller->mirror == NULL)
        poller_free(poller);
    else
        poll_after(poller, 0);
}

static struct poller *find(const struct stele_mirror_pollers *pollers, const char *name)
{
    for (struct stele_list *at = pollers->pollers.next; at != &pollers->pollers; at = at->next) {
        struct poller *poller = STELE_CONTAINER_OF(at, struct poller, link);
        if (poller->mirror != NULL && strcmp(poller->name, name) == 0)
            return poller;
    }
    return NULL;
}

const struct stele_offset_copier *stele_poller_offsets(const struct stele_mirror_pollers *pollers, const char *name)
{
    const struct poller *poller = find(pollers, name);
    return poller != NULL ? &poller->offsets : NULL;
}

const struct stele_acl_surplus *stele_poller_surplus(const struct stele_mirror_pollers *pollers, const char *name)
{
    const struct poller *poller = find(pollers, name);
    return poller != NULL ? &poller->surplus : NULL;
}

static bool add_poller(struct stele_mirror_pollers *pollers, struct stele_mirror *mirror)
{
    struct stele_mem *mem = pollers->active->shard->env->mem;
    struct poller *poller = stele_mem_alloc(mem, STELE_MEM_MIRRORS, sizeof(*poller));
    if (poller == NULL)
        return false;
    poller->pollers = pollers;
    poller->mirror = stele_mirror_ref(mirror);
    (void)snprintf(poller->name, sizeof(poller->name), "%s", mirror->definition.name);
    stele_timer_init(&poller->timer, begin_poll);
    stele_poll_report_init(&poller->report, mem);
    stele_list_push(&pollers->pollers, &poller->link);
    poll_after(poller, 0);
    return true;
}

void stele_mirror_pollers_look(struct stele_mirror_pollers *pollers)
{
    enum { RETRY_MS = 100 };
    const struct stele_active *active = pollers->active;
    const struct stele_mirrors *mirrors = &active->mlog->image.mirrors;
    const bool is_on = active->is_active && active->node->phase == STELE_PHASE_SERVING;
    for (struct stele_list *at = pollers->pollers.next; at != &pollers->pollers;) {
        struct poller *poller = STELE_CONTAINER_OF(at, struct poller, link);
        struct stele_mirror *mirror = is_on ? stele_mirrors_find(mirrors, poller->name) : NULL;
        at = at->next;
        if (poller->mirror == NULL || poller->mirror == mirror)
            continue;
        if (mirror != NULL)
            stele_poll_report_redefine(&poller->report, &poller->mirror->definition, &mirror->definition);
        stele_mirror_unref(poller->mirror);
        poller->mirror = mirror != NULL ? stele_mirror_ref(mirror) : NULL;
        restart(poller);
    }
    for (size_t i = 0; is_on && i < mirrors->count; i++) {
        if (find(pollers, mirrors->all[i]->definition.name) == NULL && !add_poller(pollers, mirrors->all[i]))
            stele_shard_arm(active->shard, &pollers->timer, stele_env_mono_ms(active->shard->env) + RETRY_MS);
    }
}

static void look_again(struct stele_timer *timer)
{
    stele_mirror_pollers_look(STELE_CONTAINER_OF(timer, struct stele_mirror_pollers, timer));
}

void stele_mirror_pollers_init(struct stele_mirror_pollers *pollers, struct stele_active *active)
{
    pollers->active = active;
    stele_list_init(&pollers->pollers);
    stele_list_init(&pollers->holds);
    stele_timer_init(&pollers->timer, look_again);
}

void stele_mirror_pollers_deinit(struct stele_mirror_pollers *pollers)
{
    stele_timer_cancel(pollers->active->shard->wheel, &pollers->timer);
    while (!stele_list_is_empty(&pollers->pollers))
        poller_free(STELE_CONTAINER_OF(pollers->pollers.next, struct poller, link));
}

void stele_poll_hold(struct stele_mirror_pollers *pollers, struct stele_poll_hold *hold, const char *name)
{
    struct poller *poller = find(pollers, name);
    hold->name = name;
    stele_list_push(&pollers->holds, &hold->link);
    if (poller != NULL)
        restart(poller);
}

void stele_poll_release(struct stele_mirror_pollers *pollers, struct stele_poll_hold *hold)
{
    if (hold->name == NULL)
        return;
    struct poller *poller = find(pollers, hold->name);
    stele_list_remove(&hold->link);
    hold->name = NULL;
    if (poller != NULL && !poller->task.is_running)
        poll_after(poller, 0);
}

enum stele_err stele_mirror_pollers_describe(const struct stele_mirror_pollers *pollers,
                                             const struct stele_mirror *mirror, struct stele_arena *arena,
                                             struct stele_described_mirror *out_mirror)
{
    const struct stele_poll_report none = {.success_ms = -1};
    const struct poller *poller = find(pollers, mirror->definition.name);
    return stele_poll_report_describe(poller != NULL ? &poller->report : &none, &pollers->active->mlog->image, mirror,
                                      stele_env_mono_ms(pollers->active->shard->env), arena, out_mirror);
}
