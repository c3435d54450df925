#include "cluster-tests/sim/runtime/sim_heap.h"

#include "base/types.h"

#include <stdlib.h>
#include <string.h>

struct block {
    struct stele_list link;
    size_t bytes;
    _Alignas(16) unsigned char data[];
};

static size_t filled_bytes(const struct block *block)
{
    return stele_min_size(block->bytes, SIM_HEAP_FILLED_BYTES);
}

/* Frees the oldest of the kept blocks, whose place is the next to use. */
static void advance(struct sim_heap *heap)
{
    heap->next = (heap->next + 1) % STELE_ARRAY_LEN(heap->kept);
    struct block *block = heap->kept[heap->next];
    heap->kept[heap->next] = NULL;
    if (block != NULL &&
        (block->data[0] != SIM_HEAP_POISON || memcmp(block->data, block->data + 1, filled_bytes(block) - 1) != 0))
        heap->overwritten_bytes = block->bytes;
    free(block);
}

static void poison(struct sim_heap *heap, struct block *block)
{
    memset(block->data, SIM_HEAP_POISON, filled_bytes(block));
    stele_list_remove(&block->link);
    heap->kept[heap->next] = block;
    advance(heap);
}

void sim_heap_init(struct sim_heap *heap)
{
    *heap = (struct sim_heap){.next = 0};
    stele_list_init(&heap->blocks);
}

void *sim_heap_resize(struct sim_heap *heap, void *ptr, size_t bytes)
{
    struct block *old = ptr == NULL ? NULL : STELE_CONTAINER_OF(ptr, struct block, data), *block = NULL;
    if (bytes > 0) {
        block = malloc(sizeof(*block) + bytes);
        if (block == NULL)
            abort();
        block->bytes = bytes;
        memset(block->data, SIM_HEAP_GARBAGE, filled_bytes(block));
        stele_list_push(&heap->blocks, &block->link);
    }
    if (block != NULL && old != NULL)
        memcpy(block->data, old->data, stele_min_size(bytes, old->bytes));
    if (old != NULL)
        poison(heap, old);
    return block != NULL ? block->data : NULL;
}

void sim_heap_deinit(struct sim_heap *heap)
{
    for (struct stele_list *at = heap->blocks.next, *next; at != &heap->blocks; at = next) {
        next = at->next;
        free(STELE_CONTAINER_OF(at, struct block, link));
    }
    stele_list_init(&heap->blocks);
    for (size_t i = 0; i < STELE_ARRAY_LEN(heap->kept); i++)
        advance(heap);
}
