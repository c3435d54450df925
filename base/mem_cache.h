/* A shard's cache of the blocks that requests and responses take, so that a warm shard neither calls the allocator nor
 * writes to the shared counters.
 *
 * A cached block stays counted under its tag, so the limit, the budgets and the metrics include it. On a thread with a
 * cache, a block of up to STELE_MEM_CACHE_BLOCK_BYTES is rounded up by at most a quarter. Any thread may free it.
 *
 * Thread safety: only the thread for which `thread_cache` of struct stele_mem returns a cache may use it. */
#ifndef STELE_BASE_MEM_CACHE_H
#define STELE_BASE_MEM_CACHE_H

#include "base/mem.h"

enum {
    STELE_MEM_CACHE_BYTES = 2 << 20,
    STELE_MEM_CACHE_BLOCK_BYTES = 128 << 10,
    STELE_MEM_CACHE_SIZES = 45, /* four for each doubling from 64 bytes on */
    STELE_MEM_CACHE_TAGS = 3    /* REQUEST, WIRE and REPLICATION */
};

/** All zeros is a cache that keeps nothing. */
struct stele_mem_cache {
    int64_t bytes, bytes_max;
    struct stele_mem_cache_list {
        void *first;
        int32_t count;
        int32_t unused; /* the lowest count since the last trim */
    } lists[STELE_MEM_CACHE_TAGS][STELE_MEM_CACHE_SIZES];
};

/** Frees the blocks that were not needed since the last call, and sets the cache's bound: STELE_MEM_CACHE_BYTES, but
 * `cache_count` caches together take at most 1/32 of the budget for requests. To be called periodically. */
void stele_mem_cache_trim(struct stele_mem *mem, struct stele_mem_cache *cache, int cache_count);

/** Frees every block. The cache keeps nothing until the next trim. */
void stele_mem_cache_clear(struct stele_mem *mem, struct stele_mem_cache *cache);

#endif
