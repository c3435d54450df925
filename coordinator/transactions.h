/* The transactional ids of one partition of __transaction_state. This is a pure state machine: it does no I/O and reads
 * no clock. Its owner replays the partition's records, calls stele_transactions_loaded, and then calls one function per
 * request, timeout or event.
 *
 * Empty or Complete -> Ongoing -> Prepare (the decision) -> markers on every partition -> Complete
 *
 * Invariants
 *  1. A step changes the state at once and emits the records that describe the change. The owner appends all records in
 *     order. They get consecutive offsets.
 *  2. The owner sends a step's response only when the log is committed up to the step's `wait_offset`, in the leader
 *     epoch of the load.
 *  3. Nothing is rolled back. If an append fails or a step returns an error, the owner frees the machine and loads a
 *     new one from the log.
 *  4. Replaying the emitted records gives the same ids and transactions, also after any compaction of them.
 *  5. Markers are requested only for a committed decision, and the id begins no transaction until they are committed.
 *  6. A deposed coordinator sends no response that a producer takes as final. A step that refuses a producer or repeats
 *     an outcome emits a tombstone for the empty id, and its `wait_offset` is the end of that record. Only the leader
 *     can commit it, so the owner needs no other confirmation. A client's add that changes nothing emits one too,
 *     unless `is_reserve_short`. */
#ifndef STELE_COORDINATOR_TRANSACTIONS_H
#define STELE_COORDINATOR_TRANSACTIONS_H

#include "base/arena.h"
#include "base/list.h"
#include "coordinator/common/ledger.h"
#include "proto/api.h"
#include "proto/txn_marker.h"

struct stele_transactions;

/** With these limits, the records of one step take less than 32 MiB. */
enum {
    STELE_TXN_ID_BYTES_MAX = INT16_MAX, /* as in Kafka */
    STELE_TXN_PARTITIONS_MAX = 50000,   /* the highest value of transaction.max.partitions */
    STELE_TXN_SMALL_PARTITIONS = 16,    /* a transaction of so many may overdraw the budget */
};

struct stele_txn_member {
    struct stele_uuid topic_id;
    int32_t partition;
    const char *topic; /* its name when it was added */
};

/** A committed decision. The machine owns it. It is valid and unchanged until stele_transactions_markers_done or
 * stele_transactions_free. */
struct stele_txn_decision {
    const char *transactional_id;
    struct stele_txn_marker marker;
    const struct stele_txn_member *partitions; /* at least one; sorted by topic id and partition */
    size_t partition_count;
    /* Metadata of at least this version has seen all the topics, so a topic id that it lacks was deleted and needs no
     * marker. With older metadata the owner must wait. */
    int64_t topics_version;
};

/** A request that waits for the markers of a transaction. The owner initializes `link`. */
struct stele_txn_waiter {
    struct stele_list link; /* the machine's; stele_list_remove ends the wait */
};

/** How a machine reaches its owner. The functions must not call the machine. */
struct stele_transactions_sink {
    /** A record to append. `value` is NULL for a tombstone. The bytes are borrowed. An error fails the step. */
    enum stele_err (*emit)(void *arg, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes);
    /** Called once per decision and load. The owner writes the markers, retries without end, and then calls
     * stele_transactions_markers_done. An error fails the step. */
    enum stele_err (*send_markers)(void *arg, const struct stele_txn_decision *decision);
    /** The markers that it waited for are committed. `link` is unlinked. Waiters are woken in their order of arrival.
     */
    void (*wake)(void *arg, struct stele_txn_waiter *waiter);
    /** An open transaction was decided. `timed_out_ms` is its timeout if that was the cause, otherwise 0. For logs and
     * metrics; may be NULL. */
    void (*decided)(void *arg, const char *transactional_id, int64_t producer_id, bool is_commit, int32_t timed_out_ms);
    /** The budget TRANSACTIONS has caused an action, because of `client`. For stele_budget_note; may be NULL. */
    void (*pressure)(void *arg, enum stele_budget_action action, const char *client);
    void *arg;
};

/** The cluster's topics, borrowed for one step. They may be older than a client's or a leader's. */
struct stele_txn_topics {
    /** NULL: there is no such topic. */
    const struct stele_metadata_topic *(*find)(const void *arg, const char *name);
    const struct stele_metadata_topic *(*find_id)(const void *arg, const struct stele_uuid *topic_id);
    int64_t version; /* the offset of the metadata log that they reflect */
    const void *arg;
    /** Whether a mirror copies the partition, or has adopted its topic after the metadata of `version`. NULL: never. */
    bool (*is_mirrored_since)(const void *arg, const struct stele_uuid *topic_id, int32_t partition, int64_t version);
};

/** node/core/settings.def documents the settings. They may change between steps. */
struct stele_txn_limits {
    int32_t timeout_max_ms; /* transaction.max.timeout.ms */
    int64_t expiration_ms;  /* transactional.id.expiration.ms */
    int32_t partitions_max; /* transaction.max.partitions */
    int16_t epoch_max;      /* transaction.max.producer.epoch */
};

