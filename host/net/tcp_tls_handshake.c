/* TLS handshakes. A step of one takes about a millisecond of CPU, and strangers can start any number of them. Accepted
 * connections therefore queue for their steps, and each listening socket gets TURN_US in an iteration of its loop. The
 * other connections of that loop, and the other listeners, are served in between.
 *
 * A connection has no session, and so takes little memory, until it has sent something and make_place lets it
 * start. Outgoing connections do not queue, and their deadline is their owner's. */
#include "host/net/tcp_tls.h"

#include "host/system/clock.h"
#include "proto/frame.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

enum {
    TURN_US = 2000,
    ACTIVE_MAX = 128,
    ACTIVE_MAX_WHEN_SHORT = 4, /* of memory; not 0, because other nodes must get in */
    SLOW_US = 2000000,         /* a handshake that has taken so long does not keep others waiting */
    SPARE_PARTS = 4,           /* slow handshakes leave one such part of the connections' budget free */
    FULL_RETRY_US = 50000,
    SUBJECT_BYTES_MAX = 1024,       /* with attribute names and text */
    KAFKA_SUBJECT_BYTES_MAX = 8192, /* the same with OIDs and hexadecimal DER */
    HANDSHAKE_RECORD = 0x16,
};

/* Of one listening socket on one net. Each list is oldest first. */
struct stele_tls_queue {
    struct stele_tcp *tcp;
    struct stele_list waiting; /* readable, without a session */
    struct stele_list ready;   /* readable, with one */
    struct stele_list pending; /* with a session, waiting for the client */
    int active_count;          /* sessions */
    struct event turn;
    bool is_turn_due; /* in the next iteration */
};

struct stele_tls_handshake {
    struct stele_list link;
    struct stele_tls_queue *queue;
    struct stele_conn *conn;
    struct event deadline;
    int64_t active_us; /* since when it has a session; 0: it has none */
};

static struct timeval interval(int64_t us)
{
    return (struct timeval){.tv_sec = us / 1000000, .tv_usec = us % 1000000};
}

/* Steps. */

static bool take_subject(struct stele_conn *conn)
{
    struct stele_tcp_tls *tls = conn->tls;
    char subject[KAFKA_SUBJECT_BYTES_MAX], legacy[SUBJECT_BYTES_MAX];
    const X509 *certificate = tls->opener == 0 ? SSL_get0_peer_certificate(tls->ssl) : NULL;
    if (certificate == NULL)
        return true;
    if (!stele_tls_legacy_name_text(X509_get_subject_name(certificate), legacy, sizeof(legacy)) ||
        !stele_tls_name_text(X509_get_subject_name(certificate), subject, sizeof(subject))) {
        stele_tcp__tls_refuse(conn, STELE_TLS_FAILED, "the client certificate's subject has more than 1023 bytes");
        return false;
    }
    const bool differs = strcmp(subject, legacy) != 0;
    tls->subject = stele_mem_string(conn->tcp->mem, STELE_MEM_TLS, subject);
    tls->legacy_subject = differs ? stele_mem_string(conn->tcp->mem, STELE_MEM_TLS, legacy) : NULL;
    if (tls->subject != NULL && (!differs || tls->legacy_subject != NULL))
        return true;
    stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
    return false;
}

static void establish(struct stele_conn *conn)
{
    if (!take_subject(conn))
        return;
    conn->tls->is_established = true;
    stele_tcp__tls_handshake_free(conn);
    STELE_METRIC_ADD(stele_loop_env(conn->tcp->loop)->metrics, tls_handshakes, 1);
    stele_tcp__mark_dirty(conn); /* the last flight leaves with the first request */
    if (conn->is_connecting) {
        conn->is_connecting = false;
        conn->handler->opened(conn->arg, STELE_OK);
    }
    if (conn->tls->input_bytes > 0)
        stele_tcp__tls_read(conn);
}

static void advance(struct stele_conn *conn)
{
    conn->tls->is_starved = false;
    if (SSL_do_handshake(conn->tls->ssl) == 1)
        establish(conn);
    else if (conn->tls->is_starved)
        stele_tcp__flush(conn);
    else
        stele_tcp__tls_fail(conn);
}

/* Tells the client in a way that it understands. Kafka's clients would take any response for a huge frame; they point
 * to security.protocol when the connection closes. */
