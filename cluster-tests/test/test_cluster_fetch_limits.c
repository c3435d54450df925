/* The limits of a replica fetch: batches that do not fit them, and the window of a stream; and the shard that serves a
 * consumer. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <stdlib.h>

enum { TOPICS = 6, BATCHES = 3, BATCH_BYTES = 5000 };

static struct stele_uuid create_topic(int number)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "u%d", number);
    const struct stele_assigned_partition assigned = {.replicas = others, .replica_count = 2};
    const struct stele_request request = {.header.api = STELE_API_CREATE_TOPIC,
                                          .body.create_topic = {.name = name,
                                                                .partition_count = 1,
                                                                .replication_factor = -1,
                                                                .timeout_ms = 10000,
                                                                .assignments = &assigned,
                                                                .assignment_count = 1}};
    const struct stele_create_topic_response *response = &ask(&request)->body.create_topic;
    assert_ok(response->err);
    return response->topic_id;
}

static bool has_caught_up(struct cluster_nodes *nodes)
{
    const struct sim_server *server = &nodes->nodes[others[1] - 1];
    if (server->state != SIM_SERVER_SERVING)
        return false;
    struct stele_list *all = &server->node->context.partitions;
    int complete = 0;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_partition *it = STELE_CONTAINER_OF(at, struct stele_partition, all);
        complete += it->log != NULL && stele_log_end_offset(it->log) == BATCHES;
    }
    return complete == TOPICS;
}

static void catch_up_with(const char *name, const char *value)
{
    struct stele_uuid ids[TOPICS];
    begin_nodes(1, name, value);
    begin_topic((const int[]){0}, 1, NULL);
    for (int i = 0; i < TOPICS; i++)
        ids[i] = create_topic(i);
    cluster_nodes_run(&cluster, SECOND_US);
    kill_node(others[1], SIM_DEATH_KILL);
    for (int i = 0; i < TOPICS * BATCHES; i++)
        assert_ok(put_to(&ids[i % TOPICS], others[0], -1, 1, BATCH_BYTES));
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, has_caught_up, "the follower has every batch");
    end();
}

static void test_batches_above_the_partition_limit(void **unused)
{
    (void)unused;
    catch_up_with("replica.fetch.max.bytes", "1024");
    catch_up_with("replica.fetch.max.bytes", "1");
    catch_up_with("replica.fetch.response.max.bytes", "1");
}

static void test_batches_above_the_rest_of_a_response(void **unused)
{
    (void)unused;
    catch_up_with("replica.fetch.response.max.bytes", "16000");
}

/* Streams. */

enum { ROUND_TRIP_US = 20000, BULK_RECORDS = 8, BULK_VALUE_BYTES = 62000 };

static int32_t leader;

static struct write {
    struct stele_produce_partition part;
    int64_t began_us;
} writes[CLUSTER_ASKS_MAX];
static int64_t write_count, total_us;

static void set_round_trip(int64_t us)
{
    for (int from = 0; from < CLUSTER_NODES; from++) {
        for (int to = 0; to < CLUSTER_NODES; to++)
            sim_net_delay(&cluster.world, sim_net_host(&cluster.world, cluster.nodes[from].process.name),
                          sim_net_host(&cluster.world, cluster.nodes[to].process.name), us / 2);
    }
}

/* Three replicas, a round trip between any two, and a topic without flush.messages. */
static void begin_distant(const char *window)
{
    static const struct sim_net_rates rates = {
        .latency_us_min = 20, .latency_us_max = 50, .pipe_bytes_min = 16 << 20, .pipe_bytes_max = 16 << 20};
    begin_nodes(1, window != NULL ? "replica.fetch.window.bytes" : NULL, window);
    sim_net_set_rates(&cluster.world, &rates);
    begin_topic((const int[]){1, 0, 2}, 3, NULL);
    leader = others[0];
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    set_round_trip(ROUND_TRIP_US);
    cluster_nodes_run(&cluster, SECOND_US / 5);
    assert_ok(put(-1, 1));
    write_count = total_us = 0;
}

static void written(struct cluster_ask *asked)
{
    assert_ok(asked->err);
    assert_ok(asked->response.body.produce.results[0].err);
    total_us += sim_world_now_us(&cluster.world) - writes[asked - cluster.asks].began_us;
    write_count++;
}

