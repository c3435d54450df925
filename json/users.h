/* The JSON of `stele user list`. */
#ifndef STELE_JSON_USERS_H
#define STELE_JSON_USERS_H

#include "client/stele.h"
#include "json/tree.h"

/** Appends one row to `list`. */
void stele_json_credential(struct stele_document *document, cJSON *list,
                           const struct stele_credential_info *credential);

#endif
