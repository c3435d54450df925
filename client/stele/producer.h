/* libstele: the producer. Any thread may make any call here, except that no other call of a producer may overlap its
 * free.
 *
 * Records are sent by the I/O thread, or by calls that poll. Only the latter run delivery callbacks, and a record stays
 * pending, and counts against buffer.memory, until its callback has run. After a record has failed, the producer sends
 * nothing until that callback has run, so that it can abort. A producer without a callback needs no poll.
 *
 * A long time in which the producer cannot send because the application does not poll counts as only 1/32 of
 * delivery.timeout.ms, or 100 ms if that is more. With idempotence it counts in full for a batch whose response was
 * lost, because a late retry could store that batch twice.
 *
 * After fork, a process that does not keep the client gets a new producer id. It reports the records that had no
 * outcome as STELE_ERR_CANCELLED and in doubt; the process that keeps the client sends them. */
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
    int32_t partition; /* -1: it failed before one was chosen */
    int64_t offset;    /* -1 on failure */
    int durability;    /* 1 written, 2 replicated, 3 synced */
    bool is_in_doubt;  /* it failed, but may be in the log: a request timed out, or its connection was lost */
    const char *topic; /* valid until the producer is freed; since release 0.8 */
};

/** Creates a producer for any number of topics, for stele_producer_send_to. It returns at once, also during an outage.
 * The topics share buffer.memory, a producer id and requests. `delivered` and `result` may be NULL. Returns NULL on
 * failure: STELE_ERR_INVALID_CONFIG, _INVALID_ARGUMENT or _NO_MEMORY.
 *
 * Settings: enable.idempotence (true), acks (all), retries (2147483647), delivery.timeout.ms (120000), linger.ms (5),
 * batch.size (16384), max.request.size (1048576), buffer.memory (33554432), compression.type (none; gzip, snappy, lz4,
 * zstd) with compression.gzip.level (-1), compression.lz4.level (9), compression.zstd.level (3).
 *
 * With idempotence no record is in the log twice, and up to 5 batches of a partition are under way. When a request ends
 * without an answer and the log cannot say any more whether it wrote the records
 * (STELE_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER or STELE_ERR_INVALID_PRODUCER_EPOCH), they fail instead of being sent again.
 * It needs acks=all and retries; unless it was set by name it gives way to other values of those. Without it one batch
 * of a partition is under way, or up to max.in.flight.requests.per.connection if that was set, and one of unknown fate
 * is sent again: a record may be there twice. Order within a partition is kept in both cases. With acks=0 a record
 * counts as delivered, at offset -1, once it was handed to the system. */
STELE_EXPORT struct stele_producer *
stele_producer_open(struct stele_client *client, const struct stele_setting *settings,
                    void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                    struct stele_result *result);
/** Like stele_producer_open, with a topic for stele_producer_send. Polls until it has the topic's metadata and a
 * producer id, so it fails if the topic does not exist, or after request.timeout.ms of an outage. Each batch gets a
 * request of its own. */
STELE_EXPORT struct stele_producer *
stele_producer_new(struct stele_client *client, const char *topic, const struct stele_setting *settings,
                   void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                   struct stele_result *result);
/** Copies the record into a batch. STELE_ERR_NO_MEMORY and is_retriable when buffer.memory is reached: poll, then try
 * again. A timestamp of 0 is sent as it is, but the producer's first one gets a warning on standard error, unless
 * warn.zero.timestamp is false. */
STELE_EXPORT struct stele_result stele_producer_send(struct stele_producer *producer,
                                                     const struct stele_message *message, uint64_t tag);
/** Like stele_producer_send, for any topic. Until the topic's metadata has come, its records wait in the producer,
 * within buffer.memory and delivery.timeout.ms. The delivery callback then reports what send could not know:
 *  - STELE_ERR_UNKNOWN_TOPIC_OR_PARTITION within a few seconds, unless allow.auto.create.topics creates the topic.
 *  - STELE_ERR_TOPIC_AUTHORIZATION_FAILED.
 *  - STELE_ERR_NOT_FOUND: the topic has no such partition.
 * Other topics are not affected, and the next record tries again. A topic without records for metadata.max.age.ms
 * causes no requests. It keeps about 300 bytes, and as many for each partition, until the producer is freed. */
STELE_EXPORT struct stele_result stele_producer_send_to(struct stele_producer *producer, const char *topic,
                                                        const struct stele_message *message, uint64_t tag);
/** Polls until the callback has run for every record that was sent before this call, at most wait_ms (-1: as long as it
 * takes; 0: polls once). Unless other threads send meanwhile, that includes the records that callbacks send.
 * STELE_ERR_OK does not mean that they succeeded. Errors: STELE_ERR_REQUEST_TIMED_OUT, and _CANCELLED after
 * stele_client_wake.
 *
 * Inside a callback it waits only until the records have an outcome; their callbacks run later. It times out at once if
 * they wait for the callback of another failed batch. */
STELE_EXPORT struct stele_result stele_producer_flush(struct stele_producer *producer, int wait_ms);
/** Stops sending for good, for example after a failed delivery, so that later records do not follow the gap. Records
 * that are not in flight fail with STELE_ERR_CANCELLED from the next poll, and so does send. Requests in flight are not
 * retried; they get at most wait_ms (-1: request.timeout.ms) for their response. Flush then gives every record's
 * outcome. It does not poll, and may be called from a delivery callback. */
STELE_EXPORT void stele_producer_abort(struct stele_producer *producer, int wait_ms);
/** Records whose callback has not run, or without a callback those that have no outcome. */
STELE_EXPORT size_t stele_producer_pending(const struct stele_producer *producer);
/** Why pending records cannot be delivered now, which the callback does not report while the producer retries.
 * STELE_ERR_OK: no obstacle is known, as always without pending records. A retriable result names a topic or partition
 * and the cause, and is normal for a moment during a failover. A missing topic, a denial and an abort are not
 * retriable. Does not poll. */
STELE_EXPORT struct stele_result stele_producer_status(const struct stele_producer *producer);

/** Later releases add members at the end. */
struct stele_producer_stats {
    uint64_t pending_records; /* as stele_producer_pending */
    uint64_t buffered_bytes;  /* what counts against buffer.memory now */
    /* Totals since the producer was created */
    uint64_t topics;
    uint64_t delivered_records;
    uint64_t failed_records; /* without those that send refused */
    uint64_t requests;       /* Produce requests that were sent and have ended */
    uint64_t batches;        /* in those requests */
    uint64_t bytes;          /* of those batches, after compression */
    uint64_t retries;        /* errors after which a partition's batches were sent again */
};

/** Pass sizeof(*out_stats) as `bytes`. Members that the library does not know become 0. Does not poll. */
STELE_EXPORT struct stele_result stele_producer_statistics(const struct stele_producer *producer,
                                                           struct stele_producer_stats *out_stats, size_t bytes);
/** Drops what is pending (its deliveries are not called). Such records may still be stored. NULL is fine. Inside the
 * producer's own callback it only warns. */
STELE_EXPORT void stele_producer_free(struct stele_producer *producer);

#ifdef __cplusplus
}
#endif

#endif
