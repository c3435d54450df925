/* Work that may outlive its owner: when it is cancelled, a turn or a task on another shard can still point into it, and
 * it frees itself when that has ended. Its shard lists it, by then at the latest, in case the node ends first. */
#ifndef STELE_NODE_MIRROR_ORPHAN_H
#define STELE_NODE_MIRROR_ORPHAN_H

#include "node/core/shard.h"

struct stele_orphan {
    struct stele_list link; /* in the shard's `orphans` */
    /** Unlinks and frees it. */
    void (*drop)(struct stele_orphan *orphan);
    /** Ends its calls to other nodes, and frees nothing. May be NULL. */
    void (*stop)(struct stele_orphan *orphan);
};

/** When the shard stops, before its peer client does. */
static inline void stele_orphans_stop(struct stele_shard *shard)
{
    for (struct stele_list *at = shard->orphans.next; at != &shard->orphans; at = at->next) {
        struct stele_orphan *orphan = STELE_CONTAINER_OF(at, struct stele_orphan, link);
        if (orphan->stop != NULL)
            orphan->stop(orphan);
    }
}

/** When the node is freed: after its coordinators and partitions, and before the active controller. */
static inline void stele_orphans_drop(struct stele_shard *shard)
{
    while (shard->env != NULL && !stele_list_is_empty(&shard->orphans)) {
        struct stele_orphan *orphan = STELE_CONTAINER_OF(shard->orphans.next, struct stele_orphan, link);
        orphan->drop(orphan);
    }
}

#endif
