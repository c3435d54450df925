/* Reads and sends TLS records, up to STELE_TLS_BATCH_RECORDS in one system call. File ranges are read when the socket
 * has room for them, and small pieces are gathered, so records are full. */
#include "host/net/tcp_tls.h"

#include "base/check.h"

#include <errno.h>
#include <openssl/err.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READ_ROUNDS = 16 }; /* reads of one connection before others have their turn */

/* Reading. */

ssize_t stele_tcp__tls_receive(struct stele_conn *conn, uint8_t *room, size_t bytes)
{
    struct stele_tcp_tls *tls = conn->tls;
    STELE_ASSERT(tls->input_bytes == 0);
    stele_mem_free(conn->tcp->mem, tls->kept_input);
    tls->kept_input = NULL;
    const ssize_t got = recv(conn->fd, room, bytes, 0);
    tls->input = room;
    tls->input_bytes = got > 0 ? (size_t)got : 0;
    return got;
}

bool stele_tcp__tls_has_input(const struct stele_conn *conn)
{
    return conn->tls->is_established && (conn->tls->input_bytes > 0 || SSL_pending(conn->tls->ssl) > 0);
}

/* Takes the rest of the input out of the scratch memory. */
static void keep_input(struct stele_conn *conn)
{
    struct stele_tcp_tls *tls = conn->tls;
    if (tls->input_bytes == 0 || conn->is_dead || conn->is_closing) {
        stele_mem_free(conn->tcp->mem, tls->kept_input);
        tls->kept_input = NULL;
        tls->input_bytes = 0;
    } else if (tls->kept_input == NULL) {
        tls->kept_input = stele_mem_raw(conn->tcp->mem, STELE_MEM_TLS, tls->input_bytes);
        if (tls->kept_input != NULL) {
            tls->input = memcpy(tls->kept_input, tls->input, tls->input_bytes);
            return;
        }
        tls->input_bytes = 0;
        conn->is_lost = conn->is_moving; /* its taker is told */
        if (!conn->is_moving)
            stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
    }
}

/* Reads about one record more than the handler wants, which bounds what a paused connection keeps. Returns whether the
 * socket may have more. */
static bool fill(struct stele_conn *conn, size_t wanted)
{
    const size_t records = stele_min_size(wanted / STELE_TLS_RECORD_BYTES + 1, STELE_TLS_BATCH_RECORDS);
    const ssize_t got = stele_tcp__tls_receive(conn, conn->tcp->tls_scratch->received, records * STELE_TLS_WIRE_BYTES);
    if (got == 0)
        stele_tcp__conn_lost(conn, STELE_CLOSED);
    else if (got < 0 && errno != EAGAIN && errno != EINTR)
        stele_tcp__conn_failed(conn, errno);
    return got == (ssize_t)(records * STELE_TLS_WIRE_BYTES);
}

/* Returns the bytes of plaintext. 0: OpenSSL needs more input, or the connection has ended. */
static size_t decrypt(struct stele_conn *conn, uint8_t *out, size_t bytes)
{
    size_t count = 0;
    conn->tls->is_starved = false;
    if (SSL_read_ex(conn->tls->ssl, out, bytes, &count) == 1)
        return count;
    if (!conn->tls->is_starved)
        stele_tcp__tls_fail(conn);
    return 0;
}

/* librdkafka sends a large request as many small records. While most of it is still to come, the socket wakes the loop
 * only for a whole batch of input. The margin covers a record that OpenSSL holds in part. */
static void set_low_mark(struct stele_conn *conn, size_t missing)
{
    enum { MARK_BYTES = STELE_TLS_BATCH_RECORDS * STELE_TLS_RECORD_BYTES };
    const bool is_raised = missing >= MARK_BYTES + 2 * STELE_TLS_WIRE_BYTES && conn->handler->is_space_exact;
    const int mark = is_raised ? MARK_BYTES : 1;
    if (is_raised != conn->tls->has_low_mark && !conn->is_dead &&
        setsockopt(conn->fd, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof(mark)) == 0)
        conn->tls->has_low_mark = is_raised;
}

