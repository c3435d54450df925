/* Keeps connections within their memory budget (base/budget.h). A new connection is always taken, because it may be
 * another node or the operator. At the budget it replaces the client connection that has sent no request for the
 * longest time.
 *
 * Connections that have sent only a few requests are replaced first, so a flood of them does not displace clients that
 * are at work. */
#ifndef STELE_NODE_NET_CONNECTION_BUDGET_H
#define STELE_NODE_NET_CONNECTION_BUDGET_H

#include "node/net/session.h"

/** Call it before a session is created for an accepted connection. It may close others. */
void stele_connection_budget_make_room(struct stele_shard *shard);
/** Call it for a new session, and for each request. */
void stele_connection_budget_touch(struct stele_session *session);
/** Call it when the connection ends or leaves the shard. It may be called again. */
void stele_connection_budget_leave(struct stele_session *session);

#endif
