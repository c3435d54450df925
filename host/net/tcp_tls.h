/* TLS on the connections of host/net/tcp_struct.h: tcp_tls.c (a connection's session), tcp_tls_handshake.c and
 * tcp_tls_records.c (reading and sending).
 *
 * OpenSSL never touches a socket. It reads from and writes to memory, so one system call moves many records, no write
 * is ever retried, and no SIGPIPE is raised.
 *
 * Invariants
 *  1. A handler receives nothing, and nothing that it queued is sent, before the handshake is complete.
 *  2. The net's scratch memory holds nothing between two events: what is left goes to the connection's own memory, and
 *     so moves with it to another net.
 *  3. Reading stops with input left, here or in OpenSSL, only when the handler pauses or the connection moves. Resuming
 *     then starts it again without waiting for the socket. */
#ifndef STELE_HOST_TCP_TLS_H
#define STELE_HOST_TCP_TLS_H

#include "host/net/tcp_struct.h"
#include "host/tls/tls_struct.h"

enum {
    STELE_TLS_RECORD_BYTES = 16384,                      /* of plaintext */
    STELE_TLS_WIRE_BYTES = STELE_TLS_RECORD_BYTES + 128, /* the same, encrypted */
    STELE_TLS_BATCH_RECORDS = 8,                         /* for one system call */
};

/* RFC 8446, 5.5 allows about 390 GB for one AES-GCM key, and OpenSSL leaves the update to its user. This is Java's
 * limit, so clients meet a KeyUpdate no sooner than they do with Kafka. */
#define STELE_TLS_KEY_BYTES_MAX (UINT64_C(1) << 37)

/* Shared by the connections of one net. */
struct stele_tls_scratch {
    struct stele_tls_failure failure; /* of the connection that is being handled */
    size_t staged_bytes;
    uint8_t staged[STELE_TLS_BATCH_RECORDS * STELE_TLS_WIRE_BYTES];
    uint8_t gathered[STELE_TLS_BATCH_RECORDS * STELE_TLS_RECORD_BYTES];
    uint8_t received[STELE_TLS_BATCH_RECORDS * STELE_TLS_WIRE_BYTES];
};

struct stele_tcp_tls {
    struct stele_tls *config;
    SSL *ssl;                              /* NULL until an accepted connection has its first turn */
    struct stele_tls_handshake *handshake; /* of an accepted connection, until it is established */
    char *subject, *legacy_subject;        /* of the verified client certificate */
    pid_t opener;                          /* the process that opened it; 0: it was accepted */

    const uint8_t *input; /* ciphertext for OpenSSL, in the scratch memory or in kept_input */
    size_t input_bytes;
    uint8_t *kept_input;
    uint8_t *output; /* ciphertext that the socket has not taken */
    size_t output_at, output_bytes;
    uint64_t key_bytes; /* ciphertext written under the current key */

    bool is_staging; /* OpenSSL writes to the scratch memory instead of `output` */
    bool is_starved; /* the last call of OpenSSL ended for lack of input */
    bool is_established;
    bool has_low_mark; /* SO_RCVLOWAT is raised */
    bool has_data;     /* the peer has sent data, so it has accepted this side's certificate */
    bool has_failed;   /* the scratch memory says why */
};

/* tcp_tls.c */

/** Gives a net its scratch memory, unless it has it. */
bool stele_tcp__tls_prepare(struct stele_tcp *tcp);
/** Makes a new connection one with TLS. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp__tls_attach(struct stele_conn *conn, struct stele_tls *config);
/** Creates its session: a client's for `address`, or a server's if that is NULL. Errors: NO_MEMORY, INVALID_ARGUMENT.
 */
STELE_MUST_CHECK enum stele_err stele_tcp__tls_open(struct stele_conn *conn, const char *address);
/** Adds ciphertext to `output`. False: no memory, or the peer has left too much unread. */
bool stele_tcp__tls_keep_output(struct stele_conn *conn, const uint8_t *bytes, size_t count);
/** Ends the connection after a failed call of OpenSSL. */
void stele_tcp__tls_fail(struct stele_conn *conn);
/** Ends the connection with a cause of its own; `text` is a literal. */
void stele_tcp__tls_refuse(struct stele_conn *conn, enum stele_err err, const char *text);
/** Just before the socket is closed. */
void stele_tcp__tls_end(struct stele_conn *conn);
void stele_tcp__tls_free(struct stele_conn *conn);
/** Implements security of base/net.h. */
struct stele_conn_security stele_tcp__security(struct stele_conn *conn);
/** While its handler is told of the end: why TLS failed, or NULL. */
const char *stele_tcp__tls_failure(struct stele_conn *conn);

/* tcp_tls_handshake.c */

/** Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp__tls_serve(struct stele_acceptor *acceptor);
/** After the acceptor's connections have ended. */
void stele_tcp__tls_unserve(struct stele_acceptor *acceptor);
/** Starts the deadline of an accepted connection. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tcp__tls_accept(struct stele_acceptor *acceptor, struct stele_conn *conn);
/** The socket of an outgoing connection is up. */
void stele_tcp__tls_connected(struct stele_conn *conn);
/** The socket has bytes for a handshake. */
void stele_tcp__tls_handshake_ready(struct stele_conn *conn);
void stele_tcp__tls_handshake_free(struct stele_conn *conn);

/* tcp_tls_records.c */

/** Receives the new input into a part of the scratch memory. Returns what recv does. */
ssize_t stele_tcp__tls_receive(struct stele_conn *conn, uint8_t *room, size_t bytes);
/** Whether there is input that the socket no longer signals. */
bool stele_tcp__tls_has_input(const struct stele_conn *conn);
/** Hands the handler what it takes of the input and of the socket. */
void stele_tcp__tls_read(struct stele_conn *conn);
/** Sends what the socket takes, up to about `budget` bytes. False: the connection has ended. */
bool stele_tcp__tls_send(struct stele_conn *conn, size_t budget);
/** The bytes that wait for the socket. */
size_t stele_tcp__tls_backlog(const struct stele_conn *conn);

#endif