static void end_writes(void)
{
    for (int i = 0; i < CLUSTER_ASKS_MAX; i++) {
        if (cluster.asks[i].is_begun && cluster.asks[i].is_done)
            cluster_ask_end(&cluster.asks[i]);
    }
}

static void begin_write(int count, int value_bytes)
{
    const struct stele_request request = {.header.api = STELE_API_PRODUCE,
                                          .body.produce = {.acks = -1, .timeout_ms = 3000, .partition_count = 1}};
    end_writes();
    struct cluster_ask *asked = cluster_nodes_send(&cluster, leader, &request);
    struct write *write = &writes[asked - cluster.asks];
    asked->records = batch_of(count, value_bytes);
    asked->request.body.produce.partitions = &write->part;
    asked->done = written;
    *write = (struct write){.part = {.topic_id = topic_id, .records_bytes = (uint32_t)asked->records->count},
                            .began_us = sim_world_now_us(&cluster.world)};
}

static void await_writes(void)
{
    cluster_nodes_until(&cluster, all_answered, "all writes are acknowledged");
    end_writes();
}

/* Returns their mean latency. The leader must never count a record that a follower lacks. */
static int64_t write_steadily(int count, int64_t interval_us)
{
    for (int i = 0; i < count; i++) {
        begin_write(1, 10);
        cluster_nodes_run(&cluster, interval_us);
        const struct stele_leader *machine = &replica(leader)->replica.leader;
        for (int k = 0; k < machine->replicas.count; k++)
            assert_true(machine->followers[k].end_offset <=
                        stele_log_end_offset(replica(machine->replicas.ids[k])->log));
    }
    await_writes();
    assert_int_equal(write_count, count);
    return total_us / count;
}

/* The load lasts longer than replica.lag.time.max.ms and the scan after it. */
static void test_write_under_load_takes_one_round_trip(void **unused)
{
    (void)unused;
    begin_distant(NULL);
    assert_in_range(write_steadily(340, 5000), ROUND_TRIP_US, ROUND_TRIP_US * 115 / 100);
    assert_int_equal(metric(leader, "stele_isr_shrinks_total"), 0);
    assert_int_equal(metric(leader, "stele_replica_stream_rewinds_total"), 0);
    assert_true(metric(leader, "stele_replica_sent_ahead_bytes_total") > 0);
    end();
}

/* This is also the exchange with a node of release 0.4. */
static void test_without_a_window_a_write_waits_for_the_round_before(void **unused)
{
    (void)unused;
    begin_distant("0");
    assert_in_range(write_steadily(40, 5000), ROUND_TRIP_US * 13 / 10, ROUND_TRIP_US * 22 / 10);
    assert_int_equal(metric(leader, "stele_replica_sent_ahead_bytes_total"), 0);
    end();
}

static void test_flush_messages_is_not_streamed(void **unused)
{
    (void)unused;
    begin_distant(NULL);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", "1"));
    cluster_nodes_run(&cluster, SECOND_US / 5);
    assert_ok(put(-1, 1));
    (void)write_steadily(20, 10000);
    assert_int_equal(metric(leader, "stele_replica_sent_ahead_bytes_total"), 0);
    end();
}

/* 6 MB, of which one response holds 1 MiB. */
static void test_partition_moves_more_than_one_response_in_a_round_trip(void **unused)
{
    (void)unused;
    begin_distant(NULL);
    const int64_t began_us = sim_world_now_us(&cluster.world);
    for (int i = 0; i < 12; i++)
        begin_write(BULK_RECORDS, BULK_VALUE_BYTES);
    await_writes();
    assert_in_range(sim_world_now_us(&cluster.world) - began_us, ROUND_TRIP_US, 2 * ROUND_TRIP_US);
    assert_int_equal(metric(leader, "stele_replica_stream_rewinds_total"), 0);
    end();
}

