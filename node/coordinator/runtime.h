/* Runs a state machine for each partition of an internal topic that this node leads. The runtime loads the machine from
 * the log, appends the records that it emits, defers responses until those records are committed, and unloads it when
 * the leadership ends. It knows nothing about groups. Unless noted, call these functions on the partition's shard.
 *
 * Invariants
 *  1. A machine serves no request before it has replayed the log up to its end.
 *  2. A request succeeds only when every record that the load saw, and every record below its `wait_offset`, is
 *     acknowledged as with acks=all, in the leader epoch of the load.
 *  3. The log holds a prefix of the emitted records, and the records of one step are in one batch. The machine never
 *     needs to undo a change: records that a full disk refuses wait in memory until it has room, and after any other
 *     failure the machine is dropped and loaded again.
 *  4. While records cannot be committed, the coordinator is read-only. It refuses requests that write, and delays the
 *     machine's ticks. It still serves every request that does not depend on a waiting record.
 * States: WAITING -> LOADING -> ACTIVE, and any -> WAITING. A coordinator that does not lead is freed. */
#ifndef STELE_NODE_COORDINATOR_RUNTIME_H
#define STELE_NODE_COORDINATOR_RUNTIME_H

#include "node/coordinator/loader.h"
#include "node/core/table.h"

struct stele_coordinator;

/** An error from one of these functions makes the runtime load the partition again. */
struct stele_coordinator_machine {
    /** An empty machine. NULL: no memory. */
    void *(*create)(struct stele_coordinator *coordinator);
    void (*destroy)(void *machine);
    /** On a job thread. */
    enum stele_err (*replay)(void *machine, const struct stele_record *record);
    /** The replay is over; the next record gets `end_offset`. It may emit. */
    enum stele_err (*loaded)(struct stele_coordinator *coordinator, int64_t end_offset);
    /** Monotonic milliseconds; INT64_MAX: never. */
    int64_t (*deadline)(const void *machine);
    /** It may emit. */
    enum stele_err (*tick)(struct stele_coordinator *coordinator);
    /** The offset that every response about a request's `subject` has to wait for. */
    int64_t (*subject_end)(const void *machine, const char *subject);
};

/** The coordinators of one topic on one shard. The owner sets the first four fields and zeroes the rest. */
struct stele_coordinators {
    struct stele_shard *shard;
    const char *topic;
    const struct stele_coordinator_machine *ops;
    int64_t commit_timeout_ms;

    struct stele_coordinator *table; /* iterate with hh.next */
    bool is_stopped;
};

enum stele_coordinator_state { STELE_COORDINATOR_WAITING, STELE_COORDINATOR_LOADING, STELE_COORDINATOR_ACTIVE };

struct stele_coordinator {
    UT_hash_handle hh;
    struct stele_coordinators *all;
    struct stele_partition_key key;
    void *machine;                             /* use it only if stele_coordinator_is_active */
    struct stele_coordinator_request *running; /* during its step */
    struct stele_list held;                    /* requests, by `link` */

    /* Private. */
    enum stele_coordinator_state state;
    int32_t leader_epoch;
    bool is_stale; /* the machine must be dropped */
    bool wants_tick, is_turn_posted;
    struct stele_task turn;
    struct stele_timer timer; /* the machine's deadline, or the next load */
    struct stele_loader loader;
    int64_t load_began_ms, retry_ms;
    int failures;               /* since the last committed batch */
    struct stele_error failure; /* the last one; OK once a load has succeeded */

    struct stele_batch_builder *builder; /* emitted records that are in no batch yet */
    struct stele_list batches;           /* oldest first */
    int batch_count;
    size_t batch_bytes;
    int64_t loaded_offset, batched_offset, committed_offset; /* ends; committed_offset is -1 at first */
    struct stele_list deferred;                              /* requests */
};

/** Lives in the caller's memory from submit until `done`. */
struct stele_coordinator_request {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    struct stele_coordinators *all; /* of the partition's shard */
    struct stele_partition_key key;
    bool writes;         /* refuse it at once if the coordinator is read-only */
    const char *subject; /* what it is about, such as a group; may be NULL */
    /** One step of the active machine, on its shard. It may emit, and set `wait_offset` and `hold_ms`. */
    enum stele_err (*run)(struct stele_coordinator_request *request, struct stele_coordinator *coordinator);
    /** Called instead of `run` if the coordinator refuses the request as read-only. It must not emit. May be NULL. */
    void (*refused)(struct stele_coordinator_request *request, struct stele_coordinator *coordinator);
    /** On the machine's shard, when a hold ends for any reason. Needed only with `hold_ms`. */
    void (*released)(struct stele_coordinator_request *request);
    void (*done)(struct stele_coordinator_request *request); /* on `home`; perhaps from inside submit */

    int64_t wait_offset;
    int64_t hold_ms; /* keep the response for so long, unless it is released or hurried */

    /* OK, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE. After an error the step's records
     * may still be committed. */
    struct stele_error error;
    int64_t held_us;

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
bool stele_coordinator_is_active(const struct stele_coordinator *coordinator);
/** Whether a record that the active machine emitted now would have to wait (invariant 4). */
bool stele_coordinator_is_read_only(const struct stele_coordinator *coordinator);
/** From inside a step: the running request, or a held one, will end with COORDINATOR_NOT_AVAILABLE. */
void stele_coordinator_void(struct stele_coordinator_request *request, const char *why);
/** Has the active machine's tick called soon. */
void stele_coordinator_tick_soon(struct stele_coordinator *coordinator);

/** NULL: this node does not lead the partition. */
struct stele_coordinator *stele_coordinators_find(const struct stele_coordinators *all,
                                                  const struct stele_partition_key *key);
/** See stele_shard.leadership_changed. */
void stele_coordinators_leadership_changed(struct stele_coordinators *all, const struct stele_partition_key *key);
/** Unloads every machine. When `table` has become empty, stele_shard_check_stopped is called. */
void stele_coordinators_stop(struct stele_coordinators *all);
/** When the node is freed, before its requests and partitions are. No `done` is called. */
void stele_coordinators_free(struct stele_coordinators *all);

#endif
