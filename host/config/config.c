#include "host/config/config.h"

#include "base/properties.h"
#include "host/config/config_bucket.h"
#include "host/http/console_registry.h"
#include "host/http/http.h"
#include "host/net/conn_limits.h"
#include "host/remote/aws_profile.h"
#include "host/system/heap.h"
#include "host/system/own_place.h"
#include "node/core/setting_warnings.h"
#include "node/core/settings.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Sources. */

/* Habits from other file formats; "" if the value shows none. */
static const char *syntax_hint(const char *value)
{
    if (value[0] == '"' || value[0] == '\'')
        return "; quotes are part of a value, so leave them out";
    if (strstr(value, " #") != NULL || strstr(value, "\t#") != NULL)
        return "; a comment needs a line of its own";
    return strstr(value, "${") != NULL ? "; variables are not expanded" : "";
}

static bool is_of_variable(const char *origin)
{
    return strncmp(origin, STELE_ORIGIN_OF_VARIABLE, strlen(STELE_ORIGIN_OF_VARIABLE)) == 0;
}

/* No message repeats a value, which could be a password. */
enum stele_err stele_config__set(struct stele_node_config *config, struct stele_settings *settings, const char *name,
                                 const char *value, const char *origin, struct stele_error *error)
{
    const struct stele_setting_row *row = stele_config__row(name);
    char number[STELE_SETTING_NUMBER_BYTES], hidden[300] = "";
    const char *in_force = NULL;
    (void)stele_settings_in_force(settings, row, number, &in_force);
    if (!config->is_finishing && is_of_variable(origin) && in_force != NULL && !is_of_variable(in_force))
        (void)snprintf(hidden, sizeof(hidden), "%s", in_force);
    const enum stele_err err = stele_settings_set(settings, name, value, origin, error);
    (void)stele_settings_in_force(settings, row, number, &in_force);
    if (hidden[0] != 0 && is_of_variable(in_force))
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "%s overrides %s of %s: change or unset the variable to use the file's value", origin, name,
                            hidden);
    return err;
}

/* A value that an earlier release accepted must not stop a node that is upgraded. Release 0.5 took a num.partitions up
 * to 100,000, and release 0.4 or 0.5 ignored any value of the others. */
static bool tolerates_bad_value(const char *name, const char *value)
{
    static const char *const once_ignored[] = {"transaction.state.log.*",        "transaction.max.timeout.ms",
                                               "transactional.id.expiration.ms", "group.share.*",
                                               "controller.quorum.*.ms",         "log.remote.copy.lag.*"};
    if (strcmp(name, "num.partitions") == 0)
        return strtoll(value, NULL, 10) > STELE_PARTITIONS_MAX && strtoll(value, NULL, 10) <= 100000;
    for (size_t i = 0; i < STELE_ARRAY_LEN(once_ignored); i++) {
        if (fnmatch(once_ignored[i], name, 0) == 0)
            return true;
    }
    return false;
}

static bool is_kafka_list(const char *name)
{
    static const char *const names[] = {"listeners",
                                        "advertised.listeners",
                                        "listener.security.protocol.map",
                                        "controller.listener.names",
                                        "controller.quorum.voters",
                                        "controller.quorum.bootstrap.servers",
                                        "process.roles",
                                        "sasl.enabled.mechanisms",
                                        "ssl.enabled.protocols",
                                        "ssl.cipher.suites",
                                        "log.cleanup.policy"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        if (strcmp(name, names[i]) == 0)
            return true;
    }
    return false;
}

/* Kafka 3 skips the empty items of a list, and scripts that join lists rely on it. Returns `list` or `buffer`. */
static const char *without_empty_items(const char *list, char buffer[STELE_PROPERTY_VALUE_BYTES])
{
    char *to = buffer;
    if (strlen(list) >= STELE_PROPERTY_VALUE_BYTES)
        return list;
    for (const char *at = list; *at != 0; at += *at == ',') {
        const size_t bytes = strcspn(at, ",");
        if (strspn(at, " \t") < bytes) {
            if (to > buffer)
                *to++ = ',';
            to = mempcpy(to, at, bytes);
        }
        at += bytes;
    }
    *to = 0;
    return to > buffer ? buffer : list;
}

void stele_config_take(struct stele_node_config *config, const char *name, const char *value, const char *origin)
{
    struct stele_error error = {.text = ""};
    char items[STELE_PROPERTY_VALUE_BYTES];
    if (strcmp(name, "broker.id") == 0 && strcmp(value, "-1") == 0) /* Kafka's default, which asks for a generated id */
        return;
    if (strcmp(name, "sasl.enabled.mechanisms") == 0 && value[0] == 0) /* Strimzi's, whose listeners have their own */
        return;
    if (is_kafka_list(name) && strncmp(origin, "--", 2) != 0)
        value = without_empty_items(value, items);
    const char *hint = syntax_hint(value);
    const bool is_tolerant = tolerates_bad_value(name, value);
    if (stele_config__take_plain(config, name, value, origin) || stele_config__take_scoped(config, name, value, origin))
        return;
    if (stele_config__row(name) == NULL)
        stele_config__take_foreign(config, name, value, origin);
    else if (stele_config__set(config, config->settings, name, value, origin, &error) != STELE_OK)
        stele_config_report(config, is_tolerant ? STELE_LEVEL_WARN : STELE_LEVEL_ERROR, origin, "%s%s%s", error.text,
                            hint, is_tolerant ? "; it is ignored" : "");
    else if (hint[0] != 0 && strcmp(stele_config__row(name)->name, "log.dirs") != 0) /* which has a check of its own */
        stele_config_report(config, STELE_LEVEL_WARN, origin, "%s=%.100s is taken literally%s", name, value, hint);
}

