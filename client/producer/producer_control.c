/* What an application or a transactor tells a whole producer: begin, send now, or stop. The next tick acts on it. */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/check.h"

struct identity stele_producer__identity_of(const struct stele_transactor *transactor)
{
    return (struct identity){transactor->identity.producer_id, (int16_t)transactor->identity.producer_epoch};
}

void stele_producer__begin(struct stele_producer *producer)
{
    STELE_ASSERT(producer->unsettled == 0);
    producer->is_aborted = producer->is_aborted && !producer->is_dropping;
    producer->is_dropping = false;
    producer->identity = stele_producer__identity_of(producer->transactor);
}

void stele_producer__stop_lingering(struct stele_producer *producer)
{
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        const struct producer_topic *topic = stele_producer__active(at);
        for (int32_t i = 0; i < topic->queue_count; i++) {
            struct part_queue *queue = topic->queues[i];
            queue->linger_ms = 0;
            if (stele_batch_builder_count(queue->builder) > 0)
                stele_producer__touch(queue);
        }
    }
}

static void abort_queue(struct part_queue *queue)
{
    queue->linger_ms = queue->deadline_ms = 0;
    for (struct stele_list *at = queue->sealed.next; at != &queue->sealed; at = at->next)
        stele_producer__parcel(at)->deadline_ms = 0;
}

static void stop_sending(struct stele_producer *producer, int wait_ms)
{
    stele_client__due(producer->client, 0);
    int64_t until_ms = wait_ms < 0 ? INT64_MAX : stele_client__now_ms(producer->client) + wait_ms;
    stele_producer__cancel_requests(producer, false);
    for (struct stele_list *at = producer->requests.next; at != &producer->requests; at = at->next) {
        struct produce_request *request = STELE_CONTAINER_OF(at, struct produce_request, link);
        stele_client__give_up_at(request->node, STELE_FOR_PRODUCE, &request->call, until_ms);
        for (int32_t i = 0; i < request->count && !producer->is_aborted; i++)
            stele_client__give_up_at(request->node, STELE_FOR_PRODUCE, &request->call,
                                     request->batches[i]->parcel.deadline_ms);
    }
    producer->is_aborted = true;
    producer->is_dropping = false;
    producer->scan_ms = 0;
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        struct producer_topic *topic = stele_producer__active(at);
        for (int32_t i = 0; i < topic->queue_count; i++)
            abort_queue(topic->queues[i]);
    }
}

void stele_producer_abort(struct stele_producer *producer, int wait_ms)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(producer), );
    stop_sending(producer, wait_ms);
}

/* The new epoch fences a batch that is in flight, so its response is not worth a long wait. */
void stele_producer__drop(struct stele_producer *producer)
{
    const bool is_for_good = producer->is_aborted && !producer->is_dropping;
    stop_sending(producer, (int)stele_settings_int(producer->client->settings, "retry.backoff.max.ms"));
    producer->is_dropping = !is_for_good;
}
