/* TLS between real sockets of three loops on one thread: a client, the net that accepts, and one to move to. */
#include "base/test/support.h"
#include "host/disk/vfs_posix.h"
#include "host/net/tcp_tls.h"
#include "host/system/loop.h"
#include "host/test/certificate.h"

#include <errno.h>
#include <event2/event.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CLIENT, SERVER, OTHER, NETS, FILE_BYTES = 3 << 20, TURNS_MAX = 100000 };
#define SUBJECT "CN=n\xc3\xb6\nde,O=a\\,b"
#define LEGACY_SUBJECT "CN=n\xc3\xb6\\0Ade,O=a\\,b"

static int send_calls;
static bool fails_reads;

ssize_t wrapped_send(int fd, const void *bytes, size_t count, int flags) __asm__("__wrap_send");
ssize_t wrapped_send(int fd, const void *bytes, size_t count, int flags)
{
    send_calls++;
    return sendto(fd, bytes, count, flags, NULL, 0);
}

ssize_t wrapped_pread(int fd, void *out, size_t count, off_t pos) __asm__("__wrap_pread");
ssize_t wrapped_pread(int fd, void *out, size_t count, off_t pos)
{
    errno = EIO;
    return fails_reads ? -1 : syscall(SYS_pread64, fd, out, count, pos);
}

/* Each end sends the bytes of the file in order, and checks that it receives them. */
struct end {
    struct stele_conn *conn;
    int net;
    size_t sent, received, queued;
    size_t allowed;  /* it pauses when it has received so much */
    size_t moves_at; /* the server's end moves to the other net then; 0: never */
    size_t room_max;
    bool is_open, is_closed;
    enum stele_err why;
    uint8_t room[200000];
};

static struct {
    struct stele_test_mem mem;
    struct stele_prng prng;
    struct stele_vfs *vfs;
    struct stele_loop *loops[NETS];
    struct stele_tcp *nets[NETS];
    struct stele_conn_limits *limits;
    struct stele_tls *tls;
    struct stele_buf *bytes;
    struct stele_send_file file;
    int file_refs, fd;
    char dir[32], pem[64], data[64], address[32];
    struct end client, server;
} world;

static const struct stele_net_ops *ops(void)
{
    return stele_tcp_net(world.nets[CLIENT])->ops;
}

static struct stele_conn_handler handler;

static enum stele_err taken(void *arg, struct stele_conn *conn, const struct stele_conn_handler **out_handler,
                            void **out_arg)
{
    struct end *end = arg;
    end->conn = conn;
    end->is_open = true;
    *out_handler = &handler;
    *out_arg = end;
    return STELE_OK;
}

static void on_opened(void *arg, enum stele_err err)
{
    struct end *end = arg;
    end->is_open = err == STELE_OK;
    end->is_closed = err != STELE_OK;
}

static void on_space(void *arg, uint8_t **out_at, size_t *out_bytes)
{
    struct end *end = arg;
    assert_true(end->is_open);
    *out_at = end->room;
    const size_t room = handler.is_space_exact ? end->room_max : 1 + stele_prng_below(&world.prng, end->room_max);
    *out_bytes = stele_min_size(end->allowed - end->received, room);
}

static void on_received(void *arg, size_t count)
{
    struct end *end = arg;
    assert_true(end->received + count <= FILE_BYTES);
    assert_int_equal(memcmp(end->room, world.bytes->bytes + end->received, count), 0);
    end->received += count;
    if (end->moves_at == 0 || end->received < end->moves_at)
        return;
    end->moves_at = 0;
    end->is_open = false;
    end->net = end->net == SERVER ? OTHER : SERVER;
    ops()->move(end->conn, stele_tcp_net(world.nets[end->net]), &(struct stele_conn_taker){.taken = taken, .arg = end});
}

static void on_sent(void *arg, size_t queued_bytes)
{
    ((struct end *)arg)->queued = queued_bytes;
}

static void on_closed(void *arg, enum stele_err why)
{
    struct end *end = arg;
    assert_false(end->is_closed);
    end->is_closed = true;
    end->why = why;
}

static struct stele_conn_handler handler = {
    .opened = on_opened, .space = on_space, .received = on_received, .sent = on_sent, .closed = on_closed};

static void file_ref(struct stele_send_file *file)
{
    (void)file;
    world.file_refs++;
}

static void file_unref(struct stele_send_file *file)
{
    (void)file;
    world.file_refs--;
}

