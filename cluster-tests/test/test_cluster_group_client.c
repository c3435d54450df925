/* libstele's group consumer against three simulated nodes. Each test is a script that runs in a simulated process. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_client.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

enum { MEMBERS = 3, PARTITIONS = 6, RECORDS = 100 };
#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})
#define CHECK(call) check((call), __LINE__)

struct member {
    struct stele_group_consumer *consumer;
    int losses;
};

static struct sim_client sim;
static struct member members[MEMBERS];
static struct member *owners[PARTITIONS]; /* of topic "a" */
static int reads[PARTITIONS][2 * RECORDS];
static int read_count, revocations;

static void check(struct stele_result result, int line)
{
    if (result.code != 0)
        sim_world_fail(&cluster.world, "line %d: %d %s", line, result.code, result.text);
}

static int64_t now_ms(void)
{
    return stele_client__now_ms(sim.client);
}

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    struct member *member = arg;
    member->losses += event->kind == STELE_REBALANCE_LOST;
    revocations += event->kind == STELE_REBALANCE_REVOKED;
    for (size_t i = 0; i < event->partition_count; i++) {
        if (strcmp(event->partitions[i].topic, "a") != 0)
            continue;
        struct member **owner = &owners[event->partitions[i].partition];
        assert_ptr_equal(*owner, event->kind == STELE_REBALANCE_ASSIGNED ? NULL : member);
        *owner = event->kind == STELE_REBALANCE_ASSIGNED ? member : NULL;
    }
}

static void join(struct member *member, const char *pattern, const struct stele_setting *settings)
{
    member->consumer = stele_group_consumer_new(sim.client, settings, NULL);
    assert_non_null(member->consumer);
    stele_group_consumer_on_rebalance(member->consumer, on_rebalance, member);
    CHECK(pattern != NULL ? stele_group_consumer_subscribe_pattern(member->consumer, pattern)
                          : stele_group_consumer_subscribe(member->consumer, (const char *const[]){"a", NULL}));
}

static void crash(struct member *member)
{
    stele_group_consumer_free(member->consumer);
    member->consumer = NULL;
    for (int p = 0; p < PARTITIONS; p++)
        owners[p] = owners[p] == member ? NULL : owners[p];
}

/* Every member takes at most one record. */
static void step(void)
{
    for (struct member *member = members; member < members + MEMBERS; member++) {
        struct stele_record_view record;
        const char *topic = NULL;
        if (member->consumer == NULL)
            continue;
        struct stele_result result = stele_group_consumer_next(member->consumer, 2, &record, &topic);
        if (result.code == STELE_REQUEST_TIMED_OUT)
            continue;
        CHECK(result);
        read_count++;
        if (strcmp(topic, "a") == 0) {
            assert_ptr_equal(owners[record.partition], member);
            reads[record.partition][record.offset]++;
        }
    }
}

