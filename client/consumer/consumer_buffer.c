/* Fetched ranges that the application has not read yet.
 *
 * Partitions are read in turns. The next fetch is sent when one range is left, and the nodes share fetch.max.bytes.
 * A slow application may take minutes to get there, so the end of a turn also starts a top-up: a fetch for the
 * partitions that have no range. It does not wait at the node, where it would hold up the next regular fetch.
 * Top-ups stop at twice fetch.max.bytes of held frames. */
#include "client/consumer/consumer_internal.h"

enum {
    READY_MAX = 2,   /* unread ranges at which regular fetches stop */
    TOP_UP_MS = 500, /* since the last fetch, at least */
};

void stele_consumer__add_ready(struct fetcher *fetcher, struct ready *ready)
{
    struct stele_consumer *consumer = fetcher->consumer;
    if (stele_list_is_empty(&fetcher->arrived))
        consumer->held_bytes += (int64_t)ready->frame->capacity;
    stele_list_push(&fetcher->arrived, &ready->siblings);
    if (stele_list_is_empty(&ready->assigned->ready))
        stele_list_push(&consumer->turns, &ready->assigned->turn);
    stele_list_push(&ready->assigned->ready, &ready->link);
    consumer->ready_count++;
}

struct ready *stele_consumer__first_ready(const struct stele_consumer *consumer)
{
    if (stele_list_is_empty(&consumer->turns))
        return NULL;
    const struct assigned *assigned = STELE_CONTAINER_OF(consumer->turns.next, struct assigned, turn);
    return STELE_CONTAINER_OF(assigned->ready.next, struct ready, link);
}

void stele_consumer__free_ready(struct stele_consumer *consumer, struct ready *ready)
{
    struct assigned *assigned = ready->assigned;
    if (stele_list_is_empty(&ready->siblings))
        consumer->held_bytes -= (int64_t)ready->frame->capacity;
    stele_list_remove(&ready->siblings);
    stele_list_remove(&ready->link);
    if (stele_list_is_empty(&assigned->ready)) {
        stele_list_remove(&assigned->turn);
        consumer->turn_records = 0;
    }
    if (--consumer->ready_count < READY_MAX || assigned->needs_reset)
        consumer->scan_ms = 0;
    stele_buf_unref(ready->frame);
    stele_mem_free(consumer->client->env->mem, ready);
}

void stele_consumer__release_unpacked(struct stele_mem *mem, struct unpacked_batch *unpacked)
{
    if (unpacked == NULL || atomic_fetch_sub(&unpacked->refs, 1) > 1)
        return;
    stele_mem_free(mem, unpacked->bytes);
    stele_mem_free(mem, unpacked);
}

void stele_consumer__end_walk(struct stele_consumer *consumer)
{
    consumer->is_walking = false;
    consumer->walk_err = STELE_OK;
    stele_consumer__release_unpacked(consumer->client->env->mem, consumer->shared);
    consumer->shared = NULL;
    stele_record_walker_deinit(&consumer->walker);
}

bool stele_consumer__take_turns(struct stele_consumer *consumer)
{
    if (consumer->turn_records < STELE_TURN_RECORDS)
        return false;
    struct stele_list *first = consumer->turns.next;
    consumer->turn_records = 0;
    stele_list_remove(first);
    stele_list_push(&consumer->turns, first);
    if (consumer->failure.code == 0 && stele_client__now_ms(consumer->client) >= consumer->fetched_ms + TOP_UP_MS) {
        consumer->wants_top_up = true;
        consumer->scan_ms = 0;
    }
    return true;
}

/* A failure is returned when no record is left, so fetching ahead would hide it. */
bool stele_consumer__is_full(const struct stele_consumer *consumer)
{
    return consumer->ready_count >= (consumer->failure.code != 0 ? 1 : READY_MAX);
}

int32_t stele_consumer__fetch_bytes(const struct stele_consumer *consumer, int32_t node_count)
{
    const bool is_full = stele_consumer__is_full(consumer);
    if (node_count == 0 || (is_full && !consumer->wants_top_up))
        return 0;
    const int64_t budget = stele_settings_int(consumer->settings, "fetch.max.bytes");
    if (is_full)
        return (int32_t)(stele_min_i64(stele_max_i64(2 * budget - consumer->held_bytes, 0), budget) / node_count);
    /* A request for less than fetch.min.bytes would always wait. */
    const int64_t least = stele_max_i64(stele_settings_int(consumer->settings, "fetch.min.bytes"), 1);
    return (int32_t)stele_max_i64(budget / node_count, stele_min_i64(least, budget));
}
