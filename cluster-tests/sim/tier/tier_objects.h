/* The faults of a bucket and the rules for its objects, for the cases of --tier and for strict runs. */
#ifndef STELE_CLUSTER_TESTS_SIM_TIER_TIER_OBJECTS_H
#define STELE_CLUSTER_TESTS_SIM_TIER_TIER_OBJECTS_H

#include "cluster-tests/sim/runtime/sim_bucket.h"
#include "storage/piece/piece.h"

/** Ends every fault, and draws a new delay. A repeated call arrives within half of `delete_delay_ms`. */
void tier_bucket_calm(struct sim_bucket *bucket, int64_t delete_delay_ms);

enum { TIER_FAULT_OUTAGES = 2, TIER_FAULT_KINDS = 6 }; /* the first kinds are outages */
/** Begins a fault of a calm bucket. An outage concerns the calls in `ops`. From TIER_FAULT_KINDS on, nothing fails. */
void tier_bucket_fail(struct sim_bucket *bucket, int kind, unsigned ops);

/** TR5, before a piece is stored. */
void tier_check_piece(struct sim_bucket *bucket, const struct sim_object *object);
/** The offset after a piece's last one, which is that of its footer. */
int64_t tier_piece_end(struct sim_bucket *bucket, const struct sim_object *object);
/** Follows a partition's objects from `offset` on, and returns the first offset that none of them holds. */
int64_t tier_chain_end(struct sim_bucket *bucket, const struct stele_piece_owner *owner, int64_t offset);
/** The partition's first object that holds `offset`; NULL: there is none. */
const struct sim_object *tier_piece_at(struct sim_bucket *bucket, const struct stele_piece_owner *owner,
                                       int64_t offset);

#endif
