/* L13: no single fault stops acks=all writes, offset commits or transactions for longer than docs/operations.md says.
 *
 * A script's line "stalls NAME..." adds a client that writes to every partition of a topic of its own and commits the
 * offsets of several groups, without a pause. It injects the named faults one at a time, each into a whole cluster and
 * at a drawn node and moment, and fails the run when a write or a commit waits too long.
 * The name `transactions` adds a client whose transactions must become visible within the same bounds. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_STALLS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_STALLS_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;

/** The name of the fault with that bit in cluster_frame.stalls; NULL: there are fewer. */
const char *cluster_stall_name(int bit);
/** cluster_frame.stalls for the one fault `gray`, which the seed draws (cluster_gray.h). */
uint32_t cluster_stall_gray(void);
/** Sets run->stalls if the script asks for it. */
void cluster_stalls_start(struct cluster *run);
/** True also for a run without the check. */
bool cluster_stalls_are_over(const struct cluster *run);
/** Fails the run if they are not over. */
void cluster_stalls_free(struct cluster *run);

#endif
