/* Tries every API of both protocols against the rights that node/test/access_cases.def states for it. */
#include "node/node_struct.h"
#include "node/test/access_table.h"

#include <string.h>

static void expect_case(bool is_kafka, int api, const char *name)
{
    for (size_t i = 0; i < access_case_count; i++) {
        if (access_cases[i].is_kafka == is_kafka && access_cases[i].api == api)
            return;
    }
    fail_msg("add a %s row for %s to node/test/access_cases.def", is_kafka ? "KAFKA" : "NATIVE", name);
}

static void test_every_api_has_a_case(void **state)
{
    (void)state;
#define STELE_API(key, name, ...) expect_case(false, (key), #name);
#include "proto/api.def"
#define KAFKA_HANDLER(name, stem) expect_case(true, KAFKA_##name, #name);
#include "node/kafka/kafka_handlers.def"
}

static struct access_world world_for(const struct access_case *of)
{
    struct access_world access = access_world_new(1, "transaction.state.log.num.partitions", "1");
    if (!access_case_is_transactional(of))
        return access;
    struct stele_request request = {.header.api = STELE_API_FIND_COORDINATOR,
                                    .body.find_coordinator.transactional_id = "x"};
    assert_ok(access_ask(access.admin, request).body.find_coordinator.err);
    node_world_pass(access.world, 100);
    request = (struct stele_request){.header.api = STELE_API_INIT_TRANSACTIONS,
                                     .body.init_transactions = {"x", 60000, -1, -1}};
    access.producer_id = access_ask(access.admin, request).body.init_transactions.producer_id;
    request = (struct stele_request){
        .header.api = STELE_API_ADD_PARTITIONS_TO_TXN,
        .body.add_partitions_to_txn = {"x", access.producer_id, 0,
                                       ONE(partitions, partition_count, group_partition, "t", 0)}};
    assert_ok(access_ask(access.admin, request).body.add_partitions_to_txn.err);
    return access;
}

static int error_as(const struct access_world *access, const struct access_case *of, const char *user)
{
    struct outcome outcome = access_case_try(access, of, user);
    stele_buf_unref(outcome.bytes);
    return outcome.err;
}

static bool is_same(struct stele_buf *a, struct stele_buf *b)
{
    bool is_equal = a->count == b->count && memcmp(a->bytes, b->bytes, a->count) == 0;
    stele_buf_unref(a);
    stele_buf_unref(b);
    return is_equal;
}

/* Everything that a request can change is a record of a log, the start of a log, its directory, or the quorum's state.
 */
static void take_state(const struct access_world *access, struct stele_buf *out_state[3])
{
    const struct stele_request requests[] = {
        {.header.api = STELE_API_DESCRIBE_QUORUM, .body.describe_quorum.is_local = true},
        {.header.api = STELE_API_DESCRIBE_LOG_DIRS, .body.describe_log_dirs.node_id = -1},
        {.header.api = STELE_API_LIST_OFFSETS,
         .body.list_offsets = {
             ONE(partitions, partition_count, list_offsets_partition, access->topic_id, 0, -1, STELE_TIME_EARLIEST)}}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(requests); i++)
        out_state[i] = access_encode(access->world, access_ask(access->admin, requests[i]));
}

static void expect_denial(const struct access_world *access, const struct access_case *of, const char *user,
                          const struct right *missing)
{
    struct stele_buf *before[3], *after[3];
    const int64_t offset = access->world->node->control.mlog.applied_offset;
    take_state(access, before);
    const int err = error_as(access, of, user);
    const bool closes = missing->operation == STELE_OPERATION_CLUSTER_ACTION && err == STELE_CLOSED;
    if (err != (int)stele_denial_of(missing->type) && !closes)
        fail_msg("%s: %s got error %d without %s", of->label, user != NULL ? user : "ANONYMOUS", err,
                 stele_operation_name(missing->operation));
    take_state(access, after);
    for (size_t i = 0; i < STELE_ARRAY_LEN(before); i++) {
        if (!is_same(before[i], after[i]) || offset != access->world->node->control.mlog.applied_offset)
            fail_msg("%s: a denied request changed something", of->label);
    }
}

static void grant(const struct access_world *access, const char *principal, const struct right *right)
{
    access_add(access, access_acl(principal, right->operation, right->type, right->name));
}

