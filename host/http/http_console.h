/* Serves the web console (console/) on the HTTP listener: it admits requests, returns the assets, and runs API requests
 * on threads of its own, so that a slow cluster never delays the control shard. The first API request starts the
 * threads. All functions are called on the control shard's loop. */
#ifndef STELE_HOST_HTTP_CONSOLE_H
#define STELE_HOST_HTTP_CONSOLE_H

#include "base/buf.h"
#include "base/env.h"
#include "base/settings.h"
#include "host/http/http_head.h"
#include "host/tls/tls.h"
#include "node/core/listeners.h"

/** A response comes within this time, unless the machine is overloaded. */
enum { STELE_HTTP_CONSOLE_DEADLINE_S = 30 };

/** The type of a response that the browser must save and not render. */
#define STELE_HTTP_FILE_TYPE "application/octet-stream"

struct stele_http_console;

/** Receives a response. `body` is borrowed; NULL: out of memory. */
typedef void stele_http_console_done(void *arg, int status, const char *type, struct stele_buf *body);

/** `env` is the control shard's, `host` that of http.listener, and `listeners` has the peer listener, through which the
 * console reaches the cluster, with `tls` unless that is NULL. A token may need another listener (http_login.h). Keeps
 * no pointer to `settings`, `host` and `listeners`. NULL: out of memory. */
STELE_MUST_CHECK struct stele_http_console *
stele_http_console_new(struct stele_env *env, const struct stele_settings *settings, const char *host,
                       const struct stele_listeners *listeners, struct stele_tls *tls);
/** Call it before the first request. Errors: those of console_registry.h. */
STELE_MUST_CHECK enum stele_err stele_http_console_open_registry(struct stele_http_console *console,
                                                                 const struct stele_settings *settings,
                                                                 struct stele_error *error);
/** Sets how many API requests may be pending, and how many threads the first one starts. */
void stele_http_console_limit(struct stele_http_console *console, int pending_max, int threads);
/** Whether the path is one of the console's. */
bool stele_http_console_has(const char *path);
/** Serves such a path for the client at `peer`, "HOST:PORT". Calls `done` once, possibly before it returns, unless the
 * console is freed first. */
void stele_http_console_serve(struct stele_http_console *console, const struct stele_http_head *head, const char *peer,
                              stele_http_console_done *done, void *arg);
/** Refuses further API requests, and makes the running ones end after their current call to the cluster. */
void stele_http_console_stop(struct stele_http_console *console);
/** Waits for the running requests. Call it after the loop's last iteration, before it is freed. NULL is fine. */
void stele_http_console_free(struct stele_http_console *console);

#endif
