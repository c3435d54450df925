/* Sends every line of standard input as a record.
 *
 *   cc produce.c $(pkg-config --cflags --libs stele) -o produce
 *   seq 1000 | ./produce 127.0.0.1:7835 numbers
 *
 * The library's I/O thread sends records while this program waits for input. A callback reports each outcome, inside
 * the calls that poll. The producer is idempotent, so its retries store no record twice. */
#include <stele.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct progress {
    struct stele_producer *producer;
    unsigned long long lines, acknowledged, failed;
};

/* Later records must not follow a gap, so the first failure aborts the producer. Those in flight may still arrive. */
static void delivered(void *arg, const struct stele_delivery *delivery)
{
    struct progress *progress = arg;
    if (delivery->result.code == STELE_ERR_OK) {
        progress->acknowledged++;
        return;
    }
    progress->failed++;
    stele_producer_abort(progress->producer, -1);
    fprintf(stderr, "line %llu %s: %s\n", (unsigned long long)delivery->tag,
            delivery->is_in_doubt ? "may be stored" : "is not stored", delivery->result.text);
}

/* Waits while the buffer is full. Returns false when the record is refused. */
static bool send_line(struct stele_client *client, struct progress *progress, const char *line, size_t bytes)
{
    struct stele_message message = STELE_MESSAGE_INIT;
    message.value = line;
    message.value_bytes = bytes;
    progress->lines++;
    for (;;) {
        struct stele_result result = stele_producer_send(progress->producer, &message, progress->lines);
        if (result.code == STELE_ERR_OK)
            return true;
        if (!result.is_retriable) {
            progress->failed++;
            fprintf(stderr, "line %llu is not stored: %s\n", progress->lines, result.text);
            return false;
        }
        stele_client_poll(client, 100);
    }
}

static int run(struct stele_client *client, const char *topic)
{
    const struct stele_setting settings[] = {{"compression.type", "zstd"}, {"linger.ms", "20"}, {NULL, NULL}};
    struct progress progress = {NULL, 0, 0, 0};
    struct stele_result result;
    char *line = NULL;
    size_t room = 0;
    ssize_t bytes;
    progress.producer = stele_producer_new(client, topic, settings, delivered, &progress, &result);
    if (progress.producer == NULL) {
        fprintf(stderr, "%s\n", result.text);
        return 1;
    }
    while (progress.failed == 0 && (bytes = getline(&line, &room, stdin)) > 0) {
        if (line[bytes - 1] == '\n')
            bytes--;
        if (send_line(client, &progress, line, (size_t)bytes))
            stele_client_poll(client, 0); /* runs the callbacks of earlier lines, without waiting */
    }
    free(line);
    stele_producer_flush(progress.producer, -1); /* waits until every record has its delivery */
    stele_producer_free(progress.producer);
    printf("%llu acknowledged, %llu failed\n", progress.acknowledged, progress.failed);
    if (progress.failed == 0 && feof(stdin))
        return 0;
    fprintf(stderr, "stopped after line %llu; later lines were not sent\n", progress.lines);
    return 1;
}

int main(int argc, char **argv)
{
    struct stele_result result;
    if (argc != 3) {
        fprintf(stderr, "usage: produce HOST:PORT TOPIC <lines\n");
        return 2;
    }
    struct stele_client *client = stele_client_new(argv[1], NULL, &result);
    if (client == NULL) {
        fprintf(stderr, "%s\n", result.text);
        return 1;
    }
    int status = run(client, argv[2]);
    stele_client_free(client);
    return status;
}
