/* Several threads on one client, its I/O thread and the wake-up, against a real steled. It also runs under TSan. */
#include "host/test/real_node.h"

#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { THREADS = 4, RECORDS = 2000, JOBS = 200, PATIENCE_MS = 60000 };

static struct stele_client *client;
static struct stele_producer *producer;
static _Atomic bool is_over;
static _Atomic uint64_t stored[THREADS];
static int callbacks; /* not atomic: callbacks never overlap */

static pthread_t start(void *(*run)(void *arg), void *arg)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, run, arg), 0);
    return thread;
}

static void join(pthread_t thread)
{
    assert_int_equal(pthread_join(thread, NULL), 0);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    assert_string_equal(delivery->result.text, "");
    assert_int_equal(delivery->tag / THREADS, stored[delivery->tag % THREADS]++);
    callbacks++;
}

static void begin(const char *topic, const struct stele_setting *settings)
{
    for (int i = 0; i < THREADS; i++)
        stored[i] = 0;
    callbacks = 0;
    is_over = false;
    client = real_node_client(topic, 1, settings);
    producer = stele_producer_new(client, topic, NULL, delivered, NULL, NULL);
}

static void end(void)
{
    stele_producer_free(producer);
    stele_client_free(client);
}

static void send_one(uint64_t sender, uint64_t number)
{
    static const char value[100];
    struct stele_message message = STELE_MESSAGE_INIT;
    struct stele_result result;
    message.value = value;
    message.value_bytes = sizeof(value);
    while ((result = stele_producer_send(producer, &message, number * THREADS + sender)).code == STELE_ERR_NO_MEMORY)
        (void)stele_client_poll(client, 10);
    assert_string_equal(result.text, "");
}

/* The I/O thread */

static void test_a_record_is_stored_without_a_poll(void **state)
{
    (void)state;
    begin("quiet", NULL);
    for (uint64_t i = 0; i < 3; i++) {
        send_one(0, i);
        assert_int_equal(real_node_await_end("quiet", (int64_t)i + 1), i + 1);
    }
    assert_int_equal(callbacks, 0);
    assert_int_equal(stele_producer_pending(producer), 3);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(callbacks, 3);
    end();
}

/* The threads that have started since `before` was listed. */
static int new_threads(char before[4096])
{
    char name[NAME_MAX + 3];
    int count = 0;
    DIR *tasks = opendir("/proc/self/task");
    for (const struct dirent *task = NULL; tasks != NULL && (task = readdir(tasks)) != NULL;) {
        (void)snprintf(name, sizeof(name), "<%s>", task->d_name);
        count += strstr(before, name) == NULL;
        (void)snprintf(before + strlen(before), 4096 - strlen(before), "%s", name);
    }
    assert_true(tasks != NULL && closedir(tasks) == 0);
    return count;
}

static void expect_threads(const char *topic, const struct stele_setting *settings, int count)
{
    char before[4096] = "";
    (void)new_threads(before);
    begin(topic, settings);
    send_one(0, 0);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(new_threads(before), count);
    end();
}

static void test_the_thread_can_be_turned_off(void **state)
{
    (void)state;
    expect_threads("off", SETTINGS({"io.thread", "false"}), 0);
    assert_int_equal(setenv("STELE_IO_THREAD", "false", 1), 0);
    expect_threads("off-by-environment", NULL, 0);
    expect_threads("on-by-setting", SETTINGS({"io.thread", "true"}), 1);
    assert_int_equal(unsetenv("STELE_IO_THREAD"), 0);
}

/* The record's connection is opened by the thread, so it is not among those that the descriptor covers. */
static void test_a_delivery_makes_the_descriptor_readable(void **state)
{
    (void)state;
    begin("loop", NULL);
    struct pollfd waited = {.fd = stele_client_fd(client), .events = POLLIN};
    send_one(0, 0);
    while (callbacks == 0) {
        assert_int_equal(poll(&waited, 1, PATIENCE_MS), 1);
        do
            (void)stele_client_poll(client, 0);
        while (stele_client_wait_ms(client) == 0);
    }
    end();
}

