/* Batches on their way: sealed, sent, sent again, told of.
 *
 * A request of unknown fate (its connection ended, or the node could not say) may have been written or not. An
 * idempotent producer sends the batch again with the same sequence, by which the log knows it. When the log does not
 * accept that sequence any more, nobody can say whether the records are there: they fail. Only a batch that certainly
 * was not written gets a new sequence under a new epoch; so no record is in the log twice.
 *
 * A producer without idempotence that may pipeline uses sequences too, but only for order: the log refuses the batches
 * behind one that it refused. It gets its producer id when a batch first has to wait for another. Any of its batches
 * may go again under a new epoch, so its window is not bound by what a log remembers.
 *
 * Invariants
 *  1. The batches of a queue are in the order of their records, and those that are under way were sent in that order:
 *     a batch is sent only while all in front of it are under way or acknowledged and none behind it is.
 *  2. Deliveries come in that order: a batch is told of when it is the first.
 *     With idempotence, the batch that goes and those in front of it are no more than a log remembers, so that it
 *     knows each again.
 *  3. Without sequences one batch of a queue is under way at a time, so that a retry never overtakes.
 *  4. Nothing here calls the application: a batch with an outcome leaves its queue for producer_report.c.
 *  5. With idempotence, a doubtful batch keeps its producer id, epoch and sequence.
 *  6. Several batches of a queue are under way only while the log is known to have the producer's state: without it a
 *     log takes any sequence, so that a batch could overtake one that was refused. It is known by an answer of the
 *     connection of now: a node that is started anew forgets whom it holds no record of.
 *  7. The batches of a queue that are under way went to one node: where another one leads, nothing goes to it before
 *     they have ended.
 *  8. A transactional producer never changes its epoch by itself: a batch that fails, fails the transaction.
 *  9. Without idempotence, the batches behind one that is stored again go again too, even if they were acknowledged.
 *     The last copies of the records are therefore in order. */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/check.h"
#include "base/guard.h"

#include <string.h>

enum { GUARD_NO_LATE_RETRY = 2600, GUARD_WITHDRAWS_PIPELINE = 3424 };
enum {
    FOOTING_MS = 600000, /* well below producer.id.expiration.ms, after which a log forgets */
    SCANNED_PER_MS = 500,
};

struct sealed *stele_producer__first(const struct part_queue *queue)
{
    return stele_list_is_empty(&queue->sealed) ? NULL
                                               : STELE_CONTAINER_OF(queue->sealed.next, struct sealed, parcel.link);
}

static struct sealed *sealed_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct sealed, parcel.link);
}

static void take_out(struct sealed *sealed)
{
    struct part_queue *queue = sealed->queue;
    STELE_ASSERT(sealed->request == NULL);
    stele_list_remove(&sealed->parcel.link);
    queue->sealed_count--;
    queue->acked_count -= sealed->is_acked;
    queue->unstamped_count -= !sealed->is_stamped;
    stele_buf_unref(sealed->batch);
    sealed->batch = NULL;
    if (sealed->plain.builder != NULL) {
        STELE_ASSERT(!stele_list_is_empty(&sealed->plain.link));
        stele_list_remove(&sealed->plain.link);
        stele_batch_builder_free(sealed->plain.builder);
    }
}

void stele_producer__free_sealed(struct sealed *sealed)
{
    take_out(sealed);
    stele_producer__free_parcel(&sealed->parcel);
}

/* `text` NULL forgets it, and so does a lack of memory. */
static void set_last_error(struct part_queue *queue, const char *text)
{
    struct stele_mem *mem = queue->producer->client->env->mem;
    stele_mem_free(mem, queue->last_error);
    queue->last_error = text != NULL ? stele_mem_string(mem, STELE_MEM_CLIENT, text) : NULL;
}

/* Invariants 2 and 4. */
void stele_producer__settle(struct part_queue *queue, enum stele_err err, const char *text)
{
    struct sealed *sealed = stele_producer__first(queue);
    if (err != STELE_OK && queue->producer->has_sequences && sealed->is_stamped)
        queue->is_broken = true; /* its sequences stay unused */
    if (err == STELE_OK && queue->last_error != NULL)
        set_last_error(queue, NULL);
    take_out(sealed);
    queue->backoff = (struct stele_backoff){0};
    stele_producer__report(&sealed->parcel, err, text);
}

