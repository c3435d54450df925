/* The JSON of `stele acl list`. */
#ifndef STELE_JSON_ACLS_H
#define STELE_JSON_ACLS_H

#include "client/stele.h"
#include "json/tree.h"

/** Appends one row to `list`, and returns it. */
cJSON *stele_json_acl(struct stele_document *document, cJSON *list, const struct stele_acl *acl);

#endif
