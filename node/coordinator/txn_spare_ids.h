/* Producer ids that a data shard has fetched from the active controller ahead of their use, because a step of the
 * transaction coordinator cannot wait for one. Nothing is fetched before the first id is wanted. Call these functions
 * on that shard. */
#ifndef STELE_NODE_COORDINATOR_TXN_SPARE_IDS_H
#define STELE_NODE_COORDINATOR_TXN_SPARE_IDS_H

#include "node/broker/forward.h"
#include "node/controller/producer_ids.h"

enum { STELE_SPARE_IDS_LOW = 48, STELE_SPARE_IDS_FETCH = 16 };

/** Where ids come from. Both belong to the control shard. */
struct stele_id_source {
    struct stele_forward *forward;
    struct stele_producer_ids *controller;
};

struct stele_spare_ids {
    struct stele_shard *shard;
    struct stele_id_source source;
    void (*arrived)(struct stele_spare_ids *spare); /* a fetch or a pause has ended, perhaps without an id */

    int64_t ids[STELE_SPARE_IDS_LOW + STELE_SPARE_IDS_FETCH]; /* oldest first */
    int count;
    struct stele_timer pause; /* armed after a fetch has failed */
    bool is_fetching, is_stopped;

    /* The control shard's while `is_fetching`. */
    struct stele_id_fetch {
        struct stele_task task;
        struct stele_forward_ask ask;
        struct stele_request request;
        struct stele_response response;
        struct stele_arena arena;
        struct stele_producer_id_request local;
        int64_t ids[STELE_SPARE_IDS_FETCH];
        int count;
    } fetch;
};

/** `spare` must be zeroed. */
void stele_spare_ids_init(struct stele_spare_ids *spare, struct stele_shard *shard, struct stele_id_source source,
                          void (*arrived)(struct stele_spare_ids *spare));
/** The next id, or -1. Starts a fetch if few are left. */
int64_t stele_spare_ids_peek(struct stele_spare_ids *spare);
/** The id that peek returned is used. */
void stele_spare_ids_pop(struct stele_spare_ids *spare);
/** Starts no more fetches. `arrived` is called when the one under way has ended. */
void stele_spare_ids_stop(struct stele_spare_ids *spare);
/** When the node is freed, after the peer clients of all shards are abandoned and before the sessions are freed. */
void stele_spare_ids_deinit(struct stele_spare_ids *spare);

#endif