static void settle_acked(struct part_queue *queue)
{
    for (struct sealed *first = stele_producer__first(queue); first != NULL && first->is_acked;
         first = stele_producer__first(queue))
        stele_producer__settle(queue, STELE_OK, "");
}

/* What a node says only when it did not write the batch. Of an earlier request with it that tells nothing. */
static bool is_refusal(enum stele_err err)
{
    static const enum stele_err refusals[] = {STELE_CORRUPT_MESSAGE,
                                              STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                              STELE_UNKNOWN_TOPIC_ID,
                                              STELE_TOPIC_AUTHORIZATION_FAILED,
                                              STELE_MESSAGE_TOO_LARGE,
                                              STELE_RECORD_LIST_TOO_LARGE,
                                              STELE_NOT_ENOUGH_REPLICAS,
                                              STELE_INVALID_TOPIC_EXCEPTION,
                                              STELE_INVALID_REQUIRED_ACKS,
                                              STELE_INVALID_TIMESTAMP,
                                              STELE_INVALID_REQUEST,
                                              STELE_INVALID_RECORD,
                                              STELE_POLICY_VIOLATION,
                                              STELE_UNSUPPORTED_FOR_MESSAGE_FORMAT,
                                              STELE_UNSUPPORTED_COMPRESSION_TYPE,
                                              STELE_UNSUPPORTED_VERSION,
                                              STELE_OUT_OF_ORDER_SEQUENCE_NUMBER,
                                              STELE_UNKNOWN_PRODUCER_ID,
                                              STELE_INVALID_PRODUCER_EPOCH,
                                              STELE_INVALID_PRODUCER_ID_MAPPING,
                                              STELE_PRODUCER_FENCED,
                                              STELE_INVALID_TXN_STATE,
                                              STELE_TRANSACTION_ABORTABLE,
                                              STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                                              STELE_THROTTLING_QUOTA_EXCEEDED};
    for (size_t i = 0; i < STELE_ARRAY_LEN(refusals); i++) {
        if (refusals[i] == err)
            return true;
    }
    return false;
}

static bool is_too_large(enum stele_err err)
{
    return err == STELE_MESSAGE_TOO_LARGE || err == STELE_RECORD_LIST_TOO_LARGE;
}

/* The log waits for another sequence, or knows the producer under another epoch. */
static bool is_identity_error(enum stele_err err)
{
    return err == STELE_OUT_OF_ORDER_SEQUENCE_NUMBER || err == STELE_UNKNOWN_PRODUCER_ID ||
           err == STELE_INVALID_PRODUCER_EPOCH || err == STELE_INVALID_PRODUCER_ID_MAPPING ||
           err == STELE_PRODUCER_FENCED;
}

/* Invariant 5. */
static bool keeps_sequence(const struct sealed *sealed)
{
    return sealed->parcel.is_doubtful && sealed->queue->producer->is_idempotent;
}

/* A pause postpones a batch's deadline, but not the time at which the log may forget an earlier copy of it. */
static int64_t expiry_ms(const struct sealed *sealed)
{
    if (!keeps_sequence(sealed) || !STELE_GUARD(GUARD_NO_LATE_RETRY))
        return sealed->parcel.deadline_ms;
    return stele_min_i64(sealed->parcel.deadline_ms,
                         sealed->requested_ms + sealed->queue->producer->delivery_timeout_ms);
}

/* An acknowledged batch goes again (invariant 9). If that fails, its delivery is in doubt. */
static void unack(struct sealed *sealed)
{
    sealed->is_acked = false;
    sealed->parcel.is_doubtful = true;
    sealed->queue->acked_count--;
}

/* A log that has forgotten the producer stores a retry again, also under its old sequence. */
static void repeat_overtaken(const struct sealed *stored)
{
    struct part_queue *queue = stored->queue;
    if (queue->producer->is_idempotent || queue->acked_count == 0)
        return;
    for (struct stele_list *at = stored->parcel.link.next; at != &queue->sealed; at = at->next) {
        struct sealed *later = sealed_of(at);
        if (later->is_acked && later->parcel.offset < stored->parcel.offset)
            unack(later);
    }
}

