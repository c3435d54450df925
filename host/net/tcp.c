#include "host/net/tcp_tls.h"

#include "base/check.h"
#include "host/disk/io_watch.h"
#include "host/net/little_reads.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    IOV_MAX_HERE = 256,
    SEND_BYTES_ROUND = 4 << 20,   /* of one connection before others have their turn */
    COPY_BYTES_ROUND = 256 << 10, /* the same for an accepted one's buffers, which the kernel copies */
    LINGER_S = 10,                /* a closed connection whose peer does not read is dropped then */
    /* A peer that has vanished is noticed after two minutes, and NAT gateways keep an idle connection. */
    KEEPALIVE_IDLE_S = 60,
    KEEPALIVE_INTERVAL_S = 10,
    KEEPALIVE_PROBES = 6,
};

static struct stele_piece *piece_at(struct stele_conn *conn, int index)
{
    return &conn->pieces[(conn->head + index) & (conn->capacity - 1)];
}

static void piece_release(struct stele_piece *piece)
{
    if (piece->buf != NULL)
        stele_buf_unref(piece->buf);
    else
        piece->file->unref(piece->file);
}

static void drop_front(struct stele_conn *conn)
{
    piece_release(piece_at(conn, 0));
    conn->head = (conn->head + 1) & (conn->capacity - 1);
    conn->count--;
}

void stele_tcp__mark_dirty(struct stele_conn *conn)
{
    if (conn->is_dirty)
        return;
    conn->is_dirty = true;
    conn->tcp->changes++;
    stele_list_push(&conn->tcp->dirty, &conn->dirty_link);
}

/* The descriptor goes at once, the memory at the end of the iteration: a caller up the stack may still look at it. */
static void bury(struct stele_conn *conn)
{
    if (conn->is_dead)
        return;
    conn->is_dead = true;
    event_del(&conn->read_event);
    event_del(&conn->write_event);
    stele_tcp__dial_end(conn);
    if (conn->tls != NULL)
        stele_tcp__tls_end(conn);
    if (conn->fd >= 0)
        close(conn->fd);
    stele_tcp__slot_release(conn);
    while (conn->count > 0)
        drop_front(conn);
    stele_tcp__mark_dirty(conn);
}

static void conn_free(struct stele_conn *conn)
{
    struct stele_tcp *tcp = conn->tcp;
    stele_list_remove(&conn->link);
    tcp->count--;
    if (conn->tls != NULL)
        stele_tcp__tls_free(conn);
    stele_mem_free(tcp->mem, conn->pieces);
    stele_mem_free(tcp->mem, conn->ahead);
    stele_mem_free(tcp->mem, conn);
}

void stele_tcp__conn_lost(struct stele_conn *conn, enum stele_err why)
{
    bool tells = !conn->is_closing && !conn->is_dead && !conn->is_moving;
    bool was_connecting = conn->is_connecting;
    bury(conn);
    if (!tells)
        return;
    conn->is_closing = true;
    if (why == STELE_NO_MEMORY)
        conn->tcp->last_errno = ENOMEM;
    if (was_connecting)
        conn->handler->opened(conn->arg, why == STELE_TLS_FAILED ? why : STELE_UNREACHABLE);
    else
        conn->handler->closed(conn->arg, why);
}

void stele_tcp__conn_failed(struct stele_conn *conn, int number)
{
    conn->tcp->last_errno = number;
    stele_tcp__conn_lost(conn, STELE_IO);
}

static const char *tcp_failure(struct stele_net *net, struct stele_conn *conn, enum stele_err why)
{
    struct stele_tcp *tcp = STELE_CONTAINER_OF(net, struct stele_tcp, net);
    const char *of_tls = conn != NULL ? stele_tcp__tls_failure(conn) : NULL;
    if (of_tls != NULL || (why != STELE_IO && why != STELE_UNREACHABLE))
        return of_tls;
    (void)snprintf(tcp->failure, sizeof(tcp->failure), "%s: %s", stele_err_text(why), stele_tcp_last_failure(net));
    return tcp->failure;
}