/** What the owner does with the response of a step. */
enum stele_txn_next {
    STELE_TXN_RESPOND,
    /* The id's transaction is finishing, and the waiter is linked. When it is woken, run the same step again. The
     * response is CONCURRENT_TRANSACTIONS, for an owner that gives up. */
    STELE_TXN_RUN_AGAIN,
    /* The response of EndTxn is complete, and the waiter is linked. If it is woken, set `is_visible`. */
    STELE_TXN_AWAIT_VISIBLE,
    /* An EndTxn of the first protocol may be a delayed one of an earlier transaction. Close its connection without a
     * response; a live client connects again and retries. The response is COORDINATOR_NOT_AVAILABLE. */
    STELE_TXN_CLOSE,
    /* The same, but the transaction was loaded after the connection was accepted, so their order is not known. A client
     * closes a connection whose request it has given up. If this one stays open for a moment, run the step again with
     * `is_connection_alive`. KafkaJS retries neither an error nor a closed connection. */
    STELE_TXN_WATCH_CONNECTION,
};

/** What every step is given, and what it returns besides a response. */
struct stele_txn_step {
    int64_t now_ms;        /* monotonic */
    int64_t wall_ms;       /* Unix time */
    bool is_wall_trusted;  /* false: no id expires */
    bool is_read_only;     /* a request that would emit gets COORDINATOR_NOT_AVAILABLE */
    bool is_disk_full;     /* so does one that would create an id or add a partition */
    bool is_reserve_short; /* and any other, unless it ends an open transaction */
    struct stele_txn_limits limits;
    struct stele_txn_topics topics;

    /* Of a request. */
    struct stele_arena *arena;       /* everything that the response points to is copied here, or is static */
    struct stele_txn_waiter *waiter; /* unlinked; NULL: the request cannot wait, and `next` links none */
    struct stele_payer payer;        /* charged for what the step adds; all zeros: whoever was charged for the id */
    const char *client;              /* for the log; may be NULL */
    /* An unused producer id, for init and end. A step that needs one and has none responds with
     * COORDINATOR_LOAD_IN_PROGRESS. */
    bool has_spare;
    int64_t spare_producer_id;
    /* Of add and end: a positive number that is higher for a connection that this node accepted later. Of loaded: a
     * number above that of every earlier connection, and not above that of any later one. 0: nothing is compared. */
    int64_t connection_order;
    bool is_connection_alive; /* see STELE_TXN_WATCH_CONNECTION */
    /* Of a listing: whether the user may be told of a transactional id. NULL: of all. */
    bool (*may_see)(const void *viewer, const char *transactional_id);
    const void *viewer;

    /* Out. */
    int64_t wait_offset; /* the end of the last record that the response depends on; 0: none */
    enum stele_txn_next next;
    bool is_spare_used; /* never pass that id again; this is valid also if the step fails */
};

/** Errors: INVALID_REQUEST (NULL, empty, too long or not UTF-8), with the reason in `error`. The id's partition is
 * stele_group_partition of it. */
STELE_MUST_CHECK enum stele_err stele_txn_id_check(const char *transactional_id, struct stele_error *error);

/** Copies `sink`. `ledger` is borrowed and shared by the machines of a node; NULL: the budget is not checked. Memory
 * has the tags TRANSACTIONS and COORDINATOR. NULL: no memory. */
STELE_MUST_CHECK struct stele_transactions *stele_transactions_new(struct stele_mem *mem, struct stele_ledger *ledger,
                                                                   const struct stele_transactions_sink *sink);
/** Unlinks the waiters without waking them. NULL is fine. */
void stele_transactions_free(struct stele_transactions *txns);

/** Applies one stored record. `value` is NULL for a tombstone. Unknown record types are skipped. May run on any thread
 * that has the machine to itself. Errors: NO_MEMORY, CORRUPT (the record does not decode). */
STELE_MUST_CHECK enum stele_err stele_transactions_replay(struct stele_transactions *txns, const uint8_t *key,
                                                          size_t key_bytes, const uint8_t *value, size_t value_bytes);

/* Steps. A refused request is reported in its response, with a message. The return value is the machine's own failure:
 * NO_MEMORY, or an error of the sink. Any request may get INVALID_REQUEST and COORDINATOR_NOT_AVAILABLE. A fenced
 * producer always gets PRODUCER_FENCED, which the owner translates for old versions and for Produce. */

/** Ends the replay. The next record gets `end_offset`. The epochs are those of stele_partition_state for the machine's
 * partition. An id whose producer id dates from before `unclean_epoch` gets a new one in place of its next epoch,
 * because partitions may know epochs that this log has lost. */
STELE_MUST_CHECK enum stele_err stele_transactions_loaded(struct stele_transactions *txns, struct stele_txn_step *step,
                                                          int64_t end_offset, int32_t leader_epoch,
                                                          int32_t unclean_epoch);
