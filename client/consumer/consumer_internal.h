/* The inside of a consumer. The public one reads one topic; the one inside a group consumer reads any number.
 *
 *   consumer.c          the public calls
 *   consumer_topics.c   topics, and their assigned partitions
 *   consumer_fetch.c    fetch requests and responses
 *   consumer_session.c  fetch sessions
 *   consumer_buffer.c   fetched records that are not read yet: their order and their byte budget
 *   consumer_reset.c    offset lookups and resets
 *   consumer_status.c   what keeps it from reading
 *   consumer_stats.c    statistics and the cached lag
 *   record_list.c       records that the application keeps
 *   records.c           walking the fetched batches */
#ifndef STELE_CLIENT_CONSUMER_INTERNAL_H
#define STELE_CLIENT_CONSUMER_INTERNAL_H

#include "client/core/calls.h"
#include "client/core/refresh.h"
#include "proto/record_batch.h"

struct partition_key {
    struct stele_uuid topic_id;
    int32_t partition;
};

struct held_partition {
    int64_t fetch_offset;
    struct partition_key key;
    int32_t max_bytes, current_leader_epoch, last_fetched_epoch;
};

/* A fetch session, as the node holds it after the latest request. */
struct fetcher_session {
    int32_t id; /* 0: none, or the response is outstanding */
    int32_t next_epoch;
    bool is_used;                        /* by the pending request */
    struct held_partition *held, *spare; /* sorted by key */
    struct stele_forgotten_partition *forgotten;
    size_t count, capacity; /* of `held`; of each array */
};

/* The way to a node from which partitions are read. */
struct fetcher {
    struct stele_list link; /* in its consumer's */
    struct stele_consumer *consumer;
    struct stele_client_node *node;
    struct stele_link connection; /* for fetches alone */
    struct stele_call call;
    bool is_calling;
    struct fetcher_session session;
    struct stele_backoff backoff;
    int32_t partition_count;          /* read from this node, as of the last scan */
    struct partition_key last_served; /* the last partition that a response had records for */
    struct stele_list arrived;        /* the ranges of the response that is being handled */
    size_t deferred_max;              /* deferred partitions in one request */
    struct stele_call reset_call;     /* looks up the offsets of its partitions that need a reset */
    bool is_resetting;                /* that call is pending */
    bool is_starting;                 /* and is for a partition that has no position yet */
};

struct consumer_topic {
    struct stele_consumer *consumer;
    struct stele_uuid topic_id;
    struct stele_leaders leaders;
    struct stele_refresh_topic refresh;
    struct assigned **assigned; /* by partition */
    int32_t partitions;
    char name[];
};

/* What a node last reported of a partition's log. */
struct reported_offsets {
    int64_t start, end; /* -1: nothing yet. With read_committed the end is the last stable offset. */
    int64_t at_ms;
};

struct assigned {
    struct consumer_topic *topic;
    struct stele_list ready; /* its fetched ranges, in order */
    struct stele_list turn;  /* in the consumer's `turns` while it has any */
    int32_t partition;
    bool is_assigned, is_paused;
    bool is_in_fetch;                      /* the pending fetch of asked_by covers it, and has had no result for it */
    bool is_deferred;                      /* it has records, for which the node's last response had no room */
    int32_t max_bytes;                     /* of the next fetch; grows when a batch does not fit */
    _Atomic int64_t position;              /* of the next record to give */
    int64_t fetched;                       /* of the next batch to ask for */
    int32_t position_epoch, fetched_epoch; /* of the batch before them; -1: not known */
    int64_t epoch_start;                   /* since where all that was given is of position_epoch */
    uint32_t generation, asked_generation; /* of now, and when the request under way was made */
    struct fetcher *fetcher, *asked_by;    /* of now (NULL: none), and that of this request */
    struct fetcher *reset_by;              /* whose pending reset_call has this partition; NULL: none */
    enum stele_err last_err;               /* of the last response; OK after a success */
    int32_t asked_epoch;                   /* of the leader that this request is for */
    int32_t replica_id;                    /* the node that the leader sent to (KIP-392); -1: it is read itself */
    int64_t replica_until_ms;
    enum stele_err err; /* no retry can mend it; OK: none */
    struct stele_backoff backoff;
    int64_t doubted;            /* the node is to look at what it has there; -1: nothing that came was bad */
    bool needs_reset;           /* the partition does not hold the position */
    int64_t reset_offset;       /* where `next` is to move it; -1: not known yet */
    bool resets_to_latest;      /* no record is as young as was asked for */
    int64_t log_start, log_end; /* of the partition then */
    int64_t diverging_end;      /* where the leader's log ceases to be the one that was read; -1: it does not */
    int32_t diverging_epoch;
    int64_t start_time;    /* while `position` is -1: the time, or STELE_TIME_, whose offset is being looked up */
    int64_t too_large_end; /* after the batch that exceeds unpacked_bytes_max; 0: none */
    struct reported_offsets reported;
    int64_t stored; /* for a group consumer to commit; -1: none */
};

