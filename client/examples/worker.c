/* Works off a topic as a member of a share group, until SIGINT or SIGTERM. Start as many as you like.
 *
 *     cc worker.c $(pkg-config --cflags --libs stele) -o worker
 *     ./worker 127.0.0.1:7835 GROUP TOPIC
 *
 * A record is accepted only after it is processed, so a worker that dies loses none. Another worker then gets it, and
 * may process it a second time. */
#include <signal.h>
#include <stdio.h>
#include <stele.h>

static volatile sig_atomic_t is_stopping;
static struct stele_client *_Atomic client_to_wake;

static void stop(int signal_number)
{
    (void)signal_number;
    is_stopping = 1;
    stele_client_wake(client_to_wake); /* NOLINT(bugprone-signal-handler,cert-sig30-c): it is signal-safe */
}

/* The client reconnects by itself. Without this callback an outage would be silent at first. */
static void on_error(void *arg, const struct stele_client_error *error)
{
    (void)arg;
    fprintf(stderr, "%s\n", error->result.text);
}

/* Returns what is to become of the record. A job that outlasts job->lock_left_ms must send STELE_ACK_RENEW. */
static int process(const struct stele_share_record *job)
{
    if (job->view.value == NULL)
        return STELE_ACK_REJECT; /* no retry can help */
    printf("%s-%d offset %lld, delivery %d: %.*s\n", job->topic, (int)job->view.partition, (long long)job->view.offset,
           (int)job->delivery_count, (int)job->view.value_bytes, (const char *)job->view.value);
    return fflush(stdout) == 0 ? STELE_ACK_ACCEPT : STELE_ACK_RELEASE;
}

static void acknowledged(void *arg, const struct stele_share_outcome *outcome)
{
    (void)arg;
    if (outcome->code != STELE_ERR_OK)
        fprintf(stderr, "%s-%d offset %lld may be delivered again: %s\n", outcome->topic, (int)outcome->partition,
                (long long)outcome->offset, outcome->text);
}

static struct stele_result work(struct stele_share_consumer *consumer, const char *topic)
{
    const char *const topics[] = {topic, NULL};
    struct stele_result result = stele_share_consumer_subscribe(consumer, topics);
    stele_share_consumer_on_outcome(consumer, acknowledged, NULL);
    while (!is_stopping && (result.code == STELE_ERR_OK || result.is_retriable)) {
        const struct stele_share_record *job = NULL;
        result = stele_share_consumer_next(consumer, 10000, &job);
        if (result.code != STELE_ERR_OK)
            continue;
        struct stele_result queued =
            stele_share_consumer_acknowledge(consumer, job->topic, job->view.partition, job->view.offset, process(job));
        if (queued.code != STELE_ERR_OK)
            fprintf(stderr, "%s\n", queued.text);
    }
    struct stele_result closed = stele_share_consumer_close(consumer, -1);
    return is_stopping ? closed : result;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: worker HOST:PORT GROUP TOPIC\n");
        return 2;
    }
    /* The slower the jobs, the fewer a worker should take at a time, so that other workers get their part. */
    const struct stele_setting settings[] = {{"group.id", argv[2]}, {"max.poll.records", "100"}, {NULL, NULL}};
    struct stele_result result;
    struct stele_client *client = stele_client_new(argv[1], NULL, &result);
    struct stele_share_consumer *consumer = client != NULL ? stele_share_consumer_new(client, settings, &result) : NULL;
    if (client != NULL)
        stele_client_on_error(client, on_error, NULL);
    client_to_wake = client;
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    if (consumer != NULL)
        result = work(consumer, argv[3]);
    if (result.code != STELE_ERR_OK)
        fprintf(stderr, "%s\n", result.text);
    stele_share_consumer_free(consumer);
    client_to_wake = NULL;
    stele_client_free(client);
    return result.code != STELE_ERR_OK;
}
