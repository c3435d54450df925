/* Delivery reports. A parcel with an outcome stays pending, and charged to buffer.memory, until its callbacks have run.
 */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/guard.h"

enum { GUARD_FAILURE_HOLDS = 2300 };

void stele_producer__free_parcel(struct parcel *parcel)
{
    struct stele_producer *producer = parcel->topic->producer;
    struct stele_mem *mem = producer->client->env->mem;
    stele_list_remove(&parcel->link);
    producer->buffered_bytes -= parcel->charged_bytes;
    stele_mem_free(mem, parcel->text);
    stele_mem_free(mem, parcel->tags);
    stele_mem_free(mem, parcel);
}

void stele_producer__release(struct parcel *parcel)
{
    struct stele_producer *producer = parcel->topic->producer;
    if (parcel->is_holding && --producer->holding_failures == 0)
        producer->scan_ms = 0;
    parcel->is_holding = false;
}

static void end_parcel(struct parcel *parcel)
{
    parcel->topic->producer->pending -= (size_t)parcel->count;
    stele_producer__release(parcel);
    stele_producer__free_parcel(parcel);
}

static void note_failure(struct parcel *parcel, const char *text)
{
    struct stele_producer *producer = parcel->topic->producer;
    const char *topic = parcel->topic->name;
    const struct stele_result failure =
        parcel->partition < 0 ? stele_client__failure(parcel->err, "%.200s: %.250s", topic, text)
                              : stele_client__failure(parcel->err, "%.200s-%d: %.250s", topic, parcel->partition, text);
    parcel->text = stele_mem_string(producer->client->env->mem, STELE_MEM_CLIENT, failure.text);
    parcel->offset = -1;
    parcel->durability = STELE_DURABILITY_NONE;
    producer->totals.failed_records += (uint64_t)parcel->count;
    if (producer->transactor != NULL)
        stele_transactor__fail(producer->transactor, parcel->err, failure.text);
}

void stele_producer__report(struct parcel *parcel, enum stele_err err, const char *text)
{
    struct stele_producer *producer = parcel->topic->producer;
    stele_list_remove(&parcel->link);
    parcel->err = err;
    parcel->topic->unsettled -= (size_t)parcel->count;
    producer->unsettled -= (size_t)parcel->count;
    if (err == STELE_OK)
        producer->totals.delivered_records += (uint64_t)parcel->count;
    else
        note_failure(parcel, text);
    if (producer->delivered == NULL) {
        producer->uncounted += (size_t)parcel->count;
        stele_client__post(producer->client, &producer->part);
        end_parcel(parcel);
        return;
    }
    stele_list_push(&producer->reports, &parcel->link);
    stele_client__post(producer->client, &producer->part);
    parcel->is_holding = err != STELE_OK && STELE_GUARD(GUARD_FAILURE_HOLDS);
    if (parcel->is_holding && producer->holding_failures++ == 0)
        stele_producer__cancel_requests(producer, false);
}

static void run_callbacks(struct stele_producer *producer, const struct parcel *parcel)
{
    struct stele_client_suspension suspension;
    struct stele_delivery delivery = {.result = stele_client__result(parcel->err, parcel->text),
                                      .partition = parcel->partition,
                                      .offset = parcel->offset,
                                      .durability = (int)parcel->durability,
                                      .is_in_doubt = parcel->err != STELE_OK && parcel->is_doubtful,
                                      .topic = parcel->topic->name};
    const int64_t step = parcel->offset >= 0;
    stele_client__suspend(producer->client, &suspension);
    for (int32_t i = 0; i < parcel->count; i++) {
        delivery.tag = parcel->tags[i];
        producer->reported = i + 1;
        producer->delivered(producer->arg, &delivery);
        delivery.offset += step;
    }
    stele_client__resume(producer->client, &suspension);
    producer->reported = 0;
}

int stele_producer__dispatch(struct stele_client_part *part)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(part, struct stele_producer, part);
    const size_t due = producer->pending - producer->unsettled;
    size_t callbacks = 0;
    while (callbacks < due && !part->is_muted) {
        struct parcel *parcel = stele_producer__parcel(producer->reports.next);
        run_callbacks(producer, parcel);
        callbacks += (size_t)parcel->count;
        end_parcel(parcel);
    }
    callbacks += producer->uncounted;
    producer->uncounted = 0;
    if (producer->transactor != NULL)
        stele_transactor__advance(producer->transactor);
    return (int)stele_min_size(callbacks, INT32_MAX);
}
