/* Kafka's settings for OAUTHBEARER that Stele lacks, and the start-up warnings about OAuth. No message repeats a value,
 * which could be a client secret. */
#include "base/guard.h"
#include "base/settings_scope.h"
#include "host/client/jaas.h"
#include "host/config/config.h"
#include "host/disk/vfs_posix.h"
#include "host/system/heap.h"
#include "host/tls/tls_store.h"
#include "host/token/token_keys.h"
#include "node/core/login_config.h"
#include "node/net/key_store.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define PACKAGE "org.apache.kafka.common.security.oauthbearer."
#define ONLY_KAFKAS "Java plugins are not supported, and Stele verifies signed tokens as Kafka's own validator does"
#define NO_OWN_TOKEN "a node needs no token of its own"

/* Each may follow a listener's prefix. */
static const struct {
    const char *name;
    const char *values[2]; /* the patterns of those that are accepted */
    const char *why;
} kafka_settings[] = {
    {"sasl.server.callback.handler.class",
     {PACKAGE "OAuthBearerValidatorCallbackHandler", PACKAGE "secured.OAuthBearerValidatorCallbackHandler"},
     ONLY_KAFKAS},
    {"sasl.oauthbearer.jwt.validator.class",
     {PACKAGE "BrokerJwtValidator", PACKAGE "DefaultJwtValidator"},
     ONLY_KAFKAS},
    {"sasl.oauthbearer.allow.unverified.*", {"false"}, "the issuer and the audience are always verified"},
    {"sasl.oauthbearer.scope.claim.name", {"*"}, "scopes grant nothing; see sasl.oauthbearer.groups.claim.name"},
    {"sasl.login.callback.handler.class", {PACKAGE "*"}, NO_OWN_TOKEN},
    {"sasl.login.connect.timeout.ms", {"*"}, NO_OWN_TOKEN},
    {"sasl.login.read.timeout.ms", {"*"}, NO_OWN_TOKEN},
    {"sasl.login.refresh.*", {"*"}, NO_OWN_TOKEN},
    {"sasl.login.retry.backoff.*", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.assertion.*", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.client.credentials.*", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.client.id", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.client.secret", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.header.urlencode", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.jwt.retriever.class", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.scope", {"*"}, NO_OWN_TOKEN},
    {"sasl.oauthbearer.token.endpoint.url", {"*"}, NO_OWN_TOKEN},
};

/* `name` without listener.name.LISTENER.MECHANISM. */
static const char *without_prefix(const char *name)
{
    const char *rest = name;
    for (const char *at = name; fnmatch("listener.name.*", name, 0) == 0 && (at = strstr(at, ".sasl.")) != NULL;)
        rest = ++at;
    return rest;
}

/* The JAAS line. */

struct jaas {
    char truststore[STELE_JAAS_TEXT_BYTES], password[STELE_JAAS_TEXT_BYTES];
    bool is_pem;
};

static const char *take_option(void *arg, const char *name, const char *value)
{
    struct jaas *jaas = arg;
    if (fnmatch("oauth.*", name, 0) == 0)
        return "it has Strimzi's oauth.* options; the manual's page on OAuth has the setting for each";
    if (strcmp(name, "ssl.truststore.certificates") == 0)
        return "put the certificates into the PEM file of sasl.oauthbearer.jwks.endpoint.ca.location";
    if (strcmp(name, "ssl.keystore.location") == 0 || strcmp(name, "ssl.keystore.key") == 0)
        return "a node cannot show a client certificate to the identity provider; read the key set from a file";
    if (strcmp(name, "ssl.truststore.location") == 0)
        (void)snprintf(jaas->truststore, sizeof(jaas->truststore), "%s", value);
    else if (strcmp(name, "ssl.truststore.password") == 0)
        (void)snprintf(jaas->password, sizeof(jaas->password), "%s", value);
    else if (strcmp(name, "ssl.truststore.type") == 0)
        jaas->is_pem = strcasecmp(value, "PEM") == 0;
    return NULL;
}

static void take_jaas(struct stele_node_config *config, const char *name, const char *value, const char *origin)
{
    struct jaas jaas = {.is_pem = false};
    struct stele_error error = {.text = ""};
    char setting[300];
    const char *problem = stele_jaas_each_option(value, take_option, &jaas);
    const struct stele_tls_file store = {.path = jaas.truststore, .password = jaas.password};
    if (problem == NULL && jaas.truststore[0] != 0 && !jaas.is_pem &&
        stele_tls_store_copy_as_pem("ssl.truststore.location", &store, jaas.truststore, &error) != STELE_OK)
        problem = error.text;
    stele_wipe(jaas.password, sizeof(jaas.password));
    (void)snprintf(setting, sizeof(setting), "%.*ssasl.oauthbearer.jwks.endpoint.ca.location",
                   (int)stele_min_i64(without_prefix(name) - name, 200), name);
    if (problem != NULL)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%.150s is refused: %s", name, problem);
    else if (jaas.truststore[0] != 0)
        stele_config_take(config, setting, jaas.truststore, origin);
    else
        stele_config_report(config, STELE_LEVEL_INFO, origin,
                            "%.150s is ignored: OAUTHBEARER needs no login module, and always verifies tokens", name);
}

bool stele_config__take_oauth(struct stele_node_config *config, const char *name, const char *value, const char *origin)
{
    const char *setting = without_prefix(name);
    if (strcmp(setting, "sasl.jaas.config") == 0 && strstr(value, PACKAGE "OAuthBearerLoginModule") != NULL) {
        take_jaas(config, name, value, origin);
        return true;
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(kafka_settings); i++) {
        const char *const *values = kafka_settings[i].values;
        if (fnmatch(kafka_settings[i].name, setting, 0) != 0)
            continue;
        if (fnmatch(values[0], value, FNM_CASEFOLD) == 0 || (values[1] != NULL && strcmp(values[1], value) == 0) ||
            !STELE_GUARD(949))
            stele_config_report(config, STELE_LEVEL_INFO, origin, "%.150s is ignored: %s", name, kafka_settings[i].why);
        else
            stele_config_report(config, STELE_LEVEL_ERROR, origin, "%.150s can only be %s: %s", name, values[0],
                                kafka_settings[i].why);
        return true;
    }
    return false;
}

/* Warnings. */

static bool is_remote_plain_http(const char *url)
{
    char address[STELE_ADDRESS_BYTES], host[STELE_HOST_BYTES];
    int32_t port = 0;
    if (fnmatch("http://*", url, 0) != 0)
        return false;
    const char *start = url + strlen("http://");
    const int bytes = (int)strcspn(start, "/?#");
    const bool has_port = start[bytes - 1] != ']' && memchr(start, ':', (size_t)bytes) != NULL;
    (void)snprintf(address, sizeof(address), "%.*s%s", bytes, start, has_port ? "" : ":80");
    return stele_address_split(address, host, &port) != STELE_OK || !stele_host_is_loopback(host);
}

/* Only a warning: the node reads the file again while it runs. */
static void check_key_file(struct stele_node_config *config, const struct stele_listener *listener, const char *path)
{
    struct stele_mem mem;
    struct stele_token_keys *keys = NULL;
    struct stele_error error = {.text = "none of its keys can verify a signature"};
    uint8_t *text = NULL;
    size_t bytes = 0, key_count = 0;
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_vfs *vfs = stele_vfs_posix_new(&mem);
    if (vfs == NULL ||
        stele_vfs_read_whole(vfs, &mem, STELE_MEM_HOST, path, STELE_KEY_SET_BYTES_MAX, &text, &bytes) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s: cannot read the key set %.300s, so no token can log in until it is there",
                            listener->name, path);
    else if (stele_token_keys_read(&mem, text, bytes, &keys, &key_count, &error) != STELE_OK || key_count == 0)
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s: no token can log in with the key set %.300s: %s", listener->name, path,
                            error.text);
    stele_token_keys_free(keys);
    stele_mem_free(&mem, text);
    stele_vfs_posix_free(vfs);
}

