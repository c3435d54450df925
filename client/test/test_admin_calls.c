/* What holds for every admin call: its lock, wrong arguments, wake-ups, and calls from a callback. */
#include "client/admin/admin_internal.h"
#include "client/admin/admin_offsets.h"
#include "client/admin/admin_select.h"
#include "client/core/events.h"
#include "client/test/peer.h"

#include <string.h>

static struct peer peer;
static struct stele_client *client;
static void (*peer_wait)(struct stele_client_driver *driver, int64_t until_ms);
static struct {
    void *object;                  /* that the call has returned */
    int arguments, wrong_argument; /* counted from 1 */
    int waits, waking_wait;        /* counted from 1 */
    int64_t thaw_ms;               /* node 1 holds its responses until then */
    int nested_code;
} run;

/* The calls. Each macro marks an argument that is made wrong in one run. A plain NULL must be accepted. */

static bool is_wrong(void)
{
    return ++run.arguments == run.wrong_argument;
}

#define ARG(...) (is_wrong() ? NULL : (__VA_ARGS__))
#define NAME ARG("t")
#define OUT ARG((void *)&run.object)
#define COUNT (is_wrong() ? SIZE_MAX : 1)
#define NUMBER(number) (is_wrong() ? -7 : (number))

static const int32_t node_id = 2;
static const struct stele_acl acl = {STELE_ACL_TOPIC, NULL,           STELE_ACL_LITERAL, NULL, NULL,
                                     STELE_ACL_READ,  STELE_ACL_ALLOW};
static const struct stele_partition_choice choice = {.topic = "t"};
static const struct stele_topic_offset offset = {.topic = "t"};
static const struct stele_setting settings[] = {{"bootstrap.servers", "n1:1"}, {"topics", "t"}, {NULL, NULL}};

static void on_progress(void *arg, const struct stele_mirror_verdict *so_far)
{
    (void)arg;
    (void)so_far;
    assert_int_equal(client->holder.depth, 0);
}

