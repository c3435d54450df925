/* The transaction coordinator on three nodes and on one: admissions, markers, held requests and failover. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "node/coordinator/txn_service.h"
#include "node/metadata/metadata_view.h"
#include "node/test/node_world.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 3, MS_US = 1000 };

struct producer {
    const char *id;
    bool is_v1;
    int64_t producer_id;
    int32_t epoch;
    int32_t sequences[PARTITIONS];
    struct stele_produce_partition sent; /* of the produce under way */
};

static int32_t coordinator;
static struct cluster_ask *last_ask; /* its response is valid until the next one is taken */
static int64_t delay_traces;
static int64_t start_offsets[PARTITIONS];

/* The cluster. */

static int32_t node_after(int32_t node_id, int steps)
{
    return (node_id - 1 + steps) % CLUSTER_NODES + 1;
}

static const struct stele_response *take(struct cluster_ask *asked)
{
    if (last_ask != NULL)
        cluster_ask_end(last_ask);
    last_ask = asked;
    while (!asked->is_done) /* its link has a timeout */
        cluster_nodes_run(&cluster, 100);
    return &asked->response;
}

static const struct stele_response *call(int32_t node_id, const struct stele_request *request)
{
    const struct stele_response *response = take(cluster_nodes_send(&cluster, node_id, request));
    assert_ok(last_ask->err);
    return response;
}

/* STELE_NO_NODE: there is no controller, or no leader that runs. */
static int32_t leader_of(const char *name, int32_t number)
{
    const int32_t node_id = cluster_nodes_leader(&cluster);
    const struct stele_image_topic *topic =
        node_id > 0 ? stele_image_topic_named(&cluster_nodes_control(&cluster, node_id)->mlog.image, name) : NULL;
    const int32_t leader_id = topic != NULL ? topic->partitions[number].state.leader_id : STELE_NO_NODE;
    return leader_id > 0 && cluster_nodes_control(&cluster, leader_id) != NULL ? leader_id : STELE_NO_NODE;
}

static const struct stele_describe_transaction_response *describe(const char *id)
{
    return &call(coordinator, &(struct stele_request){.header.api = STELE_API_DESCRIBE_TRANSACTION,
                                                      .body.describe_transaction.transactional_id = id})
                ->body.describe_transaction;
}

static bool has_coordinator(struct cluster_nodes *nodes)
{
    (void)nodes;
    coordinator = leader_of(STELE_TXN_TOPIC_NAME, 0);
    return coordinator != STELE_NO_NODE && describe("nobody")->err == STELE_TRANSACTIONAL_ID_NOT_FOUND;
}

/* last_stable_offset is -1 after an error. */
static struct stele_fetch_result read_committed(int32_t number)
{
    const struct stele_fetch_partition part = {.topic_id = topic_id,
                                               .partition = number,
                                               .fetch_offset = start_offsets[number],
                                               .max_bytes = 1 << 20,
                                               .current_leader_epoch = -1,
                                               .last_fetched_epoch = -1,
                                               .doubted_offset = -1};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {.replica_id = -1,
                                                         .max_bytes = 1 << 20,
                                                         .isolation = STELE_READ_COMMITTED,
                                                         .partitions = &part,
                                                         .partition_count = 1}};
    const int32_t leader_id = leader_of("t", number);
    struct stele_fetch_result result = {.err = STELE_LEADER_NOT_AVAILABLE};
    if (leader_id != STELE_NO_NODE)
        result = call(leader_id, &request)->body.fetch.results[0];
    if (result.err != STELE_OK)
        result.last_stable_offset = -1;
    return result;
}

static bool is_stable(struct cluster_nodes *nodes)
{
    (void)nodes;
    for (int32_t number = 0; number < PARTITIONS; number++) {
        const struct stele_fetch_result result = read_committed(number);
        if (result.err != STELE_OK || result.last_stable_offset != result.high_watermark)
            return false;
    }
    return true;
}

/* `end_offset` counts records and markers. */
static void expect_log(int32_t number, int64_t end_offset, size_t aborted_count)
{
    cluster_nodes_until(&cluster, is_stable, "no transaction is open");
    const struct stele_fetch_result result = read_committed(number);
    assert_int_equal(result.last_stable_offset, end_offset);
    assert_int_equal(result.aborted_count, aborted_count);
}

/* Partition 0 is led by the coordinator's node, and each further one by the next node. */
static void create_topic(size_t replica_count)
{
    int32_t ids[PARTITIONS][CLUSTER_NODES];
    struct stele_assigned_partition assigned[PARTITIONS];
    for (int i = 0; i < PARTITIONS; i++) {
        for (int k = 0; k < CLUSTER_NODES; k++)
            ids[i][k] = node_after(coordinator, i + k);
        assigned[i] =
            (struct stele_assigned_partition){.partition = i, .replicas = ids[i], .replica_count = replica_count};
    }
    const struct stele_create_topic_response *response =
        &call(coordinator, &(struct stele_request){.header.api = STELE_API_CREATE_TOPIC,
                                                   .body.create_topic = {.name = "t",
                                                                         .partition_count = PARTITIONS,
                                                                         .replication_factor = -1,
                                                                         .timeout_ms = 10000,
                                                                         .assignments = assigned,
                                                                         .assignment_count = PARTITIONS}})
             ->body.create_topic;
    assert_ok(response->err);
    topic_id = response->topic_id;
    cluster_nodes_until(&cluster, is_stable, "the partitions are led");
}

static void count_trace(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    delay_traces += event->kind == STELE_TRACE_TXN_MARKERS_DELAYED;
}

static void begin_coordinator(uint64_t seed, const char *lag_ms)
{
    last_ask = NULL;
    memset(start_offsets, 0, sizeof(start_offsets));
    begin_nodes(seed, "transaction.state.log.num.partitions", "1");
    cluster_nodes_set(&cluster, "offsets.topic.num.partitions", "1");
    cluster_nodes_set(&cluster, "replica.lag.time.max.ms", lag_ms);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    (void)call(cluster_nodes_leader(&cluster),
               &(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                       .body.find_coordinator = {.group_id = "", .transactional_id = "a"}});
    cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
}

static void begin_cluster(uint64_t seed, size_t replica_count)
{
    begin_coordinator(seed, "1000");
    create_topic(replica_count);
}

static void fail_over(void)
{
    kill_node(coordinator, SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, has_coordinator, "another node coordinates");
}

static bool is_in_sync(struct cluster_nodes *nodes)
{
    if (!all_registered(nodes))
        return false;
    const struct stele_image *image = &cluster_nodes_control(nodes, cluster_nodes_leader(nodes))->mlog.image;
    bool is_full = stele_image_topic_named(image, STELE_TXN_TOPIC_NAME)->partitions[0].state.isr.count == CLUSTER_NODES;
    for (int i = 0; i < PARTITIONS; i++) {
        const struct stele_partition_state *state = &stele_image_topic_named(image, "t")->partitions[i].state;
        is_full = is_full && state->isr.count == state->replicas.count;
    }
    return is_full;
}

static void restart_nodes(void)
{
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_in_sync, "all replicas are in sync");
    cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
}

/* Delays the next request, and the next response, of one API. */
static struct delay {
    enum stele_api api;
    int64_t us;
    int count; /* that are left */
} delays[2];

static void delay_message(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    struct stele_response response;
    (void)arg;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_CLIENT, 0);
    assert_ok(sent->is_answer ? stele_response_decode(&arena, sent->message, sent->bytes, &response)
                              : stele_request_decode(&arena, sent->message, sent->bytes, &request));
    const enum stele_api api = sent->is_answer ? response.header.api : request.header.api;
    stele_arena_deinit(&arena);
    struct delay *delay = &delays[sent->is_answer];
    if (delay->count > 0 && delay->api == api) {
        delay->count--;
        assert_true(sim_net_hold(&cluster.world, sent->connection, sent->from, delay->us));
    }
}

