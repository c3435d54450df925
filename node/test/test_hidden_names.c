/* No response reveals a hidden name. Two nodes differ only in the names that a user may not see. Every request of
 * node/test/access_cases.def must get the same bytes from both, and they must have none of those names. */
#include "node/access/access.h"
#include "node/test/access_table.h"
#include "node/test/world_pair.h"

#include <stdlib.h>
#include <string.h>

#define ASK(conn, API, stem, ...)                                                                                      \
    access_ask(conn, (struct stele_request){.header.api = STELE_API_##API, .body.stem = {__VA_ARGS__}}).body.stem
#define KAFKA_CALL(conn, API, stem, version, ...)                                                                      \
    node_kafka_call(conn, KAFKA_##API, (version), &(union kafka_request){.stem = {__VA_ARGS__}}).stem

/* The rows ask for the first three. */
struct names {
    const char *topic, *group, *id;
    const char *hidden_topic, *mirrored_topic, *mirror_pattern, *excluded_pattern, *hidden_group, *hidden_id,
        *hidden_user, *hidden_principal;
    const char *source_group, *group_pattern, *excluded_groups; /* of the mirror; this cluster has none of them */
};

#define NAMES(topic, group, id, twin)                                                                                  \
    {                                                                                                                  \
        topic, group, id, "hidden-topic-" twin "-of-the-payroll-department", "hidden-topic-" twin "-copy",             \
            "hidden-topic-" twin ".*", "hidden-topic-" twin "-absent", "hidden-group-" twin,                           \
            "hidden-id-" twin "-producer", "hidden-user-" twin, "User:hidden-user-" twin,                              \
            "hidden-source-" twin "-broken-X", "hidden-source-" twin ".*|hidden-source-" twin "-typo",                 \
            "hidden-source-" twin "-excluded"                                                                          \
    }

static const struct names first_names = NAMES("t", "g", "x", "1"), second_names = NAMES("u", "h", "y", "2");
static const char *const markers[] = {"hidden-topic", "hidden-id", "hidden-source", "hidden-group", "hidden-user"};

/* The rights of the user "viewer". */
struct viewer {
    const char *label;
    bool describes_cluster; /* which shows the names of all groups and users, as in Kafka */
    bool alters_configs;    /* of the cluster */
    bool owns_others; /* it has every right on a topic, a group and a transactional id that the rows do not name */
    bool owns_named;  /* the same on those that they name */
    bool has_classic_member;
};

struct twin {
    struct world_pair *pair;
    struct access_world access;
    struct names names;
};

static void commit_offsets(const struct twin *twin, const char *group)
{
    const struct stele_commit_partition partitions[] = {{.topic = twin->names.topic},
                                                        {.topic = twin->names.hidden_topic}};
    assert_ok(ASK(twin->access.admin, OFFSET_COMMIT, offset_commit, .group_id = group, .member_epoch = -1,
                  .partitions = partitions, .partition_count = 2)
                  .results[1]
                  .err);
}

static void join(const struct twin *twin)
{
    const char *topics[] = {twin->names.topic, twin->names.hidden_topic};
    assert_ok(ASK(twin->access.admin, GROUP_HEARTBEAT, group_heartbeat, .group_id = twin->names.group,
                  .member_id = "other", .rebalance_timeout_ms = 1000, .has_subscription = true, .topics = topics,
                  .topic_count = 2, .pattern = twin->names.mirror_pattern)
                  .err);
}

/* A subscription or an assignment of both topics, with the hidden one as user data too. */
static struct kafka_bytes consumer_bytes(const struct twin *twin, bool has_partitions, uint8_t out_bytes[256])
{
    const char *topics[] = {twin->names.topic, twin->names.hidden_topic};
    struct stele_writer writer = stele_writer_of(out_bytes, 256);
    stele_write_i16(&writer, 0);
    stele_write_i32(&writer, 2);
    for (size_t i = 0; i < STELE_ARRAY_LEN(topics); i++) {
        stele_write_i16(&writer, (int16_t)strlen(topics[i]));
        stele_write_bytes(&writer, topics[i], strlen(topics[i]));
        if (has_partitions)
            stele_write_bytes(&writer, "\0\0\0\1\0\0\0\0", 8);
    }
    stele_write_i32(&writer, (int32_t)strlen(topics[1]));
    stele_write_bytes(&writer, topics[1], strlen(topics[1]));
    return (struct kafka_bytes){out_bytes, stele_writer_pos(&writer)};
}

static void join_classic(const struct twin *twin)
{
    uint8_t bytes[256];
    struct node_conn *conn = access_connect(&twin->access, "admin");
    const struct kafka_join_group_response joined =
        KAFKA_CALL(conn, JOIN_GROUP, join_group, 3, .group_id = twin->names.group, .session_timeout_ms = 300000,
                   .rebalance_timeout_ms = 1000, .member_id = "", .protocol_type = "consumer",
                   KAFKA_ONE(protocols, join_group_request_protocols, "range", consumer_bytes(twin, false, bytes)));
    assert_ok(joined.error_code);
    assert_ok(KAFKA_CALL(conn, SYNC_GROUP, sync_group, 2, .group_id = twin->names.group,
                         .generation_id = joined.generation_id, .member_id = joined.member_id,
                         KAFKA_ONE(assignments, sync_group_request_assignments, joined.member_id,
                                   consumer_bytes(twin, true, bytes)))
                  .error_code);
}

/* It has both topics, and blocks one of them. Returns the producer id. */
static int64_t open_transaction(const struct twin *twin, const char *id, struct stele_uuid blocked)
{
    const struct stele_group_partition partitions[] = {{twin->names.topic, 0}, {twin->names.hidden_topic, 0}};
    struct node_conn *admin = twin->access.admin;
    struct stele_response response;
    const int64_t producer_id = ASK(admin, INIT_TRANSACTIONS, init_transactions, id, 600000, -1, -1).producer_id;
    assert_ok(ASK(admin, ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, id, producer_id, 0, partitions, 2, NULL).err);
    struct stele_buf *batch = node_world_batch(admin->world, &(struct node_shape){.count = 1, .value_bytes = 16}, 7);
    node_batch_join_transaction(batch, producer_id, 0, 0);
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1,
                         .timeout_ms = 1000,
                         .transactional_id = id,
                         ONE(partitions, partition_count, produce_partition, blocked, 0, (uint32_t)batch->count)}};
    assert_true(access_try(admin, request, batch, &response));
    assert_ok(response.body.produce.results->err);
    stele_buf_unref(batch);
    return producer_id;
}

static void add_user(const struct twin *twin)
{
    static const uint8_t key[32] = {1};
    assert_ok(
        ASK(twin->access.admin, ALTER_USER, alter_user, .user = twin->names.hidden_user,
            ONE(credentials, credential_count, scram_credential, STELE_SCRAM_SHA_256, 4096, key, 16, key, 32, key, 32))
            .err);
    assert_ok(
        ASK(twin->access.admin, ALTER_QUOTA, alter_quota, .user = twin->names.hidden_user, .producer_byte_rate = 1000)
            .err);
    access_add(&twin->access,
               access_acl(twin->names.hidden_principal, STELE_OPERATION_READ, STELE_RESOURCE_TOPIC, "other"));
    (void)ASK(access_greet(&twin->access, twin->names.hidden_user), METADATA, metadata, .all_topics = true);
}

/* It copies one topic, and later finds another whose name is taken here. It cannot store the id of a group. */
static void add_mirror(const struct twin *twin)
{
    struct pair_side *source = &twin->pair->sides[PAIR_OLD];
    struct stele_uuid id;
    assert_ok(node_conn_create_topic(source->conn, twin->names.mirrored_topic, 1, &id));
    source->renamed[0] = "broken-X";
    source->renamed[1] = "broken-\xff";
    (void)ASK(source->conn, FIND_COORDINATOR, find_coordinator, .group_id = twin->names.source_group);
    world_pair_pass(twin->pair, 100);
    assert_ok(ASK(source->conn, OFFSET_COMMIT, offset_commit, .group_id = twin->names.source_group, .member_epoch = -1,
                  .partitions = &(struct stele_commit_partition){.topic = twin->names.mirrored_topic},
                  .partition_count = 1)
                  .results->err);
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_MIRROR,
        .body.alter_mirror = {.action = STELE_MIRROR_CREATE,
                              .definition = {.name = "m",
                                             .bootstrap = "old:1",
                                             .topics = twin->names.mirror_pattern,
                                             .excluded_topics = twin->names.excluded_pattern,
                                             .groups = twin->names.group_pattern,
                                             .excluded_groups = twin->names.excluded_groups}}};
    assert_ok(pair_side_ask(&twin->pair->sides[PAIR_NEW], request).body.alter_mirror.err);
    assert_ok(node_conn_create_topic(source->conn, twin->names.hidden_topic, 1, &id));
}

