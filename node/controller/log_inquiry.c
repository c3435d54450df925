#include "node/controller/log_inquiry.h"

#include "base/guard.h"
#include "node/controller/active.h"
#include "node/core/context.h"

enum { PARTITIONS_MAX = 256, TIMEOUT_MS = 2000 }; /* of one request */

/* One request to one node. It covers the inquiry's partitions from `first` to `end` that have a replica there. */
struct node_ask {
    struct stele_log_inquiry *inquiry;
    int32_t node_id;
    int64_t node_epoch;
    size_t first, end;
    struct stele_describe_log_partition partitions[PARTITIONS_MAX];
};

static struct stele_asked_log *log_of(struct stele_asked_partition *partition, int32_t node_id)
{
    for (int32_t i = 0; i < partition->nodes.count; i++) {
        if (partition->nodes.ids[i] == node_id)
            return &partition->logs[i];
    }
    return NULL;
}

static int64_t missing_tail(const struct stele_described_log *log)
{
    int64_t end = log->log_end_offset;
    for (size_t i = log->damaged_count; i > 0; i--) {
        if (log->damaged[i - 1].first_offset < end && log->damaged[i - 1].last_offset >= end - 1)
            end = log->damaged[i - 1].first_offset;
    }
    return log->log_end_offset - stele_max_i64(end, log->log_start_offset);
}

static void take(struct node_ask *ask, struct stele_asked_log *log, const struct stele_described_log *described)
{
    struct stele_log_inquiry *inquiry = ask->inquiry;
    if (described->err != STELE_OK)
        return;
    struct stele_epoch_start *entries = stele_arena_array(inquiry->arena, described->epoch_count, sizeof(*entries));
    if (entries == NULL && described->epoch_count > 0) {
        inquiry->has_no_memory = true;
        return;
    }
    for (size_t i = 0; i < described->epoch_count; i++)
        entries[i] = (struct stele_epoch_start){.epoch = described->epochs[i].epoch,
                                                .start_offset = described->epochs[i].start_offset};
    *log = (struct stele_asked_log){
        .is_there = true,
        .node_epoch = ask->node_epoch,
        .leader_epoch = described->leader_epoch,
        .log = {.node_id = ask->node_id,
                .start_offset = described->log_start_offset,
                .end_offset = described->log_end_offset,
                .high_watermark = stele_max_i64(described->high_watermark, described->refetch_end_offset),
                .synced_offset = described->synced_offset,
                .is_damaged = described->damaged_count > 0,
                .is_refetching = described->refetch_end_offset > described->log_end_offset,
                .missing_tail = missing_tail(described),
                .lost_end_offset = STELE_GUARD(1590) ? described->lost_end_offset : 0,
                .epochs = entries,
                .epoch_count = (int32_t)described->epoch_count}};
}

static void take_all(struct node_ask *ask, const struct stele_describe_log_response *response)
{
    struct stele_log_inquiry *inquiry = ask->inquiry;
    size_t at = 0;
    for (size_t i = ask->first; i < ask->end && at < response->log_count; i++) {
        struct stele_asked_partition *partition = &inquiry->partitions[i];
        struct stele_asked_log *log = log_of(partition, ask->node_id);
        if (log == NULL)
            continue;
        const struct stele_described_log *described = &response->logs[at++];
        if (described->partition == partition->number && stele_uuid_equal(&described->topic_id, &partition->topic_id))
            take(ask, log, described);
    }
}

static void ask_node(struct stele_log_inquiry *inquiry, int32_t node_id, int64_t node_epoch, size_t first);

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct node_ask *ask = stele_routed_call_data(call);
    struct stele_log_inquiry *inquiry = ask->inquiry;
    if (answer != NULL) {
        take_all(ask, &answer->response->body.describe_log);
        ask_node(inquiry, ask->node_id, ask->node_epoch, ask->end);
    }
    if (inquiry->calls.count > 0)
        return;
    /* A stop has cancelled requests, and no election may rest on the responses that came sooner. */
    for (size_t i = 0; i < inquiry->count && stele_shard_is_stopped(call->shard); i++) {
        for (int32_t k = 0; k < inquiry->partitions[i].nodes.count; k++)
            inquiry->partitions[i].logs[k].is_there = false;
    }
    inquiry->done(inquiry);
}

static void ask_node(struct stele_log_inquiry *inquiry, int32_t node_id, int64_t node_epoch, size_t first)
{
    while (first < inquiry->count && log_of(&inquiry->partitions[first], node_id) == NULL)
        first++;
    if (first == inquiry->count)
        return;
    struct stele_routed_call *call =
        stele_routed_call_new(inquiry->active->shard, STELE_MEM_METADATA, sizeof(struct node_ask));
    if (call == NULL) {
        inquiry->has_no_memory = true;
        return;
    }
    struct node_ask *ask = stele_routed_call_data(call);
    size_t count = 0;
    *ask = (struct node_ask){.inquiry = inquiry, .node_id = node_id, .node_epoch = node_epoch, .first = first};
    for (ask->end = first; ask->end < inquiry->count && count < PARTITIONS_MAX; ask->end++) {
        struct stele_asked_partition *partition = &inquiry->partitions[ask->end];
        if (log_of(partition, node_id) != NULL)
            ask->partitions[count++] =
                (struct stele_describe_log_partition){.topic_id = partition->topic_id, .partition = partition->number};
    }
    call->request.header.api = STELE_API_DESCRIBE_LOG;
    call->request.body.describe_log = (struct stele_describe_log_request){
        .partitions = ask->partitions, .partition_count = count, .with_epochs = true};
    call->target.node_id = node_id;
    call->lane = STELE_LANE_SHARED;
    /* A round ends with its slowest call, and an election can need several rounds. */
    const bool is_unreachable = stele_nodes_is_silent(inquiry->active->shard->nodes, node_id) &&
                                stele_registry_fitness(&inquiry->active->registry, node_id,
                                                       &inquiry->partitions[first].nodes) == STELE_UNFIT_UNREACHABLE;
    call->timeout_ms = is_unreachable ? STELE_REACH_PROBE_MS : TIMEOUT_MS;
    call->done = responded;
    stele_routed_call_send(call, &inquiry->calls);
}

void stele_log_inquiry_add(struct stele_log_inquiry *inquiry, const struct stele_uuid *topic_id, int32_t number,
                           const struct stele_partition_state *state)
{
    struct stele_asked_partition *partition = &inquiry->partitions[inquiry->count++];
    partition->topic_id = *topic_id;
    partition->number = number;
    partition->partition_epoch = state->partition_epoch;
    partition->nodes = state->replicas;
}

void stele_log_inquiry_begin(struct stele_log_inquiry *inquiry)
{
    const struct stele_registry *registry = &inquiry->active->registry;
    for (int32_t i = 0; i < registry->count; i++) {
        const struct stele_node_registration *node = stele_registry_at(registry, i);
        if (stele_registry_is_active_node(registry, node->node_id))
            ask_node(inquiry, node->node_id, node->node_epoch, 0);
    }
    if (inquiry->calls.count == 0)
        inquiry->done(inquiry);
}

void stele_log_inquiry_drop(struct stele_log_inquiry *inquiry)
{
    stele_routed_calls_cancel(&inquiry->calls);
}
