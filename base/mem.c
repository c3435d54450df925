/* A block is preceded by 16 bytes: its size and its tag. */
#include "base/mem.h"

#include "base/check.h"
#include "base/mem_cache.h"

#include <string.h>

struct block {
    size_t bytes;
    uint32_t tag;
    uint32_t guard; /* finds a free of what is no block */
};

enum { GUARD = 0x57e1e57e, SMALL_CODEC_BYTES = 1 << 20 };
_Static_assert(sizeof(struct block) == 16, "blocks keep 16-byte alignment");

static const bool is_stored_tag[] = {
#define STELE_MEM_TAG(name, text, is_stored) is_stored,
#include "base/mem.def"
#undef STELE_MEM_TAG
};

void stele_mem_init(struct stele_mem *mem, struct stele_mem_source source, int64_t limit_bytes)
{
    memset(mem, 0, sizeof(*mem));
    mem->source = source;
    mem->limit_bytes = limit_bytes;
}

static void count(struct stele_mem *mem, uint32_t tag, int64_t bytes, int64_t blocks)
{
    atomic_fetch_add_explicit(&mem->total_bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&mem->tag_bytes[tag], bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&mem->tag_blocks[tag], blocks, memory_order_relaxed);
    if (!is_stored_tag[tag])
        return;
    atomic_fetch_add_explicit(&mem->stored_bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&mem->stored_blocks, blocks, memory_order_relaxed);
}

int64_t stele_mem_stored(const struct stele_mem *mem)
{
    return atomic_load_explicit(&mem->stored_bytes, memory_order_relaxed) +
           atomic_load_explicit(&mem->stored_blocks, memory_order_relaxed) * mem->block_overhead_bytes;
}

int64_t stele_mem_room(const struct stele_mem *mem)
{
    const int64_t limit = atomic_load_explicit(&mem->limit_bytes, memory_order_relaxed);
    if (limit == 0)
        return INT64_MAX;
    const int64_t stored = atomic_load_explicit(&mem->stored_bytes, memory_order_relaxed);
    const int64_t total = atomic_load_explicit(&mem->total_bytes, memory_order_relaxed);
    const int64_t left = limit - stele_mem_stored(mem);
    /* A coordinator's records wait only for their commit, and must not fail the requests that wrote them. */
    const int64_t soon = left + atomic_load_explicit(&mem->tag_bytes[STELE_MEM_COORDINATOR], memory_order_relaxed);
    const int64_t least = soon < 0 ? limit / 2 : stele_min_i64(stele_max_i64(soon, limit / 4), limit / 2);
    return stele_max_i64(left, least) - (total - stored);
}

/* One compressed batch can fill any limit, so it leaves room for the requests of others. */
static int64_t reserve_for(const struct stele_mem *mem, enum stele_mem_tag tag, size_t bytes)
{
    if (tag != STELE_MEM_CODEC || bytes <= SMALL_CODEC_BYTES)
        return 0;
    return stele_min_i64(stele_budget_limit(mem, STELE_BUDGET_REQUESTS), mem->limit_bytes / 2) / 8 * 3;
}

static void *resize(struct stele_mem *mem, enum stele_mem_tag tag, void *ptr, size_t bytes)
{
    struct block *old = ptr == NULL ? NULL : (struct block *)ptr - 1;
    size_t old_bytes = old == NULL ? 0 : old->bytes;

    STELE_ASSERT(old == NULL || old->guard == GUARD);
    STELE_ASSERT(old == NULL || old->tag == (uint32_t)tag);
    atomic_fetch_add_explicit(&mem->calls, 1, memory_order_relaxed);
    if (bytes > (size_t)INT64_MAX - sizeof(struct block) ||
        (bytes > old_bytes && !is_stored_tag[tag] &&
         (int64_t)(bytes - old_bytes) > stele_mem_room(mem) - reserve_for(mem, tag, bytes)))
        return NULL;
    struct block *block = mem->source.resize(mem->source.ctx, old, bytes + sizeof(struct block));
    if (block == NULL)
        return NULL;
    *block = (struct block){.bytes = bytes, .tag = (uint32_t)tag, .guard = GUARD};
    count(mem, (uint32_t)tag, (int64_t)bytes - (int64_t)old_bytes, old == NULL ? 1 : 0);
    return block + 1;
}

static void release(struct stele_mem *mem, struct block *block)
{
    count(mem, block->tag, -(int64_t)block->bytes, -1);
    (void)mem->source.resize(mem->source.ctx, block, 0);
}

/* The cache. A cached block starts with a pointer to the next one. */

enum { SMALLEST_SHIFT = 6, BUDGET_PARTS = 32 };

/* The index of the smallest size that holds `bytes`. */
static int size_index_of(size_t bytes)
{
    if (bytes <= (size_t)1 << SMALLEST_SHIFT)
        return 0;
    const int shift = 63 - __builtin_clzll(bytes - 1);
    return (shift - SMALLEST_SHIFT) * 4 + (int)((bytes - 1) >> (shift - 2)) - 3;
}

static size_t size_at(int index)
{
    return (size_t)(4 + index % 4) << (index / 4 + SMALLEST_SHIFT - 2);
}

/* -1: blocks of the tag are not cached. */
static int tag_index_of(uint32_t tag)
{
    return tag == STELE_MEM_REQUEST ? 0 : tag == STELE_MEM_WIRE ? 1 : tag == STELE_MEM_REPLICATION ? 2 : -1;
}

