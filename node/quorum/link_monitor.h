/* Gathers the evidence that replication/reach.h judges, and publishes the verdicts. It probes every registered node
 * twice a second, on a connection of its own. The probe is a Hello, which every release serves at once on the shard of
 * the connection. The response lists the nodes that the other node does not reach.
 *
 * Invariants
 *  1. When a follower's fetches from a leader fail, every node tests that leader, and the leader tests the follower.
 *     A fetch of metadata that times out counts too. A node that loses large packets on one link tests all its links,
 *     because the fault may be its own. If the follower is the controller, every node tests it too.
 *  2. A new broker epoch starts without a history.
 *  3. When a probe gets no response on an open connection, the other connections to that node that were silent
 *     meanwhile are stale, and stele_peer_link_check replaces them.
 *  4. This node is stranded if most others report it as unreachable, so that its clients' requests may be lost too. It
 *     then closes silent Kafka connections. A node that still leads a partition is stranded only if it is isolated,
 *     which here means that it loses large packets: behind a firewall, its clients could not connect again.
 * Everything here runs on the control shard. The data shards get the result with the node list (node/core/nodes.h). */
#ifndef STELE_NODE_QUORUM_LINK_MONITOR_H
#define STELE_NODE_QUORUM_LINK_MONITOR_H

#include "node/quorum/metadata_log.h"

struct stele_link_monitor {
    struct stele_shard *shard;
    struct stele_metadata_log *mlog;
    /* After `changes` has grown. It is called again until it returns true. */
    bool (*publish)(struct stele_link_monitor *monitor);
    int64_t changes, published; /* count the changes of what stele_link_monitor_describe says */
    int64_t member_records;     /* of the image, when `links` last matched it */
    struct stele_list links;
    struct stele_timer timer;
    int64_t due_ms; /* of the timer */
    enum stele_standing standing;
    bool is_stranded;
    bool is_ended;
};

/** Borrows `mlog`. Probes begin with the first stele_link_monitor_check. */
void stele_link_monitor_init(struct stele_link_monitor *monitor, struct stele_shard *shard,
                             struct stele_metadata_log *mlog, bool (*publish_to)(struct stele_link_monitor *monitor));
/** Closes the connections and frees everything. May be called twice. */
void stele_link_monitor_end(struct stele_link_monitor *monitor);
/** Call when the node begins to serve, and from then on after each change of the metadata or of the quorum's leader. */
void stele_link_monitor_check(struct stele_link_monitor *monitor);

/** A quarter of broker.session.timeout.ms, and at least 2 s. */
int64_t stele_link_monitor_limit_ms(const struct stele_link_monitor *monitor);
/** Sets the link fields of a status that has its node id and broker epoch. */
void stele_link_monitor_describe(const struct stele_link_monitor *monitor, struct stele_node_status *status);
/** For `stale_ms` of node/core/nodes.h. */
int64_t stele_link_monitor_stale_ms(const struct stele_link_monitor *monitor, int32_t node_id);
/** The monotonic time of the last contact. INT64_MAX: the node is this one, or is not probed. */
int64_t stele_link_monitor_contact_ms(const struct stele_link_monitor *monitor, int32_t node_id);
/** Whether the last probe of the node that got a response was slow. */
bool stele_link_monitor_is_slow(const struct stele_link_monitor *monitor, int32_t node_id);
/** Whether `from_id` was in contact within the last second, and did not then report `to_id` as silent. */
bool stele_link_monitor_reaches(const struct stele_link_monitor *monitor, int32_t from_id, int32_t to_id);
/** The first STELE_REPLICAS_MAX nodes that `from_id`, which may be this node, now reports as unreachable. Nodes of
 * release 0.6 report none. */
struct stele_node_set stele_link_monitor_reported_by(const struct stele_link_monitor *monitor, int32_t from_id);
/** Whether more than half of the other unfenced nodes report the node, and also more than half of the brokers among
 * them. A dedicated controller needs no connection to a broker. */
bool stele_link_monitor_is_unreachable_for_most(const struct stele_link_monitor *monitor, int32_t node_id);

#endif
