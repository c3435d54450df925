/* Decides whether a Kafka client should get its metadata or its coordinator from another node.
 *
 * Kafka's clients keep asking the node that they are connected to, so a node sends one elsewhere by closing its
 * connection. It does that only if another node can know better:
 *  - A node that is deposed, or whose disk has no room for the controller's records, has heard of newer metadata. It
 *    sends every such request elsewhere.
 *  - An isolated node cannot tell whether the silent nodes run. A partition whose whole ISR it reaches works here, and
 *    the silent nodes can have no clean successor for it, so the node answers for that partition. It sends a request
 *    elsewhere if the response has an unknown topic, or a partition without a leader or with an ISR member that
 *    it does not reach.
 * A new connection always gets metadata, because its client may know no other node. If that metadata may be outdated,
 * the node tries to get it from a peer (node/kafka/kafka_peer_metadata.h), and closes the connection once it is idle.
 */
#ifndef STELE_NODE_KAFKA_KAFKA_ELSEWHERE_H
#define STELE_NODE_KAFKA_KAFKA_ELSEWHERE_H

#include "node/kafka/kafka_call.h"

/** For Metadata and FindCoordinator: whether another node can know better. */
bool stele_kafka_may_know_less(const struct kafka_call *kafka);
/** Call once for each decoded request, before its handler. True: close the connection instead of serving it. */
bool stele_kafka_should_ask_elsewhere(const struct kafka_call *kafka);

#endif
