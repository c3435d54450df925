/* Values that override a set of settings (base/settings.h) for one named thing, such as a listener. Scope names are
 * compared without case, and '.', '_' and '-' count as equal, as they must for environment variables. Copies and
 * overlays of a set have no scopes. */
#ifndef STELE_BASE_SETTINGS_SCOPE_H
#define STELE_BASE_SETTINGS_SCOPE_H

#include "base/settings.h"

/** The scope's own values, created empty at the first call and freed with `settings`. NULL: out of memory. */
STELE_MUST_CHECK struct stele_settings *stele_settings_scope(struct stele_settings *settings, const char *scope);
/** The set from which to read `name` for a scope: the scope's own if it sets the name, otherwise `settings`. */
const struct stele_settings *stele_settings_for(const struct stele_settings *settings, const char *scope,
                                                const char *name);
/** The name of the scope with this index, from 0; NULL after the last. */
const char *stele_settings_scope_name(const struct stele_settings *settings, int index);
bool stele_settings_scope_equal(const char *a, const char *b);

#endif
