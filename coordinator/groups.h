/* The consumer groups and committed offsets of one partition of __consumer_offsets. This is a pure state machine: it
 * does no I/O and reads no clock. Its owner replays the partition's records, calls stele_groups_loaded, and then calls
 * one function per request or timeout.
 *
 * Invariants
 *  1. A step changes the state at once and emits the records that describe the change. The owner appends the records
 *     of one step in one batch, and all records in order. They get consecutive offsets. A marker is a batch of its own,
 *     and the log is valid whether or not the rest of its step follows.
 *  2. The owner sends a step's response only when the high watermark has reached the step's `wait_offset`.
 *  3. Nothing is rolled back. If an append fails or a step returns an error, the owner frees the machine and loads a
 *     new one from the log.
 *  4. Replaying the emitted records gives the same groups, members and offsets, also after any compaction of them. */
#ifndef STELE_COORDINATOR_GROUPS_H
#define STELE_COORDINATOR_GROUPS_H

#include "base/arena.h"
#include "base/list.h"
#include "coordinator/common/ledger.h"
#include "coordinator/patterns/pacer.h"
#include "proto/api.h"
#include "proto/txn_marker.h"

struct stele_groups;

/** With these limits, the records of one step take less than 32 MiB. */
enum {
    STELE_GROUP_ID_BYTES_MAX = 255,  /* also of a member id, an instance id and a rack */
    STELE_GROUP_TOPICS_MAX = 10000,  /* that one subscription names */
    STELE_GROUP_OFFSETS_MAX = 50000, /* of one group, and of one request that commits or deletes */
    STELE_GROUP_HISTORY_MAX = 50,    /* rebalances that a group remembers */
};

/** How long a group keeps the memory of members that have left. */
enum { STELE_GROUP_RESERVATION_MS = 60000 };

enum {
    STELE_GROUP_PENDING_MAX = 1000, /* open transactions with an offset of one group for one partition */
    /* Producers without an open transaction whose tickets a machine remembers, and for how long. */
    STELE_GROUP_IDLE_PRODUCERS_MAX = 256,
    STELE_GROUP_PRODUCER_IDLE_MS = 30000,
};

/** What a log's producer state has about one producer. */
struct stele_group_producer {
    int16_t epoch;
    int32_t coordinator_epoch; /* of its last marker */
    int64_t txn_first_offset;  /* -1: it has no open transaction */
};
#define STELE_GROUP_NO_PRODUCER ((struct stele_group_producer){-1, -1, -1})

/** A transaction coordinator's word that the producer's open transaction includes this partition. */
struct stele_group_admission {
    int64_t producer_id;
    int16_t producer_epoch;
    struct stele_txn_ticket ticket;
    int64_t requested_ms; /* monotonic; before the coordinator was asked */
};

/** Shared by the machines of a node. All zeros at first. */
struct stele_group_ledgers {
    _Atomic int64_t pending_bytes; /* about what the offsets of open transactions take */
    struct stele_ledger groups, offsets;
};

/** Times are in milliseconds. node/core/settings.def documents the settings. */
struct stele_groups_config {
    int32_t session_timeout_ms, session_timeout_min_ms, session_timeout_max_ms;
    int32_t heartbeat_interval_ms; /* a member's is at most a third of its session timeout */
    int32_t disconnect_grace_ms;
    int32_t assignment_interval_ms; /* least time between two runs of a group's assignor */
    int32_t members_max;            /* of one group */
    int32_t groups_max;             /* of this machine */
    int32_t metadata_bytes_max;     /* of one committed offset */
    int64_t retention_ms, retention_check_ms;
    int32_t classic_session_min_ms, classic_session_max_ms, classic_initial_delay_ms, classic_members_max;
    struct stele_group_ledgers *ledgers; /* borrowed; NULL: the budgets GROUPS and OFFSETS are not checked */
    struct stele_pacer *pacer;           /* borrowed; shared by the machines of a thread */
};

/** Whether a group with members may change from the classic protocol to KIP-848, and back. */
struct stele_migration_policy {
    bool may_upgrade, may_downgrade;
};

/** A request whose response the owner holds back. The owner allocates it zeroed and initializes `link`. */
struct stele_group_waiter {
    struct stele_list link; /* the machine's; stele_list_remove ends the wait */
    int64_t wait_offset;    /* once it is woken, the response waits for this as well as for the step's */

    /* Private. */
    struct stele_arena *arena;
    void *response;
};

