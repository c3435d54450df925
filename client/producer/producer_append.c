/* Send. Records gather in one batch for each partition, or wait for their topic's metadata. */
#include "client/core/events.h"
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include <stdio.h>
#include <string.h>

enum {
    HEADERS_MAX = 256,
    RECORD_BYTES_MAX = 1 << 29,
    RECORD_BYTES_AROUND = 32, /* at most, of lengths and times around key and value */
    HEADER_BYTES_AROUND = 10,
    TAGS_FIRST = 64,
    TOPIC_NAME_BYTES_MAX = 249,
};

#define PER_RECORD static inline __attribute__((always_inline))
#define NO_PARTITION_FORMAT "topic '%.200s' has partitions 0 to %d, not %d"

/* All bytes of the record follow in the same allocation. */
struct waiting_record {
    struct parcel parcel;
    struct stele_record_in record;
    struct stele_header_in headers[];
};

/* Batches */

/* A log that knows the producer id demands sequence 0 in a new epoch, so the queue keeps its footing. */
static void follow_transaction(struct part_queue *queue)
{
    const struct identity identity = queue->producer->identity;
    if (identity.producer_id == queue->identity.producer_id && identity.epoch == queue->identity.epoch)
        return;
    queue->has_footing = queue->has_footing && queue->identity.producer_id == identity.producer_id;
    queue->identity = identity;
    queue->next_sequence = 0;
    queue->is_broken = false;
}

static enum stele_err grow_tags(struct part_queue *queue)
{
    int32_t capacity = queue->tag_capacity == 0 ? TAGS_FIRST : queue->tag_capacity * 2;
    uint64_t *tags = stele_mem_resize(queue->producer->client->env->mem, STELE_MEM_CLIENT, queue->tags,
                                      (size_t)capacity * sizeof(*tags));
    if (tags == NULL)
        return STELE_NO_MEMORY;
    queue->tags = tags;
    queue->tag_capacity = capacity;
    return STELE_OK;
}

/* By key; without one to the partition whose batch is being built, the next one after it was sealed. */
static int32_t choose_partition(const struct producer_topic *topic, const struct stele_record_in *record)
{
    if (record->key != NULL)
        return stele_partition_of_key(record->key, (size_t)record->key_bytes, topic->partitions);
    return topic->sticky;
}

/* Another record like the last one, or like most, would not go in: to send only when it comes is to wait in vain. */
static bool is_full(size_t limit, size_t used, size_t count, size_t last_bytes)
{
    return used + last_bytes > limit &&
           (used >= limit || (count > 1 && used + RECORD_BYTES_AROUND + used / count > limit));
}

static size_t bytes_of(const struct stele_record_in *record)
{
    size_t bytes = RECORD_BYTES_AROUND + (size_t)record->key_bytes + (size_t)record->value_bytes;
    for (int32_t i = 0; i < record->header_count; i++)
        bytes += HEADER_BYTES_AROUND + (size_t)record->headers[i].key_bytes + (size_t)record->headers[i].value_bytes;
    return bytes;
}

/* Behind a backlog, the next response or retry causes a turn anyway. */
static void drive_by(struct part_queue *queue, int64_t at_ms)
{
    stele_producer__touch(queue);
    if (queue->sealed_count <= queue->producer->window)
        stele_client__due(queue->producer->client, at_ms);
}

/* A batch that needs compression is sealed at once, so that this thread compresses it. Otherwise a tick seals it. */
static void end_batch(struct part_queue *queue)
{
    queue->linger_ms = 0;
    drive_by(queue, 0);
    if (queue->producer->options.codec != STELE_CODEC_NONE && stele_producer__seal(queue) != STELE_OK)
        stele_client__wait_before_retry(queue->producer->client, &queue->backoff);
}

/* A record that has `waited` for metadata keeps its deadline, and does not linger as well. */
static void begin_batch(struct part_queue *queue, const struct parcel *waited)
{
    struct stele_producer *producer = queue->producer;
    const int64_t now_ms = stele_client__now_ms(producer->client);
    queue->linger_ms = waited != NULL ? 0 : now_ms + producer->linger_ms;
    queue->deadline_ms = waited != NULL ? waited->deadline_ms : now_ms + producer->delivery_timeout_ms;
    queue->serial = waited != NULL ? waited->serial : stele_producer__next_serial(producer);
    queue->topic->used_ms = now_ms;
    producer->buffered_bytes += STELE_BATCH_HEADER_BYTES;
    if (producer->transactor != NULL)
        follow_transaction(queue);
    drive_by(queue, queue->linger_ms);
}

