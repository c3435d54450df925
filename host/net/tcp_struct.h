/* The inside of a net of sockets, shared by tcp.c (connections), tcp_read.c (what they receive), tcp_dial.c
 * (connecting), tcp_listen.c (binding and accepting) and the files of tcp_tls.h. */
#ifndef STELE_HOST_TCP_STRUCT_H
#define STELE_HOST_TCP_STRUCT_H

#include "host/net/lookup.h"
#include "host/net/tcp.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>

enum {
    STELE_PEER_BYTES = 96, /* HOST:PORT */
    STELE_AHEAD_BYTES = 8192,
    STELE_NAME_TURNS = 32,
};

/* Which IP address of a host name is tried first (tcp_dial.c). */
struct stele_name_turn {
    uint64_t name; /* a hash of HOST:PORT; 0: unused */
    union stele_sockaddr first;
    int64_t unanswered_ms; /* since when a connection there has received nothing; 0: the last one did */
};

struct stele_tcp {
    struct stele_net net;
    struct stele_loop *loop;
    struct stele_mem *mem;
    struct stele_loop_hook hook;
    struct stele_list conns, dirty;
    struct stele_little_reads *little_reads; /* NULL until it is needed; empty between flushes */
    int count;
    uint64_t changes;
    struct stele_list pending; /* accepted connections without a slot, oldest first */
    int pending_count;
    bool is_shared; /* see stele_tcp_set_shared */

    struct stele_tls *tls;                 /* of outgoing connections; NULL: they are plaintext */
    struct stele_tls_scratch *tls_scratch; /* NULL until it has a connection with TLS */

    struct stele_list acceptors;
    struct stele_lookups *lookups; /* NULL: connect waits for names */
    struct stele_name_turn turns[STELE_NAME_TURNS];
    int last_errno;     /* of the last connection that ended with IO or UNREACHABLE; 0: its host name is unknown */
    char failure[160];  /* what `failure` of base/net.h returned last */
    unsigned next_turn; /* the entry that is replaced next */

    pthread_mutex_t arrivals_lock;
    struct stele_list arrivals; /* guarded: connections that other loops moved here */
    struct stele_task arrivals_task;
    bool are_arrivals_told; /* guarded: the task is on its way */

    uint8_t ahead[STELE_AHEAD_BYTES]; /* where bytes go for which no room was offered yet (tcp_read.c) */
};

/* A socket that is served. */
struct stele_acceptor {
    struct stele_list link;
    struct stele_tcp *tcp;
    struct stele_tcp_accept accept;
    struct event event, retry;
    struct stele_tls_queue *tls_queue; /* NULL: plaintext */
    bool is_serving;
};

/* Where a connection goes that is not up yet. */
struct stele_dial {
    struct stele_lookup *lookup; /* of its name, under way */
    struct stele_addresses to;
    uint64_t name; /* a hash of HOST:PORT */
    int first;     /* the index of the address that is tried first */
    int tried;     /* so many of them */
};

struct stele_conn {
    struct stele_tcp *tcp;
    int fd; /* -1 while its name is looked up */
    struct event read_event, write_event;
    const struct stele_conn_handler *handler;
    void *arg;
    struct stele_list link, dirty_link;

    struct stele_piece *pieces; /* a ring; its capacity is a power of two */
    int head, count, capacity;
    size_t queued_bytes;

    uint8_t *ahead; /* received while the handler paused: the first to be handed over after it */
    size_t ahead_at, ahead_bytes;

    struct stele_tcp_tls *tls; /* NULL: plaintext */

