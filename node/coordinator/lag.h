/* Measures the lag of committed offsets by asking the leaders of their partitions. The offsets are one snapshot of the
 * coordinator and the high watermarks are read after it. The requests use the shard's shared links, so a slow disk
 * delays neither votes nor replication. Everything here runs on one data shard. */
#ifndef STELE_NODE_COORDINATOR_LAG_H
#define STELE_NODE_COORDINATOR_LAG_H

#include "node/core/shard.h"

struct stele_lag_client {
    struct stele_shard *shard;
    struct stele_list parts; /* requests in flight, local ones included */
    bool is_stopped;
};

/** Lives in the caller's memory until `done`. */
struct stele_lag_query {
    struct stele_arena *arena;          /* for scratch memory */
    struct stele_group_offset *offsets; /* their lag fields are set; they stay -1 if the leader does not respond */
    size_t count;
    void (*done)(struct stele_lag_query *query); /* within about 2 s; perhaps from inside stele_lag_measure */

    size_t pending; /* private */
};

void stele_lag_client_init(struct stele_lag_client *client, struct stele_shard *shard);
void stele_lag_measure(struct stele_lag_client *client, struct stele_lag_query *query);
/** Cancels the requests. Queries end soon. */
void stele_lag_client_stop(struct stele_lag_client *client);
/** When the node is freed, before the queries are. No `done` is called. */
void stele_lag_client_deinit(struct stele_lag_client *client);

#endif
