/* What the handlers of Kafka's group and transaction APIs share. */
#ifndef STELE_NODE_KAFKA_KAFKA_GROUPS_H
#define STELE_NODE_KAFKA_KAFKA_GROUPS_H

#include "node/kafka/kafka_call.h"

/** FindCoordinator's key types, and its first version that takes a list of keys. */
enum { KAFKA_KEY_GROUP = 0, KAFKA_KEY_TRANSACTION = 1, KAFKA_KEY_SHARE = 2, KAFKA_KEY_BATCH_VERSION = 4 };

/** A member's host as Kafka writes it, after a slash. NULL: no memory. */
const char *stele_kafka_client_host(struct stele_arena *arena, const char *host);
/** The group that stores the offsets of `group_id`. Kafka stores offsets for the empty id too, which Java consumers
 * before 2.2 send when they have no group.id. */
const char *stele_kafka_offsets_group(const char *group_id);
/** Whether this node leads more partitions of an internal topic than a native listing covers. A client cannot tell that
 * from Kafka's response, so it has to retry. */
bool stele_kafka_is_loading(struct stele_shard *shard, const char *topic_name, size_t covered_count);
/** Whether `err` may only mean that this node is about to coordinate the group. FindCoordinator names a node before it
 * has opened and loaded the partition, or even heard of the topic. */
bool stele_kafka_is_starting(struct stele_shard *shard, const char *group_id, enum stele_err err);

#endif
