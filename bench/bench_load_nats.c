/* The NATS JetStream back end of bench_load. Partition P of a topic is the stream TOPIC-P, with one subject of the same
 * name. Like a Kafka client, it connects to the leader of each partition. The server of node N is named nodeN.
 *
 * Of the client settings it reads two: linger.ms=0 sends each record at once, and resend.ms=N sends a record again if
 * it is refused, or not acknowledged within N ms. */
#include "bench/bench_load.h"

#include <nats/nats.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { SERVERS_MAX = 8, PARTITIONS_MAX = 8, TEXT_BYTES = 256, RETRY_MS = 20 };
enum { UNACKNOWLEDGED_MAX = 4000 }; /* a stream refuses records when its input queue is full */

struct stream {
    char name[TEXT_BYTES];
    jsCtx *js;
};

struct nats_client {
    struct stream streams[PARTITIONS_MAX];
    bool sends_at_once;
    int64_t resend_ms; /* 0: an error ends the program */
    int64_t unacknowledged;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int64_t arrived; /* guarded: acknowledgements or records that the library's threads have counted */
};

static void check(natsStatus status)
{
    if (status == NATS_OK)
        return;
    const char *text = nats_GetLastError(NULL);
    load_fail(text != NULL ? text : natsStatus_GetText(status));
}

static void count_arrival(struct nats_client *nats)
{
    pthread_mutex_lock(&nats->lock);
    nats->arrived++;
    pthread_mutex_unlock(&nats->lock);
    pthread_cond_signal(&nats->changed);
}

