/* Serves a routed call (node/call/routed_call.h) whose target is this node. Its handler gets a server call whose
 * session has no connection. These functions are the root hooks of the same purpose (node/core/context.h). */
#ifndef STELE_NODE_NET_OWN_CALL_H
#define STELE_NODE_NET_OWN_CALL_H

#include "node/net/session.h"

STELE_MUST_CHECK bool stele_own_call_serve(struct stele_service *service, struct stele_routed_call *caller);
void stele_own_call_hurry(struct stele_server_call *call);
void stele_own_call_release(struct stele_server_call *call);

#endif
