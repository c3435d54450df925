#include "node/mirror/poll/poll_report.h"

#include "base/sort.h"
#include "node/mirror/definition/definition.h"

#include <stdio.h>
#include <string.h>

enum { LOGGED_TOPICS_MAX = 20 }; /* of one poll */

void stele_poll_report_init(struct stele_poll_report *report, struct stele_mem *mem)
{
    *report = (struct stele_poll_report){.success_ms = -1};
    stele_arena_init(&report->arena, mem, STELE_MEM_MIRRORS, 0);
    stele_arena_init(&report->group_arena, mem, STELE_MEM_MIRRORS, 0);
}

void stele_poll_report_deinit(struct stele_poll_report *report)
{
    stele_arena_deinit(&report->arena);
    stele_arena_deinit(&report->group_arena);
}

static bool keep_text(struct stele_arena *arena, const char **inout_text)
{
    *inout_text = stele_arena_string(arena, *inout_text, strlen(*inout_text));
    return *inout_text != NULL;
}

/* Makes the topic's texts the arena's. */
static bool keep_topic(struct stele_arena *arena, struct stele_mirror_topic *topic)
{
    const char **ignored = stele_arena_array(arena, topic->ignored_config_count, sizeof(*ignored));
    bool is_kept = ignored != NULL && keep_text(arena, &topic->name) && keep_text(arena, &topic->message);
    for (size_t i = 0; i < topic->ignored_config_count && is_kept; i++) {
        ignored[i] = topic->ignored_configs[i];
        is_kept = keep_text(arena, &ignored[i]);
    }
    topic->ignored_configs = ignored;
    return is_kept;
}

static const struct stele_mirror_topic *find(const struct stele_poll_report *report, const char *name)
{
    size_t low = 0, high = report->topic_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(report->topics[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < report->topic_count && strcmp(report->topics[low].name, name) == 0 ? &report->topics[low] : NULL;
}

static bool is_notable(const struct stele_mirror_topic *topic)
{
    return topic->err != STELE_OK || !topic->is_bound || topic->ignored_config_count > 0;
}

static void log_new_errors(const struct stele_poll_report *report, const struct stele_mirror_task *task)
{
    char text[2 * STELE_ERROR_TEXT_BYTES];
    for (size_t i = 0, logged = 0; i < task->survey->count && logged < LOGGED_TOPICS_MAX; i++) {
        const struct stele_mirror_topic *topic = &task->survey->topics[i].shown;
        const struct stele_mirror_topic *old = topic->err != STELE_OK ? find(report, topic->name) : topic;
        if (old != NULL && old->err == topic->err)
            continue;
        (void)snprintf(text, sizeof(text), "topic %.249s: %.511s", topic->name, topic->message);
        stele_trace(task->active->shard->env, STELE_TRACE_MIRROR_FAILED, task->definition.name, text, 0, 0, 0);
        logged++;
    }
}

void stele_poll_report_take_topics(struct stele_poll_report *report, const struct stele_mirror_task *task)
{
    const struct stele_mirror_survey *survey = task->survey;
    struct stele_arena arena;
    size_t count = 0;
    log_new_errors(report, task);
    for (size_t i = 0; i < survey->count; i++)
        count += is_notable(&survey->topics[i].shown);
    stele_arena_init(&arena, report->arena.mem, STELE_MEM_MIRRORS, 0);
    struct stele_mirror_topic *topics = stele_arena_array(&arena, count, sizeof(*topics));
    for (size_t i = 0, at = 0; i < survey->count && topics != NULL; i++) {
        if (!is_notable(&survey->topics[i].shown))
            continue;
        topics[at] = survey->topics[i].shown;
        if (!keep_topic(&arena, &topics[at++]))
            topics = NULL;
    }
    struct stele_mirror_items unmatched = {.count = 0};
    if (stele_mirror_items_append(&unmatched, &arena, survey->unmatched) != STELE_OK)
        topics = NULL;
    stele_arena_deinit(topics != NULL ? &report->arena : &arena);
    if (topics == NULL)
        return;
    report->arena = arena;
    report->topics = topics;
    report->topic_count = count;
    report->unmatched_topics = unmatched;
}

void stele_poll_report_take_groups(struct stele_poll_report *report, const struct stele_mirror_task *task,
                                   const struct stele_offset_copy_result *result)
{
    struct stele_error why;
    report->groups_copied = result->groups_copied;
    report->groups_skipped = result->groups_skipped;
    if (result->refused.count > report->refused_groups.count) {
        stele_refused_group_explain(result->refused.patterns[result->refused.count - 1], &why);
        stele_trace(task->active->shard->env, STELE_TRACE_MIRROR_FAILED, task->definition.name, why.text, 0, 0, 0);
    }
    if (result->error.err == STELE_OK || result->refused.count > report->refused_groups.count)
        report->refused_groups = result->refused;
    if (result->error.err != STELE_OK)
        return;
    stele_arena_reset(&report->group_arena);
    report->unmatched_groups = (struct stele_mirror_items){.count = 0};
    if (stele_mirror_items_append(&report->unmatched_groups, &report->group_arena, result->unmatched) != STELE_OK)
        report->unmatched_groups.count = 0; /* until the next poll */
}

void stele_poll_report_redefine(struct stele_poll_report *report, const struct stele_mirror_definition *old,
                                const struct stele_mirror_definition *next)
{
    if (!stele_mirror_definition_same_topics(old, next))
        report->topic_count = report->unmatched_topics.count = 0;
    if (!stele_mirror_definition_same_groups(old, next))
        report->unmatched_groups.count = report->refused_groups.count = 0;
}

static bool is_bound_to(const struct stele_image_topic *topic, const struct stele_mirror *mirror)
{
    return topic != NULL && topic->binding != NULL && strcmp(topic->binding->mirror, mirror->definition.name) == 0;
}

static struct stele_mirror_topic describe_bound(const struct stele_poll_report *report,
                                                const struct stele_image_topic *topic)
{
    struct stele_mirror_topic shown = stele_mirror_topic_of(topic);
    const struct stele_mirror_topic *polled = find(report, topic->name);
    if (polled != NULL && stele_uuid_equal(&polled->topic_id, &topic->topic_id) &&
        stele_mirror_state_follows_source(shown.state)) {
        shown.err = polled->err;
        shown.message = polled->message;
        shown.ignored_configs = polled->ignored_configs;
        shown.ignored_config_count = polled->ignored_config_count;
    }
    return shown;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct stele_mirror_topic *)a)->name, ((const struct stele_mirror_topic *)b)->name);
}

