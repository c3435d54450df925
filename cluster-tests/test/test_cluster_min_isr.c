/* The default of min.insync.replicas in a cluster of three nodes: it follows the replica count and is not stored. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>

#define MIN_ISR "min.insync.replicas"

static const int places[] = {0, 1, 2};
static int32_t awaited;

static bool leader_has_awaited(struct cluster_nodes *nodes)
{
    const struct stele_partition *leader = is_led(nodes) ? replica(partition()->leader_id) : NULL;
    return leader != NULL && leader->replica.partition_epoch == partition()->partition_epoch &&
           stele_leader_min_isr(&leader->replica.leader) == awaited;
}

static struct stele_described_setting describe(enum stele_subject_kind kind, const char *subject)
{
    const char *name = MIN_ISR;
    const struct stele_request request = {
        .header.api = STELE_API_DESCRIBE_SETTINGS,
        .body.describe_settings = {.kind = kind, .subject = subject, .names = &name, .name_count = 1}};
    const struct stele_describe_settings_response *response = &ask(&request)->body.describe_settings;
    assert_int_equal(response->setting_count, 1);
    return response->settings[0];
}

/* Checks what the config output shows and what the leader enforces. */
static void expect(int32_t min_isr, enum stele_setting_origin origin)
{
    const struct stele_described_setting shown = describe(STELE_SUBJECT_TOPIC, "t");
    const char text[] = {(char)('0' + min_isr), 0};
    assert_string_equal(shown.value, text);
    assert_int_equal(shown.origin, origin);
    awaited = min_isr;
    cluster_nodes_until(&cluster, leader_has_awaited, "the leader enforces the minimum");
}

/* Reassigns the partition to the first `count` places. */
static void reassign(size_t count)
{
    const int32_t target[] = {controller, others[0], others[1]};
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = target, .replica_count = count};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}};
    const struct stele_reassign_response *response = &ask(&request)->body.reassign;
    assert_ok(response->err);
    assert_ok(response->results[0].err);
}

static void test_cluster_setting_reaches_topic(void **state)
{
    (void)state;
    begin(1, places, 3, NULL);
    expect(2, STELE_SETTING_OF_DEFAULT);
    assert_string_equal(describe(STELE_SUBJECT_CLUSTER, "").value, "2");
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", MIN_ISR, "1"));
    expect(1, STELE_SETTING_OF_CLUSTER);
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", MIN_ISR, "3"));
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower left the ISR");
    expect(3, STELE_SETTING_OF_CLUSTER);
    assert_int_equal(put(-1, 1), STELE_NOT_ENOUGH_REPLICAS);
    assert_true(are(&partition()->elr, &others[1], 1));

    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", MIN_ISR, NULL));
    assert_int_equal(partition()->elr.count, 0);
    expect(2, STELE_SETTING_OF_DEFAULT);
    assert_ok(put(-1, 1));
    end();
}

static void test_follows_reassignment(void **state)
{
    (void)state;
    begin(2, places, 1, NULL);
    kill_node(others[1], SIM_DEATH_KILL);
    reassign(3);
    assert_int_equal(partition()->adding.count, 2);
    expect(1, STELE_SETTING_OF_DEFAULT);
    assert_ok(put(-1, 1));

    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the partition has three replicas");
    expect(2, STELE_SETTING_OF_DEFAULT);

    reassign(2);
    cluster_nodes_until(&cluster, is_whole, "the partition has two replicas");
    expect(1, STELE_SETTING_OF_DEFAULT);
    end();
}

static bool has_sole_isr(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->isr.count == 1;
}

/* One follower fails and the other is killed. The failed one still votes, so the ISR shrinks to the leader alone. */
static void test_controller_keeps_elr(void **state)
{
    (void)state;
    begin(3, places, 3, NULL);
    char pattern[STELE_PATH_BYTES];
    (void)snprintf(pattern, sizeof(pattern), "%s*", replica(others[1])->path);
    sim_disk_break(cluster.nodes[others[1] - 1].disk, pattern, 0, STELE_IO, 0);
    assert_ok(put(1, 1));
    cluster_nodes_until(&cluster, lacks_second_other, "the failed follower left the ISR");
    kill_node(others[0], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, has_sole_isr, "the leader is alone in the ISR");
    expect(2, STELE_SETTING_OF_DEFAULT);
    assert_true(are(&partition()->elr, &others[0], 1));
    assert_int_equal(put(-1, 1), STELE_NOT_ENOUGH_REPLICAS);

    /* Every settings change recomputes the ELR. */
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "log.retention.hours", "200"));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.ms", "-1"));
    assert_true(are(&partition()->elr, &others[0], 1));
    end();
}

/* Nodes of release 0.3 take 1 for a topic without a value, so below level 3 every node must. */
static void test_level_2(void **state)
{
    (void)state;
    const struct stele_request raise = {.header.api = STELE_API_UPDATE_LEVEL, .body.update_level.level = 3};
    for (int is_kept = 0; is_kept < 2; is_kept++) {
        begin_nodes(4, NULL, NULL);
        cluster_nodes_start(&cluster);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            cluster_nodes_control(&cluster, id)->mlog.image.level = 2;
        begin_topic(places, 3, NULL);
        expect(2, STELE_SETTING_OF_TOPIC);
        if (!is_kept) {
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", MIN_ISR, NULL));
            expect(1, STELE_SETTING_OF_DEFAULT);
        }
        assert_ok(ask(&raise)->body.update_level.err);
        expect(2, is_kept ? STELE_SETTING_OF_TOPIC : STELE_SETTING_OF_DEFAULT);
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cluster_setting_reaches_topic),
        cmocka_unit_test(test_follows_reassignment),
        cmocka_unit_test(test_controller_keeps_elr),
        cmocka_unit_test(test_level_2),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
