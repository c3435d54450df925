/* Enforces client quotas on produce and fetch requests. A quota holds on each node separately, for all connections
 * together, so reconnecting gains nothing. Other nodes have no quota.
 *
 * - A produce is charged when it arrives, and waits until the earlier ones are paid for. Its connection is not read
 *   meanwhile, which keeps the order. If that would take longer than STELE_QUOTA_HOLD_MS_MAX, nothing is charged and
 *   the connection is closed after that time: an error for one batch would let a later one overtake it. With acks=0,
 *   which is never sent again, it keeps waiting instead.
 * - A fetch waits for at most its max_wait_ms, gets no records before its connection's turn, and is charged for what it
 *   gets: the bytes of one burst at most, or one batch. The turn comes when the debt is paid that the bucket had after
 *   the connection's last records, or at its first fetch.
 *
 * The response's throttle_time_ms is the debt that is left, or for a fetch the time until its turn. */
#ifndef STELE_NODE_API_QUOTA_GATE_H
#define STELE_NODE_API_QUOTA_GATE_H

#include "node/net/server_call.h"

enum { STELE_QUOTA_HOLD_MS_MAX = 20000 }; /* below clients' usual request timeout of 30 s */

/** Calls `handle` for a produce or fetch, now or later, or fails the call. */
void stele_quota_gate(struct stele_server_call *call, void (*handle)(struct stele_server_call *call));
/** Whether a fetch must respond without records. */
bool stele_quota_is_exceeded(const struct stele_server_call *call);
/** Before the response: charges `fetched_bytes` (0 for a produce) and sets the throttle time. */
void stele_quota_settle(struct stele_server_call *call, size_t fetched_bytes);

#endif
