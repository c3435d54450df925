/* The TLS configurations of a node, one for each TLS listener and one for the HTTP port, from the settings ssl.* and
 * listener.name.NAME.ssl.*. Connections to other nodes use that of the peer listener. */
#ifndef STELE_HOST_TLS_NODE_H
#define STELE_HOST_TLS_NODE_H

#include "host/system/log_sink.h"
#include "host/system/loop.h"
#include "host/tls/tls.h"
#include "node/core/listeners.h"
#include "node/core/options.h"

/** The scope (base/settings_scope.h) of the HTTP port's overrides. */
#define STELE_HTTP_SCOPE "HTTP"
/** The scope that holds the common passwords of keys and stores. A node describes no scope's values to clients. */
#define STELE_SECRET_SCOPE ""

enum { STELE_NODE_TLS_HTTP = STELE_LISTENERS_MAX }; /* in place of a listener's index */

struct stele_node_tls;

/** Loads every certificate. A node without TLS does not start OpenSSL. Errors: INVALID_CONFIG, NO_MEMORY; `error` names
 * the listener. */
STELE_MUST_CHECK enum stele_err stele_node_tls_new(struct stele_mem *mem, const struct stele_settings *settings,
                                                   const struct stele_listeners *listeners,
                                                   struct stele_node_tls **out_tls, struct stele_error *error);
/** After the jobs and nets, before the loop. NULL is fine. */
void stele_node_tls_free(struct stele_node_tls *tls);

/** What the settings make a listener ask of its clients, if it has TLS. */
enum stele_tls_client_auth stele_node_tls_client_auth(const struct stele_settings *settings,
                                                      const struct stele_listener *listener);
/** NULL: that listener is plaintext. */
struct stele_tls *stele_node_tls_of(const struct stele_node_tls *tls, int listener);
/** For connections to other nodes. NULL: they are plaintext. */
struct stele_tls *stele_node_tls_of_peers(const struct stele_node_tls *tls);
bool stele_node_tls_requires_certificate(const struct stele_node_tls *tls, int listener);

/** Logs the certificates. From now on, a job looks for changed files every second. False: out of memory. */
bool stele_node_tls_watch(struct stele_node_tls *tls, struct stele_loop *loop, const struct stele_log_sink *sink);
/** Fills the fields for TLS. From any thread. */
void stele_node_tls_stats(struct stele_node_tls *tls, struct stele_host_stats *out_stats);

#endif
