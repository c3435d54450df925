#include "json/acls.h"

#include "proto/acl.h"

cJSON *stele_json_acl(struct stele_document *document, cJSON *list, const struct stele_acl *acl)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "permission", acl->permission == STELE_ACL_ALLOW ? "allow" : "deny");
    stele_document_text(document, row, "principal", acl->principal);
    stele_document_text(document, row, "host", acl->host);
    stele_document_text(document, row, "operation", stele_operation_name((enum stele_operation)acl->operation));
    stele_document_text(document, row, "resource_type",
                        stele_resource_type_name((enum stele_resource_type)acl->resource_type));
    stele_document_text(document, row, "pattern_type",
                        acl->pattern_type == STELE_ACL_PREFIXED ? "prefixed" : "literal");
    stele_document_text(document, row, "name", acl->name);
    return row;
}
