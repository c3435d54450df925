/* Delays a Metadata request while a leader appears to have just died.
 *
 * A client asks for metadata as soon as its connection to a leader closes, which is before the controller has elected
 * another one. If the response names the dead leader, librdkafka does not ask again for up to a second. */
#ifndef STELE_NODE_API_FAILOVER_WAIT_H
#define STELE_NODE_API_FAILOVER_WAIT_H

#include "node/net/server_call.h"

enum { STELE_FAILOVER_WAIT_MS = 500 };

/** Calls `handle` at once, unless this node lost a replica-fetch connection to a leader within the last
 * STELE_FAILOVER_WAIT_MS. Then it calls it when that leader is fenced or connected again, when that time is over, or
 * when the call is hurried. The call must have no state yet, and has none when `handle` gets it. */
void stele_failover_wait(struct stele_server_call *call, void (*handle)(struct stele_server_call *call));

#endif
