/* Creating, altering and deleting a mirror. */
#include "node/mirror/action_steps.h"
#include "node/mirror/definition.h"
#include "node/mirror/topic_sync.h"

#include <string.h>

enum { KAFKA_ANY = 1, KAFKA_RESOURCE_CLUSTER = 4 };

static void check_definition(struct stele_mirror_task *task)
{
    struct stele_error error;
    if (stele_mirror_definition_check(task->arena.mem, &task->definition, &error) != STELE_OK)
        stele_mirror_task_fail(task, error.err, "%s", error.text);
}

static void check_room(struct stele_mirror_task *task)
{
    if (task->mirror == NULL && stele_mirror_task_image(task)->mirrors.count == STELE_MIRRORS_MAX)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "a cluster has at most %d mirrors; delete one that is promoted", STELE_MIRRORS_MAX);
}

void stele_action_take_definition(struct stele_mirror_action_run *run)
{
    run->task.definition = run->request->definition;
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

/* A source without an authorizer has no ACLs to copy, which is no error. */
static void take_acls(struct stele_mirror_task *task, const union kafka_response *response)
{
    if (response->describe_acls.error_code == STELE_CLUSTER_AUTHORIZATION_FAILED)
        stele_mirror_task_fail_source(task, STELE_SOURCE_DESCRIBE_ACLS, response->describe_acls.error_code, "");
}

void stele_action_check_rights(struct stele_mirror_task *task, stele_mirror_step *next)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const union kafka_request request = {.describe_acls = {.resource_type_filter = KAFKA_RESOURCE_CLUSTER,
                                                           .pattern_type_filter = KAFKA_ANY,
                                                           .operation = KAFKA_ANY,
                                                           .permission_type = KAFKA_ANY}};
    run->response.source_cluster_id = stele_mirror_task_text(task, "%s", stele_source_cluster_id(task->source));
    stele_action_show_survey(run);
    for (size_t i = 0; i < task->survey->count; i++) {
        if (task->survey->topics[i].is_right_missing)
            stele_mirror_task_fail(task, STELE_INVALID_CONFIG, "%s", task->survey->topics[i].shown.message);
    }
    if (task->survey->count == 0)
        stele_action_warn(run,
                          "no topic of the source matches the pattern yet. The pattern must match a whole name, and "
                          "the source lists only the topics on which the mirror's principal has the ACL Describe");
    if (task->definition.copies_acls)
        stele_mirror_task_call(task, STELE_SOURCE_DESCRIBE_ACLS, STELE_SOURCE_ANY_BROKER, &request, take_acls);
    stele_mirror_task_await_calls(task, next);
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
    stele_action_check_rights(task, try_topics);
}

void stele_action_create(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const struct stele_mirror *mirror = task->mirror;
    const char *name = task->definition.name;
    if (mirror != NULL && mirror->is_promoted)
        stele_mirror_task_fail(
            task, STELE_DUPLICATE_RESOURCE,
            "mirror %s already exists and is promoted; choose another name, or run: stele mirror delete %s", name,
            name);
    else if (mirror != NULL && !stele_mirror_definition_equal(&mirror->definition, &run->request->definition))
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
    stele_action_check_rights(task, try_altered_topics);
}

/* Pausing and throttling work without the source. */
void stele_action_alter(struct stele_mirror_task *task)
{
    const struct stele_alter_mirror_request *request = stele_action_of(task)->request;
    const struct stele_mirror_definition *old = &task->mirror->definition;
    struct stele_mirror_definition *next = &task->definition;
    char field[100];
    for (size_t i = 0; i < request->changed_count; i++) {
        if (!stele_mirror_definition_take(next, &request->definition, request->changed[i]))
            stele_mirror_task_fail(task, STELE_INVALID_REQUEST, "a mirror has no field '%s' that can be altered",
                                   stele_source_printable(request->changed[i], field, sizeof(field)));
    }
    check_definition(task);
    if (strcmp(next->bootstrap, old->bootstrap) != 0 || strcmp(next->client_config, old->client_config) != 0 ||
        strcmp(next->topics, old->topics) != 0 || (next->copies_acls && !old->copies_acls))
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