/** How a machine reaches its owner. The functions must not call the machine. */
struct stele_groups_sink {
    /** A record to append. `value` is NULL for a tombstone. The bytes are borrowed. An error fails the step. */
    enum stele_err (*emit)(void *arg, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes);
    /** The same for a transactional batch of that producer. */
    enum stele_err (*emit_pending)(void *arg, int64_t producer_id, int16_t producer_epoch, const uint8_t *key,
                                   size_t key_bytes, const uint8_t *value, size_t value_bytes);
    /** The same for a marker, which takes one offset. */
    enum stele_err (*emit_marker)(void *arg, int64_t producer_id, int16_t producer_epoch, int32_t coordinator_epoch,
                                  bool is_commit);
    /** A transaction was aborted without a marker from its coordinator. For logs and metrics; may be NULL. */
    void (*hanging_aborted)(void *arg, int64_t producer_id, int64_t first_offset, const char *why);
    /** The response is ready. After a heartbeat, the member has something new or is gone, and should send the next one
     * now. A fetch of offsets should run again. `link` is unlinked. The waiter may be that of the current step. */
    void (*wake)(void *arg, struct stele_group_waiter *waiter);
    /** The arena of the step, or of a waiter that is about to be woken, is full. The step goes on, but that response
     * is invalid and must not be read or sent. NULL: the step fails instead. */
    void (*response_lost)(void *arg, const struct stele_arena *arena);
    /** A budget has caused an action, because of `client`. For stele_budget_note; may be NULL. */
    void (*pressure)(void *arg, enum stele_budget_kind kind, enum stele_budget_action action, const char *client);
    /** A group's epoch has grown. For logs and metrics; the arguments are borrowed. */
    void (*rebalanced)(void *arg, const char *group_id, const struct stele_group_rebalance *rebalance);
    void *arg;
};

/** How a partition is mirrored. */
struct stele_group_mirroring {
    int32_t period;  /* changes when a mirror adopts the topic; 0: it is not bound to a mirror */
    bool is_copying; /* only then are offsets copied to it */
};

/** The cluster's topics, borrowed for one step. They are at least as new as those of the step before, but may
 * be older than a client's, and right after a load older than those of the previous coordinator. */
struct stele_group_topics {
    /** NULL: there is no such topic. */
    const struct stele_metadata_topic *(*find)(const void *arg, const char *name);
    /** `index` is below `count`. A pattern matches an internal topic only if it spells out the name. */
    const struct stele_metadata_topic *(*at)(const void *arg, size_t index);
    size_t count;
    /* The offset of the metadata log that these topics reflect. It is stored with each commit, so that a coordinator
     * whose topics are older does not take a new topic for a deleted one. */
    int64_t version;
    const void *arg;
    /** NULL: no partition is mirrored. */
    struct stele_group_mirroring (*mirroring)(const void *arg, const struct stele_uuid *topic_id, int32_t partition);
    /** The group's consumer.assignment.interval.ms. NULL, or -1: the machine's. */
    int32_t (*assignment_interval_ms)(const void *arg, const char *group_id);
};

/** What every step is given, and what it returns besides a response. */
struct stele_group_step {
    int64_t now_ms;           /* monotonic */
    int64_t wall_ms;          /* Unix time */
    bool is_wall_trusted;     /* false: no offset expires */
    bool has_old_nodes;       /* below feature level 6: release 0.4 may load the records, so they must suit it */
    bool is_read_only;        /* records cannot be committed now, so work that can wait is put off */
    int64_t committed_offset; /* the records below it are committed */
    struct stele_group_topics topics;
    struct stele_arena *arena; /* everything that the response points to is copied here */
    bool is_kafka;             /* the request came in Kafka's protocol, so Kafka's rules apply where they differ */

    /* Of a heartbeat or a join. */
    struct stele_migration_policy policy;            /* of every request of a member */
    const char *client_id, *client_host, *principal; /* also of a commit */
    const char *client;                /* all three, for the log; NULL: no client is charged for what the step adds */
    int64_t connection_id;             /* unique on this node; 0: closing it is not reported */
    struct stele_group_waiter *waiter; /* linked if the response has nothing new; may be NULL */
    bool keeps_topics, keeps_pattern;  /* the request's subscription lacks that part, which is unchanged */
    /* Whether the user may be told of a topic that its request does not name. NULL: of all. */
    bool (*may_see)(const void *viewer, const char *topic);
    const void *viewer;
    /* The group's configs; 0: the machine's. A share group's heartbeat needs all three. */
    int32_t session_timeout_ms, heartbeat_interval_ms, members_max;