/* Allows the other rights, and every other operation on the resource that does not imply the missing one. */
static void grant_all_but(const struct access_world *access, const char *principal, const struct access_case *of,
                          const struct right *missing)
{
    for (const struct right *right = of->rights; right->operation != STELE_OPERATION_UNKNOWN; right++) {
        if (right != missing)
            grant(access, principal, right);
    }
    for (int operation = STELE_OPERATION_READ; operation <= STELE_OPERATION_IDEMPOTENT_WRITE; operation++) {
        bool implies =
            missing->operation == STELE_OPERATION_DESCRIBE
                ? operation <= STELE_OPERATION_ALTER && operation != STELE_OPERATION_CREATE
                : missing->operation == STELE_OPERATION_DESCRIBE_CONFIGS && operation == STELE_OPERATION_ALTER_CONFIGS;
        if (missing->operation == STELE_OPERATION_ALTER && operation == STELE_OPERATION_CLUSTER_ACTION)
            implies = of->api == (of->is_kafka ? KAFKA_WRITE_TXN_MARKERS : (int)STELE_API_ABORT_HANGING_TXN);
        if (operation != (int)missing->operation && !implies)
            grant(access, principal, &(struct right){(enum stele_operation)operation, missing->type, missing->name});
    }
}

static void check_case(const struct access_case *of)
{
    struct access_world access = world_for(of);
    const int allowed = error_as(&access, of, "admin");
    if (stele_is_denial((enum stele_err)allowed))
        fail_msg("%s: a super user got error %d", of->label, allowed);
    node_world_free(access.world);

    access = world_for(of);
    for (const struct right *right = of->rights; right->operation != STELE_OPERATION_UNKNOWN; right++) {
        const char *principal = (const char *[]){"User:first", "User:second", "User:third"}[right - of->rights];
        grant(&access, "User:exact", right);
        grant_all_but(&access, principal, of, right);
        expect_denial(&access, of, principal + strlen("User:"), right);
    }
    if (of->rights->operation != STELE_OPERATION_UNKNOWN) {
        expect_denial(&access, of, NULL, of->rights);
        expect_denial(&access, of, "nobody", of->rights);
    } else {
        assert_int_equal(error_as(&access, of, NULL), allowed);
    }
    const int64_t denials = access_denials(&access);
    const int err = error_as(&access, of, "exact");
    if (err != allowed || access_denials(&access) != denials)
        fail_msg("%s: error %d with the stated rights, and %d as a super user", of->label, err, allowed);
    if (err == STELE_CLOSED && denials == 0)
        fail_msg("%s: the connection is closed for everyone, and no denial was counted", of->label);
    node_world_free(access.world);
}

static void test_every_case_needs_exactly_its_rights(void **state)
{
    (void)state;
    for (size_t i = 0; i < access_case_count; i++)
        check_case(&access_cases[i]);
}

/* The user has the case's rights on groups, transactional ids and the cluster, but none on the topic. A topic id is not
 * a secret. */
static void test_a_response_does_not_tell_whether_a_topic_exists(void **state)
{
    int compared = 0;
    (void)state;
    for (const struct access_case *of = access_cases; of < access_cases + access_case_count; of++) {
        const struct right *last = of->rights;
        while (last[1].operation != STELE_OPERATION_UNKNOWN)
            last++;
        if (last->type != STELE_RESOURCE_TOPIC || of->rights->type == STELE_RESOURCE_CLUSTER)
            continue;
        struct access_world access = world_for(of);
        for (const struct right *right = of->rights; access_case_is_transactional(of) && right < last; right++)
            grant(&access, "User:u", right);
        if (of->rights->type == STELE_RESOURCE_GROUP) {
            struct stele_uuid other; /* keeps the group alive */
            grant(&access, "User:u", of->rights);
            assert_ok(node_conn_create_topic(access.admin, "other", 1, &other));
            (void)access_ask(access.admin,
                             (struct stele_request){.header.api = STELE_API_OFFSET_COMMIT,
                                                    .body.offset_commit = {.group_id = "g",
                                                                           .member_epoch = -1,
                                                                           ONE(partitions, partition_count,
                                                                               commit_partition, .topic = "other")}});
        }
        const struct outcome with = access_case_try(&access, of, "u");
        struct stele_uuid made;
        if (strcmp(last->name, "new") == 0)
            assert_ok(node_conn_create_topic(access.admin, "new", 1, &made));
        else
            assert_ok(access_ask(access.admin, (struct stele_request){.header.api = STELE_API_DELETE_TOPIC,
                                                                      .body.delete_topic.name = "t"})
                          .body.delete_topic.err);
        const struct outcome without = access_case_try(&access, of, "u");
        if (!is_same(with.bytes, without.bytes) && without.err != STELE_UNKNOWN_TOPIC_ID)
            fail_msg("%s: the responses differ; the errors are %d and %d", of->label, with.err, without.err);
        compared += without.err != STELE_UNKNOWN_TOPIC_ID;
        node_world_free(access.world);
    }
    assert_true(compared >= 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_api_has_a_case),
        cmocka_unit_test(test_every_case_needs_exactly_its_rights),
        cmocka_unit_test(test_a_response_does_not_tell_whether_a_topic_exists),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
