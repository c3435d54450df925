/* libstele: the share consumer. */
#ifndef STELE_STELE_SHARE_H
#define STELE_STELE_SHARE_H

#include "consumer.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Share groups: a topic as a work queue (docs/share-groups.md). They need feature level 7; below it, calls fail with
 * STELE_ERR_UNSUPPORTED_VERSION. Any number of members take records from the same partitions, and acknowledge each:
 *
 *     subscribe, then repeatedly: next, process the record, acknowledge
 *
 * A member holds a record from the fetch until it acknowledges it, its lock expires or its connection closes.
 *
 * While the application works, the I/O thread sends its acknowledgements and renews the locks of the records that wait
 * for next, for up to max.poll.interval.ms. It never starts a fetch, and never renews a record that next has returned:
 * a job that needs more than its lock_left_ms calls acknowledge with STELE_ACK_RENEW.
 *
 * Threads. Subscribe, next and close belong to one thread at a time, and a callback cannot call them
 * (STELE_ERR_INVALID_ARGUMENT). Any thread may acknowledge, release and commit meanwhile. For a pool, call next when a
 * worker is free, and give that worker a copy of the record. */

struct stele_share_consumer;

/** Sends nothing yet. Returns NULL on failure, with *result set (`result` may be NULL).
 *
 * Settings: group.id (required), max.poll.records (500: the most records that one fetch acquires from a node; lower it
 * for slow jobs, so that other members get their part), fetch.max.wait.ms (500), fetch.max.bytes (52428800), check.crcs
 * (true), metadata.max.age.ms (300000), max.poll.interval.ms (300000). Where the group starts, its isolation level, its
 * lock duration and its delivery limit are configs of the group: see stele_config_alter. */
STELE_EXPORT struct stele_share_consumer *stele_share_consumer_new(struct stele_client *client,
                                                                   const struct stele_setting *settings,
                                                                   struct stele_result *result);
/** Commits, releases the records that it still holds and leaves the group. Polls for at most wait_ms (-1:
 * request.timeout.ms). Returns what commit would. The consumer must still be freed. For records that were fetched and
 * that next has not returned, the delivery does not count. */
STELE_EXPORT struct stele_result stele_share_consumer_close(struct stele_share_consumer *consumer, int wait_ms);
/** Sends nothing and calls no callback. Its connections close, which releases its records. NULL is fine. */
STELE_EXPORT void stele_share_consumer_free(struct stele_share_consumer *consumer);
/** Joins the group, or replaces the subscription. `topics` ends with NULL; they need not exist yet. Does not poll: next
 * reports the coordinator's errors. */
STELE_EXPORT struct stele_result stele_share_consumer_subscribe(struct stele_share_consumer *consumer,
                                                                const char *const *topics);
/** The id that stele_group_describe shows for this member. It changes only in a forked process. */
STELE_EXPORT const char *stele_share_consumer_member_id(const struct stele_share_consumer *consumer);

/** Only the library makes one, so it can grow at its end. */
struct stele_share_record {
    const char *topic;
    struct stele_record_view view;
    int32_t delivery_count; /* 1 for the first delivery. A change of the partition's leader can repeat a count. */
    int32_t lock_ms;        /* for how long a renewal holds it */
    int32_t lock_left_ms;   /* about how long it is still held without one */
};

/** Returns the next record, waiting up to wait_ms; polls. *out_record is valid until the next call of next or close.
 * Neither an acknowledgement nor another thread's call ends that sooner. Records are fetched only after this call has
 * found none waiting, and only while its thread polls. One whose lock is known to be lost is skipped.
 * Errors:
 *  - STELE_ERR_REQUEST_TIMED_OUT: no record came in time.
 *  - STELE_ERR_CANCELLED: there is no record, and stele_client_wake was called.
 *  - is_retriable, for example STELE_ERR_COORDINATOR_NOT_AVAILABLE after request.timeout.ms without a coordinator: the
 *    consumer keeps trying.
 *  - The coordinator refused the member, for example STELE_ERR_GROUP_AUTHORIZATION_FAILED,
 *    STELE_ERR_UNSUPPORTED_VERSION, STELE_ERR_GROUP_ID_NOT_FOUND (the id is that of a consumer group) or
 *    STELE_ERR_GROUP_MAX_SIZE_REACHED: repeated until the next subscribe.
 *  - A node refused a fetch, for example STELE_ERR_TOPIC_AUTHORIZATION_FAILED, or a batch is corrupt
 *    (STELE_ERR_CORRUPT_MESSAGE): returned once, and the consumer keeps trying. */
