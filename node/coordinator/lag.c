#include "node/coordinator/lag.h"

#include "base/sort.h"
#include "node/coordinator/offset_lookup.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { TIMEOUT_MS = 2000, BACKOFF_MS = 50, BACKOFF_MS_MAX = 500, PART_MAX = 2000 };

struct peer {
    struct stele_list all;
    struct stele_lag_client *client;
    int32_t node_id;
    struct stele_link link;
};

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
    struct peer *peer; /* NULL: this node */
    struct stele_call call;
    struct stele_offset_lookup lookup;
};

static struct peer *peer_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct peer, all);
}

/* Connections. */

static void arm(struct stele_lag_client *client)
{
    int64_t deadline_ms = INT64_MAX;
    for (struct stele_list *at = client->peers.next; at != &client->peers; at = at->next)
        deadline_ms = stele_min_i64(deadline_ms, stele_link_deadline(&peer_at(at)->link));
    if (deadline_ms == INT64_MAX || client->is_stopped)
        stele_timer_cancel(client->shard->wheel, &client->timer);
    else
        stele_shard_arm(client->shard, &client->timer, deadline_ms);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_lag_client *client = STELE_CONTAINER_OF(timer, struct stele_lag_client, timer);
    for (struct stele_list *at = client->peers.next; at != &client->peers; at = at->next)
        stele_link_tick(&peer_at(at)->link, stele_env_mono_ms(client->shard->env));
    arm(client);
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    const struct peer *peer = STELE_CONTAINER_OF(link, struct peer, link);
    const struct stele_known_node *known = stele_nodes_find(peer->client->shard->nodes, peer->node_id);
    link->node_id = peer->node_id;
    out_address[0] = 0;
    if (known != NULL)
        memcpy(out_address, known->peer_address, STELE_ADDRESS_BYTES);
}

static void link_changed(struct stele_link *link, enum stele_err err)
{
    (void)err;
    arm(STELE_CONTAINER_OF(link, struct peer, link)->client);
}

static struct peer *peer_to(struct stele_lag_client *client, int32_t node_id)
{
    for (struct stele_list *at = client->peers.next; at != &client->peers; at = at->next) {
        if (peer_at(at)->node_id == node_id)
            return peer_at(at);
    }
    struct peer *peer = stele_mem_alloc(client->shard->env->mem, STELE_MEM_COORDINATOR, sizeof(*peer));
    if (peer == NULL)
        return NULL;
    peer->client = client;
    peer->node_id = node_id;
    stele_link_init(&peer->link, &client->group);
    peer->link.next_address = next_address;
    peer->link.changed = link_changed;
    stele_list_push(&client->peers, &peer->all);
    return peer;
}

/* Queries. */

static void set_lag(struct stele_group_offset *offset, const struct stele_offset_lag_result *result, int64_t now_ms)
{
    if (result->err != STELE_OK || result->high_watermark < 0)
        return;
    offset->high_watermark = result->high_watermark;
    if (offset->offset < 0)
        return;
    offset->lag_records = stele_max_i64(result->high_watermark - offset->offset, 0);
    if (stele_max_i64(offset->offset, result->log_start_offset) >= result->high_watermark)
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
    part->peer = peer_to(part->client, part->entries->leader_id);
    part->call.done = call_done;
    return part->peer != NULL && stele_link_call(&part->peer->link, &part->call, &request, NULL) == STELE_OK;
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
    arm(client);
    if (query->pending == 0)
        query->done(query);
}

void stele_lag_client_init(struct stele_lag_client *client, struct stele_shard *shard)
{
    struct stele_link_group *group = &client->group;
    *client = (struct stele_lag_client){.shard = shard};
    stele_list_init(&client->peers);
    stele_list_init(&client->parts);
    stele_timer_init(&client->timer, timer_fired);
    stele_link_group_init(group, shard->env, shard->net, STELE_MEM_COORDINATOR);
    group->credentials = &shard->node->login.own;
    group->client_id = "coordinator";
    group->software_name = "steled";
    group->role = STELE_ROLE_NODE;
    group->node_id = shard->node->node_id;
    group->cluster_id = shard->node->cluster_id;
    group->request_timeout_ms = group->set_up_timeout_ms = TIMEOUT_MS;
    group->backoff_ms = BACKOFF_MS;
    group->backoff_max_ms = BACKOFF_MS_MAX;
    group->in_flight_max = 16;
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
        stele_link_cancel(&part->peer->link, &part->call);
        end_part(part, NULL);
    }
    for (struct stele_list *at = client->peers.next; at != &client->peers; at = at->next)
        stele_link_drop(&peer_at(at)->link);
    arm(client);
}

void stele_lag_client_deinit(struct stele_lag_client *client)
{
    for (struct stele_list *at = client->parts.next; at != &client->parts; at = at->next)
        stele_offset_lookup_drop(&STELE_CONTAINER_OF(at, struct part, link)->lookup);
    while (!stele_list_is_empty(&client->peers)) {
        struct peer *peer = peer_at(client->peers.next);
        stele_list_remove(&peer->all);
        stele_link_abandon(&peer->link);
        stele_mem_free(client->shard->env->mem, peer);
    }
    stele_timer_cancel(client->shard->wheel, &client->timer);
    stele_link_group_deinit(&client->group);
}
