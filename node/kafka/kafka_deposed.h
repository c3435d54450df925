/* Keeps a deposed leader from making a Kafka client give up its position.
 *
 * A leader that was frozen or cut off learns of its successor a moment after it runs again. A produce, and a fetch of a
 * client without KIP-320, carry no leader epoch, so meanwhile it judges them by its old log. OFFSET_OUT_OF_RANGE then
 * resets a consumer, and OUT_OF_ORDER_SEQUENCE_NUMBER is fatal to librdkafka's producer. So a response with such an
 * error waits for a second, and the error becomes NOT_LEADER_OR_FOLLOWER if the node may have been deposed by then.
 * The same holds for a fetch that follows a record of a later epoch than the one that it names. */
#ifndef STELE_NODE_KAFKA_KAFKA_DEPOSED_H
#define STELE_NODE_KAFKA_KAFKA_DEPOSED_H

#include "node/kafka/kafka_call.h"

/** Whether the leader epoch in which this node found such an error has ended, or this node cannot know. The native
 * result has that epoch as its current_leader_epoch. Never true for a single node. */
bool stele_kafka_may_be_deposed(struct stele_shard *shard, const struct stele_uuid *topic_id, int32_t partition,
                                int32_t leader_epoch);
/** Calls `respond` after the wait; at once on a single node, or without memory. */
void stele_kafka_wait_for_deposal(struct kafka_call *kafka, void (*respond)(struct kafka_call *kafka));
/** Call once for each Fetch response. An isolated node cannot know whether a partition goes on elsewhere, and a
 * consumer that gets no error does not ask for minutes. True for an empty response of such a node, if the connection
 * read records before the isolation. Otherwise true for every second one, and for the next after an incremental one:
 * the rest of the cluster may be down, and a tool must still find the end of the log. */
bool stele_kafka_should_send_consumer_away(struct stele_session *session, bool has_records, bool is_incremental);
/** False if that node is silent, or takes no new connections or no large packets. */
bool stele_kafka_reaches_node(const struct stele_shard *shard, int32_t node_id);
/** Whether this node does not reach a member of the partition's ISR. */
bool stele_kafka_misses_isr_member(struct stele_shard *shard, const struct stele_uuid *topic_id, int32_t partition);

#endif
