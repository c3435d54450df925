/* The setting `peers`: the nodes that form a cluster, HOST:PORT of the peer listener of each, comma separated. The
 * first is node 1, unless the entries are ID@HOST:PORT. Every node must have the same list until the cluster is formed;
 * afterwards the setting may name any of its nodes in any order (node/quorum/leader_search.h). */
#ifndef STELE_NODE_PEER_LIST_H
#define STELE_NODE_PEER_LIST_H

#include "base/address.h"
#include "replication/quorum_event.h"

/** The origin of node.id when steled took it from the node's position in the list. */
#define STELE_ORIGIN_OF_PEERS "--peers"

enum { STELE_PEERS_TEXT_BYTES = STELE_VOTERS_MAX * (STELE_ADDRESS_BYTES + sizeof("2147483647@")) };

struct stele_peer_list {
    char addresses[STELE_VOTERS_MAX][STELE_ADDRESS_BYTES];
    int count;                     /* 0: a node that is alone */
    bool has_ids;                  /* false: the ids run from 1 to `count` */
    int32_t ids[STELE_VOTERS_MAX]; /* ascending, if `has_ids` */
};

/** The id of the node at an index below `count`. */
int32_t stele_peer_list_id(const struct stele_peer_list *list, int index);
/** The index of a node, or -1. */
int stele_peer_list_find(const struct stele_peer_list *list, int32_t node_id);

/** Errors: INVALID_CONFIG; `error` names what is wrong. */
STELE_MUST_CHECK enum stele_err stele_peer_list_parse(const char *text, struct stele_peer_list *out_list,
                                                      struct stele_error *error);
/** The list as nodes compare and store it: without blanks, and without ids that run from 1, as release 0.4 has it. */
void stele_peer_list_text(const struct stele_peer_list *list, char out_text[STELE_PEERS_TEXT_BYTES]);

#endif
