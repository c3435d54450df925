/* HoldWrites: one operation for each partition (node/partition/partition_handover.h). */
#include "node/api/services.h"
#include "node/partition/operation.h"
#include "replication/write_hold.h"

struct part {
    struct stele_handover_op handover;
    struct stele_server_call *call; /* its state counts the parts that have not ended */
    struct stele_hold_writes_result *result;
};

static void count_down(struct stele_server_call *call)
{
    size_t *pending = call->state;
    if (--*pending == 0)
        stele_server_call_done(call);
}

static void part_done(struct stele_op *op)
{
    const struct part *part = STELE_CONTAINER_OF(op, struct part, handover.op);
    part->result->err = op->err;
    count_down(part->call);
}

void stele_handle_hold_writes(struct stele_server_call *call)
{
    const struct stele_hold_writes_request *request = &call->request.body.hold_writes;
    const size_t count = request->partition_count;
    if (count > STELE_HELD_PARTITIONS_MAX || request->timeout_ms < 0 ||
        request->timeout_ms > STELE_HANDOVER_WAIT_MS_MAX) {
        stele_server_call_fail(call, "HoldWrites takes up to 1024 partitions, and a timeout from 0 to 5000 ms");
        return;
    }
    size_t *pending = stele_arena_alloc(&call->arena, sizeof(*pending));
    struct part *parts = stele_arena_array(&call->arena, count, sizeof(*parts));
    struct stele_hold_writes_result *results = stele_arena_array(&call->arena, count, sizeof(*results));
    if (pending == NULL || parts == NULL || results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    stele_server_call_charge(call, 0);
    call->response.body.hold_writes = (struct stele_hold_writes_response){.results = results, .result_count = count};
    call->state = pending;
    *pending = count + 1; /* an operation may end at once */
    for (size_t i = 0; i < count; i++) {
        const struct stele_held_partition *held = &request->partitions[i];
        parts[i] = (struct part){.handover = {.op = {.home = call->shard,
                                                     .topic_id = held->topic_id,
                                                     .number = held->partition,
                                                     .leader_epoch = -1,
                                                     .run = stele_partition_prepare_handover,
                                                     .done = part_done},
                                              .successor_id = held->successor_id,
                                              .wait_ms = request->timeout_ms},
                                 .call = call,
                                 .result = &results[i]};
        stele_op_submit(&parts[i].handover.op);
    }
    count_down(call);
}
