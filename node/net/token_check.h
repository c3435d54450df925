/* Decides whether an OAuth token may log in on a listener, for a login and for CheckToken. A token with an unknown key
 * waits for the key set to be read again, so that a rotation fails no login. All on the call's shard. */
#ifndef STELE_NODE_NET_TOKEN_CHECK_H
#define STELE_NODE_NET_TOKEN_CHECK_H

#include "node/core/context.h"
#include "node/net/key_sets.h"
#include "node/net/server_call.h"

struct stele_token_check {
    /* Set by the caller; the rest must be zero. */
    struct stele_server_call *call; /* whose arena takes the verdict's texts */
    const struct stele_listener_login *listener;
    const void *token; /* valid until `done` */
    size_t token_bytes;
    void (*done)(struct stele_token_check *check); /* may free the check */

    /* For `done`. Its err is OK, SASL_AUTHENTICATION_FAILED, NO_MEMORY, CANCELLED, or BROKER_NOT_AVAILABLE if the
     * node cannot decide now. */
    struct stele_token_verdict verdict;
    int64_t lifetime_ms; /* with OK: until the token's end with the clock skew; at least 1 */

    /* Private. */
    struct stele_timer timer;
    const char *host;
    uint32_t key; /* a hash that stands for the key that the token needs */
    struct stele_key_reads reads;
    int64_t seen_read, deadline_ms;
};

/** `done` is called now or within 5 s. */
void stele_token_check_begin(struct stele_token_check *check);
/** Ends a waiting check with CANCELLED. */
void stele_token_check_cancel(struct stele_token_check *check);
/** Call it before the check is freed, also if it has not begun. */
void stele_token_check_deinit(struct stele_token_check *check, struct stele_shard *shard);

#endif
