/* What login.c shares with login_exchange.c, which has the steps of each mechanism. */
#ifndef STELE_NODE_NET_LOGIN_EXCHANGE_H
#define STELE_NODE_NET_LOGIN_EXCHANGE_H

#include "node/net/login.h"
#include "node/net/password_check.h"
#include "node/net/token_check.h"

/** Allocated with the first token. */
struct stele_login_exchange {
    enum stele_user_origin origin;
    bool was_ready;                    /* the node, before the user was looked up */
    struct stele_scram_server scram;   /* PLAIN uses its user and its verifier */
    struct stele_password_check check; /* of PLAIN */
    struct stele_bearer bearer;        /* these two of OAUTHBEARER */
    struct stele_token_check token;
};

/** What a successful exchange has proved. */
struct stele_login_proof {
    const char *name;
    enum stele_user_origin origin;         /* UNKNOWN for a token */
    const struct stele_verifier *verifier; /* with USER_OF_METADATA */
    struct stele_principals groups;
    int64_t lifetime_ms; /* of a token; otherwise 0 */
};

/** Makes the call the login's, which `respond` ends later. The session reads nothing meanwhile. */
void stele_login__hold(struct stele_server_call *call, stele_login_respond *respond,
                       void (*hurry)(struct stele_server_call *call));
/** A `hurry` for a call that waits for the login's timer: it ends without a response. */
void stele_login__stop_waiting(struct stele_server_call *call);
/** Ends a Kafka client's login that cannot be decided now, without a response (node/net/turn_away.h). Logs `detail`. */
void stele_login__turn_away(struct stele_server_call *call, const char *detail);
/** Gives the session its identity or renews it, frees the login, and ends the call with `token`. */
void stele_login__accept(struct stele_server_call *call, const struct stele_login_proof *proof,
                         const struct stele_sasl_token *token, stele_login_respond *respond);
/** Ends the call with `token`, and the exchange goes on. */
void stele_login__challenge(struct stele_server_call *call, const char *token, size_t count,
                            stele_login_respond *respond);
void stele_login__refuse_state(struct stele_server_call *call, stele_login_respond *respond);

#endif