static void delay_next(enum stele_api api, bool is_response, int64_t ms)
{
    delays[is_response] = (struct delay){.api = api, .us = ms * MS_US, .count = 1};
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = delay_message});
}

static bool are_delayed(struct cluster_nodes *nodes)
{
    (void)nodes;
    return delays[0].count == 0 && delays[1].count == 0;
}

/* A producer. */

static enum stele_err init_with(struct producer *producer, int32_t timeout_ms)
{
    const struct stele_init_transactions_response *response =
        &call(coordinator, &(struct stele_request){.header.api = STELE_API_INIT_TRANSACTIONS,
                                                   .body.init_transactions = {.transactional_id = producer->id,
                                                                              .transaction_timeout_ms = timeout_ms,
                                                                              .producer_id = -1,
                                                                              .producer_epoch = -1}})
             ->body.init_transactions;
    producer->producer_id = response->producer_id;
    producer->epoch = response->producer_epoch;
    return response->err;
}

static struct producer producer_of(const char *id, bool is_v1)
{
    struct producer producer = {.id = id, .is_v1 = is_v1};
    assert_ok(init_with(&producer, 60000));
    return producer;
}

static enum stele_err add_named(const struct producer *producer, const char *topic, int32_t number,
                                const char *group_id)
{
    const struct stele_group_partition part = {.topic = topic, .partition = number};
    return call(coordinator,
                &(struct stele_request){.header.api = STELE_API_ADD_PARTITIONS_TO_TXN,
                                        .body.add_partitions_to_txn = {.transactional_id = producer->id,
                                                                       .producer_id = producer->producer_id,
                                                                       .producer_epoch = producer->epoch,
                                                                       .partitions = &part,
                                                                       .partition_count = topic != NULL,
                                                                       .group_id = group_id}})
        ->body.add_partitions_to_txn.err;
}

static struct cluster_ask *send_record(struct producer *producer, int32_t number)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .attributes = STELE_BATCH_TRANSACTIONAL,
                                                .producer_id = producer->producer_id,
                                                .producer_epoch = (int16_t)producer->epoch,
                                                .base_sequence = producer->sequences[number]};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_non_null(builder);
    assert_ok(
        stele_batch_builder_add(builder, &(struct stele_record_in){.timestamp = stele_env_wall_ms(&cluster.env.env),
                                                                   .key = "k",
                                                                   .key_bytes = 1,
                                                                   .value = "v",
                                                                   .value_bytes = 1}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    producer->sent = (struct stele_produce_partition){
        .topic_id = topic_id, .partition = number, .records_bytes = (uint32_t)batch->count};
    struct cluster_ask *asked =
        cluster_nodes_send(&cluster, leader_of("t", number),
                           &(struct stele_request){.header.api = STELE_API_PRODUCE,
                                                   .body.produce = {.acks = -1,
                                                                    .timeout_ms = 10000,
                                                                    .partitions = &producer->sent,
                                                                    .partition_count = 1,
                                                                    .transactional_id = producer->id,
                                                                    .is_txn_v1 = producer->is_v1}});
    asked->records = batch;
    return asked;
}

static enum stele_err take_record(struct producer *producer, struct cluster_ask *asked)
{
    const struct stele_response *response = take(asked);
    const enum stele_err err = asked->err != STELE_OK ? asked->err : response->body.produce.results[0].err;
    producer->sequences[producer->sent.partition] += err == STELE_OK;
    return err;
}

static void write_to(struct producer *producer, int32_t number)
{
    if (producer->is_v1)
        assert_ok(add_named(producer, "t", number, NULL));
    assert_ok(take_record(producer, send_record(producer, number)));
}

static void write_all(struct producer *producer)
{
    for (int32_t number = 0; number < PARTITIONS; number++)
        write_to(producer, number);
}

static struct cluster_ask *send_end(const struct producer *producer, bool is_commit, int32_t visible_wait_ms)
{
    return cluster_nodes_send(&cluster, coordinator,
                              &(struct stele_request){.header.api = STELE_API_END_TXN,
                                                      .body.end_txn = {.transactional_id = producer->id,
                                                                       .producer_id = producer->producer_id,
                                                                       .producer_epoch = producer->epoch,
                                                                       .is_commit = is_commit,
                                                                       .is_txn_v1 = producer->is_v1,
                                                                       .visible_wait_ms = visible_wait_ms}});
}

static enum stele_err take_end(struct producer *producer, struct cluster_ask *asked)
{
    const struct stele_end_txn_response *response = &take(asked)->body.end_txn;
    const enum stele_err err = asked->err != STELE_OK ? asked->err : response->err;
    if (err == STELE_OK && !producer->is_v1) {
        producer->producer_id = response->producer_id;
        producer->epoch = response->producer_epoch;
        memset(producer->sequences, 0, sizeof(producer->sequences));
    }
    return err;
}

static enum stele_err end_txn(struct producer *producer, bool is_commit)
{
    return take_end(producer, send_end(producer, is_commit, 0));
}

/* The tests. */

/* No request is retried, although each transaction begins while the markers of the last are under way. */
static void test_commit_and_abort(void **state)
{
    (void)state;
    for (int is_v1 = 0; is_v1 <= 1; is_v1++) {
        begin_cluster(1 + (uint64_t)is_v1, 3);
        struct producer producer = producer_of("a", is_v1);
        for (int round = 0; round < 4; round++) {
            write_all(&producer);
            assert_int_equal(read_committed(1).last_stable_offset, 2 * round);
            assert_int_equal(metric(coordinator, "stele_transactions_open"), 1);
            delay_next(STELE_API_TXN_MARKERS, false, 100);
            assert_ok(end_txn(&producer, round != 2));
        }
        for (int32_t number = 0; number < PARTITIONS; number++)
            expect_log(number, 8, 1);

        write_all(&producer);
        delay_next(STELE_API_TXN_MARKERS, false, 100);
        assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
        assert_true(last_ask->response.body.end_txn.is_visible);
        assert_true(is_stable(&cluster));
        assert_int_equal(metric(coordinator, "stele_transactions_committed_total"), 4);
        assert_int_equal(metric(coordinator, "stele_transactions_aborted_total"), 1);
        assert_int_equal(metric(coordinator, "stele_transaction_marker_retries_total"), 0);
        assert_int_equal(metric(coordinator, "stele_transactions_open"), 0);
        end();
    }
}

static void test_new_ids_need_no_retry(void **state)
{
    enum { IDS = 150 };
    int64_t last_id = -1;
    (void)state;
    begin_cluster(3, 3);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        (void)snprintf(id, sizeof(id), "id-%d", i);
        const struct producer producer = producer_of(id, false);
        assert_int_equal(producer.epoch, 0);
        assert_true(producer.producer_id > last_id);
        last_id = producer.producer_id;
    }
    assert_int_equal(metric(coordinator, "stele_transactional_ids"), IDS);
    struct stele_request list = {.header.api = STELE_API_LIST_TRANSACTIONS,
                                 .body.list_transactions = {.min_duration_ms = -1, .pattern = "id-1."}};
    const struct stele_list_transactions_response *listed = &call(coordinator, &list)->body.list_transactions;
    assert_int_equal(listed->transaction_count, 10);
    assert_int_equal(listed->partition_count, 1);
    listed = &call(node_after(coordinator, 1), &list)->body.list_transactions;
    assert_int_equal(listed->partition_count, 0);
    assert_int_equal(listed->total_partitions, 1);
    list.body.list_transactions.pattern = "(";
    assert_int_equal(call(coordinator, &list)->body.list_transactions.err, STELE_INVALID_REGULAR_EXPRESSION);

    struct producer slow = {.id = "slow"};
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "transaction.max.timeout.ms", "1000"));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(init_with(&slow, 1001), STELE_INVALID_TRANSACTION_TIMEOUT);
    end();
}