/* `waited` is NULL for a new record. A batch that the record would overfill is sealed first. */
PER_RECORD enum stele_err append(struct part_queue *queue, const struct stele_record_in *record, size_t bytes,
                                 uint64_t tag, const struct parcel *waited)
{
    struct stele_producer *producer = queue->producer;
    size_t before = stele_batch_builder_bytes(queue->builder);
    int32_t at = stele_batch_builder_count(queue->builder);
    if (before + bytes > producer->batch_bytes && at > 0) {
        enum stele_err err = stele_producer__seal(queue);
        if (err != STELE_OK)
            return err;
        drive_by(queue, 0);
        before = STELE_BATCH_HEADER_BYTES;
        at = 0;
    }
    enum stele_err err = at < queue->tag_capacity ? STELE_OK : grow_tags(queue);
    if (err == STELE_OK)
        err = stele_batch_builder_add(queue->builder, record);
    if (err != STELE_OK)
        return err;
    const size_t used = stele_batch_builder_bytes(queue->builder);
    producer->buffered_bytes += (int64_t)(used - before);
    queue->tags[at] = tag;
    if (at == 0)
        begin_batch(queue, waited);
    if (is_full(producer->batch_bytes, used, (size_t)at + 1, bytes))
        end_batch(queue);
    return STELE_OK;
}

/* Records that wait for metadata */

static const void *copy_bytes(uint8_t **inout_at, const void *bytes, int32_t count)
{
    if (bytes == NULL)
        return NULL;
    const void *copy = memcpy(*inout_at, bytes, (size_t)count);
    *inout_at += count;
    return copy;
}

static enum stele_err add_waiting(struct producer_topic *topic, int32_t partition, const struct stele_record_in *record,
                                  uint64_t tag)
{
    struct stele_producer *producer = topic->producer;
    struct stele_mem *mem = producer->client->env->mem;
    const size_t bytes = sizeof(struct waiting_record) + (size_t)record->header_count * sizeof(struct stele_header_in) +
                         bytes_of(record);
    struct waiting_record *waiting = stele_mem_raw(mem, STELE_MEM_CLIENT, bytes);
    uint64_t *tags = waiting == NULL ? NULL : stele_mem_raw(mem, STELE_MEM_CLIENT, sizeof(*tags));
    if (tags == NULL) {
        stele_mem_free(mem, waiting);
        return STELE_NO_MEMORY;
    }
    tags[0] = tag;
    waiting->parcel =
        (struct parcel){.topic = topic,
                        .partition = partition < 0 ? -1 : partition,
                        .count = 1,
                        .tags = tags,
                        .charged_bytes = (int64_t)bytes,
                        .deadline_ms = stele_client__now_ms(producer->client) + producer->delivery_timeout_ms,
                        .serial = stele_producer__next_serial(producer)};
    uint8_t *at = (uint8_t *)(waiting->headers + record->header_count);
    waiting->record = *record;
    waiting->record.key = copy_bytes(&at, record->key, record->key_bytes);
    waiting->record.value = copy_bytes(&at, record->value, record->value_bytes);
    waiting->record.headers = waiting->headers;
    for (int32_t i = 0; i < record->header_count; i++) {
        struct stele_header_in *header = &waiting->headers[i];
        *header = record->headers[i];
        header->key = copy_bytes(&at, header->key, header->key_bytes);
        header->value = copy_bytes(&at, header->value, header->value_bytes);
    }
    if (stele_list_is_empty(&topic->waiting))
        stele_client__due(producer->client, 0);
    stele_list_push(&topic->waiting, &waiting->parcel.link);
    if (stele_list_is_empty(&topic->unknown_link))
        stele_list_push(&producer->unknown, &topic->unknown_link);
    producer->buffered_bytes += (int64_t)bytes;
    return STELE_OK;
}

