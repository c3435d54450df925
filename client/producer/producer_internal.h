/* The inside of a producer.
 *
 *   producer.c          creating, flushing and freeing
 *   producer_append.c   send: records become batches
 *   producer_seal.c     sealing and compression
 *   producer_topics.c   topics, their metadata, and the records that wait for it
 *   producer_send.c     order, sequences and retries of a partition's batches
 *   producer_request.c  Produce requests, which batches can share
 *   producer_split.c    batches that are too large
 *   producer_control.c  beginning a transaction, ending the linger time, and aborting
 *   producer_report.c   delivery callbacks
 *   producer_pause.c    times at which nothing may be sent, and fork
 *   producer_status.c   status and statistics */
#ifndef STELE_CLIENT_PRODUCER_INTERNAL_H
#define STELE_CLIENT_PRODUCER_INTERNAL_H

#include "client/core/calls.h"
#include "client/core/refresh.h"
#include "proto/record_batch.h"

/** Records that have one outcome. It is the first member of a batch or a waiting record, and is freed with it. */
struct parcel {
    struct stele_list link; /* in its queue or topic; with an outcome, in the producer's `reports` */
    struct producer_topic *topic;
    int32_t partition; /* -1: not chosen */
    int32_t count;
    uint64_t *tags;
    int64_t charged_bytes; /* against buffer.memory */
    int64_t deadline_ms;
    uint64_t serial; /* the producer's, at the first record */

    enum stele_err err;
    char *text;       /* of the failure; NULL: that of `err` */
    bool is_doubtful; /* a request with it ended so that nobody knows whether it was written */
    int64_t offset;   /* of the first record, once acknowledged; -1 with acks=0 */
    enum stele_durability durability;
    bool is_holding; /* it is among the producer's `holding_failures` */
};

/** A sealed batch with what send was told of its records. */
struct sealed {
    struct parcel parcel;
    struct part_queue *queue;
    struct stele_buf *batch; /* NULL until it is compressed; it is neither sent nor expired before */
    struct {
        struct stele_list link; /* in the producer's `uncompressed`; empty while a thread compresses it */
        struct stele_batch_builder *builder;
        struct stele_batch_options options;
    } plain;
    struct produce_request *request; /* NULL: it is not under way */
    int64_t requested_ms;            /* of the first request that may have stored it */
    bool is_stamped;                 /* carries a producer id, epoch and sequence */
    bool is_acked;                   /* before those in front of it, which go again */
};

/** The request of a batch has ended with `err`. `result` is the batch's in `response`, or NULL. */
typedef void (*stele_batch_done)(struct sealed *sealed, const struct stele_call *call, enum stele_err err,
                                 const struct stele_produce_result *result, const struct stele_response *response);

/** Batches for one node, each of another partition. */
struct produce_request {
    struct stele_list link; /* in the producer's `gathering` or `requests` */
    struct stele_producer *producer;
    struct stele_client_node *node;
    struct stele_call call;
    stele_batch_done done; /* for each batch */
    size_t bytes;
    int32_t count;
    struct sealed *batches[];
};

struct identity {
    int64_t producer_id; /* -1: none */
    int16_t epoch;
};

/** What waits for a partition. */
struct part_queue {
    struct stele_producer *producer;
    struct producer_topic *topic;
    struct stele_list changed_link; /* in its producer's `changed`, or empty */
    int32_t partition;
    struct stele_client_node *node; /* to which those under way went; NULL: none went yet */
    struct stele_batch_builder *builder;
    uint64_t *tags; /* of the batch being built */
    int32_t tag_capacity;
    int64_t linger_ms;   /* when the batch being built is sealed */
    int64_t deadline_ms; /* when its first record must be delivered */
    uint64_t serial;     /* of its first record */
    struct stele_list sealed;
    int32_t sealed_count, calling_count, acked_count, unstamped_count;
    struct identity identity;
    int32_t next_sequence;
    bool has_footing;    /* a batch was acknowledged since the last failure, by this connection */
    int64_t acked_ms;    /* when the last one was */
    bool is_broken;      /* the next sequence is not the one that the log waits for: a new epoch is needed */
    bool needs_identity; /* the log refuses this one: a new producer id is needed */
    struct stele_backoff backoff;
    enum stele_err last_err;
    char *last_error; /* why a batch was last retried, unless one was acknowledged since; NULL: none */
};

/** A topic lives as long as its producer, because the logs remember its sequence numbers. */
struct producer_topic {
    struct stele_producer *producer;
    struct stele_list active_link;  /* in the producer's `active`; empty while it is idle */
    struct stele_list unknown_link; /* in the producer's `unknown`, or empty */
    struct stele_uuid id;
    struct stele_leaders leaders;
    struct stele_refresh_topic refresh;
    struct part_queue **queues;
    int32_t queue_count; /* of every partition that the topic has or had */
    int32_t partitions;  /* 0: new records wait for metadata */
    int32_t sticky;
    int64_t used_ms;           /* when it last had records */
    struct stele_list waiting; /* the parcels of the records that wait for metadata */
    size_t unsettled;          /* records without an outcome */
    struct topic_claim *claim; /* the transactor's */
    char name[];
};

