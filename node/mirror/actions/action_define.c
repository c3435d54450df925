/* Creating, altering and deleting a mirror. */
#include "base/guard.h"
#include "node/mirror/actions/action_steps.h"
#include "node/mirror/definition/definition.h"
#include "node/mirror/poll/topic_sync.h"

#include <string.h>

static void check_definition(struct stele_mirror_task *task)
{
    struct stele_error error;
    if (stele_mirror_definition_check(task->arena.mem, &task->definition, &error) != STELE_OK)
        stele_mirror_task_fail(task, error.err, "%s", error.text);
    if ((task->definition.excluded_topics[0] != 0 || task->definition.excluded_groups[0] != 0) &&
        task->active->node->feature_level < STELE_FEATURE_MIRROR_EXCLUSIONS && STELE_GUARD(422))
        stele_mirror_task_fail(task, STELE_UNSUPPORTED_VERSION,
                               "exclusions need feature level %d, because release 0.5 would ignore them: upgrade every "
                               "node, then run: stele cluster level %d",
                               STELE_FEATURE_MIRROR_EXCLUSIONS, STELE_FEATURE_MIRROR_EXCLUSIONS);
}

static void check_room(struct stele_mirror_task *task)
{
    if (task->mirror == NULL && stele_mirror_task_image(task)->mirrors.count == STELE_MIRRORS_MAX)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "a cluster has at most %d mirrors; delete one that is promoted", STELE_MIRRORS_MAX);
}

void stele_action_take_definition(struct stele_mirror_action_run *run)
{
    run->task.definition = stele_mirror_definition_of(run->request);
    check_definition(&run->task);
    check_room(&run->task);
}

void stele_action_add_mirror(struct stele_mirror_task *task, bool is_promoted)
{
    const char *cluster_id =
        task->mirror != NULL ? task->mirror->source_cluster_id : stele_action_of(task)->response.source_cluster_id;
    check_room(task);
    if (task->mirror == NULL || task->mirror->is_promoted != is_promoted ||
        !stele_mirror_definition_equal(&task->mirror->definition, &task->definition))
        stele_mirror_task_add(task, &(struct stele_metadata_record){.kind = STELE_METADATA_MIRROR,
                                                                    .u.mirror = {.definition = task->definition,
                                                                                 .source_cluster_id = cluster_id,
                                                                                 .is_promoted = is_promoted}});
}

static void show_topics(struct stele_mirror_task *task)
{
    stele_action_show_survey(stele_action_of(task));
    stele_mirror_task_end(task);
}

/* Create. */

static void add_new_mirror(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    (void)turn;
    stele_action_add_mirror(task, false);
}

static void create_topics(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    run->is_committed = true;
    if (task->has_changed_mirror)
        stele_action_log(run,
                         stele_mirror_task_text(task, "created, with the source %.300s", task->definition.bootstrap));
    stele_topic_sync(task, false, show_topics);
}

static void warn_of_single_replicas(struct stele_mirror_task *task)
{
    struct stele_name_list single = {.count = 0};
    for (size_t i = 0; i < task->survey->count; i++) {
        const struct stele_mirror_topic *topic = &task->survey->topics[i].shown;
        if (topic->err == STELE_OK && !topic->is_bound && topic->replication_factor == 1)
            stele_name_list_add(&single, topic->name, -1);
    }
    if (single.count > 0 && task->definition.replication_factor == 0 && task->active->registry.count > 1)
        stele_action_warn(stele_action_of(task),
                          stele_mirror_task_text(task,
                                                 "these topics get only one replica, as at the source; --replicas "
                                                 "gives new topics more: %s",
                                                 stele_name_list_text(task, &single)));
}

/* A replication factor that the cluster cannot give would leave a mirror that copies nothing. */
static void write_new_mirror(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_show_survey(run);
    for (size_t i = 0; i < task->survey->count; i++) {
        const struct stele_mirror_topic *topic = &task->survey->topics[i].shown;
        if (topic->err == STELE_INVALID_REPLICATION_FACTOR)
            stele_mirror_task_fail(task, topic->err, "%s", topic->message);
    }
    warn_of_single_replicas(task);
    if (run->request->validate_only)
        stele_mirror_task_end(task);
    else
        stele_mirror_task_write(task, add_new_mirror, create_topics);
}

static void try_topics(struct stele_mirror_task *task)
{
    stele_topic_sync(task, true, write_new_mirror);
}

static void check_new_source(struct stele_mirror_task *task)
{
    stele_action_check_source(task, try_topics);
}