static void grant(const struct twin *twin, const struct viewer *viewer)
{
    const struct {
        bool is_granted;
        struct right right;
    } rows[] = {
        {viewer->describes_cluster, {STELE_OPERATION_DESCRIBE, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE}},
        {viewer->alters_configs, {STELE_OPERATION_ALTER_CONFIGS, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE}},
        {viewer->owns_others, {STELE_OPERATION_ALL, STELE_RESOURCE_TOPIC, "other"}},
        {viewer->owns_others, {STELE_OPERATION_ALL, STELE_RESOURCE_GROUP, "other"}},
        {viewer->owns_others, {STELE_OPERATION_ALL, STELE_RESOURCE_TRANSACTIONAL_ID, "other"}},
        {viewer->owns_named, {STELE_OPERATION_ALL, STELE_RESOURCE_TOPIC, "t"}},
        {viewer->owns_named, {STELE_OPERATION_ALL, STELE_RESOURCE_GROUP, "g"}},
        {viewer->owns_named, {STELE_OPERATION_ALL, STELE_RESOURCE_TRANSACTIONAL_ID, "x"}}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        const struct right *right = &rows[i].right;
        if (rows[i].is_granted)
            access_add(&twin->access, access_acl("User:viewer", right->operation, right->type, right->name));
    }
}

