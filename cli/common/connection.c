#include "cli/common/connection.h"

#include "cli/common/options.h"
#include "cli/common/profile.h"
#include "cli/common/quorum_warning.h"
#include "cli/common/token_endpoint.h"
#include "client/admin/admin_internal.h"
#include "client/core/setting_names.h"
#include "host/net/tcp.h"
#include "host/remote/registry_client.h"
#include "host/system/clock.h"
#include "proto/config_client.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* A node that a script has just started needs this long at most to listen. */
enum { QUIET_US = 700000 };

/* A process runs one command. */
static struct {
    pthread_mutex_t mutex; /* for the next three, which the I/O threads of all clients use */
    const struct stele_cli *cli;
    size_t failures_left; /* until the warning; 0 after it, or once a node has responded */
    int64_t quiet_until_us;
    char node_address[STELE_ADDRESS_BYTES];
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Properties */

/* Each secret has one source, so the one that -X names replaces the profile's. */
static void override_secret(struct stele_cli *cli, const char *name)
{
    static const char *const prefixes[] = {"sasl.password", "sasl.oauthbearer.client.secret",
                                           "sasl.oauthbearer.token."};
    for (size_t at = 0; at < STELE_ARRAY_LEN(prefixes); at++) {
        const size_t bytes = strlen(prefixes[at]);
        for (size_t i = 0; i < cli->profile_property_count && strncmp(name, prefixes[at], bytes) == 0; i++) {
            if (strncmp(cli->properties[i].name, prefixes[at], bytes) == 0)
                cli->properties[i].value = "";
        }
    }
}

int stele_cli_take_properties(struct stele_cli *cli)
{
    const int status = stele_cli_read_profile(cli);
    if (status != STELE_CLI_DONE)
        return status;
    cli->profile_property_count = cli->property_count;
    for (size_t i = 0; i < cli->property_texts.count; i++) {
        const char *text = cli->property_texts.items[i], *equals = strchr(text, '=');
        char name[128];
        if (equals == NULL) /* what follows another separator may be a password */
            return stele_cli_fail(cli, STELE_CLI_USAGE, "-X %.*s: want PROPERTY=VALUE, or -X list",
                                  (int)strcspn(text, ": "), text);
        (void)snprintf(name, sizeof(name), "%.*s", (int)(equals - text), text);
        if (stele_client__is_bootstrap_name(name)) {
            cli->bootstrap = equals + 1;
            continue;
        }
        const char **of_registry = stele_registry_property(stele_cli_registry_properties(), name);
        if (of_registry != NULL) {
            *of_registry = equals + 1;
            continue;
        }
        const char *known = stele_client__setting_name(name);
        if (known == NULL)
            return stele_cli_fail(cli, STELE_CLI_USAGE, "-X %s is not a client property; -X list shows them", name);
        override_secret(cli, known);
        cli->properties[cli->property_count++] = (struct stele_cli_property){.name = known, .value = equals + 1};
    }
    return STELE_CLI_DONE;
}

const char *stele_cli_property(const struct stele_cli *cli, const char *name)
{
    for (size_t i = cli->property_count; i > 0; i--) {
        if (strcmp(cli->properties[i - 1].name, name) == 0)
            return cli->properties[i - 1].value;
    }
    return NULL;
}

bool stele_cli_is_of_profile(const struct stele_cli *cli, const char *name)
{
    for (size_t i = cli->property_count; i > 0; i--) {
        if (strcmp(cli->properties[i - 1].name, name) == 0)
            return i <= cli->profile_property_count;
    }
    return false;
}

const struct stele_setting *stele_cli_properties(const struct stele_cli *cli, const struct stele_setting *defaults,
                                                 struct stele_cli_properties *out_properties)
{
    struct stele_setting *to = out_properties->rows;
    for (; defaults->name != NULL; defaults++)
        *to++ = *defaults;
    for (size_t i = 0; i < cli->property_count; i++) /* a later row wins */
        *to++ = (struct stele_setting){.name = cli->properties[i].name, .value = cli->properties[i].value};
    *to = (struct stele_setting){NULL, NULL};
    return out_properties->rows;
}

void stele_cli_list_properties(void)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    printf("%-38s %-17s %s\n", "PROPERTY", "LIBRARY DEFAULT", "DESCRIPTION");
    for (int i = 0; i < count; i++)
        printf("%-38s %-17s %s\n", rows[i].name, rows[i].default_text, rows[i].doc);
}

/* Clients */

