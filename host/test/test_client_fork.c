/* A client that a process inherits, against a real steled. */
#include "host/test/real_node.h"

#include <linux/filter.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATIENCE_S = 60, PAUSE_US = 200000 };

static struct stele_client *client;
static struct stele_producer *producer;
static int stored, in_doubt;

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    stored += delivery->result.code == 0;
    in_doubt += delivery->is_in_doubt;
}

static void send_one(void)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    assert_int_equal(stele_producer_send(producer, &message, 0).code, 0);
}

static void store_one(void)
{
    const int before = stored;
    send_one();
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_true(stored > before);
}

/* A thread that is still starting may hold a lock of ASan, which the child would then never get. */
static void await_thread(const char *topic)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    struct stele_producer *other = stele_producer_open(client, NULL, NULL, NULL, NULL);
    char name[64];
    (void)snprintf(name, sizeof(name), "%s-start", topic);
    assert_int_equal(stele_topic_create(client, name, 1, NULL).code, 0);
    assert_int_equal(stele_producer_send_to(other, name, &message, 0).code, 0);
    assert_int_equal(real_node_await_end(name, 1), 1);
    stele_producer_free(other);
}

static void begin(const char *topic, const char *linger_ms)
{
    stored = in_doubt = 0;
    client = real_node_client(topic, 1, NULL);
    await_thread(topic);
    producer = stele_producer_new(client, topic, SETTINGS({"linger.ms", linger_ms}), delivered, NULL, NULL);
    store_one();
}

static void end(void)
{
    stele_producer_free(producer);
    stele_client_free(client);
}

static pid_t start_child(void (*run)(void))
{
    (void)fflush(NULL);
    const pid_t child = fork();
    if (child != 0)
        return child;
    (void)setenv("CMOCKA_TEST_ABORT", "1", 1);
    (void)alarm(PATIENCE_S);
    run();
    _exit(0);
}

static void await_child(pid_t child)
{
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void test_every_child_stores_its_record(void **state)
{
    pid_t children[4];
    (void)state;
    begin("children", "5");
    for (int i = 0; i < 3; i++)
        await_child(start_child(store_one));
    assert_int_equal(real_node_await_end("children", 0), 4);
    store_one();
    for (int i = 0; i < 4; i++)
        children[i] = start_child(store_one);
    store_one();
    for (int i = 0; i < 4; i++)
        await_child(children[i]);
    assert_int_equal(real_node_await_end("children", 0), 10);
    end();
}

static void carry_on(void)
{
    store_one();
    assert_int_equal(stored, 3);
    end();
}

static void test_a_child_that_carries_on_keeps_the_queued_record(void **state)
{
    (void)state;
    begin("alone", "100000");
    send_one();
    await_child(start_child(carry_on));
    store_one();
    assert_int_equal(stored, 2);
    assert_int_equal(in_doubt, 1);
    assert_int_equal(real_node_await_end("alone", 0), 4);
    end();
}

static void count_pending(void)
{
    assert_int_equal(stele_producer_pending(producer), 1);
}

static void test_a_brief_child_loses_no_record_of_its_parent(void **state)
{
    (void)state;
    begin("brief", "100000");
    send_one();
    await_child(start_child(count_pending));
    assert_int_equal(real_node_await_end("brief", 0), 2);
    end();
}

static struct stele_transactor *transactor;

static void commit(void)
{
    assert_int_equal(stele_transactor_commit(transactor, STELE_COMMIT_UNTIL_VISIBLE, -1).outcome, STELE_TXN_DONE);
}

/* The parent's I/O thread must not take the transactor while the child pauses. */
static void store_and_commit(void)
{
    store_one();
    (void)usleep(PAUSE_US);
    commit();
}

static void test_a_transaction_goes_to_the_process_that_uses_it(void **state)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    (void)state;
    begin("transaction", "5");
    transactor = stele_transactor_new(client, "id", NULL, NULL);
    struct stele_producer *inside = stele_transactor_producer_new(transactor, "transaction", NULL, NULL, NULL, NULL);
    assert_int_equal(stele_transactor_init(transactor, -1).outcome, STELE_TXN_DONE);
    assert_int_equal(stele_transactor_begin(transactor).outcome, STELE_TXN_DONE);
    assert_int_equal(stele_producer_send(inside, &message, 0).code, 0);
    await_child(start_child(store_one));
    commit();
    assert_int_equal(stele_transactor_begin(transactor).outcome, STELE_TXN_DONE);
    assert_int_equal(stele_producer_send(inside, &message, 0).code, 0);
    await_child(start_child(store_and_commit));
    assert_int_equal(stele_transactor_commit(transactor, 0, -1).outcome, STELE_TXN_UNKNOWN_FENCED);
    assert_int_equal(real_node_await_end("transaction", 7), 7); /* with two markers */
    stele_producer_free(inside);
    stele_transactor_free(transactor);
    end();
}

