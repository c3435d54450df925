/* A request between its frame and its answer. It belongs to a session; while operations or tasks of it are under way it
 * lives on, also after the connection is gone. */
#ifndef STELE_NODE_SERVER_CALL_H
#define STELE_NODE_SERVER_CALL_H

#include "node/core/quota_buckets.h"
#include "node/core/shard.h"
#include "node/core/stages.h"
#include "proto/codec.h"

struct stele_access;
struct stele_fetch_plan;
struct stele_session;

struct stele_server_call;

/** node/net/subcall.c owns these fields. */
struct stele_subcalls {
    struct stele_list list;
    struct stele_server_call *last_run;
    int running;
    bool is_pumping;
    const char *failure;
    void (*then)(struct stele_server_call *parent);
};

struct stele_server_call {
    struct stele_list link; /* in the session's list, in order of arrival */
    struct stele_session *session;
    struct stele_shard *shard; /* of the session */
    struct stele_buf *frame;   /* the message and the records after it */
    uint8_t *records;
    size_t records_bytes;
    uint8_t **batches; /* of a produce whose batches are not in `records`: one per partition */
    struct stele_arena arena;
    size_t charged_bytes; /* of the arena, that the session knows of */
    size_t held_bytes;    /* what it adds to the session's call_bytes, with its live subcalls */
    struct stele_request request;
    struct stele_response response;

    struct stele_piece *pieces; /* sent after the message; the handler keeps their buffers until `release` */
    int piece_count;
    size_t piece_bytes;
    struct stele_buf *encoded; /* a reference; if set, `pieces` are the whole response and `response` is not used */

    struct stele_server_call *parent; /* of a subcall, whose `link` is in the parent's list */
    struct stele_subcalls subcalls;

    int64_t came_us, done_us; /* monotonic */
    struct stele_stages stages;
    struct stele_quota_ticket quota;     /* of a produce or fetch */
    struct stele_fetch_plan *fetch_plan; /* node/api/consumer_session.h; NULL: none */

    bool is_understood; /* it was decoded */
    bool is_produce;    /* it is a Produce request of either protocol, so it ends without its client */
    bool is_fetch;      /* it is a Fetch request of either protocol, so `hurry` ends it without an error */
    bool is_done, has_no_answer;
    bool tells_offset;     /* the answer tells another node how far this one, the controller, has applied metadata */
    bool is_hurried;       /* somebody waits behind it: answer as soon as it can be answered */
    bool is_patient;       /* it is hurried only when the connection ends, not by a later request */
    const char *close_why; /* the connection is closed after it; NULL: goes on */

    /* The handler's: answers a call that waits for something that may never come. NULL: it never waits. */
    void (*hurry)(struct stele_server_call *call);
    /* The handler's: gives back what it holds. NULL: nothing. */
    void (*release)(struct stele_server_call *call);
    void *state; /* the handler's, in the arena */

    struct stele_access *access; /* node/access/access.h; NULL: there is no authorizer */
    /* Runs when the call is done, before anybody sees its response. NULL: nothing. */
    void (*finish)(struct stele_server_call *call);
};

/** A request whose parts hold more than this beside its frame is given up. */
enum { STELE_CALL_HELD_BYTES_MAX = 256 << 20 };

/** The response is filled (or has_no_answer is set); it is sent when its turn comes. The call may be gone after this.
 */
void stele_server_call_done(struct stele_server_call *call);
/** Sends the response as it is filled now, and the call goes on. Only for the first call of an open connection. False:
 * the call must fail. */
bool stele_server_call_send(struct stele_server_call *call);
/** Counts the call's arena as it is now, and `more` bytes that it holds elsewhere, as memory of its connection, which
 * reads no further request while it holds too much. For a handler that takes much memory and may then wait. */
void stele_server_call_charge(struct stele_server_call *call, size_t more);
/** Whether the call has been charged more than STELE_CALL_HELD_BYTES_MAX. */
static inline bool stele_server_call_is_too_large(const struct stele_server_call *call)
{
    return call->held_bytes > (call->frame != NULL ? call->frame->capacity : 0) + STELE_CALL_HELD_BYTES_MAX;
}
/** The request cannot be answered: the connection is closed when its turn comes. `why` is a constant. */
void stele_server_call_fail(struct stele_server_call *call, const char *why);
/** The client's address without the port, in the call's arena. NULL: no memory. */
const char *stele_server_call_host(struct stele_server_call *call);
/** The principal of the call's connection, such as "User:alice" or "User:ANONYMOUS". Also for a subcall, and from any
 * shard. Never NULL; valid as long as the call. */
const char *stele_server_call_principal(struct stele_server_call *call);
/** Describes the call's client by client id, principal and address, for stele_budget_note. Call it on the call's shard.
 * Returns `out`. */
const char *stele_server_call_client(struct stele_server_call *call, char out[STELE_BUDGET_CLIENT_BYTES]);

#endif