#define RUN_UNTIL(condition, within_ms)                                                                                \
    for (int64_t until_ms = now_ms() + (within_ms); !(condition); step()) {                                            \
        if (now_ms() > until_ms)                                                                                       \
            sim_world_fail(&cluster.world, "line %d: not within %d ms: %s", __LINE__, (within_ms), #condition);        \
    }

static void run_for(int ms)
{
    for (int64_t until_ms = now_ms() + ms; now_ms() < until_ms;)
        step();
}

static size_t share(int member)
{
    return stele_group_consumer_assignment(members[member].consumer, NULL, 0);
}

static void check_delivery(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    CHECK(delivery->result);
}

/* Record i has the key i % 10. Those from `deleted_from` on are tombstones. */
static void produce(const char *topic, int partitions, int count, int deleted_from)
{
    struct stele_producer *producer =
        stele_producer_new(sim.client, topic, SETTINGS({"batch.size", "120"}), check_delivery, NULL, NULL);
    assert_non_null(producer);
    for (int i = 0; i < count * partitions; i++) {
        char key = (char)('0' + i % 10);
        struct stele_message message = {.partition = i % partitions,
                                        .timestamp = -1,
                                        .key = &key,
                                        .key_bytes = 1,
                                        .value = i < deleted_from ? "v" : NULL,
                                        .value_bytes = i < deleted_from};
        CHECK(stele_producer_send(producer, &message, 0));
    }
    CHECK(stele_producer_flush(producer, -1));
    stele_producer_free(producer);
}

static void create(const char *topic, int partitions, const struct stele_setting *settings)
{
    CHECK(stele_topic_create(sim.client, topic, partitions, settings));
}

static int32_t coordinator(void)
{
    struct stele_group_description *group = NULL;
    CHECK(stele_group_describe(sim.client, "g", 0, &group));
    int32_t node_id = group->coordinator_id;
    stele_group_description_free(group);
    return node_id;
}

static int64_t lag(void)
{
    struct stele_group_description *group = NULL;
    int64_t sum = 0;
    CHECK(stele_group_describe(sim.client, "g", STELE_GROUP_WITH_LAG, &group));
    for (size_t i = 0; i < group->offset_count; i++)
        sum += group->offsets[i]->lag_records < 0 ? RECORDS : group->offsets[i]->lag_records;
    stele_group_description_free(group);
    return sum;
}

static void (*running)(void);
static const char *bootstrap = "n1:7835";

static void run_script(struct sim_client *client)
{
    struct stele_error error;
    assert_ok(stele_client__new(
        &client->driver, bootstrap,
        SETTINGS({"group.id", "g"}, {"auto.offset.reset", "earliest"}, {"auto.commit.interval.ms", "50"}),
        &client->client, &error));
    running();
    for (int i = 0; i < MEMBERS; i++)
        crash(&members[i]);
    stele_client_free(client->client);
}

static void run(uint64_t seed, void (*script)(void))
{
    memset(&sim, 0, sizeof(sim));
    memset(members, 0, sizeof(members));
    memset(reads, 0, sizeof(reads));
    read_count = revocations = 0;
    begin_nodes(seed, "offsets.topic.num.partitions", "3");
    cluster_nodes_set(&cluster, "log.cleaner.backoff.ms", "100");
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    running = script;
    sim.script = run_script;
    sim_client_start(&sim, &cluster.world, "client", 1);
    while (!sim.is_done)
        cluster_nodes_run(&cluster, SECOND_US / 10);
    sim_client_deinit(&sim);
    cluster_nodes_deinit(&cluster);
}

static void join_and_leave(void)
{
    create("a", PARTITIONS, NULL);
    produce("a", PARTITIONS, RECORDS, INT32_MAX);
    join(&members[0], NULL, NULL);
    RUN_UNTIL(read_count >= 50, 5000);
    join(&members[1], NULL, NULL);
    join(&members[2], NULL, NULL);
    RUN_UNTIL(share(0) == 2 && share(1) == 2 && share(2) == 2, 1000);
    produce("a", PARTITIONS, RECORDS, INT32_MAX);
    RUN_UNTIL(read_count >= PARTITIONS * RECORDS + 50, 5000);
    CHECK(stele_group_consumer_close(members[0].consumer, -1));
    RUN_UNTIL(share(1) == 3 && share(2) == 3, 500);
    RUN_UNTIL(read_count >= 2 * PARTITIONS * RECORDS, 5000);
    run_for(200);
    for (int i = 0; i < 2 * PARTITIONS * RECORDS; i++)
        assert_int_equal(reads[i % PARTITIONS][i / PARTITIONS], 1);
    assert_int_equal(lag(), 0);
}

static void test_clean_rebalances_deliver_each_record_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++)
        run(seed, join_and_leave);
}

