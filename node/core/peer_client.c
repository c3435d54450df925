#include "node/core/peer_client.h"

#include "base/guard.h"
#include "node/core/context.h"

#include <stdio.h>

enum { TIMEOUT_MS = 2000, NO_TIMEOUT_MS = 1000000, REPLICA_SET_UP_MS_MAX = 5000, IN_FLIGHT_MAX = 16 };
enum { TXN_TIMEOUT_MS = 4000, TXN_IN_FLIGHT_MAX = 1024 };

struct lane_rule {
    char client_id[20];
    enum stele_mem_tag tag;
    int64_t request_timeout_ms, backoff_ms, backoff_max_ms;
    int32_t in_flight_max;
};

static const struct lane_rule lane_rules[STELE_LANE_COUNT] = {
    [STELE_LANE_QUORUM] = {"peer", STELE_MEM_METADATA, TIMEOUT_MS, 20, 250, IN_FLIGHT_MAX},
    [STELE_LANE_FORWARD] = {"forward", STELE_MEM_METADATA, NO_TIMEOUT_MS, 20, 250, 1},
    [STELE_LANE_REPLICA] = {"replica", STELE_MEM_REPLICATION, 0, 20, 1000, IN_FLIGHT_MAX},
    [STELE_LANE_PROBE] = {"probe", STELE_MEM_METADATA, TIMEOUT_MS, 20, 250, 1},
    [STELE_LANE_SHARED] = {"coordinator", STELE_MEM_COORDINATOR, TIMEOUT_MS, 50, 500, IN_FLIGHT_MAX},
    [STELE_LANE_ADMISSION] = {"txn-admit", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 20, 100, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_MARKER] = {"txn-markers", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 20, 100, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_MIRROR] = {"mirror", STELE_MEM_MIRRORS, TXN_TIMEOUT_MS, 50, 500, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_SHARE] = {"share-state", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 20, 100, TXN_IN_FLIGHT_MAX},
    [STELE_LANE_LETTERS] = {"dead-letters", STELE_MEM_COORDINATOR, TXN_TIMEOUT_MS, 50, 500, IN_FLIGHT_MAX}};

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

/* NULL: the link's node is not known. */
static const struct stele_known_node *node_of(const struct stele_link *link)
{
    return stele_nodes_find(STELE_CONTAINER_OF(link->group, struct stele_lane, group)->shard->nodes, link->node_id);
}

static void known_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    const struct stele_known_node *known = node_of(link);
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", known != NULL ? known->peer_address : "");
}

void stele_peer_link_init(struct stele_link *link, struct stele_shard *shard, enum stele_peer_lane lane,
                          int32_t node_id)
{
    stele_link_init(link, stele_peer_lane(shard, lane));
    link->node_id = node_id;
    link->next_address = known_address;
}

void stele_peer_link_check(struct stele_link *link)
{
    const struct stele_known_node *known = node_of(link);
    if (known != NULL && STELE_GUARD(1558))
        stele_link_expire(link, known->stale_ms);
}

void stele_peer_client_abandon(struct stele_shard *shard)
{
    for (int i = 0; i < STELE_LANE_COUNT; i++)
        shard->peers.lanes[i].group.is_net_gone = true;
}

void stele_peer_client_deinit(struct stele_shard *shard)
{
    for (int i = 0; i < STELE_LANE_COUNT; i++) {
        if (shard->peers.lanes[i].shard != NULL)
            stele_link_group_deinit(&shard->peers.lanes[i].group);
    }
}
