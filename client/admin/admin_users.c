/* Admin calls on SASL users. The verifiers are computed here, so a password never leaves the process. */
#include "client/admin/admin_internal.h"
#include "proto/bearer_client.h"

static void make_credential(struct stele_answer_memory *memory, const struct stele_user_credential *from,
                            struct stele_credential_info *to)
{
    *to = (struct stele_credential_info){.user = stele_answer_text(memory, from->user),
                                         .mechanism = stele_sasl_name((enum stele_sasl_mechanism)from->mechanism),
                                         .iterations = from->iterations,
                                         .is_from_file = from->is_from_file};
}

static void take_users(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_users_response *from = &response->body.describe_users;
    struct stele_users *users = waited->arg;
    stele_waited_end(waited, from->err, from->message);
    if (from->err != STELE_OK)
        return;
    users->credential_count = from->credential_count;
    STELE_ANSWER_LIST(stele_answer_of(users), users->credentials, from->credential_count, from->credentials,
                      struct stele_credential_info, make_credential);
}

struct stele_result stele_user_list(struct stele_client *client, struct stele_users **out_users)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_users);
    struct stele_error error = {.text = ""};
    struct stele_users *users = stele_answer_new(client, sizeof(*users));
    struct stele_waited waited = {.take = take_users, .error = &error, .arg = users};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_USERS};
    void *made = NULL;
    enum stele_err err = users != NULL ? stele_client__wait_for(client, &waited, &request) : STELE_NO_MEMORY;
    struct stele_result result = stele_answer_finish(err, &error, users, &made);
    if (result.code == STELE_OK)
        *out_users = made;
    return result;
}

void stele_users_free(struct stele_users *users)
{
    stele_answer_free(users);
}

static void take_altered(struct stele_waited *waited, const struct stele_response *response)
{
    stele_waited_end(waited, response->body.alter_user.err, response->body.alter_user.message);
}

static struct stele_result alter(struct stele_client *client, const struct stele_alter_user_request *body)
{
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {.take = take_altered,
                                  .error = &error,
                                  .is_change = true,
                                  .gone_err = body->credential_count == 0 ? STELE_RESOURCE_NOT_FOUND : STELE_OK};
    struct stele_request request = {.header.api = STELE_API_ALTER_USER, .body.alter_user = *body};
    enum stele_err err = stele_client__wait_for(client, &waited, &request);
    return stele_client__result(err, error.text);
}

static struct stele_result put_password(struct stele_client *client, struct stele_alter_user_request body,
                                        const char *password, const char *mechanism, int32_t iterations)
{
    const enum stele_sasl_mechanism only = mechanism != NULL ? stele_sasl_mechanism_of(mechanism) : STELE_SASL_NONE;
    const char *problem = stele_password_problem(password);
    struct stele_verifier verifiers[2];
    struct stele_scram_credential credentials[2];
    bool is_ok = true;
    if (problem != NULL)
        return stele_client__result(STELE_INVALID_ARGUMENT, problem);
    if (mechanism != NULL && !stele_sasl_is_scram((int)only))
        return stele_client__result(STELE_INVALID_ARGUMENT, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
    if (iterations != 0 && (iterations < STELE_ITERATIONS_MIN || iterations > STELE_ITERATIONS_MAX))
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the iteration count must be %d to %d",
                                     STELE_ITERATIONS_MIN, STELE_ITERATIONS_MAX);
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_SCRAM_SHA_512 && is_ok; i++) {
        if (only != STELE_SASL_NONE && (int)only != i)
            continue;
        struct stele_verifier *verifier = &verifiers[body.credential_count];
        is_ok = stele_verifier_new(client->env, (enum stele_sasl_mechanism)i,
                                   iterations != 0 ? iterations : STELE_ITERATIONS_MIN, password, verifier);
        const size_t key_bytes = stele_hash_bytes(stele_scram_hash(verifier->mechanism));
        credentials[body.credential_count++] = (struct stele_scram_credential){.mechanism = i,
                                                                               .iterations = verifier->iterations,
                                                                               .salt = verifier->salt,
                                                                               .salt_bytes = verifier->salt_bytes,
                                                                               .stored_key = verifier->stored_key,
                                                                               .stored_key_bytes = key_bytes,
                                                                               .server_key = verifier->server_key,
                                                                               .server_key_bytes = key_bytes};
    }
    body.credentials = credentials;
    body.replaces_all = true;
    struct stele_result result =
        is_ok ? alter(client, &body) : stele_client__result(STELE_NO_MEMORY, "the crypto library failed");
    stele_wipe(verifiers, sizeof(verifiers));
    return result;
}

