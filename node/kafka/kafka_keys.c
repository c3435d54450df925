#include "node/kafka/kafka_keys.h"

#include "base/sort.h"

#include <string.h>

static int compare(const struct kafka_key *a, const struct kafka_key *b)
{
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    if ((a->id == NULL) != (b->id == NULL))
        return a->id == NULL ? -1 : 1;
    if (a->id != NULL)
        return memcmp(a->id->bytes, b->id->bytes, sizeof(a->id->bytes));
    return a->name == b->name ? 0 : strcmp(a->name, b->name);
}

static int by_key_and_position(const void *left, const void *right)
{
    const struct kafka_key *a = left, *b = right;
    int order = compare(a, b);
    return order != 0 ? order : (a->at > b->at) - (a->at < b->at);
}

struct kafka_key stele_kafka_name_key(const void *item)
{
    return (struct kafka_key){.name = *(const char *const *)item};
}

struct kafka_repeat *stele_kafka_find_repeats(struct stele_arena *arena, const void *items, size_t count,
                                              size_t item_bytes, kafka_key_of *key_of)
{
    struct kafka_repeat *repeats = stele_arena_array(arena, count, sizeof(*repeats));
    if (repeats == NULL || count < 2)
        return repeats;
    struct kafka_key *keys = stele_mem_array(arena->mem, arena->tag, count, sizeof(*keys));
    if (keys == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        keys[i] = key_of((const uint8_t *)items + i * item_bytes);
        keys[i].at = (uint32_t)i;
    }
    stele_sort(keys, count, sizeof(*keys), by_key_and_position);
    for (size_t i = 1; i < count; i++) {
        if (compare(&keys[i - 1], &keys[i]) != 0)
            continue;
        repeats[keys[i - 1].at].has_later = true;
        repeats[keys[i].at].earlier = repeats[keys[i - 1].at].earlier + 1;
    }
    stele_mem_free(arena->mem, keys);
    return repeats;
}

void *stele_kafka_merge_repeats(struct stele_arena *arena, const void *items, size_t *inout_count, size_t item_bytes,
                                kafka_key_of *key_of, const struct kafka_repeat **out_repeats)
{
    struct kafka_repeat *repeats = stele_kafka_find_repeats(arena, items, *inout_count, item_bytes, key_of);
    size_t count = 0;
    for (size_t i = 0; repeats != NULL && i < *inout_count; i++)
        count += repeats[i].earlier == 0;
    uint8_t *merged = repeats != NULL ? stele_arena_array(arena, count, item_bytes) : NULL;
    for (size_t i = 0, at = 0; merged != NULL && at < count; i++) {
        if (repeats[i].earlier > 0)
            continue;
        memcpy(merged + at * item_bytes, (const uint8_t *)items + i * item_bytes, item_bytes);
        repeats[at++] = repeats[i];
    }
    *inout_count = merged != NULL ? count : 0;
    if (out_repeats != NULL)
        *out_repeats = repeats;
    return merged;
}

struct kafka_partition_set *stele_kafka_set_new(struct stele_arena *arena, size_t capacity)
{
    struct kafka_partition_set *set = stele_arena_alloc(arena, sizeof(*set));
    if (set != NULL)
        set->keys = stele_arena_array(arena, capacity, sizeof(*set->keys));
    return set != NULL && set->keys != NULL ? set : NULL;
}

void stele_kafka_set_add(struct kafka_partition_set *set, const char *topic, const int32_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        set->keys[set->count++] = (struct kafka_key){.name = topic, .number = numbers[i]};
}

void stele_kafka_set_sort(struct kafka_partition_set *set)
{
    stele_sort(set->keys, set->count, sizeof(*set->keys), by_key_and_position);
}

bool stele_kafka_set_has(const struct kafka_partition_set *set, const char *topic, int32_t number)
{
    const struct kafka_key key = {.name = topic, .number = number};
    for (size_t low = 0, high = set != NULL ? set->count : 0; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = compare(&key, &set->keys[middle]);
        if (order == 0)
            return true;
        low = order > 0 ? middle + 1 : low;
        high = order > 0 ? high : middle;
    }
    return set == NULL;
}
