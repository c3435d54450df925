/* Group administration against scripted nodes. */
#include "client/admin/admin_internal.h"
#include "client/core/coordinator_link.h"
#include "client/test/peer_group.h"

#include <string.h>

static void (*coordinate)(struct peer *peer, const struct stele_request *request, struct stele_response *response);
static int32_t listed_partitions[PEER_NODES + 1]; /* by node: the one partition that it covers; -1: none */

static void list_groups(int32_t node_id, struct stele_list_groups_response *response)
{
    static const struct stele_listed_group groups[] = {{"pears", STELE_GROUP_STABLE, 2, 4, NULL, false},
                                                       {"apples", STELE_GROUP_EMPTY, 0, 1, "", false}};
    int32_t partition = listed_partitions[node_id];
    *response = (struct stele_list_groups_response){.total_partitions = 2};
    if (partition < 0)
        return;
    response->groups = &groups[partition];
    response->partitions = &listed_partitions[node_id];
    response->group_count = response->partition_count = 1;
}

static int slices_left; /* that node 2 serves before it loses its partitions for one response */

/* Node 2 has "pears" in the second of three slices, and "apples" in the third. */
static void list_slices(struct peer *peer, const struct stele_request *request, struct stele_response *response)
{
    static const int32_t partitions[] = {0, 1};
    static const struct stele_listed_group groups[] = {{"pears", STELE_GROUP_STABLE, 2, 4, NULL, false},
                                                       {"apples", STELE_GROUP_EMPTY, 0, 1, "", false}};
    const struct stele_list_groups_request *wanted = &request->body.list_groups;
    struct stele_list_groups_response *listed = &response->body.list_groups;
    *listed = (struct stele_list_groups_response){.total_partitions = 2};
    if (peer->last_admin_node != 2)
        return;
    listed->needed_slice_count = wanted->slice_count == 3 ? 0 : 3;
    if (listed->needed_slice_count != 0 || slices_left-- == 0)
        return;
    listed->partitions = partitions;
    listed->partition_count = 2;
    listed->groups = &groups[wanted->slice / 2];
    listed->group_count = wanted->slice > 0;
}

static void describe_group(const struct stele_describe_group_request *request,
                           struct stele_describe_group_response *response)
{
    static const int32_t numbers[] = {0, 3};
    static const char *const topics[] = {"t"};
    static const struct stele_topic_partitions both = {.topic = "t", .partitions = numbers, .partition_count = 2};
    static const struct stele_topic_partitions one = {.topic = "t", .partitions = numbers + 1, .partition_count = 1};
    static const struct stele_group_member member = {.member_id = "m",
                                                     .client_id = "c",
                                                     .client_host = "h",
                                                     .member_epoch = 6,
                                                     .topics = topics,
                                                     .topic_count = 1,
                                                     .pattern = "x.*",
                                                     .assignment = &both,
                                                     .assignment_count = 1,
                                                     .target = &one,
                                                     .target_count = 1};
    static const struct stele_group_rebalance rebalance = {1234, 7, "member joined", "m", 1, 20};
    static struct stele_group_offset offset = {.topic = "t", .partition = 3, .offset = 5, .metadata = "note"};
    offset.lag_records = request->with_lag ? 9 : -1;
    *response = (struct stele_describe_group_response){.state = STELE_GROUP_RECONCILING,
                                                       .group_epoch = 7,
                                                       .assignor = "range",
                                                       .coordinator_id = 2,
                                                       .members = &member,
                                                       .member_count = 1,
                                                       .offsets = &offset,
                                                       .offset_count = 1,
                                                       .rebalances = &rebalance,
                                                       .rebalance_count = 1};
}

static bool loses_deletion, refuses_deletion;

static void administer(struct peer *peer, const struct stele_request *request, struct stele_response *response)
{
    if (request->header.api == STELE_API_DELETE_GROUP && refuses_deletion) {
        response->body.delete_group =
            (struct stele_delete_group_response){STELE_NOT_COORDINATOR, "this node does not lead the partition"};
        refuses_deletion = false;
        return;
    }
    if (request->header.api == STELE_API_DELETE_GROUP) {
        peer->loses_response = loses_deletion;
        loses_deletion = false;
    }
    static const struct stele_group_partition_result deleted[] = {{STELE_GROUP_SUBSCRIBED_TO_TOPIC, "in use", "t", 1},
                                                                  {STELE_OK, "", "t", 0}};
    if (request->header.api == STELE_API_LIST_GROUPS)
        list_groups(peer->last_admin_node, &response->body.list_groups);
    else if (request->header.api == STELE_API_DESCRIBE_GROUP)
        describe_group(&request->body.describe_group, &response->body.describe_group);
    else if (request->header.api == STELE_API_DELETE_GROUP && strcmp(request->body.delete_group.group_id, "gone") == 0)
        response->body.delete_group = (struct stele_delete_group_response){STELE_GROUP_ID_NOT_FOUND, "no such group"};
    else if (request->header.api == STELE_API_DELETE_GROUP)
        response->body.delete_group = (struct stele_delete_group_response){STELE_NON_EMPTY_GROUP, "it has 2 members"};
    else if (request->header.api == STELE_API_OFFSET_DELETE)
        response->body.offset_delete = (struct stele_offset_delete_response){.results = deleted, .result_count = 2};
    else
        coordinate(peer, request, response);
}