/** The log is committed up to `end_offset`. Call it whenever that grows, and also once the loaded records are
 * committed. It calls only `send_markers`, emits nothing and leaves the deadline as it is. */
STELE_MUST_CHECK enum stele_err stele_transactions_committed(struct stele_transactions *txns, int64_t end_offset);
/** Every partition of the decision has committed its marker or was deleted. Completes the transaction, frees the
 * decision and wakes the waiters. It emits also while read-only. No response waits for that record. */
STELE_MUST_CHECK enum stele_err stele_transactions_markers_done(struct stele_transactions *txns,
                                                                struct stele_txn_step *step,
                                                                const struct stele_txn_decision *decision);

/** It aborts an open transaction and says RUN_AGAIN. Errors: INVALID_TRANSACTION_TIMEOUT, PRODUCER_FENCED,
 * CONCURRENT_TRANSACTIONS, COORDINATOR_LOAD_IN_PROGRESS, THROTTLING_QUOTA_EXCEEDED (no room for a new id). */
STELE_MUST_CHECK enum stele_err stele_transactions_init(struct stele_transactions *txns, struct stele_txn_step *step,
                                                        const struct stele_init_transactions_request *request,
                                                        struct stele_init_transactions_response *out_response);
/** With a group id, the owner must have __consumer_offsets created; until then the response is
 * COORDINATOR_LOAD_IN_PROGRESS. Errors: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS,
 * COORDINATOR_LOAD_IN_PROGRESS (no room to begin), TRANSACTION_ABORTABLE (a limit), OPERATION_NOT_ATTEMPTED with
 * results that are that, UNKNOWN_TOPIC_OR_PARTITION or TOPIC_AUTHORIZATION_FAILED (an internal topic). */
STELE_MUST_CHECK enum stele_err stele_transactions_add(struct stele_transactions *txns, struct stele_txn_step *step,
                                                       const struct stele_add_partitions_to_txn_request *request,
                                                       struct stele_add_partitions_to_txn_response *out_response);
/** A request of the first protocol never waits. Errors: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED,
 * CONCURRENT_TRANSACTIONS, TRANSACTION_ABORTABLE (not added, or a limit), COORDINATOR_LOAD_IN_PROGRESS (no room to
 * begin), UNKNOWN_TOPIC_OR_PARTITION (the step's topics lack it; a retry may cure that). */
STELE_MUST_CHECK enum stele_err stele_transactions_admit(struct stele_transactions *txns, struct stele_txn_step *step,
                                                         const struct stele_txn_admit_request *request,
                                                         struct stele_txn_admit_response *out_response);
/** A retry is answered without waiting for the markers. It says AWAIT_VISIBLE only if `visible_wait_ms` is positive.
 * Errors: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, INVALID_TXN_STATE, CONCURRENT_TRANSACTIONS,
 * COORDINATOR_LOAD_IN_PROGRESS, TRANSACTION_ABORTABLE (a commit, if a mirror has adopted one of the partitions; such a
 * transaction gets no further partition either). */
STELE_MUST_CHECK enum stele_err stele_transactions_end(struct stele_transactions *txns, struct stele_txn_step *step,
                                                       const struct stele_end_txn_request *request,
                                                       struct stele_end_txn_response *out_response);

/** `topics` has all partitions until the transaction is complete; the owner hides those that the caller may not see.
 * Errors: TRANSACTIONAL_ID_NOT_FOUND. */
STELE_MUST_CHECK enum stele_err stele_transactions_describe(struct stele_transactions *txns,
                                                            struct stele_txn_step *step,
                                                            const struct stele_describe_transaction_request *request,
                                                            struct stele_describe_transaction_response *out_response);
/** Applies all filters and the slice; the owner hides the ids that the caller may not see. It visits idle ids only if
 * the states include theirs. Errors: INVALID_REGULAR_EXPRESSION (also a pattern that takes too much work). */
STELE_MUST_CHECK enum stele_err stele_transactions_list(struct stele_transactions *txns, struct stele_txn_step *step,
                                                        const struct stele_list_transactions_request *request,
                                                        struct stele_list_transactions_response *out_response);

/** Monotonic: when stele_transactions_tick has something to do; INT64_MAX: never. Every step may change it. */
int64_t stele_transactions_deadline(const struct stele_transactions *txns);
/** Aborts transactions whose time is up, and expires ids. It emits at most about 256 KiB more than one id's record, and
 * leaves a deadline that is due if more is left. It needs no spare producer id, and no call when topics change. */
STELE_MUST_CHECK enum stele_err stele_transactions_tick(struct stele_transactions *txns, struct stele_txn_step *step);

struct stele_transactions_counts {
    int64_t ids, open; /* `open` includes finishing transactions */
};
/** Takes constant time. */
struct stele_transactions_counts stele_transactions_count(const struct stele_transactions *txns);
/** Asserts the invariants of a loaded machine's state. It visits every id, so it is for tests. */
void stele_transactions_check(const struct stele_transactions *txns);

#endif
