#include "node/coordinator/lag.h"

#include "base/sort.h"
#include "node/coordinator/offset_lookup.h"
#include "node/metadata/metadata_view.h"

enum { PART_MAX = 2000 };

/* An offset of the query and the node that leads its partition. */
struct entry {
    int32_t leader_id;
    size_t at;
};

/* One request to one node. */
struct part {
    struct stele_list link;
    struct stele_lag_client *client;
    struct stele_lag_query *query;
    const struct entry *entries;
    size_t count;
    struct stele_link *peer; /* NULL: this node */
    struct stele_call call;
    struct stele_offset_lookup lookup;
};

static void set_lag(struct stele_group_offset *offset, const struct stele_offset_lag_result *result, int64_t now_ms)
{
    if (result->err != STELE_OK || result->high_watermark < 0)
        return;
    offset->high_watermark = result->high_watermark;
    if (offset->offset < 0)
        return;
    offset->lag_records = stele_max_i64(result->high_watermark - offset->offset, 0);
    offset->is_caught_up = result->is_caught_up;
    if (result->is_caught_up || stele_max_i64(offset->offset, result->log_start_offset) >= result->high_watermark)
        offset->lag_ms = 0;
    else if (result->timestamp_ms >= 0)
        offset->lag_ms = stele_max_i64(now_ms - result->timestamp_ms, 0);
}

/* `results` is NULL if the node did not respond. */
static void end_part(struct part *part, const struct stele_offset_lag_result *results)
{
    struct stele_shard *shard = part->client->shard;
    struct stele_lag_query *query = part->query;
    int64_t now_ms = stele_node_clock(shard->node, shard->env).timestamp_ms;
    for (size_t i = 0; results != NULL && i < part->count; i++)
        set_lag(&query->offsets[part->entries[i].at], &results[i], now_ms);
    stele_list_remove(&part->link);
    if (--query->pending == 0)
        query->done(query);
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct part *part = STELE_CONTAINER_OF(call, struct part, call);
    const struct stele_offset_lag_response *response = err == STELE_OK ? &answer->response->body.offset_lag : NULL;
    end_part(part, response != NULL && response->result_count == part->count ? response->results : NULL);
}

static void lookup_done(struct stele_offset_lookup *lookup)
{
    end_part(STELE_CONTAINER_OF(lookup, struct part, lookup), lookup->results);
}

static bool send_part(struct part *part, const struct stele_offset_lag_partition *partitions)
{
    struct stele_shard *shard = part->client->shard;
    if (part->entries->leader_id == shard->node->node_id) {
        part->lookup = (struct stele_offset_lookup){
            .home = shard,
            .partitions = partitions,
            .results = stele_arena_array(part->query->arena, part->count, sizeof(*part->lookup.results)),
            .count = part->count,
            .done = lookup_done};
        if (part->lookup.results != NULL)
            stele_offset_lookup_begin(&part->lookup);
        return part->lookup.results != NULL;
    }
    struct stele_request request = {.header = {.api = STELE_API_OFFSET_LAG},
                                    .body.offset_lag = {.partitions = partitions, .partition_count = part->count}};
    part->peer = stele_peer_client_link(shard, part->entries->leader_id);
    part->call.done = call_done;
    return part->peer != NULL && stele_link_call(part->peer, &part->call, &request, NULL) == STELE_OK;
}

/* Without memory the lag stays unknown. */
static void begin_part(struct stele_lag_client *client, struct stele_lag_query *query, const struct entry *entries,
                       size_t count)
{
    struct part *part = stele_arena_alloc(query->arena, sizeof(*part));
    struct stele_offset_lag_partition *partitions = stele_arena_array(query->arena, count, sizeof(*partitions));
    if (part == NULL || partitions == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        const struct stele_group_offset *offset = &query->offsets[entries[i].at];
        partitions[i] = (struct stele_offset_lag_partition){
            .topic_id = offset->topic_id, .partition = offset->partition, .offset = offset->offset};
    }
    *part = (struct part){.client = client, .query = query, .entries = entries, .count = count};
    if (!send_part(part, partitions))
        return;
    stele_list_push(&client->parts, &part->link);
    query->pending++;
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

static int by_leader(const void *a, const void *b)
{
    const struct entry *left = a, *right = b;
    if (left->leader_id != right->leader_id)
        return left->leader_id < right->leader_id ? -1 : 1;
    return left->at < right->at ? -1 : left->at > right->at;
}

void stele_lag_measure(struct stele_lag_client *client, struct stele_lag_query *query)
{
    const struct stele_metadata_view *view = stele_shard_view(client->shard);
    struct entry *entries = client->is_stopped ? NULL : stele_arena_array(query->arena, query->count, sizeof(*entries));
    size_t count = entries != NULL ? query->count : 0;
    for (size_t i = 0; i < count; i++)
        entries[i] = (struct entry){.leader_id = leader_of(view, &query->offsets[i]), .at = i};
    if (count > 0)
        stele_sort(entries, count, sizeof(*entries), by_leader);
    query->pending = 0;
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && end - first < PART_MAX && entries[end].leader_id == entries[first].leader_id)
            end++;
        if (entries[first].leader_id != STELE_NO_NODE)
            begin_part(client, query, &entries[first], end - first);
    }
    if (query->pending == 0)
        query->done(query);
}

void stele_lag_client_init(struct stele_lag_client *client, struct stele_shard *shard)
{
    *client = (struct stele_lag_client){.shard = shard};
    stele_list_init(&client->parts);
}

static struct part *first_remote_part(struct stele_lag_client *client)
{
    for (struct stele_list *at = client->parts.next; at != &client->parts; at = at->next) {
        struct part *part = STELE_CONTAINER_OF(at, struct part, link);
        if (part->peer != NULL)
            return part;
    }
    return NULL;
}

void stele_lag_client_stop(struct stele_lag_client *client)
{
    client->is_stopped = true;
    /* Cancelling a call can end others. */
    for (struct part *part = first_remote_part(client); part != NULL; part = first_remote_part(client)) {
        stele_link_cancel(part->peer, &part->call);
        end_part(part, NULL);
    }
}

void stele_lag_client_deinit(struct stele_lag_client *client)
{
    for (struct stele_list *at = client->parts.next; at != &client->parts; at = at->next)
        stele_offset_lookup_drop(&STELE_CONTAINER_OF(at, struct part, link)->lookup);
}
