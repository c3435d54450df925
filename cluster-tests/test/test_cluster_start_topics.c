/* Every node of a new cluster creates the same topics as soon as it is ready, as with KAFKA_CREATE_TOPICS. */
#include "base/test/support.h"
#include "cluster-tests/test/cluster_nodes.h"
#include "node/core/start_topic_list.h"

#include <string.h>

enum { SECOND_US = 1000000, TIMEOUT_S = 30, SEEDS = 10, TOPICS = 3 };

static struct cluster_nodes nodes;
static struct wish {
    struct stele_start_topic topics[TOPICS];
    struct stele_start_topic_list list;
    struct sim_server *server;
    bool is_done;
} wishes[CLUSTER_NODES];
static int32_t first_factor;

static const struct stele_image_topic *topic_at(const struct sim_server *server, const char *name)
{
    return stele_image_topic_named(&server->node->control.mlog.image, name);
}

static void done(void *arg)
{
    struct wish *wish = arg;
    assert_false(wish->is_done);
    wish->is_done = true;
    for (size_t i = 0; i < TOPICS; i++)
        assert_int_equal(wish->topics[i].error.err == STELE_OK, topic_at(wish->server, wish->topics[i].name) != NULL);
}

static void ready(struct sim_server *server)
{
    struct wish *wish = &wishes[server - nodes.nodes];
    char why[STELE_ERROR_TEXT_BYTES];
    *wish = (struct wish){
        .topics = {{.name = "first", .partition_count = 1, .replication_factor = first_factor},
                   {.name = "spread", .partition_count = 6, .replication_factor = 1, .cleanup_policy = "compact"},
                   {.name = "__consumer_offsets", .partition_count = 1, .replication_factor = 1}},
        .list = {.topics = wish->topics, .count = TOPICS, .timeout_ms = TIMEOUT_S * 1000LL, .done = done, .arg = wish},
        .server = server};
    server->node->context.options.start_topics = &wish->list;
    stele_node_create_topics(server->node, &wish->list);
    assert_false(stele_node_is_serving(server->node, why));
}

static bool all_are_done(struct cluster_nodes *unused)
{
    (void)unused;
    return wishes[0].is_done && wishes[1].is_done && wishes[2].is_done;
}

static void begin(uint64_t seed, int32_t factor)
{
    first_factor = factor;
    memset(wishes, 0, sizeof(wishes));
    cluster_nodes_init(&nodes, seed);
    cluster_nodes_set(&nodes, "auto.create.topics.enable", "true");
    for (int i = 0; i < CLUSTER_NODES; i++)
        nodes.nodes[i].ready = ready;
    cluster_nodes_start(&nodes);
}

static void test_partitions_are_spread_over_all_voters(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        int counts[CLUSTER_NODES + 1] = {0};
        begin(seed, 3);
        cluster_nodes_until(&nodes, all_are_done, "the topics exist");
        assert_true(nodes.world.now_us < (int64_t)TIMEOUT_S * SECOND_US); /* the refused topic is not waited for */
        const struct stele_image_topic *topic = topic_at(&nodes.nodes[0], "spread");
        for (int32_t i = 0; i < topic->partition_count; i++)
            counts[topic->partitions[i].state.leader_id]++;
        for (int i = 0; i < CLUSTER_NODES; i++) {
            assert_int_equal(counts[i + 1], 2);
            assert_ok(wishes[i].topics[0].error.err);
            assert_int_equal(wishes[i].topics[2].error.err, STELE_INVALID_TOPIC_EXCEPTION);
        }
        cluster_nodes_deinit(&nodes);
    }
}

static void test_a_topic_waits_for_further_brokers_but_not_for_ever(void **state)
{
    (void)state;
    begin(1, 4);
    cluster_nodes_run(&nodes, TIMEOUT_S / 2 * (int64_t)SECOND_US);
    assert_false(wishes[0].is_done);
    assert_non_null(topic_at(&nodes.nodes[0], "spread"));
    cluster_nodes_until(&nodes, all_are_done, "the nodes give up");
    assert_int_equal(wishes[0].topics[0].error.err, STELE_INVALID_REPLICATION_FACTOR);
    cluster_nodes_deinit(&nodes);
}

static void test_a_client_creates_no_listed_topic_with_the_defaults(void **state)
{
    static const char *const names[] = {"first"};
    const struct stele_request request = {
        .header.api = STELE_API_METADATA,
        .body.metadata = {.topics = names, .topic_count = 1, .allow_auto_topic_creation = true}};
    (void)state;
    begin(1, 4);
    cluster_nodes_run(&nodes, 5 * (int64_t)SECOND_US);
    assert_int_equal(cluster_nodes_ask(&nodes, 1, &request)->body.metadata.topics[0].err,
                     STELE_UNKNOWN_TOPIC_OR_PARTITION);
    cluster_nodes_until(&nodes, all_are_done, "the nodes give up");
    assert_null(topic_at(&nodes.nodes[0], "first"));
    (void)cluster_nodes_ask(&nodes, 1, &request);
    cluster_nodes_run(&nodes, SECOND_US);
    assert_non_null(topic_at(&nodes.nodes[0], "first"));
    cluster_nodes_deinit(&nodes);
}

/* cluster_nodes_deinit fails if a node leaves memory behind or does not stop. */
static void test_nodes_end_in_the_middle(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed, 4);
        cluster_nodes_run(&nodes, (int64_t)(seed * seed) * 3000);
        sim_server_die(&nodes.nodes[seed % CLUSTER_NODES], SIM_DEATH_KILL);
        cluster_nodes_run(&nodes, 1000);
        cluster_nodes_deinit(&nodes);
        assert_false(wishes[seed % CLUSTER_NODES].is_done);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_partitions_are_spread_over_all_voters),
        cmocka_unit_test(test_a_topic_waits_for_further_brokers_but_not_for_ever),
        cmocka_unit_test(test_a_client_creates_no_listed_topic_with_the_defaults),
        cmocka_unit_test(test_nodes_end_in_the_middle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
