/* Which changes of the cluster outdate a planned reassignment. `cli_move_check N` runs it with guard N off. */
#include "base/test/support.h"
#include "cli/cluster/move_check.h"

#include <stdlib.h>
#include <string.h>

static const int32_t from[] = {1, 2}, to[] = {1, 3}, moving[] = {1, 3, 2}, other[] = {2, 1, 4};
static const struct stele_partition_wish wish = {.topic = "t", .replicas = to, .replica_count = 2};
static const struct stele_partition_expectation expected = {.topic_id = "old", .replicas = from, .replica_count = 2};

static struct stele_partition_description partition;
static struct stele_topic_description topic;
static const struct stele_partition_description *const partition_list[] = {&partition};
static const struct stele_topic_description *const topic_list[] = {&topic};
static const struct stele_topic_descriptions topics = {.topics = topic_list, .topic_count = 1};

static void set_replicas(int32_t epoch, const int32_t *replicas, size_t count, size_t exchanged_count)
{
    partition = (struct stele_partition_description){.partition_epoch = epoch,
                                                     .replicas = replicas,
                                                     .replica_count = count,
                                                     .adding_count = exchanged_count,
                                                     .removing_count = exchanged_count};
    topic = (struct stele_topic_description){
        .name = "t", .topic_id = "old", .partitions = partition_list, .partition_count = 1};
}

static void delete_topic(void)
{
    topic = (struct stele_topic_description){.name = "t", .topic_id = "", .code = STELE_UNKNOWN_TOPIC_OR_PARTITION};
}

static void assert_change(const char *part)
{
    const char *reason = stele_move_partition_change(&topics, &wish, &expected);
    assert_true(part == NULL ? reason == NULL : reason != NULL && strstr(reason, part) != NULL);
}

static void test_changes_of_the_partition(void **unused)
{
    (void)unused;
    set_replicas(9, from, 2, 0);
    assert_change(NULL);
    topic.topic_id = "new";
    assert_change("created again");
    delete_topic();
    assert_change("was deleted");
    topic.code = STELE_TOPIC_AUTHORIZATION_FAILED;
    assert_change("no longer be described");
    set_replicas(9, other, 3, 0);
    assert_change("replicas have changed");
    set_replicas(9, other, 2, 0); /* only their order */
    assert_change("replicas have changed");
    set_replicas(9, other, 3, 1);
    assert_change("another command");
    set_replicas(9, moving, 3, 1);
    assert_change(NULL);
    set_replicas(9, to, 2, 0);
    assert_change(NULL);
}

static void test_changes_of_a_new_node(void **unused)
{
    static const struct {
        struct stele_member_description now;
        const char *reason;
    } rows[] = {
        {{.node_id = 3, .rack = "a", .directory_count = 2, .full_directory_count = 1}, ""},
        {{.node_id = 4, .rack = "a"}, "node 3 is no longer registered"},
        {{.node_id = 3, .rack = "a", .is_fenced = true}, "node 3 is not online"},
        {{.node_id = 3, .rack = "a", .is_shutting_down = true}, "node 3 is not online"},
        {{.node_id = 3, .rack = "a", .is_cordoned = true}, "node 3 is cordoned"},
        {{.node_id = 3, .rack = "a", .directory_count = 1, .full_directory_count = 1}, "node 3 has no free disk space"},
        {{.node_id = 3, .rack = "b"}, "node 3 is in another rack now"},
    };
    const struct stele_member_description kept = {.node_id = 1, .rack = "a", .is_cordoned = true};
    const struct stele_member_description *const before[] = {&kept, &rows[0].now};
    const struct stele_cluster_description planned = {.members = before, .member_count = 2};
    (void)unused;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        const struct stele_member_description *const after[] = {&kept, &rows[i].now};
        const struct stele_cluster_description now = {.members = after, .member_count = 2};
        char reason[STELE_MOVE_REASON_BYTES] = "";
        assert_int_equal(stele_move_node_change(&planned, &now, &wish, &expected, reason), i > 0);
        assert_string_equal(reason, rows[i].reason);
    }
}

static enum stele_move_stage follow(struct stele_move_trace trace, int64_t now_us)
{
    stele_move_follow(&trace, &topics, &wish, now_us);
    assert_int_equal(trace.reason != NULL, trace.stage > STELE_MOVE_DONE);
    return trace.stage;
}

static void test_a_move_that_was_seen(void **unused)
{
    struct stele_move_trace trace = {.stage = STELE_MOVE_RUNS};
    (void)unused;
    set_replicas(5, moving, 3, 1);
    stele_move_follow(&trace, &topics, &wish, 0);
    assert_int_equal(follow(trace, INT64_MAX), STELE_MOVE_RUNS);
    set_replicas(4, from, 2, 0); /* a node that is behind */
    assert_int_equal(follow(trace, 1), STELE_MOVE_RUNS);
    set_replicas(6, from, 2, 0);
    assert_int_equal(follow(trace, 1), STELE_MOVE_OVERRULED);
    set_replicas(6, other, 3, 1);
    assert_int_equal(follow(trace, 1), STELE_MOVE_OVERRULED);
    set_replicas(6, to, 2, 0);
    assert_int_equal(follow(trace, 1), STELE_MOVE_DONE);
    topic.topic_id = "new";
    assert_int_equal(follow(trace, 1), STELE_MOVE_OUTDATED);
    delete_topic();
    assert_int_equal(follow(trace, 1), STELE_MOVE_OUTDATED);
}

static void test_a_move_that_is_never_seen(void **unused)
{
    struct stele_move_trace trace = {.stage = STELE_MOVE_RUNS};
    (void)unused;
    delete_topic(); /* or the node does not know it yet */
    stele_move_follow(&trace, &topics, &wish, 0);
    assert_int_equal(follow(trace, STELE_MOVE_UNSEEN_US - 1), STELE_MOVE_RUNS);
    assert_int_equal(follow(trace, STELE_MOVE_UNSEEN_US), STELE_MOVE_OUTDATED);
    set_replicas(4, from, 2, 0);
    assert_int_equal(follow(trace, STELE_MOVE_UNSEEN_US - 1), STELE_MOVE_RUNS);
    assert_int_equal(follow(trace, STELE_MOVE_UNSEEN_US), STELE_MOVE_OVERRULED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_changes_of_the_partition),
        cmocka_unit_test(test_changes_of_a_new_node),
        cmocka_unit_test(test_a_move_that_was_seen),
        cmocka_unit_test(test_a_move_that_is_never_seen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