static void test_a_refused_commit_is_never_visible(void **state)
{
    (void)state;
    begin_cluster(4, 3);
    struct producer first = producer_of("a", true);
    assert_int_equal(take_record(&first, send_record(&first, 1)), STELE_TRANSACTION_ABORTABLE); /* it was not added */
    assert_int_equal(add_named(&first, STELE_TXN_TOPIC_NAME, 0, NULL), STELE_OPERATION_NOT_ATTEMPTED);
    write_to(&first, 1);
    struct producer second = {.id = "a"};
    assert_ok(init_with(&second, 500));
    assert_int_equal(take_record(&first, send_record(&first, 2)), STELE_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end_txn(&first, true), STELE_PRODUCER_FENCED);
    expect_log(1, 2, 1);

    write_to(&second, 1);
    expect_log(1, 4, 2);
    assert_int_not_equal(end_txn(&second, true), STELE_OK);
    assert_int_equal(metric(coordinator, "stele_transactions_timed_out_total"), 1);
    end();
}

static void test_a_group_is_added_before_its_topic_exists(void **state)
{
    (void)state;
    begin_cluster(5, 3);
    struct producer producer = producer_of("a", true);
    assert_ok(add_named(&producer, NULL, 0, "g"));
    assert_string_equal(describe("a")->topics[0].topic, STELE_OFFSETS_TOPIC_NAME);
    assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
    assert_true(last_ask->response.body.end_txn.is_visible);
    end();
}

static void test_a_leaderless_partition_delays_only_its_transaction(void **state)
{
    (void)state;
    begin_cluster(6, 1);
    struct producer stuck = producer_of("a", false), old = producer_of("b", true), other = producer_of("c", false);
    write_to(&stuck, 2);
    write_to(&old, 2);
    delay_traces = 0;
    cluster.nodes[coordinator - 1].traced = count_trace;
    kill_node(node_after(coordinator, 2), SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    assert_ok(take_end(&stuck, send_end(&stuck, true, 100)));
    assert_false(last_ask->response.body.end_txn.is_visible);
    assert_ok(end_txn(&old, true));

    /* Both admissions take the same connection. */
    struct cluster_ask *held = send_record(&stuck, 1);
    cluster_nodes_run(&cluster, 50 * (int64_t)MS_US);
    const int64_t began_us = cluster.world.now_us;
    write_to(&other, 1);
    assert_ok(end_txn(&other, true));
    assert_true(cluster.world.now_us - began_us < SECOND_US / 2);
    assert_int_equal(take_record(&stuck, held), STELE_NOT_ENOUGH_REPLICAS);

    assert_int_equal(add_named(&old, "t", 0, NULL), STELE_CONCURRENT_TRANSACTIONS);
    assert_int_equal(init_with(&old, 60000), STELE_COORDINATOR_LOAD_IN_PROGRESS);
    cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US);
    assert_int_equal(describe("a")->state, STELE_TXN_PREPARE_COMMIT);
    assert_int_equal(delay_traces, 2);
    restart_nodes();
    expect_log(2, 4, 0);
    write_to(&stuck, 1);
    end();
}

static void test_adds_survive_the_coordinator(void **state)
{
    (void)state;
    for (int is_v1 = 0; is_v1 <= 1; is_v1++) {
        begin_cluster(7 + (uint64_t)is_v1, 3);
        struct producer producer = producer_of("a", is_v1);
        for (int32_t number = 0; number < PARTITIONS; number++) {
            write_to(&producer, number);
            fail_over();
            restart_nodes();
        }
        assert_ok(end_txn(&producer, true));
        for (int32_t number = 0; number < PARTITIONS; number++)
            expect_log(number, 2, 0);
        end();
    }
}

/* The leader waits for the next coordinator, so the producer sees no error. */
static void test_an_admission_follows_the_coordinator(void **state)
{
    (void)state;
    begin_cluster(9, 3);
    struct producer producer = producer_of("a", false);
    struct cluster_ask *asked = send_record(&producer, 1);
    const int64_t killed_us = cluster.world.now_us;
    kill_node(coordinator, SIM_DEATH_KILL);
    assert_ok(take_record(&producer, asked));
    cluster_nodes_until(&cluster, has_coordinator, "another node coordinates");
    assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
    assert_true(cluster.world.now_us - killed_us < SECOND_US);
    expect_log(1, 2, 0);
    end();
}

/* From before the decision until after Complete. */
static void test_a_node_ends_during_a_commit(void **state)
{
    (void)state;
    begin_cluster(10, 3);
    struct producer producers[] = {producer_of("a", false), producer_of("b", true)};
    for (int round = 0; round < 12; round++) {
        struct producer *producer = &producers[round % 2];
        write_all(producer);
        struct cluster_ask *asked = send_end(producer, round % 4 != 1, 1000);
        cluster_nodes_run(&cluster, 800 + 400 * (int64_t)round);
        struct sim_server *victim = &cluster.nodes[node_after(coordinator, round % 3 == 2) - 1];
        if (round % 5 == 4)
            sim_server_stop(victim);
        else
            sim_server_die(victim, SIM_DEATH_KILL);
        while (victim->state != SIM_SERVER_DOWN)
            cluster_nodes_run(&cluster, MS_US);
        cluster_ask_end(asked);
        cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
        assert_ok(end_txn(producer, round % 4 != 1));
        cluster_nodes_until(&cluster, is_stable, "no transaction is open");
        for (int32_t number = 0; number < PARTITIONS; number++) { /* a new coordinator may repeat a marker */
            const struct stele_fetch_result result = read_committed(number);
            assert_in_range(result.last_stable_offset, 2 * (round + 1), 3 * (round + 1));
            assert_int_equal(result.aborted_count, (round + 3) / 4);
        }
        restart_nodes();
    }
    end();
}

static void forbid_relays(struct sim_server *server)
{
    server->node->context.feature_level = STELE_FEATURE_RELAY - 1;
}

static void test_a_lost_marker_response_adds_no_marker(void **state)
{
    (void)state;
    begin_cluster(11, 3);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    delay_next(STELE_API_TXN_MARKERS, true, 60000);
    cluster.nodes[coordinator - 1].stepped = forbid_relays;
    assert_ok(take_end(&producer, send_end(&producer, true, 10000)));
    assert_true(last_ask->response.body.end_txn.is_visible);
    assert_int_equal(metric(coordinator, "stele_transaction_marker_retries_total"), 1);
    cluster.nodes[coordinator - 1].stepped = NULL;
    expect_log(1, 2, 0);
    end();
}

static void test_only_the_newest_copy_of_a_marker_counts(void **state)
{
    (void)state;
    begin_cluster(12, 3);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    delay_next(STELE_API_TXN_MARKERS, true, 1500);
    assert_ok(end_txn(&producer, true));
    cluster_nodes_until(&cluster, are_delayed, "the first leader has responded");
    delay_next(STELE_API_TXN_MARKERS, false, 3000);
    kill_node(leader_of("t", 1), SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 2500 * (int64_t)MS_US);
    assert_true(are_delayed(&cluster));
    assert_int_equal(describe("a")->state, STELE_TXN_PREPARE_COMMIT);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    assert_int_equal(describe("a")->state, STELE_TXN_COMPLETE_COMMIT);
    expect_log(1, 2, 0);
    end();
}