static struct twin twin_new(struct names names, const struct viewer *viewer)
{
    static const char *const settings[][2] = {{"authorizer.class.name", STELE_AUTHORIZER_CLASS},
                                              {"super.users", "User:admin"},
                                              {"offsets.topic.num.partitions", "1"},
                                              {"transaction.state.log.num.partitions", "1"},
                                              {"group.initial.rebalance.delay.ms", "0"},
                                              {"metrics.topics.max", "10"}};
    struct twin twin = {.pair = world_pair_new(1), .names = names};
    struct pair_side *side = &twin.pair->sides[PAIR_NEW];
    struct stele_uuid hidden_id;
    twin.access.world = side->world;
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++)
        node_world_set(side->world, settings[i][0], settings[i][1]);
    node_world_set(twin.pair->sides[PAIR_OLD].world, "offsets.topic.num.partitions", "1");
    pair_side_start(&twin.pair->sides[PAIR_OLD]);
    pair_side_start(side);
    struct node_conn *admin = twin.access.admin = side->conn = access_greet(&twin.access, "admin");
    assert_ok(node_conn_create_topic(admin, "other", 1, &hidden_id));
    assert_ok(node_conn_create_topic(admin, names.topic, 1, &twin.access.topic_id));
    assert_ok(node_conn_create_topic(admin, names.hidden_topic, 1, &hidden_id));
    assert_ok(ASK(admin, ALTER_SETTINGS, alter_settings, .kind = STELE_SUBJECT_TOPIC, .subject = names.hidden_topic,
                  ONE(settings, setting_count, altered_setting, "retention.ms", "99999999"))
                  .err);
    (void)ASK(admin, FIND_COORDINATOR, find_coordinator, .group_id = names.group);
    (void)ASK(admin, FIND_COORDINATOR, find_coordinator, .transactional_id = names.id);
    world_pair_pass(twin.pair, 100);
    commit_offsets(&twin, names.group);
    commit_offsets(&twin, names.hidden_group);
    (viewer->has_classic_member ? join_classic : join)(&twin);
    twin.access.producer_id = open_transaction(&twin, names.id, hidden_id);
    (void)open_transaction(&twin, names.hidden_id, twin.access.topic_id);
    add_user(&twin);
    add_mirror(&twin);
    grant(&twin, viewer);
    world_pair_pass(twin.pair, 2500); /* a poll of the mirror */
    return twin;
}

