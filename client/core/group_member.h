/* A consumer's membership in its consumer group (KIP-848) or share group: heartbeats, the member epoch and the
 * assignment. A member is a part of its client, and the I/O thread keeps it alive. The functions here need the
 * client's lock.
 *
 * Invariants
 *  1. At most one heartbeat is in flight, so the coordinator never sees an epoch that this member has already replaced.
 *  2. A partition is reported as owned from the response that assigns it until the consumer has released it, even if
 *     the consumer has not seen it yet.
 *  3. After losing its partitions, a member joins again only when the consumer has dropped them. */
#ifndef STELE_CLIENT_GROUP_MEMBER_H
#define STELE_CLIENT_GROUP_MEMBER_H

#include "client/core/client_internal.h"
#include "client/core/partition_set.h"

struct group_member;

/** The text for a node that lacks share groups. */
#define STELE_NO_SHARES_TEXT                                                                                           \
    "the node runs a release without share groups and group configs; upgrade every node, then run: stele cluster "     \
    "level 7"

/** The text, with INVALID_ARGUMENT, for a consumer whose membership stayed with another process. */
#define STELE_FORKED_CONSUMER_TEXT                                                                                     \
    "this consumer belongs to another process since fork; create a new one in this process"

/** A new random member id. */
void stele_member__make_id(struct stele_env *env, char out_id[STELE_UUID_TEXT_BYTES]);
/** Copies what it needs of `settings`. Starts the client's I/O thread, whatever io.thread is. NULL: out of memory or
 * threads. */
STELE_MUST_CHECK struct group_member *stele_member__new(struct stele_client *client,
                                                        const struct stele_settings *settings, const char *member_id,
                                                        bool is_share);
/** Closes the connection without leaving the group. NULL is fine. */
void stele_member__free(struct group_member *member);
/** Joins, or changes the subscription. Clears a failure. Copies its arguments. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_member__subscribe(struct group_member *member, const char *const *topics,
                                                        size_t topic_count, const char *pattern);
/** Starts to leave the group. The consumer has dropped all partitions. */
void stele_member__leave(struct group_member *member);
bool stele_member__is_leaving(struct group_member *member);

/** The application is polling. If max.poll.interval.ms has passed since the last call, the partitions are lost. */
void stele_member__polled(struct group_member *member, int64_t now_ms);
/** False while the coordinator may have given this member's partitions to others. */
bool stele_member__may_deliver(const struct group_member *member, int64_t now_ms);
/** Whether there is something for take_news or take_target. */
bool stele_member__has_news(const struct group_member *member);

/** An `err` of OK means none. */
struct member_news {
    struct stele_error loss;    /* the consumer must drop all partitions, then call stele_member__dropped */
    struct stele_error failure; /* the member has given up, until the next subscribe */
    struct stele_error notice;  /* it has not reached a coordinator for request.timeout.ms, and keeps trying */
};
void stele_member__take_news(struct group_member *member, struct member_news *out_news);
void stele_member__dropped(struct group_member *member);
/** The assignment, if it has changed; otherwise NULL. Valid until the next call of take_target, dropped or leave. */
const struct partition_set *stele_member__take_target(struct group_member *member, bool *out_is_first);
/** The consumer no longer has any partition outside of the assignment that it took last. */
void stele_member__released(struct group_member *member);

struct member_identity {
    int32_t epoch;          /* 0: not a member */
    int32_t coordinator_id; /* that answered last; -1: none */
};
struct member_identity stele_member__identity(struct group_member *member);
/** Sends a heartbeat now, because the coordinator has refused the member's epoch. */
void stele_member__hurry(struct group_member *member);

#endif
