/* stele-sim --faults LIST: injects only some of the random faults of a mirror, tier or one-node run, so that a failure
 * can be reduced to the faults that it needs. Cluster runs have scripts instead.
 *
 * Faults are numbered from 1 in the order in which the run draws them. A seed and a list determine the run. Without a
 * list, or with "1-", the run is the seed's own. Leaving a fault out can change the later ones, because some draws
 * depend on the state of the nodes. A process with a list makes one run. cluster_try.c holds the list. */
#ifndef STELE_CLUSTER_TESTS_SIM_FAULT_FILTER_H
#define STELE_CLUSTER_TESTS_SIM_FAULT_FILTER_H

#include "cluster-tests/sim/runtime/sim_world.h"

/** `list` is "none", or ascending numbers and ranges such as "2,5-7,30-", and must stay valid. If it is malformed,
 * prints the reason and returns false. */
bool fault_filter_set(const char *list);
/** Gives the next number to a fault, and returns whether to inject it. With a list, it prints each injected fault as
 * "fault NUMBER at TIME s: DESCRIPTION". The first word of the description is the kind of the fault. */
bool fault_filter_admits(const struct sim_world *world, const char *format, ...) STELE_PRINTF(2, 3);

#endif
