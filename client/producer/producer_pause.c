/* What the application's pauses and forks mean for a producer.
 *
 * delivery.timeout.ms measures the cluster, not the application. While records are unsettled, the producer wants a
 * tick at least once in each step, a fraction of that timeout. A much longer gap is a pause and counts as one step. So
 * a record gets enough turns to be sent, and still expires during an outage, however seldom the application polls. */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/guard.h"

enum { GUARD_PAUSE_POSTPONES = 2301, GUARD_NEW_ID_AFTER_FORK = 2302, GUARD_CALL_STARTS_TRANSACTION = 2303 };

enum { STEPS_PER_TIMEOUT = 32, STEP_MS_MIN = 100 };

bool stele_producer__is_held(const struct stele_producer *producer)
{
    return !producer->is_aborted &&
           (producer->holding_failures > 0 ||
            (stele_transactor__awaits_call(producer->transactor) && STELE_GUARD(GUARD_CALL_STARTS_TRANSACTION)));
}

static int64_t step_ms(const struct stele_producer *producer)
{
    return stele_max_i64(producer->delivery_timeout_ms / STEPS_PER_TIMEOUT, STEP_MS_MIN);
}

static void postpone(struct stele_list *parcels, int64_t by_ms, int64_t latest_ms)
{
    for (struct stele_list *at = parcels->next; at != parcels; at = at->next) {
        struct parcel *parcel = stele_producer__parcel(at);
        parcel->deadline_ms = stele_min_i64(parcel->deadline_ms + by_ms, latest_ms);
    }
}

void stele_producer__attend(struct stele_producer *producer, int64_t now_ms)
{
    const int64_t late_ms = now_ms - producer->attended_ms - step_ms(producer);
    const int64_t latest_ms = now_ms + producer->delivery_timeout_ms; /* for records from within the pause */
    producer->attended_ms = now_ms;
    if (late_ms < step_ms(producer) || producer->unsettled == 0 || producer->is_aborted ||
        !STELE_GUARD(GUARD_PAUSE_POSTPONES))
        return;
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        struct producer_topic *topic = stele_producer__active(at);
        postpone(&topic->waiting, late_ms, latest_ms);
        for (int32_t i = 0; i < topic->queue_count && topic->unsettled > 0; i++) {
            struct part_queue *queue = topic->queues[i];
            postpone(&queue->sealed, late_ms, latest_ms);
            queue->deadline_ms = stele_min_i64(queue->deadline_ms + late_ms, latest_ms);
        }
    }
}

int64_t stele_producer__attend_deadline(const struct stele_producer *producer)
{
    return producer->unsettled > 0 ? producer->attended_ms + step_ms(producer) : INT64_MAX;
}

/* Fork */

static const char inherited[] = "the record was pending when the process forked, and only the process that kept the "
                                "client knows whether it was stored";

static void disown_queue(struct part_queue *queue)
{
    struct stele_producer *producer = queue->producer;
    if (stele_batch_builder_count(queue->builder) > 0 && stele_producer__seal(queue) != STELE_OK) {
        stele_producer__drop(producer); /* these records must never be sent from here */
        producer->is_dropping = false;
    }
    while (queue->sealed_count > 0) {
        stele_producer__first(queue)->parcel.is_doubtful = true;
        stele_producer__settle(queue, STELE_CANCELLED, inherited);
    }
    queue->identity = producer->identity;
    queue->needs_identity = stele_producer__lacks_identity(producer);
    queue->is_broken = queue->has_footing = false;
    queue->next_sequence = 0;
}

void stele_producer__forked(struct stele_client_part *part)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(part, struct stele_producer, part);
    if (producer->is_asking)
        stele_client__cancel(&producer->client->any, STELE_FOR_CONTROL, &producer->identity_call);
    producer->is_ending = true;
    stele_producer__cancel_requests(producer, true);
    producer->is_ending = producer->is_asking = producer->wants_identity = false;
    if (STELE_GUARD(GUARD_NEW_ID_AFTER_FORK))
        producer->identity = (struct identity){.producer_id = -1};
    producer->has_sequences = producer->is_idempotent;
    for (int32_t at = 0; at < producer->topic_count; at++) {
        struct producer_topic *topic = producer->topics[at];
        for (int32_t i = 0; i < topic->queue_count; i++)
            disown_queue(topic->queues[i]);
        while (!stele_list_is_empty(&topic->waiting)) {
            struct parcel *parcel = stele_producer__parcel(topic->waiting.next);
            parcel->is_doubtful = true;
            stele_producer__report(parcel, STELE_CANCELLED, inherited);
        }
    }
}
