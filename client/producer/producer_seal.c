/* Sealing a batch gives it its place in the queue and its sequence numbers. Compression comes afterwards, so that the
 * thread that filled the batch can do it without the client's lock. Ticks compress the batches that lingered. */
#include "client/producer/producer_internal.h"

#include "base/check.h"

enum {
    SEALS_PER_SEND = 2, /* the batch that the record does not fit, and the one that it fills */
    COMPRESSED_BYTES_PER_TICK = 64 << 10,
};

/* Errors: NO_MEMORY; nothing has changed. */
static enum stele_err take_records(struct sealed *sealed, const struct stele_batch_options *options)
{
    struct part_queue *queue = sealed->queue;
    struct stele_producer *producer = queue->producer;
    stele_batch_builder_set_options(queue->builder, options);
    if (options->codec == STELE_CODEC_NONE)
        return stele_batch_builder_finish(queue->builder, &sealed->batch);
    struct stele_batch_builder *next = stele_batch_builder_new(producer->client->env->mem, &producer->options);
    if (next == NULL)
        return STELE_NO_MEMORY;
    sealed->plain.builder = queue->builder;
    sealed->plain.options = *options;
    stele_list_push(&producer->uncompressed, &sealed->plain.link);
    queue->builder = next;
    return STELE_OK;
}

enum stele_err stele_producer__seal(struct part_queue *queue)
{
    struct stele_producer *producer = queue->producer;
    struct producer_topic *topic = queue->topic;
    struct stele_batch_options options = producer->options;
    struct sealed *sealed = stele_mem_alloc(producer->client->env->mem, STELE_MEM_CLIENT, sizeof(*sealed));
    if (sealed == NULL)
        return STELE_NO_MEMORY;
    sealed->queue = queue;
    sealed->parcel = (struct parcel){.topic = topic,
                                     .partition = queue->partition,
                                     .count = stele_batch_builder_count(queue->builder),
                                     .tags = queue->tags,
                                     .charged_bytes = (int64_t)stele_batch_builder_bytes(queue->builder),
                                     .deadline_ms = queue->deadline_ms,
                                     .serial = queue->serial};
    sealed->is_stamped =
        !producer->has_sequences || (queue->unstamped_count == 0 && !queue->is_broken && !queue->needs_identity);
    if (producer->has_sequences && sealed->is_stamped) {
        options.producer_id = queue->identity.producer_id;
        options.producer_epoch = queue->identity.epoch;
        options.base_sequence = queue->next_sequence;
    }
    enum stele_err err = take_records(sealed, &options);
    if (err != STELE_OK) {
        stele_mem_free(producer->client->env->mem, sealed);
        return err;
    }
    queue->tags = NULL;
    queue->tag_capacity = 0;
    stele_list_push(&queue->sealed, &sealed->parcel.link);
    queue->sealed_count++;
    queue->unstamped_count += !sealed->is_stamped;
    if (producer->has_sequences && sealed->is_stamped)
        queue->next_sequence = stele_sequence_add(queue->next_sequence, sealed->parcel.count);
    if (topic->sticky == queue->partition)
        topic->sticky = queue->partition + 1 < topic->partitions ? queue->partition + 1 : 0;
    return STELE_OK;
}

static struct sealed *take_uncompressed(struct stele_list *link)
{
    stele_list_remove(link);
    return STELE_CONTAINER_OF(link, struct sealed, plain.link);
}

/* It touches only `plain`. Without memory for the codec, the batch stays uncompressed. */
static struct stele_buf *compress(struct sealed *sealed)
{
    struct stele_buf *batch = NULL;
    if (stele_batch_builder_finish(sealed->plain.builder, &batch) == STELE_OK)
        return batch;
    sealed->plain.options.codec = STELE_CODEC_NONE;
    stele_batch_builder_set_options(sealed->plain.builder, &sealed->plain.options);
    enum stele_err err = stele_batch_builder_finish(sealed->plain.builder, &batch);
    STELE_ASSERT(err == STELE_OK);
    return batch;
}

static void set_batch(struct sealed *sealed, struct stele_buf *batch)
{
    stele_batch_builder_free(sealed->plain.builder);
    sealed->plain.builder = NULL;
    sealed->batch = batch;
    sealed->queue->producer->buffered_bytes += (int64_t)batch->count - sealed->parcel.charged_bytes;
    sealed->parcel.charged_bytes = (int64_t)batch->count;
    stele_producer__touch(sealed->queue);
}

void stele_producer__compress_unlocked(struct stele_producer *producer)
{
    struct stele_client_suspension suspension;
    struct sealed *taken[SEALS_PER_SEND];
    struct stele_buf *batches[SEALS_PER_SEND];
    int count = 0;
    while (count < SEALS_PER_SEND && !stele_list_is_empty(&producer->uncompressed))
        taken[count++] = take_uncompressed(producer->uncompressed.prev);
    producer->part.waiting_calls++;
    stele_client__suspend(producer->client, &suspension);
    for (int i = 0; i < count; i++)
        batches[i] = compress(taken[i]);
    stele_client__resume(producer->client, &suspension);
    producer->part.waiting_calls--;
    for (int i = 0; i < count; i++)
        set_batch(taken[i], batches[i]);
    stele_client__due(producer->client, 0);
}

bool stele_producer__compress_some(struct stele_producer *producer)
{
    int64_t bytes = 0;
    while (bytes < COMPRESSED_BYTES_PER_TICK && !stele_list_is_empty(&producer->uncompressed)) {
        struct sealed *sealed = take_uncompressed(producer->uncompressed.next);
        bytes += sealed->parcel.charged_bytes;
        set_batch(sealed, compress(sealed));
    }
    return bytes > 0;
}
