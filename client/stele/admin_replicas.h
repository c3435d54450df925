/* libstele: reassignments, leader elections and log directories. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_REPLICAS_H
#define STELE_STELE_ADMIN_REPLICAS_H

#include "partitions.h"

#ifdef __cplusplus
extern "C" {
#endif

struct stele_partition_wish {
    const char *topic;
    int32_t partition;
    const int32_t *replicas; /* the preferred leader first; NULL cancels the running reassignment */
    size_t replica_count;
};

/** Starts or cancels reassignments, and returns without waiting for them. A reassignment has finished when `adding` and
 * `removing` of stele_topic_describe are empty. stele_topic_logs shows the lag of the new replicas. */
STELE_EXPORT struct stele_result stele_partitions_reassign(struct stele_client *client,
                                                           const struct stele_partition_wish *wishes, size_t count,
                                                           struct stele_partition_results **out_outcomes);

/** The state of a partition on which a reassignment was planned, as stele_topic_describe gave it. */
struct stele_partition_expectation {
    const char *topic_id;    /* NULL: any */
    const int32_t *replicas; /* in order; during a reassignment, without those in `removing`. NULL: any */
    size_t replica_count;
};

/** Like stele_partitions_reassign, with one expectation for each partition. A partition that does not meet it is
 * unchanged and gets STELE_ERR_INVALID_UPDATE_VERSION, unless it has the target replicas already. Below feature level
 * 7, nodes may ignore the expectations, so compare them with stele_topic_describe first. STELE_ERR_INVALID_ARGUMENT: a
 * topic id is not valid. */
STELE_EXPORT struct stele_result stele_partitions_reassign_if(struct stele_client *client,
                                                              const struct stele_partition_wish *wishes,
                                                              const struct stele_partition_expectation *expectations,
                                                              size_t count,
                                                              struct stele_partition_results **out_outcomes);

/** Elects each partition's preferred leader, if it is in the ISR. With `is_unclean`, elects the most complete replica
 * of each partition that has neither a leader nor a safe candidate. That can lose records permanently, and the results
 * report them. With `count` 0, it covers all partitions that need an election. A partition that needs none gets
 * STELE_ERR_ELECTION_NOT_NEEDED. */
STELE_EXPORT struct stele_result stele_partitions_elect(struct stele_client *client, bool is_unclean,
                                                        const struct stele_partition_choice *choices, size_t count,
                                                        struct stele_partition_results **out_outcomes);

/* Log directories. Both calls go to the node `node_id`, or with -1 to any node. */

struct stele_replica_move {
    const char *topic;
    int32_t partition;
    const char *directory; /* one of its log.dirs */
};

/** Starts moving replicas between the log directories of a node; stele_replicas_describe shows the progress. A second
 * move of a replica replaces the first, and a move to its current directory cancels it. Errors of a replica:
 * STELE_ERR_LOG_DIR_NOT_FOUND, STELE_ERR_REPLICA_NOT_AVAILABLE (the node has no such replica),
 * STELE_ERR_KAFKA_STORAGE_ERROR (a directory or the replica is offline). */
STELE_EXPORT struct stele_result stele_replicas_move(struct stele_client *client, int32_t node_id,
                                                     const struct stele_replica_move *moves, size_t count,
                                                     struct stele_partition_results **out_outcomes);

struct stele_placed_replica {
    const char *topic;
    int32_t partition;
    const char *directory;
    int64_t bytes;
    int64_t log_end_offset; /* -1: not known */
    int64_t lag;            /* records behind the high watermark; for a future replica, behind the log */
    bool is_future;         /* the copy that a move creates, listed after the current replica */
    bool is_offline;
};

struct stele_placed_replicas {
    int32_t node_id;
    size_t replica_count;
    const struct stele_placed_replica *const *replicas; /* by topic and partition */
};

/** Lists a node's replicas with their log directories. `topics` is a NULL-terminated list, or NULL for all. */
STELE_EXPORT struct stele_result stele_replicas_describe(struct stele_client *client, int32_t node_id,
                                                         const char *const *topics,
                                                         struct stele_placed_replicas **out_placed);
STELE_EXPORT void stele_placed_replicas_free(struct stele_placed_replicas *placed);

#ifdef __cplusplus
}
#endif

#endif