/* What is damaged stays so on one node. In a cluster another one is to lead that has it whole. */
enum { STELE_DAMAGE_TRIES = 3, STELE_DAMAGE_TRIES_CLUSTER = 12 };

enum { STELE_TURN_RECORDS = 500 }; /* a partition's turn ends with the batch that reaches this */

enum reset_to { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_NEVER, RESET_BY_AGE };

/* An answer's bytes of one partition that are not read yet: whole batches. */
struct ready {
    struct stele_list link;
    struct stele_list siblings; /* a ring of the ranges that share the frame */
    struct stele_buf *frame;
    struct assigned *assigned;
    uint32_t generation;
    const uint8_t *at, *end;
    /* The first `inside_count` aborted transactions are open at `at`. Those from `ahead` on start later, and are sorted
     * by first offset. So a batch costs as much as there are concurrent transactions, however many the range has. */
    size_t inside_count, ahead, aborted_count;
    struct stele_aborted_transaction aborted[];
};

/* The decompressed records of a batch, shared by the walker and by record lists. */
struct unpacked_batch {
    _Atomic int32_t refs;
    uint8_t *bytes;
};

struct stele_consumer {
    struct stele_client *client;
    struct stele_client_part part;
    struct stele_settings *settings;
    struct consumer_topic **topics; /* sorted by id */
    size_t topic_count;
    size_t partition_count, partition_room; /* of all topics; of `active` and `asked` */
    /* The assigned partitions, sorted by key. A scan walks only these: a member may read one partition of thousands. */
    struct assigned **active;
    int32_t active_count;
    int64_t scan_ms;                     /* when a tick next has to walk them; whatever changes one sets it to 0 */
    struct stele_fetch_partition *asked; /* room for a request */
    enum stele_isolation isolation;
    int32_t max_wait_ms; /* fetch.max.wait.ms */
    bool check_crcs;
    bool follows_coordinator; /* which tells of new partitions, and revokes a topic that was deleted */
    struct stele_list fetchers;
    struct stele_refresh refresh;
    int64_t rack_from_ms; /* since when client.rack is told; before, leaders are read themselves */

    struct stele_list turns;            /* partitions with fetched ranges; the first is being read */
    int64_t turn_records;               /* in the batches that it has begun in this turn */
    size_t ready_count;                 /* ranges */
    int64_t held_bytes;                 /* of their frames */
    int64_t fetched_ms;                 /* when fetching was last allowed */
    int64_t fetch_count, fetched_bytes; /* of successful responses */
    bool wants_top_up;                  /* see consumer_buffer.c */

    enum reset_to reset_to;
    int64_t reset_age_ms;
    void (*on_reset)(void *arg, const struct stele_reset *reset);
    void *reset_arg;
    bool has_resets; /* a partition may have a reset_offset */

    /* Within a batch, `next` takes no lock while it has nothing else to do. It then uses only these three fields, the
     * walker, its range, turn_records and the position. */
    _Atomic bool is_served; /* no turn has run since `next` served the client, */
    int64_t served_ms;      /* at this time */
    bool has_thread;        /* the I/O thread makes the turns that are due */

    /* A caller may lower the limit of a batch after decompression. A larger batch then fails its partition with
     * TOO_LARGE and this text. */
    size_t unpacked_bytes_max;
    const char *too_large_text; /* static; NULL: the limit is the default */

    struct stele_record_walker walker; /* of the batch being read, the first of the first ready range */
    enum stele_err walk_err;           /* of its last step */
    struct unpacked_batch *shared;     /* owns the walker's decompressed bytes once a list has them too; or NULL */
    bool is_walking;
    struct assigned *walked;
    struct ready *walked_range;
    struct stele_record record;

    struct stele_result failure; /* code 0: none */
    struct assigned *failed;     /* whose failure it is; NULL: the whole consumer's */
    bool is_failure_reported;    /* next has returned the failure of `failed` */
};