    /* Of a listing: only the groups whose hash leaves the remainder `slice`. A count of 0 means all. */
    uint32_t slice, slice_count;

    int64_t wait_offset; /* out: the end of the last record that the response depends on; 0: none */
};

/** The partition of __consumer_offsets that stores a group: Kafka's hash of the id's UTF-16 code units. */
int32_t stele_group_partition(const char *group_id, int32_t partition_count);
/** Errors: INVALID_GROUP_ID (empty, too long or not UTF-8), with the reason in `error`. */
STELE_MUST_CHECK enum stele_err stele_group_id_check(const char *group_id, struct stele_error *error);

/** Copies `config` and `sink`. Memory has the tags GROUPS, OFFSETS and COORDINATOR. NULL: no memory. */
STELE_MUST_CHECK struct stele_groups *stele_groups_new(struct stele_mem *mem, const struct stele_groups_config *config,
                                                       const struct stele_groups_sink *sink);
/** Unlinks the waiters without waking them. NULL is fine. */
void stele_groups_free(struct stele_groups *groups);

/** Applies one stored record with its timestamp. `value` is NULL for a tombstone. Unknown record types are skipped.
 * May run on any thread that has the machine to itself. Errors: NO_MEMORY, CORRUPT (the record does not decode). */
STELE_MUST_CHECK enum stele_err stele_groups_replay(struct stele_groups *groups, int64_t timestamp_ms,
                                                    const uint8_t *key, size_t key_bytes, const uint8_t *value,
                                                    size_t value_bytes);
/** The same for the record at `offset` in a transactional batch of that producer. */
STELE_MUST_CHECK enum stele_err stele_groups_replay_pending(struct stele_groups *groups, int64_t producer_id,
                                                            int16_t producer_epoch, int64_t offset, const uint8_t *key,
                                                            size_t key_bytes, const uint8_t *value, size_t value_bytes);
/** The same for a marker. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_groups_replay_marker(struct stele_groups *groups, int64_t producer_id,
                                                           bool is_commit);

/* Steps. A refused request is reported in its response and changes nothing. The return value is the machine's own
 * failure: NO_MEMORY, or an error of `emit`. */

/** Ends the replay and starts every member's session. The next record gets `end_offset`. */
STELE_MUST_CHECK enum stele_err stele_groups_loaded(struct stele_groups *groups, struct stele_group_step *step,
                                                    int64_t end_offset);
STELE_MUST_CHECK enum stele_err stele_groups_heartbeat(struct stele_groups *groups, struct stele_group_step *step,
                                                       const struct stele_group_heartbeat_request *request,
                                                       struct stele_group_heartbeat_response *out_response);
/** The same for a request with `is_share`. */
STELE_MUST_CHECK enum stele_err stele_groups_share_heartbeat(struct stele_groups *groups, struct stele_group_step *step,
                                                             const struct stele_group_heartbeat_request *request,
                                                             struct stele_group_heartbeat_response *out_response);
/** Loads or stores a share group's window. Either emits a record, so a deposed coordinator confirms neither. Errors of
 * the response: GROUP_ID_NOT_FOUND, UNKNOWN_TOPIC_ID, FENCED_LEADER_EPOCH, INVALID_UPDATE_VERSION, INVALID_REQUEST,
 * INVALID_COMMIT_OFFSET_SIZE (there is no room for another offset). */
STELE_MUST_CHECK enum stele_err stele_groups_share_state(struct stele_groups *groups, struct stele_group_step *step,
                                                         const struct stele_share_state_request *request,
                                                         struct stele_share_state_response *out_response);
/** With `is_mirrored`, the group may have members, and an unchanged offset is written again only after a quarter of its
 * retention. More errors of a partition then: POLICY_VIOLATION (a client has committed its offset since it became
 * mirrored), UNSTABLE_OFFSET_COMMIT (an open transaction may do so), OPERATION_NOT_ATTEMPTED (the partition does not
 * copy). */
STELE_MUST_CHECK enum stele_err stele_groups_commit(struct stele_groups *groups, struct stele_group_step *step,
                                                    const struct stele_offset_commit_request *request,
                                                    struct stele_offset_commit_response *out_response);