struct stele_producer {
    struct stele_client *client;
    struct stele_client_part part;
    struct producer_topic *topic;   /* of stele_producer_send, never idle; NULL: none */
    struct producer_topic **topics; /* all, sorted by name */
    int32_t topic_count;
    struct stele_list active;  /* the topics that ticks look at */
    struct stele_list unknown; /* those of them with records that wait for metadata */
    struct stele_refresh refresh;
    struct stele_list gathering; /* requests that still take batches, at most one for each node */
    struct stele_list requests;  /* those that were given to a connection, in that order */
    bool shares_requests;
    struct stele_list reports; /* parcels whose callbacks are due */
    size_t holding_failures;   /* failures among them, which stop all sending */
    int32_t reported; /* records of the first parcel whose callback has begun; only for the dispatching thread */
    size_t uncounted; /* without a callback: outcomes that the next poll adds to its result */
    struct stele_list uncompressed;
    int64_t attended_ms; /* when it last had a chance to send */
    /* A tick drives only the queues that changed, so a response costs the same with any number of partitions. */
    struct stele_list changed;
    int64_t scan_ms;   /* when it drives all: no other queue's deadline is sooner. 0 after a change that concerns all */
    int64_t rescan_ms; /* no deadline causes a scan sooner */
    bool was_cluster;  /* the client's is_cluster, which decides the routes, at the last scan */
    void (*delivered)(void *arg, const struct stele_delivery *delivery);
    void *arg;
    struct stele_batch_options options;
    int64_t linger_ms, delivery_timeout_ms, buffer_bytes_max, buffered_bytes;
    int32_t request_timeout_ms, acks, window, retries_max;
    size_t batch_bytes, record_bytes_max;
    size_t pending;   /* records whose parcel has not been dispatched */
    size_t unsettled; /* those of them without an outcome */
    uint64_t serial;  /* grows with each parcel, so that a flush can tell earlier records from later ones */
    struct stele_producer_stats totals; /* only its counters */
    struct stele_settings *settings;
    bool is_aborted;  /* nothing is sent any more, and every batch has passed its deadline */
    bool is_dropping; /* it is aborted only until its transactor's next transaction */
    bool is_ending;   /* nothing is told or sent any more */

    bool warns_of_zero; /* the next timestamp of 0 gets a warning */
    bool is_idempotent;
    bool has_sequences;       /* it is idempotent, or has a producer id to keep several batches in order */
    struct identity identity; /* the newest */
    bool wants_identity;
    struct stele_call identity_call;
    bool is_asking;
    struct stele_backoff identity_backoff;
    enum stele_err identity_err; /* of the last request for a producer id */

    struct stele_transactor *transactor; /* NULL: none. Otherwise it gives the identity, which no queue changes */
    struct stele_list transactor_link;
};

static inline struct parcel *stele_producer__parcel(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct parcel, link);
}

static inline struct producer_topic *stele_producer__active(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct producer_topic, active_link);
}

/** Whether it must get its first producer id before it can send. */
static inline bool stele_producer__lacks_identity(const struct stele_producer *producer)
{
    return producer->has_sequences && producer->transactor == NULL && producer->identity.producer_id < 0;
}

/** Has the next tick drive the queue. */
static inline void stele_producer__touch(struct part_queue *queue)
{
    if (stele_list_is_empty(&queue->changed_link))
        stele_list_push(&queue->producer->changed, &queue->changed_link);
}

/** For a new parcel. One that a callback starts belongs to the flushes that are in progress. */
static inline uint64_t stele_producer__next_serial(struct stele_producer *producer)
{
    return stele_client__is_in_callback(producer->client) ? producer->serial : ++producer->serial;
}

/* producer_control.c */

struct identity stele_producer__identity_of(const struct stele_transactor *transactor);
/** Like stele_producer_abort, until the next begin. */
void stele_producer__drop(struct stele_producer *producer);
/** Has every batch that is being built sealed and sent as soon as possible. */
void stele_producer__stop_lingering(struct stele_producer *producer);
/** Takes its transactor's epoch and restarts the sequences. Every record must have an outcome. */
void stele_producer__begin(struct stele_producer *producer);

/* producer_append.c */

/** Like stele_producer_send, for any record that a log can hold: header keys may contain NUL, the number of headers is
 * not limited, and a timestamp of -1 is kept. */
struct stele_result stele_producer__send_record(struct stele_producer *producer, int32_t partition,
                                                const struct stele_record_in *record, uint64_t tag);