    struct stele_dial *dial; /* until the socket is connected; is_connecting also covers a TLS handshake */
    uint64_t turn_name;      /* of its stele_name_turn, until the first bytes have come; 0: none */
    bool is_connecting, is_reading;
    bool is_closing; /* its owner gave it up: no handler is called any more */
    bool is_dead;    /* its descriptor is closed; freed at the end of the iteration */
    bool is_lost;    /* on its way to another loop: closed when it is there */
    bool is_moving;  /* no handler is called; given to moves_to at the end of the iteration */
    bool is_dirty;
    bool resets; /* closing the socket resets the connection */
    struct stele_tcp *moves_to;
    struct stele_conn_taker taker;
    struct stele_conn_limits *limits; /* NULL: it is outgoing */
    struct stele_conn_ip ip;
    struct stele_conn_slots *slots; /* NULL: no descriptor budget */
    struct stele_slot_count *slot;  /* in which it is counted, or NULL */
    int slots_before;               /* how many were counted there when it took its slot */
    struct stele_list pending_link;
    enum stele_conn_refusal refusal; /* why it has no slot */
    uint8_t sheds;                   /* the calls of stele_tcp_shed that it has been pending for */
    bool is_counted;                 /* in `limits` */
    bool is_admin;                   /* it is served while it is pending */
    bool may_pass, is_for_peers;     /* as in stele_tcp_accept */
    void (*refused)(void *arg, const char *peer, enum stele_conn_refusal why);
    void *refused_arg;
    char peer[STELE_PEER_BYTES];
};

/** Whether its handler is no longer called. */
static inline bool stele_tcp__is_over(const struct stele_conn *conn)
{
    return conn->is_dead || conn->is_closing || conn->is_moving;
}

/** Has it flushed, moved or freed at the end of the iteration. */
void stele_tcp__mark_dirty(struct stele_conn *conn);
/** Whether closing the socket resets the connection. The kernel also applies it when the process dies. */
void stele_tcp__set_resets(int fd, bool resets);
/** As `forgo_reset` of base/net.h. */
void stele_tcp__forgo_reset(struct stele_conn *conn);
/** Sends what the socket takes. */
void stele_tcp__flush(struct stele_conn *conn);
/** Takes `count` bytes off the front of the send queue. */
void stele_tcp__dequeue(struct stele_conn *conn, size_t count);
void stele_tcp__pause_reading(struct stele_conn *conn);

/** A connection on `fd`, which is its own on success; -1: it gets one later. */
STELE_MUST_CHECK enum stele_err stele_tcp__conn_new(struct stele_tcp *tcp, int fd, struct stele_conn **out_conn);
/** Gives a connection another descriptor; events of the one before have been deleted. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp__conn_set_fd(struct stele_conn *conn, int fd);
/** Begins to read. */
void stele_tcp__conn_start(struct stele_conn *conn);
/** Closes without a word to the handler. */
void stele_tcp__conn_drop(struct stele_conn *conn);
/** What move of the net does (tcp_move.c). */
void stele_tcp__move(struct stele_conn *conn, struct stele_net *to, const struct stele_conn_taker *taker);
/** The end of the iteration: the connection leaves. */
void stele_tcp__move_away(struct stele_conn *conn);
void stele_tcp__arrivals_init(struct stele_tcp *tcp);
/** Those that were on their way are taken in without a word to anybody, to be closed with the rest. */
void stele_tcp__arrivals_end(struct stele_tcp *tcp);
/** Frees what serves sockets, at the end. */
void stele_tcp__acceptors_free(struct stele_tcp *tcp);
/** The socket has bytes, or what was received before may be handed over. */
void stele_tcp__read_ready(evutil_socket_t fd, short what, void *arg);
/** The world ended the connection: its handler is told. */
void stele_tcp__conn_lost(struct stele_conn *conn, enum stele_err why);
/** The same with IO, after a system call has failed with the errno `number`. */
void stele_tcp__conn_failed(struct stele_conn *conn, int number);

/** Gives a new connection a client slot or makes it pending. False: it is refused, and the caller drops it. */
bool stele_tcp__slot_take(struct stele_conn *conn, const struct stele_tcp_accept *accept);
void stele_tcp__slot_release(struct stele_conn *conn);
/** Implements admit of base/net.h. */
enum stele_conn_admission stele_tcp__admit(struct stele_conn *conn, enum stele_conn_role role);

/** What connect of the net does. */
enum stele_err stele_tcp__connect(struct stele_net *net, const char *address, const struct stele_conn_handler *handler,
                                  void *arg, struct stele_conn **out_conn);
/** Goes on to the next address that takes a connection up. Errors: UNREACHABLE (there is none), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp__dial_next(struct stele_conn *conn);
/** The first bytes have come on a connection that has a `turn_name`. */
void stele_tcp__dial_answered(struct stele_conn *conn);
/** Frees what only one that connects has. */
void stele_tcp__dial_end(struct stele_conn *conn);

#endif
