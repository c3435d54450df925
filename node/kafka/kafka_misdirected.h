/* Frees a Kafka client that keeps sending a partition's requests to a node that does not lead it.
 *
 * If librdkafka learns of leader B and then of leader A again, before its thread for A has given the partition up, it
 * moves the partition to B but records A as the leader. It then takes B for a preferred replica, and ignores all
 * metadata until the leader changes. So a connection that has got NOT_LEADER_OR_FOLLOWER for three seconds, all in one
 * leader epoch, is told once that the partition has no leader. Its next Metadata request gets the leader again. */
#ifndef STELE_NODE_KAFKA_KAFKA_MISDIRECTED_H
#define STELE_NODE_KAFKA_KAFKA_MISDIRECTED_H

#include "node/net/session.h"

/** A Produce or Fetch got NOT_LEADER_OR_FOLLOWER. Does nothing unless another node leads, or without memory. */
void stele_kafka_note_misdirected(struct stele_session *session, const struct stele_uuid *topic_id, int32_t number);
/** Whether this Metadata response must leave out the partition's leader. If so, the three seconds start again. */
bool stele_kafka_take_misdirected(struct stele_session *session, const struct stele_uuid *topic_id,
                                  const struct stele_metadata_partition *partition);

#endif