/* The state is the TLS version. */
static int setup(void **state)
{
    struct stele_mem *mem = &world.mem.mem;
    int32_t port = 0;
    memset(&world, 0, sizeof(world));
    handler.is_space_exact = false;
    stele_test_mem_init(&world.mem);
    stele_prng_init(&world.prng, 1, 0);
    (void)snprintf(world.dir, sizeof(world.dir), "/tmp/stele-tls-XXXXXX");
    assert_non_null(mkdtemp(world.dir));
    (void)snprintf(world.pem, sizeof(world.pem), "%s/pem", world.dir);
    (void)snprintf(world.data, sizeof(world.data), "%s/data", world.dir);
    stele_test_certificate(world.pem, "n\xc3\xb6\nde");
    const struct stele_tls_options options = {.certificate = {.path = world.pem, .password = ""},
                                              .key = "",
                                              .key_password = "",
                                              .ca = {.path = world.pem, .password = ""},
                                              .protocols = *state,
                                              .cipher_suites = "",
                                              .client_auth = STELE_TLS_AUTH_REQUIRED,
                                              .handshake_timeout_ms = 600000,
                                              .connects = true};
    assert_ok(stele_tls_new(mem, &options, &world.tls, NULL));

    world.vfs = stele_vfs_posix_new(mem);
    world.bytes = stele_buf_new(mem, STELE_MEM_TOOL, FILE_BYTES);
    for (size_t i = 0; i < FILE_BYTES; i++)
        world.bytes->bytes[i] = (uint8_t)(i * 7 + i / 251 + i / 65521);
    world.file = (struct stele_send_file){.ref = file_ref, .unref = file_unref};
    assert_ok(world.vfs->ops->open(world.vfs, world.data, STELE_OPEN_READ | STELE_OPEN_WRITE | STELE_OPEN_CREATE,
                                   &world.file.file));
    assert_ok(stele_file_write(world.file.file, world.bytes->bytes, FILE_BYTES, 0));

    for (int i = 0; i < NETS; i++) {
        world.loops[i] = stele_loop_new(&(struct stele_loop_options){.mem = mem});
        world.nets[i] = stele_tcp_new(world.loops[i]);
    }
    stele_tcp_connect_with(world.nets[CLIENT], world.tls);
    world.limits = stele_conn_limits_new(mem);
    assert_ok(stele_tcp_bind("127.0.0.1:0", &world.fd, &port, NULL));
    /* Accepted sockets inherit it, so sends are often partial. */
    assert_int_equal(setsockopt(world.fd, SOL_SOCKET, SO_SNDBUF, &(int){100000}, sizeof(int)), 0);
    assert_ok(stele_tcp_listen(world.fd));
    (void)snprintf(world.address, sizeof(world.address), "127.0.0.1:%d", (int)port);
    const struct stele_tcp_accept accept = {
        .fd = world.fd, .accepted = taken, .arg = &world.server, .limits = world.limits, .tls = world.tls};
    assert_ok(stele_tcp_serve(world.nets[SERVER], &accept));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < NETS; i++) {
        stele_tcp_free(world.nets[i]);
        stele_loop_free(world.loops[i]);
    }
    assert_int_equal(world.file_refs, 0);
    close(world.fd);
    stele_conn_limits_free(world.limits);
    stele_tls_free(world.tls);
    world.vfs->ops->close(world.file.file);
    stele_buf_unref(world.bytes);
    stele_vfs_posix_free(world.vfs);
    stele_test_mem_check_empty(&world.mem);
    return unlink(world.pem) + unlink(world.data) + rmdir(world.dir);
}

static void turn(void)
{
    for (int i = 0; i < NETS; i++) {
        stele_loop_flush(world.loops[i]);
        stele_loop_run_once(world.loops[i], i == CLIENT ? 1 : 0);
    }
}

#define RUN_UNTIL(condition)                                                                                           \
    for (int turns_ = 0; !(condition); turn())                                                                         \
    assert_true(turns_++ < TURNS_MAX)

static enum stele_err start_connection(void)
{
    world.client = (struct end){.allowed = SIZE_MAX, .room_max = sizeof(world.client.room)};
    world.server = world.client;
    world.server.net = SERVER;
    return ops()->connect(stele_tcp_net(world.nets[CLIENT]), world.address, &handler, &world.client,
                          &world.client.conn);
}

static enum stele_err send_next(struct end *end, size_t bytes, bool is_file)
{
    const struct stele_piece of_file = {.file = &world.file, .pos = (int64_t)end->sent, .bytes = bytes};
    const struct stele_piece of_buffer = {.buf = world.bytes, .at = world.bytes->bytes + end->sent, .bytes = bytes};
    end->sent += bytes;
    end->queued += bytes;
    return ops()->send(end->conn, is_file ? &of_file : &of_buffer, 1);
}

