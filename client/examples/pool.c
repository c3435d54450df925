/* Processes a topic on four threads as a member of a group, until SIGINT or SIGTERM. Each partition stays in order, and
 * only processed records are committed. Records are processed again only after a failure.
 *
 *   cc pool.c $(pkg-config --cflags --libs stele) -pthread -o pool
 *   ./pool 127.0.0.1:7835 numbers my-group */
#include <stele.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>

/* A worker must finish a list well within max.poll.interval.ms, because the main thread may wait for it. */
enum { WORKERS = 4, LIST_RECORDS = 100 };

static struct worker {
    pthread_t thread;
    struct stele_record_list *list; /* NULL: idle */
    bool is_ending;
} workers[WORKERS];

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards `workers` */
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct stele_group_consumer *consumer;
static struct stele_client *_Atomic client_to_wake;
static _Atomic bool is_stopping, has_failed;

static void stop(int signal_number)
{
    (void)signal_number;
    is_stopping = true;
    stele_client_wake(client_to_wake); /* NOLINT(bugprone-signal-handler,cert-sig30-c): it is signal-safe */
}

static bool process(const char *topic, const struct stele_record_view *record)
{
    printf("%s-%d %lld %.*s\n", topic, record->partition, (long long)record->offset, (int)record->value_bytes,
           record->value != NULL ? (const char *)record->value : "");
    return fflush(stdout) == 0 && !ferror(stdout);
}

/* After a failure no offset is stored, because a later one would also commit the failed record. */
static void process_list(const struct stele_record_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        if (has_failed || !process(list->topic, &list->records[i])) {
            fprintf(stderr, "%s-%d offset %lld is not processed\n", list->topic, list->partition,
                    (long long)list->records[i].offset);
            has_failed = true;
            return;
        }
    }
    const struct stele_topic_offset done = {list->topic, list->partition, list->next_offset, NULL};
    const struct stele_result result = stele_group_consumer_store_offsets(consumer, &done, 1);
    if (result.code != STELE_ERR_OK)
        fprintf(stderr, "records may be processed again: %s\n", result.text);
}

static void *work(void *arg)
{
    struct worker *worker = arg;
    sigset_t signals; /* are left to the main thread */
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    pthread_mutex_lock(&mutex);
    while (!worker->is_ending) {
        if (worker->list == NULL) {
            pthread_cond_wait(&changed, &mutex);
            continue;
        }
        pthread_mutex_unlock(&mutex);
        process_list(worker->list);
        stele_record_list_free(worker->list);
        pthread_mutex_lock(&mutex);
        worker->list = NULL;
        pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&mutex);
    return NULL;
}

static void wait_until_idle(const struct worker *worker)
{
    pthread_mutex_lock(&mutex);
    while (worker->list != NULL)
        pthread_cond_wait(&changed, &mutex);
    pthread_mutex_unlock(&mutex);
}

/* NULL ends the worker. */
static void hand_over(struct worker *worker, struct stele_record_list *list)
{
    wait_until_idle(worker);
    pthread_mutex_lock(&mutex);
    worker->list = list;
    worker->is_ending = list == NULL;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
}

/* After a revocation the library commits the stored offsets, and only then does the next owner start. */
static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    (void)arg;
    if (event->kind == STELE_REBALANCE_ASSIGNED)
        return;
    fprintf(stderr, "%s %zu partitions %s\n", event->kind == STELE_REBALANCE_LOST ? "lost" : "revoking",
            event->partition_count, event->reason);
    for (size_t i = 0; i < event->partition_count; i++)
        wait_until_idle(&workers[event->partitions[i].partition % WORKERS]);
}

/* An offset from before a reset must not be stored once the partition is read again. */
static void on_reset(void *arg, const struct stele_reset *reset)
{
    (void)arg;
    fprintf(stderr, "%s\n", reset->text);
    wait_until_idle(&workers[reset->partition % WORKERS]);
}

static struct stele_result run(const char *topic)
{
    const char *const topics[] = {topic, NULL};
    int started = 0;
    while (started < WORKERS && pthread_create(&workers[started].thread, NULL, work, &workers[started]) == 0)
        started++;
    if (started < WORKERS) {
        fprintf(stderr, "cannot start %d threads\n", WORKERS);
        has_failed = true;
    }
    stele_group_consumer_on_rebalance(consumer, on_rebalance, NULL);
    stele_group_consumer_on_reset(consumer, on_reset, NULL);
    struct stele_result result = stele_group_consumer_subscribe(consumer, topics);
    while (!is_stopping && !has_failed && (result.code == STELE_ERR_OK || result.is_retriable)) {
        struct stele_record_list *list = NULL;
        result = stele_group_consumer_next_batch(consumer, 1000, LIST_RECORDS, &list);
        if (result.code == STELE_ERR_OK)
            hand_over(&workers[list->partition % WORKERS], list);
    }
    for (int i = 0; i < started; i++) {
        hand_over(&workers[i], NULL);
        pthread_join(workers[i].thread, NULL);
    }
    const struct stele_result closed = stele_group_consumer_close(consumer, -1);
    return result.code == STELE_ERR_OK || result.is_retriable ? closed : result;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: pool HOST:PORT TOPIC GROUP\n");
        return 2;
    }
    const struct stele_setting settings[] = {
        {"group.id", argv[3]}, {"auto.offset.reset", "earliest"}, {"enable.auto.offset.store", "false"}, {NULL, NULL}};
    struct stele_result result;
    struct stele_client *client = stele_client_new(argv[1], NULL, &result);
    consumer = client != NULL ? stele_group_consumer_new(client, settings, &result) : NULL;
    client_to_wake = client;
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    if (consumer != NULL)
        result = run(argv[2]);
    if (result.code != STELE_ERR_OK)
        fprintf(stderr, "%s\n", result.text);
    client_to_wake = NULL;
    stele_group_consumer_free(consumer);
    stele_client_free(client);
    return result.code != STELE_ERR_OK || has_failed;
}
