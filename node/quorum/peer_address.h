/* Chooses the address at which this node connects to another. An address is only a hint: the hello of every connection
 * must come from the expected cluster and node id, and a vote counts for one directory id.
 *
 * The *recorded* address is the one in the metadata log: that of the node's latest registration, or else of the voters
 * record, or else of the list that formed the cluster. A node that moves registers again, which needs a quorum. Until
 * then the others use a *learned* address, which the node itself or one of its followers gave them.
 *
 * Invariants
 *  1. A learned address replaces only one that does not work. A second process with a copy of a voter's disk therefore
 *     gets no vote requests while the voter can be reached.
 *  2. A learned address is kept in memory only. It ends when a connection to it fails or the node registers another. */
#ifndef STELE_NODE_PEER_ADDRESS_H
#define STELE_NODE_PEER_ADDRESS_H

#include "node/quorum/peers.h"

/** Takes the HOST:PORT that the metadata log has for the peer now. */
void stele_peer_set_recorded(struct stele_peer *peer, const char *address);
/** Takes a learned HOST:PORT if the last attempt to connect failed. For a leader it is enough that no connection is
 * open. */
void stele_peer_learn(struct stele_peer *peer, const char *address, bool is_leader);
/** An attempt to connect one of the peer's links ended with `err`. Chooses the address of the next one. */
void stele_peer_connect_ended(struct stele_peer *peer, const struct stele_link *link, enum stele_err err);

/** The advertised HOST:PORT of this node's peer listener. */
void stele_peers_own_address(const struct stele_peers *peers, char out_address[STELE_ADDRESS_BYTES]);
/** The address to give to others: one that this node is connected to, or else the recorded one. False: not known. */
bool stele_peers_best_address(struct stele_peers *peers, int32_t node_id, char out_address[STELE_ADDRESS_BYTES]);

#endif
