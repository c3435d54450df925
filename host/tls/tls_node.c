#include "host/tls/tls_node.h"

#include "base/settings_scope.h"
#include "base/utf8.h"
#include "host/system/clock.h"

#include <event2/event.h>
#include <stdio.h>
#include <string.h>

struct port {
    struct stele_tls *tls; /* NULL: plaintext */
    char name[STELE_LISTENER_NAME_BYTES + 16];
    bool requires_certificate;
    atomic_bool has_failed;
    struct stele_error failure; /* the last one that was logged; the job's */
};

struct stele_node_tls {
    struct stele_mem *mem;
    struct port ports[STELE_NODE_TLS_HTTP + 1];
    int peer;
    struct stele_loop *loop;
    const struct stele_log_sink *sink;
    struct event *timer;
    struct stele_job job;
    bool is_checking;
};

/* Settings. */

static const char *text_for(const struct stele_settings *settings, const char *scope, const char *name)
{
    return stele_settings_text(stele_settings_for(settings, scope, name), name);
}

static const char *password_for(const struct stele_settings *settings, const char *scope, const char *name)
{
    return text_for(settings, stele_settings_for(settings, scope, name) != settings ? scope : STELE_SECRET_SCOPE, name);
}

static struct stele_tls_file file_for(const struct stele_settings *settings, const char *scope, const char *location,
                                      const char *password, const char *type)
{
    return (struct stele_tls_file){.path = text_for(settings, scope, location),
                                   .password = password_for(settings, scope, password),
                                   .is_store = strcmp(text_for(settings, scope, type), "PEM") != 0};
}

/* As in Kafka, a listener with SASL asks for certificates only by a setting of its own. */
enum stele_tls_client_auth stele_node_tls_client_auth(const struct stele_settings *settings,
                                                      const struct stele_listener *listener)
{
    const struct stele_settings *from = stele_settings_for(settings, listener->name, "ssl.client.auth");
    const char *value = listener->has_sasl && from == settings ? "none" : stele_settings_text(from, "ssl.client.auth");
    if (strcmp(value, "none") == 0)
        return STELE_TLS_AUTH_NONE;
    return strcmp(value, "requested") == 0 ? STELE_TLS_AUTH_REQUESTED : STELE_TLS_AUTH_REQUIRED;
}

static struct stele_tls_options options_for(const struct stele_settings *settings,
                                            const struct stele_listener *listener)
{
    const char *scope = listener->name;
    /* A listener with its own keystore does not inherit the common key file. */
    const struct stele_settings *keystore = stele_settings_for(settings, scope, "ssl.keystore.location");
    const char *key_password = text_for(settings, scope, "ssl.key.password");
    return (struct stele_tls_options){
        .certificate = file_for(settings, scope, "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type"),
        .key = text_for(keystore, scope, "ssl.key.location"),
        .key_password =
            key_password[0] != 0 ? key_password : text_for(settings, STELE_SECRET_SCOPE, "ssl.key.password"),
        .ca = file_for(settings, scope, "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type"),
        .protocols = text_for(settings, scope, "ssl.enabled.protocols"),
        .cipher_suites = text_for(settings, scope, "ssl.cipher.suites"),
        .client_auth = stele_node_tls_client_auth(settings, listener),
        .handshake_timeout_ms = stele_settings_int(stele_settings_for(settings, scope, "ssl.handshake.timeout.ms"),
                                                   "ssl.handshake.timeout.ms"),
        .connects = listener->is_peer,
        .skips_host_check = strcmp(text_for(settings, scope, "ssl.endpoint.identification.algorithm"), "https") != 0,
        .is_node = true};
}

static enum stele_err load_port(struct stele_node_tls *tls, int index, const struct stele_settings *settings,
                                const struct stele_listener *listener, struct stele_error *error)
{
    struct port *port = &tls->ports[index];
    struct stele_error cause = {.text = ""};
    if (!listener->has_tls)
        return STELE_OK;
    struct stele_tls_options options = options_for(settings, listener);
    memcpy(options.host, listener->told_host[0] != 0 ? listener->told_host : listener->host, sizeof(options.host));
    (void)snprintf(port->name, sizeof(port->name), "listener %s", listener->name);
    port->requires_certificate = options.client_auth == STELE_TLS_AUTH_REQUIRED;
    enum stele_err err = stele_tls_new(tls->mem, &options, &port->tls, &cause);
    return err == STELE_OK ? err : stele_error_set(error, err, "%s: %s", port->name, cause.text);
}

enum stele_err stele_node_tls_new(struct stele_mem *mem, const struct stele_settings *settings,
                                  const struct stele_listeners *listeners, struct stele_node_tls **out_tls,
                                  struct stele_error *error)
{
    const struct stele_listener http = {.name = STELE_HTTP_SCOPE,
                                        .has_tls = stele_settings_bool(settings, "http.ssl.enable")};
    struct stele_node_tls *tls = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*tls));
    if (tls == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    tls->mem = mem;
    tls->peer = (int)(stele_listeners_peer(listeners) - listeners->items);
    enum stele_err err = STELE_OK;
    for (int i = 0; i < listeners->count && err == STELE_OK; i++)
        err = load_port(tls, i, settings, &listeners->items[i], error);
    if (err == STELE_OK)
        err = load_port(tls, STELE_NODE_TLS_HTTP, settings, &http, error);
    if (err != STELE_OK) {
        stele_node_tls_free(tls);
        return err;
    }
    *out_tls = tls;
    return STELE_OK;
}

