/* The client share of the descriptor budget, used by two nets as by two shards. */
#include "base/test/support.h"
#include "host/net/conn_limits.h"
#include "host/net/tcp.h"
#include "host/system/loop.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { NETS = 2, CLIENTS_MAX = 16, ROUNDS_MAX = 2000 };

struct client {
    int fd;
    struct stele_conn *conn;
    bool is_closed;
};

static struct {
    struct stele_test_mem mem;
    struct stele_loop *loop;
    struct stele_tcp *nets[NETS];
    int fds[NETS];
    int32_t ports[NETS];
    struct stele_conn_limits *limits;
    struct stele_conn_slots slots;
    struct client clients[CLIENTS_MAX];
    int client_count;
    uint8_t buffer[16];
} world;

static void on_space(void *arg, uint8_t **out_at, size_t *out_bytes)
{
    (void)arg;
    *out_at = world.buffer;
    *out_bytes = sizeof(world.buffer);
}

static void on_bytes(void *arg, size_t count)
{
    (void)arg;
    (void)count;
}

static void on_closed(void *arg, enum stele_err why)
{
    (void)why;
    ((struct client *)arg)->is_closed = true;
}

static enum stele_err on_accepted(void *arg, struct stele_conn *conn, const struct stele_conn_handler **out_handler,
                                  void **out_arg)
{
    static const struct stele_conn_handler handler = {
        .space = on_space, .received = on_bytes, .sent = on_bytes, .closed = on_closed};
    (void)arg;
    world.clients[world.client_count].conn = conn;
    *out_handler = &handler;
    *out_arg = &world.clients[world.client_count++];
    return STELE_OK;
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof(world));
    stele_test_mem_init(&world.mem);
    world.loop = stele_loop_new(&(struct stele_loop_options){.mem = &world.mem.mem});
    world.limits = stele_conn_limits_new(&world.mem.mem);
    world.slots.clients.max = CLIENTS_MAX;
    for (int i = 0; i < NETS; i++) {
        struct stele_error error;
        world.nets[i] = stele_tcp_new(world.loop);
        assert_ok(stele_tcp_bind("127.0.0.1:0", &world.fds[i], &world.ports[i], &error));
        assert_ok(stele_tcp_listen(world.fds[i]));
        struct stele_tcp_accept accept = {.fd = world.fds[i],
                                          .accepted = on_accepted,
                                          .limits = world.limits,
                                          .slots = &world.slots,
                                          .is_for_peers = true};
        assert_ok(stele_tcp_serve(world.nets[i], &accept));
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < NETS; i++) {
        stele_tcp_free(world.nets[i]);
        close(world.fds[i]);
    }
    for (int i = 0; i < world.client_count; i++)
        close(world.clients[i].fd);
    stele_conn_limits_free(world.limits);
    stele_loop_free(world.loop);
    stele_test_mem_check_empty(&world.mem);
    return 0;
}

/* From 127.0.0.HOST. */
static struct client *connect_to(int net, uint32_t host)
{
    const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + host)};
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)world.ports[net])};
    int index = world.client_count;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    world.clients[index].fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(world.clients[index].fd >= 0);
    assert_int_equal(bind(world.clients[index].fd, (const struct sockaddr *)(const void *)&from, sizeof(from)), 0);
    assert_int_equal(connect(world.clients[index].fd, (const struct sockaddr *)(const void *)&to, sizeof(to)), 0);
    for (int round = 0; round < ROUNDS_MAX && world.client_count == index; round++)
        stele_loop_run_once(world.loop, 5);
    assert_int_equal(world.client_count, index + 1);
    return &world.clients[index];
}

static void test_lower_limit_keeps_the_oldest_connections_of_all_nets(void **state)
{
    enum { KEPT = 3 };
    (void)state;
    for (int i = 0; i < CLIENTS_MAX; i++)
        (void)connect_to(i % NETS, 1);
    world.slots.clients.max = KEPT;
    for (int i = 0; i < NETS; i++)
        stele_tcp_shed(world.nets[i], &world.slots);
    stele_loop_run_once(world.loop, 0);
    assert_int_equal(world.slots.clients.used, KEPT);
    for (int i = 0; i < CLIENTS_MAX; i++)
        assert_int_equal(world.clients[i].is_closed, i >= KEPT);
}

static enum stele_conn_admission admit(const struct client *client, enum stele_conn_role role)
{
    assert_false(client->is_closed);
    return stele_tcp_net(world.nets[0])->ops->admit(client->conn, role);
}

static void allow_one_client(void)
{
    stele_conn_limits_set_max(world.limits, 1);
    world.slots.peers.max = 2;
    world.slots.pending_max = 4;
}

static void test_nodes_have_a_bounded_share_beside_the_limit(void **state)
{
    (void)state;
    allow_one_client();
    assert_int_equal(admit(connect_to(0, 1), STELE_CONN_OF_PEER), STELE_CONN_ADMITTED);
    assert_int_equal(admit(connect_to(0, 1), STELE_CONN_OF_CLIENT), STELE_CONN_ADMITTED);
    assert_int_equal(admit(connect_to(0, 1), STELE_CONN_OF_CLIENT), STELE_CONN_EXCEEDS_LIMIT);
    assert_int_equal(admit(connect_to(0, 1), STELE_CONN_OF_PEER), STELE_CONN_ADMITTED);
    assert_int_equal(admit(connect_to(0, 1), STELE_CONN_OF_PEER), STELE_CONN_EXCEEDS_LIMIT);
}

static void test_clients_cannot_keep_the_reserve(void **state)
{
    (void)state;
    allow_one_client();
    const struct client *served = connect_to(0, 1), *doctor = NULL, *silent = NULL;
    for (int i = 0; i < 6; i++) {
        doctor = connect_to(0, 1);
        assert_int_equal(admit(doctor, STELE_CONN_OF_ADMIN), STELE_CONN_ADMITTED);
    }
    const struct client *node = connect_to(0, 2);
    for (int i = 0; i < 6; i++)
        silent = connect_to(0, 1);
    assert_int_equal(stele_tcp_count(world.nets[0]), 1 + world.slots.pending_max);
    assert_int_equal(admit(node, STELE_CONN_OF_PEER), STELE_CONN_ADMITTED);
    for (int second = 1; second <= 31; second++) {
        stele_tcp_shed(world.nets[0], &world.slots);
        assert_int_equal(silent->is_closed, second > 1);
        assert_int_equal(doctor->is_closed, second > 30);
    }
    assert_false(served->is_closed || node->is_closed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_lower_limit_keeps_the_oldest_connections_of_all_nets, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nodes_have_a_bounded_share_beside_the_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(test_clients_cannot_keep_the_reserve, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