static int64_t take_arrivals(struct nats_client *nats, int wait_ms)
{
    struct timespec due;
    (void)clock_gettime(CLOCK_REALTIME, &due);
    const int64_t nanoseconds = due.tv_nsec + (int64_t)wait_ms * 1000000;
    due = (struct timespec){.tv_sec = due.tv_sec + nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    pthread_mutex_lock(&nats->lock);
    while (nats->arrived == 0 && wait_ms > 0 && pthread_cond_timedwait(&nats->changed, &nats->lock, &due) == 0)
        continue;
    const int64_t count = nats->arrived;
    nats->arrived = 0;
    pthread_mutex_unlock(&nats->lock);
    return count;
}

static void on_acknowledged(jsCtx *js, natsMsg *message, jsPubAck *ack, jsPubAckErr *error, void *arg)
{
    struct nats_client *nats = arg;
    if (ack != NULL) {
        count_arrival(nats);
    } else if (nats->resend_ms > 0) {
        jsPubOptions options = {.MaxWait = nats->resend_ms};
        if (error->Err != NATS_TIMEOUT)
            nats_Sleep(RETRY_MS);
        check(js_PublishAsync(js, natsMsg_GetSubject(message), natsMsg_GetData(message), natsMsg_GetDataLength(message),
                              &options));
    } else {
        load_fail(error->ErrText != NULL ? error->ErrText : natsStatus_GetText(error->Err));
    }
    natsMsg_Destroy(message);
}

/* Connects to `node`, and to the other servers if that fails. */
static jsCtx *connect_to(struct load_client *client, int node)
{
    struct nats_client *nats = client->library;
    char list[TEXT_BYTES], *rest = list;
    const char *servers[SERVERS_MAX];
    int count = 0;
    (void)snprintf(list, sizeof(list), "%s", client->servers);
    while (rest != NULL && count < SERVERS_MAX)
        servers[count++] = strsep(&rest, ",");
    if (node < 1 || node > count)
        load_fail("the stream has no leader");
    const char *first = servers[node - 1];
    servers[node - 1] = servers[0];
    servers[0] = first;

    natsOptions *options = NULL;
    natsConnection *connection = NULL;
    check(natsOptions_Create(&options));
    check(natsOptions_SetServers(options, servers, count));
    check(natsOptions_SetNoRandomize(options, true));
    check(natsOptions_SetSendAsap(options, nats->sends_at_once));
    check(natsConnection_Connect(&connection, options));
    natsOptions_Destroy(options);

    jsCtx *js = NULL;
    jsOptions js_options;
    check(jsOptions_Init(&js_options));
    js_options.PublishAsync.AckHandler = on_acknowledged;
    js_options.PublishAsync.AckHandlerClosure = nats;
    check(natsConnection_JetStream(&js, connection, &js_options));
    return js;
}

/* client->handle is a context on any server, for administration. */
static struct nats_client *open_client(struct load_client *client)
{
    struct nats_client *nats = calloc(1, sizeof(*nats));
    if (nats == NULL || client->partitions > PARTITIONS_MAX)
        load_fail(nats == NULL ? "out of memory" : "too many partitions");
    pthread_mutex_init(&nats->lock, NULL);
    pthread_cond_init(&nats->changed, NULL);
    for (const struct stele_setting *setting = client->settings; setting->name != NULL; setting++) {
        if (strcmp(setting->name, "linger.ms") == 0)
            nats->sends_at_once = strcmp(setting->value, "0") == 0;
        if (strcmp(setting->name, "resend.ms") == 0)
            nats->resend_ms = strtoll(setting->value, NULL, 10);
    }
    for (int i = 0; i < client->partitions; i++)
        (void)snprintf(nats->streams[i].name, TEXT_BYTES, "%s-%d", client->topic, i);
    client->library = nats;
    client->handle = connect_to(client, 1);
    return nats;
}

static void create_topic(struct load_client *client, int replicas)
{
    struct nats_client *nats = open_client(client);
    for (int i = 0; i < client->partitions; i++) {
        jsStreamConfig config;
        check(jsStreamConfig_Init(&config));
        config.Name = nats->streams[i].name;
        config.Storage = js_FileStorage;
        config.Replicas = replicas;
        check(js_AddStream(NULL, client->handle, &config, NULL, NULL));
    }
}

static void delete_topic(struct load_client *client)
{
    struct nats_client *nats = open_client(client);
    for (int i = 0; i < client->partitions; i++)
        check(js_DeleteStream(client->handle, nats->streams[i].name, NULL, NULL));
}

static void describe_stream(struct load_client *client, const struct stream *stream, int *out_leader, int *out_current)
{
    jsStreamInfo *info = NULL;
    check(js_GetStreamInfo(&info, client->handle, stream->name, NULL, NULL));
    const jsClusterInfo *cluster = info->Cluster;
    const char *leader = cluster != NULL ? cluster->Leader : "node1";
    *out_leader = leader != NULL ? (int)strtol(leader + strcspn(leader, "0123456789"), NULL, 10) : -1;
    *out_current = 1;
    for (int i = 0; cluster != NULL && i < cluster->ReplicasLen; i++)
        *out_current += cluster->Replicas[i]->Current;
    jsStreamInfo_Destroy(info);
}

static void describe_topic(struct load_client *client, int *out_leader, int *out_isr_count)
{
    describe_stream(client, &open_client(client)->streams[0], out_leader, out_isr_count);
}

static void connect_to_leaders(struct load_client *client)
{
    struct nats_client *nats = open_client(client);
    for (int i = 0; i < client->partitions; i++) {
        int leader, current;
        describe_stream(client, &nats->streams[i], &leader, &current);
        nats->streams[i].js = connect_to(client, leader);
    }
}

static void poll_producer(struct load_client *client, int wait_ms)
{
    struct nats_client *nats = client->library;
    for (int64_t count = take_arrivals(nats, wait_ms); count > 0; count--) {
        nats->unacknowledged--;
        load_acknowledged(client);
    }
}

static void send_record(struct load_client *client, int partition, void *value, size_t bytes)
{
    struct nats_client *nats = client->library;
    const struct stream *stream = &nats->streams[partition];
    jsPubOptions options = {.MaxWait = nats->resend_ms};
    while (nats->unacknowledged >= UNACKNOWLEDGED_MAX)
        poll_producer(client, LOAD_TIMEOUT_MS);
    nats->unacknowledged++;
    check(js_PublishAsync(stream->js, stream->name, value, (int)bytes, nats->resend_ms > 0 ? &options : NULL));
}

static void flush(struct load_client *client)
{
    const struct nats_client *nats = client->library;
    while (nats->unacknowledged > 0)
        poll_producer(client, LOAD_TIMEOUT_MS);
}

static void on_record(natsConnection *connection, natsSubscription *subscription, natsMsg *message, void *nats)
{
    (void)connection;
    (void)subscription;
    natsMsg_Destroy(message);
    count_arrival(nats);
}

/* An ordered consumer sends no acknowledgements and replicates no state, like a Kafka consumer without a group. */
static void assign(struct load_client *client)
{
    struct nats_client *nats = client->library;
    for (int i = 0; i < client->partitions; i++) {
        natsSubscription *subscription = NULL;
        jsSubOptions options;
        check(jsSubOptions_Init(&options));
        options.Stream = nats->streams[i].name;
        options.Ordered = true;
        check(js_Subscribe(&subscription, nats->streams[i].js, options.Stream, on_record, nats, NULL, &options, NULL));
    }
}

static int64_t consume(struct load_client *client)
{
    const int64_t count = take_arrivals(client->library, LOAD_TIMEOUT_MS);
    if (count == 0)
        load_fail("no record arrived in time");
    return count;
}

const struct load_backend load_nats = {
    .version = nats_GetVersion,
    .create_topic = create_topic,
    .delete_topic = delete_topic,
    .describe_topic = describe_topic,
    .open_producer = connect_to_leaders,
    .send = send_record,
    .poll = poll_producer,
    .flush = flush,
    .open_consumer = connect_to_leaders,
    .assign = assign,
    .consume = consume,
};
