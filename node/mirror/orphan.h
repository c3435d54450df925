/* Work whose owner has cancelled it while something that cannot be cancelled, such as a turn or a task on another
 * shard, still points into it. It frees itself when that has ended. Its shard lists it in case the node ends first. */
#ifndef STELE_NODE_MIRROR_ORPHAN_H
#define STELE_NODE_MIRROR_ORPHAN_H

#include "node/core/shard.h"

struct stele_orphan {
    struct stele_list link; /* in the shard's `orphans` */
    /** Unlinks and frees it. */
    void (*drop)(struct stele_orphan *orphan);
};

/** When the node is freed: after its coordinators and partitions, and before the active controller. */
static inline void stele_orphans_drop(struct stele_shard *shard)
{
    while (shard->env != NULL && !stele_list_is_empty(&shard->orphans)) {
        struct stele_orphan *orphan = STELE_CONTAINER_OF(shard->orphans.next, struct stele_orphan, link);
        orphan->drop(orphan);
    }
}

#endif
