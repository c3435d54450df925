/* L14: a producer and a consumer that start during a fault make progress wherever their replicas run.
 *
 * A client works in rounds until the faults end. Each round starts an idempotent producer and a consumer, with new
 * connections and a drawn first bootstrap address. It writes a record to one partition of a topic of its own, and reads
 * it back, with or without a new group. The rounds take turns between libstele and Kafka's protocol.
 *
 * A partition *runs* if it has a leader and enough in-sync replicas, and their nodes serve and reach each other and the
 * client. Whether there is a controller plays no part. A round picks a partition and, for a group, a coordinator that
 * run. It fails the run if it has not ended after they have run for 20 s, and is given up when one stops running.
 *
 * The script line "newcomers" requires that whatever the faults are, and every round has a group. Seeds have the line
 * "newcomers undisturbed", because their faults are arbitrary. There, the in-sync replicas include one that the leader
 * is adding, and their nodes must also know the partition's state and be undisturbed: no fault names them, and their
 * disks have not failed. Any other node may have any fault, also the one that the client asks first. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_NEWCOMERS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_NEWCOMERS_H

#include <stdbool.h>

struct cluster;
struct cluster_fault;
struct cluster_plan;
struct cluster_setting;

/** Sets plan->frame.newcomers in half of the seeds that choose their topics and node settings and have no spares. */
void cluster_newcomers_draw(struct cluster_plan *plan);
/** The node settings that they need. Returns their number. */
int cluster_newcomers_draw_node(const struct cluster *run, struct cluster_setting *out_settings);
/** Call when a fault strikes. */
void cluster_newcomers_note_fault(struct cluster *run, const struct cluster_fault *fault);
/** Whether the subject of a trace event, which may be NULL, is a partition of the newcomers with only one replica.
 * Nothing is promised for its records. */
bool cluster_newcomers_may_lose(const struct cluster *run, const char *subject);
/** Sets run->newcomers if the plan asks for it. */
void cluster_newcomers_start(struct cluster *run);
/** True also for a run without the check. */
bool cluster_newcomers_have_stopped(const struct cluster *run);
/** With the script line "newcomers", fails the run if a protocol has had no complete round. */
void cluster_newcomers_free(struct cluster *run);

#endif