static void test_a_topic_that_is_created_again_gets_no_marker(void **state)
{
    (void)state;
    begin_cluster(13, 3);
    struct producer producer = producer_of("a", false);
    write_all(&producer);
    assert_ok(call(coordinator, &(struct stele_request){.header.api = STELE_API_DELETE_TOPIC,
                                                        .body.delete_topic = {.name = "t", .timeout_ms = 10000}})
                  ->body.delete_topic.err);
    create_topic(3);
    assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
    assert_true(last_ask->response.body.end_txn.is_visible);
    for (int32_t number = 0; number < PARTITIONS; number++)
        expect_log(number, 0, 0);
    end();
}

static struct stele_shard *coordinator_shard(void)
{
    struct stele_shard *shard = &cluster.nodes[coordinator - 1].node->context.shards[STELE_SHARD_DATA];
    while (stele_txn_service_on(shard)->coordinators.table == NULL)
        shard++;
    return shard;
}

static int finished_count;

static void count_finished(struct stele_coordinator *at, const struct stele_txn_decision *decision)
{
    (void)at;
    (void)decision;
    finished_count++;
}

/* As after a failover to a node that has not applied the topic's creation yet. */
static void test_a_topic_is_not_deleted_by_older_metadata(void **state)
{
    struct stele_marker_sender sender;
    (void)state;
    begin_cluster(14, 3);
    struct sim_server *server = &cluster.nodes[coordinator - 1];
    struct stele_shard *shard = coordinator_shard();
    const struct stele_txn_member member = {.topic_id.bytes = {1, 2, 3}, .topic = "unknown"};
    const struct stele_txn_decision decision = {.transactional_id = "a",
                                                .partitions = &member,
                                                .partition_count = 1,
                                                .topics_version = stele_shard_view(shard)->offset + 1};
    finished_count = 0;
    cluster.world.running = &server->envs[shard->index];
    stele_marker_sender_init(&sender, shard, count_finished);
    assert_ok(stele_marker_sender_add(&sender, stele_txn_service_on(shard)->coordinators.table, &decision));
    cluster.world.running = NULL;
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(finished_count, 0);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.ms", "100000"));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(finished_count, 1);
    stele_marker_sender_deinit(&sender);
    end();
}

static void test_a_delayed_end_does_not_end_the_next_transaction(void **state)
{
    (void)state;
    begin_cluster(15, 3);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    delay_next(STELE_API_END_TXN, false, 500);
    struct cluster_ask *delayed = send_end(&producer, true, 0);
    cluster_nodes_until(&cluster, are_delayed, "the first EndTxn is sent");
    assert_ok(end_txn(&producer, true));
    write_to(&producer, 1);
    assert_int_equal(take_end(&producer, delayed), STELE_CLOSED);
    assert_int_equal(describe("a")->state, STELE_TXN_ONGOING);
    assert_ok(end_txn(&producer, false));
    expect_log(1, 4, 1);
    end();
}

/* A client keeps one connection to each node. Index 0 is not used. */
static void connect_to_all(struct cluster_ask *out_asks[CLUSTER_NODES + 1])
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        (void)call(id, &(struct stele_request){.header.api = STELE_API_METADATA});
        out_asks[id] = last_ask;
        last_ask = NULL;
    }
}

static struct cluster_ask *send_commit_over(struct cluster_ask *ask, const struct producer *producer)
{
    return cluster_ask_send_next(ask, &(struct stele_request){.header.api = STELE_API_END_TXN,
                                                              .body.end_txn = {.transactional_id = producer->id,
                                                                               .producer_id = producer->producer_id,
                                                                               .producer_epoch = producer->epoch,
                                                                               .is_commit = true,
                                                                               .is_txn_v1 = producer->is_v1}});
}

static void end_connections(struct cluster_ask *asks[CLUSTER_NODES + 1], int32_t ended_id)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        if (id != ended_id)
            cluster_ask_end(asks[id]);
    }
}

enum move { BY_STOP, BY_ELECTION, BY_REASSIGNMENT, MOVE_COUNT };

static void move_coordinator(enum move move)
{
    const int32_t old = coordinator, replicas[] = {node_after(old, 1), node_after(old, 2), old};
    const struct stele_partition_name name = {.topic = STELE_TXN_TOPIC_NAME};
    const struct stele_reassigned_partition moved = {
        .topic = STELE_TXN_TOPIC_NAME, .replicas = replicas, .replica_count = move == BY_ELECTION ? 3 : 2};
    if (move == BY_STOP)
        sim_server_stop(&cluster.nodes[old - 1]);
    else
        assert_ok(call(old,
                       &(struct stele_request){
                           .header.api = STELE_API_REASSIGN,
                           .body.reassign = {.partitions = &moved, .partition_count = 1, .timeout_ms = 10000}})
                      ->body.reassign.results->err);
    if (move == BY_ELECTION)
        assert_ok(call(old,
                       &(struct stele_request){
                           .header.api = STELE_API_ELECT_LEADERS,
                           .body.elect_leaders = {.partitions = &name, .partition_count = 1, .timeout_ms = 10000}})
                      ->body.elect_leaders.results->err);
    cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
    cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
    assert_int_not_equal(coordinator, old);
}

/* KafkaJS sends EndTxn once, over the connection that it already has to the new coordinator. */
static void test_a_commit_needs_no_retry_after_its_coordinator_has_moved(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * MOVE_COUNT; i++) {
        struct cluster_ask *connections[CLUSTER_NODES + 1];
        begin_cluster(15, 3);
        struct producer producer = producer_of("a", i < MOVE_COUNT);
        connect_to_all(connections);
        write_all(&producer);
        move_coordinator((enum move)(i % MOVE_COUNT));
        assert_ok(take_end(&producer, send_commit_over(connections[coordinator], &producer)));
        end_connections(connections, coordinator);
        write_all(&producer);
        assert_ok(end_txn(&producer, true));
        expect_log(1, 4, 0);
        end();
    }
}

static void test_an_abandoned_end_does_not_end_a_loaded_transaction(void **state)
{
    struct cluster_ask *connections[CLUSTER_NODES + 1];
    (void)state;
    begin_cluster(15, 3);
    struct producer producer = producer_of("a", true);
    connect_to_all(connections);
    write_to(&producer, 1);
    move_coordinator(BY_ELECTION);
    delay_next(STELE_API_END_TXN, false, 500);
    (void)send_commit_over(connections[coordinator], &producer);
    cluster_nodes_until(&cluster, are_delayed, "the EndTxn is sent");
    end_connections(connections, STELE_NO_NODE);
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    assert_int_equal(describe("a")->state, STELE_TXN_ONGOING);
    end();
}

static void test_a_deposed_coordinator_sends_no_fatal_error(void **state)
{
    (void)state;
    begin_cluster(16, 3);
    struct producer producer = producer_of("a", false);
    const int32_t deposed = coordinator;
    cut(deposed, node_after(deposed, 1), true);
    cut(deposed, node_after(deposed, 2), true);
    cluster_nodes_run(&cluster, 15 * (int64_t)SECOND_US);
    cluster_nodes_until(&cluster, has_coordinator, "another node coordinates");
    const int32_t successor = coordinator;
    assert_int_not_equal(successor, deposed);
    assert_ok(init_with(&producer, 60000));
    write_to(&producer, 1);

    coordinator = deposed;
    const enum stele_err err = end_txn(&producer, true);
    assert_true(err == STELE_COORDINATOR_NOT_AVAILABLE || err == STELE_NOT_COORDINATOR);
    coordinator = successor;
    assert_ok(end_txn(&producer, true));
    cut(deposed, node_after(deposed, 1), false);
    cut(deposed, node_after(deposed, 2), false);
    expect_log(1, 2, 0);
    end();
}