/* The batches that may get new sequences get them when they are sent. */
static void unstamp(struct part_queue *queue)
{
    for (struct stele_list *at = queue->sealed.next; at != &queue->sealed; at = at->next) {
        struct sealed *sealed = sealed_of(at);
        if (sealed->is_acked && !queue->producer->is_idempotent)
            unack(sealed); /* the first batch will be stored after it */
        if (keeps_sequence(sealed) || sealed->is_acked || !sealed->is_stamped)
            continue;
        STELE_ASSERT(sealed->request == NULL);
        sealed->is_stamped = false;
        queue->unstamped_count++;
    }
}

/* Whether the batch goes again under another epoch or producer id. */
static bool mend_identity(struct sealed *sealed, enum stele_err err)
{
    struct part_queue *queue = sealed->queue;
    if (!queue->producer->has_sequences || queue->producer->transactor != NULL || !is_identity_error(err) ||
        keeps_sequence(sealed))
        return false;
    queue->is_broken = true;
    queue->needs_identity = queue->needs_identity || err == STELE_INVALID_PRODUCER_EPOCH;
    return true;
}

/* The first batch failed: it goes again, perhaps as two, or its records are told of. */
static void fail_first(struct sealed *sealed, enum stele_err err, const char *text)
{
    struct part_queue *queue = sealed->queue;
    struct stele_client *client = queue->producer->client;
    if (is_too_large(err) && sealed->parcel.count > 1) {
        enum stele_err split_err = stele_producer__split(queue);
        if (split_err == STELE_OK)
            return;
        err = split_err == STELE_NO_MEMORY ? split_err : err;
    }
    stele_producer__attend(queue->producer, stele_client__now_ms(client));
    bool is_mended = mend_identity(sealed, err);
    bool may_retry = is_mended || (stele_client__may_retry(err) && !is_identity_error(err));
    /* Without idempotence the application has not asked for sequences, so `retries` does not limit their repair. */
    bool has_retry =
        queue->backoff.attempts < queue->producer->retries_max || (is_mended && !queue->producer->is_idempotent);
    if (may_retry && has_retry && stele_client__now_ms(client) < expiry_ms(sealed)) {
        set_last_error(queue, text);
        queue->last_err = err;
        queue->producer->totals.retries++;
        stele_client__wait_before_retry(client, &queue->backoff);
        return;
    }
    if (is_identity_error(err) && sealed->parcel.is_doubtful && queue->producer->transactor == NULL)
        text = "an earlier request got no response, and the log can no longer tell whether it stored the record; read "
               "the end of the partition before you send it again";
    stele_producer__settle(queue, err, text);
    settle_acked(queue);
}

/* Takes back what was not sent of the batches behind `from`. */
static void call_back_unsent(struct part_queue *queue, struct stele_list *from)
{
    for (struct stele_list *at = from->next; at != &queue->sealed; at = at->next) {
        struct sealed *sealed = sealed_of(at);
        if (sealed->request != NULL && !sealed->request->call.is_sent)
            stele_producer__withdraw(sealed->request);
    }
}

void stele_producer__stop_pipelining(struct part_queue *queue)
{
    if (queue->has_footing && queue->calling_count > 0 && STELE_GUARD(GUARD_WITHDRAWS_PIPELINE))
        call_back_unsent(queue, queue->sealed.next);
    queue->has_footing = false;
}

/* Another node leads: what was not sent yet goes there, and for the rest the old one has a little time. It may never
 * answer, and an idempotent producer can do without. Once the connection is stalled, any producer that may retry gives
 * up: the request timeout would only lead to the same retry. */
static void leave_node(struct part_queue *queue, int64_t now_ms)
{
    struct stele_producer *producer = queue->producer;
    int64_t until_ms = now_ms + stele_settings_int(producer->client->settings, "retry.backoff.max.ms");
    int64_t stall_ms = stele_transactor__is_hurried(producer->transactor, now_ms)
                           ? now_ms
                           : stele_link_stall_ms(&queue->node->links[STELE_FOR_PRODUCE], 0);
    for (struct stele_list *at = queue->sealed.next; at != &queue->sealed; at = at->next) {
        struct sealed *sealed = sealed_of(at);
        if (sealed->request == NULL)
            continue;
        if (sealed->request->call.is_sent && producer->is_idempotent)
            stele_client__give_up_at(queue->node, STELE_FOR_PRODUCE, &sealed->request->call, until_ms);
        if (sealed->request->call.is_sent && producer->retries_max > 0 && now_ms >= stall_ms)
            stele_client__give_up_at(queue->node, STELE_FOR_PRODUCE, &sealed->request->call, now_ms);
    }
    call_back_unsent(queue, &queue->sealed);
}

