/* The replicas of a partition while they are exchanged (facts 4.9). Stored are the targets, in order, followed by those
 * that leave; `adding` and `removing` say who is who. Pure arithmetic of sets; replication/election.h applies it. */
#ifndef STELE_REPLICATION_REASSIGNMENT_H
#define STELE_REPLICATION_REASSIGNMENT_H

#include "base/err.h"
#include "replication/types.h"

struct stele_reassignment {
    struct stele_node_set replicas, adding, removing;
};

/** Towards `target`, from what the partition had before any reassignment that is under way (4.9.5): whom that one would
 * have added and this one does not is dropped. Errors: INVALID_REPLICA_ASSIGNMENT (empty, or too many in all). */
STELE_MUST_CHECK enum stele_err stele_reassignment_start(const struct stele_partition_state *state,
                                                         const struct stele_node_set *target,
                                                         struct stele_reassignment *out_reassignment);

/** Back to what it was (4.9.4). Errors: NO_REASSIGNMENT_IN_PROGRESS. */
STELE_MUST_CHECK enum stele_err stele_reassignment_cancel(const struct stele_partition_state *state,
                                                          struct stele_reassignment *out_reassignment);

/** True when one is under way and can complete; then `out_replicas` are the targets. It can if every target is in
 * `isr`, or by Kafka's rule: the added replicas are in `isr`, and the ISR ends no smaller than it would be without
 * them. Unlike Kafka, that rule also keeps `min_isr` (as configured) copies, or as many as there are. `eligible` are
 * the replicas that had every committed record before this change. */
bool stele_reassignment_is_done(const struct stele_reassignment *reassignment, const struct stele_node_set *isr,
                                const struct stele_node_set *eligible, int32_t min_isr,
                                struct stele_node_set *out_replicas);

#endif
