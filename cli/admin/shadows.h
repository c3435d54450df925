/* Output for settings changes that another value shadows. */
#ifndef STELE_CLI_SHADOWS_H
#define STELE_CLI_SHADOWS_H

#include "cli/common/document.h"
#include "client/stele.h"

/** Prints the warnings to standard error. `is_set`: the change set values rather than unset them. */
void stele_shadows_warn(const struct stele_config_shadows *shadows, bool is_set);

/** Adds "warning" and "shadowed_by" to `row`, the JSON object of the changed setting `name`. */
void stele_shadows_add(struct stele_document *document, cJSON *row, const struct stele_config_shadows *shadows,
                       const char *name, bool is_set);

#endif
