/* A shard's one list of pending work. The stop of a shard tells every entry once, in no order that anyone may rely on,
 * and then waits for the awaited ones. Call these functions on the entry's shard.
 *
 * Nothing tells an entry that is added after the stop. Check stele_shard_is_stopped before starting work. */
#ifndef STELE_NODE_CORE_PENDING_H
#define STELE_NODE_CORE_PENDING_H

#include "base/list.h"

struct stele_shard;

struct stele_pending {
    /** The shard stops: start nothing new, and end soon. It may add and end any entries. May be NULL. */
    void (*stop)(struct stele_pending *pending);
    /** The node is freed while it is listed: release its memory and call nobody back. It is out of the list by then.
     * The sessions are gone; the partitions and the controller are not. NULL: its owner frees it. */
    void (*drop)(struct stele_pending *pending);
    bool is_awaited; /* the node does not close its logs before it has ended */

    /* Private. */
    struct stele_shard *shard; /* NULL: it is not listed */
    struct stele_list link;
};

void stele_pending_add(struct stele_shard *shard, struct stele_pending *pending);
/** Does nothing if it is not listed. The stop may continue inside this call. */
void stele_pending_end(struct stele_pending *pending);
/** Iterates over the entries that have this `stop`. NULL starts and ends the iteration. */
struct stele_pending *stele_pending_next(struct stele_shard *shard, struct stele_pending *previous,
                                         void (*stop)(struct stele_pending *pending));

/* For the node's root. */

/** Sets the shard's `is_stopping` and tells the entries. The caller then calls stele_shard_check_stopped. */
void stele_pending_stop_all(struct stele_shard *shard);
/** No awaited entry is left. */
bool stele_pending_is_drained(const struct stele_shard *shard);
void stele_pending_drop_all(struct stele_shard *shard);

#endif
