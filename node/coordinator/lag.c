#include "node/coordinator/lag.h"

#include "base/sort.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { PART_MAX = 2000, TIMEOUT_MS = 2000 };

/* An offset of the query and the node that leads its partition. */
struct entry {
    int32_t leader_id;
    size_t at;
    const char *share_group_id; /* may be NULL */
};

/* One request to one node. */
struct part {
    struct stele_lag_query *query;
    const struct entry *entries;
    struct stele_offset_lag_partition partitions[];
};

static void set_lag(struct stele_group_offset *offset, const struct stele_offset_lag_result *result, int64_t now_ms)
{
    if (result->err != STELE_OK || result->high_watermark < 0)
        return;
    offset->high_watermark = result->high_watermark;
    if (offset->offset < 0) {
        offset->is_caught_up = result->log_start_offset >= result->high_watermark;
        return;
    }
    const int64_t finished = offset->share_count > 0 ? offset->shares->finished_records : 0;
    offset->lag_records = stele_max_i64(result->high_watermark - offset->offset - finished, 0);
    offset->is_caught_up = result->is_caught_up;
    offset->is_diverged = result->is_diverged;
    offset->epoch_end_offset = result->epoch_end_offset;
    if (result->is_caught_up || stele_max_i64(offset->offset, result->log_start_offset) >= result->high_watermark)
        offset->lag_ms = 0;
    else if (result->timestamp_ms >= 0)
        offset->lag_ms = stele_max_i64(now_ms - result->timestamp_ms, 0);
}

/* The leader's window is newer than the stored one, and has its locks. */
static void set_window(struct stele_arena *arena, struct stele_group_offset *offset,
                       const struct stele_offset_lag_result *result)
{
    struct stele_share_progress *window = result->share_count > 0 ? stele_arena_alloc(arena, sizeof(*window)) : NULL;
    if (window == NULL)
        return;
    *window = result->shares[0];
    window->start_holder = stele_arena_string(arena, window->start_holder, strlen(window->start_holder));
    window->message = stele_arena_string(arena, window->message, strlen(window->message));
    if (window->letter_topic != NULL)
        window->letter_topic = stele_arena_string(arena, window->letter_topic, strlen(window->letter_topic));
    if (window->start_holder == NULL || window->message == NULL)
        return;
    offset->shares = window;
    offset->share_count = 1;
}

static void part_done(struct stele_routed_call *call, const struct stele_answer *answer)
{
    const struct part *part = stele_routed_call_data(call);
    struct stele_lag_query *query = part->query;
    const size_t count = call->request.body.offset_lag.partition_count;
    const int64_t now_ms = stele_node_clock(call->shard->node, call->shard->env).timestamp_ms;
    if (answer != NULL && answer->response->body.offset_lag.result_count == count) {
        for (size_t i = 0; i < count; i++) {
            struct stele_group_offset *offset = &query->offsets[part->entries[i].at];
            set_lag(offset, &answer->response->body.offset_lag.results[i], now_ms);
            set_window(query->arena, offset, &answer->response->body.offset_lag.results[i]);
        }
    }
    if (query->calls.count == 0)
        query->done(query);
}

/* Without memory the lag stays unknown. */
static void begin_part(struct stele_shard *shard, struct stele_lag_query *query, const struct entry *entries,
                       size_t count)
{
    const size_t id_bytes = entries->share_group_id != NULL ? strlen(entries->share_group_id) + 1 : 0;
    struct stele_routed_call *call = stele_routed_call_new(
        shard, STELE_MEM_REQUEST, sizeof(struct part) + count * sizeof(struct stele_offset_lag_partition) + id_bytes);
    if (call == NULL)
        return;
    struct part *part = stele_routed_call_data(call);
    part->query = query;
    part->entries = entries;
    for (size_t i = 0; i < count; i++) {
        const struct stele_group_offset *offset = &query->offsets[entries[i].at];
        const bool has_epoch = offset->offset >= 0 && offset->leader_epoch >= 0 && entries->share_group_id == NULL;
        part->partitions[i] = (struct stele_offset_lag_partition){.topic_id = offset->topic_id,
                                                                  .partition = offset->partition,
                                                                  .offset = offset->offset,
                                                                  .checks_epoch = has_epoch,
                                                                  .leader_epoch = has_epoch ? offset->leader_epoch : 0};
    }
    call->request.header.api = STELE_API_OFFSET_LAG;
    call->request.body.offset_lag = (struct stele_offset_lag_request){
        .partitions = part->partitions,
        .partition_count = count,
        .share_group_id = id_bytes > 0 ? memcpy(&part->partitions[count], entries->share_group_id, id_bytes) : NULL};
    call->target.node_id = entries->leader_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = part_done;
    stele_routed_call_send(call, &query->calls);
}

/* An offset that Kafka's older formats stored has no topic id; it gets the current one. */
static int32_t leader_of(const struct stele_metadata_view *view, struct stele_group_offset *offset)
{
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(view, offset->topic);
    if (topic == NULL || offset->partition < 0 || (size_t)offset->partition >= topic->partition_count)
        return STELE_NO_NODE;
    if (stele_uuid_is_zero(&offset->topic_id))
        offset->topic_id = topic->topic_id;
    return topic->partitions[offset->partition].leader_id;
}

static const char *share_group_of(const struct stele_lag_query *query, size_t at)
{
    return query->group_ids != NULL && query->offsets[at].share_count > 0 ? query->group_ids[at]
                                                                          : query->share_group_id;
}

static int by_leader(const void *a, const void *b)
{
    const struct entry *left = a, *right = b;
    if (left->leader_id != right->leader_id)
        return left->leader_id < right->leader_id ? -1 : 1;
    if ((left->share_group_id == NULL) != (right->share_group_id == NULL))
        return left->share_group_id == NULL ? -1 : 1;
    return left->at < right->at ? -1 : left->at > right->at;
}

void stele_lag_measure(struct stele_shard *shard, struct stele_lag_query *query)
{
    const struct stele_metadata_view *view = stele_shard_view(shard);
    struct entry *entries = stele_arena_array(query->arena, query->count, sizeof(*entries));
    size_t count = entries != NULL ? query->count : 0;
    for (size_t i = 0; i < count; i++)
        entries[i] = (struct entry){
            .leader_id = leader_of(view, &query->offsets[i]), .at = i, .share_group_id = share_group_of(query, i)};
    if (count > 0)
        stele_sort(entries, count, sizeof(*entries), by_leader);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && end - first < PART_MAX && entries[end].leader_id == entries[first].leader_id &&
               entries[end].share_group_id == entries[first].share_group_id)
            end++;
        if (entries[first].leader_id != STELE_NO_NODE)
            begin_part(shard, query, &entries[first], end - first);
    }
    if (query->calls.count == 0)
        query->done(query);
}

void stele_lag_cancel(struct stele_lag_query *query)
{
    stele_routed_calls_cancel(&query->calls);
}
