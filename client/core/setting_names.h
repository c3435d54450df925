/* Resolves the name of a client setting. librdkafka's names and values are translated to ours. */
#ifndef STELE_CLIENT_SETTING_NAMES_H
#define STELE_CLIENT_SETTING_NAMES_H

#include "base/settings.h"

/** Whether `name` is bootstrap.servers or its alias. That setting has no row. */
bool stele_client__is_bootstrap_name(const char *name);
/** Returns a static name under which a value for `name` means the same: the row's own, unless the units differ. NULL:
 * there is no such setting. */
const char *stele_client__setting_name(const char *name);
/** Sets a value. librdkafka's name and ours replace each other. Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_client__set(struct stele_settings *set, const char *name, const char *value,
                                                  struct stele_error *error);

#endif
