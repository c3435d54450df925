#include "node/net/login.h"

#include "base/guard.h"
#include "base/utf8.h"
#include "node/core/context.h"
#include "node/net/password_check.h"
#include "node/net/users.h"
#include "proto/sasl_server.h"

#include <stdio.h>
#include <string.h>

enum { LOG_INTERVAL_MS = 1000, EVICTION_AGE_MS = 1000 };

/* Allocated with the first token. */
struct stele_login_exchange {
    enum stele_user_origin origin;
    bool was_ready;                    /* the node, before the user was looked up */
    struct stele_scram_server scram;   /* PLAIN uses its user and its verifier */
    struct stele_password_check check; /* of PLAIN */
};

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

static void leave_pool(struct stele_login *login)
{
    if (!stele_list_is_empty(&login->link))
        stele_login_pool_of(login->session->shard, login->session->listener)->count--;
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
static struct stele_login *oldest_of_younger_half(const struct stele_login_pool *pool)
{
    struct stele_list *at = pool->logins.next;
    for (int kept = (pool->count - 1) / 2; kept > 0 && STELE_GUARD(850); kept--)
        at = at->next;
    return STELE_CONTAINER_OF(at, struct stele_login, link);
}

/* Young connections are not replaced, so that a crowd of honest clients gets through, unless they may be guessing. */
static bool make_room(struct stele_shard *shard, struct stele_login_pool *pool, struct stele_conn *conn, int64_t now_ms)
{
    static const char why[] = "max.unauthenticated.connections is reached";
    if (pool->count < shard->node->login.pending_max)
        return true;
    struct stele_session *suspect = stele_password_check_suspect(shard, pool);
    if (suspect != NULL && STELE_GUARD(738)) {
        drop(suspect->login, why);
        return true;
    }
    struct stele_login *oldest = oldest_of_younger_half(pool);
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
    if (shard->node->login.mechanisms == 0 || !make_room(shard, pool, conn, now_ms))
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
    pool->count++;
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
        stele_wipe(login->exchange, sizeof(*login->exchange));
    }
    stele_mem_free(mem, login->exchange);
    stele_mem_free(mem, login);
    session->login = NULL;
}

/* Outcomes */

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
    STELE_METRIC_ADD(shard->env->metrics, login_failures, 1);
    stele_login_log(shard, call->session->conn, detail != NULL ? detail : message);
    call->close_why = "it failed to authenticate";
    if (login == NULL || call->is_hurried) {
        respond(call, &reply);
        return;
    }
    login->call = call;
    login->respond = respond;
    login->reply = reply;
    call->hurry = send_refusal;
    stele_timer_cancel(shard->wheel, &login->timer);
    stele_timer_init(&login->timer, delay_fired);
    stele_shard_arm(shard, &login->timer, stele_env_mono_ms(shard->env) + shard->node->login.failure_delay_ms);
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

/* A node that is not ready may not know the user yet, so the client gets an error that it retries. */
static void refuse_credentials(struct stele_server_call *call, stele_login_respond *respond)
{
    const struct stele_login *login = call->session->login;
    const struct stele_login_exchange *exchange = login->exchange;
    char detail[STELE_USER_BYTES_MAX + 64];
    (void)snprintf(detail, sizeof(detail), "%s for user %s (%s)",
                   exchange->origin == STELE_USER_UNKNOWN ? "no credential" : "wrong password", exchange->scram.user,
                   stele_sasl_name(login->mechanism));
    if (exchange->was_ready)
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the user name or password is wrong, or the user has no credential "
                           "for this mechanism",
                           detail, respond);
    else
        stele_login_refuse(call, STELE_BROKER_NOT_AVAILABLE,
                           "authentication failed: the user name or password is wrong, or the node, which is still "
                           "starting, does not know the user yet",
                           detail, respond);
}

static void reply_with(struct stele_server_call *call, const struct stele_sasl_token *token,
                       stele_login_respond *respond)
{
    const char *copy = stele_arena_string(&call->arena, token->bytes, token->count);
    if (copy == NULL)
        stele_server_call_fail(call, "memory ran out");
    else
        respond(call, &(struct stele_login_reply){
                          .message = "", .token = (const uint8_t *)copy, .token_bytes = token->count});
}

/* Ends the exchange with the result of its check. */
static void conclude(struct stele_server_call *call, enum stele_err err, const struct stele_sasl_token *token,
                     stele_login_respond *respond)
{
    struct stele_session *session = call->session;
    const struct stele_login_exchange *exchange = session->login->exchange;
    if (err == STELE_NO_MEMORY || err == STELE_CANCELLED) {
        stele_server_call_fail(call, stele_err_text(err));
    } else if (err == STELE_MALFORMED) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the SASL message is malformed, or asks for channel binding, a "
                           "delegation token or another user's identity",
                           NULL, respond);
    } else if (err != STELE_OK || exchange->origin == STELE_USER_UNKNOWN) {
        refuse_credentials(call, respond);
    } else if (stele_login_identify(call, exchange->scram.user, NULL)) {
        if (exchange->origin == STELE_USER_OF_METADATA)
            stele_user_bind(session->identity, &exchange->scram.verifier);
        stele_login_end(session);
        reply_with(call, token, respond);
    }
}

