/* The inside of a share consumer: share_consumer.c (the calls of the public header), share_session.c (the requests to
 * one node), share_routes.c (which partition is fetched where), share_delivery.c (acquired records) and
 * share_outcomes.c (how acknowledgements ended).
 *
 * Invariants
 *  1. A record belongs to the session that acquired it. When the session ends, its connection closes, its records are
 *     forgotten, and their acknowledgements fail. No acknowledgement is sent twice.
 *  2. A session has one request at a time, so an acknowledgement is never applied to a later delivery of its offset.
 *  3. Of two deliveries of an offset, only the later can be returned or acknowledged.
 *  4. An offset is acknowledged as a gap only if all batches before it were valid.
 *  5. An acknowledgement names its topic without the id. So a record waits while the application has yet to acknowledge
 *     the same offset of another topic with that name.
 *  6. Only a turn of the thread that calls next starts a fetch, so a worker that is busy elsewhere acquires nothing. */
#ifndef STELE_CLIENT_SHARE_SHARE_INTERNAL_H
#define STELE_CLIENT_SHARE_SHARE_INTERNAL_H

#include "client/core/calls.h"
#include "client/core/group_member.h"
#include "client/core/refresh.h"
#include "proto/record_batch.h"

enum { SHARE_ACK_DELAY_MS = 100 }; /* an acknowledgement waits this long for others, or for a fetch */

struct share_route {
    bool is_assigned;
    struct share_session *session; /* that is to fetch it; NULL: none */
    bool is_added;                 /* a request has added it to that session */
    struct stele_backoff backoff;
    enum stele_err err; /* of its last fetch */
};

/** A topic that is or was assigned. It stays until the consumer is freed, because records borrow its name. */
struct share_topic {
    struct share_topic *next;
    struct stele_share_consumer *consumer;
    struct stele_uuid topic_id;
    struct stele_leaders leaders;
    struct stele_refresh refresh;
    bool is_assigned;           /* any partition is */
    struct share_route *routes; /* by partition */
    int32_t route_count;
    int32_t failed_partition; /* whose fetch failed last */
    char failure[256];        /* the node's message for that; "": none */
    char name[];
};

/** The share session with one node, and its connection. */
struct share_session {
    struct share_session *next;
    struct stele_share_consumer *consumer;
    struct stele_client_node *node;
    struct stele_link connection;
    struct stele_call call, poke;
    bool is_calling, may_be_held; /* a request is pending; it is a fetch whose wait has not been ended */
    bool has_sent_acks;           /* that request has some */
    bool has_pauses;              /* its node observes the pause of a release */
    bool must_drop;               /* the session has ended; the next tick closes its connection */
    int32_t epoch;                /* of the next request */
    int64_t sent_ms;
    int64_t ack_due_ms; /* INT64_MAX: no acknowledgement is queued */
    struct stele_backoff backoff;
    enum stele_err err;                 /* why the last session ended; OK after a response */
    char failure[256];                  /* the message for that; "": none */
    size_t route_count, addition_count; /* partitions that it is to fetch; those of them that are not added yet */
    struct stele_forgotten_partition *forgotten; /* for the next fetch */
    size_t forgotten_count, forgotten_capacity;
};

/** A thread that acknowledges. Its commit must report its failure, even if another thread's commit has done so. */
struct share_caller {
    struct share_caller *next;
    uintptr_t thread;
    size_t open_count;           /* its acknowledgements that have not ended */
    struct stele_result failure; /* the first since its last commit; code 0: none */
};

struct share_ack {
    struct share_caller *caller; /* NULL: the library has made it, and it is not reported */
    uint64_t commit_count;       /* the consumer's, when it was made */
    int32_t pause_ms;            /* of a release */
    uint8_t type;                /* a ShareAckType */
    bool is_set;
};

/** The state of share_outcomes.c. */
struct share_outcomes {
    void (*callback)(void *arg, const struct stele_share_outcome *outcome);
    void *arg;
    _Atomic uint32_t callback_changes; /* read without the lock, between callbacks */
    struct queued_outcome *ring;       /* has room for every acknowledgement that has not ended */
    size_t capacity;                   /* 0, or a power of two */
    uint64_t queued, dispatched;       /* so far */
    struct share_caller *callers;
    struct stele_result failure; /* the first since the last commit of any thread; code 0: none */
};

