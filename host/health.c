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

/* The file has one line: OPEN or SECURED, and the address of the listener for other nodes. Only that listener's
 * advertised addresses are sure to be reachable from inside the container. */
#define OPEN "open"
#define SECURED "secured"
#define CONTAINER "{container}"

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

int stele_health_ready(const struct stele_settings *settings, const char *addresses, const struct stele_log_sink *sink)
{
    struct stele_listeners listeners;
    char path[PATH_MAX], address[STELE_ADDRESS_BYTES], text[400];
    if (!ready_path(path) || stele_listeners_read(settings, &listeners, NULL) != STELE_OK)
        return -1;
    const struct stele_listener *peer = stele_listeners_peer(&listeners);
    const bool is_secured =
        peer->has_tls || peer->has_sasl || stele_settings_text(settings, "authorizer.class.name")[0] != 0;
    const char *loopback = strchr(peer->host, ':') != NULL ? "::1" : "127.0.0.1";
    stele_address_join(stele_host_is_any(peer->host) ? loopback : peer->host,
                       (int32_t)port_of(addresses, (int)(peer - listeners.items)), address);
    const int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    const bool is_taken = fd >= 0 && fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0;
    if (fd >= 0 && !is_taken && ftruncate(fd, 0) == 0 &&
        dprintf(fd, "%s %s\n", is_secured ? SECURED : OPEN, address) > 0)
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
    char path[PATH_MAX], line[sizeof(SECURED) + STELE_ADDRESS_BYTES + 1] = "";
    if (!ready_path(path) || variable("STELE_BOOTSTRAP") != NULL || variable("STELE_PROFILE") != NULL)
        return ask_for_quorum();
    FILE *file = fopen(path, "re");
    char *address =
        file != NULL && is_locked(file) && fgets(line, sizeof(line), file) != NULL ? strchr(line, ' ') : NULL;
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
