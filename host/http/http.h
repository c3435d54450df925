/* The port for machines that watch: /healthz (the process lives), /readyz (it serves, or why not), /readyz/isr (it
 * is also in every ISR), /metrics (Prometheus' text format), and the web console (host/http/http_console.h). It runs on
 * the control shard's loop and changes nothing. A connection is good for one request.
 *
 * Bounds: stele_http_limit connections, DEADLINE_S for each, heads of HEAD_BYTES_MAX, no bodies. libevent's own server
 * bounds neither the connections nor the time that a head may take to come, which is why it is not used. */
#ifndef STELE_HOST_HTTP_H
#define STELE_HOST_HTTP_H

#include "base/err.h"
#include "host/system/loop.h"

struct stele_http;
struct stele_http_console;
struct stele_node;
struct stele_tls;

struct stele_http_options {
    struct stele_mem *mem;
    struct stele_loop *loop; /* the control shard's */
    struct stele_tls *tls;   /* borrowed; NULL: plaintext */
    int fd;                  /* bound; stays the caller's */
    struct stele_node *node;
    struct stele_http_console *console; /* borrowed; NULL: there is no console */
    bool takes_tokens;                  /* a head may also hold the largest OAuth token that the console can pass on */
};

/** Serves from now on, also while the node starts and stops. Errors: NO_MEMORY, IO. */
STELE_MUST_CHECK enum stele_err stele_http_new(const struct stele_http_options *options, struct stele_http **out_http);
/** Serves a further bound socket, which stays the caller's. Errors: NO_MEMORY, IO. */
STELE_MUST_CHECK enum stele_err stele_http_serve(struct stele_http *http, int fd);
/** The connection that takes the last of `connections_max` places replaces the oldest one that has not sent its
 * request. If all have, further ones are closed. Call it before the loop runs, and when the budget changes. */
void stele_http_limit(struct stele_http *http, int connections_max);
/** Drops every connection; after the node, before the loop. NULL is fine. */
void stele_http_free(struct stele_http *http);

/** "HOST:PORT" as it is; a port, or ":PORT", on 127.0.0.1. Errors: INVALID_ARGUMENT (longer than it may be). */
STELE_MUST_CHECK enum stele_err stele_http_address(const char *setting, char out_address[300]);

#endif
