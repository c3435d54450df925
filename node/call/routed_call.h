/* The one way to send a native request to a node of this cluster, which may be this one. A request for this node goes
 * straight to its handler on the caller's shard, without encoding, authorization or request metrics. Call these
 * functions on the call's shard, which may be any.
 *
 *     struct stele_routed_call *call = stele_routed_call_new(shard, STELE_MEM_COORDINATOR, sizeof(struct mine));
 *     ... set `request`, `target`, `lane`, `timeout_ms` and `done`; keep what the request points to in `data` ...
 *     stele_routed_call_send(call, &owner->calls);
 *
 * Guarantees
 *  1. `done` is called once, and never from inside the send of this or another call. It is not called after a
 *     cancellation, or when the node is freed. The call frees itself afterwards.
 *  2. A request for a node is sent once. A request for a leader or a coordinator is sent again after a failure, and to
 *     the new node within 10 ms of a change of the metadata, so it must be safe to repeat.
 *  3. A call for another node ends by its deadline, and at once when the shard stops. A handler of this node is hurried
 *     then, but the call waits for it, because it reads the request.
 *  4. If the other node has owed a response for 500 ms, or its link is known to be silent, a request that is PEER_ONLY
 *     and UNORDERED (proto/api.def) is also sent through the active controller, from feature level 7 on. Both copies
 * may run, and the first response counts.
 *  5. Calls may overtake each other, and a request may still run after its call has failed.
 *  6. While this node is cut off from the controller, a call for a coordinator that does not serve it fails at once. */
#ifndef STELE_NODE_CALL_ROUTED_CALL_H
#define STELE_NODE_CALL_ROUTED_CALL_H

#include "node/core/internal_kinds.h"
#include "node/core/shard.h"

enum { STELE_FEATURE_RELAY = 7 };

struct stele_target {
    enum { STELE_TARGET_NODE, STELE_TARGET_LEADER, STELE_TARGET_COORDINATOR } kind;
    int32_t node_id;                      /* NODE */
    struct stele_partition_key partition; /* LEADER */
    enum stele_internal_id topic;         /* COORDINATOR, */
    const char *key;                      /* with a group id or a transactional id that lives as long as the request */
};

/** The calls of one owner that have not ended. All zeros is empty. It must not move while it has calls. */
struct stele_routed_calls {
    struct stele_list list;
    size_t count;
};

struct stele_routed_call {
    /* Set by the caller. The request may point into `data`. It may point elsewhere only if that memory lives until
     * `done`; such a call is cancelled only when the node is freed. */
    struct stele_request request; /* one for the controller must target this node, which forwards it */
    struct stele_buf *records;    /* follow the request; the call takes over the reference. May be NULL. */
    struct stele_target target;
    enum stele_peer_lane lane; /* STELE_LANE_SHARED or a later one */
    int64_t timeout_ms;
    bool is_direct; /* it is never relayed */
    /** Whether a leader or a coordinator should get the request again, for instance after NOT_COORDINATOR. It may set
     * `error`, which `done` sees if the deadline passes. NULL: every response is final. */
    bool (*wants_retry)(struct stele_routed_call *call, const struct stele_response *response);
    /** `answer` is borrowed, and has no frame or records if this node responded. If it is NULL, `error` is the last
     * failure: REQUEST_TIMED_OUT, CLOSED, CANCELLED (the shard stops), NO_MEMORY, TOO_LARGE, LEADER_NOT_AVAILABLE or
     * COORDINATOR_NOT_AVAILABLE. The call has left its owner's calls by then. */
    void (*done)(struct stele_routed_call *call, const struct stele_answer *answer);

    struct stele_shard *shard;
    struct stele_error error;

    /* Private. */
    struct stele_pending pending;
    struct stele_routed_calls *owner;
    struct stele_list owner_link;
    int64_t deadline_ms;
    int32_t node_id; /* of the latest attempt */
    struct stele_attempt *direct, *relayed;
    struct stele_server_call *local;
    const struct stele_response *local_response;
    struct stele_timer timer;
    struct stele_task task;
    bool is_sending, is_posted, has_relayed;

    _Alignas(16) uint8_t data[]; /* the caller's */
};

/** A zeroed call with `data_bytes` of `data`, which the caller must send. NULL: no memory. */
STELE_MUST_CHECK struct stele_routed_call *stele_routed_call_new(struct stele_shard *shard, enum stele_mem_tag tag,
                                                                 size_t data_bytes);
/** `owner` is NULL for a call that nobody cancels. */
void stele_routed_call_send(struct stele_routed_call *call, struct stele_routed_calls *owner);
/** Moves the deadline of the calls to now. No callback runs inside. */
void stele_routed_calls_expire(struct stele_routed_calls *owner);
/** At any time, and before the owner is freed. No callback follows, so the owner may be freed at once. */
void stele_routed_calls_cancel(struct stele_routed_calls *owner);

static inline void *stele_routed_call_data(struct stele_routed_call *call)
{
    return call->data;
}

/** For node/net/session.c: the handler of this node has ended. `response` is NULL if it failed for the reason `why`.
 * The handler's call may be gone afterwards. */
void stele_routed_call_served(struct stele_routed_call *call, const struct stele_response *response, const char *why);

#endif
