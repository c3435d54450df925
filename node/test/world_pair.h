/* Two single nodes, each a cluster in a node_world of its own, on one clock. Each reaches the other at its address, so
 * either can mirror the other. */
#ifndef STELE_NODE_TEST_WORLD_PAIR_H
#define STELE_NODE_TEST_WORLD_PAIR_H

#include "node/test/node_world.h"

enum { PAIR_OLD, PAIR_NEW, PAIR_SIDES };

struct world_pair;

struct pair_side {
    struct stele_net_ops net_ops; /* first, so that they lead to the side */
    struct world_pair *pair;
    struct node_world *world;
    struct node_conn *conn; /* a client's, greeted; NULL while the node is down */
    const char *address;    /* "old:1" or "new:1" */
    bool is_silent;         /* it accepts connections from the other side, and their bytes wait */
    bool holds_fetches;     /* the bytes of the connections that its data shards opened wait */
    /* NULL, or two texts of one length. The other side sees the second in place of the first, and this side the
     * reverse. */
    const char *renamed[2];
    const char *second_host; /* of node 2; NULL: it is unreachable */
};

struct world_pair {
    struct pair_side sides[PAIR_SIDES];
    struct pair_link {
        struct node_conn *dialed, *accepted; /* `accepted` is NULL until the connection is open */
        struct pair_side *from, *to;
    } links[2 * NODE_WORLD_CONNS_MAX];
    int link_count;
};

/** Neither node is started, so that a test can change their settings. */
struct world_pair *world_pair_new(uint64_t seed);
void world_pair_free(struct world_pair *pair);
void pair_side_start(struct pair_side *side);
/** The node's process is killed. */
void pair_side_kill(struct pair_side *side);
/** The node stops in order. */
void pair_side_stop(struct pair_side *side);
/** Registers node 2 in the side's cluster. With the side's own host as `second_host`, node 1 responds for it. */
void pair_side_write_second_node(struct pair_side *side, bool is_fenced);

/** One movement in either world; false when there is none to make. */
bool world_pair_step(struct world_pair *pair);
/** Lets time pass until the next deadline, but at most `ms`, and returns how much has passed. Only timers run. */
int64_t world_pair_advance(struct world_pair *pair, int64_t ms);
void world_pair_pass(struct world_pair *pair, int64_t ms);
/** Lets time pass until the next response is there; fails the test after a minute. */
struct stele_response pair_side_take(struct pair_side *side);
struct stele_response pair_side_ask(struct pair_side *side, struct stele_request request);

#endif
