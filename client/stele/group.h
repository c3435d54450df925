/* libstele: the group consumer. */
#ifndef STELE_STELE_GROUP_H
#define STELE_STELE_GROUP_H

#include "admin_groups.h"
#include "consumer.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Consumer groups. They need feature level 4; below it, calls fail with STELE_ERR_UNSUPPORTED_VERSION. */

struct stele_group_consumer;

/** A consumer that stores its positions in a group, and can share topics with the group's other members. Sends nothing
 * yet. Returns NULL on failure, with *result set (`result` may be NULL).
 *
 * Settings: those of stele_consumer_new, and group.id (required), group.instance.id ("": not a static member),
 * group.remote.assignor ("": the coordinator's default; uniform, range), enable.auto.commit (true),
 * enable.auto.offset.store (true), auto.commit.interval.ms (5000), max.poll.interval.ms (300000), session.timeout.ms
 * (10000).
 *
 * An automatic commit is made only inside next, assign, unsubscribe and close. It covers the records that earlier calls
 * of next returned, so finish processing a record before making one of these calls. */
STELE_EXPORT struct stele_group_consumer *stele_group_consumer_new(struct stele_client *client,
                                                                   const struct stele_setting *settings,
                                                                   struct stele_result *result);
/** Revokes the partitions, makes the last automatic commit, waits for pending commits and leaves the group. A static
 * member keeps its partitions for session.timeout.ms. Polls for at most wait_ms (-1: request.timeout.ms). Returns the
 * error of the automatic commit, or STELE_ERR_REQUEST_TIMED_OUT (_CANCELLED after a wake-up) if commits were still
 * pending; they are then given up. The consumer must still be freed. */
STELE_EXPORT struct stele_result stele_group_consumer_close(struct stele_group_consumer *consumer, int wait_ms);
/** Commits nothing and calls no callback. Without close, the coordinator sees a member that died. NULL is fine. */
STELE_EXPORT void stele_group_consumer_free(struct stele_group_consumer *consumer);

/** Joins the group, or replaces the subscription. `topics` ends with NULL; they need not exist yet. Does not poll: next
 * reports the coordinator's errors. From now on the client's I/O thread keeps the membership alive, as long as
 * next is called at least every max.poll.interval.ms. */
STELE_EXPORT struct stele_result stele_group_consumer_subscribe(struct stele_group_consumer *consumer,
                                                                const char *const *topics);
/** The same for all topics whose whole name matches a regular expression. The coordinator does the matching. */
STELE_EXPORT struct stele_result stele_group_consumer_subscribe_pattern(struct stele_group_consumer *consumer,
                                                                        const char *pattern);
/** Like close with wait_ms -1. Afterwards the consumer can subscribe or assign again. */
STELE_EXPORT struct stele_result stele_group_consumer_unsubscribe(struct stele_group_consumer *consumer);
/** Reads exactly these partitions without joining the group; not while subscribed. Each `offset` is an offset,
 * STELE_OFFSET_EARLIEST, _LATEST or _COMMITTED; with the last, a partition that is already assigned keeps its position.
 * Commits succeed only while the group has no members. Polls. */
STELE_EXPORT struct stele_result stele_group_consumer_assign(struct stele_group_consumer *consumer,
                                                             const struct stele_topic_offset *partitions, size_t count);
/** Returns the number of assigned partitions, and writes up to `capacity` of them with their positions (-1: not known
 * yet), sorted by topic and partition. The names are valid until the next call of next, assign, unsubscribe or close.
 */
STELE_EXPORT size_t stele_group_consumer_assignment(const struct stele_group_consumer *consumer,
                                                    struct stele_topic_offset *out_partitions, size_t capacity);
/** The id that stele_group_describe shows for this member. It changes only in a forked process. */
STELE_EXPORT const char *stele_group_consumer_member_id(const struct stele_group_consumer *consumer);

enum { STELE_REBALANCE_ASSIGNED = 1, STELE_REBALANCE_REVOKED = 2, STELE_REBALANCE_LOST = 3 };

/** A change of the assignment. Rebalances are incremental: `partitions` holds only those that are added or removed.
 *  ASSIGNED  Before their first record. `offset` is the committed offset, or -1 if there is none; seek to start
 *            elsewhere. The first event after joining may have no partitions.
 *  REVOKED   After their last record, while they can still be committed. `offset` is the position, or -1. No other
 *            member gets them until the callback has returned and all pending commits have finished.
 *  LOST      Other members may already own them, and commits fail. The consumer then joins again. */