/** `next` is about to return a record. Callbacks may have been queued while it had released the lock. */
static inline void stele_consumer__note_served(struct stele_consumer *consumer)
{
    const struct stele_client *client = consumer->client;
    atomic_store_explicit(&consumer->is_served, stele_list_is_empty(&client->posted) && !client->token.is_wanted,
                          memory_order_relaxed);
}

/* consumer_topics.c */

/** Stops fetching the partition. Next returns the error after the records that were fetched before it. */
void stele_consumer__fail(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err,
                          const char *text);
/** The failure for next to return; code 0: none. A partition's retriable failure is returned once, and the next call
 * fetches the partition again after a backoff. Any other failure stays. */
struct stele_result stele_consumer__take_failure(struct stele_consumer *consumer);
/** The text for a partition's error that has no details. */
const char *stele_consumer__err_text(const struct stele_consumer *consumer, enum stele_err err);
/** Whether damage was met as often as it may be before it is told. */
bool stele_consumer__is_tired(const struct stele_consumer *consumer, const struct assigned *assigned);
/** Asks for everything from the position on again, a few times, then fails; the node is to look at what it has. */
void stele_consumer__refetch(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err);

/** Asking begins again at `offset`, and what came before is forgotten. */
void stele_consumer__restart(struct assigned *assigned, int64_t offset);

/** Below, equal to or above 0. */
int stele_consumer__compare_keys(const struct partition_key *a, const struct partition_key *b);
/** Takes over `leaders`, which need only the topic's id. The topic has no partitions until it grows. NULL: no memory.
 */
STELE_MUST_CHECK struct consumer_topic *stele_consumer__add_topic(struct stele_consumer *consumer, const char *name,
                                                                  const struct stele_leaders *leaders);
/** Frees the topic with its fetched records. The last one takes the connections with it. */
void stele_consumer__remove_topic(struct consumer_topic *topic);
/** Makes room for at least `partitions`. Errors: NO_MEMORY; then there are as many as could be made. */
STELE_MUST_CHECK enum stele_err stele_consumer__grow(struct consumer_topic *topic, int32_t partitions);
/** Whether the metadata shows another topic under its name. */
bool stele_consumer__is_replaced(const struct consumer_topic *topic);
/** NULL: the partition is not assigned. */
struct assigned *stele_consumer__find(const struct stele_consumer *consumer, const struct stele_uuid *topic_id,
                                      int32_t partition);
/** Assigns a partition. `leader_epoch` is that of the record before `offset`, or -1. */
void stele_consumer__start(struct assigned *assigned, int64_t offset, int32_t leader_epoch);
void stele_consumer__stop(struct assigned *assigned);
void stele_consumer__set_paused(struct assigned *assigned, bool is_paused);
/** -1: not assigned, or not known yet. */
int64_t stele_consumer__position(const struct assigned *assigned);

/* consumer.c */

/** A consumer without topics. Does not poll. Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_consumer__open(struct stele_client *client, const struct stele_setting *settings,
                                                     struct stele_consumer **out_consumer, struct stele_error *error);
/** Like stele_consumer_assign_at for a partition that exists, but it does not wait for the offset. */
void stele_consumer__start_at_time(struct stele_consumer *consumer, int32_t partition, int64_t time_ms);
/** Like stele_consumer_next, but it does not poll: the code is END when no fetched record is left. */
struct stele_result stele_consumer__next_fetched(struct stele_consumer *consumer, struct stele_record_view *out_record);

/* consumer_buffer.c */

/** Takes ownership of a range of the response that `fetcher` is handling. */
void stele_consumer__add_ready(struct fetcher *fetcher, struct ready *ready);
/** The range that is being read, or is next. NULL: none. */
struct ready *stele_consumer__first_ready(const struct stele_consumer *consumer);
void stele_consumer__free_ready(struct stele_consumer *consumer, struct ready *ready);
/** Gives up the batch being read. */
void stele_consumer__end_walk(struct stele_consumer *consumer);
/** NULL is fine. */
void stele_consumer__release_unpacked(struct stele_mem *mem, struct unpacked_batch *unpacked);
/** Between two batches: moves on to the next partition if this one has had its share, and then returns true. */
bool stele_consumer__take_turns(struct stele_consumer *consumer);
/** Whether enough is fetched that only a top-up may be sent. */
bool stele_consumer__is_full(const struct stele_consumer *consumer);
/** The max_bytes of a fetch from one of `node_count` nodes; 0: none may be sent now. */
int32_t stele_consumer__fetch_bytes(const struct stele_consumer *consumer, int32_t node_count);

