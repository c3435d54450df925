/* Creating, flushing and freeing a producer. */
#include "client/admin/admin_internal.h"
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include <string.h>

enum { WINDOW_MAX = 5 /* batches that a log knows */ };

static int codec_level(const struct stele_settings *settings, enum stele_codec codec)
{
    if (codec == STELE_CODEC_GZIP)
        return (int)stele_settings_int(settings, "compression.gzip.level");
    if (codec == STELE_CODEC_LZ4)
        return (int)stele_settings_int(settings, "compression.lz4.level");
    if (codec == STELE_CODEC_ZSTD)
        return (int)stele_settings_int(settings, "compression.zstd.level");
    return STELE_CODEC_LEVEL_DEFAULT;
}

/* Idempotence that was not asked for by name gives way to settings that exclude it, as Kafka's does. */
static enum stele_err settle_idempotence(struct stele_producer *producer, struct stele_error *error)
{
    const struct stele_settings *settings = producer->settings;
    bool is_asked = stele_settings_is_set(settings, "enable.idempotence");
    const char *conflict = NULL;
    if (producer->acks != -1)
        conflict = "acks=all";
    else if (producer->retries_max == 0)
        conflict = "retries above 0";
    producer->is_idempotent = stele_settings_bool(settings, "enable.idempotence") && conflict == NULL;
    if (is_asked && stele_settings_bool(settings, "enable.idempotence") && conflict != NULL)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "enable.idempotence=true needs %s: set that, or enable.idempotence=false", conflict);
    if (producer->transactor != NULL && !producer->is_idempotent)
        return stele_error_set(error, STELE_INVALID_CONFIG, "a transactional producer needs %s",
                               conflict != NULL ? conflict : "enable.idempotence=true");
    return STELE_OK;
}

static enum stele_err read_settings(struct stele_producer *producer, struct stele_error *error)
{
    const struct stele_settings *settings = producer->settings;
    const char *acks = stele_settings_text(settings, "acks");
    producer->acks = strcmp(acks, "0") == 0 ? 0 : strcmp(acks, "1") == 0 ? 1 : -1;
    stele_refresh__init_empty(&producer->refresh, producer->client, settings);
    producer->refresh.stall_ms = stele_producer__stall_ms;
    producer->refresh.creates_topics = stele_settings_bool(settings, "allow.auto.create.topics");
    producer->retries_max = (int32_t)stele_settings_int(settings, "retries");
    producer->linger_ms = stele_settings_int(settings, "linger.ms");
    producer->warns_of_zero = stele_settings_bool(settings, "warn.zero.timestamp");
    producer->request_timeout_ms = (int32_t)stele_settings_int(settings, "request.timeout.ms");
    producer->record_bytes_max = (size_t)stele_settings_int(settings, "max.request.size");
    producer->batch_bytes =
        stele_min_size((size_t)stele_settings_int(settings, "batch.size"), producer->record_bytes_max);
    producer->delivery_timeout_ms = stele_settings_int(settings, "delivery.timeout.ms");
    producer->buffer_bytes_max = stele_settings_int(settings, "buffer.memory");
    enum stele_codec codec = stele_codec_from_name(stele_settings_text(settings, "compression.type"));
    producer->options = (struct stele_batch_options){
        .codec = codec,
        .codec_level = codec_level(settings, codec),
        .partition_leader_epoch = -1,
        .producer_id = STELE_NO_PRODUCER_ID,
        .producer_epoch = -1,
        .base_sequence = STELE_NO_SEQUENCE,
        .attributes = producer->transactor != NULL ? STELE_BATCH_TRANSACTIONAL : 0,
    };
    if (stele_settings_int(settings, "compression.gzip.level") == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "compression.gzip.level=0: the value must be -1 or 1 to 9");
    enum stele_err err = settle_idempotence(producer, error);
    const char *in_flight = "max.in.flight.requests.per.connection";
    producer->window = (int32_t)stele_settings_int(settings, in_flight);
    producer->has_sequences = producer->is_idempotent;
    if (producer->is_idempotent)
        producer->window = (int32_t)stele_min_i64(producer->window, WINDOW_MAX);
    else if (producer->acks == 0 || !stele_settings_is_set(settings, in_flight))
        producer->window = 1;
    return err;
}