static void twins_new(struct twin out_twins[2], const struct viewer *viewer)
{
    struct names names = second_names;
    if (viewer->owns_named) {
        names.topic = first_names.topic;
        names.id = first_names.id;
    }
    if (viewer->owns_named || viewer->describes_cluster)
        names.group = first_names.group;
    if (viewer->describes_cluster) {
        names.hidden_group = first_names.hidden_group;
        names.hidden_user = first_names.hidden_user;
        names.hidden_principal = first_names.hidden_principal;
    }
    out_twins[0] = twin_new(first_names, viewer);
    out_twins[1] = twin_new(names, viewer);
}

static void twins_free(struct twin twins[2])
{
    world_pair_free(twins[0].pair);
    world_pair_free(twins[1].pair);
}

/* `bytes` is NULL if the connection was closed. */
static bool has_marker(const struct stele_buf *bytes, const char *marker)
{
    for (size_t at = 0; bytes != NULL && at + strlen(marker) <= bytes->count; at++) {
        if (memcmp(bytes->bytes + at, marker, strlen(marker)) == 0)
            return true;
    }
    return false;
}

/* Releases both responses. */
static void expect_nothing_revealed(const char *label, const struct viewer *viewer, struct stele_buf *first,
                                    struct stele_buf *second)
{
    for (size_t i = 0; i < (viewer->describes_cluster ? 3 : STELE_ARRAY_LEN(markers)); i++) {
        if (has_marker(first, markers[i]))
            fail_msg("%s: the response to a user with %s has the name %s", label, viewer->label, markers[i]);
    }
    if (first == NULL || second == NULL
            ? first != second
            : first->count != second->count || memcmp(first->bytes, second->bytes, first->count) != 0)
        fail_msg("%s: the response to a user with %s depends on a hidden name", label, viewer->label);
    stele_buf_unref(first);
    stele_buf_unref(second);
}

static bool may_change(const struct access_case *of, const struct viewer *viewer)
{
    return viewer->owns_named && of->rights->type != STELE_RESOURCE_CLUSTER &&
           of->rights->operation != STELE_OPERATION_DESCRIBE;
}

static void test_no_api_reveals_a_hidden_name(void **state)
{
    static const struct viewer viewers[] = {{.label = "no rights"},
                                            {"Describe on the cluster", .describes_cluster = true},
                                            {"rights on other resources", .owns_others = true},
                                            {"rights on the named resources", .owns_named = true},
                                            {"those, and rights on the cluster", .describes_cluster = true,
                                             .alters_configs = true, .owns_named = true, .has_classic_member = true}};
    (void)state;
    for (const struct viewer *viewer = viewers; viewer < viewers + STELE_ARRAY_LEN(viewers); viewer++) {
        struct twin twins[2];
        twins_new(twins, viewer);
        for (const struct access_case *of = access_cases; of < access_cases + access_case_count; of++) {
            struct stele_buf *first = access_case_try(&twins[0].access, of, "viewer").bytes;
            expect_nothing_revealed(of->label, viewer, first, access_case_try(&twins[1].access, of, "viewer").bytes);
            if (may_change(of, viewer) || twins[0].access.world->conn_count > NODE_WORLD_CONNS_MAX / 2) {
                twins_free(twins);
                twins_new(twins, viewer);
            }
        }
        twins_free(twins);
    }
}