static void *send_and_poll(void *arg)
{
    send_one(0, 0);
    (void)stele_client_poll(arg, 0);
    return NULL;
}

static void test_a_loop_learns_of_the_deadline_of_another_thread(void **state)
{
    (void)state;
    begin("deadline", SETTINGS({"io.thread", "false"}, {"linger.ms", "60000"}));
    struct pollfd waited = {.fd = stele_client_fd(client), .events = POLLIN};
    while (stele_client_wait_ms(client) == 0 || poll(&waited, 1, 0) > 0)
        (void)stele_client_poll(client, 0);
    join(start(send_and_poll, client));
    assert_int_equal(poll(&waited, 1, 0), 1);
    end();
}

/* Several threads */

static void *send_and_flush(void *arg)
{
    const uint64_t sender = (uint64_t)((_Atomic uint64_t *)arg - stored);
    for (uint64_t i = 1; i <= RECORDS; i++) {
        send_one(sender, i - 1);
        if (i % 250 != 0)
            continue;
        assert_int_equal(stele_producer_flush(producer, PATIENCE_MS).code, 0);
        assert_int_equal(stored[sender], i);
    }
    return NULL;
}

static void count_delivery(void *arg, const struct stele_delivery *delivery)
{
    (void)delivery;
    ++*(int *)arg;
}

/* It also frees producers whose callbacks other threads may be running. */
static void *administer(void *topic)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    while (!is_over) {
        struct stele_topics *topics = NULL;
        int *count = calloc(1, sizeof(*count));
        struct stele_producer *other =
            stele_producer_new(client, topic, SETTINGS({"linger.ms", "0"}), count_delivery, count, NULL);
        assert_int_equal(stele_producer_send(other, &message, 0).code, 0);
        assert_int_equal(stele_topic_list(client, &topics).code, 0);
        stele_topics_free(topics);
        (void)stele_client_poll(client, 5);
        stele_producer_free(other);
        free(count);
    }
    return NULL;
}

static void *keep_polling(void *arg)
{
    while (!is_over)
        (void)stele_client_poll(arg, 100);
    return NULL;
}

static void send_from_threads(const char *topic, const struct stele_setting *settings)
{
    pthread_t senders[THREADS];
    char other[64];
    begin(topic, settings);
    (void)snprintf(other, sizeof(other), "%s-other", topic);
    assert_int_equal(stele_topic_create(client, other, 1, NULL).code, 0);
    const pthread_t poller = start(keep_polling, client), admin = start(administer, other);
    for (int i = 0; i < THREADS; i++)
        senders[i] = start(send_and_flush, &stored[i]);
    for (int i = 0; i < THREADS; i++)
        join(senders[i]);
    is_over = true;
    join(poller);
    join(admin);
    assert_int_equal(callbacks, THREADS * RECORDS);
    assert_int_equal(real_node_await_end(topic, 0), THREADS * RECORDS);
    end();
}

static void test_threads_send_flush_and_administer(void **state)
{
    (void)state;
    send_from_threads("plain", SETTINGS({"buffer.memory", "65536"}));
    send_from_threads("compressed", SETTINGS({"compression.type", "zstd"}, {"batch.size", "4000"}));
    send_from_threads("unthreaded", SETTINGS({"io.thread", "false"}));
}

/* A pool's queue is a pipe of offsets or lists. */
static int queue[2];
static _Atomic int finished;

static void start_pool(const char *topic, void *(*work)(void *consumer), void *consumer, pthread_t *out_workers)
{
    for (uint64_t i = 0; i < JOBS; i++)
        send_one(0, i);
    assert_int_equal(real_node_await_end(topic, JOBS), JOBS);
    assert_int_equal(pipe(queue), 0);
    finished = 0;
    for (int i = 0; i < THREADS; i++)
        out_workers[i] = start(work, consumer);
}