static void take_identity(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_init_producer_id_response *from = &response->body.init_producer_id;
    stele_waited_end(waited, from->err, from->message);
    *(struct identity *)waited->arg =
        (struct identity){.producer_id = from->producer_id, .epoch = (int16_t)from->producer_epoch};
}

static enum stele_err first_identity(struct stele_producer *producer, struct stele_error *error)
{
    struct stele_waited waited = {.take = take_identity, .error = error, .arg = &producer->identity};
    struct stele_request request = {.header.api = STELE_API_INIT_PRODUCER_ID,
                                    .body.init_producer_id = {.producer_id = -1, .producer_epoch = -1}};
    return stele_client__wait_for(producer->client, &waited, &request);
}

/* Waits for the topic's metadata and a producer id. */
static enum stele_err bind_topic(struct stele_producer *producer, const char *name, struct stele_error *error)
{
    enum stele_err err = stele_producer__topic(producer, name, &producer->topic, error);
    if (err == STELE_OK)
        err = stele_client__topic_to_use(producer->client, name, &producer->topic->leaders, error);
    if (err == STELE_OK && producer->transactor != NULL) /* it may have changed during the wait */
        producer->identity = stele_producer__identity_of(producer->transactor);
    else if (err == STELE_OK && producer->is_idempotent)
        err = first_identity(producer, error);
    return err == STELE_OK ? stele_producer__start_topic(producer->topic) : err;
}

static bool hurry(struct stele_client_part *part)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(part, struct stele_producer, part);
    stele_producer__stop_lingering(producer);
    return producer->unsettled > 0 && !stele_producer__is_held(producer);
}

static void init(struct stele_producer *producer, struct stele_client *client, struct stele_transactor *transactor)
{
    producer->client = client;
    producer->transactor = transactor;
    producer->identity =
        transactor != NULL ? stele_producer__identity_of(transactor) : (struct identity){.producer_id = -1};
    producer->part = (struct stele_client_part){.tick = stele_producer__tick,
                                                .deadline = stele_producer__deadline,
                                                .cut_off = stele_producer__cut_off,
                                                .dispatch = stele_producer__dispatch,
                                                .forked = stele_producer__forked,
                                                .hurry = hurry,
                                                .is_transactional = transactor != NULL};
    stele_list_init(&producer->part.link);
    stele_list_init(&producer->part.posted_link);
    stele_list_init(&producer->uncompressed);
    stele_list_init(&producer->transactor_link);
    stele_list_init(&producer->active);
    stele_list_init(&producer->unknown);
    stele_list_init(&producer->changed);
    stele_list_init(&producer->gathering);
    stele_list_init(&producer->requests);
    stele_list_init(&producer->reports);
}

/* `transactor` and `topic` may be NULL. */
static struct stele_producer *new_producer(struct stele_client *client, struct stele_transactor *transactor,
                                           const char *topic, const struct stele_setting *settings,
                                           void (*delivered)(void *arg, const struct stele_delivery *delivery),
                                           void *arg, struct stele_result *result)
{
    struct stele_error error = {.text = ""};
    if (transactor != NULL)
        stele_client__claim(client, &transactor->part);
    struct stele_producer *producer = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*producer));
    enum stele_err err = producer == NULL ? STELE_NO_MEMORY : STELE_OK;
    if (err == STELE_OK) {
        init(producer, client, transactor);
        producer->delivered = delivered;
        producer->arg = arg;
        producer->shares_requests = topic == NULL;
        err = stele_client__settings(client, settings, &producer->settings, &error);
    }
    if (err == STELE_OK)
        err = read_settings(producer, &error);
    if (err == STELE_OK && topic != NULL)
        err = bind_topic(producer, topic, &error);
    if (result != NULL)
        *result = stele_client__result(err, error.text);
    if (err != STELE_OK) {
        stele_producer_free(producer);
        return NULL;
    }
    stele_client__add_part(client, &client->producers, &producer->part);
    stele_client__start_thread(client);
    if (transactor != NULL)
        stele_list_push(&transactor->producers, &producer->transactor_link);
    return producer;
}

struct stele_producer *stele_producer_open(struct stele_client *client, const struct stele_setting *settings,
                                           void (*delivered)(void *arg, const struct stele_delivery *delivery),
                                           void *arg, struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
    return new_producer(client, NULL, NULL, settings, delivered, arg, result);
}

