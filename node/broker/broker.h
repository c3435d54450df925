/* This node as a broker: its registration, its replicas and their log directories, checkpoints, and the settings that
 * apply to them. Belongs to the control shard and touches no data file. */
#ifndef STELE_NODE_BROKER_BROKER_H
#define STELE_NODE_BROKER_BROKER_H

#include "node/broker/disk_monitor.h"
#include "node/broker/isr_wishes.h"
#include "node/broker/life.h"
#include "node/broker/moves.h"
#include "node/broker/reconcile.h"
#include "node/broker/resignation.h"
#include "node/controller/active_nodes.h"

struct stele_round;

struct stele_broker {
    struct stele_node_context *node;
    struct stele_shard *shard; /* the control shard */
    struct stele_metadata_log *mlog;
    struct stele_peers *peers;
    struct stele_active *active;
    const struct stele_peer_list *founders; /* the list that formed the cluster */
    /* After stele_life_leave: the controller has let this node go, or there is no cluster. */
    void (*left)(struct stele_broker *broker);

    struct stele_life life;
    struct stele_link_monitor links;
    struct stele_isr_wishes wishes;
    struct stele_reconcile reconcile;
    struct stele_moves moves;
    struct stele_disk_monitor disks;
    struct stele_resignation resignation;

    /* broker_views.c */
    struct stele_nodes *nodes; /* NULL: not built yet */
    int64_t nodes_records;     /* the image's member records plus the changes of `links`, when it was built */
    struct stele_visit nodes_visit;

    /* broker_settings.c */
    int64_t setting_records;            /* of the image, when settings were last applied */
    struct stele_log_config log_config; /* of a topic without overrides, computed from log_config_of */
    const struct stele_settings *log_config_of;
    struct stele_timer settings_timer; /* retries after an allocation failure */

    /* broker_rounds.c */
    struct stele_timer checkpoint_timer, pause_timer;
    int64_t pause_end_ms;      /* monotonic; a round that nobody waits for does not begin before */
    bool is_round_wanted;      /* stele_broker_checkpoint_soon was called since the last round began */
    struct stele_round *round; /* under way, or NULL */
    struct stele_list waits;   /* for the next round */
    struct stele_visit rounds_visit, failed_dirs_visit;
};

/** Borrows `active`, what that borrows, and `founders`. Sets the node's cluster hooks. Call deinit after a failure too.
 * Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_broker_init(struct stele_broker *broker, struct stele_active *active,
                                                  const struct stele_peer_list *founders,
                                                  void (*left)(struct stele_broker *broker));
/** Frees its replicas' entries and the checkpoint round without touching a file. No shard may be running. */
void stele_broker_deinit(struct stele_broker *broker);
/** No job or message is under way that a stopping node must wait for. */
bool stele_broker_is_idle(const struct stele_broker *broker);

/** In a cluster: tells the shards of the nodes that the image names, when they or their links have changed.
 * Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_broker_tell_nodes(struct stele_broker *broker);
/** Publishes the image as a view (node/metadata/metadata_view.h), unless the last one is current. Without memory it
 * sets the node's `is_view_stale`, until a later call succeeds. */
void stele_broker_publish_view(struct stele_broker *broker);

void stele_broker_init_settings(struct stele_broker *broker);
/** The configuration of a topic's logs now. Errors: INVALID_CONFIG (a setting that is not legal any more). */
STELE_MUST_CHECK enum stele_err stele_broker_topic_config(struct stele_broker *broker,
                                                          const struct stele_image_topic *topic,
                                                          struct stele_log_config *out_config);
/** Takes over what the image says of settings: for the node, and for the partitions that are there. Without memory it
 * is done again a little later. */
void stele_broker_take_settings(struct stele_broker *broker);
/** The same, when the image has other settings than those that were taken. */
void stele_broker_take_new_settings(struct stele_broker *broker);
/** The same for one partition. */
void stele_broker_send_config(struct stele_broker *broker, struct stele_partition *partition);
/** Sends a configuration, with the throttles that the metadata now sets for this replica. */
void stele_broker_configure(struct stele_broker *broker, struct stele_partition *partition,
                            const struct stele_log_config *config);
/** Whether this node's replica of a partition is throttled as a leader and as a follower. */
void stele_broker_throttles(const struct stele_broker *broker, const struct stele_partition_key *key,
                            bool out_throttles[STELE_THROTTLE_SIDES]);

void stele_broker_init_rounds(struct stele_broker *broker);
void stele_broker_begin_rounds(struct stele_broker *broker);
/** A round of checkpoints over all logs; `done` (may be NULL) on the control shard. False when one is under way. */
bool stele_broker_checkpoint(struct stele_broker *broker, void (*done)(struct stele_broker *broker, enum stele_err));
/** Requests a round that nobody waits for. It begins after a pause since the last round, of 0.25 s per 1,000 logs,
 * unless another round begins earlier. A stopping node leaves it to its last round. */
void stele_broker_checkpoint_soon(struct stele_broker *broker);
/** Does not pause. `done` comes on the control shard, perhaps inside the call. */
void stele_broker_await_checkpoint(struct stele_broker *broker, struct stele_checkpoint_wait *wait);
/** After an error of a job on the directories: tells the shards of those that failed; `what` is said when
 * the node cannot go on without the one that did. */
void stele_broker_look_for_failed(struct stele_broker *broker, enum stele_err err, const char *what);
void stele_broker_round_free(struct stele_broker *broker);

#endif