/* The followers get the window and one response, which ends between two batches. Then they catch up. */
static void test_window_bounds_what_paused_followers_get(void **unused)
{
    enum { WINDOW_BYTES = 30000, RESPONSE_BYTES = 20000, VALUE_BYTES = 6000 };
    (void)unused;
    begin_distant("30000");
    const int64_t before = metric(leader, "stele_replication_sent_bytes_total");
    sim_process_pause(&cluster.nodes[controller - 1].process, SECOND_US / 2);
    sim_process_pause(&cluster.nodes[others[1] - 1].process, SECOND_US / 2);
    for (int i = 0; i < 24; i++) {
        begin_write(1, VALUE_BYTES);
        cluster_nodes_run(&cluster, 3000);
    }
    int64_t sent = -before;
    for (int i = 0; i < cluster.nodes[leader - 1].shard_count; i++)
        sent += cluster.nodes[leader - 1].envs[i].metrics.replication_sent;
    assert_in_range(sent, 2 * 3 * VALUE_BYTES, 2 * (WINDOW_BYTES + RESPONSE_BYTES));
    await_writes();
    assert_true(metric(leader, "stele_replica_window_full_total") >= 2);
    assert_int_equal(metric(leader, "stele_replica_stream_rewinds_total"), 0);
    end();
}

/* The leader makes a response for each write, several times as often as the follower can append one. */
static void test_follower_with_a_slow_disk_gets_small_writes_together(void **unused)
{
    enum { CALL_US = 10000, INTERVAL_US = 2000, WRITES = 500 };
    (void)unused;
    begin_distant(NULL);
    sim_disk_set_rates(cluster.nodes[others[1] - 1].disk,
                       &(struct sim_disk_rates){.call_us_min = CALL_US, .call_us_max = CALL_US});
    int64_t lag_max = 0;
    for (int i = 0; i < WRITES; i++) {
        assert_ok(put(1, 1));
        cluster_nodes_run(&cluster, INTERVAL_US);
        const struct stele_log *log = replica(leader)->log;
        lag_max = stele_max_i64(lag_max, stele_log_end_offset(log) - stele_log_high_watermark(log));
    }
    assert_in_range(lag_max, 1, WRITES / 4);
    assert_int_equal(metric(leader, "stele_isr_shrinks_total"), 0);
    end();
}

/* Each response is cut at replica.fetch.max.bytes, in the middle of a batch. */
static void test_catching_up_needs_no_rewind(void **unused)
{
    (void)unused;
    begin_nodes(1, "replica.fetch.max.bytes", "50000");
    begin_topic((const int[]){1, 0, 2}, 3, NULL);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower has left the ISR");
    for (int i = 0; i < 60; i++)
        assert_ok(put_sized(-1, 1 + i % 3, i % 20 == 10 ? 20000 : 1500));
    set_round_trip(ROUND_TRIP_US);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the follower is back in the ISR");
    assert_true(metric(others[0], "stele_replica_sent_ahead_bytes_total") > 100000);
    assert_int_equal(metric(others[0], "stele_replica_stream_rewinds_total"), 0);
    end();
}

static int request_count, response_count, result_count;

static void count_message(void *arg, const struct sim_net_sent *sent)
{
    struct stele_arena arena;
    struct stele_request request;
    struct stele_response response;
    (void)arg;
    stele_arena_init(&arena, &cluster.process.mem, STELE_MEM_CLIENT, 0);
    if (sent->is_answer && stele_response_decode(&arena, sent->message, sent->bytes, &response) == STELE_OK &&
        response.header.api == STELE_API_FETCH && response.body.fetch.is_streamed) {
        response_count++;
        result_count += (int)response.body.fetch.result_count;
    }
    if (!sent->is_answer && stele_request_decode(&arena, sent->message, sent->bytes, &request) == STELE_OK)
        request_count += request.header.api == STELE_API_FETCH && request.body.fetch.stream_window_bytes > 0;
    stele_arena_deinit(&arena);
}

/* For each of two followers, a write and every replica.fetch.wait.max.ms cost one response and one request. */
static void test_lone_writes_and_idleness_cost_one_exchange(void **unused)
{
    (void)unused;
    begin_distant(NULL);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = count_message});
    for (int i = 0; i < 5; i++) {
        assert_ok(put(-1, 1));
        cluster_nodes_run(&cluster, SECOND_US / 10);
    }
    assert_int_equal(request_count, 2 * 5);
    assert_int_equal(response_count, 2 * 5);
    request_count = response_count = 0;
    cluster_nodes_run(&cluster, 2 * SECOND_US + SECOND_US / 5);
    assert_int_equal(request_count, 2 * 4);
    assert_int_equal(response_count, 2 * 4);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    end();
}

