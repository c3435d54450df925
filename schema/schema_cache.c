#include "schema/schema_cache.h"

#include "base/check.h"

static int64_t now_ms(const struct stele_schema_cache *cache)
{
    return cache->registry->now_ms(cache->registry);
}

static struct stele_cached_schema *entry_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_cached_schema, link);
}

static size_t bytes_of(const struct stele_cached_schema *entry)
{
    return sizeof(*entry) + entry->schema.arena.total_bytes;
}

void stele_cached_schema_release(struct stele_cached_schema *entry)
{
    if (entry == NULL || --entry->references > 0)
        return;
    struct stele_mem *mem = entry->schema.arena.mem;
    stele_schema_deinit(&entry->schema);
    stele_mem_free(mem, entry);
}

/* With the mutex */

static void drop(struct stele_schema_cache *cache, struct stele_cached_schema *entry)
{
    stele_list_remove(&entry->link);
    cache->count--;
    cache->bytes -= bytes_of(entry);
    stele_cached_schema_release(entry);
}

static struct stele_cached_schema *find(struct stele_schema_cache *cache, const struct stele_schema_id *id,
                                        const char *subject)
{
    for (struct stele_list *link = cache->entries.prev; link != &cache->entries; link = link->prev) {
        if (memcmp(entry_of(link)->id.bytes, id->bytes, sizeof(id->bytes)) == 0 &&
            strcmp(entry_of(link)->subject, subject) == 0)
            return entry_of(link);
    }
    return NULL;
}

/* Replaces an expired entry, or what another thread has loaded meanwhile, but no schema by an outage. Returns the one
 * that is kept. */
static struct stele_cached_schema *insert(struct stele_schema_cache *cache, struct stele_cached_schema *entry)
{
    struct stele_cached_schema *old = find(cache, &entry->id, entry->subject);
    if (entry->error.err == STELE_UNREACHABLE) {
        cache->outage = entry->error;
        cache->outage_until_ms = entry->expires_ms;
    }
    if (old != NULL && old->error.err == STELE_OK && stele_schema_is_outage(entry->error.err)) {
        /* Otherwise a reader would wait for one timeout after another, for schemas that it has. */
        for (struct stele_list *link = cache->entries.next; link != &cache->entries; link = link->next) {
            if (entry->error.err == STELE_UNREACHABLE && entry_of(link)->error.err == STELE_OK)
                entry_of(link)->expires_ms = now_ms(cache) + STELE_SCHEMA_REFRESH_MS;
        }
        stele_cached_schema_release(entry);
        return old;
    }
    if (old != NULL)
        drop(cache, old);
    stele_list_push(&cache->entries, &entry->link);
    cache->count++;
    cache->bytes += bytes_of(entry);
    while (cache->count > STELE_SCHEMA_CACHE_ENTRIES_MAX || cache->bytes > STELE_SCHEMA_CACHE_BYTES_MAX)
        drop(cache, entry_of(cache->entries.next));
    return entry;
}

/* Releases the mutex while it waits. NULL: it sent no request, and held the mutex throughout. */
static struct stele_cached_schema *load(struct stele_schema_cache *cache, const struct stele_schema_id *id,
                                        const char *subject, int64_t *inout_patience_ms, struct stele_error *error)
{
    struct stele_mem *mem = cache->registry->mem;
    const int64_t start_ms = now_ms(cache);
    if (start_ms < cache->outage_until_ms) {
        *error = cache->outage;
        return NULL;
    }
    if (*inout_patience_ms <= 0) {
        (void)stele_error_set(error, STELE_UNREACHABLE, "the registry took too long for other schemas; try again");
        return NULL;
    }
    struct stele_cached_schema *entry = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*entry));
    if (entry == NULL) {
        (void)stele_error_set(error, STELE_NO_MEMORY, "out of memory");
        return NULL;
    }
    entry->id = *id;
    STELE_ASSERT(strlen(subject) < sizeof(entry->subject));
    memcpy(entry->subject, subject, strlen(subject) + 1);
    entry->references = 1;
    stele_schema_id_text(id, entry->name);
    stele_schema_init(&entry->schema, mem, STELE_SCHEMA_BYTES_MAX);
    pthread_mutex_unlock(&cache->mutex);
    const enum stele_err err = stele_schema_registry_load(cache->registry, id, subject, &entry->schema, &entry->error);
    pthread_mutex_lock(&cache->mutex);
    *inout_patience_ms -= now_ms(cache) - start_ms;
    entry->expires_ms =
        now_ms(cache) + (stele_schema_is_outage(err) ? STELE_SCHEMA_OUTAGE_MS : STELE_SCHEMA_FAILURE_MS);
    entry = insert(cache, entry);
    if (entry->error.err == STELE_OK)
        entry->expires_ms = now_ms(cache) + STELE_SCHEMA_REFRESH_MS;
    return entry;
}

/* The interface */

struct stele_cached_schema *stele_schema_cache_get(struct stele_schema_cache *cache, const struct stele_schema_id *id,
                                                   const char *subject, int64_t *inout_patience_ms,
                                                   struct stele_error *error)
{
    pthread_mutex_lock(&cache->mutex);
    struct stele_cached_schema *entry = find(cache, id, subject);
    if (entry == NULL || now_ms(cache) >= entry->expires_ms) {
        struct stele_cached_schema *expired = entry != NULL && entry->error.err == STELE_OK ? entry : NULL;
        struct stele_error cause;
        entry = load(cache, id, subject, inout_patience_ms, &cause);
        if (entry == NULL)
            entry = expired;
        if (entry == NULL)
            *error = cause;
    }
    if (entry != NULL && entry->error.err != STELE_OK) {
        *error = entry->error;
        entry = NULL;
    } else if (entry != NULL) {
        entry->references++;
        stele_list_remove(&entry->link);
        stele_list_push(&cache->entries, &entry->link);
    }
    pthread_mutex_unlock(&cache->mutex);
    return entry;
}

void stele_schema_cache_init(struct stele_schema_cache *cache, struct stele_schema_registry *registry)
{
    *cache = (struct stele_schema_cache){.registry = registry, .mutex = PTHREAD_MUTEX_INITIALIZER};
    stele_list_init(&cache->entries);
}

void stele_schema_cache_deinit(struct stele_schema_cache *cache)
{
    while (cache->count > 0)
        drop(cache, entry_of(cache->entries.next));
    pthread_mutex_destroy(&cache->mutex);
}
