/* The metadata view, alone and behind Metadata requests. */
#include "node/metadata/metadata_view.h"

#include "node/node_struct.h"
#include "node/test/node_world.h"

#include <stdio.h>

enum { SEEDS = 30, SHARDS = 3 };

static struct stele_uuid id_of(int number)
{
    return (struct stele_uuid){.bytes = {1, (uint8_t)number, (uint8_t)(number >> 8)}};
}

static void set_leader(struct stele_image *image, int number, int32_t leader_id)
{
    struct stele_uuid id = id_of(number);
    struct stele_partition_state state = {
        .leader_id = leader_id, .replicas = {.count = 3, .ids = {1, 2, 3}}, .isr = {.count = 1, .ids = {leader_id}}};
    struct stele_metadata_record record = stele_partition_record(image->level, &id, 0, &state);
    assert_ok(stele_image_apply(image, &record, 0));
}

static void add_topic(struct stele_image *image, int number)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "t%d", number);
    struct stele_metadata_record record = {.kind = STELE_METADATA_TOPIC,
                                           .u.topic = {.name = name, .topic_id = id_of(number)}};
    assert_ok(stele_image_apply(image, &record, 0));
    set_leader(image, number, 1);
}

static void test_a_view_keeps_its_contents_and_shares_unchanged_topics(void **state)
{
    enum { TOPICS = 1000 };
    struct stele_test_mem mem;
    struct stele_image image;
    (void)state;
    stele_test_mem_init(&mem);
    stele_image_init(&image, &mem.mem);
    assert_ok(stele_image_apply(
        &image,
        &(struct stele_metadata_record){.kind = STELE_METADATA_FORMAT,
                                        .u.format = {.format = "stele", .cluster_id = "c", .level = 1}},
        0));
    for (int i = 0; i < TOPICS; i++)
        add_topic(&image, i);
    struct stele_nodes *nodes = stele_nodes_new(&mem.mem, NULL, 0);
    struct stele_metadata_view *before = stele_metadata_view_new(&image, nodes, 1, 1);
    set_leader(&image, 7, 2);
    assert_ok(
        stele_image_apply(&image,
                          &(struct stele_metadata_record){.kind = STELE_METADATA_TOPIC_REMOVED,
                                                          .u.topic_removed = {.topic_id = id_of(8), .name = "t8"}},
                          0));
    struct stele_metadata_view *after = stele_metadata_view_new(&image, nodes, 2, 1);
    stele_image_deinit(&image);
    stele_nodes_unref(nodes);

    for (int i = 0; i < TOPICS; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%d", i);
        const struct stele_metadata_topic *topic = stele_metadata_view_topic(before, name);
        assert_ptr_equal(topic, &before->topics[i]->topic);
        assert_int_equal(topic->partitions[0].leader_id, 1);
        assert_int_equal(stele_metadata_view_topic(after, name) == topic, i != 7 && i != 8);
    }
    stele_metadata_view_unref(before);
    assert_null(stele_metadata_view_topic(after, "t8"));
    const struct stele_metadata_partition *moved = stele_metadata_view_topic(after, "t7")->partitions;
    assert_int_equal(moved->leader_id, 2);
    assert_int_equal(moved->replica_count, 3);
    assert_int_equal(moved->replicas[2], 3);
    assert_int_equal(moved->isr_count, 1);
    assert_int_equal(moved->isr[0], 2);
    stele_metadata_view_unref(after);
    stele_test_mem_check_empty(&mem);
}

static void send_metadata(struct node_conn *conn, const char *name, bool may_create)
{
    struct stele_request request = {
        .header.api = STELE_API_METADATA,
        .body.metadata = {.topics = &name, .topic_count = 1, .allow_auto_topic_creation = may_create}};
    (void)node_conn_send(conn, &request, NULL, 0);
}

static enum stele_err topic_error(struct node_conn *conn, const char *name, bool may_create)
{
    struct node_answer answer;
    send_metadata(conn, name, may_create);
    node_conn_take(conn, &answer);
    return answer.response.body.metadata.topics[0].err;
}

