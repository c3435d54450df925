/* The gathering against a simulated cluster, on virtual time. */
#include "base/test/support.h"
#include "cluster-tests/test/cluster_nodes.h"
#include "doctor/gather.h"
#include "doctor/report.h"
#include "proto/record_batch.h"

#include <stdio.h>
#include <string.h>

enum { SECOND_US = 1000000, TIMEOUT_MS = 3000, BOUND_MS = 4 * TIMEOUT_MS + 2000 };

static struct cluster_nodes nodes;

static struct {
    const char *bootstrap;
    struct stele_doctor_gather *gather;
    struct sim_event step;
    bool has_begun, has_ended;
    int64_t took_ms;
    char findings[512]; /* "check.rule ..."; "no memory" */
} run;

static void step(struct sim_event *event)
{
    if (!run.has_begun)
        run.has_ended = stele_doctor_gather_new(&nodes.env.env, &nodes.net.net, NULL, run.bootstrap, TIMEOUT_MS,
                                                &run.gather) != STELE_OK;
    run.has_begun = true;
    run.has_ended = run.has_ended || stele_doctor_gather_tick(run.gather) == INT64_MAX;
    if (!run.has_ended)
        sim_event_after(&nodes.world, event, 1000);
}

static void name_findings(const struct stele_doctor_facts *facts)
{
    struct stele_report report;
    size_t at = 0;
    (void)snprintf(run.findings, sizeof(run.findings), "%s", facts == NULL ? "no memory" : "");
    if (facts == NULL)
        return;
    assert_ok(stele_report_init(&report, &nodes.process.mem, facts, NULL));
    for (size_t i = 0; i < report.finding_count; i++)
        at += (size_t)snprintf(run.findings + at, sizeof(run.findings) - at, "%s%s.%s", i > 0 ? " " : "",
                               stele_check_name(report.findings[i]->check), report.findings[i]->rule);
    stele_report_deinit(&report);
}

static void examine(const char *bootstrap)
{
    const int64_t began_us = nodes.world.now_us;
    memset(&run, 0, sizeof(run));
    run.bootstrap = bootstrap;
    sim_event_init(&run.step, "doctor", &nodes.env, step);
    sim_event_after(&nodes.world, &run.step, 1);
    while (!run.has_ended && run.took_ms <= BOUND_MS) {
        cluster_nodes_run(&nodes, 1000);
        run.took_ms = (nodes.world.now_us - began_us) / 1000;
    }
    assert_true(run.has_ended);
    nodes.process.no_memory = 0;
    nodes.world.running = &nodes.env;
    name_findings(run.gather != NULL ? stele_doctor_gather_facts(run.gather) : NULL);
    stele_doctor_gather_free(run.gather);
    nodes.world.running = NULL;
}

static void begin(uint64_t seed)
{
    cluster_nodes_init(&nodes, seed);
    cluster_nodes_set(&nodes, "log.dir.reserve.bytes", "0");
    cluster_nodes_set(&nodes, "transaction.state.log.num.partitions", "3");
    cluster_nodes_start(&nodes);
    cluster_nodes_run(&nodes, 5 * SECOND_US);
}

static void test_one_address_finds_a_healthy_cluster_without_waiting(void **state)
{
    (void)state;
    begin(1);
    examine("n2:7835");
    assert_string_equal(run.findings, "");
    assert_true(run.took_ms < 100);
    cluster_nodes_deinit(&nodes);
}

/* At first the leader's fetch times are fresh, or there is no leader. Neither may mislead the doctor. */
static void test_a_node_that_has_just_frozen_is_down(void **state)
{
    (void)state;
    for (int32_t after_leader = 0; after_leader < 2; after_leader++) {
        begin(2);
        sim_process_pause(&nodes.nodes[(cluster_nodes_leader(&nodes) - 1 + after_leader) % CLUSTER_NODES].process,
                          20 * SECOND_US);
        examine("n1:7835,n2:7835,n3:7835");
        assert_string_equal(run.findings, "quorum.no_margin nodes.down");
        cluster_nodes_deinit(&nodes);
    }
}