/* Fetches that the test sends in a follower's name, on one connection. */

static struct {
    struct cluster_ask *asked;
    struct stele_fetch_partition line;
    struct stele_request queued[2];
    int queued_count;
    size_t early_results; /* in responses before the last one */
} raw;

static void raw_responded(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)call;
    assert_ok(err);
    raw.early_results += answer->response->body.fetch.result_count;
}

static void raw_send(struct sim_event *event)
{
    struct cluster_ask *asked = raw.asked;
    (void)event;
    for (int i = 0; i < raw.queued_count; i++) {
        if (asked->is_done)
            assert_ok(stele_link_call(&asked->link, &asked->call, &raw.queued[i], NULL));
        else
            assert_ok(stele_link_renew(&asked->link, &asked->call, &raw.queued[i]));
        asked->is_done = false;
    }
    raw.queued_count = 0;
}

/* Returns the only result of the last response. */
static const struct stele_fetch_result *raw_result(void)
{
    cluster_nodes_run(&cluster, SECOND_US / 100);
    assert_true(raw.asked->is_done);
    assert_ok(raw.asked->err);
    assert_ok(raw.asked->response.body.fetch.err);
    assert_int_equal(raw.asked->response.body.fetch.result_count, 1);
    return raw.asked->response.body.fetch.results;
}

/* Opens a session with a fetch from the start of the log. */
static const struct stele_fetch_result *raw_open(int32_t from, int32_t to)
{
    static const struct sim_net_rates rates = {
        .latency_us_min = 20, .latency_us_max = 20, .pipe_bytes_min = 1 << 20, .pipe_bytes_max = 1 << 20};
    const struct stele_registry *registry = &cluster_nodes_control(&cluster, controller)->active.registry;
    const struct stele_request request = {
        .header.api = STELE_API_FETCH,
        .body.fetch = {.replica_id = from,
                       .replica_epoch = stele_registry_find(registry, from)->node_epoch,
                       .max_bytes = 1000,
                       .partitions = &raw.line,
                       .partition_count = 1,
                       .cluster_id = "",
                       .rack = "",
                       .stream_window_bytes = 1 << 20}};
    raw.line = (struct stele_fetch_partition){.topic_id = topic_id,
                                              .max_bytes = 1000,
                                              .current_leader_epoch = partition()->leader_epoch,
                                              .last_fetched_epoch = -1,
                                              .known_high_watermark = -1,
                                              .damaged_offset = -1,
                                              .doubted_offset = -1,
                                              .may_stream = true};
    raw.early_results = 0;
    sim_net_set_rates(&cluster.world, &rates);
    cluster.group.role = STELE_ROLE_NODE;
    raw.asked = cluster_nodes_send(&cluster, to, &request);
    raw.asked->call.responded = raw_responded;
    const struct stele_fetch_result *result = raw_result();
    raw.asked->request.body.fetch.session_id = raw.asked->response.body.fetch.session_id;
    sim_event_init(&raw.asked->send, "fetch", &cluster.env, raw_send);
    return result;
}

/* The requests that are queued go out together when the cluster next runs. */
static void raw_queue(int32_t session_epoch, bool has_line, int32_t wait_ms)
{
    struct stele_request *request = &raw.queued[raw.queued_count++];
    *request = raw.asked->request;
    request->body.fetch.session_epoch = session_epoch;
    request->body.fetch.partition_count = has_line;
    request->body.fetch.max_wait_ms = wait_ms;
    sim_event_after(&cluster.world, &raw.asked->send, 1);
}

static bool second_other_leads(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == others[1];
}

/* The follower knows the next leader epoch before its leader does, and the request that says so is replaced. The one
 * that replaces it has a wrong session epoch, which puts the next round off until the leader has been elected. */