struct stele_result stele_user_create(struct stele_client *client, const char *user, const char *password,
                                      const char *mechanism, int32_t iterations)
{
    STELE_CALL(client);
    STELE_REQUIRE(user);
    STELE_REQUIRE(password);
    return put_password(client, (struct stele_alter_user_request){.user = user, .must_not_exist = true}, password,
                        mechanism, iterations);
}

struct stele_result stele_user_set_password(struct stele_client *client, const char *user, const char *password,
                                            const char *mechanism, int32_t iterations)
{
    STELE_CALL(client);
    STELE_REQUIRE(user);
    STELE_REQUIRE(password);
    return put_password(client, (struct stele_alter_user_request){.user = user, .must_exist = true}, password,
                        mechanism, iterations);
}

struct stele_result stele_user_delete(struct stele_client *client, const char *user)
{
    STELE_CALL(client);
    STELE_REQUIRE(user);
    return alter(client, &(struct stele_alter_user_request){.user = user, .must_exist = true, .replaces_all = true});
}

/* Tokens */

static void take_verdict(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_check_token_response *from = &response->body.check_token;
    struct stele_token_description *verdict = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(verdict);
    stele_waited_end(waited, from->err, from->message);
    if (from->err != STELE_OK) {
        waited->is_final = true; /* the caller wants to hear that the node has no keys, not to wait for them */
        return;
    }
    const char **groups = stele_answer_list(memory, from->group_count);
    for (size_t i = 0; groups != NULL && i < from->group_count; i++)
        groups[i] = stele_answer_text(memory, from->groups[i]);
    *verdict = (struct stele_token_description){.is_valid = from->is_valid,
                                                .reason = stele_answer_text(memory, from->message),
                                                .listener = stele_answer_text(memory, from->listener),
                                                .principal = stele_answer_text(memory, from->principal),
                                                .group_count = from->group_count,
                                                .groups = groups,
                                                .key_id = stele_answer_text(memory, from->key_id),
                                                .expiry_ms = from->is_valid ? from->expires_at_ms : -1,
                                                .session_lifetime_ms = from->is_valid ? from->session_lifetime_ms : -1};
}

struct stele_result stele_user_check_token(struct stele_client *client, const char *token, const char *listener,
                                           struct stele_token_description **out_description)
{
    STELE_CALL(client);
    STELE_REQUIRE(token);
    STELE_REQUIRE(out_description);
    if (stele_bearer_problem(token) != NULL)
        return stele_client__result(STELE_INVALID_ARGUMENT, stele_bearer_problem(token));
    struct stele_error error = {.text = ""};
    struct stele_token_description *verdict = stele_answer_new(client, sizeof(*verdict));
    struct stele_waited waited = {.take = take_verdict, .error = &error, .arg = verdict};
    struct stele_request request = {.header.api = STELE_API_CHECK_TOKEN,
                                    .body.check_token = {.token = (const uint8_t *)token,
                                                         .token_bytes = strlen(token),
                                                         .listener = listener != NULL ? listener : ""}};
    void *made = NULL;
    const enum stele_err err = verdict != NULL ? stele_client__wait_for(client, &waited, &request) : STELE_NO_MEMORY;
    if (err == STELE_UNSUPPORTED_VERSION)
        (void)stele_error_set(&error, err, "the node cannot check tokens; upgrade it to release 0.6 or later");
    struct stele_result result = stele_answer_finish(err, &error, verdict, &made);
    if (result.code == STELE_OK)
        *out_description = made;
    return result;
}

void stele_token_description_free(struct stele_token_description *token)
{
    stele_answer_free(token);
}
