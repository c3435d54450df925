#include "node/coordinator/txn_spare_ids.h"

#include "base/check.h"
#include "node/core/context.h"

#include <string.h>

enum { RETRY_MS = 50, TIMEOUT_MS = 30000 };

static void request_id(struct stele_spare_ids *spare);

static void fetch_if_low(struct stele_spare_ids *spare)
{
    if (spare->count > STELE_SPARE_IDS_LOW || spare->wanted > 0 || stele_shard_is_stopped(spare->shard) ||
        stele_timer_is_armed(&spare->pause))
        return;
    spare->wanted = STELE_SPARE_IDS_FETCH;
    request_id(spare);
}

static void fetch_failed(struct stele_spare_ids *spare)
{
    spare->wanted = 0;
    stele_shard_arm(spare->shard, &spare->pause, stele_env_mono_ms(spare->shard->env) + RETRY_MS);
}

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_spare_ids *spare = *(struct stele_spare_ids **)stele_routed_call_data(call);
    if (answer == NULL || answer->response->body.init_producer_id.err != STELE_OK) {
        fetch_failed(spare);
    } else {
        spare->ids[spare->count++] = answer->response->body.init_producer_id.producer_id;
        if (--spare->wanted > 0) {
            request_id(spare);
            return;
        }
    }
    fetch_if_low(spare);
    spare->arrived(spare);
}

static void request_id(struct stele_spare_ids *spare)
{
    struct stele_routed_call *call =
        stele_routed_call_new(spare->shard, STELE_MEM_COORDINATOR, sizeof(struct stele_spare_ids *));
    if (call == NULL) {
        fetch_failed(spare);
        return;
    }
    *(struct stele_spare_ids **)stele_routed_call_data(call) = spare;
    call->request.header.api = STELE_API_INIT_PRODUCER_ID;
    call->request.body.init_producer_id =
        (struct stele_init_producer_id_request){.producer_id = -1, .producer_epoch = -1};
    call->target.node_id = spare->shard->node->node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    stele_routed_call_send(call, NULL);
}

static void pause_ended(struct stele_timer *timer)
{
    struct stele_spare_ids *spare = STELE_CONTAINER_OF(timer, struct stele_spare_ids, pause);
    spare->arrived(spare);
}

int64_t stele_spare_ids_peek(struct stele_spare_ids *spare)
{
    fetch_if_low(spare);
    return spare->count > 0 ? spare->ids[0] : -1;
}

void stele_spare_ids_pop(struct stele_spare_ids *spare)
{
    STELE_ASSERT(spare->count > 0);
    spare->count--;
    memmove(spare->ids, spare->ids + 1, (size_t)spare->count * sizeof(*spare->ids));
}

void stele_spare_ids_init(struct stele_spare_ids *spare, struct stele_shard *shard,
                          void (*arrived)(struct stele_spare_ids *spare))
{
    spare->shard = shard;
    spare->arrived = arrived;
    stele_timer_init(&spare->pause, pause_ended);
}

void stele_spare_ids_deinit(struct stele_spare_ids *spare)
{
    stele_timer_cancel(spare->shard->wheel, &spare->pause);
}
