/* The steps of SCRAM, PLAIN and OAUTHBEARER. */
#include "node/net/login_exchange.h"

#include "base/guard.h"
#include "node/net/turn_away.h"

#include <stdio.h>
#include <string.h>

/* Passwords */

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

/* Ends the exchange with the result of its check. */
static void conclude(struct stele_server_call *call, enum stele_err err, const struct stele_sasl_token *token,
                     stele_login_respond *respond)
{
    struct stele_session *session = call->session;
    const struct stele_login_exchange *exchange = session->login->exchange;
    if (err == STELE_NO_MEMORY || err == STELE_CANCELLED) {
        stele_server_call_fail(call, stele_err_text(err));
    } else if (err == STELE_MALFORMED && session->login->mechanism == STELE_SASL_OAUTHBEARER) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the OAUTHBEARER message is malformed; it needs one token in ASCII, "
                           "and extensions with names of letters only and values in ASCII",
                           NULL, respond);
    } else if (err == STELE_MALFORMED) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the SASL message is malformed, or asks for channel binding, a "
                           "delegation token or another user's identity",
                           NULL, respond);
    } else if (err != STELE_OK || exchange->origin == STELE_USER_UNKNOWN) {
        refuse_credentials(call, respond);
    } else {
        const struct stele_login_proof proof = {
            .name = exchange->scram.user, .origin = exchange->origin, .verifier = &exchange->scram.verifier};
        stele_login__accept(call, &proof, token, respond);
    }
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
    stele_login__hold(call, respond, cancel_check);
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
    stele_login__challenge(call, challenge.bytes, challenge.count, respond);
    return STELE_OK;
}

/* OAUTHBEARER */

static const char invalid_token[] = "{\"status\":\"invalid_token\"}";

/* RFC 7628 sends the refusal as a challenge, and fails the exchange at the client's next message. Some clients send
 * none, so the refusal takes effect now. */
static void challenge_kafka_client(struct stele_server_call *call, const char *detail, stele_login_respond *respond)
{
    struct stele_session *session = call->session;
    STELE_METRIC_ADD(call->shard->env->metrics, login_failures, 1);
    stele_login_log(call->shard, session->conn, detail);
    stele_turn_away_for_good(session);
    session->login->is_refused = true;
    if (session->identity != NULL && STELE_GUARD(943))
        session->identity->ends_ms = stele_max_i64(stele_env_mono_ms(call->shard->env), 1);
    stele_login__challenge(call, invalid_token, strlen(invalid_token), respond);
}

static void refuse_token(struct stele_server_call *call, const struct stele_token_verdict *verdict,
                         stele_login_respond *respond)
{
    char detail[STELE_ERROR_TEXT_BYTES + 256], text[256];
    (void)snprintf(detail, sizeof(detail), "%s (OAUTHBEARER, key id '%.64s'%s%.100s)", verdict->detail, verdict->key_id,
                   verdict->name != NULL ? ", claimed user " : "", verdict->name != NULL ? verdict->name : "");
    if (verdict->err == STELE_SASL_AUTHENTICATION_FAILED && call->session->is_kafka) {
        challenge_kafka_client(call, detail, respond);
        return;
    }
    if (verdict->err == STELE_BROKER_NOT_AVAILABLE && call->session->is_kafka && STELE_GUARD(1554)) {
        stele_login__turn_away(call, detail);
        return;
    }
    (void)snprintf(text, sizeof(text), "authentication failed: %s", verdict->reason);
    const char *message = stele_arena_string(&call->arena, text, strlen(text));
    stele_login_refuse(call, verdict->err, message != NULL ? message : verdict->reason, detail, respond);
}

