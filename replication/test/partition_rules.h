/* The invariants of one change to a partition's state, for partition_sim and test_election.c. */
#ifndef STELE_REPLICATION_TEST_PARTITION_RULES_H
#define STELE_REPLICATION_TEST_PARTITION_RULES_H

#include "replication/election.h"

/** Returns the first invariant that `outcome` violates, or NULL. `change` must not set fences_fetches or use the mode
 * COMPARED. */
const char *partition_change_violation(const struct stele_partition_state *before,
                                       const struct stele_partition_change *change,
                                       const struct stele_partition_view *view,
                                       const struct stele_partition_outcome *outcome);

#endif
