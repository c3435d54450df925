/* The bucket of a strict run. Most topics that are not compacted are tiered, with a short local retention, and half of
 * these runs have a backup. The rules TR5 to TR7, TR9 and TR10 are in docs/dev/simulator.md; what clients read is
 * checked as in any other run. Without a bucket, every function does nothing. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_TIERS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_TIERS_H

#include "cluster-tests/sim/cluster/cluster_run.h"

enum {
    CLUSTER_TIER_SETTINGS = 2,
    /* Audits are ever rarer, so the next one may be three times the age of a leadership away. */
    CLUSTER_SWEEP_US = 4 * CLUSTER_RUN_US
};

/** Sets run->tiers if the run has a bucket. Call it when the nodes and topics are drawn, before they start. */
void cluster_tiers_start(struct cluster *run);
/** Draws up to CLUSTER_SETTINGS_MAX settings of a node, and returns their number. */
int cluster_tiers_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings);
/** The CLUSTER_TIER_SETTINGS configs of a topic that is created now; NULL: it is not tiered. */
const struct cluster_setting *cluster_tiers_of_topic(const struct cluster *run, int name);
/** After the feature level was raised: tiers the topics that had to wait for it. */
void cluster_tiers_enable(struct cluster_operator *self);
/** Begins or ends the line `bucket-fault`. */
void cluster_tiers_set_fault(struct cluster *run, const struct cluster_fault *fault, bool is_on);

/** After an event of the node, and before its other checks. */
void cluster_tiers_note(struct cluster_node *node);
/** D31 for a tier record that a node has applied. `tier` may be NULL. */
void cluster_tiers_check_record(struct cluster *run, struct cluster_topic *topic, int number,
                                const struct stele_tier_record *tier);
/** TR1 and TR9 for the replica `name` of a tiered partition, which is the first to start at start->offset. */
void cluster_tiers_check_local_start(struct cluster *run, const struct cluster_topic *topic, int number,
                                     const struct cluster_start *start, const char *name);
/** An object of a tiered partition. */
struct cluster_piece {
    int64_t end_offset, bytes;
    int64_t call_us; /* the longest that a call to the bucket takes now */
};
/** The piece that holds `offset`; all zero if there is none, or the partition is not tiered. */
struct cluster_piece cluster_tiers_piece_at(struct cluster *run, const struct cluster_topic *topic, int number,
                                            int64_t offset);
/** A client has got the record at that offset. */
void cluster_tiers_note_read(struct cluster *run, const struct cluster_partition *partition, int64_t offset,
                             enum cluster_point point);
/** A consumer has got the record at that offset. After the faults, each piece that it needs from the bucket adds the
 * time of a few calls to cluster_tiers_final_read_us. */
void cluster_tiers_note_final_read(struct cluster_reader *reader, int32_t number, int64_t offset);
/** The sum for all consumers, because a node with a small budget serves one at a time. It extends their deadline. */
int64_t cluster_tiers_final_read_us(const struct cluster *run);
/** TR6 and TR7, when nobody writes any more. If they do not hold yet, says why. */
bool cluster_tiers_are_settled(struct cluster *run, char *out_why, size_t bytes);
/** After the nodes' deinit. */
void cluster_tiers_free(struct cluster *run);

#endif
