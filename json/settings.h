/* The JSON of `stele config describe`. */
#ifndef STELE_JSON_SETTINGS_H
#define STELE_JSON_SETTINGS_H

#include "client/stele.h"
#include "json/tree.h"

/** The name of a STELE_CONFIG_OF_ value; a constant. */
const char *stele_json_origin_name(int origin);
/** Appends one row to `list`. `warning` is "" if there is none. */
void stele_json_setting(struct stele_document *document, cJSON *list, const struct stele_config_setting *setting,
                        const char *warning);

#endif
