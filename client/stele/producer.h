/* libstele: the producer. */
#ifndef STELE_STELE_PRODUCER_H
#define STELE_STELE_PRODUCER_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

struct stele_header {
    const char *key;   /* zero-terminated */
    const void *value; /* NULL: null */
    size_t value_bytes;
};

/** Start from STELE_MESSAGE_INIT. Zeros are no defaults here: they mean partition 0, and the year 1970, which retention
 * deletes. */
struct stele_message {
    int32_t partition; /* -1: by key (murmur2 as Kafka's default partitioner), or sticky without key */
    int64_t timestamp; /* -1: now */
    const void *key;   /* NULL: null */
    const void *value; /* NULL: null */
    size_t key_bytes, value_bytes;
    const struct stele_header *headers;
    size_t header_count;
};

/** A record without key, value or headers, whose partition is chosen by its key and whose timestamp is now. */
#define STELE_MESSAGE_INIT                                                                                             \
    {                                                                                                                  \
        -1, -1, NULL, NULL, 0, 0, NULL, 0                                                                              \
    }

/** How a record ended. `tag` is what send was given. Called once for each record, in order within a partition. */
struct stele_delivery {
    struct stele_result result;
    uint64_t tag;
    int32_t partition;
    int64_t offset;   /* -1 on failure */
    int durability;   /* 1 written, 2 replicated, 3 synced */
    bool is_in_doubt; /* it failed, but may be in the log: a request timed out, or its connection was lost */
};

/** Settings: enable.idempotence (true), acks (all), retries (2147483647), delivery.timeout.ms (120000), linger.ms (5),
 * batch.size (16384), max.request.size (1048576), buffer.memory (33554432), compression.type (none; gzip, snappy, lz4,
 * zstd) with compression.gzip.level (-1), compression.lz4.level (9), compression.zstd.level (3).
 *
 * With idempotence no record is in the log twice, and up to 5 batches of a partition are under way. When a request ends
 * without an answer and the log cannot say any more whether it wrote the records
 * (STELE_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER or STELE_ERR_INVALID_PRODUCER_EPOCH), they fail instead of being sent again.
 * It needs acks=all and retries; unless it was set by name it gives way to other values of those. Without it one batch
 * of a partition is under way, or up to max.in.flight.requests.per.connection if that was set, and one of unknown fate
 * is sent again: a record may be there twice. Order within a partition is kept in both cases. With acks=0 a record
 * counts as delivered, at offset -1, once it was handed to the system. Polls. */
STELE_EXPORT struct stele_producer *
stele_producer_new(struct stele_client *client, const char *topic, const struct stele_setting *settings,
                   void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                   struct stele_result *result);
/** Copies the record into a batch. STELE_ERR_NO_MEMORY and is_retriable when buffer.memory is reached: poll, then try
 * again. A timestamp of 0 is sent as it is, but the producer's first one gets a warning on standard error, unless
 * warn.zero.timestamp is false. */
STELE_EXPORT struct stele_result stele_producer_send(struct stele_producer *producer,
                                                     const struct stele_message *message, uint64_t tag);
/** Polls until every record is delivered or failed, at most wait_ms (-1: as long as it takes).
 * STELE_ERR_REQUEST_TIMED_OUT when time ran out. */
STELE_EXPORT struct stele_result stele_producer_flush(struct stele_producer *producer, int wait_ms);
/** Stops sending for good, for example after a failed delivery, so that later records do not follow the gap. Records
 * that are not in flight fail with STELE_ERR_CANCELLED from the next poll, and so does send. Requests in flight are not
 * retried; they get at most wait_ms (-1: request.timeout.ms) for their response. Flush then gives every record's
 * outcome. It does not poll, and may be called from a delivery callback. */
STELE_EXPORT void stele_producer_abort(struct stele_producer *producer, int wait_ms);
/** Records not yet delivered. */
STELE_EXPORT size_t stele_producer_pending(const struct stele_producer *producer);
/** Drops what is pending (its deliveries are not called). */
STELE_EXPORT void stele_producer_free(struct stele_producer *producer);

#ifdef __cplusplus
}
#endif

#endif