/* Whether batches may go to the node that leads now (invariant 7). */
static bool follow_leader(struct part_queue *queue, int64_t now_ms)
{
    struct stele_client_node *node = stele_leaders__route(&queue->topic->leaders, queue->partition);
    if (node != queue->node && queue->calling_count > 0)
        leave_node(queue, now_ms);
    if (stele_leaders__look(&queue->topic->leaders, queue->partition)) {
        queue->backoff.at_ms = 0;
        stele_producer__stop_pipelining(queue);
    }
    if (node == queue->node || node == NULL || queue->calling_count > 0)
        return node == queue->node && node != NULL;
    queue->node = node;
    queue->backoff.at_ms = 0;
    queue->has_footing = false;
    return true;
}

/* True when the answer says who leads instead. */
static bool take_hint(struct producer_topic *topic, const struct stele_produce_result *result,
                      const struct stele_response *response)
{
    if (result == NULL || !stele_uuid_equal(&result->topic_id, &topic->leaders.topic_id))
        return false;
    const struct stele_produce_response *produced = &response->body.produce;
    struct stele_leader_hint hint = {.partition = result->partition,
                                     .node_id = result->current_leader_id,
                                     .epoch = result->current_leader_epoch,
                                     .nodes = produced->nodes,
                                     .node_count = produced->node_count};
    return stele_leaders__hint(&topic->leaders, &hint);
}

static void take_result(struct sealed *sealed, const struct stele_call *call, enum stele_err err,
                        const struct stele_produce_result *result, const struct stele_response *response)
{
    struct part_queue *queue = sealed->queue;
    struct stele_producer *producer = queue->producer;
    if (err == STELE_OK && !call->is_oneway)
        err = result == NULL ? STELE_UNKNOWN_SERVER_ERROR : result->err;
    if (err == STELE_OK) {
        sealed->is_acked = true;
        sealed->parcel.offset = result == NULL ? -1 : result->base_offset;
        sealed->parcel.durability = result == NULL ? STELE_DURABILITY_NONE : result->durability;
        repeat_overtaken(sealed);
        queue->acked_count++;
        /* The batch may be from before the producer had sequences, or the answer of a topic that was made anew. */
        queue->has_footing = (sealed->is_stamped || !STELE_GUARD(305)) && result != NULL &&
                             stele_uuid_equal(&result->topic_id, &queue->topic->id);
        queue->acked_ms = stele_client__now_ms(producer->client);
        settle_acked(queue);
        return;
    }
    if (call->is_sent && (result == NULL || !is_refusal(err)))
        sealed->parcel.is_doubtful = true;
    queue->has_footing = false;
    if (!take_hint(queue->topic, result, response))
        stele_refresh__note_topic(&queue->producer->refresh, &queue->topic->refresh, err);
    call_back_unsent(queue, &sealed->parcel.link); /* they would only be refused */
    if (sealed != stele_producer__first(queue))
        return; /* it goes again, after those in front of it */
    const char *text = stele_err_text(err);
    if (result != NULL && result->message[0] != 0)
        text = result->message;
    else if (result == NULL && producer->client->group.trouble[0] != 0)
        text = producer->client->group.trouble;
    fail_first(sealed, err, text);
}

/* Identities */

/* A producer without idempotence has got its first id. A batch that is under way has no sequence. */
static void begin_sequences(struct producer_topic *topic)
{
    for (int32_t i = 0; i < topic->queue_count; i++) {
        struct part_queue *queue = topic->queues[i];
        queue->identity = topic->producer->identity;
        queue->has_footing = false;
        queue->unstamped_count = queue->sealed_count;
        for (struct stele_list *at = queue->sealed.next; at != &queue->sealed; at = at->next)
            sealed_of(at)->is_stamped = false;
    }
}

