/* How a node turns a Kafka client away for a reason that passes. docs/dev/turning-clients-away.md has the evidence.
 *
 * Every client retries after a TCP reset. Some take an orderly close or an error code early on a connection for a
 * wrong TLS or SASL setting, and fail their application's requests. Hence:
 *  1. A connection is new until a request other than ApiVersions or an unfinished login has been served. Whatever ends
 *     a new connection resets it (base/net.h), also a limit of the host, a stop or the death of the process.
 *  2. The exception is a refusal of what the client sent, which a retry would not change: stele_turn_away_for_good.
 *  3. A Kafka client gets no error code for a passing reason before its login has ended.
 *  4. kafka-python 2.0 fails if its version probe is reset. So ApiVersions of version 0 with a client id gets its
 *     response, and the next request gets the reset, after a pause in which the client reads that response.
 * A native client is told the reason in the response to its hello, and retries by the error code. */
#ifndef STELE_NODE_NET_TURN_AWAY_H
#define STELE_NODE_NET_TURN_AWAY_H

#include "node/net/session.h"

enum stele_admission {
    STELE_ADMISSION_SERVE,
    STELE_ADMISSION_VERSIONS_ONLY, /* rule 4: respond without the metadata and the ACLs, which the node may lack */
    STELE_ADMISSION_FAIL,          /* fail the call, with the session's turned_away_why */
    STELE_ADMISSION_FAIL_LATER,    /* rule 4: the same, after a pause */
};

/** For each request of a Kafka client, before it is decoded. The first one decides for the connection. */
STELE_MUST_CHECK enum stele_admission stele_turn_away_admit(const struct stele_server_call *call);
/** The connection will be closed for what its client sent, so it is closed in order. */
void stele_turn_away_for_good(struct stele_session *session);
/** For each call whose turn has come. It may end the time in which the connection is new. */
void stele_turn_away_note_served(const struct stele_server_call *call);

#endif