/* The first byte is queued before the handshake. */
static void open_connection(void)
{
    assert_ok(start_connection());
    assert_ok(send_next(&world.client, 1, false));
    RUN_UNTIL(world.server.received == 1);
}

static void close_ends(void)
{
    struct end *ends[] = {&world.client, &world.server};
    for (size_t i = 0; i < STELE_ARRAY_LEN(ends); i++) {
        if (ends[i]->conn != NULL && !ends[i]->is_closed)
            ops()->close(ends[i]->conn, false);
        ends[i]->is_closed = true;
    }
    turn();
}

static size_t draw_size(size_t most)
{
    static const size_t bounds[] = {10, 1000, 20000, 400000};
    return stele_min_size(
        most, 1 + stele_prng_below(&world.prng, bounds[stele_prng_below(&world.prng, STELE_ARRAY_LEN(bounds))]));
}

/* Any mix of buffers and file ranges arrives in order in both directions, however the receivers pause. */
static void test_streams(void **state)
{
    struct end *ends[] = {&world.client, &world.server};
    (void)state;
    open_connection();
    world.client.allowed = world.server.allowed = 1;
    for (int turns = 0; world.client.received + world.server.received < 2 * FILE_BYTES; turns++, turn()) {
        struct end *end = ends[stele_prng_below(&world.prng, 2)];
        assert_true(turns < TURNS_MAX && !end->is_closed);
        for (int i = 0; i < 2 && end->sent < FILE_BYTES; i++)
            assert_ok(send_next(end, draw_size(FILE_BYTES - end->sent), stele_prng_below(&world.prng, 2) == 0));
        end->allowed += draw_size(SIZE_MAX);
        end->room_max = 100 + draw_size(sizeof(end->room) - 100);
        ops()->resume(end->conn);
    }
    assert_int_equal(world.client.queued + world.server.queued, 0);
}

/* The socket is empty after the first read, so nothing but resume or the move can deliver the rest. */
static void test_buffered_input(void **state)
{
    (void)state;
    open_connection();
    world.server.room_max = 50;
    for (int i = 0; i < 6; i++) {
        const size_t start = world.server.received;
        world.server.allowed = i % 2 == 0 ? start + 10 : SIZE_MAX;
        world.server.moves_at = i % 2 == 0 ? 0 : start + 10;
        for (int records = 0; records <= i; records++) {
            assert_ok(send_next(&world.client, 1000, false));
            stele_loop_flush(world.loops[CLIENT]);
        }
        RUN_UNTIL(world.server.received >= start + 10 && world.server.is_open);
        world.server.allowed = SIZE_MAX;
        ops()->resume(world.server.conn);
        RUN_UNTIL(world.server.received == world.client.sent);
    }
    assert_int_equal(world.server.net, OTHER);
    assert_string_equal(ops()->security(world.server.conn).subject, SUBJECT);
    assert_string_equal(ops()->security(world.server.conn).legacy_subject, LEGACY_SUBJECT);
    assert_true(ops()->security(world.client.conn).is_encrypted);
    assert_null(ops()->security(world.client.conn).subject);
    assert_ok(send_next(&world.server, 50000, true));
    RUN_UNTIL(world.client.received == 50000);
}

static void count_key_update(int is_sent, int version, int type, const void *bytes, size_t count, SSL *ssl, void *arg)
{
    (void)version;
    (void)ssl;
    *(int *)arg += !is_sent && type == SSL3_RT_HANDSHAKE && count > 0 && *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE;
}

/* In the middle of a stream, in either direction. */
static void test_a_worn_key_is_replaced(void **state)
{
    struct end *ends[] = {&world.client, &world.server};
    static int updates;
    updates = 0;
    open_connection();
    for (int i = 0; i < 2; i++) {
        struct end *sender = ends[i], *receiver = ends[1 - i];
        SSL_set_msg_callback(receiver->conn->tls->ssl, count_key_update);
        (void)SSL_set_msg_callback_arg(receiver->conn->tls->ssl, &updates);
        sender->conn->tls->key_bytes = STELE_TLS_KEY_BYTES_MAX - FILE_BYTES / 2;
        assert_ok(send_next(sender, FILE_BYTES - sender->sent, i == 0));
        RUN_UNTIL(receiver->received == FILE_BYTES);
        assert_int_equal(updates, strcmp(*state, "TLSv1.3") == 0 ? i + 1 : 0);
    }
}

