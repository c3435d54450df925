/* Finds dead and unresponsive nodes for the active controller, before their sessions expire.
 *
 * - Dead: the controller keeps a connection to every unfenced node and reconnects when it closes. A node that refuses
 *   the new connection is suspected at once.
 * - Unresponsive: a frozen or unreachable node closes nothing. When neither a heartbeat nor a metadata fetch has come
 *   from a node for a while, the controller probes it. A node that stays silent for a quarter of
 *   broker.session.timeout.ms, and at least 2 s, is suspected. Time in which the controller itself did not run is not
 *   counted. The previous controller has been silent since before the election, and that time does count.
 *
 * Suspicion only shortens a session (stele_registry_suspect), so a wrong one costs leader changes and no data.
 * Nodes without a place among the peers are judged by their sessions alone. */
#ifndef STELE_NODE_NODE_WATCH_H
#define STELE_NODE_NODE_WATCH_H

#include "node/controller/active.h"
#include "node/quorum/peers.h"

struct stele_node_probe {
    struct stele_call call;
    struct stele_peer *peer;
    bool is_in_flight;
    bool was_controller;     /* directly before this one */
    int64_t silent_since_ms; /* when the node was last heard, if it is being probed for silence; otherwise -1 */
    int64_t left_ms;         /* of the controller's running time, until it is suspected */
};

struct stele_node_watch {
    struct stele_active *active;
    struct stele_node_probe probes[STELE_VOTERS_MAX]; /* by the peer's place */
    struct stele_timer timer;
    int64_t checked_ms;
    int64_t stall_end_ms; /* of the last stall that was added to the sessions */
    int32_t previous_leader_id;
    /* Called for a registered, unfenced node, never after stele_node_watch_end. */
    void (*suspect)(struct stele_node_watch *watch, const struct stele_node_registration *node);
};

void stele_node_watch_init(struct stele_node_watch *watch, struct stele_active *active,
                           void (*suspect)(struct stele_node_watch *, const struct stele_node_registration *));
/** Cancels the probes. May be called twice. */
void stele_node_watch_end(struct stele_node_watch *watch);
/** Call after each change of the metadata or of the quorum's leader. `is_new_epoch`: this node has just become the
 * active controller. */
void stele_node_watch_update(struct stele_node_watch *watch, bool is_new_epoch);
/** Extends the sessions by the time for which the watch's timer is overdue, since the controller read no heartbeat in
 * it. Call before a session is shortened or found expired. Each stall counts once. */
void stele_node_watch_discount_stall(struct stele_node_watch *watch);
/** The control connection to a peer was established, closed, or could not be established. */
void stele_node_watch_peer_changed(struct stele_node_watch *watch, struct stele_peer *peer, bool was_up);
/** Something hints that the node is dead: checks that it can be reached. */
void stele_node_watch_probe(struct stele_node_watch *watch, int32_t node_id);
/** Why the node's session has ended, as a constant text for the log. Call it before the node is fenced. */
const char *stele_node_watch_cause(const struct stele_node_watch *watch, int32_t node_id);
/** Whether the node has been quiet for so long that it may be fenced soon. Also for a node without a peer slot. */
bool stele_node_watch_is_quiet(const struct stele_node_watch *watch, int32_t node_id);
/** The node's registration if it is unfenced and this is the active controller; otherwise NULL. */
const struct stele_node_registration *stele_node_watch_find(const struct stele_node_watch *watch, int32_t node_id);

#endif