static void kill_members_and_coordinator(void)
{
    create("a", PARTITIONS, NULL);
    for (int i = 0; i < MEMBERS; i++)
        join(&members[i], NULL, NULL);
    RUN_UNTIL(share(0) == 2 && share(1) == 2 && share(2) == 2, 5000);
    produce("a", PARTITIONS, RECORDS, INT32_MAX);
    RUN_UNTIL(read_count >= 100, 5000);
    CHECK(stele_group_consumer_commit(members[1].consumer, NULL, 0));
    revocations = 0;
    sim_server_die(&cluster.nodes[coordinator() - 1], SIM_DEATH_KILL);
    int64_t killed_ms = now_ms();
    sim_client_pause(&sim, 1000);
    CHECK(stele_group_consumer_commit(members[1].consumer, NULL, 0));
    assert_in_range(now_ms() - killed_ms, 0, 1000);
    run_for(500); /* a member that never reached the new coordinator would keep its partitions for a session */
    produce("a", PARTITIONS, RECORDS, INT32_MAX);
    RUN_UNTIL(read_count >= PARTITIONS * RECORDS + 100, 5000);
    crash(&members[0]);
    RUN_UNTIL(share(1) == 3 && share(2) == 3, 2000);
    run_for(3000);
    for (int i = 0; i < 2 * PARTITIONS * RECORDS; i++)
        assert_in_range(reads[i % PARTITIONS][i / PARTITIONS], 1, 2);
    assert_int_equal(lag(), 0);
    assert_int_equal(members[1].losses + members[2].losses + revocations, 0);
}

static void test_kills_lose_no_record(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++)
        run(seed, kill_members_and_coordinator);
}

static void follow_topics(void)
{
    create("a", 1, NULL);
    create("b", 1, NULL);
    join(&members[0], "a.*", NULL);
    RUN_UNTIL(share(0) == 1, 5000);
    CHECK(stele_topic_grow(sim.client, "a", 3));
    create("ab", 2, NULL);
    RUN_UNTIL(share(0) == 5, 1000);
    produce("a", 3, 5, INT32_MAX);
    produce("ab", 2, 5, INT32_MAX);
    RUN_UNTIL(read_count == 25, 2000);
    run_for(200);
    CHECK(stele_topic_delete(sim.client, "ab"));
    create("ab", 1, NULL);
    produce("ab", 1, 3, INT32_MAX);
    RUN_UNTIL(read_count == 28 && share(0) == 4, 3000); /* from offset 0, not from the old topic's 5 */

    struct stele_record_view record;
    CHECK(stele_group_consumer_subscribe_pattern(members[0].consumer, "a("));
    assert_int_equal(stele_group_consumer_next(members[0].consumer, 2000, &record, NULL).code,
                     STELE_INVALID_REGULAR_EXPRESSION);
}

static void test_patterns_follow_topics(void **state)
{
    (void)state;
    run(1, follow_topics);
}

static void restart_static_member(void)
{
    create("a", PARTITIONS, NULL);
    join(&members[0], NULL, SETTINGS({"group.instance.id", "one"}));
    join(&members[1], NULL, NULL);
    RUN_UNTIL(share(0) == 3 && share(1) == 3, 5000);
    for (int is_clean = 0; is_clean <= 1; is_clean++) {
        if (is_clean)
            CHECK(stele_group_consumer_close(members[0].consumer, -1));
        crash(&members[0]);
        revocations = 0;
        run_for(3000);
        assert_int_equal(share(1), 3);
        join(&members[0], NULL, SETTINGS({"group.instance.id", "one"}));
        RUN_UNTIL(share(0) == 3, 500);
        assert_int_equal(revocations, 0);
    }
}

static void test_a_static_member_restarts_without_a_rebalance(void **state)
{
    (void)state;
    run(1, restart_static_member);
}

