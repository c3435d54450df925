/* Produce requests. If a producer shares them, the small batches that are due for one node travel together.
 *
 * Invariants
 *  1. A request has at most one batch of a partition.
 *  2. The requests for a node reach its connection in the order of their creation.
 *  3. A request is left gathering only behind an unsent one of this producer. A tick follows when that one is sent or
 *     fails, so a gathering request needs no deadline. */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/check.h"
#include "base/guard.h"

#include <string.h>

enum { GUARD_ONE_BATCH_PER_PARTITION = 2304 };

enum {
    SHARED_BATCHES_MAX = 128,
    SHARED_BYTES_MAX = 64 << 10, /* shared batches are copied, which pays only for small ones */
};

static struct produce_request *request_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct produce_request, link);
}

static void detach(struct produce_request *request)
{
    stele_list_remove(&request->link);
    for (int32_t i = 0; i < request->count; i++) {
        struct sealed *sealed = request->batches[i];
        sealed->request = NULL;
        sealed->queue->calling_count--;
        stele_producer__touch(sealed->queue);
    }
}

static void cancel(struct produce_request *request)
{
    detach(request);
    stele_client__cancel(request->node, STELE_FOR_PRODUCE, &request->call);
    stele_mem_free(request->producer->client->env->mem, request);
}

static struct produce_request *gathering_for(struct stele_producer *producer, const struct stele_client_node *node)
{
    for (struct stele_list *at = producer->gathering.next; at != &producer->gathering; at = at->next) {
        if (request_of(at)->node == node)
            return request_of(at);
    }
    return NULL;
}

/* The caller sees to the later batches of its own partition. */
void stele_producer__withdraw(struct produce_request *request)
{
    struct stele_producer *producer = request->producer;
    struct produce_request *gathering = gathering_for(producer, request->node);
    STELE_ASSERT(!request->call.is_sent);
    if (request->count > 1 && request != gathering) {
        if (gathering != NULL)
            cancel(gathering);
        for (struct stele_list *at = request->link.next; at != &producer->requests;) {
            struct produce_request *later = request_of(at);
            at = at->next;
            if (later->node == request->node)
                cancel(later);
        }
    }
    cancel(request);
}

void stele_producer__cancel_requests(struct stele_producer *producer, bool includes_sent)
{
    while (!stele_list_is_empty(&producer->gathering))
        cancel(request_of(producer->gathering.next));
    for (struct stele_list *at = producer->requests.next; at != &producer->requests;) {
        struct produce_request *request = request_of(at);
        at = at->next;
        if (!request->call.is_sent)
            cancel(request);
    }
    /* This closes a connection, which ends other requests too. */
    while (includes_sent && !stele_list_is_empty(&producer->requests))
        cancel(request_of(producer->requests.next));
}

/* Results come in the order of the request. */
static const struct stele_produce_result *result_of(const struct produce_request *request, int32_t index,
                                                    const struct stele_response *response)
{
    if (response == NULL || response->body.produce.result_count != (size_t)request->count)
        return NULL;
    const struct stele_produce_result *result = &response->body.produce.results[index];
    return result->partition == request->batches[index]->queue->partition ? result : NULL;
}

static void request_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct produce_request *request = STELE_CONTAINER_OF(call, struct produce_request, call);
    struct stele_producer *producer = request->producer;
    detach(request);
    if (call->is_sent) {
        producer->totals.requests++;
        producer->totals.batches += (uint64_t)request->count;
        producer->totals.bytes += request->bytes;
    }
    for (int32_t i = 0; i < request->count && !producer->is_ending; i++)
        request->done(request->batches[i], call, err, result_of(request, i, answer->response), answer->response);
    stele_mem_free(producer->client->env->mem, request);
}

/* A new reference, or NULL without memory. */
static struct stele_buf *join_batches(const struct produce_request *request)
{
    if (request->count == 1)
        return stele_buf_ref(request->batches[0]->batch);
    struct stele_buf *joined = stele_buf_new(request->producer->client->env->mem, STELE_MEM_CODEC, request->bytes);
    for (int32_t i = 0; i < request->count && joined != NULL; i++) {
        const struct stele_buf *batch = request->batches[i]->batch;
        memcpy(joined->bytes + joined->count, batch->bytes, batch->count);
        joined->count += batch->count;
    }
    return joined;
}

