#include "doctor/test/sample_facts.h"

#include <string.h>

static const char *const hosts[] = {"n1", "n2", "n3"}, *const addresses[] = {"n1:7835", "n2:7835", "n3:7835"};
static const char *const topic_names[] = {"logs", "orders"};
static const int32_t all_nodes[] = {1, 2, 3};

void sample_set_metric(struct sample_node *node, const char *name, int64_t value)
{
    size_t at = 0;
    while (at < node->status.metric_count && strcmp(node->metrics[at].name, name) != 0)
        at++;
    node->metrics[at] = (struct stele_node_metric){.name = name, .value = value};
    node->status.metric_count += at == node->status.metric_count;
}

void sample_set_setting(struct sample_node *node, const char *name, const char *value, enum stele_setting_origin origin)
{
    node->setting_rows[node->settings.setting_count++] =
        (struct stele_described_setting){.name = name, .value = value, .origin = origin};
}

static void init_replicas(struct sample_node *node, int32_t id)
{
    for (int i = 0; i < SAMPLE_TOPICS * SAMPLE_PARTITIONS; i++)
        node->replicas[i] = (struct stele_replica_health){.topic = topic_names[i / SAMPLE_PARTITIONS],
                                                          .partition = i % SAMPLE_PARTITIONS,
                                                          .is_open = true,
                                                          .min_isr = i % SAMPLE_PARTITIONS + 1 == id ? 2 : 0,
                                                          .log_start_offset = 1000,
                                                          .log_end_offset = 11000,
                                                          .bytes = 10 * SAMPLE_GIB,
                                                          .segments = 11,
                                                          .recent_ms = SAMPLE_HOUR_MS,
                                                          .recent_bytes = SAMPLE_GIB / 16,
                                                          .is_deleting = true,
                                                          .retention_ms = 168 * SAMPLE_HOUR_MS,
                                                          .retention_bytes = -1,
                                                          .segment_ms = 168 * SAMPLE_HOUR_MS,
                                                          .segment_bytes = SAMPLE_GIB,
                                                          .segment_index_bytes = 10 << 20,
                                                          .index_interval_bytes = 4096};
    node->health = (struct stele_replica_health_response){.replicas = node->replicas,
                                                          .replica_count = STELE_ARRAY_LEN(node->replicas)};
}

static void init_node(struct sample *sample, int32_t id)
{
    static const struct stele_api_range apis[] = {{.api = STELE_API_REPLICA_HEALTH}};
    struct sample_node *node = &sample->of[id - 1];
    node->hello = (struct stele_hello_response){.software_version = "0.4.0", .apis = apis, .api_count = 1};
    node->quorum = sample->quorum;
    node->settings.settings = node->setting_rows;
    node->directories[0] = (struct stele_node_directory){
        .path = "/data", .free_bytes = 100 * SAMPLE_GIB, .reserve_bytes = 64 << 20, .partition_count = 4};
    node->status = (struct stele_node_status_response){.uptime_ms = SAMPLE_HOUR_MS,
                                                       .connection_count = 20,
                                                       .memory_bytes = SAMPLE_GIB,
                                                       .directories = node->directories,
                                                       .directory_count = 1,
                                                       .metrics = node->metrics};
    sample_set_metric(node, "stele_client_descriptors", 10);
    sample_set_metric(node, "stele_client_descriptors_limit", 400);
    sample_set_metric(node, "stele_process_descriptors_limit", 1024);
    sample_set_metric(node, "stele_process_id", 70 + id);
    sample_set_metric(node, "stele_page_cache_limit_bytes", 4 * SAMPLE_GIB);
    init_replicas(node, id);
    node->listeners[0] = (struct stele_listener_address){.name = "PLAINTEXT", .host = hosts[id - 1], .port = 7835};
    sample->voters[id - 1] = (struct stele_described_voter){.node_id = id, .host = hosts[id - 1], .port = 7835};
    sample->members[id - 1] =
        (struct stele_described_node){.node_id = id, .rack = "", .listeners = node->listeners, .listener_count = 1};
    sample->endpoints[id - 1] = (struct stele_doctor_endpoint){
        .address = addresses[id - 1], .is_bootstrap = true, .node_id = id, .cluster_id = "ours"};
    sample->nodes[id - 1] = (struct stele_doctor_node){.id = id,
                                                       .address = addresses[id - 1],
                                                       .has_clock = true,
                                                       .hello = &node->hello,
                                                       .quorum = &node->quorum,
                                                       .cluster = &sample->cluster,
                                                       .settings = &node->settings,
                                                       .status = &node->status,
                                                       .replicas = &node->health};
}

static void init_topics(struct sample *sample)
{
    for (int32_t i = 0; i < SAMPLE_TOPICS; i++) {
        sample->topics[i] = (struct stele_described_topic){
            .name = topic_names[i], .partitions = sample->partitions[i], .partition_count = SAMPLE_PARTITIONS};
        for (int32_t k = 0; k < SAMPLE_PARTITIONS; k++)
            sample->partitions[i][k] = (struct stele_described_partition){.partition = k,
                                                                          .leader_id = k + 1,
                                                                          .replicas = all_nodes,
                                                                          .replica_count = SAMPLE_NODES,
                                                                          .isr = all_nodes,
                                                                          .isr_count = SAMPLE_NODES};
    }
    sample->topic_list = (struct stele_describe_topic_response){.topics = sample->topics, .topic_count = SAMPLE_TOPICS};
}

void sample_init(struct sample *sample)
{
    memset(sample, 0, sizeof(*sample));
    sample->quorum =
        (struct stele_describe_quorum_response){.leader_id = 1, .voters = sample->voters, .voter_count = SAMPLE_NODES};
    sample->cluster = (struct stele_describe_cluster_response){.nodes = sample->members, .node_count = SAMPLE_NODES};
    for (int32_t id = 1; id <= SAMPLE_NODES; id++)
        init_node(sample, id);
    init_topics(sample);
    for (int32_t k = 0; k < SAMPLE_PARTITIONS; k++)
        sample->offsets[k] =
            (struct stele_group_offset){.topic = "orders", .partition = k, .offset = 11000, .high_watermark = 11000};
    sample->description = (struct stele_describe_group_response){
        .member_count = 1, .offsets = sample->offsets, .offset_count = SAMPLE_PARTITIONS};
    sample->group = (struct stele_doctor_group){.id = "billing", .description = &sample->description};
    sample->facts = (struct stele_doctor_facts){.endpoints = sample->endpoints,
                                                .nodes = sample->nodes,
                                                .groups = &sample->group,
                                                .endpoint_count = SAMPLE_NODES,
                                                .node_count = SAMPLE_NODES,
                                                .group_count = 1,
                                                .cluster_id = "ours",
                                                .listener = "PLAINTEXT",
                                                .quorum = &sample->quorum,
                                                .cluster = &sample->cluster,
                                                .topics = &sample->topic_list};
}

void sample_unreach(struct sample *sample, enum stele_err err)
{
    struct stele_doctor_endpoint *endpoint = &sample->endpoints[--sample->facts.node_count];
    endpoint->err = err;
    endpoint->node_id = -1;
    endpoint->cluster_id = NULL;
}

void sample_kill(struct sample *sample, enum stele_err err)
{
    sample_unreach(sample, err);
    sample->voters[sample->facts.node_count].last_fetch_ms = 5000;
}