static void administer(void)
{
    static const struct stele_topic_offset offset = {"a", 0, 4, "note"};
    struct stele_group_listings *list = NULL;
    struct stele_partition_results *outcomes = NULL;
    create("a", 1, NULL);
    produce("a", 1, 5, INT32_MAX);
    CHECK(stele_group_list(sim.client, &list));
    assert_int_equal(list->group_count, 0);
    stele_group_listings_free(list);
    for (char id[] = "d"; id[0] <= 'i'; id[0]++) {
        CHECK(stele_group_offsets_alter(sim.client, id, &offset, 1, &outcomes));
        stele_partition_results_free(outcomes);
    }
    join(&members[0], NULL, NULL);
    RUN_UNTIL(reads[0][4] == 1, 2000);
    assert_int_equal(read_count, 1);
    assert_int_equal(stele_group_offsets_alter(sim.client, "g", &offset, 1, &outcomes).code, STELE_UNKNOWN_MEMBER_ID);
    assert_int_equal(stele_group_delete(sim.client, "g").code, STELE_NON_EMPTY_GROUP);
    CHECK(stele_group_consumer_close(members[0].consumer, -1));
    CHECK(stele_group_delete(sim.client, "g"));
    assert_int_equal(stele_group_delete(sim.client, "g").code, STELE_GROUP_ID_NOT_FOUND);
    sim_server_die(&cluster.nodes[0], SIM_DEATH_KILL);
    CHECK(stele_group_list(sim.client, &list));
    assert_int_equal(list->group_count, 5);
    stele_group_listings_free(list);
}

static void test_administration(void **state)
{
    (void)state;
    run(1, administer);
}

static bool is_at_end(int64_t end)
{
    return stele_group_consumer_position(members[0].consumer, "a", 0) == end;
}

/* The last record goes to a new segment, so that the cleaner takes all the others. */
static void read_compacted(void)
{
    create("a", 1,
           SETTINGS({"cleanup.policy", "compact"}, {"segment.ms", "100"}, {"min.cleanable.dirty.ratio", "0"},
                    {"delete.retention.ms", "100"}));
    produce("a", 1, RECORDS, RECORDS - 5);
    sim_client_pause(&sim, SECOND_US);
    produce("a", 1, 1, INT32_MAX);
    sim_client_pause(&sim, 20 * (int64_t)SECOND_US);
    join(&members[0], NULL, NULL);
    RUN_UNTIL(is_at_end(RECORDS + 1), 5000);
    for (int offset = 0; offset <= RECORDS; offset++) {
        if (offset != 90) /* which has the key of the last record */
            assert_int_equal(reads[0][offset], (offset > 90 && offset < 95) || offset == RECORDS);
    }
    for (int offset = 0; offset <= RECORDS; offset += 7) {
        CHECK(stele_group_consumer_seek(members[0].consumer, "a", 0, offset));
        RUN_UNTIL(is_at_end(RECORDS + 1), 2000);
    }
}

static void test_reading_a_compacted_topic(void **state)
{
    (void)state;
    run(1, read_compacted);
}

/* Reads and produces that the nodes' partitions have begun. */
static int64_t operations(void)
{
    int64_t count = 0;
    for (int i = 0; i < CLUSTER_NODES; i++) {
        const struct stele_node_context *node = &cluster.nodes[i].node->context;
        for (int shard = STELE_SHARD_DATA; shard < node->shard_count; shard++) {
            for (int k = 0; k < STELE_METRIC_BUCKETS; k++)
                count += node->shards[shard].env->metrics->request_queue.buckets[k];
        }
    }
    return count;
}

static void tail_many_partitions(void)
{
    enum { MANY = 48, TAILED = 10 };
    create("b", MANY, NULL);
    produce("b", MANY, 1, INT32_MAX);
    join(&members[0], "b", SETTINGS({"enable.auto.commit", "false"}));
    RUN_UNTIL(read_count == MANY, 5000);
    run_for(100);
    const int64_t before = operations();
    for (int i = 1; i <= TAILED; i++) {
        produce("b", 1, 1, INT32_MAX);
        RUN_UNTIL(read_count == MANY + i, 100);
    }
    run_for(600);
    assert_in_range(operations() - before, 2 * TAILED, MANY - 1);
}

static void test_a_tailing_consumer_has_only_changed_partitions_read(void **state)
{
    (void)state;
    run(1, tail_many_partitions);
}

