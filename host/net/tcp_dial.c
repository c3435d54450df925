#include "host/net/tcp_tls.h"

#include "base/check.h"
#include "host/system/clock.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* A name can have several addresses, of which one may refuse connections, drop them, or accept them and never respond.
 * A refusal moves on within the attempt. For the others, the next attempt starts at the next address, once the first
 * has been silent for SILENT_MS. An address that has responded stays first. */
enum { SILENT_MS = 200 };

/* FNV-1a; never 0. */
static uint64_t hash_name(const char *address)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (; *address != 0; address++)
        hash = (hash ^ (uint8_t)*address) * UINT64_C(1099511628211);
    return hash | 1;
}

static struct stele_name_turn *find_turn(struct stele_tcp *tcp, uint64_t name)
{
    for (int i = 0; i < STELE_NAME_TURNS; i++) {
        if (tcp->turns[i].name == name)
            return &tcp->turns[i];
    }
    struct stele_name_turn *turn = &tcp->turns[tcp->next_turn++ % STELE_NAME_TURNS];
    *turn = (struct stele_name_turn){.name = name};
    return turn;
}

/* The resolver may order the addresses differently each time, so the first one is remembered by value. */
static void choose_first(struct stele_conn *conn)
{
    struct stele_dial *dial = conn->dial;
    if (dial->to.count < 2)
        return;
    struct stele_name_turn *turn = find_turn(conn->tcp, dial->name);
    int64_t now_ms = stele_clock_mono_us() / 1000;
    bool is_silent = turn->unanswered_ms != 0 && now_ms - turn->unanswered_ms >= SILENT_MS;
    for (int i = 0; i < dial->to.count; i++) {
        if (memcmp(&dial->to.at[i].any, &turn->first.any, stele_sockaddr_bytes(&dial->to.at[i])) == 0)
            dial->first = (i + is_silent) % dial->to.count;
    }
    if (is_silent || turn->unanswered_ms == 0)
        turn->unanswered_ms = now_ms;
    conn->turn_name = dial->name;
}

void stele_tcp__dial_answered(struct stele_conn *conn)
{
    struct stele_name_turn *turn = find_turn(conn->tcp, conn->turn_name);
    socklen_t bytes = sizeof(turn->first);
    conn->turn_name = 0;
    if (getpeername(conn->fd, &turn->first.any, &bytes) == 0)
        turn->unanswered_ms = 0;
}

/* -1: this address does not take connections. */
static int start(const union stele_sockaddr *to)
{
    int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, &to->any, stele_sockaddr_bytes(to)) == 0 || errno == EINPROGRESS)
        return fd;
    int failure = errno;
    close(fd);
    errno = failure;
    return -1;
}

/* Takes up a connection on `fd`, its own from here on. */
static enum stele_err take_up(struct stele_conn *conn, int fd)
{
    if (stele_tcp__conn_set_fd(conn, fd) != STELE_OK) {
        close(fd);
        return STELE_NO_MEMORY;
    }
    return event_add(&conn->write_event, NULL) == 0 ? STELE_OK : STELE_NO_MEMORY;
}

enum stele_err stele_tcp__dial_next(struct stele_conn *conn)
{
    struct stele_dial *dial = conn->dial;
    event_del(&conn->write_event);
    if (conn->fd >= 0)
        close(conn->fd);
    conn->fd = -1;
    while (dial->tried < dial->to.count) {
        const union stele_sockaddr *to = &dial->to.at[(dial->first + dial->tried++) % dial->to.count];
        if (conn->turn_name != 0)
            find_turn(conn->tcp, conn->turn_name)->first = *to;
        int fd = start(to);
        if (fd >= 0)
            return take_up(conn, fd);
        conn->tcp->last_errno = errno;
    }
    if (dial->to.count == 0)
        conn->tcp->last_errno = 0;
    return STELE_UNREACHABLE;
}