/* records.c */

/** Applies the resets that are due, and gives the next record that has been fetched. Does not poll, but releases the
 * lock for on_reset and for decompression. Errors: NO_MEMORY. */
bool stele_consumer__take(struct stele_consumer *consumer, struct stele_record_view *out_record,
                          enum stele_err *out_err);
/** The next record of the batch being read, or of a like one behind it. Needs no lock. */
bool stele_consumer__take_in_batch(struct stele_consumer *consumer, struct stele_record_view *out_record);

/** The next record of the range being read. False: none, or an error that the next take meets again. Releases the lock
 * for decompression. */
bool stele_consumer__take_in_range(struct stele_consumer *consumer, struct stele_record_view *out_record);

/* record_list.c */

/** Checks the arguments of next_batch, and clears *out_list. */
struct stele_result stele_consumer__begin_list(size_t max_records, struct stele_record_list **out_list);
/** Makes a list of the record that was just taken and those behind it. Errors: NO_MEMORY; the record is then taken
 * again. */
struct stele_result stele_consumer__make_list(struct stele_consumer *consumer, const struct stele_record_view *first,
                                              size_t max_records, struct stele_record_list **out_list);

/* consumer_stats.c */

/** For every successful fetch response. */
void stele_fetcher__take_offsets(const struct fetcher *fetcher, const struct stele_answer *answer);
/** `partitions` includes those that are assigned, but not started yet. */
void stele_consumer__statistics(const struct stele_consumer *consumer, int64_t partitions,
                                struct stele_consumer_stats *out_stats, size_t size);
void stele_consumer__partition_statistics(const struct assigned *assigned,
                                          struct stele_consumer_partition_stats *out_stats, size_t size);

/* consumer_fetch.c */

/** No partition may be left. */
void stele_consumer__free_fetchers(struct stele_consumer *consumer);
void stele_consumer__tick(struct stele_client_part *part, int64_t now_ms);
int64_t stele_consumer__deadline(const struct stele_client_part *part);

/* consumer_session.c */

/** Makes a full request open or continue the session. Its partitions are the consumer's `asked`, sorted by key.
 * Without memory it stays as it is. */
void stele_fetcher__use_session(struct fetcher *fetcher, struct stele_fetch_request *request);
/** Makes a full request start behind the partition that was served last. In a session the node does that. */
void stele_fetcher__rotate(const struct fetcher *fetcher, size_t count);
/** At the end of every fetch. `response` NULL: none came. */
void stele_fetcher__take_session(struct fetcher *fetcher, const struct stele_fetch_response *response);
void stele_fetcher__free_session(struct fetcher *fetcher);

/* consumer_status.c */

/** When the node counts as stalled for this consumer (stele_link_stall_ms); INT64_MAX: nothing is pending. */
int64_t stele_fetcher__stall_ms(const struct fetcher *fetcher);
/** The consumer's stall_ms of refresh.h. */
int64_t stele_consumer__stall_ms(const struct stele_refresh *refresh, int64_t now_ms);

/* consumer_reset.c */

/** Errors: INVALID_CONFIG. */
STELE_MUST_CHECK enum stele_err stele_consumer__read_reset(const struct stele_settings *settings,
                                                           enum reset_to *out_reset_to, int64_t *out_age_ms,
                                                           struct stele_error *error);
/** Assigns a partition at a time or a STELE_TIME_ value, without polling. Its position is -1 until that is found. */
void stele_consumer__start_by_time(struct assigned *assigned, int64_t time_ms);
/** The same where auto.offset.reset says. With `none` the partition fails. */
void stele_consumer__start_by_policy(struct assigned *assigned);
/** The node says that the partition holds [log_start, log_end), and not the position. */
void stele_consumer__out_of_range(struct stele_consumer *consumer, struct assigned *assigned, int64_t log_start,
                                  int64_t log_end);
/** The leader's log is not the one that was read. */
void stele_consumer__diverged(struct stele_consumer *consumer, struct assigned *assigned,
                              const struct stele_fetch_result *result);
/** Moves the positions whose new offset is known, and calls on_reset with the lock released. Not in a turn. */
void stele_consumer__apply_resets(struct stele_consumer *consumer);
/** Ends an offset lookup whose node cannot be reached. */
void stele_fetcher__tick_reset(struct fetcher *fetcher);
void stele_consumer__drive_resets(struct stele_consumer *consumer, int64_t now_ms);
int64_t stele_consumer__reset_deadline(const struct stele_consumer *consumer);

#endif
