#include "node/net/login.h"

#include "base/guard.h"
#include "base/utf8.h"
#include "node/net/key_sets.h"
#include "node/net/login_exchange.h"
#include "node/net/turn_away.h"

#include <stdio.h>
#include <string.h>

enum { LOG_INTERVAL_MS = 1000, EVICTION_AGE_MS = 1000, RENEWAL_PAUSE_MS = 1000 };

#define LIFETIME_MAX_MS (INT64_C(1) << 40) /* 35 years; clients convert a lifetime to nanoseconds */

void stele_login_log(struct stele_shard *shard, struct stele_conn *conn, const char *why)
{
    struct stele_shard_logins *logins = &shard->logins;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    if (now_ms < logins->quiet_until_ms) {
        logins->unlogged++;
        return;
    }
    char shown[STELE_ERROR_TEXT_BYTES];
    (void)stele_utf8_escape(why, STELE_BACKSLASHES_AMBIGUOUS, shown, sizeof(shown));
    stele_trace(shard->env, STELE_TRACE_LOGIN_REFUSED, conn != NULL ? shard->net->ops->peer(conn) : NULL, shown,
                logins->unlogged, 0, 0);
    logins->quiet_until_ms = now_ms + LOG_INTERVAL_MS;
    logins->unlogged = 0;
}

/* Limits */

static int claim_of(const struct stele_shard *shard, const struct stele_login_pool *pool)
{
    return STELE_CLAIM_LOGINS + (int)(pool - shard->logins.pools);
}

static void leave_pool(struct stele_login *login)
{
    struct stele_shard *shard = login->session->shard;
    if (!stele_list_is_empty(&login->link))
        shard->claims[claim_of(shard, stele_login_pool_of(shard, login->session->listener))]--;
    stele_list_remove(&login->link);
}

/* The login may be gone afterwards. */
static void drop(struct stele_login *login, const char *why)
{
    struct stele_session *session = login->session;
    leave_pool(login);
    if (session->conn == NULL)
        return;
    STELE_METRIC_ADD(session->shard->env->metrics, logins_dropped, 1);
    stele_login_log(session->shard, session->conn, why);
    stele_session_close(session, why);
}

static void deadline_fired(struct stele_timer *timer)
{
    drop(STELE_CONTAINER_OF(timer, struct stele_login, timer), "connection.authentication.timeout.ms has passed");
}

/* A crowd of slow clients would replace each other for ever if the older half could not finish. */
static struct stele_login *oldest_of_younger_half(const struct stele_login_pool *pool, int64_t count)
{
    struct stele_list *at = pool->logins.next;
    for (int64_t kept = (count - 1) / 2; kept > 0 && STELE_GUARD(850); kept--)
        at = at->next;
    return STELE_CONTAINER_OF(at, struct stele_login, link);
}

/* Young connections are not replaced, so that a crowd of honest clients gets through, unless they may be guessing. */
static bool make_room(struct stele_shard *shard, struct stele_login_pool *pool, struct stele_conn *conn, int64_t now_ms)
{
    static const char why[] = "max.unauthenticated.connections is reached";
    const int64_t count = shard->claims[claim_of(shard, pool)];
    if (count < stele_claim_allowance(shard, claim_of(shard, pool), shard->node->login.pending_max))
        return true;
    struct stele_session *suspect = stele_password_check_suspect(shard, pool);
    if (suspect != NULL && STELE_GUARD(738)) {
        drop(suspect->login, why);
        return true;
    }
    struct stele_login *oldest = oldest_of_younger_half(pool, count);
    if (now_ms - oldest->began_ms >= EVICTION_AGE_MS) {
        drop(oldest, why);
        return true;
    }
    STELE_METRIC_ADD(shard->env->metrics, logins_dropped, 1);
    stele_login_log(shard, conn, why);
    return false;
}

enum stele_err stele_login_accept(struct stele_shard *shard, struct stele_service *service,
                                  const struct stele_listener *listener, struct stele_conn *conn,
                                  const struct stele_conn_handler **out_handler, void **out_arg)
{
    if (!listener->has_sasl)
        return stele_session_new(shard, service, listener, conn, out_handler, out_arg);
    struct stele_login_pool *pool = stele_login_pool_of(shard, listener);
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    if (!shard->node->login.has_sasl || !make_room(shard, pool, conn, now_ms))
        return STELE_CLOSED;
    struct stele_login *login = stele_mem_alloc(shard->env->mem, STELE_MEM_CONNECTION, sizeof(*login));
    enum stele_err err =
        login != NULL ? stele_session_new(shard, service, listener, conn, out_handler, out_arg) : STELE_NO_MEMORY;
    if (err != STELE_OK) {
        stele_mem_free(shard->env->mem, login);
        return err;
    }
    login->session = *out_arg;
    login->session->login = login;
    login->began_ms = now_ms;
    stele_list_push(&pool->logins, &login->link);
    shard->claims[claim_of(shard, pool)]++;
    stele_timer_init(&login->timer, deadline_fired);
    stele_shard_arm(shard, &login->timer, now_ms + shard->node->login.timeout_ms);
    return STELE_OK;
}