const char *stele_tcp_last_failure(struct stele_net *net)
{
    int failure = STELE_CONTAINER_OF(net, struct stele_tcp, net)->last_errno;
    return failure == 0 ? "the host name is unknown" : strerror(failure);
}

void stele_tcp__dial_end(struct stele_conn *conn)
{
    if (conn->dial == NULL)
        return;
    if (conn->dial->lookup != NULL)
        stele_lookup_cancel(conn->dial->lookup);
    stele_mem_free(conn->tcp->mem, conn->dial);
    conn->dial = NULL;
}

static void looked_up(void *arg, const struct stele_addresses *addresses)
{
    struct stele_conn *conn = arg;
    STELE_ASSERT(!conn->is_dead && conn->is_connecting);
    conn->dial->lookup = NULL;
    conn->dial->to = *addresses;
    choose_first(conn);
    enum stele_err err = stele_tcp__dial_next(conn);
    if (err != STELE_OK)
        stele_tcp__conn_lost(conn, STELE_UNREACHABLE);
}

/* An IP address is gone to at once. So is a name where there are no lookups: then this waits. */
static enum stele_err dial(struct stele_conn *conn, const char *address)
{
    struct stele_tcp *tcp = conn->tcp;
    enum stele_err err = tcp->lookups == NULL ? stele_addresses_find(address, &conn->dial->to)
                                              : stele_addresses_read(address, &conn->dial->to);
    conn->dial->name = hash_name(address);
    tcp->last_errno = 0;
    if (err == STELE_OK) {
        choose_first(conn);
        return stele_tcp__dial_next(conn);
    }
    if (err != STELE_UNREACHABLE || tcp->lookups == NULL)
        return err;
    return stele_lookup_start(tcp->lookups, address, looked_up, conn, &conn->dial->lookup);
}

enum stele_err stele_tcp_connect_using(struct stele_net *net, struct stele_tls *tls, const char *address,
                                       const struct stele_conn_handler *handler, void *arg,
                                       struct stele_conn **out_conn)
{
    struct stele_tcp *tcp = STELE_CONTAINER_OF(net, struct stele_tcp, net);
    struct stele_conn *conn = NULL;
    enum stele_err err = stele_tcp__conn_new(tcp, -1, &conn);
    if (err != STELE_OK)
        return err;
    conn->handler = handler;
    conn->arg = arg;
    conn->is_connecting = true;
    (void)strncpy(conn->peer, address, sizeof(conn->peer) - 1);
    conn->dial = stele_mem_alloc(tcp->mem, STELE_MEM_CONNECTION, sizeof(*conn->dial));
    err = conn->dial == NULL ? STELE_NO_MEMORY : STELE_OK;
    if (err == STELE_OK && tls != NULL)
        err = stele_tcp__tls_attach(conn, tls) == STELE_OK ? stele_tcp__tls_open(conn, address) : STELE_NO_MEMORY;
    if (err == STELE_OK)
        err = dial(conn, address);
    if (err != STELE_OK) {
        stele_tcp__conn_drop(conn);
        return err;
    }
    *out_conn = conn;
    return STELE_OK;
}

enum stele_err stele_tcp__connect(struct stele_net *net, const char *address, const struct stele_conn_handler *handler,
                                  void *arg, struct stele_conn **out_conn)
{
    return stele_tcp_connect_using(net, STELE_CONTAINER_OF(net, struct stele_tcp, net)->tls, address, handler, arg,
                                   out_conn);
}

enum stele_err stele_tcp_look_up_aside(struct stele_tcp *tcp,
                                       enum stele_err (*find)(const char *address,
                                                              struct stele_addresses *out_addresses))
{
    STELE_ASSERT(tcp->lookups == NULL);
    tcp->lookups = stele_lookups_new(tcp->loop, find);
    return tcp->lookups != NULL ? STELE_OK : STELE_NO_MEMORY;
}

void stele_tcp_after_fork(struct stele_tcp *tcp)
{
    if (tcp->lookups != NULL)
        stele_lookups_after_fork(tcp->lookups);
}
