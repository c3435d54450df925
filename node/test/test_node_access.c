/* Authorization on one node, beyond the rights of each API that test_access_table.c checks. */
#include "node/access/access.h"
#include "node/node_struct.h"
#include "node/test/access_world.h"

#include <stdio.h>
#include <string.h>

#define TOPIC_ACL(user, operation, name)                                                                               \
    access_acl("User:" user, STELE_OPERATION_##operation, STELE_RESOURCE_TOPIC, name)
#define GROUP_ACL(user, operation) access_acl("User:" user, STELE_OPERATION_##operation, STELE_RESOURCE_GROUP, "g")
#define CLUSTER_ACL(user, operation)                                                                                   \
    access_acl("User:" user, STELE_OPERATION_##operation, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE)
#define ASK(conn, API, stem, ...)                                                                                      \
    access_ask(conn, (struct stele_request){.header.api = STELE_API_##API, .body.stem = {__VA_ARGS__}}).body.stem

static struct access_world fixture;

static int set_up(void **state)
{
    (void)state;
    fixture = access_world_new(3, NULL, NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_world_free(fixture.world);
    return 0;
}

static struct stele_uuid create(const char *name, int32_t partitions)
{
    struct stele_uuid id;
    assert_ok(node_conn_create_topic(fixture.admin, name, partitions, &id));
    return id;
}

static void test_a_produce_writes_its_allowed_partitions(void **state)
{
    const struct stele_uuid secret = create("secret", 1);
    struct stele_buf *batch = node_world_batch(fixture.world, &(struct node_shape){.count = 1, .value_bytes = 16}, 7);
    struct kafka_produce_request_partition_data data = {.records = {batch->bytes, batch->count, NULL}};
    struct kafka_produce_request_topic_data topics[] = {{"secret", &data, 1}, {"t", &data, 1}, {"missing", &data, 1}};
    (void)state;
    access_add(&fixture, TOPIC_ACL("u", WRITE, "t"));
    const struct kafka_produce_response response =
        node_kafka_call(access_connect(&fixture, "u"), KAFKA_PRODUCE, 11,
                        &(union kafka_request){.produce = {.acks = 1, .topic_data = topics, .topic_data_count = 3}})
            .produce;
    stele_buf_unref(batch);
    assert_int_equal(response.responses[0].partition_responses->error_code, STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_string_equal(response.responses[0].partition_responses->error_message,
                        "not authorized: User:u needs Write on the topic; see stele acl explain");
    assert_int_equal(response.responses[1].partition_responses->base_offset, 1);
    assert_int_equal(response.responses[2].partition_responses->error_code, STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(node_conn_produce(fixture.admin, &secret, 0)->offset, 0);
    assert_ok(ASK(access_greet(&fixture, "u"), INIT_PRODUCER_ID, init_producer_id, .producer_id = -1).err);
}

static void test_a_waiting_fetch_loses_a_revoked_topic(void **state)
{
    const struct stele_uuid other = create("other", 1);
    const struct stele_fetch_partition partitions[] = {node_fetch_at(&fixture.topic_id, 0, 0),
                                                       node_fetch_at(&other, 0, 0)};
    struct node_conn *conn = access_greet(&fixture, "u");
    struct node_answer answer;
    (void)state;
    access_add(&fixture, TOPIC_ACL("u", READ, "t"));
    access_add(&fixture, TOPIC_ACL("u", READ, "other"));
    node_conn_send_fetch(conn, &(struct stele_fetch_request){STELE_FETCH_OF_CONSUMER, .max_wait_ms = 1000,
                                                             .min_bytes = 100000, .max_bytes = 100000,
                                                             .partitions = partitions, .partition_count = 2});
    access_remove(&fixture, TOPIC_ACL("u", READ, "t"));
    const struct node_entry *entry = node_conn_produce(fixture.admin, &other, 0);
    assert_false(node_conn_poll(conn, &answer));
    node_world_pass(fixture.world, 1000);
    node_conn_take(conn, &answer);
    const struct stele_fetch_result *results = answer.response.body.fetch.results;
    assert_int_equal(results[0].err, STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(results[0].high_watermark, -1);
    assert_int_equal(results[1].records_bytes, answer.records_bytes);
    struct stele_buf *batch =
        node_world_batch(fixture.world, &(struct node_shape){.count = 1, .value_bytes = 16}, entry->value);
    assert_int_equal(answer.records_bytes, batch->count);
    assert_memory_equal(answer.records + STELE_BATCH_HEADER_BYTES, batch->bytes + STELE_BATCH_HEADER_BYTES,
                        batch->count - STELE_BATCH_HEADER_BYTES);
    stele_buf_unref(batch);
}

static void test_a_fetch_session_loses_a_revoked_topic(void **state)
{
    struct node_conn *conn = access_connect(&fixture, "u");
    union kafka_request request = {
        .fetch = {.max_bytes = 1000,
                  KAFKA_ONE(topics, fetch_request_topics, "", fixture.topic_id,
                            KAFKA_ONE(partitions, fetch_request_partitions, .current_leader_epoch = -1,
                                      .last_fetched_epoch = -1, .partition_max_bytes = 1000))}};
    (void)state;
    access_add(&fixture, TOPIC_ACL("u", READ, "t"));
    struct kafka_fetch_response response = node_kafka_call(conn, KAFKA_FETCH, 17, &request).fetch;
    assert_true(response.session_id != 0 && response.responses->partitions->records.count > 0);
    access_remove(&fixture, TOPIC_ACL("u", READ, "t"));
    request.fetch =
        (struct kafka_fetch_request){.max_bytes = 1000, .session_id = response.session_id, .session_epoch = 1};
    response = node_kafka_call(conn, KAFKA_FETCH, 17, &request).fetch;
    assert_int_equal(response.responses->partitions->error_code, STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(response.responses->partitions->records.count, 0);
}

static struct stele_group_heartbeat_response heartbeat(struct node_conn *conn, int32_t epoch)
{
    struct stele_group_heartbeat_response response =
        ASK(conn, GROUP_HEARTBEAT, group_heartbeat, .group_id = "g", .member_id = "m", .member_epoch = epoch,
            .rebalance_timeout_ms = epoch == 0 ? 1000 : -1, .has_subscription = epoch == 0, .pattern = ".*");
    assert_ok(response.err);
    return response;
}

static void test_a_pattern_gives_only_topics_that_may_be_described(void **state)
{
    struct node_conn *conn = access_greet(&fixture, "u");
    (void)state;
    (void)create("secret", 1);
    access_add(&fixture, GROUP_ACL("u", READ));
    access_add(&fixture, TOPIC_ACL("u", READ, "t"));
    struct stele_group_heartbeat_response response = heartbeat(conn, 0);
    assert_int_equal(response.assignment_count, 1);
    assert_string_equal(response.assignment->topic, "t");
    assert_false(heartbeat(conn, response.member_epoch).has_assignment);

    (void)create("later", 1);
    node_world_pass(fixture.world, 2000);
    response = heartbeat(conn, response.member_epoch);
    assert_int_equal(response.assignment_count, 1);
    const struct stele_describe_group_response group = ASK(conn, DESCRIBE_GROUP, describe_group, "g", false);
    assert_true(group.members->assignment_count == 1 && group.members->target_count == 1 && group.offset_count == 1);
    assert_string_equal(group.rebalances[group.rebalance_count - 1].cause, "topic created");
    assert_string_equal(group.rebalances[group.rebalance_count - 1].detail, "");

    access_add(&fixture, TOPIC_ACL("u", READ, "secret"));
    assert_int_equal(heartbeat(conn, response.member_epoch).assignment_count, 2);
    access_remove(&fixture, TOPIC_ACL("u", READ, "t"));
    response = heartbeat(conn, response.member_epoch);
    assert_int_equal(response.assignment_count, 1);
    assert_string_equal(response.assignment->topic, "secret");
}

static bool has_metric(const struct stele_node_status_response *status, const char *part)
{
    for (size_t i = 0; i < status->metric_count; i++) {
        if (strstr(status->metrics[i].name, part) != NULL)
            return true;
    }
    return false;
}

static void test_status_hides_topics_and_clients(void **state)
{
    (void)state;
    fixture = access_world_new(2, "metrics.topics.max", "10");
    struct node_conn *conn = access_greet(&fixture, "u");
    (void)create("secret", 1);
    access_add(&fixture, CLUSTER_ACL("u", DESCRIBE));
    access_add(&fixture, TOPIC_ACL("u", DESCRIBE, "t"));
    struct stele_node_status_response all = ASK(fixture.admin, NODE_STATUS, node_status, 10, true);
    assert_true(has_metric(&all, "\"secret\"") && all.slow_requests->peer[0] != 0);
    struct stele_node_status_response seen = ASK(conn, NODE_STATUS, node_status, 10, true);
    assert_true(has_metric(&seen, "{topic=\"t\"}") && has_metric(&seen, "stele_memory_bytes"));
    assert_false(has_metric(&seen, "\"secret\""));
    assert_string_equal(seen.slow_requests->peer, "");
    assert_int_equal(ASK(conn, LIST_GROUPS, list_groups, .state_count = 0).group_count, 1); /* as in Kafka */
}

static void test_topic_configs_need_describe_configs(void **state)
{
    struct node_conn *conn = access_greet(&fixture, "u");
    (void)state;
    assert_ok(ASK(fixture.admin, ALTER_SETTINGS, alter_settings, .kind = STELE_SUBJECT_TOPIC, .subject = "t",
                  ONE(settings, setting_count, altered_setting, "retention.ms", "99999999"))
                  .err);
    access_add(&fixture, TOPIC_ACL("u", CREATE, "*"));
    access_add(&fixture, TOPIC_ACL("u", DESCRIBE, "t"));
    access_add(&fixture, CLUSTER_ACL("u", ALTER_CONFIGS));
    const struct kafka_create_topics_response created =
        node_kafka_call(
            access_connect(&fixture, "u"), KAFKA_CREATE_TOPICS, 7,
            &(union kafka_request){.create_topics = {KAFKA_ONE(topics, create_topics_request_topics, .name = "new",
                                                               .num_partitions = 1, .replication_factor = 1)}})
            .create_topics;
    assert_true(created.topics->error_code == 0 && created.topics->configs_count == 0);
    assert_int_equal(created.topics->topic_config_error_code, STELE_TOPIC_AUTHORIZATION_FAILED);
    for (size_t shown = 0; shown <= 1; shown++) {
        assert_int_equal(ASK(conn, DESCRIBE_TOPIC, describe_topic, .all_topics = true).topics->setting_count, shown);
        assert_int_equal(ASK(conn, ALTER_SETTINGS, alter_settings, .kind = STELE_SUBJECT_CLUSTER, .validate_only = true,
                             ONE(settings, setting_count, altered_setting, "log.retention.ms", "88888888"))
                             .shadow_count,
                         shown);
        access_add(&fixture, TOPIC_ACL("u", DESCRIBE_CONFIGS, "t"));
    }
}

#define BIT(operation) (1 << STELE_OPERATION_##operation)

static void test_authorized_operations(void **state)
{
    struct node_conn *conn = access_connect(&fixture, "u");
    const union kafka_request request = {
        .metadata = {.include_cluster_authorized_operations = true, .include_topic_authorized_operations = true}};
    (void)state;
    access_add(&fixture, TOPIC_ACL("u", WRITE, "t"));
    access_add(&fixture, GROUP_ACL("u", DELETE));
    access_add(&fixture, CLUSTER_ACL("u", CREATE));
    struct kafka_metadata_response response = node_kafka_call(conn, KAFKA_METADATA, 10, &request).metadata;
    assert_int_equal(response.topics->topic_authorized_operations, BIT(WRITE) | BIT(DESCRIBE));
    assert_int_equal(response.cluster_authorized_operations, 0);
    access_add(&fixture, CLUSTER_ACL("u", DESCRIBE));
    assert_int_equal(node_kafka_call(conn, KAFKA_METADATA, 10, &request).metadata.cluster_authorized_operations,
                     BIT(CREATE) | BIT(DESCRIBE));
    assert_int_equal(node_kafka_call(conn, KAFKA_DESCRIBE_GROUPS, 5,
                                     &(union kafka_request){.describe_groups = {KAFKA_VALUE(groups, const char *, "g"),
                                                                                .include_authorized_operations = true}})
                         .describe_groups.groups->authorized_operations,
                     BIT(DELETE) | BIT(DESCRIBE));
    assert_int_equal(access_denials(&fixture), 0);
}

/* The error of creating a topic as `user` on behalf of `principal`. */
static enum stele_err create_for(const char *user, const char *principal, const char *host)
{
    struct stele_response response;
    const struct stele_request request = {
        .header = {.api = STELE_API_CREATE_TOPIC, .forwarded_principal = principal, .forwarded_host = host},
        .body.create_topic = {.name = "new", .partition_count = 1, .replication_factor = 1, .validate_only = true}};
    return access_try(access_greet(&fixture, user), request, NULL, &response) ? response.body.create_topic.err
                                                                              : STELE_CLOSED;
}

static void test_only_a_node_may_name_another_principal(void **state)
{
    struct stele_acl_binding acl = TOPIC_ACL("u", CREATE, "new");
    (void)state;
    acl.host = "192.0.2.7";
    access_add(&fixture, acl);
    access_add(&fixture, CLUSTER_ACL("node", CLUSTER_ACTION));
    assert_int_equal(create_for("u", "User:admin", "192.0.2.7"), STELE_CLOSED);
    assert_int_equal(create_for("u", NULL, "192.0.2.7"), STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(create_for("admin", "User:v", "192.0.2.7"), STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(create_for("node", "User:u", "192.0.2.8"), STELE_TOPIC_AUTHORIZATION_FAILED);
    assert_ok(create_for("node", "User:u", "192.0.2.7"));

    struct stele_response response;
    struct node_conn *node = access_connect(&fixture, "node");
    assert_ok(ASK(node, HELLO, hello, .role = STELE_ROLE_NODE, .node_id = 2).err);
    assert_int_equal(ASK(node, METADATA, metadata, .all_topics = true).topic_count, 2);
    access_remove(&fixture, CLUSTER_ACL("node", CLUSTER_ACTION));
    assert_false(access_try(node, (struct stele_request){.header.api = STELE_API_METADATA}, NULL, &response));
}

static void test_a_controller_of_release_0_4_gets_the_name_that_it_knows(void **state)
{
    struct stele_access access = {.principal = "User:STREET=x", .legacy_principal = "User:street=x"};
    struct stele_request_header header = {.api = STELE_API_CREATE_TOPIC};
    (void)state;
    stele_access_forward(&(struct stele_server_call){.access = &access}, &header);
    assert_string_equal(header.forwarded_principal, "User:street=x");
    assert_string_equal(header.forwarded_kafka_principal, "User:STREET=x");
    access.legacy_principal = NULL;
    stele_access_forward(&(struct stele_server_call){.access = &access}, &header);
    assert_string_equal(header.forwarded_principal, "User:STREET=x");
    assert_null(header.forwarded_kafka_principal);

    struct stele_response response;
    const struct stele_request claim = {
        .header = {.api = STELE_API_DELETE_GROUP, .forwarded_kafka_principal = "User:admin"},
        .body.delete_group = {"g"}};
    assert_true(access_try(access_greet(&fixture, "u"), claim, NULL, &response));
    assert_int_equal(response.body.delete_group.err, STELE_GROUP_AUTHORIZATION_FAILED);
}

static void test_denials_are_counted_and_logged(void **state)
{
    struct node_conn *conn = access_greet(&fixture, "u");
    (void)state;
    for (int i = 0; i < 50; i++)
        assert_string_equal(ASK(conn, DELETE_GROUP, delete_group, "a\nb").message,
                            "not authorized: User:u needs Delete on group a\\x0ab; see stele acl explain");
    assert_int_equal(access_denials(&fixture), 50);
    assert_int_equal(fixture.world->traces[STELE_TRACE_ACCESS_DENIED], 50);
}

static struct stele_delete_acls_response delete_by(struct stele_acl_binding filter)
{
    return ASK(fixture.admin, DELETE_ACLS, delete_acls, &filter, 1);
}

static void test_acls_are_validated_limited_and_kept(void **state)
{
    enum { MANY = 10000 };
    static char names[MANY + 1][8];
    static struct stele_acl_binding acls[MANY + 1];
    struct stele_acl_binding filter = {
        STELE_RESOURCE_TOPIC, "n123", STELE_PATTERN_MATCH, NULL, NULL, STELE_OPERATION_ANY, STELE_PERMISSION_ANY};
    (void)state;
    for (int i = 0; i <= MANY; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "n%d", i);
        acls[i] = TOPIC_ACL("u", READ, names[i]);
        acls[i].pattern_type = STELE_PATTERN_PREFIXED;
    }
    assert_int_equal(ASK(fixture.admin, CREATE_ACLS, create_acls, acls, MANY + 1).err, STELE_POLICY_VIOLATION);
    acls[0].host = "::1";
    acls[MANY - 1].principal = "u";
    acls[0].permission = acls[MANY - 1].permission = STELE_PERMISSION_DENY; /* an allow would only get a warning */
    const struct stele_create_acls_response created = ASK(fixture.admin, CREATE_ACLS, create_acls, acls, MANY);
    assert_true(created.results[0].err == STELE_INVALID_REQUEST &&
                created.results[MANY - 1].err == STELE_INVALID_REQUEST);
    assert_ok(created.results[1].err);

    assert_ok(node_world_stop(fixture.world));
    node_world_start(fixture.world);
    fixture.admin = access_greet(&fixture, "admin");
    assert_int_equal(ASK(fixture.admin, DESCRIBE_ACLS, describe_acls, &filter, 1).acl_count, 3);
    assert_string_equal(delete_by(filter).results->acls[2].name, "n123");
    assert_int_equal(delete_by(filter).results->acl_count, 0);
    filter.name = NULL;
    for (size_t i = 0; i < 10; i++)
        access_add(&fixture, TOPIC_ACL("v", READ, names[i]));
    assert_int_equal(delete_by(filter).err, STELE_POLICY_VIOLATION);
    assert_int_equal(ASK(fixture.admin, DESCRIBE_ACLS, describe_acls, &filter, 1).acl_count, MANY + 5);
    for (size_t i = 0; i < 1000; i++)
        acls[i] = (struct stele_acl_binding){
            STELE_RESOURCE_GROUP, NULL, STELE_PATTERN_ANY, NULL, NULL, STELE_OPERATION_ANY, STELE_PERMISSION_ANY};
    assert_int_equal(ASK(fixture.admin, DELETE_ACLS, delete_acls, acls, 1000).err, STELE_POLICY_VIOLATION);
    assert_int_equal(ASK(fixture.admin, DESCRIBE_ACLS, describe_acls, acls, 1000).err, STELE_INVALID_REQUEST);
}

static void test_without_an_authorizer_acl_requests_fail(void **state)
{
    const struct stele_acl_binding acl = TOPIC_ACL("u", READ, "t");
    (void)state;
    fixture = access_world_new(1, "authorizer.class.name", "");
    assert_int_equal(ASK(fixture.admin, CREATE_ACLS, create_acls, &acl, 1).err, STELE_SECURITY_DISABLED);
    assert_int_equal(ASK(fixture.admin, DESCRIBE_ACLS, describe_acls, &acl, 1).err, STELE_SECURITY_DISABLED);
    assert_int_equal(delete_by(acl).err, STELE_SECURITY_DISABLED);
    assert_ok(node_conn_produce(access_greet(&fixture, NULL), &fixture.topic_id, 0)->err);
}

/* Fails each allocation of adding a DENY in turn. Once the ACL is in the image, no request gets past it. */
static void test_a_stale_view_decides_nothing(void **state)
{
    int stale_count = 0;
    bool has_failed = true;
    (void)state;
    for (int64_t nth = 1; has_failed; nth++) {
        struct stele_response response;
        struct stele_acl_binding acl = TOPIC_ACL("u", ALL, "t");
        acl.permission = STELE_PERMISSION_DENY;
        fixture = access_world_new(1, "allow.everyone.if.no.acl.found", "true");
        struct node_conn *conn = access_greet(&fixture, "u");
        const struct stele_request request = {.header.api = STELE_API_DESCRIBE_SETTINGS,
                                              .body.describe_settings = {.kind = STELE_SUBJECT_TOPIC, .subject = "t"}};
        assert_ok(access_ask(conn, request).body.describe_settings.err);
        stele_test_mem_fail(&fixture.world->mem, nth, true);
        (void)node_conn_send(
            fixture.admin, &(struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}},
            NULL, 0);
        node_world_run(fixture.world);
        has_failed = fixture.world->mem.has_failed;
        stele_test_mem_fail(&fixture.world->mem, 0, false);
        if (fixture.world->node->context.is_view_stale) {
            stale_count++;
            assert_false(access_try(conn, request, NULL, &response));
            conn = access_greet(&fixture, "u");
            (void)ASK(conn, METADATA, metadata, .all_topics = true); /* which rebuilds the view */
        }
        if (fixture.world->node->control.mlog.image.security.tables.acls.count > 0)
            assert_int_equal(access_ask(conn, request).body.describe_settings.err, STELE_TOPIC_AUTHORIZATION_FAILED);
        node_world_free(fixture.world);
    }
    assert_true(stale_count > 0);
}

static void test_hosts_have_one_spelling(void **state)
{
    static const char *const rows[][2] = {{"::1", "0:0:0:0:0:0:0:1"},
                                          {"::", "0:0:0:0:0:0:0:0"},
                                          {"FE80::0A:1%eth0", "fe80:0:0:0:0:0:a:1"},
                                          {"2001:db8::", "2001:db8:0:0:0:0:0:0"},
                                          {"1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8"},
                                          {"::ffff:192.0.2.7", "192.0.2.7"},
                                          {"192.0.2.7", "192.0.2.7"},
                                          {"*", "*"},
                                          {"", ""},
                                          {"1:2:3:4:5:6:7:8:9", "1:2:3:4:5:6:7:8:9"},
                                          {"1::2::3", "1::2::3"},
                                          {"beef", "beef"}};
    char host[STELE_ACL_HOST_BYTES_MAX + 1];
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        stele_acl_host(rows[i][0], host);
        assert_string_equal(host, rows[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_produce_writes_its_allowed_partitions, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_waiting_fetch_loses_a_revoked_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_fetch_session_loses_a_revoked_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_pattern_gives_only_topics_that_may_be_described, set_up, tear_down),
        cmocka_unit_test_teardown(test_status_hides_topics_and_clients, tear_down),
        cmocka_unit_test_setup_teardown(test_topic_configs_need_describe_configs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_authorized_operations, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_a_node_may_name_another_principal, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_controller_of_release_0_4_gets_the_name_that_it_knows, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_denials_are_counted_and_logged, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_acls_are_validated_limited_and_kept, set_up, tear_down),
        cmocka_unit_test_teardown(test_without_an_authorizer_acl_requests_fail, tear_down),
        cmocka_unit_test(test_a_stale_view_decides_nothing),
        cmocka_unit_test(test_hosts_have_one_spelling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
