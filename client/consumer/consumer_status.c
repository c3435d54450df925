/* What keeps a consumer from reading, while it retries. */
#include "client/consumer/consumer_internal.h"

#include <stdio.h>
#include <string.h>

int64_t stele_fetcher__stall_ms(const struct fetcher *fetcher)
{
    int64_t stall_ms = stele_link_stall_ms(&fetcher->connection, fetcher->consumer->max_wait_ms);
    if (!fetcher->is_resetting)
        return stall_ms;
    return stele_min_i64(stall_ms, stele_link_stall_ms(&fetcher->node->links[STELE_FOR_CONTROL], 0));
}

/* A request to a former leader can stay pending for long. It counts only while a partition is still read there. */
int64_t stele_consumer__stall_ms(const struct stele_refresh *refresh, int64_t now_ms)
{
    const struct stele_consumer *consumer =
        (const void *)((const char *)refresh - offsetof(struct stele_consumer, refresh));
    int64_t earliest_ms = INT64_MAX;
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers; at = at->next) {
        const struct fetcher *fetcher = STELE_CONTAINER_OF(at, struct fetcher, link);
        int64_t at_ms = stele_fetcher__stall_ms(fetcher);
        if (at_ms > now_ms || fetcher->partition_count > 0)
            earliest_ms = stele_min_i64(earliest_ms, at_ms);
    }
    return earliest_ms;
}

static enum stele_err obstacle_of(const struct assigned *assigned, int64_t now_ms)
{
    const struct fetcher *fetcher = assigned->fetcher;
    if (assigned->is_paused || assigned->err != STELE_OK)
        return STELE_OK;
    if (stele_leaders__route(&assigned->topic->leaders, assigned->partition) == NULL)
        return STELE_LEADER_NOT_AVAILABLE;
    if (fetcher != NULL && (now_ms >= stele_fetcher__stall_ms(fetcher) ||
                            (!fetcher->connection.is_ready && fetcher->connection.backoff.attempts > 0)))
        return STELE_UNREACHABLE;
    return stele_client__may_retry(assigned->last_err) ? assigned->last_err : STELE_OK;
}

struct stele_result stele_consumer_status(const struct stele_consumer *consumer)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    int64_t now_ms = stele_client__now_ms(consumer->client);
    const struct assigned *first = NULL;
    enum stele_err first_err = STELE_OK;
    int32_t count = 0;
    char more[48] = "";
    for (int32_t i = 0; i < consumer->active_count; i++) {
        enum stele_err err = obstacle_of(consumer->active[i], now_ms);
        count += err != STELE_OK;
        if (err != STELE_OK && (first == NULL || strcmp(consumer->active[i]->topic->name, first->topic->name) < 0)) {
            first = consumer->active[i];
            first_err = err;
        }
    }
    if (first == NULL)
        return stele_client__result(STELE_OK, "");
    if (stele_refresh__is_topic_missing(&first->topic->refresh)) {
        struct stele_result result =
            stele_client__failure(STELE_UNKNOWN_TOPIC_OR_PARTITION, "topic '%.200s' was deleted", first->topic->name);
        result.is_retriable = false;
        return result;
    }
    if (count > 1)
        (void)snprintf(more, sizeof(more), " and %d more partition%s", count - 1, count == 2 ? "" : "s");
    if (first_err == STELE_UNREACHABLE && first->fetcher != NULL) {
        const struct stele_client_node *node = first->fetcher->node;
        return stele_client__failure(first_err, "cannot read %.200s-%d%s: no response from %.200s", first->topic->name,
                                     first->partition, more,
                                     node->node_id >= 0 ? node->address : consumer->client->bootstrap);
    }
    return stele_client__failure(first_err, "cannot read %.200s-%d%s: %s", first->topic->name, first->partition, more,
                                 first_err == STELE_KAFKA_STORAGE_ERROR
                                     ? "the node's disk or the bucket failed; stele doctor names the cause"
                                     : stele_err_text(first_err));
}