#define CALLS(ROW)                                                                                                     \
    ROW(acl_create,                                                                                                    \
        ARG(&(struct stele_acl){STELE_ACL_TOPIC, NAME, STELE_ACL_LITERAL, ARG("User:u"), ARG("*"), STELE_ACL_READ,     \
                                STELE_ACL_ALLOW}),                                                                     \
        COUNT)                                                                                                         \
    ROW(acl_delete, ARG(&acl), COUNT, OUT)                                                                             \
    ROW(acl_explain, ARG(&acl), OUT)                                                                                   \
    ROW(acl_explain_with_groups, ARG(&acl), ARG((const char *[]){ARG("Group:g")}), COUNT, OUT)                         \
    ROW(acl_list, ARG(&acl), COUNT, OUT)                                                                               \
    ROW(backup_alter, (enum stele_backup_change)NUMBER(STELE_ALTER_BACKUP_NEW_IDENTITY), NULL)                         \
    ROW(backup_describe, OUT)                                                                                          \
    ROW(client__high_watermarks, NAME, OUT)                                                                            \
    ROW(client__node_metrics, 2, 1000, OUT)                                                                            \
    ROW(client__selected_logs, NULL, NULL, NULL, OUT)                                                                  \
    ROW(cluster_describe, false, OUT)                                                                                  \
    ROW(cluster_set_level, 1)                                                                                          \
    ROW(cluster_unregister, 1)                                                                                         \
    ROW(config_alter, NUMBER(STELE_CONFIG_GROUP), NULL, NULL, false)                                                   \
    ROW(config_alter_with_shadows, NUMBER(STELE_CONFIG_CLUSTER), NULL, settings, false, OUT)                           \
    ROW(config_describe, NUMBER(STELE_CONFIG_TOPIC), NULL, NULL, 0, OUT)                                               \
    ROW(group_delete, NAME)                                                                                            \
    ROW(group_describe, NAME, 0, OUT)                                                                                  \
    ROW(group_list, OUT)                                                                                               \
    ROW(group_offsets, NAME, &choice, COUNT, OUT)                                                                      \
    ROW(group_offsets_alter, NAME, ARG(&offset), COUNT, OUT)                                                           \
    ROW(group_offsets_delete, NAME, ARG(&choice), COUNT, OUT)                                                          \
    ROW(mirror_act, NAME, NUMBER(STELE_MIRROR_DO_FAILOVER), NULL, 0, NULL)                                             \
    ROW(mirror_alter, NAME, NULL, 0, NULL)                                                                             \
    ROW(mirror_create, NAME, ARG(settings), 0, NULL)                                                                   \
    ROW(mirror_delete, NAME)                                                                                           \
    ROW(mirror_describe, NULL, STELE_MIRROR_WITH_PARTITIONS, OUT)                                                      \
    ROW(mirror_promote, NAME, NULL, NULL, 0, NULL)                                                                     \
    ROW(mirror_truncate, NAME, NULL, NULL, 0, NULL)                                                                    \
    ROW(mirror_verify, NAME, NULL, NUMBER(500), NULL, NULL, OUT)                                                       \
    ROW(mirror_verify_accepting, NAME, NULL, NULL, NUMBER(0), on_progress, NULL, OUT)                                  \
    ROW(node_describe, false, 0, OUT)                                                                                  \
    ROW(offset_at, NAME, 0, 0, ARG(&(int64_t){0}))                                                                     \
    ROW(partitions_elect, false, ARG(&(struct stele_partition_choice){.topic = NULL}), COUNT, OUT)                     \
    ROW(partitions_reassign, ARG(&(struct stele_partition_wish){.topic = NULL}), COUNT, OUT)                           \
    ROW(partitions_reassign_if, &(struct stele_partition_wish){"t", 0, &node_id, COUNT}, NULL, 1, OUT)                 \
    ROW(producers_describe, NAME, 0, OUT)                                                                              \
    ROW(quorum_add, 1, NULL)                                                                                           \
    ROW(quorum_describe, false, OUT)                                                                                   \
    ROW(quorum_readmit, 1, NULL)                                                                                       \
    ROW(quorum_remove, 1, NULL)                                                                                        \
    ROW(quota_alter, ARG(&(struct stele_quota){.user = NULL}))                                                         \
    ROW(quota_list, NULL, OUT)                                                                                         \
    ROW(records_delete, NAME, 0, NUMBER(0), NULL)                                                                      \
    ROW(replicas_describe, 2, NULL, OUT)                                                                               \
    ROW(replicas_move, 2, ARG(&(struct stele_replica_move){.topic = NULL}), COUNT, OUT)                                \
    ROW(share_group_offsets_alter, NAME, ARG(&offset), COUNT, OUT)                                                     \
    ROW(share_group_offsets_delete, NAME, ARG(&choice), COUNT, OUT)                                                    \
    ROW(topic_create, NAME, 1, NULL)                                                                                   \
    ROW(topic_create_replicated, NAME, 1, 1, (struct stele_setting[]){{"a", NULL}, {NULL, NULL}})                      \
    ROW(topic_delete, NAME)                                                                                            \
    ROW(topic_describe, NULL, OUT)                                                                                     \
    ROW(topic_grow, NAME, 2)                                                                                           \
    ROW(topic_list, OUT)                                                                                               \
    ROW(topic_logs, NULL, -1, 0, OUT)                                                                                  \
    ROW(topic_offsets, NAME, 0, OUT)                                                                                   \
    ROW(txn_abort_hanging, NAME, 0, 0)                                                                                 \
    ROW(txn_describe, NAME, OUT)                                                                                       \
    ROW(txn_find_blockers, NULL, OUT)                                                                                  \
    ROW(txn_list, 0, OUT)                                                                                              \
    ROW(txn_terminate, NAME)                                                                                           \
    ROW(user_check_token, NAME, NULL, OUT)                                                                             \
    ROW(user_create, NAME, NAME, "SCRAM-SHA-256", NUMBER(0))                                                           \
    ROW(user_delete, NAME)                                                                                             \
    ROW(user_list, OUT)                                                                                                \
    ROW(user_set_password, NAME, NAME, "SCRAM-SHA-256", NUMBER(0))

#define DEFINE_CALL(name, ...)                                                                                         \
    static struct stele_result call_##name(void)                                                                       \
    {                                                                                                                  \
        return stele_##name(ARG(client), __VA_ARGS__);                                                                 \
    }
#define LIST_CALL(name, ...) {#name, call_##name},

CALLS(DEFINE_CALL) /* NOLINT(clang-analyzer-optin.core.EnumCastOutOfRange): the wrong arguments */

static struct call {
    const char *name;
    struct stele_result (*make)(void);
} calls[] = {CALLS(LIST_CALL)};

/* The cluster */

/* Most responses stay empty. These lead calls into their later steps and pauses. */
static void respond(struct peer *self, const struct stele_request *request, struct stele_response *response)
{
    static const struct stele_mirror_topic topic = {
        .name = "t", .is_bound = true, .state = STELE_MIRROR_COPYING, .partition_count = 1};
    static const struct stele_described_mirror mirror = {.definition.name = "t", .topics = &topic, .topic_count = 1};
    static const struct stele_source_partition source = {.topic = "t", .end_offset = 1};
    const enum stele_api api = request->header.api;
    (void)self;
    if (api == STELE_API_FIND_COORDINATOR)
        response->body.find_coordinator =
            (struct stele_find_coordinator_response){.node_id = 2, .host = "n2", .port = 1};
    else if (api == STELE_API_ALTER_SETTINGS)
        response->body.alter_settings =
            (struct stele_alter_settings_response){.unchecked_nodes = &node_id, .unchecked_count = 1};
    else if (api == STELE_API_DESCRIBE_MIRRORS)
        response->body.describe_mirrors =
            (struct stele_describe_mirrors_response){.mirrors = &mirror, .mirror_count = 1};
    else if (api == STELE_API_DESCRIBE_MIRROR_SOURCE)
        response->body.describe_mirror_source =
            (struct stele_describe_mirror_source_response){.partitions = &source, .partition_count = 1};
    else if (api == STELE_API_DELETE_GROUP)
        response->body.delete_group.err = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    else if (api == STELE_API_DESCRIBE_QUORUM)
        response->body.describe_quorum.err = STELE_NOT_CONTROLLER;
    else if (api == STELE_API_UPDATE_LEVEL)
        response->body.update_level.err = STELE_NOT_CONTROLLER;
}

