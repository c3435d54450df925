#include "coordinator/common/partition_set.h"

#include "base/sort.h"

#include <string.h>

static int compare_items(const void *left, const void *right)
{
    const struct stele_set_item *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void stele_partition_set_normalize(struct stele_partition_set *set)
{
    size_t sorted = 1;
    while (sorted < set->count && compare_items(&set->items[sorted - 1], &set->items[sorted]) < 0)
        sorted++;
    if (sorted >= set->count)
        return;
    stele_sort(set->items, set->count, sizeof *set->items, compare_items);
    size_t kept = 1;
    for (size_t i = 1; i < set->count; i++)
        if (compare_items(&set->items[kept - 1], &set->items[i]) != 0)
            set->items[kept++] = set->items[i];
    set->count = kept;
}

const struct stele_set_item *stele_partition_set_find(const struct stele_partition_set *set,
                                                      const struct stele_set_item *item)
{
    size_t low = 0, high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = compare_items(&set->items[middle], item);
        if (order == 0)
            return &set->items[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

bool stele_partition_set_has(const struct stele_partition_set *set, const struct stele_set_item *item)
{
    return stele_partition_set_find(set, item) != NULL;
}

bool stele_partition_set_equal(const struct stele_partition_set *a, const struct stele_partition_set *b)
{
    return a->count == b->count && stele_partition_set_common(a, b) == a->count;
}

size_t stele_partition_set_common(const struct stele_partition_set *a, const struct stele_partition_set *b)
{
    size_t common = 0;
    for (size_t i = 0, j = 0; i < a->count && j < b->count;) {
        int order = compare_items(&a->items[i], &b->items[j]);
        common += order == 0;
        i += order <= 0;
        j += order >= 0;
    }
    return common;
}

size_t stele_partition_set_topic_end(const struct stele_partition_set *set, size_t start)
{
    size_t end = start + 1;
    while (end < set->count && stele_uuid_equal(&set->items[end].topic_id, &set->items[start].topic_id))
        end++;
    return end;
}

size_t stele_partition_set_topic_count(const struct stele_partition_set *set)
{
    size_t count = 0;
    for (size_t i = 0; i < set->count; i = stele_partition_set_topic_end(set, i))
        count++;
    return count;
}
