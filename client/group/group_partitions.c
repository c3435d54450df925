/* The partitions of a group consumer. */
#include "client/group/group_internal.h"

#include "base/check.h"

#include <string.h>

/* The index of the topic, or where it would be inserted. */
static size_t topic_index(const struct stele_group_consumer *consumer, const char *name, bool *out_is_found)
{
    size_t low = 0, high = consumer->topic_count;
    *out_is_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(consumer->topics[middle].reader->name, name);
        if (order == 0) {
            *out_is_found = true;
            return middle;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct group_slot *stele_group__slot(const struct stele_group_consumer *consumer, const char *topic, int32_t partition,
                                     struct group_topic **out_topic)
{
    bool is_found = false;
    size_t index = topic == NULL ? 0 : topic_index(consumer, topic, &is_found);
    if (!is_found)
        return NULL;
    struct group_topic *found = &consumer->topics[index];
    if (partition < 0 || partition >= found->slot_count || found->slots[partition].state == SLOT_NONE)
        return NULL;
    if (out_topic != NULL)
        *out_topic = found;
    return &found->slots[partition];
}

/* Adding and dropping */

/* NULL: no memory. */
static struct group_topic *find_or_add_topic(struct stele_group_consumer *consumer, const struct set_partition *item)
{
    bool is_found;
    size_t index = topic_index(consumer, item->topic, &is_found);
    if (is_found)
        return &consumer->topics[index];
    struct group_topic *topics = stele_mem_resize(consumer->client->env->mem, STELE_MEM_CLIENT, consumer->topics,
                                                  (consumer->topic_count + 1) * sizeof(*topics));
    if (topics == NULL)
        return NULL;
    consumer->topics = topics;
    const struct stele_leaders leaders = {.client = consumer->client, .topic_id = item->topic_id};
    struct consumer_topic *reader = stele_consumer__add_topic(consumer->reader, item->topic, &leaders);
    if (reader == NULL)
        return NULL;
    consumer->reader->follows_coordinator = consumer->is_subscribed;
    memmove(&topics[index + 1], &topics[index], (consumer->topic_count++ - index) * sizeof(*topics));
    topics[index] = (struct group_topic){.reader = reader};
    return &topics[index];
}

static enum stele_err make_slot(struct stele_mem *mem, struct group_topic *topic, int32_t partition)
{
    int32_t count = partition + 1;
    if (partition < topic->slot_count)
        return STELE_OK;
    if (stele_consumer__grow(topic->reader, count) != STELE_OK)
        return STELE_NO_MEMORY;
    struct group_slot *slots = stele_mem_resize(mem, STELE_MEM_CLIENT, topic->slots, (size_t)count * sizeof(*slots));
    if (slots == NULL)
        return STELE_NO_MEMORY;
    memset(&slots[topic->slot_count], 0, (size_t)(count - topic->slot_count) * sizeof(*slots));
    topic->slots = slots;
    topic->slot_count = count;
    return STELE_OK;
}

enum stele_err stele_group__add(struct stele_group_consumer *consumer, const struct partition_set *set)
{
    struct stele_mem *mem = consumer->client->env->mem;
    if (set->count > consumer->scratch_room) {
        struct stele_topic_offset *scratch =
            stele_mem_resize(mem, STELE_MEM_CLIENT, consumer->scratch, set->count * sizeof(*scratch));
        if (scratch == NULL)
            return STELE_NO_MEMORY;
        consumer->scratch = scratch;
        consumer->scratch_room = set->count;
    }
    /* Backwards, so that a topic's arrays grow once. */
    for (size_t i = set->count; i-- > 0;) {
        const struct set_partition *item = &set->items[i];
        STELE_ASSERT(item->partition >= 0);
        struct group_topic *topic = find_or_add_topic(consumer, item);
        if (topic == NULL)
            return STELE_NO_MEMORY;
        if (!stele_uuid_equal(&topic->reader->topic_id, &item->topic_id))
            continue; /* a deleted topic and its successor: the coordinator is about to revoke one */
        if (make_slot(mem, topic, item->partition) != STELE_OK)
            return STELE_NO_MEMORY;
        if (topic->slots[item->partition].state != SLOT_NONE)
            continue;
        topic->slots[item->partition] =
            (struct group_slot){.state = SLOT_FETCHING, .since = consumer->next_serial, .committed = -1};
        consumer->slot_total++;
    }
    return STELE_OK;
}

/* True if any partition is left. */
static bool keep_in_topic(struct stele_group_consumer *consumer, struct group_topic *topic,
                          const struct partition_set *set)
{
    bool has_any = false;
    for (int32_t i = 0; i < topic->slot_count; i++) {
        if (topic->slots[i].state == SLOT_NONE)
            continue;
        if (stele_partition_set__has(set, &topic->reader->topic_id, i)) {
            has_any = true;
            continue;
        }
        stele_consumer__stop(topic->reader->assigned[i]);
        stele_mem_free(consumer->client->env->mem, topic->slots[i].stored_metadata);
        topic->slots[i] = (struct group_slot){.state = SLOT_NONE};
        consumer->slot_total--;
    }
    return has_any;
}

void stele_group__keep_only(struct stele_group_consumer *consumer, const struct partition_set *set)
{
    size_t kept = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        struct group_topic *topic = &consumer->topics[i];
        if (keep_in_topic(consumer, topic, set)) {
            consumer->topics[kept++] = *topic;
            continue;
        }
        stele_consumer__remove_topic(topic->reader);
        stele_mem_free(consumer->client->env->mem, topic->slots);
    }
    consumer->topic_count = kept;
}

size_t stele_group__list(const struct stele_group_consumer *consumer, enum slot_state state,
                         const struct partition_set *set)
{
    size_t count = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        const struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            if (topic->slots[p].state != state || stele_partition_set__has(set, &topic->reader->topic_id, p))
                continue;
            int64_t offset =
                state == SLOT_ACTIVE ? stele_consumer__position(topic->reader->assigned[p]) : topic->slots[p].committed;
            consumer->scratch[count++] = (struct stele_topic_offset){topic->reader->name, p, offset, NULL};
        }
    }
    return count;
}

