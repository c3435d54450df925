/* The start-up check of the sasl.* settings, the credentials file, ssl.principal.mapping.rules and super.users. */
#include "base/settings_scope.h"
#include "host/config/config.h"
#include "host/disk/vfs_posix.h"
#include "host/system/crypto.h"
#include "host/system/heap.h"
#include "node/core/login_config.h"
#include "node/core/settings.h"
#include "node/metadata/authorizer.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static bool is_of_oauth(const char *name)
{
    return strncmp(name, "sasl.oauthbearer.", strlen("sasl.oauthbearer.")) == 0;
}

bool stele_config__is_listener_sasl(const char *name)
{
    return is_of_oauth(name) || strcmp(name, "sasl.enabled.mechanisms") == 0 ||
           strcmp(name, "connections.max.reauth.ms") == 0;
}

static void check_mechanism_overrides(struct stele_node_config *config, const char *scope, int mechanism)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    for (const struct stele_setting_row *row = rows; row < rows + count; row++) {
        if (stele_settings_for(config->settings, scope, row->name) != config->settings &&
            strcmp(row->name, "connections.max.reauth.ms") != 0 && strcmp(row->name, STELE_PLAIN_USERS_SETTING) != 0 &&
            !(is_of_oauth(row->name) && mechanism == STELE_SASL_OAUTHBEARER))
            stele_config_report(config, STELE_LEVEL_ERROR, NULL,
                                "listener.name.%s.%s: this mechanism cannot override the setting: leave its name out",
                                scope, row->name);
    }
}

bool stele_config__check_mechanism_scope(struct stele_node_config *config, const struct stele_listeners *listeners,
                                         const char *scope)
{
    char name[STELE_LISTENER_NAME_BYTES + 16];
    for (int i = 0; i < listeners->count; i++) {
        for (int mechanism = STELE_SASL_SCRAM_SHA_256; mechanism <= STELE_SASL_OAUTHBEARER; mechanism++) {
            (void)snprintf(name, sizeof(name), "%s.%s", listeners->items[i].name,
                           stele_sasl_name((enum stele_sasl_mechanism)mechanism));
            if (stele_settings_scope_equal(scope, name)) {
                check_mechanism_overrides(config, scope, mechanism);
                return true;
            }
        }
    }
    return false;
}

static bool has_users(const struct stele_node_config *config)
{
    return stele_settings_text(config->settings, "sasl.credentials.file")[0] != 0;
}

/* The way out for a node that should authenticate its peers or clients, and does not. */
static const char *sasl_advice(const struct stele_node_config *config)
{
    const char *origin = stele_config__origin(config, "listeners");
    if (origin != NULL && strcmp(origin, "--listen") == 0)
        return "--listen HOST:PORT means plaintext and replaces the configured listeners, so leave it out or write "
               "--listen SASL_SSL://HOST:PORT";
    return "use the protocol SASL_SSL";
}

/* Only a warning, because the other nodes' lists decide. A certificate's principal is not checked. */
static void check_super_users(struct stele_node_config *config, const struct stele_listener *peer,
                              const struct stele_login_config *login)
{
    const char *origin = stele_config__origin(config, "super.users");
    char principal[STELE_USER_BYTES_MAX + 8];
    if (stele_settings_text(config->settings, "authorizer.class.name")[0] == 0 ||
        stele_settings_text(config->settings, "peers")[0] == 0 || (peer->has_tls && !peer->has_sasl))
        return;
    (void)snprintf(principal, sizeof(principal), "User:%s", peer->has_sasl ? login->own.user : "ANONYMOUS");
    if (stele_is_super_user(stele_settings_text(config->settings, "super.users"), principal))
        return;
    if (peer->has_sasl)
        stele_config_report(config, STELE_LEVEL_WARN, origin,
                            "super.users lacks %s, as which the nodes connect, so they will deny each other: add it "
                            "on every node, with a semicolon between principals",
                            principal);
    else
        stele_config_report(config, STELE_LEVEL_WARN, origin,
                            "the nodes connect to listener %s without authentication and are no super users, so they "
                            "will deny each other: %s",
                            peer->name, sasl_advice(config));
}

static void check_mode(struct stele_node_config *config)
{
    const char *path = stele_settings_text(config->settings, "sasl.credentials.file");
    struct stat file;
    if (stat(path, &file) == 0 && S_ISREG(file.st_mode) && (file.st_mode & (S_IROTH | S_IWOTH)) != 0)
        stele_config_report(config, STELE_LEVEL_WARN, stele_config__origin(config, "sasl.credentials.file"),
                            "sasl.credentials.file has mode %03o, so every user of this machine can %s its passwords: "
                            "run chmod o-rw %.300s",
                            (unsigned)(file.st_mode & 0777), (file.st_mode & S_IROTH) != 0 ? "read" : "replace", path);
}

static void check_plain(struct stele_node_config *config, const struct stele_listener *listener,
                        const struct stele_listener_login *login)
{
    if (login->has_clear_plain)
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s offers PLAIN without TLS, so its passwords cross the network in the clear: "
                            "use SASL_SSL, or remove PLAIN from sasl.enabled.mechanisms",
                            listener->name);
    else if (login->plain_user_count == 0 && stele_mechanism_settings(config->settings, listener, STELE_SASL_PLAIN,
                                                                      STELE_PLAIN_USERS_SETTING) != config->settings)
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "listener %s does not offer PLAIN, so the users of its JAAS line cannot log in: give it a "
                            "SASL protocol, and name PLAIN in sasl.enabled.mechanisms",
                            listener->name);
}

void stele_config__check_sasl(struct stele_node_config *config)
{
    static const struct stele_env_ops ops = {.secure_random = stele_openssl_random, .crypto = &stele_openssl_crypto};
    struct stele_login_config login = {.has_sasl = false};
    struct stele_error error = {.text = "out of memory"};
    struct stele_listeners listeners;
    struct stele_mem mem;
    if (stele_listeners_read(config->settings, &listeners, NULL) != STELE_OK)
        return; /* reported with the addresses */
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_env env = {.ops = &ops, .mem = &mem, .vfs = stele_vfs_posix_new(&mem)};
    if (env.vfs == NULL || stele_login_config_load(&login, &env, config->settings, &listeners, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
    else if (!login.has_sasl &&
             (has_users(config) || stele_settings_is_set(config->settings, "sasl.enabled.mechanisms")))
        stele_config_report(config, STELE_LEVEL_WARN, NULL, "sasl.* is set, but no listener asks for a password: %s",
                            sasl_advice(config));
    check_mode(config);
    for (int i = 0; i < listeners.count && config->errors == 0; i++)
        check_plain(config, &listeners.items[i], &login.listeners[i]);
    if (config->errors == 0)
        stele_config__check_oauth(config, &listeners, &login);
    if (config->errors == 0)
        check_super_users(config, stele_listeners_peer(&listeners), &login);
    stele_login_config_deinit(&login, &mem);
    stele_vfs_posix_free(env.vfs);
}
