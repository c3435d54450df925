#include "cli/common/quorum_warning.h"
#include "cli/common/connection.h"

#include "cli/common/options.h"
#include "client/core/client_internal.h"

#include <stdio.h>
#include <string.h>

/* A process runs one command. */
static struct {
    const struct stele_cli *cli;
    char addresses[8 * STELE_ADDRESS_BYTES]; /* of the nodes that responded, as a bootstrap list */
    bool has_warned, has_asked;
} state;

static void remember(const char *address)
{
    size_t used = strlen(state.addresses);
    if (strstr(state.addresses, address) == NULL && used + 1 + strlen(address) < sizeof(state.addresses))
        (void)snprintf(state.addresses + used, sizeof(state.addresses) - used, "%s%s", used > 0 ? "," : "", address);
}

static void greeted(const struct stele_link *link, const struct stele_hello_response *hello)
{
    remember(link->address);
    if (hello->quorum_warning == NULL || state.has_warned)
        return;
    state.has_warned = true;
    (void)stele_cli_fail(state.cli, STELE_CLI_FAILED,
                         "warning: %s. Until then, metadata cannot change and may be stale", hello->quorum_warning);
}

void stele_quorum_warning_watch(const struct stele_cli *cli, struct stele_client *client)
{
    state.cli = cli;
    client->group.greeted = greeted;
}

bool stele_quorum_warning_applies(const struct stele_cli *cli)
{
    static const struct stele_setting settings[] = {
        {"client.id", "stele"}, {"request.timeout.ms", "1000"}, {NULL, NULL}};
    if (state.has_warned || state.has_asked || state.addresses[0] == 0)
        return state.has_warned;
    state.has_asked = true;
    struct stele_client *client = stele_cli_side_client(cli, state.addresses, settings);
    struct stele_quorum_description *quorum = NULL;
    if (client == NULL)
        return false;
    stele_quorum_warning_watch(cli, client);
    (void)stele_quorum_describe(client, true, &quorum); /* for its Hello */
    stele_quorum_description_free(quorum);
    stele_client_free(client);
    return state.has_warned;
}
