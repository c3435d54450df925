/* The console's schema registry, from a node's settings. Its credentials are in a file of their own, because clients
 * and the console can read the settings. */
#ifndef STELE_HOST_HTTP_CONSOLE_REGISTRY_H
#define STELE_HOST_HTTP_CONSOLE_REGISTRY_H

#include "base/settings.h"
#include "host/remote/registry_client.h"

/** *out_cache is for stele_registry_client_free, and NULL if the node has no registry. Sends no request.
 * Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_console_registry_open(struct stele_mem *mem,
                                                            const struct stele_settings *settings,
                                                            struct stele_schema_cache **out_cache,
                                                            struct stele_error *error);
/** Returns what open would. */
STELE_MUST_CHECK enum stele_err stele_console_registry_check(const struct stele_settings *settings,
                                                             struct stele_error *error);

#endif
