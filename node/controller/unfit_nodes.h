/* What the active controller does about nodes that send heartbeats but are unfit (replication/reach.h).
 *
 * Invariants
 *  1. A leader gives up a partition only to a replica that it yields to.
 *  2. If only the ELR has one, the partition first loses its leader, so that the logs are compared as after any other
 *     outage (node/controller/active_recovery.h). The old leader returns if no other log is intact.
 *  3. A node with a hung disk is fenced only if each of its partitions keeps min.insync.replicas fitter members.
 *     Otherwise it leaves the ISRs that can spare it, once, and rejoins those in which it still replicates.
 *  4. No other unfit node is fenced. */
#ifndef STELE_NODE_CONTROLLER_UNFIT_NODES_H
#define STELE_NODE_CONTROLLER_UNFIT_NODES_H

#include "node/controller/active.h"

/** Copies the link monitor's reports into the registry. Returns whether any replica may be unfit. */
bool stele_unfit_gather(struct stele_active *active);
/** Call when the heartbeat arrives. */
void stele_unfit_note_heartbeat(struct stele_active *active, const struct stele_heartbeat *heartbeat);
/** Whether the sender has a hung disk and must stay unfenced, by invariant 3. */
bool stele_unfit_is_needed(const struct stele_active *active, const struct stele_heartbeat *heartbeat);
/** Adds what the partition needs to `change`. False: it needs nothing. */
bool stele_unfit_plan(struct stele_active *active, const struct stele_image_topic *topic, int32_t number,
                      struct stele_partition_change *change);
/** Call when every partition has been planned. */
void stele_unfit_end_pass(struct stele_active *active);

#endif