static void stop_pool(const pthread_t *workers)
{
    close(queue[1]);
    for (int i = 0; i < THREADS; i++)
        join(workers[i]);
    close(queue[0]);
    assert_int_equal(finished, JOBS);
}

static void *commit_jobs(void *consumer)
{
    for (int64_t offset = 0; read(queue[0], &offset, sizeof(offset)) > 0; finished++) {
        const struct stele_topic_offset next = {"commits", 0, offset + 1, NULL};
        assert_string_equal(stele_group_consumer_commit_async(consumer, NULL, 0, NULL, NULL).text, "");
        assert_string_equal(stele_group_consumer_commit(consumer, &next, 1).text, "");
    }
    return NULL;
}

static void test_threads_commit_beside_next(void **state)
{
    pthread_t workers[THREADS];
    struct stele_record_view record;
    (void)state;
    begin("commits", SETTINGS({"compression.type", "lz4"}, {"batch.size", "1000"}));
    struct stele_group_consumer *consumer = stele_group_consumer_new(
        client, SETTINGS({"group.id", "pool"}, {"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"}),
        NULL);
    assert_int_equal(stele_group_consumer_subscribe(consumer, (const char *const[]){"commits", NULL}).code, 0);
    start_pool("commits", commit_jobs, consumer, workers);
    while (finished < JOBS) {
        if (stele_group_consumer_next(consumer, 100, &record, NULL).code == 0)
            assert_int_equal(write(queue[1], &record.offset, sizeof(record.offset)), sizeof(record.offset));
    }
    stop_pool(workers);
    assert_int_equal(stele_group_consumer_close(consumer, -1).code, 0);
    stele_group_consumer_free(consumer);
    end();
}

static void *store_lists(void *consumer)
{
    struct stele_consumer_stats stats;
    for (void *taken = NULL; read(queue[0], &taken, sizeof(taken)) > 0;) {
        struct stele_record_list *list = taken;
        const struct stele_topic_offset next = {list->topic, list->partition, list->next_offset, NULL};
        const int count = (int)list->count;
        assert_int_equal(*(const char *)list->records[0].value, 0);
        assert_string_equal(stele_group_consumer_store_offsets(consumer, &next, 1).text, "");
        stele_record_list_free(list);
        assert_int_equal(stele_group_consumer_statistics(consumer, &stats, sizeof(stats)).code, 0);
        finished += count;
    }
    return NULL;
}

static void test_threads_keep_records_and_store_offsets(void **state)
{
    pthread_t workers[THREADS];
    struct stele_record_list *list = NULL;
    (void)state;
    begin("lists", SETTINGS({"compression.type", "lz4"}, {"batch.size", "1000"}));
    struct stele_group_consumer *consumer = stele_group_consumer_new(
        client,
        SETTINGS({"group.id", "lists"}, {"auto.offset.reset", "earliest"}, {"enable.auto.offset.store", "false"}),
        NULL);
    assert_int_equal(stele_group_consumer_subscribe(consumer, (const char *const[]){"lists", NULL}).code, 0);
    start_pool("lists", store_lists, consumer, workers);
    while (finished < JOBS) {
        if (stele_group_consumer_next_batch(consumer, 100, 3, &list).code == 0)
            assert_int_equal(write(queue[1], &list, sizeof(void *)), sizeof(void *));
    }
    stop_pool(workers);
    assert_int_equal(stele_group_consumer_close(consumer, -1).code, 0);
    stele_group_consumer_free(consumer);
    end();
}

static void *accept_jobs(void *consumer)
{
    for (int64_t offset = 0; read(queue[0], &offset, sizeof(offset)) > 0; finished++) {
        assert_string_equal(stele_share_consumer_acknowledge(consumer, "jobs", 0, offset, STELE_ACK_ACCEPT).text, "");
        assert_string_equal(stele_share_consumer_commit(consumer, -1).text, "");
    }
    return NULL;
}