static void checked_wait(struct stele_client_driver *driver, int64_t until_ms)
{
    assert_true(client->holder.depth > 0);
    run.waits++;
    assert_true(run.waking_wait == 0 || run.waits <= run.waking_wait + 1);
    peer.nodes[0].holds_answers = stele_client__now_ms(client) < run.thaw_ms;
    if (run.waits == run.waking_wait)
        stele_client_wake(client);
    else
        peer_wait(driver, until_ms);
}

static void begin(const char *timeout_ms)
{
    memset(&run, 0, sizeof(run));
    peer_init(&peer);
    peer_cluster(&peer, 2);
    peer.admin = respond;
    peer_wait = peer.driver.wait;
    peer.driver.wait = checked_wait;
    client = peer_client(&peer, (const struct stele_setting[]){{"request.timeout.ms", timeout_ms}, {NULL, NULL}});
}

static void end(void)
{
    assert_int_equal(client->holder.depth, 0);
    stele_answer_free(run.object);
    stele_client_free(client);
    peer_deinit(&peer);
}

static struct stele_result make(const struct call *call, int wrong_argument, int waking_wait)
{
    begin("500");
    run.wrong_argument = wrong_argument;
    run.waking_wait = waking_wait;
    const struct stele_result result = call->make();
    end();
    return result;
}

static void test_a_wrong_argument_gives_an_error_at_once(void **state)
{
    (void)state;
    for (const struct call *call = calls; call < calls + STELE_ARRAY_LEN(calls); call++) {
        (void)make(call, 0, 0);
        assert_true(run.waits > 0);
        for (int argument = run.arguments; argument > 0; argument--) {
            const struct stele_result result = make(call, argument, 0);
            if (result.code == 0 || result.is_retriable || run.waits > 0)
                fail_msg("%s, argument %d: %s", call->name, argument, stele_code_name(result.code));
        }
    }
}

static void test_a_wake_at_any_moment_cancels(void **state)
{
    (void)state;
    for (const struct call *call = calls; call < calls + STELE_ARRAY_LEN(calls); call++) {
        (void)make(call, 0, 0);
        for (int wait = run.waits; wait > 0; wait--) {
            const struct stele_result result = make(call, 0, wait);
            if (result.code != STELE_CANCELLED || strstr(result.text, STELE_WOKEN_TEXT) == NULL || run.object != NULL)
                fail_msg("%s, wait %d: %s %s", call->name, wait, stele_code_name(result.code), result.text);
        }
    }
}

static void make_nested(void *call, const struct stele_client_log *line)
{
    (void)line;
    stele_client_on_log(client, 0, NULL, NULL);
    run.nested_code = ((const struct call *)call)->make().code;
}

/* Makes `call` in a callback, while a change waits for its response. */
static int make_inside_a_change(struct call *call)
{
    run.nested_code = STELE_END;
    stele_client_on_log(client, STELE_LOG_LEVEL_WARNING, make_nested, call);
    stele_client__warn(client, "a line");
    assert_int_equal(stele_quorum_add(client, 1, NULL).code, 0);
    end();
    return run.nested_code;
}

static void test_a_callback_gets_the_same_result(void **state)
{
    (void)state;
    for (struct call *call = calls; call < calls + STELE_ARRAY_LEN(calls); call++) {
        const int code = make(call, 0, 0).code;
        begin("500");
        if (make_inside_a_change(call) != code)
            fail_msg("%s: %s", call->name, stele_code_name(run.nested_code));
    }
}

static void test_a_quick_call_does_not_break_a_slow_one(void **state)
{
    (void)state;
    begin("30000");
    assert_int_equal(call_offset_at().code, 0);
    run.thaw_ms = stele_client__now_ms(client) + 5000;
    assert_int_equal(make_inside_a_change(&(struct call){.make = call_topic_list}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_wrong_argument_gives_an_error_at_once),
        cmocka_unit_test(test_a_wake_at_any_moment_cancels),
        cmocka_unit_test(test_a_callback_gets_the_same_result),
        cmocka_unit_test(test_a_quick_call_does_not_break_a_slow_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
