/* libstele: records, and the consumer of assigned partitions. */
#ifndef STELE_STELE_CONSUMER_H
#define STELE_STELE_CONSUMER_H

#include "partitions.h"

#ifdef __cplusplus
extern "C" {
#endif

/** A record as a consumer sees it; borrowed until the next call on the consumer. */
struct stele_record_view {
    int32_t partition;
    int64_t offset, timestamp;
    bool is_log_append_time;
    const void *key, *value; /* NULL: null */
    size_t key_bytes, value_bytes;
    size_t header_count;
    const void *internal; /* headers: stele_record_view_header */
};

/* Why a partition did not go on where it was: its records were deleted before they were read (retention, or a call that
 * deletes records); or those that were read are not there any more, with nothing at their offsets yet, or with others
 * (another node became the leader, and did not have them). */
enum { STELE_RESET_BELOW_START = 1, STELE_RESET_ABOVE_END = 2, STELE_RESET_TRUNCATED = 3 };

/** A partition did not hold the position, and goes on elsewhere: where auto.offset.reset says, or from the first of the
 * records on that were read and are not there any more, where that is known. */
struct stele_reset {
    int32_t partition;
    int reason;                 /* STELE_RESET_ */
    const char *text;           /* all of it as a sentence */
    int64_t old_offset;         /* which would have been the next */
    int64_t new_offset;         /* which is now */
    int64_t skipped;            /* offsets between them that are not read */
    int64_t repeated;           /* offsets that are read again */
    int64_t log_start, log_end; /* what the partition held when the node refused; -1 not known */
    const char *topic;
};

/** A consumer of one topic by assignment. Settings: fetch.min.bytes (1), fetch.max.wait.ms (500), fetch.max.bytes
 * (52428800), max.partition.fetch.bytes (1048576), check.crcs (true), isolation.level (read_uncommitted),
 * auto.offset.reset (latest; earliest, none, by_duration:PnDTnHnMn.nS), metadata.max.age.ms (300000), client.rack ("":
 * partitions are read at their leaders; otherwise where a leader sends to, for a replica in that rack). */
STELE_EXPORT struct stele_consumer *stele_consumer_new(struct stele_client *client, const char *topic,
                                                       const struct stele_setting *settings,
                                                       struct stele_result *result);
/** `on_reset` is called inside next, before the first record after a reset. It may assign or pause, but not call next.
 * NULL: never. With auto.offset.reset=none nothing is reset: next says STELE_ERR_OFFSET_OUT_OF_RANGE. */
STELE_EXPORT void stele_consumer_on_reset(struct stele_consumer *consumer,
                                          void (*on_reset)(void *arg, const struct stele_reset *reset), void *arg);
/** How many partitions the topic has, as far as is known: it may grow. */
STELE_EXPORT int32_t stele_consumer_partitions(const struct stele_consumer *consumer);
/** Reads `partition` from `offset` on; what was fetched of it before is forgotten. */
STELE_EXPORT struct stele_result stele_consumer_assign(struct stele_consumer *consumer, int32_t partition,
                                                       int64_t offset);
/** The same from the first record at or after a time on, or from the end when there is none; or from one of
 * STELE_OFFSET_. Polls. */
STELE_EXPORT struct stele_result stele_consumer_assign_at(struct stele_consumer *consumer, int32_t partition,
                                                          int64_t time_ms);
/* Pause, resume and unassign only warn if the partition does not exist. */

/** Gives no record of `partition` until it is resumed at the same position. */
STELE_EXPORT void stele_consumer_pause(struct stele_consumer *consumer, int32_t partition);
STELE_EXPORT void stele_consumer_resume(struct stele_consumer *consumer, int32_t partition);
/** Reads `partition` no more. */
STELE_EXPORT void stele_consumer_unassign(struct stele_consumer *consumer, int32_t partition);
/** The offset up to which the partition was read: that of the next record, or the end of what a compaction or a
 * transaction left out. -1: not assigned. */
STELE_EXPORT int64_t stele_consumer_position(const struct stele_consumer *consumer, int32_t partition);
/** The next record, waiting up to wait_ms; polls. STELE_ERR_REQUEST_TIMED_OUT: none came in time. Records of one
 * partition come in offset order. An error of a partition that no retry can mend comes after the records read before
 * it, and again until the partition is assigned anew. STELE_ERR_CORRUPT_MESSAGE is retriable: it comes again after each
 * further fetch, until the log is repaired. STELE_ERR_CANCELLED: stele_client_wake was called, and no record is ready.
 * A negative wait_ms does not wait. Partitions take turns of about 500 records. */
STELE_EXPORT struct stele_result stele_consumer_next(struct stele_consumer *consumer, int wait_ms,
                                                     struct stele_record_view *out_record);
/** Why assigned partitions cannot be read now, which next does not report while it retries. A retriable result names a
 * partition and the cause, such as a missing or unreachable leader, and is normal for a moment during a failover. A
 * result that is not retriable has STELE_ERR_UNKNOWN_TOPIC_OR_PARTITION: the topic was deleted. Partitions that are
 * paused, or whose error next returns, such as a denial, do not count. Does not poll. */
STELE_EXPORT struct stele_result stele_consumer_status(const struct stele_consumer *consumer);
STELE_EXPORT bool stele_record_view_header(const struct stele_record_view *record, size_t index, const char **out_key,
                                           size_t *out_key_bytes, const void **out_value, size_t *out_value_bytes);
STELE_EXPORT void stele_consumer_free(struct stele_consumer *consumer);

/* Records that the application keeps */

/** Consecutive records of one partition. Read-only. Only the library makes one, so it can grow at its end. */
struct stele_record_list {
    const char *topic;
    int32_t partition;
    int64_t next_offset; /* to store or commit when these records, and all before them, are processed */
    size_t count;        /* at least 1 */
    const struct stele_record_view *records;
};

/** Like next, but gives up to max_records (at most 65,536) of one partition. It waits only for the first. After an
 * error *out_list is NULL. The position moves behind the records.
 *
 * They stay valid until the list is freed, also after the consumer is. They are not copied: a list keeps its whole
 * fetch response in memory, outside of the consumer's budget, so limit how many you hold. */
STELE_EXPORT struct stele_result stele_consumer_next_batch(struct stele_consumer *consumer, int wait_ms,
                                                           size_t max_records, struct stele_record_list **out_list);
/** From any thread, before the client is freed. NULL is fine. */
STELE_EXPORT void stele_record_list_free(struct stele_record_list *list);

/* Statistics. Any thread may read them, and they send no request. Pass the size of your struct, which later releases
 * extend at its end. */

enum { STELE_STAT_UNKNOWN = -1 };

struct stele_consumer_stats {
    int64_t partitions;         /* assigned */
    int64_t unknown_partitions; /* of these, those whose lag is unknown */
    int64_t lag_records;        /* of all partitions; STELE_STAT_UNKNOWN if that of any is */
    int64_t fetches;            /* responses since the consumer was created */
    int64_t fetched_bytes;      /* of their record batches, before decompression */
    int64_t buffered_bytes;     /* of the responses that the consumer holds */
};

/** Each field can be STELE_STAT_UNKNOWN. The offsets of the log come with fetch responses, so they age while the
 * partition is paused, is unreachable, or has fetched records that wait to be read. */
struct stele_consumer_partition_stats {
    int64_t position;
    int64_t start_offset; /* of the log */
    int64_t end_offset;   /* the high watermark; with read_committed, the last stable offset */
    int64_t lag_records;  /* end_offset - position, so it includes transaction markers and compacted offsets */
    int64_t age_ms;       /* since a node last confirmed end_offset */
};

STELE_EXPORT struct stele_result stele_consumer_statistics(const struct stele_consumer *consumer,
                                                           struct stele_consumer_stats *out_stats, size_t size);
/** Errors: STELE_ERR_NOT_FOUND, if the partition is not assigned. */
STELE_EXPORT struct stele_result stele_consumer_partition_statistics(const struct stele_consumer *consumer,
                                                                     int32_t partition,
                                                                     struct stele_consumer_partition_stats *out_stats,
                                                                     size_t size);

#ifdef __cplusplus
}
#endif

#endif
