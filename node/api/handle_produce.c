/* Produce: one operation a batch, each to the shard of its partition; answered when the last one is back. */
#include "node/access/quota_gate.h"
#include "node/api/services.h"
#include "node/partition/operation.h"
#include "node/partition/producer_budget.h"

struct produce {
    struct stele_server_call *call;
    struct produce_part *parts;
    size_t count, pending;
};

struct produce_part {
    struct stele_produce_op produce;
    struct produce *all;
};

static void release(struct stele_server_call *call)
{
    struct produce *all = call->state;
    for (size_t i = 0; i < all->count; i++) {
        stele_mem_free(call->shard->env->mem, all->parts[i].produce.message);
        /* Only when the node ends in the middle. */
        stele_buf_unref(all->parts[i].produce.validated.rebuilt);
        if (all->parts[i].produce.timer.fire != NULL)
            stele_timer_cancel(all->parts[i].produce.op.shard->wheel, &all->parts[i].produce.timer);
    }
}

static void fill(struct stele_produce_result *result, const struct stele_produce_op *produce)
{
    *result = (struct stele_produce_result){.err = produce->op.err,
                                            .message = produce->message != NULL ? produce->message : "",
                                            .topic_id = produce->op.topic_id,
                                            .partition = produce->op.number,
                                            .base_offset = -1,
                                            .log_append_time_ms = -1,
                                            .log_start_offset = -1,
                                            .current_leader_id = produce->op.current_leader_id,
                                            .current_leader_epoch = produce->op.current_leader_epoch};
    if (produce->op.err == STELE_REQUEST_TIMED_OUT && produce->message == NULL)
        result->message = "the request timed out before the batch was replicated or synced; it may be in the log";
    if (produce->op.err != STELE_OK)
        return;
    result->base_offset = produce->appended.first_offset;
    result->log_append_time_ms = produce->appended.log_append_time_ms;
    result->log_start_offset = produce->log_start_offset;
    result->durability = produce->durability;
}

/* The client that has added producers pays for the room that they take. */
static void settle_producers(const struct produce *all)
{
    struct stele_shard *shard = all->call->shard;
    char client[STELE_BUDGET_CLIENT_BYTES];
    int64_t added = 0, refused = 0;
    for (size_t i = 0; i < all->count; i++) {
        added += all->parts[i].produce.is_new_producer;
        refused += all->parts[i].produce.is_over_budget;
    }
    if (refused == 0 && (added == 0 || stele_budget_has_room(shard->env->mem, STELE_BUDGET_PRODUCERS, 0)))
        return;
    (void)stele_server_call_client(all->call, client);
    if (refused > 0)
        stele_budget_note(shard->env, STELE_BUDGET_PRODUCERS, STELE_BUDGET_REFUSED, refused, client);
    stele_producer_budget_enforce(shard, client);
}

static void answer(struct produce *all)
{
    struct stele_server_call *call = all->call;
    struct stele_produce_result *results = stele_arena_array(&call->arena, all->count, sizeof(*results));
    struct stele_hints hints = {.count = 0};
    bool has_error = false;
    settle_producers(all);
    if (results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    for (size_t i = 0; i < all->count; i++) {
        fill(&results[i], &all->parts[i].produce);
        if (results[i].err == STELE_OUT_OF_ORDER_SEQUENCE_NUMBER && call->session->is_kafka) /* for kafka_deposed.h */
            results[i].current_leader_epoch = all->parts[i].produce.op.served_epoch;
        has_error = has_error || results[i].err != STELE_OK;
        stele_nodes_add_hint(call->shard->nodes, &call->arena, call->session->listener->name,
                             results[i].current_leader_id, &hints);
    }
    call->response.body.produce = (struct stele_produce_response){
        .results = results, .result_count = all->count, .nodes = hints.items, .node_count = hints.count};
    stele_quota_settle(call, 0);
    if (call->request.body.produce.acks == 0) {
        /* There is no answer that could carry an error: closing tells the client to look again. */
        call->has_no_answer = true;
        call->close_why = has_error ? "a Produce request with acks=0 failed" : NULL;
    }
    stele_server_call_done(call);
}

const struct stele_refused_records *stele_produce_refused_records(const struct stele_server_call *call, size_t index)
{
    const struct produce *all = call->state;
    return &all->parts[index].produce.validated.refused;
}

static void part_done(struct stele_op *op)
{
    struct produce_part *part = STELE_CONTAINER_OF(op, struct produce_part, produce.op);
    stele_stages_raise(&part->all->call->stages, &op->stages);
    if (--part->all->pending == 0)
        answer(part->all);
}

static bool adds_up(const struct stele_server_call *call)
{
    const struct stele_produce_request *request = &call->request.body.produce;
    uint64_t bytes = 0;
    for (size_t i = 0; i < request->partition_count; i++)
        bytes += request->partitions[i].records_bytes;
    return bytes == call->records_bytes;
}

void stele_handle_produce(struct stele_server_call *call)
{
    const struct stele_produce_request *request = &call->request.body.produce;
    struct produce *all = stele_arena_alloc(&call->arena, sizeof(*all));
    if (call->batches == NULL && !adds_up(call)) {
        stele_server_call_fail(call, "the record sizes of a Produce request do not match its frame");
        return;
    }
    if (all == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    all->call = call;
    all->parts = stele_arena_array(&call->arena, request->partition_count, sizeof(*all->parts));
    if (all->parts == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    all->count = request->partition_count;
    stele_server_call_charge(call, 0);
    call->state = all;
    call->release = release;
    all->pending = all->count + 1; /* one for this function: an operation may end at once */
    uint8_t *bytes = call->records;
    for (size_t i = 0; i < all->count; i++) {
        struct stele_produce_op *produce = &all->parts[i].produce;
        all->parts[i].all = all;
        produce->op = (struct stele_op){.home = call->shard,
                                        .origin = call->session,
                                        .topic_id = request->partitions[i].topic_id,
                                        .number = request->partitions[i].partition,
                                        .leader_epoch = -1,
                                        .run = stele_partition_produce,
                                        .done = part_done};
        produce->acks = request->acks;
        produce->transactional_id = request->transactional_id;
        produce->is_txn_v1 = request->is_txn_v1;
        produce->timeout_ms = request->timeout_ms;
        produce->bytes = call->batches != NULL ? call->batches[i] : bytes;
        produce->count = request->partitions[i].records_bytes;
        if (call->batches == NULL)
            bytes += produce->count;
        stele_op_submit(&produce->op);
    }
    if (--all->pending == 0)
        answer(all);
}