/* Otherwise the test above could pass because the node has nothing to hide. */
static void test_a_super_user_sees_the_hidden_names(void **state)
{
    static const char *const rows[][2] = {{"native describe_mirrors", "hidden-topic-1-of"},
                                          {"native describe_mirrors", "hidden-source-1-broken"},
                                          {"native describe_mirrors", "hidden-source-1-excluded"},
                                          {"native describe_mirrors", "hidden-source-1-typo"},
                                          {"native mirror_progress", "hidden-topic-1-copy"},
                                          {"native node_status", "{partition=\"hidden-topic"},
                                          {"native alter_cluster_settings", "hidden-topic"},
                                          {"native describe_transaction", "hidden-topic"},
                                          {"kafka describe_groups", "hidden-topic"},
                                          {"kafka list_transactions", "hidden-id"},
                                          {"kafka list_groups", "hidden-group"},
                                          {"kafka describe_client_quotas", "hidden-user"}};
    const struct twin twin = twin_new(first_names, &(struct viewer){.has_classic_member = true});
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        size_t at = 0;
        while (strcmp(access_cases[at].label, rows[i][0]) != 0)
            assert_true(++at < access_case_count);
        struct stele_buf *bytes = access_case_try(&twin.access, &access_cases[at], "admin").bytes;
        if (!has_marker(bytes, rows[i][1]))
            fail_msg("%s lacks %s", rows[i][0], rows[i][1]);
        stele_buf_unref(bytes);
    }
    world_pair_free(twin.pair);
}

static void probe(struct twin twins[2], const struct viewer *viewer, const char *label, struct stele_request request)
{
    struct stele_buf *bytes[2];
    for (int i = 0; i < 2; i++)
        bytes[i] = access_encode(twins[i].access.world, access_ask(access_greet(&twins[i].access, "viewer"), request));
    expect_nothing_revealed(label, viewer, bytes[0], bytes[1]);
}

static struct stele_request subscription(const char *group, const char *pattern)
{
    return (struct stele_request){.header.api = STELE_API_GROUP_HEARTBEAT,
                                  .body.group_heartbeat = {.group_id = group,
                                                           .member_id = "m",
                                                           .rebalance_timeout_ms = 1000,
                                                           .has_subscription = true,
                                                           .pattern = pattern}};
}

/* The patterns are too costly only for a name that begins like them. */
static void test_patterns_and_slices_do_not_find_hidden_names(void **state)
{
    enum { SLICES = 16 };
    static const char of_topics[] = "(?=h)hidden-topic-1(.*)*(.*)*(.*)*\\d\\d";
    static const struct viewer viewer = {"rights on other resources", .owns_others = true};
    struct stele_request list = {
        .header.api = STELE_API_LIST_TRANSACTIONS,
        .body.list_transactions = {.min_duration_ms = -1, .pattern = "hidden-id-1((.*){1000}){21}"}};
    struct twin twins[2];
    (void)state;
    twins_new(twins, &viewer);
    probe(twins, &viewer, "a pattern of transactional ids", list);
    probe(twins, &viewer, "a pattern of topics", subscription("other", of_topics));
    assert_int_equal(access_ask(twins[0].access.admin, list).body.list_transactions.err,
                     STELE_INVALID_REGULAR_EXPRESSION);
    list.body.list_transactions =
        (struct stele_list_transactions_request){.min_duration_ms = -1, .slice_count = SLICES};
    for (; list.body.list_transactions.slice < SLICES; list.body.list_transactions.slice++)
        probe(twins, &viewer, "a slice of the transactional ids", list);
    list.body.list_transactions.slice = 0;
    assert_true(access_ask(access_greet(&twins[0].access, "viewer"), list).body.list_transactions.has_hidden);
    twins_free(twins);
}

static struct stele_described_mirror mirror_of(const struct twin *twin)
{
    return *ASK(access_greet(&twin->access, "viewer"), DESCRIBE_MIRRORS, describe_mirrors, "m").mirrors;
}