static enum stele_err grow(struct stele_conn *conn, int more)
{
    int capacity = conn->capacity == 0 ? 8 : conn->capacity;
    while (capacity < conn->count + more)
        capacity *= 2;
    if (capacity == conn->capacity)
        return STELE_OK;
    struct stele_piece *pieces =
        stele_mem_array(conn->tcp->mem, STELE_MEM_CONNECTION, (size_t)capacity, sizeof(*pieces));
    if (pieces == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < conn->count; i++)
        pieces[i] = *piece_at(conn, i);
    stele_mem_free(conn->tcp->mem, conn->pieces);
    conn->pieces = pieces;
    conn->capacity = capacity;
    conn->head = 0;
    return STELE_OK;
}

static enum stele_err tcp_send(struct stele_conn *conn, const struct stele_piece *pieces, int count)
{
    STELE_ASSERT(!conn->is_closing);
    if (conn->is_dead)
        return STELE_CLOSED;
    enum stele_err err = grow(conn, count);
    if (err != STELE_OK)
        return err;
    for (int i = 0; i < count; i++) {
        if (pieces[i].bytes == 0)
            continue;
        if (pieces[i].buf != NULL)
            (void)stele_buf_ref(pieces[i].buf);
        else
            pieces[i].file->ref(pieces[i].file);
        *piece_at(conn, conn->count) = pieces[i];
        conn->count++;
        conn->queued_bytes += pieces[i].bytes;
    }
    stele_tcp__mark_dirty(conn);
    return STELE_OK;
}

static void tcp_resume(struct stele_conn *conn)
{
    if (conn->is_dead || conn->is_closing || conn->is_connecting || conn->is_reading)
        return;
    if (event_add(&conn->read_event, NULL) != 0)
        return;
    conn->is_reading = true;
    /* What was read before is no news to the kernel. */
    if (conn->ahead_bytes > 0 || (conn->tls != NULL && stele_tcp__tls_has_input(conn)))
        event_active(&conn->read_event, EV_READ, 1);
}

static void tcp_close(struct stele_conn *conn, bool flushes)
{
    STELE_ASSERT(!conn->is_closing);
    conn->is_closing = true;
    if (conn->is_dead)
        return;
    if (!flushes || conn->is_connecting) {
        bury(conn);
        return;
    }
    event_del(&conn->read_event);
    event_del(&conn->write_event); /* the next flush adds it again, with the linger time */
    conn->is_reading = false;
    stele_tcp__mark_dirty(conn);
}

/* Unlike SO_LINGER, AF_UNSPEC also works while a forked child still has the descriptor. */
static void tcp_discard_output(struct stele_conn *conn)
{
    const struct sockaddr nobody = {.sa_family = AF_UNSPEC};
    int unacknowledged_bytes = 0;
    if (!conn->is_dead && !conn->tcp->is_shared && ioctl(conn->fd, SIOCOUTQ, &unacknowledged_bytes) == 0 &&
        unacknowledged_bytes > 0)
        (void)connect(conn->fd, &nobody, sizeof(nobody));
}

static const char *tcp_peer(struct stele_conn *conn)
{
    return conn->peer;
}

static bool tcp_has_hung_up(struct stele_conn *conn)
{
    struct pollfd watched = {.fd = conn->fd, .events = POLLRDHUP};
    return conn->is_dead || poll(&watched, 1, 0) > 0;
}

/* NULL: the range goes by sendfile, or begins the next call. Only a call's first piece may make room. */
static const uint8_t *read_little(struct stele_tcp *tcp, const struct stele_piece *piece, bool is_first)
{
    if (tcp->little_reads == NULL && piece->bytes <= STELE_LITTLE_RANGE_BYTES)
        tcp->little_reads = stele_mem_alloc(tcp->mem, STELE_MEM_HOST, sizeof(*tcp->little_reads));
    if (tcp->little_reads == NULL)
        return NULL;
    const uint8_t *bytes = stele_little_read(tcp->little_reads, piece);
    if (bytes != NULL || !is_first || !stele_little_reads_are_full(tcp->little_reads, piece))
        return bytes;
    stele_little_reads_clear(tcp->little_reads);
    return stele_little_read(tcp->little_reads, piece);
}

