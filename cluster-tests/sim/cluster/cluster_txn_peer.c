/* What the transactional producers and the auditor share of Kafka's protocol: connections and lookups. */
#include "cluster-tests/sim/cluster/cluster_txns.h"

#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

enum { STREAM_PEERS = 810, REQUEST_TIMEOUT_MS = 4000, IMPATIENT_MS = 300, LATE_US_MAX = 3000000 };

void cluster_peer_start(struct cluster_peer *peer, struct cluster *run, int number)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "x%d", number + 1);
    peer->run = run;
    stele_prng_init(&peer->prng, run->plan.seed, STREAM_PEERS + (uint64_t)number);
    for (int i = 0; i < CLUSTER_NODES_MAX; i++)
        peer->nodes[i].sim = &peer->sim;
    sim_client_start(&peer->sim, &run->world, name, cluster_peer_draw(peer, 1, 6000000));
    peer->sim.net.host = run->clients[number % run->client_count].sim.net.host;
}

void cluster_peer_back_off(struct cluster_peer *peer)
{
    sim_client_pause(&peer->sim, cluster_peer_draw(peer, 20000, 600000));
}

void cluster_peer_close(struct cluster_peer *peer)
{
    for (int i = 0; i < CLUSTER_NODES_MAX; i++)
        cluster_kafka_close(&peer->nodes[i]);
}

bool cluster_peer_call(struct cluster_peer *peer, int node, int16_t api_key, int16_t version, bool may_be_late,
                       const union kafka_request *request, union kafka_response *out_response)
{
    if (node < 0)
        return false;
    struct cluster_kafka *kafka = &peer->nodes[node];
    int64_t timeout_ms = REQUEST_TIMEOUT_MS;
    if (kafka->conn == NULL && !cluster_kafka_connect(kafka, peer->run->nodes[node].server.address, timeout_ms))
        return false;
    if (may_be_late && cluster_peer_misbehaves(peer, 20)) {
        cluster_kafka_hold(kafka, cluster_peer_draw(peer, 20000, LATE_US_MAX >> cluster_peer_draw(peer, 0, 5)));
        cluster_reach(peer->run, CLUSTER_POINT_TXN_HELD);
        timeout_ms = 10;
    }
    if (may_be_late && cluster_peer_misbehaves(peer, 3))
        timeout_ms = stele_min_i64(timeout_ms, IMPATIENT_MS);
    stele_arena_reset(&peer->arena);
    return cluster_kafka_call(kafka, &peer->arena, api_key, version, request, timeout_ms, out_response);
}

static int any_node(struct cluster_peer *peer)
{
    return (int)cluster_peer_draw(peer, 0, peer->run->node_count - 1);
}

int cluster_peer_coordinator(struct cluster_peer *peer, enum cluster_key_type type, const char *key)
{
    const union kafka_request request = {.find_coordinator = {.key = key, .key_type = (int8_t)type}};
    union kafka_response response;
    if (peer->coordinators[type] == 0 &&
        cluster_peer_call(peer, any_node(peer), KAFKA_FIND_COORDINATOR, 3, false, &request, &response) &&
        response.find_coordinator.error_code == 0)
        peer->coordinators[type] = response.find_coordinator.node_id;
    return peer->coordinators[type] - 1;
}

static bool describe(struct cluster_peer *peer, int node, int topic, int32_t partition, struct cluster_place *out_place)
{
    struct kafka_metadata_request_topics asked = {
        .name = topic >= CLUSTER_TOPICS_MAX ? cluster_internal_name(topic) : peer->run->book.topics[topic].name};
    const union kafka_request request = {.metadata = {.topics = &asked, .topics_count = 1}};
    union kafka_response response;
    *out_place = (struct cluster_place){.leader = -1};
    if (!cluster_peer_call(peer, node, KAFKA_METADATA, 12, false, &request, &response) ||
        response.metadata.topics_count != 1)
        return false;
    const struct kafka_metadata_response_topics *found = &response.metadata.topics[0];
    for (size_t i = 0; i < found->partitions_count; i++) {
        const struct kafka_metadata_response_partitions *it = &found->partitions[i];
        if (it->partition_index != partition || it->leader_id < 1)
            continue;
        *out_place = (struct cluster_place){
            .topic_id = found->topic_id, .leader = it->leader_id - 1, .leader_epoch = it->leader_epoch};
        for (size_t k = 0; k < it->replica_nodes_count; k++)
            out_place->replicas.ids[out_place->replicas.count++] = it->replica_nodes[k];
    }
    return out_place->leader >= 0;
}

bool cluster_peer_find_leader(struct cluster_peer *peer, int topic, int32_t partition, struct cluster_place *out_place)
{
    int *leader = &peer->leaders[topic][partition];
    int node = *leader > 0 ? *leader - 1 : any_node(peer);
    if (describe(peer, node, topic, partition, out_place) && out_place->leader != node) {
        node = out_place->leader;
        (void)describe(peer, node, topic, partition, out_place);
    }
    *leader = out_place->leader + 1;
    return out_place->leader == node;
}

bool cluster_peer_fetch_offset(struct cluster_peer *peer, int *out_txn, int64_t *out_offset)
{
    struct cluster *run = peer->run;
    const struct cluster_topic *input = &run->book.topics[0];
    const int32_t partition = 0;
    const int at_least = cluster_outcomes_last_copy(run->outcomes, CLUSTER_COPIER_ID);
    struct kafka_offset_fetch_request_topics asked = {input->name, &partition, 1};
    const union kafka_request request = {
        .offset_fetch = {
            .group_id = CLUSTER_COPIER_GROUP, .topics = &asked, .topics_count = 1, .require_stable = true}};
    union kafka_response response;
    const int node = cluster_peer_coordinator(peer, CLUSTER_GROUP_KEY, CLUSTER_COPIER_GROUP);
    if (!cluster_peer_call(peer, node, KAFKA_OFFSET_FETCH, 7, false, &request, &response) ||
        response.offset_fetch.error_code != 0) {
        peer->coordinators[CLUSTER_GROUP_KEY] = 0;
        return false;
    }
    const struct kafka_offset_fetch_response_partitions *got = &response.offset_fetch.topics[0].partitions[0];
    if (got->error_code != 0)
        return false;
    *out_txn = got->metadata == NULL ? 0 : (int)strtol(got->metadata, NULL, 10);
    *out_offset = got->committed_offset;
    sim_world_log(&run->world, "%s: the copier's offset on n%d is %lld, of transaction %d", peer->sim.process.name,
                  node + 1, (long long)*out_offset, *out_txn);
    cluster_outcomes_fetched(run->outcomes, CLUSTER_COPIER_ID, input->deletes > 0 && *out_txn == 0 ? 0 : at_least,
                             *out_txn, *out_offset);
    return true;
}