static void send_without_polling(void)
{
    send_one();
    assert_int_equal(real_node_await_end("daemon", 2), 2);
}

static void test_a_child_gets_its_own_thread(void **state)
{
    (void)state;
    begin("daemon", "5");
    await_child(start_child(send_without_polling));
    end();
}

static void run_a_program(void)
{
    execl("/bin/true", "true", (char *)NULL);
    fail();
}

static void test_the_parent_goes_on_without_a_call(void **state)
{
    (void)state;
    begin("parent", "300");
    send_one();
    await_child(start_child(run_a_program));
    await_child(start_child(end));
    assert_int_equal(real_node_await_end("parent", 2), 2);
    store_one();
    assert_int_equal(stored, 3);
    end();
}

static struct stele_group_consumer *member, *unused;
static char unused_id[64];

static void use_the_parents_member(void)
{
    struct stele_record_view record;
    assert_non_null(strstr(stele_group_consumer_next(member, 0, &record, NULL).text, "fork"));
    assert_non_null(strstr(
        stele_group_consumer_commit(member, &(struct stele_topic_offset){"member", 0, 9, NULL}, 1).text, "fork"));
    assert_non_null(strstr(stele_group_consumer_subscribe_pattern(member, ".*").text, "fork"));
    assert_string_not_equal(stele_group_consumer_member_id(unused), unused_id);
    stele_group_consumer_free(unused);
    store_one();
    (void)stele_group_consumer_close(member, -1);
    stele_group_consumer_free(member);
    end();
}

static void test_a_member_stays_with_the_parent(void **state)
{
    struct stele_record_view record;
    (void)state;
    begin("member", "5");
    member = stele_group_consumer_new(client, SETTINGS({"group.id", "g"}, {"auto.offset.reset", "earliest"}), NULL);
    assert_int_equal(stele_group_consumer_subscribe(member, (const char *const[]){"member", NULL}).code, 0);
    assert_int_equal(stele_group_consumer_next(member, PATIENCE_S * 1000, &record, NULL).code, 0);
    unused = stele_group_consumer_new(client, SETTINGS({"group.id", "g"}), NULL);
    (void)snprintf(unused_id, sizeof(unused_id), "%s", stele_group_consumer_member_id(unused));
    await_child(start_child(use_the_parents_member));
    stele_group_consumer_free(unused);
    assert_int_equal(stele_group_consumer_next(member, PATIENCE_S * 1000, &record, NULL).code, 0);
    assert_int_equal(record.offset, 1);
    assert_int_equal(stele_group_consumer_close(member, -1).code, 0);
    stele_group_consumer_free(member);
    end();
}

static sem_t is_inside, may_return;

static void block(void *arg, const struct stele_delivery *delivery)
{
    (void)arg, (void)delivery;
    (void)sem_post(&is_inside);
    (void)sem_wait(&may_return);
}

static void *flush(void *arg)
{
    (void)stele_producer_flush(arg, -1);
    return NULL;
}

