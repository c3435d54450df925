/* The JSON API of the web console (docs/console.md). It reads the cluster through the client that it is given, and
 * changes nothing. */
#ifndef STELE_CONSOLE_API_H
#define STELE_CONSOLE_API_H

#include "client/stele.h"
#include "console/query.h"

#include <cjson/cJSON.h>

struct stele_console_call;

struct stele_console_route {
    const char *path;
    bool shows_records;
    bool is_scan; /* it keeps a thread busy, so the host admits only a few at a time */
    struct stele_result (*run)(struct stele_console_call *call);
};

/** One request. The callbacks run on the thread that serves it. */
struct stele_console_request {
    const struct stele_console_route *route;
    struct stele_console_query query;
    struct stele_client *client;        /* borrowed */
    struct stele_schema_cache *schemas; /* borrowed; NULL: the node has no schema registry */
    /* True once the request must not start another call to the cluster. */
    bool (*is_late)(struct stele_console_request *request);
    /* Runs the doctor. On success the caller owns *out_report. */
    struct stele_result (*doctor)(struct stele_console_request *request, cJSON **out_report);
};

/** Bytes for the browser to save and never to render. */
struct stele_console_file {
    char *bytes; /* for free(); NULL: there is no file */
    size_t count;
};

struct stele_console_response {
    int status; /* HTTP */
    char *json; /* for free(); NULL: out of memory, unless there is a file */
    struct stele_console_file file;
};

/** NULL: the path is not part of the API. */
const struct stele_console_route *stele_console_route(const char *path);
/** Blocks while it waits for the cluster. */
struct stele_console_response stele_console_serve(struct stele_console_request *request);
/** A response with the body {"error": text}. */
struct stele_console_response stele_console_refusal(int status, const char *text);

#endif
