/* Followers catch up on idle partitions whose batches do not fit the limits of a fetch. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>

enum { TOPICS = 6, BATCHES = 3, BATCH_BYTES = 5000 };

static struct stele_uuid create_topic(int number)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "u%d", number);
    const struct stele_assigned_partition assigned = {.replicas = others, .replica_count = 2};
    const struct stele_request request = {.header.api = STELE_API_CREATE_TOPIC,
                                          .body.create_topic = {.name = name,
                                                                .partition_count = 1,
                                                                .replication_factor = -1,
                                                                .timeout_ms = 10000,
                                                                .assignments = &assigned,
                                                                .assignment_count = 1}};
    const struct stele_create_topic_response *response = &ask(&request)->body.create_topic;
    assert_ok(response->err);
    return response->topic_id;
}

static bool has_caught_up(struct cluster_nodes *nodes)
{
    const struct sim_server *server = &nodes->nodes[others[1] - 1];
    struct stele_list *all = server->state == SIM_SERVER_SERVING ? &server->node->context.partitions : NULL;
    int complete = 0;
    for (struct stele_list *at = all != NULL ? all->next : NULL; at != all; at = at->next) {
        const struct stele_partition *it = STELE_CONTAINER_OF(at, struct stele_partition, all);
        complete += it->log != NULL && stele_log_end_offset(it->log) == BATCHES;
    }
    return complete == TOPICS;
}

static void catch_up_with(const char *name, const char *value)
{
    struct stele_uuid ids[TOPICS];
    begin_nodes(1, name, value);
    begin_topic((const int[]){0}, 1, NULL);
    for (int i = 0; i < TOPICS; i++)
        ids[i] = create_topic(i);
    cluster_nodes_run(&cluster, SECOND_US);
    kill_node(others[1], SIM_DEATH_KILL);
    for (int i = 0; i < TOPICS * BATCHES; i++)
        assert_ok(put_to(&ids[i % TOPICS], others[0], -1, 1, BATCH_BYTES));
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, has_caught_up, "the follower has every batch");
    end();
}

static void test_batches_above_the_partition_limit(void **unused)
{
    (void)unused;
    catch_up_with("replica.fetch.max.bytes", "1024");
}

static void test_batches_above_the_rest_of_a_response(void **unused)
{
    (void)unused;
    catch_up_with("replica.fetch.response.max.bytes", "16000");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_batches_above_the_partition_limit),
        cmocka_unit_test(test_batches_above_the_rest_of_a_response),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
