#include "node/mirror/poll/topic_sync.h"

#include "node/controller/admission.h"
#include "node/controller/topic_ops.h"
#include "node/core/settings.h"

#include <stdio.h>

enum { BATCH_TOPICS = 100, SMALL_PARTITIONS = 16 };

enum need { NEEDS_NOTHING, NEEDS_CREATION, NEEDS_CONFIGS, NEEDS_PARTITIONS };

/* The image may have changed since the survey. */
static enum need need_of(const struct stele_mirror_task *task, const struct stele_surveyed_topic *topic)
{
    const struct stele_image *image = stele_mirror_task_image(task);
    const struct stele_image_topic *local = stele_image_topic_named(image, topic->shown.name);
    if (!topic->has_configs || topic->shown.err != STELE_OK)
        return NEEDS_NOTHING;
    if (local == NULL)
        return topic->shown.is_bound ||
                       stele_image_is_retired(image, task->definition.name, &topic->shown.source_topic_id)
                   ? NEEDS_NOTHING
                   : NEEDS_CREATION;
    if (!stele_mirror_task_owns(task, local) ||
        !stele_uuid_equal(&local->binding->source_topic_id, &topic->shown.source_topic_id) ||
        !stele_mirror_state_follows_source(stele_image_mirror_state(local)))
        return NEEDS_NOTHING;
    if (local->partition_count < topic->partition_count)
        return NEEDS_PARTITIONS;
    for (int at = 0; at < STELE_COPIED_CONFIGS; at++) {
        if (stele_copied_config_differs(&topic->configs, at, local))
            return NEEDS_CONFIGS;
    }
    return NEEDS_NOTHING;
}

static const char *client_of(const struct stele_mirror_task *task, char out[STELE_BUDGET_CLIENT_BYTES])
{
    (void)snprintf(out, STELE_BUDGET_CLIENT_BYTES, "mirror %.64s", task->definition.name);
    return out;
}

/* Creates the topic, or adds its missing partitions. */
static enum stele_err make_partitions(struct stele_mirror_task *task, struct stele_active_turn *turn,
                                      struct stele_surveyed_topic *topic, bool is_growth, struct stele_error *error)
{
    struct stele_mirror_survey *survey = task->survey;
    struct stele_setting_pair settings[STELE_COPIED_CONFIGS];
    char client[STELE_BUDGET_CLIENT_BYTES];
    const int32_t factor = task->definition.replication_factor;
    const struct stele_topic_source source = {.mirror = task->definition.name,
                                              .topic_id = topic->shown.source_topic_id,
                                              .leader_epochs = topic->leader_epochs,
                                              .may_lower_factor = factor == 0 && !is_growth};
    struct stele_topic_make make = {.active = task->active,
                                    .name = topic->shown.name,
                                    .is_growth = is_growth,
                                    .partition_count = topic->partition_count,
                                    .replication_factor = factor != 0 ? factor : topic->replication_factor,
                                    .settings = settings,
                                    .source = &source,
                                    .client = client_of(task, client)};
    for (int at = 0; at < STELE_COPIED_CONFIGS && !is_growth; at++) {
        if (topic->configs.overrides[at] != NULL)
            settings[make.setting_count++] = (struct stele_setting_pair){.name = stele_copied_config_name(at),
                                                                         .value = topic->configs.overrides[at]};
    }
    /* Near the budget a check visits every partition, so once a small topic is refused, the others are not tried. */
    if (survey->budget_error.err != STELE_OK) {
        *error = survey->budget_error;
        return error->err;
    }
    const int count = turn->count;
    enum stele_err err = stele_topic_make_in(&make, turn);
    if (err == STELE_OK && survey->planned_bytes > 0)
        err = stele_admit_planned_turn(turn, survey->planned_bytes, make.client, &make.error);
    if (err != STELE_OK)
        turn->count = count;
    else if (!is_growth)
        topic->shown.replication_factor = make.replication_factor;
    *error = make.error;
    if (err == STELE_POLICY_VIOLATION && topic->partition_count - make.first <= SMALL_PARTITIONS)
        survey->budget_error = make.error;
    if (err == STELE_OK)
        survey->new_partitions += topic->partition_count - make.first;
    return err;
}

static enum stele_err check_configs(const struct stele_mirror_task *task, const struct stele_surveyed_topic *topic,
                                    struct stele_error *error)
{
    const char *names[STELE_COPIED_CONFIGS], *values[STELE_COPIED_CONFIGS];
    struct stele_log_config config;
    int count = 0;
    for (int at = 0; at < STELE_COPIED_CONFIGS; at++) {
        names[count] = stele_copied_config_name(at);
        values[count] = topic->configs.overrides[at];
        count += values[count] != NULL;
    }
    stele_node_log_config(task->active->node->settings, &config);
    enum stele_err err = stele_node_overlay_log_config(names, values, count, &config, error);
    return err == STELE_OK ? stele_node_check_log_config(&config, error) : err;
}

