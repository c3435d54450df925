/* A list of replicas as a user wrote it, for a new partition or a reassignment. */
#ifndef STELE_NODE_CONTROLLER_REPLICA_LIST_H
#define STELE_NODE_CONTROLLER_REPLICA_LIST_H

#include "replication/placement.h"

/** Like stele_placement_check. Errors: INVALID_REPLICA_ASSIGNMENT; `error` names the first fault. */
STELE_MUST_CHECK enum stele_err stele_replica_list_check(const struct stele_placement_node *nodes, int32_t node_count,
                                                         const int32_t *ids, size_t id_count,
                                                         struct stele_node_set *out_replicas,
                                                         struct stele_error *error);

#endif
