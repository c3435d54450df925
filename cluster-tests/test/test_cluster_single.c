/* A node without peers registers, is elected and records its losses as a cluster's node does. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

enum { RECORDS = 10, PARTITIONS = 7, SEEDS = 4 };

static struct sim_server *const server = &cluster.nodes[0];

static const struct stele_image *image(void)
{
    return &server->node->control.mlog.image;
}

static bool is_ready(struct cluster_nodes *unused)
{
    (void)unused;
    return server->state == SIM_SERVER_SERVING;
}

static bool is_down(struct cluster_nodes *unused)
{
    (void)unused;
    return server->state == SIM_SERVER_DOWN;
}

static void set(const char *name, const char *value)
{
    struct stele_error error = {.text = ""};
    assert_ok(stele_settings_set(server->settings, name, value, "test", &error));
}

static void start(void)
{
    sim_server_start(server);
    cluster_nodes_until(&cluster, is_ready, "the node is ready");
}

static void stop(void)
{
    sim_server_stop(server);
    cluster_nodes_until(&cluster, is_down, "the node exits");
}

static void die(enum sim_death death)
{
    sim_server_die(server, death);
    cluster_nodes_run(&cluster, 1000);
}

static void create_topic(const char *name, int32_t partitions)
{
    const struct stele_request request = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {
            .name = name, .partition_count = partitions, .replication_factor = -1, .timeout_ms = 10000}};
    const struct stele_create_topic_response *response = &ask(&request)->body.create_topic;
    assert_ok(response->err);
    topic_id = response->topic_id;
}

/* `level` 0: the newest. */
static void begin_single(uint64_t seed, int32_t level)
{
    begin_nodes(seed, NULL, NULL);
    set("peers", "");
    server->format_level = level;
    start();
    create_topic("t", 1);
    assert_ok(put(-1, RECORDS));
}

static void test_a_power_loss_is_recorded_and_raises_the_leader_epoch(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_single(seed, seed < 2 ? 0 : STELE_FEATURE_LASTING_REGISTRATION - 1);
        const int32_t epoch = partition()->leader_epoch;
        die(seed % 2 == 0 ? SIM_DEATH_POWER_ORDERED : SIM_DEATH_POWER_ADVERSARIAL);
        start();
        assert_true(partition()->leader_epoch > epoch);
        assert_true(image()->lost_count > 0);
        assert_ok(put(-1, 1));
        end();
    }
}

static void test_a_kill_and_a_clean_stop_record_no_loss(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_single(seed, seed < 2 ? 0 : STELE_FEATURE_LASTING_REGISTRATION - 1);
        die(SIM_DEATH_KILL);
        start();
        stop();
        start();
        assert_int_equal(image()->lost_count, 0);
        assert_int_equal(stele_log_high_watermark(replica(1)->log), RECORDS);
        end();
    }
}

static void test_ready_means_that_every_partition_has_a_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_single(seed, 0);
        create_topic("u", PARTITIONS);
        die(SIM_DEATH_KILL);
        sim_server_start(server);
        while (server->node == NULL)
            assert_true(sim_world_step(&cluster.world));
        server->node->control.active_nodes.partitions_max = seed % 2 == 0 ? 2 : 100;
        while (!is_ready(&cluster))
            assert_true(sim_world_step(&cluster.world));
        assert_true(stele_life_is_known(&server->node->control.broker.life));
        assert_false(stele_image_member_of(image(), 1)->is_fenced);
        assert_int_equal(image()->tally.leaderless, 0);
        end();
    }
}

static void test_each_start_may_have_another_address(void **state)
{
    (void)state;
    begin_single(0, 0);
    die(SIM_DEATH_KILL);
    (void)snprintf(server->address, sizeof(server->address), "elsewhere:9000");
    const int64_t began_us = cluster.world.now_us;
    start();
    assert_true(cluster.world.now_us - began_us < SECOND_US); /* it does not wait for the previous session to end */
    assert_string_equal(stele_image_member_of(image(), 1)->listeners[0].host, "elsewhere");
    assert_ok(put(-1, 1));
    end();
}

static void test_no_other_node_can_register(void **state)
{
    (void)state;
    begin_single(0, 0);
    const struct stele_listener_address listener = {.name = "A", .host = "h", .port = 1};
    const struct stele_node_directory_id directory = {.directory_id = {.bytes = {9, 9}}};
    const struct stele_request request = {.header.api = STELE_API_REGISTER_NODE,
                                          .body.register_node = {.cluster_id = server->node->context.cluster_id,
                                                                 .node_id = 9,
                                                                 .incarnation_id = {.bytes = {9}},
                                                                 .rack = "",
                                                                 .listeners = &listener,
                                                                 .listener_count = 1,
                                                                 .directories = &directory,
                                                                 .directory_count = 1,
                                                                 .level_min = 1,
                                                                 .level_max = STELE_METADATA_LEVEL,
                                                                 .software_version = ""}};
    assert_int_equal(ask(&request)->body.register_node.err, STELE_NOT_CONTROLLER);
    assert_null(stele_image_member_of(image(), 9));
    end();
}

/* Older releases would fence a registered single node, and elect no leader. */
static void test_a_clean_stop_leaves_what_the_level_allows(void **state)
{
    (void)state;
    for (int32_t level = STELE_FEATURE_LASTING_REGISTRATION - 1; level <= STELE_FEATURE_LASTING_REGISTRATION; level++) {
        begin_single(0, level);
        stop();
        sim_server_start(server);
        while (server->node == NULL || !server->node->control.is_formatted)
            assert_true(sim_world_step(&cluster.world));
        assert_int_equal(image()->members != NULL, level == STELE_FEATURE_LASTING_REGISTRATION);
        assert_int_equal(image()->tally.leaderless, 0);
        cluster_nodes_until(&cluster, is_ready, "the node is ready");
        assert_ok(put(-1, 1));
        end();
    }
}

static void test_a_missing_log_directory_is_recorded(void **state)
{
    (void)state;
    begin_single(0, 0);
    create_topic("u", PARTITIONS);
    stop();
    set("log.dirs", "a");
    start();
    assert_true(image()->lost_count > 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_power_loss_is_recorded_and_raises_the_leader_epoch),
        cmocka_unit_test(test_a_kill_and_a_clean_stop_record_no_loss),
        cmocka_unit_test(test_ready_means_that_every_partition_has_a_leader),
        cmocka_unit_test(test_each_start_may_have_another_address),
        cmocka_unit_test(test_no_other_node_can_register),
        cmocka_unit_test(test_a_clean_stop_leaves_what_the_level_allows),
        cmocka_unit_test(test_a_missing_log_directory_is_recorded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
