/* Gets topics from another node, when this node's own metadata may be outdated (node/kafka/kafka_elsewhere.h).
 * The addresses, the ACLs and the errors of automatic topic creation stay this node's. */
#ifndef STELE_NODE_KAFKA_KAFKA_PEER_METADATA_H
#define STELE_NODE_KAFKA_KAFKA_PEER_METADATA_H

#include "node/kafka/kafka_call.h"

/** `peer` is borrowed. It is NULL if no other node is in reach, or that node is cut off too or does not respond within
 * 500 ms. */
typedef void (*kafka_peer_responded)(struct kafka_call *kafka, const struct stele_metadata_response *peer);

/** Calls `done` once, maybe inside this call. Until then it uses `kafka->state` and the call's `release`. The request
 * is copied. */
void stele_kafka_get_peer_metadata(struct kafka_call *kafka, const struct stele_metadata_request *request,
                                   kafka_peer_responded done);
/** `own` is the native Metadata subcall for the same request, which has ended. `out` borrows from both responses.
 * False: no memory. */
STELE_MUST_CHECK bool stele_kafka_merge_peer_metadata(struct kafka_call *kafka, const struct stele_server_call *own,
                                                      const struct stele_metadata_response *peer,
                                                      struct stele_metadata_response *out);

#endif
