/* Invariants
 *  1. A cached file with pins > 0 is open. One with pins == 0 may be open; then it is in its cache's idle list, oldest
 * first.
 *  2. open_count counts the open files of the cache; it passes open_max only while every one of them is pinned.
 *  3. Each pin is a reference; the last reference closes and frees. */
#include "storage/segment/file_cache.h"

#include "base/check.h"
#include "base/guard.h"

#include <stdatomic.h>

enum { GUARD_MAPS_ARE_COUNTED = 2800 };
enum { PAGE_BYTES = 4096, RESERVED_PART = 4 };

struct stele_file_cache {
    struct stele_env *env;
    int open_max, open_count;
    int configured_max, descriptors; /* open_max is the smaller of these */
    int pinned_count;
    struct stele_map_budget maps, txn_indexes;
    int map_count;
    int sharer_count;                        /* caches whose maps are bounded together, this one included */
    struct stele_file_cache *first;          /* of those */
    _Atomic int64_t all_maps, all_map_bytes; /* in the first: of them all */
    struct stele_list idle;
};

struct stele_cached_file {
    struct stele_env *env;
    struct stele_file_cache *cache; /* NULL: private use of a job */
    char *path;
    struct stele_file *file; /* NULL: not open */
    int refs, pins;
    struct stele_list idle;
    struct stele_send_file send;
};

struct stele_file_cache *stele_file_cache_new(struct stele_env *env, int open_max, int64_t map_bytes_max)
{
    struct stele_file_cache *cache = stele_mem_alloc(env->mem, STELE_MEM_FILES, sizeof(*cache));
    if (cache == NULL)
        return NULL;
    *cache = (struct stele_file_cache){.env = env,
                                       .open_max = open_max,
                                       .configured_max = open_max,
                                       .descriptors = INT32_MAX,
                                       .sharer_count = 1,
                                       .first = cache,
                                       .maps.bytes_max = map_bytes_max,
                                       .txn_indexes.bytes_max = STELE_TXN_INDEX_CACHE_BYTES};
    stele_list_init(&cache->maps.maps);
    stele_list_init(&cache->txn_indexes.maps);
    stele_list_init(&cache->idle);
    return cache;
}

void stele_file_cache_free(struct stele_file_cache *cache)
{
    if (cache == NULL)
        return;
    STELE_ASSERT(cache->open_count == 0);
    stele_mem_free(cache->env->mem, cache);
}

void stele_file_cache_share_maps(struct stele_file_cache *cache, struct stele_file_cache *first, int count)
{
    STELE_ASSERT(cache->map_count == 0 && count > 0);
    cache->first = first;
    cache->sharer_count = count;
}

