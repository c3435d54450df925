/* Pages of the cluster's SASL users and client quotas. */
#include "console/call.h"
#include "json/quotas.h"
#include "json/users.h"

struct stele_result stele_console_users(struct stele_console_call *call)
{
    struct stele_users *users = NULL;
    const struct stele_result result = stele_user_list(call->client, &users);
    if (result.code != 0)
        return result;
    cJSON *list = stele_document_list(call->document, call->document->root, "credentials");
    for (size_t i = 0; i < users->credential_count; i++) {
        if (stele_console_matches(call, users->credentials[i]->user) && stele_console_count(call))
            stele_json_credential(call->document, list, users->credentials[i]);
    }
    stele_console_add_page(call);
    stele_users_free(users);
    return result;
}

struct stele_result stele_console_quotas(struct stele_console_call *call)
{
    struct stele_quotas *quotas = NULL;
    const struct stele_result result = stele_quota_list(call->client, NULL, &quotas);
    if (result.code != 0)
        return result;
    cJSON *list = stele_document_list(call->document, call->document->root, "quotas");
    for (size_t i = 0; i < quotas->quota_count; i++) {
        const struct stele_quota *quota = quotas->quotas[i];
        if (((quota->user != NULL && stele_console_matches(call, quota->user)) ||
             (quota->client_id != NULL && stele_console_matches(call, quota->client_id))) &&
            stele_console_count(call))
            stele_json_quota(call->document, list, quota);
    }
    stele_console_add_page(call);
    stele_quotas_free(quotas);
    return result;
}