enum stele_err stele_producer__place_waiting(struct producer_topic *topic)
{
    while (!stele_list_is_empty(&topic->waiting) && !topic->producer->is_aborted) {
        struct waiting_record *waiting = STELE_CONTAINER_OF(topic->waiting.next, struct waiting_record, parcel.link);
        struct parcel *parcel = &waiting->parcel;
        const int32_t partition =
            parcel->partition >= 0 ? parcel->partition : choose_partition(topic, &waiting->record);
        if (partition >= topic->partitions) {
            const struct stele_result why = stele_client__failure(STELE_NOT_FOUND, NO_PARTITION_FORMAT, topic->name,
                                                                  topic->partitions - 1, partition);
            stele_producer__report(parcel, STELE_NOT_FOUND, why.text);
            continue;
        }
        enum stele_err err =
            append(topic->queues[partition], &waiting->record, bytes_of(&waiting->record), parcel->tags[0], parcel);
        if (err != STELE_OK)
            return err;
        stele_producer__free_parcel(parcel);
    }
    return STELE_OK;
}

/* The calls */

static enum stele_err check_transaction(const struct stele_transactor *transactor, struct stele_error *error)
{
    if (transactor->state == TRANSACTOR_OPEN && transactor->failure.err == STELE_OK)
        return STELE_OK;
    const struct stele_txn_result refusal = stele_transactor__check_open(transactor);
    enum stele_err err = transactor->state == TRANSACTOR_FENCED ? STELE_PRODUCER_FENCED : STELE_INVALID_TXN_STATE;
    return stele_error_set(error, refusal.outcome == STELE_TXN_MUST_ABORT ? STELE_TRANSACTION_ABORTABLE : err, "%s",
                           refusal.text);
}

PER_RECORD enum stele_err add_record(struct producer_topic *topic, int32_t partition,
                                     const struct stele_record_in *record, uint64_t tag, struct stele_error *error)
{
    struct stele_producer *producer = topic->producer;
    const size_t bytes = bytes_of(record);
    if (producer->transactor != NULL && check_transaction(producer->transactor, error) != STELE_OK)
        return error->err;
    if (producer->is_aborted)
        return stele_error_set(error, STELE_CANCELLED, "the producer was aborted");
    if (partition >= topic->partitions && topic->partitions > 0)
        return stele_error_set(error, STELE_NOT_FOUND, NO_PARTITION_FORMAT, topic->name, topic->partitions - 1,
                               partition);
    if (bytes + STELE_BATCH_HEADER_BYTES > producer->record_bytes_max)
        return stele_error_set(error, STELE_MESSAGE_TOO_LARGE,
                               "a record of %zu bytes for topic '%.200s' is larger than max.request.size=%zu",
                               bytes + STELE_BATCH_HEADER_BYTES, topic->name, producer->record_bytes_max);
    if (producer->buffered_bytes + (int64_t)bytes > producer->buffer_bytes_max && producer->pending > 0)
        return stele_error_set(error, STELE_NO_MEMORY, "buffer.memory is reached; poll, then try again");
    enum stele_err err = topic->partitions == 0
                             ? add_waiting(topic, partition, record, tag)
                             : append(topic->queues[partition >= 0 ? partition : choose_partition(topic, record)],
                                      record, bytes, tag, NULL);
    if (err != STELE_OK)
        return err;
    producer->pending++;
    producer->unsettled++;
    topic->unsettled++;
    if (producer->transactor != NULL) {
        topic->claim->has_sent = true;
        stele_transactor__note_work(producer->transactor);
    }
    return STELE_OK;
}

/* A record that is refused for good fails its transaction, like one that fails later. */
static struct stele_result refuse(struct stele_producer *producer, enum stele_err err, const char *text)
{
    struct stele_result result = stele_client__result(err, text);
    result.is_retriable = err == STELE_NO_MEMORY;
    if (!result.is_retriable && producer->transactor != NULL && producer->transactor->state == TRANSACTOR_OPEN)
        stele_transactor__fail(producer->transactor, err, result.text);
    return result;
}

/* Built in the caller's place. stele_client__result takes the address of its text, so all 512 bytes are copied. */
static __attribute__((noinline)) struct stele_result accepted(void)
{
    struct stele_result result;
    result.code = 0;
    result.is_retriable = false;
    result.text[0] = 0;
    return result;
}

static struct stele_result end_send(struct stele_producer *producer, enum stele_err err,
                                    const struct stele_error *error)
{
    if (err != STELE_OK)
        return refuse(producer, err, error->text);
    if (!stele_list_is_empty(&producer->uncompressed))
        stele_producer__compress_unlocked(producer);
    return accepted();
}

