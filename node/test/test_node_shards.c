/* Walks through a shard's partitions, and the limits that shards draw on together. */
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/partition/partition_walk.h"
#include "node/test/node_world.h"

#include <string.h>

enum { PARTITIONS = 2 * STELE_WALK_SLICE + 10 };

static struct {
    struct node_world *world;
    struct node_conn *conn;
    struct stele_shard *shard;
    struct stele_partition_walk walk;
    int visits[PARTITIONS], visited, done;
} the;

static void count_visit(struct stele_partition_walk *walk, struct stele_partition *partition)
{
    (void)walk;
    the.visits[partition->key.number]++;
    the.visited++;
}

static void count_done(struct stele_partition_walk *walk, struct stele_shard *shard)
{
    (void)walk;
    (void)shard;
    the.done++;
}

static void begin(int data_shards, int32_t partitions)
{
    struct stele_uuid topic_id;
    memset(&the, 0, sizeof(the));
    the.world = node_world_new(1, data_shards);
    node_world_start(the.world);
    the.conn = node_world_greet(the.world, STELE_SHARD_DATA);
    assert_ok(node_conn_create_topic(the.conn, "t", partitions, &topic_id));
    the.shard = &the.world->node->context.shards[STELE_SHARD_DATA];
    the.walk = (struct stele_partition_walk){.each = count_visit, .done = count_done};
}

static void test_a_walk_takes_a_slice_in_each_turn_and_skips_what_left(void **state)
{
    (void)state;
    begin(1, PARTITIONS);
    stele_partition_walk_begin(&the.walk, the.shard);
    stele_partition_walk_begin(&the.walk, the.shard);
    assert_int_equal(the.visited, STELE_WALK_SLICE);
    struct stele_partition *left = the.walk.next;
    stele_partition__leave(left);
    node_world_jump(the.world, 0);
    assert_int_equal(the.visited, 2 * STELE_WALK_SLICE);
    assert_int_equal(the.done, 0);
    node_world_jump(the.world, 0);
    assert_int_equal(the.done, 1);
    for (int i = 0; i < PARTITIONS; i++)
        assert_int_equal(the.visits[i], i != left->key.number);
    assert_true(stele_partition__enter(left));

    stele_partition_walk_begin(&the.walk, the.shard);
    stele_partition_walk_cancel(&the.walk);
    node_world_pass(the.world, 10);
    assert_int_equal(the.visited, PARTITIONS - 1 + STELE_WALK_SLICE);
    assert_int_equal(the.done, 1);
    node_world_free(the.world);
}

static void send_until_first_slice(enum stele_api api)
{
    struct node_answer answer;
    (void)node_conn_send(the.conn, &(struct stele_request){.header.api = api}, NULL, 0);
    while (node_world_step(the.world))
        continue;
    assert_false(node_conn_poll(the.conn, &answer));
}

static void test_status_requests_take_several_turns(void **state)
{
    struct node_answer answer;
    (void)state;
    begin(1, PARTITIONS);
    send_until_first_slice(STELE_API_NODE_STATUS);
    node_conn_take(the.conn, &answer);
    assert_int_equal(answer.response.body.node_status.partition_count, PARTITIONS);
    send_until_first_slice(STELE_API_REPLICA_HEALTH);
    node_conn_take(the.conn, &answer);
    assert_int_equal(answer.response.body.replica_health.replica_count, PARTITIONS);
    send_until_first_slice(STELE_API_REPLICA_HEALTH);
    node_world_free(the.world); /* in the middle of the walk */
}

static void test_one_shard_may_use_what_the_others_leave(void **state)
{
    enum { KIND = STELE_CLAIM_LOGINS + 1, LIMIT = 60 };
    (void)state;
    begin(3, 1);
    assert_int_equal(stele_claim_allowance(&the.shard[0], KIND, LIMIT), 40);
    the.shard[0].claims[KIND] = 25;
    assert_int_equal(stele_claim_allowance(&the.shard[1], KIND, LIMIT), 25);
    the.shard[1].claims[KIND] = 25;
    assert_int_equal(stele_claim_allowance(&the.shard[2], KIND, LIMIT), 10);
    assert_int_equal(stele_claim_fair_allowance(&the.shard[2], KIND, LIMIT), 20);
    assert_int_equal(stele_claim_allowance(&the.shard[2], KIND, 1), 1);
    assert_int_equal(stele_claims_of_others(&the.shard[1], KIND), 25);
    node_world_free(the.world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_walk_takes_a_slice_in_each_turn_and_skips_what_left),
        cmocka_unit_test(test_status_requests_take_several_turns),
        cmocka_unit_test(test_one_shard_may_use_what_the_others_leave),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
