#include "node/mirror/poll/caught_up.h"

#include "node/core/settings.h"
#include "node/mirror/survey/survey.h"

#include <string.h>

enum { RENEWALS = 8, INTERVAL_MS_MIN = 1000 };

/* The time between two renewals; -1: the topic needs none. */
static int64_t interval_ms(const struct stele_mirror_task *task, const struct stele_image_topic *topic)
{
    const struct stele_settings *settings = task->active->node->settings;
    if (!stele_mirror_task_owns(task, topic) || stele_image_mirror_state(topic) != STELE_MIRROR_COPYING)
        return -1;
    const struct stele_image_change *policy = stele_image_setting(&topic->settings, "cleanup.policy");
    const struct stele_image_change *retention = stele_image_setting(&topic->settings, "delete.retention.ms");
    if (strstr(policy != NULL ? policy->value : stele_settings_text(settings, "log.cleanup.policy"), "compact") == NULL)
        return -1;
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    int64_t ms = 0;
    if (retention == NULL ||
        stele_settings_topic_number(rows, count, retention->name, retention->value, &ms, NULL) != STELE_OK)
        ms = stele_settings_int(settings, "log.cleaner.delete.retention.ms");
    return stele_max_i64(ms / RENEWALS, INTERVAL_MS_MIN);
}

static bool is_due(const struct stele_mirror_task *task, const struct stele_image_topic *topic, int64_t time_ms)
{
    const int64_t ms = interval_ms(task, topic);
    return ms >= 0 && time_ms - topic->binding->caught_up_ms >= ms;
}

/* The latest time at which every partition is known to have had all of the source's records; 0: there is none. */
static int64_t caught_up_ms(const struct stele_mirror_task *task, const struct stele_image_topic *topic)
{
    int64_t age_ms = 0;
    for (int32_t number = 0; number < topic->partition_count; number++) {
        const struct stele_mirror_partition *partition = stele_mirror_task_progress_of(task, topic, number);
        if (partition == NULL || partition->stop != STELE_MIRROR_RUNNING || partition->lag_ms < 0 ||
            partition->contact_age_ms < 0)
            return 0;
        age_ms = stele_max_i64(age_ms, stele_max_i64(partition->lag_ms, partition->contact_age_ms));
    }
    return task->collected_wall_ms - age_ms;
}

static void add_bindings(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    const struct stele_image_topic *topic = stele_mirror_task_image(task)->by_name;
    for (; topic != NULL && turn->count < STELE_MIRROR_BATCH_PARTITIONS; topic = topic->by_name.next) {
        const int64_t time_ms = is_due(task, topic, task->collected_wall_ms) ? caught_up_ms(task, topic) : 0;
        if (time_ms <= 0 || !is_due(task, topic, time_ms))
            continue;
        struct stele_mirror_binding binding = *topic->binding;
        binding.caught_up_ms = time_ms;
        stele_mirror_task_add_binding(task, &topic->topic_id, binding);
    }
}

static void write_bindings(struct stele_mirror_task *task)
{
    stele_mirror_task_write(task, add_bindings, task->survey->next);
}

void stele_caught_up_renew(struct stele_mirror_task *task, stele_mirror_step *next)
{
    const int64_t now_ms = stele_env_wall_ms(task->active->shard->env);
    const struct stele_image_topic *topic = stele_mirror_task_image(task)->by_name;
    while (topic != NULL && !is_due(task, topic, now_ms))
        topic = topic->by_name.next;
    task->survey->next = next;
    if (topic != NULL)
        stele_mirror_task_collect(task, write_bindings);
    else
        next(task);
}