/* The cluster refuses the first producer id. The next batch requests one again. */
static void fail_without_identity(struct stele_producer *producer)
{
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        struct producer_topic *topic = stele_producer__active(at);
        for (int32_t i = 0; i < topic->queue_count; i++) {
            const struct stele_result why = stele_producer__obstacle(topic, topic->queues[i]);
            while (topic->queues[i]->sealed_count > 0 && stele_producer__first(topic->queues[i])->batch != NULL)
                stele_producer__settle(topic->queues[i], producer->identity_err, why.text);
        }
    }
    producer->wants_identity = false;
    producer->scan_ms = 0;
}

static void identity_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(call, struct stele_producer, identity_call);
    producer->is_asking = false;
    if (err == STELE_OK)
        err = answer->response->body.init_producer_id.err;
    producer->identity_err = err;
    if (err != STELE_OK) {
        if (!producer->has_sequences && !stele_client__may_retry(err)) { /* it can do without */
            producer->window = 1;
            producer->wants_identity = false;
        }
        if (stele_producer__lacks_identity(producer) && !stele_client__may_retry(err))
            fail_without_identity(producer);
        stele_client__wait_before_retry(producer->client, &producer->identity_backoff);
        return;
    }
    producer->identity = (struct identity){.producer_id = answer->response->body.init_producer_id.producer_id,
                                           .epoch = (int16_t)answer->response->body.init_producer_id.producer_epoch};
    producer->wants_identity = false;
    producer->scan_ms = 0;
    producer->identity_backoff = (struct stele_backoff){0};
    for (int32_t i = 0; i < producer->topic_count && !producer->has_sequences; i++)
        begin_sequences(producer->topics[i]);
    producer->has_sequences = true;
}

static void ask_identity(struct stele_producer *producer)
{
    struct stele_request request = {.header.api = STELE_API_INIT_PRODUCER_ID,
                                    .body.init_producer_id = {.producer_id = -1, .producer_epoch = -1}};
    producer->identity_call = (struct stele_call){.done = identity_done};
    stele_list_init(&producer->identity_call.link);
    producer->is_asking = true;
    if (stele_client__call(&producer->client->any, STELE_FOR_CONTROL, &producer->identity_call, &request, NULL) ==
        STELE_OK)
        return;
    producer->is_asking = false;
    stele_client__wait_before_retry(producer->client, &producer->identity_backoff);
}

/* Makes the queue's epoch and sequences good before its first batch goes; false when it must wait for a new id. Only
 * while nothing is under way. */
static bool renew_identity(struct part_queue *queue)
{
    struct stele_producer *producer = queue->producer;
    if (!queue->needs_identity && queue->identity.epoch < INT16_MAX) {
        queue->identity.epoch++;
    } else if (producer->identity.producer_id == queue->identity.producer_id) {
        producer->wants_identity = true;
        return false;
    } else {
        queue->identity = producer->identity;
    }
    queue->needs_identity = queue->is_broken = queue->has_footing = false;
    queue->next_sequence = 0;
    unstamp(queue);
    return true;
}

/* Its bytes are the batch's alone: a connection may still hold those of the last try. */
static enum stele_err own_batch(struct sealed *sealed)
{
    struct stele_buf *shared = sealed->batch;
    if (shared->refs == 1)
        return STELE_OK;
    struct stele_buf *own = stele_buf_new(sealed->queue->producer->client->env->mem, STELE_MEM_CODEC, shared->count);
    if (own == NULL)
        return STELE_NO_MEMORY;
    memcpy(own->bytes, shared->bytes, shared->count);
    own->count = shared->count;
    stele_buf_unref(shared);
    sealed->batch = own;
    return STELE_OK;
}

static enum stele_err stamp(struct sealed *sealed)
{
    struct part_queue *queue = sealed->queue;
    enum stele_err err = own_batch(sealed);
    if (err != STELE_OK)
        return err;
    stele_batch_restamp_producer(sealed->batch->bytes, sealed->batch->count, queue->identity.producer_id,
                                 queue->identity.epoch, queue->next_sequence);
    sealed->is_stamped = true;
    queue->unstamped_count--;
    queue->next_sequence = stele_sequence_add(queue->next_sequence, sealed->parcel.count);
    return STELE_OK;
}

/* Sending */

