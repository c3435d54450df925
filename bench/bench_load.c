/* The load generator of vs_kafka.py: the same workloads through librdkafka, libstele or the NATS C client.
 *
 *   bench_load kafka|stele|nats SERVERS TOPIC COMMAND [--OPTION=N]... [NAME=VALUE]...
 *
 * COMMAND is version, create, delete, describe, produce or consume. NAME=VALUE is a topic setting for create and a
 * client setting for produce and consume. struct options lists the options. produce and consume connect, print "ready"
 * and wait for a line on standard input, so that the caller can sample the servers' CPU time around the measured part
 * alone. Results are one line of JSON. */
#include "bench/bench_load.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { SETTINGS_MAX = 32, PRODUCERS_MAX = 64, VALUE_BYTES_MAX = 65536, POLL_EVERY = 1024, HEAP_KEPT_BYTES = 16 << 20 };

struct options {
    int64_t partitions, replicas;
    int64_t records;   /* of each producer, or to consume */
    int64_t ms;        /* a producer also stops after this time */
    int64_t size;      /* of a value, in bytes */
    int64_t producers; /* each has its own client and thread */
    int64_t threads;   /* that share each producer; several send whole multiples of POLL_EVERY records */
    int64_t window;    /* most unacknowledged records of a producer */
    int64_t rate;      /* records per second, with one producer and one partition; 0: unlimited */
};

struct producer {
    struct load_client client; /* first, so that load_acknowledged can cast */
    const struct load_backend *backend;
    const struct options *options;
    int64_t sent, acknowledged;
    _Atomic int64_t shared_sent, shared_acknowledged; /* instead, with several threads */
    double start_s;
    double *latency_s; /* of each record if there is a rate, else NULL */
    pthread_t thread;
};

struct stopwatch {
    double wall_s, cpu_s;
};

static char value[VALUE_BYTES_MAX];

void load_fail(const char *message)
{
    (void)fprintf(stderr, "bench_load: %s\n", message);
    _exit(1); /* exit handlers would race with the client threads */
}

