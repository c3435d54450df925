/* Producer ids that a data shard has fetched from its node's pool ahead of their use, because a step of the transaction
 * coordinator cannot wait for one. Nothing is fetched before the first id is wanted. Call these functions
 * on that shard. */
#ifndef STELE_NODE_COORDINATOR_TXN_SPARE_IDS_H
#define STELE_NODE_COORDINATOR_TXN_SPARE_IDS_H

#include "node/call/routed_call.h"

enum { STELE_SPARE_IDS_LOW = 4, STELE_SPARE_IDS_FETCH = 16 };

struct stele_spare_ids {
    struct stele_shard *shard;
    void (*arrived)(struct stele_spare_ids *spare); /* a fetch or a pause has ended, perhaps without an id */

    int64_t ids[STELE_SPARE_IDS_LOW + STELE_SPARE_IDS_FETCH]; /* oldest first */
    int count;
    int wanted;               /* by the fetch that is under way, which requests them one at a time */
    struct stele_timer pause; /* armed after a fetch has failed */
};

/** `spare` must be zeroed. */
void stele_spare_ids_init(struct stele_spare_ids *spare, struct stele_shard *shard,
                          void (*arrived)(struct stele_spare_ids *spare));
/** The next id, or -1. Starts a fetch if few are left. */
int64_t stele_spare_ids_peek(struct stele_spare_ids *spare);
/** The id that peek returned is used. */
void stele_spare_ids_pop(struct stele_spare_ids *spare);
/** When the node is freed. */
void stele_spare_ids_deinit(struct stele_spare_ids *spare);

#endif