/* How many batches may be under way (invariants 3 and 6). */
static int32_t window_of(const struct part_queue *queue)
{
    const bool keeps_order = queue->producer->has_sequences || !STELE_GUARD(306);
    return !keeps_order || queue->is_broken || !queue->has_footing ? 1 : queue->producer->window;
}

/* The next batch that may go (invariants 1 and 3); NULL: none before an answer comes. */
static struct sealed *next_to_send(const struct part_queue *queue)
{
    int32_t passed = 0, position = 0,
            window = queue->producer->is_aborted || queue->producer->holding_failures > 0 ? 0 : window_of(queue);
    for (struct stele_list *at = queue->sealed.next; at != &queue->sealed && position < window; at = at->next) {
        struct sealed *sealed = sealed_of(at);
        position++;
        passed += sealed->request != NULL;
        if (sealed->request != NULL || sealed->is_acked)
            continue;
        return passed == queue->calling_count && sealed->batch != NULL ? sealed : NULL;
    }
    return NULL;
}

/* Whether the batch being built is sealed once its time has come: not while others wait, it fills on meanwhile. */
static bool may_seal(const struct part_queue *queue)
{
    return stele_batch_builder_count(queue->builder) > 0 &&
           queue->sealed_count == queue->calling_count + queue->acked_count && queue->calling_count < window_of(queue);
}

static void send_next(struct part_queue *queue, int64_t now_ms)
{
    for (struct sealed *next = next_to_send(queue); next != NULL && now_ms >= queue->backoff.at_ms;
         next = next_to_send(queue)) {
        if ((queue->is_broken || queue->needs_identity) && !keeps_sequence(next) && !renew_identity(queue))
            return;
        if (queue->producer->has_sequences && !next->is_stamped && stamp(next) != STELE_OK) { /* out of memory */
            stele_client__wait_before_retry(queue->producer->client, &queue->backoff);
            return;
        }
        if (!next->parcel.is_doubtful)
            next->requested_ms = now_ms;
        if (stele_producer__request(next, take_result) != STELE_OK)
            return;
    }
}

/* Whether a batch is due while another one is under way. */
static bool is_held_back(const struct part_queue *queue, int64_t now_ms)
{
    return queue->calling_count > 0 &&
           (queue->sealed_count > 1 || (stele_batch_builder_count(queue->builder) > 0 && now_ms >= queue->linger_ms));
}

static void drive(struct part_queue *queue, int64_t now_ms)
{
    if (now_ms - queue->acked_ms >= FOOTING_MS)
        stele_producer__stop_pipelining(queue);
    if (may_seal(queue) && now_ms >= queue->linger_ms && stele_producer__seal(queue) != STELE_OK) {
        stele_client__wait_before_retry(queue->producer->client, &queue->backoff); /* out of memory */
        queue->linger_ms = queue->backoff.at_ms;
    }
    if (follow_leader(queue, now_ms))
        send_next(queue, now_ms);
    if (!queue->producer->has_sequences && queue->producer->window > 1 && is_held_back(queue, now_ms))
        queue->producer->wants_identity = true;
}

/* An abort has already set the deadline of the requests that it found sent. */
static bool may_expire(const struct sealed *first)
{
    return first != NULL && first->batch != NULL && (first->request == NULL || !first->queue->producer->is_aborted);
}

/* What waited too long. Those behind the first one are looked at when they are first. */
static void expire(struct part_queue *queue, int64_t now_ms)
{
    struct sealed *first = stele_producer__first(queue);
    for (; may_expire(first) && now_ms >= expiry_ms(first); first = stele_producer__first(queue)) {
        if (first->request != NULL && first->request->call.is_sent) {
            stele_client__give_up_at(queue->node, STELE_FOR_PRODUCE, &first->request->call, now_ms);
            return;
        }
        const struct stele_result why = stele_producer__expiry(queue->topic, queue);
        if (first->request != NULL) {
            call_back_unsent(queue, &queue->sealed);
            stele_refresh__note_topic(&queue->producer->refresh, &queue->topic->refresh, STELE_REQUEST_TIMED_OUT);
        }
        stele_producer__settle(queue, (enum stele_err)why.code, why.text);
        settle_acked(queue);
    }
}