static double now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static struct stopwatch stopwatch_now(void)
{
    struct timespec cpu;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    return (struct stopwatch){now_s(), (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9};
}

/* The caller closes the JSON object. */
static void print_totals(struct stopwatch start, int64_t records)
{
    struct stopwatch end = stopwatch_now();
    printf("{\"records\": %lld, \"seconds\": %.6f, \"client_cpu\": %.6f", (long long)records, end.wall_s - start.wall_s,
           end.cpu_s - start.cpu_s);
}

static void wait_for_caller(void)
{
    if (puts("ready") == EOF || fflush(stdout) != 0 || getchar() == EOF)
        load_fail("the caller is gone");
}

static double scheduled_s(const struct producer *producer, int64_t record)
{
    return producer->start_s + (double)record / (double)producer->options->rate;
}

/* Latency counts from the scheduled send time, so a stall also counts against the records that it delays. One
 * partition acknowledges records in order. */
void load_acknowledged(struct load_client *client)
{
    struct producer *producer = (struct producer *)client;
    if (producer->options->threads > 1) {
        producer->shared_acknowledged++;
        return;
    }
    if (producer->latency_s != NULL)
        producer->latency_s[producer->acknowledged] = now_s() - scheduled_s(producer, producer->acknowledged);
    producer->acknowledged++;
}

static void send_record(struct producer *producer)
{
    int partition = (int)(producer->sent++ % producer->options->partitions);
    producer->backend->send(&producer->client, partition, value, (size_t)producer->options->size);
}

/* Both libraries take timeouts in whole milliseconds, so this polls only while a record is unacknowledged. */
static void wait_until(struct producer *producer, double due_s)
{
    while (producer->sent > producer->acknowledged && now_s() < due_s)
        producer->backend->poll(&producer->client, 1);
    struct timespec due = {.tv_sec = (time_t)due_s};
    due.tv_nsec = (long)((due_s - (double)due.tv_sec) * 1e9);
    (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
}

static void *run_producer(void *arg)
{
    struct producer *producer = arg;
    const struct options *options = producer->options;
    double end_s = producer->start_s + (double)options->ms / 1000;
    while (producer->sent < options->records && now_s() < end_s) {
        if (options->rate > 0)
            wait_until(producer, scheduled_s(producer, producer->sent));
        send_record(producer);
        if (options->rate > 0 || producer->sent % POLL_EVERY == 0)
            producer->backend->poll(&producer->client, 0);
        while (producer->sent - producer->acknowledged >= options->window)
            producer->backend->poll(&producer->client, 100);
    }
    producer->backend->flush(&producer->client);
    return NULL;
}

static void *run_sharing_thread(void *arg)
{
    struct producer *producer = arg;
    const struct options *options = producer->options;
    double end_s = producer->start_s + (double)options->ms / 1000;
    while (producer->shared_sent < options->records && now_s() < end_s) {
        producer->shared_sent += POLL_EVERY;
        for (int i = 0; i < POLL_EVERY; i++)
            producer->backend->send(&producer->client, i % (int)options->partitions, value, (size_t)options->size);
        producer->backend->poll(&producer->client, 0);
        while (producer->shared_sent - producer->shared_acknowledged >= options->window)
            producer->backend->poll(&producer->client, 10);
    }
    return NULL;
}

static void *run_shared_producer(void *arg)
{
    struct producer *producer = arg;
    pthread_t threads[PRODUCERS_MAX];
    const int64_t count = producer->options->threads;
    producer->shared_acknowledged = 0;
    for (int64_t i = 0; i < count; i++) {
        if (pthread_create(&threads[i], NULL, run_sharing_thread, producer) != 0)
            load_fail("cannot start a thread");
    }
    for (int64_t i = 0; i < count; i++)
        (void)pthread_join(threads[i], NULL);
    producer->backend->flush(&producer->client);
    producer->acknowledged = producer->shared_acknowledged;
    if (producer->acknowledged != producer->shared_sent)
        load_fail("the flush ended before every record was acknowledged");
    return NULL;
}

static int compare_doubles(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

static void print_latency(double *latency_s, int64_t count)
{
    qsort(latency_s, (size_t)count, sizeof(*latency_s), compare_doubles);
    printf(", \"p50_ms\": %.4f, \"p99_ms\": %.4f, \"max_ms\": %.4f", latency_s[count / 2] * 1000,
           latency_s[count * 99 / 100] * 1000, latency_s[count - 1] * 1000);
}

static void produce(const struct load_backend *backend, const struct load_client *client, const struct options *options)
{
    static struct producer producers[PRODUCERS_MAX];
    struct producer *end = producers + options->producers;
    int64_t records = 0;
    memset(value, 'x', sizeof(value));
    /* One record to each partition opens the connections and obtains a producer id before the clock starts. */
    for (struct producer *producer = producers; producer < end; producer++) {
        *producer = (struct producer){.client = *client, .backend = backend, .options = options};
        backend->open_producer(&producer->client);
        while (producer->sent < options->partitions)
            send_record(producer);
    }
    for (struct producer *producer = producers; producer < end; producer++) {
        backend->flush(&producer->client);
        producer->sent = producer->acknowledged = 0;
    }
    if (options->rate > 0) {
        producers[0].latency_s = calloc((size_t)options->records, sizeof(double));
        if (producers[0].latency_s == NULL)
            load_fail("out of memory");
    }
    wait_for_caller();
    struct stopwatch start = stopwatch_now();
    for (struct producer *producer = producers; producer < end; producer++) {
        producer->start_s = start.wall_s;
        if (pthread_create(&producer->thread, NULL, options->threads > 1 ? run_shared_producer : run_producer,
                           producer) != 0)
            load_fail("cannot start a thread");
    }
    for (struct producer *producer = producers; producer < end; producer++) {
        (void)pthread_join(producer->thread, NULL);
        records += producer->acknowledged;
    }
    print_totals(start, records);
    if (producers[0].latency_s != NULL && records > 0)
        print_latency(producers[0].latency_s, records);
    puts("}");
}

/* The clock starts when the first records arrive, which leaves out the connection setup. */
static void consume(const struct load_backend *backend, struct load_client *client, const struct options *options)
{
    backend->open_consumer(client);
    wait_for_caller();
    backend->assign(client);
    int64_t first = backend->consume(client), records = first;
    struct stopwatch start = stopwatch_now();
    while (records < options->records)
        records += backend->consume(client);
    print_totals(start, records - first);
    puts("}");
}

static void set_option(struct options *options, const char *name, const char *text)
{
    const struct {
        const char *name;
        int64_t *field, max;
    } known[] = {
        {"--partitions", &options->partitions, INT32_MAX}, {"--replicas", &options->replicas, INT32_MAX},
        {"--records", &options->records, INT64_MAX},       {"--ms", &options->ms, INT64_MAX},
        {"--size", &options->size, VALUE_BYTES_MAX},       {"--producers", &options->producers, PRODUCERS_MAX},
        {"--window", &options->window, INT64_MAX},         {"--rate", &options->rate, INT64_MAX},
        {"--threads", &options->threads, PRODUCERS_MAX},
    };
    char *rest;
    int64_t number = strtoll(text, &rest, 10);
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(name, known[i].name) == 0 && *rest == '\0' && number > 0 && number <= known[i].max) {
            *known[i].field = number;
            return;
        }
    }
    load_fail("unknown option, or a value out of range");
}

static const struct load_backend *find_backend(const char *name)
{
    if (strcmp(name, "kafka") == 0)
        return &load_kafka;
    if (strcmp(name, "nats") == 0)
        return &load_nats;
    return strcmp(name, "stele") == 0 ? &load_stele : NULL;
}

int main(int argc, char **argv)
{
    static struct stele_setting settings[SETTINGS_MAX + 1];
    struct options options = {
        .partitions = 1, .replicas = 1, .records = INT64_MAX, .ms = INT64_MAX, .size = 1, .producers = 1, .window = 1};
    const struct load_backend *backend = argc < 5 || argc > 5 + SETTINGS_MAX ? NULL : find_backend(argv[1]);
    if (backend == NULL)
        load_fail("usage: bench_load kafka|stele|nats SERVERS TOPIC COMMAND [--OPTION=N]... [NAME=VALUE]...");
    for (int i = 5, count = 0; i < argc; i++) {
        char *equals = strchr(argv[i], '=');
        if (equals == NULL)
            load_fail("expected --OPTION=N or NAME=VALUE");
        *equals = '\0';
        if (argv[i][0] == '-')
            set_option(&options, argv[i], equals + 1);
        else
            settings[count++] = (struct stele_setting){argv[i], equals + 1};
    }
    if (options.rate > 0 &&
        (options.producers > 1 || options.threads > 1 || options.partitions > 1 || options.records == INT64_MAX))
        load_fail("--rate needs --records, one producer, one thread and one partition");

    /* Batches reuse their pages, or the client's page faults would take CPU time from the servers. */
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_KEPT_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    struct load_client client = {
        .servers = argv[2], .topic = argv[3], .settings = settings, .partitions = (int)options.partitions};
    const char *command = argv[4];
    if (strcmp(command, "version") == 0) {
        puts(backend->version());
    } else if (strcmp(command, "create") == 0) {
        backend->create_topic(&client, (int)options.replicas);
    } else if (strcmp(command, "delete") == 0) {
        backend->delete_topic(&client);
    } else if (strcmp(command, "describe") == 0) {
        int leader, isr_count;
        backend->describe_topic(&client, &leader, &isr_count);
        printf("{\"leader\": %d, \"isr\": %d}\n", leader, isr_count);
    } else if (strcmp(command, "produce") == 0) {
        produce(backend, &client, &options);
    } else if (strcmp(command, "consume") == 0) {
        consume(backend, &client, &options);
    } else {
        load_fail("unknown command");
    }
    /* The clients stay open: closing librdkafka would add up to a second to each round. */
    _exit(fflush(stdout) == 0 ? 0 : 1);
}
