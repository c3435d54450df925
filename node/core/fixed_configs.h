/* Kafka's topic configs for features that Stele lacks. Each can have only its default, which is accepted, so that a
 * topic described on Kafka can be created here. It is never stored, so nodes of older releases do not see it. */
#ifndef STELE_NODE_CORE_FIXED_CONFIGS_H
#define STELE_NODE_CORE_FIXED_CONFIGS_H

#include "base/settings.h"

/** In each row, `default_text` is the only value, and `doc` says why. */
const struct stele_setting_row *stele_fixed_config_rows(size_t *out_count);
/** NULL: `name` is no fixed config. */
const struct stele_setting_row *stele_fixed_config(const char *name);
/** Whether `name` is a fixed config. If so, any `value` but its own and NULL sets `error` to INVALID_CONFIG. */
bool stele_is_fixed_config(const char *name, const char *value, struct stele_error *error);

#endif