/* The leading buffers and little file ranges in one call: a call and a segment of TCP for each would cost more than the
 * copy. Returns what sendmsg does, or 0 if the first piece is neither. */
static ssize_t send_buffers(struct stele_conn *conn, size_t left)
{
    struct iovec iov[IOV_MAX_HERE];
    int used = 0;
    for (; used < conn->count && used < IOV_MAX_HERE && left > 0; used++) {
        const struct stele_piece *piece = piece_at(conn, used);
        const uint8_t *at = piece->buf != NULL ? piece->at : read_little(conn->tcp, piece, used == 0);
        if (at == NULL)
            break;
        iov[used] = (struct iovec){.iov_base = (void *)(uintptr_t)at, .iov_len = stele_min_size(piece->bytes, left)};
        left -= iov[used].iov_len;
    }
    struct msghdr message = {.msg_iov = iov, .msg_iovlen = (size_t)used};
    return used == 0 ? 0 : sendmsg(conn->fd, &message, MSG_NOSIGNAL | (used < conn->count ? MSG_MORE : 0));
}

static ssize_t send_file(struct stele_conn *conn)
{
    const struct stele_piece *piece = piece_at(conn, 0);
    struct stele_file *file = piece->file->file;
    int descriptor = file->vfs->ops->descriptor(file);
    off_t pos = (off_t)piece->pos;
    return STELE_WATCHED(sendfile(conn->fd, descriptor, &pos, stele_min_size(piece->bytes, SEND_BYTES_ROUND)));
}

void stele_tcp__dequeue(struct stele_conn *conn, size_t count)
{
    STELE_ASSERT(count <= conn->queued_bytes);
    conn->queued_bytes -= count;
    while (count > 0) {
        struct stele_piece *piece = piece_at(conn, 0);
        size_t part = stele_min_size(count, piece->bytes);
        if (piece->buf != NULL)
            piece->at += part;
        piece->pos += (int64_t)part;
        piece->bytes -= part;
        count -= part;
        if (piece->bytes == 0)
            drop_front(conn);
    }
}

/* False: the connection has ended. */
static bool send_plain(struct stele_conn *conn, size_t budget)
{
    size_t copy_budget = conn->limits != NULL ? COPY_BYTES_ROUND : SIZE_MAX;
    while (conn->count > 0 && budget > 0 && copy_budget > 0) {
        if (piece_at(conn, 0)->buf == NULL && piece_at(conn, 0)->file->is_revoked) {
            stele_tcp__conn_lost(conn, STELE_CANCELLED);
            return false;
        }
        ssize_t count = send_buffers(conn, copy_budget);
        const bool is_file = count == 0 && piece_at(conn, 0)->buf == NULL;
        if (is_file)
            count = send_file(conn);
        if (count < 0 && errno == EINTR)
            continue;
        if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            break;
        if (count <= 0) {                             /* a file that ends too early counts as one that cannot be read */
            if (count < 0 && is_file && errno == EIO) /* by what sendfile says of the file, not of the socket */
                piece_at(conn, 0)->file->is_bad = true;
            stele_tcp__conn_failed(conn, count < 0 ? errno : EIO);
            return false;
        }
        stele_tcp__dequeue(conn, (size_t)count);
        budget -= stele_min_size(budget, (size_t)count);
        copy_budget -= is_file ? 0 : (size_t)count;
    }
    return true;
}

static size_t backlog(const struct stele_conn *conn)
{
    return conn->tls != NULL ? stele_tcp__tls_backlog(conn) : conn->queued_bytes;
}