/* The client keeps trying, because a script may have started the node a moment ago. */
static void warn_if_unreachable(const struct stele_link *link, enum stele_err err)
{
    if (err == STELE_OK)
        state.failures_left = 0;
    const bool is_wrong_port = err == STELE_INVALID_REQUEST;
    if ((err != STELE_UNREACHABLE && !is_wrong_port) || state.failures_left == 0)
        return;
    state.failures_left -= state.failures_left > 1;
    if (!is_wrong_port && (state.failures_left > 1 || stele_clock_mono_us() < state.quiet_until_us))
        return;
    const double seconds = (double)link->group->request_timeout_ms / 1000;
    state.failures_left = 0;
    if (is_wrong_port)
        (void)stele_cli_fail(state.cli, STELE_CLI_UNREACHABLE, "cannot use %s; retrying for %g s", link->group->trouble,
                             seconds);
    else
        (void)stele_cli_fail(state.cli, STELE_CLI_UNREACHABLE, "cannot connect to %s: %s; retrying for %g s",
                             state.cli->bootstrap, stele_tcp_last_failure(link->group->net), seconds);
}

static void on_link_change(struct stele_link *link, enum stele_err err)
{
    pthread_mutex_lock(&state.mutex);
    warn_if_unreachable(link, err);
    pthread_mutex_unlock(&state.mutex);
}

/* The client is new, so it has no I/O thread yet. */
static void watch_bootstrap(const struct stele_cli *cli, struct stele_client *client)
{
    pthread_mutex_lock(&state.mutex);
    state.cli = cli;
    state.quiet_until_us = stele_clock_mono_us() + QUIET_US;
    state.failures_left = 2; /* one more than there are addresses */
    for (const char *at = cli->bootstrap; *at != 0; at++)
        state.failures_left += *at == ',';
    pthread_mutex_unlock(&state.mutex);
    client->any.links[STELE_FOR_CONTROL].changed = on_link_change;
    client->any.links[STELE_FOR_LOOKING].changed = on_link_change;
}

struct stele_client *stele_cli_new_client(const char *bootstrap, const struct stele_setting *settings,
                                          struct stele_result *out_result)
{
    struct stele_client *client = stele_client_new(bootstrap, settings, out_result);
    if (client != NULL)
        *out_result = stele_cli_use_token_endpoint(client);
    if (out_result->code == 0)
        return client;
    stele_client_free(client);
    return NULL;
}

struct stele_client *stele_cli_connect(const struct stele_cli *cli, const struct stele_setting *defaults,
                                       int *out_status)
{
    struct stele_cli_properties properties;
    struct stele_result result;
    struct stele_client *client =
        stele_cli_new_client(cli->bootstrap, stele_cli_properties(cli, defaults, &properties), &result);
    if (client == NULL) {
        bool is_usage =
            result.code == STELE_INVALID_ARGUMENT || (result.code == STELE_INVALID_CONFIG && cli->property_count > 0);
        *out_status = stele_cli_fail(cli, is_usage ? STELE_CLI_USAGE : STELE_CLI_FAILED, "%s", result.text);
        return NULL;
    }
    if (cli->command != NULL && strncmp(cli->command->name, "config ", strlen("config ")) == 0)
        client->group.software_name = STELE_CONFIG_SOFTWARE_NAME;
    stele_quorum_warning_watch(cli, client);
    watch_bootstrap(cli, client);
    return client;
}

struct stele_client *stele_cli_side_client(const struct stele_cli *cli, const char *bootstrap,
                                           const struct stele_setting *settings)
{
    struct stele_cli_properties properties;
    (void)stele_cli_properties(cli, &(const struct stele_setting){NULL, NULL}, &properties);
    struct stele_setting *to = properties.rows + cli->property_count;
    while ((*to++ = *settings++).name != NULL)
        continue;
    return stele_cli_new_client(bootstrap, properties.rows, &(struct stele_result){.code = 0});
}

static struct stele_result use_node_address(struct stele_cli *cli, struct stele_client *client)
{
    STELE_CALL(client);
    struct stele_error error = {.text = ""};
    struct stele_client_node *node = NULL;
    enum stele_err err = stele_client__find_node(client, (int32_t)cli->node_id, &node, &error);
    if (err == STELE_OK && client->is_cluster) { /* a single node may advertise an address that cannot be reached */
        (void)snprintf(state.node_address, sizeof(state.node_address), "%s", node->address);
        cli->bootstrap = state.node_address;
    }
    return stele_client__result(err, error.text);
}

int stele_cli_go_to_node(struct stele_cli *cli)
{
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    const struct stele_result result = use_node_address(cli, client);
    stele_client_free(client);
    return stele_cli_report(cli, &result);
}
