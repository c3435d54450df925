/* The libstele back end of bench_load. */
#include "bench/bench_load.h"

static void check(struct stele_result result)
{
    if (result.code != 0)
        load_fail(result.text);
}

static struct stele_client *open_client(struct load_client *client, const struct stele_setting *settings)
{
    struct stele_result result;
    client->library = stele_client_new(client->servers, settings, &result);
    if (client->library == NULL)
        load_fail(result.text);
    return client->library;
}

static void create_topic(struct load_client *client, int replicas)
{
    check(stele_topic_create_replicated(open_client(client, NULL), client->topic, client->partitions, replicas,
                                        client->settings));
}

static void delete_topic(struct load_client *client)
{
    check(stele_topic_delete(open_client(client, NULL), client->topic));
}

static void describe_topic(struct load_client *client, int *out_leader, int *out_isr_count)
{
    const char *names[] = {client->topic, NULL};
    struct stele_topic_descriptions *found;
    check(stele_topic_describe(open_client(client, NULL), names, &found));
    if (found->topic_count == 0 || found->topics[0]->partition_count == 0)
        load_fail("the topic does not exist");
    *out_leader = found->topics[0]->partitions[0]->leader_id;
    *out_isr_count = (int)found->topics[0]->partitions[0]->isr_count;
    stele_topic_descriptions_free(found);
}

static void on_delivery(void *client, const struct stele_delivery *delivery)
{
    if (delivery->result.code != 0)
        load_fail(delivery->result.text);
    load_acknowledged(client);
}

static void open_producer(struct load_client *client)
{
    struct stele_result result;
    client->handle =
        stele_producer_new(open_client(client, client->settings), client->topic, NULL, on_delivery, client, &result);
    if (client->handle == NULL)
        load_fail(result.text);
}

static void send_record(struct load_client *client, int partition, void *value, size_t bytes)
{
    struct stele_message message = {.partition = partition, .timestamp = -1, .value = value, .value_bytes = bytes};
    check(stele_producer_send(client->handle, &message, 0));
}

static void poll_producer(struct load_client *client, int wait_ms)
{
    (void)stele_client_poll(client->library, wait_ms);
}

static void flush(struct load_client *client)
{
    check(stele_producer_flush(client->handle, -1));
}

static void open_consumer(struct load_client *client)
{
    struct stele_result result;
    client->handle = stele_consumer_new(open_client(client, client->settings), client->topic, NULL, &result);
    if (client->handle == NULL)
        load_fail(result.text);
}

static void assign(struct load_client *client)
{
    for (int partition = 0; partition < client->partitions; partition++)
        check(stele_consumer_assign(client->handle, partition, 0));
}

static int64_t consume(struct load_client *client)
{
    struct stele_record_view record;
    check(stele_consumer_next(client->handle, LOAD_TIMEOUT_MS, &record));
    return 1;
}

const struct load_backend load_stele = {
    .version = stele_version,
    .create_topic = create_topic,
    .delete_topic = delete_topic,
    .describe_topic = describe_topic,
    .open_producer = open_producer,
    .send = send_record,
    .poll = poll_producer,
    .flush = flush,
    .open_consumer = open_consumer,
    .assign = assign,
    .consume = consume,
};