static void flush(struct stele_conn *conn)
{
    const size_t before = backlog(conn);
    if (!(conn->tls != NULL ? stele_tcp__tls_send : send_plain)(conn, SEND_BYTES_ROUND))
        return;
    const size_t left = backlog(conn);
    if (left > 0) {
        struct timeval linger = {.tv_sec = LINGER_S};
        if (event_add(&conn->write_event, conn->is_closing ? &linger : NULL) != 0)
            stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
    } else if (conn->is_closing) {
        bury(conn);
    }
    if (left < before && !conn->is_closing && !conn->is_connecting)
        conn->handler->sent(conn->arg, left);
}

void stele_tcp__flush(struct stele_conn *conn)
{
    flush(conn);
    stele_little_reads_clear(conn->tcp->little_reads);
}

static void connected(struct stele_conn *conn)
{
    int failure = 0;
    socklen_t bytes = sizeof(failure);
    if (getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &failure, &bytes) != 0 || failure != 0) {
        conn->tcp->last_errno = failure;
        if (stele_tcp__dial_next(conn) != STELE_OK)
            stele_tcp__conn_lost(conn, STELE_UNREACHABLE);
        return;
    }
    stele_tcp__dial_end(conn);
    if (conn->tls != NULL) {
        stele_tcp__tls_connected(conn);
        return;
    }
    conn->is_connecting = false;
    tcp_resume(conn);
    conn->handler->opened(conn->arg, STELE_OK);
    if (conn->count > 0)
        stele_tcp__mark_dirty(conn);
}

static void write_ready(evutil_socket_t fd, short what, void *arg)
{
    struct stele_conn *conn = arg;
    (void)fd;
    stele_loop_woke(conn->tcp->loop);
    if (conn->is_dead)
        return;
    if ((what & EV_TIMEOUT) != 0)
        stele_tcp__conn_lost(conn, STELE_REQUEST_TIMED_OUT);
    else if (conn->dial != NULL)
        connected(conn);
    else
        stele_tcp__flush(conn);
}

/* The end of an iteration: what was queued leaves, the dead are freed. */
static void run_dirty(struct stele_loop_hook *hook)
{
    struct stele_tcp *tcp = STELE_CONTAINER_OF(hook, struct stele_tcp, hook);
    while (!stele_list_is_empty(&tcp->dirty)) {
        struct stele_conn *conn = STELE_CONTAINER_OF(tcp->dirty.next, struct stele_conn, dirty_link);
        stele_list_remove(&conn->dirty_link);
        conn->is_dirty = false;
        if (conn->is_dead)
            conn_free(conn);
        else if (conn->is_moving)
            stele_tcp__move_away(conn);
        else if (!conn->is_connecting && !event_pending(&conn->write_event, EV_WRITE, NULL))
            flush(conn);
    }
    stele_little_reads_clear(tcp->little_reads);
}

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof(value)); /* the connection works without it */
}

static void set_options(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); /* answers are whole: nothing to wait for */
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
}

