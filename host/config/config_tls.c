/* The start-up checks of TLS, and the settings of single listeners: listener.name.NAME.SETTING. */
#include "base/settings_scope.h"
#include "host/config/config.h"
#include "host/system/heap.h"
#include "host/tls/tls_node.h"
#include "node/core/peer_list.h"
#include "node/core/settings.h"

#include <stdio.h>
#include <string.h>

enum { SCOPE_BYTES = STELE_LISTENER_NAME_BYTES + 16 }; /* a mechanism may follow the listener */

static bool may_override(const char *name)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    return (strncmp(name, "ssl.", 4) == 0 || stele_config__is_listener_sasl(name)) &&
           stele_settings_find(rows, count, name, false, NULL) != NULL;
}

/* Returns the setting that `name` overrides, or NULL. A listener's name may contain dots. */
static const char *split_override(const char *name, char out_scope[SCOPE_BYTES])
{
    static const char prefix[] = "listener.name.";
    if (strncmp(name, prefix, sizeof(prefix) - 1) != 0)
        return NULL;
    const char *scope = name + sizeof(prefix) - 1;
    for (const char *dot = strchr(scope, '.'); dot != NULL && dot - scope < SCOPE_BYTES; dot = strchr(dot + 1, '.')) {
        if (dot == scope || !may_override(dot + 1))
            continue;
        (void)snprintf(out_scope, SCOPE_BYTES, "%.*s", (int)(dot - scope), scope);
        return dot + 1;
    }
    return NULL;
}

bool stele_config__take_scoped(struct stele_node_config *config, const char *name, const char *value,
                               const char *origin)
{
    char scope[SCOPE_BYTES] = STELE_SECRET_SCOPE;
    struct stele_error error = {.text = "out of memory"};
    const char *setting = may_override(name) && strstr(name, ".password") != NULL ? name : split_override(name, scope);
    if (setting == NULL)
        return false;
    struct stele_settings *values = stele_settings_scope(config->settings, scope);
    if (values == NULL || stele_config__set(config, values, setting, value, origin, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%s", error.text);
    return true;
}

/* Whether the scope is of a listener in listener.security.protocol.map, alone or with a mechanism. */
static bool is_mapped(const struct stele_node_config *config, const char *scope)
{
    char name[SCOPE_BYTES], start[SCOPE_BYTES];
    for (const char *at = stele_settings_text(config->settings, "listener.security.protocol.map"); *at != 0;
         at += strcspn(at, ",")) {
        at += strspn(at, ", \t");
        const int bytes = (int)strcspn(at, ":,");
        (void)snprintf(name, sizeof(name), "%.*s", bytes, at);
        (void)snprintf(start, sizeof(start), "%.*s", bytes, scope);
        if (bytes > 0 && stele_settings_scope_equal(name, start) &&
            (scope[strlen(start)] == 0 || scope[strlen(start)] == '.'))
            return true;
    }
    return false;
}

/* A misspelt name would leave the listener without the protection that its override asks for. */
static void check_scope(struct stele_node_config *config, const struct stele_listeners *listeners, const char *scope)
{
    if (strcmp(scope, STELE_SECRET_SCOPE) == 0 || stele_settings_scope_equal(scope, STELE_HTTP_SCOPE))
        return;
    for (int i = 0; i < listeners->count; i++) {
        if (stele_settings_scope_equal(scope, listeners->items[i].name))
            return;
    }
    if (stele_config__check_mechanism_scope(config, listeners, scope))
        return;
    char own[SCOPE_BYTES];
    (void)snprintf(own, sizeof(own), "%.*s", (int)strlen(listeners->items[0].name), scope);
    if (!stele_config__has_role(config, "broker") && is_mapped(config, scope) &&
        !stele_settings_scope_equal(own, listeners->items[0].name)) {
        stele_config_report(config, STELE_LEVEL_INFO, NULL,
                            "listener.name.%s.* is ignored: a dedicated controller lacks the brokers' listeners",
                            scope);
        return;
    }
    stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                        "listener.name.%s.*: there is no such listener: use a name from listeners, or http", scope);
}

/* A listener that is not in listener.security.protocol.map is plaintext, which is easy to overlook. */
static void check_plaintext(struct stele_node_config *config, const struct stele_listeners *listeners)
{
    static const char *const names[] = {"ssl.keystore.location", "ssl.client.auth"};
    bool has_tls = stele_settings_bool(config->settings, "http.ssl.enable");
    for (int i = 0; i < listeners->count; i++)
        has_tls = has_tls || listeners->items[i].has_tls;
    for (size_t k = 0; !has_tls && k < STELE_ARRAY_LEN(names); k++) {
        const char *value = stele_settings_text(config->settings, names[k]);
        if (value[0] != 0 && strcmp(value, "none") != 0)
            stele_config_report(
                config, STELE_LEVEL_WARN, stele_config__origin(config, names[k]),
                "%s has no effect, because no listener uses TLS: name one SSL, or give it the protocol SSL "
                "in listener.security.protocol.map",
                names[k]);
    }
}

/* An override that cannot take effect on its listener is an error. One that takes effect once another setting changes,
 * as it does between the steps of a rolling restart, is a warning. */
static void check_override(struct stele_node_config *config, const struct stele_listener *listener, bool is_http,
                           const char *name)
{
    const bool is_of_principal = strncmp(name, "ssl.principal.", strlen("ssl.principal.")) == 0;
    const struct stele_settings *auth = stele_settings_for(config->settings, listener->name, "ssl.client.auth");
    enum stele_trace_level level = STELE_LEVEL_ERROR;
    const char *why = NULL;
    if (!listener->has_tls) {
        why = is_http ? "is plaintext: set http.ssl.enable=true"
                      : "is plaintext: give it the protocol SSL in listener.security.protocol.map";
    } else if (is_of_principal && (listener->has_sasl || is_http)) {
        why = "takes the principal from a user name and password, not from a certificate: remove the setting";
    } else if (is_of_principal && strcmp(stele_settings_text(auth, "ssl.client.auth"), "none") == 0) {
        level = STELE_LEVEL_WARN;
        why = "asks for no certificate, so its clients are User:ANONYMOUS: set ssl.client.auth";
    } else if (strcmp(name, "ssl.endpoint.identification.algorithm") == 0 && !listener->is_peer) {
        level = STELE_LEVEL_WARN;
        why = "opens no connections: only the inter-broker listener checks host names";
    }
    if (why != NULL)
        stele_config_report(config, level, NULL, "listener %s has its own %s, but %s", listener->name, name, why);
}

static void check_overrides(struct stele_node_config *config, const struct stele_listener *listener, bool is_http)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    for (int i = 0; i < count; i++) {
        if (stele_settings_for(config->settings, listener->name, rows[i].name) != config->settings &&
            !stele_config__is_listener_sasl(rows[i].name))
            check_override(config, listener, is_http, rows[i].name);
    }
}

