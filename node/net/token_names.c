#include "node/net/token_names.h"

#include "base/guard.h"
#include "node/metadata/authorizer.h"
#include "node/net/identity.h"
#include "proto/acl.h"

#include <stdio.h>
#include <string.h>

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool takes_tokens(const struct stele_listener_login *listener)
{
    return listener->key_source.url != NULL;
}

static bool has_other_issuer(const struct stele_listener_login *listener, const struct stele_listener_login *other)
{
    return takes_tokens(other) && strcmp(listener->rules.issuer, other->rules.issuer) != 0;
}

/* A node does not know the other nodes' certificates, only that their names are among the super users. Without mapping
 * rules, such a name is a distinguished name. */
static bool may_be_certified_node(const struct stele_node_context *node, const char *name)
{
    char principal[sizeof(STELE_PRINCIPAL_PREFIX) + STELE_USER_BYTES_MAX];
    (void)snprintf(principal, sizeof(principal), STELE_PRINCIPAL_PREFIX "%s", name);
    if (!node->access.is_on || !stele_is_super_user(node->access.super_users, principal))
        return false;
    for (int i = 0; i < node->listeners.count; i++) {
        const struct stele_listener *listener = &node->listeners.items[i];
        if (listener->accepts_peers && listener->has_tls && !listener->has_sasl &&
            (strchr(name, '=') != NULL || node->login.namings[i].mapping != NULL))
            return true;
    }
    return false;
}

/* Whether another issuer's prefix fits the name better than the listener's own. */
static bool is_of_other_issuer(const struct stele_node_context *node, const struct stele_listener_login *listener,
                               const char *name)
{
    for (int i = 0; i < node->listeners.count; i++) {
        const struct stele_listener_login *other = &node->login.listeners[i];
        if (has_other_issuer(listener, other) && strlen(other->rules.prefix) > strlen(listener->rules.prefix) &&
            begins_with(name, other->rules.prefix) && STELE_GUARD(1835))
            return true;
    }
    return false;
}

static const char *user_refusal(const struct stele_node_context *node, const struct stele_listener_login *listener,
                                const char *name)
{
    if ((stele_login_config_user(&node->login, name) != NULL || strcmp(name, "ANONYMOUS") == 0) && STELE_GUARD(932))
        return "a token cannot name ANONYMOUS or a user of sasl.credentials.file";
    if (listener->rules.prefix[0] == 0 && may_be_certified_node(node, name) && STELE_GUARD(1834))
        return "a token cannot name a super user that may be a node's certificate; grant its user ACLs instead, or set "
               "sasl.oauthbearer.principal.prefix";
    if (is_of_other_issuer(node, listener, name))
        return "the token's user begins with the sasl.oauthbearer.principal.prefix of another issuer";
    return NULL;
}

const char *stele_token_names_refusal(const struct stele_node_context *node,
                                      const struct stele_listener_login *listener,
                                      const struct stele_token_verdict *verdict)
{
    for (size_t i = 0; i < verdict->group_count; i++) {
        if (is_of_other_issuer(node, listener, verdict->groups[i] + strlen(STELE_GROUP_PREFIX)))
            return "a group of the token begins with the sasl.oauthbearer.principal.prefix of another issuer";
    }
    return user_refusal(node, listener, verdict->name);
}

int stele_token_names_shared(const struct stele_node_context *node)
{
    const struct stele_listener_login *listeners = node->login.listeners;
    int count = 0;
    for (int i = 0; i < node->listeners.count; i++) {
        bool is_shared = false;
        for (int k = 0; k < node->listeners.count && takes_tokens(&listeners[i]); k++)
            is_shared = is_shared || (has_other_issuer(&listeners[i], &listeners[k]) &&
                                      strcmp(listeners[i].rules.prefix, listeners[k].rules.prefix) == 0);
        count += is_shared;
    }
    return count;
}

static bool is_nameable(const struct stele_node_context *node, const char *name)
{
    for (int i = 0; i < node->listeners.count; i++) {
        const struct stele_listener_login *listener = &node->login.listeners[i];
        if (takes_tokens(listener) && listener->rules.prefix[0] == 0 && user_refusal(node, listener, name) == NULL)
            return true;
    }
    return false;
}

int stele_token_names_super_users(const struct stele_node_context *node)
{
    const size_t skipped = strlen(STELE_PRINCIPAL_PREFIX);
    char name[STELE_USER_BYTES_MAX + 1];
    int count = 0;
    for (const char *at = node->access.super_users; node->access.is_on && *at != 0; at += strcspn(at, ";")) {
        at += strspn(at, "; \t");
        size_t length = strcspn(at, ";");
        while (length > 0 && (at[length - 1] == ' ' || at[length - 1] == '\t'))
            length--;
        if (!begins_with(at, STELE_PRINCIPAL_PREFIX) || length - skipped >= sizeof(name))
            continue;
        memcpy(name, at + skipped, length - skipped);
        name[length - skipped] = 0;
        count += stele_user_problem(name) == NULL && is_nameable(node, name);
    }
    return count;
}
