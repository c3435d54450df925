#include "base/prng.h"
#include "base/test/support.h"
#include "cli/cluster/replica_plan.h"

#include <stdlib.h>
#include <string.h>

enum { NODES_MAX = 8, PARTITIONS_MAX = 300 };

static const char *const racks[] = {"a", "b", "c"};
static struct stele_plan_node nodes[NODES_MAX];
static struct stele_plan_partition partitions[PARTITIONS_MAX], before[PARTITIONS_MAX];

/* Nodes 1 to `node_count`, and partitions of three topics, striped over the first `used` nodes. */
static struct stele_plan striped(size_t node_count, size_t used, size_t partition_count, size_t replicas,
                                 size_t rack_count)
{
    struct stele_plan plan = {.nodes = nodes,
                              .partitions = partitions,
                              .node_count = node_count,
                              .partition_count = partition_count,
                              .topic_count = 3};
    for (size_t i = 0; i < node_count; i++)
        nodes[i] = (struct stele_plan_node){
            .id = (int32_t)i + 1, .rack = rack_count > 0 ? racks[i % rack_count] : "", .takes_replicas = true};
    for (size_t i = 0; i < partition_count; i++) {
        partitions[i] = (struct stele_plan_partition){
            .topic = i * 3 / partition_count, .bytes = (int64_t)i, .replica_count = replicas};
        for (size_t at = 0; at < replicas; at++)
            partitions[i].replicas[at] = (int32_t)((i + at) % used) + 1;
    }
    memcpy(before, partitions, sizeof(before));
    assert_true(stele_plan_init(&plan));
    return plan;
}

static unsigned node_bits(const struct stele_plan_partition *partition)
{
    unsigned bits = 0;
    for (size_t at = 0; at < partition->replica_count; at++)
        bits |= 1U << partition->replicas[at];
    return bits;
}

static int racks_of(const struct stele_plan_partition *partition)
{
    unsigned bits = 0;
    for (size_t at = 0; at < partition->replica_count; at++)
        bits |= 1U << nodes[partition->replicas[at] - 1].rack[0] % 8;
    return __builtin_popcount(bits);
}

/* Checks that replicas are distinct and the nodes' counts are true. Returns the number of new replicas. */
static int check(const struct stele_plan *plan)
{
    int copies = 0, replicas[NODES_MAX + 1] = {0}, leaders[NODES_MAX + 1] = {0};
    for (size_t i = 0; i < plan->partition_count; i++) {
        assert_int_equal(__builtin_popcount(node_bits(&partitions[i])), partitions[i].replica_count);
        copies += __builtin_popcount(node_bits(&partitions[i]) & ~node_bits(&before[i]));
        leaders[partitions[i].replicas[0]]++;
        for (size_t at = 0; at < partitions[i].replica_count; at++)
            replicas[partitions[i].replicas[at]]++;
    }
    for (size_t i = 0; i < plan->node_count; i++) {
        assert_int_equal(nodes[i].replicas, replicas[i + 1]);
        assert_int_equal(nodes[i].leaders, leaders[i + 1]);
    }
    return copies;
}

static void test_a_new_node_gets_its_share_of_each_topic(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(4, 3, 36, 3, 0);
    stele_plan_balance(&plan);
    assert_int_equal(check(&plan), 27);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(nodes[i].replicas, 27);
        assert_int_equal(nodes[i].leaders, 9);
    }
    for (size_t i = 0; i < plan.topic_count * plan.node_count; i++)
        assert_int_equal(plan.by_topic[i], 9);
    stele_plan_deinit(&plan);
}

static void test_the_smallest_partition_moves(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(2, 1, 3, 1, 0);
    partitions[0].bytes = 1000;
    stele_plan_balance(&plan);
    assert_int_equal(check(&plan), 1);
    assert_int_equal(partitions[1].replicas[0], 2);
    stele_plan_deinit(&plan);
}