static void test_a_majority_that_has_just_frozen_loses_the_quorum(void **state)
{
    (void)state;
    for (int32_t after_leader = 0; after_leader < 2; after_leader++) {
        begin(3);
        int32_t survivor = (cluster_nodes_leader(&nodes) - 1 + after_leader) % CLUSTER_NODES;
        for (int32_t i = 1; i < CLUSTER_NODES; i++)
            sim_process_pause(&nodes.nodes[(survivor + i) % CLUSTER_NODES].process, 20 * SECOND_US);
        examine(nodes.nodes[survivor].address);
        assert_string_equal(run.findings, "quorum.lost nodes.down nodes.down");
        cluster_nodes_run(&nodes, 20 * SECOND_US);
        cluster_nodes_deinit(&nodes);
    }
}

static void test_a_majority_that_has_just_died_loses_the_quorum(void **state)
{
    (void)state;
    begin(4);
    int32_t leader = cluster_nodes_leader(&nodes) - 1;
    for (int32_t i = 1; i < CLUSTER_NODES; i++)
        sim_server_die(&nodes.nodes[(leader + i) % CLUSTER_NODES], SIM_DEATH_KILL);
    examine(nodes.nodes[leader].address);
    assert_string_equal(run.findings, "quorum.lost nodes.down nodes.down");
    cluster_nodes_deinit(&nodes);
}

static const struct stele_request find_request = {.header.api = STELE_API_FIND_COORDINATOR,
                                                  .body.find_coordinator.group_id = "g"};
static const struct stele_commit_partition committed = {.topic = "t", .leader_epoch = -1};
static const struct stele_request commit_request = {
    .header.api = STELE_API_OFFSET_COMMIT,
    .body.offset_commit = {.group_id = "g", .member_epoch = -1, .partitions = &committed, .partition_count = 1}};

/* Its list of groups waits for the commit, which waits for the dead followers. */
static void test_a_coordinator_with_a_pending_commit_is_not_blocked(void **state)
{
    (void)state;
    begin(6);
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "t", .partition_count = 1, .replication_factor = 3, .timeout_ms = 5000}};
    assert_ok(cluster_nodes_ask(&nodes, 1, &create)->body.create_topic.err);
    (void)cluster_nodes_ask(&nodes, 1, &find_request); /* creates the offsets topic */
    cluster_nodes_run(&nodes, 5 * SECOND_US);
    int32_t coordinator = cluster_nodes_ask(&nodes, 1, &find_request)->body.find_coordinator.node_id;
    assert_ok(cluster_nodes_ask(&nodes, coordinator, &commit_request)->body.offset_commit.err);
    for (int32_t i = 0; i < CLUSTER_NODES - 1; i++)
        sim_server_die(&nodes.nodes[(coordinator + i) % CLUSTER_NODES], SIM_DEATH_KILL);
    struct cluster_ask *pending = cluster_nodes_send(&nodes, coordinator, &commit_request);
    cluster_nodes_run(&nodes, SECOND_US / 10);
    examine(nodes.nodes[coordinator - 1].address);
    assert_non_null(strstr(run.findings, "quorum.lost"));
    assert_null(strstr(run.findings, "stopped_responding"));
    cluster_ask_end(pending);
    cluster_nodes_deinit(&nodes);
}

