/* The JSON of `stele log explain`. */
#ifndef STELE_JSON_LOGS_H
#define STELE_JSON_LOGS_H

#include "client/stele.h"
#include "json/tree.h"

/** Appends a row to `list`. The log's code must be 0. */
void stele_json_log(struct stele_document *document, cJSON *list, const struct stele_log_description *log);

#endif