void stele_login_end(struct stele_session *session)
{
    struct stele_login *login = session->login;
    if (login == NULL)
        return;
    struct stele_mem *mem = session->shard->env->mem;
    leave_pool(login);
    stele_timer_cancel(session->shard->wheel, &login->timer);
    if (login->exchange != NULL) {
        stele_password_check_deinit(&login->exchange->check);
        stele_token_check_deinit(&login->exchange->token, session->shard);
        stele_wipe(login->exchange, sizeof(*login->exchange));
    }
    stele_mem_free(mem, login->exchange);
    stele_mem_free(mem, login);
    session->login = NULL;
}

/* Outcomes */

void stele_login__hold(struct stele_server_call *call, stele_login_respond *respond,
                       void (*hurry)(struct stele_server_call *call))
{
    call->session->login->call = call;
    call->session->login->respond = respond;
    call->session->paused |= STELE_PAUSE_CALLS;
    call->hurry = hurry;
}

void stele_login_check_turn(struct stele_session *session)
{
    struct stele_login *login = session->login;
    if (login->awaits_turn && session->calls.next == &login->call->link)
        stele_shard_arm(session->shard, &login->timer, stele_env_mono_ms(session->shard->env));
}

static void send_refusal(struct stele_server_call *call)
{
    struct stele_login *login = call->session->login;
    const struct stele_login_reply reply = login->reply;
    stele_timer_cancel(call->shard->wheel, &login->timer);
    login->respond(call, &reply);
}

static void delay_fired(struct stele_timer *timer)
{
    send_refusal(STELE_CONTAINER_OF(timer, struct stele_login, timer)->call);
}

void stele_login_refuse(struct stele_server_call *call, enum stele_err err, const char *message, const char *detail,
                        stele_login_respond *respond)
{
    struct stele_shard *shard = call->shard;
    struct stele_login *login = call->session->login;
    const struct stele_login_reply reply = {.err = err, .message = message};
    if (login == NULL || !login->is_refused) {
        STELE_METRIC_ADD(shard->env->metrics, login_failures, 1);
        stele_login_log(shard, call->session->conn, detail != NULL ? detail : message);
    }
    stele_turn_away_for_good(call->session);
    call->close_why = "it failed to authenticate";
    if (login == NULL || call->is_hurried) {
        respond(call, &reply);
        return;
    }
    stele_login__hold(call, respond, send_refusal);
    login->is_refused = true;
    login->reply = reply;
    stele_timer_cancel(shard->wheel, &login->timer);
    stele_timer_init(&login->timer, delay_fired);
    stele_shard_arm(shard, &login->timer, stele_env_mono_ms(shard->env) + shard->node->login.failure_delay_ms);
}

void stele_login__turn_away(struct stele_server_call *call, const char *detail)
{
    STELE_METRIC_ADD(call->shard->env->metrics, login_failures, 1);
    stele_login_log(call->shard, call->session->conn, detail);
    stele_server_call_fail(call, "the node cannot check its token now");
}

bool stele_login_identify(struct stele_server_call *call, const char *name, const char *legacy_name)
{
    struct stele_session *session = call->session;
    struct stele_shard *shard = call->shard;
    session->identity = stele_identity_with_legacy(shard->env->mem, name, legacy_name);
    if (session->identity == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return false;
    }
    STELE_METRIC_ADD(shard->env->metrics, logins, 1);
    if (session->conn != NULL)
        stele_trace(shard->env, STELE_TRACE_LOGIN_ACCEPTED, shard->net->ops->peer(session->conn),
                    session->identity->principal, session->id, 0, 0);
    return true;
}

static void reply_with(struct stele_server_call *call, const char *token, size_t count, int64_t lifetime_ms,
                       stele_login_respond *respond)
{
    const char *copy = stele_arena_string(&call->arena, token, count);
    if (copy == NULL)
        stele_server_call_fail(call, "memory ran out");
    else
        respond(call,
                &(struct stele_login_reply){
                    .message = "", .token = (const uint8_t *)copy, .token_bytes = count, .lifetime_ms = lifetime_ms});
}

