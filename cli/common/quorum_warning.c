#include "cli/common/quorum_warning.h"
#include "cli/common/connection.h"

#include "cli/common/options.h"
#include "client/core/client_internal.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* A process runs one command. `greeted` can run on the I/O thread of any of its clients. */
static struct {
    const struct stele_cli *_Atomic cli;
    pthread_mutex_t mutex;                   /* for `addresses` */
    char addresses[8 * STELE_ADDRESS_BYTES]; /* of the nodes that responded, as a bootstrap list */
    atomic_bool has_warned;
    bool has_asked;
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void remember(const char *address)
{
    size_t used = strlen(state.addresses);
    if (strstr(state.addresses, address) == NULL && used + 1 + strlen(address) < sizeof(state.addresses))
        (void)snprintf(state.addresses + used, sizeof(state.addresses) - used, "%s%s", used > 0 ? "," : "", address);
}

static void greeted(const struct stele_link *link, const struct stele_hello_response *hello)
{
    pthread_mutex_lock(&state.mutex);
    remember(link->address);
    pthread_mutex_unlock(&state.mutex);
    if (hello->quorum_warning == NULL || atomic_exchange(&state.has_warned, true))
        return;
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
    char addresses[sizeof(state.addresses)];
    pthread_mutex_lock(&state.mutex);
    memcpy(addresses, state.addresses, sizeof(addresses));
    pthread_mutex_unlock(&state.mutex);
    if (state.has_warned || state.has_asked || addresses[0] == 0)
        return state.has_warned;
    state.has_asked = true;
    struct stele_client *client = stele_cli_side_client(cli, addresses, settings);
    struct stele_quorum_description *quorum = NULL;
    if (client == NULL)
        return false;
    stele_quorum_warning_watch(cli, client);
    (void)stele_quorum_describe(client, true, &quorum); /* for its Hello */
    stele_quorum_description_free(quorum);
    stele_client_free(client);
    return state.has_warned;
}
