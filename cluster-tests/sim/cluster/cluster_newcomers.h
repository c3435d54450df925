/* L14: a producer and a consumer that start during a fault make progress wherever their replicas run.
 *
 * A script's line "newcomers" adds a client that works in rounds until the faults end. Each round starts an idempotent
 * producer and a member of a new group, with new connections and a drawn first bootstrap address. It writes a record to
 * one partition of a topic of its own, and reads it back. The rounds take turns between libstele and Kafka's protocol.
 *
 * A partition *runs* if it has a leader and enough in-sync replicas, and their nodes serve and reach each other and the
 * client. Whether there is a controller plays no part. A round picks a partition and a coordinator that run, and fails
 * the run if it has not ended after both have run for 20 s. It is given up when one of them stops running. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_NEWCOMERS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_NEWCOMERS_H

#include <stdbool.h>

struct cluster;

/** Sets run->newcomers if the script asks for it. */
void cluster_newcomers_start(struct cluster *run);
/** True also for a run without the check. */
bool cluster_newcomers_have_stopped(const struct cluster *run);
/** Fails the run if a protocol has had no complete round. */
void cluster_newcomers_free(struct cluster *run);

#endif