static void produce_in_transaction(const struct stele_uuid *topic_id, int64_t producer_id)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .attributes = STELE_BATCH_TRANSACTIONAL,
                                                .producer_id = producer_id};
    struct stele_batch_builder *builder = stele_batch_builder_new(&nodes.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_non_null(builder);
    assert_ok(
        stele_batch_builder_add(builder, &(struct stele_record_in){.timestamp = stele_env_wall_ms(&nodes.env.env)}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    const struct stele_produce_partition partition = {.topic_id = *topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {
            .acks = -1, .timeout_ms = 5000, .partitions = &partition, .partition_count = 1, .transactional_id = "a"}};
    struct cluster_ask *ask = cluster_nodes_send(&nodes, 1, &request);
    ask->records = batch;
    cluster_nodes_run(&nodes, SECOND_US);
    assert_ok(ask->response.body.produce.results[0].err);
    cluster_ask_end(ask);
}

static void test_a_long_transaction_is_named_until_it_times_out(void **state)
{
    static const int32_t replicas[] = {1, 2, 3};
    const struct stele_assigned_partition assigned = {.replicas = replicas, .replica_count = 3};
    const struct stele_request create = {.header.api = STELE_API_CREATE_TOPIC,
                                         .body.create_topic = {.name = "t",
                                                               .partition_count = 1,
                                                               .replication_factor = -1,
                                                               .timeout_ms = 5000,
                                                               .assignments = &assigned,
                                                               .assignment_count = 1}};
    const struct stele_request find = {.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator = {.group_id = "", .transactional_id = "a"}};
    const struct stele_request init = {
        .header.api = STELE_API_INIT_TRANSACTIONS,
        .body.init_transactions = {
            .transactional_id = "a", .transaction_timeout_ms = 14000, .producer_id = -1, .producer_epoch = -1}};
    (void)state;
    begin(7);
    const struct stele_uuid topic_id = cluster_nodes_ask(&nodes, 1, &create)->body.create_topic.topic_id;
    (void)cluster_nodes_ask(&nodes, 1, &find); /* creates the topic of transactions */
    cluster_nodes_run(&nodes, 2 * SECOND_US);
    const int32_t coordinator = cluster_nodes_ask(&nodes, 1, &find)->body.find_coordinator.node_id;
    produce_in_transaction(&topic_id,
                           cluster_nodes_ask(&nodes, coordinator, &init)->body.init_transactions.producer_id);
    examine("n2:7835");
    assert_string_equal(run.findings, "");
    cluster_nodes_run(&nodes, 10 * SECOND_US);
    examine("n2:7835");
    assert_string_equal(run.findings, "transactions.blocking");
    assert_true(run.took_ms < 100);
    cluster_nodes_run(&nodes, 4 * SECOND_US);
    examine("n2:7835");
    assert_string_equal(run.findings, "");
    cluster_nodes_deinit(&nodes);
}

static void test_a_leader_that_only_the_doctor_cannot_reach_still_leads(void **state)
{
    (void)state;
    begin(5);
    int32_t leader = cluster_nodes_leader(&nodes) - 1;
    sim_net_block(&nodes.world, nodes.process.number, nodes.nodes[leader].process.number);
    examine(nodes.nodes[(leader + 1) % CLUSTER_NODES].address);
    assert_string_equal(run.findings, "addresses.unreachable");
    cluster_nodes_deinit(&nodes);
}

static void test_a_lack_of_memory_is_never_a_finding(void **state)
{
    int failures = 0;
    (void)state;
    begin(6);
    for (int i = 0; i < 200; i++) {
        nodes.process.no_memory = 10000;
        examine("n1:7835");
        failures += run.findings[0] != 0;
        assert_string_equal(run.findings, run.findings[0] != 0 ? "no memory" : "");
    }
    assert_in_range(failures, 20, 199);
    cluster_nodes_deinit(&nodes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_address_finds_a_healthy_cluster_without_waiting),
        cmocka_unit_test(test_a_node_that_has_just_frozen_is_down),
        cmocka_unit_test(test_a_majority_that_has_just_frozen_loses_the_quorum),
        cmocka_unit_test(test_a_majority_that_has_just_died_loses_the_quorum),
        cmocka_unit_test(test_a_coordinator_with_a_pending_commit_is_not_blocked),
        cmocka_unit_test(test_a_long_transaction_is_named_until_it_times_out),
        cmocka_unit_test(test_a_leader_that_only_the_doctor_cannot_reach_still_leads),
        cmocka_unit_test(test_a_lack_of_memory_is_never_a_finding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