/* If it did, the write would be refused, and the abort would get the fatal INVALID_TXN_STATE. */
static void test_a_deposed_coordinator_confirms_no_add(void **state)
{
    (void)state;
    begin_cluster(1, 3);
    assert_int_not_equal(coordinator, cluster_nodes_leader(&cluster)); /* a paused controller would look active */
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    const int32_t deposed = coordinator;
    cut(deposed, node_after(deposed, 1), true);
    cut(deposed, node_after(deposed, 2), true);
    sim_process_pause(&cluster.nodes[deposed - 1].process, 20 * (int64_t)SECOND_US); /* so it notices nothing */
    cluster_nodes_run(&cluster, 15 * (int64_t)SECOND_US);
    cluster_nodes_until(&cluster, has_coordinator, "another node coordinates");
    const int32_t successor = coordinator;
    assert_int_not_equal(successor, deposed);
    assert_ok(end_txn(&producer, true));

    coordinator = deposed;
    const enum stele_err err = add_named(&producer, "t", 1, NULL);
    assert_true(err == STELE_COORDINATOR_NOT_AVAILABLE || err == STELE_NOT_COORDINATOR);
    coordinator = successor;
    write_to(&producer, 1);
    assert_ok(add_named(&producer, "t", 1, NULL));
    assert_ok(end_txn(&producer, false));
    cut(deposed, node_after(deposed, 1), false);
    cut(deposed, node_after(deposed, 2), false);
    expect_log(1, 4, 1);
    end();
}

static void test_an_operator_aborts_an_open_transaction(void **state)
{
    (void)state;
    begin_cluster(17, 3);
    struct producer producer = producer_of("a", false);
    write_to(&producer, 1);
    struct stele_request request = {.header.api = STELE_API_ABORT_HANGING_TXN,
                                    .body.abort_hanging_txn = {.topic_id = topic_id,
                                                               .partition = 1,
                                                               .producer_id = producer.producer_id,
                                                               .producer_epoch = 70000,
                                                               .coordinator_epoch = -1,
                                                               .txn_first_offset = 1}};
    const int32_t leader_id = leader_of("t", 1);
    assert_int_equal(call(leader_id, &request)->body.abort_hanging_txn.err, STELE_INVALID_REQUEST);
    request.body.abort_hanging_txn.producer_epoch = producer.epoch;
    assert_int_equal(call(leader_id, &request)->body.abort_hanging_txn.err, STELE_INVALID_TXN_STATE);
    request.body.abort_hanging_txn.txn_first_offset = 0;
    assert_int_equal(call(coordinator, &request)->body.abort_hanging_txn.err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_ok(call(leader_id, &request)->body.abort_hanging_txn.err);
    expect_log(1, 2, 1);
    end();
}

static void test_a_fenced_marker_reloads_the_coordinator_once(void **state)
{
    (void)state;
    begin_cluster(18, 3);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    const struct stele_marker_partition part = {.topic_id = topic_id, .partition = 1, .leader_epoch = -1};
    struct stele_request request = {.header.api = STELE_API_TXN_MARKERS,
                                    .body.txn_markers = {.producer_id = producer.producer_id,
                                                         .producer_epoch = producer.epoch,
                                                         .coordinator_epoch = 100,
                                                         .timeout_ms = 1000,
                                                         .partitions = &part,
                                                         .partition_count = 1}};
    assert_ok(call(leader_of("t", 1), &request)->body.txn_markers.results[0].err);
    const int64_t loads = metric(coordinator, "stele_coordinator_loads_total");
    assert_ok(end_txn(&producer, false));
    cluster_nodes_run(&cluster, 2 * (int64_t)SECOND_US);
    assert_int_equal(metric(coordinator, "stele_coordinator_loads_total"), loads + 1);
    assert_int_equal(describe("a")->state, STELE_TXN_PREPARE_ABORT);
    (void)producer_of("b", false);

    request.body.txn_markers.partition_count = 0;
    (void)take(cluster_nodes_send(&cluster, coordinator, &request));
    assert_int_equal(last_ask->err, STELE_CLOSED);
    end();
}

static int64_t state_end_offset(void)
{
    struct stele_shard *shard = coordinator_shard();
    return stele_log_end_offset(
        stele_partition_find(shard, &stele_txn_service_on(shard)->coordinators.table->key)->log);
}

static void test_only_a_complete_record_waits_for_others(void **state)
{
    (void)state;
    begin_cluster(19, 3);
    struct producer producer = producer_of("a", false);
    const int64_t start = state_end_offset();
    write_to(&producer, 0);
    assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
    assert_int_equal(state_end_offset(), start + 2);
    cluster_nodes_run(&cluster, 10 * (int64_t)MS_US);
    assert_int_equal(state_end_offset(), start + 3);

    /* No add waits for the replication of another. */
    struct cluster_ask *asked[PARTITIONS];
    struct producer copies[PARTITIONS] = {producer, producer, producer};
    delays[true] = (struct delay){.api = STELE_API_FETCH, .us = 100 * (int64_t)MS_US, .count = INT32_MAX};
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = delay_message});
    for (int32_t number = 0; number < PARTITIONS; number++) {
        asked[number] = send_record(&copies[number], number);
        cluster_nodes_run(&cluster, 10 * (int64_t)MS_US);
        assert_int_equal(state_end_offset(), start + 4 + number);
    }
    delays[true].count = 0;
    for (int32_t number = 0; number < PARTITIONS; number++)
        assert_ok(take_record(&copies[number], asked[number]));
    end();
}

static struct stele_coordinator_request ordered[3];
static char run_order[8];

/* The first is held. The second wakes it, and the third arrives before the next turn. */
static enum stele_err run_ordered(struct stele_coordinator_request *request, struct stele_coordinator *at)
{
    (void)at;
    run_order[strlen(run_order)] = (char)('0' + (request - ordered));
    if (request == &ordered[0] && request->reason == STELE_RUN_FIRST)
        request->hold_ms = 1000;
    if (request == &ordered[1])
        stele_coordinator_release(&ordered[0]);
    return STELE_OK;
}

static void ordered_done(struct stele_coordinator_request *request)
{
    assert_ok(request->error.err);
}

static void test_a_woken_request_runs_before_a_new_one(void **state)
{
    (void)state;
    begin_cluster(20, 3);
    struct stele_shard *shard = coordinator_shard();
    struct stele_coordinators *all = &stele_txn_service_on(shard)->coordinators;
    cluster.world.running = &cluster.nodes[coordinator - 1].envs[shard->index];
    for (size_t i = 0; i < STELE_ARRAY_LEN(ordered); i++) {
        ordered[i] = (struct stele_coordinator_request){.home = shard,
                                                        .all = all,
                                                        .key = all->table->key,
                                                        .runs_again = true,
                                                        .run = run_ordered,
                                                        .done = ordered_done};
        stele_coordinator_submit(&ordered[i]);
    }
    cluster.world.running = NULL;
    cluster_nodes_run(&cluster, 10 * (int64_t)MS_US);
    assert_string_equal(run_order, "0102");
    end();
}

static void test_a_group_marker_has_the_timeout_of_its_request(void **state)
{
    (void)state;
    begin_cluster(21, 3);
    struct producer producer = producer_of("a", true);
    assert_ok(add_named(&producer, NULL, 0, "g"));
    assert_ok(take_end(&producer, send_end(&producer, true, 5000)));
    const int32_t leader_id = leader_of(STELE_OFFSETS_TOPIC_NAME, 0);
    const struct stele_marker_partition part = {
        .topic_id =
            stele_metadata_view_topic(stele_shard_view(coordinator_shard()), STELE_OFFSETS_TOPIC_NAME)->topic_id,
        .leader_epoch = -1};
    cut(leader_id, node_after(leader_id, 1), true);
    cut(leader_id, node_after(leader_id, 2), true);
    const int64_t began_us = cluster.world.now_us;
    const struct stele_request request = {
        .header.api = STELE_API_TXN_MARKERS,
        .body.txn_markers = {.producer_id = 1000, .timeout_ms = 200, .partitions = &part, .partition_count = 1}};
    assert_int_equal(call(leader_id, &request)->body.txn_markers.results[0].err, STELE_COORDINATOR_NOT_AVAILABLE);
    assert_in_range(cluster.world.now_us - began_us, 199 * MS_US, 300 * MS_US);
    end();
}