/* The mechanism */

size_t stele_login_mechanisms(struct stele_server_call *call, const char *out_names[STELE_MECHANISMS_MAX])
{
    const struct stele_session *session = call->session;
    size_t count = 0;
    if (!session->listener->has_sasl || session->conn == NULL)
        return 0;
    const bool is_encrypted = stele_conn_security(call->shard->net, session->conn).is_encrypted;
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_PLAIN; i++) {
        if (stele_login_config_offers(&call->shard->node->login, (enum stele_sasl_mechanism)i, is_encrypted))
            out_names[count++] = stele_sasl_name((enum stele_sasl_mechanism)i);
    }
    return count;
}

static void refuse_state(struct stele_server_call *call, stele_login_respond *respond)
{
    const struct stele_session *session = call->session;
    stele_login_refuse(call, STELE_ILLEGAL_SASL_STATE,
                       session->listener->has_sasl ? "a SASL request is out of order"
                       : session->listener->has_tls
                           ? "this listener does not use SASL: set security.protocol=SSL"
                           : "this listener does not use SASL: set security.protocol=PLAINTEXT",
                       NULL, respond);
}

bool stele_login_choose(struct stele_server_call *call, const char *name, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    const char *offered[STELE_MECHANISMS_MAX];
    char text[160] = "the listener does not offer this SASL mechanism; set sasl.mechanism to one of:";
    if (login == NULL || login->mechanism != STELE_SASL_NONE) {
        refuse_state(call, respond);
        return false;
    }
    const size_t count = stele_login_mechanisms(call, offered);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name, offered[i]) == 0) {
            login->mechanism = stele_sasl_mechanism_of(name);
            /* TLS may have used up the time, and KafkaJS does not retry if the connection closes from here on. */
            if (STELE_GUARD(851))
                stele_shard_arm(call->shard, &login->timer,
                                stele_env_mono_ms(call->shard->env) + call->shard->node->login.timeout_ms);
            return true;
        }
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), " %s", offered[i]);
    }
    const char *message = stele_arena_string(&call->arena, text, strlen(text));
    stele_login_refuse(call, STELE_UNSUPPORTED_SASL_MECHANISM, message != NULL ? message : "", text, respond);
    return false;
}

/* PLAIN */

static void password_checked(struct stele_password_check *check, enum stele_err result)
{
    const struct stele_login *login = check->session->login;
    const struct stele_sasl_token none = {.count = 0};
    login->exchange->scram.verifier = check->verifier;
    login->exchange->origin = check->origin;
    login->call->hurry = NULL;
    conclude(login->call, result, &none, login->respond);
}

static void cancel_check(struct stele_server_call *call)
{
    stele_password_check_cancel(&call->session->login->exchange->check);
}

static enum stele_err begin_plain(struct stele_server_call *call, const uint8_t *token, size_t count,
                                  stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    struct stele_login_exchange *exchange = login->exchange;
    if (!stele_plain_parse(token, count, &exchange->check.plain))
        return STELE_MALFORMED;
    memcpy(exchange->scram.user, exchange->check.plain.user, sizeof(exchange->scram.user));
    login->call = call;
    login->respond = respond;
    call->hurry = cancel_check;
    stele_password_check_begin(&exchange->check, call, password_checked);
    return STELE_OK;
}

/* SCRAM */

static enum stele_err begin_scram(struct stele_server_call *call, const uint8_t *token, size_t count,
                                  stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    struct stele_scram_server *scram = &login->exchange->scram;
    struct stele_sasl_token challenge;
    char nonce[STELE_SASL_RANDOM_BYTES + 1];
    if (!stele_scram_server_begin(scram, token, count))
        return STELE_MALFORMED;
    if (!stele_user_find(call->shard, scram->user, login->mechanism, &scram->verifier, &login->exchange->origin) ||
        !stele_sasl_random(call->shard->env, nonce))
        return STELE_NO_MEMORY;
    stele_scram_server_challenge(scram, nonce, &challenge);
    reply_with(call, &challenge, respond);
    return STELE_OK;
}

void stele_login_step(struct stele_server_call *call, const uint8_t *token, size_t count, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    struct stele_env *env = call->shard->env;
    struct stele_sasl_token last = {.count = 0};
    call->frame->is_secret = call->arena.is_secret = true;
    if (login == NULL || login->mechanism == STELE_SASL_NONE ||
        (login->exchange != NULL && login->mechanism == STELE_SASL_PLAIN)) {
        refuse_state(call, respond);
        return;
    }
    if (login->exchange != NULL) {
        conclude(call, stele_scram_server_finish(&login->exchange->scram, env->ops->crypto, token, count, &last), &last,
                 respond);
        return;
    }
    login->exchange = stele_mem_alloc(env->mem, STELE_MEM_CONNECTION, sizeof(*login->exchange));
    if (login->exchange != NULL)
        login->exchange->was_ready = call->shard->node->is_ready;
    enum stele_err err = login->exchange == NULL                ? STELE_NO_MEMORY
                         : login->mechanism == STELE_SASL_PLAIN ? begin_plain(call, token, count, respond)
                                                                : begin_scram(call, token, count, respond);
    if (err != STELE_OK)
        conclude(call, err, &last, respond);
}