struct stele_result stele_producer__send_record(struct stele_producer *producer, int32_t partition,
                                                const struct stele_record_in *record, uint64_t tag)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(producer));
    stele_client__claim(producer->client, &producer->part);
    struct stele_error error;
    error.text[0] = 0;
    return end_send(producer, add_record(producer->topic, partition, record, tag, &error), &error);
}

/* A copy of old records can have this timestamp, so it is neither refused nor replaced. */
static void warn_of_zero(struct producer_topic *topic, const struct stele_message *message)
{
    struct stele_producer *producer = topic->producer;
    char text[600];
    producer->warns_of_zero = false;
    (void)snprintf(text, sizeof(text),
                   "a record for topic '%.249s' has timestamp 0, the year 1970, so retention may delete it at once%s; "
                   "initialize struct stele_message with STELE_MESSAGE_INIT, or set warn.zero.timestamp=false if you "
                   "mean it",
                   topic->name, message->partition == 0 ? ", and goes to partition 0 whatever its key" : "");
    stele_client__warn(producer->client, text);
}

PER_RECORD enum stele_err add_message(struct producer_topic *topic, const struct stele_message *message, uint64_t tag,
                                      struct stele_error *error)
{
    struct stele_producer *producer = topic->producer;
    if (message == NULL)
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "the message is NULL");
    struct stele_header_in headers[HEADERS_MAX];
    bool is_too_large = message->key_bytes > RECORD_BYTES_MAX || message->value_bytes > RECORD_BYTES_MAX ||
                        message->header_count > HEADERS_MAX;
    for (size_t i = 0; i < message->header_count && !is_too_large; i++) {
        if (message->headers == NULL || message->headers[i].key == NULL)
            return stele_error_set(error, STELE_INVALID_ARGUMENT, "header %zu of the record has no key", i);
        size_t key_bytes = strlen(message->headers[i].key);
        is_too_large = key_bytes > RECORD_BYTES_MAX || message->headers[i].value_bytes > RECORD_BYTES_MAX;
        headers[i] = (struct stele_header_in){.key = message->headers[i].key,
                                              .key_bytes = (int32_t)key_bytes,
                                              .value = message->headers[i].value,
                                              .value_bytes = (int32_t)message->headers[i].value_bytes};
    }
    if (is_too_large)
        return stele_error_set(error, STELE_TOO_LARGE,
                               "a record of topic '%.200s' has more than %d headers, or a key or value of more "
                               "than %d bytes",
                               topic->name, (int)HEADERS_MAX, (int)RECORD_BYTES_MAX);
    if (message->timestamp == 0 && producer->warns_of_zero)
        warn_of_zero(topic, message);
    const struct stele_record_in record = {
        .timestamp = message->timestamp == -1 ? stele_env_wall_ms(producer->client->env) : message->timestamp,
        .key = message->key,
        .value = message->value,
        .key_bytes = (int32_t)message->key_bytes,
        .value_bytes = (int32_t)message->value_bytes,
        .headers = headers,
        .header_count = (int32_t)message->header_count};
    return add_record(topic, message->partition, &record, tag, error);
}

struct stele_result stele_producer_send(struct stele_producer *producer, const struct stele_message *message,
                                        uint64_t tag)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(producer));
    stele_client__claim(producer->client, &producer->part);
    struct stele_error error;
    error.text[0] = 0; /* an initializer would clear the whole text for every record */
    if (producer->topic == NULL)
        return refuse(producer, STELE_INVALID_ARGUMENT,
                      "this producer has no topic of its own; call stele_producer_send_to");
    return end_send(producer, add_message(producer->topic, message, tag, &error), &error);
}

struct stele_result stele_producer_send_to(struct stele_producer *producer, const char *topic,
                                           const struct stele_message *message, uint64_t tag)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(producer));
    stele_client__claim(producer->client, &producer->part);
    struct producer_topic *found = NULL;
    struct stele_error error;
    error.text[0] = 0;
    if (topic == NULL || topic[0] == 0 || strlen(topic) > TOPIC_NAME_BYTES_MAX)
        return refuse(producer, STELE_INVALID_ARGUMENT, "a topic name must have 1 to 249 characters");
    enum stele_err err = stele_producer__topic(producer, topic, &found, &error);
    if (err != STELE_OK)
        return refuse(producer, err, error.text);
    if (stele_list_is_empty(&found->active_link))
        stele_producer__activate(found);
    return end_send(producer, add_message(found, message, tag, &error), &error);
}