static enum stele_err change_configs(struct stele_mirror_task *task, struct stele_active_turn *turn,
                                     const struct stele_surveyed_topic *topic, struct stele_error *error)
{
    const struct stele_image_topic *local = stele_image_topic_named(stele_mirror_task_image(task), topic->shown.name);
    char client[STELE_BUDGET_CLIENT_BYTES];
    const int count = turn->count;
    enum stele_err err = check_configs(task, topic, error);
    for (int at = 0; at < STELE_COPIED_CONFIGS && err == STELE_OK; at++) {
        if (stele_copied_config_differs(&topic->configs, at, local))
            stele_mirror_task_add(
                task, &(struct stele_metadata_record){.kind = STELE_METADATA_SETTING,
                                                      .u.setting = {.scope = STELE_SUBJECT_TOPIC,
                                                                    .subject = topic->shown.name,
                                                                    .name = stele_copied_config_name(at),
                                                                    .value = topic->configs.overrides[at]}});
    }
    if (err == STELE_OK && turn->count > count)
        err = stele_admit_turn(turn, client_of(task, client), error);
    if (err != STELE_OK)
        turn->count = count;
    return err;
}

static void sync_topic(struct stele_mirror_task *task, struct stele_active_turn *turn,
                       struct stele_surveyed_topic *topic, enum need need)
{
    struct stele_error error;
    if (need != NEEDS_CREATION && change_configs(task, turn, topic, &error) != STELE_OK)
        stele_survey_refuse(task, topic, error.err,
                            stele_mirror_task_text(task, "its configs are not copied: %.400s", error.text));
    if (need != NEEDS_CONFIGS && make_partitions(task, turn, topic, need == NEEDS_PARTITIONS, &error) != STELE_OK)
        stele_survey_refuse(
            task, topic, error.err,
            need == NEEDS_CREATION
                ? error.text
                : stele_mirror_task_text(task, "its new partitions are not copied: %.400s", error.text));
}

static void add_batch(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_survey *survey = task->survey;
    const int64_t partitions_before = survey->new_partitions;
    for (int count = 0; survey->cursor < survey->count && count < BATCH_TOPICS; survey->cursor++) {
        struct stele_surveyed_topic *topic = &survey->topics[survey->cursor];
        const enum need need = need_of(task, topic);
        if (need == NEEDS_NOTHING)
            continue;
        if (count++ > 0 &&
            survey->new_partitions - partitions_before + topic->partition_count > STELE_MIRROR_BATCH_PARTITIONS)
            break;
        sync_topic(task, turn, topic, need);
        topic->is_changed = !survey->is_dry_run && topic->shown.err == STELE_OK;
    }
    if (survey->is_dry_run) {
        survey->planned_bytes += stele_admission_bytes(turn);
        turn->count = 0;
    }
}

/* Shows and logs what has been committed. */
static void finish(struct stele_mirror_task *task)
{
    struct stele_mirror_survey *survey = task->survey;
    struct stele_env *env = task->active->shard->env;
    for (struct stele_surveyed_topic *topic = survey->topics; topic < survey->topics + survey->count; topic++) {
        const struct stele_image_topic *local =
            stele_image_topic_named(stele_mirror_task_image(task), topic->shown.name);
        struct stele_mirror_topic *shown = &topic->shown;
        if (!stele_mirror_task_owns(task, local))
            continue;
        if (topic->is_changed && !shown->is_bound)
            stele_trace(env, STELE_TRACE_TOPIC_CREATED, shown->name, NULL, local->partition_count, 0, 0);
        else if (topic->is_changed && shown->partition_count < local->partition_count)
            stele_trace(env, STELE_TRACE_TOPIC_GREW, shown->name, NULL, local->partition_count, 0, 0);
        else if (topic->is_changed)
            stele_trace(
                env, STELE_TRACE_MIRROR_CHANGED, task->definition.name,
                stele_mirror_task_text(task, "the configs of topic %s follow a change at the source", shown->name), 0,
                0, 0);
        shown->is_bound = true;
        shown->topic_id = local->topic_id;
        shown->partition_count = local->partition_count;
        shown->state = stele_image_mirror_state(local);
    }
    if (stele_mirror_task_continues(task))
        survey->next(task);
}

static void write_batch(struct stele_mirror_task *task)
{
    struct stele_mirror_survey *survey = task->survey;
    while (survey->cursor < survey->count && need_of(task, &survey->topics[survey->cursor]) == NEEDS_NOTHING)
        survey->cursor++;
    if (survey->cursor < survey->count)
        stele_mirror_task_write(task, add_batch, write_batch);
    else
        finish(task);
}

void stele_topic_sync(struct stele_mirror_task *task, bool is_dry_run, stele_mirror_step *next)
{
    struct stele_mirror_survey *survey = task->survey;
    survey->cursor = 0;
    survey->new_partitions = survey->planned_bytes = 0;
    survey->budget_error.err = STELE_OK;
    survey->is_dry_run = is_dry_run;
    survey->next = next;
    write_batch(task);
}