static void refuse_plaintext(struct stele_conn *conn)
{
    static const uint8_t alert[] = {0x15, 3, 3, 0, 2, 2, SSL_AD_PROTOCOL_VERSION};
    static const char page[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 37\r\n"
                               "Connection: close\r\n\r\nThis port requires TLS: use https://\n";
    const uint8_t *input = conn->tls->input;
    if (input[0] >= 'A' && input[0] <= 'Z')
        (void)send(conn->fd, page, sizeof(page) - 1, MSG_NOSIGNAL);
    else if (conn->tls->input_bytes < STELE_FRAME_HEADER_BYTES || !stele_frame_is_kafka(input))
        (void)send(conn->fd, alert, sizeof(alert), MSG_NOSIGNAL);
    stele_tcp__tls_refuse(
        conn, STELE_TLS_FAILED,
        "the client sent plaintext to a TLS port; it needs security.protocol=SSL or SASL_SSL, or https://");
}

/* A probe that connects and closes is no failure. */
static void closed_early(struct stele_conn *conn)
{
    if (conn->tls->opener != 0)
        conn->tcp->last_errno = ECONNRESET;
    if (conn->tls->ssl == NULL)
        stele_tcp__conn_lost(conn, STELE_CLOSED);
    else if (conn->tls->opener == 0)
        stele_tcp__tls_refuse(
            conn, STELE_CLOSED,
            "the client closed the connection during the handshake; it gave up, or rejected the certificate");
    else
        stele_tcp__tls_refuse(conn, STELE_UNREACHABLE,
                              "the server closed the connection during the TLS handshake; it may be stopping, be at "
                              "its connection limit, or not speak TLS on this port");
}

static bool open_server_session(struct stele_conn *conn)
{
    struct stele_tls_handshake *handshake = conn->tls->handshake;
    if (conn->tls->input[0] != HANDSHAKE_RECORD) {
        refuse_plaintext(conn);
        return false;
    }
    if (conn->tcp->net.ops->has_hung_up(conn)) { /* it gave up while it was queued */
        stele_tcp__tls_refuse(conn, STELE_CLOSED, "the client closed the connection before the handshake began");
        return false;
    }
    if (stele_tcp__tls_open(conn, NULL) != STELE_OK) {
        stele_tcp__tls_refuse(conn, STELE_NO_MEMORY, "out of memory");
        return false;
    }
    handshake->active_us = stele_clock_mono_us();
    handshake->queue->active_count++;
    stele_list_push(&handshake->queue->pending, &handshake->link);
    return true;
}

static void step(struct stele_conn *conn)
{
    const ssize_t got = stele_tcp__tls_receive(conn, conn->tcp->tls_scratch->received, STELE_TLS_WIRE_BYTES);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0) {
        closed_early(conn);
        return;
    }
    if (conn->turn_name != 0)
        stele_tcp__dial_answered(conn);
    if (conn->tls->ssl != NULL || open_server_session(conn))
        advance(conn);
}

void stele_tcp__tls_connected(struct stele_conn *conn)
{
    conn->is_reading = event_add(&conn->read_event, NULL) == 0;
    if (conn->is_reading)
        advance(conn);
    else
        stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
}

/* The queue. */

static void schedule_turn(struct stele_tls_queue *queue, int64_t after_us)
{
    const struct timeval after = interval(after_us);
    if (!queue->is_turn_due) /* adding a timer that has fired would put it off again */
        queue->is_turn_due = evtimer_add(&queue->turn, &after) == 0 && after_us == 0;
}

static struct stele_tls_handshake *handshake_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_tls_handshake, link);
}

static bool is_hello_answered(const struct stele_conn *conn)
{
    const OSSL_HANDSHAKE_STATE state = SSL_get_state(conn->tls->ssl);
    return state != TLS_ST_BEFORE && state != TLS_ST_SR_CLNT_HELLO;
}

/* Whether another handshake may start: beside a slow one while there is memory to spare, or else in its place. The
 * older half is never replaced, or a crowd of slow clients would replace each other for ever. */
static bool make_place(struct stele_tls_queue *queue, int64_t now_us)
{
    const struct stele_mem *mem = queue->tcp->mem;
    const bool is_short = !stele_budget_has_room(mem, STELE_BUDGET_CONNECTIONS, 0);
    if (queue->active_count < (is_short ? ACTIVE_MAX_WHEN_SHORT : ACTIVE_MAX))
        return true;
    const bool has_spare = stele_budget_has_room(mem, STELE_BUDGET_CONNECTIONS,
                                                 stele_budget_limit(mem, STELE_BUDGET_CONNECTIONS) / SPARE_PARTS);
    int kept = queue->active_count / 2;
    for (struct stele_list *at = queue->pending.next; at != &queue->pending; at = at->next) {
        if (kept-- > 0 || now_us - handshake_of(at)->active_us < SLOW_US)
            continue;
        if (!has_spare || !is_hello_answered(handshake_of(at)->conn))
            stele_tcp__tls_refuse(handshake_of(at)->conn, STELE_REQUEST_TIMED_OUT,
                                  "the client was slow to finish the handshake while others were waiting");
        return true;
    }
    return false;
}

