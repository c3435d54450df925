/* A shard's client for requests to other nodes. It holds what all of the shard's links have in common: the node's
 * identity and credentials, the timeouts, and the shard's timing wheel, on which each link runs its own deadlines.
 *
 * Responses on a connection come in order, so traffic that must not wait for other traffic uses another lane. A
 * subsystem that needs connections of its own keeps the links; everybody else uses node/call/routed_call.h. Everything
 * here runs on the shard's loop. */
#ifndef STELE_NODE_CORE_PEER_CLIENT_H
#define STELE_NODE_CORE_PEER_CLIENT_H

#include "proto/link.h"

struct stele_shard;

enum stele_peer_lane {
    STELE_LANE_QUORUM,  /* the metadata quorum, heartbeats and ISR changes */
    STELE_LANE_FORWARD, /* clients' requests to the controller; each call sets its own deadline */
    STELE_LANE_REPLICA, /* followers' fetches */
    STELE_LANE_SHARED,  /* routed calls that the other node does not hold */
    /* Admissions wait for markers, so they must not use up the markers' calls in flight. */
    STELE_LANE_ADMISSION,
    STELE_LANE_MARKER,
    STELE_LANE_MIRROR,  /* group offsets that a mirror copies */
    STELE_LANE_PROBE,   /* node/quorum/link_monitor.h */
    STELE_LANE_SHARE,   /* the windows of share groups */
    STELE_LANE_LETTERS, /* their dead letters */
    STELE_LANE_COUNT
};

struct stele_peer_client {
    struct stele_lane {
        struct stele_link_group group;
        struct stele_shard *shard; /* NULL until its first use */
    } lanes[STELE_LANE_COUNT];
    struct stele_list shared; /* node/call/attempt.c */
};

/** The links of that lane. The result lives as long as the shard. */
struct stele_link_group *stele_peer_lane(struct stele_shard *shard, enum stele_peer_lane lane);
/** Initialises a zeroed link to the address that the shard's view of the nodes has for `node_id` at each attempt. The
 * caller ends it with stele_link_close or stele_link_abandon. */
void stele_peer_link_init(struct stele_link *link, struct stele_shard *shard, enum stele_peer_lane lane,
                          int32_t node_id);
/** Has the link's connection replaced if it has been silent since a probe of its node was lost: a firewall forgets all
 * connections at once, and each would otherwise cost a request its timeout. Call it before a request is sent, and while
 * one waits. Not for STELE_LANE_QUORUM, where a close means that the node has exited. No callback runs inside. */
void stele_peer_link_check(struct stele_link *link);
/** When the node is freed, before any link ends: the connections went with the net. */
void stele_peer_client_abandon(struct stele_shard *shard);
/** After the last link has ended. */
void stele_peer_client_deinit(struct stele_shard *shard);

#endif
