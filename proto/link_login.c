#include "proto/link_login.h"

#include "base/utf8.h"
#include "proto/sasl_client.h"

enum { LOG_INTERVAL_MS = 10000 };

struct stele_link_login {
    struct stele_sasl_client client;
    struct stele_sasl_token token;
};

static enum stele_err begin(struct stele_link *link, struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    char nonce[STELE_SASL_RANDOM_BYTES + 1];
    if (group->credentials->mechanism == STELE_SASL_PLAIN && !stele_conn_security(group->net, link->conn).is_encrypted)
        return stele_error_set(error, STELE_UNSUPPORTED_SASL_MECHANISM,
                               "PLAIN would send the password unencrypted: use SASL_SSL, or a SCRAM mechanism");
    if (group->keys == NULL)
        group->keys = stele_mem_alloc(group->env->mem, group->tag, sizeof(*group->keys));
    link->login = stele_mem_alloc(group->env->mem, group->tag, sizeof(*link->login));
    if (group->keys == NULL || link->login == NULL || !stele_sasl_random(group->env, nonce))
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    stele_sasl_client_begin(&link->login->client, group->credentials, nonce, &link->login->token);
    return STELE_OK;
}

static enum stele_err step(struct stele_link *link, const struct stele_sasl_authenticate_response *response,
                           struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    if (response->err != STELE_OK) {
        stele_utf8_printable(response->message[0] != 0 ? response->message : stele_err_text(response->err), error->text,
                             sizeof(error->text));
        return response->err == STELE_END ? STELE_MALFORMED : response->err;
    }
    enum stele_err err = stele_sasl_client_step(&link->login->client, group->env->ops->crypto, group->keys,
                                                response->token, response->token_bytes, &link->login->token, error);
    return err == STELE_OK && link->login->token.count == 0 ? STELE_END : err;
}

enum stele_err stele_link_login__next(struct stele_link *link, const struct stele_sasl_authenticate_response *response,
                                      struct stele_request *out_request, struct stele_error *error)
{
    struct stele_link_group *group = link->group;
    const int64_t now_ms = stele_env_mono_ms(group->env);
    enum stele_err err = response == NULL ? begin(link, error) : step(link, response, error);
    if (err == STELE_OK) {
        *out_request = (struct stele_request){
            .header.api = STELE_API_SASL_AUTHENTICATE,
            .body.sasl_authenticate = {.mechanism =
                                           response == NULL ? stele_sasl_name(group->credentials->mechanism) : "",
                                       .token = (const uint8_t *)link->login->token.bytes,
                                       .token_bytes = link->login->token.count}};
    } else if (err != STELE_END && now_ms >= group->quiet_until_ms) {
        group->quiet_until_ms = now_ms + LOG_INTERVAL_MS;
        stele_trace(group->env, STELE_TRACE_LOGIN_FAILED, link->address, error->text, 0, 0, 0);
    }
    return err;
}

void stele_link_login__end(struct stele_link *link)
{
    if (link->login == NULL)
        return;
    stele_wipe(link->login, sizeof(*link->login));
    stele_mem_free(link->group->env->mem, link->login);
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