void stele_login__challenge(struct stele_server_call *call, const char *token, size_t count,
                            stele_login_respond *respond)
{
    call->session->login->call = NULL;
    reply_with(call, token, count, 0, respond);
}

int64_t stele_login_lifetime(const struct stele_listener_login *listener, enum stele_sasl_mechanism mechanism,
                             int64_t token_ms)
{
    const int64_t limit_ms = STELE_GUARD(938) ? listener->reauth_ms[mechanism] : 0;
    return stele_min_i64(token_ms == 0 || (limit_ms != 0 && limit_ms < token_ms) ? limit_ms : token_ms,
                         LIFETIME_MAX_MS);
}

/* Nodes of release 0.5 cannot re-authenticate. A user of the file cannot be deleted while the node runs. */
static bool may_be_node(const struct stele_session *session, const struct stele_login_proof *proof)
{
    return proof->origin == STELE_USER_OF_FILE && session->listener->accepts_peers && !session->is_kafka &&
           STELE_GUARD(939);
}

/* Returns the lifetime. */
static int64_t start_lifetime(struct stele_session *session, const struct stele_login_proof *proof, bool is_renewal)
{
    struct stele_identity *identity = session->identity;
    const enum stele_sasl_mechanism mechanism = session->login->mechanism;
    const struct stele_listener_login *settings = stele_login_settings(session->shard->node, session->listener);
    const int64_t now_ms = stele_env_mono_ms(session->shard->env);
    const int64_t lifetime_ms =
        may_be_node(session, proof) ? 0 : stele_login_lifetime(settings, mechanism, proof->lifetime_ms);
    identity->login_mechanism = (int)mechanism;
    identity->ends_ms = lifetime_ms != 0 ? now_ms + lifetime_ms : 0;
    identity->renewable_ms = is_renewal ? now_ms + stele_min_i64(RENEWAL_PAUSE_MS, lifetime_ms / 2) : 0;
    identity->renewals += is_renewal;
    stele_session_watch_lifetime(session);
    return lifetime_ms;
}

void stele_login__accept(struct stele_server_call *call, const struct stele_login_proof *proof,
                         const struct stele_sasl_token *token, stele_login_respond *respond)
{
    struct stele_session *session = call->session;
    struct stele_env *env = call->shard->env;
    const bool is_renewal = session->identity != NULL;
    char detail[2 * STELE_USER_BYTES_MAX + 64];
    if (is_renewal && strcmp(session->identity->name, proof->name) != 0 && STELE_GUARD(940)) {
        (void)snprintf(detail, sizeof(detail), "user %.255s tried to re-authenticate as %.255s",
                       session->identity->name, proof->name);
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: a connection cannot change its user; open a new one", detail,
                           respond);
        return;
    }
    if (!is_renewal && !stele_login_identify(call, proof->name, NULL))
        return;
    if (!stele_identity_set_groups(env->mem, session->identity, proof->groups)) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    if (proof->origin == STELE_USER_OF_METADATA)
        stele_user_bind(session->identity, proof->verifier);
    STELE_METRIC_ADD(env->metrics, login_renewals, is_renewal);
    const int64_t lifetime_ms = start_lifetime(session, proof, is_renewal);
    stele_login_end(session);
    reply_with(call, token->bytes, token->count, lifetime_ms, respond);
}

/* The mechanism */

size_t stele_login_mechanisms(struct stele_server_call *call, const char *out_names[STELE_MECHANISMS_MAX])
{
    const struct stele_session *session = call->session;
    size_t count = 0;
    if (!session->listener->has_sasl || session->conn == NULL)
        return 0;
    const bool is_encrypted = stele_conn_security(call->shard->net, session->conn).is_encrypted;
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_OAUTHBEARER; i++) {
        if (stele_login_config_offers(stele_login_settings(call->shard->node, session->listener),
                                      (enum stele_sasl_mechanism)i, is_encrypted))
            out_names[count++] = stele_sasl_name((enum stele_sasl_mechanism)i);
    }
    return count;
}

void stele_login__refuse_state(struct stele_server_call *call, stele_login_respond *respond)
{
    const struct stele_session *session = call->session;
    stele_login_refuse(call, STELE_ILLEGAL_SASL_STATE,
                       session->listener->has_sasl ? "a SASL request is out of order"
                       : session->listener->has_tls
                           ? "this listener does not use SASL: set security.protocol=SSL"
                           : "this listener does not use SASL: set security.protocol=PLAINTEXT",
                       NULL, respond);
}

