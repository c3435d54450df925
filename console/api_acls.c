/* A page of the cluster's ACLs. */
#include "base/err.h"
#include "console/call.h"
#include "json/acls.h"

struct stele_result stele_console_acls(struct stele_console_call *call)
{
    static const struct stele_acl all = {.resource_type = STELE_ACL_ANY,
                                         .pattern_type = STELE_ACL_ANY,
                                         .operation = STELE_ACL_ANY,
                                         .permission = STELE_ACL_ANY};
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_list(call->client, &all, 1, &acls);
    if (result.code != 0 && result.code != STELE_SECURITY_DISABLED)
        return result;
    cJSON *list = stele_document_list(call->document, call->document->root, "acls");
    for (size_t i = 0; acls != NULL && i < acls->acl_count; i++) {
        const struct stele_acl *acl = acls->acls[i];
        if ((stele_console_matches(call, acl->principal) || stele_console_matches(call, acl->name)) &&
            stele_console_count(call))
            stele_json_acl(call->document, list, acl);
    }
    stele_document_flag(call->document, call->document->root, "authorizer", result.code == 0);
    stele_console_add_page(call);
    stele_acls_free(acls);
    return (struct stele_result){.code = 0};
}