struct stele_producer *
stele_transactor_producer_open(struct stele_transactor *transactor, const struct stele_setting *settings,
                               void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                               struct stele_result *result)
{
    STELE_CALL_NEW(STELE_CLIENT_OF(transactor), result);
    return new_producer(transactor->client, transactor, NULL, settings, delivered, arg, result);
}

struct stele_producer *stele_producer_new(struct stele_client *client, const char *topic,
                                          const struct stele_setting *settings,
                                          void (*delivered)(void *arg, const struct stele_delivery *delivery),
                                          void *arg, struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
    STELE_REQUIRE_NEW(topic, result);
    return new_producer(client, NULL, topic, settings, delivered, arg, result);
}

struct stele_producer *stele_transactor_producer_new(
    struct stele_transactor *transactor, const char *topic, const struct stele_setting *settings,
    void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg, struct stele_result *result)
{
    STELE_CALL_NEW(STELE_CLIENT_OF(transactor), result);
    STELE_REQUIRE_NEW(topic, result);
    return new_producer(transactor->client, transactor, topic, settings, delivered, arg, result);
}

static bool starts_by(const struct stele_list *parcels, uint64_t serial)
{
    return !stele_list_is_empty(parcels) && stele_producer__parcel(parcels->next)->serial <= serial;
}

static bool has_unsettled(const struct producer_topic *topic, uint64_t serial)
{
    for (int32_t i = 0; i < topic->queue_count && topic->unsettled > 0; i++) {
        const struct part_queue *queue = topic->queues[i];
        if (starts_by(&queue->sealed, serial) ||
            (stele_batch_builder_count(queue->builder) > 0 && queue->serial <= serial))
            return true;
    }
    return starts_by(&topic->waiting, serial);
}

/* Whether the parcels up to `serial` are reported. Inside a callback no other one can run, so outcomes suffice. */
static bool is_flushed(const struct stele_producer *producer, uint64_t serial, bool is_nested)
{
    if (producer->serial == serial)
        return (is_nested ? producer->unsettled : producer->pending) == 0;
    for (struct stele_list *at = producer->reports.next; at != &producer->reports && !is_nested; at = at->next) {
        if (stele_producer__parcel(at)->serial <= serial)
            return false;
    }
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        if (has_unsettled(stele_producer__active(at), serial))
            return false;
    }
    return true;
}

struct stele_result stele_producer_flush(struct stele_producer *producer, int wait_ms)
{
    STELE_CALL(STELE_CLIENT_OF(producer));
    stele_client__claim(producer->client, &producer->part);
    struct stele_client *client = producer->client;
    const int64_t until_ms = wait_ms < 0 ? INT64_MAX : stele_client__now_ms(client) + wait_ms;
    const uint64_t serial = producer->serial;
    const bool is_nested = stele_client__is_in_callback(client);
    if (is_nested && wait_ms != 0 && client->dispatched == &producer->part)
        stele_producer__release(stele_producer__parcel(producer->reports.next));
    stele_producer__stop_lingering(producer);
    for (bool has_polled = false; !is_flushed(producer, serial, is_nested); has_polled = true) {
        if (stele_client__is_woken(client))
            return stele_client__woken();
        if (is_nested && stele_producer__is_held(producer))
            return stele_producer__held_result();
        if (has_polled && stele_client__now_ms(client) >= until_ms)
            return stele_client__result(STELE_REQUEST_TIMED_OUT, "the flush timed out with records still pending");
        (void)stele_client__poll(client, &producer->part, until_ms);
    }
    return stele_client__result(STELE_OK, "");
}

void stele_producer_free(struct stele_producer *producer)
{
    if (producer == NULL)
        return;
    struct stele_mem *mem = producer->client->env->mem;
    STELE_CALL_FREE(producer->client, &producer->part);
    stele_client__remove_part(&producer->part);
    producer->is_ending = true;
    stele_list_remove(&producer->transactor_link);
    if (producer->transactor != NULL && producer->pending > 0)
        stele_transactor__fail(producer->transactor, STELE_CANCELLED, "a producer was freed with pending records");
    if (producer->is_asking)
        stele_client__cancel(&producer->client->any, STELE_FOR_CONTROL, &producer->identity_call);
    stele_producer__cancel_requests(producer, true);
    while (!stele_list_is_empty(&producer->reports))
        stele_producer__free_parcel(stele_producer__parcel(producer->reports.next));
    stele_producer__free_topics(producer);
    stele_settings_free(producer->settings);
    stele_mem_free(mem, producer);
}
