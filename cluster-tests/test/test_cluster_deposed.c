/* Errors that would reset a Kafka client wait for a second (node/kafka/kafka_deposed.h). Within it, the node can lose
 * the partition and lead it again, or lose it without being able to store that. */
#include "base/test/support.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"
#include "cluster-tests/test/one_partition.h"
#include "proto/record_batch.h"

enum { WAIT_MS = 10000, RECORDS = 10, VERSION_WITHOUT_EPOCHS = 7, PRODUCER_ID = 7 };

static struct sim_client sim;
static struct cluster_kafka kafka;
static struct stele_arena arena;
static int16_t (*request_error)(void);
static int16_t error_code;
static bool is_asking;

static union kafka_response call(int16_t api_key, const union kafka_request *request)
{
    union kafka_response response;
    assert_true(cluster_kafka_call(&kafka, &arena, api_key, VERSION_WITHOUT_EPOCHS, request, WAIT_MS, &response));
    return response;
}

static int16_t fetch_beyond_the_end(void)
{
    struct kafka_fetch_request_partitions from = {
        .current_leader_epoch = -1, .fetch_offset = RECORDS + 1, .last_fetched_epoch = -1, .partition_max_bytes = 1000};
    struct kafka_fetch_request_topics topic = {.topic = "t", .partitions = &from, .partitions_count = 1};
    const union kafka_request request = {.fetch = {.replica_id = -1,
                                                   .max_bytes = 1000,
                                                   .session_epoch = -1,
                                                   .topics = &topic,
                                                   .topics_count = 1,
                                                   .rack_id = ""}};
    is_asking = true;
    return call(KAFKA_FETCH, &request).fetch.responses->partitions->error_code;
}

static struct stele_buf *batch_at(struct stele_mem *mem, int32_t sequence)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = PRODUCER_ID,
                                                .base_sequence = sequence};
    const struct stele_record_in record = {
        .timestamp = stele_env_wall_ms(&cluster.env.env), .value = "x", .value_bytes = 1};
    struct stele_batch_builder *builder = stele_batch_builder_new(mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    return batch;
}

static int16_t produce(int32_t sequence)
{
    struct stele_buf *batch = batch_at(&sim.process.mem, sequence);
    struct kafka_produce_request_partition_data data = {0, {batch->bytes, batch->count, NULL}};
    struct kafka_produce_request_topic_data topic = {"t", &data, 1};
    const union kafka_request request = {.produce = {NULL, -1, WAIT_MS, &topic, 1}};
    const int16_t code = call(KAFKA_PRODUCE, &request).produce.responses->partition_responses->error_code;
    stele_buf_unref(batch);
    return code;
}

static int16_t produce_after_a_gap(void)
{
    assert_int_equal(produce(0), 0);
    is_asking = true;
    return produce(2);
}

static void run_script(struct sim_client *client)
{
    stele_arena_init(&arena, &client->process.mem, STELE_MEM_CLIENT, 0);
    kafka = (struct cluster_kafka){.sim = client};
    assert_true(cluster_kafka_connect(&kafka, cluster.nodes[others[0] - 1].address, WAIT_MS));
    error_code = request_error();
    cluster_kafka_close(&kafka);
    stele_arena_deinit(&arena);
}

static void move_the_lead(int32_t from, int32_t to)
{
    const int32_t replicas[] = {to, from};
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = replicas, .replica_count = 2};
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request reassign = {.header.api = STELE_API_REASSIGN,
                                           .body.reassign = {.partitions = &moved, .partition_count = 1}};
    const struct stele_request elect = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_PREFERRED, .partitions = &name, .partition_count = 1}};
    assert_ok(ask(&reassign)->body.reassign.results[0].err);
    assert_ok(ask(&elect)->body.elect_leaders.results[0].err);
    cluster_nodes_until(&cluster, is_led, "the preferred replica leads");
    assert_int_equal(partition()->leader_id, to);
}

enum meanwhile { KEEPS_THE_LEAD, LEADS_AGAIN, DEPOSED_WITH_A_FULL_DISK };

