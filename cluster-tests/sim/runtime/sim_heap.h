/* The memory of a simulated process. New blocks hold garbage, and a resized block always moves. Freed blocks are
 * poisoned and kept for a while, so that a read after the free gets the poison, and a write fails the run. Only the
 * first SIM_HEAP_FILLED_BYTES of a block are treated so. Under AddressSanitizer, which sees more, none is kept. */
#ifndef STELE_CLUSTER_TESTS_SIM_SIM_HEAP_H
#define STELE_CLUSTER_TESTS_SIM_SIM_HEAP_H

#include "base/list.h"

#include <stdbool.h>
#include <stddef.h>

enum { SIM_HEAP_GARBAGE = 0xbe, SIM_HEAP_POISON = 0xdd, SIM_HEAP_FILLED_BYTES = 4096 };
#ifdef STELE_SANITIZED_ADDRESSES
enum { SIM_HEAP_KEPT_MAX = 0 };
#else
enum { SIM_HEAP_KEPT_MAX = 64 };
#endif

struct sim_heap {
    struct stele_list blocks;          /* in use */
    void *kept[SIM_HEAP_KEPT_MAX + 1]; /* a ring of freed ones */
    size_t next;                       /* its empty place */
    size_t overwritten_bytes; /* the size of a block that was written to after it was freed; 0: none was found */
};

void sim_heap_init(struct sim_heap *heap);
/** As realloc, and as free if `bytes` is 0. It aborts if the machine has no memory. */
void *sim_heap_resize(struct sim_heap *heap, void *ptr, size_t bytes);
/** Frees every block. `overwritten_bytes` stays valid. */
void sim_heap_deinit(struct sim_heap *heap);

#endif
