#include "host/health.h"

#include "node/core/listeners.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The file has one line: OPEN or SECURED, and the address of the listener for other nodes. Only that listener's
 * advertised addresses are sure to be reachable from inside the container. */
#define OPEN "open"
#define SECURED "secured"

/* NULL: it is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : NULL;
}

void stele_health_starting(void)
{
    const char *path = variable("STELE_READY_FILE");
    if (path != NULL)
        (void)unlink(path);
}

/* The ready line has the bound port of each listener, in order. */
static long port_of(const char *addresses, int index)
{
    for (; index > 0 && strchr(addresses, ' ') != NULL; index--)
        addresses = strchr(addresses, ' ') + 1;
    const char *colon = memrchr(addresses, ':', strcspn(addresses, " "));
    return colon != NULL ? strtol(colon + 1, NULL, 10) : 0;
}

void stele_health_ready(const struct stele_settings *settings, const char *addresses, const struct stele_log_sink *sink)
{
    const char *path = variable("STELE_READY_FILE");
    struct stele_listeners listeners;
    char address[STELE_ADDRESS_BYTES], text[400];
    if (path == NULL || stele_listeners_read(settings, &listeners, NULL) != STELE_OK)
        return;
    const struct stele_listener *peer = stele_listeners_peer(&listeners);
    const bool is_secured =
        peer->has_tls || peer->has_sasl || stele_settings_text(settings, "authorizer.class.name")[0] != 0;
    const char *loopback = strchr(peer->host, ':') != NULL ? "::1" : "127.0.0.1";
    stele_address_join(stele_host_is_any(peer->host) ? loopback : peer->host,
                       (int32_t)port_of(addresses, (int)(peer - listeners.items)), address);
    FILE *file = fopen(path, "wex");
    const bool is_written = file != NULL && fprintf(file, "%s %s\n", is_secured ? SECURED : OPEN, address) > 0;
    if ((file != NULL && fclose(file) != 0) || !is_written) {
        (void)snprintf(text, sizeof(text), "cannot write %.200s (STELE_READY_FILE): %s; steled --health will fail",
                       path, strerror(errno));
        stele_log_sink_line(sink, STELE_LEVEL_WARN, text);
    }
}

static bool accepts_connections(const char *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[STELE_HOST_BYTES], service[16];
    int32_t port = 0;
    bool is_connected = false;
    if (stele_address_split(address, host, &port) != STELE_OK)
        return false;
    (void)snprintf(service, sizeof(service), "%d", (int)port);
    if (getaddrinfo(host, service, &hints, &found) != 0)
        return false;
    for (const struct addrinfo *each = found; each != NULL && !is_connected; each = each->ai_next) {
        const int fd = socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        is_connected = fd >= 0 && connect(fd, each->ai_addr, each->ai_addrlen) == 0;
        if (fd >= 0)
            (void)close(fd);
    }
    freeaddrinfo(found);
    return is_connected;
}

static int ask_for_quorum(void)
{
    (void)execlp("stele", "stele", "quorum", "status", (char *)NULL);
    fprintf(stderr, "steled: cannot run stele: %s; check PATH\n", strerror(errno));
    return 1;
}

int stele_health_check(void)
{
    const char *path = variable("STELE_READY_FILE");
    char line[sizeof(SECURED) + STELE_ADDRESS_BYTES + 1] = "";
    if (path == NULL || variable("STELE_BOOTSTRAP") != NULL || variable("STELE_PROFILE") != NULL)
        return ask_for_quorum();
    FILE *file = fopen(path, "re");
    char *address = file != NULL && fgets(line, sizeof(line), file) != NULL ? strchr(line, ' ') : NULL;
    if (file != NULL)
        (void)fclose(file);
    if (address == NULL) {
        fprintf(stderr, "steled: the node is not ready: it has not written %s; see its log\n", path);
        return 1;
    }
    *address++ = 0;
    address[strcspn(address, "\n")] = 0;
    if (strcmp(line, OPEN) == 0)
        return setenv("STELE_BOOTSTRAP", address, 1) == 0 ? ask_for_quorum() : 1;
    if (accepts_connections(address))
        return 0;
    fprintf(stderr, "steled: the node accepts no connection at %s\n", address);
    return 1;
}
