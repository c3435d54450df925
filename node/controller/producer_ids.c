#include "node/controller/producer_ids.h"

enum { BLOCK_IDS = 1000 };

static void give(struct stele_producer_ids *ids);

static void respond_first(struct stele_producer_ids *ids, enum stele_err err, int64_t producer_id)
{
    struct stele_producer_id_request *request =
        STELE_CONTAINER_OF(ids->asking.next, struct stele_producer_id_request, link);
    stele_list_remove(&request->link);
    request->done(request, err, producer_id);
}

static void refuse_all(struct stele_producer_ids *ids, enum stele_err err)
{
    while (!stele_list_is_empty(&ids->asking))
        respond_first(ids, err, -1);
}

static void block_taken(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_producer_ids *ids = STELE_CONTAINER_OF(turn, struct stele_producer_ids, turn);
    ids->is_taking = false;
    if (err != STELE_OK) {
        refuse_all(ids, err);
        return;
    }
    ids->epoch = ids->active->epoch;
    ids->end = ids->taken_end;
    ids->next = ids->end - BLOCK_IDS;
    give(ids);
}

/* From the image with everything that was committed before: what another controller took lies below. */
static void take_block(struct stele_active_turn *turn)
{
    struct stele_producer_ids *ids = STELE_CONTAINER_OF(turn, struct stele_producer_ids, turn);
    ids->taken_end = ids->active->mlog->image.next_producer_id + BLOCK_IDS;
    enum stele_err err =
        stele_active_add(turn, &(struct stele_metadata_record){.kind = STELE_METADATA_PRODUCER_IDS,
                                                               .u.producer_ids = {.next_producer_id = ids->taken_end}});
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    ids->is_taking = false;
    refuse_all(ids, err);
}

static void give(struct stele_producer_ids *ids)
{
    if (!ids->active->is_active || ids->active->epoch != ids->epoch)
        ids->next = ids->end; /* another leads, or did: what was left of the block is left for good */
    while (ids->next < ids->end && !stele_list_is_empty(&ids->asking))
        respond_first(ids, STELE_OK, ids->next++);
    if (stele_list_is_empty(&ids->asking) || ids->is_taking)
        return;
    ids->is_taking = true;
    ids->turn = (struct stele_active_turn){.begin = take_block, .done = block_taken};
    stele_active_take(ids->active, &ids->turn);
}

void stele_producer_ids_take(struct stele_producer_ids *ids, struct stele_producer_id_request *request)
{
    stele_list_push(&ids->asking, &request->link);
    give(ids);
}

void stele_producer_ids_init(struct stele_producer_ids *ids, struct stele_active *active)
{
    *ids = (struct stele_producer_ids){.active = active};
    stele_list_init(&ids->asking);
}

void stele_producer_ids_deinit(struct stele_producer_ids *ids)
{
    stele_active_drop(&ids->turn);
}
