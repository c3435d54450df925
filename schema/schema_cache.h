/* The schemas that were used last, and the failures to load others. Thread safe. No lock is held during a request, so
 * a slow registry delays only the threads that need it. */
#ifndef STELE_SCHEMA_SCHEMA_CACHE_H
#define STELE_SCHEMA_SCHEMA_CACHE_H

#include "base/list.h"
#include "schema/registry.h"

#include <pthread.h>

enum {
    STELE_SCHEMA_BYTES_MAX = 8 << 20, /* of memory, with its references */
    STELE_SCHEMA_CACHE_BYTES_MAX = 16 << 20,
    STELE_SCHEMA_CACHE_ENTRIES_MAX = 1000,
    STELE_SCHEMA_REFRESH_MS = 60000, /* until a schema is requested again: a registry that was reset reuses ids */
    STELE_SCHEMA_FAILURE_MS = 30000, /* until a missing or invalid schema is requested again */
    STELE_SCHEMA_OUTAGE_MS = 5000,   /* likewise after another failure; without a response, for all schemas */
};

struct stele_cached_schema {
    struct stele_schema schema;
    char name[STELE_GUID_TEXT_BYTES]; /* the id's text */

    /* Private. */
    struct stele_schema_id id;
    char subject[STELE_SUBJECT_BYTES_MAX + 1];
    struct stele_error error;
    int64_t expires_ms;
    struct stele_list link;
    atomic_int references;
};

struct stele_schema_cache {
    struct stele_schema_registry *registry;

    /* Private. */
    pthread_mutex_t mutex;
    struct stele_list entries; /* the last was used last */
    size_t count, bytes;
    struct stele_error outage;
    int64_t outage_until_ms;
};

/** Borrows the registry. */
void stele_schema_cache_init(struct stele_schema_cache *cache, struct stele_schema_registry *registry);
void stele_schema_cache_deinit(struct stele_schema_cache *cache);
/** The caller releases the result, which stays valid even if the cache drops it. The time spent on requests is
 * subtracted from *inout_patience_ms, and none is sent once that is used up. NULL: see the errors of registry.h,
 * also for `subject`, which has at most STELE_SUBJECT_BYTES_MAX. During an outage, an expired schema stays in use. */
STELE_MUST_CHECK struct stele_cached_schema *stele_schema_cache_get(struct stele_schema_cache *cache,
                                                                    const struct stele_schema_id *id,
                                                                    const char *subject, int64_t *inout_patience_ms,
                                                                    struct stele_error *error);
/** NULL is fine. */
void stele_cached_schema_release(struct stele_cached_schema *entry);

#endif
