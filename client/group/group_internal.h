/* The inside of a group consumer. It reads all topics through one plain consumer (consumer_internal.h), and has two
 * connections to the coordinator: one for heartbeats (group_member.h), and one for commits and offset fetches, so that
 * a commit never ends a held heartbeat.
 *
 *   group_consumer.c    subscribing, next, closing
 *   group_assign.c      manual assignment
 *   group_partitions.c  the assigned partitions and their positions
 *   group_rebalance.c   the steps from one assignment to the next
 *   group_requests.c    the ordered queue of commits and offset fetches
 *   group_commit.c      what is committed */
#ifndef STELE_CLIENT_GROUP_INTERNAL_H
#define STELE_CLIENT_GROUP_INTERNAL_H

#include "client/consumer/consumer_internal.h"
#include "client/core/coordinator_link.h"
#include "client/core/group_member.h"

typedef void (*group_commit_done)(void *arg, const struct stele_commit_report *report);

enum slot_state {
    SLOT_NONE,
    SLOT_FETCHING, /* its committed offset is not known yet */
    SLOT_FETCHED,  /* it is; reading has not started */
    SLOT_ACTIVE,
    SLOT_REVOKED, /* the application has been told; pending commits have not finished */
};

/* One partition of a topic. */
struct group_slot {
    enum slot_state state;
    bool is_paused;
    uint64_t since;    /* requests with this serial number or a later one were made during this ownership */
    int64_t committed; /* -1: none, or not known */
    int32_t committed_epoch;
    /* Not 0: it is ACTIVE without a position, and waits for an offset fetch whose serial number is at least this
     * minus 1. */
    uint64_t rewound;
    char *stored_metadata; /* of the stored offset; NULL: none */
};

struct group_topic {
    struct consumer_topic *reader; /* has the name and the id */
    struct group_slot *slots;      /* by partition */
    int32_t slot_count;
};

/* A commit or an offset fetch. The arrays are a commit's, and are in the same allocation. */
struct group_request {
    struct stele_list link;
    struct stele_group_consumer *consumer;
    struct stele_call call;
    bool is_commit, is_automatic, is_member, is_done;
    uint64_t serial;
    int64_t deadline_ms;
    int stale_count; /* responses that refused its member epoch */
    struct stele_error error;
    struct stele_result *awaited; /* of a call that waits for it; NULL: none */
    group_commit_done done;
    void *arg;
    size_t count;
    struct stele_topic_offset *offsets;
    struct stele_commit_partition *partitions; /* the same for the wire, */
    struct stele_commit_partition *sent;       /* and room for those of them that have no error */
    int *codes;
};

enum group_step {
    STEP_IDLE,
    STEP_COMMITTING, /* the automatic commit for revoked partitions is still to be queued */
    STEP_DRAINING,   /* waits for the requests before drain_serial */
    STEP_ADDING,
    STEP_FETCHING,
};

struct stele_group_consumer {
    struct stele_client_part part;
    struct stele_client *client;
    struct stele_consumer *reader;
    const struct stele_settings *settings; /* the reader's */
    const char *group_id, *instance_id;    /* in `settings`; instance_id NULL: none */
    char member_id[STELE_UUID_TEXT_BYTES];
    struct group_member *member; /* NULL until it first subscribes */
    bool is_subscribed;
    bool is_forked; /* its member id is another process's */
    bool is_busy;   /* next, assign or close is running */
    int64_t poll_interval_ms, request_timeout_ms;
    int64_t called_ms;          /* when next last ran */
    struct stele_error failure; /* reported until the next subscribe; err OK: none */
    struct stele_error notice;  /* reported once */

    struct group_topic *topics; /* sorted by name */
    size_t topic_count;
    size_t slot_total;                  /* slots that are not NONE */
    struct stele_topic_offset *scratch; /* room for all of them, for a rebalance event */
    size_t scratch_room;

    enum group_step step;
    const struct partition_set *target;
    bool may_have_target, is_first_target;
    uint64_t drain_serial;
    uint64_t given_up_order; /* the client's `order` when partitions were last revoked or lost */

    struct coordinator_link coordinator;
    struct stele_list requests; /* in the order of their serial numbers */
    struct stele_list *unsent;  /* the first of them to send; &requests: none */
    uint64_t next_serial;
    size_t commit_count;
    int32_t in_flight, member_coordinator_id;
    bool is_rewinding; /* a request has failed; it and those behind it are sent again when none is in flight */
    bool is_fetch_queued;
    bool has_rewound;            /* some slot may wait after a rewind */
    struct stele_error unstable; /* why the last offset fetch left out a partition; err OK: it did not */
    struct stele_list finished;  /* commits whose callback is still to run */
    size_t finished_count;

