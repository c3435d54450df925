/* libstele: nodes, the metadata quorum and the feature level. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_CLUSTER_H
#define STELE_STELE_ADMIN_CLUSTER_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

struct stele_directory_description {
    const char *path;
    bool is_offline, is_full;
    int64_t free_bytes, reserve_bytes;
    int32_t partition_count;
};

struct stele_metric_description {
    const char *name;
    int64_t value;
};

struct stele_slow_description {
    int64_t time_ms; /* when the request came */
    int32_t api;
    const char *api_name; /* "" when this library does not know it */
    const char *client_id;
    const char *peer;
    int64_t total_us;
    int64_t queue_us, append_us, fsync_us, read_us, reply_us;
    int64_t bytes;
    int64_t segments_searched;
    int64_t bytes_scanned;
    bool was_cold; /* read ranges that were not in memory */
};

struct stele_node_description {
    int32_t node_id;
    const char *cluster_id;
    const char *software_version;
    int64_t uptime_ms;
    int32_t shard_count, connection_count, topic_count, partition_count;
    int32_t offline_count; /* partitions */
    int64_t memory_bytes;
    int64_t memory_limit_bytes; /* 0: none */
    int64_t longest_stall_us;   /* of an event loop, since the start */
    size_t directory_count, metric_count, slow_count;
    const struct stele_directory_description *const *directories;
    const struct stele_metric_description *const *metrics;
    const struct stele_slow_description *const *slow; /* the slowest first */
};

/** Describes the responding node, with up to `slow_max` of its slowest requests and optionally its metrics. */
STELE_EXPORT struct stele_result stele_node_describe(struct stele_client *client, bool with_metrics, int32_t slow_max,
                                                     struct stele_node_description **out_node);
STELE_EXPORT void stele_node_description_free(struct stele_node_description *node);

/* The metadata quorum. Voters elect the controller; observers only replicate the metadata log. */

struct stele_quorum_member {
    int32_t node_id;
    const char *directory_id; /* of the directory with its metadata log */
    const char *host;         /* where the other nodes reach it; "": not known */
    int32_t port;
    bool is_leader, is_voter;
    int64_t log_end_offset; /* of its synced log; this and the next three are the leader's view */
    int64_t lag;            /* records behind the leader */
    int64_t fetched_ms;     /* the time since its last fetch */
    int64_t caught_up_ms;   /* the time since it was last caught up */
};

struct stele_quorum_description {
    int32_t node_id;  /* the responding node */
    const char *role; /* its role: "leader", "follower", "candidate", "prospective", "unattached", "resigned" */
    int32_t leader_id;
    int32_t leader_epoch;
    int64_t high_watermark; /* of the metadata log */
    size_t member_count;
    const struct stele_quorum_member *const *members; /* voters first; by number */
};

/** Describes the quorum as its leader sees it. With `is_local`, returns the responding node's own view, which also
 * works without a leader. */
STELE_EXPORT struct stele_result stele_quorum_describe(struct stele_client *client, bool is_local,
                                                       struct stele_quorum_description **out_quorum);
STELE_EXPORT void stele_quorum_description_free(struct stele_quorum_description *quorum);
/** Makes an observer a voter. `directory_id` is that of stele_quorum_member, or NULL for the node's current one. */
STELE_EXPORT struct stele_result stele_quorum_add(struct stele_client *client, int32_t node_id,
                                                  const char *directory_id);
/** Makes a voter an observer. */
STELE_EXPORT struct stele_result stele_quorum_remove(struct stele_client *client, int32_t node_id,
                                                     const char *directory_id);
/** Lets a voter that lost its disk vote again with the new one. */
STELE_EXPORT struct stele_result stele_quorum_readmit(struct stele_client *client, int32_t node_id,
                                                      const char *directory_id);

/* The nodes of the cluster. */

struct stele_listener_description {
    const char *name;
    const char *host;
    int32_t port;
};

struct stele_member_description {
    int32_t node_id;
    int64_t node_epoch;           /* of its present registration */
    const char *rack;             /* "": none */
    const char *software_version; /* "": not known */
    bool is_fenced;               /* it cannot lead, for example because its heartbeats stopped */
    bool is_shutting_down;        /* it is in a controlled shutdown */
    int64_t contact_ms;           /* the time since its last heartbeat */
    size_t listener_count, directory_count;
    const struct stele_listener_description *const *listeners;
    const char *const *directory_ids;
    int32_t full_directory_count; /* its log directories that are full; 0 also if the responding node does not know */
    bool is_disk_hung;            /* the reason why it is fenced */
    bool is_cordoned;             /* it gets no new replicas: its cordoned.log.dirs is "*" */
};

struct stele_cluster_description {
    const char *cluster_id;
    int32_t controller_id;   /* -1: none */
    int32_t level;           /* the feature level */
    int64_t metadata_offset; /* how far the responding node has the metadata log */
    size_t member_count;
    const struct stele_member_description *const *members; /* by number */
};

/** Describes the cluster as the active controller sees it, or with `is_local` as the responding node does. */
STELE_EXPORT struct stele_result stele_cluster_describe(struct stele_client *client, bool is_local,
                                                        struct stele_cluster_description **out_cluster);
STELE_EXPORT void stele_cluster_description_free(struct stele_cluster_description *cluster);
/** Unregisters a node that will not return. Reassign its replicas first, or their partitions stay under-replicated. */
STELE_EXPORT struct stele_result stele_cluster_unregister(struct stele_client *client, int32_t node_id);
/** Raises the feature level. This cannot be undone, and releases that lack the level can no longer join. */
STELE_EXPORT struct stele_result stele_cluster_set_level(struct stele_client *client, int32_t level);

#ifdef __cplusplus
}
#endif

#endif
