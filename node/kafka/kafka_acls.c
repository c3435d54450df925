/* DescribeAcls, CreateAcls and DeleteAcls. */
#include "node/kafka/kafka_call.h"

#include <string.h>

static int known(int8_t value, int last)
{
    return value >= 0 && value <= last ? value : 0;
}

/* A number that this version does not know becomes UNKNOWN, which the native request refuses. */
static struct stele_acl_binding binding_of(int8_t type, const char *name, int8_t pattern, const char *principal,
                                           const char *host, int8_t operation, int8_t permission)
{
    return (struct stele_acl_binding){.resource_type = (enum stele_resource_type)known(type, STELE_RESOURCE_USER),
                                      .name = name,
                                      .pattern_type = (enum stele_pattern_type)known(pattern, STELE_PATTERN_PREFIXED),
                                      .principal = principal,
                                      .host = host,
                                      .operation =
                                          (enum stele_operation)known(operation, STELE_OPERATION_TWO_PHASE_COMMIT),
                                      .permission = (enum stele_permission)known(permission, STELE_PERMISSION_ALLOW)};
}

#define FILTER_OF(in)                                                                                                  \
    binding_of((in)->resource_type_filter, (in)->resource_name_filter, (in)->pattern_type_filter,                      \
               (in)->principal_filter, (in)->host_filter, (in)->operation, (in)->permission_type)

/* DescribeAcls. */

static bool is_same_resource(const struct stele_acl_binding *a, const struct stele_acl_binding *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type && strcmp(a->name, b->name) == 0;
}

static void described(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_describe_acls_response *response = &kafka->response.describe_acls;
    const struct stele_describe_acls_response *native = &stele_subcall_next(call, NULL)->response.body.describe_acls;
    struct kafka_describe_acls_response_acls *acls = stele_arena_array(kafka->arena, native->acl_count, sizeof(*acls));
    bool has_memory = acls != NULL && KAFKA_ARRAY(kafka->arena, response->resources, native->acl_count);
    response->error_code = stele_kafka_error(native->err);
    response->error_message = stele_kafka_message(native->message);
    response->resources_count = 0;
    for (size_t i = 0; has_memory && i < native->acl_count; i++) {
        const struct stele_acl_binding *in = &native->acls[i];
        if (i == 0 || !is_same_resource(in - 1, in))
            response->resources[response->resources_count++] = (struct kafka_describe_acls_response_resources){
                (int8_t)in->resource_type, in->name, (int8_t)in->pattern_type, &acls[i], 0};
        response->resources[response->resources_count - 1].acls_count++;
        acls[i] = (struct kafka_describe_acls_response_acls){in->principal, in->host, (int8_t)in->operation,
                                                             (int8_t)in->permission};
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_describe_acls(struct kafka_call *kafka)
{
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_DESCRIBE_ACLS);
    struct stele_acl_binding *filter = stele_arena_alloc(kafka->arena, sizeof(*filter));
    if (native == NULL || filter == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    *filter = FILTER_OF(&kafka->request.describe_acls);
    native->request.body.describe_acls = (struct stele_describe_acls_request){.filters = filter, .filter_count = 1};
    stele_subcalls_run(kafka->call, described);
}

/* CreateAcls and DeleteAcls. An error of the whole native request becomes that of every item. */

static struct stele_acl_result result_at(enum stele_err err, const char *message,
                                         const struct stele_acl_result *results, size_t count, size_t at)
{
    if (err == STELE_OK && at < count)
        return results[at];
    return (struct stele_acl_result){.err = err != STELE_OK ? err : STELE_UNKNOWN_SERVER_ERROR, .message = message};
}

static void created(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_create_acls_response *response = &kafka->response.create_acls;
    const struct stele_create_acls_response *native = &stele_subcall_next(call, NULL)->response.body.create_acls;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->results, kafka->request.create_acls.creations_count);
    for (size_t i = 0; has_memory && i < response->results_count; i++) {
        const struct stele_acl_result result =
            result_at(native->err, native->message, native->results, native->result_count, i);
        response->results[i].error_code = stele_kafka_error(result.err);
        response->results[i].error_message = stele_kafka_message(result.message);
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_create_acls(struct kafka_call *kafka)
{
    const struct kafka_create_acls_request *request = &kafka->request.create_acls;
    if (!stele_kafka_check_count(kafka, request->creations_count))
        return;
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_CREATE_ACLS);
    struct stele_acl_binding *acls = stele_arena_array(kafka->arena, request->creations_count, sizeof(*acls));
    if (native == NULL || acls == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    for (size_t i = 0; i < request->creations_count; i++) {
        const struct kafka_create_acls_request_creations *in = &request->creations[i];
        acls[i] = binding_of(in->resource_type, in->resource_name, in->resource_pattern_type, in->principal, in->host,
                             in->operation, in->permission_type);
    }
    native->request.body.create_acls =
        (struct stele_create_acls_request){.acls = acls, .acl_count = request->creations_count};
    stele_subcalls_run(kafka->call, created);
}

static bool fill_deleted(struct kafka_call *kafka, const struct stele_acl_result *result,
                         struct kafka_delete_acls_response_filter_results *out)
{
    out->error_code = stele_kafka_error(result->err);
    out->error_message = stele_kafka_message(result->message);
    if (!KAFKA_ARRAY(kafka->arena, out->matching_acls, result->acl_count))
        return false;
    for (size_t i = 0; i < result->acl_count; i++) {
        const struct stele_acl_binding *in = &result->acls[i];
        out->matching_acls[i] =
            (struct kafka_delete_acls_response_matching_acls){.resource_type = (int8_t)in->resource_type,
                                                              .resource_name = in->name,
                                                              .pattern_type = (int8_t)in->pattern_type,
                                                              .principal = in->principal,
                                                              .host = in->host,
                                                              .operation = (int8_t)in->operation,
                                                              .permission_type = (int8_t)in->permission};
    }
    return true;
}

static void deleted(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_delete_acls_response *response = &kafka->response.delete_acls;
    const struct stele_delete_acls_response *native = &stele_subcall_next(call, NULL)->response.body.delete_acls;
    bool has_memory = KAFKA_ARRAY(kafka->arena, response->filter_results, kafka->request.delete_acls.filters_count);
    for (size_t i = 0; has_memory && i < response->filter_results_count; i++) {
        const struct stele_acl_result result =
            result_at(native->err, native->message, native->results, native->result_count, i);
        has_memory = fill_deleted(kafka, &result, &response->filter_results[i]);
    }
    stele_kafka_respond(kafka, has_memory);
}

void stele_kafka_delete_acls(struct kafka_call *kafka)
{
    const struct kafka_delete_acls_request *request = &kafka->request.delete_acls;
    if (!stele_kafka_check_count(kafka, request->filters_count))
        return;
    struct stele_server_call *native = stele_subcall_new(kafka->call, STELE_API_DELETE_ACLS);
    struct stele_acl_binding *filters = stele_arena_array(kafka->arena, request->filters_count, sizeof(*filters));
    if (native == NULL || filters == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    for (size_t i = 0; i < request->filters_count; i++)
        filters[i] = FILTER_OF(&request->filters[i]);
    native->request.body.delete_acls =
        (struct stele_delete_acls_request){.filters = filters, .filter_count = request->filters_count};
    stele_subcalls_run(kafka->call, deleted);
}
