/* The topics that a host has a node create at its start (stele_node_create_topics). */
#ifndef STELE_NODE_CORE_START_TOPIC_LIST_H
#define STELE_NODE_CORE_START_TOPIC_LIST_H

#include "base/err.h"

#include <stdbool.h>

struct stele_start_topic {
    const char *name;
    int32_t partition_count, replication_factor;
    const char *cleanup_policy; /* NULL: the default */

    /* Results; zero before. */
    struct stele_error error; /* why the topic does not exist; OK if it does, and then the rest is set */
    int32_t found_partition_count, found_replication_factor;
    bool lacks_cleanup_policy;
};

struct stele_start_topic_list {
    struct stele_start_topic *topics;
    size_t count;
    int64_t timeout_ms; /* no request begins later; one that is under way may take 10 s more */
    /* On the control shard, never from inside the call. It is not called once the node has stopped serving. */
    void (*done)(void *arg);
    void *arg;
    bool is_done; /* a result */
};

#endif