/* Small pieces share records and one system call. */
static void test_batching(void **state)
{
    (void)state;
    open_connection();
    turn();
    for (int i = 0; i < 500; i++)
        assert_ok(send_next(&world.server, 100, i % 2 == 0));
    send_calls = 0;
    stele_loop_flush(world.loops[SERVER]);
    assert_int_equal(send_calls, 1);
    RUN_UNTIL(world.client.received == world.server.sent);
}

/* Ciphertext that the socket has not taken counts as queued, so an owner may drop the connection at 0. */
static void test_closing_loses_nothing(void **state)
{
    (void)state;
    for (int flushes = 0; flushes < 2; flushes++) {
        open_connection();
        world.client.allowed = 0;
        assert_ok(send_next(&world.server, FILE_BYTES, true));
        for (; !flushes && world.server.queued > 0; turn()) {
            world.client.allowed += 20000;
            ops()->resume(world.client.conn);
        }
        ops()->close(world.server.conn, flushes);
        world.client.allowed = SIZE_MAX;
        ops()->resume(world.client.conn);
        RUN_UNTIL(world.client.is_closed);
        assert_int_equal(world.client.received, FILE_BYTES);
        assert_int_equal(world.client.why, STELE_CLOSED);
    }
}

static void test_bad_ranges(void **state)
{
    enum { REVOKED, REVOKED_LATER, SHORT, UNREADABLE, CASES };
    (void)state;
    for (int fault = 0; fault < CASES; fault++) {
        open_connection();
        assert_ok(send_next(&world.server, 100, false));
        assert_ok(send_next(&world.server, FILE_BYTES - 100 + (fault == SHORT), true));
        if (fault == REVOKED_LATER) {
            world.client.allowed = 200;
            RUN_UNTIL(world.client.received == 200);
            world.client.allowed = SIZE_MAX;
            ops()->resume(world.client.conn);
        }
        world.file.is_revoked = fault <= REVOKED_LATER;
        fails_reads = fault == UNREADABLE;
        RUN_UNTIL(world.client.is_closed && world.server.is_closed);
        fails_reads = world.file.is_revoked = false;
        assert_int_equal(world.server.why, fault <= REVOKED_LATER ? STELE_CANCELLED : STELE_IO);
        assert_int_equal(world.file.is_bad, fault == UNREADABLE);
        assert_int_equal(world.file_refs, 0);
        if (fault == REVOKED || fault == UNREADABLE)
            assert_int_equal(world.client.received, 100);
        if (fault == REVOKED_LATER)
            assert_true(world.client.received < FILE_BYTES);
    }
}

