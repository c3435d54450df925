/* What the handlers of Kafka's group APIs share. */
#ifndef STELE_NODE_KAFKA_KAFKA_GROUPS_H
#define STELE_NODE_KAFKA_KAFKA_GROUPS_H

#include "node/kafka/kafka_call.h"

/** A member's host as Kafka writes it, after a slash. NULL: no memory. */
const char *stele_kafka_client_host(struct stele_arena *arena, const char *host);
/** The group that stores the offsets of `group_id`. Kafka stores offsets for the empty id too, which Java consumers
 * before 2.2 send when they have no group.id. */
const char *stele_kafka_offsets_group(const char *group_id);

#endif
