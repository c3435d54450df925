/* A consumer of many topics: its cost, its byte budget, and fairness. The peer opens no fetch sessions. */
#include "client/test/peer_group.h"

#include <stdio.h>
#include <stdlib.h>

enum { TOPICS = 100, NODES = 3, ALL = TOPICS * NODES };

/* One partition on each node, of each of the first `count` topics. */
static void assign(struct peer_group *group, int count, int64_t offset)
{
    char names[TOPICS][16];
    struct stele_topic_offset wanted[ALL];
    for (int i = 0; i < count * NODES; i++) {
        (void)snprintf(names[i % count], sizeof(names[0]), "a%d", i % count + 1);
        wanted[i] = (struct stele_topic_offset){names[i % count], i / count, offset, NULL};
    }
    assert_int_equal(stele_group_consumer_assign(group->consumer, wanted, (size_t)count * NODES).code, 0);
}

static void start(struct peer_group *group, int count, const char *budget)
{
    peer_cluster(&group->peer, NODES);
    group->peer.partition_count = NODES;
    group->peer.alias_count = count;
    group->peer.limits_fetches = true;
    group->peer.chunk_max = 1 << 16;
    group_open(group, GROUP_SETTINGS({"enable.auto.commit", "false"}, {"fetch.max.bytes", budget},
                                     {"max.partition.fetch.bytes", "50000"}));
    assign(group, count, STELE_OFFSET_EARLIEST);
}

static void append(struct peer_group *group, int32_t partitions, int batches, int records)
{
    for (int i = 0; i < partitions * batches; i++)
        group_append(group, i % partitions, records);
}

/* `positions` is indexed by topic and partition, and checks that each record comes once and in order. */
static void read_records(struct peer_group *group, int count, int64_t positions[ALL])
{
    for (int i = 0; i < count; i++) {
        struct stele_record_view record;
        const char *topic = NULL;
        assert_int_equal(stele_group_consumer_next(group->consumer, 5000, &record, &topic).code, 0);
        assert_int_equal(record.offset, positions[(strtol(topic + 1, NULL, 10) - 1) * NODES + record.partition]++);
    }
}

static void test_connections_and_requests_follow_nodes(void **state)
{
    struct peer_group *group = *state;
    int64_t positions[ALL] = {0};
    start(group, TOPICS, "1000000");
    append(group, NODES, 1, 1);
    read_records(group, ALL, positions);
    assert_in_range(group->peer.connects, NODES, 2 * NODES + 1);
    assert_int_equal(group->peer.metadatas, 2);
    for (int32_t id = 1; id <= NODES; id++)
        assert_int_equal(peer_node(&group->peer, id)->lists, 1);
    peer_move(&group->peer, 0, 2);
    peer_down(&group->peer, 1);
    append(group, NODES, 1, 1);
    read_records(group, ALL, positions);
    assert_in_range(group->peer.metadatas, 3, 8);
}

static void test_a_deleted_topic_is_looked_up_alone(void **state)
{
    struct peer_group *group = *state;
    int64_t positions[ALL] = {0};
    start(group, TOPICS, "1000000");
    group_idle(group, 1000);
    group->peer.alias_count--;
    group_idle(group, 10000);
    assert_int_equal(group->peer.last_topic_count, 1);
    group_expect_error(stele_group_consumer_status(group->consumer), STELE_UNKNOWN_TOPIC_OR_PARTITION, "'a100'");
    append(group, NODES, 1, 1);
    read_records(group, ALL - NODES, positions);
}

static void test_topics_leave_with_records_fetched(void **state)
{
    struct peer_group *group = *state;
    int64_t positions[ALL] = {0};
    start(group, TOPICS, "1000000");
    append(group, NODES, 1, 2);
    read_records(group, 21, positions);
    assign(group, 1, STELE_OFFSET_COMMITTED);
    read_records(group, (int)(6 - positions[0] - positions[1] - positions[2]), positions);
    group_idle(group, 2000);
    assert_int_equal(positions[0] + positions[1] + positions[2], 6);
}

static void test_a_small_budget_bounds_memory_and_reaches_every_partition(void **state)
{
    enum { FEW = 8, BUDGET = 150000 };
    struct peer_group *group = *state;
    int64_t positions[ALL] = {0};
    start(group, FEW, "150000");
    group_idle(group, 1000);
    const struct stele_mem *mem = group->client->env->mem;
    const int64_t idle_bytes = mem->total_bytes;
    append(group, NODES, 400, 100);
    for (int i = 0; i < 300; i++) {
        read_records(group, 500, positions);
        group_poll(group, 600);
        assert_true(mem->total_bytes - idle_bytes < 4 * (int64_t)BUDGET); /* the peer exceeds max_bytes */
    }
    for (int i = 0; i < FEW * NODES; i++)
        assert_in_range(positions[i], 1, 15000);
}

static void test_a_backlog_does_not_hold_up_a_quiet_partition(void **state)
{
    struct peer_group *group = *state;
    int64_t positions[ALL] = {0};
    start(group, 1, "1000000");
    append(group, 2, 100, 100);
    group_poll(group, 2000);
    group_append(group, 2, 1);
    for (int i = 0; i < 20; i++) {
        read_records(group, 100, positions);
        group_poll(group, 200);
    }
    assert_int_equal(positions[2], 1);
    assert_in_range(positions[0], 500, 1500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_connections_and_requests_follow_nodes),
        GROUP_TEST(test_a_deleted_topic_is_looked_up_alone),
        GROUP_TEST(test_topics_leave_with_records_fetched),
        GROUP_TEST(test_a_small_budget_bounds_memory_and_reaches_every_partition),
        GROUP_TEST(test_a_backlog_does_not_hold_up_a_quiet_partition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
