#include "console/call.h"

#include <stdlib.h>
#include <string.h>

enum { LIMIT_DEFAULT = 50 };

static const struct stele_console_route routes[] = {
    {.path = "/api/cluster", .run = stele_console_cluster},
    {.path = "/api/quorum", .run = stele_console_quorum},
    {.path = "/api/doctor", .run = stele_console_doctor},
    {.path = "/api/backup", .run = stele_console_backup},
    {.path = "/api/metrics", .run = stele_console_metrics},
    {.path = "/api/disks", .run = stele_console_disks},
    {.path = "/api/acls", .run = stele_console_acls},
    {.path = "/api/users", .run = stele_console_users},
    {.path = "/api/quotas", .run = stele_console_quotas},
    {.path = "/api/topics", .run = stele_console_topics},
    {.path = "/api/settings", .run = stele_console_settings},
    {.path = "/api/partitions", .run = stele_console_partitions},
    {.path = "/api/log", .run = stele_console_log},
    {.path = "/api/groups", .run = stele_console_groups},
    {.path = "/api/group", .run = stele_console_group},
    {.path = "/api/positions", .run = stele_console_positions},
    {.path = "/api/transactions", .run = stele_console_transactions},
    {.path = "/api/blockers", .run = stele_console_blockers},
    {.path = "/api/mirrors", .run = stele_console_mirrors},
    {.path = "/api/records", .shows_records = true, .run = stele_console_records},
    {.path = "/api/download", .shows_records = true, .run = stele_console_download},
    {.path = "/api/schema", .shows_records = true, .run = stele_console_schema},
    {.path = "/api/ranges", .shows_records = true, .run = stele_console_ranges},
    {.path = "/api/search", .shows_records = true, .is_scan = true, .run = stele_console_search},
};

const struct stele_console_route *stele_console_route(const char *path)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(routes); i++) {
        if (strcmp(routes[i].path, path) == 0)
            return &routes[i];
    }
    return NULL;
}

static int status_of(int code)
{
    if (code == STELE_INVALID_ARGUMENT || code == STELE_INVALID_GROUP_ID || code == STELE_INVALID_TOPIC_EXCEPTION)
        return 400;
    if (code == STELE_SASL_AUTHENTICATION_FAILED)
        return 401;
    if (code >= STELE_TOPIC_AUTHORIZATION_FAILED && code <= STELE_CLUSTER_AUTHORIZATION_FAILED)
        return 403;
    return code == STELE_UNKNOWN_TOPIC_OR_PARTITION || code == STELE_GROUP_ID_NOT_FOUND || code == STELE_NOT_FOUND
               ? 404
               : 503;
}

/* Consumes the document. */
static struct stele_console_response print(int status, struct stele_document *document)
{
    char *json = document->is_short ? NULL : stele_json_print(document->root, false);
    stele_document_deinit(document);
    return (struct stele_console_response){.status = status, .json = json};
}

struct stele_console_response stele_console_refusal(int status, const char *text)
{
    struct stele_document document;
    stele_document_init(&document);
    stele_document_text(&document, document.root, "error", text);
    return print(status, &document);
}

struct stele_console_response stele_console_serve(struct stele_console_request *request)
{
    struct stele_document document;
    struct stele_console_call call = {.request = request,
                                      .query = &request->query,
                                      .client = request->client,
                                      .document = &document,
                                      .first = stele_max_i64(request->query.first, 0),
                                      .limit = request->query.limit > 0 ? request->query.limit : LIMIT_DEFAULT};
    stele_document_init(&document);
    struct stele_result result = stele_console_need_time(&call);
    if (result.code == 0)
        result = request->route->run(&call);
    if (result.code != 0 || call.file.bytes != NULL) {
        stele_document_deinit(&document);
        return result.code != 0 ? stele_console_refusal(status_of(result.code), result.text)
                                : (struct stele_console_response){.status = 200, .file = call.file};
    }
    struct stele_console_response response = print(200, &document);
    if (response.json == NULL || strlen(response.json) <= STELE_CONSOLE_RESPONSE_BYTES_MAX)
        return response;
    free(response.json);
    return stele_console_refusal(503, "the response would exceed 8 MiB; use the stele command instead");
}