    bool auto_commits;
    bool stores_positions; /* enable.auto.offset.store */
    int auto_commit_count; /* pending */
    int64_t auto_interval_ms, auto_commit_ms;
    struct stele_result auto_result; /* of the last one */

    void (*on_rebalance)(void *arg, const struct stele_rebalance *event);
    group_commit_done on_auto_commit;
    void *rebalance_arg, *auto_commit_arg;
};

/* group_consumer.c */

/** Whether a call may take records or change the assignment. If not, it returns stele_group__refusal. */
bool stele_group__may_enter(const struct stele_group_consumer *consumer);
struct stele_result stele_group__refusal(void);
/** While it is busy, the consumer refuses such calls, and is not freed. */
void stele_group__set_busy(struct stele_group_consumer *consumer, bool is_busy);

/* group_partitions.c */

/** NULL: the partition's state is NONE. `out_topic` may be NULL. */
struct group_slot *stele_group__slot(const struct stele_group_consumer *consumer, const char *topic, int32_t partition,
                                     struct group_topic **out_topic);
/** Sets *out_result. NULL: the application does not have the partition. */
struct group_topic *stele_group__assigned_topic(const struct stele_group_consumer *consumer, const char *name,
                                                int32_t partition, struct stele_result *out_result);
/** Adds the partitions of `set` that are missing, as FETCHING. Errors: NO_MEMORY, after adding some. */
STELE_MUST_CHECK enum stele_err stele_group__add(struct stele_group_consumer *consumer,
                                                 const struct partition_set *set);
/** Drops the partitions outside of `set`, and frees the topics that have none left. */
void stele_group__keep_only(struct stele_group_consumer *consumer, const struct partition_set *set);
/** Writes the partitions in `state` that are outside of `set` to `scratch`, and returns their number. The offset is the
 * position of an ACTIVE one, and otherwise the committed offset. */
size_t stele_group__list(const struct stele_group_consumer *consumer, enum slot_state state,
                         const struct partition_set *set);
size_t stele_group__count(const struct stele_group_consumer *consumer, enum slot_state state);
/** Whether an offset fetch is to ask for the partition: it is FETCHING, or was rewound. */
bool stele_group__needs_offset(const struct group_slot *slot);
size_t stele_group__count_needing_offsets(const struct stele_group_consumer *consumer);
/** Starts reading at the slot's committed offset. */
void stele_group__start_at_committed(struct group_topic *topic, int32_t partition);
/** Starts reading the FETCHED partitions. */
void stele_group__start_fetched(struct stele_group_consumer *consumer);

/* group_rebalance.c. These run callbacks, with the lock released, so they are not called in a turn. */

/** Takes the member's news and makes the steps that are possible now. Errors: NO_MEMORY; a later call continues. */
STELE_MUST_CHECK enum stele_err stele_group__rebalance(struct stele_group_consumer *consumer);
bool stele_group__is_rebalance_due(const struct stele_group_consumer *consumer);
/** Reports all partitions as revoked, or as lost if they are, and stops reading them. */
void stele_group__revoke_all(struct stele_group_consumer *consumer);

/* group_requests.c */

/** Takes ownership of a request whose other fields are filled in. */
void stele_group__enqueue(struct stele_group_consumer *consumer, struct group_request *request);
/** Fetches the committed offsets of the partitions that need them. A failure becomes the notice. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_group__fetch_offsets(struct stele_group_consumer *consumer);
/** Whether a request with a serial number below `serial` is pending. */
bool stele_group__has_request_before(const struct stele_group_consumer *consumer, uint64_t serial);
/** Makes all pending requests fail in the next poll. */
void stele_group__expire_requests(struct stele_group_consumer *consumer);
void stele_group__tick_requests(struct stele_group_consumer *consumer, int64_t now_ms);
int64_t stele_group__requests_deadline(const struct stele_group_consumer *consumer);
/** Runs the callbacks of the commits that have finished, and returns their number. */
int stele_group__dispatch_commits(struct stele_group_consumer *consumer);
/** Closes the connection and calls no callback. */
void stele_group__free_requests(struct stele_group_consumer *consumer);

/* group_commit.c */

/** Writes at most slot_total positions, or stored offsets, and returns their number. An automatic commit skips
 * positions that are already committed, and includes partitions that are being revoked. */
size_t stele_group__list_positions(const struct stele_group_consumer *consumer, bool is_automatic,
                                   struct stele_topic_offset *out_offsets);
/** Borrows the texts of `offset`. `consumer` may be NULL. */
void stele_group__fill_partition(struct stele_group_consumer *consumer, const struct stele_topic_offset *offset,
                                 struct stele_commit_partition *out_partition);
/** With enable.auto.commit, commits the positions that have changed. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_group__auto_commit(struct stele_group_consumer *consumer);

#endif