/* Checks of several settings together. */

/* As in Kafka, but an option may override the file, so that nodes can share one. */
static void check_node_id(struct stele_node_config *config)
{
    const char *origin = NULL, *other_origin = NULL;
    const char *id = stele_settings_given(config->settings, "node.id", &origin);
    const char *other = stele_settings_given(config->settings, "broker.id", &other_origin);
    if (id != NULL && other != NULL && strcmp(id, other) != 0 &&
        (strncmp(origin, "--", 2) != 0 || strncmp(other_origin, "--", 2) == 0))
        stele_config_report(config, STELE_LEVEL_ERROR, other_origin,
                            "broker.id=%s contradicts node.id=%s (%s): remove one of them", other, id, origin);
}

/* A warning, because such a listener may be behind a proxy that does what its name says. */
static void warn_of_plaintext(struct stele_node_config *config, const struct stele_listeners *listeners)
{
    for (int i = 0; i < listeners->count; i++) {
        const char *name = listeners->items[i].name;
        if (!listeners->items[i].has_protocol &&
            (strstr(name, "SSL") != NULL || strstr(name, "TLS") != NULL || strstr(name, "SASL") != NULL))
            stele_config_report(config, STELE_LEVEL_WARN, stele_config__origin(config, "listeners"),
                                "listener %s serves plaintext without authentication: name it SSL, SASL_SSL or "
                                "SASL_PLAINTEXT, or give it a protocol in listener.security.protocol.map",
                                name);
    }
}

/* Sets node.id to the node's place in peers, unless it is given. That comes first, for a listener may name it. */
static void check_addresses(struct stele_node_config *config)
{
    struct stele_peer_list peers = {.count = 0};
    struct stele_listeners listeners;
    struct stele_error error = {.text = ""};
    char number[16];
    int32_t place = 0;
    if (stele_peer_list_parse(stele_settings_text(config->settings, "peers"), &peers, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, "peers"), "%s", error.text);
    enum stele_err err = stele_listeners_read(config->settings, &listeners, &error);
    if (err == STELE_OK && peers.count > 0 && !stele_settings_is_set(config->settings, "node.id"))
        err = stele_own_place(&peers, &listeners, &place, &error);
    if (place > 0) {
        (void)snprintf(number, sizeof(number), "%d", (int)stele_peer_list_id(&peers, place - 1));
        stele_config_take(config, "node.id", number, STELE_ORIGIN_OF_PEERS);
        err = stele_listeners_read(config->settings, &listeners, &error);
    }
    config->lookup_errors += err == STELE_UNREACHABLE || err == STELE_NOT_FOUND;
    if (err != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
    else
        warn_of_plaintext(config, &listeners);
}

static void check_http(struct stele_node_config *config)
{
    const char *http = stele_settings_text(config->settings, "http.listener");
    char address[300], host[STELE_HOST_BYTES];
    int32_t port = 0;
    if (http[0] != 0 &&
        (stele_http_address(http, address) != STELE_OK || stele_address_split(address, host, &port) != STELE_OK))
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, "http.listener"),
                            "http.listener: '%.200s' is no address: write HOST:PORT", http);
}

/* Only the metadata log tells the controller of a cordon. */
static void check_cordon(struct stele_node_config *config)
{
    if (stele_settings_text(config->settings, "cordoned.log.dirs")[0] != 0)
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, "cordoned.log.dirs"),
                            "cordoned.log.dirs can only be empty at start: use stele node cordon");
}

static void warn_of_values(struct stele_node_config *config)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    for (const struct stele_setting_row *row = rows; row < rows + count; row++) {
        struct stele_error warning;
        const char *name = NULL, *value = NULL, *origin = NULL;
        if (!stele_setting_warning(config->settings, row, &warning))
            continue;
        for (int rank = 0; value == NULL && (name = stele_setting_name(row, rank)) != NULL; rank++)
            value = stele_settings_given(config->settings, name, &origin);
        if (value != NULL)
            stele_config_report(config, STELE_LEVEL_WARN, origin, "%s=%s: %s", name, value, warning.text);
        else
            stele_config_report(config, STELE_LEVEL_WARN, NULL, "%s", warning.text);
    }
}

void stele_config_finish(struct stele_node_config *config)
{
    struct stele_error error = {.text = ""};
    config->is_finishing = true;
    check_node_id(config);
    if (config->is_kafka_image)
        stele_config__fit_kafka_image(config);
    stele_config__map_kraft(config);
    stele_config__check_zookeeper(config);
    check_addresses(config);
    if (stele_conn_limits_check(config->settings, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
    stele_config__check_dirs(config);
    check_http(config);
    if (stele_console_registry_check(config->settings, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
    check_cordon(config);
    if (stele_config_bucket_check(config->settings, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, "remote.storage.url"), "%s",
                            error.text);
    struct stele_mem mem;
    stele_mem_init(&mem, stele_heap_source(), 0);
    if (stele_aws_profile_has_warning(&mem, stele_settings_text(config->settings, "remote.storage.url"), &error))
        stele_config_report(config, STELE_LEVEL_WARN, NULL, "%s", error.text);
    stele_config__check_tls(config);
    stele_config__check_sasl(config);
    warn_of_values(config);
}
