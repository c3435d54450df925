/* Runs a state machine for each partition of an internal topic that this node leads. The runtime loads the machine from
 * the log, appends the records that it emits, defers responses until those records are committed, and unloads it when
 * the leadership ends. It knows nothing about groups or transactional ids. Unless noted, call these functions on the
 * partition's shard.
 *
 * Invariants
 *  1. A machine serves no request before it has replayed the log up to its end.
 *  2. A request succeeds only when every record that the load saw, and every record below its `wait_offset`, is
 *     acknowledged as with acks=all, in the leader epoch of the load.
 *  3. The log holds a prefix of the emitted records, and consecutive records of one step and producer are in one batch.
 * The machine never needs to undo a change: records that a full disk refuses wait in memory until it has room, and
 * after any other failure the machine is dropped and loaded again.
 *  4. While records cannot be committed, the coordinator is read-only. It refuses requests that write, and delays the
 *     machine's ticks. It still serves every request that does not depend on a waiting record. A marker, and the
 * records that wait before it, may use the disk's reserve. With `uses_reserve`, all records may.
 *  5. A request that arrives does not overtake one that was woken.
 * A response that waits for no new record may come from a leader that is deposed and does not know it yet. To rule that
 * out, the step emits a record, if only an unchanged one, and waits for it.
 * States: WAITING -> LOADING -> ACTIVE, and any -> WAITING. A coordinator that does not lead is freed. */
#ifndef STELE_NODE_COORDINATOR_RUNTIME_H
#define STELE_NODE_COORDINATOR_RUNTIME_H

#include "base/budget.h"
#include "node/coordinator/loader.h"
#include "node/core/table.h"

struct stele_coordinator;

/** An error from one of these functions makes the runtime load the partition again. */
struct stele_coordinator_machine {
    /** An empty machine. NULL: no memory. */
    void *(*create)(struct stele_coordinator *coordinator);
    void (*destroy)(void *machine);
    /** On a job thread, as stele_loader.replay. The record of a batch with STELE_BATCH_CONTROL is a marker. */
    enum stele_err (*replay)(void *machine, const struct stele_batch_header *header, const struct stele_record *record);
    /** The replay is over; the next record gets `end_offset`. It may emit. */
    enum stele_err (*loaded)(struct stele_coordinator *coordinator, int64_t end_offset);
    /** The records below `committed_offset` are committed. It is called whenever that offset grows, and first when the
     * loaded records are committed. It may emit, also while the coordinator is read-only. May be NULL. */
    enum stele_err (*committed)(struct stele_coordinator *coordinator, int64_t committed_offset);
    /** Monotonic milliseconds; INT64_MAX: never. */
    int64_t (*deadline)(const void *machine);
    /** It may emit. */
    enum stele_err (*tick)(struct stele_coordinator *coordinator);
    /** The offset that every response about a request's `subject` has to wait for. */
    int64_t (*subject_end)(const void *machine, const char *subject);
};

/** The coordinators of one topic on one shard. The owner sets the fields above `table`, zeroes the rest, and calls
 * stele_coordinators_start. A stop of the shard unloads them, and waits for that. */
struct stele_coordinators {
    struct stele_shard *shard;
    const char *topic;
    const struct stele_coordinator_machine *ops;
    int64_t commit_timeout_ms;
    const char *commit_timeout_name; /* for error texts: its setting, or a duration such as "5 s" */
    enum stele_budget_kind budget;   /* of the machines' state; uncommitted records may take as much again */
    bool uses_reserve;     /* a full disk does not make it read-only; the machine then only ends what has begun */
    int batches_in_flight; /* beyond these, steps share the next batch */
    int64_t linger_ms;     /* how long records that no request waits for may wait for others */

    struct stele_coordinator *table; /* iterate with hh.next */
    struct stele_shard_service service;
};

enum stele_coordinator_state { STELE_COORDINATOR_WAITING, STELE_COORDINATOR_LOADING, STELE_COORDINATOR_ACTIVE };

struct stele_coordinator {
    UT_hash_handle hh;
    struct stele_coordinators *all;
    struct stele_partition_key key;
    void *machine;                             /* use it only if stele_coordinator_is_active */
    struct stele_coordinator_request *running; /* during its step */
    struct stele_list held;                    /* requests, by `link` */
    int32_t leader_epoch;                      /* in which the machine was created */
    int64_t committed_offset;                  /* an end; -1 until the loaded records are committed */
    int64_t fenced_epochs;                     /* the owner's: a marker was fenced in the leader epoch below this */

    /* Private. */
    struct stele_pending pending;
    enum stele_coordinator_state state;
    bool is_stale; /* the machine must be dropped */
    bool wants_tick, is_turn_posted;
    struct stele_task turn;
    struct stele_timer timer; /* the machine's deadline, or the next load */
    struct stele_loader loader;
    int64_t load_began_ms, retry_ms;
    int failures;               /* since the last committed batch */
    struct stele_error failure; /* the last one; OK once a load has succeeded */

    struct stele_batch_builder *builder; /* emitted records that are in no batch yet */
    int64_t producer_id;                 /* of those records, with the epoch; -1: they are in no transaction */
    int16_t producer_epoch;
    int64_t linger_until_ms;   /* of those records; 0: they do not wait for others */
    struct stele_list batches; /* oldest first */
    int batch_count;
    size_t batch_bytes;
    size_t reserve_bytes;                  /* of the batches since the disk was last seen with room */
    int64_t loaded_offset, batched_offset; /* ends */
    int64_t reported_offset;               /* to `committed` */
    struct stele_list deferred, woken;     /* requests that wait for a commit, and to run */
};

