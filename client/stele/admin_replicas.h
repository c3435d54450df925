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
    const int32_t *replicas; /* the preferred leader first; NULL: what is under way ends, back to what was before */
    size_t replica_count;
};

/** Has partitions lie elsewhere, or ends that. The call returns when it has begun: how it goes on is seen by `adding`
 * and `removing` of stele_topic_describe, which are empty at its end, and the replicas of stele_topic_logs. */
STELE_EXPORT struct stele_result stele_partitions_reassign(struct stele_client *client,
                                                           const struct stele_partition_wish *wishes, size_t count,
                                                           struct stele_partition_results **out_outcomes);

/** The state of a partition on which a reassignment was planned, as stele_topic_describe gave it. */
struct stele_partition_expectation {
    const char *topic_id;    /* NULL: any */
    const int32_t *replicas; /* in order; during a reassignment, without those in `removing`. NULL: any */
    size_t replica_count;
};

/** As stele_partitions_reassign, with one expectation for each wish. A partition that differs from it is left as it is
 * and has STELE_ERR_INVALID_UPDATE_VERSION, unless it has the wished replicas already. Below feature level 7 a node of
 * release 0.5 may ignore the expectations, so compare them with stele_topic_describe first. STELE_ERR_INVALID_ARGUMENT:
 * a topic id is not valid. */
STELE_EXPORT struct stele_result stele_partitions_reassign_if(struct stele_client *client,
                                                              const struct stele_partition_wish *wishes,
                                                              const struct stele_partition_expectation *expectations,
                                                              size_t count,
                                                              struct stele_partition_results **out_outcomes);

/** Has the preferred leaders lead, where they are in sync and do not; or, is_unclean, the replica that has the most of
 * a partition that has no leader and no replica that could become one without loss: what is lost is told, and lost for
 * good. `count` 0: all partitions that need it. A partition that has that leader already has
 * STELE_ERR_ELECTION_NOT_NEEDED. */
STELE_EXPORT struct stele_result stele_partitions_elect(struct stele_client *client, bool is_unclean,
                                                        const struct stele_partition_choice *choices, size_t count,
                                                        struct stele_partition_results **out_outcomes);

/* The log directories of a node. Both calls go to the node itself; -1: to whichever answers. */

struct stele_replica_move {
    const char *topic;
    int32_t partition;
    const char *directory; /* one of its log.dirs */
};

/** Moves replicas of a node to other log directories of it. The call returns when the moves have begun: how they go on
 * is seen by stele_replicas_describe. A second move of a replica takes the place of the first; one to where it lies
 * ends it. STELE_ERR_LOG_DIR_NOT_FOUND of a replica: there is no such directory; STELE_ERR_REPLICA_NOT_AVAILABLE: that
 * node has no such replica; STELE_ERR_KAFKA_STORAGE_ERROR: a directory, or the replica, is offline. */
STELE_EXPORT struct stele_result stele_replicas_move(struct stele_client *client, int32_t node_id,
                                                     const struct stele_replica_move *moves, size_t count,
                                                     struct stele_partition_results **out_outcomes);

struct stele_placed_replica {
    const char *topic;
    int32_t partition;
    const char *directory;
    int64_t bytes;
    int64_t log_end_offset; /* -1: not known */
    int64_t lag;            /* records: behind what is committed; of a copy, behind the log */
    bool is_future;         /* the copy that a move makes; it comes behind the replica */
    bool is_offline;
};

struct stele_placed_replicas {
    int32_t node_id;
    size_t replica_count;
    const struct stele_placed_replica *const *replicas; /* by topic and partition */
};

/** In which log directory each replica of a node lies. `topics` ends with NULL; NULL: all. */
STELE_EXPORT struct stele_result stele_replicas_describe(struct stele_client *client, int32_t node_id,
                                                         const char *const *topics,
                                                         struct stele_placed_replicas **out_placed);
STELE_EXPORT void stele_placed_replicas_free(struct stele_placed_replicas *placed);

#ifdef __cplusplus
}
#endif

#endif
