/* Markers for partitions that this node leads: from a transaction's coordinator, or forced by an operator. */
#include "node/api/services.h"
#include "node/coordinator/txn_marker_delivery.h"

enum { TIMEOUT_MS_MAX = 10000 };

struct marker_call {
    struct stele_marker_delivery delivery;
    struct stele_server_call *call;
};

static struct stele_server_call *call_of(struct stele_marker_delivery *delivery)
{
    return STELE_CONTAINER_OF(delivery, struct marker_call, delivery)->call;
}

static void release(struct stele_server_call *call)
{
    stele_marker_delivery_drop(call->state);
}

static void deliver(struct stele_server_call *call, struct stele_marker_delivery delivery)
{
    struct marker_call *marker_call = stele_arena_alloc(&call->arena, sizeof(*marker_call));
    delivery.home = call->shard;
    delivery.results = stele_arena_array(&call->arena, delivery.count, sizeof(*delivery.results));
    if (marker_call == NULL || delivery.results == NULL || delivery.partitions == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *marker_call = (struct marker_call){.delivery = delivery, .call = call};
    call->state = &marker_call->delivery;
    call->release = release;
    stele_server_call_charge(call, stele_marker_delivery_bytes(delivery.count));
    stele_marker_delivery_begin(&marker_call->delivery);
}

static bool is_producer(int64_t producer_id, int32_t producer_epoch)
{
    return producer_id >= 0 && producer_epoch >= 0 && producer_epoch <= INT16_MAX;
}

static void markers_delivered(struct stele_marker_delivery *delivery)
{
    struct stele_server_call *call = call_of(delivery);
    call->response.body.txn_markers =
        (struct stele_txn_markers_response){.results = delivery->results, .result_count = delivery->count};
    stele_server_call_done(call);
}

/* The sender may have learned of feature level 6 before this node, so the level is not checked. */
void stele_handle_txn_markers(struct stele_server_call *call)
{
    const struct stele_txn_markers_request *request = &call->request.body.txn_markers;
    if (!is_producer(request->producer_id, request->producer_epoch) || request->coordinator_epoch < 0 ||
        request->partition_count == 0 || request->partition_count > STELE_MARKER_PARTITIONS_MAX) {
        stele_server_call_fail(call, "a TxnMarkers request lacks a producer or a coordinator, or 1 to 1000 partitions");
        return;
    }
    deliver(call, (struct stele_marker_delivery){
                      .marker = {.producer_id = request->producer_id,
                                 .producer_epoch = (int16_t)request->producer_epoch,
                                 .is_commit = request->is_commit,
                                 .is_epoch_raised = request->is_epoch_raised,
                                 .ticket = {.coordinator_epoch = request->coordinator_epoch,
                                            .offset = request->ticket_offset},
                                 .txn_first_offset = -1},
                      .timeout_ms = (int32_t)stele_min_i64(stele_max_i64(request->timeout_ms, 1), TIMEOUT_MS_MAX),
                      .partitions = request->partitions,
                      .count = request->partition_count,
                      .done = markers_delivered});
}

static void respond_abort(struct stele_server_call *call, enum stele_err err, const char *message)
{
    call->response.body.abort_hanging_txn = (struct stele_abort_hanging_txn_response){.err = err, .message = message};
    stele_server_call_done(call);
}

static void abort_delivered(struct stele_marker_delivery *delivery)
{
    const enum stele_err err = delivery->results[0].err;
    respond_abort(call_of(delivery), err, err == STELE_OK ? "" : stele_marker_delivery_message(delivery, 0));
}

void stele_handle_abort_hanging_txn(struct stele_server_call *call)
{
    const struct stele_abort_hanging_txn_request *request = &call->request.body.abort_hanging_txn;
    if (call->shard->node->feature_level < STELE_FEATURE_TRANSACTIONS) {
        respond_abort(call, STELE_UNSUPPORTED_VERSION,
                      "transactions need feature level 6: upgrade every node, then run: stele cluster level 6");
        return;
    }
    if (!is_producer(request->producer_id, request->producer_epoch)) {
        respond_abort(call, STELE_INVALID_REQUEST,
                      "the producer id or epoch is out of range: use those that DescribeProducers shows");
        return;
    }
    struct stele_marker_partition *partition = stele_arena_alloc(&call->arena, sizeof(*partition));
    if (partition != NULL)
        *partition = (struct stele_marker_partition){
            .topic_id = request->topic_id, .partition = request->partition, .leader_epoch = -1};
    deliver(call, (struct stele_marker_delivery){.marker = {.producer_id = request->producer_id,
                                                            .producer_epoch = (int16_t)request->producer_epoch,
                                                            .ticket.coordinator_epoch = request->coordinator_epoch,
                                                            .is_forced = true,
                                                            .txn_first_offset = request->txn_first_offset},
                                                 .timeout_ms = TIMEOUT_MS_MAX,
                                                 .partitions = partition,
                                                 .count = 1,
                                                 .done = abort_delivered});
}
