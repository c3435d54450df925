/* The JSON of `stele quota list`. */
#ifndef STELE_JSON_QUOTAS_H
#define STELE_JSON_QUOTAS_H

#include "client/stele.h"
#include "json/tree.h"

/** Appends one row to `list`. A rate without a limit is null. */
void stele_json_quota(struct stele_document *document, cJSON *list, const struct stele_quota *quota);

#endif