/* NULL: such a block is not cached on this thread. */
static struct stele_mem_cache *cache_for(struct stele_mem *mem, uint32_t tag, size_t bytes)
{
    if (mem->thread_cache == NULL || tag_index_of(tag) < 0 || bytes > STELE_MEM_CACHE_BLOCK_BYTES)
        return NULL;
    struct stele_mem_cache *cache = mem->thread_cache(mem);
    return cache != NULL && (int64_t)bytes < cache->bytes_max ? cache : NULL;
}

static struct stele_mem_cache_list *list_for(struct stele_mem_cache *cache, uint32_t tag, size_t bytes)
{
    return &cache->lists[tag_index_of(tag)][size_index_of(bytes)];
}

static struct block *take_cached(struct stele_mem_cache *cache, struct stele_mem_cache_list *list)
{
    struct block *block = (struct block *)list->first - 1;
    STELE_ASSERT(block->guard == 0);
    list->first = *(void **)list->first;
    if (--list->count < list->unused)
        list->unused = list->count;
    cache->bytes -= (int64_t)block->bytes;
    return block;
}

/* False: the block is to be released. */
static bool put_cached(struct stele_mem *mem, struct block *block)
{
    struct stele_mem_cache *cache = cache_for(mem, block->tag, block->bytes);
    if (cache == NULL || block->bytes != size_at(size_index_of(block->bytes)) ||
        cache->bytes + (int64_t)block->bytes > cache->bytes_max)
        return false;
    struct stele_mem_cache_list *list = list_for(cache, block->tag, block->bytes);
    *(void **)(block + 1) = list->first;
    list->first = block + 1;
    list->count++;
    cache->bytes += (int64_t)block->bytes;
    return true;
}

static void release_cached(struct stele_mem *mem, struct stele_mem_cache *cache, bool is_all)
{
    for (int tag = 0; tag < STELE_MEM_CACHE_TAGS; tag++) {
        for (int index = 0; index < STELE_MEM_CACHE_SIZES; index++) {
            struct stele_mem_cache_list *list = &cache->lists[tag][index];
            for (int32_t left = is_all ? list->count : list->unused; left > 0; left--)
                release(mem, take_cached(cache, list));
            list->unused = list->count;
        }
    }
}

void stele_mem_cache_trim(struct stele_mem *mem, struct stele_mem_cache *cache, int cache_count)
{
    const int64_t budget = stele_budget_limit(mem, STELE_BUDGET_REQUESTS);
    cache->bytes_max =
        stele_min_i64(STELE_MEM_CACHE_BYTES, (budget > 0 ? budget : INT64_MAX) / BUDGET_PARTS / cache_count);
    release_cached(mem, cache, cache->bytes > cache->bytes_max);
}

void stele_mem_cache_clear(struct stele_mem *mem, struct stele_mem_cache *cache)
{
    cache->bytes_max = 0;
    release_cached(mem, cache, true);
}

void *stele_mem_resize(struct stele_mem *mem, enum stele_mem_tag tag, void *ptr, size_t bytes)
{
    struct stele_mem_cache *cache = ptr == NULL ? cache_for(mem, (uint32_t)tag, bytes) : NULL;
    if (cache == NULL)
        return resize(mem, tag, ptr, bytes);
    struct stele_mem_cache_list *list = list_for(cache, (uint32_t)tag, bytes);
    if (list->first == NULL)
        return resize(mem, tag, NULL, size_at(size_index_of(bytes)));
    struct block *block = take_cached(cache, list);
    block->guard = GUARD;
    return block + 1;
}

void *stele_mem_raw(struct stele_mem *mem, enum stele_mem_tag tag, size_t bytes)
{
    return stele_mem_resize(mem, tag, NULL, bytes);
}

void *stele_mem_alloc(struct stele_mem *mem, enum stele_mem_tag tag, size_t bytes)
{
    void *ptr = stele_mem_resize(mem, tag, NULL, bytes);
    if (ptr != NULL)
        memset(ptr, 0, bytes);
    return ptr;
}

void *stele_mem_array(struct stele_mem *mem, enum stele_mem_tag tag, size_t count_, size_t bytes)
{
    size_t product;
    if (__builtin_mul_overflow(count_, bytes, &product))
        return NULL;
    return stele_mem_alloc(mem, tag, product);
}

char *stele_mem_string(struct stele_mem *mem, enum stele_mem_tag tag, const char *text)
{
    size_t bytes = strlen(text) + 1;
    char *copy = stele_mem_raw(mem, tag, bytes);
    if (copy != NULL)
        memcpy(copy, text, bytes);
    return copy;
}

void stele_mem_free(struct stele_mem *mem, void *ptr)
{
    if (ptr == NULL)
        return;
    struct block *block = (struct block *)ptr - 1;
    STELE_ASSERT(block->guard == GUARD);
    block->guard = 0;
    if (!put_cached(mem, block))
        release(mem, block);
}

bool stele_mem_is_empty(const struct stele_mem *mem)
{
    for (int tag = 0; tag < STELE_MEM_TAG_COUNT; tag++) {
        if (atomic_load(&mem->tag_blocks[tag]) != 0)
            return false;
    }
    return true;
}

const char *stele_mem_tag_name(enum stele_mem_tag tag)
{
    static const char *const names[] = {
#define STELE_MEM_TAG(name, text, is_stored) text,
#include "base/mem.def"
#undef STELE_MEM_TAG
    };
    return names[tag];
}
