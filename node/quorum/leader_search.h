/* Finds the leader of the metadata quorum when this node's metadata log is too old to name it: the node is new, or the
 * voters changed or moved while it was down.
 *
 * While the node has no contact with a leader, it sends DescribeQuorum to one address after the other: those of the
 * `peers` setting, then those of the nodes it knows. A response gives the leader's id, epoch and address, and shows
 * which voter is at the address. The position of an address in the setting has no meaning here, and the hello refuses a
 * node of another cluster.
 *
 * A search that takes longer than an election is logged, and published in the node's `quorum_loss`. */
#ifndef STELE_NODE_LEADER_SEARCH_H
#define STELE_NODE_LEADER_SEARCH_H

#include "node/quorum/peers.h"

/** All zero before stele_leader_search_begin. Used on the control shard only. */
struct stele_leader_search {
    struct stele_peers *peers; /* NULL: not begun, or ended */
    const struct stele_peer_list *configured;
    struct stele_link link;
    struct stele_call call;
    struct stele_timer timer;
    struct stele_quorum_input found;
    int next;                     /* index into the configured addresses followed by the peers */
    int64_t since_ms, warn_at_ms; /* monotonic; valid while quorum_loss.is_leaderless */
    bool is_searching, is_calling, is_found_queued;
};

/** `peers` and `configured` are borrowed until stele_leader_search_end. */
void stele_leader_search_begin(struct stele_leader_search *search, struct stele_peers *peers,
                               const struct stele_peer_list *configured);
/** Starts to search unless the node has contact with a leader. Call it whenever the quorum's state changes. */
void stele_leader_search_check(struct stele_leader_search *search);
/** Call it before stele_peers_end. Does nothing if the search has not begun or has ended. */
void stele_leader_search_end(struct stele_leader_search *search);

#endif
