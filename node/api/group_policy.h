/* The setting group.consumer.migration.policy. */
#ifndef STELE_NODE_API_GROUP_POLICY_H
#define STELE_NODE_API_GROUP_POLICY_H

#include "coordinator/groups.h"
#include "node/core/context.h"

/** For the step of a member's request. On any shard. */
struct stele_migration_policy stele_migration_policy_of(const struct stele_node_context *node);

#endif
