/* Topic defaults, stored configs and unclean elections on three nodes. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <string.h>

#define UNCLEAN "unclean.leader.election.enable"

static void test_default_replication_factor(void **state)
{
    (void)state;
    const struct stele_request request = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "t", .partition_count = 1, .replication_factor = -1}};
    begin_nodes(1, "default.replication.factor", "4");
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    assert_int_equal(ask(&request)->body.create_topic.err, STELE_INVALID_REPLICATION_FACTOR);
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "default.replication.factor", "2"));
    assert_ok(ask(&request)->body.create_topic.err);
    assert_int_equal(partition()->replicas.count, 2);
    end();
}

/* The only in-sync replica dies, and a replica that lacks its last 7 records is back. */
static void lose_the_isr(void)
{
    assert_ok(put(-1, 10));
    kill_node(others[1], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, lacks_second_other, "the follower is out");
    assert_ok(put(-1, 7));
    kill_node(others[0], SIM_DEATH_KILL);
    sim_server_start(&cluster.nodes[others[1] - 1]);
}

static bool second_other_leads(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == others[1];
}

static void test_unclean_election(void **state)
{
    (void)state;
    const int replicas[] = {1, 2};
    for (int by_topic = 0; by_topic < 2; by_topic++) {
        begin_nodes(1, UNCLEAN, "true");
        begin_topic(replicas, 2, "1");
        if (by_topic)
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", UNCLEAN, "false"));
        lose_the_isr();
        if (by_topic) {
            cluster_nodes_until(&cluster, is_leaderless, "nobody leads");
            cluster_nodes_run(&cluster, 20 * SECOND_US);
            assert_true(is_leaderless(&cluster));
            assert_ok(alter(STELE_SUBJECT_TOPIC, "t", UNCLEAN, "True"));
        }
        cluster_nodes_until(&cluster, second_other_leads, "the replica that is behind leads");
        assert_int_equal(metric(cluster_nodes_leader(&cluster), "stele_unclean_leader_elections_total"), 1);
        assert_ok(put(-1, 1));
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_whole, "the old leader follows");
        assert_int_equal(stele_log_end_offset(replica(others[0])->log), 11);
        end();
    }
}

static void test_values_that_release_0_3_cannot_read(void **state)
{
    (void)state;
    const int replicas[] = {1, 2};
    begin(1, replicas, 2, "1");
    cluster_nodes_control(&cluster, controller)->mlog.image.level = 3;
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", UNCLEAN, "false"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "0s"), STELE_INVALID_CONFIG);
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "1s"));
    cluster_nodes_control(&cluster, controller)->mlog.image.level = 4;
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.ms", "0s"));
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL));
    assert_ok(put(-1, 10));
    cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(stele_log_recovery_point(replica(others[0])->log), 10);
    end();
}

static const char *stored(const char *name)
{
    const struct stele_image *image = &cluster_nodes_control(&cluster, controller)->mlog.image;
    const struct stele_image_change *change = stele_image_setting(&stele_image_topic_named(image, "t")->settings, name);
    return change != NULL ? change->value : NULL;
}

static void test_only_what_older_releases_can_read_is_stored(void **state)
{
    static const struct {
        int32_t level;
        const char *text;
    } ratios[] = {{2, "0.01"}, {5, "0.0125"}, {6, "1.25E-2"}};
    (void)state;
    const int replicas[] = {1, 2};
    begin(1, replicas, 2, "1");
    for (size_t i = 0; i < STELE_ARRAY_LEN(ratios); i++) {
        cluster_nodes_control(&cluster, controller)->mlog.image.level = ratios[i].level;
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "min.cleanable.dirty.ratio", "1.25E-2"));
        assert_string_equal(stored("min.cleanable.dirty.ratio"), ratios[i].text);
    }
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "remote.copy.lag.ms", "0"));
    assert_null(stored("remote.copy.lag.ms"));
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "remote.copy.lag.ms", "5"), STELE_INVALID_CONFIG);
    end();
}

static int sole_elections;

static void count_sole_elections(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    sole_elections +=
        event->kind == STELE_TRACE_LEADER_SOLE && strcmp(event->subject, "t-0") == 0 && event->a == others[0];
}

static const struct stele_describe_cluster_response *describe_cluster(void)
{
    return &ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER})->body.describe_cluster;
}

static void test_the_loss_of_an_only_replica_is_reported(void **state)
{
    (void)state;
    const int replicas[] = {1};
    begin(1, replicas, 1, "1");
    cluster.nodes[controller - 1].traced = count_sole_elections;
    assert_ok(put(-1, 10));
    for (int is_wiped = 0; is_wiped < 2; is_wiped++) {
        kill_node(others[0], SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, is_leaderless, "nobody leads");
        if (is_wiped)
            sim_server_wipe(&cluster.nodes[others[0] - 1]);
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_led, "the replica leads again");
        assert_int_equal(sole_elections, is_wiped);
        assert_int_equal(describe_cluster()->loss_count, is_wiped);
    }
    kill_node(controller, SIM_DEATH_KILL);
    cluster_nodes_start(&cluster);
    const struct stele_describe_cluster_response *described = describe_cluster();
    assert_int_equal(described->loss_count, 1);
    assert_true(stele_uuid_equal(&described->losses[0].topic_id, &topic_id));
    assert_int_equal(described->losses[0].end_offset, -1);
    cluster_nodes_control(&cluster, cluster_nodes_leader(&cluster))->mlog.image.lost[0].time_ms -= 24 * 3600 * 1000 + 1;
    assert_int_equal(describe_cluster()->loss_count, 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_default_replication_factor),
        cmocka_unit_test(test_unclean_election),
        cmocka_unit_test(test_values_that_release_0_3_cannot_read),
        cmocka_unit_test(test_only_what_older_releases_can_read_is_stored),
        cmocka_unit_test(test_the_loss_of_an_only_replica_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
