#include "node/test/access_world.h"

#include "node/access/access.h"
#include "node/net/session.h"

struct node_conn *access_connect(const struct access_world *access, const char *user)
{
    struct node_conn *conn = node_world_connect(access->world, 1);
    struct stele_session *session = conn->arg;
    if (user != NULL)
        session->identity = stele_identity_new(&access->world->mem.mem, user);
    return conn;
}

bool access_try(struct node_conn *conn, struct stele_request request, const struct stele_buf *records,
                struct stele_response *out_response)
{
    struct node_answer answer;
    (void)node_conn_send(conn, &request, records != NULL ? records->bytes : NULL, records != NULL ? records->count : 0);
    node_world_run(conn->world);
    for (int waits = 0; !node_conn_poll(conn, &answer); waits++) {
        if (conn->is_closed)
            return false;
        assert_true(waits < 100);
        node_world_pass(conn->world, 100);
    }
    *out_response = answer.response;
    return true;
}

struct stele_response access_ask(struct node_conn *conn, struct stele_request request)
{
    struct stele_response response;
    assert_true(access_try(conn, request, NULL, &response));
    return response;
}

struct node_conn *access_greet(const struct access_world *access, const char *user)
{
    struct node_conn *conn = access_connect(access, user);
    assert_ok(access_ask(conn, (struct stele_request){.header.api = STELE_API_HELLO}).body.hello.err);
    return conn;
}

struct access_world access_world_new(int shards, const char *setting, const char *value)
{
    struct access_world access = {.world = node_world_new(1, shards)};
    node_world_set(access.world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
    node_world_set(access.world, "super.users", "User:admin");
    node_world_set(access.world, "offsets.topic.num.partitions", "1");
    node_world_set(access.world, "group.initial.rebalance.delay.ms", "0");
    if (setting != NULL)
        node_world_set(access.world, setting, value);
    node_world_start(access.world);
    access.admin = access_greet(&access, "admin");
    assert_ok(node_conn_create_topic(access.admin, "t", 1, &access.topic_id));
    assert_ok(node_conn_produce(access.admin, &access.topic_id, 0)->err);
    (void)access_ask(access.admin, (struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                                          .body.find_coordinator.group_id = "g"});
    node_world_pass(access.world, 100);
    struct stele_response response = access_ask(
        access.admin, (struct stele_request){.header.api = STELE_API_OFFSET_COMMIT,
                                             .body.offset_commit = {.group_id = "g",
                                                                    .member_epoch = -1,
                                                                    ONE(partitions, partition_count, commit_partition,
                                                                        .topic = "t", .offset = 1)}});
    assert_ok(response.body.offset_commit.err);
    assert_ok(response.body.offset_commit.results[0].err);
    return access;
}

struct stele_acl_binding access_acl(const char *principal, enum stele_operation operation,
                                    enum stele_resource_type type, const char *name)
{
    return (struct stele_acl_binding){type, name,      STELE_PATTERN_LITERAL, principal,
                                      "*",  operation, STELE_PERMISSION_ALLOW};
}

void access_add(const struct access_world *access, struct stele_acl_binding acl)
{
    struct stele_response response = access_ask(
        access->admin, (struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}});
    assert_ok(response.body.create_acls.err);
    assert_ok(response.body.create_acls.results[0].err);
}

void access_remove(const struct access_world *access, struct stele_acl_binding acl)
{
    struct stele_response response = access_ask(
        access->admin, (struct stele_request){.header.api = STELE_API_DELETE_ACLS, .body.delete_acls = {&acl, 1}});
    assert_ok(response.body.delete_acls.err);
    assert_int_equal(response.body.delete_acls.results[0].acl_count, 1);
}

int64_t access_denials(const struct access_world *access)
{
    int64_t count = 0;
    for (int i = 0; i < access->world->shard_count; i++)
        count += access->world->shards[i].metrics.access_denied;
    return count;
}