static void test_a_mirror_shows_as_much_as_the_user_may_see(void **state)
{
    const struct twin twin = twin_new(first_names, &(struct viewer){.describes_cluster = true});
    struct stele_acl_binding acl = access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, "hidden-");
    (void)state;
    pair_side_kill(&twin.pair->sides[PAIR_OLD]);
    world_pair_pass(twin.pair, 35000);
    struct stele_described_mirror mirror = mirror_of(&twin);
    assert_true(mirror.topic_count == 0 && mirror.hidden_count == 2 && mirror.err != STELE_OK);
    assert_string_equal(mirror.definition.topics, "(hidden)");
    assert_true(mirror.unmatched_item_count == 3 && mirror.refused_group_count == 1); /* hidden, but not left out */
    acl.pattern_type = STELE_PATTERN_PREFIXED;
    access_add(&twin.access, acl);
    mirror = mirror_of(&twin);
    assert_true(mirror.topic_count == 2 && mirror.hidden_count == 0);
    assert_string_equal(mirror.unmatched_items[0].text, first_names.excluded_pattern);
    assert_string_equal(mirror.definition.topics, first_names.mirror_pattern);
    assert_non_null(strstr(mirror.message, "needs Describe on every topic"));
    access_add(&twin.access, access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, "*"));
    assert_non_null(strstr(mirror_of(&twin).message, "every topic and group"));
    access_add(&twin.access, access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP, "*"));
    mirror = mirror_of(&twin);
    assert_non_null(strstr(mirror.message, "old:1"));
    assert_string_equal(mirror.definition.groups, first_names.group_pattern);
    assert_string_equal(mirror.refused_groups[0], "hidden-source-1-broken-\\x{fffd}");
    acl = access_acl("User:viewer", STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP, "one");
    acl.permission = STELE_PERMISSION_DENY;
    access_add(&twin.access, acl);
    assert_string_equal(mirror_of(&twin).definition.groups, "(hidden)");
    world_pair_free(twin.pair);
}

/* Its differences and omissions name groups and ACLs. */
static void test_the_comparison_of_a_mirror_needs_alter(void **state)
{
    const struct twin twin = twin_new(first_names, &(struct viewer){.describes_cluster = true, .alters_configs = true});
    const struct stele_request request = {
        .header.api = STELE_API_ALTER_MIRROR,
        .body.alter_mirror = {
            .action = STELE_MIRROR_FAILOVER, .definition.name = "m", .validate_only = true, .compares_only = true}};
    (void)state;
    assert_true(pair_side_ask(&twin.pair->sides[PAIR_NEW], request).body.alter_mirror.difference_count > 0);
    const struct stele_alter_mirror_response denied =
        access_ask(access_greet(&twin.access, "viewer"), request).body.alter_mirror;
    assert_int_equal(denied.err, STELE_CLUSTER_AUTHORIZATION_FAILED);
    assert_true(denied.difference_count == 0 && denied.omission_count == 0 && denied.refused_group_count == 0);
    world_pair_free(twin.pair);
}

static void test_a_classic_member_keeps_its_visible_topics(void **state)
{
    const struct twin twin = twin_new(first_names, &(struct viewer){.owns_named = true, .has_classic_member = true});
    static const char subscribed[] = "\0\0\0\0\0\1\0\1t\xff\xff\xff\xff",
                      assigned[] = "\0\0\0\0\0\1\0\1t\0\0\0\1\0\0\0\0\xff\xff\xff\xff";
    (void)state;
    const struct kafka_describe_groups_response_members *member =
        KAFKA_CALL(access_connect(&twin.access, "viewer"), DESCRIBE_GROUPS, describe_groups, 5,
                   KAFKA_VALUE(groups, const char *, "g"))
            .groups->members;
    assert_true(member->member_metadata.count == sizeof(subscribed) - 1 &&
                member->member_assignment.count == sizeof(assigned) - 1);
    assert_memory_equal(member->member_metadata.at, subscribed, sizeof(subscribed) - 1);
    assert_memory_equal(member->member_assignment.at, assigned, sizeof(assigned) - 1);
    world_pair_free(twin.pair);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_super_user_sees_the_hidden_names),
        cmocka_unit_test(test_patterns_and_slices_do_not_find_hidden_names),
        cmocka_unit_test(test_a_mirror_shows_as_much_as_the_user_may_see),
        cmocka_unit_test(test_the_comparison_of_a_mirror_needs_alter),
        cmocka_unit_test(test_a_classic_member_keeps_its_visible_topics),
        cmocka_unit_test(test_no_api_reveals_a_hidden_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
