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

static void release_oldest(struct sim_heap *heap)
{
    struct block *block = STELE_CONTAINER_OF(heap->freed.next, struct block, link);
    if (block->data[0] != SIM_HEAP_POISON || memcmp(block->data, block->data + 1, filled_bytes(block) - 1) != 0)
        heap->overwritten_bytes = block->bytes;
    stele_list_remove(&block->link);
    heap->freed_count--;
    free(block);
}

static void poison(struct sim_heap *heap, struct block *block)
{
    memset(block->data, SIM_HEAP_POISON, filled_bytes(block));
    stele_list_remove(&block->link);
    stele_list_push(&heap->freed, &block->link);
    if (++heap->freed_count > SIM_HEAP_KEPT_MAX)
        release_oldest(heap);
}

void sim_heap_init(struct sim_heap *heap)
{
    *heap = (struct sim_heap){.freed_count = 0};
    stele_list_init(&heap->blocks);
    stele_list_init(&heap->freed);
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
    while (!stele_list_is_empty(&heap->blocks))
        poison(heap, STELE_CONTAINER_OF(heap->blocks.next, struct block, link));
    while (heap->freed_count > 0)
        release_oldest(heap);
}