static void test_a_verification_does_not_wait_for_the_next_transaction(void **state)
{
    (void)state;
    begin_cluster(22, 3);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    delay_next(STELE_API_TXN_MARKERS, false, 100);
    assert_ok(end_txn(&producer, false));
    struct cluster_ask *late = send_record(&producer, 2);
    assert_ok(add_named(&producer, "t", 2, NULL));
    assert_int_equal(take_record(&producer, late), STELE_NOT_ENOUGH_REPLICAS);
    write_to(&producer, 2);
    assert_ok(end_txn(&producer, true));
    expect_log(2, 2, 0);
    end();
}

static void lower_level(struct sim_server *server)
{
    server->node->context.feature_level = STELE_FEATURE_TRANSACTIONS - 1;
}

static void test_a_node_below_the_level_sends_no_fatal_error(void **state)
{
    static const char advice[] = "stele cluster level 6";
    (void)state;
    begin_cluster(23, 3);
    struct producer producer = producer_of("a", false);
    coordinator = leader_of("t", 1);
    cluster.nodes[coordinator - 1].stepped = lower_level;
    assert_int_equal(take_record(&producer, send_record(&producer, 1)), STELE_NOT_ENOUGH_REPLICAS);
    assert_non_null(strstr(last_ask->response.body.produce.results[0].message, advice));
    const struct stele_request commit = {.header.api = STELE_API_TXN_OFFSET_COMMIT,
                                         .body.txn_offset_commit = {.transactional_id = "a", .group_id = "g"}};
    assert_int_equal(call(coordinator, &commit)->body.txn_offset_commit.err, STELE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_non_null(strstr(last_ask->response.body.txn_offset_commit.message, advice));
    assert_int_equal(end_txn(&producer, false), STELE_NOT_COORDINATOR);
    assert_int_equal(init_with(&producer, 60000), STELE_NOT_COORDINATOR);
    assert_non_null(strstr(last_ask->response.body.init_transactions.message, advice));
    assert_int_equal(describe("a")->err, STELE_UNSUPPORTED_VERSION);
    const struct stele_request abort = {.header.api = STELE_API_ABORT_HANGING_TXN,
                                        .body.abort_hanging_txn.topic_id = topic_id};
    assert_int_equal(call(coordinator, &abort)->body.abort_hanging_txn.err, STELE_UNSUPPORTED_VERSION);
    cluster.nodes[coordinator - 1].stepped = NULL;
    end();
}

/* The wide decisions name one partition many times. */
static void test_wide_decisions_take_limited_memory_and_delay_no_small_one(void **state)
{
    enum { WIDE = 3000, DECISIONS = 4 };
    static struct stele_txn_member members[WIDE];
    struct stele_txn_decision decisions[DECISIONS];
    struct stele_marker_sender sender;
    (void)state;
    begin_cluster(24, 3);
    struct stele_shard *shard = coordinator_shard();
    const _Atomic int64_t *bytes = &shard->env->mem->tag_bytes[STELE_MEM_REQUEST];
    const int64_t before_bytes = *bytes;
    for (size_t i = 0; i < WIDE; i++)
        members[i] = (struct stele_txn_member){.topic_id = topic_id, .topic = "t"};
    finished_count = 0;
    cluster.world.running = &cluster.nodes[coordinator - 1].envs[shard->index];
    stele_marker_sender_init(&sender, shard, count_finished);
    for (int i = 0; i < DECISIONS; i++) {
        decisions[i] = (struct stele_txn_decision){.transactional_id = "a",
                                                   .marker.producer_id = i,
                                                   .partitions = members,
                                                   .partition_count = i < DECISIONS - 1 ? WIDE : 1};
        assert_ok(stele_marker_sender_add(&sender, stele_txn_service_on(shard)->coordinators.table, &decisions[i]));
    }
    cluster.world.running = NULL;
    assert_true(*bytes - before_bytes < (int64_t)(WIDE * sizeof(struct stele_marker_op)));
    for (int i = 0; i < 10000 && finished_count == 0; i++)
        cluster_nodes_run(&cluster, 100);
    assert_int_equal(finished_count, 1);
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(finished_count, DECISIONS);
    assert_int_equal(metric(coordinator, "stele_transaction_marker_retries_total"), 0);
    stele_marker_sender_deinit(&sender);
    end();
}

/* A cut between the coordinator and a leader, neither of which is the controller. */

/* Returns the third node. */
static int32_t begin_apart_from_the_controller(uint64_t seed)
{
    begin_coordinator(seed, "30000");
    while (coordinator == cluster_nodes_leader(&cluster)) {
        fail_over();
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
    }
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    create_topic(CLUSTER_NODES);
    restart_nodes();
    return 1 + 2 + 3 - coordinator - cluster_nodes_leader(&cluster);
}

static void block(int32_t from, int32_t to, bool is_blocked)
{
    char names[2][16];
    (void)snprintf(names[0], sizeof(names[0]), "n%d", (int)from);
    (void)snprintf(names[1], sizeof(names[1]), "n%d", (int)to);
    (is_blocked ? sim_net_block : sim_net_free)(&cluster.world, sim_net_host(&cluster.world, names[0]),
                                                sim_net_host(&cluster.world, names[1]));
}

/* Sends to all partitions at once and retries, as clients do. It returns when readers see the transaction's end. */
static void run_transaction(struct producer *producer, bool is_commit, int64_t until_us)
{
    struct producer writers[PARTITIONS];
    struct cluster_ask *asked[PARTITIONS];
    for (int32_t number = 0; number < PARTITIONS && producer->is_v1; number++) {
        while (add_named(producer, "t", number, NULL) != STELE_OK)
            assert_true(cluster.world.now_us < until_us);
    }
    for (int32_t number = 0; number < PARTITIONS; number++) {
        writers[number] = *producer;
        asked[number] = send_record(&writers[number], number);
    }
    for (int32_t number = 0; number < PARTITIONS; number++) {
        while (take_record(&writers[number], asked[number]) != STELE_OK) {
            assert_true(cluster.world.now_us < until_us);
            asked[number] = send_record(&writers[number], number);
        }
        producer->sequences[number]++;
    }
    while (take_end(producer, send_end(producer, is_commit, 3000)) != STELE_OK)
        assert_true(cluster.world.now_us < until_us);
    assert_true(last_ask->response.body.end_txn.is_visible);
    assert_true(cluster.world.now_us < until_us);
}

static void test_a_cut_link_does_not_stop_transactions(void **state)
{
    enum { ROUNDS = 12 };
    (void)state;
    for (int ways = 1; ways <= 6; ways++) { /* to the leader, from it, and both; in each protocol */
        const int32_t far_id = begin_apart_from_the_controller(30 + (uint64_t)ways), near_id = coordinator;
        struct producer producer = producer_of("a", ways > 3);
        run_transaction(&producer, true, cluster.world.now_us + SECOND_US);
        for (int round = 0; round < ROUNDS; round++) {
            if (ways % 3 != 2 && (round == 0 || round == ROUNDS - 3))
                block(near_id, far_id, round == 0);
            if (ways % 3 != 1 && (round == 0 || round == ROUNDS - 3))
                block(far_id, near_id, round == 0);
            run_transaction(&producer, round % 3 != 1, cluster.world.now_us + 3 * (int64_t)SECOND_US);
            for (int i = 0; i < 100 && round == 5; i++) { /* more than the producer ids that the shard had */
                char id[16];
                (void)snprintf(id, sizeof(id), "new-%d", i);
                (void)producer_of(id, false);
            }
            cluster_nodes_run(&cluster, 700 * (int64_t)MS_US);
        }
        cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US); /* the copies on the direct link have arrived */
        for (int32_t number = 0; number < PARTITIONS; number++)
            expect_log(number, 2 * (int64_t)(ROUNDS + 1), ROUNDS / 3);
        end();
    }
}

