#include "cli/common/token_endpoint.h"

#include "client/core/client_internal.h"
#include "host/client/tokens.h"
#include "host/remote/http_client.h"
#include "host/system/clock.h"
#include "host/system/heap.h"
#include "host/system/password_file.h"
#include "host/tls/tls_store.h"
#include "proto/sasl_client.h"

#include <cjson/cJSON.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX "sasl.oauthbearer."

enum {
    FIRST_TIMEOUT_MS = 10000,
    TIMEOUT_MS = 3000, /* a renewal delays heartbeats */
    RESPONSE_BYTES_MAX = 256 << 10,
    UNSTATED_LIFETIME_S = 60,
    TEXT_BYTES = 4096,
};

/* A process runs one command, whose clients have the same properties. */
static struct {
    pthread_mutex_t mutex; /* guards the set-up; the tokens' own guards the rest */
    bool is_set_up;
    struct stele_tokens tokens;
    char url[TEXT_BYTES], ca_file[STELE_TLS_COPY_PATH_BYTES], id[TEXT_BYTES], secret[TEXT_BYTES], form[TEXT_BYTES];
    int64_t timeout_ms;
} endpoint = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* The response */

static const char *text_of(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text != NULL ? text : "";
}

/* Some providers send the number as a string. */
static int64_t lifetime_ms_of(const cJSON *root)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(root, "expires_in");
    const double seconds = cJSON_IsNumber(item) ? item->valuedouble : strtod(text_of(root, "expires_in"), NULL);
    return (seconds >= 1 && seconds <= INT32_MAX ? (int64_t)seconds : UNSTATED_LIFETIME_S) * 1000;
}

static void explain_refusal(int status, const cJSON *root, struct stele_token *token)
{
    const char *code = text_of(root, "error"), *description = text_of(root, "error_description");
    const bool is_of_client = status == 401 || strstr(code, "_client") != NULL;
    token->is_retriable = status >= 500 || status == 429 || status == 408;
    (void)snprintf(token->error, sizeof(token->error), "the token endpoint responds with status %d%s%.40s%s%.200s%s%s",
                   status, code[0] != 0 ? ", " : "", code, description[0] != 0 ? " (" : "", description,
                   description[0] != 0 ? ")" : "",
                   token->is_retriable                       ? ""
                   : is_of_client                            ? "; check " PREFIX "client.id and its secret"
                   : strcmp(code, "invalid_scope") == 0      ? "; check " PREFIX "scope"
                   : strstr(description, "audience") != NULL ? "; check " PREFIX "audience"
                   : code[0] == 0                            ? "; check " PREFIX "token.endpoint.url"
                                                             : "");
}

bool stele_cli_read_token_response(int status, const char *body, int64_t now_ms, struct stele_token *token)
{
    cJSON *root = cJSON_Parse(body);
    const char *text = text_of(root, "access_token");
    const bool has_token = status == 200 && text[0] != 0 && strlen(text) < token->capacity;
    if (has_token) {
        memcpy(token->text, text, strlen(text) + 1);
        token->expiry_ms = now_ms + lifetime_ms_of(root);
    } else if (status == 200) {
        (void)snprintf(token->error, sizeof(token->error),
                       "the response has no access_token of at most 32 KiB; check " PREFIX "token.endpoint.url");
    } else {
        explain_refusal(status, root, token);
    }
    cJSON_Delete(root);
    return has_token;
}

/* The request */

static bool fetch(void *arg, struct stele_token *token)
{
    static const char *const headers[] = {"Content-Type: application/x-www-form-urlencoded", "Accept: application/json",
                                          NULL};
    const struct stele_http_request request = {.method = "POST",
                                               .url = endpoint.url,
                                               .headers = headers,
                                               .body = endpoint.form,
                                               .body_bytes = strlen(endpoint.form),
                                               .user = endpoint.id,
                                               .password = endpoint.secret,
                                               .ca_file = endpoint.ca_file[0] != 0 ? endpoint.ca_file : NULL,
                                               .timeout_ms = endpoint.timeout_ms,
                                               .max_response_bytes = RESPONSE_BYTES_MAX};
    const int64_t now_ms = stele_clock_wall_ms();
    struct stele_http_response response;
    struct stele_mem mem;
    (void)arg;
    stele_mem_init(&mem, stele_heap_source(), 0);
    endpoint.timeout_ms = TIMEOUT_MS;
    const enum stele_err err = stele_http_fetch(&mem, &request, &response);
    if (err != STELE_OK) {
        (void)snprintf(token->error, sizeof(token->error), "%.330s%s", response.error.text,
                       err == STELE_TLS_FAILED ? "; name the provider's CA in https.ca.location" : "");
        token->is_retriable = err != STELE_INVALID_CONFIG;
        return false;
    }
    const bool has_token =
        stele_cli_read_token_response(response.status, (const char *)response.body->bytes, now_ms, token);
    stele_buf_unref(response.body);
    return has_token;
}

