/* What the group handlers of both protocols share. */
#ifndef STELE_NODE_API_GROUP_CALL_H
#define STELE_NODE_API_GROUP_CALL_H

#include "node/coordinator/group_service.h"
#include "node/net/server_call.h"

/** On the call's shard: sets the fields of `request` that describe its client. `host` is from stele_server_call_host.
 */
void stele_group_request_identify(struct stele_group_request *request, struct stele_server_call *call,
                                  const char *host);

#endif