void stele_action_create(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const struct stele_mirror *mirror = task->mirror;
    const struct stele_mirror_definition requested = stele_mirror_definition_of(run->request);
    const char *name = task->definition.name;
    if (mirror != NULL && mirror->is_promoted)
        stele_mirror_task_fail(
            task, STELE_DUPLICATE_RESOURCE,
            "mirror %s already exists and is promoted; choose another name, or run: stele mirror delete %s", name,
            name);
    else if (mirror != NULL && !stele_mirror_definition_equal(&mirror->definition, &requested))
        stele_mirror_task_fail(task, STELE_DUPLICATE_RESOURCE,
                               "mirror %s already exists with another definition; alter it, or choose another name",
                               name);
    else if (mirror != NULL)
        stele_action_warn(run, "the mirror already exists with this definition");
    stele_action_take_definition(run);
    if (!run->request->validate_only && task->error.err == STELE_OK)
        stele_poll_hold(run->actions->pollers, &run->hold, name);
    stele_survey_read(task, (struct stele_survey_options){.checks_rights = true}, check_new_source);
}

/* Alter. */

static void add_altered_mirror(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    (void)turn;
    stele_action_add_mirror(task, task->mirror->is_promoted);
}

static void altered(struct stele_mirror_task *task)
{
    if (task->has_changed_mirror)
        stele_action_log(stele_action_of(task), task->definition.is_paused ? "altered; it is paused" : "altered");
    stele_mirror_task_end(task);
}

static void write_altered_mirror(struct stele_mirror_task *task)
{
    if (task->survey != NULL)
        stele_action_show_survey(stele_action_of(task));
    if (stele_action_of(task)->request->validate_only)
        stele_mirror_task_end(task);
    else
        stele_mirror_task_write(task, add_altered_mirror, altered);
}

static void try_altered_topics(struct stele_mirror_task *task)
{
    stele_topic_sync(task, true, write_altered_mirror);
}

static void check_altered_source(struct stele_mirror_task *task)
{
    stele_action_check_source(task, try_altered_topics);
}

/* Pausing, throttling and choosing groups work without the source, but a dry run checks the groups there. */
void stele_action_alter(struct stele_mirror_task *task)
{
    const struct stele_alter_mirror_request *request = stele_action_of(task)->request;
    const struct stele_mirror_definition *old = &task->mirror->definition;
    struct stele_mirror_definition *next = &task->definition;
    const struct stele_mirror_definition requested = stele_mirror_definition_of(request);
    char field[100];
    for (size_t i = 0; i < request->changed_count; i++) {
        if (!stele_mirror_definition_take(next, &requested, request->changed[i]))
            stele_mirror_task_fail(task, STELE_INVALID_REQUEST, "a mirror has no field '%s' that can be altered",
                                   stele_source_printable(request->changed[i], field, sizeof(field)));
    }
    check_definition(task);
    if (strcmp(next->bootstrap, old->bootstrap) != 0 || strcmp(next->client_config, old->client_config) != 0 ||
        !stele_mirror_definition_same_topics(next, old) || (next->copies_acls && !old->copies_acls) ||
        (request->validate_only && !stele_mirror_definition_same_groups(next, old)))
        stele_survey_read(task, (struct stele_survey_options){.checks_rights = true}, check_altered_source);
    else
        write_altered_mirror(task);
}

/* Delete. */

static void add_removal(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const char *name = task->definition.name;
    struct stele_name_list mirrored = {.count = 0};
    (void)turn;
    stele_action_choose(run);
    for (size_t i = 0; i < run->chosen_count; i++) {
        if (run->chosen[i].shown.state != STELE_MIRROR_NONE)
            stele_name_list_add(&mirrored, run->chosen[i].shown.name, -1);
    }
    if (mirrored.count > 0)
        stele_mirror_task_fail(
            task, STELE_POLICY_VIOLATION,
            "mirror %s still copies %s. Make them writable with stele mirror promote or stele mirror "
            "failover, or pause the mirror and delete them",
            name, stele_name_list_text(task, &mirrored));
    else if (!run->request->validate_only)
        stele_mirror_task_add(
            task, &(struct stele_metadata_record){
                      .kind = STELE_METADATA_MIRROR,
                      .u.mirror = {.definition = task->definition, .source_cluster_id = "", .is_removed = true}});
}

static void deleted(struct stele_mirror_task *task)
{
    if (task->has_changed_mirror)
        stele_action_log(stele_action_of(task), "deleted");
    stele_mirror_task_end(task);
}

void stele_action_delete(struct stele_mirror_task *task)
{
    stele_mirror_task_write(task, add_removal, deleted);
}