/** Moves the waiting records into batches, now that the partitions are known. Errors: NO_MEMORY; the rest waits. */
STELE_MUST_CHECK enum stele_err stele_producer__place_waiting(struct producer_topic *topic);

/* producer_seal.c */

/** Ends the batch being built. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_producer__seal(struct part_queue *queue);
/** Compresses as many batches as one send can seal. Releases the lock, so it is not for a turn. */
void stele_producer__compress_unlocked(struct stele_producer *producer);
/** Compresses a few batches, under the lock. False: there was none. */
bool stele_producer__compress_some(struct stele_producer *producer);

/* producer_topics.c */

/** Finds or adds a topic. Errors: INVALID_ARGUMENT (another producer of the transactor has it), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_producer__topic(struct stele_producer *producer, const char *name,
                                                      struct producer_topic **out_topic, struct stele_error *error);
/** Starts a topic whose `leaders` the caller has filled. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_producer__start_topic(struct producer_topic *topic);
/** Prepares an idle topic for a record. */
void stele_producer__activate(struct producer_topic *topic);
/** Makes an active topic idle if it has been unused for long enough. Returns when to call again. */
int64_t stele_producer__retire(struct producer_topic *topic, int64_t now_ms);
int64_t stele_producer__stall_ms(const struct stele_refresh *refresh, int64_t now_ms);
void stele_producer__tick_topics(struct stele_producer *producer, int64_t now_ms);
int64_t stele_producer__topics_deadline(const struct stele_producer *producer);
void stele_producer__cut_off(struct stele_client_part *part, const struct stele_client_node *node);
/** No batch may be under way. */
void stele_producer__free_topics(struct stele_producer *producer);

/* producer_send.c */

struct sealed *stele_producer__first(const struct part_queue *queue);
void stele_producer__free_sealed(struct sealed *sealed);
/** The log may have lost the producer's state. Withdraws the unsent requests behind the queue's first batch, and sends
 * one batch at a time until one is acknowledged. */
void stele_producer__stop_pipelining(struct part_queue *queue);
/** Gives the first batch of a queue its outcome. It must not be under way. */
void stele_producer__settle(struct part_queue *queue, enum stele_err err, const char *text);
void stele_producer__tick(struct stele_client_part *part, int64_t now_ms);
int64_t stele_producer__deadline(const struct stele_client_part *part);

/* producer_request.c */

/** Adds a batch to a request for its queue's node. Errors: NO_MEMORY; the queue then has a backoff. */
STELE_MUST_CHECK enum stele_err stele_producer__request(struct sealed *sealed, stele_batch_done done);
/** Gives the gathering requests to their connections, unless they would only wait there. */
void stele_producer__submit(struct stele_producer *producer);
/** Returns the batches of a request that is not sent to their queues, with all that could overtake them. */
void stele_producer__withdraw(struct produce_request *request);
/** Cancels the requests that are not sent, or all. */
void stele_producer__cancel_requests(struct stele_producer *producer, bool includes_sent);

/* producer_split.c */

/** The first batch of a queue becomes two. Errors: NO_MEMORY and what reading the batch may say; nothing changed. */
STELE_MUST_CHECK enum stele_err stele_producer__split(struct part_queue *queue);

/* producer_report.c */

/** Gives a parcel its outcome, takes it out of its list and queues its callbacks. The caller loses it. */
void stele_producer__report(struct parcel *parcel, enum stele_err err, const char *text);
int stele_producer__dispatch(struct stele_client_part *part);
/** The application knows the parcel's outcome, so that it no longer stops the sending. */
void stele_producer__release(struct parcel *parcel);
void stele_producer__free_parcel(struct parcel *parcel);

/* producer_pause.c */

/** Whether nothing may be sent or expire until the application has made a call. */
bool stele_producer__is_held(const struct stele_producer *producer);
/** Postpones the records' deadlines after a pause. Call it before looking at one. */
void stele_producer__attend(struct stele_producer *producer, int64_t now_ms);
/** When to call that again at the latest. */
int64_t stele_producer__attend_deadline(const struct stele_producer *producer);
void stele_producer__forked(struct stele_client_part *part);

/* producer_status.c */

/** Why the records of a topic that wait for metadata, or with `queue` those of that partition, cannot be delivered
 * now. Code 0: no obstacle is known. */
struct stele_result stele_producer__obstacle(const struct producer_topic *topic, const struct part_queue *queue);
/** The failure of those records at their deadline. */
struct stele_result stele_producer__expiry(const struct producer_topic *topic, const struct part_queue *queue);
/** Says that records wait for the callback of a failure. */
struct stele_result stele_producer__held_result(void);
/** The last error of some partition that is being retried, or code 0. */
struct stele_result stele_producer__last_error(const struct stele_producer *producer);

#endif
