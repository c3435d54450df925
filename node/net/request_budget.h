/* Keeps the requests and unsent responses of clients within the budget for requests (base/budget.h). Other nodes are
 * exempt. docs/memory.md describes the rules for operators.
 *
 * Invariants
 *  1. A small frame on a connection that holds little waits only while connections are being closed, and one
 *     of up to 1 KiB never.
 *  2. Partly allocated frames stop growing below the mark up to which a frame may be allocated whole. Waiting
 * frames therefore never wait for each other.
 *  3. A connection is closed for memory that does not drain by itself: a frame that arrives slowly, or responses that
 *     are not read. Those that hold the most are closed first.
 *  4. A fetch that waits gives its memory back by an early response. Other requests that wait are closed only as far as
 *     they hold over half of the budget, and only if another client waits or memory is about to run out. */
#ifndef STELE_NODE_NET_REQUEST_BUDGET_H
#define STELE_NODE_NET_REQUEST_BUDGET_H

#include "node/net/session.h"

/** The next allocation of a session's frame. */
struct stele_frame_grant {
    enum {
        STELE_FRAME_GRANTED,
        STELE_FRAME_WAITS, /* the session is paused; stele_session_retry_frame is called until it is granted */
        STELE_FRAME_NEVER  /* the frame cannot fit below memory.limit */
    } verdict;
    size_t capacity; /* above the frame's present capacity, unless that is session->frame_bytes */
    enum stele_mem_tag tag;
};

/** Call it when the header of a frame has arrived, and whenever the frame's buffer is full, also at its end. */
struct stele_frame_grant stele_request_budget_grant(struct stele_session *session);

/** Call it before each grant. If memory is about to run out, it closes connections at once, possibly this one; the
 * caller holds a reference. */
void stele_request_budget_check(struct stele_session *session);

/** Call it after a request or response took memory. Under pressure it starts the shard's periodic check. */
void stele_request_budget_watch(struct stele_shard *shard);

/** Whether a closing connection may keep its unsent responses until its client has read them. */
bool stele_request_budget_may_linger(const struct stele_session *session);

#endif