static int64_t queue_deadline(const struct part_queue *queue)
{
    int64_t deadline = INT64_MAX;
    const struct sealed *first = stele_producer__first(queue), *next = next_to_send(queue);
    bool waits_for_identity = queue->needs_identity || (queue->is_broken && queue->identity.epoch == INT16_MAX);
    const struct stele_client_node *node = stele_leaders__route(&queue->topic->leaders, queue->partition);
    bool waits_for_node = node == NULL || node != queue->node;
    if (may_seal(queue))
        deadline = queue->linger_ms;
    if (may_expire(first))
        deadline = stele_min_i64(deadline, expiry_ms(first));
    if (waits_for_node && queue->calling_count > 0 && queue->producer->retries_max > 0)
        deadline = stele_min_i64(deadline, stele_link_stall_ms(&queue->node->links[STELE_FOR_PRODUCE], 0));
    if (next != NULL && !waits_for_node &&
        (!waits_for_identity || keeps_sequence(next) || !queue->producer->wants_identity))
        deadline = stele_min_i64(deadline, queue->backoff.at_ms);
    return deadline;
}

static void tick_queue(struct part_queue *queue, int64_t now_ms)
{
    stele_list_remove(&queue->changed_link);
    expire(queue, now_ms);
    drive(queue, now_ms);
    queue->producer->scan_ms = stele_min_i64(queue->producer->scan_ms, queue_deadline(queue));
}

/* Those of now only: one queue may touch others. */
static void tick_changed(struct stele_producer *producer, int64_t now_ms)
{
    struct stele_list *last = producer->changed.prev;
    for (struct stele_list *at = &producer->changed; at != last;) {
        at = producer->changed.next;
        tick_queue(STELE_CONTAINER_OF(at, struct part_queue, changed_link), now_ms);
    }
}

/* With thousands of partitions, some deadline passes every millisecond. They are then met a little late. */
static int64_t scan_deadline(const struct stele_producer *producer)
{
    if (producer->scan_ms == 0)
        return 0;
    return stele_max_i64(producer->scan_ms, producer->rescan_ms);
}

static void scan(struct stele_producer *producer, int64_t now_ms)
{
    int64_t scanned = 0;
    producer->scan_ms = INT64_MAX;
    producer->was_cluster = producer->client->is_cluster;
    for (struct stele_list *at = producer->active.next; at != &producer->active;) {
        struct producer_topic *topic = stele_producer__active(at);
        at = at->next;
        for (int32_t i = 0; i < topic->queue_count; i++)
            tick_queue(topic->queues[i], now_ms);
        scanned += topic->queue_count;
        producer->scan_ms = stele_min_i64(producer->scan_ms, stele_producer__retire(topic, now_ms));
    }
    producer->rescan_ms = now_ms + scanned / SCANNED_PER_MS;
}

void stele_producer__tick(struct stele_client_part *part, int64_t now_ms)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(part, struct stele_producer, part);
    if (stele_producer__is_held(producer))
        return;
    stele_producer__attend(producer, now_ms);
    if (now_ms >= scan_deadline(producer) || producer->was_cluster != producer->client->is_cluster)
        scan(producer, now_ms);
    else
        tick_changed(producer, now_ms);
    if (stele_producer__compress_some(producer))
        tick_changed(producer, now_ms);
    stele_producer__submit(producer);
    stele_producer__tick_topics(producer, now_ms);
    if (producer->wants_identity && !producer->is_asking && now_ms >= producer->identity_backoff.at_ms)
        ask_identity(producer);
}

int64_t stele_producer__deadline(const struct stele_client_part *part)
{
    const struct stele_producer *producer =
        (const struct stele_producer *)(const void *)((const char *)part - offsetof(struct stele_producer, part));
    if (stele_producer__is_held(producer))
        return INT64_MAX;
    if (!stele_list_is_empty(&producer->changed) || !stele_list_is_empty(&producer->uncompressed))
        return 0;
    int64_t deadline = stele_min_i64(stele_producer__topics_deadline(producer), scan_deadline(producer));
    deadline = stele_min_i64(deadline, stele_producer__attend_deadline(producer));
    if (producer->wants_identity && !producer->is_asking)
        deadline = stele_min_i64(deadline, producer->identity_backoff.at_ms);
    return deadline;
}
