/* Time constants whose defaults outlast a run. Most seeds shorten some, so that they end while faults go on. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_TIMES_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_TIMES_H

#include "cluster-tests/sim/cluster/cluster_plan.h"

enum { CLUSTER_TIMES_MAX = 16 };

/** Draws up to CLUSTER_TIMES_MAX settings, the same for every node, and returns their number. A script that names its
 * topics keeps the defaults. */
int cluster_times_draw(const struct cluster_plan *plan, struct cluster_setting *out_settings);
/** The time in ms for which nodes recognize an evicted producer's retry; 0: the product's. */
int64_t cluster_times_retry_window_ms(const struct cluster_plan *plan);
/** The delivery.timeout.ms of a producer that wants `wanted_ms`, so that its retries stay within that time. */
int64_t cluster_times_delivery_ms(const struct cluster_plan *plan, int64_t wanted_ms);

#endif