static void test_fetch_from_before_the_election_must_be_repeated(void **unused)
{
    (void)unused;
    begin(1, (const int[]){1, 2, 0}, 3, NULL);
    assert_int_equal(raw_open(controller, others[1])->err, STELE_UNKNOWN_LEADER_EPOCH);
    raw_queue(1, false, 5000);
    cluster_nodes_run(&cluster, SECOND_US / 100);
    raw.line.current_leader_epoch++;
    raw_queue(2, true, 5000);
    raw_queue(99, false, 5000);
    cluster_nodes_run(&cluster, SECOND_US / 100);
    assert_true(raw.asked->is_done);
    assert_int_equal(raw.asked->response.body.fetch.err, STELE_INVALID_FETCH_SESSION_EPOCH);
    assert_int_equal(raw.early_results, 0);
    sim_server_stop(&cluster.nodes[others[0] - 1]);
    cluster_nodes_until(&cluster, second_other_leads, "the next leader is elected");
    assert_int_equal(partition()->leader_epoch, raw.line.current_leader_epoch);
    raw_queue(3, false, 0);
    assert_int_equal(raw_result()->err, STELE_UNKNOWN_LEADER_EPOCH);
    raw_queue(4, true, 0);
    assert_ok(raw_result()->err);
    end();
}

/* The follower is outside the ISR, and what it acknowledges is deleted. The records that it needs next are there. */
static void test_stream_goes_on_above_a_deleted_fetch_offset(void **unused)
{
    (void)unused;
    begin(1, (const int[]){1, 2}, 2, "1");
    kill_node(others[1], SIM_DEATH_KILL);
    assert_ok(put(1, 3));
    cluster_nodes_until(&cluster, lacks_second_other, "the follower has left the ISR");
    assert_int_equal(raw_open(others[1], others[0])->stream_next_offset, 3);
    cluster.group.role = STELE_ROLE_ADMIN;
    const struct stele_delete_records_partition all = {.topic_id = topic_id, .current_leader_epoch = -1, .offset = -1};
    const struct stele_request trim = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.partitions = &all, .partition_count = 1, .timeout_ms = 100}};
    (void)cluster_nodes_ask(&cluster, others[0], &trim);
    assert_int_equal(stele_log_start_offset(replica(others[0])->log), 3);
    assert_ok(put(1, 2));
    raw.line.continues_stream = true;
    raw_queue(1, true, 0);
    const struct stele_fetch_result *result = raw_result();
    assert_ok(result->err);
    assert_int_equal(result->stream_next_offset, 5);
    end();
}

/* Consumers. */

static void test_consumers_move_to_their_partition_while_shards_stay_balanced(void **unused)
{
    (void)unused;
    enum { CONSUMERS = 12, SEEDS = 3 };
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct cluster_ask *asked[CONSUMERS];
        begin_nodes(seed, NULL, NULL);
        for (int i = 0; i < CLUSTER_NODES; i++)
            cluster.nodes[i].shard_count = STELE_SHARD_DATA + 2;
        begin_topic((const int[]){0}, 1, NULL);
        assert_ok(put(-1, 1));
        const struct stele_shard *owner = replica(controller)->shard;
        const struct stele_shard *other = owner->index == STELE_SHARD_DATA ? owner + 1 : owner - 1;
        const struct stele_fetch_partition part = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                                   .max_bytes = 1000};
        const struct stele_request request = {
            .header.api = STELE_API_FETCH,
            .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_bytes = 1000, .partitions = &part, .partition_count = 1}};
        for (int i = 0; i < CONSUMERS; i++) {
            const int owner_before = owner->consumer_count, other_before = other->consumer_count;
            asked[i] = cluster_nodes_send(&cluster, controller, &request);
            cluster_nodes_until(&cluster, all_answered, "the fetch is answered");
            assert_true(asked[i]->response.body.fetch.results[0].records_bytes > 0);
            assert_int_equal(owner->consumer_count + other->consumer_count, i + 1);
            if (owner_before < other_before + 2)
                assert_int_equal(other->consumer_count, other_before);
        }
        assert_true(other->consumer_count > 0);
        for (int i = 0; i < CONSUMERS; i++)
            cluster_ask_end(asked[i]);
        cluster_nodes_run(&cluster, SECOND_US / 10);
        assert_true(owner->consumer_count == 0 && other->consumer_count == 0);
        end();
    }
}

