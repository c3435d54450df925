/* Reads the committed offsets of all groups of this cluster from their coordinators. It runs on the control shard. */
#ifndef STELE_NODE_MIRROR_LOCAL_OFFSETS_H
#define STELE_NODE_MIRROR_LOCAL_OFFSETS_H

#include "node/coordinator/group_service.h"
#include "node/mirror/inventory/offset_inventory.h"

/** Lives in the caller's memory until deinit. */
struct stele_local_offsets {
    /* Set by the caller, and borrowed until deinit; the rest is zero. */
    struct stele_shard *home;
    const struct stele_bound_topics *bound;
    void (*done)(struct stele_local_offsets *reader); /* perhaps from inside begin */

    struct stele_offset_inventory groups; /* from `done` on */

    /* Private. */
    struct stele_metadata_view *view;
    const struct stele_metadata_topic *topic;
    size_t number; /* the next partition of the offsets topic */
    struct stele_arena arena;
    int32_t node_id, slice, slice_count;
    struct stele_listed_group *listed;
    size_t listed_count, next_listed;
    struct stele_routed_calls calls;
};

void stele_local_offsets_begin(struct stele_local_offsets *reader);
/** Cancels its requests; `done` is not called. Also safe on a zeroed struct. */
void stele_local_offsets_stop(struct stele_local_offsets *reader);
/** At any time. Also safe on a zeroed struct. */
void stele_local_offsets_deinit(struct stele_local_offsets *reader);

#endif