void stele_node_tls_free(struct stele_node_tls *tls)
{
    if (tls == NULL)
        return;
    if (tls->timer != NULL)
        event_free(tls->timer);
    for (size_t i = 0; i < STELE_ARRAY_LEN(tls->ports); i++)
        stele_tls_free(tls->ports[i].tls);
    stele_mem_free(tls->mem, tls);
}

struct stele_tls *stele_node_tls_of(const struct stele_node_tls *tls, int listener)
{
    return tls->ports[listener].tls;
}

struct stele_tls *stele_node_tls_of_peers(const struct stele_node_tls *tls)
{
    return tls->ports[tls->peer].tls;
}

bool stele_node_tls_requires_certificate(const struct stele_node_tls *tls, int listener)
{
    return tls->ports[listener].requires_certificate;
}

/* Reloading. */

static void log_line(const struct stele_node_tls *tls, enum stele_trace_level level, const char *text)
{
    char printable[STELE_LOG_LINE_BYTES];
    (void)stele_utf8_escape(text, STELE_BACKSLASHES_AMBIGUOUS, printable, sizeof(printable));
    stele_log_sink_line(tls->sink, level, printable);
}

static void log_certificate(const struct stele_node_tls *tls, const struct port *port, const char *verb)
{
    const struct stele_tls_status status = stele_tls_status(port->tls);
    const bool has_expired = status.expiry_s <= stele_clock_wall_ms() / 1000;
    char time[STELE_TLS_TIME_BYTES], text[STELE_LOG_LINE_BYTES];
    stele_tls_format_time(status.expiry_s, time);
    (void)snprintf(text, sizeof(text), "%s: %s the TLS certificate %s, which %s %s%s", port->name, verb,
                   status.subject[0] != 0 ? status.subject : "with an empty subject",
                   has_expired ? "expired at" : "is valid until", time,
                   has_expired ? ": clients will reject it; replace its file, which needs no restart" : "");
    log_line(tls, has_expired ? STELE_LEVEL_ERROR : STELE_LEVEL_INFO, text);
}

static void check_port(const struct stele_node_tls *tls, struct port *port)
{
    struct stele_error error = {.text = ""};
    char text[STELE_LOG_LINE_BYTES];
    const enum stele_tls_reload result = stele_tls_reload(port->tls, &error);
    if (result == STELE_TLS_UNCHANGED)
        return;
    if (result == STELE_TLS_RELOADED) {
        log_certificate(tls, port, "reloaded its files and uses");
    } else if (strcmp(error.text, port->failure.text) != 0) {
        (void)snprintf(text, sizeof(text),
                       "%s: keeps its previous TLS certificates, because the new files are refused: %s", port->name,
                       error.text);
        log_line(tls, STELE_LEVEL_ERROR, text);
    }
    port->failure = error;
    port->has_failed = result == STELE_TLS_RELOAD_FAILED;
}

static void check_ports(struct stele_job *job)
{
    struct stele_node_tls *tls = STELE_CONTAINER_OF(job, struct stele_node_tls, job);
    for (size_t i = 0; i < STELE_ARRAY_LEN(tls->ports); i++) {
        if (tls->ports[i].tls != NULL)
            check_port(tls, &tls->ports[i]);
    }
}

static void ports_checked(struct stele_job *job)
{
    STELE_CONTAINER_OF(job, struct stele_node_tls, job)->is_checking = false;
}

static void timer_fired(evutil_socket_t fd, short what, void *arg)
{
    struct stele_node_tls *tls = arg;
    struct stele_env *env = stele_loop_env(tls->loop);
    (void)fd;
    (void)what;
    stele_loop_woke(tls->loop);
    if (tls->is_checking)
        return;
    tls->is_checking = true;
    tls->job = (struct stele_job){.work = check_ports, .done = ports_checked};
    env->ops->job(env, &tls->job);
}

bool stele_node_tls_watch(struct stele_node_tls *tls, struct stele_loop *loop, const struct stele_log_sink *sink)
{
    const struct timeval second = {.tv_sec = 1};
    bool has_any = false;
    tls->loop = loop;
    tls->sink = sink;
    for (size_t i = 0; i < STELE_ARRAY_LEN(tls->ports); i++) {
        if (tls->ports[i].tls == NULL)
            continue;
        has_any = true;
        log_certificate(tls, &tls->ports[i], "uses");
    }
    if (!has_any)
        return true;
    tls->timer = event_new(stele_loop_base(loop), -1, EV_PERSIST, timer_fired, tls);
    return tls->timer != NULL && event_add(tls->timer, &second) == 0;
}

void stele_node_tls_stats(struct stele_node_tls *tls, struct stele_host_stats *out_stats)
{
    out_stats->tls_expiry_us = 0;
    out_stats->has_tls_reload_failed = false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(tls->ports); i++) {
        if (tls->ports[i].tls == NULL)
            continue;
        const int64_t expiry_us = stele_max_i64(stele_tls_status(tls->ports[i].tls).expiry_s, 1) * 1000000;
        if (out_stats->tls_expiry_us == 0 || expiry_us < out_stats->tls_expiry_us)
            out_stats->tls_expiry_us = expiry_us;
        out_stats->has_tls_reload_failed |= tls->ports[i].has_failed;
    }
}
