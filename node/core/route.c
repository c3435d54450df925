#include "node/core/route.h"

#include "base/check.h"
#include "node/core/context.h"

#include <string.h>

bool stele_is_metadata_fetch(const struct stele_fetch_request *request)
{
    struct stele_uuid metadata = stele_metadata_topic_id();
    for (size_t i = 0; i < request->partition_count; i++) {
        if (stele_uuid_equal(&request->partitions[i].topic_id, &metadata))
            return true;
    }
    return false;
}

/* The words of the table. `body` is the request's or the response's. */
enum {
    PEER_ONLY = STELE_ROUTE_PEER_ONLY,
    EARLY = STELE_ROUTE_EARLY,
    HAS_RECORDS = STELE_ROUTE_HAS_RECORDS,
    CHANGES = STELE_ROUTE_CHANGES,
    LEVEL_5 = STELE_ROUTE_LEVEL_5,
    LEVEL_6 = STELE_ROUTE_LEVEL_6,
    LEVEL_7 = STELE_ROUTE_LEVEL_7,
    LEVEL_8 = STELE_ROUTE_LEVEL_8,
    UNORDERED = STELE_ROUTE_UNORDERED,
};
#define UNLESS(field, flags) (body->field ? 0 : (flags))
#define IF_METADATA_LOG(flags) (stele_is_metadata_fetch(body) ? (flags) : 0)

#define ROUTE_LOCAL .is_for_controller = false
#define ROUTE_CONTROLLER .is_for_controller = true
#define ROUTE_CONTROLLER_TIMED .is_for_controller = true, .timeout_ms = body->timeout_ms
#define ROUTE_CONTROLLER_UNLESS_LOCAL .is_for_controller = !body->is_local
#define ROUTE_CONTROLLER_IF_BLOCK .is_for_controller = body->wants_block

#define IF_FORWARDED_LOCAL(code)
#define IF_FORWARDED_CONTROLLER(code) code
#define IF_FORWARDED_CONTROLLER_TIMED(code) code
#define IF_FORWARDED_CONTROLLER_UNLESS_LOCAL(code) code
#define IF_FORWARDED_CONTROLLER_IF_BLOCK(code) code

#define ERRORS_WHOLE has_error = body->err != STELE_OK
#define ERRORS_EACH(item)                                                                                              \
    for (size_t i = 0; i < body->item##_count && !has_error; i++)                                                      \
    has_error = body->item##s[i].err != STELE_OK

struct stele_route stele_route_of(const struct stele_request *request)
{
    switch (request->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits)                           \
    case STELE_API_##name: {                                                                                           \
        const struct stele_##stem##_request *body = &request->body.stem;                                               \
        (void)body;                                                                                                    \
        return (struct stele_route){.flags = (flag_bits), ROUTE_##route};                                              \
    }
#include "proto/api.def"
#undef STELE_API
    }
    STELE_ASSERT(false);
    return (struct stele_route){.flags = 0};
}

bool stele_response_has_error(const struct stele_response *response)
{
    bool has_error = false;
    switch (response->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits)                           \
    case STELE_API_##name: {                                                                                           \
        const struct stele_##stem##_response *body = &response->body.stem;                                             \
        ERRORS_##errors;                                                                                               \
        break;                                                                                                         \
    }
#include "proto/api.def"
#undef STELE_API
    }
    return has_error;
}

void stele_response_set_error(struct stele_response *response, enum stele_api api, enum stele_err err,
                              const char *message)
{
    *response = (struct stele_response){.header = {.api = api}};
    switch ((int)api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits)                           \
    IF_FORWARDED_##route(case STELE_API_##name                                                                         \
                         : response->body.stem.err = err;                                                              \
                         response->body.stem.message = message; break;)
#include "proto/api.def"
#undef STELE_API
    default:
        break;
    }
}

/* The responses between nodes have no message. */
#define KEEP(code) code
#define DROP(code)
#define IF_CLIENT_PEER DROP
#define IF_CLIENT_OPEN KEEP
#define IF_CLIENT_CLUSTER(operation) KEEP
#define IF_CLIENT_GUARD(stem) KEEP
#define IF_WHOLE KEEP
#define IF_EACH(item) DROP
#define REPLACE(name, stem)                                                                                            \
    case STELE_API_##name:                                                                                             \
        memset(&response->body, 0, sizeof(response->body));                                                            \
        response->body.stem.err = err;                                                                                 \
        response->body.stem.message = message;                                                                         \
        return true;

bool stele_response_replace_by_error(struct stele_response *response, enum stele_err err, const char *message)
{
    switch ((int)response->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits)                           \
    IF_CLIENT_##rule(IF_##errors(REPLACE(name, stem)))
#include "proto/api.def"
#undef STELE_API
    default:
        return false;
    }
}

enum stele_err stele_response_error(const struct stele_response *response, enum stele_api api)
{
    switch ((int)api) {
#define STELE_API(key, name, stem, version_min, version_max, rule, route, errors, flag_bits)                           \
    IF_FORWARDED_##route(case STELE_API_##name : return response->body.stem.err;)
#include "proto/api.def"
#undef STELE_API
    default:
        return STELE_OK;
    }
}
