/* Markers for partitions that this node leads: from a transaction's coordinator, or forced by an operator. A marker for
 * __consumer_offsets goes through the group coordinator, and any other straight to its partition. */
#include "node/api/services.h"
#include "node/coordinator/group_markers.h"
#include "node/coordinator/txn_marker_sender.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { TIMEOUT_MS_MAX = 10000 };

struct delivery {
    struct stele_txn_marker marker;
    int32_t timeout_ms;
    size_t count;
    void (*respond)(const struct delivery *delivery);

    struct stele_server_call *call;
    struct stele_marker_result *results; /* with the errors of struct stele_marker_op */
    struct part *parts;
    size_t pending;
};

struct part {
    struct delivery *delivery;
    bool is_for_log;
    union {
        struct stele_marker_op log;
        struct stele_group_marker group;
    } u;
};

static void count_down(struct delivery *delivery)
{
    if (--delivery->pending == 0)
        delivery->respond(delivery);
}

static void part_done(struct part *part, enum stele_err err)
{
    struct delivery *delivery = part->delivery;
    delivery->results[part - delivery->parts].err = err;
    count_down(delivery);
}

static void log_done(struct stele_op *op)
{
    part_done(STELE_CONTAINER_OF(op, struct part, u.log.produce.op), op->err);
}

static void group_done(struct stele_group_marker *marker)
{
    part_done(STELE_CONTAINER_OF(marker, struct part, u.group), marker->err);
}

static void submit(struct part *part, const struct stele_marker_partition *partition)
{
    const struct delivery *delivery = part->delivery;
    const struct stele_metadata_topic *topic =
        stele_metadata_view_topic_of(stele_shard_view(delivery->call->shard), &partition->topic_id);
    if (topic == NULL) {
        part_done(part, STELE_UNKNOWN_TOPIC_ID);
    } else if (partition->partition < 0 || (size_t)partition->partition >= topic->partition_count) {
        part_done(part, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (!topic->is_internal) {
        part->is_for_log = true;
        part->u.log.marker = delivery->marker;
        part->u.log.produce.timeout_ms = delivery->timeout_ms;
        part->u.log.produce.op = (struct stele_op){.home = delivery->call->shard,
                                                   .origin = part,
                                                   .topic_id = partition->topic_id,
                                                   .number = partition->partition,
                                                   .leader_epoch = partition->leader_epoch,
                                                   .run = stele_partition_mark,
                                                   .done = log_done};
        stele_op_submit(&part->u.log.produce.op);
    } else if (strcmp(topic->name, STELE_OFFSETS_TOPIC_NAME) == 0) {
        part->u.group =
            (struct stele_group_marker){.home = delivery->call->shard,
                                        .key = {.topic_id = partition->topic_id, .number = partition->partition},
                                        .leader_epoch = partition->leader_epoch,
                                        .timeout_ms = delivery->timeout_ms,
                                        .marker = delivery->marker,
                                        .done = group_done};
        stele_group_marker_submit(&part->u.group);
    } else {
        part_done(part, STELE_INVALID_TOPIC_EXCEPTION);
    }
}

static void release(struct stele_server_call *call)
{
    struct delivery *delivery = call->state;
    for (size_t i = 0; i < delivery->count; i++) {
        struct stele_produce_op *produce = &delivery->parts[i].u.log.produce;
        if (!delivery->parts[i].is_for_log)
            continue;
        stele_mem_free(call->shard->env->mem, produce->message);
        if (delivery->pending > 0 && produce->timer.fire != NULL) /* the node is freed in the middle */
            stele_timer_cancel(produce->op.shard->wheel, &produce->timer);
    }
    stele_mem_free(call->shard->env->mem, delivery->parts);
}

/* Without memory for the parts, every result is COORDINATOR_NOT_AVAILABLE. */
static void deliver(struct stele_server_call *call, const struct stele_marker_partition *partitions,
                    struct delivery wanted)
{
    struct delivery *delivery = stele_arena_alloc(&call->arena, sizeof(*delivery));
    wanted.results = stele_arena_array(&call->arena, wanted.count, sizeof(*wanted.results));
    if (delivery == NULL || wanted.results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *delivery = wanted;
    delivery->call = call;
    delivery->parts = stele_mem_array(call->shard->env->mem, STELE_MEM_REQUEST, wanted.count, sizeof(struct part));
    delivery->pending = 1; /* for this function: a part may end at once */
    call->state = delivery;
    call->release = delivery->parts != NULL ? release : NULL;
    stele_server_call_charge(call, wanted.count * sizeof(struct part));
    for (size_t i = 0; i < wanted.count; i++) {
        delivery->results[i].err = STELE_COORDINATOR_NOT_AVAILABLE;
        if (delivery->parts == NULL)
            continue;
        delivery->pending++;
        delivery->parts[i].delivery = delivery;
        submit(&delivery->parts[i], &partitions[i]);
    }
    count_down(delivery);
}

static bool is_producer(int64_t producer_id, int32_t producer_epoch)
{
    return producer_id >= 0 && producer_epoch >= 0 && producer_epoch <= INT16_MAX;
}

static void markers_delivered(const struct delivery *delivery)
{
    struct stele_server_call *call = delivery->call;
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
    deliver(
        call, request->partitions,
        (struct delivery){
            .marker = {.producer_id = request->producer_id,
                       .producer_epoch = (int16_t)request->producer_epoch,
                       .is_commit = request->is_commit,
                       .is_epoch_raised = request->is_epoch_raised,
                       .ticket = {.coordinator_epoch = request->coordinator_epoch, .offset = request->ticket_offset},
                       .txn_first_offset = -1},
            .timeout_ms = (int32_t)stele_min_i64(stele_max_i64(request->timeout_ms, 1), TIMEOUT_MS_MAX),
            .count = request->partition_count,
            .respond = markers_delivered});
}

static void respond_abort(struct stele_server_call *call, enum stele_err err, const char *message)
{
    call->response.body.abort_hanging_txn = (struct stele_abort_hanging_txn_response){.err = err, .message = message};
    stele_server_call_done(call);
}

static void abort_delivered(const struct delivery *delivery)
{
    const enum stele_err err = delivery->results[0].err;
    const struct part *part = delivery->parts;
    const char *message = part != NULL && part->is_for_log ? part->u.log.produce.message : NULL;
    respond_abort(delivery->call, err, err == STELE_OK ? "" : message != NULL ? message : stele_err_text(err));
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
    const struct stele_marker_partition partition = {
        .topic_id = request->topic_id, .partition = request->partition, .leader_epoch = -1};
    deliver(call, &partition,
            (struct delivery){.marker = {.producer_id = request->producer_id,
                                         .producer_epoch = (int16_t)request->producer_epoch,
                                         .ticket.coordinator_epoch = request->coordinator_epoch,
                                         .is_forced = true,
                                         .txn_first_offset = request->txn_first_offset},
                              .timeout_ms = TIMEOUT_MS_MAX,
                              .count = 1,
                              .respond = abort_delivered});
}
