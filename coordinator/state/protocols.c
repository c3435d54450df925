/* The protocols, such as assignors, that classic members support. A group counts the supporters of each. */
#include "coordinator/state/state.h"

enum { MEMBER_OVERHEAD_BYTES = 256, CHOICE_OVERHEAD_BYTES = 32 };

static struct classic_protocol *find_protocol(const struct coord_group *group, const char *name)
{
    struct classic_protocol *protocol;
    HASH_FIND_STR(group->protocols, name, protocol);
    return protocol;
}

static struct classic_protocol *add_protocol(struct stele_groups *groups, struct coord_group *group, const char *name)
{
    size_t bytes = strlen(name);
    struct classic_protocol *protocol = stele_coord_alloc(groups, 1, sizeof *protocol + bytes + 1);
    if (protocol == NULL)
        return NULL;
    memcpy(protocol->name, name, bytes + 1);
    HASH_ADD_KEYPTR(hh, group->protocols, protocol->name, (unsigned)bytes, protocol);
    if (protocol->hh.tbl != NULL)
        return protocol;
    stele_mem_free(groups->mem, protocol);
    return NULL;
}

size_t stele_classic_protocol_bytes(const struct kafka_join_group_request_protocols *protocols, size_t count)
{
    size_t bytes = MEMBER_OVERHEAD_BYTES;
    for (size_t i = 0; i < count; i++)
        bytes += CHOICE_OVERHEAD_BYTES + strlen(protocols[i].name) + protocols[i].metadata.count;
    return bytes;
}

static bool is_same_choice(const struct classic_choice *a, const struct classic_choice *b)
{
    return a->protocol == b->protocol && a->metadata.count == b->metadata.count &&
           memcmp(a->metadata.at, b->metadata.at, a->metadata.count) == 0;
}

void stele_classic_free_choices(struct stele_groups *groups, struct coord_group *group, struct classic_choices *choices)
{
    for (size_t i = 0; i < choices->count; i++) {
        struct classic_protocol *protocol = choices->items[i].protocol;
        if (--protocol->supporters == 0 && group->protocols != NULL) {
            HASH_DELETE(hh, group->protocols, protocol);
            stele_mem_free(groups->mem, protocol);
        }
    }
    group->classic_count -= choices->count > 0;
    group->classic_bytes -= choices->bytes;
    stele_mem_free(groups->mem, choices->items);
    *choices = (struct classic_choices){0};
}

bool stele_classic_set_choices(struct stele_groups *groups, struct coord_group *group, struct classic_choices *choices,
                               const struct kafka_join_group_request_protocols *protocols, size_t count)
{
    size_t block_bytes = count * sizeof *choices->items, kept = 0;
    for (size_t i = 0; i < count; i++)
        block_bytes += protocols[i].metadata.count;
    struct classic_choice *items = stele_coord_alloc(groups, 1, block_bytes);
    if (items == NULL)
        return false;
    uint8_t *at = (uint8_t *)(items + count);
    uint64_t stamp = ++groups->stamp;
    bool differs = false;
    for (size_t i = 0; i < count; i++) {
        struct classic_protocol *protocol = find_protocol(group, protocols[i].name);
        if (protocol == NULL)
            protocol = add_protocol(groups, group, protocols[i].name);
        if (protocol == NULL || protocol->stamp == stamp)
            continue;
        protocol->stamp = stamp;
        protocol->supporters++;
        items[kept] = (struct classic_choice){protocol, {at, protocols[i].metadata.count}};
        if (protocols[i].metadata.count > 0)
            memcpy(at, protocols[i].metadata.at, protocols[i].metadata.count);
        at += protocols[i].metadata.count;
        differs = differs || kept >= choices->count || !is_same_choice(&items[kept], &choices->items[kept]);
        kept++;
    }
    differs = differs || kept != choices->count;
    stele_classic_free_choices(groups, group, choices);
    *choices = (struct classic_choices){items, kept, stele_classic_protocol_bytes(protocols, count)};
    group->classic_count += kept > 0;
    group->classic_bytes += choices->bytes;
    return differs;
}

const struct classic_choice *stele_classic_find_choice(const struct classic_choices *choices, const char *name)
{
    for (size_t i = 0; i < choices->count; i++)
        if (coord_text_equal(choices->items[i].protocol->name, name))
            return &choices->items[i];
    return NULL;
}

bool stele_classic_is_compatible(const struct coord_group *group,
                                 const struct kafka_join_group_request_protocols *protocols, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct classic_protocol *protocol = find_protocol(group, protocols[i].name);
        if (protocol != NULL && protocol->supporters == group->classic_count)
            return true;
    }
    return group->classic_count == 0;
}