/** Why a request's `run` is called. */
enum stele_coordinator_run {
    STELE_RUN_FIRST,
    STELE_RUN_WOKEN,   /* by stele_coordinator_release; the step may hold it again */
    STELE_RUN_EXPIRED, /* its hold has run out, or it was hurried; the step must not hold it again */
};

/** Lives in the caller's memory from submit until `done`. */
struct stele_coordinator_request {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    struct stele_coordinators *all; /* of the partition's shard */
    struct stele_partition_key key;
    bool writes;         /* refuse it at once if the coordinator is read-only */
    bool runs_again;     /* when a hold ends, `run` is called again in a later turn, with `hold_ms` reset to 0 */
    const char *subject; /* what it is about, such as a group; may be NULL */
    int64_t timeout_ms;  /* shortens `commit_timeout_ms`; 0: it does not */
    /** One step of the active machine, on its shard. It may emit, and set `wait_offset` and `hold_ms`. */
    enum stele_err (*run)(struct stele_coordinator_request *request, struct stele_coordinator *coordinator);
    /** Called instead of `run` if the coordinator refuses the request as read-only. It must not emit. May be NULL. */
    void (*refused)(struct stele_coordinator_request *request, struct stele_coordinator *coordinator);
    /** On the machine's shard, when a hold ends for any reason. May be NULL. */
    void (*released)(struct stele_coordinator_request *request);
    void (*done)(struct stele_coordinator_request *request); /* on `home`; perhaps from inside submit */

    int64_t wait_offset;
    int64_t hold_ms; /* keep the response for so long, unless it is released or hurried */

    /* OK, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE. After an error the step's records
     * may still be committed. */
    struct stele_error error;
    int64_t held_us; /* in all holds that have ended */
    enum stele_coordinator_run reason;

    /* Private. */
    struct stele_coordinator *coordinator;
    struct stele_list link;
    struct stele_task task, hurry_task;
    struct stele_timer timer;
    bool is_held;
    int away; /* tasks that have not come home */
};

/** On `home`. */
void stele_coordinator_submit(struct stele_coordinator_request *request);
/** On `home`, at most once, before `done`: ends the request's hold. It never calls `done` itself. */
void stele_coordinator_hurry(struct stele_coordinator_request *request);
/** Ends the hold of a request. It may be called from inside a step, and calls only `released`. */
void stele_coordinator_release(struct stele_coordinator_request *request);
/** From inside a step: adds a record. `value` is NULL for a tombstone. Errors: NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_coordinator_emit(struct stele_coordinator *coordinator, const uint8_t *key,
                                                       size_t key_bytes, const uint8_t *value, size_t value_bytes);
/** The same in a transaction of that producer. The log's producer state must accept the epoch. */
STELE_MUST_CHECK enum stele_err stele_coordinator_emit_in_txn(struct stele_coordinator *coordinator,
                                                              int64_t producer_id, int16_t producer_epoch,
                                                              const uint8_t *key, size_t key_bytes,
                                                              const uint8_t *value, size_t value_bytes);
/** The same for a marker, whose two epochs the log must accept. */
STELE_MUST_CHECK enum stele_err stele_coordinator_emit_marker(struct stele_coordinator *coordinator,
                                                              int64_t producer_id, int16_t producer_epoch,
                                                              const struct stele_control *control);
/** Ends a step of the active machine that the runtime did not call, for instance one for a peer's response. It appends
 * the step's records and reads the deadline again. An error makes it load the partition again. */
void stele_coordinator_stepped(struct stele_coordinator *coordinator, enum stele_err err);
/** Drops the machine and, if this node still leads, loads it again after a pause that grows until a record is
 * committed. Waiting requests get NOT_COORDINATOR. It may be called from inside a step: the coordinator is inactive at
 * once, but the machine is destroyed in a later turn. */
void stele_coordinator_reload(struct stele_coordinator *coordinator);
bool stele_coordinator_is_active(const struct stele_coordinator *coordinator);
/** Whether a record that the active machine emitted now would have to wait (invariant 4). */
bool stele_coordinator_is_read_only(const struct stele_coordinator *coordinator);
/** With `uses_reserve`: the disk is full, and the coordinator has written `bytes` or more since. */
bool stele_coordinator_has_used_reserve(const struct stele_coordinator *coordinator, size_t bytes);
/** From inside a step: the running request, or a held one, will end with COORDINATOR_NOT_AVAILABLE. */
void stele_coordinator_void(struct stele_coordinator_request *request, const char *why);
/** Has the active machine's tick called soon. */
void stele_coordinator_tick_soon(struct stele_coordinator *coordinator);

/** NULL: this node does not lead the partition. */
struct stele_coordinator *stele_coordinators_find(const struct stele_coordinators *all,
                                                  const struct stele_partition_key *key);
/** Before any shard runs: makes `all` a service of its shard. */
void stele_coordinators_start(struct stele_coordinators *all);
/** From any shard: the coordinators of `shard` that run this machine, or NULL. */
struct stele_coordinators *stele_coordinators_of(const struct stele_shard *shard,
                                                 const struct stele_coordinator_machine *ops);
/** When the node is freed, before its requests and partitions are. No `done` is called. */
void stele_coordinators_free(struct stele_coordinators *all);

#endif