static int32_t partition_led_by(int32_t node_id)
{
    int32_t number = 0;
    while (leader_of("t", number) != node_id)
        assert_true(++number < PARTITIONS);
    return number;
}

/* The batch waits for its admission, which the isolated node can get neither from another node nor from itself. */
static void test_an_isolated_leader_sends_a_transaction_away(void **state)
{
    (void)state;
    for (int is_coordinator = 0; is_coordinator < 2; is_coordinator++) {
        const int32_t far_id = begin_apart_from_the_controller(40), node_id = is_coordinator ? coordinator : far_id;
        const int32_t number = partition_led_by(node_id);
        struct producer producer = producer_of("a", false);
        const int64_t cut_us = cluster.world.now_us;
        cut(node_id, node_after(node_id, 1), true);
        cut(node_id, node_after(node_id, 2), true);
        cluster_nodes_run(&cluster, SECOND_US);
        assert_int_equal(take_record(&producer, send_record(&producer, number)), STELE_NOT_LEADER_OR_FOLLOWER);
        assert_true(cluster.world.now_us - cut_us < 3 * (int64_t)SECOND_US);
        cut(node_id, node_after(node_id, 1), false);
        cut(node_id, node_after(node_id, 2), false);
        end();
    }
}

/* One node, whose tasks run one at a time. */

/* False: `steps` have run out before the response came. */
static bool exchange(struct node_conn *conn, struct stele_request request, struct stele_buf *batch, int *steps,
                     struct node_answer *out)
{
    (void)node_conn_send(conn, &request, batch != NULL ? batch->bytes : NULL, batch != NULL ? batch->count : 0);
    stele_buf_unref(batch);
    while (!node_conn_poll(conn, out)) {
        if ((*steps)-- <= 0)
            return false;
        assert_true(node_world_step(conn->world));
    }
    return true;
}

static bool commit_within(struct node_conn *conn, const struct stele_uuid *id, int steps)
{
    struct node_answer answer;
    struct stele_request init = {
        .header.api = STELE_API_INIT_TRANSACTIONS,
        .body.init_transactions = {
            .transactional_id = "b", .transaction_timeout_ms = 60000, .producer_id = -1, .producer_epoch = -1}};
    if (!exchange(conn, init, NULL, &steps, &answer))
        return false;
    init.body.init_transactions.transactional_id = "a"; /* the world's batches need a producer id above 0 */
    if (!exchange(conn, init, NULL, &steps, &answer))
        return false;
    assert_ok(answer.response.body.init_transactions.err);
    const int64_t producer_id = answer.response.body.init_transactions.producer_id;
    struct stele_buf *batch = node_world_batch(
        conn->world,
        &(struct node_shape){.count = 1, .value_bytes = 16, .producer_id = producer_id, .is_transactional = true}, 1);
    const struct stele_produce_partition part = {.topic_id = *id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request produce = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {
            .acks = -1, .timeout_ms = 1000, .partitions = &part, .partition_count = 1, .transactional_id = "a"}};
    if (!exchange(conn, produce, batch, &steps, &answer))
        return false;
    assert_ok(answer.response.body.produce.results[0].err);
    const struct stele_request commit = {
        .header.api = STELE_API_END_TXN,
        .body.end_txn = {
            .transactional_id = "a", .producer_id = producer_id, .is_commit = true, .visible_wait_ms = 1000}};
    if (!exchange(conn, commit, NULL, &steps, &answer))
        return false;
    assert_true(answer.response.body.end_txn.is_visible);
    return true;
}

/* The world fails the test if the node leaves memory behind, or if its stop does not end. */
static void test_one_node_ends_at_any_step(void **state)
{
    bool is_committed = false;
    (void)state;
    for (int steps = 0; !is_committed; steps++) {
        struct node_world *world = node_world_new((uint64_t)steps + 1, 3);
        struct node_answer answer;
        struct stele_uuid id;
        node_world_set(world, "transaction.state.log.num.partitions", "1");
        node_world_set(world, "log.flush.before.ack", steps % 4 < 2 ? "true" : "false");
        node_world_start(world);
        struct node_conn *conn = node_world_greet(world, STELE_SHARD_DATA);
        assert_ok(node_conn_create_topic(conn, "t", 1, &id));
        (void)node_conn_send(
            conn,
            &(struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                    .body.find_coordinator = {.group_id = "", .transactional_id = "a"}},
            NULL, 0);
        node_conn_take(conn, &answer);
        node_world_pass(world, 100);
        is_committed = commit_within(conn, &id, steps / 2) && steps % 2 == 1;
        if (steps % 2 == 0)
            node_world_crash(world, SIM_DISK_KILL);
        else
            assert_ok(node_world_stop(world));
        node_world_free(world);
    }
}

/* Replicas of partition 1 that were damaged or away. Its second replica is the victim. */

static struct stele_partition *replica_on(int32_t node_id)
{
    const struct stele_partition_key key = {.topic_id = topic_id, .number = 1};
    return stele_partition_find(stele_shard_of(&cluster.nodes[node_id - 1].node->context, &topic_id, 1), &key);
}

static void elect(int32_t victim)
{
    restart_nodes();
    kill_node(leader_of("t", 1), SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_stable, "the victim leads");
    assert_int_equal(leader_of("t", 1), victim);
}

static void test_a_repaired_replica_hides_the_same_records(void **state)
{
    enum { FIRST_BATCH, MARKER, INDEX, FAULTS };
    (void)state;
    for (int fault = 0; fault < FAULTS; fault++) {
        char path[STELE_PATH_BYTES];
        begin_cluster(50 + (uint64_t)fault, 3);
        const int32_t victim = node_after(coordinator, 2);
        struct producer producer = producer_of("a", true);
        for (int round = 0; round < 2; round++) {
            write_to(&producer, 1);
            assert_ok(end_txn(&producer, round == 1));
        }
        expect_log(1, 4, 1);
        cluster_nodes_run(&cluster, 6 * (int64_t)SECOND_US); /* for a checkpoint */
        const struct stele_segment *seg = stele_log_segment(replica_on(victim)->log, 0);
        const int64_t pos = fault == INDEX ? 9 : seg->bytes / 2 - 1 - (fault == FIRST_BATCH ? STELE_MARKER_BYTES : 0);
        (void)snprintf(path, sizeof(path), "%s", stele_cached_file_path(fault == INDEX ? seg->txns.file : seg->file));
        kill_node(victim, SIM_DEATH_KILL);
        assert_ok(sim_disk_flip(cluster.nodes[victim - 1].disk, path, pos, 1));
        cluster_nodes_start(&cluster);
        cluster_nodes_run(&cluster, 5 * (int64_t)SECOND_US);
        elect(victim);
        expect_log(1, 4, 1);
        const struct stele_fetch_result result = read_committed(1);
        assert_true(result.aborted != NULL && result.aborted[0].producer_id == producer.producer_id &&
                    result.aborted[0].first_offset == 0);
        end();
    }
}