static void test_metadata_is_served_without_the_control_shard(void **state)
{
    struct stele_uuid id;
    struct node_world *world = node_world_new(1, SHARDS);
    (void)state;
    node_world_set(world, "auto.create.topics.enable", "false");
    node_world_start(world);
    assert_ok(node_conn_create_topic(node_world_greet(world, 1), "t", 1, &id));
    world->holds_control = true;
    for (int shard = 1; shard <= SHARDS; shard++) {
        struct node_conn *conn = node_world_greet(world, shard);
        assert_ok(topic_error(conn, "t", true));
        assert_int_equal(topic_error(conn, "missing", true), STELE_UNKNOWN_TOPIC_OR_PARTITION);
    }
    node_world_free(world);
}

/* Stops at the step that delivers the response, whatever is still queued for the shards. */
static bool await_response(struct node_conn *conn, struct node_answer *out)
{
    while (!node_conn_poll(conn, out)) {
        if (!node_world_step(conn->world))
            return false;
    }
    return true;
}

static void test_every_shard_sees_an_acknowledged_change(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct node_answer answer;
        struct node_world *world = node_world_new(seed, SHARDS);
        node_world_start(world);
        struct node_conn *conn = node_world_greet(world, 1);
        node_conn_send_create(conn, "t", 1, NULL, 0);
        assert_true(await_response(conn, &answer));
        assert_ok(answer.response.body.create_topic.err);
        for (int i = 0; i < world->shard_count; i++)
            assert_non_null(stele_metadata_view_topic(stele_shard_view(&world->node->context.shards[i]), "t"));
        node_world_free(world);
    }
}

/* Fails each allocation of a topic's creation in turn. Some of them are the view's. */
static void test_a_stale_view_is_rebuilt_before_a_response(void **state)
{
    int stale_count = 0;
    bool has_failed = true;
    (void)state;
    for (int64_t nth = 1; has_failed; nth++) {
        struct node_answer answer;
        struct node_world *world = node_world_new(1, SHARDS);
        node_world_start(world);
        struct node_conn *admin = node_world_greet(world, 1), *reader = node_world_greet(world, 2);
        stele_test_mem_fail(&world->mem, nth, true);
        node_conn_send_create(admin, "t", 1, NULL, 0);
        (void)await_response(admin, &answer);
        has_failed = world->mem.has_failed;
        stele_test_mem_fail(&world->mem, 0, false);
        stale_count += world->node->context.is_view_stale;
        if (stele_image_topic_named(&world->node->control.mlog.image, "t") != NULL &&
            world->node->control.mlog.replay.done == 0)
            assert_ok(topic_error(reader, "t", false));
        node_world_free(world);
    }
    assert_true(stale_count > 0);
}

/* Fails each allocation of a start in turn. */
static void test_a_node_is_not_ready_without_a_view(void **state)
{
    bool has_failed = true;
    (void)state;
    for (int64_t nth = 1; has_failed; nth++) {
        struct node_world *world = node_world_new(1, SHARDS);
        stele_test_mem_fail(&world->mem, nth, false);
        if (node_world_begin(world) == STELE_OK)
            node_world_run(world);
        has_failed = world->mem.has_failed;
        stele_test_mem_fail(&world->mem, 0, false);
        const bool is_serving = world->is_ready && world->ready == STELE_OK;
        assert_true(is_serving || has_failed);
        for (int i = 0; is_serving && i < world->shard_count; i++)
            assert_non_null(stele_shard_view(&world->node->context.shards[i]));
        node_world_free(world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_view_keeps_its_contents_and_shares_unchanged_topics),
        cmocka_unit_test(test_metadata_is_served_without_the_control_shard),
        cmocka_unit_test(test_every_shard_sees_an_acknowledged_change),
        cmocka_unit_test(test_a_stale_view_is_rebuilt_before_a_response),
        cmocka_unit_test(test_a_node_is_not_ready_without_a_view),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