static void token_checked(struct stele_token_check *check)
{
    struct stele_server_call *call = check->call;
    const struct stele_login *login = call->session->login;
    const struct stele_token_verdict *verdict = &check->verdict;
    const char *wanted = login->exchange->bearer.user;
    const size_t prefix_bytes = strlen(check->listener->rules.prefix); /* which the client does not know */
    call->hurry = NULL;
    if (verdict->err == STELE_NO_MEMORY || verdict->err == STELE_CANCELLED) {
        stele_server_call_fail(call, verdict->reason);
    } else if (verdict->err != STELE_OK) {
        refuse_token(call, verdict, login->respond);
    } else if (wanted[0] != 0 && strcmp(wanted, verdict->name + prefix_bytes) != 0 && STELE_GUARD(944)) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the authorization id of the SASL message is not the token's user",
                           NULL, login->respond);
    } else {
        const struct stele_login_proof proof = {.name = verdict->name,
                                                .groups = {verdict->groups, verdict->group_count},
                                                .lifetime_ms = check->lifetime_ms};
        stele_login__accept(call, &proof, &(struct stele_sasl_token){.count = 0}, login->respond);
    }
}

static void cancel_token_check(struct stele_server_call *call)
{
    stele_token_check_cancel(&call->session->login->exchange->token);
}

static enum stele_err begin_bearer(struct stele_server_call *call, const uint8_t *message, size_t count,
                                   stele_login_respond *respond)
{
    struct stele_login_exchange *exchange = call->session->login->exchange;
    if (!stele_bearer_parse(message, count, &exchange->bearer))
        return STELE_MALFORMED;
    exchange->token =
        (struct stele_token_check){.call = call,
                                   .listener = stele_login_settings(call->shard->node, call->session->listener),
                                   .token = exchange->bearer.token,
                                   .token_bytes = exchange->bearer.token_bytes,
                                   .done = token_checked};
    stele_login__hold(call, respond, cancel_token_check);
    stele_token_check_begin(&exchange->token);
    return STELE_OK;
}

/* Steps */

static void take_step(struct stele_server_call *call, const uint8_t *token, size_t count, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    struct stele_env *env = call->shard->env;
    struct stele_sasl_token last = {.count = 0};
    if (login->exchange != NULL) {
        conclude(call, stele_scram_server_finish(&login->exchange->scram, env->ops->crypto, token, count, &last), &last,
                 respond);
        return;
    }
    login->exchange = stele_mem_alloc(env->mem, STELE_MEM_CONNECTION, sizeof(*login->exchange));
    if (login->exchange != NULL)
        login->exchange->was_ready = call->shard->node->is_ready;
    enum stele_err err = login->exchange == NULL                      ? STELE_NO_MEMORY
                         : login->mechanism == STELE_SASL_PLAIN       ? begin_plain(call, token, count, respond)
                         : login->mechanism == STELE_SASL_OAUTHBEARER ? begin_bearer(call, token, count, respond)
                                                                      : begin_scram(call, token, count, respond);
    if (err != STELE_OK)
        conclude(call, err, &last, respond);
}

static void turn_came(struct stele_timer *timer)
{
    struct stele_login *login = STELE_CONTAINER_OF(timer, struct stele_login, timer);
    login->awaits_turn = false;
    login->call->hurry = NULL;
    take_step(login->call, login->reply.token, login->reply.token_bytes, login->respond);
}

void stele_login_step(struct stele_server_call *call, const uint8_t *token, size_t count, stele_login_respond *respond)
{
    struct stele_login *login = call->session->login;
    call->frame->is_secret = call->arena.is_secret = true;
    if (login != NULL && login->is_refused) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED, invalid_token, NULL, respond);
    } else if (login == NULL || login->mechanism == STELE_SASL_NONE ||
               (login->exchange != NULL && !stele_sasl_is_scram((int)login->mechanism))) {
        stele_login__refuse_state(call, respond);
    } else if (count > call->shard->node->login.frame_bytes_max) {
        stele_login_refuse(call, STELE_SASL_AUTHENTICATION_FAILED,
                           "authentication failed: the SASL message is larger than sasl.server.max.receive.size", NULL,
                           respond);
    } else if (call->session->calls.next != &call->link && STELE_GUARD(945)) {
        login->awaits_turn = true;
        login->reply = (struct stele_login_reply){.token = token, .token_bytes = count};
        stele_timer_cancel(call->shard->wheel, &login->timer);
        stele_timer_init(&login->timer, turn_came);
        stele_login__hold(call, respond, stele_login__stop_waiting);
    } else {
        take_step(call, token, count, respond);
    }
}