static int16_t error_of(int16_t (*request)(void), enum meanwhile meanwhile)
{
    const struct sim_disk_fault full = {.err = STELE_NO_SPACE, .ops = SIM_DISK_BIT(SIM_DISK_WRITE), .is_lasting = true};
    begin(1, (const int[]){1, 2}, 2, "1");
    assert_ok(put(-1, RECORDS));
    request_error = request;
    is_asking = false;
    sim = (struct sim_client){.script = run_script};
    sim_client_start(&sim, &cluster.world, "client", 1);
    while (!is_asking)
        cluster_nodes_run(&cluster, SECOND_US / 100);
    cluster_nodes_run(&cluster, SECOND_US / 10);
    if (meanwhile == DEPOSED_WITH_A_FULL_DISK)
        sim_disk_arm(cluster.nodes[others[0] - 1].disk, 1, &full);
    if (meanwhile != KEEPS_THE_LEAD)
        move_the_lead(others[0], others[1]);
    if (meanwhile == LEADS_AGAIN) {
        assert_ok(put(-1, RECORDS));
        move_the_lead(others[1], others[0]);
    }
    assert_false(sim.is_done);
    while (!sim.is_done)
        cluster_nodes_run(&cluster, SECOND_US / 10);
    sim_client_deinit(&sim);
    sim_disk_heal(cluster.nodes[others[0] - 1].disk);
    end();
    return error_code;
}

static void test_a_fetch_error_of_an_earlier_epoch_is_not_sent(void **state)
{
    (void)state;
    assert_int_equal(error_of(fetch_beyond_the_end, KEEPS_THE_LEAD), STELE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(error_of(fetch_beyond_the_end, LEADS_AGAIN), STELE_NOT_LEADER_OR_FOLLOWER);
}

static void test_a_sequence_error_of_an_earlier_epoch_is_not_sent(void **state)
{
    (void)state;
    assert_int_equal(error_of(produce_after_a_gap, KEEPS_THE_LEAD), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(error_of(produce_after_a_gap, LEADS_AGAIN), STELE_NOT_LEADER_OR_FOLLOWER);
}

static void test_a_leader_with_a_full_disk_sends_neither_error(void **state)
{
    (void)state;
    assert_int_equal(error_of(produce_after_a_gap, DEPOSED_WITH_A_FULL_DISK), STELE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(error_of(fetch_beyond_the_end, DEPOSED_WITH_A_FULL_DISK), STELE_NOT_LEADER_OR_FOLLOWER);
}

static struct stele_produce_result produce_natively(int32_t sequence)
{
    struct stele_buf *batch = batch_at(&cluster.process.mem, sequence);
    const struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = WAIT_MS, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *sent = cluster_nodes_send(&cluster, others[0], &request);
    sent->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the batch has its response");
    assert_ok(sent->err);
    const struct stele_produce_result result = sent->response.body.produce.results[0];
    cluster_ask_end(sent);
    return result;
}

static struct stele_fetch_result fetch_natively(int64_t offset)
{
    const struct stele_fetch_partition part = {.topic_id = topic_id,
                                               .current_leader_epoch = -1,
                                               .last_fetched_epoch = -1,
                                               .fetch_offset = offset,
                                               .max_bytes = 1000};
    const struct stele_request request = {.header.api = STELE_API_FETCH,
                                          .body.fetch = {.replica_id = -1,
                                                         .max_bytes = 1000,
                                                         .partitions = &part,
                                                         .partition_count = 1,
                                                         .cluster_id = "",
                                                         .replica_epoch = -1,
                                                         .session_epoch = -1,
                                                         .rack = ""}};
    struct cluster_ask *sent = cluster_nodes_send(&cluster, others[0], &request);
    cluster_nodes_until(&cluster, all_answered, "the fetch has its response");
    assert_ok(sent->err);
    const struct stele_fetch_result result = sent->response.body.fetch.results[0];
    cluster_ask_end(sent);
    return result;
}

/* In the native protocol, current_leader_epoch is a hint about another leader. */
static void test_a_native_client_gets_no_epoch_with_these_errors(void **state)
{
    (void)state;
    begin(1, (const int[]){1, 2}, 2, "1");
    assert_ok(produce_natively(0).err);
    const struct stele_produce_result produced = produce_natively(2);
    assert_int_equal(produced.err, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(produced.current_leader_epoch, -1);
    const struct stele_fetch_result fetched = fetch_natively(RECORDS);
    assert_int_equal(fetched.err, STELE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(fetched.current_leader_epoch, -1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_fetch_error_of_an_earlier_epoch_is_not_sent),
        cmocka_unit_test(test_a_sequence_error_of_an_earlier_epoch_is_not_sent),
        cmocka_unit_test(test_a_leader_with_a_full_disk_sends_neither_error),
        cmocka_unit_test(test_a_native_client_gets_no_epoch_with_these_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