static struct peer_group *begin(void **state)
{
    struct peer_group *group = *state;
    peer_cluster(&group->peer, 3);
    group->coordinator_id = 2;
    coordinate = group->peer.admin;
    group->peer.admin = administer;
    listed_partitions[1] = 0;
    listed_partitions[2] = 1;
    listed_partitions[3] = -1;
    group->client = peer_client(&group->peer, NULL);
    return group;
}

static struct stele_result check_list(struct stele_client *client)
{
    struct stele_group_listings *list = NULL;
    struct stele_result result = stele_group_list(client, &list);
    if (result.code != 0)
        return result;
    assert_int_equal(list->group_count, 2);
    assert_string_equal(list->groups[0]->group_id, "apples");
    assert_string_equal(list->groups[0]->state, "Empty");
    assert_int_equal(list->groups[0]->coordinator_id, 2);
    assert_int_equal(list->groups[1]->member_count, 2);
    stele_group_listings_free(list);
    return result;
}

/* The set-up of a connection leaves less than a round trip of an attempt's 2 s. */
static void test_distant_nodes_are_listed(void **state)
{
    struct peer_group *group = begin(state);
    group->peer.round_trip_ms = 800;
    assert_int_equal(check_list(group->client).code, 0);
}

static void test_a_list_in_slices_is_whole(void **state)
{
    struct peer_group *group = begin(state);
    group->peer.admin = list_slices;
    for (int served = 0; served <= 3; served++) {
        slices_left = served;
        assert_int_equal(check_list(group->client).code, 0);
    }
}

static void test_a_list_skips_a_node_that_has_left(void **state)
{
    struct peer_group *group = begin(state);
    listed_partitions[4] = listed_partitions[1];
    assert_int_equal(check_list(group->client).code, 0);
    group->peer.nodes[0].id = 4; /* at the address of node 1 */
    assert_int_equal(check_list(group->client).code, 0);
    group->peer.nodes[0].id = 1;
    assert_int_equal(check_list(group->client).code, 0);
}

static struct stele_result find_node(struct stele_client *client, int32_t node_id)
{
    STELE_CALL(client);
    struct stele_client_node *node = NULL;
    struct stele_error error = {.text = ""};
    return stele_client__result(stele_client__find_node(client, node_id, &node, &error), "");
}

