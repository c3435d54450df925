/* Compares a planned reassignment with the present cluster, before it is sent and while it runs. It does no I/O.
 * `topics` must be the description of at least the wish's topic. */
#ifndef STELE_CLI_MOVE_CHECK_H
#define STELE_CLI_MOVE_CHECK_H

#include "client/stele.h"

enum { STELE_MOVE_REASON_BYTES = 64, STELE_MOVE_UNSEEN_US = 30000000 };

/** NULL: there is no such partition, or the user may not describe it. */
const struct stele_partition_description *stele_move_partition(const struct stele_topic_descriptions *topics,
                                                               const struct stele_partition_wish *wish);

/** Why the wish must not be sent or cancelled. NULL: its partition is as expected, or is on its way to the wish. */
const char *stele_move_partition_change(const struct stele_topic_descriptions *topics,
                                        const struct stele_partition_wish *wish,
                                        const struct stele_partition_expectation *expected);

/** Whether a node that the wish adds cannot take a replica `now`, or is in another rack than in `planned`. */
bool stele_move_node_change(const struct stele_cluster_description *planned,
                            const struct stele_cluster_description *now, const struct stele_partition_wish *wish,
                            const struct stele_partition_expectation *expected,
                            char out_reason[STELE_MOVE_REASON_BYTES]);

enum stele_move_stage {
    STELE_MOVE_RUNS,
    STELE_MOVE_DONE,
    STELE_MOVE_OUTDATED, /* its topic is gone, or the cluster changed before it began */
    STELE_MOVE_OVERRULED /* another command cancelled or replaced it */
};

/** What has been seen of a reassignment. All zero at first; set `topic_id` if it is known. */
struct stele_move_trace {
    enum stele_move_stage stage;
    const char *reason; /* static; set with the last two stages */
    char topic_id[32];
    bool was_seen;
    int32_t seen_epoch;  /* the partition epoch at which it was last seen in progress */
    int64_t deadline_us; /* for it to be seen; 0: not set */
};

/** Advances a trace in the stage RUNS, of a wish that the controller has accepted. The responding node may not have
 * applied it yet, so one that was never seen runs for STELE_MOVE_UNSEEN_US. */
void stele_move_follow(struct stele_move_trace *trace, const struct stele_topic_descriptions *topics,
                       const struct stele_partition_wish *wish, int64_t now_us);

#endif
