/* Why records are not delivered, and a producer's statistics. */
#include "client/admin/admin_internal.h"
#include "client/producer/producer_internal.h"

#include <stdio.h>
#include <string.h>

static bool is_failing(const struct stele_link *link, int64_t now_ms)
{
    return now_ms >= stele_link_stall_ms(link, 0) || (!link->is_ready && link->backoff.attempts > 0);
}

static struct stele_result link_obstacle(const struct stele_client_node *node, enum stele_purpose purpose)
{
    const struct stele_client *client = node->client;
    const struct stele_link *link = &node->links[purpose];
    const char *trouble = client->group.trouble;
    if (!is_failing(link, stele_client__now_ms(client)))
        return stele_client__result(STELE_OK, "");
    const size_t bytes = strlen(link->address);
    if (strncmp(trouble, link->address, bytes) == 0 && trouble[bytes] == ':')
        return stele_client__result(STELE_UNREACHABLE, trouble);
    return stele_client__failure(STELE_UNREACHABLE, "no response from %.200s",
                                 node->node_id >= 0 ? node->address : client->bootstrap);
}

/* `err` is that of the last request for `what`. */
static struct stele_result request_obstacle(const struct stele_client *client, enum stele_err err, const char *what)
{
    const struct stele_result link = link_obstacle(&client->any, STELE_FOR_CONTROL);
    if (err == STELE_OK && link.code == 0)
        return link;
    if (err == STELE_TLS_FAILED || stele_sasl_is_refusal(err))
        return stele_client__result(err, client->group.trouble);
    if (link.code != 0 && (err == STELE_OK || stele_client__may_retry(err)))
        return stele_client__failure(STELE_UNREACHABLE, "cannot get %s: %.400s", what, link.text);
    return stele_client__failure(err, "cannot get %s: %s", what, STELE_CLIENT_ERR_TEXT(err, "Write"));
}

struct stele_result stele_producer__obstacle(const struct producer_topic *topic, const struct part_queue *queue)
{
    const struct stele_producer *producer = topic->producer;
    if (stele_refresh__is_topic_missing(&topic->refresh)) {
        struct stele_error error = {.text = ""};
        struct stele_result result = stele_client__result(stele_client__no_topic(&error, topic->name), error.text);
        result.is_retriable = false;
        return result;
    }
    if (queue == NULL)
        return request_obstacle(producer->client, topic->refresh.last_err, "the topic's metadata");
    if (queue->needs_identity && producer->wants_identity)
        return request_obstacle(producer->client, producer->identity_err, "a producer id");
    const struct stele_client_node *node = stele_leaders__route(&topic->leaders, queue->partition);
    if (node == NULL)
        return stele_client__result(STELE_LEADER_NOT_AVAILABLE, "");
    struct stele_result result = link_obstacle(node, STELE_FOR_PRODUCE);
    if (result.code == 0 && queue->last_error != NULL) {
        result = stele_client__result(queue->last_err, queue->last_error);
        result.is_retriable = true;
    }
    return result;
}

struct stele_result stele_producer__expiry(const struct producer_topic *topic, const struct part_queue *queue)
{
    if (topic->producer->is_aborted)
        return stele_client__result(STELE_CANCELLED, topic->producer->is_dropping
                                                         ? "the transaction was aborted or has failed"
                                                         : "the producer was aborted");
    const struct stele_result why = stele_producer__obstacle(topic, queue);
    if (why.code == 0)
        return stele_client__result(STELE_REQUEST_TIMED_OUT,
                                    "delivery.timeout.ms expired before the record was acknowledged");
    return stele_client__failure(STELE_REQUEST_TIMED_OUT, "delivery.timeout.ms expired; last error: %.450s",
                                 queue != NULL && queue->last_error != NULL ? queue->last_error : why.text);
}

struct stele_result stele_producer__held_result(void)
{
    return stele_client__result(
        STELE_REQUEST_TIMED_OUT,
        "nothing is sent until the callback of a failed record has run; poll or flush outside of a callback");
}

struct stele_result stele_producer__last_error(const struct stele_producer *producer)
{
    STELE_QUICK_CALL(producer->client);
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        const struct producer_topic *topic = stele_producer__active(at);
        for (int32_t i = 0; i < topic->queue_count; i++) {
            if (topic->queues[i]->last_error != NULL && topic->queues[i]->sealed_count > 0)
                return stele_client__result(topic->queues[i]->last_err, topic->queues[i]->last_error);
        }
    }
    return stele_client__result(STELE_OK, "");
}

/* Keeps the first obstacle that is not retriable, or else the first one. Returns 1 if there is one here. */
static int note_obstacle(const struct producer_topic *topic, const struct part_queue *queue,
                         struct stele_result *status)
{
    const struct stele_result why = stele_producer__obstacle(topic, queue);
    char partition[16] = "";
    if (why.code != 0 && (status->code == 0 || (status->is_retriable && !why.is_retriable))) {
        if (queue != NULL)
            (void)snprintf(partition, sizeof(partition), "-%d", queue->partition);
        *status = why;
        (void)snprintf(status->text, sizeof(status->text), "cannot write to %.150s%s: %.270s", topic->name, partition,
                       why.text);
    }
    return why.code != 0;
}

struct stele_result stele_producer_status(const struct stele_producer *producer)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(producer));
    struct stele_result status = stele_client__result(STELE_OK, "");
    int count = 0;
    if (producer->is_aborted && !producer->is_dropping) {
        status = stele_client__result(STELE_CANCELLED, "the producer was aborted");
        status.is_retriable = false;
        return status;
    }
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        const struct producer_topic *topic = stele_producer__active(at);
        if (!stele_list_is_empty(&topic->waiting))
            count += note_obstacle(topic, NULL, &status);
        for (int32_t i = 0; i < topic->queue_count; i++) {
            if (topic->queues[i]->sealed_count > 0)
                count += note_obstacle(topic, topic->queues[i], &status);
        }
    }
    if (count == 0 && producer->holding_failures > 0 && producer->unsettled > 0)
        status = stele_producer__held_result();
    const size_t used = strlen(status.text);
    if (count > 1)
        (void)snprintf(status.text + used, sizeof(status.text) - used, " (%d partitions or topics are affected)",
                       count);
    return status;
}

size_t stele_producer_pending(const struct stele_producer *producer)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(producer), 0);
    if (!stele_client__is_in_callback(producer->client))
        return producer->pending;
    return producer->pending - (size_t)producer->reported;
}

struct stele_result stele_producer_statistics(const struct stele_producer *producer,
                                              struct stele_producer_stats *out_stats, size_t bytes)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(producer));
    STELE_REQUIRE(out_stats);
    struct stele_producer_stats stats = producer->totals;
    stats.pending_records = stele_producer_pending(producer);
    stats.buffered_bytes = (uint64_t)producer->buffered_bytes;
    stats.topics = (uint64_t)producer->topic_count;
    memset(out_stats, 0, bytes);
    memcpy(out_stats, &stats, stele_min_size(bytes, sizeof(stats)));
    return stele_client__result(STELE_OK, "");
}
