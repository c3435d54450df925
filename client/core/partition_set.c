#include "client/core/partition_set.h"

#include "base/sort.h"

#include <string.h>

enum { PARTITION_LIMIT = 1 << 20 }; /* no topic has that many; readers allocate by the highest number */

static int compare(const void *left, const void *right)
{
    const struct set_partition *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof(a->topic_id));
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* The first item at or after a partition; NULL: none of that topic. */
static const struct set_partition *lower_bound(const struct partition_set *set, const struct stele_uuid *topic_id,
                                               int32_t partition)
{
    struct set_partition key = {.topic_id = *topic_id, .partition = partition};
    if (set == NULL)
        return NULL;
    size_t low = 0, high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(&set->items[middle], &key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < set->count && stele_uuid_equal(&set->items[low].topic_id, topic_id) ? &set->items[low] : NULL;
}

const char *stele_partition_set__name(const struct partition_set *set, const struct stele_uuid *topic_id)
{
    const struct set_partition *found = lower_bound(set, topic_id, 0);
    return found != NULL ? found->topic : NULL;
}

static const char *name_of(const struct stele_topic_partitions *topic, const struct partition_set *names)
{
    const char *known = topic->topic[0] == 0 ? stele_partition_set__name(names, &topic->topic_id) : NULL;
    return known != NULL ? known : topic->topic;
}

struct partition_set *stele_partition_set__new(struct stele_mem *mem, const struct stele_topic_partitions *topics,
                                               size_t count, const struct partition_set *names)
{
    size_t items = 0, name_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        items += topics[i].partition_count;
        name_bytes += strlen(name_of(&topics[i], names)) + 1;
    }
    struct partition_set *set =
        stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*set) + items * sizeof(set->items[0]) + name_bytes);
    if (set == NULL)
        return NULL;
    set->mem = mem;
    set->refs = 1;
    char *text = (char *)&set->items[items];
    for (size_t i = 0; i < count; i++) {
        const char *name = name_of(&topics[i], names);
        size_t bytes = strlen(name) + 1;
        memcpy(text, name, bytes);
        set->is_partial = set->is_partial || name[0] == 0;
        for (size_t j = 0; j < topics[i].partition_count && name[0] != 0; j++) {
            int32_t partition = topics[i].partitions[j];
            if (partition >= 0 && partition < PARTITION_LIMIT)
                set->items[set->count++] = (struct set_partition){topics[i].topic_id, partition, text};
        }
        text += bytes;
    }
    stele_sort(set->items, set->count, sizeof(set->items[0]), compare);
    return set;
}

struct partition_set *stele_partition_set__ref(struct partition_set *set)
{
    if (set != NULL)
        set->refs++;
    return set;
}

void stele_partition_set__clear(struct partition_set **inout_set)
{
    struct partition_set *set = *inout_set;
    *inout_set = NULL;
    if (set != NULL && --set->refs == 0)
        stele_mem_free(set->mem, set);
}

bool stele_partition_set__has(const struct partition_set *set, const struct stele_uuid *topic_id, int32_t partition)
{
    const struct set_partition *found = lower_bound(set, topic_id, partition);
    return found != NULL && found->partition == partition;
}

bool stele_partition_set__is_subset(const struct partition_set *set, const struct partition_set *of)
{
    for (size_t i = 0; set != NULL && i < set->count; i++) {
        if (!stele_partition_set__has(of, &set->items[i].topic_id, set->items[i].partition))
            return false;
    }
    return true;
}

enum stele_err stele_partition_set__union(struct stele_arena *arena, const struct partition_set *const *sets,
                                          size_t set_count, const struct stele_topic_partitions **out_topics,
                                          size_t *out_count)
{
    size_t total = 0, count = 0;
    for (size_t i = 0; i < set_count; i++)
        total += sets[i] == NULL ? 0 : sets[i]->count;
    struct set_partition *all = stele_arena_array(arena, total + 1, sizeof(*all));
    struct stele_topic_partitions *topics = stele_arena_array(arena, total + 1, sizeof(*topics));
    int32_t *numbers = stele_arena_array(arena, total + 1, sizeof(*numbers));
    if (all == NULL || topics == NULL || numbers == NULL)
        return STELE_NO_MEMORY;
    total = 0;
    for (size_t i = 0; i < set_count; i++) {
        for (size_t j = 0; sets[i] != NULL && j < sets[i]->count; j++)
            all[total++] = sets[i]->items[j];
    }
    stele_sort(all, total, sizeof(*all), compare);
    for (size_t i = 0; i < total; i++) {
        if (i > 0 && compare(&all[i - 1], &all[i]) == 0)
            continue;
        if (i == 0 || !stele_uuid_equal(&all[i - 1].topic_id, &all[i].topic_id))
            topics[count++] =
                (struct stele_topic_partitions){.topic_id = all[i].topic_id, .topic = "", .partitions = numbers};
        *numbers++ = all[i].partition;
        topics[count - 1].partition_count++;
    }
    *out_topics = topics;
    *out_count = count;
    return STELE_OK;
}
