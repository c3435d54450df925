/* What the API table (proto/api.def) says about a request or a response. Any thread may call these functions. */
#ifndef STELE_NODE_CORE_ROUTE_H
#define STELE_NODE_CORE_ROUTE_H

#include "proto/codec.h"

/** proto/api.def explains the flags. */
enum {
    STELE_ROUTE_PEER_ONLY = 1,
    STELE_ROUTE_EARLY = 2,
    STELE_ROUTE_HAS_RECORDS = 4,
    STELE_ROUTE_CHANGES = 8,
    STELE_ROUTE_LEVEL_5 = 16,
    STELE_ROUTE_UNORDERED = 32,
    STELE_ROUTE_LEVEL_6 = 64,
    STELE_ROUTE_LEVEL_7 = 128,
    STELE_ROUTE_LEVEL_8 = 256,
};

struct stele_route {
    unsigned flags;
    bool is_for_controller;
    int32_t timeout_ms; /* of a request for the controller; 0 or less: it names none */
};

/** `request` must have been decoded, so that its API is in the table. */
struct stele_route stele_route_of(const struct stele_request *request);
/** Whether a node may pass the request on for another. Its response must not hold up others on the connection. */
static inline bool stele_route_may_relay(struct stele_route route)
{
    return (route.flags & STELE_ROUTE_PEER_ONLY) != 0 && (route.flags & STELE_ROUTE_UNORDERED) != 0 &&
           (route.flags & STELE_ROUTE_HAS_RECORDS) == 0;
}
/** The fetch names the metadata log. */
bool stele_is_metadata_fetch(const struct stele_fetch_request *request);

/** Whether the request error metric counts this response. */
bool stele_response_has_error(const struct stele_response *response);
/** Resets the response of an API that is routed to the controller to an error. `message` is borrowed. */
void stele_response_set_error(struct stele_response *response, enum stele_api api, enum stele_err err,
                              const char *message);
/** Resets the body of a response to an error, if it is for a client and has one error for the whole request.
 * `message` is borrowed. */
bool stele_response_replace_by_error(struct stele_response *response, enum stele_err err, const char *message);
/** The error in the response of an API that is routed to the controller; OK for any other API. */
enum stele_err stele_response_error(const struct stele_response *response, enum stele_api api);

#endif