void stele_tcp__tls_read(struct stele_conn *conn)
{
    int rounds = READ_ROUNDS;
    size_t missing = 0;
    while (!stele_tcp__is_over(conn) && (rounds > 0 || stele_tcp__tls_has_input(conn))) {
        uint8_t *at = NULL;
        size_t bytes = 0;
        conn->handler->space(conn->arg, &at, &bytes);
        missing = 0;
        if (stele_tcp__is_over(conn))
            break;
        if (bytes == 0) {
            stele_tcp__pause_reading(conn);
            break;
        }
        if (!stele_tcp__tls_has_input(conn))
            rounds = fill(conn, bytes) ? rounds - 1 : 0;
        const size_t count = stele_tcp__tls_has_input(conn) ? decrypt(conn, at, bytes) : 0;
        missing = bytes - count;
        if (count > 0) {
            conn->tls->has_data = true;
            conn->handler->received(conn->arg, count);
        }
    }
    set_low_mark(conn, missing);
    keep_input(conn);
    if (conn->tls->output_bytes > 0) /* OpenSSL has responded to something */
        stele_tcp__mark_dirty(conn);
}

/* Sending. */

/* Reads the start of a file range. Errors: CANCELLED (it is revoked), IO (it is short or unreadable). */
static enum stele_err read_range(const struct stele_piece *piece, uint8_t *out, size_t bytes, size_t *out_count)
{
    struct stele_file *file = piece->file->file;
    if (piece->file->is_revoked)
        return STELE_CANCELLED;
    enum stele_err err = file->vfs->ops->pread(file, out, bytes, piece->pos, out_count);
    if (err == STELE_IO)
        piece->file->is_bad = true;
    return err == STELE_OK && *out_count > 0 ? STELE_OK : STELE_IO;
}

/* Takes up to `room` bytes off the queue into the scratch memory, and returns how many. It stops at a record boundary
 * inside a large buffer, and before a range that cannot be sent, for which it sets *out_err. */
static size_t gather(struct stele_conn *conn, size_t room, enum stele_err *out_err)
{
    uint8_t *out = conn->tcp->tls_scratch->gathered;
    size_t count = 0;
    while (conn->count > 0 && count < room) {
        const struct stele_piece *piece = &conn->pieces[conn->head];
        if (piece->buf != NULL && piece->bytes >= 2 * STELE_TLS_RECORD_BYTES)
            room = stele_min_size(room, (count / STELE_TLS_RECORD_BYTES + 1) * STELE_TLS_RECORD_BYTES);
        size_t part = stele_min_size(piece->bytes, room - count);
        if (piece->buf != NULL)
            memcpy(out + count, piece->at, part);
        else if ((*out_err = read_range(piece, out + count, part, &part)) != STELE_OK)
            break;
        count += part;
        stele_tcp__dequeue(conn, part);
    }
    return count;
}

