#include "proto/link_login.h"

#include "base/guard.h"
#include "base/utf8.h"
#include "proto/bearer_client.h"
#include "proto/sasl_client.h"

enum {
    LOG_INTERVAL_MS = 10000,
    RELOGIN_PERCENT = 85,
    RELOGIN_PAUSE_MS = 1100,        /* a node allows one re-authentication a second */
    LARGE_BYTES = (16 << 10) - 256, /* sasl.server.max.receive.size of release 0.6, less the other fields */
};

struct bearer {
    char token[STELE_BEARER_BYTES_MAX + 1];
    char message[STELE_BEARER_MESSAGE_BYTES];
};

struct stele_link_login {
    struct stele_sasl_client client;
    struct stele_sasl_token token;
    struct bearer *bearer; /* in place of those two, for OAUTHBEARER */
    size_t bearer_bytes;
    int64_t sent_ms; /* of the last request */
};

static enum stele_err begin_bearer(struct stele_link_group *group, struct stele_link_login *login,
                                   struct stele_error *error)
{
    struct stele_token_source *tokens = group->credentials->tokens;
    login->bearer = stele_mem_alloc(group->env->mem, group->tag, sizeof(*login->bearer));
    if (login->bearer == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    const enum stele_err err = group->client != NULL
                                   ? group->client->get_token(group->client, login->bearer->token, error)
                                   : tokens->get(tokens, login->bearer->token, error);
    if (err == STELE_OK)
        login->bearer_bytes = stele_bearer_message(login->bearer->token, "", login->bearer->message);
    return err;
}

static enum stele_err begin(struct stele_link *link, struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    char nonce[STELE_SASL_RANDOM_BYTES + 1];
    if (group->credentials->mechanism == STELE_SASL_PLAIN && !stele_conn_security(group->net, link->conn).is_encrypted)
        return stele_error_set(error, STELE_UNSUPPORTED_SASL_MECHANISM,
                               "PLAIN would send the password unencrypted: use SASL_SSL, or a SCRAM mechanism");
    link->login = stele_mem_alloc(group->env->mem, group->tag, sizeof(*link->login));
    if (link->login != NULL && group->credentials->mechanism == STELE_SASL_OAUTHBEARER)
        return begin_bearer(group, link->login, error);
    if (group->keys == NULL)
        group->keys = stele_mem_alloc(group->env->mem, group->tag, sizeof(*group->keys));
    if (group->keys == NULL || link->login == NULL || !stele_sasl_random(group->env, nonce))
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    stele_sasl_client_begin(&link->login->client, group->credentials, nonce, &link->login->token);
    return STELE_OK;
}

/* The lifetime counts from the request, because an application may read the response long after it has arrived. */
static void begin_session(struct stele_link *link, int64_t lifetime_ms)
{
    const int64_t sent_ms = link->login->sent_ms, ms = stele_min_i64(lifetime_ms, INT64_MAX / 1000);
    const int64_t earliest_ms = stele_env_mono_ms(link->group->env) + (STELE_GUARD(955) ? RELOGIN_PAUSE_MS : 1);
    link->session_end_ms = ms > 0 ? sent_ms + ms : INT64_MAX;
    link->relogin_ms = ms > 0 ? stele_max_i64(sent_ms + ms * RELOGIN_PERCENT / 100, earliest_ms) : INT64_MAX;
}

static enum stele_err step(struct stele_link *link, const struct stele_sasl_authenticate_response *response,
                           struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    struct stele_link_login *login = link->login;
    if (response->err != STELE_OK) {
        stele_utf8_printable(response->message[0] != 0 ? response->message : stele_err_text(response->err), error->text,
                             sizeof(error->text));
        return response->err == STELE_END ? STELE_MALFORMED : response->err;
    }
    const enum stele_err err =
        login->bearer != NULL ? STELE_OK
                              : stele_sasl_client_step(&login->client, group->env->ops->crypto, group->keys,
                                                       response->token, response->token_bytes, &login->token, error);
    if (err != STELE_OK || login->token.count > 0)
        return err;
    begin_session(link, response->session_lifetime_ms);
    return STELE_END;
}

static void write_request(struct stele_link *link, bool is_first, struct stele_request *out_request)
{
    const struct stele_link_login *login = link->login;
    const bool is_bearer = login->bearer != NULL;
    *out_request = (struct stele_request){
        .header.api = STELE_API_SASL_AUTHENTICATE,
        .body.sasl_authenticate = {.mechanism = is_first ? stele_sasl_name(link->group->credentials->mechanism) : "",
                                   .token = (const uint8_t *)(is_bearer ? login->bearer->message : login->token.bytes),
                                   .token_bytes = is_bearer ? login->bearer_bytes : login->token.count}};
}

enum stele_err stele_link_login__next(struct stele_link *link, const struct stele_sasl_authenticate_response *response,
                                      struct stele_request *out_request, struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    const enum stele_err err = response == NULL ? begin(link, error) : step(link, response, error);
    const int64_t now_ms = stele_env_mono_ms(group->env);
    link->awaits_token = response == NULL && err == STELE_LOCKED;
    if (link->awaits_token) {
        stele_link_login__end(link);
    } else if (err == STELE_OK) {
        link->login->sent_ms = now_ms;
        write_request(link, response == NULL, out_request);
    } else if (response == NULL && link->is_ready && now_ms < link->session_end_ms && STELE_GUARD(956)) {
        link->relogin_ms = stele_min_i64(now_ms + RELOGIN_PAUSE_MS, link->session_end_ms);
        return STELE_END;
    } else if (err != STELE_END && now_ms >= group->quiet_until_ms) {
        group->quiet_until_ms = now_ms + LOG_INTERVAL_MS;
        stele_trace(group->env, STELE_TRACE_LOGIN_FAILED, link->address, error->text, 0, 0, 0);
    }
    return err;
}

bool stele_link_login__is_large(const struct stele_link *link)
{
    return link->login != NULL && link->login->bearer_bytes > LARGE_BYTES;
}

void stele_link_login__end(struct stele_link *link)
{
    struct stele_link_login *login = link->login;
    if (login == NULL)
        return;
    if (login->bearer != NULL)
        stele_wipe(login->bearer, sizeof(*login->bearer));
    stele_mem_free(link->group->env->mem, login->bearer);
    stele_wipe(login, sizeof(*login));
    stele_mem_free(link->group->env->mem, login);
    link->login = NULL;
}

void stele_link_login__forget(struct stele_link_group *group)
{
    if (group->keys == NULL)
        return;
    stele_wipe(group->keys, sizeof(*group->keys));
    stele_mem_free(group->env->mem, group->keys);
    group->keys = NULL;
}
