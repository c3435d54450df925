#include "host/http/http_login.h"

#include "base/crypto.h"
#include "proto/scram_text.h"

#include <string.h>

/* PLAIN is checked against either verifier, so it works for every user. It needs TLS. */
static enum stele_sasl_mechanism choose_mechanism(const char *enabled, bool has_tls)
{
    if (has_tls && strstr(enabled, "PLAIN") != NULL)
        return STELE_SASL_PLAIN;
    return strstr(enabled, "SCRAM-SHA-512") != NULL ? STELE_SASL_SCRAM_SHA_512 : STELE_SASL_SCRAM_SHA_256;
}

struct stele_http_login stele_http_login_of(const struct stele_settings *settings,
                                            const struct stele_listeners *listeners, const char *host)
{
    const struct stele_listener *peer = stele_listeners_peer(listeners);
    struct stele_http_login login = {
        .is_needed = stele_settings_text(settings, "authorizer.class.name")[0] != 0,
        .mechanism = choose_mechanism(stele_settings_text(settings, "sasl.enabled.mechanisms"), peer->has_tls)};
    if (login.mechanism == STELE_SASL_SCRAM_SHA_512 &&
        strstr(stele_settings_text(settings, "sasl.enabled.mechanisms"), "SCRAM-SHA-256") != NULL)
        login.fallback = STELE_SASL_SCRAM_SHA_256;
    for (int i = 0; i < listeners->count; i++)
        login.is_needed = login.is_needed || listeners->items[i].has_sasl;
    if (login.is_needed && !peer->has_sasl) /* there the console would act as the node */
        login.refusal = "on a node with an authorizer or SASL, the console needs SASL on the inter-broker listener; "
                        "use the stele command instead";
    else if (login.is_needed && !stele_host_is_loopback(host) && !stele_settings_bool(settings, "http.ssl.enable"))
        login.refusal = "the console does not ask for a password over plain HTTP; set http.ssl.enable=true, or put "
                        "http.listener on loopback";
    return login;
}

bool stele_http_login_read(const struct stele_http_login *login, const struct stele_http_head *head,
                           struct stele_credentials *out_credentials)
{
    char text[sizeof(out_credentials->user) + sizeof(out_credentials->password)] = "";
    const size_t bytes = head->basic == NULL
                             ? 0
                             : stele_scram__decode((struct stele_scram_text){head->basic, head->basic_bytes},
                                                   (uint8_t *)text, sizeof(text) - 1);
    const size_t user_bytes = strcspn(text, ":");
    const bool is_valid = strlen(text) == bytes && user_bytes > 0 && user_bytes + 1 < bytes &&
                          user_bytes < sizeof(out_credentials->user) &&
                          bytes - user_bytes <= sizeof(out_credentials->password);
    if (is_valid) {
        *out_credentials = (struct stele_credentials){.mechanism = login->mechanism};
        memcpy(out_credentials->user, text, user_bytes);
        memcpy(out_credentials->password, text + user_bytes + 1, bytes - user_bytes - 1);
    }
    stele_wipe(text, sizeof(text));
    return is_valid;
}

struct stele_result stele_http_login_check(struct stele_client *client)
{
    struct stele_quorum_description *quorum = NULL;
    const struct stele_result result = stele_quorum_describe(client, true, &quorum);
    stele_quorum_description_free(quorum);
    return result;
}
