/* The sasl.oauthbearer.* settings of one listener. */
#ifndef STELE_NODE_CORE_TOKEN_CONFIG_H
#define STELE_NODE_CORE_TOKEN_CONFIG_H

#include "node/core/listeners.h"
#include "node/core/token_host.h"
#include "proto/sasl.h"

/** Where a key set comes from, and how often it is read. */
struct stele_key_source {
    const char *url;        /* NULL: the listener does not offer OAUTHBEARER */
    const char *path;       /* of a file: URL; otherwise NULL */
    const char *ca_file;    /* "": the system's certificates */
    const char *token_file; /* with the bearer token for `url`; "": none is sent */
    int64_t refresh_ms, backoff_ms, backoff_max_ms;
    int64_t cache_age_max_ms; /* 0: no copy is kept on disk */
};

/** The set from which to read `name`: that of listener.name.LISTENER.MECHANISM.name, of listener.name.LISTENER.name, or
 * `settings`. */
const struct stele_settings *stele_mechanism_settings(const struct stele_settings *settings,
                                                      const struct stele_listener *listener,
                                                      enum stele_sasl_mechanism mechanism, const char *name);

/** The texts are copied into `arena`. Errors: INVALID_CONFIG, NO_MEMORY; `error` says why, and does not quote the URL.
 */
STELE_MUST_CHECK enum stele_err stele_token_config_read(const struct stele_settings *settings,
                                                        const struct stele_listener *listener,
                                                        struct stele_arena *arena, struct stele_key_source *out_source,
                                                        struct stele_token_rules *out_rules, struct stele_error *error);

#endif
