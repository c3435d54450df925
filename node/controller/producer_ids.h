/* Gives out producer ids on the active controller. They come from a block that was committed to the metadata log
 * before, so that none is given twice, also after a crash. What a crash leaves of a block is never given. Call these
 * functions on the control shard. */
#ifndef STELE_NODE_CONTROLLER_PRODUCER_IDS_H
#define STELE_NODE_CONTROLLER_PRODUCER_IDS_H

#include "node/controller/active.h"

struct stele_producer_ids {
    struct stele_active *active;
    int64_t next, end;        /* what is left of the block */
    struct stele_list asking; /* for the next block */
    bool is_taking;
    struct stele_active_turn turn;
    int64_t taken_end; /* of the block that is being taken */
    int32_t epoch;     /* in which this node led when it took the block */
};

/** Lives in the caller's memory until `done`. When the node is freed before that, the caller removes `link`. */
struct stele_producer_id_request {
    struct stele_list link;
    /* Perhaps from inside stele_producer_ids_take. Errors: those of struct stele_active_turn; the id is -1 then. */
    void (*done)(struct stele_producer_id_request *request, enum stele_err err, int64_t producer_id);
};

void stele_producer_ids_init(struct stele_producer_ids *ids, struct stele_active *active);
/** Before the active controller is freed. */
void stele_producer_ids_deinit(struct stele_producer_ids *ids);
void stele_producer_ids_take(struct stele_producer_ids *ids, struct stele_producer_id_request *request);

#endif