/* False: no memory. */
static bool describe_selection(const struct stele_poll_report *report, struct stele_arena *arena,
                               struct stele_described_mirror *described)
{
    struct stele_mirror_items items = {.count = 0};
    if (stele_mirror_items_append(&items, arena, report->unmatched_topics) != STELE_OK ||
        stele_mirror_items_append(&items, arena, report->unmatched_groups) != STELE_OK)
        return false;
    described->unmatched_items = items.items;
    described->unmatched_item_count = items.count;
    described->refused_groups = stele_refused_groups_list(&report->refused_groups, arena);
    described->refused_group_count = report->refused_groups.count;
    return described->refused_groups != NULL;
}

enum stele_err stele_poll_report_describe(const struct stele_poll_report *report, const struct stele_image *image,
                                          const struct stele_mirror *mirror, int64_t now_ms, struct stele_arena *arena,
                                          struct stele_described_mirror *out_mirror)
{
    size_t count = report->topic_count;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next)
        count += is_bound_to(topic, mirror);
    struct stele_mirror_topic *topics = stele_arena_array(arena, count, sizeof(*topics));
    if (topics == NULL)
        return STELE_NO_MEMORY;
    count = 0;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        if (is_bound_to(topic, mirror))
            topics[count++] = describe_bound(report, topic);
    }
    for (size_t i = 0; i < report->topic_count && !mirror->is_promoted; i++) {
        if (!report->topics[i].is_bound && !is_bound_to(stele_image_topic_named(image, report->topics[i].name), mirror))
            topics[count++] = report->topics[i];
    }
    stele_sort(topics, count, sizeof(*topics), compare_names);
    struct stele_described_mirror described = {.definition = mirror->definition,
                                               .source_cluster_id = mirror->source_cluster_id,
                                               .err = report->error.err,
                                               .message = report->error.text,
                                               .poll_age_ms = report->success_ms < 0 ? -1 : now_ms - report->success_ms,
                                               .topics = topics,
                                               .topic_count = count,
                                               .groups_copied = report->groups_copied,
                                               .groups_skipped = report->groups_skipped,
                                               .is_promoted = mirror->is_promoted};
    struct stele_mirror_definition *definition = &described.definition;
    const char **texts[] = {&definition->name,   &definition->bootstrap,       &definition->topics,
                            &definition->groups, &definition->client_config,   &described.source_cluster_id,
                            &described.message,  &definition->excluded_topics, &definition->excluded_groups};
    bool is_kept = mirror->is_promoted || describe_selection(report, arena, &described);
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts) && is_kept; i++)
        is_kept = keep_text(arena, texts[i]);
    for (size_t i = 0; i < count && is_kept; i++)
        is_kept = keep_topic(arena, &topics[i]);
    *out_mirror = described;
    return is_kept ? STELE_OK : STELE_NO_MEMORY;
}
