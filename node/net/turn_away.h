/* How a node turns a Kafka client away for a reason that passes. docs/dev/turning-clients-away.md has the evidence.
 *
 * Every client retries after a TCP reset. Some take an orderly close or an error code early on a connection for a
 * wrong TLS or SASL setting, and fail their application's requests. Hence:
 *  1. A connection is new until a request other than ApiVersions or an unfinished login has been served. Whatever ends
 *     a new connection resets it (base/net.h), also a limit of the host, a stop or the death of the process.
 *  2. The exception is a refusal of what the client sent, which a retry would not change: stele_turn_away_for_good.
 *  3. A Kafka client gets no error code for a passing reason before its login has ended.
 * A native client is told the reason in the response to its hello, and retries by the error code. */
#ifndef STELE_NODE_NET_TURN_AWAY_H
#define STELE_NODE_NET_TURN_AWAY_H

#include "node/net/session.h"

/** For each request of a Kafka client, before it is decoded. Not NULL: why the node cannot take the client now; the
 * caller fails the call. Only a connection's first request is turned away. */
STELE_MUST_CHECK const char *stele_turn_away_reason(struct stele_session *session);
/** The connection will be closed for what its client sent, so it is closed in order. */
void stele_turn_away_for_good(struct stele_session *session);
/** For each call whose turn has come. It may end the time in which the connection is new. */
void stele_turn_away_note_served(const struct stele_server_call *call);

#endif