size_t stele_group__count(const struct stele_group_consumer *consumer, enum slot_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        for (int32_t p = 0; p < consumer->topics[i].slot_count; p++)
            count += consumer->topics[i].slots[p].state == state;
    }
    return count;
}

bool stele_group__needs_offset(const struct group_slot *slot)
{
    return slot->state == SLOT_FETCHING || (slot->state == SLOT_ACTIVE && slot->rewound != 0);
}

size_t stele_group__count_needing_offsets(const struct stele_group_consumer *consumer)
{
    size_t count = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        for (int32_t p = 0; p < consumer->topics[i].slot_count; p++)
            count += stele_group__needs_offset(&consumer->topics[i].slots[p]);
    }
    return count;
}

/* Positions */

static void activate(struct group_topic *topic, int32_t partition)
{
    topic->slots[partition].state = SLOT_ACTIVE;
    topic->slots[partition].rewound = 0;
    if (topic->slots[partition].is_paused)
        stele_consumer__set_paused(topic->reader->assigned[partition], true);
}

void stele_group__start_at_committed(struct group_topic *topic, int32_t partition)
{
    const struct group_slot *slot = &topic->slots[partition];
    if (slot->committed >= 0)
        stele_consumer__start(topic->reader->assigned[partition], slot->committed, slot->committed_epoch);
    else
        stele_consumer__start_by_policy(topic->reader->assigned[partition]);
    activate(topic, partition);
}

void stele_group__start_fetched(struct stele_group_consumer *consumer)
{
    for (size_t i = 0; i < consumer->topic_count; i++) {
        struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            struct group_slot *slot = &topic->slots[p];
            if (slot->state != SLOT_FETCHED)
                continue;
            slot->since = consumer->next_serial;
            stele_group__start_at_committed(topic, p);
        }
    }
}

struct stele_result stele_group_consumer_rewind(struct stele_group_consumer *consumer)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    for (size_t i = 0; i < consumer->topic_count; i++) {
        struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            if (topic->slots[p].state != SLOT_ACTIVE)
                continue;
            stele_consumer__stop(topic->reader->assigned[p]);
            topic->slots[p].rewound = consumer->next_serial + 1;
            consumer->has_rewound = true;
        }
    }
    return stele_client__result(STELE_OK, "");
}

/* A member's partition is assigned between its ASSIGNED and REVOKED events. */
static bool is_assigned(const struct stele_group_consumer *consumer, const struct group_slot *slot)
{
    return slot->state == SLOT_ACTIVE || (!consumer->is_subscribed && slot->state != SLOT_NONE);
}

