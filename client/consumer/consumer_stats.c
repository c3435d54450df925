/* A consumer's statistics. The lag comes from the offsets in fetch responses, and costs no request. */
#include "client/consumer/consumer_internal.h"

#include <string.h>

void stele_fetcher__take_offsets(const struct fetcher *fetcher, const struct stele_answer *answer)
{
    struct stele_consumer *consumer = fetcher->consumer;
    const struct stele_fetch_response *fetch = &answer->response->body.fetch;
    const int64_t now_ms = stele_client__now_ms(consumer->client);
    consumer->fetch_count++;
    consumer->fetched_bytes += (int64_t)answer->records_bytes;
    for (size_t i = 0; i < fetch->result_count; i++) {
        const struct stele_fetch_result *result = &fetch->results[i];
        struct assigned *assigned = stele_consumer__find(consumer, &result->topic_id, result->partition);
        const int64_t end =
            consumer->isolation == STELE_READ_COMMITTED ? result->last_stable_offset : result->high_watermark;
        if (assigned == NULL || assigned->fetcher != fetcher)
            continue;
        assigned->is_in_fetch = false;
        if (result->err == STELE_OK && end >= 0)
            assigned->reported = (struct reported_offsets){result->log_start_offset, end, now_ms};
    }
    /* A session leaves out the partitions whose offsets have not changed. */
    for (int32_t i = 0; i < consumer->active_count; i++) {
        struct assigned *assigned = consumer->active[i];
        if (assigned->is_in_fetch && assigned->asked_by == fetcher)
            assigned->reported.at_ms = now_ms;
    }
}

static int64_t lag_of(const struct assigned *assigned)
{
    const int64_t position = stele_consumer__position(assigned);
    return position < 0 || position > assigned->reported.end ? STELE_STAT_UNKNOWN : assigned->reported.end - position;
}

void stele_consumer__statistics(const struct stele_consumer *consumer, int64_t partitions,
                                struct stele_consumer_stats *out_stats, size_t size)
{
    struct stele_consumer_stats stats = {.partitions = partitions,
                                         .unknown_partitions = partitions,
                                         .fetches = consumer->fetch_count,
                                         .fetched_bytes = consumer->fetched_bytes,
                                         .buffered_bytes = consumer->held_bytes};
    for (int32_t i = 0; i < consumer->active_count; i++) {
        const int64_t lag = lag_of(consumer->active[i]);
        if (lag == STELE_STAT_UNKNOWN)
            continue;
        stats.unknown_partitions--;
        stats.lag_records += stele_min_i64(lag, INT64_MAX - stats.lag_records);
    }
    if (stats.unknown_partitions > 0)
        stats.lag_records = STELE_STAT_UNKNOWN;
    memset(out_stats, 0, size);
    memcpy(out_stats, &stats, stele_min_size(size, sizeof(stats)));
}

void stele_consumer__partition_statistics(const struct assigned *assigned,
                                          struct stele_consumer_partition_stats *out_stats, size_t size)
{
    const struct reported_offsets *reported = &assigned->reported;
    const int64_t now_ms = stele_client__now_ms(assigned->topic->consumer->client);
    const struct stele_consumer_partition_stats stats = {.position = stele_consumer__position(assigned),
                                                         .start_offset = reported->start,
                                                         .end_offset = reported->end,
                                                         .lag_records = lag_of(assigned),
                                                         .age_ms = reported->end < 0 ? STELE_STAT_UNKNOWN
                                                                                     : now_ms - reported->at_ms};
    memset(out_stats, 0, size);
    memcpy(out_stats, &stats, stele_min_size(size, sizeof(stats)));
}
