/* The inside of a node. Only the files beside this one, and tests, may include it. */
#ifndef STELE_NODE_NODE_STRUCT_H
#define STELE_NODE_NODE_STRUCT_H

#include "coordinator/common/ledger.h"
#include "node/api/start_topics.h"
#include "node/controller.h"
#include "node/node.h"

struct stele_node {
    struct stele_node_context context;
    struct stele_controller control;
    struct stele_ledger txn_ledger;
    struct stele_start_topics start_topics;
    struct stele_list asks; /* observations for the host (node_status.c) */
};

/** At the end of the node: observations that the host asked for and that never came home. */
void stele_node_asks_free(struct stele_node *node);

#endif
