#include "node/mirror/inventory/bound_topics.h"

#include "base/sort.h"

#include <string.h>

static bool is_bound(const struct stele_view_topic *topic, const char *mirror)
{
    return topic->binding != NULL && strcmp(topic->binding->mirror, mirror) == 0;
}

static int by_name(const void *a, const void *b)
{
    const struct stele_bound_topic *left = a, *right = b;
    return strcmp(left->local->topic.name, right->local->topic.name);
}

struct stele_bound_topic *stele_bound_topics_find(const struct stele_bound_topics *topics, const char *name)
{
    size_t low = 0, high = topics->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = strcmp(name, topics->items[middle].local->topic.name);
        if (order == 0)
            return &topics->items[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

enum stele_err stele_bound_topics_init(struct stele_bound_topics *topics, struct stele_arena *arena,
                                       struct stele_metadata_view *view, const char *mirror, const char *const *names,
                                       size_t name_count, struct stele_error *error)
{
    char shown[256];
    size_t count = 0;
    *topics = (struct stele_bound_topics){.view = stele_metadata_view_ref(view)};
    for (size_t i = 0; i < view->topic_count; i++)
        count += is_bound(view->topics[i], mirror);
    topics->items = stele_arena_array(arena, count, sizeof(*topics->items));
    bool *is_named = stele_arena_array(arena, count, sizeof(*is_named));
    if (topics->items == NULL || is_named == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    for (size_t i = 0; i < view->topic_count; i++) {
        if (is_bound(view->topics[i], mirror))
            topics->items[topics->count++].local = view->topics[i];
    }
    stele_sort(topics->items, count, sizeof(*topics->items), by_name);
    for (size_t i = 0; i < name_count; i++) {
        const struct stele_bound_topic *topic = stele_bound_topics_find(topics, names[i]);
        if (topic == NULL)
            return stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                   "the mirror %s has no topic %s; see: stele mirror status %s", mirror,
                                   stele_source_printable(names[i], shown, sizeof(shown)), mirror);
        is_named[topic - topics->items] = true;
    }
    topics->count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct stele_view_topic *local = topics->items[i].local;
        if (name_count > 0 && !is_named[i])
            continue;
        topics->items[topics->count++] = (struct stele_bound_topic){.local = local, .first = topics->partition_count};
        topics->partition_count += local->topic.partition_count;
    }
    return STELE_OK;
}

void stele_bound_topics_deinit(struct stele_bound_topics *topics)
{
    stele_metadata_view_unref(topics->view);
    *topics = (struct stele_bound_topics){.view = NULL};
}

enum stele_err stele_bound_topics_of(struct stele_bound_topics *topics, const struct stele_mirror_task *task,
                                     struct stele_arena *arena, const char *const *names, size_t name_count,
                                     struct stele_error *error)
{
    if (stele_shard_view(task->shard) == NULL || task->shard->node->is_view_stale)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    return stele_bound_topics_init(topics, arena, task->shard->view, task->definition.name, names, name_count, error);
}

void stele_bound_topics_describe(const struct stele_bound_topics *topics, struct stele_mirror_task *task,
                                 struct stele_arena *arena, union kafka_response *out_response,
                                 struct stele_error *out_error, stele_mirror_step *next)
{
    struct kafka_metadata_request_topics *named = stele_mirror_task_array(task, topics->count, sizeof(*named));
    const union kafka_request request = {.metadata = {.topics = named, .topics_count = topics->count}};
    for (size_t i = 0; named != NULL && i < topics->count; i++)
        named[i].name = topics->items[i].local->topic.name;
    stele_mirror_task_read(task, STELE_SOURCE_METADATA, &request, arena, out_response, out_error, next);
}

void stele_bound_topics_match(struct stele_bound_topics *topics, const struct kafka_metadata_response *response)
{
    for (size_t i = 0; i < response->topics_count; i++) {
        const struct kafka_metadata_response_topics *remote = &response->topics[i];
        struct stele_bound_topic *topic = remote->name != NULL ? stele_bound_topics_find(topics, remote->name) : NULL;
        if (topic != NULL)
            topic->remote = remote;
    }
}

enum stele_err stele_bound_topic_check(const struct stele_bound_topic *topic, const struct stele_source *source,
                                       struct stele_error *error)
{
    const char *name = topic->local->topic.name;
    if (topic->remote == NULL || topic->remote->error_code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        return stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION, "the source has no topic %s", name);
    if (topic->remote->error_code != 0)
        return stele_source_explain(source, STELE_SOURCE_METADATA, topic->remote->error_code, name, error);
    if (!stele_uuid_equal(&topic->remote->topic_id, &topic->local->binding->source_topic_id))
        return stele_error_set(error, STELE_INCONSISTENT_TOPIC_ID,
                               "the source has deleted the topic %s and created another with that name", name);
    return STELE_OK;
}