/** Commits offsets in a transaction (coordinator/offsets/pending.h). `stored` is what the log has about the producer
 * now. An open transaction of a lower epoch is aborted first, even if the commit is then refused. More errors of the
 * response: INVALID_PRODUCER_EPOCH; COORDINATOR_LOAD_IN_PROGRESS (the admission may be outdated, or the pending offsets
 * of other producers leave no room; the commit may have been made in part). */
STELE_MUST_CHECK enum stele_err stele_groups_commit_pending(struct stele_groups *groups, struct stele_group_step *step,
                                                            const struct stele_group_admission *admission,
                                                            struct stele_group_producer stored,
                                                            const struct stele_offset_commit_request *request,
                                                            struct stele_offset_commit_response *out_response);
/** The ticket of the producer's last marker. All zeros: there was none, or it is forgotten. */
struct stele_txn_ticket stele_groups_last_marker(const struct stele_groups *groups, int64_t producer_id);
/** Ends a transaction. A repeated or late marker emits nothing and succeeds. `arena` is not used.
 * `out_err`: TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE (forced). */
STELE_MUST_CHECK enum stele_err stele_groups_mark(struct stele_groups *groups, struct stele_group_step *step,
                                                  const struct stele_txn_marker *marker,
                                                  struct stele_group_producer stored, enum stele_err *out_err);
/** If the response would have an unstable offset and the step has a `waiter`, it links that and lists no offsets. */
STELE_MUST_CHECK enum stele_err stele_groups_fetch_offsets(struct stele_groups *groups, struct stele_group_step *step,
                                                           const struct stele_offset_fetch_request *request,
                                                           struct stele_offset_fetch_response *out_response);
STELE_MUST_CHECK enum stele_err stele_groups_delete_offsets(struct stele_groups *groups, struct stele_group_step *step,
                                                            const struct stele_offset_delete_request *request,
                                                            struct stele_offset_delete_response *out_response);
STELE_MUST_CHECK enum stele_err stele_groups_delete(struct stele_groups *groups, struct stele_group_step *step,
                                                    const struct stele_delete_group_request *request,
                                                    struct stele_delete_group_response *out_response);
/** Sets coordinator_id and the lag fields to -1. */
STELE_MUST_CHECK enum stele_err stele_groups_describe(struct stele_groups *groups, struct stele_group_step *step,
                                                      const struct stele_describe_group_request *request,
                                                      struct stele_describe_group_response *out_response);
/** Sets only `groups` and `group_count`. */
STELE_MUST_CHECK enum stele_err stele_groups_list(struct stele_groups *groups, struct stele_group_step *step,
                                                  struct stele_list_groups_response *out_response);

/** The least `wait_offset` of a response about that group. */
int64_t stele_groups_membership_end(const struct stele_groups *groups, const char *group_id);
/** For a heartbeat that the owner refuses because it cannot write. A static member that tried to leave releases its
 * instance id, because it may exit without trying again. Emits nothing. */
void stele_groups_heartbeat_refused(struct stele_groups *groups, const struct stele_group_heartbeat_request *request);
/** Starts the grace period of the members, other than static ones, whose last heartbeat came over that connection. */
void stele_groups_disconnected(struct stele_groups *groups, int64_t connection_id, int64_t now_ms);
/** Monotonic: when stele_groups_tick has something to do; INT64_MAX: never. Every other call may change it. */
int64_t stele_groups_deadline(const struct stele_groups *groups);
/** Removes members whose time is up, runs delayed assignors, expires offsets, and follows changed topics. Call it at
 * the deadline and when the topics' version has grown. It emits at most about 256 KiB more than one group's records,
 * and leaves a deadline that is due if more is left. `arena` is not used. */
STELE_MUST_CHECK enum stele_err stele_groups_tick(struct stele_groups *groups, struct stele_group_step *step);

struct stele_groups_counts {
    int64_t groups, members, offsets;
    int64_t producers; /* with an open transaction, or idle */
};
/** Takes constant time. */
struct stele_groups_counts stele_groups_count(const struct stele_groups *groups);
/** Visits every committed offset, group by group. The arguments are valid during the visit only. */
void stele_groups_visit_offsets(const struct stele_groups *groups,
                                void (*visit)(void *arg, const char *group_id, const struct stele_group_offset *offset),
                                void *arg);
/** Takes constant time. False also if there is no such group. */
bool stele_groups_has_members(const struct stele_groups *groups, const char *group_id);

#endif