static void check_listeners(struct stele_node_config *config, const struct stele_listeners *listeners)
{
    const struct stele_listener http = {.name = STELE_HTTP_SCOPE,
                                        .has_tls = stele_settings_bool(config->settings, "http.ssl.enable")};
    bool is_http_shared = false;
    for (int i = 0; i < listeners->count; i++) {
        check_overrides(config, &listeners->items[i], false);
        is_http_shared = is_http_shared || stele_settings_scope_equal(listeners->items[i].name, http.name);
    }
    if (!is_http_shared)
        check_overrides(config, &http, true);
}

/* Warnings, because a client may skip the check, or reach the node by another name. */
static void check_certificate_names(struct stele_node_config *config, const struct stele_listeners *listeners,
                                    const struct stele_node_tls *tls)
{
    for (int i = 0; i < listeners->count; i++) {
        struct stele_error warning;
        if (stele_node_tls_of(tls, i) != NULL && stele_tls_name_warning(stele_node_tls_of(tls, i), &warning))
            stele_config_report(config, STELE_LEVEL_WARN, NULL, "listener %s: %s", listeners->items[i].name,
                                warning.text);
    }
}

/* What a reload refuses. A start only warns: a bad certificate lets nobody in, the node's other listeners may work, and
 * a renewed file needs no restart. */
static void check_certificates(struct stele_node_config *config, const struct stele_listeners *listeners,
                               const struct stele_node_tls *tls)
{
    struct stele_peer_list peers = {.count = 0};
    struct stele_error error;
    const bool has_peers =
        stele_peer_list_parse(stele_settings_text(config->settings, "peers"), &peers, &error) == STELE_OK &&
        peers.count > 1;
    for (int i = 0; i <= listeners->count; i++) {
        const struct stele_tls *own = stele_node_tls_of(tls, i < listeners->count ? i : STELE_NODE_TLS_HTTP);
        const char *name = i < listeners->count ? listeners->items[i].name : STELE_HTTP_SCOPE;
        const bool is_for_peers = has_peers && own == stele_node_tls_of_peers(tls);
        if (own != NULL && stele_tls_check_dates(own, &error) != STELE_OK)
            stele_config_report(config, STELE_LEVEL_WARN, NULL, "listener %s: %s", name, error.text);
        /* A single node without a truststore has nothing to compare its certificate with. */
        if (own != NULL && (is_for_peers || stele_tls_has_truststore(own)) &&
            stele_tls_check_trust(own, &error) != STELE_OK)
            stele_config_report(config, STELE_LEVEL_WARN, NULL, "listener %s: %s", name, error.text);
    }
}

void stele_config__check_tls(struct stele_node_config *config)
{
    struct stele_listeners listeners;
    struct stele_node_tls *tls = NULL;
    struct stele_error error = {.text = ""};
    struct stele_mem mem;
    if (stele_listeners_read(config->settings, &listeners, NULL) != STELE_OK)
        return; /* reported with the addresses */
    for (int i = 0; stele_settings_scope_name(config->settings, i) != NULL; i++)
        check_scope(config, &listeners, stele_settings_scope_name(config->settings, i));
    check_plaintext(config, &listeners);
    check_listeners(config, &listeners);
    stele_mem_init(&mem, stele_heap_source(), 0);
    if (stele_node_tls_new(&mem, config->settings, &listeners, &tls, &error) != STELE_OK) {
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
        return;
    }
    check_certificate_names(config, &listeners, tls);
    check_certificates(config, &listeners, tls);
    stele_node_tls_free(tls);
}
