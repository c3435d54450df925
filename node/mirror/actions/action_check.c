/* Checks a new or changed definition against the source: its APIs, the mirror's rights, and what the patterns select.
 */
#include "coordinator/groups.h"
#include "node/mirror/actions/action_steps.h"
#include "node/mirror/inventory/group_reader.h"

enum { KAFKA_ANY = 1, KAFKA_RESOURCE_CLUSTER = 4, NAMED_ITEMS_MAX = 10 };

struct stele_definition_check {
    struct stele_group_reader reader;
    struct stele_mirror_action_run *run;
    struct stele_refused_groups refused;
    stele_mirror_step *next;
};

static struct stele_definition_check *check_of(struct stele_group_reader *reader)
{
    return STELE_CONTAINER_OF(reader, struct stele_definition_check, reader);
}

static void warn_of_items(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    char shown[300];
    for (size_t i = 0; i < run->unmatched.count && i < NAMED_ITEMS_MAX; i++) {
        const struct stele_mirror_item *item = &run->unmatched.items[i];
        stele_action_warn(run, stele_mirror_task_text(task, "no %s of the source matches the %s '%s'",
                                                      item->is_group ? "group" : "topic",
                                                      item->is_exclusion ? "exclusion" : "item",
                                                      stele_source_printable(item->text, shown, sizeof(shown))));
    }
    if (run->unmatched.count > NAMED_ITEMS_MAX)
        stele_action_warn(run, stele_mirror_task_text(task, "%zu more items match nothing; -o json lists all",
                                                      run->unmatched.count - NAMED_ITEMS_MAX));
}

static void finish(struct stele_definition_check *check)
{
    struct stele_mirror_action_run *run = check->run;
    struct stele_mirror_task *task = &run->task;
    struct stele_error why;
    warn_of_items(run);
    for (size_t i = 0; i < check->refused.count && i < NAMED_ITEMS_MAX; i++) {
        stele_refused_group_explain(check->refused.patterns[i], &why);
        stele_action_warn(run, stele_mirror_task_text(task, "%s", why.text));
    }
    run->refused_groups = stele_refused_groups_list(&check->refused, &task->arena);
    run->refused_group_count = run->refused_groups != NULL ? check->refused.count : 0;
    if (run->refused_groups == NULL)
        stele_mirror_task_fail_for_memory(task);
    if (stele_mirror_task_continues(task))
        check->next(task);
}

/* The groups. Only those with an id that cannot be stored have their offsets read. */

static bool has_bad_id(struct stele_group_reader *reader, const char *group_id)
{
    struct stele_error error;
    (void)reader;
    return stele_group_id_check(group_id, &error) != STELE_OK;
}

static void take_groups(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count)
{
    struct stele_definition_check *check = check_of(reader);
    for (size_t i = 0; i < count; i++) {
        const struct kafka_offset_fetch_response_groups *group = groups[i].offsets;
        size_t at = 0;
        while (at < group->topics_count && stele_survey_find(check->run->task.survey, group->topics[at].name) == NULL)
            at++;
        if (at < group->topics_count)
            stele_refused_groups_add(&check->refused, group->group_id);
    }
    stele_group_reader_next(reader);
}

/* Records can be copied without the groups, and every poll reports such an error until it is gone. */
static void groups_read(struct stele_group_reader *reader)
{
    struct stele_mirror_action_run *run = check_of(reader)->run;
    struct stele_mirror_task *task = &run->task;
    if (reader->error.err != STELE_OK)
        stele_action_warn(run, stele_mirror_task_text(task, "the groups cannot be checked: %s", reader->error.text));
    else if (stele_mirror_selection_unmatched(&reader->selection, &task->arena, &run->unmatched) != STELE_OK)
        stele_mirror_task_fail_for_memory(task);
    finish(check_of(reader));
}

static void read_groups(struct stele_mirror_task *task)
{
    struct stele_definition_check *check = stele_action_of(task)->check;
    if (task->definition.groups[0] == 0) {
        finish(check);
        return;
    }
    task->doing = "listing the source's groups";
    check->reader = (struct stele_group_reader){.mem = task->arena.mem,
                                                .source = task->source,
                                                .pattern = task->definition.groups,
                                                .excluded = task->definition.excluded_groups,
                                                .brokers = task->survey->brokers,
                                                .broker_count = task->survey->broker_count,
                                                .wants = has_bad_id,
                                                .batch = take_groups,
                                                .done = groups_read};
    stele_group_reader_begin(&check->reader);
}

/* The APIs, the rights and the topics. */

/* A source without an authorizer has no ACLs to copy, which is no error. */
static void take_acls(struct stele_mirror_task *task, const union kafka_response *response)
{
    if (response->describe_acls.error_code == STELE_CLUSTER_AUTHORIZATION_FAILED)
        stele_mirror_task_fail_source(task, STELE_SOURCE_DESCRIBE_ACLS, response->describe_acls.error_code, "");
}

static void check_topics(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list kept = {.count = 0};
    for (size_t i = 0; i < task->survey->count; i++) {
        const struct stele_surveyed_topic *topic = &task->survey->topics[i];
        if (topic->is_right_missing)
            stele_mirror_task_fail(task, STELE_INVALID_CONFIG, "%s", topic->shown.message);
        if (topic->is_deselected && stele_mirror_state_follows_source(topic->shown.state))
            stele_name_list_add(&kept, topic->shown.name, -1);
    }
    if (task->survey->count == 0)
        stele_action_warn(run,
                          "no topic of the source matches the pattern yet. The pattern must match a whole name, and "
                          "the source lists only the topics on which the mirror's principal has the ACL Describe");
    if (kept.count > 0)
        stele_action_warn(run, stele_mirror_task_text(task,
                                                      "these topics are no longer selected, but are still copied until "
                                                      "you delete or promote them here: %s",
                                                      stele_name_list_text(task, &kept)));
    run->unmatched = task->survey->unmatched;
}

void stele_action_check_source(struct stele_mirror_task *task, stele_mirror_step *next)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const union kafka_request request = {.describe_acls = {.resource_type_filter = KAFKA_RESOURCE_CLUSTER,
                                                           .pattern_type_filter = KAFKA_ANY,
                                                           .operation = KAFKA_ANY,
                                                           .permission_type = KAFKA_ANY}};
    struct stele_error error;
    run->response.source_cluster_id = stele_mirror_task_text(task, "%s", stele_source_cluster_id(task->source));
    stele_action_show_survey(run);
    if (task->mirror == NULL && stele_source_check_apis(task->source, &error) != STELE_OK)
        stele_mirror_task_fail(task, STELE_INVALID_CONFIG, "%s", error.text);
    check_topics(run);
    run->check = stele_mirror_task_array(task, 1, sizeof(*run->check));
    if (run->check != NULL) {
        run->check->run = run;
        run->check->next = next;
    }
    if (task->definition.copies_acls)
        stele_mirror_task_call(task, STELE_SOURCE_DESCRIBE_ACLS, STELE_SOURCE_ANY_BROKER, &request, take_acls);
    stele_mirror_task_await_calls(task, read_groups);
}

void stele_action_cancel_check(struct stele_mirror_action_run *run)
{
    if (run->check != NULL)
        stele_group_reader_deinit(&run->check->reader);
    run->check = NULL;
}
