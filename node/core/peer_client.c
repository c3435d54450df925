#include "node/core/peer_client.h"

#include "node/core/context.h"

#include <stdio.h>

enum { TIMEOUT_MS = 2000, NO_TIMEOUT_MS = 1000000, REPLICA_SET_UP_MS_MAX = 5000, IN_FLIGHT_MAX = 16 };
enum { TXN_TIMEOUT_MS = 4000, TXN_IN_FLIGHT_MAX = 1024 };

struct lane_rule {
    char client_id[12];
    enum stele_mem_tag tag;
    int64_t request_timeout_ms, backoff_ms, backoff_max_ms;
    int32_t in_flight_max;
};

static const struct lane_rule lane_rules[STELE_LANE_COUNT] = {
    [STELE_LANE_QUORUM] = {"peer", STELE_MEM_METADATA, TIMEOUT_MS, 20, 250, IN_FLIGHT_MAX},
    [STELE_LANE_FORWARD] = {"forward", STELE_MEM_METADATA, NO_TIMEOUT_MS, 20, 250, 1},
    [STELE_LANE_REPLICA] = {"replica", STELE_MEM_REPLICATION, 0, 20, 1000, IN_FLIGHT_MAX},
    [STELE_LANE_SHARED] = {"coordinator", STELE_MEM_COORDINATOR, TIMEOUT_MS, 50, 500, IN_FLIGHT_MAX},
    [STELE_LANE_ADMISSION] = {"txn-admit", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 20, 100, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_MARKER] = {"txn-markers", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 20, 100, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_MIRROR] = {"mirror", STELE_MEM_MIRRORS, TXN_TIMEOUT_MS, 50, 500, TXN_IN_FLIGHT_MAX}};

struct shared_link {
    struct stele_list all;
    struct stele_link link;
};

static struct shared_link *shared_at(struct stele_list *at)
{
    return STELE_CONTAINER_OF(at, struct shared_link, all);
}

void stele_peer_client_init(struct stele_shard *shard)
{
    stele_list_init(&shard->peers.shared);
}

struct stele_link_group *stele_peer_lane(struct stele_shard *shard, enum stele_peer_lane lane)
{
    struct stele_link_group *group = &shard->peers.lanes[lane].group;
    const struct lane_rule *rule = &lane_rules[lane];
    const struct stele_node_context *node = shard->node;
    if (shard->peers.lanes[lane].shard != NULL)
        return group;
    stele_link_group_init(group, shard->env, shard->net, rule->tag);
    shard->peers.lanes[lane].shard = shard;
    group->wheel = shard->wheel;
    group->credentials = &node->login.own;
    group->client_id = rule->client_id;
    group->software_name = "steled";
    group->role = STELE_ROLE_NODE;
    group->node_id = node->node_id;
    group->cluster_id = node->cluster_id;
    group->request_timeout_ms = rule->request_timeout_ms;
    group->set_up_timeout_ms = TIMEOUT_MS;
    group->backoff_ms = rule->backoff_ms;
    group->backoff_max_ms = rule->backoff_max_ms;
    group->in_flight_max = rule->in_flight_max;
    if (lane == STELE_LANE_REPLICA) {
        group->request_timeout_ms = node->limits.replica_timeout_ms;
        group->set_up_timeout_ms = stele_min_i64(node->limits.replica_timeout_ms, REPLICA_SET_UP_MS_MAX);
    }
    return group;
}

static void known_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    const struct stele_shard *shard = STELE_CONTAINER_OF(link->group, struct stele_lane, group)->shard;
    const struct stele_known_node *known = stele_nodes_find(shard->nodes, link->node_id);
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", known != NULL ? known->peer_address : "");
}

void stele_peer_link_init(struct stele_link *link, struct stele_shard *shard, enum stele_peer_lane lane,
                          int32_t node_id)
{
    stele_link_init(link, stele_peer_lane(shard, lane));
    link->node_id = node_id;
    link->next_address = known_address;
}

struct stele_link *stele_peer_lane_link(struct stele_shard *shard, enum stele_peer_lane lane, int32_t node_id)
{
    struct stele_list *all = &shard->peers.shared;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        if (shared_at(at)->link.node_id == node_id && shared_at(at)->link.group == &shard->peers.lanes[lane].group)
            return &shared_at(at)->link;
    }
    struct shared_link *shared = stele_mem_alloc(shard->env->mem, STELE_MEM_COORDINATOR, sizeof(*shared));
    if (shared == NULL)
        return NULL;
    stele_peer_link_init(&shared->link, shard, lane, node_id);
    stele_list_push(all, &shared->all);
    return &shared->link;
}

struct stele_link *stele_peer_client_link(struct stele_shard *shard, int32_t node_id)
{
    return stele_peer_lane_link(shard, STELE_LANE_SHARED, node_id);
}

void stele_peer_client_stop(struct stele_shard *shard)
{
    for (struct stele_list *at = shard->peers.shared.next; at != &shard->peers.shared; at = at->next)
        stele_link_close(&shared_at(at)->link);
}

void stele_peer_client_abandon(struct stele_shard *shard)
{
    if (shard->env == NULL)
        return;
    for (int i = 0; i < STELE_LANE_COUNT; i++)
        shard->peers.lanes[i].group.is_net_gone = true;
    while (!stele_list_is_empty(&shard->peers.shared)) {
        struct shared_link *shared = shared_at(shard->peers.shared.next);
        stele_list_remove(&shared->all);
        stele_link_abandon(&shared->link);
        stele_mem_free(shard->env->mem, shared);
    }
}

void stele_peer_client_deinit(struct stele_shard *shard)
{
    for (int i = 0; i < STELE_LANE_COUNT; i++) {
        if (shard->peers.lanes[i].shard != NULL)
            stele_link_group_deinit(&shard->peers.lanes[i].group);
    }
}
