/* The librdkafka back end of bench_load. If BENCH_CA names a PEM file, it connects over TLS and trusts that CA. */
#include "bench/bench_load.h"

#include <librdkafka/rdkafka.h>
#include <stdlib.h>

enum { ERROR_BYTES = 512 };

static void check(rd_kafka_resp_err_t err)
{
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR)
        load_fail(rd_kafka_err2str(err));
}

static void on_delivery(rd_kafka_t *kafka, const rd_kafka_message_t *message, void *client)
{
    (void)kafka;
    check(message->err);
    load_acknowledged(client);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char error[ERROR_BYTES];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof(error)) != RD_KAFKA_CONF_OK)
        load_fail(error);
}

static rd_kafka_t *open_client(struct load_client *client, rd_kafka_type_t type, const struct stele_setting *settings)
{
    char error[ERROR_BYTES];
    const char *ca = getenv("BENCH_CA");
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", client->servers);
    if (ca != NULL) {
        set(conf, "security.protocol", "ssl");
        set(conf, "ssl.ca.location", ca);
    }
    for (; settings != NULL && settings->name != NULL; settings++)
        set(conf, settings->name, settings->value);
    rd_kafka_conf_set_opaque(conf, client);
    if (type == RD_KAFKA_PRODUCER)
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    client->library = rd_kafka_new(type, conf, error, sizeof(error));
    if (client->library == NULL)
        load_fail(error);
    client->handle = rd_kafka_topic_new(client->library, client->topic, NULL);
    if (client->handle == NULL)
        load_fail(rd_kafka_err2str(rd_kafka_last_error()));
    client->queue = rd_kafka_queue_new(client->library);
    return client->library;
}

/* Waits for the response to CreateTopics or DeleteTopics. */
static void check_admin_result(struct load_client *client,
                               const rd_kafka_topic_result_t **(*topics_of)(const rd_kafka_event_t *, size_t *))
{
    size_t count;
    rd_kafka_event_t *event = rd_kafka_queue_poll(client->queue, LOAD_TIMEOUT_MS);
    check(event == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(event));
    check(rd_kafka_topic_result_error(topics_of(event, &count)[0]));
    rd_kafka_event_destroy(event);
}

static void create_topic(struct load_client *client, int replicas)
{
    char error[ERROR_BYTES];
    rd_kafka_t *kafka = open_client(client, RD_KAFKA_PRODUCER, NULL);
    rd_kafka_NewTopic_t *topic =
        rd_kafka_NewTopic_new(client->topic, client->partitions, replicas, error, sizeof(error));
    if (topic == NULL)
        load_fail(error);
    for (const struct stele_setting *setting = client->settings; setting->name != NULL; setting++)
        check(rd_kafka_NewTopic_set_config(topic, setting->name, setting->value));
    rd_kafka_CreateTopics(kafka, &topic, 1, NULL, client->queue);
    rd_kafka_NewTopic_destroy(topic);
    check_admin_result(client, rd_kafka_CreateTopics_result_topics);
}

static void delete_topic(struct load_client *client)
{
    rd_kafka_t *kafka = open_client(client, RD_KAFKA_PRODUCER, NULL);
    rd_kafka_DeleteTopic_t *topic = rd_kafka_DeleteTopic_new(client->topic);
    rd_kafka_DeleteTopics(kafka, &topic, 1, NULL, client->queue);
    rd_kafka_DeleteTopic_destroy(topic);
    check_admin_result(client, rd_kafka_DeleteTopics_result_topics);
}

static void read_metadata(struct load_client *client, int *out_leader, int *out_isr_count)
{
    const struct rd_kafka_metadata *metadata;
    check(rd_kafka_metadata(client->library, 0, client->handle, &metadata, LOAD_TIMEOUT_MS));
    if (metadata->topic_cnt == 0 || metadata->topics[0].partition_cnt == 0)
        load_fail("the topic does not exist");
    *out_leader = metadata->topics[0].partitions[0].leader;
    *out_isr_count = metadata->topics[0].partitions[0].isr_cnt;
    rd_kafka_metadata_destroy(metadata);
}

static void describe_topic(struct load_client *client, int *out_leader, int *out_isr_count)
{
    (void)open_client(client, RD_KAFKA_PRODUCER, NULL);
    read_metadata(client, out_leader, out_isr_count);
}

static void open_producer(struct load_client *client)
{
    (void)open_client(client, RD_KAFKA_PRODUCER, client->settings);
}

/* Without RD_KAFKA_MSG_F_COPY, the library copies the value once, into the batch, as the others do. */
static void send_record(struct load_client *client, int partition, void *value, size_t bytes)
{
    if (rd_kafka_produce(client->handle, partition, 0, value, bytes, NULL, 0, NULL) != 0)
        check(rd_kafka_last_error());
}

static void poll_producer(struct load_client *client, int wait_ms)
{
    (void)rd_kafka_poll(client->library, wait_ms);
}

static void flush(struct load_client *client)
{
    check(rd_kafka_flush(client->library, -1));
}

static void open_consumer(struct load_client *client)
{
    int leader, isr_count;
    (void)open_client(client, RD_KAFKA_CONSUMER, client->settings);
    read_metadata(client, &leader, &isr_count); /* libstele also has the metadata when its consumer opens */
}

static void assign(struct load_client *client)
{
    for (int partition = 0; partition < client->partitions; partition++)
        if (rd_kafka_consume_start_queue(client->handle, partition, 0, client->queue) != 0)
            check(rd_kafka_last_error());
}

static void on_record(rd_kafka_message_t *message, void *arg)
{
    (void)arg;
    check(message->err);
}

/* The callback interface is librdkafka's fastest: it takes all queued records under one lock. */
static int64_t consume(struct load_client *client)
{
    int count = rd_kafka_consume_callback_queue(client->queue, LOAD_TIMEOUT_MS, on_record, NULL);
    if (count <= 0)
        load_fail("no record arrived in time");
    return count;
}

const struct load_backend load_kafka = {
    .version = rd_kafka_version_str,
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