void stele_tcp__set_resets(int fd, bool resets)
{
    const struct linger linger = {.l_onoff = resets, .l_linger = 0};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

void stele_tcp__forgo_reset(struct stele_conn *conn)
{
    if (conn->resets && !conn->is_dead)
        stele_tcp__set_resets(conn->fd, false);
    conn->resets = false;
}

enum stele_err stele_tcp__conn_set_fd(struct stele_conn *conn, int fd)
{
    struct event_base *base = stele_loop_base(conn->tcp->loop);
    if (event_assign(&conn->read_event, base, fd, EV_READ | EV_PERSIST, stele_tcp__read_ready, conn) != 0 ||
        event_assign(&conn->write_event, base, fd, EV_WRITE, write_ready, conn) != 0)
        return STELE_NO_MEMORY;
    conn->fd = fd;
    conn->tcp->changes++;
    if (fd >= 0)
        set_options(fd);
    return STELE_OK;
}

enum stele_err stele_tcp__conn_new(struct stele_tcp *tcp, int fd, struct stele_conn **out_conn)
{
    struct stele_conn *conn = stele_mem_alloc(tcp->mem, STELE_MEM_CONNECTION, sizeof(*conn));
    if (conn == NULL)
        return STELE_NO_MEMORY;
    conn->tcp = tcp;
    stele_list_init(&conn->dirty_link);
    stele_list_init(&conn->pending_link);
    if (stele_tcp__conn_set_fd(conn, fd) != STELE_OK) {
        stele_mem_free(tcp->mem, conn);
        return STELE_NO_MEMORY;
    }
    stele_list_push(&tcp->conns, &conn->link);
    tcp->count++;
    *out_conn = conn;
    return STELE_OK;
}

void stele_tcp__conn_start(struct stele_conn *conn)
{
    if (backlog(conn) > 0) /* ciphertext that moved here with it */
        stele_tcp__mark_dirty(conn);
    tcp_resume(conn);
}

void stele_tcp__conn_drop(struct stele_conn *conn)
{
    conn->is_closing = true;
    bury(conn);
}

static const struct stele_net_ops net_ops = {
    .connect = stele_tcp__connect,
    .send = tcp_send,
    .resume = tcp_resume,
    .close = tcp_close,
    .discard_output = tcp_discard_output,
    .peer = tcp_peer,
    .move = stele_tcp__move,
    .admit = stele_tcp__admit,
    .forgo_reset = stele_tcp__forgo_reset,
    .has_hung_up = tcp_has_hung_up,
    .security = stele_tcp__security,
    .failure = tcp_failure,
};

struct stele_tcp *stele_tcp_new(struct stele_loop *loop)
{
    struct stele_mem *mem = stele_loop_env(loop)->mem;
    struct stele_tcp *tcp = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*tcp));
    if (tcp == NULL)
        return NULL;
    tcp->net.ops = &net_ops;
    tcp->loop = loop;
    tcp->mem = mem;
    tcp->hook.run = run_dirty;
    stele_list_init(&tcp->conns);
    stele_list_init(&tcp->dirty);
    stele_list_init(&tcp->pending);
    stele_list_init(&tcp->acceptors);
    stele_tcp__arrivals_init(tcp);
    stele_loop_add_hook(loop, &tcp->hook);
    return tcp;
}

void stele_tcp_free(struct stele_tcp *tcp)
{
    if (tcp == NULL)
        return;
    stele_tcp_unserve(tcp);
    stele_tcp__arrivals_end(tcp);
    while (!stele_list_is_empty(&tcp->conns)) {
        struct stele_conn *conn = STELE_CONTAINER_OF(tcp->conns.next, struct stele_conn, link);
        bury(conn);
        stele_list_remove(&conn->dirty_link);
        conn_free(conn);
    }
    stele_tcp__acceptors_free(tcp);
    stele_mem_free(tcp->mem, tcp->tls_scratch);
    stele_mem_free(tcp->mem, tcp->little_reads);
    stele_lookups_free(tcp->lookups);
    stele_list_remove(&tcp->hook.link);
    stele_mem_free(tcp->mem, tcp);
}

struct stele_net *stele_tcp_net(struct stele_tcp *tcp)
{
    return &tcp->net;
}

int stele_tcp_count(const struct stele_tcp *tcp)
{
    return tcp->count;
}

void stele_tcp_set_shared(struct stele_tcp *tcp, bool is_shared)
{
    tcp->is_shared = is_shared;
}

/* Backwards, because handlers may open new connections. Closed ones stay in the list until the next iteration. */
void stele_tcp_end_all(struct stele_tcp *tcp, enum stele_err why)
{
    for (struct stele_list *at = tcp->conns.prev; at != &tcp->conns; at = at->prev)
        stele_tcp__conn_lost(STELE_CONTAINER_OF(at, struct stele_conn, link), why);
}

uint64_t stele_tcp_changes(const struct stele_tcp *tcp)
{
    return tcp->changes;
}
