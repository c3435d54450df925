#include "node/mirror/actions/action_steps.h"

#include "base/sort.h"

#include <stdio.h>
#include <string.h>

void stele_name_list_add(struct stele_name_list *list, const char *name, int32_t partition)
{
    enum { SHOWN_MAX = 5 };
    char printable[200], item[220];
    if (list->count++ > list->shown || list->shown == SHOWN_MAX)
        return;
    (void)stele_source_printable(name, printable, sizeof(printable));
    const char *comma = list->shown > 0 ? ", " : "";
    const size_t bytes =
        (size_t)(partition < 0 ? snprintf(item, sizeof(item), "%s%s", comma, printable)
                               : snprintf(item, sizeof(item), "%s%s-%d", comma, printable, (int)partition));
    if (list->bytes + bytes >= sizeof(list->text))
        return;
    memcpy(list->text + list->bytes, item, bytes + 1);
    list->bytes += bytes;
    list->shown++;
}

const char *stele_name_list_text(struct stele_mirror_task *task, const struct stele_name_list *list)
{
    if (list->count == list->shown)
        return stele_mirror_task_text(task, "%s", list->text);
    return stele_mirror_task_text(task, "%s and %lld more", list->text, (long long)(list->count - list->shown));
}

void stele_action_warn(struct stele_mirror_action_run *run, const char *text)
{
    if (run->warning_count < STELE_MIRROR_WARNINGS_MAX)
        run->warnings[run->warning_count++] = text;
}

void stele_action_log(struct stele_mirror_action_run *run, const char *text)
{
    stele_trace(run->task.active->shard->env, STELE_TRACE_MIRROR_CHANGED, run->task.definition.name, text, 0, 0, 0);
}

/* Topics. */

static void choose_one(struct stele_mirror_action_run *run, const struct stele_image_topic *topic)
{
    struct stele_mirror_topic *shown = &run->chosen[run->chosen_count++].shown;
    *shown = stele_mirror_topic_of(topic);
    shown->name = stele_mirror_task_text(&run->task, "%s", topic->name);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct stele_chosen_topic *)a)->shown.name,
                  ((const struct stele_chosen_topic *)b)->shown.name);
}

void stele_action_choose(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    const struct stele_image *image = stele_mirror_task_image(task);
    const size_t named = run->request->topic_count;
    struct stele_name_list unknown = {.count = 0};
    size_t unique = 0;
    run->chosen_count = run->cursor = 0;
    run->chosen =
        stele_mirror_task_array(task, named > 0 ? named : (size_t)stele_image_topic_count(image), sizeof(*run->chosen));
    if (run->chosen == NULL)
        return;
    for (const struct stele_image_topic *topic = image->by_name; named == 0 && topic != NULL;
         topic = topic->by_name.next) {
        if (stele_mirror_task_owns(task, topic))
            choose_one(run, topic);
    }
    for (size_t i = 0; i < named; i++) {
        const struct stele_image_topic *topic = stele_image_topic_named(image, run->request->topics[i]);
        if (stele_mirror_task_owns(task, topic))
            choose_one(run, topic);
        else
            stele_name_list_add(&unknown, run->request->topics[i], -1);
    }
    stele_sort(run->chosen, run->chosen_count, sizeof(*run->chosen), compare_names);
    for (size_t i = 0; i < run->chosen_count; i++) {
        if (unique == 0 || compare_names(&run->chosen[unique - 1], &run->chosen[i]) != 0)
            run->chosen[unique++] = run->chosen[i];
    }
    run->chosen_count = unique;
    if (unknown.count > 0)
        stele_mirror_task_fail(task, STELE_RESOURCE_NOT_FOUND,
                               "mirror %s does not copy %s; its topics are listed by: stele mirror status %s",
                               task->definition.name, stele_name_list_text(task, &unknown), task->definition.name);
}

const struct stele_image_topic *stele_action_local(const struct stele_mirror_action_run *run,
                                                   const struct stele_chosen_topic *chosen)
{
    const struct stele_image_topic *topic =
        stele_image_topic_of(stele_mirror_task_image(&run->task), &chosen->shown.topic_id);
    return stele_mirror_task_owns(&run->task, topic) ? topic : NULL;
}

void stele_action_show_survey(struct stele_mirror_action_run *run)
{
    const struct stele_mirror_survey *survey = run->task.survey;
    run->chosen = stele_mirror_task_array(&run->task, survey->count, sizeof(*run->chosen));
    run->chosen_count = run->chosen != NULL ? survey->count : 0;
    for (size_t i = 0; i < run->chosen_count; i++)
        run->chosen[i].shown = survey->topics[i].shown;
}

/* Partitions. */

struct stele_mirror_partition stele_action_unreported(const struct stele_partition_state *state, int32_t number)
{
    return (struct stele_mirror_partition){.partition = number,
                                           .leader_id = state->leader_id,
                                           .leader_epoch = state->leader_epoch,
                                           .state = (enum stele_mirror_state)state->mirror_state,
                                           .stop = STELE_MIRROR_RETRYING,
                                           .message = state->leader_id == STELE_NO_NODE
                                                          ? "the partition has no leader"
                                                          : "its leader has not reported its progress",
                                           .high_watermark = -1,
                                           .end_offset = -1,
                                           .source_end_offset = -1,
                                           .contact_age_ms = -1,
                                           .lag_bytes = -1,
                                           .lag_ms = -1,
                                           .diverged_offset = -1};
}

/* The collection is freed before the response is sent. */
static void keep_partition(struct stele_mirror_task *task, struct stele_mirror_partition *partition)
{
    const size_t count = partition->transaction_count;
    struct stele_mirror_transaction *transactions =
        count > 0 ? stele_mirror_task_array(task, count, sizeof(*transactions)) : NULL;
    if (transactions != NULL)
        memcpy(transactions, partition->transactions, count * sizeof(*transactions));
    partition->transactions = transactions;
    partition->transaction_count = transactions != NULL ? count : 0;
    partition->message = partition->message[0] != 0 ? stele_mirror_task_text(task, "%s", partition->message) : "";
}

void stele_action_list_partitions(struct stele_mirror_action_run *run,
                                  bool (*keeps)(const struct stele_mirror_partition *partition))
{
    struct stele_mirror_task *task = &run->task;
    size_t count = 0;
    for (size_t i = 0; i < run->chosen_count; i++)
        count += (size_t)run->chosen[i].shown.partition_count;
    run->partitions = stele_mirror_task_array(task, count, sizeof(*run->partitions));
    run->partition_count = 0;
    for (size_t i = 0; i < run->chosen_count && run->partitions != NULL; i++) {
        const struct stele_image_topic *topic = stele_action_local(run, &run->chosen[i]);
        for (int32_t number = 0; topic != NULL && number < run->chosen[i].shown.partition_count; number++) {
            const struct stele_partition_state *state = &topic->partitions[number].state;
            const struct stele_mirror_partition *reported = stele_mirror_task_progress_of(task, topic, number);
            struct stele_mirror_partition partition =
                reported != NULL ? *reported : stele_action_unreported(state, number);
            if (state->mirror_state == STELE_MIRROR_NONE || (keeps != NULL && !keeps(&partition)))
                continue;
            partition.mirror = task->definition.name;
            partition.topic = run->chosen[i].shown.name;
            keep_partition(task, &partition);
            run->partitions[run->partition_count++] = partition;
        }
    }
}