struct share_slot {
    int64_t offset;
    int64_t until_ms; /* about when its lock expires */
    int32_t delivery_count;
    /* HELD: returned, and not yet accepted, released or rejected. LOST: the same, but its lock is lost. */
    enum { SLOT_WAITING, SLOT_HELD, SLOT_LOST, SLOT_DONE } state;
    bool is_unrenewable;
    struct share_ack queued, sent;
};

/** The records of one partition in one response. */
struct share_delivery {
    struct stele_list link; /* in its consumer's, oldest first */
    struct share_session *session;
    struct share_topic *topic;
    int32_t partition, lock_ms;
    struct stele_buf *frame;                        /* NULL once no record waits */
    const uint8_t *at, *end;                        /* the batches that are not begun */
    int64_t check_ms;                               /* when its locks are looked at next */
    bool is_sent;                                   /* the session's pending request has acknowledgements of it */
    int next_turn;                                  /* which of its acknowledgements go first */
    size_t waiting_count, held_count, queued_count; /* held_count includes SLOT_LOST */
    size_t next_slot, slot_count;                   /* no slot below next_slot waits */
    struct share_slot slots[];                      /* by offset */
};

struct stele_share_consumer {
    struct stele_client_part part;
    struct stele_client *client;
    struct stele_settings *settings;
    const char *group_id;
    char member_id[STELE_UUID_TEXT_BYTES];
    int32_t max_wait_ms, max_bytes, max_records, poll_interval_ms;
    bool check_crcs;

    struct group_member *member;        /* NULL until it subscribes */
    const struct partition_set *target; /* the member's, while it is not applied for lack of memory */
    bool is_subscribed, has_joined;
    bool wants_records; /* the last call of next found none */
    bool is_in_call;    /* of next or close */
    bool is_closing;
    bool is_forked;        /* its membership has stayed with another process */
    int committing_count;  /* calls of commit that wait */
    uint64_t commit_count; /* calls of commit so far */
    int64_t called_ms;     /* when next last ran, */
    uintptr_t next_thread; /* and on which thread */

    struct share_topic *topics;
    struct share_session *sessions;
    int64_t route_ms; /* when the routes must be worked out again; INT64_MAX: after the next change */
    struct stele_list deliveries;

    /* The batch being read. It outlasts its delivery, because the application borrows `current`. */
    struct stele_buf *walked_frame; /* NULL: none */
    struct share_delivery *walked;  /* NULL: it is gone */
    struct stele_record_walker walker;
    struct stele_record record;
    bool has_record; /* `record` is the last one that the walker has read */
    struct stele_share_record current;

    struct stele_result failure; /* returned by next until the next subscribe; code 0: none */
    struct stele_result notice;  /* returned by next once */
    struct share_outcomes outcomes;
};

#define SHARE_EACH_DELIVERY(delivery, consumer)                                                                        \
    for (struct share_delivery * (delivery) = stele_share__delivery_after((consumer), NULL); (delivery) != NULL;       \
         (delivery) = stele_share__delivery_after((consumer), (delivery)))

/* share_delivery.c */

/** The first one if `delivery` is NULL. NULL after the last. */
struct share_delivery *stele_share__delivery_after(const struct stele_share_consumer *consumer,
                                                   const struct share_delivery *delivery);
/** Takes the acquired records of a result, whose batches begin at `batches` in `frame`. Errors: NO_MEMORY,
 * INVALID_RECORD (the ranges are not valid). */
STELE_MUST_CHECK enum stele_err stele_share__deliver(struct share_session *session, struct share_topic *topic,
                                                     const struct stele_share_result *result, struct stele_buf *frame,
                                                     const uint8_t *batches, int32_t lock_ms);
bool stele_share__has_waiting(const struct stele_share_consumer *consumer);
/** Puts the next waiting record into `current`. False: there is none, it must wait, or `notice` is set. */
bool stele_share__take(struct stele_share_consumer *consumer, int64_t now_ms);
/** Ends the validity of `current`. */
void stele_share__end_walk(struct stele_share_consumer *consumer);
/** False: the application does not hold that record. */
bool stele_share__acknowledge(struct stele_share_consumer *consumer, const char *topic, int32_t partition,
                              int64_t offset, struct share_ack ack);
