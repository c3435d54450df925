/* Decides what a Kafka client gets for Metadata and FindCoordinator when another node can know better.
 *
 *  - A node that is deposed, or whose disk has no room for the controller's records, has heard of newer metadata.
 *  - An isolated node cannot tell whether the silent nodes run. A partition whose whole ISR it reaches has no clean
 *    successor there. Its metadata may be outdated for other partitions, and for unknown topics.
 * The node then responds with a peer's metadata (node/kafka/kafka_peer_metadata.h), or else with its own. Some clients
 * never leave a node that responds, so without a peer it closes a connection now and then.
 * docs/dev/turning-clients-away.md has the rules and their reasons. */
#ifndef STELE_NODE_KAFKA_KAFKA_ELSEWHERE_H
#define STELE_NODE_KAFKA_KAFKA_ELSEWHERE_H

#include "node/kafka/kafka_call.h"

/** For Metadata and FindCoordinator: whether another node can know better. */
bool stele_kafka_may_know_less(const struct kafka_call *kafka);
/** Call if no peer could help. True: it has failed the call, which closes the connection. False: respond. */
bool stele_kafka_send_elsewhere(const struct kafka_call *kafka);

#endif