/* After an error the request is gone, and its queues have a backoff. */
static enum stele_err submit(struct produce_request *request)
{
    struct stele_producer *producer = request->producer;
    struct stele_produce_partition partitions[SHARED_BATCHES_MAX];
    for (int32_t i = 0; i < request->count; i++) {
        const struct sealed *sealed = request->batches[i];
        const int64_t by_ms = sealed->requested_ms + producer->delivery_timeout_ms; /* the log may forget it later */
        if (sealed->parcel.is_doubtful && producer->is_idempotent &&
            (request->call.send_by_ms == 0 || by_ms < request->call.send_by_ms))
            request->call.send_by_ms = by_ms;
        partitions[i] = (struct stele_produce_partition){.topic_id = sealed->queue->topic->id,
                                                         .partition = sealed->queue->partition,
                                                         .records_bytes = (uint32_t)sealed->batch->count};
    }
    struct stele_request message = {.header.api = STELE_API_PRODUCE,
                                    .body.produce = {.acks = producer->acks,
                                                     .timeout_ms = producer->request_timeout_ms,
                                                     .partitions = partitions,
                                                     .partition_count = (size_t)request->count}};
    if (producer->transactor != NULL) {
        message.body.produce.transactional_id = producer->transactor->id;
        producer->transactor->has_sent = true;
    }
    stele_list_remove(&request->link);
    stele_list_push(&producer->requests, &request->link);
    struct stele_buf *records = join_batches(request);
    enum stele_err err = records == NULL
                             ? STELE_NO_MEMORY
                             : stele_client__call(request->node, STELE_FOR_PRODUCE, &request->call, &message, records);
    stele_buf_unref(records);
    if (err == STELE_OK)
        return STELE_OK;
    for (int32_t i = 0; i < request->count; i++)
        stele_client__wait_before_retry(producer->client, &request->batches[i]->queue->backoff);
    cancel(request);
    return err;
}

/* Invariant 3. */
static bool would_wait(const struct produce_request *request)
{
    struct stele_list *calls = &request->node->links[STELE_FOR_PRODUCE].calls;
    if (stele_list_is_empty(calls))
        return false;
    struct stele_call *last = STELE_CONTAINER_OF(calls->prev, struct stele_call, link);
    return !last->is_sent && last->done == request_done &&
           STELE_CONTAINER_OF(last, struct produce_request, call)->producer == request->producer;
}

void stele_producer__submit(struct stele_producer *producer)
{
    for (struct stele_list *at = producer->gathering.next; at != &producer->gathering;) {
        struct produce_request *request = request_of(at);
        at = at->next;
        if (!would_wait(request))
            (void)submit(request);
    }
}

static bool fits(const struct produce_request *request, const struct sealed *sealed)
{
    for (int32_t i = 0; i < request->count; i++) {
        if (request->batches[i]->queue == sealed->queue && STELE_GUARD(GUARD_ONE_BATCH_PER_PARTITION))
            return false;
    }
    return request->count < SHARED_BATCHES_MAX &&
           request->bytes + sealed->batch->count <=
               stele_min_size(SHARED_BYTES_MAX, request->producer->record_bytes_max);
}

static struct produce_request *new_request(struct stele_producer *producer, struct stele_client_node *node)
{
    const size_t capacity = producer->shares_requests ? SHARED_BATCHES_MAX : 1;
    struct produce_request *request = stele_mem_raw(producer->client->env->mem, STELE_MEM_CLIENT,
                                                    sizeof(*request) + capacity * sizeof(struct sealed *));
    if (request == NULL)
        return NULL;
    *request =
        (struct produce_request){.producer = producer,
                                 .node = node,
                                 .call = {.done = request_done, .is_oneway = producer->acks == 0, .may_queue = true}};
    stele_list_init(&request->call.link);
    stele_list_push(&producer->gathering, &request->link);
    return request;
}

enum stele_err stele_producer__request(struct sealed *sealed, stele_batch_done done)
{
    struct part_queue *queue = sealed->queue;
    struct stele_producer *producer = queue->producer;
    struct produce_request *request = gathering_for(producer, queue->node);
    if (request == NULL || !fits(request, sealed))
        request = request == NULL || submit(request) == STELE_OK ? new_request(producer, queue->node) : NULL;
    if (request == NULL) {
        stele_client__wait_before_retry(producer->client, &queue->backoff);
        return STELE_NO_MEMORY;
    }
    request->batches[request->count++] = sealed;
    request->done = done;
    request->bytes += sealed->batch->count;
    sealed->request = request;
    queue->calling_count++;
    return producer->shares_requests ? STELE_OK : submit(request);
}