/** Whether an acknowledgement from before the commit with this number has not ended. */
bool stele_share__has_open_acks(const struct stele_share_consumer *consumer, uint64_t commit_count);
/** Releases the records that were returned and not acknowledged. Nothing is reported of that. */
void stele_share__release_held(struct stele_share_consumer *consumer);
/** Marks queued acknowledgements as sent, and lists them in `arena`. Errors: NO_MEMORY, with nothing changed. */
STELE_MUST_CHECK enum stele_err stele_share__send_acks(struct share_delivery *delivery, struct stele_arena *arena,
                                                       struct stele_share_partition *out_partition);
/** Reports how the sent ones ended. `text` may be "". */
void stele_share__acks_done(struct share_delivery *delivery, enum stele_err err, const char *text);
/** Before stele_share__acks_done: the response says that renewed locks last `lock_ms`. */
void stele_share__set_lock(struct share_delivery *delivery, int32_t lock_ms);
/** The member holds none of its records any more. Its queued acknowledgements fail with `err`. */
void stele_share__lose(struct share_delivery *delivery, enum stele_err err, const char *text);
/** Renews the locks of waiting records, and frees the deliveries that have ended. */
void stele_share__tick_deliveries(struct stele_share_consumer *consumer, int64_t now_ms);
void stele_share__free_delivery(struct share_delivery *delivery);

/* share_outcomes.c */

/** Makes room for the outcome of one more acknowledgement of this thread. NULL: no memory. */
STELE_MUST_CHECK struct share_caller *stele_share__reserve_outcome(struct stele_share_consumer *consumer);
/** Ends an acknowledgement of `caller`, and queues its callback. Copies the text. */
void stele_share__report(struct stele_share_consumer *consumer, struct share_caller *caller,
                         const struct stele_share_outcome *outcome);
/** `dispatch` of the consumer's part. */
int stele_share__dispatch(struct stele_client_part *part);
/** The failure that a commit on this thread reports; code 0: none. Clears it, except inside a callback. */
struct stele_result stele_share__take_failure(struct stele_share_consumer *consumer);
void stele_share__free_outcomes(struct stele_share_consumer *consumer);

/* share_routes.c */

void stele_share__unassign(struct stele_share_consumer *consumer);
/** Replaces the assignment. Errors: NO_MEMORY; then it can be called again. */
STELE_MUST_CHECK enum stele_err stele_share__assign(struct stele_share_consumer *consumer,
                                                    const struct partition_set *set);
/** NULL: it was never assigned. */
struct share_topic *stele_share__topic(const struct stele_share_consumer *consumer, const struct stele_uuid *topic_id);
/** The node that leads the partition. NULL: not known. */
struct stele_client_node *stele_share__leader(const struct share_topic *topic, int32_t partition);
/** Refreshes the leaders, and gives each assigned partition to its leader's session. */
void stele_share__tick_routes(struct stele_share_consumer *consumer, int64_t now_ms);
int64_t stele_share__routes_deadline(const struct stele_share_consumer *consumer);
/** The session has ended with `err`, so the next one has to add its partitions again. */
void stele_share__reroute(struct share_session *session, enum stele_err err);
void stele_share__free_topics(struct stele_share_consumer *consumer);

/* share_session.c */

/** NULL: no memory. */
struct share_session *stele_share__session(struct stele_share_consumer *consumer, struct stele_client_node *node);
/** Invariant 1. `text` may be "". */
void stele_share__end_session(struct share_session *session, enum stele_err err, const char *text);
/** When the node counts as stalled (stele_link_stall_ms). */
int64_t stele_share__stall_ms(const struct share_session *session);
void stele_share__tick_session(struct share_session *session, int64_t now_ms);
int64_t stele_share__session_deadline(const struct share_session *session);
/** When a call of next would start a fetch. */
int64_t stele_share__fetch_due_ms(const struct share_session *session);
/** Calls no callback. */
void stele_share__free_session(struct share_session *session);

#endif