/* A follower hears of the high watermark at once only while it has readers, and a session does not read it again. */
static void test_an_idle_session_remains_a_reader_of_its_follower(void **unused)
{
    (void)unused;
    begin(1, (const int[]){0, 1}, 2, NULL);
    const struct stele_fetch_partition part = {STELE_FETCH_PARTITION_OF_CONSUMER, .topic_id = topic_id,
                                               .max_bytes = 1000};
    const struct stele_request request = {
        .header.api = STELE_API_FETCH,
        .body.fetch = {.replica_id = -1, .max_bytes = 1000, .partitions = &part, .partition_count = 1, .rack = "r"}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, others[0], &request);
    cluster_nodes_until(&cluster, all_answered, "the session is open");
    assert_ok(asked->response.body.fetch.results[0].err);
    cluster_nodes_run(&cluster, 31 * (int64_t)SECOND_US);
    assert_ok(put(-1, 1));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    assert_true(replica(others[0])->replica.follower.is_read_from);
    assert_int_equal(stele_log_high_watermark(replica(others[0])->log), 1);
    assert_true(stele_list_is_empty(&replica(others[0])->waiters.watches.armed));
    cluster_ask_end(asked);
    end();
}

/* Each of two followers gets about one response in a round trip, in which there are six writes. */
static void test_writes_share_responses_on_a_fast_network(void **unused)
{
    enum { WRITES = 120 };
    (void)unused;
    begin_distant(NULL);
    set_round_trip(600);
    request_count = response_count = 0;
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = count_message});
    (void)write_steadily(WRITES, 100);
    assert_in_range(response_count, 2, 2 * (WRITES / 6 + 2));
    assert_in_range(request_count, 2, response_count);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    end();
}

/* Each write is one result for each follower. Its high watermark goes with the partition's next records, or with
 * another partition's within twice replica.fetch.wait.max.ms. */
static void test_high_watermarks_go_with_records(void **unused)
{
    enum { WRITES = 240 };
    struct stele_uuid ids[TOPICS];
    (void)unused;
    begin_distant(NULL);
    set_round_trip(600);
    const struct stele_node_set replicas = partition()->replicas;
    const struct stele_assigned_partition assigned = {.replicas = replicas.ids, .replica_count = 3};
    for (int i = 0; i < TOPICS; i++) {
        const char name[] = {(char)('a' + i), 0};
        const struct stele_request request = {.header.api = STELE_API_CREATE_TOPIC,
                                              .body.create_topic = {.name = name,
                                                                    .partition_count = 1,
                                                                    .replication_factor = -1,
                                                                    .timeout_ms = 10000,
                                                                    .assignments = &assigned,
                                                                    .assignment_count = 1}};
        ids[i] = ask(&request)->body.create_topic.topic_id;
    }
    cluster_nodes_run(&cluster, SECOND_US);
    assert_ok(put_to(&topic_id, leader, -1, 1, 10));
    result_count = 0;
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = count_message});
    for (int i = 0; i < WRITES; i++) {
        assert_ok(put_to(&ids[i % TOPICS], leader, -1, 1, 10));
        cluster_nodes_run(&cluster, SECOND_US / WRITES);
    }
    assert_in_range(result_count, 2 * WRITES, 2 * WRITES + WRITES / 4);
    assert_int_equal(stele_log_high_watermark(replica(others[1])->log), 2);
    sim_net_set_tap(&cluster.world, &(struct sim_net_tap){.sent = NULL});
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_batches_above_the_partition_limit),
        cmocka_unit_test(test_batches_above_the_rest_of_a_response),
        cmocka_unit_test(test_write_under_load_takes_one_round_trip),
        cmocka_unit_test(test_without_a_window_a_write_waits_for_the_round_before),
        cmocka_unit_test(test_flush_messages_is_not_streamed),
        cmocka_unit_test(test_partition_moves_more_than_one_response_in_a_round_trip),
        cmocka_unit_test(test_window_bounds_what_paused_followers_get),
        cmocka_unit_test(test_follower_with_a_slow_disk_gets_small_writes_together),
        cmocka_unit_test(test_catching_up_needs_no_rewind),
        cmocka_unit_test(test_lone_writes_and_idleness_cost_one_exchange),
        cmocka_unit_test(test_writes_share_responses_on_a_fast_network),
        cmocka_unit_test(test_high_watermarks_go_with_records),
        cmocka_unit_test(test_fetch_from_before_the_election_must_be_repeated),
        cmocka_unit_test(test_stream_goes_on_above_a_deleted_fetch_offset),
        cmocka_unit_test(test_consumers_move_to_their_partition_while_shards_stay_balanced),
        cmocka_unit_test(test_an_idle_session_remains_a_reader_of_its_follower),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