static void test_a_replica_begins_inside_a_transaction(void **state)
{
    (void)state;
    begin_cluster(55, 3);
    const int32_t victim = node_after(coordinator, 2);
    struct producer fenced = producer_of("a", false);
    kill_node(victim, SIM_DEATH_KILL);
    cluster_nodes_run(&cluster, 10 * (int64_t)SECOND_US); /* it leaves the ISR */
    write_to(&fenced, 1);
    write_to(&fenced, 1);
    const struct stele_delete_records_partition part = {
        .topic_id = topic_id, .partition = 1, .current_leader_epoch = -1, .offset = 1};
    (void)call(leader_of("t", 1),
               &(struct stele_request){.header.api = STELE_API_DELETE_RECORDS,
                                       .body.delete_records = {.partitions = &part, .partition_count = 1}});
    start_offsets[1] = 1;
    restart_nodes();
    assert_int_equal(stele_log_first_base(replica_on(victim)->log), 1);
    assert_int_equal(stele_log_last_stable_offset(replica_on(victim)->log), 1);
    (void)producer_of("a", false);
    elect(victim);
    expect_log(1, 3, 1);
    assert_int_equal(take_record(&fenced, send_record(&fenced, 1)), STELE_INVALID_PRODUCER_EPOCH);
    end();
}

static void test_a_marker_waits_for_a_replica_that_is_away(void **state)
{
    static const char *const settings[][2] = {{"cleanup.policy", "compact"},
                                              {"segment.bytes", "1024"},
                                              {"delete.retention.ms", "1"},
                                              {"min.cleanable.dirty.ratio", "0.01"}};
    (void)state;
    begin_cluster(56, 3);
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++)
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", settings[i][0], settings[i][1]));
    const int32_t victim = node_after(coordinator, 2);
    struct producer producer = producer_of("a", true);
    write_to(&producer, 1);
    kill_node(victim, SIM_DEATH_KILL);
    assert_ok(end_txn(&producer, false));
    for (int round = 1; round <= 32; round++) {
        write_to(&producer, 1);
        assert_ok(end_txn(&producer, true));
        if (round % 8 == 0)
            cluster_nodes_run(&cluster, 16 * (int64_t)SECOND_US);
    }
    const struct stele_compaction marks = *stele_log_compaction(replica_on(leader_of("t", 1))->log);
    assert_true(marks.cleaned_offset > 40 && marks.tombstone_horizon == 0);
    elect(victim);
    const struct stele_fetch_result result = read_committed(1);
    assert_int_equal(result.last_stable_offset, 66);
    struct stele_batch_header first;
    int64_t bytes = 0;
    assert_ok(stele_segment_header_at(stele_log_segment(replica_on(victim)->log, 0), 0, &first, &bytes));
    assert_int_equal(result.aborted_count, first.base_offset == 0 ? first.record_count : 0);
    end();
}

/* A bit for each node, counted from the coordinator's. */
static void fill_disks(unsigned nodes)
{
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "log.dir.reserve.bytes", "67108864"));
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct sim_disk *disk = cluster.nodes[node_after(coordinator, i) - 1].disk;
        sim_disk_set_quota(disk, (nodes >> i & 1) != 0 ? sim_disk_used_bytes(disk) + (60 << 20) : -1);
    }
    cluster_nodes_run(&cluster, 3 * SECOND_US);
    cluster_nodes_until(&cluster, has_coordinator, "there is a coordinator");
}

/* By a commit, an abort, a new producer and a timeout; with all disks full, and with only the followers'. */
static void test_transactions_end_on_full_disks(void **state)
{
    (void)state;
    for (int round = 0; round < 4; round++) {
        const bool is_v1 = round % 2 == 1;
        begin_cluster(1 + (uint64_t)round, 3);
        struct producer commits = producer_of("a", is_v1), aborts = producer_of("b", is_v1);
        struct producer fenced = producer_of("c", is_v1), dead = {.id = "d", .is_v1 = is_v1}, late = {.id = "e"};
        assert_ok(init_with(&dead, 10000));
        write_all(&commits);
        write_all(&aborts);
        write_all(&fenced);
        write_all(&dead);
        fill_disks(round < 2 ? 7 : 6);
        assert_ok(end_txn(&commits, true));
        assert_ok(end_txn(&aborts, false));
        assert_ok(init_with(&fenced, 60000));
        assert_int_equal(init_with(&late, 60000), STELE_COORDINATOR_NOT_AVAILABLE);
        assert_int_equal(add_named(&fenced, "t", 0, NULL), STELE_COORDINATOR_NOT_AVAILABLE);
        for (int32_t number = 0; number < PARTITIONS; number++)
            expect_log(number, 8, 3);
        fill_disks(0);
        assert_ok(init_with(&late, 60000));
        end();
    }
}

static void test_a_client_cannot_use_up_the_reserve(void **state)
{
    char id[1000] = "";
    int count = 0;
    (void)state;
    memset(id, 'x', sizeof(id) - 1);
    begin_cluster(1, 3);
    struct producer producer = producer_of("a", false), greedy = producer_of(id, false);
    write_all(&producer);
    fill_disks(7);
    while (count < 200 && init_with(&greedy, 60000) == STELE_OK)
        count++;
    assert_in_range(count, 100, 128);
    assert_ok(end_txn(&producer, true));
    expect_log(0, 2, 0);
    fill_disks(0);
    assert_ok(init_with(&greedy, 60000));
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_topic_is_not_deleted_by_older_metadata),
        cmocka_unit_test(test_only_the_newest_copy_of_a_marker_counts),
        cmocka_unit_test(test_a_leaderless_partition_delays_only_its_transaction),
        cmocka_unit_test(test_commit_and_abort),
        cmocka_unit_test(test_new_ids_need_no_retry),
        cmocka_unit_test(test_a_refused_commit_is_never_visible),
        cmocka_unit_test(test_a_group_is_added_before_its_topic_exists),
        cmocka_unit_test(test_adds_survive_the_coordinator),
        cmocka_unit_test(test_a_cut_link_does_not_stop_transactions),
        cmocka_unit_test(test_an_isolated_leader_sends_a_transaction_away),
        cmocka_unit_test(test_an_admission_follows_the_coordinator),
        cmocka_unit_test(test_a_node_ends_during_a_commit),
        cmocka_unit_test(test_a_lost_marker_response_adds_no_marker),
        cmocka_unit_test(test_a_topic_that_is_created_again_gets_no_marker),
        cmocka_unit_test(test_a_delayed_end_does_not_end_the_next_transaction),
        cmocka_unit_test(test_a_commit_needs_no_retry_after_its_coordinator_has_moved),
        cmocka_unit_test(test_an_abandoned_end_does_not_end_a_loaded_transaction),
        cmocka_unit_test(test_a_deposed_coordinator_sends_no_fatal_error),
        cmocka_unit_test(test_a_deposed_coordinator_confirms_no_add),
        cmocka_unit_test(test_an_operator_aborts_an_open_transaction),
        cmocka_unit_test(test_a_fenced_marker_reloads_the_coordinator_once),
        cmocka_unit_test(test_only_a_complete_record_waits_for_others),
        cmocka_unit_test(test_a_woken_request_runs_before_a_new_one),
        cmocka_unit_test(test_a_group_marker_has_the_timeout_of_its_request),
        cmocka_unit_test(test_a_verification_does_not_wait_for_the_next_transaction),
        cmocka_unit_test(test_a_node_below_the_level_sends_no_fatal_error),
        cmocka_unit_test(test_wide_decisions_take_limited_memory_and_delay_no_small_one),
        cmocka_unit_test(test_one_node_ends_at_any_step),
        cmocka_unit_test(test_a_repaired_replica_hides_the_same_records),
        cmocka_unit_test(test_a_replica_begins_inside_a_transaction),
        cmocka_unit_test(test_a_marker_waits_for_a_replica_that_is_away),
        cmocka_unit_test(test_transactions_end_on_full_disks),
        cmocka_unit_test(test_a_client_cannot_use_up_the_reserve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
