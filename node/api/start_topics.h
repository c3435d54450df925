/* Creates the topics that a node's host wants to exist before it reports that the node is ready. Every node of a
 * cluster may do so with the same list, at every start. Runs on the control shard.
 *
 * Invariants
 *  1. A topic has succeeded only when it is in this node's image. One that exists is never changed.
 *  2. One request is under way at a time, and a topic that has to wait holds up no other. */
#ifndef STELE_NODE_API_START_TOPICS_H
#define STELE_NODE_API_START_TOPICS_H

#include "node/api/auto_create.h"

struct stele_start_topic_list;

/** All zero before begin. */
struct stele_start_topics {
    struct stele_start_topic_list *list; /* NULL: it is not under way */
    struct stele_services *services;
    size_t at; /* the next topic of this pass over the list */
    int64_t began_ms;
    struct stele_timer timer;
    struct stele_arena arena; /* of the response */
    struct stele_setting_pair policy;
    struct stele_auto_create create;
};

/** Once, on a node that serves. `list` is that of node/core/start_topic_list.h. */
void stele_start_topics_begin(struct stele_start_topics *start, struct stele_services *services,
                              struct stele_start_topic_list *list);
/** When the node is freed: `done` is not called. Also safe if it has ended or never began. */
void stele_start_topics_drop(struct stele_start_topics *start);

#endif
