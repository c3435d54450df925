/* One transmission of a routed call to another node. A shard shares one connection for each lane and node, and a
 * further one for each node that it reaches through a relay. Only routed_call.c uses this file. */
#ifndef STELE_NODE_CALL_ATTEMPT_H
#define STELE_NODE_CALL_ATTEMPT_H

#include "node/call/routed_call.h"

/** `arg` is the routed call. The attempt is freed afterwards. */
typedef void stele_attempt_done(void *arg, struct stele_attempt *attempt, enum stele_err err,
                                const struct stele_answer *answer);

/** Sends the call's request to `via_id`, which relays it unless it is the call's `node_id`. `done` is never called from
 * inside. Errors: NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_attempt_begin(struct stele_routed_call *call, int32_t via_id,
                                                    stele_attempt_done *done, struct stele_attempt **out_attempt);
/** `done` is not called. The connection stays open for the other attempts. NULL is fine. */
void stele_attempt_abandon(struct stele_attempt *attempt);
/** stele_peer_link_check for an attempt that waits. NULL is fine. */
void stele_attempt_check(struct stele_attempt *attempt);
/** For how long the attempt's node has owed this or earlier attempts a response, and has sent none. */
int64_t stele_attempt_silence_ms(const struct stele_attempt *attempt);

#endif
