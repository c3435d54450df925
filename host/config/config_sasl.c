/* The start-up check of the sasl.* settings, the credentials file, ssl.principal.mapping.rules and super.users. */
#include "host/config/config.h"
#include "host/disk/vfs_posix.h"
#include "host/system/crypto.h"
#include "host/system/heap.h"
#include "node/core/login_config.h"
#include "node/metadata/authorizer.h"

#include <stdio.h>

/* Only a warning, because the other nodes' lists decide. A certificate's principal is not checked. */
static void check_super_users(struct stele_node_config *config, const struct stele_listener *peer,
                              const struct stele_login_config *login)
{
    char principal[STELE_USER_BYTES_MAX + 8];
    if (stele_settings_text(config->settings, "authorizer.class.name")[0] == 0 ||
        stele_settings_text(config->settings, "peers")[0] == 0 || (peer->has_tls && !peer->has_sasl))
        return;
    (void)snprintf(principal, sizeof(principal), "User:%s", peer->has_sasl ? login->own.user : "ANONYMOUS");
    if (!stele_is_super_user(stele_settings_text(config->settings, "super.users"), principal))
        stele_config_report(config, STELE_LEVEL_WARN, stele_config__origin(config, "super.users"),
                            "super.users lacks %s, as which the nodes connect, so they will deny each other: add it "
                            "on every node, with a semicolon between principals",
                            principal);
}

void stele_config__check_sasl(struct stele_node_config *config)
{
    static const struct stele_env_ops ops = {.secure_random = stele_openssl_random, .crypto = &stele_openssl_crypto};
    struct stele_login_config login = {.mechanisms = 0};
    struct stele_error error = {.text = "out of memory"};
    struct stele_listeners listeners;
    struct stele_mem mem;
    if (stele_listeners_read(config->settings, &listeners, NULL) != STELE_OK)
        return; /* reported with the addresses */
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_env env = {.ops = &ops, .mem = &mem, .vfs = stele_vfs_posix_new(&mem)};
    if (env.vfs == NULL || stele_login_config_load(&login, &env, config->settings, &listeners, 1, &error) != STELE_OK)
        stele_config_report(config, STELE_LEVEL_ERROR, NULL, "%s", error.text);
    else if (login.mechanisms == 0 && (stele_settings_text(config->settings, "sasl.credentials.file")[0] != 0 ||
                                       stele_settings_is_set(config->settings, "sasl.enabled.mechanisms")))
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "sasl.* is set, but no listener asks for a password: give one the protocol SASL_SSL");
    if (config->errors == 0)
        check_super_users(config, stele_listeners_peer(&listeners), &login);
    stele_login_config_deinit(&login, &mem);
    stele_vfs_posix_free(env.vfs);
}
