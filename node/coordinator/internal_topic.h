/* Finds the internal topic that stores a group or a transactional id. Call these on any shard. For both topics, the
 * partition of an id is stele_group_partition (coordinator/groups.h). */
#ifndef STELE_NODE_COORDINATOR_INTERNAL_TOPIC_H
#define STELE_NODE_COORDINATOR_INTERNAL_TOPIC_H

#include "node/core/internal_kinds.h"
#include "node/core/shard.h"
#include "proto/api.h"

/** The topic is borrowed from the shard's view.
 * Errors, each with a text for the client: UNSUPPORTED_VERSION (the feature level is too low), INVALID_TOPIC_EXCEPTION
 * (a user's topic has the name), NOT_COORDINATOR (the topic does not exist). */
STELE_MUST_CHECK enum stele_err stele_internal_topic(struct stele_shard *shard, enum stele_internal_id id,
                                                     const struct stele_metadata_topic **out_topic,
                                                     struct stele_error *error);
/** stele_internal_topic for __transaction_state. */
STELE_MUST_CHECK enum stele_err
stele_txn_topic(struct stele_shard *shard, const struct stele_metadata_topic **out_topic, struct stele_error *error);

#endif