/* The child must neither send nor end the parent's session. */
static void test_fork(void **state)
{
    int status = 0;
    (void)state;
    open_connection();
    const pid_t child = fork();
    if (child == 0) {
        send_calls = 0;
        const bool is_queued = send_next(&world.client, 100, false) == STELE_OK;
        (void)event_reinit(stele_loop_base(world.loops[CLIENT]));
        stele_loop_flush(world.loops[CLIENT]);
        _exit(is_queued && world.client.is_closed && send_calls == 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_ok(send_next(&world.client, 100, false));
    RUN_UNTIL(world.server.received == 101);
}

static void test_client_reloads_when_it_connects(void **state)
{
    (void)state;
    stele_test_certificate(world.pem, "renewed");
    open_connection();
    assert_string_equal(ops()->security(world.server.conn).subject, "CN=renewed,O=a\\,b");
    close_ends();
    assert_int_equal(truncate(world.pem, 100), 0);
    open_connection();
    assert_string_equal(ops()->security(world.server.conn).subject, "CN=renewed,O=a\\,b");
}

/* Whichever allocation fails, the client gets all of the response or is told that the connection has ended. */
static void test_no_memory(void **state)
{
    enum { BYTES = 600000 };
    (void)state;
    bool has_failed = true;
    open_connection(); /* so that the client's net has its scratch memory, and the numbering stays the same */
    close_ends();
    for (int64_t at = 1; has_failed; at++) {
        stele_test_mem_fail(&world.mem, at, false);
        bool is_good = start_connection() == STELE_OK;
        if (is_good) { /* it is accepted in this round, whatever becomes of the client */
            assert_int_equal(poll(&(struct pollfd){.fd = world.fd, .events = POLLIN}, 1, 60000), 1);
            stele_loop_run_once(world.loops[SERVER], 0);
        }
        is_good = is_good && send_next(&world.client, 40000, false) == STELE_OK;
        world.server.room_max = 1000;
        world.server.moves_at = 1;
        RUN_UNTIL(!is_good || world.client.is_closed || world.server.received == 40000);
        is_good = is_good && !world.client.is_closed && send_next(&world.server, BYTES, true) == STELE_OK;
        RUN_UNTIL(!is_good || world.client.is_closed || world.client.received == BYTES);
        has_failed = world.mem.has_failed;
        assert_true(has_failed || world.client.received == BYTES);
        stele_test_mem_fail(&world.mem, 0, false);
        close_ends();
        RUN_UNTIL(stele_tcp_count(world.nets[SERVER]) + stele_tcp_count(world.nets[OTHER]) == 0);
    }
}

/* Sends in pieces of up to `piece_max` bytes. Returns how often the server has read. */
static int send_expected(size_t bytes, size_t piece_max)
{
    int reads = 0;
    world.server.allowed = world.client.sent + bytes;
    ops()->resume(world.server.conn);
    while (world.client.sent < world.server.allowed) {
        const size_t before = world.server.received, piece = 1 + stele_prng_below(&world.prng, piece_max);
        assert_ok(send_next(&world.client, stele_min_size(piece, world.server.allowed - world.client.sent), false));
        turn();
        reads += world.server.received > before;
    }
    RUN_UNTIL(world.server.received == world.server.allowed);
    return reads;
}

/* The end of a large frame must arrive without further bytes, also through a buffer that is smaller than the mark. */
static void test_large_frames_are_read_in_batches(void **state)
{
    (void)state;
    handler.is_space_exact = true;
    for (int is_small = 0; is_small < 2; is_small++) {
        assert_true(!is_small || setsockopt(world.fd, SOL_SOCKET, SO_RCVBUF, &(int){40000}, sizeof(int)) == 0);
        assert_ok(start_connection());
        RUN_UNTIL(world.client.is_open && world.server.is_open);
        const int reads = send_expected(1 << 20, 4000); /* about 520 pieces, 80 of them in the last 160 KiB */
        assert_true(is_small || reads < 200);
        for (size_t bytes = 128000; bytes < 200000; bytes += 9000)
            (void)send_expected(bytes, 40000);
        close_ends();
    }
}

static void test_a_client_that_has_left_gets_no_handshake(void **state)
{
    (void)state;
    send_calls = 0;
    assert_ok(start_connection());
    for (int turns = 0; send_calls == 0; turns++) { /* until its hello has left */
        assert_true(turns < TURNS_MAX);
        stele_loop_flush(world.loops[CLIENT]);
        stele_loop_run_once(world.loops[CLIENT], 1);
    }
    ops()->close(world.client.conn, false);
    stele_loop_flush(world.loops[CLIENT]);
    stele_loop_run_once(world.loops[CLIENT], 1);
    send_calls = 0;
    RUN_UNTIL(world.server.is_closed);
    assert_int_equal(send_calls, 0);
}

/* A client must see the reset, and no close_notify before it. One that does not speak TLS must see no reset. */
static void test_resets(void **state)
{
    const struct stele_tcp_accept accept = {.fd = world.fd,
                                            .accepted = taken,
                                            .arg = &world.server,
                                            .limits = world.limits,
                                            .tls = world.tls,
                                            .resets = true};
    (void)state;
    stele_tcp_unserve(world.nets[SERVER]);
    assert_ok(stele_tcp_serve(world.nets[SERVER], &accept));
    open_connection();
    ops()->close(world.server.conn, true);
    RUN_UNTIL(world.client.is_closed);
    assert_int_equal(world.client.why, STELE_IO);

    stele_tcp_connect_with(world.nets[CLIENT], NULL);
    assert_ok(start_connection());
    memcpy(world.bytes->bytes, "\0\0\0\12\0\22\0\0", 8); /* the start of ApiVersions, which gets no alert */
    assert_ok(send_next(&world.client, 8, false));
    RUN_UNTIL(world.client.is_closed);
    assert_int_equal(world.client.why, STELE_CLOSED);
}

int main(void)
{
    static char old[] = "TLSv1.2", current[] = "TLSv1.3";
#define TEST(name)                                                                                                     \
    cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, old),                                              \
        cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, current)
    const struct CMUnitTest tests[] = {TEST(test_streams),
                                       TEST(test_buffered_input),
                                       TEST(test_a_worn_key_is_replaced),
                                       TEST(test_batching),
                                       TEST(test_large_frames_are_read_in_batches),
                                       TEST(test_closing_loses_nothing),
                                       TEST(test_bad_ranges),
                                       TEST(test_fork),
                                       cmocka_unit_test_prestate_setup_teardown(test_resets, setup, teardown, current),
                                       TEST(test_a_client_that_has_left_gets_no_handshake),
                                       TEST(test_client_reloads_when_it_connects),
                                       TEST(test_no_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