STELE_EXPORT struct stele_result stele_share_consumer_next(struct stele_share_consumer *consumer, int wait_ms,
                                                           const struct stele_share_record **out_record);
/** Copies a valid record with its key, value and headers. Any thread may use the copy until it is freed, which must be
 * before the consumer is. Neither call affects the record's lock. Errors: STELE_ERR_NO_MEMORY. */
STELE_EXPORT struct stele_result stele_share_consumer_copy_record(struct stele_share_consumer *consumer,
                                                                  const struct stele_share_record *record,
                                                                  struct stele_share_record **out_copy);
/** NULL is fine. */
STELE_EXPORT void stele_share_record_free(struct stele_share_record *copy);
/** Why records cannot be fetched now, which next does not report while it retries. Does not poll. */
STELE_EXPORT struct stele_result stele_share_consumer_status(const struct stele_share_consumer *consumer);

enum {
    STELE_ACK_ACCEPT = 1,  /* it was processed */
    STELE_ACK_RELEASE = 2, /* deliver it again; at the delivery limit, the same as a rejection */
    STELE_ACK_REJECT = 3,  /* never deliver it again; write a dead letter if the group has a topic for them */
    STELE_ACK_RENEW = 4    /* it needs more time: restart its lock */
};

/** Acknowledges a record that next has returned, in any order. `type`: STELE_ACK_. Does not poll: the acknowledgement
 * is sent with the next fetch, by commit, or 100 ms later at most. After a job of 100 ms or more, next sends it before
 * it returns another record, unless a request to that node is in flight. STELE_ERR_NO_MEMORY: nothing has changed.
 * STELE_ERR_INVALID_RECORD_STATE: the consumer does not hold the record, because it is acknowledged already, or its
 * lock was lost and it is delivered again.
 * Prefer the record's own `topic` pointer, which is valid until the consumer is freed. It tells a deleted topic from a
 * new one of that name; a copy does so only until one lock duration after the record's lock has expired. */
STELE_EXPORT struct stele_result stele_share_consumer_acknowledge(struct stele_share_consumer *consumer,
                                                                  const char *topic, int32_t partition, int64_t offset,
                                                                  int type);
/** Acknowledges with STELE_ACK_RELEASE, and no member gets the record for delay_ms (0 or more). The delay ends early if
 * the partition's leader changes or its last member leaves. A node of release 0.6 ignores it. */
STELE_EXPORT struct stele_result stele_share_consumer_release_with_delay(struct stele_share_consumer *consumer,
                                                                         const char *topic, int32_t partition,
                                                                         int64_t offset, int32_t delay_ms);
/** Sends the acknowledgements that were made before this call, and polls until they have ended and their callbacks have
 * run, for at most wait_ms (-1: request.timeout.ms; then STELE_ERR_REQUEST_TIMED_OUT, and they continue).
 *
 * Returns the first failure of this thread's acknowledgements since its last commit, or else the first that no commit
 * has seen. With STELE_ERR_OK they are confirmed: an accepted or rejected record is never delivered again. A failed one
 * is not sent again, and its record may be delivered again. In a callback it runs no callbacks, and leaves a failure
 * for the next commit too. */
STELE_EXPORT struct stele_result stele_share_consumer_commit(struct stele_share_consumer *consumer, int wait_ms);

/** How an acknowledgement ended. */
struct stele_share_outcome {
    const char *topic;
    int32_t partition;
    int64_t offset;
    int type; /* STELE_ACK_ */
    /* 0: confirmed; STELE_ERR_INVALID_RECORD_STATE: the lock had expired; after any other it may have taken effect */
    int code;
    const char *text; /* "" with STELE_ERR_OK */
};

/** `done` is called from poll, once for each call of acknowledge that returned 0, except a renewal that was replaced
 * before it was sent. It runs on any thread that polls, and may acknowledge and commit. */
STELE_EXPORT void stele_share_consumer_on_outcome(struct stele_share_consumer *consumer,
                                                  void (*done)(void *arg, const struct stele_share_outcome *outcome),
                                                  void *arg);

#ifdef __cplusplus
}
#endif

#endif