static void expect_refusals(void)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    assert_non_null(strstr(stele_producer_send(producer, &message, 0).text, "create a new client"));
    assert_int_equal(stele_topic_delete(client, "busy").code, STELE_ERR_INVALID_ARGUMENT);
    end();
}

static void test_a_fork_during_a_call_of_another_thread(void **state)
{
    pthread_t thread;
    (void)state;
    assert_int_equal(sem_init(&is_inside, 0, 0) | sem_init(&may_return, 0, 0), 0);
    client = real_node_client("busy", 1, NULL);
    await_thread("busy");
    producer = stele_producer_new(client, "busy", NULL, block, NULL, NULL);
    send_one();
    assert_int_equal(pthread_create(&thread, NULL, flush, producer), 0);
    assert_int_equal(sem_wait(&is_inside), 0);
    await_child(start_child(expect_refusals));
    assert_int_equal(sem_post(&may_return), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(stele_topic_delete(client, "busy").code, 0);
    end();
}

static int tcp_state(int fd)
{
    struct tcp_info info;
    socklen_t bytes = sizeof(info);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 ? info.tcpi_state : -1;
}

/* Sends a record whose TCP acknowledgement is lost. Returns a second descriptor of its socket, as a child has. */
static int send_unacknowledged(const char *topic, const char *acks)
{
    enum { FDS_MAX = 256, VALUE_BYTES = 4000 };
    static const char value[VALUE_BYTES];
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog filter = {.len = 1, .filter = &drop};
    struct stele_message message = STELE_MESSAGE_INIT;
    message.value = value;
    message.value_bytes = sizeof(value);
    client = real_node_client(topic, 1, SETTINGS({"io.thread", "false"}));
    producer = stele_producer_new(client, topic, SETTINGS({"acks", acks}, {"compression.type", "none"}), delivered,
                                  NULL, NULL);
    store_one();
    for (int fd = 3; fd < FDS_MAX; fd++) {
        if (tcp_state(fd) == TCP_ESTABLISHED)
            assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)), 0);
    }
    assert_int_equal(stele_producer_send(producer, &message, 0).code, 0);
    for (int round = 0;; round++) {
        assert_true(round < PATIENCE_S * 100);
        (void)stele_client_poll(client, 10);
        for (int fd = 3, bytes = 0; fd < FDS_MAX; fd++) {
            if (tcp_state(fd) == TCP_ESTABLISHED && ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > VALUE_BYTES)
                return dup(fd);
        }
    }
}

static void test_only_the_owner_of_a_socket_discards_its_request(void **state)
{
    (void)state;
    const int fd = send_unacknowledged("discarded", "all");
    await_child(start_child(end));
    assert_int_equal(tcp_state(fd), TCP_ESTABLISHED);
    count_pending(); /* the parent claims the client */
    end();
    assert_int_equal(tcp_state(fd), TCP_CLOSE);
    close(fd);
}

static void test_records_without_acks_are_not_discarded(void **state)
{
    (void)state;
    const int fd = send_unacknowledged("kept", "0");
    end();
    assert_int_equal(tcp_state(fd), TCP_ESTABLISHED);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_child_stores_its_record),
        cmocka_unit_test(test_a_child_that_carries_on_keeps_the_queued_record),
        cmocka_unit_test(test_a_brief_child_loses_no_record_of_its_parent),
        cmocka_unit_test(test_a_transaction_goes_to_the_process_that_uses_it),
        cmocka_unit_test(test_a_child_gets_its_own_thread),
        cmocka_unit_test(test_the_parent_goes_on_without_a_call),
        cmocka_unit_test(test_a_member_stays_with_the_parent),
        cmocka_unit_test(test_a_fork_during_a_call_of_another_thread),
        cmocka_unit_test(test_only_the_owner_of_a_socket_discards_its_request),
        cmocka_unit_test(test_records_without_acks_are_not_discarded),
    };
    return cmocka_run_group_tests(tests, real_node_start, real_node_stop);
}