static void test_balancing_keeps_racks_and_is_stable(void **unused)
{
    (void)unused;
    struct stele_prng prng;
    stele_prng_init(&prng, 1, 0);
    for (int round = 0; round < 300; round++) {
        const int64_t node_count = stele_prng_range(&prng, 1, NODES_MAX), used = stele_prng_range(&prng, 1, node_count);
        const size_t count = (size_t)stele_prng_range(&prng, 1, PARTITIONS_MAX);
        const size_t replicas = (size_t)stele_prng_range(&prng, 1, used), rack_count = stele_prng_below(&prng, 4);
        struct stele_plan plan = striped((size_t)node_count, (size_t)used, count, replicas, rack_count);
        stele_plan_balance(&plan);
        (void)check(&plan);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(partitions[i].replica_count, replicas);
            assert_true(racks_of(&partitions[i]) >= racks_of(&before[i]));
        }
        for (int64_t pair = 0; pair < node_count * node_count; pair++) {
            const struct stele_plan_node *a = &nodes[pair / node_count], *b = &nodes[pair % node_count];
            assert_true(strcmp(a->rack, b->rack) != 0 || abs(a->replicas - b->replicas) <= 1);
        }
        memcpy(before, partitions, sizeof(before));
        stele_plan_balance(&plan);
        assert_memory_equal(before, partitions, sizeof(before));
        stele_plan_deinit(&plan);
    }
}

static void test_draining_moves_only_that_node_and_keeps_racks(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(6, 6, 60, 3, 3);
    assert_null(stele_plan_drain(&plan, 2));
    assert_int_equal(check(&plan), 30);
    assert_int_equal(nodes[1].replicas, 0);
    assert_int_equal(nodes[4].replicas, 60); /* the other node of rack b */
    stele_plan_deinit(&plan);
}

static void test_draining_needs_an_online_node(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(4, 3, 6, 3, 0);
    nodes[3].takes_replicas = false;
    assert_ptr_equal(stele_plan_drain(&plan, 2), &partitions[0]);
    nodes[3].takes_replicas = true;
    assert_null(stele_plan_drain(&plan, 2));
    assert_int_equal(nodes[3].replicas, 6);
    stele_plan_deinit(&plan);
}

static void test_a_full_node_gets_no_replica_and_no_leadership(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(5, 3, 30, 2, 0);
    nodes[0].is_full = nodes[3].is_full = true;
    stele_plan_balance(&plan);
    assert_int_equal(nodes[0].replicas, 15);
    assert_int_equal(nodes[4].replicas, 15);
    assert_null(stele_plan_drain(&plan, 2));
    assert_non_null(stele_plan_grow(&plan, 3));
    (void)check(&plan);
    assert_int_equal(nodes[3].replicas, 0);
    for (size_t i = 0; i < plan.partition_count; i++) {
        assert_false(node_bits(&partitions[i]) & ~node_bits(&before[i]) & 1U << 1);
        assert_true(partitions[i].replicas[0] != 1 || before[i].replicas[0] == 1);
    }
    stele_plan_deinit(&plan);
}

static void test_growing_keeps_the_replicas_that_exist(void **unused)
{
    (void)unused;
    struct stele_plan plan = striped(3, 1, 9, 1, 0);
    assert_null(stele_plan_grow(&plan, 3));
    stele_plan_balance(&plan);
    assert_int_equal(check(&plan), 18);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(nodes[i].leaders, 3);
    assert_ptr_equal(stele_plan_grow(&plan, 4), &partitions[0]);
    stele_plan_deinit(&plan);
}

/* Random racks, cordons and full disks, and replicas on random nodes. */
static struct stele_plan scattered(uint64_t seed)
{
    struct stele_prng prng;
    stele_prng_init(&prng, seed, 0);
    const uint64_t node_count = 2 + stele_prng_below(&prng, NODES_MAX - 1);
    struct stele_plan plan = striped(node_count, 1, 1 + stele_prng_below(&prng, 40), 1, 0);
    stele_plan_deinit(&plan);
    for (size_t i = 0; i < node_count; i++) {
        nodes[i].rack = stele_prng_below(&prng, 8) == 0 ? "" : racks[stele_prng_below(&prng, 3)];
        nodes[i].takes_replicas = stele_prng_below(&prng, 8) != 0;
        nodes[i].is_full = stele_prng_below(&prng, 8) == 0;
    }
    for (struct stele_plan_partition *partition = partitions; partition < partitions + plan.partition_count;
         partition++) {
        const size_t count = 1 + stele_prng_below(&prng, node_count < 5 ? node_count : 5);
        for (partition->replica_count = 0; partition->replica_count < count;) {
            const int32_t id = 1 + (int32_t)stele_prng_below(&prng, node_count);
            if ((node_bits(partition) & 1U << id) == 0)
                partition->replicas[partition->replica_count++] = id;
        }
    }
    memcpy(before, partitions, sizeof(before));
    assert_true(stele_plan_init(&plan));
    return plan;
}