struct stele_rebalance {
    int kind;           /* STELE_REBALANCE_ */
    const char *reason; /* why they were lost; otherwise "" */
    size_t partition_count;
    const struct stele_topic_offset *partitions; /* sorted by topic and partition */
};

/** `on_rebalance` runs inside next, unsubscribe and close. It may make calls that poll, such as
 * commit. It must not call next, subscribe, assign, unsubscribe, close or free. */
STELE_EXPORT void
stele_group_consumer_on_rebalance(struct stele_group_consumer *consumer,
                                  void (*on_rebalance)(void *arg, const struct stele_rebalance *event), void *arg);
/** As stele_consumer_on_reset. It is not called for the start of a partition that has no committed offset. */
STELE_EXPORT void stele_group_consumer_on_reset(struct stele_group_consumer *consumer,
                                                void (*on_reset)(void *arg, const struct stele_reset *reset),
                                                void *arg);

/** Runs rebalances and automatic commits, and returns the next record, waiting up to wait_ms; polls. The record and
 * *out_topic (`out_topic` may be NULL) are valid until the next call of next, seek, pause, assign, unsubscribe or
 * close. Errors:
 *  - STELE_ERR_REQUEST_TIMED_OUT: no record came in time.
 *  - STELE_ERR_CANCELLED: stele_client_wake was called, and no record is ready.
 *  - is_retriable, for example STELE_ERR_COORDINATOR_NOT_AVAILABLE after request.timeout.ms without a coordinator: the
 *    consumer keeps trying.
 *  - The coordinator refused the member, for example STELE_ERR_INVALID_SESSION_TIMEOUT, STELE_ERR_UNSUPPORTED_VERSION,
 *    STELE_ERR_GROUP_MAX_SIZE_REACHED, STELE_ERR_FENCED_INSTANCE_ID, STELE_ERR_UNRELEASED_INSTANCE_ID,
 *    STELE_ERR_UNSUPPORTED_ASSIGNOR or STELE_ERR_INVALID_REGULAR_EXPRESSION: repeated until the next subscribe.
 *  - An error of a partition, as for stele_consumer_next: unless retriable, repeated until a seek or its revocation.
 *    STELE_ERR_OFFSET_OUT_OF_RANGE also means that there is no committed offset and auto.offset.reset is none. */
STELE_EXPORT struct stele_result stele_group_consumer_next(struct stele_group_consumer *consumer, int wait_ms,
                                                           struct stele_record_view *out_record,
                                                           const char **out_topic);

/* Seek, pause and resume do not poll. They fail with STELE_ERR_NOT_FOUND if the partition is not assigned. */

/** Continues at an offset, or at STELE_OFFSET_EARLIEST or _LATEST. A paused partition stays paused. */
STELE_EXPORT struct stele_result stele_group_consumer_seek(struct stele_group_consumer *consumer, const char *topic,
                                                           int32_t partition, int64_t offset);
/** Continues at the first record at or after a time, or at the end if there is none. */
STELE_EXPORT struct stele_result stele_group_consumer_seek_time(struct stele_group_consumer *consumer,
                                                                const char *topic, int32_t partition, int64_t time_ms);
/** Returns no record of the partition until it is resumed, or revoked and assigned again. Keep calling next. */
STELE_EXPORT struct stele_result stele_group_consumer_pause(struct stele_group_consumer *consumer, const char *topic,
                                                            int32_t partition);
STELE_EXPORT struct stele_result stele_group_consumer_resume(struct stele_group_consumer *consumer, const char *topic,
                                                             int32_t partition);
/** As stele_consumer_position. -1: not assigned, or not known yet. */
STELE_EXPORT int64_t stele_group_consumer_position(const struct stele_group_consumer *consumer, const char *topic,
                                                   int32_t partition);
/** As stele_consumer_status, for the first topic that has assigned partitions which cannot be read.
 * STELE_ERR_UNSTABLE_OFFSET_COMMIT: a partition waits for a transaction that commits its offset. */
STELE_EXPORT struct stele_result stele_group_consumer_status(const struct stele_group_consumer *consumer);

/** How a commit ended. A partition whose commit timed out may have been committed. */
struct stele_commit_report {
    struct stele_result result; /* the first error */
    size_t offset_count;
    const struct stele_topic_offset *offsets;
    const int *codes; /* for each offset; 0: committed */
};

