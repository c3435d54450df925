/* Reads a topic as a member of a group. Start it several times: the processes share the partitions, and each continues
 * where the group has committed. It stops on SIGINT or SIGTERM, or after COUNT records.
 *
 *   cc consume_group.c $(pkg-config --cflags --libs stele) -o consume_group
 *   ./consume_group 127.0.0.1:7835 numbers my-group */
#include <stele.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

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

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    (void)arg;
    const char *kind = event->kind == STELE_REBALANCE_ASSIGNED  ? "assigned"
                       : event->kind == STELE_REBALANCE_REVOKED ? "revoked"
                                                                : "lost";
    for (size_t i = 0; i < event->partition_count; i++)
        fprintf(stderr, "%s %s-%d at offset %lld %s\n", kind, event->partitions[i].topic,
                event->partitions[i].partition, (long long)event->partitions[i].offset, event->reason);
}

static void on_auto_commit(void *arg, const struct stele_commit_report *report)
{
    (void)arg;
    if (report->result.code != STELE_ERR_OK)
        fprintf(stderr, "%s\n", report->result.text);
}

/* The next call of next may commit this record, so it is written out first. */
static bool process(const char *topic, const struct stele_record_view *record)
{
    printf("%s-%d %lld ", topic, record->partition, (long long)record->offset);
    if (record->value != NULL)
        fwrite(record->value, 1, record->value_bytes, stdout);
    putchar('\n');
    return fflush(stdout) == 0;
}

static int run(struct stele_group_consumer *consumer, const char *subscription, long long count)
{
    const char *const topics[] = {subscription, NULL};
    stele_group_consumer_on_rebalance(consumer, on_rebalance, NULL);
    stele_group_consumer_on_auto_commit(consumer, on_auto_commit, NULL);
    struct stele_result result = stele_group_consumer_subscribe(consumer, topics);
    while ((result.code == STELE_ERR_OK || result.is_retriable) && !is_stopping && count != 0) {
        struct stele_record_view record;
        const char *topic;
        result = stele_group_consumer_next(consumer, 10000, &record, &topic);
        if (result.code == STELE_ERR_OK && !process(topic, &record))
            return 1; /* without close, so this record is not committed */
        if (result.code == STELE_ERR_OK)
            count--;
        else if (result.code != STELE_ERR_REQUEST_TIMED_OUT && result.code != STELE_ERR_CANCELLED)
            fprintf(stderr, "%s\n", result.text);
    }
    struct stele_result closed = stele_group_consumer_close(consumer, 10000);
    if (closed.code != STELE_ERR_OK)
        fprintf(stderr, "%s\n", closed.text);
    return closed.code != STELE_ERR_OK || (result.code != STELE_ERR_OK && !result.is_retriable);
}

int main(int argc, char **argv)
{
    if (argc < 4 || argc > 5) {
        fprintf(stderr, "usage: consume_group HOST:PORT TOPIC GROUP [COUNT]\n");
        return 2;
    }
    const struct stele_setting settings[] = {{"group.id", argv[3]}, {"auto.offset.reset", "earliest"}, {NULL, NULL}};
    struct stele_result result;
    struct stele_client *client = stele_client_new(argv[1], NULL, &result);
    struct stele_group_consumer *consumer = client == NULL ? NULL : stele_group_consumer_new(client, settings, &result);
    int status = 1;
    if (client != NULL)
        stele_client_on_error(client, on_error, NULL);
    client_to_wake = client;
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    if (consumer == NULL)
        fprintf(stderr, "%s\n", result.text);
    else
        status = run(consumer, argv[2], argc == 5 ? strtoll(argv[4], NULL, 10) : -1);
    stele_group_consumer_free(consumer);
    client_to_wake = NULL;
    stele_client_free(client);
    return status;
}
