/* Gets the topics of a Metadata response from another node, when this node's own metadata may be outdated.
 *
 * A new connection must get a response (node/kafka/kafka_elsewhere.h), and kafka-go keeps that response for longer than
 * it retries a write. The addresses, the ACLs and the errors of automatic topic creation stay this node's. */
#ifndef STELE_NODE_KAFKA_KAFKA_PEER_METADATA_H
#define STELE_NODE_KAFKA_KAFKA_PEER_METADATA_H

#include "node/kafka/kafka_call.h"

/** `metadata` is borrowed. The function must end the call. */
typedef void (*kafka_metadata_respond)(struct kafka_call *kafka, const struct stele_metadata_response *metadata);

/** `own` is the native Metadata subcall, which has ended. Calls `respond` once, maybe inside this call. It gets this
 * node's response if no other node is in reach, or that node is cut off too or does not respond within 500 ms. */
void stele_kafka_get_peer_metadata(struct kafka_call *kafka, const struct stele_server_call *own,
                                   kafka_metadata_respond respond);

#endif
