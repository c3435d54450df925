/* The SASL exchange of an accepted connection, for both protocols, and the limits that hold until it succeeds.
 *
 * Invariants
 *  1. A session of a SASL listener has a login, an identity, or both while it re-authenticates (KIP-368).
 *  2. Without an identity it has at most one call, and node/net/gate.h passes only the requests of the exchange.
 *  3. A refusal is final: the connection is closed after the response.
 *  4. An unknown user takes the same steps as a wrong password, and gets the same response.
 *  5. A step runs only when its call is the session's only one, because calls borrow the identity's groups.
 *  6. A re-authentication keeps the mechanism and the principal. */
#ifndef STELE_NODE_NET_LOGIN_H
#define STELE_NODE_NET_LOGIN_H

#include "node/core/context.h"
#include "node/net/session.h"
#include "proto/sasl.h"

/** The pointers are valid as long as the call. */
struct stele_login_reply {
    enum stele_err err;
    const char *message; /* for the client; "" with OK */
    const uint8_t *token;
    size_t token_bytes;
    int64_t lifetime_ms; /* of the session, in the last reply; 0: it has no end */
};

/** Ends the call with the reply, in the call's protocol. */
typedef void stele_login_respond(struct stele_server_call *call, const struct stele_login_reply *reply);

struct stele_login {
    struct stele_list link; /* in the shard's pool for its listener, unless it was evicted or has an identity */
    struct stele_session *session;
    struct stele_timer timer; /* the deadline or the turn of a step, and later the delay of a refusal */
    int64_t began_ms;
    int64_t awaited_read; /* of the key set, while a handshake waits for the first keys */
    int requests;
    enum stele_sasl_mechanism mechanism; /* NONE until it is chosen */
    bool is_raw;                         /* after Kafka's SaslHandshake v0, tokens come without a request header */
    bool is_refused;                     /* the client has been told so, or will be */
    bool awaits_turn;                    /* `call` waits for the calls before it, with its token in `reply` */
    struct stele_login_exchange *exchange;
    struct stele_server_call
        *call; /* that waits for its turn, a check or a delay; the session reads nothing meanwhile */
    stele_login_respond *respond;
    struct stele_login_reply reply;
};

/** stele_session_new for a connection that was just accepted. On a SASL listener whose pool is full, it replaces the
 * login that stele_password_check_suspect names, or else the oldest of the younger half if that has had a second.
 * Errors: NO_MEMORY, CLOSED (also when there is no room). */
STELE_MUST_CHECK enum stele_err stele_login_accept(struct stele_shard *shard, struct stele_service *service,
                                                   const struct stele_listener *listener, struct stele_conn *conn,
                                                   const struct stele_conn_handler **out_handler, void **out_arg);
/** Frees the session's login, if it has one. */
void stele_login_end(struct stele_session *session);

/** After responses have left, for a session with a login: lets a step run that has waited for them. */
void stele_login_check_turn(struct stele_session *session);

/** The SASL settings of a listener of this node. */
static inline const struct stele_listener_login *stele_login_settings(const struct stele_node_context *node,
                                                                      const struct stele_listener *listener)
{
    return &node->login.listeners[listener - node->listeners.items];
}
/** The lifetime of a session on that listener. `token_ms` is that of its token; 0 stands for no end in both. */
int64_t stele_login_lifetime(const struct stele_listener_login *listener, enum stele_sasl_mechanism mechanism,
                             int64_t token_ms);

enum { STELE_MECHANISMS_MAX = 4 };
/** The names of the mechanisms that the call's connection may use. Returns their number. */
size_t stele_login_mechanisms(struct stele_server_call *call, const char *out_names[STELE_MECHANISMS_MAX]);
/** Chooses the mechanism, for any session. With an identity, that begins a re-authentication. False: it is refused or
 * waits for token keys. Then `respond` ends the call, now or later, or the client is turned away. */
STELE_MUST_CHECK bool stele_login_choose(struct stele_server_call *call, const char *name,
                                         stele_login_respond *respond);
/** Takes the client's next token, for any session. `respond` ends the call, now or later, unless memory runs out. */
void stele_login_step(struct stele_server_call *call, const uint8_t *token, size_t count, stele_login_respond *respond);
/** Counts and logs a refusal, and ends the call after connection.failed.authentication.delay.ms. `message` goes to the
 * client and must live as long as the call. `detail` goes only to the log; NULL: the message. */
void stele_login_refuse(struct stele_server_call *call, enum stele_err err, const char *message, const char *detail,
                        stele_login_respond *respond);
/** Gives the call's session its identity; `legacy_name` may be NULL. False: there is no memory, and the call has ended.
 */
STELE_MUST_CHECK bool stele_login_identify(struct stele_server_call *call, const char *name, const char *legacy_name);

/** Logs why a connection is not authenticated. A shard logs one such line a second. `conn` may be NULL. */
void stele_login_log(struct stele_shard *shard, struct stele_conn *conn, const char *why);

#endif
