/* Reads the committed offsets of all groups of this cluster, from the coordinators on this node and on the others. It
 * runs on the control shard. */
#ifndef STELE_NODE_MIRROR_LOCAL_OFFSETS_H
#define STELE_NODE_MIRROR_LOCAL_OFFSETS_H

#include "node/coordinator/group_service.h"
#include "node/mirror/inventory/offset_inventory.h"

enum { STELE_LOCAL_OFFSETS_CALLS = 16 };

/** Lives in the caller's memory until deinit. */
struct stele_local_offsets {
    /* Set by the caller, and borrowed until deinit; the rest is zero. */
    struct stele_shard *home;
    const struct stele_bound_topics *bound;
    void (*done)(struct stele_local_offsets *reader); /* perhaps from inside begin */

    struct stele_offset_inventory groups; /* from `done` on */
    bool is_away;                         /* another shard uses the reader; `done` follows, even after a stop */

    /* Private. */
    struct stele_metadata_view *view;
    const struct stele_metadata_topic *topic;
    size_t number; /* the next partition of the offsets topic */
    struct stele_coordinator_request request;
    struct stele_arena arena;
    struct stele_link *link;
    int32_t node_id, slice, slice_count;
    struct stele_listed_group *listed;
    size_t listed_count, next_listed;
    int pending;
    bool is_stopped;
    struct stele_local_offsets_call {
        struct stele_call call;
        struct stele_local_offsets *reader; /* NULL: it is not under way */
        const struct stele_listed_group *group;
    } calls[STELE_LOCAL_OFFSETS_CALLS];
};

void stele_local_offsets_begin(struct stele_local_offsets *reader);
/** Cancels its requests to other nodes. `done` is called only if it is away. Also safe on a zeroed struct. */
void stele_local_offsets_stop(struct stele_local_offsets *reader);
/** Not while it is away, unless the node is freed. Also safe on a zeroed struct. */
void stele_local_offsets_deinit(struct stele_local_offsets *reader);

#endif