/* The next write sends the KeyUpdate. TLS 1.2 has none. */
static void update_worn_key(struct stele_tcp_tls *tls)
{
    if (tls->key_bytes >= STELE_TLS_KEY_BYTES_MAX && SSL_version(tls->ssl) >= TLS1_3_VERSION &&
        SSL_is_init_finished(tls->ssl) && SSL_key_update(tls->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        tls->key_bytes = 0;
}

/* Encrypts one batch from the queue into the scratch memory. False: the connection has ended. *out_err is for a range
 * that follows the batch. */
static bool stage(struct stele_conn *conn, enum stele_err *out_err)
{
    struct stele_tcp_tls *tls = conn->tls;
    size_t room = sizeof(conn->tcp->tls_scratch->gathered), written = 0;
    bool is_good = true;
    conn->tcp->tls_scratch->staged_bytes = 0;
    tls->is_staging = true;
    update_worn_key(tls);
    while (is_good && conn->count > 0 && room > 0 && *out_err == STELE_OK) {
        const struct stele_piece *piece = &conn->pieces[conn->head];
        const size_t whole = piece->buf == NULL
                                 ? 0
                                 : stele_min_size(piece->bytes, room) / STELE_TLS_RECORD_BYTES * STELE_TLS_RECORD_BYTES;
        const size_t count = whole > 0 ? whole : gather(conn, room, out_err);
        is_good = count == 0 || SSL_write_ex(tls->ssl, whole > 0 ? piece->at : conn->tcp->tls_scratch->gathered, count,
                                             &written) == 1;
        stele_tcp__dequeue(conn, whole);
        room -= count;
    }
    tls->is_staging = false;
    if (!is_good) {
        ERR_clear_error();
        *out_err = STELE_NO_MEMORY;
    }
    return is_good;
}

/* With TLS 1.3, a server that rejects the client's certificate closes when the client is already sending. Its alert
 * explains more than the failed send. */
static void fail_send(struct stele_conn *conn)
{
    const int number = errno;
    uint8_t byte = 0;
    struct stele_tcp_tls *tls = conn->tls;
    if (tls->opener != 0 && tls->is_established && !tls->has_data && tls->input_bytes == 0 &&
        stele_tcp__tls_receive(conn, conn->tcp->tls_scratch->gathered, STELE_TLS_WIRE_BYTES) > 0)
        (void)decrypt(conn, &byte, 1);
    stele_tcp__conn_failed(conn, number);
}

/* Returns how many bytes the socket took, or -1 if the connection has ended. */
static ssize_t transmit(struct stele_conn *conn, const uint8_t *bytes, size_t count)
{
    const ssize_t taken = send(conn->fd, bytes, count, MSG_NOSIGNAL);
    if (taken >= 0 || errno == EAGAIN || errno == EINTR)
        return taken > 0 ? taken : 0;
    fail_send(conn);
    return -1;
}

static bool send_output(struct stele_conn *conn)
{
    struct stele_tcp_tls *tls = conn->tls;
    const ssize_t taken = transmit(conn, tls->output + tls->output_at, tls->output_bytes);
    if (taken < 0)
        return false;
    tls->output_at += (size_t)taken;
    tls->output_bytes -= (size_t)taken;
    if (tls->output_bytes == 0) {
        stele_mem_free(conn->tcp->mem, tls->output);
        tls->output = NULL;
        tls->output_at = 0;
    }
    return true;
}

/* What the socket does not take goes in front of any overflow in `output`. */
static bool send_staged(struct stele_conn *conn)
{
    struct stele_tcp_tls *tls = conn->tls;
    const struct stele_tls_scratch *scratch = conn->tcp->tls_scratch;
    const ssize_t taken = transmit(conn, scratch->staged, scratch->staged_bytes);
    if (taken < 0 || (size_t)taken == scratch->staged_bytes)
        return taken >= 0;
    uint8_t *overflow = tls->output;
    const size_t overflow_bytes = tls->output_bytes;
    tls->output = NULL;
    tls->output_bytes = 0;
    const bool is_kept =
        stele_tcp__tls_keep_output(conn, scratch->staged + taken, scratch->staged_bytes - (size_t)taken) &&
        (overflow == NULL || stele_tcp__tls_keep_output(conn, overflow, overflow_bytes));
    stele_mem_free(conn->tcp->mem, overflow);
    if (!is_kept)
        stele_tcp__conn_lost(conn, STELE_NO_MEMORY);
    return is_kept;
}

bool stele_tcp__tls_send(struct stele_conn *conn, size_t budget)
{
    struct stele_tcp_tls *tls = conn->tls;
    /* If a forked child and its parent both wrote, they would encrypt under the same nonces. */
    enum stele_err err = tls->opener != 0 && tls->opener != getpid() ? STELE_CLOSED : STELE_OK;
    if (err == STELE_OK && tls->output_bytes > 0 && !send_output(conn))
        return false;
    while (err == STELE_OK && tls->is_established && tls->output_bytes == 0 && conn->count > 0 && budget > 0) {
        if (stage(conn, &err) && !send_staged(conn))
            return false;
        budget -= stele_min_size(budget, conn->tcp->tls_scratch->staged_bytes);
    }
    if (err == STELE_IO)
        stele_tcp__conn_failed(conn, EIO);
    else if (err != STELE_OK)
        stele_tcp__conn_lost(conn, err);
    return err == STELE_OK;
}

size_t stele_tcp__tls_backlog(const struct stele_conn *conn)
{
    return conn->tls->output_bytes + (conn->tls->is_established ? conn->queued_bytes : 0);
}
