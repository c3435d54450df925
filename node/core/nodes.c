#include "node/core/nodes.h"

#include "base/check.h"

#include <string.h>

/* Listeners and texts lie behind the items, in the same block. */
struct packing {
    struct stele_known_listener *listeners;
    char *text;
};

static size_t text_bytes(const char *text)
{
    return text == NULL ? 0 : strlen(text) + 1;
}

static const char *pack_text(struct packing *packing, const char *text)
{
    size_t bytes = text_bytes(text);
    char *at = packing->text;
    if (bytes == 0)
        return "";
    memcpy(at, text, bytes);
    packing->text += bytes;
    return at;
}

static void pack(struct packing *packing, struct stele_known_node *to, const struct stele_known_node *from)
{
    *to = *from;
    to->rack = pack_text(packing, from->rack);
    to->listeners = packing->listeners;
    for (int i = 0; i < from->listener_count; i++) {
        *packing->listeners++ = (struct stele_known_listener){.name = pack_text(packing, from->listeners[i].name),
                                                              .host = pack_text(packing, from->listeners[i].host),
                                                              .port = from->listeners[i].port};
    }
}

struct stele_nodes *stele_nodes_new(struct stele_mem *mem, const struct stele_known_node *items, int count)
{
    size_t listeners = 0, bytes = 0;
    for (int i = 0; i < count; i++) {
        listeners += (size_t)items[i].listener_count;
        bytes += text_bytes(items[i].rack);
        for (int k = 0; k < items[i].listener_count; k++)
            bytes += text_bytes(items[i].listeners[k].name) + text_bytes(items[i].listeners[k].host);
    }
    struct stele_nodes *nodes = stele_mem_alloc(mem, STELE_MEM_NODE,
                                                sizeof(*nodes) + (size_t)count * sizeof(nodes->items[0]) +
                                                    listeners * sizeof(struct stele_known_listener) + bytes);
    if (nodes == NULL)
        return NULL;
    struct packing packing = {.listeners = (struct stele_known_listener *)(void *)&nodes->items[count]};
    packing.text = (char *)(packing.listeners + listeners);
    nodes->mem = mem;
    nodes->refs = 1;
    nodes->count = count;
    for (int i = 0; i < count; i++)
        pack(&packing, &nodes->items[i], &items[i]);
    return nodes;
}

struct stele_nodes *stele_nodes_ref(struct stele_nodes *nodes)
{
    nodes->refs++;
    return nodes;
}

void stele_nodes_unref(struct stele_nodes *nodes)
{
    if (nodes != NULL && --nodes->refs == 0)
        stele_mem_free(nodes->mem, nodes);
}

const struct stele_known_node *stele_nodes_find(const struct stele_nodes *nodes, int32_t node_id)
{
    for (int i = 0; nodes != NULL && i < nodes->count; i++) {
        if (nodes->items[i].status.node_id == node_id)
            return &nodes->items[i];
    }
    return NULL;
}

bool stele_nodes_is_silent(const struct stele_nodes *nodes, int32_t node_id)
{
    const struct stele_known_node *known = stele_nodes_find(nodes, node_id);
    return known != NULL && (stele_reach_is_silent(known->status.link) || known->status.link == STELE_REACH_ONE_WAY);
}

void stele_nodes_note_work(struct stele_nodes *nodes, int32_t node_id, enum stele_node_work work, int64_t at_ms)
{
    enum { STEP_MS = 50 }; /* all shards read this memory, so it is written rarely */
    const struct stele_known_node *known = stele_nodes_find(nodes, node_id);
    if (known != NULL && at_ms - known->work_ms[work] >= STEP_MS)
        nodes->items[known - nodes->items].work_ms[work] = at_ms;
}

int64_t stele_nodes_work_ms(const struct stele_nodes *nodes, int32_t node_id, enum stele_node_work work)
{
    const struct stele_known_node *known = stele_nodes_find(nodes, node_id);
    return known != NULL ? known->work_ms[work] : 0;
}

bool stele_nodes_has_failed_fetch(const struct stele_nodes *nodes, int32_t node_id, int64_t now_ms)
{
    enum { RECENT_MS = 1000 };
    const int64_t failed_ms = stele_nodes_work_ms(nodes, node_id, STELE_WORK_FETCH_FAILED);
    return failed_ms != 0 && now_ms - failed_ms <= RECENT_MS;
}

const struct stele_known_listener *stele_known_listener_of(const struct stele_known_node *known, const char *name)
{
    for (int i = 0; i < known->listener_count; i++) {
        if (strcmp(known->listeners[i].name, name) == 0)
            return &known->listeners[i];
    }
    return NULL;
}

void stele_nodes_add_hint(const struct stele_nodes *nodes, struct stele_arena *arena, const char *listener,
                          int32_t node_id, struct stele_hints *hints)
{
    const struct stele_known_node *known = node_id < 0 ? NULL : stele_nodes_find(nodes, node_id);
    const struct stele_known_listener *told = known != NULL ? stele_known_listener_of(known, listener) : NULL;
    for (size_t i = 0; i < hints->count; i++) {
        if (hints->items[i].node_id == node_id)
            return;
    }
    if (told == NULL || hints->count == STELE_HINTS_MAX)
        return;
    if (hints->items == NULL)
        hints->items = stele_arena_array(arena, STELE_HINTS_MAX, sizeof(*hints->items));
    /* Copies: the view may go before the answer is packed. */
    const char *host = stele_arena_string(arena, told->host, strlen(told->host));
    const char *rack = stele_arena_string(arena, known->rack, strlen(known->rack));
    if (hints->items == NULL || host == NULL || rack == NULL)
        return;
    hints->items[hints->count++] =
        (struct stele_metadata_node){.node_id = node_id, .host = host, .port = told->port, .rack = rack};
}

bool stele_nodes_has_others(const struct stele_nodes *nodes, int32_t node_id)
{
    return nodes != NULL && nodes->count > (stele_nodes_find(nodes, node_id) != NULL);
}
