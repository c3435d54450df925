/* The client's side of SASL/OAUTHBEARER (RFC 7628), as pure functions. A client never looks inside its token. */
#ifndef STELE_PROTO_BEARER_CLIENT_H
#define STELE_PROTO_BEARER_CLIENT_H

#include "base/err.h"
#include "base/types.h"

enum {
    STELE_BEARER_BYTES_MAX = 32 << 10, /* these two without a terminating NUL */
    STELE_BEARER_EXTENSIONS_BYTES_MAX = 1024,
    STELE_BEARER_MESSAGE_BYTES = STELE_BEARER_BYTES_MAX + STELE_BEARER_EXTENSIONS_BYTES_MAX + 32,
};

/** Where a client gets the token for a login. */
struct stele_token_source {
    /* Writes a token without a stele_bearer_problem. Any thread may call it, and it may block. Wipe `out_token` after a
     * failure too. Errors: UNREACHABLE (a later call may succeed), SASL_AUTHENTICATION_FAILED; `error` says why. */
    enum stele_err (*get)(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                          struct stele_error *error);
    /* The same, but it returns LOCKED instead of running or waiting for a callback. NULL: `get` has none. */
    enum stele_err (*try_get)(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                              struct stele_error *error);
};

/** Why this cannot be sent as a token, as a constant sentence that does not quote it. NULL: it can. */
const char *stele_bearer_problem(const char *token);
/** The same for SASL extensions, written as NAME=VALUE,NAME=VALUE. There may be none. */
const char *stele_bearer_extensions_problem(const char *extensions);

/** Writes the only message of the exchange, and returns its length. Neither text may have a problem. Wipe the message
 * after use. */
size_t stele_bearer_message(const char *token, const char *extensions, char out_message[STELE_BEARER_MESSAGE_BYTES]);

#endif
