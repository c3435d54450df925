/* A schema registry over HTTP, with its cache, set up by the properties of Confluent's Java client. */
#ifndef STELE_HOST_REMOTE_REGISTRY_CLIENT_H
#define STELE_HOST_REMOTE_REGISTRY_CLIENT_H

#include "schema/schema_cache.h"

#define STELE_REGISTRY_URL "schema.registry.url"

enum { STELE_REGISTRY_PROPERTY_COUNT = 9 };

/** Zero at first. The values are borrowed. */
struct stele_registry_properties {
    const char *values[STELE_REGISTRY_PROPERTY_COUNT];
};

/** Where that property's value is kept. NULL: the registry has no such property. */
const char **stele_registry_property(struct stele_registry_properties *properties, const char *name);

/** Sends no request, and keeps no pointer into `properties`. NULL: INVALID_CONFIG or NO_MEMORY; the text quotes no
 * secret. */
STELE_MUST_CHECK struct stele_schema_cache *
stele_registry_client_new(struct stele_mem *mem, const struct stele_registry_properties *properties, int64_t timeout_ms,
                          struct stele_error *error);
/** NULL is fine. */
void stele_registry_client_free(struct stele_schema_cache *cache);

#endif