static int64_t map_cost(size_t bytes)
{
    return (int64_t)(bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

/* A cache grows beyond its own reserve only while the total leaves room for the reserves of all others. */
static bool fits(const struct stele_file_cache *cache, int64_t own, int64_t all, int64_t limit)
{
    const int64_t reserve = limit / RESERVED_PART / cache->sharer_count;
    return own <= reserve || all <= limit - reserve * (cache->sharer_count - 1);
}

struct stele_list *stele_file_cache_map_to_evict(struct stele_file_cache *cache, size_t bytes)
{
    const struct stele_file_cache *first = cache->first;
    const int64_t cost = map_cost(bytes);
    const bool has_room = fits(cache, cache->maps.bytes + cost, first->all_map_bytes + cost, cache->maps.bytes_max) &&
                          (fits(cache, cache->map_count + 1, first->all_maps + 1, STELE_INDEX_MAPS_MAX) ||
                           !STELE_GUARD(GUARD_MAPS_ARE_COUNTED));
    return has_room || cache->map_count == 0 ? NULL : cache->maps.maps.next;
}

static void count_maps(struct stele_file_cache *cache, int count, size_t bytes)
{
    cache->map_count += count;
    cache->maps.bytes += count * map_cost(bytes);
    cache->first->all_maps += count;
    cache->first->all_map_bytes += count * map_cost(bytes);
}

void stele_file_cache_add_map(struct stele_file_cache *cache, struct stele_list *link, size_t bytes)
{
    stele_list_push(&cache->maps.maps, link);
    count_maps(cache, 1, bytes);
}

void stele_file_cache_remove_map(struct stele_file_cache *cache, struct stele_list *link, size_t bytes)
{
    stele_list_remove(link);
    count_maps(cache, -1, bytes);
}

void stele_file_cache_touch_map(struct stele_file_cache *cache, struct stele_list *link)
{
    stele_list_remove(link);
    stele_list_push(&cache->maps.maps, link);
}

struct stele_map_budget *stele_file_cache_txn_indexes(struct stele_file_cache *cache)
{
    return &cache->txn_indexes;
}

int stele_file_cache_open_count(const struct stele_file_cache *cache)
{
    return cache->open_count;
}

static void send_ref(struct stele_send_file *send)
{
    struct stele_cached_file *cached = STELE_CONTAINER_OF(send, struct stele_cached_file, send);
    STELE_ASSERT(cached->pins > 0); /* whoever hands a file to a queue holds it */
    cached->pins++;
    cached->refs++;
}

static void send_unref(struct stele_send_file *send)
{
    stele_cached_file_unpin(STELE_CONTAINER_OF(send, struct stele_cached_file, send));
}

enum stele_err stele_cached_file_new(struct stele_env *env, struct stele_file_cache *cache, const char *path,
                                     struct stele_cached_file **out_file)
{
    struct stele_cached_file *cached = stele_mem_alloc(env->mem, STELE_MEM_FILES, sizeof(*cached));
    if (cached == NULL)
        return STELE_NO_MEMORY;
    cached->env = env;
    cached->cache = cache;
    cached->refs = 1;
    cached->send = (struct stele_send_file){.ref = send_ref, .unref = send_unref};
    stele_list_init(&cached->idle);
    cached->path = stele_mem_string(env->mem, STELE_MEM_FILES, path);
    if (cached->path == NULL) {
        stele_mem_free(env->mem, cached);
        return STELE_NO_MEMORY;
    }
    *out_file = cached;
    return STELE_OK;
}

static void close_now(struct stele_cached_file *cached)
{
    if (cached->file == NULL)
        return;
    cached->env->vfs->ops->close(cached->file);
    cached->file = NULL;
    cached->send.file = NULL;
    stele_list_remove(&cached->idle);
    if (cached->cache != NULL)
        cached->cache->open_count--;
}

void stele_cached_file_attach(struct stele_cached_file *cached, struct stele_file_cache *cache)
{
    STELE_ASSERT(cached->pins == 0);
    close_now(cached);
    cached->cache = cache;
}

void stele_cached_file_unref(struct stele_cached_file *cached)
{
    if (cached == NULL)
        return;
    STELE_ASSERT(cached->refs > 0);
    if (--cached->refs > 0)
        return;
    STELE_ASSERT(cached->pins == 0);
    struct stele_env *env = cached->env;
    close_now(cached);
    stele_mem_free(env->mem, cached->path);
    stele_mem_free(env->mem, cached);
}

static void make_room(struct stele_file_cache *cache)
{
    while (cache->open_count >= cache->open_max && !stele_list_is_empty(&cache->idle))
        close_now(STELE_CONTAINER_OF(cache->idle.next, struct stele_cached_file, idle));
}

void stele_file_cache_limit(struct stele_file_cache *cache, int descriptors)
{
    cache->descriptors = descriptors;
    cache->open_max = (int)stele_min_i64(cache->configured_max, descriptors);
    if (cache->open_count > cache->open_max)
        make_room(cache);
}

int stele_file_cache_room(const struct stele_file_cache *cache)
{
    return cache->descriptors - cache->pinned_count;
}

bool stele_cached_file_may_hold(const struct stele_cached_file *cached, enum stele_hold hold)
{
    const struct stele_file_cache *cache = cached->cache;
    STELE_ASSERT(cached->pins > 0);
    return cache == NULL || cached->pins > 1 || cache->pinned_count <= cache->descriptors / 4 * (int)hold;
}

bool stele_cached_file_could_hold(const struct stele_cached_file *cached, enum stele_hold hold)
{
    const struct stele_file_cache *cache = cached->cache;
    return cache == NULL || cached->pins > 0 || cache->pinned_count < cache->descriptors / 4 * (int)hold;
}

static enum stele_err open_now(struct stele_cached_file *cached)
{
    if (cached->cache != NULL)
        make_room(cached->cache);
    enum stele_err err =
        cached->env->vfs->ops->open(cached->env->vfs, cached->path, STELE_OPEN_READ | STELE_OPEN_WRITE, &cached->file);
    if (err != STELE_OK)
        return err;
    cached->send.file = cached->file;
    if (cached->cache != NULL)
        cached->cache->open_count++;
    return STELE_OK;
}

enum stele_err stele_cached_file_pin(struct stele_cached_file *cached, struct stele_file **out_file)
{
    if (cached->file == NULL) {
        enum stele_err err = open_now(cached);
        if (err != STELE_OK)
            return err;
    }
    stele_list_remove(&cached->idle);
    if (cached->pins++ == 0 && cached->cache != NULL)
        cached->cache->pinned_count++;
    cached->refs++;
    *out_file = cached->file;
    return STELE_OK;
}

void stele_cached_file_unpin(struct stele_cached_file *cached)
{
    STELE_ASSERT(cached->pins > 0);
    if (--cached->pins == 0) {
        if (cached->cache != NULL)
            cached->cache->pinned_count--;
        if (cached->cache == NULL || cached->cache->open_count > cached->cache->open_max)
            close_now(cached);
        else
            stele_list_push(&cached->cache->idle, &cached->idle);
    }
    stele_cached_file_unref(cached);
}

enum stele_err stele_cached_file_rename(struct stele_cached_file *cached, const char *path)
{
    char *copy = stele_mem_string(cached->env->mem, STELE_MEM_FILES, path);
    if (copy == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err = cached->env->vfs->ops->rename(cached->env->vfs, cached->path, path);
    if (err != STELE_OK) {
        stele_mem_free(cached->env->mem, copy);
        return err;
    }
    stele_mem_free(cached->env->mem, cached->path);
    cached->path = copy;
    return STELE_OK;
}

const char *stele_cached_file_path(const struct stele_cached_file *cached)
{
    return cached->path;
}

struct stele_send_file *stele_cached_file_send(struct stele_cached_file *cached)
{
    return &cached->send;
}
