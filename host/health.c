#include "host/health.h"

#include "node/core/listeners.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* The file has one line: OPEN or SECURED, the address of the listener for other nodes, and the address for `stele`.
 * Only the former listener's advertised addresses are sure to be reachable from inside the container. */
#define OPEN "open"
#define SECURED "secured"
#define CONTAINER "{container}"

enum { DEFAULT_PORT = 7835 }; /* of `stele` */

struct ready_line {
    char text[sizeof(SECURED) + 2 * (STELE_ADDRESS_BYTES + 1) + 1];
    const char *kind, *peer_address, *client_address;
};

/* NULL: it is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : NULL;
}

/* False: the variable is unset. Containers that share the directory still have a mount namespace each. */
static bool ready_path(char out_path[PATH_MAX])
{
    const char *pattern = variable("STELE_READY_FILE");
    const char *mark = pattern != NULL ? strstr(pattern, CONTAINER) : NULL;
    struct stat mounts;
    if (mark != NULL)
        (void)snprintf(out_path, PATH_MAX, "%.*s%llu%s", (int)(mark - pattern), pattern,
                       stat("/proc/self/ns/mnt", &mounts) == 0 ? (unsigned long long)mounts.st_ino : 0,
                       mark + strlen(CONTAINER));
    else if (pattern != NULL)
        (void)snprintf(out_path, PATH_MAX, "%s", pattern);
    return pattern != NULL;
}

/* The ready line has the bound port of each listener, in order. */
static long port_of(const char *addresses, int index)
{
    for (; index > 0 && strchr(addresses, ' ') != NULL; index--)
        addresses = strchr(addresses, ' ') + 1;
    const char *colon = memrchr(addresses, ':', strcspn(addresses, " "));
    return colon != NULL ? strtol(colon + 1, NULL, 10) : 0;
}

static void local_address(const struct stele_listeners *listeners, const struct stele_listener *listener,
                          const char *addresses, char out_address[STELE_ADDRESS_BYTES])
{
    const char *loopback = strchr(listener->host, ':') != NULL ? "::1" : "127.0.0.1";
    stele_address_join(stele_host_is_any(listener->host) ? loopback : listener->host,
                       (int32_t)port_of(addresses, (int)(listener - listeners->items)), out_address);
}

static bool is_plaintext(const struct stele_listener *listener)
{
    return !listener->has_tls && !listener->has_sasl;
}

/* The one that `stele` uses anywhere else, or one that needs no profile. */
static const struct stele_listener *listener_for_client(const struct stele_listeners *listeners)
{
    const struct stele_listener *chosen = stele_listeners_peer(listeners);
    for (const struct stele_listener *each = listeners->items; each < listeners->items + listeners->count; each++) {
        if (each->port == DEFAULT_PORT)
            return each;
        if (!is_plaintext(chosen) && is_plaintext(each))
            chosen = each;
    }
    return chosen;
}

int stele_health_ready(const struct stele_settings *settings, const char *addresses, const struct stele_log_sink *sink)
{
    struct stele_listeners listeners;
    char path[PATH_MAX], address[STELE_ADDRESS_BYTES], client_address[STELE_ADDRESS_BYTES], text[400];
    if (!ready_path(path) || stele_listeners_read(settings, &listeners, NULL) != STELE_OK)
        return -1;
    const struct stele_listener *peer = stele_listeners_peer(&listeners);
    const bool is_secured = !is_plaintext(peer) || stele_settings_text(settings, "authorizer.class.name")[0] != 0;
    local_address(&listeners, peer, addresses, address);
    local_address(&listeners, listener_for_client(&listeners), addresses, client_address);
    const int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    const bool is_taken = fd >= 0 && fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0;
    if (fd >= 0 && !is_taken && ftruncate(fd, 0) == 0 &&
        dprintf(fd, "%s %s %s\n", is_secured ? SECURED : OPEN, address, client_address) > 0)
        return fd;
    (void)snprintf(text, sizeof(text),
                   "cannot write %.200s (STELE_READY_FILE): %s; steled --health will not check this node", path,
                   is_taken && (errno == EAGAIN || errno == EACCES) ? "another node uses it" : strerror(errno));
    stele_log_sink_line(sink, STELE_LEVEL_WARN, text);
    if (fd >= 0)
        (void)close(fd);
    return -1;
}

void stele_health_stopped(int fd)
{
    char path[PATH_MAX];
    if (fd < 0 || !ready_path(path))
        return;
    (void)unlink(path);
    (void)close(fd);
}

/* The file of a node that was killed has no lock. */
static bool is_locked(FILE *file)
{
    struct flock lock = {.l_type = F_RDLCK};
    return fcntl(fileno(file), F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* False: no running node has written the file. */
static bool read_ready_line(const char *path, struct ready_line *out)
{
    char *rest = NULL;
    FILE *file = fopen(path, "re");
    const bool has_line = file != NULL && is_locked(file) && fgets(out->text, sizeof(out->text), file) != NULL;
    if (file != NULL)
        (void)fclose(file);
    if (!has_line)
        return false;
    out->kind = strtok_r(out->text, " \n", &rest);
    out->peer_address = strtok_r(NULL, " \n", &rest);
    out->client_address = strtok_r(NULL, " \n", &rest); /* release 0.5 wrote none */
    return out->peer_address != NULL;
}

bool stele_health_client_address(char out_address[STELE_ADDRESS_BYTES])
{
    char path[PATH_MAX];
    struct ready_line line;
    if (!ready_path(path) || !read_ready_line(path, &line) || line.client_address == NULL)
        return false;
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", line.client_address);
    return true;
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
    char path[PATH_MAX];
    struct ready_line line;
    if (!ready_path(path) || variable("STELE_BOOTSTRAP") != NULL || variable("STELE_PROFILE") != NULL)
        return ask_for_quorum();
    if (!read_ready_line(path, &line)) {
        fprintf(stderr, "steled: the node is not ready: it has not written %s; see its log\n", path);
        return 1;
    }
    const char *address = line.peer_address;
    if (strcmp(line.kind, OPEN) == 0)
        return setenv("STELE_BOOTSTRAP", address, 1) == 0 ? ask_for_quorum() : 1;
    if (accepts_connections(address))
        return 0;
    fprintf(stderr, "steled: the node accepts no connection at %s\n", address);
    return 1;
}