/** Commits `offsets`, or with NULL the positions of all assigned partitions, and polls until that has ended. Commits
 * take effect in the order of the calls, and are retried for up to request.timeout.ms. A subscribed consumer can commit
 * only partitions that it owns. Returns the first error: STELE_ERR_OFFSET_METADATA_TOO_LARGE (metadata too large),
 * STELE_ERR_UNKNOWN_MEMBER_ID or STELE_ERR_FENCED_MEMBER_EPOCH (no longer a member; or not subscribed, and the group
 * has members), STELE_ERR_STALE_MEMBER_EPOCH (the partition is not owned), STELE_ERR_UNKNOWN_TOPIC_OR_PARTITION (no
 * such partition), STELE_ERR_REQUEST_TIMED_OUT, STELE_ERR_COORDINATOR_LOAD_IN_PROGRESS,
 * STELE_ERR_COORDINATOR_NOT_AVAILABLE or STELE_ERR_NOT_COORDINATOR (no coordinator in time).
 *
 * Any thread may commit, also while another is in next; a commit or delivery callback must use commit_async. A position
 * includes the record that next returned last. After STELE_ERR_CANCELLED, from stele_client_wake, the commit goes on.
 */
STELE_EXPORT struct stele_result stele_group_consumer_commit(struct stele_group_consumer *consumer,
                                                             const struct stele_topic_offset *offsets, size_t count);
/** The same without polling; copies `offsets`. If it returns 0, `done` (may be NULL) is called once from a later poll,
 * in the order of the commits. STELE_ERR_NO_MEMORY and is_retriable when 10,000 commits are pending: poll, then try
 * again. */
STELE_EXPORT struct stele_result
stele_group_consumer_commit_async(struct stele_group_consumer *consumer, const struct stele_topic_offset *offsets,
                                  size_t count, void (*done)(void *arg, const struct stele_commit_report *report),
                                  void *arg);
/** `done` is called from poll after each automatic commit. A failed one is repeated after the next interval. */
STELE_EXPORT void stele_group_consumer_on_auto_commit(struct stele_group_consumer *consumer,
                                                      void (*done)(void *arg, const struct stele_commit_report *report),
                                                      void *arg);

/** Continues every assigned partition at its committed offset, or where auto.offset.reset says if it has none. Call it
 * after an abort. Does not poll. */
STELE_EXPORT struct stele_result stele_group_consumer_rewind(struct stele_group_consumer *consumer);

/** Waits for this consumer's pending commits, then calls stele_group_offsets for its group. */
STELE_EXPORT struct stele_result stele_group_consumer_committed(struct stele_group_consumer *consumer,
                                                                const struct stele_partition_choice *partitions,
                                                                size_t count,
                                                                struct stele_committed_offsets **out_offsets);

/* Worker pools */

/** As stele_consumer_next_batch, with the rules and errors of stele_group_consumer_next. If the records are processed
 * after the next such call, set enable.auto.offset.store=false, or they can be committed before that. */
STELE_EXPORT struct stele_result stele_group_consumer_next_batch(struct stele_group_consumer *consumer, int wait_ms,
                                                                 size_t max_records,
                                                                 struct stele_record_list **out_list);
/** With enable.auto.offset.store=false, stored offsets take the place of positions in automatic commits, and where a
 * commit or stele_transactor_send_offsets gets NULL. A partition without one is not committed.
 *
 * Store the offset behind a record when it and all earlier ones of its partition are processed. The last call counts. A
 * seek, a rewind or a revocation forgets the offset; the REVOKED callback can still store one. Any thread may call
 * this. It copies `offsets` and sends nothing. Errors:
 *  - STELE_ERR_INVALID_ARGUMENT: the setting is true, or an entry is invalid. Nothing is stored.
 *  - STELE_ERR_NOT_FOUND: a partition is no longer assigned. The others are stored.
 *  - STELE_ERR_OFFSET_OUT_OF_RANGE: an offset is beyond the position, as after a seek. The others are stored. */
STELE_EXPORT struct stele_result stele_group_consumer_store_offsets(struct stele_group_consumer *consumer,
                                                                    const struct stele_topic_offset *offsets,
                                                                    size_t count);

/** As stele_consumer_statistics. It includes partitions that a rebalance is adding or removing. */
STELE_EXPORT struct stele_result stele_group_consumer_statistics(const struct stele_group_consumer *consumer,
                                                                 struct stele_consumer_stats *out_stats, size_t size);
/** As stele_consumer_partition_statistics. The lag counts from the position, not from the committed offset. */
STELE_EXPORT struct stele_result
stele_group_consumer_partition_statistics(const struct stele_group_consumer *consumer, const char *topic,
                                          int32_t partition, struct stele_consumer_partition_stats *out_stats,
                                          size_t size);

#ifdef __cplusplus
}
#endif

#endif
