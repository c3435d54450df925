#include "node/controller/replica_list.h"

enum stele_err stele_replica_list_check(const struct stele_placement_node *nodes, int32_t node_count,
                                        const int32_t *ids, size_t id_count, struct stele_node_set *out_replicas,
                                        struct stele_error *error)
{
    const enum stele_err err = STELE_INVALID_REPLICA_ASSIGNMENT;
    if (id_count < 1 || id_count > STELE_REPLICAS_MAX)
        return stele_error_set(error, err, "a partition has 1 to %d replicas, not %zu", STELE_REPLICAS_MAX, id_count);
    for (int32_t i = 0; i < (int32_t)id_count; i++) {
        if (stele_placement_check(nodes, node_count, ids + i, 1, out_replicas) != STELE_OK)
            return stele_error_set(error, err, "node %d is not registered; stele cluster status lists the nodes",
                                   (int)ids[i]);
        if (stele_placement_check(nodes, node_count, ids, i + 1, out_replicas) != STELE_OK)
            return stele_error_set(error, err, "node %d is listed twice", (int)ids[i]);
    }
    return STELE_OK;
}
