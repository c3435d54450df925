/* base/net.h over non-blocking sockets of one loop. Received bytes go into the memory that the handler offers; what is
 * sent leaves at the end of the iteration, buffers by one sendmsg, file ranges by sendfile. With TLS, both are
 * encrypted in batches (host/net/tcp_tls.h).
 *
 * Invariants
 *  1. A handler is called from the loop only, never from inside a call of the net.
 *  2. A closed connection is freed at the end of the iteration; its handler is not called any more. */
#ifndef STELE_HOST_TCP_H
#define STELE_HOST_TCP_H

#include "base/address.h"
#include "base/net.h"
#include "host/net/conn_limits.h"
#include "host/net/lookup.h"

#include <stdatomic.h>

struct stele_tcp;
struct stele_tls;

/** NULL when out of memory. */
STELE_MUST_CHECK struct stele_tcp *stele_tcp_new(struct stele_loop *loop);
/** Drops every connection without calling its handler. NULL is fine. Before the loop. */
void stele_tcp_free(struct stele_tcp *tcp);
struct stele_net *stele_tcp_net(struct stele_tcp *tcp);
/** The cause of this net's last UNREACHABLE or IO error, such as "Connection refused". */
const char *stele_tcp_last_failure(struct stele_net *net);
/** From here on threads look up names (host/net/lookup.h), by `find`: connect does not wait for them. Once. Errors:
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp_look_up_aside(struct stele_tcp *tcp,
                                                        enum stele_err (*find)(const char *address,
                                                                               struct stele_addresses *out_addresses));

/** From now on every outgoing connection uses TLS (host/tls/tls.h); `tls` is borrowed and outlives the net. NULL:
 * plaintext. Such a connection is `opened` after its handshake. It fails with TLS_FAILED, there or in `closed` before
 * any data, if either side rejects the other. */
void stele_tcp_connect_with(struct stele_tcp *tcp, struct stele_tls *tls);

/** The net's `connect`, with `tls` in place of the net's own. It is borrowed until the connection is closed. */
STELE_MUST_CHECK enum stele_err stele_tcp_connect_using(struct stele_net *net, struct stele_tls *tls,
                                                        const char *address, const struct stele_conn_handler *handler,
                                                        void *arg, struct stele_conn **out_conn);

/** Makes a net that a child process has inherited safe to free. */
void stele_tcp_after_fork(struct stele_tcp *tcp);
/** Says whether another process may go on using the net's sockets. If so, `discard_output` does nothing. */
void stele_tcp_set_shared(struct stele_tcp *tcp, bool is_shared);
/** Closes every outgoing connection without writing to it, and tells its handler `why`. Not from a handler. */
void stele_tcp_end_all(struct stele_tcp *tcp, enum stele_err why);
/** A number that grows whenever a socket is opened or closed, or gets bytes to write. */
uint64_t stele_tcp_changes(const struct stele_tcp *tcp);

/** A bound socket that does not listen yet; port 0 takes a free one, an address without a host (base/address.h) every
 * interface. Errors: UNREACHABLE (address not known or in use), INVALID_ARGUMENT; `error` names it. */
STELE_MUST_CHECK enum stele_err stele_tcp_bind(const char *address, int *out_fd, int32_t *out_port,
                                               struct stele_error *error);

/** The sockets of one listener. */
struct stele_tcp_sockets {
    int fds[STELE_ADDRESSES_MAX];
    int count;
};
/** Like stele_tcp_bind, for every address that a host name has on this machine, all with the same port. Addresses that
 * the machine lacks come last, and accept connections once it has them. It must have one now. On failure nothing stays
 * bound. */
STELE_MUST_CHECK enum stele_err stele_tcp_bind_all(const char *address, struct stele_tcp_sockets *out_sockets,
                                                   int32_t *out_port, struct stele_error *error);
/** Whether every socket is bound to a loopback address. `out_host` is then one of them. */
bool stele_tcp_sockets_are_loopback(const struct stele_tcp_sockets *sockets, char out_host[STELE_HOST_BYTES]);
/** Sets the buffer sizes that accepted connections inherit; -1 leaves one to the kernel, which also caps them. Call it
 * before the sockets listen. */
void stele_tcp_sockets_size_buffers(const struct stele_tcp_sockets *sockets, int send_bytes, int receive_bytes);
void stele_tcp_sockets_close(struct stele_tcp_sockets *sockets);

struct stele_slot_count {
    atomic_int used, max;
};

/** The descriptors for accepted connections, shared by all nets (tcp_slots.c). Any thread may change a maximum. */
struct stele_conn_slots {
    struct stele_slot_count clients, peers;
    atomic_int pending_max; /* for each net */
};
/** Closes the newest client connections while there are too many, and connections that were already pending at the
 * previous call; an admin's is kept for 30 calls. Call it once a second on the net's loop. */
void stele_tcp_shed(struct stele_tcp *tcp, struct stele_conn_slots *slots);

/** How connections of one socket are taken. Several nets may serve a socket, and a net several sockets; those that
 * share `limits` are counted together. */
struct stele_tcp_accept {
    int fd; /* bound; stays the caller's */
    /* A connection came in; an error closes it. */
    enum stele_err (*accepted)(void *arg, struct stele_conn *conn, const struct stele_conn_handler **out_handler,
                               void **out_arg);
    /* One was closed for a limit; called on any loop that shares `slots`. NULL: nobody wants to know. */
    void (*refused)(void *arg, const char *peer, enum stele_conn_refusal why);
    /* Accepting pauses because of EMFILE or ENFILE (`number`). May be NULL. */
    void (*starved)(void *arg, int number);
    void *arg;
    struct stele_conn_limits *limits; /* borrowed; outlives the net */
    bool may_pass;                    /* they are not held to max.connections */
    struct stele_conn_slots *slots;   /* borrowed; NULL: no descriptor budget, and no pending connections */
    struct stele_tls *tls; /* borrowed; outlives every net to which a connection may move. NULL: plaintext. */
    bool resets; /* its connections, until `forgo_reset` of base/net.h or a TLS failure that a retry would not change */
    bool is_for_peers; /* other nodes connect to this socket */
};
/** Makes a bound socket take connections into its queue. Errors: IO. */
STELE_MUST_CHECK enum stele_err stele_tcp_listen(int fd);
/** Hands connections of a socket that listens over, until unserve. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp_serve(struct stele_tcp *tcp, const struct stele_tcp_accept *accept);
/** Takes no connections any more, of any socket. */
void stele_tcp_unserve(struct stele_tcp *tcp);
/** Connections that are not yet freed: those that still send what was queued before close count too. */
int stele_tcp_count(const struct stele_tcp *tcp);

#endif
