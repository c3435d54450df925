/* Manual assignment: a group consumer reads given partitions without joining its group. */
#include "client/admin/admin_internal.h"
#include "client/group/group_internal.h"

#include "base/sort.h"

#include <string.h>

struct found_topic {
    struct stele_uuid topic_id;
    int32_t partitions; /* 0: not found yet */
};

struct lookup {
    const char **names;        /* sorted, each once */
    struct found_topic *found; /* for each name */
    size_t count;
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The index of the name, if it is there; some valid index otherwise. */
static size_t name_index(const struct lookup *lookup, const char *name)
{
    size_t low = 0, high = lookup->count - 1;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(lookup->names[middle], name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void take_topics(struct stele_waited *waited, const struct stele_response *response)
{
    const struct lookup *lookup = waited->arg;
    const struct stele_metadata_response *metadata = &response->body.metadata;
    waited->err = metadata->err;
    for (size_t i = 0; i < metadata->topic_count; i++) {
        const struct stele_metadata_topic *topic = &metadata->topics[i];
        const size_t index = name_index(lookup, topic->name);
        if (topic->err == STELE_OK && strcmp(lookup->names[index], topic->name) == 0)
            lookup->found[index] = (struct found_topic){topic->topic_id, (int32_t)topic->partition_count};
    }
}

/* One request finds the topics that exist. Any other gets its own, which creates it or explains the error. */
static enum stele_err find_topics(struct stele_client *client, struct lookup *lookup, struct stele_error *error)
{
    struct stele_waited waited = {.take = take_topics, .error = error, .arg = lookup, .leaves_stale = true};
    struct stele_request request = {.header.api = STELE_API_METADATA,
                                    .body.metadata = {.topics = lookup->names, .topic_count = lookup->count}};
    enum stele_err err = lookup->count > 1 ? stele_client__wait_for(client, &waited, &request) : STELE_OK;
    for (size_t i = 0; i < lookup->count && err == STELE_OK; i++) {
        struct stele_leaders leaders = {.client = client};
        if (lookup->found[i].partitions > 0)
            continue;
        err = stele_client__topic_to_use(client, lookup->names[i], &leaders, error);
        lookup->found[i] = (struct found_topic){leaders.topic_id, leaders.count};
        stele_leaders__free(&leaders);
    }
    return err;
}

static void list_names(struct lookup *lookup, const struct stele_topic_offset *partitions, size_t count)
{
    for (size_t i = 0; i < count; i++)
        lookup->names[i] = partitions[i].topic;
    stele_sort(lookup->names, count, sizeof(*lookup->names), compare_names);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(lookup->names[i], lookup->names[lookup->count - 1]) != 0)
            lookup->names[lookup->count++] = lookup->names[i];
    }
}

/* Looks up the id of each partition's topic. */
static enum stele_err look_up(struct stele_client *client, const struct stele_topic_offset *partitions, size_t count,
                              struct stele_topic_partitions *out_topics, struct stele_error *error)
{
    struct stele_mem *mem = client->env->mem;
    struct lookup lookup = {.names = stele_mem_array(mem, STELE_MEM_CLIENT, count, sizeof(*lookup.names))};
    enum stele_err err = STELE_NO_MEMORY;
    lookup.found = stele_mem_array(mem, STELE_MEM_CLIENT, count, sizeof(*lookup.found));
    if (lookup.names != NULL && lookup.found != NULL) {
        list_names(&lookup, partitions, count);
        err = find_topics(client, &lookup, error);
    }
    for (size_t i = 0; i < count && err == STELE_OK; i++) {
        const struct stele_topic_offset *wanted = &partitions[i];
        const struct found_topic *found = &lookup.found[name_index(&lookup, wanted->topic)];
        if (wanted->partition < 0 || wanted->partition >= found->partitions)
            err = stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                  "topic '%.200s' has partitions 0 to %d, not %d", wanted->topic, found->partitions - 1,
                                  wanted->partition);
        out_topics[i] = (struct stele_topic_partitions){.topic_id = found->topic_id,
                                                        .topic = wanted->topic,
                                                        .partitions = &wanted->partition,
                                                        .partition_count = 1};
    }
    stele_mem_free(mem, lookup.names);
    stele_mem_free(mem, lookup.found);
    return err;
}

/* The names in `partitions` may belong to readers that this frees, so those of `set` are used. */
static enum stele_err replace_assignment(struct stele_group_consumer *consumer, const struct partition_set *set,
                                         const struct stele_topic_offset *partitions,
                                         const struct stele_topic_partitions *topics, size_t count)
{
    if (stele_group__auto_commit(consumer) != STELE_OK)
        return STELE_NO_MEMORY;
    stele_group__keep_only(consumer, set);
    consumer->step = STEP_FETCHING;
    if (stele_group__add(consumer, set) != STELE_OK) {
        stele_group__keep_only(consumer, NULL);
        return STELE_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++) {
        if (partitions[i].offset != STELE_OFFSET_COMMITTED)
            (void)stele_group_consumer_seek(consumer, stele_partition_set__name(set, &topics[i].topic_id),
                                            partitions[i].partition, partitions[i].offset);
    }
    return STELE_OK;
}

struct stele_result stele_group_consumer_assign(struct stele_group_consumer *consumer,
                                                const struct stele_topic_offset *partitions, size_t count)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct stele_mem *mem = consumer->client->env->mem;
    struct stele_error error = {.text = ""};
    struct partition_set *set = NULL;
    if (count > 0) {
        STELE_REQUIRE(partitions);
    }
    if (!stele_group__may_enter(consumer))
        return stele_group__refusal();
    if (consumer->is_subscribed)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the consumer is subscribed; unsubscribe first");
    for (size_t i = 0; i < count; i++) {
        int64_t offset = partitions[i].offset;
        if (partitions[i].topic == NULL || (offset < STELE_OFFSET_EARLIEST && offset != STELE_OFFSET_COMMITTED))
            return stele_client__failure(
                STELE_INVALID_ARGUMENT,
                "each partition needs a topic, and an offset or STELE_OFFSET_EARLIEST, _LATEST or _COMMITTED");
    }
    struct stele_topic_partitions *topics = stele_mem_array(mem, STELE_MEM_CLIENT, count, sizeof(*topics));
    stele_group__set_busy(consumer, true);
    enum stele_err err =
        topics == NULL ? STELE_NO_MEMORY : look_up(consumer->client, partitions, count, topics, &error);
    stele_group__set_busy(consumer, false);
    if (err == STELE_OK) {
        error.text[0] = 0;
        set = stele_partition_set__new(mem, topics, count, NULL);
        err = set == NULL ? STELE_NO_MEMORY : replace_assignment(consumer, set, partitions, topics, count);
    }
    stele_partition_set__clear(&set);
    stele_mem_free(mem, topics);
    return stele_client__result(err, error.text);
}