static void isolate(int32_t node_id, bool is_cut)
{
    for (int32_t other = 1; other <= CLUSTER_NODES; other++) {
        if (other != node_id)
            cut(node_id, other, is_cut);
    }
}

static int64_t end_of_partition(int32_t partition)
{
    struct stele_offsets *offsets = NULL;
    CHECK(stele_topic_offsets(sim.client, "a", STELE_OFFSET_LATEST, &offsets));
    const int64_t offset = offsets->partitions[partition]->offset;
    stele_offsets_free(offsets);
    return offset;
}

/* Node 1 is the bootstrap node, and leads one of the three partitions. The client still reaches it. */
static void outlive_a_cut_off_leader(void)
{
    struct stele_record_view record;
    create("a", CLUSTER_NODES, NULL);
    produce("a", CLUSTER_NODES, 1, INT32_MAX);
    struct stele_consumer *consumer = stele_consumer_new(sim.client, "a", NULL, NULL);
    assert_non_null(consumer);
    for (int32_t partition = 0; partition < CLUSTER_NODES; partition++)
        CHECK(stele_consumer_assign(consumer, partition, 0));
    for (int i = 0; i < CLUSTER_NODES; i++)
        CHECK(stele_consumer_next(consumer, 5000, &record));
    isolate(1, true);
    assert_int_equal(stele_consumer_next(consumer, 10000, &record).code, STELE_REQUEST_TIMED_OUT);
    produce("a", CLUSTER_NODES, 1, INT32_MAX);
    for (int i = 0; i < CLUSTER_NODES; i++) {
        CHECK(stele_consumer_next(consumer, 3000, &record));
        assert_int_equal(record.offset, 1);
    }
    for (int32_t partition = 0; partition < CLUSTER_NODES; partition++)
        assert_int_equal(end_of_partition(partition), 2);
    stele_consumer_free(consumer);

    cut(2, 3, true); /* now every node is cut off, and the bootstrap node's metadata is the best there is */
    sim_client_pause(&sim, 10 * SECOND_US);
    consumer = stele_consumer_new(sim.client, "a", NULL, NULL);
    assert_non_null(consumer);
    stele_consumer_free(consumer);
    cut(2, 3, false);
    isolate(1, false);
}

static void test_clients_leave_a_leader_that_is_cut_off(void **state)
{
    (void)state;
    run(1, outlive_a_cut_off_leader);
}

static void administer_beside_a_cut_off_node(void)
{
    isolate(1, true);
    sim_client_pause(&sim, 10 * SECOND_US);
    create("a", 1, NULL);
    isolate(1, false);
}

static void connect_without_a_quorum(void)
{
    struct stele_topics *topics = NULL;
    isolate(1, true);
    cut(2, 3, true);
    sim_client_pause(&sim, 10 * SECOND_US);
    CHECK(stele_topic_list(sim.client, &topics));
    stele_topics_free(topics);
    cut(2, 3, false);
    isolate(1, false);
}

static void test_a_bootstrap_node_that_is_cut_off_is_passed_over(void **state)
{
    const char *alone = bootstrap;
    (void)state;
    bootstrap = "n1:7835,n2:7835,n3:7835";
    run(1, administer_beside_a_cut_off_node);
    run(1, connect_without_a_quorum);
    bootstrap = alone;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clean_rebalances_deliver_each_record_once),
        cmocka_unit_test(test_kills_lose_no_record),
        cmocka_unit_test(test_patterns_follow_topics),
        cmocka_unit_test(test_a_static_member_restarts_without_a_rebalance),
        cmocka_unit_test(test_administration),
        cmocka_unit_test(test_reading_a_compacted_topic),
        cmocka_unit_test(test_a_tailing_consumer_has_only_changed_partitions_read),
        cmocka_unit_test(test_clients_leave_a_leader_that_is_cut_off),
        cmocka_unit_test(test_a_bootstrap_node_that_is_cut_off_is_passed_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
