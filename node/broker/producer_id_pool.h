/* The producer ids that this node holds, so that it can start producers without a controller. It fetches blocks from
 * the active controller ahead of need. Call these functions on the control shard.
 *
 * Invariants
 *  1. The controller commits a block to the metadata log before it responds, and gives it to one request.
 *  2. The pool is only in memory. What a stop, a crash or a lost response leaves of a block is never given.
 *  3. A broker that reaches a controller holds at least STELE_POOL_IDS_LOW ids. A controller of release 0.6 or older
 *     gives one id for each request, and the broker then holds STELE_POOL_BLOCKS. A dedicated controller fetches only
 *     when a request waits. */
#ifndef STELE_NODE_BROKER_PRODUCER_ID_POOL_H
#define STELE_NODE_BROKER_PRODUCER_ID_POOL_H

#include "node/call/routed_call.h"
#include "node/quorum/metadata_log.h"

enum { STELE_POOL_IDS_LOW = 900, STELE_POOL_BLOCKS = 64 };

struct stele_producer_id_block {
    int64_t next, end;
};

struct stele_producer_id_pool {
    struct stele_shard *shard;
    const struct stele_metadata_log *mlog;
    struct stele_producer_id_block blocks[STELE_POOL_BLOCKS]; /* oldest first; none is empty */
    int block_count;
    int64_t id_count;
    int32_t quorum_epoch;      /* when the latest block arrived */
    struct stele_list waiting; /* requests; only while the pool is empty and a fetch is under way */
    bool is_fetching;
    struct stele_timer pause; /* armed after a fetch has failed */
};

/** Lives in the caller's memory until `done`. When the node is freed before that, the caller removes `link`. */
struct stele_producer_id_request {
    struct stele_list link;
    /** Perhaps from inside stele_producer_id_pool_take. After an error the id is -1, and `error` is borrowed. Errors:
     * NOT_CONTROLLER, and whatever kept the controller from committing a block. */
    void (*done)(struct stele_producer_id_request *request, const struct stele_error *error, int64_t producer_id);
};

void stele_producer_id_pool_init(struct stele_producer_id_pool *pool, const struct stele_metadata_log *mlog);
void stele_producer_id_pool_deinit(struct stele_producer_id_pool *pool);
/** Starts a fetch if few ids are left. Call it when the node begins to serve, and when the quorum's leader changes. */
void stele_producer_id_pool_look(struct stele_producer_id_pool *pool);
/** If the pool is empty, the request waits for one fetch, unless the pool is stranded. */
void stele_producer_id_pool_take(struct stele_producer_id_pool *pool, struct stele_producer_id_request *request);
/** Whether this node knows that it reaches no controller, so that an empty pool stays empty. */
bool stele_producer_id_pool_is_stranded(const struct stele_producer_id_pool *pool);

#endif
