#include "node/mirror/inventory/offset_inventory.h"

#include "base/crc32c.h"
#include "base/sort.h"
#include "base/utf8.h"
#include "coordinator/common/records.h"

#include <string.h>

enum { NAMES_BYTES_MAX = 64 << 20 };

void stele_offset_inventory_init(struct stele_offset_inventory *inventory, struct stele_mem *mem,
                                 const struct stele_bound_topics *topics)
{
    *inventory = (struct stele_offset_inventory){.topics = topics};
    stele_arena_init(&inventory->names, mem, STELE_MEM_MIRRORS, NAMES_BYTES_MAX);
}

void stele_offset_inventory_deinit(struct stele_offset_inventory *inventory)
{
    if (inventory->topics == NULL)
        return;
    stele_mem_free(inventory->names.mem, inventory->groups);
    stele_mem_free(inventory->names.mem, inventory->offsets);
    stele_arena_deinit(&inventory->names);
    *inventory = (struct stele_offset_inventory){.topics = NULL};
}

void stele_offset_inventory_fail(struct stele_offset_inventory *inventory, const struct stele_error *error,
                                 const char *group_id)
{
    if (inventory->error.err != STELE_OK)
        return;
    inventory->error = *error;
    if (group_id == NULL)
        return;
    inventory->failed_group = stele_arena_string(&inventory->names, group_id, strlen(group_id));
    if (inventory->failed_group == NULL)
        (void)stele_error_set(&inventory->error, STELE_NO_MEMORY, "out of memory");
}

/* Returns the array with room for one more item, or NULL. */
static void *make_room(struct stele_offset_inventory *inventory, void *items, size_t count, size_t *inout_capacity,
                       size_t item_bytes)
{
    if (inventory->error.err != STELE_OK)
        return NULL;
    if (inventory->group_count == STELE_INVENTORY_GROUPS_MAX ||
        inventory->offset_count == STELE_INVENTORY_OFFSETS_MAX) {
        (void)stele_error_set(&inventory->error, STELE_TOO_LARGE,
                              "there are more than %d groups or %d offsets; name fewer topics",
                              STELE_INVENTORY_GROUPS_MAX, STELE_INVENTORY_OFFSETS_MAX);
        return NULL;
    }
    if (count < *inout_capacity)
        return items;
    items = stele_mem_resize(inventory->names.mem, STELE_MEM_MIRRORS, items, (2 * count + 16) * item_bytes);
    if (items != NULL)
        *inout_capacity = 2 * count + 16;
    else
        (void)stele_error_set(&inventory->error, STELE_NO_MEMORY, "out of memory");
    return items;
}

void stele_offset_inventory_add_group(struct stele_offset_inventory *inventory, const char *id, bool has_members)
{
    struct stele_inventory_group *groups =
        make_room(inventory, inventory->groups, inventory->group_count, &inventory->group_capacity, sizeof(*groups));
    if (groups == NULL)
        return;
    inventory->groups = groups;
    id = stele_arena_string(&inventory->names, id, strlen(id));
    if (id != NULL)
        groups[inventory->group_count++] =
            (struct stele_inventory_group){.id = id, .has_members = has_members, .first = inventory->offset_count};
    else
        (void)stele_error_set(&inventory->error, STELE_NO_MEMORY, "out of memory");
}

/* A native response has U+FFFD where Kafka's has a NUL, with which librdkafka's clients may end their metadata. */
static uint32_t crc_of(const char *metadata)
{
    uint32_t crc = 0;
    for (const char *nul; (nul = strstr(metadata, STELE_HELD_NUL)) != NULL; metadata = nul + strlen(STELE_HELD_NUL)) {
        crc = stele_crc32c(crc, metadata, (size_t)(nul - metadata));
        crc = stele_crc32c(crc, STELE_UTF8_REPLACEMENT, strlen(STELE_UTF8_REPLACEMENT));
    }
    return stele_crc32c(crc, metadata, strlen(metadata));
}

void stele_offset_inventory_add(struct stele_offset_inventory *inventory, const char *topic, int32_t partition,
                                int64_t offset, const char *metadata)
{
    const struct stele_bound_topic *bound = stele_bound_topics_find(inventory->topics, topic);
    if (bound == NULL || partition < 0 || offset < 0)
        return;
    struct stele_inventory_offset *offsets = make_room(inventory, inventory->offsets, inventory->offset_count,
                                                       &inventory->offset_capacity, sizeof(*offsets));
    if (offsets == NULL)
        return;
    inventory->offsets = offsets;
    inventory->groups[inventory->group_count - 1].count++;
    offsets[inventory->offset_count++] =
        (struct stele_inventory_offset){.topic = (int32_t)(bound - inventory->topics->items),
                                        .partition = partition,
                                        .offset = offset,
                                        .metadata_crc = crc_of(metadata != NULL ? metadata : "")};
}

static int by_id(const void *a, const void *b)
{
    return strcmp(((const struct stele_inventory_group *)a)->id, ((const struct stele_inventory_group *)b)->id);
}

static int by_place(const void *a, const void *b)
{
    const struct stele_inventory_offset *left = a, *right = b;
    return left->topic != right->topic ? left->topic - right->topic : left->partition - right->partition;
}

void stele_offset_inventory_sort(struct stele_offset_inventory *inventory)
{
    for (size_t i = 0; i < inventory->group_count; i++) {
        const struct stele_inventory_group *group = &inventory->groups[i];
        if (group->count > 1)
            stele_sort(&inventory->offsets[group->first], group->count, sizeof(*inventory->offsets), by_place);
    }
    if (inventory->group_count > 1)
        stele_sort(inventory->groups, inventory->group_count, sizeof(*inventory->groups), by_id);
}

static const void *search(const void *key, const void *items, size_t count, size_t item_bytes,
                          int (*compare)(const void *a, const void *b))
{
    for (size_t low = 0, high = count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const void *item = (const char *)items + middle * item_bytes;
        const int order = compare(key, item);
        if (order == 0)
            return item;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

const struct stele_inventory_group *stele_offset_inventory_group(const struct stele_offset_inventory *inventory,
                                                                 const char *id)
{
    const struct stele_inventory_group key = {.id = id};
    return search(&key, inventory->groups, inventory->group_count, sizeof(key), by_id);
}

const struct stele_inventory_offset *stele_offset_inventory_find(const struct stele_offset_inventory *inventory,
                                                                 const struct stele_inventory_group *group,
                                                                 const struct stele_inventory_offset *place)
{
    if (group == NULL || group->count == 0)
        return NULL;
    return search(place, &inventory->offsets[group->first], group->count, sizeof(*place), by_place);
}