static void check_offer(struct stele_node_config *config, const struct stele_listener *listener,
                        const struct stele_key_source *source)
{
    if (!listener->has_tls && !stele_host_is_loopback(listener->host))
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s takes OAuth tokens without TLS, so anyone on the network path can copy and "
                            "use them: use SASL_SSL",
                            listener->name);
    if (is_remote_plain_http(source->url))
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s reads its key set over plain HTTP, so anyone on the network path can forge "
                            "tokens: use https:// in sasl.oauthbearer.jwks.endpoint.url",
                            listener->name);
    if (source->token_file[0] != 0 && is_remote_plain_http(source->url) && STELE_GUARD(1838))
        stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                            "listener %s would send the token of sasl.oauthbearer.jwks.endpoint.token.file "
                            "unencrypted: use https:// in sasl.oauthbearer.jwks.endpoint.url",
                            listener->name);
    if (source->ca_file[0] != 0 && access(source->ca_file, R_OK) != 0)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                            "listener %s: sasl.oauthbearer.jwks.endpoint.ca.location: cannot read %.300s",
                            listener->name, source->ca_file);
    if (source->path != NULL)
        check_key_file(config, listener, source->path);
}

void stele_config__check_oauth(struct stele_node_config *config, const struct stele_listeners *listeners,
                               const struct stele_login_config *login)
{
    static const char url[] = "sasl.oauthbearer.jwks.endpoint.url";
    const struct stele_settings *settings = config->settings;
    bool is_offered = false;
    for (int i = 0; i < listeners->count; i++) {
        const struct stele_listener *listener = &listeners->items[i];
        const bool offers = login->listeners[i].key_source.url != NULL;
        is_offered = is_offered || offers;
        if (offers)
            check_offer(config, listener, &login->listeners[i].key_source);
        else if (!listener->has_sasl &&
                 (stele_settings_for(settings, listener->name, "sasl.enabled.mechanisms") != settings ||
                  stele_mechanism_settings(settings, listener, STELE_SASL_OAUTHBEARER, url) != settings))
            stele_config_report(config, STELE_LEVEL_WARN, NULL,
                                "listener %s has SASL settings of its own, but asks for no login: give it the protocol "
                                "SASL_SSL in listener.security.protocol.map",
                                listener->name);
        else if (stele_mechanism_settings(settings, listener, STELE_SASL_OAUTHBEARER, url) != settings)
            stele_config_report(config, STELE_LEVEL_WARN, NULL,
                                "listener %s has its own %s, but OAUTHBEARER is not in its sasl.enabled.mechanisms",
                                listener->name, url);
    }
    if (!is_offered && stele_settings_text(settings, url)[0] != 0)
        stele_config_report(config, STELE_LEVEL_WARN, stele_config__origin(config, url),
                            "%s has no effect: add OAUTHBEARER to the sasl.enabled.mechanisms of a SASL listener", url);
}