/* The login has no deadline and no place in the pool, because the connection is no stranger's. */
static bool begin_renewal(struct stele_server_call *call, const char *name, stele_login_respond *respond)
{
    struct stele_session *session = call->session;
    const struct stele_identity *identity = session->identity;
    struct stele_login *login = stele_mem_alloc(call->shard->env->mem, STELE_MEM_CONNECTION, sizeof(*login));
    if (login == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return false;
    }
    login->session = session;
    login->mechanism = (enum stele_sasl_mechanism)identity->login_mechanism;
    stele_list_init(&login->link);
    stele_timer_init(&login->timer, NULL);
    session->login = login;
    if (stele_env_mono_ms(call->shard->env) < identity->renewable_ms && STELE_GUARD(941))
        stele_login_refuse(call, STELE_ILLEGAL_SASL_STATE, "a connection may re-authenticate only once a second", NULL,
                           respond);
    else if (stele_sasl_mechanism_of(name) != login->mechanism && STELE_GUARD(942))
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: a connection cannot change its SASL mechanism; open a new one", NULL,
                           respond);
    else
        return true;
    return false;
}

/* TLS may have used up the time, and KafkaJS does not retry if the connection closes from here on. */
static void restart_deadline(struct stele_login *login)
{
    struct stele_shard *shard = login->session->shard;
    if (STELE_GUARD(851))
        stele_shard_arm(shard, &login->timer, stele_env_mono_ms(shard->env) + shard->node->login.timeout_ms);
}

static struct stele_key_set *key_set_of(const struct stele_session *session)
{
    return stele_login_settings(session->shard->node, session->listener)->keys;
}

static void keys_polled(struct stele_timer *timer)
{
    struct stele_login *login = STELE_CONTAINER_OF(timer, struct stele_login, timer);
    struct stele_server_call *call = login->call;
    struct stele_key_set *set = key_set_of(login->session);
    const int64_t now_ms = stele_env_mono_ms(call->shard->env), ended = stele_key_set_ended(set);
    if (stele_key_set_has_keys(set)) {
        login->call = NULL;
        stele_timer_init(timer, deadline_fired);
        restart_deadline(login);
        login->respond(call, &(struct stele_login_reply){.message = ""});
    } else if (ended < login->awaited_read && now_ms < call->came_us / 1000 + STELE_KEY_WAIT_MS) {
        stele_shard_arm(call->shard, timer, now_ms + STELE_KEY_POLL_MS);
    } else {
        stele_login__turn_away(call, "the node has no keys to check a token with, and gets none from the identity "
                                     "provider's key set now");
    }
}

void stele_login__stop_waiting(struct stele_server_call *call)
{
    call->session->login->awaits_turn = false;
    stele_timer_cancel(call->shard->wheel, &call->session->login->timer);
    stele_server_call_fail(call, "the connection ends");
}

/* For KafkaJS every failure after the handshake is final, so a node without keys does not respond to it. */
static bool awaits_keys(struct stele_server_call *call, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    struct stele_key_set *set = key_set_of(call->session);
    if (login->mechanism != STELE_SASL_OAUTHBEARER || !call->session->is_kafka || stele_key_set_has_keys(set) ||
        !STELE_GUARD(1553))
        return false;
    login->awaited_read = stele_key_set_request(set, call->shard, NULL, 0).awaited;
    stele_login__hold(call, respond, stele_login__stop_waiting);
    stele_timer_cancel(call->shard->wheel, &login->timer);
    stele_timer_init(&login->timer, keys_polled);
    stele_shard_arm(call->shard, &login->timer, stele_env_mono_ms(call->shard->env) + STELE_KEY_POLL_MS);
    return true;
}

bool stele_login_choose(struct stele_server_call *call, const char *name, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    const char *offered[STELE_MECHANISMS_MAX];
    char text[160] = "the listener does not offer this SASL mechanism; set sasl.mechanism to one of:";
    if (login == NULL && call->session->identity != NULL && call->session->identity->ends_ms != 0)
        return begin_renewal(call, name, respond);
    if (login == NULL || login->mechanism != STELE_SASL_NONE) {
        stele_login__refuse_state(call, respond);
        return false;
    }
    const size_t count = stele_login_mechanisms(call, offered);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name, offered[i]) == 0) {
            login->mechanism = stele_sasl_mechanism_of(name);
            restart_deadline(login);
            return !awaits_keys(call, respond);
        }
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s", offered[i]);
    }
    const char *message = stele_arena_string(&call->arena, text, strlen(text));
    stele_login_refuse(call, STELE_UNSUPPORTED_SASL_MECHANISM, message != NULL ? message : "", text, respond);
    return false;
}