struct group_topic *stele_group__assigned_topic(const struct stele_group_consumer *consumer, const char *name,
                                                int32_t partition, struct stele_result *out_result)
{
    struct group_topic *topic = NULL;
    const struct group_slot *slot = stele_group__slot(consumer, name, partition, &topic);
    if (slot != NULL && is_assigned(consumer, slot)) {
        *out_result = stele_client__result(STELE_OK, "");
        return topic;
    }
    *out_result = stele_client__failure(STELE_NOT_FOUND, "%.250s-%d is not assigned to this consumer",
                                        name == NULL ? "" : name, partition);
    return NULL;
}

struct stele_result stele_group_consumer_seek(struct stele_group_consumer *consumer, const char *topic,
                                              int32_t partition, int64_t offset)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct stele_result result;
    if (offset < STELE_OFFSET_EARLIEST)
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "cannot seek to %lld: use an offset, STELE_OFFSET_EARLIEST or STELE_OFFSET_LATEST",
                                     (long long)offset);
    struct group_topic *found = stele_group__assigned_topic(consumer, topic, partition, &result);
    if (found == NULL)
        return result;
    if (offset >= 0)
        stele_consumer__start(found->reader->assigned[partition], offset, -1);
    else
        stele_consumer__start_by_time(found->reader->assigned[partition], offset);
    activate(found, partition);
    return result;
}

struct stele_result stele_group_consumer_seek_time(struct stele_group_consumer *consumer, const char *topic,
                                                   int32_t partition, int64_t time_ms)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct stele_result result;
    if (time_ms < STELE_OFFSET_EARLIEST)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "cannot seek to time %lld: it is before 1970",
                                     (long long)time_ms);
    struct group_topic *found = stele_group__assigned_topic(consumer, topic, partition, &result);
    if (found == NULL)
        return result;
    stele_consumer__start_by_time(found->reader->assigned[partition], time_ms);
    activate(found, partition);
    return result;
}

struct stele_result stele_group_consumer_pause(struct stele_group_consumer *consumer, const char *topic,
                                               int32_t partition)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct stele_result result;
    struct group_topic *found = stele_group__assigned_topic(consumer, topic, partition, &result);
    if (found != NULL) {
        found->slots[partition].is_paused = true;
        stele_consumer__set_paused(found->reader->assigned[partition], true);
    }
    return result;
}

struct stele_result stele_group_consumer_resume(struct stele_group_consumer *consumer, const char *topic,
                                                int32_t partition)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct stele_result result;
    struct group_topic *found = stele_group__assigned_topic(consumer, topic, partition, &result);
    if (found != NULL) {
        found->slots[partition].is_paused = false;
        stele_consumer__set_paused(found->reader->assigned[partition], false);
    }
    return result;
}

int64_t stele_group_consumer_position(const struct stele_group_consumer *consumer, const char *topic, int32_t partition)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), -1);
    struct group_topic *found = NULL;
    const struct group_slot *slot = stele_group__slot(consumer, topic, partition, &found);
    return slot != NULL && slot->state == SLOT_ACTIVE ? stele_consumer__position(found->reader->assigned[partition])
                                                      : -1;
}

struct stele_result stele_group_consumer_status(const struct stele_group_consumer *consumer)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    if (consumer->unstable.err != STELE_OK && stele_group__count_needing_offsets(consumer) > 0)
        return stele_client__result(consumer->unstable.err, consumer->unstable.text);
    return stele_consumer_status(consumer->reader);
}

size_t stele_group_consumer_assignment(const struct stele_group_consumer *consumer,
                                       struct stele_topic_offset *out_partitions, size_t capacity)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), 0);
    size_t count = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        const struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            if (!is_assigned(consumer, &topic->slots[p]))
                continue;
            if (count < capacity && out_partitions != NULL)
                out_partitions[count] = (struct stele_topic_offset){
                    topic->reader->name, p, stele_consumer__position(topic->reader->assigned[p]), NULL};
            count++;
        }
    }
    return count;
}

struct stele_result stele_group_consumer_statistics(const struct stele_group_consumer *consumer,
                                                    struct stele_consumer_stats *out_stats, size_t size)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(out_stats);
    stele_consumer__statistics(consumer->reader, (int64_t)consumer->slot_total, out_stats, size);
    return stele_client__result(STELE_OK, "");
}

struct stele_result stele_group_consumer_partition_statistics(const struct stele_group_consumer *consumer,
                                                              const char *topic, int32_t partition,
                                                              struct stele_consumer_partition_stats *out_stats,
                                                              size_t size)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(out_stats);
    struct stele_result result;
    const struct group_topic *found = stele_group__assigned_topic(consumer, topic, partition, &result);
    if (found != NULL)
        stele_consumer__partition_statistics(found->reader->assigned[partition], out_stats, size);
    return result;
}