/* False: it does not fit. */
static bool append(char out[TEXT_BYTES], const char *text, bool encodes)
{
    size_t at = strlen(out);
    for (; *text != 0 && at + sizeof("%00") <= TEXT_BYTES; text++) {
        const bool is_plain = !encodes || isalnum((unsigned char)*text) || strchr("-._*", *text) != NULL;
        at += (size_t)snprintf(out + at, TEXT_BYTES - at, is_plain ? "%c" : "%%%02X", (unsigned char)*text);
    }
    return *text == 0;
}

/* Adds the property of that name to the form, unless it is empty. False: it does not fit. */
static bool add_field(const struct stele_settings *settings, const char *property)
{
    const char *value = stele_settings_text(settings, property);
    return value[0] == 0 ||
           (append(endpoint.form, "&", false) && append(endpoint.form, property + strlen(PREFIX), false) &&
            append(endpoint.form, "=", false) && append(endpoint.form, value, true));
}

static enum stele_err set_up(const struct stele_settings *settings, struct stele_error *error)
{
    const char *url = stele_settings_text(settings, PREFIX "token.endpoint.url");
    const char *id = stele_settings_text(settings, PREFIX "client.id");
    const char *secret = stele_settings_text(settings, PREFIX "client.secret");
    const char *path = stele_settings_text(settings, PREFIX "client.secret.file");
    const bool encodes = stele_settings_bool(settings, PREFIX "header.urlencode");
    char of_file[STELE_PASSWORD_BYTES_MAX + 1];
    if (url[0] == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "OAUTHBEARER needs " PREFIX "token.file, or " PREFIX
                               "token.endpoint.url with client credentials");
    if (id[0] == 0 || (secret[0] != 0) == (path[0] != 0))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the token endpoint needs " PREFIX "client.id, and exactly one of " PREFIX
                               "client.secret.file and " PREFIX "client.secret; for other grants, use " PREFIX
                               "token.file");
    if (path[0] != 0 && stele_password_read_file(path, of_file, error) != STELE_OK)
        return STELE_INVALID_CONFIG;
    endpoint.url[0] = endpoint.ca_file[0] = endpoint.id[0] = endpoint.secret[0] = endpoint.form[0] = 0;
    const bool fits = append(endpoint.url, url, false) && append(endpoint.id, id, encodes) &&
                      append(endpoint.secret, path[0] != 0 ? of_file : secret, encodes) &&
                      append(endpoint.form, "grant_type=client_credentials", false) &&
                      add_field(settings, PREFIX "scope") && add_field(settings, PREFIX "audience");
    stele_wipe(of_file, sizeof(of_file));
    if (!fits)
        return stele_error_set(error, STELE_INVALID_CONFIG, "a property of the token endpoint is longer than 4 KiB");
    const struct stele_tls_file cas = {.path = stele_settings_text(settings, "https.ca.location"),
                                       .password = stele_settings_text(settings, "https.truststore.password")};
    if (cas.path[0] != 0 && stele_tls_store_copy_as_pem("https.ca.location", &cas, endpoint.ca_file, error) != STELE_OK)
        return STELE_INVALID_CONFIG;
    endpoint.timeout_ms = stele_min_i64(stele_settings_int(settings, "request.timeout.ms"), FIRST_TIMEOUT_MS);
    stele_tokens_init(&endpoint.tokens, "", stele_clock_wall_ms);
    stele_tokens_set_callback(&endpoint.tokens, fetch, NULL);
    endpoint.is_set_up = true;
    return STELE_OK;
}

struct stele_result stele_cli_use_token_endpoint(struct stele_client *client)
{
    /* A command frees its clients before it exits, and that waits for a fetch on the I/O thread. */
    static const struct stele_setting in_background[] = {{PREFIX "background.callback", "true"}, {NULL, NULL}};
    struct stele_error error = {.text = ""};
    if (client->credentials == NULL || client->credentials->mechanism != STELE_SASL_OAUTHBEARER ||
        stele_client__token_file(client->settings)[0] != 0)
        return stele_client__result(STELE_OK, "");
    pthread_mutex_lock(&endpoint.mutex);
    enum stele_err err = endpoint.is_set_up ? STELE_OK : set_up(client->settings, &error);
    pthread_mutex_unlock(&endpoint.mutex);
    if (err == STELE_OK)
        err = stele_tokens_check(&endpoint.tokens, &error);
    if (err == STELE_OK)
        err = stele_client__set_all(client->settings, in_background, &error);
    if (err == STELE_OK)
        client->credentials->tokens = &endpoint.tokens.source;
    if (err == STELE_SASL_AUTHENTICATION_FAILED && strpbrk(endpoint.secret, "+%") != NULL &&
        !stele_settings_bool(client->settings, PREFIX "header.urlencode"))
        return stele_client__failure(err, "%.420s, or set " PREFIX "header.urlencode=true", error.text);
    return stele_client__result(err == STELE_UNREACHABLE ? STELE_SASL_AUTHENTICATION_FAILED : err, error.text);
}