static void test_a_node_is_not_mistaken_for_its_replacement(void **state)
{
    struct peer_group *group = begin(state);
    assert_int_equal(find_node(group->client, 1).code, 0);
    group->peer.nodes[0].id = 4;
    group->peer.node_count = 2; /* node 3 is fenced */
    assert_int_equal(find_node(group->client, 1).code, STELE_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(find_node(group->client, 3).code, 0);
    assert_int_equal(find_node(group->client, 4).code, 0);
}

static void test_a_coordinator_link_knows_the_nodes_after_many_replacements(void **state)
{
    struct peer_group *group = begin(state);
    struct coordinator_link link = {0};
    stele_coordinator__init(&link, group->client, group->client->env, &group->peer.net, "g", 1000);
    assert_true(stele_coordinator__poke(&link));
    for (int32_t id = 2; id < 100; id++) {
        const struct stele_metadata_node nodes[] = {{1, "kept", 1, ""}, {id, "old", 1, ""}, {id + 1, "new", 1, ""}};
        const struct stele_response response = {.body.metadata = {.nodes = nodes, .node_count = 3}};
        int known = 0;
        link.metadata_call.done(&link.metadata_call, STELE_OK, &(struct stele_answer){.response = &response});
        for (int32_t i = 0; i < link.node_count; i++)
            known += link.nodes[i].node_id == 1 || link.nodes[i].node_id >= id;
        assert_int_equal(known, 3);
    }
    stele_coordinator__deinit(&link);
}

static struct stele_result check_describe(struct stele_client *client)
{
    struct stele_group_description *found = NULL;
    struct stele_result result = stele_group_describe(client, "g", STELE_GROUP_WITH_LAG, &found);
    if (result.code != 0)
        return result;
    assert_string_equal(found->group_id, "g");
    assert_string_equal(found->state, "Reconciling");
    assert_null(found->members[0]->instance_id);
    assert_string_equal(found->members[0]->topics[0], "t");
    assert_int_equal(found->members[0]->assignment[0]->partitions[1], 3);
    assert_int_equal(found->members[0]->revoking_count, 0);
    assert_int_equal(found->members[0]->target[0]->partition_count, 1);
    assert_int_equal(found->offsets[0]->lag_records, 9);
    assert_string_equal(found->rebalances[0]->cause, "member joined");
    stele_group_description_free(found);
    return result;
}

static struct stele_result check_alter(struct stele_client *client)
{
    struct stele_partition_results *outcomes = NULL;
    struct stele_result result =
        stele_group_offsets_alter(client, "g", &(struct stele_topic_offset){"t", 2, 40, "note"}, 1, &outcomes);
    if (result.code != 0)
        return result;
    assert_int_equal(outcomes->outcomes[0]->partition, 2);
    assert_int_equal(outcomes->outcomes[0]->code, 0);
    stele_partition_results_free(outcomes);
    return result;
}

static struct stele_result check_offsets(struct stele_client *client)
{
    struct stele_committed_offsets *found = NULL;
    struct stele_result result = stele_group_offsets(client, "g", &(struct stele_partition_choice){"t", 2}, 1, &found);
    if (result.code != 0)
        return result;
    assert_int_equal(found->offset_count, 1);
    assert_int_equal(found->offsets[0]->offset, 40);
    assert_string_equal(found->offsets[0]->metadata, "note");
    stele_committed_offsets_free(found);
    return result;
}

static struct stele_result check_delete_offsets(struct stele_client *client)
{
    static const struct stele_partition_choice choices[] = {{"t", 1}, {"t", 0}};
    struct stele_partition_results *outcomes = NULL;
    struct stele_result result = stele_group_offsets_delete(client, "g", choices, 2, &outcomes);
    if (result.code != 0)
        return result;
    assert_int_equal(outcomes->outcomes[0]->code, 0);
    assert_string_equal(outcomes->outcomes[1]->text, "in use");
    stele_partition_results_free(outcomes);
    return result;
}

static void test_the_list_is_complete_or_an_error(void **state)
{
    struct peer_group *group = begin(state);
    listed_partitions[3] = 1;
    group_expect_error(check_list(group->client), 15, "__consumer_offsets-1 has two coordinators");
    peer_down(&group->peer, 3);
    assert_int_equal(check_list(group->client).code, 0);
    peer_down(&group->peer, 2);
    group_expect_error(check_list(group->client), 15, "__consumer_offsets-1 has no coordinator");
}

static void test_deletion_with_a_lost_response(void **state)
{
    struct peer_group *group = begin(state);
    group_expect_error(stele_group_delete(group->client, "gone"), STELE_GROUP_ID_NOT_FOUND, "no such group");
    refuses_deletion = true;
    group_expect_error(stele_group_delete(group->client, "gone"), STELE_GROUP_ID_NOT_FOUND, "no such group");
    assert_false(refuses_deletion);
    loses_deletion = true;
    assert_int_equal(stele_group_delete(group->client, "gone").code, 0);
    assert_false(loses_deletion);
}

static void test_errors(void **state)
{
    struct peer_group *group = begin(state);
    int64_t before_ms = group_now_ms(group);
    group_expect_error(stele_group_delete(group->client, "g"), STELE_NON_EMPTY_GROUP, "it has 2 members");
    group_expect_error(stele_group_delete(group->client, ""), STELE_INVALID_GROUP_ID, "empty");
    group->commits = (struct group_script){{STELE_UNKNOWN_MEMBER_ID}, 1};
    group_expect_error(check_alter(group->client), STELE_UNKNOWN_MEMBER_ID, "the node's words");
    assert_int_equal(group_now_ms(group), before_ms);
    group->finds = (struct group_script){{STELE_COORDINATOR_NOT_AVAILABLE}, 1};
    group->commits = (struct group_script){{STELE_NOT_COORDINATOR, STELE_COORDINATOR_LOAD_IN_PROGRESS}, 2};
    peer_down(&group->peer, 1);
    assert_int_equal(check_alter(group->client).code, 0);
    group->coordinator_id = -1;
    group_expect_error(check_offsets(group->client), STELE_COORDINATOR_NOT_AVAILABLE, "the node's words");
}

static void test_every_call_with_memory_failures(void **state)
{
    static struct stele_result (*const calls[])(struct stele_client *) = {check_list, check_describe, check_alter,
                                                                          check_offsets, check_delete_offsets};
    struct peer_group *group = begin(state);
    struct stele_test_mem *mem = &group->peer.env.mem;
    for (size_t i = 0; i < STELE_ARRAY_LEN(calls); i++) {
        bool has_failed = true;
        for (int64_t at = 1; has_failed; at++) {
            stele_test_mem_fail(mem, at, false);
            int code = calls[i](group->client).code;
            has_failed = mem->has_failed;
            assert_true(code == 0 || (code == STELE_NO_MEMORY && has_failed));
            stele_test_mem_fail(mem, 0, false);
            group_free(group);
            stele_test_mem_check_empty(mem);
            group->client = peer_client(&group->peer, NULL);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_the_list_is_complete_or_an_error),
        GROUP_TEST(test_distant_nodes_are_listed),
        GROUP_TEST(test_a_list_in_slices_is_whole),
        GROUP_TEST(test_deletion_with_a_lost_response),
        GROUP_TEST(test_errors),
        GROUP_TEST(test_a_list_skips_a_node_that_has_left),
        GROUP_TEST(test_a_node_is_not_mistaken_for_its_replacement),
        GROUP_TEST(test_a_coordinator_link_knows_the_nodes_after_many_replacements),
        GROUP_TEST(test_every_call_with_memory_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