static int replicas_in(const struct stele_plan_partition *partition, const char *rack)
{
    int count = 0;
    for (size_t at = 0; at < partition->replica_count; at++)
        count += strcmp(nodes[partition->replicas[at] - 1].rack, rack) == 0;
    return count;
}

static bool could_take(const struct stele_plan_node *node, const struct stele_plan_partition *partition)
{
    return node->takes_replicas && !node->is_full && (node_bits(partition) & 1U << node->id) == 0;
}

/* The factor stays, and only nodes with room get replicas. */
static void check_safety(const struct stele_plan *plan)
{
    (void)check(plan);
    for (size_t i = 0; i < plan->partition_count; i++) {
        assert_int_equal(partitions[i].replica_count, before[i].replica_count);
        assert_int_equal(stele_plan_rack_count(plan, partitions[i].replicas, partitions[i].replica_count),
                         racks_of(&partitions[i]));
        for (size_t k = 0; k < plan->node_count; k++) {
            if (node_bits(&partitions[i]) & ~node_bits(&before[i]) & 1U << nodes[k].id)
                assert_true(could_take(&nodes[k], &before[i]));
        }
    }
}

static void test_balancing_spreads_over_the_racks(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct stele_plan plan = scattered(seed);
        stele_plan_balance(&plan);
        check_safety(&plan);
        for (size_t i = 0; i < plan.partition_count; i++) {
            assert_true(racks_of(&partitions[i]) >= racks_of(&before[i]));
            for (size_t pair = 0; pair < plan.node_count * plan.node_count; pair++) {
                const struct stele_plan_node *a = &nodes[pair / plan.node_count], *b = &nodes[pair % plan.node_count];
                if (could_take(b, &partitions[i]) &&
                    replicas_in(&partitions[i], a->rack) > replicas_in(&partitions[i], b->rack) + 1)
                    fail_msg("seed %d: partition %zu could move to node %d", (int)seed, i, (int)b->id);
            }
        }
        memcpy(before, partitions, sizeof(before));
        stele_plan_balance(&plan);
        if (memcmp(before, partitions, sizeof(before)) != 0)
            fail_msg("seed %d: a second plan is not empty", (int)seed);
        stele_plan_deinit(&plan);
    }
}

static void test_draining_loses_a_rack_only_without_a_choice(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct stele_plan plan = scattered(seed);
        assert_true(stele_plan_drain(&plan, 1) != NULL || nodes[0].replicas == 0);
        check_safety(&plan);
        for (size_t i = 0; i < plan.partition_count; i++) {
            assert_int_equal(node_bits(&before[i]) & ~node_bits(&partitions[i]) & ~(1U << 1), 0);
            for (size_t k = 0; k < plan.node_count && racks_of(&partitions[i]) < racks_of(&before[i]); k++) {
                if (could_take(&nodes[k], &partitions[i]) && replicas_in(&partitions[i], nodes[k].rack) == 0)
                    fail_msg("seed %d: partition %zu could keep its racks with node %zu", (int)seed, i, k + 1);
            }
        }
        stele_plan_deinit(&plan);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_node_gets_its_share_of_each_topic),
        cmocka_unit_test(test_the_smallest_partition_moves),
        cmocka_unit_test(test_balancing_keeps_racks_and_is_stable),
        cmocka_unit_test(test_draining_moves_only_that_node_and_keeps_racks),
        cmocka_unit_test(test_balancing_spreads_over_the_racks),
        cmocka_unit_test(test_draining_loses_a_rack_only_without_a_choice),
        cmocka_unit_test(test_draining_needs_an_online_node),
        cmocka_unit_test(test_a_full_node_gets_no_replica_and_no_leadership),
        cmocka_unit_test(test_growing_keeps_the_replicas_that_exist),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