static void take_turn(evutil_socket_t fd, short what, void *arg)
{
    struct stele_tls_queue *queue = arg;
    (void)fd;
    (void)what;
    stele_loop_woke(queue->tcp->loop);
    queue->is_turn_due = false;
    const int64_t until_us = stele_clock_mono_us() + TURN_US;
    for (int64_t now_us = until_us - TURN_US; now_us < until_us; now_us = stele_clock_mono_us()) {
        struct stele_list *from = stele_list_is_empty(&queue->ready) ? &queue->waiting : &queue->ready;
        if (stele_list_is_empty(from))
            return;
        if (from == &queue->waiting && !make_place(queue, now_us)) {
            schedule_turn(queue, FULL_RETRY_US);
            return;
        }
        struct stele_tls_handshake *handshake = handshake_of(from->next);
        struct stele_conn *conn = handshake->conn;
        stele_list_remove(&handshake->link);
        if (from == &queue->ready)
            stele_list_push(&queue->pending, &handshake->link);
        if (event_add(&conn->read_event, NULL) == 0)
            step(conn);
        else
            stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
    }
    schedule_turn(queue, 0);
}

void stele_tcp__tls_handshake_ready(struct stele_conn *conn)
{
    struct stele_tls_handshake *handshake = conn->tls->handshake;
    if (handshake == NULL) {
        step(conn);
        return;
    }
    struct stele_tls_queue *queue = handshake->queue;
    event_del(&conn->read_event);
    stele_list_remove(&handshake->link);
    stele_list_push(handshake->active_us != 0 ? &queue->ready : &queue->waiting, &handshake->link);
    schedule_turn(queue, 0);
}

static void time_out(evutil_socket_t fd, short what, void *arg)
{
    struct stele_conn *conn = arg;
    (void)fd;
    (void)what;
    stele_loop_woke(conn->tcp->loop);
    stele_tcp__tls_refuse(conn, STELE_REQUEST_TIMED_OUT, "the handshake took longer than ssl.handshake.timeout.ms");
}

enum stele_err stele_tcp__tls_accept(struct stele_acceptor *acceptor, struct stele_conn *conn)
{
    const struct timeval timeout = interval(acceptor->accept.tls->options.handshake_timeout_ms * 1000);
    if (stele_tcp__tls_attach(conn, acceptor->accept.tls) != STELE_OK)
        return STELE_NO_MEMORY;
    struct stele_tls_handshake *handshake = stele_mem_alloc(conn->tcp->mem, STELE_MEM_TLS, sizeof(*handshake));
    if (handshake == NULL ||
        evtimer_assign(&handshake->deadline, stele_loop_base(conn->tcp->loop), time_out, conn) != 0 ||
        evtimer_add(&handshake->deadline, &timeout) != 0) {
        stele_mem_free(conn->tcp->mem, handshake);
        return STELE_NO_MEMORY;
    }
    stele_list_init(&handshake->link);
    handshake->queue = acceptor->tls_queue;
    handshake->conn = conn;
    conn->tls->handshake = handshake;
    return STELE_OK;
}

void stele_tcp__tls_handshake_free(struct stele_conn *conn)
{
    struct stele_tls_handshake *handshake = conn->tls->handshake;
    if (handshake == NULL)
        return;
    handshake->queue->active_count -= handshake->active_us != 0;
    stele_list_remove(&handshake->link);
    event_del(&handshake->deadline);
    stele_mem_free(conn->tcp->mem, handshake);
    conn->tls->handshake = NULL;
}

enum stele_err stele_tcp__tls_serve(struct stele_acceptor *acceptor)
{
    struct stele_tcp *tcp = acceptor->tcp;
    struct stele_tls_queue *queue =
        stele_tcp__tls_prepare(tcp) ? stele_mem_alloc(tcp->mem, STELE_MEM_TLS, sizeof(*queue)) : NULL;
    if (queue == NULL || evtimer_assign(&queue->turn, stele_loop_base(tcp->loop), take_turn, queue) != 0) {
        stele_mem_free(tcp->mem, queue);
        return STELE_NO_MEMORY;
    }
    queue->tcp = tcp;
    stele_list_init(&queue->waiting);
    stele_list_init(&queue->ready);
    stele_list_init(&queue->pending);
    acceptor->tls_queue = queue;
    return STELE_OK;
}

void stele_tcp__tls_unserve(struct stele_acceptor *acceptor)
{
    if (acceptor->tls_queue == NULL)
        return;
    event_del(&acceptor->tls_queue->turn);
    stele_mem_free(acceptor->tcp->mem, acceptor->tls_queue);
}
