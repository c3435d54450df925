/* The pace of an application that uses libstele: whether it has an I/O thread, and how long it is busy between calls.
 * Without the line `paces` in the run's script, there is no thread and these functions do nothing. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_PACE_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_PACE_H

#include "cluster-tests/sim/cluster/cluster_run.h"

/** Draws the application's pace. Call it right after sim_client_start. */
void cluster_pace_draw(struct cluster *run, struct sim_client *sim);
/** From the script, between two calls or in a callback: pauses for 0 to 130 s, at most until the faults end. */
void cluster_pace_pause(struct cluster *run, struct sim_client *sim);
/** The same after `next` has returned `record`, which must stay valid. */
void cluster_pace_process(struct cluster *run, struct sim_client *sim, const struct stele_record_view *record);

#endif
