/* The columns of the API table, and how dispatch applies them. */
#include "node/core/context.h"
#include "node/core/route.h"
#include "node/test/node_world.h"

#include <string.h>

static const enum stele_api apis[] = {
#define STELE_API(key, name, ...) STELE_API_##name,
#include "proto/api.def"
#undef STELE_API
};

static void test_cluster_actions_are_peer_only(void **state)
{
    (void)state;
    static const char *const rules[] = {
#define STELE_API(key, name, stem, version_min, version_max, rule, ...) #rule,
#include "proto/api.def"
#undef STELE_API
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(apis); i++) {
        struct stele_route route = stele_route_of(&(struct stele_request){.header.api = apis[i]});
        assert_int_equal((route.flags & STELE_ROUTE_PEER_ONLY) != 0, strcmp(rules[i], "PEER") == 0);
    }
}

static void test_a_forwarded_response_can_hold_an_error(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(apis); i++) {
        struct stele_response response;
        struct stele_request request = {.header.api = apis[i]};
        if (apis[i] == STELE_API_INIT_PRODUCER_ID)
            request.body.init_producer_id.wants_block = true;
        struct stele_route route = stele_route_of(&request);
        stele_response_set_error(&response, apis[i], STELE_NOT_CONTROLLER, "");
        assert_int_equal(stele_response_error(&response, apis[i]),
                         route.is_for_controller ? STELE_NOT_CONTROLLER : STELE_OK);
        assert_true(route.is_for_controller || (route.flags & STELE_ROUTE_CHANGES) == 0);
    }
}

static void test_request_fields_change_the_route(void **state)
{
    struct stele_request create = {.header.api = STELE_API_CREATE_TOPIC, .body.create_topic.timeout_ms = 7};
    struct stele_request describe = {.header.api = STELE_API_DESCRIBE_CLUSTER};
    (void)state;
    assert_int_equal(stele_route_of(&create).timeout_ms, 7);
    assert_int_equal(stele_route_of(&create).flags, STELE_ROUTE_CHANGES);
    create.body.create_topic.validate_only = true;
    assert_int_equal(stele_route_of(&create).flags, 0);
    assert_true(stele_route_of(&describe).is_for_controller);
    describe.body.describe_cluster.is_local = true;
    assert_false(stele_route_of(&describe).is_for_controller);
}

static void test_the_client_listener_refuses_peer_requests(void **state)
{
    enum { PEER_LISTENER, CLIENT_LISTENER };
    struct stele_uuid metadata_log = stele_metadata_topic_id();
    struct stele_fetch_partition partition = node_fetch_at(&metadata_log, 0, 0);
    const struct stele_request requests[] = {
        {.header.api = STELE_API_ALTER_PARTITION},
        {.header.api = STELE_API_NODE_HEARTBEAT},
        {.header.api = STELE_API_FORM},
        {.header.api = STELE_API_FETCH,
         .body.fetch = {.replica_id = 2, .partitions = &partition, .partition_count = 1}},
    };
    struct node_world *world = node_world_new(1, 1);
    struct stele_listeners listeners;
    struct stele_error error = {.text = ""};
    (void)state;
    node_world_set(world, "listeners", "PEERS://10.0.0.1:1,CLIENTS://10.0.0.1:2");
    node_world_set(world, "inter.broker.listener.name", "PEERS");
    node_world_start(world);
    assert_ok(stele_listeners_read(world->settings, &listeners, &error));
    stele_listeners_settle(&listeners, "machine");
    stele_node_set_listeners(world->node, &listeners);
    for (size_t i = 0; i < STELE_ARRAY_LEN(requests); i++) {
        for (world->listener = PEER_LISTENER; world->listener <= CLIENT_LISTENER; world->listener++) {
            struct stele_request request = requests[i];
            struct node_answer answer;
            struct node_conn *conn = node_world_greet(world, 1);
            (void)node_conn_send(conn, &request, NULL, 0);
            node_world_run(world);
            assert_int_equal(node_conn_poll(conn, &answer), world->listener == PEER_LISTENER);
            assert_int_equal(conn->is_closed, world->listener == CLIENT_LISTENER);
        }
    }
    node_world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cluster_actions_are_peer_only),
        cmocka_unit_test(test_a_forwarded_response_can_hold_an_error),
        cmocka_unit_test(test_request_fields_change_the_route),
        cmocka_unit_test(test_the_client_listener_refuses_peer_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