static void test_threads_acknowledge_beside_next(void **state)
{
    pthread_t workers[THREADS];
    const struct stele_share_record *job = NULL;
    (void)state;
    begin("jobs", NULL);
    assert_int_equal(stele_config_alter(client, STELE_CONFIG_GROUP, "workers",
                                        SETTINGS({"share.auto.offset.reset", "earliest"}), false)
                         .code,
                     0);
    struct stele_share_consumer *consumer = stele_share_consumer_new(client, SETTINGS({"group.id", "workers"}), NULL);
    assert_int_equal(stele_share_consumer_subscribe(consumer, (const char *const[]){"jobs", NULL}).code, 0);
    start_pool("jobs", accept_jobs, consumer, workers);
    while (finished < JOBS) {
        if (stele_share_consumer_next(consumer, 100, &job).code == 0)
            assert_int_equal(write(queue[1], &job->view.offset, sizeof(int64_t)), sizeof(int64_t));
    }
    stop_pool(workers);
    assert_int_equal(stele_share_consumer_close(consumer, -1).code, 0);
    stele_share_consumer_free(consumer);
    end();
}

/* The wake-up */

static void wake(int number)
{
    (void)number;
    stele_client_wake(client);
}

static void *wait_in_flush(void *arg)
{
    assert_int_equal(stele_producer_flush(arg, -1).code, STELE_ERR_CANCELLED);
    finished++;
    return NULL;
}

static void *wait_in_next(void *arg)
{
    struct stele_record_view record;
    assert_int_equal(stele_consumer_next(arg, INT32_MAX, &record).code, STELE_ERR_CANCELLED);
    finished++;
    return NULL;
}

static void *wait_in_admin(void *arg)
{
    struct stele_topics *topics = NULL;
    assert_int_equal(stele_topic_list(arg, &topics).code, STELE_ERR_CANCELLED);
    finished++;
    return NULL;
}

/* The signal repeats, because a thread may not have begun its call yet. */
static void test_a_signal_handler_ends_every_wait(void **state)
{
    struct sigaction before;
    (void)state;
    begin("frozen", NULL);
    struct stele_consumer *consumer = stele_consumer_new(client, "frozen", NULL, NULL);
    assert_int_equal(stele_consumer_assign(consumer, 0, 0).code, 0);
    real_node_freeze(true);
    send_one(0, 0);
    finished = 0;
    assert_int_equal(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = wake}, &before), 0);
    const pthread_t threads[] = {start(wait_in_flush, producer), start(wait_in_next, consumer),
                                 start(wait_in_admin, client)};
    while (finished < 3) {
        (void)poll(NULL, 0, 50);
        assert_int_equal(raise(SIGUSR1), 0);
    }
    for (int i = 0; i < 3; i++)
        join(threads[i]);
    assert_int_equal(sigaction(SIGUSR1, &before, NULL), 0);
    real_node_freeze(false);
    assert_int_equal(stele_producer_flush(producer, -1).code, 0);
    assert_int_equal(callbacks, 1);
    stele_consumer_free(consumer);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_is_stored_without_a_poll),
        cmocka_unit_test(test_the_thread_can_be_turned_off),
        cmocka_unit_test(test_a_delivery_makes_the_descriptor_readable),
        cmocka_unit_test(test_a_loop_learns_of_the_deadline_of_another_thread),
        cmocka_unit_test(test_threads_send_flush_and_administer),
        cmocka_unit_test(test_threads_commit_beside_next),
        cmocka_unit_test(test_threads_keep_records_and_store_offsets),
        cmocka_unit_test(test_threads_acknowledge_beside_next),
        cmocka_unit_test(test_a_signal_handler_ends_every_wait),
    };
    (void)setenv("CMOCKA_TEST_ABORT", "1", 1); /* cmocka cannot unwind another thread */
    (void)alarm(10 * PATIENCE_MS / 1000);
    return cmocka_run_group_tests(tests, real_node_start, real_node_stop);
}
