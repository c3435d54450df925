/* Turns a single node with data into a cluster of one voter, when it is first started with the `peers` setting. It
 * keeps its cluster id, its directory id and its metadata log, and other nodes join it as observers.
 *
 * That cannot be undone, and two clusters cannot be merged. So the node first sends a hello to every listed address,
 * and refuses if one belongs to another cluster. It does not wait for nodes that are down. */
#ifndef STELE_NODE_GROWTH_H
#define STELE_NODE_GROWTH_H

#include "node/quorum/formation.h"

struct stele_growth_probe {
    struct stele_growth *growth;
    struct stele_peer *peer; /* NULL: no request is in flight */
    struct stele_call call;
};

/** All zero before stele_growth_begin, but for what the owner sets. Used on the control shard only. */
struct stele_growth {
    struct stele_formation *formation; /* these four are set by the owner */
    struct stele_uuid cluster_id, directory_id;
    /* Nothing was changed. Errors: FOREIGN, NO_MEMORY. */
    void (*refused)(struct stele_growth *growth, const struct stele_error *error);
    struct stele_growth_probe probes[STELE_VOTERS_MAX];
    int pending;
};

/** In place of stele_formation_begin. Ends with `refused` or with one of the formation's callbacks. */
void stele_growth_begin(struct stele_growth *growth);
/** Cancels the requests in flight. Call it before stele_peers_end. */
void stele_growth_end(struct stele_growth *growth);

#endif
