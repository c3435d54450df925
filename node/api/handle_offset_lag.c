/* OffsetLag: what a coordinator needs from a partition's leader to compute lag. */
#include "node/api/services.h"
#include "node/coordinator/offset_lookup.h"

struct offset_lag {
    struct stele_offset_lookup lookup;
    struct stele_server_call *call;
};

static void release(struct stele_server_call *call)
{
    struct offset_lag *lag = call->state;
    stele_offset_lookup_drop(&lag->lookup);
}

static void looked_up(struct stele_offset_lookup *lookup)
{
    struct stele_server_call *call = STELE_CONTAINER_OF(lookup, struct offset_lag, lookup)->call;
    call->response.body.offset_lag =
        (struct stele_offset_lag_response){.results = lookup->results, .result_count = lookup->count};
    stele_server_call_done(call);
}

void stele_handle_offset_lag(struct stele_server_call *call)
{
    const struct stele_offset_lag_request *request = &call->request.body.offset_lag;
    if (request->partition_count > STELE_OFFSET_LOOKUP_MAX) {
        stele_server_call_fail(call, "an OffsetLag request names more than 10,000 partitions");
        return;
    }
    struct offset_lag *lag = stele_arena_alloc(&call->arena, sizeof(*lag));
    struct stele_offset_lag_result *results =
        stele_arena_array(&call->arena, request->partition_count, sizeof(*results));
    if (lag == NULL || results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    lag->call = call;
    lag->lookup = (struct stele_offset_lookup){.home = call->shard,
                                               .partitions = request->partitions,
                                               .results = results,
                                               .count = request->partition_count,
                                               .done = looked_up};
    call->state = lag;
    call->release = release;
    stele_offset_lookup_begin(&lag->lookup);
}
